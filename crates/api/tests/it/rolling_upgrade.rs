//! What a node accepts while older nodes share its store.

use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::rollout::{RolloutMonitor, RolloutStatus};
use serde_json::{Value, json};

use crate::json_variants::stored_inputs;
use crate::test_app::TestApp;

pub struct OngoingRollout;

#[async_trait]
impl RolloutMonitor for OngoingRollout {
    fn has_older_nodes(&self) -> bool {
        true
    }

    async fn rollout_status(&self) -> Result<RolloutStatus, StoreError> {
        Ok(RolloutStatus { is_in_progress: true, ..RolloutStatus::default() })
    }
}

#[tokio::test]
async fn messages_keep_the_first_rendering_rules_until_the_older_nodes_are_gone() {
    let app = TestApp::new().await;
    let request = json!({"class": "receipt", "to": {"email": "zoe@example.com"}, "template": "welcome", "data": {"sender": "Acme", "name": "Zoe"}});
    let monitor: Arc<dyn RolloutMonitor> = Arc::new(OngoingRollout);
    app.intake.attach_rollout_monitor(Arc::downgrade(&monitor));
    assert_eq!(
        stored_inputs(&app, &app.send("during", &request).await).await["source"]["template"]["rules"],
        Value::Null
    );
    drop(monitor);
    assert_eq!(stored_inputs(&app, &app.send("after", &request).await).await["source"]["template"]["rules"], "v2");
}
