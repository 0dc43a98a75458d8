//! Recognises a dead letter that was cancelled or replaced, which no redrive sends.

use belfry_core::brand::DEFAULT_BRAND;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::search::SearchQuery;
use belfry_core::store_rules::collapse::delivery_groups;
use belfry_core::store_rules::search::address_hash_at_accept;
use belfry_domain::delivery::StopRequest;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::redrive::RedriveVerdict;
use belfry_domain::{Delivery, Notification};

use super::{DeadLetterService, Result};

/// Maximum number of pages of an address's later notifications that are searched for a collapse key.
const MAX_COLLAPSE_PAGES: usize = 10;

pub(super) fn stop_verdict(delivery: &Delivery) -> Option<RedriveVerdict> {
    delivery.stop_request.as_ref().map(|request| match request {
        StopRequest::Supersede { .. } => RedriveVerdict::Replaced,
        _ => RedriveVerdict::Cancelled,
    })
}

impl DeadLetterService {
    /// Returns the verdict on a failed or parked delivery that was cancelled or replaced.
    pub(super) async fn evaluate_stopped(
        &self,
        owner: &Owner,
        delivery: &Delivery,
        notification: &Notification,
    ) -> Result<Option<RedriveVerdict>> {
        match stop_verdict(delivery) {
            None => Ok(self.is_replaced(owner, delivery, notification).await?.then_some(RedriveVerdict::Replaced)),
            verdict => Ok(verdict),
        }
    }

    /// Whether the address has a higher version of the collapse key or, without versions, a later message with that key.
    pub(super) async fn is_replaced(
        &self,
        owner: &Owner,
        delivery: &Delivery,
        notification: &Notification,
    ) -> Result<bool> {
        let Some(collapse) = &notification.collapse else { return Ok(false) };
        if collapse.version.is_some() {
            let groups = delivery_groups(notification, delivery, &self.platform.secret);
            return Ok(self.deliveries.newest_version(groups).await? > collapse.version);
        }
        let has_same_key = |record: &NotificationRecord| {
            record.notification.collapse.as_ref().is_some_and(|own| own.key == collapse.key)
        };
        let mut query = SearchQuery {
            address_hash: Some(address_hash_at_accept(delivery).to_owned()),
            channel: Some(delivery.channel),
            brand: Some(notification.brand.as_deref().unwrap_or(DEFAULT_BRAND).to_owned()),
            accepted_from: Some(notification.created_at),
            ..SearchQuery::for_owner(owner.clone())
        };
        for _ in 0..MAX_COLLAPSE_PAGES {
            let page = self.deliveries.search(query.clone()).await?;
            // Results are newest first.
            if let Some(newest) = page.records.into_iter().find(has_same_key) {
                return Ok(newest.notification.id != notification.id);
            }
            query.after = page.next_cursor;
            if query.after.is_none() {
                return Ok(false);
            }
        }
        // Leaving a message out is better than showing an old one over its replacement.
        Ok(true)
    }
}
