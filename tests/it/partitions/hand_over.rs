//! A hand-over while the network is split. See [`crate::nodes::upgrade`] for how to run these.

use std::time::Duration;

use belfry_test_support::wait::{wait_elapsed, wait_until};

use super::checker::{Checker, LongWork};
use super::redis::Topology;
use super::site::{Durability, Site, TIMEOUT};
use super::{CLUSTER, callers};
use crate::nodes::chaos::effective_seed;
use crate::nodes::upgrade::older_and_newer_binaries;

/// How long the callers work before and after each step.
const TRAFFIC_TIME: Duration = Duration::from_secs(4);

/// One older node is cut off with a primary, so that it sees neither the pause, the marker nor the era until later.
fn hand_over_during_a_split(topology: Topology, default_seed: u64) {
    let site = Site::start_program(&older_and_newer_binaries().0, topology, Durability::OneReplica);
    let long_work = LongWork::start(&site);
    let intents = callers::call_during(&site, effective_seed(default_seed), || {
        wait_elapsed(TRAFFIC_TIME);
        let primary = site.redis.primaries()[0];
        let cut = site.split(primary, 0);
        site.nodes[1].hand_over();
        site.redis.wait_for_failover(primary);
        wait_elapsed(TRAFFIC_TIME);
        cut.heal();
        site.redis.wait_until_healthy();
        wait_until("the older node finds the marker", TIMEOUT, || {
            let report = site.nodes[0].request(|client| client.get("/readyz?verbose=true"))?;
            report.json().to_string().contains("raised to a newer format").then_some(())
        });
        wait_elapsed(TRAFFIC_TIME);
        site.nodes[0].hand_over();
        site.wait_until_ready();
    });
    assert_eq!(site.log_events("store_format_raised").len(), 1);
    Checker::new(&site, &[]).check(&intents, &long_work);
}

#[test]
fn under_sentinel() {
    hand_over_during_a_split(Topology::Sentinel, 5);
}

#[test]
fn in_a_cluster() {
    hand_over_during_a_split(CLUSTER, 6);
}
