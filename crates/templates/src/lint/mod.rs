//! Template lint. Finds wording that is wrong if a message arrives twice, data that describes a change instead of a
//! state, and missing parts.

mod images;
mod messages;
mod placeholders;
mod query_values;
mod translations;
mod unescaped;
mod unsafe_values;
mod unsubscribe;
mod wording;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;

use belfry_core::crypto::links::ClassPage;
use belfry_domain::ChannelKind;

use crate::files::{HTML, HTML_SOURCES, MARKDOWN, META, PARTS, SAMPLE, SHARED, TEXT, is_attachment};
use crate::folder::FolderContents;
use crate::inputs::RenderInputs;
use crate::json::Json;
use crate::page::markdown;
use crate::preview::{PreviewOptions, lint_rule_for, sample_slot};
use crate::template::Template;
use crate::{RenderError, TemplateCatalog, TemplateOrigin, attachments};

/// Severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LintLevel {
    /// A hint; the template works.
    Info,
    /// Probably wrong.
    Warning,
    /// A message would be rejected or incorrect.
    Error,
}

impl fmt::Display for LintLevel {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Error => "error",
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LintFinding {
    pub template: String,
    /// Path within the template's folder; `_shared/…` for a shared file.
    pub file: String,
    /// 1-based; 0 if unknown.
    pub line: usize,
    /// A stable name: `repeat_wording`, `delta_key`, `missing_text`, …
    pub rule: &'static str,
    pub message: String,
    pub level: LintLevel,
    /// The variable that the sample lacks, if that is the finding.
    pub missing_variable: Option<String>,
}

/// The configured classes, each with the links that its emails get.
pub type ClassPages = BTreeMap<String, ClassPage>;

/// Lints every template under `dir`, and the folder's shared files that built-in templates use. If compilation fails,
/// returns the compile errors as findings.
#[must_use]
pub fn lint(dir: &Path, classes: &ClassPages) -> Vec<LintFinding> {
    match TemplateCatalog::with_built_in_fallback(&FolderContents::read(dir)) {
        Ok(catalog) => {
            let is_in_folder = |finding: &LintFinding| {
                catalog.origin(&finding.template) != Some(TemplateOrigin::BuiltIn) || finding.file.starts_with(SHARED)
            };
            lint_catalog(&catalog, classes).into_iter().filter(is_in_folder).collect()
        }
        Err(problems) => problems
            .into_iter()
            .map(|problem| LintFinding {
                template: problem.template,
                file: problem.file,
                line: problem.line,
                rule: "compile",
                message: problem.message,
                level: LintLevel::Error,
                missing_variable: None,
            })
            .collect(),
    }
}

/// Lints compiled templates.
#[must_use]
pub fn lint_catalog(catalog: &TemplateCatalog, classes: &ClassPages) -> Vec<LintFinding> {
    catalog.by_name.values().flat_map(|template| lint_template(catalog, template, classes)).collect()
}

/// Lints one template of the catalog.
pub(crate) fn lint_template(catalog: &TemplateCatalog, template: &Template, classes: &ClassPages) -> Vec<LintFinding> {
    let mut linter = TemplateLinter { template, classes, findings: Vec::new() };
    linter.report_compile_warnings();
    linter.check_wording();
    linter.check_unsafe_values();
    linter.check_query_values();
    linter.check_placeholders();
    linter.check_attachments();
    linter.report_style_notes();
    linter.report_layout_problem();
    linter.check_variables();
    linter.check_parts();
    linter.check_locale_folders();
    linter.check_translations();
    linter.check_samples(catalog);
    linter.check_unsubscribe();
    linter
        .findings
        .sort_by(|left, right| (&left.file, left.line, left.rule).cmp(&(&right.file, right.line, right.rule)));
    linter.findings.dedup();
    linter.findings
}

struct TemplateLinter<'a> {
    template: &'a Template,
    classes: &'a ClassPages,
    findings: Vec<LintFinding>,
}

impl TemplateLinter<'_> {
    fn add_finding(
        &mut self,
        level: LintLevel,
        rule: &'static str,
        location: (&str, usize),
        message: impl Into<String>,
    ) {
        self.findings.push(LintFinding {
            template: self.template.files.name.clone(),
            file: location.0.to_owned(),
            line: location.1,
            rule,
            message: message.into(),
            level,
            missing_variable: None,
        });
    }

    /// Adds a warning at the first line that has `text`. If the file at `path` lacks it, it comes from a shared file or
    /// from the data.
    fn warn_at_text(&mut self, rule: &'static str, text: &str, path: &str, message: String) {
        let files = &self.template.files.files;
        let source = files.get_key_value(path).into_iter().chain(files).find(|(_, file)| file.contains(text));
        let location = source.map_or((path, 0), |(path, file)| (path.as_str(), wording::line_of(file, text)));
        self.add_finding(LintLevel::Warning, rule, location, message);
    }

    /// Names the variable whose absence caused the latest finding.
    fn set_missing_variable(&mut self, variable: Option<&str>) {
        if let Some(finding) = self.findings.last_mut() {
            finding.missing_variable = variable.map(str::to_owned);
        }
    }

    /// Returns the path and text of each file that is rendered.
    fn rendered_files(&self) -> Vec<(&String, &String)> {
        let is_part = |path: &str| path != META && !path.ends_with(SAMPLE) && !is_attachment(path);
        self.template.files.files.iter().filter(|(path, _)| is_part(path)).collect()
    }

    fn report_compile_warnings(&mut self) {
        for warning in self.template.warnings.clone() {
            self.add_finding(LintLevel::Warning, "compile", (&warning.file, warning.line), warning.message);
        }
    }

    fn check_wording(&mut self) {
        let mut unsafe_phrases = Vec::new();
        for (path, text) in self.rendered_files() {
            for (line, phrase) in wording::find_repeat_unsafe_phrases(text, is_html(path)) {
                unsafe_phrases.push((path.clone(), line, phrase));
            }
        }
        for (path, line, phrase) in unsafe_phrases {
            let message = format!(
                "\"{phrase}\" is wrong if the message arrives late or twice; name the specific item or date \
                     instead"
            );
            self.add_finding(LintLevel::Warning, "repeat_wording", (&path, line), message);
        }
        let unescaped_lines: Vec<_> = self
            .rendered_files()
            .into_iter()
            .filter(|(path, _)| is_html(path) || markdown::is_body(path))
            .flat_map(|(path, text)| {
                unescaped::find_unescaped(text, &self.template.files.files)
                    .into_iter()
                    .map(|finding| (path.clone(), finding))
            })
            .collect();
        for (path, (line, message)) in unescaped_lines {
            self.add_finding(LintLevel::Warning, "unescaped", (&path, line), message);
        }
    }

    fn check_unsafe_values(&mut self) {
        let rendered_files = self.rendered_files();
        let html_files = rendered_files.iter().filter(|(path, _)| is_html(path));
        let unsafe_uses: Vec<(String, usize, String)> = html_files
            .flat_map(|(path, text)| {
                unsafe_values::find_unsafe_values(text)
                    .into_iter()
                    .map(|(line, message)| ((*path).clone(), line, message))
            })
            .collect();
        for (path, line, message) in unsafe_uses {
            self.add_finding(LintLevel::Warning, "bare_value", (&path, line), message);
        }
    }

    fn check_query_values(&mut self) {
        let mut findings = Vec::new();
        for (path, text) in self.rendered_files() {
            for (line, value) in query_values::find_unencoded_values(text) {
                let message = format!("a `+`, `&`, `#` or space in `{value}` would change this URL; add `|urlencode`");
                findings.push((path.clone(), line, message));
            }
        }
        for (path, line, message) in findings {
            self.add_finding(LintLevel::Warning, "unencoded_value", (&path, line), message);
        }
    }

    fn check_placeholders(&mut self) {
        let mut findings = Vec::new();
        for (path, text) in self.rendered_files() {
            findings.extend(placeholders::find_unfilled(text).into_iter().map(|finding| (path.clone(), finding)));
        }
        for (path, (line, message)) in findings {
            self.add_finding(LintLevel::Warning, "unfilled_placeholder", (&path, line), message);
        }
    }

    fn check_attachments(&mut self) {
        let template = self.template;
        for spec in &template.meta.attachments {
            if let Some((path, line)) = attachments::find_template_tag(spec, &template.files) {
                let message = "attachments are not rendered, so this tag is sent as it is; build the file in your \
                               application and pass it in the request's `attachments`";
                self.add_finding(LintLevel::Warning, "unrendered_attachment", (&path, line), message);
            }
        }
    }

    fn report_style_notes(&mut self) {
        for (location, message) in self.template.files.notes.clone() {
            self.add_finding(LintLevel::Info, "styles", (&location.file, location.line), message);
        }
    }

    fn report_layout_problem(&mut self) {
        if let Some(message) = self.template.layout_problem.clone() {
            self.add_finding(LintLevel::Info, "built_in_layout", (SHARED, 0), message);
        }
    }

    /// Reports variables named like a delta (such as `new_count`), and variables missing from the sample.
    fn check_variables(&mut self) {
        let sample = self.template.files.files.get(SAMPLE).and_then(|text| Json::parse(text).ok());
        let mut warnings = Vec::new();
        let mut missing = Vec::new();
        for (path, text) in self.rendered_files() {
            let compiled_path = markdown::compiled_path(path).unwrap_or_else(|| path.clone());
            for variable in self.template.compiled().variables.get(&compiled_path).into_iter().flatten() {
                if variable.split('.').next() == Some("belfry") {
                    continue;
                }
                let location = (path.clone(), wording::line_of(text, variable.rsplit('.').next().unwrap_or_default()));
                let is_missing = sample.as_ref().is_some_and(|sample| !has_path(sample, variable));
                // Skip shared files: they also serve other templates, so this template may not need the variable.
                if is_missing && !path.starts_with(SHARED) {
                    missing.push((location.clone(), variable.clone()));
                }
                if wording::is_delta(variable) {
                    warnings.push((location, "delta_key", delta_message(variable)));
                }
            }
        }
        for ((path, line), variable) in missing {
            self.add_finding(
                LintLevel::Warning,
                "sample_lacks",
                (&path, line),
                format!("`{variable}` is not in {SAMPLE}"),
            );
            self.set_missing_variable(Some(&variable));
        }
        for (key, line) in sample_keys(self.template.files.files.get(SAMPLE), sample.as_ref()) {
            if wording::is_delta(&key) {
                warnings.push(((SAMPLE.to_owned(), line), "delta_key", delta_message(&key)));
            }
        }
        for ((path, line), rule, message) in warnings {
            self.add_finding(LintLevel::Warning, rule, (&path, line), message);
        }
    }

    /// Reports parts that a channel needs but are missing, and parts that no channel uses.
    fn check_parts(&mut self) {
        let files = &self.template.files.files;
        let has_file = |file: &str| files.contains_key(file);
        let mut channels_by_missing_part: BTreeMap<&'static str, Vec<&'static str>> = BTreeMap::new();
        let mut used_parts: BTreeSet<&'static str> = BTreeSet::new();
        for channel in &self.template.meta.channels {
            used_parts.extend(channel.spec().parts());
            if let Some(file) = channel.spec().required_part.filter(|file| !has_file(file)) {
                channels_by_missing_part.entry(file).or_default().push(channel.name());
            }
        }
        let unused_parts: Vec<&str> =
            PARTS.iter().copied().filter(|part| has_file(part) && !used_parts.contains(part)).collect();
        let has_text = has_file(TEXT);
        let has_html = HTML_SOURCES.into_iter().any(has_file);
        let lacks_text = has_html && !has_text && !has_file(MARKDOWN);
        let lacks_body = self.template.meta.channels.contains(&ChannelKind::Email) && !has_html && !has_text;
        for file in attachments::find_unused(&self.template.meta, &self.template.files) {
            let message =
                format!("not referenced as `cid:` in any HTML, and not listed under [[attachments]] in {META}");
            self.add_finding(LintLevel::Warning, "unused_attachment", (&file, 0), message);
        }
        for (file, channels) in channels_by_missing_part {
            self.add_finding(
                LintLevel::Error,
                "missing_part",
                (file, 0),
                format!("missing for {}", channels.join(", ")),
            );
        }
        for file in unused_parts {
            self.add_finding(LintLevel::Info, "unread_part", (file, 0), format!("not used by any channel in {META}"));
        }
        if lacks_text {
            self.add_finding(
                LintLevel::Warning,
                "missing_text",
                (TEXT, 0),
                "the text part is generated from the HTML; a hand-written one reads better",
            );
        }
        if lacks_body {
            let message = "an email needs body.md, text.txt, html.html or html.mjml";
            self.add_finding(LintLevel::Error, "missing_part", (HTML, 0), message);
        }
    }

    /// Renders the sample data in every locale and on every channel, and checks each message.
    fn check_samples(&mut self, catalog: &TemplateCatalog) {
        if !self.template.files.files.contains_key(SAMPLE) {
            return self.add_finding(
                LintLevel::Error,
                "missing_sample",
                (SAMPLE, 0),
                "the template cannot be test-rendered without sample data",
            );
        }
        let locales: Vec<String> = self.template.locales().into_iter().map(str::to_owned).collect();
        for locale in locales {
            let name = &self.template.files.name;
            let Some(inputs) = catalog
                .freeze(name, Some(&locale))
                .ok()
                .and_then(|pinned| PreviewOptions::default().build_inputs(catalog, &pinned))
            else {
                continue;
            };
            for channel in self.template.meta.channels.clone() {
                match catalog.render(&inputs, channel, sample_slot(channel)) {
                    Ok(message) => {
                        self.check_message(&message, &locale);
                        self.check_without_profile(catalog, &inputs, channel);
                    }
                    Err(problem) => self.report_render_error(&problem),
                }
            }
        }
    }

    /// Warns if the sample fails for a recipient who has no name or attributes.
    fn check_without_profile(&mut self, catalog: &TemplateCatalog, inputs: &RenderInputs, channel: ChannelKind) {
        if !self.template.compiled().people_used.recipient {
            return;
        }
        let mut inputs = inputs.clone();
        inputs.people.get_or_insert_default().recipient = None;
        if let Err(error) = catalog.render(&inputs, channel, sample_slot(channel)) {
            let file = error.file.strip_prefix(&format!("{}/", self.template.files.name)).unwrap_or(&error.file);
            let message = "fails for a recipient whose profile lacks this value; supply a fallback with `default`";
            self.add_finding(LintLevel::Warning, "needs_profile", (file, error.line), message);
        }
    }

    fn report_render_error(&mut self, problem: &RenderError) {
        let prefix = format!("{}/", self.template.files.name);
        let file = problem.file.strip_prefix(&prefix).unwrap_or(&problem.file).to_owned();
        let message = format!("the sample cannot be rendered: {}", problem.message);
        self.add_finding(LintLevel::Error, lint_rule_for(problem.kind), (&file, problem.line), message);
        self.set_missing_variable(problem.missing_variable.as_deref());
    }
}

fn is_html(path: &str) -> bool {
    path.ends_with(".html") || path.ends_with(".mjml")
}

fn delta_message(name: &str) -> String {
    format!(
        "`{name}` looks like a delta, which would be counted twice if the message arrives twice; use the total or \
         the item itself"
    )
}

/// Whether the sample has a value at a path such as `order.items`. Any path into a list counts as present.
fn has_path(sample: &Json, path: &str) -> bool {
    let mut current = Some(sample);
    for segment in path.split('.') {
        match current {
            // Access to a list by index or method cannot be checked here.
            Some(Json::List(_)) => return true,
            Some(value) => current = value.get(segment),
            None => return false,
        }
    }
    current.is_some()
}

/// Returns every key in the sample with the line of its first occurrence.
fn sample_keys(text: Option<&String>, sample: Option<&Json>) -> Vec<(String, usize)> {
    fn collect_keys(json: &Json, keys: &mut BTreeSet<String>) {
        match json {
            Json::Object(members) => {
                for (name, value) in members {
                    keys.insert(name.clone());
                    collect_keys(value, keys);
                }
            }
            Json::List(items) => items.iter().for_each(|item| collect_keys(item, keys)),
            Json::Null | Json::Bool(_) | Json::Number(_) | Json::Text(_) => {}
        }
    }
    let mut keys = BTreeSet::new();
    if let Some(sample) = sample {
        collect_keys(sample, &mut keys);
    }
    let first_line_of = |key: &str| text.map_or(0, |text| wording::line_of(text, &format!("\"{key}\"")));
    keys.into_iter().map(|key| (first_line_of(&key), key)).map(|(line, key)| (key, line)).collect()
}
