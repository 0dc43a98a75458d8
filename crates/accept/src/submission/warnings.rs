//! Warnings about a notification that is accepted, but will not arrive as its caller expects.

use belfry_core::message::RenderedContent;
use belfry_core::message::sms::{CostlyCharacter, count_sms_segments};
use belfry_core::policy::{Policy, PolicySource};
use belfry_core::ports::deliveries::PlannedNotification;
use belfry_directory::categories::SECURITY_TEMPLATES;
use belfry_domain::{ReasonCode, State};
use belfry_request::warnings::{WarningCode, Warnings};
use belfry_templates::email_risks::{EmailRisk, find_risks};
use belfry_templates::inputs::ContentSource;

use crate::submission::Submission;

const RECEIPT_TEMPLATE: &str = "receipt";

/// Warns about what a previewed row would cost or risk as it is really sent, and returns its number of SMS segments.
pub(crate) fn inspect_messages(submission: &mut Submission<'_>) -> usize {
    let track = submission.inputs.tracking.as_ref().map(|tracking| tracking.track.clone()).unwrap_or_default();
    let mut segments = 0;
    for message in std::mem::take(&mut submission.messages) {
        match message {
            RenderedContent::Email(email) => {
                for risk in find_risks(&email, &track) {
                    let is_clipped = matches!(risk, EmailRisk::Clipped { .. });
                    let code = if is_clipped { WarningCode::EmailClipped } else { WarningCode::TrackedUrl };
                    submission.warnings.add(code, format!("For some rows, {risk}."));
                }
            }
            RenderedContent::Sms { text, .. } => {
                segments += count_sms_segments(&text);
                if let Some(costly) = CostlyCharacter::find(&text) {
                    submission.warnings.add(WarningCode::SmsCharacter, format!("For some rows, {costly}. Replace it."));
                }
            }
            _ => {}
        }
    }
    segments
}

/// Warns about a built-in template that a person must get, in a class that they can turn off.
pub(crate) fn check_class(submission: &mut Submission<'_>) {
    let Some(template) = submission.inputs.source.template_ref().filter(|_| !submission.class.required) else { return };
    let name = template.name.as_str();
    if SECURITY_TEMPLATES.contains(&name) || name == RECEIPT_TEMPLATE {
        let message = format!(
            "People who have opted out of the class {} will not get the template {name}. Send it in a required class, \
             such as security or receipt.",
            submission.class.name
        );
        submission.warnings.add(WarningCode::OptionalClass, message);
    }
}

/// Warns about template syntax in inline content.
pub(crate) fn check_placeholders(source: &ContentSource, warnings: &mut Warnings) {
    let ContentSource::Inline(content) = source else { return };
    let texts = [&content.subject, &content.text, &content.html, &content.sms].into_iter().flatten();
    let mut parts = texts.map(String::as_str).chain(content.push.iter().map(|push| push.get()));
    if parts.any(|part| part.contains("{{")) {
        warnings.add(
            WarningCode::ContentNotRendered,
            "The inline content contains {{ and is sent exactly as written. Use a template to fill in variables.",
        );
    }
}

/// Warns about a Reply-To that only some mail servers take. Unlike such an address in To, it cannot be left out.
pub(crate) fn check_reply_to(message: &RenderedContent, warnings: &mut Warnings) {
    let RenderedContent::Email(mail) = message else { return };
    let mut local_parts = mail.reply_to.iter().filter_map(|mailbox| Some(mailbox.email.0.rsplit_once('@')?.0));
    if local_parts.any(|local_part| !local_part.is_ascii()) {
        warnings.add(
            WarningCode::ReplyToNeedsSmtputf8,
            "The reply_to address has non-ASCII characters before the @, so servers without SMTPUTF8 will refuse the \
             email. Use an ASCII address.",
        );
    }
}

/// Warns if a required message is suppressed on every channel. A copy to somebody else does not reach the recipient.
pub(crate) fn check_suppressed(planned: &PlannedNotification, policy: &PolicySource, warnings: &mut Warnings) {
    let mut deliveries = planned.deliveries.iter();
    if deliveries.all(|delivery| delivery.state == State::Suppressed || delivery.is_cc_or_bcc())
        && policy().classes.get(&planned.notification.class).is_some_and(|class| class.required)
    {
        let mut reasons = planned.deliveries.iter().filter_map(|delivery| delivery.last_reason.as_ref());
        let cause = if reasons.any(|reason| reason.code == ReasonCode::RecipientBlocked) {
            "its recipient is blocked. Lift the block if they should get messages again."
        } else {
            "its address is suppressed. Lift the suppression if the address works again, or send on another channel \
             too."
        };
        let message = format!("The required message {} will not be sent, because {cause}", planned.notification.id);
        warnings.add(WarningCode::RequiredSuppressed, message);
    }
}

/// Warns if a batch has more messages for a provider than its rate limit allows before the last of them expires.
pub(crate) fn check_rate_limits(batch: &[PlannedNotification], policy: &Policy, warnings: &mut Warnings) {
    for (name, plan) in policy.providers.iter().filter_map(|(name, provider)| Some((name, provider.pace.as_ref()?))) {
        // A later stage of an escalation is usually not needed.
        let deliveries = batch.iter().flat_map(|planned| &planned.deliveries).filter(|delivery| {
            delivery.lane.provider == *name && delivery.state.is_waiting() && delivery.pending_stage().is_none()
        });
        let start = deliveries.clone().map(|delivery| delivery.due_at).min();
        let end = deliveries.clone().map(|delivery| delivery.expires_at).max();
        let Some(max_calls) = start.zip(end).map(|(start, end)| plan.max_calls(start, end)) else { continue };
        let count = deliveries.count() as u64;
        if count > max_calls {
            let message = format!(
                "The request has {count} messages for provider {name}, whose rate limit allows at most {max_calls} \
                 before they expire. Raise its rate_limit, or the expiry."
            );
            warnings.add(WarningCode::RateLimitTooLow, message);
        }
    }
}
