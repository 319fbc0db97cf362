//! GRANT and REVOKE: privileges on objects, and roles as members of roles.

use sqlparser::ast::{
    Action, Grant, GrantObjects, Grantee, GranteeName, GranteesType, Ident, ObjectName, Privileges as Written, Revoke,
};

use super::Ddl;
use super::names::parts;
use crate::catalog::acl::{self, Acl, Guarded, ObjectClass, PUBLIC_ROLE, Privileges};
use crate::catalog::registry::Object;
use crate::catalog::{Relation, RelationKind, Role, Routine, Schema};
use crate::parse::defaults;
use crate::statement::Tag;
use crate::{Severity, SqlError, SqlResult, SqlState};

/// What a statement does to a list.
#[derive(Clone, Copy)]
pub(super) enum Change {
    Grant { with_option: bool },
    Revoke { option_only: bool },
}

impl Change {
    pub(super) fn apply(self, acl: &mut Acl, grantee: u32, grantor: u32, changed: Privileges) {
        match self {
            Change::Grant { with_option } => {
                acl.grant(grantee, grantor, changed, if with_option { changed } else { 0 })
            }
            Change::Revoke { option_only } => acl.revoke(grantee, grantor, changed, option_only),
        }
    }
}

/// Something with a list of its own.
enum Target {
    Relation(Box<Relation>),
    Schema(Schema),
    Database(crate::catalog::Database),
    Routine(Routine),
}

impl Target {
    fn guarded(&self) -> Guarded<'_> {
        match self {
            Target::Relation(relation) => relation.guarded(),
            Target::Schema(schema) => schema.guarded(),
            Target::Database(database) => database.guarded(),
            Target::Routine(routine) => routine.guarded(),
        }
    }

    fn name(&self) -> &str {
        match self {
            Target::Relation(relation) => &relation.name,
            Target::Schema(schema) => &schema.name,
            Target::Database(database) => &database.name,
            Target::Routine(routine) => &routine.name,
        }
    }

    fn with(self, acl: Acl) -> Object {
        let acl = Some(acl);
        match self {
            Target::Relation(relation) => Object::Relation(Box::new(Relation { acl, ..*relation })),
            Target::Schema(schema) => Object::Schema(Schema { acl, ..schema }),
            Target::Database(database) => Object::Database(crate::catalog::Database { acl, ..database }),
            Target::Routine(routine) => Object::Routine(Routine { acl, ..routine }),
        }
    }
}

impl Ddl<'_> {
    /// GRANT
    pub(super) fn grant(&self, grant: &Grant) -> SqlResult<Tag> {
        if grant.granted_by.is_some() || grant.as_grantor.is_some() || grant.current_grants.is_some() {
            return Err(SqlError::unsupported("GRANTED BY"));
        }
        let grantees = self.grantees(&grant.grantees)?;
        let change = Change::Grant {
            with_option: grant.with_grant_option,
        };
        match &grant.objects {
            None => {
                self.change_members(&grant.privileges, &grantees, change)?;
                Ok(Tag::Text("GRANT ROLE"))
            }
            Some(objects) => {
                if grant.with_grant_option && grantees.contains(&PUBLIC_ROLE) {
                    return Err(SqlError::new(
                        SqlState::INVALID_GRANT_OPERATION,
                        "grant options can only be granted to roles",
                    ));
                }
                if let Some((defaults, class)) = defaults_in(objects) {
                    self.change_defaults(defaults, (&grant.privileges, class), &grantees, change)?;
                    return Ok(Tag::Text("ALTER DEFAULT PRIVILEGES"));
                }
                self.change_lists(&grant.privileges, objects, &grantees, change)?;
                Ok(Tag::Text("GRANT"))
            }
        }
    }

    /// REVOKE
    pub(super) fn revoke(&self, revoke: &Revoke) -> SqlResult<Tag> {
        if revoke.granted_by.is_some() {
            return Err(SqlError::unsupported("GRANTED BY"));
        }
        let grantees = self.grantees(&revoke.grantees)?;
        let change = Change::Revoke {
            option_only: revoke.grant_option_for,
        };
        match &revoke.objects {
            None => {
                self.change_members(&revoke.privileges, &grantees, change)?;
                Ok(Tag::Text("REVOKE ROLE"))
            }
            Some(objects) => {
                if let Some((defaults, class)) = defaults_in(objects) {
                    self.change_defaults(defaults, (&revoke.privileges, class), &grantees, change)?;
                    return Ok(Tag::Text("ALTER DEFAULT PRIVILEGES"));
                }
                self.change_lists(&revoke.privileges, objects, &grantees, change)?;
                Ok(Tag::Text("REVOKE"))
            }
        }
    }

    fn grantees(&self, written: &[Grantee]) -> SqlResult<Vec<u32>> {
        let find = |grantee: &Grantee| match (&grantee.grantee_type, &grantee.name) {
            (GranteesType::Public, _) => Ok(PUBLIC_ROLE),
            (_, Some(GranteeName::ObjectName(name))) => {
                let name = parts(name)?.pop().unwrap_or_default();
                match name.as_str() {
                    "current_user" | "current_role" => Ok(self.owner()),
                    "session_user" => self.role_id(&self.context.session.session_user()),
                    name => self.role_id(name),
                }
            }
            _ => Err(SqlError::unsupported("this form of a role's name")),
        };
        written.iter().map(find).collect()
    }

    /// `GRANT a TO b`: b becomes a member of a, which was read as `GRANT ROLE a TO b` (see `parse::roles`).
    fn change_members(&self, groups: &Written, members: &[u32], change: Change) -> SqlResult<()> {
        let Written::Actions(actions) = groups else {
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, "syntax error at or near \"TO\""));
        };
        let catalog = self.catalog();
        let mut changed: Vec<Role> = Vec::new();
        for action in actions {
            let Action::Role { role } = action else {
                return Err(SqlError::unsupported(format!("GRANT {action} without ON")));
            };
            let group = self.role_named(&parts(role)?.pop().unwrap_or_default())?;
            self.check_may_admin(group)?;
            let group = group.id;
            let named = |id: u32| catalog.roles.get(&id).map_or("", |role| role.name.as_str());
            for member in members {
                let known = catalog.roles.get(member).ok_or_else(|| {
                    SqlError::new(SqlState::SYNTAX_ERROR, "role \"public\" cannot be a member of any role")
                })?;
                if catalog.roles_of(group).contains(member) && matches!(change, Change::Grant { .. }) {
                    return Err(SqlError::new(
                        SqlState::INVALID_GRANT_OPERATION,
                        format!("role \"{}\" is a member of role \"{}\"", named(group), named(*member)),
                    ));
                }
                let place = changed.iter().position(|role| role.id == *member).unwrap_or_else(|| {
                    changed.push(known.clone());
                    changed.len() - 1
                });
                change_member(
                    &mut changed[place],
                    group,
                    change,
                    |message| {
                        let notice = SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message);
                        self.tell(Severity::Notice, notice);
                    },
                    named(group),
                );
            }
        }
        changed.into_iter().try_for_each(|role| self.put(Object::Role(role)))
    }

    fn change_lists(
        &self,
        written: &Written,
        objects: &GrantObjects,
        grantees: &[u32],
        change: Change,
    ) -> SqlResult<()> {
        let (catalog, me) = (self.catalog(), self.owner());
        for target in self.targets(objects)? {
            let object = target.guarded();
            let (class, owner) = (object.class, object.owner);
            let asked = privileges(written, class)?;
            let (_, grantable) = catalog.privileges(me, object);
            let has_any = catalog.privileges(me, object).0 != 0;
            if grantable & asked == 0 {
                if !has_any {
                    return Err(acl::denied(class.word(), target.name()));
                }
                let (what, code) = match change {
                    Change::Grant { .. } => ("were granted", SqlState::PRIVILEGE_NOT_GRANTED),
                    Change::Revoke { .. } => ("could be revoked", SqlState::PRIVILEGE_NOT_REVOKED),
                };
                let message = format!("no privileges {what} for \"{}\"", target.name());
                self.tell(Severity::Warning, SqlError::new(code, message));
                continue;
            }
            let changed = asked & grantable;
            // Who acts with the owner's rights grants in its name.
            let grantor = if catalog.has_role(me, owner) { owner } else { me };
            let mut acl = object.acl.cloned().unwrap_or_else(|| Acl::default_of(class, owner));
            grantees
                .iter()
                .for_each(|grantee| change.apply(&mut acl, *grantee, grantor, changed));
            self.put(target.with(acl))?;
        }
        Ok(())
    }

    fn targets(&self, objects: &GrantObjects) -> SqlResult<Vec<Target>> {
        let relation = |name: &ObjectName| {
            let found = self.find(name)?;
            self.check_not_system(found)?;
            Ok(Target::Relation(Box::new(Relation::clone(found))))
        };
        match objects {
            GrantObjects::Tables(names) | GrantObjects::Views(names) => names.iter().map(relation).collect(),
            GrantObjects::Sequences(names) => {
                let sequence = |name: &ObjectName| match relation(name)? {
                    Target::Relation(found) if found.kind != RelationKind::Sequence => Err(SqlError::new(
                        SqlState::WRONG_OBJECT_TYPE,
                        format!("\"{}\" is not a sequence", found.name),
                    )),
                    target => Ok(target),
                };
                names.iter().map(sequence).collect()
            }
            GrantObjects::Schemas(names) => names
                .iter()
                .map(|name| Ok(Target::Schema(self.schema_named(name)?)))
                .collect(),
            GrantObjects::Databases(names) => {
                let database = |name: &ObjectName| {
                    let name = parts(name)?.pop().unwrap_or_default();
                    let missing = || {
                        let message = format!("database \"{name}\" does not exist");
                        SqlError::new(SqlState::INVALID_CATALOG_NAME, message)
                    };
                    let found = self.catalog().database(&name).cloned();
                    found.map(Target::Database).ok_or_else(missing)
                };
                names.iter().map(database).collect()
            }
            GrantObjects::AllTablesInSchema { schemas } => self.inside(schemas, |relation| {
                matches!(relation.kind, RelationKind::Table | RelationKind::View)
            }),
            GrantObjects::AllSequencesInSchema { schemas } => {
                self.inside(schemas, |relation| relation.kind == RelationKind::Sequence)
            }
            GrantObjects::AllFunctionsInSchema { schemas } => {
                let mut found = Vec::new();
                for schema in schemas {
                    let schema = self.schema_named(schema)?.id;
                    let routines = self
                        .catalog()
                        .routines
                        .values()
                        .filter(|routine| routine.schema == schema);
                    found.extend(routines.map(|routine| Target::Routine(Routine::clone(routine))));
                }
                Ok(found)
            }
            GrantObjects::Function { name, arg_types } => {
                let routine = self.routine_called(name, arg_types)?;
                Ok(vec![Target::Routine(Routine::clone(&routine))])
            }
            other => Err(SqlError::unsupported(format!("privileges ON {other}"))),
        }
    }

    fn inside(&self, schemas: &[ObjectName], is_wanted: impl Fn(&Relation) -> bool) -> SqlResult<Vec<Target>> {
        let mut found = Vec::new();
        for schema in schemas {
            let schema = self.schema_named(schema)?.id;
            let relations = self.catalog().relations.values();
            let relations = relations.filter(|relation| relation.schema == schema && is_wanted(relation));
            found.extend(relations.map(|relation| Target::Relation(Box::new(Relation::clone(relation)))));
        }
        Ok(found)
    }

    pub(super) fn schema_named(&self, name: &ObjectName) -> SqlResult<Schema> {
        let name = parts(name)?.pop().unwrap_or_default();
        let found = self.catalog().schema_of(&*self.context.session, &name).cloned();
        let missing = || {
            let message = format!("schema \"{name}\" does not exist");
            SqlError::new(SqlState::INVALID_SCHEMA_NAME, message)
        };
        found.filter(|schema| schema.database != 0).ok_or_else(missing)
    }
}

fn change_member(role: &mut Role, group: u32, change: Change, notice: impl Fn(String), group_name: &str) {
    let is_member = role.member_of.contains(&group);
    match change {
        Change::Grant { with_option } => {
            if is_member && (!with_option || role.admin_of.contains(&group)) {
                notice(format!(
                    "role \"{}\" is already a member of role \"{group_name}\"",
                    role.name
                ));
            }
            if !is_member {
                role.member_of.push(group);
            }
            if with_option && !role.admin_of.contains(&group) {
                role.admin_of.push(group);
            }
        }
        Change::Revoke { option_only } => {
            if !is_member {
                notice(format!(
                    "role \"{}\" is not a member of role \"{group_name}\"",
                    role.name
                ));
            }
            role.admin_of.retain(|known| *known != group);
            if !option_only {
                role.member_of.retain(|known| *known != group);
            }
        }
    }
}

/// The roles and schemas of ALTER DEFAULT PRIVILEGES, and what it is about.
fn defaults_in(objects: &GrantObjects) -> Option<((Vec<&Ident>, Vec<ObjectName>), ObjectClass)> {
    let (schemas, class) = match objects {
        GrantObjects::AllTablesInSchema { schemas } => (schemas, ObjectClass::Table),
        GrantObjects::AllSequencesInSchema { schemas } => (schemas, ObjectClass::Sequence),
        GrantObjects::AllFunctionsInSchema { schemas } => (schemas, ObjectClass::Function),
        _ => return None,
    };
    Some((defaults::of_schemas(schemas)?, class))
}

/// The privileges a statement names, all of which an object of the class must have.
pub(super) fn privileges(written: &Written, class: ObjectClass) -> SqlResult<Privileges> {
    let actions = match written {
        Written::All { .. } => return Ok(class.all()),
        Written::Actions(actions) => actions,
    };
    let mut found = 0;
    for action in actions {
        let columns: Option<&Vec<Ident>> = match action {
            Action::Insert { columns }
            | Action::Select { columns }
            | Action::Update { columns }
            | Action::References { columns } => columns.as_ref(),
            _ => None,
        };
        if columns.is_some() {
            return Err(SqlError::unsupported("a privilege on columns").hint("Grant it on the table, or on a view."));
        }
        let name = action.to_string();
        let bit = acl::privilege(&name).ok_or_else(|| {
            let name = name.to_lowercase();
            SqlError::new(
                SqlState::SYNTAX_ERROR,
                format!("unrecognized privilege type \"{name}\""),
            )
        })?;
        if class.all() & bit == 0 {
            return Err(SqlError::new(
                SqlState::INVALID_GRANT_OPERATION,
                format!(
                    "invalid privilege type {name} for {}",
                    match class {
                        ObjectClass::Table => "relation",
                        other => other.word(),
                    }
                ),
            ));
        }
        found |= bit;
    }
    Ok(found)
}
