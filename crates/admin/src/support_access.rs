//! What an admin has allowed the support role beyond its usual permissions.

use belfry_core::crypto::vault::{Document, Vault};
use belfry_core::ports::StoreError;
use belfry_core::ports::documents::DocumentKey;
use belfry_domain::UnixMs;
use serde::{Deserialize, Serialize};

use crate::users::DashboardPermission;
use crate::{Admin, Result, document_key};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SupportAccess {
    pub reveal: bool,
    /// Whoever can change an address can receive that person's login codes.
    pub edit_profiles: bool,
}

impl Document for SupportAccess {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl SupportAccess {
    fn key() -> DocumentKey {
        DocumentKey::from(document_key("support access", "")).logged()
    }

    /// A document that cannot be read allows nothing, and must not keep anyone from signing in.
    pub async fn load(vault: &Vault) -> Result<Self> {
        match vault.get(Self::key().key).await {
            Err(StoreError::Corrupt(_)) => Ok(Self::default()),
            result => Ok(result?.unwrap_or_default()),
        }
    }

    pub(super) fn permissions(self) -> impl Iterator<Item = DashboardPermission> {
        let reveal = self.reveal.then_some(DashboardPermission::Reveal);
        reveal.into_iter().chain(self.edit_profiles.then_some(DashboardPermission::EditProfiles))
    }
}

impl Admin {
    /// Applies to open sessions too, on other nodes within seconds.
    pub async fn set_support_access(&self, access: SupportAccess) -> Result<()> {
        self.deps
            .vault
            .replace(SupportAccess::key(), |stored: &mut Option<SupportAccess>| *stored = Some(access))
            .await?;
        self.read_users().await.map(drop)
    }
}
