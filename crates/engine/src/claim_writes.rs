//! The batches in which attempts write under their claims. Results have one queue, and marks have another, so that a
//! result never waits for a mark to become durable. The results of an at-most-once backlog join the marks instead,
//! because each call that ends there is followed by the mark for the next.

use std::sync::Arc;

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{DeliveryStore, MarkAttemptedRequest, SettleRequest, WriteResult};
use belfry_core::worker::Supervisor;
use belfry_domain::Class;

use crate::EngineDeps;
use crate::batcher::{BatchDelay, BatchItemResult, BatchLoop, Batcher};

#[derive(Clone)]
enum ClaimWrite {
    Settle(SettleRequest),
    Mark(MarkAttemptedRequest),
}

impl ClaimWrite {
    const fn operation(&self) -> &'static str {
        match self {
            Self::Settle(_) => "settle",
            Self::Mark(_) => "mark_attempted",
        }
    }
}

pub(super) struct ClaimWriter {
    settles: Batcher<SettleRequest, WriteResult>,
    marks: Batcher<ClaimWrite, WriteResult>,
}

/// The background loops that a [`ClaimWriter`] needs.
pub(super) struct ClaimWriterLoops {
    settles: Arc<BatchLoop<SettleRequest, WriteResult>>,
    marks: Arc<BatchLoop<ClaimWrite, WriteResult>>,
}

impl ClaimWriterLoops {
    pub(super) fn start(self, supervisor: &Supervisor) {
        supervisor.spawn("settle batches", self.settles, BatchLoop::run);
        supervisor.spawn("mark batches", self.marks, BatchLoop::run);
    }
}

impl ClaimWriter {
    pub(super) fn new(deps: &EngineDeps) -> (Self, ClaimWriterLoops) {
        let store = deps.deliveries.clone();
        let settle = move |batch| {
            let store = store.clone();
            async move { store.settle(batch).await }
        };
        let (settles, settle_loop) = Batcher::new(deps, |_| "settle", settle);
        let store = deps.deliveries.clone();
        let (marks, mark_loop) =
            Batcher::new(deps, ClaimWrite::operation, move |batch| settle_and_mark(store.clone(), batch));
        (Self { settles, marks }, ClaimWriterLoops { settles: settle_loop, marks: mark_loop })
    }

    pub(super) async fn mark(&self, request: MarkAttemptedRequest, urgency: BatchDelay) -> Option<WriteResult> {
        self.marks.try_write(ClaimWrite::Mark(request), urgency).await
    }

    pub(super) async fn settle(
        &self,
        request: SettleRequest,
        class: &Class,
        urgency: BatchDelay,
    ) -> Option<WriteResult> {
        if urgency == BatchDelay::Backlog && class.is_at_most_once() {
            self.marks.write(ClaimWrite::Settle(request), urgency).await
        } else {
            self.settles.write(request, urgency).await
        }
    }
}

/// Returns the results in the order of `batch`.
async fn settle_and_mark(
    store: Arc<dyn DeliveryStore>,
    batch: Vec<ClaimWrite>,
) -> Result<Vec<WriteResult>, StoreError> {
    let (mut settles, mut marks) = (Vec::new(), Vec::new());
    let (mut indexes, mut mark_indexes) = (Vec::new(), Vec::new());
    for (index, write) in batch.into_iter().enumerate() {
        match write {
            ClaimWrite::Settle(request) => {
                settles.push(request);
                indexes.push(index);
            }
            ClaimWrite::Mark(request) => {
                marks.push(request);
                mark_indexes.push(index);
            }
        }
    }
    indexes.append(&mut mark_indexes);
    let mut results = vec![WriteResult::Unavailable; indexes.len()];
    for (index, result) in indexes.into_iter().zip(store.settle_and_mark(settles, marks).await?) {
        results[index] = result;
    }
    Ok(results)
}

impl BatchItemResult for WriteResult {
    fn is_unavailable(&self) -> bool {
        matches!(self, Self::Unavailable)
    }
}
