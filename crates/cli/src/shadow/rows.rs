//! Parses the send log of the system that Belfry is replacing (the old system), for `belfry shadow` to compare. Unknown
//! columns and fields are ignored, because the old system defines the format.

use std::collections::HashMap;
use std::path::Path;

use belfry_domain::ChannelKind;
use belfry_tables::values::id;
use belfry_tables::{Field, Header, Item, JOINED_ROWS_MESSAGE, Options, Row, Schema};

use crate::exit::CommandError;
use crate::table_file::{file_error, read_table};

static SCHEMA: Schema = Schema {
    fields: &[
        Field { name: "key", synonyms: &["idempotencykey"], marks_header: true },
        Field { name: "reference", synonyms: &[], marks_header: true },
        Field { name: "channel", synonyms: &[], marks_header: false },
        Field { name: "to", synonyms: &[], marks_header: false },
    ],
    bare_list_field: None,
    keeps_other_columns: false,
    json_envelopes: &[],
    // Generous, because a log may include each message's body.
    max_row_bytes: 4 * 1024 * 1024,
};

/// How to find a row's notifications in Belfry: by idempotency key or by reference.
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum MessageLookup {
    Key(String),
    Reference(String),
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub struct LoggedMessage {
    pub lookup: MessageLookup,
    /// Empty means any channel.
    pub channels: Vec<ChannelKind>,
    pub to: Option<String>,
}

/// A message that the old system sent `count` times, merged from that many identical rows.
pub struct CountedMessage {
    pub message: LoggedMessage,
    /// Line number of the first row.
    pub line: usize,
    pub count: usize,
}

/// # Errors
/// The first invalid row, with its line number.
pub fn read_sent_messages(path: &Path, options: &Options) -> Result<Vec<CountedMessage>, CommandError> {
    let line_error = |line: u64, reason: &str| file_error(path, format!("line {line} {reason}"));
    let (mut messages, mut index_by_message, mut header) = (Vec::new(), HashMap::new(), None);
    for item in read_table(path, &SCHEMA, options)? {
        let row = match item? {
            Item::Header(new_header) => {
                header = Some(new_header);
                continue;
            }
            Item::Row(row) if row.has_joined_rows => return Err(line_error(row.line, JOINED_ROWS_MESSAGE)),
            Item::Row(row) => row,
            Item::BadRow(problem) => return Err(line_error(problem.line, &problem.message)),
            Item::Note(_) | Item::Json { .. } => continue,
        };
        let logged_message = parse_message(header.as_ref(), &row).map_err(|reason| line_error(row.line, reason))?;
        let index = *index_by_message.entry(logged_message.clone()).or_insert(messages.len());
        if index == messages.len() {
            let line = usize::try_from(row.line).unwrap_or(usize::MAX);
            messages.push(CountedMessage { message: logged_message, line, count: 0 });
        }
        messages[index].count += 1;
    }
    // An empty or failed export must not be reported as "no differences".
    if messages.is_empty() { Err(file_error(path, "has no rows")) } else { Ok(messages) }
}

fn parse_message(header: Option<&Header>, row: &Row) -> Result<LoggedMessage, &'static str> {
    let read_cell = |name: &str| id::read(row.cell(header?.column_index(name)?)).map(str::to_owned);
    let lookup =
        read_cell("key").map(MessageLookup::Key).or_else(|| read_cell("reference").map(MessageLookup::Reference));
    let channels = match read_cell("channel").map(|name| name.to_ascii_lowercase()).as_deref() {
        None => Vec::new(),
        Some("push") => ChannelKind::PUSH.to_vec(),
        Some(channel) => vec![
            channel
                .parse()
                .map_err(|_| "has an unknown channel; expected a channel such as email, sms, apns or push")?,
        ],
    };
    Ok(LoggedMessage { lookup: lookup.ok_or("has neither key nor reference")?, channels, to: read_cell("to") })
}
