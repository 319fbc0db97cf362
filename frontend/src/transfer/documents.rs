//! Imports JSON: each document whole into one column, or its members into the columns of their names.

use std::borrow::Cow;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use planner::types::quote_ident;
use storage::jsonb::JsonRef;

use super::import::Destination;
use super::json::{Document, Documents};
use super::load::Load;
use super::source::{Format, Source};
use super::table::{Column, Kind, Table};

/// Most dimensions of an SQL array.
const DIMENSIONS_MAX: usize = 6;

/// Options for JSON files.
#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(super) struct JsonOptions {
    /// Stores each document whole in this column [default for a new table: doc]
    #[arg(long, value_name = "NAME")]
    column: Option<String>,
    /// Stores this member of each document as the primary key.
    #[arg(long, value_name = "MEMBER")]
    key: Option<String>,
}

/// Loads the documents of a file, and returns their number.
pub(super) async fn load(source: &Source, format: Format, options: &JsonOptions, to: &Destination<'_>) -> Result<u64> {
    let first = Documents::open(source, format, "reading")?.next()?;
    let Some(table) = to.table else {
        ensure!(first.is_some(), "line 1: the file has no documents");
        let column = Column::new(options.column.as_deref().unwrap_or("doc"), Kind::Json);
        let key = options.key.as_deref().map(|key| (key, Column::new(key, Kind::Text)));
        let definitions = key
            .iter()
            .map(|(key, _)| format!("{} text PRIMARY KEY", quote_ident(key)));
        let definitions = definitions.chain([format!("{} jsonb NOT NULL", quote_ident(&column.name))]);
        to.create(&definitions.collect::<Vec<_>>()).await?;
        let key = key.as_ref().map(|(member, column)| (*member, column));
        return load_whole(Documents::open(source, format, "importing")?, &column, key, to).await;
    };
    let Some(first) = first else { return Ok(0) };
    let Some(column) = whole_column(table, options, first.value.view())? else {
        return load_members(source, format, table, to).await;
    };
    let key = table.stored().find(|key| key.is_key && key.name != column.name);
    let key = match (options.key.as_deref(), key) {
        (Some(member), Some(key)) => Some((member, key)),
        (Some(_), None) => bail!("--key needs a primary key of one column that is not generated"),
        (None, key) => key.filter(|key| !key.has_default).map(|key| (key.name.as_str(), key)),
    };
    load_whole(Documents::open(source, format, "importing")?, column, key, to).await
}

/// The column that takes whole documents; `None` if their members are the table's columns.
fn whole_column<'t>(table: &'t Table, options: &JsonOptions, first: JsonRef<'_>) -> Result<Option<&'t Column>> {
    let column = table.documents(options.column.as_deref())?;
    if *options != JsonOptions::default() {
        return column
            .context("give the column of the documents with --column")
            .map(Some);
    }
    let is_filled = |other: &Column| other.kind == Kind::Json || other.has_default || other.is_key;
    let column = column.filter(|_| table.stored().all(is_filled));
    // As `cambium export` writes the rows of such a table.
    let is_row = |column: &Column| {
        let has_columns = first.members().all(|(name, _)| table.column(name).is_some());
        table.stored().count() > 1 && has_columns && first.get(&column.name).is_some()
    };
    Ok(column.filter(|column| !is_row(column)))
}

async fn load_whole(
    mut documents: Documents,
    column: &Column,
    key: Option<(&str, &Column)>,
    to: &Destination<'_>,
) -> Result<u64> {
    let columns = [column].into_iter().chain(key.map(|(_, column)| column));
    let mut load = Load::begin(to.client, to.name, columns).await?;
    while let Some(Document { line, text, value }) = documents.next()? {
        let mut values = vec![Some(Cow::from(text))];
        if let Some((member, _)) = key {
            let found = value.view().get(member).and_then(JsonRef::to_text);
            let missing = || format!("line {line}: the document has no {member:?} for the primary key; see --key");
            values.push(Some(found.with_context(missing)?));
        }
        load.push(line, &values).await?;
    }
    load.finish().await
}

async fn load_members(source: &Source, format: Format, table: &Table, to: &Destination<'_>) -> Result<u64> {
    let members = find_members(Documents::open(source, format, "reading")?, table)?;
    let mut load = Load::begin(to.client, to.name, members.iter().map(|(_, column)| *column)).await?;
    let mut documents = Documents::open(source, format, "importing")?;
    while let Some(Document { line, value, .. }) = documents.next()? {
        let cell = |(name, column): &(String, &Column)| cell(value.view().get(name)?, column.kind);
        load.push(line, &members.iter().map(cell).collect::<Vec<_>>()).await?;
    }
    load.finish().await
}

/// The members that occur in any document, with their columns. Generated columns are left to the server.
fn find_members(mut documents: Documents, table: &Table) -> Result<Vec<(String, &Column)>> {
    const HINT: &str = "to store documents whole, give --column";
    let mut members: Vec<(String, &Column)> = Vec::new();
    while let Some(Document { line, value, .. }) = documents.next()? {
        ensure!(value.view().is_object(), "line {line}: a row must be an object; {HINT}");
        for (name, _) in value.view().members() {
            if members.iter().any(|(known, _)| known == name) {
                continue;
            }
            let column = table
                .require(name)
                .map_err(|error| anyhow::anyhow!("line {line}: {error}; {HINT}"))?;
            if let Some((other, _)) = members.iter().find(|(_, known)| known.name == column.name) {
                bail!("line {line}: both {other:?} and {name:?} name column {}", column.name);
            }
            members.push((name.to_owned(), column));
        }
    }
    members.retain(|(_, column)| !column.is_generated);
    ensure!(!members.is_empty(), "line 1: no member names a column; {HINT}");
    Ok(members)
}

/// A member as the text of a column's value. JSON's null is NULL.
fn cell(value: JsonRef<'_>, kind: Kind) -> Option<String> {
    match kind {
        _ if value.is_null() => None,
        Kind::Json => Some(value.to_string()),
        Kind::Array if value.is_array() => Some(array(value, Kind::Other, DIMENSIONS_MAX)),
        Kind::JsonArray if value.is_array() => Some(array(value, Kind::Json, 1)),
        _ => value.to_text().map(Cow::into_owned),
    }
}

fn array(value: JsonRef<'_>, kind: Kind, dimensions: usize) -> String {
    let element = |element: JsonRef<'_>| match element.is_array() && dimensions > 1 {
        true => array(element, kind, dimensions - 1),
        false => match cell(element, kind) {
            Some(text) => format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")),
            None => "NULL".to_owned(),
        },
    };
    format!("{{{}}}", value.elements().map(element).collect::<Vec<_>>().join(","))
}
