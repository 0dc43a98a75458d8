//! Measures dashboard latency on a large store: the requests a browser needs before it can draw the overview, sent
//! sequentially on separate connections, and the views of the due index. Browser rendering time is not included.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::child::API_KEY;
use crate::report::{Report, ReportRow};

/// Longer than the overview is cached, so that every round reads it from the store.
const ROUND_INTERVAL: Duration = Duration::from_millis(1_100);
const READ_TIMEOUT: Duration = Duration::from_secs(30);
const FIRST_PAINT_PATHS: &[&str] =
    &["/admin", "/admin/app.css", "/admin/app.js", "/admin/api/session", "/admin/api/live"];
const DUE_VIEW_PATHS: &[&str] =
    &["/admin/api/due/stuck?lane=outbox/normal", "/admin/api/due/retrying?lane=outbox/normal"];

/// Measures the server at `address`. `store_label` describes the contents of its store for the report.
pub(crate) async fn measure(address: &str, store_label: &str, rounds: usize, report: &mut Report) -> Result<()> {
    let body = r#"{"name":"bench","password":"a password for the bench","first":"key"}"#;
    let headers = format!("Authorization: Bearer {API_KEY}\r\nContent-Type: application/json");
    let response = send_request(address, "POST /admin/login", &headers, body).await?;
    let token = response.split_once("belfry_session=").and_then(|(_, rest)| rest.split(';').next());
    let cookie = format!("Cookie: belfry_session={}", token.context("the login response has no session cookie")?);
    for (name, paths) in [("requests before first paint", FIRST_PAINT_PATHS), ("stuck and retrying", DUE_VIEW_PATHS)] {
        let mut row = ReportRow::informational(&format!("dashboard, {name}, with {store_label}"), "ms");
        for _ in 0..rounds {
            tokio::time::sleep(ROUND_INTERVAL).await;
            let started = Instant::now();
            for path in paths {
                send_request(address, &format!("GET {path}"), &cookie, "").await?;
            }
            row.rounds.push((started.elapsed().as_secs_f64() * 1e3, 1.0));
        }
        report.add([row]);
    }
    Ok(())
}

/// Sends a request and returns the whole response or, for the live stream, its first event.
async fn send_request(address: &str, request_line: &str, headers: &str, body: &str) -> Result<String> {
    let mut stream = TcpStream::connect(address).await?;
    let head = format!("{request_line} HTTP/1.1\r\nHost: bench\r\nConnection: close\r\nContent-Length: {}", body.len());
    stream.write_all(format!("{head}\r\n{headers}\r\n\r\n{body}").as_bytes()).await?;
    let mut response_bytes = Vec::new();
    while tokio::time::timeout(READ_TIMEOUT, stream.read_buf(&mut response_bytes)).await?? > 0 {
        if request_line.ends_with("/live") && response_bytes.windows(2).any(|pair| pair == b"\n\n") {
            break;
        }
    }
    let response = String::from_utf8_lossy(&response_bytes).into_owned();
    ensure!(response.starts_with("HTTP/1.1 2"), "{request_line}: {response}");
    Ok(response)
}
