//! The cursor of a recipient's export.

use belfry_api::privacy::export_position::ExportPosition;
use belfry_service::privacy::ExportCursor;
use belfry_workflows::ExportPosition as WorkflowPosition;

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
