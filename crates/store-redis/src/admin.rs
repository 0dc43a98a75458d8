//! Stores the installation's layout (schema version and shard count), its secret and template snapshots.

use std::collections::BTreeSet;

use async_trait::async_trait;
use belfry_core::message::attachments::{AttachmentBlob, AttachmentId};
use belfry_core::ports::installation::InstallationStore;
use belfry_core::ports::markers::{Marker, Markers};
use belfry_core::ports::raw::{Collection, RawEntry, RawValue, ScanCursor, ScanPage};
use belfry_domain::UnixMs;
use redis::Value;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::{Result, corrupt};
use crate::raw::snapshot_args;
use crate::replies;
use crate::store::{LAYOUT_WITH_MARKERS, RedisStore, decimal_arg, signed_arg};

/// A template that no node has used for this long is deleted. This is longer than a notification can be scheduled ahead
/// (90 days), retried and retained.
const TEMPLATE_RETENTION_MS: i64 = 200 * 86_400_000;
const TEMPLATE_PURGE_BATCH_SIZE: u64 = 128;
const MAX_SHARDS: u16 = 256;

impl RedisStore {
    /// Runs an admin script operation without checking that Redis still holds this node's original installation.
    pub(super) async fn run_admin_unchecked(
        &self,
        operation: &str,
        args: Vec<Vec<u8>>,
        wait_for: WaitFor,
    ) -> Result<Option<Value>> {
        let mut all_args = vec![operation.as_bytes().to_vec()];
        all_args.extend(args);
        let keys = vec![self.key_names.installation("install")];
        let script = self.scripts.admin.allowing_oom(wait_for == WaitFor::Durable || operation == "record_loss");
        let reply = self.client.run(ScriptCall { script, keys, args: all_args, wait_for, generation: None }).await?;
        // Redis truncates a Lua array at its first nil, so the reply may be empty.
        Ok(replies::into_list(reply)?.into_iter().next())
    }

    /// What a starting node waits for when it writes a value that the store has already. If the installation's primary
    /// lacks replicas, the node must still come up and serve the other shards.
    fn wait_for_existing(&self) -> WaitFor {
        let lacks_replicas = self.client.lacks_replicas(&self.key_names.installation("install"));
        if lacks_replicas && self.client.is_cluster() { WaitFor::Executed } else { WaitFor::Durable }
    }

    /// Returns the stored layout version and shard count, first storing the given ones if none exist.
    pub(super) async fn init_layout(&self, layout_version: u64, shard_count: u16) -> Result<(u64, u16)> {
        let args = vec![layout_version.to_string().into_bytes(), shard_count.to_string().into_bytes()];
        let reply = self.run_installation_op("layout", args, self.wait_for_existing()).await?;
        let reply = reply.ok_or_else(|| corrupt("the layout"))?;
        let [layout_version, shard_count] = replies::into_array(reply)?;
        parse_layout(&layout_version, &shard_count)
    }

    /// Returns the stored layout version and shard count, or `None` if none exist. Writes nothing.
    pub(super) async fn stored_layout(&self) -> Result<Option<(u64, u16)>> {
        let reply = self
            .run_installation_op("fixed", Vec::new(), WaitFor::Executed)
            .await?
            .ok_or_else(|| corrupt("the layout"))?;
        match replies::into_array(reply)? {
            [Value::Nil, _] | [_, Value::Nil] => Ok(None),
            [layout_version, shard_count] => parse_layout(&layout_version, &shard_count).map(Some),
        }
    }

    /// Runs an operation that returns the markers, and remembers them.
    async fn run_marker_op(&self, operation: &str, args: Vec<Vec<u8>>, wait_for: WaitFor) -> Result<Markers> {
        let reply = self.run_installation_op(operation, args, wait_for).await?.ok_or_else(|| corrupt("the markers"))?;
        let mut markers = Markers::new();
        for [name, value] in replies::into_rows(reply)? {
            markers.insert(Marker::from_name(&replies::into_string(name)?)?, replies::into_string(value)?);
        }
        self.known_markers.lock().clone_from(&markers);
        Ok(markers)
    }

    /// Refreshes the last-used time of this node's templates, and deletes those that no node has used for a long time.
    pub(super) async fn purge_templates(&self, now: UnixMs) -> Result<()> {
        let versions_in_use: BTreeSet<String> = self.stored_template_versions.lock().clone();
        let mut args = vec![
            signed_arg(now.0 - TEMPLATE_RETENTION_MS),
            TEMPLATE_PURGE_BATCH_SIZE.to_string().into_bytes(),
            signed_arg(now.0),
        ];
        args.extend(versions_in_use.into_iter().map(String::into_bytes));
        self.run_installation_op("purge_templates", args, WaitFor::Executed).await.map(drop)
    }
}

fn parse_layout(layout_version: &Value, shard_count: &Value) -> Result<(u64, u16)> {
    let (layout_version, shard_count) = (replies::parse_i64(layout_version)?, replies::parse_i64(shard_count)?);
    let layout_version = u64::try_from(layout_version).map_err(|_| corrupt("the layout"))?;
    let shard_count = u16::try_from(shard_count).ok().filter(|shard_count| (1..=MAX_SHARDS).contains(shard_count));
    Ok((layout_version, shard_count.ok_or_else(|| corrupt("the number of shards"))?))
}

#[async_trait]
impl InstallationStore for RedisStore {
    async fn get_or_init_secret(&self, candidate: [u8; 32]) -> Result<[u8; 32]> {
        let stored_secret =
            self.run_installation_op("secret", vec![candidate.to_vec()], self.wait_for_existing()).await?;
        let stored_secret = replies::into_bytes(stored_secret.ok_or_else(|| corrupt("the secret"))?)?;
        let secret: [u8; 32] = stored_secret.try_into().map_err(|_| corrupt("the secret"))?;
        Ok(*self.secret.get_or_init(|| secret))
    }

    async fn get_markers(&self) -> Result<Markers> {
        self.run_marker_op("markers", Vec::new(), WaitFor::Executed).await
    }

    async fn set_marker(&self, marker: Marker, value: Option<String>) -> Result<()> {
        let mut args = vec![decimal_arg(LAYOUT_WITH_MARKERS), marker.name().into()];
        args.extend(value.map(String::into_bytes));
        self.run_marker_op("set_marker", args, WaitFor::Durable).await.map(drop)
    }

    async fn put_raw_snapshot(&self, version: &str, value: RawValue) -> Result<()> {
        let args = snapshot_args(version.into(), value, signed_arg(self.clock.now().0));
        let mut wait_for = self.wait_for_existing();
        if wait_for == WaitFor::Executed && self.get_raw_snapshot(version).await?.is_none() {
            wait_for = WaitFor::Durable;
        }
        self.run_installation_op("keep_template", args, wait_for).await?;
        self.stored_template_versions.lock().insert(version.to_owned());
        Ok(())
    }

    async fn get_raw_snapshot(&self, version: &str) -> Result<Option<RawValue>> {
        let reply = self.run_installation_op("template", vec![version.as_bytes().to_vec()], WaitFor::Executed).await?;
        let Some(reply) = reply.filter(|reply| matches!(reply, Value::Array(_))) else { return Ok(None) };
        let mut parts = replies::into_list(reply)?.into_iter().map(replies::into_bytes);
        let body = parts.next().ok_or_else(|| corrupt("a template"))??;
        let mut attachments = Vec::new();
        while let Some(digest) = parts.next().transpose()? {
            let digest = digest.try_into().map_err(|_| corrupt("a template"))?;
            let content = parts.next().ok_or_else(|| corrupt("a template"))??;
            attachments.push(AttachmentBlob { id: AttachmentId::from_bytes(digest), content: content.into() });
        }
        Ok(Some(RawValue { body, attachments }))
    }

    async fn scan(&self, collection: Collection, cursor: ScanCursor, limit: u16) -> Result<ScanPage> {
        self.scan_raw(collection, cursor, limit).await
    }

    async fn rewrite(&self, collection: Collection, entry: RawEntry, value: RawValue) -> Result<bool> {
        self.rewrite_raw(collection, entry, value).await
    }
}
