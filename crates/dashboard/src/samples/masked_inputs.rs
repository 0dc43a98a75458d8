//! Masks what identifies a person in the inputs of a broadcast's messages. This happens before rendering, because a
//! template can put any value anywhere in a message.

use std::collections::BTreeMap;

use belfry_core::message::Address;
use belfry_domain::ChannelKind;
use belfry_request::address;
use belfry_service::broadcasts::attributes::may_be_address;
use belfry_templates::inputs::{ContentSource, RenderInputs};
use serde_json::value::to_raw_value;
use serde_json::{Map, Value};

use crate::masking::{MIN_SHARED_BY, mask_text};

/// Stand-ins for names, so that a greeting reads as it will for a recipient. They do not depend on the real name.
const SAMPLE_FIRST_NAMES: [&str; 3] = ["Alex", "Dana", "Sam"];
const SAMPLE_LAST_NAME: &str = "Sample";

/// How many rows have each value, by the value's name and its JSON.
struct ValueCounts(BTreeMap<(String, String), u64>);

impl ValueCounts {
    fn new(rows: &[&mut RenderInputs]) -> Self {
        let mut counts = BTreeMap::new();
        for inputs in rows {
            let person = inputs.people.iter().flat_map(|people| &people.recipient);
            let attributes = person.flat_map(|person| &person.attributes);
            let mut values = template_data(inputs);
            values.extend(attributes.map(|(name, text)| (name.clone(), text.as_str().into())));
            for (name, value) in values {
                *counts.entry((name, value.to_string())).or_default() += 1;
            }
        }
        Self(counts)
    }

    fn is_common(&self, name: &str, value: &Value) -> bool {
        let count = self.0.get(&(name.to_owned(), value.to_string()));
        count.is_some_and(|count| *count >= MIN_SHARED_BY) && !may_be_address(&value.to_string())
    }
}

fn template_data(inputs: &RenderInputs) -> Map<String, Value> {
    let ContentSource::Template { data, .. } = &inputs.source else { return Map::new() };
    serde_json::from_str(data.get()).unwrap_or_default()
}

/// Keeps the value's type, and short numbers, so that the template can still compute with it.
fn mask_value(value: &mut Value) {
    match value {
        Value::String(text) => mask_string(text),
        Value::Number(number) if may_be_address(&number.to_string()) => *value = 0.into(),
        Value::Array(items) => items.iter_mut().for_each(mask_value),
        Value::Object(members) => members.values_mut().for_each(mask_value),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

fn mask_string(text: &mut String) {
    if text.starts_with("https://") || text.starts_with("http://") {
        *text = "https://masked.invalid/".into();
    } else if !text.is_empty() && (may_be_address(text) || text.parse::<f64>().is_err()) {
        *text = mask_text(text);
    }
}

/// Returns the stand-in for a variable or an attribute that holds a person's name.
fn sample_name(variable: &str, first_name: &str) -> Option<String> {
    match variable.to_lowercase().replace([' ', '_', '-'], "").as_str() {
        "name" | "fullname" => Some(format!("{first_name} {SAMPLE_LAST_NAME}")),
        "firstname" => Some(first_name.to_owned()),
        "lastname" => Some(SAMPLE_LAST_NAME.to_owned()),
        _ => None,
    }
}

/// An empty name stays empty, so that the sample shows the gap or the template's fallback.
fn mask_variable(variable: &str, text: &mut String, first_name: &str) {
    match sample_name(variable, first_name) {
        Some(name) if !text.is_empty() => *text = name,
        _ => mask_string(text),
    }
}

fn mask_destinations(inputs: &mut RenderInputs) {
    let to = &mut inputs.to;
    to.recipient = to.recipient.as_deref().map(mask_text);
    for mailbox in to.email.iter_mut().chain(&mut to.cc).chain(&mut to.bcc) {
        mailbox.name = None;
        mailbox.email = Address(address::mask(ChannelKind::Email, &mailbox.email));
    }
    to.phone = to.phone.as_ref().map(|phone| Address(address::mask(ChannelKind::Sms, phone)));
}

/// Keeps the values that `shared_data` gives to all rows, and those that several rows have in common.
pub(super) fn mask_inputs(rows: Vec<&mut RenderInputs>, shared_data: &Value) {
    let counts = ValueCounts::new(&rows);
    for (inputs, first_name) in rows.into_iter().zip(SAMPLE_FIRST_NAMES.into_iter().cycle()) {
        mask_destinations(inputs);
        for person in inputs.people.iter_mut().flat_map(|people| &mut people.recipient) {
            person.id = mask_text(&person.id);
            person.name = person.name.as_ref().and(sample_name("name", first_name));
            person.avatar_url = None;
            for (name, text) in &mut person.attributes {
                if !counts.is_common(name, &text.as_str().into()) {
                    mask_variable(name, text, first_name);
                }
            }
        }
        let mut values = template_data(inputs);
        let ContentSource::Template { data, cells, .. } = &mut inputs.source else { continue };
        for (name, value) in &mut values {
            let is_typed_cell = cells.as_ref().is_some_and(|cells| cells.values.contains_key(name))
                && value.as_str().is_some_and(|text| !may_be_address(text));
            if !is_typed_cell && shared_data.get(name) != Some(value) && !counts.is_common(name, value) {
                match value {
                    Value::String(text) => mask_variable(name, text, first_name),
                    _ => mask_value(value),
                }
                cells.iter_mut().for_each(|cells| drop(cells.values.remove(name)));
            }
        }
        *data = to_raw_value(&values).unwrap_or_default();
    }
}
