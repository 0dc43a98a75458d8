//! A document store that inspects receipts, and can fail between an action and its answer.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use belfry_core::crypto::vault::Vault;
use belfry_core::ports::StoreError;
use belfry_core::ports::documents::{DocumentKey, DocumentPart, DocumentStore};
use belfry_domain::Key;
use belfry_store_sqlite::SqliteStore;

use crate::test_app::DAY;

/// The scenarios' recipient, their address, and the prefixes of secrets.
const NEVER_STORED: [&str; 4] = ["zoë", "@example.com", "blf_", "whsec_"];

pub struct WatchedDocuments {
    pub store: Arc<SqliteStore>,
    pub loses_answers: AtomicBool,
    pub last_receipt_bytes: AtomicUsize,
}

#[async_trait]
impl DocumentStore for WatchedDocuments {
    async fn swap_document(
        &self,
        key: DocumentKey,
        stamp: &[u8],
        document: &[u8],
        ttl: Option<Duration>,
    ) -> Result<bool, StoreError> {
        let plaintext = Vault::derive_key(&[7; 32]).open_bytes(document).unwrap_or_default();
        let text = String::from_utf8_lossy(&plaintext);
        if text.contains(r#"",[{"request":"#) {
            assert!(!NEVER_STORED.iter().any(|private| text.contains(private)), "{text}");
            assert!(ttl.is_some_and(|ttl| ttl <= 15 * DAY));
            self.last_receipt_bytes.store(document.len(), Ordering::SeqCst);
            if text.contains(r#""answer":"#) && self.loses_answers.load(Ordering::SeqCst) {
                return Err(StoreError::Unavailable("crashed".into()));
            }
        }
        self.store.swap_document(key, stamp, document, ttl).await
    }

    async fn get_documents(&self, keys: Vec<Key>, part: DocumentPart) -> Vec<Result<Vec<u8>, StoreError>> {
        self.store.get_documents(keys, part).await
    }

    async fn list_document_keys(&self, list: Key, after: Option<Key>, limit: u16) -> Result<Vec<Key>, StoreError> {
        self.store.list_document_keys(list, after, limit).await
    }
}
