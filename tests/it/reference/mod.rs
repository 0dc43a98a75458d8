//! Generates `docs/configuration-reference.md` from the embedded defaults, and checks that it covers every key that the
//! configuration types load.

use std::fmt::Write;

use belfry::config::reference::{self, ConfigKey, Section};
use belfry::config::{Config, ConfigSources, DEFAULTS};
use belfry_test_support::golden;
use toml::Value;

const PAGE_HEADER: &str = "# Configuration reference

<!-- Generated from config/default.toml: INSTA_UPDATE=always cargo test --test it reference:: -->

This page lists every configuration key with its default. [Configuration](configuration.md) explains how to set keys in
a file or through environment variables, and how they are validated.

- A value marked *e.g.* is commented out in `config/default.toml`. It is an example, except that most numbers and
  durations of a provider are the defaults that apply once you define that provider.
- You choose the names of providers and similar entries, such as `main` in `providers.main`.
- A key without a description is explained in the previous row or above its table. The keys of all classes are explained
  under `[classes.code]`.
- Durations are written as `\"500ms\"`, `\"30s\"`, `\"5m\"`, `\"72h\"`, `\"15d\"` or `\"1h30m\"`.
";

fn type_name(value: &Value) -> &'static str {
    let has_duration_unit =
        |text: &str| text.starts_with(|c: char| c.is_ascii_digit()) && text.ends_with(['s', 'm', 'h', 'd']);
    match value {
        Value::String(text)
            if has_duration_unit(text) && text.chars().all(|c| c.is_ascii_digit() || "smhd".contains(c)) =>
        {
            "duration"
        }
        Value::String(_) | Value::Datetime(_) => "text",
        Value::Integer(_) | Value::Float(_) => "number",
        Value::Boolean(_) => "boolean",
        Value::Array(_) => "list",
        Value::Table(_) => "table",
    }
}

/// Escapes Markdown outside backticks, because comments in the defaults file are plain text.
fn escape_markdown(text: &str) -> String {
    let escape = |part: &str| part.replace('<', "&lt;").replace('*', "\\*").replace('[', "\\[").replace("__", "\\_\\_");
    let parts =
        text.split('`').enumerate().map(|(index, part)| if index % 2 == 0 { escape(part) } else { part.to_owned() });
    parts.collect::<Vec<_>>().join("`")
}

/// Whether the lines are aligned in columns, in which case their line breaks are preserved.
fn is_preformatted(lines: &[String]) -> bool {
    lines.iter().any(|line| line.contains("  "))
}

fn render_row(key: &ConfigKey) -> String {
    let description: Vec<String> = key.description.iter().map(|line| escape_markdown(line.trim())).collect();
    let description = description.join(if is_preformatted(&key.description) { "<br>" } else { " " });
    let value = format!("{}`{}`", if key.is_active { "" } else { "e.g. " }, key.raw_value);
    let cells = [format!("`{}`", key.name), type_name(&key.value).to_owned(), value, description];
    format!("| {} |\n", cells.map(|cell| cell.replace('|', "\\|")).join(" | "))
}

fn render_page(sections: &[Section]) -> String {
    let mut page = PAGE_HEADER.to_owned();
    for section in sections {
        write!(page, "\n## `[{}]`\n", section.name).unwrap();
        for lines in &section.description {
            if is_preformatted(lines) {
                write!(page, "\n```text\n{}\n```\n", lines.join("\n")).unwrap();
            } else {
                write!(page, "\n{}\n", escape_markdown(&lines.join("\n"))).unwrap();
            }
        }
        if !section.keys.is_empty() {
            page.push_str("\n| Key | Type | Default | Meaning |\n|---|---|---|---|\n");
            page.extend(section.keys.iter().map(render_row));
        }
    }
    page
}

#[test]
fn the_reference_page_matches_the_defaults() {
    // Read from disk, so that a test binary built before the file changed can still regenerate the page.
    let defaults = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/config/default.toml")).unwrap();
    let page = render_page(&reference::parse(&defaults));
    golden::assert_file("docs/configuration-reference.md", &page);
}

#[test]
fn the_reference_lists_every_key_that_has_a_default() {
    let sections = reference::parse(DEFAULTS);
    let qualified_names =
        |section: &Section| section.keys.iter().map(|key| format!("{}.{}", section.name, key.name)).collect::<Vec<_>>();
    let documented_keys: Vec<String> = sections.iter().flat_map(qualified_names).collect();
    let settings = Config::load(&ConfigSources::default()).unwrap().effective_settings();
    let is_documented =
        |key: &str| documented_keys.iter().any(|name| key == name || key.starts_with(&format!("{name}.")));
    let undocumented_keys: Vec<&str> =
        settings.iter().map(|setting| setting.key.as_str()).filter(|key| !is_documented(key)).collect();
    assert!(
        settings.len() > 100 && undocumented_keys.is_empty(),
        "config/default.toml does not list {undocumented_keys:?}"
    );
}

#[test]
fn comments_attach_to_the_following_key_or_section() {
    let text = "# Head.\n\n# Of a.\n[a]\n# Of *x*.\nx = \"1s\"\n# # Or | y.\n# y = [1]\n\n# Of b.\n#\n# More.\n# [b.c]\n# z = true\n";
    let table_header = "\n| Key | Type | Default | Meaning |\n|---|---|---|---|\n";
    let section_a_rows = "| `x` | duration | `\"1s\"` | Of \\*x\\*. |\n| `y` | list | e.g. `[1]` | Or \\| y. |\n";
    let section_b_rows = "| `z` | boolean | e.g. `true` |  |\n";
    let expected = format!(
        "{PAGE_HEADER}\n## `[a]`\n\nOf a.\n{table_header}{section_a_rows}\n## `[b.c]`\n\nOf b.\n\nMore.\n{table_header}{section_b_rows}"
    );
    assert_eq!(render_page(&reference::parse(text)), expected);
}
