//! Storage for recipients and their devices. A recipient belongs to one tenant and environment. A token belongs to the
//! device that registered it last, because a phone that changes hands must stop showing its previous owner's messages.

use std::collections::BTreeMap;

use async_trait::async_trait;
use belfry_domain::device::{DeviceStatus, TokenRejection};
use belfry_domain::{ChannelKind, DeliveryId, NotificationId, UnixMs};
use serde::{Deserialize, Serialize};

use super::StoreError;
use super::deliveries::Owner;
use crate::message::{Address, Mailbox, PushType};
use crate::policy::{DeviceScope, Route};

/// Maximum devices per recipient. All devices plus the recipient's other addresses must fit one notification, which has
/// at most 50 deliveries.
pub const MAX_DEVICES: usize = 40;
/// Maximum number of previous tokens stored per device. A resend after an unknown outcome must use the same token as
/// the earlier call.
pub const MAX_PREVIOUS_TOKENS: usize = 3;
/// The `registered_at` of an imported device. Its token's age is unknown, so every registration and every rejection
/// counts as later.
pub const IMPORTED_AT: UnixMs = UnixMs(0);
/// Maximum number of dead tokens in one page.
pub const MAX_DEAD_TOKEN_PAGE_SIZE: u16 = 500;
/// How long a dead token stays on the dead token list, in milliseconds.
pub const DEAD_TOKEN_RETENTION_MS: i64 = 30 * 24 * 60 * 60 * 1000;

/// A recipient's data other than devices. Its `Debug` output contains no address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Profile {
    /// The encrypted name and avatar. It must stay the first field; see [`crate::crypto::identities`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email: Option<Mailbox>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phone: Option<Address>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub locale: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// Caller-defined attributes, used to select audiences.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub attributes: BTreeMap<String, String>,
    /// When each field was last written, so that a delayed write cannot replace a newer value. It also has the times of
    /// [`crate::policy::address_ages`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub written_at: BTreeMap<String, UnixMs>,
    /// The highest `sequence` with which each field was set or removed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sequences: BTreeMap<String, i64>,
}

impl Profile {
    #[must_use]
    pub const fn has_address(&self) -> bool {
        self.email.is_some() || self.phone.is_some()
    }

    /// In [`Self::written_at`], the last replacement of the whole profile.
    pub const ALL_FIELDS: &str = "*";

    /// Returns the time zone if it was written after `at`.
    #[must_use]
    pub fn time_zone_since(self, at: UnixMs) -> Option<String> {
        let written_at =
            ["time_zone", Self::ALL_FIELDS].into_iter().filter_map(|field| self.written_at.get(field)).max();
        self.time_zone.filter(|_| written_at > Some(&at))
    }
}

/// A compare-and-swap of one profile. An absent profile equals the default one.
#[derive(Clone, Debug)]
pub struct ProfileSwap {
    pub recipient: String,
    pub expected: Profile,
    pub new: Profile,
}

/// Maximum attributes per recipient.
pub const MAX_ATTRIBUTES: usize = 100;
/// Maximum size of the names and values of a recipient's attributes.
pub const MAX_ATTRIBUTES_BYTES: usize = 32 * 1024;
/// Maximum number of recipients in one page.
pub const MAX_RECIPIENT_PAGE_SIZE: u16 = 128;

/// A page of an owner's recipients, in the store's own order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecipientPage {
    pub recipients: Vec<(String, Profile)>,
    /// Opaque cursor for the next page; `None` on the last page.
    pub next_cursor: Option<String>,
}

/// The term in the address index of every address that is not printable ASCII, since stores cannot normalize those.
/// Any other address is its own term, in lower case.
pub const NON_ASCII_TERM: &str = "?";

/// A page of the recipients that may have an address.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HolderPage {
    /// At most [`MAX_RECIPIENT_PAGE_SIZE`].
    pub recipients: Vec<String>,
    /// Opaque cursor for the next page; `None` on the last page.
    pub next_cursor: Option<String>,
}

/// A device token, or a web-push subscription's JSON text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceToken {
    pub token: Address,
    /// Keyed hash, hex; the same as in a delivery's `address_hash`.
    pub hash: String,
    /// The masked token, for display.
    pub mask: String,
}

/// A device as a caller registers it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewDevice {
    /// The caller's id for the device, unique within the recipient.
    pub id: String,
    /// `apns`, `fcm`, `web_push` or `expo`.
    pub kind: ChannelKind,
    pub app: Option<String>,
    pub environment: Option<String>,
    pub activity: Option<String>,
    pub push_type: Option<PushType>,
    pub is_self_registered: bool,
    pub token: DeviceToken,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    pub id: String,
    pub kind: ChannelKind,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// Set if the token is that of this Live Activity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub activity: Option<String>,
    /// Set if the token is only for pushes of this type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub push_type: Option<PushType>,
    /// Whether it was registered with a recipient token, so that the tenant has not vouched for it.
    #[serde(default, rename = "self_registered", skip_serializing_if = "std::ops::Not::not")]
    pub is_self_registered: bool,
    pub token: DeviceToken,
    /// Time of the latest registration, with this or another token. Never moves backwards.
    pub registered_at: UnixMs,
    /// Time of the first registration, if there has been another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub added_at: Option<UnixMs>,
    #[serde(flatten)]
    pub status: DeviceStatus,
    /// Previous tokens, newest first: at most [`MAX_PREVIOUS_TOKENS`], without duplicates or the current token. Only
    /// tokens of the same kind, app and environment are kept, because others would need different credentials.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "earlier")]
    pub previous_tokens: Vec<DeviceToken>,
}

impl Device {
    #[must_use]
    pub fn scope(&self) -> DeviceScope<'_> {
        DeviceScope { app: self.app.as_deref(), environment: self.environment.as_deref() }
    }

    /// Whether the device has, or recently had, the token with this hash.
    #[must_use]
    pub fn has_token(&self, hash: &str) -> bool {
        std::iter::once(&self.token).chain(&self.previous_tokens).any(|token| token.hash == hash)
    }

    /// Whether the device comes from an import and has not registered since.
    #[must_use]
    pub fn is_imported(&self) -> bool {
        self.registered_at == IMPORTED_AT
    }

    /// Returns the token as it is compared. An APNs token is hexadecimal, so its case means nothing.
    #[must_use]
    pub fn normalized_token(&self) -> String {
        let token = &self.token.token.0;
        if self.kind == ChannelKind::Apns { token.to_ascii_lowercase() } else { token.clone() }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recipient {
    pub profile: Profile,
    /// Ordered by id.
    pub devices: Vec<Device>,
}

/// The result of registering a device.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegisterDeviceResult {
    Stored(Box<Device>),
    /// The recipient already has [`MAX_DEVICES`] other devices, none of them dead.
    TooMany,
}

/// The result of importing a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImportDeviceResult {
    Added,
    /// An earlier import had stored it with another app or push type, or none.
    Updated,
    /// The recipient has a device with this id, or some device has this token.
    Known,
    /// The recipient already has [`MAX_DEVICES`] devices.
    TooMany,
}

/// A stored device that was found by its token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenHolder {
    pub recipient: String,
    pub device: Device,
}

/// Identifies the stored device that a delivery targets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceRef {
    pub recipient: String,
    pub device: String,
}

/// A stored device as it was when a delivery to it was planned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedDevice {
    pub device: DeviceRef,
    pub app: Option<String>,
    pub environment: Option<String>,
    pub activity: Option<String>,
    pub push_type: Option<PushType>,
    /// Whether the request names the app, so that a device without one cannot stand in.
    pub requires_app: bool,
}

/// A provider's rejection of one token, from a stored device or given in a request. `app` and `environment` are those
/// that the device or request names; if one is absent, it matches whatever the device has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadToken {
    pub kind: ChannelKind,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// The recipient's and the device's id, if the token belongs to a stored device.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recipient: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device: Option<String>,
    /// [`DeviceToken::hash`].
    pub hash: String,
    /// Unkeyed hex SHA-256 of the token (of the endpoint, for a subscription), by which callers find it in their own
    /// records.
    pub token_sha256: String,
    #[serde(rename = "fault")]
    pub rejection: TokenRejection,
    /// Since when the token is dead, if the provider reported it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<UnixMs>,
    #[serde(rename = "heard_at")]
    pub reported_at: UnixMs,
    pub notification: NotificationId,
    pub delivery: DeliveryId,
}

/// A page of dead tokens, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeadTokensPage {
    pub tokens: Vec<DeadToken>,
    /// Opaque cursor for the next page; `None` on the last page.
    pub next_cursor: Option<String>,
}

#[async_trait]
pub trait RecipientStore: Send + Sync + 'static {
    /// Replaces the whole profile, leaving devices unchanged. Durable on return.
    async fn put_profile(&self, owner: &Owner, recipient: &str, profile: &Profile) -> Result<(), StoreError>;

    /// Applies each swap whose stored profile is `expected`, and returns, in order, whether it did. Durable on return.
    async fn swap_profiles(&self, owner: &Owner, swaps: Vec<ProfileSwap>) -> Result<Vec<bool>, StoreError>;

    /// Returns the profile and all devices, or `None` if there is neither.
    async fn get_recipient(&self, owner: &Owner, recipient: &str) -> Result<Option<Recipient>, StoreError>;

    /// Like [`Self::get_recipient`] for up to [`MAX_BATCH_ITEMS`](super::deliveries::MAX_BATCH_ITEMS) recipients, in
    /// one round trip. Returns one result each, in order.
    async fn get_recipients(&self, owner: &Owner, recipients: &[String]) -> Result<Vec<Option<Recipient>>, StoreError>;

    /// Call this before storing anything that depends on a read of these recipients, which may have shown a write that
    /// is not durable yet.
    async fn wait_until_recipients_durable(&self, owner: &Owner, recipients: &[&str]) -> Result<(), StoreError>;

    /// Returns up to `limit` (at most [`MAX_RECIPIENT_PAGE_SIZE`]) of an owner's recipients, including those without a
    /// profile. A recipient that exists throughout the iteration appears once. A page may be empty and still have a
    /// next cursor. An unknown cursor starts from the beginning.
    async fn list_recipients(
        &self,
        owner: &Owner,
        after: Option<&str>,
        limit: u16,
    ) -> Result<RecipientPage, StoreError>;

    /// Returns the recipients whose email address or phone number has this term (see [`NON_ASCII_TERM`]), and possibly
    /// others. A page may be empty and still have a next cursor. Another store's cursor starts from the beginning.
    async fn find_by_address(&self, owner: &Owner, term: &str, after: Option<&str>) -> Result<HolderPage, StoreError>;

    /// Returns the first page of [`Self::find_by_address`] for each of up to
    /// [`MAX_BATCH_ITEMS`](super::deliveries::MAX_BATCH_ITEMS) terms, in order, with one call to each shard.
    async fn find_by_addresses(&self, owner: &Owner, terms: &[String]) -> Result<Vec<HolderPage>, StoreError>;

    /// Lets [`Self::find_by_address`] find profiles that a release before 0.4 wrote, if the store needs that. Durable
    /// on return.
    async fn index_addresses(&self, _owner: &Owner, _recipients: &[String]) -> Result<(), StoreError> {
        Ok(())
    }

    /// Deletes the profile, devices and topic subscriptions, and returns whether a profile or device existed. Durable
    /// on return; a retry after an error completes it.
    async fn remove_recipient(&self, owner: &Owner, recipient: &str) -> Result<bool, StoreError>;

    /// Registers a device, making it live under this token whatever its previous status. Any other device of the same
    /// owner (tenant, environment), `kind` and `app` that has the token is removed. The device's previous token, if
    /// different, becomes the newest of its previous tokens. At [`MAX_DEVICES`], a dead device or a Live Activity makes
    /// room. An imported device with the token may stay until [`Self::deduplicate_token`].
    ///
    /// Durable on return. A retry after an error completes the registration; a retry after a success only advances
    /// `registered_at`. Concurrent calls for one token are serialised, and the last one gets the token.
    async fn register_device(
        &self,
        owner: &Owner,
        recipient: &str,
        device: &NewDevice,
        now: UnixMs,
    ) -> Result<RegisterDeviceResult, StoreError>;

    /// Leaves the device's token only with its latest registration for each provider of `routes`, however the
    /// registrations spell the token and the app. It finds at least the devices for which it has been called before.
    ///
    /// If that removes this device, returns the time of the latest registration. Idempotent and durable on return.
    async fn deduplicate_token(
        &self,
        owner: &Owner,
        device_ref: &DeviceRef,
        routes: &[Route],
    ) -> Result<Option<UnixMs>, StoreError>;

    /// Adds each device to its recipient as registered at [`IMPORTED_AT`], and returns the results in order. It never
    /// changes or removes a registered device, even a concurrent one. Durable on return; a retry completes it.
    async fn import_devices(
        &self,
        owner: &Owner,
        devices: Vec<(String, NewDevice)>,
        routes: &BTreeMap<ChannelKind, Vec<Route>>,
    ) -> Result<Vec<ImportDeviceResult>, StoreError>;

    /// Returns other recipients' devices that have this device's kind and normalised token.
    async fn other_token_holders(
        &self,
        owner: &Owner,
        recipient: &str,
        device: &NewDevice,
    ) -> Result<Vec<TokenHolder>, StoreError>;

    /// Removes a device and returns whether it existed. Durable on return.
    async fn remove_device(&self, owner: &Owner, device_ref: &DeviceRef) -> Result<bool, StoreError>;

    /// Returns a device's current state; read right before a call.
    async fn get_device(&self, owner: &Owner, device_ref: &DeviceRef) -> Result<Option<Device>, StoreError>;

    /// Adds a token to the dead token list, once per kind, app, token and type of rejection; a later rejection replaces
    /// an earlier one. Also updates the stored device that the rejection names, if this is its current token and the
    /// rejection applies to that registration ([`belfry_domain::device::applies_to_registration`]).
    ///
    /// A live device becomes dead or quarantined, a quarantined one may become dead, and a dead one stays dead until it
    /// registers again. The status is dated `since`, or else `reported_at`; a second quarantine for the same type of
    /// rejection keeps the later time.
    ///
    /// Returns whether this call, or an earlier one with the same rejection, changed a device's status. Idempotent and
    /// durable on return.
    async fn invalidate_token(&self, owner: &Owner, rejection: &DeadToken) -> Result<bool, StoreError>;

    /// Makes the device live again if its status is still the one that `rejection` set. The token stays on the list.
    async fn reactivate_device(&self, owner: &Owner, rejection: &DeadToken) -> Result<(), StoreError>;

    /// Undoes [`Self::invalidate_token`] for `rejection`: acts like [`Self::reactivate_device`] and also removes the
    /// token from the list, unless another rejection has replaced this one there.
    async fn restore_token(&self, owner: &Owner, rejection: &DeadToken) -> Result<(), StoreError>;

    /// Returns up to `limit` (at most [`MAX_DEAD_TOKEN_PAGE_SIZE`]) of the owner's tokens reported dead at or after
    /// `since`, each once if nothing changes between pages. Entries older than [`DEAD_TOKEN_RETENTION_MS`] may be gone.
    /// An unknown cursor starts from the beginning.
    async fn list_dead_tokens(
        &self,
        owner: &Owner,
        since: UnixMs,
        after: Option<&str>,
        limit: u16,
    ) -> Result<DeadTokensPage, StoreError>;
}
