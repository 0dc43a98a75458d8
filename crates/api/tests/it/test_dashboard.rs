//! Test fixture: the dashboard's backend for a test's store, and signed-in users.

use std::sync::Arc;

use async_trait::async_trait;
use belfry_admin::clients::TrustedProxies;
use belfry_admin::sso::Identity;
use belfry_admin::users::Role;
use belfry_admin::{Admin, AdminDeps, NodeServices, StoreInfo};
use belfry_core::crypto::vault::Vault;
use belfry_core::message::RenderedContent;
use belfry_core::observe::circuits::OpenCircuit;
use belfry_core::observe::counters::Tally;
use belfry_core::observe::flows::FlowStatuses;
use belfry_core::observe::misses::Miss;
use belfry_core::observe::outcome_counter::OutcomeTally;
use belfry_core::ports::StoreError;
use belfry_core::ports::renderer::MessageRenderer as _;
use belfry_core::system::SystemRng;
use belfry_domain::breaker::CircuitOpenReason;
use belfry_domain::ending::MissCause;
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Delivery, DeliveryId, ReasonCode};
use belfry_service::render::Templates;
use belfry_store_contract::harness::{AllStores, START};
use belfry_templates::TemplateCatalog;
use belfry_test_support::clock::ShiftedClock;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::{TestApp, TestAppOptions, TestRequest};

struct TestNode {
    open_circuit_count: usize,
    templates: Templates,
}

#[async_trait]
impl NodeServices for TestNode {
    fn take_tally(&self) -> Tally {
        Tally::default()
    }

    fn take_outcomes(&self, _: usize) -> OutcomeTally {
        OutcomeTally::default()
    }

    fn open_circuits(&self) -> Vec<OpenCircuit> {
        let (reason, cause) = (CircuitOpenReason::Unreachable, ReasonCode::Ok);
        (0..self.open_circuit_count)
            .map(|n| OpenCircuit { provider: format!("p{n}"), service: None, reason, cause, since: START })
            .collect()
    }

    fn flow_statuses(&self) -> FlowStatuses {
        FlowStatuses::default()
    }

    fn template_catalog(&self) -> Arc<TemplateCatalog> {
        Arc::new(TemplateCatalog::built_in().unwrap())
    }

    fn environments(&self) -> Vec<String> {
        vec!["test".into(), "live".into()]
    }

    fn is_required_class(&self, _: &str) -> bool {
        false
    }

    async fn find_misses(&self, _: &NotificationRecord, _: &[(DeliveryId, MissCause)]) -> Vec<Miss> {
        Vec::new()
    }

    async fn store_findings(&self) -> Result<Vec<String>, StoreError> {
        Ok(Vec::new())
    }

    async fn render_message(&self, delivery: &Delivery, inputs: &str) -> Result<Option<RenderedContent>, StoreError> {
        Ok(self.templates.render(delivery, inputs).await.ok().map(|rendered| rendered.message))
    }
}

/// Creates a node's dashboard backend. It trusts the test's own client as a proxy.
pub fn admin_node(
    store: Arc<dyn AllStores>,
    clock: Arc<ShiftedClock>,
    name: &str,
    open_circuit_count: usize,
) -> Arc<Admin> {
    let catalog = tokio::sync::watch::channel(Arc::new(TemplateCatalog::built_in().unwrap())).1;
    let templates = Templates::new(catalog, store.clone(), store.clone());
    Admin::new(AdminDeps {
        node: name.into(),
        roles: "worker".into(),
        store: StoreInfo { location: "memory".into(), durability: "nothing".into(), is_shared: true },
        node_services: Arc::new(TestNode { open_circuit_count, templates }),
        deliveries: store.clone(),
        support: store.clone(),
        digests: store.clone(),
        recipients: store.clone(),
        vault: Vault::new(store.clone(), clock.clone(), "", &[7; 32]),
        secret: belfry_core::crypto::secret::Secret::new(&[7; 32]),
        clock,
        rng: Arc::new(SystemRng),
        telemetry: Arc::new(belfry_core::observe::NoopTelemetry),
        due_index: store,
        sso: None,
        trusted_proxies: TrustedProxies::parse(&["127.0.0.1".into()]).unwrap(),
    })
}

/// Starts a server with the dashboard. Its clock is frozen, so that time limits expire only when the test advances it.
pub async fn dashboard_app() -> TestApp {
    TestApp::with_options(TestAppOptions { dashboard: true, frozen_clock: true, ..TestAppOptions::default() }).await
}

/// A signed-in user who has selected `acme/live`.
pub struct User<'a> {
    app: &'a TestApp,
    token: String,
    csrf_token: String,
}

impl TestApp {
    pub fn admin(&self) -> &Admin {
        self.admin.as_ref().expect("the server has a dashboard")
    }

    /// Signs in a user who is named after their role.
    pub async fn sign_in(&self, role: Role) -> User<'_> {
        self.sign_in_as(json!(role).as_str().unwrap(), role).await
    }

    pub async fn sign_in_as(&self, name: &str, role: Role) -> User<'_> {
        let identity = Identity { subject: name.into(), name: name.into(), role: Ok(role) };
        let token = self.admin().open_sso_session(&identity, role).await.unwrap().unwrap();
        let csrf_token = self.admin().find_session(&token).await.unwrap().unwrap().csrf_token;
        User { app: self, token, csrf_token }
    }

    /// Returns the audit log's latest entries as `actor|action|reason`.
    pub async fn audit_entries(&self) -> Vec<String> {
        let (lines, _) = self.admin().read_log(belfry_admin::logs::LogKind::Audit, None).await.unwrap();
        lines.iter().map(|line| format!("{}|{}|{}", line.actor, line.action, line.reason)).collect()
    }
}

impl User<'_> {
    pub fn request(&self, method: Method, path: &str) -> TestRequest<'_> {
        self.app
            .anonymous_request(method, path)
            .header("cookie", &format!("belfry_session={}", self.token))
            .header("belfry-csrf", &self.csrf_token)
            .header("belfry-owner", "acme/live")
            .header("belfry-why", "a test")
    }

    pub async fn get(&self, path: &str) -> Value {
        let response = self.request(Method::GET, path).send().await;
        assert_eq!(response.status, 200, "{}", response.text);
        response.json()
    }

    pub async fn post(&self, path: &str, body: Value) -> Value {
        let response = self.request(Method::POST, path).json(&body).send().await;
        assert!(response.status.is_success(), "{}", response.text);
        response.json()
    }

    pub async fn post_status(&self, path: &str, body: Value) -> u16 {
        self.request(Method::POST, path).json(&body).send().await.status.as_u16()
    }
}
