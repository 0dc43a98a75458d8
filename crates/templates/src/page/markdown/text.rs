//! Writes running text: the author's URLs become links, and values keep their line breaks.

use minijinja::machinery::{Token, tokenize};

use super::html::{LINK, escape};
use super::statements::WORD_BOUNDARY;
use crate::language::syntax;
use crate::page::tags::{MaskedText, Placeholder, TemplateTagKind};
use crate::tracking::text_links;

pub struct TextWriter<'a> {
    masked: &'a MaskedText,
    source: &'a str,
    /// Whether the text is between `{% set name %}` and `{% endset %}`, and so may be used in a URL.
    is_captured: bool,
}

impl<'a> TextWriter<'a> {
    pub const fn new(masked: &'a MaskedText, source: &'a str) -> Self {
        Self { masked, source, is_captured: false }
    }

    pub fn prose(&mut self, text: &str, is_in_link: bool) -> String {
        let mut html = String::new();
        let mut parts = text.split(WORD_BOUNDARY).peekable();
        while let Some(part) = parts.next() {
            match self.statement(part) {
                Some(("set", tag)) => self.is_captured |= !tag.contains('='),
                Some(("endset", _)) => self.is_captured = false,
                _ => {}
            }
            let may_continue = matches!(parts.peek().and_then(|next| self.statement(next)), Some(("if" | "for", _)));
            let mut links = if is_in_link || self.is_captured { Vec::new() } else { text_links(part) };
            links.pop_if(|link| may_continue && !part[link.range.end..].contains(' '));
            let mut copied_until = 0;
            for link in links {
                html += &self.keep_line_breaks(&part[copied_until..link.range.start]);
                copied_until = link.range.end;
                html += &anchor(&escape(&part[link.range]));
            }
            html += &self.keep_line_breaks(&part[copied_until..]);
        }
        html
    }

    /// The engine removes the line break after a statement, which is right only if the line has nothing else.
    pub fn code(&self, text: &str) -> String {
        let write_line = |line: &str| {
            let has_text =
                line.split(WORD_BOUNDARY).any(|part| !part.trim().is_empty() && self.statement(part).is_none());
            let loses_break = has_text && line.trim_end_matches('\n').ends_with(WORD_BOUNDARY);
            escape(line) + if loses_break { "\n" } else { "" }
        };
        text.split_inclusive('\n').map(write_line).collect()
    }

    /// Writes `<{{ value }}>`. It is a link only if the value is a web URL, because it is often an email address.
    pub fn autolink(&self, html: &str) -> Option<String> {
        let value = html.strip_prefix('<')?.strip_suffix('>')?;
        self.masked.placeholders(value).first().filter(|tag| tag.range.len() == value.len())?;
        Some(format!(
            "{{% set belfry_url %}}{value}{{% endset %}}\
             {{% if belfry_url is startingwith('https://') or belfry_url is startingwith('http://') %}}{}\
             {{% else %}}&lt;{value}&gt;{{% endif %}}",
            anchor(value)
        ))
    }

    /// Returns the keyword and the source, if the text between two word boundaries is a statement.
    fn statement(&self, part: &str) -> Option<(&'a str, &'a str)> {
        let tag = &self.masked.tags()[self.masked.placeholders(part).first()?.tag_index];
        let TemplateTagKind::Statement(keyword) = &tag.kind else { return None };
        Some((keyword, &self.source[tag.range.clone()]))
    }

    fn keep_line_breaks(&self, text: &str) -> String {
        let mut html = escape(text);
        for Placeholder { tag_index, range } in self.masked.placeholders(&html).into_iter().rev() {
            let tag = &self.masked.tags()[tag_index];
            let source = &self.source[tag.range.clone()];
            if tag.kind == TemplateTagKind::Value && !self.is_captured && !prints_html(source) {
                let start = if source.starts_with("{{-") { "{%-" } else { "{%" };
                let end = if source.ends_with("-}}") { "-%}" } else { "%}" };
                html.insert_str(range.end, &format!("{{% endfilter {end}"));
                html.insert_str(range.start, &format!(r"{start} filter replace('\n', '<br>'|safe) %}}"));
            }
        }
        html
    }
}

fn anchor(url: &str) -> String {
    format!("<a href=\"{url}\" {LINK}>{url}</a>")
}

/// Whether a tag uses `safe` or calls a macro.
fn prints_html(tag: &str) -> bool {
    let tokens = Vec::from_iter(tokenize(tag, false, syntax()).map_while(Result::ok).map(|(token, _)| token));
    tokens.windows(3).any(|tokens| {
        matches!(
            tokens,
            [Token::Pipe, Token::Ident("safe"), _]
                | [Token::VariableStart | Token::Dot, Token::Ident(_), Token::ParenOpen]
        )
    })
}
