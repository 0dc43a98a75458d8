//! Scans and rewrites values as bytes.

use belfry_core::crypto::identities::{ciphertext_in_profile, profile_prefix};
use belfry_core::ports::raw::{Collection, RawEntry, RawValue, ScanCursor, ScanPage};
use belfry_core::ports::records::WorkQueue;
use redis::Value;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::{Result, corrupt, decode_key};
use crate::replies;
use crate::store::{RedisStore, decimal_arg};

/// Returns the arguments with which the admin script stores or rewrites a snapshot.
pub(super) fn snapshot_args(version: Vec<u8>, value: RawValue, time_or_stamp: Vec<u8>) -> Vec<Vec<u8>> {
    let digests = value.attachments.iter().flat_map(|attachment| *attachment.id.as_bytes()).collect();
    let mut args = vec![version, value.body, time_or_stamp, digests];
    args.extend(value.attachments.iter().map(|attachment| attachment.content.to_vec()));
    args
}

impl RedisStore {
    pub(super) async fn scan_raw(&self, collection: Collection, cursor: ScanCursor, limit: u16) -> Result<ScanPage> {
        let names = &self.key_names;
        let shard = cursor.shard;
        if shard >= names.shard_count() {
            return Ok(ScanPage::default());
        }
        // On a Cluster a script can read only one shard. Elsewhere, one pass over the keys finds all documents.
        let (operation, root, is_per_shard) = match collection {
            Collection::Documents => ("scan_documents", names.workflows(shard), self.client.is_cluster()),
            Collection::Records => ("scan_records", names.workflows(shard), true),
            Collection::Snapshots => ("scan_snapshots", names.installation(""), false),
            Collection::Identities => ("scan_profiles", names.workflows(shard), self.client.is_cluster()),
        };
        let is_in_profiles = collection == Collection::Identities;
        let only_shard = is_per_shard.then_some(shard);
        let pattern =
            if is_in_profiles { names.recipient_pattern(only_shard) } else { names.document_pattern(only_shard) };
        let args = vec![operation.into(), decimal_arg(cursor.position), decimal_arg(limit), pattern];
        let [position, rows] = replies::into_array(self.run_raw_script(vec![root], args, WaitFor::Executed).await?)?;
        let mut entries = Vec::new();
        for [id, stamp] in replies::into_rows(rows)? {
            let id = replies::into_bytes(id)?;
            let stamp = replies::into_bytes(stamp)?;
            let stamp = if is_in_profiles { ciphertext_in_profile(&stamp) } else { Some(stamp) };
            entries.extend(stamp.map(|stamp| RawEntry { id, stamp }));
        }
        let next = match replies::into_string(position)?.parse().map_err(|_| corrupt("a scan cursor"))? {
            0 => is_per_shard.then_some(ScanCursor { shard: shard + 1, position: 0 }),
            position => Some(ScanCursor { shard, position }),
        };
        Ok(ScanPage { entries, next })
    }

    pub(super) async fn rewrite_raw(&self, collection: Collection, entry: RawEntry, value: RawValue) -> Result<bool> {
        let operation = match collection {
            Collection::Documents => "rewrite_document",
            Collection::Records => "rewrite_record",
            Collection::Identities => return self.rewrite_identity(entry, &value.body).await,
            Collection::Snapshots => {
                let args = snapshot_args(entry.id, value, entry.stamp);
                return Ok(
                    self.run_installation_op("rewrite_template", args, WaitFor::Durable).await? == Some(Value::Int(1))
                );
            }
        };
        let key = decode_key(&entry.id)?;
        let keys = vec![self.key_names.workflows(self.key_names.shard_of(&key)), self.key_names.document(&key)];
        let args =
            vec![operation.into(), entry.id, entry.stamp, value.body, decimal_arg(WorkQueue::SHARED.len() as u64)];
        Ok(self.run_raw_script(keys, args, WaitFor::Durable).await? == Value::Int(1))
    }

    async fn rewrite_identity(&self, entry: RawEntry, ciphertext: &[u8]) -> Result<bool> {
        let names = &self.key_names;
        let digest = entry.id.try_into().map_err(|_| corrupt("a name"))?;
        let keys = vec![names.workflows(names.shard_of_digest(&digest)), names.recipient(&digest)];
        let args =
            vec!["rewrite_profile".into(), profile_prefix(&entry.stamp).into(), profile_prefix(ciphertext).into()];
        Ok(self.run_raw_script(keys, args, WaitFor::Durable).await? == Value::Int(1))
    }

    async fn run_raw_script(&self, keys: Vec<Vec<u8>>, args: Vec<Vec<u8>>, wait_for: WaitFor) -> Result<Value> {
        self.ensure_same_installation()?;
        self.client.run(ScriptCall { script: &self.scripts.raw, keys, args, wait_for, generation: None }).await
    }
}
