//! Program: a bound expression with columns turned into slots.

use serde::{Deserialize, Serialize};
use storage::Datum;

use crate::SqlResult;
use crate::Type;
use crate::bound::Comparison;
use crate::depth::Depth;
use crate::eval::portable::{self, BinaryWire, CallWire};
use crate::functions::{CallContext, Function};

/// A compiled expression. Immutable and shared; everything that changes is in [`crate::eval::EvalState`].
/// Other nodes can be sent those that are portable.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Program {
    /// The expression.
    pub root: Node,
    pub(crate) ty: Type,
    pub(crate) has_subquery: bool,
    pub(crate) is_volatile: bool,
    /// Not sent: a portable program is shallow.
    #[serde(skip)]
    pub(crate) depth: Depth,
}

impl Program {
    /// Type of the value.
    pub fn ty(&self) -> Type {
        self.ty
    }

    /// Whether evaluation may suspend (E2).
    pub fn has_subquery(&self) -> bool {
        self.has_subquery
    }

    /// Whether two evaluations over equal rows may differ.
    pub fn is_volatile(&self) -> bool {
        self.is_volatile
    }

    /// The slot, if the program only reads one.
    pub fn as_slot(&self) -> Option<usize> {
        match self.root {
            Node::Slot(slot) => Some(slot),
            _ => None,
        }
    }

    /// The value, if the program is a constant.
    pub fn as_literal(&self) -> Option<&Datum> {
        match &self.root {
            Node::Literal(value) => Some(value),
            _ => None,
        }
    }

    /// A program that reads one slot.
    pub fn slot(slot: usize, ty: Type) -> Self {
        Self {
            root: Node::Slot(slot),
            ty,
            has_subquery: false,
            is_volatile: false,
            depth: Depth::default(),
        }
    }

    /// The same value without what the equality of its type ignores: trailing blanks, or case.
    pub fn into_key(mut self) -> Self {
        self.root = match self.ty.oid {
            crate::types::oid::BPCHAR => Node::TrimBlanks(Box::new(self.root)),
            crate::types::oid::CITEXT => Node::call("lower", vec![self.root], self.ty),
            _ => self.root,
        };
        self
    }

    /// The same program, evaluated only for rows that meet a condition. It is NULL for the others.
    pub fn guarded_by(&self, condition: &Program) -> Self {
        Self {
            depth: self.depth.max(condition.depth),
            root: Node::Case {
                branches: Box::new([(condition.root.clone(), self.root.clone())]),
                otherwise: Box::new(Node::Literal(Datum::Null)),
            },
            ty: self.ty,
            has_subquery: self.has_subquery || condition.has_subquery,
            is_volatile: self.is_volatile || condition.is_volatile,
        }
    }

    /// A program with a constant value.
    pub fn literal(value: Datum, ty: Type) -> Self {
        Self {
            root: Node::Literal(value),
            ty,
            has_subquery: false,
            is_volatile: false,
            depth: Depth::default(),
        }
    }
}

impl Node {
    /// A call of a built-in function of texts, whose arguments and result have one type.
    pub(super) fn call(name: &str, args: Vec<Node>, ty: Type) -> Node {
        let is_of_text = |function: &&&Function| crate::types::category(function.returns) == b'S';
        let function = *crate::functions::by_name(name)
            .iter()
            .find(is_of_text)
            .expect("a built-in function");
        let crate::functions::Body::Scalar(body) = function.body else {
            unreachable!("{name} is a scalar function")
        };
        Node::Call(Box::new(Call {
            function,
            body,
            strict: function.strict,
            types: vec![ty; args.len()].into(),
            args: args.into(),
            result: ty,
            memo: None,
        }))
    }
}

/// Implementation of a scalar function.
pub(crate) type ScalarBody = fn(&mut CallContext<'_>, &[Datum]) -> SqlResult<Datum>;

/// A call with everything it needs at hand.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(into = "CallWire", try_from = "CallWire")]
#[allow(missing_docs, reason = "the compiled forms of `bound::ExprKind`")]
pub struct Call {
    pub function: &'static Function,
    pub body: ScalarBody,
    pub strict: bool,
    pub args: Box<[Node]>,
    pub types: Box<[Type]>,
    pub result: Type,
    /// Where the value is kept while the row is suspended (E3).
    pub memo: Option<usize>,
}

/// A function applied to values that are not arguments of a call node: IS DISTINCT, NULLIF, ANY, row comparison.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(into = "BinaryWire", try_from = "BinaryWire")]
pub struct Binary {
    pub(crate) function: &'static Function,
    pub(crate) body: ScalarBody,
    pub(crate) strict: bool,
    pub(crate) types: [Type; 2],
}

impl Binary {
    /// The function.
    pub fn function(&self) -> &'static Function {
        self.function
    }
}

/// Integer arithmetic that needs no call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the compiled forms of `bound::ExprKind`")]
pub enum Arithmetic {
    Add,
    Subtract,
    Multiply,
}

/// A node of a compiled expression.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the compiled forms of `bound::ExprKind`")]
pub enum Node {
    Literal(#[serde(with = "portable::datum")] Datum),
    Parameter(usize),
    Slot(usize),
    /// A column of the plan's frame.
    Outer(usize),
    /// A column of the subquery row under test of ANY/ALL.
    Inner(usize),
    Placeholder,
    Call(Box<Call>),
    /// Comparison of integers, floats, text, dates and the like, without a call.
    Compare {
        comparison: Comparison,
        left: Box<Node>,
        right: Box<Node>,
    },
    Int4 {
        operation: Arithmetic,
        left: Box<Node>,
        right: Box<Node>,
    },
    Int8 {
        operation: Arithmetic,
        left: Box<Node>,
        right: Box<Node>,
    },
    And(Box<[Node]>),
    Or(Box<[Node]>),
    Not(Box<Node>),
    IsNull {
        operand: Box<Node>,
        negated: bool,
    },
    IsTruth {
        operand: Box<Node>,
        value: Option<bool>,
        negated: bool,
    },
    IsDistinct {
        equal: Binary,
        left: Box<Node>,
        right: Box<Node>,
        negated: bool,
    },
    Case {
        branches: Box<[(Node, Node)]>,
        otherwise: Box<Node>,
    },
    /// Evaluates `value` once, for `body` to read as [`Node::Placeholder`].
    Let {
        value: Box<Node>,
        body: Box<Node>,
    },
    Coalesce(Box<[Node]>),
    NullIf {
        equal: Binary,
        left: Box<Node>,
        right: Box<Node>,
    },
    Extreme {
        greatest: bool,
        blank_padded: bool,
        args: Box<[Node]>,
    },
    ArrayCompare {
        operator: Binary,
        all: bool,
        left: Box<Node>,
        array: Box<Node>,
    },
    /// `left = ANY (constant array)` with many elements.
    InSet {
        left: Box<Node>,
        #[serde(with = "portable::members")]
        members: std::sync::Arc<crate::eval::subquery::Members>,
    },
    Array {
        element_type: u32,
        elements: Box<[Node]>,
        nested: bool,
    },
    Row(Box<[Node]>),
    RowCompare {
        comparison: Comparison,
        pairs: Box<[PairNode]>,
    },
    ArraySubscript {
        base: Box<Node>,
        subscripts: Box<[SubscriptNode]>,
    },
    JsonSubscript {
        base: Box<Node>,
        steps: Box<[Node]>,
    },
    Field {
        base: Box<Node>,
        index: usize,
    },
    ConvertIo {
        base: Box<Node>,
        from: Type,
        to: Type,
    },
    ConvertArray {
        base: Box<Node>,
        element: Box<Node>,
        element_type: u32,
    },
    Coerce {
        base: Box<Node>,
        ty: Type,
        explicit: bool,
    },
    /// Drops the trailing blanks that bpchar's equality and order ignore.
    TrimBlanks(Box<Node>),
    /// Stays at home, and last: variants behind one that does not travel would be taken for others.
    #[serde(skip)]
    Subquery(Box<SubqueryNode>),
}

/// One pair of fields in a comparison of rows.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PairNode {
    pub(crate) left: Node,
    pub(crate) right: Node,
    pub(crate) equal: Binary,
    pub(crate) less: Binary,
}

/// One subscript of an array.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the compiled forms of `bound::ExprKind`")]
pub enum SubscriptNode {
    Index(Node),
    Slice(Option<Node>, Option<Node>),
}

/// A subquery in an expression.
#[derive(Clone, Debug)]
pub struct SubqueryNode {
    pub(crate) index: usize,
    pub(crate) outer: Box<[Node]>,
    pub(crate) kind: SubqueryUse,
}

#[derive(Clone, Debug)]
pub(crate) enum SubqueryUse {
    Exists,
    Scalar,
    Row {
        width: usize,
    },
    Array {
        element_type: u32,
    },
    Quantified {
        all: bool,
        test: Node,
    },
    /// `left = ANY (…)` through a set of the rows; `test` decides when NULLs are involved.
    Member {
        left: Box<[Node]>,
        test: Node,
    },
}

impl Program {
    /// The conjunction of conditions.
    pub fn all(conditions: &[Program]) -> Self {
        match conditions {
            [one] => one.clone(),
            several => Self {
                depth: several
                    .iter()
                    .map(|condition| condition.depth)
                    .max()
                    .unwrap_or_default(),
                root: Node::And(several.iter().map(|condition| condition.root.clone()).collect()),
                ty: Type::BOOL,
                has_subquery: several.iter().any(Program::has_subquery),
                is_volatile: several.iter().any(Program::is_volatile),
            },
        }
    }

    /// Whether trailing blanks are dropped from the value.
    pub fn trims(&self) -> bool {
        matches!(self.root, Node::TrimBlanks(_))
    }

    /// A part of a program as a program of its own.
    pub fn of_node(root: Node) -> Self {
        Self {
            root,
            ty: Type::UNKNOWN,
            has_subquery: false,
            is_volatile: false,
            depth: Depth::default(),
        }
    }
}

impl Node {
    /// Calls `visit` with every slot that is read.
    pub fn for_each_slot(&self, visit: &mut dyn FnMut(usize)) {
        match self {
            Node::Slot(slot) => visit(*slot),
            other => other.for_each_child(&mut |child| child.for_each_slot(visit)),
        }
    }

    /// Calls `visit` with the nodes right below.
    pub fn for_each_child<'n>(&'n self, visit: &mut dyn FnMut(&'n Node)) {
        match self {
            Node::Slot(_)
            | Node::Literal(_)
            | Node::Parameter(_)
            | Node::Outer(_)
            | Node::Inner(_)
            | Node::Placeholder => {}
            Node::Call(call) => call.args.iter().for_each(visit),
            Node::Compare { left, right, .. }
            | Node::Int4 { left, right, .. }
            | Node::Int8 { left, right, .. }
            | Node::IsDistinct { left, right, .. }
            | Node::NullIf { left, right, .. }
            | Node::Let {
                value: left,
                body: right,
            }
            | Node::ArrayCompare { left, array: right, .. }
            | Node::ConvertArray {
                base: left,
                element: right,
                ..
            } => {
                visit(left);
                visit(right);
            }
            Node::And(nodes) | Node::Or(nodes) | Node::Coalesce(nodes) | Node::Row(nodes) => {
                nodes.iter().for_each(visit);
            }
            Node::Extreme { args, .. } | Node::Array { elements: args, .. } => args.iter().for_each(visit),
            Node::Not(operand)
            | Node::IsNull { operand, .. }
            | Node::IsTruth { operand, .. }
            | Node::InSet { left: operand, .. }
            | Node::Field { base: operand, .. }
            | Node::ConvertIo { base: operand, .. }
            | Node::Coerce { base: operand, .. }
            | Node::TrimBlanks(operand) => visit(operand),
            Node::Case { branches, otherwise } => {
                for (condition, result) in branches {
                    visit(condition);
                    visit(result);
                }
                visit(otherwise);
            }
            Node::RowCompare { pairs, .. } => {
                for pair in pairs {
                    visit(&pair.left);
                    visit(&pair.right);
                }
            }
            Node::ArraySubscript { base, subscripts } => {
                visit(base);
                for subscript in subscripts {
                    match subscript {
                        SubscriptNode::Index(index) => visit(index),
                        SubscriptNode::Slice(from, to) => from.iter().chain(to).for_each(&mut *visit),
                    }
                }
            }
            Node::JsonSubscript { base, steps } => {
                visit(base);
                steps.iter().for_each(visit);
            }
            Node::Subquery(subquery) => {
                subquery.outer.iter().for_each(&mut *visit);
                match &subquery.kind {
                    SubqueryUse::Exists | SubqueryUse::Scalar | SubqueryUse::Row { .. } | SubqueryUse::Array { .. } => {
                    }
                    SubqueryUse::Quantified { test, .. } => visit(test),
                    SubqueryUse::Member { left, test } => {
                        left.iter().for_each(&mut *visit);
                        visit(test);
                    }
                }
            }
        }
    }
}
