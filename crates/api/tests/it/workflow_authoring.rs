//! Drafts, publishing, history, plays and test triggers.

use std::time::Duration;

use belfry_admin::users::Role;
use belfry_core::ports::api_keys::KeyPermission;
use belfry_workflows::worker::run_until_idle;
use futures::future::join_all;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;
use crate::test_dashboard::dashboard_app;

/// A client with an API key of the tenant `acme`.
pub struct Author<'a> {
    app: &'a TestApp,
    key: String,
}

impl<'a> Author<'a> {
    pub async fn new(app: &'a TestApp, environment: &str) -> Self {
        Self::with_permissions(app, environment, &KeyPermission::ALL).await
    }

    pub async fn with_permissions(app: &'a TestApp, environment: &str, permissions: &[KeyPermission]) -> Self {
        Self { app, key: app.create_api_key("acme", environment, "main", permissions).await }
    }

    /// `route` is a method and a path below `/v1/`.
    pub async fn call(&self, route: &str, body: Value) -> TestResponse {
        let (method, path) = route.split_once(' ').unwrap();
        let request = self.app.anonymous_request(method.parse().unwrap(), &format!("/v1/{path}"));
        let request = request.header("authorization", &format!("Bearer {}", self.key));
        let needs_key = ["/test", "/trigger", "/events", "notifications"].iter().any(|suffix| path.ends_with(suffix));
        let request = if needs_key { request.idempotency_key("k") } else { request };
        if body.is_null() { request } else { request.json(&body) }.send().await
    }

    pub async fn ok(&self, route: &str, body: Value) -> Value {
        let response = self.call(route, body).await;
        assert!(response.status.is_success(), "{route}: {}", response.text);
        serde_json::from_str(&response.text).unwrap_or_default()
    }

    pub async fn get(&self, path: &str) -> Value {
        self.call(&format!("GET {path}"), Value::Null).await.json()
    }

    /// Saves a draft of the template `note`.
    pub async fn save_note(&self, body: &str) -> Value {
        let meta = "description = \"d\"\nchannels = [\"email\"]\nlocale = \"en\"";
        let files = json!({"meta.toml": meta, "subject.txt": "Note", "body.md": body});
        self.ok("PUT templates/note", json!({ "files": files })).await["version"].take()
    }

    pub async fn publish_note(&self, body: &str) {
        self.ok("POST templates/note/publish", json!({"version": self.save_note(body).await})).await;
    }
}

pub fn column(rows: &Value, field: &str) -> Value {
    rows.as_array().unwrap().iter().map(|row| row[field].clone()).collect()
}

pub fn note_after(step: &Value) -> Value {
    json!({"class": "transactional", "steps": [step, {"name": "mail", "send": {"template": "note", "channels": ["email"]}}]})
}

pub fn delayed(delay: &str) -> Value {
    note_after(&json!({"name": "wait", "delay": delay}))
}

pub fn fetching(path: &str) -> Value {
    note_after(&json!({"name": "plan", "fetch": {"url": format!("https://app.example.test/{path}")}}))
}

async fn author_with_note<'a>(app: &'a TestApp, environment: &str) -> Author<'a> {
    let author = Author::new(app, environment).await;
    author.publish_note("Hello").await;
    author
}

#[tokio::test]
async fn a_draft_is_kept_with_its_problems_then_published_and_rolled_back() {
    let app = TestApp::new().await;
    let author = author_with_note(&app, "test").await;
    let first = author.ok("PUT workflows/w", delayed("1h")).await["version"].take();
    let invalid = author.ok("PUT workflows/w/draft", json!({"definition": delayed("soon"), "expected": null})).await;
    assert_eq!((column(&invalid["problems"], "field"), &invalid["based_on"]), (json!(["/steps/0/delay"]), &first));
    assert_eq!(author.call("POST workflows/w/publish", json!({"revision": invalid["revision"]})).await.status, 422);
    author.ok("PUT workflows/w/draft?dry_run=true", json!({"definition": {}})).await;
    author.ok("POST test/reset", Value::Null).await;
    assert_eq!(author.get("workflows/w/draft").await, invalid);
    assert_eq!(column(&author.get("workflows").await["drafts"], "name"), json!(["w"]));

    let edit = json!({"definition": delayed("2h"), "expected": invalid["revision"]});
    author.ok("PUT workflows/w/draft", edit.clone()).await;
    let second = author.ok("PUT workflows/w/draft", edit).await["revision"].take();
    for (route, stale) in [
        ("POST workflows/w/publish", json!({"revision": invalid["revision"]})),
        ("POST workflows/w/publish", json!({"revision": second, "expected": null})),
        (&format!("DELETE workflows/w/draft?expected={}", invalid["revision"].as_str().unwrap()), Value::Null),
    ] {
        assert_eq!(author.call(route, stale).await.status, 409, "{route}");
    }
    for _ in 0..2 {
        let live = author.ok("POST workflows/w/publish", json!({"revision": second, "expected": first})).await;
        assert_eq!(live["definition"], delayed("2h"));
    }
    assert_eq!(author.get("workflows").await["drafts"], json!([]));
    author.ok("POST workflows/w/publish", json!({"version": first, "expected": second})).await;
    assert_eq!(column(&author.get("workflows/w/versions").await["data"], "is_live"), json!([true, false]));
    author.ok("PUT workflows/w/draft", json!({"definition": {}})).await;
    author.ok("DELETE workflows/w", Value::Null).await;
    assert_eq!(author.get("workflows").await["drafts"], json!([]));
    assert_eq!(column(&author.get("workflows/w/versions").await["data"], "version"), json!([first, second]));
}

#[tokio::test]
async fn of_concurrent_editors_one_wins_and_the_history_misses_nothing() {
    let app = TestApp::new().await;
    let author = author_with_note(&app, "live").await;
    let definitions = ["1h", "2h", "3h", "4h", "5h"].map(delayed);
    join_all(definitions.iter().map(|definition| author.ok("PUT workflows/w", definition.clone()))).await;
    let versions = column(&author.get("workflows/w/versions").await["data"], "version");
    for (route, bodies) in [
        (
            "PUT workflows/w/draft",
            [1, 2, 3, 4].map(|index| json!({"definition": definitions[index], "expected": null})),
        ),
        (
            "POST workflows/w/publish",
            [1, 2, 3, 4].map(|index| json!({"version": versions[index], "expected": versions[0]})),
        ),
    ] {
        let responses = join_all(bodies.map(|body| author.call(route, body))).await;
        let mut statuses = Vec::from_iter(responses.iter().map(|response| response.status));
        statuses.sort();
        assert_eq!(statuses, [200, 409, 409, 409], "{route}");
    }
}

#[tokio::test]
async fn a_play_renders_drafts_in_virtual_time_within_bounds() {
    let app = dashboard_app().await;
    let author = Author::new(&app, "live").await;
    author.save_note("Hi **{{ name }}**").await;
    author.ok("PUT brands/default", json!({"name": "Acme"})).await;
    author.ok("PUT workflows/w/draft", json!({"definition": delayed("1d")})).await;
    let request = |people: usize, template_drafts: bool| {
        let to = json!({"recipients": Vec::from_iter((0..people).map(|index| format!("user{index}")))});
        json!({"scenario": {"events": [{"trigger": {"to": to, "data": {"name": "*Ann*"}}}]}, "template_drafts": template_drafts})
    };
    let play = app.sign_in(Role::Editor).await.post("/v1/workflows/w/play", request(51, true)).await;
    let message = &play["messages"][0];
    assert_eq!((&play["problems"], &message["recipient"]), (&json!([]), &json!("user0")));
    assert!(message["at"].as_str().unwrap().starts_with("2026-01-06T09:00:00"));
    assert!(message["previews"][0]["message"]["text"].as_str().unwrap().starts_with("Acme\n\nHi *Ann*"), "{message}");
    assert_eq!(column(&play["runs"][0]["steps"], "outcome"), json!(["delayed", "accepted"]));
    assert_eq!(play["messages"][50]["previews"], json!([]));
    assert_eq!(author.get("notifications").await["data"], json!([]));

    let unpublished = author.ok("POST workflows/w/play", request(1, false)).await;
    assert!(unpublished["problems"][0].as_str().unwrap().contains("send.template"));
    assert_eq!(author.call("POST workflows/w/play", request(101, true)).await.error_pointers(), ["/scenario"]);
}

#[tokio::test]
async fn a_test_trigger_runs_apart_from_the_workflow_and_expires_with_its_definition() {
    let app = dashboard_app().await;
    let author = author_with_note(&app, "live").await;
    let throttled = |window| note_after(&json!({"name": "once", "throttle": {"window": window}}));
    author.ok("PUT workflows/w", throttled("1h")).await;
    let request = json!({"definition": throttled("2h"), "to": {"id": "ann", "email": "ann@example.com"}});
    let test = author.ok("POST workflows/w/test", request.clone()).await;
    assert_eq!(author.ok("POST workflows/w/test", request).await, test);
    run_until_idle(&app.workflows.worker).await.unwrap();
    assert_eq!(column(&author.get("workflows/w/steps").await["data"], "outcomes"), json!([{}, {}]));
    let triggers = author.get("workflows/w@test/triggers").await["data"].take();
    assert_eq!(column(&triggers, "id"), json!([test["id"]]));
    assert_eq!(
        author.get(&format!("workflows/w?version={}", triggers[0]["version"].as_str().unwrap())).await["status"],
        404
    );

    author.ok("POST workflows/w/trigger", json!({"to": {"recipients": ["ann"]}})).await;
    run_until_idle(&app.workflows.worker).await.unwrap();
    assert_eq!(column(&author.get("recipients/ann/runs").await["data"], "state"), json!(["completed", "completed"]));
    app.clock.advance(Duration::from_secs(400 * 86_400));
    run_until_idle(&app.workflows.worker).await.unwrap();
    assert_eq!(author.get("workflows/w@test/triggers").await["data"], json!([]));
}

#[tokio::test]
async fn roles_decide_who_edits_fetches_and_triggers() {
    let app = dashboard_app().await;
    author_with_note(&app, "live").await;
    let mut reworded = fetching("a");
    reworded["description"] = "Reworded".into();
    let waiting = note_after(&json!({"name": "pay", "wait_for": {"event": "paid", "timeout": "1d"}}));
    let trigger = json!({"to": {"recipients": ["ann"]}});
    for (role, method, path, body, status) in [
        (Role::Viewer, Method::PUT, "/draft", json!({"definition": {}}), 403),
        (Role::Editor, Method::PUT, "/draft", json!({"definition": fetching("a")}), 200),
        (Role::Editor, Method::PUT, "", fetching("a"), 403),
        (Role::Admin, Method::PUT, "", fetching("a"), 201),
        (Role::Editor, Method::PUT, "", reworded, 200),
        (Role::Editor, Method::PUT, "", fetching("b"), 403),
        (Role::Editor, Method::POST, "/test", json!({}), 403),
        (Role::Editor, Method::PUT, "", waiting, 200),
        (Role::Editor, Method::POST, "/test", json!({"definition": delayed("2h"), "to": "ann"}), 422),
        (Role::Editor, Method::POST, "/test", json!({"definition": delayed("2h")}), 202),
        (Role::Editor, Method::POST, "/trigger", trigger.clone(), 403),
        (Role::Operator, Method::POST, "/trigger", trigger, 202),
        (Role::Operator, Method::POST, "/events", json!({"event": "paid", "recipient": "ann"}), 202),
        (Role::Operator, Method::POST, "-typo/events", json!({"event": "paid", "recipient": "ann"}), 404),
    ] {
        let user = app.sign_in(role).await;
        let path = format!("/v1/workflows/w{path}");
        let response = user.request(method, &path).idempotency_key(&path).json(&body).send().await;
        assert_eq!(response.status, status, "{role:?} {path}: {}", response.text);
    }
    let audit = app.audit_entries().await.join("\n");
    assert!(audit.contains("operator|POST /v1/workflows/w/trigger") && !audit.contains("/w/draft"), "{audit}");
}

#[tokio::test]
async fn an_editor_sends_events_to_and_cancels_only_their_own_tests() {
    let app = dashboard_app().await;
    author_with_note(&app, "live").await;
    let editor = app.sign_in(Role::Editor).await;
    let post = async |path: &str, body: Value| {
        editor.request(Method::POST, &format!("/v1/workflows/{path}")).idempotency_key(path).json(&body).send().await
    };
    let definition = note_after(&json!({"name": "pay", "wait_for": {"event": "paid", "timeout": "1d"}}));
    let test = post("w/test", json!({"definition": definition})).await.json();
    let own = json!({"event": "paid", "recipient": test["recipient"]});
    assert_eq!(post("w/events", own.clone()).await.status, 403);
    assert_eq!(post("w@test/events", json!({"event": "paid", "recipient": "ann"})).await.status, 403);
    assert_eq!(post("w@test/events", own).await.json(), json!({"triggers": 1}));
    for (path, recipients, status) in [
        ("w/cancel", json!([test["recipient"]]), 403),
        ("w@test/cancel", Value::Null, 403),
        ("w@test/cancel", json!([test["recipient"], "ann"]), 403),
        ("w@test/cancel", json!([test["recipient"]]), 200),
    ] {
        assert_eq!(post(path, json!({"cancel_key": "test", "recipients": recipients})).await.status, status);
    }
}

#[tokio::test]
async fn a_steps_messages_add_up_with_those_that_wait_or_are_suppressed() {
    let app = dashboard_app().await;
    let author = author_with_note(&app, "live").await;
    let steps = json!([{"name": "mail", "send": {"template": "note"}}]);
    author.ok("PUT workflows/w", json!({"class": "receipt", "steps": steps})).await;
    author.ok("POST suppressions", json!({"channel": "email", "address": "p0@example.com"})).await;
    let people = (0..103).map(|number| json!({"id": format!("p{number}"), "email": format!("p{number}@example.com")}));
    let people = Vec::from_iter(people);
    for chunk in people.chunks(60) {
        let request = app.request(Method::POST, "/v1/workflows/w/trigger").idempotency_key(&chunk.len().to_string());
        assert_eq!(request.json(&json!({"to": {"recipients": chunk}})).send().await.status, 202);
    }
    run_until_idle(&app.workflows.worker).await.unwrap();
    app.claim_and_settle(provider_call_event(accepted_outcome)).await;

    let viewer = app.sign_in(Role::Viewer).await;
    assert_eq!(viewer.get("/v1/workflows/w/steps").await["data"][0]["outcomes"]["accepted"], 103);
    let mail = json!({"notifications": 103, "channels": {"email": {"sent": 1, "suppressed": 1, "waiting": 101}}});
    assert_eq!(
        viewer.get("/admin/api/workflow-messages/w").await,
        json!({"steps": {"mail": mail}, "is_complete": true})
    );
    for path in ["other", "w?since=4102444800000"] {
        assert_eq!(viewer.get(&format!("/admin/api/workflow-messages/{path}")).await["steps"], json!({}));
    }
}

#[tokio::test]
async fn a_retried_test_is_recognised_after_its_draft_has_changed() {
    let app = TestApp::new().await;
    let author = author_with_note(&app, "live").await;
    author.ok("PUT workflows/w/draft", json!({"definition": delayed("1h")})).await;
    let test = author.ok("POST workflows/w/test", json!({"to": "ann"})).await;
    author.ok("PUT workflows/w/draft", json!({"definition": {}})).await;
    assert_eq!(author.ok("POST workflows/w/test", json!({"to": "ann"})).await, test);
    for (route, to) in [("POST workflows/w/test", "bob"), ("POST workflows/other/test", "ann")] {
        assert!(author.call(route, json!({ "to": to })).await.text.contains("key_reused"), "{route}");
    }
}

#[tokio::test]
async fn an_unpublished_template_is_a_problem_of_its_workflows() {
    let app = TestApp::new().await;
    let author = author_with_note(&app, "live").await;
    author.ok("PUT workflows/w", delayed("1h")).await;
    assert!(author.get("workflows/w").await["problems"].is_null());
    author.ok("DELETE templates/note", Value::Null).await;
    let problems = json!(["step `mail`: `send.template`: `note` is not published"]);
    assert_eq!(author.get("workflows/w").await["problems"], problems);
    assert_eq!(author.get("workflows").await["data"][0]["problems"], problems);
}

#[tokio::test]
async fn a_play_limits_the_bytes_of_its_scenario_data_and_messages() {
    let app = TestApp::new().await;
    let author = Author::new(&app, "live").await;
    author.publish_note(&"{{ text }}".repeat(5)).await;
    let play = async |people: usize, bytes: usize| {
        let to = json!({"recipients": Vec::from_iter((0..people).map(|index| format!("user{index}")))});
        let scenario = json!({"events": [{"trigger": {"to": to, "data": {"text": "x".repeat(bytes)}}}]});
        author.call("POST workflows/w/play", json!({"definition": delayed("1h"), "scenario": scenario})).await
    };
    for (people, bytes) in [(1, 66_000), (90, 50_000)] {
        assert_eq!(play(people, bytes).await.error_pointers(), ["/scenario"], "{people}");
    }
    // Each email has 250 kB of HTML and as much text, so the ninth passes 4 MiB.
    let played = play(10, 50_000).await.json();
    assert_eq!(played["problems"], json!([]));
    assert_eq!([8, 9].map(|index| played["messages"][index]["previews"] == json!([])), [false, true]);
}

#[tokio::test]
async fn the_markdown_footer_has_the_unsubscribe_pages_label_in_every_language() {
    let app = TestApp::new().await;
    let author = Author::new(&app, "live").await;
    let languages: toml::Table = include_str!("../../src/preferences/pages/words.toml").parse().unwrap();
    for (language, words) in languages {
        let meta = format!("description = 'd'\nchannels = ['email']\nlocale = '{language}'\nclass = 'marketing'");
        let files = json!({"meta.toml": meta, "subject.txt": "s", "body.md": "b", "sample.json": "{}"});
        let preview = author.ok("POST templates/note/preview", json!({ "files": files })).await.to_string();
        assert!(preview.contains(&format!(">{}</a>", words["unsubscribe"].as_str().unwrap())), "{language}");
    }
}
