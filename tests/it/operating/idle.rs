//! What an idle node asks of its stores, and that it still finds work when no wake-up arrives.

use std::time::Duration;

use belfry::app::{self, StartOptions};
use belfry::config::{Config, ConfigSources};
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use belfry_test_support::wait::{wait_elapsed, wait_until};
use serde_json::json;
use tokio::runtime::Runtime;

use super::alerts::start_nodes;
use super::email_request;

/// Covers the slowest frequent job, the renewal of the mirror's versions.
const WINDOW_SECONDS: u64 = 15;
/// Some windows include rarer jobs, and workers poll by themselves while an overloaded machine delays the probe.
const MAX_WINDOWS: usize = 5;
/// A worker that polls by itself adds at least 60 calls a minute. Give it a `Wake` instead of raising these limits.
const MAX_PER_MINUTE: StoreCalls = StoreCalls { redis_scripts: 570, redis_commands: 3_600, postgres_statements: 250 };
/// Well below the minute after which an idle worker polls anyway.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug)]
struct StoreCalls {
    redis_scripts: u64,
    /// Includes the commands inside scripts.
    redis_commands: u64,
    postgres_statements: u64,
}

fn count_redis_calls(statistics: &str, command_prefix: &str) -> u64 {
    let lines = statistics.lines().filter(|line| line.starts_with(&format!("cmdstat_{command_prefix}")));
    lines.map(|line| line.split(['=', ',']).nth(1).unwrap().parse::<u64>().unwrap()).sum()
}

/// Redis and Postgres have their own clocks, so this watches the node in real time. That takes almost no CPU time.
fn count_calls_per_minute(redis: &RedisServer, postgres: &PostgresServer) -> StoreCalls {
    postgres.sql("SELECT pg_stat_statements_reset()");
    redis.query::<()>(&["CONFIG", "RESETSTAT"]);
    wait_elapsed(Duration::from_secs(WINDOW_SECONDS));
    let statistics: String = redis.query(&["INFO", "commandstats"]);
    let statements = postgres.sql("SELECT sum(calls) FROM pg_stat_statements WHERE query NOT LIKE '%pg_stat_%'");
    let per_minute = |count: u64| count * 60 / WINDOW_SECONDS;
    StoreCalls {
        redis_scripts: per_minute(count_redis_calls(&statistics, "eval")),
        redis_commands: per_minute(count_redis_calls(&statistics, "")),
        postgres_statements: per_minute(statements.parse().unwrap()),
    }
}

#[test]
fn slow_an_idle_node_with_history_makes_few_store_calls() {
    let redis = RedisServer::start_default();
    let postgres = PostgresServer::start_with("shared_preload_libraries = 'pg_stat_statements'", &[]);
    postgres.sql("CREATE EXTENSION pg_stat_statements");
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("belfry.toml");
    let store = redis.store_config();
    let history = format!("[history]\nurl = '{}'\nrecords = true\nmove_after = '1s'\n", postgres.url());
    std::fs::write(&file, format!("{store}{history}")).unwrap();
    let env = [("BELFRY__ENCRYPTION__KEYS".to_owned(), crate::server::HISTORY_KEY.to_owned())].into();
    let config = Config::load(&ConfigSources { file: Some(file), env }).unwrap();
    let options =
        StartOptions { port: Some(0), sandbox_program: Some(env!("CARGO_BIN_EXE_belfry")), ..StartOptions::default() };
    drop(belfry_core::tls::crypto_provider().install_default());
    let runtime = Runtime::new().unwrap();
    let node = runtime.block_on(app::start(config, options)).unwrap();
    wait_elapsed(Duration::from_secs(8));

    let mut windows = Vec::new();
    let is_within_limits = (0..MAX_WINDOWS).any(|_| {
        let calls = count_calls_per_minute(&redis, &postgres);
        let is_within_limits = calls.redis_scripts <= MAX_PER_MINUTE.redis_scripts
            && calls.redis_commands <= MAX_PER_MINUTE.redis_commands
            && calls.postgres_statements <= MAX_PER_MINUTE.postgres_statements;
        windows.push(calls);
        is_within_limits
    });
    runtime.block_on(node.stop());
    assert!(is_within_limits, "the limit is {MAX_PER_MINUTE:?}: {windows:#?}");
}

#[test]
fn slow_without_wake_ups_a_node_finds_the_work_pauses_and_settings_that_another_has_stored() {
    let redis = RedisServer::start_default();
    let [mut api, worker] = start_nodes(&redis, "");
    api.restart_with_roles("", "api");
    redis.query::<()>(&["ACL", "SETUSER", "default", "-subscribe"]);
    redis.query::<usize>(&["CLIENT", "KILL", "TYPE", "pubsub"]);
    let wait_for_messages = |count: usize| {
        wait_until("the message is sent", PROBE_TIMEOUT, || {
            (api.get("/v1/outbox")["messages"].as_array().unwrap().len() == count).then_some(())
        });
    };
    let wait_for_pauses = |count: usize| {
        let line = format!("belfry_pauses {count}");
        wait_until(&line, PROBE_TIMEOUT, || worker.metrics().lines().any(|actual| actual == line).then_some(()));
    };

    api.send("receipt", &email_request("receipt", "ann@example.com"));
    wait_for_messages(1);
    let step = json!({"name": "mail", "send": {"channels": ["email"], "template": "welcome"}});
    api.put("/v1/workflows/tour", &json!({"class": "transactional", "steps": [step]}));
    api.put("/v1/recipients/bob", &json!({"email": "bob@example.com"}));
    api.post("/v1/workflows/tour/trigger", "tour", &json!({"to": {"recipients": ["bob"]}}));
    wait_for_messages(2);

    let pause = api.post("/v1/pauses", "pause", &json!({"what": "all"}));
    wait_for_pauses(1);
    api.call_with_retries("DELETE", &format!("/v1/pauses/{}", pause["id"].as_str().unwrap()), None, None);
    wait_for_pauses(0);

    let stub = api.runtime.block_on(SmtpStub::start(SmtpScript::default()));
    let provider = json!({"kind": "smtp", "url": format!("smtp://{}", stub.address()), "from": "shop@example.com"});
    api.put("/v1/settings/providers/main", &provider);
    api.send("provider", &email_request("receipt", "cy@example.com"));
    wait_until("the worker uses the provider", PROBE_TIMEOUT, || (stub.messages().len() == 1).then_some(()));
}
