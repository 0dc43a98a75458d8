//! Recipients in bulk, with their devices and preferences. An import is older than whatever Belfry has heard from the
//! people themselves, so it replaces no device and lifts no opt-out.

use std::collections::HashSet;

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{ImportDeviceResult, MAX_DEVICES};
use belfry_core::records::Result;
use belfry_request::fields::Problems;
use belfry_request::json::Node;
use belfry_request::object::{Field, RequestObject as _, request};
use belfry_request::recipient::{DeviceRequest, ProfileRequest};
use belfry_request::rules::{self, Reader, Rule};
use belfry_request::schema::{Components, Kind, Object, named_schema};
use belfry_templates::inputs::FrozenDevice;

use super::patch::ProfilePatch;
use super::request::{InlineRecipient, id_rule, inline_schema};
use super::{RecipientService, validate_device};
use crate::preferences::request::PreferencesRequest;

/// A device with its id.
pub struct ImportedDevice {
    pub id: String,
    pub device: FrozenDevice,
}

/// One item of `POST /v1/recipients`.
pub struct ImportedRecipient {
    pub person: InlineRecipient,
    pub devices: Vec<ImportedDevice>,
    pub preferences: Option<PreferencesRequest>,
}

request! {
    struct ImportExtras {
        /// Devices to add. One whose id or token is stored already is skipped, but sets the `app` and `push_type` of
        /// an imported one.
        devices: Vec<ImportedDevice> = list(MAX_DEVICES, imported_device()),
        /// For a recipient who has preferences already, only the opt-outs are stored.
        preferences: Option<PreferencesRequest> = nested::<PreferencesRequest>(),
        /// Says that `name` is only a first name, so that a stored name which starts with it is kept.
        first_name_only: Option<bool> = boolean(),
    }
}

named_schema!(impl for ImportedDevice, "ImportedDevice", device_schema);
named_schema!(impl for ImportedRecipient, "ImportedRecipient", recipient_schema);

fn device_schema(components: &mut Components) -> Object {
    let mut object = DeviceRequest::object_schema(components);
    object.properties.retain(|name, _| name != "previous_token");
    id_rule().schema.add_to(&mut object, "id", &["Your ID for the device."], components);
    object
}

fn recipient_schema(components: &mut Components) -> Object {
    let mut object = inline_schema(components);
    object.properties.extend(ImportExtras::object_schema(components).properties);
    object
}

fn imported_device<'a>() -> Rule<impl Reader<'a, ImportedDevice>> {
    rules::custom(Kind::of::<ImportedDevice>(), |node: &Node<'a>, problems: &mut Problems| {
        let request = DeviceRequest::read_known(node, &[&["id"], DeviceRequest::field_names()].concat(), problems)?;
        let id = Field::read(node, "id", &id_rule()).take(problems);
        Some(ImportedDevice { device: validate_device(request, problems)?, id: id? })
    })
}

/// An object with `id`, the fields of a profile, `devices` and `preferences`.
pub fn imported_recipient<'a>() -> Rule<impl Reader<'a, ImportedRecipient>> {
    let names = [&["id"], ProfileRequest::field_names(), ImportExtras::field_names()].concat();
    rules::custom(Kind::of::<ImportedRecipient>(), move |node: &Node<'a>, problems: &mut Problems| {
        ProfileRequest::read_known(node, &names, problems)?;
        let ImportExtras { devices, preferences, first_name_only } = ImportExtras::read_fields(node, problems);
        let id = Field::read(node, "id", &id_rule()).take(problems)?;
        let mut patch = ProfilePatch::from_valid(node);
        patch.is_first_name_only = first_name_only == Some(true);
        Some(ImportedRecipient { person: InlineRecipient { id, patch }, devices, preferences })
    })
}

impl RecipientService {
    /// Adds each device to its recipient. Of several with the same token, the first is added. Returns one result per
    /// device, in no particular order.
    pub async fn import_devices(
        &self,
        owner: &Owner,
        devices: Vec<(String, ImportedDevice)>,
    ) -> Result<Vec<ImportDeviceResult>> {
        let total = devices.len();
        let mut tokens = HashSet::new();
        let distinct = (devices.into_iter())
            .map(|(recipient, ImportedDevice { id, device })| (recipient, self.new_device(&id, device)))
            .filter(|(_, device)| tokens.insert((device.kind, device.app.clone(), device.token.hash.clone())))
            .collect();
        let policy = (self.platform.policy)();
        let mut results = self.store.import_devices(owner, distinct, &policy.routes).await?;
        results.resize(total, ImportDeviceResult::Known);
        Ok(results)
    }
}
