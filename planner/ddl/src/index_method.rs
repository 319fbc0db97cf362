//! What an index may have with each access method.

use super::create_index::Shape;
use super::names::fold;
use super::storage_parameters::{self, Holder};
use crate::catalog::{DeclaredMethod, Index, IndexKey, IndexMethod};
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState, Type};

/// The most dimensions of an indexed vector, as in pgvector.
const DIMENSIONS_MAX: i32 = 2000;

/// The method that stores a new index unless its keys need another, and the one that it serves. Checks parameters and clauses.
pub(super) fn method_of(shape: &Shape<'_>, has_vectors: bool) -> SqlResult<(IndexMethod, Option<DeclaredMethod>)> {
    let name = shape.method.map_or_else(|| "btree".to_owned(), fold);
    let declared = DeclaredMethod::ALL
        .into_iter()
        .find(|method| method.identity().1 == name);
    let parameter = |(name, default): (&str, u16)| {
        storage_parameters::number(shape.parameters, name).map_or(default, |value| value as u16)
    };
    let method = match name.as_str() {
        "gin" => IndexMethod::Gin,
        "hnsw" if has_vectors => {
            let [m, ef_construction] = IndexMethod::HNSW_DEFAULTS.map(parameter);
            IndexMethod::Hnsw { m, ef_construction }
        }
        "ivfflat" | "bloom" => return Err(SqlError::unsupported(format!("access method \"{name}\""))),
        _ if name == "btree" || declared.is_some() => IndexMethod::Btree,
        _ => {
            return Err(SqlError::new(
                SqlState::UNDEFINED_OBJECT,
                format!("access method \"{name}\" does not exist"),
            ));
        }
    };
    storage_parameters::check(Holder::index(method, declared), shape.parameters)?;
    let lacking = [
        (shape.unique, "unique indexes"),
        (
            !shape.include.is_empty() && !matches!(name.as_str(), "gist" | "spgist"),
            "included columns",
        ),
        (
            shape.elements.len() > 1 && matches!(name.as_str(), "hnsw" | "hash" | "spgist"),
            "multicolumn indexes",
        ),
        (
            !shape.operators.is_empty() && !matches!(name.as_str(), "hash" | "gist" | "spgist"),
            "exclusion constraints",
        ),
        (shape.elements.iter().any(|key| key.descending), "ASC/DESC options"),
        (
            shape.elements.iter().any(|key| key.nulls_first),
            "NULLS FIRST/LAST options",
        ),
    ];
    match (lacking.iter().find(|(is_used, _)| *is_used && name != "btree"), method) {
        // Released versions accept these. They are shown as the B-trees they are, so that PostgreSQL can restore them.
        (Some(_), _) if name == "hash" => Ok((method, None)),
        (Some((_, what)), _) => {
            let message = format!("access method \"{name}\" does not support {what}");
            Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message))
        }
        (_, IndexMethod::Hnsw { m, ef_construction }) if ef_construction < 2 * m => {
            let message = "ef_construction must be greater than or equal to 2 * m";
            Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message))
        }
        _ => Ok((method, declared)),
    }
}

/// Checks that an index can hold a key, also after the key's type was changed.
pub(super) fn check_key(method: IndexMethod, key: &IndexKey) -> SqlResult<()> {
    let Some(class) = key.class else {
        return check_key_type(key.ty);
    };
    if !class.accepts(key.ty) {
        let (class, ty) = (class.facts().name, types::format_type(Type::new(key.ty.oid)));
        let message = format!("operator class \"{class}\" does not accept data type {ty}");
        return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message));
    }
    match (method, key.ty.modifier) {
        (IndexMethod::Hnsw { .. }, ..0) => Err(SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            "column does not have dimensions",
        )),
        (IndexMethod::Hnsw { .. }, dimensions) if dimensions > DIMENSIONS_MAX => {
            let message = format!("column cannot have more than {DIMENSIONS_MAX} dimensions for hnsw index");
            Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message))
        }
        _ => Ok(()),
    }
}

/// 0A000 for an HNSW index that is not over all values of a column.
pub(super) fn check_graph(index: &Index) -> SqlResult<()> {
    match index.method {
        IndexMethod::Hnsw { .. } if index.has_expressions() => {
            Err(SqlError::unsupported("an hnsw index on an expression").hint("Index a generated column."))
        }
        IndexMethod::Hnsw { .. } if index.predicate.is_some() => Err(SqlError::unsupported("a partial hnsw index")
            .hint("An index of all rows also serves queries with a filter.")),
        _ => Ok(()),
    }
}

/// 42704 for a type that has no order.
pub(super) fn check_key_type(ty: Type) -> SqlResult<()> {
    match ty.oid {
        oid::JSON | oid::XML | oid::POINT => Err(no_default_class(ty, "btree")),
        _ => Ok(()),
    }
}

pub(super) fn no_default_class(ty: Type, method: &str) -> SqlError {
    let ty = types::format_type(Type::new(ty.oid));
    let message = format!("data type {ty} has no default operator class for access method \"{method}\"");
    SqlError::new(SqlState::UNDEFINED_OBJECT, message)
        .hint("You must specify an operator class for the index or define a default operator class for the data type.")
}

impl super::Ddl<'_> {
    /// Builds the graphs of a new HNSW index, so that its first search need not read the table.
    pub(super) async fn build_graphs(&self, table: &crate::catalog::Relation, index: &Index) -> SqlResult<()> {
        use planner_executor::vector::{Definition, Question};
        let Some(definition) = Definition::of(table, index, &*self.context.session)? else {
            return Ok(());
        };
        self.planner
            .ask_graphs(&self.context.transaction, &definition, &Question::Build)
            .await
            .map(drop)
    }
}
