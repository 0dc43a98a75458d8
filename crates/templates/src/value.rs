//! Converts the caller's JSON to template values. A number prints exactly as it was written: if the template engine
//! would print it differently, its original text is preserved.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use minijinja::value::{DynObject, Object, ObjectRepr, Value, ValueKind};

use crate::json::Json;

/// A number that preserves its original text. It compares by value with other such numbers, is truthy unless zero, and
/// is converted to a float by the filters `number`, `int`, `float`, `round` and `abs`. Arithmetic on it is an error:
/// the engine would use floats, and money must not become a float implicitly.
#[derive(Debug)]
pub struct ExactNumber {
    text: String,
    float: f64,
}

impl ExactNumber {
    /// Returns the nearest float, or infinity if the number is out of range.
    #[must_use]
    pub const fn to_f64(&self) -> f64 {
        self.float
    }
}

impl Object for ExactNumber {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Plain
    }

    fn is_true(self: &Arc<Self>) -> bool {
        self.float != 0.0
    }

    fn custom_cmp(self: &Arc<Self>, other: &DynObject) -> Option<Ordering> {
        let other = other.downcast_ref::<Self>()?;
        // Same order as the engine's floats: positive and negative zero are equal.
        Some(self.float.partial_cmp(&other.float).unwrap_or(Ordering::Equal))
    }

    fn render(self: &Arc<Self>, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

/// How to represent numbers that the template engine would not print as written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NumberMode {
    /// Exactly as written. Used for the message that is sent.
    Exact,
    /// An exact number that prints like a float. Comparing the output with that of [`NumberMode::Float`] shows whether
    /// a template's logic depends on the representation.
    ExactPrintedAsFloat,
    Float,
}

/// Converts JSON to a template value. Also returns whether any number needed exact representation.
#[must_use]
pub fn from_json(json: &Json, mode: NumberMode) -> (Value, bool) {
    let mut needs_exact_numbers = false;
    let value = convert(json, mode, &mut needs_exact_numbers);
    (value, needs_exact_numbers)
}

fn convert(json: &Json, mode: NumberMode, needs_exact_numbers: &mut bool) -> Value {
    match json {
        Json::Null => Value::from(()),
        Json::Bool(value) => Value::from(*value),
        Json::Text(text) => Value::from(text.as_str()),
        Json::List(items) => {
            Value::from(items.iter().map(|item| convert(item, mode, needs_exact_numbers)).collect::<Vec<_>>())
        }
        Json::Object(members) => {
            // Sorted by name, so that iterating over an object is deterministic.
            let sorted_members: BTreeMap<String, Value> =
                members.iter().map(|(name, value)| (name.clone(), convert(value, mode, needs_exact_numbers))).collect();
            Value::from(sorted_members)
        }
        Json::Number(text) => parse_native_integer(text).unwrap_or_else(|| {
            *needs_exact_numbers = true;
            let float: f64 = text.parse().unwrap_or(f64::NAN);
            match mode {
                NumberMode::Exact => Value::from_object(ExactNumber { text: text.clone(), float }),
                NumberMode::ExactPrintedAsFloat => {
                    Value::from_object(ExactNumber { text: Value::from(float).to_string(), float })
                }
                NumberMode::Float => Value::from(float),
            }
        }),
    }
}

/// Returns `text` as a native integer value, if that prints identically.
fn parse_native_integer(text: &str) -> Option<Value> {
    let value = match text.parse::<i64>() {
        Ok(integer) => Value::from(integer),
        Err(_) => text.parse::<i128>().map(Value::from).or_else(|_| text.parse::<u128>().map(Value::from)).ok()?,
    };
    (value.to_string() == text).then_some(value)
}

/// Converts a value to JSON for the `tojson` filter, up to roughly `max_bytes`. A computed infinity is emitted as is,
/// and is rejected later when the whole payload is parsed.
///
/// # Errors
/// If the value cannot be represented in JSON or is too large.
pub fn to_json(value: &Value, max_bytes: usize) -> Result<Json, &'static str> {
    BoundedJsonConverter { remaining_bytes: max_bytes }.convert_value(value)
}

struct BoundedJsonConverter {
    remaining_bytes: usize,
}

impl BoundedJsonConverter {
    fn consume_budget(&mut self, bytes: usize) -> Result<(), &'static str> {
        self.remaining_bytes = self.remaining_bytes.checked_sub(bytes).ok_or("the value is too large for `tojson`")?;
        Ok(())
    }

    fn copy_text(&mut self, text: &str) -> Result<String, &'static str> {
        self.consume_budget(text.len() + 2)?;
        Ok(text.to_owned())
    }

    fn convert_value(&mut self, value: &Value) -> Result<Json, &'static str> {
        self.consume_budget(1)?;
        Ok(match value.kind() {
            ValueKind::None => Json::Null,
            ValueKind::Bool => Json::Bool(value.is_true()),
            ValueKind::Number => Json::Number(value.to_string()),
            ValueKind::String => Json::Text(self.copy_text(value.as_str().unwrap_or_default())?),
            ValueKind::Seq | ValueKind::Iterable => {
                let items = value.try_iter().map_err(|_| "the value cannot be represented as JSON")?;
                Json::List(items.map(|item| self.convert_value(&item)).collect::<Result<_, _>>()?)
            }
            ValueKind::Map => {
                let names = value.try_iter().map_err(|_| "the value cannot be represented as JSON")?;
                let convert_member = |name: Value| {
                    let member_value = value.get_item(&name).map_err(|_| "the value cannot be represented as JSON")?;
                    Ok((self.copy_text(&name.to_string())?, self.convert_value(&member_value)?))
                };
                Json::Object(names.map(convert_member).collect::<Result<_, &'static str>>()?)
            }
            ValueKind::Plain => match value.downcast_object_ref::<ExactNumber>() {
                Some(exact) => Json::Number(self.copy_text(&exact.text)?),
                None => return Err("the value cannot be represented as JSON"),
            },
            ValueKind::Undefined => return Err("an undefined value cannot be represented as JSON"),
            _ => return Err("the value cannot be represented as JSON"),
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn print_json_value(text: &str) -> String {
        from_json(&Json::parse(text).unwrap(), NumberMode::Exact).0.to_string()
    }

    #[test]
    fn numbers_print_as_written() {
        for text in [
            "0",
            "-0",
            "-0.0",
            "1.0",
            "1.50",
            "19.90",
            "1e400",
            "1E+2",
            "1e-7",
            "9007199254740993",
            "-9223372036854775809",
            "18446744073709551615",
            "340282366920938463463374607431768211456",
            "0.1234567890123456789012345678901234567890",
        ] {
            assert_eq!(print_json_value(text), text);
        }
    }

    #[test]
    fn exact_numbers_are_ordered_by_value() {
        let list = Json::parse("[10.50, 9.75, 10.5, -0.0, 0.0]").unwrap();
        let (value, needs_exact_numbers) = from_json(&list, NumberMode::Exact);
        assert!(needs_exact_numbers);
        let mut items: Vec<Value> = value.try_iter().unwrap().collect();
        assert_eq!(items[0], items[2]);
        assert_eq!(items[3], items[4]);
        assert!(!items[3].is_true() && items[0].is_true());
        items.sort();
        let texts: Vec<String> = items.iter().map(ToString::to_string).collect();
        assert_eq!(texts, ["-0.0", "0.0", "9.75", "10.50", "10.5"]);
    }

    proptest! {
        #[test]
        fn any_number_prints_as_written(text in "-?(0|[1-9][0-9]{0,45})(\\.[0-9]{1,30})?([eE][+-]?[0-9]{1,4})?") {
            prop_assert_eq!(print_json_value(&text), text.clone());
            let list = Json::parse(&format!("[{text}]")).unwrap();
            prop_assert_eq!(to_json(&from_json(&list, NumberMode::Exact).0, usize::MAX).unwrap(), list);
        }
    }
}
