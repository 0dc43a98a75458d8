//! The ending of a whole notification, which can depend on its digest and on the configuration.

use std::collections::BTreeMap;

use super::{Ending, OutboxUse, Subject};
use crate::notification::NotificationRecord;
use crate::{ChannelKind, Delivery, NotificationId};

/// The channels of one environment on which the outbox is a [fallback](OutboxUse::Fallback).
#[derive(Clone, Debug, Default)]
pub struct FallbackChannels(pub Vec<ChannelKind>);

impl FallbackChannels {
    /// Whether the notification was missed, or only its digest can tell. Stores filter by this, one record at a time.
    #[must_use]
    pub fn may_be_missed(&self, record: &NotificationRecord) -> bool {
        let context = EndingContext { fallback_channels: self.clone(), digests: BTreeMap::new() };
        context.is_missed(record) || record.digest_ids().next().is_some()
    }

    fn ending(&self, delivery: &Delivery) -> Option<Ending> {
        let outbox = if self.0.contains(&delivery.channel) { OutboxUse::Fallback } else { OutboxUse::Chosen };
        Subject::Delivery(delivery, outbox).ending()
    }
}

/// What the endings of notifications depend on, besides their own records.
#[derive(Debug, Default)]
pub struct EndingContext {
    pub fallback_channels: FallbackChannels,
    /// The records of their [digests](NotificationRecord::digest_ids), except those that have expired.
    pub digests: BTreeMap<NotificationId, NotificationRecord>,
}

impl EndingContext {
    /// Returns the recipient's deliveries with their endings. A digest's deliveries take the place of its item.
    #[must_use]
    pub fn deliveries<'a>(&'a self, record: &'a NotificationRecord) -> Vec<(&'a Delivery, Option<Ending>)> {
        let mut deliveries = Vec::new();
        for delivery in record.own_deliveries() {
            match delivery.merged_into().and_then(|id| self.digests.get(&id)) {
                Some(digest) => {
                    deliveries.extend(digest.own_deliveries().filter(|other| other.channel == delivery.channel))
                }
                None => deliveries.push(delivery),
            }
        }
        deliveries.into_iter().map(|delivery| (delivery, self.fallback_channels.ending(delivery))).collect()
    }

    /// Returns `None` if the notification may still reach its recipient.
    #[must_use]
    pub fn ending(&self, record: &NotificationRecord) -> Option<Ending> {
        let skipped = record.notification.workflow.iter().flat_map(|origin| origin.skipped_channels.values());
        let skipped = skipped.map(|reason| Subject::SkippedChannel(*reason).ending());
        Ending::best(self.deliveries(record).into_iter().map(|(_, ending)| ending).chain(skipped))
    }

    #[must_use]
    pub fn is_missed(&self, record: &NotificationRecord) -> bool {
        matches!(self.ending(record), Some(Ending::Missed(_)))
    }
}

impl NotificationRecord {
    /// Returns the digests that were sent instead of the notification.
    pub fn digest_ids(&self) -> impl Iterator<Item = NotificationId> {
        self.own_deliveries().filter_map(Delivery::merged_into)
    }

    /// A Cc or Bcc copy goes to someone else.
    fn own_deliveries(&self) -> impl Iterator<Item = &Delivery> {
        self.deliveries.iter().filter(|delivery| !delivery.is_cc_or_bcc())
    }
}
