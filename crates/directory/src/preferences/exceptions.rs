//! Reads and writes the [`Exceptions`] at a recipient's former addresses. Each is a preference record with the name of
//! [`RetainedOptOuts::former_holder`].

use belfry_core::policy::retained::RetainedOptOuts;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::{PreferenceRecord, RecipientRef};
use belfry_domain::exceptions::{Exceptions, KnownCategories};
use belfry_domain::preferences::{ConsentRecord, Preferences};

use super::retained::Source;
use super::snapshot::Snapshot;
use super::{PreferenceService, Result};
use crate::categories::Catalog;

impl KnownCategories for Catalog {
    fn names(&self) -> impl Iterator<Item = &str> {
        self.policy.classes.keys().chain(self.categories.live.keys()).map(String::as_str)
    }

    fn class_of<'a>(&'a self, name: &'a str) -> &'a str {
        Self::class_of(self, name).unwrap_or(name)
    }
}

impl PreferenceService {
    async fn catalog(&self, owner: &Owner) -> Result<Catalog> {
        Catalog::load(&self.platform, &self.defaults, owner).await
    }

    /// Returns what is left of the stored exceptions after the person's later opt-outs.
    pub(super) async fn valid_exceptions(
        &self,
        owner: &Owner,
        stored: Option<Preferences>,
        current: &Preferences,
    ) -> Result<Exceptions> {
        let mut exceptions = Exceptions(stored.unwrap_or_default());
        if !exceptions.is_empty()
            && let Some(opt_outs) = exceptions.later_opt_outs(current)
        {
            exceptions.yield_to(&opt_outs, &self.catalog(owner).await?);
        }
        Ok(exceptions)
    }

    /// Adds the person's opt-ins that still apply at the address of their page, so that they can see and end them.
    pub(super) async fn show_exceptions(&self, snapshot: &mut Snapshot<'_>) -> Result<()> {
        let scope = snapshot.scope;
        let (Some(person), Some(address)) = (self.person_hash(scope), &scope.address) else { return Ok(()) };
        let stored = self.read(&RetainedOptOuts::former_holder(&scope.owner, &person, &address.hash)).await?;
        if stored.is_some() && self.load_profile(scope).await?.email.is_none() {
            let own = &snapshot.preferences;
            let exceptions = self.valid_exceptions(&scope.owner, stored.map(|record| record.preferences), own).await?;
            snapshot.preferences = Preferences { consents: own.consents.clone(), ..exceptions.apply_to(own.clone()) };
        }
        Ok(())
    }

    /// Call this before a deletion or an erasure removes these preferences. Returns false if they have changed.
    pub(super) async fn keep_exceptions(&self, source: Source<'_>) -> Result<bool> {
        let add = |exceptions: &mut Exceptions, _: &Catalog| exceptions.add_opt_ins(&source.record.preferences);
        self.update_exceptions(Some(source), source.recipient, &add).await
    }

    /// Call this after the change is stored. Even a repeated opt-out ends its exceptions.
    pub(super) async fn end_exceptions(
        &self,
        recipient: &RecipientRef,
        change: &(dyn Fn(Preferences) -> Preferences + Sync),
    ) -> Result<()> {
        let stated = change(Preferences::default());
        self.update_exceptions(None, recipient, &|exceptions, catalog| {
            exceptions.yield_to(&stated, catalog);
            exceptions.follow(change, catalog);
        })
        .await
        .map(drop)
    }

    /// Call this after an unsubscribe. A repeated one keeps its start, so it would seem older than the consents.
    pub(super) async fn withdraw_consents(&self, recipient: &RecipientRef, category: Option<&str>) -> Result<()> {
        self.update_exceptions(None, recipient, &|exceptions, catalog| {
            let is_kept =
                |given: &str| category.is_some_and(|name| name != given && catalog.class_of(given) != Ok(name));
            exceptions.0.consents.retain(|consent| is_kept(&consent.category));
        })
        .await
        .map(drop)
    }

    /// Stores a consent that was given on the page of the address. `at_address` are the preferences that decide there.
    pub(super) async fn add_consent_at_address(
        &self,
        holder: &RecipientRef,
        at_address: &Preferences,
        consent: &ConsentRecord,
    ) -> Result<()> {
        let catalog = self.catalog(&holder.owner).await?;
        self.update_exceptions_at(None, holder, at_address, &catalog, &|exceptions, _| {
            exceptions.0.consents.retain(|other| *consent != ConsentRecord { at: consent.at, ..other.clone() });
            exceptions.0.record_consent(consent.clone());
        })
        .await
        .map(drop)
    }

    async fn update_exceptions(
        &self,
        source: Option<Source<'_>>,
        recipient: &RecipientRef,
        change: &(dyn Fn(&mut Exceptions, &Catalog) + Sync),
    ) -> Result<bool> {
        let hashes = self.retained(recipient).await?.former_addresses;
        if hashes.is_empty() {
            return Ok(true);
        }
        let catalog = self.catalog(&recipient.owner).await?;
        let current = self.readable_preferences(recipient).await?;
        let person = RetainedOptOuts::person_hash(&self.platform.secret, recipient);
        for hash in hashes {
            let holder = RetainedOptOuts::former_holder(&recipient.owner, &person, &hash);
            if !self.update_exceptions_at(source, &holder, &current, &catalog, change).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn update_exceptions_at(
        &self,
        source: Option<Source<'_>>,
        holder: &RecipientRef,
        current: &Preferences,
        catalog: &Catalog,
        change: &(dyn Fn(&mut Exceptions, &Catalog) + Sync),
    ) -> Result<bool> {
        self.update_record_from(source, holder, &|record, changed_at| {
            let mut exceptions = Exceptions(record.map(|record| record.preferences).unwrap_or_default());
            if let Some(opt_outs) = exceptions.later_opt_outs(current) {
                exceptions.yield_to(&opt_outs, catalog);
            }
            change(&mut exceptions, catalog);
            exceptions.rebase(current, catalog);
            let is_needed = !exceptions.is_empty();
            is_needed.then_some(PreferenceRecord {
                preferences: exceptions.0,
                changed_at,
                set_by: String::new(),
                block: None,
            })
        })
        .await
    }
}
