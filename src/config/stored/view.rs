//! Describes the entries that can be stored, with their effective values and without secrets.

use std::any::Any;
use std::collections::BTreeMap;

use belfry_admin::settings::{StoredSettings, Values};
use belfry_api::settings_host::views::{DnsRecord, SettingView};
use belfry_api::settings_host::{EntryKey, Section};
use belfry_domain::ChannelKind;
use belfry_email::domain_keys::dns_value;
use belfry_providers::web_push::config::WebPushConfig;
use belfry_providers::web_push::vapid;
use secrecy::ExposeSecret as _;

use super::keys::{self, Allowlist};
use crate::config::provider::ProviderConfig;
use crate::config::show::SettingValue;
use crate::config::{Config, Origin, SenderConfig};

impl Config {
    /// Returns the entries of the defaults, the file and `settings`, which this configuration includes.
    #[must_use]
    pub fn describe_settings(&self, settings: &StoredSettings) -> Vec<SettingView> {
        let mut views: BTreeMap<EntryKey, SettingView> = BTreeMap::new();
        let stored_keys = settings.entries.keys().filter_map(|key| split_key(key)).map(|(key, _)| key);
        let keys_without_default = [EntryKey::parse("http", "public_url"), EntryKey::parse("outbox", "fallback")];
        for key in stored_keys.chain(keys_without_default.into_iter().flatten()) {
            views.insert(key.clone(), self.describe_entry(&key, settings));
        }
        for setting in self.effective_settings() {
            let Some((key, field)) = split_key(&setting.key) else { continue };
            let view = views.entry(key.clone()).or_insert_with(|| self.describe_entry(&key, settings));
            if view.problem.is_some() {
                continue;
            }
            match &setting.value {
                SettingValue::Plain(_, value) => keys::insert(&mut view.values, field, value.clone()),
                SettingValue::Hidden if view.secrets.iter().any(|secret| secret == field) => {}
                SettingValue::Hidden if keys::get(&view.stored, field).is_some() => {}
                SettingValue::Hidden => view.secrets.push(field.to_owned()),
            }
            if let Some(origin) = self.fixed_origin(&setting.key) {
                view.read_only_keys.insert(field.to_owned(), origin.to_string());
            }
        }
        views.into_values().collect()
    }

    fn describe_entry(&self, key: &EntryKey, settings: &StoredSettings) -> SettingView {
        let dotted_key = key.to_string();
        let read_only = self.whole_entry_origin(key);
        let no_values = Values::new();
        let stored = settings.values(&dotted_key).filter(|_| read_only.is_none()).unwrap_or(&no_values);
        let allowlist = Allowlist::of_entry(key.section, stored);
        let secrets = allowlist.secret_keys().filter(|secret| keys::get(stored, secret).is_some());
        let problem = self.stored.describe_problems(&dotted_key);
        let provider = self.providers.get(&key.name).filter(|_| key.section == Section::Providers);
        let channel = provider.and_then(|provider| provider.channel);
        let takes_receipts = channel.is_some_and(|channel| channel == ChannelKind::Email || channel.uses_phone());
        let sender = self.senders.get(&key.name).filter(|_| key.section == Section::Senders);
        // The effective settings leave out every alert address.
        let shows_stored = problem.is_some() || key.section == Section::AlertTargets;
        SettingView {
            values: if shows_stored { allowlist.redact(stored) } else { Values::new() },
            stored: allowlist.redact(stored),
            secrets: secrets.map(str::to_owned).collect(),
            read_only: read_only.as_ref().map(Origin::to_string),
            problem,
            channel: channel.map(|channel| channel.name().to_owned()),
            receipt_url: self.callback_url(&key.name).filter(|_| takes_receipts),
            vapid_public_key: provider.and_then(vapid_public_key),
            dns_records: sender.map(|sender| self.dns_records(sender)).unwrap_or_default(),
            ..SettingView::new(key, settings)
        }
    }

    /// Returns what must be published for a sender's domain.
    pub(crate) fn dns_records(&self, sender: &SenderConfig) -> Vec<DnsRecord> {
        let Some(domain) = sender.ascii_domain() else { return Vec::new() };
        let record =
            |purpose: &str, name, value| DnsRecord { purpose: purpose.into(), kind: "TXT".into(), name, value };
        // An email API signs with its own keys.
        let is_signed_here = self.providers.values().any(|provider| provider.kind == "smtp");
        let dkim = sender
            .domain_key()
            .filter(|_| is_signed_here)
            .and_then(|key| Some(record("dkim", format!("{}._domainkey.{domain}", key.selector), dns_value(&key)?)));
        // A subdomain inherits its parent's DMARC policy, which a record of its own would replace (RFC 7489, 6.6.3).
        let may_be_subdomain = domain.split('.').count() > 2;
        let dmarc = (!may_be_subdomain).then(|| record("dmarc", format!("_dmarc.{domain}"), "v=DMARC1; p=none".into()));
        dkim.into_iter().chain(dmarc).collect()
    }
}

fn vapid_public_key(provider: &ProviderConfig) -> Option<String> {
    let settings: &dyn Any = &*provider.settings;
    let pem = settings.downcast_ref::<WebPushConfig>()?.vapid_key.as_ref()?;
    vapid::public_key_from_pem(pem.expose_secret()).ok()
}

/// Splits a dotted key into its entry and the key within that.
fn split_key(dotted_key: &str) -> Option<(EntryKey, &str)> {
    let (section, rest) = EntryKey::split_section(dotted_key)?;
    let (name, field) = rest.split_once('.').unwrap_or((rest, "value"));
    Some((EntryKey::parse(section, name)?, field))
}
