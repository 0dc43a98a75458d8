//! Locates template tags in a text and masks them while another parser reads it: `{% if a < b %}` is not an HTML start
//! tag.

use std::collections::BTreeMap;
use std::ops::Range;

use minijinja::machinery::{Token, tokenize};

use super::source::{MappedSource, SourceLocation};
use crate::language::syntax;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TemplateTagKind {
    /// `{{ … }}`, which prints a value.
    Value,
    /// `{% … %}`, with its keyword.
    Statement(String),
    /// `{# … #}` and `{% raw %} … {% endraw %}`.
    CommentOrRaw,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TemplateTag {
    pub range: Range<usize>,
    pub kind: TemplateTagKind,
}

/// Returns every template tag in `text`, in order. Skips what the engine cannot tokenize; the engine reports that
/// itself.
#[must_use]
pub fn find_template_tags(text: &str) -> Vec<TemplateTag> {
    let mut tags: Vec<TemplateTag> = Vec::new();
    let mut open_tag: Option<(usize, TemplateTagKind)> = None;
    for (token, span) in tokenize(text, false, syntax()).map_while(Result::ok) {
        let (start, end) = (span.start_offset as usize, span.end_offset as usize);
        match (token, &mut open_tag) {
            (Token::VariableStart, _) => open_tag = Some((start, TemplateTagKind::Value)),
            (Token::BlockStart, _) => open_tag = Some((start, TemplateTagKind::Statement(String::new()))),
            (Token::VariableEnd | Token::BlockEnd, Some((tag_start, kind))) => {
                tags.push(TemplateTag { range: *tag_start..end, kind: kind.clone() });
                open_tag = None;
            }
            (Token::Ident(ident), Some((_, TemplateTagKind::Statement(name)))) if name.is_empty() => {
                ident.clone_into(name)
            }
            _ => {}
        }
    }
    add_comments_and_raw_blocks(text, &mut tags);
    tags
}

/// Adds comments and raw blocks, which the engine's tokenizer omits.
fn add_comments_and_raw_blocks(text: &str, tags: &mut Vec<TemplateTag>) {
    let mut omitted_tags = Vec::new();
    let mut position = 0;
    let end_of_text = text.len()..text.len();
    for next_tag_range in tags.iter().map(|tag| tag.range.clone()).chain(std::iter::once(end_of_text)) {
        while let Some(gap) = text.get(position..next_tag_range.start) {
            let comment = gap.find("{#").map(|offset| (offset, "#}"));
            let raw = gap.find("{%").map(|offset| (offset, "endraw"));
            let Some((offset, terminator)) = [comment, raw].into_iter().flatten().min() else { break };
            // The delimiters cannot share a `#`, so `{#}` only opens a comment.
            let body_start = offset + "{#".len();
            let Some(end) = gap[body_start..].find(terminator).map(|length| body_start + length + terminator.len())
            else {
                break;
            };
            let tag_end =
                if terminator == "endraw" { gap[end..].find("%}").map_or(end, |length| end + length + 2) } else { end };
            omitted_tags.push(TemplateTag {
                range: position + offset..position + tag_end,
                kind: TemplateTagKind::CommentOrRaw,
            });
            position += tag_end;
        }
        position = next_tag_range.end;
    }
    tags.extend(omitted_tags);
    tags.sort_by_key(|tag| tag.range.start);
}

/// Replaces every template tag with letters of the same length, so that offsets are the same in both texts.
#[must_use]
pub fn blank_template_tags(text: &str, tags: &[TemplateTag]) -> String {
    let mut blanked = String::with_capacity(text.len());
    for tag in tags {
        blanked.push_str(&text[blanked.len()..tag.range.start]);
        blanked.extend(std::iter::repeat_n('q', tag.range.len()));
    }
    blanked.push_str(&text[blanked.len()..]);
    blanked
}

/// A text whose template tags are replaced by placeholders, which can be found again in transformed output.
#[derive(Debug)]
pub struct MaskedText {
    pub text: String,
    /// The prefix of every placeholder; it occurs nowhere else in the text.
    placeholder_prefix: String,
    tags: Vec<TemplateTag>,
    /// The offset of each placeholder in `text`.
    placeholder_offsets: Vec<usize>,
}

/// A placeholder found in the output, with the index of the tag it replaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placeholder {
    pub tag_index: usize,
    pub range: Range<usize>,
}

impl MaskedText {
    #[must_use]
    pub fn new(text: &str, tags: Vec<TemplateTag>) -> Self {
        let mut placeholder_prefix = "belfrytag".to_owned();
        while text.contains(&placeholder_prefix) {
            placeholder_prefix.push('q');
        }
        let mut masked = String::with_capacity(text.len());
        let (mut copied_until, mut placeholder_offsets) = (0, Vec::new());
        for (index, tag) in tags.iter().enumerate() {
            masked.push_str(&text[copied_until..tag.range.start]);
            placeholder_offsets.push(masked.len());
            // Comments produce no output, so they get no placeholder.
            if tag.kind != TemplateTagKind::CommentOrRaw || text[tag.range.clone()].starts_with("{%") {
                masked.push_str(&format!("{placeholder_prefix}{index}z"));
            }
            copied_until = tag.range.end;
        }
        masked.push_str(&text[copied_until..]);
        Self { text: masked, placeholder_prefix, tags, placeholder_offsets }
    }

    #[must_use]
    pub fn tags(&self) -> &[TemplateTag] {
        &self.tags
    }

    /// Returns the offset in `text` of a tag's placeholder.
    #[must_use]
    pub fn placeholder_offset(&self, tag_index: usize) -> usize {
        self.placeholder_offsets.get(tag_index).copied().unwrap_or_default()
    }

    /// Converts an offset in the masked text to an offset in the source.
    #[must_use]
    pub fn to_source_offset(&self, offset: usize) -> usize {
        match self.placeholder_offsets.partition_point(|start| *start <= offset).checked_sub(1) {
            None => offset,
            Some(tag_index) => {
                let (start, source_range) = (self.placeholder_offsets[tag_index], &self.tags[tag_index].range);
                let placeholder_bytes = self.placeholder_at(start).map_or(0, |placeholder| placeholder.range.len());
                if offset < start + placeholder_bytes {
                    source_range.start
                } else {
                    source_range.end + (offset - start - placeholder_bytes)
                }
            }
        }
    }

    fn placeholder_at(&self, start: usize) -> Option<Placeholder> {
        find_placeholders(self.text.get(start..)?, &self.placeholder_prefix)
            .next()
            .filter(|placeholder| placeholder.range.start == 0)
    }

    /// Returns every placeholder in `output`, in order.
    #[must_use]
    pub fn placeholders(&self, output: &str) -> Vec<Placeholder> {
        find_placeholders(output, &self.placeholder_prefix)
            .filter(|placeholder| placeholder.tag_index < self.tags.len())
            .collect()
    }

    /// Replaces the placeholders in `output` with the tags from `source`, and maps the resulting lines to source
    /// locations. No output line holds tags from two source lines, so an error that has only a line number can be
    /// traced to the original file. To separate two such tags, a line break is inserted inside the second, where it
    /// does not affect the rendered text.
    #[must_use]
    pub fn restore(&self, output: &str, source: &MappedSource) -> (String, BTreeMap<usize, SourceLocation>) {
        let mut text = String::with_capacity(output.len() + source.text.len());
        let mut lines: BTreeMap<usize, SourceLocation> = BTreeMap::new();
        let (mut copied_until, mut line) = (0, 1);
        for placeholder in self.placeholders(output) {
            let preceding_text = &output[copied_until..placeholder.range.start];
            text.push_str(preceding_text);
            line += preceding_text.matches('\n').count();
            copied_until = placeholder.range.end;
            let range = &self.tags[placeholder.tag_index].range;
            let (tag, location) = (&source.text[range.clone()], source.locate(range.start));
            let opening_delimiter_len = 2 + usize::from(matches!(tag.as_bytes().get(2), Some(b'-' | b'+')));
            text.push_str(&tag[..opening_delimiter_len]);
            if lines.get(&line).is_some_and(|existing| *existing != location)
                && self.tags[placeholder.tag_index].kind != TemplateTagKind::CommentOrRaw
            {
                text.push('\n');
                line += 1;
            }
            text.push_str(&tag[opening_delimiter_len..]);
            lines.insert(line, location);
            for (newline_offset, _) in tag[opening_delimiter_len..].match_indices('\n') {
                line += 1;
                lines.insert(line, source.locate(range.start + opening_delimiter_len + newline_offset + 1));
            }
        }
        text.push_str(&output[copied_until..]);
        (text, lines)
    }
}

/// Finds the placeholders in `text`, which have the form `{placeholder_prefix}{index}z`.
pub fn find_placeholders<'t>(text: &'t str, placeholder_prefix: &'t str) -> impl Iterator<Item = Placeholder> {
    text.match_indices(placeholder_prefix).filter_map(move |(offset, _)| {
        let after_prefix = &text[offset + placeholder_prefix.len()..];
        let digit_count = after_prefix.find('z')?;
        let tag_index = after_prefix[..digit_count].parse().ok()?;
        Some(Placeholder { tag_index, range: offset..offset + placeholder_prefix.len() + digit_count + 1 })
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn tag_texts_and_kinds(text: &str) -> Vec<(String, TemplateTagKind)> {
        find_template_tags(text).into_iter().map(|tag| (text[tag.range].to_owned(), tag.kind)).collect()
    }

    #[test]
    fn tag_boundaries_match_the_template_engine() {
        let statement = |name: &str| TemplateTagKind::Statement(name.to_owned());
        assert_eq!(
            tag_texts_and_kinds(
                "a {{ x|default(\"}}\") }} {%- if a < b -%}{# <p> #}{% raw %}{{ no }}{% endraw %}{{ {'a': {'b': 1}} }}"
            ),
            [
                ("{{ x|default(\"}}\") }}".to_owned(), TemplateTagKind::Value),
                ("{%- if a < b -%}".to_owned(), statement("if")),
                ("{# <p> #}".to_owned(), TemplateTagKind::CommentOrRaw),
                ("{% raw %}{{ no }}{% endraw %}".to_owned(), TemplateTagKind::CommentOrRaw),
                ("{{ {'a': {'b': 1}} }}".to_owned(), TemplateTagKind::Value),
            ]
        );
    }

    #[test]
    fn comment_delimiters_do_not_overlap() {
        for comment in ["{#} <p> #}", "{##}"] {
            assert_eq!(
                tag_texts_and_kinds(&format!("a{comment}b")),
                [(comment.to_owned(), TemplateTagKind::CommentOrRaw)]
            );
        }
    }

    #[test]
    fn a_line_never_holds_tags_from_two_source_lines() {
        let mut source = MappedSource::default();
        source.push("{{ a }}\n{% if\n b %}\n{{- c }}", "f", 1);
        let masked = MaskedText::new(&source.text, find_template_tags(&source.text));
        let single_line = masked.text.replace('\n', "");
        let (text, lines) = masked.restore(&single_line, &source);
        assert_eq!(text, "{{ a }}{%\n if\n b %}{{-\n c }}");
        let lines: Vec<(usize, usize)> = lines.into_iter().map(|(line, location)| (line, location.line)).collect();
        assert_eq!(lines, [(1, 1), (2, 2), (3, 3), (4, 4)]);
    }

    proptest! {
        #[test]
        fn masking_and_restoring_round_trips(text in "(\\{\\{ a \\}\\}|\\{% if b %\\}|\\{# c #\\}|\\{% raw %\\}|\\{% endraw %\\}|<p>|belfrytag0z|é|\n| ){0,40}") {
            let template_tags = find_template_tags(&text);
            prop_assert_eq!(blank_template_tags(&text, &template_tags).len(), text.len());
            let mut source = MappedSource::default();
            source.push(&text, "f", 1);
            let non_comment_tags: Vec<TemplateTag> = template_tags.into_iter().filter(|tag| !text[tag.range.clone()].starts_with("{#")).collect();
            let masked = MaskedText::new(&text, non_comment_tags);
            let (restored, _) = masked.restore(&masked.text, &source);
            prop_assert_eq!(&restored, &text);
            for (at, _) in masked.text.char_indices() {
                prop_assert!(masked.to_source_offset(at) <= text.len());
            }
        }
    }
}
