//! Lazy template values for large JSON data. Eager conversion can take a hundred times the size of the text, so large
//! arrays and objects store byte offsets into it, and convert a small child only when a template reads it.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use minijinja::value::{Enumerator, Object, ObjectRepr, Value};

use crate::json::{Json, JsonKind, RawJson};
use crate::value::{NumberMode, from_json};

/// The size in bytes above which data is indexed instead of converted in full.
pub const MIN_LARGE_DATA_BYTES: usize = 32 * 1024;
/// The largest child, in bytes, that is converted again each time it is read.
const MAX_SMALL_CHILD_BYTES: usize = 512;

/// Converts a small child to a template value.
type ChildConverter = Arc<dyn Fn(Json) -> Value + Send + Sync>;

/// An indexed array or object. Positions are byte offsets into `text`.
pub struct LargeData {
    text: Arc<str>,
    /// An object's member names, sorted and parallel to `children`; `None` for an array.
    names: Option<Vec<Value>>,
    children: Vec<Range<u32>>,
    /// Children that are too large to convert repeatedly, keyed by start offset.
    large_children: BTreeMap<u32, LargeChild>,
}

enum LargeChild {
    Text(Value),
    Container(Arc<LargeData>),
}

impl LargeData {
    /// Indexes an array or object that has passed [`crate::json::validate`]. Members of large objects are left out
    /// if `keep_member` returns false for their value.
    pub fn new(json: RawJson<'_>, keep_member: fn(RawJson<'_>) -> bool) -> Arc<Self> {
        let text: Arc<str> = json.as_str().into();
        Self::index(&text, RawJson::from_valid(&text), keep_member)
    }

    /// Indexes `json`, which is a slice of `text`.
    fn index(text: &Arc<str>, json: RawJson<'_>, keep_member: fn(RawJson<'_>) -> bool) -> Arc<Self> {
        let mut data = Self { text: text.clone(), names: None, children: Vec::new(), large_children: BTreeMap::new() };
        if json.kind() == JsonKind::Object {
            let mut members: Vec<_> = json.members().filter(|(_, value)| keep_member(*value)).collect();
            // Sorted by name, as in a fully converted object.
            members.sort_unstable_by(|(left, _), (right, _)| left.cmp(right));
            data.names = Some(members.iter().map(|(name, _)| Value::from(&**name)).collect());
            members.into_iter().for_each(|(_, value)| data.push_child(value, keep_member));
        }
        json.items().for_each(|item| data.push_child(item, keep_member));
        Arc::new(data)
    }

    fn push_child(&mut self, child: RawJson<'_>, keep_member: fn(RawJson<'_>) -> bool) {
        // The offset fits in a `u32`, because no request or event comes near 4 GiB.
        let start = (child.as_str().as_ptr().addr() - self.text.as_ptr().addr()) as u32;
        self.children.push(start..start + child.as_str().len() as u32);
        if child.as_str().len() <= MAX_SMALL_CHILD_BYTES {
            return;
        }
        let large_child = match child.kind() {
            JsonKind::List | JsonKind::Object => LargeChild::Container(Self::index(&self.text, child, keep_member)),
            JsonKind::Text => LargeChild::Text(Value::from(&*child.text().unwrap_or_default())),
            JsonKind::Null | JsonKind::Bool | JsonKind::Number => return,
        };
        self.large_children.insert(start, large_child);
    }

    /// Returns the data as a template value, whose small children are converted with `convert`.
    pub fn to_value(self: &Arc<Self>, convert: impl Fn(Json) -> Value + Send + Sync + 'static) -> Value {
        Value::from_object(LargeDataView { data: self.clone(), convert: Arc::new(convert) })
    }
}

/// Whether `json` contains a number that a native integer cannot reproduce as written, such as `1.50` or `-0`.
pub fn needs_exact_numbers(json: RawJson<'_>) -> bool {
    match json.kind() {
        // Of the integers that fit in an `i64`, only `-0` would not print as written.
        JsonKind::Number if json.as_str().parse::<i64>().is_ok() => json.as_str() == "-0",
        JsonKind::Number => from_json(&Json::from(json), NumberMode::Float).1,
        JsonKind::List => json.items().any(needs_exact_numbers),
        JsonKind::Object => json.members().any(|(_, value)| needs_exact_numbers(value)),
        JsonKind::Null | JsonKind::Bool | JsonKind::Text => false,
    }
}

struct LargeDataView {
    data: Arc<LargeData>,
    convert: ChildConverter,
}

impl fmt::Debug for LargeDataView {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("large data")
    }
}

impl LargeDataView {
    fn child(&self, index: usize) -> Option<Value> {
        let span = self.data.children.get(index)?;
        Some(match self.data.large_children.get(&span.start) {
            Some(LargeChild::Text(text)) => text.clone(),
            Some(LargeChild::Container(data)) => {
                Value::from_object(Self { data: data.clone(), convert: self.convert.clone() })
            }
            None => {
                let text = &self.data.text[span.start as usize..span.end as usize];
                (self.convert)(Json::from(RawJson::from_valid(text)))
            }
        })
    }
}

impl Object for LargeDataView {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        if self.data.names.is_some() { ObjectRepr::Map } else { ObjectRepr::Seq }
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let Some(names) = &self.data.names else { return self.child(key.as_usize()?) };
        let requested_name = key.as_str()?;
        self.child(names.binary_search_by(|name| name.as_str().unwrap_or_default().cmp(requested_name)).ok()?)
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        let len = self.data.children.len();
        if self.data.names.is_none() {
            return Enumerator::Seq(len);
        }
        let view = Arc::clone(self);
        let member_at = move |index: usize| {
            let name = view.data.names.as_ref().map(|names| names[index].clone());
            (name.unwrap_or_default(), view.child(index).unwrap_or_default())
        };
        Enumerator::RevKeyValueIter(Box::new((0..len).map(member_at)))
    }

    fn enumerator_len(self: &Arc<Self>) -> Option<usize> {
        Some(self.data.children.len())
    }
}

#[cfg(test)]
mod tests {
    use minijinja::Environment;

    use super::*;

    #[test]
    fn indexed_data_renders_like_fully_converted_data() {
        let rows: Vec<String> =
            (0..60).map(|n| format!(r#"{{"n": {n}, "price": {n}.50, "tags": ["a", null]}}"#)).collect();
        let wide_members: Vec<String> = (0..100).rev().map(|n| format!(r#""k{n}": {n}"#)).collect();
        let (rows, wide_members, long_string) = (rows.join(", "), wide_members.join(","), "é\\n".repeat(200));
        let text =
            format!(r#"{{"rows": [{rows}], "wide": {{{wide_members}}}, "long": "{long_string}", "\u006eone_": null}}"#);
        let json = RawJson::parse(&text).unwrap();
        let fully_converted = from_json(&Json::from(json), NumberMode::Exact).0;
        let indexed_value = LargeData::new(json, |_| true).to_value(|child| from_json(&child, NumberMode::Exact).0);
        for template in [
            "{{ rows }} {{ wide }} {{ long }} {{ none_ }} {{ missing is defined }}",
            "{% for row in rows %}{{ loop.revindex }}:{{ row.price }} {% endfor %}",
            "{{ rows[-1].n }} {{ rows[2:4] }} {{ rows[60] is defined }} {{ rows | length }} {{ rows is sequence }}",
            "{% for name, n in wide | items %}{{ name }}={{ n }} {% endfor %}{{ wide.k7 }} {{ 'k100' in wide }}",
            "{{ wide | reverse | list }} {{ rows | reverse | first }}",
            "{{ wide | length }} {{ wide is mapping }} {{ rows | map(attribute='n') | sum }} {{ rows == rows | list }}",
        ] {
            let render = |values: &Value| Environment::new().render_str(template, values.clone()).unwrap();
            assert_eq!(render(&indexed_value), render(&fully_converted), "{template}");
        }
    }

    #[test]
    fn exact_numbers_are_found_without_converting() {
        for text in ["1", "-0", "1.0", "1e3", "18446744073709551616", r#"[{"a":[2.5]}]"#, r#"["2.5",null,7]"#] {
            let json = RawJson::parse(text).unwrap();
            assert_eq!(needs_exact_numbers(json), from_json(&Json::from(json), NumberMode::Exact).1, "{text}");
        }
    }
}
