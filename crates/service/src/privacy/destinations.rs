//! Erases stored destinations. Their addresses do not identify the person, because a team shares a chat or a webhook.
//! An erasure therefore leaves what others sent to the same chat.

use belfry_core::destination::{Destination, DestinationMap, concealed_address};
use belfry_core::ports::StoreError;

use super::Result;
use super::erasure::ErasureStep;

impl ErasureStep<'_> {
    pub async fn erase_destinations(&mut self, recipient: &str) -> Result<()> {
        // The deletion has its own entry in the change log, which yields to newer destinations.
        if self.erased_at.is_some() {
            return Ok(());
        }
        let destinations = &self.privacy.directory.destinations;
        let stored = destinations.list_readable(&self.owner, recipient).await?;
        let addresses = stored.iter().map(|(id, stored)| concealed_address(recipient, id, &stored.address).0).collect();
        self.clear_outbox(addresses).await?;
        // The lists of holders go first, because only the destinations lead to them.
        let hashes = destinations.address_hashes(stored.values());
        destinations.set_holder(&self.owner, recipient, &hashes, &[].into()).await?;
        destinations.clear(&self.owner, recipient).await
    }

    /// Deletes the destinations of these recipients that have one of the requested addresses. With `recipient`, they
    /// are other people's, and are only listed.
    pub async fn erase_destination_addresses(&mut self, recipients: Vec<String>) -> Result<()> {
        if self.erased_at.is_some() || recipients.is_empty() {
            return Ok(());
        }
        let privacy = self.privacy;
        let hashes = &self.address_hashes.from_request;
        let is_requested = |_: &str, destination: &Destination| {
            !privacy.directory.destinations.address_hashes([destination]).is_disjoint(hashes)
        };
        let keys = recipients.iter().map(|recipient| self.owner.destinations_key(recipient)).collect();
        let documents = privacy.platform.vault.get_each::<DestinationMap>(keys).await;
        for (recipient, document) in recipients.into_iter().zip(documents) {
            match document {
                Ok(Some(stored)) if stored.iter().any(|(id, destination)| is_requested(id, destination)) => {
                    if self.subject.recipient.is_none() {
                        privacy.directory.destinations.remove(&self.owner, &recipient, is_requested).await?;
                    }
                }
                Ok(_) => continue,
                Err(error @ StoreError::Unavailable(_)) => return Err(error),
                // An unreadable document may have the address, so it is reported too.
                Err(_) => {}
            }
            self.report.note_retained(format!("recipient {recipient}"));
        }
        Ok(())
    }
}
