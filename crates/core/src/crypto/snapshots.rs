//! Encrypts template snapshots. Those that versions 0.1 and 0.2 stored stay unencrypted until `belfry store reencrypt`
//! converts them.

use std::sync::Arc;

use async_trait::async_trait;
use belfry_domain::{Key, KeyKind, derive_key};

use super::vault::Vault;
use crate::message::attachments::AttachmentBlob;
use crate::ports::StoreError;
use crate::ports::documents::version_stamp;
use crate::ports::installation::{InstallationStore, TemplateSnapshot};
use crate::ports::markers::{Marker, Markers};
use crate::ports::raw::{Collection, RawEntry, RawValue, ScanCursor, ScanPage};

type Result<T> = std::result::Result<T, StoreError>;

/// Whether a snapshot's body, or its version stamp, is that of unencrypted JSON.
#[must_use]
pub fn is_unencrypted(body: &[u8]) -> bool {
    body.starts_with(br#"{"name":"#)
}

/// Encrypts or decrypts each part. Attachments are not bound to the version, so that versions still share them.
fn convert(version: &str, value: &RawValue, cipher: impl Fn(Key, &[u8]) -> Result<Vec<u8>>) -> Result<RawValue> {
    let key = |name: &str| derive_key(KeyKind::Document, &["template snapshot", name].map(str::as_bytes));
    let contents = value.attachments.iter().map(|attachment| cipher(key(""), &attachment.content));
    Ok(RawValue {
        body: cipher(key(version), &value.body)?,
        attachments: contents.map(|content| content.map(AttachmentBlob::for_template)).collect::<Result<_>>()?,
    })
}

impl Vault {
    pub fn seal_snapshot(&self, version: &str, value: &RawValue) -> Result<RawValue> {
        convert(version, value, |key, content| Ok(self.seal_record(key, content)))
    }

    /// Decrypts a snapshot, unless it is unencrypted.
    pub fn open_snapshot(&self, version: &str, value: RawValue) -> Result<RawValue> {
        if is_unencrypted(&value.body) {
            return Ok(value);
        }
        convert(version, &value, |key, sealed| self.open_record(key, sealed))
    }
}

/// A store whose `save_template` encrypts and whose `get_template` decrypts.
pub struct EncryptedSnapshots {
    pub store: Arc<dyn InstallationStore>,
    pub vault: Arc<Vault>,
}

#[async_trait]
impl InstallationStore for EncryptedSnapshots {
    async fn save_template(&self, version: &str, snapshot: &TemplateSnapshot) -> Result<()> {
        let stored_body = self.get_raw_snapshot(version).await?.map(|stored| stored.body);
        if stored_body.as_deref().is_some_and(is_unencrypted) {
            return self.store.save_template(version, snapshot).await;
        }
        let sealed = self.vault.seal_snapshot(version, &snapshot.into())?;
        if let Some(body) = stored_body.filter(|body| self.vault.missing_key(body).is_some()) {
            let entry = RawEntry { id: version.into(), stamp: version_stamp(&body).to_vec() };
            self.rewrite(Collection::Snapshots, entry, sealed.clone()).await?;
        }
        self.put_raw_snapshot(version, sealed).await
    }

    async fn get_template(&self, version: &str) -> Result<Option<TemplateSnapshot>> {
        let Some(stored) = self.get_raw_snapshot(version).await? else { return Ok(None) };
        self.vault.open_snapshot(version, stored)?.try_into().map(Some)
    }

    async fn get_or_init_secret(&self, candidate: [u8; 32]) -> Result<[u8; 32]> {
        self.store.get_or_init_secret(candidate).await
    }

    async fn get_markers(&self) -> Result<Markers> {
        self.store.get_markers().await
    }

    async fn set_marker(&self, marker: Marker, value: Option<String>) -> Result<()> {
        self.store.set_marker(marker, value).await
    }

    async fn put_raw_snapshot(&self, version: &str, value: RawValue) -> Result<()> {
        self.store.put_raw_snapshot(version, value).await
    }

    async fn get_raw_snapshot(&self, version: &str) -> Result<Option<RawValue>> {
        self.store.get_raw_snapshot(version).await
    }

    async fn scan(&self, collection: Collection, cursor: ScanCursor, limit: u16) -> Result<ScanPage> {
        self.store.scan(collection, cursor, limit).await
    }

    async fn rewrite(&self, collection: Collection, entry: RawEntry, value: RawValue) -> Result<bool> {
        self.store.rewrite(collection, entry, value).await
    }
}
