//! Deletes the triggers and runs of a past [generation](belfry_core::generation) of a test environment. Their batches
//! close empty.

use belfry_core::ports::deliveries::Owner;
use belfry_core::records::Result;
use belfry_core::store_deadline;
use belfry_domain::workflow::TriggerId;
use futures::future::try_join_all;

use super::TOPIC_NOTIFICATION_WORKFLOW;
use super::expiry::TriggerRetention;
use crate::lists::{List, MAX_PAGE_SIZE, list_keys};
use crate::runs::record::ActiveRun;
use crate::step_data::delete_step_data;

const CONCURRENT_TRIGGERS: u16 = 32;

impl TriggerRetention {
    /// # Errors
    /// A store error.
    pub async fn delete_generation(&self, owner: &Owner) -> Result<()> {
        let mut lists = Vec::from_iter(List::resettable_triggers(owner));
        if *owner == owner.in_generation(0) {
            // Release 0.2 listed a trigger only under its workflow.
            for current in self.definitions.list_readable(owner).await? {
                lists.push(List::triggers_of_workflow(owner, &current.workflow.name));
            }
            lists.push(List::triggers_of_workflow(owner, TOPIC_NOTIFICATION_WORKFLOW));
        }
        let mut after = None;
        while let Some(&list) = lists.last() {
            let page = list_keys(&self.records, list, after, CONCURRENT_TRIGGERS).await?;
            try_join_all(page.items.into_iter().map(|key| self.delete_with_runs(TriggerId(key)))).await?;
            store_deadline::renew();
            after = page.next_cursor;
            lists.pop_if(|_| after.is_none());
        }
        Ok(())
    }

    async fn delete_with_runs(&self, id: TriggerId) -> Result<()> {
        self.cancellations.cancel_all_runs(id).await?;
        loop {
            store_deadline::renew();
            let page = list_keys(&self.records, List::runs_of_trigger(id), None, MAX_PAGE_SIZE).await?;
            let runs = self.run_records.attach_triggers(self.records.get_all(page.items).await?).await?;
            if runs.is_empty() && delete_step_data(&self.records, List::step_data_of_trigger(id)).await? {
                break;
            }
            self.records.commit_all(runs.iter().map(ActiveRun::deletion).collect()).await?;
        }
        let Some(trigger) = self.records.get(id.0).await? else { return Ok(()) };
        self.delete_trigger(&trigger).await
    }
}
