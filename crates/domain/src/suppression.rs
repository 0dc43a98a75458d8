//! Suppressions: entries that block some kinds of message to an address or recipient.
//!
//! Each entry covers one address or one recipient, and the store loads both kinds for a call. A bounce for one of an
//! email's recipients therefore suppresses only that address.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::channel::ChannelKind;
use crate::lane::named_enum;
use crate::outcome::ReasonCode;
use crate::subject::CallSubject;
use crate::time::UnixMs;

named_enum!(
    /// Where a suppression comes from. If several apply, the earliest variant is reported as the reason.
    SuppressionKind {
        /// The provider reported that the address does not exist. With a class and an end, it rests an address that
        /// keeps bouncing for other reasons.
        HardBounce = "hard_bounce",
        /// The recipient sent STOP to one sender; the provider refuses everything from that sender.
        Stop = "stop",
        /// An operator added it.
        Manual = "manual",
        /// The recipient reported a message as spam to their mailbox provider.
        Complaint = "complaint",
        /// The recipient unsubscribed through a link or a setting.
        Unsubscribe = "unsubscribe",
    }
);

impl SuppressionKind {
    /// Whether this kind also blocks required classes, such as login codes. Opting out of other messages must not lock
    /// a user out.
    #[must_use]
    pub const fn blocks_required(self) -> bool {
        match self {
            Self::HardBounce | Self::Stop | Self::Manual => true,
            Self::Complaint | Self::Unsubscribe => false,
        }
    }

    /// Returns the reason code to record on the delivery.
    #[must_use]
    pub const fn reason_code(self) -> ReasonCode {
        match self {
            Self::HardBounce => ReasonCode::BouncedBefore,
            Self::Stop => ReasonCode::SenderStopped,
            Self::Manual => ReasonCode::BlockedByHand,
            Self::Complaint => ReasonCode::Complained,
            Self::Unsubscribe => ReasonCode::Unsubscribed,
        }
    }
}

/// An exception to a wider unsubscribe: one category, in one workspace or in all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Resubscription {
    /// A class's name stands for its messages without a category.
    pub category: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub brand: Option<String>,
}

/// Why an unsubscribe stops the messages of a recipient, if it is not their own at this address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Inheritance {
    /// It came from a link that was not the recipient's.
    SharedAddress,
    /// It belongs to another address that the recipient has had.
    OtherAddress,
}

/// One suppression entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suppression {
    pub kind: SuppressionKind,
    /// Restricts the entry to this category, or to this class and its categories; if absent, it covers all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub category: Option<String>,
    /// Restricts the entry to this workspace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub brand: Option<String>,
    /// What the recipient has subscribed to again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub except: Vec<Resubscription>,
    /// Restricts the entry to this channel.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub channel: Option<ChannelKind>,
    /// Restricts the entry to this sender, as in [`CallSubject::sender`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sender: Option<String>,
    pub since: UnixMs,
    /// When the entry expires; if absent, it lasts until lifted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<UnixMs>,
    #[serde(skip)]
    pub inheritance: Option<Inheritance>,
}

impl Suppression {
    #[must_use]
    pub fn blocks(&self, subject: &CallSubject, now: UnixMs) -> bool {
        let covers_brand = |brand: &Option<String>| brand.is_none() || brand.as_deref() == subject.brand;
        let in_scope = self.until.is_none_or(|until| now < until)
            && self
                .category
                .as_deref()
                .is_none_or(|category| category == subject.class || category == subject.category)
            && covers_brand(&self.brand)
            && !self
                .except
                .iter()
                .any(|exception| exception.category == subject.category && covers_brand(&exception.brand))
            && self.channel.is_none_or(|channel| channel == subject.channel)
            && self.sender.as_deref().is_none_or(|sender| subject.sender == Some(sender));
        in_scope && (self.kind.blocks_required() || !subject.is_required)
    }
}

impl Suppression {
    /// Describes the entry's scope and period, which distinguish it from other entries for the address.
    #[must_use]
    pub fn describe(&self, class: &str) -> String {
        let format_time = |at: UnixMs| {
            Timestamp::from_second(at.0.div_euclid(1000))
                .map_or_else(|_| "an out-of-range date".into(), |timestamp| timestamp.to_string())
        };
        let noun = if self.category.as_deref() == Some(class) { "class" } else { "category" };
        let brand_text = self.brand.as_ref().map(|brand| format!("workspace {brand}, ")).unwrap_or_default();
        let category_text = self.category.as_ref().map(|category| format!("{noun} {category}, ")).unwrap_or_default();
        let until_text = self.until.map(|until| format!(" until {}", format_time(until))).unwrap_or_default();
        let inheritance_text = match self.inheritance {
            Some(Inheritance::SharedAddress) => {
                "not by this recipient, but through a link for someone else at the address or for the address alone; "
            }
            Some(Inheritance::OtherAddress) => "carried over from another address of this recipient; ",
            None if self.kind == SuppressionKind::HardBounce && self.category.is_some() => {
                "resting after soft bounces on several days; "
            }
            None => "",
        };
        format!("{inheritance_text}{brand_text}{category_text}since {}{until_text}", format_time(self.since))
    }
}

/// Returns the entry that blocks the message, or `None` if it may be sent. Of several, the first by
/// [`SuppressionKind`] order is chosen, then the oldest.
#[must_use]
pub fn find_blocking<'a>(entries: &'a [Suppression], subject: &CallSubject, now: UnixMs) -> Option<&'a Suppression> {
    entries.iter().filter(|entry| entry.blocks(subject, now)).min_by_key(|entry| (entry.kind, entry.since))
}
