//! The `erase` and `export` commands, covering all data stored about one person.

use std::collections::BTreeMap;
use std::io::{IsTerminal as _, stdin};
use std::time::Duration;

use belfry_client::{Method, Pager, Request};
use belfry_core::text::duration::ConfigDuration;
use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::progress::Progress;
use super::terminal::{Format, ask_yes_no, print, print_json, print_json_text};

/// Interval between checks while provider calls are in flight.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Args)]
#[group(required = true, multiple = true)]
struct DataSubjectArgs {
    /// Recipient id as used in notifications; includes a stored recipient's addresses and devices
    #[arg(long, value_name = "NAME")]
    recipient: Option<String>,
    /// An email address or phone number (+46701234567), regardless of recipient; may be repeated
    #[arg(long = "address", value_name = "ADDRESS")]
    addresses: Vec<String>,
}

#[derive(Args)]
pub struct EraseArgs {
    #[command(flatten)]
    subject: DataSubjectArgs,
    /// Purpose of the login codes to erase; may be repeated
    #[arg(long = "purpose", value_name = "PURPOSE", default_value = "login")]
    purposes: Vec<String>,
    /// How long to wait for provider calls that are in flight
    #[arg(long, value_name = "SPAN", default_value = "2m")]
    wait: ConfigDuration,
    /// Do not ask for confirmation; required without a terminal
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Args)]
pub struct ExportArgs {
    #[command(flatten)]
    subject: DataSubjectArgs,
    #[command(flatten)]
    server: ServerArgs,
}

impl DataSubjectArgs {
    fn to_body(&self) -> Value {
        let mut body = json!({ "addresses": self.addresses });
        if let Some(name) = &self.recipient {
            body["recipient"] = json!(name);
        }
        body
    }
}

fn flag_for_pointer(pointer: &str) -> Option<String> {
    let flags = [("/recipient", "--recipient"), ("/addresses", "--address"), ("/purposes", "--purpose")];
    flags.iter().find(|(field, _)| pointer.starts_with(field)).map(|(_, flag)| (*flag).to_owned())
}

fn confirm_erasure() -> Result<(), CommandError> {
    if !stdin().is_terminal() {
        return Err(CommandError::new(Exit::Usage, "erasure cannot be undone; pass --yes to confirm"));
    }
    let is_yes = ask_yes_no("This cannot be undone; `belfry export` shows the stored data. Erase?").unwrap_or(false);
    if is_yes { Ok(()) } else { Err(CommandError::new(Exit::Failed, "nothing was erased")) }
}

pub async fn erase(context: &CommandContext, args: &EraseArgs) -> anyhow::Result<Exit> {
    let client = Client::discover(&args.server, &context.load_config()?)?;
    if !args.yes {
        confirm_erasure()?;
    }
    let mut body = args.subject.to_body();
    body["purposes"] = json!(args.purposes);
    let (mut progress, mut time_waited) = (Progress::new("notifications", None), Duration::ZERO);
    let erasure = loop {
        let response = client.retrying().post("/v1/erasures", None, body.to_string()).await;
        let response = response.and_then(|response| response.error_for_status_with_flags(&flag_for_pointer));
        let erasure = response.inspect_err(|_| progress.finish())?.body;
        progress.update(erasure["notifications"].as_u64().unwrap_or(0) as usize, None);
        if erasure["done"] == true || (erasure["in_flight"] != 0 && time_waited >= args.wait.0) {
            break erasure;
        }
        if erasure["in_flight"] != 0 {
            tokio::time::sleep(POLL_INTERVAL).await;
            time_waited += POLL_INTERVAL;
        }
    };
    progress.finish();
    if erasure["done"] != true {
        let message = "erasure incomplete: a provider call is still in flight. Run the same command again to finish";
        return Err(CommandError::new(Exit::RetryLater, message).into());
    }
    match context.output.format {
        Format::Json => print_json(&erasure)?,
        Format::Table => print(&format_erasure(&erasure, args.subject.recipient.is_some()))?,
    }
    Ok(if erasure["left"].as_array().is_none_or(Vec::is_empty) { Exit::Ok } else { Exit::Findings })
}

fn format_erasure(erasure: &Value, has_recipient: bool) -> String {
    let left_heading = if has_recipient {
        "Not erased, because it belongs or may belong to someone else"
    } else {
        "Still stored, because it may belong to someone else (a recipient has lost these addresses and their messages)"
    };
    let mut text = String::from("Erased.\n");
    let count_fields =
        "notifications cancelled profiles devices schedules dead_letters outbox_messages replies suppressions_kept";
    for name in count_fields.split(' ').filter(|name| erasure.get(name).is_some()) {
        text += &format!("  {:<18} {}\n", name.replace('_', " "), erasure[name]);
    }
    for (name, heading) in [("left", left_heading), ("out_of_reach", "Cannot be erased by Belfry")] {
        let entries = erasure[name].as_array().into_iter().flatten().filter_map(Value::as_str);
        let lines: String = entries.map(|entry| format!("  - {}\n", entry.replace(char::is_control, " "))).collect();
        if !lines.is_empty() {
            text += &format!("{heading}:\n{lines}");
        }
    }
    text
}

/// One page of an export, or all pages merged. Values stay raw JSON text so that large numbers do not lose precision.
#[derive(Default, Deserialize, Serialize)]
struct PersonalDataExport {
    recipient: Option<Box<RawValue>>,
    preferences: Option<Box<RawValue>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    block: Option<Box<RawValue>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    guests: Vec<Box<RawValue>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    destinations: Vec<Box<RawValue>>,
    inbox: Vec<Box<RawValue>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    topics: Vec<Box<RawValue>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    runs: Vec<Box<RawValue>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    triggers: Vec<Box<RawValue>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    step_data: Vec<Box<RawValue>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    replies: Vec<Box<RawValue>>,
    suppressions: Vec<Value>,
    notifications: Vec<Box<RawValue>>,
}

/// Always prints JSON, regardless of `--output`: the export is meant for the person or their software.
pub async fn export(context: &CommandContext, args: &ExportArgs) -> anyhow::Result<Exit> {
    let client = Client::discover(&args.server, &context.load_config()?)?;
    let request = Request::new(Method::POST, &["exports"]).json(&args.subject.to_body());
    let mut pager = Pager::default();
    let mut merged_export = PersonalDataExport::default();
    let mut progress = Progress::new("notifications", None);
    let mut suppressions_by_id = BTreeMap::new();
    while let Some(response) =
        client.next_page(&mut pager, &request, flag_for_pointer).await.inspect_err(|_| progress.finish())?
    {
        let page: PersonalDataExport = serde_json::from_str(&response.text)?;
        (merged_export.recipient, merged_export.preferences) =
            (merged_export.recipient.or(page.recipient), merged_export.preferences.or(page.preferences));
        merged_export.block = merged_export.block.or(page.block);
        merged_export.guests.extend(page.guests);
        merged_export.destinations.extend(page.destinations);
        merged_export.inbox.extend(page.inbox);
        merged_export.topics.extend(page.topics);
        merged_export.runs.extend(page.runs);
        merged_export.triggers.extend(page.triggers);
        merged_export.step_data.extend(page.step_data);
        merged_export.replies.extend(page.replies);
        merged_export.notifications.extend(page.notifications);
        suppressions_by_id
            .extend(page.suppressions.into_iter().map(|suppression| (suppression["id"].to_string(), suppression)));
        progress.update(merged_export.notifications.len(), None);
    }
    progress.finish();
    merged_export.suppressions = suppressions_by_id.into_values().collect();
    print_json_text(&serde_json::to_string(&merged_export)?)?;
    Ok(Exit::Ok)
}
