//! VACUUM and ANALYZE.
//!
//! Versions nobody can see are collected all the time, and plans are chosen from the data itself; so these commands have
//! nothing left to do. They check what they are given, because scripts rely on their errors.

use sqlparser::tokenizer::Token;

use super::{Command, Reader};
use crate::SqlResult;

/// A table named by VACUUM or ANALYZE.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Named {
    /// Schema, if written.
    pub schema: Option<String>,
    /// Name.
    pub name: String,
    /// Columns, if written.
    pub columns: Vec<String>,
    /// Character position.
    pub position: Option<u32>,
}

/// After VACUUM or ANALYZE.
pub(super) fn maintain(reader: &mut Reader<'_>, tag: &'static str) -> SqlResult<Command> {
    if reader.take_token(&Token::LParen) {
        reader.take_until(&[Token::RParen]);
        reader.expect_token(&Token::RParen)?;
    } else {
        let words: &[&'static str] = if tag == "VACUUM" {
            &["full", "freeze", "verbose", "analyze", "analyse"]
        } else {
            &["verbose"]
        };
        while reader.take_any(words).is_some() {}
    }
    let tables = if reader.at_end() {
        Vec::new()
    } else {
        reader.list(table)?
    };
    Ok(Command::Maintain { tag, tables })
}

fn table(reader: &mut Reader<'_>) -> SqlResult<Named> {
    let position = reader.position();
    let (schema, name) = reader.qualified_name()?;
    let columns = reader.maybe_list(Reader::name)?.unwrap_or_default();
    Ok(Named {
        schema,
        name,
        columns,
        position,
    })
}

#[cfg(test)]
mod tests {
    use super::super::tests::parse;
    use super::*;

    #[test]
    fn both_grammars_name_tables() {
        for text in [
            "vacuum analyze s.t (a, b), u",
            "vacuum (full, analyze) s.t(a, b), u",
            "analyze verbose s.t (a,b), u",
        ] {
            let Command::Maintain { tables, .. } = parse(text).unwrap() else {
                panic!("{text}")
            };
            assert_eq!(
                (tables[0].schema.as_deref(), tables[0].name.as_str(), tables.len()),
                (Some("s"), "t", 2)
            );
            assert_eq!(tables[0].columns, ["a", "b"]);
        }
        assert!(matches!(
            parse("vacuum").unwrap(),
            Command::Maintain { tag: "VACUUM", .. }
        ));
    }
}
