//! Portable programs: those that give the same on another node, and how they travel there.
//!
//! A function travels as its OID, a value in the form in which rows are stored. What looks at the session, the catalogs or
//! types that users defined stays at home: it is the session's node that knows what those are for this statement.

use serde::{Deserialize, Serialize};

use crate::catalog::FIRST_USER_OID;
use crate::eval::Program;
use crate::eval::program::{Binary, Call, Node};
use crate::functions::{self, Body, Function, Volatility};
use crate::types::oid;
use crate::{SqlError, SqlState, Type};

/// Nodes below each other of a program that travels: it is read by a function that calls itself.
const DEPTH_MAX: usize = 100;

/// A [`Call`] on its way.
#[derive(Serialize, Deserialize)]
pub(crate) struct CallWire {
    function: u32,
    args: Box<[Node]>,
    types: Box<[Type]>,
    result: Type,
}

/// A [`Binary`] on its way.
#[derive(Serialize, Deserialize)]
pub(crate) struct BinaryWire {
    function: u32,
    types: [Type; 2],
}

impl Program {
    /// Whether another node computes the same, given parameters, outer values, the settings of formats, and the time.
    pub fn is_portable(&self) -> bool {
        !self.has_subquery && !self.is_volatile && self.root.is_portable(DEPTH_MAX)
    }
}

impl Node {
    fn is_portable(&self, depth_max: usize) -> bool {
        let mut is_portable = depth_max > 0 && self.calls_what_travels();
        self.for_each_child(&mut |child| is_portable = is_portable && child.is_portable(depth_max - 1));
        is_portable
    }

    /// Of the node itself, without those below.
    fn calls_what_travels(&self) -> bool {
        match self {
            Node::Call(call) => {
                let mut types = call.types.iter().chain([&call.result]);
                call.memo.is_none() && functions::is_portable(call.function) && types.all(|ty| is_built_in(ty.oid))
            }
            Node::IsDistinct { equal: operator, .. }
            | Node::NullIf { equal: operator, .. }
            | Node::ArrayCompare { operator, .. } => operator.is_portable(),
            Node::RowCompare { pairs, .. } => pairs
                .iter()
                .all(|pair| pair.equal.is_portable() && pair.less.is_portable()),
            Node::ConvertIo { from, to, .. } => is_built_in(from.oid) && is_built_in(to.oid),
            Node::Coerce { ty, .. } => is_built_in(ty.oid),
            Node::Array { element_type, .. } | Node::ConvertArray { element_type, .. } => is_built_in(*element_type),
            Node::Subquery(_) => false,
            Node::Literal(_)
            | Node::Parameter(_)
            | Node::Slot(_)
            | Node::Outer(_)
            | Node::Inner(_)
            | Node::Placeholder
            | Node::Compare { .. }
            | Node::Int4 { .. }
            | Node::Int8 { .. }
            | Node::And(_)
            | Node::Or(_)
            | Node::Not(_)
            | Node::IsNull { .. }
            | Node::IsTruth { .. }
            | Node::Case { .. }
            | Node::Let { .. }
            | Node::Coalesce(_)
            | Node::Extreme { .. }
            | Node::InSet { .. }
            | Node::Row(_)
            | Node::ArraySubscript { .. }
            | Node::JsonSubscript { .. }
            | Node::Field { .. }
            | Node::TrimBlanks(_) => true,
        }
    }
}

impl Binary {
    fn is_portable(&self) -> bool {
        functions::is_portable(self.function) && self.types.iter().all(|ty| is_built_in(ty.oid))
    }
}

/// Whether a type is read, printed and compared without the catalogs.
fn is_built_in(type_oid: u32) -> bool {
    let needs_catalog = matches!(
        type_oid,
        oid::RECORD
            | oid::RECORD_ARRAY
            | oid::REGPROC
            | oid::REGPROCEDURE
            | oid::REGOPER
            | oid::REGOPERATOR
            | oid::REGCLASS
            | oid::REGTYPE
            | oid::REGNAMESPACE
            | oid::REGROLE
            | oid::REGCOLLATION
            | oid::REGPROC_ARRAY
            | oid::REGCLASS_ARRAY
            | oid::REGTYPE_ARRAY
            | oid::ACLITEM
            | oid::ACLITEM_ARRAY
    );
    type_oid < FIRST_USER_OID && !needs_catalog
}

/// The function that another node called by its OID.
pub fn function(oid: u32) -> Result<&'static Function, SqlError> {
    functions::by_oid(oid).ok_or_else(|| {
        SqlError::new(
            SqlState::INTERNAL_ERROR,
            format!("function {oid} of another node is not known here"),
        )
    })
}

impl From<Call> for CallWire {
    fn from(call: Call) -> Self {
        CallWire {
            function: call.function.oid,
            args: call.args,
            types: call.types,
            result: call.result,
        }
    }
}

impl TryFrom<CallWire> for Call {
    type Error = SqlError;

    fn try_from(wire: CallWire) -> Result<Self, SqlError> {
        let function = function(wire.function)?;
        match function.body {
            Body::Scalar(body) if function.volatility != Volatility::Volatile => Ok(Call {
                function,
                body,
                strict: function.strict,
                args: wire.args,
                types: wire.types,
                result: wire.result,
                memo: None,
            }),
            _ => Err(unexpected(function)),
        }
    }
}

impl From<Binary> for BinaryWire {
    fn from(binary: Binary) -> Self {
        BinaryWire {
            function: binary.function.oid,
            types: binary.types,
        }
    }
}

impl TryFrom<BinaryWire> for Binary {
    type Error = SqlError;

    fn try_from(wire: BinaryWire) -> Result<Self, SqlError> {
        let function = function(wire.function)?;
        match function.body {
            Body::Scalar(body) => Ok(Binary {
                function,
                body,
                strict: function.strict,
                types: wire.types,
            }),
            _ => Err(unexpected(function)),
        }
    }
}

/// The error for a function of a kind that may not stand where it does.
pub fn unexpected(function: &Function) -> SqlError {
    SqlError::new(
        SqlState::INTERNAL_ERROR,
        format!("function {} of another node has no place there", function.name),
    )
}

/// A value as it travels.
pub(crate) mod datum {
    use bytes::Bytes;
    use serde::{Deserialize, Deserializer, Serializer, de};
    use storage::Datum;
    use storage::version::{decode_datum, encode_datum};

    pub(crate) fn serialize<S: Serializer>(value: &Datum, serializer: S) -> Result<S::Ok, S::Error> {
        let mut bytes = Vec::new();
        encode_datum(&mut bytes, value);
        serializer.serialize_bytes(&bytes)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Datum, D::Error> {
        decode_datum(&Bytes::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

/// Values as they travel.
pub mod row {
    use bytes::Bytes;
    use serde::{Deserialize, Deserializer, Serializer, de};
    use storage::Datum;
    use storage::version::{decode_row, encode_row};

    /// Writes the values as an encoded row.
    pub fn serialize<S: Serializer>(values: &[Datum], serializer: S) -> Result<S::Ok, S::Error> {
        let mut bytes = Vec::new();
        encode_row(&mut bytes, values);
        serializer.serialize_bytes(&bytes)
    }

    /// Reads what [`serialize`] wrote.
    pub fn deserialize<'de, D: Deserializer<'de>, T: From<Vec<Datum>>>(deserializer: D) -> Result<T, D::Error> {
        let values = decode_row(&Bytes::deserialize(deserializer)?).map_err(de::Error::custom)?;
        Ok(values.into())
    }
}

/// The set behind `x IN (…)` as it travels: its members are single values.
pub(crate) mod members {
    use std::sync::Arc;

    use serde::{Deserializer, Serializer};
    use storage::Datum;

    use super::row;
    use crate::eval::subquery::Members;

    pub(crate) fn serialize<S: Serializer>(members: &Arc<Members>, serializer: S) -> Result<S::Ok, S::Error> {
        let null = members.has_null.then_some(Datum::Null);
        let values = members.set.iter().flat_map(|member| member.values().iter().cloned());
        row::serialize(&values.chain(null).collect::<Vec<_>>(), serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Arc<Members>, D::Error> {
        let values: Vec<Datum> = row::deserialize(deserializer)?;
        let rows: Vec<Vec<Datum>> = values.into_iter().map(|value| vec![value]).collect();
        Ok(Arc::new(Members::of(&rows)))
    }
}

#[cfg(test)]
mod tests {
    use storage::Datum;

    use super::*;
    use crate::bound::{ColumnId, Expr, ExprKind};
    use crate::eval::session::FixedSession;
    use crate::eval::{Compiler, EvalContext, Layout, OuterScope};

    fn column() -> Expr {
        Expr {
            kind: ExprKind::Column(ColumnId(1)),
            ty: Type::INT4,
            position: None,
        }
    }

    fn call(name: &str, args: &[u32], given: Vec<Expr>, ty: Type) -> Expr {
        let function = functions::by_name(name).iter().find(|known| known.args == args);
        Expr {
            kind: ExprKind::Call {
                function: function.expect("a known function"),
                args: given,
            },
            ty,
            position: None,
        }
    }

    fn compile(expr: &Expr) -> Program {
        let (layout, mut scope) = (Layout::new([ColumnId(1)]), OuterScope::default());
        Compiler::new(&layout, &mut scope, None).compile(expr).unwrap()
    }

    #[test]
    fn a_program_gives_the_same_after_its_journey() {
        planner_functions::install();
        let members = (1..20).map(|member| Expr {
            kind: ExprKind::Literal(Datum::Int4(member)),
            ty: Type::INT4,
            position: None,
        });
        let least = Expr {
            kind: ExprKind::Extreme {
                greatest: false,
                args: members.clone().chain([column()]).collect(),
            },
            ty: Type::INT4,
            position: None,
        };
        let different = Expr {
            kind: ExprKind::NullIf {
                equal: functions::equality(oid::INT4).unwrap(),
                left: Box::new(call("abs", &[oid::INT4], vec![column()], Type::INT4)),
                right: Box::new(least),
            },
            ty: Type::INT4,
            position: None,
        };
        let printed = Expr {
            kind: ExprKind::ConvertIo(Box::new(different)),
            ty: Type::TEXT,
            position: None,
        };
        let program = compile(&printed);
        assert!(program.is_portable());
        let arrived: Program = postcard::from_bytes(&postcard::to_allocvec(&program).unwrap()).unwrap();
        let session = FixedSession::default();
        let context = EvalContext {
            session: &session,
            parameters: &[],
            outer: &[],
        };
        for value in [Datum::Int4(-7), Datum::Int4(1), Datum::Int4(5), Datum::Null] {
            let row = [value];
            let (here, there) = (program.eval(&row, &context), arrived.eval(&row, &context));
            assert_eq!(format!("{:?}", here.unwrap()), format!("{:?}", there.unwrap()));
        }
    }

    #[test]
    fn what_looks_at_the_session_stays_at_home() {
        planner_functions::install();
        let user = call("current_user", &[], vec![], Type::new(oid::NAME));
        let random = call("random", &[], vec![], Type::FLOAT8);
        let now = call("now", &[], vec![], Type::TIMESTAMPTZ);
        assert!(!compile(&user).is_portable());
        assert!(!compile(&random).is_portable());
        assert!(compile(&now).is_portable());
    }
}
