//! Tracking of email that a provider sends.

use belfry_core::ports::mail_receipts::MailStatus;
use belfry_email::receipts::events::{parse_mailgun, parse_postmark, parse_resend, parse_sendgrid, parse_ses};
use belfry_test_support::smtp_stub::{ReceivedEmail, SmtpAction, SmtpScript, SmtpStage};
use serde_json::{Value, json};

use super::{
    ReceiptFixture, ReceiptRequest, SIGNED_RECEIPTS_CONFIG, SIGNING_KEY, base_config, email_request, receipt_count,
};
use crate::dashboard::session::Session;
use crate::engagement::{TARGET, delivery, email, visit};

#[test]
fn every_provider_reports_opens_and_clicks_but_not_those_that_unsubscribe() {
    let parse = |[ses, sendgrid, mailgun]: [&str; 3], url: &str| {
        let bytes = |event: Value| event.to_string().into_bytes();
        [
            Ok(parse_ses(&bytes(json!({"eventType": ses, "click": {"link": url}})))),
            parse_postmark(&bytes(json!({"RecordType": ses, "OriginalLink": url}))),
            parse_sendgrid(&bytes(json!([{"event": sendgrid, "url": url}]))),
            parse_mailgun(&bytes(json!({"event-data": {"event": mailgun, "url": url}}))),
            parse_resend(&bytes(json!({"type": format!("email.{mailgun}"), "data": {"click": {"link": url}}}))),
        ]
        .map(|receipts| receipts.unwrap()[0].statuses.pop().map(|entry| entry.status))
    };
    let click = ["Click", "click", "clicked"];
    assert_eq!(parse(["Open", "open", "opened"], ""), [const { Some(MailStatus::Opened) }; 5]);
    assert_eq!(parse(click, TARGET), [const { Some(MailStatus::Clicked) }; 5]);
    assert_eq!(parse(click, &format!("https://notify.example/u/{}", "a".repeat(255))), [const { None }; 5]);
}

#[test]
fn a_providers_events_are_recorded_once_from_the_start_except_for_security_mail() {
    let fixture = ReceiptFixture::new(&format!("{SIGNED_RECEIPTS_CONFIG}\n[http]\n"), SIGNING_KEY);
    let session = Session::sign_in(&fixture.server);
    assert_eq!(session.get("choices")["unmeasured"], json!(["opened", "clicked"]), "there is no public_url");
    for class in ["receipt", "code", "security"] {
        let (id, email) = fixture.submit_until_accepted(&email_request(class, "ann@example.com"));
        for event in ["opened", "clicked", "clicked"] {
            fixture.post_ok(&ReceiptRequest::event(&email, event));
            assert_eq!(delivery(&fixture.server, &id)[format!("{event}_at")].is_string(), class == "receipt");
        }
    }
    assert_eq!(["applied", "repeat", "ignored"].map(|fate| receipt_count(&fixture.server, fate)), [2, 1, 6]);
}

#[test]
fn a_providers_open_or_click_settles_an_unknown_outcome() {
    let fixture = ReceiptFixture::new(SIGNED_RECEIPTS_CONFIG, SIGNING_KEY);
    fixture.stub.set_script(SmtpScript::default().always(SmtpStage::Dot, SmtpAction::Disconnect));
    for event in ["opened", "clicked"] {
        let (id, email) = fixture.submit_until_relayed(&email_request("marketing", "ann@example.com"));
        fixture.expect_final_state(&id, "unknown");
        fixture.post_ok(&ReceiptRequest::event(&email, event));
        assert_eq!(delivery(&fixture.server, &id)["state"], "accepted");
    }
}

fn tracked_path(email: &ReceivedEmail) -> String {
    let raw = email.text();
    let message = mail_parser::MessageParser::new().parse(&raw).unwrap();
    let body = message.body_text(0).unwrap();
    body.split_whitespace().find_map(|word| word.strip_prefix("https://a.example")).unwrap().to_owned()
}

#[test]
fn a_click_on_a_tracked_link_settles_an_unknown_outcome() {
    let config =
        "[http]\npublic_url = 'https://a.example'\n[classes.transactional]\nresend_limit = 0\ntrack = ['clicks']";
    let fixture = ReceiptFixture::new(&format!("{SIGNED_RECEIPTS_CONFIG}{config}"), SIGNING_KEY);
    fixture.stub.set_script(SmtpScript::default().always(SmtpStage::Dot, SmtpAction::Disconnect));
    let (id, email) = fixture.submit_until_relayed(&email("transactional"));
    fixture.expect_final_state(&id, "parked");
    visit(&fixture.server, "GET", &tracked_path(&email));
    fixture.server.wait_for_deliveries(&id, "clicked", |delivery| delivery["clicked_at"].is_string());
    assert_eq!(delivery(&fixture.server, &id)["state"], "accepted");
}

#[test]
fn a_copy_is_identical_after_the_key_the_url_and_the_setting_have_changed() {
    let mut fixture = ReceiptFixture::new(SIGNED_RECEIPTS_CONFIG, SIGNING_KEY);
    let configure = |fixture: &mut ReceiptFixture, keys: &[&str], host: &str, track: &str| {
        let keys = String::from_iter(keys.iter().map(|key| format!("{key}-0123456789abcdefghijklmnopqrstuvwxyz\n")));
        std::fs::write(fixture.server.dir.path().join("keys"), keys).unwrap();
        let config = format!(
            "[links]\nkeys_file = '{{dir}}/keys'\n[http]\npublic_url = 'https://{host}'\n\
             [classes.transactional]\nresend_limit = 0\ntrack = [{track}]"
        );
        fixture.server.restart(&base_config(&fixture.stub.url(), &config));
    };
    configure(&mut fixture, &["old"], "a.example", "'clicks', 'opens'");
    fixture.stub.set_script(SmtpScript::default().always(SmtpStage::Dot, SmtpAction::Disconnect));
    let (id, first) = fixture.submit_until_relayed(&email("transactional"));
    let path = format!("/v1/deliveries/{}", fixture.expect_final_state(&id, "parked")["id"].as_str().unwrap());
    let repeat = |fixture: &ReceiptFixture, action: &str, key: &str| {
        fixture.server.post(&format!("{path}/{action}"), key, &json!({"after_send": 1}));
        fixture.server.wait_until_terminal(&id);
        fixture.stub.messages()
    };
    configure(&mut fixture, &["new", "old"], "b.example", "");
    assert_eq!(repeat(&fixture, "redrive", "rotated")[1].bytes, first.bytes);
    assert_eq!(visit(&fixture.server, "HEAD", &tracked_path(&first)), (302, TARGET.into()));

    // Without the key no identical copy exists, and a new send has the original links.
    configure(&mut fixture, &["new"], "b.example", "");
    assert_eq!(repeat(&fixture, "redrive", "removed").len(), 2);
    assert!(repeat(&fixture, "send-again", "again")[2].text().contains("shop.example"));
}

#[test]
fn without_a_public_url_real_email_keeps_its_links() {
    let config = format!("{SIGNED_RECEIPTS_CONFIG}[http]\n[classes.transactional]\ntrack = ['clicks']");
    let fixture = ReceiptFixture::new(&config, SIGNING_KEY);
    assert!(fixture.submit_until_accepted(&email("transactional")).1.text().contains("shop.example"));
    let category = json!({"class": "marketing", "track": ["opens"]});
    assert_eq!(fixture.server.call("PUT", "/v1/categories/news", None, Some(&category)).0, 422);
    let sources =
        belfry::config::ConfigSources { file: Some(fixture.server.dir.path().join("belfry.toml")), env: [].into() };
    let warnings = belfry::config::Config::load(&sources).unwrap().warnings();
    assert!(warnings.iter().any(|warning| warning.key == "classes.transactional.track"));
}
