//! Checks that the OpenAPI document matches the code.

use std::collections::BTreeSet;

use belfry_api::document;
use belfry_test_support::golden;
use serde_json::{Value, json};

use crate::test_app::*;

/// utoipa writes an object's extensions in random order.
fn sort_extensions(json: &str) -> String {
    let is_extension = |line: &str| line.trim_start().starts_with("\"x-") && !line.ends_with(['{', '[']);
    let mut lines = Vec::from_iter(json.lines().map(|line| line.trim_end_matches(',')));
    lines.chunk_by_mut(|a, b| is_extension(a) && is_extension(b)).for_each(<[&str]>::sort_unstable);
    let endings = json.lines().map(|line| if line.ends_with(',') { ",\n" } else { "\n" });
    lines.into_iter().zip(endings).flat_map(<[&str; 2]>::from).collect()
}

#[test]
fn the_document_matches_the_snapshot() {
    let document = sort_extensions(&serde_json::to_string_pretty(&document()).unwrap());
    golden::assert_file("docs/openapi.json", &document);
}

#[tokio::test]
async fn the_served_document_matches_the_generated_one() {
    let app = TestApp::new().await;
    let response = app.client.get(format!("http://{}/openapi.json", app.addr)).send().await.unwrap();
    let served_document: Value = response.json().await.unwrap();
    assert_eq!(served_document, serde_json::to_value(document()).unwrap());
    assert!(served_document["openapi"].as_str().unwrap().starts_with("3.1"));
}

/// The templates crate validates a push, because templates produce them too.
#[test]
fn the_push_schema_lists_exactly_the_fields_that_are_validated() {
    let document = serde_json::to_value(document()).unwrap();
    let properties = document["components"]["schemas"]["Push"]["properties"].as_object().unwrap();
    let documented_fields: BTreeSet<&str> = properties.keys().map(String::as_str).collect();
    assert_eq!(documented_fields, belfry_templates::push::FIELDS.iter().copied().collect());
}

/// Returns what `node` refers to, or `node` itself if it is not a reference.
pub fn resolve<'a>(document: &'a Value, node: &'a Value) -> &'a Value {
    node["$ref"].as_str().map_or(node, |reference| document.pointer(&reference[1..]).expect(reference))
}

/// Collects the names of all schemas that are reachable from `node` of the document.
fn collect_schema_refs(document: &Value, node: &Value, schema_names: &mut BTreeSet<String>) {
    match node {
        Value::Object(members) => {
            let name = members.get("$ref").and_then(|name| name.as_str()?.rsplit('/').next().map(str::to_owned));
            if let Some(name) = name
                && schema_names.insert(name.clone())
            {
                collect_schema_refs(document, &document["components"]["schemas"][&name], schema_names);
            }
            members.values().for_each(|child| collect_schema_refs(document, child, schema_names));
        }
        Value::Array(items) => items.iter().for_each(|child| collect_schema_refs(document, child, schema_names)),
        _ => {}
    }
}

#[test]
fn request_schemas_declare_that_unknown_fields_are_refused() {
    let document = serde_json::to_value(document()).unwrap();
    let mut request_schemas = BTreeSet::new();
    for operation in
        document["paths"].as_object().unwrap().values().flat_map(|path_item| path_item.as_object().unwrap().values())
    {
        collect_schema_refs(&document, &operation["requestBody"], &mut request_schemas);
    }
    // Browser forms may contain extra fields, and the keys of a setting depend on its section and kind.
    request_schemas.retain(|name| !["LinkForm", "PreferencesForm", "SettingValues"].contains(&name.as_str()));
    let schemas = &document["components"]["schemas"];
    let permissive_schemas: Vec<&String> = request_schemas
        .iter()
        // `WorkflowDelay` is a union; its object variant is checked as a separate schema.
        .filter(|name| *name != "WorkflowDelay")
        .filter(|name| schemas[name]["enum"].is_null() && schemas[name]["additionalProperties"] != false)
        .collect();
    assert!(
        permissive_schemas.is_empty() && request_schemas.contains("Switches") && request_schemas.contains("Seen"),
        "{permissive_schemas:?}"
    );
    assert_eq!(schemas["Switches"]["properties"].as_object().unwrap().len(), 12);
}

#[test]
fn rate_limited_operations_document_the_rate_limit_headers() {
    let document = serde_json::to_value(document()).unwrap();
    let has_headers = |path: &str, method: &str, status: &str| {
        let headers = &resolve(&document, &document["paths"][path][method]["responses"][status])["headers"];
        ["RateLimit", "RateLimit-Policy"].map(|name| headers[name]["$ref"] == format!("#/components/headers/{name}"))
    };
    for status in ["202", "400", "422", "429", "503"] {
        assert_eq!(has_headers("/v1/notifications", "post", status), [true; 2], "{status}");
    }
    for status in ["401", "405", "406"] {
        assert_eq!(has_headers("/v1/notifications", "post", status), [false; 2], "{status}");
    }
    assert_eq!(document["components"]["headers"].as_object().unwrap().len(), 3, "these two and Belfry-Warning");
    assert_eq!(has_headers("/v1/deliveries/{id}/seen", "post", "204"), [false; 2]);
    assert_eq!(has_headers("/u/{token}", "post", "200"), [false; 2]);
    assert_eq!(has_headers("/readyz", "get", "200"), [false; 2]);
}

#[test]
fn every_reference_resolves() {
    let document = serde_json::to_value(document()).unwrap();
    let text = document.to_string();
    assert!(text.contains("#/components"));
    for reference in text.split("#/components").skip(1) {
        let pointer = reference.split('"').next().unwrap();
        assert!(document["components"].pointer(pointer).is_some(), "{pointer}");
    }
}

#[test]
fn every_operation_is_in_a_section() {
    let document = serde_json::to_value(document()).unwrap();
    let paths = document["paths"].as_object().unwrap();
    let operations: Vec<&Value> = paths.values().flat_map(|path| path.as_object().unwrap().values()).collect();
    let sections = document["tags"].as_array().unwrap();
    for operation in &operations {
        let is_listed = sections.iter().any(|section| operation["tags"] == json!([section["name"]]));
        assert!(is_listed, "add the tag of {} to GROUPS", operation["operationId"]);
    }
}

/// Generated clients compile each pattern with their own language's engine. PHP has no `\u`, Ruby has no `\x` above
/// 7f, Go has no lookaround, and classes such as `\d` and `\w` differ in whether they match beyond ASCII.
fn is_portable(pattern: &str) -> bool {
    let is_portable_escape = |escape: &str| match escape.as_bytes() {
        [b'x', b'0'..=b'7', digit, ..] => digit.is_ascii_hexdigit(),
        other => other.first().is_some_and(u8::is_ascii_punctuation),
    };
    pattern.is_ascii()
        && !["(?", "[[", "&&", "#{", "#$", "#@"].iter().any(|syntax| pattern.contains(syntax))
        && pattern.replace(r"\\", "").split('\\').skip(1).all(is_portable_escape)
}

#[test]
fn every_pattern_is_portable() {
    assert!(![r"[^\x00-\xa0]", r"[^\u0000]", r"\p{L}", "(?!a)", "é"].into_iter().any(is_portable));
    let document = serde_json::to_string_pretty(&document()).unwrap();
    let patterns = Vec::from_iter(document.lines().filter_map(|line| line.trim().strip_prefix("\"pattern\": ")));
    assert!(!patterns.is_empty());
    for pattern in patterns {
        assert!(is_portable(&serde_json::from_str::<String>(pattern.trim_end_matches(',')).unwrap()), "{pattern}");
    }
}
