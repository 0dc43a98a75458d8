//! The `cancel` command: cancels one notification, or all that match the filters, page by page.

pub(crate) mod bulk;

use std::path::PathBuf;

use belfry_api::notifications::cancellations::CancellationPage;
use belfry_api::notifications::view::Cancellation;
use belfry_domain::plural;
use clap::Args;
use serde_json::{Value, json};

use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::filters::{NotificationFilters, flag_for_pointer};
use super::terminal::{Format, print, print_json_text};

#[derive(Args)]
pub struct CancelArgs {
    /// Notification id (ntf_…); alternatively, give filters, all of which must match
    id: Option<String>,
    #[command(flatten)]
    filters: NotificationFilters,
    /// Reason to record in the timelines; required with filters, except for a dry run
    #[arg(long = "reason", value_name = "TEXT")]
    why: Option<String>,
    /// Only count what the filters match
    #[arg(long, conflicts_with = "id")]
    dry_run: bool,
    /// Continue an earlier command from the cursor that it printed when it was interrupted
    #[arg(long, conflicts_with = "id")]
    cursor: Option<String>,
    /// Also end the runs of the matching triggers; only with --workflow, --recipient, --reference, --group, --from
    /// and --until. Implied if --workflow is the only filter
    #[arg(long, conflicts_with = "id")]
    runs: bool,
    /// First pause the group, template or class, so that nothing is sent in the meantime
    #[arg(long, conflicts_with_all = ["id", "dry_run"])]
    pause: bool,
    /// Afterwards, write the deliveries that may have arrived to a new .csv or .ndjson file
    #[arg(long, value_name = "FILE", conflicts_with = "id")]
    export: Option<PathBuf>,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    server: ServerArgs,
}

pub async fn run(context: &CommandContext, args: &CancelArgs) -> anyhow::Result<Exit> {
    let filters = args.filters.to_json();
    match (&args.id, filters.is_empty()) {
        (Some(id), true) => {
            cancel_one(context, args, &Client::discover(&args.server, &context.load_config()?)?, id).await
        }
        (None, false) => bulk::run(context, args, &filters).await,
        (Some(_), false) => {
            Err(CommandError::new(Exit::Usage, "specify either a notification id or filters, not both").into())
        }
        // A forgotten argument must not cancel everything.
        (None, true) => Err(CommandError::new(Exit::Usage, "specify a notification id (ntf_…) or a filter").into()),
    }
}

async fn cancel_one(context: &CommandContext, args: &CancelArgs, client: &Client, id: &str) -> anyhow::Result<Exit> {
    if id.starts_with("trg_") || id.starts_with("run_") {
        let message = "this is a workflow's trigger or run; use `belfry workflows cancel` with its cancel key";
        return Err(CommandError::new(Exit::Usage, message).into());
    }
    if id.parse::<belfry_domain::NotificationId>().is_err() {
        return Err(CommandError::new(Exit::Usage, "expected a notification id: ntf_ followed by 24 hex digits").into());
    }
    let body = args.why.as_ref().map_or_else(|| json!({}), |reason| json!({ "why": reason }));
    let path = format!("/v1/notifications/{id}/cancel");
    let response = client.post(&path, None, body.to_string()).await?.error_for_status_with_flags(&flag_for_pointer)?;
    if context.output.format == Format::Json {
        print_json_text(&response.text)?;
        return Ok(Exit::Ok);
    }
    let cancellation: Cancellation = response.parse("a cancellation")?;
    let count_ids = |ids: &[String]| ids.len() as u32;
    let possibly_arrived_deliveries = cancellation
        .notification
        .deliveries
        .iter()
        .filter(|delivery| delivery.may_have_arrived && delivery.state != "sending");
    let totals = CancellationPage {
        notifications: 1,
        cancelled: count_ids(&cancellation.cancelled),
        in_flight: count_ids(&cancellation.in_flight),
        ended: count_ids(&cancellation.ended),
        dead_letters: count_ids(&cancellation.dead_letters),
        out: possibly_arrived_deliveries.count() as u32,
        ..CancellationPage::default()
    };
    print(&format_totals(&totals, false))?;
    Ok(Exit::Ok)
}

fn add_page(totals: &mut CancellationPage, page: CancellationPage) {
    totals.notifications += page.notifications;
    totals.cancelled += page.cancelled;
    totals.cancelled_before += page.cancelled_before;
    totals.in_flight += page.in_flight;
    totals.ended += page.ended;
    totals.dead_letters += page.dead_letters;
    totals.out += page.out;
    totals.runs_cancelled += page.runs_cancelled;
    totals.runs_remaining += page.runs_remaining;
    totals.runs_remaining_partial |= page.runs_remaining_partial;
    totals.paused_broadcasts.extend(page.paused_broadcasts);
    totals.cancelled_triggers.extend(page.cancelled_triggers);
    totals.corrected_run = page.corrected_run;
}

fn totals_json(totals: &CancellationPage, dry_run: bool) -> Value {
    let mut body = json!({
        "dry_run": dry_run, "notifications": totals.notifications, "cancelled": totals.cancelled,
        "cancelled_before": totals.cancelled_before, "in_flight": totals.in_flight, "ended": totals.ended,
        "out": totals.out,
    });
    let counts = [
        ("dead_letters", totals.dead_letters.into()),
        ("runs_cancelled", totals.runs_cancelled),
        ("runs_remaining", totals.runs_remaining),
    ];
    for (name, count) in counts.into_iter().filter(|(_, count)| *count > 0) {
        body[name] = count.into();
    }
    if totals.runs_remaining_partial {
        body["runs_remaining_partial"] = true.into();
    }
    if !totals.paused_broadcasts.is_empty() {
        body["paused_broadcasts"] = json!(totals.paused_broadcasts);
    }
    if !totals.cancelled_triggers.is_empty() {
        body["cancelled_triggers"] = json!(totals.cancelled_triggers);
    }
    body
}

pub(crate) fn format_totals(totals: &CancellationPage, dry_run: bool) -> String {
    let notifications_text = plural(totals.notifications, "notification", "notifications");
    let format_deliveries = |count: u32| plural(count, "delivery", "deliveries");
    let already_cancelled_count = totals.cancelled_before;
    let cancelled_text = match (dry_run, already_cancelled_count) {
        (true, 0) => format!("{} would be cancelled", format_deliveries(totals.cancelled)),
        (true, _) => {
            format!(
                "{} would be cancelled, {already_cancelled_count} already cancelled",
                format_deliveries(totals.cancelled - already_cancelled_count)
            )
        }
        (false, 0) => format!("{} cancelled", format_deliveries(totals.cancelled)),
        (false, _) => {
            format!("{} cancelled ({already_cancelled_count} already cancelled)", format_deliveries(totals.cancelled))
        }
    };
    let verb = if dry_run { "would be" } else { "is" };
    let format_pause_note =
        |id| format!("The broadcast {id} {verb} paused; abort it with: belfry broadcast abort {id}\n");
    let pause_notes: String = totals.paused_broadcasts.iter().map(format_pause_note).collect();
    let triggers_note = match totals.cancelled_triggers.len() {
        0 => String::new(),
        count => {
            let verb = if dry_run { "would be" } else { "are" };
            format!("The unfinished runs of {} {verb} cancelled.\n", plural(count, "trigger", "triggers"))
        }
    };
    let dead_letters_text = match totals.dead_letters {
        0 => String::new(),
        count => format!("{} stopped (will not be redriven), ", plural(count, "dead letter", "dead letters")),
    };
    let in_flight_note = if totals.in_flight > 0 { ", and so may those in flight" } else { "" };
    format!(
        "{notifications_text}: {cancelled_text}, {dead_letters_text}{} in flight (will not be retried), {} already \
         finished; {} in total may have reached a recipient{in_flight_note}\n{pause_notes}{triggers_note}{}",
        totals.in_flight,
        totals.ended.saturating_sub(totals.dead_letters),
        totals.out,
        format_remaining_runs(totals),
    )
}

fn format_remaining_runs(totals: &CancellationPage) -> String {
    let runs = plural(totals.runs_remaining, "workflow run is", "workflow runs are");
    let subject = match (totals.runs_remaining, totals.runs_remaining_partial) {
        (0, false) => return String::new(),
        (0, true) => "Workflow runs may be".to_owned(),
        (_, false) => runs,
        (_, true) => format!("At least {runs}"),
    };
    format!("{subject} unfinished and may send more. To end them, add --runs.\n")
}
