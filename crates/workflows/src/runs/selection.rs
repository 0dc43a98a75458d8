//! Finds, counts and cancels the unfinished runs that match the filter of a bulk cancellation.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use belfry_core::ports::deliveries::Owner;
use belfry_core::records::{Result, Tracked};
use belfry_core::store_deadline;
use belfry_domain::UnixMs;
use belfry_domain::key::ParseIdError;
use belfry_domain::workflow::{RunId, TriggerId};
use belfry_request::fields::FieldProblem;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};

use super::record::{ActiveRun, Run, count_open_runs};
use crate::WorkflowService;
use crate::lists::{Cursor, List, MAX_PAGE_SIZE, Page, list_keys};
use crate::triggers::cancellation::{MarkCancelledResult, Scope, too_many_recipients};
use crate::triggers::later_start::fan_out_lists;
use crate::triggers::record::{Phase, Trigger, TriggerState};
use crate::triggers::{CancelCounts, TOPIC_NOTIFICATION_WORKFLOW};

/// Number of a workflow's triggers that one page examines.
const TRIGGERS_PER_PAGE: u16 = 64;
/// Number of pages that are read to say how many runs remain.
const MAX_COUNTED_PAGES: usize = 16;

/// All given conditions must match. The labels and the times are those of a run's trigger.
#[derive(Clone, Default)]
pub struct RunFilter {
    pub workflow: Option<String>,
    pub recipient: Option<String>,
    pub reference: Option<String>,
    pub group: Option<String>,
    pub from: Option<UnixMs>,
    /// Exclusive.
    pub until: Option<UnixMs>,
}

impl RunFilter {
    fn matches_state(&self, state: &TriggerState) -> bool {
        self.workflow.as_ref().is_none_or(|workflow| *workflow == state.workflow)
            && self.from <= Some(state.created_at)
            && self.until.is_none_or(|until| state.created_at < until)
    }

    fn matches(&self, trigger: &Trigger) -> bool {
        let labels = trigger.content.requested_labels();
        self.matches_state(&trigger.state)
            && (self.reference.is_none() || self.reference == labels.reference)
            && (self.group.is_none() || self.group == labels.group)
    }
}

/// Where a selection continues. The default is its start.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RunPosition {
    /// Empty if the filter names a workflow or a recipient, so that there is only one list.
    workflow: String,
    after: Option<Cursor>,
}

impl fmt::Display for RunPosition {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.after.iter().try_for_each(|cursor| write!(out, "{cursor}"))?;
        if self.workflow.is_empty() { Ok(()) } else { write!(out, ".{}", self.workflow) }
    }
}

impl FromStr for RunPosition {
    type Err = ParseIdError;

    fn from_str(text: &str) -> std::result::Result<Self, ParseIdError> {
        let (cursor, workflow) = text.split_once('.').unwrap_or((text, ""));
        let after = if cursor.is_empty() && !workflow.is_empty() { None } else { Some(cursor.parse()?) };
        Ok(Self { workflow: workflow.to_owned(), after })
    }
}

/// One page of the triggers that have matching runs.
#[derive(Default, Serialize, Deserialize)]
pub struct RunSelection {
    pub triggers: Vec<TriggerId>,
    /// The matching runs that are not cancelled yet, including those of named recipients that have yet to be created.
    pub run_count: u64,
    /// Whether a fan-out to a topic is unfinished, so that there will be more runs than were counted.
    has_uncounted_runs: bool,
    pub next: Option<RunPosition>,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct RemainingRuns {
    pub count: u64,
    /// Whether there may be more.
    pub is_partial: bool,
}

impl WorkflowService {
    /// # Errors
    /// A store error.
    pub async fn select_runs(&self, owner: &Owner, filter: &RunFilter, position: RunPosition) -> Result<RunSelection> {
        if let Some(recipient) = &filter.recipient {
            return self.select_of_recipient(owner, filter, recipient, position.after).await;
        }
        if let Some(workflow) = &filter.workflow {
            return self.select_of_workflow(owner, filter, workflow, position.after).await;
        }
        let workflows = self.definitions.names_including_deleted(owner).await?;
        let mut names = BTreeSet::from_iter(workflows.iter().map(String::as_str).chain([TOPIC_NOTIFICATION_WORKFLOW]));
        names.retain(|name| *name >= position.workflow.as_str());
        while let Some(name) = names.pop_first() {
            let after = position.after.filter(|_| name == position.workflow);
            let selection = self.select_of_workflow(owner, filter, name, after).await?;
            let next = match &selection.next {
                Some(next) => Some(RunPosition { workflow: name.to_owned(), after: next.after }),
                None if selection.triggers.is_empty() => {
                    store_deadline::renew();
                    continue;
                }
                None => names.first().map(|next| RunPosition { workflow: (*next).to_owned(), after: None }),
            };
            return Ok(RunSelection { next, ..selection });
        }
        Ok(RunSelection::default())
    }

    /// Cancels the selected triggers with their unsent messages or, if the filter names a recipient, only their runs.
    /// Returns the problem if a trigger has no room for another cancelled recipient.
    ///
    /// # Errors
    /// A store error.
    pub async fn cancel_runs(&self, filter: &RunFilter, selection: &RunSelection) -> Result<Option<FieldProblem>> {
        let cancellations = &self.cancellations;
        let Some(recipient) = &filter.recipient else {
            let writes = Vec::from_iter(selection.triggers.iter().map(|id| cancellations.cancel_with_messages(*id)));
            try_join_all(writes).await?;
            return Box::pin(cancellations.end_waiting_runs(&selection.triggers)).await.map(|()| None);
        };
        for id in &selection.triggers {
            let run = [RunId::new(*id, recipient)];
            let result = cancellations.mark_cancelled(*id, Scope::Runs(&run)).await?;
            if matches!(result, MarkCancelledResult::TooManyRecipients) {
                return Ok(Some(too_many_recipients("/filter/recipient")));
            }
            cancellations.end_individual_runs(&run, &mut CancelCounts::default()).await?;
            store_deadline::renew();
        }
        Ok(None)
    }

    /// Counts the runs that [`Self::cancel_runs`] would end, with a bounded amount of work.
    ///
    /// # Errors
    /// A store error.
    pub async fn count_runs(&self, owner: &Owner, filter: &RunFilter) -> Result<RemainingRuns> {
        let mut remaining = RemainingRuns::default();
        let mut position = RunPosition::default();
        for _ in 0..MAX_COUNTED_PAGES {
            let selection = self.select_runs(owner, filter, position).await?;
            remaining.count += selection.run_count;
            remaining.is_partial |= selection.has_uncounted_runs;
            let Some(next) = selection.next else { return Ok(remaining) };
            position = next;
            store_deadline::renew();
        }
        Ok(RemainingRuns { is_partial: true, ..remaining })
    }

    async fn select_of_workflow(
        &self,
        owner: &Owner,
        filter: &RunFilter,
        workflow: &str,
        after: Option<Cursor>,
    ) -> Result<RunSelection> {
        let records = &self.worker.records;
        let after = after.or(filter.until.map(Cursor::newest_first_from));
        let page = list_keys(records, List::triggers_of_workflow(owner, workflow), after, TRIGGERS_PER_PAGE).await?;
        let mut triggers = records.get_all::<TriggerState>(page.items).await?;
        // The list is ordered by whole seconds.
        let is_before_range = |trigger: &Tracked<TriggerState>| {
            filter.from.is_some_and(|from| trigger.value.created_at.0 / 1000 < from.0 / 1000)
        };
        let next_cursor = page.next_cursor.filter(|_| !triggers.iter().any(is_before_range));
        triggers.retain(|trigger| filter.matches_state(&trigger.value));
        if filter.reference.is_some() || filter.group.is_some() {
            let ids = triggers.iter().map(|trigger| TriggerId(trigger.key)).collect();
            let matching = self.keep_matching(ids, filter).await?;
            triggers.retain(|trigger| matching.contains(&TriggerId(trigger.key)));
        }
        let reads = Vec::from_iter(triggers.iter().map(|trigger| records.store.get_counters(trigger.key)));
        let counters = try_join_all(reads).await?;
        let mut selection = RunSelection { next: next_position(next_cursor), ..RunSelection::default() };
        for (trigger, counters) in triggers.iter().zip(&counters) {
            let mut run_count = count_open_runs(counters);
            if let Phase::FanOut(audience) = &trigger.value.phase {
                run_count += audience.recipients.len() as u64;
                selection.has_uncounted_runs |= !audience.topics.is_empty();
            } else if run_count == 0 {
                continue;
            }
            selection.triggers.push(TriggerId(trigger.key));
            selection.run_count += if trigger.value.cancelled_at.is_none() { run_count } else { 0 };
        }
        Ok(selection)
    }

    async fn select_of_recipient(
        &self,
        owner: &Owner,
        filter: &RunFilter,
        recipient: &str,
        after: Option<Cursor>,
    ) -> Result<RunSelection> {
        let mut triggers = BTreeSet::new();
        if after.is_none() {
            triggers = self.keep_matching(self.find_fan_outs(owner, recipient, true).await?, filter).await?;
        }
        let mut selection = RunSelection { has_uncounted_runs: !triggers.is_empty(), ..RunSelection::default() };
        let page = self.open_runs_of_recipient(owner, recipient, after).await?;
        for run in page.items {
            let matching = Vec::from_iter(run.sources().iter().filter(|trigger| filter.matches(trigger)));
            // A run that continues a batch ends only with all of its items.
            selection.run_count += u64::from(matching.len() == run.sources().len() && run.cancellation().is_none());
            triggers.extend(matching.into_iter().map(|trigger| trigger.id));
        }
        Ok(RunSelection { triggers: Vec::from_iter(triggers), next: next_position(page.next_cursor), ..selection })
    }

    async fn keep_matching(&self, ids: BTreeSet<TriggerId>, filter: &RunFilter) -> Result<BTreeSet<TriggerId>> {
        let mut matching = BTreeSet::new();
        for trigger in self.cancellations.trigger_records.load_triggers(ids).await.into_values() {
            matching.extend(trigger?.filter(|trigger| filter.matches(trigger)).map(|trigger| trigger.id));
        }
        Ok(matching)
    }

    /// Returns the triggers whose unfinished fan-out names the recipient or, with `includes_topics`, has begun to read a
    /// topic. One that has yet to start reaches only those who subscribe then.
    pub(super) async fn find_fan_outs(
        &self,
        owner: &Owner,
        recipient: &str,
        includes_topics: bool,
    ) -> Result<BTreeSet<TriggerId>> {
        let records = &self.worker.records;
        let now = self.worker.clock.now();
        let may_reach = |state: &TriggerState| {
            let Phase::FanOut(audience) = &state.phase else { return false };
            audience.recipients.iter().any(|id| id == recipient)
                || audience.profiles.iter().any(|write| write.id == recipient)
                || includes_topics && !audience.topics.is_empty() && !state.awaits_start(now)
        };
        let mut ids = BTreeSet::new();
        for list in fan_out_lists(owner, recipient, None) {
            let mut after = None;
            loop {
                let page = list_keys(records, list, after, MAX_PAGE_SIZE).await?;
                let triggers = records.get_all::<TriggerState>(page.items).await?;
                ids.extend(
                    triggers.iter().filter(|trigger| may_reach(&trigger.value)).map(|trigger| TriggerId(trigger.key)),
                );
                after = page.next_cursor;
                if after.is_none() {
                    break;
                }
                store_deadline::renew();
            }
        }
        Ok(ids)
    }

    /// Returns the open runs in one page of the recipient's runs.
    pub(super) async fn open_runs_of_recipient(
        &self,
        owner: &Owner,
        recipient: &str,
        after: Option<Cursor>,
    ) -> Result<Page<ActiveRun>> {
        let records = &self.worker.records;
        let page = list_keys(records, List::runs_of_recipient(owner, recipient), after, MAX_PAGE_SIZE).await?;
        let mut runs = records.get_all::<Run>(page.items).await?;
        runs.retain(|run| run.value.is_open());
        Ok(Page { items: self.worker.run_records.attach_triggers(runs).await?, next_cursor: page.next_cursor })
    }
}

fn next_position(cursor: Option<Cursor>) -> Option<RunPosition> {
    cursor.map(|cursor| RunPosition { workflow: String::new(), after: Some(cursor) })
}
