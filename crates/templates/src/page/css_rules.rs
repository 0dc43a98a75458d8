//! Splits a style sheet into rules, each with its source range. Parses just enough to decide which rules can be inlined
//! statically into an element's `style`. With the tokenizer of `cssparser` this is barely shorter, and style sheets with
//! a bracket in an unquoted `url(…)` are split differently.

use std::collections::BTreeSet;
use std::ops::Range;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CssRule {
    pub range: Range<usize>,
    /// Selectors that depend only on the element and its ancestors.
    pub static_selectors: Vec<String>,
    /// Selectors for a transient state (`:hover`) or a pseudo-element (`::before`).
    pub pseudo_selectors: Vec<String>,
    /// Selectors that depend on other elements, or that this parser does not understand.
    pub complex_selectors: Vec<String>,
    /// The text between the braces.
    pub declarations: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CssItem {
    Rule(CssRule),
    /// `@media` and other at-rules, left unparsed.
    AtRule(Range<usize>),
}

/// Parses a style sheet into its rules, in order. Returns `None` if brackets or quotes are unbalanced.
#[must_use]
pub fn parse_stylesheet(css: &str) -> Option<Vec<CssItem>> {
    let css = &blank_comments(css)?;
    let mut items = Vec::new();
    let mut item_start = 0;
    loop {
        let rest = css[item_start..].trim_start();
        item_start = css.len() - rest.len();
        if rest.is_empty() {
            return Some(items);
        }
        let prelude_len = find_top_level(&css[item_start..], &['{', ';'])?;
        let has_block = css.as_bytes()[item_start + prelude_len] == b'{';
        if !has_block && !rest.starts_with('@') {
            return None;
        }
        let end = if has_block {
            item_start + prelude_len + 1 + find_top_level(&css[item_start + prelude_len + 1..], &['}'])?
        } else {
            item_start + prelude_len
        };
        let range = item_start..end + 1;
        if rest.starts_with('@') {
            items.push(CssItem::AtRule(range));
        } else {
            items.push(CssItem::Rule(parse_rule(
                &css[item_start..item_start + prelude_len],
                &css[item_start + prelude_len + 1..end],
                range,
            )));
        }
        item_start = end + 1;
    }
}

/// Replaces comments with spaces. Returns `None` if a comment or string is unterminated.
fn blank_comments(css: &str) -> Option<String> {
    let mut blanked = String::with_capacity(css.len());
    let mut rest = css;
    let mut quote = None;
    while let Some(c) = rest.chars().next() {
        if quote.is_none() && rest.starts_with("/*") {
            // The delimiters cannot share a `*`, so `/*/` only opens a comment.
            let end = "/*".len() + rest["/*".len()..].find("*/")? + "*/".len();
            // Keep the byte count, so that all offsets stay valid.
            blanked.extend(rest.bytes().take(end).map(|byte| if byte == b'\n' { '\n' } else { ' ' }));
            rest = &rest[end..];
            continue;
        }
        if quote.is_none()
            && let Some(url) = leading_unquoted_url(rest)
        {
            blanked.push_str(url);
            rest = &rest[url.len()..];
            continue;
        }
        match quote {
            Some(open_quote) if c == open_quote => quote = None,
            None if matches!(c, '"' | '\'') => quote = Some(c),
            Some(_) if c == '\\' => {
                blanked.push(c);
                rest = &rest[1..];
                let Some(escaped_char) = rest.chars().next() else { break };
                blanked.push(escaped_char);
                rest = &rest[escaped_char.len_utf8()..];
                continue;
            }
            _ => {}
        }
        blanked.push(c);
        rest = &rest[c.len_utf8()..];
    }
    quote.is_none().then_some(blanked)
}

/// Returns the unquoted `url(…)` that `css` starts with. Inside one, `/*` does not open a comment.
fn leading_unquoted_url(css: &str) -> Option<&str> {
    let (name, argument) = css.split_at_checked("url(".len())?;
    if !name.eq_ignore_ascii_case("url(") || argument.trim_start().starts_with(['"', '\'']) {
        return None;
    }
    Some(css.find(')').map_or(css, |end| &css[..=end]))
}

/// Finds the first of `delimiters` outside brackets and quotes.
fn find_top_level(css: &str, delimiters: &[char]) -> Option<usize> {
    let (mut depth, mut quote, mut is_escaped) = (0_usize, None, false);
    for (offset, c) in css.char_indices() {
        if std::mem::take(&mut is_escaped) {
            continue;
        }
        match (quote, c) {
            (_, '\\') => is_escaped = true,
            (Some(open_quote), c) if c == open_quote => quote = None,
            (Some(_), _) => {}
            (None, '"' | '\'') => quote = Some(c),
            (None, c) if depth == 0 && delimiters.contains(&c) => return Some(offset),
            (None, '(' | '[' | '{') => depth += 1,
            (None, ')' | ']' | '}') => depth = depth.checked_sub(1)?,
            (None, _) => {}
        }
    }
    None
}

fn parse_rule(selectors: &str, declarations: &str, range: Range<usize>) -> CssRule {
    let declarations = declarations.trim().to_owned();
    let mut rule = CssRule {
        range,
        static_selectors: Vec::new(),
        pseudo_selectors: Vec::new(),
        complex_selectors: Vec::new(),
        declarations,
    };
    let mut rest = selectors;
    while !rest.is_empty() {
        let end = find_top_level(rest, &[',']).unwrap_or(rest.len());
        let selector = rest[..end].split_whitespace().collect::<Vec<_>>().join(" ");
        rest = rest.get(end + 1..).unwrap_or_default();
        match classify_selector(&selector, &rule.declarations) {
            SelectorKind::Static => rule.static_selectors.push(selector),
            SelectorKind::Pseudo => rule.pseudo_selectors.push(selector),
            SelectorKind::Complex => rule.complex_selectors.push(selector),
        }
    }
    rule
}

enum SelectorKind {
    Static,
    Pseudo,
    Complex,
}

/// Pseudo-classes for transient states, and pseudo-elements.
const PSEUDO_NAMES: [&str; 12] = [
    "active",
    "after",
    "before",
    "first-letter",
    "first-line",
    "focus",
    "hover",
    "link",
    "marker",
    "placeholder",
    "selection",
    "visited",
];

fn classify_selector(selector: &str, declarations: &str) -> SelectorKind {
    let is_simple_char = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.' | '#' | '*' | ' ' | '>');
    if selector.chars().all(is_simple_char) && !selector.is_empty() && !declarations.contains("var(") {
        return SelectorKind::Static;
    }
    let mut pseudo_parts = selector.split(':').skip(1).filter(|part| !part.is_empty());
    let is_pseudo = |part: &str| {
        PSEUDO_NAMES.contains(&part.split(|c: char| !(c.is_ascii_alphabetic() || c == '-')).next().unwrap_or_default())
    };
    if selector.contains(':') && pseudo_parts.any(is_pseudo) { SelectorKind::Pseudo } else { SelectorKind::Complex }
}

impl CssRule {
    /// Returns each declaration as written.
    fn split_declarations(&self) -> impl Iterator<Item = &str> {
        let mut rest = self.declarations.as_str();
        std::iter::from_fn(move || {
            let end = find_top_level(rest, &[';']).unwrap_or(rest.len());
            let declaration = &rest[..end];
            let is_exhausted = rest.is_empty();
            rest = rest.get(end + 1..).unwrap_or_default();
            (!is_exhausted).then_some(declaration)
        })
    }

    /// Returns each property's family, which is the first word of its name. Families are compared instead of names
    /// because `font` can override `font-size`.
    #[must_use]
    pub fn property_families(&self) -> BTreeSet<String> {
        self.split_declarations().filter_map(property_family).collect()
    }

    /// Whether an inline style that sets one of `families` would override a declaration of this rule.
    #[must_use]
    pub fn is_overridden_by(&self, families: &BTreeSet<String>) -> bool {
        self.split_declarations()
            .filter(|declaration| !declaration.to_ascii_lowercase().contains("!important"))
            .filter_map(property_family)
            .any(|name| families.contains(&name))
    }

    /// Whether any selector depends on the element's ancestors.
    #[must_use]
    pub fn depends_on_ancestors(&self) -> bool {
        self.static_selectors.iter().any(|selector| selector.contains([' ', '>']))
    }
}

fn property_family(declaration: &str) -> Option<String> {
    let name = declaration.split(':').next().unwrap_or_default().trim().to_ascii_lowercase();
    name.trim_start_matches('-').split('-').next().filter(|family| !family.is_empty()).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn rules_and_selectors_are_classified() {
        let css = "/* {é} */ p, a:hover , td + td { font-size: 12px; background: url('a;}b') }\n\
                   @media (max-width: 1px) { p { color: red } } @import url(x);\n.a>b #c{}";
        let items = parse_stylesheet(css).unwrap();
        let [CssItem::Rule(first_rule), CssItem::AtRule(media), CssItem::AtRule(import), CssItem::Rule(last_rule)] =
            items.as_slice()
        else {
            panic!("{items:?}");
        };
        assert_eq!(
            (first_rule.static_selectors.as_slice(), first_rule.pseudo_selectors.as_slice()),
            (&["p".to_owned()][..], &["a:hover".to_owned()][..])
        );
        assert_eq!(first_rule.complex_selectors, ["td + td"]);
        assert_eq!(first_rule.property_families().into_iter().collect::<Vec<_>>(), ["background", "font"]);
        assert_eq!(&css[media.clone()], "@media (max-width: 1px) { p { color: red } }");
        assert_eq!(&css[import.clone()], "@import url(x);");
        assert!(last_rule.depends_on_ancestors() && last_rule.declarations.is_empty());
        for invalid_css in ["p {", "p } a {}", "p", "a { content: \"x }", "/* a"] {
            assert_eq!(super::parse_stylesheet(invalid_css), None, "{invalid_css}");
        }
    }

    #[test]
    fn comment_delimiters_do_not_overlap() {
        assert_eq!(blank_comments("a/*/b*/c").as_deref(), Some("a      c"));
        assert_eq!(blank_comments("a/**/b/***/c").as_deref(), Some("a    b     c"));
        assert_eq!(parse_stylesheet("/*/ p { color: red } /*/"), Some(Vec::new()));
        assert_eq!(parse_stylesheet("/*/ p { color: red }"), None);
    }

    #[test]
    fn a_url_contains_no_comments() {
        for url in ["url(/a/*/b.png)", "URL( /a/*b*/c.png )", "url( '/a)/*/b.png')"] {
            assert_eq!(blank_comments(&format!("{url}/*c*/d")), Some(format!("{url}     d")));
        }
        assert_eq!(parse_stylesheet("p { background: url(/a/*/b.png) }").map(|items| items.len()), Some(1));
        assert_eq!(parse_stylesheet("p { background: url(/a }"), None);
    }

    proptest! {
        #[test]
        fn parsing_any_stylesheet_yields_valid_ranges(css in "(a|\\.b|:hover|\\{|\\}|;|@media|\\(|\\)|\"|'|/\\*|\\*/|é|\\\\| |color:red){0,40}") {
            for item in parse_stylesheet(&css).unwrap_or_default() {
                let range = match item { CssItem::Rule(rule) => rule.range, CssItem::AtRule(range) => range };
                prop_assert!(css.get(range).is_some());
            }
        }
    }
}
