//! Finds steps that are valid, but that an environment's settings or templates keep from working.

mod mistakes;
mod timing;

use std::collections::BTreeSet;

use belfry_accept::channel_names::parse_channel;
use belfry_accept::content_check::ContentCheck;
use belfry_core::policy::Policy;
use belfry_core::ports::deliveries::Owner;
use belfry_core::records::Result;
use belfry_core::text::suggestions::closest_match;
use belfry_directory::categories::Catalog;
use belfry_domain::ChannelKind;
use belfry_domain::engagement::Tracked;
use belfry_domain::workflow::{DefinitionError, Delay, SendStep, Step, StepKind, Workflow};
use belfry_request::fields::{FieldProblem, ProblemKind};

pub(crate) use self::mistakes::{mistakes, own_mistakes};
pub(crate) use self::timing::timing_warnings;
use crate::definitions::category_classes;
use crate::expected_results::ExpectedResults;
use crate::fetches::Fetches;

/// Returns a warning for each condition that cannot become true, each `send` that may reach nobody or leave at the wrong
/// time, and each `fetch` that cannot be made. `catalog` has the categories that the workflow will run with.
///
/// # Errors
/// A store error.
pub async fn step_warnings(
    fetches: &Fetches,
    owner: &Owner,
    catalog: &Catalog,
    workflow: &Workflow,
) -> Result<Vec<FieldProblem>> {
    let classes = category_classes(workflow, &catalog.categories, &catalog.policy).unwrap_or_default();
    let workflow = workflow.clone().with_classes(&classes);
    let mut warnings = provider_warnings(&catalog.policy, &workflow);
    warnings.extend(timing_warnings(&workflow));
    warnings.extend(mixed_classes_warning(catalog, &workflow));
    warnings.extend(workflow.reminders_without_expiry().filter_map(|step| late_reminder_warning(&workflow, step)));
    for step in &workflow.steps {
        warnings.extend(workflow.steps.iter().filter_map(|source| tracking_warning(catalog, step, source)));
        warnings.extend(workflow.steps.iter().filter_map(|source| receipt_warning(&catalog.policy, step, source)));
        if let StepKind::Send(send) = &step.kind {
            warnings.extend(app_warning(&catalog.policy, step, send));
            warnings.extend(category_warning(&catalog.policy, step, send));
            warnings.extend(expiry_warning(&catalog.policy, step, send));
        }
        if let Some(fetch) = step.fetch()
            && let Some(failure) = fetches.check_fetch(owner, &workflow, fetch).await?
        {
            warnings.push(warning(step, "fetch/url", format!("requests will fail: {}", fetch.describe(failure))));
        }
    }
    Ok(warnings)
}

/// Returns a warning for each result that a step's template reads and cannot get. It is not an error, because a
/// template that several steps share can test for the result.
pub fn template_warnings<'a>(workflow: &Workflow, content: &dyn Fn(&str) -> &'a dyn ContentCheck) -> Vec<FieldProblem> {
    let mut warnings = Vec::new();
    for (step, index) in workflow.steps.iter().zip(0..) {
        let StepKind::Send(send) = &step.kind else { continue };
        let results = ExpectedResults::for_send(workflow, index);
        for name in content(&send.template).steps_read(&send.template).iter().filter(|name| !results.includes(name)) {
            let problem = format!(
                "the template reads `belfry.steps.{name}`, but gets only the results of earlier `wait_for` and `fetch` \
                 steps, with no batch in between"
            );
            warnings.push(warning(step, "send/template", problem));
        }
    }
    warnings
}

/// Returns a warning for each step whose email lacks the unsubscribe link that its class offers.
pub fn unsubscribe_warnings<'a>(
    catalog: &Catalog,
    workflow: &Workflow,
    content: &dyn Fn(&str) -> &'a dyn ContentCheck,
) -> Vec<FieldProblem> {
    let check_step = |step: &Step| {
        let StepKind::Send(send) = &step.kind else { return None };
        let policy = &catalog.policy;
        let class = policy.classes.get(catalog.class_of(send.category.as_ref().unwrap_or(&send.class)).ok()?)?;
        let sends_email = send.channels.iter().any(|channel| channel == "email")
            || (send.channels.is_empty() && class.channels.contains(&ChannelKind::Email));
        let lacks_link = sends_email
            && policy.offers_unsubscribe(&class.name)
            && content(&send.template).template_lacks_unsubscribe(&send.template);
        let problem = "the email has no unsubscribe link; add `belfry.unsubscribe_url` to the template";
        let kind = Some(ProblemKind::MissingUnsubscribe);
        lacks_link.then(|| FieldProblem { kind, ..warning(step, "send/template", problem.to_owned()) })
    };
    workflow.steps.iter().filter_map(check_step).collect()
}

/// Returns a warning for each channel of a `send` step that has no provider. While nothing is really sent, the outbox is
/// meant to take everything, so there are none.
#[must_use]
pub fn provider_warnings(policy: &Policy, workflow: &Workflow) -> Vec<FieldProblem> {
    let consequence = match policy.requires_provider {
        true => "the channel is skipped",
        false if policy.has_real_provider() => "live messages go to the outbox and reach nobody",
        false => return Vec::new(),
    };
    let is_unserved = |channels: &[ChannelKind]| {
        !channels.is_empty() && !channels.iter().any(|channel| policy.has_provider(*channel))
    };
    let mut warnings = Vec::new();
    for step in &workflow.steps {
        let StepKind::Send(send) = &step.kind else { continue };
        let unserved_names = if send.channels.is_empty() {
            let channels = possible_channels(send, policy);
            Vec::from_iter(channels.iter().map(|channel| channel.name()).filter(|_| is_unserved(&channels)))
        } else {
            Vec::from_iter(
                send.channels.iter().map(String::as_str).filter(|name| parse_channel(name).is_ok_and(is_unserved)),
            )
        };
        if !unserved_names.is_empty() {
            let problem = format!("there is no provider for {}, so {consequence}", unserved_names.join(" or "));
            warnings.push(warning(step, "send/channels", problem).with_kind(ProblemKind::NoProvider));
        }
    }
    warnings
}

/// `if_past` is checked when a run reaches the delay, so it does not stop a reminder whose worker wakes late. A step
/// whose delay has `after` gets no warning, because it is meant to follow its event.
fn late_reminder_warning(workflow: &Workflow, step: &Step) -> Option<FieldProblem> {
    let delay = workflow.steps.iter().take_while(|earlier| earlier.name != step.name).last()?;
    if matches!(&delay.kind, StepKind::Delay(Delay::Until { after, .. }) if !after.is_zero()) {
        return None;
    }
    let problem = "is missing, so after an outage this reminder can be sent after its event; set it to the time of the \
                   event, such as the delay's `until`";
    Some(warning(step, "send/expires_at", problem.to_owned()))
}

/// Returns the channels that a step names, else those of its class's escalation, else those of its class.
pub(crate) fn possible_channels(send: &SendStep, policy: &Policy) -> Vec<ChannelKind> {
    match (&policy.admission_rules(&send.class).escalation, policy.classes.get(&send.class)) {
        _ if !send.channels.is_empty() => send.channel_kinds().into_iter().collect(),
        (Some(escalation), _) => escalation.channels().collect(),
        (None, class) => class.map(|class| class.channels.clone()).unwrap_or_default(),
    }
}

/// A provider without `app` serves every app, so with one of those, only a likely typo gets a warning.
fn app_warning(policy: &Policy, step: &Step, send: &SendStep) -> Option<FieldProblem> {
    let app = send.app.as_deref()?;
    let routes = ChannelKind::PUSH.into_iter().flat_map(|channel| policy.channel_providers(channel));
    let apps = BTreeSet::from_iter(routes.map(|route| route.app.as_deref()));
    let hint = match closest_match(app, apps.iter().flatten().copied()) {
        _ if apps.contains(&Some(app)) => return None,
        Some(similar) => format!("; did you mean `{similar}`?"),
        None if apps.is_empty() || apps.contains(&None) => return None,
        None => String::new(),
    };
    Some(warning(step, "send/app", format!("no push provider names the app `{app}`{hint}")))
}

/// A class's quiet hours may be required by law, so unlike a recipient's own, they never yield to an expiry.
fn expiry_warning(policy: &Policy, step: &Step, send: &SendStep) -> Option<FieldProblem> {
    send.expires_at.as_ref().and(policy.admission_rules(&send.class).quiet_hours.as_ref())?;
    let problem = format!(
        "the message is not sent if the quiet hours of `{}` last past this time; use a class without quiet hours",
        send.class
    );
    Some(warning(step, "send/expires_at", problem))
}

fn mixed_classes_warning(catalog: &Catalog, workflow: &Workflow) -> Option<FieldProblem> {
    let (required, _) = workflow.sends().find(|(_, send)| catalog.is_required(&send.class))?;
    let (optional, _) = workflow.sends().find(|(_, send)| !catalog.is_required(&send.class))?;
    let problem = format!(
        "is required, but step `{}` is not, so someone who has muted the trigger's topic gets neither; send required \
         messages from a workflow of their own",
        workflow.step(optional)?.name
    );
    Some(warning(workflow.step(required)?, "send/class", problem))
}

fn category_warning(policy: &Policy, step: &Step, send: &SendStep) -> Option<FieldProblem> {
    let class = policy.classes.get(&send.class).filter(|class| !class.is_at_most_once())?;
    let unsubscribes_from_class = send.category.is_none()
        && policy.offers_unsubscribe(&class.name)
        && possible_channels(send, policy).contains(&ChannelKind::Email);
    let problem = format!(
        "is missing, so unsubscribing from this email stops every `{}` email; give the workflow or the step a category",
        class.name
    );
    unsubscribes_from_class.then(|| warning(step, "send/category", problem))
}

/// Warns if `step` reads `delivered` of `source`, and nothing reports it.
fn receipt_warning(policy: &Policy, step: &Step, source: &Step) -> Option<FieldProblem> {
    let Step { name, kind: StepKind::Send(send), .. } = source else { return None };
    let channels = possible_channels(send, policy);
    // A message that is seen also counts as delivered.
    if channels.is_empty() || channels.iter().any(|channel| channel.spec().reports_seen) {
        return None;
    }
    let field = step.field_reading(name, "delivered")?;
    let routes = channels.iter().flat_map(|channel| policy.channel_providers(*channel));
    let mut providers = routes.filter_map(|route| policy.providers.get(&route.provider));
    let problem = format!(
        "`steps.{name}.delivered` stays false, because no provider of that step sends receipts; set up receipts, or use \
         `sent` or `failed`"
    );
    (!providers.any(|provider| provider.adapter.sends_receipts())).then(|| warning(step, field, problem))
}

fn tracking_warning(catalog: &Catalog, step: &Step, source: &Step) -> Option<FieldProblem> {
    let Step { name, kind: StepKind::Send(send), .. } = source else { return None };
    [("clicked", Tracked::Clicks), ("opened", Tracked::Opens)].into_iter().find_map(|(fact, tracked)| {
        let field = step.field_reading(name, fact)?;
        let sends_email = send.channels.is_empty() || send.channels.iter().any(|channel| channel == "email");
        let reason = if !sends_email {
            "because only email is tracked".to_owned()
        } else if catalog.tracks(send, tracked) {
            return None;
        } else {
            let setting = send.category.as_ref().unwrap_or(&send.class);
            format!(
                "unless the provider reports {}: Belfry does not track them; see `track` of `{setting}`",
                tracked.name()
            )
        };
        let kind = sends_email.then_some(ProblemKind::NotTracked);
        Some(FieldProblem { kind, ..warning(step, field, format!("`steps.{name}.{fact}` stays false {reason}")) })
    })
}

fn warning(step: &Step, field: &'static str, problem: String) -> FieldProblem {
    let error = DefinitionError::in_step(&step.pointer, &step.name, field, problem);
    FieldProblem::new(error.pointer(), error.to_string())
}
