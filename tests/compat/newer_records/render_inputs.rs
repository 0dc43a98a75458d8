//! Render inputs rely on `deny_unknown_fields`, so check that every type in them has it.

use std::path::Path;

use belfry_core::ports::StoreError;
use belfry_templates::inputs::RenderInputs;
use rusqlite::Connection;

/// Adds a field to each object of each stored input in turn. It must be noticed, or kept as the caller's data.
pub fn assert_render_inputs_drop_no_field(database: &Path) {
    let connection = Connection::open(database).unwrap();
    let mut select = connection.prepare("SELECT body FROM inputs").unwrap();
    let mut noticed_count = 0;
    for json in select.query_map([], |row| row.get::<_, String>(0)).unwrap().map(Result::unwrap) {
        for (offset, _) in json.match_indices("{\"") {
            let newer_json = format!(r#"{}"added_later":"missing",{}"#, &json[..=offset], &json[offset + 1..]);
            match RenderInputs::from_stored(&newer_json) {
                Err(StoreError::Newer(_)) => noticed_count += 1,
                Err(error) => panic!("{error}: {newer_json}"),
                Ok(inputs) => assert!(serde_json::to_string(&inputs).unwrap().contains("added_later"), "{newer_json}"),
            }
        }
    }
    assert!(noticed_count > 0);
}

#[test]
fn a_device_in_newer_inputs_keeps_its_scope() {
    let json = r#"{"to":{"fax":"1","devices":[{"kind":"pager"},{"kind":"apns","app":"shop","added_later":true}]}}"#;
    let (_, device) = RenderInputs::json_device(json, "device/1").unwrap();
    assert_eq!(device.app.as_deref(), Some("shop"));
}
