//! Stored recipients. Their data is validated as in a notification request, and device tokens are stored under the same
//! hash that deliveries to them use.

pub mod tokens;

use std::sync::Arc;

use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{
    DeadTokensPage, Device, DeviceRef, DeviceToken, NewDevice, Profile, Recipient, RecipientStore, RegisterDeviceResult,
};
use belfry_domain::{ChannelKind, UnixMs};
use belfry_templates::inputs;

use crate::accept::canonical::Secret;
use crate::request::fields::{FieldProblem, Problems};
use crate::request::json::Node;
use crate::request::{address, recipient};

/// Result of a create-or-update operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Upserted<T> {
    pub value: T,
    /// Whether the value was created rather than updated.
    pub is_new: bool,
}

pub struct RecipientService {
    recipients: Arc<dyn RecipientStore>,
    clock: Arc<dyn Clock>,
    secret: Secret,
}

impl RecipientService {
    #[must_use]
    pub fn new(recipients: Arc<dyn RecipientStore>, clock: Arc<dyn Clock>, secret: &[u8; 32]) -> Self {
        Self { recipients, clock, secret: Secret::new(secret) }
    }

    /// Creates or replaces a profile.
    ///
    /// # Errors
    /// [`StoreError`]: this and every other method here is safe to retry.
    pub async fn put_profile(
        &self,
        owner: &Owner,
        id: &str,
        profile: Profile,
    ) -> Result<Upserted<Recipient>, StoreError> {
        let existing_recipient = self.recipients.get_recipient(owner, id).await?;
        self.recipients.put_profile(owner, id, &profile).await?;
        let is_new = existing_recipient.is_none();
        Ok(Upserted { value: Recipient { profile, devices: existing_recipient.unwrap_or_default().devices }, is_new })
    }

    /// # Errors
    /// As [`Self::put_profile`].
    pub async fn get_recipient(&self, owner: &Owner, id: &str) -> Result<Option<Recipient>, StoreError> {
        self.recipients.get_recipient(owner, id).await
    }

    /// # Errors
    /// As [`Self::put_profile`].
    pub async fn remove_recipient(&self, owner: &Owner, id: &str) -> Result<bool, StoreError> {
        self.recipients.remove_recipient(owner, id).await
    }

    /// Registers a device. Returns `None` if the recipient already has the maximum number of other devices.
    ///
    /// # Errors
    /// As [`Self::put_profile`].
    pub async fn register_device(
        &self,
        owner: &Owner,
        device_ref: &DeviceRef,
        device: inputs::Device,
    ) -> Result<Option<Upserted<Device>>, StoreError> {
        let existing_device = self.recipients.get_device(owner, device_ref).await?;
        let new_device = self.new_device(&device_ref.device, device);
        Ok(match self.recipients.register_device(owner, &device_ref.recipient, &new_device, self.clock.now()).await? {
            RegisterDeviceResult::Stored(stored) => {
                Some(Upserted { value: *stored, is_new: existing_device.is_none() })
            }
            RegisterDeviceResult::TooMany => None,
        })
    }

    fn new_device(&self, id: &str, device: inputs::Device) -> NewDevice {
        let inputs::Device { kind, token, app, environment, id: _ } = device;
        let hash = address::hash(&self.secret, kind, &token.0);
        let mask = address::mask(kind, &token);
        NewDevice { id: id.to_owned(), kind, app, environment, token: DeviceToken { token, hash, mask } }
    }

    /// # Errors
    /// As [`Self::put_profile`].
    pub async fn get_device(&self, owner: &Owner, device_ref: &DeviceRef) -> Result<Option<Device>, StoreError> {
        self.recipients.get_device(owner, device_ref).await
    }

    /// # Errors
    /// As [`Self::put_profile`].
    pub async fn remove_device(&self, owner: &Owner, device_ref: &DeviceRef) -> Result<bool, StoreError> {
        self.recipients.remove_device(owner, device_ref).await
    }

    /// # Errors
    /// As [`Self::put_profile`].
    pub async fn list_dead_tokens(
        &self,
        owner: &Owner,
        since: UnixMs,
        after: Option<&str>,
        limit: u16,
    ) -> Result<DeadTokensPage, StoreError> {
        self.recipients.list_dead_tokens(owner, since, after, limit).await
    }
}

/// Parses a profile.
///
/// # Errors
/// Every invalid field.
pub fn read_profile(node: &Node<'_>) -> Result<Profile, Vec<FieldProblem>> {
    let mut problems = Problems::default();
    let profile = recipient::read_profile_fields(node, &mut problems);
    if problems.is_empty() { Ok(profile) } else { Err(problems.into_sorted()) }
}

/// Parses a device.
///
/// # Errors
/// Every invalid field.
pub fn read_device(node: &Node<'_>) -> Result<inputs::Device, Vec<FieldProblem>> {
    let mut problems = Problems::default();
    let device = recipient::read_device_fields(node, "", &mut problems);
    if device.as_ref().is_some_and(|device| device.kind == ChannelKind::WebPush) && node.member("token").is_some() {
        problems.add(
            "/token",
            "is not allowed for web_push; pass the result of PushSubscription.toJSON() in `subscription`",
        );
    }
    match device {
        Some(device) if problems.is_empty() => match recipient::token_format_error(&device) {
            None => Ok(device),
            Some((pointer, detail)) => Err(vec![FieldProblem::new(pointer, detail)]),
        },
        _ => Err(problems.into_sorted()),
    }
}
