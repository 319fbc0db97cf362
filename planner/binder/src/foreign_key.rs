//! How the values of a foreign key compare with those of the key it references, when their types differ.
//!
//! A child value references the parent value that equals it. No conversion may round on the way: the integer 9 does not
//! reference the numeric 8.5, and a bigint out of range references no integer. A value inside a
//! document is text, and references the parent value that is printed like it: `7` and `"7"` reference 7, and `"07"` nothing.

use storage::{Datum, Path, Step};

use crate::catalog::{ConstraintKind, KeyPath, Relation};
use crate::eval::SessionView;
use crate::functions::{self, CastContext, cast, equality};
use crate::key_values::as_key;
use crate::types::{self, oid};
use crate::{SqlResult, Type};

const INTEGERS: &[u32] = &[oid::INT2, oid::INT4, oid::INT8];
const FLOATS: &[u32] = &[oid::FLOAT4, oid::FLOAT8];

/// Groups of types that an index on one of them compares with all the others.
const FAMILIES: &[&[u32]] = &[
    INTEGERS,
    FLOATS,
    &[oid::DATE, oid::TIMESTAMP, oid::TIMESTAMPTZ],
    &[oid::TEXT, oid::VARCHAR, oid::NAME],
];

/// Groups of types whose conversions never make different values equal on the way to the wider type.
const LOSSLESS: &[&[u32]] = &[
    &[oid::INT2, oid::INT4, oid::INT8, oid::NUMERIC],
    FLOATS,
    &[oid::DATE, oid::TIMESTAMP],
    &[oid::TEXT, oid::VARCHAR],
];

/// The types of a referencing column and of the column that it references.
#[derive(Clone, Copy, Debug)]
pub struct KeyPair {
    /// The referencing column's.
    pub child: Type,
    /// The referenced column's.
    pub parent: Type,
    /// Whether the child's value is the text of a JSON value, without a cast.
    pub is_json_text: bool,
}

/// The referencing side of a foreign key.
#[derive(Clone, Copy)]
pub struct Key<'a> {
    /// Its columns.
    pub columns: &'a [u16],
    /// As in the catalog.
    pub paths: &'a [Option<KeyPath>],
}

/// One reference of a row. A row has several if a path of its key leads into an array.
#[derive(Clone, Debug, PartialEq)]
pub struct Reference {
    /// For each part of the key, its value.
    pub values: Vec<Datum>,
    /// For each part, where that lies in its column.
    pub places: Vec<Vec<Step>>,
}

impl<'a> Key<'a> {
    /// `None` for another kind of constraint.
    pub fn of(kind: &'a ConstraintKind) -> Option<Self> {
        match kind {
            ConstraintKind::Foreign {
                columns,
                key_paths: paths,
                ..
            } => Some(Key { columns, paths }),
            _ => None,
        }
    }

    /// The path of a part, unless it is a whole column.
    pub fn path(self, part: usize) -> Option<&'a KeyPath> {
        self.paths.get(part)?.as_ref()
    }

    /// The types of its values.
    pub fn types(self, table: &Relation) -> Vec<Type> {
        let ty = |(part, at): (usize, &u16)| self.path(part).map_or(table.columns[usize::from(*at)].ty, KeyPath::ty);
        self.columns.iter().enumerate().map(ty).collect()
    }

    /// Its parts, as SQL.
    pub fn names(self, table: &Relation) -> Vec<String> {
        let name = |(part, at): (usize, &u16)| {
            let column = &table.columns[usize::from(*at)].name;
            self.path(part)
                .map_or_else(|| types::quote_ident(column), |path| path.sql(column))
        };
        self.columns.iter().enumerate().map(name).collect()
    }

    /// The paths of a row that its values lie below.
    pub fn reads(self) -> Vec<Path> {
        let read = |(part, at): (usize, &u16)| self.path(part).map_or(Path::column(*at), |path| path.prefix(*at));
        self.columns.iter().enumerate().map(read).collect()
    }

    /// The references of a row, with NULL for what is missing or a JSON null.
    ///
    /// # Errors
    /// What the cast of a path raises.
    pub fn references(self, row: &[Datum], session: &dyn SessionView) -> SqlResult<Vec<Reference>> {
        let mut references = vec![Reference {
            values: Vec::new(),
            places: Vec::new(),
        }];
        for (part, at) in self.columns.iter().enumerate() {
            let mut found = Vec::new();
            match (self.path(part), row.get(usize::from(*at)).unwrap_or(&Datum::Null)) {
                (None, value) => found.push((Vec::new(), value.clone())),
                (Some(path), Datum::Jsonb(document)) => {
                    for (steps, value) in path.find(document.view()) {
                        let value = value.to_text().map(|text| types::input(path.ty(), &text, session));
                        found.push((steps, value.transpose()?.unwrap_or(Datum::Null)));
                    }
                }
                (Some(_), _) => {}
            }
            if found.is_empty() && !self.path(part).is_some_and(|path| path.is_query) {
                found.push((Vec::new(), Datum::Null));
            }
            let extended = |reference: &Reference, (steps, value): &(Vec<Step>, Datum)| Reference {
                values: reference.values.iter().chain([value]).cloned().collect(),
                places: reference.places.iter().chain([steps]).cloned().collect(),
            };
            references = references
                .iter()
                .flat_map(|reference| found.iter().map(move |one| extended(reference, one)))
                .collect();
        }
        Ok(references)
    }
}

impl KeyPair {
    /// The pairs of a foreign key of `child`; none for another kind of constraint.
    pub fn of(kind: &ConstraintKind, child: &Relation, parent: &Relation) -> Vec<KeyPair> {
        let (ConstraintKind::Foreign { referenced, .. }, Some(key)) = (kind, Key::of(kind)) else {
            return Vec::new();
        };
        let pair = |(part, (child, other)): (usize, (Type, &u16))| KeyPair {
            child,
            parent: parent.columns[usize::from(*other)].ty,
            is_json_text: key.path(part).is_some_and(|path| path.cast.is_none()),
        };
        key.types(child)
            .into_iter()
            .zip(referenced)
            .enumerate()
            .map(pair)
            .collect()
    }

    /// Whether a foreign key can be declared over these types: the parent's index must be able to look the child's value up.
    ///
    /// Unlike PostgreSQL, this admits a child of a wider type, such as numeric under bigint. Released programs may rely on that.
    pub fn is_comparable(self) -> bool {
        if self.is_json_text {
            return self.has_probe() || self.parent.oid == oid::NUMERIC;
        }
        let is_wider = is_implicit(self.parent, self.child) && cast(self.child.oid, self.parent.oid).is_some();
        let is_reachable =
            self.is_same() || self.is_within(FAMILIES) || is_implicit(self.child, self.parent) || is_wider;
        is_reachable && equality(self.parent.oid).is_some()
    }

    /// The parent value that a child value references, as keys hold it; `None` if the parent's type has no such value.
    pub fn referenced(self, value: &Datum, session: &dyn SessionView) -> Option<Datum> {
        if self.is_json_text {
            let converted = types::input(Type::new(self.parent.oid), types::as_str(value).ok()?, session).ok()?;
            let is_canonical = self.parent.oid == oid::NUMERIC || self.assigned(&converted, session).ok()? == *value;
            return is_canonical.then_some(converted);
        }
        // A cast fails only for a value that is outside the other type's range.
        let converted = convert(value, self.child, self.parent, session).ok()?;
        let may_round = !self.is_same() && (self.parent.oid == oid::NAME || !is_implicit(self.child, self.parent));
        if may_round {
            let back = convert(&converted, self.parent, self.child, session).ok()?;
            if as_key(&back, self.child) != as_key(value, self.child) {
                return None;
            }
        }
        Some(as_key(&converted, self.parent).into_owned())
    }

    /// Whether a child value references a parent value.
    pub fn matches(self, child: &Datum, parent: &Datum, session: &dyn SessionView) -> bool {
        let parent = as_key(parent, self.parent);
        match self.is_same() {
            true => as_key(child, self.child) == parent,
            false => self.referenced(child, session).is_some_and(|value| value == *parent),
        }
    }

    /// Whether all children of one parent value are equal, so that an index of the child finds them with [`Self::probe`].
    pub fn has_probe(self) -> bool {
        match self.is_json_text {
            true => {
                INTEGERS.contains(&self.parent.oid) || [oid::TEXT, oid::VARCHAR, oid::UUID].contains(&self.parent.oid)
            }
            false => self.is_same() || self.is_within(LOSSLESS),
        }
    }

    /// The only child value that may reference a parent value; `None` if there is none.
    pub fn probe(self, parent: &Datum, session: &dyn SessionView) -> Option<Datum> {
        debug_assert!(self.has_probe(), "several child values may reference the parent");
        if self.is_json_text {
            return self.assigned(parent, session).ok();
        }
        let child = convert(parent, self.parent, self.child, session).ok()?;
        self.matches(&child, parent, session).then_some(child)
    }

    /// What ON UPDATE CASCADE stores in the child for a parent value.
    ///
    /// # Errors
    /// Those of an assignment: 22001 and 22003 for a value that does not fit.
    pub fn assigned(self, parent: &Datum, session: &dyn SessionView) -> SqlResult<Datum> {
        if self.is_json_text && !parent.is_null() {
            let mut text = String::new();
            types::output(self.parent, parent, session, &mut text)?;
            return Ok(Datum::text(text));
        }
        match convert(parent, self.parent, self.child, session)? {
            Datum::Null => Ok(Datum::Null),
            value => types::apply_modifier(value, self.child, false),
        }
    }

    fn is_same(self) -> bool {
        self.child.oid == self.parent.oid
    }

    fn is_within(self, groups: &[&[u32]]) -> bool {
        let has_both = |group: &&[u32]| group.contains(&self.child.oid) && group.contains(&self.parent.oid);
        groups.iter().any(has_both)
    }
}

/// The parent key that a child's values reference; `None` if the parent's types have no such key.
pub fn referenced_key(pairs: &[KeyPair], values: &[Datum], session: &dyn SessionView) -> Option<Vec<Datum>> {
    let columns = pairs.iter().zip(values);
    columns.map(|(pair, value)| pair.referenced(value, session)).collect()
}

/// Converts by the cast between two types. Integers and object ids share their bits, but are different datums.
fn convert(value: &Datum, from: Type, to: Type, session: &dyn SessionView) -> SqlResult<Datum> {
    Ok(
        match (functions::convert(value, from, to, session)?, to.oid == oid::INT4) {
            (Datum::Int4(number), false) if from.oid != to.oid => Datum::Oid(number as u32),
            (Datum::Oid(number), true) => Datum::Int4(number as i32),
            (converted, _) => converted,
        },
    )
}

fn is_implicit(from: Type, to: Type) -> bool {
    cast(from.oid, to.oid).is_some_and(|cast| cast.context == CastContext::Implicit)
}
