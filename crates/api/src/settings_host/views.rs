//! The responses of the settings endpoints.

use std::collections::BTreeMap;

use belfry_admin::settings::{StoredSettings, Values};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::EntryKey;
use crate::precondition::entity_tag;

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SettingsView {
    /// Whether settings can be changed, which `settings.editable` decides.
    pub editable: bool,
    /// The entries of the defaults, the stored settings, the file and the environment together.
    pub data: Vec<SettingView>,
    /// The keys that can be stored.
    pub forms: Vec<SettingForm>,
    /// What is valid in this node's configuration, but probably unintended.
    pub warnings: Vec<SettingWarning>,
}

impl SettingsView {
    #[must_use]
    pub fn find(&self, key: &EntryKey) -> Option<&SettingView> {
        self.data.iter().find(|entry| entry.section == key.section.name() && entry.name == key.name)
    }
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SettingWarning {
    pub key: String,
    pub message: String,
    /// Whether `belfry doctor` fails because of it.
    pub serious: bool,
    /// Present if only `belfry doctor` reports it so far, because it has affected no message and may be a step of the set-up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    pub latent: bool,
}

/// One table of the configuration, such as `[providers.main]`.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct SettingView {
    #[schema(example = "providers")]
    pub section: String,
    pub name: String,
    /// The values in effect, without secrets.
    #[schema(value_type = Object)]
    pub values: Values,
    /// The stored values, without secrets. Change them and send them in a PUT.
    #[schema(value_type = Object)]
    pub stored: Values,
    /// The dotted keys of the secrets that are set.
    pub secrets: Vec<String>,
    /// For `If-Match`. Absent if nothing is stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub etag: Option<String>,
    /// The file or environment variable that makes the whole entry read-only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub read_only: Option<String>,
    /// The file or environment variable that sets a key, by dotted key.
    pub read_only_keys: BTreeMap<String, String>,
    /// Why this node cannot apply the stored entry. Its messages wait, unless it is an alert target or the CORS origins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub problem: Option<String>,
    /// A provider's channel.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub channel: Option<String>,
    /// Where an email, SMS or WhatsApp service posts its receipts. Needs `http.public_url`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub receipt_url: Option<String>,
    /// A Web Push provider's public key, which a page passes to `pushManager.subscribe` as `applicationServerKey`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub vapid_public_key: Option<String>,
    /// What to publish for a sender's domain.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dns_records: Vec<DnsRecord>,
}

impl SettingView {
    /// Returns a view without values.
    #[must_use]
    pub fn new(key: &EntryKey, settings: &StoredSettings) -> Self {
        let etag = settings.entries.get(&key.to_string()).map(|entry| entity_tag(&entry.revision));
        Self { section: key.section.name().into(), name: key.name.clone(), etag, ..Self::default() }
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DnsRecord {
    /// `dkim`, or `dmarc`, which is a starting point for a domain that has no such record.
    pub purpose: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub name: String,
    pub value: String,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SenderCheck {
    /// Whether every record was found.
    pub ok: bool,
    /// One for each of the sender's `dns_records`.
    pub records: Vec<DnsRecordCheck>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DnsRecordCheck {
    /// `dkim` or `dmarc`.
    pub purpose: String,
    pub name: String,
    pub status: DnsStatus,
    /// What was found and what to do, in full sentences.
    pub detail: String,
    /// The first four TXT records that are published at the name, each cut to 1,024 characters.
    pub published: Vec<String>,
}

/// Whether a record is published. Any single DMARC policy counts as `found`, and `unknown` means that the lookup failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum DnsStatus {
    Found,
    Missing,
    Different,
    #[serde(other)]
    Unknown,
}

/// The keys of a kind of provider, or of another section.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SettingForm {
    pub section: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub kind: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub channel: Option<String>,
    pub title: String,
    pub fields: Vec<SettingField>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct SettingField {
    /// With a dot for a key in a nested table.
    pub key: String,
    #[serde(rename = "type")]
    #[schema(inline)]
    pub field_type: FieldType,
    /// A nested key is required only if its table is given.
    pub required: bool,
    pub description: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub example: Option<serde_json::Value>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum FieldType {
    Text,
    Multiline,
    Secret,
    MultilineSecret,
    Number,
    Boolean,
    /// A list of strings.
    List,
    #[serde(other)]
    Json,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ProviderCheck {
    pub ok: bool,
    /// What was found.
    pub detail: String,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ProviderTestView {
    /// The notification's id.
    pub id: String,
}
