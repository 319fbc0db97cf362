//! An operator: a symbol and operand types for a function, as in `pg_operator`.

use super::{Function, by_oid};

/// An operator.
#[derive(Clone, Copy, Debug)]
pub struct Operator {
    /// `pg_operator.oid`
    pub oid: u32,
    /// Symbol.
    pub name: &'static str,
    /// Left operand type; 0 for a prefix operator.
    pub left: u32,
    /// Right operand type.
    pub right: u32,
    /// Result type.
    pub result: u32,
    /// OID of the function (`oprcode`).
    pub function: u32,
    /// OID of the operator that gives the same with operands swapped, or 0.
    pub commutator: u32,
    /// OID of the operator that gives the opposite, or 0.
    pub negator: u32,
}

impl Operator {
    /// The function; `None` if the operator is only listed.
    pub fn function(&self) -> Option<&'static Function> {
        by_oid(self.function)
    }
}
