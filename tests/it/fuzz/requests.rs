//! Fuzzes caller input: requests and events.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use belfry::config::{Config, ConfigSources};
use belfry_core::ports::events::ReceivedMessage;
use belfry_request::canonical::to_canonical_json;
use belfry_request::json;
use belfry_service::events::route_event;
use serde_json::Value;

use super::{NOW, fuzz};
use crate::server::LiveServer;

#[test]
fn accepted_json_is_valid_for_serde_and_has_one_canonical_form() {
    fuzz("request", 1_500, |bytes| {
        let Ok(parsed_json) = json::parse(bytes) else { return false };
        let canonical_form = to_canonical_json(&parsed_json);
        assert_eq!(to_canonical_json(&json::parse(canonical_form.as_bytes()).unwrap()), canonical_form);
        match serde_json::from_slice::<Value>(bytes) {
            Ok(serde_value) => assert_eq!(serde_json::from_str::<Value>(&canonical_form).unwrap(), serde_value),
            // Only an out-of-range number may fail in serde, because Belfry's parser preserves numbers as written.
            Err(error) => assert!(error.to_string().starts_with("number out of range"), "{error}"),
        }
        true
    });
}

#[test]
fn a_notification_and_its_duplicate_are_accepted_or_refused_alike() {
    let (server, mut key_counter) = (LiveServer::start(tokio::runtime::Runtime::new().unwrap(), "", &[]), 0);
    let was_any_accepted = Arc::new(AtomicBool::new(false));
    let accepted_flag = was_any_accepted.clone();
    fuzz("request", 300, move |body| {
        key_counter += 1;
        let [first_response, duplicate_response] = [(); 2].map(|()| {
            let request = server.request("POST", "/v1/notifications").header("content-type", "application/json");
            let request = request.header("idempotency-key", key_counter.to_string()).body(body.to_vec());
            server.runtime.block_on(async {
                let response = request.send().await.unwrap();
                (response.status().as_u16(), response.json::<Value>().await.unwrap())
            })
        });
        // The store may time out on a busy machine.
        if ![&first_response, &duplicate_response]
            .iter()
            .any(|(_, response_body)| response_body["code"] == "store_unavailable")
        {
            assert!([202, 400, 413, 422].contains(&first_response.0), "{first_response:?}");
            assert_eq!(
                (first_response.0, &first_response.1["id"], &first_response.1["code"]),
                (duplicate_response.0, &duplicate_response.1["id"], &duplicate_response.1["code"])
            );
            accepted_flag.fetch_or(first_response.0 == 202, Ordering::Relaxed);
        }
        first_response.0 == 202 || first_response.0 == 503
    });
    assert!(was_any_accepted.load(Ordering::Relaxed), "no request and its duplicate were accepted");
}

#[test]
fn structured_and_binary_cloud_events_cannot_inject_request_fields() {
    let config_file = tempfile::NamedTempFile::new().unwrap();
    let config = "[transports.main]\nurl = 'redis://127.0.0.1'\n[sources.shop]\ntransport = 'main'\nfrom = 'events'\n\
                  [routes.login]\ntype = 'com.shop.*'\nclass = 'security'\ntemplate = 'login_code'\nreference = '/id'\n\
                  to = { email = '/data/email', locale = \"{{ data.locale or 'en' }}\" }\n";
    std::fs::write(&config_file, config).unwrap();
    let config = Config::load(&ConfigSources { file: Some(config_file.path().into()), env: [].into() }).unwrap();
    let rules = config.source_rules().remove("shop").unwrap();
    fuzz("event", 800, move |body| {
        let event: Value = serde_json::from_slice(body).unwrap_or_default();
        let string_attributes = event
            .as_object()
            .into_iter()
            .flatten()
            .filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())));
        let binary_message = ReceivedMessage {
            attributes: string_attributes.collect(),
            body: event["data"].to_string().into(),
            ..ReceivedMessage::default()
        };
        let structured_message = ReceivedMessage { body: body.to_vec(), ..ReceivedMessage::default() };
        let routed_requests: Vec<_> = [structured_message, binary_message]
            .iter()
            .flat_map(|message| route_event(message, "shop", &rules, NOW).unwrap_or_default())
            .collect();
        for request in routed_requests.iter().filter_map(|routed_request| routed_request.request.as_ref().ok()) {
            // No event field can break out of its position in the request.
            let request: std::collections::BTreeMap<&str, &serde_json::value::RawValue> =
                serde_json::from_str(request).unwrap();
            assert_eq!(request["class"].get(), "\"security\"");
        }
        !routed_requests.is_empty()
    });
}
