//! What stops a broadcast or its upload, and what must not stop it.

use std::sync::Arc;

use belfry_core::last_loss::LastLoss;
use belfry_core::ports::broadcasts::{BroadcastStore as _, ChunkId, MAX_BROADCASTS};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::broadcasts::{
    CSV, audience_csv, broadcast_action, broadcast_request, create_broadcast, get_broadcast, start_fan_out, upload,
    wait_for_state,
};
use crate::request_bodies::gzip_stored;
use crate::test_app::{TEST_TIMEOUT, TestApp};

async fn start_broadcast(app: &TestApp, key: &str, body: &Value) -> String {
    let path = create_broadcast(app, key, body).await;
    upload(app, &path, CSV, &audience_csv(2)).await;
    assert_eq!(broadcast_action(app, &path, "start").await.json()["state"], "running");
    path
}

#[tokio::test]
async fn a_cancellation_pauses_broadcasts_that_would_create_more_matching_notifications() {
    let app = TestApp::new().await;
    let (mistaken_path, other_path) = (
        start_broadcast(&app, "wrong", &broadcast_request()).await,
        start_broadcast(&app, "other", &broadcast_request()).await,
    );
    let id = get_broadcast(&app, &mistaken_path).await["id"].clone();
    let paused_by_cancellation = async |filter: Value, dry_run: bool| {
        let body = json!({"filter": filter, "dry_run": dry_run, "why": "wrong prices"});
        let response = app.request(Method::POST, "/v1/cancellations").json(&body).send().await;
        assert_eq!(response.status, 200, "{}", response.text);
        response.json()["paused_broadcasts"].clone()
    };
    for non_matching_filter in
        [json!({"group": id, "reference": "1"}), json!({"class": "receipt"}), json!({"template": "receipt"})]
    {
        assert_eq!(paused_by_cancellation(non_matching_filter, false).await, Value::Null);
    }
    assert_eq!(paused_by_cancellation(json!({"group": id}), true).await, json!([id]));
    assert_eq!(get_broadcast(&app, &mistaken_path).await["state"], "running");
    for _ in 0..2 {
        assert_eq!(paused_by_cancellation(json!({"group": id}), false).await, json!([id]));
    }
    assert_eq!(get_broadcast(&app, &mistaken_path).await["why"], "cancelled");
    assert_eq!(get_broadcast(&app, &other_path).await["state"], "running");
}

#[tokio::test]
async fn a_broadcast_that_was_ready_before_a_loss_waits_for_a_resume() {
    let app = TestApp::new().await;
    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    upload(&app, &path, CSV, &audience_csv(2)).await;
    let platform = &app.services.platform;
    platform.loss_gate.set_last_loss(Some(LastLoss::of_restore(platform.clock.now())));
    for _ in 0..2 {
        upload(&app, &path, CSV, &audience_csv(2)).await;
        assert_eq!(broadcast_action(&app, &path, "start").await.json()["why"], "restored");
    }
    assert_eq!(broadcast_action(&app, &path, "resume").await.json()["state"], "running");
}

#[tokio::test]
async fn broadcasts_for_tomorrow_do_not_block_one_that_is_due_now() {
    let app = TestApp::new().await;
    let mut future_request = broadcast_request();
    future_request["starts_at"] = json!((jiff::Timestamp::now() + jiff::SignedDuration::from_hours(24)).to_string());
    for index in 1..MAX_BROADCASTS {
        start_broadcast(&app, &format!("k{index}"), &future_request).await;
    }
    let path = start_broadcast(&app, "now", &broadcast_request()).await;
    let tasks = Arc::default();
    let fan_out = start_fan_out(&app, &tasks);
    assert_eq!(wait_for_state(&app, &path, "done").await["progress"]["accepted"], 2);
    fan_out.stop();
    tasks.shutdown().await;
}

#[tokio::test]
async fn every_member_of_a_multi_member_gzip_upload_is_read() {
    let app = TestApp::new().await;
    let path = format!("{}/audience", create_broadcast(&app, "k", &broadcast_request()).await);
    let upload_with_suffix = |suffix: &[u8]| {
        let mut request =
            app.request(Method::PUT, &path).header("content-type", CSV).header("content-encoding", "gzip");
        request.builder = request.builder.body([&gzip_stored(audience_csv(3).as_bytes()), suffix].concat());
        request.send()
    };
    assert_eq!(upload_with_suffix(&gzip_stored(b"9,ann@example.com\n")).await.json()["broadcast"]["rows"], 4);
    assert_eq!(upload_with_suffix(b"9,ann@example.com\n").await.problem(), (400, "bad_body".into()));
}

#[tokio::test]
async fn rows_uploaded_after_an_abort_are_not_stored() {
    let app = TestApp::new().await;
    let (path, file) = (create_broadcast(&app, "k", &broadcast_request()).await, audience_csv(10));
    let mut socket = TcpStream::connect(app.addr).await.unwrap();
    let head = format!(
        "PUT {path}/audience HTTP/1.1\r\nHost: belfry\r\nAuthorization: Bearer {}\r\nContent-Type: text/csv\r\n\
         Content-Length: {}\r\n\r\n",
        app.api_key,
        file.len()
    );
    socket.write_all(head.as_bytes()).await.unwrap();
    tokio::time::timeout(TEST_TIMEOUT, async { while get_broadcast(&app, &path).await["uploading"] != true {} })
        .await
        .unwrap();
    let broadcast = broadcast_action(&app, &path, "abort").await.json()["id"].as_str().unwrap().parse().unwrap();
    socket.write_all(file.as_bytes()).await.unwrap();
    let mut status_line = [0; 12];
    socket.read_exact(&mut status_line).await.unwrap();
    assert_eq!(&status_line, b"HTTP/1.1 409");
    assert_eq!(app.store.get_rows(ChunkId { broadcast, upload_number: 1, chunk_index: 0 }).await, Ok(None));
}
