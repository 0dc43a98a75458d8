//! Removes the devices that releases up to 0.3.0 left with a token that someone else has registered since.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::ApiKeyStore;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentPart;
use belfry_core::ports::recipients::{DeviceRef, MAX_RECIPIENT_PAGE_SIZE};
use belfry_core::records::Result;
use belfry_core::worker::WorkerContext;
use belfry_domain::UnixMs;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};

use super::RecipientService;

const POLL_INTERVAL: Duration = Duration::from_secs(30);

/// Says that an owner's devices were checked.
#[derive(Serialize, Deserialize)]
struct DevicesChecked {}

impl Document for DevicesChecked {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl RecipientService {
    /// Checks all devices once after startup.
    pub async fn remove_duplicate_devices(self: Arc<Self>, api_keys: Arc<dyn ApiKeyStore>, context: WorkerContext) {
        let mut is_due = true;
        loop {
            if is_due {
                match self.check_owners(&*api_keys, &context).await {
                    Ok(()) => is_due = false,
                    Err(error) => self.report_failed_check(error),
                }
            }
            context.sleep(POLL_INTERVAL).await;
        }
    }

    fn report_failed_check(&self, error: StoreError) {
        self.platform.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "device", error });
    }

    async fn check_owners(&self, api_keys: &dyn ApiKeyStore, context: &WorkerContext) -> Result<()> {
        let key_owners = api_keys.list_owners().await?;
        for (tenant, environment) in (self.platform.policy)().owners(key_owners) {
            match self.check_owner(&Owner { tenant, environment }, context).await {
                // One owner's unreadable record must not hold up the others. The next start tries it again.
                Err(error @ StoreError::Corrupt(_)) => self.report_failed_check(error),
                result => result?,
            }
        }
        Ok(())
    }

    async fn check_owner(&self, owner: &Owner, context: &WorkerContext) -> Result<()> {
        let vault = &self.platform.vault;
        let key = owner.document_key("devices checked", &[]);
        if !vault.read_sealed(key, DocumentPart::Stamp).await?.is_empty() {
            return Ok(());
        }
        let mut cursor = None;
        loop {
            let page = self.store.list_recipients(owner, cursor.as_deref(), MAX_RECIPIENT_PAGE_SIZE).await?;
            let checks: Vec<_> = page.recipients.into_iter().map(|(id, _)| self.check_recipient(owner, id)).collect();
            try_join_all(checks).await?;
            context.report_progress();
            let Some(next_cursor) = page.next_cursor else { break };
            cursor = Some(next_cursor);
        }
        // A single page is cheap to check again.
        if cursor.is_some() {
            vault.replace(key.into(), |checked| *checked = Some(DevicesChecked {})).await?;
        }
        Ok(())
    }

    async fn check_recipient(&self, owner: &Owner, recipient: String) -> Result<()> {
        for device in self.store.get_recipient(owner, &recipient).await?.unwrap_or_default().devices {
            let device_ref = DeviceRef { recipient: recipient.clone(), device: device.id };
            self.deduplicate_token(owner, &device_ref, device.kind).await?;
        }
        Ok(())
    }
}
