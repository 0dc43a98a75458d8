//! The `restored` command: manages the deliveries held since the store was restored from a backup. Uses the API while a
//! server has the store open, otherwise the store directly.

use std::collections::{BTreeMap, BTreeSet};

use belfry_api::paging::NextPage;
use belfry_api::problem::Problem;
use belfry_api::restore::{CancelledView, HeldCount, HeldView, PausedBroadcast, ReleasedView};
use belfry_cli::client::{Client, ServerArgs};
use belfry_cli::exit::{CommandError, Exit};
use belfry_cli::terminal::{Colour, Format, OutputStyle, format_table, print, print_json};
use belfry_domain::plural;
use clap::{Args, Subcommand};
use serde_json::json;

use super::ServerContext;
use super::store_access::{StoreAccess, map_store_error};
use crate::app::restore_hold::{HoldRequest, SAMPLE_SIZE};
use crate::config::Config;

/// Actor recorded in timelines when the store is accessed directly, without an API key.
const CLI_ACTOR: &str = "the command line";

#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct RestoredArgs {
    #[command(subcommand)]
    command: Option<RestoredCommand>,
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Subcommand)]
enum RestoredCommand {
    /// Release everything that is still held
    Release {
        /// Confirm, although some deliveries may already have been sent
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        server: ServerArgs,
    },
    /// Cancel held deliveries: those of some classes, or all of them with --yes
    Cancel(CancelHeldArgs),
}

#[derive(Args)]
struct CancelHeldArgs {
    /// Only this class; may be repeated
    #[arg(long = "class", value_name = "CLASS")]
    classes: Vec<String>,
    /// Confirm cancelling all classes
    #[arg(long)]
    yes: bool,
    /// Reason to record in the timelines
    #[arg(long = "reason", value_name = "TEXT")]
    why: Option<String>,
    #[command(flatten)]
    server: ServerArgs,
}

pub async fn run(context: &ServerContext, args: &RestoredArgs) -> anyhow::Result<Exit> {
    let config = context.load_config()?;
    let server = match &args.command {
        None => &args.server,
        Some(RestoredCommand::Release { server, .. }) => server,
        Some(RestoredCommand::Cancel(cancel_args)) => &cancel_args.server,
    };
    let store_access = StoreAccess::open(&config, server, "this command must run").await?;
    let common_flags = format!("{}{}", context.client_context().config_flag(), server.to_flags());
    let result =
        RestoreHoldRunner { context, config: &config, store_access: &store_access, common_flags }.execute(args).await;
    if let StoreAccess::Store(stores) = store_access {
        stores.close().await;
    }
    result
}

const UNDONE_CHANGES_NOTE: &str = "
Without history, the restore undid all suppressions, unsubscribes, preferences, erasures, API key revocations and
changes to dashboard users and webhook endpoints since the backup. Repeat them before you release; see docs/restore.md.
If sending is paused, as after `belfry store restore`, finish with `belfry pauses resume all`.
";

const RESTORED_WORK_NOTE: &str = "\
After the release, they send through this installation's providers. If it is a copy of one that is still running, do not
release them; see docs/restore.md#rehearse-a-restore.

";

struct RestoreHoldRunner<'a> {
    context: &'a ServerContext,
    config: &'a Config,
    store_access: &'a StoreAccess,
    /// Flags that a follow-up command needs to reach the same server or store.
    common_flags: String,
}

impl RestoreHoldRunner<'_> {
    async fn execute(&self, args: &RestoredArgs) -> anyhow::Result<Exit> {
        if args.command.is_some() {
            self.store_access.ensure_writable().await?;
        }
        let first_page = self.store_access.fetch_held_page(None).await?;
        let paused_broadcasts = format_paused_broadcasts(&self.context.output, &first_page.paused_broadcasts);
        let exit = self.act_on_hold(args, first_page).await?;
        if self.context.output.format == Format::Table {
            print(&paused_broadcasts)?;
        }
        Ok(exit)
    }

    async fn act_on_hold(&self, args: &RestoredArgs, first_page: HeldView) -> anyhow::Result<Exit> {
        let &Self { context, store_access, .. } = self;
        let Some(restored_at) = first_page.restored_at.clone() else {
            return print_nothing_held(context, &first_page);
        };
        match &args.command {
            None => {
                let held_view = store_access.fetch_all_held(first_page).await?;
                match context.output.format {
                    Format::Json => print_json(&held_view)?,
                    Format::Table => print(&self.format_held(&context.output, &held_view, &restored_at))?,
                }
                Ok(Exit::Ok)
            }
            Some(RestoredCommand::Release { yes: false, .. }) => {
                self.require_confirmation(first_page, &restored_at, "Pass --yes to release all held deliveries.").await
            }
            Some(RestoredCommand::Release { .. }) => {
                store_access.release(&restored_at).await?;
                match context.output.format {
                    Format::Json => print_json(&json!({
                        "restored_at": restored_at, "released": true, "deliveries": first_page.held,
                    }))?,
                    Format::Table => print(&format!(
                        "{}{} released: {}\n",
                        first_page.holds_runs_and_schedules.map_or("", |_| "Workflow runs, schedules and "),
                        format_delivery_count(first_page.held),
                        describe_send_time(store_access)
                    ))?,
                }
                Ok(Exit::Ok)
            }
            Some(RestoredCommand::Cancel(cancel_args)) if cancel_args.classes.is_empty() && !cancel_args.yes => {
                let hint = "Pass --class to cancel the deliveries of one class, or --yes to cancel all of them.";
                self.require_confirmation(first_page, &restored_at, hint).await
            }
            Some(RestoredCommand::Cancel(cancel_args)) => {
                self.validate_classes(&cancel_args.classes, first_page).await?;
                cancel_held(context, cancel_args, store_access, &restored_at).await
            }
        }
    }

    /// Returns a usage error that shows what would be affected and how to confirm.
    async fn require_confirmation(&self, first_page: HeldView, restored_at: &str, hint: &str) -> anyhow::Result<Exit> {
        let held_view = self.store_access.fetch_all_held(first_page).await?;
        let message = format!("{}\n{hint}", self.format_held(&plain_output(), &held_view, restored_at));
        Err(CommandError::new(Exit::Usage, message).into())
    }

    /// Rejects unknown classes, so that a typo does not print "0 cancelled" as if nothing in that class were held.
    async fn validate_classes(&self, classes: &[String], first_page: HeldView) -> anyhow::Result<()> {
        let configured_classes: BTreeSet<&str> = self.config.classes.keys().map(String::as_str).collect();
        if classes.iter().all(|class| configured_classes.contains(class.as_str())) {
            return Ok(());
        }
        let held_view = self.store_access.fetch_all_held(first_page).await?;
        let held_classes: BTreeSet<&str> = held_view.counted.iter().map(|count| count.class.as_str()).collect();
        let is_known =
            |class: &&String| configured_classes.contains(class.as_str()) || held_classes.contains(class.as_str());
        let Some(unknown_class) = classes.iter().find(|class| !is_known(class)) else { return Ok(()) };
        let join_names = |names: &BTreeSet<&str>| names.iter().copied().collect::<Vec<_>>().join(", ");
        let message = format!(
            "--class: unknown class \"{unknown_class}\"; classes with held deliveries: {}; configured classes: {}",
            join_names(&held_classes),
            join_names(&configured_classes)
        );
        Err(CommandError::new(Exit::Usage, message).into())
    }

    fn format_held(&self, output: &OutputStyle, held_view: &HeldView, restored_at: &str) -> String {
        let total_count: u64 = held_view.counted.iter().map(|entry| entry.held).sum();
        let heading =
            format!("{} held: due before the store was restored at {restored_at}", format_delivery_count(total_count));
        let mut text = String::new();
        if held_view.holds_runs_and_schedules == Some(true) {
            let work_heading = format!("Workflow runs and schedules are held: the store was restored at {restored_at}");
            text = format!("{}\n{RESTORED_WORK_NOTE}", output.paint(Colour::Bold, &work_heading));
            if total_count == 0 {
                return format!("{text}Release them: belfry restored release --yes{}\n", self.common_flags);
            }
        }
        text.push_str(&format!("{}\n", output.paint(Colour::Bold, &heading)));
        if let (Some(oldest), Some(newest)) = (&held_view.oldest_due, &held_view.newest_due) {
            text.push_str(&format!(
                "Due from {oldest} to {newest}. Any of them may have been sent before the data loss.\n\n"
            ));
        }
        let count_row = |entry: &HeldCount| {
            vec![entry.class.clone(), entry.channel.clone(), entry.held.to_string(), entry.expired.to_string()]
        };
        let rows: Vec<Vec<String>> = held_view.counted.iter().map(count_row).collect();
        text.push_str(&format_table(output, &["CLASS", "CHANNEL", "HELD", "EXPIRED"], &rows));
        let rows: Vec<Vec<String>> = held_view
            .sample
            .iter()
            .map(|entry| {
                let delivery = entry.clone();
                vec![delivery.id, delivery.class, delivery.channel, delivery.state, delivery.due_at]
            })
            .collect();
        text.push('\n');
        text.push_str(&format_table(output, &["DELIVERY", "CLASS", "CHANNEL", "STATE", "DUE"], &rows));
        if self.config.history.url.is_none() {
            text.push_str(UNDONE_CHANGES_NOTE);
        }
        let example_class = held_view.counted.first().map_or("marketing", |entry| entry.class.as_str());
        text.push_str(&format!(
            "\nRelease all:       belfry restored release --yes{flags}\nCancel some first: belfry restored cancel \
             --class {example_class}{flags}\n",
            flags = self.common_flags
        ));
        text
    }
}

fn format_paused_broadcasts(output: &OutputStyle, broadcasts: &[PausedBroadcast]) -> String {
    if broadcasts.is_empty() {
        return String::new();
    }
    let to_row = |PausedBroadcast { id, name, tenant, environment }| vec![id, name, tenant, environment];
    let rows = Vec::from_iter(broadcasts.iter().cloned().map(to_row));
    format!(
        "\nThese broadcasts stay paused, because they may have gone on or been aborted in the lost period:\n{}\
         For each, run `belfry broadcast resume ID` or `belfry broadcast abort ID`.\n",
        format_table(output, &["BROADCAST", "NAME", "TENANT", "ENVIRONMENT"], &rows)
    )
}

/// Reports that nothing is held. This is a success: an earlier run of the same command may have done the work.
fn print_nothing_held(context: &ServerContext, held_view: &HeldView) -> anyhow::Result<Exit> {
    match context.output.format {
        Format::Json => print_json(held_view)?,
        Format::Table => print("No deliveries are held: no hold was placed, or it has already been released.\n")?,
    }
    Ok(Exit::Ok)
}

impl StoreAccess {
    /// Fetches the remaining pages and merges them into `first_page`.
    async fn fetch_all_held(&self, first_page: HeldView) -> Result<HeldView, CommandError> {
        let mut merged_view = first_page;
        let mut next_cursor = merged_view.next.next_cursor.take();
        while let Some(cursor) = next_cursor {
            let mut page = self.fetch_held_page(Some(cursor)).await?;
            next_cursor = page.next.next_cursor.take();
            merge_page(&mut merged_view, page);
        }
        merged_view.next.has_more = false;
        Ok(merged_view)
    }

    async fn fetch_held_page(&self, start_cursor: Option<String>) -> Result<HeldView, CommandError> {
        match self {
            Self::Store(stores) => {
                let preview = stores.offline_hold_service().preview(start_cursor).await.map_err(map_store_error)?;
                Ok(HeldView::new(preview))
            }
            Self::Api(client) => {
                // The cursor contains only letters, digits and dots, so it needs no escaping.
                let query = start_cursor.map(|cursor| format!("?cursor={cursor}")).unwrap_or_default();
                client.get(&format!("/v1/restore{query}")).await?.error_for_status()?.parse("a list of held deliveries")
            }
        }
    }

    async fn release(&self, restored_at: &str) -> Result<(), CommandError> {
        match self {
            Self::Store(stores) => {
                let request = build_hold_request(restored_at, None)?;
                let release_result = stores.offline_hold_service().release(&request).await.map_err(map_store_error)?;
                ReleasedView::new(request.restored_at, release_result).map_err(problem_to_error).map(drop)
            }
            Self::Api(client) => {
                let body = json!({ "restored_at": restored_at }).to_string();
                client.post("/v1/restore/release", None, body).await?.error_for_status().map(drop)
            }
        }
    }

    async fn cancel_page(
        &self,
        restored_at: &str,
        args: &CancelHeldArgs,
        cursor: Option<String>,
    ) -> Result<CancelledView, CommandError> {
        match self {
            Self::Store(stores) => {
                let request = build_hold_request(restored_at, args.why.clone())?;
                let result = stores
                    .offline_hold_service()
                    .cancel(&request, &args.classes, cursor)
                    .await
                    .map_err(map_store_error)?;
                CancelledView::new(result).map_err(problem_to_error)
            }
            Self::Api(client) => cancel_via_api(client, restored_at, args, cursor).await,
        }
    }
}

async fn cancel_via_api(
    client: &Client,
    restored_at: &str,
    args: &CancelHeldArgs,
    cursor: Option<String>,
) -> Result<CancelledView, CommandError> {
    let mut body = json!({ "restored_at": restored_at });
    if !args.classes.is_empty() {
        body["classes"] = args.classes.clone().into();
    }
    for (field, value) in [("why", &args.why), ("cursor", &cursor)] {
        if let Some(value) = value {
            body[field] = value.as_str().into();
        }
    }
    let response = client.post("/v1/restore/cancel", None, body.to_string()).await?;
    response.error_for_status_with_flags(&flag_for_pointer)?.parse("a cancellation result")
}

fn flag_for_pointer(pointer: &str) -> Option<String> {
    match pointer {
        "/why" => Some("--reason".into()),
        _ if pointer.starts_with("/classes") => Some("--class".into()),
        _ => None,
    }
}

fn build_hold_request(restored_at: &str, reason: Option<String>) -> Result<HoldRequest, CommandError> {
    let timestamp: jiff::Timestamp = restored_at
        .parse()
        .map_err(|_| CommandError::new(Exit::Failed, "the store reported an invalid restore time"))?;
    let restored_at = belfry_domain::UnixMs(timestamp.as_millisecond());
    Ok(HoldRequest { requested_by: CLI_ACTOR.into(), restored_at, note: reason.unwrap_or_default() })
}

fn problem_to_error(problem: Problem) -> CommandError {
    CommandError::new(Exit::Failed, problem.detail)
}

fn merge_page(merged_view: &mut HeldView, page: HeldView) {
    let mut counts_by_class_and_channel: BTreeMap<(String, String), HeldCount> = BTreeMap::new();
    for count in merged_view.counted.drain(..).chain(page.counted) {
        let existing = counts_by_class_and_channel.entry((count.class.clone(), count.channel.clone()));
        existing
            .and_modify(|existing| {
                (existing.held, existing.expired) = (existing.held + count.held, existing.expired + count.expired)
            })
            .or_insert(count);
    }
    merged_view.counted = counts_by_class_and_channel.into_values().collect();
    // The timestamps have a fixed length and are in UTC, so they sort correctly as strings.
    merged_view.oldest_due = merged_view.oldest_due.take().into_iter().chain(page.oldest_due).min();
    merged_view.newest_due = merged_view.newest_due.take().max(page.newest_due);
    merged_view.sample.extend(page.sample);
    merged_view.sample.truncate(SAMPLE_SIZE);
}

const fn plain_output() -> OutputStyle {
    OutputStyle { format: Format::Table, colour: false, width: None }
}

async fn cancel_held(
    context: &ServerContext,
    args: &CancelHeldArgs,
    store_access: &StoreAccess,
    restored_at: &str,
) -> anyhow::Result<Exit> {
    let mut totals = CancelledView { cancelled: 0, left: 0, next: NextPage { has_more: true, next_cursor: None } };
    while totals.next.has_more {
        let page =
            store_access.cancel_page(restored_at, args, totals.next.next_cursor.take()).await.map_err(|error| {
                let message = format!(
                    "{error}\nProgress so far: {}Run the same command again to finish.",
                    format_cancelled(&totals)
                );
                if totals.cancelled == 0 { error } else { CommandError { message, ..error } }
            })?;
        totals = CancelledView { cancelled: totals.cancelled + page.cancelled, left: totals.left + page.left, ..page };
        if context.output.format == Format::Table && totals.next.has_more {
            eprintln!("{} cancelled so far", format_delivery_count(totals.cancelled));
        }
    }
    match context.output.format {
        Format::Json => print_json(&json!({
            "restored_at": restored_at, "cancelled": totals.cancelled, "left": totals.left,
        }))?,
        Format::Table => print(&format_cancelled(&totals))?,
    }
    Ok(Exit::Ok)
}

fn format_cancelled(totals: &CancelledView) -> String {
    let still_held_note =
        if totals.left == 0 { String::new() } else { format!("; {} of other classes still held", totals.left) };
    format!("{} cancelled{still_held_note}\n", format_delivery_count(totals.cancelled))
}

fn format_delivery_count(count: u64) -> String {
    plural(count, "delivery", "deliveries")
}

/// Describes when released deliveries are sent. With direct store access, no worker may be running yet.
fn describe_send_time(store_access: &StoreAccess) -> &'static str {
    match store_access {
        StoreAccess::Api(_) => "sending starts now, unless it is paused; check with `belfry pauses list`",
        StoreAccess::Store(_) => "sending starts as soon as a worker is running",
    }
}
