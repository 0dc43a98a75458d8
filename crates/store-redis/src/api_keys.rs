//! Stores API keys and their index by tenant.
//!
//! Neither a store copy nor the mirror brings the index along, and the first release wrote none. So every read of the index
//! first compares its size with the number of keys, and adds the missing keys.

use std::sync::atomic::Ordering;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::{
    ApiKey, ApiKeyPage, ApiKeyStore, MAX_KEY_PAGE_SIZE, owner_index_entry, parse_owner_index_entry,
};
use belfry_core::ports::changes::Change;
use belfry_core::ports::deliveries::Owner;
use belfry_core::stored;
use belfry_domain::UnixMs;
use redis::Value;

use crate::client::WaitFor;
use crate::codec::{Result, corrupt, reply};
use crate::replies;
use crate::store::{RedisStore, decimal_arg, signed_arg};

/// Number of keys that one call examines when the index is incomplete.
const BACKFILL_BATCH_SIZE: u64 = 500;

impl RedisStore {
    /// Looks up an API key and returns its stored JSON together with the decoded key.
    async fn load_api_key(&self, operation: &str, lookup_value: &str) -> Result<Option<(Vec<u8>, ApiKey)>> {
        let initialized_flag = u64::from(self.initialized.load(Ordering::SeqCst));
        let script_reply = self
            .run_installation_op(
                operation,
                vec![lookup_value.as_bytes().to_vec(), decimal_arg(initialized_flag)],
                WaitFor::Executed,
            )
            .await?;
        if matches!(script_reply, Some(Value::Int(reply::KEYS_LOST))) {
            // Report an outage: "no such key" would make callers give up permanently.
            let message = "Redis lost data, including the API keys: restore a backup or create new keys";
            return Err(StoreError::Unavailable(message.into()));
        }
        let Some(body) = script_reply.map(replies::into_optional_bytes).transpose()?.flatten() else { return Ok(None) };
        let key = decode_api_key(&body)?;
        Ok(Some((body, key)))
    }

    /// Returns whether the key exists.
    async fn update_api_key(&self, id: &str, change: &Change, update: impl Fn(&mut ApiKey)) -> Result<bool> {
        loop {
            let Some((previous_body, mut key)) = self.load_api_key("key_by_id", id).await? else { return Ok(false) };
            update(&mut key);
            let args = vec![id.as_bytes().to_vec(), previous_body, encode_api_key(&key)?];
            let swap_reply = self.run_installation_op(&self.logged("put_key", change), args, WaitFor::Durable).await?;
            // Any reply but 1 means that the key was modified concurrently, so read it again.
            if matches!(swap_reply, Some(Value::Int(1))) {
                self.track_write(&self.key_names.installation("install")).await;
                return Ok(true);
            }
        }
    }

    /// Runs an operation whose reply is a list.
    async fn run_list_op(&self, operation: &str, args: Vec<Vec<u8>>) -> Result<Vec<Value>> {
        let script_reply = self.run_installation_op(operation, args, WaitFor::Executed).await?;
        replies::into_list(script_reply.ok_or_else(|| corrupt("a script reply"))?)
    }

    /// Indexes the keys that are not indexed yet, newest first. Safe to interrupt, and to run on several nodes at once.
    async fn backfill_tenant_index(&self) -> Result<()> {
        let mut offset = 0_u64;
        loop {
            let range_args = vec![decimal_arg(offset), decimal_arg(offset + BACKFILL_BATCH_SIZE - 1)];
            let reply_items = self.run_list_op("unindexed_keys", range_args).await?;
            let [examined_count, unindexed_keys] = replies::into_array(Value::Array(reply_items))?;
            let mut args = Vec::new();
            for [member, body] in replies::into_rows::<2>(unindexed_keys)? {
                let member = replies::into_bytes(member)?;
                if let Ok(key) = decode_api_key(&replies::into_bytes(body)?) {
                    let owner = owner_index_entry(&key.tenant, &key.environment);
                    args.extend([member, key.tenant.into_bytes(), owner.into_bytes()]);
                } else {
                    tracing::warn!("an API key is unreadable, so it was left out of the tenant index");
                    args.extend([member, Vec::new(), Vec::new()]);
                }
            }
            if !args.is_empty() {
                self.run_installation_op("index_keys", args, WaitFor::Executed).await?;
            }
            if replies::parse_i64(&examined_count)? == 0 {
                return Ok(());
            }
            offset += BACKFILL_BATCH_SIZE;
        }
    }
}

fn decode_api_key(body: &[u8]) -> Result<ApiKey> {
    stored::decode("an API key", body)
}

fn encode_api_key(key: &ApiKey) -> Result<Vec<u8>> {
    serde_json::to_vec(key).map_err(|_| StoreError::Corrupt("cannot serialize an API key".into()))
}

#[async_trait]
impl ApiKeyStore for RedisStore {
    async fn create(&self, key: ApiKey) -> Result<()> {
        let change = Change::KeyCreated(key.clone());
        let args = vec![
            key.id.clone().into_bytes(),
            key.hash.clone().into_bytes(),
            signed_arg(key.created_at.0),
            encode_api_key(&key)?,
            key.tenant.clone().into_bytes(),
            owner_index_entry(&key.tenant, &key.environment).into_bytes(),
        ];
        self.run_installation_op(&self.logged("create_key", &change), args, WaitFor::Durable).await.map(drop)
    }

    async fn find_key_by_hash(&self, hash: &str) -> Result<Option<ApiKey>> {
        Ok(self.load_api_key("key_by_hash", hash).await?.map(|(_, key)| key))
    }

    async fn find_key_by_id(&self, id: &str) -> Result<Option<ApiKey>> {
        Ok(self.load_api_key("key_by_id", id).await?.map(|(_, key)| key))
    }

    async fn list_key_page(&self, tenant: Option<&str>, after: Option<u64>, limit: u16) -> Result<ApiKeyPage> {
        if tenant.is_some() {
            self.backfill_tenant_index().await?;
        }
        // The cursor is the number of keys already listed, since keys are never deleted.
        let (start_offset, limit) = (after.unwrap_or(0).min(u32::MAX.into()), limit.clamp(1, MAX_KEY_PAGE_SIZE));
        let next_offset = start_offset + u64::from(limit);
        // The range is inclusive: the extra key shows whether there is another page.
        let mut args = vec![decimal_arg(start_offset), decimal_arg(next_offset)];
        args.extend(tenant.map(|tenant| tenant.as_bytes().to_vec()));
        let key_bodies = self.run_list_op("list_keys", args).await?;
        let next_offset = (key_bodies.len() > usize::from(limit)).then_some(next_offset);
        let keys = key_bodies.into_iter().take(limit.into()).map(|body| decode_api_key(&replies::into_bytes(body)?));
        Ok(ApiKeyPage { keys: keys.collect::<Result<_>>()?, next_cursor: next_offset })
    }

    async fn list_owner_page(&self, after: Option<&Owner>, limit: u16) -> Result<Vec<Owner>> {
        self.backfill_tenant_index().await?;
        let after = after.map(|owner| owner_index_entry(&owner.tenant, &owner.environment)).unwrap_or_default();
        let args = vec![after.into_bytes(), decimal_arg(limit.clamp(1, MAX_KEY_PAGE_SIZE))];
        let entries = self.run_list_op("list_owners", args).await?;
        let parse_entry =
            |entry| parse_owner_index_entry(&replies::into_string(entry)?).ok_or_else(|| corrupt("the tenant index"));
        entries.into_iter().map(parse_entry).collect()
    }

    async fn revoke(&self, id: &str, now: UnixMs) -> Result<bool> {
        self.update_api_key(id, &Change::KeyRevoked { id: id.into(), at: now }, |key| key.revoke(now)).await
    }

    async fn retire(&self, id: &str, at: UnixMs) -> Result<bool> {
        self.update_api_key(id, &Change::KeyRetired { id: id.into(), at }, |key| key.retire(at)).await
    }
}
