//! Finds steps that cannot work as they are written. A new definition that has one is refused. Stored ones keep running.

use belfry_domain::ChannelKind;
use belfry_domain::workflow::{SendFact, SendStep, Step, StepKind, Workflow};
use belfry_request::fields::FieldProblem;

use super::timing::early_condition;
use super::warning as step_problem;

/// `channels_of` returns the channels that a step may use, or none if they are not known.
pub(crate) fn mistakes(workflow: &Workflow, channels_of: &dyn Fn(&SendStep) -> Vec<ChannelKind>) -> Vec<FieldProblem> {
    let problem = "skips only the next step, which is another delay, so a past reminder is sent at once; use one delay, \
                   with `local_time` beside `until`";
    let skipped_delay = |step| step_problem(step, "delay/if_past", problem.to_owned());
    let mut problems = Vec::from_iter(workflow.delays_that_skip_a_delay().map(skipped_delay));
    let later_facts = Vec::from_iter(SendFact::ALL.into_iter().filter(|fact| *fact != SendFact::Failed));
    for (index, step) in workflow.steps.iter().enumerate() {
        let earlier_steps = &workflow.steps[..index];
        let unseen = earlier_steps.iter().find_map(|source| never_seen(step, source, channels_of));
        problems.extend(unseen.or_else(|| early_condition(earlier_steps, step, &later_facts)));
    }
    problems
}

fn never_seen(step: &Step, source: &Step, channels_of: &dyn Fn(&SendStep) -> Vec<ChannelKind>) -> Option<FieldProblem> {
    let Step { name, kind: StepKind::Send(send), .. } = source else { return None };
    let field = step.field_reading(name, "seen")?;
    let channels = channels_of(send);
    let problem = format!(
        "`steps.{name}.seen` stays false, because only push, the inbox and WhatsApp report it; for an email, use \
         `clicked` or `opened`"
    );
    let can_be_seen = channels.is_empty() || channels.iter().any(|channel| channel.spec().reports_seen);
    (!can_be_seen).then(|| step_problem(step, field, problem))
}

/// Like [`mistakes`], without an environment's classes.
pub(crate) fn own_mistakes(workflow: &Workflow) -> Vec<FieldProblem> {
    mistakes(workflow, &|send| send.channel_kinds().into_iter().collect())
}
