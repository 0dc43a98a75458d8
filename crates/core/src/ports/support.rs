//! Store operations for support staff and operators, beyond what sending needs. Every method fails with a
//! [`StoreError`] and is safe to retry.

use std::fmt::Write as _;

use async_trait::async_trait;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{NotificationId, UnixMs};

use super::StoreError;
use super::caps::CapLimit;
use super::deliveries::PlannedNotification;
use super::holds::HeldPage;

/// Number of most recent duplicates stored per notification; all are counted.
pub const MAX_STORED_DUPLICATES: usize = 16;

/// A recognised duplicate request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DuplicateRequest {
    pub at: UnixMs,
    pub entry_point: EntryPoint,
    /// As in [`belfry_domain::Notification::requested_by`].
    pub requested_by: Option<String>,
}

impl DuplicateRequest {
    /// Encodes the line that a store saves for a `duplicate` of a known id.
    #[must_use]
    pub fn encode_line(duplicate: &PlannedNotification) -> String {
        let notification = &duplicate.notification;
        format_line(notification.created_at, duplicate.entry_point, notification.requested_by.as_deref())
    }

    /// Encodes this request as a stored line.
    #[must_use]
    pub fn to_line(&self) -> String {
        format_line(self.at, self.entry_point, self.requested_by.as_deref())
    }

    /// Parses a stored line.
    #[must_use]
    pub fn parse_line(line: &str) -> Option<Self> {
        let mut parts = line.splitn(3, ' ');
        let (at, entry_point) = (UnixMs(parts.next()?.parse().ok()?), parts.next()?.parse().ok()?);
        Some(Self {
            at,
            entry_point,
            requested_by: parts.next().filter(|requested_by| !requested_by.is_empty()).map(str::to_owned),
        })
    }
}

fn format_line(at: UnixMs, entry_point: EntryPoint, requested_by: Option<&str>) -> String {
    let mut line = String::with_capacity(64);
    // Writing to a string cannot fail.
    write!(line, "{} {entry_point} {}", at.0, requested_by.unwrap_or_default()).unwrap_or_default();
    line
}

/// How full a cap's ledger is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CapUsage {
    /// Number of reservations that count, including those of calls in flight.
    pub reservation_count: u32,
    /// If the cap is full: when it has capacity again, on the store's clock.
    pub available_at: Option<UnixMs>,
}

#[async_trait]
pub trait SupportStore: Send + Sync + 'static {
    /// Returns the notification's latest [`MAX_STORED_DUPLICATES`] duplicate requests, oldest first. They are
    /// deleted with the record.
    async fn list_duplicates(&self, id: NotificationId) -> Result<Vec<DuplicateRequest>, StoreError>;

    /// Returns a cap's usage without reserving anything.
    async fn cap_usage(&self, limit: CapLimit) -> Result<CapUsage, StoreError>;

    /// If the cap is full, drops its oldest reservations so that exactly one call fits. Durable on return; a retry
    /// changes nothing until that call is made.
    async fn lift_cap_once(&self, limit: CapLimit) -> Result<(), StoreError>;

    /// Returns up to [`MAX_BATCH_ITEMS`](super::deliveries::MAX_BATCH_ITEMS) deliveries waiting for a provider, each
    /// once if nothing changes between pages. Other providers' backlogs do not affect the cost.
    async fn list_waiting_for_provider(&self, provider: &str, after: Option<&str>) -> Result<HeldPage, StoreError>;
}
