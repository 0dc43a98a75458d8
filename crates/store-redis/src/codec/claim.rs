//! The claim fields of a delivery's header, which can be read and written without decoding its body.

use belfry_core::ports::deliveries::ClaimToken;
use belfry_domain::{DeliveryId, UnixMs};

use super::header::HeaderReader;
use super::layout::{FLAG_HELD_ALONE, claim_reply, delivery};
use super::{Result, corrupt};

pub struct ClaimHeader {
    pub token: ClaimToken,
    pub worker: String,
    pub lease_until: UnixMs,
    pub lease_ms: u64,
    /// Whether the delivery was claimed in a batch of its own.
    pub alone: bool,
    /// The claim that made the last settle.
    pub settled_token: ClaimToken,
}

/// # Errors
/// [`StoreError::Corrupt`].
pub fn read_claim(value: &[u8]) -> Result<ClaimHeader> {
    let header = HeaderReader(value);
    let worker: Vec<u8> = header.read_bytes(delivery::WORKER)?.iter().copied().take_while(|byte| *byte != 0).collect();
    Ok(ClaimHeader {
        token: ClaimToken { fence: header.read_u64(delivery::FENCE)?, nonce: header.read_u64(delivery::NONCE)? },
        worker: String::from_utf8(worker).map_err(|_| corrupt("a worker name"))?,
        lease_until: header.read_time(delivery::LEASE_UNTIL)?,
        lease_ms: header.read_u64(delivery::LEASE_MS)?,
        alone: header.read_u8(delivery::FLAGS)? & FLAG_HELD_ALONE != 0,
        settled_token: ClaimToken {
            fence: header.read_u64(delivery::SETTLED_FENCE)?,
            nonce: header.read_u64(delivery::SETTLED_NONCE)?,
        },
    })
}

/// Decodes the claim script's result: each claimed delivery with its fence.
///
/// # Errors
/// [`StoreError::Corrupt`].
pub fn read_claim_fences(bytes: &[u8]) -> Result<Vec<(DeliveryId, u64)>> {
    let decode = |chunk| {
        let reader = HeaderReader(chunk);
        Ok((DeliveryId(reader.read_key(claim_reply::DELIVERY)?), reader.read_u64(claim_reply::FENCE)?))
    };
    bytes.chunks(claim_reply::LEN).map(decode).collect()
}
