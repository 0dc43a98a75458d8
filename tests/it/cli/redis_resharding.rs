//! Starting a node while a Redis Cluster moves a slot.

use belfry_store_redis::client::key_slot;
use belfry_store_redis::keys::KeyNames;
use belfry_test_support::redis::cluster::Cluster;
use belfry_test_support::redis::server::REDIS_TIMEOUT;
use belfry_test_support::wait::wait_until;

use crate::kill::server::ServerDir;
use crate::kill::sink::SmtpSink;

#[test]
fn slow_starting_after_a_restore_waits_for_an_unavailable_shard() {
    let (cluster, sink) = (Cluster::start(), SmtpSink::start());
    let store_config = format!(
        "[store]\nkind = \"redis\"\n[store.redis]\nallow_snapshots = true\nurl = \"{}\"\nprefix = \"belfry\"\nshards = 16\n",
        cluster.url()
    );
    let server_dir = ServerDir::with_store(&store_config, sink.address, "");
    let slot = key_slot(&KeyNames::new("belfry".into(), 16).sequence(3));
    let source_node = cluster.slot_owner(slot);
    let target_node = (source_node + 1) % 3;
    cluster.begin_migration(slot, source_node, target_node);
    std::thread::scope(|scope| {
        let start_thread = scope.spawn(|| server_dir.start_with(&["--after-restore"]));
        wait_until("the node logs that it is waiting for the store", REDIS_TIMEOUT, || {
            server_dir.log().contains("store_awaited").then_some(())
        });
        assert!(!server_dir.log().contains("started"), "{}", server_dir.log());
        while cluster.move_keys(slot, source_node, target_node, 100) > 0 {}
        cluster.finish_migration(slot, source_node, target_node);
        drop(start_thread.join().unwrap());
    });
    assert!(server_dir.log().contains("held_after_restore"), "{}", server_dir.log());
}
