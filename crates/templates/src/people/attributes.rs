//! Gives a person's attributes the meanings that they have in a workflow's condition, under
//! [`RenderRules::V5`](crate::RenderRules::V5). An attribute stays text, so it prints as it was stored. Like a
//! [table cell](crate::cells), it is recognised by the memory address of its string, which also holds after `set`, in a
//! loop and in a macro. The [rewriter](crate::rewrite) inserts these filters, and any other value passes through them.

use std::collections::BTreeMap;
use std::sync::Arc;

use minijinja::value::{Object, Value};
use minijinja::{Environment, Error, State, tests};

use crate::comparisons::{self, to_boolean};
use crate::conditions::meanings::{TEXT_RULES, to_flag};
use crate::strict_filters::ensure_defined;

/// Empties an attribute that is a word for false. It is also a test, which says whether a value is then true.
pub const FLAG_FILTER: &str = "checked_flag";
/// Empties an attribute that is `false`. It precedes a fallback, where `NO` may be a country and `0` an amount.
pub const FALLBACK_FILTER: &str = "checked_fallback";
/// Applies `==`, `!=`, `in` or `not in`. Its input is a list of two operands with the operator between them.
pub const EQUALITY_FILTER: &str = "checked_equality";
/// Not an identifier, so no template can read it.
const GLOBAL: &str = "belfry attributes";

/// The attributes of the message that is being rendered, by the memory address of their text.
#[derive(Debug, Default)]
pub struct AttributeTexts(BTreeMap<usize, Arc<str>>);

impl Object for AttributeTexts {}

impl AttributeTexts {
    /// Returns the template value of an attribute.
    pub fn add(&mut self, text: &str) -> Value {
        let text: Arc<str> = text.into();
        self.0.insert(text.as_ptr().addr(), Arc::clone(&text));
        Value::from(text)
    }

    pub fn bind(self: &Arc<Self>, env: &mut Environment<'static>) {
        env.add_global(GLOBAL, Value::from_dyn_object(Arc::clone(self)));
    }
}

/// Always false unless the message's attributes were [bound](AttributeTexts::bind).
pub fn is_attribute(state: &State, value: &Value) -> bool {
    let Some(text) = value.as_str() else { return false };
    let Some((_, global)) = state.env().globals().find(|(name, _)| *name == GLOBAL) else { return false };
    let texts = global.downcast_object_ref::<AttributeTexts>();
    texts.and_then(|texts| texts.0.get(&text.as_ptr().addr())).is_some_and(|stored| stored.len() == text.len())
}

pub fn register(env: &mut Environment<'static>) {
    // The inserted filters use fuel too.
    env.set_fuel(env.fuel().map(|fuel| fuel + fuel / 2));
    env.add_filter(FLAG_FILTER, |state: &State, value: Value| empty_if_false(state, value, to_flag));
    env.add_test(FLAG_FILTER, |state: &State, value: Value| empty_if_false(state, value, to_flag).is_true());
    env.add_filter(FALLBACK_FILTER, |state: &State, value: Value| empty_if_false(state, value, to_boolean));
    env.add_filter(EQUALITY_FILTER, apply_equality);
    env.add_test("true", |state: &State, value: Value| tests::is_true(&with_flag_meaning(state, value)));
    env.add_test("false", |state: &State, value: Value| tests::is_false(&with_flag_meaning(state, value)));
}

/// Converts an attribute that is a word for true or false, and returns any other value as it is.
pub fn with_flag_meaning(state: &State, value: Value) -> Value {
    to_flag(&value).filter(|_| is_attribute(state, &value)).map_or(value, Value::from)
}

fn empty_if_false(state: &State, value: Value, parse: fn(&Value) -> Option<bool>) -> Value {
    if is_attribute(state, &value) && parse(&value) == Some(false) { Value::from("") } else { value }
}

/// Compares as a condition does. One of the operands is an attribute.
pub fn compare(state: &State, left: &Value, operator: &str, right: &Value) -> Result<bool, Error> {
    comparisons::compare_unnamed(state, [left, right], operator, TEXT_RULES)
}

/// Values that are not attributes compare as in the template engine.
fn apply_equality(state: &State, chain: Vec<Value>) -> Result<bool, Error> {
    let [left, operator, right] = chain.as_slice() else { return Ok(false) };
    ensure_defined(state, left)?;
    ensure_defined(state, right)?;
    match operator.as_str().unwrap_or_default() {
        operator if is_attribute(state, left) || is_attribute(state, right) => compare(state, left, operator, right),
        "==" => Ok(left == right),
        "!=" => Ok(left != right),
        operator => Ok(tests::is_in(state, left, right)? == (operator == "in")),
    }
}
