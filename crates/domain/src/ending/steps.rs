//! The endings of a workflow's `send` steps that created no notification.

use super::{Ending, MissCause};
use crate::workflow::{RunEnd, RunState, SendStep, StepOutcome, Workflow};

/// Says whether the class with this name is required.
type IsRequired<'a> = &'a dyn Fn(&str) -> bool;

/// A `send` step that created no notification.
#[derive(Clone, Copy, Debug)]
pub struct UnsentStep<'w> {
    /// The position of its run among those passed to [`unsent_steps`].
    pub run_index: usize,
    pub step: u8,
    pub class: &'w str,
    pub is_required: bool,
    pub outcome: StepOutcome,
    pub ending: Ending,
}

/// Returns the class of the first required `send` step at or after `from_step`.
pub fn first_required_class<'w>(workflow: &'w Workflow, from_step: u8, is_required: IsRequired<'_>) -> Option<&'w str> {
    let (_, send) = workflow.sends().find(|(index, send)| *index >= from_step && is_required(&send.class))?;
    Some(&send.class)
}

/// Classifies the unsent steps of one person's `runs`: their first run, and those that continue its batches.
///
/// A step without an address is not wanted if another step has tried to reach the person, because that step's ending
/// then tells what happened. An optional step cannot stand in for a required one, since nobody reports its failure,
/// unless its message [was withdrawn](crate::Delivery::is_withdrawn).
#[must_use]
pub fn unsent_steps<'w>(
    runs: &[(&'w Workflow, &RunState)],
    is_required: IsRequired<'_>,
    has_withdrawn_message: bool,
) -> Vec<UnsentStep<'w>> {
    let tried_sends = || runs.iter().flat_map(|(workflow, state)| tried_sends(workflow, state));
    let has_withdrawn_message =
        has_withdrawn_message || runs.iter().any(|(workflow, state)| was_cancelled_before_a_send(workflow, state));
    let mut steps = Vec::new();
    for (run_index, (workflow, state)) in runs.iter().enumerate() {
        for (step, send) in workflow.sends().filter(|(step, _)| state.inherited_from(*step).is_none()) {
            let Some(outcome) = state.outcome(step) else { continue };
            let Some(mut ending) = step_ending(outcome) else { continue };
            let is_step_required = is_required(&send.class);
            if outcome == StepOutcome::NoAddress {
                if has_withdrawn_message || tried_sends().any(|other| !is_step_required || is_required(&other.class)) {
                    ending = Ending::NotWanted;
                } else if is_push(send) && workflow.sends().count() > 1 {
                    // Many people have no app, which is why such a workflow has another step.
                    ending = Ending::Missed(MissCause::NoDevice);
                }
            }
            steps.push(UnsentStep {
                run_index,
                step,
                class: &send.class,
                is_required: is_step_required,
                outcome,
                ending,
            });
        }
    }
    steps
}

/// Returns the one required step to report for lack of an address, unless another message reaches the person.
#[must_use]
pub fn missed_address<'w>(steps: &[UnsentStep<'w>]) -> Option<UnsentStep<'w>> {
    let is_missed = |step: &UnsentStep<'_>| {
        step.is_required && step.outcome == StepOutcome::NoAddress && step.ending != Ending::NotWanted
    };
    steps.iter().copied().filter(is_missed).min_by_key(|step| step.ending.miss_cause())
}

/// Returns the steps that created a notification, or that something other than the address kept from doing so.
fn tried_sends<'w>(workflow: &'w Workflow, state: &RunState) -> impl Iterator<Item = &'w SendStep> {
    let has_failed = matches!(state.end(), Some(RunEnd::Failed(_)));
    let is_tried = move |step| match state.outcome(step) {
        Some(outcome) => matches!(outcome, StepOutcome::Accepted(_) | StepOutcome::NoProvider | StepOutcome::Expired),
        None => has_failed && step >= state.next_step(),
    };
    workflow.sends().filter_map(move |(step, send)| is_tried(step).then_some(send))
}

/// That send could have reached the person. It may even have, if a crash kept the run from recording it.
fn was_cancelled_before_a_send(workflow: &Workflow, state: &RunState) -> bool {
    state.end() == Some(RunEnd::Cancelled) && workflow.sends().any(|(step, _)| step >= state.next_step())
}

fn is_push(send: &SendStep) -> bool {
    !send.channels.is_empty() && send.channel_kinds().iter().all(|channel| channel.is_push())
}

const fn step_ending(outcome: StepOutcome) -> Option<Ending> {
    match outcome {
        StepOutcome::NoAddress => Some(Ending::Missed(MissCause::NoAddress)),
        StepOutcome::NoProvider => Some(Ending::Missed(MissCause::NoProvider)),
        StepOutcome::Expired => Some(Ending::Missed(MissCause::TooLate)),
        StepOutcome::Skipped(_)
        | StepOutcome::Blocked
        | StepOutcome::NotTaken
        | StepOutcome::Throttled
        | StepOutcome::Stopped(_) => Some(Ending::NotWanted),
        StepOutcome::Accepted(_)
        | StepOutcome::Delayed { .. }
        | StepOutcome::Joined { .. }
        | StepOutcome::Passed
        | StepOutcome::Instant
        | StepOutcome::HandedOn
        | StepOutcome::OverLimit
        | StepOutcome::Branched(_)
        | StepOutcome::Waiting { .. }
        | StepOutcome::Matched { .. }
        | StepOutcome::TimedOut { .. }
        | StepOutcome::Fetching(_)
        | StepOutcome::Fetched
        | StepOutcome::FetchFailed(_) => None,
    }
}
