//! A compiled template. Every file of every locale is validated before the first message is sent.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use belfry_core::message::locale::is_locale;
use belfry_sandbox::{JobError, Sandbox};
use minijinja::Environment;

use crate::cells::CellTemplate;
use crate::error::{RenderError, RenderErrorKind, TemplateError};
use crate::files::{HTML, META, MJML, SAMPLE, TEXT, TemplateFiles};
use crate::grammar::{self, TemplateProvenance};
use crate::json::Json;
use crate::locales::{closest_variant, fallback_chain};
use crate::meta::{AttachmentSpec, TemplateMeta};
use crate::overlay::TemplateOrigin;
use crate::people::PeopleUsed;
use crate::rewrite::{Rewrites, may_depend_on_number_type, rewrite_environment};
use crate::thread_pool::AbandonedJobCount;
use crate::warnings::find_warnings;
use crate::{RenderRules, attachments, language, page, tag_lines};

/// Variables through which a template can link to the recipient's unsubscribe and preferences pages.
pub const LINK_VARIABLES: [&str; 3] = ["belfry.unsubscribe_url", "belfry.preferences_url", "belfry"];

pub struct Template {
    pub files: TemplateFiles,
    pub version: String,
    pub meta: TemplateMeta,
    pub origin: TemplateOrigin,
    /// Why this built-in template cannot use the custom layout in the templates folder.
    pub layout_problem: Option<String>,
    /// Likely mistakes that do not prevent loading. Empty for a stored version.
    pub warnings: Vec<TemplateError>,
    /// Filled on first use for a built-in template, and while loading for any other.
    pub(crate) compiled: OnceLock<Compiled>,
    pub(crate) rewritten: Rewritten,
    pub execution: Execution,
    /// Inline images of each HTML file, by file path.
    pub inline_images: BTreeMap<String, Vec<String>>,
    /// Folder of each locale, keyed by the lower-case locale tag.
    pub locale_folders: BTreeMap<String, String>,
}

/// The rewritten copies of a template, each built on first use. `None` if it is nested too deeply.
#[derive(Default)]
pub(crate) struct Rewritten {
    /// Without and with [`Rewrites::attributes`].
    checked: [OnceLock<Option<Environment<'static>>>; 2],
    may_depend_on_number_type: OnceLock<bool>,
    /// For data that comes from a table row: without checks, with them, and with [`Rewrites::attributes`] too.
    pub for_cells: [OnceLock<Option<CellTemplate>>; 3],
}

pub(crate) fn too_deep_error() -> RenderError {
    RenderError::new(RenderErrorKind::TooLarge, "an expression is nested too deeply")
}

/// Where a template is rendered.
pub enum Execution {
    /// On a template thread: the operator's templates. Counts the renders that timed out and are still running.
    ThreadPool(AbandonedJobCount),
    /// Like [`Self::ThreadPool`], but on the calling thread if the data is small: an unmodified built-in template.
    BuiltIn(AbandonedJobCount),
    /// On the calling thread: a tenant's template inside a sandbox process.
    Direct,
    /// In a sandbox process: a tenant's template as the server holds it, without compiled files.
    Sandbox(Sandbox),
    /// Nowhere: compiling it exceeds a limit of the sandbox.
    Refused(JobError),
}

/// The result of compiling a template's files.
pub struct Compiled {
    pub environment: Environment<'static>,
    /// Data variables that each file uses, such as `order.items`, by file path.
    pub variables: BTreeMap<String, Vec<String>>,
    /// The data that each file's local variables refer to, by file path.
    pub variable_origins: BTreeMap<String, grammar::VariableOrigins>,
    /// Whether any file uses the unsubscribe or preferences link.
    pub uses_recipient_links: bool,
    pub people_used: PeopleUsed,
}

impl Compiled {
    fn new(environment: Environment<'static>, files: &TemplateFiles) -> Self {
        let variables = used_variables(&environment);
        let uses_recipient_links = variables.values().flatten().any(|name| LINK_VARIABLES.contains(&name.as_str()));
        let variable_origins =
            files.template_sources().map(|(path, text)| (path.clone(), grammar::variable_origins(text))).collect();
        let people_used = PeopleUsed::new(&variables, files);
        Self { environment, variables, variable_origins, uses_recipient_links, people_used }
    }
}

impl Template {
    /// Prepares an unmodified built-in template, which is compiled lazily on first use. Tests show that it compiles,
    /// and it is nested shallowly enough for any thread's stack.
    ///
    /// # Errors
    /// The problems in its `meta.toml`.
    pub fn from_built_in(mut files: TemplateFiles) -> Result<Self, Vec<TemplateError>> {
        let meta = TemplateMeta::parse(&files.name, files.files.get(META).map_or("", String::as_str))?;
        tag_lines::trim_files(&mut files);
        drop(page::preprocess(&mut files, Some(&meta)));
        let execution = Execution::BuiltIn(AbandonedJobCount::default());
        Ok(Self { origin: TemplateOrigin::BuiltIn, execution, ..Self::new(meta, OnceLock::new(), files) })
    }

    /// Returns the compiled files, compiling them on first use.
    pub fn compiled(&self) -> &Compiled {
        self.compiled.get_or_init(|| {
            let mut environment = language::environment();
            let sources = collect_sources(&self.files, Some(&self.meta));
            // Ignore errors here: a file that did not compile is reported as missing when it is rendered.
            drop(compile_sources(&mut environment, &sources, TemplateProvenance::New));
            Compiled::new(environment, &self.files)
        })
    }

    /// Returns the files as they are rendered under `rules`.
    pub(crate) fn environment(&self, rules: RenderRules) -> Result<&Environment<'static>, RenderError> {
        let original = &self.compiled().environment;
        if rules == RenderRules::V1 {
            return Ok(original);
        }
        let rewrites = self.rewrites(rules);
        let rewritten = &self.rewritten.checked[usize::from(rewrites.attributes)];
        rewritten.get_or_init(|| rewrite_environment(original, rewrites)).as_ref().ok_or_else(too_deep_error)
    }

    pub(crate) fn rewrites(&self, rules: RenderRules) -> Rewrites {
        let attributes = rules >= RenderRules::V5 && self.compiled().people_used.attributes;
        Rewrites { checks: rules != RenderRules::V1, attributes, ..Rewrites::default() }
    }

    /// Whether any file may render differently if an exact number is replaced by a float.
    pub(crate) fn may_depend_on_number_type(&self) -> bool {
        *self.rewritten.may_depend_on_number_type.get_or_init(|| {
            self.compiled().environment.templates().any(|(_, file)| may_depend_on_number_type(file.source()))
        })
    }

    /// Builds a template from source files: compiles MJML and inlines CSS, then compiles everything.
    ///
    /// # Errors
    /// All problems found in the files, each with file and line.
    pub fn from_source(mut files: TemplateFiles) -> Result<Self, Vec<TemplateError>> {
        let meta = files.files.get(META).and_then(|text| TemplateMeta::parse(&files.name, text).ok());
        tag_lines::trim_files(&mut files);
        let errors = page::preprocess(&mut files, meta.as_ref());
        attachments::prune_unused_shared(&mut files, meta.as_ref());
        let to_problem = |(location, message): page::PageError| TemplateError {
            template: files.name.clone(),
            file: location.file,
            line: location.line,
            message,
            column: 0,
        };
        let mut problems: Vec<TemplateError> = errors.into_iter().map(to_problem).collect();
        match Self::compile_files(files, TemplateProvenance::New) {
            Ok(template) if problems.is_empty() => Ok(Self { warnings: find_warnings(&template), ..template }),
            Ok(_) => Err(problems),
            Err(compile_problems) => {
                problems.extend(compile_problems);
                Err(problems)
            }
        }
    }

    /// Compiles files that were loaded from the store.
    ///
    /// # Errors
    /// All problems that prevent rendering messages from the files.
    pub fn compile(files: TemplateFiles) -> Result<Self, Vec<TemplateError>> {
        Self::compile_files(files, TemplateProvenance::Stored)
    }

    /// Validates and compiles the files. Skips MJML files for which no HTML was generated.
    fn compile_files(files: TemplateFiles, provenance: TemplateProvenance) -> Result<Self, Vec<TemplateError>> {
        let error_at = |file: &str, line: usize, message: String| TemplateError {
            template: files.name.clone(),
            file: file.to_owned(),
            line,
            message,
            column: 0,
        };
        let to_problems = |file: &'static str, messages: Vec<String>| {
            messages.into_iter().map(move |detail| error_at(file, 0, detail))
        };
        let mut problems = Vec::new();
        let meta = match files.files.get(META).map(|text| TemplateMeta::parse(&files.name, text)) {
            Some(Ok(meta)) => Some(meta),
            Some(Err(meta_problems)) => {
                problems.extend(meta_problems);
                None
            }
            None if files.refused.contains(META) => None,
            None => {
                problems.push(error_at(META, 0, "is missing".to_owned()));
                None
            }
        };
        for (path, text) in files.files.iter().filter(|(path, _)| path.ends_with(SAMPLE)) {
            if let Err(error) = Json::parse(text) {
                problems.push(error_at(path, 0, error.to_string()));
            }
        }
        let sources = collect_sources(&files, meta.as_ref());
        if let Some(meta) = &meta {
            problems.extend(to_problems(META, attachments::validate_attachments(meta, &files)));
            problems.extend(to_problems(META, unknown_fallback_errors(meta, &locale_folders(&files))));
        }
        problems.extend(
            attachments::check_inline_images(&files)
                .into_iter()
                .map(|(location, detail)| error_at(&location.file, location.line, detail)),
        );
        let mut environment = language::environment();
        let errors = compile_sources(&mut environment, &sources, provenance);
        problems.extend(errors.into_iter().map(|(source, error)| source.locate(&files, error)));
        match meta {
            Some(meta) if problems.is_empty() => Ok(Self::new(meta, Compiled::new(environment, &files).into(), files)),
            _ => Err(problems),
        }
    }

    fn new(meta: TemplateMeta, compiled: OnceLock<Compiled>, files: TemplateFiles) -> Self {
        Self {
            version: files.version(),
            meta,
            origin: TemplateOrigin::Folder,
            layout_problem: None,
            warnings: Vec::new(),
            compiled,
            rewritten: Rewritten::default(),
            execution: Execution::ThreadPool(AbandonedJobCount::default()),
            inline_images: attachments::inline_images_by_page(&files),
            locale_folders: locale_folders(&files),
            files,
        }
    }

    /// Returns the locale to use for a recipient who prefers `preferred`: that locale or an explicit fallback, else the
    /// closest variant of its language, else the template's default.
    #[must_use]
    pub fn resolve_locale(&self, preferred: Option<&str>) -> &str {
        let chain = fallback_chain(preferred.unwrap_or_default(), &self.meta.fallback);
        let Some(requested) = chain.first() else { return &self.meta.locale };
        let is_parent = |tag: &str| requested.strip_prefix(tag).is_some_and(|rest| rest.starts_with('-'));
        match chain.iter().find_map(|tag| Some((self.find_locale(tag)?, is_parent(tag)))) {
            Some((locale, false)) => locale,
            parent => closest_variant(requested, &self.locales())
                .or(parent.map(|(locale, _)| locale))
                .unwrap_or(&self.meta.locale),
        }
    }

    /// Returns the template's spelling of the locale `tag`, if the template has that locale.
    fn find_locale(&self, tag: &str) -> Option<&str> {
        let default_locale = tag.eq_ignore_ascii_case(&self.meta.locale).then_some(self.meta.locale.as_str());
        default_locale.or_else(|| self.locale_folders.get(tag).map(String::as_str))
    }

    /// Returns the folders to search for a file in `locale`, most specific first: `de-AT/`, `de/`, the template's root.
    fn search_folders(&self, locale: &str) -> Vec<&str> {
        if locale == self.meta.locale || self.locale_folders.is_empty() {
            return vec![""];
        }
        let chain = fallback_chain(locale, &self.meta.fallback);
        let non_default_tags = chain.iter().take_while(|tag| !tag.eq_ignore_ascii_case(&self.meta.locale));
        let mut candidates: Vec<&str> =
            non_default_tags.filter_map(|tag| self.locale_folders.get(tag)).map(String::as_str).collect();
        candidates.push("");
        candidates
    }

    /// Returns the path of the best match of `file` for `locale`.
    #[must_use]
    pub fn find_file(&self, locale: &str, file: &str) -> Option<String> {
        self.search_folders(locale)
            .into_iter()
            .map(|folder| join_path(folder, file))
            .find(|path| self.files.contains(path))
    }

    /// Returns the paths of an email's text and HTML parts. Both come from the most specific folder that has either, so
    /// that an email never mixes languages.
    #[must_use]
    pub fn find_body(&self, locale: &str) -> (Option<String>, Option<String>) {
        let if_exists = |path: String| self.files.contains(&path).then_some(path);
        let find_html =
            |folder: &str| if_exists(join_path(folder, HTML)).or_else(|| if_exists(join_path(folder, MJML)));
        self.search_folders(locale)
            .into_iter()
            .map(|folder| (if_exists(join_path(folder, TEXT)), find_html(folder)))
            .find(|(text, html)| text.is_some() || html.is_some())
            .unwrap_or_default()
    }

    /// Maps a line of a rendered file to its source file and line.
    #[must_use]
    pub fn source_location(&self, path: &str, line: usize) -> (String, usize) {
        source_location(&self.files, path, line)
    }

    /// Returns the language of the file at `path`.
    #[must_use]
    pub fn language_of(&self, path: &str) -> &str {
        let folder = path.split_once('/').and_then(|(folder, _)| self.locale_folders.get(&folder.to_ascii_lowercase()));
        folder.map_or(&self.meta.locale, String::as_str)
    }

    /// Returns the available locales, starting with the template's default.
    #[must_use]
    pub fn locales(&self) -> Vec<&str> {
        std::iter::once(self.meta.locale.as_str()).chain(self.locale_folders.values().map(String::as_str)).collect()
    }

    /// Returns the sample data for `locale`, which was validated at compile time.
    #[must_use]
    pub fn sample(&self, locale: &str) -> Option<&str> {
        self.find_file(locale, SAMPLE).and_then(|path| self.files.files.get(&path)).map(String::as_str)
    }
}

/// Returns everything that is compiled: the files, and the header values and attachment names in `meta.toml`.
fn collect_sources<'f>(files: &'f TemplateFiles, meta: Option<&'f TemplateMeta>) -> Vec<TemplateSource<'f>> {
    let is_unconverted_mjml = |path: &str| page::mjml::is_mjml(path) && !files.made.contains_key(path);
    let mut sources: Vec<TemplateSource<'f>> = files
        .template_sources()
        .filter(|(path, _)| !is_unconverted_mjml(path))
        .map(TemplateSource::from_file)
        .collect();
    sources.extend(meta.into_iter().flat_map(|meta| &meta.headers).map(TemplateSource::from_header));
    sources.extend(
        meta.into_iter().flat_map(|meta| &meta.attachments).enumerate().filter_map(TemplateSource::from_attachment),
    );
    sources
}

fn used_variables(environment: &Environment<'static>) -> BTreeMap<String, Vec<String>> {
    let globals: Vec<&str> = environment.globals().map(|(name, _)| name).collect();
    let variables_of = |path: &str, template: &minijinja::Template<'_, '_>| {
        let mut names: Vec<String> = template.undeclared_variables(true).into_iter().collect();
        names.retain(|name| !globals.contains(&name.split('.').next().unwrap_or_default()));
        names.sort();
        (path.to_owned(), names)
    };
    environment.templates().map(|(path, template)| variables_of(path, &template)).collect()
}

fn source_location(files: &TemplateFiles, path: &str, line: usize) -> (String, usize) {
    let source = files.made.get(path).and_then(|generated| generated.lines.get(&line));
    source.map_or_else(|| (path.to_owned(), line), |location| (location.file.clone(), location.line))
}

/// A piece of template source to compile: a file, a header value or an attachment's file name.
struct TemplateSource<'f> {
    /// Name under which the source is compiled.
    path: String,
    text: &'f str,
    /// If the source comes from the meta file, the label of its entry, for error messages.
    meta_label: Option<String>,
}

impl<'f> TemplateSource<'f> {
    fn from_file((path, text): (&'f String, &'f String)) -> Self {
        Self { path: path.clone(), text, meta_label: None }
    }

    fn from_header((name, text): (&'f String, &'f String)) -> Self {
        Self { path: header_template_name(name), text, meta_label: Some(format!("header `{name}`")) }
    }

    fn from_attachment((index, attachment): (usize, &'f AttachmentSpec)) -> Option<Self> {
        let text = attachment.filename.as_deref()?;
        Some(Self {
            path: filename_template_name(index),
            text,
            meta_label: Some(format!("attachment `{}`", attachment.file)),
        })
    }

    /// Attributes an error in this source to the file and line that its author wrote.
    fn locate(&self, files: &TemplateFiles, error: grammar::GrammarError) -> TemplateError {
        let ((file, line), message) = match &self.meta_label {
            Some(label) => ((META.to_owned(), 0), format!("{label}: {}", error.message)),
            None => (source_location(files, &self.path, error.line), error.message),
        };
        // Preprocessing keeps track of lines, but not of columns.
        let column = if self.meta_label.is_some() || files.made.contains_key(&self.path) { 0 } else { error.column };
        TemplateError { template: files.name.clone(), file, line, message, column }
    }
}

/// Compiles all sources into `environment` and returns the errors, each with its source.
fn compile_sources<'t, 'f>(
    environment: &mut Environment<'static>,
    sources: &'t [TemplateSource<'f>],
    provenance: TemplateProvenance,
) -> Vec<(&'t TemplateSource<'f>, grammar::GrammarError)> {
    let mut errors = Vec::new();
    let mut bound_names = grammar::BoundNames::default();
    let mut sources_within_limits = Vec::new();
    for source in sources {
        match grammar::check_token_limits(source.text) {
            Ok(()) => {
                grammar::collect_names(source.text, &mut bound_names);
                sources_within_limits.push(source);
            }
            Err(error) => errors.push((source, error)),
        }
    }
    for source in sources_within_limits {
        if let Err(compile_error) = environment.add_template_owned(source.path.clone(), source.text.to_owned()) {
            errors.push((source, grammar::GrammarError::from_syntax_error(source.text, &compile_error)));
        } else {
            errors.extend(
                grammar::validate(source.text, &bound_names, provenance).into_iter().map(|error| (source, error)),
            );
        }
    }
    errors
}

/// Returns the name under which a header's value is compiled.
#[must_use]
pub fn header_template_name(name: &str) -> String {
    format!("headers/{name}")
}

/// Returns the name under which an attachment's file name is compiled.
#[must_use]
pub fn filename_template_name(index: usize) -> String {
    format!("filenames/{index}")
}

/// Returns the folder of each locale, keyed by the lower-case locale tag.
fn locale_folders(files: &TemplateFiles) -> BTreeMap<String, String> {
    let split_paths = files.files.keys().chain(files.made.keys()).filter_map(|path| path.split_once('/'));
    let names = split_paths.map(|(folder, _)| folder).filter(|folder| is_locale(folder));
    names.map(|folder| (folder.to_ascii_lowercase(), folder.to_owned())).collect()
}

/// Returns an error message for each fallback locale that does not lead to any files.
fn unknown_fallback_errors(meta: &TemplateMeta, folders: &BTreeMap<String, String>) -> Vec<String> {
    let is_available = |tag: &String| folders.contains_key(tag) || tag.eq_ignore_ascii_case(&meta.locale);
    let targets: BTreeSet<&String> = meta.fallback.values().flatten().collect();
    let unresolved_targets =
        targets.into_iter().filter(|name| !fallback_chain(name, &meta.fallback).iter().any(is_available));
    unresolved_targets
        .map(|name| format!("`fallback` refers to `{name}`, but the template has no files for that locale"))
        .collect()
}

fn join_path(folder: &str, file: &str) -> String {
    if folder.is_empty() { file.to_owned() } else { format!("{folder}/{file}") }
}
