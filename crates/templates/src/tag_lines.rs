//! Removes trailing spaces and tabs (blanks) after a tag that is alone on its line. The engine drops such a line only
//! if the line break follows the tag directly, and the blanks are invisible in an editor.
//!
//! This changes source files when they are loaded, not the engine's syntax, so stored versions render as before.

use crate::files::{META, SAMPLE, TemplateFiles, is_attachment};
use crate::page::tags::{TemplateTag, TemplateTagKind, find_template_tags};

const BLANKS: [char; 2] = [' ', '\t'];

/// Trims every file that is written in the template language.
pub fn trim_files(files: &mut TemplateFiles) {
    for (path, text) in &mut files.files {
        let has_trailing_blanks = text.contains(" \n") || text.contains("\t\n");
        if has_trailing_blanks && path != META && !path.ends_with(SAMPLE) && !is_attachment(path) {
            *text = trim_tag_lines(text);
        }
    }
}

fn trim_tag_lines(text: &str) -> String {
    let mut trimmed = String::with_capacity(text.len());
    let mut copied_until = 0;
    // The end offset of the previous tag, if its line has printed nothing up to that offset.
    let mut no_output_until = None;
    for tag in find_template_tags(text) {
        let text_before = text[..tag.range.start].trim_end_matches(BLANKS);
        let starts_line =
            text_before.is_empty() || text_before.ends_with('\n') || no_output_until == Some(tag.range.start);
        no_output_until = (starts_line && prints_nothing(text, &tag)).then_some(tag.range.end);
        let text_after = text[tag.range.end..].trim_start_matches(BLANKS);
        if no_output_until.is_some() && text_after.starts_with('\n') && copied_until <= tag.range.end {
            trimmed.push_str(&text[copied_until..tag.range.end]);
            copied_until = text.len() - text_after.len();
        }
    }
    trimmed + &text[copied_until..]
}

/// Whether the tag itself prints nothing. After a tag that prints something, the line break separates its output from
/// the next line.
fn prints_nothing(text: &str, tag: &TemplateTag) -> bool {
    match &tag.kind {
        TemplateTagKind::Value => false,
        TemplateTagKind::Statement(keyword) => keyword != "include",
        TemplateTagKind::CommentOrRaw => text[tag.range.start..].starts_with("{#"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blanks_after_tags_that_are_alone_on_a_line_are_removed() {
        for (text, expected) in [
            ("A\n{% if a %} \nB\n  {% endif %}\t \nC", "A\n{% if a %}\nB\n  {% endif %}\nC"),
            ("{# note #} \nA", "{# note #}\nA"),
            ("{% if a %}{% if b %} \nA", "{% if a %}{% if b %}\nA"),
        ] {
            assert_eq!(trim_tag_lines(text), expected);
        }
    }

    #[test]
    fn lines_that_print_something_are_unchanged() {
        for text in [
            "-- \nAnn",
            "{{ a }} \nB",
            "A {% if a %}b{% endif %} \nC",
            "{% if a %}b{% endif %} \nC",
            "{% include 'a' %} \nB",
            "{% raw %}\n{% if a %} \n{% endraw %}",
        ] {
            assert_eq!(trim_tag_lines(text), text);
        }
    }
}
