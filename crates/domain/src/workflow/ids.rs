//! The ids of triggers, runs, batches and the notifications of steps. All derive from the caller's key.

use crate::key::{BatchId, Key, KeyKind, NotificationId, RunId, TriggerId, derive_key};
use crate::time::UnixMs;

impl Key {
    /// Returns this key with the first two bytes of `other`, so that a sharded store keeps both on one shard.
    #[must_use]
    pub fn in_partition_of(self, other: Self) -> Self {
        let mut bytes = *self.as_bytes();
        bytes[..2].copy_from_slice(&other.as_bytes()[..2]);
        Self::from_bytes(bytes)
    }
}

/// Returns a key in the partition that holds a recipient's runs and batches, so one transaction can change them.
#[must_use]
pub fn recipient_partition(recipient: &str) -> Key {
    derive_key(KeyKind::RunGroup, &[recipient.as_bytes()])
}

impl TriggerId {
    /// Derives the id of a trigger received over HTTP.
    #[must_use]
    pub fn from_idempotency_key(tenant: &str, environment: &str, namespace: &str, key: &str) -> Self {
        Self(derive_key(KeyKind::Trigger, &[tenant, environment, "http", namespace, key].map(str::as_bytes)))
    }

    /// Derives the id of the trigger that `route` creates from an event.
    #[must_use]
    pub fn from_event(tenant: &str, environment: &str, source: &str, event_id: &str, route: &str) -> Self {
        Self(derive_key(KeyKind::Trigger, &[tenant, environment, "event", source, event_id, route].map(str::as_bytes)))
    }

    /// Derives the id of the trigger for one run of a schedule.
    #[must_use]
    pub fn from_schedule_slot(tenant: &str, environment: &str, schedule: &str, due_at: UnixMs) -> Self {
        let due_at = due_at.0.to_string();
        Self(derive_key(KeyKind::Trigger, &[tenant, environment, "slot", schedule, due_at.as_str()].map(str::as_bytes)))
    }
}

impl RunId {
    /// Derives the id of a recipient's run. It is the same however many topics lead to the recipient.
    #[must_use]
    pub fn new(trigger: TriggerId, recipient: &str) -> Self {
        let parts: [&[u8]; 2] = [trigger.0.as_bytes(), recipient.as_bytes()];
        Self(derive_key(KeyKind::Run, &parts).in_partition_of(recipient_partition(recipient)))
    }

    /// Derives the id of the run that continues the workflow when `batch` closes.
    #[must_use]
    pub fn from_batch(batch: BatchId) -> Self {
        Self(derive_key(KeyKind::Run, &[batch.0.as_bytes().as_slice()]).in_partition_of(batch.0))
    }

    /// Derives the id of the run that takes this merged run's item from `trigger` to another batch.
    #[must_use]
    pub fn for_item(self, trigger: TriggerId) -> Self {
        let parts: [&[u8]; 3] = [b"item", self.0.as_bytes(), trigger.0.as_bytes()];
        Self(derive_key(KeyKind::Run, &parts).in_partition_of(self.0))
    }

    /// Derives the id of the notification of this run's `send` step.
    #[must_use]
    pub fn notification_id(self, step_name: &str) -> NotificationId {
        NotificationId(self.step_key(step_name))
    }

    pub(super) fn step_key(self, step_name: &str) -> Key {
        let parts: [&[u8]; 2] = [self.0.as_bytes(), step_name.as_bytes()];
        derive_key(KeyKind::RunStep, &parts)
    }
}

impl BatchId {
    /// Derives a batch's id from the run that opens it. A run that failed when its batch closed may open another after
    /// a redrive, so the number of redrives is part of the id.
    #[must_use]
    pub fn new(group: Key, first_run: RunId, redrives: u16) -> Self {
        let parts: [&[u8]; 3] = [group.as_bytes(), first_run.0.as_bytes(), &redrives.to_be_bytes()];
        Self(derive_key(KeyKind::Batch, &parts).in_partition_of(first_run.0))
    }
}
