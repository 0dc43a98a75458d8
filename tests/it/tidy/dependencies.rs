//! Which crate may depend on which, checked against the `Cargo.toml` files. Crate names omit the `belfry-` prefix.
//! Dev-dependencies are not restricted.

use toml::{Table, Value};

use super::source::SourceFile;
use super::{Finding, Rule};

/// Each product crate and the workspace crates that it may depend on.
const PRODUCT_CRATES: &[(&str, &[&str])] = &[
    ("client", &[]),
    ("domain", &[]),
    ("core", &["domain"]),
    ("aws", &["core", "domain"]),
    ("brokers", &["aws", "core", "domain", "provider-kit"]),
    ("engine", &["core", "domain"]),
    ("history", &["core", "domain"]),
    ("inbox", &["core", "domain"]),
    ("provider-kit", &["core", "domain", "inbox"]),
    ("sandbox", &["core", "domain"]),
    ("store-postgres", &["core", "domain"]),
    ("store-redis", &["core", "domain"]),
    ("store-sqlite", &["core", "domain"]),
    ("tables", &["core", "domain"]),
    ("telemetry", &["core", "domain"]),
    ("templates", &["core", "domain", "sandbox"]),
    ("admin", &["core", "domain", "templates"]),
    ("accept", &["core", "directory", "domain", "request", "sandbox", "templates"]),
    ("directory", &["core", "domain", "request", "templates"]),
    ("imports", &["core", "domain", "request", "sandbox", "tables"]),
    ("request", &["core", "domain", "templates"]),
    ("service", &["accept", "core", "directory", "domain", "inbox", "request", "sandbox", "tables", "templates"]),
    ("email", &["aws", "core", "domain", "provider-kit"]),
    ("providers", &["core", "domain", "inbox", "provider-kit"]),
    ("maintenance", &["core", "domain", "request", "service"]),
    ("workflows", &["accept", "core", "directory", "domain", "request", "sandbox", "service", "templates"]),
    ("promotions", &["core", "directory", "domain", "request", "templates", "workflows"]),
    (
        "api",
        &[
            "accept",
            "admin",
            "core",
            "directory",
            "domain",
            "inbox",
            "promotions",
            "request",
            "service",
            "tables",
            "templates",
            "workflows",
        ],
    ),
    (
        "dashboard",
        &[
            "accept",
            "admin",
            "api",
            "core",
            "directory",
            "domain",
            "imports",
            "maintenance",
            "request",
            "service",
            "tables",
            "templates",
        ],
    ),
    (
        "cli",
        &[
            "api",
            "client",
            "core",
            "directory",
            "domain",
            "imports",
            "promotions",
            "request",
            "tables",
            "templates",
            "workflows",
        ],
    ),
    ("drill", &["accept", "core", "domain", "engine", "request", "service"]),
    (
        "belfry",
        &[
            "accept",
            "admin",
            "api",
            "brokers",
            "cli",
            "client",
            "core",
            "dashboard",
            "domain",
            "drill",
            "email",
            "engine",
            "history",
            "imports",
            "inbox",
            "maintenance",
            "provider-kit",
            "providers",
            "request",
            "sandbox",
            "service",
            "store-postgres",
            "store-redis",
            "store-sqlite",
            "telemetry",
            "templates",
            "workflows",
        ],
    ),
];

/// Each test-only crate and the workspace crates that it may depend on. They may use any library, and no product crate
/// may depend on them.
const TEST_CRATES: &[(&str, &[&str])] = &[
    ("benches", &[]),
    ("test-support", &["brokers", "core", "domain"]),
    ("store-contract", &["core", "domain", "history", "store-redis", "store-sqlite", "test-support"]),
];

/// Libraries that only the listed product crates may use, so that each can be replaced in one place.
const CONFINED_LIBRARIES: &[(&str, &[&str])] = &[
    ("anyhow", &["belfry", "cli"]),
    ("async-imap", &["email"]),
    ("async-nats", &["brokers"]),
    ("aws-config", &["aws"]),
    ("aws-sigv4", &["aws"]),
    ("axum", &["api", "dashboard"]),
    ("calamine", &["tables"]),
    ("clap", &["belfry", "cli"]),
    ("csv-core", &["tables"]),
    ("figment", &["belfry"]),
    ("lapin", &["brokers"]),
    ("lettre", &["email"]),
    ("minijinja", &["api", "templates"]),
    ("opentelemetry", &["telemetry"]),
    ("opentelemetry-otlp", &["telemetry"]),
    ("opentelemetry_sdk", &["telemetry"]),
    ("prometheus-client", &["telemetry"]),
    ("rdkafka", &["belfry", "brokers"]),
    ("rusqlite", &["store-sqlite"]),
    ("sd-notify", &["belfry"]),
    ("smtp-proto", &["api"]),
    ("tokio-postgres", &["brokers", "store-postgres"]),
    ("tracing-subscriber", &["telemetry"]),
];

/// Finds the dependencies in a manifest that the tables do not allow.
pub(super) fn find_disallowed_dependencies(file: &SourceFile) -> Vec<Finding> {
    let manifest: Table = file.text.parse().unwrap();
    let crate_name = short_name(manifest["package"]["name"].as_str().unwrap());
    let finding = |detail: String| Finding::new(Rule::Dependency, file, 1, detail);
    let test_crate_allowlist = lookup(TEST_CRATES, crate_name);
    let Some(allowed_crates) = lookup(PRODUCT_CRATES, crate_name).or(test_crate_allowlist) else {
        return vec![finding(format!("add {crate_name} to the tables in {}", file!()))];
    };
    let is_allowed = |dependency: &str| {
        if dependency.starts_with("belfry") {
            allowed_crates.contains(&short_name(dependency))
        } else {
            test_crate_allowlist.is_some()
                || lookup(CONFINED_LIBRARIES, dependency)
                    .is_none_or(|allowed_users| allowed_users.contains(&crate_name))
        }
    };
    dependency_names(&manifest)
        .filter(|dependency| !is_allowed(dependency))
        .map(|dependency| finding(format!("{crate_name} must not depend on {dependency}")))
        .collect()
}

/// Returns the package names of the normal and build dependencies, for all targets.
fn dependency_names(manifest: &Table) -> impl Iterator<Item = &str> {
    let targets = manifest.get("target").and_then(Value::as_table).into_iter().flat_map(Table::values);
    std::iter::once(manifest)
        .chain(targets.filter_map(Value::as_table))
        .flat_map(|section| ["dependencies", "build-dependencies"].map(|kind| section.get(kind)))
        .filter_map(|table| table?.as_table())
        .flatten()
        .map(|(name, entry)| entry.get("package").and_then(Value::as_str).unwrap_or(name))
}

fn short_name(package: &str) -> &str {
    package.strip_prefix("belfry-").unwrap_or(package)
}

fn lookup(table: &[(&str, &'static [&'static str])], key: &str) -> Option<&'static [&'static str]> {
    table.iter().find(|(name, _)| *name == key).map(|(_, values)| *values)
}

#[test]
fn finds_forbidden_dependencies() {
    for (name, section, dependency, expected_count) in [
        ("admin", "dependencies", "belfry-templates", 0),
        ("admin", "dependencies", "belfry-service", 1),
        ("admin", "dependencies", "belfry-engine", 1),
        ("engine", "dependencies", "belfry-templates", 1),
        ("engine", "target.'cfg(unix)'.dependencies", "belfry-templates", 1),
        ("api", "dependencies", "belfry-test-support", 1),
        ("api", "dev-dependencies", "belfry-test-support", 0),
        ("store-sqlite", "dependencies", "rusqlite", 0),
        ("service", "dependencies", "rusqlite", 1),
        ("unlisted", "dependencies", "serde", 1),
    ] {
        let text = format!("[package]\nname = 'belfry-{name}'\n[{section}]\n{dependency}.workspace = true\n");
        assert_eq!(find_disallowed_dependencies(&SourceFile::new("Cargo.toml", &text)).len(), expected_count, "{text}");
    }
}

#[test]
fn the_table_allows_no_product_crate_to_depend_on_a_test_crate() {
    for (name, allowed_crates) in PRODUCT_CRATES {
        assert!(allowed_crates.iter().all(|dependency| lookup(PRODUCT_CRATES, dependency).is_some()), "{name}");
    }
}
