//! Handles digests whose items come from table rows, so that the items' values behave as table cells.

use std::sync::Arc;

use minijinja::value::{Enumerator, Object, Value, merge_maps};

use super::{Cell, find_column};

/// The member of a digest's data that lists its items.
pub(super) const ITEMS_KEY: &str = "items";
/// The member of an item that holds its data.
pub(super) const DATA_KEY: &str = "data";

/// Returns the list of items, in which each item's data consists of that item's cells.
pub(super) fn bind_items(items: &Value, rows: &[Vec<Arc<Cell>>]) -> Value {
    let bind_item = |(index, item): (usize, Value)| {
        let Some(cells) = rows.get(index).filter(|cells| !cells.is_empty()) else { return item };
        let data = ItemData { members: item.get_attr(DATA_KEY).unwrap_or_default(), cells: cells.clone() };
        merge_maps([item, Value::from_pairs([(DATA_KEY, Value::from_object(data))])])
    };
    Value::from(items.try_iter().into_iter().flatten().enumerate().map(bind_item).collect::<Vec<_>>())
}

/// The data of a digest item. A column can be looked up ignoring case and spacing, or by a synonym, but iteration
/// yields only the original names.
#[derive(Debug)]
struct ItemData {
    members: Value,
    cells: Vec<Arc<Cell>>,
}

impl Object for ItemData {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let name = key.as_str()?;
        let member = self.members.get_item(key).ok().filter(|member| !member.is_undefined());
        let cell = match member {
            Some(_) => self.cells.iter().find(|cell| cell.column == name),
            None => find_column(&self.cells, name),
        };
        cell.map(|cell| cell.to_value()).or(member)
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Values(self.members.try_iter().into_iter().flatten().collect())
    }
}
