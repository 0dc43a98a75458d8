//! Finds template values in HTML positions where escaping does not protect them: a space ends an unquoted attribute,
//! and scripts and styles ignore HTML escapes.

use crate::page::markup::{HtmlToken, StartTag, tokenize_html};
use crate::page::tags::{TemplateTag, TemplateTagKind, blank_template_tags, find_template_tags};

/// Returns the 1-based line and a description of each unsafe value.
pub(super) fn find_unsafe_values(html: &str) -> Vec<(usize, String)> {
    let tags = find_template_tags(html);
    let value_tags = || tags.iter().filter(|tag| tag.kind == TemplateTagKind::Value);
    let line_of = |tag: &TemplateTag| html[..tag.range.start].matches('\n').count() + 1;
    let mut findings = Vec::new();
    for token in tokenize_html(&blank_template_tags(html, &tags)) {
        match token {
            HtmlToken::Start(start_tag) => {
                let values_inside = value_tags().filter(|tag| start_tag.range.contains(&tag.range.start));
                findings.extend(
                    values_inside.filter_map(|tag| Some((line_of(tag), check_value_in_start_tag(&start_tag, tag)?))),
                );
            }
            HtmlToken::RawText { range, element } if element == "script" || element == "style" => {
                let values_inside = value_tags().filter(|tag| range.contains(&tag.range.start));
                findings.extend(
                    values_inside.map(|tag| {
                        (line_of(tag), format!("a value inside <{element}> is not escaped for that context"))
                    }),
                );
            }
            HtmlToken::RawText { .. } | HtmlToken::End { .. } => {}
        }
    }
    findings
}

/// Returns why the value is unsafe at its position in the start tag, or `None` if it is in a quoted attribute value.
fn check_value_in_start_tag(start_tag: &StartTag, value_tag: &TemplateTag) -> Option<String> {
    let contains_tag = |range: &std::ops::Range<usize>| range.contains(&value_tag.range.start);
    let Some(attribute) = start_tag.attributes.iter().find(|candidate| contains_tag(&candidate.range)) else {
        return Some(format!("a value directly inside the <{}> tag can inject any attribute", start_tag.name));
    };
    match (&attribute.value, attribute.quote) {
        (Some(value), Some(_)) if contains_tag(value) => None,
        (Some(value), None) if contains_tag(value) => {
            Some(format!("`{}` needs quotes: a space in the value would end it", attribute.name))
        }
        _ => Some(format!("a value directly inside the <{}> tag can inject any attribute", start_tag.name)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_escaping_does_not_protect_are_reported() {
        let safe_html = "<a href=\"{{ url }}\" title='{{ a }} b'>{{ text }}</a><title>{{ t }}</title>\
                    {# <a href={{ x }}> #}<p>x={{ x }} {% if a < b %}{{ y }}{% endif %}</p>";
        assert_eq!(find_unsafe_values(safe_html), []);
        let unsafe_html = "<p>\n<a href={{ url }}>x</a>\n<b {{ attributes }}>x</b>\n<script>let a = {{ a }};</script>\n\
                    <style>p { color: {{ c }} }</style><td width= {{ w }} ></td></p>";
        let lines: Vec<usize> = find_unsafe_values(unsafe_html).into_iter().map(|(line, _)| line).collect();
        assert_eq!(lines, [2, 3, 4, 5, 5]);
        assert_eq!(find_unsafe_values(unsafe_html)[0].1, "`href` needs quotes: a space in the value would end it");
    }
}
