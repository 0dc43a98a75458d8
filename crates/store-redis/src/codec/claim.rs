//! The claim fields of a delivery's header, which can be read and written without decoding its body.

use belfry_core::ports::deliveries::ClaimToken;
use belfry_domain::delivery::StateName;
use belfry_domain::{DeliveryId, UnixMs};

use super::header::{HeaderReader, HeaderWriter};
use super::layout::{FLAG_HELD_ALONE, Field, claim_reply, delivery, update};
use super::{Result, corrupt, encode_claim_token, encode_time, encode_u48, state_code};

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

/// Encodes the arguments for `settle.lua` that end a claim and queue the delivery for `due_at`, with the same body.
/// `value` is the delivery as the claim script returned it: from before the claim, unless that was a retry.
pub(crate) fn encode_release(value: &[u8], token: ClaimToken, due_at: UnixMs) -> Result<Vec<Vec<u8>>> {
    let stored = HeaderReader(value);
    let is_before_claim = stored.read_u8(delivery::STATE)? != state_code(StateName::Sending);
    let claimed_rev = stored.read_u64(delivery::REV)? + u64::from(is_before_claim);
    let next_rev = encode_u48(claimed_rev + 1);
    let mut header = HeaderWriter::<{ update::PROVIDER_TERM.offset }>::new();
    header.set(update::STATE, [state_code(StateName::Queued)]);
    header.set(update::FLAGS, [stored.read_u8(delivery::FLAGS)? & !FLAG_HELD_ALONE]);
    header.set(update::REV, next_rev);
    header.set(update::LEASE_MS, stored.read_bytes(delivery::LEASE_MS)?);
    header.set(update::DUE_AT, encode_time(Some(due_at)));
    let lane = Field {
        offset: delivery::LEN + stored.read_usize(delivery::QUEUE_LEN)? + stored.read_usize(delivery::COLLAPSE_LEN)?,
        len: stored.read_usize(delivery::LANE_LEN)?,
    };
    Ok(vec![
        [encode_claim_token(token).as_slice(), &next_rev].concat(),
        encode_u48(claimed_rev).to_vec(),
        header.0.to_vec(),
        stored.read_bytes(lane)?.to_vec(),
        stored.bytes_after(lane)?.to_vec(),
    ])
}
