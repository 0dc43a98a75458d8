//! Tests that the Rust client verifies the server's webhook signatures and rejects all others.

use std::time::{Duration, SystemTime};

use belfry_client::Intent;
use belfry_client::webhook::{Unverified, Verifier};
use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::programs::{python, stdout_of};
use http::HeaderMap;
use serde_json::{Value, json};

use super::{TestRegion, WEBHOOK_CONFIG};

fn with_header(headers: &HeaderMap, name: &'static str, value: &str) -> HeaderMap {
    let mut headers = headers.clone();
    headers.insert(name, value.parse().unwrap());
    headers
}

#[test]
fn a_webhook_verifies_only_with_the_old_or_new_key_during_rotation() {
    let region = TestRegion::start(WEBHOOK_CONFIG);
    let (server, stub) = (&region.server, HttpStub::start(&region.server.runtime));
    let extract_key = |response: Value| response["key"].as_str().unwrap().to_owned();
    let create_endpoint = |name: &str, signing: &str| {
        extract_key(
            server
                .call(
                    "PUT",
                    &format!("/v1/endpoints/{name}"),
                    None,
                    Some(&json!({"url": stub.url, "signing": signing})),
                )
                .1,
        )
    };
    let endpoint_keys = [
        create_endpoint("e", "hmac"),
        extract_key(server.post("/v1/endpoints/e/rotate", "1", &json!({"signing": "ed25519"}))),
    ];
    let other_keys = [create_endpoint("f", "hmac"), create_endpoint("g", "ed25519")];
    let intent = Intent::new("receipt").to("webhook", "endpoint:e").channels(&["webhook"]);
    let client = region.client_builder().build().unwrap();
    server.runtime.block_on(client.send("k", &intent.content("webhook", json!({"å": 42})))).unwrap();

    let request = stub.next_request();
    let (headers, body) = (&request.headers, request.body.as_bytes());
    let sent_at: u64 = headers["webhook-timestamp"].to_str().unwrap().parse().unwrap();
    let unix_time = |seconds: u64| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
    for key_in_rotation in &endpoint_keys {
        let verifier = Verifier::new([&other_keys[0], key_in_rotation]).unwrap();
        assert_eq!(verifier.verify(headers, body).unwrap(), headers["webhook-id"]);
        assert_eq!(verifier.verify(headers, b"{}"), Err(Unverified::Signature));
        for (name, value) in [
            ("webhook-id", "other"),
            ("webhook-timestamp", &(sent_at + 1).to_string()),
            ("webhook-signature", "v1, v1a,"),
        ] {
            assert_eq!(verifier.verify(&with_header(headers, name, value), body), Err(Unverified::Signature), "{name}");
        }
        let errors_around_tolerance = [sent_at - 301, sent_at - 300, sent_at + 300, sent_at + 301]
            .map(|now| verifier.verify_at(headers, body, unix_time(now)).err());
        assert_eq!(errors_around_tolerance, [Some(Unverified::Stale), None, None, Some(Unverified::Stale)]);
        assert_eq!(verifier.verify(&HeaderMap::new(), body), Err(Unverified::Header("webhook-id")));
    }
    assert_eq!(Verifier::new(&other_keys).unwrap().verify(headers, body), Err(Unverified::Signature));
    request.respond_with(204, &[], "");
}

#[test]
fn a_reference_library_signature_verifies_with_the_secret_but_not_as_a_public_key() {
    const SIGN_SCRIPT: &str = "import datetime as d, sys, standardwebhooks as s
print(s.Webhook(sys.argv[1]).sign('msg_1', d.datetime.fromtimestamp(1000, d.UTC), '{}'))";
    let key_base64 = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";
    let headers = with_header(&with_header(&HeaderMap::new(), "webhook-id", "msg_1"), "webhook-timestamp", "1000");
    let headers =
        with_header(&headers, "webhook-signature", &stdout_of(python(SIGN_SCRIPT).arg(format!("whsec_{key_base64}"))));
    let signed_at = SystemTime::UNIX_EPOCH + Duration::from_secs(1000);
    let verify_as =
        |prefix: &str| Verifier::new([format!("{prefix}_{key_base64}")]).unwrap().verify_at(&headers, b"{}", signed_at);
    assert_eq!([verify_as("whsec"), verify_as("whpk")], [Ok("msg_1"), Err(Unverified::Signature)]);
    assert!(Verifier::new(["whsec_"]).is_err() && Verifier::new([""; 0]).is_err());
}
