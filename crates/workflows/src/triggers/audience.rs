//! Reads a trigger's audience page by page. A person is a member of a topic if they subscribe to it when the fan-out
//! reads their page.

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::ports::deliveries::Owner;
use belfry_core::records::Result;
use belfry_directory::recipients::profiles::ProfileWrite;
use belfry_domain::Key;
use belfry_domain::workflow::{RunId, Step, TriggerId, Workflow};
use belfry_request::fields::FieldProblem;
use serde::{Deserialize, Serialize};

use super::fan_out::FanOuts;

/// The part of a trigger's audience that has no runs yet.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Audience {
    pub recipients: Vec<String>,
    pub topics: Vec<String>,
    /// The cursor in the subscriber list of `topics[0]`.
    pub after: Option<String>,
    /// The actor and the request's `exclude`.
    pub excluded: BTreeSet<String>,
    /// The changes of inline people that are not known to be stored. No run starts before they are.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub profiles: Vec<ProfileWrite>,
    /// With `start_at`: the lists that the trigger is in until the fan-out has finished.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waiting_lists: Vec<Key>,
}

impl Audience {
    pub fn only_recipient(&self) -> Option<String> {
        self.recipients.first().filter(|_| self.topics.is_empty() && self.recipients.len() == 1).cloned()
    }

    /// Returns the runs that `drop_muted` must spare although the trigger has topics.
    pub fn named_runs(&self, id: TriggerId, workflow: &Workflow) -> BTreeSet<RunId> {
        let drops_muted = workflow.steps.iter().filter_map(Step::batch).any(|batch| batch.drop_muted);
        let named = self.recipients.iter().filter(|_| drops_muted && !self.topics.is_empty());
        named.map(|recipient| RunId::new(id, recipient)).collect()
    }

    pub fn is_empty(&self) -> bool {
        self.recipients.is_empty() && self.topics.is_empty()
    }
}

/// Who got no run, and why. A person is counted once for each topic or list through which they were reached.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkippedRecipients {
    /// The actor, and those in `exclude`.
    pub excluded: u64,
    /// Subscribers who have muted the topic. They still get a run if they are reached in another way.
    pub muted: u64,
    pub other_region: u64,
    /// The indexes in `to.recipients` of values that are not recipient ids or valid profiles.
    pub invalid: Vec<u16>,
    /// Topics without subscribers. A topic exists only while it has subscribers, so this includes unknown topics.
    pub empty_topics: Vec<String>,
    /// The first problems of the inline profiles that `partial` has left out, by JSON pointer.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub invalid_profiles: BTreeMap<String, String>,
}

impl SkippedRecipients {
    const MAX_PROFILE_PROBLEMS: usize = 20;
    /// A pointer can end in a name that the caller chose.
    const MAX_POINTER_CHARS: usize = 128;

    pub(super) fn add_profile_problems(&mut self, problems: Vec<FieldProblem>) {
        for problem in problems.into_iter().take(Self::MAX_PROFILE_PROBLEMS - self.invalid_profiles.len()) {
            self.invalid_profiles
                .insert(problem.pointer.chars().take(Self::MAX_POINTER_CHARS).collect(), problem.detail);
        }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// One page of an audience.
pub(super) struct AudiencePage {
    /// The recipients who get a run.
    pub recipients: BTreeSet<String>,
    /// The audience after this page.
    pub rest: Audience,
    /// Who was skipped in this page and all earlier ones.
    pub skipped: SkippedRecipients,
}

impl FanOuts {
    /// Reads the next page of up to `limit` people.
    pub(super) async fn read_audience_page(
        &self,
        owner: &Owner,
        audience: &Audience,
        skipped: &SkippedRecipients,
        limit: u16,
        ignores_mutes: bool,
    ) -> Result<AudiencePage> {
        let (mut audience, mut skipped) = (audience.clone(), skipped.clone());
        let named_count = audience.recipients.len().min(limit.into());
        let mut recipients: BTreeSet<String> = audience.recipients.drain(..named_count).collect();
        let mut remaining_capacity = limit.saturating_sub(u16::try_from(named_count).unwrap_or(limit));
        while remaining_capacity > 0 && !audience.topics.is_empty() {
            let topic = &audience.topics[0];
            let page =
                self.topics.list_subscribers(owner, topic, audience.after.as_deref(), remaining_capacity).await?;
            if audience.after.is_none() && page.items.is_empty() && page.next_cursor.is_none() {
                skipped.empty_topics.push(topic.clone());
            }
            remaining_capacity =
                remaining_capacity.saturating_sub(u16::try_from(page.items.len().max(1)).unwrap_or(remaining_capacity));
            for subscriber in page.items {
                // A mute decides who gets a run, so it cannot spare only some of the workflow's steps.
                if subscriber.is_muted && !ignores_mutes {
                    skipped.muted += 1;
                } else {
                    recipients.insert(subscriber.recipient);
                }
            }
            audience.after = page.next_cursor;
            if audience.after.is_none() {
                audience.topics.remove(0);
            }
        }
        let policy = (self.policy)();
        recipients.retain(|recipient| {
            let is_excluded = audience.excluded.contains(recipient);
            let is_in_other_region = !is_excluded
                && policy.regions.is_enabled()
                && policy.regions.intent_home(&owner.tenant, Some(recipient.as_str())).is_some();
            skipped.excluded += u64::from(is_excluded);
            skipped.other_region += u64::from(is_in_other_region);
            !is_excluded && !is_in_other_region
        });
        Ok(AudiencePage { recipients, rest: audience, skipped })
    }
}
