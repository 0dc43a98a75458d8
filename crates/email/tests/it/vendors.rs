//! What Belfry does differently for Amazon SES and Postmark. Messages for real host names are built but never sent.

use belfry_domain::Outcome;
use belfry_email::smtp::SmtpProvider;
use belfry_email::smtp::config::SmtpConfig;
use belfry_email::smtp::vendor::SmtpVendor;
use belfry_test_support::smtp_stub::{SmtpAction, SmtpScript, SmtpStage, SmtpStub};

use crate::building::generate_dkim_config;
use crate::{outgoing_email, plain_email, send, smtp_config, smtp_provider};

const SES_URL: &str = "smtp://email-smtp.eu-west-1.amazonaws.com";
const POSTMARK_URL: &str = "smtp://smtp.postmarkapp.com";

fn build_raw_mail(config: &SmtpConfig) -> String {
    String::from_utf8(SmtpProvider::new(config).unwrap().build(&outgoing_email(plain_email())).unwrap().bytes).unwrap()
}

#[test]
fn only_postmark_gets_the_keep_id_header() {
    for (url, vendor, expected_count) in [
        (POSTMARK_URL, None, 1),
        ("smtp://127.0.0.1", Some(SmtpVendor::Postmark), 1),
        (POSTMARK_URL, Some(SmtpVendor::Generic), 0),
        (SES_URL, None, 0),
    ] {
        let mail = build_raw_mail(&SmtpConfig { vendor, ..smtp_config(url) });
        assert_eq!(mail.matches("\r\nX-PM-KeepID: true\r\n").count(), expected_count, "{url} {vendor:?}");
    }
}

#[test]
fn dkim_omits_the_headers_that_ses_replaces() {
    let (dkim, _) = generate_dkim_config();
    for (url, vendor, signs_date_and_message_id) in [
        (SES_URL, None, false),
        ("smtp://127.0.0.1", Some(SmtpVendor::Ses), false),
        (SES_URL, Some(SmtpVendor::Generic), true),
        (POSTMARK_URL, None, true),
    ] {
        let mail = build_raw_mail(&SmtpConfig { vendor, dkim: Some(dkim.clone()), ..smtp_config(url) });
        let signed_header_list = mail.split_once(" h=").unwrap().1.split(';').next().unwrap();
        let signed_headers: Vec<&str> = signed_header_list.split(':').map(str::trim).collect();
        let is_covered = ["from", "subject", "date", "message-id"].map(|name| signed_headers.contains(&name));
        assert_eq!(is_covered, [true, true, signs_date_and_message_id, signs_date_and_message_id], "{url} {vendor:?}");
        assert!(mail.contains("\r\nDate: ") && mail.contains("\r\nMessage-ID: "));
    }
}

#[tokio::test]
async fn the_id_in_the_ses_reply_is_the_provider_reference() {
    let id = "0102018f3a4b5c6d-1a2b3c4d-5e6f-4a1b-8c2d-3e4f5a6b7c8d-000000";
    let reply = SmtpAction::Reply(format!("250 Ok {id}"));
    let stub = SmtpStub::start(SmtpScript::default().always(SmtpStage::Dot, reply)).await;
    let Outcome::Accepted { provider_ref, .. } = send(&smtp_provider(&stub), &outgoing_email(plain_email())).await
    else {
        panic!("the email should have been accepted")
    };
    assert_eq!(provider_ref.as_deref(), Some(id));
}
