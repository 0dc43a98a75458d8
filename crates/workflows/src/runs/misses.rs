//! The required messages that a workflow misses before they become notifications.

use belfry_core::observe::misses::Miss;
use belfry_core::policy::Policy;
use belfry_domain::ending::{MissCause, Subject};
use belfry_domain::workflow::{TEST_SUFFIX, Workflow};

use super::record::ActiveRun;
use crate::triggers::SkippedRecipients;
use crate::triggers::record::Trigger;

/// Returns the class of the first required `send` step at or after `from_step`.
fn first_required_class<'w>(workflow: &'w Workflow, from_step: u8, policy: &Policy) -> Option<&'w str> {
    let (_, send) = workflow.sends().find(|(index, send)| *index >= from_step && policy.is_required(&send.class))?;
    Some(&send.class)
}

impl Trigger {
    /// Returns `None` for the test of a workflow, whose author sees the result.
    fn miss(&self, class: &str, cause: MissCause, count: u64) -> Option<Miss> {
        (count > 0 && !self.state.workflow.ends_with(TEST_SUFFIX)).then(|| Miss {
            count,
            id: Some(self.id.to_string()),
            ..Miss::new(self.state.owner(), class, cause)
        })
    }

    /// Returns the misses of those who got no run. An empty topic counts as one.
    pub(crate) fn audience_misses(&self, skipped: &SkippedRecipients, policy: &Policy) -> Vec<Miss> {
        let Some(class) = first_required_class(&self.workflow, 0, policy) else { return Vec::new() };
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

impl ActiveRun {
    /// Returns the misses that the run's stored record does not have yet.
    pub(super) fn unsaved_misses(&self, policy: &Policy) -> Vec<Miss> {
        let workflow = &self.trigger.workflow;
        let state = self.state();
        let saved_state = self.record.saved.as_ref().map(|run| &run.state);
        let mut misses = Vec::new();
        for (index, record) in state.own_steps() {
            if let Some(cause) = Subject::Step(record.outcome).miss_cause()
                && saved_state.and_then(|saved| saved.outcome(index)) != Some(record.outcome)
                && let Some((_, send)) = workflow.sends().find(|(step, _)| *step == index)
                && policy.is_required(&send.class)
            {
                // Many people have no app, which is why such a workflow has another step.
                let is_push = !send.channels.is_empty() && send.channel_kinds().iter().all(|channel| channel.is_push());
                let lacks_app = cause == MissCause::NoAddress && is_push && workflow.sends().count() > 1;
                misses.extend(self.trigger.miss(&send.class, if lacks_app { MissCause::NoDevice } else { cause }, 1));
            }
        }
        if let Some(cause) = state.end().and_then(|end| Subject::RemainingSteps(end).miss_cause())
            && saved_state.is_none_or(|saved| saved.end() != state.end())
            && let Some(class) = first_required_class(workflow, state.unfinished_step(), policy)
        {
            misses.extend(self.trigger.miss(class, cause, 1));
        }
        misses
    }
}
