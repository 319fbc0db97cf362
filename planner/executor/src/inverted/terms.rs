//! The entries that a value has in an inverted index, and how they change. These hashes are a stored format.

use std::collections::BTreeSet;

use storage::key::{KeyOrder, encode_column};
use storage::{Datum, JsonKind, JsonRef};
use txn::Key;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::catalog::{IndexKey, OperatorClass};
use crate::eval::EvalContext;
use crate::modify::index::as_key;
use crate::modify::program::IndexProgram;
use crate::{SqlResult, Type, types};

/// What an entry says of its row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// It has this scalar, or this element.
    Value = 0,
    /// It has this member in an object that no other object encloses.
    Key = 1,
    /// It is an empty array.
    Empty = 2,
}

/// An entry without its position: what a search looks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Term {
    pub(super) kind: Kind,
    value: u32,
    /// `None` is any.
    names: Option<Names>,
}

/// The hash of the members that lead to a value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Names(u64);

impl Names {
    pub(super) fn below(self, name: &str) -> Names {
        // Never zero, which is the top.
        Names(xxh3_64_with_seed(name.as_bytes(), self.0) | 1)
    }
}

impl Term {
    pub(super) const EMPTY: Term = Term {
        kind: Kind::Empty,
        value: 0,
        names: Some(Names(0)),
    };

    pub(super) fn scalar(value: JsonRef<'_>, names: Option<Names>) -> Term {
        let hash = match value.kind() {
            JsonKind::String => return Term::string(value.as_str().unwrap_or_default(), names),
            JsonKind::Number => {
                let mut key = Vec::new();
                value.as_number().unwrap_or_default().write_key(&mut key);
                xxh3_64_with_seed(&key, 1)
            }
            JsonKind::Bool => 1 + u64::from(value.as_bool() == Some(true)),
            JsonKind::Null | JsonKind::Array | JsonKind::Object => 0,
        };
        Term {
            kind: Kind::Value,
            value: hash as u32,
            names,
        }
    }

    pub(super) fn string(text: &str, names: Option<Names>) -> Term {
        Term {
            kind: Kind::Value,
            value: xxh3_64(text.as_bytes()) as u32,
            names,
        }
    }

    pub(super) fn key(name: &str) -> Term {
        Term {
            kind: Kind::Key,
            value: 0,
            names: Some(Names::default().below(name)),
        }
    }

    /// A lexeme or a trigram.
    pub(super) fn word(text: &str) -> Term {
        Term {
            kind: Kind::Value,
            value: 0,
            names: Some(Names(xxh3_64(text.as_bytes()))),
        }
    }

    pub(super) fn trigram(trigram: types::trigram::Trigram) -> Term {
        Term::word(&String::from_iter(trigram))
    }

    /// The terms of a value that is no document.
    fn all(key: &IndexKey, value: &Datum) -> SqlResult<BTreeSet<Term>> {
        Ok(match (value, key.class) {
            (Datum::Null, _) => BTreeSet::new(),
            (_, Some(OperatorClass::Scalar)) => BTreeSet::from([Term::whole(value, key.ty)]),
            (Datum::Array(array), _) if array.elements.is_empty() => BTreeSet::from([Term::EMPTY]),
            (Datum::Array(array), _) => Term::elements(array, key.ty),
            (Datum::Text(text), Some(OperatorClass::Lexemes)) => types::search::Document::parse(text)?
                .0
                .keys()
                .map(|lexeme| Term::word(lexeme))
                .collect(),
            (Datum::Text(text), _) => types::trigram::of_words(text).flatten().map(Term::trigram).collect(),
            _ => BTreeSet::new(),
        })
    }

    /// The distinct elements of an array, without NULL.
    pub(super) fn elements(array: &storage::Array, ty: Type) -> BTreeSet<Term> {
        let element = Type::new(types::element_of(ty.oid).unwrap_or(array.element_type));
        array
            .elements
            .iter()
            .filter(|value| !value.is_null())
            .map(|value| Term::whole(value, element))
            .collect()
    }

    /// An element of an array, or a key of the class for scalars.
    pub(super) fn whole(value: &Datum, ty: Type) -> Term {
        let mut key = Vec::new();
        encode_column(&mut key, &as_key(value, ty), KeyOrder::default());
        Term {
            kind: Kind::Value,
            value: 0,
            names: Some(Names(xxh3_64(&key))),
        }
    }

    /// What its entries begin with, for the index's key of this position.
    pub(super) fn prefix(self, key: usize) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(32);
        let columns = [
            Datum::Int2((4 * key + self.kind as usize) as i16),
            Datum::Int4(self.value as i32),
        ];
        for column in columns
            .into_iter()
            .chain(self.names.map(|names| Datum::Int8(names.0 as i64)))
        {
            encode_column(&mut bytes, &column, KeyOrder::default());
        }
        bytes
    }
}

/// Is told each entry that comes (`true`) or goes.
pub type Changes<'a> = &'a mut dyn FnMut(Key, bool) -> SqlResult<()>;

/// Reports how the entries of a row change. `None` is no row.
///
/// # Errors
/// What the index's expressions raise, and what `changes` returns.
pub fn change(
    index: &IndexProgram,
    (old, new): (Option<&[Datum]>, Option<&[Datum]>),
    context: &EvalContext<'_>,
    changes: Changes<'_>,
) -> SqlResult<()> {
    let admitted = |row: &[Datum]| match &index.predicate {
        Some(predicate) => predicate
            .program
            .eval(row, context)
            .map(|is_in| is_in.as_bool() == Some(true)),
        None => Ok(true),
    };
    let is_in = [old.map_or(Ok(false), admitted)?, new.map_or(Ok(false), admitted)?];
    for (position, (program, key)) in index.keys.iter().zip(&index.index.keys).enumerate() {
        let value = |row: Option<&[Datum]>| row.map_or(Ok(Datum::Null), |row| program.program.eval(row, context));
        let values = [value(old.filter(|_| is_in[0]))?, value(new.filter(|_| is_in[1]))?];
        Difference { key, position, changes }.of_values(&values)?;
    }
    Ok(())
}

struct Difference<'a> {
    key: &'a IndexKey,
    position: usize,
    changes: Changes<'a>,
}

/// A place in a document.
#[derive(Clone, Copy, Default)]
struct Place {
    names: Names,
    /// The hash of the array positions on the way; zero if there is none.
    positions: u64,
}

impl Place {
    fn element(self, at: usize) -> Place {
        let positions = xxh3_64_with_seed(&(at as u64).to_be_bytes(), self.positions ^ self.names.0) | 1;
        Place { positions, ..self }
    }
}

impl Difference<'_> {
    fn of_values(&mut self, values: &[Datum; 2]) -> SqlResult<()> {
        if matches!(
            self.key.class,
            Some(OperatorClass::Jsonb | OperatorClass::JsonbPath | OperatorClass::Hstore)
        ) {
            let [old, new] = values.each_ref().map(|value| match value {
                Datum::Jsonb(document) => Some(document.view()),
                _ => None,
            });
            return self.of_documents(old, new, Place::default());
        }
        let (old, new) = (Term::all(self.key, &values[0])?, Term::all(self.key, &values[1])?);
        old.symmetric_difference(&new)
            .try_for_each(|term| self.report(*term, Place::default(), new.contains(term)))
    }

    fn of_documents(&mut self, old: Option<JsonRef<'_>>, new: Option<JsonRef<'_>>, place: Place) -> SqlResult<()> {
        if old.map(JsonRef::as_bytes) == new.map(JsonRef::as_bytes) {
            return Ok(());
        }
        let scalar = |value: Option<JsonRef<'_>>| {
            value
                .filter(|value| value.is_scalar())
                .map(|value| Term::scalar(value, Some(place.names)))
        };
        let terms = [scalar(old), scalar(new)];
        for (term, is_new) in terms.into_iter().zip([false, true]).filter(|_| terms[0] != terms[1]) {
            term.map_or(Ok(()), |term| self.report(term, place, is_new))?;
        }
        planner_binder::depth::grow(|| {
            self.of_members(old, new, place)?;
            let (mut olds, mut news) = (
                old.into_iter().flat_map(JsonRef::elements),
                new.into_iter().flat_map(JsonRef::elements),
            );
            let pairs = std::iter::from_fn(|| {
                Some((olds.next(), news.next())).filter(|(old, new)| old.is_some() || new.is_some())
            });
            pairs
                .enumerate()
                .try_for_each(|(at, (old, new))| self.of_documents(old, new, place.element(at)))
        })
    }

    fn of_members(&mut self, old: Option<JsonRef<'_>>, new: Option<JsonRef<'_>>, place: Place) -> SqlResult<()> {
        let has_keys = self.key.class.is_some_and(OperatorClass::has_keys) && place.names == Names::default();
        let kept = old
            .into_iter()
            .flat_map(JsonRef::members)
            .map(|(name, value)| (name, Some(value), new.and_then(|new| new.get(name))));
        let added = new
            .into_iter()
            .flat_map(JsonRef::members)
            .filter(|(name, _)| old.and_then(|old| old.get(name)).is_none());
        for (name, old, new) in kept.chain(added.map(|(name, value)| (name, None, Some(value)))) {
            if has_keys && old.is_some() != new.is_some() {
                self.report(Term::key(name), place, new.is_some())?;
            }
            self.of_documents(
                old,
                new,
                Place {
                    names: place.names.below(name),
                    ..place
                },
            )?;
        }
        Ok(())
    }

    fn report(&mut self, term: Term, place: Place, is_present: bool) -> SqlResult<()> {
        let mut entry = term.prefix(self.position);
        encode_column(&mut entry, &Datum::Int8(place.positions as i64), KeyOrder::default());
        (self.changes)(entry.into(), is_present)
    }
}
