//! From the conditions of a scan to the ranges of an inverted index that its rows have entries in (GIN3).

use storage::{Datum, JsonRef, Jsonb};
use txn::{IndexId, KeyRange};

use super::terms::{Kind, Names, Term};
use crate::bound::Comparison;
use crate::catalog::{Index, IndexKey, OperatorClass};
use crate::eval::{EvalContext, Program};
use crate::functions::{self, Function};
use crate::optimizer::comparisons::key_comparison;
use crate::relational::access::{Target, prefix_range};
use crate::types::clauses::Clauses;
use crate::types::search::{Connective, Query};
use crate::types::sql_json::Requirement;
use crate::{SqlResult, types};
use planner_binder::key_values::key_value;

/// How a scan uses an inverted index.
#[derive(Clone, Debug)]
pub struct InvertedAccess {
    /// The index.
    pub index: IndexId,
    /// What is looked for.
    pub search: Search,
    /// Which of the scan's conditions that is, by position.
    pub conditions: Vec<usize>,
}

/// Conditions on the keys of one index.
#[derive(Clone, Debug)]
pub enum Search {
    /// An operator between the key at a position and a value that is known before the scan.
    Test(usize, Test, Program),
    /// AND
    All(Vec<Search>),
    /// OR
    Any(Vec<Search>),
}

/// An operator, with the key on its left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Test {
    /// `@>`
    Contains,
    /// `<@` of arrays
    IsContained,
    /// `&&`
    Overlaps,
    /// `=` of arrays
    Equals,
    /// `?` and `?|`
    HasAnyKey,
    /// `?&`
    HasAllKeys,
    /// `@?`
    HasPath,
    /// `@@`
    Matches,
    /// `@@` of text search
    Finds,
    /// LIKE and ILIKE
    IsLike,
    /// `=` of scalars
    IsValue,
}

impl Test {
    /// The operator of a function whose left or right operand is the key.
    pub fn of(function: &Function, is_key_left: bool) -> Option<Test> {
        Some(match (function.name, is_key_left) {
            _ if function.is_routine() => return None,
            ("jsonb_contains" | "arraycontains", true) | ("jsonb_contained" | "arraycontained", false) => {
                Test::Contains
            }
            ("arraycontained", true) | ("arraycontains", false) => Test::IsContained,
            ("arrayoverlap", _) => Test::Overlaps,
            ("array_eq", _) => Test::Equals,
            ("jsonb_exists" | "jsonb_exists_any", true) => Test::HasAnyKey,
            ("jsonb_exists_all", true) => Test::HasAllKeys,
            ("jsonb_path_exists_opr", true) => Test::HasPath,
            ("jsonb_path_match_opr", true) => Test::Matches,
            ("ts_match_vq", true) | ("ts_match_qv", false) => Test::Finds,
            ("textlike" | "texticlike", true) => Test::IsLike,
            ("hs_contains", true) | ("hs_contained", false) => Test::Contains,
            ("exist" | "exists_any", true) => Test::HasAnyKey,
            ("exists_all", true) => Test::HasAllKeys,
            _ if key_comparison(function) == Some(Comparison::Equal) => Test::IsValue,
            _ => return None,
        })
    }

    /// Whether a key of an operator class serves it.
    pub fn is_served_by(self, class: Option<OperatorClass>) -> bool {
        match self {
            _ if (self == Test::IsValue) != (class == Some(OperatorClass::Scalar)) => false,
            Test::HasAnyKey | Test::HasAllKeys => class != Some(OperatorClass::JsonbPath),
            _ => true,
        }
    }

    fn terms(self, key: &IndexKey, value: &Datum) -> SqlResult<Clauses<Term>> {
        let has_key = |name: &Datum| {
            types::as_str(name)
                .ok()
                .map(|name| [Term::key(name), Term::string(name, Some(Names::default()))])
        };
        let names = value
            .as_array()
            .map_or(std::slice::from_ref(value), |array| &array.elements)
            .iter()
            .filter_map(has_key);
        Ok(match (self, value) {
            (_, Datum::Null) => Clauses::any([]),
            (Test::IsValue, _) => {
                Clauses::any(key_value(value.clone(), key.ty).map(|value| Term::whole(&value, key.ty)))
            }
            (Test::Finds, Datum::Text(query)) => Query::parse(query)?.as_ref().map_or(Clauses::any([]), lexemes),
            (Test::IsLike, Datum::Text(pattern)) => {
                Clauses::all(types::trigram::of_pattern(pattern).map(Term::trigram))
            }
            (Test::HasAnyKey, _) => Clauses::any(names.flatten()),
            (Test::HasAllKeys, _) => names.map(Clauses::any).fold(Clauses::always(), Clauses::and),
            (Test::Contains, Datum::Jsonb(pattern)) => preferring_values(contained(pattern.view()), key),
            (Test::HasPath | Test::Matches, Datum::Text(path)) => {
                let required = (functions::sql_json().path_requirements)(path, self == Test::Matches)?;
                let clauses = required
                    .0
                    .iter()
                    .map(|clause| clause.iter().map(required_term).collect());
                preferring_values(Clauses(clauses.collect()), key)
            }
            (Test::Equals, Datum::Array(array)) if array.elements.is_empty() => Clauses::of(Term::EMPTY),
            (Test::Contains | Test::Equals, Datum::Array(array)) => Clauses::all(Term::elements(array, key.ty)),
            (Test::Overlaps, Datum::Array(array)) => Clauses::any(Term::elements(array, key.ty)),
            (Test::IsContained, Datum::Array(array)) => {
                Clauses::any(Term::elements(array, key.ty).into_iter().chain([Term::EMPTY]))
            }
            _ => Clauses::always(),
        })
    }
}

/// The lexemes that a document must have to match a query.
fn lexemes(query: &Query) -> Clauses<Term> {
    planner_binder::depth::grow(|| match query {
        Query::Term(term) if !term.is_prefix => Clauses::of(Term::word(&term.lexeme)),
        Query::Term(_) | Query::Not(..) => Clauses::always(),
        Query::Both(Connective::Or, operands, _) => lexemes(&operands[0]).or(lexemes(&operands[1])),
        Query::Both(_, operands, _) => lexemes(&operands[0]).and(lexemes(&operands[1])),
    })
}

fn required_term(requirement: &Requirement) -> Term {
    match requirement {
        Requirement::Key(name) => Term::key(name),
        Requirement::Value(names, value) => Term::scalar(
            value.view(),
            names.as_ref().map(|names| hash_of(names.iter().map(|name| &**name))),
        ),
    }
}

fn hash_of<'a>(names: impl Iterator<Item = &'a str>) -> Names {
    names.fold(Names::default(), Names::below)
}

/// The terms of a document that contains a pattern. Booleans and nulls come last: most rows share them.
fn contained(pattern: JsonRef<'_>) -> Clauses<Term> {
    let (mut scalars, mut open) = (Vec::new(), vec![(pattern, Names::default())]);
    while let Some((value, names)) = open.pop() {
        if value.is_scalar() {
            scalars.push((
                value.is_null() || value.as_bool().is_some(),
                Term::scalar(value, Some(names)),
            ));
        }
        open.extend(value.elements().map(|element| (element, names)));
        open.extend(value.members().map(|(name, member)| (member, names.below(name))));
    }
    scalars.sort_unstable();
    scalars.dedup();
    Clauses::all(
        scalars
            .into_iter()
            .map(|(_, term)| term)
            .chain(pattern.members().map(|(name, _)| Term::key(name))),
    )
}

/// Leaves out the clauses with keys, if there are others or the index has no keys. Most rows have the same keys.
fn preferring_values(mut terms: Clauses<Term>, key: &IndexKey) -> Clauses<Term> {
    let has_values_only = |clause: &Vec<Term>| clause.iter().all(|term| term.kind == Kind::Value);
    if !key.class.is_some_and(OperatorClass::has_keys) || terms.0.iter().any(has_values_only) {
        terms.0.retain(has_values_only);
    }
    terms
}

impl Search {
    fn ranges(&self, index: &Index, context: &EvalContext<'_>) -> SqlResult<Clauses<KeyRange>> {
        match self {
            Search::Test(position, test, value) => {
                let terms = test.terms(&index.keys[*position], &value.eval(&[], context)?)?;
                let range = |term: &Term| prefix_range(term.prefix(*position));
                Ok(Clauses(
                    terms
                        .0
                        .iter()
                        .map(|clause| clause.iter().map(range).collect())
                        .collect(),
                ))
            }
            Search::All(parts) => parts
                .iter()
                .try_fold(Clauses::always(), |all, part| Ok(all.and(part.ranges(index, context)?))),
            Search::Any(parts) => parts
                .iter()
                .try_fold(Clauses::any([]), |any, part| Ok(any.or(part.ranges(index, context)?))),
        }
    }
}

impl InvertedAccess {
    pub(crate) fn targets(&self, index: &Index, context: &EvalContext<'_>) -> Target {
        match self.search.ranges(index, context) {
            Ok(Clauses(clauses)) if clauses.iter().any(Vec::is_empty) => Target::Nothing,
            Ok(Clauses(clauses)) if !clauses.is_empty() => Target::Inverted {
                index: self.index,
                clauses,
            },
            // An error is raised again if a row gets as far as its condition.
            Ok(_) | Err(_) => Target::all(),
        }
    }
}

/// The entries of the documents that have a scalar with this text below these members, for the key at a position.
pub(crate) fn holding<'a>(position: usize, names: impl Iterator<Item = &'a str>, text: &str) -> Vec<KeyRange> {
    let names = Some(hash_of(names));
    let other = Jsonb::parse(text).ok().filter(|value| value.view().is_scalar());
    let terms = [Term::string(text, names)]
        .into_iter()
        .chain(other.map(|value| Term::scalar(value.view(), names)));
    terms.map(|term| prefix_range(term.prefix(position))).collect()
}
