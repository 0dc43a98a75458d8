//! Reads and writes recipients' [`Removals`]. Each is stored before the change that it describes, so a crash loses none.

use std::collections::BTreeSet;

use belfry_core::policy::removals::Removals;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner};
use belfry_core::ports::documents::DocumentKey;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::recipients::{Profile, ProfileSwap};
use belfry_core::records::Result;
use belfry_core::store_deadline;
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::{address, phone};
use futures::future::try_join_all;

use super::RecipientService;
use super::guests::is_guest;

impl RecipientService {
    /// Writes are logged, because a store that goes back brings back the messages that they stop.
    fn removals_key(&self, owner: &Owner, id: &str) -> DocumentKey {
        DocumentKey::from(Removals::key(&self.platform.secret, owner, id)).logged()
    }

    /// Call this before deleting the profile.
    pub async fn note_deletion(&self, owner: &Owner, id: &str) -> Result<()> {
        let owned_since = match self.get_recipient(owner, id).await {
            Ok(stored) => stored.and_then(|stored| stored.profile.owned_since()).filter(|_| !is_guest(id)),
            Err(StoreError::Corrupt(_)) => None,
            Err(error) => return Err(error),
        };
        // The addresses stay, because a receipt outlives a deletion and must still not go to one of them.
        let mark = |stored: &mut Option<Removals>| {
            let removals = stored.get_or_insert_default();
            removals.deleted_at = Some(self.platform.clock.now());
            removals.owned_since = removals.owned_since.max(owned_since);
        };
        self.platform.vault.replace(self.removals_key(owner, id), mark).await
    }

    /// Keeps the highest sequence of a profile that is about to be deleted or erased.
    pub async fn note_deleted_sequence(&self, owner: &Owner, id: &str, profile: &Profile) -> Result<()> {
        let Some(highest) = profile.sequences.values().copied().max() else { return Ok(()) };
        let note = |stored: &mut Option<Removals>| {
            let removals = stored.get_or_insert_default();
            removals.deleted_at = Some(self.platform.clock.now());
            removals.deleted_sequence = removals.deleted_sequence.max(Some(highest));
        };
        self.platform.vault.replace(self.removals_key(owner, id), note).await?;
        store_deadline::renew();
        Ok(())
    }

    /// Returns one document per id, in order. That of a recipient who has none is empty.
    pub(super) async fn read_removals(&self, owner: &Owner, ids: &[&String]) -> Result<Vec<Removals>> {
        let mut documents = Vec::new();
        for batch in ids.chunks(MAX_BATCH_ITEMS) {
            let keys = batch.iter().map(|id| Removals::key(&self.platform.secret, owner, id)).collect();
            for read in self.platform.vault.get_each::<Removals>(keys).await {
                documents.push(read.or_else(StoreError::absent_if_missing_key)?.unwrap_or_default());
            }
        }
        Ok(documents)
    }

    /// Whether a recipient is stored under this id, or was until recently.
    pub async fn is_or_was_stored(&self, owner: &Owner, id: &String) -> Result<bool> {
        Ok(self.get_recipient(owner, id).await?.is_some()
            || self.read_removals(owner, &[id]).await?.iter().any(|removals| removals.deleted_at.is_some()))
    }

    /// Returns those of `ids` that were deleted after `at`, even if they are in use again.
    pub async fn find_deleted_since(
        &self,
        owner: &Owner,
        ids: &BTreeSet<String>,
        at: UnixMs,
    ) -> Result<BTreeSet<String>> {
        let documents = self.read_removals(owner, &Vec::from_iter(ids)).await?;
        let deleted = ids.iter().zip(documents).filter(|(_, removals)| removals.is_deleted_since(at));
        Ok(deleted.map(|(id, _)| id.clone()).collect())
    }

    /// For an erasure, which leaves no message or broadcast row that could need the addresses.
    pub async fn erase_removals(&self, owner: &Owner, id: &str) -> Result<()> {
        let recipient = RecipientRef { owner: owner.clone(), recipient: id.to_owned() };
        let has_opt_outs = self.preferences.has_opt_outs(&recipient).await?;
        let erase = |stored: &mut Option<Removals>| {
            *stored = stored.take().and_then(|removals| removals.into_erased(has_opt_outs))
        };
        self.platform.vault.replace(self.removals_key(owner, id), erase).await
    }

    /// Does what must precede these writes of profiles. It reads nothing if no profile gains or loses an address. Returns
    /// the writes that give an id to someone else.
    pub(super) async fn prepare_address_changes(
        &self,
        owner: &Owner,
        changes: &[ProfileSwap],
    ) -> Result<Vec<ProfileSwap>> {
        self.preferences.carry_over_unsubscribes(owner, changes).await?;
        let reused = self.preferences.detach_reused_ids(owner, changes).await?;
        let changes_address = |ProfileSwap { expected, new, .. }: &&ProfileSwap| {
            (expected.email != new.email || expected.phone != new.phone) && *expected != Profile::default()
        };
        let changes = Vec::from_iter(changes.iter().filter(changes_address));
        for batch in changes.chunks(MAX_BATCH_ITEMS) {
            let writes = Vec::from_iter(batch.iter().map(|change| self.note_address_change(owner, change)));
            try_join_all(writes).await?;
        }
        Ok(reused)
    }

    async fn note_address_change(&self, owner: &Owner, change: &ProfileSwap) -> Result<()> {
        let old_hashes = self.address_hashes(&change.expected);
        let new_hashes = self.address_hashes(&change.new);
        let note = |stored: &mut Option<Removals>| {
            let removals = stored.get_or_insert_default();
            for hash in old_hashes.difference(&new_hashes) {
                removals.add_address(hash.clone(), self.platform.clock.now());
            }
            new_hashes.iter().for_each(|hash| removals.restore_address(hash));
            stored.take_if(|removals| removals.is_empty());
        };
        self.platform.vault.replace(self.removals_key(owner, &change.recipient), note).await
    }

    /// Returns the hashes that deliveries to the profile's email address and phone number have.
    fn address_hashes(&self, profile: &Profile) -> BTreeSet<String> {
        let secret = &self.platform.secret;
        let email = profile.email.as_ref().map(|mailbox| address::hash(secret, ChannelKind::Email, &mailbox.email.0));
        let number =
            profile.phone.as_ref().map(|number| address::hash(secret, ChannelKind::Sms, &phone::normalize(&number.0)));
        email.into_iter().chain(number).collect()
    }
}
