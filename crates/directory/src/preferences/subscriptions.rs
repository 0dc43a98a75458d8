//! Stores and undoes unsubscribes. The consent is written before an unsubscribe is lifted, so a crash in between leaves
//! the person unsubscribed.

use std::time::Duration;

use belfry_core::crypto::links::LinkedAddress;
use belfry_core::ports::StoreError;
use belfry_core::ports::preferences::{RecipientRef, SET_ON_PREFERENCES_PAGE};
use belfry_core::ports::suppressions::{OnConflict, PutSuppressionResult, SuppressionEntry};
use belfry_domain::ChannelKind;
use belfry_domain::precedence::MessageKind;
use belfry_domain::preferences::{ConsentRecord, Preferences};
use belfry_domain::suppression::{Resubscription, SuppressionKind};

use super::snapshot::Snapshot;
use super::{ChangeOutcome, PreferenceScope, PreferenceService, Result};
use crate::recipients::guests::is_guest;
use crate::suppressions::update_entry;

/// A consent that is repeated within this time, as when one click lifts two unsubscribes, is recorded once.
const REPEAT_WINDOW: Duration = Duration::from_secs(60);
/// The category of a consent to everything.
const ALL_CATEGORIES: &str = "*";

impl Snapshot<'_> {
    pub fn unsubscribes<'a>(
        &'a self,
        kind: MessageKind<'a>,
        channel: ChannelKind,
    ) -> impl Iterator<Item = &'a SuppressionEntry> {
        self.blocking(kind, channel).filter(|entry| entry.kind == SuppressionKind::Unsubscribe)
    }

    fn is_switched_off(&self, kind: MessageKind<'_>, channel: ChannelKind) -> bool {
        self.scope.recipient.is_some() && !self.precedence(kind).decide(channel).is_on
    }

    fn has_consent(&self, category: &str, channel: ChannelKind) -> bool {
        self.preferences.consents.iter().any(|consent| {
            consent.channel == channel && consent.category == category && consent.brand == self.scope.workspace
        })
    }
}

fn add_consent(preferences: &mut Preferences, consent: &ConsentRecord) {
    let is_repeat = |last: &ConsentRecord| {
        consent.at.since(last.at) < REPEAT_WINDOW && *consent == ConsentRecord { at: consent.at, ..last.clone() }
    };
    preferences.consents.pop_if(|last| is_repeat(last));
    preferences.record_consent(consent.clone());
}

impl PreferenceService {
    /// Turns one category on, records the consent, and takes it out of the person's unsubscribes. Everything else stays as
    /// it is. A repeat that finds nothing to change keeps the time of the first consent.
    pub async fn resubscribe(
        &self,
        snapshot: &Snapshot<'_>,
        kind: MessageKind<'_>,
        channel: ChannelKind,
        actor: &str,
    ) -> Result<ChangeOutcome> {
        let scope = snapshot.scope;
        let is_off = snapshot.is_switched_off(kind, channel);
        let entries: Vec<SuppressionEntry> = snapshot.unsubscribes(kind, channel).cloned().collect();
        if is_off || !entries.is_empty() || !snapshot.has_consent(kind.category, channel) {
            let outcome = self.change(scope, actor, self.opt_in(snapshot, kind, channel, actor)).await?;
            if is_off && outcome == ChangeOutcome::NotStored {
                return Ok(outcome);
            }
        }
        let store = &self.suppressions;
        let covers_others = snapshot.has_categories(kind.category);
        let exception = Resubscription { category: kind.category.to_owned(), brand: scope.workspace.clone() };
        for entry in entries {
            let entry = self.entry_to_lift(scope, entry).await?;
            self.keep_others_unsubscribed(scope, &entry).await?;
            let is_within_scope = entry.brand.is_some() || scope.workspace.is_none();
            if entry.category.as_deref() == Some(kind.category) && is_within_scope && !covers_others {
                store.remove_suppression(&scope.owner, entry.id(&scope.owner)).await?;
            } else {
                update_entry(&**store, &scope.owner, entry, |entry| entry.add_exception(&exception)).await?;
            }
        }
        Ok(ChangeOutcome::Updated)
    }

    /// Returns the change that turns one category on and records the consent.
    fn opt_in(
        &self,
        snapshot: &Snapshot<'_>,
        kind: MessageKind<'_>,
        channel: ChannelKind,
        actor: &str,
    ) -> impl Fn(&mut Preferences) + Send + Sync {
        let is_off = snapshot.is_switched_off(kind, channel);
        let consent = self.new_consent(actor, channel, snapshot.scope.workspace.as_deref(), kind.category);
        move |stored| {
            if is_off {
                snapshot.set_switch(stored, kind.category, &[channel], true);
            }
            add_consent(stored, &consent);
        }
    }

    /// Removes one unsubscribe as a whole, at the request of the person on their page.
    pub(super) async fn lift(&self, scope: &PreferenceScope, entry: &SuppressionEntry) -> Result<()> {
        let category = entry.category.as_deref().unwrap_or(ALL_CATEGORIES);
        let actor = SET_ON_PREFERENCES_PAGE;
        let consent = self.new_consent(actor, entry.channel, entry.brand.as_deref(), category);
        self.change(scope, actor, |stored| add_consent(stored, &consent)).await?;
        let entry = self.entry_to_lift(scope, entry.clone()).await?;
        self.keep_others_unsubscribed(scope, &entry).await?;
        self.suppressions.remove_suppression(&scope.owner, entry.id(&scope.owner)).await
    }

    pub(super) fn new_consent(
        &self,
        actor: &str,
        channel: ChannelKind,
        brand: Option<&str>,
        category: &str,
    ) -> ConsentRecord {
        ConsentRecord {
            at: self.platform.clock.now(),
            by: actor.to_owned(),
            category: category.to_owned(),
            channel,
            brand: brand.map(str::to_owned),
        }
    }

    pub(super) async fn suppress(
        &self,
        scope: &PreferenceScope,
        address: &LinkedAddress,
        brand: Option<&str>,
        category: Option<&str>,
    ) -> Result<()> {
        let origin = SET_ON_PREFERENCES_PAGE.to_owned();
        let entry = SuppressionEntry {
            category: category.map(str::to_owned),
            brand: brand.map(str::to_owned),
            ..SuppressionEntry::new(address.clone(), SuppressionKind::Unsubscribe, origin, self.platform.clock.now())
        };
        let result = if let Some(recipient) = scope.reused_id.clone().filter(|id| !is_guest(id)) {
            let reused = RecipientRef { owner: scope.owner.clone(), recipient };
            self.unsubscribe_reused_id(&reused, entry, OnConflict::Replace).await?
        } else {
            let maker = scope.recipient_ref().filter(|maker| !is_guest(&maker.recipient));
            self.store_suppression(&scope.owner, entry, maker.as_ref(), OnConflict::Replace).await?
        };
        match result {
            PutSuppressionResult::Stored(_) => Ok(()),
            PutSuppressionResult::TooMany => {
                Err(StoreError::Unavailable("the address has reached its limit of suppressions".into()))
            }
        }
    }
}
