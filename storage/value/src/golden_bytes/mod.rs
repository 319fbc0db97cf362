//! Golden bytes of values, keys, row versions and path schemas (`storage/FORMAT.md`, sections 1 to 3).

use std::sync::Arc;

use bytes::Bytes;
use golden::variant_of;

use crate::key::{self, IndexKey, KeyOrder, RowKey};
use crate::version::{self, Version};
use crate::{Action, Array, Datum, Interval, Jsonb, Numeric, Path, PathOp, Shape, Step};

fn json(text: &str) -> Jsonb {
    Jsonb::parse(text).unwrap()
}

fn numeric(text: &str) -> Numeric {
    text.parse().unwrap()
}

/// One value of each type. The match does not compile until a new type joins the chain.
fn datums() -> impl Iterator<Item = Datum> {
    std::iter::successors(Some(Datum::Null), |previous| {
        Some(match previous {
            Datum::Null => Datum::Bool(true),
            Datum::Bool(_) => Datum::Int2(-2),
            Datum::Int2(_) => Datum::Int4(0x0102_0304),
            Datum::Int4(_) => Datum::Int8(-0x0102_0304_0506_0708),
            Datum::Int8(_) => Datum::Float4(1.5),
            Datum::Float4(_) => Datum::Float8(-0.1),
            Datum::Float8(_) => Datum::Numeric(numeric("123.450")),
            Datum::Numeric(_) => Datum::text("é樹"),
            Datum::Text(_) => Datum::Bytea(Bytes::from_static(&[0, 1, 0xFF])),
            Datum::Bytea(_) => Datum::Date(-365),
            Datum::Date(_) => Datum::Time(3_723_000_004),
            Datum::Time(_) => Datum::TimeTz(3_723_000_004, -19_800),
            Datum::TimeTz(..) => Datum::Timestamp(-1),
            Datum::Timestamp(_) => Datum::TimestampTz(700_000_000_000_000),
            Datum::TimestampTz(_) => Datum::Interval(Interval::new(14, -3, 4_000_005)),
            Datum::Interval(_) => Datum::Uuid(*b"0123456789abcdef"),
            Datum::Uuid(_) => Datum::Json("{\"a\":  1}".into()),
            Datum::Json(_) => Datum::Jsonb(json(r#"{"bb": [1, null], "c": "x"}"#)),
            Datum::Jsonb(_) => Datum::Oid(0xFFFF_FFFE),
            Datum::Oid(_) => Datum::Array(Arc::new(Array {
                element_type: 23,
                dimensions: vec![(1, -1), (2, 0)],
                elements: vec![Datum::Int4(7), Datum::Null],
            })),
            Datum::Array(_) => Datum::Record([Datum::Int2(1), Datum::Null, Datum::text("a")].into()),
            Datum::Record(_) => return None,
        })
    })
}

/// Every type, and the values that take another branch of an encoding.
fn named_datums() -> Vec<(String, Datum)> {
    let mut named: Vec<_> = datums().map(|datum| (variant_of(&datum), datum)).collect();
    named.push(("Bool false".into(), Datum::Bool(false)));
    named.push((
        "Array empty".into(),
        Datum::Array(Arc::new(Array::vector(25, Vec::new()))),
    ));
    for float in [-0.0, f64::INFINITY, f64::NEG_INFINITY, f64::NAN] {
        named.push((format!("Float4 {float}"), Datum::Float4(float as f32)));
        named.push((format!("Float8 {float}"), Datum::Float8(float)));
    }
    for text in "0 0.00 -1.5 128 1e119 1e121 -1e-130 Infinity -Infinity NaN".split(' ') {
        named.push((format!("Numeric {text}"), Datum::Numeric(numeric(text))));
    }
    for text in r#"null false true 0 -129 1.50 1e40 "é" [] {} [[],{}] {"b":1,"aa":2,"a":3}"#.split(' ') {
        named.push((format!("Jsonb {text}"), Datum::Jsonb(json(text))));
    }
    named
}

/// One operation of each action, chained like [`datums`].
fn operations() -> impl Iterator<Item = (String, PathOp)> {
    let set = |create_parents| Action::Set {
        value: json("[1]"),
        create_parents,
    };
    let actions = std::iter::successors(Some(Action::SetColumn(Datum::Int4(7))), move |previous| {
        Some(match previous {
            Action::SetColumn(_) => set(false),
            Action::Set { create_parents, .. } if !create_parents => set(true),
            Action::Set { .. } => Action::Remove,
            Action::Remove => Action::Insert(json("\"x\"")),
            Action::Insert(_) => Action::Add(numeric("-2.50")),
            Action::Add(_) => Action::Backfill(Datum::text("default")),
            Action::Backfill(_) => Action::Append(json("[1, \"x\"]")),
            Action::Append(_) => return None,
        })
    });
    actions.map(|action| {
        let inside = Path::new(200, [Step::Member("é".into()), Step::Element(300)]);
        let (suffix, path) = match action {
            Action::SetColumn(_) | Action::Backfill(_) => ("", Path::column(2)),
            Action::Set { create_parents, .. } if create_parents => (" creating parents", inside),
            Action::Set { .. } | Action::Remove | Action::Insert(_) | Action::Add(_) | Action::Append(_) => {
                ("", inside)
            }
        };
        (variant_of(&action) + suffix, PathOp { path, action })
    })
}

#[test]
fn keys() {
    golden::check("src/golden_bytes/keys.txt", |golden| {
        for (name, datum) in named_datums() {
            for (suffix, descending) in [("", false), (" descending", true)] {
                let order = KeyOrder {
                    shard_part: None,
                    descending,
                    nulls_first: descending,
                };
                let encoded = key::encode_columns([&datum], &[order]).unwrap();
                golden.bytes(&format!("{name}{suffix}"), &encoded);
                // A key gives back an equal value, not the same text.
                assert_eq!(
                    key::decode_columns(&encoded).unwrap(),
                    std::slice::from_ref(&datum),
                    "{name}"
                );
            }
        }
        let row = key::row_key(16_385, b"key", 0x0102);
        golden.bytes("row key", &row);
        let parts = RowKey {
            table: 16_385,
            primary_key: b"key",
            timestamp: 0x0102,
        };
        assert_eq!(key::parse_row_key(&row), Some(parts));
        let entry = key::index_key(16_386, b"value", b"key", 0x0102);
        golden.bytes("index key", &entry);
        let parts = IndexKey {
            index: 16_386,
            value: b"value",
            primary_key: b"key",
            timestamp: 0x0102,
        };
        assert_eq!(key::parse_index_key(&entry), Some(parts));
    });
}

#[test]
fn versions() {
    golden::check("src/golden_bytes/versions.txt", |golden| {
        let mut pin = |name: &str, version: Version| {
            let decode = |bytes: &[u8]| Version::decode(&Bytes::copy_from_slice(bytes)).unwrap();
            golden.value(name, &version, version.encode(), decode);
        };
        for (name, datum) in named_datums() {
            pin(&format!("row of {name}"), Version::Full(vec![datum]));
        }
        pin("row without columns", Version::Full(Vec::new()));
        pin("row of three", Version::Full(datums().take(3).collect()));
        let wide = Datum::Jsonb(json(&format!(r#"{{"a": ["{}"]}}"#, "x".repeat(256))));
        pin("row and jsonb with two-byte offsets", Version::Full(vec![wide]));
        for (name, operation) in operations() {
            pin(&format!("delta {name}"), Version::Delta(vec![operation]));
        }
        let two = operations().take(2).map(|(_, operation)| operation);
        pin("delta of two", Version::Delta(two.collect()));
        pin("tombstone", Version::Tombstone);

        let key = Some(Bytes::from_static(b"key"));
        let moved_to = |bytes: &[u8]| version::moved_to(&Bytes::copy_from_slice(bytes));
        golden.value(
            "tombstone with a new key",
            &key,
            Version::encode_moved(b"key"),
            moved_to,
        );

        // The middle of this one is 64 KiB of text.
        let huge = Datum::Jsonb(json(&format!(r#"{{"a": ["{}"]}}"#, "x".repeat(65_536))));
        let encoded = Version::encode_full(std::slice::from_ref(&huge));
        golden.bytes("four-byte offsets, head", &encoded[..16]);
        golden.bytes("four-byte offsets, tail", &encoded[encoded.len() - 40..]);
        assert!(matches!(Version::decode(&encoded.into()), Ok(Version::Full(row)) if row == [huge]));
    });
}

#[test]
fn path_schemas() {
    golden::check("src/golden_bytes/path_schemas.txt", |golden| {
        let members: Vec<String> = (0..257).map(|number| format!("\"k{number}\": 1")).collect();
        let map = format!("{{{}}}", members.join(","));
        let opaque = format!(r#"{{"{}": 1}}"#, "n".repeat(257));
        let deep = format!("{}{}", "[".repeat(66), "]".repeat(66));
        let types = r#"{"a": [], "b": true, "n": null, "d": 1, "s": "", "e": [1, {"é": "x"}]}"#;
        for (name, text) in [("types", types), ("map", &map), ("long name", &opaque), ("deep", &deep)] {
            let mut shape = Shape::default();
            shape.learn(json(text).view());
            let records = shape.changes_from(&Shape::default()).put;
            // Of the deep document, only the last place is of interest.
            let skipped = if name == "deep" { records.len() - 1 } else { 0 };
            for (number, (path, types)) in records.iter().enumerate().skip(skipped) {
                golden.bytes(
                    &format!("{name} {number}: path and types"),
                    [path, &[*types][..]].concat(),
                );
            }
            let restored = Shape::restore(records.iter().map(|(path, types)| (path.as_slice(), *types)));
            assert_eq!(restored.unwrap(), shape, "{name}");
        }
    });
}
