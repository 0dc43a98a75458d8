//! Orders the triggers and cancellations of one cancel key by the caller's `sequence` instead of by their arrival.
//!
//! One record per workflow and cancel key holds the highest sequence. A trigger is stored first and reads that record
//! second. A cancellation writes the record first and lists the triggers second. So whichever order they arrive in, one
//! of the two sees the other. The design is in
//! `docs/decisions/workflows.md#replacements-store-first-and-compare-second`.

use std::time::Duration;

use belfry_core::facts::{Fact, SequenceFact};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::records::{Due, WorkQueue};
use belfry_core::records::{Change, Index, JsonRecord, MAX_WRITE_ATTEMPTS, Records, Result, Tracked, contention_error};
use belfry_domain::workflow::TriggerId;
use belfry_domain::{Key, KeyKind, UnixMs, derive_key};
use serde::{Deserialize, Serialize};

use super::cancellation::Cancellations;
use super::record::TriggerState;
use super::request::CancelRequest;
use crate::lists::{List, MAX_PAGE_SIZE, list_keys};

/// How long after a trigger is due an expired record checks again whether that trigger has been deleted.
const RECHECK_DELAY: Duration = Duration::from_secs(60);

/// The sequence of a trigger or a cancellation. A cancellation is greater than a trigger with the same number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct SequenceMark {
    sequence: i64,
    is_cancellation: bool,
}

impl SequenceMark {
    pub const fn of_trigger(sequence: i64) -> Self {
        Self { sequence, is_cancellation: false }
    }

    pub const fn of_cancellation(sequence: i64) -> Self {
        Self { sequence, is_cancellation: true }
    }

    /// Whether this request stops a trigger with `sequence`, whichever of the two arrives first.
    pub fn supersedes(self, sequence: i64) -> bool {
        self > Self::of_trigger(sequence)
    }
}

/// The highest sequence of one workflow and cancel key. It holds no personal data.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct HighestSequence {
    /// The list of the triggers with the cancel key.
    list: Key,
    highest: SequenceMark,
    /// One deduplication window after the last request. The record also stays while `list` has a trigger.
    keep_until: UnixMs,
}

impl JsonRecord for HighestSequence {}

fn record_key(list: Key) -> Key {
    derive_key(KeyKind::Document, &[b"highest sequence", list.as_bytes()])
}

fn plan_write(records: &Records, record: &mut Tracked<HighestSequence>, due_at: UnixMs) -> Change {
    let mut change = Change::default();
    records.put(&mut change, record, Some(Due { queue: WorkQueue::BulkRuns, at: due_at }), |_| Index::default());
    change
}

/// Whether a stored sequence of the cancel key with this `list` stops a trigger with `sequence`.
pub(super) async fn is_superseded(records: &Records, list: Key, sequence: i64) -> Result<bool> {
    let record = records.get::<HighestSequence>(record_key(list)).await?;
    Ok(record.is_some_and(|record| record.value.highest.supersedes(sequence)))
}

/// Stores the fact's sequence unless a higher one is stored, and returns the highest. Safe to repeat at any time.
pub(crate) async fn apply_sequence(records: &Records, fact: &SequenceFact) -> Result<SequenceMark> {
    let key = record_key(fact.list);
    let mark = SequenceMark { sequence: fact.sequence, is_cancellation: fact.is_cancellation };
    let initial = HighestSequence { list: fact.list, highest: mark, keep_until: fact.keep_until };
    for attempt in 0..MAX_WRITE_ATTEMPTS {
        let mut record = records.get(key).await?.unwrap_or_else(|| Tracked::new(key, initial.clone()));
        // The request that won the last attempt has just extended the record's life. Giving up here keeps a burst for
        // one key from exhausting its attempts.
        if attempt > 0 && record.value.highest > mark {
            return Ok(record.value.highest);
        }
        record.value.highest = record.value.highest.max(mark);
        record.value.keep_until = record.value.keep_until.max(fact.keep_until);
        let due_at = record.value.keep_until;
        if records.commit_all(vec![plan_write(records, &mut record, due_at)]).await? {
            return Ok(record.value.highest);
        }
    }
    Err(contention_error())
}

/// Deletes the due records whose cancel key has no trigger left, and postpones the others.
pub(crate) async fn expire_sequences(records: &Records, due_records: Vec<Tracked<HighestSequence>>) -> Result<()> {
    let mut changes = Vec::new();
    for mut record in due_records {
        let page = list_keys(records, List::across_partitions(record.value.list), None, MAX_PAGE_SIZE).await?;
        let triggers = records.get_all::<TriggerState>(page.items).await?;
        // A trigger is next due no later than its own deletion.
        match triggers.iter().map(|trigger| trigger.value.due_at).max() {
            Some(due_at) => {
                changes.push(plan_write(records, &mut record, due_at.max(records.clock.now()).plus(RECHECK_DELAY)));
            }
            None => {
                let mut change = Change::default();
                change.delete(&record, |_| Index::default());
                changes.push(change);
            }
        }
    }
    // After a conflict, the request that wrote the record has set its next due time.
    records.commit(changes).await.map(drop)
}

impl Cancellations {
    /// Returns the longest deduplication window of any class. A cancellation has no class of its own.
    pub(super) fn longest_window(&self) -> Duration {
        (self.trigger_records.policy)().classes.values().map(|class| class.dedup_window).max().unwrap_or_default()
    }

    /// Records `mark` for the cancel key with this `list`, and returns the highest that it has.
    pub(super) async fn raise_sequence(&self, list: Key, mark: SequenceMark) -> Result<SequenceMark> {
        let keep_until = self.clock.now().plus(self.longest_window());
        let fact = SequenceFact { list, sequence: mark.sequence, is_cancellation: mark.is_cancellation, keep_until };
        self.records.remember(|| Fact::Sequence(fact)).await?;
        apply_sequence(&self.records, &fact).await
    }

    /// Stores a cancellation's `sequence`, if it has one, which stops the lower triggers that arrive from now on. Call
    /// it before [`Self::select`].
    ///
    /// # Errors
    /// A store error.
    pub async fn store_sequence(&self, owner: &Owner, workflow: &str, request: &CancelRequest) -> Result<()> {
        let Some(sequence) = request.sequence else { return Ok(()) };
        let list = List::triggers_with_cancel_key(owner, workflow, &request.cancel_key);
        self.raise_sequence(list.key, SequenceMark::of_cancellation(sequence)).await.map(drop)
    }

    /// Returns those of a cancel key's triggers that the cancellation stops: all but the ones with a higher sequence.
    /// With a sequence, they lose their unsent messages even with `keep_messages`, because it says that they are outdated.
    pub(super) async fn apply_order(&self, request: &CancelRequest, triggers: Vec<Key>) -> Result<Vec<Key>> {
        let Some(mark) = request.sequence.map(SequenceMark::of_cancellation) else { return Ok(triggers) };
        let mut stopped = Vec::new();
        for Tracked { key, value: state, .. } in self.records.get_all::<TriggerState>(triggers).await? {
            if state.sequence().is_some_and(|sequence| !mark.supersedes(sequence)) {
                continue;
            }
            if !state.cancels_messages {
                self.cancel_with_messages(TriggerId(key)).await?;
            }
            stopped.push(key);
        }
        Ok(stopped)
    }
}
