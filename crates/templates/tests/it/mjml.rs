//! MJML and CSS inlining, tested through the crate's public API.

use belfry_domain::ChannelKind;
use belfry_templates::lint::{ClassPages, lint};
use belfry_templates::{RenderErrorKind, TemplateCatalog, hash};

use crate::{META, render, render_email, single_template, template_dir, template_inputs, write_files};

const EMAIL_MJML: &str = "<mjml>\n<mj-head>\n<mj-style>.total { color: red }</mj-style>\n</mj-head>\n<mj-body>\n\
    <mj-include path=\"_shared/head.mjml\" />\n<mj-section>\n<mj-column>\n\
    {% for item in items %}\n<mj-text css-class=\"total\">{{ item.name }}: {{ item.price }}</mj-text>\n{% endfor %}\n\
    <mj-button href=\"{{ link|link }}\">{{ word }}</mj-button>\n</mj-column>\n</mj-section>\n</mj-body>\n</mjml>\n";
const HEADER_MJML: &str = "<mj-section>\n<mj-column>\n<mj-text>{{ brand }}</mj-text>\n</mj-column>\n</mj-section>\n";
const SAMPLE_JSON: &str = r#"{"brand": "A & B", "word": "Go <on>", "link": "https://x.example/?a=1&b=2",
    "items": [{"name": "One", "price": 19.90}, {"name": "Two", "price": 5}]}"#;

fn mjml_template() -> TemplateCatalog {
    let files = [
        ("t/meta.toml", META),
        ("t/subject.txt", "s"),
        ("t/html.mjml", EMAIL_MJML),
        ("_shared/head.mjml", HEADER_MJML),
    ];
    TemplateCatalog::load(template_dir(&files).path()).unwrap_or_else(|problems| panic!("{problems:?}"))
}

#[test]
fn values_in_mjml_are_html_escaped() {
    let catalog = mjml_template();
    let email = render_email(&catalog, &template_inputs(&catalog, "t", None, SAMPLE_JSON));
    let html = email.html.unwrap();
    for part in ["A &amp; B", ">Go &lt;on&gt;<", "href=\"https://x.example/?a=1&amp;b=2\"", "One: 19.90<", "Two: 5<"] {
        assert!(html.contains(part), "{part}: {html}");
    }
    assert_eq!(html.matches("class=\"total\" style=\"color: red;").count(), 2, "{html}");
    assert!(!html.contains("belfry") && !html.contains("mj-text") && !html.contains(".total"), "{html}");
}

#[test]
fn mjml_may_nest_its_elements_64_levels_deep() {
    // The HTML inside a text element does not count.
    let text = format!("{}deep{}", "<div>".repeat(95), "</div>".repeat(95));
    let load = |depth: usize| {
        let (open, close) = ("<mj-wrapper>".repeat(depth - 5), "</mj-wrapper>".repeat(depth - 5));
        let section = format!("<mj-section><mj-column><mj-text>{text}</mj-text></mj-column></mj-section>");
        let mjml = format!("<mjml><mj-body>{open}{section}{close}</mj-body></mjml>");
        let files = [("t/meta.toml", META), ("t/subject.txt", "s"), ("t/html.mjml", &mjml)];
        TemplateCatalog::load(template_dir(&files).path())
    };
    let catalog = load(64).unwrap_or_else(|problems| panic!("{problems:?}"));
    let html = render_email(&catalog, &template_inputs(&catalog, "t", None, "{}")).html.unwrap();
    assert!(html.contains(&text), "{html}");
    let problems = load(65).err().unwrap();
    assert!(problems[0].to_string().contains("MJML elements are nested more than 64 levels deep"), "{problems:?}");
}

#[test]
fn a_text_part_is_generated_from_mjml() {
    let catalog = mjml_template();
    let email = render_email(&catalog, &template_inputs(&catalog, "t", None, SAMPLE_JSON));
    assert_eq!(email.text, "A & B\nOne: 19.90\nTwo: 5\nGo <on> <https://x.example/?a=1&b=2>\n");
}

#[test]
fn render_errors_name_the_mjml_file_and_line() {
    let catalog = mjml_template();
    let render_error =
        |json: &str| render(&catalog, &template_inputs(&catalog, "t", None, json), ChannelKind::Email).unwrap_err();
    let error = render_error(r#"{"brand": "b", "word": "w", "link": "https://x.example", "items": [{"name": "n"}]}"#);
    assert_eq!(error.to_string(), "t/html.mjml:10: `item.price` is not in the data");
    assert_eq!(error.pointer.as_deref(), Some("/items"));
    let error = render_error(r#"{"brand": "b", "word": "w", "link": "script:x", "items": []}"#);
    assert!(error.to_string().starts_with("t/html.mjml:12: must be a link"), "{error}");
    let error = render_error(r#"{"word": "w", "link": "https://x.example", "items": []}"#);
    assert_eq!(error.to_string(), "_shared/head.mjml:3: `brand` is not in the data");
    assert_eq!(error.kind, RenderErrorKind::MissingVariable);
}

#[test]
fn mjml_errors_prevent_startup_and_name_file_and_line() {
    for (text, expected) in [
        ("<mjml>\n<mj-body>\n{{ a b }}</mj-body></mjml>", "t/html.mjml:3: "),
        ("<mjml>\n<mj-body>\n<mj-raw>{{ a|nothing }}</mj-raw></mj-body></mjml>", "t/html.mjml:3: "),
        ("<mjml>\n<mj-body>\n\n{% if a %}</mj-body></mjml>", "t/html.mjml:4: "),
        ("<mjml>\n<mj-body><mj-raw>{% set kept = [a] %}</mj-raw></mj-body></mjml>", "t/html.mjml:2: "),
        ("<mjml><mj-body>\n<mj-section></mj-body></mjml>", "t/html.mjml:2: <mj-section> is not closed"),
        ("<p>x</p>", "t/html.mjml:1: an MJML file must consist of a single <mjml> element"),
    ] {
        let files = [("t/meta.toml", META), ("t/html.mjml", text)];
        let errors = TemplateCatalog::load(template_dir(&files).path()).err().expect("loading should fail");
        let messages: Vec<String> = errors.iter().map(ToString::to_string).collect();
        assert!(messages.len() == 1 && messages[0].starts_with(expected), "{expected}: {messages:?}");
    }
    let conflicting_dir =
        template_dir(&[("t/meta.toml", META), ("t/de/html.html", "x"), ("t/de/html.mjml", "<mjml></mjml>")]);
    let errors = TemplateCatalog::load(conflicting_dir.path()).err().expect("loading should fail");
    assert_eq!(
        errors[0].to_string(),
        "t/de/html.mjml: conflicts with html.html in the same folder; an email can use only one of the two"
    );
}

#[test]
fn a_version_stores_the_compiled_mjml() {
    let catalog = mjml_template();
    let inputs = template_inputs(&catalog, "t", None, SAMPLE_JSON);
    let version = catalog.freeze("t", None).unwrap().version;
    let original_hash = hash(&render(&catalog, &inputs, ChannelKind::Email).unwrap());
    let exported = catalog.export(&version).unwrap();
    assert!(!exported.files.contains("<mj-"), "{exported:?}");
    let importing_catalog = single_template(&[("text.txt", "x")]);
    assert_eq!(importing_catalog.import(&exported).unwrap(), version);
    assert_eq!(hash(&render(&importing_catalog, &inputs, ChannelKind::Email).unwrap()), original_hash);
    let error = render(&importing_catalog, &with_template_data(&inputs, "{}"), ChannelKind::Email).unwrap_err();
    assert_eq!(error.to_string(), "_shared/head.mjml:3: `brand` is not in the data");
    let inlined = single_template(&[("html.html", "<style>p { top: 0 }</style><p>x")]);
    let not_inlined = template_dir(&[
        ("t/meta.toml", &format!("{META}inline_css = false\n")),
        ("t/html.html", "<style>p { top: 0 }</style><p>x"),
    ]);
    let not_inlined = TemplateCatalog::load(not_inlined.path()).unwrap();
    assert_ne!(inlined.freeze("t", None).unwrap().version, not_inlined.freeze("t", None).unwrap().version);
}

fn with_template_data(
    inputs: &belfry_templates::inputs::RenderInputs,
    json: &str,
) -> belfry_templates::inputs::RenderInputs {
    use belfry_templates::inputs::ContentSource;
    let ContentSource::Template { template, .. } = &inputs.source else { panic!() };
    let source = ContentSource::template(template.clone(), crate::raw_json(json));
    belfry_templates::inputs::RenderInputs { source, ..inputs.clone() }
}

#[test]
fn css_is_inlined_in_a_page_built_from_several_files() {
    let layout = "<html><head><style>p { color: red }\n@media print { p { color: blue !important } }</style></head>\n\
        <body>{% block body %}{% endblock %}</body></html>\n";
    let page = "{% extends \"_shared/layout.html\" %}\n{% block body %}<p>{{ a }}</p>{% endblock %}";
    let dir = template_dir(&[
        ("t/meta.toml", META),
        ("t/subject.txt", "s"),
        ("t/html.html", page),
        ("t/sample.json", r#"{"a": 1}"#),
        ("_shared/layout.html", layout),
    ]);
    let catalog = TemplateCatalog::load(dir.path()).unwrap();
    let html = render_email(&catalog, &template_inputs(&catalog, "t", None, r#"{"a": "<"}"#)).html.unwrap();
    assert!(html.contains("<p style=\"color: red\">&lt;</p>") && html.contains("@media print"), "{html}");
    write_files(dir.path(), &[("t/meta.toml", &format!("{META}inline_css = false\n"))]);
    let catalog = TemplateCatalog::load(dir.path()).unwrap();
    let html = render_email(&catalog, &template_inputs(&catalog, "t", None, r#"{"a": "<"}"#)).html.unwrap();
    assert!(html.contains("<p>&lt;</p>"), "{html}");
    write_files(dir.path(), &[("t/meta.toml", META), ("t/html.html", "\n<style>p { color: {{ a }} }</style><p>x</p>")]);
    let styles_finding =
        lint(dir.path(), &ClassPages::new()).into_iter().find(|finding| finding.rule == "styles").unwrap();
    assert_eq!((styles_finding.file.as_str(), styles_finding.line), ("html.html", 2));
}
