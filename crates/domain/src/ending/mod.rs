//! Sorts every way in which a message can end into reached, not wanted, unknown and missed. The matches are exhaustive,
//! so that a new state or reason has to choose.

mod cause;
mod notification;
mod steps;

pub use self::cause::{AlertRule, MissCause, is_high_miss_rate};
pub use self::notification::{EndingContext, FallbackChannels};
pub use self::steps::{UnsentStep, first_required_class, missed_address, unsent_steps};
use crate::broadcast::HaltReason;
use crate::funnel::Stage;
use crate::lane::OUTBOX_PROVIDER;
use crate::notification::ChannelSkipReason;
use crate::timeline::{TimelineEntry, TimelineEvent};
use crate::workflow::RunEnd;
use crate::{ChannelKind, Delivery, ReasonCode, State};

/// What became of a message, from its person's point of view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// A provider or the inbox took it, and no bounce is known.
    Reached,
    /// The caller, the workflow or the person decided against it.
    NotWanted,
    /// It may have arrived.
    Unknown,
    Missed(MissCause),
}

impl Ending {
    /// Returns what several messages to one person amount to. `None` stands for a message that may still reach them.
    pub fn best(endings: impl IntoIterator<Item = Option<Self>>) -> Option<Self> {
        let best = endings.into_iter().min_by_key(|ending| match ending {
            Some(Self::Reached) => (0, None),
            None => (1, None),
            Some(Self::Unknown) => (2, None),
            Some(Self::Missed(cause)) => (3, Some(*cause)),
            Some(Self::NotWanted) => (4, None),
        });
        best.unwrap_or(Some(Self::NotWanted))
    }

    #[must_use]
    pub const fn miss_cause(self) -> Option<MissCause> {
        match self {
            Self::Missed(cause) => Some(cause),
            Self::Reached | Self::NotWanted | Self::Unknown => None,
        }
    }
}

/// What it means if the outbox accepts a delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutboxUse {
    /// The operator wants it there, as in tests and in development.
    Chosen,
    /// It was meant for a real person, and its channel had no provider.
    Fallback,
}

/// Something that can decide a message's [`Ending`].
#[derive(Clone, Copy, Debug)]
pub enum Subject<'a> {
    /// A delivery on its own. [`EndingContext::deliveries`] also follows an item into its digest.
    Delivery(&'a Delivery, OutboxUse),
    /// A channel that a `send` step left out, while it used another.
    SkippedChannel(ChannelSkipReason),
    /// The `send` steps that a run had not reached when it ended.
    RemainingSteps(RunEnd),
    /// A time at which a schedule was due and did not run.
    SkippedSlot,
    RejectedSlot(Rejection),
    RejectedRow(Rejection),
    RejectedEvent(Rejection),
    /// The rows that a broadcast had not reached when it was paused or aborted.
    RemainingRows(HaltReason),
}

/// Why a schedule's slot, a broadcast's row or an event created no message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The person has opted out, is blocked, or was deleted or erased.
    PersonRemoved,
    /// An earlier copy may have been sent, too long ago to be recognised.
    PossibleRepeat,
    NoAddress,
    InvalidAddress,
    /// Any other problem, such as a missing template or variable.
    InvalidRequest,
}

impl Subject<'_> {
    /// Returns `None` if the message has not ended here: it still waits, or it continues as a delivery or in a batch.
    #[must_use]
    pub fn ending(self) -> Option<Ending> {
        match self {
            Self::Delivery(delivery, outbox) => delivery_ending(delivery, outbox),
            Self::SkippedChannel(reason) => Some(match reason {
                ChannelSkipReason::NoAddress => Ending::NotWanted,
                ChannelSkipReason::NoProvider => Ending::Missed(MissCause::NoProvider),
                ChannelSkipReason::TooLarge | ChannelSkipReason::RenderFailed | ChannelSkipReason::Unsupported => {
                    Ending::Missed(MissCause::InvalidContent)
                }
            }),
            Self::RemainingSteps(end) => match end {
                RunEnd::Completed | RunEnd::Merged => None,
                RunEnd::Stopped
                | RunEnd::Throttled
                | RunEnd::Cancelled
                | RunEnd::Replaced
                | RunEnd::Exited(_)
                | RunEnd::Dropped(_)
                | RunEnd::Muted => Some(Ending::NotWanted),
                RunEnd::Failed(_) => Some(Ending::Missed(MissCause::RunFailed)),
            },
            Self::SkippedSlot => Some(Ending::Missed(MissCause::ScheduleMissed)),
            Self::RejectedSlot(rejection) => Some(rejection_ending(rejection, MissCause::ScheduleRejected)),
            Self::RejectedRow(rejection) => Some(rejection_ending(rejection, MissCause::RowRejected)),
            Self::RejectedEvent(rejection) => Some(rejection_ending(rejection, MissCause::EventRejected)),
            Self::RemainingRows(reason) => match reason {
                HaltReason::Canary => None,
                HaltReason::OperatorRequested | HaltReason::Cancelled => Some(Ending::NotWanted),
                HaltReason::Restored => Some(Ending::Unknown),
                HaltReason::RowsLost | HaltReason::Abandoned | HaltReason::Late => {
                    Some(Ending::Missed(MissCause::BroadcastHalted))
                }
            },
        }
    }

    /// Returns why the message was missed, if it was.
    #[must_use]
    pub fn miss_cause(self) -> Option<MissCause> {
        self.ending()?.miss_cause()
    }
}

impl Delivery {
    /// Whether it was stopped for a reason that would also stop a required message, unlike an opt-out.
    #[must_use]
    pub fn is_withdrawn(&self) -> bool {
        match self.state {
            State::Cancelled | State::Superseded => self.merged_into().is_none(),
            State::Suppressed => {
                self.last_reason.as_ref().is_some_and(|reason| reason.code == ReasonCode::RecipientBlocked)
            }
            _ => false,
        }
    }
}

fn delivery_ending(delivery: &Delivery, outbox: OutboxUse) -> Option<Ending> {
    // A read receipt or a click proves that a call arrived, without changing the state.
    let unconfirmed = || if delivery.stages().contains(Stage::Delivered) { Ending::Reached } else { Ending::Unknown };
    let reason = delivery.last_reason.as_ref().map_or(ReasonCode::Unrecognised, |reason| reason.code);
    Some(match delivery.state {
        State::Scheduled { .. } | State::Queued | State::Deferred { .. } | State::Sending { .. } => return None,
        State::Accepted | State::Delivered
            if outbox == OutboxUse::Fallback && delivery.lane.provider == OUTBOX_PROVIDER =>
        {
            Ending::Missed(MissCause::NoProvider)
        }
        State::Accepted | State::Delivered => Ending::Reached,
        // Only its digest's record tells.
        State::Cancelled if delivery.merged_into().is_some() => Ending::Unknown,
        State::Cancelled | State::Superseded => Ending::NotWanted,
        State::Unknown => unconfirmed(),
        State::Failed if delivery.manual_resolution.is_some() => Ending::Missed(MissCause::Parked),
        State::Parked { .. } | State::Expired | State::Suppressed | State::Failed
            if delivery.maybe_sent && (!has_only_lapsed(delivery) || unconfirmed() == Ending::Reached) =>
        {
            unconfirmed()
        }
        State::Expired => Ending::Missed(MissCause::Expired),
        State::Parked { .. } => Ending::Missed(MissCause::Parked),
        State::Bounced if reason != ReasonCode::SenderStopped => Ending::Missed(bad_address(delivery.channel)),
        State::Bounced | State::Failed | State::Suppressed => reason_ending(reason, delivery),
    })
}

/// Whether expired leases are the only sign that the current send was ever called. A crash expires the leases of a whole
/// page of claims, few of which have had a call, so that is too little to silence an alert.
fn has_only_lapsed(delivery: &Delivery) -> bool {
    let reports_call =
        |entry: &TimelineEntry| entry.event.is_evidence() && matches!(entry.event, TimelineEvent::StaleReport { .. });
    delivery.expired_leases > 0
        && delivery.unknown_outcomes == 0
        && delivery.earliest_lost_call().is_none()
        && !delivery.timeline.entries_for_send(delivery.send).iter().any(reports_call)
}

fn bad_address(channel: ChannelKind) -> MissCause {
    if channel.is_push() { MissCause::NoDevice } else { MissCause::BadAddress }
}

/// Returns the ending of a delivery that was refused or suppressed for `reason`.
fn reason_ending(reason: ReasonCode, delivery: &Delivery) -> Ending {
    use ReasonCode as Code;
    Ending::Missed(match reason {
        Code::TurnedOff | Code::NotAskedFor | Code::RecipientRemoved | Code::RecipientBlocked => {
            return Ending::NotWanted;
        }
        // Belfry applies these only to optional classes, whereas a provider's own list stops every class.
        Code::Complained | Code::Unsubscribed if delivery.state == State::Suppressed => return Ending::NotWanted,
        Code::Complained | Code::Unsubscribed | Code::BouncedBefore | Code::SenderStopped | Code::BlockedByHand => {
            MissCause::Suppressed
        }
        Code::NoSuchRecipient
        | Code::RecipientRefused
        | Code::NotSupported
        | Code::BadNumber
        | Code::PhoneUnreachable
        | Code::EndpointRefused
        | Code::EndpointGone => bad_address(delivery.channel),
        Code::AddressRemoved | Code::DestinationRemoved | Code::EndpointRemoved => MissCause::NoAddress,
        Code::BadToken
        | Code::TokenMalformed
        | Code::InternalEndpoint
        | Code::WrongApp
        | Code::TokenNewer
        | Code::DeviceRemoved
        | Code::DeviceDead
        | Code::DeviceQuarantined
        | Code::DeviceMoved => MissCause::NoDevice,
        Code::NotAllowed | Code::BlockedByPolicy => MissCause::NotAllowed,
        Code::RenderFailed | Code::TooLarge => MissCause::InvalidContent,
        Code::CapReached => MissCause::Capped,
        Code::ContentRefused
        | Code::PolicyRefused
        | Code::CredentialRefused
        | Code::SetupRefused
        | Code::ThirdPartyRefused
        | Code::ClockSkew
        | Code::QuotaExceeded
        | Code::AccountRefused
        | Code::SenderRefused
        | Code::TryLater
        | Code::RateLimited
        | Code::Unreachable
        | Code::TlsFailed
        | Code::TimedOutBefore
        | Code::TimedOutAfter
        | Code::CutAfter
        | Code::ShutDown
        | Code::Panicked
        | Code::WorkerDied
        | Code::ProviderFailed
        | Code::Unrecognised
        | Code::LeaseLost
        | Code::LookedUpAbsent
        | Code::RecordLost
        | Code::Ok
        | Code::Edited
        | Code::PossibleDuplicate => MissCause::Refused,
    })
}

const fn rejection_ending(rejection: Rejection, invalid_request_cause: MissCause) -> Ending {
    match rejection {
        Rejection::PersonRemoved => Ending::NotWanted,
        Rejection::PossibleRepeat => Ending::Unknown,
        Rejection::NoAddress => Ending::Missed(MissCause::NoAddress),
        Rejection::InvalidAddress => Ending::Missed(MissCause::BadAddress),
        Rejection::InvalidRequest => Ending::Missed(invalid_request_cause),
    }
}
