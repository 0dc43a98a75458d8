//! A trigger's inline people and its actor. Changes to profiles are stored with the trigger and applied afterwards, so
//! a duplicate or refused request changes none, and a worker completes them after a crash.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use belfry_accept::content_check::ContentCheck;
use belfry_accept::templates::LoadedTemplates;
use belfry_core::crypto::actors::FrozenActor;
use belfry_core::person::Person;
use belfry_core::platform::Platform;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::topics::TopicStore;
use belfry_core::records::{Result, Tracked};
use belfry_directory::recipients::RecipientService;
use belfry_directory::recipients::guests::is_guest;
use belfry_directory::recipients::profiles::PlannedMerge;
use belfry_directory::recipients::request::InlineRecipient;
use belfry_domain::UnixMs;
use belfry_domain::workflow::Workflow;
use belfry_request::fields::FieldProblem;
use belfry_service::workflows::ERASED_ACTOR;
use belfry_templates::people::{People, PeopleUsed};

use super::guests::Guest;
use super::record::{Phase, TriggerContent, TriggerRecords, TriggerState};
use super::request::TriggerRequest;

/// Returns the actors of triggers, which are oldest first.
pub fn actors_of<'a>(triggers: impl IntoIterator<Item = &'a TriggerContent>) -> People {
    let events = triggers.into_iter().map(|content| Some((content.actor.as_ref()?, content.frozen_actor.as_ref())));
    People::from_events(&Vec::from_iter(events))
}

/// Built-in templates use the actor's name if the data has no `author` or `inviter`.
pub(super) fn explain_nameless_actor(problems: &mut [FieldProblem], content: &TriggerContent, used: &[PeopleUsed]) {
    let name = content.frozen_actor.as_ref().and_then(|actor| actor.person.as_ref()?.name.as_ref());
    if content.actor.is_none() || name.is_some() || !used.iter().any(|used| used.actor) {
        return;
    }
    for problem in problems.iter_mut().filter(|problem| matches!(&*problem.pointer, "/data/author" | "/data/inviter")) {
        problem.detail.push_str(", and the actor has no `name` to use instead");
    }
}

impl TriggerState {
    pub(super) const fn has_pending_profiles(&self) -> bool {
        matches!(&self.phase, Phase::FanOut(audience) if !audience.profiles.is_empty())
    }
}

/// Plans and applies the changes that triggers make to profiles.
pub(crate) struct TriggerPeople {
    pub trigger_records: Arc<TriggerRecords>,
    pub recipients: Arc<RecipientService>,
    pub topics: Arc<dyn TopicStore>,
    pub content_check: Arc<dyn ContentCheck>,
    pub platform: Arc<Platform>,
}

impl TriggerPeople {
    /// Returns what each of the workflow's templates reads about people.
    pub(super) fn people_used(&self, workflow: &Workflow, templates: &LoadedTemplates) -> Vec<PeopleUsed> {
        workflow.sends().filter_map(|(_, send)| self.people_used_by(&send.template, templates)).collect()
    }

    pub(super) fn people_used_by(&self, template: &str, templates: &LoadedTemplates) -> Option<PeopleUsed> {
        let check = templates.content_check(Some(template), &*self.content_check);
        Some(check.people_used(&check.pin_template(template, None).ok()?))
    }

    /// Adds the changes of profiles to the request's audience, and the actor to `content`. Returns any problems.
    pub(super) async fn plan_people(
        &self,
        owner: &Owner,
        request: &mut TriggerRequest,
        content: &mut TriggerContent,
        used: &[PeopleUsed],
        written_at: Option<UnixMs>,
    ) -> Result<Vec<FieldProblem>> {
        let merges = loop {
            let people = if request.is_partial { request.people.clone() } else { std::mem::take(&mut request.people) };
            match self.recipients.plan_merges(owner, people, written_at).await? {
                Ok(merges) => break merges,
                Err(problems) if std::mem::take(&mut request.is_partial) => request.skip_profiles(problems),
                Err(problems) => return Ok(problems),
            }
        };
        // A schedule's slot that was read before one of its people was deleted must not store them again.
        let deleted = match written_at {
            Some(at) => {
                let new_people = merges.iter().filter(|merge| merge.write.is_new);
                let new_ids = new_people.map(|merge| merge.write.id.clone()).collect();
                self.recipients.find_deleted_since(owner, &new_ids, at).await?
            }
            None => BTreeSet::new(),
        };
        request.audience.recipients.retain(|id| !deleted.contains(id));
        let policy = (self.platform.policy)();
        for PlannedMerge { write, is_change, replaces_address, renews_times, merged, .. } in merges {
            request.replaces_address |= replaces_address && !is_guest(&write.id);
            if content.actor.as_ref() == Some(&write.id) {
                let mut actor =
                    Person::new(&write.id, self.platform.vault.readable_identity(owner, &write.id, &merged.profile));
                if used.iter().any(|used| used.actor && used.attributes) {
                    actor.attributes = merged.profile.attributes;
                }
                let is_needed = actor.has_identity() || used.iter().any(|used| used.nameless_actors);
                content.frozen_actor = is_needed.then(|| actor.into());
                // A schedule goes on after its actor is erased.
                if write.id == ERASED_ACTOR {
                    content.frozen_actor = Some(FrozenActor::default());
                }
            }
            if let Some(patch) = write.guest_description().filter(|_| request.audience.recipients.contains(&write.id)) {
                content.guests.insert(write.id.clone(), Guest::new(&self.platform.secret, owner, patch));
            }
            let needs_write = is_change || renews_times;
            if needs_write
                && !deleted.contains(&write.id)
                && policy.regions.intent_home(&owner.tenant, Some(&write.id)).is_none()
            {
                request.audience.profiles.push(write);
            }
        }
        Ok(Vec::new())
    }

    /// Writes a stored trigger's pending profiles, if it has any, and makes its fan-out due.
    pub(crate) async fn write_pending_profiles(&self, mut record: Tracked<TriggerState>) -> Result<()> {
        let writes = match &mut record.value.phase {
            Phase::FanOut(audience) if !audience.profiles.is_empty() => std::mem::take(&mut audience.profiles),
            _ => return Ok(()),
        };
        let owner = record.value.owner();
        let created_at = record.value.created_at;
        let new_ids: Vec<String> = writes.iter().filter(|write| write.is_new).map(|write| write.id.clone()).collect();
        self.recipients.write_profiles(&owner, writes, created_at).await?;
        record.value.due_at = self.platform.clock.now();
        let is_saved = self.trigger_records.save_trigger(record).await;
        if is_saved != Ok(true) {
            // An erasure may have changed the trigger after it was read.
            for id in new_ids {
                self.recipients.remove_if_erased_since(&owner, &id, created_at).await?;
            }
        }
        is_saved.map(drop)
    }
}

/// Finds a guest who has another guest's email address. A trigger has one run for each address, so one would get nothing.
pub(super) fn shared_guest_email(people: &[(String, InlineRecipient)]) -> Option<FieldProblem> {
    let mut earlier = BTreeMap::new();
    for (pointer, InlineRecipient { id, patch }) in people.iter().filter(|(_, person)| is_guest(&person.id)) {
        for (field, value) in [("name", patch.name()), ("phone", patch.phone().map(str::to_owned))] {
            if value.is_some_and(|value| *earlier.entry((id, field)).or_insert_with(|| value.clone()) != value) {
                let detail = format!(
                    "has the `email` of another guest, but another `{field}`; give each an `id` or a trigger of their own"
                );
                return Some(FieldProblem::new(pointer.clone(), detail));
            }
        }
    }
    None
}
