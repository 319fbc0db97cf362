//! GRANT, REVOKE and ALTER DEFAULT PRIVILEGES.

use sqlparser::ast::{Ident, ObjectName};
use sqlparser::tokenizer::Token;

use super::reader::{Parse, Reader};
use super::{Ddl, FunctionName, RoleSpec};
use crate::SqlError;

/// GRANT or REVOKE of privileges on objects.
#[derive(Clone, Debug, PartialEq)]
pub struct Grant {
    /// GRANT or REVOKE.
    pub action: GrantAction,
    /// The privileges.
    pub privileges: PrivilegeList,
    /// The objects.
    pub target: GrantTarget,
    /// The roles after TO or FROM.
    pub grantees: Vec<RoleSpec>,
    /// REVOKE … CASCADE
    pub cascade: bool,
}

/// GRANT or REVOKE of membership in roles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrantRole {
    /// GRANT or REVOKE; the option is ADMIN OPTION.
    pub action: GrantAction,
    /// The roles whose members change.
    pub roles: Vec<Ident>,
    /// The roles after TO or FROM.
    pub members: Vec<RoleSpec>,
    /// GRANTED BY
    pub grantor: Option<RoleSpec>,
}

/// ALTER DEFAULT PRIVILEGES
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DefaultPrivileges {
    /// FOR ROLE; empty for the current role.
    pub owners: Vec<RoleSpec>,
    /// IN SCHEMA; empty for all schemas.
    pub schemas: Vec<Ident>,
    /// GRANT or REVOKE.
    pub action: GrantAction,
    /// The privileges.
    pub privileges: PrivilegeList,
    /// The kind of future objects.
    pub class: DefaultClass,
    /// The roles after TO or FROM.
    pub grantees: Vec<RoleSpec>,
}

/// Whether a statement grants or revokes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GrantAction {
    /// GRANT
    Grant {
        /// WITH GRANT OPTION or WITH ADMIN OPTION.
        with_option: bool,
    },
    /// REVOKE
    Revoke {
        /// GRANT OPTION FOR or ADMIN OPTION FOR.
        option_only: bool,
    },
}

impl GrantAction {
    /// Returns whether it is GRANT.
    pub fn is_grant(self) -> bool {
        matches!(self, GrantAction::Grant { .. })
    }
}

/// The privileges of a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PrivilegeList {
    /// ALL PRIVILEGES
    All,
    /// The grammar admits any names here.
    Named(Vec<Ident>),
}

/// The objects after ON.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "each variant is the clause of its name")]
pub enum GrantTarget {
    Tables(Vec<ObjectName>),
    Sequences(Vec<ObjectName>),
    Functions(Vec<FunctionName>),
    Schemas(Vec<Ident>),
    Databases(Vec<Ident>),
    /// `ALL … IN SCHEMA`
    AllInSchemas(DefaultClass, Vec<Ident>),
}

/// A kind of object that privileges can be given on collectively.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the keyword of its name")]
pub enum DefaultClass {
    Tables,
    Sequences,
    Functions,
}

/// Functions are the only routines there are.
const CLASSES: &[(&str, DefaultClass)] = &[
    ("tables", DefaultClass::Tables),
    ("sequences", DefaultClass::Sequences),
    ("functions", DefaultClass::Functions),
    ("routines", DefaultClass::Functions),
];

impl Reader<'_, '_> {
    pub(super) fn grant(&mut self) -> Parse<Ddl> {
        let mut action = self.grant_verb()?;
        let privileges = self.privilege_list()?;
        if !self.eat("on") {
            let PrivilegeList::Named(roles) = privileges else {
                return self.unexpected();
            };
            let members = self.grantees(&mut action)?;
            let grantor = self.clause("granted by", Self::role_spec)?;
            // A membership has no dependents in PostgreSQL 15 either.
            self.cascade();
            return Ok(Ddl::GrantRole(GrantRole {
                action,
                roles,
                members,
                grantor,
            }));
        }
        let target = self.grant_target()?;
        let grantees = self.grantees(&mut action)?;
        self.refuse(&[("granted by", "GRANTED BY for a privilege")])?;
        Ok(Ddl::Grant(Grant {
            action,
            privileges,
            target,
            grantees,
            cascade: self.cascade(),
        }))
    }

    pub(super) fn default_privileges(&mut self) -> Parse<DefaultPrivileges> {
        let (mut owners, mut schemas) = (Vec::new(), Vec::new());
        loop {
            if self.eat("for role") || self.eat("for user") {
                owners.extend(self.list(Self::role_spec)?);
            } else if self.eat("in schema") {
                schemas.extend(self.list(Self::ident)?);
            } else {
                break;
            }
        }
        let mut action = self.grant_verb()?;
        let privileges = self.privilege_list()?;
        self.expect("on")?;
        self.refuse(&[
            ("types", "ALTER DEFAULT PRIVILEGES ON TYPES"),
            ("schemas", "ALTER DEFAULT PRIVILEGES ON SCHEMAS"),
        ])?;
        let class = self.expect_one(CLASSES)?;
        let grantees = self.grantees(&mut action)?;
        // The owner grants all default privileges, so none depends on another.
        self.cascade();
        Ok(DefaultPrivileges {
            owners,
            schemas,
            action,
            privileges,
            class,
            grantees,
        })
    }

    fn grant_verb(&mut self) -> Parse<GrantAction> {
        self.expect_one(&[
            ("grant", GrantAction::Grant { with_option: false }),
            ("revoke grant option for", GrantAction::Revoke { option_only: true }),
            ("revoke admin option for", GrantAction::Revoke { option_only: true }),
            ("revoke", GrantAction::Revoke { option_only: false }),
        ])
    }

    fn privilege_list(&mut self) -> Parse<PrivilegeList> {
        self.refuse(&[("alter system", "privilege ALTER SYSTEM")])?;
        let privileges = match self.eat("all privileges") || self.eat("all") {
            true => PrivilegeList::All,
            false => PrivilegeList::Named(self.list(Self::ident)?),
        };
        if *self.peek(0) == Token::LParen {
            let error = SqlError::unsupported("a privilege on columns");
            return Err(error.hint("Grant it on the table, or on a view.").into());
        }
        Ok(privileges)
    }

    fn grant_target(&mut self) -> Parse<GrantTarget> {
        if self.eat("all") {
            self.refuse(&[("procedures", "a privilege ON ALL PROCEDURES")])?;
            let class = self.expect_one(CLASSES)?;
            self.expect("in schema")?;
            return Ok(GrantTarget::AllInSchemas(class, self.list(Self::ident)?));
        }
        // The kinds of objects are not reserved words: a word that no name follows is a table.
        let name_follows =
            matches!(self.peek(1), Token::Word(_)) && !self.is_ahead(1, "to") && !self.is_ahead(1, "from");
        Ok(if self.eat("table") || !name_follows {
            GrantTarget::Tables(self.list(Self::name)?)
        } else if self.eat("sequence") {
            GrantTarget::Sequences(self.list(Self::name)?)
        } else if self.eat("function") || self.eat("routine") {
            GrantTarget::Functions(self.list(Self::function_name)?)
        } else if self.eat("schema") {
            GrantTarget::Schemas(self.list(Self::ident)?)
        } else if self.eat("database") {
            GrantTarget::Databases(self.list(Self::ident)?)
        } else {
            self.refuse(&[("type", "a privilege ON TYPE"), ("domain", "a privilege ON DOMAIN")])?;
            return self.unsupported_object("a privilege ON");
        })
    }

    /// `TO role, … [WITH … OPTION]` or `FROM role, …`
    fn grantees(&mut self, action: &mut GrantAction) -> Parse<Vec<RoleSpec>> {
        self.expect(if action.is_grant() { "to" } else { "from" })?;
        let grantees = self.list(|reader| {
            reader.skip("group");
            reader.role_spec()
        })?;
        if let GrantAction::Grant { with_option } = action {
            *with_option = self.eat("with grant option") || self.eat("with admin option");
        }
        Ok(grantees)
    }
}
