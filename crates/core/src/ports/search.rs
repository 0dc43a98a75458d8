//! Search queries over stored notifications, and their results.

use belfry_domain::delivery::StateName;
use belfry_domain::ending::FallbackChannels;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{ChannelKind, NotificationId, UnixMs};

use super::deliveries::Owner;

/// Maximum number of ids in one query.
pub const MAX_QUERY_IDS: usize = 1_000;

/// Maximum number of records that one call scans. A page may therefore be short or empty and still have a next cursor.
pub const MAX_SCANNED_RECORDS: usize = 2_000;

/// A recipient as named in a notification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedRecipient {
    pub name: String,
    /// [`PlannedNotification::recipient_hash`](super::deliveries::PlannedNotification::recipient_hash).
    pub hash: String,
}

/// A search. All filters must match. Results are newest first, except with [`Self::ids`].
#[derive(Clone, Debug)]
pub struct SearchQuery {
    pub owner: Owner,
    pub reference: Option<String>,
    /// The notification's state.
    pub state: Option<StateName>,
    /// Only notifications that [may be missed](FallbackChannels::may_be_missed). No store indexes this.
    pub only_missed: Option<FallbackChannels>,
    pub class: Option<String>,
    /// A class's name matches its notifications without a category.
    pub category: Option<String>,
    /// `default` also matches notifications without a brand.
    pub brand: Option<String>,
    /// Classes to exclude.
    pub excluded_classes: Vec<String>,
    pub channel: Option<ChannelKind>,
    /// The provider that one of the notification's deliveries is assigned to.
    pub provider: Option<String>,
    pub group: Option<String>,
    /// The name of the workflow whose step sent the notification.
    pub workflow: Option<String>,
    /// The address hash that a delivery was accepted with, even if its device's token has changed since.
    pub address_hash: Option<String>,
    pub recipient: Option<NamedRecipient>,
    /// The requesting API key or event source; see [`belfry_domain::Notification::requested_by`].
    pub requested_by: Option<String>,
    pub event_id: Option<String>,
    pub trace_id: Option<String>,
    /// The provider's message id for one of the notification's deliveries.
    pub provider_ref: Option<String>,
    /// A template's name.
    pub template: Option<String>,
    /// The template version frozen at accept.
    pub template_version: Option<String>,
    /// Accepted at or after this time.
    pub accepted_from: Option<UnixMs>,
    /// Accepted before this time.
    pub accepted_until: Option<UnixMs>,
    /// Restricts the search to these distinct ids, at most [`MAX_QUERY_IDS`]. Results keep this order, and each page
    /// examines `limit` of them.
    pub ids: Option<Vec<NotificationId>>,
    /// Opaque cursor: the store's position to continue after or, in a query by ids, the number of ids already examined.
    pub after: Option<u64>,
    /// 1 to 100.
    pub limit: u16,
}

impl SearchQuery {
    /// Creates a query for all of an owner's notifications, in pages of 100.
    #[must_use]
    pub const fn for_owner(owner: Owner) -> Self {
        Self {
            owner,
            reference: None,
            state: None,
            only_missed: None,
            class: None,
            category: None,
            brand: None,
            excluded_classes: Vec::new(),
            channel: None,
            provider: None,
            group: None,
            workflow: None,
            address_hash: None,
            recipient: None,
            requested_by: None,
            event_id: None,
            trace_id: None,
            provider_ref: None,
            template: None,
            template_version: None,
            accepted_from: None,
            accepted_until: None,
            ids: None,
            after: None,
            limit: 100,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct SearchPage {
    pub records: Vec<NotificationRecord>,
    pub next_cursor: Option<u64>,
}
