//! Finds the work that is due, with one script for a single server and one for each slot of a Cluster. It reads the
//! queues themselves, so no writer has to announce its work.

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::due::{ProbeReport, ProbeRequest, Work};
use belfry_core::ports::records::WorkQueue;
use belfry_domain::{Lane, UnixMs};
use futures::future::join_all;
use redis::Value;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::{Result, corrupt};
use crate::replies;
use crate::store::{RedisStore, ShardWatermark, decimal_arg};

/// How long after an epoch's last move `take_movable.lua` compacts its index.
const COMPACTION_DELAY: Duration = Duration::from_secs(5);

/// What a key says about work.
#[derive(Clone, Copy)]
enum Meaning<'a> {
    /// There is work while the key exists.
    Present(Work),
    /// Work is due this long after the lowest score.
    Head(Work, Duration),
    /// Deliveries are due at the lowest score.
    LaneHead { lane: &'a Lane, is_isolated: bool },
    /// The key is a document, whose stamp is the work's version.
    Stamp(Work),
    /// The key lists the tenant groups' queues that have records.
    GroupedQueues,
    /// The key is the state of a mirror's partition.
    MirrorState,
}

/// A key that the probe reads. Partitions are numbered as the mirror's: the shards, the installation, the schedules.
struct WatchedKey<'a> {
    partition: u16,
    name: Vec<u8>,
    meaning: Meaning<'a>,
}

impl WatchedKey<'_> {
    fn to_arg(&self, existing_keys: &HashSet<Vec<u8>>) -> Vec<u8> {
        let reader = match self.meaning {
            Meaning::Present(_) => b'e',
            Meaning::Head(..) | Meaning::LaneHead { .. } => b'h',
            Meaning::Stamp(_) => b's',
            Meaning::GroupedQueues => b'g',
            Meaning::MirrorState => b'm',
        };
        let mut arg = vec![if existing_keys.contains(&self.name) { reader.to_ascii_uppercase() } else { reader }];
        arg.extend_from_slice(&self.name);
        arg
    }
}

/// What the scripts of one probe have found.
#[derive(Default)]
struct Found {
    report: ProbeReport,
    existing_keys: HashSet<Vec<u8>>,
    /// By shard, and then by lane and whether the deliveries are isolated.
    lane_heads: HashMap<u16, HashMap<(Lane, bool), UnixMs>>,
    mirror_versions: HashMap<u16, i64>,
}

impl Found {
    /// Makes the report cover the key's work, even if the key is missing.
    fn add_watched(&mut self, key: &WatchedKey<'_>) {
        if let Meaning::Present(work) | Meaning::Head(work, _) | Meaning::Stamp(work) = key.meaning {
            self.report.add_due(work, None);
        }
    }

    fn add_value(&mut self, key: &WatchedKey<'_>, queue_number: i64, value: Value) -> Result<()> {
        self.existing_keys.insert(key.name.clone());
        let time = || replies::parse_i64(&value).map(UnixMs);
        match key.meaning {
            Meaning::Present(work) => self.report.add_present(work, true),
            Meaning::Head(work, delay) => self.report.add_due(work, Some(time()?.plus(delay))),
            Meaning::LaneHead { lane, is_isolated } => {
                self.report.add_due(Work::Deliveries, Some(time()?));
                self.lane_heads.entry(key.partition).or_default().insert((lane.clone(), is_isolated), time()?);
            }
            Meaning::GroupedQueues => {
                if let Some(queue) = u8::try_from(queue_number).ok().and_then(WorkQueue::from_number) {
                    self.report.add_due(Work::of_queue(queue), Some(time()?));
                }
            }
            Meaning::MirrorState => {
                self.mirror_versions.insert(key.partition, replies::parse_i64(&value)?);
            }
            Meaning::Stamp(work) => self.report.add_version(work, &replies::into_bytes(value)?),
        }
        Ok(())
    }
}

/// The reply of one script.
struct GroupReply<'a> {
    partitions: Range<u16>,
    /// The server's time, in microseconds.
    read_at: i64,
    write_counts: Vec<i64>,
    keys: Vec<&'a WatchedKey<'a>>,
    rows: Vec<[Value; 3]>,
}

impl RedisStore {
    /// Fails unless every partition answers and none has gone back.
    pub(super) async fn find_work_in_partitions(&self, request: &ProbeRequest) -> Result<ProbeReport> {
        self.ensure_clock_in_sync()?;
        self.ensure_same_installation()?;
        let started_at = self.clock.monotonic();
        let keys = self.watched_keys(request);
        let partition_count = self.key_names.shard_count() + 2;
        let calls: Vec<_> =
            self.script_groups(partition_count).into_iter().map(|group| self.read_group(group, &keys)).collect();
        let group_replies = join_all(calls).await.into_iter().collect::<Result<Vec<_>>>()?;

        let mut found = Found::default();
        let mut read_times = Vec::new();
        keys.iter().for_each(|key| found.add_watched(key));
        for reply in group_replies {
            read_times.extend(reply.partitions.map(|_| reply.read_at));
            for write_count in reply.write_counts {
                found.report.add_version(Work::Writes, &write_count.to_be_bytes());
            }
            for [index, queue_number, value] in reply.rows {
                let key = reply.keys.get(replies::parse_i64(&index)? as usize);
                let key = key.ok_or_else(|| corrupt("a script reply"))?;
                found.add_value(key, replies::parse_i64(&queue_number)?, value)?;
            }
        }
        let Found { mut report, existing_keys, mut lane_heads, mirror_versions } = found;
        *self.probed_keys.lock() = existing_keys;
        for (number, shard) in (0_u16..).zip(&self.shards) {
            shard.check_due_cache(&lane_heads.remove(&number).unwrap_or_default(), started_at, self.clock.now());
            // Only another claim request finds out what an unanswered one has taken.
            report.add_present(Work::Deliveries, shard.has_unconfirmed_claims());
        }
        if request.has_records {
            WorkQueue::all().for_each(|queue| report.add_due(Work::of_queue(queue), None));
        }
        let versions = (0..partition_count).map(|partition| mirror_versions.get(&partition));
        report.add_present(Work::Mirror, !versions.eq(request.mirror_versions.iter().map(Some)));
        if report.due_at(Work::Mirror).is_none() {
            report.mirror_complete_until = read_times;
        }
        Ok(report)
    }

    /// Splits the first `count` partitions into the groups that one script can read.
    pub(super) fn script_groups(&self, count: u16) -> Vec<Range<u16>> {
        let size = if self.client.is_cluster() { 1 } else { count };
        (0..count).step_by(size.into()).map(|first| first..first + size).collect()
    }

    fn key_in_partition(&self, partition: u16, name: &str) -> Vec<u8> {
        match partition.checked_sub(self.key_names.shard_count()) {
            None => self.key_names.key_in_shard(partition, name.as_bytes()),
            Some(0) => self.key_names.installation(name),
            Some(_) => self.key_names.schedules(name.as_bytes()),
        }
    }

    fn watched_keys<'a>(&self, request: &'a ProbeRequest) -> Vec<WatchedKey<'a>> {
        let installation = self.key_names.shard_count();
        let schedules = installation + 1;
        let mut keys = Vec::new();
        let mut watch = |partitions: Range<u16>, name: &str, meaning: Meaning<'a>| {
            for partition in partitions {
                keys.push(WatchedKey { partition, name: self.key_in_partition(partition, name), meaning });
            }
        };
        let shards = || 0..installation;
        let head = |work: Work| Meaning::Head(work, Duration::ZERO);
        for lane in &request.lanes {
            watch(shards(), &format!("t:n{lane}"), Meaning::LaneHead { lane, is_isolated: false });
            watch(shards(), &format!("t:a{lane}"), Meaning::LaneHead { lane, is_isolated: true });
        }
        watch(shards(), "receipts", head(Work::Receipts));
        watch(shards(), "gd", head(Work::Digests));
        watch(shards(), "walks", Meaning::Present(Work::Broadcasts));
        watch(0..schedules, "changes", Meaning::Present(Work::Changes));
        watch(installation..schedules, "pauses", Meaning::Present(Work::Pauses));
        watch(schedules..schedules + 1, "due", head(Work::Schedules));
        for journal in &request.journals {
            watch(shards(), &format!("j:{journal}"), Meaning::Present(Work::Journals));
        }
        if request.has_records {
            for queue in WorkQueue::SHARED {
                watch(shards(), &format!("wf:q{}", queue.number()), head(Work::of_queue(queue)));
            }
            watch(shards(), "wf:g", Meaning::GroupedQueues);
        }
        if let Some(move_after) = request.move_after {
            watch(shards(), "changed", Meaning::Head(Work::Moves, move_after));
            watch(shards(), "moving", head(Work::Moves));
            watch(shards(), "draining", Meaning::Head(Work::Moves, COMPACTION_DELAY));
        }
        if !request.mirror_versions.is_empty() {
            watch(0..schedules + 1, "mirror", Meaning::MirrorState);
            watch(0..schedules + 1, "unmirrored", Meaning::Present(Work::Mirror));
            // The mirror is incomplete while deleted topics still have subscriptions.
            watch(shards(), "tp:x", Meaning::Present(Work::Mirror));
        }
        let documents = request.documents.iter().map(|key| (key, Meaning::Stamp(Work::Document(*key))));
        let lists = request.lists.iter().map(|key| (key, Meaning::Present(Work::List(*key))));
        for (key, meaning) in documents.chain(lists) {
            keys.push(WatchedKey {
                partition: self.key_names.shard_of(key),
                name: self.key_names.document(key),
                meaning,
            });
        }
        keys
    }

    async fn read_group<'a>(&self, partitions: Range<u16>, keys: &'a [WatchedKey<'a>]) -> Result<GroupReply<'a>> {
        let shards: Vec<u16> = (partitions.start..partitions.end.min(self.key_names.shard_count())).collect();
        let generation = self.client.generation();
        let mut args = vec![decimal_arg(shards.len() as u64)];
        for shard in &shards {
            self.prepare_shard(*shard, generation).await?;
            let watermark = ShardWatermark::from_shard(&self.shards[usize::from(*shard)]);
            args.extend([decimal_arg(watermark.sequence), watermark.era.as_bytes().to_vec()]);
        }
        let keys: Vec<_> = keys.iter().filter(|key| partitions.contains(&key.partition)).collect();
        args.extend(self.key_args(&keys));
        let mut script_keys: Vec<_> = shards.iter().map(|shard| self.key_names.sequence(*shard)).collect();
        if shards.is_empty() {
            script_keys.push(self.key_in_partition(partitions.start, "never"));
        }
        let script = &self.scripts.find_work;
        let call =
            ScriptCall { script, keys: script_keys, args, wait_for: WaitFor::Executed, generation: Some(generation) };
        let [read_at, gone_back, sequences, rows] = replies::into_array(self.client.run(call).await?)?;
        let gone_back = replies::into_list(gone_back)?;
        if !gone_back.is_empty() {
            let mut recoveries = Vec::new();
            for index in gone_back {
                let shard =
                    shards.get(replies::parse_i64(&index)? as usize).ok_or_else(|| corrupt("a script reply"))?;
                recoveries.push(self.verify_shard(*shard));
            }
            join_all(recoveries).await;
            return Err(StoreError::Unavailable("a shard is being checked for lost writes".into()));
        }
        let mut write_counts = Vec::new();
        for (shard, [sequence, write_count]) in shards.iter().zip(replies::into_rows::<2>(sequences)?) {
            self.observe_sequence(*shard, replies::parse_i64(&sequence)?.unsigned_abs(), WaitFor::Executed);
            write_counts.push(replies::parse_i64(&write_count)?);
        }
        let read_at = replies::parse_i64(&read_at)?;
        Ok(GroupReply { partitions, read_at, write_counts, keys, rows: replies::into_rows(rows)? })
    }

    fn key_args(&self, keys: &[&WatchedKey<'_>]) -> Vec<Vec<u8>> {
        let existing_keys = self.probed_keys.lock();
        keys.iter().map(|key| key.to_arg(&existing_keys)).collect()
    }
}
