//! GRANT, REVOKE and ALTER DEFAULT PRIVILEGES.

use sqlparser::ast::{Ident, ObjectName};
use sqlparser::tokenizer::Token;

use super::function::ROUTINE_CLASSES;
use super::reader::{Parse, Reader};
use super::{Ddl, FunctionName, RoleSpec, RoutineClass};

/// GRANT or REVOKE of privileges on objects.
#[derive(Clone, Debug, PartialEq)]
pub struct Grant {
    /// GRANT or REVOKE.
    pub action: GrantAction,
    /// The privileges.
    pub privileges: PrivilegeList,
    /// Those that are for some columns only.
    pub on_columns: Vec<(PrivilegeList, Vec<Ident>)>,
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
    /// The same for procedures or functions only.
    RoutinesInSchemas(RoutineClass, Vec<Ident>),
}

/// A kind of object that privileges can be given on collectively.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the keyword of its name")]
pub enum DefaultClass {
    Tables,
    Sequences,
    Functions,
}

const CLASSES: &[(&str, DefaultClass)] = &[
    ("tables", DefaultClass::Tables),
    ("sequences", DefaultClass::Sequences),
    ("functions", DefaultClass::Functions),
    ("routines", DefaultClass::Functions),
];

impl Reader<'_, '_> {
    pub(super) fn grant(&mut self) -> Parse<Ddl> {
        let mut action = self.grant_verb()?;
        let mut on_columns = Vec::new();
        let privileges = self.privilege_list(&mut on_columns)?;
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
            on_columns,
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
        let mut on_columns = Vec::new();
        let privileges = self.privilege_list(&mut on_columns)?;
        if !on_columns.is_empty() {
            return Err(crate::SqlError::new(
                crate::SqlState::INVALID_GRANT_OPERATION,
                "default privileges cannot be set for columns",
            )
            .into());
        }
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

    /// Returns the privileges without a list of columns, and adds the others to `on_columns`.
    fn privilege_list(&mut self, on_columns: &mut Vec<(PrivilegeList, Vec<Ident>)>) -> Parse<PrivilegeList> {
        self.refuse(&[("alter system", "privilege ALTER SYSTEM")])?;
        if self.eat("all privileges") || self.eat("all") {
            let columns = self.optional_list(Self::ident)?;
            if columns.is_empty() {
                return Ok(PrivilegeList::All);
            }
            on_columns.push((PrivilegeList::All, columns));
            return Ok(PrivilegeList::Named(Vec::new()));
        }
        let mut whole = Vec::new();
        for (name, columns) in self.list(|reader| Ok((reader.ident()?, reader.optional_list(Self::ident)?)))? {
            match columns.is_empty() {
                true => whole.push(name),
                false => on_columns.push((PrivilegeList::Named(vec![name]), columns)),
            }
        }
        Ok(PrivilegeList::Named(whole))
    }

    fn grant_target(&mut self) -> Parse<GrantTarget> {
        if self.eat("all") {
            let classes = [
                ("procedures in schema", RoutineClass::Procedure),
                ("functions in schema", RoutineClass::Function),
            ];
            if let Some(class) = self.choose(&classes) {
                return Ok(GrantTarget::RoutinesInSchemas(class, self.list(Self::ident)?));
            }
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
        } else if let Some(class) = self.choose(ROUTINE_CLASSES) {
            GrantTarget::Functions(self.list(|reader| reader.function_name(class))?)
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
