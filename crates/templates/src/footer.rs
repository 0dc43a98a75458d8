//! The unsubscribe link at the end of an email whose author cannot place it.

use belfry_domain::delivery::PRIMARY_SLOT;

use crate::inputs::{ContentSource, RenderInputs};

/// The footer's link text in the languages of the unsubscribe page. The first is the default.
const UNSUBSCRIBE_LABELS: [(&str, &str); 6] = [
    ("en", "Unsubscribe"),
    ("de", "Abbestellen"),
    ("es", "Darse de baja"),
    ("fr", "Se désabonner"),
    ("nl", "Afmelden"),
    ("sv", "Avsluta prenumeration"),
];

pub fn unsubscribe_label(locale: &str) -> &'static str {
    let language = locale.split('-').next().unwrap_or_default();
    let translation = UNSUBSCRIBE_LABELS.into_iter().find(|(tag, _)| tag.eq_ignore_ascii_case(language));
    translation.unwrap_or(UNSUBSCRIBE_LABELS[0]).1
}

impl RenderInputs {
    /// Appends the recipient's unsubscribe link, if there is one, to inline content. Every delivery shares that content,
    /// so call this only if the email is the only one.
    pub fn append_unsubscribe_footer(&mut self) {
        let ContentSource::Inline(inline) = &mut self.source else { return };
        let Some(url) = self.links.as_ref().and_then(|links| links.unsubscribe_url(PRIMARY_SLOT)) else { return };
        let label = unsubscribe_label(self.locale.as_deref().unwrap_or_default());
        if let Some(text) = &mut inline.text {
            *text = format!("{}\n\n{label}: {url}\n", text.trim_end());
        }
        if let Some(html) = &mut inline.html {
            let end = html.to_ascii_lowercase().rfind("</body").unwrap_or(html.len());
            html.insert_str(end, &format!(r#"<p style="font-size:13px;"><a href="{url}">{label}</a></p>"#));
        }
    }
}
