//! The rows of a deep plan, whose operators call each other on a stack of their own.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures::{Stream, StreamExt};
use planner_binder::depth::Depth;

use crate::relational::runtime::RowBatches;

/// A stream that is polled and dropped on a stack that fits its plan.
pub(super) struct DeepStream {
    /// `None` only while it is dropped.
    batches: Option<RowBatches>,
    depth: Depth,
}

impl DeepStream {
    pub(super) fn new(batches: RowBatches, depth: Depth) -> Self {
        Self {
            batches: Some(batches),
            depth,
        }
    }
}

impl Stream for DeepStream {
    type Item = <RowBatches as Stream>::Item;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let depth = self.depth;
        let batches = self.batches.as_mut().expect("taken only by drop");
        depth.run(|| batches.poll_next_unpin(context))
    }
}

impl Drop for DeepStream {
    fn drop(&mut self) {
        self.depth.run(|| drop(self.batches.take()));
    }
}
