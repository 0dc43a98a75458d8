//! Loads the workflows in a folder: one `<name>.toml` each. Other files and subfolders are ignored.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use belfry_core::text::file;
use belfry_domain::workflow::{Definition, Workflow};
use belfry_request::json;
use serde_json::Value;

use super::MAX_WORKFLOWS;
use super::parse::{MAX_DEFINITION_BYTES, check_classes, deserialize, parse_workflow, toml_to_json};
use crate::warnings::own_mistakes;

/// Default value of `workflows.path`.
const DEFAULT_FOLDER: &str = "workflows";

/// The workflows of a folder. Every tenant and environment can trigger them.
#[derive(Clone, Debug, Default)]
pub struct WorkflowFolder {
    by_name: BTreeMap<String, Arc<Workflow>>,
    has_ignored_files: bool,
}

impl WorkflowFolder {
    /// Loads and validates the folder. The default folder need not exist.
    ///
    /// # Errors
    /// Every validation error, each with its file's path.
    pub fn load(dir: &Path, classes: &[&str]) -> Result<Self, Vec<String>> {
        let paths = match list_toml_files(dir) {
            Ok(paths) => paths,
            Err(error)
                if dir == Path::new(DEFAULT_FOLDER)
                    && matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) =>
            {
                Vec::new()
            }
            Err(error) => return Err(vec![format!("cannot read {}: {error}", dir.display())]),
        };
        if paths.len() > usize::from(MAX_WORKFLOWS) {
            return Err(vec![format!("{} has more than {MAX_WORKFLOWS} workflows", dir.display())]);
        }
        let (mut by_name, mut problems) = (BTreeMap::new(), Vec::new());
        for path in paths {
            match load_file(&path, classes) {
                Ok(workflow) => drop(by_name.insert(workflow.name.clone(), Arc::new(workflow))),
                Err(file_problems) => problems.extend(file_problems),
            }
        }
        if problems.is_empty() { Ok(Self { by_name, has_ignored_files: false }) } else { Err(problems) }
    }

    /// Like [`Self::load`], for a folder that may belong to another program. The folder is ignored unless one of its
    /// files looks like a workflow, i.e. has `steps` and names a category or one of `classes`.
    ///
    /// # Errors
    /// Every validation error, each with its file's path.
    pub fn load_unless_unrelated(dir: &Path, classes: &[&str]) -> Result<Self, Vec<String>> {
        let is_definition = |document: Value| {
            let has_class = document["class"].as_str().is_some_and(|class| classes.contains(&class));
            let has_category = document["category"].is_string() && deserialize::<Definition>(&document).is_ok();
            document.get("steps").is_some() && (has_class || has_category)
        };
        let paths = list_toml_files(dir).unwrap_or_default();
        let mut files = paths.iter().filter(|path| path.is_file());
        if files.any(|path| read_document(path, MAX_DEFINITION_BYTES).is_ok_and(is_definition)) {
            return Self::load(dir, classes);
        }
        Ok(Self { has_ignored_files: !paths.is_empty(), ..Self::default() })
    }

    /// Whether the folder has TOML files, but was ignored as unrelated.
    #[must_use]
    pub const fn has_ignored_files(&self) -> bool {
        self.has_ignored_files
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Arc<Workflow>> {
        self.by_name.get(name)
    }

    /// Returns the workflows, ordered by name.
    pub fn workflows(&self) -> impl Iterator<Item = &Arc<Workflow>> {
        self.by_name.values()
    }
}

fn list_toml_files(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = fs::read_dir(dir)?.map(|entry| entry.map(|entry| entry.path())).collect::<io::Result<Vec<_>>>()?;
    // Skip hidden files, such as editors' lock files.
    let is_hidden = |path: &Path| path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "toml") && !is_hidden(path));
    paths.sort();
    Ok(paths)
}

/// Reads a file as JSON if its name ends in `.json` or its text starts with `{`, and otherwise as TOML.
///
/// # Errors
/// Why it cannot be read or parsed, with its path.
pub fn read_document(path: &Path, max_bytes: usize) -> Result<Value, String> {
    let text =
        file::read(path, max_bytes as u64).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    let has_json_name = path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json"));
    let document = if has_json_name || text.trim_start().starts_with('{') {
        // The API's parser rejects repeated keys, of which `serde_json` would keep the last.
        json::parse(text.as_bytes()).map_err(|error| format!("{}: {error}", path.display()))?;
        serde_json::from_str(&text).map_err(|error| error.to_string())
    } else {
        toml_to_json(&text)
    };
    document.map_err(|problem| format!("{}: {problem}", path.display()))
}

/// Loads one workflow, which is named after its file.
///
/// # Errors
/// Every validation error, each with the file's path.
pub fn load_file(path: &Path, classes: &[&str]) -> Result<Workflow, Vec<String>> {
    let document = read_document(path, MAX_DEFINITION_BYTES).map_err(|problem| vec![problem])?;
    let name = path.file_stem().unwrap_or_default().to_string_lossy();
    let result = parse_workflow(&name, &document).and_then(|workflow| {
        let problems = [check_classes(&workflow, classes), own_mistakes(&workflow)].concat();
        if problems.is_empty() { Ok(workflow) } else { Err(problems) }
    });
    result
        .map_err(|problems| problems.iter().map(|problem| format!("{}: {}", path.display(), problem.detail)).collect())
}
