//! What the application and the recipient do around one trigger. Each request is retried until it is acknowledged.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use belfry_domain::engagement::Engagement;
use belfry_domain::{DeliveryId, UnixMs};
use belfry_request::caller::Caller;
use belfry_request::json::parse;
use belfry_service::Services;
use belfry_workflows::waits::EventRequest;
use serde_json::json;

use super::{PAYMENT_TIMEOUT, TRIGGER_TIME, run_id};
use crate::sim::bugs::Bug;
use crate::sim::scenario::SimRun;
use crate::sim::workflows::cluster::{NodeServices, WorkflowCluster};
use crate::sim::workflows::plan::PlannedTrigger;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Outlasts the second check that follows a wake.
const QUIET_TIME: Duration = Duration::from_secs(16);

#[derive(Debug)]
pub struct EventTimes {
    /// Whether the payment of an earlier order was acknowledged before the trigger was sent.
    pub was_old_before_trigger: bool,
    /// The times of this order's payment.
    pub sent_at: UnixMs,
    pub acknowledged_at: UnixMs,
}

pub struct Script {
    run: SimRun,
    cluster: Arc<WorkflowCluster>,
    trigger: PlannedTrigger,
}

impl Script {
    /// The result is set when the script has finished.
    pub fn start(run: &SimRun, cluster: &Arc<WorkflowCluster>, trigger: &PlannedTrigger) -> Arc<OnceLock<EventTimes>> {
        let script = Self { run: run.clone_handle(), cluster: cluster.clone(), trigger: trigger.clone() };
        let times = Arc::new(OnceLock::new());
        let result = times.clone();
        cluster.start_caller(Some(Duration::ZERO), async move { times.set(script.play().await).unwrap() });
        result
    }

    async fn play(&self) -> EventTimes {
        let world = &self.run.world;
        let triggered_at = world.now().plus(TRIGGER_TIME);
        self.send_event("paid", "old").await;
        let was_old_before_trigger = world.now() < triggered_at;
        while !self.cluster.caller_log().triggers.contains_key(&self.trigger.key) {
            world.sim.sleep(POLL_INTERVAL).await;
        }
        self.send_event("paid", "old").await;
        if world.faults_enabled() && world.sim.chance(70) {
            self.first_delivery().await;
            world.sim.sleep(PAYMENT_TIMEOUT - Duration::from_millis(world.sim.random_below(300))).await;
        }
        let sent_at = world.now();
        self.send_event("paid", "new").await;
        let acknowledged_at = world.now();
        if !self.run.plan.inject_faults {
            // Nothing else then wakes the run, which would hide a lost wake of the click.
            self.send_event("ready", "ready").await;
            world.sim.sleep(QUIET_TIME).await;
        }
        world.sim.sleep(PAYMENT_TIMEOUT).await;
        self.click().await;
        self.send_event("ready", "ready").await;
        EventTimes { was_old_before_trigger, sent_at, acknowledged_at }
    }

    async fn first_delivery(&self) -> DeliveryId {
        loop {
            if let Some(record) = self.run.read_record(run_id(&self.trigger).notification_id("first")) {
                return record.deliveries[0].id;
            }
            self.run.world.sim.sleep(POLL_INTERVAL).await;
        }
    }

    async fn send_event(&self, event: &str, source: &str) {
        let mut key = format!("{}-{source}", self.trigger.key);
        if self.run.plan.bug == Some(Bug::EventNotDeduplicated) {
            key += &self.run.world.now().0.to_string();
        }
        let cancel_key = &self.trigger.body()["cancel_key"];
        let recipient = self.trigger.recipients[0];
        let body =
            json!({"event": event, "recipient": recipient, "cancel_key": cancel_key, "data": {"source": source}});
        let send = |services: NodeServices, key: String, body: String| async move {
            let caller = Caller {
                tenant: "acme".into(),
                environment: "live".into(),
                namespace: "main".into(),
                key_id: "key_1".into(),
                only: None,
            };
            let body = parse(body.as_bytes()).unwrap();
            services.main.waits.send_event(&caller, &key, &EventRequest::parse("comment", &body).unwrap()).await.ok()
        };
        self.cluster.retry_on_random_nodes(|_, services| send(services, key.clone(), body.to_string())).await;
    }

    async fn click(&self) {
        let delivery = self.first_delivery().await;
        let has_bug = self.run.plan.bug == Some(Bug::WakeOnlyAfterFact);
        let click = |_, NodeServices { services, .. }| async move {
            // These services have no workflow service to wake.
            let detached = Services::new(services.deps.clone(), &[7; 32]);
            let service = (if has_bug { &detached } else { &services }).deliveries();
            let outcome = service.record_engagement(delivery, Engagement::Clicked).await.ok()?;
            services.wake_queue.add(detached.wake_queue.take());
            Some(outcome)
        };
        self.cluster.retry_on_random_nodes(click).await;
    }
}
