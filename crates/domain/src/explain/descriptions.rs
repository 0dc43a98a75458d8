//! Human-readable descriptions of reason codes.

use super::SUPPRESSION_CODES;
use crate::outcome::{Reason, ReasonCode};

impl Reason {
    /// Describes the cap, by name if known.
    pub(super) fn describe_cap(&self) -> String {
        self.detail.as_ref().map_or_else(|| "the cap".into(), |name| format!("the cap \"{name}\""))
    }

    /// Describes the reason as a clause that can follow "because".
    #[must_use]
    #[expect(clippy::too_many_lines, reason = "a flat table with one arm per reason")]
    pub fn describe(&self) -> String {
        let description = match self.code {
            ReasonCode::Ok => "it was accepted",
            ReasonCode::Edited => "it was accepted as an edit of an earlier message",
            ReasonCode::PossibleDuplicate => "it was accepted, but an earlier message with its collapse key may exist",
            ReasonCode::ContentRefused => "the provider rejected the content or the sender",
            ReasonCode::PolicyRefused => "the provider rejected it for policy reasons",
            ReasonCode::NoSuchRecipient => "the recipient does not exist at the provider",
            ReasonCode::RecipientRefused => {
                "the mail server rejected the recipient without stating that the mailbox does not exist"
            }
            ReasonCode::NotSupported => "the provider does not support a feature that the address requires",
            ReasonCode::RenderFailed => "the message could not be rendered from its template and data",
            ReasonCode::BadNumber => "the phone number is invalid or cannot receive messages on this channel",
            ReasonCode::NotAllowed => "the provider's configuration in Belfry does not allow it",
            ReasonCode::PhoneUnreachable => "the carrier could not reach the phone",
            ReasonCode::TooLarge => "the message is too large for the provider",
            ReasonCode::TryLater => "the provider asked for a later retry",
            ReasonCode::RateLimited => "the provider's rate limit was exceeded",
            ReasonCode::Unreachable => "the provider could not be reached",
            ReasonCode::TlsFailed => "a TLS connection to the provider could not be established",
            ReasonCode::TimedOutBefore => "the call timed out before the provider received the message",
            ReasonCode::CredentialRefused => "the provider rejected the credentials",
            ReasonCode::TimedOutAfter => "the call timed out after the message was sent to the provider",
            ReasonCode::CutAfter => "the connection dropped after the message was sent to the provider",
            ReasonCode::ShutDown => "the server shut down while the call was in flight",
            ReasonCode::Panicked => "an internal error occurred while the call was in flight",
            ReasonCode::RecordLost => "the store lost the original record in a failover or restore",
            ReasonCode::WorkerDied => "the worker died while processing the message",
            ReasonCode::ProviderFailed => "the provider failed, possibly after accepting the message",
            ReasonCode::Unrecognised => "the provider returned an unrecognised response",
            ReasonCode::LeaseLost => "the worker's lease expired before the call",
            ReasonCode::LookedUpAbsent => "the provider has no record of the message",
            ReasonCode::BadToken => "the provider does not recognise the device token",
            ReasonCode::TokenMalformed => "the device token is malformed",
            ReasonCode::InternalEndpoint => "the device's endpoint points to an internal network, which is not allowed",
            ReasonCode::WrongApp => "the device token belongs to another app or key",
            ReasonCode::TokenNewer => "the provider's rejection predates the device's latest registration",
            ReasonCode::SetupRefused => "a setting in Belfry or at the provider is wrong",
            ReasonCode::ThirdPartyRefused => {
                "the APNs or web push key configured in the provider's project was rejected"
            }
            ReasonCode::ClockSkew => "the provider rejects credentials timestamped by this server's clock",
            ReasonCode::DeviceRemoved => "the device is no longer registered",
            ReasonCode::DeviceDead => {
                "the provider previously reported that the app is no longer installed on the device"
            }
            ReasonCode::DeviceQuarantined => {
                "the provider previously rejected the device token, and the device has not registered since"
            }
            ReasonCode::DeviceMoved => "the device is now registered for another app or platform",
            ReasonCode::BouncedBefore => "an earlier message to this address bounced",
            ReasonCode::SenderStopped => "the recipient opted out of this sender",
            ReasonCode::BlockedByHand => "the address was suppressed manually",
            ReasonCode::Complained => "the recipient reported an earlier message as spam",
            ReasonCode::Unsubscribed => "the address was unsubscribed from this type of message",
            ReasonCode::TurnedOff => "the recipient turned off this type of message on this channel",
            ReasonCode::NotAskedFor => {
                "this type of message is opt-in on this channel, and the recipient has not opted in"
            }
            ReasonCode::BlockedByPolicy => "the address is blocked by policy",
            ReasonCode::EndpointRefused => "the webhook receiver rejected it",
            ReasonCode::EndpointGone => "the webhook receiver reported that the endpoint is permanently gone",
            ReasonCode::EndpointRemoved => "its endpoint is no longer registered",
            ReasonCode::DestinationRemoved => "the recipient's destination was deleted or replaced",
            ReasonCode::RecipientRemoved => "the recipient was deleted while the message waited",
            ReasonCode::RecipientBlocked => "all messages to this recipient are blocked",
            ReasonCode::AddressRemoved => {
                "the address was removed from the recipient's profile while the message waited"
            }
            ReasonCode::QuotaExceeded => "the account's sending quota at the provider is used up",
            ReasonCode::AccountRefused => "the account at the provider is suspended, blocked or limited to a trial",
            ReasonCode::SenderRefused => "the provider does not allow sending from this address or number",
            ReasonCode::CapReached => return format!("{} was reached", self.describe_cap()),
        };
        match &self.detail {
            Some(detail)
                if SUPPRESSION_CODES.contains(&self.code)
                    || matches!(
                        self.code,
                        ReasonCode::NotAllowed | ReasonCode::BlockedByPolicy | ReasonCode::EndpointRefused
                    ) =>
            {
                format!("{description} ({detail})")
            }
            _ => description.into(),
        }
    }
}
