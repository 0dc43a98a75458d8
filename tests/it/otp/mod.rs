//! Login code tests, through the API of a running server.

use belfry_test_support::http_stub::HttpStub;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::escalation::final_states;
use crate::server::{LiveServer, on_both_stores, on_two_nodes};

const CODES_PATH: &str = "/v1/codes";
const CHECK_PATH: &str = "/v1/codes/check";

fn code_request(email: &str) -> Value {
    json!({"recipient": "ann", "purpose": "login", "to": {"email": email}})
}

fn check_request(code: &str) -> Value {
    json!({"recipient": "ann", "purpose": "login", "code": code})
}

/// Requests a login code and returns the id of the notification that delivers it.
fn request_code(server: &LiveServer, key: &str, body: &Value) -> String {
    server.post(CODES_PATH, key, body)["notification"]["id"].as_str().unwrap().to_owned()
}

/// Returns the code that the given notification delivered to the recipient.
fn delivered_code(server: &LiveServer, id: &str) -> String {
    server.wait_until_terminal(id);
    let outbox = server.get("/v1/outbox");
    let message = outbox["messages"].as_array().unwrap().iter().find(|message| message["notification"] == id).unwrap();
    let mut digit_runs = message["message"]["text"]
        .as_str()
        .unwrap_or_else(|| panic!("{message}"))
        .split(|character: char| !character.is_ascii_digit());
    digit_runs.find(|digits| digits.len() >= 6).unwrap().to_owned()
}

#[test]
fn every_request_sends_the_same_single_use_code() {
    on_both_stores("", |server| {
        let body = code_request("ann@example.com");
        let first_response = server.post(CODES_PATH, "0", &body);
        let code = delivered_code(server, &request_code(server, "0", &body));
        assert_eq!(
            ["1", "2", "3", "4"].map(|key| delivered_code(server, &request_code(server, key, &body))),
            [code.as_str(); 4]
        );
        assert_eq!(server.call("POST", CODES_PATH, Some("5"), Some(&body)).1["code"], "too_many_codes");
        assert_eq!(server.post(CODES_PATH, "0", &body), first_response);
        assert_eq!(
            server.call("POST", CODES_PATH, Some("0"), Some(&code_request("eve@example.com"))).1["code"],
            "key_reused"
        );
        let other_purpose_check = json!({"recipient": "ann", "purpose": "payout", "code": code});
        assert_eq!(server.post(CHECK_PATH, "a", &other_purpose_check)["reason"], "no_code");
        for (key, code, reason, tries_left) in [("b", "1", "wrong", 4), ("c", &code, "ok", 5), ("d", &code, "used", 5)]
        {
            let expected = json!({"valid": reason == "ok", "reason": reason, "tries_left": tries_left});
            assert_eq!(
                [(); 2].map(|()| server.post(CHECK_PATH, key, &check_request(code))),
                [expected.clone(), expected]
            );
        }
        assert_eq!(server.call("POST", CHECK_PATH, Some("c"), Some(&check_request("1"))).1["code"], "key_reused");
    });
}

#[test]
fn the_template_receives_the_purpose_unless_the_data_overrides_it() {
    let server = LiveServer::start(Runtime::new().unwrap(), "", &[]);
    for (purpose, data, subject_ending) in [
        ("login", json!({}), "is your sign-in code"),
        ("payout", json!({"sender": "Shop"}), "is your Shop verification code"),
        ("reset:7", json!({"purpose": "password_reset"}), "is your password reset code"),
    ] {
        let body = json!({"recipient": "ann", "purpose": purpose, "to": {"email": "ann@example.com"}, "data": data});
        let id = request_code(&server, purpose, &body);
        server.wait_until_terminal(&id);
        let outbox = server.get("/v1/outbox");
        let outbox_entry = outbox["messages"]
            .as_array()
            .unwrap()
            .iter()
            .find(|outbox_entry| outbox_entry["notification"] == id)
            .unwrap();
        assert!(outbox_entry["message"]["subject"].as_str().unwrap().ends_with(subject_ending), "{outbox_entry}");
    }
}

#[test]
fn concurrent_checks_on_two_nodes_get_no_extra_tries_or_uses() {
    on_two_nodes("", |node_a, node_b| {
        let check_concurrently_and_count = |code: &str, reason: &str| {
            std::thread::scope(|scope| {
                let checks = (0..20).zip([&node_a, &node_b].into_iter().cycle());
                let handles: Vec<_> = checks
                    .map(|(index, server)| {
                        scope.spawn(move || server.post(CHECK_PATH, &format!("{reason}{index}"), &check_request(code)))
                    })
                    .collect();
                handles
                    .into_iter()
                    .map(|handle| handle.join().unwrap())
                    .filter(|result| result["reason"] == reason)
                    .count()
            })
        };
        let body = code_request("ann@example.com");
        assert_eq!(check_concurrently_and_count(&delivered_code(&node_a, &request_code(&node_a, "1", &body)), "ok"), 1);
        let code = delivered_code(&node_a, &request_code(&node_a, "2", &body));
        assert_eq!(
            [check_concurrently_and_count("1", "wrong"), check_concurrently_and_count(&code, "locked")],
            [4, 20]
        );
        assert_eq!(node_b.call("POST", CODES_PATH, Some("3"), Some(&body)).1["code"], "codes_locked");
        let recipient_and_purpose = json!({"recipient": "ann", "purpose": "login"});
        assert!(node_a.post("/v1/codes/status", "k", &recipient_and_purpose)["locked_until"].is_string());
        node_a.post("/v1/codes/unlock", "k", &recipient_and_purpose);
        assert_eq!(node_b.post("/v1/codes/status", "k", &recipient_and_purpose), json!({"tries_left": 5}));
    });
}

#[test]
fn slow_a_code_falls_back_only_after_a_definite_failure_and_is_never_redriven() {
    on_both_stores("", |server| {
        let request_with_phone = |email| {
            let mut body = code_request(email);
            body["to"]["phone"] = json!("+46701234567");
            request_code(server, email, &body)
        };
        assert_eq!(final_states(server, &request_with_phone("ann@example.com")), ["email accepted", "sms cancelled"]);
        let id = request_with_phone("ann+sim-permanent@example.com");
        assert_eq!(final_states(server, &id), ["email failed", "sms accepted"]);
        assert_eq!(server.post(CHECK_PATH, "k", &check_request(&delivered_code(server, &id)))["valid"], true);
        let redrive_path = format!(
            "/v1/deliveries/{}/redrive",
            server.wait_until_terminal(&id)["deliveries"][0]["id"].as_str().unwrap()
        );
        assert_eq!(
            server.call("POST", &redrive_path, Some("k"), Some(&json!({"after_send": 1}))).1["code"],
            "content_purged"
        );
    });
}

#[test]
fn slow_a_code_appears_in_no_file_or_response_and_expires_unsent() {
    let runtime = Runtime::new().unwrap();
    let stub = HttpStub::start(&runtime);
    let config = format!(
        "[codes]\ndigits = 10\nvalidity = '6s'\n[channels.sms]\nproviders = ['p']\n[providers.p]\nkind = 'http_sms'\n\
         url = '{}/'\nfrom = 'Shop'\ncountries = ['SE']\nbody = {{ to = '{{to}}', text = '{{text}}' }}\n",
        stub.url
    );
    let server = LiveServer::start_persistent(runtime, &config, &[]);
    let mut body = code_request("ann@example.com");
    (body["to"]["phone"], body["to"]["time_zone"]) = (json!("+46701234567"), json!("Asia/Tokyo"));
    body["channels"] = json!(["email", "sms"]);
    let id = request_code(&server, "k", &body);
    let request = stub.next_request();
    let sms_text = request.json()["text"].as_str().unwrap().to_owned();
    assert!(sms_text.contains(" JST") && !sms_text.starts_with("0000000000"), "{sms_text}");
    request.respond_with(503, &[("retry-after", "60")], &sms_text);
    // Email has no provider, and a real code never goes to the outbox.
    assert_eq!(final_states(&server, &id), ["sms expired"]);
    assert_eq!(server.post(CHECK_PATH, "k", &check_request(&sms_text[..10]))["reason"], "expired");
    let database_bytes =
        ["belfry.db", "belfry.db-wal"].map(|name| std::fs::read(server.dir.path().join(name)).unwrap()).concat();
    let stored_and_exposed_text = format!(
        "{}{}{}{}",
        String::from_utf8_lossy(&database_bytes),
        server.wait_until_terminal(&id),
        server.post(CODES_PATH, "k", &body),
        server.metrics()
    );
    assert!(stored_and_exposed_text.contains("valid_until") && !stored_and_exposed_text.contains(&sms_text[..10]));
    stub.assert_no_requests();
}

#[test]
fn a_retry_sends_the_code_whose_notification_was_never_written() {
    let mut server = LiveServer::start_persistent(Runtime::new().unwrap(), "[codes]\nlimit = 1\n", &[]);
    let connection = rusqlite::Connection::open(server.dir.path().join("belfry.db")).unwrap();
    connection
        .execute_batch("CREATE TRIGGER cut BEFORE INSERT ON notifications BEGIN SELECT RAISE(ABORT, 'cut'); END")
        .unwrap();
    let body = code_request("ann@example.com");
    assert!(server.call("POST", CODES_PATH, Some("k"), Some(&body)).0 >= 500);
    connection.execute_batch("DROP TRIGGER cut").unwrap();
    drop(connection);
    server.restart("[codes]\nlimit = 1\n");
    assert_eq!(
        server.call("POST", CODES_PATH, Some("other"), Some(&body)).0,
        429,
        "the code was generated and counted"
    );
    assert_eq!(
        server.post(CHECK_PATH, "k", &check_request(&delivered_code(&server, &request_code(&server, "k", &body))))["valid"],
        true
    );
}

#[test]
fn invalid_requests_name_the_field_and_do_not_count_against_the_limit() {
    let server = LiveServer::start(Runtime::new().unwrap(), "[codes]\nlimit = 1\n", &[]);
    for (field, value, pointer) in [
        ("purpose", json!(""), "/purpose"),
        ("to", json!({"email": "ann"}), "/to/email"),
        ("to", json!({}), "/to"),
        ("data", json!({"code": "111111"}), "/data/code"),
        ("channels", json!(["inbox"]), "/channels/0"),
        ("template", json!("none"), "/template"),
    ] {
        let mut body = code_request("ann@example.com");
        body[field] = value;
        assert_eq!(server.call("POST", CODES_PATH, Some(pointer), Some(&body)).1["errors"][0]["pointer"], pointer);
    }
    request_code(&server, "k", &code_request("ann@example.com"));
}

#[test]
fn using_a_code_cancels_its_fallback_channels() {
    let server = LiveServer::start(
        Runtime::new().unwrap(),
        "[codes]\nfallback_after = '9m'\n[classes.code]\nresend_limit = 0\n",
        &[],
    );
    let code = delivered_code(&server, &request_code(&server, "1", &code_request("ann+sim-unknown@example.com")));
    let mut body = code_request("ann+sim-unknown@example.com");
    body["to"]["phone"] = json!("+46701234567");
    let id = request_code(&server, "2", &body);
    server.wait_for_deliveries(&id, "the email's outcome is unknown", |delivery| {
        delivery["state"] == "parked" || delivery["channel"] == "sms"
    });
    server.post(CHECK_PATH, "k", &check_request(&code));
    assert_eq!(final_states(&server, &id), ["email parked", "sms cancelled"]);
}

#[test]
fn a_code_goes_to_the_given_address_first_and_warns_of_a_stored_one() {
    const WARNING: &str = "code_may_use_stored_address";
    let escalation =
        "[classes.code.escalation]\nfirst = 'email'\nthen = [{ after = '1m', unless = 'accepted', channel = 'sms' }]";
    for config in ["", escalation] {
        let server = LiveServer::start(Runtime::new().unwrap(), config, &[]);
        server.put("/v1/recipients/bob", &json!({"email": "bob@example.com"}));
        let phone = json!({"phone": "+46701234567"});
        let cases = [
            (json!({"recipient": "bob", "to": phone}), "sms", WARNING),
            (json!({"recipient": "bob", "to": phone, "channels": ["sms"]}), "sms", ""),
            (json!({"recipient": "bob", "to": phone, "channels": ["email", "sms"]}), "email", WARNING),
            (json!({"recipient": "bob", "to": {"phone": null, "devices": [], "locale": "sv"}}), "email", ""),
            (json!({"recipient": "bob", "to": {"email": "new@example.com"}}), "email", ""),
            (json!({"recipient": "new", "to": phone}), "sms", ""),
        ];
        for (index, (mut request, channel, warning)) in cases.into_iter().enumerate() {
            request["purpose"] = json!(format!("verify-{index}"));
            assert_eq!(server.warning_codes("POST", "/v1/codes", &request), warning, "{request}");
            let response = server.post("/v1/codes", &index.to_string(), &request);
            let deliveries = response["notification"]["deliveries"].as_array().unwrap().iter();
            let sent_first = deliveries.filter(|delivery| delivery["state"] == "queued");
            assert_eq!(Vec::from_iter(sent_first.map(|delivery| &delivery["channel"])), [channel], "{request}");
        }
    }
}

fn payment(binding: &str) -> Value {
    json!({"recipient": "ann", "purpose": "login", "to": {"email": "ann@example.com"}, "binding": binding})
}

fn check_reason(server: &LiveServer, key: &str, code: &str, binding: Option<&str>) -> Value {
    let mut body = check_request(code);
    body["binding"] = json!(binding);
    server.post(CHECK_PATH, key, &body)["reason"].take()
}

fn sent_code(server: &LiveServer, key: &str, body: &Value) -> String {
    delivered_code(server, &request_code(server, key, body))
}

#[test]
fn a_code_approves_only_its_binding() {
    on_both_stores("[codes]\ndigits = 10\n", |server| {
        let bakery = sent_code(server, "1", &payment("bakery"));
        let stranger = sent_code(server, "2", &payment("stranger"));
        let unbound = sent_code(server, "3", &code_request("ann@example.com"));
        assert!(bakery != stranger && bakery != unbound && stranger != unbound);
        assert_eq!(sent_code(server, "4", &payment("bakery")), bakery);
        for (key, code, binding, reason) in [
            ("a", &bakery, Some("stranger"), "wrong"),
            ("b", &bakery, None, "wrong"),
            ("c", &unbound, Some("bakery"), "wrong"),
            ("d", &bakery, Some("bakery"), "ok"),
            ("e", &bakery, Some("bakery"), "used"),
            ("f", &unbound, None, "ok"),
            ("g", &stranger, Some("stranger"), "ok"),
        ] {
            assert_eq!(check_reason(server, key, code, binding), reason, "{key}");
        }
        let other_binding = json!({"recipient": "ann", "purpose": "login", "code": bakery, "binding": "stranger"});
        assert_eq!(server.call("POST", CHECK_PATH, Some("d"), Some(&other_binding)).1["code"], "key_reused");
        request_code(server, "5", &payment("third"));
        assert_eq!(server.call("POST", CODES_PATH, Some("6"), Some(&payment("fourth"))).1["code"], "too_many_codes");
    });
}

#[test]
fn a_binding_survives_a_restart_unreadably_and_is_erased_with_its_recipient() {
    let mut server = LiveServer::start_persistent(Runtime::new().unwrap(), "", &[]);
    let bindings = ["5.00 EUR to Bakery", "9000.00 EUR to Mallory"];
    let codes = bindings.map(|binding| sent_code(&server, &binding[..4], &payment(binding)));
    let files = ["belfry.db", "belfry.db-wal"].map(|name| std::fs::read(server.dir.path().join(name)).unwrap());
    assert!(!String::from_utf8_lossy(&files.concat()).contains("EUR to"));
    server.restart("");
    assert_eq!(check_reason(&server, "a", &codes[0], Some(bindings[0])), "ok");
    while server.post("/v1/erasures", "erase", &json!({"recipient": "ann"}))["done"] == false {}
    assert_eq!(check_reason(&server, "b", &codes[1], Some(bindings[1])), "no_code");
}

#[test]
fn a_code_that_is_reused_with_other_data_gets_a_warning() {
    let server = LiveServer::start(Runtime::new().unwrap(), "", &[]);
    for (reference, amount, binding, expected) in [
        ("1", 5, None, ""),
        ("2", 5, None, ""),
        ("3", 9_000, None, "code_reused_with_other_data"),
        ("4", 7, Some("7"), ""),
    ] {
        let body = json!({"recipient": "ann", "purpose": "pay", "to": {"email": "ann@example.com"},
            "reference": reference, "data": {"amount": amount}, "binding": binding});
        assert_eq!(server.warning_codes("POST", CODES_PATH, &body), expected, "{reference}");
    }
}

#[test]
fn a_code_is_void_once_an_address_that_it_went_to_leaves_the_profile() {
    on_both_stores("[codes]\ndigits = 10\nlimit = 20\n", |server| {
        let set_email =
            |email: &str| server.put("/v1/recipients/ann", &json!({"email": email, "phone": "+46701234567"}));
        let holder = json!({"recipient": "ann", "purpose": "login"});
        let by = |channel: &str| json!({"recipient": "ann", "purpose": "login", "channels": [channel]});
        set_email("first@example.com");
        let shared = sent_code(server, "1", &by("email"));
        assert_eq!(sent_code(server, "2", &by("sms")), shared);
        set_email("second@example.com");
        assert_eq!(server.post("/v1/codes/status", "k", &holder), json!({"tries_left": 5}));
        let replacement = sent_code(server, "3", &by("sms"));
        assert_eq!(check_reason(server, "a", &shared, None), "wrong");
        assert_eq!(check_reason(server, "b", &replacement, None), "ok");

        let emailed = sent_code(server, "4", &by("email"));
        set_email("third@example.com");
        assert_eq!(check_reason(server, "c", &emailed, None), "no_code");

        // Neither a code that went only by SMS nor one for the new address is affected.
        let texted = sent_code(server, "5", &by("sms"));
        set_email("fourth@example.com");
        assert_eq!(check_reason(server, "d", &texted, None), "ok");
        let to = |email: &str| json!({"recipient": "ann", "purpose": "login", "channels": ["email"], "to": {"email": email}});
        let verifying = sent_code(server, "6", &to("fifth@example.com"));
        set_email("fifth@example.com");
        assert_eq!(check_reason(server, "e", &verifying, None), "ok");

        // The caller may still choose the old address, and that code must work.
        sent_code(server, "7", &by("sms"));
        set_email("sixth@example.com");
        assert_eq!(check_reason(server, "f", &sent_code(server, "8", &to("fifth@example.com")), None), "ok");
    });
}

#[test]
fn a_code_is_void_once_its_recipient_is_blocked() {
    on_both_stores("", |server| {
        let code = sent_code(server, "1", &code_request("ann@example.com"));
        server.put("/v1/recipients/ann/block", &json!({"reason": "The account was taken over."}));
        let holder = json!({"recipient": "ann", "purpose": "login"});
        assert_eq!(server.post("/v1/codes/status", "k", &holder), json!({"tries_left": 5}));
        assert_eq!(check_reason(server, "a", &code, None), "no_code");
    });
}
