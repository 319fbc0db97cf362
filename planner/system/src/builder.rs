//! Builder: rows of a system relation, filled by column name.

use std::collections::HashMap;

use storage::Datum;

use crate::catalog::{Acl, Catalog, INFORMATION_SCHEMA, Relation, RelationKind, SystemRows};
use crate::types::{array, oid};

/// Builds rows by column name. What is not set keeps the type's neutral value in a catalog table, and is NULL in a
/// view (but false for a flag of pg_catalog).
pub struct Builder {
    positions: HashMap<String, usize>,
    neutral: Vec<Datum>,
    rows: SystemRows,
}

impl Builder {
    /// A builder for a relation.
    pub fn new(relation: &Relation) -> Self {
        let neutral = relation
            .columns
            .iter()
            .map(|column| match relation.schema {
                INFORMATION_SCHEMA => Datum::Null,
                _ if is_system_view(relation) && column.ty.oid != oid::BOOL => Datum::Null,
                _ => neutral(&column.name, column.ty.oid),
            })
            .collect();
        let positions = relation
            .columns
            .iter()
            .enumerate()
            .map(|(i, column)| (column.name.clone(), i))
            .collect();
        Self {
            positions,
            neutral,
            rows: Vec::new(),
        }
    }

    /// Adds a row with these columns set.
    ///
    /// # Panics
    /// In debug builds, if a column does not exist: a typing error of ours.
    pub fn row<'a>(&mut self, values: impl IntoIterator<Item = (&'a str, Datum)>) {
        let mut row = self.neutral.clone();
        for (column, value) in values {
            let position = self.positions.get(column).copied();
            debug_assert!(position.is_some(), "no column {column}");
            if let Some(position) = position {
                row[position] = value;
            }
        }
        self.rows.push(row);
    }

    /// Adds rows that have a value for every column, in the relation's order.
    pub fn extend(&mut self, rows: Vec<Vec<Datum>>) {
        assert!(rows.iter().all(|row| row.len() == self.neutral.len()));
        self.rows.extend(rows);
    }

    /// Keeps the rows that have a value in a column.
    pub fn retain(&mut self, column: &str, value: &Datum) {
        let position = self.positions[column];
        self.rows.retain(|row| row[position] == *value);
    }

    /// The rows.
    pub fn finish(self) -> SystemRows {
        self.rows
    }
}

/// Whether PostgreSQL has a system relation as a view; its catalog tables have the lower OIDs.
pub fn is_system_view(relation: &Relation) -> bool {
    relation.kind == RelationKind::System && relation.id >= 10_000
}

/// What a column holds when there is nothing to say: counters 0, flags false, references 0; texts and the rest NULL.
fn neutral(name: &str, ty: u32) -> Datum {
    match ty {
        oid::BOOL => Datum::Bool(false),
        oid::INT2 => Datum::Int2(0),
        oid::INT4 => Datum::Int4(0),
        oid::OID | oid::REGPROC => Datum::Oid(0),
        oid::FLOAT4 => Datum::Float4(0.0),
        oid::CHAR if name.starts_with("att") => Datum::text(""),
        _ => Datum::Null,
    }
}

/// A name or text.
pub fn text(value: impl AsRef<str>) -> Datum {
    Datum::text(value.as_ref())
}

/// A `"char"`.
pub fn letter(value: u8) -> Datum {
    text(char::from(value).to_string())
}

/// A text that may be missing.
pub fn maybe(value: Option<impl AsRef<str>>) -> Datum {
    value.map_or(Datum::Null, text)
}

/// An access control list.
pub fn access(catalog: &Catalog, acl: Option<&Acl>) -> Datum {
    acl.map_or(Datum::Null, |acl| {
        Datum::array(oid::ACLITEM, acl.texts(catalog).into_iter().map(text).collect())
    })
}

/// An OID.
pub fn id(value: u32) -> Datum {
    Datum::Oid(value)
}

/// An int2vector.
pub fn vector(numbers: impl IntoIterator<Item = i16>) -> Datum {
    array::zero_based(oid::INT2, numbers.into_iter().map(Datum::Int2).collect())
}

/// An oidvector.
pub fn oid_vector(values: impl IntoIterator<Item = u32>) -> Datum {
    array::zero_based(oid::OID, values.into_iter().map(Datum::Oid).collect())
}

/// An array of OIDs.
pub fn oids(values: impl IntoIterator<Item = u32>) -> Datum {
    Datum::array(oid::OID, values.into_iter().map(Datum::Oid).collect())
}

/// An array of the numbers of columns at these positions; NULL if there are none.
pub fn column_numbers(positions: &[u16]) -> Datum {
    let numbers = positions.iter().map(|position| Datum::Int2(*position as i16 + 1));
    match positions.is_empty() {
        true => Datum::Null,
        false => Datum::array(oid::INT2, numbers.collect()),
    }
}
