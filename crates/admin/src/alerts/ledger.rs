//! The alert ledger: the installation's incidents, and which alert targets have been notified of each. All nodes update
//! this one document by compare-and-swap. This module does no I/O.

use std::collections::BTreeMap;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_core::observe::incidents::{Incident, IncidentKind};
use belfry_domain::UnixMs;
use serde::{Deserialize, Serialize};

use super::AlertPlan;

/// How long a node's claim on a notice lasts. After that, another node may claim and send the notice.
pub const NOTICE_LEASE: Duration = Duration::from_secs(60);
/// Maximum number of notices that a node claims at once.
const MAX_CLAIMED_NOTICES: usize = 16;
/// An incident that has grown by this factor since it fired fires again, so that a trickle does not hide a flood.
const GROWTH_FOR_NEW_ALERT: u64 = 10;
const MAX_RETRY_DELAY: Duration = Duration::from_secs(300);
/// How long after an incident ends its notices are still retried for unreachable targets.
const NOTICE_RETRY_PERIOD: Duration = Duration::from_secs(3_600);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct AlertLedger {
    /// The monitoring nodes, longest-serving first, each with the time of its last check.
    nodes: Vec<(String, UnixMs)>,
    /// The number of incidents is bounded, since a subject is a name from the configuration or one of a few API keys.
    incidents: Vec<TrackedIncident>,
}

impl Document for AlertLedger {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct TrackedIncident {
    /// Stored as text, so that a node can skip a kind that an earlier release had.
    kind: String,
    #[serde(rename = "about")]
    subject: String,
    /// No longer updated once the incident fires, so that a resent notice is the same message.
    summary: String,
    since: UnixMs,
    /// Its [size](Incident::size) when it fired.
    #[serde(default)]
    size: u64,
    #[serde(rename = "seen_at")]
    last_seen_at: UnixMs,
    #[serde(rename = "fires")]
    has_fired: bool,
    #[serde(rename = "over")]
    is_resolved: bool,
    /// The notification progress for each target.
    #[serde(rename = "told")]
    progress_by_target: BTreeMap<String, NoticeProgress>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct NoticeProgress {
    #[serde(rename = "began")]
    firing_sent: bool,
    #[serde(rename = "ended")]
    resolved_sent: bool,
    /// The earliest time at which the notice may be claimed: the end of a node's lease, or of the retry backoff.
    not_before: Option<UnixMs>,
    #[serde(rename = "failures")]
    failure_count: u32,
}

/// One message to one alert target, saying that an incident has started or ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlertNotice {
    pub target: String,
    pub kind: String,
    pub is_critical: bool,
    pub incident_subject: String,
    pub summary: String,
    pub since: UnixMs,
    /// For a resolved incident, when it was last seen.
    pub resolved_at: Option<UnixMs>,
}

/// The result of one check by one node.
#[derive(Clone, Copy)]
pub struct Observation<'a> {
    pub now: UnixMs,
    pub incidents: &'a [Incident],
    /// How long the node has had uninterrupted access to the ledger. An incident cannot be recorded while the ledger is
    /// unreachable, so time without access does not count as evidence that an incident has ended.
    pub observed_for: Duration,
}

impl TrackedIncident {
    fn kind(&self) -> Option<IncidentKind> {
        IncidentKind::ALL.into_iter().find(|kind| kind.name() == self.kind)
    }

    fn is_open_for(&self, kind: IncidentKind, subject: &str) -> bool {
        !self.is_resolved && self.kind == kind.name() && self.subject == subject
    }

    /// Returns which notice the target has yet to be sent: `Some(false)` for the notice that the incident has started,
    /// `Some(true)` for the notice that it has ended, or `None` if neither is pending.
    fn pending_notice(&self, target: &str, plan: &AlertPlan) -> Option<bool> {
        let kind = self.kind().filter(|kind| self.has_fired && plan.should_notify(target, *kind))?;
        match self.progress_by_target.get(target).filter(|progress| progress.firing_sent) {
            None => Some(false),
            Some(progress) => (self.is_resolved && !progress.resolved_sent && !kind.is_event()).then_some(true),
        }
    }
}

impl AlertLedger {
    /// Records that `node` is alive and drops nodes that have been silent for too long. Returns how many nodes rank
    /// ahead of `node`.
    pub fn register_node(&mut self, node: &str, now: UnixMs, max_silence: Duration) -> u32 {
        self.nodes.retain(|(name, last_check)| name == node || now.since(*last_check) < max_silence);
        let rank = self.nodes.iter().position(|(name, _)| name == node).unwrap_or(self.nodes.len());
        match self.nodes.get_mut(rank) {
            Some((_, last_check)) => *last_check = now,
            None => self.nodes.push((node.to_owned(), now)),
        }
        u32::try_from(rank).unwrap_or(u32::MAX)
    }

    pub fn remove_node(&mut self, node: &str) {
        self.nodes.retain(|(name, _)| name != node);
    }

    /// Opens, fires and ends incidents.
    pub fn observe(
        &mut self,
        Observation { now, incidents: observed_incidents, observed_for }: Observation<'_>,
        plan: &AlertPlan,
    ) {
        let unseen_for = |tracked: &TrackedIncident| now.since(tracked.last_seen_at).min(observed_for);
        // Forget incidents that disappeared before firing: a problem must last without interruption to fire.
        self.incidents
            .retain(|tracked| tracked.has_fired || now.since(tracked.last_seen_at) <= plan.max_check_interval());
        for incident in observed_incidents.iter().filter(|candidate| !plan.muted_kinds.contains(&candidate.kind)) {
            self.record_incident(incident, now, plan);
        }
        for tracked in &mut self.incidents {
            tracked.is_resolved |=
                tracked.has_fired && unseen_for(tracked) > plan.fire_after.max(plan.max_check_interval());
        }
        self.incidents.retain(|tracked| {
            let has_pending_notice = tracked.kind().is_none()
                || plan.targets.keys().any(|target| tracked.pending_notice(target, plan).is_some());
            !tracked.is_resolved
                || has_pending_notice && unseen_for(tracked) < NOTICE_RETRY_PERIOD.saturating_add(plan.fire_after)
        });
    }

    fn record_incident(&mut self, observed: &Incident, now: UnixMs, plan: &AlertPlan) {
        let Incident { kind, subject, summary, is_urgent, size } = observed;
        let mut index = self.incidents.iter().position(|incident| incident.is_open_for(*kind, subject));
        let outgrown = index.take_if(|index| {
            let incident = &self.incidents[*index];
            incident.has_fired && incident.since < now && *size >= GROWTH_FOR_NEW_ALERT * incident.size.max(1)
        });
        if let Some(index) = outgrown {
            self.incidents[index].is_resolved = true;
        }
        // A stuck lane is not reported separately if its provider already has an open-circuit incident.
        let caused_by_open_circuit = *kind == IncidentKind::LaneStuck
            && self.incidents.iter().any(|incident| incident.is_open_for(IncidentKind::CircuitOpen, subject));
        if index.is_none() {
            if caused_by_open_circuit {
                return;
            }
            self.incidents.push(TrackedIncident {
                kind: kind.name().to_owned(),
                subject: subject.clone(),
                summary: String::new(),
                since: now,
                size: 0,
                last_seen_at: now,
                has_fired: false,
                is_resolved: false,
                progress_by_target: BTreeMap::new(),
            });
        }
        let index = index.unwrap_or(self.incidents.len() - 1);
        let incident = &mut self.incidents[index];
        incident.last_seen_at = incident.last_seen_at.max(now);
        if !incident.has_fired {
            incident.summary = match outgrown {
                Some(_) => format!("The problem has grown to {size} messages in 15 minutes. {summary}"),
                None => summary.clone(),
            };
            incident.size = *size;
            incident.has_fired = !caused_by_open_circuit
                && (kind.is_event() || *is_urgent || now.since(incident.since) >= plan.fire_after);
        }
    }

    /// Claims the notices that are due and that no node is sending. They belong to this node for [`NOTICE_LEASE`].
    pub fn claim_notices(&mut self, now: UnixMs, plan: &AlertPlan) -> Vec<AlertNotice> {
        let mut claimed_notices = Vec::new();
        for incident in &mut self.incidents {
            for target in plan.targets.keys() {
                let Some(is_resolved) =
                    incident.pending_notice(target, plan).filter(|_| claimed_notices.len() < MAX_CLAIMED_NOTICES)
                else {
                    continue;
                };
                let progress = incident.progress_by_target.entry(target.clone()).or_default();
                if progress.not_before.is_some_and(|at| now < at) {
                    continue;
                }
                progress.not_before = Some(now.plus(NOTICE_LEASE));
                claimed_notices.push(AlertNotice {
                    target: target.clone(),
                    kind: incident.kind.clone(),
                    is_critical: incident.kind().is_some_and(IncidentKind::is_critical),
                    incident_subject: incident.subject.clone(),
                    summary: incident.summary.clone(),
                    since: incident.since,
                    resolved_at: is_resolved.then_some(incident.last_seen_at),
                });
            }
        }
        claimed_notices
    }

    /// Records whether a notice arrived. Failures are retried with exponential backoff.
    pub fn settle(&mut self, notice: &AlertNotice, has_arrived: bool, now: UnixMs, plan: &AlertPlan) {
        let is_notice_incident = |incident: &&mut TrackedIncident| {
            incident.kind == notice.kind
                && incident.subject == notice.incident_subject
                && incident.since == notice.since
        };
        let Some(progress) = self
            .incidents
            .iter_mut()
            .find(is_notice_incident)
            .and_then(|incident| incident.progress_by_target.get_mut(&notice.target))
        else {
            return;
        };
        if has_arrived {
            *progress = NoticeProgress {
                firing_sent: true,
                resolved_sent: progress.resolved_sent || notice.resolved_at.is_some(),
                ..NoticeProgress::default()
            };
        } else {
            progress.not_before =
                Some(now.plus((plan.check_interval * (1 << progress.failure_count.min(12))).min(MAX_RETRY_DELAY)));
            progress.failure_count = progress.failure_count.saturating_add(1);
        }
    }
}
