//! Validation of changes to a topic's subscribers and mutes. [`belfry_core::ports::topics`] describes how topics are
//! stored.

use std::collections::BTreeSet;

use belfry_core::policy::regions::Regions;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::topics::{MAX_SUBSCRIBER_CHANGES, MAX_TOPIC_PAGE_SIZE, SubscriberChanges, TopicStore};
use belfry_service::request::fields::FieldProblem;
use belfry_service::request::json::Node;
use belfry_service::request::object::{Field, RequestObject as _, request};
use belfry_service::request::rules;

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
    // The list is in byte order, so the search can use the topic name minus its last character as the starting cursor.
    let mut after = topic.get(..topic.len().saturating_sub(1)).filter(|prefix| !prefix.is_empty()).map(str::to_owned);
    loop {
        let page = store.list_recipient_topics(owner, recipient, after.as_deref(), MAX_TOPIC_PAGE_SIZE).await?;
        if page.items.iter().any(|item| item.topic == topic) {
            return Ok(true);
        }
        after = page.next_cursor.filter(|cursor| cursor.as_str() < topic);
        if after.is_none() {
            return Ok(false);
        }
    }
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

#[cfg(test)]
mod tests {
    use belfry_service::request::json::parse;

    use super::*;

    #[test]
    fn a_recipient_of_another_region_can_be_removed_but_not_added() {
        let regions = Regions {
            name: Some("us".into()),
            urls: [("eu".to_owned(), "https://eu.example.com".to_owned())].into(),
            recipients: [("eu".to_owned(), vec!["eu-".to_owned()])].into(),
            ..Regions::default()
        };
        let read = |body: &str| read_subscriber_changes(&parse(body.as_bytes()).unwrap(), "acme", &regions);
        let detail = "belongs to region eu; subscribe this recipient at https://eu.example.com";
        assert_eq!(read(r#"{"add": ["ann", "eu-bob"]}"#), Err(vec![FieldProblem::new("/add/1", detail)]));
        assert_eq!(
            read(r#"{"add": ["ann", "ann"], "remove": ["eu-bob"]}"#),
            Ok(SubscriberChanges { add: vec!["ann".into()], remove: vec!["eu-bob".into()] })
        );
    }
}
