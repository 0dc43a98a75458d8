//! A recipient's opt-outs and block still stop messages to an address alone after it was deleted or erased, while no other
//! recipient has it. Such a *former holder* is known only by a keyed hash, which stands in for their id. That hash leads to
//! their [`RetainedOptOuts`], so later changes of their preferences are copied there.

use belfry_core::policy::retained::RetainedOptOuts;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::{PreferenceLookup, RecipientRef};
use belfry_core::ports::recipients::Profile;
use belfry_core::store_deadline;
use belfry_domain::preferences::Preferences;
use belfry_request::{address, phone};

use super::{ChangeOutcome, PreferenceScope, PreferenceService, Result};
use crate::recipients::guests::is_guest;

impl PreferenceService {
    /// Call this before the profile's addresses are deleted or erased.
    pub async fn keep_opt_outs_at_addresses(&self, recipient: &RecipientRef, profile: &Profile) -> Result<()> {
        let addresses = profile.email.iter().map(|mailbox| &mailbox.email).chain(&profile.phone);
        self.add_former_holder(recipient, addresses.map(|address| self.hash_address(&address.0)).collect()).await
    }

    /// Call this after someone has opted out through an email's link. Without a profile, nothing else connects their
    /// preferences with the email's address.
    pub(super) async fn keep_opt_outs_at_linked_address(&self, scope: &PreferenceScope) -> Result<()> {
        let (Some(recipient), Some(address)) = (scope.recipient_ref(), &scope.address) else { return Ok(()) };
        if self.load_profile(scope).await?.email.is_some() {
            return Ok(());
        }
        self.add_former_holder(&recipient, vec![address.hash.clone()]).await
    }

    /// Stores nothing for someone who has not opted out.
    async fn add_former_holder(&self, recipient: &RecipientRef, address_hashes: Vec<String>) -> Result<()> {
        match self.read(recipient).await {
            Ok(Some(record)) => self.retain_opt_outs(recipient, &record.preferences).await?,
            Ok(None) | Err(StoreError::Corrupt(_) | StoreError::Newer(_)) => {}
            Err(error) => return Err(error),
        }
        if self.retained(recipient).await? == RetainedOptOuts::default() {
            return Ok(());
        }
        let person = RetainedOptOuts::person_hash(&self.platform.secret, recipient);
        for hash in address_hashes {
            store_deadline::renew();
            let list = RetainedOptOuts::location_of_hash(&recipient.owner, hash);
            self.update_retained(&list, &|retained| retained.add_hash(&person)).await?;
        }
        store_deadline::renew();
        Ok(())
    }

    fn hash_address(&self, address: &str) -> String {
        address::hash_inferring_channel(&self.platform.secret, &phone::normalize(address))
    }

    /// Returns, for each address, the stand-ins for its former holders.
    pub(crate) async fn find_former_holders(&self, owner: &Owner, addresses: &[&str]) -> Vec<Result<Vec<String>>> {
        let lists = addresses
            .iter()
            .map(|address| RetainedOptOuts::location_of_hash(owner, self.hash_address(address)))
            .collect();
        let stand_ins = |list: PreferenceLookup| {
            let people = RetainedOptOuts::from_record(list?).address_hashes.into_iter();
            Ok(people.map(|person| RetainedOptOuts::location_of_hash(owner, person).recipient).collect())
        };
        self.store.get_preferences(lists).await.into_iter().map(stand_ins).collect()
    }

    /// Changes the preferences that apply where the recipient is a former holder. Consents are not stored there.
    pub(super) async fn change_former_holder(
        &self,
        recipient: &RecipientRef,
        change: &(dyn Fn(&mut Preferences) + Sync),
    ) -> Result<ChangeOutcome> {
        self.update_retained(recipient, &|retained| {
            change(&mut retained.preferences);
            retained.preferences.consents.clear();
        })
        .await?;
        Ok(ChangeOutcome::Updated)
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
