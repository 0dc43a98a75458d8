use std::collections::BTreeMap;

use belfry_core::ports::deliveries::{Claim, SettleRequest};
use belfry_domain::{ChannelKind, State};

use crate::fixture::{claim_request, due_in, ended, intent_for};
use crate::harness::Harness;
use crate::suites::{on_every_store_of_one_shard, with_every_record_moved};

on_every_store_of_one_shard!(
    tenants_are_served_round_robin_within_a_claim,
    endpoints_of_one_tenant_are_served_round_robin,
    tenants_are_served_round_robin_across_claims,
    a_tenants_deliveries_are_claimed_in_due_order,
    a_tenant_with_nothing_due_is_skipped,
    due_tenants_are_found_among_a_thousand_that_are_not_due,
);

with_every_record_moved!(
    tenants_are_served_round_robin_within_a_claim,
    endpoints_of_one_tenant_are_served_round_robin,
    tenants_are_served_round_robin_across_claims,
    a_tenants_deliveries_are_claimed_in_due_order,
    a_tenant_with_nothing_due_is_skipped,
    due_tenants_are_found_among_a_thousand_that_are_not_due,
);

fn tenants_of(claims: &[Claim]) -> Vec<&str> {
    claims.iter().map(|claim| claim.delivery.tenant.as_str()).collect()
}

fn count_by_tenant(claims: &[Claim]) -> BTreeMap<&str, usize> {
    let mut counts = BTreeMap::new();
    tenants_of(claims).into_iter().for_each(|tenant| *counts.entry(tenant).or_default() += 1);
    counts
}

async fn tenants_are_served_round_robin_within_a_claim(h: Harness) {
    // One tenant has a hundred deliveries that were waiting before the others arrived.
    for n in 0..2 {
        h.create(intent_for(&h, &format!("k{n}"), "loud", 50)).await;
    }
    h.clock.step(10);
    h.create(intent_for(&h, "k", "quiet", 2)).await;
    h.create(intent_for(&h, "k", "small", 1)).await;
    let claims = h.claim_batch(claim_request(1, 6)).await.claims;
    assert_eq!(count_by_tenant(&claims), BTreeMap::from([("loud", 3), ("quiet", 2), ("small", 1)]));
    // Tenants are interleaved one delivery at a time, not served one after another.
    let order = tenants_of(&claims);
    assert_eq!(order[..3].iter().collect::<std::collections::BTreeSet<_>>().len(), 3, "{order:?}");
    // Capacity that one tenant does not need goes to the others.
    assert_eq!(h.claim_batch(claim_request(2, 6)).await.claims.len(), 6);
}

async fn tenants_are_served_round_robin_across_claims(h: Harness) {
    for tenant in ["a", "b", "c"] {
        h.create(intent_for(&h, "k", tenant, 4)).await;
    }
    let mut served_tenants = Vec::new();
    for nonce in 0..12 {
        let claims = h.claim_batch(claim_request(nonce, 1)).await.claims;
        served_tenants.extend(tenants_of(&claims).into_iter().map(str::to_owned));
    }
    assert_eq!(served_tenants.len(), 12);
    for round in served_tenants.chunks(3) {
        let mut round = round.to_vec();
        round.sort();
        assert_eq!(round, ["a", "b", "c"], "{served_tenants:?}");
    }
}

async fn a_tenants_deliveries_are_claimed_in_due_order(h: Harness) {
    let mut expected = Vec::new();
    for (key, due_in_ms) in [("c", 300), ("a", 100), ("d", 400), ("b", 200)] {
        let intent = due_in(intent_for(&h, key, "acme", 1), due_in_ms);
        expected.push((due_in_ms, intent.deliveries[0].id));
        h.create(intent).await;
    }
    expected.sort();
    h.clock.step(1_000);
    let mut claimed_ids = Vec::new();
    for (nonce, limit) in [(1, 1), (2, 3)] {
        claimed_ids
            .extend(h.claim_batch(claim_request(nonce, limit)).await.claims.into_iter().map(|claim| claim.delivery.id));
    }
    assert_eq!(claimed_ids, expected.into_iter().map(|(_, id)| id).collect::<Vec<_>>());
}

async fn a_tenant_with_nothing_due_is_skipped(h: Harness) {
    h.create(due_in(intent_for(&h, "k", "asleep", 5), 1_000)).await;
    h.create(intent_for(&h, "k", "awake", 5)).await;
    assert_eq!(count_by_tenant(&h.claim_batch(claim_request(1, 4)).await.claims), BTreeMap::from([("awake", 4)]));
    h.clock.step(1_000);
    assert_eq!(
        count_by_tenant(&h.claim_batch(claim_request(2, 2)).await.claims),
        BTreeMap::from([("asleep", 1), ("awake", 1)])
    );
}

async fn due_tenants_are_found_among_a_thousand_that_are_not_due(h: Harness) {
    let intents: Vec<_> = (0..1_000).map(|n| due_in(intent_for(&h, "k", &format!("t{n:04}"), 1), 100_000)).collect();
    for batch in intents.chunks(128) {
        h.accept_batch(batch.to_vec()).await;
    }
    for tenant in ["t0700x", "t0900x"] {
        h.create(intent_for(&h, "k", tenant, 2)).await;
    }
    let mut served_tenants = Vec::new();
    for nonce in 0..4 {
        let claims = h.claim_batch(claim_request(nonce, 1)).await.claims;
        assert_eq!(claims.len(), 1, "round {nonce}");
        let ended_delivery = ended(&h, &claims[0].delivery, State::Accepted);
        h.settle_batch(vec![SettleRequest::new(ended_delivery, claims[0].token)]).await;
        served_tenants.extend(tenants_of(&claims).into_iter().map(str::to_owned));
    }
    served_tenants.sort();
    assert_eq!(served_tenants, ["t0700x", "t0700x", "t0900x", "t0900x"]);
}

async fn endpoints_of_one_tenant_are_served_round_robin(h: Harness) {
    for (name, delivery_count) in [("endpoint:loud", 50), ("endpoint:quiet", 1)] {
        let mut intent = intent_for(&h, name, "acme", delivery_count);
        for delivery in &mut intent.deliveries {
            (delivery.channel, delivery.address_mask) = (ChannelKind::Webhook, name.into());
        }
        h.create(intent).await;
        h.clock.step(10);
    }
    let claims = h.claim_batch(claim_request(1, 2)).await.claims;
    assert_eq!(tenants_of(&claims), ["acme"; 2]);
    assert_ne!(claims[0].delivery.address_mask, claims[1].delivery.address_mask);
}
