//! A model of `mirror.lua` with one partition, whose entries are the profiles, the collapse versions, the pauses and
//! the settings.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_admin::settings::StoredSettings;
use belfry_core::ports::changes::without_change_log;
use belfry_core::ports::clock::MonotonicTime;
use belfry_core::ports::documents::{DocumentPart, DocumentStore as _, version_stamp};
use belfry_core::ports::mirror::{
    MirrorBatch, MirrorEntry, MirrorRead, MirrorSource, MirrorState, PartitionLoss, PartitionProgress,
};
use belfry_core::ports::pauses::{PauseId, PauseStore as _};
use belfry_core::ports::recipients::RecipientStore as _;
use belfry_core::records::Result;
use belfry_core::stored;
use belfry_domain::Key;

use super::SimRedis;
use super::script::PEOPLE;
use crate::sim::bugs::Bug;
use crate::sim::faulty_store::FaultyStore;
use crate::sim::scenario::owner;
use crate::sim::workflows::cluster::expect_ready;

const SETTINGS_ENTRY: &str = "settings";

#[derive(Clone, Default)]
pub struct Partition {
    state: MirrorState,
    clock: i64,
    /// The last version that was handed out, and when.
    paced: (i64, i64),
    /// The values when writes were last tracked.
    values: BTreeMap<String, Vec<u8>>,
    /// When each entry was changed.
    pending: BTreeMap<String, i64>,
    last_loss: Option<PartitionLoss>,
    compared_era: Option<Vec<u8>>,
    lease: (String, MonotonicTime),
}

impl Partition {
    fn open_loss(&self) -> Option<PartitionLoss> {
        self.last_loss.filter(|loss| loss.replayed_at.is_none())
    }

    fn has_state(&self, expected: MirrorState) -> bool {
        self.state.generation == expected.generation && self.state.version == expected.version
    }

    fn advance(&mut self, version: i64) {
        self.state.version = version;
        self.clock = self.clock.max(version);
    }
}

impl SimRedis {
    fn now(&self) -> i64 {
        self.world.now().0 * 1_000
    }

    fn write_version(&self, partition: &Partition) -> i64 {
        let (version, paced_at) = partition.paced;
        let elapsed = match self.now() - paced_at {
            _ if self.bug == Some(Bug::VersionsStopWithClock) => 0,
            elapsed @ 0.. => elapsed,
            elapsed => elapsed.abs().min(15_000_000),
        };
        self.now().max(partition.clock + 1).max(version + elapsed * 7 / 8)
    }

    fn values(&self) -> BTreeMap<String, Vec<u8>> {
        let mut values: BTreeMap<String, Vec<u8>> = self.sql(|db| {
            let mut query = db.prepare_cached("SELECT grp, CAST(newest AS BLOB) FROM collapse_groups")?;
            query.query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?.collect()
        });
        values.retain(|_, _| self.bug != Some(Bug::CollapseNotMirrored));
        for name in PEOPLE {
            let stored = expect_ready(self.store.get_recipient(&owner(), name));
            values.extend(stored.map(|stored| (name.to_owned(), serde_json::to_vec(&stored.profile).unwrap())));
        }
        if self.bug != Some(Bug::PausesNotMirrored) {
            let pauses = expect_ready(self.store.list_pauses());
            values.extend(pauses.iter().map(|pause| (pause.id().to_string(), serde_json::to_vec(pause).unwrap())));
        }
        let settings = self.sealed_settings();
        if !settings.is_empty() && self.bug != Some(Bug::SettingsNotMirrored) {
            values.insert(SETTINGS_ENTRY.into(), settings);
        }
        values
    }

    fn sealed_settings(&self) -> Vec<u8> {
        expect_ready(async {
            self.store.get_documents(vec![StoredSettings::key().key], DocumentPart::Whole).await.remove(0)
        })
    }

    pub(super) fn track_writes(&self, partition: &mut Partition) {
        let version = self.write_version(partition);
        let old = std::mem::replace(&mut partition.values, self.values());
        let changed =
            old.keys().chain(partition.values.keys()).filter(|name| old.get(*name) != partition.values.get(*name));
        partition.pending.extend(changed.map(|name| (name.clone(), version)));
    }

    pub(super) fn is_mirrored(&self) -> bool {
        let partition = &mut self.server().partition;
        self.track_writes(partition);
        partition.pending.is_empty() && partition.state.version > 0 && partition.state.fill_version == 0
    }

    fn restore_entry(&self, partition: &Partition, MirrorEntry { name, value, version }: MirrorEntry) {
        const RAISE: &str =
            "INSERT INTO collapse_groups (grp, newest, kept_until) VALUES (?1, CAST(?2 AS INTEGER), 1 << 60)
            ON CONFLICT (grp) DO UPDATE SET newest = max(newest, excluded.newest)";
        let name = String::from_utf8(name).unwrap();
        let is_pause = name.starts_with(PauseId::PREFIX);
        let is_collapse_group = !is_pause && name != SETTINGS_ENTRY && !PEOPLE.contains(&name.as_str());
        match value {
            _ if is_collapse_group => drop(self.sql(|db| db.execute(RAISE, (name, value)))),
            _ if partition.pending.get(&name) >= Some(&version) => {}
            Some(json) if is_pause => {
                drop(expect_ready(self.store.save_pause(&stored::decode("a pause", &json).unwrap())))
            }
            Some(sealed) if name == SETTINGS_ENTRY => {
                let key = StoredSettings::key().key.into();
                let stored = self.sealed_settings();
                assert!(expect_ready(self.store.swap_document(key, version_stamp(&stored), &sealed, None)));
            }
            Some(json) => {
                expect_ready(self.store.put_profile(&owner(), &name, &serde_json::from_slice(&json).unwrap()))
            }
            None => drop(expect_ready(without_change_log(self.store.remove_recipient(&owner(), &name)))),
        }
    }
}

/// The partition as one node sees it.
pub struct FaultyMirrorSource {
    pub redis: Arc<SimRedis>,
    pub network: Arc<FaultyStore>,
}

impl FaultyMirrorSource {
    async fn run<T>(&self, script: impl FnOnce(&mut Partition) -> T) -> Result<T> {
        let call = async {
            let partition = &mut self.redis.server().partition;
            self.redis.track_writes(partition);
            Ok(script(partition))
        };
        self.network.with_faults(call).await
    }
}

#[async_trait]
impl MirrorSource for FaultyMirrorSource {
    fn partition_count(&self) -> u16 {
        1
    }

    /// Simulated workers poll every second.
    fn wake_workers(&self) {}

    /// The only other documents that the script logs are removals, which expire.
    async fn is_permanent_document(&self, key: &Key) -> Result<bool> {
        Ok(*key == StoredSettings::key().key)
    }

    async fn read(&self, _: u16, request: MirrorRead) -> Result<MirrorBatch> {
        self.run(|partition| {
            let now = self.redis.now();
            let state = partition.state;
            let is_behind = partition.open_loss().is_some() || partition.clock < request.confirmed_version;
            let limit = if is_behind || state.generation == MirrorState::NEVER_JOINED { 0 } else { request.limit };
            let taken = Vec::from_iter(partition.pending.clone().into_iter().take(limit));
            let first_version = taken.iter().map(|(_, at)| *at).fold(self.redis.write_version(partition), i64::max) + 1;
            let entries = Vec::from_iter(taken.iter().zip(first_version..).map(|((name, _), version)| MirrorEntry {
                name: name.clone().into_bytes(),
                value: partition.values.get(name).cloned(),
                version,
            }));
            let is_old = limit > 0 && Duration::from_micros(now.abs_diff(state.version)) >= request.max_version_age;
            let new_version = entries.last().map(|last| last.version).or(is_old.then_some(first_version));
            if let Some(version) = new_version {
                partition.clock = version;
                partition.paced = (version, now);
            }
            let is_complete = entries.len() == partition.pending.len() && state.fill_version == 0;
            MirrorBatch {
                state,
                entries,
                pending_count: partition.pending.len(),
                complete_until: if is_complete { now - 1 } else { 0 },
                version: new_version.unwrap_or(state.version),
                is_behind,
                change_times: taken.into_iter().map(|(_, at)| at).collect(),
            }
        })
        .await
    }

    async fn confirm(&self, _: u16, batch: MirrorBatch) -> Result<()> {
        let names = batch.entries.into_iter().map(|entry| String::from_utf8(entry.name).unwrap());
        let stored = BTreeMap::from_iter(names.zip(batch.change_times));
        self.run(|partition| {
            if partition.has_state(batch.state)
                && stored.iter().all(|(name, at)| partition.pending.get(name) >= Some(at))
            {
                partition.pending.retain(|name, at| stored.get(name) != Some(at));
                partition.advance(batch.version);
            }
        })
        .await
    }

    async fn restore(&self, _: u16, expected: MirrorState, entries: Vec<MirrorEntry>, version: i64) -> Result<bool> {
        self.run(|partition| {
            let is_expected = partition.has_state(expected);
            if is_expected {
                entries.into_iter().for_each(|entry| self.redis.restore_entry(partition, entry));
                partition.values = self.redis.values();
                partition.advance(version);
            }
            is_expected
        })
        .await
    }

    async fn join(&self, _: u16, expected: MirrorState, generation: i64, needs_fill: bool) -> Result<()> {
        self.run(|partition| {
            if partition.has_state(expected) {
                partition.clock = self.redis.write_version(partition);
                partition.state =
                    MirrorState { generation, version: 0, fill_version: if needs_fill { partition.clock } else { 0 } };
            }
        })
        .await
    }

    async fn request_fill(&self, _: u16) -> Result<()> {
        self.run(|partition| partition.state.fill_version = self.redis.write_version(partition)).await
    }

    async fn enqueue_all(&self, number: u16, _: i64) -> Result<bool> {
        self.enqueue(number, self.redis.values().into_keys().map(String::into_bytes).collect()).await.map(|()| true)
    }

    async fn enqueue(&self, _: u16, names: Vec<Vec<u8>>) -> Result<()> {
        self.run(|partition| {
            for name in names {
                partition.pending.entry(String::from_utf8(name).unwrap()).or_insert(0);
            }
        })
        .await
    }

    async fn end_fill(&self, _: u16, fill_version: i64) -> Result<()> {
        self.run(|partition| {
            if partition.state.fill_version == fill_version {
                partition.state.fill_version = 0;
            }
        })
        .await
    }

    async fn progress(&self, _: u16) -> Result<PartitionProgress> {
        let call = async {
            let server = self.redis.server();
            Ok(PartitionProgress {
                generation: server.partition.state.generation,
                clock: server.partition.clock,
                last_loss: server.partition.last_loss,
                era: format!("{:?}", server.era_started_at).into_bytes(),
                era_started_at: server.era_started_at,
                compared_era: server.partition.compared_era.clone(),
                server_uptime: Some(Duration::from_secs(
                    self.redis.world.sim.now().as_secs() - server.started_at.as_secs(),
                )),
            })
        };
        self.network.with_faults(call).await
    }

    async fn record_loss(&self, _: u16, version: i64, until: i64) -> Result<()> {
        self.run(|partition| {
            if partition.clock < version {
                let since = partition.open_loss().map_or(partition.clock, |loss| loss.since);
                partition.last_loss = Some(PartitionLoss { since, until, replayed_at: None });
            }
        })
        .await
    }

    async fn end_loss(&self, _: u16, loss: PartitionLoss) -> Result<()> {
        self.run(|partition| {
            if let Some(stored) = partition.last_loss.as_mut().filter(|stored| stored.until == loss.until) {
                stored.replayed_at = Some(self.redis.now());
            }
        })
        .await
    }

    async fn mark_compared(&self, _: u16, progress: &PartitionProgress) -> Result<()> {
        self.run(|partition| partition.compared_era = Some(progress.era.clone())).await
    }

    async fn lease_replay(&self, node: &str, lease: Duration) -> Result<bool> {
        self.run(|partition| {
            let now = self.redis.world.sim.now();
            let (holder, until) = &partition.lease;
            let is_granted = holder == node || *until <= now;
            if is_granted {
                partition.lease = (node.to_owned(), now + lease);
            }
            is_granted
        })
        .await
    }
}
