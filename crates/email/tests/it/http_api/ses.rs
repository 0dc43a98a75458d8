//! Amazon SES: against moto with signature checking on, and against scripted replies. Every test uses static keys.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::EmailMessage;
use belfry_domain::{Outcome, ReasonCode};
use belfry_email::http_api::EmailApiConfig as _;
use belfry_email::receipts::events::parse_ses;
use belfry_email::ses::config::SesConfig;
use belfry_test_support::api_stub::{ApiReply, ApiStub};
use belfry_test_support::mail::{leased_call, mailbox, outgoing_email, outgoing_with_key, plain_email};
use belfry_test_support::moto::Moto;
use belfry_test_support::ports::closed_address;
use belfry_test_support::programs::{python, stdout_of};
use serde_json::{Value, json};

use super::cases::ses;
use super::configuration::assert_invalid;
use super::{full_email, mark_key, tracking_mark_of};

fn email_with_tags(tags: &str) -> EmailMessage {
    EmailMessage { headers: vec![("X-SES-MESSAGE-TAGS".to_owned(), tags.to_owned())], ..plain_email() }
}

#[tokio::test]
async fn moto_accepts_the_signature_and_refuses_a_wrong_key_or_sender() {
    let mut moto = Moto::start("sesv2");
    let provider_with = |secret: &str| {
        let keys = json!({"access_key_id": moto.access_key_id, "secret_access_key": secret});
        ses().section(&format!("http://{}", moto.address), &keys).provider()
    };
    let (provider, wrong_key_provider) = (provider_with(&moto.secret_access_key), provider_with("wrong"));
    let outgoing = outgoing_with_key("order-42/shipped", full_email(), "bob@example.com");
    let outcome = provider.send(&outgoing, &leased_call()).await;
    let Outcome::Accepted { provider_ref, .. } = &outcome else { panic!("{outcome:?}") };

    let refusal = wrong_key_provider.send(&outgoing, &leased_call()).await;
    assert_eq!(refusal.reason().code, ReasonCode::CredentialRefused);
    let unverified = outgoing_email(EmailMessage { from: Some(mailbox("shop@example.org")), ..plain_email() });
    assert_eq!(provider.send(&unverified, &leased_call()).await.reason().code, ReasonCode::SenderRefused);

    let emails = moto.sent_emails();
    assert_eq!(emails.len(), 1);
    assert_eq!(emails[0]["id"].as_str(), provider_ref.as_deref());
    assert_eq!(emails[0]["destinations"][0], "bob@example.com");
    let raw = emails[0]["raw"].as_str().unwrap();
    assert!(raw.contains(&tracking_mark_of(&outgoing)) && raw.contains("invoice.pdf"), "{raw}");
}

#[tokio::test]
async fn the_request_equals_the_one_that_botocore_serializes() {
    const SERIALIZE: &str = "
import base64, json, sys, botocore.serialize, botocore.session
parameters = json.loads(sys.argv[1])
parameters['Content']['Raw']['Data'] = base64.b64decode(parameters['Content']['Raw']['Data'])
operation = botocore.session.get_session().get_service_model('sesv2').operation_model('SendEmail')
request = botocore.serialize.create_serializer('rest-json').serialize_to_request(parameters, operation)
print(json.dumps([request['method'] + ' ' + request['url_path'], json.loads(request['body'])]))
";
    let stub = ApiStub::start([ses().accepted]);
    let provider = ses().section(&stub.url, &json!({"configuration_set": "belfry"})).provider();
    provider.send(&outgoing_email(full_email()), &leased_call()).await;
    let request = stub.only_request();
    assert_eq!(request.json()["ConfigurationSetName"], "belfry");
    let output = stdout_of(python(SERIALIZE).arg(&request.body).env("AWS_EC2_METADATA_DISABLED", "true"));
    assert_eq!(serde_json::from_str::<Value>(&output).unwrap(), json!([request.request_line, request.json()]));
}

#[tokio::test]
async fn an_event_with_the_tags_of_the_request_identifies_the_delivery() {
    let outgoing = outgoing_email(email_with_tags("campaign=spring, belfry=forged"));
    let body = ses().request_for(&outgoing).await.json();
    let expected_tags =
        json!([{"Name": "campaign", "Value": "spring"}, {"Name": "belfry", "Value": tracking_mark_of(&outgoing)}]);
    assert_eq!(body["EmailTags"], expected_tags);
    let event =
        json!({"eventType": "Send", "mail": {"messageId": "1", "tags": {"belfry": [body["EmailTags"][1]["Value"]]}}});
    let receipts = parse_ses(event.to_string().as_bytes());
    assert_eq!(receipts[0].mark, Some(mark_key().sign(outgoing.delivery, outgoing.send)));
    let mime = STANDARD.decode(body["Content"]["Raw"]["Data"].as_str().unwrap()).unwrap();
    assert!(String::from_utf8(mime).unwrap().contains("From: Shop <shop@example.com>"));
}

#[test]
fn invalid_tags_are_refused_at_accept() {
    let provider = ses().provider(&format!("http://{}", closed_address()));
    for (tags, is_valid) in [("a=b,c-1 = d_2", true), ("a", false), ("a=b c", false)] {
        let outgoing = outgoing_email(email_with_tags(tags));
        assert_eq!(provider.unsupported_content(&outgoing.message, &outgoing.address).is_none(), is_valid, "{tags}");
    }
}

#[tokio::test]
async fn a_probe_reads_the_account() {
    let account = |is_enabled: bool, is_production: bool| {
        ApiReply::json(200, &json!({"SendingEnabled": is_enabled, "ProductionAccessEnabled": is_production}))
    };
    let error = |code| ApiReply::json(403, &json!({})).with_header("x-amzn-errortype", code);
    for (reply, is_ok, expected_phrase) in [
        (account(true, true), true, "accepts the credentials"),
        (error("AccessDeniedException"), true, "accepts the credentials"),
        (account(false, true), false, "sending is disabled"),
        (account(true, false), false, "sandbox"),
        (error("UnrecognizedClientException"), false, "403"),
        (ApiReply::text(200, "<html>"), false, "not from Amazon SES"),
    ] {
        let stub = ApiStub::start([reply]);
        let result = ses().probe(&stub.url, &json!({})).await;
        let (Ok(text) | Err(text)) = &result;
        assert!(result.is_ok() == is_ok && text.contains(expected_phrase), "{result:?}");
        assert_eq!(stub.only_request().request_line, "GET /v2/email/account");
    }
}

#[test]
fn an_invalid_setting_is_reported_by_key() {
    for (overrides, key) in [
        (json!({"region": "EU West"}), "region"),
        (json!({"access_key_id": null}), "access_key_id"),
        (json!({"access_key_id": "a/b"}), "access_key_id"),
        (json!({"secret_access_key": null}), "secret_access_key_file"),
        (json!({"profile": "mail"}), "profile"),
        (json!({"configuration_set": "a b"}), "configuration_set"),
        (json!({"receipts": {}}), "receipts.topics"),
    ] {
        assert_invalid(&ses(), &overrides, key);
    }
}

#[test]
fn the_region_selects_the_endpoint() {
    for (region, url) in [
        ("eu-west-1", "https://email.eu-west-1.amazonaws.com"),
        ("cn-north-1", "https://email.cn-north-1.amazonaws.com.cn"),
    ] {
        let config: SesConfig = serde_json::from_value(json!({"from": "shop@example.com", "region": region})).unwrap();
        assert_eq!(config.common().url, url);
    }
}
