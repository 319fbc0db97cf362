//! LOOP, WHILE, FOR, FOREACH, EXIT and CONTINUE.

use planner_types::Type;
use sqlparser::tokenizer::Token;

use super::compiler::Compiler;
use super::{Address, Op, Source, Target, TypeName};
use crate::{SqlResult, SqlState};

impl Compiler<'_> {
    pub(super) fn any_loop(&mut self, label: Option<String>) -> SqlResult<()> {
        let (outer, line) = (self.open(label), self.line());
        self.place = (line, "LOOP");
        let mut top = self.here();
        let test = if self.eat("while") {
            self.place.1 = "WHILE";
            let condition = self.expression(&["loop"])?;
            Some(self.emit(Op::JumpUnless { condition, to: top }))
        } else if let Some(is_array) = self.choose(&[("for", false), ("foreach", true)]) {
            let targets = if is_array { self.foreach()? } else { self.for_head()? };
            self.depth += 1;
            top = self.emit(Op::Next { targets, end: top });
            Some(top)
        } else {
            None
        };
        self.expect("loop")?;
        let (place, depth) = (self.place, self.depth);
        self.constructs.last_mut().expect("opened above").again = Some((top, depth));
        self.statements()?;
        self.place = place;
        self.emit(Op::Jump { to: top, depth });
        test.into_iter().for_each(|test| self.land(test));
        self.leave();
        self.expect("end loop")?;
        self.close(outer)
    }

    /// Between FOR and LOOP. Returns what each round assigns to.
    fn for_head(&mut self) -> SqlResult<Vec<Target>> {
        let first = self.at;
        self.until(&["in"], "expression")?;
        self.at += 1;
        let (start, is_single) = (self.at, self.at == first + 2);
        let is_reverse = self.eat("reverse");
        let cursor = self
            .maybe_target()
            .filter(|target| self.program.variables[target.variable.0].cursor.is_some());
        if let Some(Target { variable: cursor, .. }) = cursor.filter(|_| is_single && !is_reverse) {
            self.place.1 = "FOR over cursor";
            self.open_bound(cursor)?;
            self.emit(Op::CursorRows(cursor));
            return self.loop_variable(first, Type::RECORD);
        }
        self.at = start;
        self.until(&["loop", ".."], "expression")?;
        let counts = self.is_at("..");
        self.at = start;
        if counts && !is_single {
            return Err(self.syntax(first, "integer FOR loop must have only one target variable"));
        }
        if counts {
            return self.counting(first);
        }
        if is_reverse {
            return Err(self.syntax(start, "cannot specify REVERSE in query FOR loop"));
        }
        self.at = first;
        let targets = self
            .targets()
            .map_err(|error| match is_single && error.code() == SqlState::SYNTAX_ERROR {
                true => self.syntax(
                    first,
                    "loop variable of loop over rows must be a record variable or list of scalar variables",
                ),
                false => error,
            })?;
        self.expect("in")?;
        let source = self.source("loop")?;
        self.place.1 = match source {
            Source::Static(_) => "FOR over SELECT rows",
            Source::Dynamic(..) => "FOR over EXECUTE statement",
        };
        self.emit(Op::Rows(source));
        Ok(targets)
    }

    fn counting(&mut self, name: usize) -> SqlResult<Vec<Target>> {
        self.place.1 = "FOR with integer loop variable";
        let is_reverse = self.eat("reverse");
        let from = self.expression(&[".."])?;
        self.at += 1;
        let to = self.expression(&["loop", "by"])?;
        let step = self.eat("by").then(|| self.expression(&["loop"])).transpose()?;
        self.emit(Op::Count {
            from,
            to,
            step,
            is_reverse,
        });
        self.loop_variable(name, Type::INT4)
    }

    /// Declares the variable that a loop names at a token.
    fn loop_variable(&mut self, token: usize, ty: Type) -> SqlResult<Vec<Target>> {
        let next = std::mem::replace(&mut self.at, token);
        let name = self.name()?;
        self.at = next;
        let variable = self.add_variable(&name, TypeName::Fixed(ty));
        self.emit(Op::Declare(variable));
        Ok(vec![Target { variable, field: None }])
    }

    fn foreach(&mut self) -> SqlResult<Vec<Target>> {
        self.place.1 = "FOREACH over array";
        let targets = self.targets()?;
        let mut slice = 0;
        if self.eat("slice") {
            let number = match self.peek(0) {
                Token::Number(digits, _) => digits.parse().ok(),
                _ => None,
            };
            slice = number.ok_or_else(|| self.near("syntax error"))?;
            self.at += 1;
        }
        self.expect("in array")?;
        let array = self.expression(&["loop"])?;
        self.emit(Op::Elements { array, slice });
        Ok(targets)
    }

    pub(super) fn exit(&mut self, is_exit: bool) -> SqlResult<()> {
        let first = self.at - 1;
        let label = (!self.is_at("when") && !self.is_at(";"))
            .then(|| self.name())
            .transpose()?;
        let found = self.constructs.iter().rposition(|construct| match label {
            Some(_) => construct.label == label,
            None => construct.again.is_some(),
        });
        let found = found.ok_or_else(|| match &label {
            Some(label) => {
                let message =
                    format!("there is no label \"{label}\" attached to any block or loop enclosing this statement");
                self.syntax(first + 1, message)
            }
            None if is_exit => self.syntax(first, "EXIT cannot be used outside a loop, unless it has a label"),
            None => self.syntax(first, "CONTINUE cannot be used outside a loop"),
        })?;
        let condition = self.eat("when").then(|| self.expression(&[";"])).transpose()?;
        let test = condition.map(|condition| {
            self.emit(Op::JumpUnless {
                condition,
                to: Address::default(),
            })
        });
        match self.constructs[found].again {
            _ if is_exit => {
                let exit = self.jump(self.constructs[found].depth);
                self.constructs[found].exits.push(exit);
            }
            Some((to, depth)) => drop(self.emit(Op::Jump { to, depth })),
            None => {
                let label = label.unwrap_or_default();
                return Err(self.syntax(first + 1, format!("block label \"{label}\" cannot be used in CONTINUE")));
            }
        }
        test.into_iter().for_each(|test| self.land(test));
        Ok(())
    }
}
