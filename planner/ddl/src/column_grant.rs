//! GRANT and REVOKE on columns.

use super::Ddl;
use super::alter_table::column_at;
use super::grant::{apply, privileges};
use crate::catalog::acl::{self, ObjectClass, Privileges};
use crate::catalog::security::COLUMN_PRIVILEGES;
use crate::catalog::{Relation, RelationKind};
use crate::parse::ddl::{Grant, PrivilegeList};
use crate::{Severity, SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    /// Changes the privileges on the columns that a statement lists. What it revokes on a table goes from all columns too.
    pub(super) fn grant_on_columns(&self, table: &mut Relation, grant: &Grant, grantees: &[u32]) -> SqlResult<()> {
        for (written, columns) in &grant.on_columns {
            let asked = privileges(written, ObjectClass::Table)?;
            if let Some(name) = acl::names(asked & !COLUMN_PRIVILEGES)
                .next()
                .filter(|_| *written != PrivilegeList::All)
            {
                return Err(SqlError::new(
                    SqlState::INVALID_GRANT_OPERATION,
                    format!("invalid privilege type {name} for column"),
                ));
            }
            if table.kind == RelationKind::Sequence {
                return Err(SqlError::unsupported("a privilege on a column of a sequence"));
            }
            for name in columns {
                let at = column_at(table, name)?;
                if !self.change_column(table, at, (grant, grantees), asked & COLUMN_PRIVILEGES)? {
                    let (what, code) = if grant.action.is_grant() {
                        ("were granted", SqlState::PRIVILEGE_NOT_GRANTED)
                    } else {
                        ("could be revoked", SqlState::PRIVILEGE_NOT_REVOKED)
                    };
                    let column = &table.columns[usize::from(at)].name;
                    self.tell(
                        Severity::Warning,
                        SqlError::new(
                            code,
                            format!(
                                "no privileges {what} for column \"{column}\" of relation \"{}\"",
                                table.name
                            ),
                        ),
                    );
                }
            }
        }
        let revoked = if grant.action.is_grant() {
            0
        } else {
            privileges(&grant.privileges, table.guarded().class)?
        };
        for at in 0..table.columns.len() as u16 {
            if table.guarded_column(at).is_some() {
                self.change_column(table, at, (grant, grantees), revoked & COLUMN_PRIVILEGES)?;
            }
        }
        Ok(())
    }

    /// Says whether the current role could grant any of what is asked.
    fn change_column(
        &self,
        table: &mut Relation,
        at: u16,
        (grant, grantees): (&Grant, &[u32]),
        asked: Privileges,
    ) -> SqlResult<bool> {
        let (catalog, me) = (self.catalog(), self.owner());
        let lists = [table.guarded()].into_iter().chain(table.guarded_column(at));
        let changed = asked & lists.fold(0, |grantable, object| grantable | catalog.privileges(me, object).1);
        let grantor = if catalog.has_role(me, table.owner) {
            table.owner
        } else {
            me
        };
        let mut acl = table.columns[usize::from(at)].column_acl.take().unwrap_or_default();
        for grantee in grantees.iter().filter(|_| changed != 0) {
            let before = self.grant_options(&acl, *grantee, table.owner);
            apply(grant.action, &mut acl, *grantee, grantor, changed);
            self.revoke_dependents(&mut acl, (*grantee, before), table.owner, grant.cascade)?;
        }
        table.columns[usize::from(at)].column_acl = (!acl.0.is_empty()).then_some(acl);
        Ok(changed != 0)
    }
}

/// Makes what the old owner of a table granted on its columns the new one's.
pub(super) fn give_columns(table: &mut Relation, old: u32) {
    let new = table.owner;
    table
        .columns
        .iter_mut()
        .flat_map(|column| &mut column.column_acl)
        .for_each(|acl| acl.change_owner(old, new));
}

/// Takes some roles out of a table's column privileges and policies, and says whether it named any.
pub(super) fn forget_roles(table: &mut Relation, roles: &[u32]) -> bool {
    let names_any = table.named_roles().any(|role| roles.contains(&role));
    for column in &mut table.columns {
        column.column_acl.iter_mut().for_each(|acl| {
            acl.0
                .retain(|item| !roles.contains(&item.grantee) && !roles.contains(&item.grantor))
        });
        column.column_acl.take_if(|acl| acl.0.is_empty());
    }
    table.row_security.policies.retain_mut(|policy| {
        policy.roles.retain(|role| !roles.contains(role));
        !policy.roles.is_empty()
    });
    names_any
}
