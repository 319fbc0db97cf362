//! Function resolution: which function a name and argument types mean (PostgreSQL manual, section 10.3).

use std::borrow::Cow;

use storage::Datum;

use crate::bind::Binder;
use crate::bind::candidate::{self, Candidate, NoChoice};
use crate::bind::coerce;
use crate::bound::shape::record_type;
use crate::bound::{Expr, ExprKind};
use crate::catalog::acl;
use crate::functions::{self, CastContext, Function, FunctionKind};
use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState, Type};

/// Schema of the built-in functions.
pub(in crate::bind) const PG_CATALOG: &str = "pg_catalog";

/// What a call means.
pub(in crate::bind) enum FunctionChoice {
    /// A function, with its arguments in order, converted, and the result's type.
    Function {
        function: &'static Function,
        args: Vec<Expr>,
        ty: Type,
    },
    /// A type's name in function style: a cast.
    Cast(Type),
}

/// Arguments of a call before resolution.
pub(in crate::bind) struct CallArgs {
    pub args: Vec<Expr>,
    /// Names of the trailing named ones.
    pub names: Vec<String>,
    /// The last one was marked VARIADIC.
    pub variadic: bool,
    /// Schema the function's name was written with; `pg_catalog` for all that are built in.
    pub schema: Option<String>,
    /// The user's function that a stored call was resolved to.
    pub routine: Option<u32>,
}

/// How a candidate is called.
#[derive(Clone)]
struct Target {
    function: &'static Function,
    /// Trailing arguments to be gathered in an array.
    gathered: usize,
    /// For each argument of the function: the given argument, or its default.
    order: Option<Vec<Option<usize>>>,
}

/// Whether a built-in function came with version 18. It must not change what an older call means.
fn is_newer(function: &Function) -> bool {
    !function.is_routine() && crate::types::special::is_special_function(function)
}

impl Binder<'_> {
    /// Resolves and converts a call.
    ///
    /// # Errors
    /// 42883 or 42725 with PostgreSQL's hints.
    pub(in crate::bind) fn resolve_function(
        &mut self,
        name: &str,
        call: CallArgs,
        position: Option<u32>,
        wanted: impl Fn(&Function) -> bool,
    ) -> SqlResult<FunctionChoice> {
        let is_call = std::mem::take(&mut self.expects_procedure);
        let inputs: Vec<u32> = call.args.iter().map(|arg| arg.ty.oid).collect();
        if let Some(schema) = call
            .schema
            .as_deref()
            .filter(|schema| *schema != PG_CATALOG && call.routine.is_none())
        {
            self.check_schema_of_call(schema, position)?;
        }
        let functions = match call.routine {
            Some(id) => self.catalog.routine_function(id).into_iter().collect(),
            None => self.functions_named(name, call.schema.as_deref()),
        };
        let open = position.filter(|_| call.routine.is_none() && call.schema.as_deref() != Some(PG_CATALOG));
        let candidates = candidates(&functions, &call, &inputs, &wanted);
        let exact = candidates
            .iter()
            .find(|candidate| candidate.args == inputs && !inputs.contains(&oid::UNKNOWN))
            .cloned();
        let exact = exact.or_else(|| candidates.iter().find(|candidate| candidate.args == inputs).cloned());
        let chosen = match exact {
            Some(exact) => Ok(exact),
            None => {
                if let Some(ty) = self.cast_by_name(name, &call) {
                    self.mean_call(open, None);
                    return Ok(FunctionChoice::Cast(ty));
                }
                candidate::choose(&inputs, &candidates).or_else(|no| {
                    // `trunc($1)` was not ambiguous before there were MAC addresses, and keeps its meaning.
                    let older: Vec<_> = candidates
                        .iter()
                        .filter(|one| !is_newer(one.target.function))
                        .cloned()
                        .collect();
                    candidate::choose(&inputs, &older).map_err(|_| no)
                })
            }
        };
        if let Ok(candidate) = &chosen
            && !self.is_inspected
            && let Some(routine) = self.catalog.routines.get(&candidate.target.function.oid)
            && !self
                .catalog
                .may(self.session.current_user_oid(), routine.guarded(), acl::EXECUTE)
        {
            return Err(acl::denied(routine.word(), &routine.name));
        }
        match chosen {
            Ok(candidate) if self.is_procedure(candidate.target.function) != is_call => {
                Err(crate::bind::procedure::wrong_kind(&self.call_signature(name, &call), is_call).at(position))
            }
            Ok(candidate) => {
                self.mean_call(open, Some(candidate.target.function));
                self.convert_arguments(candidate, call, position)
            }
            Err(no) => Err(self
                .no_function(name, &call, no, if is_call { "procedure" } else { "function" })
                .at(position)),
        }
    }

    /// Whether a user's function takes the place of the built-in ones of a name.
    pub(in crate::bind) fn is_hidden_by_user(&self, name: &str) -> bool {
        crate::bind::YIELDING.contains(&name) && !self.catalog.routines_named(self.session, None, name).is_empty()
    }

    /// Leaves out the functions of an extension that the database has not created, and adds those of one in a named schema.
    fn apply_extensions(&self, name: &str, schema: Option<&str>, found: &mut Cow<'static, [&'static Function]>) {
        use crate::types::extension::Extension;
        let all = functions::by_name(name);
        let is_qualified = schema.is_some_and(|schema| schema != PG_CATALOG);
        let owner = |function: &Function| match name {
            // pgcrypto has it too.
            "gen_random_uuid" if is_qualified => Some(Extension::Pgcrypto),
            _ => Extension::owning(function.oid),
        };
        if all.iter().any(|function| owner(function).is_some()) {
            // Stored SQL names every built-in function with pg_catalog.
            let is_meant = |owner| {
                self.catalog
                    .extension(self.session, owner)
                    .is_some_and(|(home, _)| !is_qualified || schema == Some(&home.name))
            };
            *found = all
                .iter()
                .copied()
                .filter(|function| owner(function).map_or(!is_qualified, is_meant))
                .collect();
        }
    }

    /// The functions of a name: built-in ones, and those users defined in a schema or along the search path.
    fn functions_named(&self, name: &str, schema: Option<&str>) -> Cow<'static, [&'static Function]> {
        let built_in = match schema {
            None | Some(PG_CATALOG) => functions::by_name(name),
            Some(_) => &[],
        };
        let is_vector = |function: &&Function| {
            crate::types::vector::is_among(function.args.iter().copied().chain([function.returns]))
        };
        let mut built_in = Cow::Borrowed(built_in);
        if functions::by_name(name).iter().any(is_vector) {
            match self.catalog.vector_schema(self.session) {
                None => built_in.to_mut().retain(|function| !is_vector(function)),
                Some(home) if schema == Some(&home.name) => {
                    built_in = functions::by_name(name).iter().copied().filter(is_vector).collect()
                }
                Some(_) => {}
            }
        }
        self.apply_extensions(name, schema, &mut built_in);
        if self.catalog.routines.is_empty() || schema == Some(PG_CATALOG) {
            return built_in;
        }
        let own = self.catalog.routines_named(self.session, schema, name);
        let mut found = match crate::bind::YIELDING.contains(&name) && !own.is_empty() {
            true => Vec::new(),
            false => built_in.into_owned(),
        };
        for function in own {
            found.retain(|known| !(is_newer(known) && known.args == function.args));
            // The schema that is looked into first hides what has the same arguments in others.
            if !found.iter().any(|known| known.args == function.args) {
                found.push(function);
            }
        }
        Cow::Owned(found)
    }

    /// `int4(x)`: a call of a type's name with one argument is a cast if there is no such function.
    fn cast_by_name(&self, name: &str, call: &CallArgs) -> Option<Type> {
        let [arg] = call.args.as_slice() else { return None };
        if !call.names.is_empty() || call.variadic {
            return None;
        }
        let ty = types::lookup_name(name).map(Type::new)?;
        let castable = arg.ty.oid == oid::UNKNOWN
            || (coerce::can_coerce(arg.ty.oid, ty.oid, CastContext::Explicit)
                && !(coerce::is_row(arg.ty.oid) && types::category(ty.oid) == b'S'));
        castable.then_some(ty)
    }

    fn convert_arguments(
        &mut self,
        candidate: Candidate<Target>,
        call: CallArgs,
        position: Option<u32>,
    ) -> SqlResult<FunctionChoice> {
        let Target {
            function,
            gathered,
            order,
        } = candidate.target;
        let actual: Vec<Type> = call.args.iter().map(|arg| arg.ty).collect();
        let (arg_types, returns) = self
            .resolve_polymorphic(&actual, &candidate.args, function.returns)
            .map_err(|error| error.at(position))?;
        if call.variadic
            && function.args.last() == Some(&oid::ANY)
            && let Some(array) = call.args.last()
            && types::element_of(array.ty.oid).is_none()
        {
            return Err(
                SqlError::new(SqlState::DATATYPE_MISMATCH, "VARIADIC argument must be an array").at(array.position),
            );
        }
        let mut args = Vec::with_capacity(call.args.len());
        let last = call.args.len().saturating_sub(1);
        for (i, (arg, &ty)) in call.args.into_iter().zip(&arg_types).enumerate() {
            let mut converted = self.coerce_implicit(arg, Type::new(ty))?;
            if call.variadic && i == last && function.args.last() == Some(&oid::ANY) {
                let list = Type::variadic_list(converted.ty.oid);
                converted = converted.relabelled(list);
            }
            args.push(converted);
        }
        if gathered > 0 {
            args = self.gather(args, gathered, position)?;
        }
        let args = match order {
            None => args,
            Some(order) => {
                let mut given: Vec<Option<Expr>> = args.into_iter().map(Some).collect();
                let mut ordered = Vec::with_capacity(order.len());
                for (i, source) in order.iter().enumerate() {
                    ordered.push(
                        match source.and_then(|source| given.get_mut(source).and_then(Option::take)) {
                            Some(arg) => arg,
                            None => self.default_argument(function, i)?,
                        },
                    );
                }
                ordered
            }
        };
        let mut ty = result_type(function, returns);
        if let Some(routine) = self
            .catalog
            .routines
            .get(&function.oid)
            .filter(|_| returns == oid::RECORD && !function.columns.is_empty())
        {
            let given = routine
                .call_args()
                .zip(&args)
                .filter(|(declared, _)| declared.mode.is_input());
            let inputs: Vec<Type> = given.map(|(_, arg)| arg.ty).collect();
            ty = record_type(
                routine
                    .columns()
                    .into_iter()
                    .map(|(name, ty)| (name, routine.concrete(ty, &inputs)))
                    .collect(),
            );
        }
        if matches!(ty.oid, oid::RECORD | oid::RECORD_ARRAY) && function.returns != oid::RECORD {
            // array_agg and its like keep the names of an anonymous record's fields.
            let shaped = actual
                .iter()
                .find(|arg| matches!(arg.oid, oid::RECORD | oid::RECORD_ARRAY));
            ty.modifier = shaped.map_or(ty.modifier, |arg| arg.modifier);
        }
        Ok(FunctionChoice::Function { function, args, ty })
    }

    /// Puts the trailing arguments of a variadic function in an array.
    fn gather(&mut self, mut args: Vec<Expr>, count: usize, position: Option<u32>) -> SqlResult<Vec<Expr>> {
        let elements = args.split_off(args.len() - count);
        let element = elements.first().map_or(oid::TEXT, |first| first.ty.oid);
        let array = types::array_of(element).ok_or_else(|| {
            SqlError::new(
                SqlState::UNDEFINED_OBJECT,
                format!(
                    "could not find array type for data type {}",
                    self.type_name(Type::new(element))
                ),
            )
            .at(position)
        })?;
        let position = elements.first().and_then(|first| first.position);
        args.push(Expr {
            kind: ExprKind::Array {
                elements,
                nested: false,
            },
            ty: Type::new(array),
            position,
        });
        Ok(args)
    }

    /// The default of an argument that was left out.
    fn default_argument(&mut self, function: &'static Function, index: usize) -> SqlResult<Expr> {
        if function.is_routine() {
            return self.routine_default(function, index);
        }
        let first = function.args.len() - function.defaults.len();
        let ty = Type::new(function.args[index]);
        let text = index
            .checked_sub(first)
            .and_then(|i| function.defaults.get(i))
            .ok_or_else(|| {
                SqlError::new(
                    SqlState::UNDEFINED_FUNCTION,
                    format!("function {} lacks an argument", function.name),
                )
            })?;
        let datum = if text.eq_ignore_ascii_case("null") {
            Datum::Null
        } else {
            types::input(ty, text.trim_matches('\''), self.session)?
        };
        Ok(coerce::literal(datum, ty))
    }

    /// `f(integer, b => text)`
    fn call_signature(&self, name: &str, call: &CallArgs) -> String {
        let positional = call.args.len() - call.names.len();
        let shown: Vec<String> = call
            .args
            .iter()
            .enumerate()
            .map(|(i, arg)| {
                let ty = self.type_name(arg.ty);
                match i.checked_sub(positional).and_then(|i| call.names.get(i)) {
                    Some(name) => format!("{name} => {ty}"),
                    None => ty,
                }
            })
            .collect();
        let schema = call.schema.as_deref().filter(|schema| *schema != PG_CATALOG);
        let schema = schema.map_or_else(String::new, |schema| format!("{schema}."));
        format!("{schema}{name}({})", shown.join(", "))
    }

    fn no_function(&self, name: &str, call: &CallArgs, no: NoChoice, word: &str) -> SqlError {
        let is_built_in = call.schema.as_deref().is_none_or(|schema| schema == PG_CATALOG);
        if let Some(error) =
            functions::lacking::of_function(name).filter(|_| is_built_in && self.functions_named(name, None).is_empty())
        {
            return error;
        }
        let signature = self.call_signature(name, call);
        let casts = "You might need to add explicit type casts.";
        match no {
            NoChoice::Missing => SqlError::new(
                SqlState::UNDEFINED_FUNCTION,
                format!("{word} {signature} does not exist"),
            )
            .hint(format!("No {word} matches the given name and argument types. {casts}")),
            NoChoice::Ambiguous => SqlError::new(
                SqlState::AMBIGUOUS_FUNCTION,
                format!("{word} {signature} is not unique"),
            )
            .hint(format!("Could not choose a best candidate {word}. {casts}")),
        }
    }

    /// The function that a name means for arguments of these types, and its result: a part of CREATE AGGREGATE or CREATE TRIGGER.
    ///
    /// # Errors
    /// 42883 unless one takes them without a conversion at run time.
    pub fn support_function(
        &mut self,
        schema: Option<&str>,
        name: &str,
        types: &[Type],
    ) -> SqlResult<(&'static Function, Type)> {
        let inputs: Vec<u32> = types.iter().map(|ty| ty.oid).collect();
        let functions = self.functions_named(name, schema);
        if let Some(exact) = functions.iter().find(|function| function.args == inputs) {
            return Ok((exact, Type::new(exact.returns)));
        }
        let args = types
            .iter()
            .map(|ty| Expr {
                kind: ExprKind::Placeholder,
                ty: *ty,
                position: None,
            })
            .collect();
        let call = CallArgs {
            args,
            names: vec![],
            variadic: false,
            schema: schema.map(str::to_owned),
            routine: None,
        };
        let missing = SqlError::new(
            SqlState::UNDEFINED_FUNCTION,
            format!("function {} does not exist", self.call_signature(name, &call)),
        );
        match self.resolve_function(name, call, None, |function| function.kind == FunctionKind::Scalar) {
            Ok(FunctionChoice::Function { function, args, ty })
                if args.iter().all(|arg| matches!(arg.kind, ExprKind::Placeholder)) =>
            {
                Ok((function, ty))
            }
            _ => Err(missing),
        }
    }

    /// Calls a scalar function of the catalog by name.
    pub(in crate::bind) fn call_function(
        &mut self,
        name: &str,
        args: Vec<Expr>,
        position: Option<u32>,
    ) -> SqlResult<Expr> {
        let call = CallArgs {
            args,
            names: vec![],
            variadic: false,
            schema: Some(PG_CATALOG.to_owned()),
            routine: None,
        };
        match self.resolve_function(name, call, position, |function| function.kind == FunctionKind::Scalar)? {
            FunctionChoice::Function { function, args, ty } => Ok(Expr {
                kind: ExprKind::Call { function, args },
                ty,
                position,
            }),
            FunctionChoice::Cast(ty) => Err(SqlError::new(
                SqlState::UNDEFINED_FUNCTION,
                format!("function {name} does not exist, only the type {}", self.type_name(ty)),
            )
            .at(position)),
        }
    }

    /// `row.name` as the call `name(row)`; `None` if there is no such function.
    pub(super) fn try_row_call(&mut self, name: &str, row: Expr, position: Option<u32>) -> SqlResult<Option<Expr>> {
        let takes_row = |function: &Function| match function.args {
            [parameter] if function.kind == FunctionKind::Scalar => {
                let is_other_row = coerce::is_row(*parameter) && ![row.ty.oid, oid::RECORD].contains(parameter);
                !is_other_row && coerce::can_coerce_all(&[row.ty.oid], function.args)
            }
            _ => false,
        };
        if !self
            .functions_named(name, None)
            .iter()
            .any(|function| takes_row(function))
        {
            return Ok(None);
        }
        let call = CallArgs {
            args: vec![row.clone()],
            names: vec![],
            variadic: false,
            schema: None,
            routine: None,
        };
        Ok(match self.resolve_function(name, call, position, takes_row)? {
            FunctionChoice::Function { function, args, ty } => Some(Expr {
                kind: ExprKind::Call { function, args },
                ty,
                position,
            }),
            FunctionChoice::Cast(_) => None,
        })
    }
}

/// The result type of a call: a function with columns returns a record of that shape.
pub(in crate::bind) fn result_type(function: &Function, returns: u32) -> Type {
    if function.columns.is_empty() || returns != oid::RECORD {
        return Type::new(returns);
    }
    record_type(
        function
            .columns
            .iter()
            .map(|(name, ty)| ((*name).to_owned(), Type::new(*ty)))
            .collect(),
    )
}

/// The functions of a name that take this many arguments, directly, by defaults, or gathered.
fn candidates(
    functions: &[&'static Function],
    call: &CallArgs,
    inputs: &[u32],
    wanted: &impl Fn(&Function) -> bool,
) -> Vec<Candidate<Target>> {
    let mut found = Vec::new();
    for &function in functions {
        if !wanted(function) {
            continue;
        }
        if !call.names.is_empty() {
            found.extend(named_candidate(function, call));
            continue;
        }
        let count = function.args.len();
        let expandable = function.variadic && !call.variadic && count > 0;
        // An array is taken for the whole list without VARIADIC only where it could not be an element.
        let is_element = || coerce::can_coerce_all(inputs, &expanded(function, count).args);
        if inputs.len() == count && !(expandable && is_element()) {
            let target = Target {
                function,
                gathered: 0,
                order: None,
            };
            found.push(Candidate {
                target,
                args: function.args.to_vec(),
            });
        } else if inputs.len() < count && inputs.len() + function.defaults.len() >= count && !call.variadic {
            let order = (0..count).map(|i| (i < inputs.len()).then_some(i)).collect();
            let target = Target {
                function,
                gathered: 0,
                order: Some(order),
            };
            found.push(Candidate {
                target,
                args: function.args[..inputs.len()].to_vec(),
            });
        }
        if expandable && inputs.len() >= count {
            found.push(expanded(function, inputs.len()));
        }
    }
    // What needs no gathering wins over what does, for the same types.
    let plain: Vec<Vec<u32>> = found
        .iter()
        .filter(|candidate| candidate.target.gathered == 0)
        .map(|candidate| candidate.args.clone())
        .collect();
    found.retain(|candidate| candidate.target.gathered == 0 || !plain.contains(&candidate.args));
    found
}

/// A variadic function called with separate arguments.
fn expanded(function: &'static Function, inputs: usize) -> Candidate<Target> {
    let fixed = function.args.len() - 1;
    let last = function.args[fixed];
    let (element, gathered) = match last {
        oid::ANY => (oid::ANY, 0),
        oid::ANYARRAY => (oid::ANYELEMENT, inputs - fixed),
        oid::ANYCOMPATIBLEARRAY => (oid::ANYCOMPATIBLE, inputs - fixed),
        array => (types::element_of(array).unwrap_or(array), inputs - fixed),
    };
    let mut args = function.args[..fixed].to_vec();
    args.resize(inputs, element);
    Candidate {
        target: Target {
            function,
            gathered,
            order: None,
        },
        args,
    }
}

/// Argument names of the functions that are called by them.
fn argument_names(function: &Function) -> &'static [&'static str] {
    if function.is_routine() {
        return function.names;
    }
    match function.name {
        "make_interval" => &["years", "months", "weeks", "days", "hours", "mins", "secs"],
        "make_date" => &["year", "month", "day"],
        "pg_stat_statements_reset" => &["userid", "dbid", "queryid"],
        "make_time" => &["hour", "min", "sec"],
        "make_timestamp" => &["year", "month", "mday", "hour", "min", "sec"],
        "make_timestamptz" => &["year", "month", "mday", "hour", "min", "sec", "timezone"],
        "jsonb_path_exists"
        | "jsonb_path_match"
        | "jsonb_path_query"
        | "jsonb_path_query_array"
        | "jsonb_path_query_first"
        | "jsonb_path_exists_tz"
        | "jsonb_path_match_tz"
        | "jsonb_path_query_tz"
        | "jsonb_path_query_array_tz"
        | "jsonb_path_query_first_tz" => &["target", "path", "vars", "silent"],
        "jsonb_set" => &["jsonb_in", "path", "replacement", "create_if_missing"],
        "jsonb_set_lax" => &[
            "jsonb_in",
            "path",
            "replacement",
            "create_if_missing",
            "null_value_treatment",
        ],
        "jsonb_insert" => &["jsonb_in", "path", "replacement", "insert_after"],
        "json_populate_record" | "json_populate_recordset" => &["base", "from_json", "use_json_as_text"],
        _ => &[],
    }
}

/// A call with named arguments, put in the function's order.
fn named_candidate(function: &'static Function, call: &CallArgs) -> Option<Candidate<Target>> {
    let names = argument_names(function);
    let count = function.args.len();
    let positional = call.args.len() - call.names.len();
    if names.len() < count || positional > count {
        return None;
    }
    let mut order: Vec<Option<usize>> = (0..count).map(|i| (i < positional).then_some(i)).collect();
    let mut args = function.args[..positional].to_vec();
    for (i, name) in call.names.iter().enumerate() {
        let place = names[..count].iter().position(|candidate| candidate == name)?;
        if order[place].is_some() {
            return None;
        }
        order[place] = Some(positional + i);
        args.push(function.args[place]);
    }
    let first_default = count - function.defaults.len();
    if order[..first_default].iter().any(Option::is_none) {
        return None;
    }
    Some(Candidate {
        target: Target {
            function,
            gathered: 0,
            order: Some(order),
        },
        args,
    })
}
