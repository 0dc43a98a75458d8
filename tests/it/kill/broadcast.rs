//! A broadcast whose fan-out nodes are killed: every row is notified, and none twice.
//!
//! `scripts/bench broadcast` does the same with a million rows, and measures it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Write as _};
use std::time::{Duration, Instant};

use belfry_test_support::redis::RedisServer;
use belfry_test_support::size::sized;
use belfry_test_support::wait::{wait_until, wait_with_progress};
use serde_json::{Value, json};

use super::http::{Client, RawResponse};
use super::server::{Server as Node, ServerDir};
use super::sink::SmtpSink;

const NODE_COUNT: usize = 2;
/// Timeout for a single wait, and the longest time that the broadcast may go without progress.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Searching for unknown outcomes takes CPU from the senders, so it starts only once no email has arrived for this
/// long.
const QUIET_PERIOD: Duration = Duration::from_secs(1);
/// Extra SMTP provider settings. A slow relay delays only the broadcast's lane.
const PROVIDER_CONFIG: &str = "connections = 16\n";

/// Repeats a request until it gets a response other than 503.
#[track_caller]
fn retry_while_unavailable(mut send: impl FnMut() -> io::Result<RawResponse>) -> RawResponse {
    wait_until("the node answers the request", TIMEOUT, || send().ok().filter(|response| response.status != 503))
}

fn rows_processed(broadcast: &Value) -> usize {
    usize::try_from(broadcast["progress"]["walked"].as_u64().unwrap()).unwrap()
}

/// Waits until the broadcast satisfies `condition` and returns it. Times out only if no more rows are processed.
#[track_caller]
fn wait_for_broadcast(client: &mut Client, path: &str, description: &str, condition: impl Fn(&Value) -> bool) -> Value {
    wait_with_progress(description, TIMEOUT, || {
        let broadcast = retry_while_unavailable(|| client.get(path)).json();
        if condition(&broadcast) { Ok(broadcast) } else { Err(rows_processed(&broadcast)) }
    })
}

/// Waits until every row's email has arrived or has an unknown outcome. Times out only if emails stop arriving.
fn wait_until_sent_or_unknown(client: &mut Client, sink: &SmtpSink, group: &str, row_count: usize) {
    let (mut previous_count, mut quiet_since) = (0, Instant::now());
    wait_with_progress("every email has arrived or is unknown", TIMEOUT, || {
        let arrived_count = sink.received_count("spring sale");
        if std::mem::replace(&mut previous_count, arrived_count) != arrived_count {
            quiet_since = Instant::now();
        }
        let is_finished = arrived_count == row_count
            || quiet_since.elapsed() >= QUIET_PERIOD
                && ["queued", "sending"].iter().all(|state| has_none_in_state(client, group, state))
                && arrived_count + unknown_ids(client, group).len() >= row_count;
        is_finished.then_some(()).ok_or(arrived_count)
    });
}

fn has_none_in_state(client: &mut Client, group: &str, state: &str) -> bool {
    let response = client.get(&format!("/v1/notifications?group={group}&state={state}&limit=1"));
    response.is_ok_and(|response| response.json()["data"].as_array().is_some_and(Vec::is_empty))
}

/// Asserts that other lanes keep delivering during the broadcast.
fn assert_receipt_email_is_sent(client: &mut Client, sink: &SmtpSink, subject: &str) {
    let body = json!({"class": "receipt", "to": {"email": "ann@example.com"}, "channels": ["email"],
        "content": {"subject": subject, "text": "Thank you."}});
    let response = retry_while_unavailable(|| client.post("/v1/notifications", subject, &body));
    assert_eq!(response.status, 202, "{response:?}");
    wait_until("the receipt arrives", TIMEOUT, || (!sink.received_emails(subject).is_empty()).then_some(()));
}

/// Counts the broadcast's emails per recipient, using their `To` header.
fn count_by_recipient(sink: &SmtpSink) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for email in sink.received_emails("spring sale") {
        let to = email.text.lines().find_map(|line| line.strip_prefix("To:")).unwrap().trim().to_owned();
        *counts.entry(to).or_default() += 1;
    }
    counts
}

/// Returns the ids of the group's notifications whose outcome is unknown.
fn unknown_ids(client: &mut Client, group: &str) -> BTreeSet<String> {
    let (mut ids, mut cursor_param) = (BTreeSet::new(), String::new());
    loop {
        let path = format!("/v1/notifications?group={group}&state=unknown&limit=100{cursor_param}");
        let page = retry_while_unavailable(|| client.get(&path)).json();
        for notification in page["data"].as_array().unwrap() {
            ids.insert(notification["id"].as_str().unwrap().to_owned());
        }
        match page["next_cursor"].as_str() {
            Some(next_cursor) => cursor_param = format!("&cursor={next_cursor}"),
            None => return ids,
        }
    }
}

fn create_server_dir(store_config: &str, sink: &SmtpSink) -> ServerDir {
    let server_dir = ServerDir::with_store(store_config, sink.address, "");
    let config_path = server_dir.folder().join("belfry.toml");
    let config_text = fs::read_to_string(&config_path).unwrap();
    fs::write(&config_path, config_text.replace("kind = \"smtp\"\n", &format!("kind = \"smtp\"\n{PROVIDER_CONFIG}")))
        .unwrap();
    server_dir
}

fn audience_csv(row_count: usize) -> Vec<u8> {
    let mut csv = b"id,email\n".to_vec();
    for row_index in 0..row_count {
        writeln!(csv, "{row_index},customer{row_index}@example.com").unwrap();
    }
    csv
}

/// Creates a broadcast, uploads its audience and returns its id.
fn create_broadcast(client: &mut Client, row_count: usize) -> String {
    let body = json!({"name": "spring sale", "notification": {"class": "marketing", "channels": ["email"],
        "content": {"subject": "spring sale", "text": "Everything must go."}}});
    let create_response = client.post("/v1/broadcasts", "sale", &body).unwrap();
    assert_eq!(create_response.status, 201, "{create_response:?}");
    let id = create_response.json()["id"].as_str().unwrap().to_owned();
    let upload_response =
        client.put(&format!("/v1/broadcasts/{id}/audience"), "text/csv", &audience_csv(row_count)).unwrap();
    assert_eq!(
        (upload_response.status, &upload_response.json()["broadcast"]["rows"]),
        (200, &json!(row_count)),
        "{}",
        upload_response.body
    );
    id
}

#[test]
fn every_row_of_a_broadcast_is_sent_once_while_its_nodes_are_killed() {
    let row_count = sized(4_000, 20_000);
    let kill_count = sized(2, 6);
    let (redis, sink) = (RedisServer::start_default(), SmtpSink::start_recipients_only());
    let store_config = format!("[store]\nkind = \"redis\"\n[store.redis]\nurl = \"{}\"\n", redis.url());
    let server_dirs: Vec<ServerDir> = (0..NODE_COUNT).map(|_| create_server_dir(&store_config, &sink)).collect();
    let mut nodes: Vec<Node> = server_dirs.iter().map(ServerDir::start).collect();
    let mut client = nodes[0].client();
    let broadcast_id = create_broadcast(&mut client, row_count);
    let path = format!("/v1/broadcasts/{broadcast_id}");
    assert_eq!(client.post(&format!("{path}/start"), "start", &json!({})).unwrap().status, 200);
    for kill_index in 0..kill_count {
        let (victim_index, survivor_index) = (kill_index % NODE_COUNT, (kill_index + 1) % NODE_COUNT);
        let mut survivor_client = nodes[survivor_index].client();
        let target_rows = row_count * (kill_index + 1) / (kill_count + 2);
        let broadcast = wait_for_broadcast(
            &mut survivor_client,
            &path,
            "enough rows are processed for the next kill",
            |broadcast| rows_processed(broadcast) >= target_rows || broadcast["state"] == "done",
        );
        assert!(kill_index > 0 || broadcast["state"] != "done", "the fan-out ended before the first kill");
        assert_receipt_email_is_sent(&mut survivor_client, &sink, &format!("kill-{kill_index}"));
        let replacement_node = server_dirs[victim_index].start();
        std::mem::replace(&mut nodes[victim_index], replacement_node).kill();
    }
    let mut client = nodes[0].client();
    let finished_broadcast =
        wait_for_broadcast(&mut client, &path, "the fan-out ends", |broadcast| broadcast["state"] == "done");
    let progress = &finished_broadcast["progress"];
    assert_eq!(
        (rows_processed(&finished_broadcast), &progress["refused"], &progress["differing"]),
        (row_count, &json!(0), &json!(0)),
        "{finished_broadcast}"
    );
    assert_eq!(
        progress["accepted"].as_u64().unwrap() + progress["repeats"].as_u64().unwrap(),
        row_count as u64,
        "{finished_broadcast}"
    );
    // At most once: a message in flight when its node died has an unknown outcome and is not sent again.
    wait_until_sent_or_unknown(&mut client, &sink, &broadcast_id, row_count);
    let counts_by_recipient = count_by_recipient(&sink);
    let duplicates: Vec<_> = counts_by_recipient.iter().filter(|(_, email_count)| **email_count > 1).collect();
    assert!(duplicates.is_empty(), "notified twice: {duplicates:?}");
    assert!(
        counts_by_recipient.len() + unknown_ids(&mut client, &broadcast_id).len() >= row_count,
        "{} of {row_count} rows were notified",
        counts_by_recipient.len()
    );
}
