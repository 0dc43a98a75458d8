//! Finds steps that would run at the wrong time. These checks need only the definition, so a scenario shows them too.

use belfry_domain::workflow::{SendFact, Step, StepKind, Workflow};
use belfry_request::fields::FieldProblem;

use super::warning;

pub(crate) fn timing_warnings(workflow: &Workflow) -> Vec<FieldProblem> {
    let mut warnings = Vec::new();
    for (index, step) in workflow.steps.iter().enumerate() {
        let earlier_steps = &workflow.steps[..index];
        warnings.extend(unskipped_send_warning(earlier_steps, step));
        // A step without an address has failed at once, so this may be meant.
        warnings.extend(early_condition(earlier_steps, step, &[SendFact::Failed]));
    }
    warnings.extend(missing_zone_warning(workflow));
    warnings
}

/// Warns of a send that leaves at once when `if_past` has skipped the send before it.
fn unskipped_send_warning(earlier_steps: &[Step], step: &Step) -> Option<FieldProblem> {
    let delay_index = earlier_steps.iter().rposition(Step::takes_time)?;
    let [delay, skipped, others @ ..] = &earlier_steps[delay_index..] else { return None };
    let is_send = |step: &Step| matches!(step.kind, StepKind::Send(_)) && step.arms == delay.arms;
    let stops_if_past = |other: &Step| other.field_reading(&delay.name, "past") == Some("stop_if");
    let is_guarded = step.condition.is_some() || others.iter().any(stops_if_past);
    if delay.flag() != Some("past") || !is_send(skipped) || !is_send(step) || is_guarded {
        return None;
    }
    let problem = format!(
        "is missing, and `if_past` skips only `{}`, so this step sends at once if the time has passed; set it to \
         `not steps.{}.past`",
        skipped.name, delay.name
    );
    Some(warning(step, "if", problem))
}

/// Finds a condition on one of `facts` of a message that has only just been created. A step that waits may have one,
/// to skip the wait for someone who has no address.
pub(super) fn early_condition(earlier_steps: &[Step], step: &Step, facts: &[SendFact]) -> Option<FieldProblem> {
    if step.takes_time() {
        return None;
    }
    let on_path = earlier_steps.iter().rev().filter(|earlier| !earlier.arms.excludes(&step.arms));
    let since_last_wait = on_path.take_while(|earlier| !earlier.takes_time());
    for Step { name, .. } in since_last_wait.filter(|earlier| matches!(earlier.kind, StepKind::Send(_))) {
        for fact in facts.iter().map(|fact| fact.name()) {
            let Some(field) = step.field_reading(name, fact) else { continue };
            let problem = format!(
                "`steps.{name}.{fact}` is read before that message has left; put a `wait_for` or a delay between the steps"
            );
            return Some(warning(step, field, problem));
        }
    }
    None
}

fn missing_zone_warning(workflow: &Workflow) -> Option<FieldProblem> {
    if workflow.definition.zone.is_some() {
        return None;
    }
    let problem = "is in UTC for recipients who have no time zone; set the workflow's `zone`";
    workflow.steps.iter().find_map(|step| Some(warning(step, step.local_time_field()?, problem.to_owned())))
}
