//! Imports a file with one recipient per row. Reads it once to check that it is readable, then again to send its rows
//! in chunks. An invalid row does not affect the other rows.

pub mod ids;
pub mod opt_outs;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::BuildHasher as _;
use std::path::{Path, PathBuf};

use belfry_api::broadcasts::view::ConsentValueView;
use belfry_domain::{ChannelKind, plural};
use belfry_tables::{
    ColumnFacts, Consent, ConsentColumn, ConsentSurvey, Effect, Header, Item, JOINED_ROWS_MESSAGE, Options, Row,
    RowChoice, RowQuestion, Schema,
};
use clap::Args;
use futures::future::try_join_all;
use reqwest::StatusCode;
use serde::Serialize;
use serde_json::{Value, json};

use self::ids::{CHOOSE_COLUMN_HINT, IdParser};
use self::opt_outs::{OptOut, OptOutResult};
use crate::CommandContext;
use crate::client::Client;
use crate::consent;
use crate::exit::{CommandError, Exit};
use crate::progress::Progress;
use crate::row_questions;
use crate::table_file::{TableArgs, file_error, read_table};
use crate::terminal::{Format, print, print_json};

/// Maximum number of invalid rows and of warnings that the report lists. All invalid rows are counted.
const MAX_LISTED_PROBLEMS: usize = 100;

const MAX_CONCURRENT_REQUESTS: usize = 16;
const MAX_CHUNK_ROWS: usize = 1_000;
/// With one more row, still below the API's limit for a body.
const MAX_CHUNK_BYTES: usize = 512 * 1024;

const NO_ADDRESS_WARNING: &str = "no email address or phone number was stored from any row; if a column holds them, \
    use --map COLUMN=email or --map COLUMN=phone";
const OTHER_CHANNEL_WARNING: &str =
    "says no, but the recipient accepts email and is subscribed; store the opt-out with belfry recipients import";
const OTHER_DEVICE_WARNING: &str =
    "the channel stays on despite this opt-out, because the recipient has another live device";

/// What the rows become.
pub trait Target {
    /// What the first pass over the file learns about its columns.
    type Survey: Default;

    const SCHEMA: &'static Schema;
    /// The request's field for the list of items.
    const LIST_FIELD: &'static str;
    /// The counts in the response. One more, which it need not have, takes the remaining rows.
    const COUNTS: &'static [&'static str];
    const REMAINDER: &'static str;
    /// Whether a recipient who has opted out is imported with their opt-out. Otherwise all their rows are skipped.
    const STORES_OPT_OUTS: bool;
    /// Whether to refuse a row that repeats an id with other values, which would mix two people.
    const REFUSES_CONFLICTS: bool = false;
    /// Whether to warn if no stored item has an `email` or a `phone`.
    const EXPECTS_ADDRESSES: bool = false;

    fn path(&self) -> String;

    /// See [`Options::json_paths`].
    fn json_paths(&self) -> Vec<String> {
        Vec::new()
    }

    fn header_warning(&self, _header: &Header) -> Option<String> {
        None
    }

    /// Says what is missed in a known kind of export.
    fn format_warning(&self, _header: &Header) -> Option<&'static str> {
        None
    }

    /// Whether a person has several rows by design, so that they are no conflict.
    fn has_rows_per_person(&self, _header: &Header) -> bool {
        false
    }

    /// Returns the row's opt-out, if the target knows of one that no opt-out column states.
    fn opt_out(&self, _id: &str, _header: &Header, _row: &Row, _survey: &Self::Survey) -> Option<OptOut> {
        None
    }

    /// Returns the number of rows whose device is left out because it cannot be reached.
    fn unreachable_devices(&self, _survey: &Self::Survey) -> u64 {
        0
    }

    /// Returns what was asked for and is in no row.
    fn file_warnings(&self, _survey: &Self::Survey) -> Vec<String> {
        Vec::new()
    }

    fn observe(&self, _header: &Header, _row: &Row, _survey: &mut Self::Survey) {}

    fn item(&self, id: &str, header: &Header, row: &Row, survey: &Self::Survey, warn: impl FnMut(String)) -> Value;
}

#[derive(Args)]
pub struct FileArgs {
    /// A table with a column of recipient ids, named recipient, user_id or id; CSV, .xlsx or JSON, and may be gzipped
    file: PathBuf,
    #[command(flatten)]
    pub table: TableArgs,
    /// List the values of the file's consent columns and their effects, and store nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct LineMessage {
    line: u64,
    detail: String,
}

#[derive(Default, Serialize)]
struct Report {
    rows: usize,
    #[serde(flatten)]
    counts: BTreeMap<&'static str, usize>,
    skipped: usize,
    invalid: usize,
    /// The number of rows whose opt-outs were stored.
    opted_out: usize,
    /// The numbers of devices, by what happened to them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    devices: BTreeMap<String, u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    consent: Vec<ConsentValueView>,
    errors: Vec<LineMessage>,
    warnings: Vec<LineMessage>,
    unlisted_warnings: usize,
    /// Whether the file's encoding or quoting is damaged, so that rows may have been missed.
    damaged: bool,
}

/// The result of the first pass over the file.
#[derive(Default)]
struct FileCheck<S> {
    row_count: usize,
    hidden_row_count: u64,
    /// The recipients to skip, each with the name of the column in which they have opted out.
    skipped_ids: HashMap<String, String>,
    consent: ConsentSurvey,
    survey: S,
}

/// Returns what becomes of a row with this consent. Leaving a person out of a topic costs them its messages, but without
/// a profile they get no login codes either. So a profile is left out only if the column's name says what it is about.
fn consent_effect<T: Target>(column: ColumnFacts, consent: Consent) -> Effect {
    let may_be_opt_out = if T::STORES_OPT_OUTS { column.is_certain } else { column.is_about_consent };
    match consent {
        Consent::Subscribed | Consent::Neutral => Effect::Import,
        Consent::Unanswered if T::STORES_OPT_OUTS || !column.may_be_opt_out(consent) => Effect::Import,
        Consent::Unknown if !may_be_opt_out => Effect::Import,
        _ if consent.is_opt_out() && T::STORES_OPT_OUTS => Effect::Suppress,
        _ => Effect::Skip,
    }
}

/// Returns the consent columns that decide about a row. A topic has no channel, so someone who has agreed to email
/// joins it although they have not agreed to texts.
fn deciding_columns<'p, T: Target>(
    parser: &'p IdParser,
    row: &Row,
) -> impl Iterator<Item = &'p ConsentColumn> + use<'p, T> {
    let agrees_to_email = |column: &ConsentColumn| {
        column.is_opt_in()
            && column.applies_to(ChannelKind::Email)
            && column.read(row.cell(column.index)) == Consent::Subscribed
    };
    let email_decides = !T::STORES_OPT_OUTS && parser.consent_columns.iter().any(agrees_to_email);
    parser
        .consent_columns
        .iter()
        .filter(move |column| !email_decides || !column.is_opt_in() || column.applies_to(ChannelKind::Email))
}

/// Warns of the row's consent values that are not understood, and returns whether one of them leaves it out.
fn is_undecided<T: Target>(parser: &IdParser, row: &Row, survey: &ConsentSurvey, mut warn: impl FnMut(String)) -> bool {
    let mut is_skipped = false;
    for column in deciding_columns::<T>(parser, row) {
        let Some(consent) = survey.read(column, row.cell(column.index)).filter(|consent| consent.is_undecided()) else {
            continue;
        };
        let finding = if consent == Consent::Unknown { ConsentColumn::UNRECOGNIZED } else { ConsentColumn::UNANSWERED };
        let skips = consent_effect::<T>(survey.facts(column), consent) == Effect::Skip;
        let outcome = if skips { "so the row was skipped" } else { "which does not count as an opt-out" };
        warn(format!("{} {finding}, {outcome}; {}", column.name, consent::ANSWER_HINT));
        is_skipped |= skips;
    }
    is_skipped
}

struct Import<'a, T: Target> {
    client: &'a Client,
    target: &'a T,
    file_check: FileCheck<T::Survey>,
    /// The line and the item of each row that has not been sent yet.
    chunk: Vec<(u64, Value)>,
    chunk_bytes: usize,
    /// The opt-outs that have not been sent yet.
    opt_outs: Vec<OptOut>,
    first_stored_line: Option<u64>,
    has_stored_address: bool,
    /// The line and the item's hash of each id's first row.
    first_rows: HashMap<String, (u64, u64)>,
    /// The line and the id's hash of each email address's first row, by the address's hash.
    first_emails: HashMap<u64, (u64, u64)>,
    report: Report,
    progress: Progress,
}

pub async fn run<T: Target>(
    context: &CommandContext,
    client: &Client,
    args: &FileArgs,
    target: &T,
) -> anyhow::Result<Exit> {
    let mut options = args.table.to_options()?;
    options.json_paths = target.json_paths();
    let list_consent = |check: &FileCheck<T::Survey>| consent::to_views(check.consent.values(consent_effect::<T>));
    let mut file_check = check_file(target, &args.file, &options)?;
    if args.dry_run {
        return consent::print_dry_run(context.output.format, file_check.row_count, &list_consent(&file_check));
    }
    while row_questions::ask_about_hidden_rows(file_check.hidden_row_count, &mut options)?
        || consent::ask_and_apply(&list_consent(&file_check), &mut options)?
    {
        file_check = check_file(target, &args.file, &options)?;
    }
    let consent_values = list_consent(&file_check);
    if context.output.format == Format::Table {
        eprint!("{}", consent::format_values(&consent_values));
    }
    let progress = Progress::new("rows", Some(file_check.row_count));
    let count_names = [T::COUNTS, &[T::REMAINDER]].concat();
    let mut import = Import {
        client,
        target,
        file_check,
        chunk: Vec::new(),
        chunk_bytes: 0,
        opt_outs: Vec::new(),
        first_stored_line: None,
        has_stored_address: false,
        first_rows: HashMap::new(),
        first_emails: HashMap::new(),
        report: Report { counts: count_names.iter().map(|name| (*name, 0)).collect(), ..Report::default() },
        progress,
    };
    let result = import.send_file(args, &options).await;
    import.progress.finish();
    let mut report = Report { consent: consent_values, ..import.report };
    if let Err(error) = result {
        let message =
            format!("{error}\n{} so far. Run the same command again to finish.", report.describe_counts(T::COUNTS));
        return Err(CommandError { message, ..error }.into());
    }
    if let count @ 1.. = target.unreachable_devices(&import.file_check.survey) {
        report.devices.insert("unreachable".into(), count);
    }
    report.errors.sort_by_key(|error| error.line);
    match context.output.format {
        Format::Json => print_json(&report)?,
        Format::Table => print(&report.to_text(&count_names))?,
    }
    // A skipped row may be the opt-out of someone who is stored already, and who would keep getting messages.
    let values = import.file_check.consent.values(consent_effect::<T>);
    let has_questions =
        values.iter().any(|value| value.undecided && value.effect == Effect::Skip && !value.is_empty_cell());
    Ok(if report.invalid > 0 || report.damaged || has_questions { Exit::Findings } else { Exit::Ok })
}

/// Checks that the file is readable and its id column is unambiguous.
fn check_file<T: Target>(target: &T, path: &Path, options: &Options) -> Result<FileCheck<T::Survey>, CommandError> {
    let mut check = FileCheck::<T::Survey>::default();
    let mut parser = None;
    for item in read_table(path, T::SCHEMA, options)? {
        let item = item?;
        check.row_count += usize::from(matches!(item, Item::Row(_) | Item::BadRow(_)));
        if let Item::Header(header) = item {
            parser = IdParser::new(header, options);
        } else if let Item::Row(row) = item
            && let Some(parser) = &parser
        {
            parser.check_unambiguous(&row).map_err(|reason| file_error(path, reason))?;
            check.hidden_row_count += u64::from(row.is_hidden);
            target.observe(&parser.header, &row, &mut check.survey);
            for column in deciding_columns::<T>(parser, &row) {
                check.consent.observe(column, &row);
            }
            if !T::STORES_OPT_OUTS
                && let Some(column) = deciding_columns::<T>(parser, &row).find(|column| column.opts_out(&row))
                && let Ok(Some(id)) = parser.parse(&row, drop)
            {
                check.skipped_ids.insert(id.to_owned(), column.name.clone());
            }
        }
    }
    Ok(check)
}

impl<T: Target> Import<'_, T> {
    async fn send_file(&mut self, args: &FileArgs, options: &Options) -> Result<(), CommandError> {
        let mut parser = None;
        for item in read_table(&args.file, T::SCHEMA, options)? {
            match item? {
                Item::Header(header) => {
                    let line = header.line;
                    let warnings =
                        [self.target.format_warning(&header).map(str::to_owned), self.target.header_warning(&header)];
                    parser = IdParser::new(header, options);
                    for warning in
                        warnings.into_iter().flatten().chain(parser.as_ref().and_then(IdParser::column_warning))
                    {
                        // Each record of a JSON file has a header of its own.
                        if self.report.warnings.iter().all(|known| known.detail != warning) {
                            self.report.warn(line, warning, false);
                        }
                    }
                }
                Item::Row(row) => self.add_row(&row, parser.as_ref(), options),
                Item::BadRow(problem) => {
                    self.report.rows += 1;
                    self.report.add_invalid_row(problem.line, problem.message);
                }
                Item::Note(note) => {
                    self.report.warn(note.line, row_questions::with_flag(&note.message), note.is_corruption)
                }
                Item::Json { .. } => {}
            }
            if self.chunk.len().max(self.opt_outs.len()) >= MAX_CHUNK_ROWS || self.chunk_bytes >= MAX_CHUNK_BYTES {
                self.send_chunk().await?;
            }
        }
        self.send_chunk().await?;
        if let Some(line) = self.first_stored_line.filter(|_| T::EXPECTS_ADDRESSES && !self.has_stored_address) {
            self.report.warn(line, NO_ADDRESS_WARNING.into(), false);
        }
        let unused_answers = self.file_check.consent.unused_answer_warnings(options);
        for warning in self.target.file_warnings(&self.file_check.survey).into_iter().chain(unused_answers) {
            self.report.warn(self.first_stored_line.unwrap_or(1), warning, false);
        }
        Ok(())
    }

    fn add_row(&mut self, row: &Row, parser: Option<&IdParser>, options: &Options) {
        if row.has_joined_rows {
            self.report.warn(row.line, JOINED_ROWS_MESSAGE.into(), true);
        }
        let mut warn = |warning| self.report.warn(row.line, warning, false);
        let item = parser.ok_or_else(|| format!("has no recipient; {CHOOSE_COLUMN_HINT}")).and_then(|parser| {
            let Some(id) = parser.parse(row, &mut warn)? else { return Ok(None) };
            if let Some(column) = self.file_check.skipped_ids.get(id) {
                warn(format!("{column} says that the recipient has opted out, so the row was skipped"));
                return Ok(None);
            }
            if !T::STORES_OPT_OUTS
                && let Some(column) = parser.opt_outs(row).next()
            {
                warn(format!("{} {OTHER_CHANNEL_WARNING}", column.name));
            }
            let is_undecided = is_undecided::<T>(parser, row, &self.file_check.consent, &mut warn);
            let item = self.target.item(id, &parser.header, row, &self.file_check.survey, warn);
            for column in parser.opt_outs(row).filter(|_| T::STORES_OPT_OUTS) {
                self.opt_outs.extend(OptOut::from_column(row, &item, column));
            }
            self.opt_outs.extend(self.target.opt_out(id, &parser.header, row, &self.file_check.survey));
            // The opt-outs in the row's other columns are stored all the same.
            if is_undecided || (row.is_hidden && options.row_choice(RowQuestion::Hidden) == Some(RowChoice::Skip)) {
                return Ok(None);
            }
            if T::REFUSES_CONFLICTS && !self.target.has_rows_per_person(&parser.header) {
                let hash = self.first_rows.hasher().hash_one(&item);
                let (line, first_hash) = *self.first_rows.entry(id.to_owned()).or_insert((row.line, hash));
                if hash != first_hash {
                    // The profile keeps the first row's addresses, so the opt-out must also name the recipient.
                    for column in parser.opt_outs(row) {
                        self.opt_outs.extend(OptOut::from_column(row, &json!({"id": id}), column));
                    }
                    return Err(format!("repeats the id of line {line} with other values"));
                }
            }
            Ok(Some(item))
        });
        match item {
            Ok(Some(item)) => {
                self.warn_of_shared_email(row.line, &item);
                self.chunk_bytes += item.to_string().len();
                self.chunk.push((row.line, item));
            }
            Ok(None) => self.report.skipped += 1,
            Err(detail) => self.report.add_invalid_row(row.line, detail),
        }
        self.report.rows += 1;
    }

    fn warn_of_shared_email(&mut self, line: u64, item: &Value) {
        let Some(email) = item["email"].as_str() else { return };
        let email_hash = self.first_emails.hasher().hash_one(email.to_lowercase());
        let id_hash = self.first_emails.hasher().hash_one(&item["id"]);
        let (first_line, first_id_hash) = *self.first_emails.entry(email_hash).or_insert((line, id_hash));
        if first_id_hash != id_hash {
            let warning =
                format!("has the email address of line {first_line} under another id, so it gets the messages of both");
            self.report.warn(line, warning, false);
        }
    }

    /// Stores the opt-outs before their profiles, so that an interrupted import makes nobody reachable who has opted out.
    async fn send_opt_outs(&mut self) -> Result<(), CommandError> {
        let client = self.client.retrying();
        let opt_outs = std::mem::take(&mut self.opt_outs);
        let mut stored_lines = BTreeSet::from_iter(opt_outs.iter().map(|opt_out| opt_out.line));
        for batch in opt_outs.chunks(MAX_CONCURRENT_REQUESTS) {
            let results = try_join_all(batch.iter().map(|opt_out| opt_out.store(&client))).await?;
            for (opt_out, result) in batch.iter().zip(results) {
                match result {
                    OptOutResult::HasOtherDevice => {
                        stored_lines.remove(&opt_out.line);
                        self.report.warn(opt_out.line, OTHER_DEVICE_WARNING.into(), false);
                    }
                    OptOutResult::Refused(reason) if stored_lines.remove(&opt_out.line) => {
                        self.chunk.retain(|(line, _)| *line != opt_out.line);
                        self.report.add_invalid_row(opt_out.line, format!("its opt-out was not stored: {reason}"));
                    }
                    _ => {}
                }
            }
        }
        self.report.opted_out += stored_lines.len();
        Ok(())
    }

    /// Sends the current chunk. If the server rejects some rows (for example, recipients of another region), the
    /// whole request fails, so it is retried without them.
    async fn send_chunk(&mut self) -> Result<(), CommandError> {
        self.send_opt_outs().await?;
        let mut rows = std::mem::take(&mut self.chunk);
        self.chunk_bytes = 0;
        while !rows.is_empty() {
            let body = json!({T::LIST_FIELD: rows.iter().map(|(_, item)| item).collect::<Vec<_>>()}).to_string();
            let response = self.client.retrying().post(&self.target.path(), None, body).await?;
            if response.status == StatusCode::UNPROCESSABLE_ENTITY
                && self.remove_rejected_rows(&mut rows, &response.body)
            {
                continue;
            }
            let counts = response.error_for_status()?.body;
            self.first_stored_line.get_or_insert(rows[0].0);
            self.has_stored_address |=
                rows.iter().any(|(_, item)| ["email", "phone", "devices"].iter().any(|name| item.get(name).is_some()));
            for (name, count) in counts["devices"].as_object().into_iter().flatten() {
                *self.report.devices.entry(name.clone()).or_default() += count.as_u64().unwrap_or(0);
            }
            let mut remainder = rows.len();
            for name in T::COUNTS {
                let count = counts[*name].as_u64().and_then(|count| usize::try_from(count).ok()).unwrap_or(0);
                *self.report.counts.entry(name).or_default() += count;
                remainder = remainder.saturating_sub(count);
            }
            *self.report.counts.entry(T::REMAINDER).or_default() += remainder;
            break;
        }
        self.progress.update(self.report.rows, None);
        Ok(())
    }

    /// Reports and removes the rows that the server's error refers to, and returns whether there were any.
    fn remove_rejected_rows(&mut self, rows: &mut Vec<(u64, Value)>, problem: &Value) -> bool {
        let mut rejected_indexes = BTreeSet::new();
        for error in problem["errors"].as_array().into_iter().flatten() {
            let mut segments = error["pointer"].as_str().unwrap_or_default().splitn(4, '/');
            let index = segments.nth(2).and_then(|index| index.parse().ok());
            if let Some(index) = index.filter(|index: &usize| *index < rows.len())
                && rejected_indexes.insert(index)
            {
                self.report.add_invalid_row(
                    rows[index].0,
                    format!(
                        "{} {}",
                        segments.next().unwrap_or("recipient"),
                        error["detail"].as_str().unwrap_or_default()
                    ),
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

    fn describe_counts(&self, names: &[&str]) -> String {
        Vec::from_iter(names.iter().map(|name| format!("{} {}", self.counts[*name], name.replace('_', " ")))).join(", ")
    }

    fn to_text(&self, count_names: &[&str]) -> String {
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
        if self.opted_out > 0 {
            text.push_str(&format!("Stored the opt-outs of {}.\n", plural(self.opted_out, "row", "rows")));
        }
        if !self.devices.is_empty() {
            let counts = self.devices.iter().map(|(name, count)| format!("{count} {}", name.replace('_', " ")));
            text.push_str(&format!("Devices: {}.\n", Vec::from_iter(counts).join(", ")));
        }
        let skipped = if self.skipped > 0 { format!(", {} skipped", self.skipped) } else { String::new() };
        let rows = plural(self.rows, "row", "rows");
        text + &format!("{rows}: {}{skipped}, {} invalid.\n", self.describe_counts(count_names), self.invalid)
    }
}
