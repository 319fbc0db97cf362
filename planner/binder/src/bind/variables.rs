//! The variables of a PL/pgSQL function in its SQL. Each variable or field that a statement names becomes a parameter.

use std::sync::Arc;

use sqlparser::ast::Ident;

use super::Binder;
use super::expr::take_field;
use crate::bound::{Expr, ExprKind, FunctionCall, OutputColumn, Rel};
use crate::functions::CastContext;
use crate::parse::plpgsql::{Conflict, Names, Program, Target, VariableId};
use crate::{SqlError, SqlResult, SqlState, Type, types};

/// The variables that a statement sees.
pub struct Variables {
    /// The function.
    pub program: Arc<Program>,
    /// The statement's place in it; `None` for a statement of EXECUTE, which sees no variable.
    pub names: Option<Names>,
    /// The type of each variable now.
    pub types: Vec<Type>,
    /// What a name means that is also a column's.
    pub conflict: Conflict,
    /// The transition tables of a trigger: names, and the variables that hold their rows as arrays.
    pub tables: Vec<(String, VariableId)>,
    /// Parameters that the statement has of its own, before those for variables.
    pub parameter_count: usize,
}

/// What a parameter stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VariableUse {
    /// The variable.
    pub variable: VariableId,
    /// Its type when the statement was bound.
    pub ty: Type,
    /// The position of a field, if only that is used.
    pub field: Option<usize>,
}

impl Binder<'_> {
    /// Lets the statement see variables.
    pub fn with_variables(mut self, variables: Option<Arc<Variables>>) -> Self {
        self.variables = variables;
        self
    }

    /// What the parameters after the statement's own stand for.
    pub fn used_variables(&self) -> &[VariableUse] {
        &self.used_variables
    }

    /// Those that the text at hand sees; the text of a view or a default sees none.
    fn visible_variables(&self) -> Option<Arc<Variables>> {
        self.variables.clone().filter(|_| !self.source.is_hidden())
    }

    /// The variable that a dotted name is, or the field of one.
    pub(super) fn variable(&mut self, parts: &[&str], position: Option<u32>) -> SqlResult<Option<Expr>> {
        let Some(variables) = self.visible_variables() else {
            return Ok(None);
        };
        let Some((variable, count)) = variables
            .names
            .and_then(|names| variables.program.resolve(names, parts))
        else {
            return Ok(None);
        };
        match parts[count..] {
            [] => self.use_variable(&variables, variable, None, position).map(Some),
            [field] if types::is_row(variables.types[variable.0].oid) => {
                self.use_variable(&variables, variable, Some(field), position).map(Some)
            }
            _ => Ok(None),
        }
    }

    fn use_variable(
        &mut self,
        variables: &Variables,
        variable: VariableId,
        field: Option<&str>,
        position: Option<u32>,
    ) -> SqlResult<Expr> {
        let mut used = VariableUse {
            variable,
            ty: variables.types[variable.0],
            field: None,
        };
        let mut ty = used.ty;
        if let Some(field) = field {
            let name = &variables.program.variables[variable.0].name;
            let fields = self.fields_of(ty).ok_or_else(|| Variables::unassigned(name))?;
            let at = fields
                .iter()
                .position(|(known, _)| known == field)
                .ok_or_else(|| Variables::no_field(name, field))?;
            (used.field, ty) = (Some(at), fields[at].1);
        }
        if ty == Type::UNKNOWN {
            ty = Type::TEXT;
        }
        let index = variables.parameter_count
            + self
                .used_variables
                .iter()
                .position(|known| *known == used)
                .unwrap_or_else(|| {
                    self.used_variables.push(used);
                    self.used_variables.len() - 1
                });
        self.set_parameter(index, ty);
        Ok(Expr {
            kind: ExprKind::Parameter(index),
            ty,
            position,
        })
    }

    /// A name that may be a column's or a variable's.
    pub(super) fn bind_name(&mut self, parts: &[Ident]) -> SqlResult<Expr> {
        let Some(variables) = self.visible_variables() else {
            return self.bind_column_name(parts);
        };
        let words: Vec<&str> = parts.iter().map(|part| part.value.as_str()).collect();
        let position = parts.first().and_then(|part| self.at(part.span));
        if variables.conflict == Conflict::UseVariable
            && let Some(variable) = self.variable(&words, position)?
        {
            return Ok(variable);
        }
        match self.bind_column_name(parts) {
            Err(error) if matches!(error.code(), SqlState::UNDEFINED_COLUMN | SqlState::UNDEFINED_TABLE) => {
                self.variable(&words, position)?.ok_or(error)
            }
            Ok(_)
                if variables.conflict == Conflict::Error && matches!(self.variable(&words, position), Ok(Some(_))) =>
            {
                let message = format!("column reference \"{}\" is ambiguous", words.join("."));
                Err(SqlError::new(SqlState::AMBIGUOUS_COLUMN, message)
                    .detail("It could refer to either a PL/pgSQL variable or a table column.")
                    .at(position))
            }
            column => column,
        }
    }

    /// The rows of the transition table of a name.
    pub(super) fn transition_table(&mut self, name: &str) -> SqlResult<Option<(Rel, Vec<OutputColumn>)>> {
        let Some(variables) = self.visible_variables() else {
            return Ok(None);
        };
        let Some((_, variable)) = variables.tables.iter().find(|(known, _)| known == name) else {
            return Ok(None);
        };
        let array = self.use_variable(&variables, *variable, None, None)?;
        let ty = Type::new(types::element_of(array.ty.oid).expect("a transition table is an array"));
        let unnest = crate::functions::by_name("unnest")
            .iter()
            .find(|function| function.args == [types::oid::ANYARRAY]);
        let call = FunctionCall {
            function: unnest.expect("built in"),
            args: vec![array],
            ty,
        };
        let row = self.new_column(name, ty);
        let whole = super::expr_column(&row);
        let fields = self.fields_of(ty).unwrap_or_default().into_iter().enumerate();
        let columns: Vec<_> = fields
            .map(|(at, (name, ty))| (self.new_column(&name, ty), take_field(whole.clone(), at, ty)))
            .collect();
        let input = Box::new(Rel::ProjectSet {
            input: Box::new(Rel::OneRow),
            calls: vec![(call, row)],
        });
        let outputs = columns.iter().map(|(column, _)| column.clone()).collect();
        Ok(Some((Rel::Project { input, columns }, outputs)))
    }

    /// The value of a target before a part of it is assigned.
    pub(super) fn target_value(&mut self, target: &Target) -> SqlResult<Expr> {
        let variables = self.variables.clone().expect("a target is a variable");
        self.use_variable(&variables, target.variable, target.field.as_deref(), None)
    }

    /// Converts the first parameter as PL/pgSQL assigns: by an assignment cast if there is one, and else through text.
    ///
    /// # Errors
    /// What binding the cast reports.
    pub fn bind_conversion(&mut self, from: Type, to: Type) -> SqlResult<Expr> {
        let value = Expr {
            kind: ExprKind::Parameter(0),
            ty: from,
            position: None,
        };
        if let Some(converted) = self.try_coerce(value.clone(), to, CastContext::Assignment)? {
            return Ok(converted);
        }
        let converted = Expr {
            kind: ExprKind::ConvertIo(Box::new(value)),
            ty: Type::new(to.oid),
            position: None,
        };
        Ok(self.apply_modifier(converted, to, false))
    }
}

impl Variables {
    /// 55000 for a field of a record that has no value yet.
    pub fn unassigned(record: &str) -> SqlError {
        SqlError::new(
            SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
            format!("record \"{record}\" is not assigned yet"),
        )
        .detail("The tuple structure of a not-yet-assigned record is indeterminate.")
    }

    /// 42703
    pub fn no_field(record: &str, field: &str) -> SqlError {
        SqlError::new(
            SqlState::UNDEFINED_COLUMN,
            format!("record \"{record}\" has no field \"{field}\""),
        )
    }
}
