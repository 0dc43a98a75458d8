//! The request that creates or updates a schedule.

use belfry_accept::request::{AppSelection, NewNotification};
use belfry_domain::UnixMs;
use belfry_domain::schedule::{Cron, MAX_CATCH_UP_SLOTS, MAX_CRON_LENGTH, MissedSlotPolicy, Recurrence};
use belfry_request::closed_set;
use belfry_request::fields::Problems;
use belfry_request::json::RawJson;
use belfry_request::object::{Field, RequestObject as _, request};
use belfry_request::schema::{Components, Kind, Object, named_schema, without};
use serde::{Deserialize, Serialize};

use super::FORBIDDEN_NOTIFICATION_MEMBERS;

const LATEST: &str = "latest";
const SKIP: &str = "skip";
const CATCH_UP: &str = "catch_up";
pub const MISSED_POLICIES: &[&str] = &[LATEST, SKIP, CATCH_UP];

request! {
    /// The definition of a recurring notification.
    pub struct NewSchedule<'a> {
        /// Minute, hour, day of the month, month and day of the week, as in a crontab: numbers, names (`mon-fri`), lists,
        /// ranges and steps; or `@hourly`, `@daily`, `@weekly`, `@monthly`, `@yearly`. `L` is the last day of the month.
        pub cron: Option<Cron> = text(MAX_CRON_LENGTH).parse(str::parse::<Cron>).required().example("0 9 * * mon-fri"),
        /// The IANA time zone of the cron times. A local time skipped by a clock change runs at the moment of the change;
        /// one that occurs twice runs at its first occurrence.
        pub time_zone: Option<String> = time_zone().required().doc_bounds(1..=64),
        /// How to handle runs missed while no node was running. The default policy is `latest`.
        pub missed: Option<MissedSlotPolicy> = nested().then(MissedRuns::validate),
        /// The last moment at which the schedule may run.
        pub until: Option<UnixMs> = timestamp(),
        /// `false` pauses the schedule, as `/pause` does. If absent, an existing schedule keeps its state and a new one is
        /// active.
        pub enabled: Option<bool> = boolean(),
        /// What each run sends. Required unless `workflow` is set.
        pub notification: Option<RawJson<'a>> = raw(Kind::of::<ScheduledNotification>()),
        /// Sends `notification`, which then has no `to`, to those who subscribe to this topic at each run.
        pub topic: Field<String> = text(255).doc_bounds(..).doc_pattern(ID_PATTERN),
        /// Triggers this workflow at each run.
        pub workflow: Field<String> = text(255).doc_bounds(1..=64),
        /// With `workflow`: the trigger, as `POST /v1/workflows/{name}/trigger` accepts it.
        pub trigger: Option<RawJson<'a>> = raw(Kind::Object),
    }

    /// How to handle runs missed while no node was running.
    #[derive(Debug, Serialize, Deserialize)]
    pub struct MissedRuns {
        pub policy: Option<String> = text(16).doc_required().doc_as::<MissedPolicy>(),
        /// With `catch_up`: the maximum number of most recent missed runs to send. Runs older than 7 days are never sent.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub most: Option<i64> = integer().doc_kind(Kind::Int32).doc_bounds(1..=usize::from(MAX_CATCH_UP_SLOTS)),
    }
}

named_schema!(ScheduledNotification = notification_schema);

fn notification_schema(components: &mut Components) -> Object {
    let description = "The notification to send on each run. It has the same format as the body of \
        `POST /v1/notifications`, without the fields that set the timing or identify the notification. At most 32 KiB.";
    let mut object = without(NewNotification::object_schema(components), FORBIDDEN_NOTIFICATION_MEMBERS, description);
    // A schedule with a topic has no `to`, and may have `app` instead.
    object.properties.extend(AppSelection::object_schema(components).properties);
    object.required.retain(|name| name != "to");
    object
}

impl NewSchedule<'_> {
    pub(super) fn take_recurrence(&mut self, now: UnixMs, problems: &mut Problems) -> Option<Recurrence> {
        let zone = self.time_zone.as_ref()?.parse().ok()?;
        let recurrence = Recurrence { cron: self.cron.take()?, zone, until: self.until };
        if recurrence.next_after(now).is_none() {
            problems.add(if self.until.is_some() { "/until" } else { "/cron" }, "leaves no future runs");
        }
        Some(recurrence)
    }
}

impl MissedRuns {
    #[must_use]
    pub fn new(policy: MissedSlotPolicy) -> Self {
        match policy {
            MissedSlotPolicy::Latest => Self { policy: Some(LATEST.into()), most: None },
            MissedSlotPolicy::Skip => Self { policy: Some(SKIP.into()), most: None },
            MissedSlotPolicy::CatchUp { max_slots } => {
                Self { policy: Some(CATCH_UP.into()), most: Some(max_slots.into()) }
            }
        }
    }

    fn validate(self, problems: &mut Problems) -> Option<MissedSlotPolicy> {
        match self.policy.as_deref() {
            Some(LATEST | SKIP) if self.most.is_some() || problems.has_any_at("/most") => {
                problems.check("/most", Err("is allowed only with the catch_up policy"))
            }
            Some(LATEST) => Some(MissedSlotPolicy::Latest),
            Some(SKIP) => Some(MissedSlotPolicy::Skip),
            Some(CATCH_UP) => {
                let most = self.most.and_then(|most| u16::try_from(most).ok());
                let most = most.filter(|most| (1..=MAX_CATCH_UP_SLOTS).contains(most));
                let detail =
                    format!("must be from 1 to {MAX_CATCH_UP_SLOTS}: the maximum number of missed runs to catch up on");
                Some(MissedSlotPolicy::CatchUp { max_slots: problems.check("/most", most.ok_or(detail))? })
            }
            _ => problems.check("/policy", Err(format!("must be one of {}", MISSED_POLICIES.join(", ")))),
        }
    }
}

closed_set!(
    MissedPolicy = MISSED_POLICIES.to_vec(),
    "`latest`: the latest missed run is sent, unless its class's expiry has passed since its time. `skip`: missed runs are \
     not sent. `catch_up`: the most recent missed runs are sent once a node is running again."
);
