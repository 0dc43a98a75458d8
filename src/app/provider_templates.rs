//! Keeps the providers' cached templates fresh, on every node.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::{ProviderEvent, TelemetryEvent};
use belfry_core::platform::Platform;
use belfry_core::worker::WorkerContext;
use futures::future::join_all;

/// Short, because a reload builds providers with empty caches.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn refresh(platform: Arc<Platform>, context: WorkerContext) {
    loop {
        let policy = (platform.policy)();
        let refreshes: Vec<_> =
            policy.providers.values().map(|provider| provider.adapter.refresh_templates()).collect();
        let results = context.idle(join_all(refreshes)).await;
        for (provider, result) in policy.providers.keys().zip(results) {
            if let Err(reason) = result {
                let event = ProviderEvent::TemplateRefreshFailed { reason };
                platform.telemetry.record(&TelemetryEvent::Provider { provider: provider.clone(), event });
            }
        }
        drop(policy);
        context.sleep(POLL_INTERVAL).await;
    }
}
