//! A message pinned to a template version renders from that version, even after the template folder has changed.

use belfry_core::ports::installation::TemplateSnapshot;
use belfry_domain::ChannelKind;
use belfry_templates::inputs::{ContentSource, RenderInputs};
use belfry_templates::{RenderErrorKind, TemplateCatalog, hash};

use crate::{META, body_text, render, render_email, single_template, template_dir, template_inputs, write_files};

#[test]
fn a_version_depends_only_on_the_template_files() {
    let base = single_template(&[("text.txt", "a"), ("subject.txt", "s")]);
    let with_sample = single_template(&[("text.txt", "a"), ("subject.txt", "s"), ("sample.json", "{}")]);
    let with_bom = single_template(&[("text.txt", "\u{feff}a"), ("subject.txt", "s")]);
    let with_other_text = single_template(&[("text.txt", "b"), ("subject.txt", "s")]);
    let version = |catalog: &TemplateCatalog| catalog.freeze("t", None).unwrap().version;
    assert_eq!(version(&base), version(&with_sample));
    assert_eq!(version(&base), version(&with_bom));
    assert_ne!(version(&base), version(&with_other_text));
    assert!(version(&base).starts_with("tpl_") && version(&base).len() == 28);
}

#[test]
fn an_old_version_renders_after_its_files_are_gone() {
    let dir = template_dir(&[
        ("t/meta.toml", META),
        ("t/subject.txt", "old {{ n }}"),
        ("t/text.txt", "{% include '_shared/foot.txt' %}"),
        ("_shared/foot.txt", "old foot"),
    ]);
    let old_catalog = TemplateCatalog::load(dir.path()).unwrap();
    let inputs = template_inputs(&old_catalog, "t", None, r#"{"n": 1.50}"#);
    let original_message = render(&old_catalog, &inputs, ChannelKind::Email).unwrap();
    let ContentSource::Template { template, .. } = &inputs.source else { panic!() };
    let exported = old_catalog.export(&template.version).unwrap();

    write_files(dir.path(), &[("t/subject.txt", "new"), ("_shared/foot.txt", "new foot")]);
    let new_catalog = TemplateCatalog::load(dir.path()).unwrap();
    let inputs: RenderInputs = serde_json::from_str(&serde_json::to_string(&inputs).unwrap()).unwrap();
    assert_eq!(render(&new_catalog, &inputs, ChannelKind::Email).unwrap_err().kind, RenderErrorKind::UnknownVersion);
    assert_eq!(new_catalog.import(&exported).unwrap(), template.version);
    assert_eq!(new_catalog.import(&exported).unwrap(), template.version);
    assert_eq!(hash(&render(&new_catalog, &inputs, ChannelKind::Email).unwrap()), hash(&original_message));
    assert_eq!(render_email(&new_catalog, &inputs).text, "old foot\n");
    assert_eq!(render_email(&new_catalog, &template_inputs(&new_catalog, "t", None, "{}")).subject, "new");
    assert_ne!(new_catalog.freeze("t", None).unwrap().version, template.version);
    assert_eq!(new_catalog.export(&template.version).unwrap(), exported);
    assert_eq!(new_catalog.export("tpl_000000000000000000000000"), None);
}

/// Loading from disk trims blanks after tags. That must not change a queued message, which renders from a stored
/// version.
#[test]
fn a_stored_version_keeps_whitespace_after_tags() {
    let sms = "A\n{% if true %} \nB\n{% endif %} \nC";
    let files = serde_json::json!({"name": "t", "files": {"meta.toml": META, "sms.txt": sms}}).to_string();
    let catalog = single_template(&[("sms.txt", "now")]);
    let mut inputs = template_inputs(&catalog, "t", None, "{}");
    let ContentSource::Template { template, .. } = &mut inputs.source else { panic!() };
    template.version = catalog.import(&TemplateSnapshot { files, attachments: Vec::new() }).unwrap();
    assert_eq!(body_text(&render(&catalog, &inputs, ChannelKind::Sms).unwrap()), "A\n \nB\n \nC");
}

#[test]
fn the_cache_of_old_versions_is_bounded() {
    let catalog = single_template(&[("text.txt", "now")]);
    let versions: Vec<String> = (0..70)
        .map(|n| {
            let old_catalog = single_template(&[("text.txt", &format!("then {n}"))]);
            let version = old_catalog.freeze("t", None).unwrap().version;
            catalog.import(&old_catalog.export(&version).unwrap()).unwrap()
        })
        .collect();
    let is_cached: Vec<bool> = versions.iter().map(|version| catalog.export(version).is_some()).collect();
    assert_eq!(is_cached.iter().filter(|is_cached| **is_cached).count(), 64);
    assert!(!is_cached[0] && is_cached[69]);
}

#[test]
fn an_invalid_export_is_rejected() {
    let catalog = single_template(&[("text.txt", "now")]);
    for invalid_files in ["", "{}", r#"{"name":"t","files":{}}"#, r#"{"name":"t","files":{"meta.toml":"x"}}"#] {
        let exported = TemplateSnapshot { files: invalid_files.to_owned(), attachments: Vec::new() };
        assert!(catalog.import(&exported).is_err(), "{invalid_files}");
    }
}
