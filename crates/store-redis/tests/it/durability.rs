//! Durability: what a reply waits for before it is returned.

use std::time::{Duration, Instant};

use belfry_store_redis::client::{Durability, RedisClient, WaitFor};
use belfry_test_support::redis::sentinel::{MASTER_NAME, SentinelGroup};
use belfry_test_support::redis::server::{REDIS_TIMEOUT, RedisOptions, RedisServer};
use belfry_test_support::redis::valkey::valkey_options;
use belfry_test_support::wait::wait_until;
use redis::Value;
use rustix::process::Signal;

use crate::script_client::{ScriptClient, client_settings, retry_until_ok};

fn start_primary_and_replica() -> (RedisServer, RedisServer) {
    let primary = RedisServer::start_default();
    let replica = RedisServer::start(
        RedisOptions::default().with_config_line(&format!("replicaof 127.0.0.1 {}", primary.port())),
    );
    wait_until("the replica is in sync", REDIS_TIMEOUT, || {
        primary.query::<String>(&["INFO", "replication"]).contains("state=online").then_some(())
    });
    (primary, replica)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_only_durable_calls_wait_for_the_replica() {
    let (primary, replica) = start_primary_and_replica();
    let script_client = ScriptClient::with_durability(&primary.url(), "s", Durability::Replicas(1));
    script_client.add("both", WaitFor::Durable).await.unwrap();
    assert_eq!(replica.query::<usize>(&["SISMEMBER", "test:{s}:set", "both"]), 1);
    replica.signal(Signal::STOP);
    let started_at = Instant::now();
    let error = script_client.add("one", WaitFor::Durable).await.unwrap_err().to_string();
    assert!(error.contains("the record was written, but is not yet as durable"), "{error}");
    assert!(started_at.elapsed() < Duration::from_millis(1_600), "{:?}", started_at.elapsed());
    // A call that needs no durability is not blocked by calls that are waiting for it.
    let (durable_result, non_durable_result) = futures::join!(script_client.add("two", WaitFor::Durable), async {
        let started_at = Instant::now();
        script_client.contains("one", WaitFor::Executed).await.map(|has_member| (has_member, started_at.elapsed()))
    });
    assert!(durable_result.is_err());
    let (has_member, elapsed) = non_durable_result.unwrap();
    assert_eq!(has_member, Value::Int(1), "the record must still be stored");
    assert!(elapsed < Duration::from_millis(400), "{elapsed:?}");
    // Neither the reply to a repeated call nor an earlier read counts as durable.
    assert!(script_client.contains("one", WaitFor::Durable).await.is_err());
    assert!(script_client.client.wait_durable().await.is_err());
    assert_eq!(
        script_client.client.check().await.iter().map(|finding| finding.code).collect::<Vec<_>>(),
        ["durability"]
    );
    replica.signal(Signal::CONT);
    retry_until_ok(Duration::from_secs(5), async || script_client.contains("one", WaitFor::Durable).await).await;
    assert_eq!(replica.query::<usize>(&["SISMEMBER", "test:{s}:set", "one"]), 1);
    script_client.client.wait_durable().await.unwrap();
}

#[tokio::test]
async fn with_one_address_a_write_waits_for_a_replica_but_is_never_refused_for_it() {
    let (primary, replica) = start_primary_and_replica();
    let script_client = ScriptClient::with_durability(&primary.url(), "s", Durability::Auto);
    script_client.add("first", WaitFor::Durable).await.unwrap();
    primary.query::<String>(&["CONFIG", "RESETSTAT"]);
    replica.signal(Signal::STOP);
    script_client.add("second", WaitFor::Durable).await.unwrap();
    assert!(primary.query::<String>(&["INFO", "commandstats"]).contains("cmdstat_wait:calls=1,"));
    assert_eq!(script_client.client.check().await, []);
}

#[tokio::test]
async fn without_replicas_the_default_waits_for_nothing() {
    let server = RedisServer::start_default();
    let script_client = ScriptClient::with_durability(&server.url(), "s", Durability::Auto);
    script_client.add("first", WaitFor::Durable).await.unwrap();
    assert!(!server.query::<String>(&["INFO", "commandstats"]).contains("cmdstat_wait"));
}

#[tokio::test]
async fn if_wait_is_forbidden_writes_go_on_and_the_command_is_named() {
    let (primary, _replica) = start_primary_and_replica();
    primary.query::<String>(&["ACL", "SETUSER", "default", "-wait"]);
    let script_client = ScriptClient::with_durability(&primary.url(), "s", Durability::Auto);
    script_client.add("first", WaitFor::Durable).await.unwrap();
    let advice = script_client.client.replication_advice().await;
    assert!(matches!(advice.as_slice(), [advice] if advice.contains("does not allow the command WAIT")), "{advice:?}");
}

/// The URL names one sentinel of three, as a DNS name in front of them would.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_under_sentinel_a_write_waits_for_each_replica_until_most_sentinels_miss_it() {
    let group = SentinelGroup::start(2, 3);
    let url = format!("redis+sentinel://{}/{MASTER_NAME}", group.sentinels[0].address());
    let script_client = ScriptClient::with_durability(&url, "s", Durability::Auto);
    retry_until_ok(REDIS_TIMEOUT, async || script_client.add("first", WaitFor::Durable).await).await;
    group.sentinels[1..].iter().for_each(|sentinel| sentinel.signal(Signal::STOP));
    group.servers[2].signal(Signal::STOP);
    assert!(script_client.add("second", WaitFor::Durable).await.is_err());
    group.sentinels[1].signal(Signal::CONT);
    retry_until_ok(REDIS_TIMEOUT, async || script_client.add("second", WaitFor::Durable).await).await;
    assert_eq!(group.servers[1].query::<usize>(&["SISMEMBER", "test:{s}:set", "second"]), 1);
    group.servers[0].query::<String>(&["ACL", "SETUSER", "default", "-wait"]);
    retry_until_ok(REDIS_TIMEOUT, async || script_client.add("third", WaitFor::Durable).await).await;
}

/// Another connection wrote the value, so waiting for the reader's own last write would not make that value durable.
#[tokio::test]
async fn a_durable_read_also_waits_for_replication() {
    let (primary, replica) = start_primary_and_replica();
    let (writer, reader) = (
        ScriptClient::with_durability(&primary.url(), "s", Durability::Replicas(1)),
        ScriptClient::with_durability(&primary.url(), "s", Durability::Replicas(1)),
    );
    reader.add("warm", WaitFor::Durable).await.unwrap();
    replica.signal(Signal::STOP);
    writer.add("token", WaitFor::Executed).await.unwrap();
    assert!(reader.contains("token", WaitFor::Durable).await.is_err());
    replica.signal(Signal::CONT);
    retry_until_ok(Duration::from_secs(5), async || reader.contains("token", WaitFor::Durable).await).await;
}

#[tokio::test]
async fn fsync_durability_is_refused_if_the_server_cannot_provide_it() {
    for (config_lines, expected) in [
        (&[][..], Err("needs appendonly yes")),
        (&["appendonly yes"][..], Err("needs appendfsync always on the Redis server, or Redis 7.2")),
        (&["appendonly yes", "appendfsync always"][..], Ok(())),
    ] {
        let options = config_lines.iter().fold(RedisOptions::default(), |options, line| options.with_config_line(line));
        let server = RedisServer::start(options);
        let open_result = RedisClient::open(client_settings(&server.url(), Durability::Fsync)).await;
        match (expected, open_result) {
            (Ok(()), Ok(client)) => {
                assert_eq!(client.check().await, []);
                // The server is reconfigured while the client is running.
                let () = server.query(&["CONFIG", "SET", "appendfsync", "everysec"]);
                let findings = client.check().await;
                assert_eq!(
                    findings.iter().map(|finding| finding.code).collect::<Vec<_>>(),
                    ["durability"],
                    "{findings:?}"
                );
            }
            (Err(expected), Err(error)) => assert!(error.to_string().contains(expected), "{error}"),
            (expected, open_result) => {
                panic!("{config_lines:?}: wanted {expected:?}, got {:?}", open_result.map(|_| ()))
            }
        }
    }
}

#[tokio::test]
async fn fsynced_writes_survive_a_kill() {
    let mut server = RedisServer::start(
        RedisOptions::default().with_config_line("appendonly yes").with_config_line("appendfsync always"),
    );
    let script_client = ScriptClient::with_durability(&server.url(), "s", Durability::Fsync);
    for index in 0..20 {
        script_client.add(&index.to_string(), WaitFor::Durable).await.unwrap();
    }
    server.kill();
    server.restart();
    assert_eq!(server.query::<usize>(&["GET", "test:{s}:number"]), 20);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_newer_server_supports_fsync_durability_with_appendfsync_everysec() {
    let options = valkey_options();
    let mut server =
        RedisServer::start(options.with_config_line("appendonly yes").with_config_line("appendfsync everysec"));
    let script_client =
        ScriptClient::new(RedisClient::open(client_settings(&server.url(), Durability::Fsync)).await.unwrap(), "s");
    assert_eq!(script_client.client.check().await, []);
    // All calls finish within their own timeout, even though the server fsyncs only once a second.
    let all_adds = futures::future::join_all(
        (0..300).map(async |index| script_client.add(&index.to_string(), WaitFor::Durable).await),
    );
    let results = all_adds.await;
    assert_eq!(
        results.iter().filter(|result| result.is_err()).count(),
        0,
        "{:?}",
        results.iter().find(|outcome| outcome.is_err())
    );
    server.kill();
    server.restart();
    assert_eq!(server.query::<usize>(&["SCARD", "test:{s}:set"]), 300);
}

/// A weaker `appendfsync` setting must be detected although the connection stays open and no readiness check runs.
#[tokio::test]
async fn reducing_the_servers_durability_is_detected_at_runtime() {
    let server = RedisServer::start(
        RedisOptions::default().with_config_line("appendonly yes").with_config_line("appendfsync always"),
    );
    let script_client =
        ScriptClient::new(RedisClient::open(client_settings(&server.url(), Durability::Fsync)).await.unwrap(), "s");
    script_client.add("before", WaitFor::Durable).await.unwrap();
    let () = server.query(&["CONFIG", "SET", "appendfsync", "everysec"]);
    let mut token_count = 0;
    let mut next_token = || {
        token_count += 1;
        format!("n{token_count}")
    };
    let error = loop {
        if let Err(error) = script_client.add(&next_token(), WaitFor::Durable).await {
            break error.to_string();
        }
    };
    assert!(error.contains("needs appendfsync always"), "{error}");
    assert!(script_client.add(&next_token(), WaitFor::Durable).await.is_err(), "later calls must also be rejected");
    let () = server.query(&["CONFIG", "SET", "appendfsync", "always"]);
    retry_until_ok(REDIS_TIMEOUT, async || script_client.add("after", WaitFor::Durable).await).await;
}
