//! A minimal reference model of the recipient store, built from lists and maps.

use std::collections::BTreeMap;

use belfry_core::ports::recipients::{
    DeadToken, Device, DeviceRef, DeviceToken, MAX_DEVICES, MAX_PREVIOUS_TOKENS, NewDevice, Profile, Recipient,
};
use belfry_domain::UnixMs;
use belfry_domain::device::{DeviceStatus, applies_to_registration};

/// The data of one owner.
#[derive(Default)]
pub struct Model {
    pub profiles: BTreeMap<String, Profile>,
    pub devices: BTreeMap<(String, String), Device>,
    dead_tokens: Vec<DeadToken>,
}

impl Model {
    pub fn recipient(&self, recipient: &str) -> Option<Recipient> {
        let devices: Vec<_> = self
            .devices
            .iter()
            .filter(|((device_recipient, _), _)| device_recipient == recipient)
            .map(|(_, device)| device.clone())
            .collect();
        let profile = self.profiles.get(recipient);
        (profile.is_some() || !devices.is_empty())
            .then(|| Recipient { profile: profile.cloned().unwrap_or_default(), devices })
    }

    pub fn remove_recipient(&mut self, recipient: &str) -> bool {
        let previous_device_count = self.devices.len();
        self.devices.retain(|(device_recipient, _), _| device_recipient != recipient);
        self.profiles.remove(recipient).is_some() || self.devices.len() < previous_device_count
    }

    /// Returns `None` if the recipient has too many devices.
    pub fn register(&mut self, recipient: &str, new_device: &NewDevice, now: UnixMs) -> Option<Device> {
        let key = (recipient.to_owned(), new_device.id.clone());
        let previous_device = self.devices.get(&key).cloned();
        let device_count = self.devices.keys().filter(|(device_recipient, _)| device_recipient == recipient).count();
        if previous_device.is_none() && device_count >= MAX_DEVICES {
            let dead = self.devices.iter().filter_map(|(key, device)| match device.status {
                DeviceStatus::Dead { at } if key.0 == recipient => Some((at, key.clone())),
                _ => None,
            });
            self.devices.remove(&dead.min()?.1);
        }
        let has_same_token = |existing: &Device| {
            (existing.kind, &existing.app) == (new_device.kind, &new_device.app)
                && existing.token.hash == new_device.token.hash
        };
        self.devices.retain(|_, existing| !has_same_token(existing));
        let mut previous_tokens: Vec<DeviceToken> = Vec::new();
        if let Some(previous_device) = &previous_device
            && (previous_device.kind, &previous_device.app, &previous_device.environment)
                == (new_device.kind, &new_device.app, &new_device.environment)
        {
            for token in [vec![previous_device.token.clone()], previous_device.previous_tokens.clone()].concat() {
                if token.hash != new_device.token.hash && !previous_tokens.contains(&token) {
                    previous_tokens.push(token);
                }
            }
            previous_tokens.truncate(MAX_PREVIOUS_TOKENS);
        }
        let device = Device {
            id: new_device.id.clone(),
            kind: new_device.kind,
            app: new_device.app.clone(),
            environment: new_device.environment.clone(),
            activity: None,
            push_type: None,
            is_self_registered: false,
            token: new_device.token.clone(),
            added_at: previous_device.as_ref().map(|previous| previous.added_at.unwrap_or(previous.registered_at)),
            registered_at: previous_device.map_or(now, |previous_device| previous_device.registered_at.max(now)),
            status: DeviceStatus::Live,
            previous_tokens,
        };
        self.devices.insert(key, device.clone());
        Some(device)
    }

    pub fn remove_device(&mut self, device: &DeviceRef) -> bool {
        self.devices.remove(&(device.recipient.clone(), device.device.clone())).is_some()
    }

    fn reported_device(&mut self, report: &DeadToken) -> Option<&mut Device> {
        let device = self.devices.get_mut(&(report.recipient.clone()?, report.device.clone()?))?;
        let same_app = [&device.app, &report.app].contains(&&None) || device.app == report.app;
        (device.token.hash == report.hash && device.kind == report.kind && same_app).then_some(device)
    }

    pub fn invalidate_token(&mut self, report: &DeadToken) -> bool {
        let same_entry = |entry: &DeadToken| {
            (entry.kind, &entry.app, &entry.hash, entry.rejection)
                == (report.kind, &report.app, &report.hash, report.rejection)
        };
        if !self.dead_tokens.iter().any(|entry| same_entry(entry) && entry.reported_at >= report.reported_at) {
            self.dead_tokens.retain(|entry| !same_entry(entry));
            self.dead_tokens.push(report.clone());
        }
        let Some(device) = self.reported_device(report) else { return false };
        if !applies_to_registration(device.registered_at, report.since, report.reported_at) {
            return false;
        }
        let new_status = DeviceStatus::from_rejection(report.rejection, report.since.unwrap_or(report.reported_at));
        let severity = |status: DeviceStatus| match status {
            DeviceStatus::Live => 0,
            DeviceStatus::Quarantined { .. } => 1,
            DeviceStatus::Dead { .. } => 2,
        };
        let is_newer_quarantine = match (device.status, new_status) {
            (
                DeviceStatus::Quarantined { rejection: current_error, at },
                DeviceStatus::Quarantined { rejection: new_error, at: new_at },
            ) => current_error == new_error && new_at > at,
            _ => false,
        };
        if is_newer_quarantine || severity(new_status) > severity(device.status) {
            device.status = new_status;
        }
        device.status == new_status
    }

    pub fn restore_token(&mut self, report: &DeadToken) {
        let same_report = |entry: &DeadToken| {
            (entry.kind, &entry.app, &entry.hash, entry.rejection, entry.reported_at)
                == (report.kind, &report.app, &report.hash, report.rejection, report.reported_at)
        };
        self.dead_tokens.retain(|entry| !same_report(entry));
        let new_status = DeviceStatus::from_rejection(report.rejection, report.since.unwrap_or(report.reported_at));
        if let Some(device) = self.reported_device(report)
            && device.status == new_status
        {
            device.status = DeviceStatus::Live;
        }
    }

    /// Returns the reports sorted by the time received. The stores may order ties differently.
    pub fn dead_tokens_since(&self, since: UnixMs) -> Vec<DeadToken> {
        let mut reports: Vec<_> = self.dead_tokens.iter().filter(|entry| entry.reported_at >= since).cloned().collect();
        reports.sort_by_key(|entry| entry.reported_at);
        reports
    }
}
