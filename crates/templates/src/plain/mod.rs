//! Converts HTML to plain text, for recipients who do not read HTML.
//!
//! The sender can nest HTML arbitrarily deep, which costs a browser-style parser quadratic time and memory. So a single
//! pass first reduces the HTML to a small, balanced, shallow document with the same visible content, and only that
//! document is laid out as text.

mod links;
mod long_words;
pub(crate) mod sandboxed;
mod urls;
mod visibility;

use html2text::config;

use crate::RenderRules;
use crate::page::markup::html_comment_len;
use crate::text::with_trailing_newline;
use links::PlainTextDecorator;
use long_words::{LongWords, sanitize_markers};
pub use sandboxed::{add_text_part, is_simple};
use urls::ProtectedWords;
use visibility::Visibility;

/// Line width, as is usual for plain-text email.
const LINE_WIDTH: usize = 76;
/// Maximum HTML size in bytes. Mail clients clip at 102 KiB; an email with more HTML than this limit must supply its
/// own text part.
pub const MAX_HTML_BYTES: usize = 256 * 1024;
/// Maximum nesting depth. Deeper tags are dropped, but their text is preserved.
const MAX_DEPTH: usize = 32;

/// Converts an HTML email to text. Returns `None` if the HTML exceeds [`MAX_HTML_BYTES`] or layout fails.
#[must_use]
pub fn from_html(html: &str) -> Option<String> {
    convert(html, RenderRules::CURRENT)
}

/// Like [`from_html`], for a message that was accepted under `rules`.
pub(crate) fn convert(html: &str, rules: RenderRules) -> Option<String> {
    if html.len() > MAX_HTML_BYTES {
        return None;
    }
    let wrapped = if rules >= RenderRules::V3 {
        let visibility = (rules >= RenderRules::V4).then(Visibility::default);
        let (simplified, _) =
            HtmlSimplifier { keeps_urls: true, visibility, ..HtmlSimplifier::default() }.simplify(html);
        let (protected_html, words) = ProtectedWords::extract(&simplified)?;
        words.restore(&lay_out_without_loss(&protected_html)?)?
    } else {
        let (simplified, long_words) = HtmlSimplifier::default().simplify(&sanitize_markers(html));
        long_words.restore(&lay_out(&simplified, LINE_WIDTH)?)
    };
    let mut text = String::with_capacity(wrapped.len());
    let mut blank_line_count = 0;
    for line in wrapped.lines().map(str::trim_end) {
        blank_line_count = if line.is_empty() { blank_line_count + 1 } else { 0 };
        if blank_line_count < 2 && !(text.is_empty() && line.is_empty()) {
            text.push_str(line);
            text.push('\n');
        }
    }
    Some(with_trailing_newline(text))
}

/// The layout drops whatever a numbered list has outside its items, such as a nested list. If that happens, the lists
/// get bullets instead.
fn lay_out_without_loss(html: &str) -> Option<String> {
    let numbered = lay_out(html, LINE_WIDTH)?;
    if !html.contains("<ol>") {
        return Some(numbered);
    }
    let bulleted = lay_out(&html.replace("<ol>", "<ul>").replace("</ol>", "</ul>"), LINE_WIDTH)?;
    let content_length = |text: &str| text.chars().filter(|c| c.is_alphabetic() || !c.is_ascii()).count();
    Some(if content_length(&numbered) < content_length(&bulleted) { bulleted } else { numbered })
}

fn lay_out(html: &str, width: usize) -> Option<String> {
    let renderer = config::with_decorator(PlainTextDecorator::default());
    renderer.no_table_borders().no_link_wrapping().allow_width_overflow().string_from_read(html.as_bytes(), width).ok()
}

/// Maps a tag that affects text layout to its simplified equivalent.
fn simplified_tag_name(name: &str) -> Option<&'static str> {
    Some(match name {
        "p" => "p",
        "div" | "section" | "article" | "main" | "header" | "footer" | "center" | "address" | "figure" => "div",
        "h1" => "h1",
        "h2" => "h2",
        "h3" => "h3",
        "h4" | "h5" | "h6" | "caption" => "h4",
        "ul" => "ul",
        "ol" => "ol",
        "li" => "li",
        "blockquote" => "blockquote",
        "pre" => "pre",
        "table" => "table",
        "tr" => "tr",
        "td" | "th" => "td",
        "a" => "a",
        "br" => "br",
        "hr" => "hr",
        "img" => "img",
        _ => return None,
    })
}

/// Elements whose content is not shown to the reader.
const INVISIBLE_ELEMENTS: [&str; 5] = ["style", "script", "title", "template", "textarea"];
/// Further blocks, whose text would otherwise be joined to a URL before it.
const OTHER_BLOCKS: [&str; 5] = ["aside", "dd", "dt", "figcaption", "nav"];
/// Blocks whose text is joined to its neighbours' before [`RenderRules::V4`].
const RARE_BLOCKS: [&str; 6] = ["details", "dl", "fieldset", "form", "legend", "summary"];

#[derive(Default)]
struct HtmlSimplifier {
    output: String,
    /// Whether the output is for [`ProtectedWords`], which takes the place of `long_words`.
    keeps_urls: bool,
    long_words: LongWords,
    open_elements: Vec<&'static str>,
    /// For each open table, whether it is only for layout. A layout table's cells are rendered as blocks, because text
    /// columns would split links across lines.
    table_is_layout: Vec<bool>,
    /// `None` before [`RenderRules::V4`], when `hidden_element` does its job.
    visibility: Option<Visibility>,
    /// The name of the hidden element being skipped, and how many elements of that name are open.
    hidden_element: Option<(String, usize)>,
}

struct HtmlTag<'a> {
    name: String,
    is_end: bool,
    attributes: &'a str,
}

impl HtmlSimplifier {
    fn simplify(mut self, html: &str) -> (String, LongWords) {
        let mut rest = html;
        while let Some(offset) = rest.find('<') {
            self.push_text(&rest[..offset]);
            rest = self.consume_markup(&rest[offset..]);
        }
        self.push_text(rest);
        self.close_to_depth(0);
        (self.output, self.long_words)
    }

    fn push_text(&mut self, text: &str) {
        if self.hidden_element.is_none() && !self.visibility.as_ref().is_some_and(Visibility::is_hidden) {
            let text = self.extract_long_words(text);
            self.output.push_str(&text);
        }
    }

    fn extract_long_words(&mut self, text: &str) -> String {
        if self.keeps_urls { text.to_owned() } else { self.long_words.extract(text) }
    }

    /// Consumes the markup that starts with `<` and returns the remaining input.
    fn consume_markup<'a>(&mut self, input: &'a str) -> &'a str {
        if let Some(length) = html_comment_len(input) {
            return &input[length..];
        }
        match input.as_bytes().get(1) {
            Some(b'!' | b'?') => input.split_once('>').map_or("", |(_, after)| after),
            Some(b'/' | b'a'..=b'z' | b'A'..=b'Z') => {
                let Some((tag, after)) = parse_tag(input, self.visibility.is_some()) else { return "" };
                let is_invisible = !tag.is_end && INVISIBLE_ELEMENTS.contains(&tag.name.as_str());
                if !is_invisible {
                    self.handle_tag(&tag);
                    return after;
                }
                let rest = skip_past_end_tag(after, &tag.name);
                if let Some(visibility) = &mut self.visibility
                    && tag.name == "style"
                    && find_attribute(tag.attributes, "media").is_none_or(|media| matches!(media, "all" | "screen"))
                {
                    visibility.read_style_sheet(&after[..after.len() - rest.len()]);
                }
                rest
            }
            _ => {
                self.push_text("&lt;");
                &input[1..]
            }
        }
    }

    fn handle_tag(&mut self, tag: &HtmlTag<'_>) {
        if self.visibility.as_mut().is_some_and(|visibility| !visibility.admit(tag)) {
            return;
        }
        if let Some((name, depth)) = &mut self.hidden_element {
            if *name == tag.name {
                *depth = if tag.is_end { *depth - 1 } else { *depth + 1 };
            }
            if *depth == 0 {
                self.hidden_element = None;
            }
            return;
        }
        let is_other_block = self.keeps_urls && OTHER_BLOCKS.contains(&tag.name.as_str())
            || self.visibility.is_some() && RARE_BLOCKS.contains(&tag.name.as_str());
        let other_block = is_other_block.then_some("div");
        let Some(name) = simplified_tag_name(&tag.name).or(other_block) else { return };
        let name = self.effective_tag(name, tag);
        match name {
            "br" | "hr" => self.output.push_str(if name == "br" { "<br>" } else { "<hr>" }),
            // An image is replaced by its alt text, if any.
            "img" => {
                self.output.push_str(&find_attribute(tag.attributes, "alt").unwrap_or_default().replace('<', "&lt;"))
            }
            _ if tag.is_end => {
                if let Some(depth_index) = self.open_elements.iter().rposition(|open_name| *open_name == name) {
                    self.close_to_depth(depth_index);
                }
            }
            _ if self.visibility.is_none() && is_hidden(tag.attributes) => {
                self.hidden_element = Some((tag.name.clone(), 1))
            }
            _ => self.open_element(name, tag.attributes),
        }
    }

    /// Returns the tag to emit: the parts of a layout table become `div` blocks.
    fn effective_tag(&mut self, name: &'static str, tag: &HtmlTag<'_>) -> &'static str {
        let is_layout = match name {
            "table" if tag.is_end => self.table_is_layout.pop().unwrap_or(false),
            "table" => {
                let role = find_attribute(tag.attributes, "role").unwrap_or_default();
                let is_layout = role.eq_ignore_ascii_case("presentation");
                self.table_is_layout.push(is_layout);
                is_layout
            }
            "tr" | "td" => self.table_is_layout.last().copied().unwrap_or(false),
            _ => false,
        };
        if is_layout { "div" } else { name }
    }

    fn open_element(&mut self, name: &'static str, attributes: &str) {
        // HTML's implicit closing: a block closes a paragraph, a link closes a link, and a list item, cell or row
        // closes the previous one.
        let implicit_close_depth = match name {
            "a" => self.open_elements.iter().rposition(|open_name| *open_name == "a"),
            "li" | "td" | "tr" => {
                self.open_elements.last().filter(|open_name| **open_name == name).map(|_| self.open_elements.len() - 1)
            }
            _ => self.open_elements.iter().position(|open_name| *open_name == "p"),
        };
        if let Some(depth) = implicit_close_depth {
            self.close_to_depth(depth);
        }
        // Links do not nest, so they add only one level.
        if self.open_elements.len() >= MAX_DEPTH && !(self.keeps_urls && name == "a") {
            self.output.extend(self.keeps_urls.then_some(' '));
            return;
        }
        self.open_elements.push(name);
        match find_attribute(attributes, "href").filter(|_| name == "a") {
            Some(href) => {
                let href = if href.starts_with('#') { href.to_owned() } else { self.extract_long_words(href) };
                self.output.push_str(&format!("<a href=\"{}\">", href.replace('"', "&quot;").replace('<', "&lt;")))
            }
            None => self.output.push_str(&format!("<{name}>")),
        }
    }

    fn close_to_depth(&mut self, depth: usize) {
        while self.open_elements.len() > depth {
            let name = self.open_elements.pop().unwrap_or_default();
            self.output.push_str(&format!("</{name}>"));
        }
    }
}

/// Parses the tag at the start of `input` and returns it with the remaining input, or `None` if it is unterminated.
/// With `quotes_follow_equals`, a quote elsewhere is an ordinary character, as it is for a browser.
fn parse_tag(input: &str, quotes_follow_equals: bool) -> Option<(HtmlTag<'_>, &str)> {
    let is_end = input[1..].starts_with('/');
    let tag_content = &input[1 + usize::from(is_end)..];
    let mut quote = None;
    let end = tag_content.bytes().enumerate().position(|(offset, byte)| match (quote, byte) {
        (None, b'>') => true,
        (None, b'"' | b'\'') if !quotes_follow_equals || tag_content[..offset].trim_end().ends_with('=') => {
            quote = Some(byte);
            false
        }
        (Some(open_quote), byte) => {
            if open_quote == byte {
                quote = None;
            }
            false
        }
        (None, _) => false,
    })?;
    let (tag_content, after) = (&tag_content[..end], &tag_content[end + 1..]);
    let name_end = tag_content.find(|c: char| !c.is_ascii_alphanumeric()).unwrap_or(tag_content.len());
    let (name, attributes) = tag_content.split_at(name_end);
    Some((HtmlTag { name: name.to_ascii_lowercase(), is_end, attributes }, after))
}

/// Returns the input after the end tag of an invisible element.
fn skip_past_end_tag<'a>(input: &'a str, name: &str) -> &'a str {
    let end = input.match_indices("</").find(|(offset, _)| {
        input
            .as_bytes()
            .get(offset + 2..offset + 2 + name.len())
            .is_some_and(|candidate| candidate.eq_ignore_ascii_case(name.as_bytes()))
    });
    end.and_then(|(offset, _)| input[offset..].split_once('>')).map_or("", |(_, after)| after)
}

/// Returns an attribute's value as written.
fn find_attribute<'a>(attributes: &'a str, attribute_name: &str) -> Option<&'a str> {
    let mut rest = attributes;
    loop {
        rest = rest.trim_start_matches(|c: char| c.is_ascii_whitespace() || c == '/' || c == '=');
        let name_end = rest.find(|c: char| c.is_ascii_whitespace() || c == '=' || c == '/').unwrap_or(rest.len());
        if name_end == 0 {
            return None;
        }
        let name = &rest[..name_end];
        rest = rest[name_end..].trim_start();
        let mut value = "";
        if let Some(after_equals) = rest.strip_prefix('=') {
            let after_equals = after_equals.trim_start();
            let quote = after_equals.chars().next().filter(|c| matches!(c, '"' | '\''));
            let quote_len = usize::from(quote.is_some());
            let is_delimiter = |c: char| quote.map_or(c.is_ascii_whitespace(), |quote| c == quote);
            let value_end =
                after_equals[quote_len..].find(is_delimiter).map_or(after_equals.len(), |at| quote_len + at);
            value = &after_equals[quote_len..value_end];
            rest = after_equals.get(value_end + quote_len..).unwrap_or_default();
        }
        if name.eq_ignore_ascii_case(attribute_name) {
            return Some(value);
        }
    }
}

/// Whether the attributes include an inline style with `display: none`.
fn is_hidden(attributes: &str) -> bool {
    find_attribute(attributes, "style").is_some_and(|style| {
        style.split(';').any(|declaration| {
            declaration.split_once(':').is_some_and(|(name, value)| {
                name.trim().eq_ignore_ascii_case("display") && value.trim().to_ascii_lowercase().starts_with("none")
            })
        })
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn converts_html_to_its_visible_text() {
        for (html, expected_text) in [
            ("<p>One</p><p>Two", "One\n\nTwo\n"),
            ("a<br>b<BR/>c", "a\nb\nc\n"),
            ("<P>x &lt; y &amp; 1 < 2</P>", "x < y & 1 < 2\n"),
            ("<style>p{}</style><script>if (a</b>) </script ><title>t</title>x", "x\n"),
            ("<!-- <p>no</p> --><!DOCTYPE html><?php no ?>yes", "yes\n"),
            ("<!-->a<!--->b<!-- no --!>c<!--!> no -->d", "abcd\n"),
            ("<div style='color:red; DISPLAY : none'><div>no</div>no</div>yes", "yes\n"),
            ("<a href='https://x.example/?a=1&amp;b=\"q\"'>go</a>.", "go <https://x.example/?a=1&b=\"q\">.\n"),
            ("<a href=https://x.example/ title=\"a>b\">go</a> <a name=x>there</a>", "go <https://x.example/> there\n"),
            ("<img src=x alt='A <mug>'> <img src=y>", "A <mug>\n"),
            ("<ul><li>one<li>two</ul><ol><li>first</ol>", "- one\n- two\n1. first\n"),
            ("<b>bold</b> <em>and</em> <span>plain</span>", "bold and plain\n"),
            ("<blockquote>said</blockquote>", "> said\n"),
            (
                "<table role=presentation><tr><td>a<td><a href='https://x.example/a/long/way/to/go'>b</a></table>c",
                "a\nb <https://x.example/a/long/way/to/go>\nc\n",
            ),
            ("<a href=\"never closed", "\n"),
            ("", "\n"),
        ] {
            assert_eq!(from_html(html).as_deref(), Some(expected_text), "{html}");
        }
        assert_eq!(from_html(&"x".repeat(MAX_HTML_BYTES + 1)), None);
        // Character references that imitate the placeholder of a long word.
        assert_eq!(from_html(&("x".repeat(100_000) + &" &#x100000;".repeat(20))), None);
    }

    /// Belfry's own links are about two hundred characters long, and a link split across lines does not work.
    #[test]
    fn long_links_are_never_wrapped() {
        let token = "0123456789abcdef".repeat(20);
        let link = format!("https://shop.example/u/{token}?a=1&b=2");
        let escaped_link = link.replace('&', "&amp;");
        let html = format!(
            "<p>Some words before it, so that the line is full soon: <a href=\"{escaped_link}\">here</a> and \
             {escaped_link}.</p><blockquote>{escaped_link}</blockquote><ul><li>{escaped_link}</ul><p>\u{10fffc}0\u{100000}</p>"
        );
        for (rules, end) in [(RenderRules::V2, "\u{fffd}0\u{100000}\n"), (RenderRules::V3, "\u{10fffc}0\u{100000}\n")] {
            let text = convert(&html, rules).unwrap();
            assert_eq!(text.matches(&link).count(), 4, "{text}");
            assert!(text.contains(&format!("<{link}>")) && text.contains(&format!("> {link}\n")), "{text}");
            assert!(text.contains(&format!("- {link}\n")) && text.ends_with(end), "{text}");
            // All other lines are still wrapped at the usual width.
            assert!(text.lines().all(|line| line.chars().count() <= LINE_WIDTH || line.contains(&token)), "{text}");
        }
    }

    #[test]
    fn deep_nesting_is_bounded() {
        for fragment in [
            "<div>",
            "<b id=1>",
            "<ul><li>",
            "<blockquote>",
            "<font><p>x",
            "<a href=x><p>",
            "<table><tr><td>",
            "<div><a></div>",
            "<!--",
            "<p/",
            "</",
        ] {
            let (simplified, _) =
                HtmlSimplifier::default().simplify(&(fragment.repeat(MAX_HTML_BYTES / fragment.len()) + ">"));
            let (mut current_depth, mut max_depth) = (0_i64, 0);
            for (at, _) in simplified.match_indices('<').filter(|(at, _)| !simplified[at + 1..].starts_with("br")) {
                current_depth += if simplified[at + 1..].starts_with('/') { -1 } else { 1 };
                max_depth = max_depth.max(current_depth);
            }
            assert_eq!(current_depth, 0, "{fragment}");
            assert!(max_depth <= 32, "{fragment}: {max_depth}");
        }
        let deeply_nested_html = "<div>".repeat(MAX_HTML_BYTES / 10) + "end";
        assert_eq!(from_html(&deeply_nested_html).as_deref(), Some("end\n"));
    }

    proptest! {
        #[test]
        fn arbitrary_markup_converts_to_text(html in "(<|</|>|\"|'|=| |a|p|div|li|td|table|href|style|&amp;|<!--|-->|é|[a-z]{1,3}){0,60}") {
            prop_assert!(from_html(&html).is_some_and(|text| text.ends_with('\n')));
        }
    }
}
