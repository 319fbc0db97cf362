//! JSON_TABLE: a row for each item of a path. A nested path is joined to its parent like an outer join, and the rows of
//! sibling paths follow each other.

use std::ops::Range;
use std::sync::Arc;

use storage::{Datum, Jsonb};

use super::query::Query;
use super::{Call, malformed};
use crate::SqlResult;
use crate::json::path::Passing;
use crate::types::sql_json::{Behavior, Column};

pub(super) fn rows(call: &Call<'_>) -> SqlResult<Vec<Vec<Datum>>> {
    let [Datum::Jsonb(document), Datum::Text(path), ..] = call.operands else {
        return Ok(Vec::new());
    };
    let mut width = 0;
    let root = Level::new(call, path.clone(), &call.form.columns, &mut width)?;
    let mut table = Table {
        passing: call.passing()?,
        raises_errors: call.form.output.on_error == Some(Behavior::Error),
        row: vec![Datum::Null; width],
        rows: Vec::new(),
    };
    table.fill(&root, document)?;
    Ok(table.rows)
}

/// A path with its own columns, which come before those of the paths nested in it.
struct Level<'a> {
    path: Arc<str>,
    places: Range<usize>,
    /// `None` is FOR ORDINALITY.
    columns: Vec<Option<(Query<'a>, Arc<str>)>>,
    nested: Vec<Level<'a>>,
}

impl<'a> Level<'a> {
    fn new(call: &'a Call<'a>, path: Arc<str>, entries: &'a [Column], width: &mut usize) -> SqlResult<Self> {
        let (mut columns, mut nested) = (Vec::new(), Vec::new());
        for entry in entries {
            match entry {
                Column::Ordinality(_) => columns.push(None),
                Column::Computed {
                    name,
                    kind,
                    path,
                    output,
                } => {
                    let (kind, column) = (*kind, Some(name.as_str()));
                    let path = path.as_deref().ok_or_else(malformed)?;
                    columns.push(Some((
                        Query {
                            call,
                            kind,
                            output,
                            column,
                        },
                        path.into(),
                    )));
                }
                Column::Nested { .. } => {}
            }
        }
        let places = *width..*width + columns.len();
        *width = places.end;
        for entry in entries {
            if let Column::Nested { path, columns, .. } = entry {
                nested.push(Level::new(call, path.as_str().into(), columns, width)?);
            }
        }
        Ok(Self {
            path,
            places,
            columns,
            nested,
        })
    }
}

struct Table<'a> {
    passing: Passing<'a>,
    raises_errors: bool,
    /// The values of the levels above the one being read, and NULL for all others.
    row: Vec<Datum>,
    rows: Vec<Vec<Datum>>,
}

impl Table<'_> {
    fn fill(&mut self, level: &Level<'_>, context: &Jsonb) -> SqlResult<()> {
        let items = match self.passing.query(context, &level.path)? {
            Err(error) if self.raises_errors => return Err(error),
            items => items.unwrap_or_default(),
        };
        for (item, ordinal) in items.iter().zip(1..) {
            for (place, column) in level.places.clone().zip(&level.columns) {
                self.row[place] = match column {
                    Some((query, path)) => query.run(&self.passing, &item.json, path)?,
                    None => Datum::Int4(ordinal),
                };
            }
            let count = self.rows.len();
            for nested in &level.nested {
                self.fill(nested, &item.json)?;
            }
            if self.rows.len() == count {
                self.rows.push(self.row.clone());
            }
        }
        self.row[level.places.clone()].fill(Datum::Null);
        Ok(())
    }
}
