//! DDL: statements that change the registry.
//!
//! A statement takes PostgreSQL's table lock on every shard, computes the new objects, and buffers them as registry rows
//! of its transaction (and the entries of a new index as ordinary writes). COMMIT makes all of it visible at once, or none.
//! What others have changed while it waited for a lock it finds out, and begins anew (`draft`).
//!
//! ```text
//!   CREATE TABLE …  ─►  Ddl { catalog, draft }  ─►  locked, and as the catalog says?  ─►  the transaction's buffer
//! ```

// The future of a modifying statement nests down to the shards' locks; the compiler's default is 128.
#![recursion_limit = "256"]

mod aggregate;
mod alter_column;
mod alter_composite;
mod alter_constraint;
mod alter_domain;
mod alter_index;
mod alter_table;
mod analyze;
mod column_grant;
mod column_type;
mod comment;
mod concurrent_index;
mod constraint;
mod create_index;
mod create_table;
mod create_type;
mod database;
mod default;
mod default_acl;
mod definitions;
mod dependents;
mod draft;
mod drop;
mod exclusion;
mod extension;
mod gate;
mod grant;
mod granularity;
mod identity;
mod index_classes;
mod index_method;
mod inherit;
mod inherit_rules;
mod key_parts;
mod known_paths;
mod like;
mod lock_table;
mod materialized;
mod names;
mod owned;
mod owner;
mod part;
mod partition;
mod partition_bound;
mod partition_keys;
mod policy;
mod propagate;
mod rebuild;
mod references;
mod reindex;
mod rename_type;
mod replica_identity;
mod role;
mod routine;
mod routine_options;
mod row_type;
pub mod scram;
mod sequence;
mod settings;
mod shard_key;
mod storage_parameters;
pub mod temporary;
mod trigger;
mod truncate;
mod validate;
mod view;

use planner_binder::{bind, bound, domain, eval, stored};
use planner_executor::{Executor, breath, catalog, modify, statement};
use planner_parser as parse;
use planner_types::{self as types, Severity, SqlError, SqlResult, SqlState, Type};

use std::sync::Arc;

use parking_lot::Mutex;
use txn::{LockName, LockRequest, Mode, ShardSet};

use self::draft::Draft;
use crate::bind::{Binder, OverRelation, Purpose, StoredQuery};
use crate::bound::Query;
use crate::catalog::registry::{Kind, Object};
use crate::catalog::{Catalog, Claim, Guarded, Relation, RelationKind, Schema, acl};
use crate::parse::ddl::{Ddl as Command, RoleSpec};
use crate::statement::{Parsed, StatementContext, Tag, Verb};

pub use draft::run;

/// One running DDL statement.
pub(crate) struct Ddl<'a> {
    planner: &'a Arc<Executor>,
    context: &'a StatementContext,
    statement: &'a Parsed,
    command: &'a Command,
    /// Only CREATE TABLE AS has any.
    parameters: &'a [Type],
    stage: concurrent_index::Stage<'a>,
    draft: Mutex<Draft>,
}

impl<'a> Ddl<'a> {
    fn new(
        planner: &'a Arc<Executor>,
        context: &'a StatementContext,
        statement: &'a Parsed,
        command: &'a Command,
    ) -> Self {
        Self {
            planner,
            context,
            statement,
            command,
            parameters: &[],
            stage: concurrent_index::Stage::Whole,
            draft: Mutex::default(),
        }
    }

    async fn run(&self) -> SqlResult<Tag> {
        let mut filled = None;
        match self.command {
            Command::AlterDatabase(alter) => self.alter_database(alter).await?,
            Command::AlterDefaultPrivileges(alter) => self.change_defaults(alter)?,
            Command::AlterFunction(alter) => self.alter_function(alter)?,
            Command::AlterIndex(alter) => self.alter_index(alter).await?,
            Command::AlterPolicy(alter) => self.alter_policy(alter).await?,
            Command::CreateAggregate(create) => self.create_aggregate(create).await?,
            Command::CreatePolicy(create) => self.create_policy(create).await?,
            Command::CreateTrigger(create) => self.create_trigger(create).await?,
            Command::DropPart(drop) => self.drop_part(drop).await?,
            Command::RenamePart(part, name) => self.rename_part(part, name).await?,
            Command::AlterRole(alter) => self.alter_role(alter)?,
            Command::AlterRoleSetting(alter) => self.alter_role_setting(alter)?,
            Command::AlterSchema(alter) => self.alter_schema(alter)?,
            Command::AlterSequence(alter) => self.alter_sequence(alter).await?,
            Command::AlterTable(alter) => self.alter_table(alter).await?,
            Command::AlterType(alter) => self.alter_user_type(alter).await?,
            Command::Comment(comment) => self.comment(comment)?,
            Command::CreateDatabase(create) => self.create_database(create).await?,
            Command::CreateDomain(create) => self.create_domain(create).await?,
            Command::CreateExtension(create) => self.create_extension(create).await?,
            Command::CreateFunction(create) => self.create_function(create).await?,
            Command::CreateIndex(create) => self.create_index(create).await?,
            Command::CreateMaterializedView(create) => filled = self.create_materialized(create).await?,
            Command::CreateRole(create) => self.create_role(create).await?,
            Command::CreateSchema(create) => self.create_schema(create).await?,
            Command::CreateSequence(create) => self.create_sequence(create).await?,
            Command::CreateTable(create) => self.create_table(create).await?,
            Command::CreateTableAs(create) => filled = self.create_table_as(create).await?,
            Command::CreateType(create) => self.create_type(create).await?,
            Command::CreateView(create) => self.create_view(create).await?,
            Command::Drop(drop) => self.drop_objects(drop).await?,
            Command::DropDatabase(drop) => self.drop_database(drop).await?,
            Command::DropFunction(drop) => self.drop_functions(drop).await?,
            Command::DropIndex(drop) => self.drop_indexes(drop).await?,
            Command::DropOwned(drop) => self.drop_owned(drop).await?,
            Command::DropRole(drop) => self.drop_roles(drop)?,
            Command::Grant(grant) => self.grant(grant)?,
            Command::GrantRole(grant) => self.change_members(grant)?,
            Command::Lock(lock) => self.lock_tables(lock).await?,
            Command::Maintain(maintain) => self.maintain(maintain).await?,
            Command::ReassignOwned(reassign) => self.reassign_owned(reassign)?,
            Command::Refresh(refresh) => self.refresh(refresh).await?,
            Command::Reindex(reindex) => self.reindex(reindex).await?,
            Command::Truncate(truncate) => self.truncate(truncate).await?,
        }
        self.check_role_exists()?;
        // A statement that fills a new table reports its rows as a query does.
        Ok(match filled {
            Some(count) => Tag::Count(Verb::Select, count),
            None => Tag::Text(self.command.tag()),
        })
    }

    fn catalog(&self) -> &Catalog {
        &self.context.catalog
    }

    /// Binds a query of the statement.
    fn bind_query(&self, query: &sqlparser::ast::Query) -> SqlResult<crate::bind::BoundStatement> {
        let types: Vec<u32> = self.parameters.iter().map(|ty| ty.oid).collect();
        let mut binder = Binder::new(self.catalog(), &*self.context.session, &types)
            .with_variables(self.context.calls.variables.clone());
        binder.bind_query(query, &self.statement.text, self.statement.offset)
    }

    /// Binds a query of the statement, to be stored.
    fn bind_to_store(&self, query: &sqlparser::ast::Query) -> SqlResult<(Query, StoredQuery)> {
        let mut binder = Binder::new(self.catalog(), &*self.context.session, &[]);
        let (bound, stored) = binder.bind_to_store(query, &self.statement.text, self.statement.offset)?;
        Ok((bound.query, stored))
    }

    /// Binds a stored expression over a table.
    fn expression_over(&self, table: &Relation, text: &str, purpose: Purpose) -> SqlResult<OverRelation> {
        stored::expression_over(self.catalog(), &*self.context.session, table, text, purpose, None)
    }

    fn column_type(&self, data_type: &sqlparser::ast::DataType) -> SqlResult<Type> {
        stored::column_type(self.catalog(), &*self.context.session, data_type)
    }

    /// Changes what the rows of a table do not depend on: who has written to it may commit, because the table keeps its version on
    /// the shards. What was compiled for it is compiled again.
    fn put_remark(&self, relation: &Relation) -> SqlResult<()> {
        let mut relation = relation.clone();
        relation.version += 1;
        self.put(Object::Relation(Box::new(relation)))
    }

    /// Gives a relation another definition. Of a table that is there already, this needs a lock that keeps writers out.
    fn put_relation(&self, relation: &Relation) -> SqlResult<()> {
        let mut relation = relation.clone();
        // A table that is not in the catalog yet is new: nobody can have planned for an older version of it.
        let is_known = self.catalog().relations.contains_key(&relation.id);
        relation.version += 1;
        if is_known && relation.kind == RelationKind::Table {
            self.context.transaction.change_table(relation.id, relation.version)?;
        }
        self.put(Object::Relation(Box::new(relation)))
    }

    fn notice(&self, code: SqlState, message: String) {
        self.tell(Severity::Notice, SqlError::new(code, message));
    }

    /// OID of the current role, which owns what is created.
    fn owner(&self) -> u32 {
        self.context.session.current_user_oid()
    }

    async fn allocate_oid(&self) -> SqlResult<u32> {
        self.planner.allocate_oid().await
    }

    /// The id of a new table in a schema, which says in which shards its rows lie: temporary ones share theirs with everybody.
    async fn allocate_table(&self, schema: &Schema) -> SqlResult<u32> {
        let database = self.catalog().databases.get(&schema.database);
        let set = match database.filter(|_| !schema.is_temporary()) {
            Some(database) => database.shard_set(),
            None => ShardSet::Shared,
        };
        // This node may not have heard of them yet.
        self.context.transaction.found_shards(set).await?;
        loop {
            if let Some(table) = set.table(self.allocate_oid().await?) {
                return Ok(table);
            }
        }
    }

    /// Locks a table or view. Whoever had it before may have changed it.
    async fn lock_table(&self, relation: &Relation, mode: Mode) -> SqlResult<()> {
        self.lock_relations(&[relation.id], mode).await?;
        self.note_locked(relation.id);
        self.look_again(&[Claim::Changed(Kind::Relation, relation.id)]).await
    }

    /// Locks tables and views; the caller looks again.
    async fn lock_relations(&self, relations: &[u32], mode: Mode) -> SqlResult<()> {
        if relations.is_empty() {
            return Ok(());
        }
        let request = |id: &u32| LockRequest::new(LockName::Table(*id), mode);
        let requests = relations.iter().map(request).collect();
        let transaction = &self.context.transaction;
        transaction.lock(requests, self.context.lock_wait()).await?;
        Ok(())
    }

    /// Refuses to change what the server itself provides.
    fn check_not_system(&self, relation: &Relation) -> SqlResult<()> {
        if relation.id < crate::catalog::FIRST_USER_OID {
            return Err(SqlError::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("permission denied: \"{}\" is a system catalog", relation.name),
            ));
        }
        Ok(())
    }

    /// Refuses to change what belongs to others, or to the server.
    fn check_owner(&self, relation: &Relation) -> SqlResult<()> {
        self.check_not_system(relation)?;
        self.check_owned(relation.owner, relation.word(), &relation.name)
    }

    /// 42501 unless the current role has the rights of an object's owner.
    fn check_owned(&self, owner: u32, word: &str, name: &str) -> SqlResult<()> {
        match self.has_role(owner) {
            true => Ok(()),
            false => Err(acl::not_owner(word, name)),
        }
    }

    /// Whether the current role has the rights of a schema's owner, who may drop what others made there.
    fn owns_schema(&self, id: u32) -> bool {
        let schema = self.catalog().schemas.get(&id);
        schema.is_some_and(|schema| self.has_role(schema.owner))
    }

    /// Whether the current role has the rights of another.
    fn has_role(&self, other: u32) -> bool {
        self.catalog().has_role(self.owner(), other)
    }

    /// 42501 unless the current role has a privilege on an object.
    fn check_privilege(&self, object: Guarded<'_>, name: &str, wanted: acl::Privileges) -> SqlResult<()> {
        match self.catalog().may(self.owner(), object, wanted) {
            true => Ok(()),
            false => Err(acl::denied(object.class.word(), name)),
        }
    }

    /// 42501 unless the current role may create something in a schema.
    fn check_in_schema(&self, id: u32) -> SqlResult<()> {
        match self.catalog().schemas.get(&id) {
            // A session may use its temporary schema whatever role it goes on as.
            Some(schema) if !schema.is_temporary() => self.check_privilege(schema.guarded(), &schema.name, acl::CREATE),
            _ => Ok(()),
        }
    }

    /// 42501 unless the current role may create something in the database.
    fn check_in_database(&self, wanted: acl::Privileges) -> SqlResult<()> {
        let name = self.context.session.current_database();
        match self.catalog().database(&name) {
            Some(database) => self.check_privilege(database.guarded(), &name, wanted),
            None => Ok(()),
        }
    }

    /// The role that something is given to, which the current one must be a member of.
    fn new_owner(&self, name: &str) -> SqlResult<u32> {
        let role = self.role_id(name)?;
        match self.catalog().is_member(self.owner(), role) {
            true => Ok(role),
            false => Err(SqlError::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("must be member of role \"{name}\""),
            )),
        }
    }

    /// 42501 if something in a schema goes from one role to another that may make nothing there. Superusers give to anybody.
    fn check_taker(&self, (old, new): (u32, u32), schema: u32) -> SqlResult<()> {
        let catalog = self.catalog();
        let is_free = new == old || catalog.is_superuser(self.owner());
        match catalog.schemas.get(&schema).filter(|schema| !schema.is_temporary()) {
            Some(schema) if !is_free && !catalog.may(new, schema.guarded(), acl::CREATE) => {
                Err(acl::denied("schema", &schema.name))
            }
            _ => Ok(()),
        }
    }

    /// As [`Self::new_owner`], of a role that a statement names.
    fn new_owner_of(&self, role: &RoleSpec) -> SqlResult<u32> {
        self.new_owner(&self.role_name(role))
    }

    fn relation_by_id(&self, id: u32) -> SqlResult<&Arc<Relation>> {
        self.catalog().relations.get(&id).ok_or_else(|| {
            SqlError::new(
                SqlState::UNDEFINED_TABLE,
                format!("relation with OID {id} does not exist"),
            )
        })
    }
}
