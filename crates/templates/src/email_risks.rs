//! Finds what would make an email be clipped or taken for phishing. Both depend on tracking, which follows rendering.

use std::fmt;

use belfry_core::message::EmailMessage;
use belfry_domain::engagement::Track;

use crate::RenderRules;
use crate::page::markup::{HtmlToken, tokenize_html};
use crate::tracking::{Tracking, add_tracking};

/// Gmail hides the HTML beyond this size behind a link.
const GMAIL_CLIP_BYTES: usize = 102 * 1024;
/// Starts each stand-in for a tracked link. It is as long as a typical base URL with `/u/` and `/click`.
const TRACKED_PREFIX: &str = "https://tracked-link.example.invalid/u/";
/// What sealing adds to a link's target: a format, a delivery, a key id, a nonce and a tag.
const SEALED_BYTES: usize = 45;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EmailRisk {
    Clipped {
        html_bytes: usize,
    },
    /// A tracked link shows this URL as its text.
    DisguisedLink(String),
}

/// Quotes nothing of the email, so it can be logged.
impl fmt::Display for EmailRisk {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Clipped { html_bytes } => write!(
                out,
                "the HTML has about {} KiB as it is sent, and Gmail hides what follows the first 102 KiB, usually with \
                 the unsubscribe link; shorten it",
                html_bytes.div_ceil(1024)
            ),
            Self::DisguisedLink(_) => out.write_str(
                "a tracked link shows a URL as its text and leads to another site, which spam filters count as \
                 phishing; use words as its text, or end its target with #notrack",
            ),
        }
    }
}

/// Returns the risks of a rendered email that will be tracked as `track` says.
#[must_use]
pub fn find_risks(email: &EmailMessage, track: &Track) -> Vec<EmailRisk> {
    let mut email = email.clone();
    let tracking =
        Tracking { track: track.clone(), base: String::new(), key: String::new(), rules: RenderRules::CURRENT };
    add_tracking(&mut email, &tracking, |target| {
        let sealed_bytes = SEALED_BYTES + target.map_or(0, |target| target.len());
        TRACKED_PREFIX.to_owned() + &"x".repeat(sealed_bytes * 4 / 3)
    });
    let html = email.html.unwrap_or_default();
    let clipping = (html.len() > GMAIL_CLIP_BYTES).then_some(EmailRisk::Clipped { html_bytes: html.len() });
    clipping.into_iter().chain(find_disguised_link(&html).map(EmailRisk::DisguisedLink)).collect()
}

fn find_disguised_link(html: &str) -> Option<String> {
    let mut is_in_tracked_link = false;
    for token in tokenize_html(html) {
        match token {
            HtmlToken::Start(tag) => {
                is_in_tracked_link |= tag.name == "a" && html[tag.range.clone()].contains(TRACKED_PREFIX);
                let text = html[tag.range.end..].split('<').next().unwrap_or_default().trim();
                let starts_with =
                    |prefix: &str| text.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix));
                if is_in_tracked_link && ["http://", "https://", "www."].into_iter().any(starts_with) {
                    return Some(text.to_owned());
                }
            }
            HtmlToken::End { name, .. } if name == "a" => is_in_tracked_link = false,
            HtmlToken::End { .. } | HtmlToken::RawText { .. } => {}
        }
    }
    None
}
