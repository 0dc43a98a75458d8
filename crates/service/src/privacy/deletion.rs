//! Deletes a recipient, so that whoever gets the id next inherits only its opt-outs. Unlike an erasure, it leaves their
//! notifications.

use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::RecipientRef;
use belfry_core::store_deadline;

use super::{PrivacyService, Result};

impl PrivacyService {
    /// Call this after [`Self::remove_from_schedules`] and after ending the recipient's runs, whose last steps need the
    /// profile.
    pub async fn delete_recipient(&self, owner: &Owner, id: &str) -> Result<()> {
        let directory = &self.directory;
        let recipient = RecipientRef { owner: owner.clone(), recipient: id.to_owned() };
        // Each durable write can take a second, if Redis syncs its disk that often.
        directory.recipients.note_deletion(owner, id).await?;
        store_deadline::renew();
        directory.destinations.clear(owner, id).await?;
        store_deadline::renew();
        directory.recipients.remove_recipient(owner, id).await?;
        store_deadline::renew();
        directory.preferences.erase(&recipient).await?;
        store_deadline::renew();
        match &self.inboxes {
            Some(inboxes) => inboxes.clear(&recipient).await,
            None => Ok(()),
        }
    }
}
