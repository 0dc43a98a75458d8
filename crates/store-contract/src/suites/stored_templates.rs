//! Contract tests for stored templates, and for the document cache that they are built on.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::vault::Vault;
use belfry_core::document_cache::MAX_STALENESS;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::Owner;
use belfry_domain::UnixMs;
use belfry_sandbox::Sandbox;
use belfry_templates::TemplateCatalog;
use belfry_templates::lint::ClassPages;
use belfry_templates::stored::{Change, MAX_TEMPLATES, MAX_VERSIONS, StoredTemplates, WriteError};
use tokio::sync::watch;

use super::on_every_store;
use crate::fixture::acme;
use crate::harness::{Harness, START};

on_every_store!(
    a_published_version_is_visible_on_every_node_but_only_to_its_owner,
    stale_changes_conflict_and_repeated_ones_succeed,
    version_history_is_bounded_and_templates_are_listed,
);

const UNCONDITIONAL: Change<'static> = Change { author: "ada", expected: None };

/// A clock that the test advances manually, in whole seconds. Its sleeps never end.
#[derive(Default)]
struct SteppedClock(AtomicU64);

#[async_trait]
impl Clock for SteppedClock {
    fn now(&self) -> UnixMs {
        START.plus(self.monotonic())
    }

    fn monotonic(&self) -> MonotonicTime {
        Duration::from_secs(self.0.load(Ordering::SeqCst))
    }

    async fn sleep_until(&self, _until: MonotonicTime) {
        std::future::pending::<()>().await;
    }
}

/// Builds one node's template service, with its own cache, on the shared store.
fn node(h: &Harness, clock: &Arc<SteppedClock>) -> Arc<StoredTemplates> {
    let folder = watch::channel(Arc::new(TemplateCatalog::built_in().unwrap())).1;
    StoredTemplates::new(
        folder,
        Vault::new(h.store.clone(), clock.clone(), "", &[7; 32]),
        h.store.clone(),
        clock.clone(),
        Sandbox::in_process(),
    )
}

async fn save(node: &StoredTemplates, name: &str, text: &str, change: Change<'_>) -> Result<String, WriteError> {
    let meta = "description = 'Test'\nchannels = ['sms']\nlocale = 'en'\n";
    let files = [("meta.toml".to_owned(), meta.to_owned()), ("sms.txt".to_owned(), text.to_owned())].into();
    let version = node.compile(&acme(), name, files, ClassPages::new()).await.unwrap().version;
    node.save(&acme(), name, &version, change).await.unwrap().map(|()| version.version)
}

async fn live_version(node: &StoredTemplates, owner: &Owner) -> Option<String> {
    node.live(owner, "note").await.unwrap().map(|catalog| catalog.freeze("note", None).unwrap().version)
}

async fn a_published_version_is_visible_on_every_node_but_only_to_its_owner(h: Harness) {
    let clock = Arc::new(SteppedClock::default());
    let (writer, reader) = (node(&h, &clock), node(&h, &clock));
    let first_version = save(&writer, "note", "one", UNCONDITIONAL).await.unwrap();
    let second_version = save(&writer, "note", "two", UNCONDITIONAL).await.unwrap();
    assert_eq!(live_version(&reader, &acme()).await, None, "a draft is not live");
    for version in [&first_version, &second_version, &first_version] {
        writer.publish(&acme(), "note", version, UNCONDITIONAL).await.unwrap().unwrap();
        assert_eq!(live_version(&writer, &acme()).await.as_ref(), Some(version));
        assert_ne!(live_version(&reader, &acme()).await.as_ref(), Some(version), "the reader uses its cache");
        clock.0.fetch_add(MAX_STALENESS.as_secs(), Ordering::SeqCst);
        assert_eq!(live_version(&reader, &acme()).await.as_ref(), Some(version));
    }
    for other_owner in [Owner { tenant: "other".into(), ..acme() }, Owner { environment: "staging".into(), ..acme() }] {
        assert_eq!(live_version(&reader, &other_owner).await, None);
        assert_eq!(
            reader.publish(&other_owner, "note", &first_version, UNCONDITIONAL).await.unwrap(),
            Err(WriteError::UnknownVersion)
        );
    }
    writer.purge(&acme(), "note").await.unwrap();
    assert_eq!(live_version(&writer, &acme()).await, None);
    let frozen = node(&h, &clock)
        .frozen("acme", &second_version)
        .await
        .unwrap()
        .expect("accepted notifications keep their version");
    assert!(frozen.has_version(&second_version));
}

async fn stale_changes_conflict_and_repeated_ones_succeed(h: Harness) {
    let node = node(&h, &Arc::default());
    let if_absent = Change { expected: Some(None), ..UNCONDITIONAL };
    let first_version = save(&node, "note", "one", if_absent).await.unwrap();
    let conflict = WriteError::Conflict { current: Some(first_version.clone()) };
    assert_eq!(save(&node, "note", "one", if_absent).await, Ok(first_version.clone()));
    assert_eq!(save(&node, "note", "two", if_absent).await, Err(conflict.clone()));
    let second_version =
        save(&node, "note", "two", Change { expected: Some(Some(&first_version)), ..UNCONDITIONAL }).await.unwrap();
    for previous in [None, Some(first_version.clone())] {
        assert_eq!(node.publish(&acme(), "note", &first_version, if_absent).await.unwrap(), Ok(previous));
    }
    assert_eq!(node.publish(&acme(), "note", &second_version, if_absent).await.unwrap(), Err(conflict));
    let record = node.record(&acme(), "note").await.unwrap().unwrap();
    assert_eq!((record.versions.len(), record.publications.len()), (2, 1));
}

async fn version_history_is_bounded_and_templates_are_listed(h: Harness) {
    let node = node(&h, &Arc::default());
    save(&node, "note", "oldest", UNCONDITIONAL).await.unwrap();
    let oldest = node.record(&acme(), "note").await.unwrap().unwrap().versions.remove(0);
    for number in 0..MAX_VERSIONS {
        save(&node, "note", &number.to_string(), UNCONDITIONAL).await.unwrap();
    }
    assert_eq!(node.record(&acme(), "note").await.unwrap().unwrap().versions.len(), MAX_VERSIONS);
    assert!(node.read_version(&acme(), &oldest).await.unwrap().is_none());
    save(&node, "receipt", "an override", UNCONDITIONAL).await.unwrap();
    let (mut names, mut cursor) = (Vec::new(), None);
    loop {
        let (entries, next_cursor) = node.list(&acme(), cursor.as_ref(), 2).await.unwrap();
        names.extend(entries.into_iter().map(|entry| entry.name));
        cursor = next_cursor.map(|cursor| cursor.to_string().parse().unwrap());
        if cursor.is_none() {
            break;
        }
    }
    assert_eq!(names, node.folder().names().chain(["note"]).collect::<Vec<_>>());
}

/// Runs on one store only: the limit does not depend on the store, and filling it takes a while.
#[tokio::test]
async fn slow_a_full_environment_refuses_new_templates_but_keeps_working() {
    let h = crate::harness::in_memory();
    let node = node(&h, &Arc::default());
    let version = save(&node, "note", "one", UNCONDITIONAL).await.unwrap();
    save(&node, "filler-1", "filler", UNCONDITIONAL).await.unwrap();
    let entry = node.record(&acme(), "filler-1").await.unwrap().unwrap().versions.remove(0);
    let filler = node.read_version(&acme(), &entry).await.unwrap().unwrap().version;
    for number in 2..MAX_TEMPLATES {
        node.save(&acme(), &format!("filler-{number}"), &filler, UNCONDITIONAL).await.unwrap().unwrap();
    }
    assert_eq!(save(&node, "extra", "one", UNCONDITIONAL).await, Err(WriteError::TooManyTemplates));
    save(&node, "note", "two", UNCONDITIONAL).await.unwrap();
    node.publish(&acme(), "note", &version, UNCONDITIONAL).await.unwrap().unwrap();
    assert_eq!(live_version(&node, &acme()).await, Some(version));
    node.purge(&acme(), "filler-1").await.unwrap();
    save(&node, "extra", "one", UNCONDITIONAL).await.unwrap();
}
