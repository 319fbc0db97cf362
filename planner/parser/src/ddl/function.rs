//! CREATE, ALTER and DROP FUNCTION.

use sqlparser::ast::{DataType, Expr, Ident, ObjectName};
use sqlparser::tokenizer::Token;

use super::RoleSpec;
use super::reader::{Parse, Reader, set_once};
use crate::{SqlError, SqlState};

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
    /// IMMUTABLE, STABLE or VOLATILE.
    pub volatility: Option<Volatility>,
    /// True for STRICT and RETURNS NULL ON NULL INPUT, false for CALLED ON NULL INPUT.
    pub strict: Option<bool>,
    /// PARALLEL
    pub parallel: Option<Parallel>,
    /// AS or RETURN.
    pub body: Option<FunctionBody>,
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
}

/// A reference to a function.
#[derive(Clone, Debug, PartialEq)]
pub struct FunctionName {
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
    ("begin atomic", "BEGIN ATOMIC"),
    ("external security definer", "SECURITY DEFINER"),
    ("leakproof", "LEAKPROOF"),
    ("reset", "RESET of a function"),
    ("security definer", "SECURITY DEFINER"),
    ("set", "SET of a function"),
    ("support", "SUPPORT of a function"),
    ("transform", "TRANSFORM of a function"),
    ("window", "WINDOW of a function"),
];

/// Options that state what holds for every function.
const DEFAULT_OPTIONS: [&str; 3] = ["security invoker", "external security invoker", "not leakproof"];

impl Reader<'_, '_> {
    pub(super) fn create_function(&mut self, or_replace: bool) -> Parse<CreateFunction> {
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
            volatility: None,
            strict: None,
            parallel: None,
            body: None,
        };
        while !self.is_at_end() {
            self.function_option(&mut create)?;
        }
        Ok(create)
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
                (Some(name), self.data_type()?)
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
            let data_type = parser.parse_data_type()?;
            let reader = Reader { parser, dialect };
            match reader.is_at("default") || matches!(reader.peek(0), Token::Comma | Token::RParen | Token::Eq) {
                true => Ok(data_type),
                false => parser.expected_ref("the end of a parameter", parser.peek_token_ref()),
            }
        })?)
    }

    fn function_result(&mut self) -> Parse<FunctionResult> {
        Ok(if self.eat("table") {
            FunctionResult::Table(self.parenthesized_list(|reader| Ok((reader.ident()?, reader.data_type()?)))?)
        } else if self.eat("setof") {
            FunctionResult::SetOf(self.data_type()?)
        } else {
            FunctionResult::Value(self.data_type()?)
        })
    }

    fn function_option(&mut self, create: &mut CreateFunction) -> Parse<()> {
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
        let safeties = [
            ("parallel safe", Parallel::Safe),
            ("parallel restricted", Parallel::Restricted),
            ("parallel unsafe", Parallel::Unsafe),
        ];
        self.refuse(UNSUPPORTED_OPTIONS)?;
        let at = self.location();
        if self.eat("language") {
            set_once(&mut create.language, self.option_value()?, at)
        } else if let Some(volatility) = self.choose(&volatilities) {
            set_once(&mut create.volatility, volatility, at)
        } else if let Some(strict) = self.choose(&strictness) {
            set_once(&mut create.strict, strict, at)
        } else if let Some(parallel) = self.choose(&safeties) {
            set_once(&mut create.parallel, parallel, at)
        } else if self.eat("as") {
            let text = self.string()?;
            if *self.peek(0) == Token::Comma {
                let error = SqlError::unsupported("a function body with a link symbol");
                return Err(error.hint("Write AS $$ statements $$, or RETURN expression.").into());
            }
            set_once(&mut create.body, FunctionBody::Text(text), at)
        } else if self.eat("return") {
            match create.body.replace(FunctionBody::Return(Box::new(self.expr()?))) {
                None => Ok(()),
                Some(_) => {
                    let message = "duplicate function body specified";
                    Err(SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, message).into())
                }
            }
        } else if self.eat("cost") {
            self.estimate("COST")
        } else if self.eat("rows") {
            self.estimate("ROWS")?;
            match create.result {
                Some(FunctionResult::SetOf(_) | FunctionResult::Table(_)) => Ok(()),
                Some(FunctionResult::Value(_)) | None => {
                    let message = "ROWS is not applicable when function does not return a set";
                    Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message).into())
                }
            }
        } else if DEFAULT_OPTIONS.iter().any(|option| self.eat(option)) {
            Ok(())
        } else {
            self.unexpected()
        }
    }

    /// The number after COST or ROWS: a hint for PostgreSQL's planner, which is validated and not stored.
    fn estimate(&mut self, clause: &str) -> Parse<()> {
        match self.number()?.parse::<f64>() {
            Ok(number) if number > 0.0 => Ok(()),
            _ => Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("{clause} must be positive")).into()),
        }
    }

    /// `name [( parameter, … )]`; names and output parameters play no part in identifying a function.
    pub(super) fn function_name(&mut self) -> Parse<FunctionName> {
        let name = self.name()?;
        let has_list = *self.peek(0) == Token::LParen;
        let arguments = self.optional_list(Self::function_argument)?.into_iter();
        let inputs = arguments.filter(|argument| argument.mode != ArgumentMode::Out);
        Ok(FunctionName {
            name,
            input_types: has_list.then(|| inputs.map(|argument| argument.data_type).collect()),
        })
    }

    pub(super) fn alter_function(&mut self) -> Parse<AlterFunction> {
        let function = self.function_name()?;
        let change = if self.eat("rename to") {
            FunctionChange::RenameTo(self.ident()?)
        } else if self.eat("owner to") {
            FunctionChange::OwnerTo(self.role_spec()?)
        } else if self.eat("set schema") {
            FunctionChange::SetSchema(self.ident()?)
        } else {
            let error = SqlError::unsupported("this form of ALTER FUNCTION");
            return Err(error.hint("Use CREATE OR REPLACE FUNCTION.").into());
        };
        Ok(AlterFunction { function, change })
    }

    pub(super) fn drop_function(&mut self) -> Parse<DropFunction> {
        Ok(DropFunction {
            if_exists: self.eat("if exists"),
            functions: self.list(Self::function_name)?,
            cascade: self.cascade(),
        })
    }
}
