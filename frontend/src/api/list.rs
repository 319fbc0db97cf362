//! Lists of documents in the order of their keys, filtered and in pages.

use std::fmt::Write;
use std::pin::pin;

use futures::TryStreamExt;
use storage::Jsonb;

use super::collection::Collection;
use super::operation::etag;
use super::problem::{Outcome, Problem};
use super::routes::{BODY_BYTES_MAX, Query};
use super::session::Session;

const LIMIT_DEFAULT: usize = 100;
const LIMIT_MAX: usize = 1000;

/// The query parameters of a list.
pub(super) const PARAMETERS: [&str; 5] = ["column", "limit", "after", "contains", "where"];

/// A page as `{"items": [{"key": …, "etag": …, "document": …}, …], "next": …}`. `next` is the value of `after` for the next page.
pub(super) async fn page(session: &Session, table: &str, query: &Query) -> Outcome<String> {
    let limit = query.get("limit").map_or(Some(LIMIT_DEFAULT), |text| text.parse().ok());
    let limit = limit.filter(|limit| (1..=LIMIT_MAX).contains(limit));
    let limit = limit.ok_or_else(|| Problem::invalid(format!("limit must be between 1 and {LIMIT_MAX}")))?;
    let collection = Collection::find(session, table, query.get("column")).await?;
    let Collection {
        table, key, document, ..
    } = &collection;
    let mut statement = format!("SELECT {key}::text, {document}::text FROM {table} t WHERE {document} IS NOT NULL");
    let mut parameters = Vec::new();
    for (name, column, operator) in [
        ("after", key, ">"),
        ("contains", document, "@>"),
        ("where", document, "@@"),
    ] {
        if let Some(value) = query.get(name) {
            parameters.push(value);
            let _ = write!(statement, " AND {column} {operator} ${}", parameters.len());
        }
    }
    // One row more tells whether there is a next page.
    let count = (limit + 1).to_string();
    parameters.push(&count);
    let _ = write!(statement, " ORDER BY t.{key} LIMIT ${}", parameters.len());
    let mut rows = pin!(session.rows(&statement, &parameters).await?);
    let (mut items, mut item_count) = (String::new(), 0);
    let (mut last, mut next) = (Jsonb::null(), Jsonb::null());
    while let Some(row) = rows.try_next().await? {
        if item_count == limit || items.len() >= BODY_BYTES_MAX {
            next = last;
            break;
        }
        let (separator, text): (_, &str) = (if item_count == 0 { "" } else { ", " }, row.get(1));
        let tag = Jsonb::string(&etag(text));
        (last, item_count) = (Jsonb::string(row.get(0)), item_count + 1);
        let _ = write!(
            items,
            r#"{separator}{{"key": {last}, "etag": {tag}, "document": {text}}}"#
        );
    }
    Ok(format!(r#"{{"items": [{items}], "next": {next}}}"#))
}
