//! Search matching and paging shared by both stores.

use std::time::Duration;

use belfry_domain::delivery::StateName;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Delivery, Notification, NotificationId, UnixMs};

use crate::brand::DEFAULT_BRAND;
use crate::ports::search::SearchQuery;

/// How far a node's clock may have lagged the others' when it accepted a notification. A search stops once all the
/// records that one call scans precede the query's range by more than this, because no older record can match.
const MAX_CLOCK_LAG: Duration = Duration::from_secs(24 * 3600);

/// An indexed field whose value many notifications share. Releases before 0.4 do not index labels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Label {
    Workflow,
    Template,
    Category,
    Brand,
}

fn present_labels(values: [Option<&str>; 4]) -> impl Iterator<Item = (Label, &str)> {
    let labels = [Label::Workflow, Label::Template, Label::Category, Label::Brand];
    labels.into_iter().zip(values).filter_map(|(label, value)| Some((label, value?)))
}

/// Returns a notification's labels, which always include a category and a brand.
pub fn labels_of(notification: &Notification) -> impl Iterator<Item = (Label, &str)> {
    present_labels([
        notification.workflow.as_ref().map(|origin| origin.name.as_str()),
        notification.template.as_ref().map(|template| template.name.as_str()),
        Some(notification.category()),
        Some(notification.brand.as_deref().unwrap_or(DEFAULT_BRAND)),
    ])
}

impl SearchQuery {
    /// Returns the labels that the query requires, starting with the one that is usually most selective.
    pub fn labels(&self) -> impl Iterator<Item = (Label, &str)> {
        present_labels([&self.workflow, &self.template, &self.category, &self.brand].map(Option::as_deref))
    }

    /// Whether a record matches all filters.
    #[must_use]
    pub fn matches(&self, record: &NotificationRecord) -> bool {
        self.owner.owns(record)
            && self.matches_notification(&record.notification)
            && self.state.is_none_or(|state| record.state() == state)
            && self.only_missed.as_ref().is_none_or(|channels| channels.may_be_missed(record))
            && (self.provider_ref.is_none()
                || record.deliveries.iter().any(|delivery| delivery.provider_ref == self.provider_ref))
            && self.channel.is_none_or(|channel| record.channels().contains(&channel))
            && self
                .provider
                .as_ref()
                .is_none_or(|provider| record.deliveries.iter().any(|delivery| delivery.lane.provider == *provider))
            && self.address_hash.as_ref().is_none_or(|hash| {
                record.deliveries.iter().flat_map(Delivery::searchable_addresses).any(|own| own == hash)
            })
    }

    /// Whether a notification matches the filters that do not involve deliveries.
    #[must_use]
    pub fn matches_notification(&self, notification: &Notification) -> bool {
        let is_match = |expected: &Option<String>, actual: Option<&String>| {
            expected.as_ref().is_none_or(|expected| Some(expected) == actual)
        };
        let template = notification.template.as_ref();
        is_match(&self.class, Some(&notification.class))
            && self.category.as_deref().is_none_or(|category| category == notification.category())
            && self.brand.as_deref().is_none_or(|brand| brand == notification.brand.as_deref().unwrap_or(DEFAULT_BRAND))
            && !self.excluded_classes.contains(&notification.class)
            && is_match(&self.reference, notification.reference.as_ref())
            && is_match(&self.requested_by, notification.requested_by.as_ref())
            && is_match(&self.event_id, notification.event_id.as_ref())
            && self.trace_id.as_deref().is_none_or(|expected| Some(expected) == notification.trace_id())
            && is_match(&self.group, notification.group.as_ref())
            && is_match(&self.workflow, notification.workflow.as_ref().map(|origin| &origin.name))
            && is_match(&self.template, template.map(|template| &template.name))
            && is_match(&self.template_version, template.map(|template| &template.version))
            && self.recipient.as_ref().is_none_or(|expected| Some(&expected.name) == notification.recipient.as_ref())
            && self.accepted_from.is_none_or(|from| notification.created_at >= from)
            && self.accepted_until.is_none_or(|until| notification.created_at < until)
            && self.ids.as_ref().is_none_or(|ids| ids.contains(&notification.id))
    }

    /// Whether `accepted_at` is so far before the query's range that earlier records can be assumed to be outside it
    /// too.
    #[must_use]
    pub fn is_far_before_range(&self, accepted_at: UnixMs) -> bool {
        self.accepted_from.is_some_and(|from| accepted_at.plus(MAX_CLOCK_LAG) < from)
    }

    /// Returns the requested state if stores index it: few records have these states, but they are often
    /// searched for.
    #[must_use]
    pub fn rare_state(&self) -> Option<StateName> {
        self.state.filter(|state| {
            matches!(state, StateName::Parked | StateName::Unknown | StateName::Failed | StateName::Bounced)
        })
    }

    /// For a query by ids, returns the ids that the next page examines and the cursor for the page after it.
    #[must_use]
    pub fn next_id_page(&self) -> Option<(&[NotificationId], Option<u64>)> {
        let ids = self.ids.as_deref()?;
        let start = self.after.map_or(0, |after| usize::try_from(after).unwrap_or(usize::MAX).min(ids.len()));
        let end = ids.len().min(start + usize::from(self.limit.clamp(1, 100)));
        Some((&ids[start..end], u64::try_from(end).ok().filter(|_| end < ids.len())))
    }
}

/// Returns the address hash that a delivery was accepted with, even if its device's token has changed since. A delivery
/// that has followed a profile counts as accepted with its latest address.
#[must_use]
pub fn address_hash_at_accept(delivery: &Delivery) -> &str {
    delivery.original_address_hash.as_ref().unwrap_or(&delivery.address_hash)
}
