//! Golden catalog rows: every object that a released version stored is read without loss.
//!
//! A line of `golden_rows.txt` is a row's key in hexadecimal and its JSON, copied from a data directory. Lines are never edited.
//! A new field needs a serde default. It and a new variant each need a line that uses them.

use golden::{hex, variants};
use serde_json::Value;

use super::*;
use crate::catalog::{
    ArgMode, BoundText, ConstraintKind, Deferral, EdgeText, Identity, IndexSource, ObjectClass, OnCommit,
    ReferentialAction, RelationKind, RoutineBody, Strategy, UserTypeKind, ViewCheck,
};

const ROWS: &str = include_str!("golden_rows.txt");

/// Asserts that all that was stored is written again; objects may have gained members.
fn assert_kept(stored: &Value, written: &Value, path: &str) {
    match (stored, written) {
        (Value::Object(stored), Value::Object(written)) => {
            for (name, value) in stored {
                let path = format!("{path}.{name}");
                assert_kept(
                    value,
                    written.get(name).unwrap_or_else(|| panic!("{path} is lost")),
                    &path,
                );
            }
        }
        (Value::Array(stored), Value::Array(written)) if stored.len() == written.len() => {
            for (at, (stored, written)) in stored.iter().zip(written).enumerate() {
                assert_kept(stored, written, &format!("{path}[{at}]"));
            }
        }
        _ => assert_eq!(stored, written, "{path}"),
    }
}

fn find(catalog: &Catalog, kind: Kind, id: u32) -> Option<Object> {
    Some(match kind {
        Kind::Database => Object::Database(catalog.databases.get(&id)?.clone()),
        Kind::Schema => Object::Schema(catalog.schemas.get(&id)?.clone()),
        Kind::Relation => Object::Relation(Box::new(Relation::clone(catalog.relations.get(&id)?))),
        Kind::Role => Object::Role(catalog.roles.get(&id)?.clone()),
        Kind::Type => Object::Type(UserType::clone(catalog.types.get(&id)?)),
        Kind::Routine => Object::Routine(Routine::clone(catalog.routines.get(&id)?)),
    })
}

#[test]
fn stored_objects_are_read_without_loss() {
    let kinds = [
        Kind::Database,
        Kind::Schema,
        Kind::Relation,
        Kind::Role,
        Kind::Type,
        Kind::Routine,
    ];
    let mut seen = std::collections::BTreeSet::new();
    for line in ROWS.lines() {
        let (stored_key, json) = line.split_once(' ').unwrap();
        let bytes = u64::from_str_radix(stored_key, 16).unwrap().to_be_bytes();
        let mut catalog = Catalog::default();
        decode(
            &mut catalog,
            &Key::copy_from_slice(&bytes[3..]),
            &vec![Datum::text(json)],
            None,
        )
        .unwrap();

        let stored: Value = serde_json::from_str(json).unwrap();
        let id = u32::try_from(stored["id"].as_u64().unwrap()).unwrap();
        let object = kinds.iter().find_map(|kind| find(&catalog, *kind, id)).unwrap();
        assert_eq!(hex(&object.key()), stored_key);
        assert_kept(
            &stored,
            &serde_json::from_str(&object.json().unwrap()).unwrap(),
            stored_key,
        );
        seen.insert(object.kind());
    }
    assert_eq!(Vec::from_iter(seen), kinds);
}

#[test]
fn every_stored_variant_has_a_row() {
    /// `never_stored` names the variants that no committed row holds.
    fn require<T: DeserializeOwned>(never_stored: &[&str]) {
        for variant in variants::<T>() {
            let is_covered = ROWS.contains(&format!("\"{variant}\"")) || never_stored.contains(variant);
            assert!(is_covered, "no row has {}::{variant}", std::any::type_name::<T>());
        }
    }
    require::<ArgMode>(&[]);
    require::<BoundText>(&[]);
    require::<ConstraintKind>(&[]);
    require::<Deferral>(&[]);
    require::<EdgeText>(&[]);
    require::<Identity>(&[]);
    require::<IndexSource>(&[]);
    require::<ObjectClass>(&["Schema", "Database"]);
    require::<OnCommit>(&["Drop"]);
    require::<ReferentialAction>(&[]);
    require::<RelationKind>(&["System"]);
    require::<RoutineBody>(&[]);
    require::<Strategy>(&[]);
    require::<UserTypeKind>(&[]);
    require::<ViewCheck>(&[]);
}
