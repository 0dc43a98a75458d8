//! Erased people, opt-out columns and unsubscribe links in broadcasts.

use std::sync::Arc;
use std::time::Duration;

use belfry_admin::users::Role;
use belfry_core::ports::broadcasts::{BroadcastStore as _, ChunkId};
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{DeliveryStore as _, PurgeRequest};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::broadcasts::{
    CSV, audience_csv, broadcast_action, broadcast_request, create_broadcast, get_broadcast, start_fan_out, upload,
    wait_for_state,
};
use crate::test_app::{DAY, TEST_TIMEOUT, TestApp};
use crate::test_tracker::Tracker;

async fn erase(tracker: &Tracker, subject: Value) {
    while tracker.ok("POST /v1/erasures", subject.clone()).await.json()["done"] == false {}
}

/// Erases Ann after the first row. The clock is frozen, so `setting` holds back the other rows until then.
async fn assert_skips_erased_person(setting: &str, value: Value) {
    let tracker = Tracker::new().await;
    let app = &tracker.app;
    let mut request = broadcast_request();
    request[setting] = value;
    let path = create_broadcast(app, "k", &request).await;
    let file = "recipient,email\n,cy@example.com\nann,work@example.com\n,ANN@example.com\nbob,ann@example.com\n";
    upload(app, &path, CSV, file).await;
    broadcast_action(app, &path, "start").await;
    let tasks = Arc::default();
    let fan_out = start_fan_out(app, &tasks);
    let first_row = async { while get_broadcast(app, &path).await["progress"]["walked"] != 1 {} };
    timeout(TEST_TIMEOUT, first_row).await.unwrap();
    erase(&tracker, json!({"recipient": "ann"})).await;
    broadcast_action(app, &path, "resume").await;
    let other_rows = async {
        while get_broadcast(app, &path).await["state"] != "done" {
            app.clock.advance(Duration::from_millis(20));
        }
    };
    timeout(TEST_TIMEOUT, other_rows).await.unwrap();
    let broadcast = get_broadcast(app, &path).await;
    assert_eq!(broadcast["progress"]["refused"], 2, "{broadcast}");
    assert!(broadcast.to_string().contains("was erased"), "{broadcast}");
    fan_out.stop();
    tasks.shutdown().await;
}

#[tokio::test]
async fn a_paused_broadcast_skips_a_person_who_was_erased_meanwhile() {
    assert_skips_erased_person("canary", json!(1)).await;
}

#[tokio::test]
async fn a_running_broadcast_skips_an_erased_person_whose_row_it_had_read() {
    assert_skips_erased_person("rate", json!({"rows": 1, "per": "1s"})).await;
}

#[tokio::test]
async fn an_erasure_reaches_the_end_of_an_audience_that_takes_several_steps() {
    let tracker = Tracker::new().await;
    let path = create_broadcast(&tracker.app, "k", &broadcast_request()).await;
    upload(&tracker.app, &path, CSV, &audience_csv(64 * 128 + 2)).await;
    erase(&tracker, json!({"addresses": ["customer8192@example.com"]})).await;
    let broadcast = path.rsplit('/').next().unwrap().parse().unwrap();
    let rows =
        tracker.app.store.get_rows(ChunkId { broadcast, upload_number: 1, chunk_index: 64 }).await.unwrap().unwrap();
    assert!(!rows.contains("8192") && rows.contains("customer8193"), "{rows}");
}

#[tokio::test]
async fn an_opt_out_column_skips_rows_on_its_channel_unless_the_class_is_required() {
    let app = TestApp::new().await;
    for (class, column, expected_rows) in [
        ("marketing", "Unsubscribed", 1),
        ("marketing", "EmailOptOut", 1),
        ("marketing", "SmsOptOut", 2),
        ("code", "Unsubscribed", 2),
    ] {
        let mut request = broadcast_request();
        request["notification"]["class"] = json!(class);
        let path = create_broadcast(&app, &format!("{class}{column}"), &request).await;
        let file = format!("email,phone,{column}\nann@example.com,+46701234567,yes\nbob@example.com,,no\n");
        assert_eq!(
            upload(&app, &path, CSV, &file).await.json()["broadcast"]["rows"],
            expected_rows,
            "{class} {column}"
        );
    }
}

#[tokio::test]
async fn a_name_that_is_not_understood_holds_back_its_rows_in_a_table_and_in_json() {
    let app = TestApp::new().await;
    for (class, column, expected_rows) in [
        ("marketing", "Wants fewer emails", 0),
        ("marketing", "Emails paused", 0),
        ("marketing", "Newsletter paused", 0),
        ("marketing", "Opt out of photos", 2),
        ("code", "Wants fewer emails", 2),
    ] {
        let mut request = broadcast_request();
        request["notification"]["class"] = json!(class);
        let path = create_broadcast(&app, &format!("{class}{}", column.replace(' ', "")), &request).await;
        let table = format!("email,{column}\nann@example.com,no\nbob@example.com,yes\n");
        let records = json!([{"email": "ann@example.com", column: false}, {"email": "bob@example.com", column: true}]);
        for (content_type, file) in [(CSV, table), ("application/json", records.to_string())] {
            let report = upload(&app, &path, content_type, &file).await.json();
            let questions =
                report["consent"].as_array().into_iter().flatten().filter(|value| value["undecided"] == true);
            let preview = broadcast_action(&app, &path, "preview").await.json();
            assert_eq!(preview["sendable"].as_u64().unwrap_or(0), expected_rows, "{file}: {report}");
            assert_eq!(questions.count() as u64, 2 - expected_rows, "{file}: {report}");
        }
    }
}

#[tokio::test]
async fn an_email_with_inline_content_ends_with_the_unsubscribe_link() {
    let tracker = Tracker::new().await;
    let operator = tracker.app.sign_in(Role::Operator).await;
    let mut request = broadcast_request();
    request["notification"]["content"]["html"] = json!("<BODY>Sale</BODY>");
    let created =
        operator.request(Method::POST, "/v1/broadcasts").idempotency_key("a").json(&request).send().await.json();
    let from_dashboard = format!("/v1/broadcasts/{}", created["id"].as_str().unwrap());
    for path in [from_dashboard, create_broadcast(&tracker.app, "b", &request).await] {
        upload(&tracker.app, &path, CSV, "email,locale\nann@example.com,de\n").await;
        let sample = operator.post(&(path.replace("/v1", "/admin/api") + "/sample"), json!({})).await.to_string();
        for part in ["Abbestellen: https://notify.example.com/u/", "Abbestellen</a></p></BODY>"] {
            assert!(sample.contains(part), "{sample}");
        }
    }
}

#[tokio::test]
async fn a_broadcast_and_a_workflow_warn_of_a_template_without_the_unsubscribe_link() {
    let tracker = Tracker::new().await;
    let shipped = include_str!("../../../../templates/order_shipped/sample.json");
    let weekly = include_str!("../../../../templates/weekly_digest/sample.json");
    let meta = "description = 'A sale'\nchannels = ['email']\nlocale = 'en'\n";
    let files = json!({"meta.toml": meta, "sample.json": "{}", "subject.txt": "Sale", "text.txt": "Sale"});
    let draft = tracker.ok("PUT /v1/templates/sale", json!({"files": files})).await.json();
    tracker.ok("POST /v1/templates/sale/publish", json!({"version": draft["version"]})).await;
    for (class, template, data, warns) in [
        ("marketing", "sale", "{}", true),
        ("receipt", "sale", "{}", false),
        ("marketing", "order_shipped", shipped, false),
        ("marketing", "weekly_digest", weekly, false),
    ] {
        let data: Value = serde_json::from_str(data).unwrap();
        let request = json!({"name": "n", "notification": {"class": class, "template": template, "data": data}});
        let path = create_broadcast(&tracker.app, &format!("{class}{template}"), &request).await;
        upload(&tracker.app, &path, CSV, &audience_csv(1)).await;
        let preview = broadcast_action(&tracker.app, &path, "preview").await.json();
        assert_eq!((&preview["sendable"], preview["missing_unsubscribe"] == true), (&json!(1), warns), "{preview}");
        let workflow = json!({"class": class, "steps": [{"name": "mail", "send": {"template": template}}]});
        assert_eq!(tracker.ok("PUT /v1/workflows/news", workflow).await.text.contains("no unsubscribe link"), warns);
    }
}

#[tokio::test]
async fn the_duplicates_of_an_opted_out_row_are_skipped_and_an_unknown_value_is_reported() {
    let app = TestApp::new().await;
    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    let first_chunk = "1,Ann <ANN@example.com>,,,no\n".repeat(128);
    let file = format!(
        "id,email,recipient,phone,Unsubscribed\n{first_chunk}2,ann@example.com,ann,+46701234567,yes\n\
         3,work@example.com,ann,,\n2,home@example.com,,,\n4,bob@example.com,,+46701234567,perhaps\n\
         5,cy@example.com,,,no\n5,,,,yes\n6,di@example.com,,,no\n6,invalid,,,yes\n"
    );
    let report = upload(&app, &path, CSV, &file).await.text;
    assert!(report.contains("of a row that has opted out") && report.contains("unrecognised value"), "{report}");
    let answered = app.request(Method::PUT, &format!("{path}/audience?consent=Unsubscribed:perhaps=subscribed"));
    let mut answered = answered.header("content-type", CSV);
    answered.builder = answered.builder.body(file);
    assert!(!answered.send().await.text.contains("unrecognised value"));
    broadcast_action(&app, &path, "start").await;
    let tasks = Arc::default();
    let fan_out = start_fan_out(&app, &tasks);
    let progress = wait_for_state(&app, &path, "done").await["progress"].take();
    assert_eq!([&progress["walked"], &progress["accepted"], &progress["refused"]], [2, 1, 1]);
    fan_out.stop();
    tasks.shutdown().await;
}

#[tokio::test]
async fn no_row_is_sent_again_after_the_deduplication_window() {
    for late_step in ["upload", "start", "fan-out"] {
        let app = TestApp::new().await;
        let path = create_broadcast(&app, "k", &broadcast_request()).await;
        let accepted_rows = async || {
            let tasks = Arc::default();
            let fan_out = start_fan_out(&app, &tasks);
            let mut broadcast = wait_for_state(&app, &path, "done").await;
            fan_out.stop();
            tasks.shutdown().await;
            broadcast["progress"]["accepted"].take()
        };
        // The time as a draft does not count.
        app.clock.advance(20 * DAY);
        upload(&app, &path, CSV, &audience_csv(1)).await;
        broadcast_action(&app, &path, "start").await;
        assert_eq!(accepted_rows().await, 1);
        app.clock.advance(15 * DAY - DAY / 4);
        assert_eq!(upload(&app, &path, CSV, &audience_csv(2)).await.status, 200);
        if late_step == "fan-out" {
            assert_eq!(broadcast_action(&app, &path, "start").await.status, 200);
        }
        // Past the window of 15 days, but within the class's expiry, after which the fan-out would be paused as late.
        app.clock.advance(DAY / 2);
        match late_step {
            "upload" => assert_eq!(upload(&app, &path, CSV, &audience_csv(2)).await.status, 409),
            "start" => assert_eq!(broadcast_action(&app, &path, "start").await.status, 409),
            _ => assert_eq!(accepted_rows().await, 0),
        }
    }
}

#[tokio::test]
async fn a_files_fingerprint_is_deleted_with_its_broadcast() {
    let app = TestApp::new().await;
    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    upload(&app, &path, CSV, &audience_csv(1)).await;
    broadcast_action(&app, &path, "abort").await;
    let service = app.services.broadcasts(app.store.clone(), app.store.clone());
    let owner = belfry_core::ports::deliveries::Owner { tenant: "acme".into(), environment: "live".into() };
    let broadcast = service.list(&owner).await.unwrap().remove(0);
    assert!(service.file_fingerprint(&broadcast).await.unwrap().is_some());
    let tasks = Arc::default();
    let fan_out = start_fan_out(&app, &tasks);
    let deletion = async {
        while app.get(&path).await.status != 404 {
            service.abort_all(&owner).await.unwrap();
        }
    };
    timeout(TEST_TIMEOUT, deletion).await.unwrap();
    assert_eq!(service.file_fingerprint(&broadcast).await.unwrap(), None);
    fan_out.stop();
    tasks.shutdown().await;
}

#[tokio::test]
async fn a_files_fingerprint_outlasts_a_year_and_then_expires() {
    let app = TestApp::new().await;
    let path = create_broadcast(&app, "k", &broadcast_request()).await;
    upload(&app, &path, CSV, &audience_csv(1)).await;
    broadcast_action(&app, &path, "abort").await;
    for is_kept in [true, false] {
        app.clock.advance(400 * DAY);
        app.store.purge(PurgeRequest { now: app.clock.now(), record_retention: DAY, limit: 100 }).await.unwrap();
        assert_eq!(get_broadcast(&app, &path).await["file_fingerprint"].is_string(), is_kept);
    }
}
