//! Codec: how the plan of a stage travels. DataFusion's operators do as protobuf; what they hold of ours is put in between.

use std::fmt;
use std::sync::Arc;

use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::logical_expr::AggregateUDF;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr_common::physical_expr::proto_decode::PhysicalExprDecodeCtx;
use datafusion::physical_expr_common::physical_expr::proto_encode::PhysicalExprEncodeCtx;
use datafusion::physical_plan::ExecutionPlan;
use datafusion_distributed::DistributedCodec;
use datafusion_proto::physical_plan::{PhysicalExtensionCodec, PhysicalProtoConverterExtension};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::message;
use super::task::Task;
use crate::aggregate::AggregateCall;
use crate::eval::Program;
use crate::expression::{ProgramExpr, Yield};
use crate::form::Form;
use crate::relational::accumulate::AggregateProgram;
use crate::scan::ScanExec;
use crate::vector::outward;

/// First byte of a scan's bytes; those of an exchange begin with the other.
const SCAN: u8 = 0;
const EXCHANGE: u8 = 1;

/// Writes a plan, and reads it for a task.
pub(super) struct StageCodec {
    /// `None` where it is written.
    pub(super) task: Option<Arc<Task>>,
}

impl fmt::Debug for StageCodec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StageCodec")
    }
}

impl StageCodec {
    fn task(&self) -> Result<&Arc<Task>> {
        let nobody = || DataFusionError::Internal("a plan is read by nobody".to_owned());
        self.task.as_ref().ok_or_else(nobody)
    }
}

fn put<T: Serialize>(buf: &mut Vec<u8>, value: &T) -> Result<()> {
    buf.extend_from_slice(&message::encode(value).map_err(outward)?);
    Ok(())
}

fn get<T: DeserializeOwned>(buf: &[u8]) -> Result<T> {
    message::decode(buf).map_err(outward)
}

impl PhysicalExtensionCodec for StageCodec {
    fn try_encode(
        &self,
        node: Arc<dyn ExecutionPlan>,
        buf: &mut Vec<u8>,
        converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<()> {
        match node.downcast_ref::<ScanExec>() {
            Some(scan) => {
                buf.push(SCAN);
                put(buf, &scan.described())
            }
            None => {
                buf.push(EXCHANGE);
                DistributedCodec.try_encode(node, buf, converter)
            }
        }
    }

    fn try_decode(
        &self,
        buf: &[u8],
        inputs: &[Arc<dyn ExecutionPlan>],
        context: &TaskContext,
        converter: &dyn PhysicalProtoConverterExtension,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        match buf.split_first() {
            Some((&SCAN, scan)) => {
                let (number, scan) = get(scan)?;
                Ok(Arc::new(self.task()?.scan(number, scan)))
            }
            Some((_, exchange)) => DistributedCodec.try_decode(exchange, inputs, context, converter),
            None => Err(DataFusionError::Internal("an operator came without bytes".to_owned())),
        }
    }

    fn try_encode_expr(
        &self,
        node: &Arc<dyn PhysicalExpr>,
        buf: &mut Vec<u8>,
        _: &PhysicalExprEncodeCtx<'_>,
    ) -> Result<()> {
        match node.downcast_ref::<ProgramExpr>() {
            Some(program) => put(buf, &program.parts()),
            None => Err(DataFusionError::Internal(format!("expression {node} does not travel"))),
        }
    }

    fn try_decode_expr(
        &self,
        buf: &[u8],
        _: &[Arc<dyn PhysicalExpr>],
        _: &PhysicalExprDecodeCtx<'_>,
    ) -> Result<Arc<dyn PhysicalExpr>> {
        let (program, form, forms, gives): (Program, Form, Arc<[Form]>, Yield) = get(buf)?;
        Ok(ProgramExpr::new(&program, form, &forms, gives, self.task()?.programs()))
    }

    fn try_encode_udaf(&self, node: &AggregateUDF, buf: &mut Vec<u8>) -> Result<()> {
        match node.inner().downcast_ref::<AggregateCall>() {
            Some(call) => put(buf, &call.parts()),
            None => Err(DataFusionError::Internal(format!(
                "aggregate {} does not travel",
                node.name()
            ))),
        }
    }

    fn try_decode_udaf(&self, _: &str, buf: &[u8]) -> Result<Arc<AggregateUDF>> {
        let (program, args, result, is_parted): (Option<AggregateProgram>, Vec<Form>, Form, bool) = get(buf)?;
        Ok(AggregateCall::new(
            program.as_ref(),
            args,
            result,
            is_parted,
            self.task()?.programs(),
        ))
    }
}

#[cfg(test)]
mod tests {
    use datafusion::physical_plan::collect;
    use datafusion_proto::bytes::{
        physical_plan_from_bytes_with_extension_codec, physical_plan_to_bytes_with_extension_codec,
    };
    use tokio_util::sync::CancellationToken;

    use super::*;
    use crate::adaptive::task_context;
    use crate::eval::program::Node;
    use crate::eval::session::FixedSession;
    use crate::functions;
    use crate::relational::operators::sort::KeyProgram;
    use crate::relational::run_context::RunContext;
    use crate::scan::ColumnScan;
    use crate::step::{Grouping, Rows, Step};
    use crate::types::oid;
    use crate::{SqlResult, Type};

    fn sum() -> AggregateProgram {
        let known = functions::by_name("sum").iter();
        let function = known.copied().find(|function| function.args == [oid::INT4]);
        let function = function.expect("a known aggregate");
        AggregateProgram {
            function,
            make: AggregateProgram::maker(function).expect("an aggregate"),
            args: vec![Program::slot(0, Type::INT4)],
            arg_types: vec![Type::INT4],
            result: Type::INT8,
            distinct: false,
            order: Vec::new(),
            filter: None,
            counts: false,
        }
    }

    /// The first rows of a scan with a computed column, and what all of them add up to.
    fn plan(context: &Arc<RunContext>) -> SqlResult<Arc<dyn ExecutionPlan>> {
        let forms: Arc<[Form]> = [Form::Int4, Form::Numeric].into();
        let (id, price) = (Program::slot(0, Type::INT4), Program::slot(1, Type::NUMERIC));
        let has_price = Program::of_node(Node::IsNull {
            operand: Box::new(Node::Slot(1)),
            negated: true,
        });
        let key = KeyProgram {
            value: price,
            descending: true,
            nulls_first: true,
        };
        let steps = [
            Step::Filter(vec![has_price.clone()]),
            Step::Sort(vec![key], Some(3)),
            Step::Project(vec![id, has_price], vec![Form::Int4, Form::Bool]),
        ];
        let scan = ScanExec::elsewhere(0, ColumnScan::of_nothing(&forms), context);
        let rows: Rows = (Arc::new(scan), forms);
        let rows = steps.iter().try_fold(rows, |rows, step| step.over(rows, context))?;
        let grouping = Grouping {
            groups: Vec::new(),
            keys: Vec::new(),
            aggregates: vec![sum()],
            results: vec![Form::Int8],
        };
        grouping.part(rows, context)
    }

    #[tokio::test]
    async fn a_plan_gives_the_same_after_its_journey() {
        let context = Arc::new(RunContext {
            session: Arc::new(FixedSession::default()),
            parameters: [].into(),
            outer: [].into(),
            cancel: CancellationToken::new(),
        });
        let bytes = physical_plan_to_bytes_with_extension_codec(plan(&context).unwrap(), &StageCodec { task: None });
        let codec = StageCodec {
            task: Some(Arc::new(Task::without_rows(&context))),
        };
        let arrived = physical_plan_from_bytes_with_extension_codec(&bytes.unwrap(), &task_context(), &codec);
        let there = collect(arrived.unwrap(), task_context()).await.unwrap();
        let here = collect(plan(&context).unwrap(), task_context()).await.unwrap();
        assert_eq!(there, here);
        assert_eq!(there.iter().map(|batch| batch.num_rows()).sum::<usize>(), 1);
    }
}
