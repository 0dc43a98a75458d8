//! `[providers.<name>]` with `kind = "http_sms"`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use belfry_core::text::duration::ConfigDuration;
use belfry_provider_kit::https::{HttpsTimeouts, common};
use secrecy::SecretString;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::sms::rules::{self, SmsSender};

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct HttpSmsConfig {
    /// The URL that messages are posted to.
    pub url: String,
    #[serde(default)]
    pub format: BodyFormat,
    /// The request body. Placeholders such as `{to}` and `{text}` are substituted in its strings.
    pub body: BTreeMap<String, Value>,
    /// Request headers. `{id}` and `{secret}` are substituted in their values.
    #[serde(default)]
    pub headers: BTreeMap<String, String>,
    /// File with the value of `{secret}`.
    #[serde(default)]
    pub secret_file: Option<PathBuf>,
    /// Loaded from `secret_file` or set by an environment variable. Never printed.
    #[serde(default, skip_serializing)]
    pub secret: Option<SecretString>,
    /// Values that a 2xx response must contain, keyed by JSON pointer, for APIs that reject messages with a 200.
    #[serde(default)]
    pub accepted: BTreeMap<String, Value>,
    /// JSON pointer to the provider's message id.
    #[serde(default)]
    pub id_pointer: Option<String>,
    /// The error codes in responses, grouped by cause.
    #[serde(default)]
    pub errors: Option<ErrorCodes>,
    /// How the provider reports deliveries. If unset, Belfry expects no receipts.
    #[serde(default)]
    pub receipts: Option<ReceiptsConfig>,
    /// How the provider forwards replies. If unset, no STOP is recorded.
    #[serde(default)]
    pub replies: Option<RepliesConfig>,
    /// Replies that opt out, besides the built-in ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stop_keywords: Vec<String>,
    /// Replies that opt in again, besides the built-in ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub start_keywords: Vec<String>,
    /// The validity periods that the provider accepts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub validity: Option<ValidityLimits>,
    /// How long the provider deduplicates by `{id}`.
    #[serde(default)]
    pub idempotency_window: Option<ConfigDuration>,
    /// The default sender: a number, a short code or a name.
    pub from: String,
    /// Senders for specific classes or countries. The first match takes precedence over `from`.
    #[serde(default)]
    pub senders: Vec<SmsSender>,
    /// Allowed destination countries as ISO 3166-1 alpha-2 codes; `["*"]` allows all.
    pub countries: Vec<String>,
    /// Maximum number of segments. A longer message is refused.
    #[serde(default = "rules::default_max_segments")]
    pub max_segments: u16,
    /// PEM file with additional trusted root certificates.
    #[serde(default)]
    pub ca_file: Option<PathBuf>,
    /// Loaded from `ca_file` or set inline.
    #[serde(default, skip_serializing)]
    pub ca: Option<String>,
    /// Maximum number of concurrent requests.
    #[serde(default = "common::default_connections")]
    pub connections: u16,
    #[serde(default)]
    pub timeouts: HttpsTimeouts,
}

/// The range of the validity period that is sent with a message.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ValidityLimits {
    pub min: ConfigDuration,
    pub max: ConfigDuration,
}

/// The encoding of the request body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum BodyFormat {
    #[default]
    Json,
    Form,
}

/// An API's error codes, grouped by cause.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ErrorCodes {
    /// JSON pointer to the code, which may be a string or a number.
    pub pointer: String,
    /// JSON pointer to a broader code, such as the status, which decides if the first is absent or not listed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fallback_pointer: Option<String>,
    /// The number is invalid, barred or cannot receive SMS.
    #[serde(default)]
    pub recipient: Vec<String>,
    /// The message is invalid or was filtered.
    #[serde(default)]
    pub message: Vec<String>,
    /// The message was not sent, and a retry may succeed.
    #[serde(default)]
    pub temporary: Vec<String>,
    #[serde(default)]
    pub rate_limited: Vec<String>,
    /// The credentials are wrong, or the account is suspended or out of credit.
    #[serde(default)]
    pub account: Vec<String>,
    /// The sender is invalid or not registered.
    #[serde(default)]
    pub sender: Vec<String>,
    /// The message may have arrived.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unconfirmed: Vec<String>,
}

/// `[providers.<name>.receipts]`: the format and authentication of delivery receipts.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ReceiptsConfig {
    pub auth: ReceiptAuth,
    /// The header with the signature or the token.
    #[serde(default)]
    pub header: Option<String>,
    /// The header with the signature's time, in Unix seconds.
    #[serde(default)]
    pub timestamp_header: Option<String>,
    /// The text that is signed, with `{body}` and `{timestamp}`. Defaults to the body alone.
    #[serde(default)]
    pub signed: Option<String>,
    /// The provider's Ed25519 key, in base64.
    #[serde(default)]
    pub public_key: Option<String>,
    /// File with the HMAC key or the token.
    #[serde(default)]
    pub secret_file: Option<PathBuf>,
    /// Loaded from `secret_file` or set by an environment variable. Never printed.
    #[serde(default, skip_serializing)]
    pub secret: Option<SecretString>,
    /// JSON pointer to the list in a batch. The other pointers then apply to each item.
    #[serde(default)]
    pub items_pointer: Option<String>,
    /// JSON pointer to the value that was sent as `{reference}`. If unset, it is in the query of `{callback_url}`.
    #[serde(default)]
    pub reference_pointer: Option<String>,
    /// JSON pointer to the provider's message id.
    pub id_pointer: String,
    pub status_pointer: String,
    /// JSON pointer to the recipient's number. Without it, a receipt that refuses the sender holds no other message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to_pointer: Option<String>,
    /// JSON pointer to the sender. If unset, a refusal applies to `from` and all of `senders`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from_pointer: Option<String>,
    /// The statuses that mean that the provider has accepted the message.
    #[serde(default)]
    pub accepted: Vec<String>,
    pub delivered: Vec<String>,
    pub failed: Vec<String>,
    /// The error codes in receipts with a `failed` status, grouped by cause.
    #[serde(default)]
    pub errors: Option<ErrorCodes>,
}

/// `[providers.<name>.replies]`: the format and authentication of inbound messages.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct RepliesConfig {
    /// File with the value of the URL's parameter `token`. If unset, replies are authenticated as receipts are.
    pub token_file: Option<PathBuf>,
    #[serde(skip_serializing)]
    pub token: Option<SecretString>,
    /// JSON pointer to the list in a batch. The other pointers then apply to each item.
    pub items_pointer: Option<String>,
    pub from_pointer: String,
    /// If unset, a reply applies to `from` and all of `senders`.
    pub to_pointer: Option<String>,
    pub text_pointer: String,
    /// If unset, only an identical message is recognised as a repeat.
    pub id_pointer: Option<String>,
    /// If unset, the reply that arrives last wins.
    pub time_pointer: Option<String>,
}

/// How a receipt is authenticated. Every receipt must also carry its message's signed reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ReceiptAuth {
    /// Only by the signed reference, for providers that do not sign their receipts.
    Reference,
    /// By a header with a fixed, secret value.
    Token,
    HmacSha256,
    Ed25519,
}
