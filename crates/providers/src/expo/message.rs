//! Builds the body of a send request: the rendered message plus the values that are only known at send time. Values set
//! by the caller are preserved.

use std::time::Duration;

use belfry_core::message::{OutgoingMessage, RenderedContent, Urgency};
use belfry_domain::UnixMs;
use serde_json::{Map, Value, json};

/// Maximum time for which FCM stores a message.
const MAX_TTL: Duration = Duration::from_secs(28 * 24 * 3600);

/// Returns a JSON array with one message, or `None` if the content is not an Expo message.
pub(super) fn build_body(outgoing: &OutgoingMessage, now: UnixMs) -> Option<String> {
    let RenderedContent::Push { payload, settings } = &outgoing.message else { return None };
    let mut message: Map<String, Value> = serde_json::from_str(payload).ok()?;
    message.insert("to".to_owned(), json!(outgoing.address.0));
    let mut metadata = json!({"id": outgoing.delivery});
    if let Some(seen_token) = &outgoing.seen_token {
        metadata["seen"] = json!(seen_token);
    }
    message.entry("data").or_insert(json!({})).as_object_mut()?.insert("belfry".to_owned(), metadata);
    // Added here, because the rendered payload of an accepted notification must stay the same across versions.
    if let Some(thread) = message["data"].get("thread").filter(|thread| thread.is_string()).cloned() {
        message.entry("threadId").or_insert(thread);
    }
    message.entry("priority").or_insert(json!(if settings.urgency == Urgency::High { "high" } else { "normal" }));
    if !message.contains_key("expiration") {
        message.entry("ttl").or_insert(json!(outgoing.expires_at.since(now).min(MAX_TTL).as_secs()));
    }
    let collapse_id = json!(outgoing.collapse_id().to_string());
    // Expo also passes `collapseId` on as FCM's `collapse_key`, and FCM keeps only four collapse keys for an offline
    // device. A unique key on every message would lose messages, so it is set only if the caller asked for collapsing.
    if outgoing.collapse_key.is_some() {
        message.entry("collapseId").or_insert(collapse_id.clone());
    }
    message.entry("tag").or_insert(collapse_id);
    Some(json!([message]).to_string())
}
