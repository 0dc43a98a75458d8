//! Checks published events against the OpenAPI document.

use belfry_test_support::programs::{python, stdout_of};
use serde_json::Value;

/// Prints each error. `unevaluatedProperties` makes a member that the document lacks an error too.
const VALIDATE_SCRIPT: &str = r##"
import json, sys, jsonschema_rs
document = json.load(open(sys.argv[1], encoding="utf-8"))
[content] = document["webhooks"][sys.argv[2]]["post"]["requestBody"]["content"].values()
name = content["schema"]["$ref"].rsplit("/", 1)[1]
for strict in name, name + "Data":
    document["components"]["schemas"][strict]["unevaluatedProperties"] = False
schema = {**content["schema"], "components": document["components"]}
for error in jsonschema_rs.Draft202012Validator(schema, validate_formats=True).iter_errors(json.loads(sys.argv[3])):
    print(error.instance_path, error.message)
"##;

/// Asserts that `event` is what the document describes under `webhooks.{webhook}`.
pub(crate) fn assert_documented(webhook: &str, event: &Value) {
    let document = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/openapi.json");
    assert_eq!(stdout_of(python(VALIDATE_SCRIPT).args([document, webhook, &event.to_string()])), "", "{event}");
}

#[test]
#[should_panic(expected = "'colour' was unexpected")]
fn an_undocumented_member_is_an_error() {
    let data = serde_json::json!({"connection": "slack", "brand": "acme", "team_id": "T1", "colour": "red"});
    assert_documented("connection_event", &serde_json::json!({"data": data}));
}
