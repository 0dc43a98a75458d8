//! Contract tests for [`belfry_core::ports::documents::DocumentStore`] and the encrypted vault built on it.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::PurgeRequest;
use belfry_core::ports::documents::{DocumentKey, DocumentPart, version_stamp};
use belfry_domain::{Key, UnixMs};
use belfry_test_support::rng::SplitMix64;
use serde::{Deserialize, Serialize};

use super::on_every_store;
use crate::fixture::acme;
use crate::harness::Harness;

on_every_store!(
    heavy_random_document_writes_match_a_map_model,
    only_expired_documents_are_deleted,
    concurrent_changes_from_several_nodes_are_not_lost,
    a_document_decrypts_only_under_its_own_name_and_key,
);

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct Text(String);

impl Document for Text {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

fn document_key(number: u64) -> Key {
    acme().document_key("test", &[&number.to_string()])
}

impl Harness {
    fn vault(&self, encryption_keys: &str) -> std::sync::Arc<Vault> {
        Vault::new(self.store.clone(), self.clock.clone(), encryption_keys, &[7; 32])
    }

    async fn read_document(&self, key: Key, part: DocumentPart) -> Vec<u8> {
        self.store.get_documents(vec![key], part).await.pop().unwrap().unwrap()
    }
}

async fn heavy_random_document_writes_match_a_map_model(h: Harness) {
    let (mut rng, mut model, list_key) = (SplitMix64(1), BTreeMap::<Key, Vec<u8>>::new(), document_key(99));
    for step in 0..200 {
        let target = DocumentKey::in_list(list_key, document_key(rng.below(5)));
        let [expected_bytes, new_bytes] =
            [(); 2].map(|()| if rng.chance(30) { Vec::new() } else { rng.below(3).to_le_bytes().repeat(5) });
        let current = model.entry(target.key).or_default();
        let should_write = *current == expected_bytes || *current == new_bytes;
        if should_write {
            current.clone_from(&new_bytes);
        }
        assert_eq!(
            h.store.swap_document(target, version_stamp(&expected_bytes), &new_bytes, None).await,
            Ok(should_write),
            "step {step}"
        );
        assert_eq!(h.read_document(target.key, DocumentPart::Stamp).await, version_stamp(current));
        let documents = h.store.get_documents(model.keys().copied().collect(), DocumentPart::Whole).await;
        assert_eq!(documents, model.values().cloned().map(Ok).collect::<Vec<_>>());
        let after = rng.chance(50).then_some(target.key);
        let listed_keys =
            model.iter().filter(|(key, bytes)| !bytes.is_empty() && Some(**key) > after).map(|(key, _)| *key);
        assert_eq!(h.store.list_document_keys(list_key, after, 2).await, Ok(listed_keys.take(2).collect()));
    }
}

async fn only_expired_documents_are_deleted(h: Harness) {
    for (number, ttl_secs) in [(0, Some(0)), (1, Some(3_600)), (2, None)] {
        assert_eq!(
            h.store.swap_document(document_key(number).into(), &[], &[1; 20], ttl_secs.map(Duration::from_secs)).await,
            Ok(true)
        );
    }
    h.clock.step(1_000);
    h.store.purge(PurgeRequest { now: h.now(), record_retention: Duration::ZERO, limit: 10 }).await.unwrap();
    // Redis expires keys by its own clock.
    let deadline = std::time::Instant::now() + Duration::from_secs(20);
    while !h.read_document(document_key(0), DocumentPart::Whole).await.is_empty() {
        assert!(std::time::Instant::now() < deadline);
    }
    assert_eq!(
        h.store.get_documents(vec![document_key(1), document_key(2)], DocumentPart::Whole).await,
        vec![Ok(vec![1; 20]); 2]
    );
}

async fn concurrent_changes_from_several_nodes_are_not_lost(h: Harness) {
    let nodes = [(); 3].map(|()| h.vault(""));
    let changes = ('a'..='z').zip(nodes.iter().cycle()).map(|(letter, node)| {
        node.update(document_key(0).into(), move |text: &mut Option<Text>| text.get_or_insert_default().0.push(letter))
    });
    futures::future::try_join_all(changes).await.unwrap();
    assert_eq!(nodes[0].get::<Text>(document_key(0)).await.unwrap().unwrap().0.len(), 26);
}

async fn a_document_decrypts_only_under_its_own_name_and_key(h: Harness) {
    h.vault("old").update(document_key(0).into(), |text| *text = Some(Text("482913".into()))).await.unwrap();
    let ciphertext = h.read_document(document_key(0), DocumentPart::Whole).await;
    assert!(!String::from_utf8_lossy(&ciphertext).contains("482913"));
    assert_eq!(h.vault("new\nold").get(document_key(0)).await, Ok(Some(Text("482913".into()))));
    h.store.swap_document(document_key(1).into(), &[], &ciphertext, None).await.unwrap();
    for (encryption_keys, number) in [("new", 0), ("old", 1)] {
        assert!(matches!(
            h.vault(encryption_keys).get::<Text>(document_key(number)).await,
            Err(StoreError::Corrupt(_))
        ));
    }
    let default_key_token = h.vault("").seal_token(document_key(0), &7);
    assert_eq!(
        ["", "new"].map(|encryption_keys| h.vault(encryption_keys).open_token(document_key(0), &default_key_token)),
        [Some(7), None]
    );
    h.vault("new").remove(document_key(0).into()).await.unwrap();
    assert_eq!(h.vault("new").get::<Text>(document_key(0)).await, Ok(None));
}
