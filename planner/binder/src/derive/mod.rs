//! Lock derivation: which paths of the target row an expression reads, and which an assignment writes (PROTOCOL.md L3).
//!
//! ```text
//!   doc->'a'->>'b' = 'x'                      reads  doc/a/b
//!   doc = jsonb_set(doc, '{a,b}', …)          writes doc/a/b      nothing else of doc is read or written
//!   doc = f(doc)                              reads and writes doc
//! ```
//!
//! An assignment counts as a change of paths only if its shape proves it: a chain of path functions over the old value of
//! the same column. Which paths exactly depends on the document (a missing parent, an array that shifts), so a written
//! path is *resolved* against the row that was read, and resolved again after the locks were granted.

mod append;
mod constant;
mod reads;
mod writes;

use storage::jsonb::JsonRef;
use storage::{Datum, Path, Step};

pub use self::append::appended;
use self::constant::constant;
pub use self::reads::{TYPE_STEP, reads, reads_with, resolve_reads};
pub use self::writes::{Writes, writes};
use crate::bound::visit::{for_each_child, for_each_input, for_each_own_expr};
use crate::bound::{ColumnId, Expr, ExprKind, Rel, Subscript};
use crate::types::oid;

/// A path an assignment writes, before it is resolved against a document.
#[derive(Clone, Debug, PartialEq)]
pub struct PathWrite {
    /// Steps as written; negative array positions are kept as text.
    pub steps: Vec<String>,
    /// What happens there.
    pub kind: PathWriteKind,
}

/// What happens at a written path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathWriteKind {
    /// jsonb_set: only the last step may be created.
    Set,
    /// Subscript assignment: missing parents are created.
    SetWithParents,
    /// `#-`, `-`, or an insertion into an array: what follows in an array shifts.
    Shift,
    /// A member of an object (`||`, `- 'key'`, a merge patch): anything but an object on the way is written as a whole.
    Member,
}

impl PathWrite {
    /// The path that the write names, cut before the first step that may be an array position. A document of another shape
    /// can make the write wider: [`resolve`] tells.
    pub fn reach(&self, column: u16) -> Path {
        let names = self.steps.iter().take_while(|step| !is_position(step));
        Path {
            column,
            steps: names.map(|step| Step::Member(step.as_str().into())).collect(),
        }
    }
}

/// Facts a derivation needs beside the expression.
#[derive(Clone, Copy)]
pub struct Target<'a> {
    /// Ids of the target row's columns.
    pub columns: &'a [(u16, ColumnId)],
    /// Parameter values, so that a parameter can be a path step.
    pub parameters: &'a [Datum],
    /// Other columns whose values are known: those of a row of FROM, or of `excluded`.
    pub source: &'a [(ColumnId, &'a Datum)],
}

impl<'a> Target<'a> {
    /// A target without a source row.
    pub fn new(columns: &'a [(u16, ColumnId)], parameters: &'a [Datum]) -> Target<'a> {
        Target {
            columns,
            parameters,
            source: &[],
        }
    }
}

/// Sorts paths and drops those below another one.
pub fn minimal(mut paths: Vec<Path>) -> Vec<Path> {
    paths.sort();
    let mut kept: Vec<Path> = Vec::with_capacity(paths.len());
    for path in paths {
        if !kept.last().is_some_and(|last| covers(last, &path)) {
            kept.push(path);
        }
    }
    kept
}

/// Whether a path is the other one or above it.
pub fn covers(above: &Path, path: &Path) -> bool {
    above.column == path.column
        && above.steps.len() <= path.steps.len()
        && above.steps.iter().zip(&path.steps).all(|(a, b)| a.same_name(b))
}

fn column_path(id: ColumnId, target: Target<'_>) -> Option<Path> {
    let (column, _) = target.columns.iter().find(|(_, known)| *known == id)?;
    Some(Path {
        column: *column,
        steps: Vec::new(),
    })
}

/// The column an expression reads and the steps into it, if it does nothing else.
pub fn place_of(expr: &Expr, parameters: &[Datum]) -> Option<(ColumnId, Vec<Step>)> {
    place(expr, Target::new(&[], parameters)).map(|place| (place.column, place.steps))
}

/// A place inside of a column.
struct Place {
    column: ColumnId,
    steps: Vec<Step>,
    /// Whether further steps may be added: they may not below a position that is no lock name (a negative one).
    is_open: bool,
}

fn place(expr: &Expr, target: Target<'_>) -> Option<Place> {
    match &expr.kind {
        ExprKind::Column(column) => Some(Place {
            column: *column,
            steps: Vec::new(),
            is_open: true,
        }),
        ExprKind::Call { function, args } => {
            let steps: Vec<String> = match (function.name, args.as_slice()) {
                (
                    "jsonb_object_field"
                    | "jsonb_object_field_text"
                    | "jsonb_array_element"
                    | "jsonb_array_element_text",
                    [_, key],
                ) => vec![step_text(&constant(key, target)?)?],
                ("jsonb_extract_path" | "jsonb_extract_path_text", [_, path]) => text_array(&constant(path, target)?)?,
                _ => return None,
            };
            Some(descend(place(&args[0], target)?, &steps))
        }
        ExprKind::Subscript { base, subscripts } if base.ty.oid == oid::JSONB => {
            let steps = subscripts
                .iter()
                .map(|subscript| subscript_text(subscript, target))
                .collect::<Option<Vec<_>>>()?;
            Some(descend(place(base, target)?, &steps))
        }
        _ => None,
    }
}

fn descend(mut place: Place, steps: &[String]) -> Place {
    for text in steps {
        if !place.is_open {
            break;
        }
        match step(text) {
            Some(step) => place.steps.push(step),
            None => place.is_open = false,
        }
    }
    place
}

/// The lock name of a step. A position has none if it is negative, or is not spelled the usual way: `01` and `1` are one
/// element of an array, but two members of an object.
pub fn step(text: &str) -> Option<Step> {
    let step = Step::Member(text.into());
    (!is_position(text) || step.element().is_some()).then_some(step)
}

/// Whether a step of a path would be a position in an array.
pub fn is_position(text: &str) -> bool {
    text.trim_start().parse::<i64>().is_ok()
}

/// A constant path argument of a path function, as texts.
pub fn constant_path(expr: &Expr, parameters: &[Datum]) -> Option<Vec<String>> {
    text_array(&constant(expr, Target::new(&[], parameters))?)
}

fn subscript_text(subscript: &Subscript, target: Target<'_>) -> Option<String> {
    match subscript {
        Subscript::Index(index) => step_text(&constant(index, target)?),
        Subscript::Slice(..) => None,
    }
}

fn step_text(datum: &Datum) -> Option<String> {
    match datum {
        Datum::Text(text) => Some(text.to_string()),
        Datum::Int2(_) | Datum::Int4(_) | Datum::Int8(_) => datum.as_i64().map(|position| position.to_string()),
        _ => None,
    }
}

fn text_array(datum: &Datum) -> Option<Vec<String>> {
    let Datum::Array(array) = datum else { return None };
    array
        .elements
        .iter()
        .map(|element| element.as_str().map(str::to_string))
        .collect()
}

/// The path to lock and write for a derived write, given the document as it stands: the topmost parent it creates, the
/// array that shifts or grows, or the path itself. Empty steps mean the whole column.
pub fn resolve(document: JsonRef<'_>, write: &PathWrite) -> Vec<Step> {
    let mut current = document;
    let mut resolved: Vec<Step> = Vec::with_capacity(write.steps.len());
    for (depth, text) in write.steps.iter().enumerate() {
        let is_last = depth + 1 == write.steps.len();
        let child = if current.is_object() {
            resolved.push(Step::Member(text.as_str().into()));
            current.get(text)
        } else if current.is_array() {
            let position = Step::from_text(text)
                .element()
                .filter(|position| (*position as usize) < current.len());
            let is_shift = is_last && write.kind == PathWriteKind::Shift;
            match position {
                Some(position) if !is_shift && write.kind != PathWriteKind::Member => {
                    resolved.push(Step::Element(position));
                    current.element(i64::from(position))
                }
                // A negative, past-the-end or shifting position: the array as a whole.
                _ => return resolved,
            }
        } else {
            // A scalar in the way: PostgreSQL leaves it or raises; either way it was looked at as a whole.
            return resolved;
        };
        match child {
            Some(child) => current = child,
            // Absent: the step is created (or the operation does nothing, which depends on its absence alone).
            None => return resolved,
        }
    }
    resolved
}

/// Calls `visit` with each column an expression reads, and the steps into it.
pub fn for_each_read(expr: &Expr, parameters: &[Datum], visit: &mut dyn FnMut(ColumnId, Vec<Step>)) {
    if let Some((column, steps)) = place_of(expr, parameters) {
        visit(column, steps);
        return;
    }
    if let ExprKind::Subquery(subquery) = &expr.kind {
        // What a subquery gives is used, whichever of its columns that is.
        for column in subquery.rel.output_columns() {
            visit(column, Vec::new());
        }
        for_each_read_of_rel(&subquery.rel, parameters, visit);
    }
    for_each_child(expr, &mut |child| for_each_read(child, parameters, visit));
}

/// As [`for_each_read`], for all of a relation. Columns that are named by position count as read whole.
pub fn for_each_read_of_rel(rel: &Rel, parameters: &[Datum], visit: &mut dyn FnMut(ColumnId, Vec<Step>)) {
    for_each_own_expr(rel, &mut |expr| for_each_read(expr, parameters, visit));
    let mut whole = |columns: &[ColumnId]| columns.iter().for_each(|column| visit(*column, Vec::new()));
    match rel {
        Rel::SetOperation {
            left_columns,
            right_columns,
            ..
        } => {
            whole(left_columns);
            whole(right_columns);
        }
        Rel::Distinct { input, on: None } => whole(&input.output_columns()),
        Rel::With { ctes, .. } => {
            for cte in ctes {
                whole(&cte.rel.output_columns());
                if let Some(recursive) = &cte.recursive {
                    whole(&recursive.columns);
                }
            }
        }
        _ => {}
    }
    for_each_input(rel, &mut |input| for_each_read_of_rel(input, parameters, visit));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(column: u16, steps: &[&str]) -> Path {
        Path {
            column,
            steps: steps.iter().map(|step| Step::Member((*step).into())).collect(),
        }
    }

    #[test]
    fn a_path_below_another_is_dropped() {
        let paths = vec![path(0, &["a", "b"]), path(1, &[]), path(0, &["a"]), path(1, &["x"])];
        assert_eq!(minimal(paths), vec![path(0, &["a"]), path(1, &[])]);
    }

    #[test]
    fn a_write_reaches_up_to_its_first_position() {
        let write = |steps: &[&str], kind| PathWrite {
            steps: steps.iter().map(|step| (*step).to_owned()).collect(),
            kind,
        };
        assert_eq!(write(&["a", "b"], PathWriteKind::Set).reach(2), path(2, &["a", "b"]));
        assert_eq!(
            write(&["a", "0", "b"], PathWriteKind::SetWithParents).reach(2),
            path(2, &["a"])
        );
        assert_eq!(write(&["-1"], PathWriteKind::Set).reach(2), path(2, &[]));
        assert_eq!(write(&["a", "b"], PathWriteKind::Shift).reach(2), path(2, &["a", "b"]));
        assert_eq!(write(&["a", " 01"], PathWriteKind::Shift).reach(2), path(2, &["a"]));
        assert_eq!(write(&["a"], PathWriteKind::Member).reach(2), path(2, &["a"]));
    }

    #[test]
    fn a_digit_member_and_an_element_are_one_name() {
        let element = Path {
            column: 0,
            steps: vec![Step::Element(3)],
        };
        assert!(covers(&path(0, &["3"]), &element));
        assert!(!covers(&path(0, &["4"]), &element));
    }
}
