//! The table of an import or export, as the server's catalog describes it.

use anyhow::{Context, Result, ensure};
use planner::types::quote_ident;
use tokio_postgres::Client;

use super::connect::server_error;

/// The longest name that the server keeps.
const NAME_BYTES_MAX: usize = 63;

/// A table or view.
pub(super) struct Table {
    /// Its name, quoted for a statement.
    pub(super) name: String,
    pub(super) columns: Vec<Column>,
}

/// A column.
#[derive(Clone)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) is_generated: bool,
    /// Whether the server has a value for it: a default, an identity or a generated one.
    pub(super) has_default: bool,
    /// Whether it is the whole primary key.
    pub(super) is_key: bool,
}

/// What matters about a column's type.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Json,
    Text,
    Number,
    Date,
    Array,
    JsonArray,
    Other,
}

const COLUMNS: &str = "SELECT a.attname::text, b.typname::text, b.typcategory::text, a.attgenerated <> '',
        a.atthasdef OR a.attidentity <> '',
        EXISTS (SELECT FROM pg_index i WHERE i.indrelid = a.attrelid AND i.indisprimary AND i.indnkeyatts = 1
            AND i.indkey[0] = a.attnum)
    FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
    JOIN pg_type b ON b.oid = CASE WHEN t.typtype = 'd' THEN t.typbasetype ELSE t.oid END
    WHERE a.attrelid = $1 AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum";

/// A name that needs no quotes, keywords aside: `Unit Price (€)` becomes `unit_price`.
pub(super) fn plain_name(text: &str) -> String {
    let lower = text.to_lowercase();
    let words = lower.split(|c: char| !c.is_alphanumeric() && c != '_');
    let mut name = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("_");
    name.truncate(name.floor_char_boundary(NAME_BYTES_MAX));
    name
}

/// `table` or `schema.table`, written as in SQL, quoted for a statement.
pub(super) fn quoted_name(text: &str) -> Result<String> {
    let mut is_quoted = false;
    let parts = text.split(|c| {
        is_quoted ^= c == '"';
        c == '.' && !is_quoted
    });
    let name = |part: &str| match part.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(inner) => inner.replace("\"\"", "\""),
        None => part.to_ascii_lowercase(),
    };
    let parts: Vec<String> = parts.map(name).collect();
    ensure!(
        parts.len() <= 2 && parts.iter().all(|part| !part.is_empty()),
        "{text:?} is no name of a table; give --table NAME or --table SCHEMA.NAME"
    );
    Ok(parts.iter().map(|part| quote_ident(part)).collect::<Vec<_>>().join("."))
}

impl Table {
    /// Looks a quoted name up.
    pub(super) async fn find(client: &Client, name: &str) -> Result<Option<Table>> {
        let found = client.query_one("SELECT to_regclass($1)::oid", &[&name]).await;
        let Some(id) = found.map_err(server_error)?.get::<_, Option<u32>>(0) else {
            return Ok(None);
        };
        let rows = client.query(COLUMNS, &[&id]).await.map_err(server_error)?;
        let column = |row: &tokio_postgres::Row| Column {
            name: row.get(0),
            kind: match (row.get(1), row.get(2)) {
                ("json" | "jsonb", _) => Kind::Json,
                ("_json" | "_jsonb", _) => Kind::JsonArray,
                (_, "S" | "E") => Kind::Text,
                (_, "N") => Kind::Number,
                ("date" | "timestamp" | "timestamptz", _) => Kind::Date,
                (_, "A") => Kind::Array,
                _ => Kind::Other,
            },
            is_generated: row.get(3),
            has_default: row.get(4),
            is_key: row.get(5),
        };
        Ok(Some(Table {
            name: name.to_owned(),
            columns: rows.iter().map(column).collect(),
        }))
    }

    /// The column of that name, or else the only one whose name differs in no more than case and punctuation.
    pub(super) fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == name).or_else(|| {
            let name = plain_name(name);
            let mut similar = self.columns.iter().filter(|column| plain_name(&column.name) == name);
            similar.next().filter(|_| similar.next().is_none())
        })
    }

    /// As [`column`](Self::column), with an error that lists the columns.
    pub(super) fn require(&self, name: &str) -> Result<&Column> {
        self.column(name).with_context(|| {
            let names: Vec<&str> = self.columns.iter().map(|column| column.name.as_str()).collect();
            format!("table {} has no column {name:?}, only {}", self.name, names.join(", "))
        })
    }

    /// The columns that can be given a value.
    pub(super) fn stored(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| !column.is_generated)
    }

    /// The column that holds the documents: the named one, or the only one of type json or jsonb.
    pub(super) fn documents(&self, named: Option<&str>) -> Result<Option<&Column>> {
        let Some(name) = named else {
            let mut columns = self.stored().filter(|column| column.kind == Kind::Json);
            return Ok(columns.next().filter(|_| columns.next().is_none()));
        };
        let column = self.require(name)?;
        ensure!(
            column.kind == Kind::Json,
            "column {name:?} is not of type json or jsonb"
        );
        Ok(Some(column))
    }
}

impl Column {
    /// A column of a table that is to be created.
    pub(super) fn new(name: &str, kind: Kind) -> Column {
        Column {
            name: name.to_owned(),
            kind,
            is_generated: false,
            has_default: false,
            is_key: false,
        }
    }
}
