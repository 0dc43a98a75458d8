//! Compares values in templates and conditions. The template engine orders values of different types by type, so that
//! `"9.50" > 100` is true. The [rewriter](crate::rewrite) sends comparisons through [`COMPARE_FILTER`] instead.

use std::cmp::Ordering;

use minijinja::value::{Kwargs, Value, ValueKind};
use minijinja::{Environment, Error, State, filters, tests};

use crate::conditions::meanings::TEXT_RULES;
use crate::keyed_items::{ATTRIBUTE_OPTION, KeyedItems};
use crate::language::variable_error;
use crate::people::attributes::is_attribute;
use crate::strict_filters::ensure_defined;
use crate::value::ExactNumber;

/// Its input is a list of operands with the operators between them. Its argument has the operands' names, separated by
/// commas; a name is empty unless the operand is a variable.
pub const COMPARE_FILTER: &str = "checked_compare";
/// Longer text is not treated as a number.
const MAX_NUMBER_BYTES: usize = 64;

/// Each comparison operator with the names of the test that applies it.
pub const COMPARISON_TESTS: [(&str, &[&str]); 7] = [
    ("==", &["==", "eq", "equalto"]),
    ("!=", &["!=", "ne"]),
    ("<", &["<", "lt", "lessthan"]),
    ("<=", &["<=", "le"]),
    (">", &[">", "gt", "greaterthan"]),
    (">=", &[">=", "ge"]),
    ("in", &["in"]),
];

#[derive(Clone, Copy)]
struct Operand<'a> {
    value: &'a Value,
    name: &'a str,
}

/// How values that are not both numbers compare, where that differs from the engine's way.
#[derive(Clone, Copy)]
pub struct TextRules {
    /// Whether two values that the engine tells apart mean the same.
    pub are_equal: fn(&Value, &Value) -> bool,
    /// Returns `None` to leave the order to the engine.
    pub order: fn(&Value, &Value) -> Option<Result<Ordering, OrderError>>,
}

/// Why two values cannot be ordered. It completes a sentence that starts with a variable's name.
pub type OrderError = &'static str;

/// Registers the filters and the tests. A null whose name starts with one of `optional_prefixes` is neither less nor
/// greater than anything; ordering any other null is an error.
pub fn register(env: &mut Environment<'static>, optional_prefixes: &'static [&'static str]) {
    register_with(env, optional_prefixes, TextRules { are_equal: |_, _| false, order: |_, _| None });
}

/// As [`register`], with further rules. Templates have them only for a person's attributes.
pub fn register_with(env: &mut Environment<'static>, optional_prefixes: &'static [&'static str], rules: TextRules) {
    env.add_filter(COMPARE_FILTER, move |state: &State, chain: Value, names: &str| {
        let chain: Vec<Value> = chain.try_iter()?.collect();
        let operands: Vec<_> =
            chain.iter().step_by(2).zip(names.split(',')).map(|(value, name)| Operand { value, name }).collect();
        for (pair, operator) in operands.windows(2).zip(chain.iter().skip(1).step_by(2)) {
            pair.iter().try_for_each(|operand| ensure_defined(state, operand.value))?;
            if !compare(state, [pair[0], pair[1]], operator.as_str().unwrap_or_default(), optional_prefixes, rules)? {
                return Ok(false);
            }
        }
        Ok::<_, Error>(true)
    });
    env.add_filter("sort", |state: &State, list: Value, options: Kwargs| {
        let Some((entries, options)) = with_numeric_keys(state, &list, &options)? else {
            return filters::sort(state, list, options);
        };
        let sorted = filters::sort(state, entries, options)?;
        sorted.try_iter()?.map(|entry| entry.get_item_by_index(0)).collect::<Result<Vec<_>, _>>().map(Value::from)
    });
    for (name, filter) in
        [("min", filters::min as fn(&State, Value, Kwargs) -> Result<Value, Error>), ("max", filters::max)]
    {
        env.add_filter(name, move |state: &State, list: Value, options: Kwargs| {
            match with_numeric_keys(state, &list, &options)? {
                Some((entries, options)) => filter(state, entries, options)?.get_item_by_index(0),
                None => filter(state, list, options),
            }
        });
    }
    for (operator, names) in COMPARISON_TESTS {
        for name in names {
            // `selectattr` passes over the items that lack the attribute.
            env.add_test(*name, move |state: &State, left: Value, right: Value| {
                compare_unnamed(state, [&left, &right], operator, rules)
            });
        }
    }
}

/// Returns a list filter's arguments with numeric text as numbers, or `None` if no key needs that.
fn with_numeric_keys(state: &State, list: &Value, options: &Kwargs) -> Result<Option<(Value, Kwargs)>, Error> {
    KeyedItems::new(state, list, options.peek::<Option<&str>>(ATTRIBUTE_OPTION)?)?
        .filter(|items| items.keys().any(|key| !key.is_number() && to_number(key).is_some()))
        .map(|items| items.to_arguments(options, |key| Ok(to_number(key).unwrap_or_else(|| key.clone()))))
        .transpose()
}

/// Compares values whose names are unknown. A null is neither less nor greater than anything.
pub fn compare_unnamed(state: &State, values: [&Value; 2], operator: &str, rules: TextRules) -> Result<bool, Error> {
    compare(state, values.map(|value| Operand { value, name: "" }), operator, &[""], rules)
}

fn compare(
    state: &State,
    operands: [Operand<'_>; 2],
    operator: &str,
    optional_prefixes: &[&str],
    rules: TextRules,
) -> Result<bool, Error> {
    let [left, right] = operands.map(|operand| operand.value);
    let rules = if is_attribute(state, left) || is_attribute(state, right) { TEXT_RULES } else { rules };
    let is_unset = |Operand { value, name }: &Operand<'_>| {
        (value.is_none() || value.is_undefined()) && optional_prefixes.iter().any(|prefix| name.starts_with(prefix))
    };
    if right.kind() == ValueKind::Seq {
        state.consume_fuel(right.len().unwrap_or_default() as u64 / 8)?;
    }
    Ok(match operator {
        "==" => equals(left, right, rules),
        "!=" => !equals(left, right, rules),
        "in" => contains(state, right, left, rules)?,
        "not in" => !contains(state, right, left, rules)?,
        _ if operands.iter().any(is_unset) => false,
        "<" => order(operands, rules)?.is_lt(),
        "<=" => order(operands, rules)?.is_le(),
        ">" => order(operands, rules)?.is_gt(),
        _ => order(operands, rules)?.is_ge(),
    })
}

/// Two texts are equal only as text, because ids such as `007` and `7` differ.
fn equals(left: &Value, right: &Value, rules: TextRules) -> bool {
    let are_texts = left.as_str().is_some() && right.as_str().is_some();
    let parse = |value: &Value| to_number(value).or_else(|| to_boolean(value).map(Value::from));
    left == right
        || (!are_texts && parse(left).is_some_and(|parsed| Some(parsed) == parse(right)))
        || (rules.are_equal)(left, right)
}

/// Returns a boolean, or the text `true` or `false` in any case, as a boolean.
pub fn to_boolean(value: &Value) -> Option<bool> {
    let Some(text) = value.as_str() else { return (value.kind() == ValueKind::Bool).then(|| value.is_true()) };
    [("true", true), ("false", false)]
        .into_iter()
        .find_map(|(word, flag)| text.eq_ignore_ascii_case(word).then_some(flag))
}

fn contains(state: &State, container: &Value, item: &Value, rules: TextRules) -> Result<bool, Error> {
    match container.kind() {
        ValueKind::None => Ok(false),
        ValueKind::String if item.is_none() => Ok(false),
        ValueKind::Seq | ValueKind::Iterable => {
            Ok(container.try_iter()?.any(|candidate| equals(item, &candidate, rules)))
        }
        // A recipient's attributes return null for every name that they lack.
        ValueKind::Map if container.get_item(item).is_ok_and(|member| member.is_none()) => {
            Ok(container.try_iter()?.any(|name| name == *item))
        }
        _ => tests::is_in(state, item, container),
    }
}

fn order([left, right]: [Operand<'_>; 2], rules: TextRules) -> Result<Ordering, Error> {
    let left_number = to_number(left.value);
    if let (Some(left), Some(right)) = (&left_number, to_number(right.value)) {
        return Ok(left.cmp(&right));
    }
    if let Some(result) = (rules.order)(left.value, right.value) {
        return result
            .map_err(|problem| variable_error(if left.name.is_empty() { right.name } else { left.name }, problem));
    }
    if left.value.kind() == right.value.kind() && !left.value.is_none() {
        return Ok(left.value.cmp(right.value));
    }
    let is_right_at_fault =
        !right.name.is_empty() && (left.name.is_empty() || left_number.is_some() || right.value.is_none());
    let (culprit, other) = if is_right_at_fault { (right, left) } else { (left, right) };
    let problem = format!("is {}, and cannot be compared with {}", describe(culprit.value), describe(other.value));
    Err(variable_error(culprit.name, &problem))
}

fn describe(value: &Value) -> &'static str {
    match value.kind() {
        _ if to_number(value).is_some() => "a number",
        ValueKind::None => "null",
        ValueKind::Bool => "true or false",
        ValueKind::String => "text that is not a number",
        ValueKind::Map => "an object",
        _ => "a list",
    }
}

/// Returns a number, or text that is a decimal number, as one of the engine's own numbers.
pub fn to_number(value: &Value) -> Option<Value> {
    if let Some(exact) = value.downcast_object_ref::<ExactNumber>() {
        return Some(exact.to_f64().into());
    }
    let Some(text) = value.as_str() else { return value.is_number().then(|| value.clone()) };
    let text = Some(text).filter(|text| text.len() <= MAX_NUMBER_BYTES)?.trim();
    let float = || text.parse::<f64>().ok().filter(|float| float.is_finite()).map(Value::from);
    text.parse::<i128>().ok().map(Value::from).or_else(float)
}
