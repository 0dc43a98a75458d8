//! A workflow for a topic's subscribers while its nodes are killed: nobody is missed, and an at-most-once class
//! notifies nobody twice.
//!
//! `BELFRY_TEST_SUBSCRIBERS` sets the size of the topic, and `BELFRY_TEST_PROGRAM` the program that the nodes run.

mod buyers;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;
use std::{fs, thread};

use belfry_domain::workflow::{RunId, TriggerId};
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::redis::server::{RedisOptions, RedisServer};
use belfry_test_support::size::sized;
use belfry_test_support::wait::{wait_for_count, wait_with_progress};
use serde_json::{Value, json};

use self::buyers::{Buyers, WEBHOOK_CONFIG};
use super::http::Client;
use super::server::{Server as Node, ServerDir};
use super::sink::{Phase, SmtpSink};

const NODE_COUNT: usize = 3;
/// Number of concurrent clients that store recipients and read results.
const CLIENT_COUNT: usize = 8;
/// The longest time without progress. The work of a killed node waits ten seconds for its lease to expire.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Step names. Each is also the name of the step's template and the subject of its emails.
const AT_MOST_ONCE_STEP: &str = "offer";
const AT_LEAST_ONCE_STEP: &str = "terms";
const WORKFLOW: &str = r#"
class = "marketing"
steps = [
  { name = "offer", send = { channels = ["email"], template = "offer" } },
      { name = "customer", fetch = { url = "TARGET/{{ recipient.id }}", attempts = 10, timeout = "2s" } },
    { name = "kind", branch = [
        { if = "steps.customer.data.buys", steps = [{ name = "order", wait_for = { event = "ordered", timeout = "1d" } }] },
        { steps = [{ name = "click", wait_for = { condition = "steps.offer.clicked", timeout = "1s" } }] },
    ] },
    { name = "wait", delay = "1s" },
  { name = "terms", send = { channels = ["email"], template = "terms", class = "receipt" } },
]
"#;
const TEMPLATE_META: &str = "description = \"A sale.\"\nchannels = [\"email\"]\nlocale = \"en\"\n";

fn redis_config(redis: &RedisServer) -> String {
    format!("[store]\nkind = \"redis\"\n[store.redis]\nurl = \"{}\"\n", redis.url())
}

fn create_server_dir(store_config: &str, sink: &SmtpSink, target: &str) -> ServerDir {
    let server_dir = ServerDir::with_store(store_config, sink.address, WEBHOOK_CONFIG);
    let write = |path: &str, text: &str| {
        let path = server_dir.folder().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    };
    write("workflows/sale.toml", &WORKFLOW.replace("TARGET", target));
    write("keys", "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw");
    for step in [AT_MOST_ONCE_STEP, AT_LEAST_ONCE_STEP] {
        write(&format!("templates/{step}/meta.toml"), TEMPLATE_META);
        write(&format!("templates/{step}/subject.txt"), step);
        write(&format!("templates/{step}/text.txt"), "Everything must go.");
    }
    server_dir
}

/// Applies `map` to each of `recipient_ids` concurrently, with one client per thread.
fn map_concurrently<T: Send>(
    nodes: &[Node],
    recipient_ids: &[String],
    map: impl Fn(&mut Client, &str) -> T + Sync,
) -> Vec<T> {
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for (chunk, node) in
            recipient_ids.chunks(recipient_ids.len().div_ceil(CLIENT_COUNT).max(1)).zip(nodes.iter().cycle())
        {
            let (mut client, map) = (node.client(), &map);
            threads.push(scope.spawn(move || chunk.iter().map(|person| map(&mut client, person)).collect::<Vec<_>>()));
        }
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    })
}

/// Posts until the request is neither lost nor answered with a temporary error, and returns the response's body.
fn post_with_retries(client: &mut Client, path: &str, key: &str, body: &Value) -> Value {
    let response = wait_with_progress(path, TIMEOUT, || {
        client.post(path, key, body).ok().filter(|response| response.status != 503).ok_or(())
    });
    assert!(matches!(response.status, 200 | 202), "{response:?}");
    response.json()
}

fn subscribe(nodes: &[Node], recipient_ids: &[String]) {
    map_concurrently(nodes, recipient_ids, |client, person| {
        let (path, profile) = (format!("/v1/recipients/{person}"), json!({"email": format!("{person}@example.com")}));
        let response = wait_with_progress(&path, TIMEOUT, || {
            client.put_json(&path, &profile).ok().filter(|response| response.status != 503).ok_or(())
        });
        assert!(response.status < 300, "{response:?}");
    });
    for chunk in recipient_ids.chunks(500) {
        post_with_retries(&mut nodes[0].client(), "/v1/topics/customers/subscribers", "-", &json!({"add": chunk}));
    }
}

/// Waits for a resource to satisfy `condition`. Times out only if it stops changing and no emails arrive.
fn wait_for_resource(client: &mut Client, sink: &SmtpSink, path: &str, condition: impl Fn(&Value) -> bool) -> Value {
    wait_with_progress(path, TIMEOUT, || {
        let response = client.get(path).ok().filter(|response| response.status != 503).ok_or((0, Value::Null))?;
        assert_eq!(response.status, 200, "{path}: {response:?}");
        let resource = response.json();
        if condition(&resource) { Ok(resource) } else { Err((sink.total_received(), resource)) }
    })
}

/// Returns the final state of each person's delivery for a step.
fn final_states(
    nodes: &[Node],
    sink: &SmtpSink,
    recipient_ids: &[String],
    trigger: TriggerId,
    step: &str,
) -> Vec<String> {
    let state_of = |notification: &Value| notification["deliveries"][0]["state"].as_str().unwrap().to_owned();
    let has_ended = |notification: &Value| !["queued", "deferred", "sending"].contains(&&*state_of(notification));
    map_concurrently(nodes, recipient_ids, |client, person| {
        let path = format!("/v1/notifications/{}", RunId::new(trigger, person).notification_id(step));
        state_of(&wait_for_resource(client, sink, &path, has_ended))
    })
}

/// Compares a step's records with the emails that arrived, and returns how many deliveries are recorded as unknown.
fn reconcile(nodes: &[Node], sink: &SmtpSink, recipient_ids: &[String], trigger: TriggerId, step: &str) -> usize {
    let states = final_states(nodes, sink, recipient_ids, trigger, step);
    let mut message_ids: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for email in sink.received_emails(step) {
        let (local_part, _) = email.text.trim_start_matches("To: ").split_once('@').unwrap();
        message_ids.entry(local_part.trim_start_matches('<').to_owned()).or_default().push(email.message_id);
    }
    let email_count: usize = message_ids.values().map(Vec::len).sum();
    let (reached_count, mut unknown_count) = (message_ids.len(), 0);
    for (person, state) in recipient_ids.iter().zip(states) {
        let copies = message_ids.remove(person).unwrap_or_default();
        match state.as_str() {
            "unknown" => unknown_count += 1,
            "accepted" => assert!(!copies.is_empty(), "{person} never got `{step}`, which is recorded as accepted"),
            _ => panic!("`{step}` for {person} is {state}"),
        }
        if step == AT_MOST_ONCE_STEP && copies.len() > 1 {
            let path = format!("/v1/notifications/{}", RunId::new(trigger, person).notification_id(step));
            let notification = wait_for_resource(&mut nodes[0].client(), sink, &path, |_| true);
            panic!("{person} got `{step}` as {copies:?}: {notification}");
        }
        assert!(copies.iter().collect::<BTreeSet<_>>().len() <= 1, "{person} got different emails: {copies:?}");
    }
    assert!(message_ids.is_empty(), "not subscribers: {message_ids:?}");
    println!(
        "{step}: {email_count} emails reached {reached_count} of {} people; {unknown_count} unknown",
        recipient_ids.len()
    );
    assert!(reached_count > recipient_ids.len() / 2);
    unknown_count
}

#[test]
fn every_subscriber_is_notified_once_while_three_nodes_are_killed() {
    let redis = RedisServer::start_default();
    notify_while_nodes_are_killed(&redis_config(&redis), |_| ());
}

#[test]
fn every_subscriber_is_notified_once_while_nodes_redis_and_the_history_database_with_the_runs_are_killed() {
    let mut redis = RedisServer::start(RedisOptions::default().with_config_line("appendonly yes\nappendfsync always"));
    let mut postgres = PostgresServer::start_with("synchronous_commit = off", &[]);
    let config = format!("{}[history]\nurl = '{}'\nrecords = true\n", redis_config(&redis), postgres.url());
    notify_while_nodes_are_killed(&config, |kill_index| match kill_index % 8 {
        0 | 5 => postgres.restart(),
        4 => {
            redis.kill();
            redis.restart();
        }
        _ => {}
    });
}

fn notify_while_nodes_are_killed(store_config: &str, mut before_kill: impl FnMut(usize)) {
    let kill_count = sized(8, 20);
    let subscriber_count =
        std::env::var("BELFRY_TEST_SUBSCRIBERS").map_or(sized(400, 1_500), |text| text.parse().unwrap());
    let program = std::env::var_os("BELFRY_TEST_PROGRAM").map_or(env!("CARGO_BIN_EXE_belfry").into(), PathBuf::from);
    let program = std::path::absolute(program).unwrap();
    let sink = SmtpSink::start_recipients_only();
    let buyers = Buyers::start(subscriber_count);
    let server_dirs: Vec<ServerDir> =
        (0..NODE_COUNT).map(|_| create_server_dir(store_config, &sink, &buyers.url)).collect();
    let start_node = |index: usize| server_dirs[index].start_program(&program, &[]);
    let mut nodes: Vec<Node> = (0..NODE_COUNT).map(start_node).collect();
    let recipient_ids: Vec<String> = (0..subscriber_count).map(|number| format!("customer{number}")).collect();
    subscribe(&nodes, &recipient_ids);

    let post_trigger = |node: &Node| {
        post_with_retries(
            &mut node.client(),
            "/v1/workflows/sale/trigger",
            "sale",
            &json!({"to": {"topics": ["customers"]}}),
        )
    };
    // The first kills are certain to interrupt an at-most-once call, because the mail server does not answer.
    sink.withhold_replies(Phase::FinalDot);
    let trigger_response = post_trigger(&nodes[0]);
    wait_for_count("a call is in flight", TIMEOUT, 1, || sink.received_count(AT_MOST_ONCE_STEP));
    for kill_index in 0..kill_count {
        if kill_index >= NODE_COUNT {
            sink.release_replies();
            // Spread the kills over the first three quarters of the emails.
            let target_email_count =
                subscriber_count * 3 / 2 * (kill_index + 1 - NODE_COUNT) / (kill_count - NODE_COUNT);
            wait_for_count("enough emails arrive for the next kill", TIMEOUT, target_email_count, || {
                sink.total_received()
            });
        }
        buyers.send_orders(&nodes, kill_index, kill_count);
        before_kill(kill_index);
        let index = kill_index % NODE_COUNT;
        nodes.remove(index).kill();
        nodes.insert(index, start_node(index));
        assert_eq!(post_trigger(&nodes[index]), trigger_response, "a repeated trigger is a duplicate");
    }

    let id = trigger_response["id"].as_str().unwrap();
    let status = wait_for_resource(&mut nodes[0].client(), &sink, &format!("/v1/triggers/{id}"), |status| {
        status["state"] == "done"
    });
    assert_eq!(
        (&status["runs"]["completed"], &status["runs_total"]),
        (&json!(subscriber_count), &json!(subscriber_count)),
        "{status}"
    );
    buyers.check_steps(&nodes[0], &sink);
    let unknown_count = reconcile(&nodes, &sink, &recipient_ids, id.parse().unwrap(), AT_MOST_ONCE_STEP);
    assert!(unknown_count > 0, "the interrupted call is not recorded as unknown");
    reconcile(&nodes, &sink, &recipient_ids, id.parse().unwrap(), AT_LEAST_ONCE_STEP);
}
