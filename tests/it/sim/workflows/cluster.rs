//! The workflow services of a run's nodes, and the callers that send them requests.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use belfry_core::message::Address;
use belfry_core::pause_cache::PauseCache;
use belfry_core::ports::StoreError;
use belfry_core::ports::caps::CapStore;
use belfry_core::ports::deliveries::DeliveryStore;
use belfry_core::ports::recipients::{Profile, RecipientStore as _};
use belfry_core::ports::records::RecordStore;
use belfry_core::ports::topics::{SubscriberChanges, TopicStore};
use belfry_domain::UnixMs;
use belfry_domain::workflow::{RunId, TriggerId};
use belfry_request::address::parse_stored_mailbox;
use belfry_request::caller::Caller;
use belfry_request::json::parse;
use belfry_service::Services;
use belfry_store_sqlite::SqliteStore;
use belfry_workflows::definitions::{Definitions, WorkflowFolder};
use belfry_workflows::recovery::LiveStore;
use belfry_workflows::runs::RunView;
use belfry_workflows::triggers::{
    CancelOutcome, CancelRequest, TriggerArrival, TriggerOutcome, TriggerReceipt, TriggerTarget,
};
use belfry_workflows::{MAX_PAGE_SIZE, WorkflowDeps, WorkflowService, worker};
use futures::FutureExt as _;
use tokio::sync::oneshot;

use super::faults::WorkflowFaults;
use super::plan::{
    DONE_RECIPIENT, MUTED_SUBSCRIBER, PlannedTrigger, RECIPIENT_WITHOUT_ADDRESS, WorkflowKind, WorkflowPlan,
    subscribers,
};
use super::two_stores::TwoStores;
use super::waits::FetchTarget;
use super::went_back::start_watch;
use crate::sim::accept_path::AcceptPath;
use crate::sim::bugs::Bug;
use crate::sim::executor::{NodeId, WORLD};
use crate::sim::faulty_store::FaultyStore;
use crate::sim::misses::ledger::RecordVersion;
use crate::sim::scenario::{SimRun, owner};
use crate::sim::world::World;

/// Simulated time after which an unfinished simulation is treated as stuck, not counting a held resend.
const TIME_LIMIT: Duration = Duration::from_secs(150);
/// The extra time allowed for clock jumps.
const MAX_CLOCK_DELAY: Duration = Duration::from_secs(180);
/// Minimum interval between checks for completion, which read every workflow run and are expensive.
const FINISH_CHECK_INTERVAL: Duration = Duration::from_secs(3);

pub fn expect_ready<T>(future: impl Future<Output = Result<T, StoreError>>) -> T {
    future.now_or_never().expect("the inline store never waits").unwrap()
}

/// When a request was first sent and first acknowledged, as sequence numbers shared by all requests.
#[derive(Clone, Copy, Debug)]
pub struct RequestTiming {
    pub sent_sequence: u64,
    pub acknowledged_sequence: u64,
    pub acknowledged_at: UnixMs,
}

/// The requests that the callers have sent and the acknowledgements that they have received.
#[derive(Default)]
pub struct CallerLog {
    event_count: u64,
    active_caller_count: usize,
    first_request_sequences: BTreeMap<String, u64>,
    /// By idempotency key: every acknowledgement, the earliest first.
    pub triggers: BTreeMap<String, Vec<(TriggerReceipt, RequestTiming)>>,
    /// The acknowledged cancellations, by index in the plan.
    pub cancels: BTreeMap<usize, RequestTiming>,
}

impl CallerLog {
    fn next_sequence(&mut self) -> u64 {
        self.event_count += 1;
        self.event_count
    }
}

#[derive(Clone)]
pub struct NodeServices {
    pub services: Arc<Services>,
    pub main: Arc<WorkflowService>,
    /// The service used for cancellations. It differs from the main one only if a bug is injected into cancellations
    /// alone.
    for_cancellations: Arc<WorkflowService>,
}

pub struct WorkflowCluster {
    pub plan: WorkflowPlan,
    pub faults: Arc<WorkflowFaults>,
    /// Reads the store without faults, and runs no worker.
    pub reader: Arc<WorkflowService>,
    pub fetch_target: FetchTarget,
    world: World,
    store: Arc<SqliteStore>,
    deadline: Duration,
    next_finish_check: Mutex<Duration>,
    nodes: Mutex<BTreeMap<NodeId, NodeServices>>,
    caller_log: Mutex<CallerLog>,
}

pub fn profile(person: &str) -> Profile {
    Profile {
        email: Some(parse_stored_mailbox(&format!("{person}@example.com")).unwrap()),
        phone: Some(Address("+46701234567".into())),
        ..Profile::default()
    }
}

pub fn new_service<S>(
    accept_path: AcceptPath,
    store: Arc<S>,
    records: Arc<dyn RecordStore>,
    holds: &Arc<SqliteStore>,
    separate_live_store: Option<LiveStore>,
) -> NodeServices
where
    S: DeliveryStore + TopicStore + CapStore,
{
    let definitions =
        Definitions::new(accept_path.vault.clone(), accept_path.runtime.clone(), WorkflowFolder::default());
    let services = Arc::new(AcceptPath { store: store.clone(), ..accept_path }.services());
    let main = WorkflowService::new(WorkflowDeps {
        services: services.clone(),
        definitions: Arc::new(definitions),
        workflows: records,
        topics: store.clone(),
        caps: store,
        holds: holds.clone(),
        pauses: Arc::new(PauseCache::new(holds.clone())),
        circuits: Arc::new(Vec::new),
        run_event_sinks: Vec::new(),
        separate_live_store,
    });
    NodeServices { services, for_cancellations: main.clone(), main }
}

impl WorkflowCluster {
    /// Stores the plan's definitions, people and topics, and starts its callers. The nodes start with the run.
    pub fn prepare(plan: WorkflowPlan) -> (SimRun, Arc<Self>) {
        let mut run = SimRun::new(plan.run.clone());
        let two_stores = plan.two_stores.clone().map(|two_stores| TwoStores::start(two_stores, &run));
        let records: Arc<dyn RecordStore> = match &two_stores {
            Some(stores) => stores.clone(),
            None => run.store.clone(),
        };
        let time_limit = match &plan.two_stores {
            // These plans have a wait whose event never comes, and a node's restart can extend it.
            Some(stores) if stores.has_standby => 2 * TIME_LIMIT + belfry_domain::workflow::EVENT_RETRY_PERIOD,
            Some(_) => 2 * TIME_LIMIT,
            None => TIME_LIMIT,
        };
        let cluster = Arc::new(Self {
            faults: Arc::new(WorkflowFaults::new(run.world.clone(), &plan, two_stores)),
            reader: new_service(run.node_accept_path(WORLD), run.store.clone(), records, &run.store, None).main,
            world: run.world.clone(),
            store: run.store.clone(),
            deadline: run.world.sim.now() + time_limit + MAX_CLOCK_DELAY * u32::from(plan.run.inject_clock_jumps),
            next_finish_check: Mutex::default(),
            fetch_target: FetchTarget::default(),
            nodes: Mutex::default(),
            caller_log: Mutex::default(),
            plan,
        });
        cluster.save_definitions(1);
        cluster.store_recipients_and_topics();
        cluster.write_first_checkpoint(&run);
        cluster.start_callers();
        run.workflows = Some(cluster.clone());
        (run, cluster)
    }

    pub fn caller_log(&self) -> MutexGuard<'_, CallerLog> {
        self.caller_log.lock().unwrap()
    }

    fn save_definitions(&self, version: u8) {
        for kind in WorkflowKind::ALL {
            expect_ready(self.reader.definitions.save(&owner(), self.plan.workflow(kind, version), "key_1"));
        }
    }

    fn store_recipients_and_topics(&self) {
        for person in self.plan.people().iter().filter(|person| *person != RECIPIENT_WITHOUT_ADDRESS) {
            expect_ready(self.store.put_profile(&owner(), person, &profile(person)));
        }
        let topics: BTreeSet<&str> = self.plan.triggers.iter().flat_map(|trigger| trigger.topics.clone()).collect();
        for topic in topics {
            let changes = SubscriberChanges { add: subscribers(topic), remove: Vec::new() };
            expect_ready(self.store.update_subscribers(&owner(), topic, &changes));
        }
        expect_ready(self.store.set_topic_muted(&owner(), MUTED_SUBSCRIBER, "watchers", true));
    }

    /// Gives the live store the checkpoint of an installation that has been running, unless the plan has a new one.
    fn write_first_checkpoint(&self, run: &SimRun) {
        let is_established = self.plan.two_stores.as_ref().is_some_and(|plan| !plan.is_new_installation);
        let Some(stores) = self.faults.two_stores.clone().filter(|_| is_established) else { return };
        let live_store = LiveStore { detector: stores.clone(), retention: self.store.clone() };
        let services =
            new_service(run.node_accept_path(WORLD), self.store.clone(), stores, &self.store, Some(live_store));
        expect_ready(services.main.recovery.as_ref().unwrap().recover_after_restore());
    }

    /// Starts a node's service and worker, as the server does.
    pub fn start_node(&self, node: NodeId, run: &SimRun) {
        let service_with_bug = |bug| {
            let (inner, world, workflow_faults) = (self.store.clone(), self.world.clone(), Some(self.faults.clone()));
            let store = Arc::new(FaultyStore { node, inner, world, bug, workflow_faults });
            let mut accept_path = run.node_accept_path(node);
            self.fetch_target.add_to(Arc::make_mut(&mut accept_path.policy), self.world.clone(), bug);
            let two_stores = self.faults.two_stores.clone();
            let live_store = two_stores.map(|detector| LiveStore { detector, retention: self.store.clone() });
            if self.plan.two_stores.as_ref().is_some_and(|plan| plan.has_standby) {
                return start_watch(store.clone(), |records| {
                    new_service(accept_path, store, records, &self.store, live_store)
                });
            }
            new_service(accept_path, store.clone(), store, &self.store, live_store)
        };
        let bug = self.plan.run.bug;
        let NodeServices { services, main, .. } =
            service_with_bug(bug.filter(|bug| *bug != Bug::CancellationNotStored));
        let for_cancellations =
            if bug == Some(Bug::CancellationNotStored) { service_with_bug(bug).main } else { main.clone() };
        worker::start(main.worker.clone(), &self.world.supervisor(node));
        self.nodes.lock().unwrap().insert(node, NodeServices { services, main, for_cancellations });
    }

    fn start_callers(self: &Arc<Self>) {
        for (index, trigger) in self.plan.triggers.iter().enumerate() {
            for at in &trigger.request_times {
                self.start_caller(Some(*at), self.clone().send_trigger(index));
            }
        }
        for (index, cancel) in self.plan.cancels.iter().enumerate() {
            self.start_caller(cancel.at, self.clone().send_cancel(index));
        }
        if let Some(at) = self.plan.redefine_at {
            let cluster = self.clone();
            self.start_caller(Some(at), async move { cluster.save_definitions(2) });
        }
        if let Some(at) = self.plan.done_at {
            let store = self.store.clone();
            let done_profile =
                Profile { attributes: [("done".to_owned(), "yes".to_owned())].into(), ..profile(DONE_RECIPIENT) };
            self.start_caller(Some(at), async move {
                expect_ready(store.put_profile(&owner(), DONE_RECIPIENT, &done_profile));
            });
        }
    }

    /// Runs `caller` after `delay` or, without one, when the plan's interruption occurs.
    pub fn start_caller(self: &Arc<Self>, delay: Option<Duration>, caller: impl Future<Output = ()> + Send + 'static) {
        self.caller_log().active_caller_count += 1;
        let cluster = self.clone();
        let task = async move {
            match delay {
                Some(delay) => cluster.world.sim.sleep(delay).await,
                None => cluster.faults.wait_for_interruption().await,
            }
            caller.await;
            cluster.caller_log().active_caller_count -= 1;
        };
        self.world.sim.spawn(WORLD, Box::pin(task));
    }

    /// Sends a request to random nodes until one acknowledges it.
    pub async fn retry_on_random_nodes<T: Send + 'static, F>(
        &self,
        request: impl Fn(NodeId, NodeServices) -> F + Send,
    ) -> T
    where
        F: Future<Output = Option<T>> + Send + 'static,
    {
        let sim = &self.world.sim;
        loop {
            let node = 1 + usize::try_from(sim.random_below(self.plan.run.node_count as u64)).unwrap();
            let services = self.nodes.lock().unwrap()[&node].clone();
            let (response, (reply_tx, reply_rx)) = (request(node, services), oneshot::channel());
            sim.spawn(node, Box::pin(async move { drop(reply_tx.send(response.await)) }));
            if let Ok(Some(reply)) = reply_rx.await {
                return reply;
            }
            sim.sleep(Duration::from_millis(50 + sim.random_below(500))).await;
        }
    }

    pub async fn send_trigger(self: Arc<Self>, index: usize) {
        let (trigger, bug) = (&self.plan.triggers[index], self.plan.run.bug);
        let sequence = self.caller_log().next_sequence();
        let sent_sequence = *self.caller_log().first_request_sequences.entry(trigger.key.clone()).or_insert(sequence);
        let request = |node, services: NodeServices| {
            let namespace = if bug == Some(Bug::KeyPerNode) { format!("node-{node}") } else { "main".into() };
            submit_trigger(services.main, namespace, trigger.clone())
        };
        let receipt = self.retry_on_random_nodes(request).await;
        let timing = self.record_acknowledgement(sent_sequence);
        self.caller_log().triggers.entry(trigger.key.clone()).or_default().push((receipt, timing));
    }

    async fn send_cancel(self: Arc<Self>, index: usize) {
        let (cancel, sent_sequence) = (&self.plan.cancels[index], self.caller_log().next_sequence());
        let request = |_, services: NodeServices| {
            let (workflow, body) = (cancel.kind.name(), cancel.body().to_string());
            let request = CancelRequest::parse(&parse(body.as_bytes()).unwrap()).unwrap();
            async move { services.for_cancellations.cancellations.cancel(&owner(), workflow, &request).await.ok() }
        };
        let outcome = self.retry_on_random_nodes(request).await;
        assert!(matches!(outcome, CancelOutcome::Cancelled(_)), "{outcome:?}");
        let timing = self.record_acknowledgement(sent_sequence);
        self.caller_log().cancels.insert(index, timing);
    }

    fn record_acknowledgement(&self, sent_sequence: u64) -> RequestTiming {
        RequestTiming {
            sent_sequence,
            acknowledged_sequence: self.caller_log().next_sequence(),
            acknowledged_at: self.world.now(),
        }
    }

    /// Returns a trigger's runs, including those that continue a batch whose last item came from this trigger.
    pub fn runs_of(&self, trigger: TriggerId) -> Vec<RunView> {
        let page = expect_ready(self.reader.runs.list_trigger_runs(&owner(), trigger, None, MAX_PAGE_SIZE));
        page.map(|page| page.items).unwrap_or_default()
    }

    pub fn stored_version(&self, run: RunId) -> RecordVersion {
        RecordVersion::new(run.0, &expect_ready(async { self.store.get_records(vec![run.0]).await.remove(0) }))
    }

    /// An ended run stays in its queue until it is known whether its person was missed.
    fn is_run_finished(&self, run: &RunView) -> bool {
        let version = self.stored_version(run.id);
        run.ended_at.is_some() && !self.world.observations().ledger.queued_runs.contains(&version)
    }

    /// If no other call succeeds, the last resend of an at-least-once message waits for up to half of its expiry.
    fn longest_resend_hold(&self, run: &SimRun) -> Duration {
        let class = &run.classes[self.plan.class];
        if class.is_at_most_once() { Duration::ZERO } else { class.expiry / 2 }
    }

    /// Whether all callers, workflow runs and deliveries have ended, or the deadline has passed.
    pub fn is_finished(&self, run: &SimRun) -> bool {
        let now = self.world.sim.now();
        if now > self.deadline + self.longest_resend_hold(run) {
            return true;
        }
        if self.caller_log().active_caller_count > 0 || self.faults.is_stalled() {
            return false;
        }
        let mut next_check = self.next_finish_check.lock().unwrap();
        if now < *next_check {
            return false;
        }
        *next_check = now + FINISH_CHECK_INTERVAL;
        if self.faults.two_stores.as_ref().is_some_and(|stores| !stores.has_settled(run)) {
            return false;
        }
        let is_trigger_finished = |id| {
            let status = expect_ready(self.reader.triggers.trigger_status(&owner(), id));
            status.is_none_or(|status| status.state_name != "fanning_out")
                && self.runs_of(id).iter().all(|run| self.is_run_finished(run))
        };
        let has_ended =
            |id| run.read_record(id).is_none_or(|record| record.deliveries.iter().all(|delivery| delivery.has_ended()));
        self.caller_log().triggers.values().all(|acknowledgements| is_trigger_finished(acknowledgements[0].0.id))
            && self.faults.submitted_notification_ids.lock().unwrap().iter().copied().all(has_ended)
    }
}

/// Submits a trigger and returns its receipt, or `None` if the store was unavailable or a template timed out.
async fn submit_trigger(
    service: Arc<WorkflowService>,
    namespace: String,
    trigger: PlannedTrigger,
) -> Option<TriggerReceipt> {
    let id = TriggerId::from_idempotency_key("acme", "live", &namespace, &trigger.key);
    let caller =
        Caller { tenant: "acme".into(), environment: "live".into(), namespace, key_id: "key_1".into(), only: None };
    let arrival = TriggerArrival { id, target: TriggerTarget::Workflow(trigger.kind.name()), traceparent: None };
    let body = trigger.body().to_string();
    match service.triggers.trigger(&caller, &arrival, &parse(body.as_bytes()).unwrap()).await.ok()? {
        TriggerOutcome::Created(receipt) | TriggerOutcome::Duplicate(receipt) => Some(receipt),
        TriggerOutcome::Refused(problems) if problems.iter().any(|problem| problem.is_retryable()) => None,
        outcome => panic!("the simulation sends only valid triggers: {outcome:?}"),
    }
}
