//! Rests an address whose email keeps bouncing without proof that the mailbox is gone, because mailbox providers count
//! such bounces against the sender. The rest is an ordinary suppression of each bulk class, with an end.

use std::time::Duration;

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentPart;
use belfry_core::ports::mail_receipts::MailStatus;
use belfry_core::ports::search::SearchQuery;
use belfry_core::ports::suppressions::{OnConflict, SuppressionEntry};
use belfry_domain::funnel::Stage;
use belfry_domain::suppression::SuppressionKind;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{ChannelKind, Delivery, Key, Notification, Reason, ReasonCode, State, UnixMs};
use serde::{Deserialize, Serialize};

use super::ReceiptService;

const DAY_MS: i64 = 24 * 3_600 * 1_000;
/// An address is rested once the email of this many days has bounced in a row.
const DAYS_BEFORE_REST: u8 = 4;
const REST: Duration = Duration::from_secs(30 * 24 * 3_600);
/// A streak ends if no email has bounced for this long. It covers a monthly newsletter, and a rest.
const MAX_GAP: Duration = Duration::from_secs(45 * 24 * 3_600);
/// How far around an email others are examined for an outage.
const OUTAGE_RANGE: Duration = Duration::from_secs(3_600);

/// The soft bounces of one address since its last email that did not bounce. It is stored under a keyed hash.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct Streak {
    days: u8,
    /// When the latest counted email was sent.
    sent_at: UnixMs,
}

impl Document for Streak {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.sent_at.plus(MAX_GAP))
    }
}

/// Whether the mailbox itself is full or disabled.
fn is_mailbox_problem(reason: &Reason) -> bool {
    matches!(reason.detail.as_deref(), Some("4.2.2" | "5.2.2" | "5.2.1"))
}

/// Whether the email was given up for a cause that may be the address's or the relay's, such as 4.4.7.
fn is_timeout(reason: &Reason) -> bool {
    let is_policy = reason.detail.as_deref().is_some_and(|status| status.starts_with("4.7.") || status == "4.2.1");
    reason.code == ReasonCode::TryLater && !is_policy && !is_mailbox_problem(reason)
}

fn has_timed_out(delivery: &Delivery) -> bool {
    delivery.reports().any(|report| report.is_failure() && is_timeout(&report.reason))
}

fn streak_key(owner: &Owner, address_hash: &str) -> Key {
    owner.document_key("soft bounces", &[address_hash])
}

pub(crate) async fn erase_streak(vault: &Vault, owner: &Owner, address_hash: &str) -> Result<(), StoreError> {
    let key = streak_key(owner, address_hash);
    // Most addresses have none, and a read is cheaper than a durable write.
    if vault.read_sealed(key, DocumentPart::Stamp).await?.is_empty() { Ok(()) } else { vault.remove(key.into()).await }
}

impl ReceiptService {
    /// Counts a soft bounce of the delivery's current send, or ends the streak for a delivery. Safe to repeat.
    pub(super) async fn update_streak(&self, delivery: &Delivery, status: &MailStatus) -> Result<(), StoreError> {
        let is_bounce = match status {
            MailStatus::Bounced(reason) if is_mailbox_problem(reason) || is_timeout(reason) => true,
            MailStatus::Delivered => false,
            _ => return Ok(()),
        };
        let Some(notification) = self.find_notification(delivery).await? else { return Ok(()) };
        let owner = Owner::from_notification(&notification);
        let key = streak_key(&owner, &delivery.address_hash);
        let vault = &self.platform.vault;
        let sent_at = delivery.last_call_at();
        let earlier = vault.get::<Streak>(key).await.or_else(StoreError::absent_if_missing_key)?;
        let days = match earlier {
            Some(earlier) if !is_bounce && earlier.sent_at < sent_at => return vault.remove(key.into()).await,
            _ if !is_bounce => return Ok(()),
            Some(earlier) if sent_at.0 / DAY_MS <= earlier.sent_at.0 / DAY_MS => return Ok(()),
            Some(earlier) if self.continues(&owner, earlier, delivery).await? => earlier.days.saturating_add(1),
            Some(_) | None => 1,
        };
        if days >= DAYS_BEFORE_REST {
            self.rest(&owner, delivery).await?;
        }
        // Last, so that a crash loses no rest, and a repeat does not restore one that was lifted.
        vault.replace(key.into(), |stored| *stored = Some(Streak { days, sent_at })).await
    }

    /// Whether the streak's latest bounce was the address's own, and no email has arrived since. That is judged only
    /// now, because the bounces of an outage come one by one, and a relay reports no deliveries.
    async fn continues(&self, owner: &Owner, streak: Streak, bounced: &Delivery) -> Result<bool, StoreError> {
        let sent_at = bounced.last_call_at();
        let address_hash = Some(bounced.address_hash.clone());
        let page =
            self.deliveries.search(SearchQuery { address_hash, ..SearchQuery::for_owner(owner.clone()) }).await?;
        for record in &page.records {
            for own in record.deliveries.iter().filter(|own| own.address_hash == bounced.address_hash) {
                let is_between = streak.sent_at < own.last_call_at() && own.last_call_at() < sent_at;
                if is_between && matches!(own.state, State::Accepted | State::Delivered)
                    || own.last_call_at() == streak.sent_at && self.may_be_outage(&record.notification, own).await?
                {
                    return Ok(false);
                }
            }
        }
        Ok(sent_at.since(streak.sent_at) <= MAX_GAP)
    }

    /// Whether the email timed out, and so did half of those that were accepted with it. One search must tell, so that
    /// a bounce stays cheap. If it does not reach that far back, the address gets the benefit of the doubt.
    async fn may_be_outage(&self, notification: &Notification, bounced: &Delivery) -> Result<bool, StoreError> {
        if !has_timed_out(bounced) {
            return Ok(false);
        }
        let query = SearchQuery {
            channel: Some(ChannelKind::Email),
            group: notification.group.clone().filter(|_| notification.entry_point == EntryPoint::Broadcast),
            accepted_from: Some(notification.created_at.minus(OUTAGE_RANGE)),
            accepted_until: Some(notification.created_at.plus(OUTAGE_RANGE)),
            ..SearchQuery::for_owner(Owner::from_notification(notification))
        };
        let page = self.deliveries.search(query).await?;
        let others = page.records.iter().flat_map(|record| &record.deliveries).filter(|other| {
            other.lane.provider == bounced.lane.provider
                && other.address_hash != bounced.address_hash
                && other.stages().contains(Stage::Sent)
        });
        Ok(match others.clone().count() {
            0 => page.next_cursor.is_some(),
            count => 2 * others.filter(|other| has_timed_out(other)).count() >= count,
        })
    }

    async fn rest(&self, owner: &Owner, bounced: &Delivery) -> Result<(), StoreError> {
        let policy = (self.platform.policy)();
        let now = self.platform.clock.now();
        let classes = policy.classes.values().filter(|class| class.is_at_most_once() && !class.required);
        for class in classes.filter(|class| policy.offers_unsubscribe(&class.name)) {
            let entry = SuppressionEntry {
                category: Some(class.name.clone()),
                until: Some(now.plus(REST)),
                note: Some(format!("Resting after soft bounces on {DAYS_BEFORE_REST} days in a row")),
                ..SuppressionEntry::from_delivery(bounced, SuppressionKind::HardBounce, now)
            };
            self.suppressions.write_suppression(owner, &entry, OnConflict::KeepLonger).await?;
        }
        Ok(())
    }
}
