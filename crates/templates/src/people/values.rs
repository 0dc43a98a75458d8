//! The template variables about people. Like the brand, a person has every member, and those that are unset are `none`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use belfry_core::crypto::actors::FrozenActor;
use belfry_core::person::Person;
use minijinja::value::{Enumerator, Object, Value};

use super::attributes::AttributeTexts;
use super::stand_ins::{MissingActor, TEXT_VARIABLE};
use super::{ANY_ATTRIBUTE, People, PeopleUsed, SAMPLE_ATTRIBUTE, is_stand_in, names};
use crate::inputs::RenderInputs;

const ERASED_ID: &str = "erased";

/// A map that may have one value for all unknown keys. It is false if all its members are.
#[derive(Debug, Default)]
struct Lookup {
    members: BTreeMap<String, Value>,
    fallback: Option<Value>,
    /// The recipient's `locale`. It is not among `members`, so that `belfry.recipient|tojson` in a message from version
    /// 0.5 still renders the same.
    locale: Option<Value>,
    /// See [`MissingActor::was_read`].
    was_read: Option<Arc<AtomicBool>>,
}

impl Object for Lookup {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        if let (Some(was_read), Some("avatar_url" | "attributes")) = (&self.was_read, key.as_str()) {
            was_read.store(true, Ordering::Relaxed);
        }
        if let (Some(locale), Some("locale")) = (&self.locale, key.as_str()) {
            return Some(locale.clone());
        }
        key.as_str().and_then(|key| self.members.get(key)).or(self.fallback.as_ref()).cloned()
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Values(self.members.keys().map(|key| Value::from(key.as_str())).collect())
    }

    fn is_true(self: &Arc<Self>) -> bool {
        self.members.values().any(Value::is_true)
    }
}

fn text(text: Option<&str>) -> Value {
    text.filter(|text| !text.is_empty()).map_or_else(|| Value::from(()), Value::from)
}

fn members(person: &Person, texts: &mut AttributeTexts) -> BTreeMap<String, Value> {
    let mut attributes =
        BTreeMap::from_iter(person.attributes.iter().map(|(name, value)| (name.clone(), texts.add(value))));
    let fallback = attributes.remove(ANY_ATTRIBUTE);
    let members = [
        ("id", text(Some(&person.id))),
        ("name", text(person.name.as_deref())),
        ("avatar_url", person.avatar_url.as_deref().map_or_else(|| Value::from(()), Value::from)),
        ("attributes", Value::from_object(Lookup { members: attributes, fallback, ..Lookup::default() })),
    ];
    members.map(|(name, value)| (name.to_owned(), value)).into()
}

fn to_value(person: &Person, texts: &mut AttributeTexts) -> Value {
    Value::from_object(Lookup { members: members(person, texts), ..Lookup::default() })
}

fn missing_actor_value(id: &str, locale: &str, missing: &MissingActor) -> Value {
    let person = Person {
        id: id.to_owned(),
        name: Some(names::someone(locale).to_owned()),
        avatar_url: missing.text.map(str::to_owned),
        attributes: missing.text.map(|text| (ANY_ATTRIBUTE.to_owned(), text.to_owned())).into_iter().collect(),
    };
    Value::from_object(Lookup {
        // A stand-in is no stored value.
        members: members(&person, &mut AttributeTexts::default()),
        fallback: None,
        locale: None,
        was_read: Some(Arc::clone(&missing.was_read)),
    })
}

/// Returns the members of `belfry` that a template uses, and adds their attributes to `texts`.
pub fn variables(
    inputs: &RenderInputs,
    used: PeopleUsed,
    locale: &str,
    missing: &MissingActor,
    texts: &mut AttributeTexts,
) -> Vec<(&'static str, Value)> {
    let no_people = People::default();
    let people = inputs.people.as_deref().unwrap_or(&no_people);
    let mut known = people.actors.iter().flat_map(|actor| &actor.person).chain(&people.recipient);
    let reads_sample = used.attributes && known.any(|person| person.attributes.contains_key(ANY_ATTRIBUTE));
    let stand_in_text = missing.text.or(reads_sample.then_some(SAMPLE_ATTRIBUTE));
    let mut variables = Vec::from_iter(stand_in_text.map(|text| (TEXT_VARIABLE, Value::from(text))));
    if used.recipient {
        let only_id = Person { id: inputs.to.recipient.clone().unwrap_or_default(), ..Person::default() };
        let person = people.recipient.as_ref().unwrap_or(&only_id);
        let own_locale = text(inputs.locale.as_deref().or_else(|| is_stand_in(person).then_some(locale)));
        let recipient = Lookup { members: members(person, texts), locale: Some(own_locale), ..Lookup::default() };
        variables.push(("recipient", Value::from_object(recipient)));
    }
    if !used.actor {
        return variables;
    }
    let no_actor = to_value(&Person::default(), texts);
    let mut actor_value = |actor: &FrozenActor| match &actor.person {
        Some(person) => to_value(person, texts),
        None => missing_actor_value(ERASED_ID, locale, missing),
    };
    variables.push(("actor", people.latest_actor().map_or(no_actor, &mut actor_value)));
    if used.actor_list {
        let values = Vec::from_iter(people.actors.iter().map(actor_value));
        let count = values.len() + people.unlisted;
        let mut named = Vec::from_iter(&people.actors);
        // An inbox shows the latest actor's avatar, so a shortened list starts with them.
        if let Some(leading) =
            people.latest.filter(|_| count > names::MAX_NAMES).and_then(|latest| named.get_mut(..=latest))
        {
            leading.rotate_right(1);
        }
        let mut known_names = Vec::from_iter(named.iter().filter_map(|actor| actor.person.as_ref()?.name.as_deref()));
        if known_names.is_empty() && count > 0 {
            known_names.push(names::someone(locale));
        }
        let ids =
            people.actors.iter().map(|actor| actor.person.as_ref().map_or(ERASED_ID, |person| &person.id).to_owned());
        let members = ids.zip(values.iter().cloned()).collect();
        let unknown = missing_actor_value("", locale, missing);
        variables.extend([
            ("actors", Value::from(values)),
            ("actor_count", Value::from(count)),
            ("actor_names", text(names::summarize(&known_names, count, locale).as_deref())),
            ("actors_by_id", Value::from_object(Lookup { members, fallback: Some(unknown), ..Lookup::default() })),
        ]);
    }
    variables
}
