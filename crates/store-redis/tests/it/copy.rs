//! How a copy affects the servers and nodes of its stores.

use belfry_core::message::attachments::AttachmentBlob;
use belfry_core::ports::copy::{Export, Section};
use belfry_core::ports::deliveries::{DeliveryStore, PlannedNotification};
use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::markers::Marker;
use belfry_store_contract::fixture::{acme, intent};
use belfry_store_contract::harness::{Harness, ManualClock};
use belfry_store_redis::copy::RedisCopy;
use belfry_test_support::redis::RedisServer;

use crate::flushed::new_store;

/// The node runs no installation monitor, so only the new era can stop it.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_the_copy_did_not_see_stops_at_its_next_call() {
    let server = RedisServer::start_default();
    for marker in [Marker::Retired, Marker::CopyInProgress, Marker::RecordsInHistory] {
        let node = new_store(&server);
        node.prepare().await.unwrap();
        node.join("paused", false).await;
        node.queue_depths().await.unwrap();
        let command = new_store(&server);
        command.set_marker(marker, Some("1".into())).await.unwrap();
        RedisCopy::new(command.clone(), &[]).start_new_era().await.unwrap();
        let error = node.queue_depths().await.unwrap_err().to_string();
        assert!(error.contains("moved after this node started"), "{marker:?}: {error}");
        command.set_marker(marker, None).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_suspended_during_a_raise_of_the_format_stops() {
    let server = RedisServer::start_default();
    let node = new_store(&server);
    node.prepare().await.unwrap();
    node.set_marker(Marker::Format7, Some("1".into())).await.unwrap();
    node.join("suspended", false).await;
    node.queue_depths().await.unwrap();
    let [markers]: [String; 1] = server.query(&["KEYS", "*markers"]);
    server.query::<()>(&["HSET", &markers, "format_9.9", "1"]);
    RedisCopy::new(new_store(&server), &[]).start_new_era().await.unwrap();
    let error = node.queue_depths().await.unwrap_err().to_string();
    assert!(error.contains("raised to a newer format"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn records_need_no_scan_and_a_shared_attachment_is_read_once_per_shard() {
    const SIZE: usize = 100_000;
    let [from, to] = [(); 2].map(|()| RedisServer::start_default());
    let harness = Harness::with_store(new_store(&from), &ManualClock::new());
    let blob = AttachmentBlob::new(&acme(), vec![7; SIZE]);
    for number in 0..20 {
        harness
            .create(PlannedNotification { attachments: vec![blob.clone()], ..intent(&harness, &number.to_string()) })
            .await;
    }
    let [source, target] = [&from, &to].map(|server| RedisCopy::new(new_store(server), &[]));
    source.export(Section::Records, 0, &target).await.unwrap();
    assert!(!from.query::<String>(&["INFO", "commandstats"]).contains("cmdstat_scan"));
    for shard in 0..4 {
        source.export(Section::Live, shard, &target).await.unwrap();
    }
    let sent: usize = from.query::<redis::InfoDict>(&["INFO", "stats"]).get("total_net_output_bytes").unwrap();
    assert!((SIZE..6 * SIZE).contains(&sent), "{sent}");
}
