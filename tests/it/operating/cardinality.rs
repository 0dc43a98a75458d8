//! Checks that callers cannot create new metric series or grow a node's memory. `BELFRY_TEST_REQUESTS` overrides the
//! number of requests.

use std::collections::BTreeSet;
use std::ops::Range;

use serde_json::json;

use crate::kill::server::{Server, ServerDir};

const CALLER_COUNT: usize = 4;
const REQUESTS_PER_ROUND: usize = 10;

/// Sends requests with a unique string in every position that a caller controls.
fn send_unique_requests(server: &Server, rounds: Range<usize>) {
    let run_caller = |rounds: std::iter::StepBy<Range<usize>>| {
        let (mut client, mut unauthenticated_client) = (server.client(), server.client());
        for round in rounds {
            let unique_word = format!("stray{round}");
            let (to, content) = (
                json!({"email": format!("{unique_word}@{unique_word}.example")}),
                json!({"subject": unique_word, "text": unique_word}),
            );
            unauthenticated_client = unauthenticated_client.with_api_key(&unique_word);
            let responses = [
                client.get(&format!("/{unique_word}")),
                client.get(&format!("/v1/{unique_word}/{unique_word}?{unique_word}={unique_word}")),
                client.get(&format!("/v1/notifications/ntf_{round:024x}")),
                client.get(&format!("/v1/recipients/{unique_word}")),
                client.get(&format!("/v1/endpoints/{unique_word}")),
                client.get(&format!("/u/{unique_word}")),
                unauthenticated_client.get("/v1/notifications"),
                client.post(&format!("/v1/receipts/{unique_word}"), &unique_word, &json!({})),
                client.post(
                    "/v1/notifications",
                    &unique_word,
                    &json!({"class": unique_word, "to": to, "content": content}),
                ),
                client.post(
                    "/v1/notifications",
                    &unique_word,
                    &json!({"class": "receipt", "to": to, "template": unique_word}),
                ),
            ];
            let statuses: [u16; REQUESTS_PER_ROUND] = responses.map(|response| response.unwrap().status);
            assert!(statuses.iter().all(|status| *status >= 400), "{statuses:?}");
        }
    };
    std::thread::scope(|scope| {
        for caller_index in 0..CALLER_COUNT {
            let caller_rounds = (rounds.start + caller_index..rounds.end).step_by(CALLER_COUNT);
            scope.spawn(move || run_caller(caller_rounds));
        }
    });
}

/// Returns only the HTTP request series, because a node's other metrics depend on its timers. Ignores status 503, which
/// a slow store can cause on any request.
fn http_series(server: &Server) -> BTreeSet<String> {
    let metrics_text = server.client().get("/metrics").unwrap().body;
    assert!(
        !metrics_text.contains("stray") && !metrics_text.contains("ntf_") && metrics_text.lines().count() < 1_000,
        "{metrics_text}"
    );
    let http_lines = metrics_text.lines().filter(|line| line.starts_with("belfry_http") && !line.contains("/metrics"));
    http_lines
        .filter(|line| !line.contains("\"503\""))
        .map(|line| line.rsplit_once(' ').unwrap().0.to_owned())
        .collect()
}

#[test]
fn slow_requests_with_unique_strings_add_no_series_and_no_memory() {
    let rounds =
        std::env::var("BELFRY_TEST_REQUESTS").map_or(10_000, |text| text.parse().unwrap()) / REQUESTS_PER_ROUND;
    let server_dir = ServerDir::new(([127, 0, 0, 1], 1).into(), "[log]\nlevel = 'error'\n");
    let server = server_dir.start();
    send_unique_requests(&server, 0..rounds / 10);
    let (initial_series, initial_resident_kib) = (http_series(&server), server.resident_kib());
    send_unique_requests(&server, rounds / 10..rounds);
    assert_eq!(http_series(&server), initial_series);
    let growth_kib = server.resident_kib().saturating_sub(initial_resident_kib);
    println!(
        "{} requests, {} series, {initial_resident_kib} KiB resident and then {growth_kib} more",
        rounds * REQUESTS_PER_ROUND,
        initial_series.len()
    );
    assert!(growth_kib < 16 * 1_024, "{growth_kib} KiB");
}
