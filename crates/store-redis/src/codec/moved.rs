//! Encodes the tombstones of records moved to the history store, and records restored from it.

use belfry_core::message::attachments::DIGEST_LEN;
use belfry_core::ports::StoreError;
use belfry_core::ports::copy::CopiedNotification;
use belfry_core::ports::deliveries::{ActiveClaim, PlannedNotification};
use belfry_core::ports::history::{LiveState, MovedTombstone, RestoreRequest, WholeRecord};
use belfry_core::ports::support::MAX_STORED_DUPLICATES;
use belfry_domain::notification::{NotificationRecord, Tombstone};
use belfry_domain::{Delivery, NotificationId};

use super::header::HeaderWriter;
use super::layout::{self, Field, RESTORED_ORDINAL, moved_tombstone};
use super::{
    EncodedNotification, HeaderReader, IndexKind, Result, corrupt, encode_index_entry, encode_time, encode_u48,
    encode_worker_name, provider_hash, read_tombstone, receipt_deadline, state_code,
};
use crate::search::shard_position;
use crate::store::{decimal_arg, signed_arg};

/// The kind of the term that keeps the low byte of a restored record's global position; see `lua/record.lua`.
const LOW_BYTE_KIND: u8 = b'#';
/// Global positions below this come from SQLite.
const FIRST_REDIS_POSITION: u64 = 1 << 51;

/// Encodes a tombstone. `moved_revision` is set if the record was moved to the history store instead of deleted.
pub fn encode_tombstone(tombstone: &Tombstone, moved_revision: Option<u64>) -> Result<Vec<u8>> {
    let fingerprint = belfry_domain::decode_hex::<[u8; 16]>(&tombstone.fingerprint)
        .ok_or_else(|| StoreError::Unavailable("a tombstone's fingerprint must be 32 hex digits".into()))?;
    let mut value = HeaderWriter::<{ moved_tombstone::LEN }>::new();
    value.set(moved_tombstone::FINGERPRINT, fingerprint);
    value.set(moved_tombstone::STATE, [state_code(tombstone.state)]);
    value.set(moved_tombstone::REMEMBERED_UNTIL, encode_time(Some(tombstone.dedup_until)));
    let Some(revision) = moved_revision else { return Ok(value.0[..layout::tombstone::LEN].to_vec()) };
    value.set(moved_tombstone::REVISION, encode_u48(revision));
    Ok(value.0.to_vec())
}

/// Decodes a tombstone into the state it stands for: the record was deleted, or moved to the history store.
pub fn read_tombstone_state(id: NotificationId, value: &[u8]) -> Result<LiveState> {
    let tombstone = read_tombstone(id, value)?;
    if value.len() < moved_tombstone::LEN {
        return Ok(LiveState::Deleted(tombstone));
    }
    let revision = HeaderReader(value).read_u64(moved_tombstone::REVISION)?;
    Ok(LiveState::Moved(MovedTombstone { tombstone, revision }))
}

/// Returns the arguments of `restore.lua` for one record.
pub fn encode_restore_args(request: RestoreRequest) -> Result<Vec<Vec<u8>>> {
    let RestoreRequest { whole, moved_revision, recipient_hash, collapse_groups } = request;
    let record = CopiedNotification { whole, fences: Vec::new(), claims: Vec::new(), recipient_hash, collapse_groups };
    Ok(std::iter::once(decimal_arg(moved_revision)).chain(encode_insert_args(record)?).collect())
}

/// Returns the arguments of `insert_record.lua` for one record.
pub fn encode_insert_args(copied: CopiedNotification) -> Result<Vec<Vec<u8>>> {
    let CopiedNotification { whole, fences, claims, recipient_hash, collapse_groups } = copied;
    let WholeRecord { position, record, content, duplicates } = whole;
    let (state, has_content) = (record.state(), content.is_some());
    let NotificationRecord { notification, deliveries, duplicate_count } = record;
    let (inputs, attachments) = content.map(|content| (content.inputs, content.attachments)).unwrap_or_default();
    let entry_point = notification.entry_point;
    let new_notification = PlannedNotification {
        notification,
        entry_point,
        deliveries,
        inputs,
        attachments,
        recipient_hash,
        collapse_groups,
    };
    let encoded = EncodedNotification::new(&new_notification)?;

    let mut search_terms = vec![LOW_BYTE_KIND, position.to_le_bytes()[0]];
    search_terms.resize(layout::INDEX_TERM_LEN, 0);
    // A delivery's position only orders its queue. SQLite's positions are consecutive, so they need their low byte.
    let queue_position = if position < FIRST_REDIS_POSITION { position } else { shard_position(position) };
    let position = encode_field_value(shard_position(position), layout::notification::POSITION);
    let ordinal = encode_field_value(RESTORED_ORDINAL, layout::notification::ORDINAL);
    let mut value = [position.as_slice(), &ordinal, &encoded.notification].concat();
    set_number(&mut value, layout::notification::STATE, state_code(state).into())?;
    set_number(&mut value, layout::notification::DUPLICATES, duplicate_count.into())?;
    if !has_content {
        let inputs_len = HeaderReader(&value).read_usize(layout::notification::INPUTS_LEN)?;
        value.truncate(value.len() - inputs_len);
        set_number(&mut value, layout::notification::INPUTS_LEN, 0)?;
    }
    search_terms.extend(encoded.index_entries);
    search_terms.extend(new_notification.deliveries.iter().filter_map(provider_term).flatten());
    let duplicates = &duplicates[duplicates.len().saturating_sub(MAX_STORED_DUPLICATES)..];

    let mut args = vec![value, search_terms];
    args.extend([duplicates.len(), encoded.attachments.len()].map(|count| decimal_arg(count as u64)));
    args.extend(duplicates.iter().map(|duplicate| duplicate.to_line().into_bytes()));
    for (index, (delivery, encoded)) in new_notification.deliveries.iter().zip(encoded.deliveries).enumerate() {
        let mut value = [encode_field_value(queue_position, layout::delivery::POSITION), encoded.value].concat();
        set_number(&mut value, layout::delivery::FENCE, fences.get(index).copied().unwrap_or(0))?;
        if let Some(claim) = claims.iter().find(|claim| claim.id == delivery.id) {
            set_claim(&mut value, claim)?;
        }
        let receipt_until = receipt_deadline(delivery).map_or(0, |deadline| deadline.0);
        args.extend([value, signed_arg(receipt_until)]);
    }
    for attachment in encoded.attachments {
        args.extend([attachment.id.as_bytes().to_vec(), attachment.content.to_vec()]);
    }
    Ok(args)
}

fn set_claim(value: &mut [u8], claim: &ActiveClaim) -> Result<()> {
    use layout::delivery as field;
    // SQLite allows longer names.
    let worker = &claim.worker[..claim.worker.floor_char_boundary(field::WORKER.len)];
    value[field::WORKER.offset..field::WORKER.end()].copy_from_slice(&encode_worker_name(worker)?);
    if claim.ran_alone {
        value[field::FLAGS.offset] |= layout::FLAG_HELD_ALONE;
    }
    set_number(value, field::NONCE, claim.token.nonce)?;
    set_number(value, field::LEASE_UNTIL, claim.lease_until.0.cast_unsigned())
}

/// Returns the low byte of a restored record's global position, if its list of terms has it.
pub const fn read_low_byte_term(terms: &[u8]) -> Option<u8> {
    if let [LOW_BYTE_KIND, low_byte, ..] = terms { Some(*low_byte) } else { None }
}

fn provider_term(delivery: &Delivery) -> Option<[u8; layout::INDEX_TERM_LEN]> {
    let provider_ref = delivery.provider_ref.as_deref()?;
    Some(encode_index_entry(IndexKind::Provider, provider_hash(&delivery.tenant, provider_ref)))
}

/// Encodes a number in as many bytes as `field` has.
fn encode_field_value(number: u64, field: Field) -> Vec<u8> {
    number.to_be_bytes()[8 - field.len..].to_vec()
}

fn set_number(value: &mut [u8], field: Field, number: u64) -> Result<()> {
    let bytes = value.get_mut(field.offset..field.end()).ok_or_else(|| corrupt("a header"))?;
    bytes.copy_from_slice(&encode_field_value(number, field));
    Ok(())
}

/// Returns the concatenated digests of the attachments in a notification's whole value.
pub fn attachment_digests(value: &[u8]) -> Result<&[u8]> {
    let inputs_len = HeaderReader(value).read_usize(layout::notification::INPUTS_LEN)?;
    match &value[value.len().saturating_sub(inputs_len)..] {
        [layout::TAG_ATTACHMENTS, count, rest @ ..] => {
            rest.get(..usize::from(*count) * DIGEST_LEN).ok_or_else(|| corrupt("the attachment list"))
        }
        _ => Ok(&[]),
    }
}
