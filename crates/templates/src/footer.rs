//! The unsubscribe link at the end of an email whose author cannot place it.

use belfry_core::message::EmailMessage;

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

/// Appends the link to each body that has neither it nor the link to the preferences page, which begins with it.
pub fn append_unsubscribe_link(email: &mut EmailMessage, url: &str, locale: &str) {
    let label = unsubscribe_label(locale);
    let token = url.rsplit('/').next().unwrap_or(url);
    if !email.text.contains(token) {
        email.text = format!("{}\n\n{label}: {url}\n", email.text.trim_end());
    }
    if let Some(html) = email.html.as_mut().filter(|html| !html.contains(token)) {
        let end = html.to_ascii_lowercase().rfind("</body").unwrap_or(html.len());
        html.insert_str(
            end,
            &format!(r#"<p style="font-size:13px;text-align:center;"><a href="{url}">{label}</a></p>"#),
        );
    }
}
