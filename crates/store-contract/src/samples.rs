//! Sample records that tests put into a store.

use belfry_core::message::{Address, RenderedContent};
use belfry_core::ports::api_keys::{ApiKey, KeyPermission};
use belfry_core::ports::broadcasts::CreateBroadcastResult;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::version_stamp;
use belfry_core::ports::outbox::OutboxMessage;
use belfry_core::ports::pauses::PauseRecord;
use belfry_core::ports::pauses::PutPauseResult;
use belfry_core::ports::recipients::{DeadToken, DeviceRef, DeviceToken, NewDevice};
use belfry_core::ports::recipients::{Device, RegisterDeviceResult};
use belfry_core::ports::records::RecordWrite;
use belfry_core::ports::schedules::Schedule;
use belfry_core::ports::schedules::{ScheduleRecord, WriteScheduleResult};
use belfry_core::ports::suppressions::PutSuppressionResult;
use belfry_core::ports::suppressions::SuppressionEntry;
use belfry_domain::broadcast::{Broadcast, BroadcastPlan, NewBroadcast};
use belfry_domain::device::TokenRejection;
use belfry_domain::pause::{Pause, PauseTarget};
use belfry_domain::schedule::MissedSlotPolicy;
use belfry_domain::suppression::SuppressionKind;
use belfry_domain::{BroadcastId, ChannelKind, DeliveryId, Key, UnixMs};

use crate::fixture::{acme, notification_id};
use crate::harness::{Harness, START};

pub fn api_key(n: i64) -> ApiKey {
    ApiKey {
        id: format!("key_{n:012x}"),
        name: Some(format!("number {n}")),
        tenant: "acme".into(),
        environment: "live".into(),
        namespace: "main".into(),
        permissions: vec![KeyPermission::Send, KeyPermission::Read],
        hash: format!("{n:064x}"),
        is_operator: false,
        created_at: UnixMs(START.0 + n),
        revoked_at: None,
        only: None,
        expires_at: None,
        retires_at: None,
    }
}

pub fn new_broadcast(owner: &Owner, key: &str) -> Broadcast {
    let Owner { tenant, environment } = owner.clone();
    let params = NewBroadcast {
        id: BroadcastId::from_idempotency_key(&tenant, &environment, "main", key),
        tenant,
        environment,
        name: key.to_owned(),
        class: "marketing".into(),
        created_by: "key_1".into(),
        plan: BroadcastPlan::default(),
    };
    Broadcast::new_broadcast(params, START)
}

pub fn outbox_message(tenant: &str, to: &str) -> OutboxMessage {
    OutboxMessage {
        seq: 0,
        at: START,
        tenant: tenant.into(),
        environment: "live".into(),
        channel: ChannelKind::Sms,
        notification: notification_id("k"),
        delivery: DeliveryId::new(notification_id("k"), "sms", "phone"),
        send_key: "00".into(),
        to: to.into(),
        message: RenderedContent::Sms { text: "hello".into(), from: None },
        collapse: None,
    }
}

/// Builds a pause for all tenants that begins at the start of the test and never ends.
pub fn global_pause(target: PauseTarget) -> PauseRecord {
    let pause = Pause { target, tenant: None, since: START, until: None, forced: false };
    PauseRecord { pause, set_by: "key_1".into(), reason: None }
}

pub fn device_token(name: &str) -> DeviceToken {
    DeviceToken { token: Address(format!("token {name}")), hash: format!("hash {name}"), mask: format!("…{name}") }
}

pub fn device(id: &str, token_name: &str) -> NewDevice {
    NewDevice {
        id: id.into(),
        kind: ChannelKind::Apns,
        app: Some("app.example".into()),
        environment: None,
        activity: None,
        push_type: None,
        is_self_registered: false,
        token: device_token(token_name),
    }
}

pub fn device_ref(recipient: &str, device: &str) -> DeviceRef {
    DeviceRef { recipient: recipient.into(), device: device.into() }
}

/// Builds a provider's report that the token of a stored device is invalid.
pub fn token_report(device: &DeviceRef, token: &str, reason: TokenRejection, reported_at: UnixMs) -> DeadToken {
    DeadToken {
        kind: ChannelKind::Apns,
        app: Some("app.example".into()),
        environment: None,
        recipient: Some(device.recipient.clone()),
        device: Some(device.device.clone()),
        hash: format!("hash {token}"),
        token_sha256: format!("sha256 {token}"),
        rejection: reason,
        since: None,
        reported_at,
        notification: notification_id("k"),
        delivery: DeliveryId::new(notification_id("k"), "apns", "phone"),
    }
}

/// Builds a schedule that is due `due_in_ms` milliseconds after the start of the test.
pub fn schedule(name: &str, due_in_ms: i64) -> Schedule {
    schedule_for_owner(&acme(), name, due_in_ms)
}

pub fn schedule_for_owner(owner: &Owner, name: &str, due_in_ms: i64) -> Schedule {
    Schedule {
        tenant: owner.tenant.clone(),
        environment: owner.environment.clone(),
        name: name.into(),
        cron: "*/5 9-17 * * mon-fri".into(),
        time_zone: "Europe/Stockholm".into(),
        missed_slot_policy: MissedSlotPolicy::Skip,
        until: None,
        notification: r#"{"class":"digest","to":{"email":"ann@example.com"}}"#.into(),
        paused: None,
        created_at: START,
        changed_at: START,
        changed_by: "key_1".into(),
        next_slot: Some(UnixMs(START.0 + due_in_ms)),
        last_run: None,
        missed_count: 0,
        waiting_slot: None,
    }
}

/// Builds a manual suppression that never expires.
pub fn manual_suppression(address: &str, since: UnixMs) -> SuppressionEntry {
    SuppressionEntry {
        channel: ChannelKind::Email,
        address_hash: format!("hash of {address}"),
        address_mask: format!("{address}…"),
        kind: SuppressionKind::Manual,
        category: None,
        brand: None,
        except: Vec::new(),
        sender: None,
        since,
        until: None,
        origin: "key_1".into(),
        note: None,
        people: Default::default(),
    }
}

/// A workflow record's key. Keys with the same `partition` are on one shard, and consecutive partitions on different
/// ones.
pub const fn workflow_key(partition: u8, number: u16) -> Key {
    let [high, low] = number.to_be_bytes();
    Key::from_bytes([0, partition, 0, 0, 0, 0, 0, 0, 0, 0, high, low])
}

/// Builds a workflow record's body. Each version has a different version stamp, and version 0 stands for no record.
pub fn workflow_body(version: u8) -> Vec<u8> {
    vec![version; if version == 0 { 0 } else { 40 }]
}

/// Replaces one version of a workflow record with another, outside any queue or list.
pub fn workflow_write(key: Key, expected_version: u8, next_version: u8) -> RecordWrite {
    RecordWrite {
        key,
        expected_stamp: version_stamp(&workflow_body(expected_version)).to_vec(),
        body: workflow_body(next_version),
        due: None,
        leave_lists: Vec::new(),
        join_lists: Vec::new(),
    }
}

impl Harness {
    pub async fn create_broadcast(&self, broadcast: &Broadcast) {
        assert_eq!(self.store.create_broadcast(broadcast, "{}").await.unwrap(), CreateBroadcastResult::Created);
    }

    /// Stores the pause. Returns the stored pause and whether it is new.
    pub async fn save_pause(&self, record: &PauseRecord) -> (PauseRecord, bool) {
        match self.store.save_pause(record).await.unwrap() {
            PutPauseResult::Stored { pause, is_new } => (*pause, is_new),
            PutPauseResult::TooMany => panic!("unexpectedly reached the pause limit"),
        }
    }

    pub async fn register(&self, recipient: &str, device: NewDevice) -> Device {
        self.register_for(&acme(), recipient, device).await
    }

    pub async fn register_for(&self, owner: &Owner, recipient: &str, device: NewDevice) -> Device {
        match self.store.register_device(owner, recipient, &device, self.now()).await.unwrap() {
            RegisterDeviceResult::Stored(stored) => *stored,
            RegisterDeviceResult::TooMany => panic!("unexpectedly reached the device limit"),
        }
    }

    pub async fn load_schedule(&self, owner: &Owner, name: &str) -> Option<ScheduleRecord> {
        self.store.get_schedule(owner, name).await.unwrap()
    }

    /// Stores a new schedule.
    pub async fn create_schedule(&self, schedule: &Schedule) {
        assert_eq!(
            self.store.write_schedule(&schedule.owner(), &schedule.name, None, Some(schedule)).await.unwrap(),
            WriteScheduleResult::Done
        );
    }

    /// Stores the suppression and returns it as stored.
    pub async fn suppress(&self, owner: &Owner, entry: &SuppressionEntry) -> SuppressionEntry {
        match self.store.put_suppression(owner, entry).await.unwrap() {
            PutSuppressionResult::Stored(stored) => *stored,
            PutSuppressionResult::TooMany => panic!("unexpectedly reached the suppression limit"),
        }
    }
}
