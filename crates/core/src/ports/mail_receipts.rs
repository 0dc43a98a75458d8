//! Email receipts, which arrive after acceptance as provider callbacks or as returned emails.

use std::time::Duration;

use async_trait::async_trait;
use belfry_domain::{Reason, UnixMs};

use super::callback::Callback;
use crate::crypto::mail_mark::DeliveryMark;
use crate::message::Address;

/// The status that a receipt reports for an email.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MailStatus {
    /// In transit, possibly delayed. Proves only that the email was accepted.
    Accepted,
    Delivered,
    /// Delivery was abandoned. `NoSuchRecipient` suppresses the address. The reason's text contains only status codes,
    /// never free text.
    Bounced(Reason),
    /// A bounce because DNS has no mail server for the address's domain, or Microsoft 365 does not find the address in
    /// its directory. A configuration mistake does that to good addresses too, so the suppression expires.
    AddressUnresolved(Reason),
    Complained,
    /// The recipient used the provider's own unsubscribe link.
    Unsubscribed,
    Opened,
    Clicked,
}

/// A status and, if the receipt names one, the address that it applies to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecipientStatus {
    pub recipient: Option<Address>,
    pub status: MailStatus,
}

/// One provider event or one returned email.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MailReceipt {
    /// The tracking mark, whose signature has not been verified yet.
    pub mark: Option<DeliveryMark>,
    /// The [origin](crate::crypto::mail_origin) that came with the mark. Empty if there was none.
    pub sealed_origin: String,
    /// Tells a new unsubscribe from the repeat of an earlier one. Empty if the provider has no such id.
    pub event_id: String,
    /// The provider's message id.
    pub provider_ref: Option<String>,
    /// Empty if there is nothing to act on.
    pub statuses: Vec<RecipientStatus>,
    /// Whether the receipt is a returned email. If so, an address other than the delivery's is one that the email was
    /// forwarded to.
    pub is_returned_mail: bool,
}

/// A callback signature that does not cover the request body. To prevent replay with a forged body, it is accepted with
/// only one body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SingleUseSignature {
    pub token: String,
    /// Hash of the body that came with the signature.
    pub content_hash: String,
    /// After this time the signature is rejected as too old.
    pub expires_at: UnixMs,
}

/// The content of a request to the receipts endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReceiptPayload {
    /// Events verified as coming from the provider.
    Events(Vec<MailReceipt>, Option<SingleUseSignature>),
    /// A returned email, authenticated only by its tracking mark.
    Mail(MailReceipt),
    /// A verified bounce or complaint that the provider is set up to send without a tracking mark. Holds the fix.
    Unmatchable(&'static str),
    /// The provider asked to confirm its subscription, and Belfry confirmed it.
    Subscribed,
}

/// Why a request to the receipts endpoint is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MailReceiptError {
    Unverified,
    /// Verified, but not in this provider's format; holds what was expected.
    Unreadable(&'static str),
    /// Handling the callback requires a request to the provider, which does not respond.
    ProviderUnavailable,
}

/// Receipt support of an email provider that has `receipts` configured.
#[async_trait]
pub trait MailReceiptSource: Send + Sync {
    /// Verifies and parses a callback.
    async fn parse(&self, callback: &Callback<'_>, now: UnixMs) -> Result<ReceiptPayload, MailReceiptError>;

    /// Returns how long to wait after an unknown outcome for a receipt that would make a resend unnecessary.
    fn receipt_wait(&self) -> Duration;

    fn mailbox(&self) -> Option<&dyn BounceMailbox>;
}

/// The bounce mailbox is unavailable. The text is Belfry's own, because the mail server's response may contain an
/// address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MailboxError(pub &'static str);

/// The mailbox that receives returned email. Every wait has a deadline.
#[async_trait]
pub trait BounceMailbox: Send + Sync {
    /// Returns the time between two polls.
    fn poll_interval(&self) -> Duration;

    async fn open_session(&self) -> Result<Box<dyn MailboxSession>, MailboxError>;
}

/// Iterates over a bounded number of unprocessed emails, oldest first.
#[async_trait]
pub trait MailboxSession: Send {
    /// Returns the next receipt, or `None` when there are no more and the session is over.
    async fn next(&mut self) -> Result<Option<MailReceipt>, MailboxError>;

    /// Marks the last email so that it is not returned again. `was_report` means that it was a report about an email
    /// Belfry sent.
    async fn mark_done(&mut self, was_report: bool) -> Result<(), MailboxError>;
}

/// The result of applying an email receipt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReceiptOutcome {
    Applied,
    Duplicate,
    /// About an email that Belfry sent, but with no new information.
    Ignored,
    /// The receipt has no tracking mark from this installation.
    Unmarked,
    /// The delivery is no longer stored, or never went to this provider.
    NotFound,
}

impl ReceiptOutcome {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Applied => "applied",
            Self::Duplicate => "repeat",
            Self::Ignored => "ignored",
            Self::Unmarked => "unmarked",
            Self::NotFound => "gone",
        }
    }
}

/// A telemetry event about a provider's receipts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReceiptEvent {
    Received(ReceiptOutcome),
    Rejected(MailReceiptError),
    /// See [`ReceiptPayload::Unmatchable`].
    Unmatchable(&'static str),
    Subscribed,
    /// The bounce mailbox's error, or `None` if it is readable. Emitted on the first poll and on every change.
    Mailbox(Option<MailboxError>),
}
