//! Interleavings that random faults do not reach. Each test scripts a node's renderer and providers.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::message::{Address, OutgoingMessage, RenderedContent};
use belfry_core::policy::{ConfiguredProvider, Route};
use belfry_core::ports::endpoints::EndpointStore as _;
use belfry_core::ports::provider::{CallContext, Provider};
use belfry_core::ports::renderer::{MessageRenderError, MessageRenderer, RenderedMessage};
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{ChannelKind, Delivery, NotificationId, Outcome, Reason, ReasonCode, State};
use belfry_engine::EngineDeps;
use belfry_test_support::fetch::register_host;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use tokio::sync::{Mutex, watch};

use super::accept_path::Intent;
use super::executor::WORLD;
use super::random_plan;
use super::scenario::{RunPlan, SimRun, owner};
use super::world::LEASE_DURATION;

#[derive(Default)]
struct CountingProvider {
    is_capable: bool,
    promises_receipts: bool,
    is_down: AtomicBool,
    call_count: AtomicU32,
}

#[async_trait]
impl Provider for CountingProvider {
    fn duplicate_protection(&self) -> DuplicateProtection {
        DuplicateProtection::None
    }

    fn sends_receipts(&self) -> bool {
        self.promises_receipts
    }

    fn unsupported_content(&self, _: &RenderedContent, _: &Address) -> Option<String> {
        (!self.is_capable).then(String::new)
    }

    async fn send(&self, _: &OutgoingMessage, _: &CallContext) -> Outcome {
        self.call_count.fetch_add(1, SeqCst);
        if self.is_down.load(SeqCst) {
            return Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::Unreachable) };
        }
        Outcome::Accepted { provider_ref: None, reason: Reason::new(ReasonCode::Ok) }
    }
}

fn provider(is_capable: bool) -> Arc<CountingProvider> {
    Arc::new(CountingProvider { is_capable, ..CountingProvider::default() })
}

type Hook = BoxFuture<'static, Result<(), MessageRenderError>>;

struct HookedRenderer {
    hook: Mutex<Option<Hook>>,
    inner: Arc<dyn MessageRenderer>,
}

#[async_trait]
impl MessageRenderer for HookedRenderer {
    async fn render(&self, delivery: &Delivery, inputs: &str) -> Result<RenderedMessage, MessageRenderError> {
        let hook = self.hook.lock().await.take();
        if let Some(hook) = hook {
            hook.await?;
        }
        self.inner.render(delivery, inputs).await
    }
}

fn before_first_render(deps: &mut EngineDeps, hook: Hook) {
    deps.renderer = Arc::new(HookedRenderer { hook: Mutex::new(Some(hook)), inner: deps.renderer.clone() });
}

fn simulate<F: Future<Output = ()> + Send + 'static>(script: impl FnOnce(SimRun) -> F) {
    let run = SimRun::new(RunPlan { inject_faults: false, crash_polls: [].into(), ..random_plan(0, None) });
    let (script, mut result) = script(run.clone_handle()).remote_handle();
    let sim = &run.world.sim;
    sim.spawn(WORLD, Box::pin(script));
    assert!(sim.run(sim.now() + Duration::from_secs(600), || (&mut result).now_or_never().is_some()));
}

/// Accepts `count` messages for the first provider of `route`, and then runs node 1 for ten seconds.
async fn send(
    run: &SimRun,
    channel: ChannelKind,
    route: &[Arc<CountingProvider>],
    count: u32,
    customize: impl FnOnce(&mut EngineDeps),
) -> Vec<NotificationId> {
    let mut path = run.node_accept_path(1);
    let policy = Arc::make_mut(&mut path.policy);
    for (index, adapter) in route.iter().enumerate() {
        let provider = ConfiguredProvider { adapter: adapter.clone(), concurrency: 1, pace: None };
        policy.providers.insert(index.to_string(), provider);
        policy.routes.entry(channel).or_default().push(Route::unrestricted(index.to_string()));
    }
    let mut ids = Vec::new();
    for key in 0..count {
        let intent = Intent { key: key.to_string(), class: "receipt", channel, ..run.plan.intents[0].clone() };
        ids.push(path.submit(&intent).await.unwrap());
    }
    run.start_node_with(1, |deps| {
        deps.policy = watch::channel(path.policy).1;
        customize(deps);
    });
    run.world.sim.sleep(Duration::from_secs(10)).await;
    ids
}

#[test]
fn a_cached_endpoint_is_not_called_once_another_node_has_deleted_it() {
    // The case that skips the wait proves that the sender's cache is in use.
    for (waits, call_count) in [(true, 0), (false, 1)] {
        simulate(|run| async move {
            register_host(&run.node_accept_path(2).vault, &owner(), "shop").await;
            let [sender, deleter] = [1, 2].map(|node| run.node_accept_path(node).services().webhook_endpoints());
            let endpoints = Arc::new(sender.clone());
            let delete: Hook = Box::pin(async move {
                let owner = owner();
                assert!(sender.get_cached_endpoint(&owner, "shop").await.unwrap().is_some());
                if waits {
                    deleter.remove(&owner, "shop").await.unwrap();
                } else {
                    assert_eq!(deleter.remove(&owner, "shop").now_or_never(), None);
                }
                assert!(sender.get_endpoint(&owner, "shop").await.unwrap().is_none());
                Ok(())
            });
            let route = [provider(true)];
            let customize = |deps: &mut EngineDeps| {
                deps.endpoints = Some(endpoints);
                before_first_render(deps, delete);
            };
            let ids = send(&run, ChannelKind::Webhook, &route, 1, customize).await;
            assert_eq!(route[0].call_count.load(SeqCst), call_count);
            assert!(run.read_record(ids[0]).unwrap().deliveries[0].has_ended());
        });
    }
}

#[test]
fn messages_wait_behind_the_open_circuit_of_their_only_capable_provider() {
    simulate(|run| async move {
        let route = [provider(true), provider(false)];
        route[0].is_down.store(true, SeqCst);
        let ids = send(&run, ChannelKind::WhatsApp, &route, 10, |_| {}).await;
        // Without the breaker, each message would have had at least five calls.
        let call_count = route[0].call_count.load(SeqCst);
        assert!((5..20).contains(&call_count), "{call_count}");
        route[0].is_down.store(false, SeqCst);
        run.world.sim.sleep(Duration::from_secs(60)).await;
        assert!(ids.iter().all(|id| run.read_record(*id).unwrap().deliveries[0].state == State::Accepted));
        assert_eq!(route[1].call_count.load(SeqCst), 0);
    });
}

#[test]
fn a_message_moves_to_a_capable_provider_even_if_its_first_render_fails() {
    simulate(|run| async move {
        let route = [provider(false), provider(true)];
        let fail: Hook = Box::pin(async { Err(MessageRenderError::Busy { retry_after: Duration::ZERO }) });
        send(&run, ChannelKind::WhatsApp, &route, 1, |deps| before_first_render(deps, fail)).await;
        assert_eq!(route.map(|provider| provider.call_count.load(SeqCst)), [0, 1]);
    });
}

#[test]
fn a_backlog_of_missing_receipts_ends_in_one_sweep() {
    simulate(|run| async move {
        let silent = CountingProvider { is_capable: true, promises_receipts: true, ..CountingProvider::default() };
        let ids = send(&run, ChannelKind::WhatsApp, &[Arc::new(silent)], 600, |_| {}).await;
        let deliveries = || ids.iter().map(|id| run.read_record(*id).unwrap().deliveries.remove(0));
        let last_deadline = deliveries().map(|delivery| delivery.receipt_until.unwrap()).max().unwrap();
        run.world.sim.sleep(Duration::from_secs(60)).await;
        let last_end = deliveries().map(|delivery| delivery.ended_at.unwrap()).max().unwrap();
        // A node sweeps four times in a lease.
        assert!(last_end.since(last_deadline) < LEASE_DURATION / 2, "{:?}", last_end.since(last_deadline));
    });
}
