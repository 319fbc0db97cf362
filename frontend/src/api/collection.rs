//! A table that the API can serve: it has a primary key of one column, and a column of documents.

use planner::SqlState;
use planner::catalog::{Catalog, Column, IndexSource, Relation, RelationKind};
use planner::types::{oid, quote_ident};

use super::problem::{Outcome, Problem};
use super::session::Session;

/// Names from the catalog, quoted for statements (A1).
pub(super) struct Collection {
    pub(super) table: String,
    pub(super) key: String,
    pub(super) document: String,
    /// Whether the key is computed from the document.
    pub(super) has_generated_key: bool,
}

impl Collection {
    /// Finds `table` or `schema.table`. Without a schema it is `public`. `column` names the documents' column.
    pub(super) async fn find(session: &Session, name: &str, column: Option<&str>) -> Outcome<Collection> {
        let server = session.server()?;
        let planner = &server.services.planner;
        let mut catalog = planner.catalog().await?;
        if look_up(&catalog, &session.database, name).is_none() {
            // It may have been created on another node a moment ago.
            catalog = planner.newest_catalog().await?;
        }
        let missing = || Problem::new(SqlState::UNDEFINED_TABLE, format!("table \"{name}\" does not exist"));
        let (schema, table) = look_up(&catalog, &session.database, name).ok_or_else(missing)?;
        let unfit = |what: &str| Problem::new(SqlState::WRONG_OBJECT_TYPE, format!("table \"{name}\" {what}"));
        let key = key_of(table).ok_or_else(|| unfit("has no primary key of one column"))?;
        let documents = table.live_columns().map(|(_, column)| column);
        let mut documents = documents.filter(|it| it.ty.oid == oid::JSONB && !it.generated && it.name != key.name);
        let document = match column {
            Some(wanted) => documents.find(|column| column.name == wanted).ok_or_else(|| {
                let message = format!("table \"{name}\" has no jsonb column \"{wanted}\"");
                Problem::new(SqlState::UNDEFINED_COLUMN, message)
            })?,
            None => {
                let only = documents.next().filter(|_| documents.next().is_none());
                only.ok_or_else(|| unfit("needs one jsonb column, or ?column= to name one of several"))?
            }
        };
        Ok(Collection {
            table: format!("{}.{}", quote_ident(schema), quote_ident(&table.name)),
            key: quote_ident(&key.name),
            document: quote_ident(&document.name),
            has_generated_key: key.generated,
        })
    }
}

fn look_up<'c>(catalog: &'c Catalog, database: &str, name: &str) -> Option<(&'c str, &'c Relation)> {
    let database = catalog.database(database)?.id;
    let find = |(schema, name): (&str, &str)| {
        let schema = catalog
            .schema(database, schema)
            .filter(|schema| !schema.is_temporary())?;
        let table = catalog
            .relations
            .get(catalog.names.get(&(schema.id, name.to_owned()))?)?;
        (table.kind == RelationKind::Table).then_some((schema.name.as_str(), &**table))
    };
    find(("public", name)).or_else(|| find(name.split_once('.')?))
}

fn key_of(table: &Relation) -> Option<&Column> {
    match &table.primary_key()?.keys[..] {
        [key] => match key.source {
            IndexSource::Column(at) => table.columns.get(usize::from(at)),
            IndexSource::Expression(_) => None,
        },
        _ => None,
    }
}
