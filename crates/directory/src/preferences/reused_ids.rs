//! An id that has no address and then gets other ones than its former addresses may be someone else's. Its later
//! choices must neither stop nor release messages to those addresses. Each is therefore handed to a *detached holder*:
//! a former holder without an id, who has what the id had turned off until then.

use std::collections::BTreeSet;

use belfry_core::crypto::links::{EMAIL_LINK_TTL, LinkPayload};
use belfry_core::policy::recent_addresses::RecentAddresses;
use belfry_core::policy::removals::{RETENTION, Removals};
use belfry_core::policy::retained::{Link, RetainedOptOuts};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{MAX_BATCH_ITEMS, Owner};
use belfry_core::ports::preferences::{Block, RecipientRef};
use belfry_core::ports::recipients::ProfileSwap;
use belfry_core::ports::suppressions::{OnConflict, PutSuppressionResult, REDACTED_ADDRESS, SuppressionEntry};
use belfry_domain::exceptions::switches_at_address;
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::address;
use futures::future::{join, try_join_all};

use super::{PreferenceScope, PreferenceService, Result, absent_if_unreadable};
use crate::recipients::guests::is_guest;
use crate::suppressions::{update_entry, write_or_widen};

impl PreferenceService {
    /// Detaches the former addresses of the ids that these writes give to someone else, and returns those writes. Call
    /// it before them, and again with its result afterwards, because a change of preferences may have come between.
    /// It makes two reads for each batch of profiles that get their first address.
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
            let mut unsubscribes = self.load_suppressions(&PreferenceScope::of_recipient(recipient), &[]).await?;
            unsubscribes.retain(|entry| !entry.is_expired(self.platform.clock.now()));
            let opt_outs = RetainedOptOuts {
                preferences: switches_at_address(&preferences),
                // No erasure finds a detached holder, so it has nothing that describes the person.
                block: retained.block.map(|block| Block { reason: None, ..block }),
                ..RetainedOptOuts::default()
            };
            for hash in &retained.former_addresses {
                self.hand_over(recipient, hash, &opt_outs, &unsubscribes).await?;
            }
            self.leave_unsubscribed_addresses(recipient, &retained.address_hashes, unsubscribes).await?;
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
        let former_addresses = vec![address_hash.to_owned()];
        let inherited = RetainedOptOuts { former_addresses, ..opt_outs.clone() };
        self.update_retained(&holder, &|retained| retained.clone_from(&inherited)).await?;
        self.update_record(&RetainedOptOuts::former_holder(owner, &heir, address_hash), &|_, _| exceptions.clone())
            .await?;
        for mut entry in unsubscribes.iter().filter(|entry| entry.address_hash != address_hash).cloned() {
            entry.redact();
            self.copy_unsubscribe(owner, &heir, entry).await?;
        }
        let link = Link::to(secret, &holder);
        self.update_list(&RetainedOptOuts::location_of_hash(owner, address_hash.to_owned()), &|links| {
            links.retain(|listed| listed.person != person && *listed != link);
            links.push(link.clone());
        })
        .await
    }

    /// Returns the unsubscribe that the consent of the scope's person lifts. That is the id's own copy if `entry` is at
    /// another address and may be a previous owner's, whose addresses an erasure can have made Belfry forget.
    pub(super) async fn entry_to_lift(
        &self,
        scope: &PreferenceScope,
        entry: SuppressionEntry,
    ) -> Result<SuppressionEntry> {
        let (Some(recipient), Some(person)) = (scope.recipient_ref(), self.person_hash(scope)) else {
            return Ok(entry);
        };
        let hash = &entry.address_hash;
        let is_linked = scope.address.as_ref().is_some_and(|address| address.hash == *hash);
        if entry.channel != ChannelKind::Email || *hash == person || is_linked {
            return Ok(entry);
        }
        let profile = self.load_profile(scope).await?;
        let hashes_of = |email| address::all_hashes(&self.platform.secret, ChannelKind::Email, email);
        if profile.email.as_ref().is_none_or(|mailbox| hashes_of(&mailbox.email.0).contains(hash)) {
            return Ok(entry);
        }
        let mut followed = self.load_suppressions(&PreferenceScope::of_recipient(&recipient), &[]).await?;
        followed.retain(|other| other.address_hash == *hash && !other.is_expired(self.platform.clock.now()));
        // An entry has no mask after an erasure, or if its email's record was gone, so that the email's age is unknown.
        let is_of_this_owner = |other: &SuppressionEntry| {
            other.address_mask != REDACTED_ADDRESS && profile.owned_since() <= Some(other.since)
        };
        // The list is empty if the id has just left the address because of another entry.
        if !followed.is_empty() && followed.iter().all(is_of_this_owner) {
            return Ok(entry);
        }
        self.leave_unsubscribed_addresses(&recipient, std::slice::from_ref(hash), followed).await?;
        Ok(SuppressionEntry { address_hash: person, people: BTreeSet::new(), ..entry })
    }

    /// The id keeps copies of its unsubscribes, so that its next owner and their addresses no longer affect each other.
    async fn leave_unsubscribed_addresses(
        &self,
        recipient: &RecipientRef,
        hashes: &[String],
        unsubscribes: Vec<SuppressionEntry>,
    ) -> Result<()> {
        let person = RetainedOptOuts::person_hash(&self.platform.secret, recipient);
        for entry in unsubscribes.into_iter().filter(|entry| entry.address_hash != person) {
            self.copy_unsubscribe(&recipient.owner, &person, entry.clone()).await?;
            // An erasure of the id will no longer find it.
            update_entry(&*self.suppressions, &recipient.owner, entry, SuppressionEntry::redact).await?;
        }
        self.update_retained(recipient, &|retained| {
            retained.address_hashes.retain(|hash| *hash == person || !hashes.contains(hash));
        })
        .await
    }

    /// Call this when the id leaves addresses, whose former holder it now is itself.
    pub(super) async fn forget_detached_holders(&self, recipient: &RecipientRef, hashes: &[String]) -> Result<()> {
        for hash in hashes {
            let holder = RetainedOptOuts::detached_holder(&self.platform.secret, recipient, hash);
            if self.read(&holder).await?.is_some() {
                for copy in self.load_suppressions(&PreferenceScope::of_recipient(&holder), &[]).await? {
                    self.suppressions.remove_suppression(&holder.owner, copy.id(&holder.owner)).await?;
                }
                self.unlink(&holder, std::slice::from_ref(hash)).await?;
                self.store.remove_preferences(&holder).await?;
            }
        }
        Ok(())
    }

    /// Whether the id may have passed to someone else since an email went to it at this address. The email's reader
    /// then acts for the address alone, except through [`Self::unsubscribe_reused_id`].
    pub async fn has_new_owner(&self, recipient: &RecipientRef, address_hash: &str, sent_at: UnixMs) -> Result<bool> {
        let profile =
            self.load_profile(&PreferenceScope::of_recipient(recipient)).await.or_else(absent_if_unreadable)?;
        let is_listed = |hashes: &[String]| hashes.iter().any(|hash| hash == address_hash);
        if is_listed(&self.address_hashes(&profile)) {
            return Ok(false);
        }
        let known = self.known_addresses(std::slice::from_ref(recipient)).await?.concat();
        if is_listed(&known) {
            return Ok(false);
        }
        // The age of a deleted profile is forgotten sooner than the addresses of its opt-outs.
        if !profile.has_address() && !known.is_empty() && sent_at.plus(RETENTION) <= self.platform.clock.now() {
            return Ok(true);
        }
        let secret = &self.platform.secret;
        let removals =
            self.platform.vault.get::<Removals>(Removals::key(secret, &recipient.owner, &recipient.recipient)).await;
        let removals = removals.or_else(StoreError::absent_if_missing_key)?.unwrap_or_default();
        let holder = RetainedOptOuts::detached_holder(secret, recipient, address_hash);
        Ok(profile.owned_since().max(removals.owned_since) > Some(sent_at) || self.read(&holder).await?.is_some())
    }

    /// Stores an unsubscribe from an earlier email. The id gets a copy, because the email's reader may have it again.
    pub async fn unsubscribe_reused_id(
        &self,
        recipient: &RecipientRef,
        mut entry: SuppressionEntry,
        on_conflict: OnConflict,
    ) -> Result<PutSuppressionResult> {
        self.note_maker(&mut entry, recipient);
        let result = write_or_widen(&*self.suppressions, &recipient.owner, entry.clone(), on_conflict).await?;
        let person = RetainedOptOuts::person_hash(&self.platform.secret, recipient);
        let mut copy = SuppressionEntry { since: self.platform.clock.now(), ..entry.clone() };
        copy.redact();
        self.copy_unsubscribe(&recipient.owner, &person, copy).await?;
        if self.settle_former_addresses(recipient).await? {
            self.withdraw_consents(recipient, entry.category.as_deref()).await?;
        }
        Ok(result)
    }

    /// Whether an email's link must no longer act for its recipient. See [`Self::has_new_owner`].
    pub async fn is_link_of_previous_owner(&self, link: &LinkPayload) -> Result<bool> {
        let (Some(recipient), Some(address)) = (PreferenceScope::of_link(link).recipient_ref(), &link.address) else {
            return Ok(false);
        };
        self.has_new_owner(&recipient, &address.hash, link.expires_at.minus(EMAIL_LINK_TTL)).await
    }
}
