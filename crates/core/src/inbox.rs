//! The key of a recipient's inbox, and the expiry of its document in store format 0.2.

use belfry_domain::inbox::Inbox;
use belfry_domain::{Key, UnixMs};

use crate::crypto::vault::Document;
use crate::ports::preferences::RecipientRef;

impl Document for Inbox {
    fn retain_until(&self) -> Option<UnixMs> {
        self.expires_at()
    }
}

impl RecipientRef {
    #[must_use]
    pub fn inbox_key(&self) -> Key {
        self.owner.document_key("inbox", &[&self.recipient])
    }
}
