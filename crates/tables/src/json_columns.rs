//! Turns the members of a JSON record into named cells, including the nested members that the options name.

use belfry_core::text::column_name::comparison_key;
use serde_json::{Map, Value};

use crate::options::Options;

/// A column's name and the record's cell in it.
type NamedCell = (String, String);

/// Returns the comparison keys of the steps in `a.b.0` or `a.b[0]`.
pub(crate) fn path_segments(path: &str) -> impl Iterator<Item = String> {
    path.split(['.', '[']).map(comparison_key).filter(|key| !key.is_empty())
}

/// Returns the value that a mapping's column names: a member, or else the end of a path.
pub(crate) fn find_member<'v>(record: &'v Map<String, Value>, column: &str) -> Option<&'v Value> {
    find_nested(record, column).or_else(|| find_by_key(record, &comparison_key(column)))
}

fn find_by_key<'v>(members: &'v Map<String, Value>, key: &str) -> Option<&'v Value> {
    members.iter().find(|(name, _)| comparison_key(name) == key).map(|(_, value)| value)
}

fn find_nested<'v>(record: &'v Map<String, Value>, path: &str) -> Option<&'v Value> {
    let mut segments = path_segments(path);
    let member = find_by_key(record, &segments.next()?)?;
    segments.try_fold(member, |parent, key| match parent {
        Value::Array(elements) => elements.get(key.parse::<usize>().ok()?),
        _ => find_by_key(parent.as_object()?, &key),
    })
}

pub(crate) fn to_named_cells(record: Map<String, Value>, options: &Options) -> Vec<NamedCell> {
    let mut cells = Vec::new();
    // The members that are containers of a cell, rather than columns of their own.
    let mut container_keys = Vec::new();
    for mapping in options.mappings.iter().filter(|mapping| path_segments(&mapping.column).count() > 1) {
        // The cell is there even if the member is not, so that no other column takes its field.
        cells.push((mapping.column.clone(), find_member(&record, &mapping.column).map(to_cell).unwrap_or_default()));
        container_keys.extend(path_segments(&mapping.column).next());
    }
    for (list_name, cell) in record.keys().filter_map(|name| find_primary_element(&record, name)) {
        container_keys.push(comparison_key(&list_name));
        cells.push(cell);
    }
    for (name, value) in record {
        let is_container = (value.is_object() || value.is_array()) && container_keys.contains(&comparison_key(&name));
        let member_cells = spread(name, value, &options.json_paths);
        cells.extend(member_cells.into_iter().filter(|(_, cell)| !is_container || !cell.is_empty()));
    }
    cells
}

/// Follows a member such as `primary_email_address_id` to the element of `email_addresses` with that `id`. Returns the
/// list's name, and the element's `email_address` as the column `primary_email_address`.
fn find_primary_element(record: &Map<String, Value>, id_member: &str) -> Option<(String, NamedCell)> {
    let column = id_member.strip_suffix("_id").filter(|column| !record.contains_key(*column))?;
    let noun = column.strip_prefix("primary_")?;
    let list_name = [format!("{noun}s"), format!("{noun}es")].into_iter().find(|name| record.contains_key(name))?;
    let id = record.get(id_member).filter(|id| !id.is_null());
    let element = record.get(&list_name)?.as_array()?.iter().find(|element| id == Some(&element["id"]));
    let cell = element.map(|element| to_cell(&element[noun])).unwrap_or_default();
    Some((list_name, (column.to_owned(), cell)))
}

/// Spreads a cell that holds a JSON object over named cells, as if the column were a member of a JSON record. Returns
/// `None` for any other cell.
#[must_use]
pub fn spread_json_cell(column: &str, cell: &str, paths: &[String]) -> Option<Vec<(String, String)>> {
    let members = serde_json::from_str::<Map<String, Value>>(cell).ok()?;
    Some(spread(column.to_owned(), Value::Object(members), paths))
}

/// Spreads `attributes`, and each object on one of `paths`, over the columns `OBJECT.NAME`. Any other member is one
/// column, in which a requested list or object is JSON text.
fn spread(name: String, value: Value, paths: &[String]) -> Vec<NamedCell> {
    let is_within = |inner: &str, outer: &str| {
        let parts = inner.split_at_checked(outer.len());
        parts.is_some_and(|(start, rest)| {
            start.eq_ignore_ascii_case(outer) && (rest.is_empty() || rest.starts_with('.'))
        })
    };
    match value {
        Value::Object(members)
            if name.eq_ignore_ascii_case("attributes") || paths.iter().any(|path| is_within(path, &name)) =>
        {
            members.into_iter().flat_map(|(member, value)| spread(format!("{name}.{member}"), value, paths)).collect()
        }
        Value::Object(_) | Value::Array(_) if paths.iter().any(|path| is_within(&name, path)) => {
            vec![(name, value.to_string())]
        }
        _ => vec![(name, to_cell(&value))],
    }
}

fn to_cell(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Number(_) | Value::Bool(_) => value.to_string(),
        Value::Null | Value::Array(_) | Value::Object(_) => String::new(),
    }
}
