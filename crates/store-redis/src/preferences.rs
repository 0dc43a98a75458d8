//! Recipient preferences: one JSON value per recipient, in the shard chosen by the recipient's key. Updates use
//! compare-and-set against the value that was read.

use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::ports::StoreError;
use belfry_core::ports::changes::Change;
use belfry_core::ports::preferences::{PreferenceLookup, PreferenceRecord, PreferenceStore, RecipientRef};
use belfry_core::stored;
use belfry_domain::Key;
use redis::Value;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::{Result, corrupt, reply};
use crate::replies;
use crate::store::RedisStore;

fn encode_preferences(preferences: Option<&PreferenceRecord>) -> Result<Vec<u8>> {
    let Some(preferences) = preferences else { return Ok(Vec::new()) };
    serde_json::to_vec(preferences).map_err(|_| StoreError::Corrupt("cannot serialize preferences".into()))
}

fn decode_preferences(value: Value) -> PreferenceLookup {
    if matches!(value, Value::Int(reply::WRONG_TYPE)) {
        return Err(corrupt("a preference record (its Redis key has the wrong type)"));
    }
    let json = replies::into_bytes(value)?;
    if json.is_empty() {
        return Ok(None);
    }
    stored::decode("a preference record", &json).map(Some)
}

#[async_trait]
impl PreferenceStore for RedisStore {
    async fn swap_preferences(
        &self,
        recipient: &RecipientRef,
        expected: Option<&PreferenceRecord>,
        new_record: Option<&PreferenceRecord>,
    ) -> Result<bool> {
        let change = Change::Preferences { recipient: recipient.clone(), record: new_record.cloned() };
        let key = self.key_names.preferences(&recipient.preferences_key());
        let reply = self
            .run_preferences_script(
                &self.logged("write", &change),
                vec![key],
                vec![encode_preferences(expected)?, encode_preferences(new_record)?],
                WaitFor::Durable,
            )
            .await?;
        Ok(replies::parse_i64(&reply)? == 1)
    }

    async fn remove_preferences(&self, recipient: &RecipientRef) -> Result<()> {
        let change = Change::Preferences { recipient: recipient.clone(), record: None };
        let key = self.key_names.preferences(&recipient.preferences_key());
        self.run_preferences_script(&self.logged("remove", &change), vec![key], Vec::new(), WaitFor::Durable)
            .await
            .map(drop)
    }

    async fn get_preferences_by_key(&self, keys: Vec<Key>) -> Vec<PreferenceLookup> {
        self.preference_lookups.lookup_all(self, keys).await
    }
}

impl RedisStore {
    /// Loads the preferences of recipients whose keys a single script call can access.
    pub(super) async fn fetch_preferences_batch(self: Arc<Self>, recipients: Vec<Key>) -> Vec<PreferenceLookup> {
        let recipient_count = recipients.len();
        let keys = recipients.iter().map(|recipient| self.key_names.preferences(recipient)).collect();
        match self
            .run_preferences_script("find", keys, Vec::new(), WaitFor::Executed)
            .await
            .and_then(replies::into_list)
        {
            Ok(values) if values.len() == recipient_count => values.into_iter().map(decode_preferences).collect(),
            Ok(_) => vec![Err(corrupt("a script reply")); recipient_count],
            Err(error) => vec![Err(error); recipient_count],
        }
    }

    async fn run_preferences_script(
        &self,
        operation: &str,
        keys: Vec<Vec<u8>>,
        args: Vec<Vec<u8>>,
        wait_for: WaitFor,
    ) -> Result<Value> {
        self.ensure_same_installation()?;
        let mut all_args = vec![operation.as_bytes().to_vec()];
        all_args.extend(args);
        let script = self.scripts.preferences.allowing_oom(wait_for == WaitFor::Durable);
        let call = ScriptCall { script, keys, args: all_args, wait_for, generation: None };
        let [reply] = replies::into_array(self.run_tracked(call).await?)?;
        Ok(reply)
    }
}
