//! Two primaries continue one record in random ways, and the writes of one are replayed on the other.

use std::time::Duration;

use belfry_domain::outcome::{DuplicateProtection, OutcomeKind};
use belfry_domain::replay::{ClaimReplay, Holder, OpenClaim, replay_claim, replay_settle};
use belfry_domain::timeline::{TimelineEntry, TimelineEvent};
use belfry_domain::{Delivery, SendOrder, State};
use proptest::prelude::*;

use super::fixtures::{FENCE, claim_ref, class, new_delivery};
use super::properties::{DeliveryModel, DeliveryOperation, operations};

/// Short enough that no timeline drops an entry.
const MAX_OPERATIONS: usize = 10;

fn continued(model: &DeliveryModel, operations: &[DeliveryOperation], side: u64) -> DeliveryModel {
    let mut model = model.clone();
    model.fence += side * 100;
    if let State::Sending { fence } = &mut model.delivery.state {
        *fence = model.fence;
    }
    for operation in operations {
        model.now = model.now.plus(Duration::from_millis(1_000 + side));
        model.apply(operation);
    }
    model
}

fn calls(delivery: &Delivery) -> Vec<&TimelineEntry> {
    delivery.timeline.entries.iter().filter(|entry| matches!(entry.event, TimelineEvent::Attempt { .. })).collect()
}

fn holder(stored: &Delivery) -> Holder {
    if matches!(stored.state, State::Sending { .. }) { Holder::OtherClaim } else { Holder::Nobody }
}

proptest! {
    #[test]
    fn a_replay_keeps_every_call_and_allows_no_second_copy(
        is_at_most_once: bool,
        shared in operations(MAX_OPERATIONS),
        old_side in operations(MAX_OPERATIONS),
        new_side in operations(MAX_OPERATIONS),
    ) {
        let order = if is_at_most_once { SendOrder::RecordThenSend } else { SendOrder::SendThenRecord };
        let fork = continued(&DeliveryModel::new(order, 0, DuplicateProtection::None, false), &shared, 0);
        let settled = continued(&fork, &old_side, 1).delivery;
        let stored = continued(&fork, &new_side, 2).delivery;
        let replayed = replay_settle(&stored, holder(&stored), &settled);
        prop_assert!(replayed.as_ref().is_none_or(|next| next.rev > stored.rev));
        let next = replayed.unwrap_or_else(|| stored.clone());

        for call in calls(&settled).into_iter().chain(calls(&stored)) {
            prop_assert!(next.timeline.entries.contains(call), "{call:?} is missing from {next:#?}");
        }
        prop_assert_eq!(next.send, settled.send.max(stored.send));
        prop_assert_eq!(replay_settle(&next, holder(&next), &settled), None, "a second replay changes nothing");
        let was_accepted = calls(&next).iter().any(|call| {
            matches!(call.event, TimelineEvent::Attempt { outcome: OutcomeKind::Accepted, send, .. } if send == next.send)
        });
        let is_unsent = next.state.is_waiting() || matches!(next.state, State::Sending { .. });
        let was_redriven = next.timeline.entries.iter().any(|entry| matches!(entry.event, TimelineEvent::Redriven { .. }));
        prop_assert!(!(was_accepted && is_unsent) || was_redriven, "an accepted message is sent again: {next:#?}");
        prop_assert!(!was_accepted || next.may_have_arrived());
    }

    #[test]
    fn a_record_that_has_gone_on_since_the_settle_is_left_alone(
        before in operations(MAX_OPERATIONS),
        after in operations(200),
    ) {
        let model = DeliveryModel::new(SendOrder::SendThenRecord, 0, DuplicateProtection::None, false);
        let settled = continued(&model, &before, 0);
        let stored = continued(&settled, &after, 0).delivery;
        prop_assert_eq!(replay_settle(&stored, holder(&stored), &settled.delivery), None);
    }
}

#[test]
fn a_marked_claim_is_restored_unless_that_would_remove_other_evidence() {
    let waiting = new_delivery(&class(SendOrder::RecordThenSend));
    let open = OpenClaim { claim: claim_ref(FENCE), send: 1, rev: 2, is_marked: true };
    let held_by_other = Delivery { state: State::Sending { fence: FENCE + 1 }, rev: 9, ..waiting.clone() };
    let restored =
        |rev| Delivery { state: State::Sending { fence: FENCE }, marked_attempted: true, rev, ..waiting.clone() };
    assert_eq!(replay_claim(&waiting, Holder::Nobody, &open), Some(ClaimReplay::Restored(restored(2))));
    assert_eq!(replay_claim(&held_by_other, Holder::OtherClaim, &open), Some(ClaimReplay::Restored(restored(10))));
    assert_eq!(replay_claim(&restored(2), Holder::SameClaim, &open), None);

    let marked_by_other = Delivery { marked_attempted: true, ..held_by_other };
    let accepted = Delivery { state: State::Accepted, rev: 9, ..waiting.clone() };
    for stored in [marked_by_other, accepted] {
        let noted = Delivery { maybe_sent: true, possibly_duplicated: true, rev: 10, ..stored.clone() };
        assert_eq!(replay_claim(&stored, holder(&stored), &open), Some(ClaimReplay::Noted(noted)));
    }
    let sent_again = Delivery { send: 2, ..waiting };
    assert_eq!(replay_claim(&sent_again, Holder::Nobody, &open), None);
}
