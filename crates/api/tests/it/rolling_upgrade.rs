//! What a node accepts while older nodes share its store.

use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::observe::NoopTelemetry;
use belfry_core::ports::StoreError;
use belfry_core::ports::rollout::{RolloutMonitor, RolloutStatus};
use belfry_core::store_format::{FormatBlocker, FormatGate, StoreFormat};
use reqwest::Method;
use serde_json::{Value, json};

use crate::json_variants::stored_inputs;
use crate::test_app::{TestApp, TestAppOptions};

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
async fn messages_keep_the_first_rendering_rules_until_the_older_nodes_are_gone() {
    let app = TestApp::new().await;
    let request = json!({"class": "receipt", "to": {"email": "zoe@example.com"}, "template": "welcome", "data": {"sender": "Acme", "name": "Zoe"}});
    let monitor: Arc<dyn RolloutMonitor> = Arc::new(OngoingRollout);
    app.services.platform.format.rollout().attach(Arc::downgrade(&monitor));
    assert_eq!(
        stored_inputs(&app, &app.send("during", &request).await).await["source"]["template"]["rules"],
        Value::Null
    );
    drop(monitor);
    assert_eq!(stored_inputs(&app, &app.send("after", &request).await).await["source"]["template"]["rules"], "v5");
}

#[tokio::test]
async fn only_a_write_raises_the_format_and_not_beside_an_older_node() {
    let app = TestApp::new().await;
    let monitor: Arc<dyn RolloutMonitor> = Arc::new(OngoingRollout);
    let beside_older_node = FormatGate::new(app.store.clone(), false, Arc::new(NoopTelemetry));
    beside_older_node.rollout().attach(Arc::downgrade(&monitor));
    assert_eq!(beside_older_node.raise(StoreFormat::V0_3).await, Ok(Err(FormatBlocker::OlderNode)));

    let alone = FormatGate::new(app.store.clone(), false, Arc::new(NoopTelemetry));
    assert_eq!(alone.is_blocked(StoreFormat::V0_3).await, Ok(false));
    assert_eq!(alone.allows(StoreFormat::V0_3).await, Ok(false));
    assert_eq!(alone.raise(StoreFormat::V0_3).await, Ok(Ok(())));
    assert_eq!(beside_older_node.allows(StoreFormat::V0_3).await, Ok(true));
}

#[tokio::test]
async fn a_code_with_a_binding_is_refused_while_version_0_6_must_be_able_to_read_the_store() {
    let app = TestApp::with_options(TestAppOptions { keep_rollback: true, ..TestAppOptions::default() }).await;
    StoreFormat::V0_5.write(&*app.store).await.unwrap();
    let request_code = async |key: &str, binding: Option<&str>| {
        let body =
            json!({"recipient": "ann", "purpose": "pay", "to": {"email": "ann@example.com"}, "binding": binding});
        app.request(Method::POST, "/v1/codes").idempotency_key(key).json(&body).send().await
    };
    let refused = request_code("bound", Some("5 EUR")).await;
    assert!(refused.status == 409 && refused.text.contains("`binding` cannot be used yet"), "{}", refused.text);
    assert_eq!(request_code("unbound", None).await.status, 202);
    StoreFormat::V0_7.write(&*app.store).await.unwrap();
    assert_eq!(request_code("bound", Some("5 EUR")).await.status, 202);
}
