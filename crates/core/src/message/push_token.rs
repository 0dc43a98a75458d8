//! Identifies push tokens and web push subscriptions.

use belfry_domain::{ChannelKind, sha256};
use serde::Deserialize;

use super::Address;

/// Returns the hex SHA-256 of a token (of the endpoint, for a web push subscription), by which callers find it in their
/// own records. Tokens are long and random, so the hash is safe to show to anyone with read access.
#[must_use]
pub fn token_sha256(channel: ChannelKind, token: &Address) -> String {
    let hashed_text = match channel {
        ChannelKind::WebPush => subscription_endpoint(&token.0).unwrap_or_else(|| token.0.clone()),
        _ => token.0.clone(),
    };
    belfry_domain::hex(&sha256(hashed_text))
}

/// Returns a web push subscription's endpoint URL, or `None` if the text is not a subscription.
pub(crate) fn subscription_endpoint(subscription: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct Endpoint {
        endpoint: String,
    }
    serde_json::from_str::<Endpoint>(subscription).ok().map(|parsed| parsed.endpoint)
}

/// Whether the text has a form that Expo's server SDK accepts as a push token.
#[must_use]
pub fn is_expo_token(token: &str) -> bool {
    let bracketed_id = ["ExponentPushToken[", "ExpoPushToken["]
        .into_iter()
        .find_map(|prefix| token.strip_prefix(prefix)?.strip_suffix(']'));
    match bracketed_id {
        Some(id) => !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_graphic()),
        None => {
            token.split('-').map(str::len).eq([8, 4, 4, 4, 12])
                && token.bytes().all(|byte| byte == b'-' || byte.is_ascii_alphanumeric())
        }
    }
}
