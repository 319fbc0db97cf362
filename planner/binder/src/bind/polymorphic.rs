//! Polymorphic: what anyelement, anyarray and anycompatible mean at a call site (PostgreSQL manual, section 38.2.5).
//!
//! A polymorphic type is a shape over one of two type variables: `anyarray` is "array of T", `anycompatible` is "C". Each
//! argument of known type proposes a value for its variable. The proposals for T must be equal; C is their common type.

use crate::types::{self, oid};
use crate::{SqlError, SqlResult, SqlState, Type};

use super::Binder;
use super::coerce::{can_coerce, is_row};
use super::common::find_common_type;
use crate::functions::CastContext;

/// A type variable of a signature.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Variable {
    /// That of `anyelement`.
    Same,
    /// That of `anycompatible`.
    Common,
}

/// How a declared type relates to its variable.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    Itself,
    NonArray,
    Enum,
    ArrayOf,
    RangeOf,
}

fn pattern(declared: u32) -> Option<(Variable, Shape)> {
    Some(match declared {
        oid::ANYELEMENT => (Variable::Same, Shape::Itself),
        oid::ANYNONARRAY => (Variable::Same, Shape::NonArray),
        oid::ANYENUM => (Variable::Same, Shape::Enum),
        oid::ANYARRAY => (Variable::Same, Shape::ArrayOf),
        oid::ANYRANGE | oid::ANYMULTIRANGE => (Variable::Same, Shape::RangeOf),
        oid::ANYCOMPATIBLE => (Variable::Common, Shape::Itself),
        oid::ANYCOMPATIBLENONARRAY => (Variable::Common, Shape::NonArray),
        oid::ANYCOMPATIBLEARRAY => (Variable::Common, Shape::ArrayOf),
        _ => return None,
    })
}

/// Whether a declared type is polymorphic.
pub(super) fn is_polymorphic(type_oid: u32) -> bool {
    pattern(type_oid).is_some()
}

/// The element type an array-like type gives polymorphism: `int2vector` and `oidvector` count.
fn element(type_oid: u32) -> Option<u32> {
    match type_oid {
        oid::INT2VECTOR => Some(oid::INT2),
        oid::OIDVECTOR => Some(oid::OID),
        oid::ANYARRAY => None,
        other => types::element_of(other),
    }
}

/// The values of the variables at one call; `None` where no argument tells.
#[derive(Default)]
struct Solution {
    same: Option<u32>,
    /// The type given for `anyarray`, which its element does not determine: `int2vector` is not `int2[]`.
    same_array: Option<u32>,
    common: Option<u32>,
}

/// Solves for the variables; `None` if the arguments do not fit the signature.
fn solve(actual: &[u32], declared: &[u32]) -> Option<Solution> {
    let agree = |slot: &mut Option<u32>, ty: u32| (*slot.get_or_insert(ty) == ty).then_some(());
    let mut solution = Solution::default();
    let mut proposals = Vec::new();
    for (&actual, &declared) in actual.iter().zip(declared) {
        let Some((variable, shape)) = pattern(declared) else {
            continue;
        };
        let proposal = match shape {
            _ if actual == oid::UNKNOWN => continue,
            Shape::RangeOf => types::range::element_as(declared, actual)?,
            Shape::ArrayOf if variable == Variable::Same => {
                agree(&mut solution.same_array, actual)?;
                // A column of type anyarray, as in pg_stats, says nothing about its elements.
                if actual == oid::ANYARRAY {
                    continue;
                }
                element(actual)?
            }
            Shape::ArrayOf => element(actual)?,
            Shape::NonArray if element(actual).is_some() => return None,
            Shape::Enum if !types::user::is_enum(actual) => return None,
            Shape::Itself | Shape::NonArray | Shape::Enum => actual,
        };
        match variable {
            Variable::Same => agree(&mut solution.same, proposal)?,
            Variable::Common => proposals.push((Type::new(proposal), None)),
        }
    }
    if declared.contains(&oid::ANYNONARRAY) && solution.same.and_then(element).is_some() {
        return None;
    }
    let takes_range = |(actual, declared): (&u32, &u32)| {
        *actual != oid::UNKNOWN && matches!(*declared, oid::ANYRANGE | oid::ANYMULTIRANGE)
    };
    // An element's type does not say which range type is meant.
    if (declared.contains(&oid::ANYRANGE) || declared.contains(&oid::ANYMULTIRANGE))
        && solution.same.is_some()
        && !actual.iter().zip(declared).any(takes_range)
    {
        return None;
    }
    if !proposals.is_empty() {
        let common = find_common_type(&proposals).ok()?.oid;
        let converts = |(ty, _): &(Type, _)| can_coerce(ty.oid, common, CastContext::Implicit);
        solution.common = Some(proposals.iter().all(converts).then_some(common)?);
    }
    Some(solution)
}

/// Whether actual argument types fit polymorphic declarations together.
pub(super) fn is_consistent(actual: &[u32], declared: &[u32]) -> bool {
    solve(actual, declared).is_some()
}

impl Binder<'_> {
    /// Replaces polymorphic types in a function's signature by what the arguments make of them: argument types, result type.
    pub(super) fn resolve_polymorphic(
        &self,
        actual: &[Type],
        declared: &[u32],
        returns: u32,
    ) -> SqlResult<(Vec<u32>, u32)> {
        let actual: Vec<u32> = actual.iter().map(|ty| ty.oid).collect();
        // The chosen candidate has a solution, unless it matched arguments that are themselves of polymorphic type.
        let solution = solve(&actual, declared).unwrap_or_else(|| Solution {
            same: actual.iter().copied().find(|&ty| is_polymorphic(ty)),
            ..Solution::default()
        });
        let substitute = |&ty: &u32| self.instantiate(ty, &solution);
        let args = declared.iter().map(substitute).collect::<SqlResult<_>>()?;
        Ok((args, substitute(&returns)?))
    }

    fn instantiate(&self, declared: u32, solution: &Solution) -> SqlResult<u32> {
        let Some((variable, shape)) = pattern(declared) else {
            return Ok(declared);
        };
        let value = match (variable, solution.same, solution.same_array) {
            (Variable::Common, ..) => solution.common.unwrap_or(oid::TEXT),
            (Variable::Same, _, Some(array)) if shape == Shape::ArrayOf => return Ok(array),
            (Variable::Same, None, None) => {
                return Err(SqlError::new(
                    SqlState::DATATYPE_MISMATCH,
                    "could not determine polymorphic type because input has type unknown",
                ));
            }
            (Variable::Same, same, _) => same.unwrap_or(oid::TEXT),
        };
        if shape == Shape::RangeOf {
            let message = "could not determine polymorphic type anyrange because no input is a range";
            return types::range::over(declared, value)
                .ok_or_else(|| SqlError::new(SqlState::DATATYPE_MISMATCH, message));
        }
        if shape != Shape::ArrayOf {
            return Ok(value);
        }
        let array = types::array_of(value).or_else(|| is_row(value).then_some(oid::RECORD_ARRAY));
        array.ok_or_else(|| {
            let name = self.type_name(Type::new(value));
            let message = format!("could not find array type for data type {name}");
            SqlError::new(SqlState::UNDEFINED_OBJECT, message)
        })
    }
}
