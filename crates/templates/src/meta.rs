//! `meta.toml`: a template's metadata.

use std::collections::BTreeMap;

use belfry_core::message::locale::is_locale;
use belfry_core::message::mail;
use belfry_core::text::suggestions::closest_match;
use belfry_domain::ChannelKind;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::error::{TemplateError, position_at};
use crate::files::META;
use crate::locales::{LocaleFallbacks, find_cycle};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TemplateMeta {
    pub description: String,
    /// The channels the template has content for; a message on any other channel is rejected.
    pub channels: Vec<ChannelKind>,
    /// The locale of the files outside any locale folder.
    pub locale: String,
    /// Additional email headers; the values are templates.
    pub headers: BTreeMap<String, String>,
    /// Explicit locale fallbacks.
    pub fallback: LocaleFallbacks,
    /// The class the template is sent with. Used only by the lint: each request names its own class.
    pub class: Option<String>,
    /// Files attached to every email.
    pub attachments: Vec<AttachmentSpec>,
    /// Whether `<style>` rules are inlined into the elements they match.
    pub inline_css: bool,
}

/// An `[[attachments]]` entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AttachmentSpec {
    /// The file's name in the attachments folder.
    pub file: String,
    /// Template for the file name that the recipient sees. Defaults to the file's own name.
    pub filename: Option<String>,
    /// Defaults to the media type of the file extension.
    pub content_type: Option<String>,
}

impl TemplateMeta {
    /// # Errors
    /// All errors in the file.
    pub fn parse(template: &str, text: &str) -> Result<Self, Vec<TemplateError>> {
        let mut parser = match toml::from_str::<toml::Table>(text) {
            Ok(table) => MetaParser { template, text, table, problems: Vec::new() },
            Err(error) => {
                let (line, column) = error.span().map_or((0, 0), |span| position_at(text, span.start));
                let (template, file) = (template.to_owned(), META.to_owned());
                let message = crate::toml_error::describe(&error, text);
                return Err(vec![TemplateError { template, file, line, column, message }]);
            }
        };
        parser.reject_unknown_keys();
        let description = parser.read_required("description", "a string");
        let channel_names: Option<Vec<String>> =
            parser.read_required("channels", "a list of channels such as [\"email\"]");
        let channels = channel_names.map(|channel_names| parser.parse_channels(&channel_names));
        let locale: Option<String> = parser.read_required("locale", "a string such as \"en\"");
        if let Some(locale) = locale.as_ref().filter(|locale| !is_locale(locale)) {
            parser.report("locale", format!("`{locale}` is not a locale such as `en` or `pt-BR`"));
        }
        let class: Option<String> = parser.read_optional("class", "a string such as \"marketing\"");
        let headers: BTreeMap<String, String> =
            parser.read_optional("headers", "a table of strings").unwrap_or_default();
        if headers.len() > mail::MAX_HEADERS {
            parser.report("headers", format!("an email can have at most {} custom headers", mail::MAX_HEADERS));
        }
        let mut earlier_headers: Vec<(String, String)> = Vec::new();
        for name in headers.keys() {
            // Validate with a placeholder value, because the real one is not known until the message is rendered.
            if let Some(reason) = mail::header_error(name, "value", &earlier_headers) {
                parser.report(name, format!("header `{name}` {reason}"));
            }
            earlier_headers.push((name.clone(), String::new()));
        }
        let fallback = parser.parse_fallback();
        let attachments: Option<Vec<AttachmentSpec>> = parser.read_optional(
            "attachments",
            "[[attachments]] tables, each with `file` and optionally `filename` and `content_type`",
        );
        let attachments = attachments.unwrap_or_default();
        let inline_css = parser.read_optional("inline_css", "true or false").unwrap_or(true);
        match (description, channels, locale) {
            (Some(description), Some(channels), Some(locale)) if parser.problems.is_empty() => {
                Ok(Self { description, channels, locale, headers, fallback, class, attachments, inline_css })
            }
            _ => Err(parser.problems),
        }
    }
}

const KNOWN_KEYS: [&str; 8] =
    ["description", "channels", "locale", "headers", "fallback", "class", "attachments", "inline_css"];

/// Parses the file and collects every error, so that the author can fix them all at once.
struct MetaParser<'a> {
    template: &'a str,
    text: &'a str,
    table: toml::Table,
    problems: Vec<TemplateError>,
}

impl MetaParser<'_> {
    /// Records an error, with the line that sets `key` if there is one.
    fn report(&mut self, key: &str, message: String) {
        let sets_key = |line: &str| {
            let after_key = line.trim_start().trim_start_matches(['[', '"']).strip_prefix(key);
            after_key.is_some_and(|after_key| after_key.trim_start_matches('"').trim_start().starts_with(['=', ']']))
        };
        let line = self.text.lines().position(sets_key).map_or(0, |index| index + 1);
        let (template, file) = (self.template.to_owned(), META.to_owned());
        self.problems.push(TemplateError { template, file, line, message, column: 0 });
    }

    fn reject_unknown_keys(&mut self) {
        let unknown_keys: Vec<String> =
            self.table.keys().filter(|key| !KNOWN_KEYS.contains(&key.as_str())).cloned().collect();
        for key in unknown_keys {
            let hint = match closest_match(&key, KNOWN_KEYS) {
                Some(suggestion) => format!("did you mean `{suggestion}`?"),
                None => format!("expected one of {}", KNOWN_KEYS.join(", ")),
            };
            self.report(&key, format!("unknown key `{key}`; {hint}"));
        }
    }

    fn read_optional<T: DeserializeOwned>(&mut self, key: &str, expected: &str) -> Option<T> {
        let value = self.table.get(key)?.clone();
        let parsed = value.try_into().ok();
        if parsed.is_none() {
            self.report(key, format!("`{key}` must be {expected}"));
        }
        parsed
    }

    fn read_required<T: DeserializeOwned>(&mut self, key: &str, expected: &str) -> Option<T> {
        if !self.table.contains_key(key) {
            self.report(key, format!("missing key `{key}`: expected {expected}"));
        }
        self.read_optional(key, expected)
    }

    fn parse_fallback(&mut self) -> LocaleFallbacks {
        let expected = "a table such as { gsw = [\"de\"] }";
        let fallback: LocaleFallbacks = self.read_optional("fallback", expected).unwrap_or_default();
        let locales = fallback.iter().flat_map(|(name, targets)| std::iter::once(name).chain(targets));
        for name in locales.filter(|name| !is_locale(name)) {
            self.report("fallback", format!("`{name}` is not a locale such as `en` or `pt-BR`"));
        }
        if let Some(name) = find_cycle(&fallback) {
            self.report("fallback", format!("`{name}` falls back to itself"));
        }
        fallback
    }

    fn parse_channels(&mut self, names: &[String]) -> Vec<ChannelKind> {
        let mut channels = Vec::new();
        for name in names {
            match (name.as_str(), name.parse()) {
                ("push", _) => channels.extend(ChannelKind::PUSH),
                (_, Ok(channel)) => channels.push(channel),
                (_, Err(_)) => {
                    let known_channels: Vec<&str> =
                        ["push"].into_iter().chain(ChannelKind::ALL.iter().map(|kind| kind.name())).collect();
                    let suggestion = closest_match(name, known_channels.iter().copied());
                    let hint =
                        suggestion.map(|suggestion| format!(" (did you mean `{suggestion}`?)")).unwrap_or_default();
                    let message =
                        format!("unknown channel `{name}`{hint}; expected one of {}", known_channels.join(", "));
                    self.report("channels", message);
                }
            }
        }
        if names.is_empty() {
            self.report("channels", "a template needs at least one channel".to_owned());
        }
        channels.sort_unstable();
        channels.dedup();
        channels
    }
}
