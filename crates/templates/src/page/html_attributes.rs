//! Implements `<mj-html-attributes>`, which sets attributes on the generated HTML elements that a CSS selector matches.

use std::collections::BTreeMap;

use super::structure::Element;
use super::styles::{Edit, apply_edits, match_selectors};

/// An `<mj-selector>`.
pub struct AttributeRule {
    selector: String,
    /// (name, value) pairs, with values escaped for use within double quotes.
    attributes: Vec<(String, String)>,
}

/// Reads the rules in an `<mj-html-attributes>` element of `text`.
///
/// # Errors
/// The first problem, with its offset.
pub fn read_rules(text: &str, elements: &[Element], parent: &Element) -> Result<Vec<AttributeRule>, (usize, String)> {
    let mut rules = Vec::new();
    for selector in parent.children.iter().map(|index| &elements[*index]) {
        let is_selector = |path: &str| !path.contains(['{', '}']) && !path.contains("/*") && !path.starts_with('@');
        let path = required_attribute(text, selector, ("mj-selector", "path"), "a CSS selector", is_selector)?;
        let mut attributes = Vec::new();
        for attribute in selector.children.iter().map(|index| &elements[*index]) {
            let is_name = |name: &str| name.chars().all(|c| c.is_ascii_alphanumeric() || "-_:.".contains(c));
            let name =
                required_attribute(text, attribute, ("mj-html-attribute", "name"), "an attribute name", is_name)?;
            attributes.push((name.to_ascii_lowercase(), text[attribute.content.clone()].trim().replace('"', "&quot;")));
        }
        rules.push(AttributeRule { selector: path.to_owned(), attributes });
    }
    Ok(rules)
}

/// Checks that `element` is named `element_name`, and returns the value of its required attribute `name`.
fn required_attribute<'t>(
    text: &'t str,
    element: &Element,
    (element_name, name): (&str, &str),
    expected: &str,
    is_valid: impl Fn(&str) -> bool,
) -> Result<&'t str, (usize, String)> {
    let offset = element.start_tag.range.start;
    if element.start_tag.name != element_name {
        return Err((offset, format!("<{}> is not allowed here; expected <{element_name}>", element.start_tag.name)));
    }
    let value = element.attribute(text, name).map(str::trim).filter(|value| !value.is_empty() && is_valid(value));
    value.ok_or_else(|| (offset, format!("`{name}` of <{element_name}> must be {expected}")))
}

/// Sets the attributes in the page's body. A later rule overrides an earlier one, and both override the element's own
/// attribute. Returns `None` if the page is nested too deeply.
#[must_use]
pub fn apply(html: String, rules: &[AttributeRule]) -> Option<String> {
    if rules.is_empty() {
        return Some(html);
    }
    let selectors: Vec<&str> = rules.iter().map(|rule| rule.selector.as_str()).collect();
    let mut edits: Vec<Edit> = Vec::new();
    for (start_tag, rule_indices) in
        match_selectors(&html, &selectors)?.into_iter().skip_while(|(tag, _)| tag.name != "body")
    {
        let mut values_by_name = BTreeMap::new();
        for (name, value) in
            rule_indices.into_iter().filter_map(|index| rules.get(index)).flat_map(|rule| &rule.attributes)
        {
            values_by_name.insert(name, value);
        }
        for (name, value) in values_by_name {
            edits.push(match start_tag.attribute(name) {
                Some(existing) => (existing.range.clone(), format!("{name}=\"{value}\"")),
                None => (start_tag.name_end..start_tag.name_end, format!(" {name}=\"{value}\"")),
            });
        }
    }
    Some(apply_edits(&html, edits))
}
