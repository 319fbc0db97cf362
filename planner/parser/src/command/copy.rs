//! COPY: its two grammars, the one with options in parentheses and the old one.

use sqlparser::ast::Expr;
use sqlparser::tokenizer::Token;

use super::{Command, Reader};
use crate::{Parsed, SqlResult};

/// COPY
#[derive(Clone, Debug, PartialEq)]
pub struct CopyStatement {
    /// Table or query.
    pub source: CopySource,
    /// FROM rather than TO.
    pub is_from: bool,
    /// The other side.
    pub target: CopyTarget,
    /// Options in the order written.
    pub options: Vec<CopyOption>,
    /// Condition of FROM … WHERE.
    pub condition: Option<Expr>,
}

/// What is copied.
#[derive(Clone, Debug, PartialEq)]
pub enum CopySource {
    /// A table.
    Table {
        /// Schema, if written.
        schema: Option<String>,
        /// Name.
        name: String,
        /// Columns, if written.
        columns: Option<Vec<String>>,
    },
    /// A query (TO only).
    Query(Parsed),
}

/// Where to or from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CopyTarget {
    /// STDIN or STDOUT: the client.
    Client,
    /// A file on the server.
    File(String),
    /// A program on the server.
    Program(String),
}

/// One option.
#[derive(Clone, Debug, PartialEq)]
pub struct CopyOption {
    /// Name, folded.
    pub name: String,
    /// Value.
    pub value: CopyValue,
    /// Character position, for messages.
    pub position: Option<u32>,
}

/// Value of an option.
#[derive(Clone, Debug, PartialEq)]
pub enum CopyValue {
    /// None written.
    Absent,
    /// A word, string or number.
    Text(String),
    /// Columns.
    List(Vec<String>),
    /// `*`
    Star,
}

/// After COPY.
pub(super) fn copy(reader: &mut Reader<'_>) -> SqlResult<Command> {
    let mut options = Vec::new();
    if reader.at("binary") {
        options.push(option(reader, "format", CopyValue::Text("binary".into())));
        reader.advance();
    }
    let source = source(reader)?;
    let is_from = match reader.take_any(&["from", "to"]) {
        Some("from") if matches!(source, CopySource::Query(_)) => return Err(reader.error_before()),
        Some(word) => word == "from",
        None => return Err(reader.error()),
    };
    let target = target(reader)?;
    if reader.take("using") {
        reader.expect("delimiters")?;
        let value = CopyValue::Text(reader.text()?);
        options.push(option(reader, "delimiter", value));
    } else if reader.take("delimiters") {
        let value = CopyValue::Text(reader.text()?);
        options.push(option(reader, "delimiter", value));
    }
    reader.take("with");
    match reader.maybe_list(modern_option)? {
        Some(list) => options.extend(list),
        None => legacy_options(reader, &mut options)?,
    }
    let condition = if is_from && reader.take("where") {
        Some(reader.expression()?)
    } else {
        None
    };
    Ok(Command::Copy(Box::new(CopyStatement {
        source,
        is_from,
        target,
        options,
        condition,
    })))
}

fn source(reader: &mut Reader<'_>) -> SqlResult<CopySource> {
    if reader.take_token(&Token::LParen) {
        let query = reader.separate_statement()?;
        reader.expect_token(&Token::RParen)?;
        return Ok(CopySource::Query(query));
    }
    let (schema, name) = reader.qualified_name()?;
    let columns = reader.maybe_list(Reader::name)?;
    Ok(CopySource::Table { schema, name, columns })
}

fn target(reader: &mut Reader<'_>) -> SqlResult<CopyTarget> {
    if reader.take_any(&["stdin", "stdout"]).is_some() {
        return Ok(CopyTarget::Client);
    }
    if reader.take("program") {
        return reader.text().map(CopyTarget::Program);
    }
    reader.text().map(CopyTarget::File)
}

fn modern_option(reader: &mut Reader<'_>) -> SqlResult<CopyOption> {
    let position = reader.position();
    let name = reader.name()?;
    let value = if matches!(reader.peek(), Token::Comma | Token::RParen) {
        CopyValue::Absent
    } else if reader.take_token(&Token::Mul) {
        CopyValue::Star
    } else if let Some(columns) = reader.maybe_list(Reader::name)? {
        CopyValue::List(columns)
    } else if reader.at("default") {
        return Err(reader.error());
    } else {
        CopyValue::Text(reader.constant()?)
    };
    Ok(CopyOption { name, value, position })
}

fn legacy_options(reader: &mut Reader<'_>, options: &mut Vec<CopyOption>) -> SqlResult<()> {
    loop {
        let new = match reader.take_any(&[
            "binary",
            "freeze",
            "delimiter",
            "null",
            "csv",
            "header",
            "quote",
            "escape",
            "force",
            "encoding",
        ]) {
            Some("binary") => option(reader, "format", CopyValue::Text("binary".into())),
            Some("csv") => option(reader, "format", CopyValue::Text("csv".into())),
            Some("freeze") => option(reader, "freeze", CopyValue::Absent),
            Some("header") => option(reader, "header", CopyValue::Absent),
            Some("force") => force(reader)?,
            Some(name) => {
                reader.take("as");
                let value = CopyValue::Text(reader.text()?);
                option(reader, name, value)
            }
            None => return Ok(()),
        };
        options.push(new);
    }
}

/// After FORCE: `NOT NULL a, b`, `NULL a, b`, `QUOTE a, b`, `QUOTE *`.
fn force(reader: &mut Reader<'_>) -> SqlResult<CopyOption> {
    let name = match reader.take_any(&["not", "null", "quote"]) {
        Some("not") => {
            reader.expect("null")?;
            "force_not_null"
        }
        Some("null") => "force_null",
        Some(_) => "force_quote",
        None => return Err(reader.error()),
    };
    if name == "force_quote" && reader.take_token(&Token::Mul) {
        return Ok(option(reader, name, CopyValue::Star));
    }
    let columns = reader.list(Reader::name)?;
    Ok(option(reader, name, CopyValue::List(columns)))
}

fn option(reader: &Reader<'_>, name: &str, value: CopyValue) -> CopyOption {
    CopyOption {
        name: name.to_owned(),
        value,
        position: reader.position(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::parse;
    use super::*;

    fn copy_of(text: &str) -> CopyStatement {
        match parse(text).unwrap() {
            Command::Copy(copy) => *copy,
            other => panic!("{other:?}"),
        }
    }

    fn options_of(text: &str) -> Vec<(String, CopyValue)> {
        copy_of(text)
            .options
            .into_iter()
            .map(|option| (option.name, option.value))
            .collect()
    }

    #[test]
    fn tables_queries_and_targets() {
        let copy = copy_of("COPY s.\"T\" (a, b) FROM STDIN WHERE a > 1");
        assert!(
            matches!(&copy.source, CopySource::Table { schema: Some(s), name, columns: Some(c), .. } if s == "s" && name == "T" && c.len() == 2)
        );
        assert!(copy.is_from && copy.condition.is_some());
        let text = "copy (select ')' from t) to stdout";
        let copy = copy_of(text);
        assert!(matches!(&copy.source, CopySource::Query(query) if &*query.text == "select ')' from t"));
        assert_eq!(copy_of("copy t to '/tmp/x'").target, CopyTarget::File("/tmp/x".into()));
        assert!(parse("copy (select 1) from stdin").is_err());
    }

    #[test]
    fn options_of_both_grammars() {
        assert_eq!(
            options_of("copy t from stdin with (format csv, header, delimiter ';', force_null (a, b), force_quote *)"),
            [
                ("format".into(), CopyValue::Text("csv".into())),
                ("header".into(), CopyValue::Absent),
                ("delimiter".into(), CopyValue::Text(";".into())),
                ("force_null".into(), CopyValue::List(vec!["a".into(), "b".into()])),
                ("force_quote".into(), CopyValue::Star),
            ]
        );
        assert_eq!(
            options_of("copy binary t to stdout"),
            [("format".into(), CopyValue::Text("binary".into()))]
        );
        assert_eq!(
            options_of("copy t to stdout csv header null as 'x' force quote a, b"),
            [
                ("format".into(), CopyValue::Text("csv".into())),
                ("header".into(), CopyValue::Absent),
                ("null".into(), CopyValue::Text("x".into())),
                ("force_quote".into(), CopyValue::List(vec!["a".into(), "b".into()])),
            ]
        );
        assert_eq!(
            options_of("copy t from stdin using delimiters '|' with null ''")[0].0,
            "delimiter"
        );
    }
}
