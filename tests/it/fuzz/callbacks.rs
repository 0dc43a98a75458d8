//! Fuzzes delivery receipts: provider callbacks and email to the bounce mailbox, which anyone can write to.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::crypto::mail_mark::MarkKey;
use belfry_core::crypto::vault::Vault;
use belfry_core::ports::callback::{Callback, CallbackEvent};
use belfry_core::ports::mail_receipts::{MailReceipt, MailReceiptError, MailStatus};
use belfry_core::ports::provider::Provider as _;
use belfry_core::system::SystemClock;
use belfry_email::receipts::{events, returned_mail};
use belfry_email::smtp::SmtpProvider;
use belfry_provider_kit::kind::{BuildContext, RetainedState};
use belfry_providers::sms::http::HttpSmsProvider;
use belfry_providers::sms::twilio::TwilioProvider;
use belfry_store_sqlite::SqliteStore;
use belfry_test_support::mail::{outgoing_email, plain_email};
use belfry_test_support::ports::closed_address;
use http::HeaderMap;
use ring::hmac;
use serde_json::json;

use super::{NOW, fuzz, fuzz_text};

/// Asserts that no stored part of the receipt can hold an address or free text. Returns whether the receipt identifies
/// a delivery by its tracking mark.
fn assert_no_personal_data_and_find_mark(receipt: &MailReceipt) -> bool {
    assert!(
        receipt.provider_ref.as_ref().is_none_or(|id| id.len() <= 128 && id.is_ascii() && !id.contains(['@', ' ']))
    );
    for report in &receipt.statuses {
        if let MailStatus::Bounced(reason) | MailStatus::AddressUnresolved(reason) = &report.status {
            let is_status_code =
                |code: &String| code.len() <= 9 && code.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
            assert!(reason.detail.as_ref().is_none_or(is_status_code), "{reason:?}");
        }
    }
    receipt.mark.is_some()
}

fn fuzz_provider_events(corpus: &str, parse: fn(&[u8]) -> Result<Vec<MailReceipt>, MailReceiptError>) {
    fuzz(corpus, 1_000, move |body| {
        parse(body).unwrap_or_default().iter().filter(|receipt| assert_no_personal_data_and_find_mark(receipt)).count()
            > 0
    });
}

#[test]
fn bounce_emails_leak_no_personal_data() {
    fuzz("returned", 1_500, |raw_email| {
        assert_no_personal_data_and_find_mark(&returned_mail::parse_returned_mail(raw_email))
    });
}

#[test]
fn slow_email_provider_events_leak_no_personal_data() {
    fuzz_provider_events("ses", |message| Ok(events::parse_ses(message)));
    fuzz_provider_events("sendgrid", events::parse_sendgrid);
    fuzz_provider_events("postmark", events::parse_postmark);
    fuzz_provider_events("mailgun", events::parse_mailgun);
    fuzz_provider_events("signed", events::parse_native_format);
}

#[test]
fn no_callback_is_trusted_without_the_secret() {
    let sns_url = format!("http://{}", closed_address());
    let receipt_configs = [
        json!({"kind": "ses", "topics": ["arn:aws:sns:eu-west-1:1:ours"], "sns_url": sns_url}),
        json!({"kind": "sendgrid", "public_key": crate::receipts::SENDGRID_KEY}),
        json!({"kind": "postmark", "secret": "user:0123456789abcdef"}),
        json!({"kind": "mailgun", "secret": "key"}),
        json!({"kind": "signed", "secret": "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"}),
    ];
    let providers = receipt_configs.map(|receipts| {
        let config = json!({"url": "smtp://127.0.0.1", "from": "shop@example.com", "receipts": receipts});
        SmtpProvider::new(&serde_json::from_value(config).unwrap()).unwrap()
    });
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    fuzz("forged", 300, move |body| {
        let input: serde_json::Value = serde_json::from_slice(body).unwrap_or_default();
        let header_fields = input["headers"].as_object().into_iter().flatten();
        let headers =
            header_fields.filter_map(|(name, value)| Some((name.parse().ok()?, value.as_str()?.parse().ok()?)));
        let callback = Callback { query: None, headers: &headers.collect::<HeaderMap>(), body };
        for provider in &providers {
            let result = runtime.block_on(provider.mail_receipts().unwrap().parse(&callback, NOW));
            assert!(
                matches!(result, Err(MailReceiptError::Unverified | MailReceiptError::ProviderUnavailable)),
                "{result:?}"
            );
        }
        input.is_object()
    });
}

pub(super) fn twilio_provider(url: &str) -> TwilioProvider {
    let config = json!({"account_sid": "AC00000000000000000000000000000001", "auth_token": "token", "from": "+46700000001",
        "countries": ["*"], "url": url});
    let callback_url = Some("https://notify.example.com/v1/receipts/texts".to_owned());
    TwilioProvider::new(&serde_json::from_value(config).unwrap(), callback_url, Arc::new(SystemClock)).unwrap()
}

#[test]
fn twilio_callbacks_require_a_valid_signature() {
    let (provider, signing_key) =
        (twilio_provider("http://127.0.0.1:1"), hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, b"token"));
    fuzz_text("twilio_callback", 1_500, move |input| {
        let (query, body) = input.split_once(' ').map_or((None, input), |(query, body)| (Some(query), body));
        let form: std::collections::BTreeSet<_> = form_urlencoded::parse(body.as_bytes()).collect();
        let mut signed_text = format!(
            "https://notify.example.com/v1/receipts/texts{}",
            query.map(|query| format!("?{query}")).unwrap_or_default()
        );
        signed_text.extend(form.iter().flat_map(|(name, value)| [name.as_ref(), value.as_ref()]));
        let post_signed = |signed_text: &str| {
            let signature = STANDARD.encode(hmac::sign(&signing_key, signed_text.as_bytes())).parse().unwrap();
            let headers = HeaderMap::from_iter([("x-twilio-signature".parse().unwrap(), signature)]);
            provider.parse_callback(&Callback { query, headers: &headers, body: body.as_bytes() })
        };
        assert!(post_signed(&format!("{signed_text}x")).is_err());
        post_signed(&signed_text).unwrap() != CallbackEvent::Ignored
    });
}

const INSTALLATION_SECRET: [u8; 32] = [7; 32];

pub(super) fn http_sms_provider(url: &str) -> HttpSmsProvider {
    let errors = json!({"pointer": "/error", "recipient": ["7"], "temporary": ["2"], "account": ["9"]});
    let config = json!({
        "url": url, "from": "Shop", "countries": ["SE"], "timeouts": {"response": "2m"},
        "body": {"to": "{to}", "text": "{text}", "ref": "{reference}"},
        "accepted": {"/status": "0"}, "id_pointer": "/id", "errors": errors,
        "receipts": {"auth": "reference", "reference_pointer": "/ref", "id_pointer": "/id", "status_pointer": "/status",
            "accepted": ["sent"], "delivered": ["delivered"], "failed": ["failed"], "errors": errors},
    });
    let (clock, retained_state) = (Arc::new(SystemClock), RetainedState::default());
    let vault = Vault::new(SqliteStore::in_memory(clock.clone()), clock.clone(), "", &INSTALLATION_SECRET);
    let context = BuildContext { vault: Some(vault), ..BuildContext::standalone(clock, &retained_state) };
    HttpSmsProvider::new(&serde_json::from_value(config).unwrap(), &context).unwrap()
}

#[test]
fn http_sms_receipts_require_a_signed_reference_and_leak_no_number() {
    let provider = http_sms_provider(&format!("http://{}", closed_address()));
    let delivery = outgoing_email(plain_email()).delivery;
    let [reference, forged_reference] =
        [INSTALLATION_SECRET, [8; 32]].map(|secret| MarkKey::new(&secret).sign(delivery, 1).to_string());
    fuzz_text("http_sms_receipt", 1_500, move |input| {
        let post = |reference: &str| {
            let body = input.replace("REF", reference);
            provider.parse_callback(&Callback { query: None, headers: &HeaderMap::new(), body: body.as_bytes() })
        };
        assert!(post(&forged_reference).is_err());
        let Ok(CallbackEvent::Report(receipt)) = post(&reference) else { return false };
        assert_eq!((receipt.delivery, receipt.send), (delivery, 1));
        assert!(receipt.report.reason.detail.is_none_or(|detail| detail.len() <= "error 123456".len()));
        true
    });
}
