//! Loading, linting and rendering templates.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests fail by panicking and use the real clock")]

mod attachments;
mod attributes;
mod bounds;
mod brands;
mod built_in;
mod cells;
mod editor_artifacts;
mod escaping;
mod golden;
mod lint;
mod literals;
mod loading;
mod markdown;
mod mjml;
mod numbers;
mod overlay;
mod people;
mod preview;
mod references;
mod regional;
mod rules;
mod slack;
mod urls;
mod versions;
mod whatsapp;

use std::fs;
use std::path::Path;

use belfry_core::message::{Address, EmailMessage, Mailbox, RenderedContent};
use belfry_domain::ChannelKind;
use belfry_domain::engagement::Tracked;
use belfry_templates::inputs::{ContentSource, Destinations, FrozenDevice, InlineMessage, RenderInputs};
use belfry_templates::tracking::{Tracking, add_tracking};
use belfry_templates::{RenderError, RenderRules, TemplateCatalog};
use serde_json::value::RawValue;
use tempfile::TempDir;

pub fn mailbox(name: Option<&str>, email: &str) -> Mailbox {
    Mailbox { name: name.map(str::to_owned), email: Address(email.to_owned()) }
}

/// Returns a recipient with an address on every channel.
pub fn full_recipient() -> Destinations {
    let device = |kind, token: &str| FrozenDevice {
        kind,
        token: Address(token.to_owned()),
        app: None,
        environment: None,
        activity: None,
        push_type: None,
        id: None,
    };
    Destinations {
        recipient: Some("user-7".to_owned()),
        email: Some(mailbox(Some("Ada"), "ada@example.test")),
        phone: Some(Address("+46701740605".to_owned())),
        devices: vec![
            device(ChannelKind::Apns, "token-a"),
            device(ChannelKind::Fcm, "token-f"),
            device(ChannelKind::Expo, "token-e"),
        ],
        webhook: Some(Address("https://hooks.example.test/7".to_owned())),
        chat: Some(Address("#orders".to_owned())),
        ..Destinations::default()
    }
}

pub fn raw_json(json: &str) -> Box<RawValue> {
    RawValue::from_string(json.to_owned()).unwrap()
}

/// Builds inputs that send the current version of `template` to [`full_recipient`], with `json` as the data.
pub fn template_inputs(catalog: &TemplateCatalog, template: &str, locale: Option<&str>, json: &str) -> RenderInputs {
    let template = catalog.freeze(template, locale).unwrap();
    RenderInputs {
        to: full_recipient(),
        source: ContentSource::template(template, raw_json(json)),
        locale: locale.map(str::to_owned),
        time_zone: None,
        links: None,
        people: None,
        code: None,
        push_format: belfry_templates::push::PushFormat::CURRENT,
        tracking: None,
        brand: None,
    }
}

pub fn inline_inputs(inline: InlineMessage) -> RenderInputs {
    RenderInputs {
        to: full_recipient(),
        source: ContentSource::Inline(Box::new(inline)),
        locale: None,
        time_zone: None,
        links: None,
        people: None,
        code: None,
        push_format: belfry_templates::push::PushFormat::CURRENT,
        tracking: None,
        brand: None,
    }
}

/// Returns the slot (the name under which the inputs list an address) of [`full_recipient`]'s address on a channel.
pub const fn default_slot(channel: ChannelKind) -> &'static str {
    match channel {
        ChannelKind::Email => "to",
        ChannelKind::Apns => "device/0",
        ChannelKind::Fcm | ChannelKind::WebPush => "device/1",
        ChannelKind::Expo => "device/2",
        ChannelKind::Sms | ChannelKind::WhatsApp => "phone",
        ChannelKind::Webhook => "webhook",
        ChannelKind::Chat => "chat",
        ChannelKind::Inbox => "recipient",
    }
}

pub fn render(
    catalog: &TemplateCatalog,
    inputs: &RenderInputs,
    channel: ChannelKind,
) -> Result<RenderedContent, RenderError> {
    catalog.render(inputs, channel, default_slot(channel))
}

pub fn render_email(catalog: &TemplateCatalog, inputs: &RenderInputs) -> EmailMessage {
    match render(catalog, inputs, ChannelKind::Email).unwrap() {
        RenderedContent::Email(email) => *email,
        other => panic!("{other:?}"),
    }
}

/// Tracks clicks under `rules`, and writes each tracked link as `{target}`.
pub fn track_clicks(email: &mut EmailMessage, rules: RenderRules) {
    let tracking = Tracking { track: [Tracked::Clicks].into(), base: String::new(), key: String::new(), rules };
    add_tracking(email, &tracking, |target| format!("{{{}}}", target.unwrap()));
}

/// Returns the inputs as version 0.3 stored them.
pub fn with_second_rules(inputs: &RenderInputs) -> RenderInputs {
    let stored = serde_json::to_string(inputs).unwrap();
    RenderInputs::from_stored(&stored.replace(r#""rules":"v7""#, r#""rules":"v2""#)).unwrap()
}

pub fn body_text(message: &RenderedContent) -> &str {
    message.body()
}

/// An English `meta.toml` that lists every channel except webhook.
pub const META: &str =
    "description = \"A test's\"\nchannels = [\"email\", \"sms\", \"push\", \"chat\", \"inbox\"]\nlocale = \"en\"\n";

/// Creates a temporary template folder with these files.
pub fn template_dir(files: &[(&str, &str)]) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    write_files(dir.path(), files);
    dir
}

pub fn write_files(dir: &Path, files: &[(&str, &str)]) {
    for (path, text) in files {
        let path = dir.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
}

/// Loads a folder with these files and returns its errors, as they are printed.
pub fn load_errors(files: &[(&str, &str)]) -> Vec<String> {
    let errors = TemplateCatalog::load(template_dir(files).path()).err().unwrap_or_default();
    errors.iter().map(ToString::to_string).collect()
}

/// Loads a folder with these files and returns its warnings, as they are printed.
pub fn load_warnings(files: &[(&str, &str)]) -> Vec<String> {
    let catalog = TemplateCatalog::load(template_dir(files).path()).unwrap_or_else(|errors| panic!("{errors:?}"));
    catalog.warnings().map(ToString::to_string).collect()
}

/// Loads a single English template named `t` from these files.
pub fn single_template(files: &[(&str, &str)]) -> TemplateCatalog {
    let mut all_files = vec![("t/meta.toml".to_owned(), META)];
    all_files.extend(files.iter().map(|(path, text)| (format!("t/{path}"), *text)));
    let all_files: Vec<(&str, &str)> = all_files.iter().map(|(path, text)| (path.as_str(), *text)).collect();
    TemplateCatalog::load(template_dir(&all_files).path()).unwrap_or_else(|errors| panic!("{errors:?}"))
}
