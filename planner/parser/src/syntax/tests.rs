//! Tests of the syntax check. Messages and positions are compared with PostgreSQL's in `tests/psql`.

use crate::{SqlResult, SqlState};
use crate::{lexer, parse_input};

fn check(text: &str) -> SqlResult<()> {
    let (lexemes, malformed) = lexer::read(text, lexer::Origin::Client);
    super::check(text, &lexemes, malformed)
}

/// The text from the position of its error on.
fn rest(text: &str) -> Option<String> {
    let position = check(text).err()?.fields().position.expect("a position");
    Some(text.chars().skip(position as usize - 1).collect())
}

#[test]
fn statements_are_refused_where_postgresql_stops() {
    for (text, expected) in [
        ("", None),
        ("; SELECT 1;; SELECT", None),
        ("SELECT * FROM", Some("")),
        ("SELECT * FROM; SELECT 1", Some("; SELECT 1")),
        ("SELECT a b c FROM t", Some("c FROM t")),
        ("SELECT 'ä€𝄞', \"ä\"\"\" /* ö */ b c", Some("c")),
        ("UPDATE t SET a = 1 LIMIT 1", Some("LIMIT 1")),
        ("SELECT a NOT IN (1), b NOT FROM t WHERE a NOT b", Some("NOT b")),
        ("SELECT a FROM t ORDER BY a NULLS FIRST, nulls", None),
        ("SELECT x::timestamp(3) with time zone -> 'a' #>> '{b}'", None),
        (
            "SELECT 1 AS \"from\" WHERE $1 <= 1.5 AND U&'x' = b'1' AND c[1:2] != 3000000000",
            None,
        ),
        ("COMMIT;", None),
        ("COMMIT COMMIT", Some("COMMIT")),
    ] {
        assert_eq!(rest(text).as_deref(), expected, "{text}");
    }
}

#[test]
fn the_earlier_of_a_syntax_error_and_a_malformed_token_is_reported() {
    assert_eq!(rest("SELECT * FROM t WHERE a = 'open").as_deref(), Some("'open"));
    assert_eq!(
        rest("SELECT * FROM WHERE a = 'open").as_deref(),
        Some("WHERE a = 'open")
    );
    assert_eq!(rest("COMMIT 'open").as_deref(), Some("'open"));
}

#[test]
fn keywords_of_later_versions_are_names() {
    let words = "system_user json json_array json_arrayagg json_exists json_object json_objectagg json_query json_scalar \
        json_serialize json_table json_value merge_action format keys path source";
    for word in words.split_whitespace() {
        let text = format!("CREATE TABLE {word} ({word} {word}); SELECT {word}, {word}(1, 2, 3) FROM {word}() {word}");
        assert_eq!(rest(&text), None, "{word}");
    }
}

#[test]
fn later_clauses_other_than_sql_json_are_syntax_errors() {
    let merge = "MERGE INTO t USING u ON true WHEN";
    for (text, expected) in [
        ("SELECT a IS JSON".to_owned(), None),
        ("SELECT json_object('a': 1)".to_owned(), None),
        (format!("{merge} MATCHED THEN DELETE RETURNING *"), Some("RETURNING *")),
        (
            format!("{merge} NOT MATCHED BY SOURCE THEN DELETE"),
            Some("BY SOURCE THEN DELETE"),
        ),
        (format!("{merge} MATCHED AND u.returning THEN DELETE"), None),
        (format!("{merge} MATCHED THEN DELETE; DELETE FROM t RETURNING *"), None),
        ("SELECT merge INTO t FROM u".to_owned(), None),
    ] {
        assert_eq!(rest(&text).as_deref(), expected, "{text}");
    }
}

#[test]
fn errors_of_grammar_rules_have_their_sqlstate() {
    for (text, code) in [
        ("SELECT 1 LIMIT 1, 2", SqlState::SYNTAX_ERROR),
        ("SELECT 1::float(0)", SqlState::INVALID_PARAMETER_VALUE),
        ("SELECT f() OVER (ROWS 1 FOLLOWING)", SqlState::WINDOWING_ERROR),
        (
            "CREATE AGGREGATE g (VARIADIC a int[] ORDER BY b int) (sfunc = f)",
            SqlState::FEATURE_NOT_SUPPORTED,
        ),
        ("CREATE ROLE none", SqlState::RESERVED_NAME),
        ("CREATE ROLE r \"frame start\"", SqlState::SYNTAX_ERROR),
        (
            "CREATE TABLE t (a int REFERENCES u MATCH PARTIAL)",
            SqlState::FEATURE_NOT_SUPPORTED,
        ),
    ] {
        assert_eq!(check(text).unwrap_err().code(), code, "{text}");
    }
}

#[test]
fn own_syntax_skips_the_check_of_its_statement_only() {
    let own = "SELECT * FROM t FOR UPDATE OF t PATH (doc->'a')";
    let parsed = parse_input(&format!("SELECT 1; {own}; SELECT 2")).unwrap();
    assert_eq!(&*parsed[1].text, own);
    assert_eq!(rest(&format!("{own}; SELECT a b c")).as_deref(), Some("c"));
    assert_eq!(
        rest("CREATE TABLE t (d jsonb, FOREIGN KEY ((d->>'a')) REFERENCES u)"),
        None
    );
    assert_eq!(rest("CREATE TABLE t (FOREIGN KEY ((d)").as_deref(), Some("(d)"));
}

#[test]
fn a_nul_byte_does_not_end_the_text() {
    for text in ["SELECT 1\0 2", "SELECT \"a\0\" b c", "SELECT $$\0$$", "SELECT 1 -- \0"] {
        let error = check(text).unwrap_err();
        assert_eq!(error.code(), SqlState::CHARACTER_NOT_IN_REPERTOIRE, "{text:?}");
    }
}

#[test]
fn deep_input_does_not_overflow_a_small_stack() {
    let thread = std::thread::Builder::new().stack_size(256 << 10);
    let run = thread.spawn(|| {
        let nested = format!("SELECT {}1", "(".repeat(20_000));
        assert_eq!(check(&nested).unwrap_err().code(), SqlState::STATEMENT_TOO_COMPLEX);
        // To place this error, the grammar descends to the first token of the sort key.
        for step in [" ISNULL", " + 1", "::int"] {
            let chain = |count: usize| format!("(SELECT 1 ORDER BY 1) ORDER BY 1{}", step.repeat(count));
            let error = check(&chain(100)).unwrap_err();
            assert_eq!(error.fields().message, "multiple ORDER BY clauses not allowed");
            assert_eq!(
                check(&chain(200_000)).unwrap_err().code(),
                SqlState::STATEMENT_TOO_COMPLEX
            );
        }
    });
    run.unwrap().join().unwrap();
}

/// More threads than a process has pthread keys (1,024 on Linux), eight at a time.
#[test]
fn threads_do_not_share_state() {
    for round in 0..140 {
        std::thread::scope(|scope| {
            for number in round * 8..round * 8 + 8 {
                scope.spawn(move || {
                    assert_eq!(rest(&format!("SELECT a{number}")), None);
                    assert_eq!(rest(&format!("SELECT a b c{number}")), Some(format!("c{number}")));
                });
            }
        });
    }
}
