//! Batch requests. Each item is independent and has its own key, exactly as if it had been sent alone, so resending a
//! batch after a crash completes the remaining items.

use belfry_domain::timeline::EntryPoint;
use belfry_request::fields::FieldProblem;
use belfry_request::json::{Node, RawJson, parse_lenient};
use belfry_request::object::{RequestObject as _, request};
use belfry_request::rules;
use belfry_request::schema::{Components, Kind, Object, named_schema};
use futures::{StreamExt as _, stream};

use super::content_check::MAX_CONCURRENT_RENDERS;
use super::plan::{Arrival, idempotency_key_error};
use super::references::References;
use super::request::NewNotification;
use super::stored_recipients::RequestContext;
use super::{Candidate, Intake};

/// Maximum number of items in one batch.
pub const MAX_BATCH_ITEMS: usize = 1000;
/// The JSON member that holds an item's idempotency key.
pub const KEY_MEMBER: &str = "key";

request! {
    /// Up to 1,000 items, each a notification with its own `key`.
    pub struct NewBatch<'a> {
        pub items: Vec<RawJson<'a>> =
            list(MAX_BATCH_ITEMS, raw(Kind::of::<BatchItem>())).required().doc_bounds(1..=MAX_BATCH_ITEMS),
    }
}

named_schema!(impl for BatchItem, "BatchItem", item_schema);

/// Returns the schema of a notification with its own idempotency key.
fn item_schema(components: &mut Components) -> Object {
    let mut object = NewNotification::object_schema(components);
    let description = "The item's idempotency key, equivalent to a single request's `Idempotency-Key`.";
    let key = rules::text(255).required().doc_pattern("^[!-~]+$");
    key.schema.add_to(&mut object, KEY_MEMBER, &[description], components);
    object
}

/// One item, ready to be accepted.
#[derive(Debug)]
pub struct BatchItem {
    /// The key as submitted; empty if missing.
    pub key: String,
    pub reference: Option<Box<str>>,
    pub candidate: Candidate,
}

/// Parses `{"items": [{"key": …, …}]}`. An invalid item becomes a refused candidate, not an error.
///
/// # Errors
/// Problems with the batch as a whole.
pub async fn prepare(
    intake: &dyn Intake,
    context: RequestContext<'_>,
    node: &Node<'_>,
    traceparent: Option<&str>,
) -> Result<Vec<BatchItem>, Vec<FieldProblem>> {
    let items = NewBatch::parse_with(node, |NewBatch { items }, problems| {
        if items.is_empty() && problems.is_empty() {
            problems.add("/items", "must contain at least one item");
        }
        Some(items)
    })?;
    let prepare = |item| prepare_item(intake, context, item, traceparent);
    let preparations: Vec<_> = items.into_iter().map(prepare).collect();
    Ok(stream::iter(preparations).buffered(MAX_CONCURRENT_RENDERS).collect().await)
}

/// Returns what the items name. A batch with too many items counts as empty, since it is refused as a whole.
#[must_use]
pub fn references(batch: RawJson<'_>) -> References {
    let references = References::find(batch_items(batch).take(MAX_BATCH_ITEMS + 1));
    if references.request_count <= MAX_BATCH_ITEMS { references } else { References::default() }
}

fn batch_items(batch: RawJson<'_>) -> impl Iterator<Item = RawJson<'_>> {
    batch.member("items").into_iter().flat_map(RawJson::items)
}

/// Counts the items without validating them. Returns 0 if the body is not a batch or has too many items, since it is
/// then refused as a whole.
#[must_use]
pub fn count_items(body: &[u8]) -> usize {
    let count = parse_lenient(body).map_or(0, |batch| batch_items(batch).take(MAX_BATCH_ITEMS + 1).count());
    if count <= MAX_BATCH_ITEMS { count } else { 0 }
}

async fn prepare_item(
    intake: &dyn Intake,
    context: RequestContext<'_>,
    item: RawJson<'_>,
    traceparent: Option<&str>,
) -> BatchItem {
    // Parse each item separately, so that only a few items' members are held in memory at a time.
    let node = &Node::from(item);
    let key = node.member(KEY_MEMBER).and_then(Node::text).unwrap_or_default().to_owned();
    let arrival = Arrival { key: key.clone(), via: EntryPoint::Batch, traceparent: traceparent.map(str::to_owned) };
    let mut candidate = intake.prepare(context, &arrival, node, Some(KEY_MEMBER)).await;
    if let Some(detail) = idempotency_key_error(&key) {
        candidate.refuse(FieldProblem::new("/key", detail));
    }
    BatchItem { key, reference: node.member("reference").and_then(Node::text).map(Into::into), candidate }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn count_items_handles_escaped_keys_and_is_zero_for_invalid_batches() {
        let count_for =
            |item_count: usize| count_items(format!("{{\"items\":[{}]}}", vec!["{}"; item_count].join(",")).as_bytes());
        assert_eq!([count_for(0), count_for(MAX_BATCH_ITEMS), count_for(MAX_BATCH_ITEMS + 1)], [0, MAX_BATCH_ITEMS, 0]);
        assert_eq!(count_items(br#"{"\u0069tems": [{"n": 1e999, "items": [1, 2]}, "no item"]}"#), 2);
        assert_eq!([count_items(b"{\"items\":[{}"), count_items(b"{\"items\":3}")], [0, 0]);
    }
}
