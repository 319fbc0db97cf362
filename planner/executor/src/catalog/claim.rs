//! Claims: what a definition statement locks in the registry, and how it learns that somebody has changed it.
//!
//! ```text
//!   COMMENT ON TABLE t        X  t/#definition                  others who change t wait
//!   CREATE TABLE u (…)        X  u/#name    S  public/#key      others who make a u wait; so does who drops the schema,
//!                                           S  owner/#key       or the role that it belongs to
//!   DROP SCHEMA public        X  public
//! ```
//! They are locks on rows of the registry. A name has a key of its own there, which is only locked: nothing is written under it.

use txn::{Key, LockName, LockRequest, Mode, RowPart};

use super::acl::{Acl, PUBLIC_ROLE};
use super::registry::{Kind, Object, REGISTRY, key};
use super::{Catalog, Relation};

/// What the key of a name begins with; those of objects begin with their kind.
const NAME: u8 = 0;

/// Something of the registry that a statement changes, or relies on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Claim {
    /// An object gets another definition.
    Changed(Kind, u32),
    /// An object goes, with what is in it.
    Removed(Kind, u32),
    /// An object stays: a schema that something gets a name in, a role that has something.
    Kept(Kind, u32),
    /// A name is given to something.
    Named(Name),
}

/// A name that one object may have (functions of different arguments share theirs).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    kind: Kind,
    /// The schema or database it is in; 0 if it is in none.
    within: u32,
    name: String,
}

impl Claim {
    /// What whoever writes an object claims, if a catalog shows what is there so far.
    pub fn of_put(catalog: &Catalog, object: &Object) -> Vec<Claim> {
        let roles = roles(object).into_iter();
        let mut claims: Vec<Claim> = roles.map(|role| Claim::Kept(Kind::Role, role)).collect();
        if catalog.texts.contains_key(&object.key()) {
            claims.push(Claim::Changed(object.kind(), object.id()));
        }
        for (id, name) in names(object) {
            if name.holders(catalog).contains(&id) {
                continue;
            }
            if matches!(name.kind, Kind::Relation | Kind::Routine) {
                claims.push(Claim::Kept(Kind::Schema, name.within));
            }
            claims.push(Claim::Named(name));
        }
        claims
    }

    /// The relation that gets another definition, if one does.
    pub fn relation(&self) -> Option<u32> {
        match self {
            Claim::Changed(Kind::Relation, id) => Some(*id),
            Claim::Changed(..) | Claim::Removed(..) | Claim::Kept(..) | Claim::Named(_) => None,
        }
    }

    /// The lock it is.
    pub fn lock(&self) -> LockRequest {
        let (key, part, mode) = match self {
            Claim::Changed(kind, id) => (key(*kind, *id), RowPart::Data, Mode::Exclusive),
            Claim::Removed(kind, id) => (key(*kind, *id), RowPart::Row, Mode::Exclusive),
            Claim::Kept(kind, id) => (key(*kind, *id), RowPart::Identity, Mode::Shared),
            Claim::Named(name) => (name.key(), RowPart::Row, Mode::Exclusive),
        };
        let table = REGISTRY;
        LockRequest::new(LockName::Row { table, key, part }, mode)
    }

    /// Whether a newer catalog says the same of all these.
    pub fn are_same(claims: &[Claim], one: &Catalog, newer: &Catalog) -> bool {
        let queries = new_queries(one, newer);
        claims.iter().all(|claim| claim.is_same(one, newer, &queries))
    }

    /// Whether they say the same of it; `queries` are those of views that only the newer one has.
    fn is_same(&self, one: &Catalog, other: &Catalog, queries: &[&str]) -> bool {
        let is_same = |kind: Kind, id: u32| {
            let key = key(kind, id);
            // Another relation may have the name in the query: to begin anew for nothing does no harm.
            let may_be_in = |query: &&str, relation: &Relation| {
                relation.name.contains('"') || query.contains(relation.name.as_str())
            };
            let relation = one.relations.get(&id);
            let is_read = relation.is_some_and(|relation| queries.iter().any(|query| may_be_in(query, relation)));
            one.texts.get(&key) == other.texts.get(&key)
                // What hangs on a table is written with other objects.
                && one.referencing.get(&id) == other.referencing.get(&id)
                && one.children.get(&id) == other.children.get(&id)
                && !is_read
        };
        match self {
            Claim::Changed(kind, id) => is_same(*kind, *id),
            Claim::Removed(Kind::Schema, id) => is_same(Kind::Schema, *id) && content(one, *id).eq(content(other, *id)),
            Claim::Removed(Kind::Role, id) => is_same(Kind::Role, *id) && !may_have_more(one, other, *id),
            Claim::Removed(kind, id) => is_same(*kind, *id),
            Claim::Kept(kind, id) => {
                let key = key(*kind, *id);
                one.texts.contains_key(&key) == other.texts.contains_key(&key)
            }
            Claim::Named(name) => name.holders(one) == name.holders(other),
        }
    }
}

impl Name {
    fn key(&self) -> Key {
        let mut key = vec![NAME, self.kind as u8];
        key.extend_from_slice(&self.within.to_be_bytes());
        key.extend_from_slice(self.name.as_bytes());
        key.into()
    }

    /// The ids of those that have it.
    fn holders(&self, catalog: &Catalog) -> Vec<u32> {
        let key = (self.within, self.name.clone());
        match self.kind {
            Kind::Database => catalog.database(&self.name).map(|found| found.id).into_iter().collect(),
            Kind::Schema => {
                let found = catalog.schema(self.within, &self.name);
                found.map(|found| found.id).into_iter().collect()
            }
            Kind::Role => catalog.role(&self.name).map(|found| found.id).into_iter().collect(),
            Kind::Routine => catalog.routine_names.get(&key).cloned().unwrap_or_default(),
            Kind::Relation | Kind::Type => {
                let relation = catalog.names.get(&key).into_iter();
                let index = catalog.index_names.get(&key).map(|(_, index)| index);
                let user_type = catalog.type_names.get(&key);
                relation.chain(index).chain(user_type).copied().collect()
            }
        }
    }
}

/// The names an object gives, to itself and to its indexes.
fn names(object: &Object) -> Vec<(u32, Name)> {
    let named = |id: u32, kind: Kind, within: u32, name: &str| {
        let name = name.to_owned();
        (id, Name { kind, within, name })
    };
    match object {
        Object::Database(object) => vec![named(object.id, Kind::Database, 0, &object.name)],
        Object::Schema(object) => vec![named(object.id, Kind::Schema, object.database, &object.name)],
        Object::Role(object) => vec![named(object.id, Kind::Role, 0, &object.name)],
        Object::Routine(object) => vec![named(object.id, Kind::Routine, object.schema, &object.name)],
        // Every relation has a row type of its name.
        Object::Type(object) => vec![named(object.id, Kind::Relation, object.schema, &object.name)],
        Object::Relation(object) => {
            let indexes = object.indexes.iter().map(|index| (index.id, &index.name));
            std::iter::once((object.id, &object.name))
                .chain(indexes)
                .map(|(id, name)| named(id, Kind::Relation, object.schema, name))
                .collect()
        }
    }
}

/// The roles that an object belongs to, or that have privileges for it.
fn roles(object: &Object) -> Vec<u32> {
    let (acls, owner): (Vec<&Acl>, u32) = match object {
        Object::Database(object) => (object.acl.iter().collect(), object.owner),
        Object::Schema(object) => (object.acl.iter().collect(), object.owner),
        Object::Relation(object) => (object.acl.iter().collect(), object.owner),
        Object::Routine(object) => (object.acl.iter().collect(), object.owner),
        Object::Type(object) => (Vec::new(), object.owner),
        // Nobody misses a role that a role was a member of, but those for whom it makes things.
        Object::Role(object) => {
            let acls = object.default_acls.iter().map(|known| &known.acl);
            (acls.collect(), PUBLIC_ROLE)
        }
    };
    let grantees = acls.iter().flat_map(|acl| &acl.0).map(|item| item.grantee);
    let named = match object {
        Object::Relation(table) => table.named_roles().collect(),
        _ => Vec::new(),
    };
    let roles = grantees.chain([owner]).chain(named);
    roles.filter(|role| *role != PUBLIC_ROLE).collect()
}

/// Whether only the newer of two catalogs has something that may belong to a role, or name it.
fn may_have_more(one: &Catalog, newer: &Catalog, role: u32) -> bool {
    // The number may be a part of another one: to begin anew for nothing does no harm.
    let number = role.to_string();
    let mut texts = newer.texts.iter();
    texts.any(|(key, text)| one.texts.get(key) != Some(text) && text.contains(number.as_str()))
}

/// Queries of views that the newer of two catalogs has, and the other has not.
fn new_queries<'a>(one: &Catalog, newer: &'a Catalog) -> Vec<&'a str> {
    let is_known = |id: &u32, query: &str| {
        let known = one.relations.get(id);
        known.is_some_and(|known| known.view.as_deref() == Some(query))
    };
    let views = newer.relations.iter();
    let queries = views.filter_map(|(id, view)| Some((id, view.view.as_deref()?)));
    let new = queries.filter(|(id, query)| !is_known(id, query));
    new.map(|(_, query)| query).collect()
}

/// The ids of what is in a schema.
fn content(catalog: &Catalog, schema: u32) -> impl Iterator<Item = u32> {
    let relations = catalog.relations.values().map(|found| (found.schema, found.id));
    let types = catalog.types.values().map(|found| (found.schema, found.id));
    let routines = catalog.routines.values().map(|found| (found.schema, found.id));
    let all = relations.chain(types).chain(routines);
    all.filter(move |(within, _)| *within == schema).map(|(_, id)| id)
}

/// A claim as `pg_locks` and deadlocks name it, by the key of its lock.
pub fn claimed(catalog: &Catalog, key: &[u8]) -> String {
    // Before the name stand its kind and where it is.
    if let [NAME, _, _, _, _, _, name @ ..] = key {
        return format!("{}/#name", String::from_utf8_lossy(name));
    }
    let id = key.get(1..).and_then(|id| id.try_into().ok());
    let id = id.map_or(0, u32::from_be_bytes);
    let name = match key.first() {
        Some(kind) if *kind == Kind::Database as u8 => catalog.databases.get(&id).map(|found| &found.name),
        Some(kind) if *kind == Kind::Schema as u8 => catalog.schemas.get(&id).map(|found| &found.name),
        Some(kind) if *kind == Kind::Role as u8 => catalog.roles.get(&id).map(|found| &found.name),
        Some(kind) if *kind == Kind::Type as u8 => catalog.types.get(&id).map(|found| &found.name),
        Some(kind) if *kind == Kind::Routine as u8 => catalog.routines.get(&id).map(|found| &found.name),
        _ => catalog.relations.get(&id).map(|found| &found.name),
    };
    format!("{}/#definition", name.map_or_else(|| id.to_string(), String::clone))
}
