//! The list filters, adapted to sort, add and select table cells by their parsed values instead of their text.

use std::borrow::Cow;

use minijinja::value::{Kwargs, Rest, Value, ValueKind, ValueOrKwargs};
use minijinja::{Environment, Error, State, filters};

use super::BoundCells;
use super::operators::{CONDITION_FILTER, compare_order, input_conversion, to_number, typed_value};
use crate::keyed_items::{ATTRIBUTE_OPTION, KeyedItems};

type Arguments = Rest<ValueOrKwargs>;

pub(super) fn register(env: &mut Environment<'static>) {
    env.add_filter("sort", sort);
    env.add_filter("min", |state: &State, list: Value, options: Kwargs| min_or_max(state, list, options, filters::min));
    env.add_filter("max", |state: &State, list: Value, options: Kwargs| min_or_max(state, list, options, filters::max));
    env.add_filter("sum", sum);
    env.add_filter("map", map);
    env.add_filter("select", |state: &mut State, list: Value, test: Option<String>, rest: Arguments| {
        filters::select(state, list, Some(test_or_default(test)), rest)
    });
    env.add_filter("reject", |state: &mut State, list: Value, test: Option<String>, rest: Arguments| {
        filters::reject(state, list, Some(test_or_default(test)), rest)
    });
    env.add_filter(
        "selectattr",
        |state: &mut State, list: Value, path: String, test: Option<String>, rest: Arguments| {
            filters::selectattr(state, list, Cow::Owned(path), Some(test_or_default(test)), rest)
        },
    );
    env.add_filter(
        "rejectattr",
        |state: &mut State, list: Value, path: String, test: Option<String>, rest: Arguments| {
            filters::rejectattr(state, list, Cow::Owned(path), Some(test_or_default(test)), rest)
        },
    );
}

/// Returns the test named in a `select` or `reject` call, or else the test that evaluates a cell as a condition.
fn test_or_default(test: Option<String>) -> Cow<'static, str> {
    test.map_or(Cow::Borrowed(CONDITION_FILTER), Cow::Owned)
}

/// Returns the list's items with their keys, or `None` if no key is a cell.
fn items_with_cell_keys(state: &State, list: &Value, paths: Option<&str>) -> Result<Option<KeyedItems>, Error> {
    let cells = BoundCells::from_state(state)?;
    Ok(KeyedItems::new(state, list, paths)?.filter(|items| items.keys().any(|key| cells.find(key).is_some())))
}

/// The `sort` filter. Numbers come before text, as in the engine's own filter.
fn sort(state: &State, list: Value, options: Kwargs) -> Result<Value, Error> {
    let Some(keyed_items) = items_with_cell_keys(state, &list, options.peek::<Option<&str>>(ATTRIBUTE_OPTION)?)? else {
        return filters::sort(state, list, options);
    };
    let cells = BoundCells::from_state(state)?;
    // To reject keys that cannot be ordered at all, such as an ambiguous date, compare each key with itself.
    let to_key = |key: &Value| compare_order(&cells, key, key).map(|_| typed_value(&cells, key));
    let (entries, options) = keyed_items.to_arguments(&options, to_key)?;
    let items = filters::sort(state, entries, options)?.try_iter()?.map(|entry| entry.get_item_by_index(0));
    items.collect::<Result<Vec<Value>, Error>>().map(Value::from)
}

/// Applies `min` or `max`. Fails if the list mixes text and numbers, because text would always be the maximum.
fn min_or_max(
    state: &State,
    list: Value,
    options: Kwargs,
    filter: fn(&State, Value, Kwargs) -> Result<Value, Error>,
) -> Result<Value, Error> {
    let Some(keyed_items) = items_with_cell_keys(state, &list, options.peek::<Option<&str>>(ATTRIBUTE_OPTION)?)? else {
        return filter(state, list, options);
    };
    let cells = BoundCells::from_state(state)?;
    let first_number = keyed_items.keys().map(|key| typed_value(&cells, key)).find(Value::is_number);
    let to_key = |key: &Value| {
        compare_order(&cells, key, first_number.as_ref().unwrap_or(key)).map(|_| typed_value(&cells, key))
    };
    let (entries, options) = keyed_items.to_arguments(&options, to_key)?;
    filter(state, entries, options)?.get_item_by_index(0)
}

fn sum(state: &State, list: Value, path: Option<&str>, start: Option<Value>, options: Kwargs) -> Result<Value, Error> {
    let Some(keyed_items) =
        items_with_cell_keys(state, &list, path.or(options.peek::<Option<&str>>(ATTRIBUTE_OPTION)?))?
    else {
        return filters::sum(state, list, path, start, options);
    };
    let (entries, options) = keyed_items.to_arguments(&options, |key| to_number(state, key.clone()))?;
    filters::sum(state, entries, None, start, options)
}

/// The `map` filter. If the filter that it applies needs converted input, such as a number or a date, the items are
/// converted first.
fn map(state: &mut State, mut list: Value, arguments: Arguments) -> Result<Vec<Value>, Error> {
    let has_keywords = arguments.last().is_some_and(|last| last.kind() == ValueKind::Map);
    let filter = arguments.first().and_then(|name| name.as_str());
    if let Some(conversion) = filter.and_then(|name| input_conversion(name, arguments.len() - 1, has_keywords)) {
        list = Value::from(filters::map(state, list, Rest(vec![ValueOrKwargs::from(Value::from(conversion))]))?);
    }
    filters::map(state, list, arguments)
}
