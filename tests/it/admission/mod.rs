//! Admission (which messages may be sent, and when), tested through the API of a complete server.

mod blocks;
mod caps;
mod digests;
mod new_address;
mod pauses;
mod preferences;
mod quiet_hours;
mod removals;
mod versions;
mod workflows;

use serde_json::json;

use crate::server::LiveServer;

/// Holds every message until `action` has run.
pub fn while_paused<T>(server: &LiveServer, action: impl FnOnce() -> T) -> T {
    let (_, pause) =
        server.call_with_retries("POST", "/v1/pauses", None, Some(&json!({"what": "all", "forced": true})));
    let result = action();
    let path = format!("/v1/pauses/{}", pause["id"].as_str().unwrap());
    assert!(server.call_with_retries("DELETE", &path, None, None).0 < 300);
    result
}
