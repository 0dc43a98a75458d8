//! Amazon SES, through `SendEmail` of API version 2 with raw MIME. SES has no idempotency key and cannot be searched.
//! The tracking mark is a message tag, which SES repeats in its events.

mod classify;
pub mod config;

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_aws::{CredentialsError, Signer};
use belfry_core::message::{Address, EmailMessage};
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_provider_kit::https::common::credential_throttled_outcome;
use belfry_provider_kit::https::{HttpsClient, HttpsResponse};
use bytes::Bytes;
use http::{Request, Uri};
use serde_json::{Value, json};

use crate::http_api::{ApiEmail, Checked, Classification, EmailApi, limits, request};
use crate::receipts::config::ReceiptsKind;
use crate::receipts::sns::is_valid_aws_name;
use crate::receipts::tracking::METADATA_KEYS;

/// Maximum size of an email's content. SES's limit is 40 MB, which includes the headers and the line breaks of base64.
const MAX_EMAIL_MIB: usize = 37;
/// The header with which callers tag an email. SES ignores it if the request has tags, so it is converted to tags.
const TAGS_HEADER: &str = "X-SES-MESSAGE-TAGS";
const MAX_TAG_LEN: usize = 256;
const SANDBOX_PROBLEM: &str = "the account is in the SES sandbox in this region, so it can send only to verified \
                               addresses; request production access";

pub struct SesApi {
    send_uri: Uri,
    account_uri: Uri,
    signer: Signer,
    configuration_set: Option<String>,
}

#[async_trait]
impl EmailApi for SesApi {
    const NAME: &'static str = "Amazon SES";
    const RECEIPTS_KIND: ReceiptsKind = ReceiptsKind::Ses;

    fn unsupported_content(&self, mail: &EmailMessage, recipient: &Address) -> Option<String> {
        let has_invalid_tag = custom_tags(mail)
            .any(|(name, value)| !is_valid_aws_name(name, MAX_TAG_LEN) || !is_valid_aws_name(value, MAX_TAG_LEN));
        has_invalid_tag
            .then(|| format!("an {TAGS_HEADER} header other than name=value pairs of letters, digits, - and _"))
            .or_else(|| limits::non_ascii_address(mail, recipient))
            .or_else(|| limits::larger_than(mail, MAX_EMAIL_MIB))
            .or_else(|| limits::forbidden_attachment(mail, limits::SES_FORBIDDEN_EXTENSIONS))
    }

    fn send_request(&self, email: &ApiEmail<'_>) -> Result<Request<Bytes>, Outcome> {
        let mime = email.to_mime(&[])?;
        // `FromEmailAddress` is left out, because it would replace the From header, including its display name.
        let mut body = json!({"Destination": {"ToAddresses": [mime.to.as_str()]}});
        body["Content"]["Raw"]["Data"] = STANDARD.encode(&mime.bytes).into();
        let tags: Vec<Value> = custom_tags(email.mail)
            .filter(|(name, _)| !METADATA_KEYS.contains(name))
            .map(|(name, value)| json!({"Name": name, "Value": value}))
            .chain(email.metadata().map(|(name, value)| json!({"Name": name, "Value": value})))
            .collect();
        if !tags.is_empty() {
            body["EmailTags"] = tags.into();
        }
        if let Some(name) = &self.configuration_set {
            body["ConfigurationSetName"] = name.as_str().into();
        }
        Ok(request::post_json(self.send_uri.clone(), &body))
    }

    async fn authorize(&self, request: &mut Request<Bytes>) -> Result<(), Outcome> {
        let credentials = self.signer.credentials().await.map_err(missing_credentials_outcome)?;
        self.signer.sign(request, &credentials).map_err(missing_credentials_outcome)
    }

    fn on_credentials_refused(&self) {
        self.signer.discard_credentials();
    }

    fn classify(&self, response: &HttpsResponse) -> Classification {
        classify::classify(response)
    }

    async fn probe(&self, client: &HttpsClient) -> Result<Checked, String> {
        // Load the credentials first to get the detailed error, which a send outcome does not include.
        self.signer.credentials().await.map_err(|error| error.to_string())?;
        let response = request::query(self, client, request::get(self.account_uri.clone())).await?;
        // A send-only role cannot read the account, but "access denied" proves that SES accepted the signature.
        if classify::is_access_denied(&response) {
            return Ok(Checked::Except("whether the account is in the sandbox"));
        }
        request::require_success(self, &response)?;
        let account = response.json();
        match (account["SendingEnabled"].as_bool(), account["ProductionAccessEnabled"].as_bool()) {
            (None, _) => Err("the response is not from Amazon SES; check url".to_owned()),
            (Some(false), _) => Err("sending is disabled for the account in this region".to_owned()),
            (_, Some(false)) => Err(SANDBOX_PROBLEM.to_owned()),
            _ => Ok(Checked::Fully),
        }
    }
}

/// Returns the name and value of each tag in the email's [`TAGS_HEADER`].
fn custom_tags(mail: &EmailMessage) -> impl Iterator<Item = (&str, &str)> {
    let headers =
        mail.headers.iter().chain(&mail.raw_headers).filter(|(name, _)| name.eq_ignore_ascii_case(TAGS_HEADER));
    let tags = headers.flat_map(|(_, list)| list.split(',')).filter(|tag| !tag.trim().is_empty());
    tags.map(|tag| tag.split_once('=').map_or((tag, ""), |(name, value)| (name.trim(), value.trim())))
}

/// Returns the outcome when no credentials are available: all messages are delayed or fail over. The error text of the
/// credential source is not stored.
fn missing_credentials_outcome(error: CredentialsError) -> Outcome {
    let detail = match error {
        CredentialsError::Unavailable(_) => "the AWS credentials could not be loaded; run `belfry doctor`".to_owned(),
        other => other.to_string(),
    };
    credential_throttled_outcome(Reason::with_detail(ReasonCode::CredentialRefused, detail))
}
