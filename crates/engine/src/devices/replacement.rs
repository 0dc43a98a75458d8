//! Moves a delivery whose device is gone to a device that was registered since, as after a reinstall. The delivery keeps
//! its slot, and later claims find the new device by the token hash on record.

use std::cmp::Reverse;
use std::time::Duration;

use belfry_core::policy::DeviceScope;
use belfry_core::ports::StoreError;
use belfry_core::ports::caps::{CapLimit, ReserveRequest, ReserveResult};
use belfry_core::ports::recipients::{Device, PlannedDevice};
use belfry_domain::device::DeviceStatus;
use belfry_domain::{Delivery, KeyKind, NotificationId, derive_key};

use super::{DeviceLookup, has_moved};

/// How long a device stays reserved after its delivery's expiry. From then on, the recorded token keeps others out.
const RESERVATION_WINDOW: Duration = Duration::from_secs(24 * 3_600);

impl DeviceLookup<'_> {
    /// Returns the device that takes the place of the planned one. No other delivery of the notification gets it.
    pub(super) async fn find_replacement(&self, planned: &PlannedDevice) -> Result<Option<Device>, StoreError> {
        let deps = &self.engine.deps;
        let owner = self.owner();
        let mut devices =
            deps.recipients.get_recipient(&owner, &planned.device.recipient).await?.unwrap_or_default().devices;
        devices.retain(|device| self.can_replace(device, planned));
        devices.sort_by_key(|device| Reverse((device.has_token(&self.delivery.address_hash), device.registered_at)));
        for device in devices {
            if self.take_device(&device).await? {
                return Ok(Some(device));
            }
        }
        Ok(None)
    }

    /// Reserves the device if it is new to the notification. Every device gets its own digest, so for a digest it must be
    /// new to each item.
    async fn take_device(&self, device: &Device) -> Result<bool, StoreError> {
        let items = &self.claim.notification.digest_items;
        let intents = if items.is_empty() { std::slice::from_ref(&self.delivery.notification) } else { items };
        let has_own_token = device.has_token(&self.delivery.address_hash);
        let is_rival = |other: &Delivery| {
            other.slot != self.delivery.slot
                && (other.stored_device_id() == Some(&device.id) || device.has_token(&other.address_hash))
        };
        for &intent in intents {
            let record = self.engine.deps.deliveries.without_history().read(&self.owner(), intent).await?;
            let is_free = record.map_or(has_own_token, |record| {
                (has_own_token || device.registered_at >= record.notification.created_at)
                    && !record.deliveries.iter().any(is_rival)
            });
            if !is_free || !self.reserve_device(intent, device).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn can_replace(&self, device: &Device, planned: &PlannedDevice) -> bool {
        let policy = self.engine.policy();
        let planned_scope = DeviceScope { app: planned.app.as_deref(), environment: planned.environment.as_deref() };
        let may_move = !self.delivery.this_send_may_have_arrived() && !policy.is_sensitive(&self.delivery.class);
        device.status == DeviceStatus::Live
            && device.id != planned.device.device
            && !has_moved(device, self.delivery, planned)
            && policy.reroute(device.kind, device.scope()) == policy.reroute(device.kind, planned_scope)
            && (device.has_token(&self.delivery.address_hash) || may_move)
    }

    /// Decides between deliveries that want the same device at once, with a cap of one per notification and device.
    async fn reserve_device(&self, intent: NotificationId, device: &Device) -> Result<bool, StoreError> {
        let ledger_key = derive_key(KeyKind::Cap, &[intent.0.as_bytes(), device.id.as_bytes()]);
        let request = ReserveRequest {
            limits: vec![CapLimit { ledger_key, limit: 1, window: RESERVATION_WINDOW, group: None }],
            reservation_key: self.delivery.id.0,
            max_duration: self.delivery.expires_at.since(self.engine.deps.clock.now()),
        };
        match self.engine.deps.caps.reserve_caps(vec![request]).await?.pop() {
            Some(ReserveResult::Reserved) => Ok(true),
            Some(ReserveResult::Full { .. }) => Ok(false),
            Some(ReserveResult::Unavailable) | None => {
                Err(StoreError::Unavailable("a device could not be reserved".into()))
            }
        }
    }
}
