//! Calls every route that a dashboard session can call, as each role, and looks for personal data in the responses.

use std::collections::BTreeSet;

use belfry_admin::users::Role;
use belfry_api::routes::Route;
use belfry_domain::address_change::{AddressChange, NewAddress};
use belfry_domain::{DeliveryEvent, Lane, Priority};
use belfry_workflows::worker::run_until_idle;
use reqwest::Method;
use serde_json::{Value, json};

use crate::broadcasts::{create_broadcast, run_broadcast};
use crate::test_app::{TestApp, accepted_outcome, provider_call_event, refused_outcome};
use crate::test_dashboard::{User, dashboard_app};
use crate::workflow_authoring::{Author, note_after};

const ADDRESS: &str = "marked.address@example.com";
const NAME: &str = "Zelda Markedname";
const SUBJECT: &str = "Your markedsubject";
/// The part of each that no mask leaves.
const MARKS: [(&str, &str); 3] = [("address", "arked.address"), ("name", "Markedname"), ("subject", "markedsubject")];

/// Stores the marked person in every kind of record, and returns what a route's variable segment may be.
async fn store_marked_records(app: &TestApp) -> Vec<String> {
    let author = Author::new(app, "live").await;
    let profile = json!({"name": NAME, "email": ADDRESS, "attributes": {"plan": "pro"}});
    author.ok("PUT recipients/u1", profile).await;
    author.ok("POST topics/news/subscribers", json!({"add": ["u1"]})).await;
    author.ok("POST suppressions", json!({"channel": "email", "address": ADDRESS.replace(".com", ".org")})).await;
    author.publish_note("Hello").await;

    let mut ids = Vec::from(["note", "w", "24h", "outbox", "email"].map(String::from));
    ids.push(broadcast_whose_row_has_followed(app).await);
    let direct = json!({"class": "receipt", "to": {"recipient": "u1"}, "channels": ["email"],
        "content": {"subject": SUBJECT, "text": NAME}});
    for (key, outcome) in [("sent", accepted_outcome as fn() -> _), ("failed", refused_outcome)] {
        let notification = app.send(key, &direct).await.json();
        app.claim_and_settle(provider_call_event(outcome)).await;
        ids.extend([id_of(&notification), id_of(&notification["deliveries"][0])]);
    }

    author.ok("PUT workflows/w", note_after(&json!({"name": "gate", "throttle": {"window": "1m"}}))).await;
    let trigger =
        author.ok("POST workflows/w/trigger", json!({"to": {"recipients": ["u1"]}, "data": {"about": SUBJECT}})).await;
    run_until_idle(&app.workflows.worker).await.unwrap();
    let runs = author.get(&format!("triggers/{}/runs", id_of(&trigger))).await;
    ids.extend([id_of(&trigger), id_of(&runs["data"][0])]);

    let operator = app.sign_in_as("olga", Role::Operator).await;
    let by_rule = json!({"recipients": {"if": "recipient.attributes.plan == 'pro'"}}).to_string();
    let by_file = format!("email,order\n{ADDRESS},{NAME}\n{ADDRESS} x,{NAME}\n");
    for (content_type, audience) in [("application/json", by_rule), ("text/csv", by_file)] {
        let notification = json!({"class": "marketing", "template": "order_shipped", "data": {"order": "7"}});
        let request = json!({"name": "news", "notification": notification});
        let create = operator.request(Method::POST, "/v1/broadcasts").idempotency_key(content_type);
        let id = id_of(&create.json(&request).send().await.json());
        let mut upload = operator.request(Method::PUT, &format!("/v1/broadcasts/{id}/audience"));
        upload.builder = upload.builder.header("content-type", content_type).body(audience);
        let response = upload.send().await;
        assert_eq!(response.json()["broadcast"]["rows"], 1, "{}", response.text);
        let sample = operator.post(&format!("/admin/api/broadcasts/{id}/sample"), json!({})).await;
        assert_eq!(sample["data"][0]["message"]["to"][0]["email"], ADDRESS, "{sample}");
        ids.push(id);
    }
    let link = operator.post("/admin/api/recipient", json!({"recipient": "u1"})).await["link"].take();
    ids.extend(link.as_str().map(String::from));
    ids
}

/// Returns the id of a finished broadcast, whose message has followed its recipient to the marked address.
async fn broadcast_whose_row_has_followed(app: &TestApp) -> String {
    let notification = json!({"class": "receipt", "channels": ["email"], "template": "welcome"});
    let path = create_broadcast(app, "followed", &json!({"name": "bills", "notification": notification})).await;
    let (broadcast, _) = run_broadcast(app, &path, "email\nold@example.com\n").await;
    let change = AddressChange {
        new_address: NewAddress { address: Some(ADDRESS.into()), link_token: None },
        address_hash: "ab".into(),
        address_mask: "m…@example.com".into(),
        content_hash: "cd".into(),
        lane: Lane::new("elsewhere", Priority::Normal),
    };
    app.claim_and_settle(|_| DeliveryEvent::AddressChanged(Box::new(change.clone()))).await;
    id_of(&broadcast)
}

fn id_of(record: &Value) -> String {
    record["id"].as_str().unwrap_or_else(|| panic!("no id in {record}")).to_owned()
}

/// Reads come first and deletions last, so that the records are there for as long as possible.
fn session_routes() -> Vec<&'static Route> {
    let routes = belfry_dashboard::ROUTES.iter().chain(belfry_api::routes::ROUTES.iter());
    // The live stream never ends. It has no records, only counters.
    let mut routes =
        Vec::from_iter(routes.filter(|route| !route.session_grants.is_empty() && route.path != "/admin/api/live"));
    routes.sort_by_key(|route| {
        let is_sign_out = route.method == Method::DELETE && route.path == "/admin/api/session";
        let ends_a_record =
            route.method == Method::DELETE || route.path.ends_with("/abort") || route.path == "/v1/erasures";
        (is_sign_out, ends_a_record, route.method != Method::GET)
    });
    routes
}

fn paths_of(route: &Route, ids: &[String]) -> Vec<String> {
    let fill = |id: &String| {
        let segments = route.path.split('/').map(|segment| if segment.starts_with('{') { id } else { segment });
        Vec::from_iter(segments).join("/")
    };
    Vec::from_iter(BTreeSet::from_iter(ids.iter().map(fill)))
}

fn bodies_of(route: &Route, ids: &[String]) -> Vec<Option<Value>> {
    if route.method == Method::GET || route.method == Method::DELETE {
        return vec![None];
    }
    let mut bodies = vec![json!({})];
    if !route.path.contains('{') {
        let notifications = Vec::from_iter(ids.iter().filter(|id| id.starts_with("ntf_")));
        bodies.extend([
            json!({"recipient": "u1"}),
            json!({"query": "u1", "reveal": true}),
            json!({"topic": "news"}),
            json!({"ids": notifications}),
            json!({"what": "all"}),
        ]);
    }
    bodies.into_iter().map(Some).collect()
}

/// Returns `MARK in METHOD PATH` for each mark in a response.
async fn find_marks(user: &User<'_>, ids: &[String]) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    let mut request_count = 0;
    'routes: for route in session_routes() {
        for path in paths_of(route, ids) {
            for body in bodies_of(route, ids) {
                request_count += 1;
                let request = user.request(route.method.clone(), &path).idempotency_key(&request_count.to_string());
                let response = body.iter().fold(request, |request, body| request.json(body)).send().await;
                assert!(![401, 429].contains(&response.status.as_u16()), "{path}: {}", response.text);
                let marks = MARKS.iter().filter(|(_, mark)| response.text.contains(mark));
                found.extend(marks.map(|(name, _)| format!("{name} in {} {}", route.method, route.path)));
                if response.status == 403 && !route.path.contains('{') {
                    continue 'routes;
                }
            }
        }
    }
    found
}

async fn marks_seen_by(role: Role) -> BTreeSet<String> {
    let app = dashboard_app().await;
    let ids = store_marked_records(&app).await;
    find_marks(&app.sign_in(role).await, &ids).await
}

#[tokio::test]
async fn a_viewer_gets_no_address_name_or_subject() {
    assert_eq!(marks_seen_by(Role::Viewer).await, BTreeSet::new());
}

#[tokio::test]
async fn an_editor_gets_no_address_name_or_subject() {
    assert_eq!(marks_seen_by(Role::Editor).await, BTreeSet::new());
}

#[tokio::test]
async fn a_product_manager_gets_no_address_name_or_subject() {
    assert_eq!(marks_seen_by(Role::Manager).await, BTreeSet::new());
}

#[tokio::test]
async fn support_gets_names_but_no_address_or_subject() {
    let found = marks_seen_by(Role::Support).await;
    assert!(found.contains("name in POST /admin/api/activity/content"), "{found:#?}");
    assert!(found.iter().all(|place| place.starts_with("name in")), "{found:#?}");
}

/// This also shows that the walk reaches the marked records.
#[tokio::test]
async fn an_operator_and_an_admin_get_them_only_where_that_is_audited() {
    for role in [Role::Operator, Role::Admin] {
        let mut found = marks_seen_by(role).await;
        found.retain(|place| !place.starts_with("name in") && !place.ends_with("/v1/exports"));
        let expected = [
            "address in POST /admin/api/activity/content",
            "address in POST /admin/api/addresses",
            "address in POST /admin/api/broadcasts/{id}/sample",
            "address in POST /admin/api/messages/{id}",
            "address in POST /admin/api/recipients",
            "subject in GET /v1/triggers/{id}/data",
            "subject in POST /admin/api/activity/content",
            "subject in POST /admin/api/messages/{id}",
        ];
        assert_eq!(Vec::from_iter(found), expected, "{role:?}");
    }
}

#[tokio::test]
async fn a_reference_that_is_the_recipients_id_or_an_address_is_masked_too() {
    let app = dashboard_app().await;
    for reference in ["u1091", ADDRESS, "order-7"] {
        let request = json!({"class": "receipt", "to": {"recipient": "u1091", "email": ADDRESS}, "reference": reference,
            "content": {"subject": "s", "text": reference}});
        assert_eq!(app.send(reference, &request).await.status, 202);
    }
    let page = app.sign_in(Role::Manager).await.post("/admin/api/activity", json!({})).await;
    let references = page["data"].as_array().unwrap().iter().map(|row| row["reference"].as_str().unwrap());
    assert_eq!(BTreeSet::from_iter(references), BTreeSet::from(["m…", "order-7", "u…"]));
}
