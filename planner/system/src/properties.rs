//! Questions about one object: `pg_describe_object`, and the properties of indexes.

use storage::Datum;

use super::schema::{BTREE, part_oid};
use super::{deparse, signature};
use crate::catalog::{Catalog, Index, IndexMethod, Relation, RelationKind, UserTypeKind};
use crate::eval::SessionView;
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState, Type};

/// `pg_indexam_has_property`. Every index here is ordered, whatever method it was made with.
pub(super) fn of_method(method: Option<u32>, property: &str) -> Datum {
    match property {
        "can_order" | "can_unique" | "can_multi_col" | "can_include" if method == Some(BTREE) => Datum::Bool(true),
        "can_exclude" if method == Some(BTREE) => Datum::Bool(false),
        "can_order" | "can_unique" | "can_multi_col" | "can_include" | "can_exclude"
            if method == Some(IndexMethod::Gin.oid()) =>
        {
            Datum::Bool(property == "can_multi_col")
        }
        _ => Datum::Null,
    }
}

/// `pg_index_has_property`
pub(super) fn of_index(index: &Index, property: &str) -> Datum {
    match property {
        "index_scan" => Datum::Bool(true),
        "backward_scan" => Datum::Bool(index.method.is_btree()),
        "bitmap_scan" | "clusterable" => Datum::Bool(false),
        _ => Datum::Null,
    }
}

/// `pg_index_column_has_property`; columns count from one.
pub(super) fn of_column(index: &Index, number: usize, property: &str) -> Datum {
    if !(1..=index.keys.len() + index.include.len()).contains(&number) {
        return Datum::Null;
    }
    match (property, index.keys.get(number - 1)) {
        ("distance_orderable", _) => Datum::Bool(matches!(index.method, IndexMethod::Hnsw { .. })),
        (
            "asc" | "desc" | "nulls_first" | "nulls_last" | "search_array" | "search_nulls" | "returnable"
            | "orderable",
            _,
        ) if !index.method.is_btree() => Datum::Bool(false),
        ("asc", Some(key)) => Datum::Bool(!key.descending),
        ("desc", Some(key)) => Datum::Bool(key.descending),
        ("nulls_first", Some(key)) => Datum::Bool(key.nulls_first),
        ("nulls_last", Some(key)) => Datum::Bool(!key.nulls_first),
        ("search_array" | "search_nulls", Some(_)) | ("returnable", _) => Datum::Bool(true),
        ("orderable", key) => Datum::Bool(key.is_some()),
        _ => Datum::Null,
    }
}

/// `pg_describe_object(catalog, object, column)`; NULL if there is no such object.
pub(super) fn describe(
    catalog: &Catalog,
    session: &dyn SessionView,
    [class, id, column]: [u32; 3],
) -> SqlResult<Datum> {
    let names = Names { catalog, session };
    let class_name = catalog
        .relations
        .get(&class)
        .filter(|table| table.kind == RelationKind::System);
    let text = match class_name.map(|table| table.name.as_str()) {
        Some("pg_class") => names.relation_or_index(id, column as usize),
        Some("pg_type") => {
            let element = types::element_of(id).unwrap_or(id);
            let exists = types::info(id).is_some() || session.object_name(oid::REGTYPE, element).is_some();
            exists.then(|| format!("type {}", signature::type_name(session, Type::new(id))))
        }
        Some("pg_proc") => {
            signature::Described::find(catalog, id).map(|_| names.by_reg("function", oid::REGPROCEDURE, id))
        }
        Some("pg_namespace") => catalog.schemas.get(&id).map(|schema| format!("schema {}", schema.name)),
        Some("pg_database") => catalog
            .databases
            .get(&id)
            .map(|database| format!("database {}", database.name)),
        Some("pg_authid") => catalog.roles.get(&id).map(|role| format!("role {}", role.name)),
        Some("pg_extension") if catalog.schemas.values().any(|home| home.vector_extension == Some(id)) => {
            Some("extension vector".to_owned())
        }
        Some("pg_extension") => Some(format!(
            "extension {}",
            catalog
                .extension_by_id(id)
                .map_or(super::EXTENSION_NAME, |installed| installed.extension.facts().name)
        )),
        Some("pg_constraint") => names.constraint(id),
        Some("pg_attrdef") => names.default(id),
        Some("pg_rewrite") => {
            let view = catalog.relations.get(&id).filter(|relation| relation.view.is_some());
            view.map(|view| format!("rule _RETURN on {}", names.relation(view)))
        }
        Some(other) => return Err(SqlError::unsupported(format_args!("describing an object of {other}"))),
        None if class == 0 => None,
        None => {
            return Err(SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("unrecognized object class: {class}"),
            ));
        }
    };
    Ok(text.map_or(Datum::Null, Datum::text))
}

struct Names<'a> {
    catalog: &'a Catalog,
    session: &'a dyn SessionView,
}

impl Names<'_> {
    fn by_reg(&self, word: &str, reg_type: u32, id: u32) -> String {
        let mut text = format!("{word} ");
        types::reg::write(reg_type, id, self.session, &mut text);
        text
    }

    fn relation(&self, relation: &Relation) -> String {
        let word = if relation.kind == RelationKind::Composite {
            "composite type"
        } else {
            relation.word()
        };
        format!(
            "{word} {}",
            deparse::relation_name(self.catalog, self.session, relation)
        )
    }

    fn relation_or_index(&self, id: u32, column: usize) -> Option<String> {
        let Some(relation) = self.catalog.relations.get(&id) else {
            let is_index = self.catalog.index_names.values().any(|(_, index)| *index == id);
            return is_index.then(|| self.by_reg("index", oid::REGCLASS, id));
        };
        Some(match column.checked_sub(1) {
            Some(at) => format!(
                "column {} of {}",
                relation.columns.get(at)?.name,
                self.relation(relation)
            ),
            None => self.relation(relation),
        })
    }

    fn constraint(&self, id: u32) -> Option<String> {
        let of_table = self.catalog.relations.values().find_map(|table| {
            let constraint = table.constraints.iter().find(|constraint| constraint.id == id)?;
            Some(format!("constraint {} on {}", constraint.name, self.relation(table)))
        });
        of_table.or_else(|| {
            self.catalog.types.values().find_map(|user| {
                let UserTypeKind::Domain(domain) = &user.kind else {
                    return None;
                };
                let (check, _) = domain
                    .checks
                    .iter()
                    .zip(0..)
                    .find(|(_, at)| part_oid(user.id, *at) == id)?;
                Some(format!("constraint {}", check.name))
            })
        })
    }

    fn default(&self, id: u32) -> Option<String> {
        self.catalog.relations.values().find_map(|table| {
            let (_, column) = table
                .live_columns()
                .find(|(at, column)| column.has_default() && part_oid(table.id, *at) == id)?;
            Some(format!(
                "default value for column {} of {}",
                column.name,
                self.relation(table)
            ))
        })
    }
}
