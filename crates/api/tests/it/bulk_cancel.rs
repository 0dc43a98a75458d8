//! Bulk cancellation: what filters match, interrupted requests, and deliveries in flight.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::policy::OUTBOX_PROVIDER;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{Claim, ClaimRequest, DeliveryStore as _, SettleRequest, WriteResult};
use belfry_domain::ending::OutboxUse;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::step::{StepTelemetry, step};
use belfry_domain::timeline::ClaimRef;
use belfry_domain::{DeliveryEvent, Lane, Outcome, Priority, Reason, ReasonCode, StepContext};
use belfry_request::instant::rfc3339;
use belfry_test_support::policy::policy;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

fn email_request(group: &str) -> Value {
    json!({"class": "receipt", "to": {"email": "ann@example.com"}, "group": group,
        "content": {"subject": "S", "text": "T"}})
}

fn template_request(class: &str) -> Value {
    json!({"class": class, "to": {"email": "ann@example.com"}, "template": "login_code",
        "data": {"sender": "Northwind", "code": "482913", "valid_until": "14:35 UTC",
            "device": "Firefox on Linux", "domain": "northwind.example"}})
}

async fn cancel(app: &TestApp, body: Value) -> TestResponse {
    app.request(Method::POST, "/v1/cancellations").json(&body).send().await
}

async fn search(app: &TestApp, body: Value) -> TestResponse {
    app.request(Method::POST, "/v1/notifications/search").json(&body).send().await
}

fn notification_id(response: &TestResponse) -> String {
    response.json()["id"].as_str().unwrap_or_else(|| panic!("{}", response.text)).to_owned()
}

/// Returns the ids in the array `field_name`, whose entries are ids or objects with an `id`.
fn ids(page: &Value, field_name: &str) -> Vec<String> {
    let ids = page[field_name].as_array().unwrap().iter();
    ids.map(|entry| entry.as_str().or_else(|| entry["id"].as_str()).unwrap().to_owned()).collect()
}

/// Sends five notifications so that each filter has matches: two use a template and are a second apart, and one has a
/// business key.
async fn send_five_notifications(app: &TestApp) -> [String; 5] {
    let id_a = notification_id(&app.send("a", &template_request("receipt")).await);
    app.clock.advance(Duration::from_secs(1));
    let id_b = notification_id(&app.send("b", &template_request("code")).await);
    let id_c = notification_id(&app.send("c", &email_request("launch")).await);
    app.clock.advance(Duration::from_secs(1));
    let mut unique_request = email_request("launch");
    unique_request["unique"] = json!("order-42");
    let id_d = notification_id(&app.send("d", &unique_request).await);
    let id_e = notification_id(&app.send("e", &email_request("other")).await);
    [id_a, id_b, id_c, id_d, id_e]
}

#[tokio::test]
async fn search_and_cancellation_match_the_same_notifications_for_every_filter() {
    let app = TestApp::with_options(TestAppOptions { frozen_clock: true, ..TestAppOptions::default() }).await;
    let [id_a, id_b, id_c, id_d, id_e] = send_five_notifications(&app).await;
    let notification_a = app.get(&format!("/v1/notifications/{id_a}")).await.json();
    let version = &notification_a["template"]["version"];
    let created_at = |notification: &Value| notification["created_at"].as_str().unwrap().to_owned();
    let first_created_at = created_at(&notification_a);
    let second_created_at = created_at(&app.get(&format!("/v1/notifications/{id_b}")).await.json());
    for (filter, expected) in [
        (json!({"template": "login_code"}), vec![&id_b, &id_a]),
        (json!({"template": "login_code", "class": "code"}), vec![&id_b]),
        (json!({"template": "receipt"}), vec![]),
        (json!({"template_version": version}), vec![&id_b, &id_a]),
        (json!({"template_version": "0123"}), vec![]),
        // `accepted_from` is inclusive, `accepted_until` exclusive.
        (json!({"accepted_from": second_created_at}), vec![&id_e, &id_d, &id_c, &id_b]),
        (json!({"accepted_until": second_created_at}), vec![&id_a]),
        (json!({"accepted_from": first_created_at, "accepted_until": second_created_at}), vec![&id_a]),
        (json!({"accepted_from": second_created_at, "group": "launch"}), vec![&id_d, &id_c]),
        // Results follow the order of the keys; unknown and duplicate keys add nothing.
        (json!({"keys": ["c", "nobody's", "a", "c"]}), vec![&id_c, &id_a]),
        (json!({"keys": ["c", "a"], "group": "launch"}), vec![&id_c]),
        // The business key (`unique`) replaces the `Idempotency-Key`.
        (json!({"keys": ["d"]}), vec![]),
        (json!({"unique": ["order-42", "order-43"], "class": "receipt"}), vec![&id_d]),
        (json!({"unique": ["order-42"], "class": "code"}), vec![]),
    ] {
        let search_page = search(&app, filter.clone()).await.json();
        assert_eq!(ids(&search_page, "data").iter().collect::<Vec<_>>(), expected, "{filter}");
        let response = cancel(&app, json!({"filter": filter, "dry_run": true})).await.json();
        assert_eq!(
            (ids(&response, "ids"), response["cancelled"].as_u64()),
            (ids(&search_page, "data"), Some(expected.len() as u64))
        );
        // The list endpoint supports the same filters, except those that do not belong in a URL.
        let filter = filter.as_object().unwrap();
        if !filter.contains_key("keys") && !filter.contains_key("unique") {
            let query: Vec<_> =
                filter.iter().map(|(name, value)| format!("{name}={}", value.as_str().unwrap())).collect();
            let list_page = app.get(&format!("/v1/notifications?{}", query.join("&"))).await.json();
            assert_eq!(ids(&list_page, "data"), ids(&search_page, "data"), "{query:?}");
        }
    }
    // A search by keys is paginated by cursor.
    let first_page = search(&app, json!({"keys": ["c", "x", "a", "e"], "limit": 2})).await.json();
    assert_eq!((ids(&first_page, "data"), &first_page["has_more"]), (vec![id_c], &json!(true)));
    let next_cursor = &first_page["next_cursor"];
    let second_page =
        search(&app, json!({"keys": ["c", "x", "a", "e"], "limit": 2, "cursor": next_cursor})).await.json();
    assert_eq!((ids(&second_page, "data"), &second_page["has_more"]), (vec![id_a.clone(), id_e], &json!(false)));
    // Keys are looked up in the caller's own namespace.
    let other_namespace_key = app.create_api_key("acme", "live", "shop", ALL_PERMISSIONS).await;
    let response = search(&TestApp { api_key: other_namespace_key, ..app }, json!({"keys": ["a"]})).await.json();
    assert_eq!(ids(&response, "data"), Vec::<String>::new());
}

#[tokio::test]
async fn an_invalid_filter_is_refused_with_a_pointer() {
    let app = TestApp::new().await;
    let now = rfc3339(app.clock.now());
    let too_many_keys: Vec<String> = (0..1_001).map(|index| format!("k{index}")).collect();
    for (filter, pointer) in [
        (json!({"template": ""}), "/template"),
        (json!({"template_version": 7}), "/template_version"),
        (json!({"accepted_from": "yesterday"}), "/accepted_from"),
        (json!({"accepted_from": now, "accepted_until": now}), "/accepted_until"),
        (json!({"keys": []}), "/keys"),
        (json!({"keys": "a"}), "/keys"),
        (json!({"keys": ["a", "a b"]}), "/keys/1"),
        (json!({"keys": ["a", 7]}), "/keys/1"),
        (json!({"keys": too_many_keys}), "/keys"),
        (json!({"keys": ["a"], "unique": ["a"], "class": "receipt"}), "/unique"),
        (json!({"unique": ["a"]}), "/unique"),
        (json!({"key": "a"}), "/key"),
    ] {
        let response = search(&app, filter.clone()).await;
        assert!(
            response.status == 422 && response.error_pointers().contains(&pointer.to_owned()),
            "{filter}: {response:?}"
        );
        let response = cancel(&app, json!({"filter": filter, "why": "wrong"})).await;
        let pointer = format!("/filter{pointer}");
        assert!(response.status == 422 && response.error_pointers().contains(&pointer), "{filter}: {response:?}");
    }
    for (query, pointer) in [
        ("accepted_from=yesterday", "/query/accepted_from"),
        (&*format!("accepted_from={now}&accepted_until={now}"), "/query/accepted_until"),
        ("template=", "/query/template"),
        ("keys=a", "/query/keys"),
    ] {
        let response = app.get(&format!("/v1/notifications?{query}")).await;
        assert_eq!(
            (response.problem(), response.error_pointers()),
            ((400, "bad_parameter".into()), vec![pointer.into()]),
            "{query}"
        );
    }
    // A cursor from another search points past the end of the key list.
    app.send("a", &email_request("launch")).await;
    app.send("b", &email_request("launch")).await;
    let foreign_cursor = search(&app, json!({"limit": 1})).await.json()["next_cursor"].clone();
    let body = json!({"filter": {"keys": ["a"]}, "why": "wrong", "cursor": foreign_cursor});
    assert_eq!(cancel(&app, body).await.error_pointers(), ["/cursor"]);
    // A read-only key cannot cancel.
    let read_key =
        app.create_api_key("acme", "live", "main", &[belfry_core::ports::api_keys::KeyPermission::Read]).await;
    let response =
        cancel(&TestApp { api_key: read_key, ..app }, json!({"filter": {"group": "launch"}, "dry_run": true})).await;
    assert_eq!(response.problem(), (403, "forbidden".into()));
}

/// The client dies during a request, and another client resumes from the last response received.
#[tokio::test]
async fn slow_an_interrupted_cancellation_is_resumed_and_counts_each_notification_once() {
    const COUNT: usize = 3_000;
    let app = TestApp::new().await;
    for start in (0..COUNT).step_by(1_000) {
        let item = |index: usize| {
            let mut item = email_request("launch");
            item["key"] = format!("k{index}").into();
            item
        };
        let items: Vec<Value> = (start..start + 1_000).map(item).collect();
        let response = app.request(Method::POST, "/v1/notifications/batch").json(&json!({"items": items})).send().await;
        assert_eq!(response.status.as_u16(), 200);
    }
    let mut body = json!({"filter": {"group": "launch"}, "why": "Sent to the wrong list"});
    let (mut seen_ids, mut cancelled_count, mut call_count) = (BTreeSet::new(), 0, 0);
    loop {
        if call_count == 12 {
            // The next request is aborted, so it is unknown how much of it was done.
            let interrupted_request = app.request(Method::POST, "/v1/cancellations").json(&body).builder;
            let interrupted_request = tokio::spawn(interrupted_request.send());
            tokio::task::yield_now().await;
            interrupted_request.abort();
            assert!(interrupted_request.await.is_err_and(|error| error.is_cancelled()));
        }
        let page = cancel(&app, body.clone()).await.json();
        cancelled_count += page["cancelled"].as_u64().unwrap();
        seen_ids.extend(ids(&page, "ids"));
        call_count += 1;
        let Some(next_cursor) = page["next_cursor"].as_str() else { break };
        body["cursor"] = next_cursor.into();
    }
    assert_eq!((seen_ids.len(), cancelled_count, call_count), (COUNT, COUNT as u64, COUNT / 100));
    // Each notification ended once, according to both telemetry and its timeline.
    let mut end_counts: BTreeMap<String, u32> = BTreeMap::new();
    for event in app.telemetry_events() {
        if let TelemetryEvent::Transitioned { notification, telemetry: StepTelemetry::Ended { .. }, .. } = event {
            *end_counts.entry(notification.to_string()).or_default() += 1;
        }
    }
    assert!(
        end_counts.len() == COUNT && end_counts.values().all(|end_count| *end_count == 1),
        "{} ended",
        end_counts.len()
    );
    let notification = app.get(&format!("/v1/notifications/{}", seen_ids.first().unwrap())).await.json();
    let timeline = notification["deliveries"][0]["timeline"].as_array().unwrap().clone();
    assert_eq!(timeline.iter().filter(|entry| entry["what"] == "stop_asked").count(), 1, "{timeline:?}");
    assert_eq!(notification["deliveries"][0]["reason"], "Cancelled: Sent to the wrong list.");
    // Starting over from the beginning changes nothing.
    let restart_page = cancel(&app, json!({"filter": {"group": "launch"}, "why": "again"})).await.json();
    assert_eq!((&restart_page["cancelled"], &restart_page["cancelled_before"]), (&json!(100), &json!(100)));
    // As the response says, resending a corrected campaign needs new idempotency keys.
    assert_eq!(restart_page["corrected_run"]["code"], "needs_new_keys");
    let duplicate_response = app.send("k0", &email_request("launch")).await;
    assert!(duplicate_response.is_replayed(), "{duplicate_response:?}");
    let corrected_response = app.send("k0/corrected", &email_request("launch")).await;
    assert_eq!(
        (corrected_response.is_replayed(), corrected_response.json()["state"].clone()),
        (false, json!("queued"))
    );
}

/// Settles a claim with `outcome` and returns the delivery's resulting state.
pub(super) async fn settle_claim(app: &TestApp, claim: &Claim, outcome: Outcome) -> Value {
    let delivery = app.store.load(vec![claim.delivery.id]).await.unwrap().remove(0);
    let class = &policy().classes[&delivery.class];
    let context = StepContext {
        now: app.clock.now(),
        jitter: 0,
        outbox: OutboxUse::Chosen,
        expects_receipts: false,
        duplicate_protection: DuplicateProtection::None,
    };
    let claim_ref = ClaimRef { worker: "w1".into(), fence: claim.token.fence };
    let event = DeliveryEvent::Called { claim: claim_ref, outcome, duration: Duration::from_millis(5) };
    let next_delivery = step(&delivery, class, event, context).unwrap().next;
    let write_results = app.store.settle(vec![SettleRequest::new(next_delivery, claim.token)]).await.unwrap();
    assert_eq!(write_results, [WriteResult::Done]);
    let id = claim.notification.id;
    app.get(&format!("/v1/notifications/{id}")).await.json()["deliveries"][0]["state"].clone()
}

pub(super) async fn claim_up_to(app: &TestApp, limit: u16) -> Vec<Claim> {
    let lanes =
        [Priority::Normal, Priority::Low].map(|priority| (Lane::new(OUTBOX_PROVIDER, priority), limit)).to_vec();
    let nonce = getrandom::u64().unwrap();
    app.store.claim(ClaimRequest { worker: "w1".into(), nonce, lanes, is_isolated: false }).await.unwrap().claims
}

#[tokio::test]
async fn deliveries_in_flight_are_reported_and_get_no_further_attempt() {
    let app = TestApp::new().await;
    for index in 0..6 {
        app.send(&format!("k{index}"), &email_request("launch")).await;
    }
    let claims = claim_up_to(&app, 4).await;
    assert_eq!(claims.len(), 4);
    let counts = |page: &Value| {
        ["cancelled", "cancelled_before", "in_flight", "ended", "out"].map(|name| page[name].as_u64().unwrap())
    };
    let filter = json!({"group": "launch"});
    let dry_run = cancel(&app, json!({"filter": filter, "dry_run": true})).await.json();
    assert_eq!(counts(&dry_run), [2, 0, 4, 0, 0]);
    let first_cancellation = cancel(&app, json!({"filter": filter, "why": "Wrong price"})).await.json();
    assert_eq!(counts(&first_cancellation), counts(&dry_run));
    // Cancelling again while they are in flight writes nothing new, and the first reason stays.
    let second_cancellation = cancel(&app, json!({"filter": filter, "why": "Really"})).await.json();
    assert_eq!(counts(&second_cancellation), [2, 2, 4, 0, 0]);
    let not_accepted = Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::Unreachable) };
    let unknown = Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::TimedOutAfter) };
    let refused = Outcome::Refused { reason: Reason::with_detail(ReasonCode::PolicyRefused, "550 5.7.1 no") };
    let outcomes = [accepted_outcome(), not_accepted, unknown, refused];
    let mut states = Vec::new();
    for (claim, outcome) in claims.iter().zip(outcomes) {
        states.push(settle_claim(&app, claim, outcome).await);
    }
    // Deliveries that would have been retried end here, whether or not a copy may have arrived.
    assert_eq!(states, ["accepted", "cancelled", "cancelled", "failed"]);
    app.clock.advance(DAY / 2);
    assert!(claim_up_to(&app, 10).await.is_empty());
    let final_cancellation = cancel(&app, json!({"filter": filter, "why": "Once more"})).await.json();
    assert_eq!(counts(&final_cancellation), [4, 4, 0, 2, 2]);
    // The same filter finds the notifications that may have arrived.
    let search_page = search(&app, filter).await.json();
    let maybe_sent = search_page["data"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|notification| notification["deliveries"][0]["may_have_arrived"] == true);
    let maybe_sent: BTreeSet<_> =
        maybe_sent.map(|notification| notification["id"].as_str().unwrap().to_owned()).collect();
    assert_eq!(maybe_sent, [0, 2].map(|index: usize| claims[index].notification.id.to_string()).into());
    for notification in
        search_page["data"].as_array().unwrap().iter().filter(|notification| notification["state"] == "cancelled")
    {
        let reason = notification["deliveries"][0]["reason"].as_str().unwrap();
        assert!(reason.contains("Wrong price"), "{reason}");
    }
    let event_count =
        app.telemetry_events().iter().filter(|event| matches!(event, TelemetryEvent::BulkCancelled { .. })).count();
    assert_eq!(event_count, 2, "only calls that changed something, or may have, emit an event");
}
