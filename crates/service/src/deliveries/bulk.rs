//! Applies an event to many deliveries in batches, avoiding a store round trip for each delivery.

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, WriteResult};
use belfry_domain::{Delivery, DeliveryEvent, Transition};

use super::{DeliveryService, MAX_CAS_ATTEMPTS};

impl DeliveryService {
    /// Waits until the states that rejected an event are durable, because a duplicate gets the same response as the
    /// original. Reads the deliveries again, since they may come from a primary that has been replaced.
    pub(super) async fn confirm_rejections(
        &self,
        deliveries: &[Delivery],
        event_for: impl Fn(&Delivery) -> DeliveryEvent + Send,
    ) -> Result<(), StoreError> {
        let pin = self.platform.loss_gate.pin_servers();
        for batch in deliveries.chunks(MAX_BATCH_ITEMS) {
            for stored in self.deliveries.load(batch.iter().map(|delivery| delivery.id).collect()).await? {
                let is_same =
                    |read: &Delivery| read.id == stored.id && read.rev == stored.rev && read.state == stored.state;
                if !batch.iter().any(is_same) && self.decide_transition(&stored, event_for(&stored)).is_ok() {
                    return Err(StoreError::Unavailable("the delivery changed during the request".into()));
                }
            }
        }
        let ids = Vec::from_iter(deliveries.iter().map(|delivery| delivery.id.0));
        pin.confirm(self.deliveries.wait_until_durable_for(&ids)).await
    }

    /// Applies an event to each delivery, skipping those whose state rejects it. Returns the resulting deliveries in
    /// the same order.
    pub(crate) async fn apply_event_to_all(
        &self,
        mut deliveries: Vec<Delivery>,
        event_for: impl Fn(&Delivery) -> DeliveryEvent + Send,
    ) -> Result<Vec<Delivery>, StoreError> {
        let mut pending_indices: Vec<usize> = (0..deliveries.len()).collect();
        let mut any_rejected = false;
        for _ in 0..MAX_CAS_ATTEMPTS {
            let mut transitions = Vec::with_capacity(pending_indices.len());
            for index in pending_indices {
                match self.decide_transition(&deliveries[index], event_for(&deliveries[index])) {
                    Ok(transition) => transitions.push((index, transition)),
                    Err(_) => any_rejected = true,
                }
            }
            if transitions.is_empty() {
                if any_rejected {
                    self.confirm_rejections(&deliveries, event_for).await?;
                }
                return Ok(deliveries);
            }
            pending_indices = Vec::new();
            for batch in transitions.chunks(MAX_BATCH_ITEMS) {
                pending_indices.extend(self.write_transitions(batch, &mut deliveries).await?);
            }
        }
        Err(StoreError::Unavailable("some deliveries kept changing concurrently".into()))
    }

    /// Writes the transitions for the deliveries at the given indexes. Returns the indexes of deliveries that changed
    /// concurrently, whose transitions must be recomputed.
    async fn write_transitions(
        &self,
        batch: &[(usize, Transition)],
        deliveries: &mut [Delivery],
    ) -> Result<Vec<usize>, StoreError> {
        let (mut retry_indices, mut stale_indices, mut is_unavailable) = (Vec::new(), Vec::new(), false);
        let writes = batch.iter().map(|(_, transition)| transition.next.clone()).collect();
        let write_results = self.write_and_wake(writes).await?;
        for ((index, transition), write_result) in batch.iter().zip(write_results) {
            match write_result {
                WriteResult::Done => {
                    self.emit_transition(transition);
                    deliveries[*index] = transition.next.clone();
                }
                WriteResult::Conflict(current) => {
                    deliveries[*index] = *current;
                    retry_indices.push(*index);
                }
                // The write would have ended an active claim. Reload the delivery to see its current state.
                WriteResult::Stale => stale_indices.push(*index),
                WriteResult::Unavailable => is_unavailable = true,
                // Purged in the meantime, so it had already ended.
                WriteResult::NotFound => {}
            }
        }
        if is_unavailable {
            return Err(StoreError::Unavailable("a shard is unreachable".into()));
        }
        if !stale_indices.is_empty() {
            let ids = stale_indices.iter().map(|index| deliveries[*index].id).collect();
            for current in self.deliveries.load(ids).await? {
                if let Some(index) = stale_indices.iter().copied().find(|index| deliveries[*index].id == current.id) {
                    deliveries[index] = current;
                    retry_indices.push(index);
                }
            }
        }
        Ok(retry_indices)
    }
}
