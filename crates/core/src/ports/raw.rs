//! Access to stored values as bytes, without knowing their kinds. Everything that is encrypted at rest is in one of
//! these collections, so re-encryption finds it.

use crate::message::attachments::AttachmentBlob;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Collection {
    Documents,
    Records,
    Snapshots,
    /// The ciphertext inside profiles. It is small, so an entry's stamp is the whole value.
    Identities,
}

impl Collection {
    pub const ALL: [Self; 4] = [Self::Documents, Self::Records, Self::Snapshots, Self::Identities];
}

/// Where a scan continues. The default is the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ScanCursor {
    pub shard: u16,
    pub position: u64,
}

/// One version of a stored value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawEntry {
    /// A document's or record's key, a snapshot's template version, or the store's own id of a profile.
    pub id: Vec<u8>,
    /// The body's [`version_stamp`](super::documents::version_stamp).
    pub stamp: Vec<u8>,
}

#[derive(Clone, Debug, Default)]
pub struct ScanPage {
    /// May be empty before the end.
    pub entries: Vec<RawEntry>,
    pub next: Option<ScanCursor>,
}

#[derive(Clone, Default, PartialEq, Eq)]
pub struct RawValue {
    pub body: Vec<u8>,
    /// Only snapshots have any.
    pub attachments: Vec<AttachmentBlob>,
}

impl From<Vec<u8>> for RawValue {
    fn from(body: Vec<u8>) -> Self {
        Self { body, attachments: Vec::new() }
    }
}
