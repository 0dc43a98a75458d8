//! The memory budget that all request bodies share.

use std::time::Duration;

use belfry_api::ApiLimits;
use belfry_api::state::body_budget::BodyBudget;
use belfry_core::ports::api_keys::KeyPermission;
use belfry_test_support::wait::wait_until;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use crate::broadcasts::{CSV, audience_csv, broadcast_request, create_broadcast, upload};
use crate::test_app::*;

const KIB: usize = 1024;

/// Starts a server whose budget allows 3 MiB of bodies to be arriving at once. One API key may use 2 MiB of that.
async fn app_with_small_budget() -> (TestApp, BodyBudget) {
    let body_budget = BodyBudget::new(8 * KIB * KIB);
    let limits = ApiLimits {
        body_budget: body_budget.clone(),
        body_deadline: Duration::from_secs(600),
        store_deadline: TEST_TIMEOUT,
        ..ApiLimits::default()
    };
    (TestApp::with_options(TestAppOptions { limits, ..TestAppOptions::default() }).await, body_budget)
}

fn email_of_size(bytes: usize) -> Value {
    let content = json!({"subject": "S", "text": "x".repeat(bytes)});
    json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": content})
}

/// Sends the beginning of a notification and leaves the connection open.
async fn start_stalled_request(app: &TestApp, content_encoding: &str, partial_body: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(app.addr).await.unwrap();
    let head = format!(
        "POST /v1/notifications HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {}\r\nIdempotency-Key: stalled\r\n\
         Content-Type: application/json\r\nContent-Encoding: {content_encoding}\r\nContent-Length: 9000000\r\n\r\n",
        app.api_key
    );
    stream.write_all(&[head.as_bytes(), partial_body].concat()).await.unwrap();
    stream
}

async fn wait_for_received_bytes(budget: &BodyBudget, bytes: usize) {
    let budget = budget.clone();
    let wait =
        move || wait_until("the bytes are charged", TEST_TIMEOUT, || (budget.received_bytes() == bytes).then_some(()));
    tokio::task::spawn_blocking(wait).await.unwrap();
}

#[tokio::test]
async fn a_stalled_sender_uses_up_only_its_own_share() {
    let (app, budget) = app_with_small_budget().await;
    let broadcast_path = create_broadcast(&app, "news", &broadcast_request()).await;
    // The first 16 KiB are not charged to the budget.
    let stalled_connection = start_stalled_request(&app, "identity", &vec![b' '; (2048 + 16) * KIB]).await;
    wait_for_received_bytes(&budget, 2048 * KIB).await;

    let large_email = email_of_size(300 * KIB);
    let busy_response = app.send("large", &large_email).await;
    assert_eq!((busy_response.problem(), busy_response.header("retry-after")), ((503, "busy".into()), Some("1")));
    assert_eq!(upload(&app, &broadcast_path, CSV, &audience_csv(2)).await.problem(), (503, "busy".into()));
    assert_eq!(app.send("small", &email_of_size(100)).await.status, 202);
    let other_key = app.create_api_key("other", "live", "main", &[KeyPermission::Send]).await;
    let other_tenant_request = app.client.request(Method::POST, format!("http://{}/v1/notifications", app.addr));
    let other_tenant_request =
        other_tenant_request.bearer_auth(other_key).header("idempotency-key", "large").json(&large_email);
    assert_eq!(other_tenant_request.send().await.unwrap().status(), 202);

    drop(stalled_connection);
    wait_for_received_bytes(&budget, 0).await;
    let retry_response = app.send("large", &large_email).await;
    assert_eq!((retry_response.status.as_u16(), retry_response.is_replayed()), (202, false));
}

#[tokio::test]
async fn a_stalled_compressed_body_is_charged_only_for_its_compressed_size() {
    let (app, budget) = app_with_small_budget().await;
    let compressed = include_bytes!("two_mebibytes.json.gz").repeat(10);
    let _stalled_connection = start_stalled_request(&app, "gzip", &compressed).await;
    wait_for_received_bytes(&budget, compressed.len() - 16 * KIB).await;
    assert_eq!(app.send("large", &email_of_size(900 * KIB)).await.status, 202);
}
