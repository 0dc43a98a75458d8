//! Encoding of a delivery's body, the part that only Belfry reads. It is CBOR with numeric field keys. Numbers are
//! never reused, and every added field is optional and omitted when unused.
//!
//! Fields that are in the header are not repeated.

use std::borrow::Cow;
use std::str::FromStr;
use std::time::Duration;

use belfry_domain::action::{Action, ActionRequest};
use belfry_domain::address_change::{FormerAddress, NewAddress};
use belfry_domain::delivery::{ManualResolution, StopRequest};
use belfry_domain::device::DeviceApp;
use belfry_domain::digest::{DigestMembership, DigestSlot};
use belfry_domain::escalation::EscalationStage;
use belfry_domain::outcome::{Reason, ReasonCode};
use belfry_domain::timeline::Timeline;
use belfry_domain::workflow::{RunId, Waiter};
use belfry_domain::{Delivery, Key, NotificationId, State, UnixMs};
use minicbor::bytes::ByteArray;
use minicbor::{Decode, Encode};

use super::event::StoredTimelineEntry;
use super::hex::Hex;
use super::{Result, corrupt};

#[derive(Encode, Decode)]
#[cbor(map)]
struct StoredDelivery<'a> {
    #[n(0)]
    id: ByteArray<12>,
    #[b(1)]
    channel: &'a str,
    #[b(2)]
    slot: &'a str,
    #[b(3)]
    class: &'a str,
    /// Time until which the delivery is scheduled or deferred.
    #[n(4)]
    state_until: Option<i64>,
    #[b(5)]
    state_reason: Option<&'a str>,
    #[n(6)]
    send_number: u32,
    #[n(7)]
    attempt_count: Option<u32>,
    #[n(8)]
    unknown_outcome_count: Option<u32>,
    #[n(9)]
    first_unknown_at: Option<i64>,
    #[n(10)]
    maybe_sent: Option<bool>,
    #[n(11)]
    possibly_reached: Option<bool>,
    #[n(12)]
    possibly_duplicated: Option<bool>,
    #[n(13)]
    lease_expiries: Option<u32>,
    #[n(14)]
    solo_lease_expiries: Option<u32>,
    #[b(15)]
    stop: Option<StoredStop<'a>>,
    #[n(16)]
    created_at: i64,
    #[n(17)]
    expires_at: i64,
    #[n(18)]
    receipt_until: Option<i64>,
    #[b(19)]
    provider_ref: Option<&'a str>,
    #[b(20)]
    content_hash: Hex<'a>,
    #[b(21)]
    address_mask: &'a str,
    #[b(22)]
    address_hash: Hex<'a>,
    #[b(23)]
    last_reason: Option<StoredReason<'a>>,
    #[b(24)]
    manual_resolution: Option<StoredManualResolution<'a>>,
    #[b(25)]
    actions: Option<Vec<StoredAction<'a>>>,
    #[b(26)]
    timeline: Vec<StoredTimelineEntry<'a>>,
    #[n(27)]
    omitted_entry_count: Option<u32>,
    #[b(28)]
    original_address_hash: Option<Hex<'a>>,
    #[b(29)]
    device_app: Option<&'a str>,
    #[b(30)]
    device_environment: Option<&'a str>,
    #[b(31)]
    suppressed_at_accept: Option<&'a str>,
    #[n(32)]
    digest_membership: Option<StoredDigestMembership>,
    #[b(33)]
    stage: Option<StoredStage<'a>>,
    #[n(34)]
    generation: Option<u64>,
    #[n(35)]
    opened_at: Option<i64>,
    #[n(36)]
    clicked_at: Option<i64>,
    #[n(37)]
    unsubscribed_at: Option<i64>,
    #[n(38)]
    engagement_nonce: Option<u32>,
    /// The run, and whether it reads the outcome.
    #[n(39)]
    waiter: Option<(ByteArray<12>, bool)>,
    /// Milliseconds before `created_at`, which is usually 0.
    #[n(40)]
    profile_age: Option<i64>,
    #[b(41)]
    new_address: Option<StoredNewAddress<'a>>,
    /// Each one's hash, mask and last send.
    #[b(42)]
    former_addresses: Option<Vec<(Hex<'a>, &'a str, u32)>>,
    /// Milliseconds after `created_at`, which is usually 0.
    #[n(43)]
    email_date_offset: Option<i64>,
}

#[derive(Encode, Decode)]
#[cbor(map)]
struct StoredNewAddress<'a> {
    #[b(0)]
    address: Option<&'a str>,
    #[b(1)]
    link_token: Option<&'a str>,
}

#[derive(Encode, Decode)]
#[cbor(map)]
struct StoredStage<'a> {
    #[n(0)]
    number: u8,
    #[n(1)]
    delay: Duration,
    #[b(2)]
    unless: &'a str,
    #[n(3)]
    begun_at: Option<i64>,
}

impl StoredStage<'_> {
    fn new(stage: EscalationStage) -> Self {
        Self {
            number: stage.number,
            delay: stage.delay,
            unless: stage.skip_if.name(),
            begun_at: to_millis(stage.started_at),
        }
    }

    fn decode(self) -> Result<EscalationStage> {
        let begun_at = self.begun_at.map(UnixMs);
        Ok(EscalationStage {
            number: self.number,
            delay: self.delay,
            skip_if: parse_name(self.unless)?,
            started_at: begun_at,
        })
    }
}

/// A digest item's slot, and the digest that it is about to be merged into.
#[derive(Encode, Decode)]
#[cbor(map)]
struct StoredDigestMembership {
    #[n(0)]
    group: ByteArray<12>,
    #[n(1)]
    until: i64,
    #[n(2)]
    digest: Option<ByteArray<12>>,
}

#[derive(Encode, Decode)]
#[cbor(map)]
pub struct StoredReason<'a> {
    #[b(0)]
    code: &'a str,
    #[b(1)]
    response: Option<&'a str>,
}

#[derive(Encode, Decode)]
#[cbor(map)]
struct StoredManualResolution<'a> {
    #[b(0)]
    by: &'a str,
    #[b(1)]
    reason: &'a str,
}

/// Why a delivery was stopped: superseded by `version`, merged into `digest`, or cancelled `by` an API key. If none is
/// set, it was no longer needed.
#[derive(Encode, Decode)]
#[cbor(map)]
struct StoredStop<'a> {
    #[n(0)]
    version: Option<i64>,
    #[b(1)]
    by: Option<&'a str>,
    #[b(2)]
    reason: Option<&'a str>,
    #[n(3)]
    digest: Option<ByteArray<12>>,
}

/// An operator's action: a resolution if `to` is set, a send-again if `send_again` is set, and otherwise a redrive.
#[derive(Encode, Decode)]
#[cbor(map)]
struct StoredAction<'a> {
    #[n(0)]
    key: ByteArray<12>,
    #[n(1)]
    after_send: Option<u32>,
    #[n(2)]
    send_again: Option<bool>,
    #[b(3)]
    to: Option<&'a str>,
    #[b(4)]
    reason: Option<&'a str>,
}

/// The delivery fields that are stored in the header.
pub struct DeliveryHeader {
    pub notification: NotificationId,
    pub tenant: String,
    pub lane: belfry_domain::Lane,
    pub state: belfry_domain::delivery::StateName,
    pub fence: u64,
    pub rev: u64,
    pub attempted: bool,
    pub due_at: UnixMs,
    pub lease: Duration,
    pub ended_at: Option<UnixMs>,
}

/// Returns `None` for the default value, so that this most common value takes no space in the encoding.
fn non_default<T: Default + PartialEq>(value: T) -> Option<T> {
    Some(value).filter(|value| *value != T::default())
}

pub(super) fn to_millis(time: Option<UnixMs>) -> Option<i64> {
    time.map(|time| time.0)
}

/// Parses an enum value from its name.
pub(super) fn parse_name<T: FromStr>(name: &str) -> Result<T> {
    name.parse().map_err(|_| corrupt("a name in a record"))
}

pub(super) fn write_cbor<T: Encode<()>>(value: &T, out: &mut Vec<u8>) {
    // Writing to a vector cannot fail.
    minicbor::encode(value, out).unwrap_or_default();
}

pub(super) fn from_cbor<'a, T: Decode<'a, ()>>(what: &str, body: &'a [u8]) -> Result<T> {
    minicbor::decode(body).map_err(|_| corrupt(what))
}

const fn state_details(state: &State) -> (Option<i64>, Option<&'static str>) {
    match state {
        State::Scheduled { until } => (Some(until.0), None),
        State::Deferred { until, reason } => (Some(until.0), Some(reason.name())),
        State::Parked { reason } => (None, Some(reason.name())),
        _ => (None, None),
    }
}

pub fn encode_delivery_body(delivery: &Delivery, out: &mut Vec<u8>) {
    let (state_until, state_reason) = state_details(&delivery.state);
    let stored = StoredDelivery {
        id: (*delivery.id.0.as_bytes()).into(),
        channel: delivery.channel.name(),
        slot: &delivery.slot,
        class: &delivery.class,
        state_until,
        state_reason,
        send_number: delivery.send,
        attempt_count: non_default(delivery.attempts),
        unknown_outcome_count: non_default(delivery.unknown_outcomes),
        first_unknown_at: to_millis(delivery.first_unknown_at),
        maybe_sent: non_default(delivery.maybe_sent),
        possibly_reached: non_default(delivery.possibly_reached),
        possibly_duplicated: non_default(delivery.possibly_duplicated),
        lease_expiries: non_default(delivery.expired_leases),
        solo_lease_expiries: non_default(delivery.expired_leases_alone),
        stop: delivery.stop_request.as_ref().map(StoredStop::new),
        created_at: delivery.created_at.0,
        expires_at: delivery.expires_at.0,
        receipt_until: to_millis(delivery.receipt_until),
        provider_ref: delivery.provider_ref.as_deref(),
        content_hash: Hex(Cow::Borrowed(&delivery.content_hash)),
        address_mask: &delivery.address_mask,
        address_hash: Hex(Cow::Borrowed(&delivery.address_hash)),
        last_reason: delivery.last_reason.as_ref().map(StoredReason::new),
        manual_resolution: delivery
            .manual_resolution
            .as_ref()
            .map(|resolution| StoredManualResolution { by: &resolution.resolved_by, reason: &resolution.reason }),
        actions: Some(delivery.actions.iter().map(StoredAction::new).collect())
            .filter(|items: &Vec<_>| !items.is_empty()),
        timeline: delivery.timeline.entries.iter().map(StoredTimelineEntry::from_entry).collect(),
        omitted_entry_count: non_default(delivery.timeline.dropped_count),
        original_address_hash: delivery.original_address_hash.as_deref().map(|hash| Hex(Cow::Borrowed(hash))),
        device_app: delivery.device.as_ref().and_then(|device| device.app.as_deref()),
        device_environment: delivery.device.as_ref().and_then(|device| device.environment.as_deref()),
        suppressed_at_accept: delivery.suppressed_at_accept.map(ReasonCode::name),
        digest_membership: delivery.digest_membership.as_ref().map(StoredDigestMembership::new),
        generation: delivery.endpoint_generation,
        waiter: delivery.waiter.map(|waiter| ((*waiter.run.0.as_bytes()).into(), waiter.reads_outcome)),
        opened_at: to_millis(delivery.opened_at),
        clicked_at: to_millis(delivery.clicked_at),
        unsubscribed_at: to_millis(delivery.unsubscribed_at),
        engagement_nonce: delivery.engagement_nonce,
        email_date_offset: delivery.email_date.map(|at| at.0.wrapping_sub(delivery.created_at.0)),
        profile_age: delivery.profile_read_at.map(|at| delivery.created_at.0.wrapping_sub(at.0)),
        new_address: (delivery.new_address.as_deref())
            .map(|new| StoredNewAddress { address: new.address.as_deref(), link_token: new.link_token.as_deref() }),
        former_addresses: (!delivery.former_addresses.is_empty()).then(|| {
            let addresses = delivery.former_addresses.iter();
            addresses.map(|former| (Hex(Cow::Borrowed(&former.hash)), &*former.mask, former.until_send)).collect()
        }),
        stage: delivery.escalation_stage.map(StoredStage::new),
    };
    write_cbor(&stored, out);
}

pub fn decode_delivery_body(body: &[u8], header: DeliveryHeader) -> Result<Delivery> {
    let stored: StoredDelivery<'_> = from_cbor("a delivery", body)?;
    Ok(Delivery {
        id: belfry_domain::DeliveryId(Key::from_bytes(stored.id.into())),
        notification: header.notification,
        channel: parse_name(stored.channel)?,
        slot: stored.slot.to_owned(),
        class: stored.class.to_owned(),
        lane: header.lane,
        tenant: header.tenant,
        state: super::event::decode_state(header.state, header.fence, stored.state_until, stored.state_reason)?,
        rev: header.rev,
        send: stored.send_number,
        attempts: stored.attempt_count.unwrap_or_default(),
        unknown_outcomes: stored.unknown_outcome_count.unwrap_or_default(),
        first_unknown_at: stored.first_unknown_at.map(UnixMs),
        maybe_sent: stored.maybe_sent.unwrap_or_default(),
        possibly_reached: stored.possibly_reached.unwrap_or_default(),
        possibly_duplicated: stored.possibly_duplicated.unwrap_or_default(),
        expired_leases: stored.lease_expiries.unwrap_or_default(),
        expired_leases_alone: stored.solo_lease_expiries.unwrap_or_default(),
        marked_attempted: header.attempted,
        stop_request: stored.stop.map(StoredStop::decode),
        digest_membership: stored.digest_membership.map(StoredDigestMembership::decode),
        endpoint_generation: stored.generation,
        waiter: stored.waiter.map(decode_waiter),
        opened_at: stored.opened_at.map(UnixMs),
        clicked_at: stored.clicked_at.map(UnixMs),
        unsubscribed_at: stored.unsubscribed_at.map(UnixMs),
        engagement_nonce: stored.engagement_nonce,
        email_date: stored.email_date_offset.map(|offset| UnixMs(stored.created_at.wrapping_add(offset))),
        profile_read_at: stored.profile_age.map(|age| UnixMs(stored.created_at.wrapping_sub(age))),
        new_address: stored.new_address.map(|StoredNewAddress { address, link_token }| {
            Box::new(NewAddress { address: address.map(str::to_owned), link_token: link_token.map(str::to_owned) })
        }),
        former_addresses: (stored.former_addresses.into_iter().flatten())
            .map(|(hash, mask, until_send)| FormerAddress { hash: hash.0.into_owned(), mask: mask.into(), until_send })
            .collect(),
        escalation_stage: stored.stage.map(StoredStage::decode).transpose()?,
        created_at: UnixMs(stored.created_at),
        due_at: header.due_at,
        expires_at: UnixMs(stored.expires_at),
        lease: header.lease,
        ended_at: header.ended_at,
        receipt_until: stored.receipt_until.map(UnixMs),
        provider_ref: stored.provider_ref.map(str::to_owned),
        content_hash: stored.content_hash.0.into_owned(),
        address_mask: stored.address_mask.to_owned(),
        address_hash: stored.address_hash.0.into_owned(),
        original_address_hash: stored.original_address_hash.map(|hash| hash.0.into_owned()),
        device: DeviceApp::from_parts(stored.device_app, stored.device_environment),
        last_reason: stored.last_reason.map(|reason| reason.decode()).transpose()?,
        suppressed_at_accept: stored.suppressed_at_accept.map(parse_name).transpose()?,
        manual_resolution: stored.manual_resolution.map(|resolution| ManualResolution {
            resolved_by: resolution.by.to_owned(),
            reason: resolution.reason.to_owned(),
        }),
        actions: stored.actions.unwrap_or_default().into_iter().map(StoredAction::decode).collect::<Result<_>>()?,
        timeline: decode_timeline(stored.timeline, stored.omitted_entry_count.unwrap_or_default())?,
    })
}

fn decode_waiter((run, reads_outcome): (ByteArray<12>, bool)) -> Waiter {
    Waiter { run: RunId(Key::from_bytes(run.into())), reads_outcome }
}

fn decode_timeline(stored_entries: Vec<StoredTimelineEntry<'_>>, dropped_count: u32) -> Result<Timeline> {
    let entries: Option<Vec<_>> = stored_entries.into_iter().map(StoredTimelineEntry::into_entry).collect();
    Ok(Timeline { entries: entries.ok_or_else(|| corrupt("a timeline"))?, dropped_count })
}

impl<'a> StoredReason<'a> {
    pub fn new(reason: &'a Reason) -> Self {
        Self { code: reason.code.name(), response: reason.detail.as_deref() }
    }

    pub fn decode(&self) -> Result<Reason> {
        Ok(Reason { code: parse_name(self.code)?, detail: self.response.map(str::to_owned) })
    }
}

pub(super) fn encode_notification_id(notification: NotificationId) -> ByteArray<12> {
    (*notification.0.as_bytes()).into()
}

pub(super) fn decode_notification_id(bytes: ByteArray<12>) -> NotificationId {
    NotificationId(Key::from_bytes(bytes.into()))
}

impl StoredDigestMembership {
    fn new(membership: &DigestMembership) -> Self {
        let DigestSlot { group, ends_at: until } = membership.slot;
        Self {
            group: (*group.as_bytes()).into(),
            until: until.0,
            digest: membership.digest_id.map(encode_notification_id),
        }
    }

    fn decode(self) -> DigestMembership {
        let slot = DigestSlot { group: Key::from_bytes(self.group.into()), ends_at: UnixMs(self.until) };
        DigestMembership { slot, digest_id: self.digest.map(decode_notification_id) }
    }
}

impl<'a> StoredStop<'a> {
    fn new(stop: &'a StopRequest) -> Self {
        match stop {
            StopRequest::Cancel { cancelled_by: by, reason } => {
                Self { version: None, by: Some(by), reason: Some(reason), digest: None }
            }
            StopRequest::Supersede { by_version } => {
                Self { version: Some(*by_version), by: None, reason: None, digest: None }
            }
            StopRequest::Unneeded => Self { version: None, by: None, reason: None, digest: None },
            StopRequest::MergeIntoDigest { digest_id: digest } => {
                Self { version: None, by: None, reason: None, digest: Some(encode_notification_id(*digest)) }
            }
        }
    }

    fn decode(self) -> StopRequest {
        let to_owned_or_empty = |text: Option<&str>| text.unwrap_or_default().to_owned();
        match (self.version, self.digest) {
            (Some(by_version), _) => StopRequest::Supersede { by_version },
            (None, Some(digest)) => StopRequest::MergeIntoDigest { digest_id: decode_notification_id(digest) },
            (None, None) if self.by.is_none() => StopRequest::Unneeded,
            (None, None) => {
                StopRequest::Cancel { cancelled_by: to_owned_or_empty(self.by), reason: to_owned_or_empty(self.reason) }
            }
        }
    }
}

impl<'a> StoredAction<'a> {
    fn new(action: &'a Action) -> Self {
        let mut stored =
            Self { key: (*action.key.as_bytes()).into(), after_send: None, send_again: None, to: None, reason: None };
        match &action.request {
            ActionRequest::Redrive { after_send } => stored.after_send = Some(*after_send),
            ActionRequest::SendAgain { after_send } => {
                (stored.after_send, stored.send_again) = (Some(*after_send), Some(true))
            }
            ActionRequest::Resolve { resolution: to, reason } => {
                (stored.to, stored.reason) = (Some(to.name()), Some(reason.as_str()))
            }
        }
        stored
    }

    fn decode(self) -> Result<Action> {
        let after_send = self.after_send.unwrap_or_default();
        let request = match (self.to, self.send_again) {
            (Some(to), _) => ActionRequest::Resolve {
                resolution: parse_name(to)?,
                reason: self.reason.unwrap_or_default().to_owned(),
            },
            (None, Some(true)) => ActionRequest::SendAgain { after_send },
            (None, _) => ActionRequest::Redrive { after_send },
        };
        Ok(Action { key: Key::from_bytes(self.key.into()), request })
    }
}
