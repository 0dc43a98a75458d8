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
        let mut makers = Vec::from_iter(maker.cloned());
        if let Some(maker) = maker {
            // The id may have a new owner, whose consent must not lift this.
            if let Some(reader) = self.detached_holder_at(maker, &entry.address_hash).await? {
                self.link(&reader, std::slice::from_ref(&entry.address_hash)).await?;
                makers.push(reader);
            }
            if self.platform.format_permits("recording who unsubscribed").await {
                entry.people =
                    makers.iter().map(|maker| RetainedOptOuts::person_hash(&self.platform.secret, maker)).collect();
            }
        }
        let result = write_or_widen(&*self.suppressions, owner, entry, on_conflict).await?;
        if let PutSuppressionResult::Stored(stored) = &result {
            for maker in &makers {
                self.follow_unsubscribes(maker, &stored.address_hash).await?;
                if self.settle_former_addresses(maker).await? {
                    self.withdraw_consents(maker, stored.category.as_deref()).await?;
                }
            }
        }
        Ok(result)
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
        if let Some(reader) = self.detached_holder_of_page(scope).await? {
            makers.remove(&RetainedOptOuts::person_hash(&self.platform.secret, &reader));
        }
        for person in makers.into_iter().filter(|person| *person != own_hash && person != UNKNOWN_PERSON) {
            let mut copy = SuppressionEntry { address_hash: person.clone(), people: BTreeSet::new(), ..entry.clone() };
            if RetainedOptOuts::is_detached_holder(&person) {
                // No erasure would find the copy.
                copy.redact();
            }
            let now = self.platform.clock.now();
            if restore_entry(&*self.suppressions, &scope.owner, copy.clone(), now).await?.is_none() {
                write_or_widen(&*self.suppressions, &scope.owner, copy, OnConflict::KeepLonger).await?;
            }
            self.follow_unsubscribes(&RetainedOptOuts::location_of_hash(&scope.owner, person.clone()), &person).await?;
        }
        Ok(())
    }

    /// For an unsubscribe that does not say who made it, returns who may have: those at the scope's address, and the id's
    /// previous owner.
    async fn holders_who_unsubscribed(&self, scope: &PreferenceScope, entry: &SuppressionEntry) -> Result<Vec<String>> {
        let detached =
            |recipient| RetainedOptOuts::detached_holder(&self.platform.secret, &recipient, &entry.address_hash);
        let mut holders = Vec::from_iter(scope.recipient_ref().map(detached));
        if let Some(mailbox) = self.load_profile(scope).await?.email {
            let ids = holders_of(&*self.recipients, &scope.owner, &[&mailbox.email.0]).await?.concat();
            holders.extend(ids.into_iter().map(|recipient| RecipientRef { owner: scope.owner.clone(), recipient }));
        }
        let mut people = Vec::new();
        for holder in holders {
            if self.retained(&holder).await?.address_hashes.contains(&entry.address_hash) {
                people.push(RetainedOptOuts::person_hash(&self.platform.secret, &holder));
            }
        }
        Ok(people)
    }
}
