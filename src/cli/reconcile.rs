//! The `reconcile` command: reads provider logs locally, fetches the notifications (intents) from the server, and
//! compares the two.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use async_trait::async_trait;
use belfry_cli::client::{Client, ServerArgs};
use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::progress::Progress;
use belfry_cli::terminal::{Format, OutputStyle, format_wrapping_table, print, print_json};
use belfry_core::text::duration::ConfigDuration;
use belfry_domain::{UnixMs, plural};
use belfry_maintenance::reconcile::compare::{Comparison, IntentPage, IntentPageRequest, IntentSource, ReconcileScope};
use belfry_maintenance::reconcile::logs::ProviderLogs;
use belfry_maintenance::reconcile::{ReconcileReport, TimeRange, to_timestamp};
use clap::Args;
use jiff::Timestamp;

use super::ServerContext;
use crate::config::Config;

const DAY: Duration = Duration::from_secs(24 * 3_600);
const REPORTS_PATH: &str = "/admin/reconcile/reports";
/// Maximum findings shown in the table; the JSON output has more.
const MAX_SHOWN_FINDINGS: usize = 200;

#[derive(Args)]
pub struct ReconcileArgs {
    /// Start time: 2026-12-24T18:00:00Z, "2026-12-24 18:00:00 UTC", or a duration ago, such as 2h [default: a day
    /// before --until]
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    from: Option<TimeArg>,
    /// End time [default: reconcile.delay ago]
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    until: Option<TimeArg>,
    /// A provider's log, such as main=/var/log/mail.log*: a Postfix log, or events as JSON lines; may be repeated
    /// [default: reconcile.logs]
    #[arg(long = "log", value_name = "PROVIDER=FILE", value_parser = parse_log_arg)]
    logs: Vec<(String, PathBuf)>,
    /// Time zone for log timestamps that have none [default: reconcile.time_zone, or this machine's]
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// Do not save the report for the dashboard
    #[arg(long = "no-save")]
    no_keep: bool,
    /// Show the latest saved reports instead of comparing
    #[arg(long, conflicts_with_all = ["from", "until", "logs", "time_zone", "no_keep"])]
    reports: bool,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Clone, Copy)]
enum TimeArg {
    At(UnixMs),
    Ago(Duration),
}

impl TimeArg {
    fn resolve(self, now: UnixMs) -> UnixMs {
        match self {
            Self::At(at) => at,
            Self::Ago(span) => now.minus(span).max(UnixMs(0)),
        }
    }
}

fn parse_time(text: &str) -> Result<TimeArg, &'static str> {
    // Also accept a " UTC" suffix, so that times can be pasted from the store's "possibly lost from … to …" message.
    let absolute_time =
        text.replace(" UTC", "Z").parse::<Timestamp>().map(|timestamp| TimeArg::At(UnixMs(timestamp.as_millisecond())));
    let parse_relative_time = || {
        if text == "now" { Ok(ConfigDuration::from_secs(0)) } else { text.parse::<ConfigDuration>() }
            .map(|span| TimeArg::Ago(span.0))
    };
    absolute_time
        .or_else(|_| parse_relative_time())
        .map_err(|_| "must be a time with an offset such as 2026-12-24T18:00:00Z, a duration such as 2h, or now")
}

fn parse_log_arg(text: &str) -> Result<(String, PathBuf), &'static str> {
    let parts = text.split_once('=').filter(|(provider, file)| !provider.is_empty() && !file.is_empty());
    parts
        .map(|(provider, file)| (provider.into(), file.into()))
        .ok_or("must name the provider and the file, as in main=mail.log")
}

struct ServerIntents<'a>(&'a Client);

#[async_trait]
impl IntentSource for ServerIntents<'_> {
    type Error = CommandError;

    async fn fetch_page(&self, request: &IntentPageRequest) -> Result<IntentPage, CommandError> {
        let body = serde_json::json!(request).to_string();
        self.0.retrying().post("/admin/reconcile/intents", None, body).await?.error_for_status()?.parse("intents")
    }
}

pub async fn run(context: &ServerContext, args: &ReconcileArgs) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let client = Client::discover(&args.server, &config.to_cli_config())?;
    if args.reports {
        return show_saved_reports(&context.output, &client).await;
    }
    let scope: ReconcileScope =
        client.retrying().get("/admin/reconcile/scope").await?.error_for_status()?.parse("a scope")?;
    let (now, look_back) = (scope.now, config.reconcile.look_back.0);
    let until = args.until.map_or(now.minus(config.reconcile.delay.0), |time| time.resolve(now)).min(now);
    let from = args.from.map_or(until.minus(DAY), |time| time.resolve(now));
    if from >= until {
        return Err(
            CommandError::new(Exit::Usage, format!("--from must be before --until ({})", to_timestamp(until))).into()
        );
    }
    let mut progress: Option<Progress> = None;
    let logged_messages = resolve_logs(args, &config, &scope)?.read(from.minus(look_back), now, &mut |done, total| {
        progress
            .get_or_insert_with(|| Progress::new("MiB of logs", Some((total >> 20) as usize)))
            .update((done >> 20) as usize, None);
        true
    });
    progress.iter_mut().for_each(Progress::finish);
    let logged_messages = logged_messages.map_err(|error| CommandError::new(Exit::Usage, error))?;
    let mut progress = Progress::new("percent of records", Some(100));
    let comparison = Comparison::new(
        ReconcileReport::empty(TimeRange::new(from, until), to_timestamp(now), "command"),
        logged_messages,
    );
    let result =
        comparison.run(&ServerIntents(&client), &scope, look_back, &mut |done| progress.update(done, None)).await;
    progress.finish();
    let mut report = result?;
    if !args.no_keep {
        let body = serde_json::to_string(&report.truncated())?;
        match client.retrying().post(REPORTS_PATH, None, body).await.and_then(|response| response.error_for_status()) {
            Ok(save_response) => report.id = save_response.body["id"].as_str().map(str::to_owned),
            // Print the findings even if the report cannot be saved.
            Err(error) => eprintln!("belfry: could not save the report for the dashboard: {error}"),
        }
    }
    match context.output.format {
        Format::Json => print_json(&report)?,
        Format::Table => print(&format_report(&context.output, &report))?,
    }
    Ok(if report.total_findings() > 0 { Exit::Findings } else { Exit::Ok })
}

/// Selects the provider logs to read: those given with `--log`, or else the configured ones.
fn resolve_logs(args: &ReconcileArgs, config: &Config, scope: &ReconcileScope) -> Result<ProviderLogs, CommandError> {
    let mut files_by_provider: BTreeMap<String, Vec<PathBuf>> = BTreeMap::new();
    for (provider, file) in args.logs.iter().cloned() {
        if !scope.providers.contains(&provider) {
            let known_providers = scope.providers.join(", ");
            return Err(CommandError::new(
                Exit::Usage,
                format!("--log: the server has no provider {provider:?}; available providers: {known_providers}"),
            ));
        }
        files_by_provider.entry(provider).or_default().push(file);
    }
    let files_by_provider =
        if files_by_provider.is_empty() { config.reconcile.logs.clone() } else { files_by_provider };
    Ok(ProviderLogs {
        files: files_by_provider,
        time_zone: args.time_zone.clone().or_else(|| config.reconcile.time_zone.clone()),
    })
}

/// Prints the saved reports. Returns [`Exit::Findings`] if the latest one has findings or failed.
async fn show_saved_reports(output: &OutputStyle, client: &Client) -> anyhow::Result<Exit> {
    let body = client.get(REPORTS_PATH).await?.error_for_status()?.body;
    let reports: Vec<ReconcileReport> = serde_json::from_value(body["data"].clone())?;
    let format_entry = |report: &ReconcileReport| {
        format!("{:.0}, by {}\n{}", report.requested_at, report.requested_by, format_report(output, report))
    };
    match output.format {
        Format::Json => print_json(&body)?,
        Format::Table if reports.is_empty() => print("No reports have been saved yet.\n")?,
        Format::Table => print(&reports.iter().rev().map(format_entry).collect::<Vec<_>>().join("\n"))?,
    }
    Ok(if reports.first().is_some_and(|report| report.total_findings() > 0 || report.error.is_some()) {
        Exit::Findings
    } else {
        Exit::Ok
    })
}

fn format_report(output: &OutputStyle, report: &ReconcileReport) -> String {
    let mut text = format!("From {:.0} to {:.0}\n", report.range.from, report.range.until);
    if let Some(error) = &report.error {
        return format!("{text}Not compared: {error}\n");
    }
    let states_text: String =
        report.counts_by_state.iter().map(|(state, count)| format!(", {count} {state}")).collect();
    let accepted_text = plural(report.counts_by_state.values().sum::<u64>(), "notification was", "notifications were");
    text += &format!("{accepted_text} accepted{states_text}\n");
    text += &format!(
        "{} compared, {} of them against a log\n",
        plural(report.send_count, "send was", "sends were"),
        report.log_checked_send_count
    );
    for log in &report.logs {
        let (lines_text, messages_text) =
            (plural(log.line_count, "line", "lines"), plural(log.effect_count, "message", "messages"));
        text += &format!("{}: {lines_text}, {messages_text}, {} from other senders\n", log.provider, log.foreign_count);
    }
    text.extend(report.notes.iter().map(|note| format!("Note: {note}\n")));
    if report.total_findings() == 0 {
        return text + "No findings.\n";
    }
    let shown_findings = &report.findings[..report.findings.len().min(MAX_SHOWN_FINDINGS)];
    let rows = shown_findings.iter().map(|finding| {
        let id = finding.notification.map_or("-".into(), |id| id.to_string());
        vec![
            finding.kind.name().into(),
            format!("{:.0}", finding.at),
            id,
            finding.effect_ids.join(" "),
            finding.detail.clone(),
        ]
    });
    text += &format_wrapping_table(
        output,
        &["finding", "at", "notification", "provider ids", "detail"],
        &Vec::from_iter(rows),
    );
    let count_texts = report
        .finding_counts
        .iter()
        .filter(|(_, count)| **count > 0)
        .map(|(kind, count)| format!("{count} {}", kind.name()));
    let truncation_note = if report.total_findings() > shown_findings.len() as u64 {
        format!(" ({} shown)", shown_findings.len())
    } else {
        String::new()
    };
    text + &format!("Found: {}{truncation_note}.\n", count_texts.collect::<Vec<_>>().join(", "))
}
