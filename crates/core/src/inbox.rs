//! Inboxes as releases before 0.3 store them: one document per recipient and one per message content.

use belfry_domain::inbox::Inbox;
use belfry_domain::{Key, NotificationId, UnixMs};
use serde::{Deserialize, Serialize};

use crate::crypto::vault::Document;
use crate::ports::preferences::RecipientRef;

/// The content of an inbox message, stored under the key of its send.
#[derive(Clone, Serialize, Deserialize)]
pub struct InboxMessageContent {
    pub notification: NotificationId,
    pub class: String,
    /// JSON text.
    pub payload: String,
    #[serde(rename = "at")]
    pub created_at: UnixMs,
    #[serde(rename = "until")]
    pub expires_at: UnixMs,
}

impl Document for InboxMessageContent {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.expires_at)
    }
}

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
