//! CREATE, ALTER and DROP FUNCTION, of functions in LANGUAGE sql.

use std::sync::Arc;

use sqlparser::ast::DataType;

use super::Ddl;
use super::dependents::Dependent;
use super::names::{fold, ident_position};
use crate::bind::{Binder, Purpose, Site};
use crate::catalog::acl::ObjectClass;
use crate::catalog::registry::Object;
use crate::catalog::{ArgMode, Relation, Routine, RoutineArg, RoutineBody, acl};
use crate::parse::ddl::{
    AlterFunction, ArgumentMode, CreateFunction, DropFunction, FunctionArgument, FunctionBody, FunctionChange,
    FunctionName, FunctionResult, Parallel, Volatility,
};
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState, Type, parse, stored};
use planner_binder::deparse::signature;
use planner_executor::routine::bind_statements;

impl Ddl<'_> {
    /// CREATE [OR REPLACE] FUNCTION
    pub(super) async fn create_function(&self, create: &CreateFunction) -> SqlResult<()> {
        self.check_language(create)?;
        let mut args = self.arguments(&create.arguments)?;
        let (returns, is_set) = self.result(create.result.as_ref(), &mut args)?;
        let (schema, name) = self.target(&create.name)?;
        let routine = Routine {
            id: 0,
            schema: schema.id,
            name,
            owner: self.owner(),
            args,
            returns,
            is_set,
            volatility: match create.volatility {
                Some(Volatility::Immutable) => 'i',
                Some(Volatility::Stable) => 's',
                Some(Volatility::Volatile) | None => 'v',
            },
            strict: create.strict == Some(true),
            parallel: match create.parallel {
                Some(Parallel::Safe) => 's',
                Some(Parallel::Restricted) => 'r',
                Some(Parallel::Unsafe) | None => 'u',
            },
            body: body(create.body.as_ref())?,
            acl: self.initial_acl(ObjectClass::Function, self.owner(), schema.id),
            comment: None,
        };
        let types = routine.input_types();
        let known =
            self.catalog().routines.values().find(|known| {
                known.schema == routine.schema && known.name == routine.name && known.input_types() == types
            });
        let routine = match known {
            Some(known) if create.or_replace => {
                self.check_routine_owner(known)?;
                self.replacing(known, routine)?
            }
            Some(_) => {
                return Err(SqlError::new(
                    SqlState::DUPLICATE_FUNCTION,
                    format!("function \"{}\" already exists with same argument types", routine.name),
                ));
            }
            None => Routine {
                id: self.allocate_oid().await?,
                ..routine
            },
        };
        let is_checked = self.context.session.setting("check_function_bodies").as_deref() != Some("off");
        let is_generic = |ty: u32| types::info(ty).is_some_and(|info| info.kind == b'p');
        if is_checked && !types.iter().any(|ty| is_generic(*ty)) {
            self.check_body(&routine)?;
        }
        let mut routine = routine;
        if let RoutineBody::Return(text) = &routine.body {
            routine.body = RoutineBody::Return(self.resolved(text, Site::Return(&routine)));
        }
        if known.is_some() {
            // What was compiled with the old body is compiled again.
            for relation in self.users_of_routine(&routine)?.iter().filter_map(Dependent::host) {
                self.put_remark(relation)?;
            }
        }
        self.put(Object::Routine(routine))?;
        Ok(())
    }

    fn check_routine_owner(&self, routine: &Routine) -> SqlResult<()> {
        self.check_owned(routine.owner, "function", &routine.name)
    }

    fn check_language(&self, create: &CreateFunction) -> SqlResult<()> {
        let language = match (&create.language, &create.body) {
            (Some(language), _) => language.to_lowercase(),
            (None, Some(FunctionBody::Return(_))) => "sql".into(),
            (None, _) => {
                return Err(SqlError::new(
                    SqlState::INVALID_FUNCTION_DEFINITION,
                    "no language specified",
                ));
            }
        };
        match language.as_str() {
            "sql" => Ok(()),
            "plpgsql" | "c" | "internal" => Err(SqlError::unsupported(format!("a function in LANGUAGE {language}"))
                .hint("Functions can be written in LANGUAGE sql.")),
            _ => Err(SqlError::new(
                SqlState::UNDEFINED_OBJECT,
                format!("language \"{language}\" does not exist"),
            )),
        }
    }

    fn arguments(&self, written: &[FunctionArgument]) -> SqlResult<Vec<RoutineArg>> {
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
            let is_taken = |known: &RoutineArg| known.name == name && known.mode.is_input() == mode.is_input();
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
            let ty = self.routine_type(&arg.data_type)?;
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
            });
        }
        Ok(args)
    }

    /// The result's type, and whether it is a set; columns of RETURNS TABLE join the arguments.
    fn result(&self, written: Option<&FunctionResult>, args: &mut Vec<RoutineArg>) -> SqlResult<(Type, bool)> {
        let refuse = |message: String| Err(SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, message));
        if let Some(FunctionResult::Table(columns)) = written {
            if args.iter().any(|arg| arg.mode.is_output()) {
                return refuse("OUT and INOUT arguments aren't allowed in TABLE functions".into());
            }
            for (name, data_type) in columns {
                args.push(RoutineArg {
                    name: Some(fold(name)),
                    ty: self.routine_type(data_type)?,
                    mode: ArgMode::Table,
                    default: None,
                });
            }
        }
        let outputs: Vec<Type> = args
            .iter()
            .filter(|arg| arg.mode.is_output())
            .map(|arg| arg.ty)
            .collect();
        let of_outputs = match outputs.as_slice() {
            [] => None,
            [one] => Some(*one),
            _ => Some(Type::RECORD),
        };
        let (declared, is_set) = match written {
            None => (None, false),
            Some(FunctionResult::Table(_)) => (None, true),
            Some(FunctionResult::Value(ty)) => (Some(self.routine_type(ty)?), false),
            Some(FunctionResult::SetOf(ty)) => (Some(self.routine_type(ty)?), true),
        };
        match (declared, of_outputs) {
            (Some(declared), Some(outputs)) if declared != outputs => refuse(format!(
                "function result type must be {} because of OUT parameters",
                signature::type_name(&*self.context.session, outputs)
            )),
            (Some(ty), _) | (None, Some(ty)) => Ok((ty, is_set)),
            (None, None) => refuse("function result type must be specified".into()),
        }
    }

    /// A type without its modifier, which functions ignore.
    fn routine_type(&self, data_type: &DataType) -> SqlResult<Type> {
        let binder = Binder::new(self.catalog(), &*self.context.session, &[]);
        if binder.domain_of(data_type).is_some() {
            return Err(SqlError::unsupported("a domain as the type of an argument or a result"));
        }
        let ty = binder.type_of(data_type)?;
        if ty.oid == oid::TRIGGER {
            return Err(SqlError::new(
                SqlState::INVALID_FUNCTION_DEFINITION,
                "SQL functions cannot return type trigger",
            ));
        }
        Ok(Type::new(ty.oid))
    }

    /// OR REPLACE changes what a function does, not what its callers were bound to.
    fn replacing(&self, known: &Routine, new: Routine) -> SqlResult<Routine> {
        let refuse = |message: String| {
            let call = signature::signature(self.catalog(), &*self.context.session, known);
            Err(SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, message)
                .hint(format!("Use DROP FUNCTION {call} first.")))
        };
        if known.returns != new.returns || known.is_set != new.is_set {
            return refuse("cannot change return type of existing function".into());
        }
        if known.columns() != new.columns() {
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

    /// Binds a body to find what is wrong with it; errors point into the statement, where it has the body as it is.
    fn check_body(&self, routine: &Routine) -> SqlResult<()> {
        let types = routine.input_types();
        let (catalog, session) = (self.catalog(), &*self.context.session);
        let origin = match &routine.body {
            RoutineBody::Statements(text) => self.statement.text.find(text.as_str()).filter(|_| !text.is_empty()),
            RoutineBody::Return(_) => None,
        };
        let origin = origin.map(|at| self.statement.offset + self.statement.text[..at].chars().count() as u32);
        bind_statements(catalog, session, routine, &types, routine.result(), origin)
            .map(drop)
            .map_err(|error| match error.fields().position {
                Some(_) => error,
                None => error.context(|| format!("SQL function \"{}\"", routine.name)),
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
        let missing = match &named.input_types {
            None => format!("could not find a function named \"{shown}\""),
            Some(written) => {
                let types: Vec<Type> = written
                    .iter()
                    .map(|ty| self.routine_type(ty))
                    .collect::<SqlResult<_>>()?;
                found.retain(|function| function.args.iter().copied().eq(types.iter().map(|ty| ty.oid)));
                let types = types.iter().map(|ty| signature::type_name(session, *ty));
                format!(
                    "function {shown}({}) does not exist",
                    types.collect::<Vec<_>>().join(", ")
                )
            }
        };
        match found.as_slice() {
            [one] => self.catalog().routines.get(&one.oid).cloned(),
            [_, _, ..] if named.input_types.is_none() => {
                return Err(SqlError::new(
                    SqlState::AMBIGUOUS_FUNCTION,
                    format!("function name \"{shown}\" is not unique"),
                )
                .hint("Specify the argument list to select the function unambiguously."));
            }
            // The schema that is looked into first.
            [first, ..] => self.catalog().routines.get(&first.oid).cloned(),
            [] => None,
        }
        .ok_or_else(|| SqlError::new(SqlState::UNDEFINED_FUNCTION, missing))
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
                            SqlState::UNDEFINED_FUNCTION | SqlState::INVALID_SCHEMA_NAME
                        ) =>
                {
                    let message = error
                        .fields()
                        .message
                        .replace("could not find a function named \"", "function ");
                    let message = match named.input_types {
                        Some(_) => message,
                        None => format!("{}() does not exist", message.trim_end_matches('"')),
                    };
                    self.notice(SqlState::SUCCESSFUL_COMPLETION, format!("{message}, skipping"));
                    continue;
                }
                found => found?,
            };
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
        self.put(Object::Routine(routine))?;
        Ok(())
    }
}

fn body(written: Option<&FunctionBody>) -> SqlResult<RoutineBody> {
    match written {
        Some(FunctionBody::Return(expression)) => Ok(RoutineBody::Return(parse::print(expression))),
        Some(FunctionBody::Text(text)) => Ok(RoutineBody::Statements(text.clone())),
        None => Err(SqlError::new(
            SqlState::INVALID_FUNCTION_DEFINITION,
            "no function body specified",
        )),
    }
}
