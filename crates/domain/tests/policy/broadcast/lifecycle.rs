//! The broadcast lifecycle from draft to done, including the commands that can be given in between.

use std::time::Duration;

use belfry_domain::UnixMs;
use belfry_domain::broadcast::{
    ABANDON_TIMEOUT, Audience, Broadcast, BroadcastCounts, BroadcastError, BroadcastPlan, BroadcastState,
    CHUNKS_PER_RESERVATION, HaltReason, LocalSendTime, MAX_CHUNKS, MAX_OBSOLETE_UPLOADS, MAX_REPORTED_ROWS,
    ObsoleteChunks, RowCursor, RowProblem,
};

use super::{NOW, audience, draft, progress, ready, running};

fn row_problems(count: u64) -> Vec<RowProblem> {
    (1..=count).map(|line| RowProblem { line, field: "email".into(), problem: "is not an address".into() }).collect()
}

#[test]
fn a_broadcast_goes_from_draft_to_done() {
    let broadcast = running(BroadcastPlan::default(), 2);
    assert!(broadcast.is_owned_by("node-1") && !broadcast.is_owned_by("node-2"));
    assert!(broadcast.is_due(NOW));
    let half_sent = broadcast.apply_step(progress(10, 1, 0), NOW);
    assert_eq!(
        (half_sent.state, half_sent.remaining_rows(), half_sent.cursor),
        (BroadcastState::Running, 10, RowCursor { chunk: 1, row: 0 })
    );
    let done = half_sent.apply_step(progress(10, 2, 0), UnixMs(NOW.0 + 5));
    assert_eq!(
        (done.state, done.ended_at, done.fan_out_owner.as_ref()),
        (BroadcastState::Done, Some(UnixMs(NOW.0 + 5)), None)
    );
    assert_eq!(done.counts, BroadcastCounts { processed: 20, accepted: 20, ..BroadcastCounts::default() });
    // The finished broadcast's audience is marked for deletion, because it holds addresses.
    assert_eq!(
        (done.audience, done.obsolete_chunks.clone()),
        (None, vec![ObsoleteChunks { upload_number: 1, chunk_count: 2 }])
    );
    assert!(done.needs_worker());
    assert!(!done.record_cleanup(0).needs_worker());
}

#[test]
fn every_change_increments_the_revision_and_a_no_op_does_not() {
    let broadcast = running(BroadcastPlan::default(), 2);
    for (before, updated) in [
        (&broadcast, broadcast.take_over("node-2")),
        (&broadcast, broadcast.renew_ownership()),
        (&broadcast, broadcast.apply_step(progress(1, 0, 1), NOW)),
        (&broadcast, broadcast.apply_step(progress(20, 2, 0), NOW)),
        (&broadcast, broadcast.pause_for_lost_rows()),
        (&broadcast, broadcast.pause_for_restore()),
        (&broadcast, broadcast.pause(NOW).unwrap()),
        (&broadcast, broadcast.abort(HaltReason::OperatorRequested, NOW).unwrap()),
    ] {
        assert_eq!(updated.rev, before.rev + 1, "{updated:?}");
    }
    assert_eq!(broadcast.start(UnixMs(1)).unwrap(), broadcast);
    let paused = broadcast.pause(NOW).unwrap();
    assert_eq!(paused.pause(UnixMs(1)).unwrap(), paused);
    let aborted = broadcast.abort(HaltReason::OperatorRequested, NOW).unwrap();
    assert_eq!(aborted.abort(HaltReason::Abandoned, UnixMs(1)).unwrap(), aborted);
    let done = broadcast.apply_step(progress(20, 2, 0), NOW);
    assert_eq!(done.start(UnixMs(1)).unwrap(), done, "starting a finished broadcast is a no-op");
}

#[test]
fn invalid_transitions_are_rejected_with_a_reason() {
    let draft = draft(BroadcastPlan::default());
    let uploading = draft.begin_upload(NOW).unwrap();
    let ready = ready(BroadcastPlan::default(), 2);
    let running = running(BroadcastPlan::default(), 2);
    let paused = running.pause(NOW).unwrap();
    let finished = running.apply_step(progress(20, 2, 0), NOW);
    let aborted = paused.abort(HaltReason::OperatorRequested, NOW).unwrap();
    // The errors of start, pause, abort and upload, in that order.
    let command_errors = |broadcast: &Broadcast| {
        let error_of = |result: Result<Broadcast, BroadcastError>| result.err();
        [
            error_of(broadcast.start(NOW)),
            error_of(broadcast.pause(NOW)),
            error_of(broadcast.abort(HaltReason::OperatorRequested, NOW)),
            error_of(broadcast.begin_upload(NOW)),
        ]
    };
    assert_eq!(
        command_errors(&draft),
        [Some(BroadcastError::NoAudience), Some(BroadcastError::NotRunning), None, None]
    );
    assert_eq!(
        command_errors(&uploading),
        [Some(BroadcastError::Uploading), Some(BroadcastError::NotRunning), None, None]
    );
    assert_eq!(command_errors(&ready), [None, Some(BroadcastError::NotRunning), None, None]);
    assert_eq!(command_errors(&running), [None, None, None, Some(BroadcastError::Running)]);
    assert_eq!(command_errors(&paused), [None, None, None, None]);
    assert_eq!(command_errors(&finished), [None, Some(BroadcastError::Finished), Some(BroadcastError::Finished), None]);
    assert_eq!(
        command_errors(&aborted),
        [Some(BroadcastError::Finished), Some(BroadcastError::Finished), None, Some(BroadcastError::Finished)]
    );
}

#[test]
fn a_canary_pauses_automatically_and_continues_on_resume() {
    let broadcast = running(BroadcastPlan { canary_rows: Some(3), ..BroadcastPlan::default() }, 2);
    assert_eq!(broadcast.rows_until_canary(), Some(3));
    let after_first_step = broadcast.apply_step(progress(2, 0, 2), NOW);
    assert_eq!((after_first_step.state, after_first_step.rows_until_canary()), (BroadcastState::Running, Some(1)));
    let canary_sent = after_first_step.apply_step(progress(1, 0, 3), NOW);
    assert_eq!(
        (canary_sent.state, canary_sent.fan_out_owner.as_ref()),
        (BroadcastState::Paused(HaltReason::Canary), None)
    );
    assert_eq!(canary_sent.start(NOW).unwrap(), canary_sent, "a repeated start must not release the canary pause");
    let mut mostly_suppressed = progress(3, 0, 3);
    mostly_suppressed.counts.suppressed = 2;
    assert_eq!(broadcast.apply_step(mostly_suppressed, NOW).rows_until_canary(), Some(2));
    let resumed = canary_sent.resume(NOW).unwrap();
    assert_eq!((resumed.state, resumed.rows_until_canary()), (BroadcastState::Running, None));
    // Pausing and resuming manually before the canary rows are sent does not skip the canary pause.
    let resumed_early = after_first_step.pause(NOW).unwrap().resume(NOW).unwrap();
    assert_eq!(resumed_early.rows_until_canary(), Some(1));
    // A canary that covers the whole audience finishes the broadcast.
    let whole_audience = running(BroadcastPlan { canary_rows: Some(20), ..BroadcastPlan::default() }, 2);
    assert_eq!(whole_audience.apply_step(progress(20, 2, 0), NOW).state, BroadcastState::Done);
}

#[test]
fn an_upload_takes_effect_when_complete_and_replaces_the_previous_one() {
    let uploading = draft(BroadcastPlan::default()).begin_upload(NOW).unwrap();
    assert_eq!((uploading.state, uploading.audience), (BroadcastState::Draft, None));
    let second_upload = uploading.begin_upload(NOW).unwrap();
    assert_eq!(
        second_upload.obsolete_chunks,
        [ObsoleteChunks { upload_number: 1, chunk_count: CHUNKS_PER_RESERVATION }],
        "reserved chunks may have been written"
    );
    assert_eq!(uploading.reserve_chunks(1).unwrap().upload.unwrap().reserved_chunks, 2 * CHUNKS_PER_RESERVATION);
    assert_eq!(second_upload.reserve_chunks(1), Err(BroadcastError::UploadSuperseded));
    assert_eq!(second_upload.complete_upload(audience(1, 2), Vec::new(), NOW), Err(BroadcastError::UploadSuperseded));
    assert_eq!(second_upload.abort_upload(1), Err(BroadcastError::UploadSuperseded));
    let completed = second_upload.complete_upload(audience(2, 2), row_problems(30), NOW).unwrap();
    assert_eq!((completed.state, completed.unreadable_rows.len()), (BroadcastState::Ready, MAX_REPORTED_ROWS));
    assert_eq!(
        completed.complete_upload(audience(2, 2), Vec::new(), NOW).unwrap(),
        completed,
        "completing an upload is idempotent"
    );
    // After a later upload, fan-out restarts at the first row, and recipients already accepted are deduplicated.
    let partly_sent =
        completed.start(NOW).unwrap().take_over("node-1").apply_step(progress(5, 0, 5), NOW).pause(NOW).unwrap();
    let third_upload = partly_sent.begin_upload(NOW).unwrap();
    assert_eq!((third_upload.audience, third_upload.resume(NOW)), (completed.audience, Err(BroadcastError::Uploading)));
    let third_upload = third_upload.complete_upload(audience(3, 4), Vec::new(), NOW).unwrap();
    assert_eq!(
        (third_upload.state, third_upload.cursor, third_upload.counts),
        (BroadcastState::Ready, RowCursor::default(), BroadcastCounts::default())
    );
    assert_eq!(third_upload.obsolete_chunks.last(), Some(&ObsoleteChunks { upload_number: 2, chunk_count: 2 }));
    // An abandoned upload leaves the audience unchanged.
    let abandoned = third_upload.begin_upload(NOW).unwrap().abort_upload(4).unwrap();
    assert_eq!((abandoned.audience, abandoned.upload), (third_upload.audience, None));
    assert!(abandoned.start(NOW).is_ok());
}

#[test]
fn an_upload_without_rows_leaves_the_broadcast_without_an_audience() {
    let uploading = ready(BroadcastPlan::default(), 2).begin_upload(NOW).unwrap();
    let empty_audience = Audience { upload_number: 2, chunk_count: 0, row_count: 0, unreadable_row_count: 7 };
    let completed = uploading.complete_upload(empty_audience, row_problems(7), NOW).unwrap();
    assert_eq!(
        (completed.state, completed.audience, completed.unreadable_rows.len()),
        (BroadcastState::Draft, None, 7)
    );
    assert_eq!(completed.start(NOW), Err(BroadcastError::NoAudience));
    assert_eq!(
        completed.obsolete_chunks,
        [
            ObsoleteChunks { upload_number: 1, chunk_count: 2 },
            ObsoleteChunks { upload_number: 2, chunk_count: CHUNKS_PER_RESERVATION }
        ]
    );
}

#[test]
fn upload_size_and_obsolete_uploads_are_bounded() {
    let mut broadcast = draft(BroadcastPlan::default());
    while let Ok(updated) = broadcast.begin_upload(NOW) {
        broadcast = updated;
    }
    assert_eq!(broadcast.begin_upload(NOW), Err(BroadcastError::CleanupPending));
    let with_audience = Broadcast { audience: Some(audience(99, 1)), ..broadcast.clone() };
    assert!(
        with_audience.abort(HaltReason::OperatorRequested, NOW).unwrap().obsolete_chunks.len() <= MAX_OBSOLETE_UPLOADS,
        "an abort must not exceed the limit on obsolete uploads"
    );
    let obsolete_before = broadcast.obsolete_chunks.clone();
    let partly_cleared = broadcast.record_cleanup(10);
    assert_eq!(
        (partly_cleared.obsolete_chunks[0].chunk_count, &partly_cleared.obsolete_chunks[1..]),
        (10, &obsolete_before[1..])
    );
    assert_eq!(partly_cleared.record_cleanup(0).obsolete_chunks, obsolete_before[1..]);
    assert!(partly_cleared.record_cleanup(0).begin_upload(NOW).is_ok());
    let mut broadcast = draft(BroadcastPlan::default()).begin_upload(NOW).unwrap();
    while let Ok(updated) = broadcast.reserve_chunks(1) {
        broadcast = updated;
    }
    assert_eq!(broadcast.reserve_chunks(1), Err(BroadcastError::TooLarge));
    assert!(broadcast.upload.unwrap().reserved_chunks >= MAX_CHUNKS);
}

#[test]
fn a_takeover_raises_the_fence_and_reported_refusals_are_bounded() {
    let broadcast = running(BroadcastPlan::default(), 2);
    let taken_over = broadcast.take_over("node-2");
    assert_eq!((broadcast.fence, taken_over.fence), (1, 2));
    assert!(taken_over.is_owned_by("node-2") && !taken_over.is_owned_by("node-1"));
    let mut step_with_refused_row = progress(1, 0, 1);
    step_with_refused_row.refused_rows = row_problems(1);
    let mut updated = broadcast;
    for _ in 0..50 {
        updated = updated.apply_step(step_with_refused_row.clone(), NOW);
    }
    assert_eq!((updated.refused_rows.len(), updated.counts.processed), (MAX_REPORTED_ROWS, 50));
}

#[test]
fn an_untouched_broadcast_is_eventually_aborted() {
    let after_delay = |delay: Duration| NOW.plus(delay);
    let just_under_timeout = ABANDON_TIMEOUT.checked_sub(Duration::from_millis(1)).unwrap();
    let ready = ready(BroadcastPlan::default(), 2);
    assert!(!ready.is_abandoned(after_delay(just_under_timeout)));
    assert!(ready.is_abandoned(after_delay(ABANDON_TIMEOUT)));
    assert!(
        !running(BroadcastPlan::default(), 2).is_abandoned(after_delay(ABANDON_TIMEOUT)),
        "a running broadcast is never abandoned"
    );
    let aborted = ready.abort(HaltReason::Abandoned, after_delay(ABANDON_TIMEOUT)).unwrap();
    assert_eq!((aborted.state, aborted.audience), (BroadcastState::Aborted(HaltReason::Abandoned), None));
    assert!(!aborted.is_abandoned(after_delay(2 * ABANDON_TIMEOUT)));
}

#[test]
fn the_end_is_estimated_from_the_rate_since_the_last_resume() {
    let broadcast = running(BroadcastPlan::default(), 10);
    assert_eq!(broadcast.estimated_end(NOW), None, "no estimate before the first row");
    let at = |ms: i64| UnixMs(NOW.0 + ms);
    let half_sent = broadcast.apply_step(progress(50, 5, 0), at(1_000));
    assert_eq!(half_sent.estimated_end(at(1_000)), Some(at(2_000)));
    let paused = half_sent.pause(at(1_000)).unwrap();
    assert_eq!(paused.estimated_end(at(5_000)), None);
    let resumed = paused.resume(at(9_000)).unwrap().take_over("node-1").apply_step(progress(10, 6, 0), at(10_000));
    assert_eq!(resumed.estimated_end(at(10_000)), Some(at(14_000)));
}

#[test]
fn a_broadcast_is_not_due_before_its_start_time() {
    let start_time = UnixMs(NOW.0 + 1_000);
    let broadcast = running(BroadcastPlan { starts_at: Some(start_time), ..BroadcastPlan::default() }, 2);
    assert!(!broadcast.is_due(NOW) && broadcast.is_due(start_time));
    assert_eq!(broadcast.progress_baseline.map(|progress_baseline| progress_baseline.started_at), Some(start_time));
}

#[test]
fn a_local_send_time_is_resolved_per_time_zone() {
    let send_time =
        LocalSendTime { local_time: "2026-12-24T09:00:00".into(), fallback_zone: "Europe/Stockholm".into() };
    let utc_hour = |zone: Option<&str>| send_time.resolve(zone).map(|at| at.0 / 3_600_000 % 24);
    assert_eq!(utc_hour(None), Some(8));
    assert_eq!(utc_hour(Some("America/New_York")), Some(14));
    assert_eq!(utc_hour(Some("Asia/Tokyo")), Some(0));
    assert_eq!(utc_hour(Some("No/Where")), Some(8), "an invalid time zone falls back to the default");
}

#[test]
fn a_broadcast_can_be_moved_until_a_worker_takes_it_on() {
    let later = |millis| UnixMs(NOW.0 + millis);
    let scheduled =
        ready(BroadcastPlan { starts_at: Some(later(1000)), ..BroadcastPlan::default() }, 2).start(NOW).unwrap();
    let moved = scheduled.reschedule(later(5000), NOW).unwrap();
    assert_eq!((moved.state, moved.rev), (BroadcastState::Running, scheduled.rev + 1));
    assert!(!moved.is_due(later(4999)) && moved.is_due(later(5000)));
    let begun = moved.take_over("node-1").apply_step(progress(10, 1, 0), later(5000));
    assert_eq!(begun.reschedule(later(9000), later(5001)), Err(BroadcastError::Begun));
    let done = begun.apply_step(progress(10, 2, 0), later(5002));
    assert_eq!(done.reschedule(later(9000), later(5003)), Err(BroadcastError::Finished));
}
