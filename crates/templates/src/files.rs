//! A template's files, their stored form, and the version that identifies exactly those files.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use belfry_core::message::attachments::{AttachmentBlob, AttachmentId};
use belfry_core::ports::installation::TemplateSnapshot;
use belfry_core::stored;
pub use belfry_domain::channel::parts::*;
use belfry_domain::{ChannelKind, KeyKind, derive_key};
use serde::{Deserialize, Serialize};

use crate::TemplateImportError;
use crate::error::TemplateError;
use crate::page::source::SourceLocation;
use crate::page::{PreprocessedHtml, markdown, mjml};
use crate::stored_attachments::MIN_DETACHED_BYTES;

/// The folder whose files every template may include as `_shared/<file>`.
pub const SHARED: &str = "_shared";
pub const META: &str = "meta.toml";
pub const SAMPLE: &str = "sample.json";
/// The files that an email's HTML can come from. A folder has at most one of them.
pub const HTML_SOURCES: [&str; 3] = [HTML, MJML, MARKDOWN];
/// The folder for attachments and inline images.
pub const ATTACHMENTS: &str = "attachments";
/// The file that marks a tenant's stored template and holds a hash of its source files. The name is reserved.
pub(crate) const SOURCE_HASH: &str = "_shared/.source";
/// The files that are rendered, with the JSON files last.
pub static PARTS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let mut seen = BTreeSet::new();
    let mut parts: Vec<_> =
        ChannelKind::ALL.iter().flat_map(|channel| channel.spec().parts()).filter(|part| seen.insert(*part)).collect();
    parts.sort_by_key(|part| is_json(part));
    parts
});

pub(crate) fn is_json(path: &str) -> bool {
    path.ends_with(".json")
}

/// One template's files by path within its folder, with shared files under `_shared/`. Attachments are held as base64.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TemplateFiles {
    pub name: String,
    pub files: BTreeMap<String, String>,
    /// Preprocessed output (compiled MJML, inlined CSS) by path. A stored version holds this instead of the source, so
    /// a Belfry release that compiles MJML differently still sends the pinned content.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub made: BTreeMap<String, PreprocessedHtml>,
    /// In an exported version, the ids of attachments whose content is stored separately, by path.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    apart: BTreeMap<String, AttachmentId>,
    /// Hints for the template's author, each with its location.
    #[serde(skip)]
    pub notes: Vec<(SourceLocation, String)>,
    /// Files that exist but were rejected on loading, and so must not be reported as missing.
    #[serde(skip)]
    pub refused: BTreeSet<String>,
}

impl TemplateFiles {
    #[must_use]
    pub fn new(name: String, files: BTreeMap<String, String>) -> Self {
        Self { name, files, made: BTreeMap::new(), apart: BTreeMap::new(), notes: Vec::new(), refused: BTreeSet::new() }
    }

    /// Derives the version id. The same files give the same id on every machine, provided they preprocess identically.
    /// The sample is excluded, since no message is rendered from it.
    #[must_use]
    pub fn version(&self) -> String {
        let mut hash_inputs: Vec<&[u8]> = vec![self.name.as_bytes()];
        for (path, text) in self.render_sources() {
            hash_inputs.push(path.as_bytes());
            hash_inputs.push(text.as_bytes());
        }
        format!("tpl_{}", derive_key(KeyKind::Template, &hash_inputs))
    }

    /// Returns every file that messages are rendered from, in preprocessed form.
    fn render_sources(&self) -> BTreeMap<&String, &String> {
        let preprocessed = self.made.iter().map(|(path, preprocessed)| (path, &preprocessed.text));
        let files = self.files.iter().filter(|(path, _)| {
            !is_shared_mjml_partial(path) && !markdown::is_body(path) && path.rsplit('/').next() != Some(SAMPLE)
        });
        // Preprocessed output replaces its source, which has the same path.
        files.chain(preprocessed).collect()
    }

    /// Serializes the files for storage. [`TemplateFiles::import`] restores the same version from the result.
    #[must_use]
    pub fn export(&self) -> TemplateSnapshot {
        let mut stored_files = Self { made: self.made.clone(), ..Self::new(self.name.clone(), BTreeMap::new()) };
        let mut blobs: Vec<AttachmentBlob> = Vec::new();
        for (path, text) in self.render_sources().into_iter().filter(|(path, _)| !self.made.contains_key(*path)) {
            let Some(blob) = to_detached_blob(path, text) else {
                stored_files.files.insert(path.clone(), text.clone());
                continue;
            };
            stored_files.apart.insert(path.clone(), blob.id);
            if blobs.iter().all(|other| other.id != blob.id) {
                blobs.push(blob);
            }
        }
        // The files contain only strings and numbers, so serializing them cannot fail.
        TemplateSnapshot { files: serde_json::to_string(&stored_files).unwrap_or_default(), attachments: blobs }
    }

    /// Returns the size of all files, including preprocessed output.
    pub(crate) fn total_bytes(&self) -> usize {
        let preprocessed = self.made.values().map(|preprocessed| &preprocessed.text);
        self.files.values().chain(preprocessed).map(String::len).sum()
    }

    /// Whether the file exists, either as source or as preprocessed output.
    #[must_use]
    pub fn contains(&self, path: &str) -> bool {
        self.files.contains_key(path) || self.made.contains_key(path)
    }

    /// Returns the path and rendering source of every file written in the template language.
    pub fn template_sources(&self) -> impl Iterator<Item = (&String, &String)> {
        self.render_sources().into_iter().filter(|(path, _)| *path != META && !is_attachment(path))
    }

    /// # Errors
    /// If the snapshot was not produced by [`Self::export`], or one of its attachments is missing.
    pub fn import(snapshot: &TemplateSnapshot) -> Result<Self, TemplateImportError> {
        let invalid = |problem| TemplateImportError::Invalid(vec![problem]);
        let mut files: Self = stored::decode("a template", snapshot.files.as_bytes())
            .map_err(|error| invalid(template_error("", "", format!("not a valid stored template: {error}"))))?;
        for (path, id) in std::mem::take(&mut files.apart) {
            let Some(attachment) = snapshot.attachments.iter().find(|candidate| candidate.id == id) else {
                return Err(invalid(template_error(&files.name, &path, "is no longer stored")));
            };
            files.files.insert(path, STANDARD.encode(&attachment.content));
        }
        Ok(files)
    }
}

/// Decodes an attachment that is to be stored separately; lossless, since the base64 encoding is canonical. Returns
/// `None` for short attachments, which stay inline.
fn to_detached_blob(path: &str, base64: &str) -> Option<AttachmentBlob> {
    let decoded = (is_attachment(path) && base64.len() >= MIN_DETACHED_BYTES).then(|| STANDARD.decode(base64).ok())?;
    decoded.map(AttachmentBlob::for_template)
}

pub(crate) fn template_error(template: &str, file: &str, message: impl Into<String>) -> TemplateError {
    TemplateError { template: template.to_owned(), file: file.to_owned(), line: 0, message: message.into(), column: 0 }
}

/// Whether the path is in an attachments folder, and so is not a text file.
#[must_use]
pub fn is_attachment(path: &str) -> bool {
    let relative = path.strip_prefix(SHARED).and_then(|path| path.strip_prefix('/')).unwrap_or(path);
    relative.strip_prefix(ATTACHMENTS).is_some_and(|rest| rest.starts_with('/'))
}

/// Whether this is a shared MJML partial, which is no longer needed once the files that include it are compiled.
fn is_shared_mjml_partial(path: &str) -> bool {
    path.starts_with(SHARED) && mjml::is_mjml(path)
}
