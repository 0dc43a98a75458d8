//! Device registration and token invalidation rules shared by both stores. The stores use different formats but must
//! behave the same.

use belfry_domain::device::{DeviceStatus, applies_to_registration};
use belfry_domain::{UnixMs, hex, sha256_of_parts};

use crate::policy::Route;
use crate::ports::recipients::{DeadToken, DeadTokensPage, Device, DeviceToken, MAX_PREVIOUS_TOKENS, NewDevice};

/// Width of the zero-padded timestamp that starts each sort key of the dead token list, so that keys sort
/// chronologically.
pub const TIME_DIGITS: usize = 15;
const MAX_TIMESTAMP: i64 = 999_999_999_999_999;

/// Returns the device as it should be stored after a registration.
#[must_use]
pub fn apply_registration(existing: Option<&Device>, registration: &NewDevice, now: UnixMs) -> Device {
    // Earlier tokens are unusable once the kind, app, environment, activity or push type changes.
    let compatible_device = existing.filter(|device| {
        (device.kind, &device.app, &device.environment, &device.activity)
            == (registration.kind, &registration.app, &registration.environment, &registration.activity)
            && device.push_type == registration.push_type
    });
    let mut previous_tokens: Vec<&DeviceToken> = Vec::with_capacity(MAX_PREVIOUS_TOKENS);
    for token in
        compatible_device.into_iter().flat_map(|device| std::iter::once(&device.token).chain(&device.previous_tokens))
    {
        let is_duplicate = token.hash == registration.token.hash
            || previous_tokens.iter().any(|previous_token| previous_token.hash == token.hash);
        if !is_duplicate && previous_tokens.len() < MAX_PREVIOUS_TOKENS {
            previous_tokens.push(token);
        }
    }
    Device {
        id: registration.id.clone(),
        kind: registration.kind,
        app: registration.app.clone(),
        environment: registration.environment.clone(),
        activity: registration.activity.clone(),
        push_type: registration.push_type,
        is_self_registered: registration.is_self_registered,
        token: registration.token.clone(),
        registered_at: existing.map_or(now, |device| device.registered_at.max(now)),
        added_at: existing.map(|device| device.added_at.unwrap_or(device.registered_at)),
        status: DeviceStatus::Live,
        previous_tokens: previous_tokens.into_iter().cloned().collect(),
    }
}

/// Returns what replaces `stored` if an import has it again with another app or push type. The former one may have
/// caused a quarantine, so that ends.
#[must_use]
pub fn apply_reimport(stored: &Device, imported: &Device) -> Option<Device> {
    let is_same = stored.is_imported() && stored.kind == imported.kind && stored.token.hash == imported.token.hash;
    let status = if matches!(stored.status, DeviceStatus::Dead { .. }) { stored.status } else { DeviceStatus::Live };
    let app = imported.app.clone().or_else(|| stored.app.clone());
    let push_type = imported.push_type.or(stored.push_type).filter(|_| stored.activity.is_none());
    let has_changed = app != stored.app || push_type != stored.push_type;
    (is_same && has_changed).then(|| Device { app, push_type, status, ..stored.clone() })
}

/// Whether two devices with the same token are reached through the same provider, so that only one may keep it.
#[must_use]
pub fn share_provider(device: &Device, other: &Device, routes: &[Route]) -> bool {
    let provider_of = |device: &Device| routes.iter().position(|route| route.serves_device(device.scope()));
    provider_of(device) == provider_of(other)
}

/// If one of the `holders` of a token has taken it from `device`, which is among them, returns when. The order is total,
/// so concurrent registrations never remove each other. Of imported devices, the first holder keeps the token.
pub fn token_taken_at<'a>(
    device: &Device,
    holders: impl Iterator<Item = &'a Device>,
    routes: &[Route],
) -> Option<UnixMs> {
    let spelling = (&device.app, &device.token.hash);
    let mut is_listed_earlier = true;
    let successors = holders.filter(|other| {
        is_listed_earlier &= !std::ptr::eq(*other, device);
        let other_spelling = (&other.app, &other.token.hash);
        let is_successor = if device.is_imported() {
            is_listed_earlier || !other.is_imported()
        } else {
            // Registration itself decides between equal spellings, by order of arrival.
            other_spelling != spelling && (other.registered_at, other_spelling) > (device.registered_at, spelling)
        };
        is_successor && share_provider(device, other, routes)
    });
    successors.map(|other| other.registered_at).max()
}

/// Returns the index of the device that makes room for a new one: the one that died first, or else the oldest Live
/// Activity. A quarantined device stays, because it may work.
pub fn device_to_evict<'a>(devices: impl Iterator<Item = &'a Device>) -> Option<usize> {
    let candidates = devices.enumerate().filter_map(|(index, device)| match device.status {
        DeviceStatus::Dead { at } => Some((false, at, &device.id, index)),
        _ => device.activity.is_some().then_some((true, device.registered_at, &device.id, index)),
    });
    candidates.min().map(|(.., index)| index)
}

/// The effect of a dead token report on the device it names.
#[derive(Debug, PartialEq, Eq)]
pub enum TokenInvalidation {
    /// The device changed and must be stored like this.
    Changed(Box<Device>),
    /// The device already has the status that this report gives it.
    AlreadyApplied,
    /// The report does not apply to the device, or the token was already dead.
    Unchanged,
}

/// Computes how a dead token report changes a device.
#[must_use]
pub fn apply_invalidation(device: Device, report: &DeadToken) -> TokenInvalidation {
    if !is_about_current_token(report, &device)
        || !applies_to_registration(device.registered_at, report.since, report.reported_at)
    {
        return TokenInvalidation::Unchanged;
    }
    let new_status = status_from_report(report);
    match (device.status, new_status) {
        (current_status, new_status) if current_status == new_status => TokenInvalidation::AlreadyApplied,
        (DeviceStatus::Live, _) | (DeviceStatus::Quarantined { .. }, DeviceStatus::Dead { .. }) => {
            TokenInvalidation::Changed(Box::new(Device { status: new_status, ..device }))
        }
        // The later report replaces the earlier one in the dead token list, so the device's status must match the later
        // report. Otherwise neither report could be reverted.
        (
            DeviceStatus::Quarantined { rejection: stored_rejection, at },
            DeviceStatus::Quarantined { rejection, at: reported_at },
        ) if stored_rejection == rejection && reported_at > at => {
            TokenInvalidation::Changed(Box::new(Device { status: new_status, ..device }))
        }
        (DeviceStatus::Quarantined { .. } | DeviceStatus::Dead { .. }, _) => TokenInvalidation::Unchanged,
    }
}

/// Reverts a report: returns the device as live again if it still has the status that the report gave it.
#[must_use]
pub fn revert_invalidation(device: Device, report: &DeadToken) -> Option<Device> {
    let applies = is_about_current_token(report, &device) && device.status == status_from_report(report);
    applies.then_some(Device { status: DeviceStatus::Live, ..device })
}

fn status_from_report(report: &DeadToken) -> DeviceStatus {
    DeviceStatus::from_rejection(report.rejection, report.since.unwrap_or(report.reported_at))
}

/// Whether the report is about the device's current token. A report without an app or environment matches any.
fn is_about_current_token(report: &DeadToken, device: &Device) -> bool {
    let is_compatible = |reported: &Option<String>, actual: &Option<String>| {
        reported.is_none() || actual.is_none() || reported == actual
    };
    report.hash == device.token.hash
        && report.kind == device.kind
        && is_compatible(&report.app, &device.app)
        && is_compatible(&report.environment, &device.environment)
}

/// Derives the id of a dead token entry from its kind, app, token hash and failure type.
#[must_use]
pub fn dead_token_id(report: &DeadToken) -> String {
    let app = report.app.as_deref();
    let id = hash_parts(&[
        report.kind.name(),
        if app.is_some() { "app" } else { "" },
        app.unwrap_or_default(),
        &report.hash,
    ]);
    format!("{}.{}", hex(&id), report.rejection.name())
}

/// Formats a time as a fixed-width sort key prefix, so that earlier times sort first.
#[must_use]
pub fn sortable_time(at: UnixMs) -> String {
    format!("{:0TIME_DIGITS$}", at.0.clamp(0, MAX_TIMESTAMP))
}

/// Returns the sort key after which to read: entries reported at or after `since`, and past `after` if that is a valid
/// cursor.
#[must_use]
pub fn dead_tokens_start_key(since: UnixMs, after: Option<&str>) -> String {
    let is_cursor =
        |text: &&str| text.len() > TIME_DIGITS && text.as_bytes()[..TIME_DIGITS].iter().all(u8::is_ascii_digit);
    // A bare timestamp sorts before every key with that timestamp.
    let after = after.filter(is_cursor).unwrap_or_default().to_owned();
    after.max(sortable_time(since))
}

/// Hashes `parts` to 16 bytes. Each part is length-prefixed, so that adjacent parts cannot run together.
#[must_use]
pub fn hash_parts(parts: &[&str]) -> [u8; 16] {
    let digest = sha256_of_parts(&[], parts.iter().map(|part| part.as_bytes()));
    std::array::from_fn(|index| digest[index])
}

/// Builds a page of dead tokens from entries that are sorted and paired with their sort keys.
///
/// # Errors
/// Any error from `decode`.
pub fn dead_tokens_page<T, E>(
    entries: Vec<(String, T)>,
    limit: usize,
    decode: impl Fn(T) -> Result<DeadToken, E>,
) -> Result<DeadTokensPage, E> {
    let next_cursor =
        if entries.len() > limit { entries.get(limit - 1).map(|(sort_key, _)| sort_key.clone()) } else { None };
    let tokens = entries.into_iter().take(limit).map(|(_, entry)| decode(entry)).collect::<Result<_, E>>()?;
    Ok(DeadTokensPage { tokens, next_cursor })
}
