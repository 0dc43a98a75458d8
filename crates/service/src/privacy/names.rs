//! Erases a person's name from other people's messages, and keeps a stalled trigger from storing their profile again.

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentPart;
use belfry_core::ports::outbox::SeqRange;
use belfry_core::ports::recipients::Recipient;
use belfry_core::store_deadline;
use belfry_core::store_format::StoreFormat;
use belfry_domain::{Key, UnixMs};
use belfry_inbox::WithdrawalScope;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Result;
use super::erasure::ErasureStep;
use super::erasure_steps::OUTBOX_PAGE_SIZE;
use crate::accept::Intake;

/// Far longer than a node can take between reading a trigger and writing its profiles.
const MARKER_LIFETIME: Duration = Duration::from_secs(3_600);

#[derive(Serialize, Deserialize)]
struct ErasedAt(UnixMs);

impl Document for ErasedAt {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.0.plus(MARKER_LIFETIME))
    }
}

fn marker_key(owner: &Owner, id: &str) -> Key {
    owner.document_key("erased", &[id])
}

impl Intake {
    /// Deletes a recipient whom a request from `requested_at` has just created, if they were erased in between.
    pub async fn remove_if_erased_since(&self, owner: &Owner, id: &str, requested_at: UnixMs) -> Result<()> {
        if self.deps.vault.get(marker_key(owner, id)).await?.is_some_and(|ErasedAt(at)| at >= requested_at) {
            self.deps.recipients.remove_recipient(owner, id).await?;
        }
        Ok(())
    }
}

impl ErasureStep<'_> {
    /// Must run after the person's triggers are erased, and before their profile is.
    pub async fn erase_name(&mut self, id: &str, stored: Option<&Recipient>) -> Result<()> {
        let intake = &self.privacy.intake;
        if !intake.format().allows(StoreFormat::V0_3).await? {
            return Ok(());
        }
        let vault = &intake.deps.vault;

        if self.erased_at.is_none() {
            vault
                .replace(marker_key(&self.owner, id).into(), |marker| *marker = Some(ErasedAt(intake.deps.clock.now())))
                .await?;
        }
        let key = self.owner.actor_key(id);
        if !vault.read_sealed(key, DocumentPart::Stamp).await?.is_empty() {
            let name = stored.and_then(|stored| vault.readable_identity(&self.owner, id, &stored.profile).name);
            let addresses = self.outbox_addresses_with_actor(key, name.as_deref()).await?;
            self.clear_outbox(addresses).await?;
            vault.remove(key.into()).await?;
        }
        // A restore of the live store does not bring back inbox messages that are in another store.
        let is_withdrawn =
            self.erased_at.is_some() && self.privacy.runs.as_ref().is_some_and(|runs| runs.has_separate_store());
        // The key goes first, so that a waiting message arrives without the name instead of being withdrawn.
        if let Some(inboxes) = intake.inboxes().filter(|_| !is_withdrawn)
            && let Ok(records) = inboxes.as_records().await?
        {
            records.withdraw(&self.owner, key, WithdrawalScope::EarlierRequests).await?;
        }
        Ok(())
    }

    /// Finds a message by its notification's content or, if that has expired, by the actor's current name.
    async fn outbox_addresses_with_actor(&self, key: Key, name: Option<&str>) -> Result<BTreeSet<String>> {
        let key = json!(key).to_string();
        let mut addresses = BTreeSet::new();
        let mut range = SeqRange::default();
        loop {
            let page = self.privacy.outbox.list_range(&self.owner, None, range, OUTBOX_PAGE_SIZE).await?;
            let Some(oldest) = page.last() else { return Ok(addresses) };
            range.before = Some(oldest.seq);
            for entry in page {
                store_deadline::renew();
                let has_actor = match self.privacy.intake.deps.deliveries.get_inputs(entry.notification).await? {
                    Some(inputs) => inputs.contains(&key),
                    None => name.is_some_and(|name| json!(entry.message).to_string().contains(name)),
                };
                addresses.extend(has_actor.then_some(entry.to));
            }
        }
    }
}
