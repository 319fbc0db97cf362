//! Routine: a function that a user defined, as the registry stores it, and as the binder finds it among the built-in ones.

use std::collections::HashMap;
use std::sync::LazyLock;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::acl::Acl;
use crate::bound::shape::record_type;
use crate::functions::{Body, Function, FunctionKind, Volatility};
use crate::types::oid;
use crate::{SqlResult, Type, parse};

/// A function in LANGUAGE sql.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Routine {
    /// `pg_proc.oid`
    pub id: u32,
    /// OID of the schema.
    pub schema: u32,
    /// Name without schema.
    pub name: String,
    /// Owning role.
    pub owner: u32,
    /// Arguments as they were declared, those of RETURNS TABLE last.
    pub args: Vec<RoutineArg>,
    /// Type of the result, or of one row of it; `record` if the arguments name several columns.
    pub returns: Type,
    /// RETURNS SETOF, RETURNS TABLE
    pub is_set: bool,
    /// IMMUTABLE, STABLE, VOLATILE: `i`, `s`, `v`.
    pub volatility: char,
    /// STRICT
    pub strict: bool,
    /// PARALLEL: `s`, `r`, `u`. Kept for the catalogs: nothing here runs a function beside itself.
    pub parallel: char,
    /// What it runs.
    pub body: RoutineBody,
    /// Who may call it; the default list if there is none.
    #[serde(default)]
    pub acl: Option<Acl>,
    /// COMMENT ON FUNCTION.
    #[serde(default)]
    pub comment: Option<String>,
}

/// What a function runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum RoutineBody {
    /// `AS '…'`: statements, as they were written.
    Statements(String),
    /// `RETURN expression`
    Return(String),
}

/// An argument.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RoutineArg {
    /// Name.
    pub name: Option<String>,
    /// Type.
    pub ty: Type,
    /// Whether it is given, returned, or both.
    pub mode: ArgMode,
    /// DEFAULT, as SQL text.
    pub default: Option<String>,
}

/// Whether an argument is given, returned, or both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the modes of their names")]
pub enum ArgMode {
    In,
    Out,
    InOut,
    Variadic,
    /// A column of RETURNS TABLE.
    Table,
}

impl ArgMode {
    /// Whether the caller gives a value.
    pub fn is_input(self) -> bool {
        matches!(self, ArgMode::In | ArgMode::InOut | ArgMode::Variadic)
    }

    /// Whether it is part of the result.
    pub fn is_output(self) -> bool {
        matches!(self, ArgMode::Out | ArgMode::InOut | ArgMode::Table)
    }

    /// As `pg_proc.proargmodes` has it.
    pub fn letter(self) -> &'static str {
        match self {
            ArgMode::In => "i",
            ArgMode::Out => "o",
            ArgMode::InOut => "b",
            ArgMode::Variadic => "v",
            ArgMode::Table => "t",
        }
    }
}

impl Routine {
    /// The arguments a caller gives.
    pub fn inputs(&self) -> impl Iterator<Item = &RoutineArg> {
        self.args.iter().filter(|arg| arg.mode.is_input())
    }

    /// Types of the arguments a caller gives: what tells functions of one name apart.
    pub fn input_types(&self) -> Vec<u32> {
        self.inputs().map(|arg| arg.ty.oid).collect()
    }

    /// Columns of the result that the arguments name.
    pub fn columns(&self) -> Vec<(String, Type)> {
        let outputs = self.args.iter().filter(|arg| arg.mode.is_output());
        let named = outputs.enumerate().map(|(at, arg)| {
            let name = arg.name.clone().unwrap_or_else(|| format!("column{}", at + 1));
            (name, arg.ty)
        });
        named.collect()
    }

    /// The result's type as callers see it: a record knows its columns.
    pub fn result(&self) -> Type {
        match self.columns() {
            columns if self.returns.oid == oid::RECORD && columns.len() > 1 => record_type(columns),
            _ => self.returns,
        }
    }

    /// Its statements.
    ///
    /// # Errors
    /// What parsing them reports.
    pub fn statements(&self) -> SqlResult<Vec<crate::parse::Parsed>> {
        match &self.body {
            RoutineBody::Statements(text) => parse::parse_input(text),
            RoutineBody::Return(expression) => parse::parse(&format!("SELECT {expression}")),
        }
    }

    /// The function as the binder resolves it beside the built-in ones.
    ///
    /// Those live as long as the process, and so must this: a definition is kept once and for ever. What is kept is the
    /// signature, some hundred bytes for each that the process has ever seen.
    pub fn function(&self, schema: &str) -> &'static Function {
        static KNOWN: LazyLock<Mutex<HashMap<String, &'static Function>>> = LazyLock::new(Mutex::default);
        let args = self.input_types();
        let defaults = self.inputs().filter(|arg| arg.default.is_some()).count();
        let names: Vec<&str> = self.inputs().map(|arg| arg.name.as_deref().unwrap_or("")).collect();
        let columns = self.columns();
        let key = format!(
            "{} {schema:?} {:?} {args:?} {names:?} {defaults} {:?} {columns:?} {} {} {}",
            self.id, self.name, self.returns, self.is_set, self.volatility, self.strict
        );
        let mut known = KNOWN.lock();
        if let Some(function) = known.get(&key) {
            return function;
        }
        let text = |text: &str| -> &'static str { String::leak(text.to_owned()) };
        let function = Function {
            oid: self.id,
            // With its schema, so that nothing takes it for a built-in one of the name.
            name: text(&format!("{schema}.{}", self.name)),
            names: names.into_iter().map(text).collect::<Vec<_>>().leak(),
            variadic: self.args.iter().any(|arg| arg.mode == ArgMode::Variadic),
            args: args.leak(),
            // Only their number counts: the binder reads them where they are stored.
            defaults: vec![""; defaults].leak(),
            returns: self.returns.oid,
            columns: {
                let columns = columns.iter().map(|(name, ty)| (text(name), ty.oid));
                columns.collect::<Vec<_>>().leak()
            },
            kind: match self.is_set {
                true => FunctionKind::Set,
                false => FunctionKind::Scalar,
            },
            strict: self.strict,
            volatility: match self.volatility {
                'i' => Volatility::Immutable,
                's' => Volatility::Stable,
                _ => Volatility::Volatile,
            },
            body: Body::Routine,
        };
        let function: &'static Function = Box::leak(Box::new(function));
        known.insert(key, function);
        function
    }
}
