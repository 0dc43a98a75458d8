//! Checks schedules against a reference model that scans the zone's local time minute by minute.

use std::collections::BTreeSet;

use belfry_domain::UnixMs;
use belfry_domain::schedule::{MissedSlotPolicy, Recurrence};
use jiff::civil::DateTime;
use jiff::tz::{TimeZone, TimeZoneDatabase};
use jiff::{Timestamp, ToSpan};
use proptest::prelude::*;

use super::format_time;

/// Zones with transitions at midnight, shifts of half an hour and of a whole day, negative daylight saving in winter,
/// and no transitions.
const ZONES: [&str; 16] = [
    "America/New_York",
    "Europe/London",
    "Asia/Kathmandu",
    "Pacific/Apia",
    "Pacific/Chatham",
    "America/Asuncion",
    "America/Sao_Paulo",
    "America/Santiago",
    "America/Havana",
    "Africa/Cairo",
    "Africa/Casablanca",
    "Asia/Beirut",
    "Asia/Pyongyang",
    "Australia/Lord_Howe",
    "Europe/Dublin",
    "Antarctica/Troll",
];
const MINUTE_MS: i64 = 60_000;

/// One cron field: its text and the values that it matches.
#[derive(Clone, Debug)]
struct GeneratedField {
    text: String,
    values: BTreeSet<u32>,
}

fn field_strategy((min, max): (u32, u32)) -> impl Strategy<Value = GeneratedField> {
    let wildcard = GeneratedField { text: "*".into(), values: (min..=max).collect() };
    let value_list = prop::collection::btree_set(min..=max, 1..5).prop_map(|values| {
        let text = values.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        GeneratedField { text, values }
    });
    let stepped_range =
        (min..max).prop_flat_map(move |from| (Just(from), 1..=max - from)).prop_map(move |(from, step)| {
            let values = (from..=max).step_by(step as usize).collect();
            GeneratedField { text: format!("{from}-{max}/{step}"), values }
        });
    prop_oneof![2 => Just(wildcard), 2 => value_list, 1 => stepped_range]
}

#[derive(Debug)]
struct ScheduleCase {
    recurrence: Recurrence,
    zone: TimeZone,
    fields: [GeneratedField; 5],
    now: UnixMs,
}

impl ScheduleCase {
    /// Whether the expression matches the given local minute.
    fn matches_minute(&self, local: DateTime) -> bool {
        let [minute, hour, day, month, weekday] = &self.fields;
        let contains =
            |field: &GeneratedField, component: i8| field.values.contains(&u32::try_from(component).unwrap());
        let day_matches = contains(day, local.day());
        let weekday_matches = contains(weekday, local.date().weekday().to_sunday_zero_offset());
        let is_star = |field: &GeneratedField| field.text == "*";
        let date_matches = if is_star(day) || is_star(weekday) {
            day_matches && weekday_matches
        } else {
            day_matches || weekday_matches
        };
        contains(minute, local.minute())
            && contains(hour, local.hour())
            && contains(month, local.month())
            && date_matches
    }

    fn local_time(&self, at: UnixMs) -> DateTime {
        self.zone.to_datetime(Timestamp::from_millisecond(at.0).unwrap())
    }

    /// Returns the time of every slot within `days` days after `now`.
    fn slots(&self, days: i64) -> Vec<UnixMs> {
        let matches_every_hour = self.fields[1].values.len() == 24;
        // Track the latest local time seen, starting before any transition that could matter.
        let mut at = UnixMs(self.now.0 - 25 * 60 * MINUTE_MS);
        let mut latest_local_time = self.local_time(at);
        let mut slots = Vec::new();
        while at.0 < self.now.0 + days * 24 * 60 * MINUTE_MS {
            at.0 += MINUTE_MS;
            let local = self.local_time(at);
            let mut is_slot = matches_every_hour && self.matches_minute(local);
            // Local times that occur for the first time, or that a transition skips.
            while latest_local_time < local {
                latest_local_time = latest_local_time.checked_add(1.minute()).unwrap();
                is_slot |= !matches_every_hour && self.matches_minute(latest_local_time);
            }
            if is_slot && at > self.now {
                slots.push(at);
            }
        }
        slots
    }
}

/// Generates cases since 1975 whose time is either within two days of one of the zone's transitions, or arbitrary.
fn cases() -> impl Strategy<Value = ScheduleCase> {
    let fields = (
        field_strategy((0, 59)),
        field_strategy((0, 23)),
        field_strategy((1, 31)),
        field_strategy((1, 12)),
        field_strategy((0, 6)),
    );
    let transition_offset = (0usize..16, prop::bool::weighted(0.8), -2_880i64..2_880);
    let inputs = (0..ZONES.len(), fields, 157_766_400i64..2_145_916_800, transition_offset);
    inputs.prop_filter_map("no month has such a day", |(zone, fields, unix_seconds, transition_offset)| {
        let zone_name = ZONES[zone];
        let zone = TimeZoneDatabase::bundled().get(zone_name).unwrap();
        let start = Timestamp::from_second(unix_seconds - unix_seconds % 60).unwrap();
        let (transition_index, is_near_transition, offset_minutes) = transition_offset;
        let transition = is_near_transition.then(|| zone.following(start).nth(transition_index)).flatten();
        let now = UnixMs(
            transition.map_or(start, |transition| transition.timestamp() + offset_minutes.minutes()).as_millisecond(),
        );
        let fields: [GeneratedField; 5] = fields.into();
        let cron = fields.each_ref().map(|field| field.text.as_str()).join(" ").parse().ok()?;
        let recurrence = Recurrence { cron, zone: zone_name.parse().unwrap(), until: None };
        Some(ScheduleCase { recurrence, zone, fields, now })
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn slow_upcoming_slots_match_the_reference_model(case in cases()) {
        let expected = case.slots(3);
        let actual: Vec<_> = case.recurrence.upcoming(case.now, expected.len()).into_iter().map(format_time).collect();
        prop_assert_eq!(actual, expected.iter().copied().map(format_time).collect::<Vec<_>>());
        // There is no further slot within the scanned period.
        let next_slot = case.recurrence.next_after(expected.last().copied().unwrap_or(case.now));
        prop_assert!(next_slot.is_none_or(|at| at.0 > case.now.0 + 3 * 24 * 60 * MINUTE_MS));
    }

    #[test]
    fn polling_at_any_times_sends_or_skips_each_slot_exactly_once(
        case in cases(),
        poll_gaps_minutes in prop::collection::vec(0i64..2_000, 1..8),
    ) {
        let Some(first_slot) = case.recurrence.next_after(case.now) else {
            return Err(TestCaseError::reject("the schedule has no further slot"));
        };
        let (mut next_slot, mut now, mut sent_slots, mut missed_count) = (Some(first_slot), case.now, Vec::new(), 0);
        for minutes in poll_gaps_minutes {
            now.0 += minutes * MINUTE_MS + minutes % 7 * 1_000;
            let Some(first_unprocessed) = next_slot else { break };
            let due_runs = case.recurrence.due_runs(first_unprocessed, MissedSlotPolicy::CatchUp { max_slots: 3 }, now);
            prop_assert!(due_runs.to_send.len() <= 3 && due_runs.to_send.iter().all(|at| *at <= now));
            prop_assert!(due_runs.next_slot.is_none_or(|at| at > now));
            prop_assert!(!due_runs.has_older_missed);
            sent_slots.extend(due_runs.to_send);
            missed_count += due_runs.missed_count;
            next_slot = due_runs.next_slot;
        }
        let distinct_slots: BTreeSet<_> = sent_slots.iter().collect();
        prop_assert_eq!(distinct_slots.len(), sent_slots.len(), "a slot was sent twice");
        let slots = std::iter::successors(Some(first_slot), |at| case.recurrence.next_after(*at));
        let slot_count = slots.take_while(|at| *at <= now).count();
        prop_assert_eq!(sent_slots.len() + missed_count as usize, slot_count);
    }
}
