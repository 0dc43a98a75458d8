//! Facts about a whole store that a node must understand before it uses the store. Once a marker is set, the store has
//! a layout version that releases before 0.3 refuse.

use std::collections::BTreeMap;

use super::{Corruption, StoreError};
use crate::migrations::Migration;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Marker {
    /// Inboxes are in the record store, apart from those that have not been converted yet.
    InboxRecords,
    /// The record store is the history database.
    RecordsInHistory,
    /// A copy from or to this store has not finished.
    CopyInProgress,
    /// The data was copied to another store, which replaces this one.
    Retired,
    /// The data came from another store, so notifications have positions that 0.2 would misread.
    Copied,
    /// The store needs `--after-restore`: a copy of it has served and was abandoned, or a restore has not finished.
    Outdated,
    /// The store may hold names, categories, workspaces and the settings that go with them.
    People,
    /// A node on SQLite has had a real provider, so the outbox no longer stands in for a missing one.
    RealProvider,
    /// The store has format 0.4.
    Format4,
    /// The store has format 0.5.
    Format5,
    /// The store has format 0.7.
    Format7,
    /// The store has format 0.8.
    Format8,
    /// The store has format 0.9.
    Format9,
    /// The migration has finished.
    Migrated(Migration),
}

/// The markers that are set, each with a text that its feature defines.
pub type Markers = BTreeMap<Marker, String>;

impl Marker {
    pub const ALL: [Self; 17] = [
        Self::InboxRecords,
        Self::RecordsInHistory,
        Self::CopyInProgress,
        Self::Retired,
        Self::Copied,
        Self::Outdated,
        Self::People,
        Self::RealProvider,
        Self::Format4,
        Self::Format5,
        Self::Format7,
        Self::Format8,
        Self::Format9,
        Self::Migrated(Migration::PhoneIndex),
        Self::Migrated(Migration::AddressIndex),
        Self::Migrated(Migration::DuplicateDevices),
        Self::Migrated(Migration::AuditedRecipients),
    ];

    /// Returns the stored name, which must never change.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::InboxRecords => "inbox_records",
            Self::RecordsInHistory => "records_in_history",
            Self::CopyInProgress => "copy_in_progress",
            Self::Retired => "retired",
            Self::Copied => "copied",
            Self::Outdated => "outdated",
            Self::People => "people",
            Self::RealProvider => "real_provider",
            Self::Format4 => "format_0.4",
            Self::Format5 => "format_0.5",
            Self::Format7 => "format_0.7",
            Self::Format8 => "format_0.8",
            Self::Format9 => "format_0.9",
            Self::Migrated(migration) => migration.name(),
        }
    }

    /// Parses a stored name. An unknown one means that a newer release has raised the store's format.
    pub fn from_name(name: &str) -> Result<Self, StoreError> {
        Self::ALL.into_iter().find(|marker| marker.name() == name).ok_or(StoreError::Corrupt(Corruption::NewerFormat))
    }
}
