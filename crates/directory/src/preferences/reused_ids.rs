//! An id that has no address and then gets other ones than its former addresses may be someone else's. Its later
//! choices must neither stop nor release messages to those addresses. Each is therefore handed to a *detached holder*:
//! a former holder without an id, who has what the id had turned off until then.

use belfry_core::policy::recent_addresses::RecentAddresses;
use belfry_core::policy::removals::Removals;
use belfry_core::policy::retained::{Link, RetainedOptOuts};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner};
use belfry_core::ports::preferences::{Block, RecipientRef};
use belfry_core::ports::recipients::ProfileSwap;
use belfry_core::ports::suppressions::SuppressionEntry;
use belfry_core::store_rules::suppressions::people_of_both;
use belfry_domain::exceptions::switches_at_address;
use belfry_domain::preferences::Preferences;
use futures::future::{join, try_join_all};

use super::{PreferenceScope, PreferenceService, Result, absent_if_unreadable};
use crate::recipients::guests::is_guest;
use crate::suppressions::update_entry;

impl PreferenceService {
    /// Detaches the former addresses of the ids that these writes give to someone else, and returns those writes. Call
    /// it before them, and again with its result afterwards, because a change of preferences may have come between.
    pub(crate) async fn detach_reused_ids(&self, owner: &Owner, changes: &[ProfileSwap]) -> Result<Vec<ProfileSwap>> {
        let gets_first_address = |ProfileSwap { recipient, expected, new }: &&ProfileSwap| {
            !expected.has_address() && new.has_address() && !is_guest(recipient)
        };
        let mut reused = Vec::new();
        for batch in Vec::from_iter(changes.iter().filter(gets_first_address)).chunks(MAX_BATCH_ITEMS) {
            let to_ref =
                |change: &&ProfileSwap| RecipientRef { owner: owner.clone(), recipient: change.recipient.clone() };
            let recipients = Vec::from_iter(batch.iter().map(to_ref));
            let known = self.known_addresses(&recipients).await?;
            let mut writes = Vec::new();
            for ((change, recipient), known) in batch.iter().zip(&recipients).zip(known) {
                if !known.is_empty() && !self.address_hashes(&change.new).iter().any(|hash| known.contains(hash)) {
                    writes.push(self.detach(recipient));
                    reused.push((*change).clone());
                }
            }
            try_join_all(writes).await?;
        }
        Ok(reused)
    }

    /// Returns each recipient's linked and recent addresses. An unreadable record counts as empty, so that it does not
    /// prevent the write of a profile.
    pub(super) async fn known_addresses(&self, recipients: &[RecipientRef]) -> Result<Vec<Vec<String>>> {
        let secret = &self.platform.secret;
        let locations = recipients.iter().map(|recipient| RetainedOptOuts::location(secret, recipient)).collect();
        let keys = recipients.iter().map(|recipient| RecentAddresses::key(secret, recipient)).collect();
        let recent = self.platform.vault.get_each::<RecentAddresses>(keys);
        let (retained, recent) = join(self.store.get_preferences(locations), recent).await;
        let mut lists = Vec::new();
        for (retained, recent) in retained.into_iter().zip(recent) {
            let linked = RetainedOptOuts::from_record(retained.or_else(absent_if_unreadable)?).former_addresses;
            let recent = recent.or_else(StoreError::absent_if_missing_key).or_else(absent_if_unreadable)?;
            lists.push([linked, recent.unwrap_or_default().hashes(self.platform.clock.now())].concat());
        }
        Ok(lists)
    }

    async fn detach(&self, recipient: &RecipientRef) -> Result<()> {
        let preferences = self.readable_preferences(recipient).await?;
        let retained = self.retained(recipient).await?;
        if retained.stops_messages(&preferences) {
            let unsubscribes = self.load_suppressions(&PreferenceScope::of_recipient(recipient), &[]).await?;
            let opt_outs = RetainedOptOuts {
                address_hashes: retained.address_hashes,
                former_addresses: Vec::new(),
                preferences: switches_at_address(&preferences),
                // No erasure would find the reason.
                block: retained.block.map(|block| Block { reason: None, ..block }),
            };
            for hash in &retained.former_addresses {
                self.hand_over(recipient, hash, &opt_outs, &unsubscribes).await?;
            }
        }
        self.unlink(recipient, &retained.former_addresses).await?;
        self.remove_recent_addresses(recipient).await
    }

    async fn hand_over(
        &self,
        recipient: &RecipientRef,
        address_hash: &str,
        opt_outs: &RetainedOptOuts,
        unsubscribes: &[SuppressionEntry],
    ) -> Result<()> {
        let RecipientRef { owner, .. } = recipient;
        let secret = &self.platform.secret;
        let person = RetainedOptOuts::person_hash(secret, recipient);
        let exceptions = self.read(&RetainedOptOuts::former_holder(owner, &person, address_hash)).await?;
        // This is read last. If the link is gone, the other reads may have seen the next person's choices.
        let list = self.read(&RetainedOptOuts::location_of_hash(owner, address_hash.to_owned())).await?;
        if Link::list(list.as_ref()).iter().all(|link| link.person != person) {
            return Ok(());
        }
        let holder = RetainedOptOuts::detached_holder(secret, recipient, address_hash);
        let heir = RetainedOptOuts::person_hash(secret, &holder);
        if self.platform.format_permits("recording who unsubscribed").await {
            for entry in unsubscribes {
                let shared = SuppressionEntry { people: [heir.clone()].into(), ..entry.clone() };
                let share = |stored: &mut SuppressionEntry| stored.people = people_of_both(stored, &shared);
                update_entry(&*self.suppressions, owner, entry.clone(), share).await?;
            }
        }
        let former_addresses = vec![address_hash.to_owned()];
        let inherited = RetainedOptOuts { former_addresses, ..opt_outs.clone() };
        self.update_retained(&holder, &|retained| retained.clone_from(&inherited)).await?;
        self.update_record(&RetainedOptOuts::former_holder(owner, &heir, address_hash), &|_, _| exceptions.clone())
            .await?;
        let link = Link::to(secret, &holder);
        self.update_list(&RetainedOptOuts::location_of_hash(owner, address_hash.to_owned()), &|links| {
            links.retain(|listed| listed.person != person && *listed != link);
            links.push(link.clone());
        })
        .await
    }

    /// Call this when the id leaves addresses, whose former holder it now is itself.
    pub(super) async fn forget_detached_holders(&self, recipient: &RecipientRef, hashes: &[String]) -> Result<()> {
        for hash in hashes {
            let holder = RetainedOptOuts::detached_holder(&self.platform.secret, recipient, hash);
            if self.read(&holder).await?.is_some() {
                self.forget_detached_holder(&holder, hash).await?;
            }
        }
        Ok(())
    }

    async fn forget_detached_holder(&self, holder: &RecipientRef, address_hash: &str) -> Result<()> {
        self.unlink(holder, &[address_hash.to_owned()]).await?;
        self.store.remove_preferences(holder).await
    }

    pub(super) async fn detached_holder_of_page(&self, scope: &PreferenceScope) -> Result<Option<RecipientRef>> {
        let (Some(recipient), Some(address)) = (scope.recipient_ref(), &scope.address) else { return Ok(None) };
        self.detached_holder_at(&recipient, &address.hash).await
    }

    /// Returns who stands for the reader of an email that went to the id at this address, if the id no longer does.
    pub(super) async fn detached_holder_at(
        &self,
        recipient: &RecipientRef,
        address_hash: &str,
    ) -> Result<Option<RecipientRef>> {
        let secret = &self.platform.secret;
        let holder = RetainedOptOuts::detached_holder(secret, recipient, address_hash);
        if self.read(&holder).await?.is_some() {
            return Ok(Some(holder));
        }
        let read =
            self.platform.vault.get::<Removals>(Removals::key(secret, &recipient.owner, &recipient.recipient)).await;
        if read.or_else(StoreError::absent_if_missing_key)?.is_none_or(|removals| removals.deleted_at.is_none()) {
            return Ok(None);
        }
        let profile =
            self.load_profile(&PreferenceScope::of_recipient(recipient)).await.or_else(absent_if_unreadable)?;
        let known = self.known_addresses(std::slice::from_ref(recipient)).await?.concat();
        let is_own = self.address_hashes(&profile).iter().chain(&known).any(|hash| hash == address_hash);
        Ok((profile.has_address() && !is_own).then_some(holder))
    }

    /// Applies a change that is made on an email's page to the detached holder of its address. Call it before storing
    /// the change for the id, because a repeated form finds nothing to change after that.
    pub(super) async fn change_detached_holder(
        &self,
        scope: &PreferenceScope,
        change: &(dyn Fn(Preferences) -> Preferences + Sync),
    ) -> Result<()> {
        let (Some(holder), Some(address)) = (self.detached_holder_of_page(scope).await?, &scope.address) else {
            return Ok(());
        };
        let apply = |retained: &mut RetainedOptOuts| {
            retained.preferences = switches_at_address(&change(retained.preferences.clone()));
        };
        self.update_retained(&holder, &apply).await?;
        if self.has_opt_outs(&holder).await? {
            self.link(&holder, std::slice::from_ref(&address.hash)).await?;
            self.end_exceptions(&holder, change).await
        } else {
            self.forget_detached_holder(&holder, &address.hash).await
        }
    }
}
