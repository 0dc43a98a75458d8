//! Required messages that were [missed](belfry_domain::ending): the telemetry event, and its counts in the statistics.

use belfry_domain::delivery::StateName;
use belfry_domain::ending::MissCause;
use belfry_domain::workflow::TEST_SUFFIX;
use belfry_domain::{Delivery, Notification, UnixMs};
use serde::{Deserialize, Serialize};

use super::counters::Counters;
use super::outcome_counter::{Progress, Unattributed};
use super::{TelemetryEvent, TelemetrySink};
use crate::ports::deliveries::Owner;

/// Maximum number of groups in one time bucket. Further groups are in the log, the metric and the alert only.
const MAX_GROUPS: usize = 500;

/// Messages in a required class that were missed together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Miss {
    pub owner: Owner,
    pub class: String,
    pub cause: MissCause,
    pub count: u64,
    /// The notification, trigger or broadcast that has the details.
    pub id: Option<String>,
    /// For a delivery, the state by which a search finds it.
    pub state: Option<StateName>,
    /// For a delivery that bounced later, when its provider accepted it.
    pub sent_at: Option<UnixMs>,
    /// For a workflow's step, the event route that triggered it.
    pub route: Option<String>,
    /// Set while it is only one delivery's failure, and another delivery may reach the person.
    pub failed_delivery: Option<Unattributed>,
}

impl Miss {
    #[must_use]
    pub fn new(owner: Owner, class: &str, cause: MissCause) -> Self {
        Self {
            owner,
            class: class.to_owned(),
            cause,
            count: 1,
            id: None,
            state: None,
            sent_at: None,
            route: None,
            failed_delivery: None,
        }
    }

    /// Returns `None` for the test of a workflow, whose author sees the result.
    #[must_use]
    pub fn of_notification(notification: &Notification, cause: MissCause) -> Option<Self> {
        if notification.workflow.as_ref().is_some_and(|origin| origin.name.ends_with(TEST_SUFFIX)) {
            return None;
        }
        let owner = Owner { tenant: notification.tenant.clone(), environment: notification.environment.clone() };
        Some(Self { id: Some(notification.id.to_string()), ..Self::new(owner, &notification.class, cause) })
    }

    /// Like [`Self::of_notification`], for one of its deliveries.
    #[must_use]
    pub fn of_delivery(delivery: &Delivery, notification: &Notification, cause: MissCause) -> Option<Self> {
        let miss = Self::of_notification(notification, cause)?;
        Some(Self { state: Some(delivery.state.name()), sent_at: delivery.first_sent_at(), ..miss })
    }

    /// Like [`Self::of_delivery`], for a failure that is a miss only if nothing else reaches the person.
    #[must_use]
    pub fn of_failure(delivery: &Delivery, notification: &Notification, cause: MissCause) -> Option<Self> {
        Some(Self {
            failed_delivery: Some(Unattributed::new(delivery)),
            ..Self::of_delivery(delivery, notification, cause)?
        })
    }

    /// Whether it concerns real people, and so belongs in the metric and the alert.
    #[must_use]
    pub fn is_live(&self) -> bool {
        self.owner.environment == "live"
    }
}

/// The delay before each repeat of a write that has a miss to report and whose result is unknown.
pub const CONFIRMATION_DELAYS_MS: [u64; 6] = [0, 20, 50, 100, 300, 500];

impl From<Miss> for TelemetryEvent {
    fn from(miss: Miss) -> Self {
        Self::RequiredMissed(Box::new(miss))
    }
}

impl dyn TelemetrySink {
    /// Reports misses. Call it once the write that caused them is confirmed.
    pub fn report_misses(&self, misses: impl IntoIterator<Item = Miss>) {
        misses.into_iter().filter(|miss| miss.count > 0).for_each(|miss| self.report(&miss.into()));
    }

    /// Records an event, but leaves a delivery's failure to the writer of the statistics, which reads its notification.
    /// If too many are waiting for that, the failure counts as a miss.
    pub fn report(&self, event: &TelemetryEvent) {
        if let TelemetryEvent::RequiredMissed(miss) = event
            && let (Some(failed), Some(counter)) = (&miss.failed_delivery, self.outcome_counter())
            && counter.add_unattributed(failed.clone(), Progress { miss: Some(miss.cause), ..Progress::default() })
        {
            return;
        }
        self.record(event);
    }
}

/// What the misses of a group have in common. Names are stored as text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissGroupKey {
    pub tenant: String,
    /// For `test`, this includes the generation, so that a reset clears the report.
    pub environment: String,
    pub class: String,
    pub cause: String,
    pub state: Option<String>,
    /// The prefix of the ids, such as `trg`, so that the misses of triggers are not shown under a broadcast.
    pub id_kind: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissGroup {
    pub key: MissGroupKey,
    pub count: u64,
    pub last_at: UnixMs,
    pub last_id: Option<String>,
}

impl MissGroup {
    pub(super) fn new(miss: &Miss, now: UnixMs) -> Self {
        let key = MissGroupKey {
            tenant: miss.owner.tenant.clone(),
            environment: miss.owner.environment.clone(),
            class: miss.class.clone(),
            cause: miss.cause.to_string(),
            state: miss.state.map(|state| state.to_string()),
            id_kind: miss.id.as_ref().and_then(|id| id.split('_').next()).map(str::to_owned),
        };
        Self { key, count: miss.count, last_at: now, last_id: miss.id.clone() }
    }
}

/// One time bucket's misses, and the counts from which the alert computes their rate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissCounts {
    /// Counted at the time of the miss.
    pub groups: Vec<MissGroup>,
    /// By cause, the misses that are due to people's addresses. A bounce counts at the time of its send, or the late
    /// bounces of a busy hour would be most of a quiet one.
    pub address_misses: Counters,
    /// By class, the messages that were sent or are among `address_misses`.
    ///
    /// A minute's bucket also counts each route's events here, and those that were rejected for their address. A route's
    /// total is added first, so the limit on counters never leaves its misses without their total.
    pub tried: Counters,
}

impl MissCounts {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub fn add_group(&mut self, added: &MissGroup) {
        if let Some(group) = self.groups.iter_mut().find(|group| group.key == added.key) {
            group.count += added.count;
            if added.last_at >= group.last_at {
                group.last_at = added.last_at;
                group.last_id.clone_from(&added.last_id);
            }
        } else if self.groups.len() < MAX_GROUPS {
            self.groups.push(added.clone());
        }
    }

    pub(super) fn add_all(&mut self, other: &Self) {
        other.groups.iter().for_each(|group| self.add_group(group));
        self.address_misses.add_all(&other.address_misses);
        self.tried.add_all(&other.tried);
    }
}
