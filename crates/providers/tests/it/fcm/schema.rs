//! Compares the simulator's message schema with the one that Google publishes.

use std::collections::BTreeSet;

use belfry_test_support::fcm_sim::{fields, types};
use belfry_test_support::programs::{python, stdout_of};
use serde_json::Value;

/// Loads Google's discovery document for `fcm` v1 from the PyPI package google-api-python-client.
fn load_discovery_document() -> Value {
    let locate_package_script =
        "import importlib.util as u; print(list(u.find_spec('googleapiclient').submodule_search_locations)[0])";
    let folder = stdout_of(&mut python(locate_package_script));
    let text = std::fs::read(format!("{folder}/discovery_cache/documents/fcm.v1.json")).unwrap();
    serde_json::from_slice(&text).unwrap()
}

/// Describes a property's type in the simulator's notation: `@Ref`, `A|B` (enum), `{map}`, `[list]` or `type/format`.
fn describe_type(property: &Value) -> String {
    let string_field = |name: &str| property[name].as_str();
    if let Some(referenced_type) = string_field("$ref") {
        return format!("@{referenced_type}");
    }
    if let Some(names) = property["enum"].as_array() {
        return names.iter().filter_map(Value::as_str).collect::<Vec<_>>().join("|");
    }
    match (string_field("type").unwrap(), string_field("format")) {
        ("object", _) => format!("{{{}}}", describe_type(&property["additionalProperties"])),
        ("array", _) => format!("[{}]", describe_type(&property["items"])),
        (type_name, Some(format)) => format!("{type_name}/{format}"),
        (type_name, None) => type_name.to_owned(),
    }
}

#[test]
fn the_simulator_schema_matches_googles_exactly() {
    let document = load_discovery_document();
    let mut visited_types = BTreeSet::new();
    let mut pending_types = vec!["SendMessageRequest".to_owned()];
    while let Some(name) = pending_types.pop() {
        if !visited_types.insert(name.clone()) {
            continue;
        }
        let properties = document["schemas"][&name]["properties"].as_object().cloned().unwrap_or_default();
        let google_fields: BTreeSet<(String, String)> =
            properties.iter().map(|(field, property)| (field.clone(), describe_type(property))).collect();
        let simulator_fields = fields(&name).unwrap_or_else(|| panic!("{name} is missing"));
        let simulator_fields: BTreeSet<(String, String)> =
            simulator_fields.into_iter().map(|(field, kind)| (field.to_owned(), kind.to_owned())).collect();
        assert_eq!(simulator_fields, google_fields, "{name}");
        pending_types
            .extend(google_fields.into_iter().filter_map(|(_, kind)| kind.strip_prefix('@').map(str::to_owned)));
    }
    assert_eq!(types().map(str::to_owned).collect::<BTreeSet<_>>(), visited_types);
    let path = &document["resources"]["projects"]["resources"]["messages"]["methods"]["send"]["flatPath"];
    assert_eq!(path, "v1/projects/{projectsId}/messages:send");
}
