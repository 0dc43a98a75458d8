//! What an application's pages need: a Web Push key and an allowed origin.

use secrecy::ExposeSecret as _;
use serde_json::{Value, json};

use super::{delete, start};
use crate::server::{LiveServer, on_two_nodes};

const ORIGINS: &str = "/v1/settings/http/cors_origins";
const APP: &str = "https://app.example.com";

fn allows(server: &LiveServer, origin: &str) -> bool {
    let preflight = server.request("OPTIONS", "/v1/preferences/ann").header("origin", origin);
    let response = server.runtime.block_on(async { preflight.send().await }).unwrap();
    response.headers().get("access-control-allow-origin").is_some_and(|allowed| allowed == origin)
}

#[test]
fn a_stored_origin_is_allowed_on_every_node_until_it_is_deleted() {
    on_two_nodes("", |first, second| {
        assert!(!allows(&first, APP));
        first.put(ORIGINS, &json!({"value": [APP]}));
        // Reading a setting makes a node apply the latest ones.
        assert_eq!(second.get(ORIGINS)["values"]["value"], json!([APP]));
        assert!(allows(&first, APP) && allows(&second, APP) && !allows(&second, "https://other.example.com"));
        assert_eq!(delete(&second, ORIGINS).0, 204);
        assert!(!allows(&second, APP));
    });
}

#[test]
fn a_web_push_provider_gets_one_key_and_keeps_it() {
    const WEB: &str = "/v1/settings/providers/web";
    let mut server = start("");
    let mut provider = json!({"kind": "web_push", "subject": "mailto:ops@example.com"});
    server.put(WEB, &provider);
    let entry = server.get(WEB);
    let public_key = entry["vapid_public_key"].as_str().unwrap();
    let check = server.post(&format!("{WEB}/check"), "-", &json!({}));
    assert!(public_key.len() == 87 && check["detail"].as_str().unwrap().contains(public_key), "{check}");
    assert!(!server.get("/v1/settings").to_string().contains("PRIVATE KEY"));

    provider["subject"] = json!("mailto:push@example.com");
    server.put(WEB, &provider);
    provider["vapid_key"] = Value::Null;
    let (status, problem) = server.call_with_retries("PUT", WEB, None, Some(&provider));
    assert_eq!((status, &problem["errors"][0]["pointer"]), (422, &json!("/vapid_key")), "{problem}");
    server.restart("");
    assert_eq!(server.get(WEB)["vapid_public_key"], public_key);

    let own_key = belfry::app::vapid::generate();
    provider["vapid_key"] = json!(own_key.pem.expose_secret());
    server.put(WEB, &provider);
    assert_eq!(server.get(WEB)["vapid_public_key"], own_key.public_key);
}
