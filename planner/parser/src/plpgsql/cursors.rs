//! OPEN, FETCH, MOVE and CLOSE.

use super::compiler::Compiler;
use super::{Count, Op, Source, Target, VariableId};
use crate::command::{ALL, Direction};
use crate::{SqlResult, SqlState};

type Towards = fn(i64) -> Direction;

impl Compiler<'_> {
    fn cursor_variable(&mut self) -> SqlResult<VariableId> {
        let first = self.at;
        match self.maybe_target() {
            Some(Target { variable, field: None }) => Ok(variable),
            Some(_) => Err(self.error(
                first,
                SqlState::DATATYPE_MISMATCH,
                "cursor variable must be a simple variable",
            )),
            None => self.target().map(|target| target.variable),
        }
    }

    pub(super) fn open_cursor(&mut self) -> SqlResult<()> {
        let cursor = self.cursor_variable()?;
        if self.program.variables[cursor.0].cursor.is_some() {
            return self.open_bound(cursor);
        }
        let scroll = self.choose(&[("scroll", true), ("no scroll", false)]);
        if !self.eat("for") {
            return Err(self.near("syntax error, expected \"FOR\""));
        }
        let source = self.source(";")?;
        self.emit(Op::Open { cursor, source, scroll });
        Ok(())
    }

    /// The arguments of a bound cursor, and its opening.
    pub(super) fn open_bound(&mut self, cursor: VariableId) -> SqlResult<()> {
        let variable = &self.program.variables[cursor.0];
        let (name, bound) = (
            variable.name.clone(),
            variable.cursor.clone().expect("checked by the caller"),
        );
        match (bound.arguments.is_empty(), self.is_at("(")) {
            (true, true) => return Err(self.syntax(self.at, format!("cursor \"{name}\" has no arguments"))),
            (false, false) => return Err(self.syntax(self.at, format!("cursor \"{name}\" has arguments"))),
            (true, false) => {}
            (false, true) => self.cursor_arguments(&name, &bound.arguments)?,
        }
        self.emit(Op::Open {
            cursor,
            source: Source::Static(bound.query),
            scroll: bound.scroll,
        });
        Ok(())
    }

    fn cursor_arguments(&mut self, cursor: &str, arguments: &[VariableId]) -> SqlResult<()> {
        let mut given = Vec::new();
        self.expect("(")?;
        for (number, positional) in arguments.iter().enumerate() {
            let (first, mut variable) = (self.at, *positional);
            let name_of = |compiler: &Self, id: VariableId| compiler.program.variables[id.0].name.clone();
            if self.is_ahead(1, ":=") {
                let name = self.name()?;
                let found = arguments.iter().find(|id| name_of(self, **id) == name);
                let missing = || self.syntax(first, format!("cursor \"{cursor}\" has no argument named \"{name}\""));
                variable = *found.ok_or_else(missing)?;
                self.at += 1;
            }
            if given.contains(&variable) {
                let name = name_of(self, variable);
                let message = format!("value for parameter \"{name}\" of cursor \"{cursor}\" specified more than once");
                return Err(self.syntax(first, message));
            }
            given.push(variable);
            let value = self.expression(&[")", ","])?;
            self.emit(Op::Assign {
                target: Target { variable, field: None },
                value,
            });
            match (self.is_at(")"), number + 1 == arguments.len()) {
                (true, false) => {
                    return Err(self.syntax(self.at, format!("not enough arguments for cursor \"{cursor}\"")));
                }
                (false, true) => {
                    return Err(self.syntax(self.at, format!("too many arguments for cursor \"{cursor}\"")));
                }
                _ => self.at += 1,
            }
        }
        Ok(())
    }

    pub(super) fn fetch(&mut self, is_fetch: bool) -> SqlResult<()> {
        let first = self.at - 1;
        let (direction, count, is_single) = self.direction()?;
        let _ = self.eat("from") || self.eat("in");
        let cursor = self.cursor_variable()?;
        let mut targets = Vec::new();
        if is_fetch {
            self.expect("into")?;
            targets = self.targets()?;
        }
        if is_fetch && !is_single {
            return Err(self.error(
                first,
                SqlState::FEATURE_NOT_SUPPORTED,
                "FETCH statement cannot return multiple rows",
            ));
        }
        self.program.runs_queries = true;
        self.emit(Op::Fetch {
            cursor,
            direction,
            count,
            targets,
        });
        Ok(())
    }

    /// The direction, the count, and whether that is one row at most.
    fn direction(&mut self) -> SqlResult<(Towards, Count, bool)> {
        let (forward, backward, absolute): (Towards, Towards, Towards) =
            (Direction::Forward, Direction::Backward, Direction::Absolute);
        let is_at_cursor =
            |this: &Self| this.is_at("from") || this.is_at("in") || this.is_ahead(1, "into") || this.is_ahead(1, ";");
        let fixed = [
            ("next", (forward, 1)),
            ("prior", (backward, 1)),
            ("first", (absolute, 1)),
            ("last", (absolute, -1)),
            ("all", (forward, ALL)),
            ("forward all", (forward, ALL)),
            ("backward all", (backward, ALL)),
        ];
        if let Some((direction, count)) = self.choose(if is_at_cursor(self) { &[] } else { &fixed }) {
            return Ok((direction, Count::Fixed(count), count != ALL));
        }
        let counted = [
            ("absolute", (absolute, true)),
            ("relative", (Direction::Relative as Towards, true)),
            ("forward", (forward, false)),
            ("backward", (backward, false)),
        ];
        let (direction, is_single) = self.choose(&counted).unwrap_or((forward, false));
        match is_at_cursor(self) || self.is_ahead(1, ".") {
            true => Ok((direction, Count::Fixed(1), true)),
            false => Ok((direction, Count::Computed(self.expression(&["from", "in"])?), is_single)),
        }
    }

    pub(super) fn close_cursor(&mut self) -> SqlResult<()> {
        let cursor = self.cursor_variable()?;
        self.emit(Op::Close(cursor));
        Ok(())
    }
}
