//! Caps: which deliveries count towards which ledger, and that no window exceeds its limit under any order of events.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_domain::caps::{
    Cap, CapDimension, CapFull, CapLedger, CapLedgers, CapReservation, CapUnit, OverCapAction, ReservationOutcome,
    orphaned_reservations, required_reservations, reservation_key,
};
use belfry_domain::key::KeyKind;
use belfry_domain::subject::CallSubject;
use belfry_domain::{ChannelKind, Delivery, DeliveryEvent, Key, SendOrder, State, UnixMs, derive_key, step};
use proptest::prelude::*;

use super::fixtures::{claim_ref, class, new_delivery, notification, outcomes, step_context};

fn cap(name: &str, dimension: CapDimension, limit: u32, window: Duration) -> Cap {
    let name = name.to_owned();
    Cap {
        name,
        dimension,
        limit,
        window,
        count: CapUnit::Messages,
        when_full: OverCapAction::Defer,
        classes: vec![],
        channels: vec![],
        templates: vec![],
    }
}

fn hourly_cap(dimension: CapDimension) -> Cap {
    cap("hourly", dimension, 3, Duration::from_secs(3_600))
}

fn test_key(index: u64) -> Key {
    derive_key(KeyKind::CapReservation, &[&index.to_be_bytes()])
}

#[test]
fn a_cap_counts_matching_deliveries_per_its_dimension() {
    let class = class(SendOrder::SendThenRecord);
    let (delivery, notification) = (new_delivery(&class), notification(&class));
    let email = CallSubject {
        recipient: Some("ada"),
        scope: Some("order:42"),
        ..CallSubject::from_delivery(&delivery, &notification, &class)
    };
    let sms =
        CallSubject { channel: ChannelKind::Sms, phone_number: Some("+46701234567"), address_hash: "77", ..email };
    let ledger_key = |dimension, subject: &CallSubject| hourly_cap(dimension).ledger_key(subject);
    // Ledgers are shared per recipient (across channels), per address, per scope and per phone number prefix.
    assert_eq!(ledger_key(CapDimension::Recipient, &email), ledger_key(CapDimension::Recipient, &sms));
    assert_ne!(ledger_key(CapDimension::Address, &email), ledger_key(CapDimension::Address, &sms));
    assert_eq!(ledger_key(CapDimension::Scope, &email), ledger_key(CapDimension::Scope, &sms));
    let prefix = CapDimension::Prefix { digits: 4 };
    let with_number = |number| CallSubject { phone_number: Some(number), ..sms };
    assert_eq!(ledger_key(prefix, &sms), ledger_key(prefix, &with_number("+46709")));
    assert_ne!(ledger_key(prefix, &sms), ledger_key(prefix, &with_number("+46731")));
    // A delivery that lacks the cap's dimension is not counted, except that the address substitutes for a missing
    // recipient.
    assert_eq!(ledger_key(prefix, &email), None);
    assert_eq!(ledger_key(prefix, &with_number("+467")), None);
    assert_eq!(ledger_key(CapDimension::Scope, &CallSubject { scope: None, ..email }), None);
    let anonymous_subject = CallSubject { recipient: None, ..email };
    assert!(ledger_key(CapDimension::Recipient, &anonymous_subject).is_some());
    assert_ne!(
        ledger_key(CapDimension::Recipient, &anonymous_subject),
        ledger_key(CapDimension::Recipient, &CallSubject { recipient: None, ..sms })
    );
    // Each tenant, environment and cap has its own ledgers.
    for other_subject in [CallSubject { tenant: "other", ..email }, CallSubject { environment: "test", ..email }] {
        assert_ne!(ledger_key(CapDimension::Recipient, &email), ledger_key(CapDimension::Recipient, &other_subject));
    }
    assert_ne!(
        cap("daily", CapDimension::Scope, 3, Duration::from_secs(60)).ledger_key(&email),
        ledger_key(CapDimension::Scope, &email)
    );
    // Changing the limit keeps the same ledger.
    assert_eq!(
        cap("hourly", CapDimension::Scope, 9, Duration::from_secs(60)).ledger_key(&email),
        ledger_key(CapDimension::Scope, &email)
    );
    let applies_after_change = |change: &dyn Fn(&mut Cap)| {
        let mut cap = hourly_cap(CapDimension::Recipient);
        change(&mut cap);
        cap.ledger_key(&email).is_some()
    };
    assert!(applies_after_change(&|cap| cap.classes = vec!["digest".into(), class.name.clone()]));
    assert!(!applies_after_change(&|cap| cap.classes = vec!["digest".into()]));
    assert!(applies_after_change(&|cap| cap.channels = vec![ChannelKind::Email]));
    assert!(!applies_after_change(&|cap| cap.channels = vec![ChannelKind::Sms]));
    assert!(!applies_after_change(&|cap| cap.templates = vec!["welcome".into()]));
}

#[test]
fn cap_keys_are_sorted_regardless_of_cap_order() {
    let class = class(SendOrder::SendThenRecord);
    let (delivery, notification) = (new_delivery(&class), notification(&class));
    let subject =
        CallSubject { scope: Some("order:42"), ..CallSubject::from_delivery(&delivery, &notification, &class) };
    let mut caps: Vec<_> =
        ["a", "b", "c", "d"].map(|name| cap(name, CapDimension::Scope, 1, Duration::from_secs(60))).into();
    let forward_keys: Vec<_> =
        required_reservations(&caps, &subject).iter().map(|reservation| reservation.ledger_key).collect();
    caps.reverse();
    let reversed_keys: Vec<_> =
        required_reservations(&caps, &subject).iter().map(|reservation| reservation.ledger_key).collect();
    assert!(forward_keys.is_sorted() && forward_keys.len() == 4);
    assert_eq!(forward_keys, reversed_keys);
}

#[test]
fn each_call_has_a_distinct_reservation_key() {
    let mut delivery = new_delivery(&class(SendOrder::SendThenRecord));
    let first_key = reservation_key(&delivery, 7);
    assert_eq!(first_key.to_string(), "a8fa293403a0bdfc3a256655");
    assert_ne!(reservation_key(&delivery, 8), first_key);
    delivery.send = 2;
    assert_ne!(reservation_key(&delivery, 7), first_key);
}

#[test]
fn outcomes_that_may_have_arrived_count_towards_caps() {
    let should_count = |name| ["accepted", "unknown"].contains(&name);
    for (name, outcome) in outcomes() {
        assert_eq!(
            ReservationOutcome::from_outcome(&outcome) == ReservationOutcome::Committed,
            should_count(name),
            "{name}"
        );
    }
}

#[test]
fn the_next_claim_finds_the_reservation_of_a_worker_that_died_before_the_call() {
    for (order, marked_attempted, is_orphaned) in [
        (SendOrder::RecordThenSend, false, true),
        (SendOrder::RecordThenSend, true, false),
        (SendOrder::SendThenRecord, false, false),
    ] {
        let class = class(order);
        let delivery = Delivery { state: State::Sending { fence: 7 }, marked_attempted, ..new_delivery(&class) };
        assert_eq!(orphaned_reservations(&delivery).count(), 0);
        let after_lease_expiry = step(
            &delivery,
            &class,
            DeliveryEvent::LeaseExpired { claim: claim_ref(7), was_alone: false },
            step_context(false),
        )
        .unwrap()
        .next;
        let expected = is_orphaned.then(|| reservation_key(&delivery, 7));
        assert_eq!(
            orphaned_reservations(&after_lease_expiry).collect::<Vec<_>>(),
            expected.into_iter().collect::<Vec<_>>(),
            "{order:?}"
        );
        // A later send does not see the earlier send's orphaned reservation.
        assert_eq!(orphaned_reservations(&Delivery { send: 2, ..after_lease_expiry }).count(), 0);
    }
}

#[test]
fn invalid_cap_settings_are_reported_by_key() {
    let error_keys = |cap: Cap| cap.validate().iter().map(|error| error.key).collect::<Vec<_>>();
    assert!(error_keys(hourly_cap(CapDimension::Prefix { digits: 6 })).is_empty());
    assert_eq!(error_keys(cap("x", CapDimension::Scope, 0, Duration::ZERO)), ["limit", "window"]);
    assert_eq!(
        error_keys(cap("x", CapDimension::Scope, 10_001, Duration::from_secs(32 * 86_400))),
        ["limit", "window"]
    );
    for digits in [0, 7] {
        assert_eq!(error_keys(hourly_cap(CapDimension::Prefix { digits })), ["digits"]);
    }
}

/// A cap of three per hour; times are in minutes.
#[test]
fn the_limit_holds_in_any_sliding_hour() {
    let (cap_of_three, mut ledger, no_duration) =
        (hourly_cap(CapDimension::Scope), CapLedger::default(), Duration::ZERO);
    let at_minute = |minute: i64| UnixMs(minute * 60_000);
    for (call_index, minute) in [(1, 0), (2, 50), (3, 55)] {
        assert_eq!(ledger.reserve(at_minute(minute), &cap_of_three, test_key(call_index), no_duration), Ok(()));
    }
    // The window slides rather than resetting on the hour: the calls at :50 and :55 still count.
    let cap_full = CapFull { available_at: at_minute(60), in_flight_until: None };
    assert_eq!(ledger.reserve(at_minute(59), &cap_of_three, test_key(4), no_duration), Err(cap_full));
    assert_eq!(ledger.reserve(UnixMs(at_minute(60).0 - 1), &cap_of_three, test_key(4), no_duration), Err(cap_full));
    assert_eq!(ledger.reserve(at_minute(60), &cap_of_three, test_key(4), no_duration), Ok(()));
    assert_eq!(
        ledger.reserve(at_minute(61), &cap_of_three, test_key(5), no_duration),
        Err(CapFull { available_at: at_minute(110), in_flight_until: None })
    );
    // Retrying a reservation whose response was lost does not count twice. A released reservation frees capacity
    // immediately.
    assert_eq!(ledger.reserve(at_minute(61), &cap_of_three, test_key(4), no_duration), Ok(()));
    ledger.release(test_key(3));
    ledger.release(test_key(3));
    assert_eq!(ledger.reserve(at_minute(61), &cap_of_three, test_key(5), no_duration), Ok(()));
    // After the limit is lowered, capacity returns when the last of the excess calls leaves the window.
    let lowered_cap = Cap { limit: 1, ..cap_of_three };
    assert_eq!(
        ledger.reserve(at_minute(62), &lowered_cap, test_key(6), no_duration),
        Err(CapFull { available_at: at_minute(121), in_flight_until: None })
    );
}

#[test]
fn an_in_flight_call_keeps_its_reservation_and_is_reported() {
    let (single_call_cap, mut ledger) =
        (cap("x", CapDimension::Scope, 1, Duration::from_secs(60)), CapLedger::default());
    let (at_second, max_duration) = (|second: i64| UnixMs(second * 1_000), Duration::from_secs(10));
    assert_eq!(ledger.reserve(at_second(0), &single_call_cap, test_key(1), max_duration), Ok(()));
    let full_with_call_in_flight = CapFull { available_at: at_second(70), in_flight_until: Some(at_second(10)) };
    assert_eq!(
        ledger.reserve(at_second(5), &single_call_cap, test_key(2), max_duration),
        Err(full_with_call_in_flight)
    );
    // If the end of a call is reported more than once, the first time counts.
    ledger.commit(at_second(6), test_key(1));
    ledger.commit(at_second(8), test_key(1));
    assert_eq!(
        ledger.reserve(at_second(8), &single_call_cap, test_key(2), max_duration),
        Err(CapFull { available_at: at_second(66), in_flight_until: None })
    );
    // If the end of a call is never reported, it counts as ended after its maximum duration.
    assert_eq!(ledger.reserve(at_second(66), &single_call_cap, test_key(2), max_duration), Ok(()));
    assert_eq!(
        ledger.reserve(at_second(76), &single_call_cap, test_key(3), max_duration),
        Err(CapFull { available_at: at_second(136), in_flight_until: None })
    );
}

#[test]
fn when_one_cap_refuses_the_other_reservations_are_released() {
    let (wide_cap, narrow_cap) =
        (cap("wide", CapDimension::Scope, 2, MINUTE), cap("narrow", CapDimension::Scope, 1, MINUTE));
    let reservations = [
        CapReservation { ledger_key: test_key(1), cap: &wide_cap, group: None },
        CapReservation { ledger_key: test_key(2), cap: &narrow_cap, group: None },
    ];
    let mut ledgers = CapLedgers::default();
    assert_eq!(ledgers.reserve(UnixMs(0), &reservations, test_key(10), Duration::ZERO), Ok(()));
    let ledgers_before = ledgers.clone();
    let cap_full = CapFull { available_at: UnixMs(60_000), in_flight_until: None };
    assert_eq!(ledgers.reserve(UnixMs(1), &reservations, test_key(11), Duration::ZERO), Err((&narrow_cap, cap_full)));
    assert_eq!(ledgers, ledgers_before);
    assert_eq!(ledgers.reserve(UnixMs(1), &reservations[..1], test_key(12), Duration::ZERO), Ok(()));
}

const MINUTE: Duration = Duration::from_secs(60);

/// An operation in the cap model. Times are in milliseconds.
#[derive(Clone, Debug)]
enum CapOperation {
    Wait(i64),
    /// A bit mask of the ledgers to reserve in, and the call's maximum duration.
    Reserve(u8, u64),
    /// Retries a call's reservation, as if the response had been lost.
    RetryReserve(usize),
    /// Ends a call, possibly not for the first time. `true` means that its message may have arrived.
    EndCall(usize, bool),
}

fn operations() -> impl Strategy<Value = Vec<CapOperation>> {
    let operation = prop_oneof![
        3 => (0i64..12).prop_map(CapOperation::Wait),
        6 => (1u8..8, 0u64..9).prop_map(|(cap_mask, max_duration)| CapOperation::Reserve(cap_mask, max_duration)),
        1 => (0usize..40).prop_map(CapOperation::RetryReserve),
        3 => (0usize..40, any::<bool>()).prop_map(|(index, may_have_arrived)| CapOperation::EndCall(index, may_have_arrived)),
    ];
    prop::collection::vec(operation, 1..60)
}

/// A call in the reference model. The model keeps every call, however old.
#[derive(Debug)]
struct ModelCall {
    cap_mask: u8,
    reservation: Key,
    max_duration: u64,
    /// The call took effect between `started_at` and `latest_end`.
    started_at: i64,
    latest_end: i64,
    in_flight: bool,
    may_have_arrived: bool,
}

/// The reference model: three caps and every call ever made under them.
struct CapModel {
    caps: [Cap; 3],
    ledgers: CapLedgers,
    now: i64,
    calls: Vec<ModelCall>,
}

impl CapModel {
    fn new(limits: [u32; 3], windows: [u64; 3]) -> Self {
        let cap = |index: usize| {
            cap(["a", "b", "c"][index], CapDimension::Scope, limits[index], Duration::from_millis(windows[index]))
        };
        Self { caps: [0, 1, 2].map(cap), ledgers: CapLedgers::default(), now: 1_000, calls: Vec::new() }
    }

    fn reservations_for(&self, cap_mask: u8) -> Vec<CapReservation<'_>> {
        let cap_indexes = (0..3u8).filter(|index| cap_mask & (1 << index) != 0);
        cap_indexes
            .map(|index| CapReservation {
                ledger_key: test_key(u64::from(index)),
                cap: &self.caps[usize::from(index)],
                group: None,
            })
            .collect()
    }

    /// Returns how many calls count towards `cap_index` at time `at`, by scanning all calls.
    fn count_in_window(&self, cap_index: usize, at: i64) -> usize {
        let window = i64::try_from(self.caps[cap_index].window.as_millis()).unwrap();
        let is_counted = |call: &&ModelCall| {
            call.cap_mask & (1 << cap_index) != 0 && call.may_have_arrived && call.latest_end > at - window
        };
        self.calls.iter().filter(is_counted).count()
    }

    fn has_capacity(&self, cap_index: usize, at: i64) -> bool {
        self.count_in_window(cap_index, at) < self.caps[cap_index].limit as usize
    }

    fn apply(&mut self, operation: &CapOperation) {
        match operation {
            CapOperation::Wait(duration) => self.now += duration,
            CapOperation::Reserve(cap_mask, max_duration) => self.reserve(*cap_mask, *max_duration),
            CapOperation::RetryReserve(index) => self.retry_reserve(*index),
            CapOperation::EndCall(index, may_have_arrived) => self.end_call(*index, *may_have_arrived),
        }
    }

    fn reserve(&mut self, cap_mask: u8, max_duration: u64) {
        let reservation = test_key(1_000 + self.calls.len() as u64);
        let mut ledgers = std::mem::take(&mut self.ledgers);
        let result = ledgers.reserve(
            UnixMs(self.now),
            &self.reservations_for(cap_mask),
            reservation,
            Duration::from_millis(max_duration),
        );
        let full_cap_index =
            (0..3).filter(|cap| cap_mask & (1 << cap) != 0).find(|cap| !self.has_capacity(*cap, self.now));
        match result {
            Ok(()) => assert_eq!(full_cap_index, None, "a reservation exceeded the limit"),
            Err((cap, cap_full)) => {
                let full_cap_index = full_cap_index.expect("a reservation was refused although there was capacity");
                assert_eq!(cap.name, self.caps[full_cap_index].name);
                self.assert_reports_earliest_capacity(full_cap_index, cap_full, &ledgers);
            }
        }
        if result.is_ok() {
            let latest_end = self.now + i64::try_from(max_duration).unwrap();
            let started_at = self.now;
            self.calls.push(ModelCall {
                cap_mask,
                reservation,
                max_duration,
                started_at,
                latest_end,
                in_flight: true,
                may_have_arrived: true,
            });
        }
        self.ledgers = ledgers;
    }

    fn assert_reports_earliest_capacity(&self, cap_index: usize, cap_full: CapFull, ledgers: &CapLedgers) {
        let earliest_capacity_at = (self.now..).find(|at| self.has_capacity(cap_index, *at)).unwrap();
        assert_eq!(cap_full.available_at, UnixMs(earliest_capacity_at));
        let reservation =
            [CapReservation { ledger_key: test_key(cap_index as u64), cap: &self.caps[cap_index], group: None }];
        assert!(ledgers.clone().reserve(cap_full.available_at, &reservation, test_key(999), Duration::ZERO).is_ok());
        // A refusal is final only if finished calls alone fill the cap.
        let is_counted = |call: &&ModelCall| call.cap_mask & (1 << cap_index) != 0 && call.may_have_arrived;
        let in_flight_ends = self
            .calls
            .iter()
            .filter(is_counted)
            .map(|call| call.latest_end)
            .filter(|latest_end| *latest_end > self.now);
        let ended_count = self.count_in_window(cap_index, self.now) - in_flight_ends.clone().count();
        let expected = if ended_count < self.caps[cap_index].limit as usize { in_flight_ends.min() } else { None };
        assert_eq!(cap_full.in_flight_until, expected.map(UnixMs));
    }

    fn retry_reserve(&mut self, index: usize) {
        let now = self.now;
        let Some(call) = self.calls.get_mut(index).filter(|call| call.in_flight && call.latest_end >= now) else {
            return;
        };
        call.latest_end = call.latest_end.max(now + i64::try_from(call.max_duration).unwrap());
        let (cap_mask, reservation, max_duration) =
            (call.cap_mask, call.reservation, Duration::from_millis(call.max_duration));
        let mut ledgers = std::mem::take(&mut self.ledgers);
        assert_eq!(ledgers.reserve(UnixMs(now), &self.reservations_for(cap_mask), reservation, max_duration), Ok(()));
        self.ledgers = ledgers;
    }

    /// Reports the end of a call, even one that has already ended or has passed its deadline.
    fn end_call(&mut self, index: usize, may_have_arrived: bool) {
        let now = self.now;
        let Some(call) = self.calls.get_mut(index) else { return };
        let may_have_arrived = if call.in_flight { may_have_arrived } else { call.may_have_arrived };
        call.in_flight = false;
        call.may_have_arrived = may_have_arrived;
        call.latest_end = call.latest_end.min(now);
        let (cap_mask, reservation) = (call.cap_mask, call.reservation);
        let mut ledgers = std::mem::take(&mut self.ledgers);
        match may_have_arrived {
            true => ledgers.commit(UnixMs(now), &self.reservations_for(cap_mask), reservation),
            false => ledgers.release(UnixMs(now), &self.reservations_for(cap_mask), reservation),
        }
        self.ledgers = ledgers;
    }

    /// Asserts that no window exceeds its limit when each call takes effect at a point within its duration, chosen by
    /// `seed`.
    fn assert_no_window_exceeds_limit(&self, seed: u64) {
        for (index, cap) in self.caps.iter().enumerate() {
            let effect_time = |call: &ModelCall| {
                let duration = u64::try_from(call.latest_end - call.started_at).unwrap();
                call.started_at
                    + i64::try_from(duration * (seed.rotate_left(call.started_at as u32) % 256) / 255).unwrap()
            };
            let counted_calls =
                self.calls.iter().filter(|call| call.cap_mask & (1 << index) != 0 && call.may_have_arrived);
            let effect_times: Vec<i64> = counted_calls.map(effect_time).collect();
            let window = i64::try_from(cap.window.as_millis()).unwrap();
            for window_start in &effect_times {
                let calls_in_window =
                    effect_times.iter().filter(|time| (*window_start..window_start + window).contains(*time)).count();
                assert!(
                    calls_in_window <= cap.limit as usize,
                    "{calls_in_window} within {window} ms, {} allowed: {effect_times:?}",
                    cap.limit
                );
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 600, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn reservations_succeed_exactly_when_there_is_capacity_and_no_window_exceeds_its_limit(
        cap_operations in operations(), limits in prop::array::uniform3(1u32..4), windows in prop::array::uniform3(1u64..30), seed: u64,
    ) {
        let mut model = CapModel::new(limits, windows);
        for operation in &cap_operations {
            model.apply(operation);
        }
        model.assert_no_window_exceeds_limit(seed);
    }

    /// With instantaneous calls, a reservation succeeds exactly when it would not put any window over the limit.
    #[test]
    fn a_reservation_is_refused_only_if_a_window_would_exceed_the_limit(
        waits in prop::collection::vec(0i64..20, 1..80), limit in 1u32..5, window in 1i64..60,
    ) {
        let cap = cap("x", CapDimension::Scope, limit, Duration::from_millis(window as u64));
        let (mut ledger, mut reserved_times, mut now) = (CapLedger::default(), Vec::new(), 0i64);
        for (call_index, wait) in waits.into_iter().enumerate() {
            now += wait;
            let times_with_new_call: Vec<i64> = reserved_times.iter().copied().chain([now]).collect();
            let max_calls_in_window = times_with_new_call.iter().map(|window_start| {
                times_with_new_call.iter().filter(|time| (*window_start..window_start + window).contains(*time)).count()
            }).max().unwrap();
            let result = ledger.reserve(UnixMs(now), &cap, test_key(call_index as u64), Duration::ZERO);
            prop_assert_eq!(result.is_ok(), max_calls_in_window <= limit as usize);
            if result.is_ok() {
                reserved_times.push(now);
            }
        }
    }
}

#[test]
fn releasing_a_reservation_does_not_affect_other_ledgers() {
    let (mut ledgers, single_call_cap) = (CapLedgers::default(), cap("x", CapDimension::Scope, 1, MINUTE));
    let reservations: BTreeMap<_, _> = [1, 2]
        .map(|ledger_index| {
            (ledger_index, [CapReservation { ledger_key: test_key(ledger_index), cap: &single_call_cap, group: None }])
        })
        .into();
    assert_eq!(ledgers.reserve(UnixMs(0), &reservations[&1], test_key(10), Duration::ZERO), Ok(()));
    assert_eq!(ledgers.reserve(UnixMs(0), &reservations[&2], test_key(11), Duration::ZERO), Ok(()));
    ledgers.release(UnixMs(0), &reservations[&2], test_key(10));
    assert!(ledgers.reserve(UnixMs(0), &reservations[&1], test_key(12), Duration::ZERO).is_err());
}

#[test]
fn calls_share_a_slot_unless_one_may_be_a_second_copy() {
    use CapUnit::{Messages, Notifications};
    use ChannelKind::{Apns, Email, Fcm, Inbox};
    let class = class(SendOrder::SendThenRecord);
    let on = |channel| Delivery { channel, ..new_delivery(&class) };
    let resend = |channel| Delivery { maybe_sent: true, ..on(channel) };
    for (count, first, second, is_shared) in [
        (Messages, on(Apns), on(Fcm), true),
        (Messages, on(Apns), on(Email), false),
        (Messages, on(Apns), on(Inbox), false),
        (Messages, on(Apns), resend(Apns), false),
        (Messages, on(Inbox), resend(Inbox), true),
        (Notifications, on(Apns), on(Email), true),
        (Notifications, resend(Email), resend(Email), false),
        (Notifications, on(Email), Delivery { send: 2, ..on(Email) }, false),
    ] {
        let cap = Cap { count, ..hourly_cap(CapDimension::Scope) };
        let reservation = CapReservation { ledger_key: test_key(1), cap: &cap, group: None };
        let groups = [&first, &second].map(|delivery| reservation.for_call(delivery, &notification(&class)).group);
        assert_eq!(
            groups[0].is_some() && groups[0] == groups[1],
            is_shared,
            "{count} {} {}",
            first.channel,
            second.channel
        );
    }
}
