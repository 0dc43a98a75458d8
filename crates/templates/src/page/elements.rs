//! Static analysis of a file's HTML elements. Anything that depends on template tags is unknown until a message is
//! rendered.

use std::ops::Range;

use super::markup::{HtmlToken, StartTag, VOID_ELEMENTS};
use super::tags::{TemplateTag, TemplateTagKind, find_template_tags};

/// Elements whose end tag is optional.
const OPTIONAL_END_TAG_ELEMENTS: [&str; 14] =
    ["p", "li", "td", "th", "tr", "dt", "dd", "option", "tbody", "thead", "tfoot", "colgroup", "html", "body"];
/// Statements that compose a page from several files, or from parts used elsewhere.
const COMPOSITION_STATEMENTS: [&str; 7] = ["extends", "include", "import", "from", "block", "macro", "call"];
/// Statements that open a block whose content may be omitted, repeated or transformed.
const OPENING_STATEMENTS: [&str; 7] = ["if", "for", "macro", "call", "filter", "with", "autoescape"];

/// Returns a statement's keyword, or an empty string for other tags.
pub fn statement_keyword(tag: &TemplateTag) -> &str {
    match &tag.kind {
        TemplateTagKind::Statement(name) => name,
        TemplateTagKind::Value | TemplateTagKind::CommentOrRaw => "",
    }
}

/// Returns the file that the text extends, if it is named by a string literal.
#[must_use]
pub fn extended_file(text: &str) -> Option<String> {
    let extends_tag = find_template_tags(text).into_iter().find(|tag| statement_keyword(tag) == "extends")?;
    let after_keyword =
        text[extends_tag.range].trim_start_matches(['{', '%', '-', '+', ' ', '\n']).strip_prefix("extends")?;
    let argument = after_keyword.trim_start_matches([' ', '\n']);
    let quote = argument.chars().next().filter(|c| matches!(c, '"' | '\''))?;
    argument[1..].split_once(quote).map(|(path, _)| path.to_owned())
}

/// Returns the files that the text extends, includes or imports by string literal.
#[must_use]
pub fn referenced_files(text: &str) -> Vec<String> {
    let references = find_template_tags(text)
        .into_iter()
        .filter(|tag| ["extends", "include", "import", "from"].contains(&statement_keyword(tag)));
    let mut paths = Vec::new();
    for tag in references {
        let mut rest = &text[tag.range];
        while let Some((_, quoted)) = rest.split_once(['"', '\'']) {
            let Some((name, after)) = quoted.split_once(['"', '\'']) else { break };
            paths.push(name.to_owned());
            rest = after;
        }
    }
    paths
}

/// Whether the file uses any of [`COMPOSITION_STATEMENTS`], so that its text alone does not show the whole page.
#[must_use]
pub fn is_composed(tags: &[TemplateTag]) -> bool {
    tags.iter().any(|tag| COMPOSITION_STATEMENTS.contains(&statement_keyword(tag)))
}

/// Whether the content at `offset` is inside a block that may omit or repeat it.
#[must_use]
pub fn is_conditional(tags: &[TemplateTag], offset: usize) -> bool {
    let preceding_keywords = tags.iter().take_while(|tag| tag.range.start < offset).map(statement_keyword);
    let depth = preceding_keywords.fold(0_usize, |depth, keyword| match keyword {
        keyword if OPENING_STATEMENTS.contains(&keyword) => depth + 1,
        keyword if keyword.strip_prefix("end").is_some_and(|opener| OPENING_STATEMENTS.contains(&opener)) => {
            depth.saturating_sub(1)
        }
        _ => depth,
    });
    depth > 0
}

/// Returns the first template tag that makes a start tag's element, class or id dynamic.
#[must_use]
pub fn find_dynamic_tag<'t>(start_tag: &StartTag, tags: &'t [TemplateTag]) -> Option<&'t TemplateTag> {
    let first_index = tags.partition_point(|tag| tag.range.end <= start_tag.range.start);
    tags[first_index..].iter().take_while(|tag| tag.range.start < start_tag.range.end).find(|tag| {
        let contains_tag = |value: &Range<usize>| value.start <= tag.range.start && tag.range.end <= value.end;
        let enclosing_attribute =
            start_tag.attributes.iter().find(|attribute| attribute.value.as_ref().is_some_and(contains_tag));
        tag.kind != TemplateTagKind::CommentOrRaw
            && enclosing_attribute.is_none_or(|attribute| matches!(attribute.name.as_str(), "class" | "id"))
    })
}

/// Returns the first template tag whose branch opens or closes an element without balancing it, which makes the nesting
/// unknowable statically.
#[must_use]
pub fn find_unbalanced_tag<'t>(tokens: &[HtmlToken], tags: &'t [TemplateTag]) -> Option<&'t TemplateTag> {
    let mut tokens = tokens.iter().peekable();
    let mut depth = 0_i64;
    let mut block_depths: Vec<i64> = Vec::new();
    for tag in tags {
        let precedes_tag = |token: &&HtmlToken| match token {
            HtmlToken::Start(start) => start.range.start < tag.range.start,
            HtmlToken::End { range, .. } | HtmlToken::RawText { range, .. } => range.start < tag.range.start,
        };
        while let Some(token) = tokens.next_if(precedes_tag) {
            depth += match token {
                HtmlToken::Start(start) if !start.self_closing && needs_end_tag(&start.name) => 1,
                HtmlToken::End { name, .. } if needs_end_tag(name) => -1,
                HtmlToken::Start(_) | HtmlToken::End { .. } | HtmlToken::RawText { .. } => 0,
            };
        }
        match statement_keyword(tag) {
            keyword if OPENING_STATEMENTS.contains(&keyword) => block_depths.push(depth),
            "elif" | "else" if block_depths.last().is_some_and(|start_depth| *start_depth != depth) => {
                return Some(tag);
            }
            keyword if keyword.strip_prefix("end").is_some_and(|opener| OPENING_STATEMENTS.contains(&opener)) => {
                let start_depth = block_depths.pop().unwrap_or(depth);
                if start_depth != depth {
                    return Some(tag);
                }
            }
            _ => {}
        }
    }
    None
}

fn needs_end_tag(name: &str) -> bool {
    !VOID_ELEMENTS.contains(&name) && !OPTIONAL_END_TAG_ELEMENTS.contains(&name)
}

#[cfg(test)]
mod tests {
    use super::super::markup::tokenize_html;
    use super::super::tags::blank_template_tags;
    use super::*;

    #[test]
    fn dynamic_start_tags_are_detected() {
        for (text, expected) in [
            ("<p class=\"a\" title=\"{{ t }}\" style=\"{{ s }}\">", false),
            ("<p class=\"a {{ b }}\">", true),
            ("<p id={{ b }}>", true),
            ("<p {% if a %}hidden{% endif %}>", true),
            ("<{{ tag }} class=\"a\">", true),
            ("{{ a }}<p {# b #}>{{ c }}", false),
        ] {
            let template_tags = find_template_tags(text);
            let blanked = blank_template_tags(text, &template_tags);
            let is_dynamic = tokenize_html(&blanked).iter().any(|token| match token {
                HtmlToken::Start(start) => find_dynamic_tag(start, &template_tags).is_some(),
                HtmlToken::End { .. } | HtmlToken::RawText { .. } => false,
            });
            assert_eq!(is_dynamic, expected, "{text}");
        }
    }

    #[test]
    fn elements_opened_in_only_one_branch_are_detected() {
        for (text, is_unbalanced) in [
            ("{% if a %}<div>x</div>{% else %}<p>y{% endif %}", false),
            ("{% if a %}<div>{% endif %}x{% if a %}</div>{% endif %}", true),
            ("{% for a in b %}<tr><td>{{ a }}{% endfor %}", false),
            ("<div>{% if a %}</div><div>{% endif %}</div>", false),
            ("{% if a %}<b>{% else %}<b><i>{% endif %}", true),
            ("{% block a %}<div>{% endblock %}", false),
        ] {
            let template_tags = find_template_tags(text);
            let tokens = tokenize_html(&blank_template_tags(text, &template_tags));
            assert_eq!(find_unbalanced_tag(&tokens, &template_tags).is_some(), is_unbalanced, "{text}");
        }
        let composed =
            "{%- extends 'a.html' if x else \"b.html\" %}{% include ['c', \"d\"] %}{{ 'e' }}{% import \"f\" as g %}";
        assert_eq!(referenced_files(composed), ["a.html", "b.html", "c", "d", "f"]);
        assert_eq!(extended_file("x {%- extends \"_shared/a.html\" -%}").as_deref(), Some("_shared/a.html"));
        assert_eq!(extended_file("{% extends base %}"), None);
        let template_tags = find_template_tags("{% if a %}x{% endif %}y{% block b %}z");
        assert!(
            is_conditional(&template_tags, 10)
                && !is_conditional(&template_tags, 22)
                && !is_conditional(&template_tags, 36)
        );
        assert!(is_composed(&template_tags));
    }
}
