//! The dashboard's lists are either complete or flagged as incomplete.

use std::sync::Arc;
use std::time::Duration;

use belfry_admin::Admin;
use belfry_core::observe::NoopTelemetry;
use belfry_core::observe::counters::{Counter, Counters};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::digests::JoinSlotRequest;
use belfry_core::system::{SystemClock, SystemTasks};
use belfry_core::worker::Supervisor;
use belfry_domain::digest::DigestRules;
use belfry_domain::{DeliveryId, KeyKind, derive_key};
use belfry_store_contract::fixture::acme;
use belfry_store_contract::harness::{Harness, START, in_memory};
use belfry_test_support::clock::ShiftedClock;
use serde_json::json;

use crate::test_app::TEST_TIMEOUT;

fn admin_node(harness: &Harness, name: &str, open_circuit_count: usize) -> Arc<Admin> {
    crate::test_dashboard::admin_node(harness.store.clone(), Arc::new(ShiftedClock::frozen()), name, open_circuit_count)
}

#[tokio::test]
async fn the_overview_lists_every_node_and_every_open_circuit() {
    let harness = in_memory();
    let supervisor = Supervisor::new(Arc::new(SystemTasks::default()), Arc::new(SystemClock), Arc::new(NoopTelemetry));
    for n in 0..130 {
        let node = admin_node(&harness, &format!("n{n}"), if n == 0 { 60 } else { 0 });
        supervisor.spawn("heartbeat", node, Admin::run_heartbeats);
    }
    let wait_for_all_nodes = async {
        loop {
            tokio::task::yield_now().await;
            let overview = json!(admin_node(&harness, "reader", 0).overview().await);
            if let Some(nodes) = overview["nodes"].as_array().filter(|nodes| nodes.len() == 130) {
                break nodes.clone();
            }
        }
    };
    let nodes = tokio::time::timeout(TEST_TIMEOUT, wait_for_all_nodes).await.expect("all nodes are listed");
    assert_eq!(nodes.iter().map(|node| node["circuits"].as_array().unwrap().len()).sum::<usize>(), 60);
}

#[tokio::test]
async fn open_digest_list_is_flagged_as_a_sample_when_it_may_be_incomplete() {
    let other_owner = Owner { tenant: "other".into(), ..acme() };
    for (owner, slot_count, is_sample) in
        [(acme(), 25_u8, false), (acme(), 26, true), (other_owner.clone(), 127, false), (other_owner, 128, true)]
    {
        let harness = in_memory();
        let join_request = |n| JoinSlotRequest {
            group_key: derive_key(KeyKind::DigestGroup, &[&[n]]),
            item: DeliveryId(derive_key(KeyKind::Delivery, &[&[n]])),
            owner: owner.clone(),
            at: START,
            rules: DigestRules { window: Duration::from_secs(3_600), max_items: 100 },
        };
        harness.store.join_digest_slots((0..slot_count).map(join_request).collect()).await.unwrap();
        let digests = json!(admin_node(&harness, "reader", 0).open_digests(&acme()).await.unwrap());
        assert_eq!(digests["is_sample"], is_sample, "{slot_count} slots of {}", owner.tenant);
    }
}

#[test]
fn amounts_beyond_the_counter_limit_are_counted_as_overflow() {
    let mut counters = Counters::default();
    (0..2_010).for_each(|n| counters.add(Counter::Chart("sender", &n.to_string()), 2));
    assert_eq!((counters.get(Counters::OVERFLOW), counters.iter().map(|(_, count)| count).sum::<u64>()), (20, 4_020));
}
