//! Dead (permanently rejected) push tokens: one list per owner, spread over the shards by token id.

use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{DEAD_TOKEN_RETENTION_MS, DeadToken, DeadTokensPage, MAX_DEAD_TOKEN_PAGE_SIZE};
use belfry_core::store_rules::devices;
use belfry_core::stored;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::Result;
use crate::keys::hash_owner;
use crate::replies;
use crate::store::{RedisStore, decimal_arg, signed_arg};

/// Maximum number of expired entries deleted with each insert.
const PURGED_PER_INSERT: u64 = 16;

impl RedisStore {
    /// Adds a dead token to the list. Returns the keys that were written.
    pub(super) async fn insert_dead_token(&self, owner: &Owner, dead_token: &DeadToken) -> Result<Vec<Vec<u8>>> {
        let (member, keys) = self.locate_dead_token(owner, dead_token);
        let body =
            serde_json::to_vec(dead_token).map_err(|_| StoreError::Corrupt("cannot serialize a dead token".into()))?;
        let args = vec![
            b"add".to_vec(),
            self.time_arg(),
            signed_arg(DEAD_TOKEN_RETENTION_MS),
            decimal_arg(PURGED_PER_INSERT),
            member.into_bytes(),
            body,
        ];
        self.run_dead_token_script(keys.clone(), args).await?;
        Ok(keys)
    }

    /// Removes a dead token from the list, unless a later report has replaced its entry. Returns the list's keys.
    pub(super) async fn delete_dead_token(&self, owner: &Owner, dead_token: &DeadToken) -> Result<Vec<Vec<u8>>> {
        let (member, keys) = self.locate_dead_token(owner, dead_token);
        self.run_dead_token_script(keys.clone(), vec![b"take_back".to_vec(), member.into_bytes()]).await?;
        Ok(keys)
    }

    pub(super) async fn read_dead_token_page(
        &self,
        owner: &Owner,
        after: String,
        limit: u16,
    ) -> Result<DeadTokensPage> {
        let limit = limit.clamp(1, MAX_DEAD_TOKEN_PAGE_SIZE);
        let owner_hash = hash_owner(owner);
        let calls = (0..self.key_names.shard_count()).map(|shard| {
            // Fetch one extra entry to learn whether there is another page.
            let args = vec![b"list".to_vec(), after.clone().into_bytes(), decimal_arg(limit + 1)];
            self.run_dead_token_script(self.key_names.dead_tokens(shard, &owner_hash), args)
        });
        let mut entries = Vec::new();
        for reply in futures::future::try_join_all(calls).await? {
            let [reply] = replies::into_array(reply)?;
            let mut reply = replies::into_list(reply)?.into_iter();
            while let (Some(member), Some(body)) = (reply.next(), reply.next()) {
                entries.push((replies::into_string(member)?, replies::into_bytes(body)?));
            }
        }
        entries.sort();
        let decode_token = |body: Vec<u8>| stored::decode("a dead token", &body);
        devices::dead_tokens_page(entries, usize::from(limit), decode_token)
    }

    /// Returns the token's sorted-set member and the keys of the list that holds it.
    pub(super) fn locate_dead_token(&self, owner: &Owner, dead_token: &DeadToken) -> (String, Vec<Vec<u8>>) {
        let id = devices::dead_token_id(dead_token);
        let keys = self.key_names.dead_tokens(self.key_names.shard_of_text(&id), &hash_owner(owner));
        (devices::sortable_time(dead_token.reported_at) + &id, keys)
    }

    async fn run_dead_token_script(&self, keys: Vec<Vec<u8>>, args: Vec<Vec<u8>>) -> Result<redis::Value> {
        self.ensure_same_installation()?;
        let script = &self.scripts.dead_tokens;
        self.client.run(ScriptCall { script, keys, args, wait_for: WaitFor::Executed, generation: None }).await
    }
}
