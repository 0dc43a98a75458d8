//! Authentication and custom headers for webhook receivers.

use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{CONFIG, fast_retry_config, webhook_request};
use crate::server::{LiveServer, on_both_stores};
use crate::sms::expect_final_state;

const ENDPOINT_PATH: &str = "/v1/endpoints/e";

/// Sends a webhook, accepts it and returns its `Authorization` and `X-Api-Key` headers.
fn received_credentials(server: &LiveServer, stub: &HttpStub, idempotency_key: &str) -> Value {
    server.send(idempotency_key, &webhook_request("endpoint:e"));
    let request = stub.next_request();
    assert!(request.headers.contains_key("webhook-signature"));
    let header_values = json!(
        ["authorization", "x-api-key"].map(|name| request.headers.get(name).map(|value| value.to_str().unwrap()))
    );
    request.respond_with(200, &[], "");
    header_values
}

/// Asserts that the endpoint is rejected, and returns the pointer of the first error.
fn rejected_field(server: &LiveServer, endpoint: &Value) -> Value {
    let (status, mut problem) = server.call("PUT", ENDPOINT_PATH, None, Some(endpoint));
    assert_eq!(status, 422, "{endpoint}");
    assert!(!problem.to_string().contains("hush"), "{problem}");
    problem["errors"][0]["pointer"].take()
}

#[test]
fn credentials_are_sent_kept_replaced_and_removed() {
    on_both_stores(CONFIG, |server| {
        let stub = HttpStub::start(&server.runtime);
        let (url, basic_auth) = (&stub.url, json!({"kind": "basic", "username": "ann", "password": "hush"}));
        let steps = [
            (
                json!({"url": url, "auth": basic_auth, "headers": {"X-Api-Key": "k1"}}),
                json!(["Basic YW5uOmh1c2g=", "k1"]),
            ),
            (json!({"url": url}), json!(["Basic YW5uOmh1c2g=", "k1"])),
            (json!({"url": url, "auth": {"kind": "bearer", "token": "t.1"}}), json!(["Bearer t.1", "k1"])),
            (
                json!({"url": url, "auth": {"kind": "none"}, "headers": {"Authorization": "Token 7"}}),
                json!(["Token 7", null]),
            ),
            (json!({"url": url, "headers": {}}), json!([null, null])),
        ];
        for (step, (endpoint, expected)) in steps.iter().enumerate() {
            server.put(ENDPOINT_PATH, endpoint);
            server.post("/v1/endpoints/e/rotate", &format!("rotation-{step}"), &json!({}));
            assert_eq!(received_credentials(server, &stub, &step.to_string()), *expected, "step {step}");
        }
    });
}

#[test]
fn credentials_are_never_shown_or_stored_in_clear() {
    let server = LiveServer::start_persistent(Runtime::new().unwrap(), &fast_retry_config(0, ""), &[]);
    let stub = HttpStub::start(&server.runtime);
    let auth = json!({"kind": "bearer", "token": "hush-token"});
    let endpoint = json!({"url": stub.url, "auth": auth, "headers": {"X-Api-Key": "hush-key"}});
    let (_, created_endpoint) = server.call("PUT", ENDPOINT_PATH, None, Some(&endpoint));
    assert_eq!(json!([created_endpoint["auth"], created_endpoint["header_names"]]), json!(["bearer", ["x-api-key"]]));
    let id = server.send("k", &webhook_request("endpoint:e"));
    stub.next_request().respond_with(401, &[], "hush-token and hush-key are wrong");
    let delivery = expect_final_state(&server, &id, "parked");
    let failure_response = wait_until("the failure is stored", std::time::Duration::from_secs(60), || {
        server.get(ENDPOINT_PATH)["last_failure"]["response"].as_str().map(str::to_owned)
    });
    assert_eq!(failure_response, "… and … are wrong");
    let api_responses = [ENDPOINT_PATH, "/v1/endpoints", "/v1/endpoints/e/secret"].map(|path| server.get(path));
    assert!(!json!([created_endpoint, delivery, api_responses]).to_string().contains("hush"));
    for file in ["belfry.db", "belfry.db-wal"] {
        let bytes = std::fs::read(server.dir.path().join(file)).unwrap();
        assert!(!bytes.windows(5).any(|window| window == b"hush-"), "{file}");
    }
}

#[test]
fn changing_the_url_requires_replacing_the_credentials() {
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    let (old_stub, new_stub) = (HttpStub::start(&server.runtime), HttpStub::start(&server.runtime));
    let auth = json!({"kind": "bearer", "token": "hush"});
    server.put(ENDPOINT_PATH, &json!({"url": old_stub.url, "auth": auth, "headers": {"X-Api-Key": "k1"}}));
    assert_eq!(rejected_field(&server, &json!({"url": new_stub.url})), "/auth");
    assert_eq!(rejected_field(&server, &json!({"url": new_stub.url, "auth": {"kind": "none"}})), "/headers");
    assert_eq!(rejected_field(&server, &json!({"url": old_stub.url, "headers": {"authorization": "hush"}})), "/auth");
    assert_eq!(received_credentials(&server, &old_stub, "unchanged"), json!(["Bearer hush", "k1"]));
    server.put(ENDPOINT_PATH, &json!({"url": new_stub.url, "auth": {"kind": "none"}, "headers": {}}));
    assert_eq!(received_credentials(&server, &new_stub, "moved"), json!([null, null]));
}

#[test]
fn invalid_credentials_are_rejected_by_field() {
    let server = LiveServer::start(Runtime::new().unwrap(), CONFIG, &[]);
    let stub = HttpStub::start(&server.runtime);
    let too_many_headers = Value::from_iter((0..21).map(|index| (format!("x-{index}"), "hush")));
    for (field, value, pointer) in [
        ("url", json!(stub.url.replace("//", "//ann:hush@")), "/url"),
        ("auth", json!("hush"), "/auth"),
        ("auth", json!({"kind": "digest"}), "/auth/kind"),
        ("auth", json!({"kind": "basic", "password": "hush"}), "/auth/username"),
        ("auth", json!({"kind": "basic", "username": "ann:hush"}), "/auth/username"),
        ("auth", json!({"kind": "basic", "username": "ann", "token": "hush"}), "/auth/token"),
        ("auth", json!({"kind": "bearer", "token": "Bearer hush"}), "/auth/token"),
        ("headers", json!({"X-Key": "hush\r\nHost: other"}), "/headers/X-Key"),
        ("headers", json!({"X Key": "hush"}), "/headers/X Key"),
        ("headers", json!({"Webhook-Signature": "hush"}), "/headers/Webhook-Signature"),
        ("headers", json!({"Transfer-Encoding": "hush"}), "/headers/Transfer-Encoding"),
        ("headers", json!({"X-Key": "hush", "x-key": "hush"}), "/headers/x-key"),
        ("headers", too_many_headers, "/headers"),
    ] {
        let mut endpoint = json!({"url": stub.url});
        endpoint[field] = value;
        assert_eq!(rejected_field(&server, &endpoint), pointer);
    }
    assert_eq!(server.call("GET", ENDPOINT_PATH, None, None).0, 404);
}
