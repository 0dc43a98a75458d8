//! Interrupts `store copy` at every step. `tests/compat/procedures/copy.rs` checks the copies through the API.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use belfry::app::copy::{Counts, Event, InUseError, Phase, abandon, copy};
use belfry::app::probe::open_store;
use belfry::config::{Config, ConfigSources};
use belfry_core::ports::StoreError;
use belfry_core::ports::copy::Kind;
use belfry_core::ports::raw::RawValue;
use belfry_core::store_format::StoreFormat;
use belfry_domain::UnixMs;
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::redis::{RedisServer, shared, unique_prefix};
use redis::Commands;
use tempfile::TempDir;
use tokio::sync::Notify;

const FIXTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/compat/fixtures/0.2.0");

/// A SQLite store with every kind of record, whose format has been raised.
struct Source(TempDir);

impl Source {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut recorded = flate2::read::GzDecoder::new(File::open(format!("{FIXTURE}/sqlite/store.gz")).unwrap());
        std::io::copy(&mut recorded, &mut File::create(folder.path().join("belfry.db")).unwrap()).unwrap();
        let raise = format!("INSERT INTO meta VALUES ('marker:{}', '1')", StoreFormat::MARKER.name());
        rusqlite::Connection::open(folder.path().join("belfry.db")).unwrap().execute(&raise, []).unwrap();
        Self(folder)
    }

    fn config(&self, settings: &str) -> Config {
        let file = self.0.path().join("belfry.toml");
        let database = self.0.path().join("belfry.db");
        let keys = format!("encryption.keys_file = '{FIXTURE}/inputs/encryption-keys.txt'");
        fs::write(&file, format!("store.sqlite.path = {database:?}\noutbox.fallback = true\n{keys}\n{settings}"))
            .unwrap();
        Config::load(&ConfigSources { file: Some(file), env: BTreeMap::new() }).unwrap()
    }
}

fn new_redis(shards: u16) -> String {
    format!(
        "store.kind = 'redis'\nstore.redis = {{ url = '{}', prefix = '{}', shards = {shards}, allow_snapshots = true }}\n",
        shared(),
        unique_prefix()
    )
}

fn with_records(store: &str, postgres: &PostgresServer) -> String {
    format!("{store}history = {{ url = '{}', records = true }}", postgres.url())
}

fn redis_keys(config: &Config, pattern: &str) -> Vec<Vec<u8>> {
    redis::Client::open(shared()).unwrap().keys(format!("{}:{pattern}", config.store.redis.prefix)).unwrap()
}

fn counter_sum(config: &Config) -> i64 {
    let mut redis = redis::Client::open(shared()).unwrap();
    redis_keys(config, "*:wf:c*").iter().flat_map(|key| redis.hvals::<_, Vec<i64>>(key).unwrap()).sum()
}

async fn is_usable(config: &Config) -> bool {
    let Ok(stores) = open_store(config).await else { return false };
    stores.close().await;
    true
}

/// Runs a copy up to the event after the first `count` that `is_step` selects. Returns the counts if it finishes first.
async fn copy_until(from: &Config, to: &Config, count: usize, is_step: fn(Event) -> bool) -> Option<Counts> {
    let seen = AtomicUsize::new(0);
    let interruption = StoreError::Unavailable("interrupted".into());
    let observer = |event| {
        if is_step(event) && seen.fetch_add(1, Ordering::Relaxed) == count { Err(interruption.clone()) } else { Ok(()) }
    };
    let result = copy(from, to, &observer).await;
    result
        .map(|report| report.verified)
        .map_err(|error| assert_eq!(error.downcast_ref(), Some(&interruption), "{error:#}"))
        .ok()
}

fn is_verifying(event: Event) -> bool {
    matches!(event, Event::Progress { phase: Phase::Verifying, .. })
}

/// Stops before every change of a marker, and before batches that the round's number selects.
async fn copy_in_steps(from: &Config, to: &Config, part_count: usize) -> Counts {
    // A run repeats the checkpoints before the first part and after the last, so it must get further each time.
    let checkpoints = (0..3).chain(std::iter::repeat_n(1, part_count)).chain(1..9);
    for (round, count) in checkpoints.enumerate() {
        if let Some(counts) = copy_until(from, to, count, |event| event == Event::Checkpoint).await {
            assert!(round > part_count && !is_usable(from).await && is_usable(to).await);
            return counts;
        }
        if round >= 2 {
            assert!(!is_usable(from).await && !is_usable(to).await, "round {round}");
        }
        if (2..part_count).contains(&round) && round % 2 == 0 {
            let batches = AtomicUsize::new(round * 7 % 11);
            let observer = |event| match event {
                Event::Progress { phase: Phase::CheckingKeys, .. } => Ok(()),
                Event::Progress { .. } if batches.fetch_sub(1, Ordering::Relaxed) > 0 => Ok(()),
                _ => Err(StoreError::Unavailable("interrupted".into())),
            };
            let error = copy(from, to, &observer).await.unwrap_err();
            assert!(error.to_string().ends_with("interrupted"), "round {round}: {error:#}");
        }
    }
    panic!("the copy makes no progress");
}

#[tokio::test]
async fn slow_every_step_can_be_interrupted_up_to_history() {
    let undisturbed = Source::new();
    let reference = undisturbed.config(&new_redis(1));
    let expected = copy(&undisturbed.config(""), &reference, &|_| Ok(())).await.unwrap().verified;
    assert!(counter_sum(&reference) > 0);

    let source = Source::new();
    let stores = open_store(&source.config("")).await.unwrap();
    let restored_at = stores.holds.place_hold(UnixMs(1)).await.unwrap();
    stores.holds.lift_hold(restored_at).await.unwrap();
    stores.close().await;
    let first = source.config(&new_redis(3));
    assert_eq!(copy_in_steps(&source.config(""), &first, 27).await, expected);
    let second_store = new_redis(2);
    let second = source.config(&second_store);
    assert_eq!(copy_in_steps(&first, &second, 11).await, expected);
    assert_eq!(counter_sum(&second), counter_sum(&reference));
    let stores = open_store(&second).await.unwrap();
    assert_eq!(stores.holds.active_hold().await.unwrap(), None);
    assert_eq!(stores.holds.last_lifted_hold().await.unwrap(), Some(restored_at));
    stores.close().await;

    let postgres = PostgresServer::start();
    copy_in_steps(&second, &source.config(&with_records(&second_store, &postgres)), 3).await;
    assert_eq!(postgres.sql("SELECT sum(value) FROM belfry_counters").trim().parse(), Ok(counter_sum(&reference)));
    assert!(redis_keys(&second, "*:wf:*").is_empty());
}

#[tokio::test]
async fn a_target_that_lost_data_is_found_and_can_be_abandoned_with_its_history() {
    let source = Source::new();
    let postgres = PostgresServer::start();
    let from = source.config("");
    let to = source.config(&with_records(&new_redis(2), &postgres));
    assert_eq!(copy_until(&from, &to, 0, is_verifying).await, None);
    let moved_count = || postgres.sql("SELECT 1 FROM belfry_records").lines().count();
    assert!(moved_count() > 0);
    redis::Client::open(shared()).unwrap().del::<_, ()>(redis_keys(&to, "*:pref*")).unwrap();
    let error = copy(&from, &to, &|_| Ok(())).await.unwrap_err().to_string();
    assert!(error.contains("\"preferences\", but the target has 0"), "{error}");

    assert_eq!(abandon(&from, &to, false).await.unwrap().notes, [""; 0]);
    assert!(is_usable(&from).await && redis_keys(&to, "*").is_empty());
    assert_eq!(moved_count(), 0);
    let verified = copy(&from, &to, &|_| Ok(())).await.unwrap().verified;
    assert_eq!(redis_keys(&to, "{?}:n????????????").len() + moved_count(), verified[&Kind::Notifications]);

    // A source that has lost its last write must not make a finished copy look unfinished.
    let undo_last_write = "UPDATE meta SET value = replace(value, 'verified\":true', 'verified\":false')
        WHERE value LIKE '%verified\":true%'";
    let lose_last_write = || rusqlite::Connection::open(&from.store.sqlite.path).unwrap().execute(undo_last_write, []);
    assert_eq!(lose_last_write(), Ok(1));
    assert_abandon_fails(&from, &to, false, "--yes").await;
    assert_ne!(postgres.sql("SELECT 1 FROM belfry_items"), "");
    copy(&from, &to, &|_| Ok(())).await.unwrap();
    assert_eq!(lose_last_write(), Ok(1), "the last run repeated the write");

    let next = source.config(&with_records(&new_redis(1), &postgres));
    // Eight marker changes and four parts, of which none is for records.
    assert!(copy_until(&to, &next, 12, |event| event == Event::Checkpoint).await.is_some());
}

async fn assert_abandon_fails(from: &Config, to: &Config, is_confirmed: bool, text: &str) {
    let error = abandon(from, to, is_confirmed).await.unwrap_err().to_string();
    assert!(error.contains(text), "{error}");
}

#[tokio::test]
async fn only_the_latest_copy_can_be_resumed_or_release_its_source() {
    let source = Source::new();
    let from = source.config("");
    let [stale, second, third] = [(); 3].map(|()| source.config(&new_redis(1)));
    let stores = open_store(&from).await.unwrap();
    let old_hold = stores.holds.place_hold(UnixMs(1)).await.unwrap();
    stores.close().await;
    let is_checking_keys = |event| matches!(event, Event::Progress { phase: Phase::CheckingKeys, done: 1.., .. });
    assert_eq!(copy_until(&from, &stale, 0, is_checking_keys).await, None);
    assert_eq!(copy_until(&from, &stale, 5, |event| event == Event::Checkpoint).await, None);
    copy(&from, &second, &|_| Ok(())).await.unwrap();
    assert!(copy(&from, &stale, &|_| Ok(())).await.unwrap_err().to_string().contains("another unfinished copy"));
    assert!(!abandon(&from, &stale, true).await.unwrap().is_source_usable);
    assert!(redis_keys(&stale, "*").is_empty());
    assert_abandon_fails(&from, &stale, true, "not the target").await;

    let mut redis = redis::Client::open(shared()).unwrap();
    let key = |name| format!("{}:{name}", second.store.redis.prefix);
    assert_eq!(redis.hget::<_, _, u8>(key("{i}:install"), "layout").unwrap(), 3, "0.2 must refuse a copy");
    redis.rpush::<_, _, ()>(key("{0}:losses"), "a loss").unwrap();
    let era: String = redis.get(key("{0}:era")).unwrap();
    assert_eq!(copy(&second, &third, &|_| Ok(())).await.unwrap().source_losses, ["a loss"]);
    assert_ne!(redis.get::<_, String>(key("{0}:era")).unwrap(), era, "the source is fenced");
    assert_abandon_fails(&from, &second, true, "abandon that copy first").await;
    assert!(!is_usable(&from).await);

    for (from, to) in [(&second, &third), (&from, &second)] {
        abandon(from, to, true).await.unwrap();
        assert!(open_store(from).await.unwrap().holds.active_hold().await.unwrap() > Some(old_hold));
        assert!(!is_usable(to).await);
    }
}

/// The copy cannot tell whether the new server has its latest writes.
#[tokio::test]
async fn a_copy_stops_if_its_target_is_restarted_and_can_be_resumed() {
    let source = Source::new();
    let from = source.config("");
    let redis = RedisServer::start_default();
    let to = source.config(&redis.store_config());
    let redis = Mutex::new(redis);
    let checkpoint_count = AtomicUsize::new(0);
    let observer = |event| {
        if event == Event::Checkpoint && checkpoint_count.fetch_add(1, Ordering::Relaxed) == 3 {
            let mut redis = redis.lock().unwrap();
            redis.query::<()>(&["SAVE"]);
            redis.kill();
            redis.restart();
        }
        Ok(())
    };
    let error = format!("{:#}", copy(&from, &to, &observer).await.unwrap_err());
    assert!(error.contains("was restarted or replaced during the copy"), "{error}");
    assert!(!is_usable(&to).await);
    copy(&from, &to, &|_| Ok(())).await.unwrap();
    assert!(is_usable(&to).await);
}

#[tokio::test]
async fn a_second_copy_is_refused() {
    let source = Source::new();
    let from = source.config("");
    let to = source.config(&new_redis(2));
    let has_begun = Notify::new();
    let observer = |event| {
        if event == Event::Checkpoint {
            has_begun.notify_one();
        }
        Ok(())
    };
    let mut first = Box::pin(copy(&from, &to, &observer));
    tokio::select! {
        biased;
        () = has_begun.notified() => {}
        result = &mut first => panic!("{result:?}"),
    }
    let other_source = Source::new();
    for from in [&from, &other_source.config("")] {
        assert!(copy(from, &to, &|_| Ok(())).await.unwrap_err().is::<InUseError>());
    }
}

#[tokio::test]
async fn a_target_without_room_is_refused_before_the_source_is_retired() {
    let source = Source::new();
    let from = source.config("");
    let Ok(stores) = open_store(&from).await else { panic!("the source does not open") };
    let body = format!(r#"{{"name":"large","files":{{"text.txt":"{}"}}}}"#, "x".repeat(4 << 20)).into_bytes();
    stores.installation.put_raw_snapshot("large", RawValue { body, attachments: Vec::new() }).await.unwrap();
    stores.close().await;
    let redis = RedisServer::start_default();
    let to = source.config(&redis.store_config());

    redis.query::<()>(&["CONFIG", "SET", "maxmemory", "4mb"]);
    let error = copy(&from, &to, &|_| Ok(())).await.unwrap_err().to_string();
    assert!(error.contains("the copy needs about 5 MiB") && is_usable(&from).await, "{error}");
    redis.query::<()>(&["CONFIG", "SET", "maxmemory", "64mb"]);
    copy(&from, &to, &|_| Ok(())).await.unwrap();
}
