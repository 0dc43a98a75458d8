//! Exports and imports a whole installation, one hash slot per part.

mod encode;
mod eras;
mod export;
mod families;
mod import;
mod keyspace;
mod lock;
mod mirror;
mod notifications;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use belfry_core::message::attachments::AttachmentId;
use belfry_core::ports::deliveries::Owner;
pub use lock::{CopyLock, LockAttempt};
use parking_lot::Mutex;

use crate::keys::hash_owner;
use crate::store::RedisStore;

/// An installation as the source or target of a copy.
pub struct RedisCopy {
    store: Arc<RedisStore>,
    /// By digest. Keys hold only an owner's digest, but a subscription's shard depends on the owner's names.
    owners: HashMap<Vec<u8>, Owner>,
    /// The attachment contents that each shard has been sent.
    sent_contents: Mutex<HashSet<(u16, AttachmentId)>>,
}

impl RedisCopy {
    /// An export fails if it finds a topic of an owner that is not in `owners`.
    #[must_use]
    pub fn new(store: Arc<RedisStore>, owners: &[Owner]) -> Self {
        Self {
            store,
            owners: owners.iter().map(|owner| (hash_owner(owner).to_vec(), owner.clone())).collect(),
            sent_contents: Mutex::default(),
        }
    }
}
