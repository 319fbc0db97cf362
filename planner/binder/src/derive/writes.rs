//! The paths that an assignment writes, if it is a chain of path functions over the old value of its column.

use storage::jsonb::{JsonRef, parse_pointer};
use storage::{Datum, Path};

use super::constant::constant;
use super::{
    PathWrite, PathWriteKind, Target, column_path, is_position, minimal, place, reads_with, step, step_text, text_array,
};
use crate::bound::{Expr, ExprKind};
use crate::types::oid;

/// A merge patch is followed down to this depth.
const DEPTH_MAX: usize = 32;

/// What an assignment to some paths of a column does.
#[derive(Debug, Default)]
pub struct Writes {
    /// The written paths.
    pub paths: Vec<PathWrite>,
    /// The paths of the target row that the new values are computed from.
    pub reads: Vec<Path>,
}

/// What an assignment writes of its column; `None` if it writes all of it.
pub fn writes(column: u16, value: &Expr, target: Target<'_>) -> Option<Writes> {
    let mut chain = Chain {
        column,
        target,
        prefix: Vec::new(),
        found: Writes::default(),
        may_be_null: false,
    };
    chain.follow(value)?;
    chain.found.reads = minimal(chain.found.reads);
    (!chain.found.paths.is_empty()).then_some(chain.found)
}

/// Path functions over the old value at one place of a column.
struct Chain<'a> {
    column: u16,
    target: Target<'a>,
    /// The steps to that place.
    prefix: Vec<String>,
    found: Writes,
    /// Whether an argument can make the result NULL.
    may_be_null: bool,
}

impl Chain<'_> {
    fn follow(&mut self, value: &Expr) -> Option<()> {
        if value.ty.oid != oid::JSONB {
            return None;
        }
        if self.is_start(value) {
            return Some(());
        }
        match &value.kind {
            // A default is used only where the value is missing, and then all of the value is written. With a position in the
            // prefix, an accessor can also give NULL for a value that is there.
            ExprKind::Coalesce(args) if self.is_start(args.first()?) && !self.has_position() => {
                self.read(&args[1..]);
                Some(())
            }
            ExprKind::Call { function, args } if !function.is_routine() => {
                self.follow(args.first()?)?;
                self.call(function.name, &args[1..])
            }
            _ => None,
        }
    }

    /// Whether an expression is the old value at the prefix.
    fn is_start(&self, value: &Expr) -> bool {
        place(value, self.target).is_some_and(|place| {
            let steps = place.steps.iter().map(ToString::to_string);
            place.is_open
                && steps.eq(self.prefix.iter().cloned())
                && column_path(place.column, self.target).is_some_and(|path| path.column == self.column)
        })
    }

    fn has_position(&self) -> bool {
        self.prefix.iter().any(|step| is_position(step))
    }

    fn call(&mut self, name: &str, args: &[Expr]) -> Option<()> {
        let target = self.target;
        let steps = |path: &Expr| text_array(&constant(path, target)?);
        let document = |value: &Expr| match constant(value, target)? {
            Datum::Jsonb(document) => Some(document),
            _ => None,
        };
        match (name, args) {
            ("jsonb_set", [path, new, rest @ ..]) => {
                self.read(rest);
                self.set(steps(path)?, new, PathWriteKind::Set)
            }
            // It would make a new document of a NULL. It never gives one.
            ("jsonb_subscript_set", [path, new, ..]) if !self.may_be_null => {
                self.set(steps(path)?, new, PathWriteKind::SetWithParents)?;
                self.may_be_null = false;
                Some(())
            }
            ("jsonb_set_lax", [path, rest @ ..]) => {
                self.read(rest);
                let treatment = rest.get(2).map(|treatment| constant(treatment, target));
                let may_delete =
                    treatment.is_some_and(|known| known.is_none_or(|it| it.as_str() == Some("delete_key")));
                let kind = match may_delete {
                    true => PathWriteKind::Shift,
                    false => PathWriteKind::Set,
                };
                self.push(steps(path)?, kind)
            }
            ("jsonb_insert" | "jsonb_delete_path", [path, rest @ ..]) => {
                self.read(rest);
                self.push(steps(path)?, PathWriteKind::Shift)
            }
            ("jsonb_delete", [keys]) => match constant(keys, target)? {
                Datum::Text(key) => self.members(vec![key.to_string()]),
                keys => self.members(text_array(&keys)?),
            },
            ("jsonb_concat", [object]) => match document(object) {
                Some(object) => self.members(object.view().members().map(|(key, _)| key.to_owned()).collect()),
                None => self.built_members(object),
            },
            ("jsonb_merge_patch", [patch]) => self.merge(Vec::new(), document(patch)?.view()),
            ("jsonb_patch", [patch]) => {
                let patch = document(patch).filter(|patch| patch.view().is_array())?;
                patch.view().elements().try_for_each(|operation| self.patch(operation))
            }
            _ => None,
        }
    }

    fn read(&mut self, inputs: &[Expr]) {
        for input in inputs {
            self.may_be_null = true;
            self.found.reads.extend(reads_with(input, self.target));
        }
    }

    /// `None` for the empty path, which means the whole value.
    fn push(&mut self, steps: Vec<String>, kind: PathWriteKind) -> Option<()> {
        steps.first()?;
        let steps = self.prefix.iter().cloned().chain(steps).collect();
        self.found.paths.push(PathWrite { steps, kind });
        Some(())
    }

    /// A new value that is itself a change of the old one at that path writes only what it changes.
    fn set(&mut self, steps: Vec<String>, new: &Expr, kind: PathWriteKind) -> Option<()> {
        steps.first()?;
        let mut inner = Chain {
            prefix: self.prefix.iter().chain(&steps).cloned().collect(),
            found: Writes::default(),
            may_be_null: false,
            ..*self
        };
        let is_chain = inner.follow(new).is_some() && !inner.found.paths.is_empty() && !inner.has_position();
        // For NULL, jsonb_set gives NULL, but a subscript stores a JSON null over all of the old value.
        if is_chain && (kind == PathWriteKind::Set || !inner.may_be_null) {
            self.may_be_null = true;
            self.found.paths.append(&mut inner.found.paths);
            self.found.reads.append(&mut inner.found.reads);
            return Some(());
        }
        self.read(std::slice::from_ref(new));
        self.push(steps, kind)
    }

    /// `None` without keys: there would be no lock under which to see what type the value has.
    fn members(&mut self, keys: Vec<String>) -> Option<()> {
        keys.first()?;
        keys.into_iter()
            .try_for_each(|key| self.push(vec![key], PathWriteKind::Member))
    }

    /// `jsonb_build_object` with known keys, whatever its values are.
    fn built_members(&mut self, object: &Expr) -> Option<()> {
        let ExprKind::Call { function, args } = &object.kind else {
            return None;
        };
        if function.name != "jsonb_build_object" || function.is_routine() || !args.len().is_multiple_of(2) {
            return None;
        }
        let key = |key: &Expr| step_text(&constant(key, self.target).filter(|_| key.ty.oid != oid::BPCHAR)?);
        let keys = args.iter().step_by(2).map(key).collect::<Option<_>>()?;
        self.found.reads.extend(reads_with(object, self.target));
        self.members(keys)
    }

    /// The leaves of a merge patch.
    fn merge(&mut self, steps: Vec<String>, patch: JsonRef<'_>) -> Option<()> {
        if !patch.is_object() || patch.is_empty() || steps.len() == DEPTH_MAX {
            return self.push(steps, PathWriteKind::Member);
        }
        patch.members().try_for_each(|(key, value)| {
            let steps = steps.iter().cloned().chain([key.to_owned()]).collect();
            self.merge(steps, value)
        })
    }

    /// One operation of a JSON Patch.
    fn patch(&mut self, operation: JsonRef<'_>) -> Option<()> {
        let pointer = |name: &str| parse_pointer(operation.get(name)?.as_str()?);
        let path = pointer("path")?;
        match operation.get("op")?.as_str()? {
            "add" | "remove" => self.push(path, PathWriteKind::Shift),
            "replace" => self.push(path, PathWriteKind::Set),
            "move" => {
                self.push(pointer("from")?, PathWriteKind::Shift)?;
                self.push(path, PathWriteKind::Shift)
            }
            "copy" => {
                self.read_at(&pointer("from")?);
                self.push(path, PathWriteKind::Shift)
            }
            "test" => {
                self.read_at(&path);
                Some(())
            }
            _ => None,
        }
    }

    fn read_at(&mut self, steps: &[String]) {
        let steps = self.prefix.iter().chain(steps).map_while(|text| step(text));
        self.found.reads.push(Path::new(self.column, steps));
    }
}
