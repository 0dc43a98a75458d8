//! Tests that CSS is inlined while template tags stay in place.

use proptest::prelude::*;

use super::styles::{inheritable_rules, inline_css};
use super::tags::find_template_tags;

fn page(css: &str, body: &str) -> String {
    format!("<html><head><style>{css}</style></head><body>{body}</body></html>\n")
}

fn run_inliner(text: &str) -> (String, Vec<String>) {
    let (output, notes) = inline_css(text, &[], false);
    (output, notes.into_iter().map(|(_, message)| message).collect())
}

fn inlined_body(css: &str, body: &str) -> String {
    let output = run_inliner(&page(css, body)).0;
    output.split_once("<body>").unwrap().1.strip_suffix("</body></html>\n").unwrap().to_owned()
}

#[test]
fn rules_are_inlined_and_media_queries_stay_in_the_sheet() {
    let css = "p { color: red } .a { margin: 0; color: blue }\n\
               @media (max-width: 9px) { p { color: green !important } }\n a:hover, a { color: black }";
    let (output, notes) =
        run_inliner(&page(css, "<p>x<p class=a style='top:0'>{{ y }}</p><a href=\"{{ u|default(\"<p>\") }}\">z</a>"));
    assert_eq!(
        output,
        "<html><head><style> \n@media (max-width: 9px) { p { color: green !important } }\n a:hover { color: black }\
         </style></head><body><p style=\"color: red\">x<p class=a style='color: blue;margin: 0; top:0'>{{ y }}</p>\
         <a style=\"color: black\" href=\"{{ u|default(\"<p>\") }}\">z</a></body></html>\n"
    );
    assert_eq!(notes, Vec::<String>::new());
    assert_eq!(run_inliner("<style>p{color:red}</style>\n<p>x").0, "\n<p style=\"color: red\">x");
}

#[test]
fn a_sheet_is_inlined_if_its_media_include_every_screen() {
    let with_media = |media: &str| format!("<style type=text/css media=\"{media}\">p {{ top: 0 }}</style><p>x");
    for media in ["all", "screen", " Screen ", "only screen", "print, screen", ""] {
        assert_eq!(run_inliner(&with_media(media)).0, "<p style=\"top: 0\">x", "{media}");
    }
    for media in ["print", "not screen", "screen and (max-width: 9px)", "{{ media }}"] {
        assert_eq!(run_inliner(&with_media(media)).0, with_media(media));
    }
}

#[test]
fn template_tags_stay_in_place() {
    for (text, output) in [
        (
            "<table>{% for x in y %}<tr>{% if a < b %}<td>{{ x }}</td>{% endif %}</tr>{% endfor %}</table>",
            "<table>{% for x in y %}<tr>{% if a < b %}<td style=\"top: 0\">{{ x }}</td>{% endif %}</tr>{% endfor %}</table>",
        ),
        ("<td {% if a %}hidden{% endif %}>x", "<td {% if a %}hidden{% endif %}>x"),
        ("<select><td title='{{ \"'\" }}'></select>", "<select><td title='{{ \"'\" }}'></select>"),
    ] {
        assert_eq!(inlined_body("td { top: 0 }", text), output);
    }
}

#[test]
fn rules_that_cannot_be_resolved_statically_stay_in_the_sheet() {
    for (css, text, expected_note) in [
        ("p { color: {{ c }} }", "<p>x", "contain template tags"),
        ("p { color: red", "<p>x", "cannot be parsed"),
        (".a { top: 0 }", "<p class=\"{{ a }}\">x", "varies per message"),
        ("b p { top: 0 }", "{% if a %}<b>{% endif %}<p>x</p>{% if a %}</b>{% endif %}", "in only one branch"),
        ("p:first-child { top: 0 }", "<p>x", "`p:first-child` is more complex"),
        ("p[title] { top: 0 }", "<p>x", "`p[title]` is more complex"),
        ("h1+p, h1 ~ p { top: 0 }", "<p>x", "`h1+p` is more complex"),
        ("p { top: 0 } @media print { p { top: 1px } }", "<p>x", "!important"),
    ] {
        let (output, notes) = run_inliner(&page(css, text));
        assert!(notes.iter().any(|note| note.contains(expected_note)), "{css}: {notes:?}");
        if !expected_note.starts_with('!') {
            assert_eq!(output, page(css, text));
        }
    }
    let conditional = "{% if a %}<style>p { top: 0 }</style>{% endif %}<p>x";
    assert_eq!(run_inliner(conditional).0, conditional);
    // A rule that sets the same property as a retained rule is retained too.
    assert_eq!(
        inlined_body("p { color: red } p + p { color: blue } p { top: 0 }", "<p>x<p>y"),
        "<p style=\"top: 0\">x<p style=\"top: 0\">y"
    );
    let composed = page("p { top: 0 } b p { left: 0 }", "{% block a %}<b><p>x</p></b>{% endblock %}");
    let output = run_inliner(&composed).0;
    assert_eq!(output, composed.replace("<p>x", "<p style=\"top: 0\">x"));
}

#[test]
fn an_existing_inline_style_wins_unless_a_rule_is_important() {
    assert_eq!(
        inlined_body("p { top: 0; left: 0 !important }", "<p style=\"top: 1px\">"),
        "<p style=\"top: 0;left: 0 !important; top: 1px\">"
    );
    assert_eq!(
        inlined_body("p { font-family: \"A B\", 'C' }", "<p style='{{ s }}'><p style=top:0>"),
        "<p style='font-family: &#39;A B&#39;, &#39;C&#39;; {{ s }}'><p style=\"font-family: 'A B', 'C'; top:0\">"
    );
}

#[test]
fn rules_from_the_parent_template_are_inlined_in_the_child() {
    let inherited = inheritable_rules("<style>p { color: red } b p { top: 0 }</style>{% block a %}{% endblock %}");
    let child = "{% extends \"x.html\" %}{% block a %}<p>x</p>{% endblock %}";
    assert_eq!(inline_css(child, &inherited, false).0, child.replace("<p>", "<p style=\"color: red\">"));
}

fn markup_strategy() -> impl Strategy<Value = String> {
    "(<p>|<p class=\"a\">|</p>|<table>|<tr>|<td>|</table>|<b>|</b>|<br>|\\{\\{ a \\}\\}|\\{% if a < b %\\}|\\{% else %\\}|\\{% endif %\\}|\\{% for x in y %\\}|\\{% endfor %\\}|<a href=\"\\{\\{ u \\}\\}\">|<i \\{\\{ x \\}\\}>|<!-- \\{% if c %\\} -->|&amp;|é| |\n){0,40}"
}

proptest! {
    #[test]
    fn without_rules_nothing_changes(text in markup_strategy()) {
        prop_assert_eq!(inline_css(&text, &[], false).0, text);
    }

    #[test]
    fn inlining_changes_only_style_attributes(text in markup_strategy()) {
        let document = format!("<style>p, .a, td {{ top: 0 }} @media print {{ p {{ left: 0 }} }}</style>{text}");
        let (output, _) = inline_css(&document, &[], false);
        let (_, rest) = output.split_once("</style>").unwrap();
        prop_assert_eq!(rest.replace(" style=\"top: 0\"", ""), text);
        let tag_texts = |text: &str| find_template_tags(text).into_iter().map(|tag| text[tag.range].to_owned()).collect::<Vec<_>>();
        prop_assert_eq!(tag_texts(&output), tag_texts(&document));
    }
}
