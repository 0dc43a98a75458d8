//! Rewrites MJML into the subset that the mrml crate can parse, and restores the removed parts in mrml's output.
//!
//! mrml parses a whole file as XML. The official compiler is lenient: it copies the content of `<mj-text>` and similar
//! elements without parsing it, and allows comments anywhere and attribute values without quotes. So such content is
//! replaced by placeholders and put back afterwards, and the features that mrml lacks are implemented here.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::html_attributes::{self, AttributeRule};
use super::markup::{Attribute, html_comment_len};
use super::mjml::AUTHOR_STYLE_MARKER;
use super::structure::{Element, LAYOUT_ELEMENTS};
use super::styles::{Edit, apply_edits};
use super::tags::find_placeholders;

/// The attributes of `<mjml>` that have an effect. The official compiler allows any others.
const ROOT_ATTRIBUTES: [&str; 3] = ["dir", "lang", "owa"];
/// Elements in which mrml outputs comments, but does not allow `<mj-raw>`.
const LIST_ELEMENTS: [&str; 4] = ["mj-accordion", "mj-carousel", "mj-navbar", "mj-social"];

/// An MJML file in mrml's subset, plus the removed parts that post-processing restores.
#[derive(Default)]
pub struct MjmlSubset {
    pub text: String,
    /// The ranges of the input that were replaced, in order, each with the length of its replacement.
    replaced_ranges: Vec<(Range<usize>, usize)>,
    /// The prefix of every placeholder; it occurs nowhere in the input.
    placeholder_prefix: String,
    /// The original text of each placeholder, by index.
    fragments: Vec<String>,
    /// The content of `<mj-raw position="file-start">`.
    file_start: String,
    attribute_rules: Vec<AttributeRule>,
}

impl MjmlSubset {
    /// Rewrites `input`, whose elements are `elements`, root first.
    ///
    /// # Errors
    /// The first problem, with its offset in `input`.
    pub fn new(input: &str, elements: &[Element]) -> Result<Self, (usize, String)> {
        let mut placeholder_prefix = "belfrycontent".to_owned();
        while input.contains(&placeholder_prefix) {
            placeholder_prefix.push('q');
        }
        let mut rewriter = Rewriter {
            input,
            elements,
            nested_defaults: collect_nested_defaults(input, elements),
            edits: Vec::new(),
            subset: Self { placeholder_prefix, ..Self::default() },
        };
        if let Some(root) = elements.first() {
            // Only comments and declarations can precede the root, and nothing that follows it is output.
            rewriter.remove(0..root.start_tag.range.start);
            rewriter.rewrite_element(root, "", "")?;
            rewriter.remove(root.end..input.len());
        }
        let Rewriter { mut edits, subset, .. } = rewriter;
        edits.sort_by_key(|(range, _)| (range.start, range.end));
        let replaced_ranges = edits.iter().map(|(range, replacement)| (range.clone(), replacement.len())).collect();
        Ok(Self { text: apply_edits(input, edits), replaced_ranges, ..subset })
    }

    /// Converts an offset in `text` to an offset in the input.
    #[must_use]
    pub fn to_input_offset(&self, offset: usize) -> usize {
        let (mut input_end, mut text_end) = (0, 0);
        for (range, length) in &self.replaced_ranges {
            let text_start = text_end + (range.start - input_end);
            if offset < text_start {
                break;
            }
            if offset < text_start + length {
                return range.start;
            }
            (input_end, text_end) = (range.end, text_start + length);
        }
        input_end + (offset - text_end)
    }

    /// Post-processes mrml's output: restores the removed fragments and applies `<mj-html-attributes>`. Returns `None`
    /// if the elements are nested too deeply.
    #[must_use]
    pub fn postprocess(&self, rendered: &str) -> Option<String> {
        let mut html = String::with_capacity(rendered.len());
        let mut copied_until = 0;
        for placeholder in find_placeholders(rendered, &self.placeholder_prefix) {
            let Some(fragment) = self.fragments.get(placeholder.tag_index) else { continue };
            let Range { start, end } = placeholder.range;
            // A placeholder that passed through mrml as a comment stands for that whole comment.
            let is_comment = rendered[copied_until..start].ends_with("<!--") && rendered[end..].starts_with("-->");
            let (start, end) = if is_comment { (start - "<!--".len(), end + "-->".len()) } else { (start, end) };
            html.push_str(&rendered[copied_until..start]);
            html.push_str(fragment);
            copied_until = end;
        }
        html.push_str(&rendered[copied_until..]);
        Some(self.file_start.clone() + &html_attributes::apply(html, &self.attribute_rules)?)
    }
}

/// Default attributes that an `<mj-class>` sets on descendants, keyed by (class name, descendant element name).
type NestedDefaults<'a> = BTreeMap<(&'a str, &'a str), &'a [Attribute]>;

fn collect_nested_defaults<'a>(input: &'a str, elements: &'a [Element]) -> NestedDefaults<'a> {
    let mut defaults = NestedDefaults::new();
    for class in elements.iter().filter(|element| element.start_tag.name == "mj-class") {
        let name = class.attribute(input, "name").unwrap_or_default();
        for child in class.children.iter().map(|index| &elements[*index].start_tag) {
            defaults.insert((name, child.name.as_str()), child.attributes.as_slice());
        }
    }
    defaults
}

struct Rewriter<'a> {
    input: &'a str,
    elements: &'a [Element],
    nested_defaults: NestedDefaults<'a>,
    edits: Vec<Edit>,
    subset: MjmlSubset,
}

impl<'a> Rewriter<'a> {
    /// Rewrites an element and its descendants. `classes` is the `mj-class` of the nearest ancestor that has one.
    fn rewrite_element(&mut self, element: &'a Element, parent: &str, classes: &'a str) -> Result<(), (usize, String)> {
        let (input, name) = (self.input, element.start_tag.name.as_str());
        let (element_range, content) = (element.start_tag.range.start..element.end, &input[element.content.clone()]);
        match (name, parent) {
            ("mj-html-attributes", "mj-head") => {
                self.subset.attribute_rules.extend(html_attributes::read_rules(input, self.elements, element)?);
                self.remove(element_range);
            }
            ("mj-html-attributes" | "mj-selector" | "mj-html-attribute", _) => {
                return Err((element_range.start, format!("<{name}> is not allowed inside <{parent}>")));
            }
            ("mj-raw", "mjml") => {
                if element.attribute(input, "position") == Some("file-start") {
                    self.subset.file_start += &format!("{}\n", content.trim());
                }
                self.remove(element_range);
            }
            ("mj-raw", _) if LIST_ELEMENTS.contains(&parent) => self.replace_with_comment(element_range, content),
            (_, "mj-class") => self.remove(element_range),
            _ => {
                self.rewrite_attributes(element, classes);
                self.rewrite_content(element, parent, element.attribute(input, "mj-class").unwrap_or(classes))?;
            }
        }
        Ok(())
    }

    fn rewrite_attributes(&mut self, element: &'a Element, classes: &'a str) {
        let start_tag = &element.start_tag;
        let mut present_attribute_names = BTreeSet::new();
        for attribute in &start_tag.attributes {
            present_attribute_names.insert(attribute.name.as_str());
            let is_ignored = match start_tag.name.as_str() {
                "mjml" => !ROOT_ATTRIBUTES.contains(&attribute.name.as_str()),
                // All CSS rules are inlined, so `inline` has no effect.
                "mj-style" => attribute.name == "inline",
                _ => false,
            };
            let Some(value) = attribute.value.clone().filter(|_| !is_ignored) else {
                self.edits.extend(is_ignored.then(|| (attribute.range.clone(), String::new())));
                continue;
            };
            if attribute.quote.is_none() || self.input[value].contains(['<', '"']) {
                self.edits.push((attribute.range.clone(), format_attribute(self.input, attribute)));
            }
        }
        // The element's own attributes take precedence over class defaults, and a later class over an earlier one.
        for class in classes.split_whitespace().rev() {
            let defaults = self.nested_defaults.get(&(class, start_tag.name.as_str())).copied().unwrap_or_default();
            for attribute in defaults.iter().filter(|attribute| present_attribute_names.insert(attribute.name.as_str()))
            {
                let attribute_text = format!(" {}", format_attribute(self.input, attribute));
                self.edits.push((start_tag.name_end..start_tag.name_end, attribute_text));
            }
        }
    }

    /// Rewrites an element's children and the text around them.
    fn rewrite_content(&mut self, element: &'a Element, parent: &str, classes: &'a str) -> Result<(), (usize, String)> {
        let (elements, name) = (self.elements, element.start_tag.name.as_str());
        let rewrite_text = |rewriter: &mut Self, range: Range<usize>| {
            if !element.has_verbatim_content() {
                rewriter.rewrite_gap(range, name);
            } else if parent == "mj-attributes" {
                rewriter.remove(range);
            } else {
                rewriter.mask_content(range, name);
            }
        };
        let mut text_start = element.content.start;
        for child in element.children.iter().map(|index| &elements[*index]) {
            rewrite_text(self, text_start..child.start_tag.range.start);
            self.rewrite_element(child, name, classes)?;
            text_start = child.end;
        }
        rewrite_text(self, text_start..element.content.end);
        Ok(())
    }

    /// Replaces the HTML or text inside `parent` with something that mrml can parse.
    fn mask_content(&mut self, range: Range<usize>, parent: &str) {
        let input = self.input;
        let content = &input[range.clone()];
        let replacement = match parent {
            _ if content.trim_ascii().is_empty() => return,
            // No placeholder for the title: mrml also outputs it as an attribute value, and must quote the real text.
            "mj-title" => content.replace('<', "&lt;"),
            "mj-style" => self.add_fragment(format!("{AUTHOR_STYLE_MARKER}{content}")),
            _ => self.add_fragment(content.to_owned()),
        };
        self.edits.push((range, replacement));
    }

    /// Rewrites the white space and comments between the children of `parent`.
    fn rewrite_gap(&mut self, gap: Range<usize>, parent: &str) {
        let input = self.input;
        let is_layout = LAYOUT_ELEMENTS.contains(&parent);
        let mut position = gap.start;
        while position < gap.end {
            let comment_start = input[position..gap.end].find("<!--").map_or(gap.end, |offset| position + offset);
            if !is_layout && input[position..comment_start].trim().is_empty() {
                self.remove(position..comment_start);
            }
            position =
                html_comment_len(&input[comment_start..gap.end]).map_or(gap.end, |length| comment_start + length);
            if comment_start < position && (is_layout || LIST_ELEMENTS.contains(&parent)) {
                self.replace_with_comment(comment_start..position, &input[comment_start..position]);
            } else {
                self.remove(comment_start..position);
            }
        }
    }

    /// Replaces a range with a placeholder comment, which post-processing replaces with `output`.
    fn replace_with_comment(&mut self, range: Range<usize>, output: &str) {
        let placeholder = self.add_fragment(output.to_owned());
        self.edits.push((range, format!("<!--{placeholder}-->")));
    }

    /// Stores a fragment and returns the placeholder that stands for it.
    fn add_fragment(&mut self, fragment: String) -> String {
        self.subset.fragments.push(fragment);
        format!("{}{}z", self.subset.placeholder_prefix, self.subset.fragments.len() - 1)
    }

    fn remove(&mut self, range: Range<usize>) {
        if !range.is_empty() {
            self.edits.push((range, String::new()));
        }
    }
}

/// Formats an attribute of `input` as well-formed XML.
fn format_attribute(input: &str, attribute: &Attribute) -> String {
    let value = attribute.value.clone().map_or("", |range| &input[range]);
    format!("{}=\"{}\"", attribute.name, value.replace('<', "&lt;").replace('"', "&quot;"))
}
