//! Triggers with `replace`. The intent to cancel the others is stored with the trigger, whose fan-out starts only once
//! that is done, so a worker completes it after a crash and a repeat finds nothing left to do.
//!
//! Such triggers are ranked, each above all that it saw before it was stored. Each is stored first and compares ranks
//! second, so of any two at least one sees the other, and both would cancel the same one. A higher
//! [`sequence`](super::sequence) wins whatever the ranks. The design is in
//! `docs/decisions/workflows.md#replacements-store-first-and-compare-second`.

use std::time::Duration;

use belfry_core::facts::Fact;
use belfry_core::records::{MAX_WRITE_ATTEMPTS, Records, Result, Tracked, contention_error};
use belfry_core::store_deadline;
use belfry_domain::workflow::TriggerId;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use super::cancellation::{CancelCounts, Cancellations, MAX_PAGES_PER_REQUEST, Scope};
use super::record::{Phase, TriggerState};
use super::sequence::{SequenceMark, is_superseded};
use crate::lists::{List, MAX_PAGE_SIZE, list_keys};

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Replacement {
    /// The list of the triggers with the cancel key.
    list: Key,
    /// The time of acceptance, raised above the ranks of earlier triggers whatever their nodes' clocks said.
    pub rank: UnixMs,
    /// When the latest of the earlier triggers without `replace` was accepted.
    pub plain_through: Option<UnixMs>,
    /// Whether the other triggers have yet to be cancelled.
    pub is_pending: bool,
    /// The request's `sequence`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sequence: Option<i64>,
    /// Without `sequence`: the highest among the earlier triggers. With it, all triggers have one order, so concurrent
    /// ones agree on which stays. Comparing mixed pairs by rank alone would let three concurrent triggers cancel each
    /// other in a circle.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    inherited_sequence: Option<i64>,
    /// Whether a higher sequence had arrived first, so that the trigger never started. Final once `is_pending` is false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_superseded: bool,
}

#[derive(Default)]
pub(super) struct ReplacementResult {
    pub is_superseded: bool,
    /// The workspaces whose runs were cancelled.
    pub workspaces: Vec<String>,
}

impl Replacement {
    /// Ranks a trigger that is about to be stored.
    async fn plan(records: &Records, list: List, sequence: Option<i64>, now: UnixMs) -> Result<Self> {
        let mut rank = now;
        let mut plain_through = None;
        let mut highest_listed = None;
        let mut after = None;
        loop {
            let page = list_keys(records, list, after, MAX_PAGE_SIZE).await?;
            for Tracked { value: earlier, .. } in records.get_all::<TriggerState>(page.items).await? {
                match earlier.replacement {
                    Some(other) => {
                        rank = rank.max(other.rank.plus(Duration::from_millis(1)));
                        highest_listed = highest_listed.max(other.effective_sequence());
                    }
                    None => plain_through = plain_through.max(Some(earlier.created_at)),
                }
            }
            after = page.next_cursor;
            if after.is_none() {
                break;
            }
            store_deadline::renew();
        }
        let is_superseded = match sequence {
            Some(own) => highest_listed > sequence || is_superseded(records, list.key, own).await?,
            None => false,
        };
        let inherited_sequence = highest_listed.filter(|_| sequence.is_none());
        Ok(Self { list: list.key, rank, plain_through, is_pending: true, sequence, inherited_sequence, is_superseded })
    }

    fn effective_sequence(self) -> Option<i64> {
        self.sequence.or(self.inherited_sequence)
    }

    /// Of two triggers, the one with the greater value stays.
    fn precedence(self, trigger: Key) -> impl Ord {
        (self.effective_sequence(), self.rank, trigger)
    }
}

impl TriggerState {
    /// Makes a trigger that is about to be stored replace the others in `list`. If a higher sequence is already stored,
    /// the trigger is cancelled instead, which also drops its changes to profiles.
    pub(super) async fn plan_replacement(
        &mut self,
        records: &Records,
        list: List,
        sequence: Option<i64>,
    ) -> Result<()> {
        let replacement = Replacement::plan(records, list, sequence, self.created_at).await?;
        self.replacement = Some(replacement);
        if replacement.is_superseded {
            self.mark_replaced(list.key, self.created_at);
        }
        Ok(())
    }

    pub(crate) fn sequence(&self) -> Option<i64> {
        self.replacement?.sequence
    }

    pub(super) fn pending_replacement(&self) -> Option<Replacement> {
        self.replacement.filter(|replacement| replacement.is_pending)
    }

    /// Cancels all runs and their unsent messages. The worker's sweep starts over, because it also covers messages now.
    pub(super) fn mark_replaced(&mut self, list: Key, now: UnixMs) {
        if self.replaced_in.replace(list).is_none() {
            self.phase = Phase::Running;
            self.cancel(now);
        }
    }
}

impl Cancellations {
    /// Cancels what the stored trigger `id` replaces, and the trigger itself if one takes precedence.
    pub(super) async fn complete_replacement(&self, id: TriggerId, own: Replacement) -> Result<ReplacementResult> {
        self.records.remember(|| Fact::Replacement { trigger: id, rank: own.rank }).await?;
        if let Some(sequence) = own.sequence {
            let highest = self.raise_sequence(own.list, SequenceMark::of_trigger(sequence)).await?;
            if own.is_superseded || highest.supersedes(sequence) {
                self.mark_cancelled(id, Scope::Replaced(own.list)).await?;
                let is_superseded = self.finish_replacement(id, true).await?;
                return Ok(ReplacementResult { is_superseded, workspaces: Vec::new() });
            }
        }
        let mut result = self.cancel_replaced(id, own).await?;
        result.is_superseded = self.finish_replacement(id, result.is_superseded).await?;
        Ok(result)
    }

    /// Compares the trigger `id` with each other one that has its cancel key, and cancels the loser.
    async fn cancel_replaced(&self, id: TriggerId, own: Replacement) -> Result<ReplacementResult> {
        let mut result = ReplacementResult::default();
        let mut pages_left = MAX_PAGES_PER_REQUEST;
        let mut after = None;
        loop {
            let page = list_keys(&self.records, List::across_partitions(own.list), after, MAX_PAGE_SIZE).await?;
            for other in self.records.get_all::<TriggerState>(page.items).await? {
                let loser = match other.value.replacement {
                    _ if other.key == id.0 => continue,
                    Some(rival) if rival.precedence(other.key) > own.precedence(id.0) => {
                        // A rival that is about to find itself superseded replaces nothing.
                        if let Some(sequence) = rival.sequence
                            && is_superseded(&self.records, own.list, sequence).await?
                        {
                            continue;
                        }
                        result.is_superseded |= own.sequence.is_some() && rival.effective_sequence() > own.sequence;
                        id
                    }
                    None if Some(other.value.created_at) > own.plain_through => continue,
                    _ => TriggerId(other.key),
                };
                if loser != id {
                    // The new trigger may name a recipient whom only the replaced one creates.
                    self.people.write_pending_profiles(other).await?;
                }
                self.mark_cancelled(loser, Scope::Replaced(own.list)).await?;
                let replaced = self.end_runs_of_trigger(loser, &mut pages_left, &mut CancelCounts::default()).await?;
                let brand = replaced.as_ref().and_then(|trigger| trigger.content.brand.as_ref());
                result.workspaces.extend(brand.filter(|brand| brand.workspace).map(|brand| brand.id.clone()));
                store_deadline::renew();
            }
            after = page.next_cursor;
            if after.is_none() {
                return Ok(result);
            }
        }
    }

    /// Lets the fan-out start. The first call stores `is_superseded`, and every call returns the stored value.
    async fn finish_replacement(&self, id: TriggerId, is_superseded: bool) -> Result<bool> {
        for _ in 0..MAX_WRITE_ATTEMPTS {
            let Some(mut record) = self.records.get::<TriggerState>(id.0).await? else { return Ok(is_superseded) };
            let Some(pending) = record.value.pending_replacement() else {
                return Ok(record.value.replacement.is_some_and(|finished| finished.is_superseded));
            };
            record.value.replacement = Some(Replacement { is_pending: false, is_superseded, ..pending });
            if matches!(record.value.phase, Phase::FanOut(_)) {
                record.value.due_at = self.clock.now();
            }
            if self.trigger_records.save_trigger(record).await? {
                return Ok(is_superseded);
            }
        }
        Err(contention_error())
    }
}
