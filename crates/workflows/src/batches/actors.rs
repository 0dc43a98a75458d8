//! Erases an actor from other people's notifications. The content of a notification that follows a batch has each item's
//! actor. Every copy of a message must be the same, so that content is never edited: it is deleted once it was sent.
//! So is an inbox message that shows the actor's id, and a response that was fetched with it.

use std::sync::Arc;

use belfry_core::policy::PolicySource;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::{DeliveryStore, Owner};
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::ports::retention::{RecordVersion, RetentionStore};
use belfry_core::ports::workflows::ActorErasurePage;
use belfry_core::records::{Records, Result, Tracked};
use belfry_domain::workflow::{RunId, Step, StepOutcome, TriggerId, Workflow};
use belfry_domain::{Key, NotificationId, State, UnixMs};
use belfry_service::inbox::InboxService;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::lists::{Cursor, List, list_keys};
use crate::runs::record::{ActiveRun, Run};
use crate::step_data::{actor_fetches, erase_actor_responses};
use crate::triggers::record::{TriggerRecords, TriggerState};

/// Runs per page. The number is small because each may need several writes to both stores.
const PAGE_SIZE: u16 = 16;
/// Maximum number of triggers that one call examines.
const MAX_TRIGGERS_PER_CALL: usize = 16;
const MAX_DELETE_ATTEMPTS: usize = 3;

#[derive(Default, Serialize, Deserialize)]
struct Position {
    /// The last trigger that is complete.
    trigger: Option<Cursor>,
    /// The trigger after it, and the last of its runs that is complete.
    run: Option<(Key, Cursor)>,
}

fn continuations(runs: &[Tracked<Run>]) -> Vec<Key> {
    runs.iter().filter_map(|run| run.value.merged_into()).map(|run| run.0).collect()
}

fn skipped_steps(run: &Run) -> impl Iterator<Item = u8> {
    run.state
        .own_steps()
        .filter(|(_, step)| matches!(step.outcome, StepOutcome::Instant | StepOutcome::Skipped(_)))
        .map(|(index, _)| index)
}

/// Returns the runs that send `run` as an item: the one that continues its batch, and itself if it skipped a batch.
fn runs_with_item(workflow: &Workflow, run: &Tracked<Run>) -> Vec<RunId> {
    let has_skipped_batch = skipped_steps(&run.value).any(|index| workflow.step(index).and_then(Step::batch).is_some());
    run.value.merged_into().into_iter().chain(has_skipped_batch.then_some(RunId(run.key))).collect()
}

fn notifications_after_batch(workflow: &Workflow, run: RunId) -> Vec<NotificationId> {
    let steps = workflow.sends().filter(|(_, send)| send.follows_batch).filter_map(|(index, _)| workflow.step(index));
    steps.map(|step| run.notification_id(&step.name)).collect()
}

/// Erases an actor from other people's runs and messages.
pub(crate) struct ActorErasure {
    pub trigger_records: Arc<TriggerRecords>,
    pub inbox: InboxService,
    pub records: Arc<Records>,
    pub deliveries: Arc<dyn DeliveryStore>,
    pub clock: Arc<dyn Clock>,
    pub policy: PolicySource,
}

impl ActorErasure {
    pub(crate) async fn erase_actor_from_batches(
        &self,
        owner: &Owner,
        actor: &str,
        after: Option<&str>,
        retention: &dyn RetentionStore,
    ) -> Result<ActorErasurePage> {
        let mut position: Position = after.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
        let mut page = ActorErasurePage::default();
        for _ in 0..MAX_TRIGGERS_PER_CALL {
            let triggers =
                list_keys(&self.records, List::triggers_of_erased_actor(owner, actor), position.trigger, 1).await?;
            let Some(&key) = triggers.items.first() else { return Ok(page) };
            let after_run = position.run.take().filter(|(trigger, _)| *trigger == key).map(|(_, cursor)| cursor);
            let trigger = self.trigger_records.load_trigger(owner, TriggerId(key)).await?;
            let copying_trigger = trigger.filter(|trigger| {
                trigger.workflow.sends().any(|(_, send)| send.follows_batch)
                    || !actor_fetches(&trigger.workflow).is_empty()
            });
            if let Some(trigger) = &copying_trigger {
                let runs = list_keys(&self.records, List::runs_of_trigger(trigger.id), after_run, PAGE_SIZE).await?;
                let items = self.records.get_all::<Run>(runs.items).await?;
                let recipients = items.iter().map(|run| run.value.recipient.as_str()).collect();
                erase_actor_responses(&self.records, trigger, recipients).await?;
                let mut erasures = Vec::new();
                for item in items {
                    for run in runs_with_item(&trigger.workflow, &item) {
                        let recipient = RecipientRef { owner: owner.clone(), recipient: item.value.recipient.clone() };
                        erasures.push(self.erase_actor_from_run(recipient, actor, &trigger.workflow, run, retention));
                    }
                }
                page.retained_ids = try_join_all(erasures).await?.concat();
                position.run = runs.next_cursor.map(|cursor| (key, cursor));
            }
            if position.run.is_none() {
                let Some(cursor) = triggers.next_cursor else { return Ok(page) };
                position.trigger = Some(cursor);
            }
            if copying_trigger.is_some() {
                break;
            }
        }
        Ok(ActorErasurePage { next_cursor: Some(json!(position).to_string()), ..page })
    }

    /// Erases the actor from the notifications that a run sends after a batch step. Returns the ids of what is retained.
    async fn erase_actor_from_run(
        &self,
        recipient: RecipientRef,
        actor: &str,
        workflow: &Workflow,
        id: RunId,
        retention: &dyn RetentionStore,
    ) -> Result<Vec<String>> {
        let mut retained_ids = Vec::new();
        let run = self.records.get::<Run>(id.0).await?.filter(|run| !run.value.is_tombstone());
        if run.and_then(|run| run.value.runnable_at()).is_some_and(|at| at <= self.clock.now()) {
            // A worker may have read the actor and be about to send.
            retained_ids.push(id.to_string());
        }
        let member = format!(r#""actor":{}"#, json!(actor));
        for notification in self.notifications_with_items(&recipient.owner, workflow, id).await? {
            let inputs = self.deliveries.get_inputs(notification).await?;
            // Content that seems gone may still be in the history store, or on its way there, after an interrupted erasure.
            if inputs.as_ref().is_none_or(|inputs| inputs.contains(&member))
                && !self.delete_sent_content(&recipient.owner, notification, retention).await?
                && inputs.is_some()
            {
                retained_ids.push(notification.to_string());
            }
            self.inbox.erase_actor(&recipient, notification, actor).await?;
        }
        Ok(retained_ids)
    }

    /// Returns a run's notifications that follow a batch, and the class digests into which they were merged.
    async fn notifications_with_items(
        &self,
        owner: &Owner,
        workflow: &Workflow,
        run: RunId,
    ) -> Result<Vec<NotificationId>> {
        let mut ids = notifications_after_batch(workflow, run);
        for id in ids.clone() {
            let record = self.deliveries.read(owner, id).await?;
            let deliveries = record.iter().flat_map(|record| &record.deliveries);
            ids.extend(deliveries.filter_map(|delivery| delivery.merged_into().or_else(|| delivery.merging_into())));
        }
        Ok(ids)
    }

    /// Deletes a notification's content unless a delivery or a redrive still needs it. Returns whether it is gone.
    async fn delete_sent_content(
        &self,
        owner: &Owner,
        id: NotificationId,
        retention: &dyn RetentionStore,
    ) -> Result<bool> {
        for _ in 0..MAX_DELETE_ATTEMPTS {
            let Some(record) = self.deliveries.read(owner, id).await? else { return Ok(true) };
            let needs_content =
                |state: &State| state.is_waiting() || matches!(state, State::Failed | State::Parked { .. });
            if record.deliveries.iter().any(|delivery| needs_content(&delivery.state)) {
                break;
            }
            if retention.delete_content(RecordVersion::from_record(&record)).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns when the last inbox message expires that follows the run's batch and shows its actor.
    pub(crate) async fn expiry_of_actor_in_inbox(&self, run: &ActiveRun) -> Result<Option<UnixMs>> {
        let trigger = &run.trigger;
        let Some(actor) = &trigger.content.actor else {
            return Ok(None);
        };
        let recipient = RecipientRef { owner: trigger.state.owner(), recipient: run.recipient().to_owned() };
        let mut expiry = None;
        let mut ids = Vec::new();
        for sender in runs_with_item(&trigger.workflow, &run.record) {
            ids.extend(self.notifications_with_items(&recipient.owner, &trigger.workflow, sender).await?);
        }
        for id in ids {
            match self.inbox.messages_with_actor(&recipient, id, actor).await {
                // An inbox that cannot be read shows nothing.
                Err(StoreError::Corrupt(_)) => {}
                messages => expiry = expiry.max(messages?.iter().map(|message| message.expires_at).max()),
            }
        }
        Ok(expiry)
    }

    /// Returns when the content that has the trigger's actor expires, given some of its ended runs. `None` if they
    /// caused no such content.
    pub(crate) async fn expiry_of_actor_copies(
        &self,
        id: TriggerId,
        state: &TriggerState,
        runs: &[Tracked<Run>],
    ) -> Result<Option<UnixMs>> {
        let keys = continuations(runs);
        if keys.is_empty() && runs.iter().all(|run| skipped_steps(&run.value).next().is_none()) {
            return Ok(None);
        }
        let trigger = self.trigger_records.load_trigger(&state.owner(), id).await?;
        let Some(trigger) = trigger.filter(|trigger| trigger.content.actor.is_some()) else { return Ok(None) };
        if runs.iter().all(|run| runs_with_item(&trigger.workflow, run).is_empty()) {
            return Ok(None);
        }
        let continuations = self.records.get_all::<Run>(keys).await?;
        let last_end = runs.iter().chain(&continuations).filter_map(|run| run.value.ended_at()).max();
        let policy = (self.policy)();
        let classes = trigger.workflow.sends().filter_map(|(_, send)| policy.classes.get(&send.class));
        // An item can wait for its digest until it expires, and the digest then has an expiry of its own.
        let expiries = |class: &str| if policy.admission_rules(class).digest.is_some() { 2 } else { 1 };
        let lifetime = classes
            .map(|class| class.expiry * expiries(&class.name) + class.receipt_window + class.content_retention)
            .max();
        Ok(last_end.zip(lifetime).map(|(at, lifetime)| at.plus(lifetime)))
    }
}
