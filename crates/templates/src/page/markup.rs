//! Locates HTML tags by byte range, without changing the text. Unlike a full parser, it repairs nothing and ignores the
//! text between tags.

use std::ops::Range;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HtmlToken {
    Start(StartTag),
    End {
        range: Range<usize>,
        name: String,
    },
    /// The content of `<style>` and similar elements, which is not markup.
    RawText {
        range: Range<usize>,
        element: String,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StartTag {
    pub range: Range<usize>,
    /// In lower case.
    pub name: String,
    /// Offset just after the name.
    pub name_end: usize,
    pub attributes: Vec<Attribute>,
    /// Whether the tag ends in `/>`.
    pub self_closing: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attribute {
    /// In lower case.
    pub name: String,
    pub range: Range<usize>,
    /// The value's range, excluding any quotes.
    pub value: Option<Range<usize>>,
    pub quote: Option<char>,
}

impl StartTag {
    #[must_use]
    pub fn attribute(&self, name: &str) -> Option<&Attribute> {
        self.attributes.iter().find(|candidate| candidate.name == name)
    }
}

/// Elements whose content is not markup.
const RAW_TEXT_ELEMENTS: [&str; 6] = ["style", "script", "title", "textarea", "mj-style", "mj-title"];
/// Elements that have no end tag.
pub const VOID_ELEMENTS: [&str; 13] =
    ["area", "base", "br", "col", "embed", "hr", "img", "input", "link", "meta", "source", "track", "wbr"];

/// Returns every start and end tag in `text`, in order. Skips comments and declarations.
#[must_use]
pub fn tokenize_html(text: &str) -> Vec<HtmlToken> {
    let mut tokens = Vec::new();
    let mut position = 0;
    while let Some(distance) = text[position..].find('<') {
        position += distance;
        let rest = &text[position..];
        if let Some(length) = html_comment_len(rest) {
            position += length;
            continue;
        }
        match rest.as_bytes().get(1) {
            Some(b'!' | b'?') => position = rest.find('>').map_or(text.len(), |end| position + end + 1),
            Some(b'/') => {
                let end = rest.find('>').map_or(text.len(), |end| position + end + 1);
                let name = rest[2..].split(|c: char| !is_name_char(c)).next().unwrap_or_default().to_ascii_lowercase();
                tokens.push(HtmlToken::End { range: position..end, name });
                position = end;
            }
            Some(b'a'..=b'z' | b'A'..=b'Z') => {
                let start = parse_start_tag(text, position);
                position = start.range.end;
                let name = start.name.clone();
                let is_raw_text = RAW_TEXT_ELEMENTS.contains(&name.as_str()) && !start.self_closing;
                tokens.push(HtmlToken::Start(start));
                if is_raw_text {
                    let end = find_end_tag(&text[position..], &name).map_or(text.len(), |end| position + end);
                    tokens.push(HtmlToken::RawText { range: position..end, element: name });
                    position = end;
                }
            }
            _ => position += 1,
        }
    }
    tokens
}

/// Returns the length of the comment that `text` starts with, or `None` if it does not start with `<!--`.
///
/// As in the HTML standard, a comment ends at `-->`, `--!>` or the end of the text, and `<!-->` and `<!--->` are
/// complete comments.
#[must_use]
pub fn html_comment_len(text: &str) -> Option<usize> {
    let body = text.strip_prefix("<!--")?;
    let closing_bracket = body.match_indices('>').map(|(offset, _)| offset).find(|offset| {
        let before = &body[..*offset];
        matches!(before, "" | "-") || before.ends_with("--") || before.ends_with("--!")
    });
    Some(closing_bracket.map_or(text.len(), |offset| "<!--".len() + offset + 1))
}

const fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '-' || c == ':' || c == '_'
}

/// Returns the offset of the end tag of `name`.
fn find_end_tag(text: &str, name: &str) -> Option<usize> {
    text.match_indices("</").map(|(offset, _)| offset).find(|offset| {
        let name_start = offset + 2;
        text.as_bytes()
            .get(name_start..name_start + name.len())
            .is_some_and(|candidate| candidate.eq_ignore_ascii_case(name.as_bytes()))
    })
}

fn parse_start_tag(text: &str, offset: usize) -> StartTag {
    let bytes = text.as_bytes();
    let name_end = text[offset + 1..].find(|c: char| c.is_ascii_whitespace() || c == '>' || c == '/');
    let name_end = name_end.map_or(text.len(), |length| offset + 1 + length);
    let mut attributes = Vec::new();
    let mut position = name_end;
    let mut self_closing = false;
    while let Some(byte) = bytes.get(position) {
        match byte {
            b'>' => {
                position += 1;
                break;
            }
            b'/' => {
                self_closing = bytes.get(position + 1) == Some(&b'>');
                position += 1;
            }
            byte if byte.is_ascii_whitespace() => position += 1,
            _ => {
                let attribute = parse_attribute(text, position);
                position = attribute.range.end;
                attributes.push(attribute);
            }
        }
    }
    StartTag {
        range: offset..position,
        name: text[offset + 1..name_end].to_ascii_lowercase(),
        name_end,
        attributes,
        self_closing,
    }
}

fn parse_attribute(text: &str, offset: usize) -> Attribute {
    let is_delimiter = |c: char| c.is_ascii_whitespace() || matches!(c, '=' | '>' | '/');
    // A stray `=` starts a name, as it does in browsers.
    let first_char_len = text[offset..].chars().next().map_or(1, char::len_utf8);
    let name_end = text[offset + first_char_len..]
        .find(is_delimiter)
        .map_or(text.len(), |length| offset + first_char_len + length);
    let name = text[offset..name_end].to_ascii_lowercase();
    let skip_whitespace =
        |from: usize| text[from..].find(|c: char| !c.is_ascii_whitespace()).map_or(text.len(), |gap| from + gap);
    let equals_offset = skip_whitespace(name_end);
    if text.as_bytes().get(equals_offset) != Some(&b'=') {
        return Attribute { name, range: offset..name_end, value: None, quote: None };
    }
    let value_start = skip_whitespace(equals_offset + 1);
    let quote = text[value_start..].chars().next().filter(|c| matches!(c, '"' | '\''));
    let (value, end) = match quote {
        Some(quote) => {
            let end = text[value_start + 1..].find(quote).map(|length| value_start + 1 + length);
            (value_start + 1..end.unwrap_or(text.len()), end.map_or(text.len(), |end| end + 1))
        }
        None => {
            let end = text[value_start..].find(|c: char| c.is_ascii_whitespace() || c == '>');
            let end = end.map_or(text.len(), |length| value_start + length);
            (value_start..end, end)
        }
    };
    Attribute { name, range: offset..end, value: Some(value), quote }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn tag_and_attribute_ranges_are_correct() {
        let text = "<!-- <no> --><P CLASS='a b' style=\"x:'>'\" hidden data-x=1>t</P ><style>p > b{}</style><br/>";
        let descriptions: Vec<String> = tokenize_html(text)
            .into_iter()
            .map(|token| match token {
                HtmlToken::Start(start) => {
                    let attributes: Vec<String> = start
                        .attributes
                        .iter()
                        .map(|attribute| {
                            format!("{}={}", attribute.name, attribute.value.clone().map_or("-", |range| &text[range]))
                        })
                        .collect();
                    format!("{} [{}] {}", start.name, attributes.join(", "), start.self_closing)
                }
                HtmlToken::End { range, name } => format!("/{name} {}", &text[range]),
                HtmlToken::RawText { range, element } => format!("in {element}: {}", &text[range]),
            })
            .collect();
        assert_eq!(
            descriptions,
            [
                "p [class=a b, style=x:'>', hidden=-, data-x=1] false",
                "/p </P >",
                "style [] false",
                "in style: p > b{}",
                "/style </style>",
                "br [] true",
            ]
        );
    }

    #[test]
    fn comments_end_where_the_html_standard_ends_them() {
        for comment in ["<!-->", "<!--->", "<!---->", "<!-- é --!>", "<!--!> -->", "<!---!> -->", "<!-- > -> <i> --->"]
        {
            let text = format!("{comment}<p><!-- a -->");
            assert_eq!(html_comment_len(&text), Some(comment.len()), "{comment}");
            let tokens = tokenize_html(&text);
            assert!(matches!(tokens.as_slice(), [HtmlToken::Start(tag)] if tag.name == "p"), "{comment}");
        }
        assert_eq!(html_comment_len("<!-- <p>"), Some(8));
        assert_eq!(html_comment_len("<!doctype html>"), None);
    }

    proptest! {
        #[test]
        fn tokens_are_ordered_and_in_bounds_for_any_input(text in "(<|</|>|\"|'|=| |/|p|style|class|<!--|-->|<style>|</style>|é|[a-z]{1,3}){0,60}") {
            let mut last_end = 0;
            for token in tokenize_html(&text) {
                let range = match token {
                    HtmlToken::Start(start) => start.range,
                    HtmlToken::End { range, .. } | HtmlToken::RawText { range, .. } => range,
                };
                prop_assert!(last_end <= range.start && range.end <= text.len() && text.get(range.clone()).is_some());
                last_end = range.end;
            }
        }
    }
}
