//! The Twilio provider: API calls and callbacks.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_test_support::postgres::PostgresServer;
use belfry_test_support::programs::python;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_until;
use serde_json::json;

use super::twilio_app::{
    ACCOUNT_SID, API_KEY_SECRET, AUTH_TOKEN, CODE_SENDER, MAIN_SENDER, TwilioApp, callback_url, compute_signature,
};
use super::{ANN_PHONE, expect_final_state, sms_request};

fn with_each_store(test: impl Fn(&TwilioApp)) {
    test(&TwilioApp::start(None));
    let server = RedisServer::start_default();
    test(&TwilioApp::start(Some(&server.store_config())));
}

#[test]
fn the_request_matches_twilios_own_library() {
    let (app, text) = (TwilioApp::start(None), "1 + 1 & ж\n= 100%");
    app.server.send("k", &sms_request("receipt", ANN_PHONE, text));
    let belfry_request = app.twilio.next_request();
    let script = "import sys; from twilio.rest import Client\n\
                url, account, token, to, sender, text, callback = sys.argv[1:]\n\
                client = Client(account, token); client.api.base_url = url\n\
                client.messages.create(to=to, from_=sender, body=text, status_callback=callback, validity_period=36000,\
                message_intent='notifications')";
    let mut library_process = python(script)
        .args([
            &app.twilio.url,
            ACCOUNT_SID,
            AUTH_TOKEN,
            ANN_PHONE,
            MAIN_SENDER,
            text,
            &belfry_request.form()["StatusCallback"],
        ])
        .spawn()
        .unwrap();
    let captured_requests = [belfry_request, app.twilio.next_request()].map(|request| {
        let captured = (
            request.request_line.clone(),
            request.form(),
            ["authorization", "content-type"].map(|name| request.headers[name].clone()),
        );
        request.respond(201, &json!({"sid": "SM1", "status": "queued"}));
        captured
    });
    assert!(library_process.wait().unwrap().success());
    assert_eq!(captured_requests[0], captured_requests[1]);
}

#[test]
fn an_api_key_authenticates_requests_while_the_auth_token_verifies_callbacks() {
    const KEY_SID: &str = "SK00000000000000000000000000000002";
    let app = TwilioApp::start(None);
    let settings = format!("api_key_sid = '{KEY_SID}'\napi_key_secret_file = '{{dir}}/key'\nmax_segments");
    let config = app.config.replace("max_segments", &settings);
    let error = app.server.try_reload(&config.replace("auth_token_file", "# ")).unwrap_err();
    assert!(format!("{error:#}").contains("auth_token_file: is required with http.public_url"), "{error:#}");

    app.server.reload(&config);
    let id = app.server.send("k", &sms_request("receipt", ANN_PHONE, "Hello"));
    let request = app.twilio.next_request();
    let login = STANDARD.encode(format!("{KEY_SID}:{API_KEY_SECRET}"));
    assert_eq!(request.headers["authorization"], format!("Basic {login}"));
    assert!(request.request_line.contains(ACCOUNT_SID));
    let request_form = request.form();
    request.respond(201, &json!({"sid": "SM1", "status": "queued"}));
    expect_final_state(&app.server, &id, "accepted");
    app.report_status(&request_form, "SM1", "delivered", "");
    expect_final_state(&app.server, &id, "delivered");
}

#[test]
fn a_callback_before_the_response_is_stored_and_duplicates_are_ignored() {
    with_each_store(|app| {
        let id = app.server.send("k", &sms_request("receipt", ANN_PHONE, "Hello"));
        let request = app.twilio.next_request();
        let request_form = request.form();
        app.report_status(&request_form, "SM1", "delivered", "");
        let in_flight_delivery = &app.server.get(&format!("/v1/notifications/{id}"))["deliveries"][0];
        assert_eq!(
            (&in_flight_delivery["state"], &in_flight_delivery["timeline"][1]["receipt"]),
            (&json!("sending"), &json!("delivered"))
        );
        request.respond(201, &json!({"sid": "SM1", "status": "queued"}));
        let final_delivery = expect_final_state(&app.server, &id, "delivered");
        app.report_status(&request_form, "SM1", "sent", "");
        app.report_status(&request_form, "SM1", "delivered", "");
        assert_eq!(expect_final_state(&app.server, &id, "delivered"), final_delivery);
        assert!(app.server.metrics().contains("hop=\"receipt\"} 1\n"));
    });
}

#[test]
fn a_callback_with_an_invalid_signature_changes_nothing() {
    let app = TwilioApp::start(None);
    let ((id, request_form), (_, other_request_form)) =
        (app.send_and_accept("SM1", "receipt"), app.send_and_accept("SM2", "receipt"));
    let (url, form) = (callback_url(&request_form), [("MessageSid", "SM1"), ("MessageStatus", "delivered")]);
    for forged_signature in [
        String::new(),
        compute_signature("guess", url, &form),
        compute_signature(AUTH_TOKEN, url, &form[..1]),
        compute_signature(AUTH_TOKEN, callback_url(&other_request_form), &form),
    ] {
        assert_eq!(app.post_callback(url, &forged_signature, &form), 403);
    }
    for provider in ["outbox", "nobody"] {
        let url = url.replace("texts", provider);
        assert_eq!(app.post_callback(&url, &compute_signature(AUTH_TOKEN, &url, &form), &form), 403);
    }
    expect_final_state(&app.server, &id, "accepted");
    assert_eq!(
        app.post_callback(url, &compute_signature(AUTH_TOKEN, &url.replace(".com", ".com:443"), &form), &form),
        204
    );
    expect_final_state(&app.server, &id, "delivered");
}

#[test]
fn an_opt_out_in_a_callback_or_rejection_suppresses_later_messages() {
    with_each_store(|app| {
        let (id, request_form) = app.send_and_accept("SM1", "receipt");
        app.report_status(&request_form, "SM1", "failed", "21610");
        let expected_reason = "Bounced: the recipient opted out of this sender (error 21610).";
        assert_eq!(expect_final_state(&app.server, &id, "bounced")["reason"], expected_reason);
        let refused_id = app.server.send("refused", &sms_request("code", ANN_PHONE, "123456"));
        app.twilio.next_request().respond(400, &json!({"code": 21610, "message": ANN_PHONE}));
        assert!(!expect_final_state(&app.server, &refused_id, "failed").to_string().contains(ANN_PHONE));
        for class in ["receipt", "code"] {
            expect_final_state(
                &app.server,
                &app.server.send(class, &sms_request(class, ANN_PHONE, "Hello")),
                "suppressed",
            );
        }
        app.twilio.assert_no_requests();
        // Replaying the callback does not undo Ann's later START.
        app.reply_from_ann(MAIN_SENDER, "START");
        app.report_status(&request_form, "SM1", "failed", "21610");
        app.send_and_accept("SM2", "receipt");
    });
}

#[test]
fn stop_and_start_apply_to_one_sender_only() {
    with_each_store(|app| {
        app.send_and_accept("SM1", "receipt");
        app.reply_from_ann(CODE_SENDER, "Don’t stop");
        app.reply_from_ann(MAIN_SENDER, "Opt out!");
        assert_eq!(app.send_and_accept("SM2", "code").1["From"], CODE_SENDER);
        app.reply_from_ann(CODE_SENDER, "START");
        expect_final_state(
            &app.server,
            &app.server.send("held", &sms_request("receipt", ANN_PHONE, "Hello")),
            "suppressed",
        );
        app.reply_from_ann(MAIN_SENDER, "start");
        assert_eq!(app.send_and_accept("SM3", "receipt").1["From"], MAIN_SENDER);
    });
}

/// The tenant's name sorts after more than a thousand others, and its API key is the newest.
#[test]
fn slow_stop_and_start_reach_the_last_of_many_tenants() {
    let app = TwilioApp::start(None);
    let create_key = |tenant: &str| app.server.post("/v1/keys", "k", &json!({"tenant": tenant}))["key"].take();
    for index in 0..1_001 {
        create_key(&format!("t{index}"));
    }
    let api_key = create_key("zulu");
    let post = |path: &str, body: &serde_json::Value| {
        app.server.call_with_api_key(api_key.as_str().unwrap(), "POST", path, (Some("first"), Some(body)))
    };
    assert_eq!(post("/v1/notifications", &sms_request("receipt", ANN_PHONE, "Hello")).0, 202);
    app.accept_next("SM1");
    let check_request = json!({"channel": "sms", "address": ANN_PHONE});
    app.reply_from_ann(MAIN_SENDER, "STOP");
    assert_eq!(post("/v1/suppressions/check", &check_request).1["data"][0]["kind"], "stop");
    app.reply_from_ann(MAIN_SENDER, "START");
    assert_eq!(post("/v1/suppressions/check", &check_request).1["data"], json!([]));
}

#[test]
fn slow_a_stop_that_a_node_without_history_received_reaches_the_tenant_of_a_moved_record() {
    let timeout = Duration::from_secs(60);
    let postgres = PostgresServer::start();
    let mut app = TwilioApp::start(None);
    app.send_and_accept("SM1", "receipt");
    let with_history = format!("{}[history]\nurl = '{}'\nmove_after = '0s'\n", app.config, postgres.url());
    app.server.restart(&with_history);
    wait_until("the record has moved", timeout, || {
        app.server.metrics().contains("belfry_history_moved_records_total 1\n").then_some(())
    });
    app.server.restart(&app.config);
    app.reply_from_ann(MAIN_SENDER, "STOP");

    app.server.restart(&with_history);
    let request = json!({"channel": "sms", "address": ANN_PHONE});
    wait_until("the STOP is applied", timeout, || {
        (app.server.post("/v1/suppressions/check", "-", &request)["data"][0]["kind"] == "stop").then_some(())
    });
}

#[test]
fn a_number_with_its_trunk_prefix_is_sent_without_it() {
    let app = TwilioApp::start(None);
    app.server.send("trunk", &sms_request("receipt", "+460701234567", "Hello"));
    assert_eq!(app.accept_next("SM1")["To"], "+46701234567");
}

#[test]
fn twilio_is_told_which_messages_are_essential() {
    let app = TwilioApp::start(None);
    for (class, intent) in [("security", Some("notifications")), ("transactional", None)] {
        app.server.send(class, &sms_request(class, ANN_PHONE, "Hello"));
        assert_eq!(app.accept_next("SM1").get("MessageIntent").map(String::as_str), intent);
    }
    app.server.post("/v1/codes", "code", &json!({"recipient": "ann", "purpose": "login", "to": {"phone": ANN_PHONE}}));
    assert_eq!(app.accept_next("SM2")["MessageIntent"], "otp");
}

#[test]
fn an_undelivered_message_is_sent_once_more() {
    with_each_store(|app| {
        let (id, request_form) = app.send_and_accept("SM1", "code");
        app.report_status(&request_form, "SM1", "undelivered", "30003");
        assert!(
            app.accept_next("SM2")["ValidityPeriod"].parse::<u32>().unwrap() < 600,
            "the validity period does not exceed the code's lifetime"
        );
        app.report_status(&request_form, "SM1", "undelivered", "30003");
        app.report_status(&request_form, "SM2", "delivered", "");
        expect_final_state(&app.server, &id, "delivered");
        app.twilio.assert_no_requests();
    });
}

#[test]
fn an_unanswered_call_is_looked_up_and_not_confused_with_another_message() {
    with_each_store(|app| {
        app.send_and_accept("SM1", "receipt");
        let id = app.server.send("lost", &sms_request("receipt", ANN_PHONE, "Hello"));
        drop(app.twilio.next_request());
        let lookup = app.twilio.next_request();
        assert_eq!(
            lookup.request_line,
            format!("GET /2010-04-01/Accounts/{ACCOUNT_SID}/Messages.json?To=%2B46701234567&PageSize=50")
        );
        let now = jiff::Timestamp::now().strftime("%a, %d %b %Y %T +0000").to_string();
        let listed_message =
            |sid| json!({"sid": sid, "status": "sent", "date_created": now, "body": "Hello", "from": MAIN_SENDER});
        lookup
            .respond(200, &json!({"messages": [listed_message("SM2"), listed_message("SM1")], "next_page_uri": null}));
        assert_eq!(expect_final_state(&app.server, &id, "accepted")["provider_ref"], "SM2");
        app.twilio.assert_no_requests();
    });
}

#[test]
fn a_lookup_ignores_another_notifications_message_despite_hundreds_of_newer_notifications() {
    let app = TwilioApp::start(None);
    app.send_and_accept("SM1", "receipt");
    let send_at = (jiff::Timestamp::now() + jiff::SignedDuration::from_hours(1)).to_string();
    let scheduled_item = |index| {
        let mut item = sms_request("receipt", ANN_PHONE, "Later");
        (item["key"], item["send_at"]) = (json!(format!("later{index}")), json!(send_at));
        item
    };
    let batch = json!({"items": Vec::from_iter((0..250).map(scheduled_item))});
    let (_, batch_response) = app.server.call("POST", "/v1/notifications/batch", None, Some(&batch));
    assert_eq!(batch_response["data"][249]["status"], 202, "{batch_response}");
    let id = app.server.send("lost", &sms_request("receipt", ANN_PHONE, "Hello"));
    drop(app.twilio.next_request());
    let now = jiff::Timestamp::now().strftime("%a, %d %b %Y %T +0000").to_string();
    let listed_message =
        json!({"sid": "SM1", "status": "sent", "date_created": now, "body": "Hello", "from": MAIN_SENDER});
    app.twilio.next_request().respond(200, &json!({"messages": [listed_message], "next_page_uri": null}));
    let notification =
        app.server.wait_for_deliveries(&id, "the lookup ends", |delivery| delivery["state"] != "sending");
    assert_eq!(notification["deliveries"][0]["state"], "deferred", "{notification}");
    app.twilio.assert_no_requests();
}

#[test]
fn slow_without_a_response_a_code_is_resent_and_marketing_waits_for_its_callback() {
    with_each_store(|app| {
        let code_id = app.server.send("code", &sms_request("code", ANN_PHONE, "123456"));
        drop(app.twilio.next_request());
        assert_eq!(app.accept_next("SM1")["Body"], "123456");
        expect_final_state(&app.server, &code_id, "accepted");
        let sale_id = app.server.send("sale", &sms_request("marketing", ANN_PHONE, "Sale"));
        let request_form = app.twilio.next_request().form();
        expect_final_state(&app.server, &sale_id, "unknown");
        for (status, state) in [("sent", "accepted"), ("delivered", "delivered")] {
            app.report_status(&request_form, "SM2", status, "");
            expect_final_state(&app.server, &sale_id, state);
        }
        app.twilio.assert_no_requests();
    });
}

#[test]
fn segment_and_country_limits_are_checked_before_calling_twilio() {
    let (app, text) = (TwilioApp::start(None), "æøåæ".repeat(40));
    let id = app.server.send("fits", &sms_request("receipt", "+14155552671", &text));
    assert_eq!(app.accept_next("SM1")["From"], "12345");
    assert_eq!(expect_final_state(&app.server, &id, "accepted")["timeline"][1]["text"], "201, 1 segment");
    // Only a workflow's step is accepted although its SMS will fail.
    let files = json!({"meta.toml": "description = 'A note'\nchannels = ['sms']\nlocale = 'en'\n",
        "sms.txt": "{{ belfry.recipient.attributes.text|default('Hi') }}", "sample.json": "{}"});
    let (_, saved) = app.server.call_with_retries("PUT", "/v1/templates/note", None, Some(&json!({"files": files})));
    app.server.post("/v1/templates/note/publish", "publish", &json!({"version": saved["version"]}));
    let step = json!({"name": "text", "send": {"template": "note", "channels": ["sms"]}});
    app.server.put("/v1/workflows/note", &json!({"class": "receipt", "steps": [step]}));
    for (to, text, expected) in [
        (ANN_PHONE, format!("{text}å").as_str(), "2 segments exceeds `max_segments` (1)"),
        ("+18762101234", "Hello", "JM is not listed in `countries`"),
        ("+9991234567", "Hello", "the number does not belong to any country"),
    ] {
        let person = json!({"id": &to[1..], "phone": to, "attributes": {"text": text}});
        app.server.post("/v1/workflows/note/trigger", to, &json!({"to": {"recipients": [person]}}));
        let id = wait_until("the step is sent", Duration::from_secs(40), || {
            let runs = app.server.get(&format!("/v1/recipients/{}/runs", &to[1..]));
            runs["data"][0]["steps"][0]["notification"].as_str().map(str::to_owned)
        });
        assert_eq!(expect_final_state(&app.server, &id, "failed")["timeline"][1]["text"], expected);
    }
    wait_until("both misses are counted", Duration::from_secs(40), || {
        let metrics = app.server.metrics();
        ["invalid_content", "not_allowed"]
            .iter()
            .all(|cause| metrics.contains(&format!("cause=\"{cause}\"")))
            .then_some(())
    });
    app.twilio.assert_no_requests();
}
