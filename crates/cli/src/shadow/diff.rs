//! Finds the differences between Belfry's decisions and what the old system sent. Performs no I/O.

use std::collections::HashSet;

use belfry_api::notifications::view::{DeliveryView, NotificationView};
use serde::Serialize;

use super::rows::{CountedMessage, MessageLookup};

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum DifferenceKind {
    NotAsked,
    Withheld,
    Waiting,
    OldSentMore,
    BelfrySentMore,
    OnlyBelfry,
}

impl DifferenceKind {
    pub const ALL: [Self; 6] =
        [Self::NotAsked, Self::Withheld, Self::Waiting, Self::OldSentMore, Self::BelfrySentMore, Self::OnlyBelfry];

    pub const fn name(self) -> &'static str {
        self.name_and_description().0
    }

    pub const fn description(self) -> &'static str {
        self.name_and_description().1
    }

    const fn name_and_description(self) -> (&'static str, &'static str) {
        match self {
            Self::NotAsked => (
                "not_asked",
                "Belfry has no such message: it was never requested, was rejected, or its record was deleted",
            ),
            Self::Withheld => ("withheld", "Belfry would not have sent it"),
            Self::Waiting => ("waiting", "Belfry has not sent it yet"),
            Self::OldSentMore => ("old_sent_more", "the old system sent it more times"),
            Self::BelfrySentMore => ("belfry_sent_more", "Belfry would have sent it more times"),
            Self::OnlyBelfry => ("only_belfry", "Belfry would have sent a message that is not in the list"),
        }
    }
}

/// One difference between the two systems, with its explanation in `why`. Never contains an unmasked address.
#[derive(Serialize)]
pub struct Difference {
    pub kind: DifferenceKind,
    pub line: Option<usize>,
    /// The row's key or reference, or else the notification's reference.
    pub name: Option<String>,
    pub notification: Option<String>,
    pub why: String,
}

/// Whether the delivery was sent (to the outbox or a real provider) or merged into a digest.
fn was_sent(delivery: &DeliveryView) -> bool {
    delivery.may_have_arrived || delivery.folded_into.is_some()
}

/// Compares one row with the matching notifications. Counts notifications rather than deliveries, because a row without
/// an address covers all devices or copies of one notification. Adds the deliveries that the row covers to
/// `matched_delivery_ids`.
pub fn compare_row(
    sent_message: &CountedMessage,
    notifications: &[NotificationView],
    matched_delivery_ids: &mut HashSet<String>,
) -> Option<Difference> {
    let channels = &sent_message.message.channels;
    let matches_row = |delivery: &&DeliveryView| {
        delivery.matches != Some(false)
            && (channels.is_empty() || channels.iter().any(|channel| channel.name() == delivery.channel))
    };
    let matching_deliveries: Vec<_> = notifications
        .iter()
        .flat_map(|notification| {
            notification.deliveries.iter().filter(matches_row).map(move |delivery| (notification, delivery))
        })
        .collect();
    matched_delivery_ids.extend(matching_deliveries.iter().map(|(_, delivery)| delivery.id.clone()));
    let belfry_count = matching_deliveries
        .iter()
        .filter(|(_, delivery)| was_sent(delivery))
        .map(|(notification, _)| &notification.id)
        .collect::<HashSet<_>>()
        .len();
    let is_waiting =
        |delivery: &DeliveryView| ["scheduled", "queued", "deferred", "sending"].contains(&delivery.state.as_str());
    let unsent_delivery = matching_deliveries
        .iter()
        .filter(|(_, delivery)| !was_sent(delivery))
        .min_by_key(|(_, delivery)| !is_waiting(delivery));
    let count_summary = format!("Old system: {}. Belfry: {belfry_count}.", sent_message.count);
    let (kind, example_match, reason) = match (matching_deliveries.first(), unsent_delivery) {
        _ if belfry_count == sent_message.count => return None,
        (None, _) => (
            DifferenceKind::NotAsked,
            None,
            "No notification with this key or reference goes to this destination.".to_owned(),
        ),
        (first_match, _) if belfry_count > sent_message.count => {
            (DifferenceKind::BelfrySentMore, first_match, count_summary)
        }
        (_, Some((_, delivery))) => (
            if is_waiting(delivery) { DifferenceKind::Waiting } else { DifferenceKind::Withheld },
            unsent_delivery,
            delivery.reason.clone(),
        ),
        (first_match, None) => (DifferenceKind::OldSentMore, first_match, count_summary),
    };
    let (MessageLookup::Key(name) | MessageLookup::Reference(name)) = &sent_message.message.lookup;
    let notification = example_match.map(|(notification, _)| notification.id.clone());
    Some(Difference { kind, line: Some(sent_message.line), name: Some(name.clone()), notification, why: reason })
}

/// Returns a difference if Belfry sent deliveries that no row covers. Digests are skipped, because the old system's
/// list is expected to contain their individual items.
pub fn find_unlisted_deliveries(
    notification: &NotificationView,
    matched_delivery_ids: &HashSet<String>,
) -> Option<Difference> {
    let unmatched = notification.deliveries.iter().filter(|delivery| {
        was_sent(delivery) && !matched_delivery_ids.contains(&delivery.id) && notification.gathered.is_empty()
    });
    let destinations: Vec<_> = unmatched.map(|delivery| format!("{} {}", delivery.channel, delivery.address)).collect();
    (!destinations.is_empty()).then(|| Difference {
        kind: DifferenceKind::OnlyBelfry,
        line: None,
        name: notification.reference.clone(),
        notification: Some(notification.id.clone()),
        why: format!("Class {}, to {}.", notification.class, destinations.join(", ")),
    })
}
