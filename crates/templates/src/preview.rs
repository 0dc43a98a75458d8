//! Previews a template with its sample data, on the terminal and as files.

use std::path::{Path, PathBuf};
use std::{fs, io};

use belfry_core::brand::Brand;
use belfry_core::message::locale::{INVALID_TAG_MESSAGE, is_language_tag};
use belfry_core::message::sms::count_sms_segments;
use belfry_core::message::{Address, Attachment, EmailMessage, Mailbox, RenderedContent};
use belfry_domain::channel::AddressKind;
use belfry_domain::notification::TemplateRef;
use belfry_domain::zone::Zone;
use belfry_domain::{ChannelKind, plural};
use belfry_sandbox::{Purpose, Requester};
use serde_json::value::RawValue;
use thiserror::Error;

use crate::files::{HTML, PUSH, SLACK, SMS, SUBJECT, TEXT, WHATSAPP};
use crate::inputs::{ContentSource, Destinations, FrozenDevice, RecipientLinks, RenderInputs};
use crate::lint::ClassPages;
use crate::people::People;
use crate::{FilesByPath, MAX_PUSH_BYTES, RenderError, RenderErrorKind, TemplateCatalog};

/// The result of a preview.
#[derive(Clone, Debug)]
pub struct Preview {
    pub template: TemplateRef,
    /// Text for a terminal, without colours.
    pub terminal_output: String,
    /// The files written, if an output folder was given.
    pub files: Vec<PathBuf>,
    /// Errors of the channels that failed to render. They also appear in the terminal output.
    pub problems: Vec<RenderError>,
}

/// The locale, time zone and data to render a preview with.
#[derive(Clone, Debug, Default)]
pub struct PreviewOptions {
    /// Defaults to the template's own locale or, in a diff, to every locale.
    pub locale: Option<String>,
    /// If absent, the zone is unknown and times are shown in UTC.
    pub time_zone: Option<String>,
    /// A JSON object. Defaults to the template's sample.
    pub data: Option<Box<RawValue>>,
    /// Defaults to sample people.
    pub people: Option<People>,
    /// Set for a class whose emails have no unsubscribe link.
    pub omits_unsubscribe: bool,
}

impl PreviewOptions {
    /// # Errors
    /// If a request with the same values would be rejected.
    pub(super) fn validate(&self) -> Result<(), PreviewError> {
        let reject = |message: &str| Err(PreviewError::InvalidOptions(message.to_owned()));
        if self.locale.as_deref().is_some_and(|tag| !is_language_tag(tag)) {
            return reject(&format!("the locale {INVALID_TAG_MESSAGE}"));
        }
        if self.time_zone.as_deref().is_some_and(|zone| zone.parse::<Zone>().is_err()) {
            return reject("the time zone must be an IANA time zone such as Europe/Stockholm");
        }
        if self.data.as_ref().is_some_and(|data| !data.get().trim_start().starts_with('{')) {
            return reject("the data must be a JSON object");
        }
        Ok(())
    }

    /// Builds render inputs from the template and this data, for a recipient with an address on every channel.
    pub(super) fn build_inputs(&self, catalog: &TemplateCatalog, template: &TemplateRef) -> Option<RenderInputs> {
        let sample = || RawValue::from_string(catalog.sample(&template.name, Some(&template.locale))?.to_owned()).ok();
        let data = self.data.clone().or_else(sample)?;
        let mut inputs = sample_inputs(catalog, template, data);
        inputs.links.iter_mut().for_each(|links| links.unsubscribe &= !self.omits_unsubscribe);
        Some(RenderInputs {
            people: Some(Box::new(self.people.clone().unwrap_or_else(|| People::for_preview(None, Vec::new())))),
            locale: self.locale.clone(),
            time_zone: self.time_zone.clone(),
            ..inputs
        })
    }
}

#[derive(Debug, Error)]
pub enum PreviewError {
    #[error("unknown template `{0}`")]
    UnknownTemplate(String),
    #[error("the template has no sample.json")]
    NoSample,
    #[error("{0}")]
    InvalidOptions(String),
    #[error("cannot write {path}: {source}")]
    WriteFailed { path: PathBuf, source: io::Error },
}

/// Renders `name` on each of its channels. With `output_dir`, each part is written to that folder, which is created if
/// needed (`subject.txt`, `text.txt`, `html.html`, `sms.txt`, `push.json`). Any of these files without a matching part
/// is deleted.
///
/// # Errors
/// If there is nothing to render, or the files cannot be written. A render failure is not an error but part of the
/// preview.
pub fn preview(
    catalog: &TemplateCatalog,
    name: &str,
    options: &PreviewOptions,
    output_dir: Option<&Path>,
) -> Result<Preview, PreviewError> {
    preview_on(catalog, name, ChannelKind::ALL, options, output_dir)
}

/// Like [`preview`], for those of the template's channels that are in `channels`.
///
/// # Errors
/// As for [`preview`].
pub fn preview_on(
    catalog: &TemplateCatalog,
    name: &str,
    channels: &[ChannelKind],
    options: &PreviewOptions,
    output_dir: Option<&Path>,
) -> Result<Preview, PreviewError> {
    options.validate()?;
    let template =
        catalog.freeze(name, options.locale.as_deref()).map_err(|_| PreviewError::UnknownTemplate(name.to_owned()))?;
    let inputs = options.build_inputs(catalog, &template).ok_or(PreviewError::NoSample)?;
    let meta = catalog.meta(name).ok_or(PreviewError::NoSample)?;
    let mut preview_result =
        Preview { template, terminal_output: String::new(), files: Vec::new(), problems: Vec::new() };
    let TemplateRef { version, locale, .. } = &preview_result.template;
    preview_result.terminal_output = format!("{name}, {locale}, version {version}\n{}\n", meta.description);
    let mut is_push_shown = false;
    for channel in meta.channels.iter().filter(|channel| channels.contains(channel)) {
        // One payload serves all push channels.
        if channel.is_push() && std::mem::replace(&mut is_push_shown, true) {
            continue;
        }
        let (heading, parts) = match catalog.render(&inputs, *channel, sample_slot(*channel)) {
            Ok(message) => format_message(*channel, message),
            Err(problem) => {
                let failure = (format!("{channel}: FAILED"), vec![(None, format!("{problem}\n"))]);
                preview_result.problems.push(problem);
                failure
            }
        };
        preview_result.add_section(&heading, parts, output_dir)?;
    }
    if let Some(output_dir) = output_dir {
        preview_result.remove_stale_files(output_dir)?;
    }
    Ok(preview_result)
}

/// Renders the template's sample in one locale on each of its channels. Returns `None` if there is no sample.
#[must_use]
pub fn render_samples(
    catalog: &TemplateCatalog,
    name: &str,
    locale: &str,
) -> Option<Vec<(ChannelKind, Result<RenderedContent, RenderError>)>> {
    let options = PreviewOptions { locale: Some(locale.into()), ..PreviewOptions::default() };
    let inputs = options.build_inputs(catalog, &catalog.freeze(name, Some(locale)).ok()?)?;
    Some(
        catalog
            .meta(name)?
            .channels
            .iter()
            .map(|channel| (*channel, catalog.render(&inputs, *channel, sample_slot(*channel))))
            .collect(),
    )
}

/// One channel's message, or why it cannot be rendered.
pub type ChannelPreview = (ChannelKind, Result<RenderedContent, RenderError>);

/// Renders a template for a sample recipient, on `channel`, or on all of its channels if that is `None`.
///
/// # Errors
/// If there is nothing to render. A render failure is part of the result.
pub async fn render_channels(
    tenant: &str,
    catalog: &TemplateCatalog,
    name: &str,
    options: &PreviewOptions,
    channel: Option<ChannelKind>,
    brand: Option<Box<Brand>>,
) -> Result<(TemplateRef, Vec<ChannelPreview>), PreviewError> {
    options.validate()?;
    let template =
        catalog.freeze(name, options.locale.as_deref()).map_err(|_| PreviewError::UnknownTemplate(name.to_owned()))?;
    let inputs = RenderInputs { brand, ..options.build_inputs(catalog, &template).ok_or(PreviewError::NoSample)? };
    let template_channels = || catalog.meta(name).map(|meta| meta.channels.clone()).unwrap_or_default();
    let channels = channel.map_or_else(template_channels, |channel| vec![channel]);
    let requester = Requester::new(tenant, Purpose::Authoring);
    let mut messages = Vec::new();
    for channel in channels {
        messages.push((channel, catalog.render_for(requester, &inputs, channel, sample_slot(channel)).await));
    }
    Ok((template, messages))
}

/// The class in which a template that names none is previewed and tested.
pub const DEFAULT_CLASS: &str = "transactional";

/// Whether the template's email is previewed without an unsubscribe link. One that names no class and cannot do without
/// the link is meant for a class that has it. `sources` are a stored template's, whose catalog lacks its Markdown.
#[must_use]
pub fn omits_unsubscribe(catalog: &TemplateCatalog, name: &str, sources: &FilesByPath, classes: &ClassPages) -> bool {
    let Some(template) = catalog.by_name.get(name) else { return false };
    let class = template.meta.class.as_deref();
    let prints_link = |text: &&String| text.contains("belfry.unsubscribe_url");
    let tests_link = |text: &String| {
        text.split("{%").skip(1).any(|tag| tag.split("%}").next().is_some_and(|tag| tag.contains("unsubscribe_url")))
    };
    let files = template.files.files.values().chain(sources.values());
    let needs_link = || !files.filter(prints_link).all(tests_link);
    classes.get(class.unwrap_or(DEFAULT_CLASS)).is_none_or(|page| !page.offers_unsubscribe)
        && (class.is_some() || !needs_link())
}

/// The files that a preview may write.
const OUTPUT_FILES: [&str; 7] = [SUBJECT, TEXT, HTML, SMS, PUSH, SLACK, WHATSAPP];

impl Preview {
    /// Deletes an earlier preview's files that this preview did not overwrite, since they would be mistaken for current
    /// output.
    fn remove_stale_files(&self, output_dir: &Path) -> Result<(), PreviewError> {
        let stale_paths =
            OUTPUT_FILES.map(|file| output_dir.join(file)).into_iter().filter(|path| !self.files.contains(path));
        for path in stale_paths {
            match fs::remove_file(&path) {
                Err(source) if !matches!(source.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
                    return Err(PreviewError::WriteFailed { path, source });
                }
                Ok(()) | Err(_) => {}
            }
        }
        Ok(())
    }

    fn add_section(
        &mut self,
        heading: &str,
        parts: PreviewParts,
        output_dir: Option<&Path>,
    ) -> Result<(), PreviewError> {
        self.terminal_output += &format!("\n== {heading}\n\n");
        for (file, text) in parts {
            if file == Some(HTML) {
                self.terminal_output += &format!("\nHTML: {} KiB\n", text.len().div_ceil(1024));
            } else {
                self.terminal_output.push_str(&text);
            }
            if let (Some(output_dir), Some(file)) = (output_dir, file) {
                let path = output_dir.join(file);
                fs::create_dir_all(output_dir)
                    .and_then(|()| fs::write(&path, text))
                    .map_err(|source| PreviewError::WriteFailed { path: path.clone(), source })?;
                self.files.push(path);
            }
        }
        Ok(())
    }
}

/// Each part's output file, if it has one, and its text, which ends in a newline.
type PreviewParts = Vec<(Option<&'static str>, String)>;

/// Returns a message's section heading and its parts.
fn format_message(channel: ChannelKind, message: RenderedContent) -> (String, PreviewParts) {
    match message {
        RenderedContent::Email(email) => ("Email".to_owned(), email_parts(*email)),
        RenderedContent::Sms { text, .. } => {
            let segment_count = count_sms_segments(&text);
            let char_count = text.chars().count();
            (
                format!(
                    "SMS, {}, {}",
                    plural(char_count, "character", "characters"),
                    plural(segment_count, "part", "parts")
                ),
                vec![(Some(SMS), text + "\n")],
            )
        }
        RenderedContent::Push { payload, .. } => {
            (format!("Push, {} of {MAX_PUSH_BYTES} bytes", payload.len()), vec![(Some(PUSH), payload + "\n")])
        }
        RenderedContent::Chat { text, blocks } => {
            let blocks = blocks.map(|blocks| {
                [(None, "\nSlack blocks: ".to_owned()), (Some(SLACK), format!("{{\"blocks\":{blocks}}}\n"))]
            });
            ("Chat".to_owned(), [(None, text + "\n")].into_iter().chain(blocks.into_iter().flatten()).collect())
        }
        RenderedContent::WhatsApp { payload } => {
            (channel.spec().label.to_owned(), vec![(Some(WHATSAPP), payload + "\n")])
        }
        other => (channel.spec().label.to_owned(), vec![(None, format!("{}\n", other.body()))]),
    }
}

fn email_parts(email: EmailMessage) -> PreviewParts {
    let mut parts = vec![(None, "Subject: ".to_owned()), (Some(SUBJECT), email.subject + "\n")];
    parts.extend(email.headers.into_iter().map(|(name, value)| (None, format!("{name}: {value}\n"))));
    parts.push((None, "\n".to_owned()));
    parts.push((Some(TEXT), email.text));
    parts.extend(email.html.map(|html| (Some(HTML), html)));
    parts.extend(email.attachments.iter().map(|attachment| {
        let label = if attachment.cid.is_some() { "Inline image" } else { "Attachment" };
        (None, format!("{label}: {} ({}, {})\n", attachment.filename, attachment.content_type, format_size(attachment)))
    }));
    parts
}

/// Formats an attachment's size for display.
pub(super) fn format_size(attachment: &Attachment) -> String {
    format!("{} KiB", decoded_len(attachment).div_ceil(1024))
}

/// Returns an attachment's size in bytes, computed without decoding its base64.
pub(super) fn decoded_len(attachment: &Attachment) -> usize {
    attachment.base64.len() / 4 * 3 - attachment.base64.bytes().rev().take_while(|byte| *byte == b'=').count()
}

/// Builds inputs for a sample recipient with an address on every channel.
fn sample_inputs(catalog: &TemplateCatalog, template: &TemplateRef, data: Box<RawValue>) -> RenderInputs {
    let device = |kind| FrozenDevice {
        kind,
        token: Address("sample".to_owned()),
        app: None,
        environment: None,
        activity: None,
        push_type: None,
        id: None,
    };
    let address = |text: &str| Some(Address(text.to_owned()));
    RenderInputs {
        people: None,
        code: None,
        push_format: crate::push::PushFormat::CURRENT,
        tracking: None,
        brand: None,
        to: Destinations {
            recipient: Some("sample".to_owned()),
            email: Some(Mailbox { name: None, email: Address("sample@example.com".to_owned()) }),
            phone: address("+12025550100"),
            devices: ChannelKind::PUSH.map(device).into(),
            webhook: address("https://example.com/"),
            chat: address("sample"),
            ..Destinations::default()
        },
        source: ContentSource::template(template.clone(), data),
        locale: Some(template.locale.clone()),
        time_zone: None,
        links: Some(RecipientLinks {
            base: "https://notify.example.com".to_owned(),
            unsubscribe: catalog.uses_recipient_links(&template.version),
            footer: false,
            tokens: [("to".to_owned(), "sample".to_owned())].into(),
        }),
    }
}

/// Returns the slot (the name under which the inputs list an address) of the sample recipient's address on a channel.
pub(super) const fn sample_slot(channel: ChannelKind) -> &'static str {
    match channel.spec().address {
        AddressKind::Email => "to",
        AddressKind::Device => match channel {
            ChannelKind::Fcm => "device/1",
            ChannelKind::WebPush => "device/2",
            ChannelKind::Expo => "device/3",
            _ => "device/0",
        },
        AddressKind::Phone => "phone",
        AddressKind::Webhook => "webhook",
        AddressKind::Chat => "chat",
        AddressKind::Recipient => "recipient",
    }
}

/// Returns the lint rule for a sample that fails to render.
pub(super) const fn lint_rule_for(kind: RenderErrorKind) -> &'static str {
    match kind {
        RenderErrorKind::TooLarge | RenderErrorKind::LimitExceeded | RenderErrorKind::TimedOut => "too_large",
        RenderErrorKind::NoContentForChannel => "missing_part",
        RenderErrorKind::UnknownTemplate
        | RenderErrorKind::UnknownVersion
        | RenderErrorKind::NoSuchAddress
        | RenderErrorKind::MissingVariable
        | RenderErrorKind::Failed => "sample_fails",
    }
}
