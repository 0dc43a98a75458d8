//! `topics import`: reads the file once to check that it is readable, then again to subscribe its recipients in chunks.
//! An invalid row does not affect the other rows.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use belfry_core::ports::topics::MAX_SUBSCRIBER_CHANGES;
use belfry_domain::plural;
use belfry_tables::{Item, JOINED_ROWS_MESSAGE, Options, Row};
use clap::Args;
use reqwest::StatusCode;
use serde::Serialize;
use serde_json::{Value, json};

use super::TopicArgs;
use super::rows::{RowParser, SCHEMA};
use crate::cli::CommandContext;
use crate::cli::client::Client;
use crate::cli::exit::{CommandError, Exit};
use crate::cli::progress::Progress;
use crate::cli::table_file::{TableArgs, file_error, read_table};
use crate::cli::terminal::{Format, print, print_json};

/// Maximum number of invalid rows and of warnings that the report lists. All invalid rows are counted.
const MAX_LISTED_PROBLEMS: usize = 100;

#[derive(Args)]
pub struct ImportArgs {
    #[command(flatten)]
    pub(super) target: TopicArgs,
    /// A table with a column of recipient ids, named recipient, user_id or id; CSV, .xlsx or JSON, and may be gzipped
    file: PathBuf,
    #[command(flatten)]
    table: TableArgs,
}

#[derive(Serialize)]
struct LineMessage {
    line: u64,
    detail: String,
}

#[derive(Default, Serialize)]
struct Report {
    rows: usize,
    added: usize,
    /// Number of rows whose recipient was already subscribed, or appears in an earlier row.
    already_subscribed: usize,
    invalid: usize,
    errors: Vec<LineMessage>,
    warnings: Vec<LineMessage>,
    unlisted_warnings: usize,
    /// Whether the file's encoding or quoting is damaged, so that rows may have been missed.
    damaged: bool,
}

struct Import<'a> {
    client: &'a Client,
    path: String,
    /// The line and the recipient of each row that has not been sent yet.
    chunk: Vec<(u64, String)>,
    report: Report,
    progress: Progress,
}

pub async fn run(context: &CommandContext, client: &Client, args: &ImportArgs) -> anyhow::Result<Exit> {
    let options = args.table.to_options()?;
    let row_count = check_file(&args.file, &options)?;
    let mut import = Import {
        client,
        path: args.target.subscribers_path(),
        chunk: Vec::new(),
        report: Report::default(),
        progress: Progress::new("rows", Some(row_count)),
    };
    let result = import.send_file(args, &options).await;
    import.progress.finish();
    let mut report = import.report;
    if let Err(error) = result {
        let message = format!("{error}\n{} added so far. Run the same command again to finish.", report.added);
        return Err(CommandError { message, ..error }.into());
    }
    report.errors.sort_by_key(|error| error.line);
    match context.output.format {
        Format::Json => print_json(&report)?,
        Format::Table => print(&report.to_text())?,
    }
    Ok(if report.invalid > 0 || report.damaged { Exit::Findings } else { Exit::Ok })
}

/// Checks that the file is readable and its id column is unambiguous, and returns the number of rows.
fn check_file(path: &Path, options: &Options) -> Result<usize, CommandError> {
    let mut row_count = 0;
    let mut parser = None;
    for item in read_table(path, &SCHEMA, options)? {
        let item = item?;
        row_count += usize::from(matches!(item, Item::Row(_) | Item::BadRow(_)));
        if let Item::Header(header) = item {
            parser = RowParser::new(header, options);
        } else if let Item::Row(row) = item
            && let Some(parser) = &parser
        {
            parser.check_unambiguous(&row).map_err(|reason| file_error(path, reason))?;
        }
    }
    Ok(row_count)
}

impl Import<'_> {
    async fn send_file(&mut self, args: &ImportArgs, options: &Options) -> Result<(), CommandError> {
        let mut parser = None;
        for item in read_table(&args.file, &SCHEMA, options)? {
            match item? {
                Item::Header(header) => {
                    let line = header.line;
                    parser = RowParser::new(header, options);
                    if let Some(warning) = parser.as_ref().and_then(RowParser::column_warning) {
                        self.report.warn(line, warning, false);
                    }
                }
                Item::Row(row) => self.add_row(&row, parser.as_ref()),
                Item::BadRow(problem) => {
                    self.report.rows += 1;
                    self.report.add_invalid_row(problem.line, problem.message);
                }
                Item::Note(note) => self.report.warn(note.line, note.message, note.is_corruption),
                Item::Json { .. } => {}
            }
            if self.chunk.len() == MAX_SUBSCRIBER_CHANGES {
                self.send_chunk().await?;
            }
        }
        self.send_chunk().await
    }

    fn add_row(&mut self, row: &Row, parser: Option<&RowParser>) {
        if row.has_joined_rows {
            self.report.warn(row.line, JOINED_ROWS_MESSAGE.into(), true);
        }
        let warn = |warning| self.report.warn(row.line, warning, false);
        match parser.map_or_else(|| Err("has no recipient".into()), |parser| parser.parse(row, warn)) {
            Ok(Some(id)) => self.chunk.push((row.line, id.to_owned())),
            Ok(None) => return,
            Err(detail) => self.report.add_invalid_row(row.line, detail),
        }
        self.report.rows += 1;
    }

    /// Subscribes the current chunk. If the server rejects some ids (for example, recipients of another region), the
    /// whole request fails, so it is retried without them.
    async fn send_chunk(&mut self) -> Result<(), CommandError> {
        let (client, path, mut rows) = (self.client, self.path.clone(), std::mem::take(&mut self.chunk));
        while !rows.is_empty() {
            let body = json!({"add": rows.iter().map(|(_, id)| id).collect::<Vec<_>>()}).to_string();
            let response = client.retrying().post(&path, None, body).await?;
            if response.status == StatusCode::UNPROCESSABLE_ENTITY
                && self.remove_rejected_rows(&mut rows, &response.body)
            {
                continue;
            }
            let added_count = response.error_for_status()?.body["added"].as_u64().unwrap_or(0);
            let added_count = usize::try_from(added_count).unwrap_or(rows.len());
            self.report.added += added_count;
            self.report.already_subscribed += rows.len().saturating_sub(added_count);
            break;
        }
        self.progress.update(self.report.rows, None);
        Ok(())
    }

    /// Reports and removes the rows that the server's error refers to, and returns whether there were any.
    fn remove_rejected_rows(&mut self, rows: &mut Vec<(u64, String)>, problem: &Value) -> bool {
        let mut rejected_indexes = BTreeSet::new();
        for error in problem["errors"].as_array().into_iter().flatten() {
            let index = error["pointer"].as_str().and_then(|pointer| pointer.strip_prefix("/add/")?.parse().ok());
            if let Some(index) = index.filter(|index: &usize| *index < rows.len())
                && rejected_indexes.insert(index)
            {
                self.report.add_invalid_row(
                    rows[index].0,
                    format!("recipient {}", error["detail"].as_str().unwrap_or_default()),
                );
            }
        }
        for index in rejected_indexes.iter().rev() {
            rows.remove(*index);
        }
        !rejected_indexes.is_empty()
    }
}

impl Report {
    fn add_invalid_row(&mut self, line: u64, detail: String) {
        self.invalid += 1;
        if self.errors.len() < MAX_LISTED_PROBLEMS {
            self.errors.push(LineMessage { line, detail });
        }
    }

    fn warn(&mut self, line: u64, detail: String, is_file_damaged: bool) {
        self.damaged |= is_file_damaged;
        // The first warning of each kind has extra room, so that a frequent kind does not hide the others.
        let is_repeat = self.warnings.iter().any(|warning| warning.detail == detail);
        let limit = if is_repeat { MAX_LISTED_PROBLEMS } else { 2 * MAX_LISTED_PROBLEMS };
        if self.warnings.len() < limit {
            self.warnings.push(LineMessage { line, detail });
        } else {
            self.unlisted_warnings += 1;
        }
    }

    fn to_text(&self) -> String {
        let mut text = String::new();
        for (prefix, messages) in [("warning: ", &self.warnings), ("", &self.errors)] {
            for LineMessage { line, detail } in messages {
                text.push_str(&format!("{prefix}line {line}: {detail}\n"));
            }
        }
        if self.unlisted_warnings > 0 {
            text.push_str(&format!(
                "{} not listed.\n",
                plural(self.unlisted_warnings, "more warning is", "more warnings are")
            ));
        }
        if self.invalid > self.errors.len() {
            text.push_str(&format!("Only {MAX_LISTED_PROBLEMS} of the invalid rows are listed.\n"));
        }
        let Self { added, already_subscribed, invalid, .. } = self;
        let rows = plural(self.rows, "row", "rows");
        text + &format!("{rows}: {added} added, {already_subscribed} already subscribed, {invalid} invalid.\n")
    }
}
