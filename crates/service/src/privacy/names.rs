//! Erases a person's name from other people's messages.

use std::collections::BTreeSet;

use belfry_core::ports::documents::DocumentPart;
use belfry_core::ports::outbox::SeqRange;
use belfry_core::ports::recipients::Recipient;
use belfry_core::store_deadline;
use belfry_domain::Key;
use belfry_inbox::WithdrawalScope;
use serde_json::json;

use super::Result;
use super::erasure::ErasureStep;
use super::erasure_steps::OUTBOX_PAGE_SIZE;

impl ErasureStep<'_> {
    /// Must run after the person's triggers are erased, and before their profile is.
    pub async fn erase_name(&mut self, id: &str, stored: Option<&Recipient>) -> Result<()> {
        let vault = &self.privacy.platform.vault;

        if self.erased_at.is_none() {
            self.privacy.directory.recipients.mark_erased(&self.owner, id).await?;
        }
        let key = self.owner.actor_key(id);
        if !self.keeps_permanent_data && !vault.read_sealed(key, DocumentPart::Stamp).await?.is_empty() {
            let name = stored.and_then(|stored| vault.readable_identity(&self.owner, id, &stored.profile).name);
            let addresses = self.outbox_addresses_with_actor(key, name.as_deref()).await?;
            self.clear_outbox(addresses).await?;
            vault.remove(key.into()).await?;
        }
        // A restore of the live store does not bring back inbox messages that are in another store.
        let is_withdrawn =
            self.erased_at.is_some() && self.privacy.runs.as_ref().is_some_and(|runs| runs.has_separate_store());
        // The key goes first, so that a waiting message arrives without the name instead of being withdrawn.
        if let Some(inboxes) = self.privacy.inboxes.as_deref().filter(|_| !is_withdrawn) {
            // Inbox messages are already rendered, so they are withdrawn whole, even if they have other actors too.
            inboxes.withdraw(&self.owner, key, WithdrawalScope::EarlierRequests).await?;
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
                let has_actor = match self.privacy.deliveries.get_inputs(entry.notification).await? {
                    Some(inputs) => inputs.contains(&key),
                    None => name.is_some_and(|name| json!(entry.message).to_string().contains(name)),
                };
                addresses.extend(has_actor.then_some(entry.to));
            }
        }
    }
}
