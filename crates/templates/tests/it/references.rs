//! The target of every `extends`, `include` and `import` is checked on loading. A missing one is a warning.

use belfry_domain::ChannelKind;
use belfry_templates::TemplateCatalog;
use belfry_templates::lint::{ClassPages, LintLevel, lint};

use crate::{META, body_text, load_warnings, render, template_dir, template_inputs};

#[test]
fn a_missing_include_fails_only_the_messages_that_execute_it() {
    let sms = "Hi{% if vip %}{% include 'gone.txt' %}{% endif %}";
    let dir = template_dir(&[("t/meta.toml", META), ("t/sms.txt", sms)]);
    let catalog = TemplateCatalog::load(dir.path()).unwrap();
    let render_sms = |data: &str| render(&catalog, &template_inputs(&catalog, "t", None, data), ChannelKind::Sms);
    assert_eq!(body_text(&render_sms(r#"{"vip": false}"#).unwrap()), "Hi");
    assert_eq!(render_sms(r#"{"vip": true}"#).unwrap_err().file, "t/sms.txt");

    let findings = lint(dir.path(), &ClassPages::new());
    let finding = findings.iter().find(|finding| finding.rule == "compile").unwrap();
    assert_eq!((finding.level, finding.file.as_str(), finding.line), (LintLevel::Warning, "sms.txt", 1));
}

#[test]
fn a_missing_target_is_reported_with_file_and_line() {
    for (tag, expected) in [
        ("{% extends 'base.txt' %}", "`extends` refers to `base.txt`, which does not exist"),
        ("{% if a %}{% include 'gone.txt' %}{% endif %}", "`include` refers to `gone.txt`, which does not exist"),
        ("{% import 'macros.txt' as m %}", "`import` refers to `macros.txt`, which does not exist"),
        ("{% from 'macros.txt' import m %}", "`from` refers to `macros.txt`, which does not exist"),
        ("{% include ['one', 'two'] %}", "`include` refers to `one` or `two`, which does not exist"),
        ("{% include '_shared/foot.txt' if a else 'none' %}", "`include` refers to `none`, which does not exist"),
        (
            "{% include 'foot.txt' %}",
            "`include` refers to `foot.txt`, which does not exist; did you mean `_shared/foot.txt`?",
        ),
    ] {
        let text = format!("one\n{tag}");
        let warnings = load_warnings(&[("t/meta.toml", META), ("t/de/sms.txt", &text), ("_shared/foot.txt", "x")]);
        assert_eq!(warnings, [format!("t/de/sms.txt:2: {expected}")]);
    }
}

#[test]
fn optional_and_computed_targets_are_allowed() {
    for tag in [
        "{% include 'gone.txt' ignore missing %}",
        "{% include ['gone.txt', 'text.txt'] %}",
        "{% include '_shared/' ~ kind ~ '.txt' %}",
        "{# {% include 'gone.txt' %} #}",
    ] {
        let warnings = load_warnings(&[("t/meta.toml", META), ("t/text.txt", "x"), ("t/sms.txt", tag)]);
        assert!(warnings.is_empty(), "{tag}: {warnings:?}");
    }
}

#[test]
fn a_shared_file_is_checked_for_the_templates_that_use_it() {
    let warnings = load_warnings(&[
        ("_shared/outer.txt", "{% include '_shared/inner.txt' %}"),
        ("_shared/inner.txt", "{% include 'subject.txt' %}"),
        ("complete/meta.toml", META),
        ("complete/subject.txt", "s"),
        ("complete/sms.txt", "{% include '_shared/outer.txt' %}"),
        ("incomplete/meta.toml", META),
        ("incomplete/sms.txt", "{% include '_shared/outer.txt' %}"),
        ("unrelated/meta.toml", META),
        ("unrelated/sms.txt", "x"),
    ]);
    assert_eq!(warnings, ["incomplete/_shared/inner.txt:1: `include` refers to `subject.txt`, which does not exist"]);
}
