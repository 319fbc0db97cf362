//! Row-level security and the security options of views, as the registry stores them.

use serde::{Deserialize, Serialize};

use super::acl::{self, Guarded, ObjectClass, Privileges};
use super::{Catalog, Relation};
pub use crate::parse::ddl::PolicyCommand;

/// The privileges that a column can have.
pub const COLUMN_PRIVILEGES: Privileges = acl::INSERT | acl::SELECT | acl::UPDATE | acl::REFERENCES;

/// Which rows of a table or view a role sees.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RowSecurity {
    /// ENABLE ROW LEVEL SECURITY
    pub is_enabled: bool,
    /// FORCE ROW LEVEL SECURITY
    pub is_forced: bool,
    /// In the order of their names.
    pub policies: Vec<Policy>,
    /// The view option `security_invoker`, if it was set.
    pub invoker: Option<bool>,
    /// The view option `security_barrier`, if it was set.
    pub barrier: Option<bool>,
}

/// A policy. Its conditions are stored as `SELECT 1 FROM table WHERE condition`, so they follow renames as views do.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Policy {
    /// `pg_policy.oid`
    pub id: u32,
    /// Name.
    pub name: String,
    /// AS RESTRICTIVE
    pub is_restrictive: bool,
    /// FOR
    pub command: PolicyCommand,
    /// TO
    pub roles: Vec<u32>,
    /// USING
    pub using: Option<String>,
    /// WITH CHECK
    pub check: Option<String>,
    /// COMMENT ON POLICY
    pub comment: Option<String>,
}

impl RowSecurity {
    /// Whether there is nothing to store.
    pub fn is_default(&self) -> bool {
        *self == RowSecurity::default()
    }

    /// The stored queries of all policies.
    pub fn texts_mut(&mut self) -> impl Iterator<Item = &mut String> {
        self.policies
            .iter_mut()
            .flat_map(|policy| policy.using.iter_mut().chain(&mut policy.check))
    }
}

impl Policy {
    /// Its stored queries.
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        self.using.iter().chain(&self.check).map(String::as_str)
    }
}

impl Relation {
    /// The role that a view reads with; `None` is the current one.
    pub fn reader(&self) -> Option<u32> {
        (self.row_security.invoker != Some(true)).then_some(self.owner)
    }

    /// The privileges of one column alone, if any were granted.
    pub fn guarded_column(&self, at: u16) -> Option<Guarded<'_>> {
        let acl = self.columns.get(usize::from(at))?.column_acl.as_ref()?;
        Some(Guarded {
            class: ObjectClass::Table,
            owner: self.owner,
            acl: Some(acl),
        })
    }

    /// The roles that the privileges of its columns and its policies name.
    pub fn named_roles(&self) -> impl Iterator<Item = u32> {
        let items = self
            .columns
            .iter()
            .flat_map(|column| &column.column_acl)
            .flat_map(|acl| &acl.0);
        let policies = self
            .row_security
            .policies
            .iter()
            .flat_map(|policy| policy.roles.iter().copied());
        items.flat_map(|item| [item.grantee, item.grantor]).chain(policies)
    }
}

impl Catalog {
    /// Whether the policies of a table hold for a role.
    pub fn has_row_security(&self, role: u32, table: &Relation) -> bool {
        let is_exempt = || {
            self.roles
                .get(&role)
                .is_some_and(|role| role.superuser || role.bypasses_rls())
                || (!table.row_security.is_forced && self.has_role(role, table.owner))
        };
        table.row_security.is_enabled && !is_exempt()
    }

    /// Whether a role has a privilege on a column, or on its whole table.
    pub fn may_use_column(&self, role: u32, table: &Relation, at: u16, wanted: Privileges) -> bool {
        [table.guarded()]
            .into_iter()
            .chain(table.guarded_column(at))
            .any(|object| self.may(role, object, wanted))
    }
}
