//! Work that one node has accepted is validated again by the node that sends it. While a configuration is rolled out,
//! that node may lack a class, template, workflow, sender or provider, so its refusal is not final.

use belfry_core::ports::StoreError;
use belfry_core::store_format::{FormatGate, StoreFormat};
use belfry_domain::ChannelKind;
use belfry_request::fields::FieldProblem;
use belfry_templates::RenderRules;
use belfry_templates::inputs::RenderInputs;

use super::Candidate;
use super::channels::is_missing_address;
use super::submission::Refusal;

/// Returns the newest rules that every running node knows, because any of them may render the message.
pub(super) fn render_rules(format: &FormatGate) -> RenderRules {
    if format.all_nodes_support(StoreFormat::V0_3) { RenderRules::CURRENT } else { RenderRules::V1 }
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

/// Refuses the candidates with a delivery on a channel that version 0.2 lacks, while that version may run.
pub(super) async fn require_format_for_channels(
    format: &FormatGate,
    candidates: &mut [Candidate],
) -> Result<(), StoreError> {
    for candidate in candidates {
        let Ok(Some(planned)) = &candidate.plan else { continue };
        let newer_channel = ChannelKind::find_newer(planned.deliveries.iter().map(|delivery| delivery.channel));
        if let Some(refusal) = newer_channel_refusal(format, newer_channel).await? {
            candidate.plan = Err(refusal);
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
