//! RAISE, ASSERT and GET DIAGNOSTICS.

use planner_types::{Severity, conditions};

use super::compiler::Compiler;
use super::{Diagnostic, Op, Raise};
use crate::{SqlError, SqlResult, SqlState};

const LEVELS: [(&str, Severity); 6] = [
    ("exception", Severity::Error),
    ("warning", Severity::Warning),
    ("notice", Severity::Notice),
    ("info", Severity::Info),
    ("log", Severity::Log),
    ("debug", Severity::Debug),
];

const OPTIONS: [(&str, Diagnostic); 9] = [
    ("errcode", Diagnostic::Errcode),
    ("message", Diagnostic::Message),
    ("detail", Diagnostic::Detail),
    ("hint", Diagnostic::Hint),
    ("column", Diagnostic::Column),
    ("constraint", Diagnostic::Constraint),
    ("datatype", Diagnostic::Datatype),
    ("table", Diagnostic::Table),
    ("schema", Diagnostic::Schema),
];

const ITEMS: [(&str, Diagnostic); 12] = [
    ("row_count", Diagnostic::RowCount),
    ("pg_context", Diagnostic::Context),
    ("returned_sqlstate", Diagnostic::Errcode),
    ("message_text", Diagnostic::Message),
    ("pg_exception_detail", Diagnostic::Detail),
    ("pg_exception_hint", Diagnostic::Hint),
    ("pg_exception_context", Diagnostic::ErrorContext),
    ("column_name", Diagnostic::Column),
    ("constraint_name", Diagnostic::Constraint),
    ("pg_datatype_name", Diagnostic::Datatype),
    ("table_name", Diagnostic::Table),
    ("schema_name", Diagnostic::Schema),
];

impl Compiler<'_> {
    pub(super) fn raise(&mut self) -> SqlResult<()> {
        if self.is_at(";") {
            self.emit(Op::Reraise);
            return Ok(());
        }
        let severity = self.choose(&LEVELS).unwrap_or(Severity::Error);
        let mut raise = Raise {
            severity,
            condition: None,
            pieces: Vec::new(),
            arguments: Vec::new(),
            options: Vec::new(),
        };
        if let Some(format) = self.string() {
            raise.pieces = pieces_of(&format);
            if self.eat(",") {
                raise.arguments = self.expressions(&[";", ",", "using"])?;
            }
            if raise.arguments.len() + 1 != raise.pieces.len() {
                let amount = if raise.arguments.len() < raise.pieces.len() {
                    "few"
                } else {
                    "many"
                };
                return Err(SqlError::new(
                    SqlState::SYNTAX_ERROR,
                    format!("too {amount} parameters specified for RAISE"),
                ));
            }
        } else if self.eat("sqlstate") {
            let code = self.sqlstate()?;
            raise.condition = Some((code.0.to_owned(), code));
        } else if !self.is_at("using") {
            let name = self.name()?;
            let code = conditions::named(&name)
                .next()
                .ok_or_else(|| conditions::unrecognized(&name))?;
            raise.condition = Some((name, code));
        }
        let mut has_more = self.eat("using");
        while has_more {
            let option = self
                .choose(&OPTIONS)
                .ok_or_else(|| self.near("unrecognized RAISE statement option"))?;
            if !self.eat("=") && !self.eat(":=") {
                return Err(self.near("syntax error, expected \"=\""));
            }
            raise.options.push((option, self.expression(&[";", ","])?));
            has_more = self.eat(",");
        }
        self.emit(Op::Raise(raise));
        Ok(())
    }

    pub(super) fn assert(&mut self) -> SqlResult<()> {
        let condition = self.expression(&[";", ","])?;
        let message = self.eat(",").then(|| self.expression(&[";"])).transpose()?;
        self.emit(Op::Assert { condition, message });
        Ok(())
    }

    pub(super) fn diagnostics(&mut self, is_stacked: bool) -> SqlResult<()> {
        let mut items = Vec::new();
        loop {
            let target = self.target()?;
            if !self.eat(":=") {
                self.expect("=")?;
            }
            let item = self
                .choose(&ITEMS)
                .ok_or_else(|| self.near("unrecognized GET DIAGNOSTICS item"))?;
            if item != Diagnostic::Context && (item == Diagnostic::RowCount) == is_stacked {
                let name = self.text_of(self.at - 1..self.at).to_uppercase();
                let area = if is_stacked { "STACKED" } else { "CURRENT" };
                return Err(self.syntax(
                    self.at - 1,
                    format!("diagnostics item {name} is not allowed in GET {area} DIAGNOSTICS"),
                ));
            }
            items.push((target, item));
            if !self.eat(",") {
                self.emit(Op::Diagnostics { is_stacked, items });
                return Ok(());
            }
        }
    }
}

/// Splits a format at each `%`; `%%` is the sign itself.
fn pieces_of(format: &str) -> Vec<String> {
    let (mut pieces, mut piece) = (Vec::new(), String::new());
    let mut characters = format.chars().peekable();
    while let Some(character) = characters.next() {
        match character == '%' && characters.next_if_eq(&'%').is_none() {
            true => pieces.push(std::mem::take(&mut piece)),
            false => piece.push(character),
        }
    }
    pieces.push(piece);
    pieces
}
