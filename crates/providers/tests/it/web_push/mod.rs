//! Web Push against a strict push service whose simulated browsers decrypt each message.

mod outcomes;
mod python_cross_check;
mod requests;
mod tokens;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::message::{Address, OutgoingMessage, PushSettings, RenderedContent};
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::provider::{CallContext, LeaseGate, Provider as _};
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::key::{KeyKind, derive_key};
use belfry_domain::{ChannelKind, DeliveryId, NotificationId, Outcome, ReasonCode, UnixMs};
use belfry_provider_kit::https;
use belfry_providers::web_push::config::WebPushConfig;
use belfry_providers::web_push::{WebPushProvider, vapid};
use belfry_test_support::web_push_sim::{AlpnProtocol, PushService};

/// Upper bound on every wait in a test. Never used to measure timing.
const TIMEOUT: Duration = Duration::from_secs(20);

/// 2023-11-14T22:13:20Z.
const START: UnixMs = UnixMs(1_700_000_000_000);
const HOUR: Duration = Duration::from_secs(60 * 60);

/// A wall clock and a monotonic clock that the test moves manually.
struct ManualClock(Mutex<(UnixMs, MonotonicTime)>);

#[async_trait]
impl Clock for ManualClock {
    fn now(&self) -> UnixMs {
        self.0.lock().unwrap().0
    }

    fn monotonic(&self) -> MonotonicTime {
        self.0.lock().unwrap().1
    }

    async fn sleep_until(&self, _until: MonotonicTime) {
        unreachable!("the provider never sleeps on the injected clock")
    }
}

impl ManualClock {
    fn new() -> Arc<Self> {
        Arc::new(Self(Mutex::new((START, Duration::from_secs(100)))))
    }

    /// Advances both clocks.
    fn advance(&self, duration: Duration) {
        let mut times = self.0.lock().unwrap();
        *times = (times.0.plus(duration), times.1 + duration);
    }

    /// Sets the wall clock without advancing the monotonic clock.
    fn set_wall_clock(&self, now: UnixMs) {
        self.0.lock().unwrap().0 = now;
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

/// Returns a configuration whose timeouts are too long to fire unless the test shortens them.
fn config(ca: &str) -> WebPushConfig {
    let long_timeout = ConfigDuration::from_secs(60);
    WebPushConfig {
        vapid_key_file: None,
        vapid_key: Some(vapid::generate().pem),
        subject: "mailto:push@example.com".to_owned(),
        app: None,
        ca_file: None,
        ca: Some(ca.to_owned()),
        allow_internal: true,
        connections: 1,
        streams: 50,
        timeouts: https::HttpsTimeouts { connect: long_timeout, response: long_timeout, body: long_timeout },
    }
}

/// A push service, a provider that trusts it, and the provider's clock.
struct WebPushFixture {
    service: PushService,
    provider: WebPushProvider,
    clock: Arc<ManualClock>,
}

impl WebPushFixture {
    async fn new() -> Self {
        Self::with_protocol(AlpnProtocol::Http2, |_| {}).await
    }

    async fn with_protocol(protocol: AlpnProtocol, customize: impl FnOnce(&mut WebPushConfig)) -> Self {
        let service = PushService::start(protocol, START.0).await;
        let mut config = config(&service.ca_pem);
        customize(&mut config);
        let clock = ManualClock::new();
        let provider = WebPushProvider::new(&config, clock.clone()).unwrap();
        Self { service, provider, clock }
    }

    /// Subscribes a new browser with the provider's VAPID key and returns its address.
    fn subscribe(&self) -> String {
        self.service.subscribe(self.provider.application_server_key())
    }

    async fn send(&self, message: &OutgoingMessage) -> Outcome {
        send(&self.provider, message, &call_context()).await
    }
}

/// Sends with the test timeout, and asserts that no debug output reveals the endpoint.
async fn send(provider: &WebPushProvider, message: &OutgoingMessage, call: &CallContext) -> Outcome {
    let send_result = tokio::time::timeout(TIMEOUT, provider.send(message, call)).await;
    let outcome = send_result.expect("the provider call timed out");
    let debug_output = format!("{outcome:?} {message:?} {provider:?}");
    for secret in message.address.0.split(['"', '/', ':']).filter(|part| part.len() > 15) {
        assert!(!debug_output.contains(secret), "{debug_output}");
    }
    outcome
}

/// Builds a push to `address` with the idempotency key `key`. It expires in an hour.
fn push_with_payload(key: &str, address: &str, payload: &str) -> OutgoingMessage {
    let notification = NotificationId::from_idempotency_key("default", "live", "main", key);
    let delivery = DeliveryId::new(notification, "web_push", "dev_1");
    OutgoingMessage {
        class: "receipt".into(),
        channel: ChannelKind::WebPush,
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
        date: START,
        expires_at: START.plus(HOUR),
        address: Address(address.to_owned()),
        message: RenderedContent::Push { payload: payload.to_owned(), settings: PushSettings::default() },
        collapse_key: None,
        seen_token: Some("seen.token".to_owned()),
    }
}

fn reason_code(outcome: &Outcome) -> ReasonCode {
    outcome.reason().code
}
