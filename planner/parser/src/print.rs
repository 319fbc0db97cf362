//! Print: a tree as text that is parsed to the same tree, which sqlparser's `Display` alone does not promise.

use std::fmt::Display;
use std::ops::ControlFlow;

use sqlparser::ast::{CastKind, DataType, Expr, Ident, UnaryOperator, Value, ValueWithSpan, VisitMut, VisitorMut};

/// Prints a tree for [`parse`](crate::parse()) or [`parse_expression`](crate::parse_expression) to read back.
pub fn print<T: Clone + Display + VisitMut>(tree: &T) -> String {
    let mut tree = tree.clone();
    let _ = tree.visit(&mut Unambiguous);
    tree.to_string()
}

/// Replaces the nodes that `Display` writes wrongly.
struct Unambiguous;

impl VisitorMut for Unambiguous {
    type Break = ();

    // `Display` takes two quotes in a row, or one after a backslash, for already escaped. It leaves doubled quotes alone.
    fn pre_visit_value(&mut self, value: &mut ValueWithSpan) -> ControlFlow<()> {
        if let Value::SingleQuotedString(text) = &mut value.value {
            *text = text.replace('\'', "''");
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_ident(&mut self, ident: &mut Ident) -> ControlFlow<()> {
        if let Some(quote) = ident.quote_style {
            ident.value = ident.value.replace(quote, &format!("{quote}{quote}"));
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        match expr {
            // Two minus signs in a row would begin a comment.
            Expr::UnaryOp {
                op: UnaryOperator::Minus | UnaryOperator::Plus,
                expr: operand,
            } if matches!(**operand, Expr::UnaryOp { .. }) => **operand = Expr::Nested(operand.clone()),
            // `INTERVAL(2) '…'` would have its precision printed last.
            Expr::Interval(interval)
                if interval.leading_field.is_none() && interval.fractional_seconds_precision.is_some() =>
            {
                *expr = Expr::Cast {
                    kind: CastKind::Cast,
                    expr: interval.value.clone(),
                    data_type: DataType::Interval {
                        fields: None,
                        precision: interval.fractional_seconds_precision,
                    },
                    format: None,
                };
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }
}
