//! Writes templates from a server to a folder, without losing local edits.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context as _, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_templates::files::{SHARED, is_attachment};
use belfry_templates::{FilesByPath, check_submitted_files, read_folder_files};

/// The files of the templates fetched from a server, collected before any is written to disk.
#[derive(Default)]
pub struct PulledFolder {
    template_names: Vec<String>,
    /// The template name and content of each file, by its path in the templates folder.
    files: BTreeMap<String, (String, String)>,
}

impl PulledFolder {
    pub fn add(&mut self, name: &str, files: FilesByPath) -> anyhow::Result<()> {
        // Validate the files as for an upload, so that no path from the server can escape the folder.
        let Ok(files) = check_submitted_files(name, files) else { bail!("the server sent invalid files for `{name}`") };
        for (path, content) in files {
            let path = if path.starts_with(SHARED) { path } else { format!("{name}/{path}") };
            if let Some((other_name, _)) = self.files.get(&path).filter(|(_, other_content)| *other_content != content)
            {
                bail!("`{other_name}` and `{name}` have different versions of {path}; pull them into separate folders");
            }
            self.files.insert(path, (name.to_owned(), content));
        }
        self.template_names.push(name.to_owned());
        Ok(())
    }

    /// Writes the files that differ, and deletes those that the pulled templates no longer have. A file that differs
    /// only in its encoding or line endings is left alone.
    pub fn write(&self, folder: &Path, force: bool) -> anyhow::Result<()> {
        let local_files = read_folder_files(folder);
        let is_in_pulled_template = |path: &str| {
            path.split_once('/').is_some_and(|(name, _)| self.template_names.iter().any(|pulled| pulled == name))
        };
        let stale_paths: Vec<&String> =
            local_files.keys().filter(|path| is_in_pulled_template(path) && !self.files.contains_key(*path)).collect();
        let changed_files: Vec<_> =
            self.files.iter().filter(|(path, (_, content))| local_files.get(*path) != Some(content)).collect();
        let replaced_paths = changed_files.iter().map(|(path, _)| *path).filter(|path| folder.join(path).exists());
        let conflicting_paths: Vec<&str> =
            replaced_paths.chain(stale_paths.iter().copied()).map(String::as_str).collect();
        if !force && !conflicting_paths.is_empty() {
            bail!(
                "nothing was written; add --force to replace or delete these files:\n  {}",
                conflicting_paths.join("\n  ")
            );
        }
        for (path, (name, content)) in changed_files {
            let template_path = if path.starts_with(SHARED) { path.as_str() } else { &path[name.len() + 1..] };
            let bytes =
                if is_attachment(template_path) { STANDARD.decode(content)? } else { content.clone().into_bytes() };
            let disk_path = folder.join(path);
            fs::create_dir_all(disk_path.parent().unwrap_or(folder))
                .and_then(|()| fs::write(&disk_path, bytes))
                .with_context(|| format!("writing {}", disk_path.display()))?;
        }
        for disk_path in stale_paths.into_iter().map(|path| folder.join(path)) {
            fs::remove_file(&disk_path).with_context(|| format!("deleting {}", disk_path.display()))?;
        }
        Ok(())
    }
}
