//! A recipient's opt-outs and block still stop messages to an address alone after it was deleted or erased, while no other
//! recipient has it. Two preference records link such a *former holder* and the address, under keyed hashes:
//!
//! - Their [`RetainedOptOuts`] name the address.
//! - The address's record lists them, each as a [`Link`] to their own records.
//!
//! These are written in this order and removed in the reverse one, so that a repeat completes either. They have no
//! expiry, so they exist only while the person has an opt-out or a block. [`RecentAddresses`] bridge the time between.
//! A store that had format 0.7 can also have links of people without an opt-out.

use belfry_core::policy::holders::Holder;
use belfry_core::policy::recent_addresses::RecentAddresses;
use belfry_core::policy::retained::{Link, MAX_HASHES, RetainedOptOuts};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentKey;
use belfry_core::ports::preferences::{PreferenceRecord, RecipientRef};
use belfry_core::ports::recipients::{Profile, ProfileSwap};
use belfry_core::store_deadline;
use belfry_domain::preferences::Preferences;
use belfry_request::{address, phone};
use futures::future::{try_join, try_join_all};

use super::{MAX_WRITE_ATTEMPTS, PreferenceScope, PreferenceService, Result, absent_if_unreadable, contention_error};
use crate::recipients::guests::is_guest;
use crate::recipients::holders::MAX_HOLDERS;

/// The former holders of one address, oldest first.
pub(crate) struct FormerHolders {
    address_hash: String,
    links: Vec<Link>,
}

impl PreferenceService {
    /// Call this before the profile is deleted. An erasure ends with [`Self::erase_recent_addresses`].
    pub async fn remember_addresses(&self, recipient: &RecipientRef, profile: &Profile) -> Result<()> {
        self.add_recent_addresses(recipient, &self.address_hashes(profile)).await
    }

    /// Forgets the addresses that no opt-out or block needs.
    pub async fn erase_recent_addresses(&self, recipient: &RecipientRef) -> Result<()> {
        if self.has_opt_outs(recipient).await? {
            // The request that stored them may not have linked the addresses yet.
            self.settle_former_addresses(recipient).await?;
        } else {
            self.unlink(recipient, &self.retained(recipient).await?.former_addresses).await?;
        }
        self.remove_recent_addresses(recipient).await
    }

    pub(super) async fn remove_recent_addresses(&self, recipient: &RecipientRef) -> Result<()> {
        self.platform.vault.remove(self.recent_addresses_key(recipient)).await
    }

    /// Call this before the profile's addresses are deleted or erased. Stores nothing for someone who has not opted out.
    pub async fn keep_opt_outs_at_addresses(&self, recipient: &RecipientRef, profile: &Profile) -> Result<()> {
        let id = recipient.recipient.clone();
        let removal = ProfileSwap { recipient: id, expected: profile.clone(), new: Profile::default() };
        self.carry_over_unsubscribes(&recipient.owner, &[removal]).await?;
        let hashes = self.address_hashes(profile);
        if !hashes.is_empty() && self.has_opt_outs(recipient).await? {
            self.link(recipient, &hashes).await?;
            self.settle_former_addresses(recipient).await?;
        }
        self.forget_detached_holders(recipient, &hashes).await
    }

    /// Call this before storing an opt-out of someone who came through an email's link. Without a profile, nothing else
    /// connects their preferences with the email's address.
    pub(super) async fn remember_address_of_page(&self, scope: &PreferenceScope) -> Result<()> {
        let (Some(recipient), Some(address)) = (scope.recipient_ref(), &scope.address) else { return Ok(()) };
        if self.load_profile(scope).await?.email.is_some() {
            return Ok(());
        }
        self.add_recent_addresses(&recipient, std::slice::from_ref(&address.hash)).await
    }

    /// Call this after each change of the recipient's preferences, unsubscribes or block. It links or unlinks their former
    /// addresses, until no other change was stored meanwhile. Returns whether any are linked.
    pub(super) async fn settle_former_addresses(&self, recipient: &RecipientRef) -> Result<bool> {
        if self.known_addresses(std::slice::from_ref(recipient)).await?.concat().is_empty() {
            return Ok(false);
        }
        let scope = PreferenceScope::of_recipient(recipient);
        let expected = self.load_profile(&scope).await.or_else(absent_if_unreadable)?;
        let is_linked = self.link_or_unlink(recipient).await?;
        // The id may have passed to someone else meanwhile.
        let new = self.load_profile(&scope).await.or_else(absent_if_unreadable)?;
        let change = ProfileSwap { recipient: recipient.recipient.clone(), expected, new };
        Ok(self.detach_reused_ids(&recipient.owner, &[change]).await?.is_empty() && is_linked)
    }

    async fn link_or_unlink(&self, recipient: &RecipientRef) -> Result<bool> {
        let mut settled_for = None;
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let (retained, recent) = try_join(self.retained(recipient), self.recent_addresses(recipient)).await?;
            let linked = retained.former_addresses;
            if linked.is_empty() && recent.is_empty() {
                return Ok(false);
            }
            let needs_links = self.has_opt_outs(recipient).await?;
            if settled_for.replace(needs_links) == Some(needs_links) {
                return Ok(!linked.is_empty());
            } else if needs_links {
                self.link(recipient, &recent).await?;
            } else {
                self.add_recent_addresses(recipient, &linked).await?;
                self.unlink(recipient, &linked).await?;
            }
        }
        Err(contention_error())
    }

    pub(crate) async fn find_former_holders(&self, owner: &Owner, addresses: &[&str]) -> Vec<Result<FormerHolders>> {
        self.former_holders_by_hash(owner, addresses.iter().map(|address| self.hash_address(address)).collect()).await
    }

    pub(super) async fn former_holders_by_hash(
        &self,
        owner: &Owner,
        hashes: Vec<String>,
    ) -> Vec<Result<FormerHolders>> {
        let locations = hashes.iter().map(|hash| RetainedOptOuts::location_of_hash(owner, hash.clone())).collect();
        let lists = self.store.get_preferences(locations).await.into_iter().zip(hashes);
        lists
            .map(|(list, address_hash)| Ok(FormerHolders { address_hash, links: Link::list(list?.as_ref()) }))
            .collect()
    }

    /// Returns whose opt-outs apply to an address. A guest stands for whoever has the address, so it and the former holders
    /// count only while nobody else has it.
    pub(crate) async fn deciding_holders(
        &self,
        owner: &Owner,
        mut current: Vec<String>,
        former: Result<FormerHolders>,
    ) -> Result<Vec<Holder>> {
        let mut holders = Vec::new();
        if current.iter().all(|id| is_guest(id)) {
            let FormerHolders { address_hash, links } = former?;
            holders =
                try_join_all(links.iter().map(|link| self.load_former_holder(owner, link, &address_hash))).await?;
        } else {
            current.retain(|id| !is_guest(id));
        }
        Ok(current.into_iter().map(|id| Holder { id, former: None }).chain(holders).collect())
    }

    /// Reads the person's own preferences, so that a change applies whichever version of Belfry has stored it.
    async fn load_former_holder(&self, owner: &Owner, link: &Link, address_hash: &str) -> Result<Holder> {
        let retained = RetainedOptOuts::location_of_hash(owner, link.person.clone());
        let holder = RetainedOptOuts::former_holder(owner, &link.person, address_hash);
        let keys = vec![
            link.preferences_key(&self.platform.secret, owner),
            retained.preferences_key(),
            holder.preferences_key(),
        ];
        let mut records = self.store.get_preferences_by_key(keys).await.into_iter();
        let mut next = || Ok::<_, StoreError>(records.next().transpose()?.flatten().map(|record| record.preferences));
        let (own, retained, exceptions) = (next()?, next()?, next()?);
        let current = own.or(retained).unwrap_or_default();
        let exceptions = self.valid_exceptions(owner, exceptions, &current).await?;
        Ok(Holder { id: holder.recipient, former: Some(Box::new(exceptions.apply_to(current))) })
    }

    /// The person's oldest addresses make room, because every message to their id reads the list.
    async fn link(&self, recipient: &RecipientRef, address_hashes: &[String]) -> Result<()> {
        if address_hashes.is_empty() {
            return Ok(());
        }
        let mut oldest = self.retained(recipient).await?.former_addresses;
        oldest.retain(|hash| !address_hashes.contains(hash));
        oldest.truncate((oldest.len() + address_hashes.len()).saturating_sub(MAX_HASHES));
        if !oldest.is_empty() {
            let forget = |stored: &mut Option<RecentAddresses>| drop(stored.take_if(|recent| !recent.remove(&oldest)));
            self.platform.vault.replace(self.recent_addresses_key(recipient), forget).await?;
            self.unlink(recipient, &oldest).await?;
        }
        self.update_retained(recipient, &|retained| retained.add_former_addresses(address_hashes)).await?;
        let link = Link::to(&self.platform.secret, recipient);
        for hash in address_hashes {
            let list = RetainedOptOuts::location_of_hash(&recipient.owner, hash.clone());
            let links = Link::list(self.read(&list).await?.as_ref());
            if links.contains(&link) {
                continue;
            }
            let mut dispensable = None;
            if links.len() >= MAX_HOLDERS {
                dispensable = self.most_dispensable(&list.owner, [links, vec![link.clone()]].concat()).await?;
            }
            self.update_list(&list, &|links| {
                links.retain(|listed| *listed != link);
                links.push(link.clone());
                if links.len() > MAX_HOLDERS {
                    links.remove(links.iter().position(|listed| Some(listed) == dispensable.as_ref()).unwrap_or(0));
                }
            })
            .await?;
        }
        Ok(())
    }

    pub(super) async fn unlink(&self, recipient: &RecipientRef, address_hashes: &[String]) -> Result<()> {
        if address_hashes.is_empty() {
            return Ok(());
        }
        let person = RetainedOptOuts::person_hash(&self.platform.secret, recipient);
        for hash in address_hashes {
            let list = RetainedOptOuts::location_of_hash(&recipient.owner, hash.clone());
            self.update_list(&list, &|links| links.retain(|listed| listed.person != person)).await?;
            self.store.remove_preferences(&RetainedOptOuts::former_holder(&recipient.owner, &person, hash)).await?;
            store_deadline::renew();
        }
        self.update_retained(recipient, &|retained| {
            retained.former_addresses.retain(|hash| !address_hashes.contains(hash))
        })
        .await
    }

    pub(crate) async fn has_opt_outs(&self, recipient: &RecipientRef) -> Result<bool> {
        let (retained, preferences) = try_join(self.retained(recipient), self.readable_preferences(recipient)).await?;
        Ok(retained.stops_messages(&preferences))
    }

    /// Returns the oldest link of someone without an opt-out, or else of someone who is not blocked.
    async fn most_dispensable(&self, owner: &Owner, links: Vec<Link>) -> Result<Option<Link>> {
        let keys = links.iter().flat_map(|link| {
            let retained = RetainedOptOuts::location_of_hash(owner, link.person.clone());
            [link.preferences_key(&self.platform.secret, owner), retained.preferences_key()]
        });
        let mut records = self.store.get_preferences_by_key(keys.collect()).await.into_iter();
        let mut ranked = Vec::new();
        for link in links {
            let own = records.next().transpose().or_else(absent_if_unreadable)?.flatten();
            let retained = RetainedOptOuts::from_record(records.next().transpose()?.flatten());
            let preferences = own.as_ref().map_or(&retained.preferences, |own| &own.preferences);
            ranked.push(((retained.block.is_some(), retained.stops_messages(preferences)), link));
        }
        Ok(ranked.into_iter().min_by_key(|(rank, _)| *rank).map(|(_, link)| link))
    }

    pub(super) async fn update_list(
        &self,
        list: &RecipientRef,
        change: &(dyn Fn(&mut Vec<Link>) + Sync),
    ) -> Result<()> {
        self.update_record(list, &|record, changed_at| {
            let mut links = Link::list(record.as_ref());
            change(&mut links);
            let (preferences, set_by) = (Preferences::default(), Link::join(&links));
            (!links.is_empty()).then_some(PreferenceRecord { preferences, changed_at, set_by, block: None })
        })
        .await
    }

    async fn recent_addresses(&self, recipient: &RecipientRef) -> Result<Vec<String>> {
        let read = self.platform.vault.get::<RecentAddresses>(self.recent_addresses_key(recipient).key).await;
        Ok(read.or_else(StoreError::absent_if_missing_key)?.unwrap_or_default().hashes(self.platform.clock.now()))
    }

    async fn add_recent_addresses(&self, recipient: &RecipientRef, hashes: &[String]) -> Result<()> {
        if !hashes.is_empty() {
            let now = self.platform.clock.now();
            let add = |stored: &mut Option<RecentAddresses>| stored.get_or_insert_default().add(hashes, now);
            self.platform.vault.replace(self.recent_addresses_key(recipient), add).await?;
            store_deadline::renew();
        }
        Ok(())
    }

    fn recent_addresses_key(&self, recipient: &RecipientRef) -> DocumentKey {
        DocumentKey::from(RecentAddresses::key(&self.platform.secret, recipient)).logged()
    }

    pub(super) fn address_hashes(&self, profile: &Profile) -> Vec<String> {
        let addresses = profile.email.iter().map(|mailbox| &mailbox.email).chain(&profile.phone);
        addresses.map(|address| self.hash_address(&address.0)).collect()
    }

    fn hash_address(&self, address: &str) -> String {
        address::hash_inferring_channel(&self.platform.secret, &phone::normalize(address))
    }
}
