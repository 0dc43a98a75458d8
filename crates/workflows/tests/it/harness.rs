//! A workflow service without an engine: notifications are accepted, and nothing sends them.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::vault::Vault;
use belfry_core::facts::FactLog;
use belfry_core::history_status::HistoryFault;
use belfry_core::observe::{TelemetryEvent, TelemetrySink, WorkflowEvent};
use belfry_core::pause_cache::PauseCache;
use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::{DeliveryStore as _, Owner, WriteResult};
use belfry_core::ports::recipients::{Profile, RecipientStore as _};
use belfry_core::ports::records::{
    CommitResult, DueRecords, ListEntry, ListQuery, RecordStore, TakeDueRequest, Transaction,
};
use belfry_core::ports::topics::{SubscriberChanges, TopicStore as _};
use belfry_core::system::SystemRng;
use belfry_core::work_queue::Tier;
use belfry_domain::delivery::StateName;
use belfry_domain::timeline::{ReceiptKind, TimelineEvent};
use belfry_domain::workflow::{RunId, TriggerId};
use belfry_domain::{Key, NotificationId, State, UnixMs};
use belfry_request::address::parse_stored_mailbox;
use belfry_request::caller::Caller;
use belfry_request::json::parse;
use belfry_service::{ServiceDeps, Services};
use belfry_store_sqlite::SqliteStore;
use belfry_templates::TemplateCatalog;
use belfry_test_support::clock::VirtualClock;
use belfry_test_support::policy::policy;
use belfry_workflows::definitions::{Definitions, WorkflowFolder, parse_workflow};
use belfry_workflows::runs::RunView;
use belfry_workflows::triggers::{
    CancelCounts, CancelOutcome, CancelRequest, TriggerArrival, TriggerOutcome, TriggerStatus, TriggerTarget,
};
use belfry_workflows::{WorkflowDeps, WorkflowService, worker};
use serde_json::{Value, json};
use tokio::sync::{Notify, watch};

pub const MINUTE: Duration = Duration::from_secs(60);
/// The name under which [`Harness::define`] stores its workflow.
pub const WORKFLOW: &str = "comment";

/// Records the telemetry that the tests check.
#[derive(Default)]
pub struct TelemetrySpy {
    accepted_ids: Mutex<Vec<NotificationId>>,
    pub lags: Mutex<Vec<(Tier, Duration)>>,
}

impl TelemetrySink for TelemetrySpy {
    fn record(&self, event: &TelemetryEvent) {
        if let TelemetryEvent::IntentAccepted { notification, .. } = event {
            self.accepted_ids.lock().unwrap().push(*notification);
        }
        if let TelemetryEvent::Workflow(WorkflowEvent::Lag { tier, lag }) = event {
            self.lags.lock().unwrap().push((*tier, *lag));
        }
    }
}

/// Delays the reply to one chosen store call, so that a test can act while the caller is stalled.
#[derive(Default)]
pub struct Stall {
    /// The number of calls up to and including the chosen one; 0 if none is chosen.
    remaining_calls: AtomicU64,
    reached: Notify,
    released: Notify,
}

impl Stall {
    async fn after_call(&self) {
        let remaining = self.remaining_calls.load(Ordering::SeqCst);
        self.remaining_calls.store(remaining.saturating_sub(1), Ordering::SeqCst);
        if remaining == 1 {
            self.reached.notify_one();
            self.released.notified().await;
        }
    }

    /// Runs `work`, pauses it after its `call_number`th (1-based) commit or list call, runs `interruption`, and then
    /// resumes `work`. Returns `None` if `work` makes fewer calls.
    pub async fn interrupt<T>(
        &self,
        work: impl Future<Output = ()>,
        call_number: u64,
        interruption: impl Future<Output = T>,
    ) -> Option<T> {
        self.remaining_calls.store(call_number, Ordering::SeqCst);
        let mut work = Box::pin(work);
        tokio::select! {
            biased;
            () = &mut work => {
                self.remaining_calls.store(0, Ordering::SeqCst);
                return None;
            }
            () = self.reached.notified() => {}
        }
        let result = interruption.await;
        self.released.notify_one();
        work.await;
        Some(result)
    }
}

/// A store that fails one chosen commit, to simulate a crash at that point.
pub struct FailingStore {
    inner: Arc<SqliteStore>,
    pub commit_count: AtomicU64,
    /// Counts the records that were read by key and the queues that were polled.
    pub read_count: AtomicUsize,
    /// The 1-based number of the commit that fails, and whether it is applied before the error is returned.
    pub failure: Mutex<Option<(u64, bool)>>,
    /// Whether a commit first yields, so that other work can happen between a worker's reads and its writes.
    pub is_slow: AtomicBool,
    pub can_lease_at_creation: AtomicBool,
    pub stall: Stall,
    /// Counts only commits, and delays the write itself.
    pub stall_before_commit: Stall,
    /// Set to act as a store that is separate from the live one.
    pub facts: OnceLock<Arc<FactLog>>,
}

#[async_trait]
impl RecordStore for FailingStore {
    async fn commit_records(&self, transactions: Vec<Transaction>) -> Result<Vec<CommitResult>, StoreError> {
        if self.is_slow.load(Ordering::SeqCst) {
            tokio::task::yield_now().await;
        }
        self.stall_before_commit.after_call().await;
        let commit_number = self.commit_count.fetch_add(1, Ordering::SeqCst) + 1;
        let failure = *self.failure.lock().unwrap();
        let Some((_, is_applied)) = failure.filter(|(failing_number, _)| *failing_number == commit_number) else {
            let results = self.inner.commit_records(transactions).await;
            self.stall.after_call().await;
            return results;
        };
        if is_applied {
            self.inner.commit_records(transactions).await?;
        }
        Err(HistoryFault::Outage.error("injected"))
    }

    async fn get_records(&self, keys: Vec<Key>) -> Vec<Result<Vec<u8>, StoreError>> {
        self.read_count.fetch_add(keys.len(), Ordering::SeqCst);
        self.inner.get_records(keys).await
    }

    async fn take_due_records(
        &self,
        requests: Vec<TakeDueRequest>,
        now: UnixMs,
        retry_at: UnixMs,
    ) -> Result<DueRecords, StoreError> {
        self.read_count.fetch_add(requests.len(), Ordering::SeqCst);
        self.inner.take_due_records(requests, now, retry_at).await
    }

    async fn list_records(&self, query: ListQuery) -> Result<Vec<ListEntry>, StoreError> {
        let entries = self.inner.list_records(query).await;
        self.stall.after_call().await;
        entries
    }

    fn can_lease_at_creation(&self) -> bool {
        self.can_lease_at_creation.load(Ordering::SeqCst)
    }

    async fn get_counters(&self, group: Key) -> Result<BTreeMap<String, i64>, StoreError> {
        self.inner.get_counters(group).await
    }

    fn fact_log(&self) -> Option<&FactLog> {
        self.facts.get().map(AsRef::as_ref)
    }
}

pub struct Harness {
    pub service: Arc<WorkflowService>,
    deps: WorkflowDeps,
    pub services: Arc<Services>,
    pub store: Arc<SqliteStore>,
    pub records: Arc<FailingStore>,
    pub clock: Arc<VirtualClock>,
    pub telemetry_spy: Arc<TelemetrySpy>,
    pub policy: watch::Sender<Arc<Policy>>,
    pub pauses: Arc<PauseCache>,
}

/// Lets virtual time pass, stopping at each timer of the running workers.
pub async fn run_workers_for(duration: Duration) {
    tokio::time::sleep(duration).await;
}

pub fn caller() -> Caller {
    Caller {
        tenant: "acme".into(),
        environment: "live".into(),
        namespace: "main".into(),
        key_id: "key_1".into(),
        only: None,
    }
}

pub fn owner() -> Owner {
    caller().owner()
}

pub fn send(name: &str, channel: &str, template: &str) -> Value {
    json!({"name": name, "send": {"channels": [channel], "template": template}})
}

pub fn delay(duration: &str) -> Value {
    json!({"name": "wait", "delay": duration})
}

/// Returns a trigger body for these recipients, with the cancel key `all`.
pub fn to(recipients: &[&str]) -> Value {
    json!({"to": {"recipients": recipients}, "data": {"title": "Plan"}, "cancel_key": "all"})
}

pub fn counts(entries: &[(&str, u64)]) -> BTreeMap<String, u64> {
    entries.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect()
}

impl Harness {
    /// Creates a service whose workflow has these steps. The recipient `ann` has an email address.
    pub async fn new(steps: &[Value]) -> Self {
        Self::with_templates(steps, TemplateCatalog::built_in().unwrap()).await
    }

    pub async fn with_templates(steps: &[Value], templates: TemplateCatalog) -> Self {
        Self::build(steps, templates, None).await
    }

    /// Returns a service with the same records, clock and policy, whose live store has lost everything else.
    pub async fn with_new_live_store(&self, steps: &[Value]) -> Self {
        let harness = Self::build(steps, TemplateCatalog::built_in().unwrap(), Some(self)).await;
        harness.policy.send_replace(self.policy.borrow().clone());
        harness
    }

    async fn build(steps: &[Value], templates: TemplateCatalog, previous: Option<&Self>) -> Self {
        let clock = previous.map_or_else(Arc::default, |previous| previous.clock.clone());
        let (store, telemetry_spy, policy) = (
            SqliteStore::in_memory(clock.clone()),
            Arc::new(TelemetrySpy::default()),
            watch::Sender::new(Arc::new(policy())),
        );
        let current_policy = policy.subscribe();
        let vault = Vault::new(store.clone(), clock.clone(), "new\nold", &[7; 32]);
        let service_deps = ServiceDeps {
            vault: vault.clone(),
            deliveries: store.clone(),
            content_check: Arc::new(templates),
            recipients: store.clone(),
            suppressions: store.clone(),
            preferences: store.clone(),
            digests: store.clone(),
            clock: clock.clone(),
            rng: Arc::new(SystemRng),
            telemetry: telemetry_spy.clone(),
            policy: Arc::new(move || current_policy.borrow().clone()),
        };
        let records = Arc::new(FailingStore {
            inner: previous.map_or(&store, |previous| &previous.records.inner).clone(),
            commit_count: AtomicU64::new(0),
            read_count: AtomicUsize::new(0),
            failure: Mutex::new(None),
            is_slow: AtomicBool::new(false),
            can_lease_at_creation: AtomicBool::new(false),
            stall: Stall::default(),
            stall_before_commit: Stall::default(),
            facts: OnceLock::new(),
        });
        let services = Arc::new(Services::new(service_deps.clone(), &[7; 32]));
        let pauses = Arc::new(PauseCache::new(store.clone()));
        let deps = WorkflowDeps {
            services: services.clone(),
            definitions: Arc::new(Definitions::new(vault, clock.clone(), WorkflowFolder::default())),
            workflows: records.clone(),
            topics: store.clone(),
            caps: store.clone(),
            holds: store.clone(),
            pauses: pauses.clone(),
            circuits: Arc::new(Vec::new),
            run_event_sinks: Vec::new(),
            separate_live_store: None,
        };
        let service = WorkflowService::new(deps.clone());
        let harness = Self { service, deps, services, store, records, clock, telemetry_spy, policy, pauses };
        harness.define(steps).await;
        harness.put_profile("ann", &[]).await;
        harness
    }

    /// Replaces the service with one that has other dependencies. Events and schedules no longer reach it.
    pub fn rebuild_service(&mut self, edit: impl FnOnce(&mut WorkflowDeps)) {
        edit(&mut self.deps);
        self.service = WorkflowService::new(self.deps.clone());
    }

    pub async fn define(&self, steps: &[Value]) {
        self.define_with_exits(steps, &[]).await;
    }

    pub async fn define_with_exits(&self, steps: &[Value], exit_on: &[&str]) {
        let definition = json!({"class": "transactional", "exit_on": exit_on, "steps": steps});
        let workflow = parse_workflow(WORKFLOW, &definition).unwrap();
        self.service.definitions.save(&owner(), workflow, "key_1").await.unwrap();
    }

    pub async fn put_profile(&self, recipient: &str, attributes: &[(&str, &str)]) {
        let profile = Profile {
            email: Some(parse_stored_mailbox(&format!("{recipient}@example.com")).unwrap()),
            attributes: attributes.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
            ..Profile::default()
        };
        self.store.put_profile(&owner(), recipient, &profile).await.unwrap();
    }

    pub async fn subscribe(&self, topic: &str, recipients: impl IntoIterator<Item = impl Into<String>>) {
        let changes = SubscriberChanges { add: recipients.into_iter().map(Into::into).collect(), remove: Vec::new() };
        self.store.update_subscribers(&owner(), topic, &changes).await.unwrap();
    }

    pub async fn submit(&self, key: &str, target: TriggerTarget<'_>, body: &Value) -> TriggerOutcome {
        let id = TriggerId::from_idempotency_key("acme", "live", "main", key);
        let (arrival, text) = (TriggerArrival { id, target, traceparent: None }, body.to_string());
        Box::pin(self.service.triggers.trigger(&caller(), &arrival, &parse(text.as_bytes()).unwrap())).await.unwrap()
    }

    /// Triggers the workflow a millisecond from now, so that triggers have an order, without running the worker.
    pub async fn trigger(&self, key: &str, body: &Value) -> TriggerId {
        tokio::time::advance(Duration::from_millis(1)).await;
        match self.submit(key, TriggerTarget::Workflow(WORKFLOW), body).await {
            TriggerOutcome::Created(receipt) => receipt.id,
            outcome => panic!("{outcome:?}"),
        }
    }

    /// Triggers the workflow and does the work that is due.
    pub async fn start(&self, key: &str, body: &Value) -> TriggerId {
        let id = self.trigger(key, body).await;
        self.advance_time(Duration::ZERO).await;
        id
    }

    /// Advances the time and does the work that is due.
    pub async fn advance_time(&self, duration: Duration) {
        tokio::time::advance(duration).await;
        Box::pin(worker::run_until_idle(&self.service.worker)).await.unwrap();
    }

    pub async fn cancel(&self, body: &Value) -> CancelCounts {
        let request = CancelRequest::parse(&parse(body.to_string().as_bytes()).unwrap()).unwrap();
        match self.service.cancellations.cancel(&owner(), WORKFLOW, &request).await.unwrap() {
            CancelOutcome::Cancelled(counts) => counts,
            outcome @ CancelOutcome::Refused(_) => panic!("{outcome:?}"),
        }
    }

    pub async fn status(&self, id: TriggerId) -> TriggerStatus {
        self.service.triggers.trigger_status(&owner(), id).await.unwrap().unwrap()
    }

    pub async fn run(&self, trigger: TriggerId, recipient: &str) -> RunView {
        self.service.runs.get_run(&owner(), RunId::new(trigger, recipient)).await.unwrap().unwrap()
    }

    /// Returns the outcome of each step of Ann's run.
    pub async fn outcomes(&self, trigger: TriggerId) -> Vec<&'static str> {
        self.run(trigger, "ann").await.explain(&|_| String::new()).iter().map(|step| step.outcome).collect()
    }

    /// Returns the ids of the notifications accepted so far.
    pub fn accepted_ids(&self) -> Vec<NotificationId> {
        self.telemetry_spy.accepted_ids.lock().unwrap().clone()
    }

    /// Returns the state of each accepted notification's first delivery.
    pub async fn delivery_states(&self) -> Vec<StateName> {
        let mut states = Vec::new();
        for id in self.accepted_ids() {
            states.push(self.store.read(&owner(), id).await.unwrap().unwrap().deliveries[0].state.name());
        }
        states
    }

    /// Returns the sentence that explains a step of Ann's run.
    pub async fn sentence(&self, trigger: TriggerId, step: usize) -> String {
        self.run(trigger, "ann").await.explain(&|_| "T".to_owned()).remove(step).sentence
    }

    /// Returns the titles of the items in each accepted notification that has items.
    pub async fn batch_titles(&self) -> Vec<Vec<String>> {
        let mut batches = Vec::new();
        for id in self.accepted_ids() {
            let inputs: Value = serde_json::from_str(&self.store.get_inputs(id).await.unwrap().unwrap()).unwrap();
            let title = |item: &Value| item["data"]["title"].as_str().unwrap().to_owned();
            let items = inputs["source"]["template"]["data"]["items"].as_array();
            batches.extend(items.map(|items| items.iter().map(title).collect::<Vec<_>>()));
        }
        batches
    }

    /// Ends a step's delivery as delivered and seen.
    pub async fn mark_seen(&self, trigger: TriggerId, recipient: &str, step: &str) {
        self.mark_notification_seen(RunId::new(trigger, recipient).notification_id(step)).await;
    }

    pub async fn mark_notification_seen(&self, id: NotificationId) {
        let now = self.clock.now();
        let mut delivery = self.store.read(&owner(), id).await.unwrap().unwrap().deliveries.remove(0);
        delivery.timeline.push(now, TimelineEvent::Receipt { kind: ReceiptKind::Seen });
        delivery.possibly_reached = true;
        (delivery.state, delivery.ended_at, delivery.rev) = (State::Delivered, Some(now), delivery.rev + 1);
        assert_eq!(self.store.apply(vec![delivery]).await.unwrap(), [WriteResult::Done]);
    }
}
