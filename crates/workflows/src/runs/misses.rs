//! The required messages that a workflow misses before they become notifications.

use belfry_core::observe::misses::Miss;
use belfry_core::policy::Policy;
use belfry_domain::ending::{
    Ending, MissCause, Subject, UnsentStep, first_required_class, missed_address, unsent_steps,
};
use belfry_domain::workflow::{StepOutcome, TEST_SUFFIX};

use super::record::ActiveRun;
use crate::triggers::SkippedRecipients;
use crate::triggers::record::Trigger;

impl Trigger {
    /// Returns `None` for the test of a workflow, whose author sees the result.
    fn miss(&self, class: &str, cause: MissCause, count: u64) -> Option<Miss> {
        (count > 0 && !self.state.workflow.ends_with(TEST_SUFFIX)).then(|| Miss {
            count,
            id: Some(self.id.to_string()),
            ..Miss::new(self.state.owner(), class, cause)
        })
    }

    pub(super) fn step_miss(&self, step: &UnsentStep<'_>, policy: &Policy) -> Option<Miss> {
        let miss = self.miss(step.class, step.ending.miss_cause().filter(|_| step.is_required)?, 1)?;
        Some(Miss { route: self.event_route(policy), ..miss })
    }

    /// Returns the route that made this trigger, if only one can have. A route's rate counts events, so it leaves out
    /// the triggers for several people.
    fn event_route(&self, policy: &Policy) -> Option<String> {
        let source =
            policy.sources.get(&self.content.requested_by).filter(|_| self.content.only_recipient.is_some())?;
        let workflow = Some(&self.state.workflow);
        let mut routes = source.routes.iter().filter(|(_, route)| !route.cancel && route.workflow.as_ref() == workflow);
        let (name, _) = routes.next()?;
        routes.next().is_none().then(|| name.clone())
    }

    /// Returns the misses of those who got no run. An empty topic counts as one.
    pub(crate) fn audience_misses(&self, skipped: &SkippedRecipients, policy: &Policy) -> Vec<Miss> {
        let Some(class) = first_required_class(&self.workflow, 0, &|class| policy.is_required(class)) else {
            return Vec::new();
        };
        let SkippedRecipients { excluded: _, muted: _, other_region, invalid, empty_topics, invalid_profiles } =
            skipped;
        // Profiles are left out only with `partial`, whose response names them.
        let invalid_cause =
            if invalid_profiles.is_empty() { MissCause::InvalidRecipient } else { MissCause::BadAddress };
        let misses = [
            self.miss(class, invalid_cause, invalid.len() as u64),
            self.miss(class, MissCause::EmptyTopic, empty_topics.len() as u64),
            self.miss(class, MissCause::OtherRegion, *other_region),
        ];
        misses.into_iter().flatten().collect()
    }
}

/// What the next write of a run adds to its misses.
#[derive(Default)]
pub(super) struct UnsavedMisses {
    pub misses: Vec<Miss>,
    /// Whether only [a later check](super::reach_check) can tell if there is another.
    pub needs_reach_check: bool,
}

impl ActiveRun {
    pub(super) fn unsaved_misses(&self, policy: &Policy) -> UnsavedMisses {
        let workflow = &*self.trigger.workflow;
        let state = self.state();
        let saved_state = self.record.saved.as_ref().map(|run| &run.state);
        let is_required = |class: &str| policy.is_required(class);
        let steps = unsent_steps(&[(workflow, state)], &is_required, false);
        let mut unsaved = UnsavedMisses::default();
        for step in steps.iter().filter(|step| step.outcome != StepOutcome::NoAddress) {
            if saved_state.and_then(|saved| saved.outcome(step.step)) != Some(step.outcome) {
                unsaved.misses.extend(self.trigger.step_miss(step, policy));
            }
        }
        let Some(end) = state.end().filter(|_| saved_state.is_none_or(|saved| saved.end().is_none())) else {
            return unsaved;
        };
        if let Some(cause) = Subject::RemainingSteps(end).miss_cause()
            && let Some(class) = first_required_class(workflow, state.unfinished_step(), &is_required)
        {
            unsaved.misses.extend(self.trigger.miss(class, cause, 1));
        }
        // An earlier message does not excuse this, because the step's condition has found that it was not enough.
        let is_denied = |step: &&UnsentStep<'_>| {
            Some(step.step) == self.step_denied_later_address
                && step.outcome == StepOutcome::NoAddress
                && state.sends().all(|index| index < step.step)
        };
        if let Some(step) = steps.iter().find(is_denied) {
            let step = UnsentStep { ending: Ending::Missed(MissCause::NoAddress), ..*step };
            unsaved.misses.extend(self.trigger.step_miss(&step, policy));
        } else if let Some(step) = missed_address(&steps) {
            let has_other_message = state.sends().next().is_some() || state.first_step > 0 || state.batch().is_some();
            // A failed run's due time is taken: it says when to discard the run.
            unsaved.needs_reach_check = has_other_message && !self.record.value.is_dead_letter();
            if !unsaved.needs_reach_check {
                unsaved.misses.extend(self.trigger.step_miss(&step, policy));
            }
        }
        unsaved.needs_reach_check |=
            !self.record.value.is_dead_letter() && !self.notifications_with_fallbacks(policy).is_empty();
        unsaved
    }
}
