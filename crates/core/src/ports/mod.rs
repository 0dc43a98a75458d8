//! The traits that stores, providers and brokers implement, and the types in their signatures. Every store trait has
//! a contract suite in `belfry-store-contract`.

pub mod announcements;
pub mod api_keys;
pub mod broadcasts;
pub mod callback;
pub mod caps;
pub mod changes;
pub mod claim_at_accept;
pub mod clock;
pub mod copy;
pub mod deliveries;
pub mod digests;
pub mod documents;
pub mod due;
pub mod endpoints;
pub mod events;
pub mod history;
pub mod holds;
pub mod installation;
pub mod journal;
pub mod mail_receipts;
pub mod markers;
pub mod mirror;
pub mod outbox;
pub mod paces;
pub mod pauses;
pub mod preferences;
pub mod provider;
pub mod raw;
pub mod recipients;
pub mod records;
pub mod renderer;
pub mod retention;
pub mod rollout;
pub mod schedules;
pub mod search;
pub mod support;
pub mod suppressions;
pub mod topics;
pub mod workflows;

use thiserror::Error;

use crate::crypto::links::KeyId;
use crate::history_status::HistoryFault;

/// A store failure, classified by how the caller should react.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum StoreError {
    /// The call is not known to have taken effect and may be retried. HTTP responds with 503.
    #[error("the store is unavailable: {0}")]
    Unavailable(Unavailability),
    /// Stored bytes cannot be decoded; an operator must investigate.
    #[error("the store contains unreadable data: {0}")]
    Corrupt(Corruption),
}

/// The cause of a [`StoreError::Unavailable`].
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum Unavailability {
    #[error("{0}: {1}")]
    History(HistoryFault, Box<str>),
    #[error("{0}")]
    Other(Box<str>),
}

impl<T: Into<Box<str>>> From<T> for Unavailability {
    fn from(reason: T) -> Self {
        Self::Other(reason.into())
    }
}

/// The cause of a [`StoreError::Corrupt`].
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum Corruption {
    #[error("a record is encrypted with key {0}, which is not in encryption.keys_file")]
    MissingKey(KeyId),
    #[error("this store was written by a newer version of Belfry; upgrade this node")]
    NewerFormat,
    #[error("{0}")]
    Other(Box<str>),
}

impl<T: Into<Box<str>>> From<T> for Corruption {
    fn from(reason: T) -> Self {
        Self::Other(reason.into())
    }
}

impl StoreError {
    /// Returns the error for a record whose encryption key this node lacks. It is a case of [`Self::Corrupt`].
    #[must_use]
    pub const fn for_missing_key(key: KeyId) -> Self {
        Self::Corrupt(Corruption::MissingKey(key))
    }

    /// Returns the key of an error from [`Self::for_missing_key`].
    #[must_use]
    pub fn missing_key(&self) -> Option<KeyId> {
        if let Self::Corrupt(Corruption::MissingKey(key)) = self { Some(*key) } else { None }
    }

    /// Whether the record may be intact, but needs another encryption key.
    #[must_use]
    pub fn is_missing_key(&self) -> bool {
        self.missing_key().is_some()
    }

    /// Treats a record whose key is missing as absent; for use with [`Result::or_else`].
    pub fn absent_if_missing_key<T>(self) -> Result<Option<T>, Self> {
        self.missing_key().map(|_| None).ok_or(self)
    }
}
