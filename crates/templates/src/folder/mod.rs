//! Reads a templates folder from disk.

mod clutter;
mod submitted;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::locale::is_locale;
use belfry_core::message::mail::MAX_CID_LEN;
use belfry_core::text::{decode, file};

use crate::built_in::BUILT_IN_FILES;
use crate::error::TemplateError;
use crate::files::{ATTACHMENTS, META, PARTS, SAMPLE, SHARED, is_attachment, template_error};
use clutter::is_clutter;

pub(crate) use submitted::referenced_shared_files;
pub use submitted::{check_submitted_files, read_folder, read_folder_files};

/// Maximum size of a text file in bytes.
const MAX_FILE_BYTES: u64 = 256 * 1024;
/// Maximum size of one attachment in bytes; every email from the template may carry it.
const MAX_ATTACHMENT_BYTES: u64 = 512 * 1024;
/// Maximum size of an attachments folder, in bytes of base64. It is stored with every version.
const MAX_ATTACHMENT_FOLDER_BYTES: usize = 1024 * 1024 / 3 * 4;
/// Limits on templates and on files per template, so that a wrong path cannot read a whole disk.
const MAX_TEMPLATES: usize = 1_000;
const MAX_FILES: usize = 500;

/// The error message for a name that fails [`is_valid_template_name`].
pub const NAME_RULE: &str = "a template name must consist of lowercase letters, digits, `_` and `-`, start with a \
     letter and have at most 64 characters";

/// The contents of one template's folder, or of the shared folder, by relative path. Attachments are held as base64.
pub type FilesByPath = BTreeMap<String, String>;

/// Everything in a templates folder, and all errors found: one bad file does not hide errors in another.
#[derive(Clone, Default)]
pub struct FolderContents {
    pub templates: BTreeMap<String, FilesByPath>,
    pub shared: FilesByPath,
    pub problems: Vec<TemplateError>,
}

impl FolderContents {
    /// Reads every template under `dir`.
    pub fn read(dir: &Path) -> Self {
        let mut contents = Self::default();
        let problem = match list_dir(dir) {
            Ok(entries) if entries.len() > MAX_TEMPLATES => format!("contains more than {MAX_TEMPLATES} entries"),
            Ok(entries) => {
                contents.read_entries(dir, entries);
                return contents;
            }
            Err(error) => format!("cannot be read: {error}"),
        };
        contents.problems.push(template_error("", "", format!("{} {problem}", dir.display())));
        contents
    }

    /// Returns the templates that are embedded in the binary.
    pub fn built_in() -> Self {
        let mut contents = Self::default();
        for (path, text) in BUILT_IN_FILES {
            let (name, relative_path) = path.split_once('/').unwrap_or((path, ""));
            contents.files_mut(name).insert(relative_path.to_owned(), normalize_text(text));
        }
        contents
    }

    fn files_mut(&mut self, folder: &str) -> &mut FilesByPath {
        if folder == SHARED { &mut self.shared } else { self.templates.entry(folder.to_owned()).or_default() }
    }

    fn read_entries(&mut self, dir: &Path, entries: Vec<(String, bool)>) {
        let mut skipped_files = Vec::new();
        for (name, is_dir) in entries {
            if is_clutter(&name, is_dir) {
                continue;
            }
            if !is_dir {
                self.problems.push(template_error("", &name, "a template must be a folder, but this is a file"));
                continue;
            }
            if name != SHARED && !is_valid_template_name(&name) {
                self.problems.push(template_error(&name, "", NAME_RULE));
            }
            // An empty folder is a template too, and is reported as incomplete.
            self.files_mut(&name);
            FolderLoader { template: &name, contents: self, skipped_files: &mut skipped_files }
                .read(&dir.join(&name), "");
        }
        // Load a skipped file, such as `README.txt`, if a template refers to it: attachments and shared files may have
        // any name.
        for SkippedFile { template, name, path, disk_path } in skipped_files {
            // A reference to a shared text file puts its name in quotes. Requiring the closing quote ignores mentions
            // in comments.
            let is_quoted = |quote: char| self.is_name_mentioned(&template, &format!("{name}{quote}"));
            let is_used = if is_attachment(&path) {
                self.is_name_mentioned(&template, &name)
            } else {
                is_quoted('"') || is_quoted('\'')
            };
            if is_used {
                FolderLoader { template: &template, contents: self, skipped_files: &mut Vec::new() }
                    .read_file(&disk_path, path);
            }
        }
    }

    /// Whether `name` occurs in any text file that can use the files in `folder`.
    fn is_name_mentioned(&self, folder: &str, name: &str) -> bool {
        let dependent_templates = self.templates.iter().filter(|(template, _)| folder == SHARED || *template == folder);
        let mut texts = dependent_templates.flat_map(|(_, files)| files).chain(&self.shared);
        texts.any(|(path, text)| !is_attachment(path) && text.contains(name))
    }
}

#[must_use]
pub fn is_valid_template_name(name: &str) -> bool {
    (1..=64).contains(&name.len())
        && name.starts_with(|c: char| c.is_ascii_lowercase())
        && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_' || c == '-')
}

/// Checks that this path is allowed in a template's folder.
fn check_path(path: &str) -> Result<(), String> {
    let (folder, file) = path.rsplit_once('/').map_or((None, path), |(folder, file)| (Some(folder), file));
    if folder == Some(ATTACHMENTS) {
        return check_attachment_name(file);
    }
    if let Some(folder) = folder.filter(|folder| !is_locale(folder)) {
        return Err(format!("`{folder}` is not a locale such as `de` or `de-AT`"));
    }
    let is_known_file = PARTS.contains(&file) || file == SAMPLE || (file == META && folder.is_none());
    if is_known_file {
        return Ok(());
    }
    Err(format!("not a template file; expected {META}, {}, {SAMPLE} or a locale folder", PARTS.join(", ")))
}

/// Checks that HTML can reference the name as `cid:<name>`.
fn check_attachment_name(file: &str) -> Result<(), String> {
    let is_valid = (1..=MAX_CID_LEN).contains(&file.len())
        && file.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_'));
    if is_valid {
        Ok(())
    } else {
        Err(format!("an attachment name must be 1 to {MAX_CID_LEN} letters, digits, `.`, `-` and `_`"))
    }
}

/// An attachment or a shared file that was skipped because its name looks like a backup, a system file or a README.
struct SkippedFile {
    template: String,
    name: String,
    path: String,
    disk_path: PathBuf,
}

struct FolderLoader<'a> {
    template: &'a str,
    contents: &'a mut FolderContents,
    skipped_files: &'a mut Vec<SkippedFile>,
}

impl FolderLoader<'_> {
    /// Reads a directory. `prefix` is its path relative to the template's folder: empty or ending in a slash.
    fn read(&mut self, dir: &Path, prefix: &str) {
        let entries = match list_dir(dir) {
            Ok(entries) => entries,
            Err(error) => return self.report_error(prefix, format!("cannot be read: {error}")),
        };
        for (name, is_dir) in entries {
            let (path, disk_path) = (format!("{prefix}{name}"), dir.join(&name));
            if is_clutter(&name, is_dir) {
                if !is_dir && (self.template == SHARED || is_attachment(&path)) {
                    self.skipped_files.push(SkippedFile { template: self.template.to_owned(), name, path, disk_path });
                }
            } else if self.files().len() >= MAX_FILES {
                return self.report_error(&path, format!("a template can have at most {MAX_FILES} files"));
            } else if !is_dir {
                self.read_file(&disk_path, path);
            } else if prefix.is_empty() && (self.template != SHARED || name == ATTACHMENTS) {
                self.read(&disk_path, &format!("{name}/"));
            } else {
                self.report_error(&path, "a folder is not allowed here");
            }
        }
    }

    fn files(&mut self) -> &mut FilesByPath {
        self.contents.files_mut(self.template)
    }

    fn read_file(&mut self, disk_path: &Path, path: String) {
        // Check the path before reading, so that a misconfigured templates path does not load many files only to reject
        // them.
        let is_attachment = is_attachment(&path);
        let path_check = if self.template == SHARED && !is_attachment { Ok(()) } else { check_path(&path) };
        let content = path_check
            .and_then(|()| if is_attachment { self.read_attachment(disk_path) } else { read_text(disk_path) });
        match content {
            Ok(content) => {
                self.files().insert(path, content);
            }
            Err(message) => self.report_error(&path, message),
        }
    }

    /// Returns an attachment as base64.
    fn read_attachment(&mut self, disk_path: &Path) -> Result<String, String> {
        let bytes =
            file::read_bytes(disk_path, MAX_ATTACHMENT_BYTES).map_err(|error| format!("cannot be read: {error}"))?;
        if bytes.is_empty() {
            return Err("is empty".to_owned());
        }
        let base64 = STANDARD.encode(bytes);
        let attachments = self.files().iter().filter(|(path, _)| is_attachment(path));
        if attachments.map(|(_, existing_base64)| existing_base64.len()).sum::<usize>() + base64.len()
            > MAX_ATTACHMENT_FOLDER_BYTES
        {
            return Err("the template's attachments exceed 1 MiB in total".to_owned());
        }
        Ok(base64)
    }

    fn report_error(&mut self, file: &str, message: impl Into<String>) {
        self.contents.problems.push(template_error(self.template, file, message));
    }
}

fn read_text(disk_path: &Path) -> Result<String, String> {
    let bytes = file::read_bytes(disk_path, MAX_FILE_BYTES).map_err(|error| format!("cannot be read: {error}"))?;
    let text = decode(&bytes).map_err(|error| format!("is {error}"))?;
    Ok(normalize_text(&text))
}

/// Normalises line endings, so that they do not change the version.
fn normalize_text(text: &str) -> String {
    text.replace("\r\n", "\n")
}

/// Lists each entry's name and whether it is a folder, sorted. Skips names that begin with a dot.
fn list_dir(dir: &Path) -> io::Result<Vec<(String, bool)>> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        // Stop at a count far above `MAX_TEMPLATES` and `MAX_FILES`, so that the caller still sees that its limit is
        // exceeded.
        if entries.len() > 10 * MAX_TEMPLATES {
            break;
        }
        let name = entry.file_name().to_string_lossy().into_owned();
        if !name.starts_with('.') {
            // Follow symlinks: mounted configuration volumes consist of them.
            entries.push((name, fs::metadata(entry.path())?.is_dir()));
        }
    }
    entries.sort();
    Ok(entries)
}
