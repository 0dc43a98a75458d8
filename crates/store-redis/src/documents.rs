//! Encrypted documents. Each is one Redis string, in the shard chosen by its key, and is expired by Redis itself.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::ports::changes::{Change, DocumentCopy};
use belfry_core::ports::documents::{DocumentKey, DocumentPart, DocumentStore};
use belfry_domain::Key;
use redis::Value;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::layout::document;
use crate::codec::{Result, corrupt, decode_key};
use crate::replies;
use crate::store::{RedisStore, decimal_arg};

/// A full server still takes a document of this size, because sessions, settings and cancellations need theirs.
const MAX_BYTES_WHEN_FULL: usize = 64 << 10;

#[async_trait]
impl DocumentStore for RedisStore {
    async fn swap_document(
        &self,
        document_key: DocumentKey,
        expected_stamp: &[u8],
        new_document: &[u8],
        ttl: Option<Duration>,
    ) -> Result<bool> {
        let operation = if document_key.is_logged {
            &self.logged("swap", &Change::Document(DocumentCopy::new(document_key, new_document)))
        } else {
            "swap"
        };
        let keys: Vec<Key> = std::iter::once(document_key.key).chain(document_key.list_key).collect();
        let ttl_ms = ttl.map_or(0, |ttl| ttl.as_millis().max(1)).to_string();
        let args = [operation.as_bytes(), expected_stamp, new_document, ttl_ms.as_bytes(), document_key.key.as_bytes()];
        Ok(replies::parse_i64(&self.run_document_script(&keys, &args, WaitFor::Durable).await?)? == 1)
    }

    async fn get_documents(&self, keys: Vec<Key>, part: DocumentPart) -> Vec<Result<Vec<u8>>> {
        match part {
            DocumentPart::Whole => self.document_lookups.lookup_all(self, keys).await,
            DocumentPart::Stamp => {
                let last_byte = decimal_arg(document::STAMP.end() as u64 - 1);
                self.fetch_grouped(keys, |keys| self.read_documents(keys, &last_byte)).await
            }
        }
    }

    async fn list_document_keys(&self, list: Key, after: Option<Key>, limit: u16) -> Result<Vec<Key>> {
        let range_start = after.map_or_else(|| b"-".to_vec(), |after| [b"(".as_slice(), after.as_bytes()].concat());
        let reply =
            self.run_document_script(&[list], &[b"page", &range_start, &decimal_arg(limit)], WaitFor::Executed).await?;
        replies::into_list(reply)?.into_iter().map(|key| decode_key(&replies::into_bytes(key)?)).collect()
    }
}

impl RedisStore {
    pub(super) async fn fetch_documents_batch(self: Arc<Self>, keys: Vec<Key>) -> Vec<Result<Vec<u8>>> {
        self.read_documents(keys, b"-1").await
    }

    /// Reads each document up to the offset `last_byte`. On Redis Cluster, all keys must be in one shard.
    async fn read_documents(&self, keys: Vec<Key>, last_byte: &[u8]) -> Vec<Result<Vec<u8>>> {
        let reply = self.run_document_script(&keys, &[b"read", last_byte], WaitFor::Executed).await;
        if let Some(key) = keys.first().filter(|_| reply.is_ok() && self.client.generation() > 0) {
            self.notice_lost_writes(&self.key_names.document(key)).await;
        }
        match reply.and_then(replies::into_list) {
            Ok(values) if values.len() == keys.len() => values.into_iter().map(replies::into_bytes).collect(),
            other => vec![other.and(Err(corrupt("a script reply"))); keys.len()],
        }
    }

    async fn run_document_script(&self, keys: &[Key], args: &[&[u8]], wait_for: WaitFor) -> Result<Value> {
        self.ensure_same_installation()?;
        let keys = keys.iter().map(|key| self.key_names.document(key)).collect();
        let is_small = args.iter().all(|arg| arg.len() <= MAX_BYTES_WHEN_FULL);
        let script = self.scripts.document.allowing_oom(wait_for == WaitFor::Durable && is_small);
        let args = args.iter().map(|arg| arg.to_vec()).collect();
        let call = ScriptCall { script, keys, args, wait_for, generation: None };
        let [reply] = replies::into_array(self.run_tracked(call).await?)?;
        Ok(reply)
    }
}
