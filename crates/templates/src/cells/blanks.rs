//! Blank cells: those that are empty or hold a placeholder such as `NULL`. They count as absent for `default` and
//! `is defined`. One that is printed without a fallback leaves a gap in the message, which a preview can find.

use std::sync::Arc;

use minijinja::value::{Rest, Value};
use minijinja::{Environment, Error, State, filters};

use super::{BoundCells, Cell, CellValue, Cells};
use crate::{nulls, rules};

/// In [`Cells::shared`], marks a row whose blank cells count as absent. Rows accepted before 0.6 lack it, and must keep
/// rendering as they did. No data can have this name, so 0.5 ignores it, whereas it would refuse a new field.
const ABSENT_BLANKS_MARKER: &str = "belfry";
const GAP_MESSAGE: &str = "has no value in this row, and the template prints it without a fallback";

impl Cells {
    /// Makes the blank cells count as absent.
    #[must_use]
    pub fn with_absent_blanks(mut self) -> Self {
        self.shared.push(ABSENT_BLANKS_MARKER.to_owned());
        self
    }

    pub(super) fn has_absent_blanks(&self) -> bool {
        self.shared.iter().any(|name| name == ABSENT_BLANKS_MARKER)
    }

    pub(super) fn is_absent(&self, column: &str, text: &str) -> bool {
        (text.trim().is_empty() || self.values.get(column) == Some(&CellValue::Missing)) && self.has_absent_blanks()
    }
}

impl BoundCells {
    fn find_absent(&self, value: &Value) -> Option<Arc<Cell>> {
        let cell = self.find(value).filter(|cell| cell.is_absent)?;
        self.cells.get(&cell.text.as_ptr().addr()).cloned()
    }

    /// Sets the blank cell from which the current expression computes text, and returns the previous one.
    pub(super) fn replace_pending_gap(&self, cell: Option<Arc<Cell>>) -> Option<Arc<Cell>> {
        std::mem::replace(&mut self.pending_gap.lock(), cell)
    }
}

fn is_null(state: &State, value: &Value) -> bool {
    value.is_none() || BoundCells::from_state(state).is_ok_and(|cells| cells.find_absent(value).is_some())
}

pub(super) fn register(env: &mut Environment<'static>) {
    env.add_test("defined", |state: &State, value: &Value| !value.is_undefined() && !is_null(state, value));
    env.add_test("undefined", |state: &State, value: &Value| value.is_undefined() || is_null(state, value));
    env.add_test("none", is_null);
    env.add_filter("d", default);
    env.add_filter("default", default);
    // The rewriter inserts this filter wherever a value becomes part of a new text, in which no cell is recognised.
    env.add_filter(nulls::NOT_NULL_FILTER, |state: &State, value: Value, name: &str| {
        let cells = BoundCells::from_state(state)?;
        if let Some(cell) = cells.find_absent(&value) {
            cells.replace_pending_gap(Some(cell));
        }
        nulls::reject_null(state, value, name)
    });
}

fn default(state: &State, value: Value, args: Rest<Value>) -> Result<Value, Error> {
    let cells = BoundCells::from_state(state)?;
    // In `name|title|default("there")`, the input is no longer the cell.
    let is_empty_text = cells.has_absent_blanks && value.as_str() == Some("");
    if is_empty_text {
        cells.replace_pending_gap(None);
    }
    filters::default(state, &if is_empty_text || is_null(state, &value) { Value::UNDEFINED } else { value }, args)
}

/// Makes it an error to print a blank cell, or text computed from one.
pub(super) fn reject_gaps(env: &mut Environment<'static>, cells: Arc<BoundCells>) {
    env.set_formatter(move |out, state, value| {
        match cells.replace_pending_gap(None).or_else(|| cells.find_absent(value)) {
            Some(cell) => Err(cells.record_failure(Some(&cell), GAP_MESSAGE)),
            None => rules::write_value(out, state, value),
        }
    });
}
