//! Stores the newest version of each collapse group. A group's deliveries are spread over many shards, so the version
//! is stored in the shard chosen by the group's name.

use std::collections::{BTreeMap, HashMap};

use belfry_core::ports::deliveries::CollapseGroup;
use belfry_domain::UnixMs;

use crate::client::WaitFor;
use crate::codec::{self, Result};
use crate::replies;
use crate::store::{RedisStore, ShardCall, signed_arg};

impl RedisStore {
    /// Raises each group's version to the given one if it is lower, and retains the group at least until the given
    /// time.
    pub(super) async fn raise_collapse_versions(&self, groups: Vec<(CollapseGroup, UnixMs)>) -> Result<()> {
        let mut by_shard: BTreeMap<u16, Vec<Vec<u8>>> = BTreeMap::new();
        for (group, retain_until) in groups {
            let args = by_shard.entry(self.key_names.shard_of_text(&group.group)).or_default();
            args.extend([
                group.group.into_bytes(),
                codec::encode_version(group.version).into_bytes(),
                signed_arg(retain_until.0),
            ]);
        }
        let calls = by_shard.into_iter().map(|(shard, args)| {
            let script = &self.scripts.raise_collapse_versions;
            self.run_on_shard(ShardCall { shard, script, keys: Vec::new(), args, wait_for: WaitFor::Durable })
        });
        futures::future::try_join_all(calls).await?;
        Ok(())
    }

    /// Returns each group's newest version, or `None` if none is stored. Groups in an unreachable shard are omitted.
    pub(super) async fn newest_collapse_versions(&self, groups: Vec<String>) -> HashMap<String, Option<i64>> {
        let mut by_shard: BTreeMap<u16, Vec<String>> = BTreeMap::new();
        for group in groups {
            let shard_groups = by_shard.entry(self.key_names.shard_of_text(&group)).or_default();
            if !shard_groups.contains(&group) {
                shard_groups.push(group);
            }
        }
        let calls = by_shard.into_iter().map(|(shard, groups)| async move {
            let args = groups.iter().map(|group| group.clone().into_bytes()).collect();
            let script = &self.scripts.newest_collapse_versions;
            let reply = self
                .run_on_shard(ShardCall { shard, script, keys: Vec::new(), args, wait_for: WaitFor::Executed })
                .await?;
            let versions = replies::into_list(reply.into_iter().next().unwrap_or(redis::Value::Nil))?;
            let mut newest_versions = Vec::new();
            for (group, version) in groups.into_iter().zip(versions) {
                let version = replies::into_optional_bytes(version)?;
                newest_versions.push((group, version.map(|text| codec::decode_version(&text)).transpose()?));
            }
            Result::Ok(newest_versions)
        });
        futures::future::join_all(calls).await.into_iter().flatten().flatten().collect()
    }
}
