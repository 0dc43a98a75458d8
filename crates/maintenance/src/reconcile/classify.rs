//! Checks whether one send had exactly one effect (a message that the provider accepted). Pure functions, without I/O.

use super::effects::Effect;
use super::intents::{ExpectedEffect, SendSummary};
use super::{FindingKind, LogSummary, to_timestamp};

/// Returns the finding for a send, if any. `log` is the provider's log if it must contain the send, that is, if the
/// provider accepted the send within the time range and after that log begins.
pub fn classify_send(
    send: &SendSummary,
    effects: &[Effect],
    log: Option<&LogSummary>,
) -> Option<(FindingKind, String)> {
    let (successful_count, state) = (effects.iter().filter(|effect| !effect.has_failed).count(), send.state);
    if let copy_count @ 2.. = successful_count.max(send.copy_count) {
        let evidence = if successful_count == copy_count { "The log shows" } else { "Attempts and receipts show" };
        let explanation = match send.unknown_outcome_count {
            unknown_count if unknown_count + 1 >= copy_count => {
                "each one after the first follows a call with an unknown outcome"
            }
            _ => "the record does not explain this",
        };
        return Some((FindingKind::Duplicate, format!("{evidence} {copy_count} effects; {explanation}.")));
    }
    let no_effect = |detail: String| Some((FindingKind::NoEffect, detail));
    match send.expected {
        ExpectedEffect::One if successful_count > 0 || send.has_arrived => None,
        ExpectedEffect::One if !effects.is_empty() => no_effect(format!(
            "The delivery is {state}, but the log shows that the provider gave up on it: bounced, expired or deleted."
        )),
        ExpectedEffect::One => log.and_then(|log| match log.ends_at {
            Some(log_end) if Some(log_end) >= send.provider_accepted_at.map(to_timestamp) => {
                no_effect("The provider accepted the message, but it is not in the provider's log.".into())
            }
            _ => no_effect(
                "The provider accepted the message, but its log has no entries from that time on: the message is \
                 lost, or the log is incomplete."
                    .into(),
            ),
        }),
        ExpectedEffect::Unclear if successful_count > 0 => Some((
            FindingKind::Unrecorded,
            format!("The delivery is {state}, but the message is in the log: resolve it as delivered."),
        )),
        ExpectedEffect::None if successful_count > 0 => Some((
            FindingKind::Unrecorded,
            format!("The delivery is {state}, as if no call was accepted, but the message is in the log."),
        )),
        ExpectedEffect::Unclear => no_effect(format!(
            "The delivery is {state}, and there is no evidence that it was sent: an operator must decide."
        )),
        ExpectedEffect::Stuck if successful_count == 0 => {
            no_effect(format!("The delivery is still {state}, more than an hour after it expired."))
        }
        ExpectedEffect::None | ExpectedEffect::Either | ExpectedEffect::Stuck => None,
    }
}
