//! Derives the key of an email, which is the part of its Message-ID before the `@`.
//!
//! Mail stores hide an email whose Message-ID they have already seen. Copies of one send must therefore share the key,
//! and different emails must not.

use serde::{Deserialize, Serialize};

use crate::key::{Key, KeyKind, NotificationId, derive_key};
use crate::notification::Notification;
use crate::time::UnixMs;

/// How a notification's Message-IDs are derived. It is stored at accept, so that an upgrade between two attempts does
/// not change the id. Never change an existing derivation; add a version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MessageIdVersion {
    /// From the notification id and the send number. Applies to a record that names no version.
    #[default]
    V1,
    /// Like version 1, but also from the request's keyed fingerprint and the time bucket in which it was accepted.
    V2,
    /// Like version 2, but also from the expiry, which is that of the login code. If the store loses an accepted
    /// request and its code, the retry gets a new code. Its email needs a different Message-ID, or mail stores would
    /// hide it as a duplicate of the email with the invalid code.
    V2LoginCode,
    /// Like version 2, for the replacement of a lost notification that was accepted in the previous time bucket.
    V2PreviousBucket,
}

impl MessageIdVersion {
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl NotificationId {
    /// Returns an email's key under [`MessageIdVersion::V1`]. Use [`Notification::message_key`] for the key that an
    /// email is sent with.
    #[must_use]
    pub fn message_key_v1(self, send_number: u32) -> Key {
        derive_key(KeyKind::Message, &[self.0.as_bytes(), &send_number.to_be_bytes()])
    }
}

impl Notification {
    /// Returns the key of one send's email. All its attempts share it, and so do its To, Cc and Bcc copies.
    #[must_use]
    pub fn message_key(&self, send_number: u32) -> Key {
        let v2_key = |extra_parts: &[&[u8]]| {
            let (send_number, time_bucket) = (send_number.to_be_bytes(), self.accept_time_bucket().to_be_bytes());
            let parts: [&[u8]; 4] =
                [self.id.0.as_bytes(), &send_number, self.fingerprint.short_hash().as_bytes(), &time_bucket];
            derive_key(KeyKind::Message, &[parts.as_slice(), extra_parts].concat())
        };
        match self.message_id_version {
            MessageIdVersion::V1 => self.id.message_key_v1(send_number),
            MessageIdVersion::V2 | MessageIdVersion::V2PreviousBucket => v2_key(&[]),
            MessageIdVersion::V2LoginCode => v2_key(&[self.expires_at.0.to_be_bytes().as_slice()]),
        }
    }

    /// Gives a replacement the keys of its original, which was accepted less than a deduplication window earlier.
    pub fn inherit_message_keys(&mut self, accepted_at: UnixMs) {
        if self.message_id_version == MessageIdVersion::V2 && self.time_bucket(accepted_at) < self.accept_time_bucket()
        {
            self.message_id_version = MessageIdVersion::V2PreviousBucket;
        }
    }

    /// Returns the index of the time bucket in which the request was accepted:
    /// floor(`created_at` ÷ deduplication window). An idempotency key can be reused only after a whole window, so a
    /// reuse always falls in a later bucket. A retry of a request that the store lost nearly always falls in the same
    /// bucket.
    fn accept_time_bucket(&self) -> i64 {
        self.time_bucket(self.created_at) - i64::from(self.message_id_version == MessageIdVersion::V2PreviousBucket)
    }

    fn time_bucket(&self, at: UnixMs) -> i64 {
        let window_ms = self.dedup_until.0.saturating_sub(self.created_at.0).max(1);
        at.0.div_euclid(window_ms)
    }
}
