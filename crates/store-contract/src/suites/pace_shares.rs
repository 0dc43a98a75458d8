//! Contract tests for [`belfry_core::ports::paces::PaceStore`], which splits a send rate limit between nodes.

use belfry_core::ports::paces::{SHARE_LEASE, ShareRequest};
use belfry_domain::pace_share::PaceShares;
use belfry_test_support::rng::SplitMix64;

use super::on_every_store;
use crate::harness::Harness;

on_every_store!(
    a_single_node_gets_the_whole_rate,
    several_nodes_split_the_rate_as_evenly_as_possible,
    a_reduced_share_stays_reserved_until_the_node_confirms,
    the_share_of_a_dead_node_is_freed_when_its_lease_expires,
    an_out_of_order_share_request_is_ignored,
    a_leaving_node_releases_its_whole_share,
    rate_limits_are_shared_independently_and_answered_in_order,
    shares_of_nodes_with_different_part_counts_are_scaled,
    random_share_requests_match_the_domain_model,
);

fn lease_ms() -> i64 {
    i64::try_from(SHARE_LEASE.as_millis()).unwrap()
}

fn share_request(provider: &str, parts: u32, parts_in_use: u32) -> ShareRequest {
    ShareRequest { provider: provider.into(), total_parts: parts, parts_in_use }
}

async fn request_share(h: &Harness, node: &str, sequence: u64, request: ShareRequest) -> u32 {
    let shares = h.store.acquire_shares(node, sequence, vec![request]).await.unwrap();
    assert_eq!(shares.len(), 1);
    shares[0]
}

async fn a_single_node_gets_the_whole_rate(h: Harness) {
    assert_eq!(request_share(&h, "a", 1, share_request("main", 7, 0)).await, 7);
    assert_eq!(request_share(&h, "a", 2, share_request("main", 7, 7)).await, 7);
    assert_eq!(h.store.acquire_shares("a", 3, Vec::new()).await.unwrap(), Vec::<u32>::new());
}

async fn several_nodes_split_the_rate_as_evenly_as_possible(h: Harness) {
    let nodes = ["a", "b", "c"];
    let mut parts_in_use = [0; 3];
    for sequence in 1..=4 {
        for (node, node_parts) in nodes.iter().zip(&mut parts_in_use) {
            *node_parts = request_share(&h, node, sequence, share_request("main", 7, *node_parts)).await;
        }
    }
    assert_eq!(parts_in_use, [3, 2, 2]);
    // If the rate limit is divided into fewer parts than there are nodes, some nodes get none.
    for sequence in 1..=4 {
        for (node, node_parts) in nodes.iter().zip(&mut parts_in_use) {
            *node_parts = request_share(
                &h,
                node,
                sequence,
                share_request("slow", 2, if sequence == 1 { 0 } else { *node_parts }),
            )
            .await;
        }
    }
    assert_eq!(parts_in_use, [1, 1, 0]);
}

async fn a_reduced_share_stays_reserved_until_the_node_confirms(h: Harness) {
    assert_eq!(request_share(&h, "a", 1, share_request("main", 6, 0)).await, 6);
    assert_eq!(request_share(&h, "b", 1, share_request("main", 6, 0)).await, 0);
    assert_eq!(request_share(&h, "a", 2, share_request("main", 6, 6)).await, 3);
    // The reply may have been lost, so "a" may still be using six parts.
    assert_eq!(request_share(&h, "b", 2, share_request("main", 6, 0)).await, 0);
    assert_eq!(request_share(&h, "a", 3, share_request("main", 6, 3)).await, 3);
    assert_eq!(request_share(&h, "b", 3, share_request("main", 6, 0)).await, 3);
}

async fn the_share_of_a_dead_node_is_freed_when_its_lease_expires(h: Harness) {
    assert_eq!(request_share(&h, "a", 1, share_request("main", 6, 0)).await, 6);
    h.clock.step(lease_ms() - 1);
    assert_eq!(request_share(&h, "b", 1, share_request("main", 6, 0)).await, 0);
    h.clock.step(1);
    assert_eq!(request_share(&h, "b", 2, share_request("main", 6, 0)).await, 6);
    // Node "a" was only stalled, and knows that its lease has expired.
    assert_eq!(request_share(&h, "a", 2, share_request("main", 6, 0)).await, 0);
}

async fn an_out_of_order_share_request_is_ignored(h: Harness) {
    assert_eq!(request_share(&h, "a", 2, share_request("main", 6, 0)).await, 6);
    assert_eq!(request_share(&h, "a", 3, share_request("main", 6, 6)).await, 6);
    assert_eq!(request_share(&h, "a", 1, share_request("main", 6, 0)).await, 0);
    assert_eq!(request_share(&h, "a", 2, share_request("main", 0, 0)).await, 0);
    assert_eq!(
        request_share(&h, "b", 1, share_request("main", 6, 0)).await,
        0,
        "node a must still hold the whole share"
    );
}

async fn a_leaving_node_releases_its_whole_share(h: Harness) {
    assert_eq!(request_share(&h, "a", 1, share_request("main", 6, 0)).await, 6);
    assert_eq!(request_share(&h, "a", 2, share_request("main", 0, 0)).await, 0);
    assert_eq!(request_share(&h, "b", 1, share_request("main", 6, 0)).await, 6);
}

async fn rate_limits_are_shared_independently_and_answered_in_order(h: Harness) {
    let requests = vec![share_request("main", 4, 0), share_request("texts", 9, 0)];
    assert_eq!(h.store.acquire_shares("a", 1, requests.clone()).await.unwrap(), [4, 9]);
    assert_eq!(request_share(&h, "b", 1, share_request("texts", 9, 0)).await, 0);
    assert_eq!(request_share(&h, "b", 2, share_request("other", 5, 0)).await, 5);
    let large_batch: Vec<ShareRequest> =
        (0..300).map(|index| share_request(&format!("p{index}"), index + 1, 0)).collect();
    assert_eq!(h.store.acquire_shares("a", 2, large_batch).await.unwrap(), (1..=300).collect::<Vec<u32>>());
}

async fn shares_of_nodes_with_different_part_counts_are_scaled(h: Harness) {
    assert_eq!(request_share(&h, "a", 1, share_request("main", 3, 0)).await, 3);
    assert_eq!(request_share(&h, "b", 1, share_request("main", 100, 0)).await, 0);
    assert_eq!(request_share(&h, "a", 2, share_request("main", 3, 1)).await, 2);
    // Node "a" holds two thirds, which rounds up to 67 of 100 parts.
    assert_eq!(request_share(&h, "b", 2, share_request("main", 100, 0)).await, 33);
    assert_eq!(request_share(&h, "c", 1, share_request("main", 100, 0)).await, 0);
}

async fn random_share_requests_match_the_domain_model(h: Harness) {
    let mut rng = SplitMix64(0x5a4e);
    let mut model = PaceShares::default();
    for step in 0..400 {
        h.clock.step(i64::try_from(rng.below(1_500)).unwrap());
        let node = ["a", "b", "c", "d"][usize::try_from(rng.below(4)).unwrap()];
        let random_below = |rng: &mut SplitMix64, bound| u32::try_from(rng.below(bound)).unwrap();
        let parts = if rng.chance(80) { 10 } else { random_below(&mut rng, 25) };
        let request = share_request("main", parts, random_below(&mut rng, 12));
        let sequence = (10 + step) - rng.below(4);
        let expected = model.request(h.now(), node, sequence, &request);
        assert_eq!(
            request_share(&h, node, sequence, request.clone()).await,
            expected,
            "{step}: {node} {sequence} {request:?}"
        );
    }
}
