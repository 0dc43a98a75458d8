//! This node's view of the pauses: read every second while there are any, and immediately after a change through this
//! node's own API. A fully paused lane is not claimed from, so its waiting deliveries cost nothing. Other paused
//! deliveries are deferred after their claim, with a final check right before the call.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::observe::{PauseEvent, TelemetryEvent};
use belfry_core::pause_cache::PauseSnapshot;
use belfry_core::policy::{OUTBOX_PROVIDER, Policy};
use belfry_core::ports::due::Work;
use belfry_core::timeout::with_store_timeout;
use belfry_core::worker::WorkerContext;
use belfry_domain::delivery::DeferReason;
use belfry_domain::pause::{self, Pause};
use belfry_domain::subject::CallSubject;
use belfry_domain::{ChannelKind, DeliveryEvent, Lane, UnixMs};

use crate::EngineState;
use crate::settle::SharedState;

/// How often the pause list is read.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// A read that takes longer is abandoned: the store is hanging, and the last list read stays in effect.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) async fn run(engine: SharedState, context: WorkerContext) {
    let mut pause_changes = engine.deps.pauses.subscribe();
    pause_changes.mark_changed();
    let (mut reported_count, mut is_store_unavailable) = (None, false);
    let mut wake = context.wake_on(Work::Pauses);
    loop {
        let was_unavailable = std::mem::replace(&mut is_store_unavailable, !refresh(&engine).await);
        if was_unavailable && !is_store_unavailable {
            // Report recovery here, because nothing else calls the store while everything is paused.
            engine.deps.telemetry.record(&TelemetryEvent::StoreRecovered);
        }
        let next_refresh = engine.deps.clock.monotonic() + REFRESH_INTERVAL;
        loop {
            // The probe finds stored pauses, but not that one which this node knows has been lifted.
            if is_store_unavailable || reported_count != Some(0) {
                wake.poll_again();
            }
            tokio::select! {
                biased;
                changed = pause_changes.changed() => {
                    // The pause cache outlives the engine.
                    if changed.is_err() {
                        return;
                    }
                }
                () = wake.sleep_until(next_refresh) => break,
            }
            let snapshot = pause_changes.borrow_and_update().1.clone();
            if let Some(snapshot) = snapshot {
                report_pause_count(&engine, &snapshot, &mut reported_count);
                engine.wake_claimer.notify_one();
            }
        }
    }
}

/// Reloads the pauses and deletes expired ones. Returns whether the store answered.
async fn refresh(engine: &SharedState) -> bool {
    let (pauses, clock) = (&engine.deps.pauses, &engine.deps.clock);
    let reload = async {
        pauses.refresh().await?;
        let now = clock.now();
        let any_expired =
            pauses.snapshot().is_some_and(|snapshot| snapshot.rules().iter().any(|pause| pause.is_expired(now)));
        if any_expired {
            for expired_pause in pauses.store().remove_expired_pauses(now).await? {
                engine
                    .deps
                    .telemetry
                    .record(&TelemetryEvent::Pause { pause: expired_pause.into(), event: PauseEvent::Expired });
            }
            pauses.refresh().await?;
        }
        Ok(())
    };
    let result = with_store_timeout(clock.as_ref(), REFRESH_TIMEOUT, reload).await;
    let succeeded = result.is_ok();
    if let Err(error) = result {
        engine.deps.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "pauses", error });
    }
    succeeded
}

/// Reports the number of active pauses if it has changed.
fn report_pause_count(engine: &EngineState, snapshot: &PauseSnapshot, reported_count: &mut Option<usize>) {
    let count = snapshot.rules().len();
    if reported_count.replace(count) != Some(count) {
        engine.deps.telemetry.record(&TelemetryEvent::ActivePauses { count });
    }
}

/// Whether the whole lane is paused, meaning every class of its priority on every channel that its
/// provider serves. A delivery accepted under an earlier configuration may have another class or channel; it waits with
/// the rest until the pause ends. The lane of a provider that no channel is routed to may contain any channel.
#[must_use]
pub fn is_lane_paused(policy: &Policy, pauses: &[Pause], lane: &Lane, now: UnixMs) -> bool {
    // Only pauses for all tenants count, because tenants share lanes.
    if !pauses.iter().any(|pause| pause.tenant.is_none() && !pause.is_expired(now)) {
        return false;
    }
    let is_served_by_provider =
        |channel: &ChannelKind| policy.channel_providers(*channel).any(|route| route.provider == lane.provider);
    let served_channels: Vec<ChannelKind> = ChannelKind::ALL.iter().copied().filter(is_served_by_provider).collect();
    // The outbox receives messages of every channel from environments that may not send.
    let channels = if served_channels.is_empty() || lane.provider == OUTBOX_PROVIDER {
        ChannelKind::ALL
    } else {
        &served_channels
    };
    let mut classes = policy.classes.values().filter(|class| class.priority == lane.priority).peekable();
    let is_class_paused = |class: &str| {
        let is_exempt = policy.admission_rules(class).pause_exempt;
        channels.iter().all(|channel| {
            let subject = CallSubject::generic(class, *channel, &lane.provider);
            pauses.iter().any(|pause| pause.tenant.is_none() && pause.applies_to(&subject, is_exempt, now))
        })
    };
    if classes.peek().is_none() { is_class_paused("") } else { classes.all(|class| is_class_paused(&class.name)) }
}

/// Returns the time until the next pause ends.
pub(super) fn time_until_next_end(pauses: &[Pause], now: UnixMs) -> Option<Duration> {
    pauses.iter().filter(|pause| !pause.is_expired(now)).filter_map(|pause| pause.until).min().map(|end| end.since(now))
}

impl EngineState {
    /// Returns the current pauses. Nothing is claimed before they are first loaded.
    pub(super) fn current_pauses(&self) -> Arc<PauseSnapshot> {
        self.deps.pauses.snapshot().unwrap_or_default()
    }

    /// Checks pauses again right before the call, since one may have been set while the message was rendered and
    /// recorded.
    pub(super) fn check_pause(&self, subject: &CallSubject<'_>) -> Result<(), DeliveryEvent> {
        let snapshot = self.current_pauses();
        if snapshot.rules().is_empty() {
            return Ok(());
        }
        let is_exempt = self.policy().admission_rules(subject.class).pause_exempt;
        let until = pause::paused_until(snapshot.rules(), subject, is_exempt, self.deps.clock.now());
        until.map_or(Ok(()), |until| Err(DeliveryEvent::Deferred { until, reason: DeferReason::Paused }))
    }
}

#[cfg(test)]
mod tests {

    use belfry_core::policy::Route;
    use belfry_domain::admission::AdmissionRules;
    use belfry_domain::class::RetryPolicy;
    use belfry_domain::pause::PauseTarget;
    use belfry_domain::{Class, Priority, SendOrder};

    use super::*;

    const NOW: UnixMs = UnixMs(1_000_000);

    fn class(name: &str, priority: Priority) -> (String, Class) {
        let duration = Duration::from_secs(60);
        let class = Class {
            name: name.into(),
            send_order: SendOrder::SendThenRecord,
            priority,
            expiry: duration,
            retry: RetryPolicy { base_delay: duration, max_delay: duration, max_attempts: 1 },
            resend_limit: 0,
            lease: duration,
            dedup_window: duration,
            receipt_window: duration,
            content_retention: duration,
            channels: Vec::new(),
            required: false,
            budget_exempt: false,
        };
        (name.to_owned(), class)
    }

    /// `code` is pause-exempt and high priority, `receipt` is the only normal class, and `digest` and `marketing` are
    /// low.
    fn policy() -> Policy {
        let exempt_rules = AdmissionRules { pause_exempt: true, ..AdmissionRules::default() };
        Policy {
            classes: [
                class("code", Priority::High),
                class("receipt", Priority::Normal),
                class("digest", Priority::Low),
                class("marketing", Priority::Low),
            ]
            .into(),
            rules: [("code".to_owned(), exempt_rules)].into(),
            routes: [(ChannelKind::Email, "main"), (ChannelKind::Sms, "both"), (ChannelKind::Chat, "both")]
                .map(|(channel, provider)| (channel, vec![Route::unrestricted(provider)]))
                .into(),
            ..Policy::default()
        }
    }

    fn pause(target: PauseTarget) -> Pause {
        Pause { target, tenant: None, since: NOW, until: None, forced: false }
    }

    fn paused_lanes(pauses: &[Pause]) -> Vec<String> {
        let policy = policy();
        let lanes = ["main", "both", "unrouted", OUTBOX_PROVIDER].into_iter().flat_map(super::super::provider_lanes);
        lanes.filter(|lane| is_lane_paused(&policy, pauses, lane, NOW)).map(|lane| lane.to_string()).collect()
    }

    const LANES_BELOW_HIGH: [&str; 8] = [
        "main/normal",
        "main/low",
        "both/normal",
        "both/low",
        "unrouted/normal",
        "unrouted/low",
        "outbox/normal",
        "outbox/low",
    ];

    #[test]
    fn a_lane_is_paused_when_everything_it_can_contain_is_paused() {
        let channel_pause = |kind| pause(PauseTarget::Channel(kind));
        let class_pause = |name: &str| pause(PauseTarget::Class(name.into()));
        let forced = |pause: Pause| Pause { forced: true, ..pause };
        let no_lanes: &[&str] = &[];
        assert_eq!(paused_lanes(&[]), no_lanes);
        assert_eq!(paused_lanes(&[pause(PauseTarget::All)]), LANES_BELOW_HIGH);
        assert_eq!(paused_lanes(&[forced(pause(PauseTarget::All))]).len(), 12);
        assert_eq!(paused_lanes(&[pause(PauseTarget::Provider("main".into()))]), ["main/normal", "main/low"]);
        assert_eq!(
            paused_lanes(&[forced(pause(PauseTarget::Provider("main".into())))]),
            ["main/high", "main/normal", "main/low"]
        );
        assert_eq!(paused_lanes(&[channel_pause(ChannelKind::Email)]), ["main/normal", "main/low"]);
        // The provider's other channel is not paused.
        assert_eq!(paused_lanes(&[channel_pause(ChannelKind::Sms)]), no_lanes);
        assert_eq!(
            paused_lanes(&[channel_pause(ChannelKind::Sms), channel_pause(ChannelKind::Chat)]),
            ["both/normal", "both/low"]
        );
        // Other classes of the same priority are not paused.
        assert_eq!(paused_lanes(&[class_pause("marketing")]), no_lanes);
        assert_eq!(
            paused_lanes(&[class_pause("marketing"), class_pause("digest")]),
            ["main/low", "both/low", "unrouted/low", "outbox/low"]
        );
        assert_eq!(paused_lanes(&[class_pause("code")]), no_lanes);
        assert_eq!(paused_lanes(&[forced(class_pause("code"))]).len(), 4);
        // The forced email pause covers the three `main` lanes, and the class pause adds no other lane.
        assert_eq!(paused_lanes(&[class_pause("marketing"), forced(channel_pause(ChannelKind::Email))]).len(), 3);
        assert_eq!(
            paused_lanes(&[pause(PauseTarget::Template("welcome".into())), pause(PauseTarget::Group("x".into()))]),
            no_lanes
        );
    }

    #[test]
    fn a_tenant_pause_or_an_expired_pause_blocks_no_lane() {
        let tenant_pause = Pause { tenant: Some("acme".into()), forced: true, ..pause(PauseTarget::All) };
        let expired_pause = Pause { until: Some(NOW), ..pause(PauseTarget::All) };
        assert_eq!(paused_lanes(&[tenant_pause.clone(), expired_pause.clone()]), Vec::<String>::new());
        let active_pause = Pause { until: Some(NOW.plus(Duration::from_millis(7))), ..pause(PauseTarget::All) };
        assert_eq!(paused_lanes(&[tenant_pause.clone(), active_pause.clone()]), LANES_BELOW_HIGH);
        assert_eq!(time_until_next_end(&[tenant_pause, expired_pause.clone()], NOW), None);
        assert_eq!(time_until_next_end(&[expired_pause, active_pause], NOW), Some(Duration::from_millis(7)));
    }
}
