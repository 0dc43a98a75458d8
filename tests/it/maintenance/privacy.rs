//! Export and erasure cover all of one person's records, and nobody else's.

use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::{wait_until, wait_with_progress};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::{TIMEOUT, email_request, expect_array, in_an_hour, record_exists, run_cli, run_cli_json, with_field};
use crate::server::{LiveServer, on_both_stores};

const CONFIG: &str = "[channels.inbox]\nproviders = ['p']\n[providers.p]\nkind = 'inbox'\n\
                      [channels.email]\nproviders = ['outbox']\n";
const ANNIKA_EMAIL: &str = "annika@example.com";
const ANNIKA_PHONE: &str = "+46701234567";

fn send_and_wait(server: &LiveServer, key: &str, body: &Value) -> String {
    server.wait_until_terminal(&server.send(key, body))["id"].as_str().unwrap().to_owned()
}

fn email_to_annika(text: &str) -> Value {
    email_request(&json!({"recipient": "annika"}), text)
}

/// Creates every kind of data that can be stored about the test recipient Annika, and returns the ids of her
/// notifications.
fn seed_annika(server: &LiveServer) -> Vec<String> {
    server.put("/v1/recipients/annika", &json!({"email": ANNIKA_EMAIL, "phone": ANNIKA_PHONE}));
    server.put("/v1/recipients/annika/devices/phone", &json!({"kind": "apns", "token": "ab".repeat(32)}));
    server.put("/v1/preferences/annika", &json!({"every": {"chat": false}}));
    server.put(
        "/v1/schedules/hers",
        &json!({"cron": "0 8 1 1 *", "time_zone": "UTC", "notification": email_to_annika("yearly")}),
    );
    let inbox_request = json!({"class": "receipt", "to": {"recipient": "annika"}, "channels": ["inbox"], "content": {"push": {"title": "Her inbox"}}});
    let code_response =
        server.post("/v1/codes", "code", &json!({"recipient": "annika", "purpose": "login", "channels": ["email"]}));
    let code_notification_id = code_response["notification"]["id"].as_str().or(code_response["id"].as_str()).unwrap();
    let ids = vec![
        send_and_wait(
            server,
            "sent",
            &with_field(email_to_annika("her secret"), "metadata", json!({"customer": "Annika L"})),
        ),
        send_and_wait(
            server,
            "nameless",
            &email_request(&json!({"email": "Annika@Example.com"}), "by her address alone"),
        ),
        send_and_wait(server, "inbox", &inbox_request),
        server.wait_until_terminal(code_notification_id)["id"].as_str().unwrap().to_owned(),
        server.send("later", &with_field(email_to_annika("for later"), "send_at", in_an_hour())),
    ];
    server.post("/v1/suppressions", "s", &json!({"channel": "sms", "address": ANNIKA_PHONE, "note": "Annika rang"}));
    ids
}

fn outbox_recipients(server: &LiveServer) -> Vec<String> {
    expect_array(&server.get("/v1/outbox")["messages"])
        .iter()
        .map(|message| message["to"].as_str().unwrap().to_owned())
        .collect()
}

fn assert_export_has_only_annikas_data(server: &LiveServer, annika_ids: &[String]) {
    let (exit_code, export) = run_cli_json(server, &["export", "--recipient", "annika"]);
    let mut unexpected_ids: Vec<_> = expect_array(&export["notifications"])
        .iter()
        .map(|entry| entry["notification"]["id"].as_str().unwrap())
        .collect();
    unexpected_ids.retain(|id| !annika_ids.iter().any(|annika_id| annika_id == id));
    assert_eq!(
        (exit_code, expect_array(&export["notifications"]).len(), unexpected_ids),
        (0, annika_ids.len(), vec![]),
        "{export}"
    );
    let export_text = export.to_string();
    for expected in [
        ANNIKA_EMAIL,
        ANNIKA_PHONE,
        "her secret",
        "Annika L",
        "Her inbox",
        "Annika rang",
        "by her address alone",
        "\"chat\":false",
    ] {
        assert!(export_text.contains(expected), "{expected} in {export_text}");
    }
    let code_entry =
        expect_array(&export["notifications"]).iter().find(|entry| entry["notification"]["class"] == "code").unwrap();
    assert!(code_entry.get("content").is_none() && !export_text.contains("his secret"), "{export_text}");
}

#[test]
fn slow_a_recipient_is_exported_and_erased_everywhere_and_duplicates_send_nothing() {
    on_both_stores(CONFIG, |server| {
        let annika_ids = seed_annika(server);
        let bob_id = send_and_wait(
            server,
            "bob",
            &email_request(&json!({"recipient": "bob", "email": "bob@example.com"}), "his secret"),
        );
        let shared_address_request = with_field(
            email_request(&json!({"recipient": "her-son", "email": ANNIKA_EMAIL}), "her son's"),
            "send_at",
            in_an_hour(),
        );
        let son_id = server.send("son", &shared_address_request);

        assert_export_has_only_annikas_data(server, &annika_ids);

        assert_eq!(run_cli(server, &["erase", "--recipient", "annika"]).0, 2, "erasure requires --yes");
        let (exit_code, erasure_report) = run_cli_json(server, &["erase", "--recipient", "annika", "--yes"]);
        let count_fields = ["notifications", "cancelled", "profiles", "devices", "schedules", "suppressions_kept"];
        assert_eq!(
            (exit_code, json!(count_fields.map(|name| &erasure_report[name]))),
            (0, json!([5, 1, 1, 1, 1, 1])),
            "{erasure_report}"
        );
        assert!(annika_ids.iter().all(|id| !record_exists(server, id)) && record_exists(server, &bob_id));
        assert_eq!(server.get(&format!("/v1/notifications/{son_id}"))["state"], "scheduled");
        let opt_outs = json!({"every": {"chat": false}});
        let empty_export =
            json!({"recipient": null, "preferences": opt_outs, "inbox": [], "suppressions": [], "notifications": []});
        assert_eq!(run_cli_json(server, &["export", "--recipient", "annika"]).1, empty_export);
        assert_eq!(
            (server.get("/v1/schedules")["data"].clone(), outbox_recipients(server)),
            (json!([]), vec!["bob@example.com".into()])
        );
        let code_status = server.post("/v1/codes/status", "k", &json!({"recipient": "annika", "purpose": "login"}));
        assert!(code_status.get("valid_until").is_none(), "{code_status}");

        // Her address has been erased, but a duplicate request is still recognized.
        let duplicate_response = server.post(
            "/v1/notifications",
            "nameless",
            &email_request(&json!({"email": "Annika@Example.com"}), "by her address alone"),
        );
        assert_eq!((&duplicate_response["id"], duplicate_response.get("deliveries")), (&json!(annika_ids[1]), None));
        let body = with_field(email_to_annika("her secret"), "metadata", json!({"customer": "Annika L"}));
        assert_eq!(server.post("/v1/notifications", "sent", &body)["id"], annika_ids[0]);
        assert_eq!(outbox_recipients(server).len(), 1);
        let suppression =
            server.post("/v1/suppressions/check", "k", &json!({"channel": "sms", "address": ANNIKA_PHONE}));
        assert_eq!((&suppression["data"][0]["address"], suppression["data"][0].get("note")), (&json!("…"), None));
        let sms_request = json!({"class": "receipt", "to": {"phone": ANNIKA_PHONE}, "channels": ["sms"], "content": {"sms": "Hello"}});
        assert_eq!(server.wait_until_terminal(&server.send("anew", &sms_request))["state"], "suppressed");
    });
}

#[test]
fn slow_an_erasure_resumes_after_a_restart_at_every_step() {
    let mut server = LiveServer::start_persistent(Runtime::new().unwrap(), CONFIG, &[]);
    let annika_ids = seed_annika(&server);
    let run_erasure_step = |server: &LiveServer| server.post("/v1/erasures", "", &json!({"recipient": "annika"}));
    // The first step deletes the profile. After that, only the erasure's stored state can find the email that was sent
    // to her address without her recipient id.
    run_erasure_step(&server);
    assert_eq!(server.call("GET", "/v1/recipients/annika", None, None).0, 404);
    let final_progress = wait_with_progress("the erasure completes", TIMEOUT, || {
        server.restart(CONFIG);
        let progress = run_erasure_step(&server);
        if progress["done"] == true { Ok(progress) } else { Err(progress) }
    });
    assert_eq!(final_progress["notifications"], annika_ids.len());
    assert!(annika_ids.iter().all(|id| !record_exists(&server, id)) && outbox_recipients(&server).is_empty());
    let second_erasure = wait_until("the second erasure completes", TIMEOUT, || {
        Some(run_erasure_step(&server)).filter(|progress| progress["done"] == true)
    });
    assert_eq!(second_erasure["notifications"], 0);
}

#[test]
fn an_address_is_erased_everywhere_and_other_recipients_email_stays_scheduled() {
    on_both_stores(CONFIG, |server| {
        server.put("/v1/recipients/annika", &json!({"email": ANNIKA_EMAIL, "phone": ANNIKA_PHONE}));
        let annika_items: Vec<_> = (0..60)
            .map(|index| {
                json!({"key": format!("k{index}"), "send_at": in_an_hour(), "class": "receipt",
            "to": {"recipient": "annika"}, "channels": ["email"], "content": {"subject": "Hello", "text": "Hello"}})
            })
            .collect();
        server.post("/v1/notifications/batch", "b", &json!({"items": annika_items}));
        let mut bob_request = with_field(
            email_request(&json!({"recipient": "bob", "email": "bob@example.com"}), "his secret"),
            "send_at",
            in_an_hour(),
        );
        bob_request["content"]["cc"] = json!([ANNIKA_EMAIL]);
        let bob_id = server.send("bob", &bob_request);
        let export = run_cli_json(server, &["export", "--address", ANNIKA_EMAIL]).1;
        assert_eq!(expect_array(&export["notifications"]).len(), 61);
        assert!(!export.to_string().contains("bob") && !export.to_string().contains("his secret"));

        let (exit_code, erasure_report) = run_cli_json(server, &["erase", "--address", "ANNIKA@example.com", "--yes"]);
        assert_eq!(
            (exit_code, &erasure_report["notifications"], &erasure_report["cancelled"]),
            (3, &json!(60), &json!(61)),
            "{erasure_report}"
        );
        assert_eq!(erasure_report["left"], json!([bob_id, "recipient annika"]));
        let remaining_notifications = server.get("/v1/notifications");
        let states: Vec<_> = expect_array(&remaining_notifications["data"])
            .iter()
            .flat_map(|entry| expect_array(&entry["deliveries"]))
            .map(|entry| &entry["state"])
            .collect();
        assert_eq!(states, ["scheduled", "cancelled"]);
        let profile = server.get("/v1/recipients/annika");
        assert!(profile.get("email").is_none() && profile.get("phone").is_some(), "{profile}");
    });
}

#[test]
fn an_erasure_waits_for_an_in_flight_call_and_prevents_retries() {
    let runtime = Runtime::new().unwrap();
    let twilio_stub = HttpStub::start(&runtime);
    let config = format!(
        "[channels.sms]\nproviders = ['texts']\n[providers.texts]\nkind = 'twilio'\nurl = '{}'\ncountries = ['SE']\n\
         account_sid = 'AC00000000000000000000000000000001'\nauth_token_file = '{{dir}}/token'\nfrom = '+46700000001'\n",
        twilio_stub.url
    );
    let server = LiveServer::start(runtime, &config, &[("token", "the-accounts-token")]);
    let id = server.send(
        "k",
        &json!({"class": "receipt", "to": {"phone": ANNIKA_PHONE}, "channels": ["sms"], "content": {"sms": "Hello"}}),
    );
    let in_flight_request = twilio_stub.next_request();
    let run_erasure_step = || server.post("/v1/erasures", "", &json!({"addresses": [ANNIKA_PHONE]}));
    // Each pass over the records takes one erasure step per spelling of the phone number, and counts the in-flight call
    // again.
    let progress_reports: Vec<_> = (0..16).map(|_| run_erasure_step()).collect();
    assert!(
        progress_reports.iter().all(|progress| progress["done"] == false)
            && progress_reports[10..].iter().map(|progress| progress["in_flight"].as_u64()).max() == Some(Some(1))
            && record_exists(&server, &id),
        "{progress_reports:?}"
    );
    in_flight_request.respond(429, &json!({"code": 20429}));
    let (exit_code, erasure_report) = run_cli_json(&server, &["erase", "--address", ANNIKA_PHONE, "--yes"]);
    assert_eq!(
        (exit_code, &erasure_report["notifications"], &erasure_report["cancelled"]),
        (0, &json!(1), &json!(1)),
        "{erasure_report}"
    );
    twilio_stub.assert_no_requests();
}

#[test]
fn dead_letters_with_the_address_are_erased_and_those_with_the_id_are_reported() {
    let broker = RedisServer::start_default();
    let config = format!(
        "[transports.t]\nurl = '{}'\n[sources.s]\ntransport = 't'\nfrom = 'e'\n\
         [routes.r]\ntype = 'shop.*'\nclass = 'receipt'\ntemplate = 'login_code'\nto.email = '/data/email'\n",
        broker.url()
    );
    let server = LiveServer::start(Runtime::new().unwrap(), &config, &[]);
    for body in [r#"{"email":"Annika@example.com""#, r#"{"who":"annika"}"#, r#"{"email":"not-annika@example.com"}"#] {
        let _: String = broker.query(&["XADD", "e", "*", "data", body]);
    }
    let dead_letter_count = || expect_array(&server.get("/v1/dead-letters")["data"]).len();
    wait_until("all events are dead letters", TIMEOUT, || {
        server.metrics().contains("fate=\"dead_letter\"} 3").then_some(())
    });
    let (exit_code, erasure_report) =
        run_cli_json(&server, &["erase", "--recipient", "annika", "--address", ANNIKA_EMAIL, "--yes"]);
    assert_eq!(
        (exit_code, &erasure_report["dead_letters"], expect_array(&erasure_report["left"]).len(), dead_letter_count()),
        (3, &json!(1), 1, 2),
        "{erasure_report}"
    );
}

#[test]
fn export_and_erasure_need_an_admin_of_the_tenant_and_a_valid_address() {
    let server = LiveServer::start(Runtime::new().unwrap(), "", &[]);
    let id =
        send_and_wait(&server, "k", &email_request(&json!({"recipient": "annika", "email": ANNIKA_EMAIL}), "Hello"));
    let create_key = |body: Value| {
        server.post("/v1/keys", &body.to_string().replace(['"', ' '], ""), &body)["key"].as_str().unwrap().to_owned()
    };
    let (non_admin_key, other_tenant_admin_key) =
        (create_key(json!({"can": ["send", "read"]})), create_key(json!({"can": ["admin"], "tenant": "other"})));
    let body = json!({"recipient": "annika", "addresses": [ANNIKA_EMAIL]});
    for path in ["/v1/erasures", "/v1/exports"] {
        assert_eq!(server.call_with_api_key(&non_admin_key, "POST", path, (None, Some(&body))).0, 403);
        for (invalid_body, pointer) in
            [(json!({}), "/recipient"), (json!({"addresses": ["070-123 45 67"]}), "/addresses/0")]
        {
            let (status, problem) = server.call("POST", path, None, Some(&invalid_body));
            assert_eq!((status, &problem["errors"][0]["pointer"]), (422, &json!(pointer)));
        }
    }
    assert_eq!(
        server.call_with_api_key(&other_tenant_admin_key, "POST", "/v1/exports", (None, Some(&body))).1["notifications"],
        json!([])
    );
    wait_until("the erasure completes", TIMEOUT, || {
        (server.call_with_api_key(&other_tenant_admin_key, "POST", "/v1/erasures", (None, Some(&body))).1["done"]
            == true)
            .then_some(())
    });
    assert!(record_exists(&server, &id) && outbox_recipients(&server) == [ANNIKA_EMAIL]);
    assert_eq!(
        server.call_with_api_key(&other_tenant_admin_key, "GET", "/admin/reconcile/reports", (None, None)).0,
        403
    );
}

#[test]
fn erasure_deletes_digests_and_their_items_and_cancels_pending_items() {
    let config = "[classes.activity]\nguarantee = 'at_least_once'\ndigest_window = '1h'\ndigest_max_items = 2\n\
                  [templates]\npath = '{dir}/templates'\n";
    let server = LiveServer::start_with(Runtime::new().unwrap(), None, config, |dir| {
        let template_dir = dir.path().join("templates/activity");
        std::fs::create_dir_all(&template_dir).unwrap();
        for (name, text) in [
            ("meta.toml", "description = 'What others did.'\nchannels = ['email']\nlocale = 'en'"),
            ("subject.txt", "What is new"),
            ("text.txt", "{% for item in items %}{{ item.data.who }}{% endfor %}"),
            ("sample.json", r#"{"items":[{"at":"2027-01-15T08:00:00Z","data":{"who":"Bob"}}],"count":1}"#),
        ] {
            std::fs::write(template_dir.join(name), text).unwrap();
        }
    });
    let item_request = json!({"class": "activity", "to": {"recipient": "annika", "email": ANNIKA_EMAIL}, "template": "activity", "data": {"who": "Bob"}});
    let item_ids = ["a", "b", "c"].map(|key| server.send(key, &item_request));
    wait_until("the first two items are sent as one digest", TIMEOUT, || {
        (outbox_recipients(&server) == [ANNIKA_EMAIL]).then_some(())
    });
    server.wait_until_terminal(&item_ids[1]);
    let (exit_code, erasure_report) = run_cli_json(&server, &["erase", "--recipient", "annika", "--yes"]);
    assert_eq!(
        (exit_code, &erasure_report["notifications"], &erasure_report["outbox_messages"]),
        (0, &json!(4), &json!(1)),
        "{erasure_report}"
    );
    assert_eq!(server.post("/v1/notifications", "c", &item_request)["state"], "cancelled");
    assert_eq!((server.get("/v1/notifications")["data"].clone(), outbox_recipients(&server)), (json!([]), vec![]));
}

#[test]
fn erasure_also_removes_cc_copies_from_the_outbox() {
    on_both_stores(CONFIG, |server| {
        let mut annika_request = email_request(&json!({"email": ANNIKA_EMAIL}), "her secret");
        annika_request["content"]["cc"] = json!(["carl@example.com"]);
        send_and_wait(server, "hers", &annika_request);
        wait_until("both copies are sent", TIMEOUT, || (outbox_recipients(server).len() == 2).then_some(()));
        assert_eq!(run_cli_json(server, &["erase", "--address", ANNIKA_EMAIL, "--yes"]).0, 0);
        assert_eq!(outbox_recipients(server), [""; 0]);
    });
}
