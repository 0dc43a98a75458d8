//! The connection layer against a single server: flushed scripts, closed connections and a frozen server.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::DueUrgency;
use belfry_store_redis::client::{Durability, RedisClient, RedisClientSettings, WaitFor, Wake};
use belfry_test_support::redis::server::{REDIS_TIMEOUT, RedisOptions, RedisServer};
use belfry_test_support::redis::shared::{shared, shared_cluster};
use belfry_test_support::wait::wait_until;
use redis::Value;
use rustix::process::Signal;

use crate::script_client::{ScriptClient, client_settings, retry_until_ok};

const MAX_CALL_DURATION: Duration = Duration::from_millis(1_600);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_flushed_script_cache_is_invisible_to_callers() {
    const TASKS: usize = 8;
    const CALLS_PER_TASK: usize = 300;
    let server = RedisServer::start_default();
    let script_client = Arc::new(ScriptClient::for_url(&server.url(), "s"));
    let should_stop = Arc::new(AtomicBool::new(false));
    let flush_task = tokio::task::spawn_blocking({
        let (mut connection, should_stop) = (server.connection(), should_stop.clone());
        move || {
            let mut flush_count = 0;
            while !should_stop.load(Ordering::SeqCst) {
                let () = redis::cmd("SCRIPT").arg("FLUSH").query(&mut connection).unwrap();
                flush_count += 1;
            }
            flush_count
        }
    });
    let tasks: tokio::task::JoinSet<()> = (0..TASKS)
        .map(|task_index| {
            let script_client = script_client.clone();
            async move {
                for call_index in 0..CALLS_PER_TASK {
                    script_client.add(&format!("{task_index}-{call_index}"), WaitFor::Durable).await.unwrap();
                }
            }
        })
        .collect();
    tasks.join_all().await;
    should_stop.store(true, Ordering::SeqCst);
    assert!(flush_task.await.unwrap() > 10);
    assert_eq!(server.query::<usize>(&["GET", "test:{s}:number"]), TASKS * CALLS_PER_TASK);
}

#[tokio::test]
async fn only_pipelined_calls_whose_script_was_not_cached_are_rerun() {
    const CALLS: usize = 50;
    let primary = RedisServer::start_default();
    let replica = RedisServer::start(
        RedisOptions::default().with_config_line(&format!("replicaof 127.0.0.1 {}", primary.port())),
    );
    wait_until("the replica is in sync", REDIS_TIMEOUT, || {
        primary.query::<String>(&["INFO", "replication"]).contains("state=online").then_some(())
    });
    let script_client = ScriptClient::with_durability(&primary.url(), "s", Durability::Replicas(1));
    // After the flush only the add script is reloaded. The calls then share pipelines in which one script is not
    // cached.
    script_client.increment(WaitFor::Durable).await.unwrap();
    let () = primary.query(&["SCRIPT", "FLUSH"]);
    let warm_up_result = script_client.add("known", WaitFor::Durable).await;
    warm_up_result.unwrap();
    let (increment_results, add_results) = futures::join!(
        futures::future::join_all((0..CALLS).map(|_| script_client.increment(WaitFor::Durable))),
        futures::future::join_all(
            (0..CALLS).map(async |call_index| script_client.add(&call_index.to_string(), WaitFor::Durable).await)
        ),
    );
    assert!(increment_results.iter().chain(&add_results).all(Result::is_ok), "{increment_results:?} {add_results:?}");
    for server in [&primary, &replica] {
        assert_eq!(server.query::<usize>(&["GET", "test:{s}:runs"]), CALLS + 1);
        assert_eq!(server.query::<usize>(&["GET", "test:{s}:number"]), CALLS + 1);
    }
}

#[tokio::test]
async fn connection_closed_by_the_server_is_reopened_transparently() {
    let server = RedisServer::start(RedisOptions::default().with_config_line("timeout 1"));
    let script_client = ScriptClient::for_url(&server.url(), "s");
    for round in 0..50 {
        script_client.add(&round.to_string(), WaitFor::Executed).await.unwrap();
        script_client.add(&round.to_string(), WaitFor::Durable).await.unwrap();
        let closed_count: usize = server.query(&["CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"]);
        assert!(closed_count >= 2, "{closed_count}");
    }
    // Wait for the server's own idle timeout by polling the client list.
    wait_until("idle connections are closed", REDIS_TIMEOUT, || {
        (server.query::<String>(&["CLIENT", "LIST"]).lines().count() == 1).then_some(())
    });
    script_client.add("last", WaitFor::Executed).await.unwrap();
    assert_eq!(server.query::<usize>(&["GET", "test:{s}:number"]), 51);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn calls_to_a_frozen_server_time_out_and_succeed_after_it_resumes() {
    let server = RedisServer::start_default();
    let script_client = ScriptClient::for_url(&server.url(), "s");
    script_client.add("before", WaitFor::Executed).await.unwrap();
    server.signal(Signal::STOP);
    for _ in 0..2 {
        let calls = futures::future::join(
            script_client.add("during", WaitFor::Executed),
            script_client.add("during", WaitFor::Durable),
        );
        // Use a timeout instead of measuring the duration: if this process stalls, all timers are delayed alike.
        let results = tokio::time::timeout(MAX_CALL_DURATION, calls).await.expect("the calls time out first");
        assert!(results.0.is_err() && results.1.is_err());
    }
    server.signal(Signal::CONT);
    retry_until_ok(Duration::from_secs(5), async || script_client.add("after", WaitFor::Executed).await).await;
}

#[tokio::test]
async fn calls_to_a_stopped_server_fail_fast_and_succeed_after_restart() {
    let mut server = RedisServer::start_default();
    let script_client = ScriptClient::for_url(&server.url(), "s");
    script_client.add("before", WaitFor::Executed).await.unwrap();
    server.kill();
    let error = script_client.add("during", WaitFor::Executed).await.unwrap_err().to_string();
    assert!(error.contains("refused or closed"), "{error}");
    server.restart();
    retry_until_ok(Duration::from_secs(5), async || script_client.add("after", WaitFor::Executed).await).await;
}

#[tokio::test]
async fn wakeups_are_received_and_a_lost_connection_is_reported() {
    let server = RedisServer::start_default();
    let received_wakes: Arc<Mutex<Vec<Wake>>> = Arc::default();
    let script_client = ScriptClient::for_url(&server.url(), "s");
    script_client.client.subscribe_wakes(Arc::new({
        let received_wakes = received_wakes.clone();
        move |wake| received_wakes.lock().unwrap().push(wake)
    }));
    let expect_wakes = async |expected: &[Wake]| {
        let check = async || {
            let received_wakes = received_wakes.lock().unwrap().clone();
            if received_wakes == expected {
                Ok(())
            } else {
                Err(StoreError::Unavailable(format!("{received_wakes:?}").into()))
            }
        };
        retry_until_ok(REDIS_TIMEOUT, check).await;
    };
    let shard_wake = Wake::Shard { shard: 7, origin: 9, urgency: DueUrgency::Ordinary };
    expect_wakes(&[Wake::Missed]).await;
    assert_eq!(server.query::<usize>(&["PUBLISH", "belfry:wake", "7 9"]), 1);
    expect_wakes(&[Wake::Missed, shard_wake]).await;
    assert_eq!(server.query::<usize>(&["CLIENT", "KILL", "TYPE", "pubsub"]), 1);
    expect_wakes(&[Wake::Missed, shard_wake, Wake::Missed]).await;
}

#[tokio::test]
async fn single_server_and_cluster_serve_any_hash_tag() {
    for url in [shared(), shared_cluster()] {
        for tag_index in 0..20 {
            let script_client = ScriptClient::for_url(&url, &format!("any-{tag_index}"));
            assert_eq!(script_client.add("one", WaitFor::Durable).await, Ok(Value::BulkString(b"1".to_vec())));
            script_client.client.wait_durable().await.unwrap();
            assert_eq!(script_client.client.check().await, []);
        }
    }
}

#[tokio::test]
async fn an_eviction_policy_is_reported_unless_explicitly_allowed() {
    let server = RedisServer::start(RedisOptions::default().with_config_line("maxmemory-policy allkeys-lru"));
    let findings = RedisClient::from_url(&server.url()).unwrap().check().await;
    assert_eq!(findings.len(), 1, "{findings:?}");
    assert_eq!(findings[0].code, "eviction");
    assert!(findings[0].text.contains("maxmemory-policy is allkeys-lru"), "{}", findings[0].text);
    let client_allowing_eviction = RedisClient::new(RedisClientSettings {
        allow_eviction: true,
        ..client_settings(&server.url(), Durability::Ack)
    });
    assert_eq!(client_allowing_eviction.unwrap().check().await, []);
}

#[tokio::test]
async fn out_of_memory_server_rejects_writes_with_a_clear_error() {
    let server = RedisServer::start_default();
    let script_client = ScriptClient::for_url(&server.url(), "s");
    script_client.add("before", WaitFor::Durable).await.unwrap();
    let () = server.query(&["CONFIG", "SET", "maxmemory", "1"]);
    let error = script_client.add("during", WaitFor::Durable).await.unwrap_err().to_string();
    assert!(error.contains("Redis is out of memory (maxmemory reached)"), "{error}");
    let findings = script_client.client.check().await;
    assert_eq!(findings.iter().map(|finding| finding.code).collect::<Vec<_>>(), ["writes"], "{findings:?}");
    let () = server.query(&["CONFIG", "SET", "maxmemory", "0"]);
    script_client.add("after", WaitFor::Durable).await.unwrap();
    assert_eq!(script_client.contains("during", WaitFor::Executed).await, Ok(Value::Int(0)));
}

#[tokio::test]
async fn password_authenticates_and_a_wrong_one_is_reported_without_leaking() {
    let server = RedisServer::start(RedisOptions::default().with_config_line("requirepass right-word"));
    let valid_url = format!("redis://:right-word@{}", server.address());
    ScriptClient::for_url(&valid_url, "s").add("one", WaitFor::Executed).await.unwrap();
    let wrong_password_url = format!("redis://:wrong-word@{}", server.address());
    let error =
        ScriptClient::for_url(&wrong_password_url, "s").add("one", WaitFor::Executed).await.unwrap_err().to_string();
    assert!(error.contains("rejected the user or password") && !error.contains("wrong-word"), "{error}");
    let error = ScriptClient::for_url(&server.url(), "s").add("one", WaitFor::Executed).await.unwrap_err().to_string();
    assert!(error.contains("store.redis.password_file"), "{error}");
}
