//! Stored recipients. Their data is validated as in a notification request, and device tokens are stored under the same
//! hash that deliveries to them use.

mod erasure_marker;
pub mod guests;
pub mod holders;
pub mod import;
mod logout;
pub mod own_devices;
pub mod patch;
pub mod preview;
pub mod profiles;
mod removals;
pub mod request;
pub mod tokens;

use std::sync::Arc;

use belfry_core::message::Address;
use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::recipients::{
    DeadTokensPage, Device, DeviceRef, DeviceToken, NewDevice, Recipient, RecipientStore, RegisterDeviceResult,
};
use belfry_core::records::{MAX_WRITE_ATTEMPTS, contention_error};
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::address;
use belfry_request::fields::{FieldProblem, Problems};
use belfry_request::json::Node;
use belfry_request::object::RequestObject as _;
use belfry_request::recipient::{DeviceRequest, token_format_error};
use belfry_templates::inputs;

use crate::preferences::PreferenceService;

/// Result of a create-or-update operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Upserted<T> {
    pub value: T,
    /// Whether the value was created rather than updated.
    pub is_new: bool,
}

/// The body of a device's registration.
pub struct DeviceRegistration {
    pub device: inputs::FrozenDevice,
    previous_token: Option<Address>,
}

pub struct RecipientService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) preferences: PreferenceService,
    pub store: Arc<dyn RecipientStore>,
}

impl RecipientService {
    /// # Errors
    /// [`StoreError`]: this and every other method here is safe to retry.
    pub async fn get_recipient(&self, owner: &Owner, id: &str) -> Result<Option<Recipient>, StoreError> {
        self.store.get_recipient(owner, id).await
    }

    /// # Errors
    /// As [`Self::get_recipient`].
    pub async fn is_blocked(&self, owner: &Owner, id: &str) -> Result<bool, StoreError> {
        let recipient = RecipientRef { owner: owner.clone(), recipient: id.to_owned() };
        Ok(self.preferences.get_block(&recipient).await?.is_some())
    }

    /// # Errors
    /// As [`Self::get_recipient`].
    pub async fn remove_recipient(&self, owner: &Owner, id: &str) -> Result<bool, StoreError> {
        match self.store.get_recipient(owner, id).await {
            Ok(Some(Recipient { profile, .. })) => {
                self.note_deleted_sequence(owner, id, &profile).await?;
                let recipient = RecipientRef { owner: owner.clone(), recipient: id.to_owned() };
                self.preferences.remember_addresses(&recipient, &profile).await?;
                self.preferences.keep_opt_outs_at_addresses(&recipient, &profile).await?;
            }
            Ok(None) | Err(StoreError::Corrupt(_)) => {}
            Err(error) => return Err(error),
        }
        self.store.remove_recipient(owner, id).await
    }

    /// Registers a device. Returns `None` if the recipient already has the maximum number of other devices.
    ///
    /// # Errors
    /// As [`Self::get_recipient`].
    pub async fn register_device(
        &self,
        owner: &Owner,
        device_ref: &DeviceRef,
        registration: DeviceRegistration,
    ) -> Result<Option<Upserted<Device>>, StoreError> {
        let device = self.new_device(&device_ref.device, registration.device);
        let holders =
            self.find_previous_users(owner, &device_ref.recipient, &device, registration.previous_token).await?;
        self.log_out_previous_users(owner, &device, holders).await?;
        self.store_registration(owner, device_ref, &device).await
    }

    async fn store_registration(
        &self,
        owner: &Owner,
        device_ref: &DeviceRef,
        new_device: &NewDevice,
    ) -> Result<Option<Upserted<Device>>, StoreError> {
        let existing_device = self.store.get_device(owner, device_ref).await?;
        let mut now = self.platform.clock.now();
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let result = self.store.register_device(owner, &device_ref.recipient, new_device, now).await?;
            let RegisterDeviceResult::Stored(stored) = result else { return Ok(None) };
            match self.deduplicate_token(owner, device_ref, stored.kind).await? {
                None => return Ok(Some(Upserted { value: *stored, is_new: existing_device.is_none() })),
                // The previous owner registered in the same millisecond, or on a node whose clock is ahead.
                Some(taken_at) => now = UnixMs(taken_at.0 + 1),
            }
        }
        Err(contention_error())
    }

    pub(crate) async fn deduplicate_token(
        &self,
        owner: &Owner,
        device_ref: &DeviceRef,
        kind: ChannelKind,
    ) -> Result<Option<UnixMs>, StoreError> {
        let policy = (self.platform.policy)();
        self.store.deduplicate_token(owner, device_ref, policy.routes.get(&kind).map_or(&[], Vec::as_slice)).await
    }

    fn device_token(&self, kind: ChannelKind, token: Address) -> DeviceToken {
        DeviceToken {
            hash: address::hash(&self.platform.secret, kind, &token.0),
            mask: address::mask(kind, &token),
            token,
        }
    }

    fn new_device(&self, id: &str, device: inputs::FrozenDevice) -> NewDevice {
        let inputs::FrozenDevice { kind, token, app, environment, activity, push_type, id: _ } = device;
        NewDevice {
            id: id.to_owned(),
            kind,
            app,
            environment,
            activity,
            push_type,
            is_self_registered: false,
            token: self.device_token(kind, token),
        }
    }

    /// # Errors
    /// As [`Self::get_recipient`].
    pub async fn get_device(&self, owner: &Owner, device_ref: &DeviceRef) -> Result<Option<Device>, StoreError> {
        self.store.get_device(owner, device_ref).await
    }

    /// # Errors
    /// As [`Self::get_recipient`].
    pub async fn list_dead_tokens(
        &self,
        owner: &Owner,
        since: UnixMs,
        after: Option<&str>,
        limit: u16,
    ) -> Result<DeadTokensPage, StoreError> {
        self.store.list_dead_tokens(owner, since, after, limit).await
    }
}

/// Parses a device.
///
/// # Errors
/// Every invalid field.
pub fn read_device(node: &Node<'_>) -> Result<DeviceRegistration, Vec<FieldProblem>> {
    DeviceRequest::parse_with(node, |mut request, problems| {
        let previous_token = request.previous_token.take().map(Address);
        Some(DeviceRegistration { device: validate_device(request, problems)?, previous_token })
    })
}

fn validate_device(request: DeviceRequest<'_>, problems: &mut Problems) -> Option<inputs::FrozenDevice> {
    let has_token = request.token.is_present();
    let device = request.validate(problems)?;
    if device.kind == ChannelKind::WebPush && has_token {
        let detail = "is not allowed for web_push; pass the result of PushSubscription.toJSON() in `subscription`";
        problems.add("/token", detail);
    } else if let Some((pointer, detail)) = token_format_error(&device) {
        problems.add(pointer, detail);
    }
    Some(device)
}
