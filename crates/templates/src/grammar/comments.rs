//! Explains a `{#` that was not meant as a comment. Minified CSS contains `{#` wherever an id selector follows a brace.

use minijinja::machinery::tokenize;

use super::GrammarError;
use crate::language::syntax;
use crate::page::tags::{TemplateTagKind, find_template_tags};

const CSS_ADVICE: &str = "if it is CSS, write `{ #` with a space, or put the CSS between {% raw %} and {% endraw %}";

/// Locates the comment that `text` does not close. The engine reports only the end of the file.
pub(super) fn unclosed_comment_error(text: &str) -> GrammarError {
    let last_token = tokenize(text, false, syntax()).map_while(Result::ok).last();
    let tokens_end = last_token.map_or(0, |(_, span)| span.end_offset as usize);
    let start = find_unclosed_comment(text, tokens_end).unwrap_or(text.len());
    let message = format!("`{{#` begins a comment that is never closed with `#}}`; {CSS_ADVICE}");
    GrammarError { line: line_at(text, start), message, column: 0 }
}

/// Returns the offset of the first `{#` from `position` on that no `#}` closes.
fn find_unclosed_comment(text: &str, mut position: usize) -> Option<usize> {
    loop {
        let start = position + text.get(position..)?.find("{#")?;
        let body_start = start + "{#".len();
        let Some(length) = text[body_start..].find("#}") else { return Some(start) };
        position = body_start + length + "#}".len();
    }
}

/// Finds a comment that begins inside a `<style>` and ends after it. This happens when a `{#` in CSS is closed by
/// the `#}` of a later, real comment; everything in between would be missing from the email.
#[must_use]
pub fn find_css_parsed_as_comment(text: &str) -> Option<GrammarError> {
    if !text.contains("{#") {
        return None;
    }
    let tag = find_template_tags(text).into_iter().find(|tag| {
        let source = text[tag.range.clone()].to_ascii_lowercase();
        let ends_after_style_element = source.split_once("</style").is_some_and(|(css, _)| !css.contains("<style"));
        let starts_like_selector = source.strip_prefix("{#").is_some_and(|rest| rest.starts_with(char::is_alphabetic));
        tag.kind == TemplateTagKind::CommentOrRaw && starts_like_selector && ends_after_style_element
    })?;
    let message = format!(
        "`{{#` begins a comment that hides everything up to line {}; {CSS_ADVICE}",
        line_at(text, tag.range.end)
    );
    Some(GrammarError { line: line_at(text, tag.range.start), message, column: 0 })
}

fn line_at(text: &str, offset: usize) -> usize {
    text[..offset].matches('\n').count() + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unclosed_comment_is_reported_where_it_opens() {
        for (text, line) in [("a\n{#}\n\nb", 2), ("{# a\n{#}{# b\n\nc", 2), ("{# a\n#}{#}\n\nb", 2)] {
            assert_eq!(unclosed_comment_error(text).line, line, "{text}");
        }
    }
}
