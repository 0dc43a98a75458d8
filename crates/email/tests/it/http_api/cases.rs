//! What the contract suite needs to know about each provider. The replies follow the providers' documentation.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_domain::ReasonCode::{
    self, AccountRefused, ContentRefused, CredentialRefused, QuotaExceeded, RecipientRefused, SenderRefused,
    SetupRefused,
};
use belfry_email::graph::config::GraphConfig;
use belfry_email::mailgun::config::MailgunConfig;
use belfry_email::postmark::config::PostmarkConfig;
use belfry_email::resend::config::ResendConfig;
use belfry_email::sendgrid::config::SendGridConfig;
use belfry_email::ses::config::SesConfig;
use belfry_test_support::api_stub::{ApiReply, ApiRequest, ApiStub};
use serde_json::{Value, json};

use super::{API_KEY, ConfigSection, parse_section};

pub(super) struct ApiCase {
    pub kind: &'static str,
    /// Parses the provider's configuration section. Set to `parse_section` for the provider's configuration type.
    pub parse: fn(Value) -> Box<dyn ConfigSection>,
    /// Returns the required settings besides `url` and `from`. May start a server, such as a token endpoint.
    pub settings: fn() -> Value,
    /// Returns a request's body with raw MIME decoded, so that its headers can be searched.
    pub readable_body: fn(&ApiRequest) -> String,
    pub accepted: ApiReply,
    /// The provider's message id in the `accepted` reply.
    pub provider_ref: Option<&'static str>,
    /// Refusals and their reasons. The reason decides which outcome the suite expects.
    pub refusals: Vec<(ApiReply, ReasonCode)>,
}

pub(super) fn cases() -> Vec<ApiCase> {
    vec![sendgrid(), postmark(), mailgun(), resend(), ses(), graph()]
}

pub(super) fn sendgrid() -> ApiCase {
    let error = |status, field: Option<&str>, message: &str| {
        ApiReply::json(status, &json!({"errors": [{"field": field, "message": message}]}))
    };
    ApiCase {
        kind: "sendgrid",
        parse: parse_section::<SendGridConfig>,
        settings: || json!({"api_key": API_KEY}),
        readable_body: |request| request.body.clone(),
        accepted: ApiReply::text(202, "").with_header("x-message-id", "W0xE_aG5Qm"),
        provider_ref: Some("W0xE_aG5Qm"),
        refusals: vec![
            (error(401, None, "The provided authorization grant is invalid, expired, or revoked"), CredentialRefused),
            (error(403, None, "access forbidden"), CredentialRefused),
            (error(401, None, "Maximum credits exceeded"), QuotaExceeded),
            (error(401, None, "Authenticated user is not authorized to send mail"), AccountRefused),
            (error(403, Some("from"), "The from address does not match a verified Sender Identity."), SenderRefused),
            (error(400, Some("personalizations.0.to.0.email"), "Does not contain a valid address."), RecipientRefused),
            (error(400, Some("headers"), "The header credits exceeded is not allowed"), ContentRefused),
        ],
    }
}

pub(super) fn postmark() -> ApiCase {
    let error =
        |status, code: u32, message: &str| ApiReply::json(status, &json!({"ErrorCode": code, "Message": message}));
    ApiCase {
        kind: "postmark",
        parse: parse_section::<PostmarkConfig>,
        settings: || json!({"api_key": API_KEY}),
        readable_body: |request| request.body.clone(),
        accepted: ApiReply::json(200, &json!({"ErrorCode": 0, "Message": "OK", "MessageID": "b7bc2f4a-e38e"})),
        provider_ref: Some("b7bc2f4a-e38e"),
        refusals: vec![
            (error(401, 10, "Request does not contain a valid Server token."), CredentialRefused),
            (error(422, 10, "Bad or missing API token."), CredentialRefused),
            (error(422, 405, "Not allowed to send."), QuotaExceeded),
            (error(422, 413, "This account is not approved to send email."), AccountRefused),
            (error(422, 1235, "The stream provided does not exist on this server."), SetupRefused),
            (error(422, 400, "The 'From' address you supplied is not a Sender Signature."), SenderRefused),
            (error(422, 406, "Found inactive addresses: ann@example.com."), RecipientRefused),
            (error(200, 406, "Found inactive addresses: ann@example.com."), RecipientRefused),
            (error(422, 300, "Invalid 'To' address: 'ann@example.com'."), RecipientRefused),
            (error(422, 411, "Forbidden attachment type."), ContentRefused),
        ],
    }
}

pub(super) fn mailgun() -> ApiCase {
    let error = |status, message: &str| ApiReply::json(status, &json!({"message": message}));
    ApiCase {
        kind: "mailgun",
        parse: parse_section::<MailgunConfig>,
        settings: || json!({"api_key": API_KEY, "domain": "mg.example.com"}),
        readable_body: |request| request.body.clone(),
        accepted: ApiReply::json(200, &json!({"id": "<2026.1a2b@mg.example.com>", "message": "Queued. Thank you."})),
        provider_ref: Some("2026.1a2b"),
        refusals: vec![
            (ApiReply::text(401, "Forbidden"), CredentialRefused),
            (error(420, "Domain mg.example.com is not allowed to send: recipient limit exceeded"), QuotaExceeded),
            (error(403, "Domain mg.example.com is not allowed to send: Please activate your account."), AccountRefused),
            (error(404, "Domain not found: mg.example.com"), SetupRefused),
            (error(400, "'to' parameter is not a valid address. please check documentation"), RecipientRefused),
            (error(400, "from parameter is not a valid address. please check documentation"), ContentRefused),
        ],
    }
}

pub(super) fn resend() -> ApiCase {
    let error = |status, name: &str, message: &str| ApiReply::json(status, &json!({"name": name, "message": message}));
    ApiCase {
        kind: "resend",
        parse: parse_section::<ResendConfig>,
        settings: || json!({"api_key": API_KEY}),
        readable_body: |request| request.body.clone(),
        accepted: ApiReply::json(200, &json!({"id": "49a3999c-0ce1"})),
        provider_ref: Some("49a3999c-0ce1"),
        refusals: vec![
            (error(403, "invalid_api_key", "API key is invalid"), CredentialRefused),
            (error(400, "validation_error", "API key is invalid"), CredentialRefused),
            (error(429, "daily_quota_exceeded", "You have reached your daily email quota."), QuotaExceeded),
            (error(429, "monthly_quota_exceeded", "You have reached your monthly email quota."), QuotaExceeded),
            (error(403, "validation_error", "The example.com domain is not verified."), SenderRefused),
            (error(422, "validation_error", "Invalid `to` field."), RecipientRefused),
            (error(422, "validation_error", "Invalid `headers` field: API key is invalid"), ContentRefused),
            (error(422, "invalid_attachment", "Attachment must have either a `content` or `path`."), ContentRefused),
        ],
    }
}

pub(super) fn ses() -> ApiCase {
    let error = |status, code, message: &str| {
        ApiReply::json(status, &json!({"message": message})).with_header("x-amzn-errortype", code)
    };
    ApiCase {
        kind: "ses",
        parse: parse_section::<SesConfig>,
        settings: || json!({"region": "eu-west-1", "access_key_id": "AKIDEXAMPLE", "secret_access_key": API_KEY}),
        readable_body: |request| decode_mime(request.json()["Content"]["Raw"]["Data"].as_str().unwrap()),
        accepted: ApiReply::json(200, &json!({"MessageId": "0102018c-000000"})),
        provider_ref: Some("0102018c-000000"),
        refusals: vec![
            (error(403, "UnrecognizedClientException", "The security token is invalid."), CredentialRefused),
            (error(429, "TooManyRequestsException", "Daily message quota exceeded."), QuotaExceeded),
            (error(400, "AccountSuspendedException", ""), AccountRefused),
            (error(404, "NotFoundException", "Configuration set <belfry> does not exist."), SetupRefused),
            (error(400, "MessageRejected", "Email address is not verified."), SenderRefused),
            (error(400, "BadRequestException", "Illegal address"), RecipientRefused),
            (error(400, "MessageRejected", "Message contains a virus."), ContentRefused),
        ],
    }
}

pub(super) fn graph() -> ApiCase {
    let error = |status, code: &str| ApiReply::json(status, &json!({"error": {"code": code, "message": "Refused."}}));
    ApiCase {
        kind: "graph",
        parse: parse_section::<GraphConfig>,
        settings: || {
            let token_endpoint =
                ApiStub::start([ApiReply::json(200, &json!({"access_token": API_KEY, "token_type": "Bearer"}))]);
            json!({"oauth2": {"token_url": token_endpoint.url, "client_id": "app", "client_secret": "secret"}})
        },
        readable_body: |request| decode_mime(&request.body),
        accepted: ApiReply::text(202, ""),
        provider_ref: None,
        refusals: vec![
            (error(401, "InvalidAuthenticationToken"), CredentialRefused),
            (error(429, "ErrorExceededMessageLimit"), QuotaExceeded),
            (error(403, "ErrorAccountSuspend"), AccountRefused),
            (error(404, "ErrorInvalidUser"), SetupRefused),
            (error(403, "ErrorSendAsDenied"), SenderRefused),
            (error(400, "ErrorInvalidRecipients"), RecipientRefused),
            (error(400, "ErrorMimeContentInvalidBase64String"), ContentRefused),
        ],
    }
}

fn decode_mime(encoded: &str) -> String {
    String::from_utf8(STANDARD.decode(encoded).unwrap()).unwrap()
}
