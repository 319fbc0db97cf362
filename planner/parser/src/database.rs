//! Options of CREATE, ALTER and DROP DATABASE, for which sqlparser has no place.
//!
//! | written | tree |
//! |---|---|
//! | `CREATE DATABASE d WITH OWNER = r ENCODING 'UTF8' REPLICAS 1` | tags `owner`, `encoding`, `replicas` |
//! | `ALTER DATABASE d WITH REPLICAS = 3` | CREATE OR REPLACE DATABASE, with tags |
//! | `DROP DATABASE d WITH (FORCE)` | `DROP DATABASE d CASCADE` |
//!
//! PostgreSQL's grammar takes any word for the name of an option, so that those of our own need none.

use sqlparser::ast::{ObjectName, ObjectType, Statement, Tag};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::Token;

use super::lexer::is_keyword;

type Parse<T> = Result<T, ParserError>;

/// The value of an option that is DEFAULT.
pub const DEFAULT: &str = "\u{1}default";

/// A statement about a database, if one begins here.
pub(super) fn statement(parser: &mut Parser<'_>) -> Parse<Option<Statement>> {
    if parser.parse_keywords(&[Keyword::DROP, Keyword::DATABASE]) {
        return drop_database(parser).map(Some);
    }
    let is_change = parser.parse_keywords(&[Keyword::ALTER, Keyword::DATABASE]);
    if !is_change && !parser.parse_keywords(&[Keyword::CREATE, Keyword::DATABASE]) {
        return Ok(None);
    }
    Ok(Some(Statement::CreateDatabase {
        db_name: parser.parse_object_name(false)?,
        with_tags: Some(options(parser)?),
        or_replace: is_change,
        if_not_exists: false,
        location: None,
        managed_location: None,
        transient: false,
        clone: None,
        data_retention_time_in_days: None,
        max_data_extension_time_in_days: None,
        external_volume: None,
        catalog: None,
        replace_invalid_characters: None,
        default_ddl_collation: None,
        storage_serialization_policy: None,
        comment: None,
        default_charset: None,
        default_collation: None,
        catalog_sync: None,
        catalog_sync_namespace_mode: None,
        catalog_sync_namespace_flatten_delimiter: None,
        with_contacts: None,
    }))
}

/// `DROP DATABASE [IF EXISTS] d [[WITH] (FORCE)]`
fn drop_database(parser: &mut Parser<'_>) -> Parse<Statement> {
    let if_exists = parser.parse_keywords(&[Keyword::IF, Keyword::EXISTS]);
    let name = parser.parse_object_name(false)?;
    let _is_said = parser.parse_keyword(Keyword::WITH);
    let is_forced = parser.consume_token(&Token::LParen);
    if is_forced {
        parser.parse_comma_separated(|parser| parser.expect_keyword_is(Keyword::FORCE))?;
        parser.expect_token(&Token::RParen)?;
    }
    Ok(Statement::Drop {
        object_type: ObjectType::Database,
        if_exists,
        names: vec![name],
        cascade: is_forced,
        restrict: false,
        purge: false,
        temporary: false,
        table: None,
    })
}

/// `[WITH] name [=] value …`
fn options(parser: &mut Parser<'_>) -> Parse<Vec<Tag>> {
    let _is_said = parser.parse_keyword(Keyword::WITH);
    let mut options = Vec::new();
    while parser.peek_token_ref().token != Token::EOF {
        let mut name = parser.parse_identifier()?;
        if name.value == "connection" && parser.parse_keyword(Keyword::LIMIT) {
            name.value = "connection_limit".into();
        }
        let _has_sign = parser.consume_token(&Token::Eq);
        let sign = if parser.consume_token(&Token::Minus) { "-" } else { "" };
        let _is_positive = parser.consume_token(&Token::Plus);
        let value = match parser.next_token().token {
            token if is_keyword(&token, Keyword::DEFAULT) => DEFAULT.into(),
            Token::Word(word) => word.value,
            Token::SingleQuotedString(text) => text,
            Token::Number(digits, _) => format!("{sign}{digits}"),
            _ => {
                parser.prev_token();
                return parser.expected_ref("a value", parser.peek_token_ref());
            }
        };
        options.push(Tag::new(ObjectName::from(vec![name]), value));
    }
    Ok(options)
}
