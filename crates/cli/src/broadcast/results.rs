//! Prints a broadcast together with what became of its messages.

use belfry_api::broadcasts::results::{ResultsView, TotalsView};
use belfry_api::broadcasts::view::BroadcastView;
use belfry_client::{Method, Pager, Request};
use serde_json::json;

use super::view::{format_broadcast, format_if_nonzero, join_with_commas};
use super::{BROADCASTS_PATH, BroadcastClient, print_broadcast};
use crate::CommandContext;
use crate::client::{ApiResponse, shell_quote};
use crate::exit::{CommandError, Exit};
use crate::progress::Progress;
use crate::terminal::{Format, print, print_json_text};

/// Without `--all`, counting stops after about this many messages.
const MAX_COUNTED_MESSAGES: u64 = 20_000;

/// Returns [`Exit::Findings`] if no wanted message has been sent or still can be.
pub(super) async fn print_with_results(
    context: &CommandContext,
    client: &BroadcastClient,
    response: &ApiResponse,
    counts_all: bool,
) -> anyhow::Result<Exit> {
    let broadcast: BroadcastView = response.parse("a broadcast")?;
    let mut progress = Progress::new("messages", None);
    let results = count_results(client, &broadcast.id, counts_all, &mut progress).await;
    progress.finish();
    let has_missed_all = results
        .as_ref()
        .is_ok_and(|results| results.missed > 0 && results.missed + results.not_wanted == total(results));
    match (results, context.output.format) {
        // The history database may be unavailable.
        (Err(error), _) => {
            eprintln!("warning: the messages could not be counted: {error}");
            return print_broadcast(context, response);
        }
        (Ok(results), Format::Json) => {
            let mut body = response.body.clone();
            body["results"] = json!(results);
            print_json_text(&body.to_string())?;
        }
        (Ok(results), Format::Table) => print(&(format_broadcast(&broadcast) + &format_results(&broadcast, &results)))?,
    }
    Ok(if has_missed_all { Exit::Findings } else { Exit::Ok })
}

async fn count_results(
    client: &BroadcastClient,
    id: &str,
    counts_all: bool,
    progress: &mut Progress,
) -> Result<ResultsView, CommandError> {
    let request = Request::from_path(Method::GET, &format!("{BROADCASTS_PATH}/{id}/results"));
    let mut pager = Pager::default();
    let mut sum = ResultsView::default();
    while (counts_all || total(&sum) < MAX_COUNTED_MESSAGES)
        && let Some(response) = client.client.next_page(&mut pager, &request, |_| None).await?
    {
        let page: ResultsView = response.parse("a broadcast's results")?;
        sum = ResultsView {
            sent: sum.sent + page.sent,
            waiting: sum.waiting + page.waiting,
            missed: sum.missed + page.missed,
            unknown: sum.unknown + page.unknown,
            not_wanted: sum.not_wanted + page.not_wanted,
            category: sum.category.or(page.category),
            totals: sum.totals.or(page.totals),
            ..page
        };
        progress.update(usize::try_from(total(&sum)).unwrap_or(usize::MAX), None);
    }
    Ok(sum)
}

const fn total(results: &ResultsView) -> u64 {
    results.sent + results.waiting + results.missed + results.unknown + results.not_wanted
}

fn format_totals(broadcast: &BroadcastView, totals: &TotalsView) -> String {
    let counts = join_with_commas([
        Some(format!("{} sent", totals.sent)),
        format_if_nonzero(totals.delivered, "of them confirmed as delivered"),
        format_if_nonzero(broadcast.progress.accepted.saturating_sub(totals.sent), "not sent, or not yet"),
    ]);
    format!(
        "All {} messages: {counts}\n  These are counters. They count each channel, count a bounced email as sent, and lack \
         the last seconds of a node that was killed.\n",
        broadcast.progress.accepted
    )
}

fn format_results(broadcast: &BroadcastView, results: &ResultsView) -> String {
    let counted = total(results);
    let uncounted = broadcast.progress.accepted.saturating_sub(counted);
    if counted + uncounted == 0 {
        return String::new();
    }
    let rejected_count = broadcast.progress.refused + broadcast.progress.differing;
    let counts = join_with_commas([
        Some(format!("{} sent, {} waiting, {} missed", results.sent, results.waiting, results.missed)),
        format_if_nonzero(rejected_count, "more missed because the row was rejected"),
        format_if_nonzero(results.unknown, "with an unknown outcome"),
        format_if_nonzero(results.not_wanted, "cancelled or opted out"),
        format_if_nonzero(uncounted, "no longer on record").filter(|_| !results.next.has_more),
    ]);
    let mut text = if results.next.has_more {
        let totals = results.totals.as_ref().map(|totals| format_totals(broadcast, totals)).unwrap_or_default();
        let command = format!("belfry broadcast show {} --all", broadcast.id);
        format!("{totals}The latest {counted} messages: {counts}\nTo count all from their records: {command}\n")
    } else {
        format!("Messages: {counts}\n")
    };
    if results.missed > 0 {
        text.push_str(&format!("To see why: belfry find --group {} --missed\n", shell_quote(&results.group)));
    }
    text
}
