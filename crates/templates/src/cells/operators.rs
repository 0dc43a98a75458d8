//! The filters and tests through which a rewritten template uses a table cell's parsed value. Any other value passes
//! through them unchanged.

use minijinja::value::{Rest, Value, ValueKind};
use minijinja::{Environment, Error, State, tests};

use super::{BoundCells, Cell, CellValue};
use crate::comparisons::COMPARISON_TESTS;
use crate::json::Json;
use crate::people::attributes::{self, is_attribute};
use crate::strict_filters::ensure_defined;
use crate::value::{ExactNumber, NumberMode, from_json};

/// Name of the comparison filter. Its input is a list of operands with the operators between them.
pub(crate) const COMPARE_FILTER: &str = "cell_compare";
/// Name of both the filter and the test that evaluate a cell as a condition.
pub(crate) const CONDITION_FILTER: &str = "cell_condition";
pub(crate) const NUMBER_FILTER: &str = "cell_number";
/// Like [`NUMBER_FILTER`], but leaves a cell that is not a number as it is.
pub(crate) const MAYBE_NUMBER_FILTER: &str = "cell_maybe_number";
/// Name of the filter that converts one term of a sum to a number. Its arguments are the sum's variables; if one of
/// them is text, `+` concatenates and the term is left unchanged.
pub(crate) const TERM_FILTER: &str = "cell_term";
pub(crate) const TIME_FILTER: &str = "cell_time";

const NOT_A_NUMBER_MESSAGE: &str = "is not a number in this row, but the template uses it as one";
const EMPTY_NUMBER_MESSAGE: &str =
    "is empty in this row, but the template uses it as a number; test it with `if` first";
const TEXT_AND_NUMBER_MESSAGE: &str = "compares text with a number; convert the text with `|int` or `|float` first";
const AMBIGUOUS_DATE_MESSAGE: &str =
    "has a date whose day and month could be swapped; set the date_order option to dmy or mdy";
const NOT_A_DATE_MESSAGE: &str =
    "is a number in this row, but the template uses it as a date; in a spreadsheet, format the column as a date";
/// The template engine charges one unit of fuel (its work budget) for this many bytes.
const BYTES_PER_FUEL_UNIT: usize = 64;

pub(super) fn register(env: &mut Environment<'static>) {
    env.add_filter(COMPARE_FILTER, compare_chain);
    env.add_filter(CONDITION_FILTER, to_condition);
    env.add_test(CONDITION_FILTER, |state: &State, value: Value| {
        to_condition(state, value).map(|value| value.is_true())
    });
    env.add_filter(NUMBER_FILTER, to_number);
    env.add_filter(MAYBE_NUMBER_FILTER, to_number_if_possible);
    env.add_filter(TERM_FILTER, to_sum_term);
    env.add_filter(TIME_FILTER, to_time);
    for (operator, names) in COMPARISON_TESTS {
        for name in names {
            env.add_test(*name, move |state: &State, left: Value, right: Value| {
                compare(state, &left, operator, &right)
            });
        }
    }
    let add_type_test = |env: &mut Environment<'static>, name: &'static str, test: fn(&Value) -> bool| {
        env.add_test(name, move |state: &State, value: Value| {
            BoundCells::from_state(state).map(|cells| test(&typed_value(&cells, &value)))
        });
    };
    add_type_test(env, "number", |value| value.kind() == ValueKind::Number);
    add_type_test(env, "int", tests::is_integer);
    add_type_test(env, "integer", tests::is_integer);
    add_type_test(env, "float", tests::is_float);
    add_type_test(env, "boolean", tests::is_boolean);
    for (name, test) in [("true", tests::is_true as fn(&Value) -> bool), ("false", tests::is_false)] {
        env.add_test(name, move |state: &State, value: Value| {
            let value = attributes::with_flag_meaning(state, value);
            BoundCells::from_state(state).map(|cells| test(&typed_value(&cells, &value)))
        });
    }
}

/// Returns the name of the conversion filter to apply to `filter`'s input, if any. `has_base` says whether the filter
/// may have been given a `base` argument.
pub(crate) fn input_conversion(filter: &str, argument_count: usize, has_base: bool) -> Option<&'static str> {
    match filter {
        "number" | "round" | "abs" | "decimal" | "percent" | "currency" | "plural" => Some(NUMBER_FILTER),
        // These two filters parse text themselves, and have a default for text that is not a number.
        "int" | "float" if argument_count < 2 && !has_base => Some(MAYBE_NUMBER_FILTER),
        "date" | "time" | "datetime" => Some(TIME_FILTER),
        "bool" => Some(CONDITION_FILTER),
        "default" | "d" if argument_count > 1 => Some(CONDITION_FILTER),
        _ => None,
    }
}

impl Cell {
    /// Returns the cell's number, represented like the same number in JSON data.
    fn to_number(&self, mode: NumberMode) -> Option<Value> {
        match &self.parsed_value {
            Some(CellValue::Number(text)) => Some(from_json(&Json::Number(text.clone()), mode).0),
            _ => None,
        }
    }

    fn missing_number_reason(&self) -> &'static str {
        if self.text.is_empty() || matches!(self.parsed_value, Some(CellValue::Missing)) {
            EMPTY_NUMBER_MESSAGE
        } else {
            NOT_A_NUMBER_MESSAGE
        }
    }
}

/// Returns the typed value that is used in comparisons: a cell's number, boolean or time, or else the value itself.
pub(super) fn typed_value(cells: &BoundCells, value: &Value) -> Value {
    let Some(cell) = cells.find(value) else {
        return value.downcast_object_ref::<ExactNumber>().map_or_else(|| value.clone(), |exact| exact.to_f64().into());
    };
    match &cell.parsed_value {
        Some(CellValue::Boolean(flag)) => Value::from(*flag),
        Some(CellValue::Time(time)) => Value::from(time.as_str()),
        _ => cell.to_number(NumberMode::Float).unwrap_or_else(|| value.clone()),
    }
}

/// Evaluates a chained comparison given as a list: `a < b <= c` is `[a, "<", b, "<=", c]`.
fn compare_chain(state: &State, chain: Value) -> Result<bool, Error> {
    let chain: Vec<Value> = chain.try_iter()?.collect();
    for comparison in chain.windows(3).step_by(2) {
        ensure_defined(state, &comparison[0])?;
        ensure_defined(state, &comparison[2])?;
        if !compare(state, &comparison[0], comparison[1].as_str().unwrap_or_default(), &comparison[2])? {
            return Ok(false);
        }
    }
    Ok(true)
}

fn compare(state: &State, left: &Value, operator: &str, right: &Value) -> Result<bool, Error> {
    let cells = BoundCells::from_state(state)?;
    if is_attribute(state, left) || is_attribute(state, right) {
        // Two texts are equal only as text, but the order needs a cell's number, such as that of `1,200`.
        let is_order = operator.starts_with(['<', '>']);
        let [left, right] =
            [left, right].map(|value| if is_order { typed_value(&cells, value) } else { value.clone() });
        return attributes::compare(state, &left, operator, &right);
    }
    let fuel_cost = |value: &Value| value.as_str().map(|text| text.len() / BYTES_PER_FUEL_UNIT).or_else(|| value.len());
    state.consume_fuel(fuel_cost(right).unwrap_or_default() as u64)?;
    let equals = |other: &Value| left == other || typed_value(&cells, left) == typed_value(&cells, other);
    let is_contained = || match right.kind() {
        ValueKind::Seq | ValueKind::Iterable => right.try_iter().map(|mut items| items.any(|item| equals(&item))),
        _ => tests::is_in(state, left, right),
    };
    Ok(match operator {
        "==" => equals(right),
        "!=" => !equals(right),
        "in" => is_contained()?,
        "not in" => !is_contained()?,
        "<" => compare_order(&cells, left, right)?.is_lt(),
        "<=" => compare_order(&cells, left, right)?.is_le(),
        ">" => compare_order(&cells, left, right)?.is_gt(),
        _ => compare_order(&cells, left, right)?.is_ge(),
    })
}

/// Orders two values, using the typed value of each cell. Fails if text is compared with a number, where the
/// template engine would silently put the text last.
pub(super) fn compare_order(cells: &BoundCells, left: &Value, right: &Value) -> Result<std::cmp::Ordering, Error> {
    let is_text = |value: &Value| value.kind() == ValueKind::String;
    let to_comparable = |value: &Value, other: &Value| {
        let typed = typed_value(cells, value);
        // A comparison with a string that is not a cell is a comparison of text.
        if is_text(other) && cells.find(other).is_none() && !is_text(&typed) { value.clone() } else { typed }
    };
    let (left_typed, right_typed) = (to_comparable(left, right), to_comparable(right, left));
    for (value, typed, other) in [(left, &left_typed, &right_typed), (right, &right_typed, &left_typed)] {
        let cell = cells.find(value);
        if cell.is_some_and(|cell| cell.parsed_value == Some(CellValue::AmbiguousDate)) {
            return Err(cells.record_failure(cell, AMBIGUOUS_DATE_MESSAGE));
        }
        if is_text(typed) && other.kind() == ValueKind::Number {
            let reason = cell.map_or(TEXT_AND_NUMBER_MESSAGE, Cell::missing_number_reason);
            return Err(cells.record_failure(cell, reason));
        }
    }
    Ok(left_typed.cmp(&right_typed))
}

/// Replaces a cell that counts as false with a falsy value. A cell that counts as true is returned unchanged, because
/// `or` and `default` pass it on as their result.
fn to_condition(state: &State, value: Value) -> Result<Value, Error> {
    let cells = BoundCells::from_state(state)?;
    if !value.is_true() {
        // As in `name|title or "there"`.
        cells.replace_pending_gap(None);
    }
    Ok(match cells.find(&value) {
        Some(cell) if cell.is_absent || cell.text.is_empty() || cell.parsed_value == Some(CellValue::Missing) => {
            Value::from("")
        }
        Some(_) if !typed_value(&cells, &value).is_true() => typed_value(&cells, &value),
        _ => value,
    })
}

pub(super) fn to_number(state: &State, value: Value) -> Result<Value, Error> {
    let cells = BoundCells::from_state(state)?;
    let Some(cell) = cells.find(&value) else { return Ok(value) };
    cell.to_number(NumberMode::Exact).ok_or_else(|| cells.record_failure(Some(cell), cell.missing_number_reason()))
}

fn to_number_if_possible(state: &State, value: Value) -> Result<Value, Error> {
    let cells = BoundCells::from_state(state)?;
    Ok(cells.find(&value).and_then(|cell| cell.to_number(NumberMode::Exact)).unwrap_or(value))
}

fn to_sum_term(state: &State, value: Value, sum_variables: Rest<Value>) -> Result<Value, Error> {
    let cells = BoundCells::from_state(state)?;
    let is_concatenation =
        sum_variables.iter().any(|other| other.as_str().is_some() && !typed_value(&cells, other).is_number());
    if is_concatenation { Ok(value) } else { to_number_if_possible(state, value) }
}

/// Converts a cell to the input of a date filter. A number with 10 or 13 integer digits is a Unix timestamp.
fn to_time(state: &State, value: Value) -> Result<Value, Error> {
    let cells = BoundCells::from_state(state)?;
    let Some(cell) = cells.find(&value) else { return Ok(value) };
    match &cell.parsed_value {
        Some(CellValue::Time(time)) => Ok(Value::from(time.as_str())),
        Some(CellValue::AmbiguousDate) => Err(cells.record_failure(Some(cell), AMBIGUOUS_DATE_MESSAGE)),
        Some(CellValue::Number(number)) => {
            let integer_digits = number.split('.').next().filter(|digits| matches!(digits.len(), 10 | 13));
            let unix_time = integer_digits.and_then(|digits| digits.parse::<i64>().ok());
            unix_time.map(Value::from).ok_or_else(|| cells.record_failure(Some(cell), NOT_A_DATE_MESSAGE))
        }
        _ => Ok(value),
    }
}
