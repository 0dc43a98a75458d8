//! Announcements while a shard is down.

use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::observe::NoopTelemetry;
use belfry_core::ports::StoreError;
use belfry_core::ports::announcements::{AnnouncementListener, Announcer};
use belfry_core::system::{SystemClock, SystemTasks};
use belfry_core::worker::Supervisor;
use belfry_domain::Key;
use tokio::sync::mpsc;

use crate::harness::{Harness, person};

/// Fails every call, and reports the first key of each batch of two.
struct FailingAnnouncer(mpsc::Sender<Key>);

#[async_trait]
impl Announcer for FailingAnnouncer {
    async fn announce(&self, inboxes: &[Key]) -> Result<(), StoreError> {
        if let [first, _] = inboxes {
            self.0.send(*first).await.ok();
        }
        Err(StoreError::Unavailable("injected".into()))
    }

    fn listen(&self, _: AnnouncementListener) {}
}

#[tokio::test]
async fn a_failed_batch_is_routed_by_another_key() {
    let harness = Harness::new();
    let node = harness.node();
    let supervisor = Supervisor::new(Arc::new(SystemTasks::default()), Arc::new(SystemClock), Arc::new(NoopTelemetry));
    let (sender, mut first_keys) = mpsc::channel(2);
    node.start_watching(&supervisor, Some(Arc::new(FailingAnnouncer(sender))));
    for name in ["ann", "bob"] {
        node.add(&person(name), &harness.message(0), 9, &|| true).await.unwrap();
    }
    assert_ne!(first_keys.recv().await, first_keys.recv().await);
}
