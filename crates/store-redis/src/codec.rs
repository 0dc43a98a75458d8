//! Encoding of the values stored in Redis: a fixed-length header that scripts read and write, followed by a body that
//! only Belfry reads. The `layout` module defines the headers for both Rust and Lua.

mod claim;
mod compression;
mod delivery_body;
mod event;
mod header;
mod hex;
mod index;
pub(crate) mod layout;
mod moved;
mod notification;
mod placeholders;
pub mod reply;
mod summary;

use std::time::Duration;

use belfry_core::message::attachments::AttachmentBlob;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{ClaimToken, CollapseGroup, PlannedNotification};
use belfry_domain::delivery::StateName;
use belfry_domain::endpoint::QUEUE_SEPARATOR;
use belfry_domain::{Delivery, DeliveryId, Key, Notification, NotificationId, State, UnixMs};

use compression::{decode_inputs, encode_inputs, max_compressed_len};
use delivery_body::DeliveryHeader;
use header::HeaderWriter;
use index::index_entries;
use layout::{
    FLAG_ATTEMPTED, FLAG_AWAITS_RECEIPT, FLAG_CLAIM_ALONE, FLAG_ENGAGED_ONCE, FLAG_HAS_PROVIDER_REF, FLAG_SEEN,
    FLAG_UNNEEDED, Field, ID_LEN,
};

pub use claim::{ClaimHeader, read_claim, read_claim_fences};
pub use delivery_body::encode_delivery_body;
pub(crate) use header::HeaderReader;
pub use index::{
    IndexKind, address_terms, encode_index_entry, index_hash, label_hash, phone_term, provider_hash, state_hash,
};
pub(crate) use moved::{
    attachment_digests, encode_insert_args, encode_restore_args, encode_tombstone, read_low_byte_term,
    read_tombstone_state,
};
pub(crate) use placeholders::expand_placeholders;
pub(crate) use summary::{read_owner, read_sms};

pub type Result<T> = std::result::Result<T, StoreError>;

/// Length in bytes of the worker name in a claim.
pub const WORKER_NAME_LEN: usize = layout::delivery::WORKER.len;

/// Length in bytes of a delivery's header.
pub const DELIVERY_HEADER_LEN: usize = layout::delivery::LEN;
/// Bytes that the script prepends to a new notification: its position and ordinal.
pub const NOTIFICATION_PREFIX_LEN: usize = layout::notification::ORDINAL.end();
/// Bytes that the script prepends to a new delivery: its position.
pub const DELIVERY_PREFIX_LEN: usize = layout::delivery::POSITION.end();
/// Bytes to reserve for the body of a notification or delivery.
pub const TYPICAL_BODY_LEN: usize = 512;

/// States by stored code, from least to most finished, so the lowest code among a notification's deliveries is its
/// state. The codes are persisted: a new state gets a new number, and existing ones never change.
const STATE_CODES: [StateName; 14] = [
    StateName::Scheduled,
    StateName::Deferred,
    StateName::Queued,
    StateName::Sending,
    StateName::Parked,
    StateName::Unknown,
    StateName::Failed,
    StateName::Bounced,
    StateName::Expired,
    StateName::Suppressed,
    StateName::Cancelled,
    StateName::Superseded,
    StateName::Accepted,
    StateName::Delivered,
];

#[must_use]
pub fn state_code(state: StateName) -> u8 {
    let index = STATE_CODES.iter().position(|candidate| *candidate == state).unwrap_or_default();
    u8::try_from(index).unwrap_or_default()
}

pub fn state_from_code(code: u8) -> Result<StateName> {
    STATE_CODES.get(usize::from(code)).copied().ok_or_else(|| corrupt("a state"))
}

/// Builds the error for a malformed value. `what` names the value, such as "a header".
pub fn corrupt(what: &str) -> StoreError {
    StoreError::Corrupt(format!("{what} in Redis is malformed").into())
}

pub(crate) fn corrupt_as_missing<T>(decoded: Result<Option<T>>) -> Result<Option<T>> {
    match decoded {
        Err(StoreError::Corrupt(_)) => Ok(None),
        decoded => decoded,
    }
}

/// Parses a cursor into a list that spans the shards: the shard number, a dot, and the member in hex.
pub(crate) fn parse_shard_cursor(text: &str) -> Option<(u16, Vec<u8>)> {
    let (shard, member) = text.split_once('.')?;
    Some((shard.parse().ok()?, belfry_domain::decode_hex(member)?))
}

/// Encodes a number as six big-endian bytes, saturating at the 48-bit maximum.
pub fn encode_u48(value: u64) -> [u8; 6] {
    let [_, _, low_bytes @ ..] = value.min((1 << 48) - 1).to_be_bytes();
    low_bytes
}

fn encode_time(time: Option<UnixMs>) -> [u8; 6] {
    encode_u48(time.map_or(0, |time| u64::try_from(time.0).unwrap_or(0)))
}

pub fn decode_key(bytes: &[u8]) -> Result<Key> {
    HeaderReader(bytes).read_key(Field { offset: 0, len: ID_LEN })
}

/// Pads a worker name with zeros to its fixed length.
pub fn encode_worker_name(name: &str) -> Result<[u8; WORKER_NAME_LEN]> {
    let mut bytes = [0; WORKER_NAME_LEN];
    let Some(prefix) = bytes.get_mut(..name.len()) else {
        return Err(StoreError::Unavailable(format!("a worker name must be at most {WORKER_NAME_LEN} bytes").into()));
    };
    prefix.copy_from_slice(name.as_bytes());
    Ok(bytes)
}

/// Encodes a delivery's state and times as `put.lua` expects them.
pub fn encode_header_fields(delivery: &Delivery, out: &mut Vec<u8>) {
    use layout::update as field;
    let mut header = HeaderWriter::<{ field::LEN }>::new();
    header.set(field::STATE, [state_code(delivery.state.name())]);
    header.set(field::FLAGS, [encode_flags(delivery)]);
    header.set(field::ENDED_AT, encode_time(delivery.ended_at));
    header.set(field::REV, encode_u48(delivery.rev));
    header.set(field::LEASE_MS, encode_u48(lease_ms(delivery)));
    header.set(field::DUE_AT, encode_time(Some(delivery.due_at)));
    header.set(field::RECEIPT_UNTIL, encode_time(receipt_deadline(delivery)));
    header.set(field::CHANGED_AT, encode_time(delivery.changed_at()));
    let Some(provider_ref) = &delivery.provider_ref else {
        return out.extend(&header.0[..field::PROVIDER_TERM.offset]);
    };
    header.set(
        field::PROVIDER_TERM,
        encode_index_entry(IndexKind::Provider, provider_hash(&delivery.tenant, provider_ref)),
    );
    out.extend(header.0);
}

fn lease_ms(delivery: &Delivery) -> u64 {
    u64::try_from(delivery.lease.as_millis()).unwrap_or(u64::MAX)
}

/// Returns the deadline for a receipt, if the delivery is waiting for one.
fn receipt_deadline(delivery: &Delivery) -> Option<UnixMs> {
    delivery.receipt_until.filter(|_| delivery.ended_at.is_none() && delivery.state == State::Accepted)
}

fn encode_flags(delivery: &Delivery) -> u8 {
    let flag = |is_set, flag| if is_set { flag } else { 0 };
    flag(delivery.must_run_alone(), FLAG_CLAIM_ALONE)
        | flag(delivery.marked_attempted, FLAG_ATTEMPTED)
        | flag(receipt_deadline(delivery).is_some(), FLAG_AWAITS_RECEIPT)
        | flag(delivery.is_unneeded(), FLAG_UNNEEDED)
        | flag(delivery.is_current_send_seen(), FLAG_SEEN)
        | flag(delivery.opened_at.is_some() != delivery.clicked_at.is_some(), FLAG_ENGAGED_ONCE)
        | flag(delivery.provider_ref.is_some(), FLAG_HAS_PROVIDER_REF)
}

/// Encodes a claim token in the form that scripts compare.
pub fn encode_claim_token(token: ClaimToken) -> [u8; layout::token::LEN] {
    let mut bytes = HeaderWriter::<{ layout::token::LEN }>::new();
    bytes.set(layout::token::FENCE, encode_u48(token.fence));
    bytes.set(layout::token::NONCE, token.nonce.to_be_bytes());
    bytes.0
}

/// Encodes a new delivery, without the position prefix.
fn encode_new_delivery(
    delivery: &Delivery,
    lane: &str,
    queue: &str,
    index: u8,
    group: Option<&CollapseGroup>,
) -> Result<Vec<u8>> {
    use layout::delivery as field;
    let collapse = group.map(encode_collapse_group).unwrap_or_default();
    let len_as_u8 = |bytes: &[u8]| {
        u8::try_from(bytes.len())
            .map_err(|_| StoreError::Unavailable("a tenant, lane or collapse group is too long".into()))
    };
    // The header's claim and settle fields stay zero, because a new delivery has never been claimed.
    let mut header = HeaderWriter::<{ field::LEN }>::new();
    header.set(field::INDEX, [index]);
    header.set(field::NOTIFICATION, delivery.notification.0.as_bytes());
    header.set(field::QUEUE_LEN, [len_as_u8(queue.as_bytes())?]);
    header.set(field::COLLAPSE_LEN, [len_as_u8(&collapse)?]);
    header.set(field::LANE_LEN, [len_as_u8(lane.as_bytes())?]);
    header.set(field::STATE, [state_code(delivery.state.name())]);
    header.set(field::FLAGS, [encode_flags(delivery)]);
    header.set(field::ENDED_AT, encode_time(delivery.ended_at));
    header.set(field::REV, encode_u48(delivery.rev));
    header.set(field::LEASE_MS, encode_u48(lease_ms(delivery)));
    header.set(field::DUE_AT, encode_time(Some(delivery.due_at)));
    let mut out = Vec::with_capacity(field::LEN + queue.len() + collapse.len() + lane.len() + TYPICAL_BODY_LEN);
    out.extend(&header.0[DELIVERY_PREFIX_LEN..]);
    out.extend(queue.as_bytes());
    out.extend(collapse);
    out.extend(lane.as_bytes());
    encode_delivery_body(delivery, &mut out);
    Ok(out)
}

/// Encodes a collapse group: the fixed-length version, then the name.
fn encode_collapse_group(group: &CollapseGroup) -> Vec<u8> {
    [encode_version(group.version).as_bytes(), group.group.as_bytes()].concat()
}

/// Encodes a version as text that sorts in the same order as the number.
pub fn encode_version(version: i64) -> String {
    format!("{:016x}", version.cast_unsigned() ^ (1 << 63))
}

pub fn decode_version(text: &[u8]) -> Result<i64> {
    let text = std::str::from_utf8(text).map_err(|_| corrupt("a version"))?;
    let bits = u64::from_str_radix(text, 16).map_err(|_| corrupt("a version"))?;
    Ok((bits ^ (1 << 63)).cast_signed())
}

/// A new notification, encoded for `accept.lua`.
#[derive(Default)]
pub struct EncodedNotification {
    /// The value without its position and ordinal prefix.
    pub notification: Vec<u8>,
    /// Concatenated search index entries.
    pub index_entries: Vec<u8>,
    pub deliveries: Vec<EncodedDelivery>,
    pub attachments: Vec<AttachmentBlob>,
}

/// A new delivery, encoded for `accept.lua`.
pub struct EncodedDelivery {
    pub id: DeliveryId,
    /// The value without its position prefix.
    pub value: Vec<u8>,
    /// The lane, prefixed with `a` if the delivery is isolated (must be claimed alone) and `n` otherwise. Empty if the
    /// delivery is not waiting.
    pub lane: Vec<u8>,
    /// Name of the queue within the lane, which begins with the tenant.
    pub tenant: Vec<u8>,
    pub due_at: UnixMs,
}

impl EncodedDelivery {
    fn new(delivery: &Delivery, index: u8, group: Option<&CollapseGroup>) -> Result<Self> {
        let isolation_prefix = if delivery.must_run_alone() { "a" } else { "n" };
        let prefixed_lane = delivery.lane.to_text_after(isolation_prefix);
        let queue = delivery.queue();
        Ok(Self {
            id: delivery.id,
            value: encode_new_delivery(delivery, &prefixed_lane[isolation_prefix.len()..], &queue, index, group)?,
            lane: if delivery.state.is_waiting() { prefixed_lane.into_bytes() } else { Vec::new() },
            tenant: queue.into_owned().into_bytes(),
            due_at: delivery.due_at,
        })
    }
}

impl EncodedNotification {
    /// Encodes a new notification and its deliveries.
    ///
    /// # Errors
    /// [`StoreError`] if a length or count exceeds what the format can represent.
    pub fn new(new_notification: &PlannedNotification) -> Result<Self> {
        let delivery_count = u8::try_from(new_notification.deliveries.len()).map_err(|_| {
            StoreError::Unavailable(
                format!("too many deliveries in one notification: {}", new_notification.deliveries.len()).into(),
            )
        })?;
        let deliveries = (0..delivery_count)
            .zip(&new_notification.deliveries)
            .map(|(index, delivery)| {
                let group = new_notification.collapse_groups.get(usize::from(index)).and_then(Option::as_ref);
                EncodedDelivery::new(delivery, index, group)
            })
            .collect::<Result<_>>()?;
        let (owner_hash, entry_bytes) = index_entries(new_notification);
        let notification = encode_new_notification(new_notification, delivery_count, owner_hash)?;
        Ok(Self {
            notification,
            index_entries: entry_bytes,
            deliveries,
            attachments: new_notification.attachments.clone(),
        })
    }

    #[must_use]
    pub fn byte_len(&self) -> usize {
        let attachment_bytes = self.attachments.iter().map(|attachment| attachment.content.len()).sum::<usize>();
        self.notification.len()
            + self.deliveries.iter().map(|delivery| delivery.value.len() + 24).sum::<usize>()
            + attachment_bytes
    }
}

fn encode_new_notification(
    new_notification: &PlannedNotification,
    delivery_count: u8,
    owner_hash: u64,
) -> Result<Vec<u8>> {
    use layout::notification as field;
    let notification = &new_notification.notification;
    let end_times: Option<Vec<UnixMs>> = new_notification.deliveries.iter().map(|delivery| delivery.ended_at).collect();
    let states = new_notification.deliveries.iter().map(|delivery| delivery.state.name());
    let needs_attention = states.clone().any(|state| matches!(state, StateName::Failed | StateName::Parked));
    let inputs = new_notification.inputs.as_bytes();
    let header_len = field::LEN - NOTIFICATION_PREFIX_LEN;
    let body_start = header_len + usize::from(delivery_count) * ID_LEN;
    let mut out = Vec::with_capacity(body_start + TYPICAL_BODY_LEN + max_compressed_len(inputs));
    // The header is filled in last, because it contains the lengths.
    out.resize(header_len, 0);
    new_notification.deliveries.iter().for_each(|delivery| out.extend(delivery.id.0.as_bytes()));
    notification::encode_notification_body(notification, &mut out);
    let inputs_start = out.len();
    encode_inputs(inputs, &new_notification.attachments, &mut out)?;
    let len_as_u32 = |bytes: &[u8]| {
        u32::try_from(bytes.len())
            .map_err(|_| StoreError::Unavailable("the notification or its inputs are too large".into()))
    };
    let mut header = HeaderWriter::<{ field::LEN }>::new();
    header.set(field::STATE, [states.map(state_code).min().unwrap_or_default()]);
    header.set(field::HELD, [u8::from(needs_attention)]);
    header.set(field::ENDED_AT, encode_time(end_times.and_then(|end_times| end_times.into_iter().max())));
    header.set(field::DELIVERY_COUNT, [delivery_count]);
    header.set(field::REMEMBERED_UNTIL, encode_time(Some(notification.dedup_until)));
    header.set(field::KEEP_CONTENT_MS, encode_u48(notification.keep_content_ms));
    header.set(field::OWNER_HASH, encode_u48(owner_hash));
    header.set(field::BODY_LEN, len_as_u32(&out[body_start..inputs_start])?.to_be_bytes());
    header.set(field::INPUTS_LEN, len_as_u32(&out[inputs_start..])?.to_be_bytes());
    header.set(field::FINGERPRINT, decode_fingerprint(&notification.fingerprint.request_hash)?);
    out[..header_len].copy_from_slice(&header.0[NOTIFICATION_PREFIX_LEN..]);
    Ok(out)
}

/// Decodes a hex fingerprint into its 32 bytes.
fn decode_fingerprint(text: &str) -> Result<[u8; 32]> {
    belfry_domain::decode_hex(text).ok_or_else(|| StoreError::Unavailable("a fingerprint must be 64 hex digits".into()))
}

/// Formats a time for humans, to the second.
pub fn format_time(time: UnixMs) -> String {
    jiff::Timestamp::from_millisecond(time.0)
        .map_or_else(|_| time.0.to_string(), |time| time.strftime("%F %T UTC").to_string())
}

/// A decoded notification value.
pub struct DecodedNotification {
    pub duplicate_count: u32,
    pub notification: Notification,
    /// `None` if the inputs were purged or the script omitted them.
    pub inputs: Option<String>,
}

/// # Errors
/// [`StoreError::Corrupt`].
pub fn read_notification(value: &[u8]) -> Result<DecodedNotification> {
    use layout::notification as field;
    let header = HeaderReader(value);
    let duplicate_count = u32::try_from(header.read_u64(field::DUPLICATES)?).unwrap_or(u32::MAX);
    let fingerprint = belfry_domain::hex(header.read_bytes(field::FINGERPRINT)?);
    let delivery_ids = Field { offset: field::LEN, len: header.read_usize(field::DELIVERY_COUNT)? * ID_LEN };
    let body = delivery_ids.followed_by(header.read_usize(field::BODY_LEN)?);
    let notification = notification::decode_notification_body(header.read_bytes(body)?, fingerprint)?;
    let inputs = match (header.read_usize(field::INPUTS_LEN)?, header.bytes_after(body)?) {
        (0, _) | (_, []) => None,
        (_, encoded_inputs) => {
            Some(String::from_utf8(decode_inputs(encoded_inputs)?).map_err(|_| corrupt("the template input"))?)
        }
    };
    Ok(DecodedNotification { duplicate_count, notification, inputs })
}

/// A decoded delivery value.
pub struct DecodedDelivery {
    pub delivery: Delivery,
    pub collapse: Option<CollapseGroup>,
}

/// # Errors
/// [`StoreError::Corrupt`].
pub fn read_delivery(value: &[u8]) -> Result<DecodedDelivery> {
    use layout::delivery as field;
    let header = HeaderReader(value);
    let state = state_from_code(header.read_u8(field::STATE)?)?;
    let queue_field = Field { offset: field::LEN, len: header.read_usize(field::QUEUE_LEN)? };
    let group_field = queue_field.followed_by(header.read_usize(field::COLLAPSE_LEN)?);
    let lane_field = group_field.followed_by(header.read_usize(field::LANE_LEN)?);
    let tenant = header.read_str(queue_field)?.split(QUEUE_SEPARATOR).next().unwrap_or_default().to_owned();
    let collapse = read_collapse(header.read_bytes(group_field)?)?;
    let header_fields = DeliveryHeader {
        notification: NotificationId(header.read_key(field::NOTIFICATION)?),
        tenant,
        lane: delivery_body::parse_name(header.read_str(lane_field)?)?,
        state,
        fence: header.read_u64(field::FENCE)?,
        rev: header.read_u64(field::REV)?,
        attempted: header.read_u8(field::FLAGS)? & FLAG_ATTEMPTED != 0,
        due_at: header.read_time(field::DUE_AT)?,
        lease: Duration::from_millis(header.read_u64(field::LEASE_MS)?),
        ended_at: Some(header.read_time(field::ENDED_AT)?).filter(|ended_at| ended_at.0 != 0),
    };
    Ok(DecodedDelivery {
        delivery: delivery_body::decode_delivery_body(header.bytes_after(lane_field)?, header_fields)?,
        collapse,
    })
}

/// Decodes the delivery that a settle wrote. `stored` supplies the fields that never change.
pub(crate) fn read_settle(settle: &crate::recent_writes::EncodedSettle, stored: &Delivery) -> Result<Delivery> {
    use layout::update as field;
    let header = HeaderReader(&settle.header);
    let header_fields = DeliveryHeader {
        notification: stored.notification,
        tenant: stored.tenant.clone(),
        lane: delivery_body::parse_name(std::str::from_utf8(&settle.lane).map_err(|_| corrupt("a lane"))?)?,
        state: state_from_code(header.read_u8(field::STATE)?)?,
        fence: settle.token.fence,
        rev: settle.rev,
        attempted: header.read_u8(field::FLAGS)? & FLAG_ATTEMPTED != 0,
        due_at: header.read_time(field::DUE_AT)?,
        lease: Duration::from_millis(header.read_u64(field::LEASE_MS)?),
        ended_at: Some(header.read_time(field::ENDED_AT)?).filter(|ended_at| ended_at.0 != 0),
    };
    delivery_body::decode_delivery_body(&settle.body, header_fields)
}

fn read_collapse(bytes: &[u8]) -> Result<Option<CollapseGroup>> {
    let Some((version, group)) = bytes.split_first_chunk::<16>() else { return Ok(None) };
    let group = String::from_utf8(group.to_vec()).map_err(|_| corrupt("a collapse group"))?;
    Ok(Some(CollapseGroup { group, version: decode_version(version)? }))
}

/// Decodes a tombstone: 16 bytes of the fingerprint, the state and the expiry time.
///
/// # Errors
/// [`StoreError::Corrupt`].
pub fn read_tombstone(id: NotificationId, value: &[u8]) -> Result<belfry_domain::notification::Tombstone> {
    use layout::tombstone as field;
    let header = HeaderReader(value);
    let fingerprint = belfry_domain::hex(header.read_bytes(field::FINGERPRINT)?);
    Ok(belfry_domain::notification::Tombstone {
        id,
        fingerprint,
        state: state_from_code(header.read_u8(field::STATE)?)?,
        dedup_until: header.read_time(field::REMEMBERED_UNTIL)?,
    })
}

#[cfg(test)]
mod tests;
