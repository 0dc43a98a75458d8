//! Typed access to [`DocumentStore`], encrypted before the store sees the data.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock, Weak};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use belfry_domain::endpoint::Endpoint;
use belfry_domain::login_code::LoginCodeState;
use belfry_domain::{Key, KeyKind, UnixMs, derive_key};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::Semaphore;

use super::links::{KeyId, SealingKey};
use super::mail_mark::MarkKey;
use crate::observe::{TelemetryEvent, TelemetrySink};
use crate::ports::StoreError;
use crate::ports::clock::Clock;
use crate::ports::deliveries::Owner;
use crate::ports::documents::{DocumentKey, DocumentPart, DocumentStore, version_stamp};
use crate::stored;

type Result<T> = std::result::Result<T, StoreError>;

/// Maximum number of attempts at a compare-and-swap that conflicts with other nodes' writes.
pub(crate) const MAX_SWAP_ATTEMPTS: usize = 32;

/// A value that the [`Vault`] can store as encrypted JSON.
pub trait Document: Serialize + DeserializeOwned + Send {
    /// When the document may be deleted. `None` means never.
    fn retain_until(&self) -> Option<UnixMs>;
}

impl Document for LoginCodeState {
    fn retain_until(&self) -> Option<UnixMs> {
        self.retain_until()
    }
}

impl Document for Endpoint {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl Owner {
    /// Returns the key of this owner's document with the given kind and names.
    #[must_use]
    pub fn document_key(&self, kind: &str, names: &[&str]) -> Key {
        let parts = [kind, &self.tenant, &self.environment].into_iter().chain(names.iter().copied());
        derive_key(KeyKind::Document, &parts.map(str::as_bytes).collect::<Vec<_>>())
    }
}

/// Encrypted document store. Every fallible method fails with a [`StoreError`] and is safe to retry.
pub struct Vault {
    pub documents: Arc<dyn DocumentStore>,
    /// Signs the tracking marks that outgoing emails carry.
    pub mark_key: MarkKey,
    pub clock: Arc<dyn Clock>,
    /// The first key encrypts; all keys are tried for decryption.
    keys: Vec<SealingKey>,
    /// One lock per document that this node is updating. Without it, many concurrent updates would keep invalidating
    /// each other's writes.
    update_locks: Mutex<HashMap<Key, Weak<Semaphore>>>,
    telemetry: OnceLock<Arc<dyn TelemetrySink>>,
}

impl Vault {
    /// Creates a vault. The keys in `configured_keys`, one per line, take precedence over the installation's own
    /// secret.
    #[must_use]
    pub fn new(
        documents: Arc<dyn DocumentStore>,
        clock: Arc<dyn Clock>,
        configured_keys: &str,
        installation_secret: &[u8; 32],
    ) -> Arc<Self> {
        let secrets = configured_keys.lines().map(str::as_bytes).chain([installation_secret.as_slice()]);
        let keys = secrets.map(Self::derive_key).collect();
        Arc::new(Self {
            documents,
            mark_key: MarkKey::new(installation_secret),
            clock,
            keys,
            update_locks: Mutex::default(),
            telemetry: OnceLock::new(),
        })
    }

    /// Returns the key for a line of `encryption.keys_file`, or for the installation's secret.
    #[must_use]
    pub fn derive_key(secret: &[u8]) -> SealingKey {
        SealingKey::new(&[b"vault", secret].concat())
    }

    /// Reports every read that fails for a missing key, so that an alert is raised even if the caller hides the error.
    pub fn report_missing_keys_to(&self, telemetry: Arc<dyn TelemetrySink>) {
        self.telemetry.get_or_init(|| telemetry);
    }

    pub(crate) fn report(&self, event: &TelemetryEvent) {
        if let Some(telemetry) = self.telemetry.get() {
            telemetry.record(event);
        }
    }

    /// Returns the ids of the configured keys in order, then that of the installation's own key.
    #[must_use]
    pub fn key_ids(&self) -> Vec<KeyId> {
        self.keys.iter().map(SealingKey::id).collect()
    }

    /// Whether sealed bytes, or their version stamp, are from a key other than the one that encrypts.
    #[must_use]
    pub fn is_from_other_key(&self, sealed: &[u8]) -> bool {
        KeyId::of(sealed).is_some_and(|id| id != self.keys[0].id())
    }

    /// Returns the key of sealed bytes, or of their version stamp, if this vault lacks it.
    #[must_use]
    pub fn missing_key(&self, sealed: &[u8]) -> Option<KeyId> {
        KeyId::of(sealed).filter(|id| self.keys.iter().all(|key| key.id() != *id))
    }

    /// Encrypts a document or record with the first key, without decoding it.
    pub fn reencrypt(&self, sealed: &[u8]) -> Result<Vec<u8>> {
        Ok(self.keys[0].reseal_bytes(version_stamp(sealed), self.decrypt(sealed)?))
    }

    /// Whether `sealed` is the result of [`Self::reencrypt`] for the version with `old_stamp`.
    #[must_use]
    pub fn is_reencryption_of(&self, sealed: &[u8], old_stamp: &[u8]) -> bool {
        let key = &self.keys[0];
        key.open_bytes(sealed).is_some_and(|plaintext| key.reseal_bytes(old_stamp, plaintext) == sealed)
    }

    fn decrypt(&self, sealed: &[u8]) -> Result<Vec<u8>> {
        if let Some(error) = self.missing_key(sealed).map(StoreError::for_missing_key) {
            self.report(&TelemetryEvent::StoreUnavailable { operation: "decrypt", error: error.clone() });
            return Err(error);
        }
        self.keys.iter().find_map(|key| key.open_bytes(sealed)).ok_or_else(damage_error)
    }

    /// Encrypts the value together with its document key, so ciphertext copied under another key is rejected.
    #[expect(clippy::expect_used, reason = "serializing plain data cannot fail")]
    fn seal(&self, key: Key, value: &impl Serialize) -> Vec<u8> {
        self.keys[0].seal_bytes(serde_json::to_vec(&(key, value)).expect("plain data serializes to JSON"))
    }

    fn open<T: Document>(&self, key: Key, sealed: &[u8]) -> Result<Option<T>> {
        if sealed.is_empty() {
            return Ok(None);
        }
        let (stored_key, value) = stored::decode::<(Key, T)>("a document", &self.decrypt(sealed)?)?;
        if stored_key == key { Ok(Some(value)) } else { Err(damage_error()) }
    }

    /// Encrypts a binary record. It can only be opened under the same `key`. Different contents have different version
    /// stamps. Store it only as a whole value of a [`Collection`](crate::ports::raw::Collection), or key rotation will
    /// miss it.
    #[must_use]
    pub fn seal_record(&self, key: Key, content: &[u8]) -> Vec<u8> {
        self.keys[0].seal_bytes([key.as_bytes(), content].concat())
    }

    /// Decrypts the result of [`Self::seal_record`].
    pub fn open_record(&self, key: Key, sealed: &[u8]) -> Result<Vec<u8>> {
        self.decrypt(sealed)?.strip_prefix(key.as_bytes()).map(<[u8]>::to_vec).ok_or_else(damage_error)
    }

    /// Returns an encrypted token for a third party to hold. It can only be opened under the same `key`. Tokens are
    /// not re-encrypted, so nothing that must last more than an hour may depend on one.
    pub fn seal_token(&self, key: Key, value: &impl Serialize) -> String {
        URL_SAFE_NO_PAD.encode(self.seal(key, value))
    }

    /// Decrypts the result of [`Self::seal_token`]. `None` if the token is invalid.
    pub fn open_token<T: DeserializeOwned>(&self, key: Key, token: &str) -> Option<T> {
        // If keys are configured, do not trust the installation's stored secret: anyone with a backup could forge
        // tokens with it.
        let trusted_keys = &self.keys[..(self.keys.len() - 1).max(1)];
        let sealed = URL_SAFE_NO_PAD.decode(token).unwrap_or_default();
        let plaintext = trusted_keys.iter().find_map(|sealing_key| sealing_key.open_bytes(&sealed)).unwrap_or_default();
        let (token_key, claims): (Key, T) = serde_json::from_slice(&plaintext).ok()?;
        (token_key == key).then_some(claims)
    }

    /// Reads a document without decrypting it. The result is empty if there is none.
    pub async fn read_sealed(&self, key: Key, part: DocumentPart) -> Result<Vec<u8>> {
        Ok(self.documents.get_documents(vec![key], part).await.pop().transpose()?.unwrap_or_default())
    }

    pub async fn get<T: Document>(&self, key: Key) -> Result<Option<T>> {
        self.open(key, &self.read_sealed(key, DocumentPart::Whole).await?)
    }

    /// Returns the documents in the order of `keys`.
    pub async fn get_all<T: Document>(&self, keys: Vec<Key>) -> Result<Vec<Option<T>>> {
        self.get_each(keys).await.into_iter().collect()
    }

    /// Returns one result per key, in order.
    pub async fn get_each<T: Document>(&self, keys: Vec<Key>) -> Vec<Result<Option<T>>> {
        let sealed_documents = self.documents.get_documents(keys.clone(), DocumentPart::Whole).await;
        keys.into_iter().zip(sealed_documents).map(|(key, sealed)| self.open(key, &sealed?)).collect()
    }

    /// Returns one page of a list's documents and the cursor for the next page.
    pub async fn list_page<T: Document>(
        &self,
        list_key: Key,
        after: Option<Key>,
        limit: u16,
    ) -> Result<(Vec<T>, Option<Key>)> {
        let (keys, next_cursor) = self.list_keys(list_key, after, limit).await?;
        Ok((self.get_all(keys).await?.into_iter().flatten().collect(), next_cursor))
    }

    /// Like [`Self::list_page`], but leaves out the documents that need a missing key.
    pub async fn list_readable_page<T: Document>(
        &self,
        list_key: Key,
        after: Option<Key>,
        limit: u16,
    ) -> Result<(Vec<T>, Option<Key>)> {
        let (keys, next_cursor) = self.list_keys(list_key, after, limit).await?;
        let mut documents = self.get_each::<T>(keys).await;
        documents.retain(|document| !document.as_ref().is_err_and(StoreError::is_missing_key));
        Ok((documents.into_iter().filter_map(Result::transpose).collect::<Result<_>>()?, next_cursor))
    }

    async fn list_keys(&self, list_key: Key, after: Option<Key>, limit: u16) -> Result<(Vec<Key>, Option<Key>)> {
        let mut keys = self.documents.list_document_keys(list_key, after, limit + 1).await?;
        let has_more = keys.len() > usize::from(limit);
        keys.truncate(limit.into());
        let next_cursor = keys.last().copied().filter(|_| has_more);
        Ok((keys, next_cursor))
    }

    /// Lets `modify` change, create or delete a document, and retries on a conflicting write. Returns the result of the
    /// last call to `modify`. An unchanged document is written too, so that a duplicate request is not answered before
    /// the original is durable.
    pub async fn update<T: Document, R: Send>(
        &self,
        document_key: DocumentKey,
        modify: impl Fn(&mut Option<T>) -> R + Send,
    ) -> Result<R> {
        self.update_or_else(document_key, Err, modify).await
    }

    /// Like [`Self::update`], but a document whose key is missing counts as absent, and so is overwritten.
    pub async fn replace<T: Document, R: Send>(
        &self,
        document_key: DocumentKey,
        modify: impl Fn(&mut Option<T>) -> R + Send,
    ) -> Result<R> {
        self.update_or_else(document_key, StoreError::absent_if_missing_key, modify).await
    }

    async fn update_or_else<T: Document, R: Send>(
        &self,
        document_key: DocumentKey,
        on_unreadable: fn(StoreError) -> Result<Option<T>>,
        modify: impl Fn(&mut Option<T>) -> R + Send,
    ) -> Result<R> {
        let _permit = self.update_lock(document_key.key).acquire_owned().await;
        for _ in 0..MAX_SWAP_ATTEMPTS {
            let stored_bytes = self.read_sealed(document_key.key, DocumentPart::Whole).await?;
            let mut document = self.open(document_key.key, &stored_bytes).or_else(on_unreadable)?;
            let result = modify(&mut document);
            let ttl = document.as_ref().and_then(T::retain_until).map(|until| until.since(self.clock.now()));
            let new_bytes = document.map(|document| self.seal(document_key.key, &document)).unwrap_or_default();
            if stored_bytes.is_empty() && new_bytes.is_empty()
                || self.documents.swap_document(document_key, version_stamp(&stored_bytes), &new_bytes, ttl).await?
            {
                return Ok(result);
            }
        }
        Err(contention_error())
    }

    /// Removes a document, even one that no key can decrypt any more.
    pub async fn remove(&self, document_key: DocumentKey) -> Result<()> {
        for _ in 0..MAX_SWAP_ATTEMPTS {
            if self
                .documents
                .swap_document(document_key, &self.read_sealed(document_key.key, DocumentPart::Stamp).await?, &[], None)
                .await?
            {
                return Ok(());
            }
        }
        Err(contention_error())
    }

    /// Returns the lock with which this node's writers of `key` take turns.
    pub fn update_lock(&self, key: Key) -> Arc<Semaphore> {
        let mut locks = self.update_locks.lock();
        locks.retain(|_, weak| weak.strong_count() > 0);
        let semaphore = locks.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| Arc::new(Semaphore::new(1)));
        locks.insert(key, Arc::downgrade(&semaphore));
        semaphore
    }
}

pub(crate) fn contention_error() -> StoreError {
    StoreError::Unavailable("too many concurrent updates to a document".into())
}

fn damage_error() -> StoreError {
    StoreError::Corrupt("an encrypted record fails authentication".into())
}
