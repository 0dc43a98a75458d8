//! Suppressions set by operators and callers. Addresses are validated as in a notification request, and stored under
//! the same hash that deliveries to them use.

use std::sync::Arc;

use belfry_core::brand::DEFAULT_BRAND;
use belfry_core::crypto::links::LinkedAddress;
use belfry_core::crypto::suppression_tokens::SuppressionTokens;
use belfry_core::destination::DestinationMap;
use belfry_core::message::Address;
use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::suppressions::{
    self, Addressee, MAX_ENTRIES_PER_ADDRESS, OnConflict, SuppressionEntry, SuppressionEntryPage, SuppressionId,
    SuppressionLookupResult, SuppressionStore, shared_stop_owner, stop_exception, supports_suppression,
};
use belfry_core::store_rules::suppressions::people_of_both;
use belfry_domain::channel::AddressKind;
use belfry_domain::suppression::SuppressionKind;
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::Node;
use belfry_request::object::{RequestObject as _, request};
use belfry_request::rules::{Reader, Rule};
use belfry_request::{address, closed_set, closed_sets, rules};

use crate::categories::Catalog;
use crate::recipients::Upserted;

/// Maximum length of a note, in characters.
pub const MAX_NOTE_CHARS: usize = 255;
/// The kinds that can be set through the API; the others come only from providers.
pub const SETTABLE_KINDS: &[SuppressionKind] =
    &[SuppressionKind::Manual, SuppressionKind::HardBounce, SuppressionKind::Complaint, SuppressionKind::Unsubscribe];
const INVALID_KIND_MESSAGE: &str = "must be manual, hard_bounce, complaint or unsubscribe";
const INVALID_TOKEN_MESSAGE: &str =
    "is damaged, or was exported by another tenant, installation or version; import the full address instead";

request! {
    /// Blocks all messages, or those of one category, to an address.
    pub struct SuppressionRequest as NewSuppression {
        pub channel: Option<ChannelKind> = suppressed_channel(),
        /// An email address without a display name, a phone number in E.164 format, a webhook address, or a chat
        /// identifier.
        pub address: Option<String> = text(2048).required().example("ann@example.com"),
        /// Defaults to `manual`. `manual` and `hard_bounce` block every class; `complaint` and `unsubscribe` block all
        /// except the classes that cannot be turned off.
        pub kind: Option<SuppressionKind> = text(32)
            .parse(one_of(SETTABLE_KINDS, SuppressionKind::name, INVALID_KIND_MESSAGE))
            .doc_as::<SuppressionAsked>(),
        /// Blocks only this category, or this class and its categories. Not allowed with `hard_bounce`.
        pub category: Option<String> = text(64).example("marketing"),
        /// Blocks only the messages of this workspace. Allowed with `unsubscribe` and `manual`.
        pub brand: Option<String> = brand_id(),
        /// When the suppression expires.
        pub until: Option<UnixMs> = timestamp(),
        /// A free-text note.
        pub note: Option<String> = text(MAX_NOTE_CHARS),
        /// If true, an existing suppression that lasts longer stays unchanged, so that requests may arrive in any order.
        pub keep_longer: Option<bool> = boolean(),
        /// Restores a listed suppression as it was, but never weakens a stored one. `address` may then be masked, and the
        /// other fields have no effect.
        pub restore_token: Option<String> = text(65_536),
    }

    /// The address to look up.
    pub struct SuppressionQuery {
        pub channel: Option<ChannelKind> = suppressed_channel(),
        pub address: Option<String> = text(2048).required().example("ann@example.com"),
    }
}

/// An address on a channel.
#[derive(Debug)]
pub struct ChannelAddress {
    pub channel: ChannelKind,
    pub address: Address,
}

/// A validated request for a suppression.
#[derive(Debug)]
pub struct NewSuppression {
    pub target: ChannelAddress,
    pub kind: SuppressionKind,
    pub category: Option<String>,
    pub brand: Option<String>,
    pub until: Option<UnixMs>,
    pub note: Option<String>,
    pub on_conflict: OnConflict,
}

/// What a valid request asks to store.
#[derive(Debug)]
pub enum SuppressionWrite {
    New(NewSuppression),
    Restore(SuppressionEntry),
}

/// Service for managing and looking up suppressions manually.
pub struct SuppressionService {
    pub(crate) platform: Arc<Platform>,
    pub store: Arc<dyn SuppressionStore>,
}

impl SuppressionService {
    /// Parses a request for a suppression.
    ///
    /// # Errors
    /// Every invalid field.
    pub fn parse(
        &self,
        owner: &Owner,
        node: &Node<'_>,
        catalog: &Catalog,
    ) -> Result<SuppressionWrite, Vec<FieldProblem>> {
        SuppressionRequest::parse_with(node, |request, problems| {
            let Some(token) = &request.restore_token else {
                return validate_new(request, catalog, self.platform.clock.now(), problems).map(SuppressionWrite::New);
            };
            let entry = self.tokens(owner).open(token);
            if entry.is_none() {
                problems.add("/restore_token", INVALID_TOKEN_MESSAGE);
            }
            entry.map(SuppressionWrite::Restore)
        })
    }

    #[must_use]
    pub fn tokens(&self, owner: &Owner) -> SuppressionTokens {
        SuppressionTokens::new(&self.platform.secret, &owner.tenant)
    }

    /// Stores an exported entry, as [`restore_entry`] does.
    ///
    /// # Errors
    /// As [`Self::put`].
    pub async fn restore(
        &self,
        owner: &Owner,
        entry: SuppressionEntry,
    ) -> Result<Option<Upserted<SuppressionEntry>>, StoreError> {
        restore_entry(&*self.store, owner, entry, self.platform.clock.now()).await
    }

    /// Stores a suppression set by `actor`. Returns `None` if the address already has the maximum number.
    ///
    /// # Errors
    /// [`StoreError`]: this and every other method here is safe to retry.
    pub async fn put(
        &self,
        owner: &Owner,
        actor: &str,
        new_suppression: NewSuppression,
    ) -> Result<Option<Upserted<SuppressionEntry>>, StoreError> {
        let NewSuppression { target, kind, category, brand, until, note, on_conflict } = new_suppression;
        let address = LinkedAddress {
            channel: target.channel,
            hash: address::hash(&self.platform.secret, target.channel, &target.address.0),
            mask: address::mask(target.channel, &target.address),
        };
        let entry = SuppressionEntry::new(address, kind, actor.to_owned(), self.platform.clock.now());
        let entry = SuppressionEntry { category, brand, until, note, ..entry };
        let id = entry.id(owner);
        let existing_entries = self.find(entry.addressee(owner)).await?;
        let is_new =
            !existing_entries.iter().any(|existing| existing.id(owner) == id && !existing.is_expired(entry.since));
        Ok(match write_or_widen(&*self.store, owner, entry, on_conflict).await? {
            suppressions::PutSuppressionResult::Stored(stored) => Some(Upserted { value: *stored, is_new }),
            suppressions::PutSuppressionResult::TooMany => None,
        })
    }

    async fn find(&self, addressee: Addressee) -> SuppressionLookupResult {
        self.store.find_suppressions(vec![addressee]).await.pop().unwrap_or_else(|| Ok(Vec::new()))
    }

    /// Returns the suppressions in effect for an address under any of its spellings, oldest first.
    ///
    /// # Errors
    /// As [`Self::put`].
    pub async fn active_for_address(
        &self,
        owner: &Owner,
        target: &ChannelAddress,
    ) -> Result<Vec<SuppressionEntry>, StoreError> {
        let hashes = address::all_hashes(&self.platform.secret, target.channel, &target.address.0);
        let to_addressee = |address_hash| Addressee { owner: owner.clone(), channel: target.channel, address_hash };
        let addressees: Vec<Addressee> = hashes.into_iter().map(to_addressee).collect();
        let mut active_entries = Vec::new();
        for entries in self.store.find_suppressions(addressees).await {
            active_entries.extend(entries?);
        }
        let now = self.platform.clock.now();
        active_entries.retain(|entry| !entry.is_expired(now));
        active_entries.sort_by_key(|entry| (entry.since, entry.id(owner)));
        Ok(active_entries)
    }

    /// Returns for each destination whether its platform has reported it as deleted.
    ///
    /// # Errors
    /// As [`Self::put`].
    pub async fn are_gone(&self, owner: &Owner, destinations: &DestinationMap) -> Result<Vec<bool>, StoreError> {
        let addressees = Vec::from_iter(destinations.values().map(|destination| Addressee {
            owner: owner.clone(),
            channel: destination.channel,
            address_hash: destination.hash.clone(),
        }));
        let now = self.platform.clock.now();
        let is_gone = |entry: &SuppressionEntry| entry.kind == SuppressionKind::HardBounce && !entry.is_expired(now);
        let lookups = if addressees.is_empty() { Vec::new() } else { self.store.find_suppressions(addressees).await };
        lookups.into_iter().map(|entries| Ok(entries?.iter().any(is_gone))).collect()
    }

    /// Removes a suppression. A STOP that only Belfry enforces still holds, until the person replies START.
    ///
    /// # Errors
    /// As [`Self::put`].
    pub async fn lift(&self, owner: &Owner, id: SuppressionId) -> Result<(), StoreError> {
        // An entry that cannot be read is removed too.
        if let Some(entry) = self.get(owner, id).await.or_else(absent_if_unreadable)?
            && entry.sender.as_ref().is_some_and(|sender| !(self.platform.policy)().enforces_stop(sender))
            && let Some(shared) = self.get(&shared_stop_owner(), entry.id(&shared_stop_owner())).await?
        {
            let exception = stop_exception(owner);
            update_entry(&*self.store, &shared_stop_owner(), shared, |stop| stop.add_exception(&exception)).await?;
        }
        self.store.remove_suppression(owner, id).await
    }

    /// # Errors
    /// As [`Self::put`].
    pub async fn get(&self, owner: &Owner, id: SuppressionId) -> Result<Option<SuppressionEntry>, StoreError> {
        get_entry(&*self.store, owner, id).await
    }

    /// # Errors
    /// As [`Self::put`].
    pub async fn list(
        &self,
        owner: &Owner,
        after: Option<&str>,
        limit: u16,
    ) -> Result<SuppressionEntryPage, StoreError> {
        self.store.list_suppressions(owner, after, limit).await
    }
}

fn absent_if_unreadable<T>(error: StoreError) -> Result<Option<T>, StoreError> {
    if matches!(error, StoreError::Unavailable(_)) { Err(error) } else { Ok(None) }
}

async fn get_entry(
    store: &dyn SuppressionStore,
    owner: &Owner,
    id: SuppressionId,
) -> Result<Option<SuppressionEntry>, StoreError> {
    let entries = store.find_suppressions_by_key(vec![id.address_key]).await.pop().transpose()?;
    Ok(entries.into_iter().flatten().find(|entry| entry.id(owner) == id))
}

/// Stores an entry without weakening a stored one: the later end and only the exceptions of both apply. Returns `None`
/// if the address is full.
pub(crate) async fn restore_entry(
    store: &dyn SuppressionStore,
    owner: &Owner,
    mut entry: SuppressionEntry,
    now: UnixMs,
) -> Result<Option<Upserted<SuppressionEntry>>, StoreError> {
    let end = |entry: &SuppressionEntry| entry.until.unwrap_or(UnixMs(i64::MAX));
    let existing = get_entry(store, owner, entry.id(owner)).await?;
    let is_new = existing.is_none();
    if let Some(mut existing) = existing {
        if end(&existing) >= end(&entry) {
            let narrow = |stored: &mut SuppressionEntry| {
                if !entry.is_expired(now) {
                    stored.except.retain(|exception| entry.except.contains(exception));
                    stored.people = people_of_both(stored, &entry);
                }
            };
            update_entry(store, owner, existing.clone(), narrow).await?;
            narrow(&mut existing);
            return Ok(Some(Upserted { value: existing, is_new }));
        }
        entry.except.retain(|exception| existing.is_expired(now) || existing.except.contains(exception));
    }
    Ok(match store.write_suppression(owner, &entry, OnConflict::KeepLonger).await? {
        suppressions::PutSuppressionResult::Stored(stored) => Some(Upserted { value: *stored, is_new }),
        suppressions::PutSuppressionResult::TooMany => None,
    })
}

/// Stores an entry. An unsubscribe is never refused: if its address is full, it is widened to its workspace, and then
/// to everything.
pub(crate) async fn write_or_widen(
    store: &dyn SuppressionStore,
    owner: &Owner,
    mut entry: SuppressionEntry,
    mut on_conflict: OnConflict,
) -> Result<suppressions::PutSuppressionResult, StoreError> {
    loop {
        let mut result = store.write_suppression(owner, &entry, on_conflict).await?;
        // A longer unsubscribe that was kept loses its exceptions, because the new one has none.
        if let suppressions::PutSuppressionResult::Stored(stored) = &mut result
            && !stored.except.is_empty()
        {
            update_entry(store, owner, (**stored).clone(), |entry| entry.except.clear()).await?;
            stored.except.clear();
        }
        let must_widen =
            result == suppressions::PutSuppressionResult::TooMany && entry.kind == SuppressionKind::Unsubscribe;
        if !must_widen || entry.category.take().or_else(|| entry.brand.take()).is_none() {
            return Ok(result);
        }
        on_conflict = OnConflict::KeepLonger;
    }
}

/// Changes a stored entry without overwriting a concurrent write. An entry that was removed stays removed. `change`
/// must be idempotent.
pub async fn update_entry(
    store: &dyn SuppressionStore,
    owner: &Owner,
    mut entry: SuppressionEntry,
    change: impl Fn(&mut SuppressionEntry) + Send,
) -> Result<(), StoreError> {
    const MAX_ATTEMPTS: usize = 16;
    let id = entry.id(owner);
    for _ in 0..MAX_ATTEMPTS {
        let mut updated = entry.clone();
        change(&mut updated);
        if store.swap_suppression(owner, &entry, &updated).await? {
            return Ok(());
        }
        let Some(current) = get_entry(store, owner, id).await? else { return Ok(()) };
        entry = current;
    }
    Err(StoreError::Unavailable("too many concurrent updates to this suppression".into()))
}

/// Error message for when an address has the maximum number of suppressions.
#[must_use]
pub fn limit_reached_message() -> String {
    format!(
        "This address already has {MAX_ENTRIES_PER_ADDRESS} active suppressions. Remove some, or suppress all \
         categories."
    )
}

/// Parses the channel and address of a lookup request.
///
/// # Errors
/// Every invalid field.
pub fn parse_lookup_request(node: &Node<'_>) -> Result<ChannelAddress, Vec<FieldProblem>> {
    SuppressionQuery::parse_with(node, |query, problems| validate_address(query.channel, query.address?, problems))
}

fn validate_new(
    request: SuppressionRequest,
    catalog: &Catalog,
    now: UnixMs,
    problems: &mut Problems,
) -> Option<NewSuppression> {
    let SuppressionRequest { channel, address, kind, category, brand, until, note, keep_longer, .. } = request;
    let kind = kind.unwrap_or(SuppressionKind::Manual);
    if let Some(detail) = category.as_deref().and_then(|name| category_error(name, kind, until, catalog)) {
        problems.add("/category", detail);
    }
    let brand = brand.filter(|id| id != DEFAULT_BRAND);
    if brand.is_some() && !matches!(kind, SuppressionKind::Unsubscribe | SuppressionKind::Manual) {
        problems.add("/brand", format!("is not allowed with {kind}, which applies in every workspace"));
    }
    if until.is_some_and(|until| until <= now) {
        problems.add("/until", "must be in the future");
    }
    let on_conflict = if keep_longer == Some(true) { OnConflict::KeepLonger } else { OnConflict::Replace };
    let target = validate_address(channel, address?, problems)?;
    Some(NewSuppression { target, kind, category, brand, until, note, on_conflict })
}

fn suppressed_channel<'a>() -> Rule<impl Reader<'a, ChannelKind>> {
    rules::text(16).required().doc_as::<closed_sets::SuppressedChannel>().parse(|name| {
        let hint = match name.parse() {
            Ok(channel) if supports_suppression(channel) => return Ok(channel),
            Ok(ChannelKind::Inbox) => "; the inbox has no addresses",
            Ok(_) => "; for push, remove the device instead",
            Err(_) => "",
        };
        Err(format!("must be {}{hint}", ChannelKind::list_names(supports_suppression, "or")))
    })
}

fn validate_address(channel: Option<ChannelKind>, text: String, problems: &mut Problems) -> Option<ChannelAddress> {
    problems.check("/address", address::check_unmasked(&text))?;
    if channel == Some(ChannelKind::Email) && text.starts_with("*@") {
        problems.add("/address", "must be a single full address; patterns such as *@example.com are not supported");
        return None;
    }
    let address = match channel?.spec().address {
        AddressKind::Email => address::parse_email(&text),
        AddressKind::Phone => address::parse_phone(&text),
        AddressKind::Webhook => address::parse_webhook_url(&text),
        _ => Ok(Address(text)),
    };
    Some(ChannelAddress { channel: channel?, address: problems.check("/address", address)? })
}

/// Rejects a category that would have no effect, so that nobody wrongly believes they have turned something off.
fn category_error(name: &str, kind: SuppressionKind, until: Option<UnixMs>, catalog: &Catalog) -> Option<String> {
    match catalog.class_of(name) {
        Err(detail) => Some(detail),
        // The rest after soft bounces has both, and must survive an export and import.
        Ok(class) if kind == SuppressionKind::HardBounce && (until.is_none() || catalog.is_required(class)) => {
            Some("is not allowed with hard_bounce, which applies to every category".into())
        }
        Ok(class) if catalog.is_required(class) && !kind.blocks_required() => {
            Some("is a required class; only a manual suppression can block it".into())
        }
        Ok(_) => None,
    }
}

closed_set!(
    /// The suppression kinds that can be set through the API.
    SuppressionAsked = closed_sets::variant_names(SETTABLE_KINDS, SuppressionKind::name)
);
