//! Signatures with static keys, and the parsing of error responses.

use std::sync::Arc;

use belfry_aws::{CredentialsError, KeySource, Signer, error_code};
use belfry_core::system::SystemClock;
use belfry_test_support::programs::{python, stdout_of};
use bytes::Bytes;
use http::{HeaderMap, Request};

const URL: &str = "https://email.eu-west-1.amazonaws.com/v2/email/identities/ann%40example.com?b=2&a=1";
const SIGN_WITH_BOTOCORE: &str = "
import sys
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
url, date, body = sys.argv[1:]
request = AWSRequest('POST', url, {'content-type': 'application/json', 'x-amz-date': date}, body.encode())
request.context['timestamp'] = date
auth = SigV4Auth(Credentials('AKIDEXAMPLE', 'se/cr+et'), 'ses', 'eu-west-1')
print(auth.signature(auth.string_to_sign(request, auth.canonical_request(request)), request))
";

async fn sign(access_key_id: &str, body: &'static str) -> Result<Request<Bytes>, CredentialsError> {
    let source = KeySource::Static { access_key_id: access_key_id.into(), secret_access_key: "se/cr+et".into() };
    let signer = Signer::new("ses", "eu-west-1", source, Arc::new(SystemClock));
    let mut request = Request::post(URL).header("content-type", "application/json").body(Bytes::from(body)).unwrap();
    let credentials = signer.credentials().await?;
    signer.sign(&mut request, &credentials).map(|()| request)
}

#[tokio::test]
async fn signature_matches_botocore() {
    let body = r#"{"a":1}"#;
    let request = sign("AKIDEXAMPLE", body).await.unwrap();
    let date = request.headers()["x-amz-date"].to_str().unwrap();
    let signature =
        stdout_of(python(SIGN_WITH_BOTOCORE).args([URL, date, body]).env("AWS_EC2_METADATA_DISABLED", "true"));
    let expected = format!(
        "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/{}/eu-west-1/ses/aws4_request, \
         SignedHeaders=content-type;host;x-amz-date, Signature={signature}",
        &date[..8]
    );
    assert_eq!(request.headers()["authorization"].to_str().unwrap(), expected);
    assert!(request.headers()["authorization"].is_sensitive());
}

#[tokio::test]
async fn a_key_id_with_a_line_break_is_an_error() {
    assert_eq!(sign("AKID\nEXAMPLE", "").await.unwrap_err(), CredentialsError::Malformed);
}

#[test]
fn error_codes_are_read_from_the_header_or_the_body() {
    for (header, body, expected) in [
        (Some("MessageRejected:http://internal.example/"), r#"{"__type":"Other"}"#, Some("MessageRejected")),
        (None, r#"{"__type":"com.amazonaws.sqs#QueueDoesNotExist"}"#, Some("QueueDoesNotExist")),
        (None, r#"{"code":"Throttling"}"#, Some("Throttling")),
        (None, "<Error><Code>SignatureDoesNotMatch</Code></Error>", Some("SignatureDoesNotMatch")),
        (None, r#"{"__type":"no user ann@example.com"}"#, None),
        (None, "[]", None),
        (None, "", None),
    ] {
        let mut headers = HeaderMap::new();
        if let Some(value) = header {
            headers.insert("x-amzn-errortype", value.parse().unwrap());
        }
        assert_eq!(error_code(&headers, body.as_bytes()).as_deref(), expected, "{body}");
    }
}
