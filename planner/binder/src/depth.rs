//! Depth of statements: its limit, and a stack that is large enough for it.
//!
//! Optimizer, plan builder and operators all recurse over the tree, and so do the derived `Clone` and `Debug`. Guarding each of
//! those would leave one out. Instead the tree is measured once, and the few entry points run on a stack in proportion to
//! its [`Depth`]. An ordinary statement is shallow and stays on the thread's stack.
//!
//! Invariants
//!  D1  No bound statement is deeper than [`Depth::MAX`], views included.
//!  D2  A tree of that depth can be dropped on the stack of any thread.

use std::future::Future;
use std::pin::pin;

use crate::bound::visit::{for_each_child, for_each_input, for_each_own_expr};
use crate::bound::{Expr, ExprKind, Rel};
use crate::{SqlResult, parse};

/// Stack that a level may take in the most expensive pass. Unoptimised frames are several times larger.
const LEVEL_BYTES: usize = if cfg!(debug_assertions) { 24 << 10 } else { 6 << 10 };
/// Stack for what runs at the leaves.
const LEAF_BYTES: usize = 768 << 10;
/// Levels that fit on any thread.
const SHALLOW_LEVELS: usize = 40;
/// Levels that a relation counts as: it becomes several operators.
const RELATION_LEVELS: usize = 2;

/// Levels of a tree, such that no rewrite makes it deeper: the expressions of all relations on a path add up, because the
/// optimizer substitutes one into the other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Depth(usize);

impl Depth {
    /// The deepest statement.
    pub const MAX: Depth = Depth(12_000);

    /// Measures a relation.
    pub fn of_rel(rel: &Rel) -> Depth {
        grow(|| {
            let (mut own, mut below) = (Depth(0), Depth(0));
            for_each_own_expr(rel, &mut |expr| own = own.max(Depth::of_expr(expr)));
            for_each_input(rel, &mut |input| {
                let input = Depth::of_rel(input);
                // Each query of a WITH may read the one before it.
                below = match rel {
                    Rel::With { .. } => Depth(below.0 + input.0),
                    _ => below.max(input),
                };
            });
            Depth(RELATION_LEVELS + own.0 + below.0)
        })
    }

    /// Measures an expression; a column or a literal has no depth.
    pub fn of_expr(expr: &Expr) -> Depth {
        grow(|| {
            let mut levels = 0;
            if let ExprKind::Subquery(subquery) = &expr.kind {
                levels = Depth::of_rel(&subquery.rel).0;
            }
            for_each_child(expr, &mut |child| levels = levels.max(1 + Depth::of_expr(child).0));
            Depth(levels)
        })
    }

    /// A guess for a text that is not bound yet. It is too low only for short texts, where the binder's own growth of the stack
    /// is enough.
    pub fn of_text(text: &str) -> Depth {
        match text.len() {
            0..1024 => Depth(0),
            _ => Depth::of_definition(text),
        }
    }

    /// An upper bound for the text of a definition, without the views that it names.
    pub fn of_definition(text: &str) -> Depth {
        Depth(text.len() / 2).min(Depth::MAX)
    }

    /// The depth of a list that becomes a chain of relations, as FROM does.
    pub fn of_chain(count: usize) -> Depth {
        Depth(count * RELATION_LEVELS)
    }

    /// Returns the depth if a statement may have it.
    ///
    /// # Errors
    /// 54001.
    pub fn check(self) -> SqlResult<Depth> {
        match self <= Depth::MAX {
            true => Ok(self),
            false => Err(parse::too_deep()),
        }
    }

    /// Whether any thread's stack is enough.
    pub fn is_shallow(self) -> bool {
        self.0 <= SHALLOW_LEVELS
    }

    /// Calls `work` on a stack that is large enough.
    pub fn run<T>(self, work: impl FnOnce() -> T) -> T {
        if self.is_shallow() {
            return work();
        }
        let bytes = LEAF_BYTES + self.0 * LEVEL_BYTES;
        // With a margin, so that an entry point within finds enough left.
        stacker::maybe_grow(bytes, bytes + bytes / 4, work)
    }

    /// Polls `work` on such a stack.
    pub async fn poll<T>(self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        std::future::poll_fn(|context| self.run(|| work.as_mut().poll(context))).await
    }
}

/// Runs a step of a function's body with the stack that any statement may need.
pub fn grow_for_call<T>(step: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(LEAF_BYTES, 8 * LEAF_BYTES, step)
}

/// Runs a step of a recursion, on a new stack if this one is nearly used up.
pub fn grow<T>(step: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(LEAF_BYTES / 2, 8 * LEAF_BYTES, step)
}
