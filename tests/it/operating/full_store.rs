//! A full Redis refuses new messages and goes on sending, so it must take whatever stops sending.

use belfry_test_support::redis::RedisServer;
use serde_json::json;
use tokio::runtime::Runtime;

use crate::server::LiveServer;

#[test]
fn everything_that_stops_sending_works_on_a_full_redis() {
    let redis = RedisServer::start_default();
    let mut server = LiveServer::start_with_store(Runtime::new().unwrap(), &redis.store_config(), "");
    let tomorrow = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(24);
    let content = json!({"subject": "Sale", "text": "Buy"});
    let request = |group: &str| {
        json!({"class": "marketing", "to": {"email": "ann@example.com"}, "content": content, "group": group,
            "send_at": tomorrow})
    };
    let [single, grouped] = ["single", "sale"].map(|group| server.send(group, &request(group)));
    let key = server.post("/v1/keys", "key", &json!({"name": "leaked"}));
    let draft = json!({"name": "sale", "notification": {"class": "marketing", "content": content}});
    let broadcast = server.post("/v1/broadcasts", "draft", &draft);

    redis.query::<()>(&["CONFIG", "SET", "maxmemory", "1"]);
    assert_eq!(server.call("POST", "/v1/notifications", Some("new"), Some(&request("new"))).0, 503);
    server.restart("");
    server.post("/v1/pauses", "pause", &json!({"what": "all", "forced": true}));
    server.post(&format!("/v1/notifications/{single}/cancel"), "cancel", &json!({}));
    server.post("/v1/cancellations", "cancel-all", &json!({"filter": {"group": "sale"}, "why": "wrong price"}));
    server.post(&format!("/v1/broadcasts/{}/abort", broadcast["id"].as_str().unwrap()), "abort", &json!({}));
    server.post("/v1/suppressions", "stop", &json!({"channel": "email", "address": "bob@example.com"}));
    server.put("/v1/preferences/cy", &json!({"every": {"email": false}}));
    let (status, body) = server.call("DELETE", &format!("/v1/keys/{}", key["id"].as_str().unwrap()), None, None);
    assert!(status < 300, "{body}");

    for id in [single, grouped] {
        assert_eq!(server.wait_until_terminal(&id)["state"], "cancelled");
    }
    assert_eq!(server.call_with_api_key(key["key"].as_str().unwrap(), "GET", "/v1/notifications", (None, None)).0, 401);
    assert_eq!(server.get("/v1/pauses")["data"].as_array().unwrap().len(), 1);
}
