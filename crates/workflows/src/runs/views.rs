//! Read models of runs: one run step by step, lists of runs, and a workflow's counts per step.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::{DeliveryStore, Owner};
use belfry_core::records::{Records, Result};
use belfry_domain::notification::SkippedChannels;
use belfry_domain::workflow::{
    RunEnd, RunError, RunId, RunState, RunStatus, StepExplanation, StepOutcome, TriggerId, WaitTarget, Workflow,
    explain_run,
};
use belfry_domain::{NotificationId, UnixMs};
use futures::future::try_join_all;

use super::progress::{ProgressReader, WaitStart};
use super::reach::Unreached;
use super::record::{ActiveRun, RunRecords};
use super::sends::Sends;
use crate::lists::{Cursor, List, Page, list_keys, step_counter_group};
use crate::step_data::{load_step_data, read_step_data};
use crate::triggers::record::TriggerRecords;
use crate::triggers::record::withholds_data;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunView {
    pub id: RunId,
    /// For a run that continues a batch, the trigger of its last item.
    pub trigger: TriggerId,
    /// The version that the run started with.
    pub workflow: Arc<Workflow>,
    pub recipient: String,
    /// `running`, `waiting`, `batched`, `completed`, `stopped`, `throttled`, `cancelled`, `merged`, `dropped`, `failed`
    /// or `discarded`.
    pub state_name: &'static str,
    pub state: RunState,
    pub ended_at: Option<UnixMs>,
    /// For a merged run, the run that continues its batch.
    pub merged_into: Option<RunId>,
    /// For a run that continues a batch, the runs that were merged into it, oldest first.
    pub items: Vec<RunId>,
    /// If it has reached another batch, the run in which each of its `items` continues.
    pub continued_in: Vec<RunId>,
    /// By step. Only [`Runs::get_run`] loads them, from the notifications that are still on record.
    pub skipped_channels: BTreeMap<u8, SkippedChannels>,
    /// The file, line and variable of a `render_failed`, or the field of a `refused`, never a value.
    /// Only [`Runs::get_run`] loads it.
    pub render_problem: Option<String>,
    /// Whether its open wait has no deadline yet, because the awaited message has not left.
    pub is_wait_held: bool,
    /// Only [`Runs::filter_by_reach`] sets it.
    pub unreached: Option<Unreached>,
}

impl RunView {
    pub(crate) fn new(active: &ActiveRun) -> Self {
        let run = &active.record.value;
        let was_handed_on = run.was_handed_on();
        Self {
            id: active.id(),
            trigger: run.trigger,
            workflow: active.trigger.workflow.clone(),
            recipient: run.recipient.clone(),
            state_name: run.state_name(),
            state: run.state.clone(),
            ended_at: run.ended_at(),
            merged_into: run.merged_into(),
            items: run.items.iter().map(|trigger| RunId::new(*trigger, &run.recipient)).collect(),
            continued_in: run.items.iter().filter(|_| was_handed_on).map(|item| active.id().for_item(*item)).collect(),
            skipped_channels: BTreeMap::new(),
            render_problem: None,
            is_wait_held: false,
            unreached: None,
        }
    }

    /// Corrects a wait's stored deadline, which may be only the time of its next check.
    fn set_wait_start(&mut self, start: Option<WaitStart>) {
        if let Some(WaitStart { at, is_estimate }) = start {
            self.state.count_wait_from(&self.workflow, at);
            self.is_wait_held = is_estimate;
        }
    }

    /// Returns when its delay or wait ends, or its batch closes at the latest.
    #[must_use]
    pub fn waiting_until(&self) -> Option<UnixMs> {
        match (self.state.status, self.state.records.last().map(|record| record.outcome)) {
            (RunStatus::Sleeping { .. }, Some(StepOutcome::Waiting { until })) => (!self.is_wait_held).then_some(until),
            (RunStatus::Sleeping { until }, _) => Some(until),
            (RunStatus::Batched { .. }, Some(StepOutcome::Joined { closes_at, .. })) => Some(closes_at),
            _ => None,
        }
    }

    /// Describes each step in a sentence.
    #[must_use]
    pub fn explain(&self, format_time: &dyn Fn(UnixMs) -> String) -> Vec<StepExplanation> {
        let mut steps = explain_run(&self.workflow, &self.state, format_time);
        for step in &mut steps {
            if self.is_wait_held
                && step.outcome == "waiting"
                && let Some(WaitTarget::Condition(condition)) =
                    self.state.open_wait(&self.workflow).map(|wait| &wait.target)
            {
                step.sentence =
                    format!("{} waits for `{condition}`; its timeout starts when the message is sent", step.name);
            }
            if let Some(problem) = self.render_problem.as_ref().filter(|_| step.outcome == "failed") {
                step.sentence += &format!(" ({problem})");
            }
            for (channel, reason) in self.skipped_channels.get(&step.step).into_iter().flatten() {
                step.sentence += &format!("; not sent by {channel}: {}", reason.description());
            }
        }
        steps
    }

    /// Returns the notifications that the run has sent, each with the index of its step.
    #[must_use]
    pub fn notifications(&self) -> Vec<(u8, NotificationId)> {
        let accepted = self.state.steps().filter(|(_, record)| matches!(record.outcome, StepOutcome::Accepted(_)));
        let sender = |index| self.state.inherited_from(index).unwrap_or(self.id);
        accepted
            .filter_map(|(index, _)| Some((index, sender(index).notification_id(&self.workflow.step(index)?.name))))
            .collect()
    }
}

/// Run counts for one step of a workflow, across all versions that have a step of this name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StepCounts {
    /// Runs that wait at this step now.
    pub waiting: u64,
    /// Runs that failed at this step and can be redriven.
    pub failed: u64,
    /// Stored runs that have reached the step, by [`StepOutcome::name`].
    pub outcomes: BTreeMap<String, u64>,
}

/// Inspects runs, and redrives or discards those that have failed.
pub struct Runs {
    pub(crate) trigger_records: Arc<TriggerRecords>,
    pub(crate) run_records: Arc<RunRecords>,
    pub(crate) progress: Arc<ProgressReader>,
    pub(crate) sends: Arc<Sends>,
    pub(crate) records: Arc<Records>,
    pub(crate) deliveries: Arc<dyn DeliveryStore>,
    pub(crate) clock: Arc<dyn Clock>,
}

impl Runs {
    /// Returns a run with the latest progress of its notifications, or `None` if it is absent or another owner's.
    ///
    /// # Errors
    /// A store error.
    pub async fn get_run(&self, owner: &Owner, id: RunId) -> Result<Option<RunView>> {
        let Some(mut run) = self.run_records.load_runs(owner, vec![id.0]).await?.pop() else { return Ok(None) };
        let wait_start = self.progress.refresh_progress(&mut run).await?;
        let mut view = RunView::new(&run);
        view.set_wait_start(wait_start);
        for (step, id) in view.notifications() {
            if view.workflow.sends().any(|(index, send)| index == step && send.channels.len() > 1)
                && let Some(record) = self.deliveries.read(owner, id).await?
                && let Some(origin) = record.notification.workflow
            {
                view.skipped_channels.insert(step, origin.skipped_channels);
            }
        }
        if matches!(view.state.end(), Some(RunEnd::Failed(RunError::RenderFailed | RunError::Refused))) {
            let diagnosis = async {
                load_step_data(&self.records, &mut run).await?;
                self.sends.describe_render_failure(run).await
            };
            // The run stays readable if its template or attachments are not.
            view.render_problem =
                Box::pin(diagnosis).await.map_err(|error| self.records.report(error)).unwrap_or_default();
        }
        Ok(Some(view))
    }

    /// Returns the responses that a run has fetched, as JSON text by step name, unless they are withheld.
    ///
    /// # Errors
    /// A store error.
    pub async fn get_responses(&self, owner: &Owner, run: &RunView) -> Result<BTreeMap<String, String>> {
        if run.state.records.iter().all(|record| record.outcome != StepOutcome::Fetched)
            || withholds_data(&(self.progress.policy)(), &run.workflow)
        {
            return Ok(BTreeMap::new());
        }
        Ok(read_step_data(&self.records, owner, run.trigger, &run.recipient).await?.value.data.responses)
    }

    /// Lists a trigger's runs in the order of their ids, including runs that continue a batch whose last item came from
    /// this trigger.
    ///
    /// # Errors
    /// A store error.
    pub async fn list_trigger_runs(
        &self,
        owner: &Owner,
        id: TriggerId,
        after: Option<Cursor>,
        limit: u16,
    ) -> Result<Option<Page<RunView>>> {
        if self.trigger_records.load_trigger(owner, id).await?.is_none() {
            return Ok(None);
        }
        self.list_runs(owner, List::runs_of_trigger(id), after, limit).await.map(Some)
    }

    /// Lists a recipient's runs, newest first.
    ///
    /// # Errors
    /// A store error.
    pub async fn list_recipient_runs(
        &self,
        owner: &Owner,
        recipient: &str,
        after: Option<Cursor>,
        limit: u16,
    ) -> Result<Page<RunView>> {
        self.list_runs(owner, List::runs_of_recipient(owner, recipient), after, limit).await
    }

    /// Returns a workflow's counts by step name. Steps that no stored run has reached are omitted.
    ///
    /// # Errors
    /// A store error.
    pub async fn step_counts(&self, owner: &Owner, workflow: &str) -> Result<BTreeMap<String, StepCounts>> {
        let mut steps: BTreeMap<String, StepCounts> = BTreeMap::new();
        for (name, count) in self.records.store.get_counters(step_counter_group(owner, workflow)).await? {
            let (Some((outcome, step)), Ok(count)) = (name.split_once('/'), u64::try_from(count)) else { continue };
            let counts = steps.entry(step.to_owned()).or_default();
            match outcome {
                "waiting" => counts.waiting = count,
                "failed" => counts.failed = count,
                _ => *counts.outcomes.entry(outcome.to_owned()).or_default() = count,
            }
        }
        Ok(steps)
    }

    /// Counts the runs of all versions of a workflow that are waiting or have failed.
    ///
    /// # Errors
    /// A store error.
    pub async fn count_unfinished(&self, owner: &Owner, workflow: &str) -> Result<u64> {
        Ok(self.step_counts(owner, workflow).await?.values().map(|counts| counts.waiting + counts.failed).sum())
    }

    pub(super) async fn list_runs(
        &self,
        owner: &Owner,
        list: List,
        after: Option<Cursor>,
        limit: u16,
    ) -> Result<Page<RunView>> {
        let page = list_keys(&self.records, list, after, limit).await?;
        let runs = self.run_records.load_runs(owner, page.items).await?;
        let views = runs.into_iter().map(|mut run| async move {
            let mut view = RunView::new(&run);
            if view.state.open_wait(&view.workflow).is_some_and(|wait| matches!(wait.target, WaitTarget::Condition(_)))
            {
                view.set_wait_start(self.progress.refresh_progress(&mut run).await?);
            }
            Result::Ok(view)
        });
        Ok(Page { items: try_join_all(views).await?, next_cursor: page.next_cursor })
    }
}
