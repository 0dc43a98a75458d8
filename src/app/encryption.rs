//! Connects the encryption keys to the stores.

use std::sync::Arc;

use belfry_admin::reencryption::Reencryptor;
use belfry_core::crypto::snapshots::EncryptedSnapshots;
use belfry_core::crypto::vault::Vault;
use belfry_core::observe::TelemetrySink;
use belfry_core::ports::StoreError;

use super::Stores;
use super::components::open_vault;
use crate::config::Config;

impl Stores {
    /// Opens a node's vault, and routes template snapshots through it.
    pub(super) async fn with_encryption(
        mut self,
        config: &Config,
        telemetry: Arc<dyn TelemetrySink>,
    ) -> Result<(Self, Arc<Vault>), StoreError> {
        let vault = open_vault(config, &self).await?;
        vault.report_missing_keys_to(telemetry);
        self.installation = Arc::new(EncryptedSnapshots { store: self.installation.clone(), vault: vault.clone() });
        Ok((self, vault))
    }

    /// # Errors
    /// The store is unavailable.
    pub async fn reencryptor(&self, config: &Config) -> Result<Reencryptor, StoreError> {
        Ok(Reencryptor {
            vault: open_vault(config, self).await?,
            installation: self.installation.clone(),
            workflows: self.records.clone(),
            clock: self.clock.clone(),
        })
    }
}
