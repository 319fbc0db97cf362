//! Assignments that only add elements to the end of an array, and so give the same result without reading the others.
//!
//! ```text
//!   doc = doc || $1                                   doc = jsonb_insert(doc, '{log,-1}', $1, true)
//!   doc = jsonb_set(doc, '{log}', doc->'log' || $1)   doc = jsonb_patch(doc, '[{"op": "add", "path": "/log/-", …}]')
//! ```

use storage::jsonb::parse_pointer;
use storage::{Datum, Path, Step};

use super::constant::constant;
use super::{Target, column_path, is_position, place, reads_with, text_array};
use crate::bound::{Expr, ExprKind};
use crate::types::oid;

/// The path that an assignment appends to if it holds an array. It has no array position.
pub fn appended(column: u16, value: &Expr, target: Target<'_>) -> Option<Path> {
    let ExprKind::Call { function, args } = &value.kind else {
        return None;
    };
    let (document, args) = args
        .split_first()
        .filter(|_| value.ty.oid == oid::JSONB && !function.is_routine())?;
    let is_at = |expr: &Expr, names: &[String]| {
        place(without_default(expr), target).is_some_and(|place| {
            let is_own = column_path(place.column, target).is_some_and(|path| path.column == column);
            is_own && place.is_open && place.steps.iter().map(Step::to_string).eq(names.iter().cloned())
        })
    };
    let names_of = |path: &Expr| text_array(&constant(path, target)?);
    let (names, inputs): (Vec<String>, Vec<&Expr>) = match (function.name, args) {
        _ if !is_at(document, &[]) => return None,
        ("jsonb_concat", [more]) => (Vec::new(), vec![more]),
        ("jsonb_set" | "jsonb_subscript_set", [path, new, flags @ ..]) => {
            let names = names_of(path).filter(|names| !names.is_empty())?;
            let ExprKind::Call { function, args } = &new.kind else {
                return None;
            };
            match (function.name, args.as_slice()) {
                ("jsonb_concat", [old, more]) if !function.is_routine() && is_at(old, &names) => {
                    (names, flags.iter().chain([more]).collect())
                }
                _ => return None,
            }
        }
        ("jsonb_insert", [path, new, after]) if constant(after, target)?.as_bool()? => {
            (before_last(names_of(path)?, "-1")?, vec![new])
        }
        ("jsonb_patch", [patch]) => (patched(&constant(patch, target)?)?, Vec::new()),
        _ => return None,
    };
    let path = Path::new(column, names.iter().map(|name| Step::Member(name.as_str().into())));
    let mut reads = inputs.into_iter().flat_map(|input| reads_with(input, target));
    (!names.iter().any(|name| is_position(name)) && !reads.any(|read| read.overlaps(&path))).then_some(path)
}

/// The first argument of `coalesce`. The others are not looked at where that is an array, or holds one.
fn without_default(expr: &Expr) -> &Expr {
    match &expr.kind {
        ExprKind::Coalesce(args) => args.first().unwrap_or(expr),
        _ => expr,
    }
}

fn before_last(mut names: Vec<String>, last: &str) -> Option<Vec<String>> {
    (names.pop()? == last).then_some(names)
}

/// The array that all operations of a JSON Patch append to.
fn patched(patch: &Datum) -> Option<Vec<String>> {
    let Datum::Jsonb(patch) = patch else { return None };
    let mut arrays = patch.view().elements().map(|operation| {
        let pointer = operation
            .get("path")
            .filter(|_| operation.get("op").and_then(|op| op.as_str()) == Some("add"))?;
        before_last(parse_pointer(pointer.as_str()?)?, "-")
    });
    let first = arrays.next()??;
    arrays.all(|other| other.as_ref() == Some(&first)).then_some(first)
}
