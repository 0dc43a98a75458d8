//! Storage for cap ledgers, which count the calls that may have reached a recipient within a window.
//! [`belfry_domain::caps::CapLedgers`] is the reference model. Times come from the store's clock.

use std::time::Duration;

use async_trait::async_trait;
use belfry_domain::caps::{CapFull, CapReservation, ReservationOutcome};
use belfry_domain::{Key, UnixMs};

use super::StoreError;

/// Maximum number of caps that apply to one call.
pub const MAX_CAPS_PER_CALL: usize = 16;

/// A cap's ledger key, with its limit and window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CapLimit {
    pub ledger_key: Key,
    pub limit: u32,
    pub window: Duration,
    /// See [`CapReservation::group`].
    pub group: Option<Key>,
}

impl CapLimit {
    #[must_use]
    pub const fn from_reservation(reservation: &CapReservation<'_>) -> Self {
        Self {
            ledger_key: reservation.ledger_key,
            limit: reservation.cap.limit,
            window: reservation.cap.window,
            group: reservation.group,
        }
    }
}

/// A request to reserve capacity under every cap that applies to one call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReserveRequest {
    /// Sorted by ledger key; at most [`MAX_CAPS_PER_CALL`].
    pub limits: Vec<CapLimit>,
    pub reservation_key: Key,
    /// Maximum time from the reservation to the end of the call.
    pub max_duration: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReserveResult {
    /// Reserved under every cap.
    Reserved,
    /// Nothing was reserved.
    Full {
        /// Index in the request of the first cap that is full.
        index: usize,
        full: CapFull,
        /// The current time on the clock that `full` uses.
        now: UnixMs,
    },
    /// The shard was unreachable or did not respond; some reservations may have been made.
    Unavailable,
}

/// Commits or releases a call's reservations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndReservationRequest {
    /// As in the [`ReserveRequest`].
    pub limits: Vec<CapLimit>,
    pub reservation_key: Key,
    pub outcome: ReservationOutcome,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndReservationResult {
    Done,
    /// The shard was unreachable or did not respond; some ledgers may have been updated.
    Unavailable,
}

/// Storage for cap reservations. Both methods take at most [`MAX_BATCH_ITEMS`](super::deliveries::MAX_BATCH_ITEMS)
/// requests and return one result each, in order. Both are safe to retry after a lost reply: a reservation counts once,
/// and one that has ended stays ended.
#[async_trait]
pub trait CapStore: Send + Sync + 'static {
    /// Makes all reservations of a request, or none. On return they are as durable as an accepted notification, because
    /// a lost reservation would let one call too many through.
    async fn reserve_caps(&self, batch: Vec<ReserveRequest>) -> Result<Vec<ReserveResult>, StoreError>;

    /// Commits each reservation, with a timestamp no later than now, or releases it. If this write is lost, the
    /// reservation merely counts against the cap for longer.
    async fn end_reservations(
        &self,
        batch: Vec<EndReservationRequest>,
    ) -> Result<Vec<EndReservationResult>, StoreError>;
}
