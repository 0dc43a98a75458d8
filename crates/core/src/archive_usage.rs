//! Records that the installation has an archive, so that a node without `[archive]` deletes no unarchived record.

use belfry_domain::{Key, KeyKind, UnixMs, derive_key};
use serde::{Deserialize, Serialize};

use crate::crypto::vault::{Document, Vault};
use crate::ports::StoreError;
use crate::ports::documents::DocumentPart;

pub const ARCHIVE_MISSING_MESSAGE: &str = "the installation has an archive, but this node has no [archive] section, so \
    it keeps expired records. Add the section, or set archive.abandoned = true to delete them without archiving";

/// Only the document's presence counts, so a node needs no encryption key to honour it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct ArchiveUsage {}

impl Document for ArchiveUsage {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

fn document_key() -> Key {
    derive_key(KeyKind::Document, &[b"archive usage"])
}

impl ArchiveUsage {
    pub async fn is_set(vault: &Vault) -> Result<bool, StoreError> {
        Ok(!vault.read_sealed(document_key(), DocumentPart::Stamp).await?.is_empty())
    }

    pub async fn set(vault: &Vault) -> Result<(), StoreError> {
        vault.replace(document_key().into(), |usage: &mut Option<Self>| *usage = Some(Self {})).await
    }

    pub async fn clear(vault: &Vault) -> Result<(), StoreError> {
        vault.remove(document_key().into()).await
    }
}
