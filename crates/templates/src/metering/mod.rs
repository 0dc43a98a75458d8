//! Charges fuel (the template engine's work budget) for work that the engine does not count: comparing, searching,
//! sorting or indexing large values. The engine counts only the top level of a list, and nothing for a string in a
//! comparison.
//!
//! Applies only to templates that tenants store through the API. The operator's own templates are not rewritten.

mod rewrite;

use std::borrow::Cow;

use minijinja::value::{StringInput, Value, ValueKind};
use minijinja::{Environment, Error, State, filters, tests};

use crate::language::data_free_error;

/// Name of the filter that charges for a value's full size, including nested values.
const FULL_SIZE_FILTER: &str = "metered";
/// Like [`FULL_SIZE_FILTER`], for the right side of `in`. An object costs no fuel there, because it is searched by key.
const CONTAINER_FILTER: &str = "metered_container";
/// Name of the filter that charges only for a string, which is scanned when it is indexed.
const TEXT_FILTER: &str = "metered_text";
/// Name of the filter that limits the size of an argument that is used once per item.
const ARGUMENT_LIMIT_FILTER: &str = "metered_per_item";
/// The global that marks a metered environment.
const ENABLED_GLOBAL: &str = "belfry metering";

/// The template engine charges one unit of fuel (its work budget) for this many bytes.
const BYTES_PER_FUEL_UNIT: usize = 64;
/// The fixed size in bytes that is charged for each value, in addition to its text.
const BYTES_PER_VALUE: usize = 8;
/// Maximum size of an argument that is used once per item, in bytes.
const MAX_PER_ITEM_ARGUMENT_BYTES: usize = 1_024;

/// Rewrites every file in the environment so that comparing, searching, sorting and indexing consume fuel.
///
/// # Errors
/// The path of a file that exceeds the parser's nesting limit once it is rewritten.
pub fn enable(environment: &mut Environment<'static>) -> Result<(), String> {
    let rewritten_files: Vec<(String, String)> = environment
        .templates()
        .filter_map(|(path, file)| Some((path.to_owned(), rewrite::rewrite(file.source(), environment.syntax())?)))
        .collect();
    for (path, source) in rewritten_files {
        environment.add_template_owned(path.clone(), source).map_err(|_| path)?;
    }
    environment.add_global(ENABLED_GLOBAL, true);
    environment
        .add_filter(FULL_SIZE_FILTER, |state: &State, value: Value| charge_full_size(state, &value).map(|()| value));
    environment
        .add_filter(CONTAINER_FILTER, |state: &State, value: Value| charge_container(state, &value).map(|()| value));
    environment.add_filter(TEXT_FILTER, |state: &State, value: Value| {
        state.consume_fuel(fuel_for(value.as_str().map_or(0, str::len))).map(|()| value)
    });
    environment.add_filter(ARGUMENT_LIMIT_FILTER, limit_per_item_argument);
    // The filter and tests below charge fuel themselves, because `select` and `map` can call them by name, which
    // bypasses the rewriting.
    environment.add_filter("trim", trim);
    environment.add_test("in", |state: &State, value: Value, container: Value| {
        charge_full_size(state, &value)?;
        charge_container(state, &container)?;
        tests::is_in(state, &value, &container)
    });
    environment.add_test("startingwith", is_starting_with);
    environment.add_test("endingwith", is_ending_with);
    Ok(())
}

/// Charges for searching `container`, if the template is metered.
///
/// # Errors
/// If the fuel runs out.
pub fn charge_search_if_enabled(state: &State, container: &Value) -> Result<(), Error> {
    let is_enabled = state.env().globals().any(|(name, _)| name == ENABLED_GLOBAL);
    if is_enabled { charge_container(state, container) } else { Ok(()) }
}

/// Removes the inserted filters from a piece of rewritten source, for an error message.
pub fn remove_filters(source: &str) -> String {
    let source = source.replace(&format!("|{TEXT_FILTER}"), "");
    [CONTAINER_FILTER, ARGUMENT_LIMIT_FILTER, FULL_SIZE_FILTER]
        .iter()
        .fold(source, |source, filter| source.replace(&format!(")|{filter} "), ""))
}

const fn fuel_for(bytes: usize) -> u64 {
    (bytes / BYTES_PER_FUEL_UNIT) as u64
}

fn charge_full_size(state: &State, value: &Value) -> Result<(), Error> {
    let remaining_fuel = state.fuel_levels().map_or(0, |(_, fuel_left)| fuel_left) as usize;
    state.consume_fuel(fuel_for(deep_size(value, (remaining_fuel + 1).saturating_mul(BYTES_PER_FUEL_UNIT))))
}

fn charge_container(state: &State, container: &Value) -> Result<(), Error> {
    if container.kind() == ValueKind::Map { Ok(()) } else { charge_full_size(state, container) }
}

/// Returns the size of a value and everything in it, in bytes. Stops counting above `limit`.
fn deep_size(value: &Value, limit: usize) -> usize {
    let mut size = BYTES_PER_VALUE + value.as_str().map_or(0, str::len);
    let kind = value.kind();
    if !matches!(kind, ValueKind::Seq | ValueKind::Iterable | ValueKind::Map) {
        return size;
    }
    // The JSON parser and the grammar limit the depth of a value, and so of this recursion.
    for item in value.try_iter().into_iter().flatten() {
        if size > limit {
            break;
        }
        if kind == ValueKind::Map {
            size += value.get_item(&item).map_or(0, |member| deep_size(&member, limit - size));
        }
        size += deep_size(&item, limit.saturating_sub(size));
    }
    size
}

fn limit_per_item_argument(value: Value) -> Result<Value, Error> {
    if deep_size(&value, MAX_PER_ITEM_ARGUMENT_BYTES) > MAX_PER_ITEM_ARGUMENT_BYTES {
        return Err(data_free_error("an argument that a filter applies to every item must be at most 1 KiB"));
    }
    Ok(value)
}

/// The `trim` filter, with fuel charged for its work: the engine's `trim` compares each character of the text with
/// every character of `characters`.
fn trim(state: &State, value: Value, characters: Option<String>) -> Result<Value, Error> {
    let text = StringInput::new(state, &value)?;
    let passes = characters.as_ref().map_or(0, |characters| characters.len() / BYTES_PER_FUEL_UNIT);
    state.consume_fuel(fuel_for(text.as_str().len().saturating_mul(passes)))?;
    Ok(filters::trim(text, characters.map(Cow::Owned)))
}

fn is_starting_with(state: &State, text: Cow<'_, str>, prefix: Cow<'_, str>) -> Result<bool, Error> {
    state.consume_fuel(fuel_for(text.len() + prefix.len()))?;
    Ok(tests::is_startingwith(text, prefix))
}

fn is_ending_with(state: &State, text: Cow<'_, str>, suffix: Cow<'_, str>) -> Result<bool, Error> {
    state.consume_fuel(fuel_for(text.len() + suffix.len()))?;
    Ok(tests::is_endingwith(text, suffix))
}
