//! Markers cannot be written by clients, and survive being stored.

use std::ops::ControlFlow;

use proptest::prelude::*;
use sqlparser::ast::{Ident, Visit, Visitor};

use super::{Exclusion, LockStrength, Marker};
use crate::lexer::{self, Origin};
use crate::{Parsed, Statement, parse, parse_input};

/// The printed form of a query, and its markers.
fn read(parsed: &[Parsed]) -> (String, Vec<Marker>) {
    struct Collect(Vec<Marker>);
    impl Visitor for Collect {
        type Break = ();
        fn pre_visit_ident(&mut self, ident: &Ident) -> ControlFlow<()> {
            self.0.extend(Marker::of(ident));
            ControlFlow::Continue(())
        }
    }
    let Statement::Query(query) = &*parsed[0].ast else {
        panic!("not a query")
    };
    let mut markers = Collect(Vec::new());
    let _ = query.visit(&mut markers);
    (query.to_string(), markers.0)
}

/// Queries, as version 0.1 stored them (`~` for the lead character), and their markers.
fn samples() -> Vec<(&'static str, &'static str, Vec<Marker>)> {
    let any = Marker::Quantified {
        operator: "=".into(),
        is_all: false,
    };
    let exclude = Marker::Exclude {
        rows: Exclusion::Ties,
        base: Some("W".into()),
    };
    vec![
        (
            "SELECT @ a",
            r#"SELECT "~prefix @"(a)"#,
            vec![Marker::Prefix("@".into())],
        ),
        ("SELECT a = ANY (b)", r#"SELECT "~any ="(a, b)"#, vec![any]),
        (
            "SELECT a NOT BETWEEN SYMMETRIC 2 AND 1",
            r#"SELECT "~not between symmetric"(a, 2, 1)"#,
            vec![Marker::BetweenSymmetric { is_negated: true }],
        ),
        (
            "SELECT f(VARIADIC a)",
            r#"SELECT f("~variadic"(a))"#,
            vec![Marker::Variadic],
        ),
        ("SELECT (a).*", r#"SELECT (a)."~star""#, vec![Marker::Star]),
        ("SELECT 1 FROM ONLY t", r#"SELECT 1 FROM "~only".t"#, vec![Marker::Only]),
        (
            "SELECT 1 FROM ROWS FROM (f(), g())",
            r#"SELECT 1 FROM "~rows from"(f(), g())"#,
            vec![Marker::RowsFrom],
        ),
        (
            "SELECT 1 FROM f() AS (a text)",
            r#"SELECT 1 FROM f() AS "~no alias" (a TEXT)"#,
            vec![Marker::NoAlias],
        ),
        (
            "SELECT 1 FROM t JOIN u USING (a) AS j",
            r#"SELECT 1 FROM t JOIN u USING(a, "~as".j)"#,
            vec![Marker::UsingAlias],
        ),
        (
            "SELECT f() OVER (\"W\" ROWS CURRENT ROW EXCLUDE TIES)",
            r#"SELECT f() OVER ("~exclude ties~W" ROWS CURRENT ROW)"#,
            vec![exclude],
        ),
        (
            "SELECT 1 FROM t FOR KEY SHARE OF t",
            r#"SELECT 1 FROM t FOR SHARE OF "~key share".t"#,
            vec![Marker::Lock(LockStrength::KeyShare)],
        ),
        (
            "WITH t AS (SELECT 1) SEARCH DEPTH FIRST BY a SET o CYCLE a SET c USING p SELECT 1",
            r#"WITH t AS (SELECT 1), "~search depth" (a, o) AS (SELECT true, false), "~cycle" (a, c, p) AS (SELECT true, false) SELECT 1"#,
            vec![Marker::SearchDepth, Marker::Cycle],
        ),
    ]
}

#[test]
fn the_stored_form_is_that_of_version_0_1() {
    for (written, stored, markers) in samples() {
        let expected = (stored.replace('~', "\u{1}"), markers);
        assert_eq!(read(&parse_input(written).unwrap()), expected, "{written}");
        assert_eq!(read(&parse(&expected.0).unwrap()), expected, "{written}");
    }
}

#[test]
fn the_stored_form_holds_only_names_when_a_client_writes_it() {
    // The others are syntax errors.
    let inputs = samples().into_iter().map(|(_, stored, _)| stored.replace('~', "\u{1}"));
    let parsed: Vec<_> = inputs.filter_map(|text| parse_input(&text).ok()).collect();
    assert_eq!(parsed.len(), 11);
    for parsed in parsed {
        let (stored, markers) = read(&parsed);
        // A locking clause always has a strength.
        assert!(
            matches!(markers[..], [] | [Marker::Lock(LockStrength::Share)]),
            "{stored:?}"
        );
        assert_eq!(read(&parse(&stored).unwrap()).1, markers, "{stored:?}");
    }
}

#[test]
fn a_column_that_version_0_1_stored_under_a_label_stays_a_name() {
    let stored = "SELECT \"\u{1}only\", t.\"\u{1}star\", -\"\u{1}update\" FROM t";
    let (again, markers) = read(&parse(stored).unwrap());
    assert_eq!(markers, []);
    assert_eq!(read(&parse(&again).unwrap()), (again, vec![]));
}

#[test]
fn the_stored_form_is_shown_as_sql_that_means_the_same() {
    let nested = [
        "SELECT - @ a + 1 = ANY (SELECT b FROM ONLY t FOR NO KEY UPDATE OF t, u NOWAIT) AND (a, b) <> ALL (VALUES (1, 2))",
        "SELECT \"\u{1}only\".a NOT LIKE ALL (ARRAY[b, c]), f() OVER (ORDER BY a, b ROWS CURRENT ROW EXCLUDE GROUP)",
    ];
    for written in samples().into_iter().map(|(written, _, _)| written).chain(nested) {
        let expected = read(&parse_input(written).unwrap());
        let shown = super::to_sql(&expected.0);
        assert_eq!(read(&parse_input(&shown).expect(&shown)), expected, "{shown}");
    }
}

#[test]
fn clients_cannot_write_backticks() {
    assert!(parse_input("SELECT `\u{1}only`").is_err());
}

proptest! {
    /// MARKER1
    #[test]
    fn the_lexer_makes_no_marker_of_input(
        pieces in prop::collection::vec(
            prop::sample::select(&["\"", "\"\"", "\u{1}", "only", "any =", "U&", "\\0001", "\\0022", "`", ".", "(", " ", "é", "'"][..]),
            0..10,
        ),
    ) {
        for lexeme in lexer::read(&pieces.concat(), Origin::Client).0 {
            if let sqlparser::tokenizer::Token::Word(word) = lexeme.token.token {
                prop_assert_eq!(Marker::of(&word.into_ident(lexeme.token.span)), None);
            }
        }
    }
}
