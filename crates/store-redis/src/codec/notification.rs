//! Encoding of a notification's body. Follows the same rules as a delivery's body in [`super::delivery_body`].

use std::borrow::Cow;

use belfry_domain::device::SkippedDevice;
use belfry_domain::inbox::MessageSources;
use belfry_domain::message_id::MessageIdVersion;
use belfry_domain::notification::{Collapse, Fingerprint, Notification, SkippedChannels, TemplateRef, WorkflowOrigin};
use belfry_domain::workflow::RunId;
use belfry_domain::{Key, NotificationId, UnixMs};
use minicbor::bytes::ByteArray;
use minicbor::{Decode, Encode};

use super::delivery_body::{
    decode_notification_id, encode_notification_id, from_cbor, parse_name, to_millis, write_cbor,
};
use super::hex::Hex;
use super::{Result, corrupt};

#[derive(Encode, Decode)]
#[cbor(map)]
struct StoredNotification<'a> {
    #[n(0)]
    id: ByteArray<12>,
    #[b(1)]
    tenant: &'a str,
    #[b(2)]
    environment: &'a str,
    #[b(3)]
    class: &'a str,
    #[n(4)]
    created_at: i64,
    #[n(5)]
    remembered_until: i64,
    #[b(6)]
    entry_point: &'a str,
    #[b(7)]
    template: Option<StoredTemplate<'a>>,
    #[b(8)]
    scope: Option<&'a str>,
    #[b(9)]
    reference: Option<&'a str>,
    #[b(10)]
    group: Option<&'a str>,
    #[b(11)]
    collapse: Option<&'a str>,
    #[n(12)]
    collapse_version: Option<i64>,
    #[n(13)]
    send_at: Option<i64>,
    #[n(14)]
    expires_at: i64,
    #[b(15)]
    traceparent: Option<&'a str>,
    #[b(16)]
    metadata: Option<&'a str>,
    #[b(17)]
    fingerprint_parts: Vec<StoredFingerprintPart<'a>>,
    #[n(18)]
    keep_content_ms: u64,
    #[b(19)]
    recipient: Option<&'a str>,
    #[b(20)]
    excluded_devices: Option<Vec<StoredExcludedDevice<'a>>>,
    #[b(21)]
    digest: Option<&'a str>,
    #[n(22)]
    digest_item_ids: Option<Vec<ByteArray<12>>>,
    #[b(23)]
    requested_by: Option<&'a str>,
    #[b(24)]
    event_id: Option<&'a str>,
    /// Absent for version 1.
    #[n(25)]
    message_id_version: Option<u8>,
    #[b(26)]
    brand: Option<&'a str>,
    #[b(27)]
    workflow: Option<StoredWorkflowOrigin<'a>>,
    #[b(28)]
    category: Option<&'a str>,
    #[n(29)]
    requested_expires_at: Option<i64>,
    #[b(30)]
    skipped_channels: Option<Vec<(&'a str, &'a str)>>,
    #[n(31)]
    provider_test: Option<bool>,
    #[n(32)]
    marks_origin: Option<bool>,
}

#[derive(Encode, Decode)]
#[cbor(map)]
struct StoredWorkflowOrigin<'a> {
    #[b(0)]
    name: &'a str,
    #[n(1)]
    run: ByteArray<12>,
    #[b(2)]
    step: &'a str,
    /// Each channel with its reason.
    #[b(3)]
    skipped_channels: Option<Vec<(&'a str, &'a str)>>,
    #[n(4)]
    sources: Option<(Vec<ByteArray<12>>, i64)>,
    /// The sequence in `sources`.
    #[n(5)]
    sequence: Option<i64>,
}

#[derive(Encode, Decode)]
#[cbor(map)]
struct StoredTemplate<'a> {
    #[b(0)]
    name: &'a str,
    #[b(1)]
    version: &'a str,
    #[b(2)]
    locale: &'a str,
}

/// A device that was excluded because nothing may be sent to it.
#[derive(Encode, Decode)]
#[cbor(map)]
struct StoredExcludedDevice<'a> {
    #[b(0)]
    device: &'a str,
    #[b(1)]
    kind: &'a str,
    #[b(2)]
    reason: &'a str,
    #[n(3)]
    since: i64,
}

/// One part of a request fingerprint.
#[derive(Encode, Decode)]
#[cbor(array)]
struct StoredFingerprintPart<'a> {
    #[b(0)]
    pointer: &'a str,
    #[b(1)]
    hash: Hex<'a>,
}

pub fn encode_notification_body(notification: &Notification, out: &mut Vec<u8>) {
    let stored = StoredNotification {
        id: (*notification.id.0.as_bytes()).into(),
        tenant: &notification.tenant,
        environment: &notification.environment,
        class: &notification.class,
        created_at: notification.created_at.0,
        remembered_until: notification.dedup_until.0,
        entry_point: notification.entry_point.name(),
        template: notification.template.as_ref().map(|template| StoredTemplate {
            name: &template.name,
            version: &template.version,
            locale: &template.locale,
        }),
        scope: notification.scope.as_deref(),
        reference: notification.reference.as_deref(),
        group: notification.group.as_deref(),
        collapse: notification.collapse.as_ref().map(|collapse| collapse.key.as_str()),
        collapse_version: notification.collapse.as_ref().and_then(|collapse| collapse.version),
        send_at: to_millis(notification.send_at),
        expires_at: notification.expires_at.0,
        traceparent: notification.traceparent.as_deref(),
        metadata: notification.metadata.as_deref(),
        fingerprint_parts: notification.fingerprint.field_hashes.iter().map(StoredFingerprintPart::new).collect(),
        keep_content_ms: notification.keep_content_ms,
        recipient: notification.recipient.as_deref(),
        excluded_devices: Some(notification.skipped_devices.iter().map(StoredExcludedDevice::new).collect())
            .filter(|items: &Vec<_>| !items.is_empty()),
        digest: notification.digest_key.as_deref(),
        requested_by: notification.requested_by.as_deref(),
        event_id: notification.event_id.as_deref(),
        workflow: notification.workflow.as_deref().map(StoredWorkflowOrigin::new),
        brand: notification.brand.as_deref(),
        category: notification.category.as_deref(),
        provider_test: notification.provider_test,
        marks_origin: notification.marks_origin.then_some(true),
        requested_expires_at: notification.requested_expires_at.map(|at| at.0),
        skipped_channels: encode_skipped_channels(&notification.skipped_channels),
        message_id_version: match notification.message_id_version {
            MessageIdVersion::V1 => None,
            MessageIdVersion::V2 => Some(2),
            MessageIdVersion::V2LoginCode => Some(3),
            MessageIdVersion::V2PreviousBucket => Some(4),
        },
        digest_item_ids: Some(notification.digest_items.iter().copied().map(encode_notification_id).collect())
            .filter(|items: &Vec<_>| !items.is_empty()),
    };
    write_cbor(&stored, out);
}

/// Decodes a notification's body. `fingerprint` is the hash of the whole request, which is stored in the header.
pub fn decode_notification_body(body: &[u8], fingerprint: String) -> Result<Notification> {
    let stored: StoredNotification<'_> = from_cbor("a notification", body)?;
    let decode_part = |part: StoredFingerprintPart<'_>| (part.pointer.to_owned(), part.hash.0.into_owned());
    let to_owned = |text: Option<&str>| text.map(str::to_owned);
    Ok(Notification {
        id: NotificationId(Key::from_bytes(stored.id.into())),
        tenant: stored.tenant.to_owned(),
        environment: stored.environment.to_owned(),
        class: stored.class.to_owned(),
        created_at: UnixMs(stored.created_at),
        dedup_until: UnixMs(stored.remembered_until),
        entry_point: parse_name(stored.entry_point)?,
        template: stored.template.map(|template| TemplateRef {
            name: template.name.to_owned(),
            version: template.version.to_owned(),
            locale: template.locale.to_owned(),
        }),
        scope: to_owned(stored.scope),
        reference: to_owned(stored.reference),
        group: to_owned(stored.group),
        collapse: stored.collapse.map(|key| Collapse { key: key.to_owned(), version: stored.collapse_version }),
        send_at: stored.send_at.map(UnixMs),
        expires_at: UnixMs(stored.expires_at),
        traceparent: to_owned(stored.traceparent),
        metadata: to_owned(stored.metadata),
        fingerprint: Fingerprint {
            request_hash: fingerprint,
            field_hashes: stored.fingerprint_parts.into_iter().map(decode_part).collect(),
        },
        keep_content_ms: stored.keep_content_ms,
        recipient: to_owned(stored.recipient),
        skipped_devices: stored
            .excluded_devices
            .unwrap_or_default()
            .into_iter()
            .map(StoredExcludedDevice::decode)
            .collect::<Result<_>>()?,
        digest_key: to_owned(stored.digest),
        requested_by: to_owned(stored.requested_by),
        event_id: to_owned(stored.event_id),
        workflow: stored.workflow.map(StoredWorkflowOrigin::decode).transpose()?,
        brand: to_owned(stored.brand),
        category: to_owned(stored.category),
        provider_test: stored.provider_test,
        marks_origin: stored.marks_origin.is_some(),
        requested_expires_at: stored.requested_expires_at.map(UnixMs),
        skipped_channels: decode_skipped_channels(stored.skipped_channels)?,
        message_id_version: match stored.message_id_version {
            None => MessageIdVersion::V1,
            Some(2) => MessageIdVersion::V2,
            Some(3) => MessageIdVersion::V2LoginCode,
            Some(4) => MessageIdVersion::V2PreviousBucket,
            // Reject an unknown version: guessing could give two attempts of one send different Message-IDs.
            Some(_) => return Err(corrupt("a Message-ID version")),
        },
        digest_items: stored.digest_item_ids.unwrap_or_default().into_iter().map(decode_notification_id).collect(),
    })
}

impl<'a> StoredWorkflowOrigin<'a> {
    fn new(origin: &'a WorkflowOrigin) -> Self {
        let skipped_channels = encode_skipped_channels(&origin.skipped_channels);
        let sources = (origin.sources.as_ref())
            .map(|sources| (sources.keys.iter().map(|key| (*key.as_bytes()).into()).collect(), sources.at.0));
        Self {
            name: &origin.name,
            run: (*origin.run.0.as_bytes()).into(),
            step: &origin.step,
            skipped_channels,
            sources,
            sequence: origin.sources.as_ref().and_then(|sources| sources.sequence),
        }
    }

    fn decode(self) -> Result<Box<WorkflowOrigin>> {
        let run = RunId(Key::from_bytes(self.run.into()));
        let skipped_channels = decode_skipped_channels(self.skipped_channels)?;
        let sources = self.sources.map(|(keys, at)| MessageSources {
            keys: keys.into_iter().map(|key| Key::from_bytes(key.into())).collect(),
            at: UnixMs(at),
            sequence: self.sequence,
        });
        Ok(Box::new(WorkflowOrigin {
            name: self.name.to_owned(),
            run,
            step: self.step.to_owned(),
            skipped_channels,
            sources,
        }))
    }
}

impl<'a> StoredExcludedDevice<'a> {
    fn new(excluded: &'a SkippedDevice) -> Self {
        Self {
            device: &excluded.device_id,
            kind: excluded.channel.name(),
            reason: excluded.reason.name(),
            since: excluded.since.0,
        }
    }

    fn decode(self) -> Result<SkippedDevice> {
        let Self { device, kind, reason, since } = self;
        Ok(SkippedDevice {
            device_id: device.to_owned(),
            channel: parse_name(kind)?,
            reason: parse_name(reason)?,
            since: UnixMs(since),
        })
    }
}

impl<'a> StoredFingerprintPart<'a> {
    fn new((pointer, hash): (&'a String, &'a String)) -> Self {
        Self { pointer, hash: Hex(Cow::Borrowed(hash)) }
    }
}

fn encode_skipped_channels(skipped: &SkippedChannels) -> Option<Vec<(&str, &str)>> {
    (!skipped.is_empty()).then(|| skipped.iter().map(|(channel, reason)| (channel.as_str(), reason.name())).collect())
}

fn decode_skipped_channels(stored: Option<Vec<(&str, &str)>>) -> Result<SkippedChannels> {
    stored.into_iter().flatten().map(|(channel, reason)| Ok((channel.to_owned(), parse_name(reason)?))).collect()
}
