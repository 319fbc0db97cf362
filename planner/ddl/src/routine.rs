//! CREATE, ALTER and DROP of functions and procedures.

use std::sync::Arc;

use sqlparser::ast::{DataType, ObjectName};

use super::Ddl;
use super::dependents::Dependent;
use super::names::{fold, ident_position};
use crate::bind::{Binder, Purpose, Site};
use crate::catalog::acl::ObjectClass;
use crate::catalog::registry::Object;
use crate::catalog::{ArgMode, Catalog, Language, Relation, Routine, RoutineArg, RoutineBody, acl};
use crate::parse::ddl::{
    AlterFunction, ArgumentMode, CreateFunction, DropFunction, FunctionArgument, FunctionBody, FunctionChange,
    FunctionName, FunctionResult, LIKE_COLUMN, RoutineClass,
};
use crate::parse::plpgsql::TypeName;
use crate::types::function::Function;
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState, Type, parse, stored};
use planner_binder::deparse::signature;
use planner_executor::routine::{check_statements, compile};

impl Ddl<'_> {
    /// CREATE [OR REPLACE] FUNCTION or PROCEDURE
    pub(super) async fn create_function(&self, create: &CreateFunction) -> SqlResult<()> {
        let language = language_of(create)?;
        let mut routine = self.new_routine(&create.name, self.body(create.body.as_ref())?)?;
        routine.args = self.arguments(&create.arguments)?;
        (routine.traits.language, routine.traits.is_procedure) = (language, create.is_procedure);
        self.set_result(&mut routine, create.result.as_ref())?;
        self.set_options(&mut routine, &create.options)?;
        check_types(&routine)?;

        let mut routine = self.in_place_of_known(routine, create.or_replace).await?;
        if self.context.session.setting("check_function_bodies").as_deref() != Some("off") {
            self.check_body(&routine)?;
        }
        if let RoutineBody::Return(text) = &routine.body {
            routine.body = RoutineBody::Return(self.resolved(text, Site::Return(&routine)));
        }
        self.put_routine(routine)
    }

    /// A function without arguments, result or OID.
    pub(super) fn new_routine(&self, name: &ObjectName, body: RoutineBody) -> SqlResult<Routine> {
        let (schema, name) = self.target(name)?;
        Ok(Routine {
            id: 0,
            schema: schema.id,
            name,
            owner: self.owner(),
            args: Vec::new(),
            returns: Type::VOID,
            is_set: false,
            volatility: 'v',
            strict: false,
            parallel: 'u',
            body,
            acl: self.initial_acl(ObjectClass::Function, self.owner(), schema.id),
            comment: None,
            traits: Default::default(),
        })
    }

    /// Gives a new routine its OID: that of the one it replaces, if there is one.
    pub(super) async fn in_place_of_known(&self, routine: Routine, or_replace: bool) -> SqlResult<Routine> {
        let is_it = |known: &&Arc<Routine>| {
            known.schema == routine.schema && known.name == routine.name && known.input_types() == routine.input_types()
        };
        match self.catalog().routines.values().find(is_it) {
            Some(known) if or_replace => {
                self.check_routine_owner(known)?;
                self.replacing(known, routine)
            }
            Some(_) => Err(SqlError::new(
                SqlState::DUPLICATE_FUNCTION,
                format!("function \"{}\" already exists with same argument types", routine.name),
            )),
            None => Ok(Routine {
                id: self.allocate_oid().await?,
                ..routine
            }),
        }
    }

    pub(super) fn put_routine(&self, routine: Routine) -> SqlResult<()> {
        if self.catalog().routines.contains_key(&routine.id) {
            // What was compiled with the old body is compiled again.
            for relation in self.users_of_routine(&routine)?.iter().filter_map(Dependent::host) {
                self.put_remark(relation)?;
            }
        }
        self.put(Object::Routine(routine))
    }

    fn check_routine_owner(&self, routine: &Routine) -> SqlResult<()> {
        self.check_owned(routine.owner, routine.word(), &routine.name)
    }

    fn body(&self, written: Option<&FunctionBody>) -> SqlResult<RoutineBody> {
        let qualified = |statement| stored::qualified_statement(self.catalog(), &*self.context.session, statement);
        match written {
            Some(FunctionBody::Return(expression)) => Ok(RoutineBody::Return(parse::print(expression))),
            Some(FunctionBody::Text(text)) => Ok(RoutineBody::Statements(text.clone())),
            Some(FunctionBody::Atomic(statements)) => {
                Ok(RoutineBody::Atomic(statements.iter().map(qualified).collect()))
            }
            None => Err(SqlError::new(
                SqlState::INVALID_FUNCTION_DEFINITION,
                "no function body specified",
            )),
        }
    }

    pub(super) fn arguments(&self, written: &[FunctionArgument]) -> SqlResult<Vec<RoutineArg>> {
        let refuse = |message: &str| Err(SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, message));
        let mut args: Vec<RoutineArg> = Vec::with_capacity(written.len());
        for arg in written {
            let mode = match arg.mode {
                ArgumentMode::In => ArgMode::In,
                ArgumentMode::Out => ArgMode::Out,
                ArgumentMode::InOut => ArgMode::InOut,
                ArgumentMode::Variadic => ArgMode::Variadic,
            };
            let name = arg.name.as_ref().map(fold);
            let is_taken = |known: &RoutineArg| {
                known.name == name
                    && ((known.mode.is_input() && mode.is_input()) || (known.mode.is_output() && mode.is_output()))
            };
            if let Some(name) = &name
                && args.iter().any(is_taken)
            {
                return refuse(&format!("parameter name \"{name}\" used more than once"));
            }
            if args.iter().any(|known| known.mode == ArgMode::Variadic) && mode.is_input() {
                return refuse("VARIADIC parameter must be the last input parameter");
            }
            if mode.is_input() && arg.default.is_none() && args.iter().any(|known| known.default.is_some()) {
                return refuse("input parameters after one with a default value must also have defaults");
            }
            if !mode.is_input() && arg.default.is_some() {
                return refuse("only input parameters can have default values");
            }
            let (ty, of_domain) = self.routine_type(&arg.data_type)?;
            if mode == ArgMode::Variadic
                && types::element_of(ty.oid).is_none()
                && ![oid::ANYARRAY, oid::ANYCOMPATIBLEARRAY, oid::ANY].contains(&ty.oid)
            {
                return refuse("VARIADIC parameter must be an array");
            }
            let default = arg.default.as_ref().map(|default| self.default_text(default, ty));
            if let Some(text) = &default {
                let (catalog, session) = (self.catalog(), &*self.context.session);
                let nothing = Relation::system_placeholder();
                stored::expression_over(catalog, session, &nothing, text, Purpose::Default, Some(ty))?;
            }
            args.push(RoutineArg {
                name,
                ty,
                mode,
                default,
                of_domain,
            });
        }
        Ok(args)
    }

    /// Sets the result's type, and whether it is a set; columns of RETURNS TABLE join the arguments.
    fn set_result(&self, routine: &mut Routine, written: Option<&FunctionResult>) -> SqlResult<()> {
        let refuse = |message: String| Err(SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, message));
        if let Some(FunctionResult::Table(columns)) = written {
            if routine.args.iter().any(|arg| arg.mode.is_output()) {
                return refuse("OUT and INOUT arguments aren't allowed in TABLE functions".into());
            }
            for (name, data_type) in columns {
                let (ty, of_domain) = self.routine_type(data_type)?;
                routine.args.push(RoutineArg {
                    name: Some(fold(name)),
                    ty,
                    mode: ArgMode::Table,
                    default: None,
                    of_domain,
                });
            }
        }
        let outputs: Vec<_> = routine
            .args
            .iter()
            .filter(|arg| arg.mode.is_output())
            .map(|arg| (arg.ty, arg.of_domain))
            .collect();
        let of_outputs = match (outputs.as_slice(), routine.traits.is_procedure) {
            ([], true) => Some((Type::VOID, None)),
            ([], false) => None,
            ([one], false) => Some(*one),
            _ => Some((Type::RECORD, None)),
        };
        let declared = match written {
            Some(_) if routine.traits.is_procedure => {
                return Err(SqlError::new(
                    SqlState::SYNTAX_ERROR,
                    "syntax error at or near \"RETURNS\"",
                ));
            }
            None | Some(FunctionResult::Table(_)) => None,
            Some(FunctionResult::Value(ty) | FunctionResult::SetOf(ty)) => Some(self.routine_type(ty)?),
        };
        routine.is_set = matches!(written, Some(FunctionResult::Table(_) | FunctionResult::SetOf(_)));
        (routine.returns, routine.traits.result_domain) = match (declared, of_outputs) {
            (Some(declared), Some(outputs)) if declared != outputs => {
                return refuse(format!(
                    "function result type must be {} because of OUT parameters",
                    signature::type_name(&*self.context.session, outputs.0)
                ));
            }
            (Some(ty), _) | (None, Some(ty)) => ty,
            (None, None) => return refuse("function result type must be specified".into()),
        };
        Ok(())
    }

    /// A type without its modifier, which functions ignore, and the domain that is named.
    pub(super) fn routine_type(&self, data_type: &DataType) -> SqlResult<(Type, Option<u32>)> {
        if let DataType::Custom(name, modifiers) = data_type
            && *modifiers == [LIKE_COLUMN]
            && let Some((last, table @ [_, ..])) = name.0.split_last()
        {
            let table = self.find(&ObjectName(table.to_vec()))?;
            let at = super::alter_table::column_at(table, last.as_ident().expect("read as a name"))?;
            let column = &table.columns[usize::from(at)];
            let shown = signature::type_name(&*self.context.session, column.domain.map_or(column.ty, Type::new));
            self.notice(
                SqlState::SUCCESSFUL_COMPLETION,
                format!("type reference {name}%TYPE converted to {shown}"),
            );
            return Ok((Type::new(column.ty.oid), column.domain));
        }
        let binder = Binder::new(self.catalog(), &*self.context.session, &[]);
        Ok((Type::new(binder.type_of(data_type)?.oid), binder.domain_of(data_type)))
    }

    /// OR REPLACE changes what a function does, not what its callers were bound to.
    fn replacing(&self, known: &Routine, new: Routine) -> SqlResult<Routine> {
        let refuse = |message: String| {
            let call = signature::signature(self.catalog(), &*self.context.session, known);
            Err(SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, message)
                .hint(format!("Use DROP {} {call} first.", known.word().to_uppercase())))
        };
        if known.word() != new.word() {
            let article = if known.aggregate().is_some() {
                "an aggregate function"
            } else {
                &format!("a {}", known.word())
            };
            return Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, "cannot change routine kind")
                .detail(format!("\"{}\" is {article}.", known.name)));
        }
        if known.declared_result() != new.declared_result() || known.is_set != new.is_set {
            return refuse("cannot change return type of existing function".into());
        }
        if known.returns == Type::RECORD && known.columns() != new.columns() {
            return refuse("cannot change return type of existing function".into())
                .map_err(|error: SqlError| error.detail("Row type defined by OUT parameters is different."));
        }
        for (old, new) in known.inputs().zip(new.inputs()) {
            if let Some(name) = old.name.as_ref().filter(|_| old.name != new.name) {
                return refuse(format!("cannot change name of input parameter \"{name}\""));
            }
            if old.default.is_some() && new.default.is_none() {
                return refuse("cannot remove parameter defaults from existing function".into());
            }
        }
        Ok(Routine {
            id: known.id,
            owner: known.owner,
            acl: known.acl.clone(),
            comment: known.comment.clone(),
            ..new
        })
    }

    /// Compiles or binds a body to find what is wrong with it; errors point into the statement, where it has the body as it is.
    fn check_body(&self, routine: &Routine) -> SqlResult<()> {
        let origin = self
            .statement
            .text
            .find(routine.source())
            .filter(|_| !routine.source().is_empty());
        let origin = origin.map(|at| self.statement.offset + self.statement.text[..at].chars().count() as u32);
        if routine.traits.language == Language::Plpgsql {
            let program = compile(routine).map_err(|error| match origin {
                Some(origin) => error.shifted(origin),
                None => error.in_internal(routine.source(), 0),
            })?;
            return program.variables.iter().try_for_each(|variable| match &variable.ty {
                TypeName::Named(data_type) => self
                    .column_type(data_type)
                    .map(drop)
                    .map_err(|error| error.with_position(|_| None)),
                _ => Ok(()),
            });
        }
        if routine.inputs().any(|arg| is_generic(arg.ty.oid)) {
            return Ok(());
        }
        // It may call itself.
        let mut catalog = Catalog::clone(self.catalog());
        if !catalog.routines.contains_key(&routine.id) {
            catalog.add_routine(routine.clone());
        }
        check_statements(&catalog, &*self.context.session, routine, origin).map_err(|error| {
            match error.fields().position {
                Some(_) => error,
                None => error.context(|| format!("SQL function \"{}\"", routine.name)),
            }
        })
    }

    /// The function a statement names.
    pub(super) fn find_routine(&self, named: &FunctionName) -> SqlResult<Arc<Routine>> {
        let (schema, name) = self.split(&named.name)?;
        let session = &*self.context.session;
        if let Some(schema) = &schema
            && self.catalog().schema_of(session, schema).is_none()
        {
            let message = format!("schema \"{schema}\" does not exist");
            return Err(SqlError::new(SqlState::INVALID_SCHEMA_NAME, message));
        }
        let mut found = self.catalog().routines_named(session, schema.as_deref(), &name);
        let shown = schema.map_or_else(|| name.clone(), |schema| format!("{schema}.{name}"));
        let word = match named.class {
            RoutineClass::Procedure => "procedure",
            RoutineClass::Aggregate => "aggregate",
            RoutineClass::Function | RoutineClass::Routine => "function",
        };
        let routine_of = |function: &Function| self.catalog().routines[&function.oid].clone();
        let (called, missing) = match &named.input_types {
            None => {
                found.retain(|function| {
                    named.class == RoutineClass::Routine
                        || routine_of(function).traits.is_procedure == (named.class == RoutineClass::Procedure)
                });
                (shown.clone(), format!("could not find a {word} named \"{shown}\""))
            }
            Some(written) => {
                let types: Vec<Type> = written
                    .iter()
                    .map(|ty| Ok(self.routine_type(ty)?.0))
                    .collect::<SqlResult<_>>()?;
                let oids: Vec<u32> = types.iter().map(|ty| ty.oid).collect();
                found.retain(|function| function.args == oids || routine_of(function).input_types() == oids);
                let types: Vec<String> = types.iter().map(|ty| signature::type_name(session, *ty)).collect();
                let called = format!("{shown}({})", types.join(", "));
                (called.clone(), format!("{word} {called} does not exist"))
            }
        };
        if found.len() > 1 && named.input_types.is_none() {
            let error = SqlError::new(
                SqlState::AMBIGUOUS_FUNCTION,
                format!("{word} name \"{shown}\" is not unique"),
            );
            return Err(error.hint(format!("Specify the argument list to select the {word} unambiguously.")));
        }
        // The schema that is looked into first.
        let routine = routine_of(
            found
                .first()
                .ok_or_else(|| SqlError::new(SqlState::UNDEFINED_FUNCTION, missing))?,
        );
        let problem = match (named.class, routine.word()) {
            (RoutineClass::Function, "procedure") => format!("{called} is not a function"),
            (RoutineClass::Procedure, "function" | "aggregate") => format!("{called} is not a procedure"),
            (RoutineClass::Aggregate, "function" | "procedure") => format!("function {called} is not an aggregate"),
            _ => return Ok(routine),
        };
        Err(SqlError::new(SqlState::WRONG_OBJECT_TYPE, problem))
    }

    /// DROP FUNCTION
    pub(super) async fn drop_functions(&self, drop: &DropFunction) -> SqlResult<()> {
        let mut doomed = Vec::new();
        for named in &drop.functions {
            let routine = match self.find_routine(named) {
                Err(error)
                    if drop.if_exists
                        && matches!(
                            error.code(),
                            SqlState::UNDEFINED_FUNCTION | SqlState::INVALID_SCHEMA_NAME | SqlState::UNDEFINED_OBJECT
                        ) =>
                {
                    let message = error
                        .fields()
                        .message
                        .replace("could not find a ", "")
                        .replace(" named \"", " ");
                    let message = match named.input_types {
                        Some(_) => message,
                        None => format!("{}() does not exist", message.trim_end_matches('"')),
                    };
                    self.notice(SqlState::SUCCESSFUL_COMPLETION, format!("{message}, skipping"));
                    continue;
                }
                found => found?,
            };
            if named.class == RoutineClass::Function && routine.aggregate().is_some() {
                let error = SqlError::new(
                    SqlState::WRONG_OBJECT_TYPE,
                    format!("\"{}\" is an aggregate function", routine.name),
                );
                return Err(error.hint("Use DROP AGGREGATE to drop aggregate functions."));
            }
            if !self.owns_schema(routine.schema) {
                self.check_routine_owner(&routine)?;
            }
            doomed.push(Dependent::Routine(routine));
        }
        self.drop_all(doomed, drop.cascade).await?;
        Ok(())
    }

    pub(super) fn describe_routine(&self, routine: &Routine) -> String {
        let call = signature::signature(self.catalog(), &*self.context.session, routine);
        format!("function {call}")
    }

    /// The objects whose definitions call a function.
    pub(super) fn users_of_routine(&self, routine: &Routine) -> SqlResult<Vec<Dependent>> {
        let mut users = self.definitions_with(|text| stored::calls(text, routine.id))?;
        users.extend(self.all_parts_where(|_, trigger| trigger.function == routine.id, |_| Ok(false))?);
        let uses_it = |other: &&Arc<Routine>| {
            other
                .aggregate()
                .is_some_and(|aggregate| aggregate.step == routine.id || aggregate.finish == Some(routine.id))
        };
        users.extend(
            self.catalog()
                .routines
                .values()
                .filter(uses_it)
                .cloned()
                .map(Dependent::Routine),
        );
        users.retain(|user| !matches!(user, Dependent::Routine(other) if other.id == routine.id));
        Ok(users)
    }

    pub(super) fn comment_function(&self, function: &FunctionName, comment: Option<String>) -> SqlResult<()> {
        let mut routine = Routine::clone(&*self.find_routine(function)?);
        self.check_routine_owner(&routine)?;
        routine.comment = comment;
        self.put(Object::Routine(routine))
    }

    /// ALTER FUNCTION
    pub(super) fn alter_function(&self, alter: &AlterFunction) -> SqlResult<()> {
        let mut routine = Routine::clone(&*self.find_routine(&alter.function)?);
        self.check_routine_owner(&routine)?;
        match &alter.change {
            FunctionChange::Options(_) if routine.aggregate().is_some() => {
                return Err(SqlError::new(
                    SqlState::WRONG_OBJECT_TYPE,
                    format!("\"{}\" is an aggregate function", routine.name),
                ));
            }
            FunctionChange::Options(options) => self.set_options(&mut routine, options)?,
            FunctionChange::OwnerTo(role) => {
                let owner = self.new_owner_of(role)?;
                self.check_taker((routine.owner, owner), routine.schema)?;
                acl::give(&mut routine.owner, routine.acl.as_mut(), owner);
            }
            FunctionChange::RenameTo(new_name) => {
                self.check_in_schema(routine.schema)?;
                routine.name = fold(new_name);
            }
            FunctionChange::SetSchema(schema_name) => {
                let schema = fold(schema_name);
                let found = self.catalog().schema_of(&*self.context.session, &schema);
                routine.schema = found.map(|found| found.id).ok_or_else(|| {
                    let message = format!("schema \"{schema}\" does not exist");
                    SqlError::new(SqlState::INVALID_SCHEMA_NAME, message).at(ident_position(schema_name))
                })?;
                self.check_in_schema(routine.schema)?;
            }
        }
        let is_taken = |known: &Arc<Routine>| {
            known.id != routine.id
                && (known.schema, &known.name) == (routine.schema, &routine.name)
                && known.input_types() == routine.input_types()
        };
        if self.catalog().routines.values().any(is_taken) {
            let message = format!(
                "function {} already exists",
                self.describe_routine(&routine).replacen("function ", "", 1)
            );
            return Err(SqlError::new(SqlState::DUPLICATE_FUNCTION, message));
        }
        self.put_routine(routine)
    }
}

/// Whether a type stands for others: a polymorphic type, or `record`.
pub(super) fn is_generic(ty: u32) -> bool {
    types::info(ty).is_some_and(|info| info.kind == b'p')
}

fn language_of(create: &CreateFunction) -> SqlResult<Language> {
    let invalid = |message| Err(SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, message));
    let is_unquoted = matches!(create.body, Some(FunctionBody::Return(_) | FunctionBody::Atomic(_)));
    match create.language.as_ref().map(|name| name.to_lowercase()).as_deref() {
        None if !is_unquoted => invalid("no language specified"),
        None | Some("sql") => Ok(Language::Sql),
        Some("plpgsql") if is_unquoted => invalid("inline SQL function body only valid for language SQL"),
        Some("plpgsql") => Ok(Language::Plpgsql),
        Some(name @ ("c" | "internal")) => Err(SqlError::unsupported(format!("a function in LANGUAGE {name}"))
            .hint("Functions can be written in LANGUAGE sql or plpgsql.")),
        Some(name) => Err(SqlError::new(
            SqlState::UNDEFINED_OBJECT,
            format!("language \"{name}\" does not exist"),
        )),
    }
}

/// Refuses types that a function cannot take or return.
fn check_types(routine: &Routine) -> SqlResult<()> {
    let invalid = |message: &str| Err(SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, message));
    let is_open = |ty: Type| is_generic(ty.oid) && types::format_type(ty).starts_with("any");
    let results = routine.args.iter().filter(|arg| arg.mode.is_output()).map(|arg| arg.ty);
    if results.chain([routine.returns]).any(is_open) && !routine.inputs().any(|arg| is_open(arg.ty)) {
        return invalid("cannot determine result data type");
    }
    match (routine.returns.oid, routine.traits.language) {
        (oid::TRIGGER, Language::Sql) => invalid("SQL functions cannot return type trigger"),
        (oid::TRIGGER, _) if !routine.args.is_empty() => invalid("trigger functions cannot have declared arguments"),
        _ => Ok(()),
    }
}
