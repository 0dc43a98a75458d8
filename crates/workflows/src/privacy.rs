//! Exports a person's runs. The data of a trigger with several recipients belongs to no single person: it is exported
//! with each person's run, but deleted only when the trigger expires or all of them are erased.

use std::sync::Arc;

use belfry_core::ports::deliveries::Owner;
use belfry_core::records::{Records, Result};
use belfry_domain::UnixMs;
use belfry_domain::workflow::{StepData, TriggerId};

use crate::lists::{Cursor, List, Page, list_keys};
use crate::runs::RunView;
use crate::runs::record::RunRecords;
use crate::step_data::StoredStepData;
use crate::triggers::record::{TriggerRecords, withholds_data};

/// Items per export page. The number is small because each run comes with its trigger's data.
const EXPORT_PAGE_SIZE: u16 = 20;

pub struct ExportedRun {
    pub run: RunView,
    /// The trigger's data, as JSON text. `None` if it is withheld.
    pub data: Option<String>,
}

/// A trigger whose actor or only recipient is the person.
pub struct ExportedTrigger {
    pub id: TriggerId,
    pub workflow: String,
    pub created_at: UnixMs,
    pub is_actor: bool,
    /// The labels that it passes to its notifications, as JSON text.
    pub labels: Option<String>,
    /// The trigger's data, as JSON text. `None` if it is withheld.
    pub data: Option<String>,
}

pub struct ExportedStepData {
    pub trigger: TriggerId,
    pub data: StepData,
}

/// Where an export continues. It lists the runs first, then the triggers, then the events and responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExportPosition {
    Runs(Option<Cursor>),
    Triggers(Cursor),
    StepData(Cursor),
}

#[derive(Default)]
pub struct WorkflowExport {
    pub runs: Vec<ExportedRun>,
    pub triggers: Vec<ExportedTrigger>,
    pub step_data: Vec<ExportedStepData>,
    pub next: Option<ExportPosition>,
}

/// Exports what workflows have stored about a person.
pub struct Exports {
    pub(crate) trigger_records: Arc<TriggerRecords>,
    pub(crate) run_records: Arc<RunRecords>,
    pub(crate) records: Arc<Records>,
}

impl Exports {
    /// Returns a page of a person's runs and of the triggers that name them.
    ///
    /// # Errors
    /// A store error.
    pub async fn export_person(&self, owner: &Owner, person: &str, position: ExportPosition) -> Result<WorkflowExport> {
        let mut export = WorkflowExport::default();
        let after = match position {
            ExportPosition::StepData(cursor) => {
                return self.export_step_data(export, owner, person, Some(cursor)).await;
            }
            ExportPosition::Triggers(cursor) => Some(cursor),
            ExportPosition::Runs(after) => {
                let page = self.export_runs(owner, person, after).await?;
                export.runs = page.items;
                if page.next_cursor.is_some() {
                    return Ok(WorkflowExport { next: Some(ExportPosition::Runs(page.next_cursor)), ..export });
                }
                None
            }
        };
        let page = list_keys(&self.records, List::triggers_of_person(owner, person), after, EXPORT_PAGE_SIZE).await?;
        let ids = page.items.iter().map(|key| TriggerId(*key)).collect();
        for trigger in self.trigger_records.load_triggers(ids).await.into_values() {
            export.triggers.extend(trigger?.map(|trigger| ExportedTrigger {
                id: trigger.id,
                workflow: trigger.state.workflow.clone(),
                created_at: trigger.state.created_at,
                labels: trigger.content.labels.to_json(),
                is_actor: trigger.content.actor.as_deref() == Some(person),
                data: self.trigger_records.visible_data(&trigger),
            }));
        }
        match page.next_cursor {
            Some(cursor) => Ok(WorkflowExport { next: Some(ExportPosition::Triggers(cursor)), ..export }),
            None => self.export_step_data(export, owner, person, None).await,
        }
    }

    async fn export_step_data(
        &self,
        mut export: WorkflowExport,
        owner: &Owner,
        person: &str,
        after: Option<Cursor>,
    ) -> Result<WorkflowExport> {
        let page =
            list_keys(&self.records, List::step_data_of_recipient(owner, person), after, EXPORT_PAGE_SIZE).await?;
        let records = self.records.get_all::<StoredStepData>(page.items).await?;
        let triggers =
            self.trigger_records.load_triggers(records.iter().map(|record| record.value.trigger).collect()).await;
        for StoredStepData { trigger: id, data, .. } in records.into_iter().map(|record| record.value) {
            let trigger = triggers.get(&id).cloned().transpose()?.flatten();
            if trigger.is_none_or(|trigger| !withholds_data(&(self.trigger_records.policy)(), &trigger.workflow)) {
                export.step_data.push(ExportedStepData { trigger: id, data });
            }
        }
        Ok(WorkflowExport { next: page.next_cursor.map(ExportPosition::StepData), ..export })
    }

    /// Returns a page of a recipient's runs, newest first, including the items of their open batches.
    ///
    /// # Errors
    /// A store error.
    pub async fn export_runs(
        &self,
        owner: &Owner,
        recipient: &str,
        after: Option<Cursor>,
    ) -> Result<Page<ExportedRun>> {
        let page = list_keys(&self.records, List::runs_of_recipient(owner, recipient), after, EXPORT_PAGE_SIZE).await?;
        let runs = self.run_records.load_runs(owner, page.items).await?;
        let items = runs
            .iter()
            .map(|run| ExportedRun { run: RunView::new(run), data: self.trigger_records.visible_data(&run.trigger) });
        Ok(Page { items: items.collect(), next_cursor: page.next_cursor })
    }
}
