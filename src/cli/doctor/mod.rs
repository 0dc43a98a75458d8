//! The `doctor` command: runs every check that is possible from this machine and suggests a fix for each finding.

use std::sync::Arc;

use belfry_admin::key_expiry::KeyExpiries;
use belfry_cli::exit::Exit;
use belfry_cli::terminal::{Colour, Format, OutputStyle, format_wrapping_table, print, print_json};
use belfry_core::system::SystemClock;
use belfry_domain::ChannelKind;
use belfry_templates::TemplateCatalog;
use belfry_templates::lint::lint;
use serde_json::json;

use super::ServerContext;
use crate::app::Stores;
use crate::app::probe::{self, OpenStoreError, open_store};
use crate::config::{Config, StoreKind};

mod encryption;
mod history;
pub mod host;
pub mod memory;
mod network;
pub mod record_load;
mod server;
mod settings;
mod slack;
mod sources;
#[cfg(feature = "oidc")]
mod sso;
mod store;
mod workflows;

const RESTORE_HOLD_MESSAGE: &str = "deliveries that were due before the store was restored are on hold until they are released or cancelled: see \
     `belfry restored`";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckVerdict {
    Good,
    /// Informational; no action needed.
    Note,
    /// Needs attention; causes exit code 3.
    Finding,
}

impl CheckVerdict {
    const fn name(self) -> &'static str {
        match self {
            Self::Good => "ok",
            Self::Note => "note",
            Self::Finding => "finding",
        }
    }
}

pub struct CheckResult {
    name: String,
    pub verdict: CheckVerdict,
    pub message: String,
}

impl CheckResult {
    fn new(name: impl Into<String>, verdict: CheckVerdict, message: impl Into<String>) -> Self {
        Self { name: name.into(), verdict, message: message.into() }
    }

    fn from_result(name: impl Into<String>, result: Result<String, String>) -> Self {
        match result {
            Ok(message) => Self::new(name, CheckVerdict::Good, message),
            Err(message) => Self::new(name, CheckVerdict::Finding, message),
        }
    }
}

pub(super) async fn run(context: &ServerContext) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let open_result = open_store(&config).await;
    let settings::CheckedSettings { mut config, warnings, checks: stored_checks } =
        settings::add_stored(config, &open_result).await;
    let mut checks = vec![check_configuration(context, &config)];
    checks.extend(check_environment(&config));
    checks.extend(warnings.iter().map(|warning| {
        let verdict = if warning.is_serious { CheckVerdict::Finding } else { CheckVerdict::Note };
        CheckResult::new(&warning.key, verdict, format!("{} {}", warning.key, warning.message))
    }));
    if config.store_decides_record_location() {
        config.history.records = open_result.as_ref().ok().is_none_or(|stores| stores.postgres_records.is_some());
    }
    let history_check = history::check_database(&config, &open_result).await;
    let encryption_check = encryption::check_keys(&config, &open_result).await;
    let workflows_check = workflows::check_stored(&config, &open_result).await;
    let keys_check = check_key_expiries(&config, &open_result).await;
    // The store's lock shows whether a server is using the store. A response at the listen address does not, because it
    // may come from a server on another store.
    match open_result {
        open_result if config.store.kind == StoreKind::Redis => {
            checks.push(server::check_redis_node(&config).await);
            checks.extend(server::check_pauses(&config).await);
            store::check_store(&config, open_result, &mut checks).await;
        }
        Err(OpenStoreError::InUse) => {
            checks.push(server::check_server_locking_store(&config).await);
            checks.extend(server::check_pauses(&config).await);
            let message = format!("{} is locked by the running server, as expected", sqlite_path(&config));
            checks.push(CheckResult::new("store", CheckVerdict::Good, message));
            let markers = belfry_store_sqlite::read_markers(&config.store.sqlite.path);
            checks.extend(markers.as_ref().and_then(store::older_format_note));
        }
        open_result => {
            checks.push(server::check_listen_address_without_server(&config).await);
            store::check_store(&config, open_result, &mut checks).await;
        }
    }
    checks.extend(store::check_sqlite_file(&config));
    checks.extend(history_check);
    checks.extend(encryption_check);
    checks.extend(keys_check);
    checks.push(host::check_folder(&config));
    checks.push(host::check_disk(&config));
    let clock_step = server::problem(&config, "clock").await;
    checks
        .push(clock_step.map_or_else(host::check_clock, |text| CheckResult::new("clock", CheckVerdict::Finding, text)));
    checks.push(check_sandbox(&config).await);
    checks.extend(network::check(&config).await);
    check_providers(&config, stored_checks, &mut checks).await;
    sources::check_sqs_sources(&config, &mut checks).await;
    checks.push(check_templates(&config));
    checks.extend(workflows_check);
    checks.extend(workflows::check_folder(&config));
    checks.extend(slack::check_connections(&config).await);
    #[cfg(feature = "oidc")]
    checks.extend(sso::check_discovery(&config).await);
    print_checks(&context.output, &checks)?;
    let has_findings = checks.iter().any(|check| check.verdict == CheckVerdict::Finding);
    Ok(if has_findings { Exit::Findings } else { Exit::Ok })
}

fn check_environment(config: &Config) -> Option<CheckResult> {
    let variables = &config.unknown_env_vars;
    let message = format!("ignored: {}; use BELFRY__SECTION__KEY to override a key", variables.join(", "));
    (!variables.is_empty()).then(|| CheckResult::new("environment", CheckVerdict::Note, message))
}

async fn check_key_expiries(config: &Config, store: &Result<Stores, OpenStoreError>) -> Option<CheckResult> {
    let warning = match store {
        Ok(stores) => KeyExpiries::new(stores.api_keys.clone(), Arc::new(SystemClock)).warning().await,
        Err(OpenStoreError::InUse) => server::problem(config, "api_keys").await,
        Err(_) => None,
    };
    Some(CheckResult::new("api keys", CheckVerdict::Finding, warning?))
}

async fn check_sandbox(config: &Config) -> CheckResult {
    let result = belfry_sandbox::check(&crate::app::sandbox::settings(config, None)).await;
    let result = result.map_err(|error| format!("stored templates, workflows and workbooks {error}"));
    CheckResult::from_result("sandbox", result.map(|()| "a child process starts with its limits".to_owned()))
}

fn sqlite_path(config: &Config) -> std::path::Display<'_> {
    config.store.sqlite.path.display()
}

fn print_checks(output: &OutputStyle, checks: &[CheckResult]) -> anyhow::Result<()> {
    if output.format == Format::Json {
        let check_json = |check: &CheckResult| json!({ "check": check.name, "verdict": check.verdict.name(), "what": check.message });
        print_json(&json!({ "checks": checks.iter().map(check_json).collect::<Vec<_>>() }))?;
        return Ok(());
    }
    let format_verdict = |check: &CheckResult| {
        let colour = match check.verdict {
            CheckVerdict::Good => Colour::Green,
            CheckVerdict::Note => Colour::Faint,
            CheckVerdict::Finding => Colour::Red,
        };
        output.paint(colour, check.verdict.name())
    };
    let rows: Vec<Vec<String>> =
        checks.iter().map(|check| vec![format_verdict(check), check.name.clone(), check.message.clone()]).collect();
    // Wrap instead of truncating, so that the advice for a finding is never cut off.
    print(&format_wrapping_table(output, &["VERDICT", "CHECK", "DETAILS"], &rows))?;
    Ok(())
}

fn check_configuration(context: &ServerContext, config: &Config) -> CheckResult {
    let source = context.sources.file.as_ref().map_or_else(
        || "the embedded defaults".to_owned(),
        |path| format!("{} merged over the embedded defaults", path.display()),
    );
    CheckResult::new(
        "configuration",
        CheckVerdict::Good,
        format!("{} keys from {source}", config.effective_settings().len()),
    )
}

async fn check_providers(config: &Config, stored_checks: Vec<CheckResult>, checks: &mut Vec<CheckResult>) {
    let has_stored_provider = stored_checks.iter().any(|check| check.name.starts_with("provider"));
    if config.providers.is_empty() && !has_stored_provider {
        let message = "none configured, so no message reaches anybody";
        checks.push(CheckResult::new("providers", CheckVerdict::Note, message));
    } else if config.channels.keys().eq([&ChannelKind::Inbox]) && !has_stored_provider {
        let message = "only the inbox has one, so no other message reaches anybody";
        checks.push(CheckResult::new("providers", CheckVerdict::Note, message));
    }
    for (name, provider) in config.providers.iter().filter(|(name, _)| !config.stored.held.providers.contains(*name)) {
        checks.push(CheckResult::from_result(format!("provider {name}"), probe::check_provider(provider).await));
    }
    checks.extend(stored_checks);
}

fn check_templates(config: &Config) -> CheckResult {
    let path = &config.templates.path;
    if TemplateCatalog::is_missing_default_dir(path) {
        let message = format!("{} does not exist: the built-in templates are used", path.display());
        return CheckResult::new("templates", CheckVerdict::Note, message);
    }
    let findings = lint(path, &config.class_pages());
    if belfry_cli::templates::has_warnings_or_errors(&findings) {
        let finding_count = findings.len();
        let noun = if finding_count == 1 { "finding" } else { "findings" };
        let message = format!("{finding_count} {noun} in {}; see `belfry templates lint`", path.display());
        return CheckResult::new("templates", CheckVerdict::Finding, message);
    }
    CheckResult::new(
        "templates",
        CheckVerdict::Good,
        format!(
            "the templates in {} compile, and their wording stays correct if a message arrives twice",
            path.display()
        ),
    )
}
