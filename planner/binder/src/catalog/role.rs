//! Roles, their memberships, and the predefined ones that every catalog holds.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{BOOTSTRAP_ROLE, Catalog, FIRST_USER_OID, SettingList, acl};

/// `pg_monitor`, a member of the next three. The OIDs are PostgreSQL's.
const MONITOR: u32 = 3373;
/// `pg_read_all_settings`; no setting is hidden from anybody.
const READ_ALL_SETTINGS: u32 = 3374;
/// `pg_read_all_stats` sees the sessions and statements of all roles.
pub const READ_ALL_STATS: u32 = 3375;
/// `pg_stat_scan_tables`; no function needs it.
const STAT_SCAN_TABLES: u32 = 3377;
/// `pg_signal_backend` cancels and ends the sessions of all roles but superusers.
pub const SIGNAL_BACKEND: u32 = 4200;
/// `pg_checkpoint` runs CHECKPOINT.
pub const CHECKPOINT: u32 = 4544;
/// `pg_read_all_data` selects from everything.
pub const READ_ALL_DATA: u32 = 6181;
/// `pg_write_all_data` inserts into, updates and deletes from everything.
pub const WRITE_ALL_DATA: u32 = 6182;

/// A role.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Role {
    /// `pg_authid.oid`
    pub id: u32,
    /// Name.
    pub name: String,
    /// SUPERUSER
    pub superuser: bool,
    /// LOGIN
    pub login: bool,
    /// CREATEDB
    pub create_database: bool,
    /// CREATEROLE
    pub create_role: bool,
    /// SCRAM-SHA-256 verifier, never the password. Logins use [`Self::valid_password`].
    pub password: Option<String>,
    /// Roles it is a member of; some may have been dropped.
    pub member_of: Vec<u32>,
    /// Those of them that it may take others into.
    #[serde(default)]
    pub admin_of: Vec<u32>,
    /// What its sessions begin with, by database; 0 is for all.
    #[serde(default)]
    pub settings: BTreeMap<u32, SettingList>,
    /// Privileges of what it makes.
    #[serde(default)]
    pub default_acls: Vec<acl::DefaultAcl>,
    /// Who granted a membership, unless the bootstrap role did.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub grantors: BTreeMap<u32, u32>,
    /// NOINHERIT: it has the privileges of its groups only after SET ROLE.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_inherit: bool,
    /// BYPASSRLS, if it is not the default; see [`Self::bypasses_rls`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bypass_rls: Option<bool>,
    /// CONNECTION LIMIT
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection_limit: Option<u32>,
    /// When its password expires, in microseconds since 2000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub valid_until: Option<i64>,
    /// COMMENT ON ROLE
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comment: Option<String>,
}

impl Role {
    /// The roles that come with the server. They are stored only once something about them is changed.
    pub fn predefined() -> [Role; 8] {
        let role = |(id, name): (u32, &str)| Role {
            id,
            name: name.to_owned(),
            member_of: match id {
                MONITOR => vec![READ_ALL_SETTINGS, READ_ALL_STATS, STAT_SCAN_TABLES],
                _ => Vec::new(),
            },
            ..Role::default()
        };
        [
            (MONITOR, "pg_monitor"),
            (READ_ALL_SETTINGS, "pg_read_all_settings"),
            (READ_ALL_STATS, "pg_read_all_stats"),
            (STAT_SCAN_TABLES, "pg_stat_scan_tables"),
            (SIGNAL_BACKEND, "pg_signal_backend"),
            (CHECKPOINT, "pg_checkpoint"),
            (READ_ALL_DATA, "pg_read_all_data"),
            (WRITE_ALL_DATA, "pg_write_all_data"),
        ]
        .map(role)
    }

    /// Whether it is one of [`Self::predefined`].
    pub fn is_predefined(&self) -> bool {
        self.id < FIRST_USER_OID && self.id != BOOTSTRAP_ROLE
    }

    /// BYPASSRLS, which the bootstrap role starts with.
    pub fn bypasses_rls(&self) -> bool {
        self.bypass_rls.unwrap_or(self.id == BOOTSTRAP_ROLE)
    }

    /// The verifier, unless it has expired at `now`, in microseconds since 2000.
    pub fn valid_password(&self, now: i64) -> Option<&str> {
        let is_valid = self.valid_until.is_none_or(|end| now <= end);
        self.password.as_deref().filter(|_| is_valid)
    }
}

impl Catalog {
    /// A role and all whose privileges it inherits.
    pub fn roles_of(&self, role: u32) -> Vec<u32> {
        self.reachable_roles(role, |member| !member.no_inherit)
    }

    /// A role and all it is a member of, directly or not.
    pub fn memberships_of(&self, role: u32) -> Vec<u32> {
        self.reachable_roles(role, |_| true)
    }

    fn reachable_roles(&self, role: u32, passes: impl Fn(&Role) -> bool) -> Vec<u32> {
        let mut roles = vec![role];
        let mut next = 0;
        while let Some(id) = roles.get(next) {
            next += 1;
            let member = self.roles.get(id).filter(|member| passes(member));
            for group in member.into_iter().flat_map(|member| self.groups_of(member)) {
                if !roles.contains(&group) {
                    roles.push(group);
                }
            }
        }
        roles
    }

    /// The existing roles that one is a direct member of.
    pub fn groups_of<'a>(&'a self, role: &'a Role) -> impl Iterator<Item = u32> + 'a {
        let groups = role.member_of.iter().copied();
        groups.filter(|group| self.roles.contains_key(group))
    }

    /// Whether a role has another's rights: it is that role, inherits from it, or is a superuser.
    pub fn has_role(&self, role: u32, other: u32) -> bool {
        self.is_superuser(role) || self.roles_of(role).contains(&other)
    }

    /// Whether a role may become another with SET ROLE.
    pub fn is_member(&self, role: u32, other: u32) -> bool {
        self.is_superuser(role) || self.memberships_of(role).contains(&other)
    }

    /// Whether a role is a superuser.
    pub fn is_superuser(&self, role: u32) -> bool {
        self.roles.get(&role).is_some_and(|role| role.superuser)
    }
}
