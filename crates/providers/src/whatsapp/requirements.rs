//! The values that an approved template needs, read from each provider's list of templates. No I/O.

use std::collections::BTreeSet;

use belfry_core::message::whatsapp::ApprovedTemplate;
use serde_json::Value;

use super::catalog::Page;
use super::items;

#[derive(Default)]
pub(super) struct Requirements {
    /// Names or numbers.
    parameters: BTreeSet<String>,
    allows_other_parameters: bool,
    needs_header: bool,
    /// The indexes of the buttons that need a value.
    buttons: Vec<usize>,
}

impl Requirements {
    /// Returns what is wrong, without quoting a value.
    pub fn check(&self, values: &ApprovedTemplate) -> Result<(), String> {
        let numbered = (1_usize..).zip(&values.parameters);
        let given: BTreeSet<String> =
            numbered.map(|(number, parameter)| parameter.name.clone().unwrap_or_else(|| number.to_string())).collect();
        if let Some(missing) = list_placeholders(self.parameters.difference(&given)) {
            return Err(format!("`parameters` has no value for {missing}"));
        }
        if !self.allows_other_parameters
            && let Some(extra) = list_placeholders(given.difference(&self.parameters))
        {
            return Err(format!("it has no parameter {extra}"));
        }
        let filled = |kind: &'static str| {
            values.components.iter().filter(move |part| is(&part["type"], kind) && part["parameters"][0].is_object())
        };
        if self.needs_header && filled("header").next().is_none() {
            return Err("`components` has no value for the header".to_owned());
        }
        let has_button = |index: usize| {
            let as_text = index.to_string();
            values.is_authentication && index == 0
                || filled("button").any(|part| part["index"] == index || part["index"] == as_text)
        };
        match self.buttons.iter().find(|index| !has_button(**index)) {
            Some(index) => Err(format!("button {index} needs a value in `components`, or a login code in `code`")),
            None => Ok(()),
        }
    }

    fn from_meta(template: &Value) -> Self {
        let mut requirements = Self::default();
        for part in items(&template["components"]) {
            if is(&part["type"], "body") {
                requirements.parameters = placeholders(&part["text"]);
            } else if is(&part["type"], "header") {
                let is_media =
                    ["image", "video", "document", "location"].iter().any(|format| is(&part["format"], format));
                requirements.needs_header = is_media || !placeholders(&part["text"]).is_empty();
            }
            let buttons = items(&part["buttons"]).enumerate();
            let with_values = buttons.filter(|(_, button)| !placeholders(&button["url"]).is_empty());
            requirements.buttons.extend(with_values.map(|(index, _)| index));
        }
        if is(&template["category"], "authentication") {
            requirements.parameters = ["1".to_owned()].into();
        }
        requirements
    }

    /// A template can have several content types, of which Twilio chooses one. Only what all of them use is required.
    fn from_twilio(template: &Value) -> Self {
        let types = template["types"].as_object().into_iter().flatten();
        let used = types.map(|(kind, content)| match kind.as_str() {
            "whatsapp/authentication" => BTreeSet::from(["1".to_owned()]),
            _ => placeholders(content),
        });
        let parameters = used.reduce(|all, next| &all & &next).unwrap_or_default();
        Self { parameters, allows_other_parameters: true, ..Self::default() }
    }
}

pub(super) fn meta_name(name: &str, language: &str) -> String {
    format!("{name} {language}")
}

/// Leaves out templates that are not approved, such as one whose edit is in review.
pub(super) fn parse_meta_page(body: &Value) -> Option<Page> {
    let approved = body["data"].as_array()?.iter().filter(|template| is(&template["status"], "approved"));
    let templates = approved.filter_map(|template| {
        Some((meta_name(template["name"].as_str()?, template["language"].as_str()?), Requirements::from_meta(template)))
    });
    Some(Page { templates: templates.collect(), next_query: query_of(&body["paging"]["next"]) })
}

pub(super) fn parse_twilio_page(body: &Value) -> Option<Page> {
    let contents = body["contents"].as_array()?.iter();
    let templates = contents
        .filter_map(|template| Some((template["sid"].as_str()?.to_owned(), Requirements::from_twilio(template))));
    Some(Page { templates: templates.collect(), next_query: query_of(&body["meta"]["next_page_url"]) })
}

fn query_of(url: &Value) -> Option<String> {
    Some(url.as_str()?.split_once('?')?.1.to_owned())
}

fn is(value: &Value, name: &str) -> bool {
    value.as_str().is_some_and(|text| text.eq_ignore_ascii_case(name))
}

/// Returns the name of each `{{name}}` anywhere in `content`.
fn placeholders(content: &Value) -> BTreeSet<String> {
    let json = content.to_string();
    let names = json.split("}}").filter_map(|before| Some(before.rsplit_once("{{")?.1));
    let is_name =
        |name: &&str| !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    names.filter(is_name).map(str::to_owned).collect()
}

fn list_placeholders<'a>(names: impl Iterator<Item = &'a String>) -> Option<String> {
    names.map(|name| ["{{", name, "}}"].concat()).reduce(|list, name| format!("{list}, {name}"))
}
