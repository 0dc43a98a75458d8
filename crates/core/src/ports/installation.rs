//! Storage for the installation secret and for snapshots of the template versions that messages were accepted with.

use async_trait::async_trait;

use super::StoreError;
use crate::message::attachments::AttachmentBlob;

/// A template version, stored for as long as accepted messages refer to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TemplateSnapshot {
    /// The template's files as one text, except for the separately stored attachments.
    pub files: String,
    /// Each is stored once and shared by all versions that include it.
    pub attachments: Vec<AttachmentBlob>,
}

#[async_trait]
pub trait InstallationStore: Send + Sync + 'static {
    /// Returns the secret key for request fingerprints and address hashes. The first caller stores `candidate`; every
    /// caller gets the stored value.
    async fn get_or_init_secret(&self, candidate: [u8; 32]) -> Result<[u8; 32], StoreError>;
    /// Stores a template's files under their content-addressed version.
    async fn save_template(&self, version: &str, snapshot: &TemplateSnapshot) -> Result<(), StoreError>;
    /// Loads a template version with those of its attachments that are present, in no particular order.
    async fn get_template(&self, version: &str) -> Result<Option<TemplateSnapshot>, StoreError>;
}
