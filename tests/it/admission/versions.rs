//! `collapse` with `version`, which is checked before every call.

use serde_json::json;
use tokio::runtime::Runtime;

use super::while_paused;
use crate::server::{LiveServer, on_both_stores};

fn send(server: &LiveServer, brand: &str, collapse: &str, version: u8) -> String {
    let request = json!({"class": "receipt", "to": {"email": "ann@example.com"}, "brand": brand, "collapse": collapse,
        "version": version, "content": {"subject": "Status", "text": "It has changed."}});
    server.send(&format!("{brand}/{collapse}/{version}"), &request)
}

fn final_state(server: &LiveServer, id: &str) -> String {
    server.wait_until_terminal(id)["deliveries"][0]["state"].as_str().unwrap().to_owned()
}

#[test]
fn versions_are_compared_within_a_workspace() {
    on_both_stores("", |server| {
        for brand in ["north", "south"] {
            server.put(&format!("/v1/brands/{brand}"), &json!({"name": brand, "workspace": true}));
        }
        let ids = while_paused(server, || {
            [("north", 1), ("south", 1), ("north", 2)].map(|(brand, version)| send(server, brand, "issue-7", version))
        });
        assert_eq!(ids.map(|id| final_state(server, &id)), ["superseded", "accepted", "accepted"]);
    });
}

#[test]
fn versions_from_before_and_after_format_0_5_supersede_each_other() {
    let store = "store.sqlite.path = '{dir}/belfry.db'\n";
    let mut old =
        LiveServer::start_with_store(Runtime::new().unwrap(), &format!("{store}store.keep_rollback = true\n"), "");
    old.put("/v1/brands/north", &json!({"name": "North"}));
    let pause = old.post("/v1/pauses", "pause", &json!({"what": "all"}));
    let before = [send(&old, "north", "a", 1), send(&old, "north", "b", 2)];
    old.stop();

    let same_store = store.replace("{dir}", &old.dir.path().to_string_lossy());
    let server = LiveServer::start_with_store(Runtime::new().unwrap(), &same_store, "");
    server.post("/v1/store/upgrade", "upgrade", &json!({}));
    let after = [send(&server, "north", "a", 2), send(&server, "north", "b", 1)];
    server.call_with_retries("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()), None, None);
    assert_eq!(before.map(|id| final_state(&server, &id)), ["superseded", "accepted"]);
    assert_eq!(after.map(|id| final_state(&server, &id)), ["accepted", "superseded"]);
}

#[test]
fn a_redrive_does_not_send_an_older_version() {
    let config = "[outbox]\nfault_injection = true\n[classes.receipt]\nresend_limit = 0\nretry.max_attempts = 1\n";
    on_both_stores(config, |server| {
        server.put("/v1/brands/north", &json!({"name": "North"}));
        for failure in ["fail_next", "time_out_after_accept"] {
            server.put("/v1/outbox/misbehaviour", &json!({failure: 1}));
            let older = send(server, "north", failure, 1);
            let delivery = server.wait_until_terminal(&older)["deliveries"][0].take();
            assert_eq!(delivery["state"], "parked", "{failure}");
            assert_eq!(final_state(server, &send(server, "north", failure, 2)), "accepted");
            let path = format!("/v1/deliveries/{}/redrive", delivery["id"].as_str().unwrap());
            server.post(&path, "redrive", &json!({"after_send": 1}));
            let redriven = server.wait_until_terminal(&older)["deliveries"][0].take();
            assert_eq!(redriven["state"], "superseded", "{failure}");
            assert_eq!(redriven["may_have_arrived"] == true, failure == "time_out_after_accept");
        }
    });
}
