//! What a node accepts while older nodes share its store.

use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::observe::NoopTelemetry;
use belfry_core::ports::StoreError;
use belfry_core::ports::rollout::{RolloutMonitor, RolloutStatus};
use belfry_core::store_format::{FormatBlocker, FormatGate, StoreFormat};

use crate::test_app::TestApp;

pub struct OngoingRollout;

#[async_trait]
impl RolloutMonitor for OngoingRollout {
    fn oldest_node_format(&self) -> StoreFormat {
        StoreFormat::V0_2
    }

    async fn rollout_status(&self) -> Result<RolloutStatus, StoreError> {
        Ok(RolloutStatus { is_in_progress: true, ..RolloutStatus::default() })
    }
}

#[tokio::test]
async fn only_a_write_raises_the_format_and_not_beside_an_older_node() {
    let app = TestApp::new().await;
    let monitor: Arc<dyn RolloutMonitor> = Arc::new(OngoingRollout);
    let beside_older_node = FormatGate::new(app.store.clone(), false, Arc::new(NoopTelemetry));
    beside_older_node.rollout().attach(Arc::downgrade(&monitor));
    assert_eq!(beside_older_node.raise(StoreFormat::CURRENT).await, Ok(Err(FormatBlocker::OlderNode)));

    let alone = FormatGate::new(app.store.clone(), false, Arc::new(NoopTelemetry));
    assert_eq!(alone.allows(StoreFormat::CURRENT).await, Ok(false));
    assert_eq!(alone.raise(StoreFormat::CURRENT).await, Ok(Ok(())));
    assert_eq!(beside_older_node.allows(StoreFormat::CURRENT).await, Ok(true));
}
