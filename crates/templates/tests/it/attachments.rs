//! Template attachments and inline images in emails, and the diff between two sets of templates.

use std::fs;
use std::path::Path;

use belfry_domain::ChannelKind;
use belfry_templates::diff::diff;
use belfry_templates::lint::{ClassPages, LintLevel, lint};
use belfry_templates::preview::{PreviewOptions, preview};
use belfry_templates::{TemplateCatalog, TemplateImportError, hash};
use tempfile::TempDir;

use crate::{META, render, render_email, template_dir, template_inputs, write_files};

/// A file's path and contents.
type BinaryFile<'p> = (&'p str, &'p [u8]);

const PNG: &[u8] = b"\x89PNG\r\n\x1a\n\x00\xff";
const ATTACHMENTS_META: &str = "\n[[attachments]]\nfile = \"terms.pdf\"\nfilename = \"Terms {{ order }}.pdf\"\n[[attachments]]\nfile = \"key.bin\"\ncontent_type = \"application/octet-stream\"\n";

fn write_binary_files(dir: &Path, files: &[BinaryFile<'_>]) {
    for (path, bytes) in files {
        let path = dir.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, bytes).unwrap();
    }
}

fn dir_with_attachments(html: &str, files: &[BinaryFile<'_>]) -> TempDir {
    let dir = template_dir(&[
        ("t/meta.toml", &format!("{META}{ATTACHMENTS_META}")),
        ("t/subject.txt", "s"),
        ("t/html.html", html),
        ("t/de/text.txt", "nur Text"),
        ("t/sample.json", "{\"order\": 7}"),
        ("_shared/logo.html", "<img src=\"cid:logo.gif\">"),
    ]);
    write_binary_files(dir.path(), &[("t/attachments/terms.pdf", b"%PDF"), ("t/attachments/key.bin", b"\x00\xff")]);
    write_binary_files(dir.path(), files);
    dir
}

#[test]
fn email_includes_inline_images_and_attachments() {
    let html = "<p><img src=\"cid:a.png\">{% if order == 0 %}<img src='cid:a.png'>{% endif %}{% include '_shared/logo.html' %}</p>";
    let dir = dir_with_attachments(
        html,
        &[
            ("t/attachments/a.png", PNG),
            ("_shared/attachments/logo.gif", b"GIF89a"),
            ("_shared/attachments/other.gif", b"GIF"),
        ],
    );
    let catalog = TemplateCatalog::load(dir.path()).unwrap_or_else(|problems| panic!("{problems:?}"));
    let attachments_for = |locale| {
        let attachments =
            render_email(&catalog, &template_inputs(&catalog, "t", locale, r#"{"order": "7 cid:none.png"}"#))
                .attachments;
        attachments
            .into_iter()
            .map(|attachment| (attachment.filename, attachment.content_type, attachment.base64, attachment.cid))
            .collect::<Vec<_>>()
    };
    let expected_attachment = |name: &str, content_type: &str, base64: &str, cid: Option<&str>| {
        (name.to_owned(), content_type.to_owned(), base64.to_owned(), cid.map(str::to_owned))
    };
    let declared_attachments = [
        expected_attachment("Terms 7 cid:none.png.pdf", "application/pdf", "JVBERg==", None),
        expected_attachment("key.bin", "application/octet-stream", "AP8=", None),
    ];
    let mut expected = vec![
        expected_attachment("a.png", "image/png", "iVBORw0KGgoA/w==", Some("a.png")),
        expected_attachment("logo.gif", "image/gif", "R0lGODlh", Some("logo.gif")),
    ];
    expected.extend(declared_attachments.clone());
    assert_eq!(attachments_for(None), expected);
    assert_eq!(attachments_for(Some("de")), declared_attachments);

    let inputs = template_inputs(&catalog, "t", None, r#"{"order": 7}"#);
    let version = catalog.freeze("t", None).unwrap().version;
    let exported = catalog.export(&version).unwrap();
    assert!(!exported.files.contains("other.gif"));
    let importing_catalog =
        TemplateCatalog::load(template_dir(&[("x/meta.toml", META), ("x/text.txt", "x")]).path()).unwrap();
    assert_eq!(importing_catalog.import(&exported).unwrap(), version);
    let render_hash = |catalog: &TemplateCatalog| hash(&render(catalog, &inputs, ChannelKind::Email).unwrap());
    assert_eq!(render_hash(&importing_catalog), render_hash(&catalog));
    assert_large_files_are_exported_separately(dir.path(), &importing_catalog);
}

fn assert_large_files_are_exported_separately(dir: &Path, importing_catalog: &TemplateCatalog) {
    // Large files are exported separately and only once, and importing them gives the same version again.
    let large_content: &[u8] = &[7; 3_000];
    write_binary_files(dir, &[("t/attachments/a.png", large_content), ("_shared/attachments/logo.gif", large_content)]);
    let catalog = TemplateCatalog::load(dir).unwrap_or_else(|problems| panic!("{problems:?}"));
    let version = catalog.freeze("t", None).unwrap().version;
    let mut exported = catalog.export(&version).unwrap();
    assert!(
        exported.files.len() < 2_000
            && exported.attachments.len() == 1
            && *exported.attachments[0].content == *large_content
    );
    let inputs = template_inputs(&catalog, "t", None, r#"{"order": 7}"#);
    assert_eq!(importing_catalog.import(&exported).unwrap(), version);
    let render_hash = |catalog: &TemplateCatalog| hash(&render(catalog, &inputs, ChannelKind::Email).unwrap());
    assert_eq!(render_hash(importing_catalog), render_hash(&catalog));
    exported.attachments.clear();
    let Err(TemplateImportError::Invalid(problems)) = importing_catalog.import(&exported) else {
        panic!("the import should have been rejected")
    };
    assert!(problems[0].to_string().contains("is no longer stored"));
    write_binary_files(dir, &[("t/attachments/a.png", b"\x89PNG other")]);
    assert_ne!(TemplateCatalog::load(dir).unwrap().freeze("t", None).unwrap().version, version);
}

#[test]
fn characters_that_a_file_name_cannot_have_are_replaced() {
    let dir = dir_with_attachments("x", &[]);
    let catalog = TemplateCatalog::load(dir.path()).unwrap();
    let inputs = template_inputs(&catalog, "t", None, r#"{"order": "2027/0042\\1\u202e"}"#);
    assert_eq!(render_email(&catalog, &inputs).attachments[0].filename, "Terms 2027_0042_1.pdf");
}

#[test]
fn html_that_is_too_large_for_a_generated_text_part_names_the_limit() {
    let dir = dir_with_attachments("{{ order }}", &[]);
    let catalog = TemplateCatalog::load(dir.path()).unwrap();
    let inputs = template_inputs(&catalog, "t", None, &format!(r#"{{"order": "{}"}}"#, "<".repeat(70_000)));
    let error = render(&catalog, &inputs, ChannelKind::Email).unwrap_err();
    assert!(error.message.contains("over 256 KiB"), "{error}");
}

#[test]
fn missing_or_oversized_files_are_rejected_with_their_location() {
    let oversized_content = vec![0_u8; 512 * 1024 + 1];
    let max_size_content = vec![0_u8; 512 * 1024];
    let cases: [(&str, &[BinaryFile<'_>], &str); 8] = [
        (
            "\n<img src=\"cid:no.png\">",
            &[],
            "t/html.html:2: references `cid:no.png`, but attachments/no.png does not exist",
        ),
        ("<img src=\"cid:{{ a }}.png\">", &[], "t/html.html:1: the name of an inline image must be a literal"),
        (
            "<img src=\"cid:terms.pdf\">",
            &[],
            "t/html.html:1: references `cid:terms.pdf`, which does not have an image file extension",
        ),
        ("{% include '_shared/logo.html' %}", &[], "t/_shared/logo.html:1: references `cid:logo.gif`"),
        ("x", &[("t/attachments/a b.png", PNG)], "t/attachments/a b.png: an attachment name must be"),
        ("x", &[("t/attachments/a.png", &oversized_content)], "t/attachments/a.png: cannot be read: larger than"),
        (
            "x",
            &[("t/attachments/a.png", &max_size_content), ("t/attachments/b.png", &max_size_content)],
            "t/attachments/",
        ),
        ("x", &[("t/attachments/a.png", b"")], "t/attachments/a.png: is empty"),
    ];
    for (html, files, expected) in cases {
        let problems =
            TemplateCatalog::load(dir_with_attachments(html, files).path()).err().expect("loading should fail");
        assert!(problems.iter().any(|problem| problem.to_string().starts_with(expected)), "{expected}: {problems:?}");
    }
    let meta = format!(
        "{META}\n[[attachments]]\nfile = \"no.pdf\"\n[[attachments]]\nfile = \"x.odd\"\n[[attachments]]\nfile = \"x.odd\"\ncontent_type = \"multipart/mixed\"\n"
    );
    let dir = template_dir(&[("t/meta.toml", &meta), ("t/text.txt", "x")]);
    write_binary_files(dir.path(), &[("t/attachments/x.odd", b"x")]);
    let problems: Vec<String> = TemplateCatalog::load(dir.path())
        .err()
        .expect("loading should fail")
        .iter()
        .map(|problem| problem.message.clone())
        .collect();
    assert_eq!(problems.len(), 3, "{problems:?}");
    assert!(
        problems[0].contains("attachments/no.pdf does not exist") && problems[1].contains("set `content_type`"),
        "{problems:?}"
    );
    assert!(problems[2].contains("`content_type`"), "{problems:?}");
}

#[test]
fn an_oversized_file_is_not_reported_as_missing() {
    let oversized_content = vec![0_u8; 512 * 1024 + 1];
    let meta = format!("{META}[[attachments]]\nfile = \"big.pdf\"\n");
    let dir =
        template_dir(&[("t/meta.toml", &meta), ("t/html.html", "<img src=\"cid:big.png\"><img src=\"cid:all.png\">")]);
    write_binary_files(
        dir.path(),
        &[
            ("t/attachments/big.pdf", &oversized_content),
            ("t/attachments/big.png", &oversized_content),
            ("_shared/attachments/all.png", &oversized_content),
            ("u/meta.toml", &vec![b'#'; 300 * 1024]),
        ],
    );
    let problems = TemplateCatalog::load(dir.path()).err().expect("loading should fail");
    let mut messages: Vec<String> = problems.iter().map(ToString::to_string).collect();
    messages.sort();
    assert_eq!(messages.len(), 4, "{messages:#?}");
    let files = ["_shared/attachments/all.png", "t/attachments/big.pdf", "t/attachments/big.png", "u/meta.toml"];
    for (message, file) in messages.iter().zip(files) {
        assert!(message.starts_with(&format!("{file}: cannot be read: larger than")), "{messages:#?}");
    }
}

#[test]
fn missing_mjml_image_is_reported_with_its_line() {
    let dir = dir_with_attachments("x", &[]);
    fs::remove_file(dir.path().join("t/html.html")).unwrap();
    let text = "<mjml>\n<mj-body>\n<mj-section>\n<mj-column>\n<mj-image src=\"cid:a.png\" />\n<mj-text>{{ order }}</mj-text>\n</mj-column>\n</mj-section>\n</mj-body>\n</mjml>";
    write_files(dir.path(), &[("t/html.mjml", text)]);
    let problems = TemplateCatalog::load(dir.path()).err().expect("loading should fail");
    assert_eq!(problems[0].to_string(), "t/html.mjml:5: references `cid:a.png`, but attachments/a.png does not exist");
    write_binary_files(dir.path(), &[("t/attachments/a.png", PNG)]);
    let catalog = TemplateCatalog::load(dir.path()).unwrap();
    let email = render_email(&catalog, &template_inputs(&catalog, "t", None, r#"{"order": 7}"#));
    assert_eq!(email.attachments[0].cid.as_deref(), Some("a.png"));
    assert!(email.html.unwrap().contains("src=\"cid:a.png\""));
}

#[test]
fn the_lint_reports_unused_attachments() {
    let dir = dir_with_attachments("<p>x</p>", &[("t/attachments/a.png", PNG)]);
    let findings = lint(dir.path(), &ClassPages::new());
    let unused_files: Vec<&str> = findings
        .iter()
        .filter(|finding| finding.rule == "unused_attachment")
        .map(|finding| finding.file.as_str())
        .collect();
    assert_eq!(unused_files, ["attachments/a.png"]);
    assert!(findings.iter().all(|finding| finding.rule != "large_mail"));
    write_binary_files(dir.path(), &[("t/attachments/terms.pdf", &vec![7; 300 * 1024])]);
    let large_mail_messages: Vec<String> = lint(dir.path(), &ClassPages::new())
        .into_iter()
        .filter(|finding| finding.rule == "large_mail")
        .map(|finding| finding.message)
        .collect();
    assert_eq!(large_mail_messages, ["every email carries 301 KiB of attachments"]);
    let catalog = TemplateCatalog::load(dir.path()).unwrap();
    let output = preview(&catalog, "t", &PreviewOptions::default(), None).unwrap().terminal_output;
    assert!(output.contains("Attachment: Terms 7.pdf (application/pdf, 300 KiB)\n"), "{output}");
    write_binary_files(dir.path(), &[("t/html.html", b"<img src=\"cid:a.png\">{{ order|date }}")]);
    let sample_finding =
        lint(dir.path(), &ClassPages::new()).into_iter().find(|finding| finding.rule == "sample_fails").unwrap();
    assert!(
        sample_finding.message.contains("invalid time") && sample_finding.file == "html.html",
        "{sample_finding:?}"
    );
}

#[test]
fn a_diff_shows_what_changes_for_recipients() {
    let old_dir = dir_with_attachments("<p>{{ order }}</p>\n", &[]);
    let new_dir = dir_with_attachments("<p>No. {{ order }}</p>\n", &[]);
    let load = |dir: &TempDir| TemplateCatalog::load(dir.path()).unwrap_or_else(|problems| panic!("{problems:?}"));
    let all_locales = PreviewOptions::default();
    assert!(diff(&load(&old_dir), &load(&old_dir), None, &all_locales).unwrap().list.is_empty());
    write_files(
        new_dir.path(),
        &[("t/sms.txt", "{{ order }} {{ more }}"), ("t/sample.json", "{\"order\": 8, \"more\": 1}")],
    );
    write_binary_files(new_dir.path(), &[("t/attachments/key.bin", b"\x01\xff")]);
    write_files(new_dir.path(), &[("u/meta.toml", META), ("u/text.txt", "x")]);
    write_files(old_dir.path(), &[("v/meta.toml", META), ("v/text.txt", "x")]);
    let changes = diff(&load(&old_dir), &load(&new_dir), None, &all_locales).unwrap();
    let summaries: Vec<String> = changes
        .list
        .iter()
        .map(|change| {
            let channel = change.channel.map_or("-".to_owned(), |channel| channel.to_string());
            format!(
                "{} {} {channel} {} {}",
                change.template,
                change.locale.as_deref().unwrap_or("-"),
                change.part,
                change.kind
            )
        })
        .collect();
    for expected in [
        "t en email html changed",
        "t en email text changed",
        "t en email attachments changed",
        "t en sms text added",
        "t en sms failure removed",
        "u - - template added",
        "v - - template removed",
    ] {
        assert!(summaries.iter().any(|summary| summary == expected), "{expected}: {summaries:#?}");
    }
    let html_change =
        changes.list.iter().find(|change| change.part == "html" && change.locale.as_deref() == Some("en")).unwrap();
    assert_eq!(html_change.diff, "@@ -1 +1 @@\n-<p>8</p>\n+<p>No. 8</p>\n");
    let german_options = PreviewOptions { locale: Some("de".to_owned()), ..all_locales };
    let german_changes = diff(&load(&old_dir), &load(&new_dir), Some("t"), &german_options).unwrap().list;
    assert!(!german_changes.is_empty() && german_changes.iter().all(|change| change.locale.as_deref() == Some("de")));
}

#[test]
fn the_lint_warns_of_a_template_tag_in_a_text_attachment() {
    for (content, expected_lines) in [
        (&b"BEGIN:VEVENT\r\nDTSTART:{{ start }}\r\n"[..], &[2][..]),
        (b"{% if late %}", &[1]),
        (b"{\"a\": {\"b\": 1}}", &[]),
        (b"\x00\xff{{ start }}", &[]),
    ] {
        let dir = dir_with_attachments("<p>x</p>", &[("t/attachments/key.bin", content)]);
        let mut findings = lint(dir.path(), &ClassPages::new());
        findings.retain(|finding| finding.rule == "unrendered_attachment");
        assert_eq!(Vec::from_iter(findings.iter().map(|finding| finding.line)), expected_lines);
        assert!(
            findings.iter().all(|finding| finding.level == LintLevel::Warning && finding.file == "attachments/key.bin")
        );
    }
}
