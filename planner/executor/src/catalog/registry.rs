//! Registry: the rows of the meta group a [`Catalog`] is made of, and how they are written.
//!
//! One table, [`REGISTRY`]; its key is a kind byte and the object's OID, its one column the object as JSON. JSON because
//! objects grow members between versions of the product, and a registry is small.

use std::sync::{Arc, LazyLock};

use futures::StreamExt;
use serde::{Serialize, de::DeserializeOwned};
use storage::{Datum, Row};
use txn::transaction::RowStream;
use txn::{ChangedRows, Key, KeyRange, Node, RowWrite, Transaction};

use crate::catalog::system;
use crate::catalog::{
    Acl, BOOTSTRAP_ROLE, Basis, CAMBIUM_SCHEMA, Catalog, Database, FIRST_DATABASE, INFORMATION_SCHEMA, PG_CATALOG,
    PG_TOAST, POSTGRES_DATABASE, POSTGRES_PUBLIC, PUBLIC, Relation, Role, Routine, Schema, UserType,
};
use crate::{SqlError, SqlResult, SqlState};

/// Table id of the registry; below 16384, so it lives in the meta group.
pub const REGISTRY: u32 = 1;
/// Sequence id the OIDs of new objects are drawn from.
pub const OID_SEQUENCE: u32 = 1;

/// What a registry row holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the variants of `Object`")]
pub enum Kind {
    Database = 1,
    Schema = 2,
    Relation = 3,
    Role = 4,
    Type = 5,
    Routine = 6,
}

/// An object of the registry.
#[derive(Clone, Debug)]
pub enum Object {
    /// A database.
    Database(Database),
    /// A schema.
    Schema(Schema),
    /// A table, view or sequence.
    Relation(Box<Relation>),
    /// A role.
    Role(Role),
    /// A domain or enum.
    Type(UserType),
    /// A function.
    Routine(Routine),
}

impl Object {
    /// Its kind.
    pub fn kind(&self) -> Kind {
        match self {
            Object::Database(_) => Kind::Database,
            Object::Schema(_) => Kind::Schema,
            Object::Relation(_) => Kind::Relation,
            Object::Role(_) => Kind::Role,
            Object::Type(_) => Kind::Type,
            Object::Routine(_) => Kind::Routine,
        }
    }

    /// Its OID.
    pub fn id(&self) -> u32 {
        match self {
            Object::Database(object) => object.id,
            Object::Schema(object) => object.id,
            Object::Relation(object) => object.id,
            Object::Role(object) => object.id,
            Object::Type(object) => object.id,
            Object::Routine(object) => object.id,
        }
    }

    /// Key of its row.
    pub fn key(&self) -> Key {
        key(self.kind(), self.id())
    }

    /// The row that holds it.
    pub fn row(&self) -> SqlResult<Row> {
        Ok(vec![Datum::Text(Arc::from(self.json()?))])
    }

    /// The text that its row holds.
    pub fn json(&self) -> SqlResult<String> {
        fn encode<T: Serialize>(object: &T) -> SqlResult<String> {
            serde_json::to_string(object).map_err(|error| SqlError::new(SqlState::INTERNAL_ERROR, error.to_string()))
        }
        match self {
            Object::Database(object) => encode(object),
            Object::Schema(object) => encode(object),
            Object::Relation(object) => encode(object),
            Object::Role(object) => encode(object),
            Object::Type(object) => encode(object),
            Object::Routine(object) => encode(object),
        }
    }
}

/// Key of the row of an object.
pub(crate) fn key(kind: Kind, id: u32) -> Key {
    let mut key = vec![kind as u8];
    key.extend_from_slice(&id.to_be_bytes());
    key.into()
}

/// Buffers the creation or replacement of an object.
///
/// # Errors
/// What [`Transaction::write`] reports.
pub fn put(transaction: &Transaction, object: &Object) -> SqlResult<()> {
    Ok(transaction.write(REGISTRY, &object.key(), RowWrite::Put(object.row()?))?)
}

/// Buffers the removal of an object.
///
/// # Errors
/// What [`Transaction::write`] reports.
pub fn remove(transaction: &Transaction, object: &Object) -> SqlResult<()> {
    Ok(transaction.write(REGISTRY, &object.key(), RowWrite::Delete)?)
}

/// Writes the first objects of a new node: database and superuser `cambium`, schema `public`.
///
/// # Errors
/// What [`Transaction::write`] reports.
pub fn bootstrap(transaction: &Transaction) -> SqlResult<()> {
    let administrative = Some("default administrative connection database".to_owned());
    for (id, name, public, comment) in [
        (FIRST_DATABASE, "cambium", PUBLIC, None),
        // Where createdb, psql -l and many tools connect first.
        (POSTGRES_DATABASE, "postgres", POSTGRES_PUBLIC, administrative),
    ] {
        let database = Database {
            id,
            name: name.into(),
            owner: BOOTSTRAP_ROLE,
            acl: None,
            comment,
            settings: Vec::new(),
            replicas: None,
        };
        put(transaction, &Object::Database(database))?;
        let schema = Schema {
            id: public,
            database: id,
            name: "public".into(),
            owner: BOOTSTRAP_ROLE,
            acl: Some(Acl::open_schema(BOOTSTRAP_ROLE)),
            comment: Some("standard public schema".into()),
            vector_extension: None,
            vector_comment: None,
            extensions: Vec::new(),
        };
        put(transaction, &Object::Schema(schema))?;
    }
    put(
        transaction,
        &Object::Role(Role {
            id: BOOTSTRAP_ROLE,
            name: "cambium".into(),
            superuser: true,
            login: true,
            create_database: true,
            create_role: true,
            ..Role::default()
        }),
    )
}

/// Reads the newest registry, the transaction's own writes included, and builds the catalog. Definitions are never as old as a
/// snapshot: the tables themselves are not (PROTOCOL.md C8).
///
/// `known` is an earlier catalog: what did not change since is not decoded again.
///
/// # Errors
/// XX001 when a row cannot be decoded; what the scan reports.
pub async fn load(transaction: &Transaction, version: u64, known: Option<&Catalog>) -> SqlResult<Catalog> {
    let rows = transaction.scan_newest(REGISTRY, KeyRange::default(), false);
    build(rows, version, known).await
}

/// As [`load`], but changes `known` if it has the same version and the transaction's writes since are known.
///
/// # Errors
/// As [`load`].
pub async fn load_own(transaction: &Transaction, version: u64, known: &Catalog) -> SqlResult<Catalog> {
    let since = match known.basis {
        Basis::Written(mark) => Some(mark),
        Basis::Unknown | Basis::Committed => None,
    };
    let (mark, rows) = transaction.written_since(REGISTRY, since)?;
    let is_known = known.version == version && !matches!(known.basis, Basis::Unknown);
    let mut catalog = match rows.filter(|rows| is_known && are_relations(rows)) {
        Some(rows) => changed(known, &rows)?,
        None => load(transaction, version, Some(known)).await?,
    };
    catalog.is_private = true;
    catalog.basis = Basis::Written(mark);
    Ok(catalog)
}

/// The indexes of a table that were complete at a transaction's snapshot, or that it has made.
pub(crate) async fn complete_indexes(transaction: &Transaction, table: u32) -> SqlResult<Vec<u32>> {
    #[derive(serde::Deserialize)]
    struct Indexed {
        indexes: Vec<super::Index>,
    }
    let row = transaction.get(REGISTRY, &key(Kind::Relation, table)).await?;
    let Some([Datum::Text(text)]) = row.as_deref() else {
        return Ok(Vec::new());
    };
    let stored: Indexed =
        serde_json::from_str(text).map_err(|error| SqlError::new(SqlState::DATA_CORRUPTED, error.to_string()))?;
    Ok(stored
        .indexes
        .iter()
        .filter(|index| !index.is_building)
        .map(|index| index.id)
        .collect())
}

/// Only relations are changed in place. Other objects are few, and seldom made.
fn are_relations(rows: &ChangedRows) -> bool {
    rows.iter().all(|(key, _)| key.first() == Some(&(Kind::Relation as u8)))
}

/// A catalog with some relations replaced.
fn changed(known: &Catalog, rows: &ChangedRows) -> SqlResult<Catalog> {
    let mut catalog = known.clone();
    // All go first: one may get the name that another had.
    for (key, _) in rows {
        catalog.texts.remove(key);
        id_of(key).into_iter().for_each(|id| catalog.remove(id));
    }
    for (key, row) in rows {
        row.iter()
            .try_for_each(|row| decode(&mut catalog, key, row, Some(known)))?;
    }
    Ok(catalog)
}

fn id_of(key: &Key) -> Option<u32> {
    key.get(1..5).and_then(|id| id.try_into().ok()).map(u32::from_be_bytes)
}

/// As [`load`], of rows that somebody else reads.
pub async fn build(mut rows: RowStream, version: u64, known: Option<&Catalog>) -> SqlResult<Catalog> {
    let mut catalog = Catalog::clone(&SYSTEM);
    catalog.version = version;
    while let Some(batch) = rows.next().await {
        for (key, row) in batch? {
            decode(&mut catalog, &key, &row, known)?;
        }
    }
    Ok(catalog)
}

/// Reads the newest registry that this node knows of, and builds the catalog; `known` as for [`load`].
///
/// # Errors
/// XX001 when a row cannot be decoded; what reading reports.
pub fn read(node: &Node, known: Option<&Catalog>) -> SqlResult<Catalog> {
    if let Some(known) = known.filter(|known| matches!(known.basis, Basis::Committed))
        && let Some((version, rows)) = node.registry_since(REGISTRY, known.version)?
        && are_relations(&rows)
    {
        return Ok(Catalog {
            version,
            basis: Basis::Committed,
            ..changed(known, &rows)?
        });
    }
    let (version, rows) = node.registry(REGISTRY)?;
    let mut catalog = Catalog::clone(&SYSTEM);
    catalog.version = version;
    catalog.basis = Basis::Committed;
    for (key, row) in &rows {
        decode(&mut catalog, key, row, known)?;
    }
    Ok(catalog)
}

/// What every catalog holds: the system schemas, their relations, and the predefined roles.
static SYSTEM: LazyLock<Catalog> = LazyLock::new(|| {
    let mut catalog = Catalog::default();
    for (id, name) in [
        (PG_CATALOG, "pg_catalog"),
        (PG_TOAST, "pg_toast"),
        (INFORMATION_SCHEMA, "information_schema"),
        (CAMBIUM_SCHEMA, "cambium"),
    ] {
        catalog.schemas.insert(
            id,
            Schema {
                id,
                database: 0,
                name: name.into(),
                owner: BOOTSTRAP_ROLE,
                acl: Some(Acl::open_schema(BOOTSTRAP_ROLE)),
                comment: None,
                vector_extension: None,
                vector_comment: None,
                extensions: Vec::new(),
            },
        );
    }
    for relation in system::relations() {
        catalog.add(relation.clone());
    }
    catalog.roles.extend(Role::predefined().map(|role| (role.id, role)));
    catalog
});

/// Adds an object; a relation whose text `known` has already is taken from there.
fn decode(catalog: &mut Catalog, key: &Key, row: &Row, known: Option<&Catalog>) -> SqlResult<()> {
    let Some(Datum::Text(json)) = row.first() else {
        return Err(SqlError::new(SqlState::DATA_CORRUPTED, "a registry row has no value"));
    };
    fn object<T: DeserializeOwned>(json: &str) -> SqlResult<T> {
        serde_json::from_str(json).map_err(|error| {
            SqlError::new(
                SqlState::DATA_CORRUPTED,
                format!("a registry row cannot be decoded: {error}"),
            )
        })
    }
    let known_text = known
        .and_then(|known| known.texts.get(key))
        .filter(|text| ***text == **json);
    // Of what did not change there is one text.
    catalog.texts.insert(key.clone(), known_text.unwrap_or(json).clone());
    match key.first() {
        Some(kind) if *kind == Kind::Database as u8 => {
            let database: Database = object(json)?;
            catalog.databases.insert(database.id, database);
        }
        Some(kind) if *kind == Kind::Schema as u8 => {
            let mut schema: Schema = object(json)?;
            // Made before there were lists.
            if schema.acl.is_none() && schema.name == "public" {
                schema.acl = Some(Acl::open_schema(schema.owner));
            }
            catalog.add_schema(schema);
        }
        Some(kind) if *kind == Kind::Relation as u8 => {
            let id = id_of(key);
            let same = known_text
                .and(id.zip(known))
                .and_then(|(id, known)| known.relations.get(&id).cloned());
            catalog.add(match same {
                Some(relation) => relation,
                None => Arc::new(object(json)?),
            });
        }
        Some(kind) if *kind == Kind::Role as u8 => {
            let role: Role = object(json)?;
            catalog.roles.insert(role.id, role);
        }
        Some(kind) if *kind == Kind::Type as u8 => catalog.add_type(Arc::new(object(json)?)),
        Some(kind) if *kind == Kind::Routine as u8 => catalog.add_routine(object(json)?),
        kind => {
            return Err(SqlError::new(
                SqlState::DATA_CORRUPTED,
                format!("a registry row is of unknown kind {kind:?}"),
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod golden_rows;
