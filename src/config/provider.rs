//! Parses a `[providers.<name>]` section according to its `kind`.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::message::mail::{MAX_PROVIDER_HEADERS, header_error};
use belfry_domain::ChannelKind;
use belfry_provider_kit::kind::ProviderKind;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::reader::ConfigReader;
use super::{Origin, RegisteredKind, SendRateLimitConfig, closest_match, layers};

/// The `[providers.<name>]` section.
#[derive(Clone, Debug, Serialize)]
pub struct ProviderConfig {
    pub kind: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rate_limit: Option<SendRateLimitConfig>,
    /// The headers for all of an email provider's messages.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, String>,
    /// The channel that the provider sends on; `None` for an outbox.
    #[serde(skip)]
    pub channel: Option<ChannelKind>,
    /// The keys that are specific to the kind.
    #[serde(skip)]
    pub settings: Arc<dyn ProviderKind>,
    /// `settings` as displayed, without secrets.
    #[serde(flatten)]
    displayed: toml::Table,
    /// The dotted keys that are displayed only as `(set)`, with their origins.
    #[serde(skip)]
    pub(super) hidden: Vec<(String, Origin)>,
}

impl ProviderConfig {
    /// Whether this is an outbox, which sends nothing.
    #[must_use]
    pub const fn is_outbox(&self) -> bool {
        self.channel.is_none()
    }

    /// Whether the provider sends messages on `channel`. Always false for an outbox.
    #[must_use]
    pub fn sends_on(&self, channel: ChannelKind) -> bool {
        self.channel == Some(channel)
    }

    /// Whether the provider may be listed for `channel`. An outbox may be listed for any.
    #[must_use]
    pub fn serves(&self, channel: ChannelKind) -> bool {
        self.sends_on(channel) || self.is_outbox()
    }
}

/// Parses the provider at `key`. `kind` is read separately because serde errors from a tagged enum would lose the key
/// path.
pub(super) fn read_provider(
    reader: &mut ConfigReader,
    key: &str,
    registry: &[RegisteredKind],
) -> Option<ProviderConfig> {
    let kind_key = format!("{key}.kind");
    let kind_name = layers::find(&reader.tree, &kind_key).and_then(|value| value.as_str().map(str::to_owned));
    layers::remove(&mut reader.tree, &kind_key);
    let rate_limit_key = format!("{key}.rate_limit");
    let rate_limit =
        layers::find(&reader.tree, &rate_limit_key).is_some().then(|| reader.read_section(&rate_limit_key)).flatten();
    layers::remove(&mut reader.tree, &rate_limit_key);
    let kind_names: Vec<&str> = registry.iter().map(|kind| kind.name).collect();
    let Some(kind_name) = kind_name else {
        reader.report_missing_key(key, "kind", format!(": expected one of {}", kind_names.join(", ")));
        return None;
    };
    let Some(kind) = registry.iter().find(|kind| kind.name == kind_name) else {
        let suggestion = closest_match(&kind_name, kind_names.iter().copied());
        let hint = suggestion.map(|suggestion| format!("; did you mean \"{suggestion}\"?")).unwrap_or_default();
        reader.report(&kind_key, format!("expected one of {}{hint}", kind_names.join(", ")));
        return None;
    };
    let is_email = (kind.channel)() == Some(ChannelKind::Email);
    let headers = if is_email { take_email_headers(reader, &format!("{key}.headers")) } else { BTreeMap::new() };
    Some(ProviderConfig { rate_limit, headers, ..(kind.read_config)(reader, key, kind.name)? })
}

/// Reads and removes the table at `key`, which every kind of email provider has.
fn take_email_headers(reader: &mut ConfigReader, key: &str) -> BTreeMap<String, String> {
    let headers: BTreeMap<String, String> = reader.read_section(key).unwrap_or_default();
    if headers.len() > MAX_PROVIDER_HEADERS {
        reader.report(key, format!("must have at most {MAX_PROVIDER_HEADERS} headers"));
    }
    let list = Vec::from_iter(headers.clone());
    for (index, (name, value)) in list.iter().enumerate() {
        if let Some(problem) = header_error(name, value, &list[..index]) {
            reader.report(&format!("{key}.{name}"), problem);
        }
    }
    layers::remove(&mut reader.tree, key);
    headers
}

/// Parses the keys of the section at `key` that are specific to its kind.
pub(super) fn read_settings<T: ProviderKind + DeserializeOwned + Serialize>(
    reader: &mut ConfigReader,
    key: &str,
    kind: &'static str,
) -> Option<ProviderConfig> {
    let settings: T = reader.read_section(key)?;
    // A struct of strings, numbers and maps with string keys always converts to TOML.
    let displayed = toml::Table::try_from(&settings).unwrap_or_default();
    Some(ProviderConfig {
        kind,
        rate_limit: None,
        headers: BTreeMap::new(),
        channel: T::channel(),
        settings: Arc::new(settings),
        displayed,
        hidden: Vec::new(),
    })
}
