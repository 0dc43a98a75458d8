//! Recipient consent: the suppressions of an address, and the preferences and block of a recipient. They are read in batches,
//! when a notification is accepted and again after every claim.

use belfry_domain::admission::{AdmissionContext, AdmissionRules, HolderConsent};
use belfry_domain::preferences::Preferences;
use belfry_domain::subject::CallSubject;
use belfry_domain::suppression::{Inheritance, Suppression};
use belfry_domain::{ChannelKind, Delivery, Key, Notification, Reason, UnixMs};

use super::defaults::{DefaultsSource, LoadedDefaults};
use super::holders::{HeldAddress, Holder, HolderSource};
use super::retained::RetainedOptOuts;
use crate::brand::DEFAULT_BRAND;
use crate::crypto::secret::Secret;
use crate::ports::StoreError;
use crate::ports::deliveries::{MAX_BATCH_ITEMS, Owner};
use crate::ports::preferences::{PreferenceStore, RecipientRef, SET_ON_PREFERENCES_PAGE};
use crate::ports::suppressions::{
    Addressee, SuppressionEntry, SuppressionStore, address_key, shared_stop_owner, stop_exception, supports_suppression,
};

/// The consent records to look up for one delivery.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsentQuery {
    /// The key of the delivery's address, if suppressions apply to its channel.
    address: Option<Key>,
    /// The keys of the same address under the shared owner, and of its other spellings.
    aliases: Vec<Key>,
    /// The address, if it is a phone number.
    phone: Option<Addressee>,
    recipient: Option<RecipientRef>,
    /// Recipients cannot opt out of a required class, so only their block is read.
    is_required: bool,
    is_email: bool,
    /// Set if the message can have a workspace's or a category's defaults.
    defaults: Option<DefaultsQuery>,
    /// Set if the recipients who have the address decide too.
    held_address: Option<Box<HeldAddress>>,
}

/// Where consent is read from.
#[derive(Clone, Copy)]
pub struct ConsentSources<'a> {
    pub suppressions: &'a dyn SuppressionStore,
    pub preferences: &'a dyn PreferenceStore,
    pub defaults: Option<&'a DefaultsSource>,
    pub holders: Option<&'a dyn HolderSource>,
    pub secret: &'a Secret,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct DefaultsQuery {
    owner: Owner,
    brand: Option<String>,
    has_category: bool,
}

/// The suppressions and preferences that apply to one delivery.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Consent {
    pub is_blocked: bool,
    pub suppressions: Vec<Suppression>,
    pub preferences: Preferences,
    pub holders: Vec<HolderConsent>,
    pub defaults: LoadedDefaults,
}

impl Consent {
    /// Whether the recipient has set quiet hours, in general or in this workspace.
    #[must_use]
    pub fn has_quiet_hours(&self, brand: Option<&str>) -> bool {
        [None, brand]
            .into_iter()
            .any(|level| self.preferences.level(level).is_some_and(|own| own.quiet_hours.is_some()))
    }

    /// Returns the reason if a block, a suppression or a preference stops the message at the time `at`.
    #[must_use]
    pub fn block_reason(&self, subject: CallSubject<'_>, rules: &AdmissionRules, at: UnixMs) -> Option<Reason> {
        let context = AdmissionContext {
            subject,
            rules,
            is_blocked: self.is_blocked,
            suppressions: &self.suppressions,
            preferences: &self.preferences,
            holders: &self.holders,
            tenant_defaults: self.defaults.for_kind(subject.kind()),
            max_expiry: at,
            time_zone: None,
            pauses: &[],
        };
        context.block_reason(at)
    }
}

impl ConsentQuery {
    /// Builds the query for a delivery. `is_required` is [`Class::required`](belfry_domain::Class::required) of its
    /// class.
    #[must_use]
    pub fn new(delivery: &Delivery, notification: &Notification, is_required: bool) -> Self {
        let owner = || Owner::from_notification(notification);
        let (channel, address_hash) = (delivery.channel, &delivery.address_hash);
        let addressee = || Addressee { owner: owner(), channel, address_hash: address_hash.clone() };
        let brand = notification.brand.as_ref().filter(|id| *id != DEFAULT_BRAND);
        let has_category = notification.category.is_some();
        let recipient_ref = |recipient: &str| RecipientRef { owner: owner(), recipient: recipient.to_owned() };
        let key = || address_key(&notification.tenant, &notification.environment, channel, address_hash);
        let shared = channel.uses_phone().then(|| Addressee { owner: shared_stop_owner(), ..addressee() });
        Self {
            address: supports_suppression(channel).then(key),
            aliases: shared.iter().map(Addressee::key).collect(),
            phone: channel.uses_phone().then(addressee),
            recipient: delivery.recipient_id(notification).map(recipient_ref),
            is_required,
            is_email: channel == ChannelKind::Email,
            defaults: (!is_required && (has_category || brand.is_some())).then(|| DefaultsQuery {
                owner: owner(),
                brand: brand.cloned(),
                has_category,
            }),
            held_address: None,
        }
    }

    /// Also looks up the opt-outs of the recipients who have this address.
    pub fn include_holders(&mut self, address: Option<HeldAddress>) {
        self.held_address = address.map(Box::new);
    }

    #[must_use]
    pub const fn includes_holders(&self) -> bool {
        self.held_address.is_some()
    }

    /// Also looks up suppressions under the hashes of the other spellings of a phone number, because earlier releases
    /// did not normalise numbers. `compute_hashes` is called only for a phone number.
    #[must_use]
    pub fn with_phone_hashes(mut self, compute_hashes: impl FnOnce() -> Vec<String>) -> Self {
        if let Some(phone) = &self.phone {
            let other_hashes = compute_hashes().into_iter().filter(|hash| *hash != phone.address_hash);
            self.aliases.extend(other_hashes.map(|address_hash| Addressee { address_hash, ..phone.clone() }.key()));
        }
        self
    }

    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.address.is_none() && self.aliases.is_empty() && self.recipient.is_none() && self.defaults.is_none()
    }

    /// Returns the other email addresses at which the recipient has unsubscribed.
    fn other_addresses(&self, index: usize, hashes: &[String], secret: &Secret) -> Vec<OtherAddress> {
        let Some(recipient @ RecipientRef { owner, .. }) = self.recipient.as_ref().filter(|_| self.is_email) else {
            return Vec::new();
        };
        let keys = hashes.iter().map(|hash| address_key(&owner.tenant, &owner.environment, ChannelKind::Email, hash));
        let other_address = |key| OtherAddress { index, key, person: RetainedOptOuts::person_hash(secret, recipient) };
        keys.filter(|key| self.address != Some(*key)).map(other_address).collect()
    }

    /// `unsubscribed_hashes` are the email addresses at which the recipient has used a link of their own.
    fn to_rule(&self, entry: &SuppressionEntry, unsubscribed_hashes: &[String]) -> Option<Suppression> {
        if self.phone.as_ref().is_some_and(|phone| entry.except.contains(&stop_exception(&phone.owner))) {
            return None;
        }
        let is_from_other_link = self.recipient.is_some()
            && self.is_email
            && entry.origin == SET_ON_PREFERENCES_PAGE
            && !unsubscribed_hashes.contains(&entry.address_hash);
        Some(Suppression { inheritance: is_from_other_link.then_some(Inheritance::SharedAddress), ..entry.to_rule() })
    }

    fn address_keys(&self) -> impl Iterator<Item = Key> {
        self.address.iter().chain(&self.aliases).copied()
    }
}

/// Returns the consent for each query in input order, or the error that prevented reading it.
pub async fn load_consent(
    sources: ConsentSources<'_>,
    mut queries: Vec<ConsentQuery>,
) -> Vec<Result<Consent, StoreError>> {
    let mut results = load_own_consent(sources, &mut queries).await;
    if let Some(source) = sources.holders
        && queries.iter().any(ConsentQuery::includes_holders)
    {
        Box::pin(add_holders(sources, source, queries, &mut results)).await;
    }
    results
}

/// Adds the consent of the holders of each query's address to its result.
async fn add_holders(
    sources: ConsentSources<'_>,
    source: &dyn HolderSource,
    queries: Vec<ConsentQuery>,
    results: &mut [Result<Consent, StoreError>],
) {
    let mut indexes = Vec::new();
    let mut addresses = Vec::new();
    for (index, query) in queries.iter().enumerate() {
        if let Some(address) = query.held_address.as_deref() {
            indexes.push(index);
            addresses.push(address.clone());
        }
    }
    let lookups = source.find_holders(&addresses).await;
    let mut found = Vec::new();
    let mut holder_queries = Vec::new();
    for ((index, address), lookup) in indexes.into_iter().zip(addresses).zip(lookups) {
        merge_result(&mut results[index], lookup, |_, holders| {
            for Holder { id, former } in holders {
                let recipient = Some(RecipientRef { owner: address.owner.clone(), recipient: id });
                let is_email = queries[index].is_email;
                found.push((index, former));
                holder_queries.push(ConsentQuery { recipient, is_email, ..ConsentQuery::default() });
            }
        });
    }
    let mut found = found.into_iter();
    for batch in holder_queries.chunks_mut(MAX_BATCH_ITEMS) {
        for (holder, (index, former)) in load_own_consent(sources, batch).await.into_iter().zip(found.by_ref()) {
            merge_result(&mut results[index], holder, |consent, own| {
                consent.holders.push(HolderConsent {
                    is_former: former.is_some(),
                    is_blocked: own.is_blocked,
                    preferences: former.map_or(own.preferences, |preferences| *preferences),
                    unsubscribes: own.suppressions,
                });
            });
        }
    }
}

/// Returns each distinct query for defaults, with the indexes of the queries that had it.
fn take_defaults_queries(queries: &mut [ConsentQuery]) -> Vec<(DefaultsQuery, Vec<usize>)> {
    let mut distinct: Vec<(DefaultsQuery, Vec<usize>)> = Vec::new();
    for (index, query) in queries.iter_mut().enumerate() {
        let Some(query) = query.defaults.take() else { continue };
        match distinct.iter_mut().find(|(known, _)| *known == query) {
            Some((_, indexes)) => indexes.push(index),
            None => distinct.push((query, vec![index])),
        }
    }
    distinct
}

/// Reads everything but the holders.
async fn load_own_consent(
    sources: ConsentSources<'_>,
    queries: &mut [ConsentQuery],
) -> Vec<Result<Consent, StoreError>> {
    let ConsentSources { suppressions: suppression_store, preferences: preference_store, secret, .. } = sources;
    let mut results = vec![Ok(Consent::default()); queries.len()];
    let mut addresses = Vec::with_capacity(queries.len());
    let mut recipients = Vec::new();
    let defaults_queries = take_defaults_queries(queries);
    for query in queries.iter() {
        addresses.extend(query.address_keys());
        if let Some(recipient) = &query.recipient {
            recipients.push(RetainedOptOuts::location(secret, recipient));
            recipients.extend((!query.is_required).then(|| recipient.clone()));
        }
    }
    let address_results = async {
        if addresses.is_empty() { Vec::new() } else { suppression_store.find_suppressions_by_key(addresses).await }
    };
    let preference_results =
        async { if recipients.is_empty() { Vec::new() } else { preference_store.get_preferences(recipients).await } };
    let (address_results, preference_results) = futures::future::join(address_results, preference_results).await;
    let mut address_results = address_results.into_iter();
    let mut preference_results = preference_results.into_iter();
    let mut next_record = || preference_results.next().unwrap_or(Ok(None));
    let mut other_addresses = Vec::new();
    for (index, (query, result)) in queries.iter().zip(&mut results).enumerate() {
        let mut unsubscribed_hashes = Vec::new();
        if query.recipient.is_some() {
            merge_result(result, next_record().map(RetainedOptOuts::from_record), |consent, retained| {
                consent.is_blocked = retained.block.is_some();
                if !query.is_required {
                    consent.preferences = retained.preferences;
                    unsubscribed_hashes = retained.address_hashes;
                }
            });
        }
        if query.recipient.is_some() && !query.is_required {
            merge_result(result, next_record(), |consent, own| {
                own.into_iter().for_each(|record| consent.preferences = record.preferences);
            });
        }
        let to_rule = |entry: &SuppressionEntry| query.to_rule(entry, &unsubscribed_hashes);
        for lookup in address_results.by_ref().take(query.address_keys().count()) {
            merge_result(result, lookup, |consent, entries| {
                consent.suppressions.extend(entries.iter().filter_map(to_rule))
            });
        }
        other_addresses.extend(query.other_addresses(index, &unsubscribed_hashes, secret));
    }
    if !other_addresses.is_empty() {
        Box::pin(add_unsubscribes(suppression_store, &other_addresses, &mut results)).await;
    }
    if let Some(source) = sources.defaults.filter(|_| !defaults_queries.is_empty()) {
        Box::pin(add_defaults(source, &defaults_queries, &mut results)).await;
    }
    results
}

/// Another address at which the recipient of the query at `index` may have unsubscribed.
struct OtherAddress {
    index: usize,
    key: Key,
    person: String,
}

async fn add_unsubscribes(
    store: &dyn SuppressionStore,
    addresses: &[OtherAddress],
    results: &mut [Result<Consent, StoreError>],
) {
    let lookups = store.find_suppressions_by_key(addresses.iter().map(|address| address.key).collect()).await;
    for (OtherAddress { index, person, .. }, lookup) in addresses.iter().zip(lookups) {
        merge_result(&mut results[*index], lookup, |consent, entries| {
            let unsubscribes = entries.iter().filter(|entry| entry.follows(person));
            let inheritance = Some(Inheritance::OtherAddress);
            consent.suppressions.extend(unsubscribes.map(|entry| Suppression { inheritance, ..entry.to_rule() }));
        });
    }
}

/// Loads each query's defaults into the results at its indexes.
async fn add_defaults(
    source: &DefaultsSource,
    queries: &[(DefaultsQuery, Vec<usize>)],
    results: &mut [Result<Consent, StoreError>],
) {
    let loads: Vec<_> = queries
        .iter()
        .map(|(query, _)| source.load_for_sending(&query.owner, query.brand.as_deref(), query.has_category))
        .collect();
    for (defaults, (_, indexes)) in futures::future::join_all(loads).await.into_iter().zip(queries) {
        for index in indexes {
            merge_result(&mut results[*index], defaults.clone(), |consent, defaults| consent.defaults = defaults);
        }
    }
}

/// Adds a lookup's value to `result` through `assign`. The first failed lookup turns `result` into its error.
fn merge_result<T>(
    result: &mut Result<Consent, StoreError>,
    value: Result<T, StoreError>,
    assign: impl FnOnce(&mut Consent, T),
) {
    match (result.as_mut(), value) {
        (Ok(consent), Ok(value)) => assign(consent, value),
        (Ok(_), Err(error)) => *result = Err(error),
        (Err(_), _) => {}
    }
}
