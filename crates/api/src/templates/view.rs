//! The response bodies of the template endpoints.

use std::collections::BTreeMap;

use belfry_core::message::RenderedContent;
use belfry_core::message::sms::count_sms_segments;
use belfry_domain::ChannelKind;
use belfry_request::instant::rfc3339;
use belfry_templates::TemplateCatalog;
use belfry_templates::preview::ChannelPreview;
use belfry_templates::stored::{Finding, PublishWarning, TemplateRecord};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::annotations::closed_sets;
use crate::outbox::MessageView;
use crate::paging::{Page, page};

/// The `origin` of a version that was saved through the API.
pub(super) const STORED_ORIGIN: &str = "stored";

#[derive(Serialize, ToSchema)]
pub struct TemplateTest {
    /// The id of the notification.
    pub id: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct TemplateSummary {
    pub name: String,
    /// Where the version that is sent now comes from: `stored`, `folder`, `override` (a folder template with a built-in
    /// one's name) or `built-in`. Absent if there are only drafts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
    /// The origin of the template that applies when none is published. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base_origin: Option<String>,
    pub description: String,
    #[schema(value_type = Vec<closed_sets::Channel>)]
    pub channels: Vec<String>,
    /// The published version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub live: Option<String>,
    /// The most recently saved version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latest: Option<String>,
    /// When `latest` was first saved.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime)]
    pub updated_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub updated_by: Option<String>,
}

impl TemplateSummary {
    pub(super) fn new(name: &str, record: Option<&TemplateRecord>, folder: &TemplateCatalog) -> Self {
        let base_origin = folder.origin(name).map(|origin| origin.name().to_owned());
        let live = record.and_then(TemplateRecord::live_version).map(str::to_owned);
        let latest = record.and_then(|record| record.versions.first());
        let (description, channels) = match (record, folder.meta(name)) {
            (_, Some(meta)) if live.is_none() => (meta.description.clone(), meta.channels.clone()),
            (Some(record), _) => (record.description.clone(), record.channels.clone()),
            (None, _) => Default::default(),
        };
        Self {
            name: name.to_owned(),
            origin: if live.is_some() { Some(STORED_ORIGIN.into()) } else { base_origin.clone() },
            base_origin,
            description,
            channels: channels.iter().map(|channel| channel.name().into()).collect(),
            live,
            latest: latest.map(|entry| entry.version.clone()),
            updated_at: latest.map(|entry| rfc3339(entry.created_at)),
            updated_by: latest.map(|entry| entry.author.clone()),
        }
    }
}

page!(TemplateList = Page<TemplateSummary>);

/// A template with the source of one version.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = TemplateDetail)]
pub struct TemplateView {
    #[serde(flatten)]
    pub summary: TemplateSummary,
    pub version: String,
    /// Where this version comes from; the values are those of `origin`.
    pub source: String,
    pub files: BTreeMap<String, String>,
    /// The available locales, starting with the default.
    pub locales: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub class: Option<String>,
    /// The data that the version reads, such as `order.id`.
    pub variables: Vec<String>,
    pub lint: Vec<LintFinding>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct LintFinding {
    /// `info`, `warning` or `error`.
    pub level: String,
    pub rule: String,
    pub file: String,
    /// 1-based; 0 if unknown.
    pub line: usize,
    pub message: String,
    /// The variable that the sample lacks. Absent from the findings of a stored version.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub missing_variable: Option<String>,
}

pub(super) fn lint_view(findings: Vec<Finding>) -> Vec<LintFinding> {
    let to_view = |Finding { level, rule, file, line, message, missing_variable }| LintFinding {
        level,
        rule,
        file,
        line,
        message,
        missing_variable,
    };
    findings.into_iter().map(to_view).collect()
}

#[derive(Serialize, ToSchema)]
pub struct SavedTemplate {
    pub name: String,
    /// A hash of the content.
    pub version: String,
    pub lint: Vec<LintFinding>,
}

#[derive(Serialize, ToSchema)]
pub struct PublishedTemplate {
    pub name: String,
    pub version: String,
    /// The stored version that was live before.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub previous: Option<String>,
    pub warnings: Vec<TemplateWarning>,
    /// The version's lint findings. Absent if it has none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub lint: Vec<LintFinding>,
}

/// A change that can make requests fail that succeed with the live version.
#[derive(Serialize, ToSchema)]
pub struct TemplateWarning {
    /// `new_variable`, `required_variable`, `removed_channel` or `sample_fails`.
    pub rule: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub variable: Option<String>,
    pub message: String,
}

impl From<PublishWarning> for TemplateWarning {
    fn from(warning: PublishWarning) -> Self {
        let message = warning.to_string();
        let (rule, variable) = match warning {
            PublishWarning::NewVariable(variable) => ("new_variable", Some(variable)),
            PublishWarning::RequiredVariable(variable) => ("required_variable", Some(variable)),
            PublishWarning::SampleFails(_) => ("sample_fails", None),
            PublishWarning::RemovedChannel(_) => ("removed_channel", None),
        };
        Self { rule, variable, message }
    }
}

/// A template's history, newest first.
#[derive(Serialize, ToSchema)]
pub struct TemplateHistory {
    pub data: Vec<TemplateVersionInfo>,
    pub publications: Vec<TemplatePublication>,
}

#[derive(Serialize, ToSchema)]
pub struct TemplateVersionInfo {
    pub version: String,
    /// The dashboard user's name or the API key's id.
    pub author: String,
    #[schema(format = DateTime)]
    pub created_at: String,
    pub is_live: bool,
}

#[derive(Serialize, ToSchema)]
pub struct TemplatePublication {
    /// Absent if the template was unpublished.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    pub author: String,
    #[schema(format = DateTime)]
    pub at: String,
}

impl From<TemplateRecord> for TemplateHistory {
    fn from(record: TemplateRecord) -> Self {
        let versions = record.versions.iter().map(|entry| TemplateVersionInfo {
            version: entry.version.clone(),
            author: entry.author.clone(),
            created_at: rfc3339(entry.created_at),
            is_live: record.live_version() == Some(entry.version.as_str()),
        });
        let data = versions.collect();
        let publications = record.publications.into_iter().map(|publication| TemplatePublication {
            version: publication.version,
            author: publication.author,
            at: rfc3339(publication.at),
        });
        Self { data, publications: publications.collect() }
    }
}

#[derive(Serialize, ToSchema)]
pub struct TemplatePreview {
    pub version: String,
    /// The locale that was rendered: the closest available one.
    pub locale: String,
    pub locales: Vec<String>,
    pub messages: Vec<PreviewedMessage>,
    pub lint: Vec<LintFinding>,
}

/// One channel's message, or why it cannot be rendered with this data.
#[derive(Serialize, ToSchema)]
pub struct PreviewedMessage {
    #[schema(value_type = closed_sets::Channel)]
    pub channel: ChannelKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<MessageView>,
    /// For an SMS, the number of segments.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub segments: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<TemplateRenderError>,
}

#[derive(Serialize, ToSchema)]
pub struct TemplateRenderError {
    pub message: String,
    /// The path in `files`; empty if no file is at fault.
    pub file: String,
    /// 1-based; 0 if unknown.
    pub line: usize,
    /// JSON pointer to the missing or invalid data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pointer: Option<String>,
    /// The variable that the data lacks, such as `order.id`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub missing_variable: Option<String>,
}

impl PreviewedMessage {
    pub(crate) fn new(template_name: &str, (channel, rendered): ChannelPreview) -> Self {
        match rendered {
            Ok(message) => {
                let segments = if let RenderedContent::Sms { text, .. } = &message {
                    Some(count_sms_segments(text))
                } else {
                    None
                };
                Self { channel, message: Some(message.into()), segments, error: None }
            }
            Err(error) => {
                let file =
                    error.file.strip_prefix(template_name).map_or(&*error.file, |path| path.trim_start_matches('/'));
                let file = file.to_owned();
                let error = TemplateRenderError {
                    message: error.message,
                    file,
                    line: error.line,
                    pointer: error.pointer,
                    missing_variable: error.missing_variable.map(Into::into),
                };
                Self { channel, message: None, segments: None, error: Some(error) }
            }
        }
    }
}
