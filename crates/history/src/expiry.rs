//! When a moved record and its content expire. The rules are those of the live stores' purge
//! ([`belfry_core::ports::deliveries::PurgeRequest`]), applied in advance.
//!
//! The expiry is fixed when the record moves, so that its tombstone and its row agree and a partition can be dropped
//! whole.

use std::time::Duration;

use belfry_core::ports::history::{ErasureMarker, HistoryEntry, HistoryRow, WholeRecord, revision_of};
use belfry_domain::notification::{NotificationRecord, Tombstone};
use belfry_domain::{State, UnixMs};

/// Minimum lifetime of an erasure marker: far longer than a mover can take between reading and storing a record.
pub(crate) const MIN_MARKER_LIFETIME: Duration = Duration::from_secs(24 * 3600);

/// Converts a finished record for the history store, without content that has expired.
#[must_use]
pub fn to_history_entry(whole_record: WholeRecord, record_retention: Duration, now: UnixMs) -> HistoryEntry {
    let WholeRecord { position, record, content, duplicates } = whole_record;
    let notification = &record.notification;
    // A delivery that waits for a receipt ends when its receipt window closes, at the latest.
    let end_times =
        record.deliveries.iter().map(|delivery| delivery.ended_at.or(delivery.receipt_until).unwrap_or(now));
    let ended_at = end_times.max().unwrap_or(now);
    let can_redrive =
        record.deliveries.iter().any(|delivery| matches!(delivery.state, State::Failed | State::Parked { .. }));
    let mut expires_at = ended_at.plus(record_retention);
    let content_expires_at = if can_redrive {
        expires_at = expires_at.max(notification.dedup_until);
        expires_at
    } else if notification.keep_content_ms == 0 {
        // Content with zero retention, such as a login code, is needed only for sending. It expires now, even if a
        // receipt is pending.
        now
    } else {
        ended_at.plus(Duration::from_millis(notification.keep_content_ms)).min(expires_at)
    };
    HistoryEntry {
        content: content.filter(|_| content_expires_at > now),
        content_expires_at: content_expires_at.min(expires_at),
        duplicates,
        row: HistoryRow { position, revision: revision_of(&record), record, expires_at },
    }
}

/// Returns the marker for a record that is being erased.
pub(crate) fn erasure_marker(record: &NotificationRecord, now: UnixMs) -> ErasureMarker {
    let notification = &record.notification;
    ErasureMarker {
        tombstone: Tombstone {
            id: notification.id,
            fingerprint: notification.fingerprint.short_hash().to_owned(),
            state: record.state(),
            dedup_until: notification.dedup_until,
        },
        created_at: notification.created_at,
        expires_at: notification.dedup_until.max(now.plus(MIN_MARKER_LIFETIME)),
    }
}
