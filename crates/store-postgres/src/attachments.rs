//! Attachments, each stored once however many records use it.
//!
//! A *use* is a row that links a record to an attachment. Adding a use and deleting an unused attachment both hold
//! [`Lock::Attachments`], so an attachment is never deleted while a use of it is being added.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::message::attachments::{AttachmentBlob, AttachmentId, DIGEST_LEN};
use belfry_core::ports::history::HistoryEntry;
use tokio_postgres::Row;
use tokio_postgres::types::Type;

use crate::error::{Error, Result};
use crate::pool::{Lock, Param, Transaction};
use crate::sql;

pub(crate) fn encode_ids(attachments: &[AttachmentBlob]) -> Vec<u8> {
    attachments.iter().flat_map(|attachment| *attachment.id.as_bytes()).collect()
}

pub(crate) fn decode_ids(bytes: &[u8]) -> Result<Vec<AttachmentId>> {
    bytes.chunks(DIGEST_LEN).map(decode_id).collect()
}

fn decode_id(bytes: &[u8]) -> Result<AttachmentId> {
    bytes.try_into().map(AttachmentId::from_bytes).map_err(|_| Error::Corrupt("an attachment id"))
}

/// Links the entries to their attachments, and stores the attachments that are new.
pub(crate) async fn insert(transaction: &Transaction<'_>, entries: &[&HistoryEntry]) -> Result<()> {
    let mut contents: BTreeMap<&[u8], &[u8]> = BTreeMap::new();
    let (mut notification_ids, mut created_at, mut expires_at, mut attachment_ids) = (vec![], vec![], vec![], vec![]);
    for entry in entries {
        let Some(content) = &entry.content else { continue };
        let notification = &entry.row.record.notification;
        for attachment in &content.attachments {
            notification_ids.push(notification.id.0.as_bytes().as_slice());
            created_at.push(notification.created_at.0);
            expires_at.push(entry.content_expires_at.0);
            attachment_ids.push(attachment.id.as_bytes().as_slice());
            contents.insert(attachment.id.as_bytes().as_slice(), &attachment.content[..]);
        }
    }
    if contents.is_empty() {
        return Ok(());
    }
    transaction.lock(Lock::Attachments).await?;
    for row in transaction.query(sql::STORED_ATTACHMENT_IDS, &[(&attachment_ids, Type::BYTEA_ARRAY)]).await? {
        let stored_id: &[u8] = row.try_get(0)?;
        contents.retain(|id, _| *id != stored_id);
    }
    // One statement per attachment, because each may be several megabytes.
    for (id, content) in contents {
        transaction.execute(sql::INSERT_ATTACHMENT, &[(&id, Type::BYTEA), (&content, Type::BYTEA)]).await?;
    }
    let params: [Param<'_>; 4] = [
        (&notification_ids, Type::BYTEA_ARRAY),
        (&created_at, Type::INT8_ARRAY),
        (&expires_at, Type::INT8_ARRAY),
        (&attachment_ids, Type::BYTEA_ARRAY),
    ];
    transaction.execute(sql::INSERT_ATTACHMENT_USES, &params).await.map(drop)
}

/// Returns the attachments that exist, by id.
pub(crate) async fn load(
    transaction: &Transaction<'_>,
    ids: &BTreeSet<AttachmentId>,
) -> Result<BTreeMap<AttachmentId, AttachmentBlob>> {
    let mut attachments = BTreeMap::new();
    if ids.is_empty() {
        return Ok(attachments);
    }
    let ids: Vec<&[u8]> = ids.iter().map(|id| id.as_bytes().as_slice()).collect();
    for row in transaction.query(sql::ATTACHMENTS_BY_ID, &[(&ids, Type::BYTEA_ARRAY)]).await? {
        let (id, content): (AttachmentId, &[u8]) = (decode_id(row.try_get(0)?)?, row.try_get(1)?);
        attachments.insert(id, AttachmentBlob { id, content: content.into() });
    }
    Ok(attachments)
}

/// Deletes the attachments named by `deleted_uses` that have no other use.
pub(crate) async fn delete_if_unused(transaction: &Transaction<'_>, deleted_uses: &[Row]) -> Result<()> {
    let mut ids: Vec<&[u8]> = Vec::new();
    for row in deleted_uses {
        ids.push(row.try_get(0)?);
    }
    if ids.is_empty() {
        return Ok(());
    }
    transaction.lock(Lock::Attachments).await?;
    transaction.execute(sql::DELETE_UNUSED_ATTACHMENTS, &[(&ids, Type::BYTEA_ARRAY)]).await.map(drop)
}
