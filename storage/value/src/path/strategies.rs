//! Random rows, paths and operations for property tests, here and in `storage`.

use proptest::prelude::*;

use crate::{Action, Datum, Jsonb, Numeric, Path, PathOp, Row, Step};

pub(crate) fn steps() -> impl Strategy<Value = Path> {
    (
        0..2_u16,
        prop::collection::vec(
            prop_oneof![
                "[ab]".prop_map(|s| Step::Member(s.into())),
                (0..3_u32).prop_map(Step::Element),
                (0..3_u32).prop_map(|n| Step::Member(n.to_string().into()))
            ],
            0..4,
        ),
    )
        .prop_map(|(column, steps)| Path { column, steps })
}

fn document() -> impl Strategy<Value = Jsonb> {
    let leaf = prop_oneof![
        (0..9_i32).prop_map(|n| n.to_string()),
        Just("null".to_owned()),
        Just("\"s\"".to_owned())
    ];
    leaf.prop_recursive(4, 24, 3, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(|items| format!("[{}]", items.join(","))),
            prop::collection::vec(("[ab012]", inner), 0..4).prop_map(|members| {
                let members: Vec<String> = members
                    .iter()
                    .map(|(key, value)| format!("\"{key}\":{value}"))
                    .collect();
                format!("{{{}}}", members.join(","))
            }),
        ]
    })
    .prop_map(|text| Jsonb::parse(&text).expect("valid JSON"))
}

pub(crate) fn operation() -> impl Strategy<Value = PathOp> {
    let action = prop_oneof![
        document().prop_map(|value| Action::SetColumn(Datum::Jsonb(value))),
        (document(), prop::bool::weighted(0.3))
            .prop_map(|(value, create_parents)| Action::Set { value, create_parents }),
        Just(Action::Remove),
        document().prop_map(Action::Insert),
        document().prop_map(Action::Append),
        (-5..5_i64).prop_map(|n| Action::Add(Numeric::from(n))),
    ];
    (steps(), action).prop_map(|(mut path, action)| {
        match action {
            Action::SetColumn(_) => path.steps.clear(),
            Action::Insert(_) if path.steps.is_empty() => path.steps.push(Step::Element(0)),
            _ => {}
        }
        PathOp { path, action }
    })
}

pub(crate) fn row() -> impl Strategy<Value = Row> {
    let column = || prop_oneof![8 => document().prop_map(Datum::Jsonb), 1 => Just(Datum::Null), 1 => (0..100_i32).prop_map(Datum::Int4)];
    (column(), column()).prop_map(|(a, b)| vec![a, b])
}
