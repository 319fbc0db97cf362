//! The law of commutation, and what each operation does.

use proptest::prelude::*;

use super::strategies::{operation, row, steps};
use super::{Action, Path, PathOp, Step, apply, apply_all, decode_operations, encode_operations};
use crate::{Datum, Jsonb, Numeric, Row};

fn j(text: &str) -> Jsonb {
    Jsonb::parse(text).expect("valid JSON")
}

fn path(text: &str) -> Path {
    Path::new(0, text.split('/').filter(|step| !step.is_empty()).map(Step::from_text))
}

fn after(document: &str, operations: &[PathOp]) -> String {
    let mut row: Row = vec![Datum::Jsonb(j(document))];
    apply_all(&mut row, operations).expect("small");
    match &row[0] {
        Datum::Jsonb(value) => value.to_string(),
        other => format!("{other:?}"),
    }
}

fn op(at: &str, action: Action) -> PathOp {
    PathOp { path: path(at), action }
}

fn set(at: &str, value: &str) -> PathOp {
    op(
        at,
        Action::Set {
            value: j(value),
            create_parents: false,
        },
    )
}

#[test]
fn a_backfill_sets_only_a_column_that_the_row_lacks() {
    let backfill = |column, value| PathOp {
        path: Path::column(column),
        action: Action::Backfill(Datum::Int4(value)),
    };
    let mut row = vec![Datum::Int4(1), Datum::Null];
    let operations = [backfill(1, 7), backfill(3, 8), backfill(3, 9)];
    let mut encoded = Vec::new();
    encode_operations(&mut encoded, &operations);
    apply_all(&mut row, &decode_operations(&encoded.into()).unwrap()).unwrap();
    assert_eq!(row, [Datum::Int4(1), Datum::Null, Datum::Null, Datum::Int4(8)]);
}

#[test]
fn each_operation_changes_its_path_only() {
    let document = r#"{"a": {"b": 1}, "list": [10, 20], "3": "x"}"#;
    for (operation, expected) in [
        (set("a/b", "2"), r#"{"3": "x", "a": {"b": 2}, "list": [10, 20]}"#),
        (
            set("a/c", "2"),
            r#"{"3": "x", "a": {"b": 1, "c": 2}, "list": [10, 20]}"#,
        ),
        (set("z/c", "2"), r#"{"3": "x", "a": {"b": 1}, "list": [10, 20]}"#),
        (set("a/b/c", "2"), r#"{"3": "x", "a": {"b": 1}, "list": [10, 20]}"#),
        (set("list/1", "2"), r#"{"3": "x", "a": {"b": 1}, "list": [10, 2]}"#),
        (set("list/2", "2"), r#"{"3": "x", "a": {"b": 1}, "list": [10, 20]}"#),
        (set("3", "2"), r#"{"3": 2, "a": {"b": 1}, "list": [10, 20]}"#),
        (
            op(
                "z/y/x",
                Action::Set {
                    value: j("2"),
                    create_parents: true,
                },
            ),
            r#"{"3": "x", "a": {"b": 1}, "z": {"y": {"x": 2}}, "list": [10, 20]}"#,
        ),
        (op("a/b", Action::Remove), r#"{"3": "x", "a": {}, "list": [10, 20]}"#),
        (
            op("list/0", Action::Remove),
            r#"{"3": "x", "a": {"b": 1}, "list": [20]}"#,
        ),
        (
            op("list/1", Action::Insert(j("15"))),
            r#"{"3": "x", "a": {"b": 1}, "list": [10, 15, 20]}"#,
        ),
        (
            op("list/2", Action::Insert(j("15"))),
            r#"{"3": "x", "a": {"b": 1}, "list": [10, 20, 15]}"#,
        ),
        (
            op("a/b", Action::Add(Numeric::parse("0.50").expect("number"))),
            r#"{"3": "x", "a": {"b": 1.50}, "list": [10, 20]}"#,
        ),
        (
            op("3", Action::Add(Numeric::ONE)),
            r#"{"3": "x", "a": {"b": 1}, "list": [10, 20]}"#,
        ),
    ] {
        assert_eq!(
            after(document, std::slice::from_ref(&operation)),
            expected,
            "{operation:?}"
        );
    }
}

#[test]
fn a_digit_step_is_one_name() {
    assert!(Step::Member("3".into()).same_name(&Step::Element(3)));
    assert!(!Step::Member("03".into()).same_name(&Step::Element(3)));
    assert_eq!(Step::from_text("3"), Step::Element(3));
    assert!(path("a/3").overlaps(&Path::new(
        0,
        [Step::Member("a".into()), Step::Member("3".into()), Step::Element(0)]
    )));
    assert!(!path("a/3").overlaps(&path("a/4")));
    assert!(!Path::column(0).overlaps(&Path::column(1)));
}

#[test]
fn creating_parents_may_begin_at_a_column_that_is_null() {
    let creating = op(
        "a",
        Action::Set {
            value: j("0"),
            create_parents: true,
        },
    );
    let beside = set("1", "0");
    let row: Row = vec![Datum::Null];
    assert_ne!(result(&row, &[&creating, &beside]), result(&row, &[&beside, &creating]));
    assert!(!creating.commutes_with(&beside));
}

#[test]
fn additions_to_columns_keep_their_type() {
    let mut row: Row = vec![Datum::Int4(5), Datum::Numeric(Numeric::parse("1.0").expect("number"))];
    for column in 0..2 {
        apply(
            &mut row,
            &PathOp {
                path: Path::column(column),
                action: Action::Add(Numeric::from(2)),
            },
        )
        .expect("in range");
    }
    assert_eq!(format!("{row:?}"), "[Int4(7), Numeric(3.0)]");
    let beyond = PathOp {
        path: Path::column(0),
        action: Action::Add(Numeric::from(i64::from(i32::MAX))),
    };
    assert!(apply(&mut row, &beyond).is_err());
}

fn result(row: &Row, operations: &[&PathOp]) -> String {
    let mut row = row.clone();
    operations
        .iter()
        .for_each(|operation| apply(&mut row, operation).expect("small"));
    format!("{row:?}")
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(6000))]

    /// P1, first half: what does not overlap commutes.
    #[test]
    fn law_operations_apart_commute(row in row(), a in operation(), b in operation()) {
        if a.commutes_with(&b) {
            prop_assert_eq!(result(&row, &[&a, &b]), result(&row, &[&b, &a]), "{:?} {:?}", a, b);
        }
    }

    /// P1, second half: for every two overlapping paths there are operations and a document that do not commute.
    #[test]
    fn law_overlapping_paths_need_an_order(p in steps(), q in steps()) {
        if p.overlaps(&q) {
            let (upper, lower) = if p.steps.len() <= q.steps.len() { (p, q) } else { (q, p) };
            let mut inner = j("1");
            for step in lower.steps[upper.steps.len()..].iter().rev() {
                inner = j(&format!("{{\"{step}\": {inner}}}"));
            }
            let mut whole = inner.clone();
            for step in upper.steps.iter().rev() {
                whole = j(&format!("{{\"{step}\": {whole}}}"));
            }
            let mut row: Row = vec![Datum::Null, Datum::Null];
            row[usize::from(upper.column)] = Datum::Jsonb(whole);
            let (a, b) = (PathOp::set(upper, inner), PathOp::set(lower, j("2")));
            prop_assert!(!a.commutes_with(&b));
            prop_assert_ne!(result(&row, &[&a, &b]), result(&row, &[&b, &a]));
        }
    }

    #[test]
    fn many_at_once_equal_one_by_one(row in row(), operations in prop::collection::vec(operation(), 0..6)) {
        let mut at_once = row.clone();
        apply_all(&mut at_once, &operations).expect("small");
        let one_by_one = result(&row, &operations.iter().collect::<Vec<_>>());
        prop_assert_eq!(format!("{at_once:?}"), one_by_one);
    }

    #[test]
    fn results_are_well_formed(row in row(), operations in prop::collection::vec(operation(), 0..6)) {
        let mut changed = row;
        apply_all(&mut changed, &operations).expect("small");
        for column in &changed {
            if let Datum::Jsonb(document) = column {
                prop_assert!(Jsonb::from_bytes(document.as_bytes().clone()).is_ok());
            }
        }
    }

    #[test]
    fn operations_round_trip(operations in prop::collection::vec(operation(), 0..4)) {
        let mut bytes = Vec::new();
        encode_operations(&mut bytes, &operations);
        let back = decode_operations(&bytes.into()).expect("own bytes");
        prop_assert_eq!(format!("{back:?}"), format!("{operations:?}"));
    }

    #[test]
    fn any_bytes_decode_or_fail(bytes in prop::collection::vec(any::<u8>(), 0..60)) {
        let _ = decode_operations(&bytes.into());
    }
}
