//! Finds the steps that may send email, which alone get a trigger's attachments and copies.

use std::collections::BTreeSet;

use belfry_core::policy::Policy;
use belfry_domain::ChannelKind;
use belfry_domain::workflow::{SendStep, Workflow};

/// Returns the workflow's classes whose own channels include email.
pub(super) fn email_classes(policy: &Policy, workflow: &Workflow) -> BTreeSet<String> {
    let uses_email = |class: &String| match &policy.admission_rules(class).escalation {
        Some(escalation) => escalation.channels().any(|channel| channel == ChannelKind::Email),
        None => policy.classes.get(class).is_some_and(|class| class.channels.contains(&ChannelKind::Email)),
    };
    workflow.sends().map(|(_, send)| send.class.clone()).filter(uses_email).collect()
}

/// Whether the step may send an email on `channels`. Without channels, it uses those of its class.
pub(super) fn may_send_email(email_classes: &BTreeSet<String>, send: &SendStep, channels: &[impl AsRef<str>]) -> bool {
    channels.iter().any(|channel| channel.as_ref() == ChannelKind::Email.name())
        || (channels.is_empty() && email_classes.contains(&send.class))
}
