//! Dates and numbers are formatted in the locale of the template part and the time zone of the recipient.

use belfry_domain::ChannelKind;
use belfry_templates::TemplateCatalog;

use crate::{META, body_text, render, render_email, single_template, template_dir, template_inputs};

fn render_sms(catalog: &TemplateCatalog, locale: Option<&str>, zone: Option<&str>, json: &str) -> String {
    let mut inputs = template_inputs(catalog, "t", locale, json);
    inputs.time_zone = zone.map(str::to_owned);
    body_text(&render(catalog, &inputs, ChannelKind::Sms).unwrap_or_else(|error| panic!("{error}"))).to_owned()
}

#[test]
fn formatting_uses_the_parts_locale_and_the_recipients_time_zone() {
    let catalog = single_template(&[
        ("subject.txt", "{{ at|date('long') }}"),
        ("text.txt", "x"),
        ("sms.txt", "{{ at|datetime('long') }}, {{ at|time('short', zone='Asia/Tokyo') }}, {{ sum|decimal(2) }}"),
        ("de/sms.txt", "{{ at|datetime('long') }}, {{ sum|decimal(2) }}, {{ part|percent }}"),
    ]);
    let json = r#"{"at": "2026-07-01T21:30:00Z", "sum": 1234.5, "part": 0.125}"#;
    assert_eq!(
        render_sms(&catalog, Some("fr"), Some("America/New_York"), json),
        "July 1, 2026 at 5:30 PM UTC-4, 6:30 AM, 1,234.50"
    );
    // SMS output avoids the narrow no-break space: a single one would turn one segment into three.
    assert_eq!(
        render_sms(&catalog, Some("de-AT"), Some("Europe/Vienna"), json),
        "1. Juli 2026 um 23:30 UTC+2, 1 234,50, 12,5 %"
    );
    assert!(render_sms(&catalog, Some("de"), None, json).starts_with("1. Juli 2026 um 21:30 UTC, "));
    // The German locale has no subject of its own, so the date in the subject is in English too.
    let mut inputs = template_inputs(&catalog, "t", Some("de"), json);
    inputs.time_zone = Some("Europe/Berlin".to_owned());
    assert_eq!(render_email(&catalog, &inputs).subject, "July 1, 2026");
}

#[test]
fn macros_and_shared_files_use_the_locale_of_the_part() {
    let dir = template_dir(&[
        ("t/meta.toml", META),
        ("t/subject.txt", "s"),
        ("t/text.txt", "x"),
        ("t/sms.txt", "{% import '_shared/kit.txt' as kit %}{{ kit.day(at) }}"),
        ("t/sv/sms.txt", "{% import '_shared/kit.txt' as kit %}{{ kit.day(at) }} {% include '_shared/foot.txt' %}"),
        ("_shared/kit.txt", "{% macro day(at) %}{{ at|date('full') }}{% endmacro %}"),
        ("_shared/foot.txt", "{{ at|date('short') }}"),
    ]);
    let catalog = TemplateCatalog::load(dir.path()).unwrap();
    let json = r#"{"at": "2026-12-01"}"#;
    assert_eq!(render_sms(&catalog, None, None, json), "Tuesday, December 1, 2026");
    assert_eq!(render_sms(&catalog, Some("sv-SE"), None, json), "tisdag 1 december 2026 2026-12-01");
}

#[test]
fn an_invalid_time_or_number_is_an_error_with_a_json_pointer() {
    for (template, json, expected) in [
        ("{{ a.at|date }}", r#"{"a": {"at": "01.12.2026"}}"#, "invalid time"),
        ("{{ a.at|date }}", r#"{"a": {"at": 20261201}}"#, "invalid time"),
        ("{{ a.at|time }}", r#"{"a": {"at": "2026-12-01"}}"#, "a date without a time of day"),
        ("{{ a.at|date(a.how) }}", r#"{"a": {"at": "2026-12-01", "how": "huge"}}"#, "the style must be short"),
        (
            "{{ a.at|datetime(zone=a.zone) }}",
            r#"{"a": {"at": "2026-12-01T00:00:00Z", "zone": "Mars/North"}}"#,
            "unknown time zone",
        ),
        ("{{ a.at|decimal(2) }}", r#"{"a": {"at": "1,5"}}"#, "not a number"),
        ("{{ a.at|decimal(a.places) }}", r#"{"a": {"at": 1, "places": 21}}"#, "between 0 and 20"),
    ] {
        let catalog = single_template(&[("sms.txt", &format!("\n{template}"))]);
        let error = render(&catalog, &template_inputs(&catalog, "t", None, json), ChannelKind::Sms).unwrap_err();
        assert!(error.message.contains(expected), "{error}");
        assert_eq!((error.line, error.pointer.as_deref()), (2, Some("/a/at")), "{error}");
        assert!(!error.to_string().contains("01.12.2026"));
    }
}

#[test]
fn work_is_bounded_when_formatting_many_dates() {
    let catalog = single_template(&[
        ("text.txt", "{% for x in a %}{{ x|datetime('full') }}\n{% endfor %}"),
        ("subject.txt", "s"),
    ]);
    let json_with_dates = |count: usize| format!("{{\"a\": [{}]}}", vec!["\"2026-12-01T00:00:00Z\""; count].join(","));
    assert_eq!(
        render_email(&catalog, &template_inputs(&catalog, "t", None, &json_with_dates(1_000))).text.lines().count(),
        1_000
    );
    let inputs = template_inputs(&catalog, "t", None, &json_with_dates(10_000));
    let error = render(&catalog, &inputs, ChannelKind::Email).unwrap_err();
    assert!(error.message.contains("exceeds the work limit"), "{error:?}");
}

#[test]
fn locale_fallbacks_follow_the_meta_file() {
    let meta = format!("{META}fallback = {{ gsw = [\"de\"], \"pt-BR\" = [\"pt-PT\", \"de\"] }}\n");
    let dir = template_dir(&[
        ("t/meta.toml", &meta),
        ("t/subject.txt", "en"),
        ("t/text.txt", "en"),
        ("t/de/subject.txt", "de {{ '2026-12-01'|date('long') }}"),
        ("t/de/text.txt", "de"),
        ("t/pt-BR/subject.txt", "pt-BR"),
        ("t/pt-PT/text.txt", "pt-PT"),
        ("t/gsw-FR/text.txt", "gsw-FR"),
    ]);
    let catalog = TemplateCatalog::load(dir.path()).unwrap();
    for (requested, expected_locale, expected_subject, expected_text) in [
        ("gsw-CH", "de", "de 1. Dezember 2026", "de\n"),
        ("gsw-FR", "gsw-FR", "de 1. Dezember 2026", "gsw-FR\n"),
        ("pt-BR", "pt-BR", "pt-BR", "pt-PT\n"),
        ("pt", "pt-BR", "pt-BR", "pt-PT\n"),
    ] {
        let inputs = template_inputs(&catalog, "t", Some(requested), "{}");
        assert_eq!(catalog.freeze("t", Some(requested)).unwrap().locale, expected_locale, "{requested}");
        let email = render_email(&catalog, &inputs);
        assert_eq!((email.subject.as_str(), email.text.as_str()), (expected_subject, expected_text), "{requested}");
    }
    for (fallback, expected) in [
        ("{ a1 = [\"de\"] }", "t/meta.toml:4: `a1` is not a locale"),
        ("{ gsw = [\"als\"], als = [\"gsw\"] }", "t/meta.toml:4: `als` falls back to itself"),
        ("{ gsw = [\"fr\"] }", "t/meta.toml: `fallback` refers to `fr`, but the template has no files for that locale"),
        ("[\"de\"]", "t/meta.toml:4: `fallback` must be a table"),
    ] {
        let meta = format!("{META}fallback = {fallback}\n");
        let errors = TemplateCatalog::load(template_dir(&[("t/meta.toml", &meta), ("t/text.txt", "x")]).path())
            .err()
            .expect("loading should fail");
        assert!(errors.iter().any(|error| error.to_string().starts_with(expected)), "{expected}: {errors:?}");
    }
}
