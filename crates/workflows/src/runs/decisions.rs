//! Applies the workflow rules to a run, with its expressions evaluated where they belong.

use std::sync::Arc;

use belfry_accept::content_check::MAX_CONCURRENT_RENDERS;
use belfry_core::crypto::vault::Vault;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::recipients::RecipientStore;
use belfry_core::records::{Records, Result};
use belfry_domain::UnixMs;
use belfry_domain::notification::Collapse;
use belfry_domain::workflow::{
    Evaluator, NextAction, RunFacts, RunState, SendStep, StepData, Workflow, next_action, order_by_version,
};
use belfry_sandbox::{JobError, Purpose, Requester, Sandbox};
use belfry_templates::conditions::{RunEvaluator, RunVariables, evaluate_in_sandbox};
use futures::future::try_join_all;
use serde_json::json;

use super::progress::ProgressReader;
use super::record::ActiveRun;
use super::sends::items_json;
use crate::definitions::Definitions;
use crate::step_data::load_step_data;
use crate::triggers::record::{Trigger, TriggerContent};
use crate::waits::downtime::Downtime;

/// Evaluates a workflow's expressions, and loads what they read.
pub(crate) struct Conditions {
    pub downtime: Downtime,
    pub progress: Arc<ProgressReader>,
    pub sandbox: Sandbox,
    pub definitions: Arc<Definitions>,
    pub records: Arc<Records>,
    pub vault: Arc<Vault>,
    pub recipients: Arc<dyn RecipientStore>,
    pub clock: Arc<dyn Clock>,
}

impl Conditions {
    /// Calls the pure function `decide` with an evaluator. Only the operator's own workflows are evaluated in this
    /// process.
    pub(crate) async fn evaluate<T>(
        &self,
        requester: Requester<'_>,
        workflow: &Workflow,
        variables: &RunVariables<'_>,
        decide: impl Fn(&dyn Evaluator) -> T,
    ) -> std::result::Result<T, JobError> {
        if self.definitions.folder().get(&workflow.name).is_some_and(|own| own.version == workflow.version) {
            return Ok(decide(&RunEvaluator::new(variables)));
        }
        evaluate_in_sandbox(&self.sandbox, requester, variables, decide).await
    }

    /// Like [`Self::evaluate`], with the run's variables.
    pub(crate) async fn evaluate_for_run<T>(&self, run: &ActiveRun, decide: impl Fn(&dyn Evaluator) -> T) -> Result<T> {
        self.evaluate_with(run, &run.trigger.content, &run.items, decide).await
    }

    /// Like [`Self::evaluate_for_run`], with `data` and `actor` from `content`, and with these `items`.
    async fn evaluate_with<T>(
        &self,
        run: &ActiveRun,
        content: &TriggerContent,
        items: &[Arc<Trigger>],
        decide: impl Fn(&dyn Evaluator) -> T,
    ) -> Result<T> {
        let recipient = run.trigger.workflow.reads_recipient().then(|| {
            let profile = run.profile.clone().unwrap_or_default();
            json!({
                "id": run.recipient(),
                "locale": profile.locale,
                "time_zone": profile.time_zone,
                "attributes": profile.attributes,
            })
            .to_string()
        });
        let items = (!items.is_empty()).then(|| items_json(items));
        let results = run.results_json();
        let variables = RunVariables {
            data: &content.data,
            recipient: recipient.as_deref(),
            actor: content.actor.as_deref(),
            brand: content.brand_id(),
            items: items.as_deref(),
            results: results.as_deref(),
        };
        let requester = Requester::new(&run.trigger.state.tenant, Purpose::Background);
        let decision = self.evaluate(requester, &run.trigger.workflow, &variables, decide).await;
        decision.map_err(|error| StoreError::Unavailable(format!("an expression {error}").into()))
    }

    /// Orders the items of a closing batch by their arrival, and then by the `version` of the message that follows. Each
    /// item is evaluated as a batch of its own.
    pub(crate) async fn order_items(&self, batch_step: u8, mut items: Vec<ActiveRun>) -> Result<Vec<ActiveRun>> {
        // Runs join in any order: after delays, after a redrive, or on different nodes.
        items.sort_by_key(|item| item.trigger.state.started_at());
        let [first, _, ..] = items.as_slice() else { return Ok(items) };
        let Some(send) = first.trigger.workflow.send_that_orders(batch_step) else { return Ok(items) };
        let render = |evaluator: &dyn Evaluator| send.render_collapse(evaluator).ok().flatten();
        let mut collapses = Vec::with_capacity(items.len());
        for items in items.chunks(MAX_CONCURRENT_RENDERS) {
            let mut evaluations = Vec::with_capacity(items.len());
            for item in items {
                let trigger = &item.trigger;
                evaluations.push(self.evaluate_with(item, &trigger.content, std::slice::from_ref(trigger), &render));
            }
            collapses.extend(try_join_all(evaluations).await?);
        }
        Ok(order_by_version(items.into_iter().zip(collapses).collect()))
    }

    /// Raises the version of a batch's message, which is that of its last item, to the highest among the items that have
    /// its collapse key. They differ if another step's version has ordered the items, or an earlier release closed them.
    pub(super) async fn use_highest_version(
        &self,
        run: &ActiveRun,
        send: &SendStep,
        collapse: &mut Option<Collapse>,
    ) -> Result<()> {
        let Some(collapse) = collapse.as_mut().filter(|collapse| collapse.version.is_some()) else { return Ok(()) };
        let Some((_, earlier_items)) = run.items.split_last() else { return Ok(()) };
        let last_collapse = collapse.clone();
        let higher_version = |evaluator: &dyn Evaluator| send.higher_version(&last_collapse, evaluator);
        for items in earlier_items.chunks(MAX_CONCURRENT_RENDERS) {
            let mut evaluations = Vec::with_capacity(items.len());
            for item in items {
                evaluations.push(self.evaluate_with(run, &item.content, std::slice::from_ref(item), &higher_version));
            }
            let versions = try_join_all(evaluations).await?;
            collapse.version = versions.into_iter().fold(collapse.version, Ord::max);
        }
        Ok(())
    }

    /// Advances `state` through the steps that have no side effect. Returns the new state and the run's next action.
    pub(super) async fn decide<'w>(
        &self,
        run: &ActiveRun,
        workflow: &'w Workflow,
        state: &RunState,
        now: UnixMs,
    ) -> Result<(RunState, NextAction<'w>)> {
        self.with_facts(run, |facts| {
            let mut state = state.clone();
            let action = next_action(workflow, &mut state, facts, now);
            (state, action)
        })
        .await
    }

    /// Like [`Self::evaluate_for_run`], with everything that is loaded of the run.
    pub(super) async fn with_facts<T>(&self, run: &ActiveRun, decide: impl Fn(&RunFacts<'_>) -> T) -> Result<T> {
        let downtime_ended_at = self.downtime.ended_at();
        self.evaluate_for_run(run, |evaluator| {
            let no_data = StepData::default();
            let batch_identity = run.batch_identity();
            decide(&RunFacts {
                tenant: &run.trigger.state.tenant,
                environment: &run.trigger.state.environment,
                run_id: run.id(),
                recipient: run.recipient(),
                brand: run.trigger.content.brand_id(),
                zone: run.profile.as_ref().and_then(|profile| profile.time_zone.as_deref()),
                frequencies: &run.frequencies,
                batch_identity: batch_identity.as_deref(),
                has_several_items: run.items.len() > 1,
                step_data: run.step_data.as_deref().unwrap_or(&no_data),
                read_at: run.read_at,
                triggered_at: run.trigger.state.started_at(),
                downtime_ended_at,
                evaluator,
            })
        })
        .await
    }

    /// Loads the data that the runs' conditions read (profiles, progress, events and responses), concurrently.
    pub(crate) async fn load_condition_inputs_of_all(&self, runs: &mut [ActiveRun]) -> Result<()> {
        let mut loads = Vec::with_capacity(runs.len());
        for run in runs {
            loads.push(self.load_condition_inputs(run));
        }
        try_join_all(loads).await.map(drop)
    }

    pub(super) async fn load_profile(&self, run: &mut ActiveRun) -> Result<()> {
        let owner = run.trigger.state.owner();
        let mut recipient = self.recipients.get_recipient(&owner, run.recipient()).await?;
        if let Some((patch, guest)) = run.guest().zip(recipient.as_mut()) {
            patch.describe_guest(guest, &mut self.vault.readable_identity(&owner, run.recipient(), &guest.profile));
        }
        run.profile = recipient.map(|recipient| recipient.profile);
        Ok(())
    }

    pub(crate) async fn load_condition_inputs(&self, run: &mut ActiveRun) -> Result<()> {
        run.read_at = self.clock.now();
        load_step_data(&self.records, run).await?;
        if run.trigger.workflow.reads_recipient() {
            self.load_profile(run).await?;
        }
        if run.trigger.workflow.reads_progress()
            && let Some(start) = self.progress.refresh_progress(run).await?
        {
            run.record.value.state.count_wait_from(&run.trigger.workflow, start.at);
        }
        Ok(())
    }
}
