//! The summary of a change to a stored setting.

use belfry_api::settings::outcome::ChangeOutcome;
use serde_json::{Value, json};

#[test]
fn the_summary_names_the_keys_that_differ() {
    let before = json!({"kind": "smtp", "password": "a", "helo": "x", "timeouts": {"body": "1s", "connect": "1s"}});
    let after = json!({"kind": "smtp", "password": "b", "reuse": {}, "timeouts": {"body": "2s", "connect": "1s"}});
    let summary = |old: &Value, new: &Value| ChangeOutcome::new(old.as_object(), new.as_object()).summary();
    assert_eq!(summary(&before, &after), "changed=helo,password,reuse,timeouts.body");
    assert_eq!(summary(&before, &Value::Null), "changed=helo,kind,password,timeouts.body,timeouts.connect");
    assert_eq!(summary(&before, &before), "changed=");
}
