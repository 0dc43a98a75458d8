//! The `settings` command: reads and changes the settings of a running installation.

mod export;
mod set;

use belfry_api::settings_host::views::{ProviderCheck, ProviderTestView, SenderCheck, SettingView, SettingsView};
use belfry_api::settings_host::{EntryKey, Section};
use clap::{Args, Subcommand};
use serde_json::{Map, Value, json};

use super::CommandContext;
use super::client::{Client, ServerArgs, path_segment};
use super::exit::{CommandError, Exit};
use super::send::generate_idempotency_key;
use super::terminal::{Format, OutputStyle, format_table, print, print_json_text};

const PATH: &str = "/v1/settings";
const ENTRY_COLUMNS: &[&str] = &["KEY", "VALUE", "SOURCE"];

#[derive(Subcommand)]
pub enum SettingsCommand {
    /// List the providers, channels, senders, environments, classes, caps and alert targets, and where each is set
    List(ServerArgs),
    /// Show one entry, without its secrets
    Show(EntryArgs),
    /// Create or change an entry on every node; safe to repeat
    Set(set::SetArgs),
    /// Delete an entry's stored keys; safe to repeat
    Delete(EntryArgs),
    /// Check a provider's connection and credentials, or a sender's DNS records; exit code 3 if that fails
    Check(CheckArgs),
    /// Send a test message through a provider
    Test(TestArgs),
    /// Print the stored settings as TOML, with a file name in place of each secret
    Export(ServerArgs),
}

#[derive(Args)]
pub struct EntryArgs {
    /// Such as providers.main, environments.staging, alerts.to.ops or http.public_url
    #[arg(value_parser = parse_entry)]
    entry: EntryKey,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct ProviderArgs {
    /// The provider's name
    provider: String,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct CheckArgs {
    /// A provider's name, or a sender such as senders.shop
    name: String,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct TestArgs {
    #[command(flatten)]
    target: ProviderArgs,
    /// A field of a notification's `to`, such as email=ada@example.com or recipient=ada
    #[arg(value_name = "FIELD=VALUE", value_parser = parse_assignment)]
    to: (String, String),
}

fn parse_entry(text: &str) -> Result<EntryKey, String> {
    let (section, name) = EntryKey::split_section(text).ok_or("must look like providers.main")?;
    EntryKey::from_path(section, name)
        .map_err(|problem| format!("the {} {}", problem.pointer.trim_start_matches("/path/"), problem.detail))
}

fn parse_assignment(text: &str) -> Result<(String, String), &'static str> {
    let (key, value) = text.split_once('=').ok_or("must look like KEY=VALUE")?;
    Ok((key.to_owned(), value.to_owned()))
}

fn entry_path(entry: &EntryKey) -> String {
    format!("{PATH}/{}/{}", entry.section.name(), path_segment(&entry.name))
}

/// # Errors
/// The server is unavailable or refuses the key.
pub async fn fetch(client: &Client) -> Result<SettingsView, CommandError> {
    client.get(PATH).await?.error_for_status()?.parse("settings")
}

/// # Errors
/// The same as [`fetch`], or there is no such provider.
pub async fn check_provider(client: &Client, name: &str) -> Result<ProviderCheck, CommandError> {
    let path = format!("{PATH}/providers/{}/check", path_segment(name));
    client.post(&path, None, "{}".into()).await?.error_for_status()?.parse("a check")
}

async fn check_sender(client: &Client, name: &str) -> Result<SenderCheck, CommandError> {
    let path = format!("{PATH}/senders/{}/check", path_segment(name));
    client.post(&path, None, "{}".into()).await?.error_for_status()?.parse("a check")
}

/// # Errors
/// The same as [`fetch`], or there is no such alert target.
pub async fn test_alert(client: &Client, name: &str) -> Result<ProviderCheck, CommandError> {
    let path = format!("{PATH}/{}/{}/test", Section::AlertTargets.name(), path_segment(name));
    client.post(&path, None, "{}".into()).await?.error_for_status()?.parse("a test")
}

pub async fn run(context: &CommandContext, command: &SettingsCommand) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let connect = |server| Client::discover(server, &config);
    let print_result = |json: Value, text: String| match context.output.format {
        Format::Json => print_json_text(&json.to_string()),
        Format::Table => print(&text),
    };
    match command {
        SettingsCommand::List(server) => {
            let response = connect(server)?.get(PATH).await?.error_for_status()?;
            response.print(context, "settings", |settings: &SettingsView| format_list(&context.output, &settings.data))
        }
        SettingsCommand::Show(EntryArgs { entry, server }) => {
            let response = connect(server)?.get(&entry_path(entry)).await?.error_for_status()?;
            response.print(context, "a setting", |entry| format_entry(&context.output, entry))
        }
        SettingsCommand::Set(args) => {
            let client = connect(&args.server)?;
            let before = fetch(&client).await?;
            let response = set::run(&client, args, &before).await?;
            print_new_warnings(&client, &before).await;
            let previous = before.find(&args.target.entry);
            response.print(context, "a setting", |entry| format_changes(&context.output, args, previous, entry))
        }
        SettingsCommand::Delete(EntryArgs { entry, server }) => {
            let client = connect(server)?;
            let before = fetch(&client).await?;
            client.delete(&entry_path(entry)).await?.error_for_status()?;
            print_new_warnings(&client, &before).await;
            print_result(json!({"deleted": entry.to_string()}), format_deletion(entry, &before))?;
            Ok(client.exit_after_removal(before.find(entry).is_some_and(|entry| entry.etag.is_some())))
        }
        SettingsCommand::Check(CheckArgs { name, server }) if let Some(sender) = name.strip_prefix("senders.") => {
            let check = check_sender(&connect(server)?, sender).await?;
            print_result(json!(check), format_sender_check(&check))?;
            Ok(if check.ok { Exit::Ok } else { Exit::Findings })
        }
        SettingsCommand::Check(CheckArgs { name, server }) => {
            let provider = name.strip_prefix("providers.").unwrap_or(name);
            let check = check_provider(&connect(server)?, provider).await?;
            print_result(json!(check), format!("{}: {}\n", if check.ok { "ok" } else { "failed" }, check.detail))?;
            Ok(if check.ok { Exit::Ok } else { Exit::Findings })
        }
        SettingsCommand::Test(TestArgs { target: ProviderArgs { provider, server }, to: (field, value) }) => {
            let path = format!("{PATH}/providers/{}/test", path_segment(provider));
            let body = json!({"to": {field: value}}).to_string();
            let response = connect(server)?.post(&path, Some(&generate_idempotency_key()), body).await?;
            response.error_for_status()?.print(context, "a test", |test: &ProviderTestView| {
                format!("Accepted. For the result, run: belfry explain {}\n", test.id)
            })
        }
        SettingsCommand::Export(server) => {
            let toml = export::to_toml(&fetch(&connect(server)?).await?.data)?;
            print_result(json!({"toml": toml}), toml.clone())?;
            Ok(Exit::Ok)
        }
    }
}

/// The change has been made, so a failure here is ignored.
async fn print_new_warnings(client: &Client, before: &SettingsView) {
    let warnings = fetch(client).await.map(|settings| settings.warnings).unwrap_or_default();
    for warning in warnings.iter().filter(|warning| !warning.latent && !before.warnings.contains(warning)) {
        eprintln!("warning: {} {}", warning.key, warning.message);
    }
}

fn consequence_of_problem(entry: &SettingView) -> &'static str {
    EntryKey::consequence_of_problem(&format!("{}.{}", entry.section, entry.name))
}

fn format_deletion(entry: &EntryKey, before: &SettingsView) -> String {
    match before.find(entry).is_some_and(|entry| entry.etag.is_some()) {
        true => format!("Deleted the stored keys of {entry}.\n"),
        false => format!("Nothing is stored for {entry}; see `belfry settings list`.\n"),
    }
}

fn format_sender_check(check: &SenderCheck) -> String {
    if check.records.is_empty() {
        return "ok: Belfry has no DNS record to check for this sender\n".to_owned();
    }
    let mut text = String::new();
    for record in &check.records {
        let status = json!(record.status);
        text += &format!("{}: {}: {}\n", status.as_str().unwrap_or_default(), record.name, record.detail);
        text.extend(record.published.iter().map(|value| format!("  published: {value}\n")));
    }
    text
}

fn format_list(style: &OutputStyle, entries: &[SettingView]) -> String {
    let to_row = |entry: &SettingView| {
        let mut sources = Vec::from_iter(entry.read_only_keys.values().map(String::as_str));
        sources.extend(entry.etag.as_ref().map(|_| "stored"));
        sources.sort_unstable();
        sources.dedup();
        let source = if sources.is_empty() { "default".to_owned() } else { sources.join(", ") };
        let summary =
            ["kind", "providers", "domain", "value", "provider"].iter().find_map(|key| entry.values.get(*key));
        let detail = match (&entry.problem, summary) {
            (Some(problem), _) => format!("{}: {problem}", consequence_of_problem(entry)),
            (None, summary) => summary.map(Value::to_string).unwrap_or_default(),
        };
        vec![format!("{}.{}", entry.section, entry.name), source, detail]
    };
    format_table(style, &["ENTRY", "SOURCE", "DETAILS"], &Vec::from_iter(entries.iter().map(to_row)))
}

fn format_entry(style: &OutputStyle, entry: &SettingView) -> String {
    let rows = Vec::from_iter(entry_rows(entry).into_iter().map(Vec::from));
    format_table(style, ENTRY_COLUMNS, &rows) + &format_notes(entry)
}

/// Formats the keys that `settings set` changed. A new entry's defaults are left out.
fn format_changes(
    style: &OutputStyle,
    args: &set::SetArgs,
    before: Option<&SettingView>,
    after: &SettingView,
) -> String {
    if before.is_some_and(|before| before.etag == after.etag) {
        return format!("{} is unchanged.\n", args.target.entry);
    }
    let old_rows = before.map(entry_rows).unwrap_or_default();
    let new_rows = entry_rows(after);
    let has_key = |rows: &[[String; 3]], key: &str| rows.iter().any(|[other, ..]| other == key);
    let changed = new_rows.iter().filter(|row @ [key, _, source]| {
        let is_new_default = source == "default" && !has_key(&old_rows, key);
        // A replaced secret is shown as "(set)" both before and after.
        args.reads_key(key) || !(is_new_default || old_rows.contains(row))
    });
    let removed = old_rows.iter().filter(|[key, ..]| !has_key(&new_rows, key));
    let removed = removed.map(|[key, ..]| [key.as_str(), "(not set)", "default"].map(str::to_owned));
    let rows = Vec::from_iter(changed.cloned().chain(removed).map(Vec::from));
    let new_notes =
        Some(format_notes(after)).filter(|notes| before.is_none_or(|before| format_notes(before) != *notes));
    let summary = if rows.is_empty() {
        format!("Saved {}.\n", args.target.entry)
    } else {
        format_table(style, ENTRY_COLUMNS, &rows)
    };
    let next_step = (before.is_none() && after.section == "caps").then(|| {
        format!("\nIt applies once a class lists it: belfry settings set classes.CLASS caps={}\n", after.name)
    });
    summary + &new_notes.unwrap_or_default() + &next_step.unwrap_or_default()
}

/// Returns the key, value and source of each of the entry's settings.
fn entry_rows(entry: &SettingView) -> Vec<[String; 3]> {
    let stored_values = flatten(&entry.stored);
    let values = flatten(&entry.values).into_iter().map(|(key, value)| (key, value.to_string()));
    // Certificates are stored, but are left out of the values in effect.
    let certificates = stored_values.iter().map(|(key, _)| key).filter(|key| key.rsplit('.').next() == Some("ca"));
    let hidden = entry.secrets.iter().chain(certificates).map(|key| (key.clone(), "(set)".to_owned()));
    let to_row = |(key, value): (String, String)| {
        let is_stored = entry.secrets.contains(&key) || stored_values.iter().any(|(stored_key, _)| *stored_key == key);
        let fixed_source = entry.read_only_keys.get(&key).or(entry.read_only.as_ref()).map(String::as_str);
        let source = fixed_source.unwrap_or(if is_stored { "stored" } else { "default" }).to_owned();
        [key, value, source]
    };
    values.chain(hidden).map(to_row).collect()
}

/// Formats the entry's problem, and the values that have to be entered elsewhere, such as DNS records.
fn format_notes(entry: &SettingView) -> String {
    let mut text = String::new();
    let consequence = consequence_of_problem(entry);
    text.extend(entry.problem.iter().map(|problem| format!("\nIt cannot be applied, so {consequence}: {problem}\n")));
    text.extend(entry.vapid_public_key.iter().map(|key| format!("\nPublic key for browsers: {key}\n")));
    text.extend(entry.receipt_url.iter().map(|url| format!("\nReceipt URL: {url}\n")));
    for record in &entry.dns_records {
        text += &format!(
            "\nDNS record for {}:\n{} {} {}\n",
            record.purpose.to_uppercase(),
            record.name,
            record.kind,
            record.value
        );
        if record.purpose == "dmarc" {
            text += "Publish it only if neither this domain nor a parent domain has a DMARC record.\n";
        }
    }
    if !entry.dns_records.is_empty() {
        text += "\nThe domain of the email provider's own sender also needs an SPF record that includes the relay.\n";
    }
    text
}

/// Returns the values that are not tables, by dotted key.
fn flatten(table: &Map<String, Value>) -> Vec<(String, &Value)> {
    let mut values = Vec::new();
    for (name, value) in table {
        match value.as_object() {
            Some(nested) => {
                values.extend(flatten(nested).into_iter().map(|(key, value)| (format!("{name}.{key}"), value)))
            }
            None => values.push((name.clone(), value)),
        }
    }
    values
}

/// Sets a dotted key, and replaces whatever is in the way with tables.
fn set_key(table: &mut Value, dotted_key: &str, value: Value) {
    let slot = dotted_key.split('.').fold(table, |table, name| {
        if !table.is_object() {
            *table = Map::new().into();
        }
        &mut table[name]
    });
    *slot = value;
}
