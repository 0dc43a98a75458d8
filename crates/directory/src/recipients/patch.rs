//! Merge patches of profiles (RFC 7396). For each field the latest write wins, in whatever order writes arrive. Between
//! two writes that have a `sequence`, the one with the higher is the later.

use std::collections::BTreeMap;
use std::fmt;

use belfry_core::person::Identity;
use belfry_core::ports::recipients::{MAX_ATTRIBUTES, Profile, Recipient};
use belfry_domain::UnixMs;
use belfry_request::address;
use belfry_request::json::Node;
use belfry_request::object::{RequestObject as _, members_with_nulls};
use belfry_request::recipient::ProfileRequest;
use serde::{Deserialize, Serialize};

pub(super) const ALL_FIELDS: &str = Profile::ALL_FIELDS;
/// In [`Profile::written_at`], the last removal of an attribute. Removed attributes keep no entries of their own.
/// In [`Profile::sequences`], the last removal of all attributes, or of one that no longer has an entry.
const ATTRIBUTES: &str = "attributes";
const ATTRIBUTE_PREFIX: &str = "attributes/";
/// In [`Profile::sequences`], the highest sequence of a deleted profile with the same id.
pub(super) const DELETED: &str = "deleted";
const SEQUENCE: &str = "sequence";

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProfilePatch {
    /// Valid values by field, such as `email` or `attributes/plan`. `None` removes the field.
    #[serde(flatten)]
    fields: BTreeMap<String, Option<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sequence: Option<i64>,
    /// Set only by an import, whose patches are not stored.
    #[serde(skip)]
    pub(super) is_first_name_only: bool,
}

impl fmt::Debug for ProfilePatch {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_set().entries(self.fields.keys()).finish()
    }
}

impl ProfilePatch {
    pub(super) fn from_valid(node: &Node<'_>) -> Self {
        // An attribute's number or boolean is stored as it was written.
        let text = |value: &Node<'_>| (!value.is_null()).then(|| value.text().unwrap_or(value.raw).to_owned());
        let mut fields = BTreeMap::new();
        for (name, value) in members_with_nulls(node) {
            if name == ATTRIBUTES && !value.is_null() {
                let attributes = members_with_nulls(value).iter();
                fields.extend(attributes.map(|(name, value)| (format!("{ATTRIBUTE_PREFIX}{name}"), text(value))));
            } else if !matches!(name.as_ref(), "id" | "devices" | "preferences" | "first_name_only" | SEQUENCE) {
                fields.insert(name.to_string(), text(value));
            }
        }
        let sequence = node.member(SEQUENCE).and_then(|sequence| sequence.raw.parse().ok());
        Self { fields, sequence, is_first_name_only: false }
    }

    pub fn removing<'a>(fields: impl IntoIterator<Item = &'a str>) -> Self {
        Self { fields: fields.into_iter().map(|field| (field.to_owned(), None)).collect(), ..Self::default() }
    }

    /// Returns the patch that also removes every field that this one omits.
    pub(super) fn as_replacement(&self) -> Self {
        let mut replacement = Self::removing(ProfileRequest::field_names().iter().copied());
        replacement.fields.remove(SEQUENCE);
        replacement.fields.extend(self.fields.clone());
        Self { sequence: self.sequence, ..replacement }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.fields.is_empty()
    }

    pub(super) fn email(&self) -> Option<&str> {
        self.fields.get("email")?.as_deref()
    }

    pub(super) fn touches_identity(&self) -> bool {
        self.fields.contains_key("name") || self.fields.contains_key("avatar_url")
    }

    #[must_use]
    pub fn phone(&self) -> Option<&str> {
        self.fields.get("phone")?.as_deref()
    }

    pub fn forget_phone(&mut self) {
        self.fields.remove("phone");
    }

    /// Returns the name, or else the one in the email address.
    #[must_use]
    pub fn name(&self) -> Option<String> {
        let in_email = || address::parse_stored_mailbox(self.email()?).ok()?.name;
        self.fields.get("name").cloned().flatten().or_else(in_email)
    }

    /// Whether it says more of a guest than their id does.
    pub(super) fn describes_guest(&self) -> bool {
        self.fields.len() > 1 || self.name().is_some()
    }

    /// Whether this trigger's guest is another person than the stored one, who has the same email address.
    pub(super) fn names_other_guest(&self, profile: &Profile, identity: &Identity) -> bool {
        let stored_name = identity.name.as_ref().or_else(|| profile.email.as_ref()?.name.as_ref());
        self.email().is_some() && profile.email.is_some() && self.name().is_some_and(|name| Some(&name) != stored_name)
    }

    /// Turns the stored guest into the one that this patch describes. The stored one fills in the rest only if the name
    /// is absent or the same.
    pub fn describe_guest(&self, guest: &mut Recipient, identity: &mut Identity) {
        if self.names_other_guest(&guest.profile, identity) {
            *guest = Recipient::default();
            *identity = Identity::default();
        }
        guest.profile.sequences.clear();
        self.apply_after(&BTreeMap::new(), &mut guest.profile, identity, UnixMs(0));
    }

    /// Adds a later patch of the same profile, with the same sequence.
    pub(super) fn extend(&mut self, later: Self) {
        if later.fields.contains_key(ATTRIBUTES) {
            self.fields.retain(|field, _| !field.starts_with(ATTRIBUTE_PREFIX));
        }
        if later.fields.contains_key("name") {
            self.is_first_name_only = later.is_first_name_only;
        }
        self.fields.extend(later.fields);
    }

    /// Leaves out the name if `stored_name` is that name followed by more words.
    pub(super) fn yield_to_full_name(&mut self, stored_name: &str) {
        let Some(Some(name)) = self.fields.get("name") else { return };
        if stored_name.to_lowercase().starts_with(&format!("{} ", name.to_lowercase())) {
            self.fields.remove("name");
        }
    }

    /// Leaves out the fields that were written after `at`, whatever the sequences say.
    pub(super) fn yield_to_writes_after(&mut self, profile: &Profile, at: UnixMs) {
        if self.sequence.is_some() {
            self.fields.retain(|field, _| latest_of(&profile.written_at, field) <= Some(at));
        }
    }

    /// Whether the patch is no newer than a profile that was deleted. A repeat of its last write is not.
    pub(super) fn precedes_deletion(&self, profile: &Profile) -> bool {
        self.sequence.is_some() && self.sequence <= deleted_sequence(profile)
    }

    /// Changes the fields that were last written before `at`, or with a lower sequence.
    pub fn apply(&self, profile: &mut Profile, identity: &mut Identity, at: UnixMs) {
        self.apply_after(&profile.written_at.clone(), profile, identity, at);
    }

    /// Like [`Self::apply`], for one of several patches that share `at`. `written_at` is from before the first.
    pub(super) fn apply_after(
        &self,
        written_at: &BTreeMap<String, UnixMs>,
        profile: &mut Profile,
        identity: &mut Identity,
        at: UnixMs,
    ) {
        if self.precedes_deletion(profile) {
            return;
        }
        let sequences = profile.sequences.clone();
        let is_outdated = |field: &str| match self.sequence.zip(latest_of(&sequences, field)) {
            Some((own, stored)) if own != stored => own < stored,
            _ => latest_of(written_at, field) >= Some(at),
        };
        for (field, value) in &self.fields {
            if let Some(own) = self.sequence.filter(|own| Some(*own) > latest_of(&sequences, field)) {
                profile.sequences.insert(field.clone(), own);
            }
            if is_outdated(field) {
                continue;
            }
            let attribute = field.strip_prefix(ATTRIBUTE_PREFIX);
            let written_field = if attribute.is_some() && value.is_none() { ATTRIBUTES } else { field };
            let time = profile.written_at.entry(written_field.to_owned()).or_insert(at);
            *time = at.max(*time);
            match (field.as_str(), attribute, value.clone()) {
                (_, Some(name), Some(value)) => drop(profile.attributes.insert(name.to_owned(), value)),
                (_, Some(name), None) => drop(profile.attributes.remove(name)),
                (ATTRIBUTES, ..) => {
                    profile.attributes.retain(|name, _| is_outdated(&format!("{ATTRIBUTE_PREFIX}{name}")))
                }
                ("name", _, value) => identity.name = value,
                ("avatar_url", _, value) => identity.avatar_url = value,
                ("email", _, value) => profile.email = value.and_then(|text| address::parse_stored_mailbox(&text).ok()),
                ("phone", _, value) => profile.phone = value.and_then(|text| address::parse_phone(&text).ok()),
                ("locale", _, value) => profile.locale = value,
                ("time_zone", _, value) => profile.time_zone = value,
                _ => {}
            }
        }
        profile.written_at.retain(|field, _| {
            field.strip_prefix(ATTRIBUTE_PREFIX).is_none_or(|name| profile.attributes.contains_key(name))
        });
        limit_attribute_sequences(profile);
    }
}

/// Returns the highest sequence of a deleted profile with the same id.
#[must_use]
pub fn deleted_sequence(profile: &Profile) -> Option<i64> {
    profile.sequences.get(DELETED).copied()
}

/// Returns the highest entry that covers a field.
fn latest_of<T: Copy + Ord>(entries: &BTreeMap<String, T>, field: &str) -> Option<T> {
    let group = field.starts_with(ATTRIBUTE_PREFIX).then_some(ATTRIBUTES);
    [ALL_FIELDS, field].into_iter().chain(group).filter_map(|key| entries.get(key).copied()).max()
}

/// Keeps the entries of at most [`MAX_ATTRIBUTES`] removed attributes. The older ones count as a removal of all.
fn limit_attribute_sequences(Profile { sequences, attributes, .. }: &mut Profile) {
    let is_removed =
        |field: &str| field.strip_prefix(ATTRIBUTE_PREFIX).is_some_and(|name| !attributes.contains_key(name));
    let mut removed = Vec::from_iter(sequences.iter().filter(|(field, _)| is_removed(field)).map(|(_, own)| *own));
    removed.sort_unstable();
    if let Some(covered) = removed.into_iter().nth_back(MAX_ATTRIBUTES).max(sequences.get(ATTRIBUTES).copied()) {
        sequences.retain(|field, own| *own > covered || !field.starts_with(ATTRIBUTE_PREFIX));
        sequences.insert(ATTRIBUTES.to_owned(), covered);
    }
}
