//! Assignments, conditionals, RETURN and embedded statements.

use std::sync::Arc;

use planner_types::quote_ident;
use sqlparser::tokenizer::Token;

use super::compiler::{Compiler, Returns};
use super::{Address, Into, Op, Source, SqlId, SqlKind, Target, TypeName};
use crate::{SqlResult, SqlState};

/// Compiles a statement behind its first word, up to the semicolon.
type Read = for<'c, 'a> fn(&'c mut Compiler<'a>) -> SqlResult<()>;

/// The first words of statements, and their names in the context of an error.
const STATEMENTS: &[(&str, (&str, Read))] = &[
    ("if", ("IF", |c| c.conditional())),
    ("case", ("CASE", |c| c.case())),
    ("exit", ("EXIT", |c| c.exit(true))),
    ("continue", ("CONTINUE", |c| c.exit(false))),
    ("return next", ("RETURN NEXT", |c| c.return_next())),
    ("return query", ("RETURN QUERY", |c| c.return_query())),
    ("return", ("RETURN", |c| c.return_value())),
    ("raise", ("RAISE", |c| c.raise())),
    ("assert", ("ASSERT", |c| c.assert())),
    ("perform", ("PERFORM", |c| c.perform())),
    ("execute", ("EXECUTE", |c| c.execute())),
    (
        "get stacked diagnostics",
        ("GET STACKED DIAGNOSTICS", |c| c.diagnostics(true)),
    ),
    ("get current diagnostics", ("GET DIAGNOSTICS", |c| c.diagnostics(false))),
    ("get diagnostics", ("GET DIAGNOSTICS", |c| c.diagnostics(false))),
    ("open", ("OPEN", |c| c.open_cursor())),
    ("fetch", ("FETCH", |c| c.fetch(true))),
    ("move", ("MOVE", |c| c.fetch(false))),
    ("close", ("CLOSE", |c| c.close_cursor())),
    ("commit", ("COMMIT", |c| c.end_transaction(true))),
    ("rollback", ("ROLLBACK", |c| c.end_transaction(false))),
    ("null", ("", |_| Ok(()))),
];

impl Compiler<'_> {
    pub(super) fn is_at_assignment(&self) -> bool {
        let length = (2 * self.dotted().len()).saturating_sub(1);
        length > 0 && [":=", "=", "["].iter().any(|sign| self.is_ahead(length, sign))
    }

    pub(super) fn statement(&mut self) -> SqlResult<()> {
        let label = self.label()?;
        let line = self.line();
        if label.is_none() && self.is_at_assignment() {
            self.place = (line, "assignment");
            self.assignment()?;
        } else if self.is_at("declare") || self.is_at("begin") {
            self.block(label)?;
        } else if label.is_some() || ["loop", "while", "for", "foreach"].iter().any(|word| self.is_at(word)) {
            self.any_loop(label)?;
        } else if let Some((name, read)) = self.choose(STATEMENTS) {
            self.place = (line, name);
            read(self)?;
        } else {
            let name = ["CALL", "DO"].into_iter().find(|word| self.is_at(word));
            self.place = (line, name.unwrap_or("SQL statement"));
            self.sql_statement()?;
        }
        self.expect(";")
    }

    fn assignment(&mut self) -> SqlResult<()> {
        let first = self.at;
        let target = self.target()?;
        let steps = self.at;
        if !self.is_at(":=") && !self.is_at("=") {
            self.until(&[":=", "="], "expression")?;
        }
        let sign = self.at;
        self.at += 1;
        let tokens = self.until(&[";"], "expression")?;
        let whole: Arc<str> = self.text_of(first..tokens.end).into();
        let value = self.expression_of(tokens.clone(), SqlKind::Assigned(whole))?;
        if steps == sign {
            self.emit(Op::Assign { target, value });
            return Ok(());
        }
        let name = target
            .field
            .as_ref()
            .unwrap_or(&self.program.variables[target.variable.0].name);
        let prefix = format!("UPDATE t SET {}", quote_ident(name));
        let text = format!("{} = {}", self.text_of(steps..sign), self.text_of(tokens.clone()));
        let general = self.embed(steps..tokens.end, (&prefix, &text), SqlKind::PartOf(target.clone()))?;
        let is_special = |at: usize| matches!(self.pieces[at].token, Token::Colon | Token::RBracket);
        let is_element = self.pieces[steps].token == Token::LBracket && !(steps..sign - 1).any(is_special);
        let op = match is_element && target.field.is_none() {
            true => {
                let index = self.expression_of(steps + 1..sign - 1, SqlKind::Expression)?;
                Op::AssignElement {
                    variable: target.variable,
                    index,
                    value,
                    general,
                }
            }
            false => Op::Assign { target, value: general },
        };
        self.emit(op);
        Ok(())
    }

    /// `THEN statements` under a condition; adds the jump to the end of all branches to `ends`.
    fn branch(&mut self, condition: SqlId, ends: &mut Vec<Address>) -> SqlResult<()> {
        let place = self.place;
        self.expect("then")?;
        let test = self.emit(Op::JumpUnless {
            condition,
            to: Address::default(),
        });
        self.statements()?;
        self.place = place;
        if !self.is_at("end") || place.1 == "CASE" {
            ends.push(self.jump(self.depth));
        }
        self.land(test);
        Ok(())
    }

    fn conditional(&mut self) -> SqlResult<()> {
        let mut ends = Vec::new();
        loop {
            let condition = self.expression(&["then"])?;
            self.branch(condition, &mut ends)?;
            if !self.eat("elsif") && !self.eat("elseif") {
                break;
            }
        }
        if self.eat("else") {
            self.statements()?;
        }
        ends.into_iter().for_each(|end| self.land(end));
        self.expect("end if")
    }

    fn case(&mut self) -> SqlResult<()> {
        let (mut ends, mut operand) = (Vec::new(), None);
        if !self.is_at("when") {
            let value = self.expression(&["when"])?;
            let name = format!("case operand {}", self.program.variables.len());
            let variable = self.add_variable(&name, TypeName::Any);
            self.emit(Op::Assign {
                target: Target { variable, field: None },
                value,
            });
            operand = Some(name);
        }
        self.expect("when")?;
        loop {
            let tokens = self.until(&["then"], "expression")?;
            let condition = match &operand {
                Some(name) => {
                    let list = format!("{})", self.text_of(tokens.clone()));
                    self.embed(tokens, (&format!("SELECT \"{name}\" IN ("), &list), SqlKind::Expression)?
                }
                None => self.expression_of(tokens, SqlKind::Expression)?,
            };
            self.branch(condition, &mut ends)?;
            if !self.eat("when") {
                break;
            }
        }
        match self.eat("else") {
            true => self.statements()?,
            false => drop(self.emit(Op::CaseNotFound)),
        }
        ends.into_iter().for_each(|end| self.land(end));
        self.expect("end case")
    }

    fn return_value(&mut self) -> SqlResult<()> {
        let refusal = match self.returns {
            Returns::Value | Returns::Trigger => {
                let value = self.expression(&[";"])?;
                self.emit(Op::Return(Some(value)));
                return Ok(());
            }
            _ if self.is_at(";") => {
                self.emit(Op::Return(None));
                return Ok(());
            }
            Returns::Procedure => return Err(self.syntax(self.at, "RETURN cannot have a parameter in a procedure")),
            Returns::Void => "returning void",
            Returns::Outputs => "with OUT parameters",
            Returns::Set | Returns::SetOfOutputs => "returning set",
        };
        let message = format!("RETURN cannot have a parameter in function {refusal}");
        let error = self.error(self.at, SqlState::DATATYPE_MISMATCH, message);
        Err(if refusal == "returning set" {
            error.hint("Use RETURN NEXT or RETURN QUERY.")
        } else {
            error
        })
    }

    fn check_returns_set(&self) -> SqlResult<()> {
        if matches!(self.returns, Returns::Set | Returns::SetOfOutputs) {
            return Ok(());
        }
        let message = format!("cannot use {} in a non-SETOF function", self.place.1);
        Err(self.error(self.at - 2, SqlState::DATATYPE_MISMATCH, message))
    }

    fn return_next(&mut self) -> SqlResult<()> {
        self.check_returns_set()?;
        let value = match self.returns {
            Returns::Set => Some(self.expression(&[";"])?),
            _ if self.is_at(";") => None,
            _ => {
                let message = "RETURN NEXT cannot have a parameter in function with OUT parameters";
                return Err(self.error(self.at, SqlState::DATATYPE_MISMATCH, message));
            }
        };
        self.emit(Op::ReturnNext(value));
        Ok(())
    }

    fn return_query(&mut self) -> SqlResult<()> {
        self.check_returns_set()?;
        let source = self.source(";")?;
        self.emit(Op::ReturnQuery(source));
        Ok(())
    }

    /// A query, or `EXECUTE text [USING …]`, before `end`.
    pub(super) fn source(&mut self, end: &str) -> SqlResult<Source> {
        if !self.eat("execute") {
            return self.query(&[end]).map(Source::Static);
        }
        self.program.runs_queries = true;
        let text = self.expression(&[end, "using"])?;
        let arguments = if self.eat("using") {
            self.expressions(&[end, ","])?
        } else {
            Vec::new()
        };
        Ok(Source::Dynamic(text, arguments))
    }

    pub(super) fn expressions(&mut self, ends: &[&str]) -> SqlResult<Vec<SqlId>> {
        let mut list = vec![self.expression(ends)?];
        while self.eat(",") {
            list.push(self.expression(ends)?);
        }
        Ok(list)
    }

    fn perform(&mut self) -> SqlResult<()> {
        let first = self.at - 1;
        let rest = if self.is_at(";") {
            first..self.at
        } else {
            first..self.until(&[";"], "statement")?.end
        };
        let text = format!("SELECT{}", &self.text_of(rest.clone())["perform".len()..]);
        let query = self.embed(rest, ("", &text), SqlKind::Statement)?;
        self.emit(Op::Perform(query));
        Ok(())
    }

    fn execute(&mut self) -> SqlResult<()> {
        self.program.runs_queries = true;
        let text = self.expression(&[";", "into", "using"])?;
        let (mut into, mut arguments) = (None, Vec::new());
        loop {
            if into.is_none() && self.eat("into") {
                into = Some(self.destination()?);
            } else if arguments.is_empty() && self.eat("using") {
                arguments = self.expressions(&[";", ",", "into"])?;
            } else {
                self.emit(Op::Execute {
                    source: Source::Dynamic(text, arguments),
                    into,
                });
                return Ok(());
            }
        }
    }

    /// What follows INTO.
    fn destination(&mut self) -> SqlResult<Into> {
        Ok(Into {
            is_strict: self.eat("strict"),
            targets: self.targets()?,
        })
    }

    /// Any other statement. Its INTO clause is replaced by spaces, so that positions stay.
    fn sql_statement(&mut self) -> SqlResult<()> {
        if !matches!(self.peek(0), Token::Word(_)) {
            return Err(self.near("syntax error"));
        }
        let first = self.at;
        let count = crate::statement_length(self.pieces[first..].iter().map(|piece| &piece.token));
        let (last, mut into, mut gap) = (first + count, None, 0..0);
        if last == self.pieces.len() {
            self.at = last;
            return Err(self.near("unexpected end of function definition"));
        }
        while self.at < last {
            let is_clause = !self.is_at("insert") && !self.is_at("merge") && self.is_ahead(1, "into");
            self.at += 1;
            if is_clause && into.is_some() {
                return Err(self.near("INTO specified more than once"));
            }
            if is_clause {
                let start = self.pieces[self.at].bytes.start;
                self.at += 1;
                into = Some(self.destination()?);
                gap = start..self.pieces[self.at - 1].bytes.end;
            }
        }
        let mut text = self.text_of(first..last).to_owned();
        if into.is_some() {
            let (start, blanks) = (
                self.pieces[first].bytes.start,
                " ".repeat(self.text[gap.clone()].chars().count()),
            );
            text.replace_range(gap.start - start..gap.end - start, &blanks);
        }
        let statement = self.embed(first..last, ("", text.trim_end()), SqlKind::Statement)?;
        self.emit(Op::Execute {
            source: Source::Static(statement),
            into,
        });
        Ok(())
    }

    fn end_transaction(&mut self, commits: bool) -> SqlResult<()> {
        let chain = self.choose(&[("and chain", true), ("and no chain", false)]) == Some(true);
        self.emit(Op::End { commits, chain });
        Ok(())
    }
}
