//! Messages that name only an address: whose opt-outs stop them, where they are listed, and how support stops them.

use belfry_admin::users::Role;
use belfry_core::ports::api_keys::KeyPermission;
use reqwest::Method;
use serde_json::{Value, json};

use crate::json_variants::stored_inputs;
use crate::recipient_pages::visit;
use crate::test_tracker::Tracker;

const STOP: &str = "/admin/api/stop-email";

pub fn email(class: &str, to: &str) -> Value {
    json!({"class": class, "to": {"email": to}, "channels": ["email"], "content": {"subject": "s", "text": "t"}})
}

pub async fn send(tracker: &Tracker, request: Value) -> Value {
    let receipt = tracker.ok("POST /v1/notifications", request).await.json();
    tracker.app.get(&format!("/v1/notifications/{}", receipt["id"].as_str().unwrap())).await.json()
}

pub async fn is_sent(tracker: &Tracker, request: Value) -> bool {
    send(tracker, request).await["state"] != "suppressed"
}

pub async fn opt_out(tracker: &Tracker, recipient: &str) {
    tracker.ok(&format!("PUT /v1/preferences/{recipient}"), json!({"every": {"all": false}})).await;
}

#[tokio::test]
async fn it_takes_every_recipient_with_the_address_to_stop_a_message() {
    let tracker = Tracker::new().await;
    let request = email("marketing", "Ann Lee <ANN@example.com>");
    assert!(is_sent(&tracker, request.clone()).await);
    opt_out(&tracker, "ann").await;
    let stopped = send(&tracker, request.clone()).await;
    assert_eq!(stopped["state"], "suppressed");
    assert!(stopped.to_string().contains("the stored recipient who has this address"), "{stopped}");
    for class in ["transactional", "receipt"] {
        assert!(is_sent(&tracker, email(class, "ann@example.com")).await, "{class}");
    }

    tracker.ok("PUT /v1/recipients/bob", json!({"email": "ann@example.com"})).await;
    assert!(is_sent(&tracker, request.clone()).await);
    opt_out(&tracker, "bob").await;
    assert!(!is_sent(&tracker, request).await);
}

#[tokio::test]
async fn an_opt_out_keeps_its_category_and_workspace() {
    let tracker = Tracker::new().await;
    tracker.ok("PUT /v1/preferences/ann?brand=north", json!({"categories": {"mentions": {"email": false}}})).await;
    for (brand, category, expected) in
        [("north", "mentions", false), ("north", "comments", true), ("south", "mentions", true)]
    {
        let mut request = email("marketing", "ann@example.com");
        request["brand"] = brand.into();
        request["category"] = category.into();
        assert_eq!(is_sent(&tracker, request).await, expected, "{brand} {category}");
    }
}

#[tokio::test]
async fn copies_numbers_and_other_spellings_are_stopped() {
    let tracker = Tracker::new().await;
    tracker.ok("PUT /v1/recipients/cy", json!({"email": "cy@bücher.example", "phone": "+46701234567"})).await;
    opt_out(&tracker, "cy").await;
    for address in ["CY@BÜCHER.example", "cy@xn--bcher-kva.example"] {
        assert!(!is_sent(&tracker, email("marketing", address)).await, "{address}");
    }
    assert!(is_sent(&tracker, email("marketing", "di@bücher.example")).await);
    for (number, expected) in [("+46701234567", false), ("+460701234567", false), ("+46701234568", true)] {
        let sms = json!({"class": "marketing", "to": {"phone": number}, "channels": ["sms"], "content": {"sms": "t"}});
        assert_eq!(is_sent(&tracker, sms).await, expected, "{number}");
    }

    let mut request = email("marketing", "ann@example.com");
    request["to"]["recipient"] = "ann".into();
    request["content"]["cc"] = json!(["cy@bücher.example"]);
    let notification = send(&tracker, request).await;
    let deliveries = notification["deliveries"].as_array().unwrap();
    assert_eq!(deliveries.len(), 2);
    for delivery in deliveries {
        let is_copy = delivery["address"].as_str().unwrap().starts_with('c');
        assert_eq!(delivery["state"] == "suppressed", is_copy, "{delivery}");
    }
}

#[tokio::test]
async fn an_unsubscribe_at_an_earlier_address_counts() {
    let tracker = Tracker::new().await;
    tracker.suppress(json!({"kind": "unsubscribe"})).await;
    tracker.ok("PUT /v1/recipients/ann", json!({"email": "new@example.com"})).await;
    assert!(!is_sent(&tracker, email("marketing", "new@example.com")).await);
}

#[tokio::test]
async fn the_pages_of_such_an_email_show_and_undo_the_opt_outs_of_the_holders() {
    for (page, form, confirmation) in
        [("/preferences", "shown=mentions/email&on=mentions/email", "Saved."), ("", "action=resubscribe", "is sent to")]
    {
        let tracker = Tracker::new().await;
        let request = |category: &str| {
            let mut request = email("marketing", "new@example.com");
            request["category"] = category.into();
            request["to"]["locale"] = "en".into();
            request
        };
        let receipt = tracker.ok("POST /v1/notifications", request("mentions")).await;
        let inputs = stored_inputs(&tracker.app, &receipt).await;
        let path = format!("/u/{}", inputs["links"]["tokens"]["to"].as_str().unwrap());
        let is_shown_off =
            async || visit(&tracker.app, Method::GET, &path, None).await.text.contains("no longer be sent");

        tracker.ok("PUT /v1/recipients/bob", json!({"email": "new@example.com"})).await;
        tracker.ok("PUT /v1/recipients/cy", json!({"email": "new@example.com"})).await;
        opt_out(&tracker, "bob").await;
        assert!(!is_shown_off().await, "Cy still wants it");
        opt_out(&tracker, "cy").await;
        // Ann brings an unsubscribe from her earlier address.
        tracker.suppress(json!({"kind": "unsubscribe"})).await;
        tracker.ok("PUT /v1/recipients/ann", json!({"email": "new@example.com"})).await;
        assert!(is_shown_off().await);

        let response = visit(&tracker.app, Method::POST, &format!("{path}{page}"), Some(form)).await;
        assert!(response.text.contains(confirmation), "{}", response.text);
        assert!(is_sent(&tracker, request("mentions")).await, "{form}");
        assert!(!is_sent(&tracker, request("comments")).await, "{form}");
        for recipient in ["ann", "bob"] {
            let mut by_id = request("mentions");
            by_id["to"]["recipient"] = recipient.into();
            assert!(is_sent(&tracker, by_id).await, "{form}: {recipient}");
        }
    }
}

#[tokio::test]
async fn the_link_of_the_longest_address_and_names_opens() {
    let mut tracker = Tracker::new().await;
    let name = "n".repeat(64);
    tracker.app.api_key = tracker.app.create_api_key(&name, "live", "main", &KeyPermission::ALL).await;
    tracker.ok(&format!("PUT /v1/brands/{name}"), json!({"name": "Long", "workspace": true})).await;
    tracker.ok(&format!("PUT /v1/categories/{name}"), json!({"class": "marketing"})).await;
    let address = format!("a@{}.example", vec!["d".repeat(60); 4].join("."));
    let mut request = email("marketing", &address);
    request["brand"] = name.as_str().into();
    request["category"] = name.into();
    let inputs = stored_inputs(&tracker.app, &tracker.ok("POST /v1/notifications", request).await).await;
    let path = format!("/u/{}", inputs["links"]["tokens"]["to"].as_str().unwrap());
    assert_eq!(visit(&tracker.app, Method::GET, &path, None).await.status, 200);
}

#[tokio::test]
async fn a_history_has_the_messages_to_the_address_alone_once_each() {
    let tracker = Tracker::new().await;
    let mut expected = Vec::new();
    for (recipient, address, is_hers) in [
        (Some("ann"), "ann@example.com", true),
        (None, "ann@example.com", true),
        (Some("bob"), "ann@example.com", false),
        (None, "cy@example.com", false),
        (Some("ann"), "work@example.com", true),
        (None, "ANN@example.com", true),
    ] {
        let mut request = email("marketing", address);
        request["to"]["recipient"] = json!(recipient);
        tracker.app.clock.advance(std::time::Duration::from_secs(1));
        let id = send(&tracker, request).await["id"].take();
        if is_hers {
            expected.insert(0, id);
        }
    }
    let support = tracker.app.sign_in(Role::Support).await;
    for limit in [2, 50] {
        let mut search = json!({"recipient": "ann", "include_addresses": true, "limit": limit});
        let mut ids = Vec::new();
        loop {
            let page = support.post("/admin/api/activity", search.clone()).await;
            ids.extend(page["data"].as_array().unwrap().iter().map(|row| row["id"].clone()));
            let Some(cursor) = page["next_cursor"].as_str() else { break };
            search["cursor"] = cursor.into();
        }
        assert_eq!(ids, expected, "{limit}");
    }
    let route = "POST /v1/notifications/search";
    assert_eq!(tracker.ok(route, json!({"recipient": "ann"})).await.json()["data"].as_array().unwrap().len(), 2);
    tracker.assert_invalid(route, json!({"include_addresses": true}), "/include_addresses").await;
}

#[tokio::test]
async fn the_dashboard_saves_no_preferences_for_an_unknown_address() {
    let tracker = Tracker::new().await;
    let support = tracker.app.sign_in(Role::Support).await;
    let lookup = json!({"recipient": "cy@example.com"});
    let change = json!({"recipient": "cy@example.com", "categories": {"marketing": {"email": false}}});
    let mut request = email("marketing", "cy@example.com");
    send(&tracker, request.clone()).await;
    assert_eq!(support.post("/admin/api/recipient", lookup.clone()).await["preferences_apply"], false);
    assert_eq!(support.post_status("/admin/api/recipient/preferences", change.clone()).await, 422);
    support.post(STOP, lookup.clone()).await;
    assert_eq!(support.post("/admin/api/recipient", lookup.clone()).await["suppressions"][0]["kind"], "unsubscribe");

    request["to"]["recipient"] = "cy@example.com".into();
    send(&tracker, request).await;
    assert_eq!(support.post("/admin/api/recipient", lookup).await["preferences_apply"], true);
    assert_eq!(support.post_status("/admin/api/recipient/preferences", change).await, 200);
}

#[tokio::test]
async fn support_stops_email_and_is_told_what_still_arrives() {
    let tracker = Tracker::new().await;
    let support = tracker.app.sign_in(Role::Support).await;
    let ann = json!({"recipient": "ann"});
    let preview = support.post(&format!("{STOP}/preview"), ann.clone()).await;
    assert_eq!(preview["stopped"], false);
    assert!(is_sent(&tracker, email("marketing", "ann@example.com")).await);
    assert_eq!(tracker.app.sign_in(Role::Viewer).await.post_status(STOP, ann.clone()).await, 403);

    let stop = support.post(STOP, json!({"address": "ann@example.com"})).await;
    assert_eq!(stop["stopped"], true);
    assert_eq!(stop["still_sent"], preview["still_sent"]);
    let still_sent = stop["still_sent"].as_array().unwrap();
    assert!(still_sent.iter().any(|entry| entry["class"] == "code"), "{stop}");
    for class in ["marketing", "transactional", "receipt", "code"] {
        let is_listed = still_sent.iter().any(|entry| entry["class"] == class);
        assert_eq!(is_sent(&tracker, email(class, "ann@example.com")).await, is_listed, "{class}");
    }
    let entries = tracker.app.audit_entries().await;
    let entry = entries.iter().find(|entry| entry.starts_with(&format!("support|POST {STOP} "))).unwrap();
    assert!(entry.contains("address=a…@example.com"), "{entry}");

    let manual = json!({"channel": "email", "address": "ann@example.com"});
    assert_eq!(support.post_status("/v1/suppressions", manual.clone()).await, 403);
    tracker.app.sign_in(Role::Operator).await.post("/v1/suppressions", manual).await;
    assert_eq!(support.post(STOP, ann).await["still_sent"], json!([]));
    for body in [json!({}), json!({"recipient": "bob"}), json!({"address": "a…@example.com"})] {
        assert_eq!(support.post_status(STOP, body).await, 422);
    }
}
