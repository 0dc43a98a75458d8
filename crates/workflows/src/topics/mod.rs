//! Validation of changes to a topic's subscribers and mutes. [`belfry_core::ports::topics`] describes how topics are
//! stored.

use std::collections::BTreeSet;

use belfry_core::policy::regions::Regions;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::topics::{MAX_SUBSCRIBER_CHANGES, MAX_TOPIC_PAGE_SIZE, SubscriberChanges, TopicStore};
use belfry_core::text::recipient_id::{INVALID_ID_MESSAGE, is_valid_id};
use belfry_service::request::fields::{FieldProblem, ObjectReader, Problems};
use belfry_service::request::json::Node;

/// The members of a request that changes a topic's subscribers.
pub const SUBSCRIBER_CHANGE_MEMBERS: &[&str] = &["add", "remove"];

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
    let mut problems = Problems::default();
    let Some(request) = ObjectReader::open(node, "", SUBSCRIBER_CHANGE_MEMBERS, &mut problems) else {
        return Err(problems.into_sorted());
    };
    if !request.has("add") && !request.has("remove") {
        problems.add("/add", "is required when `remove` is not given");
    }
    let (add, remove) = (read_ids(&request, "add", &mut problems), read_ids(&request, "remove", &mut problems));
    let total_count = add.len() + remove.len();
    if total_count > MAX_SUBSCRIBER_CHANGES {
        let detail =
            format!("must contain at most {MAX_SUBSCRIBER_CHANGES} items together with `add`, got {total_count}");
        problems.add("/remove", detail);
    }
    for (pointer, id) in &add {
        if let Some(home_region) = regions.intent_home(tenant, Some(id)) {
            problems.add(
                pointer,
                format!("belongs to region {}; subscribe this recipient at {}", home_region.region, home_region.url),
            );
        }
    }
    let added_ids: BTreeSet<String> = add.into_iter().map(|(_, id)| id).collect();
    for (pointer, _) in remove.iter().filter(|(_, id)| added_ids.contains(id)) {
        problems.add(pointer, "is also in `add`");
    }
    if !problems.is_empty() {
        return Err(problems.into_sorted());
    }
    let removed_ids: BTreeSet<String> = remove.into_iter().map(|(_, id)| id).collect();
    Ok(SubscriberChanges { add: added_ids.into_iter().collect(), remove: removed_ids.into_iter().collect() })
}

/// Returns the valid recipient ids of a list, each paired with its JSON pointer.
fn read_ids(request: &ObjectReader<'_, '_>, name: &str, problems: &mut Problems) -> Vec<(String, String)> {
    let mut ids = Vec::new();
    for (pointer, item) in request.list(name, MAX_SUBSCRIBER_CHANGES, problems) {
        match item.text() {
            Some(id) if is_valid_id(id) => ids.push((pointer, id.to_owned())),
            Some(_) => problems.add(pointer, INVALID_ID_MESSAGE),
            None => problems.add(pointer, "must be a string"),
        }
    }
    ids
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
