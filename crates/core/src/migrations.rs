//! The one-time jobs that give an older store's data what today's releases write with it. They run after the node is
//! ready, so lookups honour the old forms until a migration's marker is set.

use std::sync::Arc;

use crate::ports::installation::InstallationStore;
use crate::ports::markers::Marker;
use crate::records::Result;
use crate::store_format::StoreFormat;

/// Each is safe to interrupt, to repeat, and to run on several nodes at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Migration {
    /// Indexes the phone numbers of notifications, by which an SMS STOP finds its tenants.
    PhoneIndex,
    /// Indexes the addresses of profiles and destinations.
    AddressIndex,
    /// Removes the devices whose token someone else has registered since.
    DuplicateDevices,
    /// Replaces the recipients' ids in the audit log with hashes.
    AuditedRecipients,
}

impl Migration {
    pub const ALL: [Self; 4] = [Self::PhoneIndex, Self::AddressIndex, Self::DuplicateDevices, Self::AuditedRecipients];

    /// Returns the stored name of its marker. A number is never reused.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::PhoneIndex => "migration_1",
            Self::AddressIndex => "migration_2",
            Self::DuplicateDevices => "migration_3",
            Self::AuditedRecipients => "migration_4",
        }
    }

    /// A store that was created with this format, or a later one, has nothing to migrate.
    const fn needless_since(self) -> StoreFormat {
        match self {
            Self::PhoneIndex | Self::AddressIndex | Self::DuplicateDevices => StoreFormat::V0_4,
            Self::AuditedRecipients => StoreFormat::V0_9,
        }
    }
}

/// Tells which migrations a store still needs. The default is for a temporary store, which needs none.
#[derive(Clone, Default)]
pub struct Migrations(pub Option<Arc<dyn InstallationStore>>);

impl Migrations {
    pub async fn is_pending(&self, migration: Migration) -> Result<bool> {
        let Some(installation) = &self.0 else { return Ok(false) };
        let markers = installation.get_markers().await?;
        Ok(migration.needless_since().may_have_older_data(&markers)
            && !markers.contains_key(&Marker::Migrated(migration)))
    }
}
