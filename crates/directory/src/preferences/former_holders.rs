//! A recipient's opt-outs and block still stop messages to an address alone after it was deleted or erased, while no other
//! recipient has it. Three preference records describe such a *former holder*, all under keyed hashes:
//!
//! - Their [`RetainedOptOuts`] have the block and the unsubscribes, and name the address.
//! - The [stand-in](RetainedOptOuts::former_holder) has a copy of their switches for that address. Each change of their
//!   preferences is also made there. A consent on the address's page is made only there, because it may be someone else's.
//! - The address's record lists its former holders.
//!
//! They are written in this order and removed in the reverse one, so that a repeat completes either.

use belfry_core::policy::retained::RetainedOptOuts;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::{PreferenceRecord, RecipientRef};
use belfry_core::ports::recipients::{Profile, ProfileSwap};
use belfry_core::store_deadline;
use belfry_domain::preferences::{ConsentRecord, Preferences};
use belfry_request::{address, phone};

use super::{MAX_WRITE_ATTEMPTS, PreferenceScope, PreferenceService, Result, contention_error};
use crate::recipients::guests::is_guest;
use crate::recipients::holders::MAX_HOLDERS;

/// Returns the hashes of the people in an address's record, oldest first.
fn listed_people(record: Option<&PreferenceRecord>) -> Vec<String> {
    record.iter().flat_map(|record| record.set_by.split_whitespace()).map(str::to_owned).collect()
}

impl PreferenceService {
    /// Call this before the profile's addresses are deleted or erased. Stores nothing for someone who has not opted out.
    pub async fn keep_opt_outs_at_addresses(&self, recipient: &RecipientRef, profile: &Profile) -> Result<()> {
        let id = recipient.recipient.clone();
        let removal = ProfileSwap { recipient: id, expected: profile.clone(), new: Profile::default() };
        self.carry_over_unsubscribes(&recipient.owner, &[removal]).await?;
        let addresses = profile.email.iter().map(|mailbox| &mailbox.email).chain(&profile.phone);
        let hashes = Vec::from_iter(addresses.map(|address| self.hash_address(&address.0)));
        if !hashes.is_empty() && self.has_opt_outs(recipient).await? {
            self.add_former_holder(recipient, &hashes).await?;
        }
        Ok(())
    }

    /// Runs `opt_out` for someone who came through an email's link. Without a profile, nothing else connects their
    /// preferences with the email's address.
    pub(super) async fn opt_out_at_linked_address<T>(
        &self,
        scope: &PreferenceScope,
        opt_out: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let (Some(recipient), Some(address)) = (scope.recipient_ref(), &scope.address) else { return opt_out.await };
        if self.load_profile(scope).await?.email.is_some() {
            return opt_out.await;
        }
        // First, because a repeat of the form does nothing once the opt-out is stored.
        let hashes = [address.hash.clone()];
        self.add_former_holder(&recipient, &hashes).await?;
        let outcome = opt_out.await?;
        // Until now there was no opt-out, so another change may have removed the address.
        if !self.retained(&recipient).await?.former_addresses.contains(&address.hash) {
            self.add_former_holder(&recipient, &hashes).await?;
        }
        Ok(outcome)
    }

    /// Returns, for each address, the stand-ins for its former holders.
    pub(crate) async fn find_former_holders(&self, owner: &Owner, addresses: &[&str]) -> Vec<Result<Vec<String>>> {
        let hashes = Vec::from_iter(addresses.iter().map(|address| self.hash_address(address)));
        let locations = hashes.iter().map(|hash| RetainedOptOuts::location_of_hash(owner, hash.clone())).collect();
        let lists = self.store.get_preferences(locations).await.into_iter().zip(hashes).map(|(list, hash)| {
            let stand_in = |person: &String| RetainedOptOuts::former_holder(owner, person, &hash).recipient;
            Ok(listed_people(list?.as_ref()).iter().map(stand_in).collect())
        });
        lists.collect()
    }

    /// Makes a change of the recipient's preferences in their copies at these addresses. Call it before storing the change.
    pub(super) async fn change_copies(
        &self,
        recipient: &RecipientRef,
        address_hashes: &[String],
        change: &(dyn Fn(Preferences) -> Preferences + Sync),
    ) -> Result<()> {
        for hash in address_hashes {
            self.update_copy(&self.stand_in(recipient, hash), &|copy| {
                let consents = std::mem::take(&mut copy.consents);
                *copy = Preferences { consents, ..change(std::mem::take(copy)).into_switches() };
            })
            .await?;
        }
        Ok(())
    }

    /// Call this when the recipient unsubscribes. A repeated unsubscribe keeps its start, so it would seem older than
    /// the consents.
    pub(super) async fn withdraw_consents_at_former_addresses(
        &self,
        recipient: &RecipientRef,
        category: Option<&str>,
    ) -> Result<()> {
        let category = category.filter(|name| !(self.platform.policy)().classes.contains_key(*name));
        let is_kept = |consent: &ConsentRecord| category.is_some_and(|name| name != consent.category);
        for hash in self.retained(recipient).await?.former_addresses {
            self.update_copy(&self.stand_in(recipient, &hash), &|copy| copy.consents.retain(is_kept)).await?;
        }
        Ok(())
    }

    /// Call this after a change of the recipient's preferences or block. It forgets their former addresses if nothing is
    /// left to stop. `known` are those that they had before the change, so the others may have missed it.
    pub(super) async fn settle_former_addresses(&self, recipient: &RecipientRef, known: &[String]) -> Result<()> {
        let mut hashes = self.retained(recipient).await?.former_addresses;
        if !hashes.is_empty() && !self.has_opt_outs(recipient).await? {
            self.remove_former_holder(recipient, &hashes).await?;
            // An opt-out may have been stored meanwhile.
            if !self.has_opt_outs(recipient).await? {
                return Ok(());
            }
        } else {
            hashes.retain(|hash| !known.contains(hash));
        }
        if hashes.is_empty() { Ok(()) } else { self.add_former_holder(recipient, &hashes).await }
    }

    pub(super) async fn update_copy(
        &self,
        stand_in: &RecipientRef,
        change: &(dyn Fn(&mut Preferences) + Sync),
    ) -> Result<()> {
        self.update_record(stand_in, &|record, changed_at| {
            let mut preferences = record.map(|record| record.preferences).unwrap_or_default();
            change(&mut preferences);
            // An empty copy is stored too, because the opt-outs that an erasure kept would otherwise take its place.
            Some(PreferenceRecord { preferences, changed_at, set_by: String::new(), block: None })
        })
        .await
    }

    async fn add_former_holder(&self, recipient: &RecipientRef, address_hashes: &[String]) -> Result<()> {
        self.update_retained(recipient, &|retained| {
            address_hashes.iter().for_each(|hash| retained.add_former_address(hash));
        })
        .await?;
        self.copy_switches(recipient, address_hashes).await?;
        let person = RetainedOptOuts::person_hash(&self.platform.secret, recipient);
        for hash in address_hashes {
            let list = RetainedOptOuts::location_of_hash(&recipient.owner, hash.clone());
            let blocked = self.blocked_people_if_full(&list).await?;
            self.update_list(&list, &|people| {
                if !people.contains(&person) {
                    if people.len() >= MAX_HOLDERS {
                        people.remove(people.iter().position(|listed| !blocked.contains(listed)).unwrap_or(0));
                    }
                    people.push(person.clone());
                }
            })
            .await?;
        }
        Ok(())
    }

    async fn remove_former_holder(&self, recipient: &RecipientRef, address_hashes: &[String]) -> Result<()> {
        let person = RetainedOptOuts::person_hash(&self.platform.secret, recipient);
        for hash in address_hashes {
            let list = RetainedOptOuts::location_of_hash(&recipient.owner, hash.clone());
            self.update_list(&list, &|people| people.retain(|listed| *listed != person)).await?;
            self.store.remove_preferences(&self.stand_in(recipient, hash)).await?;
            store_deadline::renew();
        }
        self.update_retained(recipient, &|retained| {
            retained.former_addresses.retain(|hash| !address_hashes.contains(hash))
        })
        .await
    }

    /// Repeats until no change was stored during the copying.
    async fn copy_switches(&self, recipient: &RecipientRef, address_hashes: &[String]) -> Result<()> {
        let mut copied = None;
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let switches = self.switches(recipient).await?;
            if copied.as_ref() == Some(&switches) {
                return Ok(());
            }
            for hash in address_hashes {
                self.update_copy(&self.stand_in(recipient, hash), &|copy| copy.clone_from(&switches)).await?;
            }
            copied = Some(switches);
        }
        Err(contention_error())
    }

    /// An unreadable record counts as empty, so that it does not prevent a deletion.
    async fn switches(&self, recipient: &RecipientRef) -> Result<Preferences> {
        match self.current(recipient).await {
            Ok(Some(record)) => Ok(record.preferences.into_switches()),
            Ok(None) | Err(StoreError::Corrupt(_) | StoreError::Newer(_)) => Ok(Preferences::default()),
            Err(error) => Err(error),
        }
    }

    async fn has_opt_outs(&self, recipient: &RecipientRef) -> Result<bool> {
        let retained = self.retained(recipient).await?;
        Ok(retained.block.is_some()
            || !retained.address_hashes.is_empty()
            || self.switches(recipient).await?.has_opt_outs())
    }

    async fn blocked_people_if_full(&self, list: &RecipientRef) -> Result<Vec<String>> {
        let people = listed_people(self.read(list).await?.as_ref());
        let mut blocked = Vec::new();
        if people.len() >= MAX_HOLDERS {
            let locations = people.iter().map(|person| RetainedOptOuts::location_of_hash(&list.owner, person.clone()));
            for (record, person) in self.store.get_preferences(locations.collect()).await.into_iter().zip(people) {
                blocked.extend(RetainedOptOuts::from_record(record?).block.map(|_| person));
            }
        }
        Ok(blocked)
    }

    async fn update_list(&self, list: &RecipientRef, change: &(dyn Fn(&mut Vec<String>) + Sync)) -> Result<()> {
        self.update_record(list, &|record, changed_at| {
            let mut people = listed_people(record.as_ref());
            change(&mut people);
            let (preferences, set_by) = (Preferences::default(), people.join(" "));
            (!people.is_empty()).then_some(PreferenceRecord { preferences, changed_at, set_by, block: None })
        })
        .await
    }

    fn stand_in(&self, recipient: &RecipientRef, address_hash: &str) -> RecipientRef {
        let person = RetainedOptOuts::person_hash(&self.platform.secret, recipient);
        RetainedOptOuts::former_holder(&recipient.owner, &person, address_hash)
    }

    fn hash_address(&self, address: &str) -> String {
        address::hash_inferring_channel(&self.platform.secret, &phone::normalize(address))
    }
}

/// Returns whose opt-outs apply to an address. A guest stands for whoever has the address, so it and the former holders
/// count only while nobody else has it.
pub(crate) fn deciding_holders(mut current: Vec<String>, former: Result<Vec<String>>) -> Result<Vec<String>> {
    if current.iter().all(|id| is_guest(id)) {
        current.extend(former?);
    } else {
        current.retain(|id| !is_guest(id));
    }
    Ok(current)
}
