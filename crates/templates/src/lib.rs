//! Renders messages: turns the inputs that were stored with a notification into one message per address. Rendering is
//! deterministic and has no side effects.
//!
//! Only [`stored`] uses a store and a clock. Template versions are exported and imported as text
//! ([`TemplateCatalog::export`], [`TemplateCatalog::import`]).

mod attachments;
mod brand;
mod built_in;
pub mod cells;
mod comparisons;
pub mod conditions;
pub mod diff;
pub mod email_risks;
pub mod error;
mod execution;
mod exponents;
pub mod expression;
pub mod files;
mod folder;
mod footer;
mod grammar;
pub mod inputs;
pub mod json;
mod keyed_items;
pub mod language;
mod large_data;
pub mod lint;
mod locales;
mod message_builders;
mod meta;
mod new_address;
mod nulls;
mod overlay;
mod page;
pub mod people;
pub mod plain;
pub mod preview;
pub mod push;
mod raw_object;
mod regional;
mod render;
mod rewrite;
mod rules;
pub mod scaffold;
mod slack;
pub mod stored;
pub mod stored_attachments;
mod strict_filters;
mod tag_lines;
mod template;
pub mod text;
mod text_filters;
mod thread_pool;
pub mod toml_error;
pub mod tracking;
mod unused_data;
pub mod value;
mod warnings;
mod whatsapp;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use belfry_core::message::RenderedContent;
use belfry_core::ports::StoreError;
use belfry_core::ports::installation::TemplateSnapshot;
use belfry_domain::notification::TemplateRef;
use parking_lot::Mutex;

use files::TemplateFiles;
use folder::FolderContents;
use template::Template;
use thread_pool::{JOB_TIMEOUT, TemplateJobError};

pub use self::built_in::is_built_in;
pub use attachments::media_type_from_name;
pub use error::{RenderError, RenderErrorKind, TemplateError};
pub use execution::SANDBOX_JOBS;
pub use folder::{
    FilesByPath, NAME_RULE, check_submitted_files, is_valid_template_name, read_folder, read_folder_files,
};
pub use message_builders::{MAX_BODY_BYTES, MAX_PUSH_BYTES, MAX_SMS_CHARS, MAX_SUBJECT_BYTES};
pub use meta::TemplateMeta;
pub use overlay::TemplateOrigin;
pub use rules::RenderRules;

/// Default value of `templates.path`.
const DEFAULT_FOLDER: &str = "templates";
/// Maximum number of versions that are no longer on disk but stay compiled for the messages pinned to them.
const MAX_OLD_VERSIONS: usize = 64;
/// Maximum number of template names listed in an unknown-template error.
const MAX_NAMES_IN_ERROR: usize = 20;

/// The compiled templates of an installation.
pub struct TemplateCatalog {
    by_name: BTreeMap<String, Arc<Template>>,
    by_version: BTreeMap<String, Arc<Template>>,
    /// Imported versions that are no longer on disk, newest last.
    old_versions: Mutex<VecDeque<Arc<Template>>>,
    /// The folder's unprocessed files, which serve as the starting point for stored templates.
    sources: FolderContents,
}

impl TemplateCatalog {
    /// Compiles only the templates under `dir`. They can use the built-in shared files.
    ///
    /// # Errors
    /// All errors in all templates.
    pub fn load(dir: &Path) -> Result<Self, Vec<TemplateError>> {
        overlay::compile_folder(&FolderContents::read(dir), &FolderContents::built_in()).map(Self::new)
    }

    /// Compiles the templates embedded in the binary, for running without configuration.
    ///
    /// # Errors
    /// As [`TemplateCatalog::load`]. A test checks that the built-in templates compile.
    pub fn built_in() -> Result<Self, Vec<TemplateError>> {
        Self::with_built_in_fallback(&FolderContents::default())
    }

    /// Compiles the templates under `dir` and the built-in ones that it does not override. The default folder need not
    /// exist.
    ///
    /// # Errors
    /// As [`TemplateCatalog::load`].
    pub fn load_with_built_in(dir: &Path) -> Result<Self, Vec<TemplateError>> {
        if Self::is_missing_default_dir(dir) {
            Self::built_in()
        } else {
            Self::with_built_in_fallback(&FolderContents::read(dir))
        }
    }

    /// Whether `dir` is the default templates folder and does not exist. Any other missing folder is probably a typo,
    /// and falling back to the built-in templates would send text the operator never wrote.
    #[must_use]
    pub fn is_missing_default_dir(dir: &Path) -> bool {
        let is_absent = || fs::symlink_metadata(dir).is_err_and(|error| error.kind() == io::ErrorKind::NotFound);
        dir == Path::new(DEFAULT_FOLDER) && is_absent()
    }

    fn with_built_in_fallback(folder: &FolderContents) -> Result<Self, Vec<TemplateError>> {
        overlay::compile_with_built_in(folder).map(|templates| Self { sources: folder.clone(), ..Self::new(templates) })
    }

    fn new(templates: Vec<Arc<Template>>) -> Self {
        let by_version = templates.iter().map(|template| (template.version.clone(), Arc::clone(template))).collect();
        let by_name = templates.into_iter().map(|template| (template.files.name.clone(), template)).collect();
        Self { by_name, by_version, old_versions: Mutex::default(), sources: FolderContents::default() }
    }

    /// Returns the template names, sorted.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.by_name.keys().map(String::as_str)
    }

    /// Returns a template's metadata, or `None` for an unknown name.
    #[must_use]
    pub fn meta(&self, name: &str) -> Option<&TemplateMeta> {
        self.by_name.get(name).map(|template| &template.meta)
    }

    /// Returns where a template comes from, or `None` for an unknown name.
    #[must_use]
    pub fn origin(&self, name: &str) -> Option<TemplateOrigin> {
        self.by_name.get(name).map(|template| template.origin)
    }

    /// Returns the likely mistakes that did not prevent loading, such as an `include` of a missing file.
    pub fn warnings(&self) -> impl Iterator<Item = &TemplateError> {
        self.by_name.values().flat_map(|template| &template.warnings)
    }

    /// Returns why a built-in template cannot use the custom layout in the templates folder, or `None` if there is no
    /// problem.
    #[must_use]
    pub fn layout_problem(&self, name: &str) -> Option<&str> {
        self.by_name.get(name)?.layout_problem.as_deref()
    }

    #[must_use]
    pub fn locales(&self, name: &str) -> Vec<String> {
        let template = self.freeze(name, None).ok().and_then(|template_ref| self.find_version(&template_ref.version));
        template.map(|compiled| compiled.locales().into_iter().map(str::to_owned).collect()).unwrap_or_default()
    }

    /// Returns a template's sample data in the closest available locale.
    #[must_use]
    pub fn sample(&self, name: &str, locale: Option<&str>) -> Option<&str> {
        let template = self.by_name.get(name)?;
        template.sample(template.resolve_locale(locale))
    }

    /// Pins the template's current version and the locale closest to `locale`.
    ///
    /// # Errors
    /// [`RenderErrorKind::UnknownTemplate`].
    pub fn freeze(&self, name: &str, locale: Option<&str>) -> Result<TemplateRef, RenderError> {
        let Some(template) = self.by_name.get(name) else {
            return Err(RenderError::new(RenderErrorKind::UnknownTemplate, self.unknown_template_message()));
        };
        Ok(TemplateRef {
            name: name.to_owned(),
            version: template.version.clone(),
            locale: template.resolve_locale(locale).to_owned(),
        })
    }

    fn unknown_template_message(&self) -> String {
        let listed_names: Vec<&str> = self.names().take(MAX_NAMES_IN_ERROR).collect();
        let omitted = self.by_name.len().saturating_sub(listed_names.len());
        let omitted = if omitted == 0 { String::new() } else { format!(" and {omitted} more") };
        let listed_names = listed_names.join(", ");
        format!("unknown template; available templates: {listed_names}{omitted}, and stored ones once published")
    }

    /// Whether `version` is the current version of a template in this catalog.
    #[must_use]
    pub fn has_version(&self, version: &str) -> bool {
        self.by_version.contains_key(version)
    }

    /// Whether a version uses the unsubscribe or preferences link. Returns `false` for a version that is not in memory.
    #[must_use]
    pub fn uses_recipient_links(&self, version: &str) -> bool {
        self.find_version(version).is_some_and(|template| template.compiled().uses_recipient_links)
    }

    /// Returns what a version reads about people; nothing for a version that is not in memory.
    #[must_use]
    pub fn people_used(&self, version: &str) -> people::PeopleUsed {
        self.find_version(version).map(|template| template.compiled().people_used).unwrap_or_default()
    }

    /// Whether a version is that of a built-in template.
    #[must_use]
    pub fn is_built_in_version(&self, version: &str) -> bool {
        self.find_version(version).is_some_and(|template| template.origin == TemplateOrigin::BuiltIn)
    }

    /// Whether the template has an email body without an unsubscribe link. A built-in one gets it as a footer.
    #[must_use]
    pub fn lacks_unsubscribe(&self, name: &str) -> bool {
        self.by_name.get(name).is_some_and(|template| {
            template.origin != TemplateOrigin::BuiltIn && !template.bodies_without_unsubscribe().is_empty()
        })
    }

    /// Returns the names of the workflow steps whose results the template reads.
    #[must_use]
    pub fn steps_read(&self, name: &str) -> BTreeSet<String> {
        let paths = self.by_name.get(name).into_iter().flat_map(|template| template.compiled().variables.values());
        paths
            .flatten()
            .filter_map(|path| path.strip_prefix("belfry.steps.")?.split('.').next())
            .map(str::to_owned)
            .collect()
    }

    /// Returns the top-level members of the data that the template reads.
    #[must_use]
    pub fn variables_read(&self, name: &str) -> BTreeSet<String> {
        let paths = self.by_name.get(name).into_iter().flat_map(|template| template.compiled().variables.values());
        let roots = paths.flatten().filter_map(|path| path.split('.').next());
        roots.filter(|root| *root != "belfry").map(str::to_owned).collect()
    }

    /// Exports a version's files, to be stored while messages are pinned to it.
    #[must_use]
    pub fn export(&self, version: &str) -> Option<TemplateSnapshot> {
        self.find_version(version).map(|template| template.files.export())
    }

    /// Loads a stored version back into memory and returns its version id. The cache is bounded; an evicted version can
    /// be imported again.
    ///
    /// # Errors
    /// [`TemplateImportError`].
    pub fn import(&self, snapshot: &TemplateSnapshot) -> Result<String, TemplateImportError> {
        let files = TemplateFiles::import(snapshot)?;
        let template = compile_stored(files)?;
        let version = template.version.clone();
        if self.find_version(&version).is_none() {
            let mut old_versions = self.old_versions.lock();
            if old_versions.len() >= MAX_OLD_VERSIONS {
                old_versions.pop_front();
            }
            old_versions.push_back(Arc::new(template));
        }
        Ok(version)
    }

    fn find_version(&self, version: &str) -> Option<Arc<Template>> {
        if let Some(template) = self.by_version.get(version) {
            return Some(Arc::clone(template));
        }
        let old_versions = self.old_versions.lock();
        old_versions.iter().find(|template| template.version == version).map(Arc::clone)
    }
}

/// Why a stored template version could not be imported.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TemplateImportError {
    /// Compilation timed out.
    Retryable(StoreError),
    /// The data is not a valid snapshot, or does not (or no longer) compile.
    Invalid(Vec<TemplateError>),
}

/// Compiles files from the store on a template thread.
fn compile_stored(files: TemplateFiles) -> Result<Template, TemplateImportError> {
    let job_result = thread_pool::run(&thread_pool::AbandonedJobCount::default(), move || Template::compile(files));
    let template = job_result.map_err(|job_error| {
        TemplateImportError::Retryable(StoreError::Unavailable(describe_job_error(job_error).into()))
    })?;
    template.map_err(TemplateImportError::Invalid)
}

/// Maximum attempts at a compilation that times out. A timeout is retried because it may be caused by the machine being
/// suspended rather than by the template.
const MAX_COMPILE_ATTEMPTS: usize = 3;

/// Compiles on a template thread, whose large stack allows deeply nested templates.
fn compile_on_pool(files: TemplateFiles) -> Result<Template, Vec<TemplateError>> {
    let mut last_error = String::new();
    for _ in 0..MAX_COMPILE_ATTEMPTS {
        let files = files.clone();
        match thread_pool::run(&thread_pool::AbandonedJobCount::default(), move || Template::from_source(files)) {
            Ok(compiled) => return compiled,
            Err(job_error) => last_error = describe_job_error(job_error),
        }
    }
    Err(vec![files::template_error(&files.name, "", last_error)])
}

fn describe_job_error(job_error: TemplateJobError) -> String {
    match job_error {
        TemplateJobError::NoFreeThread => "timed out waiting for a free template thread".into(),
        TemplateJobError::TimedOut => format!("did not finish within {} s", JOB_TIMEOUT.as_secs()),
        TemplateJobError::Panicked => "panicked; this is a bug in Belfry".into(),
    }
}

/// Returns the hex SHA-256 of a message's JSON. A retry must produce the same hash as the first attempt.
#[must_use]
pub fn hash(message: &RenderedContent) -> String {
    let html = if let RenderedContent::Email(email) = message { email.html.as_deref() } else { None };
    let mut json = Vec::with_capacity(512 + (message.body().len() + html.map_or(0, str::len)) * 9 / 8);
    // A message contains only strings, lists and numbers, so serializing it cannot fail.
    serde_json::to_writer(&mut json, message).unwrap_or_default();
    sha256_hex(&json)
}

fn sha256_hex(bytes: &[u8]) -> String {
    belfry_domain::hex(&belfry_domain::sha256(bytes))
}
