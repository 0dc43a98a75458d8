//! Compiles the files that an author submits into a template version.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::crypto::vault::Document;
use belfry_domain::{ChannelKind, UnixMs};
use belfry_sandbox::{Job, JobIo};
use serde::{Deserialize, Serialize};

use super::sandboxed::Summary;
use crate::error::TemplateError;
use crate::files::{SAMPLE, SOURCE_HASH, TemplateFiles, template_error};
use crate::folder::{FilesByPath, FolderContents, check_submitted_files, referenced_shared_files};
use crate::lint::{ClassPages, LintFinding, lint_template};
use crate::overlay::find_conflicting_bodies;
use crate::page::markdown;
use crate::template::{Execution, Template};
use crate::{TemplateCatalog, sha256_hex};

/// Maximum total size of a template's submitted files, with attachments counted as base64.
pub const MAX_TEMPLATE_BYTES: usize = 2 * 1024 * 1024;
/// Maximum total size after shared files are added, MJML is compiled and CSS is inlined.
const MAX_COMPILED_BYTES: usize = 6 * 1024 * 1024;
/// Maximum number of lint findings that are stored with a version, and of errors that are returned for a draft.
const MAX_FINDINGS: usize = 200;

/// A lint finding as it is stored with a version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub level: String,
    pub rule: String,
    pub file: String,
    pub line: usize,
    pub message: String,
    /// Not stored; see [`TemplateVersion::to_stored`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing_variable: Option<String>,
}

impl From<LintFinding> for Finding {
    fn from(finding: LintFinding) -> Self {
        let LintFinding { file, line, rule, message, level, missing_variable, .. } = finding;
        Self { level: level.to_string(), rule: rule.to_owned(), file, line, message, missing_variable }
    }
}

/// One immutable version of a template.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TemplateVersion {
    pub version: String,
    /// The files as their author wrote them.
    pub sources: FilesByPath,
    pub description: String,
    pub channels: Vec<ChannelKind>,
    /// The available locales, starting with the default.
    pub locales: Vec<String>,
    pub class: Option<String>,
    /// The data that the template reads, such as `order.id`.
    pub variables: BTreeSet<String>,
    pub lint: Vec<Finding>,
    /// The files that messages are rendered from, except for those in `unchanged_paths`.
    compiled: TemplateFiles,
    /// Paths of the compiled files that are identical to their `sources` entry, and so are stored only once.
    unchanged_paths: Vec<String>,
}

impl Document for TemplateVersion {
    fn retain_until(&self) -> Option<UnixMs> {
        None
    }
}

impl TemplateVersion {
    fn new(template: &Template, sources: FilesByPath, lint: Vec<LintFinding>) -> Self {
        let mut compiled = template.files.clone();
        // The Markdown is a source, and no file to render.
        compiled.files.retain(|path, _| !markdown::is_body(path));
        let is_unchanged = |path: &&String| compiled.files.get(*path) == sources.get(*path);
        let unchanged_paths: Vec<String> = sources.keys().filter(is_unchanged).cloned().collect();
        compiled.files.retain(|path, _| unchanged_paths.binary_search(path).is_err());
        let is_data_variable = |variable: &&String| variable.split('.').next() != Some("belfry");
        Self {
            version: template.version.clone(),
            sources,
            description: template.meta.description.clone(),
            channels: template.meta.channels.clone(),
            locales: template.locales().into_iter().map(str::to_owned).collect(),
            class: template.meta.class.clone(),
            variables: template.compiled().variables.values().flatten().filter(is_data_variable).cloned().collect(),
            lint: lint.into_iter().take(MAX_FINDINGS).map(Finding::from).collect(),
            compiled,
            unchanged_paths,
        }
    }

    /// Returns the sample data of the locale or of its language, or else the template's default sample.
    #[must_use]
    pub fn sample(&self, locale: &str) -> Option<&str> {
        let locales = std::iter::successors(Some(locale), |tag| Some(tag.rsplit_once('-')?.0));
        let mut paths = locales.map(|tag| format!("{tag}/{SAMPLE}")).chain([SAMPLE.to_owned()]);
        paths.find_map(|path| self.sources.get(&path)).map(String::as_str)
    }

    /// Returns a copy without the hints for the editor, which are not part of the stored format.
    pub(super) fn to_stored(&self) -> Self {
        let mut stored = self.clone();
        stored.lint.iter_mut().for_each(|finding| finding.missing_variable = None);
        stored
    }

    /// Returns the approximate size of the stored document.
    pub(super) fn stored_bytes(&self) -> usize {
        self.sources.values().map(String::len).sum::<usize>() + self.compiled.total_bytes()
    }

    pub(super) fn into_compiled_files(self) -> TemplateFiles {
        let Self { mut compiled, mut sources, unchanged_paths, .. } = self;
        compiled.files.extend(unchanged_paths.iter().filter_map(|path| sources.remove_entry(path)));
        compiled
    }
}

/// A version together with its compiled form.
#[derive(Clone)]
pub struct Draft {
    pub version: TemplateVersion,
    /// A catalog that has the version under the template's name.
    pub catalog: Arc<TemplateCatalog>,
}

impl Draft {
    /// Builds a draft from a folder or built-in template, with the files needed to store an identical copy. Lints it,
    /// which renders every sample.
    pub(super) fn from_folder(folder: &Arc<TemplateCatalog>, name: &str, classes: &ClassPages) -> Option<Self> {
        let template = folder.by_name.get(name)?;
        let lint = lint_template(folder, template, classes);
        let version = TemplateVersion::new(template, folder.sources.own_files(name)?, lint);
        Some(Self { version, catalog: Arc::clone(folder) })
    }
}

/// The sandbox job that compiles and lints a draft.
#[derive(Serialize, Deserialize)]
pub struct CompileDraft {
    name: String,
    sources: FilesByPath,
    added_files: FilesByPath,
    classes: ClassPages,
}

impl CompileDraft {
    pub(super) fn new(
        name: &str,
        files: FilesByPath,
        folder: &TemplateCatalog,
        classes: ClassPages,
    ) -> Result<Self, Vec<TemplateError>> {
        if files.values().map(String::len).sum::<usize>() > MAX_TEMPLATE_BYTES {
            return Err(too_large(name, MAX_TEMPLATE_BYTES, ""));
        }
        let sources = check_submitted_files(name, files)?;
        let added_files = shared_files_and_source_hash(name, &sources, folder);
        Ok(Self { name: name.to_owned(), sources, added_files, classes })
    }
}

impl Job for CompileDraft {
    const NAME: &'static str = "compile";
    type Output = Result<(TemplateVersion, Summary), Vec<TemplateError>>;

    fn cpu_limit(configured: Duration) -> Duration {
        configured
    }

    fn run(self, _: &mut dyn JobIo) -> Self::Output {
        let Self { name, sources, added_files, classes } = self;
        let files = TemplateFiles::new(name, sources.clone().into_iter().chain(added_files).collect());
        let conflicts = find_conflicting_bodies(&files);
        if !conflicts.is_empty() {
            return Err(conflicts);
        }
        let template = Template::from_source(files).map_err(|errors| with_columns(errors, &sources))?;
        if template.files.total_bytes() > MAX_COMPILED_BYTES {
            return Err(too_large(
                &template.files.name,
                MAX_COMPILED_BYTES,
                " once MJML is compiled and CSS is inlined",
            ));
        }
        let template = Arc::new(Template { execution: Execution::Direct, ..template });
        let lint = lint_template(&TemplateCatalog::new(vec![Arc::clone(&template)]), &template, &classes);
        Ok((TemplateVersion::new(&template, sources, lint), Summary::of(&template)))
    }
}

fn too_large(name: &str, limit: usize, stage: &str) -> Vec<TemplateError> {
    vec![template_error(name, "", format!("the files must total at most {} MiB{stage}", limit / 1024 / 1024))]
}

/// Returns the shared files that the sources use but do not include, and a hash of the sources. The hash makes the
/// version depend on files that no message is rendered from, such as the sample.
fn shared_files_and_source_hash(name: &str, sources: &FilesByPath, folder: &TemplateCatalog) -> FilesByPath {
    let mut available_shared = FolderContents::built_in().shared;
    // If the folder's layout is incompatible with a built-in template, the stored copy must not use it either.
    if folder.layout_problem(name).is_none() {
        available_shared.extend(folder.sources.shared.clone());
    }
    let mut files = referenced_shared_files(sources, &available_shared);
    // Serializing a map of strings cannot fail.
    files.insert(SOURCE_HASH.to_owned(), sha256_hex(&serde_json::to_vec(sources).unwrap_or_default()));
    files
}

/// Gives every error a line and a column. Where the exact column is unknown, uses the line's first non-blank character.
fn with_columns(mut errors: Vec<TemplateError>, sources: &FilesByPath) -> Vec<TemplateError> {
    errors.truncate(MAX_FINDINGS);
    for error in errors.iter_mut().filter(|error| error.column == 0) {
        let Some(source) = sources.get(&error.file) else { continue };
        error.line = error.line.max(1);
        let line = source.lines().nth(error.line - 1).unwrap_or_default();
        error.column = line.chars().take_while(|c| c.is_whitespace()).count() + 1;
    }
    errors
}
