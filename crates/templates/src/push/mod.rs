//! Converts a push, as written by a caller or a template, to each platform's payload: the APNs body, the FCM message,
//! the web push plaintext, the Expo message. Performs no I/O.
//! The provider adds the device token, collapse key and time to live.

mod apns;
mod badge;
pub(crate) mod check;
mod expo;
mod fcm;
mod merge;
mod web_push;

use belfry_core::message::{PushSettings, PushType, Urgency};
use belfry_domain::ChannelKind;
use serde::{Deserialize, Serialize};

use crate::json::{Json, RawJson};

pub use badge::set_badge;
pub use check::{FIELDS, PushFieldError, check, check_inline};

/// Maximum APNs body size, in bytes of UTF-8 (Apple, "Generating a remote notification").
pub const MAX_APNS_BYTES: usize = 4096;
/// Maximum APNs body size for VoIP pushes.
pub const MAX_VOIP_BYTES: usize = 5120;
/// Maximum size of an FCM message's notification and data, in bytes (Google, "About FCM messages").
pub const MAX_FCM_BYTES: usize = 4096;
/// Maximum web push plaintext size in bytes, which every service must accept (RFC 8291, 4).
pub const MAX_WEB_PUSH_BYTES: usize = 3993;
/// Maximum size of an Expo message's text and data, in bytes (Expo, "Send notifications with the Expo Push Service").
pub const MAX_EXPO_BYTES: usize = 4096;

/// Bytes reserved for the fields added at send time, which let the device tell deliveries apart and report one as seen:
/// `,"belfry":{"id":"dlv_…","seen":"…"}`, or the equivalent two FCM data entries.
const RESERVED_BYTES: usize = 96;

/// Maximum number of JSON values in a push: several times what fits any platform's payload.
pub const MAX_VALUES: usize = 10_000;

/// Whether a push has more than [`MAX_VALUES`] values, and so must not be built in memory.
#[must_use]
pub fn has_too_many_values(push: RawJson<'_>) -> bool {
    fn count_values(json: RawJson<'_>) -> usize {
        1 + json.items().chain(json.members().map(|(_, value)| value)).map(count_values).sum::<usize>()
    }
    push.as_str().len() > MAX_VALUES && count_values(push) > MAX_VALUES
}

/// A push rendered for one platform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlatformPush {
    pub payload: String,
    pub settings: PushSettings,
}

/// The payload exceeds the platform's size limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PushTooLargeError {
    /// The payload's size in bytes, including the reserved bytes.
    pub size_bytes: usize,
    pub limit_bytes: usize,
}

/// The version of the rules that turn a push into payloads. It is stored with a notification, because every attempt
/// must send the same payload, also after an upgrade.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum PushFormat {
    /// For notifications stored without a version. Decides once for all platforms whether a push is visible, and
    /// ignores `apns` on FCM.
    #[default]
    V1,
    /// Decides whether a push is visible separately for each platform, after that platform's overrides are applied.
    V2,
    /// A badge without text shows no notification through FCM. Releases 0.7 and 0.8 stored it as `v4` for some types.
    #[serde(alias = "v4")]
    V3,
}

impl PushFormat {
    /// The version for new notifications.
    pub const CURRENT: Self = Self::V3;

    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Builds the payload for `channel` from a push that has passed [`check`].
///
/// # Errors
/// [`PushTooLargeError`] if it exceeds that platform's limit.
pub fn build_payload(push: &Json, channel: ChannelKind, format: PushFormat) -> Result<PlatformPush, PushTooLargeError> {
    let with_placeholder = badge::with_placeholder(push);
    let has_unread_badge = with_placeholder.is_some();
    // No release before V3 had `badge_from`, so such a push never needs older rules.
    let format = if has_unread_badge { PushFormat::CURRENT } else { format };
    let push = ValidPush { json: with_placeholder.as_ref().unwrap_or(push), format };
    let mut settings = PushSettings { urgency: push.urgency(), push_type: PushType::default(), has_unread_badge };
    let (payload, counted_bytes, limit) = match channel {
        ChannelKind::Fcm => {
            let message = fcm::build_message(&push);
            (message.to_string(), Some(fcm::counted_bytes(&message, format)), MAX_FCM_BYTES)
        }
        ChannelKind::WebPush => {
            let plaintext = web_push::build_plaintext(&push);
            if !web_push::is_displayed(&push, &plaintext) {
                settings.push_type = PushType::Background;
            }
            (plaintext.to_string(), None, MAX_WEB_PUSH_BYTES)
        }
        ChannelKind::Expo => {
            let message = expo::build_message(&push);
            (message.to_string(), Some(expo::counted_bytes(&message)), MAX_EXPO_BYTES)
        }
        // Non-push channels have no payload format of their own, so they fall back to the APNs format.
        _ => {
            let (body, push_type) = apns::build_request(&push);
            settings.push_type = push_type;
            (body.to_string(), None, if push_type == PushType::Voip { MAX_VOIP_BYTES } else { MAX_APNS_BYTES })
        }
    };
    let bytes = counted_bytes.unwrap_or(payload.len()) + RESERVED_BYTES + badge::reserved_bytes(has_unread_badge);
    if bytes > limit {
        return Err(PushTooLargeError { size_bytes: bytes, limit_bytes: limit });
    }
    Ok(PlatformPush { payload, settings })
}

/// A push that has passed [`check`].
struct ValidPush<'a> {
    json: &'a Json,
    format: PushFormat,
}

impl<'a> ValidPush<'a> {
    fn get(&self, name: &str) -> Option<&'a Json> {
        self.json.get(name)
    }

    /// Whether a platform section sets the value at `path`. A `null` removes it instead, but counts as set in V1.
    fn is_override_set(&self, path: &[&str]) -> bool {
        self.json.get_path(path).is_some_and(|value| *value != Json::Null || self.format == PushFormat::V1)
    }

    fn get_str(&self, name: &str) -> Option<&'a str> {
        match self.get(name) {
            Some(Json::Text(text)) => Some(text),
            _ => None,
        }
    }

    fn get_members(&self, name: &str) -> &'a [(String, Json)] {
        match self.get(name) {
            Some(Json::Object(members)) => members,
            _ => &[],
        }
    }

    fn is_silent(&self) -> bool {
        self.get("silent") == Some(&Json::Bool(true))
    }

    /// Whether the push shows or plays anything on some platform.
    fn is_visible(&self) -> bool {
        has_any_member(self.json, &VISIBLE_FIELDS) || VISIBLE_OVERRIDES.iter().any(|path| self.is_override_set(path))
    }

    /// Whether the badge is all that Android would get to show. It can display one only on a notification.
    fn has_only_badge_on_android(&self) -> bool {
        !matches!(self.format, PushFormat::V1 | PushFormat::V2)
            && self.get("badge").is_some()
            && !has_any_member(self.json, &["title", "body", "title_key", "body_key"])
            && !self.is_override_set(&["fcm", "notification"])
            && !self.is_override_set(&["fcm", "android", "notification", "title"])
            && !self.is_override_set(&["fcm", "android", "notification", "body"])
            && !self.is_override_set(&["fcm", "android", "notification", "title_loc_key"])
            && !self.is_override_set(&["fcm", "android", "notification", "body_loc_key"])
    }

    /// Returns the explicit `apns.push_type`. VoIP calls and similar types are urgent, and are not background fetches.
    fn explicit_push_type(&self) -> Option<PushType> {
        let Some(Json::Text(name)) = self.get("apns").and_then(|apns| apns.get("push_type")) else { return None };
        PushType::from_name(name)
    }

    /// Whether the push is a background push on every platform.
    fn is_background(&self) -> bool {
        self.is_background_on_apple(self.is_visible())
    }

    /// Whether an Apple device gets a background push, given whether its payload displays anything.
    fn is_background_on_apple(&self, is_displayed: bool) -> bool {
        let is_inferred_background = self.is_silent() || !is_displayed;
        self.explicit_push_type().map_or(is_inferred_background, |push_type| push_type == PushType::Background)
    }

    fn urgency(&self) -> Urgency {
        // The `fcm` section can set an alert that only iPhones display, which `is_background` does not consider.
        let has_fcm_alert =
            self.format != PushFormat::V1 && self.is_override_set(&["fcm", "apns", "payload", "aps", "alert"]);
        match self.get_str("urgency") {
            Some("low") => Urgency::Low,
            Some("normal") => Urgency::Normal,
            Some("high") if self.format != PushFormat::V1 => Urgency::High,
            Some(_) | None if self.is_background() && !has_fcm_alert => Urgency::Normal,
            Some(_) | None => Urgency::High,
        }
    }
}

/// The overrides that each make a push visible on their platform.
const VISIBLE_OVERRIDES: [&[&str]; 8] = [
    &["apns", "aps", "alert"],
    &["apns", "aps", "badge"],
    &["apns", "aps", "sound"],
    &["fcm", "notification"],
    &["fcm", "android", "notification"],
    &["web_push", "title"],
    &["expo", "title"],
    &["expo", "body"],
];

/// The cross-platform fields that the user sees or hears.
const VISIBLE_FIELDS: [&str; 7] = ["title", "subtitle", "body", "title_key", "body_key", "badge", "sound"];

fn has_any_member(json: &Json, names: &[&str]) -> bool {
    names.iter().any(|name| json.get(name).is_some())
}

/// Builds an object from the members that are present.
fn object_from_members<'a>(members: impl IntoIterator<Item = (&'a str, Option<Json>)>) -> Json {
    Json::Object(members.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect())
}

/// Returns `None` for an empty object.
fn non_empty(json: Json) -> Option<Json> {
    (json != Json::Object(Vec::new())).then_some(json)
}

#[cfg(test)]
mod tests;
