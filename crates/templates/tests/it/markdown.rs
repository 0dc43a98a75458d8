//! Email bodies in Markdown.

use belfry_templates::lint::{ClassPages, lint_catalog};
use belfry_templates::preview::render_samples;
use belfry_templates::read_folder;
use proptest::prelude::*;

use crate::*;

const DATA: &str = r#"{"items": ["a", "b"], "yes": true, "no": false, "url": "https://example.com/?a=1&b=2",
    "lines": "a & b\n<c>\r\n\r\nd", "bad": "javascript:alert(1)", "text": "**x** <b> [y](https://evil.example) | {{ url }}"}"#;
const EMAIL_META: &str = "description = \"d\"\nchannels = [\"email\"]\nlocale = \"en\"\n";

fn catalog(body: &str) -> TemplateCatalog {
    single_template(&[("subject.txt", "s"), ("body.md", body)])
}

fn email(body: &str) -> EmailMessage {
    let catalog = catalog(body);
    render_email(&catalog, &template_inputs(&catalog, "t", None, DATA))
}

/// Returns the body's HTML without attributes and the white space around elements.
fn outline(body: &str) -> String {
    let html = email(body).html.unwrap();
    let content = html.split_once("<main>").unwrap().1.split_once("</main>").unwrap().0;
    let tags = content.split('<').filter_map(|part| part.split_once('>'));
    tags.flat_map(|(tag, text)| ["<", tag.split(' ').next().unwrap(), ">", text.trim()]).collect()
}

#[test]
fn statements_surround_paragraphs_items_and_rows() {
    let list = "<ul><li>a</li><li>b</li></ul>";
    let table = "<table><tr><th>H</th></tr><tr><td>A</td></tr><tr><td>B</td></tr></table><p>Z</p>";
    for (body, expected) in [
        ("FOR\n{{ i }}\nEND", "<p>a</p><p>b</p>"),
        ("FOR{{ i }},END", "<p>a,b,</p>"),
        ("FOR\n- {{ i }}\nEND", list),
        ("FOR- {{ i }}\nEND", list),
        ("FOR- {{ i }}END", list),
        ("FOR\n{% set j = i %}\n{% if yes %}\n- {{ j }}\n{% endif %}\nEND", list),
        ("A\nFOR\n1. {{ i }}\nEND\nZ", "<p>A</p><ol><li>a</li><li>b</li></ol><p>Z</p>"),
        ("- x\nFOR\n  - {{ i }}\nEND\n- z", &format!("<ul><li>x{list}</li><li>z</li></ul>")),
        ("FOR\n# {{ i }}\n- x\nEND", "<h1>a</h1><ul><li>x</li></ul><h1>b</h1><ul><li>x</li></ul>"),
        ("{% if yes %}\n| H |\n|-|\nFOR\n| {{ i|upper }} |\nEND\n{% endif %}\nZ", table),
        ("| H |\n|-|\nFOR| {{ i|upper }} |END\nZ", table),
        ("{% if no %}\n- x\n{% else %}\nNone\n{% endif %}", "<p>None</p>"),
        ("FOR\n1. {{ i }}\n{% else %}\nNone\nEND", "<ol><li>a</li><li>b</li></ol>"),
        ("FOR\n{% if i == 'b' %}\n1. {{ i }}\n{% endif %}\n{% else %}\nNone\nEND", "<ol><li>b</li></ol>"),
        ("{% for i in items if no %}\n1. {{ i }}\n{% else %}\nNone\nEND", "<p>None</p>"),
        ("| H |\n|-|\n| A |\n{# note #}\n| B |\n\nZ", table),
        ("A {% if yes %}**B:**{% endif %}\nC", "<p>A<strong>B:</strong><br>C</p>"),
        ("```\nFOR\n{{ i }}\nEND\n```", "<pre>a\nb</pre>"),
    ] {
        assert_eq!(
            outline(&body.replace("FOR", "{% for i in items %}").replace("END", "{% endfor %}")),
            expected,
            "{body}"
        );
    }
}

#[test]
fn values_and_html_stay_text() {
    assert_eq!(outline("{{ text }}"), "<p>**x** &lt;b&gt; [y](https://evil.example) | {{ url }}</p>");
    assert_eq!(outline(r"<i {{ yes }}> \{\{ url }}"), "<p>&lt;i true&gt; &#123;&#123; url }}</p>");
}

#[test]
fn an_optional_line_leaves_no_gap() {
    for (body, shown, hidden) in [
        ("a\nIFbFI\nIFcFI\nd", "<p>a<br>b<br>c<br>d</p>", "<p>a<br>d</p>"),
        ("a IFbFI\nc", "<p>a b<br>c</p>", "<p>a<br>c</p>"),
        ("IFa{% else %}bFI\nc", "<p>a<br>c</p>", "<p>b<br>c</p>"),
        ("a\n\nIFbFI", "<p>a</p><p>b</p>", "<p>a</p>"),
        ("- a\n- IFbFI", "<ul><li>a</li><li>b</li></ul>", "<ul><li>a</li></ul>"),
        ("> a\n> IF\n> b\n> FI\n> c", "<p>a<br>b<br>c</p>", "<p>a<br>c</p>"),
        ("```\naIFbFI\nc\n```", "<pre>ab\nc</pre>", "<pre>a\nc</pre>"),
    ] {
        for (condition, expected) in [("{% if yes %}", shown), ("{% if no %}", hidden)] {
            let html = outline(&body.replace("IF", condition).replace("FI", "{% endif %}"));
            assert_eq!(html.trim_start_matches("<blockquote>").trim_end_matches("</blockquote>"), expected, "{body}");
        }
    }
}

#[test]
fn a_value_keeps_its_line_breaks_unless_it_is_html() {
    assert!(email("{{ lines }}").text.ends_with("a & b\n<c>\n\nd\n"));
    for (body, expected) in [
        ("{{ lines }}", "<p>a &amp; b<br>&lt;c&gt;<br><br>d</p>"),
        ("{{ lines|safe }}", "<p>a & b<c>d</p>"),
        ("a {{- yes -}} b", "<p>atrueb</p>"),
        ("<br>\n**a**", "<p><br><br><strong>a</strong></p>"),
    ] {
        assert_eq!(outline(body), expected, "{body}");
    }
}

#[test]
fn the_authors_urls_become_links_and_values_only_on_request() {
    for (body, expected) in [
        ("See https://x.test/a_b_?c&d={{ yes }}.", &["https://x.test/a_b_?c&amp;d=true"][..]),
        ("<{{ url }}>", &["https://example.com/?a=1&amp;b=2"]),
        ("{% if yes %}https://x.test{% endif %}", &["https://x.test"]),
        ("{% set u %}https://x.test{% endset %}[https://y.test]({{ u }})", &["https://x.test"]),
        ("{{ url }} <{{ bad }}> `https://x.test` https://x.test/{% if yes %}a{% endif %}", &[]),
    ] {
        let html = email(body).html.unwrap();
        let links = html.split("href=\"").skip(1).map(|rest| rest.split('"').next().unwrap());
        assert_eq!(Vec::from_iter(links), expected, "{body}");
    }
    assert!(email("Ann <{{ items[0] }}>").text.ends_with("Ann <a>\n"));
}

#[test]
fn a_tracked_url_stays_readable_in_the_text_part() {
    let mut email = email("https://x.test/a");
    track_clicks(&mut email, RenderRules::CURRENT);
    assert!(email.text.ends_with("https://x.test/a <{https://x.test/a}>\n"), "{}", email.text);
}

#[test]
fn links_are_checked_and_the_text_part_shows_them() {
    let email = email("# Hi\n\n- a\n- b\n\n[Go]({{ nope|default(url) }} \"button\")");
    assert!(email.html.unwrap().contains("<a href=\"https://example.com/?a=1&amp;b=2\" class=\"button\""));
    assert!(email.text.ends_with("- a\n- b\n\nGo <https://example.com/?a=1&b=2>\n"), "{}", email.text);
    for line in ["[x]({{ bad }})", "![x]({{ bad }})", "[x](java{{ bad[4:] }})", "{{ missing }}"] {
        let catalog = catalog(&format!("{{{{ yes }}}}\n\n{line}\n"));
        let error = render(&catalog, &template_inputs(&catalog, "t", None, DATA), ChannelKind::Email).unwrap_err();
        assert_eq!((error.file.as_str(), error.line), ("t/body.md", 3), "{error}");
    }
}

#[test]
fn a_link_to_an_app_needs_a_written_scheme() {
    for (target, expected) in [
        ("shop://orders/7", "shop://orders/7"),
        ("com.example.shop:/orders/{{ items[0] }}", "com.example.shop:/orders/a"),
        ("sms:{% if yes %}12{% endif %}", "sms:12"),
    ] {
        let html = email(&format!("[Open]({target})")).html.unwrap();
        assert!(html.contains(&format!("<a href=\"{expected}\" ")), "{html}");
    }
    for target in ["JavaScript:alert(1)", "data:text/html,a", "file:///a", "example.com:8080/a", "localhost:80"] {
        let errors = load_errors(&[("t/meta.toml", META), ("t/body.md", &format!("[Open]({target})"))]);
        assert!(errors[0].contains("must start with https:"), "{errors:?}");
    }
}

#[test]
fn an_invalid_link_names_its_value_and_the_cause() {
    for (target, pointer, cause) in [
        (
            "https://x.test/{{ yes|urlencode }}?a={{ text }}",
            Some("/text"),
            "space or a control character; add `|urlencode`",
        ),
        ("shop://find/{{ text|upper }}", Some("/text"), "(`text`)"),
        ("https://x.test/{{ yes }}/{{ text }}", None, "(`yes` or `text`)"),
        ("{{ items[0] }}://orders", Some("/items/0"), "starts with https:"),
        ("javascript:{{ yes }}", Some("/yes"), "starts with https:"),
    ] {
        let catalog = catalog(&format!("[Open]({target})"));
        let error = render(&catalog, &template_inputs(&catalog, "t", None, DATA), ChannelKind::Email).unwrap_err();
        assert_eq!(error.pointer.as_deref(), pointer, "{error}");
        assert!(error.message.contains(cause), "{error}");
    }
}

#[test]
fn a_label_and_its_value_are_not_taken_for_a_link_definition() {
    for (body, expected) in [
        ("A\n\n[Status]: {{ yes }}", "<p>A</p><p>[Status]: true</p>"),
        ("[Status]: shipped\n[Paid]: {{ no }}", "<p>[Status]: shipped<br>[Paid]: false</p>"),
        ("- [{{ yes }}]: a", "<ul><li>[true]: a</li></ul>"),
        ("{% if no %}\n[A]: {{ no }}\n{% else %}\n[A]: {{ yes }}\n{% endif %}\nZ", "<p>[A]: true</p><p>Z</p>"),
        ("[Go][A]\n\n[a]: {{ url }}\n[b]: https://x.test\n[//]: # (note)", "<p><a>Go</a></p>"),
    ] {
        assert_eq!(outline(body), expected, "{body}");
    }
    let errors = load_errors(&[("t/meta.toml", META), ("t/body.md", "[Go]\n\n[A]: {{ a }}\n[Go]: https://x.test")]);
    assert!(errors[0].contains("body.md:4") && errors[0].contains("empty line"), "{errors:?}");
}

#[test]
fn emphasis_can_surround_a_url_but_not_start_or_end_inside_it() {
    for (body, expected) in [
        ("https://x.test/__init__.py", "<a>https://x.test/__init__.py</a>"),
        ("_a https://x.test/b_/c d_", "<em>a<a>https://x.test/b_/c</a>d</em>"),
        ("**https://x.test/a**,*b*", "<strong><a>https://x.test/a</a></strong>,<em>b</em>"),
        ("[a](https://x.test)*b* `https://x.test/*c*`", "<a>a</a><em>b</em><code>https://x.test/*c*</code>"),
    ] {
        assert_eq!(outline(body), format!("<p>{expected}</p>"), "{body}");
    }
}

#[test]
fn load_errors_name_the_markdown_line() {
    for (line, cause) in [
        ("{{ a|nope }}", "nope"),
        ("{% endfor %}", "endfor"),
        ("{{\u{a0}a }}", "no-break spaces"),
        ("[x](example.com)", "must start with https:"),
        ("![x](cid:absent.png)", "does not exist"),
        ("    **x**", "indentation"),
        ("{% set x %}\ny\n{% endset %}", "one line"),
        ("<!-- note -->", "comment"),
        ("x {% if a %}**y{% endif %} z**", "different elements"),
        ("{% block footer %}{% endblock %}", "layout"),
    ] {
        let body = format!("{{% if a %}}\nA\n{{% endif %}}\n{line}\n");
        let errors = load_errors(&[("t/meta.toml", META), ("t/body.md", &body)]);
        assert!(errors.len() == 1 && errors[0].contains("body.md:4") && errors[0].contains(cause), "{errors:?}");
    }
    for (path, cause) in [
        ("t/de/body.md", "is empty"),
        ("t/html.html", "conflicts with html.html"),
        ("_shared/email.html", "needs a layout"),
    ] {
        assert!(load_errors(&[("t/meta.toml", META), ("t/body.md", "x"), (path, " ")])[0].contains(cause));
    }
}

#[test]
fn translations_get_their_own_footer_and_lint_reads_the_markdown() {
    let catalog = single_template(&[
        ("meta.toml", EMAIL_META),
        ("sample.json", "{}"),
        ("subject.txt", "s"),
        ("body.md", "Hi\n{{ name|default('')|safe }}"),
        ("de/subject.txt", "s"),
        ("de/body.md", "Hallo"),
        ("sv/subject.txt", "s"),
    ]);
    let german = render_samples(&catalog, "t", "de").unwrap().remove(0).1.unwrap();
    assert!(body_text(&german).contains("Hallo") && body_text(&german).contains("Abbestellen"));
    let findings = lint_catalog(&catalog, &ClassPages::new()).into_iter().filter(|finding| finding.template == "t");
    let findings =
        Vec::from_iter(findings.map(|finding| format!("{}:{} {}", finding.file, finding.line, finding.rule)));
    assert_eq!(findings, ["body.md:2 sample_lacks", "body.md:2 unescaped", "sv/body.md:0 missing_translation"]);
}

#[test]
fn only_an_unsubscribe_link_that_is_always_shown_replaces_the_footer() {
    for (condition, has_footer) in [("false", true), ("belfry.unsubscribe_url", false)] {
        let body = "Hi {% if TEST %}[Stop]({{ belfry.unsubscribe_url }}){% endif %}".replace("TEST", condition);
        let catalog = single_template(&[
            ("meta.toml", EMAIL_META),
            ("sample.json", "{}"),
            ("subject.txt", "s"),
            ("body.md", &body),
        ]);
        let email = render_samples(&catalog, "t", "en").unwrap().remove(0).1.unwrap();
        assert_eq!(["Unsubscribe", "Stop"].map(|label| body_text(&email).contains(label)), [has_footer, !has_footer]);
    }
}

#[test]
fn a_push_includes_the_folders_layout() {
    let dir = template_dir(&[("t/meta.toml", META), ("t/body.md", "x"), ("_shared/email.html", "own")]);
    assert_eq!(read_folder(dir.path()).unwrap()["t"]["_shared/email.html"], "own");
}

#[test]
fn a_shared_file_or_attachment_named_body_md_is_not_markdown() {
    let dir = template_dir(&[
        ("t/meta.toml", &format!("{EMAIL_META}[[attachments]]\nfile = \"body.md\"\ncontent_type = \"text/plain\"\n")),
        ("t/subject.txt", "s"),
        ("t/text.txt", "{% include '_shared/body.md' %}"),
        ("t/attachments/body.md", "[x](y)"),
        ("_shared/body.md", "[x](y)"),
    ]);
    let catalog = TemplateCatalog::load(dir.path()).unwrap();
    let email = render_email(&catalog, &template_inputs(&catalog, "t", None, "{}"));
    assert_eq!((email.text.as_str(), email.html, email.attachments.len()), ("[x](y)\n", None, 1));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn slow_a_body_that_loads_gives_balanced_html(
        parts in prop::collection::vec("(\n|\n|\n- |\n> |\n\\|a\\|\n\\|-\\||\\*|é| ){0,5}", 4),
    ) {
        let body = [&parts[0], "{% if no %}", &parts[1], "{% else %}", &parts[2], "{% endif %}", &parts[3]].concat();
        let errors = load_errors(&[("t/meta.toml", META), ("t/body.md", &body)]);
        prop_assert!(errors.iter().all(|error| error.contains("body.md")), "{errors:?}");
        prop_assume!(errors.is_empty());
        let html = outline(&body);
        for name in ["p", "ul", "li", "em", "blockquote", "table", "tr"] {
            let [starts, ends] = ["<", "</"].map(|prefix| html.matches(&[prefix, name, ">"].concat()).count());
            prop_assert_eq!(starts, ends, "{}", html);
        }
    }
}
