//! Resolves the definitions that storage formats 5 and 6 stored as they were written (see `bind::resolve`).
//!
//! Such a text had no one meaning, so it gets the one it has for a new session of its owner. A node does this whenever it starts.
//! Resolved texts stay as they are (STORED2), so nothing records that it was done, and nodes may do it at the same time.

use std::sync::Arc;

use txn::{LockWait, Node, Transaction, TransactionOptions};

use super::registry::{self, Object};
use super::{BOOTSTRAP_ROLE, Catalog, Claim, FIRST_USER_OID, Schema, user_type};
use crate::bind::{Clock, Definition, Site};
use crate::deparse::signature;
use crate::eval::SessionView;
use crate::eval::session::SessionFacts;
use crate::types::{oid, quote_ident};
use crate::{SqlResult, Type, parse, stored};

/// Rewrites the objects of the registry that have unresolved texts, in one transaction.
///
/// # Errors
/// What reading, locking or writing the registry reports. A text that does not bind is no error: it stays as it is.
pub(crate) async fn resolve_definitions(node: &Arc<Node>) -> SqlResult<()> {
    let transaction = node.begin(TransactionOptions::default());
    let written = write_resolved(&transaction).await;
    match written {
        Ok(count) if count > 0 => {
            transaction.commit().await?;
            tracing::info!(count, "resolved the names and literals in the definitions of objects");
        }
        _ => transaction.rollback().await,
    }
    written.map(drop)
}

async fn write_resolved(transaction: &Transaction) -> SqlResult<usize> {
    transaction.begin_statement(true).await?;
    let mut locked: Vec<Claim> = Vec::new();
    loop {
        let catalog = Arc::new(registry::load(transaction, 0, None).await?);
        let objects = resolved_objects(&catalog)?;
        let claims = objects.iter().map(|object| Claim::Changed(object.kind(), object.id()));
        let missing: Vec<Claim> = claims.filter(|claim| !locked.contains(claim)).collect();
        if missing.is_empty() {
            for object in &objects {
                registry::put(transaction, object)?;
            }
            return Ok(objects.len());
        }
        // Another node may change them until they are locked, so they are read again.
        let requests = missing.iter().map(Claim::lock).collect();
        transaction.lock(requests, LockWait::Wait(None)).await?;
        locked.extend(missing);
    }
}

fn resolved_objects(catalog: &Arc<Catalog>) -> SqlResult<Vec<Object>> {
    let resolver = |schema: u32, owner: u32| {
        let schema = catalog.schemas.get(&schema).filter(|schema| !schema.is_temporary());
        move |text: &str, site: Site<'_>| -> SqlResult<Option<String>> {
            Ok(schema.and_then(|schema| resolve(catalog, schema, owner, text, site)))
        }
    };
    let mut objects = Vec::new();
    for (_, relation) in catalog.relations.range(FIRST_USER_OID..) {
        let new = stored::rewrite_relation(relation, &mut resolver(relation.schema, relation.owner))?;
        objects.extend(new.map(|relation| Object::Relation(Box::new(relation))));
    }
    for user in catalog.types.values() {
        objects.extend(stored::rewrite_type(user, &mut resolver(user.schema, user.owner))?.map(Object::Type));
    }
    for routine in catalog.routines.values() {
        let new = stored::rewrite_routine(routine, &mut resolver(routine.schema, routine.owner))?;
        objects.extend(new.map(Object::Routine));
    }
    Ok(objects)
}

/// The resolved form of a text; `None` if it does not bind.
fn resolve(catalog: &Arc<Catalog>, schema: &Schema, owner: u32, text: &str, site: Site<'_>) -> Option<String> {
    let (stored, text) = (text, &with_signs_apart(text));
    let mut session = OwnerSession::new(catalog, schema, owner);
    let mut definition = Definition::bind(catalog, &session, text, site);
    if definition.is_err() {
        // Its users may have set a search path of their own.
        let near = catalog.schemas.values();
        for other in near.filter(|other| other.database == schema.database && !other.is_temporary()) {
            session.search_path += &format!(", {}", quote_ident(&other.name));
        }
        definition = Definition::bind(catalog, &session, text, site);
    }
    let resolved = match definition {
        Ok(definition) => definition.resolved(catalog, &session, Clock::Running),
        Err(error) => {
            tracing::warn!(%error, schema = schema.name, text, "a stored definition cannot be bound");
            return None;
        }
    };
    if resolved == stored {
        return None;
    }
    // UNNEST in FROM has become a plain call, which a second pass resolves.
    let again = Definition::bind(catalog, &session, &resolved, site).ok()?;
    Some(again.resolved(catalog, &session, Clock::Running))
}

/// Repairs `- -4`, which was stored as `--4`. No stored text has a comment of its own.
fn with_signs_apart(text: &str) -> String {
    let mut text = text.to_owned();
    while text.contains("--")
        && let Ok(lexemes) = parse::lexer::tokenize(&text)
        && let end = lexemes.last().map_or(0, |last| last.bytes().end)
        && let Some(at) = text[end..].find("--")
    {
        text.insert(end + at + 1, ' ');
    }
    text
}

/// A new session of an object's owner, with a superuser's privileges.
struct OwnerSession<'a> {
    catalog: &'a Arc<Catalog>,
    database: u32,
    /// Those of ALTER DATABASE and ALTER ROLE; the last one of a name counts.
    settings: Vec<&'a (String, String)>,
    /// The owner's, and then the object's schema.
    search_path: String,
}

impl<'a> OwnerSession<'a> {
    fn new(catalog: &'a Arc<Catalog>, schema: &Schema, owner: u32) -> Self {
        let (database, role) = (catalog.databases.get(&schema.database), catalog.roles.get(&owner));
        let of_role = |database: u32| role.and_then(|role| role.settings.get(&database));
        let lists = [
            database.map(|database| &database.settings),
            of_role(0),
            of_role(schema.database),
        ];
        let mut session = OwnerSession {
            catalog,
            database: schema.database,
            settings: lists.into_iter().flatten().flatten().collect(),
            search_path: String::new(),
        };
        let path = session.stored_setting("search_path").unwrap_or("\"$user\", public");
        let own = role.and_then(|role| catalog.schema(schema.database, &role.name));
        let own = own.filter(|own| own.database != 0).map(|own| quote_ident(&own.name));
        let path = path.replace("\"$user\"", &own.unwrap_or_default());
        session.search_path = format!("{path}, {}", quote_ident(&schema.name));
        session
    }

    fn stored_setting(&self, name: &str) -> Option<&'a str> {
        let found = self
            .settings
            .iter()
            .copied()
            .rfind(|(known, _)| known.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.as_str())
    }
}

impl SessionFacts for OwnerSession<'_> {
    fn setting(&self, name: &str) -> Option<String> {
        match name {
            "search_path" => Some(self.search_path.clone()),
            _ => self.stored_setting(name).map(str::to_owned),
        }
    }

    fn current_database(&self) -> String {
        let database = self.catalog.databases.get(&self.database);
        database.map(|database| database.name.clone()).unwrap_or_default()
    }

    fn current_user(&self) -> String {
        let mut roles = self
            .catalog
            .roles
            .get(&BOOTSTRAP_ROLE)
            .into_iter()
            .chain(self.catalog.roles.values());
        let superuser = roles.find(|role| role.superuser);
        superuser.map(|role| role.name.clone()).unwrap_or_default()
    }

    fn object_oid(&self, kind: u32, name: &str) -> Option<u32> {
        let mut parts = parse::dotted_name(name)?;
        let (name, schema) = (parts.pop()?, parts.pop());
        let (catalog, schema) = (self.catalog, schema.as_deref());
        let relation = || Some(catalog.relation(self, schema, &name)?.id);
        match kind {
            oid::REGCLASS => relation().or_else(|| Some(catalog.index(self, schema, &name)?.1.id)),
            oid::REGTYPE => relation()
                .or_else(|| Some(catalog.user_type(self, schema, &name)?.id))
                .or_else(|| catalog.is_vector_type(self, schema, &name).then_some(oid::VECTOR))
                .or_else(|| Some(catalog.extension_type(self, schema, &name)?.1)),
            oid::REGNAMESPACE => Some(catalog.schema_of(self, &name)?.id),
            oid::REGROLE => Some(catalog.role(&name)?.id),
            _ => None,
        }
    }

    fn routine_oid(&self, name: &str, args: Option<&[u32]>) -> SqlResult<Option<u32>> {
        signature::routine_oid(name, args, self)
    }

    fn composite_columns(&self, row_type: u32) -> Option<Arc<[(String, Type)]>> {
        let columns = self.catalog.relations.get(&row_type)?.live_columns();
        Some(columns.map(|(_, column)| (column.name.clone(), column.ty)).collect())
    }

    fn enum_labels(&self, type_oid: u32) -> SqlResult<Vec<(u32, String)>> {
        user_type::labels(type_oid, self)
    }
}

impl SessionView for OwnerSession<'_> {
    fn catalog(&self) -> Option<Arc<Catalog>> {
        Some(self.catalog.clone())
    }
}
