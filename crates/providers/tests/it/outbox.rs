//! Tests of the outbox provider against mock dependencies: stored messages, outcomes and receipts.

use std::os::unix::process::ExitStatusExt;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::message::{Address, OutgoingMessage, RenderedContent};
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::outbox::{OutboxMessage, OutboxStore, SeqRange};
use belfry_core::ports::provider::{CallContext, LeaseGate, Provider, Receipt};
use belfry_core::simulated_failures::SimulatedFailure;
use belfry_domain::outcome::OutcomeKind;
use belfry_domain::timeline::ReceiptKind;
use belfry_domain::{ChannelKind, DeliveryId, KeyKind, NotificationId, Outcome, ReasonCode, UnixMs, derive_key};
use belfry_providers::outbox::{MAGIC_PHONES, OutboxProvider, SimulatedOutcome, TEMPORARY_FAILURE_COUNT};
use tokio::sync::{mpsc, watch};

/// In-memory outbox store that follows the trait's contract and can be made unavailable.
#[derive(Default)]
struct MemoryOutboxStore {
    messages: Mutex<Vec<OutboxMessage>>,
    unavailable: AtomicBool,
    print_on_store: bool,
}

impl MemoryOutboxStore {
    fn check_available(&self) -> Result<(), StoreError> {
        if self.unavailable.load(Ordering::SeqCst) { Err(StoreError::Unavailable("away".into())) } else { Ok(()) }
    }
}

fn matches_filter(message: &OutboxMessage, owner: &Owner, to: Option<&str>) -> bool {
    message.tenant == owner.tenant
        && message.environment == owner.environment
        && to.is_none_or(|to| to.eq_ignore_ascii_case(&message.to))
}

#[async_trait]
impl OutboxStore for MemoryOutboxStore {
    async fn add(&self, message: OutboxMessage, max_messages: u32) -> Result<u64, StoreError> {
        self.check_available()?;
        let mut messages = self.messages.lock().unwrap();
        let seq = messages.last().map_or(1, |last| last.seq + 1);
        messages.push(OutboxMessage { seq, ..message });
        if messages.len() > max_messages as usize {
            messages.remove(0);
        }
        if self.print_on_store {
            println!("kept {seq}");
        }
        Ok(seq)
    }

    async fn list_range(
        &self,
        owner: &Owner,
        to: Option<&str>,
        SeqRange { after, before }: SeqRange,
        limit: u16,
    ) -> Result<Vec<OutboxMessage>, StoreError> {
        self.check_available()?;
        let messages = self.messages.lock().unwrap();
        let matching_messages = messages
            .iter()
            .rev()
            .filter(|message| matches_filter(message, owner, to) && after.is_none_or(|seq| message.seq > seq))
            .filter(|message| before.is_none_or(|seq| message.seq < seq));
        Ok(matching_messages.take(limit.into()).cloned().collect())
    }

    async fn clear(&self, owner: &Owner, to: Option<&str>) -> Result<u64, StoreError> {
        self.check_available()?;
        let mut messages = self.messages.lock().unwrap();
        let count_before = messages.len();
        messages.retain(|message| !matches_filter(message, owner, to));
        Ok((count_before - messages.len()) as u64)
    }
}

/// A clock that the test advances manually.
struct ManualClock(watch::Sender<MonotonicTime>);

#[async_trait]
impl Clock for ManualClock {
    fn now(&self) -> UnixMs {
        UnixMs(1_000)
    }
    fn monotonic(&self) -> MonotonicTime {
        *self.0.borrow()
    }
    async fn sleep_until(&self, until: MonotonicTime) {
        self.0.subscribe().wait_for(|now| *now >= until).await.unwrap();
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

struct OutboxFixture {
    store: Arc<MemoryOutboxStore>,
    clock: Arc<ManualClock>,
    provider: Arc<OutboxProvider>,
    receipts: mpsc::Receiver<Receipt>,
}

fn setup() -> OutboxFixture {
    let store = Arc::new(MemoryOutboxStore::default());
    let clock = Arc::new(ManualClock(watch::channel(Duration::from_secs(100)).0));
    let (receipt_tx, receipts) = mpsc::channel(2);
    let provider = OutboxProvider::new(store.clone(), clock.clone(), receipt_tx, 50);
    OutboxFixture { store, clock, provider, receipts }
}

impl OutboxFixture {
    async fn send(&self, message: &OutgoingMessage) -> Outcome {
        self.provider.send(message, &call_context()).await
    }
    fn stored_messages(&self) -> Vec<OutboxMessage> {
        self.store.messages.lock().unwrap().clone()
    }
}

fn outgoing_message(intent_key: &str, address: &str) -> OutgoingMessage {
    let notification = NotificationId(derive_key(KeyKind::Http, &[intent_key.as_bytes()]));
    let delivery = DeliveryId(derive_key(KeyKind::Delivery, &[intent_key.as_bytes()]));
    OutgoingMessage {
        class: "receipt".into(),
        channel: ChannelKind::Email,
        tenant: "t".to_owned(),
        environment: "test".to_owned(),
        notification,
        delivery,
        send: 1,
        send_key: delivery.send_key(1),
        sealed_origin: None,
        is_required: false,
        omits_utf8_addresses: true,
        signing_keys: Vec::new(),
        message_key: notification.message_key_v1(1),
        date: UnixMs(1),
        expires_at: UnixMs(i64::MAX),
        address: Address(address.to_owned()),
        message: RenderedContent::Sms { text: "hello".to_owned(), from: None },
        collapse_key: None,
        seen_token: None,
    }
}

#[tokio::test]
async fn a_message_is_stored_in_full_and_accepted() {
    let mut fixture = setup();
    let message = outgoing_message("one", "ann@example.com");
    let outcome = fixture.send(&message).await;
    assert!(
        matches!(outcome, Outcome::Accepted { provider_ref: Some(provider_ref), .. } if provider_ref == "outbox-1")
    );
    let [stored_message] = &fixture.stored_messages()[..] else { panic!() };
    assert_eq!(
        (stored_message.seq, stored_message.at, stored_message.to.as_str()),
        (1, UnixMs(1_000), "ann@example.com")
    );
    assert_eq!(
        (stored_message.notification, stored_message.delivery, stored_message.send_key.as_str()),
        (message.notification, message.delivery, &*message.send_key.to_string())
    );
    assert!(stored_message.message == message.message);
    assert!(fixture.receipts.try_recv().is_err());
}

#[tokio::test]
async fn receipts_are_emitted_when_the_address_requests_them() {
    let mut fixture = setup();
    for (intent, address, kind) in [
        ("d", "ann+sim-delivered@example.com", ReceiptKind::Delivered),
        ("b", "ann+sim-bounced@example.com", ReceiptKind::Bounced),
        ("p", "+12025550102", ReceiptKind::Bounced),
        ("t", "sim-delivered-token", ReceiptKind::Delivered),
    ] {
        let message = outgoing_message(intent, address);
        assert_eq!(fixture.send(&message).await.kind(), OutcomeKind::Accepted);
        assert_eq!(fixture.receipts.try_recv().unwrap(), Receipt { delivery: message.delivery, kind });
    }
    assert_eq!((fixture.stored_messages().len(), MAGIC_PHONES.len()), (4, SimulatedOutcome::BY_NAME.len()));
    // Receipts arrive immediately or never, so no delivery stays open to wait for one.
    assert!(!fixture.provider.sends_receipts());
}

#[tokio::test]
async fn a_full_receipt_queue_blocks_the_call_before_anything_is_stored() {
    let mut fixture = setup();
    for intent in ["1", "2"] {
        fixture.send(&outgoing_message(intent, "sim-delivered")).await;
    }
    let third_message = outgoing_message("3", "sim-delivered");
    let call = call_context();
    let mut blocked_send = Box::pin(fixture.provider.send(&third_message, &call));
    assert!(futures::poll!(&mut blocked_send).is_pending());
    assert_eq!((fixture.stored_messages().len(), call.is_committed()), (2, false));
    fixture.receipts.recv().await.unwrap();
    assert_eq!(blocked_send.await.kind(), OutcomeKind::Accepted);
    assert_eq!(fixture.stored_messages().len(), 3);
    fixture.receipts.close();
    assert_eq!(fixture.send(&outgoing_message("4", "sim-delivered")).await.kind(), OutcomeKind::Accepted);
}

#[tokio::test]
async fn temporary_failures_are_counted_per_send() {
    let fixture = setup();
    for intent in ["a", "b"] {
        let message = outgoing_message(intent, "ann+sim-temporary@example.com");
        for _ in 0..TEMPORARY_FAILURE_COUNT {
            let outcome = fixture.send(&message).await;
            assert_eq!((outcome.kind(), outcome.reason().code), (OutcomeKind::NotAccepted, ReasonCode::TryLater));
        }
        assert_eq!(fixture.send(&message).await.kind(), OutcomeKind::Accepted);
        assert_eq!(fixture.send(&message).await.kind(), OutcomeKind::Accepted);
    }
    assert_eq!(fixture.stored_messages().len(), 4);
}

#[tokio::test]
async fn a_permanent_failure_and_a_misspelled_keyword_are_refused() {
    let fixture = setup();
    for (address, kind, expected_text) in [
        ("ann+sim-permanent@example.com", OutcomeKind::Refused, "sim-permanent"),
        ("+12025550104", OutcomeKind::Refused, "sim-permanent"),
        ("ann+sim-gone@example.com", OutcomeKind::RecipientGone, "sim-gone"),
        ("+12025550107", OutcomeKind::RecipientGone, "sim-gone"),
        ("ann+sim-permanant@example.com", OutcomeKind::Refused, "expected one of sim-delivered, sim-bounced, "),
    ] {
        let outcome = fixture.send(&outgoing_message("p", address)).await;
        assert_eq!(outcome.kind(), kind, "{address}");
        let reason_text = outcome.reason().detail.clone().unwrap();
        assert!(reason_text.contains(expected_text) && reason_text.chars().count() <= 200, "{reason_text}");
        assert!(!reason_text.contains("ann+") && !reason_text.contains("permanant"), "{reason_text}");
    }
    assert!(fixture.stored_messages().is_empty());
}

#[tokio::test]
async fn a_slow_message_is_stored_immediately_and_its_response_is_delayed() {
    let fixture = setup();
    let message = outgoing_message("s", "ann+sim-slow@example.com");
    let call = call_context();
    let mut slow_send = Box::pin(fixture.provider.send(&message, &call));
    assert!(futures::poll!(&mut slow_send).is_pending());
    assert_eq!((fixture.stored_messages().len(), call.is_committed()), (1, true));
    fixture.clock.0.send_replace(Duration::from_millis(104_999));
    assert!(futures::poll!(&mut slow_send).is_pending());
    fixture.clock.0.send_replace(Duration::from_secs(105));
    assert_eq!(slow_send.await.kind(), OutcomeKind::Accepted);
}

#[tokio::test]
async fn a_response_is_lost_once_per_send_even_across_a_restart() {
    let fixture = setup();
    let message = outgoing_message("u", "ann+sim-unknown@example.com");
    let first_outcome = fixture.send(&message).await;
    assert_eq!((first_outcome.kind(), first_outcome.reason().code), (OutcomeKind::Unknown, ReasonCode::TimedOutAfter));
    let restarted_provider = OutboxProvider::new(fixture.store.clone(), fixture.clock.clone(), mpsc::channel(1).0, 50);
    assert_eq!(restarted_provider.send(&message, &call_context()).await.kind(), OutcomeKind::Accepted);
    let copies = fixture.stored_messages();
    assert_eq!((copies.len(), copies[0].send_key == copies[1].send_key), (2, true));
    let second_send = OutgoingMessage { send: 2, send_key: message.delivery.send_key(2), ..message };
    assert_eq!(fixture.send(&second_send).await.kind(), OutcomeKind::Unknown);
}

#[tokio::test]
async fn no_call_is_made_without_a_lease() {
    let fixture = setup();
    for address in ["ann@example.com", "ann+sim-unknown@example.com", "ann+sim-slow@example.com", "sim-delivered"] {
        let call = CallContext::new(Arc::new(FixedLease(false)));
        let outcome = fixture.provider.send(&outgoing_message("l", address), &call).await;
        assert_eq!(
            (outcome.kind(), outcome.reason().code),
            (OutcomeKind::NotAccepted, ReasonCode::LeaseLost),
            "{address}"
        );
        assert!(!call.is_committed());
    }
    assert!(fixture.stored_messages().is_empty());
}

#[tokio::test]
async fn an_unavailable_store_leaves_the_outcome_unknown() {
    let fixture = setup();
    fixture.store.unavailable.store(true, Ordering::SeqCst);
    assert_eq!(fixture.send(&outgoing_message("a", "ann@example.com")).await.kind(), OutcomeKind::Unknown);
    // With `sim-unknown`, the lookup for an earlier copy fails before the call is committed, so nothing was sent.
    assert_eq!(fixture.send(&outgoing_message("u", "sim-unknown")).await.kind(), OutcomeKind::NotAccepted);
}

#[tokio::test]
async fn injected_failures_apply_only_as_often_as_requested() {
    let fixture = setup();
    fixture.provider.failure_switches().arm(SimulatedFailure::FailNext, 2);
    fixture.provider.failure_switches().arm(SimulatedFailure::TimeOutAfterAccept, 1);
    let message = outgoing_message("m", "ann@example.com");
    let mut kinds_and_stored_counts = Vec::new();
    for _ in 0..4 {
        kinds_and_stored_counts.push((fixture.send(&message).await.kind(), fixture.stored_messages().len()));
    }
    let expected = [
        (OutcomeKind::NotAccepted, 0),
        (OutcomeKind::NotAccepted, 0),
        (OutcomeKind::Unknown, 1),
        (OutcomeKind::Accepted, 2),
    ];
    assert_eq!(kinds_and_stored_counts, expected);
}

#[tokio::test]
async fn the_oldest_message_is_evicted_first() {
    let fixture = setup();
    for index in 0..60 {
        fixture.send(&outgoing_message(&index.to_string(), "ann@example.com")).await;
    }
    let seqs: Vec<u64> = fixture.stored_messages().iter().map(|stored| stored.seq).collect();
    assert_eq!(seqs, (11..=60).collect::<Vec<_>>());
}

/// Not a test by itself: `an_injected_crash_happens_right_after_the_message_is_stored` runs it as a child process.
#[tokio::test]
#[ignore = "aborts its process; the next test runs it in a subprocess"]
async fn worker_that_is_told_to_crash() {
    let store = Arc::new(MemoryOutboxStore { print_on_store: true, ..MemoryOutboxStore::default() });
    let clock = Arc::new(ManualClock(watch::channel(Duration::ZERO).0));
    let provider = OutboxProvider::new(store, clock, mpsc::channel(1).0, 50);
    provider.failure_switches().arm(SimulatedFailure::CrashMidSend, 1);
    let outcome = provider.send(&outgoing_message("c", "ann@example.com"), &call_context()).await;
    println!("went on with {outcome:?}");
}

#[test]
fn an_injected_crash_happens_right_after_the_message_is_stored() {
    let worker_output = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "outbox::worker_that_is_told_to_crash", "--ignored", "--nocapture"])
        .output()
        .unwrap();
    let stdout = String::from_utf8_lossy(&worker_output.stdout);
    assert_eq!(worker_output.status.signal(), Some(6), "{stdout}");
    assert!(stdout.contains("kept 1") && !stdout.contains("went on"), "{stdout}");
}
