//! CREATE and ALTER POLICY.

use std::sync::Arc;

use sqlparser::ast::Expr;
use txn::Mode;

use super::Ddl;
use super::names::fold;
use super::part::part_exists;
use crate::bind::{Binder, Definition, Renaming, Site};
use crate::catalog::acl::PUBLIC_ROLE;
use crate::catalog::{Policy, PolicyCommand, Relation};
use crate::parse::ddl::{AlterTableAction, DefinePolicy, PartClass};
use crate::types::quote_ident;
use crate::{Severity, SqlError, SqlResult, SqlState, parse, stored};

impl Ddl<'_> {
    pub(super) async fn create_policy(&self, create: &DefinePolicy) -> SqlResult<()> {
        let (found, name) = (self.find_table(&create.part.table)?, fold(&create.part.name));
        self.check_owner(found)?;
        if found.is_materialized() {
            return Err(SqlError::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not a table", found.name),
            ));
        }
        if found.row_security.policies.iter().any(|known| known.name == name) {
            return Err(part_exists(PartClass::Policy, &name, found));
        }
        let policy = Policy {
            id: self.allocate_oid().await?,
            name,
            is_restrictive: create.is_restrictive,
            command: create.command,
            roles: vec![PUBLIC_ROLE],
            using: None,
            check: None,
            comment: None,
        };
        self.put_policy(found, policy, create).await
    }

    pub(super) async fn alter_policy(&self, alter: &DefinePolicy) -> SqlResult<()> {
        let (table, part) = self.find_part(&alter.part)?;
        let policy = table
            .row_security
            .policies
            .iter()
            .find(|policy| policy.id == part.id)
            .expect("found in this table");
        self.put_policy(&table, policy.clone(), alter).await
    }

    /// Stores a policy with the clauses of a statement.
    async fn put_policy(&self, table: &Arc<Relation>, mut policy: Policy, clauses: &DefinePolicy) -> SqlResult<()> {
        let syntax = |message| Err(SqlError::new(SqlState::SYNTAX_ERROR, message));
        match policy.command {
            PolicyCommand::Select | PolicyCommand::Delete if clauses.check.is_some() => {
                return syntax("WITH CHECK cannot be applied to SELECT or DELETE");
            }
            PolicyCommand::Insert if clauses.using.is_some() => {
                return syntax("only WITH CHECK expression allowed for INSERT");
            }
            _ => {}
        }
        if !clauses.roles.is_empty() {
            policy.roles = self.grantees(&clauses.roles)?;
        }
        if policy.roles.len() > 1 && policy.roles.contains(&PUBLIC_ROLE) {
            let warning = SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                "ignoring specified roles other than PUBLIC",
            );
            self.tell(
                Severity::Warning,
                warning.hint("All roles are members of the PUBLIC role."),
            );
            policy.roles = vec![PUBLIC_ROLE];
        }
        for (stored, written) in [(&mut policy.using, &clauses.using), (&mut policy.check, &clauses.check)] {
            if let Some(condition) = written {
                *stored = Some(self.policy_query(table, condition).await?);
            }
        }
        let mut table = Relation::clone(table);
        let policies = &mut table.row_security.policies;
        policies.retain(|known| known.id != policy.id);
        policies.insert(policies.partition_point(|known| known.name < policy.name), policy);
        self.lock_table(&table, Mode::AccessExclusive).await?;
        self.put_relation(&table)
    }

    /// A condition as the query that is stored for it.
    async fn policy_query(&self, table: &Arc<Relation>, condition: &Expr) -> SqlResult<String> {
        let (catalog, session) = (self.catalog(), &*self.context.session);
        Binder::new(catalog, session, &[]).check_policy(table, condition, self.statement)?;
        let schema = catalog.schemas.get(&table.schema).map_or("", |schema| &schema.name);
        let query = format!(
            "SELECT 1 FROM {}.{} WHERE {}",
            quote_ident(schema),
            quote_ident(&table.name),
            parse::print(condition)
        );
        let query = self.resolved(&query, Site::Query(None));
        self.keep_read(&Vec::from_iter(stored::relations_of(catalog, session, &query)?))
            .await?;
        Ok(query)
    }

    /// Writes what ALTER TABLE has renamed into the policies that name it. `table` is as the statement leaves it.
    pub(super) fn rename_in_policies(&self, table: &Relation, action: &AlterTableAction) -> SqlResult<()> {
        let (catalog, session) = (self.catalog(), &*self.context.session);
        let (family, names);
        let renaming = match action {
            AlterTableAction::RenameColumn { old, new } => {
                (family, names) = (catalog.family_of(table.id), [fold(old), fold(new)]);
                Renaming::Column {
                    of: &family,
                    old: &names[0],
                    new: &names[1],
                }
            }
            AlterTableAction::RenameTo(_) | AlterTableAction::SetSchema(_) => Renaming::Relation {
                id: table.id,
                schema: catalog.schemas.get(&table.schema).map_or("", |schema| &schema.name),
                name: &table.name,
            },
            _ => return Ok(()),
        };
        let here = catalog.session_database(session);
        for host in self.relations_so_far(|host| {
            !host.row_security.policies.is_empty()
                && catalog
                    .schemas
                    .get(&host.schema)
                    .is_some_and(|schema| schema.database == here)
        }) {
            let mut changed = Relation::clone(&host);
            for text in changed.row_security.texts_mut() {
                *text = Definition::bind(&self.context.catalog, session, text, Site::Query(Some(&host)))?
                    .renamed(catalog, session, &renaming);
            }
            if changed.row_security != host.row_security {
                self.put_remark(&changed)?;
            }
        }
        Ok(())
    }
}
