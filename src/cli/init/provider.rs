//! The provider that `init` adds to the configuration, built from its kind's entry in the registry.

use std::fmt::Write as _;

use belfry_cli::exit::{CommandError, Exit};
use belfry_domain::ChannelKind;
use belfry_provider_kit::kind::Starter;

use super::{EXAMPLE_SENDER, InitArgs};
use crate::config::PROVIDER_KINDS;

/// The prefix of the provider's configuration keys.
pub(super) const KEY_PREFIX: &str = "providers.main.";

/// Returns the name, channel and starter settings of each provider kind that `init` offers.
fn offered_kinds() -> impl Iterator<Item = (&'static str, ChannelKind, Starter)> {
    PROVIDER_KINDS.iter().filter_map(|kind| Some((kind.name, (kind.channel)()?, (kind.starter)()?)))
}

pub(super) fn kind_names() -> Vec<&'static str> {
    offered_kinds().map(|(name, ..)| name).collect()
}

/// Parses the value of `--set`.
pub(super) fn parse_setting(text: &str) -> Result<(String, String), String> {
    let is_name = |name: &str| {
        !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_')
    };
    match text.split_once('=') {
        Some(("kind", _)) => Err("the kind is set by --provider".to_owned()),
        Some((key, value)) if key.split('.').all(is_name) => Ok((key.to_owned(), value.to_owned())),
        _ => Err("expected KEY=VALUE, such as region=eu-west-1".to_owned()),
    }
}

struct Setting {
    key: String,
    value: String,
    /// The flag that gave the value; `None` for an example that the user has to replace.
    flag: Option<String>,
}

pub(super) struct ProviderSection {
    kind: &'static str,
    pub channel: ChannelKind,
    settings: Vec<Setting>,
    secret_file_key: Option<&'static str>,
    /// The flag for the secret file: `--password-file` with `--smtp`, otherwise `--secret-file`.
    secret_flag: &'static str,
}

impl ProviderSection {
    /// Returns the provider that the flags describe, or an example SMTP server if they name none.
    pub fn from_args(args: &InitArgs) -> Result<Self, CommandError> {
        let name = args.provider.as_deref().unwrap_or("smtp");
        let (kind, channel, starter) = offered_kinds()
            .find(|(kind, ..)| *kind == name)
            .ok_or_else(|| CommandError::new(Exit::Usage, format!("--provider: unknown kind \"{name}\"")))?;
        let secret_flag = if args.smtp.is_some() { "--password-file" } else { "--secret-file" };
        let secret_file_key = starter.secret_file_key;
        let mut section = Self { kind, channel, settings: Vec::new(), secret_file_key, secret_flag };
        for (key, example) in starter.examples {
            section.set(key, example, None);
        }
        if let Some(url) = &args.smtp {
            section.set("url", url, Some("--smtp"));
        }
        if channel == ChannelKind::Email {
            section.set("from", &args.from, Some("--from"));
        }
        match (secret_file_key, args.secret_file.as_ref().or(args.password_file.as_ref())) {
            (Some(key), Some(path)) => section.set(key, path, Some(secret_flag)),
            (Some(key), None) if !starter.is_secret_optional => section.set(key, &format!("/run/secrets/{kind}"), None),
            (None, Some(_)) => {
                return Err(CommandError::new(Exit::Usage, format!("{secret_flag}: {kind} takes no secret")));
            }
            (_, None) => {}
        }
        for (key, value) in &args.settings {
            section.set(key, value, Some(&format!("--set {key}")));
        }
        Ok(section)
    }

    fn set(&mut self, key: &str, value: &str, flag: Option<&str>) {
        let setting = Setting { key: key.to_owned(), value: value.to_owned(), flag: flag.map(str::to_owned) };
        match self.settings.iter_mut().find(|existing| existing.key == key) {
            Some(existing) => *existing = setting,
            None => self.settings.push(setting),
        }
    }

    pub fn to_toml(&self) -> String {
        let mut text = format!(
            "[channels.{}]\nproviders = [\"main\"]\n\n[providers.main]\nkind = \"{}\"",
            self.channel, self.kind
        );
        for Setting { key, value, .. } in &self.settings {
            // Writing to a string cannot fail.
            write!(text, "\n{key} = {}", toml::Value::from(value.as_str())).ok();
        }
        text
    }

    /// Returns the configuration keys, including [`KEY_PREFIX`], that still have example values.
    pub fn example_keys(&self) -> Vec<String> {
        let examples = self.settings.iter().filter(|setting| setting.flag.is_none());
        examples.map(|setting| format!("{KEY_PREFIX}{}", setting.key)).collect()
    }

    /// Whether `from` is still the default, which only a test server accepts.
    pub fn has_example_sender(&self) -> bool {
        self.settings.iter().any(|setting| setting.key == "from" && setting.value == EXAMPLE_SENDER)
    }

    /// Returns the flag that set, or could set, the provider's `key`.
    pub fn flag_for(&self, key: &str) -> String {
        let setting = self.settings.iter().find(|setting| setting.key == key);
        match setting.and_then(|setting| setting.flag.clone()) {
            Some(flag) => flag,
            None if self.secret_file_key == Some(key) => self.secret_flag.to_owned(),
            None => format!("--set {key}"),
        }
    }
}
