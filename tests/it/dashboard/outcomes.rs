//! Tests that sent messages and provider receipts appear in the dashboard's overview and funnels.

use std::time::Duration;

use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::session::Session;
use crate::reset::App;
use crate::server::on_both_stores;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the name of each group, with the totals of `stages`.
fn totals(groups: &Value, stages: [&str; 3]) -> Value {
    let row = |group: &Value| json!([group["name"], stages.map(|stage| &group["totals"][stage])]);
    groups.as_array().unwrap().iter().map(row).collect()
}

fn wait_for_totals(read: impl Fn() -> Value, stages: [&str; 3], expected: &Value) {
    wait_until(&format!("the counts are {expected}"), TIMEOUT, || (totals(&read(), stages) == *expected).then_some(()));
}

#[test]
fn counts_are_exact_by_environment_and_inbox_messages_are_delivered() {
    on_both_stores("[channels.inbox]\nproviders = ['bell']\n[providers.bell]\nkind = 'inbox'", |app| {
        let session = Session::sign_in(app);
        let test_app = App::new(app, "default", "test");
        for outcome in ["delivered", "bounced"] {
            let to = json!({"email": format!("ann+sim-{outcome}@example.com")});
            let request = json!({"class": "receipt", "to": to, "template": "order_shipped", "data": {"order": 7}});
            test_app.call("POST", "/v1/notifications", outcome, Some(&request));
        }
        let step = json!({"name": "bell", "send": {"channels": ["inbox"], "template": "welcome"}});
        app.put("/v1/workflows/tour", &json!({"class": "transactional", "steps": [step]}));
        for number in 0..47 {
            app.post("/v1/workflows/tour/trigger", &number.to_string(), &json!({"to": {"recipients": ["ann"]}}));
        }
        for (owner, expected) in
            [("default/live", json!([["inbox", [47, 47, 0]]])), ("default/test", json!([["email", [2, 1, 1]]]))]
        {
            let channels = || session.call("GET", "outcomes/1h", owner)["channels"].take();
            wait_for_totals(channels, ["sent", "delivered", "bounced"], &expected);
        }
        wait_until("only the test key's requests are counted as test traffic", TIMEOUT, || {
            let steps = session.get("history/60")["steps"].take();
            let sum = |name| steps.as_array().unwrap().iter().filter_map(|step| step[name].as_u64()).sum::<u64>();
            let counters = ["in/receipt", "test_in/receipt", "in/transactional", "test_in/transactional"];
            (counters.map(sum) == [2, 2, 47, 0]).then_some(())
        });
        let inbox = app.get("/v1/inbox/ann?limit=50");
        let ids = Vec::from_iter(inbox["data"].as_array().unwrap().iter().map(|message| &message["id"]));
        for state in ["read", "unread", "read"] {
            app.put("/v1/inbox/ann/state", &json!({"ids": ids, "state": state}));
        }
        let stages = ["sent", "delivered", "read"];
        for (query, groups, name) in [
            ("workflow=tour", "steps", "bell"),
            ("range=90d&template=welcome", "workflows", "tour"),
            ("range=24h", "templates", "welcome"),
        ] {
            let read = || app.get(&format!("/v1/engagement?{query}"))[groups].take();
            wait_for_totals(read, stages, &json!([[name, [47, 47, 47]]]));
        }
        let templates = app.get("/v1/engagement")["templates"].take();
        assert_eq!(totals(&templates, ["sent", "emails", "readable"]), json!([["welcome", [47, 0, 47]]]));
        assert_eq!(app.get("/v1/engagement?workflow=tour&step=other")["totals"]["sent"], 0);
        assert_eq!(app.call("GET", "/v1/engagement?range=1h", None, None).0, 400);
        let test_templates = || test_app.call("GET", "/v1/engagement", "-", None)["templates"].take();
        wait_for_totals(test_templates, stages, &json!([["order_shipped", [2, 1, 0]]]));
        test_app.call("POST", "/v1/test/reset", "", None);
        assert_eq!(test_templates(), json!([]));
    });
}
