//! Lists and search.

use std::collections::BTreeSet;

use belfry_core::ports::deliveries::DeliveryStore as _;
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::{DeliveryEvent, Outcome, Reason, ReasonCode};
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

fn email_request(to: &str) -> Value {
    json!({"class": "receipt", "to": {"email": to}, "content": {"subject": "S", "text": "T"}})
}

fn notification_ids(response: &TestResponse) -> Vec<String> {
    response.json()["data"]
        .as_array()
        .unwrap()
        .iter()
        .map(|notification| notification["id"].as_str().unwrap().to_owned())
        .collect()
}

#[tokio::test]
async fn pages_list_every_notification_once_newest_first() {
    let app = TestApp::new().await;
    let mut sent_ids = Vec::new();
    for index in 0..7 {
        let response = app.send(&format!("k{index}"), &email_request("ann@example.com")).await;
        sent_ids.insert(0, response.json()["id"].as_str().unwrap().to_owned());
    }
    let mut listed_ids = Vec::new();
    let mut path = "/v1/notifications?limit=3".to_owned();
    loop {
        let page = app.get(&path).await;
        listed_ids.extend(notification_ids(&page));
        let body = page.json();
        let Some(next_cursor) = body["next_cursor"].as_str() else {
            assert_eq!(body["has_more"], false);
            break;
        };
        assert_eq!(body["has_more"], true);
        path = format!("/v1/notifications?limit=3&cursor={next_cursor}");
    }
    assert_eq!(listed_ids, sent_ids);
    for invalid_query in [
        "limit=0",
        "limit=101",
        "limit=x",
        "cursor=x",
        "cursor=",
        "state=x",
        "channel=owl",
        "class=",
        "q=1",
        "limit=1&limit=1",
    ] {
        let response = app.get(&format!("/v1/notifications?{invalid_query}")).await;
        assert_eq!(response.problem(), (400, "bad_parameter".into()), "{invalid_query}");
        assert_eq!(response.error_pointers(), [format!("/query/{}", invalid_query.split('=').next().unwrap())]);
    }
}

#[tokio::test]
async fn list_filters_are_combined() {
    let app = TestApp::new().await;
    let mut ann_request = email_request("ann@example.com");
    ann_request["reference"] = json!("crm 7");
    ann_request["group"] = json!("launch");
    let mut bob_request = email_request("bob@example.com");
    bob_request["group"] = json!("launch");
    bob_request["class"] = json!("code");
    let (ann_response, bob_response) = (app.send("a", &ann_request).await, app.send("b", &bob_request).await);
    let (ann_id, bob_id) = (
        ann_response.json()["id"].as_str().unwrap().to_owned(),
        bob_response.json()["id"].as_str().unwrap().to_owned(),
    );
    for (query, expected) in [
        ("reference=crm%207", vec![&ann_id]),
        ("group=launch", vec![&bob_id, &ann_id]),
        ("group=launch&class=code", vec![&bob_id]),
        ("channel=email", vec![&bob_id, &ann_id]),
        ("channel=sms", vec![]),
        ("state=queued", vec![&bob_id, &ann_id]),
        ("state=failed", vec![]),
    ] {
        let response = app.get(&format!("/v1/notifications?{query}")).await;
        assert_eq!(notification_ids(&response).iter().collect::<Vec<_>>(), expected, "{query}");
        assert!(
            response.json()["data"]
                .as_array()
                .unwrap()
                .iter()
                .all(|notification| notification["deliveries"][0].get("timeline").is_none())
        );
    }
}

#[tokio::test]
async fn addresses_are_searched_through_the_request_body() {
    let app = TestApp::new().await;
    let response = app.send("a", &email_request("Ann <Ann@EXÄMPLE.test>")).await;
    app.send("b", &email_request("bob@example.com")).await;
    let search = |body: Value| app.request(Method::POST, "/v1/notifications/search").json(&body).send();
    for spelling in ["ann@exämple.test", "ANN@xn--exmple-cua.test"] {
        assert_eq!(
            notification_ids(&search(json!({"address": spelling})).await),
            [response.json()["id"].as_str().unwrap()]
        );
    }
    assert_eq!(notification_ids(&search(json!({"address": "ann@exämple.test", "state": "failed"})).await), [""; 0]);
    assert_eq!(notification_ids(&search(json!({})).await).len(), 2);
    let invalid_response =
        search(json!({"address": "", "state": "x", "channel": 7, "limit": 101, "cursor": "x", "colour": 1})).await;
    assert_eq!(invalid_response.error_pointers(), ["/address", "/channel", "/colour", "/cursor", "/limit", "/state"]);
    let page = search(json!({"limit": 1})).await.json();
    let next_page = search(json!({"limit": 1, "cursor": page["next_cursor"]})).await;
    assert_eq!(
        (notification_ids(&next_page), next_page.json()["has_more"].clone()),
        (vec![response.json()["id"].as_str().unwrap().into()], json!(false))
    );
}

#[tokio::test]
async fn accepted_state_reason_names_the_provider() {
    let app = TestApp::new().await;
    let response = app.send("k", &email_request("ann@example.com")).await;
    app.claim_and_settle(provider_call_event(accepted_outcome)).await;
    let notification = app.get(response.header("location").unwrap()).await.json();
    let delivery = &notification["deliveries"][0];
    assert_eq!(delivery["state"], "accepted");
    let reason = delivery["reason"].as_str().unwrap();
    assert_eq!(reason, "Stored in the outbox; nothing was sent.");
}

#[tokio::test]
async fn every_final_state_is_listed_and_has_one_ended_timeline_entry() {
    let app = TestApp::new().await;
    let unknown_outcome = || Outcome::Unknown { retry_after: None, reason: Reason::new(ReasonCode::CutAfter) };
    let gone_outcome = || Outcome::RecipientGone { since: None, reason: Reason::new(ReasonCode::NoSuchRecipient) };
    let mut marketing_request = email_request("ann@example.com");
    marketing_request["class"] = json!("marketing");
    let mut expected_states = BTreeSet::new();
    for state in ["accepted", "failed", "bounced", "unknown", "expired", "failed", "cancelled"] {
        let body = if state == "unknown" { marketing_request.clone() } else { email_request("ann@example.com") };
        let response = app.send(&format!("{state}-{}", expected_states.len()), &body).await.json();
        let id = response["id"].as_str().unwrap().to_owned();
        match state {
            "accepted" => app.claim_and_settle(provider_call_event(accepted_outcome)).await,
            "failed" if expected_states.len() == 1 => app.claim_and_settle(provider_call_event(refused_outcome)).await,
            "failed" => {
                app.claim_and_settle(|_| DeliveryEvent::BuildFailed(Reason::new(ReasonCode::RenderFailed))).await
            }
            "bounced" => app.claim_and_settle(provider_call_event(gone_outcome)).await,
            "unknown" => app.claim_and_settle(provider_call_event(unknown_outcome)).await,
            "expired" => app.claim_and_settle(|_| DeliveryEvent::Admitted(AdmissionVerdict::Expire)).await,
            _ => {
                app.request(Method::POST, &format!("/v1/notifications/{id}/cancel")).send().await;
                let delivery = response["deliveries"][0]["id"].as_str().unwrap().parse().unwrap();
                app.store.load(vec![delivery]).await.unwrap().remove(0)
            }
        };
        expected_states.insert((state.to_owned(), id));
    }
    let mut listed_states = BTreeSet::new();
    for state in ["accepted", "failed", "bounced", "unknown", "expired", "cancelled"] {
        for notification in
            app.get(&format!("/v1/notifications?state={state}")).await.json()["data"].as_array().unwrap()
        {
            let delivery = &notification["deliveries"][0];
            assert_eq!((&delivery["ended"], &delivery["state"]), (&json!(true), &json!(state)));
            assert!(delivery["reason"].as_str().unwrap().ends_with('.'));
            listed_states.insert((state.to_owned(), notification["id"].as_str().unwrap().to_owned()));
        }
    }
    assert_eq!(listed_states, expected_states);
    for (_, id) in expected_states {
        let notification = app.get(&format!("/v1/notifications/{id}")).await.json();
        let timeline = notification["deliveries"][0]["timeline"].clone();
        let end_count = timeline.as_array().unwrap().iter().filter(|entry| entry["what"] == "ended").count();
        assert_eq!(end_count, 1, "{timeline}");
    }
}
