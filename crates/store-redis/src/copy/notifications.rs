//! Exports notifications with their deliveries, claims and attachments.

use std::collections::{HashMap, HashSet};

use belfry_core::message::attachments::{AttachmentId, DIGEST_LEN};
use belfry_core::ports::StoreError;
use belfry_core::ports::copy::{BATCH_BYTES, CopiedNotification, Import, Item};
use belfry_core::ports::deliveries::ActiveClaim;
use belfry_domain::NotificationId;
use belfry_domain::delivery::StateName;
use redis::Value;

use super::RedisCopy;
use super::keyspace::{Entry, Slot};
use crate::codec::layout::{Field, ID_LEN, notification};
use crate::codec::{self, ClaimHeader, HeaderReader, Result, corrupt, decode_key};
use crate::history::{AttachmentContents, decode_whole_record};

/// The values of the keys that belong to a batch of notifications.
type RelatedValues = HashMap<Vec<u8>, Vec<Vec<u8>>>;

impl RedisCopy {
    /// Each entry's key is the notification's id.
    pub(super) async fn export_notifications(
        &self,
        slot: &Slot<'_>,
        entries: Vec<Entry>,
        target: &dyn Import,
    ) -> Result<()> {
        let mut keys = Vec::new();
        let mut content_keys = Vec::new();
        for entry in &entries {
            keys.extend([slot.key("r", &entry.key), slot.key("i", &entry.key)]);
            keys.extend(delivery_keys(slot, entry).unwrap_or_default());
            let digests = codec::attachment_digests(&entry.value).unwrap_or_default();
            content_keys.extend(digests.chunks(DIGEST_LEN).map(|digest| slot.key("att", digest)));
        }
        let stored_contents: HashSet<_> = slot.find_keys("with_content", content_keys).await?.into_iter().collect();
        let mut related = RelatedValues::new();
        for entry in slot.read_all(keys).await? {
            related.entry(entry.key).or_default().push(entry.value);
        }
        let mut items = Vec::new();
        let mut attachment_bytes = 0;
        for entry in &entries {
            let id = NotificationId(decode_key(&entry.key)?);
            let name_record = |error| match error {
                StoreError::Corrupt(what) => StoreError::Corrupt(format!("{what}, in notification {id}").into()),
                error => error,
            };
            let mut contents = AttachmentContents::new();
            for digest in codec::attachment_digests(&entry.value).map_err(name_record)?.as_chunks::<DIGEST_LEN>().0 {
                if stored_contents.contains(&slot.key("att", digest)) && !contents.contains_key(digest) {
                    let content = self.read_content(id, AttachmentId::from_bytes(*digest), target).await;
                    contents.insert(*digest, content.map_err(name_record)?.into());
                }
            }
            items.push(decode(slot, entry, &mut related, &contents).map_err(name_record)?);
            attachment_bytes += contents.values().map(|content| content.len()).sum::<usize>();
            if attachment_bytes >= BATCH_BYTES {
                target.import(std::mem::take(&mut items)).await?;
                attachment_bytes = 0;
            }
        }
        target.import(items).await
    }

    /// Returns an empty content if the target does not need it.
    async fn read_content(&self, id: NotificationId, attachment: AttachmentId, target: &dyn Import) -> Result<Vec<u8>> {
        if !target.needs_content(id, attachment) {
            return Ok(Vec::new());
        }
        let content = self.store.read_attachment_contents(id, &[attachment]).await?.pop();
        content.flatten().ok_or_else(|| corrupt("an attachment"))
    }
}

fn delivery_keys(slot: &Slot<'_>, entry: &Entry) -> Result<Vec<Vec<u8>>> {
    let header = HeaderReader(&entry.value);
    let ids = Field { offset: notification::LEN, len: header.read_usize(notification::DELIVERY_COUNT)? * ID_LEN };
    Ok(header.read_bytes(ids)?.chunks(ID_LEN).map(|id| slot.key("d", id)).collect())
}

fn decode(slot: &Slot<'_>, entry: &Entry, related: &mut RelatedValues, contents: &AttachmentContents) -> Result<Item> {
    let mut take = |key: Vec<u8>| related.remove(&key).unwrap_or_default();
    let low_byte = codec::read_low_byte_term(&take(slot.key("i", &entry.key)).concat()).map_or(slot.shard, u16::from);
    let duplicates = Value::Array(take(slot.key("r", &entry.key)).into_iter().map(Value::BulkString).collect());
    let mut headers = Vec::new();
    let mut deliveries = Vec::new();
    for key in delivery_keys(slot, entry)? {
        let value = take(key).pop().ok_or_else(|| corrupt("a delivery"))?;
        headers.push(codec::read_claim(&value)?);
        deliveries.push(Value::BulkString(value));
    }
    let whole = decode_whole_record(low_byte, &entry.value, duplicates, deliveries, contents)?;
    let fences = headers.iter().map(|header| header.token.fence).collect();
    let mut claims = Vec::new();
    for (delivery, ClaimHeader { token, worker, lease_until, alone, .. }) in whole.record.deliveries.iter().zip(headers)
    {
        if delivery.state.name() == StateName::Sending {
            let lease = delivery.lease;
            claims.push(ActiveClaim {
                id: delivery.id,
                token,
                worker,
                lease_until,
                is_expired: false,
                lease,
                ran_alone: alone,
            });
        }
    }
    let copied = CopiedNotification { whole, fences, claims, recipient_hash: None, collapse_groups: Vec::new() };
    Ok(Item::Notification(Box::new(copied)))
}
