//! Inlines `<style>` rules into the elements they match, because many mail clients ignore `<style>`.
//!
//! The file is never parsed and re-serialized, since an HTML parser would move a `{% for %}` out of its table. Instead,
//! the inliner gets a copy with template tags replaced by letters and every element numbered. The style it computes for
//! each number is written into the file, and nothing else changes. Rules whose matches cannot be determined statically
//! stay in `<style>`.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use css_inline::CSSInliner;

use super::css_rules::{CssItem, CssRule, parse_stylesheet};
use super::elements::{find_dynamic_tag, find_unbalanced_tag, is_composed, is_conditional};
use super::markup::{HtmlToken, StartTag, tokenize_html};
use super::mjml::AUTHOR_STYLE_MARKER;
use super::tags::{TemplateTag, blank_template_tags, find_template_tags};

/// The attribute that numbers the elements in the copy of the page that is passed to the CSS inliner.
const ELEMENT_NUMBER_ATTRIBUTE: &str = "data-belfry-number";
/// Maximum element nesting depth; HTML parsing time is quadratic in it.
const MAX_DEPTH: usize = 200;

/// A hint for the author, with its offset in the text.
pub type StyleNote = (usize, String);

/// A file tokenized for CSS inlining.
struct ScannedPage<'t> {
    text: &'t str,
    tags: Vec<TemplateTag>,
    blanked_text: String,
    tokens: Vec<HtmlToken>,
}

/// A `<style>` element whose rules are candidates for inlining.
#[derive(Clone, Debug)]
struct StyleSheet {
    /// Includes the start and end tags.
    element_range: Range<usize>,
    content_range: Range<usize>,
    items: Vec<CssItem>,
}

impl<'t> ScannedPage<'t> {
    fn new(text: &'t str) -> Self {
        let tags = find_template_tags(text);
        let blanked = blank_template_tags(text, &tags);
        let tokens = tokenize_html(&blanked);
        Self { text, tags, blanked_text: blanked, tokens }
    }

    /// Returns the style sheets, or the reason their rules cannot be inlined. Sheets for only some screens, or for
    /// other media, are skipped.
    fn style_sheets(&self, author_styles_only: bool) -> Result<Vec<StyleSheet>, StyleNote> {
        let mut sheets = Vec::new();
        for window in self.tokens.windows(3) {
            let [
                HtmlToken::Start(start_tag),
                HtmlToken::RawText { range, element: element_name },
                HtmlToken::End { range: end_tag_range, .. },
            ] = window
            else {
                continue;
            };
            let applies_to_all_screens = start_tag.attributes.iter().all(|attribute| match attribute.name.as_str() {
                "type" => true,
                "media" => matches_every_screen(attribute.value.clone().map_or("", |value| &self.blanked_text[value])),
                _ => false,
            });
            let is_by_author = self.blanked_text[range.clone()].trim_start().starts_with(AUTHOR_STYLE_MARKER);
            if element_name != "style" || !applies_to_all_screens || (author_styles_only && !is_by_author) {
                continue;
            }
            let offset = start_tag.range.start;
            let not_inlined =
                |reason: &str| Err((offset, format!("the rules in <style> are not inlined because {reason}")));
            if self.tags.iter().any(|tag| tag.range.start < range.end && range.start < tag.range.end) {
                return not_inlined("they contain template tags");
            }
            if is_conditional(&self.tags, offset) {
                return not_inlined("the element is conditional");
            }
            let Some(items) = parse_stylesheet(&self.blanked_text[range.clone()]) else {
                return not_inlined("they cannot be parsed");
            };
            sheets.push(StyleSheet { element_range: offset..end_tag_range.end, content_range: range.clone(), items });
        }
        Ok(sheets)
    }

    fn start_tags(&self) -> impl Iterator<Item = &StartTag> {
        self.tokens.iter().filter_map(|token| match token {
            HtmlToken::Start(start) => Some(start),
            HtmlToken::End { .. } | HtmlToken::RawText { .. } => None,
        })
    }

    fn is_too_deep(&self) -> bool {
        let mut depth = 0_usize;
        self.tokens.iter().any(|token| {
            match token {
                HtmlToken::Start(start)
                    if !start.self_closing && !super::markup::VOID_ELEMENTS.contains(&start.name.as_str()) =>
                {
                    depth += 1
                }
                HtmlToken::End { .. } => depth = depth.saturating_sub(1),
                HtmlToken::Start(_) | HtmlToken::RawText { .. } => {}
            }
            depth > MAX_DEPTH
        })
    }
}

/// Whether a media query list is empty or includes all screens.
fn matches_every_screen(media: &str) -> bool {
    let is_every_screen =
        |query: &str| matches!(collapse_whitespace(query).trim_start_matches("only "), "all" | "screen");
    media.trim().is_empty() || media.to_ascii_lowercase().split(',').any(is_every_screen)
}

/// Returns each start tag of an HTML page with the indexes of the selectors that match it, or `None` if the page is
/// nested too deeply. A selector that cannot be parsed matches nothing.
#[must_use]
pub fn match_selectors(html: &str, selectors: &[&str]) -> Option<Vec<(StartTag, BTreeSet<usize>)>> {
    let page = ScannedPage::new(html);
    if page.is_too_deep() {
        return None;
    }
    // The inliner does the matching: each selector sets a property that is named after its index.
    let to_rule = |(index, selector): (usize, &&str)| CssRule {
        range: 0..0,
        static_selectors: vec![(*selector).to_owned()],
        pseudo_selectors: Vec::new(),
        complex_selectors: Vec::new(),
        declarations: format!("match{index}: 1"),
    };
    let rules: Vec<CssRule> = selectors.iter().enumerate().map(to_rule).collect();
    let styles = compute_styles(&page, &rules, &vec![false; rules.len()]);
    let matches_of = |element_number: usize| -> BTreeSet<usize> {
        let declarations = styles.get(&element_number).into_iter().flat_map(|style| style.split(';'));
        declarations.filter_map(|text| text.trim().strip_prefix("match")?.split(':').next()?.parse().ok()).collect()
    };
    Some(
        page.start_tags()
            .enumerate()
            .map(|(element_number, start)| (start.clone(), matches_of(element_number)))
            .collect(),
    )
}

/// Returns the CSS rules that are inherited by the files that extend this one.
#[must_use]
pub fn inheritable_rules(text: &str) -> Vec<CssRule> {
    if !text.contains('<') {
        return Vec::new();
    }
    let sheets = ScannedPage::new(text).style_sheets(false).unwrap_or_default();
    sheets.into_iter().flat_map(|sheet| sheet.items).filter_map(as_rule).collect()
}

fn as_rule(item: CssItem) -> Option<CssRule> {
    match item {
        CssItem::Rule(rule) => Some(rule),
        CssItem::AtRule(_) => None,
    }
}

/// Returns the text with its rules inlined, and notes on what could not be inlined. `inherited` holds the rules of the
/// files it extends. With `author_styles_only`, the rules that MJML generated are left alone.
#[must_use]
pub fn inline_css(text: &str, inherited: &[CssRule], author_styles_only: bool) -> (String, Vec<StyleNote>) {
    let has_style = text.to_ascii_lowercase().contains("<style");
    // Skip parsing if there are no rules.
    if !has_style && inherited.is_empty() {
        return (text.to_owned(), Vec::new());
    }
    let page = ScannedPage::new(text);
    let sheets = match page.style_sheets(author_styles_only) {
        Ok(sheets) => sheets,
        Err(note) => return (strip_author_markers(text), vec![note]),
    };
    let local_rules = sheets.iter().flat_map(|sheet| sheet.items.iter().cloned()).filter_map(as_rule);
    let rules: Vec<CssRule> = inherited.iter().cloned().chain(local_rules).collect();
    if rules.is_empty() {
        return (strip_author_markers(text), Vec::new());
    }
    if page.is_too_deep() {
        return (
            strip_author_markers(text),
            vec![(
                0,
                format!(
                    "the rules in <style> are not inlined because elements are nested more than {MAX_DEPTH} levels deep"
                ),
            )],
        );
    }
    let mut notes = Vec::new();
    let dynamic_tags: Vec<&TemplateTag> =
        page.start_tags().filter_map(|start| find_dynamic_tag(start, &page.tags)).collect();
    notes.extend(dynamic_tags.first().map(|tag| {
        (tag.range.start, "a class, id or attribute varies per message, so the rules for it stay in <style>".to_owned())
    }));
    let unbalanced_tag = find_unbalanced_tag(&page.tokens, &page.tags);
    notes.extend(unbalanced_tag.map(|tag| {
        (
            tag.range.start,
            "an element is opened or closed in only one branch, so rules with descendant or child selectors stay \
             in <style>"
                .to_owned(),
        )
    }));
    notes.extend(complex_selector_note(&sheets));
    let is_composed_page = is_composed(&page.tags);
    let retained = retained_rules(&rules, is_composed_page || !dynamic_tags.is_empty() || unbalanced_tag.is_some());
    let styles = compute_styles(&page, &rules, &retained);
    let all_elements_resolved = styles.len() == page.start_tags().count() - dynamic_tags.len();
    let can_remove_rules = !is_composed_page && dynamic_tags.is_empty() && all_elements_resolved;
    let inlined_families = rules
        .iter()
        .zip(&retained)
        .filter(|(_, is_retained)| !**is_retained)
        .flat_map(|(rule, _)| rule.property_families())
        .collect();
    notes.extend(overridden_media_note(&page, &sheets, &inlined_families));
    let mut edits = element_edits(&page, &styles);
    let first_local_rule = rules.len()
        - sheets.iter().flat_map(|sheet| &sheet.items).filter(|item| matches!(item, CssItem::Rule(_))).count();
    if can_remove_rules {
        edits.extend(sheet_edits(&page, &sheets, &retained[first_local_rule..]));
    }
    (strip_author_markers(&apply_edits(text, edits)), notes)
}

/// Removes the markers that distinguish the author's styles from MJML's.
#[must_use]
pub fn strip_author_markers(text: &str) -> String {
    text.replace(AUTHOR_STYLE_MARKER, "")
}

/// Returns, for each rule, whether it must stay in `<style>`. A rule stays if its matches are not known statically, or
/// if it sets the same properties as a rule that stays: once inlined, it would override that rule whatever their order.
fn retained_rules(rules: &[CssRule], nesting_unknown: bool) -> Vec<bool> {
    let mut retained: Vec<bool> = rules
        .iter()
        .map(|rule| !rule.complex_selectors.is_empty() || (nesting_unknown && rule.depends_on_ancestors()))
        .collect();
    loop {
        let retained_families: BTreeSet<String> = rules
            .iter()
            .zip(&retained)
            .filter(|(_, is_retained)| **is_retained)
            .flat_map(|(rule, _)| rule.property_families())
            .collect();
        let next_retained: Vec<bool> = rules
            .iter()
            .zip(&retained)
            .map(|(rule, is_retained)| *is_retained || !rule.property_families().is_disjoint(&retained_families))
            .collect();
        if next_retained == retained {
            return retained;
        }
        retained = next_retained;
    }
}

/// Runs the inliner and returns the style of each static element, by element number. Skips the rules that
/// are flagged in `retained`.
fn compute_styles(page: &ScannedPage<'_>, rules: &[CssRule], retained: &[bool]) -> BTreeMap<usize, String> {
    let mut numbered_html = String::with_capacity(page.text.len() * 2);
    let mut copied_until = 0;
    for (element_number, start_tag) in page.start_tags().enumerate() {
        if find_dynamic_tag(start_tag, &page.tags).is_some() {
            continue;
        }
        numbered_html.push_str(&page.blanked_text[copied_until..start_tag.name_end]);
        numbered_html.push_str(&format!(" {ELEMENT_NUMBER_ATTRIBUTE}=\"{element_number}\""));
        copied_until = start_tag.name_end;
        if let Some(style) = start_tag.attribute("style") {
            numbered_html.push_str(&page.blanked_text[copied_until..style.range.start]);
            copied_until = style.range.end;
        }
    }
    numbered_html.push_str(&page.blanked_text[copied_until..]);
    let mut css = String::new();
    for (rule, _) in
        rules.iter().zip(retained).filter(|(rule, is_retained)| !**is_retained && !rule.static_selectors.is_empty())
    {
        css.push_str(&format!("{}{{{}}}\n", rule.static_selectors.join(","), rule.declarations));
    }
    let inliner = CSSInliner::options()
        .inline_style_tags(false)
        .keep_style_tags(true)
        .keep_link_tags(true)
        .load_remote_stylesheets(false)
        .extra_css(Some(Cow::Borrowed(&css)))
        .build();
    let is_full_document =
        page.start_tags().any(|start_tag| matches!(start_tag.name.as_str(), "html" | "body" | "head"));
    let inlined_html =
        if is_full_document { inliner.inline(&numbered_html) } else { inliner.inline_fragment(&numbered_html, &css) };
    let inlined_html = inlined_html.unwrap_or_default();
    let mut styles = BTreeMap::new();
    for token in tokenize_html(&inlined_html) {
        let HtmlToken::Start(start_tag) = token else { continue };
        let attribute_value = |name: &str| {
            start_tag.attribute(name).and_then(|attribute| attribute.value.clone()).map(|range| &inlined_html[range])
        };
        if let Some(element_number) =
            attribute_value(ELEMENT_NUMBER_ATTRIBUTE).and_then(|element_number| element_number.parse().ok())
        {
            let style = attribute_value("style").unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ");
            styles.entry(element_number).or_insert(style);
        }
    }
    styles
}

/// A range of a text and what replaces it.
pub type Edit = (Range<usize>, String);

/// Builds edits that prepend each computed style, so that the author's own inline style takes precedence.
fn element_edits(page: &ScannedPage<'_>, styles: &BTreeMap<usize, String>) -> Vec<Edit> {
    let mut edits = Vec::new();
    for (element_number, start_tag) in page.start_tags().enumerate() {
        let style = styles.get(&element_number).map(|style| style.trim_end_matches(';')).unwrap_or_default();
        // Skip styles that would be parsed as template tags.
        if style.is_empty() || ["{{", "{%", "{#"].iter().any(|tag| style.contains(tag)) {
            continue;
        }
        let existing_style =
            start_tag.attribute("style").and_then(|attribute| Some((attribute, attribute.value.clone()?)));
        edits.push(match existing_style {
            Some((attribute, value)) if attribute.quote.is_none() => {
                (attribute.range.clone(), format!("style=\"{style}; {}\"", &page.text[value]))
            }
            Some((attribute, value)) => {
                let style = if attribute.quote == Some('\'') { style.replace('\'', "&#39;") } else { style.to_owned() };
                (value.start..value.start, format!("{style}; "))
            }
            None => (start_tag.name_end..start_tag.name_end, format!(" style=\"{style}\"")),
        });
    }
    edits
}

/// Builds edits that remove inlined rules from the sheets. Line breaks are preserved, so line numbers do not change.
fn sheet_edits(page: &ScannedPage<'_>, sheets: &[StyleSheet], mut retained: &[bool]) -> Vec<Edit> {
    let mut edits = Vec::new();
    for sheet in sheets {
        let mut rule_edits = Vec::new();
        let mut has_remaining_items = false;
        for item in &sheet.items {
            let CssItem::Rule(rule) = item else {
                has_remaining_items = true;
                continue;
            };
            let (is_retained, rest) = retained.split_first().map_or((true, retained), |(first, rest)| (*first, rest));
            retained = rest;
            has_remaining_items |= is_retained || !rule.pseudo_selectors.is_empty();
            if !is_retained {
                let range = sheet.content_range.start + rule.range.start..sheet.content_range.start + rule.range.end;
                let newlines = "\n".repeat(page.text[range.clone()].matches('\n').count());
                let pseudo_selectors = rule.pseudo_selectors.join(", ");
                let replacement = if pseudo_selectors.is_empty() {
                    newlines
                } else {
                    format!("{pseudo_selectors} {{ {} }}{newlines}", collapse_whitespace(&rule.declarations))
                };
                rule_edits.push((range, replacement));
            }
        }
        if has_remaining_items {
            edits.extend(rule_edits);
        } else {
            let newline_count = page.text[sheet.element_range.clone()].matches('\n').count();
            edits.push((sheet.element_range.clone(), "\n".repeat(newline_count)));
        }
    }
    edits
}

fn collapse_whitespace(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns a note for the first rule that is not inlined because its selector is too complex.
fn complex_selector_note(sheets: &[StyleSheet]) -> Option<StyleNote> {
    sheets.iter().find_map(|sheet| {
        sheet.items.iter().find_map(|item| {
            let CssItem::Rule(rule) = item else { return None };
            let selector = rule.complex_selectors.first()?;
            let reason = "is more complex than a type, class or descendant selector";
            let note = format!(
                "`{selector}` {reason}: its rule stays in <style>, along with all rules that set the same properties"
            );
            Some((sheet.content_range.start + rule.range.start, note))
        })
    })
}

/// Returns a note for the first `@media` rule that inlined styles would override.
fn overridden_media_note(
    page: &ScannedPage<'_>,
    sheets: &[StyleSheet],
    inlined_families: &BTreeSet<String>,
) -> Option<StyleNote> {
    sheets.iter().find_map(|sheet| {
        sheet.items.iter().find_map(|item| {
            let CssItem::AtRule(range) = item else { return None };
            let offset = sheet.content_range.start + range.start;
            let media = &page.blanked_text[offset..sheet.content_range.start + range.end];
            let (prelude, body) = media.split_once('{')?;
            let rules = parse_stylesheet(body.strip_suffix('}')?).filter(|_| prelude.starts_with("@media"))?;
            let is_overridden =
                rules.into_iter().filter_map(as_rule).any(|rule| rule.is_overridden_by(inlined_families));
            let message = "an @media rule without `!important` is overridden by inlined styles";
            is_overridden.then(|| (offset, message.to_owned()))
        })
    })
}

/// Applies edits whose ranges do not overlap.
#[must_use]
pub fn apply_edits(text: &str, mut edits: Vec<Edit>) -> String {
    edits.sort_by_key(|(range, _)| (range.start, range.end));
    let mut edited = String::with_capacity(text.len() * 2);
    let mut copied_until = 0;
    for (range, replacement) in edits {
        edited.push_str(&text[copied_until..range.start]);
        edited.push_str(&replacement);
        copied_until = range.end;
    }
    edited.push_str(&text[copied_until..]);
    edited
}
