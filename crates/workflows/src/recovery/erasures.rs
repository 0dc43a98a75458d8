//! Repeats an erasure that the record store may have lost. Only hashes of the person's id are known, so the id is taken
//! from the records that came back. Anything newer than the erasure stays.

use belfry_core::facts::{ErasedPerson, Fact};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::retention::RetentionStore;
use belfry_core::records::{Change, Record, Result, Tracked, contention_error};
use belfry_domain::workflow::TriggerId;

use crate::lists::{List, MAX_PAGE_SIZE, Waiting, list_keys};
use crate::runs::erasure::Erasure;
use crate::runs::record::Run;
use crate::step_data::StoredStepData;
use crate::triggers::record::{Phase, TriggerContent, TriggerState, content_key};

fn has_id(person: &ErasedPerson, id: &str) -> bool {
    person.owner.actor_key(id) == person.actor
}

impl Erasure {
    pub(crate) async fn remember(&self, owner: &Owner, id: &str) -> Result<()> {
        let person = || ErasedPerson {
            owner: owner.clone(),
            at: self.clock.now(),
            runs: List::runs_of_recipient(owner, id).key,
            triggers: List::triggers_of_person(owner, id).key,
            step_data: List::step_data_of_recipient(owner, id).key,
            actor: owner.actor_key(id),
        };
        self.records.remember(|| Fact::PersonErased(person())).await
    }

    pub(crate) async fn replay(&self, person: &ErasedPerson, retention: &dyn RetentionStore) -> Result<()> {
        // The triggers that wait for this person alone are among their own, below.
        for list in [List::unfinished_fan_outs(&person.owner), List::waiting_triggers(&person.owner, Waiting::Everyone)]
        {
            self.each_page(list, |page| self.replay_on_fan_outs(person, page)).await?;
        }
        let triggers = List::across_partitions(person.triggers);
        self.each_page(triggers, |page| self.replay_on_triggers(person, page, retention)).await?;
        let runs = List::across_partitions(person.runs);
        let delete_runs = |mut page: Vec<Tracked<Run>>| {
            page.retain(|run| run.value.state.started_at <= person.at);
            self.delete_runs(page, runs, retention)
        };
        self.each_page(runs, delete_runs).await?;
        self.each_page(List::across_partitions(person.step_data), |page| self.replay_on_step_data(person, page)).await
    }

    /// Calls `erase` with each page of a list. It returns `false` after a conflict.
    async fn each_page<T: Record, F: Future<Output = Result<bool>>>(
        &self,
        list: List,
        erase: impl Fn(Vec<Tracked<T>>) -> F,
    ) -> Result<()> {
        let mut after = None;
        loop {
            let page = list_keys(&self.records, list, after, MAX_PAGE_SIZE).await?;
            let records = self.records.get_all(page.items).await?;
            if !erase(records).await? {
                return Err(contention_error());
            }
            after = page.next_cursor;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// Topics need nothing, because subscriptions are in the live store.
    async fn replay_on_fan_outs(&self, person: &ErasedPerson, page: Vec<Tracked<TriggerState>>) -> Result<bool> {
        for record in page {
            let Phase::FanOut(audience) = &record.value.phase else { continue };
            let id = audience.recipients.iter().chain(&audience.excluded).find(|id| has_id(person, id)).cloned();
            if let Some(id) = id.filter(|_| record.value.created_at <= person.at)
                && !self.trigger_erasure.erase_from_audiences(vec![record], &id).await?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn replay_on_triggers(
        &self,
        person: &ErasedPerson,
        mut page: Vec<Tracked<TriggerState>>,
        retention: &dyn RetentionStore,
    ) -> Result<bool> {
        page.retain(|record| record.value.created_at <= person.at);
        let keys = page.iter().map(|record| content_key(TriggerId(record.key))).collect();
        let contents = self.records.get_all::<TriggerContent>(keys).await?;
        let people = contents.into_iter().flat_map(|content| [content.value.actor, content.value.only_recipient]);
        // A trigger whose data is already erased has no id, but must still leave the person's list.
        let id = people.flatten().find(|id| has_id(person, id)).unwrap_or_default();
        let list = List::across_partitions(person.triggers);
        let mut changes = Vec::new();
        for record in page {
            changes.extend(self.trigger_erasure.plan_trigger_erasure(record.key, &id, list).await?);
        }
        let is_done = self.records.commit_all(changes).await?;
        if id.is_empty() {
            return Ok(is_done);
        }
        let mut after = None;
        loop {
            let page =
                self.actor_erasure.erase_actor_from_batches(&person.owner, &id, after.as_deref(), retention).await?;
            after = page.next_cursor;
            if after.is_none() {
                return Ok(is_done);
            }
        }
    }

    async fn replay_on_step_data(&self, person: &ErasedPerson, page: Vec<Tracked<StoredStepData>>) -> Result<bool> {
        let mut changes = Vec::new();
        for record in page {
            let trigger = self.records.get::<TriggerState>(record.value.trigger.0).await?;
            let event_times = record.value.data.events.values().map(|event| event.at);
            if event_times.chain(trigger.map(|trigger| trigger.value.created_at)).all(|at| at <= person.at) {
                let mut change = Change::default();
                change.delete(&record, StoredStepData::index);
                changes.push(change);
            }
        }
        self.records.commit_all(changes).await
    }
}
