//! Checks that email in a class that allows unsubscribing contains an unsubscribe link.

use std::collections::BTreeSet;

use belfry_domain::ChannelKind;

use super::{LintLevel, TemplateLinter};
use crate::files::{HTML, META, MJML, TEXT};
use crate::page::elements::referenced_files;
use crate::template::{LINK_VARIABLES, Template};

impl TemplateLinter<'_> {
    pub(super) fn check_unsubscribe(&mut self) {
        let classes = self.classes;
        let meta = &self.template.meta;
        let Some(class) = meta.class.clone() else { return };
        let Some(page) = classes.get(&class) else {
            let class_names: Vec<&str> = classes.keys().map(String::as_str).collect();
            let message =
                format!("`{class}` is not a configured class; configured classes: {}", class_names.join(", "));
            self.add_finding(LintLevel::Warning, "unknown_class", (META, 0), message);
            return;
        };
        if !page.offers_unsubscribe {
            return;
        }
        for path in self.template.bodies_without_unsubscribe() {
            let message =
                format!("email in class {class} should include an unsubscribe link: {{{{ belfry.unsubscribe_url }}}}");
            self.add_finding(LintLevel::Warning, "missing_unsubscribe", (&path, 0), message);
        }
    }
}

impl Template {
    /// Returns the paths of the email bodies that have no unsubscribe link.
    pub(crate) fn bodies_without_unsubscribe(&self) -> Vec<String> {
        if !self.meta.channels.contains(&ChannelKind::Email) {
            return Vec::new();
        }
        let is_body = |path: &str| [TEXT, HTML, MJML].contains(&path.rsplit('/').next().unwrap_or_default());
        let body_paths = self.compiled().variables.keys().filter(|path| is_body(path) && !path.starts_with('_'));
        body_paths.filter(|path| !self.has_unsubscribe_link(path)).cloned().collect()
    }

    /// Whether a file, or any file it includes, uses the unsubscribe or preferences link.
    fn has_unsubscribe_link(&self, path: &str) -> bool {
        let (mut visited_paths, mut pending) = (BTreeSet::new(), vec![path.to_owned()]);
        while let Some(path) = pending.pop() {
            let variables = self.compiled().variables.get(&path).map_or(&[][..], Vec::as_slice);
            if variables.iter().any(|name| LINK_VARIABLES.contains(&name.as_str())) {
                return true;
            }
            let text = self.files.template_sources().find(|(file_path, _)| **file_path == path);
            let included_paths = text.map(|(_, text)| referenced_files(text)).unwrap_or_default();
            pending.extend(included_paths.into_iter().filter(|name| visited_paths.insert(name.clone())));
        }
        false
    }
}
