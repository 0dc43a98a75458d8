//! Finds what version 0.4 cannot read in a stored provider. It would stop using that provider.

use belfry_admin::settings::Values;
use serde_json::Value;

/// As JSON pointers.
const NEWER_KEYS: [&str; 11] = [
    "/api_key_sid",
    "/api_key_secret",
    "/stop_keywords",
    "/start_keywords",
    "/validity",
    "/errors/fallback_pointer",
    "/errors/unconfirmed",
    "/receipts/errors/fallback_pointer",
    "/receipts/errors/unconfirmed",
    "/receipts/to_pointer",
    "/receipts/from_pointer",
];
const NEWER_PLACEHOLDERS: [&str; 3] = ["{validity_seconds}", "{validity_ms}", "{expires_at}"];

/// Returns a key or placeholder of a provider that needs store format 0.5.
pub(super) fn find_newer_key(values: &Values) -> Option<String> {
    let provider = Value::Object(values.clone());
    let body = provider["body"].to_string();
    let key = NEWER_KEYS.into_iter().find(|pointer| provider.pointer(pointer).is_some());
    key.map(|pointer| pointer[1..].replace('/', "."))
        .or_else(|| NEWER_PLACEHOLDERS.into_iter().find(|name| body.contains(name)).map(str::to_owned))
}
