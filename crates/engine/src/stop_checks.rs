//! Asks the store whether claimed deliveries were stopped since their claim. Concurrent checks share one read.

use std::sync::Arc;

use belfry_core::ports::deliveries::DeliveryStore;
use belfry_domain::{Delivery, DeliveryId};

use crate::EngineDeps;
use crate::batcher::{BatchItemResult, BatchLoop, Batcher};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum StopCheck {
    /// An operator, a caller or a receipt for an earlier call has stopped the delivery.
    Stopped,
    NotStopped,
    /// The store did not respond.
    Unknown,
}

impl BatchItemResult for StopCheck {
    fn is_unavailable(&self) -> bool {
        false
    }
}

pub(super) type StopChecker = Batcher<DeliveryId, StopCheck>;
pub(super) type StopCheckerLoop = Arc<BatchLoop<DeliveryId, StopCheck>>;

pub(super) fn new_checker(deps: &EngineDeps) -> (StopChecker, StopCheckerLoop) {
    let store = deps.deliveries.clone();
    let check_batch = move |ids: Vec<DeliveryId>| {
        let store = store.clone();
        async move { Ok(check(&*store, &ids).await) }
    };
    Batcher::new(deps, |_| "read", check_batch)
}

async fn check(store: &dyn DeliveryStore, ids: &[DeliveryId]) -> Vec<StopCheck> {
    let Ok(deliveries) = store.load(ids.to_vec()).await else { return vec![StopCheck::Unknown; ids.len()] };
    let is_stopped = |stored: &&Delivery| stored.stop_request.is_some() || stored.is_reported_accepted();
    let stopped_ids = Vec::from_iter(deliveries.iter().filter(is_stopped).map(|stored| stored.id));
    ids.iter().map(|id| if stopped_ids.contains(id) { StopCheck::Stopped } else { StopCheck::NotStopped }).collect()
}
