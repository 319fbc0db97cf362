//! EXPLAIN, in both spellings: `EXPLAIN ANALYZE VERBOSE …` and `EXPLAIN (ANALYZE, FORMAT JSON) …`.

use sqlparser::tokenizer::Token;

use super::Reader;
use crate::{SqlResult, Statement};

/// EXPLAIN
#[derive(Clone, Debug, PartialEq)]
pub struct Explain {
    /// Options in the order written. The planner checks their names and values.
    pub options: Vec<ExplainOption>,
    /// The statement that is explained.
    pub statement: Statement,
}

/// One option of EXPLAIN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExplainOption {
    /// Name.
    pub name: String,
    /// The word, string or number after it.
    pub value: Option<String>,
    /// Character position in the statement.
    pub position: Option<u32>,
}

impl ExplainOption {
    /// Its value as a Boolean, if it is one. No value is true.
    pub fn boolean(&self) -> Option<bool> {
        match self.value.as_ref().map(|value| value.to_ascii_lowercase()).as_deref() {
            None | Some("true" | "on" | "1") => Some(true),
            Some("false" | "off" | "0") => Some(false),
            Some(_) => None,
        }
    }
}

impl Explain {
    /// Whether it runs its statement.
    pub fn analyzes(&self) -> bool {
        let last = self.options.iter().rfind(|option| option.name == "analyze");
        last.and_then(ExplainOption::boolean).unwrap_or(false)
    }
}

/// A whole EXPLAIN statement.
pub(crate) fn explain(reader: &mut Reader<'_>) -> SqlResult<Explain> {
    reader.expect("explain")?;
    // A query may begin with a parenthesis too.
    let starts_query = *reader.peek_at(1) == Token::LParen
        || ["select", "table", "with"]
            .iter()
            .any(|word| reader.is_word_at(1, word))
        || reader.is_word_at(1, "values") && *reader.peek_at(2) == Token::LParen;
    let list = if starts_query { None } else { reader.maybe_list(option)? };
    let mut options = list.unwrap_or_default();
    while ["analyze", "analyse", "verbose"].iter().any(|word| reader.at(word)) {
        options.push(flag(reader)?);
    }
    let statement = reader.statement()?;
    reader.end()?;
    Ok(Explain { options, statement })
}

fn option(reader: &mut Reader<'_>) -> SqlResult<ExplainOption> {
    let mut option = flag(reader)?;
    if !matches!(reader.peek(), Token::Comma | Token::RParen) {
        option.value = Some(reader.constant()?);
    }
    Ok(option)
}

/// An option without a value.
fn flag(reader: &mut Reader<'_>) -> SqlResult<ExplainOption> {
    let position = reader.position();
    let name = match reader.take("analyse") {
        true => "analyze".to_owned(),
        false => reader.name()?.to_ascii_lowercase(),
    };
    Ok(ExplainOption {
        name,
        value: None,
        position,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn explain_of(text: &str) -> Explain {
        match &*crate::parse_input(text).unwrap()[0].ast {
            Statement::Explain(explain) => Explain::clone(explain),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn both_spellings_give_options() {
        let names =
            |text: &str| -> Vec<String> { explain_of(text).options.into_iter().map(|option| option.name).collect() };
        assert_eq!(names("EXPLAIN ANALYSE VERBOSE TABLE t"), ["analyze", "verbose"]);
        assert_eq!(
            names("EXPLAIN (ANALYZE, FORMAT JSON) (SELECT 1)"),
            ["analyze", "format"]
        );
        assert_eq!(names("EXPLAIN (SELECT 1) UNION SELECT 2"), [""; 0]);
        assert_eq!(names("EXPLAIN (VALUES (1))"), [""; 0]);
    }

    #[test]
    fn the_last_analyze_option_counts() {
        assert!(explain_of("EXPLAIN (ANALYZE off, ANALYZE 'On') SELECT 1").analyzes());
        assert!(!explain_of("EXPLAIN (ANALYZE, ANALYZE 0) SELECT 1").analyzes());
        assert!(!explain_of("EXPLAIN VERBOSE SELECT 1").analyzes());
    }
}
