//! The DECLARE section of a block.

use planner_types::{Type, oid};
use sqlparser::ast::Expr;

use super::compiler::Compiler;
use super::{BoundCursor, Op, TypeName, VariableId};
use crate::{SqlError, SqlResult, SqlState};

impl Compiler<'_> {
    pub(super) fn declarations(&mut self) -> SqlResult<()> {
        while !self.is_at("begin") {
            if self.is_at("<<") {
                return Err(self.syntax(self.at, "block label must be placed before DECLARE, not after"));
            }
            if !self.eat("declare") {
                self.declaration()?;
            }
        }
        Ok(())
    }

    fn new_name(&mut self) -> SqlResult<String> {
        if self
            .name_ahead(0)
            .is_some_and(|name| self.program.is_local(self.names, name))
        {
            return Err(self.near("duplicate declaration"));
        }
        self.name()
    }

    fn declaration(&mut self) -> SqlResult<()> {
        self.place = (self.line(), "");
        let name = self.new_name()?;
        if self.eat("alias for") {
            let (first, written) = (self.at, self.dotted().join("."));
            let target = self.maybe_target().filter(|target| target.field.is_none());
            let missing = || {
                self.error(
                    first,
                    SqlState::UNDEFINED_OBJECT,
                    format!("variable \"{written}\" does not exist"),
                )
            };
            self.add_name(&name, Some(target.ok_or_else(missing)?.variable));
            return self.expect(";");
        }
        let id = match self.choose(&[
            ("cursor", None),
            ("scroll cursor", Some(true)),
            ("no scroll cursor", Some(false)),
        ]) {
            Some(scroll) => self.cursor_declaration(&name, scroll)?,
            None => self.variable_declaration(&name)?,
        };
        self.emit(Op::Declare(id));
        self.expect(";")
    }

    fn variable_declaration(&mut self, name: &str) -> SqlResult<VariableId> {
        let is_constant = self.eat("constant");
        let ty = self.type_name(&[";", ":=", "=", "default", "not"])?;
        let not_null = self.eat("not null").then_some(self.at - 2);
        let has_default = self.eat(":=") || self.eat("=") || self.eat("default");
        let default = has_default.then(|| self.expression(&[";"])).transpose()?;
        if let (Some(token), None) = (not_null, default) {
            let message = format!("variable \"{name}\" must have a default value, since it's declared NOT NULL");
            return Err(self.error(token, SqlState::NULL_VALUE_NOT_ALLOWED, message));
        }
        let id = self.add_variable(name, ty);
        let variable = &mut self.program.variables[id.0];
        (variable.is_constant, variable.not_null, variable.default) = (is_constant, not_null.is_some(), default);
        Ok(id)
    }

    fn cursor_declaration(&mut self, name: &str, scroll: Option<bool>) -> SqlResult<VariableId> {
        let (outer, mut arguments) = (self.names, Vec::new());
        self.add_name(name, None);
        let mut has_more = self.eat("(");
        while has_more {
            let argument = self.new_name()?;
            let ty = self.type_name(&[")", ","])?;
            let id = self.add_variable(&argument, ty);
            self.emit(Op::Declare(id));
            arguments.push(id);
            has_more = self.eat(",") || self.expect(")").map(|()| false)?;
        }
        if !self.eat("is") {
            self.expect("for")?;
        }
        let query = self.query(&[";"])?;
        self.names = outer;
        let id = self.add_variable(name, TypeName::Fixed(Type::new(oid::REFCURSOR)));
        self.program.variables[id.0].cursor = Some(BoundCursor {
            arguments,
            query,
            scroll,
        });
        Ok(id)
    }

    fn type_name(&mut self, ends: &[&str]) -> SqlResult<TypeName> {
        let parts: Vec<String> = self.dotted().into_iter().map(str::to_owned).collect();
        let length = (2 * parts.len()).saturating_sub(1);
        if length > 0 && self.is_ahead(length, "%") {
            let (first, is_row) = (self.at, self.is_ahead(length + 1, "rowtype"));
            let like = if is_row { None } else { self.maybe_target() };
            self.at = first + length + 1;
            self.expect(if is_row { "rowtype" } else { "type" })?;
            return Ok(match like {
                Some(target) => TypeName::Like(target),
                None if is_row => TypeName::Row(parts),
                None => TypeName::Column(parts),
            });
        }
        if ends.iter().any(|end| self.is_at(end)) {
            return Err(self.near("missing data type declaration"));
        }
        let tokens = self.until(ends, "expression")?;
        let prefix = "SELECT NULL::";
        let origin = crate::errors::position_at(self.text, self.pieces[tokens.start].bytes.start) - 1;
        let placed =
            |error: SqlError| error.with_position(|at| Some(origin + at.saturating_sub(prefix.len() as u32).max(1)));
        let statements = crate::parse_input(&format!("{prefix}{}", self.text_of(tokens.clone()))).map_err(placed)?;
        let mut value = statements
            .first()
            .and_then(|statement| crate::only_value(&statement.ast));
        if let Some(Expr::Collate { expr, collation }) = value {
            if !collation
                .to_string()
                .trim_matches('"')
                .rsplit('"')
                .next()
                .is_some_and(|name| ["C", "POSIX", "default"].contains(&name))
            {
                return Err(SqlError::unsupported("COLLATE on a variable"));
            }
            value = Some(expr);
        }
        match value {
            Some(Expr::Cast { data_type, .. }) => Ok(TypeName::Named(data_type.clone())),
            _ => Err(self.syntax(tokens.start, format!("invalid type name \"{}\"", self.text_of(tokens)))),
        }
    }
}
