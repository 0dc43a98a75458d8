//! Builds the payload that a service worker receives: the push as written, with its `web_push` section merged over it.

use super::ValidPush;
use super::merge::merge;
use crate::json::Json;

/// Fields left out of the payload: send settings and platform-specific sections.
const EXCLUDED_FIELDS: [&str; 5] = ["apns", "fcm", "web_push", "expo", "urgency"];

/// The fields for which Belfry's service worker displays a notification.
const TEXT_FIELDS: [&str; 5] = ["title", "subtitle", "body", "title_key", "body_key"];

/// Whether a browser displays the push. A `web_push` section may be meant for the site's own service worker.
pub fn is_displayed(push: &ValidPush<'_>, plaintext: &Json) -> bool {
    let has_text = |name: &&str| matches!(plaintext.get(name), Some(Json::Text(text)) if !text.is_empty());
    let has_section = push.get_members("web_push").iter().any(|(_, value)| *value != Json::Null);
    TEXT_FIELDS.iter().any(has_text) || has_section && !push.is_silent()
}

pub fn build_plaintext(push: &ValidPush<'_>) -> Json {
    let Json::Object(members) = push.json else { return Json::Object(Vec::new()) };
    let base =
        Json::Object(members.iter().filter(|(name, _)| !EXCLUDED_FIELDS.contains(&name.as_str())).cloned().collect());
    match push.get("web_push") {
        Some(overrides) => merge(base, overrides),
        None => base,
    }
}
