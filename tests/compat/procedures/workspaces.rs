//! Categories, workspace settings and a recipient's own quiet hours, across a key rotation, a restore and a night.

use serde_json::json;

use super::{NEW_KEY, OLD_KEY, open, set_keys};
use crate::installation::Store;

fn run(store: Store) {
    let mut installation = open(store);
    let api = installation.start("2026-01-15T20:00:00Z");
    api.call("PUT /v1/categories/mentions", json!({"class": "marketing", "titles": {"en": "Mentions"}}));
    api.call("PUT /v1/brands/north", json!({"name": "North", "workspace": true}));
    let send = |name: &str| {
        // It is 05:00 in Tokyo, so these hours end at 22:00 UTC.
        let hours = json!({"quiet_hours": {"start": "22:00", "end": "07:00"}});
        api.call(&format!("PUT /v1/preferences/{name}?brand=north"), hours);
        let to = json!({"recipient": name, "email": format!("{name}@example.com"), "time_zone": "Asia/Tokyo"});
        let content = json!({"subject": "Hello", "text": "Hello"});
        let request = json!({"category": "mentions", "brand": "north", "to": to, "content": content});
        let response = api.with_idempotency_key(name).call("POST /v1/notifications", request);
        let path = format!("/v1/notifications/{}", response["id"].as_str().unwrap());
        api.wait_for_value(&path, "/deliveries/0/due_at", "2026-01-15T22:00:00.000Z");
        path
    };
    let [sleeper, riser] = ["sleeper", "riser"].map(send);
    api.call("PATCH /v1/preferences/riser?brand=north", json!({"quiet_hours": null}));
    installation.stop();

    set_keys(&installation, &[NEW_KEY, OLD_KEY]);
    let api = installation.start("2026-01-15T20:10:00Z");
    api.wait_for_value(&riser, "/state", "accepted");
    api.wait_for_value(&sleeper, "/state", "deferred");
    let change = json!({"quiet_hours": {"start": "22:00", "end": "05:30"}});
    let preferences = api.call("PATCH /v1/preferences/sleeper?brand=north", change);
    installation.run("store reencrypt", &[0]);
    installation.stop();

    // The message's original expiry has passed.
    set_keys(&installation, &[NEW_KEY]);
    let api = installation.start_with("2026-01-17T21:00:00Z", "--after-restore");
    assert_eq!(api.get("/v1/preferences/sleeper?brand=north"), preferences);
    installation.run("restored release --yes", &[0]);
    api.wait_for_value(&sleeper, "/state", "accepted");
}

#[test]
fn on_sqlite() {
    run(Store::Sqlite);
}

#[test]
fn on_redis() {
    run(Store::Redis);
}
