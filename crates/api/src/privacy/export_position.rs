//! The cursor of an export, which pages through the person's records, topics, workflow runs and inbox in parallel.

use belfry_service::privacy::ExportCursor;
use belfry_workflows::ExportPosition as WorkflowPosition;

use super::workflows::{decode_position, encode_position};
use crate::request::query::{decode_cursor, encode_cursor};
use crate::topics::request::{decode_name_cursor, encode_name_cursor};

/// The position in each list; `None` once that list is exhausted.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ExportPosition {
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
    pub(super) fn to_cursor(&self) -> Option<String> {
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

    pub(super) fn parse(cursor: &str) -> Result<Self, &'static str> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_round_trips_until_all_lists_have_ended() {
        for records in [None, Some(ExportCursor(1, None)), Some(ExportCursor(0, Some(7)))] {
            let after = "7-a442d9c1608d0723a015e185".parse().unwrap();
            for (topics_after, workflows) in [
                (None, None),
                (Some("doc.7~".to_owned()), None),
                (None, Some(WorkflowPosition::Runs(Some(after)))),
                (Some("doc".to_owned()), Some(WorkflowPosition::Triggers(after))),
            ] {
                let position = ExportPosition { records, topics_after, workflows, inbox: workflows.map(|_| Some(9)) };
                match position.to_cursor() {
                    Some(cursor) => assert_eq!(ExportPosition::parse(&cursor), Ok(position)),
                    None => assert_eq!(
                        position,
                        ExportPosition { records: None, topics_after: None, workflows: None, inbox: None }
                    ),
                }
            }
        }
        assert!(["", "~", "1", "1.~!"].iter().all(|cursor| ExportPosition::parse(cursor).is_err()));
    }
}
