//! Contract tests for [`belfry_core::ports::api_keys::ApiKeyStore`].

use belfry_core::ports::api_keys::{ApiKey, ApiKeyStore, KeyLimits};
use belfry_core::ports::deliveries::Owner;
use belfry_domain::UnixMs;

use super::on_every_store;
use crate::harness::Harness;
use crate::samples::api_key;

on_every_store!(
    a_key_is_found_by_its_hash_and_by_its_id,
    creating_an_existing_key_id_replaces_nothing,
    keys_are_listed_oldest_first,
    key_paging_works_with_and_without_a_tenant_filter,
    each_owner_of_a_key_is_listed_once,
    a_revoked_key_stays_listed_with_its_first_revocation_time,
    a_retired_key_keeps_its_limits_and_its_earliest_end,
);

async fn create_key(h: &Harness, key: &ApiKey) {
    ApiKeyStore::create(&*h.store, key.clone()).await.unwrap();
}

async fn list_keys(h: &Harness) -> Vec<ApiKey> {
    ApiKeyStore::list(&*h.store).await.unwrap()
}

async fn a_key_is_found_by_its_hash_and_by_its_id(h: Harness) {
    assert_eq!(h.store.find_key_by_hash(&api_key(1).hash).await.unwrap(), None);
    create_key(&h, &api_key(1)).await;
    create_key(&h, &api_key(2)).await;
    assert_eq!(h.store.find_key_by_hash(&api_key(1).hash).await.unwrap(), Some(api_key(1)));
    assert_eq!(h.store.find_key_by_hash(&api_key(3).hash).await.unwrap(), None);
    assert_eq!(h.store.find_key_by_id(&api_key(2).id).await.unwrap(), Some(api_key(2)));
    assert_eq!(h.store.find_key_by_id(&api_key(3).id).await.unwrap(), None);
}

async fn creating_an_existing_key_id_replaces_nothing(h: Harness) {
    create_key(&h, &api_key(1)).await;
    let conflicting_key = ApiKey { tenant: "evil".into(), hash: api_key(2).hash, ..api_key(1) };
    create_key(&h, &conflicting_key).await;
    assert_eq!(list_keys(&h).await, [api_key(1)]);
    assert_eq!(h.store.find_key_by_hash(&conflicting_key.hash).await.unwrap(), None);
}

async fn keys_are_listed_oldest_first(h: Harness) {
    assert_eq!(list_keys(&h).await, []);
    for n in [3, 1, 2] {
        create_key(&h, &api_key(n)).await;
    }
    assert_eq!(list_keys(&h).await, [api_key(1), api_key(2), api_key(3)]);
}

async fn a_retired_key_keeps_its_limits_and_its_earliest_end(h: Harness) {
    let only = KeyLimits { classes: Some(["marketing".into()].into()), templates: None };
    let key = ApiKey { only: Some(only), expires_at: Some(UnixMs(20)), ..api_key(1) };
    create_key(&h, &key).await;
    for (at, expected) in [(9, 9), (12, 9), (7, 7)] {
        assert!(h.store.retire(&key.id, UnixMs(at)).await.unwrap());
        let retired = ApiKey { retires_at: Some(UnixMs(expected)), ..key.clone() };
        assert_eq!(h.store.find_key_by_hash(&key.hash).await.unwrap(), Some(retired));
    }
    assert!(!h.store.retire("key_absent", UnixMs(7)).await.unwrap());
}

async fn a_revoked_key_stays_listed_with_its_first_revocation_time(h: Harness) {
    create_key(&h, &api_key(1)).await;
    create_key(&h, &api_key(2)).await;
    let revoked_key = ApiKey { revoked_at: Some(UnixMs(7)), ..api_key(1) };
    for at in [7, 9] {
        assert!(h.store.revoke(&api_key(1).id, UnixMs(at)).await.unwrap());
        assert_eq!(list_keys(&h).await, [revoked_key.clone(), api_key(2)]);
        assert_eq!(h.store.find_key_by_hash(&api_key(1).hash).await.unwrap(), Some(revoked_key.clone()));
        assert_eq!(h.store.find_key_by_id(&api_key(1).id).await.unwrap(), Some(revoked_key.clone()));
    }
    assert!(!h.store.revoke("key_absent", UnixMs(7)).await.unwrap());
    // Creating the key again does not undo the revocation.
    create_key(&h, &api_key(1)).await;
    assert_eq!(list_keys(&h).await[0], revoked_key);
}

async fn key_paging_works_with_and_without_a_tenant_filter(h: Harness) {
    // Keys share creation times, so that page boundaries fall between keys with the same time.
    let key = |n: i64| ApiKey { tenant: format!("t{}", n % 2), created_at: UnixMs(n / 5), ..api_key(n) };
    let keys: Vec<ApiKey> = (0..12).map(key).collect();
    for key in &keys {
        create_key(&h, key).await;
    }
    for tenant in [None, Some("t1"), Some("t")] {
        let (mut listed_keys, mut cursor) = (Vec::new(), None);
        loop {
            let page = h.store.list_key_page(tenant, cursor, 3).await.unwrap();
            assert!(page.keys.len() == 3 || (page.keys.is_empty() && cursor.is_none()), "{tenant:?}: {page:?}");
            listed_keys.extend(page.keys);
            cursor = page.next_cursor;
            if cursor.is_none() {
                break;
            }
        }
        let expected = keys.iter().filter(|key| tenant.is_none_or(|tenant| tenant == key.tenant));
        assert_eq!(listed_keys, expected.cloned().collect::<Vec<_>>(), "{tenant:?}");
    }
}

async fn each_owner_of_a_key_is_listed_once(h: Harness) {
    assert_eq!(h.store.list_owners().await.unwrap(), []);
    let owners = [("a-b", "live"), ("a", "live"), ("a", "test"), ("b", "live")]
        .map(|(tenant, environment)| Owner { tenant: tenant.into(), environment: environment.into() });
    for (n, owner) in (0..).zip(owners.iter().rev().chain(&owners)) {
        let Owner { tenant, environment } = owner.clone();
        create_key(&h, &ApiKey { tenant, environment, ..api_key(n) }).await;
        h.store.revoke(&api_key(n).id, UnixMs(1)).await.unwrap();
    }
    assert_eq!(h.store.list_owners().await.unwrap(), owners);
    assert_eq!(h.store.list_owner_page(Some(&owners[0]), 2).await.unwrap(), owners[1..3]);
}
