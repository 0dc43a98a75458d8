//! Runs one scenario with a simulated caller, two nodes and one fault, and collects the outcome.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::ports::deliveries::{DeliveryStore, Owner};
use belfry_core::system::SystemClock;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::report::ReportStatus;
use belfry_domain::{Delivery, NotificationId, State};
use tokio::time::timeout;

use crate::lifecycle::{FaultPoint, NodeLifecycle, StopKind};
use crate::node::{DrillNode, DuplicateCounter, ENVIRONMENT, LEASE, RunContext, SeededRng, SubmitRequest, TENANT};
use crate::provider::MockMailbox;
use crate::queue::MockQueue;
use crate::scenario::{Class, DrillScenario, Fault};
use crate::{DrillDeps, DrillError, Guard, RunOutcome, guarantees};

/// How long any step may take on a busy machine before the drill gives up.
const STEP_TIMEOUT: Duration = Duration::from_secs(20);
/// With a guard disabled, how long deliveries must make no progress to count as stuck: two lease periods for another
/// node to take over the claim, plus four as a margin.
const STALL_TIMEOUT: Duration = Duration::from_millis(3_000);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

struct ScenarioRunner<'a> {
    scenario: &'a DrillScenario,
    disabled_guard: Option<Guard>,
    store: Arc<dyn DeliveryStore>,
    rng: Arc<SeededRng>,
    node_a: Arc<DrillNode>,
    node_b: Arc<DrillNode>,
    /// The distinct notification ids returned to the caller.
    acknowledged_ids: Vec<NotificationId>,
}

pub async fn run_scenario(
    deps: DrillDeps,
    scenario: &DrillScenario,
    disabled_guard: Option<Guard>,
    seed: u64,
) -> Result<RunOutcome, DrillError> {
    let store = deps.node_stores[1].clone();

    let mailbox = Arc::new(MockMailbox::new(store.clone(), scenario));
    let rng = Arc::new(SeededRng::new(seed ^ ((scenario.fault as u64) << 32) ^ ((scenario.class as u64) << 48)));
    let duplicate_counter = Arc::new(DuplicateCounter::default());
    let context = RunContext {
        deps,
        mailbox: mailbox.clone(),
        disabled_guard,
        rng: rng.clone(),
        duplicate_counter: duplicate_counter.clone(),
    };
    let node_a = Arc::new(DrillNode::new(&context, 0, NodeLifecycle::new(fault_trigger(scenario))));
    let node_b = Arc::new(DrillNode::new(&context, 1, NodeLifecycle::new(None)));
    let mut runner =
        ScenarioRunner { scenario, disabled_guard, store, rng, node_a, node_b, acknowledged_ids: Vec::new() };
    let result = runner.run().await;
    let records = runner.load_records().await;
    runner.node_a.kill().await;
    runner.node_b.kill().await;
    result?;
    let (records, copies) = (records?, mailbox.copies());
    let deliveries = records.iter().flatten().flat_map(|record| &record.deliveries);
    Ok(RunOutcome {
        received: copies.len(),
        calls: mailbox.call_count(),
        recognised: duplicate_counter.count() + mailbox.duplicate_count(),
        states: deliveries.map(|delivery| delivery.state.name().to_string()).collect(),
        broken: guarantees::find_violations(&records, &copies, scenario.class == Class::RecordThenSend),
    })
}

/// Returns where and how node A stops, or `None` if the scenario does not stop it at a fault point.
fn fault_trigger(scenario: &DrillScenario) -> Option<(FaultPoint, StopKind)> {
    Some(match (scenario.fault, scenario.class) {
        (Fault::ProxyRetries, _) => (FaultPoint::Committed, StopKind::Suspended),
        (Fault::KilledBeforeReply | Fault::KilledBeforeAck, _) => (FaultPoint::Committed, StopKind::Killed),
        (Fault::KilledBeforeCall | Fault::KilledBeforeAccept, _) => (FaultPoint::Claimed, StopKind::Killed),
        (Fault::KilledInCall | Fault::EarlyCallback, _) => (FaultPoint::ProviderAccepted, StopKind::Killed),
        (Fault::KilledBeforeSettle, _) => (FaultPoint::BeforeSettle, StopKind::Killed),
        (Fault::SuspendedBeforeCall, _) | (Fault::SuspendedThenReports, Class::SendThenRecord) => {
            (FaultPoint::BeforeCall, StopKind::Suspended)
        }
        (Fault::SuspendedThenReports, Class::RecordThenSend) => (FaultPoint::BeforeMarkAttempted, StopKind::Suspended),
        (
            Fault::DoubleTap
            | Fault::LostReply
            | Fault::FreshKeys
            | Fault::KilledAfterReply
            | Fault::TimedOut
            | Fault::DuplicateCallbacks
            | Fault::PublishedTwice,
            _,
        ) => {
            return None;
        }
    })
}

impl ScenarioRunner<'_> {
    async fn run(&mut self) -> Result<(), DrillError> {
        match self.scenario.fault {
            Fault::PublishedTwice | Fault::KilledBeforeAccept | Fault::KilledBeforeAck => {
                self.run_queue_fault().await?
            }
            Fault::DoubleTap => self.submit_concurrently().await,
            Fault::LostReply | Fault::FreshKeys => self.submit_with_retries().await,
            Fault::ProxyRetries => self.run_proxy_retry().await?,
            Fault::KilledBeforeReply => self.run_killed_before_reply().await?,
            Fault::KilledAfterReply => {
                self.submit(true, 0).await;
                self.node_a.kill().await;
            }
            Fault::KilledBeforeCall | Fault::KilledInCall | Fault::KilledBeforeSettle => {
                self.run_worker_until_fault().await?;
                self.node_a.kill().await;
            }
            Fault::SuspendedBeforeCall | Fault::SuspendedThenReports => {
                self.run_worker_until_fault().await?;
                self.node_b.start_engine(true);
                self.wait_until_idle().await?;
                self.node_a.lifecycle.resume();
                self.node_a.drain().await;
                return self.wait_until_idle().await;
            }
            Fault::TimedOut => self.submit(false, 0).await,
            Fault::DuplicateCallbacks => return self.run_duplicate_callbacks().await,
            Fault::EarlyCallback => return self.run_early_callback().await,
        }
        self.node_b.start_engine(true);
        self.wait_until_idle().await
    }

    /// Builds the caller's request for the given attempt number.
    fn build_request(&self, attempt_number: usize) -> SubmitRequest {
        let uses_fresh_key =
            self.scenario.fault == Fault::FreshKeys || self.disabled_guard == Some(Guard::IdempotencyKey);
        let key = if uses_fresh_key {
            format!("order-42-{attempt_number}-{:016x}", self.rng.next_u64())
        } else {
            "order-42".into()
        };
        let uses_unique_key = self.scenario.fault == Fault::FreshKeys && self.disabled_guard != Some(Guard::Unique);
        SubmitRequest {
            idempotency_key: key,
            class: self.scenario.class,
            route: self.scenario.route,
            unique_key: uses_unique_key.then_some("order-42/shipped"),
        }
    }

    /// Picks how many times to repeat a request or callback: two or three, at random.
    fn random_repeat_count(&self) -> usize {
        if self.rng.next_u64().is_multiple_of(2) { 2 } else { 3 }
    }

    fn record_acknowledged(&mut self, id: Option<NotificationId>) {
        self.acknowledged_ids.extend(id.filter(|id| !self.acknowledged_ids.contains(id)));
    }

    async fn submit(&mut self, use_node_a: bool, attempt_number: usize) {
        let request = self.build_request(attempt_number);
        let node = if use_node_a { &self.node_a } else { &self.node_b };
        let id = node.submit(&request).await;
        self.record_acknowledged(id);
    }

    /// Submits all requests concurrently, spread over both nodes.
    async fn submit_concurrently(&mut self) {
        let nodes = [self.node_a.clone(), self.node_b.clone()];
        let requests: Vec<SubmitRequest> =
            (0..self.random_repeat_count()).map(|attempt_number| self.build_request(attempt_number)).collect();
        let submissions = requests.iter().zip(nodes.iter().cycle()).map(|(request, node)| node.submit(request));
        for id in futures::future::join_all(submissions).await {
            self.record_acknowledged(id);
        }
    }

    /// Submits the requests one after another, as if every response but the last were lost.
    async fn submit_with_retries(&mut self) {
        for attempt_number in 0..self.random_repeat_count() {
            let use_node_a = self.rng.next_u64().is_multiple_of(2);
            self.submit(use_node_a, attempt_number).await;
        }
    }

    /// Repeats the request on node B while node A is suspended between its commit and its response.
    async fn run_proxy_retry(&mut self) -> Result<(), DrillError> {
        let (node_a, request) = (self.node_a.clone(), self.build_request(0));
        let original_submission = async move { node_a.submit(&request).await };
        let retry_submission = async {
            self.wait_for_fault("the first node never reached the point of responding").await?;
            let retry_result = self.node_b.submit(&self.build_request(0)).await;
            self.node_a.lifecycle.resume();
            Ok::<_, DrillError>(retry_result)
        };
        let (original_id, retry_result) = tokio::join!(original_submission, retry_submission);
        self.record_acknowledged(retry_result?);
        self.record_acknowledged(original_id);
        Ok(())
    }

    async fn run_killed_before_reply(&mut self) -> Result<(), DrillError> {
        let (node_a, request) = (self.node_a.clone(), self.build_request(0));
        tokio::select! {
            biased;
            fault_result = self.wait_for_fault("the notification was never durably stored") => fault_result?,
            // Never completes: this is the response that gets lost.
            _ = node_a.submit(&request) => {}
        }
        self.node_a.kill().await;
        self.submit(false, 0).await;
        Ok(())
    }

    /// Lets node A consume an event and kills it, then lets node B consume any copy that is still unacknowledged.
    async fn run_queue_fault(&mut self) -> Result<(), DrillError> {
        let copy_count = if self.scenario.fault == Fault::PublishedTwice { 2 } else { 1 };
        let mut queue = MockQueue {
            unacked_count: copy_count,
            class: self.scenario.class,
            disabled_guard: self.disabled_guard,
            lifecycle: self.node_a.lifecycle.clone(),
            expected_ids: Vec::new(),
        };
        tokio::select! {
            biased;
            fault_result = self.wait_for_fault("the event was never received") => fault_result?,
            () = self.node_a.consume(&mut queue) => {}
        }
        self.node_a.kill().await;
        self.node_b.consume(&mut queue).await;
        queue.expected_ids.into_iter().for_each(|id| self.record_acknowledged(Some(id)));
        Ok(())
    }

    async fn run_duplicate_callbacks(&mut self) -> Result<(), DrillError> {
        self.submit(false, 0).await;
        self.node_b.start_engine(true);
        for _ in 0..=self.random_repeat_count() {
            self.wait_until_idle().await?;
            self.node_a.receive_receipt(self.first_delivery().await?.id, "0", ReportStatus::Undelivered).await?;
        }
        self.report_delivered().await
    }

    async fn run_early_callback(&mut self) -> Result<(), DrillError> {
        self.run_worker_until_fault().await?;
        self.node_a.kill().await;
        self.node_b.receive_receipt(self.first_delivery().await?.id, "0", ReportStatus::Delivered).await?;
        self.node_b.start_engine(true);
        self.report_delivered().await
    }

    /// Reports the last message that the provider accepted as delivered.
    async fn report_delivered(&self) -> Result<(), DrillError> {
        self.wait_until_idle().await?;
        let Delivery { id, provider_ref, .. } = self.first_delivery().await?;
        Ok(self.node_b.receive_receipt(id, &provider_ref.unwrap_or_default(), ReportStatus::Delivered).await?)
    }

    async fn first_delivery(&self) -> Result<Delivery, DrillError> {
        let mut deliveries = self.load_records().await?.into_iter().flatten().flat_map(|record| record.deliveries);
        deliveries.next().ok_or(DrillError::FaultNotReached("no notification was accepted"))
    }

    /// Submits a notification and waits until node A has claimed its delivery and stopped. Normally the node claims the
    /// delivery while accepting it. For a fault right after the claim, the engine starts only after the submission,
    /// because the node would otherwise stop before it responds.
    async fn run_worker_until_fault(&mut self) -> Result<(), DrillError> {
        if self.scenario.fault == Fault::KilledBeforeCall {
            self.submit(false, 0).await;
            self.node_a.start_engine(false);
        } else {
            self.node_a.start_engine(false);
            timeout(STEP_TIMEOUT, self.node_a.wait_until_queue_polled())
                .await
                .map_err(|_| DrillError::FaultNotReached("the worker never polled the queue"))?;
            self.submit(true, 0).await;
        }
        self.wait_for_fault("the worker never reached its fault point").await
    }

    async fn wait_for_fault(&self, timeout_message: &'static str) -> Result<(), DrillError> {
        timeout(STEP_TIMEOUT, self.node_a.lifecycle.wait_until_stopped())
            .await
            .map_err(|_| DrillError::FaultNotReached(timeout_message))
    }

    async fn load_records(&self) -> Result<Vec<Option<NotificationRecord>>, DrillError> {
        let owner = Owner { tenant: TENANT.into(), environment: ENVIRONMENT.into() };
        let mut records = Vec::with_capacity(self.acknowledged_ids.len());
        for id in &self.acknowledged_ids {
            records.push(self.store.read(&owner, *id).await?);
        }
        Ok(records)
    }

    /// Waits until every delivery has ended or awaits a receipt, or, with a guard disabled, is stuck.
    async fn wait_until_idle(&self) -> Result<(), DrillError> {
        let (started_at, mut unchanged_since) = (SystemClock.monotonic(), SystemClock.monotonic());
        let mut previous_revisions = Vec::new();
        loop {
            let records = self.load_records().await?;
            let deliveries: Vec<_> = records.iter().flatten().flat_map(|record| &record.deliveries).collect();
            if deliveries.iter().all(|delivery| delivery.has_ended() || delivery.state == State::Accepted) {
                return Ok(());
            }
            let revisions: Vec<u64> = deliveries.iter().map(|delivery| delivery.rev).collect();
            let now = SystemClock.monotonic();
            if revisions != previous_revisions {
                (previous_revisions, unchanged_since) = (revisions, now);
            }
            let is_stuck =
                self.disabled_guard.is_some() && now.saturating_sub(unchanged_since) > STALL_TIMEOUT.max(LEASE * 6);
            if is_stuck || now.saturating_sub(started_at) > STEP_TIMEOUT {
                // The guarantee check reports the unfinished deliveries.
                return Ok(());
            }
            SystemClock.sleep_until(now + POLL_INTERVAL).await;
        }
    }
}
