//! The versions of the rendering rules. A notification keeps the version that it was accepted with, so that a
//! correction never changes a message that may already have been sent.

use minijinja::{Environment, Error, Output, State, Value};
use serde::{Deserialize, Serialize};

use crate::nulls::{self, NULL_PROBLEM};
use crate::{comparisons, language, regional};

/// Stands for null in a JSON file until it is known whether it is inside a string. Values print it escaped.
const NULL_MARKER: char = '\u{1}';

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RenderRules {
    /// The template engine's own comparisons and nulls, and the formats of the file's locale.
    #[default]
    V1,
    /// Numeric text compares as a number, null counts as absent, and formats follow the reader's region.
    V2,
    /// Generated text keeps URLs whole, tracking honours other senders' marks, and values are fitted to the limits of
    /// Slack and WhatsApp.
    V3,
    /// `currency` rounds only when asked to, and generated text leaves out everything that is hidden.
    V4,
    /// A person's attributes mean what they do in a workflow's condition, and a webhook's body names the recipient.
    V5,
    /// A number with an exponent prints as a decimal, and an undefined `zone=` is an error.
    V6,
    /// A value cannot leave a change of text direction open, and `plural` knows more languages.
    V7,
}

impl RenderRules {
    pub const CURRENT: Self = Self::V7;

    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Adds what a template that was rewritten for [`RenderRules::V2`] needs.
pub(crate) fn register(env: &mut Environment<'static>) {
    comparisons::register(env, &[]);
    // The inserted filters use fuel too.
    env.set_fuel(env.fuel().map(|fuel| fuel + fuel / 4));
    nulls::register(env);
    env.set_formatter(write_value);
}

pub(crate) fn write_value(out: &mut Output, state: &mut State, value: &Value) -> Result<(), Error> {
    if value.is_none() && language::is_in_json(state) && regional::is_json_part(state) {
        return Ok(write!(out, "{NULL_MARKER}")?);
    }
    let region = regional::region_for_text(state, value);
    let region = region.as_deref();
    let is_guarded = region.is_some_and(|region| region.rules >= RenderRules::V7);
    let cleaned = value.as_str().filter(|_| is_guarded).and_then(without_open_direction).map(Value::from);
    let value = cleaned.as_ref().unwrap_or(value);
    if !region.zip(value.as_str()).is_some_and(|(region, text)| regional::needs_isolation(state, text, region)) {
        return language::write_in_region(out, state, value, region);
    }
    // FIRST STRONG ISOLATE and POP DIRECTIONAL ISOLATE.
    out.write_str("\u{2068}")?;
    language::write_in_region(out, state, value, region)?;
    Ok(out.write_str("\u{2069}")?)
}

/// Returns the text without its direction controls if they are not properly paired. They would otherwise reorder the
/// text that follows, or end the isolation around the value.
fn without_open_direction(text: &str) -> Option<String> {
    const END_EMBEDDING: char = '\u{202c}';
    const END_ISOLATE: char = '\u{2069}';
    let is_control = |character: &char| matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..=END_ISOLATE);
    if text.is_ascii() {
        return None;
    }
    let mut expected_ends = Vec::new();
    let is_nested = text.chars().filter(is_control).all(|control| match control {
        END_EMBEDDING | END_ISOLATE => expected_ends.pop() == Some(control),
        _ => {
            expected_ends.push(if control < '\u{2066}' { END_EMBEDDING } else { END_ISOLATE });
            true
        }
    });
    (!is_nested || !expected_ends.is_empty()).then(|| text.chars().filter(|character| !is_control(character)).collect())
}

/// Writes the nulls of a rendered JSON file as `null`.
///
/// # Errors
/// If one is inside a string, where it would be read as a word.
pub(crate) fn write_json_nulls(json: String) -> Result<String, String> {
    if !json.contains(NULL_MARKER) {
        return Ok(json);
    }
    let mut is_in_string = false;
    let mut characters = json.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => drop(characters.next()),
            '"' => is_in_string = !is_in_string,
            NULL_MARKER if is_in_string => return Err(format!("a value inside a string {NULL_PROBLEM}")),
            _ => {}
        }
    }
    Ok(json.replace(NULL_MARKER, "null"))
}
