//! The input to a provider adapter: one rendered message for one address.

pub mod attachments;
pub mod locale;
pub mod mail;
pub mod push_token;
pub mod sms;
pub mod webhook_headers;
pub mod whatsapp;

use std::fmt;

use belfry_domain::{ChannelKind, DeliveryId, Key, KeyKind, NotificationId, UnixMs, derive_key, sha256};
use serde::{Deserialize, Serialize};

/// Prefix of the Message-ID of an operator alert. Alerts belong to no notification, so reconciliation skips them.
pub const ALERT_ID_PREFIX: &[u8] = b"alert";

/// An email address, phone number, token or endpoint. Its `Debug` output is redacted: it must never reach a log, label,
/// error or Belfry URL.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Address(pub String);

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Address(…)")
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Mailbox {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    pub email: Address,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Attachment {
    pub filename: String,
    pub content_type: String,
    /// Standard base64, as received.
    pub base64: String,
    /// Content-ID of an inline image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cid: Option<String>,
}

impl fmt::Debug for Attachment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Attachment({}, {} base64 bytes)", self.content_type, self.base64.len())
    }
}

/// Another form of an email's body, beside the text and the HTML: a calendar invitation or AMP, for example.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AlternativeBody {
    /// A `text/…` type with its parameters, such as `text/calendar; method=REQUEST`.
    pub content_type: String,
    pub text: String,
}

impl fmt::Debug for AlternativeBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Alternative({}, {} bytes)", self.content_type, self.text.len())
    }
}

/// Headers of an email received over SMTP that no request can set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OriginalHeaders {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sender: Option<Mailbox>,
    /// With its angle brackets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message_id: Option<String>,
    /// A `References` value that is too long for a custom header.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub references: Option<String>,
}

/// An email. `to` and `cc` are what its headers show; the recipient of this copy is in [`OutgoingMessage`].
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmailMessage {
    /// If absent, the provider's configured `from` is used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<Mailbox>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reply_to: Vec<Mailbox>,
    pub to: Vec<Mailbox>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cc: Vec<Mailbox>,
    pub subject: String,
    /// Always present; generated from the HTML if the caller gave none.
    pub text: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub html: Option<String>,
    /// Validated names and values, in the caller's order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub headers: Vec<(String, String)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attachments: Vec<Attachment>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alternatives: Vec<AlternativeBody>,
    /// Headers that follow `headers`. A name may repeat, and an ASCII value is not encoded again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub raw_headers: Vec<(String, String)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original_headers: Option<OriginalHeaders>,
}

/// A rendered message before signing and encryption. The content hash is computed over its JSON.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum RenderedContent {
    Email(Box<EmailMessage>),
    Sms {
        text: String,
        /// The brand's sender. If absent, the provider's configuration chooses one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<String>,
    },
    /// JSON text: the whole body for APNs, the message without its token for FCM, and the plaintext for web push.
    /// Excludes what [`OutgoingMessage`] adds at call time.
    Push {
        payload: String,
        #[serde(default, skip_serializing_if = "PushSettings::is_default")]
        settings: PushSettings,
    },
    /// The exact bytes to send, as text.
    Webhook {
        body: String,
    },
    Chat {
        text: String,
        /// A JSON array of Block Kit blocks, which Slack shows instead of the text.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        blocks: Option<String>,
    },
    /// The JSON text of a valid [`whatsapp::WhatsAppMessage`].
    #[serde(rename = "whatsapp")]
    WhatsApp {
        payload: String,
    },
    Inbox {
        payload: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        actors: Option<Box<InboxActors>>,
        /// The request's `to.app`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        app: Option<String>,
    },
}

impl RenderedContent {
    /// Returns the message's plain text, or its JSON if it is structured.
    #[must_use]
    pub fn body(&self) -> &str {
        match self {
            Self::Email(email) => &email.text,
            Self::Sms { text, .. } | Self::Chat { text, .. } => text,
            Self::Push { payload, .. } | Self::Inbox { payload, .. } | Self::WhatsApp { payload } => payload,
            Self::Webhook { body } => body,
        }
    }

    /// Whether this is the APNs push that ends a Live Activity.
    #[must_use]
    pub fn ends_live_activity(&self) -> bool {
        let Self::Push { payload, .. } = self else { return false };
        serde_json::from_str::<serde_json::Value>(payload).is_ok_and(|body| body["aps"]["event"] == "end")
    }
}

/// The people who caused an inbox message.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InboxActors {
    /// The actor that the inbox shows beside the message.
    pub latest: Option<crate::person::Person>,
    /// Erasing any of these actors withdraws the message.
    pub keys: Vec<Key>,
}

/// How urgent a push is. APNs: priority 10, 5, 1; web push: Urgency `high`, `normal`, `low`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Urgency {
    #[default]
    High,
    Normal,
    Low,
}

/// The value of the `apns-push-type` header.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PushType {
    #[default]
    Alert,
    Background,
    Voip,
    Complication,
    FileProvider,
    LiveActivity,
    Location,
    PushToTalk,
    Widgets,
    Controls,
}

impl PushType {
    pub const ALL: [Self; 10] = [
        Self::Alert,
        Self::Background,
        Self::Voip,
        Self::Complication,
        Self::FileProvider,
        Self::LiveActivity,
        Self::Location,
        Self::PushToTalk,
        Self::Widgets,
        Self::Controls,
    ];
    /// The types that have tokens of their own. Alerts and background pushes go to the app's ordinary token.
    pub const WITH_OWN_TOKEN: &[Self] = Self::ALL.as_slice().split_at(2).1;

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Alert => "alert",
            Self::Background => "background",
            Self::Voip => "voip",
            Self::Complication => "complication",
            Self::FileProvider => "fileprovider",
            Self::LiveActivity => "liveactivity",
            Self::Location => "location",
            Self::PushToTalk => "pushtotalk",
            Self::Widgets => "widgets",
            Self::Controls => "controls",
        }
    }

    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|push_type| push_type.name() == name)
    }

    #[must_use]
    pub const fn is_call(self) -> bool {
        matches!(self, Self::Voip | Self::PushToTalk)
    }
}

/// Push options that are not part of the body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PushSettings {
    pub urgency: Urgency,
    /// For APNs. A web push is `Background` if a browser would display nothing, and is then not sent.
    pub push_type: PushType,
    /// Whether the payload's badge stands for the recipient's unread count, which is filled in before the first call.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_unread_badge: bool,
}

impl PushSettings {
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl fmt::Debug for RenderedContent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Rendered(…)")
    }
}

/// Everything that one provider call needs; identical on every attempt of a send.
#[derive(Clone, Debug)]
pub struct OutgoingMessage {
    pub channel: ChannelKind,
    pub tenant: String,
    pub environment: String,
    pub class: String,
    /// Whether the class is required. Its links may work only once, so a chat platform must not fetch them for a preview.
    pub is_required: bool,
    pub notification: NotificationId,
    pub delivery: DeliveryId,
    pub send: u32,
    /// The unique id of this send. Provider idempotency keys, apns-id and webhook-id derive from it.
    pub send_key: Key,
    /// The unique id of this email, shared by its To, Cc and Bcc copies. Message-ID and MIME boundaries derive from it.
    pub message_key: Key,
    /// An email's Date and DKIM's `t=`. It is stored, so that a resend has the same values.
    pub date: UnixMs,
    /// Whether an email's copy to an ASCII address leaves out the To and Cc addresses that need SMTPUTF8.
    pub omits_utf8_addresses: bool,
    pub expires_at: UnixMs,
    pub address: Address,
    pub message: RenderedContent,
    /// The collapse key, if the caller gave one.
    pub collapse_key: Option<String>,
    /// Token with which the device can report that it displayed this delivery; included in a push payload.
    pub seen_token: Option<String>,
    /// The [origin](crate::crypto::mail_origin) that an email carries beside its tracking mark.
    pub sealed_origin: Option<String>,
    /// The signing keys of the registered webhook endpoint.
    pub signing_keys: Vec<crate::crypto::webhook_signing::SigningKey>,
}

impl OutgoingMessage {
    /// Returns the id that decides which messages replace each other on the device. The caller's collapse key is
    /// hashed, because providers allow 32 to 64 bytes of a narrow alphabet and a truncated key would collide with
    /// others. Without a collapse key, the send key is used, so only a resend replaces the first copy.
    #[must_use]
    pub fn collapse_id(&self) -> Key {
        match &self.collapse_key {
            Some(key) => {
                derive_key(KeyKind::Collapse, &[&self.tenant, &self.environment, key].map(|part| part.as_bytes()))
            }
            None => self.send_key,
        }
    }

    /// The send key as a lowercase UUID (version 8, RFC 9562): the same on every attempt.
    #[must_use]
    pub fn uuid(&self) -> String {
        let key = self.send_key.as_bytes();
        let mut bytes = [0; 16];
        bytes[..12].copy_from_slice(key);
        // Move the bytes that the version and variant overwrite to the end.
        bytes[12..14].copy_from_slice(&[key[6], key[8]]);
        bytes[6] = 0x80 | (key[6] & 0x0f);
        bytes[8] = 0x80 | (key[8] & 0x3f);
        let hex = belfry_domain::hex(&bytes);
        format!("{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])
    }
}

/// Combines a message's hash with a fingerprint of what the provider's settings add to the message.
#[must_use]
pub fn hash_with_settings(hash: &str, settings_fingerprint: Option<String>) -> String {
    settings_fingerprint.map_or_else(
        || hash.to_owned(),
        |settings_fingerprint| belfry_domain::hex(&sha256(format!("{hash} {settings_fingerprint}"))),
    )
}
