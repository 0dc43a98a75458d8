//! Halves a closing batch whose message would be too large for a channel. Each half then closes, or is halved again,
//! like any other batch.

use belfry_domain::workflow::BatchId;

use super::Batch;
use crate::WorkflowService;
use crate::records::{Change, Result, Tracked};
use crate::runs::record::ActiveRun;

impl WorkflowService {
    /// Whether a message of `run`, which continues a batch, is too large and would fit with fewer items.
    pub(super) async fn needs_split(&self, mut run: ActiveRun) -> Result<bool> {
        if run.items.len() < 2 {
            return Ok(false);
        }
        self.load_condition_inputs_of_all(std::slice::from_mut(&mut run)).await?;
        let mut smallest = run.clone();
        smallest.items = Vec::from_iter(run.items.iter().min_by_key(|item| item.content.data.len()).cloned());
        let later_steps = (0..=u8::MAX).zip(&run.trigger.workflow.steps).skip(run.state().first_step.into());
        for (index, step) in later_steps {
            if self.is_message_too_large(run.clone(), index).await?
                && self.may_hold(&run, step.condition.as_deref()).await?
                && !self.is_message_too_large(smallest.clone(), index).await?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// A condition on the progress of another step cannot be evaluated yet, and so may hold.
    async fn may_hold(&self, run: &ActiveRun, condition: Option<&str>) -> Result<bool> {
        let Some(condition) = condition else { return Ok(true) };
        self.evaluate_for_run(run, |evaluator| evaluator.condition(condition, &[]) != Ok(false)).await
    }

    /// Moves the later half of `items`, of which there are at least two, to a new batch.
    pub(super) fn plan_split(&self, change: &mut Change, mut record: Tracked<Batch>, mut items: Vec<ActiveRun>) {
        let mut later_items = items.split_off(items.len() / 2);
        let id = BatchId::new(record.value.id.0, later_items[0].id(), later_items[0].state().redrives);
        for item in &mut later_items {
            item.record.value.state.move_to_batch(id);
            self.put_run(change, item, self.now());
        }
        let mut later_half = Tracked::new(id.0, Batch { id, ..record.value.clone() });
        self.put_closing_batch(change, &mut record, &items, &[]);
        self.put_closing_batch(change, &mut later_half, &later_items, &[]);
    }
}
