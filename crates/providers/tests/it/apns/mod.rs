//! APNs against a strict simulator.

mod authentication;
mod connections;
mod node;
mod requests;
mod scenarios;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use belfry_core::message::{Address, OutgoingMessage, PushSettings, RenderedContent};
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::provider::{CallContext, LeaseGate, Provider as _};
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::key::{KeyKind, derive_key};
use belfry_domain::{ChannelKind, DeliveryId, NotificationId, Outcome, ReasonCode, UnixMs};
use belfry_providers::apns::config::{ApnsConfig, ApnsEnvironment, ApnsTimeouts};
use belfry_providers::apns::{ApnsProvider, JwtCache};
use belfry_test_support::apns_sim::provider_token::SimKey;
use belfry_test_support::apns_sim::{ApnsSim, ApnsSimOptions, START_TIME_SECS};

const TOPIC: &str = "com.example.shop";
const TEAM_ID: &str = "TEAM000001";
const KEY_ID: &str = "KEY0000001";

/// A wall clock and a monotonic clock that the test moves manually.
struct ManualClock(Mutex<(UnixMs, MonotonicTime)>);

impl ManualClock {
    fn new() -> Arc<Self> {
        Arc::new(Self(Mutex::new((UnixMs(START_TIME_SECS * 1000), Duration::from_secs(1)))))
    }

    /// Advances both clocks.
    fn advance(&self, duration: Duration) {
        let mut times = self.0.lock().unwrap();
        *times = (times.0.plus(duration), times.1 + duration);
    }

    /// Shifts only the wall clock, by `delta_ms` milliseconds.
    fn shift_wall_clock(&self, delta_ms: i64) {
        self.0.lock().unwrap().0.0 += delta_ms;
    }
}

#[async_trait::async_trait]
impl Clock for ManualClock {
    fn now(&self) -> UnixMs {
        self.0.lock().unwrap().0
    }

    fn monotonic(&self) -> MonotonicTime {
        self.0.lock().unwrap().1
    }

    async fn sleep_until(&self, _until: MonotonicTime) {
        unreachable!("the provider never sleeps on the injected clock");
    }
}

/// A lease that is always valid (`true`) or always lost (`false`).
struct FixedLease(bool);

impl LeaseGate for FixedLease {
    fn allows_call(&self) -> bool {
        self.0
    }
}

fn call_context() -> CallContext {
    CallContext::new(Arc::new(FixedLease(true)))
}

fn call_with_expired_lease() -> CallContext {
    CallContext::new(Arc::new(FixedLease(false)))
}

/// Returns a device token in Apple's format: 64 hex digits.
fn device_token(index: u64) -> String {
    format!("{index:064x}")
}

fn push_to(idempotency_key: &str, token: &str) -> OutgoingMessage {
    push_with_payload(idempotency_key, token, r#"{"aps":{"alert":{"title":"Order 42","body":"It is on its way."}}}"#)
}

fn push_with_payload(idempotency_key: &str, token: &str, payload: &str) -> OutgoingMessage {
    let notification = NotificationId::from_idempotency_key("default", "live", "main", idempotency_key);
    let delivery = DeliveryId::new(notification, "apns", token);
    OutgoingMessage {
        class: "receipt".into(),
        channel: ChannelKind::Apns,
        tenant: "default".to_owned(),
        environment: "live".to_owned(),
        notification,
        delivery,
        send: 1,
        send_key: delivery.send_key(1),
        sealed_origin: None,
        is_required: false,
        omits_utf8_addresses: true,
        signing_keys: Vec::new(),
        message_key: derive_key(KeyKind::Message, &[notification.0.as_bytes(), &1_u32.to_be_bytes()]),
        date: UnixMs(START_TIME_SECS * 1000),
        expires_at: UnixMs(START_TIME_SECS * 1000 + 3_600_001),
        address: Address(token.to_owned()),
        message: RenderedContent::Push { payload: payload.to_owned(), settings: PushSettings::default() },
        collapse_key: None,
        seen_token: Some("seen-1".to_owned()),
    }
}

/// An APNs simulator, and everything needed to build a provider that talks to it.
struct ApnsFixture {
    sim: ApnsSim,
    key: SimKey,
    clock: Arc<ManualClock>,
    jwt_cache: JwtCache,
}

impl ApnsFixture {
    async fn new() -> Self {
        Self::with_options(|options| options).await
    }

    async fn with_options(customize: impl FnOnce(ApnsSimOptions) -> ApnsSimOptions) -> Self {
        let key = SimKey::new(TEAM_ID, KEY_ID);
        let options = customize(ApnsSimOptions::new(std::slice::from_ref(&key), &[TOPIC]));
        Self { sim: ApnsSim::start(options).await, key, clock: ManualClock::new(), jwt_cache: JwtCache::new() }
    }

    /// Returns a configuration whose timeouts are too long to fire unless the test shortens them.
    fn config(&self) -> ApnsConfig {
        let long_timeout = ConfigDuration::from_secs(60);
        ApnsConfig {
            topic: TOPIC.to_owned(),
            environment: ApnsEnvironment::Production,
            url: Some(self.sim.url()),
            team_id: Some(self.key.team_id.clone()),
            key_id: Some(self.key.id.clone()),
            key_file: None,
            key: Some(self.key.pem.clone().into()),
            certificate_file: None,
            certificate: None,
            ca_file: None,
            ca: Some(self.sim.tls().ca_pem.clone()),
            connections: 2,
            streams: 100,
            timeouts: ApnsTimeouts { connect: long_timeout, response: long_timeout, body: long_timeout },
            keepalive: long_timeout,
            keepalive_timeout: long_timeout,
            idle: ConfigDuration::from_secs(600),
        }
    }

    fn provider(&self) -> ApnsProvider {
        self.provider_with(&self.config())
    }

    fn provider_with(&self, config: &ApnsConfig) -> ApnsProvider {
        ApnsProvider::new(config, &self.jwt_cache, self.clock.clone()).unwrap()
    }

    /// Advances the provider's clock and the simulator's.
    fn advance_clocks(&self, duration: Duration) {
        self.clock.advance(duration);
        self.sim.advance_clock(duration);
    }
}

async fn send(provider: &ApnsProvider, message: &OutgoingMessage) -> Outcome {
    provider.send(message, &call_context()).await
}

fn is_accepted(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Accepted { .. })
}

fn reason_code(outcome: &Outcome) -> ReasonCode {
    outcome.reason().code
}
