//! Finds likely mistakes in a template that compiles. They do not prevent startup: the faulty tag might never be
//! rendered, and the other templates are unaffected.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::TemplateError;
use crate::files::SHARED;
use crate::grammar::{file_references, find_css_parsed_as_comment};
use crate::template::Template;

/// Reports references to missing files, and CSS that is parsed as a template comment. A shared file is checked only if
/// this template uses it, because it may refer to files that exist only in the templates that use it.
pub fn find_warnings(template: &Template) -> Vec<TemplateError> {
    let files = &template.files;
    let texts: BTreeMap<&str, &str> =
        files.template_sources().map(|(path, text)| (path.as_str(), text.as_str())).collect();
    let known_paths: BTreeSet<&str> = texts.keys().copied().collect();
    let (mut unvisited_shared, mut pending_paths): (BTreeSet<&str>, BTreeSet<&str>) =
        known_paths.iter().copied().partition(|path| path.starts_with(SHARED));
    let mut warnings = Vec::new();
    let mut warn = |(file, line): (String, usize), message: String| {
        warnings.push(TemplateError { template: files.name.clone(), file, line, message, column: 0 });
    };
    while let Some(path) = pending_paths.pop_first() {
        // Search the original source, because preprocessing may drop comments.
        if let Some(comment) = files.files.get(path).and_then(|source| find_css_parsed_as_comment(source)) {
            warn((path.to_owned(), comment.line), comment.message);
        }
        for reference in file_references(texts[path]) {
            match reference.candidates.iter().find(|candidate| known_paths.contains(candidate.as_str())) {
                Some(target) => pending_paths.extend(unvisited_shared.take(target.as_str())),
                None if reference.is_optional => {}
                None => warn(template.source_location(path, reference.line), reference.not_found_message(&known_paths)),
            }
        }
    }
    warnings.sort();
    warnings.dedup();
    warnings
}
