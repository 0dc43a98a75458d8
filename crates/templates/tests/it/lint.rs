//! The template lint reports each problem with its file and line, and has no warnings for the built-in templates.

use belfry_core::crypto::links::ClassPage;
use belfry_domain::engagement::Tracked;
use belfry_templates::TemplateCatalog;
use belfry_templates::lint::{ClassPages, LintFinding, LintLevel, lint, lint_catalog};

use crate::{META, template_dir};

/// A subset of the built-in classes, each with whether it needs an unsubscribe link.
fn classes() -> ClassPages {
    [
        ("code", false),
        ("receipt", false),
        ("security", false),
        ("transactional", false),
        ("digest", true),
        ("marketing", true),
    ]
    .map(|(name, offers_unsubscribe)| (name.to_owned(), ClassPage { offers_unsubscribe, ..ClassPage::default() }))
    .into()
}

fn lint_files(files: &[(&str, &str)]) -> Vec<LintFinding> {
    lint(template_dir(files).path(), &classes())
}

fn summarize(findings: &[LintFinding]) -> Vec<(&str, usize, &str, LintLevel)> {
    findings.iter().map(|finding| (finding.file.as_str(), finding.line, finding.rule, finding.level)).collect()
}

#[test]
fn the_built_in_templates_have_no_lint_warnings_or_errors() {
    let findings = lint_catalog(&TemplateCatalog::built_in().unwrap(), &classes());
    assert!(findings.iter().all(|finding| finding.level == LintLevel::Info), "{findings:#?}");
}

#[test]
fn wording_and_keys_that_mislead_in_a_duplicate_message_are_flagged() {
    let findings = lint_files(&[
        ("t/meta.toml", "description = \"d\"\nchannels = [\"email\"]\nlocale = \"en\"\n"),
        ("t/subject.txt", "You have {{ new_count }} new messages\n"),
        ("t/text.txt", "Hello,\n\nsomebody wrote just now: {{ text }}\n"),
        ("t/html.html", "<p>\nWe wrote <b>again</b></p>\n{{ text|safe }}\n"),
        ("t/sample.json", "{\n  \"new_count\": 1,\n  \"stats\": {\n    \"delta\": 2\n  },\n  \"text\": \"hi\"\n}\n"),
    ]);
    let expected = [
        ("html.html", 2, "repeat_wording", LintLevel::Warning),
        ("html.html", 3, "unescaped", LintLevel::Warning),
        ("sample.json", 2, "delta_key", LintLevel::Warning),
        ("sample.json", 4, "delta_key", LintLevel::Warning),
        ("subject.txt", 1, "delta_key", LintLevel::Warning),
        ("subject.txt", 1, "repeat_wording", LintLevel::Warning),
        ("text.txt", 3, "repeat_wording", LintLevel::Warning),
    ];
    assert_eq!(summarize(&findings), expected);
    assert!(findings[6].message.starts_with("\"just now\""), "{}", findings[6].message);
}

#[test]
fn missing_parts_samples_and_translations_are_reported() {
    let findings = lint_files(&[
        ("t/meta.toml", "description = \"d\"\nchannels = [\"email\", \"sms\"]\nlocale = \"en\"\n"),
        ("t/subject.txt", "Hi {{ name }}"),
        ("t/html.html", "<p>{{ name }} {{ order.items }}</p>"),
        ("t/push.json", "{\"title\": \"x\"}"),
        ("t/sample.json", "{\"name\": \"n\", \"order\": {}}"),
        ("t/de/subject.txt", "Hallo {{ name }}"),
        ("u/meta.toml", "description = \"d\"\nchannels = [\"sms\"]\nlocale = \"en\"\n"),
        ("u/sms.txt", "Hi"),
    ]);
    let expected = [
        ("de/html.html", 0, "missing_translation", LintLevel::Warning),
        ("de/push.json", 0, "missing_translation", LintLevel::Warning),
        ("html.html", 1, "sample_fails", LintLevel::Error),
        ("html.html", 1, "sample_lacks", LintLevel::Warning),
        ("push.json", 0, "unread_part", LintLevel::Info),
        ("sms.txt", 0, "missing_part", LintLevel::Error),
        ("sms.txt", 0, "missing_part", LintLevel::Error),
        ("text.txt", 0, "missing_text", LintLevel::Warning),
        ("sample.json", 0, "missing_sample", LintLevel::Error),
    ];
    assert_eq!(summarize(&findings), expected);
    assert_eq!(findings.last().unwrap().template, "u");
}

#[test]
fn oversized_push_and_multipart_sms_are_reported() {
    let findings = lint_files(&[
        ("t/meta.toml", "description = \"d\"\nchannels = [\"sms\", \"push\"]\nlocale = \"en\"\n"),
        ("t/sms.txt", "{{ text }}"),
        ("t/push.json", "{\"title\": \"{{ text * 30 }}\"}"),
        ("t/sample.json", &format!("{{\"text\": \"{}\"}}", "å".repeat(161))),
    ]);
    // One finding per push platform, because their size limits differ.
    let too_large_finding = ("push.json", 0, "too_large", LintLevel::Error);
    let expected = [[too_large_finding; 4].as_slice(), &[("sms.txt", 0, "sms_parts", LintLevel::Info)]].concat();
    assert_eq!(summarize(&findings), expected);
}

#[test]
fn compile_errors_are_reported_as_findings() {
    let findings = lint_files(&[("t/meta.toml", META), ("t/text.txt", "{% if %}")]);
    assert_eq!(summarize(&findings), [("text.txt", 1, "compile", LintLevel::Error)]);
}

#[test]
fn slow_email_in_a_class_that_allows_unsubscribing_needs_an_unsubscribe_link() {
    let meta_for =
        |class: &str| format!("description = \"d\"\nchannels = [\"email\"]\nlocale = \"en\"\nclass = \"{class}\"\n");
    let lint_for = |class: &str, text: &str| {
        let findings = lint_files(&[
            ("t/meta.toml", &meta_for(class)),
            ("t/subject.txt", "Offers\n"),
            ("t/text.txt", text),
            ("t/de/text.txt", "Billig.\n"),
            ("t/html.html", "<p>Cheap. <a href=\"{{ belfry.unsubscribe_url }}\">Unsubscribe</a></p>\n"),
            ("t/sample.json", "{}"),
        ]);
        findings
            .into_iter()
            .filter(|finding| ["missing_unsubscribe", "unknown_class"].contains(&finding.rule))
            .collect::<Vec<_>>()
    };
    let findings_without_link = lint_for("marketing", "Cheap.\n");
    assert_eq!(
        summarize(&findings_without_link),
        [
            ("de/text.txt", 0, "missing_unsubscribe", LintLevel::Warning),
            ("text.txt", 0, "missing_unsubscribe", LintLevel::Warning)
        ]
    );
    assert!(
        findings_without_link[0].message.contains("include an unsubscribe link: {{ belfry.unsubscribe_url }}"),
        "{findings_without_link:?}"
    );
    let findings_with_link = lint_for("marketing", "Cheap.\n{{ belfry.preferences_url }}\n");
    assert_eq!(summarize(&findings_with_link), [("de/text.txt", 0, "missing_unsubscribe", LintLevel::Warning)]);
    let findings_via_include = lint_files(&[
        ("_shared/foot.txt", "{% include '_shared/end.txt' %}"),
        ("_shared/end.txt", "{{ belfry.unsubscribe_url }}\n"),
        ("t/meta.toml", &meta_for("marketing")),
        ("t/subject.txt", "Offers\n"),
        ("t/text.txt", "Cheap.\n{% include \"_shared/foot.txt\" %}"),
        ("t/sample.json", "{}"),
    ]);
    assert!(
        findings_via_include.iter().all(|finding| finding.rule != "missing_unsubscribe"),
        "{findings_via_include:?}"
    );
    assert_eq!(summarize(&lint_for("code", "Cheap.\n")), []);
    let unknown_class_findings = lint_for("news", "Cheap.\n");
    assert_eq!(summarize(&unknown_class_findings), [("meta.toml", 0, "unknown_class", LintLevel::Warning)]);
    assert!(
        unknown_class_findings[0]
            .message
            .ends_with("configured classes: code, digest, marketing, receipt, security, transactional"),
        "{unknown_class_findings:?}"
    );
}

/// Lints a template with a German translation, and returns each finding as (rule and file, message).
fn locale_findings(files: &[(&str, &str)]) -> Vec<(String, String)> {
    let meta = ("t/meta.toml", "description = \"d\"\nchannels = [\"email\"]\nlocale = \"en\"\n");
    let base_files = [meta, ("t/subject.txt", "s"), ("t/sample.json", "{}"), ("t/de/subject.txt", "s")];
    let findings = lint_files(&[&base_files[..], files].concat());
    findings.into_iter().map(|finding| (format!("{} {}", finding.rule, finding.file), finding.message)).collect()
}

#[test]
fn slow_a_locale_with_only_text_or_only_html_is_reported() {
    let default_bodies = [("t/text.txt", "Hi"), ("t/html.html", "<p>Hi</p>")];
    let lint_with = |files: &[(&str, &str)]| locale_findings(&[&default_bodies[..], files].concat());
    let no_html_message = "email in locale `de` has no HTML part: text and HTML are taken from the same folder, and `de/` has only the text";
    assert_eq!(
        lint_with(&[("t/de/text.txt", "Hallo")]),
        [("missing_html de/html.html".to_owned(), no_html_message.to_owned())]
    );
    let generated_text_message =
        "email in locale `de` has a text part generated from de/html.html; a hand-written one reads better";
    let german_html = ("t/de/html.html", "<p>Hallo</p>");
    assert_eq!(lint_with(&[german_html]), [("missing_text de/text.txt".to_owned(), generated_text_message.to_owned())]);
    let german_mjml = ("t/de/html.mjml", "<mjml><mj-body></mj-body></mjml>");
    assert_eq!(lint_with(&[german_mjml])[0].1, generated_text_message.replace("html.html", "html.mjml"));
    assert_eq!(lint_with(&[german_html, ("t/de/text.txt", "Hallo")]), []);
    let untranslated_message = "not translated: recipients with locale `de` get this part in `en`";
    let untranslated_findings = ["de/html.html", "de/text.txt"]
        .map(|file| (format!("missing_translation {file}"), untranslated_message.to_owned()));
    assert_eq!(lint_with(&[]), untranslated_findings);
    // A missing part that a locale inherits from its fallback locale is reported for the fallback only.
    let austrian_findings = lint_with(&[("t/de/text.txt", "Hallo"), ("t/de-AT/subject.txt", "s")]);
    assert_eq!(austrian_findings.len(), 1, "{austrian_findings:?}");
    let austrian_findings = lint_with(&[german_html, ("t/de/text.txt", "Hallo"), ("t/de-AT/text.txt", "Servus")]);
    assert_eq!(austrian_findings[0].0, "missing_html de-AT/html.html");
    // A template without any HTML gets no warning about missing HTML.
    assert_eq!(locale_findings(&[("t/text.txt", "Hi"), ("t/de/text.txt", "Hallo")]), []);
    // A chat message is never generated from HTML.
    let chat_findings = lint_files(&[
        ("t/meta.toml", "description = \"d\"\nchannels = [\"email\", \"chat\"]\nlocale = \"en\"\n"),
        ("t/subject.txt", "s"),
        ("t/sample.json", "{}"),
        ("t/de/subject.txt", "s"),
        ("t/text.txt", "Hi"),
        ("t/html.html", "<p>Hi</p>"),
        german_html,
    ]);
    let rules: Vec<&str> = chat_findings.iter().map(|finding| finding.rule).collect();
    assert_eq!(rules, ["missing_text", "missing_translation"]);
    assert_eq!(chat_findings[1].message, "not translated: recipients with locale `de` get this part in chat in `en`");
}

/// The emails that are rendered match what the lint reports about them.
#[test]
fn a_locale_with_only_text_or_only_html_renders_as_the_lint_reports() {
    let render_with = |file: &str, text: &str| {
        let dir = template_dir(&[
            ("t/meta.toml", META),
            ("t/subject.txt", "s"),
            ("t/text.txt", "Hi"),
            ("t/html.html", "<p>Hi</p>"),
            (&format!("t/de/{file}"), text),
        ]);
        let catalog = TemplateCatalog::load(dir.path()).unwrap();
        let email = crate::render_email(&catalog, &crate::template_inputs(&catalog, "t", Some("de"), "{}"));
        (email.text, email.html)
    };
    assert_eq!(render_with("text.txt", "Hallo"), ("Hallo\n".to_owned(), None));
    assert_eq!(render_with("html.html", "<p>Hallo</p>"), ("Hallo\n".to_owned(), Some("<p>Hallo</p>\n".to_owned())));
}

#[test]
fn a_missing_folder_is_reported_once() {
    let dir = tempfile::tempdir().unwrap();
    let missing_dir = dir.path().join("nowhere");
    let findings = lint(&missing_dir, &classes());
    let summary: Vec<_> =
        findings.iter().map(|finding| (finding.template.as_str(), finding.file.as_str(), finding.rule)).collect();
    assert_eq!(summary, [("", "", "compile")]);
    assert!(findings[0].message.starts_with(&format!("{} cannot be read: ", missing_dir.display())), "{findings:?}");
}

#[test]
fn unused_locale_folders_are_reported() {
    let findings = lint_files(&[
        ("t/meta.toml", "description = \"d\"\nchannels = [\"sms\"]\nlocale = \"en\"\n"),
        ("t/sms.txt", "Hi"),
        ("t/en/sms.txt", "Hello"),
        ("t/de-AT/sms.txt", "Servus"),
        ("t/de-at/sms.txt", "Grüß Gott"),
        ("t/sample.json", "{}"),
    ]);
    let unused_folder_finding = |folder: &'static str| (folder, 0, "unread_part", LintLevel::Warning);
    assert_eq!(summarize(&findings), [unused_folder_finding("de-AT"), unused_folder_finding("en")]);
    assert!(findings[0].message.contains("`de-at` is the same locale"), "{findings:?}");
}

#[test]
fn images_that_email_clients_do_not_show_are_flagged() {
    let html = "<img src=\"https://shop.example/a.png\"><img src=\"{{ photo }}\">\n\
                <img src=\"data:image/png;base64,AAAA\">\n<IMG SRC=images/logo.png>\n<!-- <img src=\"old.png\"> -->";
    let findings = lint_files(&[
        ("t/meta.toml", "description = \"d\"\nchannels = [\"email\"]\nlocale = \"en\"\n"),
        ("t/subject.txt", "Hello"),
        ("t/text.txt", "Hello"),
        ("t/html.html", html),
        ("t/sample.json", r#"{"photo": "https://shop.example/b.png"}"#),
    ]);
    assert_eq!(summarize(&findings), [2, 3].map(|line| ("html.html", line, "image_source", LintLevel::Warning)));
    assert!(findings.iter().all(|finding| finding.message.contains("cid:")));
}

#[test]
fn an_image_with_the_editors_placeholder_text_is_flagged() {
    let lint_body = |body: &str| {
        lint_files(&[
            ("t/meta.toml", "description = \"Description\"\nchannels = [\"email\"]\nlocale = \"en\"\n"),
            ("t/subject.txt", "Hello"),
            ("t/body.md", body),
            ("t/sample.json", "{}"),
        ])
    };
    let findings = lint_body("Hello\n\n![Description](https://shop.example/a.png)");
    assert_eq!(summarize(&findings), [("body.md", 3, "image_alt", LintLevel::Warning)]);
    assert_eq!(lint_body("Description\n\n![A red chair](https://shop.example/a.png)"), []);
}

/// Returns the rules that warn of a template with these files, in a class that tracks `track`.
fn warnings_of(channel: &str, track: &[Tracked], files: &[(&str, &str)]) -> Vec<&'static str> {
    let meta = format!("description = 'd'\nchannels = ['{channel}']\nlocale = 'en'\nclass = 'news'\n");
    let page = ClassPage { track: track.iter().copied().collect(), ..ClassPage::default() };
    let files = [&[("t/meta.toml", meta.as_str()), ("t/sample.json", "{}")], files].concat();
    let findings = lint(template_dir(&files).path(), &[("news".to_owned(), page)].into());
    findings.iter().filter(|finding| finding.level != LintLevel::Info).map(|finding| finding.rule).collect()
}

#[test]
fn an_email_is_judged_as_it_is_sent_with_its_tracked_links() {
    let many_links = format!("<p><a href=\"https://shop.example/a\">An offer</a> {}</p>", "x".repeat(440)).repeat(200);
    for (html, if_tracked) in [
        (many_links.as_str(), &["large_mail"][..]),
        ("<a href=\"https://shop.example/a\">https://shop.example/a</a>", &["tracked_url"]),
        ("<a href=\"https://shop.example/a\"><b>www.shop.example</b></a>", &["tracked_url"]),
        ("<a href=\"https://shop.example/a#notrack\">https://shop.example/a</a>", &[]),
        ("<a href=\"https://shop.example/a\">The shop</a><p>https://shop.example/a</p>", &[]),
    ] {
        let files = [("t/subject.txt", "Offers"), ("t/text.txt", "Offers"), ("t/html.html", html)];
        assert_eq!(warnings_of("email", &[Tracked::Clicks], &files), if_tracked, "{html:.80}");
        assert_eq!(warnings_of("email", &[], &files), [""; 0], "{html:.80}");
    }
}

#[test]
fn a_character_is_reported_only_if_it_costs_an_avoidable_segment() {
    let filler = "x".repeat(80);
    for (text, expected) in [
        (format!("It’s {filler}"), &["sms_character"][..]),
        (format!("It's {filler}"), &[]),
        ("It’s short".to_owned(), &[]),
        (format!("Привет’ {filler}"), &[]),
    ] {
        assert_eq!(warnings_of("sms", &[], &[("t/sms.txt", &text)]), expected, "{text}");
    }
}

#[test]
fn a_translation_that_is_still_a_copy_is_reported() {
    for (locale, text, expected) in [
        ("de", "Your order has shipped.", &["partly_translated"][..]),
        ("en-GB", "Your order has shipped.", &[]),
        ("de", "Acme {{ 1 + 2 }} {# only a name #}", &[]),
    ] {
        let copy = format!("t/{locale}/sms.txt");
        assert_eq!(warnings_of("sms", &[], &[("t/sms.txt", text), (&copy, text)]), expected, "{locale}: {text}");
    }
}
