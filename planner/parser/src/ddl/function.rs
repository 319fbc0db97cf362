//! CREATE, ALTER and DROP of functions, procedures and aggregates.

use sqlparser::ast::{DataType, Expr, Ident, ObjectName};
use sqlparser::tokenizer::Token;

use super::RoleSpec;
use super::reader::{Parse, Reader, set_once, unsupported};
use crate::command::SetValue;
use crate::{SqlError, SqlState};

/// The modifier that marks a type name as `table.column%TYPE`.
pub const LIKE_COLUMN: &str = "%type";

/// CREATE FUNCTION
#[derive(Clone, Debug, PartialEq)]
pub struct CreateFunction {
    /// The function.
    pub name: ObjectName,
    /// OR REPLACE
    pub or_replace: bool,
    /// Its parameters.
    pub arguments: Vec<FunctionArgument>,
    /// RETURNS
    pub result: Option<FunctionResult>,
    /// LANGUAGE
    pub language: Option<String>,
    /// CREATE PROCEDURE
    pub is_procedure: bool,
    /// The options that ALTER can change.
    pub options: FunctionOptions,
    /// AS or RETURN.
    pub body: Option<FunctionBody>,
}

/// The options of CREATE FUNCTION that ALTER FUNCTION has too.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FunctionOptions {
    /// IMMUTABLE, STABLE or VOLATILE.
    pub volatility: Option<Volatility>,
    /// True for STRICT and RETURNS NULL ON NULL INPUT, false for CALLED ON NULL INPUT.
    pub strict: Option<bool>,
    /// PARALLEL
    pub parallel: Option<Parallel>,
    /// SECURITY DEFINER or INVOKER.
    pub is_definer: Option<bool>,
    /// LEAKPROOF
    pub is_leakproof: Option<bool>,
    /// COST
    pub cost: Option<f32>,
    /// ROWS
    pub rows: Option<f32>,
    /// SET and RESET, in order; RESET ALL has no name.
    pub settings: Vec<(Option<String>, SetValue)>,
}

/// The word that names a routine in a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the keyword of its name")]
pub enum RoutineClass {
    Function,
    Procedure,
    Aggregate,
    Routine,
}

pub(super) const ROUTINE_CLASSES: &[(&str, RoutineClass)] = &[
    ("function", RoutineClass::Function),
    ("procedure", RoutineClass::Procedure),
    ("aggregate", RoutineClass::Aggregate),
    ("routine", RoutineClass::Routine),
];

/// CREATE AGGREGATE
#[derive(Clone, Debug, PartialEq)]
pub struct CreateAggregate {
    /// The aggregate.
    pub name: ObjectName,
    /// OR REPLACE
    pub or_replace: bool,
    /// Its parameters.
    pub arguments: Vec<FunctionArgument>,
    /// SFUNC
    pub step: ObjectName,
    /// STYPE
    pub state: DataType,
    /// FINALFUNC
    pub finish: Option<ObjectName>,
    /// FINALFUNC_EXTRA
    pub has_extra: bool,
    /// INITCOND
    pub initial: Option<String>,
    /// PARALLEL
    pub parallel: Option<Parallel>,
}

/// A parameter in CREATE FUNCTION.
#[derive(Clone, Debug, PartialEq)]
pub struct FunctionArgument {
    /// IN unless another is written.
    pub mode: ArgumentMode,
    /// The parameter's name.
    pub name: Option<Ident>,
    /// Its type.
    pub data_type: DataType,
    /// DEFAULT
    pub default: Option<Expr>,
}

/// The mode of a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the mode of its name")]
pub enum ArgumentMode {
    In,
    Out,
    InOut,
    Variadic,
}

/// The RETURNS clause.
#[derive(Clone, Debug, PartialEq)]
pub enum FunctionResult {
    /// One value of a type.
    Value(DataType),
    /// SETOF
    SetOf(DataType),
    /// `TABLE (name type, …)`
    Table(Vec<(Ident, DataType)>),
}

/// The volatility of a function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the keyword of its name")]
pub enum Volatility {
    Immutable,
    Stable,
    Volatile,
}

/// The parallel safety of a function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant is the keyword of its name")]
pub enum Parallel {
    Safe,
    Restricted,
    Unsafe,
}

/// The body of a function.
#[derive(Clone, Debug, PartialEq)]
pub enum FunctionBody {
    /// `AS 'text'`
    Text(String),
    /// `RETURN expression`
    Return(Box<Expr>),
    /// `BEGIN ATOMIC statements END`
    Atomic(Vec<sqlparser::ast::Statement>),
}

/// A reference to a function.
#[derive(Clone, Debug, PartialEq)]
pub struct FunctionName {
    /// The word before it.
    pub class: RoutineClass,
    /// The function's name.
    pub name: ObjectName,
    /// The types of its input parameters; `None` if no list is written.
    pub input_types: Option<Vec<DataType>>,
}

/// ALTER FUNCTION
#[derive(Clone, Debug, PartialEq)]
pub struct AlterFunction {
    /// The function.
    pub function: FunctionName,
    /// The action.
    pub change: FunctionChange,
}

/// An action of ALTER FUNCTION.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "each variant is the clause of its name")]
pub enum FunctionChange {
    RenameTo(Ident),
    OwnerTo(RoleSpec),
    SetSchema(Ident),
    Options(FunctionOptions),
}

/// DROP FUNCTION
#[derive(Clone, Debug, PartialEq)]
pub struct DropFunction {
    /// The functions.
    pub functions: Vec<FunctionName>,
    /// IF EXISTS
    pub if_exists: bool,
    /// CASCADE
    pub cascade: bool,
}

const UNSUPPORTED_OPTIONS: &[(&str, &str)] = &[
    ("depends on", "DEPENDS ON EXTENSION"),
    ("no depends on", "DEPENDS ON EXTENSION"),
    ("support", "SUPPORT of a function"),
    ("transform", "TRANSFORM of a function"),
    ("window", "WINDOW of a function"),
];

/// Options of an aggregate that only let PostgreSQL compute the same result faster.
const AGGREGATE_HINTS: [&str; 14] = [
    "combinefunc",
    "serialfunc",
    "deserialfunc",
    "sspace",
    "finalfunc_modify",
    "msfunc",
    "minvfunc",
    "mstype",
    "msspace",
    "mfinalfunc",
    "mfinalfunc_extra",
    "mfinalfunc_modify",
    "minitcond",
    "sortop",
];

const SAFETIES: [(&str, Parallel); 3] = [
    ("safe", Parallel::Safe),
    ("restricted", Parallel::Restricted),
    ("unsafe", Parallel::Unsafe),
];

impl Reader<'_, '_> {
    pub(super) fn create_function(&mut self, or_replace: bool, class: RoutineClass) -> Parse<CreateFunction> {
        let name = self.name()?;
        let arguments = self.parenthesized_list(Self::function_argument)?;
        let result = match self.is_at("returns null") {
            true => None,
            false => self.clause("returns", Self::function_result)?,
        };
        let mut create = CreateFunction {
            name,
            or_replace,
            arguments,
            result,
            language: None,
            is_procedure: class == RoutineClass::Procedure,
            options: FunctionOptions::default(),
            body: None,
        };
        while !self.is_at_end() {
            self.function_clause(&mut create)?;
        }
        Ok(create)
    }

    pub(super) fn create_aggregate(&mut self, or_replace: bool) -> Parse<CreateAggregate> {
        let name = self.name()?;
        let is_old_form = *self.peek(2) == Token::Eq;
        let mut arguments = if is_old_form {
            Vec::new()
        } else {
            self.routine_arguments()?
        };
        let (mut step, mut state, mut finish, mut initial, mut parallel) = (None, None, None, None, None);
        let mut has_extra = false;
        self.parenthesized_list(|reader| {
            let option = reader.ident()?.value;
            let has_value = reader.eat_token(&Token::Eq);
            match option.as_str() {
                "sfunc" | "sfunc1" => step = Some(reader.name()?),
                "stype" | "stype1" => state = Some(reader.data_type()?),
                "finalfunc" => finish = Some(reader.name()?),
                "finalfunc_extra" => has_extra = !has_value || reader.option_value()? == "true",
                "initcond" | "initcond1" => initial = Some(reader.option_value()?),
                "parallel" => parallel = Some(reader.expect_one(&SAFETIES)?),
                "basetype" => match reader.string() {
                    Ok(any) if any.eq_ignore_ascii_case("any") => {}
                    _ => arguments.push(reader.function_argument()?),
                },
                hint if AGGREGATE_HINTS.contains(&hint) => drop(reader.item_tokens()),
                other => return unsupported(format!("aggregate attribute \"{other}\"")),
            }
            Ok(())
        })?;
        let missing = |what: &str| {
            SqlError::new(
                SqlState::INVALID_FUNCTION_DEFINITION,
                format!("aggregate {what} must be specified"),
            )
        };
        let state = state.ok_or_else(|| missing("stype"))?;
        let step = step.ok_or_else(|| missing("sfunc"))?;
        Ok(CreateAggregate {
            name,
            or_replace,
            arguments,
            step,
            state,
            finish,
            has_extra,
            initial,
            parallel,
        })
    }

    /// `( parameter, … )` or `(*)`
    fn routine_arguments(&mut self) -> Parse<Vec<FunctionArgument>> {
        if *self.peek(1) == Token::Mul {
            return self.parenthesized(|reader| reader.expect_token(&Token::Mul).map(|()| Vec::new()));
        }
        let mut ahead = (0..).take_while(|ahead| !matches!(self.peek(*ahead), Token::RParen | Token::EOF));
        match ahead.any(|ahead| self.is_ahead(ahead, "order by")) {
            true => unsupported("a user-defined ordered-set aggregate"),
            false => self.parenthesized_list(Self::function_argument),
        }
    }

    /// A type, or `table.column%TYPE`, which is kept as a name whose modifier is [`LIKE_COLUMN`].
    fn function_type(&mut self) -> Parse<DataType> {
        let is_word = |ahead: usize| matches!(self.peek(ahead), Token::Word(_));
        let length = (0..)
            .step_by(2)
            .find(|at| !is_word(*at) || *self.peek(at + 1) != Token::Period)
            .unwrap_or(0)
            + 1;
        if *self.peek(length) != Token::Mod {
            return self.data_type();
        }
        let name = self.name()?;
        self.expect_token(&Token::Mod)?;
        self.expect("type")?;
        Ok(DataType::Custom(name, vec![LIKE_COLUMN.to_owned()]))
    }

    /// `[mode] [name] [mode] type [DEFAULT expression]`
    fn function_argument(&mut self) -> Parse<FunctionArgument> {
        let modes = [
            ("in out", ArgumentMode::InOut),
            ("in", ArgumentMode::In),
            ("out", ArgumentMode::Out),
            ("inout", ArgumentMode::InOut),
            ("variadic", ArgumentMode::Variadic),
        ];
        let mut mode = self.choose(&modes);
        let (name, data_type) = match self.unnamed_argument_type()? {
            Some(data_type) => (None, data_type),
            None => {
                let name = self.ident()?;
                mode = mode.or_else(|| self.choose(&modes));
                (Some(name), self.function_type()?)
            }
        };
        let has_default = self.eat("default") || self.eat_token(&Token::Eq);
        Ok(FunctionArgument {
            mode: mode.unwrap_or(ArgumentMode::In),
            name,
            data_type,
            default: has_default.then(|| self.expr()).transpose()?,
        })
    }

    /// Consumes a type if no other type follows it: the first word of `text text` is a name.
    fn unnamed_argument_type(&mut self) -> Parse<Option<DataType>> {
        let dialect = self.dialect;
        Ok(self.parser.maybe_parse(|parser| {
            let mut reader = Reader { parser, dialect };
            let Ok(data_type) = reader.function_type() else {
                return parser.expected_ref("a type", parser.peek_token_ref());
            };
            match reader.is_at("default") || matches!(reader.peek(0), Token::Comma | Token::RParen | Token::Eq) {
                true => Ok(data_type),
                false => parser.expected_ref("the end of a parameter", parser.peek_token_ref()),
            }
        })?)
    }

    fn function_result(&mut self) -> Parse<FunctionResult> {
        Ok(if self.eat("table") {
            FunctionResult::Table(self.parenthesized_list(|reader| Ok((reader.ident()?, reader.function_type()?)))?)
        } else if self.eat("setof") {
            FunctionResult::SetOf(self.function_type()?)
        } else {
            FunctionResult::Value(self.function_type()?)
        })
    }

    fn function_clause(&mut self, create: &mut CreateFunction) -> Parse<()> {
        let at = self.location();
        let body = if self.eat("language") {
            return set_once(&mut create.language, self.option_value()?, at);
        } else if self.eat("as") {
            let text = self.string()?;
            if *self.peek(0) == Token::Comma {
                let error = SqlError::unsupported("a function body with a link symbol");
                return Err(error.hint("Write AS $$ statements $$, or RETURN expression.").into());
            }
            return set_once(&mut create.body, FunctionBody::Text(text), at);
        } else if self.eat("return") {
            FunctionBody::Return(Box::new(self.expr()?))
        } else if self.eat("begin atomic") {
            FunctionBody::Atomic(self.atomic_statements()?)
        } else {
            return self.function_option(&mut create.options);
        };
        match create.body.replace(body) {
            None => Ok(()),
            Some(_) => Err(SqlError::new(
                SqlState::INVALID_FUNCTION_DEFINITION,
                "duplicate function body specified",
            )
            .into()),
        }
    }

    /// The statements of BEGIN ATOMIC, whose END is the last token.
    fn atomic_statements(&mut self) -> Parse<Vec<sqlparser::ast::Statement>> {
        let mut statements = Vec::new();
        while *self.peek(1) != Token::EOF {
            let mut tokens = Vec::new();
            while !self.is_at_end() && !self.eat_token(&Token::SemiColon) {
                tokens.push(self.parser.next_token());
            }
            let Some(first) = tokens.first_mut() else { continue };
            let verb = first.token.to_string().to_uppercase();
            if verb == "RETURN" {
                first.token = Token::make_keyword("SELECT");
            } else if ![
                "SELECT", "WITH", "VALUES", "TABLE", "(", "INSERT", "UPDATE", "DELETE", "MERGE",
            ]
            .contains(&&*verb)
            {
                return unsupported(format!("{verb} in an unquoted SQL function body"));
            }
            statements.push(crate::query_parser(self.dialect, tokens)?.parse_statement()?);
        }
        self.expect("end")?;
        Ok(statements)
    }

    fn function_option(&mut self, options: &mut FunctionOptions) -> Parse<()> {
        let volatilities = [
            ("immutable", Volatility::Immutable),
            ("stable", Volatility::Stable),
            ("volatile", Volatility::Volatile),
        ];
        let strictness = [
            ("strict", true),
            ("returns null on null input", true),
            ("called on null input", false),
        ];
        self.refuse(UNSUPPORTED_OPTIONS)?;
        let at = self.location();
        self.skip("external");
        if let Some(volatility) = self.choose(&volatilities) {
            set_once(&mut options.volatility, volatility, at)
        } else if let Some(strict) = self.choose(&strictness) {
            set_once(&mut options.strict, strict, at)
        } else if self.eat("parallel") {
            set_once(&mut options.parallel, self.expect_one(&SAFETIES)?, at)
        } else if let Some(is_definer) = self.choose(&[("security definer", true), ("security invoker", false)]) {
            set_once(&mut options.is_definer, is_definer, at)
        } else if let Some(is_leakproof) = self.choose(&[("leakproof", true), ("not leakproof", false)]) {
            set_once(&mut options.is_leakproof, is_leakproof, at)
        } else if self.eat("cost") {
            set_once(&mut options.cost, self.estimate("COST")?, at)
        } else if self.eat("rows") {
            set_once(&mut options.rows, self.estimate("ROWS")?, at)
        } else if self.eat("reset") {
            let name = (!self.eat("all")).then(|| self.function_setting_name()).transpose()?;
            options.settings.push((name, SetValue::Default));
            Ok(())
        } else {
            self.expect("set")?;
            options
                .settings
                .push((Some(self.function_setting_name()?), self.function_setting()?));
            Ok(())
        }
    }

    fn function_setting_name(&mut self) -> Parse<String> {
        if let Some(name) = self.choose(&[("time zone", "timezone"), ("schema", "search_path")]) {
            return Ok(name.to_owned());
        }
        let parts = self
            .name()?
            .0
            .into_iter()
            .filter_map(|part| Some(part.as_ident()?.value.to_lowercase()));
        Ok(parts.collect::<Vec<_>>().join("."))
    }

    fn function_setting(&mut self) -> Parse<SetValue> {
        let _ = self.eat("to") || self.eat_token(&Token::Eq);
        Ok(if self.eat("from current") {
            SetValue::Current
        } else if self.eat("default") {
            SetValue::Default
        } else {
            SetValue::List(self.list(Self::option_value)?)
        })
    }

    /// The number after COST or ROWS.
    fn estimate(&mut self, clause: &str) -> Parse<f32> {
        match self.number()?.parse::<f32>() {
            Ok(number) if number > 0.0 && number.is_finite() => Ok(number),
            _ => Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("{clause} must be positive")).into()),
        }
    }

    /// `name [( parameter, … )]`; names and output parameters play no part in identifying a function.
    pub(super) fn function_name(&mut self, class: RoutineClass) -> Parse<FunctionName> {
        let name = self.name()?;
        let arguments = (*self.peek(0) == Token::LParen)
            .then(|| self.routine_arguments())
            .transpose()?;
        let input_types = arguments.map(|arguments| {
            let inputs = arguments
                .into_iter()
                .filter(|argument| argument.mode != ArgumentMode::Out);
            inputs.map(|argument| argument.data_type).collect()
        });
        Ok(FunctionName {
            class,
            name,
            input_types,
        })
    }

    pub(super) fn alter_function(&mut self, class: RoutineClass) -> Parse<AlterFunction> {
        let function = self.function_name(class)?;
        let change = if self.eat("rename to") {
            FunctionChange::RenameTo(self.ident()?)
        } else if self.eat("owner to") {
            FunctionChange::OwnerTo(self.role_spec()?)
        } else if matches!(self.peek(2), Token::Word(_)) && self.eat("set schema") {
            FunctionChange::SetSchema(self.ident()?)
        } else {
            let mut options = FunctionOptions::default();
            while !self.eat("restrict") && !self.is_at_end() {
                self.function_option(&mut options)?;
            }
            FunctionChange::Options(options)
        };
        Ok(AlterFunction { function, change })
    }

    pub(super) fn drop_function(&mut self, class: RoutineClass) -> Parse<DropFunction> {
        Ok(DropFunction {
            if_exists: self.eat("if exists"),
            functions: self.list(|reader| reader.function_name(class))?,
            cascade: self.cascade(),
        })
    }
}
