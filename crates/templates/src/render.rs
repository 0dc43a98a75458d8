//! Renders one message from its stored inputs. Rendering is pure: the same inputs give the same bytes on any node and
//! after any crash, which makes it safe to repeat.

use std::collections::BTreeMap;
use std::sync::Arc;

use belfry_core::message::{Attachment, EmailMessage, RenderedContent, mail as mail_rules};
use belfry_domain::ChannelKind;
use minijinja::Value;
use minijinja::value::merge_maps;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::cells::{CellContext, Cells};
use crate::error::{RenderError, RenderErrorKind};
use crate::files::{META, PUSH, SHARED, SLACK, SMS, SUBJECT, TEXT, WHATSAPP, is_json};
use crate::inputs::{ContentSource, Destinations, InlineMessage, RenderInputs};
use crate::json::{Json, JsonEscaped, JsonKind, MAX_DEPTH, RawJson, validate};
use crate::large_data::{LargeData, MIN_LARGE_DATA_BYTES, needs_exact_numbers};
use crate::locales::{is_right_to_left, regional_variant};
use crate::message_builders::{
    EmailBody, MAX_BODY_BYTES, MAX_SUBJECT_BYTES, build_email, build_inbox_payload, build_push, build_sms,
    build_whatsapp, missing_part_error, render_inline,
};
use crate::people::attributes::AttributeTexts;
use crate::people::stand_ins::{MissingActor, render_with_fallbacks};
use crate::regional::{self, RegionalSettings};
use crate::rules::{RenderRules, write_json_nulls};
use crate::stored_attachments::InputAttachment;
use crate::template::{Template, filename_template_name, header_template_name};
use crate::text_filters::TextLength;
use crate::value::{NumberMode, from_json};
use crate::{attachments, brand, exponents, footer, language, people, slack, text, whatsapp};

/// Template variable reserved for values that Belfry supplies, such as `belfry.locale`.
const BUILTIN_VARIABLE: &str = "belfry";

/// Path of the file being rendered, shared with the caller that waits for the result.
pub type CurrentFile = Mutex<String>;

/// Whether to verify that the template's logic gives the same result if text-preserving `ExactNumber`s are replaced by
/// floats. The check takes two more renders, so it is omitted for a template that cannot fail it.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum NumberCheck {
    Run,
    /// The same inputs have passed the check before.
    Skip,
}

/// Renders the content for the address that `slot` names, which [`complete`] turns into the message. If the inputs name
/// a template, `template` is the version that they are pinned to.
///
/// # Errors
/// If the content has nothing for the channel, or cannot be rendered with this data.
pub fn render_content(
    inputs: &RenderInputs,
    channel: ChannelKind,
    slot: &str,
    template: Option<&Template>,
    current_file: &CurrentFile,
    number_check: NumberCheck,
) -> Result<RenderedContent, RenderError> {
    if inputs.to.address(channel, slot).is_none() {
        return Err(RenderError::new(RenderErrorKind::NoSuchAddress, format!("no such address on {channel}")));
    }
    match (&inputs.source, template) {
        (ContentSource::Inline(inline), _) => render_inline(inputs, inline, channel),
        (ContentSource::Template { template: template_ref, data, envelope: _, cells, rules }, Some(template)) => {
            if channel != ChannelKind::Webhook && !template.meta.channels.contains(&channel) {
                return Err(missing_part_error(&format!("the template has no content for {channel}"))
                    .in_file(&template_ref.name));
            }
            let values = if *rules >= RenderRules::V6 { exponents::expand(data.get()) } else { data.get().into() };
            render_with_fallbacks(|missing_actor| {
                let locale = &template_ref.locale;
                let mut texts = AttributeTexts::default();
                let builtins = builtin_values(inputs, template, locale, slot, missing_actor, &mut texts);
                let attributes = template.rewrites(*rules).attributes.then(|| Arc::new(texts));
                let settings = RenderSettings { inputs, locale, rules: *rules, attributes, current_file };
                let renderer =
                    TemplateRenderer::new(template, settings, builtins, &values, cells.as_deref(), number_check)?;
                renderer.render_message(inputs, channel, data)
            })
        }
        (ContentSource::Template { .. }, None) => {
            Err(RenderError::new(RenderErrorKind::UnknownVersion, "the pinned template version is not loaded"))
        }
    }
}

/// Adds the request's envelope, the brand's senders and the unsubscribe link to rendered content.
///
/// # Errors
/// If the envelope does not fit the content.
pub fn complete(
    mut content: RenderedContent,
    inputs: &RenderInputs,
    slot: &str,
) -> Result<RenderedContent, RenderError> {
    if let ContentSource::Template { envelope, .. } = &inputs.source {
        content = apply_envelope(content, envelope.as_deref())?;
    }
    if let RenderedContent::Inbox { actors, app, .. } = &mut content {
        *actors = inputs.people.as_ref().and_then(|people| people.for_inbox());
        app.clone_from(&inputs.to.app);
    }
    Ok(with_unsubscribe_link(brand::with_senders(content, inputs.brand.as_deref()), inputs, slot))
}

/// Returns the values that a template can read under [`BUILTIN_VARIABLE`].
fn builtin_values(
    inputs: &RenderInputs,
    template: &Template,
    locale: &str,
    slot: &str,
    missing_actor: &MissingActor,
    texts: &mut AttributeTexts,
) -> Value {
    let value_or_null = |text: Option<String>| text.map_or_else(|| Value::from(()), Value::from);
    let links = inputs.links.as_ref();
    // A locale may translate only some files, so the body's own language decides.
    let (text, html) = template.find_body(locale);
    let body_language = html.or(text).map_or(locale, |path| template.language_of(&path));
    let people =
        people::values::variables(inputs, template.compiled().people_used, body_language, missing_actor, texts);
    let members = [
        ("locale", Value::from(locale)),
        ("direction", Value::from(if is_right_to_left(body_language) { "rtl" } else { "ltr" })),
        ("brand", brand::template_value(inputs.brand.as_deref())),
        ("time_zone", value_or_null(inputs.time_zone.clone())),
        ("unsubscribe_url", value_or_null(links.and_then(|links| links.unsubscribe_url(slot)))),
        ("preferences_url", value_or_null(links.and_then(|links| links.preferences_url(slot)))),
    ];
    let compiled = template.compiled();
    let steps = compiled.people_used.steps.then(|| ("steps", people::steps::value(inputs, template)));
    Value::from_pairs(members.into_iter().chain(people).chain(steps))
}

/// Applies the request's sender, reply-to, headers and attachments to a templated email. A request header replaces a
/// template header of the same name.
fn apply_envelope(
    mut message: RenderedContent,
    envelope: Option<&InlineMessage>,
) -> Result<RenderedContent, RenderError> {
    let (RenderedContent::Email(email), Some(overrides)) = (&mut message, envelope) else { return Ok(message) };
    if overrides.from.is_some() {
        email.from.clone_from(&overrides.from);
    }
    if !overrides.reply_to.is_empty() {
        email.reply_to.clone_from(&overrides.reply_to);
    }
    email.headers.retain(|(name, _)| {
        !overrides
            .headers
            .iter()
            .chain(&overrides.raw_headers)
            .any(|(override_name, _)| override_name.eq_ignore_ascii_case(name))
    });
    email.headers.extend(overrides.headers.iter().cloned());
    email.raw_headers.clone_from(&overrides.raw_headers);
    email.alternatives.clone_from(&overrides.alternatives);
    for attachment in overrides.attachments.iter().map(InputAttachment::to_attachment) {
        let attachment = attachment?;
        if let Some((field, reason)) = mail_rules::attachment_errors(&attachment, &email.attachments).into_iter().next()
        {
            let detail =
                format!("the `{field}` of a request attachment {reason} when combined with the template's attachments");
            return Err(RenderError::new(RenderErrorKind::Failed, detail));
        }
        email.attachments.push(attachment);
    }
    match mail_rules::limit_error(&email.headers, &email.attachments) {
        Some(detail) => Err(RenderError::new(RenderErrorKind::TooLarge, detail)),
        None => Ok(message),
    }
}

/// Adds the unsubscribe headers (RFC 2369, RFC 8058) and any footer to an email that has no such headers of its own.
/// One-click unsubscribe is only offered for an HTTPS link, as RFC 8058 section 3.1 requires.
fn with_unsubscribe_link(mut message: RenderedContent, inputs: &RenderInputs, slot: &str) -> RenderedContent {
    let url = inputs.links.as_ref().and_then(|links| links.unsubscribe_url(slot));
    if let (RenderedContent::Email(email), Some(url)) = (&mut message, url)
        && !email
            .headers
            .iter()
            .chain(&email.raw_headers)
            .any(|(name, _)| name.to_ascii_lowercase().starts_with("list-unsubscribe"))
    {
        if inputs.links.as_ref().is_some_and(|links| links.footer) {
            footer::append_unsubscribe_link(email, &url, inputs.locale.as_deref().unwrap_or_default());
        }
        let supports_one_click = url.starts_with("https://");
        email.headers.push(("List-Unsubscribe".into(), format!("<{url}>")));
        if supports_one_click {
            email.headers.push(("List-Unsubscribe-Post".into(), "List-Unsubscribe=One-Click".into()));
        }
    }
    message
}

/// Checks that `data` is a JSON object that does not define the reserved [`BUILTIN_VARIABLE`].
/// Only a preview's data can, to supply `steps`.
fn parse_data<'d>(data: &'d str, inputs: &RenderInputs) -> Result<RawJson<'d>, RenderError> {
    let render_error = |reason: String| RenderError::new(RenderErrorKind::Failed, reason);
    let data = validate(data, MAX_DEPTH).map_err(|error| render_error(format!("the data is {error}")))?;
    if data.kind() != JsonKind::Object {
        return Err(render_error("the data must be a JSON object".to_owned()));
    }
    let is_preview = || inputs.people.as_ref().is_some_and(|people| people.steps.as_deref() == Some(""));
    if data.member(BUILTIN_VARIABLE).is_some_and(|value| !is_preview() || value.member("steps").is_none()) {
        let mut reserved_name_error = render_error(format!(
            "`{BUILTIN_VARIABLE}` is reserved for built-in variables and cannot be used in the data"
        ));
        reserved_name_error.pointer = Some(format!("/{BUILTIN_VARIABLE}"));
        return Err(reserved_name_error);
    }
    Ok(data)
}

struct RenderSettings<'a> {
    inputs: &'a RenderInputs,
    /// The template's locale that was chosen for the recipient.
    locale: &'a str,
    rules: RenderRules,
    /// Present if the rules give attributes their meanings, and the template reads any.
    attributes: Option<Arc<AttributeTexts>>,
    current_file: &'a CurrentFile,
}

/// A template and the data to render it with.
struct TemplateRenderer<'a> {
    template: &'a Template,
    settings: RenderSettings<'a>,
    /// The template variables: the caller's data and the built-in values.
    values: Value,
    /// Variants of `values` for [`NumberCheck`]: (exact numbers printed as floats, real floats).
    /// `None` if the data has no numbers that need exact representation, or the check is skipped.
    float_contexts: Option<(Value, Value)>,
    /// Present if the data comes from a row of a table.
    cells: Option<CellContext>,
}

impl<'a> TemplateRenderer<'a> {
    fn new(
        template: &'a Template,
        settings: RenderSettings<'a>,
        builtins: Value,
        data: &str,
        cells: Option<&Cells>,
        number_check: NumberCheck,
    ) -> Result<Self, RenderError> {
        let data = parse_data(data, settings.inputs)?;
        // Large data is converted lazily, as the template reads it. For data from a table row (`cells`), only the
        // top-level names and strings are needed up front. A digest of rows needs its nested items too, so it is
        // converted eagerly; its size is limited.
        let is_large = data.as_str().len() > MIN_LARGE_DATA_BYTES && cells.is_none_or(|cells| cells.items.is_empty());
        let large_data = is_large.then(|| LargeData::new(data, |_| true));
        let to_json = |value: RawJson<'_>| match value.kind() {
            JsonKind::List | JsonKind::Object if large_data.is_some() => Json::Null,
            _ => Json::from(value),
        };
        let members = data.members().filter(|_| large_data.is_none() || cells.is_some());
        let members: Vec<_> = members.map(|(name, value)| (name.into_owned(), to_json(value))).collect();
        let cells = cells.map(|cells| CellContext::new(template, settings.rules, cells, &members)).transpose()?;
        let build_context = |number_mode: NumberMode| {
            let mut has_exact_numbers = false;
            let mut values: BTreeMap<&str, Value> = BTreeMap::new();
            for (name, value) in members.iter().filter(|_| large_data.is_none()) {
                let (value, value_has_exact) = from_json(value, number_mode);
                has_exact_numbers |= value_has_exact;
                values.insert(name, value);
            }
            if let Some(cells) = &cells {
                cells.bind(&mut values);
            }
            values.insert(BUILTIN_VARIABLE, builtins.clone());
            let Some(large_data) = &large_data else { return (Value::from(values), has_exact_numbers) };
            let lazy_view = large_data.to_value(move |child| from_json(&child, number_mode).0);
            (merge_maps([lazy_view, Value::from(values)]), needs_exact_numbers(data))
        };
        let (values, has_exact_numbers) = build_context(NumberMode::Exact);
        let needs_check = has_exact_numbers
            && number_check == NumberCheck::Run
            && (settings.rules == RenderRules::V1 || template.may_depend_on_number_type());
        let float_contexts =
            needs_check.then(|| (build_context(NumberMode::ExactPrintedAsFloat).0, build_context(NumberMode::Float).0));
        Ok(Self { template, settings, values, float_contexts, cells })
    }

    fn render_message(
        &self,
        inputs: &RenderInputs,
        channel: ChannelKind,
        data: &RawValue,
    ) -> Result<RenderedContent, RenderError> {
        Ok(match channel {
            ChannelKind::Email => RenderedContent::Email(Box::new(self.render_email(&inputs.to)?)),
            ChannelKind::WhatsApp => {
                let file = self.require_file(WHATSAPP)?;
                let mut message = self.render_file(&file, MAX_BODY_BYTES)?;
                if self.settings.rules >= RenderRules::V3 {
                    message = whatsapp::fold_parameters(message);
                }
                build_whatsapp(&message).map_err(|error| self.attribute_error_to_file(error, &file))?
            }
            ChannelKind::Sms => {
                let file = self.require_file(SMS)?;
                build_sms(&self.render_file(&file, MAX_BODY_BYTES)?)
                    .map_err(|error| self.attribute_error_to_file(error, &file))?
            }
            ChannelKind::Apns | ChannelKind::Fcm | ChannelKind::WebPush | ChannelKind::Expo => {
                let file = self.require_file(PUSH)?;
                build_push(&self.render_file(&file, MAX_BODY_BYTES)?, channel, inputs.push_format)
                    .map_err(|error| self.attribute_error_to_file(error, &file))?
            }
            ChannelKind::Inbox => {
                RenderedContent::Inbox { payload: self.render_inbox_payload()?, actors: None, app: None }
            }
            ChannelKind::Webhook => {
                let name = JsonEscaped(&self.template.files.name);
                let recipient = inputs.to.recipient.as_deref().filter(|_| self.settings.rules >= RenderRules::V5);
                let recipient =
                    recipient.map(|id| format!(r#","recipient":"{}""#, JsonEscaped(id))).unwrap_or_default();
                RenderedContent::Webhook {
                    body: format!(r#"{{"template":"{name}","data":{}{recipient}}}"#, data.get()),
                }
            }
            ChannelKind::Chat => RenderedContent::Chat {
                text: self.render_file(&self.require_file(TEXT)?, MAX_BODY_BYTES)?.trim().to_owned(),
                blocks: self.render_slack_blocks()?,
            },
        })
    }

    fn render_email(&self, to: &Destinations) -> Result<EmailMessage, RenderError> {
        let subject = self.render_file(&self.require_file(SUBJECT)?, MAX_SUBJECT_BYTES)?;
        let (text_path, html_path) = self.template.find_body(self.settings.locale);
        let render_part = |path: Option<String>| {
            path.map(|path| self.render_file(&path, MAX_BODY_BYTES).map(text::with_trailing_newline)).transpose()
        };
        let images = html_path.as_ref().and_then(|path| self.template.inline_images.get(path));
        let body =
            EmailBody { text: render_part(text_path)?, html: render_part(html_path)?, rules: self.settings.rules };
        let mut headers = Vec::new();
        for name in self.template.meta.headers.keys() {
            let value = self.render_file(&header_template_name(name), mail_rules::MAX_HEADER_VALUE_LEN)?;
            // Omit a header whose value renders as empty.
            if !value.trim().is_empty() {
                headers.push((name.clone(), value.trim().to_owned()));
            }
        }
        let mut email =
            build_email(to, &subject, body, headers).map_err(|error| self.attribute_error_to_file(error, ""))?;
        email.attachments = images
            .into_iter()
            .flatten()
            .map(|name| attachments::build_inline_image(name, &self.template.files))
            .collect();
        self.add_attachments(&mut email.attachments)?;
        Ok(email)
    }

    /// Adds the attachments that the template declares.
    fn add_attachments(&self, attachments: &mut Vec<Attachment>) -> Result<(), RenderError> {
        for (index, spec) in self.template.meta.attachments.iter().enumerate() {
            let rendered_name = spec
                .filename
                .is_some()
                .then(|| self.render_file(&filename_template_name(index), MAX_SUBJECT_BYTES))
                .transpose()?;
            // Ordinary data, such as the invoice number 2027/0042, must not stop the email.
            let is_forbidden = |character| "/\\".contains(character) || mail_rules::is_deceptive(character);
            let to_filename = |name: String| text::to_single_line(&name).replace(is_forbidden, "_");
            let filename = rendered_name.map_or_else(|| spec.file.clone(), to_filename);
            let attachment = attachments::build_attachment(spec, filename, &self.template.files);
            if let Some((field, reason)) = mail_rules::attachment_errors(&attachment, attachments).into_iter().next() {
                let reason = format!("attachment `{}`: `{field}` {reason}", spec.file);
                return Err(self.attribute_error_to_file(RenderError::new(RenderErrorKind::Failed, reason), META));
            }
            attachments.push(attachment);
        }
        Ok(())
    }

    fn render_inbox_payload(&self) -> Result<String, RenderError> {
        let file = self.require_file(PUSH)?;
        build_inbox_payload(&self.render_file(&file, MAX_BODY_BYTES)?)
            .map_err(|error| self.attribute_error_to_file(error, &file))
    }

    fn render_slack_blocks(&self) -> Result<Option<String>, RenderError> {
        let Some(file) = self.template.find_file(self.settings.locale, SLACK) else { return Ok(None) };
        let mut blocks = slack::build_blocks(&self.render_file(&file, MAX_BODY_BYTES)?);
        // Whether a value is escaped depends on its block, which `truncate` cannot know. So it allows for escapes only
        // if the message does not fit otherwise.
        if self.settings.rules >= RenderRules::V3
            && blocks.as_ref().is_err_and(|error| error.kind == RenderErrorKind::TooLarge)
        {
            blocks = slack::build_blocks(&self.render_file_with(&file, MAX_BODY_BYTES, TextLength::EscapedForSlack)?);
        }
        blocks.map(Some).map_err(|error| self.attribute_error_to_file(error, &file))
    }

    fn attribute_error_to_file(&self, error: RenderError, file: &str) -> RenderError {
        let name = &self.template.files.name;
        error.in_file(if file.is_empty() { name.clone() } else { format!("{name}/{file}") })
    }

    fn require_file(&self, file: &str) -> Result<String, RenderError> {
        self.template
            .find_file(self.settings.locale, file)
            .ok_or_else(|| self.attribute_error_to_file(missing_part_error(&format!("{file} is missing")), file))
    }

    /// Maps an error back to the author's source: resolves a pointer that starts with a template-local variable to a
    /// pointer into the data, and a line of a generated file to its source file and line.
    fn map_to_source(&self, mut error: RenderError) -> RenderError {
        let template_dir = format!("{}/", self.template.files.name);
        let path = error.file.strip_prefix(&template_dir).unwrap_or(&error.file);
        let first_segment = error.pointer.as_deref().and_then(|pointer| pointer.split('/').nth(1));
        let variable_origin =
            first_segment.and_then(|name| self.template.compiled().variable_origins.get(path)?.get(name));
        // A variable of the data that only defaults to a built-in value keeps its own pointer.
        let mut data_variables = self.template.compiled().variables.get(path).into_iter().flatten();
        let is_data = data_variables.any(|name| Some(name.as_str()) == first_segment);
        if let Some(origin) = variable_origin
            && !(is_data && origin.as_ref().is_some_and(|origin| origin.starts_with("/belfry/")))
        {
            error.pointer.clone_from(origin);
        }
        let (file, line) = self.template.source_location(path, error.line);
        if (file.as_str(), line) != (path, error.line) {
            error.line = line;
            error.file = if file.starts_with(SHARED) { file } else { format!("{template_dir}{file}") };
        }
        error
    }

    fn render_file(&self, path: &str, max_bytes: usize) -> Result<String, RenderError> {
        self.render_file_with(path, max_bytes, TextLength::Visible)
    }

    fn render_file_with(&self, path: &str, max_bytes: usize, text_length: TextLength) -> Result<String, RenderError> {
        let RenderSettings { inputs, rules, current_file, .. } = self.settings;
        path.clone_into(&mut current_file.lock());
        let file_locale = self.template.language_of(path);
        let reader_locale = inputs.locale.as_deref().filter(|_| rules != RenderRules::V1);
        let language = reader_locale
            .and_then(|reader| regional_variant(file_locale, reader))
            .unwrap_or_else(|| file_locale.to_owned());
        let region = RegionalSettings {
            language,
            time_zone: inputs.time_zone.clone(),
            is_sms: path.ends_with(SMS),
            is_slack: path.ends_with(SLACK),
            is_right_to_left: is_right_to_left(file_locale),
            is_json_part: is_json(path),
            rules,
            text_length,
        };
        let environment = match &self.cells {
            Some(cells) => &cells.environment,
            None => self.template.environment(rules)?,
        };
        let mut environment = regional::with_region(environment, region);
        if let Some(attributes) = &self.settings.attributes {
            attributes.bind(&mut environment);
        }
        let render_with =
            |values: &Value| language::render(&environment, &self.template.files.name, path, values, max_bytes);
        let rendered = render_with(&self.values).map_err(|error| match &self.cells {
            Some(cells) => cells.explain_error(self.map_to_source(error)),
            None => self.map_to_source(error),
        })?;
        if let Some((with_exact_numbers, with_floats)) = &self.float_contexts {
            // The template engine silently compares an exact number with a native number by type, not by value. Fail if
            // the output would differ with floats, so that a message from the wrong `if` branch is never sent.
            let outputs_match = match (render_with(with_exact_numbers), render_with(with_floats)) {
                (Ok(with_exact_numbers), Ok(with_floats)) => with_exact_numbers == with_floats,
                _ => false,
            };
            if !outputs_match {
                let reason = "compares or calculates with an exact-precision number; convert it with `|number` first";
                return Err(self.attribute_error_to_file(RenderError::new(RenderErrorKind::Failed, reason), path));
            }
        }
        if !is_json(path) {
            return Ok(rendered);
        }
        write_json_nulls(rendered)
            .map_err(|problem| self.attribute_error_to_file(RenderError::new(RenderErrorKind::Failed, problem), path))
    }
}
