//! Announcements between nodes. A stream of these tests lasts for at most two intervals of the fallback poll, so the
//! poll cannot deliver all of their rounds.

use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::sentinel::SentinelGroup;
use belfry_test_support::wait::wait_until;
use tokio::runtime::Runtime;

use super::{CONFIG, INBOX_PATH, TIMEOUT, open_stream, read_until_unread_count, redis_store, send_to_inbox};
use crate::server::LiveServer;

/// Starts a node that only serves the API, and one that also delivers.
fn start_nodes(url: &str) -> [LiveServer; 2] {
    let store = redis_store(url) + "store.redis.durability = 'ack'\n";
    let mut nodes = [(); 2].map(|()| LiveServer::start_with_store(Runtime::new().unwrap(), &store, CONFIG));
    nodes[0].restart_with_roles(CONFIG, "api");
    nodes
}

#[test]
fn slow_changes_are_pushed_to_other_nodes_and_found_after_a_resubscribe() {
    let redis = RedisServer::start_default();
    redis.query::<()>(&["ACL", "SETUSER", "default", "resetchannels", "&belfry:wake"]);
    let [reader, writer] = start_nodes(&redis.url());
    let mut stream = open_stream(&reader, "0");
    read_until_unread_count(&reader, &mut stream);
    for round in 1..=10 {
        if round > 5 {
            redis.query::<()>(&["ACL", "SETUSER", "default", "-subscribe"]);
            redis.query::<()>(&["CLIENT", "KILL", "TYPE", "pubsub"]);
        }
        writer.wait_until_terminal(&send_to_inbox(&writer, &round.to_string()));
        redis.query::<()>(&["ACL", "SETUSER", "default", "+subscribe"]);
        assert_eq!(read_until_unread_count(&reader, &mut stream).0, format!("{round} unread, {round}"));
    }
}

#[test]
fn slow_a_failover_that_loses_writes_resets_streams_and_hides_nothing_later() {
    let mut group = SentinelGroup::start(1, 1);
    let [reader, writer] = start_nodes(&group.url());
    writer.wait_until_terminal(&send_to_inbox(&writer, "a"));
    let primary = &group.servers[0];
    primary.query::<()>(&["SET", "replicated", "1"]);
    wait_until("the replica has caught up", TIMEOUT, || {
        group.servers[1].query::<Option<String>>(&["GET", "replicated"])
    });
    primary.query::<()>(&["ACL", "SETUSER", "default", "-psync", "-sync"]);
    primary.query::<()>(&["CLIENT", "KILL", "TYPE", "replica"]);
    writer.wait_until_terminal(&send_to_inbox(&writer, "lost"));
    let mut stream = open_stream(&reader, "0");
    let (events, lost_id) = read_until_unread_count(&reader, &mut stream);
    assert_eq!(events, "a unread, lost unread, 2");
    group.servers[0].kill();
    group.wait_for_failover();

    assert_eq!(read_until_unread_count(&reader, &mut stream).0, "reset, a unread, 1");
    wait_until("the writer has found the new primary", TIMEOUT, || {
        (writer.call("GET", INBOX_PATH, None, None).0 == 200).then_some(())
    });
    let resume = || read_until_unread_count(&writer, &mut open_stream(&writer, &lost_id)).0;
    assert_eq!(resume(), "reset, a unread, 1");
    for round in 2..=5 {
        send_to_inbox(&writer, &round.to_string());
        assert_eq!(read_until_unread_count(&reader, &mut stream).0, format!("{round} unread, {round}"));
    }
    assert_eq!(resume(), "2 unread, 3 unread, 4 unread, 5 unread, 5");
}
