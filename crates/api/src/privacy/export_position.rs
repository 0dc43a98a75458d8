//! The cursor of an export, which pages through the person's records, topics, workflow runs and inbox in parallel.

use belfry_service::privacy::ExportCursor;
use belfry_workflows::ExportPosition as WorkflowPosition;

use super::workflows::{decode_position, encode_position};
use crate::request::query::{decode_cursor, encode_cursor};
use crate::topics::request::{decode_name_cursor, encode_name_cursor};

/// The position in each list; `None` once that list is exhausted.
#[derive(Debug, PartialEq, Eq)]
pub struct ExportPosition {
    pub records: Option<ExportCursor>,
    /// The last topic exported; empty before the first.
    pub topics_after: Option<String>,
    pub workflows: Option<WorkflowPosition>,
    /// The cursor, which the first page lacks.
    pub inbox: Option<Option<u64>>,
}

impl ExportPosition {
    pub(super) const START: Self = Self {
        records: Some(ExportCursor(0, None)),
        topics_after: Some(String::new()),
        workflows: Some(WorkflowPosition::Runs(None)),
        inbox: Some(None),
    };

    /// Encodes the cursor by concatenating `QUERY_INDEX.AFTER` if records remain, `~TOPIC` if topics remain,
    /// `!POSITION` if runs or triggers remain and `*AFTER` if inbox messages remain.
    /// Returns `None` if nothing remains.
    pub fn to_cursor(&self) -> Option<String> {
        let mut cursor = String::new();
        if let Some(ExportCursor(query_index, after)) = self.records {
            cursor = format!("{query_index}.{}", after.map(encode_cursor).unwrap_or_default());
        }
        if let Some(topic) = &self.topics_after {
            cursor = format!("{cursor}~{}", encode_name_cursor(topic));
        }
        if let Some(position) = self.workflows {
            cursor = format!("{cursor}!{}", encode_position(position));
        }
        if let Some(Some(after)) = self.inbox {
            cursor = format!("{cursor}*{}", encode_cursor(after));
        }
        (!cursor.is_empty()).then_some(cursor)
    }

    pub fn parse(cursor: &str) -> Result<Self, &'static str> {
        Self::parse_parts(cursor).ok_or("must be the next_cursor of the previous response")
    }

    fn parse_parts(cursor: &str) -> Option<Self> {
        let (rest, inbox) = match cursor.split_once('*') {
            Some((rest, after)) => (rest, Some(Some(decode_cursor(after)?))),
            None => (cursor, None),
        };
        let (rest, workflows) = match rest.split_once('!') {
            Some((rest, position)) => (rest, Some(decode_position(position)?)),
            None => (rest, None),
        };
        let (records, topics_after) = match rest.split_once('~') {
            Some((records, topic)) => (records, Some(decode_name_cursor(topic)?)),
            None => (rest, None),
        };
        let records = if records.is_empty() { None } else { Some(parse_records_cursor(records)?) };
        (!cursor.is_empty()).then_some(Self { records, topics_after, workflows, inbox })
    }
}

fn parse_records_cursor(text: &str) -> Option<ExportCursor> {
    let (query_index, after) = text.split_once('.')?;
    Some(ExportCursor(query_index.parse().ok()?, if after.is_empty() { None } else { Some(decode_cursor(after)?) }))
}
