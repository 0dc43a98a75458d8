use belfry_core::ports::deliveries::{Owner, SettleRequest, WriteResult};
use belfry_core::ports::search::SearchQuery;
use belfry_domain::address_change::{FormerAddress, NewAddress};
use belfry_domain::delivery::StateName;
use belfry_domain::notification::WorkflowOrigin;
use belfry_domain::{ChannelKind, NotificationId, RunId, State, UnixMs};

use crate::fixture::{
    acme, as_sms, claim_request, ended, intent, intent_for, next_revision, notification_id, query_all,
    query_by_recipient, to_recipient, with_template,
};
use crate::harness::Harness;
use crate::suites::on_every_record_store;

on_every_record_store!(
    results_are_paged_newest_first,
    all_filters_must_match,
    address_search_returns_each_record_once,
    a_recipient_filter_finds_that_recipients_notifications,
    search_uses_the_address_at_accept_even_if_it_changes,
    a_delivery_that_has_followed_a_profile_is_found_by_its_new_address,
    a_delivery_is_found_by_every_address_that_it_went_to,
    a_phone_number_finds_an_sms_that_has_followed_a_profile,
    the_state_filter_uses_the_state_of_the_notification,
    search_never_returns_another_owners_notifications,
    heavy_a_page_never_exceeds_its_limit_and_paging_ends,
    heavy_a_rare_match_is_found_behind_many_non_matching_records,
    a_phone_number_finds_the_latest_sms_of_each_owner,
    search_filters_by_template_version_and_accept_time,
    search_filters_by_brand_and_category,
    search_by_ids_returns_them_in_the_given_order;
    without history:
    // This test asserts where a live store's scan stops. Postgres has its own test for that.
    heavy_search_scan_is_bounded_and_stops_a_day_before_the_time_range,
);

fn record_ids(records: &[belfry_domain::notification::NotificationRecord]) -> Vec<NotificationId> {
    records.iter().map(|record| record.notification.id).collect()
}

/// Collects the ids from all pages, and asserts that no page exceeds the limit.
async fn search_all(h: &Harness, mut query: SearchQuery) -> Vec<NotificationId> {
    if query.state.is_none() && query.only_missed.is_none() {
        h.finish_and_move(&query).await;
    }
    let mut found_ids = Vec::new();
    for _ in 0..1_000 {
        let page = h.records().search(query.clone()).await.unwrap();
        assert!(page.records.len() <= usize::from(query.limit));
        found_ids.extend(record_ids(&page.records));
        match page.next_cursor {
            Some(cursor) => query.after = Some(cursor),
            None => return found_ids,
        }
    }
    panic!("paging does not end");
}

async fn results_are_paged_newest_first(h: Harness) {
    let mut expected = Vec::new();
    for n in 0..7 {
        h.create(intent(&h, &format!("k{n}"))).await;
        expected.insert(0, notification_id(&format!("k{n}")));
        // Results are ordered by arrival, whatever the clock does.
        h.clock.step(if n % 2 == 0 { 10 } else { -50 });
    }
    let page = h.records().search(SearchQuery { limit: 3, ..query_all(acme()) }).await.unwrap();
    assert_eq!(record_ids(&page.records), expected[..3]);
    // A notification accepted in between does not shift the pages.
    h.create(intent(&h, "late")).await;
    let remaining_ids = search_all(&h, SearchQuery { limit: 3, after: page.next_cursor, ..query_all(acme()) }).await;
    assert_eq!(remaining_ids, expected[3..]);
}

async fn all_filters_must_match(h: Harness) {
    let cases =
        [("a", "crm-1", "launch", "receipt"), ("b", "crm-1", "other", "receipt"), ("c", "crm-2", "launch", "digest")];
    for (key, reference, group, class) in cases {
        let mut intent = intent(&h, key);
        intent.notification.reference = Some(reference.into());
        intent.notification.group = Some(group.into());
        intent.notification.class = class.into();
        h.create(intent).await;
    }
    h.create(intent(&h, "d")).await;
    let [a, b, c, d] = ["a", "b", "c", "d"].map(notification_id);
    let query = || query_all(acme());
    let reference = Some("crm-1".to_owned());
    let group = Some("launch".to_owned());
    assert_eq!(search_all(&h, SearchQuery { reference: reference.clone(), ..query() }).await, [b, a]);
    assert_eq!(search_all(&h, SearchQuery { group: group.clone(), ..query() }).await, [c, a]);
    assert_eq!(search_all(&h, SearchQuery { reference, group: group.clone(), ..query() }).await, [a]);
    assert_eq!(search_all(&h, SearchQuery { class: Some("digest".into()), ..query() }).await, [c]);
    assert_eq!(search_all(&h, SearchQuery { class: Some("receipt".into()), ..query() }).await, [d, b, a]);
    assert_eq!(search_all(&h, SearchQuery { group, class: Some("nothing".into()), ..query() }).await, []);
    assert_eq!(search_all(&h, SearchQuery { channel: Some(ChannelKind::Email), ..query() }).await, [d, c, b, a]);
    assert_eq!(search_all(&h, SearchQuery { channel: Some(ChannelKind::Sms), ..query() }).await, []);
    assert_eq!(search_all(&h, SearchQuery { provider: Some("main".into()), ..query() }).await, [d, c, b, a]);
    assert_eq!(search_all(&h, SearchQuery { provider: Some("standby".into()), ..query() }).await, []);
}

async fn address_search_returns_each_record_once(h: Harness) {
    for key in ["a", "b"] {
        let mut intent = intent_for(&h, key, "acme", 3);
        intent.deliveries.iter_mut().for_each(|delivery| delivery.address_hash = "ab".repeat(32));
        h.create(intent).await;
    }
    // A different address whose hash has the same prefix.
    let mut same_prefix = intent(&h, "near");
    same_prefix.deliveries[0].address_hash = format!("{}{}", "ab".repeat(16), "cd".repeat(16));
    h.create(same_prefix).await;
    let query = SearchQuery { address_hash: Some("ab".repeat(32)), ..query_all(acme()) };
    assert_eq!(search_all(&h, query.clone()).await, [notification_id("b"), notification_id("a")]);
    assert_eq!(
        search_all(&h, SearchQuery { limit: 1, ..query.clone() }).await,
        [notification_id("b"), notification_id("a")]
    );
    let absent_query = SearchQuery { address_hash: Some("absent".into()), ..query };
    assert_eq!(search_all(&h, absent_query).await, []);
}

async fn a_recipient_filter_finds_that_recipients_notifications(h: Harness) {
    for (n, name) in ["user-42", "user-42", "user-7", "user-42"].into_iter().enumerate() {
        // A notification with several deliveries is one result.
        let mut intent = to_recipient(intent_for(&h, &format!("k{n}"), "acme", 2), name);
        intent.notification.class = if n == 1 { "digest".into() } else { "receipt".into() };
        h.create(intent).await;
        // Interleave notifications that have no recipient.
        h.create(intent_for(&h, &format!("other{n}"), "acme", 1)).await;
    }
    let [k0, k1, k2, k3] = ["k0", "k1", "k2", "k3"].map(notification_id);
    assert_eq!(search_all(&h, query_by_recipient("user-42")).await, [k3, k1, k0]);
    // This recipient's hash collides with another recipient's, but their results are not mixed.
    assert_eq!(search_all(&h, query_by_recipient("user-7")).await, [k2]);
    assert_eq!(search_all(&h, query_by_recipient("user-9")).await, []);
    assert_eq!(search_all(&h, query_by_recipient("nobody")).await, []);
    assert_eq!(search_all(&h, SearchQuery { limit: 1, ..query_by_recipient("user-42") }).await, [k3, k1, k0]);
    assert_eq!(
        search_all(&h, SearchQuery { class: Some("receipt".into()), ..query_by_recipient("user-42") }).await,
        [k3, k0]
    );
    let address_hash = Some(format!("{:064x}", 2));
    assert_eq!(search_all(&h, SearchQuery { address_hash, ..query_by_recipient("user-42") }).await, [k3, k1, k0]);
    let page = h.records().search(SearchQuery { limit: 2, ..query_by_recipient("user-42") }).await.unwrap();
    assert_eq!(page.records[0].notification.recipient.as_deref(), Some("user-42"));
    assert_eq!(search_all(&h, SearchQuery { after: page.next_cursor, ..query_by_recipient("user-42") }).await, [k0]);
    let owner = Owner { environment: "test".into(), ..acme() };
    assert_eq!(search_all(&h, SearchQuery { owner, ..query_by_recipient("user-42") }).await, []);
}

async fn search_uses_the_address_at_accept_even_if_it_changes(h: Harness) {
    let original_hash = format!("{:064x}", 1);
    h.create(intent(&h, "k")).await;
    let claim = h.claim_batch(claim_request(1, 1)).await.claims.remove(0);
    let mut readdressed = next_revision(&claim.delivery, claim.delivery.state);
    readdressed.original_address_hash = Some(std::mem::replace(&mut readdressed.address_hash, "ab".repeat(32)));
    assert_eq!(h.settle(&claim, &readdressed).await, WriteResult::Done);
    assert_eq!(h.load_delivery(&readdressed).await, readdressed);
    assert_eq!(h.settle(&claim, &ended(&h, &readdressed, State::Accepted)).await, WriteResult::Done);
    let query_by_address = |hash: &str| SearchQuery { address_hash: Some(hash.into()), ..query_all(acme()) };
    assert_eq!(search_all(&h, query_by_address(&original_hash)).await, [notification_id("k")]);
    // The new address is not indexed. The record is found by its original address or by its recipient.
    assert_eq!(search_all(&h, query_by_address(&readdressed.address_hash)).await, []);
}

async fn a_delivery_that_has_followed_a_profile_is_found_by_its_new_address(h: Harness) {
    let mut sms = as_sms(intent(&h, "followed"), "old");
    sms.deliveries[0].profile_read_at = Some(UnixMs(5));
    sms.deliveries[0].email_date = Some(UnixMs(7));
    h.create(sms).await;
    let claim = h.claim_batch(claim_request(1, 1)).await.claims.remove(0);
    h.clock.step(1);
    h.create(as_sms(intent(&h, "later"), "new")).await;
    let mut followed = next_revision(&claim.delivery, State::Queued);
    followed.address_hash = "new".into();
    followed.new_address = Some(Box::new(NewAddress { address: Some("+1".into()), link_token: Some("token".into()) }));
    let readdressed_for = Some(Box::new(acme()));
    let request = SettleRequest { readdressed_for, ..SettleRequest::new(followed.clone(), claim.token) };
    assert_eq!(h.settle_batch(vec![request]).await, [WriteResult::Done]);
    assert_eq!(h.load_delivery(&followed).await, followed);
    let by_address = |hash: &str| SearchQuery { address_hash: Some(hash.into()), limit: 1, ..query_all(acme()) };
    assert_eq!(search_all(&h, by_address("new")).await, ["later", "followed"].map(notification_id));
    h.finish_and_move(&query_all(acme())).await;
    assert_eq!(search_all(&h, by_address("new")).await, ["later", "followed"].map(notification_id));
    assert_eq!(search_all(&h, by_address("old")).await, []);
}

async fn a_delivery_is_found_by_every_address_that_it_went_to(h: Harness) {
    h.create(as_sms(intent(&h, "k"), "old")).await;
    let claim = h.claim_batch(claim_request(1, 1)).await.claims.remove(0);
    let mut followed = next_revision(&claim.delivery, State::Queued);
    followed.address_hash = "new".into();
    followed.new_address = Some(Box::new(NewAddress { address: Some("+1".into()), link_token: None }));
    followed.former_addresses = vec![FormerAddress { hash: "old".into(), mask: "+46…1".into(), until_send: 1 }];
    let readdressed_for = Some(Box::new(acme()));
    h.settle_batch(vec![SettleRequest { readdressed_for, ..SettleRequest::new(followed.clone(), claim.token) }]).await;
    assert_eq!(h.load_delivery(&followed).await, followed);
    for (hash, found) in [("old", 1), ("new", 1), ("other", 0)] {
        let query = SearchQuery { address_hash: Some(hash.into()), ..query_all(acme()) };
        assert_eq!(h.records().search(query.clone()).await.unwrap().records.len(), found, "{hash}");
        assert_eq!(search_all(&h, query).await.len(), found, "{hash}, after it has finished");
    }
}

/// A STOP from the new number must reach the owner.
async fn a_phone_number_finds_an_sms_that_has_followed_a_profile(h: Harness) {
    h.create(as_sms(intent(&h, "k"), "old")).await;
    let claim = h.claim_batch(claim_request(1, 1)).await.claims.remove(0);
    let mut followed = next_revision(&claim.delivery, State::Queued);
    followed.address_hash = "new".into();
    followed.new_address = Some(Box::new(NewAddress { address: None, link_token: None }));
    let readdressed_for = Some(Box::new(acme()));
    h.settle_batch(vec![SettleRequest { readdressed_for, ..SettleRequest::new(followed.clone(), claim.token) }]).await;
    assert_eq!(h.records().latest_sms_to("new").await.unwrap(), [(acme(), (&followed).into())]);
    assert_eq!(h.records().latest_sms_to("old").await.unwrap(), []);
}

async fn the_state_filter_uses_the_state_of_the_notification(h: Harness) {
    for key in ["a", "b", "c"] {
        h.create(intent(&h, key)).await;
        h.clock.step(1);
    }
    let claims = h.claim_batch(claim_request(1, 2)).await.claims;
    let ended = ended(&h, &claims[0].delivery, State::Bounced);
    h.settle(&claims[0], &ended).await;
    // A store with several shards may claim in a different order.
    let [bounced_id, sending_id] = [0, 1].map(|index: usize| claims[index].notification.id);
    let queued_ids =
        ["a", "b", "c"].map(notification_id).into_iter().filter(|id| ![bounced_id, sending_id].contains(id));
    for (state, expected) in [
        (StateName::Bounced, vec![bounced_id]),
        (StateName::Sending, vec![sending_id]),
        (StateName::Queued, queued_ids.collect()),
        (StateName::Parked, vec![]),
    ] {
        assert_eq!(search_all(&h, SearchQuery { state: Some(state), ..query_all(acme()) }).await, expected, "{state}");
    }
    assert_eq!(
        search_all(&h, SearchQuery { only_missed: Some(Default::default()), ..query_all(acme()) }).await,
        [bounced_id]
    );
}

async fn search_never_returns_another_owners_notifications(h: Harness) {
    let mut intent = intent(&h, "k");
    intent.notification.reference = Some("crm".into());
    h.create(intent).await;
    for (tenant, environment) in [("acme", "test"), ("other", "live")] {
        let owner = Owner { tenant: tenant.into(), environment: environment.into() };
        let address_hash = Some(format!("{:064x}", 1));
        assert_eq!(search_all(&h, SearchQuery { address_hash, ..query_all(owner.clone()) }).await, []);
        assert_eq!(search_all(&h, SearchQuery { reference: Some("crm".into()), ..query_all(owner.clone()) }).await, []);
        assert_eq!(search_all(&h, query_all(owner)).await, []);
    }
}

async fn heavy_a_page_never_exceeds_its_limit_and_paging_ends(h: Harness) {
    let batch: Vec<_> = (0..120).map(|n| intent(&h, &format!("k{n}"))).collect();
    h.accept_batch(batch).await;
    for limit in [1, 40, 60, 100] {
        let found_ids = search_all(&h, SearchQuery { limit, ..query_all(acme()) }).await;
        assert_eq!(found_ids.len(), 120);
        assert_eq!((found_ids[0], found_ids[119]), (notification_id("k119"), notification_id("k0")));
    }
    // A cursor at the very end yields an empty last page.
    let page = h.records().search(SearchQuery { limit: 100, after: Some(0), ..query_all(acme()) }).await.unwrap();
    assert_eq!((page.records.len(), page.next_cursor), (0, None));
}

async fn heavy_a_rare_match_is_found_behind_many_non_matching_records(h: Harness) {
    let mut rare_intent = with_template(intent(&h, "rare"), "v1");
    rare_intent.notification.brand = Some("north".into());
    rare_intent.notification.workflow = Some(Box::new(WorkflowOrigin {
        name: "comment".into(),
        run: RunId(notification_id("run").0),
        step: "mail".into(),
        skipped_channels: [].into(),
        sources: None,
    }));
    rare_intent.notification.class = "rare".into();
    h.create(rare_intent).await;
    let batch: Vec<_> = (0..2_500).map(|n| intent(&h, &format!("k{n}"))).collect();
    for chunk in batch.chunks(128) {
        h.accept_batch(chunk.to_vec()).await;
    }
    assert_eq!(
        search_all(&h, SearchQuery { class: Some("rare".into()), ..query_all(acme()) }).await,
        [notification_id("rare")]
    );
    for query in [
        SearchQuery { brand: Some("north".into()), ..query_all(acme()) },
        SearchQuery { category: Some("rare".into()), ..query_all(acme()) },
        SearchQuery { workflow: Some("comment".into()), ..query_all(acme()) },
        SearchQuery { template: Some("hello".into()), ..query_all(acme()) },
    ] {
        let page = h.records().search(query.clone()).await.unwrap();
        assert_eq!((record_ids(&page.records), page.next_cursor), (vec![notification_id("rare")], None), "{query:?}");
    }
}

async fn search_filters_by_template_version_and_accept_time(h: Harness) {
    let start = h.now();
    for (key, version) in [("a", Some("v1")), ("b", None), ("c", Some("v2")), ("d", Some("v2"))] {
        let intent = intent(&h, key);
        let mut intent = version.map_or(intent.clone(), |version| with_template(intent, version));
        if key == "d" {
            intent.notification.template.as_mut().unwrap().name = "other".into();
        }
        h.create(intent).await;
        h.clock.step(10);
    }
    let [a, b, c, d] = ["a", "b", "c", "d"].map(notification_id);
    let query = || query_all(acme());
    let by_template = || SearchQuery { template: Some("hello".into()), ..query() };
    assert_eq!(search_all(&h, by_template()).await, [c, a]);
    assert_eq!(search_all(&h, SearchQuery { limit: 1, ..by_template() }).await, [c, a]);
    assert_eq!(search_all(&h, SearchQuery { template: Some("none".into()), ..query() }).await, []);
    let by_version = || SearchQuery { template_version: Some("v2".into()), ..query() };
    assert_eq!(search_all(&h, by_version()).await, [d, c]);
    assert_eq!(search_all(&h, SearchQuery { template: Some("hello".into()), ..by_version() }).await, [c]);
    let at = |ms: i64| Some(UnixMs(start.0 + ms));
    for (from, until, expected) in [
        (at(10), None, vec![d, c, b]),
        (at(11), None, vec![d, c]),
        (None, at(10), vec![a]),
        (None, at(11), vec![b, a]),
        (at(10), at(30), vec![c, b]),
        (at(31), None, vec![]),
    ] {
        let query = SearchQuery { accepted_from: from, accepted_until: until, ..query() };
        assert_eq!(search_all(&h, query).await, expected, "{from:?} {until:?}");
    }
}

async fn search_by_ids_returns_them_in_the_given_order(h: Harness) {
    for n in 0..40 {
        let mut intent = intent(&h, &format!("k{n}"));
        intent.notification.class = if n % 2 == 0 { "receipt".into() } else { "digest".into() };
        h.create(intent).await;
    }
    h.create(intent_for(&h, "k1", "other", 1)).await;
    let foreign_id = NotificationId::from_idempotency_key("other", "live", "keys", "k1");
    let [id_a, id_b, id_c, absent_id] = ["k3", "k17", "k2", "absent"].map(notification_id);
    let query = || SearchQuery { ids: Some(vec![id_a, absent_id, foreign_id, id_b, id_c]), ..query_all(acme()) };
    assert_eq!(search_all(&h, query()).await, [id_a, id_b, id_c]);
    // A page checks at most `limit` ids, whether or not they are found.
    let first_page = h.records().search(SearchQuery { limit: 3, ..query() }).await.unwrap();
    assert_eq!((record_ids(&first_page.records), first_page.next_cursor), (vec![id_a], Some(3)));
    for limit in [1, 2, 4, 5] {
        assert_eq!(search_all(&h, SearchQuery { limit, ..query() }).await, [id_a, id_b, id_c], "{limit}");
    }
    assert_eq!(search_all(&h, SearchQuery { class: Some("receipt".into()), ..query() }).await, [id_c]);
    let page_beyond_end = h.records().search(SearchQuery { after: Some(u64::MAX), ..query() }).await.unwrap();
    assert_eq!((page_beyond_end.records.len(), page_beyond_end.next_cursor), (0, None));
    assert_eq!(search_all(&h, SearchQuery { ids: Some(Vec::new()), ..query() }).await, []);
    // Many ids, spread over all shards.
    let all_ids: Vec<_> = (0..40).rev().map(|n| notification_id(&format!("k{n}"))).collect();
    assert_eq!(search_all(&h, SearchQuery { ids: Some(all_ids.clone()), ..query_all(acme()) }).await, all_ids);
}

async fn heavy_search_scan_is_bounded_and_stops_a_day_before_the_time_range(h: Harness) {
    const DAY_MS: i64 = 86_400_000;
    let start = h.now();
    let mut oldest_intent = intent(&h, "first");
    oldest_intent.notification.class = "rare".into();
    h.create(oldest_intent).await;
    for batch_number in 0..20 {
        let batch = (0..128).map(|n| intent(&h, &format!("k{}", batch_number * 128 + n))).collect();
        h.accept_batch(batch).await;
    }
    let rare_query = SearchQuery { class: Some("rare".into()), ..query_all(acme()) };
    let page = h.records().search(rare_query.clone()).await.unwrap();
    assert!(page.records.is_empty() && page.next_cursor.is_some(), "{:?}", page.next_cursor);
    assert_eq!(search_all(&h, rare_query).await, [notification_id("first")]);
    // The scan allows for a node's clock having been up to a day behind, and stops at records older than that.
    let accepted_from = |ms: i64| SearchQuery { accepted_from: Some(UnixMs(start.0 + ms)), ..query_all(acme()) };
    let page_within_skew = h.records().search(accepted_from(DAY_MS)).await.unwrap();
    assert!(
        page_within_skew.records.is_empty() && page_within_skew.next_cursor.is_some(),
        "{:?}",
        page_within_skew.next_cursor
    );
    let page_beyond_skew = h.records().search(accepted_from(DAY_MS + 1)).await.unwrap();
    assert!(
        page_beyond_skew.records.is_empty() && page_beyond_skew.next_cursor.is_none(),
        "{:?}",
        page_beyond_skew.next_cursor
    );
    assert_eq!(search_all(&h, accepted_from(DAY_MS)).await, []);
    // A newer record is found however many old ones precede it.
    h.clock.step(2 * DAY_MS);
    h.create(intent(&h, "young")).await;
    assert_eq!(search_all(&h, accepted_from(2 * DAY_MS)).await, [notification_id("young")]);
}

async fn a_phone_number_finds_the_latest_sms_of_each_owner(h: Harness) {
    let mut expected = Vec::new();
    for (key, tenant, phone_number) in
        [("older", "acme", "ann"), ("latest", "acme", "ann"), ("k", "other", "ann"), ("k", "third", "bob")]
    {
        let sms = as_sms(intent_for(&h, key, tenant, 1), phone_number);
        if key != "older" && phone_number == "ann" {
            expected.push((tenant.to_owned(), sms.deliveries[0].id));
        }
        h.create(sms).await;
        h.clock.step(1);
    }
    // The same hash on another channel does not count as the phone number.
    for tenant in ["acme", "fourth"] {
        let mut chat = as_sms(intent_for(&h, "chat", tenant, 1), "ann");
        chat.deliveries[0].channel = ChannelKind::Chat;
        h.create(chat).await;
    }
    for tenant in ["acme", "other", "third", "fourth"] {
        h.finish_and_move(&query_all(Owner { tenant: tenant.into(), ..acme() })).await;
    }
    let latest_sms = h.records().latest_sms_to("ann").await.unwrap();
    let mut latest_sms: Vec<_> = latest_sms.into_iter().map(|(owner, sms)| (owner.tenant, sms.id)).collect();
    latest_sms.sort();
    assert_eq!(latest_sms, expected);
    assert!(h.records().latest_sms_to("nobody").await.unwrap().is_empty());
}

async fn search_filters_by_brand_and_category(h: Harness) {
    for (key, brand, category) in
        [("a", Some("north"), Some("mentions")), ("b", Some("north"), None), ("c", None, Some("mentions"))]
    {
        let mut intent = intent(&h, key);
        intent.notification.brand = brand.map(Into::into);
        intent.notification.category = category.map(Into::into);
        h.create(intent).await;
        h.clock.step(10);
    }
    let [a, b, c] = ["a", "b", "c"].map(notification_id);
    let by_brand = |brand: &str| SearchQuery { brand: Some(brand.into()), limit: 1, ..query_all(acme()) };
    assert_eq!(search_all(&h, by_brand("north")).await, [b, a]);
    assert_eq!(search_all(&h, by_brand("default")).await, [c]);
    assert_eq!(search_all(&h, SearchQuery { category: Some("mentions".into()), ..by_brand("north") }).await, [a]);
}
