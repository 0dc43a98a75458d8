//! Script calls like those that the store makes, for testing the connection layer.

use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_store_redis::client::{Durability, RedisClient, RedisClientSettings, ScriptCall, WaitFor};
use belfry_store_redis::script::Script;
use redis::Value;

/// Idempotent like every store operation: a token is counted only once, so a repeated call gets the same reply.
const ADD_SCRIPT: &str = "\
if redis.call('SADD', KEYS[1], ARGV[1]) == 1 then redis.call('INCR', KEYS[2]) end
return redis.call('GET', KEYS[2])";
/// Not idempotent: increments on every run.
const INCREMENT_SCRIPT: &str = "return redis.call('INCR', KEYS[1])";
const CONTAINS_SCRIPT: &str = "return redis.call('SISMEMBER', KEYS[1], ARGV[1])";

pub struct ScriptClient {
    pub client: RedisClient,
    hash_tag: String,
    add_script: Script,
    increment_script: Script,
    contains_script: Script,
}

impl ScriptClient {
    pub fn new(client: RedisClient, hash_tag: &str) -> Self {
        let add_script = Script::new("add", &[ADD_SCRIPT]);
        Self {
            client,
            hash_tag: hash_tag.to_owned(),
            add_script,
            increment_script: Script::new("count", &[INCREMENT_SCRIPT]),
            contains_script: Script::new("read", &[CONTAINS_SCRIPT]),
        }
    }

    pub fn for_url(url: &str, hash_tag: &str) -> Self {
        Self::new(RedisClient::from_url(url).unwrap(), hash_tag)
    }

    pub fn with_durability(url: &str, hash_tag: &str, durability: Durability) -> Self {
        Self::new(RedisClient::new(client_settings(url, durability)).unwrap(), hash_tag)
    }

    pub fn key(&self, name: &str) -> Vec<u8> {
        format!("test:{{{}}}:{name}", self.hash_tag).into_bytes()
    }

    /// Adds `token` to the set. Safe to repeat.
    pub async fn add(&self, token: &str, wait_for: WaitFor) -> Result<Value, StoreError> {
        let keys = vec![self.key("set"), self.key("number")];
        self.client
            .run(ScriptCall { script: &self.add_script, keys, args: vec![token.into()], wait_for, generation: None })
            .await
    }

    /// Increments a counter each time the script runs.
    pub async fn increment(&self, wait_for: WaitFor) -> Result<Value, StoreError> {
        let call = ScriptCall {
            script: &self.increment_script,
            keys: vec![self.key("runs")],
            args: Vec::new(),
            wait_for,
            generation: None,
        };
        self.client.run(call).await
    }

    /// Returns whether `token` was added. Read-only.
    pub async fn contains(&self, token: &str, wait_for: WaitFor) -> Result<Value, StoreError> {
        let call = ScriptCall {
            script: &self.contains_script,
            keys: vec![self.key("set")],
            args: vec![token.into()],
            wait_for,
            generation: None,
        };
        self.client.run(call).await
    }
}

pub fn client_settings(url: &str, durability: Durability) -> RedisClientSettings {
    RedisClientSettings { durability, ..RedisClientSettings::for_url(url).unwrap() }
}

/// Retries `call` until it succeeds. Panics after `timeout`.
pub async fn retry_until_ok<T>(timeout: Duration, mut call: impl AsyncFnMut() -> Result<T, StoreError>) -> T {
    let deadline = std::time::Instant::now() + timeout;
    let mut poll_interval = tokio::time::interval(Duration::from_millis(5));
    loop {
        match call().await {
            Ok(value) => return value,
            Err(error) => assert!(std::time::Instant::now() < deadline, "no success within {timeout:?}: {error}"),
        }
        poll_interval.tick().await;
    }
}
