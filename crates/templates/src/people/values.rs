//! The template variables about people. Like the brand, a person has every member, and those that are unset are `none`.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::person::Person;
use minijinja::value::{Enumerator, Object, Value};

use super::{ANY_ATTRIBUTE, People, PeopleUsed, names, stand_in};
use crate::inputs::RenderInputs;

/// A map that may have one value for all unknown keys. It is false if all its members are.
#[derive(Debug)]
struct Lookup {
    members: BTreeMap<String, Value>,
    fallback: Option<Value>,
}

impl Object for Lookup {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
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

fn to_value(person: &Person) -> Value {
    let mut attributes =
        BTreeMap::from_iter(person.attributes.iter().map(|(name, value)| (name.clone(), Value::from(value.as_str()))));
    let fallback = attributes.remove(ANY_ATTRIBUTE);
    // A stand-in's avatar is empty text, because printing `none` is an error.
    let avatar_url = if fallback.is_some() { Value::from("") } else { text(person.avatar_url.as_deref()) };
    let members = [
        ("id", text(Some(&person.id))),
        ("name", text(person.name.as_deref())),
        ("avatar_url", avatar_url),
        ("attributes", Value::from_object(Lookup { members: attributes, fallback })),
    ];
    Value::from_object(Lookup { members: members.map(|(name, value)| (name.to_owned(), value)).into(), fallback: None })
}

/// Returns the members of `belfry` that a template uses.
pub fn variables(inputs: &RenderInputs, used: PeopleUsed, locale: &str) -> Vec<(&'static str, Value)> {
    let no_people = People::default();
    let people = inputs.people.as_deref().unwrap_or(&no_people);
    let mut variables = Vec::new();
    if used.recipient {
        let only_id = Person { id: inputs.to.recipient.clone().unwrap_or_default(), ..Person::default() };
        variables.push(("recipient", to_value(people.recipient.as_ref().unwrap_or(&only_id))));
    }
    if !used.actor {
        return variables;
    }
    // A message that was accepted with a name must still render after an erasure.
    let erased = stand_in("erased", names::someone(locale), "");
    let nobody = Person::default();
    let latest = people.latest_actor().map_or(&nobody, |actor| actor.person.as_ref().unwrap_or(&erased));
    variables.push(("actor", to_value(latest)));
    if used.actor_list {
        let actors = Vec::from_iter(people.actors.iter().map(|actor| actor.person.as_ref().unwrap_or(&erased)));
        let values = Vec::from_iter(actors.iter().copied().map(to_value));
        let count = actors.len() + people.unlisted;
        let mut known_names =
            Vec::from_iter(people.actors.iter().filter_map(|actor| actor.person.as_ref()?.name.as_deref()));
        if known_names.is_empty() && count > 0 {
            known_names.push(names::someone(locale));
        }
        let members = actors.iter().map(|actor| actor.id.clone()).zip(values.iter().cloned()).collect();
        let unknown = to_value(&Person { id: String::new(), ..erased.clone() });
        variables.extend([
            ("actors", Value::from(values)),
            ("actor_count", Value::from(count)),
            ("actor_names", text(names::summarize(&known_names, count, locale).as_deref())),
            ("actors_by_id", Value::from_object(Lookup { members, fallback: Some(unknown) })),
        ]);
    }
    variables
}
