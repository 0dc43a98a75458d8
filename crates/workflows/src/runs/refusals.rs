//! What becomes of a `send` step whose notification is refused: it is retried, waits for a profile, or ends.

use std::time::Duration;

use belfry_accept::Candidate;
use belfry_accept::channels::{is_missing_provider, unusable_channel_reason};
use belfry_accept::rollout::should_await_rollout;
use belfry_accept::stored_recipients::StoredRecipients;
use belfry_accept::unreadable;
use belfry_core::history_status::RedisLoss;
use belfry_core::loss_gate::LossEpoch;
use belfry_core::records::Result;
use belfry_domain::UnixMs;
use belfry_domain::workflow::{ActionResult, RunError};
use belfry_request::fields::{FieldProblem, ProblemKind};
use belfry_templates::RenderErrorKind;
use futures::future::join_all;

use super::record::ActiveRun;
use super::sends::{PendingSend, Sends};

/// A step whose template keeps timing out is retried for this long, then fails.
pub(super) const SLOW_TEMPLATE_RETRY_PERIOD: Duration = Duration::from_secs(600);
/// A step that needs configuration which this node lacks is retried for this long, then fails.
pub(super) const ROLLOUT_RETRY_PERIOD: Duration = Duration::from_secs(3_600);
/// How long after its trigger a step waits for the recipient's profile, which the trigger may have overtaken. After a
/// loss, the mirror may bring the profile back.
const PROFILE_WAIT: Duration = Duration::from_secs(60);
const MIN_PROFILE_CHECK_DELAY: Duration = Duration::from_secs(1);
const MAX_PROFILE_CHECK_DELAY: Duration = Duration::from_secs(5);

impl PendingSend {
    fn was_triggered_during(&self, losses: &[RedisLoss]) -> bool {
        let triggered_at = self.run.trigger.state.created_at;
        self.run.state().redrives == 0 && losses.iter().any(|loss| (loss.since..=loss.until).contains(&triggered_at))
    }
}

impl Sends {
    /// Removes the sends that pass over a channel only because their recipient may have been lost, and returns them as
    /// refusals. Otherwise they would end in the inbox alone. Those that cannot be checked are dropped, and retried.
    pub(super) async fn remove_sends_with_lost_profiles(
        &self,
        sends: &mut Vec<(PendingSend, Candidate)>,
        recipients: &StoredRecipients,
    ) -> Vec<(PendingSend, Vec<FieldProblem>)> {
        let is_suspect = |(send, candidate): &mut (PendingSend, Candidate)| {
            let leaves_choice_to_class = send.send_step().is_some_and(|(_, step)| step.channels.is_empty());
            (leaves_choice_to_class || candidate.step_lacks_an_address()) && !recipients.contains(send.run.recipient())
        };
        let suspects = Vec::from_iter(sends.extract_if(.., is_suspect));
        let Some(owner) = suspects.first().map(|(send, _)| send.run.trigger.state.owner()) else { return Vec::new() };
        let recipient_ids = Vec::from_iter(suspects.iter().map(|(send, _)| send.run.recipient()));
        let confirmations = self.deliveries.confirm_profiles(&owner, &recipient_ids).await;
        let mut refusals = Vec::new();
        for ((send, candidate), confirmation) in suspects.into_iter().zip(confirmations) {
            match confirmation {
                Ok(losses) if send.was_triggered_during(&losses) => {
                    let problem = FieldProblem::new("/to", "is not stored").with_kind(ProblemKind::MissingAddress);
                    refusals.push((send, vec![problem]));
                }
                Ok(_) => sends.push((send, candidate)),
                Err(error) => self.records.report(error),
            }
        }
        refusals
    }

    /// Returns the runs whose refusal is final, and those that wait for a profile. All have one owner. `read_in` is the
    /// store's epoch from before their recipients and templates were read.
    pub(super) async fn handle_refusals(
        &self,
        refusals: Vec<(PendingSend, Vec<FieldProblem>)>,
        recipients: &StoredRecipients,
        read_in: LossEpoch,
    ) -> Result<Vec<ActiveRun>> {
        let Some(owner) = refusals.first().map(|(send, _)| send.run.trigger.state.owner()) else {
            return Ok(Vec::new());
        };
        // What is missing on a primary that is cut off may exist on its successor.
        let recipient_ids = Vec::from_iter(refusals.iter().map(|(send, _)| send.run.recipient()));
        let confirmations = self.deliveries.confirm_profiles(&owner, &recipient_ids).await;
        let all_problems: Vec<FieldProblem> = refusals.iter().flat_map(|(_, problems)| problems.clone()).collect();
        let are_templates_current = all_problems.iter().all(|problem| unusable_channel_reason(problem).is_some())
            || self.deliveries.wait_until_durable().await.is_ok();
        if self.loader.loss_gate.epoch() != read_in {
            return Ok(Vec::new());
        }
        let is_rolling_out = should_await_rollout(&self.rollout, &all_problems).await;
        let mut handlers = Vec::new();
        for ((send, problems), confirmation) in refusals.into_iter().zip(confirmations) {
            match confirmation {
                Ok(_) if !are_templates_current && !lacks_address(&problems) => {}
                Ok(losses) => handlers.push(self.handle_refusal(send, problems, recipients, is_rolling_out, losses)),
                Err(error) => self.records.report(error),
            }
        }
        join_all(handlers).await.into_iter().filter_map(Result::transpose).collect()
    }

    /// Records why a step has no notification. Returns `None` if the step is to be retried.
    async fn handle_refusal(
        &self,
        mut send: PendingSend,
        problems: Vec<FieldProblem>,
        recipients: &StoredRecipients,
        is_rolling_out: bool,
        losses: Vec<RedisLoss>,
    ) -> Result<Option<ActiveRun>> {
        // A request that is invalid now may have been valid, and accepted, before a crash.
        if self.progress.notification_exists(&send.run.trigger.state.owner(), send.id).await? {
            return Ok(Some(self.record_result(send.run, ActionResult::Accepted)));
        }
        if send.expires_at.is_some_and(|at| at <= self.clock.now()) {
            return Ok(Some(self.record_result(send.run, ActionResult::Expired)));
        }
        // The restore may have lost the recipient, who can be stored again before a redrive.
        if send.is_after_restore
            && refusal_result(&problems) == ActionResult::NoAddress
            && self.recipients.get_recipient(&send.run.trigger.state.owner(), send.run.recipient()).await?.is_none()
        {
            return Ok(Some(self.record_result(send.run, ActionResult::Failed(RunError::Restored))));
        }
        if send.is_within(retry_period(&problems, is_rolling_out), self.clock.now()) {
            return Ok(None);
        }
        if lacks_address(&problems)
            && self.loader.recipients.is_blocked(&send.run.trigger.state.owner(), send.run.recipient()).await?
        {
            return Ok(Some(self.record_result(send.run, ActionResult::Blocked)));
        }
        let lacks_profile = lacks_address(&problems) && !recipients.has_profile(send.run.recipient());
        let may_have_lost_profile = lacks_profile && send.was_triggered_during(&losses);
        if lacks_profile && let Some(check_at) = self.next_profile_check(&send) {
            send.run.retry_at = Some(check_at);
            return Ok(Some(send.run));
        }
        let result =
            if may_have_lost_profile { ActionResult::Failed(RunError::Restored) } else { refusal_result(&problems) };
        Ok(Some(self.record_result(send.run, result)))
    }

    /// Returns when to look for the recipient's profile again, or `None` if the step does not wait for it any longer.
    fn next_profile_check(&self, send: &PendingSend) -> Option<UnixMs> {
        let now = self.clock.now();
        let triggered_at = send.run.trigger.state.created_at;
        let deadline = triggered_at.plus(PROFILE_WAIT);
        let delay = now.since(triggered_at).clamp(MIN_PROFILE_CHECK_DELAY, MAX_PROFILE_CHECK_DELAY);
        (now < deadline).then(|| now.plus(delay).min(deadline))
    }
}

/// Returns how long a refused step is retried; zero if the cause is permanent.
pub(super) fn retry_period(problems: &[FieldProblem], is_rolling_out: bool) -> Duration {
    match refusal_result(problems) {
        _ if unreadable::subject(problems).is_some() => Duration::MAX,
        _ if problems.iter().any(|problem| problem.timed_out) => SLOW_TEMPLATE_RETRY_PERIOD,
        // Like a delivery, a run waits for its class even if no running node has it.
        ActionResult::Failed(error) if is_rolling_out || error == RunError::UnknownClass => ROLLOUT_RETRY_PERIOD,
        ActionResult::NoProvider if is_rolling_out => ROLLOUT_RETRY_PERIOD,
        _ => Duration::ZERO,
    }
}

/// Whether no channel can be used, and an address would change that.
fn lacks_address(problems: &[FieldProblem]) -> bool {
    problems.iter().all(|problem| unusable_channel_reason(problem).is_some())
        && !problems.iter().all(is_missing_provider)
}

fn refusal_result(problems: &[FieldProblem]) -> ActionResult {
    let Some(problem) = problems.iter().find(|problem| unusable_channel_reason(problem).is_none()) else {
        return if problems.iter().any(is_missing_provider) {
            ActionResult::NoProvider
        } else {
            ActionResult::NoAddress
        };
    };
    ActionResult::Failed(match problem.pointer.as_str() {
        "/class" => RunError::UnknownClass,
        _ if problem.render_error == Some(RenderErrorKind::UnknownTemplate) => RunError::UnknownTemplate,
        pointer if problem.timed_out || problem.render_error.is_some() || pointer.starts_with("/data") => {
            RunError::RenderFailed
        }
        _ => RunError::Refused,
    })
}
