//! What happens to a waiting message when its email address or phone number leaves the recipient's profile.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::delivery::Delivery;
use crate::lane::{Lane, named_enum};
use crate::notification::Notification;

/// The built-in classes that never follow a profile. Whoever takes over an account changes its address first, and must
/// get neither the owner's code nor the warning of that change.
pub const NEVER_FOLLOWING_CLASSES: [&str; 2] = ["code", "security"];

named_enum!(
    /// A class's `on_address_change`.
    #[derive(Default)]
    OnAddressChange {
        #[default]
        Keep = "keep",
        Follow = "follow",
    }
);

/// What becomes of a delivery whose address has left the profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AddressRule {
    /// It is sent to the address that it was accepted with.
    Keep,
    Suppress,
    /// It is sent to the profile's current address.
    Follow,
}

/// The address to which a delivery has followed its recipient's profile. It replaces the one in the render inputs.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewAddress {
    /// Removed when the delivery ends, because a record is kept for longer than its content. A redrive reads it from the
    /// profile again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The token of an email's unsubscribe and preferences links, if it has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link_token: Option<String>,
}

impl fmt::Debug for NewAddress {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("NewAddress").finish_non_exhaustive()
    }
}

/// Everything that a delivery stores before its first call to a new address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddressChange {
    pub new_address: NewAddress,
    pub address_hash: String,
    pub address_mask: String,
    pub content_hash: String,
    pub lane: Lane,
}

impl Delivery {
    /// `configured` and `offers_unsubscribe` are settings of the delivery's class.
    #[must_use]
    pub fn address_rule(
        &self,
        notification: &Notification,
        configured: OnAddressChange,
        offers_unsubscribe: bool,
    ) -> AddressRule {
        let may_follow = self.profile_read_at.is_some() && !NEVER_FOLLOWING_CLASSES.contains(&self.class.as_str());
        if self.new_address.is_some() || may_follow && configured == OnAddressChange::Follow {
            AddressRule::Follow
        } else if offers_unsubscribe {
            AddressRule::Suppress
        } else if may_follow && notification.send_at > self.profile_read_at {
            AddressRule::Follow
        } else {
            AddressRule::Keep
        }
    }

    /// Returns the address to which the delivery has followed the profile, or its mask once the delivery has ended.
    #[must_use]
    pub fn followed_address(&self) -> Option<&str> {
        Some(self.new_address.as_ref()?.address.as_deref().unwrap_or(&self.address_mask))
    }

    /// Applies a change without any check. Only [`crate::step`] may store the result.
    pub fn apply_address_change(&mut self, change: AddressChange) {
        self.new_address = Some(Box::new(change.new_address));
        self.address_hash = change.address_hash;
        self.address_mask = change.address_mask;
        self.content_hash = change.content_hash;
        self.lane = change.lane;
    }
}
