//! A trigger as it is stored: a state record that workers update, and a content record that only an erasure changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use belfry_core::brand::Brand;
use belfry_core::crypto::actors::FrozenActor;
use belfry_core::policy::{Policy, PolicySource};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::records::{Due, WorkQueue};
use belfry_core::records::{Change, Index, JsonRecord, Records, Result, Tracked};
use belfry_core::work_queue::{TenantGroup, Tier, WorkKind};
use belfry_domain::login_code::is_login_code;
use belfry_domain::notification::Fingerprint;
use belfry_domain::time::duration_ms;
use belfry_domain::workflow::{Definition, RunId, SendStep, TEST_SUFFIX, TriggerId, Workflow};
use belfry_domain::{Key, KeyKind, Priority, UnixMs, derive_key};
use belfry_request::caller::Caller;
pub use belfry_service::workflows::TOPIC_NOTIFICATION_WORKFLOW;
use serde::{Deserialize, Serialize};

use super::attachments::Attachments;
use super::audience::{Audience, SkippedRecipients};
use super::copies::Copies;
use super::guests::Guest;
use super::labels::Labels;
use super::replacement::Replacement;
use crate::WORK_LEASE;
use crate::definitions::compile;
use crate::lists::{Cursor, List, newest_first, step_counter_group};
use crate::recovery::versions::VersionCopies;

/// What the worker does next for a trigger.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Phase {
    /// Creates runs for the rest of the audience.
    FanOut(Audience),
    /// Cancels the runs after the cursor. Runs that a worker may be advancing need another pass.
    Cancelling { after: Option<Cursor>, needs_another_pass: bool },
    /// Checks whether every run has ended.
    Running,
    /// Finds when the last run ended.
    Scanning { after: Option<Cursor>, last_end: UnixMs },
    /// Deletes the runs, then the trigger.
    Expiring,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct TriggerState {
    pub tenant: String,
    pub environment: String,
    pub workflow: String,
    pub created_at: UnixMs,
    /// Later than `created_at`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_at: Option<UnixMs>,
    /// The longest deduplication window of the workflow's classes.
    #[serde(with = "duration_ms")]
    pub window: Duration,
    /// The classes whose window was shorter, with that window in seconds. Kept only in a separate record store.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub shorter_windows: BTreeMap<String, u64>,
    /// The lists that the trigger is in: those of its people, its cancel key and its workflow, in this order, and
    /// then any others.
    pub lists: Vec<Key>,
    /// Set if the runs are in [`List::runs_awaiting_events`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub event_position: Option<u32>,
    pub phase: Phase,
    pub due_at: UnixMs,
    /// Whether the audience is larger than one page.
    pub is_bulk: bool,
    /// Whether the workflow can send a high-priority message. Known only at accept and in a [`Trigger`].
    #[serde(skip)]
    pub is_urgent: bool,
    /// Whether the store was restored from a backup before the fan-out had finished.
    pub was_restored: bool,
    #[serde(default, skip_serializing_if = "SkippedRecipients::is_empty")]
    pub skipped: SkippedRecipients,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cancelled_at: Option<UnixMs>,
    /// The runs of individually cancelled recipients, whether or not they exist yet.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub cancelled_runs: BTreeSet<RunId>,
    /// Whether a cancellation also covers unsent messages: the opposite of the workflow's `keep_messages`.
    #[serde(rename = "is_reminder", default, skip_serializing_if = "std::ops::Not::not")]
    pub cancels_messages: bool,
    /// Set if the trigger has `replace`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replacement: Option<Replacement>,
    /// Set once the trigger is replaced: the list of its cancel key, which it has then left.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced_in: Option<Key>,
}

impl JsonRecord for TriggerState {}

impl TriggerState {
    pub fn owner(&self) -> Owner {
        Owner { tenant: self.tenant.clone(), environment: self.environment.clone() }
    }

    pub fn is_cancelled_for(&self, id: TriggerId, recipient: &str) -> bool {
        self.cancelled_at.is_some()
            || (!self.cancelled_runs.is_empty() && self.cancelled_runs.contains(&RunId::new(id, recipient)))
    }

    pub(super) const fn tier(&self, is_bulk: bool) -> Tier {
        if is_bulk {
            Tier::Bulk
        } else if self.is_urgent {
            Tier::Urgent
        } else {
            Tier::Ordinary
        }
    }

    pub fn index(&self) -> Index {
        let fan_out_lists = match &self.phase {
            Phase::FanOut(audience) if self.start_at.is_some() => audience.waiting_lists.clone(),
            Phase::FanOut(_) => vec![List::unfinished_fan_outs(&self.owner()).key],
            _ => Vec::new(),
        };
        Index {
            lists: self
                .lists
                .iter()
                .copied()
                .filter(|list| Some(*list) != self.replaced_in)
                .chain(fan_out_lists)
                .map(|list| newest_first(list, self.created_at))
                .collect(),
            ..Index::default()
        }
    }
}

/// What a trigger's runs do.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Program {
    Workflow {
        version: Key,
    },
    Notification(TopicNotification),
    /// The definition of a test expires with its trigger.
    Test(Box<Definition>),
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct TopicNotification {
    /// Empty if `category` implies it.
    pub class: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub category: Option<String>,
    pub template: Option<String>,
    pub channels: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    /// The request's other JSON fields, as JSON text by name.
    pub members: BTreeMap<String, String>,
}

impl TopicNotification {
    pub fn workflow(&self) -> Arc<Workflow> {
        let send = SendStep {
            class: self.class.clone(),
            category: self.category.clone(),
            template: self.template.clone().unwrap_or_default(),
            channels: self.channels.clone(),
            app: self.app.clone(),
            collapse: None,
            version: None,
            expires_at: None,
            follows_batch: false,
        };
        Arc::new(Workflow::single_send(TOPIC_NOTIFICATION_WORKFLOW, send))
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct TriggerContent {
    /// The workflow or topic in the request's path, which the fingerprint does not cover.
    pub target: String,
    pub fingerprint: Fingerprint,
    /// Makes each request's write unique. Otherwise the store would treat a duplicate request's identical write as a
    /// retry, and report it as applied.
    pub nonce: u64,
    pub program: Program,
    pub requested_by: String,
    pub traceparent: Option<String>,
    pub topics: Vec<String>,
    /// Set if the whole audience is one named recipient. The trigger then counts as that recipient's personal data.
    pub only_recipient: Option<String>,
    pub actor: Option<String>,
    /// Set if the actor has a name or an avatar, or if a template needs them regardless.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub frozen_actor: Option<FrozenActor>,
    /// The brand as it was when the trigger was accepted.
    pub brand: Option<Brand>,
    /// The trigger's data, as the text of a JSON object.
    pub data: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attachments: Option<Attachments>,
    #[serde(default, skip_serializing_if = "Labels::is_empty")]
    pub labels: Labels,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copies: Option<Copies>,
    /// The class of each of the workflow's categories, which may be deleted while runs wait.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub categories: BTreeMap<String, String>,
    /// For `drop_muted`: the runs of the recipients who were named beside `topics`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub named_runs: BTreeSet<RunId>,
    /// By id.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub guests: BTreeMap<String, Guest>,
    /// False if a release before 0.8 accepted it. Its messages then render as they did there.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_rules_v6: bool,
}

impl JsonRecord for TriggerContent {}

impl TriggerContent {
    pub fn brand_id(&self) -> Option<&str> {
        self.brand.as_ref().map(|brand| brand.id.as_str())
    }
}

/// Like [`Workflow::with_classes`], but copies nothing for a workflow without categories.
pub(super) fn with_classes(workflow: Arc<Workflow>, categories: &BTreeMap<String, String>) -> Arc<Workflow> {
    if categories.is_empty() { workflow } else { Arc::new(Arc::unwrap_or_clone(workflow).with_classes(categories)) }
}

/// Whether a step sends what is shown to nobody. The trigger's data, events and responses can then hold its code.
pub(crate) fn withholds_data(policy: &Policy, workflow: &Workflow) -> bool {
    workflow.sends().any(|(_, send)| {
        let keeps_content = policy.classes.get(&send.class).is_some_and(|class| !class.content_retention.is_zero());
        is_login_code(&send.class, keeps_content, Some(&send.template))
    })
}

/// Renames a workflow, so that its tests share no batch, throttle, event or counter with its real runs.
pub(super) fn as_test(workflow: Workflow) -> Arc<Workflow> {
    Arc::new(Workflow { name: format!("{}{TEST_SUFFIX}", workflow.name), ..workflow })
}

pub(crate) fn content_key(id: TriggerId) -> Key {
    derive_key(KeyKind::Trigger, &[id.0.as_bytes().as_slice()]).in_partition_of(id.0)
}

/// A trigger with the workflow version that it started with.
pub(crate) struct Trigger {
    pub id: TriggerId,
    pub state: TriggerState,
    pub content: TriggerContent,
    pub workflow: Arc<Workflow>,
    /// The key of the group that holds the workflow's per-step counters.
    pub step_counters: Key,
    group: TenantGroup,
    /// Cached, because every send needs it and finding it takes several hashes.
    cancel_key_list: OnceLock<Option<Key>>,
}

impl Trigger {
    /// Returns the queue for one of the trigger's runs or batches.
    pub const fn run_queue(&self, is_bulk: bool) -> WorkQueue {
        WorkQueue::Grouped(self.state.tier(is_bulk), self.group, WorkKind::Runs)
    }

    /// Returns the list of the triggers with this one's cancel key. The key itself is not stored.
    pub fn cancel_key_list(&self) -> Option<Key> {
        *self.cancel_key_list.get_or_init(|| self.find_cancel_key_list())
    }

    fn find_cancel_key_list(&self) -> Option<Key> {
        let owner = self.state.owner();
        let workflow_list = List::triggers_of_workflow(&owner, &self.state.workflow).key;
        let candidate = *self.state.lists.iter().take_while(|list| **list != workflow_list).last()?;
        let mut people = self.content.actor.iter().chain(&self.content.only_recipient);
        people.all(|person| List::triggers_of_person(&owner, person).key != candidate).then_some(candidate)
    }

    pub fn caller(&self) -> Caller {
        Caller {
            tenant: self.state.tenant.clone(),
            environment: self.state.environment.clone(),
            namespace: String::new(),
            key_id: self.content.requested_by.clone(),
            only: None,
        }
    }

    pub fn is_cancelled_for(&self, recipient: &str) -> bool {
        self.state.is_cancelled_for(self.id, recipient)
    }
}

/// Triggers by id: `None` if one does not exist, and an error if it cannot be read.
pub(crate) type Triggers = BTreeMap<TriggerId, Result<Option<Arc<Trigger>>>>;

/// Reads and writes the records of triggers.
pub(crate) struct TriggerRecords {
    pub policy: PolicySource,
    pub versions: Arc<VersionCopies>,
    pub records: Arc<Records>,
    pub clock: Arc<dyn Clock>,
}

impl TriggerRecords {
    pub(super) fn is_urgent(&self, workflow: &Workflow) -> bool {
        let policy = (self.policy)();
        workflow
            .sends()
            .filter_map(|(_, send)| policy.classes.get(&send.class))
            .any(|class| class.priority == Priority::High)
    }

    /// Returns a trigger's data as JSON text, unless it is withheld.
    pub(crate) fn visible_data(&self, trigger: &Trigger) -> Option<String> {
        (!withholds_data(&(self.policy)(), &trigger.workflow)).then(|| trigger.content.data.clone())
    }

    pub(crate) fn ignores_mutes(&self, workflow: &Workflow) -> bool {
        let policy = (self.policy)();
        workflow.ignores_mutes(|class| policy.is_required(class))
    }

    fn due(&self, state: &TriggerState) -> Due {
        let queue = match state.phase {
            Phase::FanOut(_) => {
                WorkQueue::Grouped(state.tier(state.is_bulk), TenantGroup::of(&state.tenant), WorkKind::Triggers)
            }
            _ => WorkQueue::BulkTriggers,
        };
        Due { queue, at: state.due_at }
    }

    /// Adds a write of a trigger's state to `change`.
    pub(crate) fn put_trigger(&self, change: &mut Change, record: &mut Tracked<TriggerState>) {
        record.value.postpone_until_start();
        let due = self.due(&record.value);
        self.records.put(change, record, Some(due), TriggerState::index);
    }

    /// Like [`Self::put_trigger`], but renews this worker's lease. Any other write makes the trigger due again.
    pub(super) fn put_leased_trigger(&self, change: &mut Change, record: &mut Tracked<TriggerState>) {
        let due = Due { at: self.clock.now().plus(WORK_LEASE), ..self.due(&record.value) };
        self.records.put(change, record, Some(due), TriggerState::index);
    }

    /// Writes a trigger's state, and returns `false` if another writer changed it first.
    pub(crate) async fn save_trigger(&self, mut record: Tracked<TriggerState>) -> Result<bool> {
        let mut change = Change::default();
        self.put_trigger(&mut change, &mut record);
        self.records.commit_all(vec![change]).await
    }

    pub(crate) async fn load_triggers(&self, ids: BTreeSet<TriggerId>) -> Triggers {
        let state_keys: Vec<Key> = ids.iter().map(|id| id.0).collect();
        let content_keys: Vec<Key> = ids.iter().copied().map(content_key).collect();
        let (states, contents) = futures::future::join(
            self.records.get_each::<TriggerState>(state_keys),
            self.records.get_each::<TriggerContent>(content_keys),
        )
        .await;
        let mut triggers = Triggers::new();
        for ((id, state), content) in ids.into_iter().zip(states).zip(contents) {
            let trigger = match (state, content) {
                (Ok(Some(state)), Ok(Some(content))) => {
                    self.assemble_trigger(id, state.value, content.value).await.map(Some)
                }
                (Err(error), _) | (_, Err(error)) => Err(error),
                _ => Ok(None),
            };
            triggers.insert(id, trigger);
        }
        triggers
    }

    /// Returns the trigger, or `None` if it is absent or another owner's.
    pub(crate) async fn load_trigger(&self, owner: &Owner, id: TriggerId) -> Result<Option<Arc<Trigger>>> {
        let trigger = self.load_triggers(BTreeSet::from([id])).await.remove(&id).unwrap_or(Ok(None))?;
        Ok(trigger.filter(|trigger| trigger.state.owner() == *owner))
    }

    pub(crate) async fn assemble_trigger(
        &self,
        id: TriggerId,
        mut state: TriggerState,
        content: TriggerContent,
    ) -> Result<Arc<Trigger>> {
        let workflow = match &content.program {
            Program::Notification(notification) => notification.workflow(),
            Program::Test(definition) => {
                let workflow = compile(state.workflow.trim_end_matches(TEST_SUFFIX), Definition::clone(definition))?;
                as_test(Arc::unwrap_or_clone(workflow))
            }
            Program::Workflow { version } => {
                let workflow = self.versions.load_version(&state.owner(), &state.workflow, *version).await?;
                workflow
                    .ok_or_else(|| StoreError::Corrupt(format!("the workflow version of {id} is missing").into()))?
            }
        };
        let workflow = with_classes(workflow, &content.categories);
        let step_counters = step_counter_group(&state.owner(), &state.workflow);
        state.is_urgent = self.is_urgent(&workflow);
        let group = TenantGroup::of(&state.tenant);
        Ok(Arc::new(Trigger { id, state, content, workflow, step_counters, group, cancel_key_list: OnceLock::new() }))
    }
}
