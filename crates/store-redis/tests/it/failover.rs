//! Changes of primary: by Sentinel failover, without Sentinel's knowledge, and by slot migration.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use belfry_store_redis::client::{Durability, WaitFor, key_slot};
use belfry_test_support::redis::cluster::Cluster;
use belfry_test_support::redis::sentinel::{MASTER_NAME, SentinelGroup};
use belfry_test_support::redis::server::REDIS_TIMEOUT;
use belfry_test_support::wait::wait_until;
use rustix::process::Signal;

use crate::script_client::{ScriptClient, retry_until_ok};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_a_failover_under_load_loses_no_replicated_write() {
    let group = SentinelGroup::start(2, 3);
    let script_client = Arc::new(ScriptClient::with_durability(&group.url(), "s", Durability::Replicas(1)));
    script_client.add("first", WaitFor::Durable).await.unwrap();
    let acknowledged_tokens: Arc<Mutex<BTreeSet<String>>> = Arc::default();
    let should_stop = Arc::new(AtomicBool::new(false));
    let tasks: tokio::task::JoinSet<()> = (0..4)
        .map(|task_index| {
            let (script_client, acknowledged_tokens, should_stop) =
                (script_client.clone(), acknowledged_tokens.clone(), should_stop.clone());
            async move {
                for call_index in 0..=u32::MAX {
                    if should_stop.load(Ordering::SeqCst) {
                        return;
                    }
                    let token = format!("{task_index}-{call_index}");
                    if script_client.add(&token, WaitFor::Durable).await.is_ok() {
                        acknowledged_tokens.lock().unwrap().insert(token);
                    }
                }
            }
        })
        .collect();
    let acknowledged_count = || acknowledged_tokens.lock().unwrap().len();
    wait_for("calls succeed", || acknowledged_count() > 100).await;
    group.servers[0].signal(Signal::STOP);
    tokio::task::block_in_place(|| group.wait_for_failover());
    let count_before = acknowledged_count();
    wait_for("calls succeed again", || acknowledged_count() > count_before + 10).await;
    // The old primary resumes and still believes that it is the primary.
    group.servers[0].signal(Signal::CONT);
    let count_before = acknowledged_count();
    wait_for("calls still succeed", || acknowledged_count() > count_before + 100).await;
    should_stop.store(true, Ordering::SeqCst);
    tasks.join_all().await;
    let port = group.primary_port();
    let primary = group.servers.iter().find(|server| server.port() == port).unwrap();
    let members: BTreeSet<String> = primary.query(&["SMEMBERS", "test:{s}:set"]);
    let lost_tokens: Vec<_> = acknowledged_tokens.lock().unwrap().difference(&members).cloned().collect();
    assert!(lost_tokens.is_empty(), "{} of {} lost: {lost_tokens:?}", lost_tokens.len(), acknowledged_count());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_client_switches_to_the_new_primary_while_the_old_connection_stays_open() {
    let group = SentinelGroup::start(1, 1);
    let script_client = ScriptClient::for_url(&group.url(), "s");
    script_client.add("before", WaitFor::Executed).await.unwrap();
    let (old_primary, new_primary, sentinel) = (&group.servers[0], &group.servers[1], &group.sentinels[0]);
    // Swap roles without the sentinel's involvement, so that it closes no client connections.
    let () = sentinel.query(&["SENTINEL", "REMOVE", MASTER_NAME]);
    let () = new_primary.query(&["REPLICAOF", "NO", "ONE"]);
    let () = old_primary.query(&["REPLICAOF", "127.0.0.1", &new_primary.port().to_string()]);
    let error = script_client.add("during", WaitFor::Executed).await.unwrap_err().to_string();
    assert!(error.contains("read-only replica") || error.contains("no known server"), "{error}");
    let () = sentinel.query(&["SENTINEL", "MONITOR", MASTER_NAME, "127.0.0.1", &new_primary.port().to_string(), "1"]);
    retry_until_ok(REDIS_TIMEOUT, async || script_client.add("after", WaitFor::Executed).await).await;
    assert_eq!(new_primary.query::<usize>(&["SISMEMBER", "test:{s}:set", "after"]), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_slot_migration_under_load_is_followed_and_loses_nothing() {
    let cluster = Cluster::start();
    let script_client = ScriptClient::for_url(&cluster.url(), "moving");
    let slot = key_slot(&script_client.key("set"));
    let source_index = cluster.slot_owner(slot);
    let target_index = (source_index + 1) % 3;
    script_client.add("before", WaitFor::Durable).await.unwrap();
    cluster.begin_migration(slot, source_index, target_index);
    // No keys have moved yet.
    script_client.add("begun", WaitFor::Durable).await.unwrap();
    assert_eq!(cluster.move_keys(slot, source_index, target_index, 1), 1);
    let error = script_client.add("half", WaitFor::Durable).await.unwrap_err().to_string();
    assert!(error.contains("the shard is unavailable until the migration completes"), "{error}");
    while cluster.move_keys(slot, source_index, target_index, 10) > 0 {}
    let error = script_client.add("all but done", WaitFor::Durable).await.unwrap_err().to_string();
    assert!(error.contains("(ASK)"), "{error}");
    // Other slots are served meanwhile.
    ScriptClient::for_url(&cluster.url(), "resting").add("one", WaitFor::Durable).await.unwrap();
    cluster.finish_migration(slot, source_index, target_index);
    script_client.add("after", WaitFor::Durable).await.unwrap();
    let members: BTreeSet<String> = cluster.servers[target_index].query(&["SMEMBERS", "test:{moving}:set"]);
    assert_eq!(members, BTreeSet::from(["before", "begun", "after"].map(str::to_owned)));
    assert_eq!(script_client.client.check().await, []);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_cluster_is_discovered_from_any_seed_and_a_failed_server_affects_only_its_slots() {
    let mut cluster = Cluster::start();
    for server in &cluster.servers {
        let () = server.query(&["CONFIG", "SET", "cluster-require-full-coverage", "no"]);
    }
    let hash_tags: Vec<String> = (0..3).map(|index| hash_tag_on_server(&cluster, index)).collect();
    // The URL lists only the last server.
    let url = format!("redis+cluster://{}", cluster.servers[2].address());
    let script_clients: Vec<ScriptClient> =
        hash_tags.iter().map(|hash_tag| ScriptClient::for_url(&url, hash_tag)).collect();
    for client in &script_clients {
        client.add("before", WaitFor::Executed).await.unwrap();
    }
    cluster.servers[0].kill();
    assert!(script_clients[0].add("during", WaitFor::Executed).await.is_err());
    for client in &script_clients[1..] {
        retry_until_ok(REDIS_TIMEOUT, async || client.add("during", WaitFor::Executed).await).await;
    }
    assert!(
        script_clients[0]
            .client
            .check()
            .await
            .iter()
            .any(|finding| finding.code == "unreachable" || finding.code == "slots")
    );
    cluster.servers[0].restart();
    retry_until_ok(REDIS_TIMEOUT, async || script_clients[0].add("after", WaitFor::Executed).await).await;
}

fn hash_tag_on_server(cluster: &Cluster, index: usize) -> String {
    (0..)
        .map(|candidate: u32| candidate.to_string())
        .find(|tag| cluster.slot_owner(key_slot(tag.as_bytes())) == index)
        .unwrap()
}

/// Waits for the condition without blocking other tasks.
async fn wait_for(description: &'static str, mut condition: impl FnMut() -> bool) {
    tokio::task::block_in_place(|| wait_until(description, REDIS_TIMEOUT, || condition().then_some(())));
}
