//! `collapse` with `version`, which is checked before every call.

use serde_json::json;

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
fn a_redrive_does_not_send_an_older_version() {
    let config = "[outbox]\nfallback = true\nfault_injection = true\n[classes.receipt]\nresend_limit = 0\nretry.max_attempts = 1\n";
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
