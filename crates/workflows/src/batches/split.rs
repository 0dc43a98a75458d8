//! Halves a closing batch whose message would be too large for a channel. Each half then closes, or is halved again,
//! like any other batch.

use belfry_core::records::{Change, Result, Tracked};
use belfry_domain::workflow::{BatchId, Step, StepKind};

use super::{Batch, Batches};
use crate::runs::record::ActiveRun;

/// The variables whose values depend on a batch's items.
const ITEM_VARIABLES: [&str; 4] = ["count", "items", "data", "actor"];

/// Returns the steps after `batch`, up to one that batches the items again and so does its own splitting.
fn steps_taken_together<'r>(batch: &Batch, run: &'r ActiveRun) -> Vec<(u8, &'r Step)> {
    let workflow = &run.trigger.workflow;
    let batches_again = |step: &Step| {
        step.condition.is_none()
            && workflow
                .step(batch.step)
                .is_some_and(|earlier| step.rebatches(earlier) && earlier.arms.0.starts_with(&step.arms.0))
            && step.batch().is_some_and(|later| later.windows.select(&run.frequencies).is_some())
    };
    let later_steps = (0..=u8::MAX).zip(&workflow.steps).skip(run.state().first_step.into());
    later_steps
        .filter(|(_, step)| !run.state().bypasses(workflow, &step.arms))
        .take_while(|(_, step)| !batches_again(step))
        .collect()
}

impl Batches {
    /// Whether a message of `run`, which continues a batch, is too large and would fit with fewer items.
    pub(super) async fn needs_split(&self, batch: &Batch, mut run: ActiveRun) -> Result<bool> {
        if run.items.len() < 2 {
            return Ok(false);
        }
        self.conditions.load_condition_inputs_of_all(std::slice::from_mut(&mut run)).await?;
        self.load_frequencies(&mut run).await?;
        let mut smallest = run.clone();
        smallest.items = Vec::from_iter(run.items.iter().min_by_key(|item| item.content.data.len()).cloned());
        let later_steps = steps_taken_together(batch, &run);
        for &(index, step) in &later_steps {
            if self.sends.is_message_too_large(run.clone(), index, batch.closes_at).await?
                && self.may_run(&run, step).await?
                && !self.sends.is_message_too_large(smallest.clone(), index, batch.closes_at).await?
            {
                return self.halves_take_the_same_steps(&run, &later_steps).await;
            }
        }
        Ok(false)
    }

    /// Each half runs the later steps by itself, so a throttle or a condition such as `count >= 50` could drop items
    /// that the whole batch would send.
    async fn halves_take_the_same_steps(&self, run: &ActiveRun, steps: &[(u8, &Step)]) -> Result<bool> {
        let halves = <[_; 2]>::from(run.items.split_at(run.items.len() / 2)).map(|items| {
            let mut half = run.clone();
            half.trigger = items.last().unwrap_or(&run.trigger).clone();
            half.items = items.to_vec();
            half
        });
        for (_, step) in steps {
            if matches!(step.kind, StepKind::Throttle(_)) {
                return Ok(false);
            }
            for (_, condition) in step.condition_fields().filter(|(field, _)| *field != "batch/drop_if") {
                if !ITEM_VARIABLES.iter().any(|name| condition.contains(name)) {
                    continue;
                }
                let result = self.evaluate_early(run, condition).await?;
                for half in &halves {
                    if result.is_none() || self.evaluate_early(half, condition).await? != result {
                        return Ok(false);
                    }
                }
            }
        }
        Ok(true)
    }

    /// Returns `None` if the condition cannot be evaluated yet, because it reads the progress or result of another step.
    async fn evaluate_early(&self, run: &ActiveRun, condition: &str) -> Result<Option<bool>> {
        if run.trigger.workflow.reads_result(condition) {
            return Ok(None);
        }
        self.conditions.evaluate_for_run(run, |evaluator| evaluator.condition(condition, &[]).ok()).await
    }

    /// Whether nothing that can be evaluated yet keeps the run from the step.
    async fn may_run(&self, run: &ActiveRun, step: &Step) -> Result<bool> {
        let mut required_results = vec![(&step.condition, true)];
        for arm in step.arms.0.iter().filter(|arm| arm.branch >= run.state().first_step) {
            if let Some(Step { condition, kind: StepKind::Branch(arms), .. }) = run.trigger.workflow.step(arm.branch) {
                required_results.push((condition, true));
                required_results
                    .extend((0..=arm.index).zip(arms).map(|(index, condition)| (condition, index == arm.index)));
            }
        }
        for (condition, required) in required_results {
            if let Some(condition) = condition
                && self.evaluate_early(run, condition).await? == Some(!required)
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Moves the later half of `items`, of which there are at least two, to a new batch.
    pub(super) fn plan_split(&self, change: &mut Change, mut record: Tracked<Batch>, mut items: Vec<ActiveRun>) {
        let mut later_items = items.split_off(items.len() / 2);
        let id = BatchId::new(record.value.id.0, later_items[0].id(), later_items[0].state().redrives);
        for item in &mut later_items {
            item.record.value.state.move_to_batch(id);
            self.run_records.put_run(change, item, self.clock.now());
        }
        let mut later_half = Tracked::new(id.0, Batch { id, ..record.value.clone() });
        self.put_closing_batch(change, &mut record, &items, &[]);
        self.put_closing_batch(change, &mut later_half, &later_items, &[]);
    }
}
