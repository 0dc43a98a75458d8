//! Replaces the notifications that runs have recorded and the live store has lost; see [`crate::recovery`].

use std::time::Duration;

use belfry_accept::Candidate;
use belfry_accept::content_check::MAX_CONCURRENT_RENDERS;
use belfry_accept::replacement::LostOriginal;
use belfry_accept::response::AcceptOutcome;
use belfry_accept::rollout::should_await_rollout;
use belfry_core::observe::{TelemetryEvent, WorkflowEvent};
use belfry_core::ports::StoreError;
use belfry_core::records::Result;
use belfry_domain::delivery::StateName;
use belfry_domain::notification::Tombstone;
use belfry_domain::workflow::StepKind;
use belfry_domain::{Key, UnixMs};
use belfry_request::caller::Caller;
use futures::{StreamExt as _, stream};
use jiff::tz::Offset;

use super::erasure::NO_FINGERPRINT;
use super::preparation::SendPreparer;
use super::record::Run;
use super::refusals::retry_period;
use super::sends::PendingSend;
use crate::recovery::verdict::Hold;
use crate::recovery::{Pass, Recovery};
use crate::step_data::load_step_data;
use crate::triggers::record::Program;

const EARLIEST_ZONE: Offset = Offset::constant(14);

impl PendingSend {
    /// Returns the deduplication window that the step's class had when the trigger was accepted.
    fn original_window(&self) -> Duration {
        let trigger = &self.run.trigger.state;
        let seconds = self.send_step().and_then(|(_, step)| trigger.shorter_windows.get(&step.class));
        seconds.copied().map_or(trigger.window, Duration::from_secs)
    }

    fn earliest_local_send_at(&self) -> Option<UnixMs> {
        let Program::Notification(notification) = &self.run.trigger.content.program else { return None };
        let send_at: serde_json::Value = serde_json::from_str(notification.members.get("send_at")?).ok()?;
        let local_time = send_at["local"].as_str()?.parse().ok()?;
        Some(UnixMs(EARLIEST_ZONE.to_timestamp(local_time).ok()?.as_millisecond()))
    }
}

impl Recovery {
    /// Checks the steps that these runs took from `since` on, and returns the runs to check again. A damaged run is
    /// reported and skipped.
    pub(crate) async fn replace_lost_sends(&self, runs: &[Key], since: UnixMs, pass: Pass) -> Result<Vec<Key>> {
        let checks: Vec<_> = runs.iter().map(|key| self.check_sends_of_run(*key, since, pass)).collect();
        let mut results = stream::iter(checks).buffered(MAX_CONCURRENT_RENDERS).enumerate();
        let mut postponed_runs = Vec::new();
        while let Some((index, result)) = results.next().await {
            match result {
                Ok(true) => {}
                Ok(false) => postponed_runs.push(runs[index]),
                Err(error @ StoreError::Unavailable(_)) => return Err(error),
                Err(error) => {
                    postponed_runs.extend(error.is_missing_key().then_some(runs[index]));
                    self.records.report(error);
                }
            }
        }
        Ok(postponed_runs)
    }

    /// Returns `false` if a replacement has to be retried.
    async fn check_sends_of_run(&self, key: Key, since: UnixMs, pass: Pass) -> Result<bool> {
        let records = self.records.get_all::<Run>(vec![key]).await?;
        let Some(mut run) = self.run_records.attach_triggers(records).await?.pop() else { return Ok(true) };
        let recent_sends: Vec<_> = run.record.value.accepted_sends().filter(|(_, at)| *at >= since).collect();
        let workflow = run.trigger.workflow.clone();
        let mut is_done = true;
        for (step, accepted_at) in recent_sends {
            let Some(definition) = workflow.step(step) else { continue };
            if !matches!(definition.kind, StepKind::Send(_)) {
                continue;
            }
            let id = run.id().notification_id(&definition.name);
            if self.live_store.detector.is_lost(id).await? {
                load_step_data(&self.records, &mut run).await?;
                if run.reason_to_cancel_messages().is_some() {
                    break;
                }
                let pending = PendingSend {
                    run: run.clone(),
                    step,
                    id,
                    collapse: None,
                    expires_at: None,
                    class_deadline: None,
                    is_after_restore: false,
                };
                is_done &= self.replace_send(pending, accepted_at, pass).await?;
            }
        }
        Ok(is_done)
    }

    /// Returns `None` if the notification cannot be built. Like the first send, it never goes without its collapse key
    /// or its expiry.
    async fn prepare_replacement(&self, caller: &Caller, send: &mut PendingSend) -> Result<Option<Candidate>> {
        if send.send_step().is_some_and(|(_, step)| step.expires_at.is_some()) {
            self.conditions.load_profile(&mut send.run).await?;
        }
        let Some((_, step)) = send.send_step() else { return Ok(None) };
        let zone_name = send.run.profile.as_ref().and_then(|profile| profile.time_zone.as_deref());
        let zone = send.run.trigger.workflow.zone_for(zone_name);
        let rendered = self.conditions.evaluate_for_run(&send.run, |evaluator| {
            (step.render_collapse(evaluator), step.render_expiry(&zone, evaluator))
        });
        let (Ok(mut collapse), Ok(expires_at)) = rendered.await? else { return Ok(None) };
        Box::pin(self.conditions.use_highest_version(&send.run, step, &mut collapse)).await?;
        send.collapse = collapse;
        send.expires_at = expires_at;
        let (recipients, templates) = self.sends.load_send_inputs(caller, std::slice::from_ref(send)).await?;
        Ok(SendPreparer {
            intake: &*self.intake,
            rollout: &self.rollout,
            clock: &*self.clock,
            policy: (self.policy)(),
            caller,
            recipients,
            templates,
            stand_in_results: None,
        }
        .prepare(send)
        .await)
    }

    async fn replace_send(&self, mut send: PendingSend, accepted_at: UnixMs, pass: Pass) -> Result<bool> {
        let policy = (self.policy)();
        let class = send.send_step().and_then(|(_, step)| policy.classes.get(&step.class));
        let window = class.map_or(Duration::MAX, |class| class.dedup_window).min(send.original_window());
        // An older notification may simply have expired. Half the window allows for clock skew.
        if self.clock.now().since(accepted_at) >= window / 2 {
            return Ok(true);
        }
        let _memory = self.attachments.reserve_attachment_memory(std::slice::from_ref(&send.run)).await;
        let caller = send.run.trigger.caller();
        let candidate = match self.prepare_replacement(&caller, &mut send).await {
            Err(error) if pass == Pass::Final && error.is_missing_key() => None,
            candidate => candidate?,
        };
        let problems = candidate.as_ref().map(|candidate| candidate.problems().to_vec()).unwrap_or_default();
        if pass != Pass::Final
            && !retry_period(&problems, should_await_rollout(&self.rollout, &problems).await).is_zero()
        {
            return Ok(false);
        }
        let hold = Hold::read(&*self.holds, &self.records).await?;
        let restored_at = hold.map(|hold| hold.placed_at);
        let original = LostOriginal { accepted_at, earliest_send_at: send.earliest_local_send_at(), restored_at };
        let replacement = class.and(candidate).map(|candidate| candidate.replacing_lost(&policy, original));
        // The hold would not cover it, so it is replaced after the release.
        if let Some(hold) = hold.filter(|hold| hold.stops_all_older_work)
            && replacement.as_ref().is_some_and(|replacement| replacement.is_due_after(hold.placed_at))
        {
            return Ok(false);
        }
        let outcome = match self.intake.accept(&caller, Vec::from_iter(replacement)).await?.pop() {
            Some(AcceptOutcome::Created(_)) if class.is_some_and(|class| class.is_at_most_once()) => "unknown",
            Some(AcceptOutcome::Created(_)) => "accepted_again",
            Some(AcceptOutcome::Refused(_)) | None if pass != Pass::First => {
                let tombstone = Tombstone {
                    id: send.id,
                    fingerprint: NO_FINGERPRINT.to_owned(),
                    state: StateName::Unknown,
                    dedup_until: accepted_at.plus(window),
                };
                self.live_store.retention.insert_tombstones_if_absent(vec![tombstone]).await?;
                "unrecoverable"
            }
            _ => return Ok(true),
        };
        let event = WorkflowEvent::SendLost { run: send.run.id(), notification: send.id, outcome };
        self.telemetry.record(&TelemetryEvent::Workflow(event));
        Ok(true)
    }
}
