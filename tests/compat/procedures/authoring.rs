//! Workflow drafts, histories and test triggers across a key rotation, a restore and an erasure.

use serde_json::{Value, json};

use super::restore::restore;
use super::{NEW_KEY, OLD_KEY, TODAY, open, set_keys};
use crate::api::Api;
use crate::installation::Store;
use crate::program::copy_directory;
use crate::replay::READ;

#[test]
fn smoke_drafts_histories_and_tests_survive_a_rotation_and_a_restore() {
    let mut installation = open(Store::Sqlite);
    let api = installation.start(TODAY);
    api.publish_template("plain", "Hello");
    let send = json!({"name": "mail", "send": {"template": "plain", "channels": ["email"]}});
    let definition = |delay| json!({"class": "receipt", "steps": [{"name": "wait", "delay": delay}, send]});
    api.call("PUT /v1/workflows/w", definition("1d"));
    api.call("PUT /v1/workflows/w", definition("2d"));
    api.call("PUT /v1/workflows/w/draft", json!({"definition": definition("3d")}));
    api.with_idempotency_key("try")
        .call("POST /v1/workflows/w/test", json!({"to": {"id": "tess", "email": "tess@example.com"}}));
    api.wait_for_value("/v1/recipients/tess/runs", "/data/0/state", "waiting");
    let read = |api: &Api| {
        ["workflows/w/draft", "workflows/w/versions", "recipients/tess/runs"]
            .map(|path| api.call(&format!("GET /v1/{path}"), Value::Null))
    };
    let before = read(&api);
    installation.stop();
    set_keys(&installation, &[NEW_KEY, OLD_KEY]);
    installation.run("store reencrypt", &[0]);
    set_keys(&installation, &[NEW_KEY]);
    copy_directory(&installation.path("store"), &installation.path("backup"));

    let api = restore(&mut installation, READ.start_times[1]);
    assert_eq!(read(&api), before);
    api.call("POST /v1/erasures", json!({"recipient": "tess"}));
    assert_eq!(read(&api)[2]["data"], json!([]));
}
