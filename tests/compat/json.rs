//! Comparing responses with recorded ones. A null in a recording matches anything.

use serde_json::Value;

/// Whether a member is human-readable text, whose wording may change.
fn is_prose(object: &Value, key: &str) -> bool {
    let Some(text) = object[key].as_str().filter(|text| text.contains(' ')) else { return false };
    match key {
        "reason" | "detail" => true,
        // The title of a problem document.
        "title" => object.get("instance").is_some(),
        // An attempt's `text` is prose about its `why` code, unless it has digits: then it is the provider's response.
        "text" => object.get("why").is_some() && !text.contains(|ch: char| ch.is_ascii_digit()),
        _ => false,
    }
}

/// Returns the values that are equal in two samples of the same response, excluding human-readable text.
pub fn stable_part(first: &Value, second: &Value) -> Value {
    match (first, second) {
        (Value::Object(members), Value::Object(_)) => {
            let non_prose_members = members.iter().filter(|(key, _)| !is_prose(first, key));
            let stable_members = non_prose_members.map(|(key, value)| (key.clone(), stable_part(value, &second[key])));
            Value::Object(stable_members.filter(|(_, value)| !value.is_null()).collect())
        }
        (Value::Array(left), Value::Array(right)) if left.len() == right.len() => {
            left.iter().zip(right).map(|(left, right)| stable_part(left, right)).collect()
        }
        _ if first == second => first.clone(),
        _ => Value::Null,
    }
}

/// Describes each recorded value that `actual` lacks or has changed. New members and warnings are allowed.
pub fn differences(path: &str, recorded: &Value, actual: &Value) -> Vec<String> {
    match (recorded, actual) {
        (Value::Null, _) => Vec::new(),
        (Value::Array(warnings), Value::Array(_)) if warnings.is_empty() && path.ends_with("/warnings") => Vec::new(),
        // Releases before 0.9 returned a workflow's stored definition as `source`, and added fields to `definition`.
        (Value::Object(members), _) if members.contains_key("definition") && recorded["source"].is_object() => {
            let mut members = members.clone();
            members["definition"] = members["source"].take();
            differences(path, &Value::Object(members), actual)
        }
        (Value::Object(members), Value::Object(_)) => {
            members.iter().flat_map(|(key, value)| differences(&format!("{path}/{key}"), value, &actual[key])).collect()
        }
        (Value::Array(recorded_items), Value::Array(actual_items)) if recorded_items.len() == actual_items.len() => (0
            ..recorded_items.len())
            .flat_map(|index| differences(&format!("{path}/{index}"), &recorded_items[index], &actual_items[index]))
            .collect(),
        _ if recorded == actual => Vec::new(),
        _ => vec![format!("{path}: recorded {recorded}, found {actual}")],
    }
}

#[test]
fn only_added_members_are_tolerated() {
    use serde_json::json;
    let recorded = json!({"a": 1, "list": [{"b": 2}]});
    assert!(differences("", &recorded, &json!({"a": 1, "new": 0, "list": [{"b": 2, "new": 0}]})).is_empty());
    assert_eq!(differences("", &recorded, &json!({"a": 2, "list": [{"renamed": 2}]})).len(), 2);
    assert_eq!(differences("", &recorded, &json!({"a": 1, "list": []})).len(), 1);
}
