//! Checks the size and the links of a rendered sample.

use belfry_core::message::sms::{CostlyCharacter, count_sms_segments};
use belfry_core::message::{EmailMessage, RenderedContent};
use belfry_domain::engagement::Track;

use super::{LintLevel, TemplateLinter};
use crate::email_risks::{EmailRisk, find_risks};
use crate::files::{HTML, MARKDOWN, META, SMS};
use crate::preview::decoded_len;

/// Total attachment size in bytes above which the lint reports an email, since every recipient downloads it.
const LARGE_ATTACHMENTS_BYTES: usize = 256 * 1024;

impl TemplateLinter<'_> {
    pub(super) fn check_message(&mut self, message: &RenderedContent, locale: &str) {
        match message {
            RenderedContent::Sms { text, .. } => self.check_sms(text, locale),
            RenderedContent::Email(email) => self.check_email(email, locale),
            _ => {}
        }
    }

    fn check_sms(&mut self, text: &str, locale: &str) {
        let path = self.template.find_file(locale, SMS).unwrap_or_else(|| SMS.to_owned());
        if let Some(costly) = CostlyCharacter::find(text) {
            let character = costly.character.to_string();
            let is_visible = costly.character.escape_debug().len() == 1;
            let name = if is_visible { character.as_str() } else { "this invisible character" };
            self.warn_at_text("sms_character", &character, &path, format!("{costly}; replace {name}"));
        } else if let count @ 2.. = count_sms_segments(text) {
            self.add_finding(
                LintLevel::Info,
                "sms_parts",
                (&path, 0),
                format!("the sample needs {count} SMS segments"),
            );
        }
    }

    fn check_email(&mut self, email: &EmailMessage, locale: &str) {
        let html_path = self.template.find_body(locale).1.unwrap_or_default();
        let markdown_path = html_path.replace(HTML, MARKDOWN);
        let body_path = if self.template.files.contains(&markdown_path) { markdown_path } else { html_path };
        self.check_images(email.html.as_deref().unwrap_or_default(), &body_path);
        for risk in find_risks(email, &self.possible_tracking()) {
            match &risk {
                EmailRisk::Clipped { .. } => {
                    self.add_finding(LintLevel::Warning, "large_mail", (&body_path, 0), risk.to_string());
                }
                EmailRisk::DisguisedLink(url) => self.warn_at_text("tracked_url", url, &body_path, risk.to_string()),
            }
        }
        let attached_bytes: usize = email.attachments.iter().map(decoded_len).sum();
        if attached_bytes > LARGE_ATTACHMENTS_BYTES {
            let message = format!("every email carries {} KiB of attachments", attached_bytes.div_ceil(1024));
            self.add_finding(LintLevel::Info, "large_mail", (META, 0), message);
        }
    }

    /// Returns what the template's class tracks. A template that names none may be sent in any class.
    fn possible_tracking(&self) -> Track {
        let class = self.template.meta.class.as_ref();
        let pages = self.classes.iter().filter(|(name, _)| class.is_none_or(|class| class == *name));
        pages.flat_map(|(_, page)| page.track.iter().copied()).collect()
    }
}
