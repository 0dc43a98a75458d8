//! The admission checks made before a provider call, and their order.

use std::time::Duration;

use belfry_domain::admission::{
    AdmissionContext, AdmissionRules, AdmissionVerdict, check_admission, full_cap_verdict, max_expiry,
};
use belfry_domain::caps::{Cap, CapDimension, CapFull, CapUnit, OverCapAction};
use belfry_domain::delivery::{DeferReason, State, StopRequest};
use belfry_domain::pause::{Pause, PauseTarget};
use belfry_domain::precedence::TenantDefaults;
use belfry_domain::preferences::{ChannelToggles, Preferences, Settings};
use belfry_domain::quiet_hours::{OwnQuietHours, QuietHours};
use belfry_domain::subject::CallSubject;
use belfry_domain::suppression::{Suppression, SuppressionKind, find_blocking};
use belfry_domain::{
    ChannelKind, Class, Delivery, DeliveryEvent, Notification, Reason, ReasonCode, SendOrder, UnixMs, step,
};

use super::fixtures::{NOW, cancel_request, class, new_delivery, notification, step_context};

/// A claimed delivery and all the inputs to its admission decision.
struct AdmissionCase {
    class: Class,
    delivery: Delivery,
    notification: Notification,
    rules: AdmissionRules,
    is_blocked: bool,
    suppressions: Vec<Suppression>,
    preferences: Preferences,
    pauses: Vec<Pause>,
    newest_version: i64,
}

/// Quiet hours that end in about five minutes in Nairobi, where the local time is 01:14:20.
const QUIET_HOURS: (&str, &str) = ("22:00", "01:20");

impl AdmissionCase {
    /// Returns a case in which every check would block the call.
    fn all_blocking() -> Self {
        let class = class(SendOrder::RecordThenSend);
        let mut delivery = new_delivery(&class);
        delivery.state = State::Sending { fence: 7 };
        delivery.expires_at = NOW;
        delivery.stop_request = Some(cancel_request());
        let all_off = ChannelToggles { all: Some(false), ..ChannelToggles::default() };
        Self {
            delivery,
            notification: notification(&class),
            rules: AdmissionRules {
                quiet_hours: Some(QuietHours::new(QUIET_HOURS.0, QUIET_HOURS.1, "UTC").unwrap()),
                ..AdmissionRules::default()
            },
            is_blocked: true,
            suppressions: vec![suppression(SuppressionKind::Unsubscribe), suppression(SuppressionKind::HardBounce)],
            preferences: Preferences {
                general: Settings { every: all_off, ..Settings::default() },
                ..Preferences::default()
            },
            pauses: vec![pause(PauseTarget::All)],
            newest_version: 3,
            class,
        }
    }

    /// Returns a case that nothing blocks, and that expires in an hour.
    fn admitted() -> Self {
        let mut case = Self {
            rules: AdmissionRules::default(),
            is_blocked: false,
            suppressions: Vec::new(),
            preferences: Preferences::default(),
            pauses: Vec::new(),
            newest_version: 2,
            ..Self::all_blocking()
        };
        case.class.expiry = seconds(3_600);
        case.notification.created_at = NOW;
        case.notification.expires_at = NOW.plus(case.class.expiry);
        case.delivery.expires_at = case.notification.expires_at;
        case.delivery.stop_request = None;
        case
    }

    fn decide(&self) -> AdmissionVerdict {
        let context = AdmissionContext {
            is_blocked: self.is_blocked,
            subject: CallSubject::from_delivery(&self.delivery, &self.notification, &self.class),
            rules: &self.rules,
            suppressions: &self.suppressions,
            preferences: &self.preferences,
            holders: &[],
            tenant_defaults: TenantDefaults::default(),
            max_expiry: max_expiry(&self.notification, &self.class),
            time_zone: Some("Africa/Nairobi"),
            pauses: &self.pauses,
        };
        check_admission(&self.delivery, (Some(2), Some(self.newest_version)), &context, NOW)
    }
}

fn suppression(kind: SuppressionKind) -> Suppression {
    Suppression {
        kind,
        category: None,
        brand: None,
        except: Vec::new(),
        channel: None,
        sender: None,
        since: UnixMs(0),
        until: None,
        inheritance: None,
    }
}

fn pause(target: PauseTarget) -> Pause {
    Pause { target, tenant: None, since: NOW, until: None, forced: false }
}

const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

fn suppress_verdict(code: ReasonCode) -> AdmissionVerdict {
    AdmissionVerdict::Suppress(Reason::new(code))
}

/// The verdict for a suppression that began at the Unix epoch and never expires.
fn suppression_entry_verdict(code: ReasonCode) -> AdmissionVerdict {
    AdmissionVerdict::Suppress(Reason::with_detail(code, "since 1970-01-01T00:00:00Z"))
}

#[test]
fn a_suppression_describes_its_category_and_duration() {
    let entry = Suppression {
        category: Some("marketing".into()),
        until: Some(UnixMs(NOW.0 + 999)),
        since: NOW,
        ..suppression(SuppressionKind::Manual)
    };
    assert_eq!(entry.describe("marketing"), "class marketing, since 2023-11-14T22:14:20Z until 2023-11-14T22:14:20Z");
}

#[test]
fn checks_apply_in_order_of_precedence() {
    let mut case = AdmissionCase::all_blocking();
    assert_eq!(case.decide(), AdmissionVerdict::Stop(cancel_request()));
    case.delivery.stop_request = None;
    assert_eq!(case.decide(), AdmissionVerdict::Stop(StopRequest::Supersede { by_version: 3 }));
    case.newest_version = 2;
    assert_eq!(case.decide(), suppress_verdict(ReasonCode::RecipientBlocked));
    case.is_blocked = false;
    assert_eq!(case.decide(), suppression_entry_verdict(ReasonCode::BouncedBefore));
    case.suppressions.pop();
    assert_eq!(case.decide(), suppression_entry_verdict(ReasonCode::Unsubscribed));
    case.suppressions.clear();
    assert_eq!(case.decide(), suppress_verdict(ReasonCode::TurnedOff));
    case.preferences = Preferences::default();
    case.rules.defaults = ChannelToggles { all: Some(false), ..ChannelToggles::default() };
    assert_eq!(case.decide(), suppress_verdict(ReasonCode::NotAskedFor));
    case.rules.defaults = ChannelToggles::default();
    assert_eq!(case.decide(), AdmissionVerdict::Expire);
    case.delivery.expires_at = NOW.plus(seconds(3_600));
    assert_eq!(case.decide(), AdmissionVerdict::Defer { until: NOW.plus(seconds(5)), reason: DeferReason::Paused });
    case.rules.pause_exempt = true;
    // 2023-11-14T22:14:20Z.
    assert_eq!(
        case.decide(),
        AdmissionVerdict::Defer { until: NOW.plus(seconds(5 * 60 + 40)), reason: DeferReason::QuietHours }
    );
    case.rules.quiet_hours = None;
    assert_eq!(case.decide(), AdmissionVerdict::Call);
}

#[test]
fn a_class_without_quiet_hours_is_sent_at_night() {
    let mut case = AdmissionCase::all_blocking();
    case.delivery.expires_at = NOW.plus(seconds(600));
    (case.delivery.stop_request, case.newest_version) = (None, 2);
    case.is_blocked = false;
    (case.suppressions, case.preferences, case.pauses) = (vec![], Preferences::default(), vec![]);
    assert!(matches!(case.decide(), AdmissionVerdict::Defer { reason: DeferReason::QuietHours, .. }));
    case.rules = AdmissionRules::default();
    assert_eq!(case.decide(), AdmissionVerdict::Call);
}

#[test]
fn an_admission_verdict_is_applied_unchanged() {
    let mut case = AdmissionCase::all_blocking();
    case.delivery.stop_request = None;
    case.delivery.expires_at = NOW.plus(seconds(60));
    let apply = |verdict: AdmissionVerdict| {
        step(&case.delivery, &case.class, DeliveryEvent::Admitted(verdict), step_context(false)).unwrap().next
    };
    let suppressed_delivery = apply(suppress_verdict(ReasonCode::Complained));
    assert_eq!((suppressed_delivery.state, suppressed_delivery.ended_at), (State::Suppressed, Some(NOW)));
    assert_eq!(suppressed_delivery.explain_state(), "Suppressed: the recipient reported an earlier message as spam.");
    let defer_for =
        |wait_secs| AdmissionVerdict::Defer { until: NOW.plus(seconds(wait_secs)), reason: DeferReason::QuietHours };
    let (deferred_delivery, reason) = (apply(defer_for(30)), DeferReason::QuietHours);
    assert_eq!(
        (deferred_delivery.state, deferred_delivery.due_at),
        (State::Deferred { until: NOW.plus(seconds(30)), reason }, NOW.plus(seconds(30)))
    );
    // The delivery becomes due at its expiry, so that the expiry is recorded.
    assert_eq!(apply(defer_for(90)).due_at, NOW.plus(seconds(60)));
}

/// Checks every suppression kind against an optional class and a required one.
#[test]
fn suppression_kinds_block_the_expected_classes() {
    let table = [
        (SuppressionKind::HardBounce, true, true),
        (SuppressionKind::Stop, true, true),
        (SuppressionKind::Manual, true, true),
        (SuppressionKind::Complaint, true, false),
        (SuppressionKind::Unsubscribe, true, false),
    ];
    assert_eq!(table.map(|(kind, ..)| kind), SuppressionKind::ALL);
    let case = AdmissionCase::all_blocking();
    let optional_subject = CallSubject::from_delivery(&case.delivery, &case.notification, &case.class);
    let required_subject = CallSubject { is_required: true, ..optional_subject };
    for (kind, blocks_optional, blocks_required) in table {
        let blocking_kind = |subject| find_blocking(&[suppression(kind)], &subject, NOW).map(|entry| entry.kind);
        assert_eq!(
            (blocking_kind(optional_subject), blocking_kind(required_subject)),
            (blocks_optional.then_some(kind), blocks_required.then_some(kind))
        );
    }
    // The higher-ranking suppression kind is reported, whatever the order of the entries.
    let two_entries = [suppression(SuppressionKind::Complaint), suppression(SuppressionKind::Manual)];
    for entries in [[two_entries[0].clone(), two_entries[1].clone()], [two_entries[1].clone(), two_entries[0].clone()]]
    {
        assert_eq!(
            find_blocking(&entries, &optional_subject, NOW).map(|entry| entry.kind),
            Some(SuppressionKind::Manual)
        );
    }
}

#[test]
fn a_suppression_applies_only_to_its_scope_and_until_it_expires() {
    let case = AdmissionCase::all_blocking();
    let subject = CallSubject::from_delivery(&case.delivery, &case.notification, &case.class);
    let blocks_after_change = |change: &dyn Fn(&mut Suppression)| {
        let mut entry = suppression(SuppressionKind::Unsubscribe);
        change(&mut entry);
        entry.blocks(&subject, NOW)
    };
    assert!(blocks_after_change(&|entry| entry.category = Some("marketing".into())));
    assert!(!blocks_after_change(&|entry| entry.category = Some("digest".into())));
    assert!(blocks_after_change(&|entry| entry.channel = Some(ChannelKind::Email)));
    assert!(!blocks_after_change(&|entry| entry.channel = Some(ChannelKind::Sms)));
    assert!(blocks_after_change(&|entry| entry.until = Some(UnixMs(NOW.0 + 1))));
    assert!(!blocks_after_change(&|entry| entry.until = Some(NOW)));
}

#[test]
fn a_stop_reply_blocks_only_the_sender_number_it_was_sent_to() {
    let case = AdmissionCase::all_blocking();
    let sms_from = |sender| CallSubject {
        channel: ChannelKind::Sms,
        sender,
        ..CallSubject::from_delivery(&case.delivery, &case.notification, &case.class)
    };
    let mut entries = vec![Suppression { sender: Some("+15550001".into()), ..suppression(SuppressionKind::Stop) }];
    assert_eq!(find_blocking(&entries, &sms_from(Some("+15550001")), NOW), Some(&entries[0]));
    assert_eq!(find_blocking(&entries, &sms_from(Some("+15550002")), NOW), None);
    assert_eq!(find_blocking(&entries, &sms_from(None), NOW), None);
    // The recipient replies START, which removes the suppression.
    entries.clear();
    assert_eq!(find_blocking(&entries, &sms_from(Some("+15550001")), NOW), None);
}

#[test]
fn the_most_specific_preference_wins() {
    let mut case = AdmissionCase::admitted();
    let (on, off) = (Some(true), Some(false));
    // Columns: class default, global switch, channel, category, category on the channel, expected result.
    let table = [
        (None, None, None, None, None, true),
        (off, None, None, None, None, false),
        (off, on, None, None, None, true),
        (None, off, None, None, None, false),
        (None, off, on, None, None, true),
        (None, off, None, on, None, true),
        (None, on, off, on, None, false),
        (None, on, on, off, None, false),
        (None, off, off, off, on, true),
        (None, on, on, on, off, false),
    ];
    let toggles = |all, email: Option<bool>| ChannelToggles {
        all,
        channels: email.map(|on| (ChannelKind::Email, on)).into_iter().chain([(ChannelKind::Chat, false)]).collect(),
    };
    for (class_default, global_setting, channel_setting, category_setting, category_channel_setting, is_allowed) in
        table
    {
        case.preferences.general = Settings {
            every: toggles(global_setting, channel_setting),
            categories: [
                ("marketing".into(), toggles(category_setting, category_channel_setting)),
                ("digest".into(), toggles(off, off)),
            ]
            .into(),
            ..Settings::default()
        };
        case.rules.defaults = toggles(None, class_default);
        assert_eq!(case.decide() == AdmissionVerdict::Call, is_allowed, "{:?}", case.preferences);
    }
}

fn with_own_quiet_hours(start: &str, end: &str) -> AdmissionCase {
    let mut case = AdmissionCase::admitted();
    case.preferences.general.quiet_hours =
        Some(OwnQuietHours { start: start.into(), end: end.into(), time_zone: None });
    case
}

/// Returns the next full `hour` in Nairobi.
fn at_hour(hour: u64) -> UnixMs {
    NOW.plus(seconds(hour * 3_600 - 4_460))
}

#[test]
fn own_quiet_hours_combine_with_the_classes_and_move_the_expiry() {
    for (own, class_hours, end_hour) in [
        (("22:00", "07:00"), None, 7),
        (("22:00", "07:00"), Some(("06:00", "09:00")), 9),
        (("02:00", "07:00"), Some(("22:00", "03:00")), 7),
    ] {
        let mut case = with_own_quiet_hours(own.0, own.1);
        case.rules.quiet_hours = class_hours.map(|(from, to)| QuietHours::new(from, to, "UTC").unwrap());
        let next = step(&case.delivery, &case.class, DeliveryEvent::Admitted(case.decide()), step_context(false))
            .unwrap()
            .next;
        assert_eq!(next.state, State::Deferred { until: at_hour(end_hour), reason: DeferReason::QuietHours });
        assert_eq!(next.expires_at, at_hour(end_hour + 1));
        assert_eq!(next.due_at, NOW.plus(seconds(300)), "a change is noticed at the next check");
    }
}

#[test]
fn own_quiet_hours_hold_nothing_that_cannot_wait() {
    let exemptions: [fn(&mut AdmissionCase); 6] = [
        |case| case.class.required = true,
        |case| case.notification.requested_expires_at = Some(at_hour(6)),
        |case| case.delivery.channel = ChannelKind::Inbox,
        |case| case.notification.expires_at = NOW.plus(seconds(60)),
        |case| case.rules.quiet_hours = QuietHours::new("06:00", "23:00", "UTC").ok(),
        |case| case.preferences.general.quiet_hours.as_mut().unwrap().time_zone = Some("America/Lima".into()),
    ];
    for (index, exempt) in exemptions.into_iter().enumerate() {
        let mut case = with_own_quiet_hours("22:00", "07:00");
        exempt(&mut case);
        assert_eq!(case.decide(), AdmissionVerdict::Call, "{index}");
    }
}

#[test]
fn a_pause_applies_only_to_its_scope() {
    let mut case = AdmissionCase::all_blocking();
    case.notification.group = Some("launch-mail".into());
    let subject = CallSubject {
        template: Some("welcome"),
        ..CallSubject::from_delivery(&case.delivery, &case.notification, &case.class)
    };
    let table = [
        (PauseTarget::All, true),
        (PauseTarget::Channel(ChannelKind::Email), true),
        (PauseTarget::Channel(ChannelKind::Sms), false),
        (PauseTarget::Provider("main".into()), true),
        (PauseTarget::Provider("other".into()), false),
        (PauseTarget::Class("marketing".into()), true),
        (PauseTarget::Class("digest".into()), false),
        (PauseTarget::Template("welcome".into()), true),
        (PauseTarget::Template("bye".into()), false),
        (PauseTarget::Group("launch-mail".into()), true),
        (PauseTarget::Group("other".into()), false),
    ];
    for (target, should_apply) in table {
        let pause = pause(target);
        assert_eq!(pause.applies_to(&subject, false, NOW), should_apply, "{pause:?}");
        assert!(!pause.applies_to(&subject, true, NOW), "{pause:?}");
        let forced_pause = Pause { forced: true, ..pause.clone() };
        assert_eq!(forced_pause.applies_to(&subject, true, NOW), should_apply, "{forced_pause:?}");
        let same_tenant_pause = Pause { tenant: Some("default".into()), ..pause.clone() };
        assert_eq!(same_tenant_pause.applies_to(&subject, false, NOW), should_apply, "{same_tenant_pause:?}");
        let other_tenant_pause = Pause { tenant: Some("other".into()), ..pause.clone() };
        assert!(!other_tenant_pause.applies_to(&subject, false, NOW), "{other_tenant_pause:?}");
        let expired_pause = Pause { until: Some(NOW), ..pause };
        assert!(!expired_pause.applies_to(&subject, false, NOW), "{expired_pause:?}");
    }
}

#[test]
fn a_paused_delivery_is_rechecked_when_the_pause_ends_or_doubles_in_age() {
    let case = AdmissionCase::all_blocking();
    let subject = CallSubject::from_delivery(&case.delivery, &case.notification, &case.class);
    let recheck_delay =
        |pauses: &[Pause]| belfry_domain::pause::paused_until(pauses, &subject, false, NOW).map(|at| at.since(NOW));
    let pause_with_age = |age_secs| Pause { since: NOW.minus(seconds(age_secs)), ..pause(PauseTarget::All) };
    let table = [(0, 5), (4, 5), (60, 60), (299, 299), (86_400, 300)];
    for (age_secs, expected_secs) in table {
        assert_eq!(recheck_delay(&[pause_with_age(age_secs)]), Some(seconds(expected_secs)));
    }
    let timed_pause =
        |age_secs, remaining_secs| Pause { until: Some(NOW.plus(seconds(remaining_secs))), ..pause_with_age(age_secs) };
    assert_eq!(recheck_delay(&[timed_pause(60, 59)]), Some(seconds(59)));
    assert_eq!(recheck_delay(&[timed_pause(0, 1)]), Some(seconds(1)));
    // The pause may be lifted long before its scheduled end.
    assert_eq!(recheck_delay(&[timed_pause(60, 3_600)]), Some(seconds(60)));
    assert_eq!(recheck_delay(&[pause_with_age(10), timed_pause(60, 3_600), pause_with_age(20)]), Some(seconds(60)));
    assert_eq!(recheck_delay(&[]), None);
}

#[test]
fn a_full_cap_defers_instead_of_suppressing_if_calls_are_in_flight_or_the_delivery_may_be_sent() {
    let (until, early_call_deadline, late_call_deadline) =
        (NOW.plus(seconds(900)), NOW.plus(seconds(4)), NOW.plus(seconds(60)));
    let cap = |when_full| Cap {
        name: "receipts_per_order".into(),
        dimension: CapDimension::Scope,
        limit: 3,
        window: seconds(3_600),
        count: CapUnit::Messages,
        when_full,
        classes: vec![],
        channels: vec![],
        templates: vec![],
    };
    let defer_until = |until| AdmissionVerdict::DeferForCap { until, cap: "receipts_per_order".into() };
    let suppress_for_cap =
        |available_at| AdmissionVerdict::SuppressForCap { cap: "receipts_per_order".into(), available_at };
    // One window after the latest possible end of an in-flight call.
    let after_in_flight_window = NOW.plus(seconds(3_604));
    let table = [
        (OverCapAction::Defer, until, None, false, defer_until(until)),
        (OverCapAction::Defer, until, Some(early_call_deadline), false, defer_until(early_call_deadline)),
        (OverCapAction::Defer, until, Some(late_call_deadline), false, defer_until(NOW.plus(seconds(30)))),
        (OverCapAction::Defer, until, None, true, defer_until(until)),
        (
            OverCapAction::Defer,
            after_in_flight_window,
            Some(late_call_deadline),
            false,
            defer_until(NOW.plus(seconds(30))),
        ),
        (OverCapAction::Suppress, until, None, false, suppress_for_cap(until)),
        (OverCapAction::Suppress, until, Some(early_call_deadline), false, defer_until(early_call_deadline)),
        (OverCapAction::Suppress, until, Some(late_call_deadline), false, defer_until(NOW.plus(seconds(30)))),
        (OverCapAction::Suppress, until, Some(early_call_deadline), true, defer_until(early_call_deadline)),
        (OverCapAction::Suppress, until, None, true, defer_until(until)),
    ];
    for (when_full, until, in_flight_until, maybe_sent, expected) in table {
        let mut delivery = new_delivery(&class(SendOrder::SendThenRecord));
        delivery.maybe_sent = maybe_sent;
        assert_eq!(
            full_cap_verdict(&delivery, &cap(when_full), CapFull { available_at: until, in_flight_until }, NOW),
            expected,
            "{when_full} {in_flight_until:?}"
        );
    }
}

#[test]
fn waiting_for_in_flight_calls_is_limited_to_the_cap_window() {
    let window = seconds(2);
    let cap = Cap {
        name: "short".into(),
        dimension: CapDimension::Address,
        limit: 1,
        window,
        count: CapUnit::Messages,
        when_full: OverCapAction::Defer,
        classes: vec![],
        channels: vec![],
        templates: vec![],
    };
    let cap_full = CapFull { available_at: NOW.plus(seconds(1_202)), in_flight_until: Some(NOW.plus(seconds(1_200))) };
    let expected_verdict = AdmissionVerdict::DeferForCap { until: NOW.plus(window), cap: "short".into() };
    assert_eq!(
        full_cap_verdict(&new_delivery(&class(SendOrder::SendThenRecord)), &cap, cap_full, NOW),
        expected_verdict
    );
}

#[test]
fn a_capped_delivery_reports_the_cap_and_when_it_frees_up() {
    let class = class(SendOrder::SendThenRecord);
    let delivery = Delivery { state: State::Sending { fence: 1 }, ..new_delivery(&class) };
    let until = NOW.plus(seconds(900));
    let defer_event =
        DeliveryEvent::Admitted(AdmissionVerdict::DeferForCap { until, cap: "receipts_per_order".into() });
    let deferred_delivery = step(&delivery, &class, defer_event.clone(), step_context(false)).unwrap().next;
    assert_eq!(deferred_delivery.state, State::Deferred { until, reason: DeferReason::Cap });
    assert_eq!(deferred_delivery.explain_state(), "Waiting because the cap \"receipts_per_order\" has been reached.");
    let suppress_event = DeliveryEvent::Admitted(AdmissionVerdict::SuppressForCap {
        cap: "receipts_per_order".into(),
        available_at: UnixMs(1_796_083_200_001),
    });
    let suppressed_delivery = step(&delivery, &class, suppress_event.clone(), step_context(false)).unwrap().next;
    assert_eq!(suppressed_delivery.state, State::Suppressed);
    assert_eq!(
        suppressed_delivery.explain_state(),
        "Suppressed: the cap \"receipts_per_order\" was reached, and there is no capacity until 2026-12-01T00:00:01Z."
    );
    for event in [defer_event, suppress_event] {
        let cancel_requested = Delivery { stop_request: Some(cancel_request()), ..delivery.clone() };
        assert_eq!(step(&cancel_requested, &class, event, step_context(false)).unwrap().next.state, State::Cancelled);
    }
}
