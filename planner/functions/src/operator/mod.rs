//! Operators: symbol and operand types to the function that computes them, as in `pg_operator`.

mod arithmetic;
mod comparison;
mod extension;
mod other;
mod special;

pub use planner_types::function::Operator;

#[allow(clippy::too_many_arguments, reason = "one row of the tables, in pg_operator's order")]
const fn op(
    oid: u32,
    name: &'static str,
    left: u32,
    right: u32,
    result: u32,
    function: u32,
    commutator: u32,
    negator: u32,
) -> Operator {
    Operator {
        oid,
        name,
        left,
        right,
        result,
        function,
        commutator,
        negator,
    }
}

/// Every table.
pub static TABLES: &[&[Operator]] = &[
    arithmetic::OPERATORS,
    comparison::OPERATORS,
    other::OPERATORS,
    special::OPERATORS,
    extension::OPERATORS,
];
