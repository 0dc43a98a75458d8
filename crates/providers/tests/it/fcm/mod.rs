//! FCM against a strict simulator.

mod firebase_admin;
mod responses;
mod scenarios;
mod schema;
mod tokens;

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::message::{Address, OutgoingMessage, PushSettings, RenderedContent};
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::provider::{CallContext, LeaseGate, Provider as _};
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::key::{KeyKind, derive_key};
use belfry_domain::{ChannelKind, DeliveryId, NotificationId, Outcome, ReasonCode, UnixMs};
use belfry_providers::fcm::FcmProvider;
use belfry_providers::fcm::config::{FcmConfig, FcmTimeouts};
use belfry_test_support::fcm_sim::{FcmSim, START_TIME_SECS, TIMEOUT};

/// A clock that moves only when stepped. The wall clock and the monotonic clock are stepped separately.
pub struct SteppedClock {
    now_ms: AtomicI64,
    monotonic_ms: AtomicU64,
}

impl SteppedClock {
    pub fn new() -> Self {
        Self { now_ms: AtomicI64::new(START_TIME_SECS * 1000), monotonic_ms: AtomicU64::new(5_000) }
    }

    pub fn step_wall_clock(&self, seconds: i64) {
        self.now_ms.fetch_add(seconds * 1000, Ordering::SeqCst);
    }

    pub fn step_monotonic_clock(&self, duration: Duration) {
        self.monotonic_ms.fetch_add(u64::try_from(duration.as_millis()).unwrap(), Ordering::SeqCst);
    }
}

#[async_trait]
impl Clock for SteppedClock {
    fn now(&self) -> UnixMs {
        UnixMs(self.now_ms.load(Ordering::SeqCst))
    }

    fn monotonic(&self) -> MonotonicTime {
        Duration::from_millis(self.monotonic_ms.load(Ordering::SeqCst))
    }

    async fn sleep_until(&self, until: MonotonicTime) {
        unreachable!("the provider never sleeps on the injected clock: {until:?}");
    }
}

/// An FCM simulator with one registered device, and a provider connected to it.
pub struct FcmFixture {
    pub sim: FcmSim,
    pub clock: Arc<SteppedClock>,
    pub provider: FcmProvider,
}

pub const DEVICE_TOKEN: &str = "cIj4:APA91bPhone";

impl FcmFixture {
    pub async fn new() -> Self {
        Self::with_sim(FcmSim::start().await, |_| {})
    }

    pub fn with_sim(sim: FcmSim, customize: impl FnOnce(&mut FcmConfig)) -> Self {
        sim.register_device(DEVICE_TOKEN);
        let clock = Arc::new(SteppedClock::new());
        let mut config = config(&sim);
        customize(&mut config);
        let provider = FcmProvider::new(&config, clock.clone()).unwrap();
        Self { sim, clock, provider }
    }

    /// Advances the provider's clocks and the simulator's.
    pub fn advance_clocks(&self, duration: Duration) {
        self.clock.step_wall_clock(i64::try_from(duration.as_secs()).unwrap());
        self.clock.step_monotonic_clock(duration);
        self.sim.advance_clock(duration);
    }

    pub async fn send(&self, message: &OutgoingMessage) -> Outcome {
        with_timeout(self.provider.send(message, &call_context())).await
    }

    /// Sends a push to [`DEVICE_TOKEN`].
    pub async fn send_push(&self, idempotency_key: &str) -> Outcome {
        self.send(&push_to(DEVICE_TOKEN, idempotency_key)).await
    }
}

pub async fn with_timeout<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(TIMEOUT, future).await.expect("the provider call timed out")
}

/// Returns a configuration whose timeouts are too long to fire unless the test shortens them.
pub fn config(sim: &FcmSim) -> FcmConfig {
    let long_timeout = ConfigDuration::from_secs(60);
    FcmConfig {
        service_account_file: None,
        service_account: Some(sim.key_file().into()),
        project: None,
        app: None,
        url: sim.url(),
        ca_file: None,
        ca: Some(sim.ca_pem.clone()),
        connections: 2,
        streams: 100,
        timeouts: FcmTimeouts { connect: long_timeout, response: long_timeout, body: long_timeout },
    }
}

/// Shortens the timeouts for tests that get no response. They remain long enough for real responses on a busy machine.
pub fn shorten_timeouts(config: &mut FcmConfig) {
    let short_timeout = ConfigDuration::from_secs(3);
    config.timeouts = FcmTimeouts { response: short_timeout, body: short_timeout, ..config.timeouts.clone() };
}

pub fn push_with_payload(token: &str, idempotency_key: &str, payload: &str) -> OutgoingMessage {
    let notification = NotificationId::from_idempotency_key("default", "live", "main", idempotency_key);
    let delivery = DeliveryId::new(notification, "fcm", token);
    OutgoingMessage {
        class: "receipt".into(),
        channel: ChannelKind::Fcm,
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
        message_key: derive_key(KeyKind::Message, &[notification.0.as_bytes()]),
        date: UnixMs(START_TIME_SECS * 1000),
        expires_at: UnixMs(START_TIME_SECS * 1000).plus(Duration::from_secs(3600)),
        address: Address(token.to_owned()),
        message: RenderedContent::Push { payload: payload.to_owned(), settings: PushSettings::default() },
        collapse_key: None,
        seen_token: Some("s33n".to_owned()),
    }
}

/// Builds a push whose idempotency key and title are both `key`.
pub fn push_to(token: &str, key: &str) -> OutgoingMessage {
    push_with_payload(token, key, &format!(r#"{{"notification":{{"title":"{key}"}},"data":{{"order":"42"}}}}"#))
}

/// A lease that expires after a given number of checks.
struct CountdownLease(AtomicU64);

impl LeaseGate for CountdownLease {
    fn allows_call(&self) -> bool {
        self.0.try_update(Ordering::SeqCst, Ordering::SeqCst, |remaining| remaining.checked_sub(1)).is_ok()
    }
}

pub fn call_with_lease_expiring_after(check_count: u64) -> CallContext {
    CallContext::new(Arc::new(CountdownLease(AtomicU64::new(check_count))))
}

pub fn call_context() -> CallContext {
    call_with_lease_expiring_after(u64::MAX)
}

pub fn reason_code(outcome: &Outcome) -> ReasonCode {
    outcome.reason().code
}
