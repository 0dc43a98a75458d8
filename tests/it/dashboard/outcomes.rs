//! Tests that sent messages and provider receipts appear in the time series of the dashboard's overview.

use std::time::Duration;

use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use crate::server::{LiveServer, on_both_stores};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Creates an admin with the operator key, and returns their session cookie.
fn sign_in(app: &LiveServer) -> String {
    let body = json!({"name": "ada", "password": "a long enough password", "first": "-"}).to_string();
    wait_until("an admin is signed in", TIMEOUT, || {
        let request = app.request("POST", "/admin/login").header("content-type", "application/json").body(body.clone());
        let response = app.runtime.block_on(async { request.send().await }).unwrap();
        Some(response.headers().get("set-cookie")?.to_str().ok()?.split(';').next()?.to_owned())
    })
}

#[test]
fn sent_messages_and_receipts_are_charted_by_channel() {
    on_both_stores("", |app| {
        let cookie = sign_in(app);
        // Counts that a node cannot store in time are lost, so keep sending until every kind has been counted.
        let mut round = 0;
        wait_until("sent, delivered and bounced messages are counted", TIMEOUT, || {
            round += 1;
            for outcome in ["delivered", "bounced"].into_iter().filter(|_| round % 50 == 1) {
                let to = json!({"email": format!("ann{round}+sim-{outcome}@example.com")});
                let request = json!({"class": "receipt", "to": to, "template": "order_shipped", "data": {"order": 7}});
                app.send(&format!("{outcome}-{round}"), &request);
            }
            let request = app.request("GET", "/admin/api/outcomes/1h").header("cookie", &cookie);
            let text = app.runtime.block_on(async { request.send().await?.text().await }).unwrap();
            let report: Value = serde_json::from_str(&text).unwrap();
            let (channel, totals) = (&report["channels"][0], &report["channels"][0]["totals"]);
            let is_counted = |name: &str| totals[name].as_u64() > Some(0);
            (channel["name"] == "email" && ["sent", "delivered", "bounced", "p50_ms"].into_iter().all(is_counted))
                .then_some(())
        });
    });
}
