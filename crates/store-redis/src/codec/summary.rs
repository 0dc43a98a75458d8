//! Reads a few fields of a notification or a delivery, without decoding the rest. The field numbers are those of
//! [`super::notification`] and [`super::delivery_body`].

use belfry_core::ports::deliveries::{Owner, SmsSummary};
use belfry_domain::{ChannelKind, DeliveryId, Key, UnixMs};
use minicbor::Decode;
use minicbor::bytes::ByteArray;

use super::hex::Hex;
use super::layout::{Field, ID_LEN, delivery, notification};
use super::{HeaderReader, Result, corrupt};

#[derive(Decode)]
#[cbor(map)]
struct OwnerFields<'a> {
    #[b(1)]
    tenant: &'a str,
    #[b(2)]
    environment: &'a str,
}

#[derive(Decode)]
#[cbor(map)]
struct SmsFields<'a> {
    #[n(0)]
    id: ByteArray<12>,
    #[b(1)]
    channel: &'a str,
    #[n(16)]
    created_at: i64,
    #[b(21)]
    address_mask: &'a str,
    #[b(22)]
    address_hash: Hex<'a>,
}

/// Returns the owner in a notification's value.
pub(crate) fn read_owner(value: &[u8]) -> Result<Owner> {
    let header = HeaderReader(value);
    let len = header.read_usize(notification::DELIVERY_COUNT)? * ID_LEN;
    let body = header.bytes_after(Field { offset: notification::LEN, len })?;
    let OwnerFields { tenant, environment } = minicbor::decode(body).map_err(|_| corrupt("a notification"))?;
    Ok(Owner { tenant: tenant.to_owned(), environment: environment.to_owned() })
}

/// Summarizes a delivery's value, if it goes to a phone number.
pub(crate) fn read_sms(value: &[u8]) -> Result<Option<SmsSummary>> {
    let header = HeaderReader(value);
    let len = header.read_usize(delivery::QUEUE_LEN)?
        + header.read_usize(delivery::COLLAPSE_LEN)?
        + header.read_usize(delivery::LANE_LEN)?;
    let body = header.bytes_after(Field { offset: delivery::LEN, len })?;
    let stored: SmsFields<'_> = minicbor::decode(body).map_err(|_| corrupt("a delivery"))?;
    Ok(stored.channel.parse().is_ok_and(ChannelKind::uses_phone).then(|| SmsSummary {
        id: DeliveryId(Key::from_bytes(stored.id.into())),
        address_hash: stored.address_hash.0.into_owned(),
        address_mask: stored.address_mask.to_owned(),
        created_at: UnixMs(stored.created_at),
    }))
}
