//! Storage for the installation secret and for snapshots of the template versions that messages were accepted with,
//! and operations on the whole installation's data.

use async_trait::async_trait;

use super::StoreError;
use super::markers::{Marker, Markers};
use super::raw::{Collection, RawEntry, RawValue, ScanCursor, ScanPage};
use crate::message::attachments::AttachmentBlob;

/// A template version, stored for as long as accepted messages refer to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TemplateSnapshot {
    /// The template's files as one text, except for the separately stored attachments.
    pub files: String,
    /// Each is stored once and shared by all versions that include it.
    pub attachments: Vec<AttachmentBlob>,
}

impl From<&TemplateSnapshot> for RawValue {
    fn from(snapshot: &TemplateSnapshot) -> Self {
        Self { body: snapshot.files.clone().into_bytes(), attachments: snapshot.attachments.clone() }
    }
}

impl TryFrom<RawValue> for TemplateSnapshot {
    type Error = StoreError;

    fn try_from(value: RawValue) -> Result<Self, StoreError> {
        let files = String::from_utf8(value.body).map_err(|_| StoreError::Corrupt("a template snapshot".into()))?;
        Ok(Self { files, attachments: value.attachments })
    }
}

#[async_trait]
pub trait InstallationStore: Send + Sync + 'static {
    /// Returns the secret key for request fingerprints and address hashes. The first caller stores `candidate`; every
    /// caller gets the stored value.
    async fn get_or_init_secret(&self, candidate: [u8; 32]) -> Result<[u8; 32], StoreError>;

    async fn get_markers(&self) -> Result<Markers, StoreError>;

    /// Sets or, with `None`, removes a marker, and updates the layout version in the same write. Durable on return.
    async fn set_marker(&self, marker: Marker, value: Option<String>) -> Result<(), StoreError>;

    /// Stores a snapshot's bytes, and renews its retention. The bytes of an existing version may be kept.
    async fn put_raw_snapshot(&self, version: &str, value: RawValue) -> Result<(), StoreError>;

    /// Loads a snapshot's bytes with those of its attachments that are present, in no particular order.
    async fn get_raw_snapshot(&self, version: &str) -> Result<Option<RawValue>, StoreError>;

    /// Returns about `limit` entries, in no particular order. A value that exists throughout a scan is returned at
    /// least once.
    async fn scan(&self, collection: Collection, cursor: ScanCursor, limit: u16) -> Result<ScanPage, StoreError>;

    /// Replaces a value that still has the entry's stamp, and returns whether it did. Keeps its expiry, due time, lists
    /// and counters. An empty body deletes it, but may leave its list entries. Durable on return.
    async fn rewrite(&self, collection: Collection, entry: RawEntry, value: RawValue) -> Result<bool, StoreError>;

    /// Stores a template's files under their content-addressed version.
    async fn save_template(&self, version: &str, snapshot: &TemplateSnapshot) -> Result<(), StoreError> {
        self.put_raw_snapshot(version, snapshot.into()).await
    }

    /// Loads a version that [`Self::save_template`] stored.
    async fn get_template(&self, version: &str) -> Result<Option<TemplateSnapshot>, StoreError> {
        self.get_raw_snapshot(version).await?.map(TemplateSnapshot::try_from).transpose()
    }
}
