//! What is refused at accept, and what previews and the outbox show.

use std::time::Duration;

use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{ANN, App, publish_code_template, request};
use crate::server::LiveServer;

#[track_caller]
fn assert_refused(server: &LiveServer, body: &Value, pointer: &str, detail: &str) {
    let (status, problem) = server.call_with_retries("POST", "/v1/notifications", Some("refused"), Some(body));
    let error = &problem["errors"][0];
    assert_eq!((status, error["pointer"].as_str()), (422, Some(pointer)), "{problem}");
    assert!(error["detail"].as_str().unwrap().contains(detail), "{problem}");
}

#[test]
fn missing_and_invalid_parameters_are_refused() {
    let app = App::start("meta", None, "");
    let empty_header = json!([{"type": "header", "parameters": [{"type": "text", "text": ""}]}]);
    for (field, value, pointer, detail) in [
        ("language", Value::Null, "/language", "is required"),
        ("language", json!("english"), "/language", "language code"),
        ("template", Value::Null, "", "must have"),
        ("template", json!("Order shipped"), "/template", "lower-case"),
        ("text", json!("Hi"), "/text", "cannot be combined"),
        ("params", json!([]), "/params", "not a known field"),
        ("parameters", json!(["a", " "]), "/parameters/1", "empty"),
        ("parameters", json!([null]), "/parameters/0", "string"),
        ("parameters", json!({"name": "a\nb"}), "/parameters/name", "line breaks"),
        ("parameters", json!(["a     b"]), "/parameters/0", "four spaces"),
        ("parameters", json!({"1": "a", "3": "c"}), "/parameters", "must be a list"),
        ("code", json!("1234567890123456"), "/code", "at most 15"),
        ("code", Value::Null, "/code", "string"),
        ("content_sid", json!("HX1"), "/content_sid", "32 hex"),
        ("components", empty_header, "/components/0/parameters/0/text", "empty"),
    ] {
        let mut content = json!({"template": "shipped", "language": "en"});
        content[field] = value;
        assert_refused(&app.server, &request(&content), &format!("/content/whatsapp{pointer}"), detail);
    }
    assert_refused(&app.server, &request(&Value::Null), "/content/whatsapp", "is required");
    assert_refused(&app.server, &request(&json!({"content_sid": format!("HX{:032}", 0)})), "/content", "Meta needs");

    let app = App::start("twilio", None, "");
    assert_refused(&app.server, &request(&json!({"template": "t", "language": "en"})), "/content", "content_sid");
    assert_refused(&app.server, &request(&json!({"text": "a".repeat(1601)})), "/content", "1600");
}

#[test]
fn too_few_parameters_are_refused_once_the_template_is_known_but_accepted_work_is_not() {
    let app = App::start("meta2", None, "business_account_id = '7'");
    let listing = app.api.next_request();
    let too_few = request(&json!({"template": "shipped", "language": "en", "parameters": ["Ann"]}));
    let id = app.server.send("early", &too_few);
    let notification = json!({"class": "receipt", "channels": ["whatsapp"], "content": too_few["content"]});
    let broadcast = app.server.post("/v1/broadcasts", "news", &json!({"name": "news", "notification": notification}));
    let template = json!({"name": "shipped", "language": "en", "status": "APPROVED",
        "components": [{"type": "BODY", "text": "{{1}}, order {{2}} has shipped"}]});
    listing.respond(200, &json!({"data": [template]}));
    let mut keys = 0_u32..;
    wait_until("the template is cached", Duration::from_secs(60), || {
        let key = keys.next()?.to_string();
        (app.server.call("POST", "/v1/notifications", Some(&key), Some(&too_few)).0 == 422).then_some(())
    });
    assert_refused(&app.server, &too_few, "/content", "no value for {{2}}");
    assert_eq!(app.server.send("early", &too_few), id);

    let path = format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap());
    app.server.put("/v1/recipients/ann", &json!({"phone": ANN}));
    app.server.put(&format!("{path}/audience"), &json!({"recipients": {}}));
    app.server.post(&format!("{path}/start"), "-", &json!({}));
    wait_until("the row is accepted", Duration::from_secs(60), || {
        (app.server.get(&path)["progress"]["accepted"] == 1).then_some(())
    });
}

#[test]
fn a_template_is_validated_previewed_and_sent_unless_turned_off() {
    let server = LiveServer::start(Runtime::new().unwrap(), "", &[]);
    assert_eq!(publish_code_template(&server), 200);
    let with_data = |data: Value| json!({"class": "receipt", "to": {"phone": ANN}, "channels": ["whatsapp"], "template": "code", "data": data});
    assert_refused(&server, &with_data(json!({})), "/data/code", "whatsapp.json");
    assert_refused(&server, &with_data(json!({"code": ""})), "/template", "`/code` must not be empty");
    assert_refused(&server, &with_data(json!({"code": null})), "/template", "is null");

    let data = json!({"code": "1\"2"});
    let expected = json!({"kind": "whatsapp", "payload": r#"{"template":"login","language":"en","code":"1\"2"}"#});
    let preview = server.post("/v1/templates/code/preview", "preview", &json!({"channel": "whatsapp", "data": data}));
    assert_eq!(preview["messages"][0]["message"], expected, "{preview}");
    server.wait_until_terminal(&server.send("sent", &with_data(data)));
    assert_eq!(server.get("/v1/outbox")["messages"][0]["message"], expected);

    server.put("/v1/recipients/ann", &json!({"phone": ANN}));
    server.put("/v1/preferences/ann", &json!({"every": {"whatsapp": false}}));
    let body = json!({"class": "transactional", "to": {"recipient": "ann"}, "channels": ["whatsapp", "sms"],
        "template": "code", "data": {"code": "1"}});
    let deliveries = &server.wait_until_terminal(&server.send("off", &body))["deliveries"];
    assert_eq!([&deliveries[0]["state"], &deliveries[1]["state"]], ["suppressed", "accepted"]);
}
