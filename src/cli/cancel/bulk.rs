//! Bulk cancellation by filter. If interrupted, the same command finishes the job; nothing is cancelled twice.

use std::io::{IsTerminal as _, stderr, stdin};

use belfry_domain::plural;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::{CancelArgs, CancelTotals};
use crate::cli::CommandContext;
use crate::cli::client::{ApiResponse, Client};
use crate::cli::exit::{CommandError, Exit};
use crate::cli::export::ExportWriter;
use crate::cli::filters::flag_for_pointer;
use crate::cli::progress::Progress;
use crate::cli::terminal::{Format, ask_yes_no, print, print_json};
use crate::cli::view::{NotificationView, Page};

const CANCELLATIONS_PATH: &str = "/v1/cancellations";
const PROGRESS_UNIT: &str = "notifications";
/// Filters that can be the target of a pause, narrowest first.
const PAUSABLE_FILTERS: [&str; 4] = ["group", "workflow", "template", "class"];

#[derive(Deserialize)]
struct CancellationPage {
    #[serde(flatten)]
    tally: CancelTotals,
    next_cursor: Option<String>,
    corrected_run: CorrectedRunAdvice,
}

/// The server's advice on sending a corrected version of the cancelled notifications.
#[derive(Deserialize)]
struct CorrectedRunAdvice {
    code: String,
    text: String,
}

/// The response to creating a pause. `lets_through` lists the classes that are exempt from the pause.
#[derive(Deserialize)]
struct PauseResponse {
    id: String,
    #[serde(default)]
    lets_through: Vec<String>,
}

/// Runs a bulk cancellation page by page.
struct BulkCanceller<'a> {
    client: &'a Client,
    filter: &'a Map<String, Value>,
    reason: Option<&'a str>,
    dry_run: bool,
    /// SIGINT listener. Installed only after the confirmation prompt, so that Ctrl-C works normally at the prompt.
    interrupt_signal: Option<Signal>,
}

/// Progress of a bulk cancellation.
#[derive(Default)]
struct CancelProgress {
    totals: CancelTotals,
    /// Cursor of the next page.
    cursor: Option<String>,
    corrected_run_advice: Option<CorrectedRunAdvice>,
}

pub async fn run(context: &CommandContext, args: &CancelArgs, filter: &Map<String, Value>) -> anyhow::Result<Exit> {
    if !args.dry_run && args.why.is_none() {
        return Err(CommandError::new(Exit::Usage, "--reason is required; it is recorded in the timelines").into());
    }
    let client = Client::discover(&args.server, &context.load_config()?)?;
    let export_writer = args.export.as_deref().map(ExportWriter::create).transpose()?;
    let pause = if args.pause { Some(create_pause(&client, args, filter).await?) } else { None };
    let reason = args.why.as_deref();
    let mut canceller = BulkCanceller { client: &client, filter, reason, dry_run: true, interrupt_signal: None };
    let mut expected_count = None;
    if !args.dry_run && !args.yes && stdin().is_terminal() && stderr().is_terminal() {
        let dry_run_result = canceller.cancel_all_pages(args.cursor.clone(), None).await?;
        let is_confirmed = ask_yes_no(&format!("{}Cancel?", dry_run_result.totals.to_text(true)))
            .map_err(|error| CommandError::new(Exit::Failed, format!("standard input: {error}")))?;
        if !is_confirmed {
            let pause_note = if pause.is_some() { "; the pause is still in effect" } else { "" };
            return Err(CommandError::new(Exit::Failed, format!("nothing was cancelled{pause_note}")).into());
        }
        expected_count = Some(dry_run_result.totals.notifications);
    }
    canceller.dry_run = args.dry_run;
    canceller.interrupt_signal = Some(signal(SignalKind::interrupt())?);
    let result = canceller.cancel_all_pages(args.cursor.clone(), expected_count).await?;
    let exported_row_count = match export_writer {
        Some(export_writer) => Some(canceller.export_deliveries(export_writer).await.map_err(|error| {
            let message = format!(
                "{error}\nNothing was exported, but the rest of the command completed: {}",
                result.totals.to_text(args.dry_run)
            );
            CommandError { message, ..error }
        })?),
        None => None,
    };
    print_report(context, args, &result, (pause.as_ref(), exported_row_count))
}

fn print_report(
    context: &CommandContext,
    args: &CancelArgs,
    result: &CancelProgress,
    (pause, exported_row_count): (Option<&PauseResponse>, Option<u64>),
) -> anyhow::Result<Exit> {
    let corrected_run_advice =
        result.corrected_run_advice.as_ref().filter(|_| !args.dry_run && result.totals.cancelled > 0);
    if context.output.format == Format::Json {
        let mut body = result.totals.to_json(args.dry_run);
        if let Some(CorrectedRunAdvice { code, text }) = corrected_run_advice {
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
    let mut text = result.totals.to_text(args.dry_run);
    if let Some(CorrectedRunAdvice { text: advice, .. }) = corrected_run_advice {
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
    ) -> Result<CancelProgress, CommandError> {
        let mut cancel_progress = CancelProgress { cursor: start_cursor, ..CancelProgress::default() };
        let mut progress_bar = Progress::new(PROGRESS_UNIT, expected_count);
        loop {
            let page = self.cancel_page(cancel_progress.cursor.as_deref()).await;
            let page = page.and_then(|response| response.parse::<CancellationPage>("a cancellation"));
            let page = match page {
                Ok(page) => page,
                Err(error) => {
                    progress_bar.finish();
                    return Err(self.with_resume_hint(&cancel_progress, error));
                }
            };
            cancel_progress.totals.add_page(&page.tally);
            cancel_progress.corrected_run_advice = Some(page.corrected_run);
            cancel_progress.cursor = page.next_cursor;
            let Some(cursor) = &cancel_progress.cursor else { break };
            let resume_hint =
                if self.dry_run { None } else { Some(format!("; resume from here with --cursor {cursor}")) };
            progress_bar.update(cancel_progress.totals.notifications, resume_hint.as_deref());
        }
        progress_bar.finish();
        Ok(cancel_progress)
    }

    async fn cancel_page(&mut self, cursor: Option<&str>) -> Result<ApiResponse, CommandError> {
        let mut body = json!({ "filter": self.filter, "dry_run": self.dry_run });
        for (field, value) in [("why", self.reason), ("cursor", cursor)] {
            if let Some(value) = value {
                body[field] = value.into();
            }
        }
        self.post(CANCELLATIONS_PATH, &body).await
    }

    async fn post(&mut self, path: &str, body: &Value) -> Result<ApiResponse, CommandError> {
        let (client, body) = (self.client, body.to_string());
        let wait_for_interrupt = async {
            match &mut self.interrupt_signal {
                Some(signal) => signal.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            // The in-flight request may still take effect; rerunning the command finds that work already done.
            _ = wait_for_interrupt => Err(CommandError::new(Exit::Failed, "interrupted")),
            response = client.with_retries(|| client.post(path, None, body.clone())) => response?.error_for_status_with_flags(&flag_for_pointer),
        }
    }

    fn with_resume_hint(&self, cancel_progress: &CancelProgress, error: CommandError) -> CommandError {
        // A dry run changes nothing, so resuming from its cursor would skip all earlier pages.
        let has_progress = !self.dry_run && cancel_progress.totals.notifications > 0;
        let Some(cursor) = cancel_progress.cursor.as_ref().filter(|_| has_progress) else { return error };
        let message = format!(
            "{error}\nProgress so far: {}Run the same command again to finish; add --cursor {cursor} to resume \
             from this point.",
            cancel_progress.totals.to_text(self.dry_run)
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
                self.client.with_retries(|| self.client.get(&path)).await?.error_for_status()?.parse("a digest")?;
            if digest.deliveries.iter().any(|delivery| delivery.may_have_arrived || delivery.ended_at.is_none()) {
                digest_ids.push(id);
            }
        }
        Ok(digest_ids)
    }

    /// Exports the deliveries that may have arrived, as of now. Returns the number of rows.
    async fn export_deliveries(&mut self, mut export_writer: ExportWriter) -> Result<u64, CommandError> {
        let mut progress = Progress::new(PROGRESS_UNIT, None);
        let (mut body, mut processed_count) = (Value::from(self.filter.clone()), 0);
        body["limit"] = 100.into();
        loop {
            let page: Page = self.post("/v1/notifications/search", &body).await?.parse("a page of notifications")?;
            for notification in page.items() {
                export_writer.add_notification(notification, &self.possibly_sent_digests(notification).await?)?;
            }
            processed_count += page.items().len();
            let Some(cursor) = page.next_cursor else { break };
            body["cursor"] = cursor.into();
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
) -> Result<PauseResponse, CommandError> {
    let target = PAUSABLE_FILTERS.iter().find_map(|target_kind| Some((*target_kind, filter.get(*target_kind)?)));
    let Some((target_kind, target_name)) = target else {
        return Err(CommandError::new(Exit::Usage, "--pause: requires --group, --workflow, --template or --class"));
    };
    let body = json!({ "what": target_kind, "name": target_name, "why": args.why });
    let response =
        client.post("/v1/pauses", None, body.to_string()).await?.error_for_status_with_flags(&flag_for_pointer)?;
    let pause: PauseResponse = response.parse("a pause")?;
    let exemptions_text = match pause.lets_through.as_slice() {
        [] => String::new(),
        classes => format!(", except for {}", classes.join(", ")),
    };
    eprintln!("paused: {target_kind} {}{exemptions_text} ({})", target_name.as_str().unwrap_or_default(), pause.id);
    Ok(pause)
}
