//! Prepares the notification of a `send` step. A channel that cannot be used is left out, and the notification records
//! why.

use std::sync::Arc;

use belfry_accept::brands::LoadedBrands;
use belfry_accept::channels::unusable_channel_reason;
use belfry_accept::rollout::should_await_rollout;
use belfry_accept::stored_recipients::{RequestContext, StoredRecipients};
use belfry_accept::templates::LoadedTemplates;
use belfry_accept::{Candidate, DerivedIntent, Intake, StepIntent};
use belfry_core::policy::Policy;
use belfry_core::ports::StoreError;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::rollout::RolloutHandle;
use belfry_core::records::Result;
use belfry_domain::UnixMs;
use belfry_domain::notification::{ChannelSkipReason, SkippedChannels, WorkflowOrigin};
use belfry_domain::workflow::{RunEnd, RunError, SendStep};
use belfry_request::caller::Caller;
use belfry_request::fields::FieldProblem;
use belfry_templates::RenderErrorKind;
use serde_json::json;

use super::record::ActiveRun;
use super::refusals::{ROLLOUT_RETRY_PERIOD, SLOW_TEMPLATE_RETRY_PERIOD};
use super::sends::{PendingSend, Sends, StepRequest, items_json, parse_step_request};
use crate::expected_results::ExpectedResults;
use crate::triggers::labels::Labels;
use crate::triggers::people::actors_of;

pub(super) struct SendPreparer<'a> {
    pub intake: &'a dyn Intake,
    pub rollout: &'a RolloutHandle,
    pub clock: &'a dyn Clock,
    pub policy: Arc<Policy>,
    pub caller: &'a Caller,
    pub recipients: StoredRecipients,
    pub templates: LoadedTemplates,
    /// Replaces the run's own results, as JSON text.
    pub stand_in_results: Option<String>,
}

impl SendPreparer<'_> {
    /// Builds and validates the step's notification. Returns `None` if the step is not a `send` step.
    pub async fn prepare(&self, pending: &mut PendingSend) -> Option<Candidate> {
        let is_sensitive = self.policy.is_sensitive(&pending.send_step()?.1.class);
        let run = &mut pending.run;
        let mut recipients = None;
        if is_sensitive {
            let triggered_at = run.sources().iter().map(|trigger| trigger.state.created_at).min()?;
            let (earlier, has_later_address) = self.recipients.as_of(run.recipient(), triggered_at);
            run.step_denied_later_address = has_later_address.then_some(pending.step);
            recipients = Some(earlier);
        }
        if let Some(patch) = run.guest() {
            recipients = Some(recipients.as_ref().unwrap_or(&self.recipients).with_guest(run.recipient(), patch));
        }
        self.prepare_for(pending, recipients.as_ref().unwrap_or(&self.recipients)).await
    }

    async fn prepare_for(&self, pending: &PendingSend, recipients: &StoredRecipients) -> Option<Candidate> {
        let (_, send) = pending.send_step()?;
        let candidate = self.prepare_on(pending, recipients, &send.channels, &SkippedChannels::new()).await?;
        if send.channels.len() < 2
            || !candidate.problems().iter().any(|problem| skip_reason(problem).is_some())
            || self.should_await_rollout(pending, candidate.problems()).await
        {
            return Some(candidate);
        }
        // A problem does not name its channel, so try each channel alone.
        let mut skipped = SkippedChannels::new();
        let mut usable_channels = Vec::new();
        for channel in &send.channels {
            let alone = self.prepare_on(pending, recipients, std::slice::from_ref(channel), &skipped).await?;
            match alone.problems().first().map(skip_reason) {
                None => usable_channels.push(channel.clone()),
                Some(Some(reason)) => skipped.extend([(channel.clone(), reason)]),
                Some(None) => return Some(alone),
            }
        }
        if usable_channels.is_empty() {
            return Some(candidate);
        }
        self.prepare_on(pending, recipients, &usable_channels, &skipped).await
    }

    /// Whether another node may soon be able to send on every channel. None could send a message that is too large.
    async fn should_await_rollout(&self, pending: &PendingSend, problems: &[FieldProblem]) -> bool {
        problems.iter().all(|problem| skip_reason(problem) != Some(ChannelSkipReason::TooLarge))
            && pending.is_within(ROLLOUT_RETRY_PERIOD, self.clock.now())
            && should_await_rollout(self.rollout, problems).await
    }

    /// Prepares the notification for those of `channels` on which the recipient has an address.
    async fn prepare_on(
        &self,
        pending: &PendingSend,
        recipients: &StoredRecipients,
        channels: &[String],
        skipped: &SkippedChannels,
    ) -> Option<Candidate> {
        let run = &pending.run;
        let content = &run.trigger.content;
        let (step_name, send) = pending.send_step()?;
        let request = StepRequest {
            content,
            labels: &Labels::shared_by(run.sources().iter().map(|trigger| &trigger.content.labels)),
            send: &SendStep { channels: channels.to_vec(), ..send.clone() },
            to: match &send.app {
                Some(app) => json!({ "recipient": run.recipient(), "app": app }).to_string(),
                None => json!({ "recipient": run.recipient() }).to_string(),
            },
            items: send.follows_batch.then(|| (items_json(run.sources()), run.sources().len())),
            collapse: pending.collapse.as_ref(),
            expires_at: pending.expires_at,
        };
        let brands: LoadedBrands = content.brand.clone().into_iter().collect();
        let context = RequestContext { caller: self.caller, recipients, brands: &brands, templates: &self.templates };
        let results = self.stand_in_results.clone().or_else(|| run.results_json());
        let actors = &actors_of(run.sources().iter().map(|trigger| &trigger.content)).with_steps(results);
        let waiter = run.trigger.workflow.waiter(run.id(), pending.step);
        let traceparent = content.traceparent.as_deref();
        let keeps_rules_v5 = run.sources().iter().any(|trigger| !trigger.content.has_rules_v6);
        let prepare = |json: String, mut skipped_channels: SkippedChannels| async move {
            skipped_channels.extend(skipped.clone());
            let name = run.trigger.state.workflow.clone();
            let sources = Some(run.message_sources());
            let origin = WorkflowOrigin { name, run: run.id(), step: step_name.to_owned(), skipped_channels, sources };
            let step = StepIntent { id: pending.id, origin, waiter, actors, traceparent, keeps_rules_v5 };
            self.intake.prepare_derived(DerivedIntent::Step(step), context, &parse_step_request(&json)).await
        };
        Some(request.validate_with(prepare, Candidate::problems).await)
    }
}

impl Sends {
    /// Returns the problems of the message that `run` would send at `step`. Nothing is sent.
    async fn probe_send(
        &self,
        run: ActiveRun,
        step: u8,
        stand_in_results: Option<String>,
    ) -> Result<Vec<FieldProblem>> {
        let _memory = self.attachments.reserve_attachment_memory(std::slice::from_ref(&run)).await;
        let caller = run.trigger.caller();
        // The notification is never accepted, so any id will do.
        let id = run.id().notification_id("");
        let pending = PendingSend {
            id,
            run,
            step,
            collapse: None,
            expires_at: None,
            class_deadline: None,
            is_after_restore: false,
        };
        let Some((_, send)) = pending.send_step() else { return Ok(Vec::new()) };
        let (recipients, templates) = self.load_send_inputs(&caller, std::slice::from_ref(&pending)).await?;
        let preparer = SendPreparer {
            intake: &*self.intake,
            rollout: &self.rollout,
            clock: &*self.clock,
            policy: (self.progress.policy)(),
            caller: &caller,
            recipients,
            templates,
            stand_in_results,
        };
        let candidate =
            preparer.prepare_on(&pending, &preparer.recipients, &send.channels, &SkippedChannels::new()).await;
        Ok(candidate.map(|candidate| candidate.problems().to_vec()).unwrap_or_default())
    }

    /// Renders the failed step again, because a run stores only its error's code. Returns `None` if it renders now.
    pub(super) async fn describe_render_failure(&self, run: ActiveRun) -> Result<Option<String>> {
        let step = run.state().unfinished_step();
        let was_refused = run.state().end() == Some(RunEnd::Failed(RunError::Refused));
        let problems = self.probe_send(run, step, None).await?;
        Ok(problems.into_iter().find(|problem| unusable_channel_reason(problem).is_none()).map(|problem| {
            if was_refused { format!("{} {}", problem.pointer, problem.detail) } else { problem.detail }
        }))
    }

    /// Whether the message that `run` would send at `step` exceeds a limit of one of its channels or providers.
    pub(crate) async fn is_message_too_large(&self, run: ActiveRun, step: u8, due_at: UnixMs) -> Result<bool> {
        let results = ExpectedResults::for_send(&run.trigger.workflow, step).to_json();
        let problems = self.probe_send(run, step, results).await?;
        if problems.iter().any(FieldProblem::is_retryable)
            && self.clock.now().since(due_at) < SLOW_TEMPLATE_RETRY_PERIOD
        {
            return Err(StoreError::Unavailable("a batch's message was not rendered in time".into()));
        }
        let mut reasons = problems.iter().filter_map(skip_reason);
        Ok(reasons.any(|reason| matches!(reason, ChannelSkipReason::TooLarge | ChannelSkipReason::Unsupported)))
    }
}

/// Returns `None` if the problem concerns the whole notification, or if a retry may succeed.
fn skip_reason(problem: &FieldProblem) -> Option<ChannelSkipReason> {
    match problem.render_error {
        _ if problem.is_retryable() => None,
        Some(RenderErrorKind::UnknownTemplate | RenderErrorKind::UnknownVersion) => None,
        Some(RenderErrorKind::TooLarge | RenderErrorKind::LimitExceeded) => Some(ChannelSkipReason::TooLarge),
        Some(_) => Some(ChannelSkipReason::RenderFailed),
        None if let Some(reason) = unusable_channel_reason(problem) => Some(reason),
        // A topic's inline content lacks the part for a destination.
        None if matches!(problem.pointer.as_str(), "/content/text" | "/content/webhook") => {
            Some(ChannelSkipReason::RenderFailed)
        }
        None => matches!(problem.pointer.as_str(), "/template" | "/content").then_some(ChannelSkipReason::Unsupported),
    }
}
