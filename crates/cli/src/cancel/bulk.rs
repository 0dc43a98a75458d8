//! Bulk cancellation by filter. If interrupted, the same command finishes the job; nothing is cancelled twice.

use std::io::{IsTerminal as _, stderr, stdin};

use belfry_api::notifications::cancellations::{CancellationPage, CorrectedRun};
use belfry_api::notifications::view::NotificationView;
use belfry_api::pauses::PauseView;
use belfry_client::{Method, Page, Pager, Request};
use belfry_domain::plural;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::{CancelArgs, add_page, format_totals, totals_json};
use crate::CommandContext;
use crate::client::Client;
use crate::exit::{CommandError, Exit};
use crate::export::ExportWriter;
use crate::filters::flag_for_pointer;
use crate::find::search_request;
use crate::progress::Progress;
use crate::terminal::{Format, ask_yes_no, print, print_json};

const CANCELLATIONS_PATH: &str = "/v1/cancellations";
const PROGRESS_UNIT: &str = "notifications";
/// Filters that can be the target of a pause, narrowest first.
const PAUSABLE_FILTERS: [&str; 4] = ["group", "workflow", "template", "class"];

/// Runs a bulk cancellation page by page.
struct BulkCanceller<'a> {
    client: &'a Client,
    filter: &'a Map<String, Value>,
    reason: Option<&'a str>,
    dry_run: bool,
    ends_runs: bool,
    /// SIGINT listener. Installed only after the confirmation prompt, so that Ctrl-C works normally at the prompt.
    interrupt_signal: Option<Signal>,
}

pub async fn run(context: &CommandContext, args: &CancelArgs, filter: &Map<String, Value>) -> anyhow::Result<Exit> {
    if !args.dry_run && args.why.is_none() {
        return Err(CommandError::new(Exit::Usage, "--reason is required; it is recorded in the timelines").into());
    }
    let client = Client::discover(&args.server, &context.load_config()?)?;
    let export_writer = args.export.as_deref().map(ExportWriter::create).transpose()?;
    let pause = if args.pause { Some(create_pause(&client, args, filter).await?) } else { None };
    let reason = args.why.as_deref();
    let mut canceller =
        BulkCanceller { client: &client, filter, reason, dry_run: true, ends_runs: args.runs, interrupt_signal: None };
    let mut expected_count = None;
    if !args.dry_run && !args.yes && stdin().is_terminal() && stderr().is_terminal() {
        let dry_run_result = canceller.cancel_all_pages(args.cursor.clone(), None).await?;
        let is_confirmed = ask_yes_no(&format!("{}Cancel?", format_totals(&dry_run_result, true)))
            .map_err(|error| CommandError::new(Exit::Failed, format!("standard input: {error}")))?;
        if !is_confirmed {
            let pause_note = if pause.is_some() { "; the pause is still in effect" } else { "" };
            return Err(CommandError::new(Exit::Failed, format!("nothing was cancelled{pause_note}")).into());
        }
        expected_count = Some(dry_run_result.notifications);
    }
    canceller.dry_run = args.dry_run;
    canceller.interrupt_signal = Some(signal(SignalKind::interrupt())?);
    let totals = canceller.cancel_all_pages(args.cursor.clone(), expected_count).await?;
    let exported_row_count = match export_writer {
        Some(export_writer) => Some(canceller.export_deliveries(export_writer).await.map_err(|error| {
            let message = format!(
                "{error}\nNothing was exported, but the rest of the command completed: {}",
                format_totals(&totals, args.dry_run)
            );
            CommandError { message, ..error }
        })?),
        None => None,
    };
    print_report(context, args, &totals, (pause.as_ref(), exported_row_count))
}

/// Ends all runs of a workflow, and cancels its unsent messages.
pub async fn cancel_workflow(client: &Client, name: &str, reason: &str) -> Result<CancellationPage, CommandError> {
    let filter = &Map::from_iter([("workflow".to_owned(), name.into())]);
    let mut canceller =
        BulkCanceller { client, filter, reason: Some(reason), dry_run: false, ends_runs: true, interrupt_signal: None };
    canceller.cancel_all_pages(None, None).await
}

fn print_report(
    context: &CommandContext,
    args: &CancelArgs,
    totals: &CancellationPage,
    (pause, exported_row_count): (Option<&PauseView>, Option<u64>),
) -> anyhow::Result<Exit> {
    let corrected_run_advice = (!args.dry_run && totals.cancelled > 0).then_some(&totals.corrected_run);
    if context.output.format == Format::Json {
        let mut body = totals_json(totals, args.dry_run);
        if let Some(CorrectedRun { code, text }) = corrected_run_advice {
            body["corrected_run"] = json!({ "code": code, "text": text });
        }
        if let Some(pause) = pause {
            body["paused"] = pause.id.as_str().into();
        }
        if let Some(rows) = exported_row_count {
            body["exported"] = rows.into();
        }
        print_json(&body)?;
        return Ok(Exit::Ok);
    }
    let mut text = format_totals(totals, args.dry_run);
    if let Some(CorrectedRun { text: advice, .. }) = corrected_run_advice {
        text.push_str(&format!("{advice}\n"));
    }
    if let (Some(rows), Some(path)) = (exported_row_count, &args.export) {
        let rows = plural(rows, "delivery", "deliveries");
        text.push_str(&format!("{rows} that may have reached a recipient: {}\n", path.display()));
    }
    if let Some(pause) = pause {
        let common_flags = format!("{}{}", context.config_flag(), args.server.to_flags());
        text.push_str(&format!(
            "The pause is still in effect; lift it with: belfry pauses resume {}{common_flags}\n",
            pause.id
        ));
    }
    print(&text)?;
    Ok(Exit::Ok)
}

impl BulkCanceller<'_> {
    /// Processes all remaining pages. `expected_count` is the number of notifications for the progress bar.
    ///
    /// # Errors
    /// The message says how far the cancellation got and how to continue.
    async fn cancel_all_pages(
        &mut self,
        start_cursor: Option<String>,
        expected_count: Option<usize>,
    ) -> Result<CancellationPage, CommandError> {
        let mut body = json!({ "filter": self.filter, "dry_run": self.dry_run });
        if let Some(reason) = self.reason {
            body["why"] = reason.into();
        }
        if self.ends_runs {
            body["runs"] = true.into();
        }
        let request = Request::from_path(Method::POST, CANCELLATIONS_PATH).json(&body);
        let mut pager = Pager::new(start_cursor);
        let mut totals = CancellationPage::default();
        let mut progress_bar = Progress::new(PROGRESS_UNIT, expected_count);
        loop {
            let position = pager.clone();
            let page = self.next_page(&mut pager, &request, "a cancellation").await.map_err(|error| {
                progress_bar.finish();
                self.with_resume_hint(&totals, position.cursor(), error)
            })?;
            let Some(page) = page else { break };
            add_page(&mut totals, page);
            let Some(cursor) = pager.cursor() else { break };
            let resume_hint = (!self.dry_run).then(|| format!("; resume from here with --cursor {cursor}"));
            progress_bar.update(totals.notifications, resume_hint.as_deref());
        }
        progress_bar.finish();
        Ok(totals)
    }

    /// Fetches and parses the next page, unless the user interrupts.
    async fn next_page<T: DeserializeOwned>(
        &mut self,
        pager: &mut Pager,
        request: &Request,
        description: &str,
    ) -> Result<Option<T>, CommandError> {
        let client = self.client;
        let wait_for_interrupt = async {
            match &mut self.interrupt_signal {
                Some(signal) => signal.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            // The in-flight request may still take effect; rerunning the command finds that work already done.
            _ = wait_for_interrupt => Err(CommandError::new(Exit::Failed, "interrupted")),
            response = client.next_page(pager, request, flag_for_pointer) => {
                response?.map(|response| response.parse(description)).transpose()
            }
        }
    }

    fn with_resume_hint(&self, totals: &CancellationPage, cursor: Option<&str>, error: CommandError) -> CommandError {
        // A dry run changes nothing, so resuming from its cursor would skip all earlier pages.
        let has_progress = !self.dry_run && totals.notifications > 0;
        let Some(cursor) = cursor.filter(|_| has_progress) else { return error };
        let message = format!(
            "{error}\nProgress so far: {}Run the same command again to finish; add --cursor {cursor} to resume \
             from this point.",
            format_totals(totals, self.dry_run)
        );
        CommandError { message, ..error }
    }

    /// Returns the ids of the digests that contain this notification and may have arrived or are still being sent.
    async fn possibly_sent_digests<'v>(
        &self,
        notification: &'v NotificationView,
    ) -> Result<Vec<&'v String>, CommandError> {
        let mut digest_ids = Vec::new();
        for id in notification.deliveries.iter().filter_map(|delivery| delivery.folded_into.as_ref()) {
            let path = format!("/v1/notifications/{id}");
            let digest: NotificationView =
                self.client.retrying().get(&path).await?.error_for_status()?.parse("a digest")?;
            if digest.deliveries.iter().any(|delivery| delivery.may_have_arrived || delivery.ended_at.is_none()) {
                digest_ids.push(id);
            }
        }
        Ok(digest_ids)
    }

    /// Exports the deliveries that may have arrived, as of now. Returns the number of rows.
    async fn export_deliveries(&mut self, mut export_writer: ExportWriter) -> Result<u64, CommandError> {
        let mut progress = Progress::new(PROGRESS_UNIT, None);
        let request = search_request(self.filter.clone(), 100);
        let mut pager = Pager::default();
        let mut processed_count = 0;
        while let Some(page) =
            self.next_page::<Page<NotificationView>>(&mut pager, &request, "a page of notifications").await?
        {
            for notification in &page.data {
                export_writer.add_notification(notification, &self.possibly_sent_digests(notification).await?)?;
            }
            processed_count += page.data.len();
            if pager.cursor().is_none() {
                break;
            }
            progress.update(processed_count, None);
        }
        progress.finish();
        export_writer.finish()
    }
}

/// Pauses the group, workflow, template or class that the filters name. If they name several, pauses the narrowest.
async fn create_pause(
    client: &Client,
    args: &CancelArgs,
    filter: &Map<String, Value>,
) -> Result<PauseView, CommandError> {
    let target = PAUSABLE_FILTERS.iter().find_map(|target_kind| Some((*target_kind, filter.get(*target_kind)?)));
    let Some((target_kind, target_name)) = target else {
        return Err(CommandError::new(Exit::Usage, "--pause: requires --group, --workflow, --template or --class"));
    };
    let body = json!({ "what": target_kind, "name": target_name, "why": args.why });
    let response =
        client.post("/v1/pauses", None, body.to_string()).await?.error_for_status_with_flags(&flag_for_pointer)?;
    let pause: PauseView = response.parse("a pause")?;
    let exemptions_text = match pause.lets_through.as_slice() {
        [] => String::new(),
        classes => format!(", except for {}", classes.join(", ")),
    };
    eprintln!("paused: {target_kind} {}{exemptions_text} ({})", target_name.as_str().unwrap_or_default(), pause.id);
    Ok(pause)
}
