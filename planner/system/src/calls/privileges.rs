//! The functions about privileges: `pg_has_role`, `has_table_privilege` and its kin, `acldefault`.

use storage::Datum;

use super::{Calls, number, text};
use crate::builder::access;
use crate::catalog::{Acl, Column, Database, ObjectClass, Relation, RelationKind, Schema, acl};
use crate::signature::Described;
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState};

impl Calls<'_> {
    /// `pg_has_role([user,] role, privilege)`
    pub(super) fn has_role(&self, args: &[Datum]) -> SqlResult<Datum> {
        let (user, role) = match args {
            [user, role, _] => (self.role_at(user)?, self.role_at(role)?),
            [role, _] => (
                self.catalog.role(&self.session.current_user()).map(|role| role.id),
                self.role_at(role)?,
            ),
            _ => return Ok(Datum::Null),
        };
        let (Some(user), Some(role)) = (user, role) else {
            return Ok(Datum::Null);
        };
        let asks_membership =
            matches!(args.last(), Some(Datum::Text(asked)) if asked.to_uppercase().contains("MEMBER"));
        let has = match asks_membership {
            true => self.catalog.is_member(user, role),
            false => self.catalog.has_role(user, role),
        };
        Ok(Datum::Bool(has))
    }

    fn role_at(&self, datum: &Datum) -> SqlResult<Option<u32>> {
        match datum {
            Datum::Text(name) => match self.catalog.role(name) {
                Some(role) => Ok(Some(role.id)),
                None => Err(SqlError::new(
                    SqlState::UNDEFINED_OBJECT,
                    format!("role \"{name}\" does not exist"),
                )),
            },
            Datum::Oid(id) => Ok(self.catalog.roles.get(id).map(|role| role.id)),
            _ => Ok(None),
        }
    }

    /// `acldefault(class, owner)`
    pub(super) fn default_list(&self, args: &[Datum]) -> Datum {
        let class = match text(args, 0).as_deref() {
            Some("r") => ObjectClass::Table,
            Some("s") => ObjectClass::Sequence,
            Some("n") => ObjectClass::Schema,
            Some("d") => ObjectClass::Database,
            Some("f") => ObjectClass::Function,
            other => {
                return access(
                    self.catalog,
                    number(args, 1).and_then(|owner| fixed_list(other?, owner)).as_ref(),
                );
            }
        };
        let list = number(args, 1).map(|owner| Acl::default_of(class, owner));
        access(self.catalog, list.as_ref())
    }

    /// `has_table_privilege([user,] table, privileges)` and its kin.
    pub(super) fn has_privilege(&self, function: &str, args: &[Datum]) -> SqlResult<Datum> {
        let object_count = if function == "has_column_privilege" { 2 } else { 1 };
        let at = args.len().saturating_sub(object_count + 1);
        let role = match at {
            0 => Some(self.catalog.role_id(&self.session.current_user())),
            _ if text(args, 0).as_deref() == Some("public") => Some(acl::PUBLIC_ROLE),
            _ => self.role_at(&args[0])?,
        };
        let kind = function.trim_start_matches("has_").trim_end_matches("_privilege");
        let relation;
        let object = match kind {
            "table" | "sequence" | "column" | "any_column" => {
                relation = self.named_relation(args, at)?;
                // The catalogs are there for everybody to read.
                if relation.is_some_and(|relation| relation.kind == RelationKind::System) {
                    let wanted = wanted(args)?;
                    let role = role.unwrap_or(acl::PUBLIC_ROLE);
                    return Ok(Datum::Bool(
                        wanted.0 & acl::SELECT != 0 || self.catalog.is_superuser(role),
                    ));
                }
                if let (Some(table), Some(role), "column" | "any_column") = (relation, role, kind) {
                    return self.has_column_privilege(
                        table,
                        role,
                        (kind == "column").then(|| &args[at + 1]),
                        wanted(args)?,
                    );
                }
                relation.map(|relation| relation.guarded())
            }
            "schema" => self.schema_at(args, at)?.map(Schema::guarded),
            "database" => match text(args, at) {
                Some(name) => match self.catalog.database(&name) {
                    Some(database) => Some(database.guarded()),
                    None => {
                        let message = format!("database \"{name}\" does not exist");
                        return Err(SqlError::new(SqlState::INVALID_CATALOG_NAME, message));
                    }
                },
                None => {
                    let database = number(args, at).and_then(|id| self.catalog.databases.get(&id));
                    database.map(Database::guarded)
                }
            },
            "function" => {
                let id = match text(args, at) {
                    Some(name) => Some(types::reg::parse(oid::REGPROCEDURE, &name, self.session)?),
                    None => number(args, at),
                };
                match id.and_then(|id| Described::find(self.catalog, id)) {
                    Some(Described::BuiltIn(_)) => return Ok(Datum::Bool(true)),
                    Some(Described::Routine(routine)) => Some(routine.guarded()),
                    None => None,
                }
            }
            // Types, languages and the rest are for everybody.
            _ => return Ok(Datum::Bool(true)),
        };
        let (wanted, grantable) = wanted(args)?;
        Ok(match (role, object) {
            (Some(role), Some(object)) => {
                let (has, grants) = self.catalog.privileges(role, object);
                Datum::Bool(has & wanted != 0 || grants & grantable != 0)
            }
            _ => Datum::Null,
        })
    }

    /// Whether a role has privileges on a column, or on any; NULL for a number that is no column's.
    fn has_column_privilege(
        &self,
        table: &Relation,
        role: u32,
        column: Option<&Datum>,
        (wanted, grantable): (acl::Privileges, acl::Privileges),
    ) -> SqlResult<Datum> {
        let is_meant = |(at, own): &(u16, &Column)| match column {
            Some(Datum::Text(name)) => own.name == **name,
            Some(Datum::Int2(number)) => i32::from(*at) + 1 == i32::from(*number),
            _ => true,
        };
        let meant: Vec<u16> = table.live_columns().filter(is_meant).map(|(at, _)| at).collect();
        match column {
            Some(Datum::Text(name)) if meant.is_empty() => {
                return Err(SqlError::new(
                    SqlState::UNDEFINED_COLUMN,
                    format!("column \"{name}\" of relation \"{}\" does not exist", table.name),
                ));
            }
            Some(Datum::Int2(0..)) if meant.is_empty() => return Ok(Datum::Null),
            _ => {}
        }
        let lists = meant
            .into_iter()
            .filter_map(|at| table.guarded_column(at))
            .chain([table.guarded()]);
        Ok(Datum::Bool(
            lists
                .map(|object| self.catalog.privileges(role, object))
                .any(|(has, grants)| has & wanted != 0 || grants & grantable != 0),
        ))
    }

    fn schema_at(&self, args: &[Datum], position: usize) -> SqlResult<Option<&Schema>> {
        let Some(name) = text(args, position) else {
            return Ok(number(args, position).and_then(|id| self.catalog.schemas.get(&id)));
        };
        let found = self.catalog.schema_of(self.session, &name);
        found.map(Some).ok_or_else(|| {
            SqlError::new(
                SqlState::INVALID_SCHEMA_NAME,
                format!("schema \"{name}\" does not exist"),
            )
        })
    }
}

/// The list of a class of objects whose privileges cannot be changed here: columns, types, languages, tablespaces.
fn fixed_list(class: &str, owner: u32) -> Option<Acl> {
    let mut list = Acl::default();
    match class {
        "c" => {}
        "T" | "l" => {
            list.grant(acl::PUBLIC_ROLE, owner, acl::USAGE, 0);
            list.grant(owner, owner, acl::USAGE, 0);
        }
        "t" => list.grant(owner, owner, acl::CREATE, 0),
        _ => return None,
    }
    Some(list)
}

/// The privileges that the last argument names, and those it asks for WITH GRANT OPTION.
fn wanted(args: &[Datum]) -> SqlResult<(acl::Privileges, acl::Privileges)> {
    let (mut plain, mut grantable) = (0, 0);
    let written = text(args, args.len().saturating_sub(1)).unwrap_or_default();
    for one in written.split(',') {
        let name = one.trim().to_uppercase();
        let (name, place) = match name.strip_suffix(" WITH GRANT OPTION") {
            Some(name) => (name.to_owned(), &mut grantable),
            None => (name, &mut plain),
        };
        *place |= acl::privilege(&name).ok_or_else(|| {
            SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                format!("unrecognized privilege type: \"{}\"", one.trim()),
            )
        })?;
    }
    Ok((plain, grantable))
}
