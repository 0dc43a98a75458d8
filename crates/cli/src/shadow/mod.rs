//! The `shadow compare` command: compares what Belfry would have sent with what the old system actually sent.

mod diff;
mod rows;

use std::collections::{BTreeMap, HashSet};
use std::path::PathBuf;

use belfry_api::notifications::view::NotificationView;
use belfry_client::{Page, Pager};
use belfry_domain::plural;
use clap::{Args, Subcommand};
use futures::{StreamExt as _, stream};
use serde::Serialize;
use serde_json::{Map, Value, json};

use self::diff::{Difference, DifferenceKind};
use self::rows::{CountedMessage, MessageLookup};
use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::filters::flag_for_pointer;
use super::find::search_request;
use super::progress::Progress;
use super::table_file::TableArgs;
use super::terminal::{Format, OutputStyle, format_table, print, print_json};

/// Maximum number of concurrent searches.
const MAX_CONCURRENT_SEARCHES: usize = 8;
/// Maximum differences shown in the table; the JSON output has all of them.
const MAX_SHOWN_DIFFERENCES: usize = 50;

#[derive(Subcommand)]
pub enum ShadowCommand {
    /// Compare Belfry's decisions with a list of what the old system sent; exit code 3 if they differ
    Compare(CompareArgs),
}

#[derive(Args)]
pub struct CompareArgs {
    /// One row per message sent: CSV with a header, .xlsx or JSON; needs key or reference, and optionally channel and to
    file: PathBuf,
    /// The file's encoding, such as windows-1250, if it is not UTF-8 and has no byte order mark
    #[arg(long)]
    encoding: Option<String>,
    /// Expect in the list only what Belfry accepted at or after this time, such as 2026-12-24T18:00:00Z; defaults to
    /// everything
    #[arg(long, value_name = "TIME")]
    from: Option<jiff::Timestamp>,
    /// Expect in the list only what Belfry accepted before this time
    #[arg(long, value_name = "TIME")]
    until: Option<jiff::Timestamp>,
    /// Expect in the list only notifications of this class
    #[arg(long)]
    class: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Default, Serialize)]
struct ShadowReport {
    /// Number of rows in the old system's list. `agreeing` counts those that match Belfry's decision, and `counts` the
    /// differences of each kind.
    rows: usize,
    agreeing: usize,
    counts: BTreeMap<&'static str, usize>,
    differences: Vec<Difference>,
}

pub async fn run(context: &CommandContext, ShadowCommand::Compare(args): &ShadowCommand) -> anyhow::Result<Exit> {
    let mut table = TableArgs::default();
    table.encoding.clone_from(&args.encoding);
    let sent_messages = rows::read_sent_messages(&args.file, &table.to_options()?)?;
    let client = Client::discover(&args.server, &context.load_config()?)?;
    let (mut report, mut matched_delivery_ids) = (ShadowReport::default(), HashSet::new());
    let mut progress = Progress::new("messages", Some(sent_messages.len()));
    let mut results = stream::iter(&sent_messages)
        .map(|sent_message| find_notifications_for_row(&client, sent_message))
        .buffered(MAX_CONCURRENT_SEARCHES)
        .enumerate();
    while let Some((row_index, result)) = results.next().await {
        let (sent_message, notifications) = result?;
        let difference = diff::compare_row(sent_message, &notifications, &mut matched_delivery_ids);
        report.rows += sent_message.count;
        report.agreeing += if difference.is_none() { sent_message.count } else { 0 };
        report.differences.extend(difference);
        progress.update(row_index + 1, None);
    }
    progress.finish();
    let optional_filters = [
        ("accepted_from", args.from.map(|time| time.to_string())),
        ("accepted_until", args.until.map(|time| time.to_string())),
        ("class", args.class.clone()),
    ];
    let filter =
        optional_filters.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?.into()))).collect();
    for_each_matching_notification(&client, filter, |notification| {
        report.differences.extend(diff::find_unlisted_deliveries(&notification, &matched_delivery_ids))
    })
    .await?;
    report.differences.iter().for_each(|difference| *report.counts.entry(difference.kind.name()).or_default() += 1);
    match context.output.format {
        Format::Json => print_json(&report)?,
        Format::Table => print(&format_report(&context.output, &report))?,
    }
    Ok(if report.differences.is_empty() { Exit::Ok } else { Exit::Findings })
}

/// Finds the notifications that match a row, ignoring the time filter: the two systems' clocks differ, so a message
/// near the boundary may fall inside the range in only one of them.
async fn find_notifications_for_row<'a>(
    client: &Client,
    sent_message: &'a CountedMessage,
) -> Result<(&'a CountedMessage, Vec<NotificationView>), CommandError> {
    let mut filter = Map::from_iter([match &sent_message.message.lookup {
        MessageLookup::Key(key) => ("keys".to_owned(), json!([key])),
        MessageLookup::Reference(reference) => ("reference".to_owned(), json!(reference)),
    }]);
    // Some senders, such as nodemailer, log `to` as `Name <address>`.
    let strip_display_name =
        |to: &str| to.strip_suffix('>').and_then(|part| part.rsplit_once('<')).map_or(to, |(_, part)| part).to_owned();
    filter.extend(sent_message.message.to.iter().map(|to| ("address".to_owned(), json!(strip_display_name(to)))));
    let mut notifications = Vec::new();
    let add_line_number = |error: CommandError| CommandError {
        message: format!("line {}: {}", sent_message.line, error.message),
        ..error
    };
    for_each_matching_notification(client, filter, |notification| notifications.push(notification))
        .await
        .map_err(add_line_number)?;
    Ok((sent_message, notifications))
}

async fn for_each_matching_notification(
    client: &Client,
    filter: Map<String, Value>,
    mut on_notification: impl FnMut(NotificationView),
) -> Result<(), CommandError> {
    let request = search_request(filter, 100);
    let flag_for_field = |pointer: &str| {
        flag_for_pointer(pointer).filter(|flag| ["--from", "--until", "--class"].contains(&flag.as_str()))
    };
    let mut pager = Pager::default();
    while let Some(response) = client.next_page(&mut pager, &request, flag_for_field).await? {
        let page: Page<NotificationView> = response.parse("a page of notifications")?;
        page.data.into_iter().for_each(&mut on_notification);
    }
    Ok(())
}

fn format_report(output: &OutputStyle, report: &ShadowReport) -> String {
    let mut text = format!("{} of {} matched.\n", report.agreeing, plural(report.rows, "row", "rows"));
    if report.differences.is_empty() {
        return text + "Belfry would not have sent anything else.\n";
    }
    for kind in DifferenceKind::ALL {
        text.extend(
            report.counts.get(kind.name()).map(|count| format!("{count:>7} {}: {}\n", kind.name(), kind.description())),
        );
    }
    let to_row = |difference: &Difference| {
        let line = difference.line.map(|line| line.to_string());
        let columns = [line, difference.name.clone(), difference.notification.clone()].map(Option::unwrap_or_default);
        [difference.kind.name().to_owned()].into_iter().chain(columns).chain([difference.why.clone()]).collect()
    };
    let rows: Vec<Vec<String>> = report.differences.iter().take(MAX_SHOWN_DIFFERENCES).map(to_row).collect();
    text += &format!("\n{}", format_table(output, &["DIFFERENCE", "LINE", "NAME", "NOTIFICATION", "REASON"], &rows));
    if report.differences.len() > MAX_SHOWN_DIFFERENCES {
        text += &format!("Showing the first {MAX_SHOWN_DIFFERENCES}; use --output json to see all.\n");
    }
    text
}
