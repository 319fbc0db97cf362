//! The paths of the target row that an expression reads.
//!
//! A test of a value's type must keep out who replaces the value, and nobody who writes below it. So it reads a member that no
//! document can have, [`TYPE_STEP`].

use storage::jsonb::JsonRef;
use storage::{Datum, Path, Step};

use super::constant::constant;
use super::{Place, Target, column_path, for_each_read_of_rel, minimal, place, step, text_array};
use crate::bound::visit::for_each_child;
use crate::bound::{ColumnId, Expr, ExprKind};
use crate::types::oid;

/// The last step of a read that needs only the type of a value. Keys of jsonb never contain NUL.
pub const TYPE_STEP: &str = "\0type";
/// The last step of a read that needs all of a value if that is an array. See [`resolve_reads`].
const ELEMENTS_STEP: &str = "\0elements";

/// A test of more members than this reads their object.
const MEMBER_COUNT_MAX: usize = 64;
/// A pattern of `@>` is followed down to this depth.
const DEPTH_MAX: usize = 8;

/// Paths of the target row an expression reads; no path is a prefix of another.
pub fn reads(expr: &Expr, columns: &[(u16, ColumnId)]) -> Vec<Path> {
    reads_with(expr, Target::new(columns, &[]))
}

/// As [`reads`], with parameter values known.
pub fn reads_with(expr: &Expr, target: Target<'_>) -> Vec<Path> {
    let mut paths = Vec::new();
    collect(expr, target, &mut paths);
    minimal(paths)
}

/// The paths to lock for some reads: `?` reads one member of an object, but every element of an array. `is_array` tells which
/// of the two is at a path.
pub fn resolve_reads(reads: &[Path], is_array: impl Fn(&Path) -> bool) -> Vec<Path> {
    let resolve = |path: &Path| match path.steps.last() {
        Some(Step::Member(name)) if &**name == ELEMENTS_STEP => Some(path.parent()).filter(&is_array),
        _ => Some(path.clone()),
    };
    minimal(reads.iter().filter_map(resolve).collect())
}

fn collect(expr: &Expr, target: Target<'_>, paths: &mut Vec<Path>) {
    if let Some(path) = place(expr, target).and_then(|place| path_of(place, target)) {
        paths.push(path);
        return;
    }
    if let Some(tested) = tested_paths(expr, target) {
        paths.extend(tested);
        return;
    }
    if let ExprKind::Subquery(subquery) = &expr.kind {
        for_each_read_of_rel(&subquery.rel, target.parameters, &mut |id, steps| {
            paths.extend(column_path(id, target).map(|path| Path { steps, ..path }));
        });
    }
    for_each_child(expr, &mut |child| collect(child, target, paths));
}

fn path_of(place: Place, target: Target<'_>) -> Option<Path> {
    Some(Path::new(column_path(place.column, target)?.column, place.steps))
}

fn below(path: &Path, name: &str) -> Path {
    let steps = path.steps.iter().cloned().chain([Step::Member(name.into())]);
    Path::new(path.column, steps)
}

/// What a test reads, if that is less than all of its operand.
fn tested_paths(expr: &Expr, target: Target<'_>) -> Option<Vec<Path>> {
    let path = |operand: &Expr| {
        let place = place(operand, target).filter(|place| place.is_open && operand.ty.oid == oid::JSONB)?;
        path_of(place, target)
    };
    let (function, args) = match &expr.kind {
        ExprKind::IsNull(operand) | ExprKind::IsNotNull(operand) => {
            return Some(vec![below(&path(operand)?, TYPE_STEP)]);
        }
        ExprKind::Call { function, args } if !function.is_routine() => (function, args),
        _ => return None,
    };
    let tested = match (function.name, args.as_slice()) {
        ("jsonb_typeof", [operand]) => vec![below(&path(operand)?, TYPE_STEP)],
        ("jsonb_contains", [operand, pattern]) | ("jsonb_contained", [pattern, operand]) => {
            let path = path(operand)?;
            let Datum::Jsonb(pattern) = constant(pattern, target)? else {
                return None;
            };
            let mut paths = Vec::new();
            collect_contained(path, pattern.view(), DEPTH_MAX, &mut paths);
            paths
        }
        ("jsonb_exists" | "jsonb_exists_any" | "jsonb_exists_all", [operand, keys]) => {
            let path = path(operand)?;
            let keys = match constant(keys, target)? {
                Datum::Text(key) => vec![key.to_string()],
                keys => text_array(&keys)?,
            };
            // Each key is a test of existence, and the value's type is tested even without one.
            let members = keys.iter().map(|key| below(&below(&path, key), TYPE_STEP));
            let members = members.chain([below(&path, ELEMENTS_STEP)]).collect();
            (!keys.is_empty() && keys.iter().all(|key| step(key).is_some())).then_some(members)?
        }
        _ => return None,
    };
    (tested.len() <= MEMBER_COUNT_MAX).then_some(tested)
}

/// An object is contained only in an object, and then member by member.
fn collect_contained(path: Path, pattern: JsonRef<'_>, depth: usize, paths: &mut Vec<Path>) {
    let has_names = || pattern.members().all(|(key, _)| step(key).is_some());
    if !pattern.is_object() || depth == 0 || !has_names() {
        return paths.push(path);
    }
    if pattern.is_empty() {
        paths.push(below(&path, TYPE_STEP));
    }
    for (key, value) in pattern.members() {
        collect_contained(below(&path, key), value, depth - 1, paths);
    }
}
