//! Runs an import of [`belfry_imports`] for a file on the command line: asks its questions, and prints its report.

use std::path::PathBuf;

use belfry_api::broadcasts::view::ConsentValueView;
use belfry_client::Request;
use belfry_domain::plural;
use belfry_imports::api::{Call, CallFailure, ImportApi};
use belfry_imports::report::{LineMessage, MAX_LISTED_PROBLEMS, Report};
use belfry_imports::{Import, Target, check_file};
use belfry_tables::{Effect, Options};
use clap::Args;
use futures::stream;
use reqwest::Method;
use serde::Serialize;
use serde_json::Value;

use crate::CommandContext;
use crate::client::{Client, path_segment};
use crate::consent;
use crate::exit::{CommandError, Exit};
use crate::progress::Progress;
use crate::row_questions;
use crate::table_file::{TableArgs, file_error, read_table};
use crate::terminal::{Format, print, print_json};

#[derive(Args)]
pub struct FileArgs {
    /// A table with a column of recipient ids, named recipient, user_id or id; CSV, .xlsx or JSON, and may be gzipped
    file: PathBuf,
    #[command(flatten)]
    pub table: TableArgs,
    /// List the values of the file's consent columns and their effects, and store nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct ReportJson {
    #[serde(flatten)]
    report: Report,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    consent: Vec<ConsentValueView>,
}

struct HttpApi<'a> {
    client: Client,
    items_path: &'a str,
}

impl ImportApi for HttpApi<'_> {
    type Error = CommandError;

    async fn call(&self, call: Call<'_>) -> Result<Value, CallFailure<CommandError>> {
        let request = match call {
            Call::StoreItems(body) => Request::from_path(Method::POST, self.items_path).json(&body),
            Call::ReadRecipient(id) => Request::from_path(Method::GET, &format!("/v1/recipients/{}", path_segment(id))),
            Call::Suppress(body) => Request::from_path(Method::POST, "/v1/suppressions").json(&body),
            Call::UpdatePreferences { recipient, changes } => {
                Request::from_path(Method::PATCH, &format!("/v1/preferences/{}", path_segment(recipient)))
                    .json(&changes)
            }
        };
        let response = self.client.call(&request).await;
        let status = response.as_ref().ok().map(|response| response.status);
        let result = response.and_then(|response| Ok(response.error_for_status()?.body));
        result.map_err(|error| CallFailure { status, problem: error.problem.clone().unwrap_or_default(), error })
    }
}

/// Imports the file, and posts the target's items to `items_path`.
pub async fn run<T: Target>(
    context: &CommandContext,
    client: &Client,
    args: &FileArgs,
    target: &T,
    items_path: &str,
) -> anyhow::Result<Exit> {
    let mut options = args.table.to_options()?;
    options.json_paths = target.json_paths();
    let read_items = |options: &Options| read_table(&args.file, T::SCHEMA, options).map(stream::iter);
    let file_check = loop {
        let check =
            check_file(target, read_items(&options)?, &options, |reason| file_error(&args.file, reason)).await?;
        let consent_views = consent::to_views(check.consent_values());
        if args.dry_run {
            return consent::print_dry_run(context.output.format, check.row_count, &consent_views);
        }
        if !row_questions::ask_about_hidden_rows(check.hidden_row_count, &mut options)?
            && !consent::ask_and_apply(&consent_views, &mut options)?
        {
            break check;
        }
    };
    let consent_values = file_check.consent_values();
    // A skipped row may be the opt-out of someone who is stored already, and who would keep getting messages.
    let has_questions =
        consent_values.iter().any(|value| value.undecided && value.effect == Effect::Skip && !value.is_empty_cell());
    let consent = consent::to_views(consent_values);
    if context.output.format == Format::Table {
        eprint!("{}", consent::format_values(&consent));
    }
    let mut progress = Progress::new("rows", Some(file_check.row_count));
    let api = HttpApi { client: client.retrying(), items_path };
    let mut import = Import::new(&api, target, file_check);
    let result = import.send_file(read_items(&options)?, &options, |row_count| progress.update(row_count, None)).await;
    progress.finish();
    let mut report = import.into_report();
    if let Err(error) = result {
        let message =
            format!("{error}\n{} so far. Run the same command again to finish.", describe_counts(&report, T::COUNTS));
        return Err(CommandError { message, ..error }.into());
    }
    for warning in &mut report.warnings {
        warning.detail = row_questions::with_flag(&warning.detail);
    }
    let has_findings = report.invalid > 0 || report.damaged || has_questions;
    match context.output.format {
        Format::Json => print_json(&ReportJson { report, consent })?,
        Format::Table => print(&to_text(&report, &[T::COUNTS, &[T::REMAINDER]].concat()))?,
    }
    Ok(if has_findings { Exit::Findings } else { Exit::Ok })
}

fn describe_counts(report: &Report, names: &[&str]) -> String {
    Vec::from_iter(names.iter().map(|name| format!("{} {}", report.counts[*name], name.replace('_', " ")))).join(", ")
}

fn to_text(report: &Report, count_names: &[&str]) -> String {
    let mut text = String::new();
    for (prefix, messages) in [("warning: ", &report.warnings), ("", &report.errors)] {
        for LineMessage { line, detail } in messages {
            text.push_str(&format!("{prefix}line {line}: {detail}\n"));
        }
    }
    if report.unlisted_warnings > 0 {
        text.push_str(&format!(
            "{} not listed.\n",
            plural(report.unlisted_warnings, "more warning is", "more warnings are")
        ));
    }
    if report.invalid > report.errors.len() {
        text.push_str(&format!("Only {MAX_LISTED_PROBLEMS} of the invalid rows are listed.\n"));
    }
    if report.opted_out > 0 {
        text.push_str(&format!("Stored the opt-outs of {}.\n", plural(report.opted_out, "row", "rows")));
    }
    if !report.devices.is_empty() {
        let counts = report.devices.iter().map(|(name, count)| format!("{count} {}", name.replace('_', " ")));
        text.push_str(&format!("Devices: {}.\n", Vec::from_iter(counts).join(", ")));
    }
    let skipped = if report.skipped > 0 { format!(", {} skipped", report.skipped) } else { String::new() };
    let rows = plural(report.rows, "row", "rows");
    text + &format!("{rows}: {}{skipped}, {} invalid.\n", describe_counts(report, count_names), report.invalid)
}
