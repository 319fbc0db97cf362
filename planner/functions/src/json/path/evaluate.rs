//! Evaluation of a jsonpath over a document (PostgreSQL manual, section 9.16.2).
//!
//! An expression is a lazy sequence of values: its head gives the first values, and a [`Cursor`] takes each through the
//! accessors. Callers pull as many as they need. Errors are of two kinds: *soft* ones are unknown in a predicate and nothing
//! with `silent`, *hard* ones (an unknown variable, a comparison that needs a time zone) always reach the user.

use std::cell::Cell;

use storage::{JsonRef, Numeric};

use super::cursor::{Cursor, Values};
use super::item::{Item, Origin, Value};
use super::syntax::{Arithmetic, Expr, Head, JsonPath, Method, Step};
use crate::types::SessionFacts;
use crate::{SqlError, SqlState};

/// Deepest nesting of conditions, subscripts and operators.
const DEPTH_MAX: usize = 1200;

/// Why evaluation stopped.
pub(super) enum Fault {
    Soft(SqlError),
    Hard(SqlError),
}

impl Fault {
    pub(super) fn soft(code: SqlState, message: impl Into<String>) -> Self {
        Self::Soft(SqlError::new(code, message))
    }

    /// Adds a detail line.
    pub(super) fn with_detail(self, detail: &str) -> Self {
        match self {
            Self::Soft(error) => Self::Soft(error.detail(detail)),
            Self::Hard(error) => Self::Hard(error.detail(detail)),
        }
    }
}

/// The inputs of one evaluation.
pub(super) struct Evaluator<'a> {
    pub(super) lax: bool,
    pub(super) root: Value<'a>,
    pub(super) variables: Option<JsonRef<'a>>,
    /// The variables of a PASSING clause.
    pub(super) passed: &'a [(&'a str, Item<'a>)],
    /// The number of the last object that can be an [`Origin`]: the document is 0, the variables are 1.
    pub(super) objects: Cell<i64>,
    /// Comparisons may use the session's time zone.
    pub(super) use_zone: bool,
    pub(super) session: &'a dyn SessionFacts,
}

impl<'a> Evaluator<'a> {
    pub(super) fn new(
        path: &JsonPath,
        document: JsonRef<'a>,
        variables: Option<JsonRef<'a>>,
        use_zone: bool,
        session: &'a dyn SessionFacts,
    ) -> Self {
        Self {
            lax: path.lax,
            root: Value {
                item: Item::Stored(document),
                origin: Origin::Document,
            },
            variables,
            passed: &[],
            objects: Cell::new(i64::from(variables.is_some())),
            use_zone,
            session,
        }
    }

    /// Evaluates the whole path and collects what it finds. What was found before a soft error stays in `found`.
    pub(super) fn query(&self, path: &JsonPath, found: &mut Vec<Item<'a>>) -> Result<(), Fault> {
        for value in self.scope().evaluate(&path.expr)? {
            found.push(value?.item);
        }
        Ok(())
    }

    /// Whether the path finds anything.
    pub(super) fn exists(&self, path: &JsonPath) -> Result<bool, Fault> {
        self.scope().exists(&path.expr)
    }

    fn scope(&self) -> Scope<'_, 'a> {
        Scope {
            evaluator: self,
            current: &self.root,
            last: -1,
            is_lenient: self.lax,
            depth: 0,
        }
    }
}

/// The meaning of the symbols at one place of a path.
#[derive(Clone, Copy)]
pub(super) struct Scope<'s, 'a> {
    pub(super) evaluator: &'s Evaluator<'a>,
    /// `@`
    pub(super) current: &'s Value<'a>,
    /// `last`
    pub(super) last: i64,
    /// Whether a structural error is an empty result: in lax mode, and behind `**`.
    pub(super) is_lenient: bool,
    pub(super) depth: usize,
}

impl<'s, 'a> Scope<'s, 'a> {
    /// The scope of an operand.
    pub(super) fn deeper(self) -> Result<Self, Fault> {
        if self.depth == DEPTH_MAX {
            let error = SqlError::new(SqlState::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded");
            return Err(Fault::Hard(error));
        }
        let depth = self.depth + 1;
        Ok(Scope { depth, ..self })
    }

    /// The values of an expression.
    pub(super) fn evaluate(self, expr: &'s Expr) -> Result<Cursor<'s, 'a>, Fault> {
        let scope = self.deeper()?;
        let values = match &expr.head {
            Head::Arithmetic(operator, left, right) => scope.arithmetic(*operator, left, right),
            Head::Sign { negative, operand } => scope.signed(*negative, operand),
            Head::Condition(condition) => scope.truth(condition).map(|truth| Values::computed(Item::bool(truth))),
            Head::Variable(name) => scope.variable(name),
            Head::Root => Ok(Values::One(self.evaluator.root.clone())),
            Head::Current => Ok(Values::One(self.current.clone())),
            Head::Last => Ok(Values::computed(Item::Number(Numeric::from_i64(self.last)))),
            Head::Literal(value) => Ok(Values::computed(Item::Owned(value.clone()))),
            Head::Number(value) => Ok(Values::computed(Item::Number(value.clone()))),
        };
        values.map(|values| Cursor::new(scope, values, &expr.steps))
    }

    /// All values of an expression; with `unwrap`, the elements in place of each array.
    pub(super) fn items(self, expr: &'s Expr, unwrap: bool) -> Result<Vec<Item<'a>>, Fault> {
        let mut items = Vec::new();
        for value in with_stack(|| self.evaluate(expr))? {
            match value?.item {
                array if unwrap && array.is_array() => items.extend(array.children()),
                item => items.push(item),
            }
        }
        Ok(items)
    }

    /// The values of an operand, whose arrays lax mode unwraps.
    pub(super) fn operand(self, expr: &'s Expr) -> Result<Vec<Item<'a>>, Fault> {
        self.items(expr, self.evaluator.lax)
    }

    /// Whether an expression has a value. Strict mode looks at all, to be sure that there is no error.
    pub(super) fn exists(self, expr: &'s Expr) -> Result<bool, Fault> {
        if !self.evaluator.lax {
            return Ok(!self.items(expr, false)?.is_empty());
        }
        if let (Head::Sign { operand, .. }, []) = (&expr.head, expr.steps.as_slice()) {
            return Ok(self.operand(operand)?.iter().any(|item| item.as_number().is_some()));
        }
        let exists = self.evaluate(expr)?.next().transpose()?.is_some();
        if exists && matches!(expr.steps.last(), Some(Step::Method(Method::KeyValue))) {
            // A pair that is only tested for takes no number.
            self.evaluator.objects.set(self.evaluator.objects.get() - 1);
        }
        Ok(exists)
    }

    fn variable(self, name: &str) -> Result<Values<'s, 'a>, Fault> {
        let stored = self.evaluator.variables.and_then(|variables| variables.get(name));
        let passed = || self.evaluator.passed.iter().find(|(known, _)| *known == name);
        let item = stored
            .map(Item::Stored)
            .or_else(|| passed().map(|(_, item)| item.clone()));
        let item = item.ok_or_else(|| {
            let message = format!("could not find jsonpath variable \"{name}\"");
            Fault::Hard(SqlError::new(SqlState::UNDEFINED_OBJECT, message))
        })?;
        Ok(Values::One(Value {
            item,
            origin: Origin::Variables,
        }))
    }

    fn arithmetic(self, operator: Arithmetic, left: &'s Expr, right: &'s Expr) -> Result<Values<'s, 'a>, Fault> {
        let (left, right) = (self.operand(left)?, self.operand(right)?);
        calculate(operator, &left, &right).map(|number| Values::computed(Item::Number(number)))
    }

    fn signed(self, is_negative: bool, operand: &'s Expr) -> Result<Values<'s, 'a>, Fault> {
        let sign = move |item: Item<'a>| {
            let number = item.as_number().ok_or_else(|| {
                let symbol = if is_negative { '-' } else { '+' };
                let message = format!("operand of unary jsonpath operator {symbol} is not a numeric value");
                Fault::soft(SqlState::SQL_JSON_NUMBER_NOT_FOUND, message)
            })?;
            Ok(Value::computed(Item::Number(if is_negative {
                number.neg()
            } else {
                number
            })))
        };
        Ok(Values::many(self.operand(operand)?.into_iter().map(sign)))
    }
}

/// Runs an operand on a new stack segment if little is left: [`DEPTH_MAX`] levels may not fit that of the thread.
fn with_stack<T>(run: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(512 * 1024, 4 * 1024 * 1024, run)
}

/// The number of a sequence that is one number.
pub(super) fn single_number(items: &[Item<'_>]) -> Option<Numeric> {
    match items {
        [item] => item.as_number(),
        _ => None,
    }
}

fn calculate(operator: Arithmetic, left: &[Item<'_>], right: &[Item<'_>]) -> Result<Numeric, Fault> {
    let single = |side: &str, items: &[Item<'_>]| {
        single_number(items).ok_or_else(|| {
            let symbol = operator.symbol();
            let message = format!("{side} operand of jsonpath operator {symbol} is not a single numeric value");
            Fault::soft(SqlState::SINGLETON_SQL_JSON_ITEM_REQUIRED, message)
        })
    };
    let (a, b) = (single("left", left)?, single("right", right)?);
    let result = match operator {
        Arithmetic::Add => a.add(&b),
        Arithmetic::Subtract => a.sub(&b),
        Arithmetic::Multiply => a.mul(&b),
        Arithmetic::Divide => a.div(&b),
        Arithmetic::Remainder => a.rem(&b),
    };
    result.map_err(|error| Fault::Soft(error.into()))
}
