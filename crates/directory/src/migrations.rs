//! The [migrations](belfry_core::migrations) that visit every recipient.

use belfry_core::destination::DestinationMap;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::recipients::{DeviceRef, MAX_RECIPIENT_PAGE_SIZE};
use belfry_core::records::Result;
use belfry_core::worker::WorkerContext;
use futures::future::try_join_all;

use crate::Directory;

impl Directory {
    /// Indexes the addresses of profiles and destinations that releases before 0.4 stored.
    pub async fn index_addresses(&self, owners: &[Owner], context: &WorkerContext) -> Result<()> {
        self.visit_recipients(owners, context, |owner, ids| self.index_recipients(owner, ids)).await
    }

    /// Removes the devices that releases before 0.4 left with a token that someone else has registered since.
    pub async fn remove_duplicate_devices(&self, owners: &[Owner], context: &WorkerContext) -> Result<()> {
        let check_page = |owner, ids: Vec<String>| async move {
            try_join_all(ids.into_iter().map(|id| self.deduplicate_devices(owner, id))).await.map(drop)
        };
        self.visit_recipients(owners, context, check_page).await
    }

    /// Passes each page of recipients to `visit`. An unreadable record fails the call, but only after the other pages.
    async fn visit_recipients<'a, F: Future<Output = Result<()>>>(
        &self,
        owners: &'a [Owner],
        context: &WorkerContext,
        visit: impl Fn(&'a Owner, Vec<String>) -> F,
    ) -> Result<()> {
        let mut result = Ok(());
        for owner in owners {
            let mut cursor = None;
            loop {
                context.report_progress();
                let page =
                    self.recipients.store.list_recipients(owner, cursor.as_deref(), MAX_RECIPIENT_PAGE_SIZE).await;
                cursor = page.as_ref().ok().and_then(|page| page.next_cursor.clone());
                match async { visit(owner, page?.recipients.into_iter().map(|(id, _)| id).collect()).await }.await {
                    Err(error @ StoreError::Corrupt(_)) => result = Err(error),
                    visited => visited?,
                }
                if cursor.is_none() {
                    break;
                }
            }
        }
        result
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

    async fn deduplicate_devices(&self, owner: &Owner, recipient: String) -> Result<()> {
        for device in self.recipients.store.get_recipient(owner, &recipient).await?.unwrap_or_default().devices {
            let device_ref = DeviceRef { recipient: recipient.clone(), device: device.id };
            self.recipients.deduplicate_token(owner, &device_ref, device.kind).await?;
        }
        Ok(())
    }
}
