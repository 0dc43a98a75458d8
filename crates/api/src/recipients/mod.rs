//! Endpoints for stored recipients and their devices. Responses always mask addresses and tokens, regardless of the
//! caller.

pub mod block;
pub mod dead_tokens;
pub mod destinations;
pub(crate) mod list;
pub mod merge;
pub mod token;

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::{FromRequestParts, Path, Request, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use belfry_core::message::PushType;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{Device, DeviceRef, MAX_DEVICES, Recipient};
use belfry_core::text::recipient_id::{INVALID_ID_MESSAGE, is_valid_id};
use belfry_directory::recipients::own_devices::OwnRegistration;
use belfry_directory::recipients::request::read_patch;
use belfry_directory::recipients::{DeviceRegistration, read_device};
use belfry_domain::ChannelKind;
use belfry_domain::device::{DeviceStatus, TokenRejection};
use belfry_request::address;
use belfry_request::fields::FieldProblem;
use belfry_request::instant::rfc3339;
use belfry_request::recipient::{DeviceRequest, ProfileRequest};
use serde::Serialize;
use utoipa::ToSchema;

use crate::annotations::{
    ConflictProblems, DeviceProblems, Identifier, PathIdLookupProblems, PathIdProblems, closed_sets,
};
use crate::problem::{Code, Problem};
use crate::request::auth::{Authorized, CanReadOrSend, CanSend};
use crate::request::body::{MAX_BODY_BYTES, parse_json};
use crate::request::recipient_auth::{KeyOrToken, OwnDevices, other_app_problem};
use crate::state::{Api, SharedApi};

/// A stored recipient.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = StoredRecipient)]
pub struct RecipientView {
    pub id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub avatar_url: Option<String>,
    /// The email address, masked.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub email: Option<String>,
    /// The phone number, masked.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub phone: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub locale: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub time_zone: Option<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(required = false)]
    pub attributes: BTreeMap<String, String>,
    /// The recipient's devices, ordered by id.
    #[schema(max_items = 40)]
    pub devices: Vec<DeviceView>,
}

/// A stored device.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = StoredDevice)]
pub struct DeviceView {
    pub id: String,
    #[schema(value_type = closed_sets::DeviceKind)]
    pub kind: ChannelKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub app: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub environment: Option<String>,
    /// The Live Activity whose token this is.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub activity: Option<String>,
    /// The only type of push that this token gets.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = closed_sets::DevicePushType, required = false, nullable = false)]
    pub push_type: Option<PushType>,
    /// The masked token: its last characters, or the push service of a web push subscription.
    pub token: String,
    pub standing: DeviceStanding,
    /// Why the device is quarantined.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = closed_sets::TokenFault, required = false, nullable = false)]
    pub fault: Option<TokenRejection>,
    /// When the device became dead or quarantined.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, nullable = false)]
    pub since: Option<String>,
    /// When the device was last registered. The start of 1970 if it has only been imported.
    #[schema(format = DateTime)]
    pub registered_at: String,
}

/// A device's status, which decides whether messages are sent to it.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum DeviceStanding {
    Live,
    /// The provider reported that the token is no longer in use.
    Dead,
    /// The provider rejects the token, possibly because of Belfry's configuration.
    Quarantined,
}

impl RecipientView {
    pub fn new(api: &Api, owner: &Owner, id: String, recipient: &Recipient) -> Self {
        let profile = &recipient.profile;
        let identity = api.platform.vault.readable_identity(owner, &id, profile);
        Self {
            id,
            name: identity.name,
            avatar_url: identity.avatar_url,
            email: profile.email.as_ref().map(|mailbox| address::mask(ChannelKind::Email, &mailbox.email)),
            phone: profile.phone.as_ref().map(|phone| address::mask(ChannelKind::Sms, phone)),
            locale: profile.locale.clone(),
            time_zone: profile.time_zone.clone(),
            attributes: profile.attributes.clone(),
            devices: recipient.devices.iter().map(DeviceView::new).collect(),
        }
    }
}

impl DeviceView {
    fn new(device: &Device) -> Self {
        let (standing, fault, since) = match device.status {
            DeviceStatus::Live => (DeviceStanding::Live, None, None),
            DeviceStatus::Dead { at } => (DeviceStanding::Dead, None, Some(at)),
            DeviceStatus::Quarantined { rejection: fault, at } => (DeviceStanding::Quarantined, Some(fault), Some(at)),
        };
        Self {
            id: device.id.clone(),
            kind: device.kind,
            app: device.app.clone(),
            environment: device.environment.clone(),
            activity: device.activity.clone(),
            push_type: device.push_type,
            token: device.token.mask.clone(),
            standing,
            fault,
            since: since.map(rfc3339),
            registered_at: rfc3339(device.registered_at),
        }
    }
}

/// Extracts and validates the recipient id in the path.
pub struct RecipientPath(pub String);

/// Extracts and validates the recipient and device ids in the path.
pub struct DevicePath(DeviceRef);

impl FromRequestParts<SharedApi> for RecipientPath {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let Path(id) =
            Path::<String>::from_request_parts(parts, api).await.map_err(|_| invalid_path_problem(&["id"]))?;
        if is_valid_id(&id) { Ok(Self(id)) } else { Err(invalid_path_problem(&["id"])) }
    }
}

impl FromRequestParts<SharedApi> for DevicePath {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        read_two_ids(parts, api, "device").await.map(|(recipient, device)| Self(DeviceRef { recipient, device }))
    }
}

/// Validates the recipient's id in the path and the parameter `name` that follows it.
async fn read_two_ids(parts: &mut Parts, api: &SharedApi, name: &str) -> Result<(String, String), Problem> {
    let path_result = Path::<(String, String)>::from_request_parts(parts, api).await;
    let Path(ids) = path_result.map_err(|_| invalid_path_problem(&["id", name]))?;
    let invalid_params: Vec<&str> = [("id", &ids.0), (name, &ids.1)]
        .into_iter()
        .filter(|(_, text)| !is_valid_id(text))
        .map(|(name, _)| name)
        .collect();
    if invalid_params.is_empty() { Ok(ids) } else { Err(invalid_path_problem(&invalid_params)) }
}

pub(crate) fn invalid_path_problem(param_names: &[&str]) -> Problem {
    Problem::invalid(
        param_names
            .iter()
            .map(|param_name| FieldProblem::new(format!("/path/{param_name}"), INVALID_ID_MESSAGE))
            .collect(),
    )
}

const fn upsert_status(is_new: bool) -> StatusCode {
    if is_new { StatusCode::CREATED } else { StatusCode::OK }
}

/// Create or update a recipient
///
/// Replaces the stored profile, except the fields that a higher `sequence` has set. The recipient's devices are
/// unchanged. Idempotent.
#[utoipa::path(
    put,
    path = "/v1/recipients/{id}",
    tag = "recipients",
    operation_id = "put_recipient",
    params(("id" = Identifier, Path, description = "Your ID for the recipient.")),
    request_body = ProfileRequest,
    responses(
        (status = 200, description = "The recipient was updated.", body = RecipientView),
        (status = 201, description = "The recipient was created.", body = RecipientView),
        ConflictProblems
    ),
    security(("key" = []))
)]
pub async fn put(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(id): RecipientPath,
    request: Request,
) -> Result<merge::SavedRecipient, Problem> {
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let fields = read_patch(&parse_json(&body.bytes)?).map_err(Problem::invalid)?;
    let owner = auth.caller.owner();
    let saved = api.call_store("put_profile", api.directory.recipients.replace_profile(&owner, &id, &fields)).await?;
    let saved = saved.map_err(Problem::invalid)?;
    Ok(merge::saved_recipient(&api, &owner, id, &saved))
}

/// Get a recipient
///
/// Includes the recipient's devices. Addresses and tokens are masked. Requires a key with `read` or `send`.
#[utoipa::path(
    get,
    path = "/v1/recipients/{id}",
    tag = "recipients",
    operation_id = "recipient",
    params(("id" = Identifier, Path)),
    responses((status = 200, description = "The stored recipient.", body = RecipientView), PathIdLookupProblems),
    security(("key" = []))
)]
pub async fn read(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    RecipientPath(id): RecipientPath,
) -> Result<Json<RecipientView>, Problem> {
    let recipient =
        api.call_store("recipient", api.directory.recipients.get_recipient(&auth.caller.owner(), &id)).await?;
    let recipient = recipient.ok_or_else(Problem::not_found)?;
    Ok(Json(RecipientView::new(&api, &auth.caller.owner(), id, &recipient)))
}

/// Answers a repeated write of a profile. It succeeds even if the recipient is gone, so that the caller's task can finish.
pub(crate) async fn read_written(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(id): RecipientPath,
) -> Result<Json<RecipientView>, Problem> {
    let owner = auth.caller.owner();
    let recipient = api.call_store("recipient", api.directory.recipients.get_recipient(&owner, &id)).await?;
    Ok(Json(RecipientView::new(&api, &owner, id, &recipient.unwrap_or_default())))
}

/// Delete a recipient
///
/// Also deletes the recipient's devices, destinations, topic subscriptions and inbox, ends their workflow runs, and takes
/// them out of schedules and broadcasts. Of their preferences, only opt-outs remain. Messages and workflow steps that were
/// due at once still go to their email address and phone number. Idempotent.
#[utoipa::path(
    delete,
    path = "/v1/recipients/{id}",
    tag = "recipients",
    operation_id = "remove_recipient",
    params(("id" = Identifier, Path)),
    responses((status = 204, description = "The recipient was deleted or did not exist."), PathIdProblems),
    security(("key" = []))
)]
pub async fn remove(
    State(api): State<SharedApi>,
    auth: Authorized<CanSend>,
    RecipientPath(id): RecipientPath,
) -> Result<StatusCode, Problem> {
    let owner = auth.caller.owner();
    // Schedules start runs, and the last steps of runs need the profile.
    api.call_store("write_schedule", api.deps.privacy.remove_from_schedules(&owner, &id)).await?;
    api.call_store("workflows", api.deps.workflows.end_runs_of_recipient(&owner, &id)).await?;
    api.call_store("remove_recipient", api.deps.privacy.delete_recipient(&owner, &id)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Register a device
///
/// The device becomes live, whatever its previous status. Any other device with the same token is removed. Call it
/// whenever the app starts. A repeat with the same `Idempotency-Key` shows a device that was removed since as `dead`.
///
/// Also accepts the recipient's token with `devices`. The device then gets the token's `app`, keeps at most 9 others of
/// that app beside it, and takes a push token from another recipient only if the device ID is the same.
#[utoipa::path(
    put,
    path = "/v1/recipients/{id}/devices/{device}",
    tag = "recipients",
    operation_id = "register_device",
    params(
        (
            "id" = Identifier,
            Path,
            description = "Your ID for the recipient. The recipient does not have to be stored first."
        ),
        ("device" = Identifier, Path, description = "Your ID for the device.")
    ),
    request_body = DeviceRequest,
    responses(
        (status = 200, description = "The existing device was registered again.", body = DeviceView),
        (status = 201, description = "A new device was registered.", body = DeviceView),
        DeviceProblems
    ),
    security(("key" = []))
)]
pub async fn register(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanSend, OwnDevices>,
    DevicePath(device_ref): DevicePath,
    request: Request,
) -> Result<(StatusCode, Json<DeviceView>), Problem> {
    let registration = parse_registration(&api, &auth, request).await?;
    let recipients = &api.directory.recipients;
    let saved = if auth.app.is_some() {
        match api.call_store("register", recipients.register_own_device(&auth.owner, &device_ref, registration)).await?
        {
            OwnRegistration::Stored(saved) => Some(*saved),
            OwnRegistration::TooMany => None,
            OwnRegistration::IdInUse => {
                let detail = "is in use by another app; an ID that apps share can have at most 246 bytes";
                return Err(Problem::invalid(vec![FieldProblem::new("/path/device", detail)]));
            }
            OwnRegistration::TokenInUse => {
                let detail =
                    "Another recipient has this push token under another device ID. Only an API key can move it.";
                return Err(Problem::new(Code::Forbidden, detail));
            }
        }
    } else {
        api.call_store("register", recipients.register_device(&auth.owner, &device_ref, registration)).await?
    };
    let Some(saved) = saved else {
        let detail = format!("The recipient already has {MAX_DEVICES} devices. Remove one that is no longer in use.");
        return Err(Problem::new(Code::TooManyDevices, detail));
    };
    Ok((upsert_status(saved.is_new), Json(DeviceView::new(&saved.value))))
}

/// Parses a device, which for a recipient's token belongs to that token's app.
async fn parse_registration(
    api: &Api,
    auth: &KeyOrToken<CanSend, OwnDevices>,
    request: Request,
) -> Result<DeviceRegistration, Problem> {
    let body = api.json_body(request, MAX_BODY_BYTES).await?;
    let mut registration = read_device(&parse_json(&body.bytes)?).map_err(Problem::invalid)?;
    match &auth.app {
        Some(app) if registration.device.app.get_or_insert_with(|| app.clone()) != app => Err(other_app_problem()),
        _ => Ok(registration),
    }
}

/// Reads a device, which for a recipient's token belongs to that token's app.
async fn read_own_device(
    api: &Api,
    auth: &KeyOrToken<CanSend, OwnDevices>,
    device_ref: &DeviceRef,
) -> Result<Option<Device>, Problem> {
    let recipients = &api.directory.recipients;
    let own_ref = match &auth.app {
        Some(app) => api.call_store("device", recipients.locate_own_device(&auth.owner, device_ref, app)).await?,
        None => Some(device_ref.clone()),
    };
    let Some(own_ref) = own_ref else { return Ok(None) };
    api.call_store("device", recipients.get_device(&auth.owner, &own_ref)).await
}

/// Answers a repeated registration. It succeeds even if the device is gone, so that the caller's task can finish.
pub(crate) async fn read_registration(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanSend, OwnDevices>,
    DevicePath(device_ref): DevicePath,
    request: Request,
) -> Result<Json<DeviceView>, Problem> {
    if let Some(device) = read_own_device(&api, &auth, &device_ref).await? {
        return Ok(Json(DeviceView::new(&device)));
    }
    let device = parse_registration(&api, &auth, request).await?.device;
    Ok(Json(DeviceView {
        id: device_ref.device,
        kind: device.kind,
        app: device.app,
        environment: device.environment,
        activity: device.activity,
        push_type: device.push_type,
        token: address::mask(device.kind, &device.token),
        standing: DeviceStanding::Dead,
        fault: None,
        since: None,
        registered_at: rfc3339(api.deps.clock.now()),
    }))
}

/// Get a device
///
/// Requires a key with `read` or `send`.
#[utoipa::path(
    get,
    path = "/v1/recipients/{id}/devices/{device}",
    tag = "recipients",
    operation_id = "device",
    params(
        ("id" = Identifier, Path),
        ("device" = Identifier, Path)
    ),
    responses((status = 200, description = "The stored device.", body = DeviceView), PathIdLookupProblems),
    security(("key" = []))
)]
pub async fn get_device(
    State(api): State<SharedApi>,
    auth: Authorized<CanReadOrSend>,
    DevicePath(device_ref): DevicePath,
) -> Result<Json<DeviceView>, Problem> {
    let stored_device =
        api.call_store("device", api.directory.recipients.get_device(&auth.caller.owner(), &device_ref)).await?;
    stored_device.as_ref().map(|device| Json(DeviceView::new(device))).ok_or_else(Problem::not_found)
}

/// Remove a device
///
/// Nothing more is sent to the device or its Live Activities, except an activity's `end` that was already accepted.
/// Also removes the tokens with a `push_type` whose ID starts with this one and `:`. Idempotent.
/// Also accepts the recipient's token with `devices`.
#[utoipa::path(
    delete,
    path = "/v1/recipients/{id}/devices/{device}",
    tag = "recipients",
    operation_id = "remove_device",
    params(
        ("id" = Identifier, Path),
        ("device" = Identifier, Path)
    ),
    responses((status = 204, description = "The device was removed or did not exist."), PathIdProblems),
    security(("key" = []))
)]
pub async fn remove_device(
    State(api): State<SharedApi>,
    auth: KeyOrToken<CanSend, OwnDevices>,
    DevicePath(device_ref): DevicePath,
) -> Result<StatusCode, Problem> {
    let removal = api.directory.recipients.remove_device(&auth.owner, &device_ref, auth.app.as_deref());
    api.call_store("remove_device", removal).await?;
    Ok(StatusCode::NO_CONTENT)
}
