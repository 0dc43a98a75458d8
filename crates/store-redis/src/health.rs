//! Health checks: whether the store is usable, and what data it has lost.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::ports::StoreError;

use crate::client::{ServerMemory, WaitFor};
use crate::codec::{self, Result, corrupt};
use crate::replies;
use crate::store::{RedisStore, ShardCall, decimal_arg};

impl RedisStore {
    /// Checks the servers' configuration and that each shard accepts a write and a claim. Returns a message for each
    /// partial failure. A partial failure is not an error, because a Cluster that has lost one server still works, and
    /// failing readiness on every Belfry node would stop all traffic.
    pub(super) async fn probe_all_shards(&self) -> Result<Vec<String>> {
        let probes = (0..self.key_names.shard_count()).map(|shard| self.probe_shard(shard));
        let probe_results = futures::future::join_all(probes).await;
        let any_available = probe_results.iter().any(Result::is_ok);
        let mut failed_shards_by_error: BTreeMap<String, (StoreError, Vec<String>)> = BTreeMap::new();
        for (shard, error) in (0_u16..).zip(probe_results).filter_map(|(shard, result)| Some((shard, result.err()?))) {
            failed_shards_by_error
                .entry(error.to_string())
                .or_insert_with(|| (error, Vec::new()))
                .1
                .push(shard.to_string());
        }
        if let Some((error, _)) = failed_shards_by_error.values().next().filter(|_| !any_available) {
            return Err(error.clone());
        }
        let findings = self.client.check().await;
        // The whole store is unavailable if no server is usable, or if a server's settings allow it to evict records.
        let unusable_count = findings.iter().filter(|finding| finding.code != "slots").count();
        let all_servers_unusable = unusable_count >= self.client.primary_count();
        if let Some(finding) = findings.iter().find(|finding| all_servers_unusable || finding.risks_data_loss()) {
            return Err(StoreError::Unavailable(finding.text.clone().into()));
        }
        let shard_count = self.key_names.shard_count();
        let shard_messages =
            failed_shards_by_error.into_values().map(|(error, shard_ids)| match shard_ids.as_slice() {
                [shard] => format!("shard {shard} of {shard_count}: {error}"),
                multiple_ids => format!("shards {} of {shard_count}: {error}", multiple_ids.join(", ")),
            });
        Ok(shard_messages.chain(findings.into_iter().map(|finding| finding.text)).collect())
    }

    /// Writes a value and reads it back, which also raises the shard's sequence number.
    pub(super) async fn write_probe(&self, shard: u16, wait_for: WaitFor) -> Result<()> {
        let call = ShardCall { shard, script: &self.scripts.probe, keys: Vec::new(), args: Vec::new(), wait_for };
        let [succeeded] = self.run_on_shard(call).await?.try_into().map_err(|_| corrupt("a script reply"))?;
        if replies::parse_i64(&succeeded)? == 1 { Ok(()) } else { Err(corrupt("the probe value")) }
    }

    async fn probe_shard(&self, shard: u16) -> Result<()> {
        self.write_probe(shard, WaitFor::Executed).await?;
        // Run the script that every claim needs, with a worker and a lane that do not exist.
        let args = vec![
            decimal_arg(0_u64),
            codec::encode_worker_name("probe")?.to_vec(),
            vec![0; 8],
            b"n".to_vec(),
            decimal_arg(1_u64),
            decimal_arg(1_u64),
            decimal_arg(0_u64),
            Vec::new(),
            b"probe".to_vec(),
            decimal_arg(1_u64),
            b"probe".to_vec(),
            decimal_arg(1_u64),
        ];
        let script = &self.scripts.claim;
        self.run_on_shard(ShardCall { shard, script, keys: Vec::new(), args, wait_for: WaitFor::Executed })
            .await
            .map(drop)
    }

    /// Whether the last check, about a second ago, found that this node can write.
    #[must_use]
    pub fn is_writable(&self) -> bool {
        !self.is_cut_off.load(Ordering::SeqCst)
    }

    pub(super) fn lacks_replicas(&self, shard: u16) -> bool {
        self.client.waits_for_replicas() && self.client.lacks_replicas(&self.key_names.sequence(shard))
    }

    /// Finds the primaries that have too few replicas, and claims nothing from their shards for `pause`. No call could be
    /// made for such a claim, and it would take a permit from the other shards.
    pub(super) async fn check_replicas(&self, pause: Duration) -> Result<()> {
        if !self.client.waits_for_replicas() {
            return Ok(());
        }
        let result = self.client.wait_durable_anywhere().await;
        for shard in (0..self.key_names.shard_count()).filter(|shard| self.lacks_replicas(*shard)) {
            self.shards[usize::from(shard)].pause(self.clock.monotonic() + pause);
        }
        result
    }

    /// Describes how the servers' replication falls short of what a failure needs.
    pub async fn replication_advice(&self) -> Vec<String> {
        self.client.replication_advice().await
    }

    /// Returns the problems that make the servers unfit for use, whether or not an installation exists there.
    pub async fn server_problems(&self) -> Vec<String> {
        let findings = self.client.check().await.into_iter().map(|finding| finding.text);
        findings.chain(self.client.refused_commands().await).collect()
    }

    /// Returns the checks that are weaker or impossible because a server restricts `INFO` or `CONFIG`.
    pub async fn server_limitations(&self) -> Vec<String> {
        self.client.limitations().await
    }

    /// Returns the memory usage of every primary, or `None` if any primary does not report it.
    pub async fn server_memory(&self) -> Option<Vec<ServerMemory>> {
        self.client.memory().await
    }

    /// Describes each server that would lose acknowledged writes in a crash.
    pub async fn persistence_risks(&self) -> Vec<String> {
        self.client.persistence_risks().await
    }

    /// Returns what needs an operator's attention: server configuration problems, then the data that shards have lost,
    /// oldest first.
    ///
    /// # Errors
    /// [`StoreError`] if the shards cannot be read and the servers show no problem that could explain it.
    pub async fn findings(&self) -> Result<Vec<String>> {
        let mut findings = self.server_problems().await;
        let inspections = (0..self.key_names.shard_count()).map(|shard| self.inspect_shard(shard));
        match futures::future::try_join_all(inspections).await {
            Ok(reports) => findings.extend(reports.into_iter().flat_map(|report| report.losses)),
            Err(error) if findings.is_empty() => return Err(error),
            Err(error) => findings.push(error.to_string()),
        }
        Ok(findings)
    }
}
