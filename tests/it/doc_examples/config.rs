//! Loads every TOML example as configuration. Most examples are fragments, so the test adds the providers, transports
//! and secret files that they refer to.

use std::fs;
use std::path::Path;

use belfry::config::{Config, ConfigProblem, ConfigSources, DEFAULTS};
use belfry_templates::TemplateMeta;
use toml::{Table, Value};

use super::markdown::{ROOT, blocks, read_page};

const DEFAULT_PROVIDER: &str = "kind = 'smtp'\nurl = 'smtp://mail.example.com:587'\nfrom = 'no-reply@example.com'";
const DEFAULT_TRANSPORTS: &str = "main.url = 'redis://127.0.0.1:6379'";

fn doc_pages() -> Vec<String> {
    let file_names = fs::read_dir(Path::new(ROOT).join("docs")).unwrap().map(|entry| entry.unwrap().file_name());
    let pages = file_names.map(|name| format!("docs/{}", name.to_string_lossy())).filter(|page| page.ends_with(".md"));
    pages.chain(["README.md".to_owned()]).collect()
}

/// Returns the providers that the example configures or refers to.
fn provider_names(example: &Table) -> Vec<String> {
    let get_table = |name: &str| example.get(name).and_then(Value::as_table);
    let channels = get_table("channels").into_iter().flat_map(Table::values);
    let routes = channels
        .flat_map(|channel| channel.get("routes").and_then(Value::as_array).into_iter().flatten().chain([channel]));
    let routed_providers = routes.filter_map(|route| route.get("providers")?.as_array()).flatten();
    let reconcile_logs = get_table("reconcile").and_then(|reconcile| reconcile.get("logs")?.as_table());
    let names_from_keys = [get_table("providers"), reconcile_logs].into_iter().flatten().flat_map(Table::keys).cloned();
    names_from_keys.chain(routed_providers.filter_map(Value::as_str).map(str::to_owned)).collect()
}

/// Fills in each provider that has no `kind`, using its first definition on the page or else a default SMTP relay.
/// First definitions are recorded in `defined_providers`.
fn complete_providers(example: &mut Table, defined_providers: &mut Table) {
    for name in provider_names(example) {
        let providers = example.entry("providers").or_insert(Value::Table(Table::new())).as_table_mut().unwrap();
        let provider = providers.entry(&name).or_insert(Value::Table(Table::new())).as_table_mut().unwrap();
        if provider.contains_key("kind") {
            defined_providers.entry(name).or_insert(Value::Table(provider.clone()));
            continue;
        }
        let definition = defined_providers.get(&name).and_then(Value::as_table).cloned();
        for (key, value) in definition.unwrap_or_else(|| DEFAULT_PROVIDER.parse().unwrap()) {
            provider.entry(key).or_insert(value);
        }
    }
}

/// Points every `*_file` key at `secret_path`.
fn replace_secret_files(table: &mut Table, secret_path: &Path) {
    for (key, value) in table.iter_mut() {
        match value {
            Value::Table(nested_table) => replace_secret_files(nested_table, secret_path),
            Value::String(path) if key.ends_with("_file") => *path = secret_path.display().to_string(),
            _ => {}
        }
    }
}

/// Whether the problem is caused by the test setup rather than the example: the placeholder secret is not a valid
/// certificate or key, or the build lacks a feature.
fn is_caused_by_test_setup(problem: &ConfigProblem) -> bool {
    let name = problem.key.rsplit('.').next().unwrap_or_default();
    let is_known_file_key = name.ends_with("_file") && DEFAULTS.contains(&format!(" {name} = "));
    is_known_file_key || (problem.key == "oidc" && !cfg!(feature = "oidc"))
}

/// Returns the problems of one example. `defined_providers` holds the providers that its page has defined so far.
fn validate_example(text: &str, defined_providers: &mut Table) -> Vec<String> {
    let mut example: Table = match text.parse() {
        Ok(example) => example,
        Err(error) => return vec![format!("{error}")],
    };
    if example.contains_key("description") {
        let problems = TemplateMeta::parse("example", text).err().unwrap_or_default();
        return problems.iter().map(ToString::to_string).collect();
    }
    complete_providers(&mut example, defined_providers);
    if example.get("archive").is_some_and(|archive| archive.get("transport").is_some()) {
        example.entry("transports").or_insert(Value::Table(DEFAULT_TRANSPORTS.parse().unwrap()));
    }
    let dir = tempfile::tempdir().unwrap();
    let (secret_path, config_path) = (dir.path().join("secret"), dir.path().join("belfry.toml"));
    replace_secret_files(&mut example, &secret_path);
    fs::write(&secret_path, "0123456789abcdef0123456789abcdef\n").unwrap();
    fs::write(&config_path, example.to_string()).unwrap();
    let load_result = Config::load(&ConfigSources { file: Some(config_path), ..ConfigSources::default() });
    let problems = load_result.err().map(|errors| errors.problems).unwrap_or_default();
    problems.iter().filter(|problem| !is_caused_by_test_setup(problem)).map(ToString::to_string).collect()
}

#[test]
fn every_toml_example_is_valid() {
    let (mut checked_count, mut failures) = (0, Vec::new());
    for page in doc_pages() {
        let mut defined_providers = Table::new();
        let examples = blocks(&page, &read_page(&page));
        for example in examples.iter().filter(|block| block.language == "toml" && !block.is_skipped()) {
            let example_problems = validate_example(&example.text, &mut defined_providers);
            failures.extend(example_problems.iter().map(|problem| format!("{}: {problem}", example.location)));
            checked_count += 1;
        }
    }
    assert!(checked_count > 20 && failures.is_empty(), "{checked_count} examples:\n{}", failures.join("\n"));
}

#[test]
fn an_invalid_config_fragment_is_rejected() {
    for text in [
        "[providers.main.dkim]\ndomian = 'example.com'",
        "[providers.main]\npasword_file = '/run/secrets/smtp'",
        "[caps.hourly]\nlimit = 'five'",
        "description = 'A template'\nchannels = ['pigeon']\nlocale = 'en'",
        "[http",
    ] {
        assert!(!validate_example(text, &mut Table::new()).is_empty(), "{text}");
    }
}
