//! Lets the engine's list filters work on converted keys, and still return the original items.

use minijinja::value::{Kwargs, Value, ValueKind};
use minijinja::{Error, State};

use crate::strict_filters::ensure_defined;

pub const ATTRIBUTE_OPTION: &str = "attribute";

/// The items of a list, each with the keys that it is sorted or summed by: the item itself, or some of its attributes.
pub struct KeyedItems(Vec<(Value, Vec<Value>)>);

impl KeyedItems {
    /// Extracts each item's keys, or returns `None` if this is no list. `paths` is a filter's `attribute` argument.
    pub fn new(state: &State, list: &Value, paths: Option<&str>) -> Result<Option<Self>, Error> {
        ensure_defined(state, list)?;
        if !matches!(list.kind(), ValueKind::Seq | ValueKind::Iterable) {
            return Ok(None);
        }
        let mut items = Vec::new();
        for item in list.try_iter()? {
            let keys: Vec<Value> = match paths {
                Some(paths) => paths.split(',').map(|path| value_at_path(&item, path.trim())).collect(),
                None => vec![item.clone()],
            };
            state.consume_fuel(keys.len() as u64)?;
            items.push((item, keys));
        }
        Ok(Some(Self(items)))
    }

    pub fn keys(&self) -> impl Iterator<Item = &Value> {
        self.0.iter().flat_map(|(_, keys)| keys)
    }

    /// Returns the arguments for the engine's filter: a list of `[item, key, …]` with the keys converted, and options
    /// whose `attribute` names those keys.
    pub fn to_arguments(
        &self,
        options: &Kwargs,
        convert: impl Fn(&Value) -> Result<Value, Error>,
    ) -> Result<(Value, Kwargs), Error> {
        let mut entries = Vec::with_capacity(self.0.len());
        for (item, keys) in &self.0 {
            let entry = std::iter::once(Ok(item.clone())).chain(keys.iter().map(&convert));
            entries.push(Value::from(entry.collect::<Result<Vec<Value>, Error>>()?));
        }
        let key_count = self.0.first().map_or(1, |(_, keys)| keys.len());
        let positions: Vec<String> = (1..=key_count).map(|position| position.to_string()).collect();
        let mut pairs = vec![(ATTRIBUTE_OPTION, Value::from(positions.join(",")))];
        for name in options.args().filter(|name| *name != ATTRIBUTE_OPTION) {
            pairs.push((name, options.peek::<Value>(name)?));
        }
        Ok((Value::from(entries), pairs.into_iter().collect()))
    }
}

/// Returns the item's value at a dotted path such as `data.points`.
fn value_at_path(item: &Value, path: &str) -> Value {
    let get_child = |parent: Value, name: &str| match name.parse::<usize>() {
        Ok(index) => parent.get_item_by_index(index),
        Err(_) => parent.get_attr(name),
    };
    path.split('.').try_fold(item.clone(), get_child).unwrap_or_default()
}
