//! Reads everything that decides what one person receives, and applies the rules that are checked before a call.

use belfry_core::crypto::links::LinkedAddress;
use belfry_core::policy::defaults::LoadedDefaults;
use belfry_core::policy::retained::RetainedOptOuts;
use belfry_core::ports::recipients::Profile;
use belfry_core::ports::suppressions::{Addressee, SuppressionEntry};
use belfry_domain::precedence::{MessageKind, Precedence};
use belfry_domain::preferences::Preferences;
use belfry_domain::subject::CallSubject;
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::address;

use super::holders::Holder;
use super::{PreferenceScope, PreferenceService, Result};
use crate::categories::Catalog;

pub struct Snapshot<'a> {
    pub scope: &'a PreferenceScope,
    pub catalog: Catalog,
    pub preferences: Preferences,
    /// When and by whom the preferences were last changed.
    pub last_change: Option<(UnixMs, String)>,
    /// The stored recipient's time zone.
    pub time_zone: Option<String>,
    /// A phone number appears once per spelling.
    pub(super) addresses: Vec<LinkedAddress>,
    /// The active suppressions of `addresses`, and the unsubscribes that follow the recipient from other addresses.
    pub(super) suppressions: Vec<SuppressionEntry>,
    /// Set only for the link of an email that was sent to its address alone.
    pub(super) holders: Vec<Holder>,
    defaults: LoadedDefaults,
    pub(super) now: UnixMs,
}

impl PreferenceService {
    pub async fn snapshot<'a>(&self, scope: &'a PreferenceScope) -> Result<Snapshot<'a>> {
        let defaults = self.defaults.load(&scope.owner, scope.workspace.as_deref());
        let record = async {
            let Some(recipient) = scope.recipient_ref() else { return Ok(None) };
            self.current(&recipient).await
        };
        let (record, profile, defaults) =
            futures::future::try_join3(record, self.load_profile(scope), defaults).await?;
        let addresses = self.addresses(scope, &profile);
        let now = self.platform.clock.now();
        let mut suppressions = self.load_suppressions(scope, &addresses).await?;
        suppressions.retain(|entry| !entry.is_expired(now));
        suppressions.sort_by_key(|entry| (entry.kind, entry.since));
        Ok(Snapshot {
            scope,
            catalog: Catalog {
                policy: (self.platform.policy)(),
                categories: defaults.categories.clone().unwrap_or_default(),
            },
            last_change: record.as_ref().map(|record| (record.changed_at, record.set_by.clone())),
            preferences: record.map(|record| record.preferences).unwrap_or_default(),
            time_zone: profile.time_zone,
            addresses,
            suppressions,
            holders: Vec::new(),
            defaults,
            now,
        })
    }

    pub(super) async fn load_suppressions(
        &self,
        scope: &PreferenceScope,
        addresses: &[LinkedAddress],
    ) -> Result<Vec<SuppressionEntry>> {
        let addressee = |channel, address_hash| Addressee { owner: scope.owner.clone(), channel, address_hash };
        let is_current = |hash: &str| addresses.iter().any(|address| address.hash == hash);
        let mut addressees: Vec<_> =
            addresses.iter().map(|address| addressee(address.channel, address.hash.clone())).collect();
        if let Some(recipient) = scope.recipient_ref() {
            let hashes = self.retained(&recipient).await?.address_hashes.into_iter();
            addressees.extend(hashes.filter(|hash| !is_current(hash)).map(|hash| addressee(ChannelKind::Email, hash)));
        }
        let mut suppressions = Vec::new();
        if !addressees.is_empty() {
            for entries in self.suppressions.find_suppressions(addressees).await {
                suppressions.extend(entries?);
            }
        }
        let person = self.person_hash(scope).unwrap_or_default();
        suppressions.retain(|entry| entry.follows(&person) || is_current(&entry.address_hash));
        Ok(suppressions)
    }

    pub(super) fn person_hash(&self, scope: &PreferenceScope) -> Option<String> {
        Some(RetainedOptOuts::person_hash(&self.platform.secret, &scope.recipient_ref()?))
    }

    pub(super) async fn load_profile(&self, scope: &PreferenceScope) -> Result<Profile> {
        if scope.recipient.is_none() {
            return Ok(Profile::default());
        }
        let mut recipients = self.recipients.get_recipients(&scope.owner, scope.recipient.as_slice()).await?;
        Ok(recipients.pop().flatten().map(|recipient| recipient.profile).unwrap_or_default())
    }

    fn addresses(&self, scope: &PreferenceScope, profile: &Profile) -> Vec<LinkedAddress> {
        let mut addresses = Vec::from_iter(scope.address.clone());
        let email = profile.email.as_ref().map(|mailbox| (ChannelKind::Email, &mailbox.email));
        let phone = ChannelKind::matching(ChannelKind::uses_phone)
            .filter_map(|channel| Some((channel, profile.phone.as_ref()?)));
        for (channel, stored) in email.into_iter().chain(phone) {
            if scope.address.as_ref().is_none_or(|linked| linked.channel != channel) {
                let hashes = address::all_hashes(&self.platform.secret, channel, &stored.0).into_iter();
                addresses.extend(hashes.map(|hash| LinkedAddress {
                    channel,
                    hash,
                    mask: address::mask(channel, stored),
                }));
            }
        }
        addresses
    }
}

impl Snapshot<'_> {
    /// Returns the kind of the messages of a category or class in this scope.
    #[must_use]
    pub fn kind<'a>(&'a self, category: &'a str) -> MessageKind<'a> {
        MessageKind { class: self.catalog.class_of(category).unwrap_or(category), category, brand: self.scope.brand() }
    }

    #[must_use]
    pub fn precedence<'a>(&'a self, kind: MessageKind<'a>) -> Precedence<'a> {
        Precedence {
            kind,
            is_required: self.catalog.is_required(kind.class),
            preferences: &self.preferences,
            tenant_defaults: self.defaults.for_kind(kind),
            class_defaults: &self.catalog.policy.admission_rules(kind.class).defaults,
        }
    }

    pub(super) fn subject<'a>(&self, kind: MessageKind<'a>, channel: ChannelKind) -> CallSubject<'a> {
        CallSubject {
            category: kind.category,
            brand: kind.brand,
            is_required: self.catalog.is_required(kind.class),
            ..CallSubject::generic(kind.class, channel, "")
        }
    }

    /// Returns the suppressions that block messages of this kind. A STOP counts whatever its sender.
    pub fn blocking<'a>(
        &'a self,
        kind: MessageKind<'a>,
        channel: ChannelKind,
    ) -> impl Iterator<Item = &'a SuppressionEntry> {
        let subject = self.subject(kind, channel);
        self.suppressions.iter().filter(move |entry| {
            entry.to_rule().blocks(&CallSubject { sender: entry.sender.as_deref(), ..subject }, self.now)
        })
    }

    #[must_use]
    pub fn address(&self, channel: ChannelKind) -> Option<&LinkedAddress> {
        self.addresses.iter().find(|address| address.channel == channel)
    }
}
