//! The opt-outs and the block of a deleted or erased recipient still stop messages to their last addresses alone, until
//! another recipient has the address. Such a *former holder* is known only by a keyed hash, which stands in for their id.

use belfry_core::policy::retained::RetainedOptOuts;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::{PreferenceLookup, RecipientRef};
use belfry_core::ports::recipients::Profile;
use belfry_core::store_deadline;
use belfry_domain::preferences::Preferences;
use belfry_request::{address, phone};

use super::{ChangeOutcome, PreferenceService, Result};
use crate::recipients::guests::is_guest;

impl PreferenceService {
    /// Call this before a profile is removed.
    pub async fn keep_opt_outs_at_addresses(&self, recipient: &RecipientRef, profile: &Profile) -> Result<()> {
        match self.read(recipient).await {
            Ok(Some(record)) => self.retain_opt_outs(recipient, &record.preferences).await?,
            Ok(None) | Err(StoreError::Corrupt(_) | StoreError::Newer(_)) => {}
            Err(error) => return Err(error),
        }
        if self.retained(recipient).await? == RetainedOptOuts::default() {
            return Ok(());
        }
        let person = RetainedOptOuts::person_hash(&self.platform.secret, recipient);
        for address in profile.email.iter().map(|mailbox| &mailbox.email).chain(&profile.phone) {
            store_deadline::renew();
            let former_holders = self.former_holders(&recipient.owner, &address.0);
            self.update_retained(&former_holders, &|retained| retained.add_hash(&person)).await?;
        }
        store_deadline::renew();
        Ok(())
    }

    /// Returns the record that lists the former holders of an address.
    fn former_holders(&self, owner: &Owner, address: &str) -> RecipientRef {
        let hash = address::hash_inferring_channel(&self.platform.secret, &phone::normalize(address));
        RetainedOptOuts::location_of_hash(owner, hash)
    }

    /// Returns, for each address, the stand-ins for its former holders.
    pub(crate) async fn find_former_holders(&self, owner: &Owner, addresses: &[&str]) -> Vec<Result<Vec<String>>> {
        let lists = addresses.iter().map(|address| self.former_holders(owner, address)).collect();
        let stand_ins = |list: PreferenceLookup| {
            let people = RetainedOptOuts::from_record(list?).address_hashes.into_iter();
            Ok(people.map(|person| RetainedOptOuts::location_of_hash(owner, person).recipient).collect())
        };
        self.store.get_preferences(lists).await.into_iter().map(stand_ins).collect()
    }

    /// Changes a former holder's preferences, of which only the opt-outs and their exceptions are stored.
    pub(super) async fn change_former_holder(
        &self,
        stand_in: &RecipientRef,
        change: &(dyn Fn(&mut Preferences) + Sync),
    ) -> Result<ChangeOutcome> {
        self.update_retained(stand_in, &|retained| {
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
