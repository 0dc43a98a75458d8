//! The ACL permissions that Belfry's Redis user needs, and node heartbeats.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::broadcasts::ChunkId;
use belfry_core::ports::caps::{CapLimit, EndReservationRequest, ReserveRequest, ReserveResult};
use belfry_core::ports::deliveries::PurgeRequest;
use belfry_core::ports::paces::ShareRequest;
use belfry_core::ports::pauses::PauseStore as _;
use belfry_core::ports::recipients::Profile;
use belfry_core::system::SystemClock;
use belfry_domain::caps::ReservationOutcome;
use belfry_domain::device::TokenRejection;
use belfry_domain::pause::PauseTarget;
use belfry_domain::{KeyKind, State, UnixMs, derive_key};
use belfry_store_contract::fixture::{acme, intent};
use belfry_store_contract::harness::{Harness, ManualClock};
use belfry_store_contract::samples::{
    device, device_ref, global_pause, manual_suppression, new_broadcast, schedule, token_report,
};
use belfry_store_redis::client::{Durability, REQUIRED_COMMANDS, RedisClient};
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::server::{REDIS_TIMEOUT, RedisOptions, RedisServer};
use belfry_test_support::redis::valkey::valkey_options;
use belfry_test_support::wait::wait_until;

use crate::script_client::client_settings;

/// Returns the ACL rule given in the documentation.
fn documented_acl() -> Vec<&'static str> {
    let page = include_str!("../../../../docs/redis.md");
    page.split("```text").nth(1).unwrap().split("```").next().unwrap().split_whitespace().collect()
}

/// Creates a user with exactly the documented ACL rule, followed by `acl_changes`, and returns its URL.
fn create_documented_user(server: &RedisServer, acl_changes: &[&str]) -> String {
    let rule = documented_acl();
    let () =
        server.query(&[&["ACL", "SETUSER", "belfry", "reset", "on", ">word"][..], &rule[..], acl_changes].concat());
    format!("redis://belfry:word@{}", server.address())
}

/// Opens a store that uses the server's clock for leases, as production does.
async fn open_store(url: &str, durability: Durability, clock: &Arc<ManualClock>) -> Arc<RedisStore> {
    let clocks = Clocks { node: clock.clone(), store: StoreClock::Server };
    let client = RedisClient::open(client_settings(url, durability)).await.unwrap();
    let (names, instance_id) = (KeyNames::new("belfry".into(), 2), belfry_test_support::redis::unique_instance_id());
    RedisStore::new(client, names, clocks, Arc::new(NoopHealthListener), instance_id)
}

#[test]
fn the_documented_acl_has_exactly_the_required_commands() {
    let mut expected: Vec<&str> = REQUIRED_COMMANDS.iter().map(|(name, _)| *name).collect();
    expected.extend(["EVAL", "EVALSHA", "INFO"]);
    expected.sort_unstable();
    let documented = documented_acl().into_iter().filter_map(|word| word.strip_prefix('+'));
    assert_eq!(documented.map(str::to_uppercase).collect::<Vec<_>>(), expected);
}

#[tokio::test]
async fn health_check_and_script_errors_name_the_refused_command() {
    for options in [RedisOptions::default(), valkey_options()] {
        let server = RedisServer::start(options.with_config_line("rename-command HVALS \"\""));
        let url = format!("redis://belfry:word@{}", server.address());
        let () = server.query(&["ACL", "SETUSER", "belfry", "on", ">word", "~*", "&*", "+@all", "-hsetnx", "-lpop"]);
        let store = open_store(&url, Durability::Ack, &ManualClock::new()).await;
        let problems = store.server_problems().await;
        assert!(
            matches!(&problems[..], [denied_message, unknown_message] if denied_message.contains(": HSETNX, LPOP;") && unknown_message.contains(": HVALS;")),
            "{problems:?}"
        );
        let denied_message = store.prepare().await.unwrap_err().to_string();
        assert!(
            denied_message.contains("ACL does not allow the command HSETNX") && denied_message.contains("NOPERM"),
            "{denied_message}"
        );
        let unknown_message = store.list_pauses().await.unwrap_err().to_string();
        assert!(
            unknown_message.contains("renamed the command HVALS") && unknown_message.contains("NOCOMMAND"),
            "{unknown_message}"
        );
    }
}

#[tokio::test]
async fn the_store_works_without_the_info_command_and_reports_its_limitations() {
    let (server, clock) = (RedisServer::start_default(), ManualClock::new());
    let store = open_store(&create_documented_user(&server, &["-info"]), Durability::Ack, &clock).await;
    let limitations = store.server_limitations().await;
    assert!(
        matches!(&limitations[..], [restart_note, eviction_note]
            if restart_note.contains("INFO") && eviction_note.contains("maxmemory-policy")),
        "{limitations:?}"
    );
    exercise_store(store.clone(), &clock).await;
    // With CONFIG GET, the eviction policy is still checked.
    let () = server.query(&["ACL", "SETUSER", "belfry", "+config|get"]);
    let () = server.query(&["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"]);
    assert!(store.server_problems().await.concat().contains("maxmemory-policy is allkeys-lru"));
}

/// ElastiCache Serverless refuses a script without keys. Without `INFO`, the marker script runs too.
#[tokio::test]
async fn every_script_call_has_a_key() {
    type SlowlogEntry = (u64, u64, u64, Vec<Vec<u8>>, String, String);
    let server = RedisServer::start_default();
    let () = server.query(&["CONFIG", "SET", "slowlog-log-slower-than", "0", "slowlog-max-len", "100000"]);
    let clock = ManualClock::new();
    let store = open_store(&create_documented_user(&server, &["-info"]), Durability::Ack, &clock).await;
    exercise_store(store, &clock).await;
    let entries: Vec<redis::Value> = server.query(&["SLOWLOG", "GET", "-1"]);
    let commands = entries.into_iter().map(|entry| redis::from_redis_value::<SlowlogEntry>(entry).unwrap().3);
    let calls: Vec<_> = commands.filter(|command| command[0].starts_with(b"EVAL")).collect();
    assert!(calls.iter().any(|call| call[1].starts_with(b"return 'belfry")));
    assert_eq!(calls.iter().find(|call| call[2] == b"0"), None);
}

#[tokio::test]
async fn the_documented_permissions_are_enough() {
    let fsync_permissions: &[&str] = &["+config|get", "+command|info"];
    for (durability, extra_permissions) in [(Durability::Ack, &[][..]), (Durability::Fsync, fsync_permissions)] {
        let server = RedisServer::start(
            RedisOptions::default().with_config_line("appendonly yes").with_config_line("appendfsync always"),
        );
        let clock = ManualClock::new();
        let store = open_store(&create_documented_user(&server, extra_permissions), durability, &clock).await;
        assert_eq!([store.server_problems().await, store.server_limitations().await].concat(), Vec::<String>::new());
        exercise_store(store, &clock).await;
        assert_eq!(server.query::<Vec<redis::Value>>(&["ACL", "LOG"]), [], "something was refused");
    }
}

async fn exercise_store(store: Arc<RedisStore>, clock: &Arc<ManualClock>) {
    store.prepare().await.unwrap();
    store.leave("n").await.unwrap();
    let harness = Harness::with_store(store, clock);
    harness.create(intent(&harness, "k")).await;
    let settled_delivery = harness.claim_and_finish(1, State::Accepted).await;
    assert_eq!(harness.load_delivery(&settled_delivery).await, settled_delivery);
    harness.store.probe().await.unwrap();
    harness.store.list_active_claims(1).await.unwrap();
    harness
        .store
        .acquire_shares("n", 1, vec![ShareRequest { provider: "main".into(), total_parts: 1, parts_in_use: 0 }])
        .await
        .unwrap();
    harness.store.purge(PurgeRequest { now: harness.now(), record_retention: Duration::ZERO, limit: 1 }).await.unwrap();
    harness.store.lift_hold(harness.store.place_hold(harness.now()).await.unwrap()).await.unwrap();
    exercise_recipients(&harness).await;
    exercise_suppressions(&harness).await;
    exercise_pauses(&harness).await;
    exercise_schedules(&harness).await;
    exercise_caps(&harness).await;
    exercise_broadcasts(&harness).await;
}

async fn exercise_suppressions(harness: &Harness) {
    let entry = manual_suppression("ann", harness.now());
    assert_eq!(harness.suppress(&acme(), &entry).await, entry);
    assert_eq!(harness.store.find_suppressions(vec![entry.addressee(&acme())]).await, [Ok(vec![entry.clone()])]);
    assert_eq!(harness.store.list_suppressions(&acme(), None, 10).await.unwrap().entries, std::slice::from_ref(&entry));
    harness.store.remove_suppression(&acme(), entry.id(&acme())).await.unwrap();
}

async fn exercise_pauses(harness: &Harness) {
    let mut expiring_pause = global_pause(PauseTarget::Class("marketing".into()));
    expiring_pause.pause.until = Some(harness.now());
    for pause in [&expiring_pause, &global_pause(PauseTarget::All)] {
        harness.save_pause(pause).await;
    }
    assert_eq!(harness.store.remove_expired_pauses(harness.now()).await.unwrap(), [expiring_pause]);
    assert_eq!(harness.store.list_pauses().await.unwrap(), [global_pause(PauseTarget::All)]);
    harness.store.list_waiting(None, 10, true).await.unwrap();
    harness.store.remove_pause(global_pause(PauseTarget::All).id()).await.unwrap();
}

async fn exercise_schedules(harness: &Harness) {
    harness.create_schedule(&schedule("daily", 0)).await;
    let batch = harness.store.take_due_schedules(harness.now(), UnixMs(harness.now().0 + 1), 10).await.unwrap();
    assert_eq!(harness.store.list_schedules(&acme(), None, 10).await.unwrap().schedules, [schedule("daily", 0)]);
    harness.store.write_schedule(&acme(), "daily", Some(&batch.schedules[0].raw), None).await.unwrap();
    assert_eq!(harness.load_schedule(&acme(), "daily").await, None);
}

/// Expects a store that uses the server's clock, so that a reservation ends at the moment it is reported as ended.
async fn exercise_caps(harness: &Harness) {
    let cap = |name: &[u8]| CapLimit {
        ledger_key: derive_key(KeyKind::Cap, &[name]),
        limit: 1,
        window: Duration::from_secs(9),
        group: None,
    };
    let caps = vec![cap(b"one"), cap(b"two")];
    let reservation = derive_key(KeyKind::CapReservation, &[b"call"]);
    let other_reservation = derive_key(KeyKind::CapReservation, &[b"other"]);
    let request = ReserveRequest { limits: caps, reservation_key: reservation, max_duration: Duration::from_secs(60) };
    assert_eq!(harness.store.reserve_caps(vec![request.clone()]).await.unwrap(), [ReserveResult::Reserved]);
    let results = harness
        .store
        .reserve_caps(vec![ReserveRequest { reservation_key: other_reservation, ..request.clone() }])
        .await
        .unwrap();
    assert!(
        matches!(&results[..], [ReserveResult::Full { index: 0, full, now }] if full.in_flight_until.is_some_and(|in_flight_until| in_flight_until > *now))
    );
    harness
        .store
        .end_reservations(vec![EndReservationRequest {
            limits: request.limits.clone(),
            reservation_key: reservation,
            outcome: ReservationOutcome::Committed,
        }])
        .await
        .unwrap();
    let results = harness
        .store
        .reserve_caps(vec![ReserveRequest { reservation_key: other_reservation, ..request }])
        .await
        .unwrap();
    assert!(matches!(&results[..], [ReserveResult::Full { full, .. }] if full.in_flight_until.is_none()));
}

async fn exercise_broadcasts(harness: &Harness) {
    let broadcast = new_broadcast(&acme(), "k");
    harness.create_broadcast(&broadcast).await;
    let uploading = broadcast.begin_upload(harness.now()).unwrap();
    assert!(harness.store.write_broadcast(&uploading).await.unwrap());
    assert_eq!(
        harness.store.list_active_broadcasts(None, 10).await.unwrap().broadcasts,
        std::slice::from_ref(&uploading)
    );
    assert_eq!(harness.store.list_broadcasts(&acme()).await.unwrap(), std::slice::from_ref(&uploading));
    let chunk_id = ChunkId { broadcast: broadcast.id, upload_number: 1, chunk_index: 0 };
    harness.store.put_rows(chunk_id, "rows").await.unwrap();
    assert_eq!(harness.store.get_rows(chunk_id).await.unwrap().as_deref(), Some("rows"));
    harness.store.clear_rows(broadcast.id, 1, 0..3).await.unwrap();
    assert!(harness.store.remove_broadcast(&uploading).await.unwrap());
}

async fn exercise_recipients(harness: &Harness) {
    harness.store.put_profile(&acme(), "ann", &Profile::default()).await.unwrap();
    for recipient in ["ann", "bob"] {
        harness.register(recipient, device("phone", "a")).await;
    }
    harness.register("bob", device("phone", "b")).await;
    let dead_token = token_report(&device_ref("bob", "phone"), "b", TokenRejection::Unregistered, harness.now());
    assert!(harness.store.invalidate_token(&acme(), &dead_token).await.unwrap());
    assert_eq!(
        harness.store.list_dead_tokens(&acme(), UnixMs(0), None, 10).await.unwrap().tokens,
        std::slice::from_ref(&dead_token)
    );
    harness.store.restore_token(&acme(), &dead_token).await.unwrap();
    assert!(harness.store.remove_device(&acme(), &device_ref("bob", "phone")).await.unwrap());
    assert!(harness.store.remove_recipient(&acme(), "ann").await.unwrap());
}

/// A leaving node must not re-register itself while it drains, or the other nodes would leave its shards to it.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_leaves_stops_sending_heartbeats() {
    let server = RedisServer::start_default();
    let new_node = || {
        let clocks = Clocks { node: Arc::new(SystemClock), store: StoreClock::Server };
        let client = RedisClient::from_url(&server.url()).unwrap();
        RedisStore::new(
            client,
            KeyNames::new("belfry".into(), 2),
            clocks,
            Arc::new(NoopHealthListener),
            belfry_test_support::redis::unique_instance_id(),
        )
    };
    let (leaving_node, staying_node) = (new_node(), new_node());
    leaving_node.join("leaving", true).await;
    staying_node.join("staying", true).await;
    let last_heartbeat = |name: &str| server.query::<Option<i64>>(&["ZSCORE", "belfry:{i}:nodes", name]);
    wait_until("both nodes have sent a heartbeat", REDIS_TIMEOUT, || {
        (last_heartbeat("leaving").is_some() && last_heartbeat("staying").is_some()).then_some(())
    });
    leaving_node.leave("leaving").await.unwrap();
    let heartbeat_at_leave = last_heartbeat("staying").unwrap();
    // Wait for two heartbeat intervals.
    wait_until("the remaining node has sent two more heartbeats", REDIS_TIMEOUT, || {
        assert_eq!(last_heartbeat("leaving"), None);
        (last_heartbeat("staying").unwrap() >= heartbeat_at_leave + 2_000).then_some(())
    });
}
