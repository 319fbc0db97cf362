//! The parts of unique constraints and foreign keys, which may be expressions and paths in documents.

use sqlparser::ast::{Expr, Ident};

use super::Ddl;
use crate::catalog::{FIRST_USER_OID, IndexKey, KeyPath, Relation, distinct_label};
use crate::parse::ddl::KeyPart;
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState};

/// A referencing column, and the path inside it.
pub(super) type Referencing = (u16, Option<KeyPath>);

impl Ddl<'_> {
    /// The keys of a unique constraint's index, and what its name calls them.
    pub(super) fn unique_keys(&self, table: &Relation, parts: &[KeyPart]) -> SqlResult<(Vec<IndexKey>, Vec<String>)> {
        let (mut keys, mut labels) = (Vec::new(), Vec::new());
        for part in parts {
            let (key, label) = match part {
                KeyPart::Column(name) => self.index_key(table, &Expr::Identifier(name.clone()))?,
                KeyPart::Expression(expr) => {
                    let (key, label) = self.index_key(table, expr)?;
                    let path = KeyPath::of(expr, &|ty| self.column_type(ty)).ok().flatten();
                    (
                        key,
                        path.and_then(|(_, path)| path.names().last().map(str::to_owned))
                            .unwrap_or(label),
                    )
                }
            };
            keys.push(key);
            labels.push(distinct_label(&labels, label));
        }
        Ok((keys, labels))
    }

    pub(super) fn referencing_parts(&self, table: &Relation, parts: &[KeyPart]) -> SqlResult<Vec<Referencing>> {
        let mut found = Vec::with_capacity(parts.len());
        for part in parts {
            let (name, path) = match part {
                KeyPart::Column(name) => (name.clone(), None),
                KeyPart::Expression(expr) => {
                    let (name, path) = self.key_path(expr)?;
                    (Ident::with_quote('"', name), Some(path))
                }
            };
            let columns = self.key_columns(table, &[name]).map_err(|error| {
                error.with_message(|message| message.replace("named in key", "referenced in foreign key constraint"))
            })?;
            found.push((columns[0], path));
        }
        if found
            .iter()
            .filter(|(_, path)| path.as_ref().is_some_and(|path| path.is_query))
            .count()
            > 1
        {
            return Err(SqlError::unsupported("a foreign key with more than one SQL/JSON path"));
        }
        Ok(found)
    }

    fn key_path(&self, expr: &Expr) -> SqlResult<(String, KeyPath)> {
        let found = KeyPath::of(expr, &|ty| self.column_type(ty))?.ok_or_else(|| {
            SqlError::unsupported("a foreign key on this expression").hint(
                "Name members of a jsonb column, as in (doc->>'customer'), or the elements of an array, as in doc '$.items[*].sku'.",
            )
        })?;
        // The text of the others depends on settings or on the catalog.
        let is_plain =
            |ty: u32| matches!(types::category(ty), b'N' | b'S') && !types::reg::is_reg(ty) || ty == oid::UUID;
        match found.1.cast.filter(|ty| ty.oid >= FIRST_USER_OID || !is_plain(ty.oid)) {
            Some(_) => {
                Err(SqlError::unsupported("this cast in a foreign key").hint("Cast to a number, a string or uuid."))
            }
            None => Ok(found),
        }
    }
}

/// The parts that are columns.
pub(super) fn columns_among(parts: &[KeyPart]) -> Vec<Ident> {
    let column = |part: &KeyPart| match part {
        KeyPart::Column(name) => Some(name.clone()),
        KeyPart::Expression(_) => None,
    };
    parts.iter().filter_map(column).collect()
}

/// What the name of a foreign key calls a part: its last member, or its column.
pub(super) fn label_of(table: &Relation, (at, path): &Referencing) -> String {
    let member = path.as_ref().and_then(|path| path.names().last());
    member.unwrap_or(&table.columns[usize::from(*at)].name).to_owned()
}

/// Where the parts that ON DELETE sets are among those of a foreign key, each once.
pub(super) fn places_in_key(table: &Relation, key: &[Referencing], set: &[Referencing]) -> SqlResult<Vec<usize>> {
    let mut places = Vec::with_capacity(set.len());
    for part in set {
        let Some(place) = key.iter().position(|own| own == part) else {
            let name = label_of(table, part);
            let message = format!("column \"{name}\" referenced in ON DELETE SET action must be part of foreign key");
            return Err(SqlError::new(SqlState::INVALID_COLUMN_REFERENCE, message));
        };
        if !places.contains(&place) {
            places.push(place);
        }
    }
    Ok(places)
}
