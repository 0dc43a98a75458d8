//! Tests MJML that the official compiler accepts and mrml alone does not.

use proptest::prelude::*;

use super::mjml::compile;
use super::source::MappedSource;

/// Compiles a file. The error is the line and message of the first problem.
fn compile_text(text: &str) -> Result<String, (usize, String)> {
    let mut source = MappedSource::default();
    source.push(text, "html.mjml", 1);
    compile(&source, "en").map(|page| page.text).map_err(|errors| (errors[0].0.line, errors[0].1.clone()))
}

fn page(head: &str, column: &str) -> String {
    format!(
        "<mjml><mj-head>{head}</mj-head>\
         <mj-body><mj-section><mj-column>{column}</mj-column></mj-section></mj-body></mjml>"
    )
}

fn compile_page(head: &str, column: &str) -> String {
    compile_text(&page(head, column)).unwrap_or_else(|error| panic!("{head} {column}: {error:?}"))
}

#[test]
fn the_content_of_text_elements_is_copied_unchanged() {
    let contents = [
        "<ol><li>one<li>{{ two }}</ol>",
        "<p>a<p>b",
        "<tr><td rowspan=3 nowrap>x<td>y",
        "1 < 2 & <B>bold</b></i>",
        "<!--[if mso]><table><![endif]--><!-- a -- b -->",
        "<a title='say \"hi\"' href=/x>x</a>",
        "belfrycontent0z",
    ];
    for content in contents {
        for element in ["mj-text", "mj-table", "mj-button", "mj-raw"] {
            let output = compile_page("", &format!("<{element}>{content}</{element}>"));
            assert_eq!(output.matches(content).count(), 1, "{element}: {output}");
        }
    }
    let accordion = "<mj-accordion><mj-accordion-element><mj-accordion-title><b>T</b></mj-accordion-title>\
        </mj-accordion-element></mj-accordion>";
    assert!(compile_page("", accordion).contains("<b>T</b>"));
    assert!(compile_page("<mj-title>1 < 2</mj-title>", "").contains("<title>1 &lt; 2</title>"));
}

#[test]
fn mjml_elements_inside_a_table_or_a_button_are_compiled() {
    let table = "<mj-table><mj-raw>{% for x in l %}</mj-raw><tr><td colspan=2><mj-text color=teal><li>{{ x }}</mj-text>\
        <td><mj-image src=\"a.png\" /></tr><mj-raw>{% endfor %}</mj-raw></mj-table>";
    let output = compile_page("", &format!("{table}<mj-button>a<mj-raw>b</mj-raw> <mj-raw>c</mj-raw></mj-button>"));
    for expected in ["{% for x in l %}<tr><td colspan=2><div", "color:teal", "<li>{{ x }}</div><td>", "<img ", "ab c"] {
        assert!(output.contains(expected), "{expected}: {output}");
    }
    assert!(!output.contains("<mj-"), "{output}");
}

#[test]
fn comments_and_white_space_are_allowed_anywhere() {
    let plain_html =
        compile_page("<mj-attributes><mj-text color=\"teal\"/></mj-attributes>", "<mj-text>x</mj-text><mj-divider/>");
    let head = " <!-- a --> <mj-attributes> <!-- b -- c --><mj-text color=\"teal\"> </mj-text>\r\n</mj-attributes> ";
    let commented_page = page(head, "<mj-text>x</mj-text><mj-divider> <!-- d --></mj-divider>");
    assert_eq!(
        compile_text(&format!("<?xml version=\"1.0\"?><!-- e -->\n{commented_page}<!-- f -->")).unwrap(),
        plain_html
    );
    assert!(plain_html.contains("color:teal"));
    assert!(compile_page("", "<!------ kept ------>").contains("<!------ kept ------>"));
}

#[test]
fn an_irregularly_closed_comment_does_not_hide_what_follows() {
    for comment in ["<!-->", "<!--->", "<!-- a --!>"] {
        let output = compile_page("", &format!("{comment}<mj-text>shown</mj-text><!-- b -->"));
        assert!(output.contains(">shown</div>") && !output.contains("<mj-"), "{comment}: {output}");
        let (_, message) = compile_text(&page("", &format!("{comment}stray<!-- b -->"))).unwrap_err();
        assert!(message.contains("text directly inside <mj-column>"), "{comment}: {message}");
    }
}

#[test]
fn attribute_values_need_no_quotes_and_the_root_may_have_any_attribute() {
    let quoted = page("", "<mj-text align=\"right\" color=\"{{ c }}\">x</mj-text>");
    let unquoted =
        page("", "<mj-text align=right color={{ c }}>x</mj-text>").replace("<mjml>", "<mjml version=\"4.1\" x>");
    assert_eq!(compile_text(&unquoted).unwrap(), compile_text(&quoted).unwrap());
    assert!(compile_text(&quoted.replace("<mjml>", "<mjml id=a lang=de>")).unwrap().contains("<html lang=\"de\""));
}

#[test]
fn html_attributes_are_set_on_the_matching_elements_only() {
    let selector = |path: &str, name: &str, value: &str| {
        format!(
            "<mj-selector path=\"{path}\"><mj-html-attribute name=\"{name}\">{value}</mj-html-attribute></mj-selector>"
        )
    };
    let rules = [
        selector(".offer b", "data-id", "1"),
        selector(".offer b", "data-id", " {{ id }} "),
        selector("i[lang]", "lang", "a\"b"),
    ];
    let output = compile_page(
        &format!("<mj-html-attributes>{}</mj-html-attributes>", rules.concat()),
        "<mj-text css-class=\"offer\"><b>one</b></mj-text><mj-text><b>two</b><i lang=de>three</i></mj-text>",
    );
    for expected in ["<b data-id=\"{{ id }}\">one", "<b>two", "<i lang=\"a&quot;b\">three"] {
        assert!(output.contains(expected), "{expected}: {output}");
    }
}

#[test]
fn a_class_sets_defaults_for_the_descendants_of_its_elements() {
    let head = "<mj-attributes><mj-class name=\"dark\"><mj-text color=\"ivory\"/></mj-class></mj-attributes>";
    let text = page(head, "<mj-text>a</mj-text><mj-text color=\"teal\">b</mj-text>");
    let output = compile_text(&text.replace("<mj-section>", "<mj-section mj-class=\"dark\">")).unwrap();
    assert_eq!(["color:ivory", "color:teal"].map(|style| output.matches(style).count()), [1, 1], "{output}");
    assert!(!compile_text(&text).unwrap().contains("ivory"));
}

#[test]
fn mj_raw_is_allowed_at_file_start_and_between_navbar_links() {
    let navbar = "<mj-navbar><mj-raw>{% for l in links %}</mj-raw><mj-navbar-link href=\"/\">{{ l }}</mj-navbar-link>\
        <mj-raw>{% endfor %}</mj-raw></mj-navbar>";
    let text = page("", navbar).replace("<mjml>", "<mjml><mj-raw position=\"file-start\"><!-- top --></mj-raw>");
    let output = compile_text(&text).unwrap();
    assert!(output.starts_with("<!-- top -->\n<!doctype html>"), "{output}");
    assert!(output.contains("{% for l in links %}") && !output.contains("<!--{%"), "{output}");
}

#[test]
fn errors_after_rewritten_text_report_the_original_line() {
    let rewritten_prefix = "<mj-style inline=\"inline\">\n\n\np { top: 0 }</mj-style><!--\n-->\n";
    for (element, expected) in [
        ("<mj-breakpoint wide=1px />", "unknown attribute `wide` on <mj-breakpoint>"),
        ("<mj-selector path=\"p\" />", "<mj-selector> is not allowed inside <mj-head>"),
        ("<mj-html-attributes><mj-selector /></mj-html-attributes>", "`path` of <mj-selector> must be a CSS selector"),
    ] {
        assert_eq!(compile_text(&page(&format!("{rewritten_prefix}{element}"), "")), Err((6, expected.to_owned())));
    }
}

proptest! {
    #[test]
    fn arbitrary_markup_never_panics_or_leaks_a_placeholder(
        head in "(<mj-attributes>|</mj-attributes>|<mj-class name=a>|</mj-class>|<mj-text a=é />|<!--|-->| |é){0,8}",
        column in "(<mj-text>|</mj-text>|<mj-raw>|</mj-raw>|<li>|</b>|<!--|-->|<|>| |é|\\{\\{ a \\}\\}){0,8}",
    ) {
        prop_assert!(!compile_text(&page(&head, &column)).unwrap_or_default().contains("belfrycontent"));
    }
}
