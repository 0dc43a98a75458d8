//! The preview shows every channel, writes every part to a file, and shows failures instead of hiding them.

use std::fs;

use belfry_templates::TemplateCatalog;
use belfry_templates::diff::diff;
use belfry_templates::preview::{PreviewError, PreviewOptions, preview};

use crate::{META, template_dir};

fn options_with_locale(locale: &str) -> PreviewOptions {
    PreviewOptions { locale: Some(locale.to_owned()), ..PreviewOptions::default() }
}

#[test]
fn a_preview_shows_and_writes_every_part() {
    let catalog = TemplateCatalog::built_in().unwrap();
    let output_dir = tempfile::tempdir().unwrap();
    let dir = output_dir.path().join("made/here");
    let result = preview(&catalog, "order_shipped", &options_with_locale("de-AT"), Some(&dir)).unwrap();
    assert!(result.problems.is_empty());
    for part in [
        "order_shipped, de, version tpl_",
        "== Email\n\nSubject: Bestellung 42 ist unterwegs\n",
        "Guten Tag Jörg Müller,",
        "HTML: ",
        "== SMS, ",
        "== Push, ",
        "== Chat",
        "== Inbox",
    ] {
        assert!(result.terminal_output.contains(part), "{part}: {}", result.terminal_output);
    }
    let mut file_names: Vec<String> =
        fs::read_dir(&dir).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    file_names.sort();
    assert_eq!(file_names, ["html.html", "push.json", "sms.txt", "subject.txt", "text.txt"]);
    assert_eq!(result.files.len(), 5);
    assert_eq!(fs::read_to_string(dir.join("subject.txt")).unwrap(), "Bestellung 42 ist unterwegs\n");
    assert!(fs::read_to_string(dir.join("html.html")).unwrap().contains("<html lang=\"de\""));
}

#[test]
fn render_failures_are_shown() {
    let dir = template_dir(&[
        ("t/meta.toml", META),
        ("t/subject.txt", "x"),
        ("t/text.txt", "{{ gone }}"),
        ("t/sms.txt", "fine"),
        ("t/sample.json", "{}"),
        ("u/meta.toml", META),
    ]);
    let catalog = TemplateCatalog::load(dir.path()).unwrap();
    let result = preview(&catalog, "t", &PreviewOptions::default(), None).unwrap();
    assert!(
        result.terminal_output.contains("== email: FAILED\n\nt/text.txt:1: `gone` is not in the data\n"),
        "{}",
        result.terminal_output
    );
    assert!(result.terminal_output.contains("fine") && result.files.is_empty());
    assert_eq!(result.problems.len(), 4, "email, chat, push, inbox");
    assert!(
        matches!(preview(&catalog, "v", &PreviewOptions::default(), None), Err(PreviewError::UnknownTemplate(name)) if name == "v")
    );
    assert!(matches!(preview(&catalog, "u", &PreviewOptions::default(), None), Err(PreviewError::NoSample)));
    let file = dir.path().join("t/sms.txt");
    assert!(matches!(
        preview(&catalog, "t", &PreviewOptions::default(), Some(&file)),
        Err(PreviewError::WriteFailed { .. })
    ));
}

#[test]
fn only_stale_preview_files_are_removed() {
    let dir = template_dir(&[
        ("t/meta.toml", "description = \"d\"\nchannels = [\"email\"]\nlocale = \"en\"\n"),
        ("t/subject.txt", "News"),
        ("t/text.txt", "News"),
        ("t/html.html", "<p>News</p>"),
        ("t/de/text.txt", "Neues"),
        ("t/sample.json", "{}"),
    ]);
    let catalog = TemplateCatalog::load(dir.path()).unwrap();
    let output_dir = tempfile::tempdir().unwrap();
    fs::write(output_dir.path().join("notes.txt"), "mine").unwrap();
    let file_names = || {
        let mut file_names: Vec<String> = fs::read_dir(output_dir.path())
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        file_names.sort();
        file_names
    };
    preview(&catalog, "t", &PreviewOptions::default(), Some(output_dir.path())).unwrap();
    assert_eq!(file_names(), ["html.html", "notes.txt", "subject.txt", "text.txt"]);
    // The German email has no HTML.
    let result = preview(&catalog, "t", &options_with_locale("de"), Some(output_dir.path())).unwrap();
    assert_eq!(
        (file_names(), result.files.len()),
        (vec!["notes.txt".into(), "subject.txt".into(), "text.txt".into()], 2)
    );
    assert_eq!(fs::read_to_string(output_dir.path().join("text.txt")).unwrap(), "Neues\n");
}

#[test]
fn a_preview_accepts_a_time_zone_and_custom_data() {
    let dir = template_dir(&[
        ("t/meta.toml", "description = \"d\"\nchannels = [\"sms\"]\nlocale = \"en\"\n"),
        ("t/sms.txt", "{{ name }} at {{ at|time('short') }}"),
        ("t/sample.json", "{\"name\": \"Ada\", \"at\": \"2026-12-01T14:05:00Z\"}"),
        ("u/meta.toml", META),
        ("u/sms.txt", "{{ name }}"),
    ]);
    let catalog = TemplateCatalog::load(dir.path()).unwrap();
    let berlin_options = PreviewOptions { time_zone: Some("Europe/Berlin".to_owned()), ..PreviewOptions::default() };
    let custom_json = |json: &str| Some(crate::raw_json(json));
    let custom_data_options =
        PreviewOptions { data: custom_json(r#"{"name": "Bo", "at": "2026-07-01"}"#), ..berlin_options.clone() };
    let preview_output =
        |name: &str, options: &PreviewOptions| preview(&catalog, name, options, None).unwrap().terminal_output;
    assert!(preview_output("t", &PreviewOptions::default()).contains("\nAda at 2:05 PM UTC\n"));
    assert!(
        preview_output("t", &berlin_options).contains("\nAda at 3:05 PM\n"),
        "{}",
        preview_output("t", &berlin_options)
    );
    assert!(
        preview_output("t", &custom_data_options).contains("a date without a time of day"),
        "{}",
        preview_output("t", &custom_data_options)
    );
    // Custom data can be used when the template has no sample.
    assert!(preview_output("u", &custom_data_options).contains("\nBo\n"));
    for (options, expected) in [
        (options_with_locale("xx-bad!"), "the locale must be a language tag such as en or pt-BR"),
        (options_with_locale("german"), "the locale must be a language tag such as en or pt-BR"),
        (
            PreviewOptions { time_zone: Some("Mars".into()), ..PreviewOptions::default() },
            "the time zone must be an IANA time zone",
        ),
        (PreviewOptions { data: custom_json("[1]"), ..PreviewOptions::default() }, "the data must be a JSON object"),
    ] {
        let error = preview(&catalog, "t", &options, None).unwrap_err().to_string();
        assert!(error.starts_with(expected), "{error}");
        assert_eq!(diff(&catalog, &catalog, None, &options).unwrap_err().to_string(), error);
    }
    // A locale without any files falls back to the template's default locale.
    assert!(preview_output("t", &options_with_locale("xx")).starts_with("t, en, version"));
    let changes = diff(&catalog, &catalog, Some("t"), &berlin_options).unwrap();
    assert!(changes.list.is_empty() && !changes.truncated);
}
