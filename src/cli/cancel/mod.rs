//! The `cancel` command: cancels one notification, or all that match the filters, page by page.

mod bulk;

use std::path::PathBuf;

use belfry_domain::plural;
use clap::Args;
use serde::Deserialize;
use serde_json::{Value, json};

use super::CommandContext;
use super::client::{Client, ServerArgs};
use super::exit::{CommandError, Exit};
use super::filters::{NotificationFilters, flag_for_pointer};
use super::terminal::{Format, print, print_json_text};
use super::view::NotificationView;

#[derive(Args)]
pub struct CancelArgs {
    /// Notification id (ntf_…); alternatively, give filters, all of which must match
    id: Option<String>,
    #[command(flatten)]
    filters: NotificationFilters,
    /// Reason to record in the timelines; required with filters, except for a dry run
    #[arg(long = "reason", visible_alias = "why", value_name = "TEXT")]
    why: Option<String>,
    /// Only count what the filters match
    #[arg(long, conflicts_with = "id")]
    dry_run: bool,
    /// Continue an earlier command from the cursor that it printed when it was interrupted
    #[arg(long, conflicts_with = "id")]
    cursor: Option<String>,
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

/// Cancellation totals. All counts except `notifications` are deliveries: `cancelled_before` counts those that were
/// already cancelled, `ended` those already in a terminal state, and `out` those that may have reached a recipient.
#[derive(Default, Deserialize)]
struct CancelTotals {
    notifications: usize,
    cancelled: u64,
    cancelled_before: u64,
    in_flight: u64,
    ended: u64,
    out: u64,
    #[serde(default)]
    paused_broadcasts: Vec<String>,
    #[serde(default)]
    cancelled_triggers: Vec<String>,
}

/// The response to cancelling one notification, with delivery ids by outcome.
#[derive(Deserialize)]
struct CancelResponse {
    notification: NotificationView,
    cancelled: Vec<String>,
    in_flight: Vec<String>,
    ended: Vec<String>,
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
    let cancellation: CancelResponse = response.parse("a cancellation")?;
    let count_ids = |ids: &[String]| ids.len() as u64;
    let possibly_arrived_deliveries = cancellation
        .notification
        .deliveries
        .iter()
        .filter(|delivery| delivery.may_have_arrived && delivery.state != "sending");
    let totals = CancelTotals {
        paused_broadcasts: Vec::new(),
        cancelled_triggers: Vec::new(),
        notifications: 1,
        cancelled: count_ids(&cancellation.cancelled),
        cancelled_before: 0,
        in_flight: count_ids(&cancellation.in_flight),
        ended: count_ids(&cancellation.ended),
        out: possibly_arrived_deliveries.count() as u64,
    };
    print(&totals.to_text(false))?;
    Ok(Exit::Ok)
}

impl CancelTotals {
    fn add_page(&mut self, page: &Self) {
        self.notifications += page.notifications;
        self.cancelled += page.cancelled;
        self.cancelled_before += page.cancelled_before;
        self.in_flight += page.in_flight;
        self.ended += page.ended;
        self.out += page.out;
        self.paused_broadcasts.extend_from_slice(&page.paused_broadcasts);
        self.cancelled_triggers.extend_from_slice(&page.cancelled_triggers);
    }

    fn to_json(&self, dry_run: bool) -> Value {
        let mut body = json!({
            "dry_run": dry_run, "notifications": self.notifications, "cancelled": self.cancelled,
            "cancelled_before": self.cancelled_before, "in_flight": self.in_flight, "ended": self.ended,
            "out": self.out,
        });
        if !self.paused_broadcasts.is_empty() {
            body["paused_broadcasts"] = json!(self.paused_broadcasts);
        }
        if !self.cancelled_triggers.is_empty() {
            body["cancelled_triggers"] = json!(self.cancelled_triggers);
        }
        body
    }

    fn to_text(&self, dry_run: bool) -> String {
        let notifications_text = plural(self.notifications, "notification", "notifications");
        let format_deliveries = |count: u64| plural(count, "delivery", "deliveries");
        let already_cancelled_count = self.cancelled_before;
        let cancelled_text = match (dry_run, already_cancelled_count) {
            (true, 0) => format!("{} would be cancelled", format_deliveries(self.cancelled)),
            (true, _) => {
                format!(
                    "{} would be cancelled, {already_cancelled_count} already cancelled",
                    format_deliveries(self.cancelled - already_cancelled_count)
                )
            }
            (false, 0) => format!("{} cancelled", format_deliveries(self.cancelled)),
            (false, _) => {
                format!("{} cancelled ({already_cancelled_count} already cancelled)", format_deliveries(self.cancelled))
            }
        };
        let verb = if dry_run { "would be" } else { "is" };
        let format_pause_note =
            |id| format!("The broadcast {id} {verb} paused; abort it with: belfry broadcast abort {id}\n");
        let pause_notes: String = self.paused_broadcasts.iter().map(format_pause_note).collect();
        let triggers_note = match self.cancelled_triggers.len() {
            0 => String::new(),
            count => {
                let verb = if dry_run { "would be" } else { "are" };
                format!("The unfinished runs of {} {verb} cancelled.\n", plural(count, "trigger", "triggers"))
            }
        };
        format!(
            "{notifications_text}: {cancelled_text}, {} in flight (will not be retried), {} already finished; {} \
             in total may have reached a recipient\n{pause_notes}{triggers_note}",
            self.in_flight, self.ended, self.out,
        )
    }
}
