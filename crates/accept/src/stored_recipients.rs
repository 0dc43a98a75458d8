//! Loads the stored recipients that a request refers to. This happens before validation. A duplicate
//! request is recognised even if its recipient has changed since.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use belfry_core::message::{Address, Mailbox};
use belfry_core::person::{Identity, Person};
use belfry_core::ports::StoreError;
use belfry_core::ports::recipients::{Profile, Recipient};
use belfry_directory::recipients::patch::ProfilePatch;
use belfry_domain::device::{DeviceStatus, SkippedDevice};
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::recipient::ParsedRecipient;
use belfry_request::{address, phone};
use belfry_templates::inputs::{Destinations, FrozenDevice};

use super::brands::LoadedBrands;
use super::destinations::{AsOf, LazyDestinations};
use super::loader::ReferenceLoader;
use super::push_types::TokenSelection;
use super::templates::LoadedTemplates;

/// The caller, and the stored recipients, brands and templates that the request refers to.
#[derive(Clone, Copy)]
pub struct RequestContext<'a> {
    pub caller: &'a Caller,
    pub recipients: &'a StoredRecipients,
    pub brands: &'a LoadedBrands,
    pub templates: &'a LoadedTemplates,
}

/// Stored recipients by id. Ids that are not stored are absent.
#[derive(Default)]
pub struct StoredRecipients {
    by_id: BTreeMap<String, (Recipient, Person)>,
    pub(super) destinations: Option<Arc<LazyDestinations>>,
    pub(super) destinations_as_of: Option<AsOf>,
    /// The ids that were deleted after they were chosen. Set only by [`ReferenceLoader::load_chosen_recipients`].
    deleted: BTreeSet<String>,
    /// Whether they were read from a Redis that may have lost their latest changes.
    may_be_outdated: bool,
}

impl ReferenceLoader {
    /// Loads the stored recipients with these ids.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn load_stored_recipients(
        &self,
        caller: &Caller,
        ids: BTreeSet<String>,
    ) -> Result<StoredRecipients, StoreError> {
        let (owner, ids) = (caller.owner(), Vec::from_iter(ids));
        let mut recipients = BTreeMap::new();
        let read = self.loss_gate.begin_read();
        for (stored, id) in self.recipients.read_recipients(&owner, &ids).await?.into_iter().zip(&ids) {
            let Some(stored) = stored else { continue };
            let person = Person::new(id, self.vault.readable_identity(&owner, id, &stored.profile));
            recipients.insert(id.clone(), (stored, person));
        }
        let destinations = Some(Arc::new(LazyDestinations::new(self.vault.clone(), owner, ids)));
        Ok(StoredRecipients {
            by_id: recipients,
            destinations,
            destinations_as_of: None,
            deleted: BTreeSet::new(),
            may_be_outdated: read.verify().is_err(),
        })
    }

    /// Like [`Self::load_stored_recipients`], for ids that were chosen at `chosen_at`, and may have been deleted since.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn load_chosen_recipients(
        &self,
        caller: &Caller,
        ids: BTreeSet<String>,
        chosen_at: UnixMs,
    ) -> Result<StoredRecipients, StoreError> {
        let deleted = self.recipients.find_deleted_since(&caller.owner(), &ids, chosen_at).await?;
        Ok(StoredRecipients { deleted, ..self.load_stored_recipients(caller, ids).await? })
    }
}

impl StoredRecipients {
    /// Creates a set with a single recipient that need not be stored, such as a sample for validation.
    #[must_use]
    pub fn with_recipient(id: &str, recipient: Recipient) -> Self {
        Self { by_id: [(id.to_owned(), (recipient, Person::default()))].into(), ..Self::default() }
    }

    /// Returns a set with only this recipient, as `change` leaves them.
    fn with_change(&self, id: &str, change: impl FnOnce(&mut Recipient, &mut Person)) -> Self {
        let mut stored = self.by_id.get(id).cloned();
        if let Some((recipient, person)) = &mut stored {
            change(recipient, person);
        }
        Self {
            by_id: BTreeMap::from_iter(stored.map(|stored| (id.to_owned(), stored))),
            destinations: self.destinations.clone(),
            deleted: BTreeSet::new(),
            ..*self
        }
    }

    /// Returns a set with only this guest, as a trigger describes them.
    #[must_use]
    pub fn with_guest(&self, id: &str, patch: &ProfilePatch) -> Self {
        self.with_change(id, |guest, person| {
            let mut identity = Identity { name: person.name.take(), avatar_url: person.avatar_url.take() };
            patch.describe_guest(guest, &mut identity);
            *person = Person::new(id, identity);
        })
    }

    /// Returns a set with only this recipient, without the addresses that they got after `at`, and
    /// whether they have any such.
    #[must_use]
    pub fn as_of(&self, id: &str, at: UnixMs) -> (Self, bool) {
        let (mut has_later_address, mut was_known) = (false, false);
        let earlier = self.with_change(id, |recipient, _| {
            was_known = recipient.was_known_at(at);
            has_later_address = recipient.remove_addresses_added_after(at) | recipient.remove_devices_added_after(at);
        });
        (Self { destinations_as_of: Some(AsOf { at, was_known }), ..earlier }, has_later_address)
    }

    /// Whether a recipient was deleted after being chosen. `read_id` is called only if somebody was.
    pub fn has_deleted(&self, read_id: impl FnOnce() -> Option<String>) -> bool {
        !self.deleted.is_empty() && read_id().is_some_and(|id| self.deleted.contains(&id))
    }

    /// Whether a profile or a device is stored.
    #[must_use]
    pub fn contains(&self, recipient: &str) -> bool {
        self.by_id.contains_key(recipient)
    }

    /// Whether a profile is stored. A recipient can have devices without one.
    #[must_use]
    pub fn has_profile(&self, recipient: &str) -> bool {
        self.by_id.get(recipient).is_some_and(|(stored, _)| stored.profile != Profile::default())
    }

    /// Returns a stored recipient's time zone.
    pub fn recipient_time_zone(&self, recipient: &str) -> Option<&str> {
        self.by_id.get(recipient)?.0.profile.time_zone.as_deref()
    }

    /// Returns a stored recipient's name, or else the one in their email address.
    #[must_use]
    pub fn recipient_name(&self, recipient: &str) -> Option<&str> {
        let (stored, person) = self.by_id.get(recipient)?;
        person.name.as_deref().or_else(|| stored.profile.email.as_ref()?.name.as_deref())
    }

    /// Returns a stored recipient as templates see them.
    #[must_use]
    pub fn person(&self, id: &str) -> Option<Person> {
        let (stored, person) = self.by_id.get(id)?;
        Some(Person { attributes: stored.profile.attributes.clone(), ..person.clone() })
    }

    /// If the request's recipient may have an outdated profile, returns the channels that need nothing from it.
    pub(super) fn channels_safe_from_loss(&self, to: &Destinations) -> Option<Vec<ChannelKind>> {
        (self.may_be_outdated && to.recipient.is_some())
            .then(|| ChannelKind::matching(|channel| to.has_address(channel)).collect())
    }

    /// Fills in the fields that the request omits from the stored recipient; values in the request take precedence.
    /// Returns the stored devices that were left out because nothing may be sent to them.
    pub(super) fn fill_from_profile(
        &self,
        parsed: &mut ParsedRecipient,
        tokens: &mut TokenSelection,
    ) -> Vec<SkippedDevice> {
        let Some((stored_recipient, person)) = parsed.to.recipient.as_ref().and_then(|id| self.by_id.get(id)) else {
            return Vec::new();
        };
        let Recipient { profile, devices } = stored_recipient;
        let to = &mut parsed.to;
        let requested_name = to.email.as_mut().and_then(|mailbox| mailbox.name.take());
        to.email = to.email.take().or_else(|| profile_email(profile).cloned());
        if let Some(mailbox) = &mut to.email {
            mailbox.name = requested_name.or_else(|| person.name.clone()).or_else(|| mailbox.name.take());
        }
        to.phone = to.phone.take().or_else(|| profile_phone(profile));
        parsed.locale = parsed.locale.take().or_else(|| profile.locale.clone());
        parsed.time_zone = parsed.time_zone.take().or_else(|| profile.time_zone.clone());
        if !to.devices.is_empty() {
            return Vec::new();
        }
        let mut devices = Vec::from_iter(devices);
        devices.retain(|device| to.selects_device(device.app.as_deref(), device.activity.as_deref()));
        tokens.retain(&mut devices, |device| (device.kind, device.push_type));
        let live_devices = devices.iter().copied().filter(|device| device.status == DeviceStatus::Live);
        to.devices = live_devices.map(to_input_device).collect();
        devices
            .iter()
            .filter_map(|stored_device| {
                SkippedDevice::from_status(&stored_device.id, stored_device.kind, stored_device.status)
            })
            .collect()
    }
}

/// An earlier release may have stored a masked address, which counts as none.
#[must_use]
pub fn profile_email(profile: &Profile) -> Option<&Mailbox> {
    profile.email.as_ref().filter(|mailbox| !address::is_masked(&mailbox.email.0))
}

/// A profile from an earlier release holds the number as it was written.
#[must_use]
pub fn profile_phone(profile: &Profile) -> Option<Address> {
    profile.phone.as_ref().map(|number| Address(phone::normalize(&number.0).into_owned()))
}

/// Returns the channels for which the request names a recipient but no address.
pub(super) fn channels_left_to_profile(to: &Destinations) -> Vec<ChannelKind> {
    if to.recipient.is_none() {
        return Vec::new();
    }
    ChannelKind::matching(|channel| channel.has_profile_address() && !to.has_address(channel)).collect()
}

fn to_input_device(stored: &belfry_core::ports::recipients::Device) -> FrozenDevice {
    FrozenDevice {
        kind: stored.kind,
        token: stored.token.token.clone(),
        app: stored.app.clone(),
        environment: stored.environment.clone(),
        activity: stored.activity.clone(),
        push_type: stored.push_type,
        id: Some(stored.id.clone()),
    }
}
