//! Detects mistyped `BELFRY_*` environment variables. Silently ignoring one would leave the server running with
//! different settings than its operator expects.

use belfry_core::text::suggestions::closest_match;

use super::platform::POD_IP_VAR;
use super::{BOOTSTRAP_KEY_ENV_VAR, ENV_PREFIX, FROM_ENV_VAR, SECTIONS};

const VARIABLE_PREFIX: &str = "BELFRY_";
/// Variables that Belfry reads in addition to those starting with [`ENV_PREFIX`].
const KNOWN_VARIABLES: [&str; 10] = [
    "BELFRY_API_KEY",
    BOOTSTRAP_KEY_ENV_VAR,
    "BELFRY_CONFIG",
    FROM_ENV_VAR,
    "BELFRY_HAND_OVER",
    "BELFRY_PAUSED",
    POD_IP_VAR,
    "BELFRY_RESTORE_IF_EMPTY",
    "BELFRY_ROLES",
    "BELFRY_SERVER",
];
/// Suffixes of the variables that Kubernetes sets in every pod when a service is named "belfry".
const KUBERNETES_SERVICE_SUFFIXES: [&str; 3] = ["SERVICE_HOST", "SERVICE_PORT", "PORT"];

#[derive(Debug, PartialEq, Eq)]
pub enum VariableKind {
    /// Belongs to other software, or is read elsewhere in Belfry.
    Ignored,
    /// Nothing reads the variable, which may be intentional.
    Unknown,
    /// Clearly meant for Belfry but not recognized; carries a message with the correct name.
    Mistyped(String),
}

/// Classifies a variable that does not start with [`ENV_PREFIX`].
pub fn classify_variable(name: &str) -> VariableKind {
    let Some(short_name) = name.strip_prefix(VARIABLE_PREFIX).filter(|short_name| !short_name.is_empty()) else {
        return VariableKind::Ignored;
    };
    let matches_kubernetes_variable = |prefix: &str| {
        short_name.strip_prefix(prefix).is_some_and(|suffix| suffix.is_empty() || suffix.starts_with('_'))
    };
    if KNOWN_VARIABLES.contains(&name) || KUBERNETES_SERVICE_SUFFIXES.into_iter().any(matches_kubernetes_variable) {
        return VariableKind::Ignored;
    }
    let mistyped_with_suggestion =
        |name: String| VariableKind::Mistyped(format!("unknown variable; did you mean {name}?"));
    if short_name.contains("__") {
        return mistyped_with_suggestion(format!("{ENV_PREFIX}{short_name}"));
    }
    let section_and_key =
        short_name.split_once('_').filter(|(section_name, _)| SECTIONS.contains(&section_name.to_lowercase().as_str()));
    if let Some((section_name, key)) = section_and_key {
        return mistyped_with_suggestion(format!("{ENV_PREFIX}{section_name}__{key}"));
    }
    let known_short_names = KNOWN_VARIABLES.map(|variable| variable[VARIABLE_PREFIX.len()..].to_lowercase());
    match closest_match(short_name, known_short_names.iter().map(String::as_str)) {
        Some(suggestion) => mistyped_with_suggestion(format!("{VARIABLE_PREFIX}{}", suggestion.to_uppercase())),
        None => VariableKind::Unknown,
    }
}
