//! The second pass over a file, which sends its rows.

use std::collections::{BTreeSet, HashMap};
use std::hash::BuildHasher as _;
use std::pin::pin;

use belfry_tables::{Consent, Item, JOINED_ROWS_MESSAGE, Options, Row, RowChoice, RowQuestion};
use futures::future::try_join_all;
use futures::{Stream, TryStreamExt as _};
use http::StatusCode;
use serde_json::{Value, json};

use crate::api::{Call, CallFailure, ImportApi};
use crate::check::is_undecided;
use crate::ids::{CHOOSE_COLUMN_HINT, IdParser};
use crate::opt_outs::{OptOut, OptOutResult};
use crate::report::Report;
use crate::{FileCheck, Target};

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

pub struct Import<'a, T: Target, A> {
    api: &'a A,
    target: &'a T,
    file_check: FileCheck<T>,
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
}

impl<'a, T: Target, A: ImportApi> Import<'a, T, A> {
    pub fn new(api: &'a A, target: &'a T, file_check: FileCheck<T>) -> Self {
        let counts = T::COUNTS.iter().chain([&T::REMAINDER]).map(|name| (*name, 0)).collect();
        Self {
            api,
            target,
            file_check,
            chunk: Vec::new(),
            chunk_bytes: 0,
            opt_outs: Vec::new(),
            first_stored_line: None,
            has_stored_address: false,
            first_rows: HashMap::new(),
            first_emails: HashMap::new(),
            report: Report { counts, ..Report::default() },
        }
    }

    /// Returns what has been done so far.
    #[must_use]
    pub fn into_report(mut self) -> Report {
        if let count @ 1.. = self.target.unreachable_devices(&self.file_check.survey) {
            self.report.devices.insert("unreachable".into(), count);
        }
        self.report.errors.sort_by_key(|error| error.line);
        self.report
    }

    /// Sends the file's rows, and calls `on_progress` with the number of rows read after each chunk.
    ///
    /// # Errors
    /// The first error of `items`, or of a call that failed for another reason than its row. It is safe to import the
    /// file again.
    pub async fn send_file(
        &mut self,
        items: impl Stream<Item = Result<Item, A::Error>>,
        options: &Options,
        mut on_progress: impl FnMut(usize),
    ) -> Result<(), A::Error> {
        let mut parser = None;
        let mut items = pin!(items);
        while let Some(item) = items.try_next().await? {
            match item {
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
                    if let Some((parser, rows)) = parser.as_ref().zip(problem.alignments).filter(|_| T::STORES_OPT_OUTS)
                    {
                        self.opt_outs.extend(misaligned_opt_outs(self.target, parser, &rows, &self.file_check.survey));
                    }
                    self.report.add_invalid_row(problem.line, problem.message);
                }
                Item::Note(note) => self.report.warn(note.line, note.message, note.is_corruption),
                Item::Json { .. } => {}
            }
            if self.chunk.len().max(self.opt_outs.len()) >= MAX_CHUNK_ROWS || self.chunk_bytes >= MAX_CHUNK_BYTES {
                self.send_chunk().await?;
                on_progress(self.report.rows);
            }
        }
        self.send_chunk().await?;
        on_progress(self.report.rows);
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
            let id = parser.parse(row, &mut warn).inspect_err(|_| {
                self.opt_outs.extend(address_opt_outs(self.target, parser, row, &self.file_check.survey));
            });
            let Some(id) = id? else { return Ok(None) };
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
    async fn send_opt_outs(&mut self) -> Result<(), A::Error> {
        let opt_outs = std::mem::take(&mut self.opt_outs);
        let mut stored_lines = BTreeSet::from_iter(opt_outs.iter().map(|opt_out| opt_out.line));
        for batch in opt_outs.chunks(MAX_CONCURRENT_REQUESTS) {
            let results = try_join_all(batch.iter().map(|opt_out| opt_out.store(self.api))).await?;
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
    async fn send_chunk(&mut self) -> Result<(), A::Error> {
        self.send_opt_outs().await?;
        let mut rows = std::mem::take(&mut self.chunk);
        self.chunk_bytes = 0;
        while !rows.is_empty() {
            let body = json!({T::LIST_FIELD: rows.iter().map(|(_, item)| item).collect::<Vec<_>>()});
            let counts = match self.api.call(Call::StoreItems(body)).await {
                Ok(counts) => counts,
                Err(CallFailure { error, status, problem }) => {
                    if status == Some(StatusCode::UNPROCESSABLE_ENTITY)
                        && self.remove_rejected_rows(&mut rows, &problem)
                    {
                        continue;
                    }
                    return Err(error);
                }
            };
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

/// Returns the opt-outs of a row without a usable id. Its addresses are suppressed all the same, because a broadcast's
/// file may name them.
fn address_opt_outs<T: Target>(target: &T, parser: &IdParser, row: &Row, survey: &T::Survey) -> Vec<OptOut> {
    let item = target.item("", &parser.header, row, survey, drop);
    let columns = parser.opt_outs(row).filter(|_| T::STORES_OPT_OUTS);
    let opt_outs = columns.flat_map(|column| OptOut::from_column(row, &item, column));
    opt_outs.chain(target.opt_out("", &parser.header, row, survey)).filter(OptOut::has_address).collect()
}

/// Returns the opt-outs of a row with too many cells. The extra cell is more often before a consent column than after
/// it, so a yes that is counted from the end is believed.
fn misaligned_opt_outs<T: Target>(target: &T, parser: &IdParser, rows: &[Row; 2], survey: &T::Survey) -> Vec<OptOut> {
    let [own, shifted] = rows;
    let id = parser.parse(own, drop).ok().flatten().filter(|_| parser.header.column_index("recipient") == Some(0));
    let items = rows.each_ref().map(|row| target.item("", &parser.header, row, survey, drop));
    let email =
        items.iter().map(|item| &item["email"]).find(|email| email.as_str().is_some_and(|text| text.contains('@')));
    let phone = items.iter().map(|item| &item["phone"]).find(|phone| phone.is_string());
    let profile = json!({"id": id, "email": email, "phone": phone});
    let opt_outs = parser.consent_columns.iter().flat_map(|column| {
        let cell = shifted.cell(column.index);
        let is_answered = !cell.is_empty() && matches!(column.read(cell), Consent::Subscribed);
        let is_shifted = column.index > 0 && (is_answered || column.opts_out(shifted));
        OptOut::from_column(if is_shifted { shifted } else { own }, &profile, column)
    });
    opt_outs.filter(|opt_out| id.is_some() || opt_out.has_address()).collect()
}
