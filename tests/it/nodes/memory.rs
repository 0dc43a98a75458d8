//! Under steady load with short retention periods, the store's memory use levels off.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::store_health::NoopHealthListener;
use belfry_core::ports::deliveries::{AcceptResult, MAX_BATCH_ITEMS, PurgeRequest, SettleRequest, WriteResult};
use belfry_domain::{State, UnixMs};
use belfry_store_contract::fixture::{claim_request, ended, intent};
use belfry_store_contract::harness::{Harness, ManualClock};
use belfry_store_redis::client::RedisClient;
use belfry_store_redis::keys::KeyNames;
use belfry_store_redis::{Clocks, RedisStore, StoreClock};
use belfry_test_support::redis::RedisServer;
use belfry_test_support::redis::server::RedisOptions;

const HOUR_MS: i64 = 3_600_000;
/// How long a record is retained before only its tombstone remains.
const RECORD_RETENTION_HOURS: i64 = 1;
const DEDUP_WINDOW_HOURS: i64 = 3;
/// Indexes are partitioned into epochs of 4,096 records, which is four hours at this rate.
const INTENTS_PER_HOUR: usize = 1_024;
const HOURS_PER_EPOCH: usize = 4;
const SIMULATED_HOURS: usize = 24;

/// Accepts, claims and settles an hour's intents, advances the clock by an hour, and purges expired data.
async fn simulate_hour(harness: &Harness, hour: usize) {
    for batch_start in (0..INTENTS_PER_HOUR).step_by(MAX_BATCH_ITEMS) {
        let build_intent = |intent_index: usize| {
            let mut new_intent = intent(harness, &format!("{hour}-{intent_index}"));
            new_intent.notification.keep_content_ms = 0;
            new_intent.notification.dedup_until = UnixMs(harness.now().0 + DEDUP_WINDOW_HOURS * HOUR_MS);
            new_intent
        };
        let results = harness
            .store
            .accept((batch_start..batch_start + MAX_BATCH_ITEMS).map(build_intent).collect())
            .await
            .unwrap();
        assert!(results.iter().all(|result| matches!(result, AcceptResult::Created)));
        let claims = harness
            .claim_batch(claim_request((hour * INTENTS_PER_HOUR + batch_start) as u64, MAX_BATCH_ITEMS as u16))
            .await
            .claims;
        assert_eq!(claims.len(), MAX_BATCH_ITEMS);
        let settle_requests = claims
            .iter()
            .map(|claim| SettleRequest::new(ended(harness, &claim.delivery, State::Accepted), claim.token))
            .collect();
        let settle_results = harness.store.settle(settle_requests).await.unwrap();
        assert!(settle_results.iter().all(|result| *result == WriteResult::Done));
    }
    harness.clock.step(HOUR_MS);
    let record_retention = Duration::from_millis((RECORD_RETENTION_HOURS * HOUR_MS) as u64);
    loop {
        let purge_counts =
            harness.store.purge(PurgeRequest { now: harness.now(), record_retention, limit: 512 }).await.unwrap();
        if purge_counts.contents + purge_counts.records + purge_counts.tombstones == 0 {
            return;
        }
    }
}

/// The store's size at one point in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct StoreSize {
    key_count: usize,
    /// Total bytes of all keys and values.
    key_bytes: usize,
    /// The memory use that Redis reports, which also includes growing hash tables and connections.
    dataset_bytes: usize,
}

fn measure_size(server: &RedisServer) -> StoreSize {
    let mut connection = server.connection();
    let keys: Vec<Vec<u8>> = redis::cmd("KEYS").arg("*").query(&mut connection).unwrap();
    let key_size = |key: &Vec<u8>| -> usize {
        redis::cmd("MEMORY").arg("USAGE").arg(key).arg(&["SAMPLES", "0"]).query(&mut connection).unwrap()
    };
    let key_bytes = keys.iter().map(key_size).sum();
    let info: String = server.query(&["INFO", "memory"]);
    let dataset_bytes = info.lines().find_map(|line| line.strip_prefix("used_memory_dataset:")).unwrap();
    StoreSize { key_count: keys.len(), key_bytes, dataset_bytes: dataset_bytes.trim().parse().unwrap() }
}

/// After the first three epochs, each hour has as many keys as the same hour of any other epoch. Their total size is at
/// most 1% above that of the first full epoch (packed lists vary with the numbers in them), and the server's memory use
/// at most 10% above.
#[tokio::test]
async fn under_steady_load_the_store_size_levels_off() {
    // Disable the slow log: it grows on a busy machine and is not Belfry's data.
    let server = RedisServer::start(RedisOptions::default().with_config_line("slowlog-max-len 0"));
    let clock = ManualClock::new();
    let clocks = Clocks { node: clock.clone(), store: StoreClock::Custom(clock.clone()) };
    let key_names = KeyNames::new("belfry".into(), 1);
    let store = RedisStore::new(
        RedisClient::from_url(&server.url()).unwrap(),
        key_names,
        clocks,
        Arc::new(NoopHealthListener),
        belfry_test_support::redis::unique_instance_id(),
    );
    let harness = Harness::with_store(store, &clock);
    let mut hourly_sizes = Vec::new();
    for hour_index in 0..SIMULATED_HOURS {
        simulate_hour(&harness, hour_index).await;
        hourly_sizes.push(measure_size(&server));
    }
    println!("hourly sizes: {hourly_sizes:?}");
    // Skip the first three epochs. The number of tombstone buckets follows the peak number of tombstones awaiting
    // deletion. That peak depends on the phase of the purge cycle, and is reached within three epochs.
    let epochs: Vec<&[StoreSize]> = hourly_sizes.chunks(HOURS_PER_EPOCH).skip(3).collect();
    let epoch_max = |epoch: &[StoreSize], metric: fn(&StoreSize) -> usize| epoch.iter().map(metric).max().unwrap();
    let (baseline_key_bytes, baseline_dataset_bytes) =
        (epoch_max(epochs[0], |sample| sample.key_bytes), epoch_max(epochs[0], |sample| sample.dataset_bytes));
    for epoch in &epochs {
        for (hour_size, baseline) in epoch.iter().zip(epochs[0]) {
            assert_eq!(hour_size.key_count, baseline.key_count, "{hourly_sizes:?}");
        }
        assert!(
            epoch_max(epoch, |sample| sample.key_bytes) <= baseline_key_bytes + baseline_key_bytes / 100,
            "{hourly_sizes:?}"
        );
        assert!(
            epoch_max(epoch, |sample| sample.dataset_bytes) <= baseline_dataset_bytes + baseline_dataset_bytes / 10,
            "{hourly_sizes:?}"
        );
    }
}
