//! Finds images that email clients do not show, or that are not described. It reads the rendered sample, so it covers
//! HTML, MJML and Markdown.

use super::TemplateLinter;
use crate::page::markup::{HtmlToken, tokenize_html};

/// Each finding costs a pass over the template's files.
const MAX_FINDINGS: usize = 10;
/// What the dashboard's editor inserts with an image.
const PLACEHOLDER_ALT_TEXT: &str = "Description";

impl TemplateLinter<'_> {
    pub(super) fn check_images(&mut self, html: &str, body_path: &str) {
        let tokens = tokenize_html(html);
        let image_attributes = |name: &'static str| {
            tokens.iter().filter_map(move |token| match token {
                HtmlToken::Start(tag) if tag.name == "img" => Some(html[tag.attribute(name)?.value.clone()?].trim()),
                _ => None,
            })
        };
        for (url, problem) in
            image_attributes("src").filter_map(|url| Some((url, url_problem(url)?))).take(MAX_FINDINGS)
        {
            let message = format!("{problem}; use a full https:// URL, or attach the image and write `cid:<file>`");
            self.warn_at_text("image_source", url, body_path, message);
        }
        if let Some(alt) = image_attributes("alt").find(|alt| alt.eq_ignore_ascii_case(PLACEHOLDER_ALT_TEXT)) {
            let message = "an image still has the placeholder text \"Description\", which screen readers say and clients \
                           that block images show; describe the image";
            self.warn_at_text("image_alt", alt, body_path, message.into());
        }
    }
}

fn url_problem(url: &str) -> Option<&'static str> {
    let scheme = url.split_once(':').map(|(scheme, _)| scheme).filter(|scheme| !scheme.contains(['/', '?']));
    match scheme {
        Some(scheme) if scheme.eq_ignore_ascii_case("data") => Some("Gmail does not show an image with a `data:` URL"),
        None if !url.is_empty() => Some("email clients cannot load an image from a relative URL"),
        _ => None,
    }
}
