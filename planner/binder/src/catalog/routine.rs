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

/// A function, a procedure or an aggregate.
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
    /// Its language and its rarer options.
    #[serde(default, skip_serializing_if = "RoutineTraits::is_default")]
    pub traits: RoutineTraits,
}

/// How a routine differs from a plain function in SQL.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RoutineTraits {
    /// LANGUAGE
    pub language: Language,
    /// CREATE PROCEDURE
    pub is_procedure: bool,
    /// SECURITY DEFINER
    pub is_definer: bool,
    /// LEAKPROOF
    pub is_leakproof: bool,
    /// COST
    pub cost: Option<f32>,
    /// ROWS
    pub rows: Option<f32>,
    /// SET
    pub settings: super::SettingList,
    /// The domain that the result is declared to be of.
    pub result_domain: Option<u32>,
}

impl RoutineTraits {
    fn is_default(&self) -> bool {
        *self == RoutineTraits::default()
    }
}

/// The language of a body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the languages of their names")]
pub enum Language {
    #[default]
    Sql,
    Plpgsql,
}

/// CREATE AGGREGATE
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Aggregate {
    /// SFUNC
    pub step: u32,
    /// STYPE
    pub state: Type,
    /// FINALFUNC
    pub finish: Option<u32>,
    /// FINALFUNC_EXTRA
    pub has_extra: bool,
    /// INITCOND
    pub initial: Option<String>,
}

/// What a function runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum RoutineBody {
    /// `AS '…'`: statements, as they were written.
    Statements(String),
    /// `RETURN expression`
    Return(String),
    /// `BEGIN ATOMIC … END`: statements whose tables and functions have their schemas.
    Atomic(Vec<String>),
    /// No body, but the functions that compute an aggregate.
    Aggregate(Aggregate),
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
    /// The domain that it is declared to be of; `ty` is the base type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub of_domain: Option<u32>,
}

impl RoutineArg {
    /// The type as it was declared.
    pub fn declared(&self) -> Type {
        self.of_domain.map_or(self.ty, Type::new)
    }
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

    /// The arguments that a call has. That of a procedure has a placeholder for each output.
    pub fn call_args(&self) -> impl Iterator<Item = &RoutineArg> {
        self.args
            .iter()
            .filter(|arg| arg.mode.is_input() || self.traits.is_procedure)
    }

    /// The result's type as it was declared.
    pub fn declared_result(&self) -> Type {
        self.traits.result_domain.map_or(self.returns, Type::new)
    }

    /// Its definition, if it is an aggregate.
    pub fn aggregate(&self) -> Option<&Aggregate> {
        match &self.body {
            RoutineBody::Aggregate(aggregate) => Some(aggregate),
            _ => None,
        }
    }

    /// What it is, as messages name it.
    pub fn word(&self) -> &'static str {
        match self.aggregate() {
            Some(_) => "aggregate",
            None if self.traits.is_procedure => "procedure",
            None => "function",
        }
    }

    /// The name of its language.
    pub fn language(&self) -> &'static str {
        match self.traits.language {
            _ if self.aggregate().is_some() => "internal",
            Language::Sql => "sql",
            Language::Plpgsql => "plpgsql",
        }
    }

    /// Whether its body may take the place of a call.
    pub fn can_be_inlined(&self) -> bool {
        let traits = &self.traits;
        let has_domains = traits.result_domain.is_some() || self.args.iter().any(|arg| arg.of_domain.is_some());
        self.language() == "sql"
            && !traits.is_procedure
            && !traits.is_definer
            && traits.settings.is_empty()
            && !has_domains
    }

    /// What a polymorphic type stands for in a call with inputs of these types.
    pub fn concrete(&self, ty: Type, inputs: &[Type]) -> Type {
        let family = |ty: u32| match ty {
            oid::ANYELEMENT | oid::ANYNONARRAY | oid::ANYENUM | oid::ANYRANGE | oid::ANYMULTIRANGE => {
                Some((oid::ANYELEMENT, false))
            }
            oid::ANYARRAY => Some((oid::ANYELEMENT, true)),
            oid::ANYCOMPATIBLE | oid::ANYCOMPATIBLENONARRAY => Some((oid::ANYCOMPATIBLE, false)),
            oid::ANYCOMPATIBLEARRAY => Some((oid::ANYCOMPATIBLE, true)),
            _ => None,
        };
        let is_range = |ty: Type| matches!(ty.oid, oid::ANYRANGE | oid::ANYMULTIRANGE);
        let Some((wanted, is_array)) = family(ty.oid) else {
            return ty;
        };
        let element = self
            .inputs()
            .zip(inputs)
            .find_map(|(arg, given)| match family(arg.ty.oid)? {
                (own, _) if own != wanted => None,
                (_, true) => crate::types::element_of(given.oid),
                _ if is_range(arg.ty) => crate::types::range::element_as(arg.ty.oid, given.oid),
                (_, false) => Some(given.oid),
            });
        let found = if is_array {
            element.and_then(crate::types::array_of)
        } else if is_range(ty) {
            element.and_then(|element| crate::types::range::over(ty.oid, element))
        } else {
            element
        };
        found.map_or(ty, Type::new)
    }

    /// The stored queries of a body that is written in SQL without quotes.
    pub fn body_queries(&self) -> Vec<String> {
        match &self.body {
            RoutineBody::Return(expression) => vec![format!("SELECT {expression}")],
            RoutineBody::Atomic(statements) => statements.clone(),
            RoutineBody::Statements(_) | RoutineBody::Aggregate(_) => Vec::new(),
        }
    }

    /// Its body in quotes; empty if it has none.
    pub fn source(&self) -> &str {
        match &self.body {
            RoutineBody::Statements(text) => text,
            _ => "",
        }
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
            columns if self.returns.oid == oid::RECORD && (columns.len() > 1 || self.traits.is_procedure) => {
                record_type(columns)
            }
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
            _ => parse::parse(&self.body_queries().join(";\n")),
        }
    }

    /// The function as the binder resolves it beside the built-in ones.
    ///
    /// Those live as long as the process, and so must this: a definition is kept once and for ever. What is kept is the
    /// signature, some hundred bytes for each that the process has ever seen.
    pub fn function(&self, schema: &str) -> &'static Function {
        static KNOWN: LazyLock<Mutex<HashMap<String, &'static Function>>> = LazyLock::new(Mutex::default);
        let args: Vec<u32> = self.call_args().map(|arg| arg.ty.oid).collect();
        let kind = match self.is_set {
            true => FunctionKind::Set,
            false if self.aggregate().is_some() => FunctionKind::Aggregate,
            false => FunctionKind::Scalar,
        };
        let defaults = self.inputs().filter(|arg| arg.default.is_some()).count();
        let names: Vec<&str> = self.call_args().map(|arg| arg.name.as_deref().unwrap_or("")).collect();
        let columns = self.columns();
        let key = format!(
            "{} {schema:?} {:?} {args:?} {names:?} {defaults} {:?} {columns:?} {kind:?} {} {}",
            self.id, self.name, self.returns, self.volatility, self.strict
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
            kind,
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
