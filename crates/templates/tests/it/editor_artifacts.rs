//! Template folders load despite what editors, operating systems and minifiers do to them: stray files, other
//! encodings, trailing blanks and minified CSS.

use belfry_domain::ChannelKind;
use belfry_templates::TemplateCatalog;

use crate::{
    META, body_text, load_errors, load_warnings, render, render_email, single_template, template_dir, template_inputs,
};

fn version_of(dir: &tempfile::TempDir) -> String {
    let catalog = TemplateCatalog::load(dir.path()).unwrap_or_else(|errors| panic!("{errors:?}"));
    catalog.freeze("t", None).unwrap().version
}

#[test]
fn system_files_backups_and_readmes_are_ignored() {
    let template_files = [("t/meta.toml", META), ("t/text.txt", "x"), ("t/de/text.txt", "y")];
    let dir = template_dir(&template_files);
    let expected_version = version_of(&dir);
    let ignored_names = [
        "Thumbs.db",
        "desktop.ini",
        "README.md",
        "readme.txt",
        "LICENSE",
        "text.txt~",
        "text.txt.bak",
        "text.txt.orig",
        "#text.txt#",
        "~$terms.docx",
        "text.txt:Zone.Identifier",
        "__MACOSX/t/text.txt",
        "t.old/text.txt",
    ];
    for folder in ["", "t", "t/de", "t/attachments", "_shared", "_shared/attachments"] {
        for name in ignored_names {
            let path = dir.path().join(folder).join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, b"\xd0\xcf\x11\xe0 {{ not a template").unwrap();
        }
    }
    assert_eq!(version_of(&dir), expected_version);
}

#[test]
fn a_file_that_a_template_refers_to_is_never_ignored() {
    let meta = format!("{META}[[attachments]]\nfile = \"README.txt\"\n");
    let dir = template_dir(&[
        ("changelog/meta.toml", &meta),
        ("changelog/subject.txt", "s"),
        (
            "changelog/text.txt",
            "{# See README.md. #}{% include '_shared/LICENSE' %} {% include '_shared/' ~ 'lic' ~ 'ense.txt' %}",
        ),
        ("changelog/attachments/README.txt", "Read me"),
        ("_shared/LICENSE", "Apache-2.0"),
        ("_shared/license.txt", "or MIT"),
        ("_shared/README.md", "{{ not a template"),
    ]);
    let catalog = TemplateCatalog::load(dir.path()).unwrap_or_else(|errors| panic!("{errors:?}"));
    let email = render_email(&catalog, &template_inputs(&catalog, "changelog", None, "{}"));
    assert_eq!((email.text.as_str(), email.attachments[0].filename.as_str()), ("Apache-2.0 or MIT\n", "README.txt"));
}

#[test]
fn encoding_and_line_endings_do_not_change_a_template() {
    let files =
        [("t/meta.toml", META), ("t/text.txt", "Grüße\n{% if a %} \n🎉\n{% endif %}\n"), ("t/sample.json", "{}\n")];
    let dir = template_dir(&files);
    let expected_version = version_of(&dir);
    let encodings: [fn(&str) -> Vec<u8>; 3] = [
        |text| text.as_bytes().to_vec(),
        |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |text| text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    for encode in encodings {
        for (path, text) in files {
            std::fs::write(dir.path().join(path), encode(&format!("\u{feff}{}", text.replace('\n', "\r\n")))).unwrap();
        }
        assert_eq!(version_of(&dir), expected_version);
    }
    std::fs::write(dir.path().join("t/text.txt"), b"Hallo\nGr\xfc\xdfe").unwrap();
    let errors = TemplateCatalog::load(dir.path()).err().expect("loading should fail");
    assert_eq!(errors[0].to_string(), "t/text.txt: is not UTF-8 (line 2); save it as UTF-8");
}

#[test]
fn trailing_whitespace_after_a_tag_leaves_no_empty_line() {
    let catalog = single_template(&[("sms.txt", "A\n{% if true %} \nB\n{% endif %}\t\nC\n")]);
    let message = render(&catalog, &template_inputs(&catalog, "t", None, "{}"), ChannelKind::Sms).unwrap();
    assert_eq!(body_text(&message), "A\nB\nC");
}

#[test]
fn minified_css_parsed_as_a_template_comment_is_reported_with_advice() {
    let advice = "if it is CSS, write `{ #` with a space, or put the CSS between {% raw %} and {% endraw %}";
    let style = "<style>@media (max-width:600px){#main{width:100%}}</style>";
    let unclosed_html = format!("{{# header #}}\n{style}\n<p>Hi</p>\n");
    assert_eq!(
        load_errors(&[("t/meta.toml", META), ("t/html.html", &unclosed_html)]),
        [format!("t/html.html:2: `{{#` begins a comment that is never closed with `#}}`; {advice}")]
    );
    assert_eq!(
        load_warnings(&[("t/meta.toml", META), ("t/html.html", &format!("{unclosed_html}{{# footer #}}"))]),
        [format!("t/html.html:2: `{{#` begins a comment that hides everything up to line 4; {advice}")]
    );
    for fixed_style in [style.replace("{#", "{ #"), format!("{{% raw %}}{style}{{% endraw %}}")] {
        let catalog = single_template(&[("subject.txt", "s"), ("text.txt", "x"), ("html.html", &fixed_style)]);
        let html = render_email(&catalog, &template_inputs(&catalog, "t", None, "{}")).html.unwrap();
        assert!(html.contains("#main{width:100%}"), "{html}");
    }
}

#[test]
fn a_syntax_error_names_its_likely_cause() {
    for (html, expected) in [
        ("<p>{{ name|default(&quot;there&quot;) }}</p>", "`&quot;` is HTML escaping"),
        ("&amp; {{ a }} {% if boxes &gt; 1 %}b{% endif %}", "`&gt;` is HTML escaping"),
        ("<p>{{#if name}}Hello {{name}}{{/if}}</p>", "`{% if name %}"),
        ("<p>{{ name|default(“there”) }} &amp;</p>", "curly quotes"),
    ] {
        let errors = load_errors(&[("t/meta.toml", META), ("t/html.html", html)]);
        assert!(errors.iter().any(|error| error.contains(expected)), "{html}: {errors:?}");
    }
}

#[test]
fn the_linter_warns_of_placeholders_that_stay_in_the_email() {
    let html = "<p>Hello *|FNAME|*</p>\n<a href=\"https://shop.example/%7B%7Border%7D%7D\">Your order</a>";
    let catalog = single_template(&[("subject.txt", "s"), ("html.html", html)]);
    let findings = belfry_templates::lint::lint_catalog(&catalog, &Default::default());
    let placeholders = findings.iter().filter(|finding| finding.rule == "unfilled_placeholder");
    assert_eq!(placeholders.map(|finding| finding.line).collect::<Vec<_>>(), [1, 2]);
}
