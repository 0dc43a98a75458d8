//! SES receipts through SNS. The test messages are cross-checked with Amazon's own validator.

use belfry_test_support::http_stub::HttpStub;
use belfry_test_support::programs::{node, stdout_of};
use serde_json::{Value, json};

use super::{
    FourEmails, ReceiptFixture, ReceiptRequest, SignedRequests, merge_objects, new_runtime, receipt_count,
    sign_requests,
};

const TOPIC: &str = "arn:aws:sns:eu-west-1:123456789012:ses-events";
const CERTIFICATE_REQUEST_LINE: &str = "GET /SimpleNotificationService-0123abcd.pem";

fn start_with_mock_sns() -> (ReceiptFixture, HttpStub) {
    let runtime = new_runtime();
    let sns = HttpStub::start(&runtime);
    let receipts_config =
        format!("kind = 'ses'\ntopics = ['{TOPIC}']\nconfiguration_set = 'belfry'\nsns_url = '{}'", sns.url);
    (ReceiptFixture::with_store(runtime, None, &receipts_config, ""), sns)
}

/// Returns, for each request, whether Amazon's validator accepts it.
fn validate_with_amazon(signed_requests: &SignedRequests) -> Vec<bool> {
    let script = "const [pem, bodies] = process.argv.slice(1).map(JSON.parse);\n\
        require('https').get = (_, then) => {\n\
          then(Object.assign(require('stream').Readable.from([Buffer.from(pem)]), {statusCode: 200}));\n\
          return {on() {}, setTimeout() {}} };\n\
        const validator = new (require('sns-validator'))();\n\
        Promise.all(bodies.map(body => new Promise(tell => validator.validate(body, error => tell(!error)))))\n\
          .then(all => console.log(JSON.stringify(all)))";
    let bodies: Vec<&str> = signed_requests.calls.iter().map(|request| request.body.as_str()).collect();
    serde_json::from_str(&stdout_of(
        node(script).args([json!(signed_requests.certificate), json!(bodies)].map(|value| value.to_string())),
    ))
    .unwrap()
}

/// Posts the receipt while serving the expected requests to SNS as (request line, status, response body) `exchanges`.
/// Returns the status of the post.
fn post_expecting_sns_calls(
    fixture: &ReceiptFixture,
    sns: &HttpStub,
    request: &ReceiptRequest,
    exchanges: &[(&str, u16, &str)],
) -> u16 {
    let post_task = fixture.server.runtime.spawn(fixture.post_async(request));
    for (request_line, status, body) in exchanges {
        let sns_request = sns.next_request();
        assert_eq!(sns_request.request_line, *request_line);
        sns_request.respond_with(*status, &[], body);
    }
    fixture.server.runtime.block_on(post_task).unwrap()
}

fn echoed_tags(header: &str) -> Value {
    let tags = header.split(',').map(|tag| tag.trim().split_once('=').unwrap());
    Value::from_iter(tags.map(|(name, value)| (name, json!([value]))))
}

#[test]
fn events_must_come_from_the_configured_topic_with_a_certificate_from_its_sns_host() {
    let (fixture, sns) = start_with_mock_sns();
    let emails = FourEmails::send_all(&fixture, &json!({"X-SES-MESSAGE-TAGS": "campaign=spring"}));
    let bounce = |kind, to, status| {
        let recipients = json!([{"emailAddress": to, "status": status, "diagnosticCode": format!("smtp; 550 {to}")}]);
        json!({"eventType": "Bounce", "bounce": {"bounceType": kind, "bounceSubType": "General", "bouncedRecipients": recipients}})
    };
    let event_fields = [
        json!({"eventType": "Delivery", "delivery": {"recipients": ["ann@example.com"]}}),
        bounce("Permanent", "Bob <bob@example.com>", "5.1.1"),
        bounce("Transient", "cy@example.com", "5.7.1"),
        json!({"notificationType": "Complaint", "complaint": {"complainedRecipients": [{"emailAddress": "dee@example.com"}]}}),
    ];
    let mut events = emails.build_events(event_fields, |email, event_fields| {
        assert_eq!(email.header("X-SES-CONFIGURATION-SET").unwrap(), "belfry");
        let tags = email.header("X-SES-MESSAGE-TAGS").unwrap();
        let echoed_fields = match event_fields["eventType"] {
            Value::Null => json!({"headers": [{"name": "X-Belfry-Mark", "value": super::mark_header(email)}]}),
            _ => json!({"tags": echoed_tags(tags.strip_prefix("campaign=spring, ").unwrap())}),
        };
        merge_objects(
            event_fields,
            json!({"mail": merge_objects(echoed_fields, json!({"messageId": "0102018c-000000"}))}),
        )
    });
    let untrusted_hosts = [
        "https://sns.eu-west-1.amazonaws.com.evil.example",
        "https://sns.eu-west-1.amazonaws.com@evil.example",
        "http://sns.eu-west-1.amazonaws.com",
        // An S3 bucket name that anyone could own.
        "https://sns.s3-us-west-2.amazonaws.com",
    ];
    let certificate_url_overrides =
        untrusted_hosts.map(|host| json!({"SigningCertURL": format!("{host}/SimpleNotificationService-0123abcd.pem")}));
    let untrusted_overrides =
        certificate_url_overrides.into_iter().chain([json!({"TopicArn": TOPIC.replace("1234", "6666")})]);
    let bounce = json!({"Message": events[1].to_string()});
    events.extend(untrusted_overrides.map(|field_override| merge_objects(bounce.clone(), field_override)));
    let signed_requests = sign_requests("ses", TOPIC, &events);
    assert_eq!(validate_with_amazon(&signed_requests), [true, true, true, true, false, false, false, true, true]);
    let SignedRequests { calls: requests, certificate } = signed_requests;
    requests[4..].iter().for_each(|request| assert_eq!(fixture.post(request), 403));
    sns.assert_no_requests();
    let forged_request =
        ReceiptRequest { body: requests[0].body.replace("Delivery", "Complaint"), ..requests[0].clone() };
    assert_eq!(post_expecting_sns_calls(&fixture, &sns, &requests[0], &[(CERTIFICATE_REQUEST_LINE, 500, "")]), 503);
    assert_eq!(
        post_expecting_sns_calls(
            &fixture,
            &sns,
            &forged_request,
            &[(CERTIFICATE_REQUEST_LINE, 200, &certificate.unwrap())]
        ),
        403
    );
    emails.assert_unchanged(&fixture);
    emails.apply_and_verify(&fixture, &requests);
    sns.assert_no_requests();
}

#[test]
fn a_subscription_to_the_configured_topic_is_confirmed_at_sns_whatever_url_it_names() {
    let (fixture, sns) = start_with_mock_sns();
    let confirmation = json!({"Type": "SubscriptionConfirmation", "Message": "…", "Token": "a+b", "SubscribeURL": "https://evil.example/"});
    let other_topic_confirmation =
        merge_objects(confirmation.clone(), json!({"TopicArn": TOPIC.replace("1234", "6666")}));
    let topic_validation_message =
        json!({"Message": "Successfully validated SNS topic for Amazon SES event publishing."});
    let signed_requests =
        sign_requests("ses", TOPIC, &[confirmation, other_topic_confirmation, topic_validation_message]);
    assert_eq!(validate_with_amazon(&signed_requests), [true; 3]);
    assert_eq!(fixture.post(&signed_requests.calls[1]), 403);
    let confirm_line = format!("GET /?Action=ConfirmSubscription&TopicArn={}&Token=a%2Bb", TOPIC.replace(':', "%3A"));
    let certificate_exchange = (CERTIFICATE_REQUEST_LINE, 200, signed_requests.certificate.as_deref().unwrap());
    assert_eq!(
        post_expecting_sns_calls(
            &fixture,
            &sns,
            &signed_requests.calls[0],
            &[certificate_exchange, (&confirm_line, 500, "")]
        ),
        503
    );
    assert_eq!(
        post_expecting_sns_calls(
            &fixture,
            &sns,
            &signed_requests.calls[0],
            &[(&confirm_line, 200, "<ConfirmSubscriptionResponse/>")]
        ),
        200
    );
    fixture.post_ok(&signed_requests.calls[2]);
    assert_eq!(["subscribed", "sns_away"].map(|fate| receipt_count(&fixture.server, fate)), [1, 1]);
}

#[test]
fn a_bounce_or_complaint_without_the_original_headers_is_reported() {
    let (fixture, sns) = start_with_mock_sns();
    let events = [
        json!({"notificationType": "Bounce", "mail": {"messageId": "a"}}),
        json!({"notificationType": "Complaint", "mail": {"messageId": "b"}}),
        // Another application's email.
        json!({"notificationType": "Bounce", "mail": {"headers": [{"name": "Subject", "value": "Hello"}]}}),
    ];
    let SignedRequests { calls, certificate } =
        sign_requests("ses", TOPIC, &events.map(|event| json!({"Message": event.to_string()})));
    let certificate_exchange = (CERTIFICATE_REQUEST_LINE, 200, certificate.as_deref().unwrap());
    assert_eq!(post_expecting_sns_calls(&fixture, &sns, &calls[0], &[certificate_exchange]), 200);
    assert_eq!([fixture.post(&calls[1]), fixture.post(&calls[2])], [200, 200]);
    assert_eq!(["unmatchable", "unmarked"].map(|fate| receipt_count(&fixture.server, fate)), [2, 1]);
}
