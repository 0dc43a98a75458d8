//! Checking values against the provider's own templates.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::provider::Provider;
use belfry_test_support::api_stub::{ApiReply, ApiStub};
use belfry_test_support::clock::ShiftedClock;
use belfry_test_support::mail::leased_call;
use serde_json::{Value, json};

use super::{Service, meta, meta_with_clock, outgoing};

fn template(name: &str, body: &str, other_part: &Value) -> Value {
    json!({"name": name, "language": "en_US", "status": "APPROVED",
        "components": [{"type": "BODY", "text": body}, other_part]})
}

fn check(provider: &dyn Provider, name: &str, mut values: Value) -> String {
    values["template"] = name.into();
    values["language"] = "en-US".into();
    provider.template_mismatch(&outgoing(&values).message).unwrap_or("fits".into())
}

#[tokio::test]
async fn metas_bodies_headers_and_buttons_are_checked() {
    let link = json!({"type": "URL", "url": "https://example.com/{{1}}"});
    let mut pending = template("pending", "{{1}}", &Value::Null);
    pending["status"] = "PENDING".into();
    let first =
        [template("two", "{{1}}, {{2}} and {{1}}", &Value::Null), template("named", "{{who}}", &Value::Null), pending];
    let second = [
        template("image", "Hi", &json!({"type": "HEADER", "format": "IMAGE"})),
        template("link", "Hi", &json!({"type": "BUTTONS", "buttons": [{"type": "QUICK_REPLY"}, link]})),
        template("login", "{{1}}", &json!({"type": "BUTTONS", "buttons": [link]})),
    ];
    let pages = [json!({"data": first, "paging": {"next": "/elsewhere?after=2"}}), json!({"data": second})];
    let stub = ApiStub::start(pages.map(|page| ApiReply::json(200, &page)));
    let provider = meta(&stub.url);
    provider.refresh_templates().await.unwrap();
    assert_eq!(stub.requests()[1].request_line, "GET /7/message_templates?after=2");
    let part = |kind: &str, index: Value| json!({"components": [{"type": kind, "index": index, "parameters": [{}]}]});
    for (name, values, expected) in [
        ("two", json!({"parameters": ["a", "b"]}), "fits"),
        ("two", json!({}), "no value for {{1}}, {{2}}"),
        ("two", json!({"parameters": ["a", "b", "c"]}), "no parameter {{3}}"),
        ("named", json!({"parameters": {"who": "a"}}), "fits"),
        ("named", json!({"parameters": ["a"]}), "no value for {{who}}"),
        ("image", json!({}), "the header"),
        ("image", part("header", Value::Null), "fits"),
        ("link", part("button", json!(0)), "button 1"),
        ("link", part("button", json!(1)), "fits"),
        ("link", part("button", json!("1")), "fits"),
        ("login", json!({"parameters": ["1"]}), "`code`"),
        ("login", json!({"code": "1"}), "fits"),
        ("pending", json!({}), "fits"),
        ("unknown", json!({}), "fits"),
    ] {
        let result = check(&provider, name, values);
        assert!(result.contains(expected), "{name}: {result}");
    }
}

#[tokio::test]
async fn a_refusal_brings_the_refresh_forward_and_a_failure_ends_refusals() {
    let page = |body| ApiReply::json(200, &json!({"data": [template("t", body, &Value::Null)]}));
    let stub = ApiStub::start([page("{{a}}"), page("{{b}}"), ApiReply::text(500, ""), page("{{c}}")]);
    let clock = Arc::new(ShiftedClock::frozen());
    let provider = meta_with_clock(&stub.url, clock.clone());
    provider.refresh_templates().await.unwrap();
    for (seconds, expected) in [(299, "{{a}}"), (0, "{{b}}"), (29, "{{b}}"), (1, "fits"), (30, "{{c}}")] {
        clock.advance(Duration::from_secs(seconds));
        assert_eq!(provider.refresh_templates().await.is_err(), expected == "fits");
        assert!(check(&provider, "t", json!({})).contains(expected), "after {seconds}s");
    }
    clock.advance(Duration::from_secs(360));
    assert_eq!(check(&provider, "t", json!({})), "fits");
}

#[tokio::test]
async fn twilio_is_not_left_to_fill_in_sample_values() {
    let sid = format!("HX{:032}", 0);
    let types = json!({"twilio/text": {"body": "{{1}} {{2}} {{3}}"},
        "twilio/card": {"title": "{{1}}", "actions": [{"url": "https://example.com/{{2}}"}]}});
    let stub = ApiStub::start([ApiReply::json(200, &json!({"contents": [{"sid": sid, "types": types}]}))]);
    let provider = Service::Twilio.provider(&stub.url);
    provider.refresh_templates().await.unwrap();
    let with = |values: &[&str]| outgoing(&json!({"content_sid": sid, "parameters": values}));
    assert_eq!(provider.template_mismatch(&with(&["a", "b", "c"]).message), None);
    let outcome = provider.send(&with(&["a"]), &leased_call()).await;
    assert_eq!(outcome.reason().detail.as_deref(), Some("`parameters` has no value for {{2}}"));
    assert_eq!(stub.only_request().request_line, "GET /v1/Content?PageSize=100");
}
