//! Before resending, queries the provider about an earlier call whose outcome is unknown.

use belfry_core::message::OutgoingMessage;
use belfry_core::policy::ConfiguredProvider;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_core::ports::provider::LookupFilter;
use belfry_core::ports::search::SearchQuery;
use belfry_domain::outcome::{DuplicateProtection, ProviderLookup};
use belfry_domain::timeline::TimelineEvent;
use belfry_domain::{Delivery, DeliveryEvent, Notification, Priority, State};

use crate::EngineState;
use crate::render::render_message;
use crate::settle::{ClaimedDelivery, NoCall};

/// Number of recent notifications to the same address that are read to rule out their messages as matches.
const MAX_RECENT_RECORDS: usize = 100;

/// Whether to look up the earlier call first. Never for high priority: a second copy of a login code is better than
/// one that arrives after a minute of lookups.
pub(super) fn is_needed(provider: &ConfiguredProvider, delivery: &Delivery) -> bool {
    delivery.maybe_sent
        && !delivery.failed_over_after_unknown_outcome()
        && provider.adapter.duplicate_protection() == DuplicateProtection::Lookup
        && delivery.lane.priority != Priority::High
}

/// Looks up the earlier call and settles the result. The attempt continues if the earlier call never arrived and that
/// is now on record, or if it cannot be looked up.
pub(super) async fn look_up_earlier_call(
    engine: &EngineState,
    claim: &Claim,
    provider: &ConfiguredProvider,
    claimed: &mut ClaimedDelivery<'_>,
) -> Result<(), NoCall> {
    let event = match render_message(engine, claim, provider, &mut claimed.delivery).await {
        Ok(outgoing) if let Some(finder) = provider.adapter.best_effort_lookup() => {
            let since = claimed.delivery.earliest_unknown_call(claim.notification.send_at);
            let earlier_lookups = lookup_count(&claimed.delivery);
            match finder.find_message(&outgoing, &claim.notification, since, earlier_lookups).await {
                None => return Ok(()),
                Some(lookup) => DeliveryEvent::LookedUp(lookup),
            }
        }
        Ok(outgoing) => DeliveryEvent::LookedUp(
            query_provider(engine, &claim.notification, provider, &claimed.delivery, &outgoing)
                .await
                .unwrap_or(ProviderLookup::Inconclusive),
        ),
        Err(event) => event,
    };
    engine.settle_and_update(claimed, event).await?;
    if matches!(claimed.delivery.state, State::Sending { .. }) { Ok(()) } else { Err(NoCall::NothingToSettle) }
}

/// Searches the provider's messages, excluding those of other deliveries. Another intent may have sent the same
/// text to the same address, and mistaking its message for this one would lose this delivery.
async fn query_provider(
    engine: &EngineState,
    notification: &Notification,
    provider: &ConfiguredProvider,
    delivery: &Delivery,
    outgoing: &OutgoingMessage,
) -> Result<ProviderLookup, StoreError> {
    let since = delivery.earliest_unknown_call(notification.send_at);
    let same_address = |provider_ref| deliveries_to_same_address(engine, notification, delivery, provider_ref);
    let excluded_refs = same_address(None).await?.iter().flat_map(provider_refs).cloned().collect();
    let result = provider.adapter.look_up(outgoing, &LookupFilter { since, excluded_refs }).await;
    let ProviderLookup::Found { provider_ref: Some(found_ref) } = &result else { return Ok(result) };
    // Another delivery's first call may be in flight and not have recorded its provider id yet.
    let may_own_message = |other_delivery: &Delivery| {
        provider_refs(other_delivery).any(|provider_ref| provider_ref == found_ref)
            || matches!(other_delivery.state, State::Sending { .. })
                && !other_delivery.maybe_sent
                && other_delivery.lane.provider == delivery.lane.provider
    };
    let deliveries = same_address(Some(found_ref)).await?;
    Ok(if deliveries.iter().filter(|other_delivery| other_delivery.id != delivery.id).any(may_own_message) {
        ProviderLookup::Inconclusive
    } else {
        result
    })
}

/// Returns the owner's most recent deliveries to the same address, and any older one that has `provider_ref`.
async fn deliveries_to_same_address(
    engine: &EngineState,
    notification: &Notification,
    delivery: &Delivery,
    provider_ref: Option<&String>,
) -> Result<Vec<Delivery>, StoreError> {
    let mut query = SearchQuery {
        address_hash: Some(delivery.address_hash.clone()),
        ..SearchQuery::for_owner(Owner::from_notification(notification))
    };
    let mut records = Vec::new();
    loop {
        let page = engine.deps.deliveries.search(query.clone()).await?;
        records.extend(page.records);
        query.after = page.next_cursor;
        if records.len() >= MAX_RECENT_RECORDS && query.provider_ref.is_none() {
            // Older records are too many to read, so search them by `provider_ref`, which is indexed.
            let Some(provider_ref) = provider_ref.filter(|_| query.after.is_some()) else { break };
            query = SearchQuery { provider_ref: Some(provider_ref.clone()), after: None, ..query };
        } else if query.after.is_none() {
            break;
        }
    }
    Ok(records.into_iter().flat_map(|record| record.deliveries).collect())
}

fn lookup_count(delivery: &Delivery) -> usize {
    let entries = delivery.timeline.entries_for_send(delivery.send);
    entries.iter().filter(|entry| matches!(entry.event, TimelineEvent::LookedUp { .. })).count()
}

fn provider_refs(delivery: &Delivery) -> impl Iterator<Item = &String> {
    delivery.reports().map(|report| &report.provider_ref).chain(&delivery.provider_ref)
}
