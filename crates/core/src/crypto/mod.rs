//! Encrypted documents, sealed links, signed tracking marks for email, and webhook signatures.

pub mod actors;
pub mod identities;
pub mod links;
pub mod mail_mark;
pub mod mail_origin;
pub mod secret;
pub mod snapshots;
pub mod suppression_tokens;
pub mod tracked_links;
pub mod vault;
pub mod webhook_signing;

use belfry_domain::sha256;

/// Compares secrets by their hashes, so that timing does not reveal where they differ.
#[must_use]
pub fn constant_time_eq(left: impl AsRef<[u8]>, right: impl AsRef<[u8]>) -> bool {
    sha256(left).iter().zip(sha256(right)).fold(0, |difference, (a, b)| difference | (a ^ b)) == 0
}
