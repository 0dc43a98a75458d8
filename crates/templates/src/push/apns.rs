//! Builds the body of an APNs request: `aps` for Apple, and alongside it the fields for the app.

use belfry_core::message::PushType;

use super::merge::{merge, remove_if_empty};
use super::{PushFormat, ValidPush, has_any_member, non_empty, object_from_members};
use crate::json::Json;

/// The field of `apns` that is sent as a header, not in the body.
const HEADER_FIELD: &str = "push_type";

/// Builds the body, and returns it with the value of its `apns-push-type` header.
pub fn build_request(push: &ValidPush<'_>) -> (Json, PushType) {
    let body = build_body(push, false);
    let is_background = match push.format {
        PushFormat::V1 => push.is_background(),
        PushFormat::V2 | PushFormat::V3 => push.is_background_on_apple(body.get("aps").is_some_and(is_displayed)),
    };
    if is_background {
        (build_body(push, true), PushType::Background)
    } else {
        (body, push.explicit_push_type().unwrap_or(PushType::Alert))
    }
}

/// Whether an `aps` dictionary shows or plays anything.
pub fn is_displayed(aps: &Json) -> bool {
    has_any_member(aps, &["alert", "badge", "sound"])
}

/// Returns the part of the `apns` section that applies to the body.
pub fn body_overrides(push: &ValidPush<'_>) -> Json {
    Json::Object(push.get_members("apns").iter().filter(|(name, _)| name != HEADER_FIELD).cloned().collect())
}

fn build_body(push: &ValidPush<'_>, is_background: bool) -> Json {
    let mut members = vec![("aps".to_owned(), build_aps(push, is_background))];
    members.extend(push.get_members("data").iter().cloned());
    for name in ["link", "image", "actions"] {
        members.extend(push.get(name).map(|value| (name.to_owned(), value.clone())));
    }
    let mut body = merge(Json::Object(members), &body_overrides(push));
    if push.format != PushFormat::V1 {
        remove_if_empty(&mut body, &["aps", "alert"]);
    }
    body
}

/// Builds the `aps` dictionary. Also used for messages that reach an iPhone through FCM.
pub fn build_aps(push: &ValidPush<'_>, is_background: bool) -> Json {
    let get = |name: &str| push.get(name).cloned();
    let alert = object_from_members([
        ("title", get("title")),
        ("subtitle", get("subtitle")),
        ("body", get("body")),
        ("title-loc-key", get("title_key")),
        ("title-loc-args", get("title_args")),
        ("loc-key", get("body_key")),
        ("loc-args", get("body_args")),
    ]);
    let flag = |enabled: bool| enabled.then(|| Json::Number("1".into()));
    object_from_members([
        ("alert", non_empty(alert)),
        ("badge", get("badge")),
        ("sound", get("sound")),
        ("category", get("category")),
        ("thread-id", get("thread")),
        // The app's notification service extension fetches and shows the image, and it runs only if this flag is set.
        ("mutable-content", flag(push.get("image").is_some())),
        ("content-available", flag(is_background)),
    ])
}
