//! Read models of triggers.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::ports::deliveries::Owner;
use belfry_core::records::Result;
use belfry_domain::UnixMs;
use belfry_domain::workflow::{Definition, TriggerId};

use super::accept::Triggers;
use super::labels::Labels;
use super::record::{Phase, Program, Trigger};
use super::{SkippedRecipients, TriggerReceipt};
use crate::lists::{Cursor, List, Page, list_keys};
use crate::runs::record::{NO_ADDRESS_COUNTER, OPEN_BATCH_RUNS_COUNTER, count_open_runs};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TriggerStatus {
    pub receipt: TriggerReceipt,
    /// `cancelled`, `scheduled`, `fanning_out`, `running`, `failed` while only a redrive can still send, or `done`.
    pub state_name: &'static str,
    /// Public id of the API key that made the request.
    pub requested_by: String,
    pub topics: Vec<String>,
    pub actor: Option<String>,
    pub brand: Option<String>,
    pub reference: Option<String>,
    pub group: Option<String>,
    pub scope: Option<String>,
    /// The text of a JSON object.
    pub metadata: Option<String>,
    pub cancelled_at: Option<UnixMs>,
    /// The number of runs by [`RunView::state_name`](crate::runs::RunView::state_name), one per recipient.
    pub runs: BTreeMap<String, u64>,
    /// The number of runs whose recipient had no address for one of the `send` steps.
    pub runs_without_address: u64,
    pub skipped: SkippedRecipients,
}

impl Trigger {
    pub(super) fn receipt(&self) -> TriggerReceipt {
        TriggerReceipt {
            id: self.id,
            workflow: self.state.workflow.clone(),
            version: self.workflow.version,
            created_at: self.state.created_at,
            start_at: self.state.start_at,
            invalid_profiles: self.state.skipped.invalid_profiles.clone(),
            sequence: self.state.sequence(),
            is_superseded: self.state.replacement.is_some_and(|replacement| replacement.is_superseded),
        }
    }
}

impl Triggers {
    /// Returns a trigger's progress, or `None` if it is absent or another owner's.
    ///
    /// # Errors
    /// A store error.
    pub async fn trigger_status(&self, owner: &Owner, id: TriggerId) -> Result<Option<TriggerStatus>> {
        // The trigger is read first: if its fan-out has finished, the counters then include every run.
        let Some(trigger) = self.trigger_records.load_trigger(owner, id).await? else { return Ok(None) };
        let counters = self.records.store.get_counters(id.0).await?;
        let Trigger { state, content, .. } = &*trigger;
        let failed_count = counters.get("failed").and_then(|count| u64::try_from(*count).ok());
        let state_name = match (&state.phase, count_open_runs(&counters)) {
            _ if state.cancelled_at.is_some() => "cancelled",
            _ if state.awaits_start(self.clock.now()) => "scheduled",
            (Phase::FanOut(_), _) => "fanning_out",
            (_, 0) => "done",
            (_, open_count) if Some(open_count) == failed_count => "failed",
            _ => "running",
        };
        let mut runs: BTreeMap<String, u64> =
            counters.into_iter().filter_map(|(name, count)| Some((name, u64::try_from(count).ok()?))).collect();
        runs.remove(OPEN_BATCH_RUNS_COUNTER);
        let runs_without_address = runs.remove(NO_ADDRESS_COUNTER).unwrap_or(0);
        let Labels { reference, group, scope, metadata } = content.requested_labels();
        Ok(Some(TriggerStatus {
            receipt: trigger.receipt(),
            state_name,
            requested_by: content.requested_by.clone(),
            topics: content.topics.clone(),
            actor: content.actor.clone(),
            brand: content.brand_id().map(str::to_owned),
            reference,
            group,
            scope,
            metadata,
            cancelled_at: state.cancelled_at,
            runs,
            runs_without_address,
            skipped: state.skipped.clone(),
        }))
    }

    /// Returns `None` if the trigger is absent or another owner's, and otherwise its data as JSON text, unless that is
    /// withheld.
    ///
    /// # Errors
    /// A store error.
    pub async fn trigger_data(&self, owner: &Owner, id: TriggerId) -> Result<Option<Option<String>>> {
        Ok(self
            .trigger_records
            .load_trigger(owner, id)
            .await?
            .map(|trigger| self.trigger_records.visible_data(&trigger)))
    }

    /// Lists a workflow's triggers, newest first. With `cancel_key`, lists those that have it and were not replaced.
    ///
    /// # Errors
    /// A store error.
    pub async fn list_triggers(
        &self,
        owner: &Owner,
        workflow: &str,
        cancel_key: Option<&str>,
        after: Option<Cursor>,
        limit: u16,
    ) -> Result<Page<TriggerReceipt>> {
        let list = match cancel_key {
            Some(key) => List::triggers_with_cancel_key(owner, workflow, key),
            None => List::triggers_of_workflow(owner, workflow),
        };
        let page = list_keys(&self.records, list, after, limit).await?;
        let ids: BTreeSet<TriggerId> = page.items.iter().copied().map(TriggerId).collect();
        let mut triggers = self.trigger_records.load_triggers(ids).await;
        let mut items = Vec::with_capacity(page.items.len());
        for key in page.items {
            items.extend(triggers.remove(&TriggerId(key)).unwrap_or(Ok(None))?.map(|trigger| trigger.receipt()));
        }
        Ok(Page { items, next_cursor: page.next_cursor })
    }

    /// Returns the definition that a test trigger was accepted with.
    pub async fn tested_definition(&self, owner: &Owner, id: TriggerId) -> Result<Option<Definition>> {
        let Some(trigger) = self.trigger_records.load_trigger(owner, id).await? else { return Ok(None) };
        let Program::Test(definition) = &trigger.content.program else { return Ok(None) };
        Ok(Some(Definition::clone(definition)))
    }
}
