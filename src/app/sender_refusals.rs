//! Forwards sender refusals (a provider rejecting a sender) from the store to this node's engine. They go through the
//! store because the provider's callback can arrive at any node.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Vault;
use belfry_core::policy::sender_refusals::SenderRefusals;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::due::Work;
use belfry_core::worker::WorkerContext;
use belfry_engine::Engine;

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Polls the stored refusals and passes new ones to the engine. Runs only on workers, because a node that makes no
/// provider calls could never close the circuit breakers again.
pub(super) async fn poll_sender_refusals(
    vault: Arc<Vault>,
    engine: Engine,
    clock: Arc<dyn Clock>,
    context: WorkerContext,
) {
    let mut previous_refusals = SenderRefusals::default();
    let mut wake = context.wake_on(Work::Document(SenderRefusals::document_key()));
    loop {
        context.sleep(POLL_INTERVAL).await;
        engine.close_idle_refusal_circuits();
        if !wake.should_poll() {
            continue;
        }
        // Errors are ignored because the engine already reports an unavailable store.
        if let Ok(current_refusals) = SenderRefusals::load(&vault).await {
            current_refusals
                .added_since(&previous_refusals, clock.now())
                .for_each(|refusal| engine.record_sender_refusal(refusal));
            previous_refusals = current_refusals;
        } else {
            wake.poll_again();
        }
    }
}
