//! Broadcasts over HTTP: creation, audience upload, preview, start and completion.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::broadcasts::MAX_BROADCASTS;
use belfry_core::ports::clock::Clock as _;
use belfry_core::system::SystemTasks;
use belfry_core::worker::Supervisor;
use belfry_domain::BroadcastId;
use belfry_domain::zone::{LocalTime, Zone};
use belfry_service::broadcasts::fan_out;
use belfry_test_support::policy::policy;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use crate::test_app::*;

const BROADCASTS_PATH: &str = "/v1/broadcasts";
pub(super) const CSV: &str = "text/csv";
const JSON_LINES: &str = "application/x-ndjson";

pub(super) fn broadcast_request() -> Value {
    json!({"name": "spring sale", "notification": {"class": "marketing", "channels": ["email"],
        "content": {"subject": "Sale", "text": "Everything must go."}}})
}

async fn post_broadcast(app: &TestApp, key: &str, body: &Value) -> TestResponse {
    app.request(Method::POST, BROADCASTS_PATH).idempotency_key(key).json(body).send().await
}

/// Creates a broadcast and returns its URL path.
pub(super) async fn create_broadcast(app: &TestApp, key: &str, body: &Value) -> String {
    let response = post_broadcast(app, key, body).await;
    assert_eq!(response.status, 201, "{}", response.text);
    format!("{BROADCASTS_PATH}/{}", response.json()["id"].as_str().unwrap())
}

pub(super) async fn upload(app: &TestApp, path: &str, content_type: &str, file: &str) -> TestResponse {
    let mut request = app.request(Method::PUT, &format!("{path}/audience")).header("content-type", content_type);
    request.builder = request.builder.body(file.to_owned());
    request.send().await
}

pub(super) async fn broadcast_action(app: &TestApp, path: &str, action: &str) -> TestResponse {
    app.request(Method::POST, &format!("{path}/{action}")).send().await
}

pub(super) async fn get_broadcast(app: &TestApp, path: &str) -> Value {
    let response = app.get(path).await;
    assert_eq!(response.status, 200, "{}", response.text);
    response.json()
}

pub(super) fn start_fan_out(app: &TestApp, tasks: &Arc<SystemTasks>) -> Supervisor {
    let policy = Arc::new(policy());
    let deps = fan_out::FanOutDeps {
        broadcasts: app.store.clone(),
        deliveries: app.store.clone(),
        holds: app.store.clone(),
        rows: app.services.broadcast_rows(),
        clock: app.clock.clone(),
        telemetry: app.telemetry.clone(),
        policy: Arc::new(move || policy.clone()),
        node: "node-1".into(),
    };
    let supervisor = Supervisor::new(tasks.clone(), app.clock.clone(), app.telemetry.clone());
    supervisor.spawn("broadcasts", deps, fan_out::run);
    supervisor
}

/// Polls until the broadcast is in the given state.
pub(super) async fn wait_for_state(app: &TestApp, path: &str, state: &str) -> Value {
    let poll = async {
        loop {
            let broadcast = get_broadcast(app, path).await;
            if broadcast["state"] == state {
                return broadcast;
            }
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, poll)
        .await
        .unwrap_or_else(|_| panic!("the broadcast never reached state {state}"))
}

pub(super) fn audience_csv(row_count: u32) -> String {
    let rows = (0..row_count).map(|index| format!("{index},customer{index}@example.com\n"));
    format!("id,email\n{}", rows.collect::<String>())
}

#[tokio::test]
async fn slow_each_uploaded_row_becomes_one_notification() {
    let app = TestApp::new().await;
    let path = create_broadcast(&app, "launch", &broadcast_request()).await;
    let draft = get_broadcast(&app, &path).await;
    assert_eq!((&draft["state"], &draft["uploading"], draft.get("rows")), (&json!("draft"), &json!(false), None));
    let start_response = broadcast_action(&app, &path, "start").await;
    assert_eq!(start_response.problem(), (409, "not_in_this_state".into()));
    let upload_response = upload(&app, &path, CSV, &audience_csv(300)).await;
    assert_eq!(upload_response.status, 200, "{}", upload_response.text);
    assert_eq!(
        (&upload_response.json()["broadcast"]["state"], &upload_response.json()["broadcast"]["rows"]),
        (&json!("ready"), &json!(300))
    );
    let tasks = Arc::default();
    let fan_out = start_fan_out(&app, &tasks);
    assert_eq!(broadcast_action(&app, &path, "start").await.json()["state"], "running");
    let finished_broadcast = wait_for_state(&app, &path, "done").await;
    let expected_progress = json!({"walked": 300, "left": 0, "accepted": 300, "scheduled": 0, "suppressed": 0, "repeats": 0,
        "differing": 0, "refused": 0});
    assert_eq!(finished_broadcast["progress"], expected_progress);
    assert!(finished_broadcast["ended_at"].is_string() && finished_broadcast.get("rows").is_none());
    // The notifications are found by their group, which is the broadcast's id.
    let id: BroadcastId = finished_broadcast["id"].as_str().unwrap().parse().unwrap();
    let page = app.get(&format!("/v1/notifications?group={id}&limit=100")).await.json();
    assert_eq!((page["data"].as_array().unwrap().len(), &page["has_more"]), (100, &json!(true)));
    // Starting again with an extended file notifies only the new rows; nobody is notified twice.
    assert_eq!(broadcast_action(&app, &path, "start").await.json()["state"], "done");
    assert_eq!(upload(&app, &path, CSV, &audience_csv(310)).await.status, 200);
    broadcast_action(&app, &path, "start").await;
    let second_run = wait_for_state(&app, &path, "done").await;
    assert_eq!((&second_run["progress"]["accepted"], &second_run["progress"]["repeats"]), (&json!(10), &json!(300)));
    fan_out.stop();
    tasks.shutdown().await;
    let events = app.telemetry_events();
    let duplicate_count =
        events.iter().filter(|event| matches!(event, TelemetryEvent::DuplicateDetected { .. })).count();
    assert_eq!(duplicate_count, 300);
    let states: Vec<_> = events
        .iter()
        .filter_map(|event| {
            if let TelemetryEvent::Broadcast { event: change, .. } = event { Some(change.state.name()) } else { None }
        })
        .collect();
    assert_eq!(states, ["draft", "ready", "running", "done", "ready", "running", "done"]);
}

#[tokio::test]
async fn duplicate_request_returns_the_same_broadcast_and_key_reuse_is_rejected() {
    let app = TestApp::new().await;
    let first_response = post_broadcast(&app, "k", &broadcast_request()).await;
    assert_eq!((first_response.status.as_u16(), first_response.is_replayed()), (201, false));
    app.clock.advance(Duration::from_secs(1));
    let duplicate_response = post_broadcast(&app, "k", &broadcast_request()).await;
    assert_eq!(
        (duplicate_response.status.as_u16(), duplicate_response.is_replayed(), duplicate_response.text),
        (200, true, first_response.text.clone())
    );
    let mut different_request = broadcast_request();
    different_request["name"] = json!("another");
    assert_eq!(post_broadcast(&app, "k", &different_request).await.problem(), (422, "key_reused".into()));
    let keyless_response = app.request(Method::POST, BROADCASTS_PATH).json(&broadcast_request()).send().await;
    assert_eq!(keyless_response.problem(), (400, "missing_idempotency_key".into()));
    // Broadcasts and idempotency keys are scoped to their tenant.
    let other_tenant_key = app.create_api_key("other", "live", "main", ALL_PERMISSIONS).await;
    let id = first_response.json()["id"].as_str().unwrap().to_owned();
    let app = TestApp { api_key: other_tenant_key, ..app };
    assert_eq!(app.get(&format!("{BROADCASTS_PATH}/{id}")).await.problem(), (404, "not_found".into()));
    assert_eq!(upload(&app, &format!("{BROADCASTS_PATH}/{id}"), CSV, "id,email\n").await.problem().0, 404);
    assert_eq!(app.get(BROADCASTS_PATH).await.json(), json!({"data": []}));
    assert_eq!(post_broadcast(&app, "k", &different_request).await.status, 201);
}

#[tokio::test]
async fn all_invalid_fields_are_reported() {
    let app = TestApp::new().await;
    let body = json!({"name": "", "color": 1, "canary": 0, "rate": {"rows": 0, "per": "1w"}, "starts_at": "soon",
        "local_time": {"at": "09:00"}, "notification": {"class": "nothing", "to": {}, "unique": "u",
            "content": {"subject": "S", "txt": "T"}}});
    let response = post_broadcast(&app, "k", &body).await;
    assert_eq!(response.problem(), (422, "invalid".into()));
    let expected = [
        "/canary",
        "/color",
        "/local_time/zone",
        "/name",
        "/notification/class",
        "/notification/content/txt",
        "/notification/to",
        "/notification/unique",
        "/rate/per",
        "/starts_at",
    ];
    assert_eq!(response.error_pointers(), expected, "{}", response.text);
    for (body, pointer) in [
        (json!({"name": "n"}), "/notification"),
        (json!({"name": "n", "notification": {"class": "marketing", "data": "x"}}), "/notification/data"),
        (
            json!({"name": "n", "notification": broadcast_request()["notification"],
                "local_time": {"at": "9999-12-31T23:59:59", "zone": "UTC"}}),
            "/local_time/at",
        ),
        (json!({"name": "n", "notification": {"class": "marketing", "template": "none"}}), "/notification/template"),
        (
            json!({"name": "n", "notification": {"class": "marketing", "content": {"text": "T", "subject": "S"},
            "data": {}}}),
            "/notification/data",
        ),
        (
            json!({"name": "n", "notification": {"class": "marketing", "content": {"text": "T", "subject": "S"}},
            "rate": {"rows": 5, "per": "10ms"}}),
            "/rate/per",
        ),
        (
            json!({"name": "n", "notification": {"class": "marketing", "content": {"text": "T", "subject": "S"}},
            "local_time": {"at": "2026-13-01T00:00:00", "zone": "UTC"}}),
            "/local_time/at",
        ),
    ] {
        let response = post_broadcast(&app, "k", &body).await;
        assert_eq!(response.error_pointers(), [pointer], "{}", response.text);
    }
}

#[tokio::test]
async fn invalid_rows_are_reported_by_line_and_the_rest_are_accepted() {
    let app = TestApp::new().await;
    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    let file = "id,Email,first_name,emial\n1,ann@example.com,Ann,\n2,nobody,Bob,\n,carl@example.com,Carl,\n3,x@example.com,X,\n";
    let response = upload(&app, &path, CSV, file).await;
    let upload_result = response.json();
    let broadcast = &upload_result["broadcast"];
    assert_eq!((&broadcast["rows"], &broadcast["bad_rows"]), (&json!(2), &json!(2)));
    let row_error = |line: u64, field: &str, detail: &str| json!({"line": line, "field": field, "detail": detail});
    assert_eq!(
        broadcast["bad"],
        json!([
            row_error(3, "email", "must be an email address such as ann@example.com"),
            row_error(4, "id", "must have 1 to 255 visible ASCII characters")
        ])
    );
    // The broadcast's content is inline, so no column is used as template data.
    assert_eq!((&upload_result["filling"], &upload_result["unused"]), (&json!([]), &json!(["first_name", "emial"])));
    assert_eq!(upload_result["perhaps"], json!([{"column": "emial", "meant": "email"}]));
    // An invalid file leaves the audience unchanged.
    let response = upload(&app, &path, CSV, "contact,name\na@example.com,x\n").await;
    assert_eq!((response.problem(), response.error_pointers()), ((422, "invalid".into()), vec!["/header".to_owned()]));
    let response = upload(&app, &path, "application/pdf", "x").await;
    assert_eq!(response.problem(), (415, "unsupported_audience".into()));
    let broadcast = get_broadcast(&app, &path).await;
    assert_eq!(
        (&broadcast["rows"], &broadcast["uploading"], &broadcast["state"]),
        (&json!(2), &json!(false), &json!("ready"))
    );
    // JSON lines, then a file without any valid row.
    let line = json!({"id": "1", "to": {"email": "ann@example.com"}});
    assert_eq!(upload(&app, &path, JSON_LINES, &format!("{line}\n")).await.json()["broadcast"]["rows"], 1);
    let empty_upload_result = upload(&app, &path, CSV, "id,email\n1,nobody\n").await.json();
    assert_eq!(
        (&empty_upload_result["broadcast"]["state"], empty_upload_result["broadcast"].get("rows")),
        (&json!("draft"), None)
    );
    assert_eq!(empty_upload_result["broadcast"]["bad"].as_array().unwrap().len(), 1);
    // No address from a file appears in telemetry.
    assert!(!format!("{:?}", app.telemetry_events()).contains("example.com"));
}

#[tokio::test]
async fn an_interrupted_upload_is_discarded_and_can_be_retried() {
    let app = TestApp::new().await;
    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    let mut socket = TcpStream::connect(app.addr).await.unwrap();
    let head = format!(
        "PUT {path}/audience HTTP/1.1\r\nHost: belfry\r\nAuthorization: Bearer {}\r\nContent-Type: text/csv\r\n\
         Content-Length: 1000000\r\n\r\n",
        app.api_key
    );
    socket.write_all(head.as_bytes()).await.unwrap();
    socket.write_all(audience_csv(500).as_bytes()).await.unwrap();
    let upload_started = async { while get_broadcast(&app, &path).await["uploading"] != true {} };
    tokio::time::timeout(TEST_TIMEOUT, upload_started).await.unwrap();
    drop(socket);
    let broadcast = get_broadcast(&app, &path).await;
    assert_eq!((&broadcast["state"], broadcast.get("rows")), (&json!("draft"), None));
    let upload_response = upload(&app, &path, CSV, &audience_csv(500)).await;
    assert_eq!(upload_response.json()["broadcast"]["rows"], 500, "{}", upload_response.text);
}

#[tokio::test]
async fn a_broadcast_is_paused_resumed_and_aborted_manually() {
    let app = TestApp::new().await;
    let body = json!({"name": "n", "notification": broadcast_request()["notification"], "canary": 10, "rate": {"rows": 600, "per": "1m"},
        "local_time": {"at": "2027-01-15T09:00:00", "zone": "Europe/Stockholm"}});
    let path = create_broadcast(&app, "k", &body).await;
    let broadcast = get_broadcast(&app, &path).await;
    assert_eq!((&broadcast["canary"], &broadcast["rate"]), (&json!(10), &json!({"rows": 600, "per": "1m"})));
    assert_eq!(broadcast["local_time"], body["local_time"]);
    assert_eq!(broadcast_action(&app, &path, "pause").await.problem(), (409, "not_in_this_state".into()));
    upload(&app, &path, CSV, &audience_csv(20)).await;
    for action in ["start", "start", "resume"] {
        assert_eq!(broadcast_action(&app, &path, action).await.json()["state"], "running");
    }
    assert_eq!(upload(&app, &path, CSV, &audience_csv(20)).await.problem(), (409, "not_in_this_state".into()));
    let paused_broadcast = broadcast_action(&app, &path, "pause").await.json();
    assert_eq!((&paused_broadcast["state"], &paused_broadcast["why"]), (&json!("paused"), &json!("asked")));
    let aborted_broadcast = broadcast_action(&app, &path, "abort").await.json();
    assert_eq!((&aborted_broadcast["state"], &aborted_broadcast["why"]), (&json!("aborted"), &json!("asked")));
    for action in ["start", "pause", "resume"] {
        assert_eq!(
            broadcast_action(&app, &path, action).await.problem(),
            (409, "not_in_this_state".into()),
            "{action}"
        );
    }
    assert_eq!(broadcast_action(&app, &path, "abort").await.json()["state"], "aborted");
    for action in ["start", "preview", "abort"] {
        let response = broadcast_action(&app, &format!("{BROADCASTS_PATH}/brc_0123456789abcdef01234567"), action).await;
        assert_eq!(response.problem(), (404, "not_found".into()), "{action}");
    }
}

#[tokio::test]
async fn a_canary_pauses_automatically_and_rows_use_their_own_time_zone() {
    let app = TestApp::new().await;
    let local_time_text = nine_oclock_in_days(5);
    let body = json!({"name": "n", "notification": broadcast_request()["notification"], "canary": 2,
        "local_time": {"at": local_time_text, "zone": "Europe/Stockholm"}});
    let path = create_broadcast(&app, "k", &body).await;
    let file = "id,email,time_zone\n1,a@example.com,\n2,b@example.com,Asia/Tokyo\n3,c@example.com,America/New_York\n";
    upload(&app, &path, CSV, file).await;
    let tasks = Arc::default();
    let fan_out = start_fan_out(&app, &tasks);
    broadcast_action(&app, &path, "start").await;
    let mut paused_broadcast = wait_for_state(&app, &path, "paused").await;
    paused_broadcast.as_object_mut().unwrap().remove("file_fingerprint").unwrap();
    assert_eq!((&paused_broadcast["why"], &paused_broadcast["progress"]["walked"]), (&json!("canary"), &json!(2)));
    assert_eq!(
        broadcast_action(&app, &path, "start").await.json(),
        paused_broadcast,
        "a repeated start must not resume past the canary"
    );
    broadcast_action(&app, &path, "resume").await;
    let finished_broadcast = wait_for_state(&app, &path, "done").await;
    assert_eq!(
        (&finished_broadcast["progress"]["scheduled"], &finished_broadcast["progress"]["accepted"]),
        (&json!(3), &json!(3))
    );
    fan_out.stop();
    tasks.shutdown().await;
    let group = finished_broadcast["id"].as_str().unwrap();
    let page = app.get(&format!("/v1/notifications?group={group}")).await.json();
    let mut send_times: Vec<i64> =
        page["data"].as_array().unwrap().iter().map(|notification| parse_unix_ms(&notification["send_at"])).collect();
    send_times.sort_unstable();
    let local_time: LocalTime = local_time_text.parse().unwrap();
    let instant_in = |zone: &str| zone.parse::<Zone>().unwrap().to_instant(local_time).unwrap().0;
    assert_eq!(send_times, ["Asia/Tokyo", "Europe/Stockholm", "America/New_York"].map(instant_in));
}

fn parse_unix_ms(timestamp: &Value) -> i64 {
    belfry_request::instant::parse(timestamp.as_str().unwrap()).unwrap().0
}

/// Returns 09:00, as a local time, `days` days from now.
fn nine_oclock_in_days(days: u64) -> String {
    use belfry_core::ports::clock::Clock as _;
    let at = belfry_core::system::SystemClock.now().plus(Duration::from_secs(days * 24 * 3600));
    format!("{}T09:00:00", &belfry_request::instant::rfc3339(at)[..10])
}

#[tokio::test]
async fn ended_broadcasts_are_evicted_to_make_room_for_new_ones() {
    let app = TestApp::new().await;
    for index in 0..MAX_BROADCASTS {
        create_broadcast(&app, &format!("k{index}"), &broadcast_request()).await;
    }
    let response = post_broadcast(&app, "more", &broadcast_request()).await;
    assert_eq!(response.problem(), (409, "too_many_broadcasts".into()));
    let broadcasts = app.get(BROADCASTS_PATH).await.json()["data"].as_array().unwrap().clone();
    assert_eq!(broadcasts.len(), MAX_BROADCASTS);
    let aborted_id = broadcasts[100]["id"].as_str().unwrap();
    broadcast_action(&app, &format!("{BROADCASTS_PATH}/{aborted_id}"), "abort").await;
    create_broadcast(&app, "more", &broadcast_request()).await;
    assert_eq!(app.get(&format!("{BROADCASTS_PATH}/{aborted_id}")).await.problem().0, 404);
}

#[tokio::test]
async fn recipient_ids_with_symbols_survive_an_upload() {
    let app = TestApp::new().await;
    // A CSV export writes an apostrophe before `=` and `+`. Dropping it would change the row's id, so it is reported.
    let ids = ["auth0|64f", "=YW5u/Lw==", "+46701234567", "'=Ym9i"];
    let rows = ids.iter().enumerate().map(|(index, id)| format!("{id},c{index}@example.com\n"));
    let path = create_broadcast(&app, "launch", &broadcast_request()).await;
    let response = upload(&app, &path, CSV, &format!("recipient,email\n{}", rows.collect::<String>())).await;
    assert_eq!(response.json()["broadcast"]["rows"], ids.len(), "{}", response.text);
    assert_eq!(response.json()["warnings"][0]["line"], 5, "{}", response.text);
    let tasks = Arc::default();
    let fan_out = start_fan_out(&app, &tasks);
    broadcast_action(&app, &path, "start").await;
    wait_for_state(&app, &path, "done").await;
    fan_out.stop();
    tasks.shutdown().await;
    for id in ids {
        let search = app.request(Method::POST, "/v1/notifications/search").json(&json!({"recipient": id}));
        assert_eq!(search.send().await.json()["data"].as_array().unwrap().len(), 1, "{id}");
    }
}

/// Sends the file, and returns the broadcast and its notifications in the order of their references.
pub(super) async fn run_broadcast(app: &TestApp, path: &str, file: &str) -> (Value, Vec<Value>) {
    assert_eq!(upload(app, path, CSV, file).await.status, 200);
    broadcast_action(app, path, "start").await;
    let tasks = Arc::default();
    let fan_out = start_fan_out(app, &tasks);
    let broadcast = wait_for_state(app, path, "done").await;
    fan_out.stop();
    tasks.shutdown().await;
    let mut notifications = app.get("/v1/notifications").await.json()["data"].as_array().unwrap().clone();
    notifications.sort_by_key(|notification| notification["reference"].to_string());
    (broadcast, notifications)
}

#[tokio::test]
async fn rows_at_a_local_time_keep_to_the_rate_across_workers_and_uploads() {
    let app = TestApp::new().await;
    let at = nine_oclock_in_days(5);
    let mut body = broadcast_request();
    body["rate"] = json!({"rows": 100});
    body["local_time"] = json!({"at": at, "zone": "UTC"});
    let path = create_broadcast(&app, "k", &body).await;
    run_broadcast(&app, &path, &audience_csv(3)).await;

    let file = "id,email\n3,new@example.com\n0,customer0@example.com\n";
    let (broadcast, notifications) = run_broadcast(&app, &path, file).await;

    let start = parse_unix_ms(&json!(at + "Z"));
    let offsets =
        Vec::from_iter(notifications.iter().map(|notification| parse_unix_ms(&notification["send_at"]) - start));
    assert_eq!(offsets, [0, 10, 20, 30]);
    assert_eq!(broadcast["progress"]["repeats"], 1);
}

#[tokio::test]
async fn a_partial_broadcast_reaches_the_inbox_of_someone_without_a_device() {
    let app = TestApp::new().await;
    let notification =
        json!({"class": "marketing", "channels": ["push", "inbox"], "content": {"push": {"title": "Sale"}}});
    let path = create_broadcast(&app, "k", &json!({"name": "n", "notification": notification, "partial": true})).await;

    let (broadcast, notifications) = run_broadcast(&app, &path, "recipient,email\nann,\n,bob@example.com\n").await;

    assert_eq!(broadcast["progress"]["refused"], 1, "Bob has neither channel");
    assert_eq!(notifications[0]["deliveries"][0]["channel"], "inbox");
    assert_eq!(notifications[0]["skipped_channels"], json!({"push": "no_address"}));
}

/// The class `marketing` expires after a day.
#[tokio::test]
async fn a_broadcast_that_would_begin_after_its_classs_expiry_waits_for_a_resume() {
    let app = TestApp::new().await;
    let hour = Duration::from_secs(3_600);
    let mut paths = Vec::new();
    for (key, starts_in) in [("today", hour), ("tomorrow", 50 * hour)] {
        let mut request = broadcast_request();
        request["starts_at"] = app.clock.now().plus(starts_in).to_rfc3339().into();
        let path = create_broadcast(&app, key, &request).await;
        upload(&app, &path, CSV, &audience_csv(3)).await;
        assert_eq!(broadcast_action(&app, &path, "start").await.json()["state"], "running");
        paths.push(path);
    }
    app.clock.advance(72 * hour);
    let tasks = Arc::default();
    let _fan_out = start_fan_out(&app, &tasks);
    wait_for_state(&app, &paths[1], "done").await;
    let paused = wait_for_state(&app, &paths[0], "paused").await;
    assert_eq!(paused["why"], "late");
    assert_eq!(paused["progress"]["walked"], 0);
    broadcast_action(&app, &paths[0], "resume").await;
    assert_eq!(wait_for_state(&app, &paths[0], "done").await["progress"]["accepted"], 3);
}

#[tokio::test]
async fn a_half_sent_broadcast_that_has_stood_still_for_its_classs_expiry_waits_for_a_resume() {
    for (hours, expected) in [(20, "done"), (72, "paused")] {
        let app = TestApp::new().await;
        let mut request = broadcast_request();
        request["rate"] = json!({"rows": 1, "per": "1h"});
        let path = create_broadcast(&app, "k", &request).await;
        upload(&app, &path, CSV, &audience_csv(2)).await;
        broadcast_action(&app, &path, "start").await;
        let tasks = Arc::default();
        let fan_out = start_fan_out(&app, &tasks);
        while get_broadcast(&app, &path).await["progress"]["walked"] != 1 {}
        fan_out.stop();
        tasks.shutdown().await;

        app.clock.advance(hours * Duration::from_secs(3_600));
        let tasks = Arc::default();
        let _fan_out = start_fan_out(&app, &tasks);
        let broadcast = wait_for_state(&app, &path, expected).await;
        if expected == "paused" {
            assert_eq!(json!([broadcast["why"], broadcast["progress"]["walked"]]), json!(["late", 1]));
            broadcast_action(&app, &path, "resume").await;
            wait_for_state(&app, &path, "done").await;
        }
    }
}

#[tokio::test]
async fn results_count_unreadable_rows_as_missed() {
    let app = TestApp::new().await;
    for bad_count in [2, 150] {
        let path = create_broadcast(&app, &bad_count.to_string(), &broadcast_request()).await;
        run_broadcast(&app, &path, &format!("email\nann@example.com\n{}", "nobody\n".repeat(bad_count))).await;
        assert_eq!(get_broadcast(&app, &format!("{path}/results")).await["missed"], bad_count);
    }
}

#[tokio::test]
async fn results_count_only_the_broadcasts_own_notifications_in_a_named_group() {
    let app = TestApp::new().await;
    let mut request = broadcast_request();
    request["notification"]["group"] = json!("news");
    let path = create_broadcast(&app, "launch", &request).await;
    let post = async |path: &str, body: Value| {
        let response = app.request(Method::POST, path).json(&body).send().await;
        assert!(response.status == 200 || response.status == 201, "{}", response.text);
        response.json()
    };
    post("/v1/suppressions", json!({"channel": "email", "address": "customer7@example.com", "kind": "manual"})).await;
    let mut direct = request["notification"].take();
    direct["to"] = json!({"email": "ann@example.com"});
    let response = app.request(Method::POST, "/v1/notifications").idempotency_key("direct").json(&direct).send().await;
    assert_eq!(response.status, 202);
    upload(&app, &path, CSV, &audience_csv(130)).await;
    let tasks = Arc::default();
    let fan_out = start_fan_out(&app, &tasks);
    broadcast_action(&app, &path, "start").await;
    wait_for_state(&app, &path, "done").await;
    fan_out.stop();
    tasks.shutdown().await;
    let mut pages = vec![get_broadcast(&app, &format!("{path}/results")).await];
    while let Some(cursor) = pages.last().unwrap()["next_cursor"].as_str().map(str::to_owned) {
        pages.push(get_broadcast(&app, &format!("{path}/results?cursor={cursor}")).await);
    }
    let count = |name: &str| pages.iter().map(|page| page[name].as_u64().unwrap()).sum::<u64>();
    assert_eq!(["sent", "waiting", "missed"].map(count), [0, 129, 1]);
    let missed =
        post("/v1/notifications/search", json!({"group": pages[0]["group"], "missed": true})).await["data"].take();
    assert_eq!((missed.as_array().unwrap().len(), &missed[0]["reference"]), (1, &json!("7")));
    assert_eq!(app.get(&format!("{path}/results?cursor=x")).await.status, 400);
}
