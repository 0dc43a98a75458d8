//! Claim at accept: a worker node that accepts a notification offers to send its deliveries itself. The store writes
//! them as already claimed, which saves queueing them, claiming them and reading them back.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use belfry_domain::{Delivery, State, UnixMs};
use futures::FutureExt;
use futures::future::BoxFuture;

use super::StoreError;
use super::clock::TaskSpawner;
use super::deliveries::{AcceptResult, Claim, ClaimToken, DeliveryStore, PlannedNotification};

/// A worker's offer to send some deliveries of a batch that is being accepted.
#[derive(Clone, Debug)]
pub struct ClaimOffer {
    pub worker: Arc<str>,
    /// The nonce of every claim that is granted. Never reused, not even for a retry.
    pub nonce: u64,
    /// The offered deliveries as (notification's index in the batch, delivery's index in the notification), in
    /// ascending order.
    pub deliveries: Vec<(usize, usize)>,
}

/// The result of [`DeliveryStore::accept_and_claim`].
#[derive(Clone, Debug)]
pub struct AcceptedBatch {
    /// One result for each notification.
    pub results: Vec<AcceptResult>,
    /// One claim for each offered delivery; `None` if the offer was declined.
    pub claims: Vec<Option<Box<Claim>>>,
}

impl PlannedNotification {
    /// Whether `delivery`, one of this notification's, may skip the queue. It must be due, and depend on no other
    /// record: a collapse group's newest version, a digest or an earlier escalation stage.
    #[must_use]
    pub fn may_claim_at_accept(&self, delivery: &Delivery, now: UnixMs) -> bool {
        delivery.state == State::Queued
            && delivery.due_at <= now
            && delivery.digest_membership.is_none()
            && delivery.escalation_stage.is_none()
            && !delivery.must_run_alone()
            && self.notification.collapse.is_none()
            && self.collapse_groups.iter().all(Option::is_none)
    }
}

impl ClaimOffer {
    /// Returns a delivery's position in the offer, or `None` if it is not offered.
    #[must_use]
    pub fn position(&self, notification_index: usize, delivery_index: usize) -> Option<usize> {
        self.deliveries.binary_search(&(notification_index, delivery_index)).ok()
    }

    /// Returns the result of a store that grants no claim.
    #[must_use]
    pub fn decline(&self, results: Vec<AcceptResult>) -> AcceptedBatch {
        AcceptedBatch { results, claims: vec![None; self.deliveries.len()] }
    }

    /// Turns the accepted batch into the claims that were granted. `fences` has one entry for each offered delivery.
    /// A notification is copied only if several of its deliveries were claimed.
    #[must_use]
    pub fn build_claims(
        &self,
        batch: impl IntoIterator<Item = PlannedNotification>,
        fences: &[Option<u64>],
    ) -> Vec<Option<Box<Claim>>> {
        let mut claims = vec![None; self.deliveries.len()];
        for (notification_index, new_notification) in batch.into_iter().enumerate() {
            let PlannedNotification { notification, deliveries, inputs, .. } = new_notification;
            let granted_deliveries = deliveries.into_iter().enumerate().filter_map(|(delivery_index, delivery)| {
                let position = self.position(notification_index, delivery_index)?;
                Some((position, fences.get(position).copied().flatten()?, delivery))
            });
            let (mut granted_deliveries, mut notification_and_inputs) =
                (granted_deliveries.peekable(), Some((notification, inputs)));
            while let Some((position, fence, mut delivery)) = granted_deliveries.next() {
                let claim_data = if granted_deliveries.peek().is_some() {
                    notification_and_inputs.clone()
                } else {
                    notification_and_inputs.take()
                };
                let Some((notification, inputs)) = claim_data else { break };
                (delivery.state, delivery.rev) = (State::Sending { fence }, delivery.rev + 1);
                claims[position] = Some(Box::new(Claim {
                    delivery,
                    notification,
                    inputs: Some(inputs),
                    token: ClaimToken { fence, nonce: self.nonce },
                    newest_version: None,
                    may_be_outdated: false,
                    // The claim is part of the accept, which is durable on return.
                    awaits_durability: false,
                }));
            }
        }
        claims
    }
}

/// The accept path's interface to the worker on the same node.
pub trait LocalWorker: Send + Sync + 'static {
    /// Accepts `batch` into `store`, offering to claim the deliveries that the worker can send now.
    ///
    /// # Errors
    /// Returns the batch, unstored, if the worker can send none of its deliveries now.
    fn try_accept(
        self: Arc<Self>,
        store: &Arc<dyn DeliveryStore>,
        batch: Vec<PlannedNotification>,
    ) -> Result<PendingAccept, Vec<PlannedNotification>>;
}

type AcceptReply = Result<Vec<AcceptResult>, StoreError>;

/// An accept call in progress. If this future is dropped, as when the caller disconnects or times out, the call
/// continues in a background task. Otherwise the deliveries that it claimed would wait for their leases to expire.
pub struct PendingAccept {
    accept: Option<BoxFuture<'static, AcceptReply>>,
    tasks: Arc<dyn TaskSpawner>,
}

impl PendingAccept {
    #[must_use]
    pub fn new(accept: BoxFuture<'static, AcceptReply>, tasks: Arc<dyn TaskSpawner>) -> Self {
        Self { accept: Some(accept), tasks }
    }
}

impl Future for PendingAccept {
    type Output = AcceptReply;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<AcceptReply> {
        // The future is moved out of `self` while it is polled, so that an accept that panicked is not resumed on drop.
        let Some(mut accept) = self.accept.take() else { return Poll::Pending };
        let reply = accept.poll_unpin(context);
        if reply.is_pending() {
            self.accept = Some(accept);
        }
        reply
    }
}

impl Drop for PendingAccept {
    fn drop(&mut self) {
        if let Some(accept) = self.accept.take() {
            self.tasks.spawn("abandoned accept", Box::pin(accept.map(drop)));
        }
    }
}
