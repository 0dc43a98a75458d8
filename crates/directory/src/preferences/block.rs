//! Blocks every message to a recipient's id. The block is among their retained opt-outs, so it outlasts a deletion and
//! an erasure, and no write of preferences or profiles can lift it.

use belfry_core::policy::retained::RetainedOptOuts;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::{Block, PreferenceLookup, RecipientRef};
use belfry_core::ports::recipients::Profile;
use belfry_core::store_deadline;
use belfry_request::{address, phone};
use futures::future::join_all;

use super::{PreferenceService, Result};

impl PreferenceService {
    pub async fn get_block(&self, recipient: &RecipientRef) -> Result<Option<Block>> {
        Ok(self.retained(recipient).await?.block)
    }

    /// Blocks the recipient, and returns the block. An existing block keeps its start.
    pub async fn block(&self, recipient: &RecipientRef, actor: &str, reason: &str) -> Result<Block> {
        let since = self.get_block(recipient).await?.map_or_else(|| self.platform.clock.now(), |block| block.since);
        let block = Block { since, by: actor.to_owned(), reason: Some(reason.to_owned()) };
        self.update_retained(recipient, &|retained| retained.block = Some(block.clone())).await?;
        Ok(block)
    }

    pub async fn unblock(&self, recipient: &RecipientRef) -> Result<()> {
        self.update_retained(recipient, &|retained| retained.block = None).await
    }

    /// Call this before a profile is removed. If its person is blocked, messages to its addresses alone stay blocked.
    pub async fn keep_block_at_addresses(&self, recipient: &RecipientRef, profile: &Profile) -> Result<()> {
        if self.get_block(recipient).await?.is_none() {
            return Ok(());
        }
        let person = RetainedOptOuts::person_hash(&self.platform.secret, recipient);
        for address in profile.email.iter().map(|mailbox| &mailbox.email).chain(&profile.phone) {
            let former_holders = self.former_holders(&recipient.owner, &address.0);
            self.update_retained(&former_holders, &|retained| retained.add_hash(&person)).await?;
            store_deadline::renew();
        }
        Ok(())
    }

    /// Returns the record that lists the blocked people who had an address when their profile was removed.
    fn former_holders(&self, owner: &Owner, address: &str) -> RecipientRef {
        let hash = address::hash_inferring_channel(&self.platform.secret, &phone::normalize(address));
        RetainedOptOuts::location_of_hash(owner, hash)
    }

    /// Returns, for each address, what stands in for the ids of its former holders who are still blocked.
    pub(crate) async fn find_blocked_former_holders(
        &self,
        owner: &Owner,
        addresses: &[&str],
    ) -> Vec<Result<Vec<String>>> {
        let lists = addresses.iter().map(|address| self.former_holders(owner, address)).collect();
        let still_blocked = |list: PreferenceLookup| async move {
            let mut blocked = Vec::new();
            for person in RetainedOptOuts::from_record(list?).address_hashes {
                let person = RetainedOptOuts::location_of_hash(owner, person);
                blocked.extend(self.get_block(&person).await?.map(|_| person.recipient));
            }
            Ok(blocked)
        };
        join_all(self.store.get_preferences(lists).await.into_iter().map(still_blocked)).await
    }

    /// For an erasure, because a reason can describe the person.
    pub async fn erase_block_reason(&self, recipient: &RecipientRef) -> Result<()> {
        if self.get_block(recipient).await?.is_none() {
            return Ok(());
        }
        self.update_retained(recipient, &|retained| retained.block.iter_mut().for_each(|block| block.reason = None))
            .await
    }
}
