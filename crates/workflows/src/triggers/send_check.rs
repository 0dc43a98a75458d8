//! Checks a trigger's data against a `send` step, by rendering the step for a sample recipient on every channel that it
//! can use. Nothing is sent.

use std::collections::BTreeSet;

use belfry_accept::channels::{missing_provider, unusable_channel_reason};
use belfry_accept::stored_recipients::{RequestContext, StoredRecipients};
use belfry_core::message::Address;
use belfry_core::policy::Policy;
use belfry_core::ports::recipients::{Device, DeviceToken, Recipient};
use belfry_domain::channel::AddressKind;
use belfry_domain::device::DeviceStatus;
use belfry_domain::notification::Collapse;
use belfry_domain::workflow::{PossibleSend, SendStep, Workflow};
use belfry_domain::{ChannelKind, UnixMs};
use belfry_request::fields::FieldProblem;
use belfry_request::warnings::Warnings;

use super::accept::Triggers;
use super::people::actors_of;
use super::record::{Program, TriggerContent};
use crate::expected_results::ExpectedResults;
use crate::runs::sends::{StepRequest, item_json, parse_step_request};
use crate::warnings::possible_channels;

/// A recipient with the [`BASIC_ADDRESSES`].
const BASIC_SAMPLE_RECIPIENT: &str = r#"{"recipient":"sample","email":"sample@example.com","phone":"+46701234567"}"#;
const BASIC_ADDRESSES: [AddressKind; 3] = [AddressKind::Email, AddressKind::Phone, AddressKind::Recipient];
/// A recipient with addresses on all channels, given the devices of [`sample_recipient_with_devices`].
const FULL_SAMPLE_RECIPIENT: &str = r#"{"recipient":"sample","email":"sample@example.com","phone":"+46701234567",
    "webhook":"https://example.com/","chat":"sample"}"#;

impl Triggers {
    /// Returns the problems that runs would have with the step's notification.
    pub(super) async fn check_send(
        &self,
        context: RequestContext<'_>,
        content: &TriggerContent,
        workflow: &Workflow,
        PossibleSend { step, send, .. }: PossibleSend<'_>,
        warnings: &mut Warnings,
    ) -> Vec<FieldProblem> {
        let results = ExpectedResults::for_send(workflow, step);
        let items = send.follows_batch.then(|| (format!("[{}]", item_json(content, self.clock.now())), 1));
        // Some classes allow no collapse key. The real one is checked with the other expressions.
        let sample_collapse = Collapse { key: "sample".to_owned(), version: None };
        let collapse = send.collapse.as_ref().and(Some(&sample_collapse));
        let request = StepRequest {
            content,
            labels: &content.labels,
            send,
            to: BASIC_SAMPLE_RECIPIENT.to_owned(),
            items: items.clone(),
            collapse,
            expires_at: None,
        };
        let mut problems = self.validate_step(context, &request, &results, warnings).await;
        problems.retain(|problem| unusable_channel_reason(problem).is_none() && problem.pointer != "/to/recipient");
        let policy = (self.policy)();
        if matches!(content.program, Program::Notification(_)) {
            problems.extend(unsendable_notification(send, &policy, &context.caller.environment));
        }
        let channels = unchecked_channels(send, &policy);
        // A step without a template has inline content, which uses no data and so needs no further check.
        if !problems.is_empty() || channels.is_empty() || send.template.is_empty() {
            return problems;
        }
        let channels = channels.into_iter().map(|channel| channel.name().to_owned()).collect();
        let (send, recipients) = (SendStep { channels, ..send.clone() }, sample_recipient_with_devices());
        let context = RequestContext { recipients: &recipients, ..context };
        let request = StepRequest {
            content,
            labels: &content.labels,
            send: &send,
            to: FULL_SAMPLE_RECIPIENT.to_owned(),
            items,
            collapse,
            expires_at: None,
        };
        let mut problems = self.validate_step(context, &request, &results, warnings).await;
        // Keep only retryable problems and those with the data. Others may concern channels on which no recipient has
        // an address.
        problems.retain(|problem| {
            problem.is_retryable() || problem.pointer.starts_with("/data") || problem.pointer == "/actor"
        });
        problems
    }

    async fn validate_step(
        &self,
        context: RequestContext<'_>,
        request: &StepRequest<'_>,
        results: &ExpectedResults,
        warnings: &mut Warnings,
    ) -> Vec<FieldProblem> {
        let validate = |json: String, _| async move {
            let people = actors_of([request.content]).with_steps(results.to_json());
            self.intake.validate(context, people, &parse_step_request(&json)).await
        };
        let result = request.validate_with(validate, |result| result.as_ref().err().map_or(&[], Vec::as_slice)).await;
        let mut problems = match result {
            Ok(found) => {
                warnings.merge(found);
                return Vec::new();
            }
            Err(problems) => problems,
        };
        let reads_results =
            || self.people.people_used_by(&request.send.template, context.templates).is_some_and(|used| used.steps);
        problems.retain(|problem| !(results.may_cause(problem) && reads_results()));
        problems
    }
}

/// Refuses a topic's notification if none of its channels has a provider. A workflow only skips such a step.
fn unsendable_notification(send: &SendStep, policy: &Policy, environment: &str) -> Option<FieldProblem> {
    let channels = possible_channels(send, policy);
    // The subscribers' addresses are not known yet. Only an environment that sends to everyone allows the empty one.
    let is_unsendable = channels.iter().all(|channel| policy.lacks_provider(*channel, environment, ""));
    (is_unsendable && !channels.is_empty()).then(|| missing_provider("/channels", &channels))
}

/// Returns the step's possible channels that the check with [`BASIC_SAMPLE_RECIPIENT`] does not cover.
fn unchecked_channels(send: &SendStep, policy: &Policy) -> BTreeSet<ChannelKind> {
    let is_basic = |channel: &ChannelKind| BASIC_ADDRESSES.contains(&channel.spec().address);
    if !send.channels.is_empty() {
        return send.channel_kinds().into_iter().filter(|channel| !is_basic(channel)).collect();
    }
    let Some(class) = policy.classes.get(&send.class) else { return BTreeSet::new() };
    if let Some(escalation) = &policy.admission_rules(&class.name).escalation {
        return escalation.channels().filter(|channel| !is_basic(channel)).collect();
    }
    // A notification uses the first of its class's channels on which the recipient has an address.
    let sampled_channel = class.channels.iter().copied().find(is_basic);
    class.channels.iter().copied().filter(|channel| Some(*channel) != sampled_channel).collect()
}

/// Returns the sample recipient with one device of each kind. The devices are supplied as stored devices: a device
/// given in the request would be refused before rendering if no provider served its app.
fn sample_recipient_with_devices() -> StoredRecipients {
    let to_device = |kind: ChannelKind| Device {
        id: kind.name().to_owned(),
        kind,
        app: None,
        environment: None,
        activity: None,
        push_type: None,
        is_self_registered: false,
        token: DeviceToken { token: Address("sample".to_owned()), hash: String::new(), mask: String::new() },
        registered_at: UnixMs(0),
        added_at: None,
        status: DeviceStatus::Live,
        previous_tokens: Vec::new(),
    };
    let devices = ChannelKind::PUSH.into_iter().map(to_device).collect();
    StoredRecipients::with_recipient("sample", Recipient { devices, ..Recipient::default() })
}
