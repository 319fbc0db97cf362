//! GET, PUT, PATCH and DELETE of one document, or of one place in it, as SQL.

use std::fmt::Write;

use axum::http::StatusCode;
use planner::modify::derive;
use planner::{SqlError, SqlState};
use sha2::{Digest, Sha256};
use storage::Jsonb;

use super::address::Address;
use super::collection::Collection;
use super::problem::{Outcome, Problem};
use super::session::Session;

/// What is done at an address.
pub(super) enum Action {
    Get,
    Put(Jsonb),
    /// RFC 7386
    MergePatch(Jsonb),
    /// RFC 6902
    Patch(Jsonb),
    Delete,
}

/// A request, or one operation of a batch.
pub(super) struct Operation {
    pub(super) address: Address,
    pub(super) column: Option<String>,
    pub(super) action: Action,
    pub(super) if_match: Option<String>,
    pub(super) if_none_match: Option<String>,
}

/// The answer to an operation that succeeded.
pub(super) struct Reply {
    pub(super) status: StatusCode,
    pub(super) etag: Option<String>,
    /// JSON text.
    pub(super) body: Option<String>,
}

impl Reply {
    fn empty(status: StatusCode, etag: Option<String>) -> Reply {
        Reply {
            status,
            etag,
            body: None,
        }
    }
}

/// The entity tag of a value, from its text as jsonb prints it. Each path has its own, and all nodes agree on it.
pub(super) fn etag(text: &str) -> String {
    let mut tag = String::from('"');
    for byte in &Sha256::digest(text)[..16] {
        let _ = write!(tag, "{byte:02x}");
    }
    tag + "\""
}

/// Steps as the text of a `text[]`.
fn array_text(steps: &[String]) -> String {
    let quoted = |step: &String| format!("\"{}\"", step.replace('\\', "\\\\").replace('"', "\\\""));
    format!("{{{}}}", steps.iter().map(quoted).collect::<Vec<_>>().join(","))
}

impl Operation {
    pub(super) fn is_write(&self) -> bool {
        !matches!(self.action, Action::Get)
    }

    /// Carries it out. A write needs an open transaction.
    pub(super) async fn run(&self, session: &Session) -> Outcome<Reply> {
        let collection = Collection::find(session, &self.address.table, self.column.as_deref()).await?;
        let work = Work {
            operation: self,
            session,
            collection,
        };
        match &self.action {
            Action::Get => work.get().await,
            Action::Put(value) => work.put(value).await,
            Action::MergePatch(patch) => work.patch("jsonb_merge_patch", patch).await,
            Action::Patch(patch) => work.patch("jsonb_patch", patch).await,
            Action::Delete => work.delete().await,
        }
    }

    /// Whether If-Match holds, and whether If-None-Match does, for the tag of the value that there is.
    fn conditions(&self, current: Option<&str>) -> (bool, bool) {
        let names = |tags: &str, weak: &str| {
            let is_named = |tag: &str| tag == "*" || Some(tag.strip_prefix(weak).unwrap_or(tag)) == current;
            current.is_some() && tags.split(',').map(str::trim).any(is_named)
        };
        (
            self.if_match.as_deref().is_none_or(|tags| names(tags, "")),
            self.if_none_match.as_deref().is_none_or(|tags| !names(tags, "W/")),
        )
    }
}

struct Work<'a> {
    operation: &'a Operation,
    session: &'a Session,
    collection: Collection,
}

fn nothing_there() -> Problem {
    Problem::not_found("there is no such document, or no such place in it")
}

impl Work<'_> {
    fn steps(&self) -> &[String] {
        &self.operation.address.steps
    }

    /// How many leading steps mean the same to PostgreSQL's paths, which also take `-1` and `01` for positions.
    fn plain_count(&self) -> usize {
        self.steps().iter().map_while(|step| derive::step(step)).count()
    }

    /// The text of the value at the address, read under the lock of its path if `is_locking`.
    async fn read(&self, is_locking: bool) -> Outcome<Option<String>> {
        let Collection {
            table, key, document, ..
        } = &self.collection;
        let (plain, rest) = self.steps().split_at(self.plain_count());
        let lock = match (is_locking, self.steps().is_empty()) {
            (false, _) => String::new(),
            (true, true) => "FOR NO KEY UPDATE".to_owned(),
            (true, false) => format!("FOR UPDATE OF t PATH ({document} #> $2)"),
        };
        let statement = format!("SELECT ({document} #> $2)::text FROM {table} t WHERE {key} = $1 {lock}");
        let parameters = [self.operation.address.key.as_str(), &array_text(plain)];
        let row = self.session.row(&statement, &parameters).await?;
        let text: Option<String> = row.and_then(|row| row.get(0));
        let (Some(text), false) = (&text, rest.is_empty()) else {
            return Ok(text);
        };
        let value = Jsonb::parse(text).map_err(SqlError::from)?;
        Ok(value.view().at_pointer(rest).map(|value| value.to_string()))
    }

    async fn get(&self) -> Outcome<Reply> {
        let text = self.read(false).await?.ok_or_else(nothing_there)?;
        let tag = etag(&text);
        match self.operation.conditions(Some(&tag)) {
            (false, _) => Err(Problem::precondition_failed()),
            (true, false) => Ok(Reply::empty(StatusCode::NOT_MODIFIED, Some(tag))),
            (true, true) => Ok(Reply {
                status: StatusCode::OK,
                etag: Some(tag),
                body: Some(text),
            }),
        }
    }

    /// Checks the preconditions of a write (A3). Tells whether there is a value, if it looked: it always does if `must_look`.
    async fn check(&self, must_look: bool) -> Outcome<Option<bool>> {
        if !must_look && self.operation.if_match.is_none() && self.operation.if_none_match.is_none() {
            return Ok(None);
        }
        let current = self.read(true).await?.map(|text| etag(&text));
        match self.operation.conditions(current.as_deref()) {
            (true, true) => Ok(Some(current.is_some())),
            _ => Err(Problem::precondition_failed()),
        }
    }

    /// Runs a statement that writes the row and ends where RETURNING may follow. Tells whether it wrote one.
    async fn write(&self, statement: &str, parameters: &[&str]) -> Outcome<bool> {
        let statement = format!("{statement} RETURNING {} = $1", self.collection.key);
        let parameters = [&[self.operation.address.key.as_str()], parameters].concat();
        match self.session.row(&statement, &parameters).await? {
            Some(row) if row.get::<_, Option<bool>>(0) != Some(true) => Err(Problem::new(
                SqlState::CHECK_VIOLATION,
                "the row would get another key than the one in the URL",
            )),
            row => Ok(row.is_some()),
        }
    }

    /// Sets the document to an expression, where a further condition holds.
    async fn update(&self, value: &str, condition: &str, parameters: &[&str]) -> Outcome<bool> {
        let Collection {
            table, key, document, ..
        } = &self.collection;
        let statement = format!("UPDATE {table} SET {document} = {value} WHERE {key} = $1 {condition}");
        self.write(&statement, parameters).await
    }

    /// Applies one operation of JSON Patch at the address; `value` is JSON text.
    async fn change(&self, name: &str, value: &str) -> Outcome<()> {
        let document = &self.collection.document;
        let pointer = Jsonb::string(&self.operation.address.pointer());
        let patch = format!(r#"[{{"op": "{name}", "path": {pointer}, "value": {value}}}]"#);
        let (value, condition) = (
            format!("jsonb_patch({document}, $2)"),
            format!("AND {document} IS NOT NULL"),
        );
        match self.update(&value, &condition, &[&patch]).await {
            Ok(true) => Ok(()),
            Err(problem) if !problem.has_code("2203A") => Err(problem),
            Ok(false) | Err(_) => Err(nothing_there()),
        }
    }

    async fn put(&self, value: &Jsonb) -> Outcome<Reply> {
        let text = value.to_string();
        let reply = |status| Reply::empty(status, Some(etag(&text)));
        // At a position of an array, `add` would insert.
        let is_position = self.steps().last().is_some_and(|step| derive::is_position(step));
        let exists = self.check(is_position).await?;
        if !self.steps().is_empty() {
            self.change(if exists == Some(true) { "replace" } else { "add" }, &text)
                .await?;
            return Ok(reply(StatusCode::NO_CONTENT));
        }
        let Collection {
            table, key, document, ..
        } = &self.collection;
        // A missing row cannot be locked, so what was found missing must still be.
        let condition = match exists {
            Some(false) => format!("AND {document} IS NULL"),
            Some(true) | None => String::new(),
        };
        if self.update("$2", &condition, &[&text]).await? {
            return Ok(reply(StatusCode::NO_CONTENT));
        }
        let columns = match self.collection.has_generated_key {
            true => format!("({document}) VALUES ($2)"),
            false => format!("({key}, {document}) VALUES ($1, $2)"),
        };
        let statement = format!("INSERT INTO {table} {columns} ON CONFLICT ({key}) DO NOTHING");
        match self.write(&statement, &[&text]).await? {
            true => Ok(reply(StatusCode::CREATED)),
            false => Err(Problem::new(
                SqlState::SERIALIZATION_FAILURE,
                "another row has the document's key",
            )),
        }
    }

    async fn patch(&self, function: &str, patch: &Jsonb) -> Outcome<Reply> {
        if self.check(self.plain_count() < self.steps().len()).await? == Some(false) {
            return Err(nothing_there());
        }
        let (document, patch, path) = (&self.collection.document, patch.to_string(), array_text(self.steps()));
        let is_written = if self.steps().is_empty() {
            let (value, condition) = (
                format!("{function}({document}, $2)"),
                format!("AND {document} IS NOT NULL"),
            );
            self.update(&value, &condition, &[&patch]).await?
        } else {
            let value = format!("jsonb_set({document}, $3, {function}({document} #> $3, $2))");
            let condition = format!("AND {document} #> $3 IS NOT NULL");
            self.update(&value, &condition, &[&patch, &path]).await?
        };
        let reply = Reply::empty(StatusCode::NO_CONTENT, None);
        is_written.then_some(reply).ok_or_else(nothing_there)
    }

    async fn delete(&self) -> Outcome<Reply> {
        let Collection { table, key, .. } = &self.collection;
        if self.check(false).await? == Some(false) {
            return Err(nothing_there());
        }
        if !self.steps().is_empty() {
            self.change("remove", "null").await?;
        } else if !self
            .write(&format!("DELETE FROM {table} WHERE {key} = $1"), &[])
            .await?
        {
            return Err(nothing_there());
        }
        Ok(Reply::empty(StatusCode::NO_CONTENT, None))
    }
}
