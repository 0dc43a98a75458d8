//! Matches the `cid:` URLs in an email's HTML with the Content-IDs of its parts.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use belfry_core::message::mail::is_content_id;
use belfry_domain::{hex, sha256};
use percent_encoding::percent_decode_str;

const SCHEME: &str = "cid:";

pub(super) struct InlineImages<'h> {
    html: &'h str,
    /// The byte ranges at which the HTML refers to each Content-ID.
    references: BTreeMap<String, Vec<Range<usize>>>,
    seen_ids: BTreeSet<String>,
    /// References to rewrite, each with its new id, because the part is sent with a different Content-ID.
    replacements: Vec<(Range<usize>, String)>,
}

impl<'h> InlineImages<'h> {
    pub(super) fn new(html: &'h str) -> Self {
        Self { html, references: find_references(html), seen_ids: BTreeSet::new(), replacements: Vec::new() }
    }

    /// Returns the Content-ID with which to send a part that came with `id`. Returns `None` if the HTML does not
    /// reference the part, which makes it an attachment: some programs give every part an id.
    pub(super) fn assign_id(&mut self, id: &str) -> Option<String> {
        let ranges = self.references.remove(id).or_else(|| self.references.remove(&unescape(id)));
        let is_referenced = ranges.is_some() || self.html.contains(&format!("{SCHEME}{id}"));
        if !is_referenced || !self.seen_ids.insert(id.to_owned()) {
            return None;
        }
        if is_content_id(id) {
            return Some(id.to_owned());
        }
        let replacement = format!("{}@belfry", hex(&sha256(id)[..12]));
        self.replacements.extend(ranges?.into_iter().map(|range| (range, replacement.clone())));
        Some(replacement)
    }

    /// Returns the HTML with its references rewritten to the assigned ids.
    pub(super) fn into_html(mut self) -> String {
        self.replacements.sort_by_key(|(range, _)| range.start);
        let (mut html, mut copied_until) = (String::with_capacity(self.html.len()), 0);
        for (range, id) in &self.replacements {
            html.push_str(&self.html[copied_until..range.start]);
            html.push_str(id);
            copied_until = range.end;
        }
        html + &self.html[copied_until..]
    }
}

/// Finds the `cid:` URLs in attributes and styles. The ranges exclude the scheme.
fn find_references(html: &str) -> BTreeMap<String, Vec<Range<usize>>> {
    let lowercase_html = html.to_ascii_lowercase();
    let mut references: BTreeMap<String, Vec<Range<usize>>> = BTreeMap::new();
    let mut search_from = 0;
    while let Some(offset) = lowercase_html[search_from..].find(SCHEME) {
        let quote = html[..search_from + offset].chars().next_back().filter(|c| matches!(c, '"' | '\''));
        let start = search_from + offset + SCHEME.len();
        let is_end = |c: char| match quote {
            Some(quote) => c == quote,
            None => c.is_ascii_whitespace() || matches!(c, '"' | '\'' | ')' | '<' | '>'),
        };
        search_from = html[start..].find(is_end).map_or(html.len(), |length| start + length);
        // In a style attribute, the URL may be in escaped quotes.
        let url = html[start..search_from].trim_end_matches("&quot;");
        references.entry(unescape(url)).or_default().push(start..start + url.len());
    }
    references
}

/// Decodes `&amp;` and the percent-encoding of a `cid:` URL (RFC 2392).
fn unescape(url: &str) -> String {
    percent_decode_str(&url.replace("&amp;", "&")).decode_utf8_lossy().into_owned()
}
