//! Warnings in the response to a trigger or a cancellation.

use belfry_core::policy::Policy;
use belfry_domain::workflow::{Delay, PossibleSend, Step, StepKind, Workflow};
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::warnings::{WarningCode, Warnings};

use super::CancelCounts;
use super::audience::Audience;
use super::request::TriggerRequest;
use crate::runs::record::ActiveRun;

pub(super) fn warn_if_nobody_is_left(warnings: &mut Warnings, audience: &Audience) {
    let Audience { recipients, topics, excluded, .. } = audience;
    if topics.is_empty() && !recipients.is_empty() && recipients.iter().all(|id| excluded.contains(id)) {
        let message = "Nobody is notified, because every recipient is the `actor` or is in `exclude`. To notify people of \
                       their own action, omit `actor`.";
        warnings.add(WarningCode::NoRecipientsLeft, message);
    }
}

/// Warns of a trigger whose runs would not follow changes of its audience.
pub(super) fn warn_of_stale_audience(warnings: &mut Warnings, request: &TriggerRequest, workflow: &Workflow) {
    let waits_for_time = |step: &&Step| matches!(step.kind, StepKind::Delay(Delay::Until { .. }));
    if !request.audience.topics.is_empty()
        && request.start_at.is_none()
        && let Some(step) = workflow.steps.iter().find(waits_for_time)
    {
        let message = format!(
            "The topics are read now, and step `{}` then waits, so later subscribers get nothing and former ones are still \
             notified. Pass `start_at` instead, with one trigger for each reminder.",
            step.name
        );
        warnings.add(WarningCode::TopicReadEarly, message);
    }
    if request.replaces && workflow.has_exits() {
        let message = "A trigger with `replace` starts again for people whom `exit_on` has ended in the one that it \
                       replaces. Instead of `exit_on`, remove them from the topic, or give the step a condition.";
        warnings.add(WarningCode::ReplaceForgetsExits, message);
    }
}

pub(super) fn warn_if_an_address_is_replaced(warnings: &mut Warnings, request: &TriggerRequest) {
    if request.replaces_address {
        let message = "The trigger replaces a stored recipient's email address or phone number, so all their later messages \
                       go there, password resets included. To use another address once, send a notification with it in `to`.";
        warnings.add(WarningCode::AddressChanged, message);
    }
}

/// An inbox message disturbs nobody at night, so it gets no warning.
pub(super) fn warn_if_sent_at_midnight(warnings: &mut Warnings, send: PossibleSend<'_>) {
    if let Some(delay) = send.midnight_delay.filter(|_| send.send.channel_kinds() != [ChannelKind::Inbox]) {
        let message = format!(
            "Step `{delay}` waits until a date that has no time of day, so step `{}` sends at midnight. Add `local_time` \
             to the delay.",
            send.name
        );
        warnings.add(WarningCode::DateWithoutLocalTime, message);
    }
}

pub(super) fn warn_of_other_workspace(warnings: &mut Warnings, brand: Option<&str>, replaced_workspaces: &[String]) {
    if replaced_workspaces.iter().any(|workspace| Some(workspace.as_str()) != brand) {
        let message = "`replace` has cancelled another workspace's trigger, because a `cancel_key` covers all workspaces. \
                       Put the workspace's id in the `cancel_key`.";
        warnings.add(WarningCode::ReplacedOtherWorkspace, message);
    }
}

/// Whether a cancelled run may have a waiting message that only the default of `keep_messages` spares. The notifications
/// are not read, so each counts until the run knows its outcome or its class's expiry has passed.
pub(super) fn keeps_message_by_default(run: &ActiveRun, policy: &Policy, now: UnixMs) -> bool {
    let workflow = &run.trigger.workflow;
    let may_be_waiting = |(step, accepted_at): (u8, UnixMs)| {
        let send = workflow.sends().find_map(|(index, send)| (index == step).then_some(send));
        let class = send.and_then(|send| policy.classes.get(&send.class));
        let progress = run.state().progress(step).unwrap_or_default();
        progress.sent_at.or(progress.failed_at).is_none()
            && class.is_some_and(|class| now.since(accepted_at) < class.expiry)
    };
    workflow.definition.keep_messages.is_none()
        && run.cancellation().is_some()
        && run.reason_to_cancel_messages().is_none()
        && run.record.value.accepted_sends().any(may_be_waiting)
}

impl CancelCounts {
    #[must_use]
    pub fn warnings(&self) -> Warnings {
        let mut warnings = Warnings::default();
        if self.keeps_messages_by_default {
            let message = "A cancelled run had already created a message. If that is waiting, for example for quiet hours, \
                           it will still be sent. Set the workflow's `keep_messages` to false to stop such messages, or to \
                           true to keep them.";
            warnings.add(WarningCode::UnsentMessagesKept, message);
        }
        warnings
    }
}
