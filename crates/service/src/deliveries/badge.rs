//! The number for `badge_from: "unread"`. It is stored before the first call, so that a resend has the same payload.
//!
//! It is not counted at accept, because that count would be stale after a wait such as quiet hours.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{DeliveryStore, Owner};
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::records::Result;
use belfry_domain::{ChannelKind, Delivery, KeyKind, Notification, State, UnixMs, derive_key};
use belfry_inbox::{Filter, Inboxes};
use serde::{Deserialize, Serialize};

/// How long a push waits for its own notification's inbox message, so that the count includes it.
const MAX_INBOX_WAIT: Duration = Duration::from_secs(10);
/// How long after its delivery's expiry a count is kept for a redrive, at most.
const MAX_RETENTION: Duration = Duration::from_secs(30 * 24 * 3_600);

#[derive(Serialize, Deserialize)]
struct FixedBadge {
    count: u32,
    /// The delivery's revision at the time. A worker that has lost its lease has a lower one.
    rev: u64,
    until: UnixMs,
}

impl Document for FixedBadge {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.until)
    }
}

pub struct UnreadBadges {
    platform: Arc<Platform>,
    deliveries: Arc<dyn DeliveryStore>,
    inboxes: Option<Arc<Inboxes>>,
}

impl UnreadBadges {
    #[must_use]
    pub fn new(platform: Arc<Platform>, deliveries: Arc<dyn DeliveryStore>, inboxes: Option<Arc<Inboxes>>) -> Self {
        Self { platform, deliveries, inboxes }
    }

    /// Returns the badge for the delivery's next call, or `None` if it must wait for its notification's inbox message.
    /// A delivery that is deferred before any call gets a new count each time.
    ///
    /// # Errors
    /// [`StoreError`]: no call may be made.
    pub async fn fix_count(&self, notification: &Notification, delivery: &Delivery) -> Result<Option<u32>> {
        let vault = &self.platform.vault;
        let key = derive_key(KeyKind::Document, &[b"badge", delivery.id.send_key(delivery.send).as_bytes()]);
        let was_called = delivery.attempts > 0 || delivery.this_send_may_have_arrived();
        if was_called {
            if let Some(fixed) = vault.get::<FixedBadge>(key).await.or_else(StoreError::absent_if_missing_key)? {
                return Ok(Some(fixed.count));
            }
        } else if self.awaits_inbox_message(notification).await? {
            return Ok(None);
        }
        let count = self.count_unread(notification, delivery).await?;
        let until = delivery.expires_at.plus(Duration::from_millis(notification.keep_content_ms).min(MAX_RETENTION));
        let fix = |stored: &mut Option<FixedBadge>| {
            stored.take_if(|stored| !was_called && stored.rev < delivery.rev);
            stored.get_or_insert(FixedBadge { count, rev: delivery.rev, until }).count
        };
        vault.replace(key.into(), fix).await.map(Some)
    }

    async fn awaits_inbox_message(&self, notification: &Notification) -> Result<bool> {
        let now = self.platform.clock.now();
        if now.since(notification.send_at.map_or(notification.created_at, |at| at.max(notification.created_at)))
            >= MAX_INBOX_WAIT
        {
            return Ok(false);
        }
        let record =
            self.deliveries.without_history().read(&Owner::from_notification(notification), notification.id).await?;
        let is_due = |other: &Delivery| {
            matches!(other.state, State::Sending { .. }) || (other.state.is_waiting() && other.due_at <= now)
        };
        Ok(record
            .iter()
            .flat_map(|record| &record.deliveries)
            .any(|other| other.channel == ChannelKind::Inbox && is_due(other)))
    }

    async fn count_unread(&self, notification: &Notification, delivery: &Delivery) -> Result<u32> {
        let (Some(inboxes), Some(recipient)) = (&self.inboxes, notification.recipient.clone()) else { return Ok(0) };
        let recipient = RecipientRef { owner: Owner::from_notification(notification), recipient };
        let app = delivery.device.as_ref().and_then(|device| device.app.clone());
        Ok(inboxes.counts(&recipient, &Filter { app, ..Filter::default() }).await?.unread())
    }
}
