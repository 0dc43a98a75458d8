//! What happens to a batch's items when it closes.
//!
//! The caller makes a decision for each item, stores the decisions, and only then starts the run that executes the
//! steps after the batch step. After a crash the caller uses the stored decisions, because `drop_if` may have a
//! different result by then.

use std::collections::BTreeMap;

use super::evaluator::{Evaluator, evaluate};
use super::run::{Cause, Parent, RunEnd, RunError, RunState, RunStatus, StepOutcome};
use super::steps::{BatchStep, SendStep, StepKind, Workflow};
use crate::key::{BatchId, RunId};
use crate::notification::Collapse;
use crate::time::UnixMs;

impl Workflow {
    /// Returns the first `send` after a batch step that has a `version`, which orders the batch's items.
    #[must_use]
    pub fn send_that_orders(&self, batch_step: u8) -> Option<&SendStep> {
        let arms = &self.step(batch_step)?.arms;
        let follows = |index: u8| index > batch_step && self.step(index).is_some_and(|step| !step.arms.excludes(arms));
        self.sends().find_map(|(index, send)| (follows(index) && send.version.is_some()).then_some(send))
    }
}

/// Puts the items with one collapse key in the order of their versions. Versions of different keys cannot be compared,
/// so each key keeps the places that its items have by arrival.
#[must_use]
pub fn order_by_version<T>(items: Vec<(T, Option<Collapse>)>) -> Vec<T> {
    let mut keys = Vec::with_capacity(items.len());
    let mut by_key: BTreeMap<Option<String>, Vec<(Option<i64>, T)>> = BTreeMap::new();
    for (item, collapse) in items {
        let (key, version) = collapse.map(|collapse| (collapse.key, collapse.version)).unzip();
        by_key.entry(key.clone()).or_default().push((version.flatten(), item));
        keys.push(key);
    }
    for group in by_key.values_mut() {
        group.sort_by_key(|(version, _)| *version);
        group.reverse();
    }
    keys.iter().filter_map(|key| Some(by_key.get_mut(key)?.pop()?.1)).collect()
}

/// The decision for one item of a closing batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ItemDecision {
    Keep,
    /// The `drop_if` condition was true.
    Drop(Option<Cause>),
    /// See [`BatchStep::drops_as_muted`].
    Muted,
    Cancelled,
    /// Evaluating `drop_if` failed for this item. The other items are not affected.
    Failed(RunError),
}

/// Decides whether an item stays in the closing batch of step `batch_step`. `evaluator` has that item's own data, and
/// `item` has the latest progress of its sends.
#[must_use]
pub fn decide_item(workflow: &Workflow, batch_step: u8, item: &RunState, evaluator: &dyn Evaluator) -> ItemDecision {
    match item.end() {
        None => {}
        Some(RunEnd::Merged) => return ItemDecision::Keep,
        Some(RunEnd::Dropped(cause)) => return ItemDecision::Drop(cause),
        Some(RunEnd::Muted) => return ItemDecision::Muted,
        Some(RunEnd::Failed(error)) => return ItemDecision::Failed(error),
        Some(
            RunEnd::Cancelled
            | RunEnd::Replaced
            | RunEnd::Exited(_)
            | RunEnd::Completed
            | RunEnd::Stopped
            | RunEnd::Throttled,
        ) => {
            return ItemDecision::Cancelled;
        }
    }
    let Some(StepKind::Batch(BatchStep { drop_if: Some(drop_if), .. })) =
        workflow.step(batch_step).map(|step| &step.kind)
    else {
        return ItemDecision::Keep;
    };
    match evaluate(drop_if, workflow, item, evaluator) {
        Ok((true, cause)) => ItemDecision::Drop(cause),
        Ok((false, _)) => ItemDecision::Keep,
        Err(error) => ItemDecision::Failed(error.code),
    }
}

impl BatchStep {
    /// Whether an item is dropped because its trigger would no longer reach the recipient. `is_named` says whether the
    /// trigger named them beside its `topics`.
    pub fn drops_as_muted(&self, topics: &[String], is_named: bool, follows: impl Fn(&String) -> bool) -> bool {
        self.drop_muted && !is_named && !topics.is_empty() && !topics.iter().any(follows)
    }
}

impl RunState {
    /// Ends the merged run `id` at a batch step, and returns the state in which each of its items continues there.
    #[must_use]
    pub fn hand_on(&mut self, id: RunId, now: UnixMs) -> Self {
        let item = Self { parent: Some(Parent { run: id, step: self.next_step() }), ..self.clone() };
        self.record(StepOutcome::HandedOn, now);
        item
    }

    /// Moves this run, an item of a batch that is being split, to the batch `part`.
    pub fn move_to_batch(&mut self, part: BatchId) {
        let outcome = self.records.last_mut().map(|record| &mut record.outcome);
        if let (RunStatus::Batched { batch }, Some(StepOutcome::Joined { batch: joined, .. })) =
            (&mut self.status, outcome)
        {
            *batch = part;
            *joined = part;
        }
    }

    /// Ends this run, an item of a closed batch, according to `decision`. Returns whether it was still waiting in the
    /// batch.
    pub fn leave_batch(&mut self, decision: ItemDecision, now: UnixMs) -> bool {
        let is_waiting = matches!(self.status, RunStatus::Batched { .. });
        if is_waiting {
            let end = match decision {
                ItemDecision::Keep => RunEnd::Merged,
                ItemDecision::Drop(cause) => RunEnd::Dropped(cause),
                ItemDecision::Muted => RunEnd::Muted,
                ItemDecision::Cancelled => RunEnd::Cancelled,
                ItemDecision::Failed(error) => RunEnd::Failed(error),
            };
            self.finish(end, now);
        }
        is_waiting
    }
}
