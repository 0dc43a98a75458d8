//! Parses template requests, and finds or compiles the version that a request refers to.

use std::sync::Arc;

use axum::extract::{FromRequestParts, Path};
use axum::http::request::Parts;
use belfry_core::ports::deliveries::Owner;
use belfry_request::fields::{FieldProblem, FilePosition, MAX_REPORTED_PROBLEMS, Problems};
use belfry_request::json::child_pointer;
use belfry_request::object::{Field, members, request, require_object};
use belfry_request::rules::{self, Reader, Rule};
use belfry_request::schema::Kind;
use belfry_templates::lint::ClassPages;
use belfry_templates::stored::{AuthoringError, Draft, MAX_TEMPLATES, TemplateRecord, VersionEntry, WriteError};
use belfry_templates::{FilesByPath, NAME_RULE, TemplateCatalog, TemplateError, is_valid_template_name};

use super::view::STORED_ORIGIN;
use crate::problem::{Code, Problem};
use crate::state::{Api, SharedApi};

/// Extracts and validates the template name in the path.
pub struct TemplateName(pub(super) String);

impl FromRequestParts<SharedApi> for TemplateName {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &SharedApi) -> Result<Self, Problem> {
        let name = Path::<String>::from_request_parts(parts, api).await.ok().map(|Path(name)| name);
        let name = name.filter(|name| is_valid_template_name(name)).map(Self);
        name.ok_or_else(|| Problem::invalid(vec![FieldProblem::new("/path/name", NAME_RULE)]))
    }
}

request! {
    /// A draft to save.
    pub(super) struct NewTemplate {
        /// The files of a template folder by path, such as `meta.toml`, `de/text.txt` or `_shared/footer.html`. Files under
        /// `attachments/` are base64.
        pub files: Option<FilesByPath> = files().required(),
        /// The `latest` version that the author started from, or null if there was none. Omit it to save regardless.
        pub expected: Field<String> = version().doc_kind(Kind::NullableString),
    }

    /// A version to make live.
    pub(super) struct NewPublication {
        pub version: Option<String> = version().required(),
        /// The `live` version that the author saw, or null if there was none. Omit it to publish regardless.
        pub expected: Field<String> = version().doc_kind(Kind::NullableString),
        /// If true, returns the warnings without publishing.
        pub dry_run: Option<bool> = boolean(),
    }
}

pub(super) fn version<'a>() -> Rule<impl Reader<'a, String>> {
    rules::text(64).doc_bounds(..)
}

pub(super) fn files<'a>() -> Rule<impl Reader<'a, FilesByPath>> {
    rules::custom(Kind::StringMap, |node, problems| {
        require_object(node, problems)?;
        let files = members(node).filter_map(|(path, content)| {
            let text = problems.within(path, |problems| rules::require_string(content, problems))?;
            Some((path.to_owned(), text.to_owned()))
        });
        Some(files.collect())
    })
}

/// The `expected` member: the version that the caller believes is current, for optimistic locking. `null` means that
/// the caller expects no version to exist.
pub(super) enum ExpectedVersion {
    Any,
    Version(Option<String>),
}

impl ExpectedVersion {
    pub fn new(mut field: Field<String>, problems: &mut Problems) -> Self {
        if field.is_present() || field.is_null() { Self::Version(field.take(problems)) } else { Self::Any }
    }

    /// Returns `None` if any version is acceptable, and `Some(None)` if no version may exist.
    pub fn as_condition(&self) -> Option<Option<&str>> {
        match self {
            Self::Any => None,
            Self::Version(version) => Some(version.as_deref()),
        }
    }
}

/// What a preview or a test renders.
pub(super) enum Source {
    Files(FilesByPath),
    /// A version selector; see [`find_version`].
    Version(String),
}

impl Source {
    pub fn new(version: Option<String>, mut files: Field<FilesByPath>, problems: &mut Problems) -> Self {
        if version.is_some() && files.is_present() {
            problems.add("/version", "must be omitted when files are given");
        }
        files.take(problems).map_or_else(|| Self::Version(version.unwrap_or_else(|| "live".into())), Self::Files)
    }

    pub async fn load(self, api: &Api, owner: &Owner, name: &str) -> Result<Draft, Problem> {
        match self {
            Self::Files(files) => compile(api, owner, name, files).await,
            Self::Version(version) => {
                let record = read_record(api, owner, name).await?;
                let draft_and_origin = find_version(api, (owner, name), record.as_ref(), &version).await?;
                draft_and_origin.map(|(draft, _)| draft).ok_or_else(Problem::not_found)
            }
        }
    }
}

/// Reads a version that a template's record listed a moment ago.
async fn read_listed_version(api: &Api, owner: &Owner, entry: &VersionEntry) -> Result<Draft, Problem> {
    let draft = api.call_store("template", api.deps.templates.read_version(owner, entry)).await?;
    draft.ok_or_else(deleted_template_problem)
}

pub(crate) fn deleted_template_problem() -> Problem {
    Problem::new(Code::Busy, "A template was deleted during the request. Try again.")
}

/// Returns the catalog of a stored version, or else that of the folder.
pub(crate) async fn read_catalog(
    api: &Api,
    owner: &Owner,
    entry: Option<&VersionEntry>,
) -> Result<Arc<TemplateCatalog>, Problem> {
    let Some(entry) = entry else { return Ok(api.deps.templates.folder()) };
    Ok(read_listed_version(api, owner, entry).await?.catalog)
}

pub(crate) async fn read_record(api: &Api, owner: &Owner, name: &str) -> Result<Option<TemplateRecord>, Problem> {
    api.call_store("template", api.deps.templates.record(owner, name)).await
}

/// Returns a version and its origin. `selector` is a version id, `latest`, `base` (the folder's or the built-in
/// template), or `live`: the version currently used for sending, or else the newest draft.
pub(crate) async fn find_version(
    api: &Api,
    (owner, name): (&Owner, &str),
    record: Option<&TemplateRecord>,
    selector: &str,
) -> Result<Option<(Draft, &'static str)>, Problem> {
    let folder = api.deps.templates.folder();
    let base_origin = folder.origin(name);
    let entry = record.and_then(|record| match selector {
        "live" => record.live.as_ref().or_else(|| record.versions.first().filter(|_| base_origin.is_none())),
        "latest" => record.versions.first(),
        version => record.find(version),
    });
    if let Some(entry) = entry {
        let draft = api.call_store("template", api.deps.templates.read_version(owner, entry)).await?;
        return Ok(draft.map(|draft| (draft, STORED_ORIGIN)));
    }
    let is_base = ["live", "latest", "base"].contains(&selector)
        || folder.freeze(name, None).is_ok_and(|template| template.version == selector);
    let Some(origin) = base_origin.filter(|_| is_base) else { return Ok(None) };
    let draft_future = api.deps.templates.draft_from_folder(name, class_pages(api));
    Ok(draft_future.await.map_err(authoring_problem)?.map(|draft| (draft, origin.name())))
}

pub(super) async fn compile(api: &Api, owner: &Owner, name: &str, files: FilesByPath) -> Result<Draft, Problem> {
    api.deps.templates.compile(owner, name, files, class_pages(api)).await.map_err(authoring_problem)
}

pub(crate) fn class_pages(api: &Api) -> ClassPages {
    (api.deps.policy)().links.pages.clone()
}

pub(crate) fn authoring_problem(error: AuthoringError) -> Problem {
    match error {
        AuthoringError::Busy(reason) => Problem::new(Code::Busy, format!("The template was not processed: {reason}.")),
        AuthoringError::Invalid(errors) => Problem::new(Code::Invalid, "The template does not compile.")
            .with_errors(errors.into_iter().take(MAX_REPORTED_PROBLEMS).map(file_problem).collect()),
    }
}

fn file_problem(error: TemplateError) -> FieldProblem {
    let TemplateError { file, line, column, message, .. } = error;
    if file.is_empty() {
        return FieldProblem::new("/files", message);
    }
    let pointer = child_pointer("/files", &file);
    FieldProblem {
        position: Some(Box::new(FilePosition { file, line, column })),
        ..FieldProblem::new(pointer, message)
    }
}

pub(super) fn write_problem(error: WriteError) -> Problem {
    match error {
        WriteError::Conflict { current } => {
            let current = current.unwrap_or_else(|| "none".into());
            Problem::new(
                Code::VersionConflict,
                format!("Someone else changed the template; the version is now {current}."),
            )
        }
        WriteError::UnknownVersion => {
            Problem::invalid(vec![FieldProblem::new("/version", "is not in the template's history")])
        }
        WriteError::TooManyTemplates => Problem::new(
            Code::TooManyTemplates,
            format!("An environment can have at most {MAX_TEMPLATES} stored templates."),
        ),
    }
}
