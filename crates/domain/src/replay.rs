//! Merges what a node remembers of a delivery into the record of a store that has lost writes.
//!
//! While two primaries existed, each may have continued the record, so their revisions cannot be compared. Their
//! timelines can. Within one send, a replay never removes evidence of a call, and always adds it.

use std::mem::discriminant;

use crate::delivery::StopRequest;
use crate::outcome::OutcomeKind;
use crate::timeline::{ClaimRef, Timeline, TimelineEntry, TimelineEvent};
use crate::{Delivery, State};

/// Who holds the stored delivery, seen from the claim whose write is replayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holder {
    Nobody,
    SameClaim,
    OtherClaim,
}

/// A claim that the node has not settled yet.
#[derive(Clone, Debug)]
pub struct OpenClaim {
    pub claim: ClaimRef,
    pub send: u32,
    /// The revision that its worker expects.
    pub rev: u64,
    pub is_marked: bool,
}

/// The record to store for an [`OpenClaim`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClaimReplay {
    /// The claim holds the delivery again.
    Restored(Delivery),
    /// The claim is lost, and the record says that it may have made a call.
    Noted(Delivery),
}

/// What a record says about the arrival of its current send.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Arrival {
    None,
    Possible,
    Certain,
}

impl Arrival {
    const fn of(delivery: &Delivery) -> Self {
        match delivery.state {
            State::Accepted | State::Delivered => Self::Certain,
            State::Bounced if delivery.possibly_reached => Self::Certain,
            _ if delivery.this_send_may_have_arrived() => Self::Possible,
            _ => Self::None,
        }
    }
}

/// Whether no further call is planned. An accepted delivery may still wait for a receipt.
const fn is_over(delivery: &Delivery) -> bool {
    !delivery.state.is_waiting() && !matches!(delivery.state, State::Sending { .. })
}

/// Returns the entries of `timeline` that `other` never had. Waits are left out, because they say nothing about calls.
fn missing_entries<'a>(timeline: &'a Timeline, other: &Timeline) -> Vec<&'a TimelineEntry> {
    let is_same = |one: &TimelineEntry, other: &TimelineEntry| {
        one.at == other.at
            && discriminant(&one.event) == discriminant(&other.event)
            && one.event.claim() == other.event.claim()
    };
    let may_be_dropped = |entry: &TimelineEntry| {
        other.dropped_count > timeline.dropped_count
            && !entry.event.is_evidence()
            && Some(entry.at) <= other.last_entry_at()
    };
    let is_missing = |entry: &&TimelineEntry| {
        !matches!(entry.event, TimelineEvent::Received { .. } | TimelineEvent::Deferred { .. })
            && !may_be_dropped(entry)
            && !other.entries.iter().any(|candidate| is_same(entry, candidate))
    };
    timeline.entries.iter().filter(is_missing).collect()
}

/// Returns the record to store, or `None` if `stored` already reflects the write that made `settled`.
#[must_use]
pub fn replay_settle(stored: &Delivery, holder: Holder, settled: &Delivery) -> Option<Delivery> {
    let lost = missing_entries(&settled.timeline, &stored.timeline);
    let newer = missing_entries(&stored.timeline, &settled.timeline);
    let ends_own_claim = holder == Holder::SameClaim && !matches!(settled.state, State::Sending { .. });
    let ends_delivery = is_over(settled) && !is_over(stored) && newer.is_empty();
    if lost.is_empty() && !ends_own_claim && !ends_delivery {
        return None;
    }
    let has_unseen_arrival = lost.iter().any(|entry| entry.event.claim().is_some())
        && is_over(settled)
        && Arrival::of(settled) > if is_over(stored) { Arrival::of(stored) } else { Arrival::None };
    let settled_wins = match holder {
        _ if settled.send != stored.send => settled.send > stored.send,
        Holder::SameClaim => true,
        Holder::Nobody => newer.is_empty() || has_unseen_arrival,
        Holder::OtherClaim => has_unseen_arrival,
    };
    let mut next = if settled_wins { merge(settled, stored, &newer) } else { merge(stored, settled, &lost) };
    if settled_wins && holder != Holder::SameClaim {
        if stored.marked_attempted && stored.send == next.send {
            note_possible_call(&mut next);
        }
        if matches!(next.state, State::Sending { .. }) {
            // The replay of the claim comes next, if the node still holds it.
            next.state = State::Queued;
            next.maybe_sent |= std::mem::take(&mut next.marked_attempted);
        }
    }
    if next == *stored {
        return None;
    }
    if next != *settled || settled.rev <= stored.rev {
        // Whoever has read either record must find it changed.
        next.rev = stored.rev.max(settled.rev) + 1;
    }
    Some(next)
}

/// Returns `winner` with what `loser` knows about calls, cancellations and the recipient's reactions.
fn merge(winner: &Delivery, loser: &Delivery, loser_entries: &[&TimelineEntry]) -> Delivery {
    let mut next = winner.clone();
    let is_same_send = loser.send == winner.send;
    let mut has_other_arrival = false;
    for entry in loser_entries.iter().filter(|entry| entry.event.claim().is_some() || entry.event.is_evidence()) {
        if let TimelineEvent::Attempt { send, outcome, .. } = entry.event
            && send == next.send
        {
            next.attempts += u32::from(outcome != OutcomeKind::Throttled);
            next.unknown_outcomes += u32::from(outcome == OutcomeKind::Unknown);
        }
        has_other_arrival |= is_same_send && entry.event.claim().is_some() && entry.event.is_evidence();
        next.timeline.insert(TimelineEntry::clone(entry));
    }
    if has_other_arrival {
        note_possible_call(&mut next);
    }
    next.possibly_reached |= if is_same_send { loser.possibly_reached } else { loser.may_have_arrived() };
    let is_withdrawal =
        |request: &StopRequest| matches!(request, StopRequest::Cancel { .. } | StopRequest::Supersede { .. });
    if is_same_send && !is_over(&next) && !loser_entries.is_empty() {
        next.stop_request = next.stop_request.or_else(|| loser.stop_request.clone().filter(is_withdrawal));
    }
    next.opened_at = next.opened_at.or(loser.opened_at);
    next.clicked_at = next.clicked_at.or(loser.clicked_at);
    next.unsubscribed_at = next.unsubscribed_at.or(loser.unsubscribed_at);
    next
}

fn note_possible_call(delivery: &mut Delivery) {
    delivery.possibly_duplicated |= Arrival::of(delivery) > Arrival::None;
    delivery.maybe_sent = true;
}

/// Returns what to store for a claim that the node still holds, or `None` to leave the record as it is.
#[must_use]
pub fn replay_claim(stored: &Delivery, holder: Holder, open: &OpenClaim) -> Option<ClaimReplay> {
    // A lease that expired without its mark was recorded as "not sent", which the mark disproves.
    let ends_claim = |entry: &TimelineEntry| {
        entry.event.claim() == Some(&open.claim)
            && !(open.is_marked && matches!(entry.event, TimelineEvent::LeaseExpired { may_have_sent: false, .. }))
    };
    if stored.send != open.send || stored.timeline.entries.iter().any(ends_claim) {
        return None;
    }
    let adds_mark = open.is_marked && !stored.marked_attempted;
    let is_restored = match (holder, stored.state) {
        (Holder::SameClaim, _) if !adds_mark => return None,
        (_, State::Sending { fence }) => adds_mark || !stored.marked_attempted && fence < open.claim.fence,
        (_, state) => state.is_waiting(),
    };
    // The worker writes its own copy of the record, unless the revision makes it read this one first.
    let has_only_waited = missing_entries(&stored.timeline, &Timeline::default()).is_empty();
    let is_copy_current = is_restored && has_only_waited && stored.rev < open.rev;
    let mut next = stored.clone();
    next.rev = if is_copy_current { open.rev } else { stored.rev.max(open.rev) + 1 };
    if is_restored {
        next.state = State::Sending { fence: open.claim.fence };
        next.marked_attempted = open.is_marked;
        return Some(ClaimReplay::Restored(next));
    }
    (open.is_marked && !stored.maybe_sent).then(|| {
        note_possible_call(&mut next);
        ClaimReplay::Noted(next)
    })
}
