//! Calls that the server has run, but whose reply is late, or lost with its connection. The runtime's
//! clock stands still, so that a stalled process sees no timeout, and no periodic call takes a dropped reply.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::Duration;

use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::caps::{CapLimit, EndReservationRequest, EndReservationResult, ReserveRequest, ReserveResult};
use belfry_core::ports::deliveries::AcceptResult;
use belfry_core::ports::outbox::OutboxStore;
use belfry_core::ports::recipients::{Profile, ProfileSwap, RecipientStore};
use belfry_domain::caps::ReservationOutcome;
use belfry_domain::{KeyKind, Lane, Priority, derive_key};
use belfry_store_contract::fixture::{acme, claim_request, in_lane, intent};
use belfry_store_contract::harness::{Harness, ManualClock};
use belfry_store_contract::samples::{device, device_token, outbox_message};
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_until;

/// A TCP proxy in front of a server that can drop the next reply and close its connection.
struct ReplyDroppingProxy {
    address: String,
    drop_next_reply: Arc<AtomicBool>,
    /// Number of replies to let through, and number of replies to drop after that.
    drop_plan: Arc<Mutex<(usize, usize)>>,
    /// No reply passes while this is locked.
    reply_gate: Arc<tokio::sync::Mutex<()>>,
    /// Ends the blocking task that keeps Tokio from advancing a paused clock while it waits for the server.
    _clock_stopper: mpsc::Sender<()>,
}

impl ReplyDroppingProxy {
    fn start(server: &RedisServer) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let (upstream, drop_next_reply) = (server.address(), Arc::new(AtomicBool::new(false)));
        let drop_plan = Arc::new(Mutex::new((0, 0)));
        let reply_gate = Arc::new(tokio::sync::Mutex::new(()));
        let drop_state = (drop_next_reply.clone(), drop_plan.clone(), reply_gate.clone());
        // This thread blocks waiting for connections, so it ends only with the process.
        thread::spawn(move || {
            for downstream in listener.incoming().map_while(Result::ok) {
                let Ok(backend) = TcpStream::connect(&upstream) else { return };
                let (downstream_clone, backend_clone) = (downstream.try_clone().unwrap(), backend.try_clone().unwrap());
                thread::spawn(move || forward(downstream, backend, || false));
                let drop_state = drop_state.clone();
                thread::spawn(move || {
                    forward(backend_clone, downstream_clone, || {
                        drop(drop_state.2.blocking_lock());
                        drop_state.0.swap(false, Ordering::SeqCst) || should_drop_reply(&drop_state.1)
                    })
                });
            }
        });
        let (clock_stopper, stopped) = mpsc::channel();
        tokio::task::spawn_blocking(move || stopped.recv());
        Self { address, drop_next_reply, drop_plan, reply_gate, _clock_stopper: clock_stopper }
    }

    fn drop_replies_after(&self, pass_count: usize, drop_count: usize) {
        *self.drop_plan.lock().unwrap() = (pass_count, drop_count);
    }

    /// Stops dropping replies. Returns whether any of the `drop_count` planned drops happened.
    fn stop_dropping(&self, drop_count: usize) -> bool {
        std::mem::take(&mut *self.drop_plan.lock().unwrap()).1 < drop_count
    }
}

fn should_drop_reply(plan: &Mutex<(usize, usize)>) -> bool {
    let mut plan = plan.lock().unwrap();
    match *plan {
        (_, 0) => false,
        (0, drop_count) => {
            *plan = (0, drop_count - 1);
            true
        }
        (pass_count, drop_count) => {
            *plan = (pass_count - 1, drop_count);
            false
        }
    }
}

fn forward(mut from: TcpStream, mut to: TcpStream, should_drop: impl Fn() -> bool) {
    let mut buffer = [0; 16 * 1024];
    while let Ok(read_len @ 1..) = from.read(&mut buffer) {
        if should_drop() || to.write_all(&buffer[..read_len]).is_err() {
            break;
        }
    }
    for stream in [from, to] {
        // Shutdown fails harmlessly if the peer has already closed the connection.
        stream.shutdown(Shutdown::Both).ok();
    }
}

/// Creates a store that connects through a proxy that can drop its replies.
fn store_behind_proxy(server: &RedisServer) -> (Harness, Arc<RedisStore>, ReplyDroppingProxy) {
    let proxy = ReplyDroppingProxy::start(server);
    let clock = ManualClock::new();
    let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) };
    let client = RedisClient::from_url(&format!("redis://{}", proxy.address)).unwrap();
    let store = RedisStore::new(
        client,
        KeyNames::new("belfry".into(), 1),
        clocks,
        Arc::new(NoopHealthListener),
        belfry_test_support::redis::unique_instance_id(),
    );
    (Harness::with_store(store.clone(), &clock), store, proxy)
}

#[tokio::test(start_paused = true)]
async fn an_urgent_accept_does_not_wait_for_the_reply_to_a_bulk_one() {
    let server = RedisServer::start_default();
    let (harness, _, proxy) = store_behind_proxy(&server);
    harness.create(intent(&harness, "before")).await;
    let closed_gate = proxy.reply_gate.lock().await;
    let mut accepts = Vec::new();
    for (key, priority) in [("row", Priority::Low), ("code", Priority::High)] {
        let intent = in_lane(intent(&harness, key), &Lane::new("main", priority));
        let exists = redis::Cmd::exists(KeyNames::new("belfry".into(), 1).notification(intent.notification.id));
        let (store, mut connection) = (harness.store.clone(), server.connection());
        accepts.push(tokio::spawn(async move { store.accept(vec![intent]).await }));
        let probe = move || exists.query::<bool>(&mut connection).unwrap().then_some(());
        tokio::task::spawn_blocking(move || wait_until(key, Duration::from_secs(30), probe)).await.unwrap();
    }
    drop(closed_gate);
    for accept in accepts {
        assert!(matches!(accept.await.unwrap().unwrap()[..], [AcceptResult::Created]));
    }
}

/// A profile is written by one call and confirmed by a second, which must not count if it reaches another server.
#[tokio::test(start_paused = true)]
async fn a_profile_is_not_confirmed_by_a_server_that_lacks_it() {
    let mut server = RedisServer::start_default();
    let (_, store, proxy) = store_behind_proxy(&server);
    let create = |recipient: &str| {
        let new = Profile { attributes: [("plan".into(), "pro".into())].into(), ..Profile::default() };
        let swaps = vec![ProfileSwap { recipient: recipient.into(), expected: Profile::default(), new }];
        let store = store.clone();
        tokio::spawn(async move { store.swap_profiles(&acme(), swaps).await })
    };
    assert_eq!(create("before").await.unwrap(), Ok(vec![true]));
    let _: String = server.query(&["SAVE"]);
    let saved_key_count: usize = server.query(&["DBSIZE"]);

    let closed_gate = proxy.reply_gate.lock().await;
    let write = create("ann");
    let mut connection = server.connection();
    let probe = move || (redis::cmd("DBSIZE").query::<usize>(&mut connection).unwrap() > saved_key_count).then_some(());
    tokio::task::spawn_blocking(move || wait_until("the write", Duration::from_secs(30), probe)).await.unwrap();
    server.kill();
    server.restart();
    drop(closed_gate);

    let error = write.await.unwrap().unwrap_err().to_string();
    assert!(error.contains("restarted or replaced"), "{error}");
    assert!(store.get_recipient(&acme(), "ann").await.unwrap().is_none());
    assert_eq!(create("ann").await.unwrap(), Ok(vec![true]));
}

/// If the claims were lost, their deliveries would wait for lease expiry and then be sent as possible duplicates.
#[tokio::test(start_paused = true)]
async fn claims_are_still_returned_when_their_reply_is_lost() {
    let server = RedisServer::start_default();
    let (harness, _, proxy) = store_behind_proxy(&server);
    for key in ["a", "b"] {
        harness.create(intent(&harness, key)).await;
    }
    proxy.drop_next_reply.store(true, Ordering::SeqCst);
    let claims = harness.claim_batch(claim_request(1, 10)).await.claims;
    assert!(!proxy.drop_next_reply.load(Ordering::SeqCst), "the proxy must have dropped the reply");
    assert_eq!(claims.len(), 2);
    assert!(claims.iter().all(|claim| claim.token.fence == 1), "{claims:?}");
    assert_eq!(harness.store.list_active_claims(10).await.unwrap().len(), 2);
}

/// The store's own retry must not make a caller's only request look like a duplicate.
#[tokio::test(start_paused = true)]
async fn an_accept_whose_reply_is_lost_is_not_a_duplicate_of_itself() {
    let server = RedisServer::start_default();
    let (harness, _, proxy) = store_behind_proxy(&server);
    harness.create(intent(&harness, "before")).await;
    proxy.drop_next_reply.store(true, Ordering::SeqCst);
    let new_intent = intent(&harness, "new");
    let id = new_intent.notification.id;
    assert!(matches!(harness.store.accept(vec![new_intent]).await.unwrap()[..], [AcceptResult::Created]));
    assert!(!proxy.drop_next_reply.load(Ordering::SeqCst), "the proxy must have dropped the reply");
    let duplicate_count = async || harness.store.read(&acme(), id).await.unwrap().unwrap().duplicate_count;
    assert_eq!(duplicate_count().await, 0);
    // A separate request a moment later is a duplicate, even if its own reply is lost.
    harness.clock.step(1);
    let duplicate = intent(&harness, "new");
    proxy.drop_next_reply.store(true, Ordering::SeqCst);
    assert!(matches!(harness.store.accept(vec![duplicate]).await.unwrap()[..], [AcceptResult::Duplicate(_)]));
    assert!(!proxy.drop_next_reply.load(Ordering::SeqCst), "the proxy must have dropped the reply");
}

/// If the claim were lost, the delivery would be neither queued nor sent until its lease expired.
#[tokio::test(start_paused = true)]
async fn a_claim_made_at_accept_is_still_returned_when_its_reply_is_lost() {
    let server = RedisServer::start_default();
    let (harness, _, proxy) = store_behind_proxy(&server);
    harness.accept_and_claim(1, intent(&harness, "before")).await;
    proxy.drop_next_reply.store(true, Ordering::SeqCst);
    let claims = harness.accept_and_claim(2, intent(&harness, "new")).await;
    assert!(!proxy.drop_next_reply.load(Ordering::SeqCst), "the proxy must have dropped the reply");
    assert_eq!(claims.len(), 1);
    assert!(harness.renew(&claims[0]).await);
}

/// If the retry reserved again, one call would hold two reservations, one of which is never released.
#[tokio::test(start_paused = true)]
async fn a_cap_reservation_whose_reply_is_lost_is_made_once() {
    let server = RedisServer::start_default();
    let (harness, _, proxy) = store_behind_proxy(&server);
    let cap = CapLimit {
        ledger_key: derive_key(KeyKind::Cap, &[b"cap"]),
        limit: 2,
        window: Duration::from_secs(60),
        group: None,
    };
    let reserve_request = |call_name: &[u8]| {
        let reservation = derive_key(KeyKind::CapReservation, &[call_name]);
        vec![ReserveRequest { limits: vec![cap], reservation_key: reservation, max_duration: Duration::ZERO }]
    };
    assert_eq!(harness.store.reserve_caps(reserve_request(b"one")).await.unwrap(), [ReserveResult::Reserved]);
    proxy.drop_next_reply.store(true, Ordering::SeqCst);
    // This takes the last free reservation, so its retry finds the cap filled by its own first attempt.
    assert_eq!(harness.store.reserve_caps(reserve_request(b"two")).await.unwrap(), [ReserveResult::Reserved]);
    assert!(!proxy.drop_next_reply.load(Ordering::SeqCst), "the proxy must have dropped the reply");
    assert_ne!(harness.store.reserve_caps(reserve_request(b"three")).await.unwrap(), [ReserveResult::Reserved]);
    let release_request = EndReservationRequest {
        limits: vec![cap],
        reservation_key: derive_key(KeyKind::CapReservation, &[b"two"]),
        outcome: ReservationOutcome::Released,
    };
    proxy.drop_next_reply.store(true, Ordering::SeqCst);
    assert_eq!(harness.store.end_reservations(vec![release_request]).await.unwrap(), [EndReservationResult::Done]);
    assert!(!proxy.drop_next_reply.load(Ordering::SeqCst), "the proxy must have dropped the reply");
    assert_eq!(harness.store.reserve_caps(reserve_request(b"three")).await.unwrap(), [ReserveResult::Reserved]);
}

#[tokio::test(start_paused = true)]
async fn an_outbox_message_whose_reply_is_lost_is_stored_once() {
    let server = RedisServer::start_default();
    let (_, store, proxy) = store_behind_proxy(&server);
    let first_seq = store.add(outbox_message("acme", "one"), 100).await.unwrap();
    proxy.drop_next_reply.store(true, Ordering::SeqCst);
    let second_seq = store.add(outbox_message("acme", "two"), 100).await.unwrap();
    assert!(!proxy.drop_next_reply.load(Ordering::SeqCst), "the proxy must have dropped the reply");
    // Adding the same message again stores a second copy, just as a real provider would receive two.
    let third_seq = store.add(outbox_message("acme", "two"), 100).await.unwrap();
    assert_eq!([second_seq, third_seq], [first_seq + 1, first_seq + 2]);
    let stored_seqs: Vec<u64> =
        OutboxStore::list(&*store, &acme(), None, None, 10).await.unwrap().iter().map(|entry| entry.seq).collect();
    assert_eq!(stored_seqs, [third_seq, second_seq, first_seq]);
}

/// Number of Redis replies in a registration that takes one token over and gives up another: read the device, release
/// its old token, write the new device, take the new token, update the token's previous device, confirm that removal,
/// and wait for durability.
const REGISTRATION_STEPS: usize = 7;

/// Registers a token that belongs to another device and replaces the device's own earlier token, losing each reply in
/// turn. If `drop_count` exceeds the client's retries, the call fails half-way, as in a crash. Returns whether each run
/// failed.
async fn register_with_lost_replies(drop_count: usize) -> Vec<bool> {
    let server = RedisServer::start_default();
    let (harness, _, proxy) = store_behind_proxy(&server);
    let mut failed_per_run = Vec::new();
    for pass_count in 0..=usize::MAX {
        let recipient_names = [format!("ann{pass_count}"), format!("bob{pass_count}")];
        let token_name = format!("a{pass_count}");
        harness.register(&recipient_names[0], device("phone", &token_name)).await;
        harness.register(&recipient_names[1], device("pad", &format!("b{pass_count}"))).await;
        proxy.drop_replies_after(pass_count, drop_count);
        let new_device = device("pad", &token_name);
        let result = harness.store.register_device(&acme(), &recipient_names[1], &new_device, harness.now()).await;
        if !proxy.stop_dropping(drop_count) {
            assert!(result.is_ok());
            return failed_per_run;
        }
        failed_per_run.push(result.is_err());
        if result.is_err() {
            // Repeating the call completes the registration.
            harness.register(&recipient_names[1], new_device).await;
        }
        let get_recipient = async |name: &str| harness.store.get_recipient(&acme(), name).await.unwrap();
        assert_eq!(get_recipient(&recipient_names[0]).await, None, "after {pass_count} replies");
        let stored_device = get_recipient(&recipient_names[1]).await.unwrap().devices.remove(0);
        let previous_token_hashes: Vec<_> =
            stored_device.previous_tokens.iter().map(|old_token| old_token.hash.clone()).collect();
        assert_eq!(
            (stored_device.token, previous_token_hashes),
            (device_token(&token_name), vec![format!("hash b{pass_count}")])
        );
        // A later registration finds the token on its new device.
        harness.register(&recipient_names[0], device("phone", &token_name)).await;
        assert_eq!(get_recipient(&recipient_names[1]).await, None);
    }
    failed_per_run
}

#[tokio::test(start_paused = true)]
async fn a_registration_succeeds_whichever_reply_is_lost() {
    let failed_per_run = register_with_lost_replies(1).await;
    assert!(
        failed_per_run.len() >= REGISTRATION_STEPS,
        "every step's reply must have been dropped: {failed_per_run:?}"
    );
    assert!(failed_per_run.iter().all(|has_failed| !has_failed));
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_registration_is_completed_by_repeating_it() {
    let failed_per_run = register_with_lost_replies(usize::MAX).await;
    assert!(
        failed_per_run.iter().filter(|has_failed| **has_failed).count() >= REGISTRATION_STEPS,
        "{failed_per_run:?}"
    );
}
