//! Calls: the functions about objects that psql, drivers and tools ask the catalogs with (`pg_get_indexdef`,
//! `obj_description`, `has_table_privilege`, …).
//!
//! A function's overloads are told apart by how their arguments are held: a name is text, an OID is an OID. An object that
//! does not exist gives NULL where PostgreSQL gives NULL, and its error where it is named in text.

mod privileges;

use std::sync::Arc;

use storage::Datum;

use super::schema::part_oid;
use super::signature::{self, Described};
use super::{deparse, expression, partition, properties, query};
use crate::bind::{Binder, Purpose};
use crate::builder::maybe;
use crate::catalog::{Catalog, Index, Relation, RelationKind, Schema, UserTypeKind, acl};
use crate::eval::SessionView;
use crate::functions;
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState};

/// What a call may look at.
pub struct Calls<'a> {
    /// The catalog the statement sees.
    pub catalog: &'a Catalog,
    /// The session that asks.
    pub session: &'a dyn SessionView,
}

impl Calls<'_> {
    /// Answers a call; `None` if the function is not one about objects.
    ///
    /// # Errors
    /// What PostgreSQL raises for a named object that does not exist.
    pub fn call(&self, function: &str, args: &[Datum]) -> Option<SqlResult<Datum>> {
        Some(match function {
            "pg_get_constraintdef" => Ok(self.constraint_definition(args)),
            "pg_get_expr" => Ok(self.expression(args)),
            "pg_get_indexdef" => Ok(self.index_definition(args)),
            "pg_get_viewdef" => self.view_definition(args),
            "pg_get_serial_sequence" => self.serial_sequence(args),
            "pg_get_function_arguments" => Ok(self.function_text(args, |function, catalog, session| {
                function.arguments(catalog, session, true)
            })),
            "pg_get_function_identity_arguments" => Ok(self.function_text(args, |function, catalog, session| {
                function.arguments(catalog, session, false)
            })),
            "pg_get_function_result"
                if number(args, 0)
                    .and_then(|id| self.catalog.routines.get(&id))
                    .is_some_and(|routine| routine.traits.is_procedure) =>
            {
                Ok(Datum::Null)
            }
            "pg_get_function_result" => {
                Ok(self.function_text(args, |function, catalog, session| function.result(catalog, session)))
            }
            "pg_get_functiondef" => {
                Ok(self.function_text(args, |function, catalog, session| function.definition(catalog, session)))
            }
            "pg_get_function_sqlbody" => Ok(self.function_body(args)),
            "pg_get_function_arg_default" => Ok(self.argument_default(args)),
            "obj_description" => Ok(self.description(args)),
            "col_description" => Ok(self.column_description(args)),
            "shobj_description" => Ok(self.shared_description(args)),
            "pg_table_is_visible" => Ok(self.is_relation_visible(args)),
            "pg_type_is_visible" => Ok(self.is_type_visible(args)),
            "pg_function_is_visible" => {
                let function = number(args, 0).and_then(|id| Described::find(self.catalog, id));
                Ok(match function {
                    None => Datum::Null,
                    // Those of schema `cambium` are called by their whole name only.
                    Some(Described::BuiltIn(function)) => Datum::Bool(!function.name.starts_with("cambium.")),
                    Some(Described::Routine(routine)) => {
                        Datum::Bool(!signature::name(self.catalog, self.session, routine).contains('.'))
                    }
                })
            }
            "pg_operator_is_visible" => Ok(exists(number(args, 0).and_then(functions::operator_by_oid).is_some())),
            name if name.starts_with("pg_") && name.ends_with("_is_visible") => Ok(Datum::Bool(true)),
            "pg_relation_filenode" => Ok(self
                .relation_at(args, 0)
                .map_or(Datum::Null, |relation| Datum::Oid(relation.id))),
            "pg_relation_is_updatable" => Ok(self.updatable_events(args)),
            "pg_column_is_updatable" => Ok(self.is_column_updatable(args)),
            "pg_relation_is_publishable" => Ok(Datum::Bool(false)),
            "row_security_active" => self.named_relation(args, 0).map(|table| {
                Datum::Bool(
                    table.is_some_and(|table| self.catalog.has_row_security(self.session.current_user_oid(), table)),
                )
            }),
            "pg_get_triggerdef" => {
                Ok(maybe(number(args, 0).and_then(|id| {
                    super::triggers::definition(self.catalog, self.session, id, flag(args, 1))
                })))
            }
            "pg_get_replica_identity_index" => Ok(self.primary_index(args)),
            "pg_index_has_property" => Ok(self
                .index_at(args)
                .map_or(Datum::Null, |(_, index)| properties::of_index(index, &last_text(args)))),
            "pg_indexam_has_property" => Ok(properties::of_method(number(args, 0), &last_text(args))),
            "pg_index_column_has_property" => Ok(match (self.index_at(args), number(args, 1)) {
                (Some((_, index)), Some(column)) => properties::of_column(index, column as usize, &last_text(args)),
                _ => Datum::Null,
            }),
            "pg_describe_object" => properties::describe(
                self.catalog,
                self.session,
                [0, 1, 2].map(|at| number(args, at).unwrap_or(0)),
            ),
            "pg_partition_root" => Ok(partition::root(self.catalog, number(args, 0))),
            "pg_get_partkeydef" => Ok(partition::key_definition(self.catalog, self.session, number(args, 0))),
            "pg_get_partition_constraintdef" => Ok(partition::constraint_definition(
                self.catalog,
                self.session,
                number(args, 0),
            )),
            // There are no rules and statistics objects to describe.
            "pg_get_ruledef"
            | "pg_get_statisticsobjdef"
            | "pg_get_statisticsobjdef_columns"
            | "pg_get_statisticsobjdef_expressions" => Ok(Datum::Null),
            // The two tablespaces that exist are in the data directory.
            "pg_tablespace_location" => Ok(Datum::text("")),
            "pg_my_temp_schema" => Ok(Datum::Oid(
                self.catalog
                    .temporary_schema(self.session)
                    .map_or(0, |schema| schema.id),
            )),
            "pg_is_other_temp_schema" => {
                let schema = number(args, 0).and_then(|id| self.catalog.schemas.get(&id));
                let owner = schema.and_then(Schema::temporary_session);
                Ok(Datum::Bool(
                    owner.is_some_and(|owner| owner != self.session.backend_pid()),
                ))
            }
            "pg_sequence_last_value" => self.sequence_value(args),
            "acldefault" => Ok(self.default_list(args)),
            "pg_has_role" => self.has_role(args),
            name if name.starts_with("has_") && name.ends_with("_privilege") => self.has_privilege(name, args),
            _ => return None,
        })
    }

    fn function_text(
        &self,
        args: &[Datum],
        describe: impl Fn(&Described<'_>, &Catalog, &dyn SessionView) -> String,
    ) -> Datum {
        let function = number(args, 0).and_then(|id| Described::find(self.catalog, id));
        function.map_or(Datum::Null, |function| {
            Datum::text(describe(&function, self.catalog, self.session))
        })
    }

    /// The body without quotes of a function that was written so.
    fn function_body(&self, args: &[Datum]) -> Datum {
        let routine = number(args, 0).and_then(|id| self.catalog.routines.get(&id));
        maybe(routine.and_then(|routine| signature::sql_body(self.catalog, self.session, routine)))
    }

    fn argument_default(&self, args: &[Datum]) -> Datum {
        let routine = number(args, 0).and_then(|id| self.catalog.routines.get(&id));
        let number = match args.get(1) {
            Some(Datum::Int4(number)) => usize::try_from(*number - 1).ok(),
            _ => None,
        };
        let argument = routine.zip(number).and_then(|(routine, at)| routine.args.get(at));
        let default = argument.and_then(|argument| Some((argument, argument.default.as_ref()?)));
        default.map_or(Datum::Null, |(argument, text)| {
            Datum::text(expression::default(
                self.catalog,
                self.session,
                text,
                argument.ty,
                false,
            ))
        })
    }

    fn relation_at(&self, args: &[Datum], position: usize) -> Option<&Arc<Relation>> {
        self.catalog.relations.get(&number(args, position)?)
    }

    fn index_at(&self, args: &[Datum]) -> Option<(&Arc<Relation>, &Index)> {
        self.catalog.index_by_id(number(args, 0)?)
    }

    fn constraint_definition(&self, args: &[Datum]) -> Datum {
        let Some(id) = number(args, 0) else { return Datum::Null };
        let is_pretty = flag(args, 1);
        let found = self.catalog.relations.values().find_map(|relation| {
            relation
                .constraints
                .iter()
                .find(|constraint| constraint.id == id)
                .map(|constraint| (relation, constraint))
        });
        found.map_or_else(
            || self.domain_constraint(id, is_pretty),
            |(relation, constraint)| {
                Datum::text(deparse::constraint(
                    self.catalog,
                    self.session,
                    relation,
                    constraint,
                    is_pretty,
                ))
            },
        )
    }

    fn domain_constraint(&self, id: u32, is_pretty: bool) -> Datum {
        let domains = self.catalog.types.values().filter_map(|user| match &user.kind {
            UserTypeKind::Domain(domain) => Some((user.id, domain)),
            UserTypeKind::Enum { .. } => None,
        });
        let mut checks = domains.flat_map(|(user, domain)| {
            let checks = domain.checks.iter().zip(0..);
            checks.map(move |(check, position)| (part_oid(user, position), (domain.base, check)))
        });
        let found = checks.find(|(oid, _)| *oid == id);
        if found.is_none() {
            return self.closed_column(id);
        }
        found.map_or(Datum::Null, |(_, (base, check))| {
            let text = expression::over_value(self.catalog, self.session, base, &check.expression, is_pretty);
            let validity = if check.is_unproven { " NOT VALID" } else { "" };
            Datum::text(format!("CHECK ({text}){validity}"))
        })
    }

    /// Whether the search path finds a type by its name. An array type is where its elements' is.
    fn is_type_visible(&self, args: &[Datum]) -> Datum {
        let Some(id) = number(args, 0) else { return Datum::Null };
        let id = types::element_of(id).unwrap_or(id);
        match self.catalog.types.get(&id) {
            Some(user) => {
                let found = self.catalog.user_type(self.session, None, &user.name);
                Datum::Bool(found.is_some_and(|found| found.id == id))
            }
            None if types::info(id).is_some() => Datum::Bool(true),
            None => self.is_relation_visible(&[Datum::Oid(id)]),
        }
    }

    /// A closed column as the constraint that closes it (see [`Relation::closed_columns`]).
    fn closed_column(&self, id: u32) -> Datum {
        let mut columns = self.catalog.relations.values().flat_map(|relation| {
            let closed = relation.closed_columns();
            closed.map(move |(at, _)| (part_oid(relation.id, at), &relation.columns[usize::from(at)]))
        });
        let found = columns.find(|(oid, _)| *oid == id);
        found.map_or(Datum::Null, |(_, column)| {
            let name = deparse::quote_ident(&column.name);
            Datum::text(format!("CHECK (cambium.is_known({name})) NOT VALID"))
        })
    }

    /// `pg_get_expr(text, table [, pretty])`: catalogs hold expressions as text, which is written again for readers.
    fn expression(&self, args: &[Datum]) -> Datum {
        let Some(expression) = text(args, 0) else {
            return Datum::Null;
        };
        let table = self
            .relation_at(args, 1)
            .filter(|_| flag(args, 2) && !expression.starts_with("nextval("));
        Datum::text(match table {
            Some(table) => expression::over(self.catalog, self.session, table, &expression, Purpose::Using, true),
            None => expression.to_string(),
        })
    }

    fn index_definition(&self, args: &[Datum]) -> Datum {
        let Some((relation, index)) = self.index_at(args) else {
            return Datum::Null;
        };
        match args.get(1) {
            Some(Datum::Int4(column)) if *column > 0 => {
                let column = *column as usize - 1;
                match index.include.get(column.wrapping_sub(index.keys.len())) {
                    Some(included) => Datum::text(deparse::quote_ident(&relation.columns[*included as usize].name)),
                    None => Datum::text(deparse::index_key(
                        self.catalog,
                        self.session,
                        relation,
                        index,
                        column,
                        flag(args, 2),
                    )),
                }
            }
            _ => Datum::text(deparse::index(
                self.catalog,
                self.session,
                relation,
                index,
                flag(args, 2),
            )),
        }
    }

    fn view_definition(&self, args: &[Datum]) -> SqlResult<Datum> {
        let relation = self.named_relation(args, 0)?;
        let is_pretty = !matches!(args.get(1), None | Some(Datum::Bool(false)));
        let text = relation.and_then(|view| query::of_view(self.catalog, self.session, view, is_pretty));
        Ok(text.map_or(Datum::Null, |text| Datum::text(format!("{text};"))))
    }

    fn serial_sequence(&self, args: &[Datum]) -> SqlResult<Datum> {
        let Some(table) = self.named_relation(args, 0)? else {
            return Ok(Datum::Null);
        };
        let column = text(args, 1).unwrap_or_default();
        let position = table
            .live_columns()
            .find(|(_, candidate)| *candidate.name == *column)
            .map(|(position, _)| position);
        let position = position.ok_or_else(|| {
            SqlError::new(
                SqlState::UNDEFINED_COLUMN,
                format!("column \"{column}\" of relation \"{}\" does not exist", table.name),
            )
        })?;
        let owned = |relation: &&Arc<Relation>| {
            relation
                .sequence
                .as_ref()
                .is_some_and(|sequence| sequence.owned_by == Some((table.id, position)))
        };
        let sequence = self.catalog.relations.values().find(owned);
        Ok(sequence.map_or(Datum::Null, |sequence| {
            let schema = self
                .catalog
                .schemas
                .get(&sequence.schema)
                .map_or_else(String::new, |schema| schema.name.clone());
            Datum::text(format!(
                "{}.{}",
                deparse::quote_ident(&schema),
                deparse::quote_ident(&sequence.name)
            ))
        }))
    }

    fn description(&self, args: &[Datum]) -> Datum {
        let Some(id) = number(args, 0) else { return Datum::Null };
        let class = text(args, 1);
        let in_class = |name: &str| class.as_deref().is_none_or(|class| class == name);
        let of_schema = || self.catalog.schemas.get(&id).and_then(|schema| schema.comment.as_ref());
        let of_relation = || {
            let relation = self
                .catalog
                .relations
                .get(&id)
                .and_then(|relation| relation.comment.as_ref());
            relation.or_else(|| self.index_at(args).and_then(|(_, index)| index.comment.as_ref()))
        };
        let of_constraint = || {
            let mut constraints = self
                .catalog
                .relations
                .values()
                .flat_map(|relation| &relation.constraints);
            constraints
                .find(|constraint| constraint.id == id)
                .and_then(|constraint| constraint.comment.as_ref())
        };
        let of_routine = || self.catalog.routines.get(&id)?.comment.as_ref();
        let of_type = || self.catalog.types.get(&id)?.comment.as_ref();
        let of_extension = || {
            if let Some(installed) = self.catalog.extension_by_id(id) {
                return installed.comment.as_ref();
            }

            self.catalog
                .schemas
                .values()
                .find(|home| home.vector_extension == Some(id))?
                .vector_comment
                .as_ref()
        };
        let of_part = || {
            self.catalog.relations.values().find_map(|table| {
                let trigger = table
                    .triggers
                    .own
                    .iter()
                    .find(|own| own.id == id && in_class("pg_trigger"))
                    .map(|own| &own.comment);
                trigger
                    .or_else(|| {
                        table
                            .row_security
                            .policies
                            .iter()
                            .find(|own| own.id == id && in_class("pg_policy"))
                            .map(|own| &own.comment)
                    })?
                    .as_ref()
            })
        };
        let found = None
            .or_else(|| of_extension().filter(|_| in_class("pg_extension")))
            .or_else(|| of_routine().filter(|_| in_class("pg_proc")))
            .or_else(|| of_type().filter(|_| in_class("pg_type")))
            .or_else(|| of_relation().filter(|_| in_class("pg_class")))
            .or_else(|| of_schema().filter(|_| in_class("pg_namespace")))
            .or_else(|| of_constraint().filter(|_| in_class("pg_constraint")))
            .or_else(|| (in_class("pg_trigger") || in_class("pg_policy")).then(of_part)?);
        found.map_or(Datum::Null, |comment| Datum::text(comment.as_str()))
    }

    fn column_description(&self, args: &[Datum]) -> Datum {
        let column = match args.get(1) {
            Some(Datum::Int4(column)) => usize::try_from(*column - 1).ok(),
            _ => None,
        };
        let column = self
            .relation_at(args, 0)
            .and_then(|relation| relation.columns.get(column?));
        column
            .and_then(|column| column.comment.as_deref())
            .map_or(Datum::Null, Datum::text)
    }

    fn shared_description(&self, args: &[Datum]) -> Datum {
        let comment = number(args, 0).and_then(|id| match text(args, 1).as_deref() {
            Some("pg_database") => self.catalog.databases.get(&id)?.comment.as_deref(),
            Some("pg_authid") => self.catalog.roles.get(&id)?.comment.as_deref(),
            Some(_) | None => None,
        });
        comment.map_or(Datum::Null, Datum::text)
    }

    fn is_relation_visible(&self, args: &[Datum]) -> Datum {
        let Some(id) = number(args, 0) else { return Datum::Null };
        if let Some(relation) = self.catalog.relations.get(&id) {
            let found = self.catalog.relation(self.session, None, &relation.name);
            return Datum::Bool(found.is_some_and(|found| found.id == id));
        }
        match self.index_at(args) {
            Some((_, index)) => {
                let found = self.catalog.index(self.session, None, &index.name);
                Datum::Bool(found.is_some_and(|(_, found)| found.id == id))
            }
            None => Datum::Null,
        }
    }

    /// Bits as PostgreSQL counts them: 4 update, 8 insert, 16 delete.
    fn updatable_events(&self, args: &[Datum]) -> Datum {
        let relation = self.relation_at(args, 0);
        Datum::Int4(relation.map_or(0, |relation| updatable_events(self.catalog, self.session, relation)))
    }

    fn is_column_updatable(&self, args: &[Datum]) -> Datum {
        let number = match args.get(1) {
            Some(Datum::Int2(number)) => usize::try_from(*number).unwrap_or(0),
            _ => 0,
        };
        let columns = self
            .relation_at(args, 0)
            .map(|relation| updatable_columns(self.catalog, self.session, relation));
        let at = number.checked_sub(1);
        Datum::Bool(columns.is_some_and(|columns| at.and_then(|at| columns.get(at)) == Some(&true)))
    }

    fn sequence_value(&self, args: &[Datum]) -> SqlResult<Datum> {
        let Some(relation) = self.relation_at(args, 0) else {
            return Ok(Datum::Null);
        };
        let role = self.session.current_user_oid();
        match self.catalog.may(role, relation.guarded(), acl::SELECT | acl::USAGE) {
            true => last_value(self.session, relation),
            false => Err(acl::denied("sequence", &relation.name)),
        }
    }

    fn primary_index(&self, args: &[Datum]) -> Datum {
        let index = self.relation_at(args, 0).and_then(|relation| relation.primary_key());
        index.map_or(Datum::Null, |index| Datum::Oid(index.id))
    }

    /// A relation named in text (42P01 if there is none) or by OID.
    fn named_relation(&self, args: &[Datum], position: usize) -> SqlResult<Option<&Arc<Relation>>> {
        let Some(name) = text(args, position) else {
            return Ok(self.relation_at(args, position));
        };
        let found = self
            .session
            .object_oid(oid::REGCLASS, &name)
            .and_then(|id| self.catalog.relations.get(&id));
        found
            .map(Some)
            .ok_or_else(|| SqlError::new(SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist")))
    }
}

fn number(args: &[Datum], position: usize) -> Option<u32> {
    match args.get(position)? {
        Datum::Oid(id) => Some(*id),
        Datum::Int4(id) => u32::try_from(*id).ok(),
        _ => None,
    }
}

fn text(args: &[Datum], position: usize) -> Option<Arc<str>> {
    match args.get(position)? {
        Datum::Text(text) => Some(text.clone()),
        _ => None,
    }
}

fn last_text(args: &[Datum]) -> String {
    text(args, args.len().saturating_sub(1))
        .unwrap_or_default()
        .to_ascii_lowercase()
}

fn flag(args: &[Datum], position: usize) -> bool {
    matches!(args.get(position), Some(Datum::Bool(true)))
}

/// True for what exists, NULL for what does not.
fn exists(exists: bool) -> Datum {
    if exists { Datum::Bool(true) } else { Datum::Null }
}

/// The value that a sequence gave last; NULL if it has given none.
pub(super) fn last_value(session: &dyn SessionView, sequence: &Relation) -> SqlResult<Datum> {
    let rows = session.catalog_rows("sequence row", &[Datum::Oid(sequence.id)])?;
    Ok(match rows.first().map(Vec::as_slice) {
        Some([last, _, Datum::Bool(true)]) => last.clone(),
        _ => Datum::Null,
    })
}

/// Which columns of a relation can be written, by attnum - 1.
pub(super) fn updatable_columns(catalog: &Catalog, session: &dyn SessionView, relation: &Relation) -> Vec<bool> {
    match relation.kind {
        RelationKind::Table => vec![true; relation.columns.len()],
        RelationKind::View => {
            let view = catalog.relations.get(&relation.id);
            match view.map(|view| Binder::new(catalog, session, &[]).updatability(view)) {
                Some(Ok(Ok(columns))) => columns,
                Some(Ok(Err(_)) | Err(_)) | None => Vec::new(),
            }
        }
        RelationKind::Sequence | RelationKind::Composite | RelationKind::System => Vec::new(),
    }
}

/// What can be done to the rows of a relation: bits as PostgreSQL counts them.
pub(super) fn updatable_events(catalog: &Catalog, session: &dyn SessionView, relation: &Relation) -> i32 {
    const UPDATE: i32 = 4;
    const INSERT: i32 = 8;
    const DELETE: i32 = 16;
    let columns = updatable_columns(catalog, session, relation);
    match (columns.is_empty(), columns.contains(&true)) {
        (true, _) if relation.kind != RelationKind::Table => 0,
        (false, false) => DELETE,
        _ => UPDATE | INSERT | DELETE,
    }
}
