//! Closes a batch again after the record store has lost a closing whose message was sent. Other items may have joined by
//! then. Each sent item therefore returns to the batch that sent it, whose message is a duplicate, and the others continue
//! under an unused id.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::facts::{ClosedBatch, Fact};
use belfry_core::records::{Change, Index, Result, Tracked};
use belfry_domain::workflow::{BatchId, ItemDecision, RunId};
use belfry_domain::{Key, KeyKind, UnixMs, derive_key};
use serde::{Deserialize, Serialize};

use super::{Batch, Batches};
use crate::recovery::verdict::repeated_loss;
use crate::runs::record::{ActiveRun, Run};

/// Longer than it takes for a lost trigger to be repeated and for its batch to close.
const NOTE_LIFETIME: Duration = Duration::from_secs(60 * 24 * 3_600);

/// Stored for a sent batch whose closing was lost, and for each of its items.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct SentNote {
    batch: BatchId,
    at: UnixMs,
}

impl Document for SentNote {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.at.plus(NOTE_LIFETIME))
    }
}

fn batch_key(id: BatchId) -> Key {
    derive_key(KeyKind::Document, &[b"sent batch", id.0.as_bytes()])
}

fn item_key(item: &ActiveRun, step: u8) -> Key {
    derive_key(KeyKind::Document, &[b"sent item", item.trigger.id.0.as_bytes(), item.recipient().as_bytes(), &[step]])
}

pub(super) fn closing_fact(batch: &Batch, continuation: &ActiveRun, items: &[ActiveRun]) -> Fact {
    let workflow = &continuation.trigger.workflow;
    let later_sends =
        workflow.sends().filter(|(index, _)| *index > batch.step).filter_map(|(index, _)| workflow.step(index));
    Fact::BatchClosed(ClosedBatch {
        owner: continuation.trigger.state.owner(),
        id: batch.id,
        items: items.iter().map(|item| item_key(item, batch.step)).collect(),
        notifications: later_sends.map(|step| continuation.id().notification_id(&step.name)).collect(),
    })
}

impl Batches {
    async fn has_closed(&self, id: BatchId) -> Result<bool> {
        Ok(self.records.get::<Run>(RunId::from_batch(id).0).await?.is_some())
    }

    pub(crate) async fn note_if_sent(&self, batch: &ClosedBatch) -> Result<()> {
        let mut is_sent = false;
        for id in &batch.notifications {
            is_sent = is_sent || self.sends.progress.notification_exists(&batch.owner, *id).await?;
        }
        // In this order, because another node may have finished its replay, and be closing the batch with other items.
        if !is_sent || self.has_closed(batch.id).await? {
            return Ok(());
        }
        let note = SentNote { batch: batch.id, at: self.clock.now() };
        for key in [batch.items.as_slice(), &[batch_key(batch.id)]].concat() {
            self.vault.update(key.into(), |stored| *stored = Some(note)).await?;
        }
        Ok(())
    }

    /// Returns the turn that takes out the sent items, or `None` if neither the batch nor any item was sent.
    pub(super) async fn plan_regrouping(&self, record: &Tracked<Batch>, items: &[ActiveRun]) -> Result<Option<Change>> {
        if items.iter().all(|item| repeated_loss(&self.records, item.trigger.state.created_at).is_none()) {
            return Ok(None);
        }
        let batch = &record.value;
        let keys = items.iter().map(|item| item_key(item, batch.step)).chain([batch_key(batch.id)]).collect();
        let notes = self.vault.get_all::<SentNote>(keys).await?;
        if notes.iter().all(Option::is_none) {
            return Ok(None);
        }
        let unused_id = BatchId::new(batch.id.0, RunId::from_batch(batch.id), 0);
        let mut groups: BTreeMap<BatchId, Vec<ActiveRun>> = BTreeMap::new();
        for (mut item, note) in items.iter().cloned().zip(notes) {
            let id = note.map_or(unused_id, |note| note.batch);
            item.record.value.state.move_to_batch(id);
            groups.entry(id).or_default().push(item);
        }
        let now = self.clock.now();
        let mut change = Change::default();
        if let Some(mut unsent) = groups.remove(&unused_id) {
            unsent.iter_mut().for_each(|item| self.run_records.put_run(&mut change, item, now));
            let mut rest = record.clone();
            rest.value.id = unused_id;
            self.put_closing_batch(&mut change, &mut rest, &[], &unsent);
        } else {
            change.delete(record, |_| Index::default());
        }
        for (id, sent) in groups {
            let sent = self.conditions.order_items(batch.step, sent).await?;
            if !self.has_closed(id).await?
                && let Some(mut continuation) = self.continuation_of(&Batch { id, ..batch.clone() }, &sent)
            {
                self.run_records.put_run(&mut change, &mut continuation, now);
            }
            sent.into_iter().for_each(|item| self.end_item(&mut change, item, ItemDecision::Keep));
        }
        Ok(Some(change))
    }
}
