//! Panics in the background workers of a complete server.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::TelemetrySink as _;
use belfry_core::system::{SystemClock, SystemTasks};
use belfry_core::worker::Supervisor;
use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_until;
use serde_json::json;
use tokio::runtime::Runtime;

use super::alerts::{FAST_ALERTS_CONFIG, expect_alert, start_nodes, webhook_target_config};
use super::email_request;
use crate::server::LiveServer;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Every long-running worker of a node with all roles and features.
const WORKERS: &str = "accepted claims,alerts,archiver,broadcasts,claimer,clock,consumer,consumer lag,\
    counters,digests,end batches,ended work,engagement,expiry,heartbeat,history catch-up,\
    history changes,history expiry,history facts,history mark,history mirror,history mirror fill,history monitor,\
    history mover,inbox announcements,inbox poll,inboxes,mailboxes,mark batches,opt-outs,pauses,probe,\
    provider overrides,provider recheck,provider templates,publisher,rate limiter,receipts,recent renders,reconciler,\
    redis accepts,redis heartbeat,redis installation check,redis shard check,redrives,renewer,resume,sandbox,\
    schedules,sender refusals,settings,settle batches,sinks,stop checks,sweeper,take batches,token restore,\
    unanswered offers,workflow fetches,workflow recovery,workflow wakes,workflows";

fn config_with_every_worker(redis: &RedisServer, postgres: &PostgresServer) -> String {
    format!(
        "[history]\nurl = '{}'\nmove_after = '0s'\nrecords = true\n\
         [archive]\npath = '{{dir}}'\n[transports.t]\nurl = '{}'\n\
         [sources.s]\ntransport = 't'\nfrom = 'in'\nack_wait = '3s'\n[sinks.o]\ntransport = 't'\nto = 'out'\n\
         [routes.r]\ntype = 'joined'\nclass = 'receipt'\ntemplate = 'welcome'\nto.email = '/data/email'\n\
         [classes.activity]\nguarantee = 'at_least_once'\ndigest_window = '1h'\ndigest_max_items = 2\n",
        postgres.url(),
        redis.url()
    )
}

fn wait_for_metric(server: &LiveServer, line: &str) {
    wait_until(line, TIMEOUT, || server.metrics().lines().any(|actual| actual == line).then_some(()));
}

#[test]
fn the_runbook_explains_every_worker() {
    let runbook = include_str!("../../../docs/runbooks.md");
    let table = runbook.split("| Worker |").nth(1).unwrap().split("\n\n").next().unwrap();
    assert_eq!(Vec::from_iter(WORKERS.split(',').filter(|name| !table.contains(&format!("`{name}`")))), [""; 0]);
}

#[test]
fn slow_every_worker_is_restarted_after_a_panic_and_the_node_keeps_working() {
    let redis = RedisServer::start_default();
    let postgres = PostgresServer::start();
    let [server] = start_nodes(&redis, &config_with_every_worker(&redis, &postgres));
    let registry = server.app().recorder.workers().unwrap();
    let running_workers = || Vec::from_iter(registry.health(Duration::ZERO).into_keys()).join(",");
    wait_until("the startup checks have ended", TIMEOUT, || {
        ["lost changes", "archive check", "migrations"]
            .iter()
            .all(|name| !running_workers().contains(name))
            .then_some(())
    });
    assert_eq!(running_workers(), WORKERS);

    // A worker can panic a second time only if it was restarted.
    for round in 1..=2 {
        let counts: Vec<_> = WORKERS.split(',').map(|name| (name, registry.inject_panic(name))).collect();
        for (name, count) in counts {
            wait_for_metric(&server, &format!("belfry_task_panics_total{{task=\"{name}\"}} {}", count * round));
        }
    }

    let addresses = send_through_each_worker(&server, &redis);
    let outbox = wait_until("every message is sent", TIMEOUT, || {
        server.get("/v1/outbox")["messages"].as_array().filter(|messages| messages.len() >= addresses.len()).cloned()
    });
    for address in addresses {
        assert_eq!(outbox.iter().filter(|message| message.to_string().contains(address)).count(), 1, "{address}");
    }
    wait_until("the sink has events", TIMEOUT, || (redis.query::<usize>(&["XLEN", "out"]) > 0).then_some(()));
    wait_until("the records have moved to Postgres", TIMEOUT, || {
        redis.query::<Vec<Vec<u8>>>(&["KEYS", "*}:n????????????"]).is_empty().then_some(())
    });
    assert_eq!(running_workers(), WORKERS);
}

/// Starts one email in each way, and returns their addresses.
fn send_through_each_worker(server: &LiveServer, redis: &RedisServer) -> [&'static str; 5] {
    let addresses @ [at_least_once, at_most_once, from_event, from_workflow, in_digest] =
        ["ann@example.com", "bob@example.com", "cat@example.com", "dan@example.com", "eve@example.com"];
    server.send("receipt", &email_request("receipt", at_least_once));
    server.send("marketing", &email_request("marketing", at_most_once));

    let event =
        json!({"specversion": "1.0", "source": "/app", "id": "1", "type": "joined", "data": {"email": from_event}});
    let _: String = redis.query(&["XADD", "in", "*", "data", &event.to_string()]);

    let step = json!({"name": "mail", "send": {"channels": ["email"], "template": "welcome"}});
    server.put("/v1/workflows/tour", &json!({"class": "transactional", "steps": [step]}));
    server.put("/v1/recipients/dan", &json!({"email": from_workflow}));
    server.post("/v1/workflows/tour/trigger", "tour", &json!({"to": {"recipients": ["dan"]}}));

    for key in ["first", "second"] {
        server.send(key, &json!({"class": "activity", "to": {"email": in_digest}, "template": "welcome"}));
    }
    addresses
}

#[test]
fn slow_a_worker_that_keeps_panicking_raises_an_alert_and_sets_its_gauge() {
    let runtime = Runtime::new().unwrap();
    let redis = RedisServer::start_default();
    let stub = HttpStub::start(&runtime);
    let config = format!("{FAST_ALERTS_CONFIG}mute = ['store_away']\n{}", webhook_target_config(&stub));
    let [server] = start_nodes(&redis, &config);
    let supervisor =
        Supervisor::new(Arc::new(SystemTasks::default()), Arc::new(SystemClock), server.app().recorder.clone());
    runtime.block_on(async { supervisor.spawn("broken", (), |(), _| async { panic!("a bug") }) });

    let alert = expect_alert(&stub, "firing", "worker_stalled");
    assert!(alert.to_string().contains(r#"worker \"broken\" panics after every restart"#), "{alert}");
    wait_for_metric(&server, "belfry_worker_stalled{task=\"broken\"} 1");
    wait_for_metric(&server, "belfry_worker_stalled{task=\"digests\"} 0");

    drop(supervisor);
    expect_alert(&stub, "resolved", "worker_stalled");
    assert!(!server.metrics().contains("belfry_worker_stalled{task=\"broken\"}"));
}
