//! Request bodies: accepted formats, encodings and size limits.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_api::ApiLimits;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::test_app::*;

/// 2 MiB of JSON white space around `{}`, compressed to 2 KiB.
const GZIP_BOMB: &[u8] = include_bytes!("two_mebibytes.json.gz");

fn email_request(text: &str) -> Value {
    json!({"class": "receipt", "to": {"email": "ann@example.com"}, "content": {"subject": "S", "text": text}})
}

#[tokio::test]
async fn the_size_limit_applies_to_the_decompressed_body() {
    let app = TestApp::new().await;
    let post = |encoding: &str, body: Vec<u8>| {
        app.request(Method::POST, "/v1/notifications")
            .idempotency_key("k")
            .header("content-encoding", encoding)
            .body(body)
            .send()
    };
    assert!(GZIP_BOMB.len() < 10_000);
    assert_eq!(post("gzip", GZIP_BOMB.to_vec()).await.problem(), (413, "body_too_large".into()));
    assert_eq!(post("gzip", b"no gzip".to_vec()).await.problem(), (400, "bad_body".into()));
    assert_eq!(post("gzip", GZIP_BOMB[..GZIP_BOMB.len() / 2].to_vec()).await.problem(), (400, "bad_body".into()));
    for unsupported_encoding in ["zstd", "deflate", "gzip, gzip", "x"] {
        let response = post(unsupported_encoding, GZIP_BOMB.to_vec()).await;
        assert_eq!(response.problem(), (415, "unsupported_encoding".into()));
        assert_eq!(response.header("accept-encoding"), Some("gzip, br"));
    }
    let response = post("GZip", gzip_stored(email_request("packed").to_string().as_bytes())).await;
    assert_eq!(response.status, 202);
    let response = post("gzip", gzip_stored(email_request("packed").to_string().as_bytes())).await;
    assert_eq!(response.status, 202, "{}", response.text);
}

/// Wraps the bytes in a gzip member with one stored (uncompressed) block.
pub(super) fn gzip_stored(bytes: &[u8]) -> Vec<u8> {
    let length = u16::try_from(bytes.len()).unwrap();
    let mut gzip = vec![0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 255, 1];
    gzip.extend(length.to_le_bytes());
    gzip.extend((!length).to_le_bytes());
    gzip.extend(bytes);
    let crc = !bytes.iter().fold(u32::MAX, |crc, byte| {
        (0..8).fold(crc ^ u32::from(*byte), |crc, _| if crc & 1 == 1 { (crc >> 1) ^ 0xedb8_8320 } else { crc >> 1 })
    });
    gzip.extend(crc.to_le_bytes());
    gzip.extend(u32::from(length).to_le_bytes());
    gzip
}

#[tokio::test]
async fn slow_the_body_limit_is_one_mebibyte_or_fifteen_with_attachments() {
    let app = TestApp::new().await;
    let response = app.send("k", &email_request(&"x".repeat(1024 * 1024))).await;
    assert_eq!(response.problem(), (413, "body_too_large".into()));
    let mut body = email_request("T");
    let attachment_of_size = |bytes: usize| json!([{"filename": "a.bin", "content_type": "application/octet-stream", "base64": STANDARD.encode(vec![7; bytes])}]);
    body["content"]["attachments"] = attachment_of_size(10 * 1024 * 1024);
    assert_eq!(app.send("large", &body).await.status, 202);
    body["content"]["attachments"] = attachment_of_size(10 * 1024 * 1024 + 1);
    assert_eq!(app.send("larger", &body).await.error_pointers(), ["/content/attachments"]);
    body["content"]["attachments"] = attachment_of_size(12 * 1024 * 1024);
    assert_eq!(app.send("largest", &body).await.problem(), (413, "body_too_large".into()));
    // The rest of the request is limited to one mebibyte, whatever is attached.
    body["content"]["attachments"] = attachment_of_size(1024);
    body["content"]["text"] = json!("x".repeat(1024 * 1024));
    let response = app.send("k", &body).await;
    assert_eq!(response.problem(), (413, "body_too_large".into()));
    let detail = "Apart from content.attachments, the body must be at most 1048576 bytes after decompression.";
    assert_eq!(response.json()["detail"], detail);
}

#[tokio::test]
async fn only_json_is_accepted() {
    let app = TestApp::new().await;
    let url = format!("http://{}/v1/notifications", app.addr);
    for content_type in ["text/plain", "application/json; charset=latin1", "application/jsonp", "application/xml"] {
        let request = app.client.post(&url).bearer_auth(&app.api_key).header("idempotency-key", "k");
        let response =
            request.header("content-type", content_type).body(email_request("T").to_string()).send().await.unwrap();
        assert_eq!(response.status(), 415, "{content_type}");
    }
    let without_content_type =
        app.client.post(&url).bearer_auth(&app.api_key).header("idempotency-key", "k").body("{}").send().await;
    assert_eq!(without_content_type.unwrap().status(), 415);
    let request = app.client.post(&url).bearer_auth(&app.api_key).header("idempotency-key", "k");
    let request =
        request.header("content-type", "Application/JSON; charset=\"UTF-8\"").body(email_request("T").to_string());
    assert_eq!(request.send().await.unwrap().status(), 202);
}

#[tokio::test]
async fn a_stalled_body_times_out() {
    let limits =
        ApiLimits { body_deadline: Duration::from_millis(200), store_deadline: TEST_TIMEOUT, ..ApiLimits::default() };
    let app = TestApp::with_options(TestAppOptions { limits, ..TestAppOptions::default() }).await;
    let mut stream = TcpStream::connect(app.addr).await.unwrap();
    let head = format!(
        "POST /v1/notifications HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {}\r\nIdempotency-Key: k\r\n\
         Content-Type: application/json\r\nContent-Length: 100\r\n\r\n{{\"class\":",
        app.api_key
    );
    stream.write_all(head.as_bytes()).await.unwrap();
    let mut response = Vec::new();
    let read_response = tokio::time::timeout(TEST_TIMEOUT, async {
        while !String::from_utf8_lossy(&response).contains("request_timeout") {
            let bytes_read = stream.read_buf(&mut response).await.unwrap();
            assert!(bytes_read > 0, "{}", String::from_utf8_lossy(&response));
        }
    });
    read_response.await.expect("a response arrives before the timeout");
    assert!(response.starts_with(b"HTTP/1.1 408"));
}
