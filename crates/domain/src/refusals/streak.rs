//! Infers an account error from refusals that the provider adapter cannot classify: the same refusal for many different
//! recipients in a row, with no success in between.
//!
//! The inference can be wrong, because a bad list or one tenant's content looks the same. So the circuit blocks only
//! the traffic that has been refused, by tenant, class and sender. Any other message is sent, which doubles as a trial:
//! if it is refused too it waits instead of failing, and if it is accepted the circuit closes. Each such group has its
//! own trials, so that one tenant's bad list cannot use up the trials that another tenant's message needs.

use std::collections::VecDeque;
use std::time::Duration;

use super::{IDLE_TIMEOUT, TrialSchedule};
use crate::delivery::Delivery;
use crate::lane::Priority;
use crate::outcome::Reason;
use crate::rejection_spike::fnv1a;

const FIRST_TRIAL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum interval between trial calls. It is short because a refused trial does not fail its message, and several may
/// be needed to find a good recipient among bad ones.
const MAX_TRIAL_INTERVAL: Duration = Duration::from_secs(15);
/// Maximum number of recipients, and of groups, that are remembered.
const MAX_TRACKED: usize = 256;
/// A number among this many leading words of a response is taken to be a status or error code.
const CODE_WORD_COUNT: usize = 3;
/// Number of words of a response that identify the refusal.
const SIGNATURE_WORD_COUNT: usize = 10;

/// The attributes of a provider call that [`RefusalStreak`] tracks.
#[derive(Clone, Copy, Debug)]
pub struct StreakCall {
    recipient_hash: u64,
    /// A hash of the tenant, class and sender.
    group_hash: u64,
    /// Whether this is the first call of a high-priority message, such as a login code.
    pub is_urgent: bool,
}

impl StreakCall {
    #[must_use]
    pub fn new(delivery: &Delivery, sender: &str) -> Self {
        Self {
            recipient_hash: fnv1a(&delivery.address_hash),
            group_hash: fnv1a(&format!("{}\n{}\n{sender}", delivery.tenant, delivery.class)),
            is_urgent: delivery.lane.priority == Priority::High && delivery.last_reason.is_none(),
        }
    }
}

/// What an unrecognised refusal means for its message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreakVerdict {
    /// The refusal is attributed to the message, which fails.
    MessageError,
    /// This refusal opened the circuit, and the message waits.
    Opened,
    /// The circuit is open, and the message waits.
    AccountError,
}

/// The unrecognised refusals since a provider last accepted a message. An acceptance ends the streak.
#[derive(Clone, Debug, Default)]
pub struct RefusalStreak {
    /// The [`refusal_signature`] that the streak's refusals share.
    signature: u64,
    recipients: RecentHashes,
    /// The `group_hash` and trial schedule of each refused group, oldest first.
    groups: VecDeque<(u64, TrialSchedule)>,
    is_open: bool,
    /// When a call was last refused, or blocked by the circuit.
    last_used_at: Duration,
}

impl RefusalStreak {
    /// Number of different recipients whose refusals open the circuit.
    pub const THRESHOLD: usize = 10;

    pub fn record_refusal(&mut self, call: StreakCall, reason: &Reason, now: Duration) -> StreakVerdict {
        let signature = refusal_signature(reason);
        // An open circuit stays open if the wording changes; otherwise each trial would fail its message.
        if !self.is_open() && signature != self.signature {
            *self = Self { signature, ..Self::default() };
        }
        self.last_used_at = now;
        self.recipients.insert(call.recipient_hash);
        let initial_schedule = TrialSchedule::new(now, FIRST_TRIAL_INTERVAL, MAX_TRIAL_INTERVAL);
        if self.groups.iter().all(|(group, _)| *group != call.group_hash) {
            if self.groups.len() == MAX_TRACKED {
                self.groups.pop_front();
            }
            self.groups.push_back((call.group_hash, initial_schedule));
        }
        if self.is_open() {
            return StreakVerdict::AccountError;
        }
        if self.recipients.0.len() < Self::THRESHOLD {
            return StreakVerdict::MessageError;
        }
        self.is_open = true;
        self.groups.iter_mut().for_each(|(_, schedule)| *schedule = initial_schedule);
        StreakVerdict::Opened
    }

    /// Whether the call may be made now. An urgent message, such as a login code, always gets its first call: anyone
    /// can request codes for bad addresses, and that must not delay other people's codes.
    pub fn admit(&mut self, call: StreakCall, now: Duration) -> bool {
        if !self.is_open || call.is_urgent {
            return true;
        }
        let Some((_, schedule)) = self.groups.iter_mut().find(|(group, _)| *group == call.group_hash) else {
            return true;
        };
        self.last_used_at = now;
        let was_refused = self.recipients.0.contains(&call.recipient_hash);
        // An untried recipient makes a better trial, so an already refused recipient is used only if the trial is
        // overdue by a whole interval.
        (!was_refused || now >= schedule.due_at + schedule.interval) && schedule.try_start(now)
    }

    #[must_use]
    pub const fn is_open(&self) -> bool {
        self.is_open
    }

    #[must_use]
    pub const fn last_used_at(&self) -> Duration {
        self.last_used_at
    }

    /// Whether the circuit has been unused for so long that no delivery is assumed to wait for it.
    #[must_use]
    pub fn is_idle(&self, now: Duration) -> bool {
        now.saturating_sub(self.last_used_at) >= IDLE_TIMEOUT
    }

    /// Closes the circuit without an acceptance, and returns whether it was open. The refusals still count, so if
    /// nothing was fixed, the next refusal reopens the circuit without failing its message.
    pub fn close(&mut self) -> bool {
        std::mem::take(&mut self.is_open)
    }

    pub fn allow_trial_now(&mut self, now: Duration) {
        for (_, schedule) in &mut self.groups {
            (schedule.due_at, schedule.interval) = (schedule.due_at.min(now), FIRST_TRIAL_INTERVAL);
        }
    }
}

/// The most recently added distinct values, oldest first.
#[derive(Clone, Debug, Default)]
struct RecentHashes(VecDeque<u64>);

impl RecentHashes {
    fn insert(&mut self, hash: u64) {
        if self.0.contains(&hash) {
            return;
        }
        if self.0.len() == MAX_TRACKED {
            self.0.pop_front();
        }
        self.0.push_back(hash);
    }
}

/// Hashes a refusal's codes and plain words, leaving out what differs per call: addresses, hosts, ids and counters.
fn refusal_signature(reason: &Reason) -> u64 {
    let words = reason.detail.as_deref().unwrap_or_default().split_whitespace();
    let words = words.map(|word| word.trim_matches(|c: char| c.is_ascii_punctuation())).enumerate();
    let stable_words = words.filter_map(|(index, word)| {
        let is_plain = word.chars().all(|c| c.is_alphabetic() || c == '_');
        let is_code = index < CODE_WORD_COUNT && word.chars().all(|c| c.is_ascii_digit() || c == '.');
        (!word.is_empty() && (is_plain || is_code)).then_some(word)
    });
    let parts: Vec<&str> = std::iter::once(reason.code.name()).chain(stable_words.take(SIGNATURE_WORD_COUNT)).collect();
    fnv1a(&parts.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::ReasonCode;

    const NEWSLETTER: u64 = 1;
    const RECEIPTS: u64 = 2;

    const fn secs(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    const fn call(recipient: u64, group: u64) -> StreakCall {
        StreakCall { recipient_hash: recipient, group_hash: group, is_urgent: false }
    }

    fn refusal(response: &str) -> Reason {
        Reason::with_detail(ReasonCode::PolicyRefused, response)
    }

    /// Returns a streak that the newsletter's recipients 0 to 9 opened at time 0.
    fn open_streak() -> RefusalStreak {
        let mut streak = RefusalStreak::default();
        let verdicts: Vec<_> = (0..10)
            .map(|recipient| streak.record_refusal(call(recipient, NEWSLETTER), &refusal("554 no"), secs(0)))
            .collect();
        assert_eq!(verdicts[..9], [StreakVerdict::MessageError; 9]);
        assert_eq!(verdicts[9], StreakVerdict::Opened);
        streak
    }

    #[test]
    fn one_recipient_or_differing_refusals_do_not_open_the_circuit() {
        let (mut same_recipient_streak, mut varied_refusal_streak) =
            (RefusalStreak::default(), RefusalStreak::default());
        for recipient in 0..50 {
            same_recipient_streak.record_refusal(call(7, NEWSLETTER), &refusal("554 no"), secs(0));
            varied_refusal_streak.record_refusal(
                call(recipient, NEWSLETTER),
                &refusal(&format!("400, error {}", 20_000 + recipient)),
                secs(0),
            );
        }
        assert!(!same_recipient_streak.is_open() && !varied_refusal_streak.is_open());
    }

    #[test]
    fn the_signature_ignores_what_differs_per_call() {
        let signature_of = |response| refusal_signature(&refusal(response));
        assert_eq!(
            signature_of("554 5.7.0 <…@a.example>: plan closed after 1001 mails, see mx1.example ref 4W1x"),
            signature_of("554 5.7.0 <…@b.example>: plan closed after 1002 mails, see mx2.example ref 9Qz7"),
        );
        assert_ne!(signature_of("554 5.7.0 plan closed"), signature_of("554 5.7.1 plan closed"));
        assert_ne!(signature_of("554 5.7.0 plan closed"), signature_of("554 5.7.0 content blocked"));
    }

    #[test]
    fn no_refusal_fails_a_message_while_the_circuit_is_open() {
        let mut streak = open_streak();
        for response in ["554 no", "550 other wording"] {
            let verdict = streak.record_refusal(call(20, NEWSLETTER), &refusal(response), secs(1));
            assert_eq!(verdict, StreakVerdict::AccountError);
        }
    }

    #[test]
    fn an_open_circuit_blocks_only_groups_that_were_refused() {
        let mut streak = open_streak();
        assert!(!streak.admit(call(20, NEWSLETTER), secs(0)));
        assert!(streak.admit(call(21, RECEIPTS), secs(0)));
        streak.record_refusal(call(21, RECEIPTS), &refusal("554 no"), secs(0));
        assert!(!streak.admit(call(22, RECEIPTS), secs(0)));
    }

    #[test]
    fn an_urgent_message_gets_its_first_call_at_once() {
        let (mut streak, urgent_call) = (open_streak(), StreakCall { is_urgent: true, ..call(20, NEWSLETTER) });
        assert!(streak.admit(urgent_call, secs(0)));
        streak.record_refusal(urgent_call, &refusal("554 no"), secs(0));
        assert!(!streak.admit(StreakCall { is_urgent: false, ..urgent_call }, secs(0)));
    }

    #[test]
    fn a_streak_is_idle_ten_minutes_after_it_last_blocked_a_call() {
        let mut streak = open_streak();
        streak.admit(call(20, NEWSLETTER), secs(500));
        streak.admit(call(21, RECEIPTS), secs(900));
        assert_eq!([1099, 1100].map(|elapsed_secs| streak.is_idle(secs(elapsed_secs))), [false, true]);
    }

    #[test]
    fn trials_are_spaced_and_prefer_untried_recipients() {
        let mut streak = open_streak();
        assert!(!streak.admit(call(9, NEWSLETTER), secs(1)));
        let trial_seconds: Vec<u64> =
            (1..50).filter(|elapsed_secs| streak.admit(call(20, NEWSLETTER), secs(*elapsed_secs))).collect();
        assert_eq!(trial_seconds, [1, 3, 7, 15, 30, 45]);
        assert_eq!([74, 75].map(|elapsed_secs| streak.admit(call(9, NEWSLETTER), secs(elapsed_secs))), [false, true]);
    }

    #[test]
    fn one_groups_backlog_does_not_take_the_trials_of_another() {
        let (mut streak, receipt_call) = (open_streak(), call(500, RECEIPTS));
        streak.record_refusal(receipt_call, &refusal("451 try again"), secs(100));
        let first_trial_second = (100..200).find(|elapsed_secs| {
            streak.admit(call(*elapsed_secs, NEWSLETTER), secs(*elapsed_secs));
            streak.admit(receipt_call, secs(*elapsed_secs))
        });
        assert_eq!(first_trial_second, Some(102));
    }

    #[test]
    fn a_refusal_after_close_reopens_the_circuit_without_failing_its_message() {
        let mut streak = open_streak();
        assert!(streak.close() && streak.admit(call(20, NEWSLETTER), secs(0)));
        assert_eq!(streak.record_refusal(call(20, NEWSLETTER), &refusal("554 no"), secs(0)), StreakVerdict::Opened);
    }

    #[test]
    fn memory_is_bounded() {
        let mut streak = open_streak();
        for index in 0..1_000 {
            streak.record_refusal(call(index, index), &refusal("554 no"), secs(0));
        }
        assert_eq!((streak.recipients.0.len(), streak.groups.len()), (MAX_TRACKED, MAX_TRACKED));
    }
}
