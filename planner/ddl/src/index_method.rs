//! What CREATE INDEX allows with each access method, and the operator classes of its keys.

use sqlparser::ast::ObjectName;

use super::names::parts;
use super::storage_parameters::{self, Holder};
use crate::catalog::{Index, IndexKey, IndexMethod, OperatorClass};
use crate::parse::ddl::CreateIndex;
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState, Type};

/// The most dimensions of an indexed vector, as in pgvector.
const DIMENSIONS_MAX: i32 = 2000;

/// The method of a new index, whose parameters and clauses are checked.
pub(super) fn method_of(create: &CreateIndex, name: &str, has_vectors: bool) -> SqlResult<IndexMethod> {
    let parameter = |name: &str, default: u16| {
        storage_parameters::number(&create.parameters, name).map_or(default, |value| value as u16)
    };
    let (holder, method) = match name {
        "btree" => (Holder::BtreeIndex, IndexMethod::Btree),
        // An equality-only index is served by the ordered one.
        "hash" => (Holder::HashIndex, IndexMethod::Btree),
        "gin" => (Holder::GinIndex, IndexMethod::Gin),
        "hnsw" if has_vectors => {
            let (m, ef_construction) = IndexMethod::HNSW_DEFAULTS
                .map(|(name, default)| parameter(name, default))
                .into();
            (Holder::HnswIndex, IndexMethod::Hnsw { m, ef_construction })
        }
        "hnsw" => {
            return Err(SqlError::new(
                SqlState::UNDEFINED_OBJECT,
                "access method \"hnsw\" does not exist",
            ));
        }
        other => return Err(SqlError::unsupported(format!("access method \"{other}\""))),
    };
    storage_parameters::check(holder, &create.parameters)?;
    let is_graph = matches!(method, IndexMethod::Hnsw { .. });
    let lacking = [
        (create.unique, "unique indexes"),
        (!create.include.is_empty(), "included columns"),
        (is_graph && create.elements.len() > 1, "multicolumn indexes"),
        (create.elements.iter().any(|key| key.descending), "ASC/DESC options"),
        (
            create.elements.iter().any(|key| key.nulls_first),
            "NULLS FIRST/LAST options",
        ),
    ];
    match (
        lacking.iter().find(|(is_used, _)| *is_used && !method.is_btree()),
        method,
    ) {
        (Some((_, what)), _) => {
            let message = format!("access method \"{name}\" does not support {what}");
            Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message))
        }
        (_, IndexMethod::Hnsw { m, ef_construction }) if ef_construction < 2 * m => {
            let message = "ef_construction must be greater than or equal to 2 * m";
            Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message))
        }
        _ => Ok(method),
    }
}

/// The operator class of a key of a GIN or HNSW index.
pub(super) fn class_of(method: IndexMethod, named: Option<&ObjectName>, ty: Type) -> SqlResult<OperatorClass> {
    let mut classes = OperatorClass::ALL
        .into_iter()
        .filter(|class| class.facts().method == method.name());
    let Some(named) = named else {
        return classes
            .find(|class| class.facts().is_default && class.accepts(ty))
            .ok_or_else(|| no_default_class(ty, method));
    };
    let name = parts(named)?;
    classes
        .find(|class| name.last().is_some_and(|name| name == class.facts().name))
        .ok_or_else(|| {
            let (name, method) = (name.join("."), method.name());
            let message = format!("operator class \"{name}\" does not exist for access method \"{method}\"");
            SqlError::new(SqlState::UNDEFINED_OBJECT, message)
        })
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
        oid::JSON | oid::XML | oid::POINT => Err(no_default_class(ty, IndexMethod::Btree)),
        _ => Ok(()),
    }
}

fn no_default_class(ty: Type, method: IndexMethod) -> SqlError {
    let (ty, method) = (types::format_type(Type::new(ty.oid)), method.name());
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
