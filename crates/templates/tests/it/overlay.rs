//! The templates folder adds to the built-in templates, overrides them and shares their layout.

use belfry_templates::lint::{ClassPages, LintLevel, lint};
use belfry_templates::scaffold::{ScaffoldError, copy_shared_files, create_template};
use belfry_templates::{TemplateCatalog, TemplateOrigin};

use crate::{META, render_email, template_dir, template_inputs};

const LOGIN_CODE_DATA: &str = r#"{"code": "482913", "valid_until": "14:35 UTC"}"#;

fn load_overlay(files: &[(&str, &str)]) -> TemplateCatalog {
    TemplateCatalog::load_with_built_in(template_dir(files).path()).unwrap_or_else(|errors| panic!("{errors:?}"))
}

fn version_of(catalog: &TemplateCatalog, name: &str) -> String {
    catalog.freeze(name, None).unwrap().version
}

fn render_login_code_html(catalog: &TemplateCatalog) -> String {
    render_email(catalog, &template_inputs(catalog, "login_code", None, LOGIN_CODE_DATA)).html.unwrap()
}

#[test]
fn a_new_template_leaves_the_built_in_ones_unchanged() {
    let catalog = load_overlay(&[("mention/meta.toml", META), ("mention/text.txt", "x"), ("_shared/foot.txt", "Bye")]);
    let built_in = TemplateCatalog::built_in().unwrap();
    assert_eq!(catalog.origin("mention"), Some(TemplateOrigin::Folder));
    assert_eq!(catalog.names().count(), built_in.names().count() + 1);
    for name in built_in.names() {
        assert_eq!(catalog.origin(name), Some(TemplateOrigin::BuiltIn));
        assert_eq!(version_of(&catalog, name), version_of(&built_in, name));
    }
}

/// Nodes of two releases share a store during an upgrade, so both must compute the same version.
#[test]
fn the_version_of_a_template_without_built_in_files_is_stable_across_releases() {
    let files = [("t/meta.toml", META), ("t/sms.txt", "{% include '_shared/foot.txt' %}"), ("_shared/foot.txt", "Bye")];
    assert_eq!(version_of(&load_overlay(&files), "t"), "tpl_74c486ede791ea062552dc3c");
}

#[test]
fn a_template_extends_the_built_in_layout_and_is_stored_with_it() {
    let html = "{% extends '_shared/email.html' %}{% from '_shared/kit.html' import heading %}\
                {% block content %}{{ heading(title) }}{% endblock %}";
    let catalog = load_overlay(&[("t/meta.toml", META), ("t/subject.txt", "s"), ("t/html.html", html)]);
    let inputs = template_inputs(&catalog, "t", None, r#"{"title": "Q&A"}"#);
    let email = render_email(&catalog, &inputs);
    let html = email.html.as_deref().unwrap();
    assert!(html.starts_with("<!DOCTYPE html>") && html.contains(">Q&amp;A</h1>"), "{html}");

    let restyled_catalog = load_overlay(&[("_shared/email.html", "<div>{% block content %}{% endblock %}</div>")]);
    restyled_catalog.import(&catalog.export(&version_of(&catalog, "t")).unwrap()).unwrap();
    assert!(render_email(&restyled_catalog, &inputs) == email, "the stored version must not use the new layout");
}

#[test]
fn a_folder_with_its_own_meta_file_replaces_a_built_in_template_entirely() {
    let catalog = load_overlay(&[
        ("login_code/meta.toml", META),
        ("login_code/subject.txt", "Mine"),
        ("login_code/text.txt", "x"),
    ]);
    assert_eq!(catalog.origin("login_code"), Some(TemplateOrigin::Override));
    let email = render_email(&catalog, &template_inputs(&catalog, "login_code", Some("de"), "{}"));
    assert_eq!((email.subject.as_str(), email.html), ("Mine", None));
}

#[test]
fn a_folder_without_a_meta_file_overrides_single_files() {
    let catalog = load_overlay(&[("login_code/subject.txt", "Mine"), ("login_code/fr/subject.txt", "Votre code")]);
    for (locale, subject) in [("en", "Mine"), ("fr", "Votre code"), ("de", "482913 ist Ihr Anmeldecode")] {
        let email = render_email(&catalog, &template_inputs(&catalog, "login_code", Some(locale), LOGIN_CODE_DATA));
        assert_eq!(email.subject, subject);
        assert!(email.html.unwrap().contains("482913"), "{locale}");
    }
    let mjml = "<mjml><mj-body><mj-section><mj-column><mj-text>Use {{ code }}</mj-text></mj-column></mj-section>\
                </mj-body></mjml>";
    assert!(render_login_code_html(&load_overlay(&[("login_code/html.mjml", mjml)])).contains("Use 482913"));
}

#[test]
fn the_folders_layout_restyles_the_built_in_templates() {
    let catalog = load_overlay(&[("_shared/email.html", "<div id=\"ours\">{%- block content %}{% endblock %}</div>")]);
    let html = render_login_code_html(&catalog);
    assert!(html.starts_with("<div id=\"ours\">") && html.contains("482913"), "{html}");
    assert_eq!(catalog.layout_problem("login_code"), None);
}

#[test]
fn an_unrelated_file_with_a_built_in_name_does_not_break_the_built_in_templates() {
    let expected = render_login_code_html(&TemplateCatalog::built_in().unwrap());
    for (path, text, reason) in [
        ("_shared/email.html", "{% block body %}{% endblock %}", "has no `{% block content %}`"),
        ("_shared/email.html", "{{ shop }}{% block content %}{% endblock %}", "`shop` is not in the data"),
        ("_shared/email.html", "{% include 'x.txt' %}{% block content %}{% endblock %}", "x.txt"),
    ] {
        let catalog = load_overlay(&[("t/meta.toml", META), ("t/text.txt", "x"), (path, text)]);
        assert_eq!(render_login_code_html(&catalog), expected);
        let layout_error = catalog.layout_problem("login_code").unwrap();
        assert!(layout_error.contains(reason), "{layout_error}");
        assert_eq!(catalog.warnings().next(), None);
    }
    let findings = lint(template_dir(&[("_shared/kit.html", "")]).path(), &ClassPages::new());
    assert_eq!(findings.len(), 10, "{findings:?}");
    assert!(findings.iter().all(|finding| (finding.rule, finding.level) == ("built_in_layout", LintLevel::Info)));
}

#[test]
fn a_syntax_error_in_the_layout_is_a_warning_when_only_built_in_templates_use_it() {
    let catalog = load_overlay(&[("_shared/email.html", "\n{% block content %}")]);
    let warning = catalog.warnings().next().unwrap();
    assert_eq!((warning.file.as_str(), warning.line), ("_shared/email.html", 2));
    assert_eq!(render_login_code_html(&catalog), render_login_code_html(&TemplateCatalog::built_in().unwrap()));
}

#[test]
fn new_templates_compile_and_pass_the_lint() {
    let parent = tempfile::tempdir().unwrap();
    let dir = parent.path().join("templates");
    create_template(&dir, "hello", None).unwrap();
    create_template(&dir, "invoice", Some("receipt")).unwrap();
    create_template(&dir, "login_code", None).unwrap();
    let classes = ClassPages::from(["code", "receipt"].map(|name| (name.to_owned(), Default::default())));
    assert_eq!(lint(&dir, &classes), []);

    assert_eq!(copy_shared_files(&dir).unwrap().len(), 5);
    let catalog = TemplateCatalog::load_with_built_in(&dir).unwrap();
    assert_eq!(catalog.meta("invoice"), catalog.meta("receipt"));
    assert_eq!(version_of(&catalog, "login_code"), version_of(&TemplateCatalog::built_in().unwrap(), "login_code"));
}

#[test]
fn creating_a_template_overwrites_nothing() {
    let dir = template_dir(&[("hello/text.txt", "mine"), ("_shared/email.html", "mine")]);
    let dir = dir.path();
    assert!(matches!(create_template(dir, "hello", None), Err(ScaffoldError::AlreadyExists(_))));
    assert!(matches!(create_template(dir, "other", Some("hello")), Err(ScaffoldError::UnknownBuiltIn { .. })));
    for name in ["", "../up", "Hello", "_shared"] {
        assert!(matches!(create_template(dir, name, None), Err(ScaffoldError::InvalidName)), "{name}");
    }
    copy_shared_files(dir).unwrap();
    for path in ["hello/text.txt", "_shared/email.html"] {
        assert_eq!(std::fs::read_to_string(dir.join(path)).unwrap(), "mine");
    }
    assert_eq!(std::fs::read_dir(dir).unwrap().count(), 2);
}
