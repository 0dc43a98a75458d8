//! The recipient and the actors of a notification, as they were when it was accepted.

pub(crate) mod attributes;
mod names;
pub(crate) mod stand_ins;
pub(crate) mod steps;
pub(crate) mod values;

use std::collections::{BTreeMap, BTreeSet};

use belfry_core::crypto::actors::FrozenActor;
use belfry_core::message::InboxActors;
use belfry_core::person::Person;
use serde::{Deserialize, Serialize};

use crate::files::TemplateFiles;

/// Further actors are only counted, except for the latest.
pub const MAX_ACTORS: usize = 50;
const MAX_ACTOR_BYTES: usize = 64 * 1024;

/// The attribute of a stand-in that answers for every other. No profile can have it.
const ANY_ATTRIBUTE: &str = "";
const SAMPLE_ATTRIBUTE: &str = "1";
const SAMPLE_RECIPIENT_ID: &str = "sample";
const SAMPLE_AVATAR_URL: &str = "https://example.com/avatar.png";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct People {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recipient: Option<Person>,
    /// Distinct, in the order in which they first acted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub actors: Vec<FrozenActor>,
    /// The index in `actors` of the last event's actor.
    #[serde(skip_serializing_if = "Option::is_none")]
    latest: Option<usize>,
    /// The number of distinct actors who are not in `actors`.
    unlisted: usize,
    /// The results of the recipient's earlier workflow steps, as JSON text. Empty text asks for stand-ins, and `null`
    /// for the stand-in of one step.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub steps: Option<String>,
}

/// The actor of one event: what tells them from others, and what was frozen of them.
pub type EventActor<'a, Id> = Option<(Id, Option<&'a FrozenActor>)>;

impl People {
    /// Collects the actors of events, which are oldest first.
    #[must_use]
    pub fn from_events<Id: Ord>(events: &[EventActor<'_, Id>]) -> Self {
        let newest: BTreeMap<_, _> = events.iter().flatten().filter_map(|(id, actor)| Some((id, (*actor)?))).collect();
        let latest_id = events.last().and_then(Option::as_ref).map(|(id, _)| id);
        let mut people = Self::default();
        let mut seen = BTreeSet::new();
        let mut bytes = 0;
        for (id, _) in events.iter().flatten().filter(|(id, _)| seen.insert(id)) {
            let is_latest = Some(id) == latest_id;
            let has_room = people.actors.len() < MAX_ACTORS && bytes < MAX_ACTOR_BYTES;
            let Some(&actor) = newest.get(id).filter(|_| has_room || is_latest) else {
                people.unlisted += 1;
                continue;
            };
            if is_latest {
                people.latest = Some(people.actors.len());
            }
            bytes += actor.stored_bytes();
            people.actors.push(actor.clone());
        }
        people
    }

    /// Returns the people of a digest, given those of its items, oldest first.
    #[must_use]
    pub fn merge(items: &[Self]) -> Option<Box<Self>> {
        let actors = items.iter().flat_map(|item| item.actors.iter().map(Some).chain([item.latest_actor()]));
        let events = Vec::from_iter(actors.map(|actor| Some((actor?.key(), actor))));
        let mut merged = Self { recipient: items.last()?.recipient.clone(), ..Self::from_events(&events) };
        merged.unlisted += items.iter().map(|item| item.unlisted).max()?;
        merged.unless_empty()
    }

    /// Returns the people of a preview, with stand-ins for those who are not given. The last actor is the latest.
    #[must_use]
    pub fn for_preview(recipient: Option<Person>, mut actors: Vec<Person>) -> Self {
        if actors.is_empty() {
            actors = vec![stand_in("jonas", "Jonas Berg"), stand_in("maya", "Maya Patel")];
        }
        let actors = Vec::from_iter(actors.into_iter().map(|person| (person.id.clone(), FrozenActor::from(person))));
        let events = Vec::from_iter(actors.iter().map(|(id, actor)| Some((id, Some(actor)))));
        Self::from_events(&events)
            .with_recipient(recipient.unwrap_or_else(sample_recipient))
            .with_steps(Some(String::new()))
    }

    #[must_use]
    pub fn with_recipient(self, recipient: Person) -> Self {
        Self { recipient: Some(recipient), ..self }
    }

    #[must_use]
    pub fn with_steps(self, steps: Option<String>) -> Self {
        Self { steps, ..self }
    }

    /// Returns what a notification needs to store, if anything.
    #[must_use]
    pub fn retain_used(mut self, used: PeopleUsed, has_inbox: bool) -> Option<Box<Self>> {
        if let Some(recipient) = self.recipient.as_mut().filter(|_| !used.attributes) {
            recipient.attributes.clear();
        }
        self.recipient.take_if(|person| !used.recipient || !person.has_identity() && person.attributes.is_empty());
        self.steps.take_if(|_| !used.steps);
        if !used.actor_list {
            let latest = self.latest_actor().filter(|_| used.actor || has_inbox).cloned();
            self = Self { latest: latest.is_some().then_some(0), actors: Vec::from_iter(latest), unlisted: 0, ..self };
        }
        self.unless_empty()
    }

    /// Only counts the actors who have neither name nor avatar, as if their triggers had not stored them.
    pub fn drop_nameless_actors(&mut self) {
        let is_named = |actor: &FrozenActor| actor.person.as_ref().is_some_and(Person::has_identity);
        let count = self.actors.len() + self.unlisted;
        let latest = self.latest.filter(|_| self.latest_actor().is_some_and(is_named));
        self.latest = latest.map(|index| self.actors[..index].iter().filter(|actor| is_named(actor)).count());
        self.actors.retain(is_named);
        self.unlisted = if self.actors.is_empty() { 0 } else { count - self.actors.len() };
    }

    /// Leaves only the ciphertext of sealed actors.
    pub fn conceal_actors(&mut self) {
        self.actors.iter_mut().filter(|actor| actor.key().is_some()).for_each(|actor| actor.person = None);
    }

    pub(crate) fn for_inbox(&self) -> Option<Box<InboxActors>> {
        let keys =
            Vec::from_iter(self.actors.iter().filter(|actor| actor.person.is_some()).filter_map(FrozenActor::key));
        let latest = self.latest_actor().and_then(|actor| actor.person.clone());
        let latest = latest.map(|person| Person { attributes: BTreeMap::new(), ..person });
        (!keys.is_empty()).then(|| Box::new(InboxActors { latest, keys }))
    }

    fn latest_actor(&self) -> Option<&FrozenActor> {
        self.actors.get(self.latest?)
    }

    fn unless_empty(self) -> Option<Box<Self>> {
        (self.recipient.is_some() || !self.actors.is_empty() || self.steps.is_some()).then(|| Box::new(self))
    }
}

/// Stands in for recipients who are not known yet. Every attribute is `1`, which serves as text and as a number.
#[must_use]
pub fn sample_recipient() -> Person {
    stand_in(SAMPLE_RECIPIENT_ID, "Ann Lee")
}

/// Recognises the [`sample_recipient`], also once its unused attributes are dropped.
fn is_stand_in(recipient: &Person) -> bool {
    recipient.id == SAMPLE_RECIPIENT_ID && recipient.avatar_url.as_deref() == Some(SAMPLE_AVATAR_URL)
}

fn stand_in(id: &str, name: &str) -> Person {
    let attributes = [(ANY_ATTRIBUTE.to_owned(), SAMPLE_ATTRIBUTE.to_owned())].into();
    Person {
        id: id.to_owned(),
        name: Some(name.to_owned()),
        avatar_url: Some(SAMPLE_AVATAR_URL.to_owned()),
        attributes,
    }
}

/// What a template may read about people.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeopleUsed {
    pub recipient: bool,
    /// Any of the variables about actors.
    pub actor: bool,
    /// More than the latest actor.
    pub actor_list: bool,
    /// Whether an actor who has neither name nor avatar makes a difference.
    pub nameless_actors: bool,
    pub attributes: bool,
    pub steps: bool,
}

impl PeopleUsed {
    pub(crate) fn new(variables: &BTreeMap<String, Vec<String>>, files: &TemplateFiles) -> Self {
        let paths = || variables.values().flatten().filter_map(|path| path.strip_prefix("belfry."));
        // The list of variables omits the operand of a slice.
        let sliced_paths = || {
            let rests = files.template_sources().flat_map(|(_, text)| text.split("belfry.").skip(1));
            let operands = rests.filter_map(|rest| Some(rest.split_once('[')?.0));
            operands.filter(|path| path.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '.')))
        };
        let reads = |name: &str| paths().chain(sliced_paths()).any(|path| path.split('.').next() == Some(name));
        let counts_actors = reads("actors") || reads("actor_count");
        let actor_list = counts_actors || reads("actor_names") || reads("actors_by_id");
        let actor = actor_list || reads("actor");
        let recipient = reads("recipient");
        // Loops and macros hide a member from the list of variables, so search the text.
        let mentions = |member: &str| {
            // A filter's path may start with the member, as in `selectattr("attributes.vip")`.
            let quoted = ['"', '\''].map(|quote| [format!("{quote}{member}{quote}"), format!("{quote}{member}.")]);
            let forms = [quoted.as_flattened(), &[format!(".{member}"), "tojson".to_owned()]].concat();
            let mut texts = files.template_sources().map(|(_, text)| text.as_str()).chain(paths());
            texts.any(|text| forms.iter().any(|form| text.contains(form)))
        };
        let attributes = (actor || recipient) && mentions("attributes");
        let nameless_actors = counts_actors || actor && (attributes || mentions("id"));
        Self { recipient, actor, actor_list, nameless_actors, attributes, steps: reads("steps") }
    }
}
