//! Lints translations: checks what recipients in each locale actually receive.

use std::collections::BTreeSet;

use belfry_core::message::locale::is_locale;
use belfry_domain::ChannelKind;

use super::{LintLevel, TemplateLinter};
use crate::files::{HTML, HTML_SOURCES, MARKDOWN, PARTS, TEXT};

impl TemplateLinter<'_> {
    /// Reports locale folders that are never used.
    pub(super) fn check_locale_folders(&mut self) {
        let (template, mut unused_folders) = (self.template, Vec::new());
        let folders = template.files.files.keys().filter_map(|path| path.split_once('/')).map(|(folder, _)| folder);
        for folder in folders.filter(|folder| is_locale(folder)).collect::<BTreeSet<&str>>() {
            let is_same_locale = |other: &&str| other.eq_ignore_ascii_case(folder);
            let equivalent_folder =
                template.locales().into_iter().skip(1).find(is_same_locale).filter(|other| *other != folder);
            if is_same_locale(&template.meta.locale.as_str()) {
                unused_folders.push((
                    folder,
                    "never used: the template's default locale is read from the parent folder".to_owned(),
                ));
            } else if let Some(equivalent_folder) = equivalent_folder {
                unused_folders.push((folder, format!("never used: `{equivalent_folder}` is the same locale")));
            }
        }
        for (folder, message) in unused_folders {
            self.add_finding(LintLevel::Warning, "unread_part", (folder, 0), message);
        }
    }

    /// Reports the parts that are missing in each locale other than the default.
    pub(super) fn check_translations(&mut self) {
        let default_locale = self.template.meta.locale.as_str();
        let other_locales =
            self.template.locales().into_iter().filter(|locale| !locale.eq_ignore_ascii_case(default_locale));
        let locales: Vec<String> = other_locales.map(str::to_owned).collect();
        let has_email = self.template.meta.channels.contains(&ChannelKind::Email);
        let is_body = |part: &str| has_email && (part == TEXT || HTML_SOURCES.contains(&part));
        for locale in locales {
            for part in PARTS.iter().copied().filter(|part| !is_body(part)) {
                self.check_part_translated(&locale, part);
            }
            if has_email {
                self.check_body_translated(&locale);
            }
            self.check_copies(&locale);
        }
    }

    /// Reports the parts that were copied to the folder of another language, and still have all of the original's words.
    fn check_copies(&mut self, locale: &str) {
        let language = |tag: &str| tag.split('-').next().unwrap_or_default().to_ascii_lowercase();
        let template = self.template;
        if language(locale) == language(&template.meta.locale) {
            return;
        }
        let files = &template.files.files;
        // The other bodies of a Markdown template are compiled from it.
        let is_compiled = |part: &str| files.contains_key(MARKDOWN) && [TEXT, HTML].contains(&part);
        for part in PARTS.iter().filter(|part| !is_compiled(part)) {
            let path = format!("{locale}/{part}");
            if files.get(&path).is_some_and(|text| files.get(*part) == Some(text) && has_sentence(text)) {
                let message = format!("not translated: this file is the same as {part} in `{}`", template.meta.locale);
                self.add_finding(LintLevel::Warning, "partly_translated", (&path, 0), message);
            }
        }
    }

    fn has_part(&self, part: &str) -> bool {
        self.template.files.files.contains_key(part)
    }

    /// Checks the translation of a part whose locale fallback is independent of the other parts.
    fn check_part_translated(&mut self, locale: &str, part: &str) {
        // `de-AT` may rely on `de` for parts that are the same. `de/html.html` counts as a translation of `html.mjml`.
        let candidates: &[&str] = if HTML_SOURCES.contains(&part) { &HTML_SOURCES } else { &[part] };
        let is_translated = |part: &&str| self.template.find_file(locale, part).is_some_and(|path| path.contains('/'));
        if self.has_part(part) && !candidates.iter().any(is_translated) {
            self.report_untranslated(locale, part, "this part");
        }
    }

    fn report_untranslated(&mut self, locale: &str, part: &str, description: &str) {
        let message = format!(
            "not translated: recipients with locale `{locale}` get {description} in `{}`",
            self.template.meta.locale
        );
        self.add_finding(LintLevel::Warning, "missing_translation", (&format!("{locale}/{part}"), 0), message);
    }

    /// Checks the email body. Its text and HTML always come from the same folder, whatever other folders contain.
    fn check_body_translated(&mut self, locale: &str) {
        let (text_path, html_source_path) = self.template.find_body(locale);
        let folder_of = |path: &String| path.rsplit_once('/').map(|(folder, _)| folder.to_owned());
        let Some(body_folder) = text_path.as_ref().or(html_source_path.as_ref()).and_then(folder_of) else {
            for part in [TEXT].into_iter().chain(HTML_SOURCES).filter(|part| self.has_part(part)).collect::<Vec<_>>() {
                self.report_untranslated(locale, part, "this part");
            }
            return;
        };
        let used_in_chat = self.template.meta.channels.contains(&ChannelKind::Chat) && self.has_part(TEXT);
        if used_in_chat && self.template.find_file(locale, TEXT).is_some_and(|path| !path.contains('/')) {
            self.report_untranslated(locale, TEXT, "this part in chat");
        }
        // If the body comes from a fallback locale's folder, its problems are reported for that locale only.
        if body_folder != locale {
            return;
        }
        if html_source_path.is_none() && HTML_SOURCES.iter().any(|part| self.has_part(part)) {
            let message = format!(
                "email in locale `{locale}` has no HTML part: text and HTML are taken from the same folder, and \
                 `{body_folder}/` has only the text"
            );
            self.add_finding(LintLevel::Warning, "missing_html", (&format!("{body_folder}/{HTML}"), 0), message);
        }
        if text_path.is_none() && self.has_part(TEXT) && !self.has_part(&format!("{body_folder}/{MARKDOWN}")) {
            let html_path = html_source_path.unwrap_or_default();
            let message = format!(
                "email in locale `{locale}` has a text part generated from {html_path}; a hand-written one reads \
                 better"
            );
            self.add_finding(LintLevel::Warning, "missing_text", (&format!("{body_folder}/{TEXT}"), 0), message);
        }
    }
}

/// Whether three words follow each other outside of all tags. A file with only variables or a name needs no translation.
fn has_sentence(source: &str) -> bool {
    let mut text = source.to_owned();
    for (start, end) in [("{{", "}}"), ("{%", "%}"), ("{#", "#}"), ("<style", "</style>"), ("<", ">")] {
        let mut parts = text.split(start);
        let first = parts.next().unwrap_or_default().to_owned();
        text = parts.fold(first, |kept, part| kept + " . " + part.split_once(end).unwrap_or_default().1);
    }
    let is_word =
        |word: &&str| word.trim_matches(['"', ',', '.', '!', '?']).chars().all(char::is_alphabetic) && word.len() > 1;
    Vec::from_iter(text.split_whitespace()).windows(3).any(|words| words.iter().all(is_word))
}
