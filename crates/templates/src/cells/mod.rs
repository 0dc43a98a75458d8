//! Template data that comes from the cells of a table, such as a broadcast's CSV file.
//!
//! A cell is text: it prints as written, equals its text and works with every string filter. It may also have a parsed
//! value, which applies where a template uses it as a number, a condition or a date. The template engine has no hook
//! for comparing a string with a number, so a message with cells is rendered from a copy of its template in which those
//! uses go through filters. The filters recognise a cell by the memory address of its string, so that strings in JSON
//! data stay plain strings.

mod blanks;
mod digest;
mod lists;
pub(crate) mod operators;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use belfry_core::text::column_name;
use minijinja::value::{Object, Value};
use minijinja::{Environment, Error, ErrorKind, State};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::RenderRules;
use crate::error::RenderError;
use crate::json::{Json, child_pointer};
use crate::rewrite::{self, Rewrites};
use crate::template::{Template, too_deep_error};

/// Name of the global that holds the [`BoundCells`]. It is not an identifier, so no template can read it.
const CELLS_GLOBAL: &str = "belfry cells";

/// Marks the strings at the top level of a message's data as table cells. Their parsed values are stored when the
/// request is accepted, so rendering does not depend on how a later release parses tables.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Cells {
    /// The parsed value of each cell that is not plain text, by column name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, CellValue>,
    /// The names of the data's members that are shared by all rows, and so are not cells.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shared: Vec<String>,
    /// In a digest, the cells in the data of each item, or `None` for an item that is not a row of a table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub items: Vec<Option<Cells>>,
    /// Fails the render if it prints a blank cell. Only for previews, so it is never stored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rejects_gaps: bool,
}

impl Cells {
    /// Returns the cells of a digest with these items, or `None` if no item has cells.
    #[must_use]
    pub fn for_digest(items: Vec<Option<Self>>) -> Option<Self> {
        items.iter().any(Option::is_some).then(|| Self { items, ..Self::default() })
    }

    /// Returns the cells among the members of a row's data. `item_index` is the row's position in its digest.
    fn extract_cells(&self, members: &[(String, Json)], item_index: Option<usize>) -> Vec<Arc<Cell>> {
        let to_cell = |(column, json): &(String, Json)| match json {
            Json::Text(text) if !self.shared.contains(column) => Some(Arc::new(Cell {
                column: column.clone(),
                normalized_name: column_name::comparison_key(column),
                item_index,
                text: Arc::from(text.as_str()),
                parsed_value: self.values.get(column).cloned(),
                is_absent: self.is_absent(column, text),
            })),
            _ => None,
        };
        members.iter().filter_map(to_cell).collect()
    }

    /// Returns the cells of each item in a digest's data.
    fn extract_item_cells(&self, members: &[(String, Json)]) -> Vec<Vec<Arc<Cell>>> {
        let Some((_, Json::List(items))) = members.iter().find(|(name, _)| name == digest::ITEMS_KEY) else {
            return Vec::new();
        };
        let rows = items.iter().zip(&self.items).enumerate();
        rows.map(|(index, (item, item_cells))| match (item.get(digest::DATA_KEY), item_cells) {
            (Some(Json::Object(members)), Some(item_cells)) => item_cells.extract_cells(members, Some(index)),
            _ => Vec::new(),
        })
        .collect()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CellValue {
    /// A JSON number.
    Number(String),
    Boolean(bool),
    /// A date, a local date and time, or a time in UTC, in ISO 8601 form.
    Time(String),
    /// A date whose day and month could be swapped.
    AmbiguousDate,
    /// A placeholder such as `NULL`.
    Missing,
}

/// A rewritten copy of a template, used to render messages whose data has cells.
pub(crate) struct CellTemplate {
    environment: Environment<'static>,
    /// The top-level variables that the template reads.
    variables: BTreeSet<String>,
}

impl CellTemplate {
    /// Rewrites the template. Returns `None` if a rewritten file exceeds the parser's nesting limit.
    pub fn new(template: &Template, rewrites: Rewrites) -> Option<Self> {
        let environment = rewrite_for_cells(&template.compiled().environment, rewrites)?;
        let root_variables = template.compiled().variables.values().flatten().filter_map(|path| path.split('.').next());
        Some(Self { environment, variables: root_variables.map(str::to_owned).collect() })
    }
}

fn rewrite_for_cells(original: &Environment<'static>, rewrites: Rewrites) -> Option<Environment<'static>> {
    let mut environment = rewrite::rewrite_environment(original, rewrites)?;
    operators::register(&mut environment);
    lists::register(&mut environment);
    if rewrites.checks {
        blanks::register(&mut environment);
    }
    Some(environment)
}

/// Returns the rewritten environment for a row whose only cell has the number 1, and that cell.
#[cfg(test)]
pub(crate) fn with_one_cell(original: &Environment<'static>) -> (Environment<'static>, Value) {
    let mut environment =
        rewrite_for_cells(original, Rewrites { cells: true, checks: true, ..Rewrites::default() }).unwrap();
    let row = Cells { values: [("cell".into(), CellValue::Number("1".into()))].into(), ..Cells::default() };
    let cell = row.extract_cells(&[("cell".into(), Json::Text("1".into()))], None).remove(0);
    environment.add_global(CELLS_GLOBAL, Value::from_object(BoundCells::new([&cell], true)));
    (environment, cell.to_value())
}

#[derive(Debug)]
struct Cell {
    column: String,
    /// The column's name without case and spacing.
    normalized_name: String,
    /// The position of the cell's row in its digest.
    item_index: Option<usize>,
    text: Arc<str>,
    parsed_value: Option<CellValue>,
    is_absent: bool,
}

impl Cell {
    /// Returns the cell's text as a template value. It shares the allocation by which the cell is later recognised.
    fn to_value(&self) -> Value {
        Value::from(Arc::clone(&self.text))
    }

    /// Returns the cell's JSON pointer in the message's data.
    fn pointer(&self) -> String {
        let row_pointer = self.item_index.map(|index| format!("/{}/{index}/{}", digest::ITEMS_KEY, digest::DATA_KEY));
        child_pointer(&row_pointer.unwrap_or_default(), &self.column)
    }
}

/// A type error, such as text used as a number. Replaces the engine's error, which would quote the rewritten template.
#[derive(Debug)]
struct CellFailure {
    message: String,
    pointer: Option<String>,
}

/// The cells of the message that is being rendered.
#[derive(Debug)]
struct BoundCells {
    /// Keyed by the memory address of the cell's text.
    cells: BTreeMap<usize, Arc<Cell>>,
    latest_failure: Mutex<Option<CellFailure>>,
    has_absent_blanks: bool,
    pending_gap: Mutex<Option<Arc<Cell>>>,
}

impl Object for BoundCells {}

impl BoundCells {
    fn new<'c>(cells: impl IntoIterator<Item = &'c Arc<Cell>>, has_absent_blanks: bool) -> Self {
        let cells = cells.into_iter().map(|cell| (cell.text.as_ptr().addr(), Arc::clone(cell))).collect();
        Self { cells, latest_failure: Mutex::default(), has_absent_blanks, pending_gap: Mutex::default() }
    }

    fn from_state(state: &State) -> Result<Arc<Self>, Error> {
        let global = state.env().globals().find(|(name, _)| *name == CELLS_GLOBAL);
        global.and_then(|(_, value)| value.downcast_object()).ok_or_else(|| ErrorKind::InvalidOperation.into())
    }

    /// Returns the cell whose string is the same allocation as `value`. A string that is only equal to a cell's
    /// text does not match.
    fn find(&self, value: &Value) -> Option<&Cell> {
        let text = value.as_str()?;
        let cell: &Cell = self.cells.get(&text.as_ptr().addr())?;
        (cell.text.len() == text.len()).then_some(cell)
    }

    /// Saves the failure for [`CellContext::explain_error`], and returns a generic error that aborts the render.
    fn record_failure(&self, cell: Option<&Cell>, reason: &'static str) -> Error {
        let message = cell.map_or_else(|| reason.to_owned(), |cell| format!("the column `{}` {reason}", cell.column));
        let failure = CellFailure { message, pointer: cell.map(Cell::pointer) };
        *self.latest_failure.lock() = Some(failure);
        ErrorKind::InvalidOperation.into()
    }
}

/// Renders one message whose data has cells.
pub(crate) struct CellContext {
    pub environment: Environment<'static>,
    cells: Arc<BoundCells>,
    /// The variables that are cells: the columns, and template variables that match a column by a similar name.
    variables: Vec<(String, Value)>,
    /// In a digest, the cells of each item.
    items: Vec<Vec<Arc<Cell>>>,
}

impl CellContext {
    /// Creates the context. `members` are the top-level members of the data, and `cell_info` says which of them are
    /// cells.
    ///
    /// # Errors
    /// The template is nested too deeply to be rewritten.
    pub fn new(
        template: &Template,
        rules: RenderRules,
        cell_info: &Cells,
        members: &[(String, Json)],
    ) -> Result<Self, RenderError> {
        let rewrites = Rewrites { cells: true, ..template.rewrites(rules) };
        let cell_template = template.rewritten.for_cells
            [usize::from(rewrites.checks) + usize::from(rewrites.attributes)]
        .get_or_init(|| CellTemplate::new(template, rewrites))
        .as_ref()
        .ok_or_else(too_deep_error)?;
        let (row, items) = (cell_info.extract_cells(members, None), cell_info.extract_item_cells(members));
        let mut variables: Vec<_> = row.iter().map(|cell| (cell.column.clone(), cell.to_value())).collect();
        let unmatched_variables =
            cell_template.variables.iter().filter(|name| members.iter().all(|(member, _)| member != *name));
        variables
            .extend(unmatched_variables.filter_map(|name| Some((name.clone(), find_column(&row, name)?.to_value()))));
        let cells = Arc::new(BoundCells::new(row.iter().chain(items.iter().flatten()), cell_info.has_absent_blanks()));
        let mut environment = cell_template.environment.clone();
        environment.add_global(CELLS_GLOBAL, Value::from_dyn_object(Arc::clone(&cells)));
        if cell_info.rejects_gaps {
            blanks::reject_gaps(&mut environment, Arc::clone(&cells));
        }
        Ok(Self { environment, cells, variables, items })
    }

    /// Replaces the plain strings in the template's variables with the cells.
    pub fn bind<'c>(&'c self, template_variables: &mut BTreeMap<&'c str, Value>) {
        template_variables.extend(self.variables.iter().map(|(name, value)| (name.as_str(), value.clone())));
        if let Some(items) = template_variables.get_mut(digest::ITEMS_KEY).filter(|_| !self.items.is_empty()) {
            *items = digest::bind_items(items, &self.items);
        }
    }

    /// Restates a render error in terms of the column and of the template as it was written.
    pub fn explain_error(&self, mut error: RenderError) -> RenderError {
        let failure = self.cells.latest_failure.lock().take();
        error.missing_variable =
            error.missing_variable.filter(|_| failure.is_none()).map(|name| rewrite::remove_conversions(&name).into());
        match failure {
            Some(CellFailure { message, pointer }) => (error.message, error.pointer) = (message, pointer),
            None => error.message = rewrite::remove_conversions(&error.message),
        }
        error
    }
}

/// Finds the column that a variable refers to, ignoring case and spacing, or else by a synonym.
fn find_column<'c>(cells: &'c [Arc<Cell>], variable: &str) -> Option<&'c Arc<Cell>> {
    let variable_key = column_name::comparison_key(variable);
    let is_synonym = |cell: &&Arc<Cell>| {
        column_name::canonical_key(&cell.normalized_name) == column_name::canonical_key(&variable_key)
    };
    cells.iter().find(|cell| cell.normalized_name == variable_key).or_else(|| cells.iter().find(is_synonym))
}
