//! The `[caps.<name>]` sections (frequency caps), and the classes that reference them.

use std::collections::BTreeMap;

use belfry_core::ports::caps::MAX_CAPS_PER_CALL;
use belfry_core::text::duration::ConfigDuration;
use belfry_core::text::suggestions::closest_match;
use belfry_domain::ChannelKind;
use belfry_domain::caps::{Cap, CapDimension, CapUnit, OverCapAction};
use serde::{Deserialize, Serialize};

use super::{ClassConfig, Config};

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct CapConfig {
    pub per: CapDimensionConfig,
    /// For `per = "prefix"`: how many leading digits of the phone number form the prefix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digits: Option<u8>,
    /// Defaults to `messages`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count: Option<CapUnit>,
    pub limit: u32,
    pub window: ConfigDuration,
    pub on_limit: OverCapAction,
    /// Only these channels are counted; empty means all. `templates` works the same way.
    #[serde(default, deserialize_with = "super::channel_list::deserialize")]
    pub channels: Vec<ChannelKind>,
    #[serde(default)]
    pub templates: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum CapDimensionConfig {
    Recipient,
    Address,
    Scope,
    Prefix,
}

impl CapConfig {
    /// Converts to the domain type. `classes` lists the classes that reference this cap.
    fn to_cap(&self, name: &str, classes: Vec<String>) -> Cap {
        let per = match self.per {
            CapDimensionConfig::Recipient => CapDimension::Recipient,
            CapDimensionConfig::Address => CapDimension::Address,
            CapDimensionConfig::Scope => CapDimension::Scope,
            CapDimensionConfig::Prefix => CapDimension::Prefix { digits: self.digits.unwrap_or_default() },
        };
        Cap {
            name: name.to_owned(),
            dimension: per,
            count: self.count.unwrap_or(CapUnit::Messages),
            limit: self.limit,
            window: self.window.0,
            when_full: self.on_limit,
            classes,
            channels: self.channels.clone(),
            templates: self.templates.clone(),
        }
    }
}

pub(super) fn classes_using_cap(classes: &BTreeMap<String, ClassConfig>, cap: &str) -> Vec<String> {
    let uses_cap = |class: &ClassConfig| class.caps.iter().any(|cap_name| cap_name == cap);
    classes.iter().filter(|(_, class)| uses_cap(class)).map(|(name, _)| name.clone()).collect()
}

/// The caps of each class that has any.
pub(super) fn caps_by_class(config: &Config) -> BTreeMap<String, Vec<Cap>> {
    let caps: BTreeMap<&str, Cap> = config
        .caps
        .iter()
        .map(|(name, cap)| (name.as_str(), cap.to_cap(name, classes_using_cap(&config.classes, name))))
        .collect();
    let resolve_caps =
        |class: &ClassConfig| class.caps.iter().filter_map(|name| caps.get(name.as_str()).cloned()).collect();
    let capped_classes = config.classes.iter().filter(|(_, class)| !class.caps.is_empty());
    capped_classes.map(|(name, class)| (name.clone(), resolve_caps(class))).collect()
}

/// Validates the caps and the classes' references to them, and returns (key, error message) pairs. `has_problem`
/// returns whether a key or any of its subkeys is already invalid, so that follow-on errors are not reported.
pub(super) fn validate(config: &Config, has_problem: &dyn Fn(&str) -> bool) -> Vec<(String, String)> {
    let mut all_problems = Vec::new();
    for (name, cap) in &config.caps {
        // A stored cap is created before the class that uses it is changed.
        let is_required = config.fixed_origin(&format!("caps.{name}")).is_some();
        if is_required && classes_using_cap(&config.classes, name).is_empty() && !has_problem("classes") {
            let message = format!("is not used by any class; add caps = [\"{name}\"] to a [classes.<name>] section");
            all_problems.push((format!("caps.{name}"), message));
        }
        for (key, problem) in validate_cap(name, cap) {
            let key = if key.is_empty() { format!("caps.{name}") } else { format!("caps.{name}.{key}") };
            all_problems.push((key, problem));
        }
    }
    let cap_names: Vec<&str> = config.caps.keys().map(String::as_str).collect();
    let cap_exists = |cap: &str| config.caps.contains_key(cap) || has_problem(&format!("caps.{cap}"));
    for (name, class) in &config.classes {
        let problems = validate_class_caps(class, &cap_exists, &cap_names).into_iter();
        all_problems.extend(problems.map(|problem| (format!("classes.{name}.caps"), problem)));
    }
    all_problems
}

/// Returns the key that the cap lacks, given its other keys.
pub(super) fn missing_key(cap: &CapConfig) -> Option<super::MissingKey> {
    matches!((cap.per, cap.digits), (CapDimensionConfig::Prefix, None)).then(|| super::MissingKey {
        name: "digits".to_owned(),
        hint: format!(": the prefix length, from 1 to {}", Cap::MAX_PREFIX_DIGITS),
    })
}

/// Returns (key within the cap's section, error message) pairs. An empty key means the whole section.
fn validate_cap(name: &str, cap: &CapConfig) -> Vec<(&'static str, String)> {
    let mut problems = Vec::new();
    match (cap.per, cap.digits) {
        (CapDimensionConfig::Recipient | CapDimensionConfig::Address | CapDimensionConfig::Scope, Some(_)) => {
            problems.push(("digits", "is only valid with per = \"prefix\"".into()));
        }
        (CapDimensionConfig::Prefix, _)
        | (CapDimensionConfig::Recipient | CapDimensionConfig::Address | CapDimensionConfig::Scope, None) => {}
    }
    if cap.per == CapDimensionConfig::Prefix
        && !cap.channels.is_empty()
        && !cap.channels.iter().any(|channel| channel.uses_phone())
    {
        problems.push(("channels", "must include sms or whatsapp: per = \"prefix\" counts phone numbers".into()));
    }
    let domain_problems = cap.to_cap(name, Vec::new()).validate();
    let already_reported = |key: &str| key == "digits" && cap.digits.is_none();
    problems.extend(
        domain_problems
            .into_iter()
            .filter(|error| !already_reported(error.key))
            .map(|error| (error.key, error.problem)),
    );
    problems
}

fn validate_class_caps(class: &ClassConfig, cap_exists: &dyn Fn(&str) -> bool, cap_names: &[&str]) -> Vec<String> {
    let mut problems = Vec::new();
    for (index, name) in class.caps.iter().enumerate() {
        if class.caps[..index].contains(name) {
            problems.push(format!("lists \"{name}\" twice"));
        } else if !cap_exists(name) {
            let suggestion = closest_match(name, cap_names.iter().copied());
            let hint = suggestion.map_or_else(
                || format!("define [caps.{name}]"),
                |suggestion| format!("did you mean \"{suggestion}\"?"),
            );
            problems.push(format!("unknown cap \"{name}\"; {hint}"));
        }
    }
    if class.caps.len() > MAX_CAPS_PER_CALL {
        problems.push(format!("lists {} caps; at most {MAX_CAPS_PER_CALL} can apply to one message", class.caps.len()));
    }
    problems
}
