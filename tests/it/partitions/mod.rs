//! Real Redis under Sentinel and as a Cluster, on a network that splits. Needs root, to create network namespaces.
//!
//! `BELFRY_STORM_SEED` chooses other faults and requests, and `BELFRY_TEST_PROGRAM` the program that the nodes run.

mod callers;
mod cases;
mod checker;
mod faults;
mod hand_over;
mod network;
mod redis;
mod site;

use belfry_test_support::size::sized;

use self::checker::{Checker, LongWork};
use self::faults::Faults;
use self::redis::Topology;
use self::site::{Durability, Site};
use crate::nodes::chaos::effective_seed;

const CLUSTER: Topology = Topology::Cluster { replicas_per_primary: 2 };

fn run_with_random_faults(topology: Topology, durability: Durability, default_seed: u64) {
    let seed = effective_seed(default_seed);
    println!("BELFRY_STORM_SEED={seed}");
    let site = Site::start(topology, durability);
    let long_work = LongWork::start(&site);
    let mut faults = Faults::new(&site, seed);
    let intents = callers::call_during(&site, seed, || (0..sized(1, 3)).for_each(|_| faults.run_round()));
    Checker::new(&site, &faults.unreplicated_emails).check(&intents, &long_work);
}

#[test]
fn random_faults_under_sentinel_with_default_settings() {
    run_with_random_faults(Topology::Sentinel, Durability::Default, 7);
}

#[test]
fn random_faults_in_a_cluster_with_default_settings() {
    run_with_random_faults(CLUSTER, Durability::Default, 8);
}

#[test]
fn random_faults_under_sentinel_with_one_replica() {
    run_with_random_faults(Topology::Sentinel, Durability::OneReplica, 1);
}

#[test]
fn random_faults_in_a_cluster_with_one_replica() {
    run_with_random_faults(CLUSTER, Durability::OneReplica, 2);
}

#[test]
fn random_faults_under_sentinel_with_ack() {
    run_with_random_faults(Topology::Sentinel, Durability::BoundedAck, 3);
}

#[test]
fn random_faults_in_a_cluster_with_ack() {
    run_with_random_faults(CLUSTER, Durability::BoundedAck, 4);
}
