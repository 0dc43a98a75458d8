//! `suppressions import`: reads the file once to check that it is readable, then again to send one request per row,
//! several at a time. An invalid row does not affect the other rows.

use std::cell::Cell;
use std::path::PathBuf;

use belfry_domain::suppression::SuppressionKind;
use belfry_tables::{ConsentSurvey, Item, JOINED_ROWS_MESSAGE, Options, Row};
use clap::Args;
use futures::stream;
use futures::stream::StreamExt as _;
use reqwest::StatusCode;

use super::super::CommandContext;
use super::super::client::{Client, ServerArgs};
use super::super::consent;
use super::super::exit::{CommandError, Exit};
use super::super::progress::Progress;
use super::super::row_questions;
use super::super::table_file::{TableArgs, read_table};
use super::super::terminal::Format;
use super::batch::{Batch, ChosenRow};
use super::kinds;
use super::report::ImportReport;
use super::rows::{RowParser, SCHEMA};
use super::screening::Verdict;
use super::survey::FileSummary;

/// Maximum number of requests in flight.
const MAX_CONCURRENT_REQUESTS: usize = 16;
const KIND_QUESTION: &str = "Rows that name no kind block every message, including login codes and receipts. Import \
    them as unsubscribes instead?";

#[derive(Args)]
pub struct ImportArgs {
    /// A list of addresses, a provider's export, or a table with the columns address and optionally channel, kind,
    /// category, only_brand, until and note; CSV, .xlsx or JSON, and may be gzipped
    file: PathBuf,
    /// Kind for rows that name none: manual, hard_bounce, complaint or unsubscribe; default: what a consent column
    /// says, or else manual
    #[arg(long, value_parser = parse_kind)]
    kind: Option<SuppressionKind>,
    #[command(flatten)]
    table: TableArgs,
    /// List the values of the file's consent columns and their effects, and store nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    server: ServerArgs,
}

impl ImportArgs {
    pub const fn server(&self) -> &ServerArgs {
        &self.server
    }
}

fn parse_kind(text: &str) -> Result<SuppressionKind, &'static str> {
    kinds::parse(text).ok_or("must be manual, hard_bounce, complaint or unsubscribe")
}

pub async fn run(context: &CommandContext, args: &ImportArgs, client: &Client) -> anyhow::Result<Exit> {
    let mut options = args.table.to_options()?;
    let summarize =
        |options: &Options| FileSummary::from_items(read_table(&args.file, &SCHEMA, options)?, options, args.kind);
    let list_consent = |summary: &FileSummary| consent::to_views(summary.consent_values());
    let mut file_summary = summarize(&options)?;
    if args.dry_run {
        return consent::print_dry_run(context.output.format, file_summary.rows, &list_consent(&file_summary));
    }
    while row_questions::ask_about_hidden_rows(file_summary.hidden_rows, &mut options)?
        || consent::ask_and_apply(&list_consent(&file_summary), &mut options)?
    {
        file_summary = summarize(&options)?;
    }
    let mut report = ImportReport::new(context.output.format);
    report.consent = list_consent(&file_summary);
    file_summary.consent.unused_answer_warnings(&options).iter().for_each(|warning| report.warn(1, warning));
    if context.output.format == Format::Table {
        eprint!("{}", consent::format_values(&report.consent));
    }
    options.date_order = options.date_order.or(file_summary.date_order);
    let mut import = Import {
        parser: None,
        answered_kind: ask_for_kind(args, &options, &file_summary.consent)?,
        batch: Batch::default(),
        consent: file_summary.consent,
        report,
        progress: Progress::new("rows", Some(file_summary.rows)),
    };
    let result = import.send_file(args, &options, client).await;
    import.progress.finish();
    if let Err(error) = result {
        let summary = import.report.summary();
        let message = format!("{error}\nProgress so far: {summary}Run the same command again to finish.");
        return Err(CommandError { message, ..error }.into());
    }
    import.report.print()
}

/// On a terminal, asks for the kind of the rows that would otherwise block every class by default.
fn ask_for_kind(
    args: &ImportArgs,
    options: &Options,
    survey: &ConsentSurvey,
) -> Result<Option<SuppressionKind>, CommandError> {
    if args.kind.is_some() || !consent::can_ask() {
        return Ok(None);
    }
    let mut parser = None;
    for item in read_table(&args.file, &SCHEMA, options)? {
        match item? {
            Item::Header(header) => parser = Some(RowParser::new(header, options, None)),
            Item::Row(row) if parser.as_ref().is_some_and(|parser| parser.imports_with_default_kind(&row, survey)) => {
                let is_opt_out = consent::ask_without_default(KIND_QUESTION, "--kind")?;
                return Ok(Some(if is_opt_out { SuppressionKind::Unsubscribe } else { SuppressionKind::Manual }));
            }
            _ => {}
        }
    }
    Ok(None)
}

struct Import<'o> {
    /// The kind that the user chose for the rows without one.
    answered_kind: Option<SuppressionKind>,
    /// Set once a header has been read.
    parser: Option<RowParser<'o>>,
    batch: Batch,
    consent: ConsentSurvey,
    report: ImportReport,
    progress: Progress,
}

impl<'o> Import<'o> {
    async fn send_file(
        &mut self,
        args: &ImportArgs,
        options: &'o Options,
        client: &Client,
    ) -> Result<(), CommandError> {
        for item in read_table(&args.file, &SCHEMA, options)? {
            match item? {
                Item::Header(header) => {
                    let parser = self.parser.insert(RowParser::new(header, options, args.kind));
                    parser.label_consent_columns(&self.report.consent);
                    self.report.add_columns(parser.header());
                }
                Item::Row(row) => self.add_row(&row),
                Item::BadRow(problem) => {
                    for row in problem.alignments.iter().flat_map(|rows| rows.iter()) {
                        if self.parser.as_ref().is_some_and(|parser| parser.parse(row).is_ok()) {
                            self.add_row(row);
                        }
                    }
                    self.report.add_error(problem.line, problem.message);
                }
                Item::Note(note) => {
                    self.report.is_damaged |= note.is_corruption;
                    self.report.warn(note.line, &row_questions::with_flag(&note.message));
                }
                Item::Json { .. } => {}
            }
            if self.batch.is_full() {
                self.send_batch(client).await?;
            }
        }
        self.send_batch(client).await
    }

    fn add_row(&mut self, row: &Row) {
        let Some(parser) = &self.parser else { return };
        if row.has_joined_rows {
            // Import the row although the file is malformed here: its own address is intact, and skipping it would
            // leave that address unsuppressed.
            self.report.is_damaged = true;
            self.report.warn(row.line, JOINED_ROWS_MESSAGE);
        }
        if let Some(request) = parser.restore_request(row) {
            return self.batch.add_exported(row.line, request.to_string());
        }
        match parser.parse(row) {
            Ok(mut request) => match parser.screen(row, &request, &self.consent) {
                Verdict::Import { warnings } => {
                    if let Some(kind) = self.answered_kind.filter(|_| request.has_default_kind) {
                        request.kind = kind;
                        request.has_default_kind = false;
                    }
                    request.warnings.iter().chain(&warnings).for_each(|warning| self.report.warn(row.line, warning));
                    self.report.duplicate_count += usize::from(!self.batch.add(row.line, &request));
                }
                Verdict::Skip { warning } => {
                    self.report.skipped_count += 1;
                    self.report.warn(row.line, &warning);
                }
                Verdict::Undecided { warning } => {
                    self.report.skipped_count += 1;
                    self.report.may_lack_opt_outs = true;
                    self.report.warn(row.line, &warning);
                }
            },
            Err(detail) => self.report.add_error(row.line, detail),
        }
    }

    async fn send_batch(&mut self, client: &Client) -> Result<(), CommandError> {
        // After a failure no new request starts, but those in flight are still awaited so that the counts are accurate.
        let is_aborted = Cell::new(false);
        let submit_row = |ChosenRow { line, body, marketing_body, .. }| async move {
            let client = client.retrying();
            if let Some(marketing_body) = marketing_body {
                let result = client.post(super::SUPPRESSIONS_PATH, None, marketing_body).await;
                if !result.as_ref().is_ok_and(|response| response.status == StatusCode::UNPROCESSABLE_ENTITY) {
                    return (line, result);
                }
            }
            (line, client.post(super::SUPPRESSIONS_PATH, None, body).await)
        };
        let rows = self.batch.take().into_iter().take_while(|_| !is_aborted.get());
        let mut responses = stream::iter(rows.map(submit_row)).buffer_unordered(MAX_CONCURRENT_REQUESTS);
        let mut first_error = None;
        while let Some((line, result)) = responses.next().await {
            match result.and_then(|response| self.report.record_response(line, response)) {
                Ok(()) => self.progress.update(self.report.row_count(), None),
                Err(error) => {
                    is_aborted.set(true);
                    first_error.get_or_insert(error);
                }
            }
        }
        first_error.map_or(Ok(()), Err)
    }
}
