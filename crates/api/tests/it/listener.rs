//! The HTTP listener: timeouts, draining and health checks.

use std::sync::Arc;
use std::time::Duration;

use belfry_api::ApiLimits;
use belfry_api::server::{ServerLimits, ShutdownReport};
use belfry_core::observe::circuits::OpenCircuit;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_domain::breaker::CircuitOpenReason;
use belfry_domain::{ReasonCode, UnixMs};
use belfry_store_contract::failing::FailingStore;
use reqwest::Method;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::test_app::*;

async fn connect(app: &TestApp) -> TcpStream {
    TcpStream::connect(app.addr).await.unwrap()
}

/// Reads until the connection closes, which must happen within the timeout.
async fn read_until_closed(stream: &mut TcpStream) -> String {
    let mut received = Vec::new();
    match tokio::time::timeout(TEST_TIMEOUT, stream.read_to_end(&mut received))
        .await
        .expect("the connection closes before the timeout")
    {
        Ok(_) => {}
        // The server closed the connection while the client's bytes were still in flight.
        Err(error) => assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset),
    }
    String::from_utf8(received).unwrap()
}

fn livez_request() -> &'static [u8] {
    b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n"
}

/// Reads one `/livez` response, whose body is known.
async fn read_livez_response(stream: &mut TcpStream) -> String {
    let mut received = Vec::new();
    let read_response = async {
        while !received.ends_with(b"{\"alive\":true}") {
            assert!(stream.read_buf(&mut received).await.unwrap() > 0, "{}", String::from_utf8_lossy(&received));
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, read_response).await.expect("a response arrives before the timeout");
    String::from_utf8(received).unwrap()
}

#[tokio::test]
async fn request_headers_that_arrive_slowly_time_out() {
    let server_limits = ServerLimits { header_timeout: Duration::from_millis(200), ..ServerLimits::default() };
    let app = TestApp::with_options(TestAppOptions { server_limits, ..TestAppOptions::default() }).await;
    // Three cases: no bytes at all, partial headers, and partial headers of a second request.
    let mut silent_stream = connect(&app).await;
    assert_eq!(read_until_closed(&mut silent_stream).await, "");
    let mut slow_stream = connect(&app).await;
    slow_stream.write_all(b"GET /livez HTT").await.unwrap();
    read_until_closed(&mut slow_stream).await;
    let mut reused_stream = connect(&app).await;
    reused_stream.write_all(livez_request()).await.unwrap();
    read_livez_response(&mut reused_stream).await;
    reused_stream.write_all(b"GET /liv").await.unwrap();
    read_until_closed(&mut reused_stream).await;
}

#[tokio::test]
async fn the_idle_timeout_is_longer_than_the_header_timeout() {
    let server = ServerLimits {
        header_timeout: Duration::from_millis(100),
        idle_timeout: Duration::from_millis(600),
        ..ServerLimits::default()
    };
    let app = TestApp::with_options(TestAppOptions { server_limits: server, ..TestAppOptions::default() }).await;
    let mut stream = connect(&app).await;
    stream.write_all(livez_request()).await.unwrap();
    read_livez_response(&mut stream).await;
    let idle_since = app.clock.monotonic();
    assert_eq!(read_until_closed(&mut stream).await, "");
    assert!(app.clock.monotonic() - idle_since >= Duration::from_millis(500));
}

#[tokio::test]
async fn oversized_headers_are_refused() {
    let app = TestApp::new().await;
    let mut stream = connect(&app).await;
    let oversized_request = format!("GET /livez HTTP/1.1\r\nHost: x\r\nX-Long: {}\r\n\r\n", "x".repeat(32 * 1024));
    // The server may close the connection before it has read the whole request.
    let write_result = stream.write_all(oversized_request.as_bytes()).await;
    let response = read_until_closed(&mut stream).await;
    assert!(response.starts_with("HTTP/1.1 431") || (response.is_empty() && write_result.is_err()), "{response}");
}

#[tokio::test]
async fn an_idle_connection_gives_way_to_a_request_over_the_limit() {
    let app = app_with_one_connection(2).await;
    let mut idle_stream = connect(&app).await;
    idle_stream.write_all(livez_request()).await.unwrap();
    read_livez_response(&mut idle_stream).await;
    assert_eq!(app.get("/livez").await.status, 200);
    assert_eq!(app.get("/v1/notifications").await.status, 200);
    assert_eq!(read_until_closed(&mut idle_stream).await, "");
}

async fn app_with_one_connection(spare_connections: usize) -> TestApp {
    let server_limits = ServerLimits {
        max_connections: 1,
        spare_connections,
        header_timeout: 10 * TEST_TIMEOUT,
        idle_timeout: 10 * TEST_TIMEOUT,
        ..ServerLimits::default()
    };
    TestApp::with_options(TestAppOptions { server_limits, ..TestAppOptions::default() }).await
}

#[tokio::test]
async fn health_checks_are_answered_while_every_connection_is_busy_waiting_or_silent() {
    let app = app_with_one_connection(1).await;
    let long_poll =
        format!("GET /v1/outbox?wait=30 HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {}\r\n\r\n", app.api_key);
    let mut streams = Vec::new();
    for request in [long_poll.as_str(), long_poll.as_str(), "GET /liv", ""] {
        let mut stream = connect(&app).await;
        stream.write_all(request.as_bytes()).await.unwrap();
        streams.push(stream);
    }
    for path in ["/livez", "/readyz", "/metrics"] {
        assert_eq!(app.get(path).await.status, 200, "{path}");
    }
    let refusal = read_until_closed(&mut streams[1]).await;
    assert!(refusal.starts_with("HTTP/1.1 503") && refusal.contains("http.max_connections"), "{refusal}");
}

#[tokio::test]
async fn shutdown_does_not_wait_for_idle_connections_or_long_polls() {
    let app = TestApp::new().await;
    let mut idle_stream = connect(&app).await;
    idle_stream.write_all(livez_request()).await.unwrap();
    read_livez_response(&mut idle_stream).await;
    let mut unused_stream = connect(&app).await;
    // A long poll, like the one that an open outbox page holds.
    let mut long_poll_stream = connect(&app).await;
    let request =
        format!("GET /v1/outbox?wait=30 HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {}\r\n\r\n", app.api_key);
    long_poll_stream.write_all(request.as_bytes()).await.unwrap();
    // Once a later request has been answered, the long poll has started.
    assert_eq!(app.get("/livez").await.status, 200);
    let started_at = app.clock.monotonic();
    app.drain.begin();
    assert_eq!(read_until_closed(&mut idle_stream).await, "");
    assert_eq!(read_until_closed(&mut unused_stream).await, "");
    let response = read_until_closed(&mut long_poll_stream).await;
    assert!(response.is_empty() || response.contains("{\"messages\":[]}"), "{response}");
    let report =
        tokio::time::timeout(TEST_TIMEOUT, app.server).await.expect("the server stops before the timeout").unwrap();
    assert_eq!(report, ShutdownReport { aborted_connections: 0 });
    assert!(app.clock.monotonic() - started_at < Duration::from_secs(10));
    assert!(TcpStream::connect(app.addr).await.is_err());
}

#[tokio::test]
async fn open_requests_are_finished_within_the_grace_period() {
    let app = TestApp::new().await;
    let mut stream = connect(&app).await;
    let body =
        json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": "T"}})
            .to_string();
    let (body_start, body_rest) = body.split_at(10);
    let head = format!(
        "POST /v1/notifications HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {}\r\nIdempotency-Key: k\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\nExpect: 100-continue\r\n\r\n",
        app.api_key,
        body.len()
    );
    stream.write_all(head.as_bytes()).await.unwrap();
    // The server sends `100 Continue`, so the request is in progress.
    let mut response = [0; 25];
    tokio::time::timeout(TEST_TIMEOUT, stream.read_exact(&mut response))
        .await
        .expect("a response arrives before the timeout")
        .unwrap();
    assert!(response.starts_with(b"HTTP/1.1 100"));
    stream.write_all(body_start.as_bytes()).await.unwrap();
    app.drain.begin();
    stream.write_all(body_rest.as_bytes()).await.unwrap();
    let response = read_until_closed(&mut stream).await;
    assert!(response.contains("HTTP/1.1 202") && response.contains("\"state\":\"queued\""), "{response}");
    assert_eq!(app.server.await.unwrap(), ShutdownReport { aborted_connections: 0 });
}

#[tokio::test]
async fn requests_that_exceed_the_grace_period_are_aborted() {
    let server = ServerLimits { grace_period: Duration::from_millis(100), ..ServerLimits::default() };
    let app = TestApp::with_options(TestAppOptions { server_limits: server, ..TestAppOptions::default() }).await;
    let mut stream = connect(&app).await;
    let head = format!(
        "POST /v1/notifications HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {}\r\nIdempotency-Key: k\r\n\
         Content-Type: application/json\r\nContent-Length: 100\r\nExpect: 100-continue\r\n\r\n",
        app.api_key
    );
    stream.write_all(head.as_bytes()).await.unwrap();
    let mut continue_response = [0; 25];
    tokio::time::timeout(TEST_TIMEOUT, stream.read_exact(&mut continue_response))
        .await
        .expect("a response arrives before the timeout")
        .unwrap();
    app.drain.begin();
    assert_eq!(app.server.await.unwrap(), ShutdownReport { aborted_connections: 1 });
}

#[tokio::test]
async fn verbose_readiness_lists_open_circuits() {
    let open_circuit = OpenCircuit {
        provider: "ios".into(),
        service: None,
        reason: CircuitOpenReason::CredentialsRejected,
        cause: ReasonCode::CredentialRefused,
        since: UnixMs(1_700_000_000_000),
    };
    let app = TestApp::with_options(TestAppOptions {
        circuits: Arc::new(move || vec![open_circuit.clone()]),
        ..TestAppOptions::default()
    })
    .await;
    assert_eq!(app.get("/readyz").await.json(), json!({"ready": true}));
    let response = app.get("/readyz?verbose").await;
    assert_eq!(response.status, 200);
    let detail = "ios: circuit open since 2023-11-14T22:13:20.000Z: the credentials were rejected; check the key or \
         password and its file (credential_refused)";
    let check = json!({"name": "circuit", "ok": false, "detail": detail, "took_ms": 0});
    assert_eq!(response.json()["checks"][2], check);
}

#[tokio::test]
async fn ready_only_while_the_store_is_healthy_and_the_server_is_not_draining() {
    let failing_store = FailingStore::new();
    let app = TestApp::with_options(TestAppOptions {
        deliveries: Some(failing_store.clone() as Arc<dyn DeliveryStore>),
        ..TestAppOptions::default()
    })
    .await;
    failing_store.set_inner(app.store.clone());
    assert_eq!(app.get("/readyz").await.json(), json!({"ready": true}));
    let readiness = app.get("/readyz?verbose").await.json();
    let names: Vec<_> = readiness["checks"].as_array().unwrap().iter().map(|check| check["name"].clone()).collect();
    assert_eq!(names, ["draining", "store"]);
    failing_store.fail_after(0);
    let response = app.get("/readyz?verbose").await;
    assert_eq!((response.status.as_u16(), &response.json()["checks"][1]["ok"]), (503, &json!(false)));
    assert_eq!(app.get("/livez").await.status, 200);
    failing_store.stop_failing();
    assert_eq!(app.get("/readyz").await.status, 200);
    // A connection that is open when draining begins still sees the server as not ready.
    let mut stream = connect(&app).await;
    stream.write_all(b"GET /readyz HTTP/1.1\r\nHost: x").await.unwrap();
    assert_eq!(app.get("/livez").await.status, 200);
    app.drain.begin();
    // The request may be cut off or read; if it is answered, the status must be 503.
    if stream.write_all(b"\r\n\r\n").await.is_ok() {
        let response = read_until_closed(&mut stream).await;
        assert!(response.is_empty() || response.contains("503 Service Unavailable"), "{response}");
    }
}

#[tokio::test]
async fn a_hanging_store_is_reported_as_unavailable_within_two_seconds() {
    let failing_store = FailingStore::new();
    let options = TestAppOptions {
        deliveries: Some(failing_store.clone()),
        limits: ApiLimits::default(),
        ..TestAppOptions::default()
    };
    let app = TestApp::with_options(options).await;
    failing_store.set_inner(app.store.clone());
    failing_store.hang();
    assert!(ApiLimits::default().store_deadline < Duration::from_secs(2));
    let body =
        json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": "T"}});
    let response = app.request(Method::POST, "/v1/notifications").idempotency_key("k").json(&body).send().await;
    assert_eq!(response.problem(), (503, "store_unavailable".into()));
    assert_eq!(response.header("retry-after"), Some("1"));
}
