//! Finds the fields of a message's data that its template does not read, which are often misspelt.

use crate::TemplateCatalog;
use crate::json::{JsonKind, RawJson};

const MAX_FIELDS: usize = 100;

fn is_within(path: &str, outer: &str) -> bool {
    path.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

fn collect(object: RawJson<'_>, prefix: &str, read_paths: &[&str], unused: &mut Vec<String>) {
    for (name, value) in object.members() {
        let path = format!("{prefix}{name}");
        if unused.len() == MAX_FIELDS || read_paths.iter().any(|read| is_within(&path, read)) {
            continue;
        }
        if !read_paths.iter().any(|read| is_within(read, &path)) {
            unused.push(path);
        } else if value.kind() == JsonKind::Object {
            collect(value, &format!("{path}."), read_paths, unused);
        }
    }
}

impl TemplateCatalog {
    /// Returns the first paths in `data` that no file of the version reads, such as `order.note`. A list counts as a
    /// whole. Returns nothing for a version that is not in memory.
    #[must_use]
    pub fn unused_fields(&self, version: &str, data: RawJson<'_>) -> Vec<String> {
        let Some(template) = self.find_version(version) else { return Vec::new() };
        let mut read_paths = Vec::from_iter(template.compiled().variables.values().flatten().map(String::as_str));
        // The compiler takes a name that is set for a local variable, even if `set` only gives a field its default.
        for (_, text) in template.files.template_sources() {
            read_paths.extend(text.split("set ").skip(1).filter_map(|rest| Some(rest.split_once('=')?.0.trim())));
        }
        let mut unused = Vec::new();
        collect(data, "", &read_paths, &mut unused);
        unused
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_is_unused_unless_a_path_leads_to_it_or_through_it() {
        let data =
            r#"{"order": {"id": 1, "ids": 2, "note": {"a": 3}}, "items": [{"x": 4}], "user": {"y": 5}, "use": 6}"#;
        let mut unused = Vec::new();
        collect(RawJson::from_valid(data), "", &["order.id", "items.length", "user", "absent"], &mut unused);
        assert_eq!(unused, ["order.ids", "order.note", "use"]);
    }
}
