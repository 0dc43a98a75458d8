//! Data of format 0.5 that a request creates. Each function with a `round` stores its data in round 0, and in rounds 1
//! and 2 asserts a behaviour that depends on it.
//!
//! Recorded stores hold the results of round 0, so later rounds must keep using the same names and idempotency keys.

use serde_json::{Value, json};

use crate::api::{Api, PASSWORD, expect_str};
use crate::installation::Installation;
use crate::wait::wait_for;

/// Returns the path of the resource, which is the same for the same key.
pub fn create(api: &Api, path: &str, key: &str, body: Value) -> String {
    format!("{path}/{}", expect_str(&api.with_idempotency_key(key).call(&format!("POST {path}"), body)["id"]))
}

/// Returns a dashboard session that can make changes.
pub fn sign_in(api: &Api, name: &str) -> Api {
    let user = api.with_session(&api.sign_in(&json!({"name": name, "password": PASSWORD})));
    let session = user.get("/admin/api/session");
    user.with_header("belfry-csrf", expect_str(&session["user"]["csrf"])).with_header("belfry-why", "setup")
}

/// Sends a notification's first delivery again, and returns that delivery once it has been accepted.
fn send_again(api: &Api, path: &str, after_send: usize) -> Value {
    let id = api.wait_for_value(path, "/state", "accepted")["deliveries"][0]["id"].take();
    let route = format!("POST /v1/deliveries/{}/send-again", expect_str(&id));
    api.with_idempotency_key(&format!("{path}/{after_send}")).call(&route, json!({"after_send": after_send}));
    api.wait_for_value(path, "/deliveries/0/state", "accepted")["deliveries"][0].take()
}

/// Defines the template and the workflows that the rounds use.
pub fn define_workflows(api: &Api) {
    api.publish_template("plain", "Hello");
    api.call(
        "PUT /v1/workflows/note",
        json!({"class": "receipt", "steps": [{"name": "mail", "send": {"template": "plain"}}]}),
    );
    let steps = json!([{"name": "pay", "wait_for": {"event": "paid", "timeout": "1d"}},
        {"name": "later", "delay": "1d"}, {"name": "mail", "send": {"template": "plain"}}]);
    api.call("PUT /v1/workflows/order", json!({"class": "receipt", "steps": steps}));
}

/// Round 0 cancels, which supersedes each round's trigger. The earlier triggers are read again, with their labels.
pub fn sequence(api: &Api, round: usize) {
    if round == 0 {
        api.call("POST /v1/workflows/order/cancel", json!({"cancel_key": "paid", "sequence": 9}));
    }
    for number in 0..=round {
        let request = json!({"to": {"recipients": ["zelda"]}, "cancel_key": "paid", "replace": true, "sequence": number,
            "reference": "zelda-invoice", "metadata": {"name": "zelda"}, "cc": ["zelda.books@example.com"]});
        let api = api.with_idempotency_key(&format!("sequence-{number}"));
        assert_eq!(api.call("POST /v1/workflows/order/trigger", request)["superseded"], true, "round {round}");
    }
}

/// Round 0 fills an inbox from the sequences 0 to 3, and each round withdraws one more of them.
pub fn message_sequence(api: &Api, round: usize) {
    if round == 0 {
        let meta = "description = 'A bell'\nchannels = ['inbox']\nlocale = 'en'\n";
        let files = json!({"meta.toml": meta, "push.json": r#"{"title": "Hello"}"#});
        let saved = api.call("PUT /v1/templates/bell", json!({"files": files}));
        api.call("POST /v1/templates/bell/publish", json!({"version": saved["version"]}));
        let steps = json!([{"name": "bell", "send": {"template": "bell", "channels": ["inbox"]}}]);
        api.call("PUT /v1/workflows/bell", json!({"class": "receipt", "steps": steps}));
        for number in 0..4 {
            let request =
                json!({"to": {"recipients": ["yuri"]}, "cancel_key": "k", "replace": true, "sequence": number});
            api.with_idempotency_key(&format!("bell-{number}")).call("POST /v1/workflows/bell/trigger", request);
            api.wait_for_value("/v1/inbox/yuri", "/unread", number + 1);
        }
    }
    let withdrawal = json!({"workflow": "bell", "cancel_key": "k", "sequence": round});
    api.with_idempotency_key(&format!("withdrawal-{round}")).call("POST /v1/withdrawals", withdrawal);
    assert_eq!(api.get("/v1/inbox/yuri")["unread"], 3 - round, "round {round}");
}

/// Also resumes it, if a restore has paused it since it was prepared.
fn run_prepared_broadcast(api: &Api, path: &str) -> Value {
    api.call(&format!("POST {path}/start"), Value::Null);
    wait_for("the broadcast to be done", || {
        let broadcast = api.get(path);
        if broadcast["state"] == "paused" && broadcast["why"] == "restored" {
            api.call(&format!("POST {path}/resume"), Value::Null);
        }
        if broadcast["state"] == "done" { Ok(broadcast) } else { Err(broadcast["state"].to_string()) }
    })
}

/// Round 0 prepares a broadcast for each round, and then gives its recipient's id to someone else.
pub fn deletion_note(api: &Api, round: usize) {
    let request =
        json!({"name": "news", "notification": {"class": "receipt", "content": {"subject": "Hi", "text": "Hi"}}});
    let paths = ["news-0", "news-1", "news-2"].map(|key| create(api, "/v1/broadcasts", key, request.clone()));
    if round == 0 {
        api.call("PUT /v1/recipients/reused", json!({"email": "first@example.com"}));
        for path in &paths {
            api.call(&format!("PUT {path}/audience"), json!([{"id": "reused", "recipient": "reused"}]));
        }
        api.call("DELETE /v1/recipients/reused", Value::Null);
        api.call("PUT /v1/recipients/reused", json!({"email": "second@example.com"}));
    }
    let broadcast = run_prepared_broadcast(api, &paths[round]);
    assert_eq!(broadcast["progress"]["refused"], 1, "round {round}: {broadcast}");
}

/// Round 0 prepares a broadcast for each round, which takes its brand from its topic.
pub fn audience_brand(api: &Api, round: usize) {
    let request =
        json!({"name": "studio", "notification": {"class": "receipt", "content": {"subject": "Hi", "text": "Hi"}}});
    let paths = ["studio-0", "studio-1", "studio-2"].map(|key| create(api, "/v1/broadcasts", key, request.clone()));
    if round == 0 {
        api.call("PUT /v1/brands/studio", json!({"name": "Studio", "workspace": true}));
        api.call("PUT /v1/topics/studio-news", json!({"brand": "studio"}));
        api.call("PUT /v1/recipients/reader", json!({"email": "reader@example.com"}));
        api.call("POST /v1/topics/studio-news/subscribers", json!({"add": ["reader"]}));
        for path in &paths {
            api.call(&format!("PUT {path}/audience"), json!({"recipients": {"topic": "studio-news"}}));
        }
    }
    // Only a `ready` broadcast shows its upload.
    let prepared = api.get(&paths[round]);
    let shows_topic = prepared["audience"]["recipients"] == json!({"topic": "studio-news"});
    assert!(shows_topic || (round == 2 && prepared["why"] == "restored"), "round {round}: {prepared}");
    let broadcast = run_prepared_broadcast(api, &paths[round]);
    let found = api.get(&format!("/v1/notifications?brand=studio&group={}", expect_str(&broadcast["id"])));
    assert_eq!(found["data"].as_array().unwrap().len(), 1, "round {round}: {broadcast}");
}

/// Round 0 deletes a workflow that has a run, which a label alone must still find.
pub fn deleted_workflow(api: &Api, round: usize) {
    if round == 0 {
        let steps = json!([{"name": "later", "delay": "1d"}, {"name": "mail", "send": {"template": "plain"}}]);
        api.call("PUT /v1/workflows/retired", json!({"class": "receipt", "steps": steps}));
        let request = json!({"to": {"recipients": ["reader"]}, "group": "retired"});
        api.with_idempotency_key("retired").call("POST /v1/workflows/retired/trigger", request);
        api.call("DELETE /v1/workflows/retired", Value::Null);
    }
    let request = json!({"filter": {"group": "retired"}, "runs": true, "dry_run": true, "why": "Retired"});
    let api = api.with_idempotency_key(&format!("retired-{round}"));
    assert_eq!(api.call("POST /v1/cancellations", request)["runs_cancelled"], 1, "round {round}");
}

/// Round 0 has an admin for each round invite someone. Each round removes one of those admins.
pub fn inviter(api: &Api, round: usize) {
    let admin = sign_in(api, "admin");
    if round == 0 {
        for number in 0..3 {
            let name = format!("host{number}");
            admin.call("POST /admin/api/users", json!({"name": name, "role": "admin", "password": PASSWORD}));
            let invitee = json!({"name": format!("guest{number}"), "role": "viewer"});
            sign_in(api, &name).call("POST /admin/api/invitations", invitee);
        }
    }
    let is_invited = || admin.get("/admin/api/users")[format!("guest{round}")].is_object();
    assert!(is_invited(), "round {round}");
    admin.call("POST /admin/api/users", json!({"name": format!("host{round}"), "role": "none"}));
    assert!(!is_invited(), "round {round}");
}

/// Each round renders the stored message again. Earlier rules would round its amount.
pub fn rendering_rules(api: &Api, round: usize) {
    if round == 0 {
        api.publish_template("amount", "{{ 1234.5|currency('JPY') }}");
    }
    let request = json!({"class": "receipt", "to": {"email": "payer@example.com"}, "template": "amount"});
    send_again(api, &create(api, "/v1/notifications", "amount", request), round + 1);
    for message in api.wait_for_messages("payer@example.com", 1) {
        assert!(message.to_string().contains("1,234.5"), "round {round}: {message}");
    }
}

pub fn configure_provider_test(installation: &Installation) {
    installation.append_config("[settings]\neditable = true\n[providers.spare]\nkind = 'outbox'");
    installation.append_config("[classes.transactional]\nexpiry = '120s'");
}

/// Round 0 stores a provider's test and, for each round, a caller's message with the same group, class and expiry. It
/// then changes their route, which only the caller's messages follow.
pub fn provider_test(api: &Api, round: usize) {
    let to = json!({"email": "tester@example.com"});
    let test = api.with_idempotency_key("test").call("POST /v1/settings/providers/mail/test", json!({"to": to}));
    let request = json!({"class": "transactional", "to": to, "group": "belfry:provider-test",
        "content": {"subject": "Hi", "text": "Hi"}});
    let paths = ["group-0", "group-1", "group-2"].map(|key| create(api, "/v1/notifications", key, request.clone()));
    if round == 0 {
        for path in &paths {
            assert_eq!(api.wait_for_value(path, "/state", "accepted")["deliveries"][0]["provider"], "mail");
        }
        let routes = json!([{"classes": ["transactional"], "providers": ["spare"]}]);
        api.call("PUT /v1/settings/channels/email", json!({"routes": routes}));
    }
    let test_path = format!("/v1/notifications/{}", expect_str(&test["id"]));
    assert_eq!(send_again(api, &test_path, round + 1)["provider"], "mail", "round {round}");
    assert_eq!(send_again(api, &paths[round], 1)["provider"], "spare", "round {round}");
}
