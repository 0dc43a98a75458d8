//! An unsubscribe belongs to the person who made it. It is stored under its email address, where it stops everyone's
//! messages, and the person's [`RetainedOptOuts`] name that address, so that it also follows them.
//!
//! Another person's consent lifts it from the address. It is then copied to an address that no message goes to: the
//! hash of the person who made it.

use std::collections::BTreeSet;

use belfry_core::policy::retained::RetainedOptOuts;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::suppressions::{OnConflict, PutSuppressionResult, SuppressionEntry, UNKNOWN_PERSON};
use belfry_domain::ChannelKind;
use belfry_domain::suppression::SuppressionKind;

use super::{PreferenceScope, PreferenceService, Result};
use crate::recipients::holders::holders_of;
use crate::suppressions::{restore_entry, write_or_widen};

impl PreferenceService {
    /// Stores a suppression. If it is an email's unsubscribe, it belongs to `maker`.
    pub async fn store_suppression(
        &self,
        owner: &Owner,
        mut entry: SuppressionEntry,
        maker: Option<&RecipientRef>,
        on_conflict: OnConflict,
    ) -> Result<PutSuppressionResult> {
        let maker = maker.filter(|_| entry.kind == SuppressionKind::Unsubscribe && entry.channel == ChannelKind::Email);
        if let Some(maker) = maker {
            self.note_maker(&mut entry, maker);
        }
        let result = write_or_widen(&*self.suppressions, owner, entry, on_conflict).await?;
        if let (PutSuppressionResult::Stored(stored), Some(maker)) = (&result, maker) {
            self.follow_unsubscribes(maker, &stored.address_hash).await?;
            if self.settle_former_addresses(maker).await? {
                self.withdraw_consents(maker, stored.category.as_deref()).await?;
            }
        }
        Ok(result)
    }

    /// Keeps the unsubscribe from following others who leave its address.
    pub(super) fn note_maker(&self, entry: &mut SuppressionEntry, maker: &RecipientRef) {
        entry.people = [RetainedOptOuts::person_hash(&self.platform.secret, maker)].into();
    }

    /// Call this before the consent of the scope's person lifts or narrows an unsubscribe.
    pub(super) async fn keep_others_unsubscribed(
        &self,
        scope: &PreferenceScope,
        entry: &SuppressionEntry,
    ) -> Result<()> {
        let own_hash = self.person_hash(scope).unwrap_or_default();
        if entry.channel != ChannelKind::Email || entry.address_hash == own_hash {
            return Ok(());
        }
        let mut makers = entry.people.clone();
        if entry.belongs_to_address() {
            makers.extend(self.holders_who_unsubscribed(scope, entry).await?);
        }
        for person in makers.into_iter().filter(|person| *person != own_hash && person != UNKNOWN_PERSON) {
            // A reused id got its copies when it left its addresses, and its next owner may have lifted them.
            let followed =
                self.retained(&RetainedOptOuts::location_of_hash(&scope.owner, person.clone())).await?.address_hashes;
            if followed.contains(&entry.address_hash) || !followed.contains(&person) {
                self.copy_unsubscribe(&scope.owner, &person, entry.clone()).await?;
            }
        }
        Ok(())
    }

    /// Gives the person with this hash an unsubscribe that no longer depends on its address.
    pub(super) async fn copy_unsubscribe(&self, owner: &Owner, person: &str, entry: SuppressionEntry) -> Result<()> {
        let copy = SuppressionEntry { address_hash: person.to_owned(), people: BTreeSet::new(), ..entry };
        if restore_entry(&*self.suppressions, owner, copy.clone(), self.platform.clock.now()).await?.is_none() {
            write_or_widen(&*self.suppressions, owner, copy, OnConflict::KeepLonger).await?;
        }
        self.follow_unsubscribes(&RetainedOptOuts::location_of_hash(owner, person.to_owned()), person).await
    }

    /// For an unsubscribe that does not say who made it, returns those at the scope's address who may have.
    async fn holders_who_unsubscribed(&self, scope: &PreferenceScope, entry: &SuppressionEntry) -> Result<Vec<String>> {
        let Some(mailbox) = self.load_profile(scope).await?.email else { return Ok(Vec::new()) };
        let mut people = Vec::new();
        for id in holders_of(&*self.recipients, &scope.owner, &[&mailbox.email.0]).await?.concat() {
            let holder = RecipientRef { owner: scope.owner.clone(), recipient: id };
            if self.retained(&holder).await?.address_hashes.contains(&entry.address_hash) {
                people.push(RetainedOptOuts::person_hash(&self.platform.secret, &holder));
            }
        }
        Ok(people)
    }
}
