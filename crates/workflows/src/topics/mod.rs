//! Validation of changes to a topic's subscribers and mutes. [`belfry_core::ports::topics`] describes how topics are
//! stored.

use std::collections::BTreeSet;

use belfry_core::policy::regions::Regions;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::topics::{
    MAX_SUBSCRIBER_CHANGES, MAX_TOPIC_PAGE_SIZE, RecipientTopic, SubscriberChanges, TopicStore,
};
use belfry_request::fields::FieldProblem;
use belfry_request::json::Node;
use belfry_request::object::{Field, RequestObject as _, request};
use belfry_request::rules;

request! {
    /// Recipient IDs to subscribe and to unsubscribe, at most 1,000 in total. Requires at least one of the two lists, and
    /// no ID can be in both.
    pub struct SubscriberChangesRequest as SubscriberChanges {
        /// The recipients to subscribe. They do not have to be stored yet.
        pub add: Field<Vec<Option<String>>> = sparse_list(MAX_SUBSCRIBER_CHANGES, string(parse_id)),
        /// The recipients to unsubscribe.
        pub remove: Field<Vec<Option<String>>> = sparse_list(MAX_SUBSCRIBER_CHANGES, string(parse_id)),
    }
}

/// Whether the recipient subscribes to the topic or has muted it.
///
/// # Errors
/// [`StoreError`] if the recipient's topics cannot be read.
pub async fn has_topic(
    store: &dyn TopicStore,
    owner: &Owner,
    recipient: &str,
    topic: &str,
) -> Result<bool, StoreError> {
    Ok(!find_topics(store, owner, recipient, [topic].into()).await?.is_empty())
}

/// Returns those of the recipient's topics that have one of these names.
pub(crate) async fn find_topics(
    store: &dyn TopicStore,
    owner: &Owner,
    recipient: &str,
    mut names: BTreeSet<&str>,
) -> Result<Vec<RecipientTopic>, StoreError> {
    let mut found = Vec::new();
    let mut cursor = None::<String>;
    while let Some(name) = names.first() {
        // The list is in byte order, so the search can skip to the next name minus its last character.
        let prefix = name.get(..name.len().saturating_sub(1)).filter(|prefix| !prefix.is_empty());
        let after = prefix.max(cursor.as_deref());
        let page = store.list_recipient_topics(owner, recipient, after, MAX_TOPIC_PAGE_SIZE).await?;
        found.extend(page.items.into_iter().filter(|item| names.contains(item.topic.as_str())));
        cursor = page.next_cursor;
        names.retain(|name| cursor.as_deref().is_some_and(|cursor| cursor < *name));
    }
    Ok(found)
}

/// Parses a request that changes a topic's subscribers. An id that is repeated within a list counts once.
///
/// A recipient of another region cannot be added, because their erasure is handled there and would miss the
/// subscription. They can be removed, so that a topic can be cleaned up after the regions change.
///
/// # Errors
/// Every invalid field.
pub fn read_subscriber_changes(
    node: &Node<'_>,
    tenant: &str,
    regions: &Regions,
) -> Result<SubscriberChanges, Vec<FieldProblem>> {
    SubscriberChangesRequest::parse_with(node, |mut request, problems| {
        if !request.add.is_present() && !request.remove.is_present() {
            problems.add("/add", "is required when `remove` is not given");
        }
        let add = Vec::from_iter(rules::valid_items(request.add.take(problems).unwrap_or_default()));
        let remove = Vec::from_iter(rules::valid_items(request.remove.take(problems).unwrap_or_default()));
        let total_count = add.len() + remove.len();
        if total_count > MAX_SUBSCRIBER_CHANGES {
            let detail =
                format!("must contain at most {MAX_SUBSCRIBER_CHANGES} items together with `add`, got {total_count}");
            problems.add("/remove", detail);
        }
        for (index, id) in &add {
            if let Some(home) = regions.intent_home(tenant, Some(id)) {
                let detail = format!("belongs to region {}; subscribe this recipient at {}", home.region, home.url);
                problems.add(format!("/add/{index}"), detail);
            }
        }
        let added_ids: BTreeSet<String> = add.into_iter().map(|(_, id)| id).collect();
        for (index, _) in remove.iter().filter(|(_, id)| added_ids.contains(id)) {
            problems.add(format!("/remove/{index}"), "is also in `add`");
        }
        let removed_ids: BTreeSet<String> = remove.into_iter().map(|(_, id)| id).collect();
        Some(SubscriberChanges { add: added_ids.into_iter().collect(), remove: removed_ids.into_iter().collect() })
    })
}
