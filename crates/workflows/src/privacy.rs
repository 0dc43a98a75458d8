//! Export and erasure of a recipient's runs. Batches hold only run ids, so erasing the runs empties them. The data of a
//! trigger with several recipients belongs to no single person: it is exported with each person's run, but deleted only
//! when the trigger expires.

use async_trait::async_trait;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::retention::RetentionStore;
use belfry_core::ports::workflows::RunEraser;
use belfry_domain::workflow::{RunId, TriggerId};
use belfry_domain::{Key, UnixMs};
use belfry_service::workflows::ERASED_ACTOR;

use crate::WorkflowService;
use crate::lists::{Cursor, List, MAX_PAGE_SIZE, Page};
use crate::records::{Change, Index, Result};
use crate::runs::RunView;
use crate::triggers::MAX_CANCELLED_RECIPIENTS;
use crate::triggers::record::{Phase, TriggerContent, TriggerState, content_key};

/// Items per export page. The number is small because each run comes with its trigger's data.
const EXPORT_PAGE_SIZE: u16 = 20;

pub struct ExportedRun {
    pub run: RunView,
    /// The trigger's data, as JSON text.
    pub data: String,
}

/// A trigger whose actor or only recipient is the person.
pub struct ExportedTrigger {
    pub id: TriggerId,
    pub workflow: String,
    pub created_at: UnixMs,
    pub is_actor: bool,
    /// The trigger's data, as JSON text.
    pub data: String,
}

/// Where an export continues. It lists the runs first, then the triggers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExportPosition {
    Runs(Option<Cursor>),
    Triggers(Cursor),
}

#[derive(Default)]
pub struct WorkflowExport {
    pub runs: Vec<ExportedRun>,
    pub triggers: Vec<ExportedTrigger>,
    pub next: Option<ExportPosition>,
}

impl WorkflowService {
    /// Returns a page of a person's runs and of the triggers that name them.
    ///
    /// # Errors
    /// A store error.
    pub async fn export_person(&self, owner: &Owner, person: &str, position: ExportPosition) -> Result<WorkflowExport> {
        let mut export = WorkflowExport::default();
        let after = match position {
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
        let page = self.records.list(List::triggers_of_person(owner, person), after, EXPORT_PAGE_SIZE).await?;
        let ids = page.items.iter().map(|key| TriggerId(*key)).collect();
        for trigger in self.load_triggers(ids).await.into_values() {
            export.triggers.extend(trigger?.map(|trigger| ExportedTrigger {
                id: trigger.id,
                workflow: trigger.state.workflow.clone(),
                created_at: trigger.state.created_at,
                is_actor: trigger.content.actor.as_deref() == Some(person),
                data: trigger.content.data.clone(),
            }));
        }
        Ok(WorkflowExport { next: page.next_cursor.map(ExportPosition::Triggers), ..export })
    }

    /// Removes a person from the audiences of unfinished fan-outs, and returns whether the removal is complete. Their
    /// run is also cancelled, in case a worker has already read the page that creates it.
    async fn erase_from_fan_outs(&self, owner: &Owner, person: &str) -> Result<bool> {
        let mut after = None;
        loop {
            let page = self.records.list(List::unfinished_fan_outs(owner), after, MAX_PAGE_SIZE).await?;
            let mut changes = Vec::new();
            for mut record in self.records.get_all::<TriggerState>(page.items).await? {
                let TriggerState { phase: Phase::FanOut(audience), cancelled_runs, .. } = &mut record.value else {
                    continue;
                };
                let recipient_count_before = audience.recipients.len();
                audience.recipients.retain(|recipient| recipient != person);
                let was_listed = audience.excluded.remove(person) || audience.recipients.len() < recipient_count_before;
                let may_be_subscriber =
                    !audience.topics.is_empty() && cancelled_runs.len() < MAX_CANCELLED_RECIPIENTS / 2;
                let is_newly_cancelled = (was_listed || may_be_subscriber)
                    && cancelled_runs.insert(RunId::new(TriggerId(record.key), person));
                if was_listed || is_newly_cancelled {
                    let mut change = Change::default();
                    self.put_trigger(&mut change, &mut record);
                    changes.push(change);
                }
            }
            if !self.records.commit_all(changes).await? {
                return Ok(false);
            }
            after = page.next_cursor;
            if after.is_none() {
                return Ok(true);
            }
        }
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
        let page = self.records.list(List::runs_of_recipient(owner, recipient), after, EXPORT_PAGE_SIZE).await?;
        let runs = self.load_runs(owner, page.items).await?;
        let items =
            runs.iter().map(|run| ExportedRun { run: RunView::new(run), data: run.trigger.content.data.clone() });
        Ok(Page { items: items.collect(), next_cursor: page.next_cursor })
    }

    /// Returns the change that removes a person from a trigger. If they were its only recipient, the trigger is
    /// cancelled and its data is deleted.
    async fn plan_trigger_erasure(&self, key: Key, person: &str, list: List) -> Result<Option<Change>> {
        let state = self.records.get::<TriggerState>(key).await?;
        let content = self.records.get::<TriggerContent>(content_key(TriggerId(key))).await?;
        let (Some(mut state), Some(mut content)) = (state, content) else { return Ok(None) };
        if content.value.only_recipient.as_deref() == Some(person) {
            (content.value.only_recipient, content.value.data) = (None, "{}".to_owned());
            state.value.cancel(self.now());
        }
        if content.value.actor.as_deref() == Some(person) {
            content.value.actor = Some(ERASED_ACTOR.to_owned());
        }
        state.value.lists.retain(|list_key| *list_key != list.key);
        let mut change = Change::default();
        self.put_trigger(&mut change, &mut state);
        self.records.put(&mut change, &mut content, None, |_| Index::default());
        Ok(Some(change))
    }
}

#[async_trait]
impl RunEraser for WorkflowService {
    async fn erase_runs(&self, owner: &Owner, recipient: &str, retention: &dyn RetentionStore) -> Result<bool> {
        // Erase the person from triggers first, so that none of them creates a run afterwards.
        let list = List::triggers_of_person(owner, recipient);
        let triggers = self.records.list(list, None, MAX_PAGE_SIZE).await?;
        let mut changes = Vec::new();
        for key in triggers.items {
            changes.extend(self.plan_trigger_erasure(key, recipient, list).await?);
        }
        if !self.records.commit_all(changes).await? || triggers.next_cursor.is_some() {
            return Ok(false);
        }
        if !self.erase_from_fan_outs(owner, recipient).await? {
            return Ok(false);
        }
        self.erase_page_of_runs(owner, recipient, retention).await
    }
}
