//! Work that one node has accepted is validated again by the node that sends it. While a configuration is rolled out,
//! that node may lack a class, template, workflow, sender or provider, so its refusal is not final.

use belfry_core::message::PushType;
use belfry_core::ports::StoreError;
use belfry_core::store_format::{FormatGate, StoreFormat};
use belfry_domain::ChannelKind;
use belfry_domain::notification::{ChannelSkipReason, Notification};
use belfry_request::fields::FieldProblem;
use belfry_request::json::RawJson;
use belfry_sandbox::Requester;
use belfry_templates::RenderRules;
use belfry_templates::inputs::RenderInputs;
use belfry_templates::push::PushFormat;

use super::Candidate;
use super::address_slot::AddressSlot;
use super::channels::is_missing_address;
use super::content_check::ContentCheck;
use super::push_types::inline_push_type;
use super::refusal::Refusal;

/// Returns the newest rules that every running node knows, because any of them may render the message. Version
/// 0.3 cannot read a message with newer rules than its own, so those also wait until a rollback is no longer possible.
pub(super) fn render_rules(format: &FormatGate) -> RenderRules {
    if !format.all_nodes_support(StoreFormat::V0_3) {
        RenderRules::V1
    } else if format.is_known_to_allow(StoreFormat::V0_7) {
        RenderRules::V5
    } else if format.is_known_to_allow(StoreFormat::V0_5) {
        RenderRules::V4
    } else if format.is_known_to_allow(StoreFormat::V0_4) {
        RenderRules::V3
    } else {
        RenderRules::V2
    }
}

/// Whether a message would differ under [`RenderRules::V5`], because it tests or compares an attribute. Only such a
/// message raises the store's format for those rules.
///
/// # Errors
/// If a render timed out, so that the answer is unknown.
pub(super) async fn depends_on_attribute_rules(
    renderer: &dyn ContentCheck,
    requester: Requester<'_>,
    inputs: &RenderInputs,
    slots: &[AddressSlot],
) -> Result<bool, Vec<FieldProblem>> {
    let reads_attributes =
        inputs.source.template_ref().is_some_and(|template| renderer.people_used(template).attributes);
    if !reads_attributes || !inputs.people.as_ref().is_some_and(|people| people.has_attributes()) {
        return Ok(false);
    }
    // A webhook's body has no attributes, and differs for another reason.
    let slots = Vec::from_iter(slots.iter().filter(|slot| slot.channel != ChannelKind::Webhook).cloned());
    let mut inputs = inputs.clone();
    let mut hashes = Vec::new();
    for rules in [RenderRules::V4, RenderRules::V5] {
        inputs.source.set_template_rules(rules);
        match renderer.render_and_hash(requester, &inputs, &slots, &mut |_, _| {}).await {
            Err(problems) if problems.iter().any(|problem| problem.timed_out) => return Err(problems),
            rendered => hashes.push(rendered.ok()),
        }
    }
    Ok(hashes[0] != hashes[1])
}

/// Refuses the candidates that [depend on attribute rules](depends_on_attribute_rules) or have a newer push type, while
/// version 0.6 may run.
pub(super) async fn require_format_0_7(format: &FormatGate, candidates: &mut [Candidate]) -> Result<(), StoreError> {
    if format.is_known_to_allow(StoreFormat::V0_7) {
        return Ok(());
    }
    for candidate in candidates {
        let Ok(Some(planned)) = &candidate.plan else { continue };
        let (pointer, cause) = if RenderInputs::json_has_rules_v5(&planned.inputs) {
            ("/template", "tests an attribute that version 0.6 would read wrongly")
        } else if RenderInputs::json_push_format(&planned.inputs) == PushFormat::V4 {
            ("", "has an `apns.push_type` that version 0.6 lacks")
        } else {
            continue;
        };
        if let Err(blocker) = format.raise(StoreFormat::V0_7).await? {
            let errors = vec![FieldProblem::new(pointer, format!("{cause}: {}", blocker.message()))];
            candidate.plan = Err(Refusal { too_old: false, transient: true, errors });
        }
    }
    Ok(())
}

/// Refuses the candidates that have frozen people while version 0.2, which would send them without, may run.
pub(super) async fn require_format_for_people(
    format: &FormatGate,
    candidates: &mut [Candidate],
) -> Result<(), StoreError> {
    let has_people = |candidate: &Candidate| matches!(&candidate.plan, Ok(Some(planned)) if RenderInputs::json_has_people(&planned.inputs));
    if format.is_known_to_allow(StoreFormat::V0_3) || !candidates.iter().any(has_people) {
        return Ok(());
    }
    let Err(blocker) = format.raise(StoreFormat::V0_3).await? else { return Ok(()) };
    let detail = format!("reads a profile, which version 0.2 cannot: {}", blocker.message());
    for candidate in candidates.iter_mut().filter(|candidate| has_people(candidate)) {
        candidate.plan =
            Err(Refusal { too_old: false, transient: true, errors: vec![FieldProblem::new("/template", &detail)] });
    }
    Ok(())
}

/// Refuses the candidates with a delivery that an earlier version lacks, while that version may run. While
/// version 0.3 may, a `partial` request is sent without the record of its skipped channels.
pub(super) async fn require_format_for_channels(
    format: &FormatGate,
    candidates: &mut [Candidate],
) -> Result<(), StoreError> {
    for candidate in candidates {
        let Ok(Some(planned)) = &mut candidate.plan else { continue };
        require_format_for_no_provider(format, &mut planned.notification).await?;
        let skipped_channels = &mut planned.notification.skipped_channels;
        if !skipped_channels.is_empty() && format.raise(StoreFormat::V0_4).await?.is_err() {
            skipped_channels.clear();
        }
        let newer_channel = ChannelKind::find_newer(planned.deliveries.iter().map(|delivery| delivery.channel));
        if !format.is_known_to_allow(StoreFormat::V0_4)
            && RenderInputs::json_push_format(&planned.inputs) == PushFormat::V3
            && let Err(blocker) = format.raise(StoreFormat::V0_4).await?
        {
            let detail =
                format!("uses `app`, `activity` or `badge_from`, which version 0.3 lacks: {}", blocker.message());
            candidate.plan =
                Err(Refusal { too_old: false, transient: true, errors: vec![FieldProblem::new("", detail)] });
        } else if let Some(refusal) = newer_channel_refusal(format, newer_channel).await? {
            candidate.plan = Err(refusal);
        }
    }
    Ok(())
}

/// Version 0.4 cannot read the reason `no_provider`. While it may run, such a channel is skipped without a record.
async fn require_format_for_no_provider(
    format: &FormatGate,
    notification: &mut Notification,
) -> Result<(), StoreError> {
    let skipped_by_step = notification.workflow.as_mut().map(|origin| &mut origin.skipped_channels);
    for skipped in skipped_by_step.into_iter().chain([&mut notification.skipped_channels]) {
        if skipped.values().any(|reason| *reason == ChannelSkipReason::NoProvider)
            && format.raise(StoreFormat::V0_5).await?.is_err()
        {
            skipped.retain(|_, reason| *reason != ChannelSkipReason::NoProvider);
        }
    }
    Ok(())
}

pub async fn newer_channel_refusal(format: &FormatGate, channel: Option<&str>) -> Result<Option<Refusal>, StoreError> {
    let Some(channel) = channel else { return Ok(None) };
    let Err(blocker) = format.raise(StoreFormat::V0_3).await? else { return Ok(None) };
    let detail = format!("includes {channel}, which version 0.2 lacks: {}", blocker.message());
    Ok(Some(Refusal { too_old: false, transient: true, errors: vec![FieldProblem::new("/channels", detail)] }))
}

/// Whether accepted work that this node refuses for `problems` should be tried again later.
pub async fn should_await_rollout(format: &FormatGate, problems: &[FieldProblem]) -> bool {
    if problems.iter().all(is_missing_address) {
        return false;
    }
    match format.rollout().status().await {
        Ok(status) => status.is_in_progress,
        Err(error) => matches!(error, StoreError::Unavailable(_)),
    }
}

/// Returns a field of a broadcast or schedule for which an older node would refuse its messages, and the format it needs.
#[must_use]
pub fn find_newer_field(request: RawJson<'_>) -> Option<(StoreFormat, &'static str)> {
    if request.member("notification").is_some_and(has_newer_push_type) {
        return Some((StoreFormat::V0_7, "push_type"));
    }
    let objects = [Some(request), request.member("notification"), request.member("trigger")];
    if objects.into_iter().flatten().any(|object| object.member("partial").is_some()) {
        return Some((StoreFormat::V0_4, "partial"));
    }
    if request.member("trigger").is_some_and(|trigger| trigger.member("replace").is_some()) {
        return Some((StoreFormat::V0_4, "replace"));
    }
    for (parents, field) in
        [(&[][..], "app"), (&["to"], "app"), (&["to"], "activity"), (&["content", "push"], "badge_from")]
    {
        let parent = parents.iter().fold(request.member("notification"), |object, name| object?.member(name));
        if parent.is_some_and(|parent| parent.member(field).is_some()) {
            return Some((StoreFormat::V0_4, field));
        }
    }
    find_newer_channel(request).map(|channel| (StoreFormat::V0_3, channel))
}

/// Whether a notification has a device with a push type, or a push whose type version 0.6 lacks.
fn has_newer_push_type(notification: RawJson<'_>) -> bool {
    let devices = notification.member("to").and_then(|to| to.member("devices"));
    devices.is_some_and(|devices| devices.items().any(|device| device.member("push_type").is_some()))
        || inline_push_type(notification).is_some_and(PushType::needs_format_0_7)
}

/// Returns a channel that version 0.2 lacks, if the `notification` of a broadcast or schedule names one or has content
/// for one.
fn find_newer_channel(request: RawJson<'_>) -> Option<&'static str> {
    let notification = request.member("notification")?;
    ChannelKind::find_newer(ChannelKind::matching(|channel| {
        let is_named = |list: RawJson<'_>| list.items().any(|item| item.text().as_deref() == Some(channel.name()));
        notification.member("channels").is_some_and(is_named)
            || notification.member("content").and_then(|content| content.member(channel.name())).is_some()
    }))
}
