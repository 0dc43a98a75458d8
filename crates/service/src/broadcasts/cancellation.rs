//! Pauses the broadcasts that would keep producing notifications matched by a cancel-by-filter request.

use belfry_core::brand::DEFAULT_BRAND;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::BroadcastId;
use belfry_domain::broadcast::{Broadcast, BroadcastState, HaltReason};
use belfry_request::json::{Node, parse};

use super::BroadcastService;
use super::row::NOTIFICATION_MEMBER;

impl BroadcastService {
    /// Returns the running broadcasts whose remaining rows would all match `query`, and those that an earlier
    /// cancellation paused.
    ///
    /// # Errors
    /// [`StoreError`]; the call is safe to retry.
    pub async fn find_matching(&self, query: &SearchQuery) -> Result<Vec<BroadcastId>, StoreError> {
        let mut matching_ids = Vec::new();
        if !can_match_whole_broadcasts(query) {
            return Ok(matching_ids);
        }
        for broadcast in self.list(&query.owner).await? {
            if !matches!(broadcast.state, BroadcastState::Running | BroadcastState::Paused(HaltReason::Cancelled))
                || !self.matches_query(query, &broadcast).await?
            {
                continue;
            }
            matching_ids.push(broadcast.id);
        }
        Ok(matching_ids)
    }

    /// # Errors
    /// [`StoreError`]; the call is safe to retry.
    pub async fn pause_for_cancellation(&self, owner: &Owner, id: BroadcastId) -> Result<(), StoreError> {
        let update = self.update_broadcast(owner, id, |broadcast, now| Ok(broadcast.pause_for_cancellation(now)));
        if let Some(Ok((broadcast, true))) = update.await? {
            self.emit_state_event(&broadcast);
        }
        Ok(())
    }

    async fn matches_query(&self, query: &SearchQuery, broadcast: &Broadcast) -> Result<bool, StoreError> {
        let content = self.store.get_broadcast_content(&query.owner, broadcast.id).await?.unwrap_or_default();
        let content = parse(content.as_bytes()).ok();
        let text_member = |name| content.as_ref()?.member(NOTIFICATION_MEMBER)?.member(name).and_then(Node::text);
        let matches_filter =
            |filter: &Option<String>, value: Option<&str>| filter.is_none() || filter.as_deref() == value;
        let brand = text_member("brand").or(broadcast.audience_brand.as_deref()).unwrap_or(DEFAULT_BRAND);
        Ok(matches_filter(&query.class, Some(&broadcast.class))
            && matches_filter(&query.category, text_member("category").or(Some(&broadcast.class)))
            && matches_filter(&query.brand, Some(brand))
            && !query.excluded_classes.contains(&broadcast.class)
            && matches_filter(&query.requested_by, Some(&broadcast.created_by))
            && matches_filter(&query.template, text_member("template"))
            && matches_filter(&query.group, text_member("group").or(Some(&broadcast.id.to_string()))))
    }
}

/// Whether a query can match entire broadcasts: it is a first page, selects no individual recipients, channels or
/// states, and has no end time.
const fn can_match_whole_broadcasts(query: &SearchQuery) -> bool {
    matches!(
        query,
        SearchQuery {
            after: None,
            ids: None,
            reference: None,
            event_id: None,
            trace_id: None,
            provider_ref: None,
            recipient: None,
            address_hash: None,
            channel: None,
            provider: None,
            state: None,
            template_version: None,
            workflow: None,
            accepted_until: None,
            ..
        }
    )
}
