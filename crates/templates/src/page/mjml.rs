//! Compiles MJML to HTML once, keeping template tags in place.
//!
//! The MJML parser does not understand Jinja, so each tag is replaced by a placeholder word, which reappears wherever
//! MJML puts the enclosing text or attribute. MJML may also drop, repeat or move a placeholder, which for a `{% … %}`
//! changes the template's meaning. So every placeholder in the output is checked against the source, and a file whose
//! tags would be lost or moved is rejected.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use mrml::prelude::parser::{ParserOptions, WarningKind};
use mrml::prelude::render::RenderOptions;

use super::PreprocessedHtml;
use super::blocks::check_block_nesting;
use super::markup::{HtmlToken, StartTag, html_comment_len, tokenize_html};
use super::mjml_subset::MjmlSubset;
use super::source::{MappedSource, SourceLocation};
use super::structure::{attribute_at, describe_parse_error, find_tags_as_attributes, parse_structure};
use super::tags::{MaskedText, TemplateTagKind, find_template_tags};
use crate::files::SHARED;

/// Marker at the start of each `<mj-style>` that distinguishes the author's rules from MJML's own.
pub const AUTHOR_STYLE_MARKER: &str = "/*belfry:author*/";
/// Maximum nesting depth of includes.
const MAX_INCLUDE_DEPTH: usize = 10;
/// Maximum size in bytes of a file with all its includes.
const MAX_EXPANDED_BYTES: usize = 1024 * 1024;
/// An error's location and message.
pub type PageError = (SourceLocation, String);

/// Returns the file at `path` with all its includes expanded.
///
/// # Errors
/// If an included file is missing or includes itself, or the result is too large.
pub fn expand_includes(path: &str, files: &BTreeMap<String, String>) -> Result<MappedSource, PageError> {
    let mut source = MappedSource::default();
    expand_into(path, files, &mut vec![path.to_owned()], &mut source)?;
    Ok(source)
}

fn expand_into(
    path: &str,
    files: &BTreeMap<String, String>,
    include_stack: &mut Vec<String>,
    output: &mut MappedSource,
) -> Result<(), PageError> {
    let text = files.get(path).map_or("", String::as_str);
    let blanked = super::tags::blank_template_tags(text, &find_template_tags(text));
    let line_at = |offset: usize| text[..offset].matches('\n').count() + 1;
    let mut copied_until = 0;
    for include_tag in tokenize_html(&blanked)
        .into_iter()
        .filter_map(as_start_tag)
        .filter(|include_tag| include_tag.name == "mj-include")
    {
        let error_here = |message: String| {
            (SourceLocation { file: path.to_owned(), line: line_at(include_tag.range.start) }, message)
        };
        let include_path = include_tag
            .attribute("path")
            .and_then(|attribute| attribute.value.clone())
            .map_or("", |range| &text[range]);
        if include_tag.attribute("type").is_some() || !include_tag.self_closing {
            return Err(error_here(
                "`<mj-include path=\"…\" />` accepts only `path` and must be self-closing".to_owned(),
            ));
        }
        if !include_path.starts_with(&format!("{SHARED}/")) || !is_mjml(include_path) {
            return Err(error_here(format!(
                "`{include_path}` cannot be included; the path must have the form `{SHARED}/….mjml`"
            )));
        }
        let Some(included_text) = files.get(include_path) else {
            return Err(error_here(format!("included file `{include_path}` does not exist")));
        };
        if include_stack.iter().any(|name| name == include_path) || include_stack.len() >= MAX_INCLUDE_DEPTH {
            return Err(error_here(format!(
                "`{include_path}` includes itself, or includes are nested more than {MAX_INCLUDE_DEPTH} levels deep"
            )));
        }
        if included_text.trim_start().starts_with("<mjml") {
            let message = format!(
                "`{include_path}` is a complete document; an included file must contain only elements such as \
                     <mj-section>"
            );
            return Err(error_here(message));
        }
        if output.text.len() + included_text.len() + text.len() > MAX_EXPANDED_BYTES {
            return Err(error_here(format!("the file and its includes exceed {MAX_EXPANDED_BYTES} bytes")));
        }
        output.push(&text[copied_until..include_tag.range.start], path, line_at(copied_until));
        include_stack.push(include_path.to_owned());
        expand_into(include_path, files, include_stack, output)?;
        include_stack.pop();
        copied_until = include_tag.range.end;
    }
    output.push(&text[copied_until..], path, line_at(copied_until));
    Ok(())
}

/// Whether a file is MJML, judging by its extension.
#[must_use]
pub fn is_mjml(path: &str) -> bool {
    std::path::Path::new(path).extension().is_some_and(|extension| extension == "mjml")
}

fn as_start_tag(token: HtmlToken) -> Option<StartTag> {
    match token {
        HtmlToken::Start(start) => Some(start),
        HtmlToken::End { .. } | HtmlToken::RawText { .. } => None,
    }
}

/// Compiles a file to HTML. `language` is used unless the file sets its own.
///
/// # Errors
/// Anything the MJML parser rejects, and any template tag that would not stay in place.
pub fn compile(source: &MappedSource, language: &str) -> Result<PreprocessedHtml, Vec<PageError>> {
    let masked = MaskedText::new(&source.text, find_template_tags(&source.text));
    let locate = |offset: usize| source.locate(masked.to_source_offset(offset));
    let to_errors = |(offset, message): (usize, String)| vec![(locate(offset), message)];
    let elements = parse_structure(&masked).map_err(to_errors)?;
    check_block_nesting(&masked, &source.text).map_err(to_errors)?;
    let subset = MjmlSubset::new(&masked.text, &elements).map_err(to_errors)?;
    let (text, to_masked_offset) = (subset.text.as_str(), |offset: usize| subset.to_input_offset(offset));
    let mut parsed = mrml::parse_with_options(text, &ParserOptions::default()).map_err(|error| {
        let (offset, message) = describe_parse_error(&error, text, &masked);
        vec![(offset.map_or_else(|| source.locate(0), |offset| locate(to_masked_offset(offset))), message)]
    })?;
    let attribute_errors: Vec<PageError> = parsed
        .warnings
        .iter()
        .filter(|warning| warning.kind == WarningKind::UnexpectedAttribute)
        .map(|warning| (warning.span.start, unknown_attribute_message(text, warning.span.start)))
        .map(|(offset, message)| (locate(to_masked_offset(offset)), message))
        .collect();
    if !attribute_errors.is_empty() {
        return Err(attribute_errors);
    }
    parsed.element.attributes.lang.get_or_insert_with(|| language.to_owned());
    // No default web fonts: opening the email would contact a third-party server.
    let options = RenderOptions { fonts: HashMap::<String, Cow<'static, str>>::new(), ..RenderOptions::default() };
    let rendered = parsed
        .element
        .render(&options)
        .map_err(|_| vec![(source.locate(0), "the MJML could not be compiled to HTML".to_owned())])?;
    let html = subset.postprocess(&rendered).ok_or_else(|| {
        vec![(source.locate(0), "elements are nested too deeply to apply <mj-html-attributes>".to_owned())]
    })?;
    let tag_errors = find_displaced_tags(&masked, &html, source);
    if !tag_errors.is_empty() {
        return Err(tag_errors);
    }
    let (text, lines) = masked.restore(&html, source);
    Ok(PreprocessedHtml { text, lines })
}

fn unknown_attribute_message(text: &str, offset: usize) -> String {
    match attribute_at(text, offset) {
        Some((element, attribute)) => format!("unknown attribute `{attribute}` on <{element}>"),
        None => "unknown attribute on this MJML element".to_owned(),
    }
}

fn comment_ranges(text: &str) -> Vec<Range<usize>> {
    let mut comments = Vec::new();
    let mut position = 0;
    while let Some(distance) = text[position..].find("<!--")
        && let Some(length) = html_comment_len(&text[position + distance..])
    {
        let start = position + distance;
        position = start + length;
        comments.push(start..position);
    }
    comments
}

/// Reports a template tag that MJML did not preserve. A statement must appear exactly once and in order; a value at
/// least once, and always between the same two statements as in the source.
fn find_displaced_tags(masked: &MaskedText, html: &str, source: &MappedSource) -> Vec<PageError> {
    let mut statements_before = Vec::new();
    let mut statement_count = 0;
    for tag in masked.tags() {
        statements_before.push(statement_count);
        statement_count += usize::from(matches!(tag.kind, TemplateTagKind::Statement(_)));
    }
    let mut occurrences = vec![0_usize; statements_before.len()];
    let mut is_displaced = vec![false; statements_before.len()];
    let mut statements_seen = 0;
    for placeholder in masked.placeholders(html) {
        occurrences[placeholder.tag_index] += 1;
        is_displaced[placeholder.tag_index] |= statements_before[placeholder.tag_index] != statements_seen;
        statements_seen +=
            usize::from(matches!(masked.tags()[placeholder.tag_index].kind, TemplateTagKind::Statement(_)));
    }
    let comments = comment_ranges(&masked.text);
    let is_in_comment = |offset: usize| {
        let next_comment = comments.get(comments.partition_point(|comment| comment.end <= offset));
        next_comment.is_some_and(|comment| comment.contains(&offset))
    };
    let mut errors = Vec::new();
    for (index, tag) in masked.tags().iter().enumerate() {
        let is_statement = matches!(tag.kind, TemplateTagKind::Statement(_));
        let message = match occurrences[index] {
            _ if tag.kind == TemplateTagKind::CommentOrRaw => continue,
            0 if !is_statement && is_in_comment(masked.placeholder_offset(index)) => continue,
            0 => {
                "MJML drops this tag; tags are allowed in text, in attributes that are output unchanged, and \
                 between the elements of a body, section or column"
            }
            1 if !is_displaced[index] => continue,
            1 => "MJML reorders this tag relative to the other tags",
            _ if is_statement => "MJML repeats this tag; `{% … %}` is allowed only in text that is output once",
            _ if is_displaced[index] => "MJML also outputs this value outside its enclosing `{% … %}` tags",
            _ => continue,
        };
        errors.push((
            source.locate(tag.range.start),
            with_attribute_context(masked, masked.placeholder_offset(index), message),
        ));
    }
    // Report only the first error: a lost or repeated tag makes all later tags appear displaced.
    errors.truncate(1);
    errors
}

/// Prefixes `message` with the element and attribute that contain the tag at `tag_offset`. Returns a more specific
/// message instead if the tag is used as an attribute name.
fn with_attribute_context(masked: &MaskedText, tag_offset: usize, message: &str) -> String {
    let attribute_name_error =
        find_tags_as_attributes(&masked.text, masked).into_iter().find(|(offset, _)| *offset == tag_offset);
    match (attribute_name_error, attribute_at(&masked.text, tag_offset)) {
        (Some((_, message)), _) => message,
        (None, Some((element, attribute))) => format!("in `{attribute}` of <{element}>: {message}"),
        (None, None) => message.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(body: &str) -> String {
        format!(
            "<mjml>\n<mj-body>\n<mj-section>\n<mj-column>\n{body}\n</mj-column>\n</mj-section>\n</mj-body>\n</mjml>\n"
        )
    }

    fn compile_page(text: &str, shared: &[(&str, &str)]) -> Result<PreprocessedHtml, Vec<(usize, String)>> {
        let mut files = BTreeMap::from([("html.mjml".to_owned(), text.to_owned())]);
        files.extend(shared.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())));
        let source = expand_includes("html.mjml", &files).map_err(|error| vec![error]);
        source.and_then(|source| compile(&source, "sv")).map_err(|errors| {
            errors
                .into_iter()
                .map(|(location, message)| (location.line, format!("{}: {message}", location.file)))
                .collect()
        })
    }

    #[test]
    fn template_tags_stay_in_place() {
        let compiled = compile_page(
            &page(
                "{% if a < b %}<mj-text color=\"{{ c }}\">Hi {{ name }}{% if x %}<br>!{% endif %}</mj-text>{% endif %}\n\
                 <mj-raw>{% for x in list %}</mj-raw><mj-button href=\"{{ x|link }}\">Go</mj-button>{# no #}{% endfor %}\n\
                 <mj-text css-class=\"{% if a %}b{% else %}c{% endif %}\">{% set d = 1 %}{% if d %}<b>x{% endif %}</b></mj-text>\n\
                 <mj-table>{% for x in list %}<tr><td>{{ x }}</td></tr>{% endfor %}</mj-table>",
            ),
            &[],
        )
        .unwrap();
        let offset_of =
            |needle: &str| compiled.text.find(needle).unwrap_or_else(|| panic!("{needle}: {}", compiled.text));
        assert!(
            offset_of("{% if a < b %}") < offset_of("color:{{ c }}")
                && offset_of("color:{{ c }}") < offset_of("Hi {{ name }}{% if x %}<br>!{% endif %}")
        );
        assert!(offset_of("href=\"{{ x|link }}\"") > offset_of("for x in list"), "{}", compiled.text);
        assert!(!compiled.text.contains("belfry"), "{}", compiled.text);
        assert!(!compiled.text.contains("fonts.googleapis") && compiled.text.contains("<html lang=\"sv\""));
        let source_line =
            |needle: &str| compiled.lines[&(compiled.text[..offset_of(needle)].matches('\n').count() + 1)].line;
        assert_eq!(
            (source_line("if a < b"), source_line("{{ name }}"), source_line("x|link"), source_line("{{ x }}")),
            (5, 5, 6, 8)
        );
    }

    #[test]
    fn a_value_in_a_comment_that_mjml_drops_is_ignored() {
        let text = format!("<!-- Needs {{{{ other }}}} -->\n{}", page("<mj-text>Hello {{ name }}</mj-text>"));
        let compiled = compile_page(&text, &[]).unwrap();
        assert!(compiled.text.contains("Hello {{ name }}") && !compiled.text.contains("{{ other }}"));
    }

    #[test]
    fn lost_or_moved_tags_are_rejected_with_their_line() {
        for (body, line, expected) in [
            ("\n<mj-image width=\"{{ w }}\" src=\"a\" />", 6, "in `width` of <mj-image>: MJML drops"),
            ("<mj-text>\n<mj-colum>x</mj-colum></mj-text>", 6, "unknown MJML element <mj-colum>"),
            ("<mj-text>a", 5, "<mj-text> is not closed"),
            (
                "<mj-text {% if a %}color=\"red\"{% endif %}>a</mj-text>",
                5,
                "`{% if … %}` is used as an attribute name in <mj-text>",
            ),
            ("\n<mj-text\n{{ all }} >a</mj-text>", 7, "`{{ … }}` is used as an attribute name in <mj-text>"),
            ("<mj-text>a</mj-text>\nplain {{ a }}", 6, "text directly inside <mj-column> is not displayed"),
            ("{% if a %}\n<!-- no -->\n&nbsp;{% endif %}", 7, "text directly inside <mj-column>"),
            ("<mj-text>a</mj-text></mj-column>\n\nx<mj-column>", 7, "text directly inside <mj-section>"),
            ("\n<p>a</p>", 6, "<p> is not allowed directly inside <mj-column>"),
            ("<mj-social>{% if a %}</mj-social>", 5, "MJML"),
            (
                "<mj-text>a</mj-text>{% if a %}</mj-column></mj-section><mj-section><mj-column>{% endif %}",
                5,
                "`{% if … %}` begins in <mj-column>, but its `{% endif %}` is in another <mj-column>",
            ),
            ("\n{% for x in l %}<mj-text>{{ x }}{% endfor %}</mj-text>", 6, "begins in <mj-column>"),
            ("<mj-text>{% if a %}b{% else %}</mj-text>{% endif %}", 5, "is in <mj-column>"),
            ("<mj-text css-class=\"{% if a %}b\">x{% endif %}</mj-text>", 5, "begins in `css-class` of <mj-text>"),
            ("\n\n<mj-include path=\"x.html\" />", 7, "cannot be included"),
            ("\n<mj-include path=\"_shared/none.mjml\" />", 6, "does not exist"),
        ] {
            let errors = compile_page(&page(body), &[]).map(|compiled| compiled.text).unwrap_err();
            assert_eq!(errors[0].0, line, "{body}: {errors:?}");
            assert!(errors[0].1.contains(expected), "{body}: {errors:?}");
        }
        let breakpoint = "<mjml><mj-head>\n<mj-breakpoint wide=\"1px\" /></mj-head><mj-body></mj-body></mjml>";
        assert_eq!(
            compile_page(breakpoint, &[]).unwrap_err()[0],
            (2, "html.mjml: unknown attribute `wide` on <mj-breakpoint>".to_owned())
        );
        let title = "<mjml><mj-head><mj-title>{% if a %}x{% endif %}</mj-title></mj-head><mj-body></mj-body></mjml>";
        assert!(compile_page(title, &[]).unwrap_err()[0].1.contains("repeats"));
        let value_moved_into_loop = "<mjml><mj-head><mj-attributes><mj-text color=\"{{ c }}\" /></mj-attributes></mj-head><mj-body>\
            {% for c in list %}<mj-section><mj-column><mj-text>a</mj-text></mj-column></mj-section>{% endfor %}</mj-body></mjml>";
        assert!(compile_page(value_moved_into_loop, &[]).is_err());
    }

    #[test]
    fn partials_are_included_and_named_in_errors() {
        let body = page("<mj-include path=\"_shared/a.mjml\" />\n<mj-text>{{ after }}</mj-text>");
        let compiled = compile_page(&body, &[("_shared/a.mjml", "\n<mj-text>{{ within }}</mj-text>")]).unwrap();
        let output_line_of =
            |needle: &str| compiled.text[..compiled.text.find(needle).unwrap()].matches('\n').count() + 1;
        let locate = |needle: &str| compiled.lines[&output_line_of(needle)].clone();
        assert_eq!(locate("{{ within"), SourceLocation { file: "_shared/a.mjml".to_owned(), line: 2 });
        assert_eq!(locate(" after"), SourceLocation { file: "html.mjml".to_owned(), line: 6 });
        let cyclic_result = compile_page(&body, &[("_shared/a.mjml", "<mj-include path=\"_shared/a.mjml\" />")]);
        assert!(cyclic_result.unwrap_err()[0].1.contains("_shared/a.mjml: `_shared/a.mjml` includes itself"));
        let errors = compile_page(&body, &[("_shared/a.mjml", "\n\n<mj-nothing />")]).unwrap_err();
        assert_eq!(errors[0].0, 3);
        assert!(errors[0].1.starts_with("_shared/a.mjml: "));
    }

    #[test]
    fn compilation_is_deterministic() {
        let body = page(
            "<mj-navbar hamburger=\"hamburger\"><mj-navbar-link href=\"/\">a</mj-navbar-link></mj-navbar><mj-carousel><mj-carousel-image src=\"a\" /></mj-carousel>",
        );
        let first_output = compile_page(&body, &[]).unwrap().text;
        assert!((0..5).all(|_| compile_page(&body, &[]).unwrap().text == first_output));
    }
}
