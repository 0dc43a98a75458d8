//! Verifies Amazon SNS messages, which carry SES events. Any AWS customer can get a message signed by SNS, and each
//! message gives its own certificate URL. So the topic must be a configured one, and the certificate is fetched only
//! from the SNS host of that topic's region.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_aws::region_domain;
use belfry_core::ports::mail_receipts::{MailReceiptError, ReceiptPayload};
use belfry_core::text::strip_bom;
use belfry_provider_kit::https::{HttpsClient, HttpsSettings, HttpsTimeouts, common};
use belfry_provider_kit::setting::{ConfigError, config_error};
use belfry_provider_kit::url;
use bytes::Bytes;
use http::Request;
use parking_lot::Mutex;
use ring::signature;
use ring::signature::UnparsedPublicKey;
use serde_json::Value;
use serde_json::value::RawValue;
use tokio::sync::Semaphore;
use x509_cert::Certificate;
use x509_cert::der::DecodePem as _;

use super::config::ReceiptsConfig;
use super::events;

/// The signed fields, in signing order. Fields absent from a message are skipped.
const SIGNED_FIELDS: [&str; 8] =
    ["Message", "MessageId", "Subject", "SubscribeURL", "Timestamp", "Token", "TopicArn", "Type"];
const MAX_CACHED_CERTIFICATES: usize = 16;
/// Timeout for requests to SNS. SNS itself waits 15 s for Belfry's response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct SnsVerifier {
    /// Maps each topic's ARN to `https://sns.<region>.amazonaws.com`.
    origins_by_topic: BTreeMap<String, String>,
    origin_override: Option<String>,
    https: HttpsClient,
    /// Cached public keys by certificate URL, newest last.
    cached_keys: Mutex<VecDeque<(String, Vec<u8>)>>,
    /// Allows one certificate fetch at a time: anyone who knows a topic can trigger a fetch before anything is
    /// verified.
    fetch_permit: Semaphore,
}

pub(crate) fn is_valid_aws_name(text: &str, max_len: usize) -> bool {
    (1..=max_len).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

/// Returns the SNS endpoint of a topic's region, such as `https://sns.eu-west-1.amazonaws.com`.
fn origin_from_arn(arn: &str) -> Option<String> {
    let ["arn", partition, "sns", region, account, name] = arn.split(':').collect::<Vec<_>>()[..] else { return None };
    if !["aws", "aws-us-gov", "aws-cn", "aws-eusc"].contains(&partition) {
        return None;
    }
    let domain = region_domain(region);
    (is_valid_aws_name(region, 32) && is_valid_aws_name(account, 12) && is_valid_aws_name(name, 256))
        .then(|| format!("https://sns.{region}.{domain}"))
}

impl SnsVerifier {
    pub fn new(config: &ReceiptsConfig) -> Result<Self, ConfigError> {
        let origins: Option<BTreeMap<_, _>> =
            config.topics.iter().map(|arn| Some((arn.clone(), origin_from_arn(arn)?))).collect();
        let requirement =
            "must list the allowed SNS topics, such as [\"arn:aws:sns:eu-west-1:123456789012:ses-events\"]";
        let origins = origins
            .filter(|origins_by_arn| !origins_by_arn.is_empty())
            .ok_or(config_error("receipts.topics", requirement))?;
        let origin_override = config.sns_url.as_deref().map(url::parse_origin).transpose();
        let origin_override =
            origin_override.map_err(|reason| config_error("receipts.sns_url", format!("must {reason}")))?;
        let https = common::build_client((1, &HttpsTimeouts::default()), None, |defaults| HttpsSettings {
            max_origins: origins.len(),
            ..defaults
        })?;
        Ok(Self {
            origins_by_topic: origins,
            origin_override,
            https,
            cached_keys: Mutex::default(),
            fetch_permit: Semaphore::new(1),
        })
    }

    pub async fn verify_and_parse(&self, body: &[u8]) -> Result<ReceiptPayload, MailReceiptError> {
        // Parse only the string members: the sender is not verified yet, and parsing nested values can take a hundred
        // times their size in memory.
        let members: BTreeMap<String, &RawValue> =
            serde_json::from_slice(strip_bom(body)).map_err(|_| MailReceiptError::Unverified)?;
        let string_members = members.into_iter().filter(|(_, value)| value.get().starts_with('"'));
        let envelope: Value =
            string_members.map(|(name, value)| (name, value.get().parse::<Value>().unwrap_or_default())).collect();
        let string_field = |name: &str| envelope[name].as_str().unwrap_or_default();
        let origin = self.origins_by_topic.get(string_field("TopicArn")).ok_or(MailReceiptError::Unverified)?;
        let algorithm = match string_field("SignatureVersion") {
            "1" => &signature::RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY,
            "2" => &signature::RSA_PKCS1_2048_8192_SHA256,
            _ => return Err(MailReceiptError::Unverified),
        };
        let signature = STANDARD.decode(string_field("Signature")).map_err(|_| MailReceiptError::Unverified)?;
        let signed_line = |name: &&str| Some(format!("{name}\n{}\n", envelope[*name].as_str()?));
        let string_to_sign: String = SIGNED_FIELDS.iter().filter_map(signed_line).collect();
        let key = UnparsedPublicKey::new(
            algorithm,
            with_timeout(self.public_key(origin, string_field("SigningCertURL"))).await?,
        );
        key.verify(string_to_sign.as_bytes(), &signature).map_err(|_| MailReceiptError::Unverified)?;
        match string_field("Type") {
            "Notification" if events::is_ses_failure_without_headers(string_field("Message").as_bytes()) => Ok(
                ReceiptPayload::Unmatchable("in SES, make the identity's notifications include the original headers"),
            ),
            "Notification" => Ok(ReceiptPayload::Events(events::parse_ses(string_field("Message").as_bytes()), None)),
            "SubscriptionConfirmation" => {
                // Builds the equivalent of SubscribeURL; a URL taken from a message is never followed.
                let query = form_urlencoded::Serializer::new(String::new())
                    .extend_pairs([("Action", "ConfirmSubscription"), ("TopicArn", string_field("TopicArn"))])
                    .append_pair("Token", string_field("Token"))
                    .finish();
                with_timeout(self.get(origin, &format!("/?{query}"))).await.map(|_| ReceiptPayload::Subscribed)
            }
            _ => Ok(ReceiptPayload::Events(Vec::new(), None)),
        }
    }

    /// Returns the cached or fetched public key of a signing certificate. Rejects a URL that is not under `origin`.
    async fn public_key(&self, origin: &str, certificate_url: &str) -> Result<Vec<u8>, MailReceiptError> {
        let path = certificate_url.strip_prefix(origin).ok_or(MailReceiptError::Unverified)?;
        let certificate_id =
            path.strip_prefix("/SimpleNotificationService-").and_then(|rest| rest.strip_suffix(".pem"));
        certificate_id
            .filter(|certificate_id| is_valid_aws_name(certificate_id, 64))
            .ok_or(MailReceiptError::Unverified)?;
        let keys = || self.cached_keys.lock();
        let cached_key =
            || keys().iter().find(|(url, _)| url == certificate_url).map(|(_, key_bytes)| key_bytes.clone());
        if let Some(key_bytes) = cached_key() {
            return Ok(key_bytes);
        }
        let _permit = self.fetch_permit.acquire().await;
        if let Some(key_bytes) = cached_key() {
            return Ok(key_bytes);
        }
        let pem = self.get(origin, path).await?;
        let certificate = Certificate::from_pem(pem.trim_ascii()).map_err(|_| MailReceiptError::ProviderUnavailable)?;
        let key_bytes = certificate.tbs_certificate().subject_public_key_info().subject_public_key.raw_bytes().to_vec();
        let mut keys = keys();
        if keys.len() == MAX_CACHED_CERTIFICATES {
            keys.pop_front();
        }
        keys.push_back((certificate_url.to_owned(), key_bytes.clone()));
        Ok(key_bytes)
    }

    async fn get(&self, origin: &str, path: &str) -> Result<Bytes, MailReceiptError> {
        let request =
            Request::get(format!("{}{path}", self.origin_override.as_deref().unwrap_or(origin))).body(Bytes::new());
        let response = self.https.send(request.map_err(|_| MailReceiptError::Unverified)?, &|| Ok(())).await;
        let response = response.map_err(|_| MailReceiptError::ProviderUnavailable)?;
        match response.status.as_u16() {
            200 => response.body.ok_or(MailReceiptError::ProviderUnavailable),
            400 | 403 | 404 => Err(MailReceiptError::Unverified),
            _ => Err(MailReceiptError::ProviderUnavailable),
        }
    }
}

async fn with_timeout<T>(request: impl Future<Output = Result<T, MailReceiptError>>) -> Result<T, MailReceiptError> {
    tokio::time::timeout(REQUEST_TIMEOUT, request).await.unwrap_or(Err(MailReceiptError::ProviderUnavailable))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificates_come_from_the_partition_of_the_topic() {
        for (arn, expected) in [
            ("arn:aws-eusc:sns:eusc-de-east-1:1:t", Some("https://sns.eusc-de-east-1.amazonaws.eu")),
            ("arn:aws-cn:sns:cn-north-1:1:t", Some("https://sns.cn-north-1.amazonaws.com.cn")),
            ("arn:aws-us-gov:sns:us-gov-west-1:1:t", Some("https://sns.us-gov-west-1.amazonaws.com")),
            ("arn:other:sns:eu-west-1:1:t", None),
        ] {
            assert_eq!(origin_from_arn(arn).as_deref(), expected);
        }
    }
}
