//! Checks that each template block begins and ends in the same MJML element. MJML expands an element into nested tables
//! and Outlook comments, so only a whole element can be conditional: an `{% if %}` around just its start tag leaves
//! half a table.

use std::ops::Range;

use super::markup::{HtmlToken, StartTag, VOID_ELEMENTS, tokenize_html};
use super::tags::{MaskedText, TemplateTagKind};

/// Statements that have an end tag. `set` has one only if it has no inline assignment.
const BLOCK_STATEMENTS: [&str; 9] = ["autoescape", "block", "call", "filter", "for", "if", "macro", "set", "with"];
/// Statements that occur in the middle of a block.
const BRANCH_STATEMENTS: [&str; 2] = ["elif", "else"];
/// The element that emits no markup around its content.
const RAW_ELEMENT: &str = "mj-raw";

/// An enclosing element or attribute, identified by its offset in the text.
#[derive(Clone)]
struct Container {
    offset: usize,
    name: String,
}

/// A block whose end tag has not been reached yet.
struct OpenBlock {
    /// Offset in the masked text.
    offset: usize,
    keyword: String,
    container: Container,
}

/// Checks block nesting. `source` is the text before masking.
///
/// # Errors
/// The start offset and a description of the first block that ends in a different container.
pub fn check_block_nesting(masked: &MaskedText, source: &str) -> Result<(), (usize, String)> {
    let mut containers = vec![Container { offset: 0, name: "the file".to_owned() }];
    let mut open_blocks = Vec::new();
    let mut previous_token_end = 0;
    for token in tokenize_html(&masked.text) {
        let (HtmlToken::Start(StartTag { range, .. })
        | HtmlToken::End { range, .. }
        | HtmlToken::RawText { range, .. }) = &token;
        let range = range.clone();
        if let Some(container) = containers.last() {
            track_statements((masked, source), previous_token_end..range.start, container, &mut open_blocks)?;
        }
        previous_token_end = range.end;
        match token {
            HtmlToken::Start(start_tag) => {
                // Check only attribute values: a template tag used as an attribute name is rejected elsewhere.
                for (attribute, value) in
                    start_tag.attributes.iter().filter_map(|attribute| Some((attribute, attribute.value.clone()?)))
                {
                    let container = Container {
                        offset: attribute.range.start,
                        name: format!("`{}` of <{}>", attribute.name, start_tag.name),
                    };
                    track_statements((masked, source), value, &container, &mut open_blocks)?;
                }
                if emits_wrapper_markup(&start_tag.name)
                    && !start_tag.self_closing
                    && !VOID_ELEMENTS.contains(&start_tag.name.as_str())
                {
                    containers.push(Container { offset: range.start, name: format!("<{}>", start_tag.name) });
                }
            }
            HtmlToken::RawText { element, .. } => {
                let container = Container { offset: range.start, name: format!("<{element}>") };
                track_statements((masked, source), range, &container, &mut open_blocks)?;
            }
            HtmlToken::End { name, .. } => {
                if emits_wrapper_markup(&name) && containers.len() > 1 {
                    containers.pop();
                }
            }
        }
    }
    Ok(())
}

fn emits_wrapper_markup(name: &str) -> bool {
    name.starts_with("mj") && name != RAW_ELEMENT
}

/// Updates `open_blocks` for the statements in `range`, all of which are inside `container`. Fails if a statement
/// continues or ends a block that began in another container.
fn track_statements(
    (masked, source): (&MaskedText, &str),
    range: Range<usize>,
    container: &Container,
    open_blocks: &mut Vec<OpenBlock>,
) -> Result<(), (usize, String)> {
    for placeholder in masked.placeholders(&masked.text[range.clone()]) {
        let Some(tag) = masked.tags().get(placeholder.tag_index) else { continue };
        let TemplateTagKind::Statement(name) = &tag.kind else { continue };
        let offset = range.start + placeholder.range.start;
        let is_end_tag = name.strip_prefix("end").is_some_and(|opener| BLOCK_STATEMENTS.contains(&opener));
        if (is_end_tag || BRANCH_STATEMENTS.contains(&name.as_str()))
            && let Some(innermost_block) = open_blocks.last()
            && innermost_block.container.offset != container.offset
        {
            let (keyword, start_container_name, end_container_name) =
                (&innermost_block.keyword, &innermost_block.container.name, &container.name);
            let qualifier = if start_container_name == end_container_name { "another " } else { "" };
            let message = format!(
                "`{{% {keyword} … %}}` begins in {start_container_name}, but its `{{% {name} %}}` is in \
                 {qualifier}{end_container_name}; both must be in the same container and enclose whole elements"
            );
            return Err((innermost_block.offset, message));
        }
        if is_end_tag {
            open_blocks.pop();
        } else if BLOCK_STATEMENTS.contains(&name.as_str())
            && (name != "set" || !source[tag.range.clone()].contains('='))
        {
            open_blocks.push(OpenBlock { offset, keyword: name.clone(), container: container.clone() });
        }
    }
    Ok(())
}
