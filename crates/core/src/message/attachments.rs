//! Content-addressed attachment storage. An attachment is stored once, however many emails use it, under a digest of
//! its owner and content. It is retained as long as any notification's stored content refers to it.

use std::fmt;
use std::sync::Arc;

use belfry_domain::{decode_hex, hex};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::ports::deliveries::Owner;

/// Length of a SHA-256 digest in bytes. It is not truncated, so a sender cannot find two files that collide.
pub const DIGEST_LEN: usize = 32;

/// The storage id of one owner's attachment content. Owners share nothing, so whether a content exists or is deleted
/// reveals nothing to another owner.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AttachmentId([u8; DIGEST_LEN]);

impl AttachmentId {
    #[must_use]
    pub fn new(owner: &Owner, content: &[u8]) -> Self {
        Self::from_parts(&[b"attachment", owner.tenant.as_bytes(), owner.environment.as_bytes(), content])
    }

    /// Returns the id of a template's own file, which belongs to the installation.
    #[must_use]
    pub fn for_template(content: &[u8]) -> Self {
        Self::from_parts(&[b"template", content])
    }

    #[must_use]
    pub const fn from_bytes(bytes: [u8; DIGEST_LEN]) -> Self {
        Self(bytes)
    }

    fn from_parts(parts: &[&[u8]]) -> Self {
        Self(belfry_domain::sha256_of_parts(&[], parts.iter().copied()))
    }

    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; DIGEST_LEN] {
        &self.0
    }
}

impl fmt::Debug for AttachmentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex(&self.0))
    }
}

/// Serialises as 64 hex digits.
impl Serialize for AttachmentId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&hex(&self.0))
    }
}

impl<'de> Deserialize<'de> for AttachmentId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        decode_hex(&text).map(Self).ok_or_else(|| serde::de::Error::custom("expected a digest of 64 hex digits"))
    }
}

/// An attachment's content and id, ready to be stored.
#[derive(Clone, PartialEq, Eq)]
pub struct AttachmentBlob {
    pub id: AttachmentId,
    pub content: Arc<[u8]>,
}

impl AttachmentBlob {
    #[must_use]
    pub fn new(owner: &Owner, content: Vec<u8>) -> Self {
        Self { id: AttachmentId::new(owner, &content), content: content.into() }
    }

    #[must_use]
    pub fn for_template(content: Vec<u8>) -> Self {
        Self { id: AttachmentId::for_template(&content), content: content.into() }
    }
}

impl fmt::Debug for AttachmentBlob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Attached({:?}, {} bytes)", self.id, self.content.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attachment_id(tenant: &str, environment: &str, content: &str) -> AttachmentId {
        let owner = Owner { tenant: tenant.into(), environment: environment.into() };
        AttachmentId::new(&owner, content.as_bytes())
    }

    #[test]
    fn an_id_depends_on_owner_and_content() {
        // Stored ids must never change. Python: sha256(b"".join(len(p).to_bytes(8, "big") + p for p in parts)).
        let golden_json = "\"64c6a794e763bf2a0402da3a742ffec009d1b2c423719ce879a8d362dba86db7\"";
        assert_eq!(serde_json::to_string(&attachment_id("acme", "live", "hello")).unwrap(), golden_json);
        assert_eq!(serde_json::from_str::<AttachmentId>(golden_json).unwrap(), attachment_id("acme", "live", "hello"));
        let different_ids = [
            attachment_id("acm", "elive", "hello"),
            attachment_id("acme", "test", "hello"),
            attachment_id("acme", "live", "hello "),
        ];
        assert!(different_ids.iter().all(|other| *other != attachment_id("acme", "live", "hello")));
        for invalid_json in ["\"\"", "\"ab\"", &golden_json.replace('0', "+"), &format!("\"{}\"", "é".repeat(32))] {
            assert!(serde_json::from_str::<AttachmentId>(invalid_json).is_err(), "{invalid_json}");
        }
    }
}
