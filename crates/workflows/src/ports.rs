//! Implements the traits through which the service crate uses workflows.

use std::collections::BTreeSet;
use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::ports::deliveries::Owner;
use belfry_core::records::Result;
use belfry_directory::preferences::WorkflowChannels;
use belfry_domain::workflow::{RunId, TriggerId, Workflow};
use belfry_domain::{ChannelKind, Class, Key};
use belfry_request::caller::Caller;
use belfry_service::workflows::{
    DerivedCancellation, DerivedOutcome, DerivedTrigger, Fallbacks, RunEventBatch, RunTrigger, Workflows,
};

use crate::WorkflowService;
use crate::definitions::Definitions;
use crate::lists::List;
use crate::runs::record::Run;
use crate::triggers::record::{TriggerContent, content_key};

#[async_trait]
impl Workflows for WorkflowService {
    async fn submit_trigger(&self, caller: &Caller, trigger: DerivedTrigger<'_>) -> Result<DerivedOutcome> {
        self.triggers.accept_derived(caller, trigger).await
    }

    async fn submit_cancellation(&self, owner: &Owner, event: DerivedCancellation<'_>) -> Result<DerivedOutcome> {
        self.triggers.cancel_for_event(owner, event).await
    }

    async fn published(&self, owner: &Owner, name: &str) -> Result<Option<Arc<Workflow>>> {
        self.definitions.for_trigger(owner, name).await
    }

    async fn cancel_trigger(&self, id: TriggerId) -> Result<()> {
        self.cancellations.cancel_with_messages(id).await
    }

    async fn trigger_of_run(&self, run: RunId) -> Result<Option<RunTrigger>> {
        let records = &self.triggers.records;
        let Some(run) = records.get::<Run>(run.0).await?.filter(|run| run.value.items.len() <= 1) else {
            return Ok(None);
        };
        let id = run.value.trigger;
        let content = records.get::<TriggerContent>(content_key(id)).await?;
        Ok(content.map(|content| RunTrigger { id, data: content.value.data }))
    }

    async fn fallbacks(&self, owner: &Owner, run: RunId, step: &str) -> Result<Fallbacks> {
        self.runs.fallbacks(owner, run, step).await
    }

    async fn wake_runs(&self, runs: &[RunId]) -> Result<()> {
        self.waker.wake(runs).await
    }

    async fn fetch_run_events(&self, sink: &str, node: &str) -> Result<RunEventBatch> {
        self.run_events.oldest_run_events(sink, node).await
    }

    fn run_events_list(&self, sink: &str) -> Key {
        List::run_events(sink).key
    }

    async fn remove_run_events(&self, keys: Vec<Key>) -> Result<()> {
        self.run_events.confirm(keys).await
    }
}

#[async_trait]
impl WorkflowChannels for Definitions {
    async fn category_channels(&self, owner: &Owner, class: &Class, category: &str) -> Result<BTreeSet<ChannelKind>> {
        self.channels_of_category(owner, class, category).await
    }
}
