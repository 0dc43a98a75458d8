//! Validates the structure of an MJML file and translates MJML parser errors for the author. The MJML parser's own
//! errors are less detailed, and it misses some problems entirely.

use std::ops::Range;

use mrml::prelude::parser::Error;

use super::markup::{HtmlToken, StartTag, VOID_ELEMENTS, html_comment_len, tokenize_html};
use super::tags::{MaskedText, TemplateTagKind};

/// Maximum nesting depth of MJML elements. It is mrml's own limit, whose error has no position.
const MAX_DEPTH: usize = 64;
/// The elements of MJML, each surrounded by spaces. Any other `mj-…` element would be sent unprocessed.
const KNOWN_ELEMENTS: &str = " mj-accordion mj-accordion-element mj-accordion-text mj-accordion-title mj-all mj-attributes \
    mj-body mj-breakpoint mj-button mj-carousel mj-carousel-image mj-class mj-column mj-divider mj-font mj-group \
    mj-head mj-hero mj-html-attribute mj-html-attributes mj-image mj-navbar mj-navbar-link mj-preview mj-raw \
    mj-section mj-selector mj-social mj-social-element mj-spacer mj-style mj-table mj-text mj-title mj-wrapper ";
/// Elements that may contain only MJML elements: other content would end up between table rows.
pub const LAYOUT_ELEMENTS: [&str; 6] = ["mj-body", "mj-column", "mj-group", "mj-hero", "mj-section", "mj-wrapper"];
/// Elements whose content is not MJML. It is arbitrary HTML or text, which need not be well-formed.
const CONTENT_ELEMENTS: [&str; 12] = [
    "mj-accordion-text",
    "mj-accordion-title",
    "mj-button",
    "mj-html-attribute",
    "mj-navbar-link",
    "mj-preview",
    "mj-raw",
    "mj-social-element",
    "mj-style",
    "mj-table",
    "mj-text",
    "mj-title",
];
/// Content elements in whose HTML mrml compiles nested MJML elements.
const MIXED_CONTENT_ELEMENTS: [&str; 2] = ["mj-button", "mj-table"];
const SINGLE_ROOT_MESSAGE: &str = "an MJML file must consist of a single <mjml> element";

/// An element of an MJML file.
pub struct Element {
    pub start_tag: StartTag,
    /// The text between its tags.
    pub content: Range<usize>,
    /// The offset after its end tag.
    pub end: usize,
    /// Indexes of its MJML child elements. Tags in its verbatim HTML or text content are not included.
    pub children: Vec<usize>,
}

impl Element {
    /// Whether its content is HTML or text rather than MJML.
    #[must_use]
    pub fn has_verbatim_content(&self) -> bool {
        CONTENT_ELEMENTS.contains(&self.start_tag.name.as_str())
    }

    fn can_have_children(&self) -> bool {
        !self.has_verbatim_content() || MIXED_CONTENT_ELEMENTS.contains(&self.start_tag.name.as_str())
    }

    /// Returns the value of an attribute. `text` is the text that the element was parsed from.
    #[must_use]
    pub fn attribute<'t>(&self, text: &'t str, name: &str) -> Option<&'t str> {
        Some(&text[self.start_tag.attribute(name)?.value.clone()?])
    }
}

/// Validates the element structure and returns the elements in source order, starting with the root.
///
/// # Errors
/// The first problem, with its offset in the masked text.
pub fn parse_structure(masked: &MaskedText) -> Result<Vec<Element>, (usize, String)> {
    let mut parser = StructureParser::default();
    let mut previous_token_end = 0;
    if !masked.text.trim_start().starts_with('<') {
        return Err((0, SINGLE_ROOT_MESSAGE.to_owned()));
    }
    for token in tokenize_html(&masked.text) {
        let (HtmlToken::Start(StartTag { range, .. })
        | HtmlToken::End { range, .. }
        | HtmlToken::RawText { range, .. }) = &token;
        if let Some(parent) = parser.layout_parent()
            && let Some(offset) = find_stray_text(masked, previous_token_end..range.start)
        {
            return Err((offset, format!("text directly inside <{parent}> is not displayed; wrap it in <mj-text>")));
        }
        previous_token_end = range.end;
        match token {
            HtmlToken::Start(start) if !parser.is_content_html(&start.name) => parser.open_element(start)?,
            HtmlToken::End { range, name } if !parser.is_content_html(&name) => parser.close_element(&name, range)?,
            HtmlToken::Start(_) | HtmlToken::End { .. } | HtmlToken::RawText { .. } => {}
        }
    }
    if let Some(Element { start_tag: start, .. }) = parser.innermost_open_element() {
        return Err((start.range.start, format!("<{}> is not closed", start.name)));
    }
    if parser.elements.is_empty() { Err((0, SINGLE_ROOT_MESSAGE.to_owned())) } else { Ok(parser.elements) }
}

#[derive(Default)]
struct StructureParser {
    elements: Vec<Element>,
    /// Indexes of the elements that are not closed yet, outermost first.
    open_elements: Vec<usize>,
}

impl StructureParser {
    fn innermost_open_element(&self) -> Option<&Element> {
        self.open_elements.last().map(|index| &self.elements[*index])
    }

    /// Returns the name of the innermost open element, if it is one of [`LAYOUT_ELEMENTS`].
    fn layout_parent(&self) -> Option<&str> {
        self.innermost_open_element()
            .map(|element| element.start_tag.name.as_str())
            .filter(|name| LAYOUT_ELEMENTS.contains(name))
    }

    /// Whether a tag with this name is, at the current position, part of an element's HTML content.
    fn is_content_html(&self, name: &str) -> bool {
        let is_mjml = name == "mjml" || name.starts_with("mj-");
        !is_mjml && self.innermost_open_element().is_some_and(Element::has_verbatim_content)
    }

    fn open_element(&mut self, start_tag: StartTag) -> Result<(), (usize, String)> {
        let (offset, end, index) = (start_tag.range.start, start_tag.range.end, self.elements.len());
        check_element(&start_tag, self.layout_parent(), self.open_elements.is_empty())
            .map_err(|message| (offset, message))?;
        match self.open_elements.last() {
            Some(&parent) if self.elements[parent].can_have_children() => self.elements[parent].children.push(index),
            None if index > 0 => return Err((offset, SINGLE_ROOT_MESSAGE.to_owned())),
            Some(_) | None => {}
        }
        if self.open_elements.len() == MAX_DEPTH {
            return Err((offset, format!("MJML elements are nested more than {MAX_DEPTH} levels deep")));
        }
        if !start_tag.self_closing && !VOID_ELEMENTS.contains(&start_tag.name.as_str()) {
            self.open_elements.push(index);
        }
        self.elements.push(Element { start_tag, content: end..end, end, children: Vec::new() });
        Ok(())
    }

    fn close_element(&mut self, name: &str, range: Range<usize>) -> Result<(), (usize, String)> {
        let Some(index) = self.open_elements.pop() else {
            return Err((range.start, format!("</{name}> has no matching start tag")));
        };
        let element = &mut self.elements[index];
        if element.start_tag.name != name {
            return Err((
                element.start_tag.range.start,
                format!("<{}> is not closed before </{name}>", element.start_tag.name),
            ));
        }
        (element.content.end, element.end) = (range.start, range.end);
        Ok(())
    }
}

/// Checks that an element is allowed here: inside `layout_parent`, or as the file's root.
fn check_element(start_tag: &StartTag, layout_parent: Option<&str>, is_root: bool) -> Result<(), String> {
    let name = &start_tag.name;
    if is_root && name != "mjml" {
        return Err(SINGLE_ROOT_MESSAGE.to_owned());
    }
    if name.starts_with("mj-") {
        let is_known = KNOWN_ELEMENTS.contains(&format!(" {name} "));
        return if is_known { Ok(()) } else { Err(format!("unknown MJML element <{name}>")) };
    }
    let misplaced_message = |layout_parent| {
        format!(
            "<{name}> is not allowed directly inside <{layout_parent}>; put HTML in <mj-text>, <mj-table> or <mj-raw>"
        )
    };
    layout_parent.map_or(Ok(()), |layout_parent| Err(misplaced_message(layout_parent)))
}

/// Returns the offset of the first text in `range` that is neither a template tag nor a comment.
fn find_stray_text(masked: &MaskedText, range: Range<usize>) -> Option<usize> {
    let text = &masked.text[range.clone()];
    let placeholders = masked.placeholders(text).into_iter().map(|placeholder| placeholder.range);
    let mut position = 0;
    let comments = std::iter::from_fn(|| {
        let start = position + text[position..].find("<!--")?;
        position = start + html_comment_len(&text[start..])?;
        Some(start..position)
    });
    let ignored: Vec<Range<usize>> = placeholders.chain(comments).collect();
    let is_text = |(offset, character): &(usize, char)| {
        !character.is_whitespace() && !ignored.iter().any(|ignored| ignored.contains(offset))
    };
    text.char_indices().find(is_text).map(|(offset, _)| range.start + offset)
}

/// Returns the names of the element and attribute at `offset`.
#[must_use]
pub fn attribute_at(text: &str, offset: usize) -> Option<(String, String)> {
    tokenize_html(text).into_iter().find_map(|token| {
        let HtmlToken::Start(start) = token else { return None };
        let attribute = start.attributes.iter().find(|candidate| candidate.range.contains(&offset))?;
        Some((start.name.clone(), attribute.name.clone()))
    })
}

/// Translates a parser error into an offset in the parsed text, if known, and a message.
#[must_use]
pub fn describe_parse_error(error: &Error, text: &str, masked: &MaskedText) -> (Option<usize>, String) {
    let offset = match error {
        Error::UnexpectedElement { position, .. }
        | Error::UnexpectedToken { position, .. }
        | Error::MissingAttribute { position, .. }
        | Error::InvalidAttribute { position, .. }
        | Error::InvalidFormat { position, .. }
        | Error::IncludeLoaderError { position, .. } => Some(position.start),
        Error::ParserError { source, .. } => {
            if let Some((offset, message)) = find_tags_as_attributes(text, masked).into_iter().next() {
                return (Some(offset), message);
            }
            let preceding_lines = text.split_inclusive('\n').take(source.pos().row.saturating_sub(1) as usize);
            Some(preceding_lines.map(str::len).sum())
        }
        _ => None,
    };
    let message = match error {
        Error::UnexpectedElement { .. } => "MJML does not allow this element here".to_owned(),
        Error::UnexpectedToken { .. } => {
            "MJML does not allow this content here; template tags are allowed between the elements of a body, \
             section, column, wrapper, group or hero, and both text and tags are allowed in text elements"
                .to_owned()
        }
        Error::MissingAttribute { name, .. } => format!("the MJML element is missing the required attribute `{name}`"),
        Error::InvalidAttribute { .. } | Error::InvalidFormat { .. } => {
            match offset.and_then(|offset| attribute_at(text, offset)) {
                Some((element, attribute)) => format!("invalid MJML attribute `{attribute}` on <{element}>"),
                None => "invalid MJML attribute".to_owned(),
            }
        }
        Error::ParserError { .. } => {
            "MJML cannot parse this line; check its tags, quotes and attribute names".to_owned()
        }
        Error::EndOfStream { .. } => "unexpected end of file inside an element".to_owned(),
        Error::SizeLimit { .. } => "the file is too large for MJML".to_owned(),
        Error::NoRootNode => SINGLE_ROOT_MESSAGE.to_owned(),
        Error::IncludeLoaderError { .. } => "MJML cannot load this include".to_owned(),
        _ => "the MJML cannot be parsed".to_owned(),
    };
    (offset, message)
}

/// Reports template tags that are used in place of an attribute name.
#[must_use]
pub fn find_tags_as_attributes(text: &str, masked: &MaskedText) -> Vec<(usize, String)> {
    let mut errors = Vec::new();
    for token in tokenize_html(text) {
        let HtmlToken::Start(start_tag) = token else { continue };
        for attribute in &start_tag.attributes {
            let placeholder = masked.placeholders(&attribute.name).into_iter().next();
            let tag =
                match placeholder.and_then(|placeholder| masked.tags().get(placeholder.tag_index)).map(|tag| &tag.kind)
                {
                    Some(TemplateTagKind::Statement(name)) => format!("{{% {name} … %}}"),
                    Some(TemplateTagKind::Value) => "{{ … }}".to_owned(),
                    Some(TemplateTagKind::CommentOrRaw) | None => continue,
                };
            let message = format!(
                "`{tag}` is used as an attribute name in <{}>; move it into an attribute value, or repeat the \
                 element for each case",
                start_tag.name
            );
            errors.push((attribute.range.start, message));
        }
    }
    errors
}
