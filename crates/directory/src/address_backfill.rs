//! Indexes the addresses of profiles and destinations that releases before 0.4 stored. Until an owner's are indexed, an
//! erasure by address scans its recipients.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::destination::DestinationMap;
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::api_keys::ApiKeyStore;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::documents::DocumentPart;
use belfry_core::ports::recipients::MAX_RECIPIENT_PAGE_SIZE;
use belfry_core::records::Result;
use belfry_core::worker::WorkerContext;
use belfry_domain::{Key, UnixMs};
use serde::{Deserialize, Serialize};

use crate::Directory;

const PASS_INTERVAL: Duration = Duration::from_secs(600);
const MARK_LIFETIME: Duration = Duration::from_secs(3_650 * 86_400);

/// Says that an owner's addresses are indexed. It is not permanent, so that it is never restored into an older backup.
#[derive(Serialize, Deserialize)]
struct AddressesIndexed {
    until: UnixMs,
}

impl Document for AddressesIndexed {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.until)
    }
}

fn mark_key(owner: &Owner) -> Key {
    owner.document_key("addresses indexed", &[])
}

impl Directory {
    pub async fn are_addresses_indexed(&self, owner: &Owner) -> Result<bool> {
        Ok(!self.platform.vault.read_sealed(mark_key(owner), DocumentPart::Stamp).await?.is_empty()
            || !self.platform.may_predate_0_4)
    }

    /// Indexes every owner that needs it.
    pub async fn backfill_addresses(self: Arc<Self>, api_keys: Arc<dyn ApiKeyStore>, context: WorkerContext) {
        loop {
            self.index_owners(&*api_keys, &context).await.unwrap_or_else(|error| self.report_failed_backfill(error));
            context.sleep(PASS_INTERVAL).await;
        }
    }

    fn report_failed_backfill(&self, error: StoreError) {
        self.platform.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "put_profile", error });
    }

    async fn index_owners(&self, api_keys: &dyn ApiKeyStore, context: &WorkerContext) -> Result<()> {
        if !self.platform.may_predate_0_4 {
            return Ok(());
        }
        let key_owners = api_keys.list_owners().await?;
        for (tenant, environment) in (self.platform.policy)().owners(key_owners) {
            match self.index_owner(&Owner { tenant, environment }, context).await {
                // One owner's unreadable record must not hold up the others.
                Err(error @ StoreError::Corrupt(_)) => self.report_failed_backfill(error),
                result => result?,
            }
        }
        Ok(())
    }

    async fn index_owner(&self, owner: &Owner, context: &WorkerContext) -> Result<()> {
        if self.are_addresses_indexed(owner).await? {
            return Ok(());
        }
        let mut cursor = None;
        loop {
            context.report_progress();
            let page = self.recipients.store.list_recipients(owner, cursor.as_deref(), MAX_RECIPIENT_PAGE_SIZE).await?;
            let ids = Vec::from_iter(page.recipients.into_iter().map(|(id, _)| id));
            // An erasure scans a single page cheaply, so it needs no mark. A message to an address alone never scans.
            if cursor.is_none() && page.next_cursor.is_none() {
                return self.recipients.store.index_addresses(owner, &ids).await;
            }
            self.index_recipients(owner, ids).await?;
            let Some(next_cursor) = page.next_cursor else { break };
            cursor = Some(next_cursor);
        }
        let until = self.platform.clock.now().plus(MARK_LIFETIME);
        self.platform.vault.replace(mark_key(owner).into(), |mark| *mark = Some(AddressesIndexed { until })).await
    }

    async fn index_recipients(&self, owner: &Owner, ids: Vec<String>) -> Result<()> {
        self.recipients.store.index_addresses(owner, &ids).await?;
        let keys = ids.iter().map(|id| owner.destinations_key(id)).collect();
        for (id, stored) in ids.iter().zip(self.platform.vault.get_all::<DestinationMap>(keys).await?) {
            let hashes = self.destinations.address_hashes(stored.unwrap_or_default().values());
            self.destinations.sync_holder(owner, id, &hashes).await?;
        }
        Ok(())
    }
}
