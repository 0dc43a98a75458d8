//! Converts templates between a folder on disk and the API's format: a map of files that includes the shared files.

use std::collections::BTreeMap;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::{
    FilesByPath, FolderContents, MAX_ATTACHMENT_BYTES, MAX_ATTACHMENT_FOLDER_BYTES, MAX_FILE_BYTES, MAX_FILES,
    NAME_RULE, check_path, is_valid_template_name, normalize_text,
};
use crate::error::TemplateError;
use crate::files::{META, SHARED, is_attachment, template_error};
use crate::overlay::{LAYOUT, merge_files};
use crate::page::markdown;

/// Maximum length of a shared file's name, in bytes.
const MAX_SHARED_NAME_BYTES: usize = 128;

/// Reads every template under `dir`, each with the folder's shared files that it refers to.
///
/// # Errors
/// All files that cannot be read or do not belong in a template. The templates are not compiled.
pub fn read_folder(dir: &Path) -> Result<BTreeMap<String, FilesByPath>, Vec<TemplateError>> {
    let contents = FolderContents::read(dir);
    if !contents.problems.is_empty() {
        return Err(contents.problems);
    }
    let with_shared_files = |name: &String| {
        let mut files = contents.own_files(name)?;
        files.extend(referenced_shared_files(&files, &contents.shared));
        Some((name.clone(), files))
    };
    Ok(contents.templates.keys().filter_map(with_shared_files).collect())
}

/// Returns the template files under `dir` that can be read, keyed by their path relative to `dir`.
#[must_use]
pub fn read_folder_files(dir: &Path) -> FilesByPath {
    let FolderContents { templates, shared, .. } = FolderContents::read(dir);
    let folders = templates.into_iter().chain([(SHARED.to_owned(), shared)]);
    folders
        .flat_map(|(name, files)| files.into_iter().map(move |(path, content)| (format!("{name}/{path}"), content)))
        .collect()
}

impl FolderContents {
    /// Returns a template's files other than shared ones, with the built-in files that it does not override.
    pub(crate) fn own_files(&self, name: &str) -> Option<FilesByPath> {
        match self.templates.get(name) {
            Some(files) if files.contains_key(META) => Some(files.clone()),
            files => match (Self::built_in().templates.remove(name), files) {
                (Some(built_in_files), Some(files)) => Some(merge_files(&built_in_files, files)),
                (built_in_files, files) => built_in_files.or_else(|| files.cloned()),
            },
        }
    }
}

/// Returns the `shared` files that `files` refer to, directly or indirectly, but do not contain. They are keyed by
/// their path in a template.
pub(crate) fn referenced_shared_files(files: &FilesByPath, shared: &FilesByPath) -> FilesByPath {
    let mut referenced_files = FilesByPath::new();
    let mut texts_to_search: Vec<&str> =
        files.iter().filter(|(path, _)| !is_attachment(path)).map(|(_, text)| text.as_str()).collect();
    texts_to_search.extend(files.keys().any(|path| markdown::is_body(path)).then_some(LAYOUT));
    while let Some(text) = texts_to_search.pop() {
        for (shared_path, content) in shared {
            // An attachment is referred to by its name alone.
            let name = shared_path.rsplit('/').next().unwrap_or_default();
            let path = format!("{SHARED}/{shared_path}");
            if !files.contains_key(&path) && !referenced_files.contains_key(&path) && text.contains(name) {
                texts_to_search.extend((!is_attachment(&path)).then_some(content.as_str()));
                referenced_files.insert(path, content.clone());
            }
        }
    }
    referenced_files
}

/// Validates and normalises files submitted through the API, by the same rules as files read from disk.
///
/// # Errors
/// Returns an error for every file that is not allowed in a template folder. An accepted path cannot escape the folder.
pub fn check_submitted_files(name: &str, files: FilesByPath) -> Result<FilesByPath, Vec<TemplateError>> {
    if !is_valid_template_name(name) {
        return Err(vec![template_error("", "", NAME_RULE)]);
    }
    if files.len() > MAX_FILES {
        return Err(vec![template_error(name, "", format!("a template can have at most {MAX_FILES} files"))]);
    }
    let (mut checked_files, mut problems) = (FilesByPath::new(), Vec::new());
    for (path, content) in files {
        match check_submitted_path(&path).and_then(|()| normalize_content(&path, &content)) {
            Ok(content) => {
                checked_files.insert(path, content);
            }
            Err(message) => problems.push(template_error(name, &path, message)),
        }
    }
    let own_attachments = checked_files.iter().filter(|(path, _)| is_attachment(path) && !path.starts_with(SHARED));
    if own_attachments.map(|(_, base64)| base64.len()).sum::<usize>() > MAX_ATTACHMENT_FOLDER_BYTES {
        problems.push(template_error(name, "", "the template's attachments exceed 1 MiB in total"));
    }
    if problems.is_empty() { Ok(checked_files) } else { Err(problems) }
}

fn check_submitted_path(path: &str) -> Result<(), String> {
    if path.split('/').any(|segment| segment.is_empty() || segment.starts_with('.')) {
        return Err("no part of a path may be empty or start with a dot".to_owned());
    }
    match path.strip_prefix(SHARED).and_then(|rest| rest.strip_prefix('/')) {
        None => check_path(path),
        Some(shared_path) if is_attachment(path) => check_path(shared_path),
        Some(name)
            if name.len() > MAX_SHARED_NAME_BYTES || name.contains(|c: char| c.is_control() || "/\\:".contains(c)) =>
        {
            Err(format!(
                "a shared file's name must have at most {MAX_SHARED_NAME_BYTES} bytes, and no `/`, `\\` or `:`"
            ))
        }
        Some(_) => Ok(()),
    }
}

fn normalize_content(path: &str, content: &str) -> Result<String, String> {
    let too_large_error = |limit: u64| Err(format!("is larger than {} KiB", limit / 1024));
    if !is_attachment(path) {
        let text = normalize_text(content.strip_prefix('\u{feff}').unwrap_or(content));
        return if text.len() as u64 > MAX_FILE_BYTES { too_large_error(MAX_FILE_BYTES) } else { Ok(text) };
    }
    // Remove white space, because the `base64` command wraps its output into lines.
    let base64: String = content.split_ascii_whitespace().collect();
    match STANDARD.decode(&base64) {
        Err(_) => Err("must be base64, because it is an attachment".to_owned()),
        Ok(bytes) if bytes.is_empty() => Err("is empty".to_owned()),
        Ok(bytes) if bytes.len() as u64 > MAX_ATTACHMENT_BYTES => too_large_error(MAX_ATTACHMENT_BYTES),
        Ok(_) => Ok(base64),
    }
}
