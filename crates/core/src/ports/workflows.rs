//! Erasure of workflow runs.

use std::collections::BTreeSet;

use async_trait::async_trait;

use super::StoreError;
use super::deliveries::Owner;
use super::retention::RetentionStore;

/// The result of one call to [`RunEraser::erase_actor`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ActorErasurePage {
    /// The notifications and runs that keep the actor's id, because they may still be sent.
    pub retained_ids: Vec<String>,
    /// Opaque; `None` after the last page.
    pub next_cursor: Option<String>,
}

/// Erases a recipient's workflow runs on behalf of the service crate, which cannot read them itself.
#[async_trait]
pub trait RunEraser: Send + Sync + 'static {
    /// Whether runs are outside the live store, so that restoring it does not undo their erasure.
    fn has_separate_store(&self) -> bool;

    /// Erases a bounded part of a recipient's runs and triggers, and returns whether nothing is left. From then on
    /// the runs create no notification, even if a worker is in the middle of a step.
    async fn erase_runs(
        &self,
        owner: &Owner,
        recipient: &str,
        retention: &dyn RetentionStore,
    ) -> Result<bool, StoreError>;

    /// Returns the ids of the guests to whom a trigger gives the phone number with this hash.
    async fn find_guests_by_phone(&self, owner: &Owner, hash: &str) -> Result<BTreeSet<String>, StoreError>;

    /// Removes the addresses with these hashes from the Cc, the Bcc and the guests of triggers, whose runs go on without
    /// them.
    async fn erase_copies(&self, owner: &Owner, address_hashes: &[String]) -> Result<(), StoreError>;

    /// Deletes the content of a page of other people's notifications that name the person as an actor. Call it after
    /// [`Self::erase_runs`] has finished.
    async fn erase_actor(
        &self,
        owner: &Owner,
        actor: &str,
        after: Option<&str>,
        retention: &dyn RetentionStore,
    ) -> Result<ActorErasurePage, StoreError>;
}
