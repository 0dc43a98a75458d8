//! Erases a person from triggers, and deletes the data of triggers that reached nobody else.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::actors::FrozenActor;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_core::records::{Change, Index, Records, Result, Tracked};
use belfry_core::store_deadline;
use belfry_domain::Key;
use belfry_domain::notification::is_guest;
use belfry_domain::workflow::{MAX_STEPS, RunId, TriggerId};
use belfry_service::workflows::ERASED_ACTOR;

use super::attachments::TriggerAttachments;
use super::labels::Labels;
use super::later_start::fan_out_lists;
use super::record::{Phase, Program, TriggerContent, TriggerRecords, TriggerState, content_key};
use crate::lists::{List, MAX_PAGE_SIZE, first_page_to_erase, list_keys};
use crate::runs::erasure::plan_tombstone_if_absent;
use crate::runs::record::Run;

/// More runs than one person has for a trigger: their own, and two for each batch step.
const SAMPLED_RUN_COUNT: u16 = 2 * MAX_STEPS as u16;

/// A trigger that starts later than this has read no audience before an erasure is done, whatever the clocks say.
const START_MARGIN: Duration = Duration::from_secs(3_600);

/// Returns the entry of `cancelled_runs` that says that somebody was erased during the fan-out. It names no run.
fn erasure_mark(id: TriggerId) -> RunId {
    RunId::new(id, "")
}

impl TriggerContent {
    fn erase_data(&mut self) {
        self.only_recipient = None;
        self.labels = Labels::default();
        self.copies = None;
        self.guests.clear();
        "{}".clone_into(&mut self.data);
        if let Program::Notification(notification) = &mut self.program {
            notification.members.clear();
        }
    }
}

/// Erases a person from triggers.
pub(crate) struct TriggerErasure {
    pub trigger_records: Arc<TriggerRecords>,
    pub attachments: Arc<TriggerAttachments>,
    pub records: Arc<Records>,
    pub clock: Arc<dyn Clock>,
}

impl TriggerErasure {
    /// Removes a person from the audiences of unfinished fan-outs, and returns whether the removal is complete. Their
    /// run also gets a tombstone, in case a worker has already read the page that creates it.
    pub(crate) async fn erase_from_fan_outs(&self, owner: &Owner, person: &str) -> Result<bool> {
        for list in fan_out_lists(owner, person, None) {
            let mut after = None;
            loop {
                let page = list_keys(&self.records, list, after, MAX_PAGE_SIZE).await?;
                if !self.erase_from_audiences(self.records.get_all(page.items).await?, person).await? {
                    return Ok(false);
                }
                after = page.next_cursor;
                if after.is_none() {
                    break;
                }
                store_deadline::renew();
            }
        }
        Ok(true)
    }

    pub(crate) async fn erase_from_audiences(&self, records: Vec<Tracked<TriggerState>>, person: &str) -> Result<bool> {
        let mut tombstones = Vec::new();
        let mut changes = Vec::new();
        for mut record in records {
            let id = TriggerId(record.key);
            let Phase::FanOut(audience) = &mut record.value.phase else { continue };
            audience.profiles.retain(|write| write.id != person);
            let recipient_count_before = audience.recipients.len();
            audience.recipients.retain(|recipient| recipient != person);
            let was_listed = audience.excluded.remove(person) || audience.recipients.len() < recipient_count_before;
            if !was_listed && audience.topics.is_empty() {
                continue;
            }
            if was_listed && !self.erase_guest(id, person).await? {
                return Ok(false);
            }
            if !record.value.awaits_start(self.clock.now().plus(START_MARGIN)) {
                tombstones.push(plan_tombstone_if_absent(&self.records, RunId::new(id, person), record.value.window));
            }
            if record.value.cancelled_runs.insert(erasure_mark(id)) || was_listed {
                let mut change = Change::default();
                self.trigger_records.put_trigger(&mut change, &mut record);
                changes.push(change);
            }
        }
        // A conflict means that the run exists, and it is erased with the person's other runs.
        self.records.commit_all(tombstones).await?;
        self.records.commit_all(changes).await
    }

    /// Removes what a trigger says of a guest. Returns `false` if another writer changed the trigger first.
    async fn erase_guest(&self, id: TriggerId, person: &str) -> Result<bool> {
        if !is_guest(person) {
            return Ok(true);
        }
        let Some(mut content) = self.records.get::<TriggerContent>(content_key(id)).await? else { return Ok(true) };
        if content.value.guests.remove(person).is_none() {
            return Ok(true);
        }
        let mut change = Change::default();
        self.records.put(&mut change, &mut content, None, |_| Index::default());
        self.records.commit_all(vec![change]).await
    }

    /// Removes a person from a page of the triggers that name them, and returns whether none is left.
    pub(crate) async fn erase_from_page_of_triggers(&self, owner: &Owner, person: &str) -> Result<bool> {
        let list = List::triggers_of_person(owner, person);
        let page = first_page_to_erase(&self.records, list).await?;
        let mut changes = Vec::new();
        for key in page.items {
            changes.extend(self.plan_trigger_erasure(key, person, list).await?);
        }
        Ok(self.records.commit_all(changes).await? && page.next_cursor.is_none())
    }

    /// Returns the change that removes a person from a trigger. If they were its only recipient, the trigger is
    /// cancelled and its data is deleted.
    pub(crate) async fn plan_trigger_erasure(&self, key: Key, person: &str, list: List) -> Result<Option<Change>> {
        let state = self.records.get::<TriggerState>(key).await?;
        let content = self.records.get::<TriggerContent>(content_key(TriggerId(key))).await?;
        let (Some(mut state), Some(mut content)) = (state, content) else { return Ok(None) };
        let mut change = Change::default();
        if content.value.only_recipient.as_deref() == Some(person) {
            self.attachments.delete_attachments(&mut change, TriggerId(key), &mut content.value).await?;
            content.value.erase_data();
            state.value.cancel(self.clock.now());
        }
        if content.value.actor.as_deref() == Some(person) {
            content.value.actor = Some(ERASED_ACTOR.to_owned());
            content.value.frozen_actor = content.value.frozen_actor.and(Some(FrozenActor::default()));
            state.value.lists.push(List::triggers_of_erased_actor(&state.value.owner(), person).key);
        }
        state.value.lists.retain(|list_key| *list_key != list.key);
        self.trigger_records.put_trigger(&mut change, &mut state);
        self.records.put(&mut change, &mut content, None, |_| Index::default());
        Ok(Some(change))
    }

    /// Cancels a trigger and deletes its data if its fan-out has finished and only `person` has runs. Returns `false` if
    /// another writer changed the trigger first.
    pub(crate) async fn erase_data_unless_shared(&self, id: TriggerId, person: &str) -> Result<bool> {
        if !self.erase_guest(id, person).await? {
            return Ok(false);
        }
        let Some(mut state) = self.records.get::<TriggerState>(id.0).await? else { return Ok(true) };
        if matches!(state.value.phase, Phase::FanOut(_)) {
            return Ok(true);
        }
        let page = list_keys(&self.records, List::runs_of_trigger(id), None, SAMPLED_RUN_COUNT).await?;
        if page.next_cursor.is_some()
            || self.records.get_all::<Run>(page.items).await?.iter().any(|run| run.value.recipient != person)
        {
            return Ok(true);
        }
        let mut change = Change::default();
        self.cancel_and_erase_data(&mut change, &mut state).await?;
        self.trigger_records.put_trigger(&mut change, &mut state);
        self.records.commit_all(vec![change]).await
    }

    /// Called as a fan-out finishes. If it has no runs and somebody was erased meanwhile, its data may be theirs.
    pub(super) async fn erase_data_if_audience_was_erased(
        &self,
        change: &mut Change,
        state: &mut Tracked<TriggerState>,
    ) -> Result<()> {
        let id = TriggerId(state.key);
        let cancelled_runs = &state.value.cancelled_runs;
        if !cancelled_runs.is_empty()
            && cancelled_runs.contains(&erasure_mark(id))
            && list_keys(&self.records, List::runs_of_trigger(id), None, 1).await?.items.is_empty()
        {
            self.cancel_and_erase_data(change, state).await?;
        }
        Ok(())
    }

    /// The caller adds `state` to `change`, so that no run can send the emptied data.
    async fn cancel_and_erase_data(&self, change: &mut Change, state: &mut Tracked<TriggerState>) -> Result<()> {
        state.value.cancel(self.clock.now());
        if let Some(mut content) = self.records.get::<TriggerContent>(content_key(TriggerId(state.key))).await? {
            content.value.erase_data();
            self.attachments.delete_attachments(change, TriggerId(state.key), &mut content.value).await?;
            self.records.put(change, &mut content, None, |_| Index::default());
        }
        Ok(())
    }
}
