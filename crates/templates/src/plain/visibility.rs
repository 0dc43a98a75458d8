//! Decides, tag by tag, which parts of an HTML email a reader on a wide screen sees.

use std::collections::{HashMap, HashSet};

use super::{HtmlTag, find_attribute};
use crate::page::markup::VOID_ELEMENTS;

/// Elements whose content a mail client does not show.
const UNRENDERED_ELEMENTS: [&str; 8] = ["datalist", "desc", "iframe", "metadata", "noembed", "noframes", "rp", "xml"];
/// Elements that end a paragraph by starting, and anything left open inside them by ending.
const BLOCKS: [&str; 19] = [
    "blockquote",
    "body",
    "center",
    "div",
    "h1",
    "h2",
    "h3",
    "h4",
    "h5",
    "h6",
    "li",
    "ol",
    "p",
    "section",
    "table",
    "td",
    "th",
    "tr",
    "ul",
];

#[derive(Default)]
pub(super) struct Visibility {
    /// The classes that a style sheet hides.
    hidden_classes: HashSet<String>,
    /// The classes that some other rule may show again.
    shown_classes: HashSet<String>,
    hidden: Option<HiddenElement>,
}

struct HiddenElement {
    name: String,
    /// How many elements of each name are open inside it.
    open_counts: HashMap<String, usize>,
}

/// Where a tag is, relative to a hidden element.
enum Position {
    Inside,
    /// The element's own end tag.
    End,
    /// The tag ends the element without belonging to it.
    After,
}

impl Visibility {
    pub fn is_hidden(&self) -> bool {
        self.hidden.is_some()
    }

    /// Takes the next tag, and returns whether it belongs to a visible element.
    pub fn admit(&mut self, tag: &HtmlTag<'_>) -> bool {
        match self.hidden.as_mut().map(|hidden| hidden.locate(tag)) {
            Some(Position::Inside) => return false,
            Some(Position::End) => {
                self.hidden = None;
                return false;
            }
            Some(Position::After) | None => self.hidden = None,
        }
        if tag.is_end || !self.hides(tag) {
            return true;
        }
        // Only SVG and XML elements can close themselves.
        let is_self_closed = UNRENDERED_ELEMENTS.contains(&tag.name.as_str()) && tag.attributes.ends_with('/');
        if !is_self_closed && !VOID_ELEMENTS.contains(&tag.name.as_str()) {
            self.hidden = Some(HiddenElement { name: tag.name.clone(), open_counts: HashMap::new() });
        }
        false
    }

    fn hides(&self, tag: &HtmlTag<'_>) -> bool {
        // A page that hides all of itself expects a script or another rule to show it.
        if matches!(tag.name.as_str(), "html" | "head" | "body") {
            return false;
        }
        let style = Style::parse(find_attribute(tag.attributes, "style").unwrap_or_default());
        let has_hidden_class = || {
            let mut classes = find_attribute(tag.attributes, "class").unwrap_or_default().split_ascii_whitespace();
            classes.any(|class| self.hidden_classes.contains(class) && !self.shown_classes.contains(class))
        };
        UNRENDERED_ELEMENTS.contains(&tag.name.as_str())
            || style.hides()
            || style.display.is_empty() && (find_attribute(tag.attributes, "hidden").is_some() || has_hidden_class())
    }

    /// Reads the rules that hide a single class. Text is better repeated than lost, so any rule that may show the class
    /// on a wide screen cancels them.
    pub fn read_style_sheet(&mut self, css: &str) {
        let mut sections = css.split("/*");
        let mut uncommented = sections.next().unwrap_or_default().to_owned();
        uncommented.extend(sections.filter_map(|section| Some(section.split_once("*/")?.1)));
        let mut preludes: Vec<&str> = Vec::new();
        let mut is_for_narrow_screens = false;
        for piece in uncommented.split_inclusive(['{', '}']) {
            if let Some(before) = piece.strip_suffix('{') {
                let prelude = before.rsplit(';').next().unwrap_or_default().trim();
                if preludes.is_empty() {
                    is_for_narrow_screens = prelude.starts_with('@') && prelude.contains("max-");
                }
                preludes.push(prelude);
            } else if let Some(selectors) = preludes.pop()
                && !is_for_narrow_screens
            {
                self.read_rule(selectors, &Style::parse(piece.trim_end_matches('}')), preludes.is_empty());
            }
        }
    }

    fn read_rule(&mut self, selectors: &str, style: &Style<'_>, is_unconditional: bool) {
        let is_name_char = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_');
        if style.hides() {
            let classes = selectors.split(',').filter_map(|selector| selector.trim().strip_prefix('.'));
            let classes = classes.filter(|class| is_unconditional && class.chars().all(is_name_char));
            self.hidden_classes.extend(classes.map(str::to_owned));
        } else if [style.display, style.visibility, style.opacity, style.max_height].iter().any(|set| !set.is_empty()) {
            let classes = selectors.split('.').skip(1).filter_map(|rest| rest.split(|c| !is_name_char(c)).next());
            self.shown_classes.extend(classes.map(str::to_owned));
        }
    }
}

impl HiddenElement {
    fn locate(&mut self, tag: &HtmlTag<'_>) -> Position {
        let name = tag.name.as_str();
        if !tag.is_end {
            if self.is_ended_by_start_of(name) {
                return Position::After;
            }
            *self.open_counts.entry(tag.name.clone()).or_default() += 1;
            return Position::Inside;
        }
        if let Some(count) = self.open_counts.get_mut(name).filter(|count| **count > 0) {
            *count -= 1;
            Position::Inside
        } else if name == self.name {
            Position::End
        } else if self.is_ended_by_end_of(name) {
            Position::After
        } else {
            Position::Inside
        }
    }

    fn contains_open(&self, name: &str) -> bool {
        self.open_counts.get(name).is_some_and(|count| *count > 0)
    }

    /// HTML lets these elements leave out their end tag.
    fn is_ended_by_start_of(&self, name: &str) -> bool {
        match self.name.as_str() {
            "p" => BLOCKS.contains(&name),
            "li" => name == "li" && !self.contains_open("ul") && !self.contains_open("ol"),
            "td" | "th" => matches!(name, "td" | "th" | "tr") && !self.contains_open("table"),
            "tr" => name == "tr" && !self.contains_open("table"),
            _ => false,
        }
    }

    /// Whether an end tag without a start tag in this element is that of an element around it, and not a stray one.
    fn is_ended_by_end_of(&self, name: &str) -> bool {
        match self.name.as_str() {
            "table" => false,
            "td" | "th" | "tr" => name == "table" || name == "tr",
            own_name => BLOCKS.contains(&name) && !(name == "p" && BLOCKS.contains(&own_name)),
        }
    }
}

/// The CSS properties that can hide an element; empty if not set. `font-size: 0` is not one of them, because layouts
/// set it on the containers of visible text.
#[derive(Default)]
struct Style<'a> {
    display: &'a str,
    visibility: &'a str,
    opacity: &'a str,
    overflow: &'a str,
    max_height: &'a str,
    max_width: &'a str,
}

impl<'a> Style<'a> {
    fn parse(declarations: &'a str) -> Self {
        let mut style = Self::default();
        for (name, value) in declarations.split(';').filter_map(|declaration| declaration.split_once(':')) {
            let properties = [
                ("display", &mut style.display),
                ("visibility", &mut style.visibility),
                ("opacity", &mut style.opacity),
                ("overflow", &mut style.overflow),
                ("max-height", &mut style.max_height),
                ("max-width", &mut style.max_width),
            ];
            let name = name.trim();
            // The last declaration wins, unless only an earlier one is `!important`.
            if let Some((_, current)) = properties.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(name))
                && (value.contains('!') || !current.contains('!'))
            {
                *current = value;
            }
        }
        style
    }

    fn hides(&self) -> bool {
        let is = |value: &str, keyword: &str| without_priority(value).eq_ignore_ascii_case(keyword);
        is(self.display, "none")
            || is(self.visibility, "hidden")
            || is_zero(self.opacity)
            || is(self.overflow, "hidden") && (is_zero(self.max_height) || is_zero(self.max_width))
    }
}

fn without_priority(value: &str) -> &str {
    value.split('!').next().unwrap_or_default().trim()
}

fn is_zero(value: &str) -> bool {
    let number = without_priority(value).trim_end_matches(|c: char| c.is_ascii_alphabetic() || c == '%');
    !number.is_empty() && number.bytes().all(|byte| matches!(byte, b'0' | b'.'))
}

#[cfg(test)]
mod tests {
    use crate::RenderRules;
    use crate::plain::{convert, from_html};

    #[test]
    fn hidden_content_is_left_out() {
        for hidden in [
            "<span style='display:none !important; display:block'>no <span>no</span> no</span>",
            "<div hidden>no</div>",
            "<div style='max-height:0px;overflow:hidden'>no&zwnj;</div>",
            "<font style='opacity:0'>no</font><b style='visibility: hidden'>no</b>",
            "<img alt=no style='display:none'>",
            "<style>/* a */ .a, .b { display: none } @media (max-width: 9px) { .b { display: block } }</style>\
             <div class='c b'>no</div>",
            "<head><xml><o:PixelsPerInch>96</o:PixelsPerInch></xml></head>",
            "<!--[if mso]><p>no</p><style>p { display: none }</style><![endif]-->",
            "<svg><desc>no</desc><desc/></svg>",
            "<table hidden><tr><td>no</div>no</table>",
        ] {
            assert_eq!(from_html(&format!("{hidden}<p>yes</p>")).as_deref(), Some("yes\n"), "{hidden}");
        }
    }

    #[test]
    fn visible_content_is_never_dropped() {
        for html in [
            "<p style='display:none'>no<p>yes",
            "<div><span hidden>no</div>yes",
            "<table role=presentation><tr><td hidden>no<td>yes</table>",
            "<table role=presentation><tr><td><table hidden></table></td><td>yes</td></tr></table>",
            "<div style='display:none;display:block'>yes</div>",
            "<div style='font-size:0;opacity:0.5;max-height:0;mso-hide:all' aria-hidden=true>yes</div>",
            "<!--[if !mso]><!--><p>yes</p><!--<![endif]-->",
            "<p title=it's>yes</p>",
            "<style>@media (max-width: 9px) { .a { display: none } }</style><p class=a>yes",
            "<style>.a { display: none } @media (min-width: 9px) { .a { display: block } }</style><p class=a>yes",
        ] {
            assert_eq!(from_html(html).as_deref(), Some("yes\n"), "{html}");
        }
    }

    #[test]
    fn a_message_that_was_accepted_under_earlier_rules_keeps_its_text() {
        assert_eq!(convert("<span hidden>a</span> b", RenderRules::V3).as_deref(), Some("a b\n"));
    }
}
