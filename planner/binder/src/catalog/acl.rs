//! Acl: who may do what with an object, as PostgreSQL's access control lists have it.
//!
//! An object without a list has the default one: its owner may do everything, and everybody may connect to a database, make
//! temporary tables in it, and call a function. A role has what it was granted, what PUBLIC was, and what the roles it is a
//! member of have. A superuser may do everything.

use serde::{Deserialize, Serialize};

use super::role::{READ_ALL_DATA, WRITE_ALL_DATA};
use super::{Catalog, Database, Relation, RelationKind, Role, Routine, Schema};
use crate::eval::SessionView;
use crate::{SqlError, SqlState};

/// Privileges as bits, in the order of `LETTERS`.
pub type Privileges = u16;

/// What each privilege is called in a list, and in GRANT. The last two of an `aclitem` are on parameters, which have no lists here.
const LETTERS: &[(char, &str)] = crate::types::acl_item::PRIVILEGES.split_at(12).0;

/// INSERT
pub const INSERT: Privileges = 1;
/// SELECT
pub const SELECT: Privileges = 1 << 1;
/// UPDATE
pub const UPDATE: Privileges = 1 << 2;
/// DELETE
pub const DELETE: Privileges = 1 << 3;
/// TRUNCATE
pub const TRUNCATE: Privileges = 1 << 4;
/// REFERENCES
pub const REFERENCES: Privileges = 1 << 5;
/// TRIGGER
pub const TRIGGER: Privileges = 1 << 6;
/// EXECUTE
pub const EXECUTE: Privileges = 1 << 7;
/// USAGE
pub const USAGE: Privileges = 1 << 8;
/// CREATE
pub const CREATE: Privileges = 1 << 9;
/// TEMPORARY
pub const TEMPORARY: Privileges = 1 << 10;
/// CONNECT
pub const CONNECT: Privileges = 1 << 11;

/// The grantee that is everybody.
pub const PUBLIC_ROLE: u32 = 0;

/// The privilege of a name in GRANT or `has_table_privilege`.
pub fn privilege(name: &str) -> Option<Privileges> {
    let name = name.trim().to_uppercase();
    let name = if name == "TEMP" { "TEMPORARY" } else { name.as_str() };
    let at = LETTERS.iter().position(|(_, known)| *known == name)?;
    Some(1 << at)
}

/// Names of privileges, in order.
pub fn names(privileges: Privileges) -> impl Iterator<Item = &'static str> {
    let named = LETTERS
        .iter()
        .enumerate()
        .filter(move |(at, _)| privileges & (1 << at) != 0);
    named.map(|(_, (_, name))| *name)
}

/// What a list is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the objects of their names")]
pub enum ObjectClass {
    Table,
    Sequence,
    Schema,
    Database,
    Function,
}

impl ObjectClass {
    /// Everything that can be granted.
    pub fn all(self) -> Privileges {
        match self {
            ObjectClass::Table => (1 << 7) - 1,
            ObjectClass::Sequence => SELECT | UPDATE | USAGE,
            ObjectClass::Schema => USAGE | CREATE,
            ObjectClass::Database => CREATE | TEMPORARY | CONNECT,
            ObjectClass::Function => EXECUTE,
        }
    }

    /// What everybody has by default.
    fn of_public(self) -> Privileges {
        match self {
            ObjectClass::Table | ObjectClass::Sequence | ObjectClass::Schema => 0,
            ObjectClass::Database => TEMPORARY | CONNECT,
            ObjectClass::Function => EXECUTE,
        }
    }

    /// As `pg_default_acl` has it.
    pub fn letter(self) -> &'static str {
        match self {
            ObjectClass::Table => "r",
            ObjectClass::Sequence => "S",
            ObjectClass::Schema => "n",
            ObjectClass::Database => "d",
            ObjectClass::Function => "f",
        }
    }

    /// As messages name it.
    pub fn word(self) -> &'static str {
        match self {
            ObjectClass::Table => "table",
            ObjectClass::Sequence => "sequence",
            ObjectClass::Schema => "schema",
            ObjectClass::Database => "database",
            ObjectClass::Function => "function",
        }
    }
}

/// An access control list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acl(pub Vec<AclItem>);

/// What one role granted another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AclItem {
    /// Who has it; [`PUBLIC_ROLE`] is everybody.
    pub grantee: u32,
    /// Who gave it.
    pub grantor: u32,
    /// What it is.
    pub privileges: Privileges,
    /// What of it may be handed on.
    pub grantable: Privileges,
}

/// What the new objects of a role begin with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DefaultAcl {
    /// The database they are made in.
    pub database: u32,
    /// The schema; 0 is for all.
    pub schema: u32,
    /// What they are.
    pub class: ObjectClass,
    /// Their list; that of a schema is added to the one for all.
    pub acl: Acl,
}

impl Acl {
    /// The list an object has that has none.
    pub fn default_of(class: ObjectClass, owner: u32) -> Acl {
        let item = |grantee, privileges| AclItem {
            grantee,
            grantor: owner,
            privileges,
            grantable: 0,
        };
        let public = Some(item(PUBLIC_ROLE, class.of_public())).filter(|item| item.privileges != 0);
        Acl(public.into_iter().chain([item(owner, class.all())]).collect())
    }

    /// A schema that everybody may look into: `public`, and those of the system.
    pub fn open_schema(owner: u32) -> Acl {
        let mut acl = Acl::default_of(ObjectClass::Schema, owner);
        acl.grant(PUBLIC_ROLE, owner, USAGE, 0);
        acl
    }

    /// Whether two lists say the same, in whatever order.
    pub fn is_same(&self, other: &Acl) -> bool {
        self.0.len() == other.0.len() && self.0.iter().all(|item| other.0.contains(item))
    }

    /// Adds privileges to what a role has from another.
    pub fn grant(&mut self, grantee: u32, grantor: u32, privileges: Privileges, grantable: Privileges) {
        let known = self
            .0
            .iter_mut()
            .find(|item| (item.grantee, item.grantor) == (grantee, grantor));
        match known {
            Some(item) => {
                item.privileges |= privileges;
                item.grantable |= grantable;
            }
            None => self.0.push(AclItem {
                grantee,
                grantor,
                privileges,
                grantable,
            }),
        }
    }

    /// Takes privileges away, or only the right to hand them on.
    pub fn revoke(&mut self, grantee: u32, grantor: u32, privileges: Privileges, is_option_only: bool) {
        for item in &mut self.0 {
            if (item.grantee, item.grantor) == (grantee, grantor) {
                item.grantable &= !privileges;
                item.privileges &= if is_option_only { !0 } else { !privileges };
            }
        }
        self.0.retain(|item| item.privileges != 0);
    }

    /// Another role owns the object: what the old one had and gave is the new one's.
    pub fn change_owner(&mut self, old: u32, new: u32) {
        let items = std::mem::take(&mut self.0);
        let renamed = |role| if role == old { new } else { role };
        for item in items {
            self.grant(
                renamed(item.grantee),
                renamed(item.grantor),
                item.privileges,
                item.grantable,
            );
        }
    }

    /// The list as `pg_class.relacl` has it: `{cambium=arwdDxt/cambium,=r/cambium}`, an item a text.
    pub fn texts(&self, catalog: &Catalog) -> Vec<String> {
        let name = |role: u32| match catalog.roles.get(&role) {
            Some(role) => crate::types::quote_ident(&role.name),
            None if role == PUBLIC_ROLE => String::new(),
            None => role.to_string(),
        };
        let item = |item: &AclItem| {
            let mut letters = String::new();
            for (at, (letter, _)) in LETTERS.iter().enumerate() {
                if item.privileges & (1 << at) != 0 {
                    letters.push(*letter);
                    letters.extend((item.grantable & (1 << at) != 0).then_some('*'));
                }
            }
            format!("{}={letters}/{}", name(item.grantee), name(item.grantor))
        };
        self.0.iter().map(item).collect()
    }
}

/// An object whose privileges are asked for.
#[derive(Clone, Copy, Debug)]
pub struct Guarded<'a> {
    /// What it is.
    pub class: ObjectClass,
    /// Owning role.
    pub owner: u32,
    /// Its list.
    pub acl: Option<&'a Acl>,
}

impl Relation {
    /// Its privileges.
    pub fn guarded(&self) -> Guarded<'_> {
        Guarded {
            class: match self.kind {
                RelationKind::Sequence => ObjectClass::Sequence,
                _ => ObjectClass::Table,
            },
            owner: self.owner,
            acl: self.acl.as_ref(),
        }
    }
}

impl Schema {
    /// Its privileges.
    pub fn guarded(&self) -> Guarded<'_> {
        Guarded {
            class: ObjectClass::Schema,
            owner: self.owner,
            acl: self.acl.as_ref(),
        }
    }
}

impl Database {
    /// Its privileges.
    pub fn guarded(&self) -> Guarded<'_> {
        Guarded {
            class: ObjectClass::Database,
            owner: self.owner,
            acl: self.acl.as_ref(),
        }
    }
}

impl Routine {
    /// Its privileges.
    pub fn guarded(&self) -> Guarded<'_> {
        Guarded {
            class: ObjectClass::Function,
            owner: self.owner,
            acl: self.acl.as_ref(),
        }
    }
}

impl Catalog {
    /// What a role may do with an object, and what of that it may grant.
    pub fn privileges(&self, role: u32, object: Guarded<'_>) -> (Privileges, Privileges) {
        let all = object.class.all();
        if self.is_superuser(role) {
            return (all, all);
        }
        let roles = self.roles_of(role);
        let default;
        let acl = match object.acl {
            Some(acl) => acl,
            None => {
                default = Acl::default_of(object.class, object.owner);
                &default
            }
        };
        let mine = acl
            .0
            .iter()
            .filter(|item| item.grantee == PUBLIC_ROLE || roles.contains(&item.grantee));
        let (mut has, mut grants) = mine.fold((0, 0), |(has, grants), item| {
            (has | item.privileges, grants | item.grantable)
        });
        for (group, of_relations) in [(READ_ALL_DATA, SELECT), (WRITE_ALL_DATA, INSERT | UPDATE | DELETE)] {
            has |= match object.class {
                _ if !roles.contains(&group) => 0,
                ObjectClass::Table | ObjectClass::Sequence => of_relations & all,
                ObjectClass::Schema => USAGE,
                ObjectClass::Database | ObjectClass::Function => 0,
            };
        }
        if roles.contains(&object.owner) {
            // An owner can always give back what it took from itself.
            grants = all;
        }
        (has, grants)
    }

    /// Whether a role may do one of some things.
    pub fn may(&self, role: u32, object: Guarded<'_>, wanted: Privileges) -> bool {
        self.privileges(role, object).0 & wanted != 0
    }

    /// Whether a role can select all rows of a table, directly or through a table that it is a partition of.
    pub fn may_read(&self, role: u32, table: &Relation) -> bool {
        if self.has_row_security(role, table) {
            return false;
        }
        let may_select =
            |table: &Relation| self.may(role, table.guarded(), SELECT) && !self.has_row_security(role, table);
        let may_select_id = |id: &u32| self.relations.get(id).is_some_and(|ancestor| may_select(ancestor));
        may_select(table) || (table.is_partition() && self.ancestors_of(table.id).iter().any(may_select_id))
    }

    /// Whether a session may name what is in a schema.
    pub fn may_look_into(&self, session: &dyn SessionView, schema: &Schema) -> bool {
        schema.database == 0 || schema.is_temporary() || self.may(session.current_user_oid(), schema.guarded(), USAGE)
    }

    /// The role of a name, as an id; one that is gone has no rights.
    pub fn role_id(&self, name: &str) -> u32 {
        self.role(name).map_or(u32::MAX, |role: &Role| role.id)
    }
}

/// Whether an error or a system view may show values of a table to the session's current role.
pub fn may_show(session: &dyn SessionView, table: &Relation) -> bool {
    let catalog = session.catalog();
    catalog.is_some_and(|catalog| catalog.may_read(session.current_user_oid(), table))
}

/// Gives an object to another role, with what the old owner had of it and granted.
pub fn give(owner: &mut u32, acl: Option<&mut Acl>, new: u32) {
    if let Some(acl) = acl {
        acl.change_owner(*owner, new);
    }
    *owner = new;
}

/// 42501 `permission denied for table t`
pub fn denied(word: &str, name: &str) -> SqlError {
    SqlError::new(
        SqlState::INSUFFICIENT_PRIVILEGE,
        format!("permission denied for {word} {name}"),
    )
}

/// 42501 `must be owner of table t`
pub fn not_owner(word: &str, name: &str) -> SqlError {
    SqlError::new(
        SqlState::INSUFFICIENT_PRIVILEGE,
        format!("must be owner of {word} {name}"),
    )
}
