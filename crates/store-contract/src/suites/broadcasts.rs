//! Contract tests for [`belfry_core::ports::broadcasts::BroadcastStore`].

use belfry_core::ports::broadcasts::{
    ActiveBroadcastPage, ChunkId, CreateBroadcastResult, MAX_ACTIVE_PAGE_SIZE, MAX_BROADCASTS, MAX_CHUNK_BYTES,
    MAX_CHUNKS_PER_DELETE,
};
use belfry_core::ports::deliveries::Owner;
use belfry_domain::broadcast::{
    Audience, AudienceLayout, Broadcast, BroadcastState, CellFormats, FieldColumn, HaltReason,
};

use super::on_every_store;
use crate::fixture::acme;
use crate::harness::{Harness, START};
use crate::samples::new_broadcast;

on_every_store!(
    a_broadcast_round_trips_with_its_content,
    an_identical_create_reports_new_until_the_broadcast_changes,
    other_owners_cannot_see_a_broadcast,
    a_broadcast_write_requires_the_previous_revision,
    heavy_the_number_of_broadcasts_per_owner_is_limited,
    removing_a_broadcast_also_removes_its_content,
    paging_returns_each_active_broadcast_once,
    writing_a_chunk_replaces_its_rows,
    rows_are_cleared_by_upload_and_chunk_number,
);

fn other_owner() -> Owner {
    Owner { tenant: "other".into(), environment: "live".into() }
}

/// Returns the broadcast with a completed audience upload, which makes it active.
fn with_audience(broadcast: &Broadcast) -> Broadcast {
    let audience = Audience { upload_number: 1, chunk_count: 1, row_count: 1, unreadable_row_count: 0 };
    let layout = AudienceLayout {
        fields: vec![FieldColumn { field: "email".into(), column: "Email Address".into() }],
        cells: Some(CellFormats { decimal_comma: vec![1], ..CellFormats::default() }),
    };
    broadcast.begin_upload(START).unwrap().complete_upload(audience, Vec::new(), START).unwrap().with_layout(&layout)
}

impl Harness {
    /// Creates a broadcast and gives it an audience.
    async fn create_ready_broadcast(&self, owner: &Owner, key: &str) -> Broadcast {
        let broadcast = new_broadcast(owner, key);
        self.create_broadcast(&broadcast).await;
        let uploading = broadcast.begin_upload(START).unwrap();
        assert!(self.store.write_broadcast(&uploading).await.unwrap());
        let ready = with_audience(&broadcast);
        assert!(self.store.write_broadcast(&ready).await.unwrap());
        ready
    }

    async fn is_broadcast_stored(&self, broadcast: &Broadcast) -> bool {
        let owner = Owner { tenant: broadcast.tenant.clone(), environment: broadcast.environment.clone() };
        self.store.get_broadcast(&owner, broadcast.id).await.unwrap().as_ref() == Some(broadcast)
    }
}

async fn a_broadcast_round_trips_with_its_content(h: Harness) {
    let broadcast = Broadcast { name: "\"ä\" \u{1f514}\n".into(), ..new_broadcast(&acme(), "k") };
    let content = "{\"data\":{\"n\":9007199254740993,\"t\":\"\\u0000\"}}".repeat(2_000);
    assert_eq!(h.store.create_broadcast(&broadcast, &content).await.unwrap(), CreateBroadcastResult::Created);
    assert!(h.is_broadcast_stored(&broadcast).await);
    assert_eq!(h.store.get_broadcast_content(&acme(), broadcast.id).await.unwrap(), Some(content));
    assert_eq!(h.store.list_broadcasts(&acme()).await.unwrap(), std::slice::from_ref(&broadcast));
    assert_eq!(h.store.list_active_broadcasts(None, 10).await.unwrap(), ActiveBroadcastPage::default());
}

async fn an_identical_create_reports_new_until_the_broadcast_changes(h: Harness) {
    let broadcast = new_broadcast(&acme(), "k");
    for _ in 0..2 {
        h.create_broadcast(&broadcast).await;
    }
    let existing = |content: &str| CreateBroadcastResult::Exists(Box::new(broadcast.clone()), content.to_owned());
    assert_eq!(h.store.create_broadcast(&broadcast, "{ }").await.unwrap(), existing("{}"));
    let recreated_later = Broadcast { created_at: belfry_domain::UnixMs(START.0 + 1), ..broadcast.clone() };
    assert_eq!(h.store.create_broadcast(&recreated_later, "{}").await.unwrap(), existing("{}"));
    let uploading = broadcast.begin_upload(START).unwrap();
    assert!(h.store.write_broadcast(&uploading).await.unwrap());
    let existing = CreateBroadcastResult::Exists(Box::new(uploading.clone()), "{}".into());
    assert_eq!(h.store.create_broadcast(&broadcast, "{}").await.unwrap(), existing);
    assert!(h.is_broadcast_stored(&uploading).await);
}

async fn other_owners_cannot_see_a_broadcast(h: Harness) {
    let broadcast = new_broadcast(&acme(), "k");
    h.create_broadcast(&broadcast).await;
    let other_environment = Owner { environment: "test".into(), ..acme() };
    for owner in [other_owner(), other_environment] {
        assert_eq!(h.store.get_broadcast(&owner, broadcast.id).await.unwrap(), None);
        assert_eq!(h.store.get_broadcast_content(&owner, broadcast.id).await.unwrap(), None);
        assert_eq!(h.store.list_broadcasts(&owner).await.unwrap(), []);
        // The same key creates a separate broadcast for another owner.
        let other_broadcast = new_broadcast(&owner, "k");
        h.create_broadcast(&other_broadcast).await;
        assert_eq!(h.store.list_broadcasts(&owner).await.unwrap(), [other_broadcast]);
    }
    assert_eq!(h.store.list_broadcasts(&acme()).await.unwrap(), [broadcast]);
}

async fn a_broadcast_write_requires_the_previous_revision(h: Harness) {
    let broadcast = new_broadcast(&acme(), "k");
    assert!(
        !h.store.write_broadcast(&broadcast.begin_upload(START).unwrap()).await.unwrap(),
        "the broadcast does not exist yet"
    );
    h.create_broadcast(&broadcast).await;
    let (uploading, conflicting) =
        (broadcast.begin_upload(START).unwrap(), broadcast.abort(HaltReason::OperatorRequested, START).unwrap());
    assert_eq!((uploading.rev, conflicting.rev), (2, 2));
    for _ in 0..2 {
        assert!(h.store.write_broadcast(&uploading).await.unwrap(), "a retry after a lost reply must succeed");
    }
    assert!(!h.store.write_broadcast(&conflicting).await.unwrap());
    assert!(!h.store.write_broadcast(&broadcast).await.unwrap());
    assert!(h.is_broadcast_stored(&uploading).await);
    let aborted = uploading.abort(HaltReason::OperatorRequested, START).unwrap();
    assert!(h.store.write_broadcast(&aborted).await.unwrap());
    assert!(!h.store.write_broadcast(&uploading).await.unwrap());
    assert!(h.is_broadcast_stored(&aborted).await);
}

async fn heavy_the_number_of_broadcasts_per_owner_is_limited(h: Harness) {
    let mut broadcasts = Vec::new();
    for index in 0..MAX_BROADCASTS as i64 {
        let broadcast = Broadcast {
            created_at: belfry_domain::UnixMs(START.0 + index),
            ..new_broadcast(&acme(), &format!("k{index}"))
        };
        h.create_broadcast(&broadcast).await;
        broadcasts.insert(0, broadcast);
    }
    assert_eq!(
        h.store.create_broadcast(&new_broadcast(&acme(), "more"), "{}").await.unwrap(),
        CreateBroadcastResult::TooMany
    );
    assert_eq!(
        h.store.create_broadcast(&broadcasts[3], "{}").await.unwrap(),
        CreateBroadcastResult::Created,
        "an existing broadcast does not count against the limit again"
    );
    assert_eq!(
        h.store.create_broadcast(&new_broadcast(&other_owner(), "more"), "{}").await.unwrap(),
        CreateBroadcastResult::Created
    );
    assert_eq!(h.store.list_broadcasts(&acme()).await.unwrap(), broadcasts);
    assert!(h.store.remove_broadcast(&broadcasts[7]).await.unwrap());
    h.create_broadcast(&new_broadcast(&acme(), "more")).await;
}

async fn removing_a_broadcast_also_removes_its_content(h: Harness) {
    let broadcast = h.create_ready_broadcast(&acme(), "k").await;
    let stale_revision = new_broadcast(&acme(), "k");
    assert!(!h.store.remove_broadcast(&stale_revision).await.unwrap());
    assert!(h.is_broadcast_stored(&broadcast).await);
    for _ in 0..2 {
        assert!(h.store.remove_broadcast(&broadcast).await.unwrap());
    }
    assert_eq!(h.store.get_broadcast(&acme(), broadcast.id).await.unwrap(), None);
    assert_eq!(h.store.get_broadcast_content(&acme(), broadcast.id).await.unwrap(), None);
    assert_eq!(h.store.list_broadcasts(&acme()).await.unwrap(), []);
    assert_eq!(h.store.list_active_broadcasts(None, 10).await.unwrap(), ActiveBroadcastPage::default());
    assert!(!h.store.write_broadcast(&broadcast.start(START).unwrap()).await.unwrap());
}

/// Reads all active broadcasts in pages of `limit`.
async fn list_all_active(h: &Harness, limit: u16) -> Vec<Broadcast> {
    let (mut broadcasts, mut cursor) = (Vec::new(), None::<String>);
    loop {
        let page = h.store.list_active_broadcasts(cursor.as_deref(), limit).await.unwrap();
        assert!(page.broadcasts.len() <= usize::from(limit.clamp(1, MAX_ACTIVE_PAGE_SIZE)));
        broadcasts.extend(page.broadcasts);
        cursor = page.next_cursor;
        if cursor.is_none() {
            broadcasts.sort_by_key(|broadcast| broadcast.id);
            return broadcasts;
        }
    }
}

async fn paging_returns_each_active_broadcast_once(h: Harness) {
    let mut expected = Vec::new();
    for index in 0..12 {
        let owner = Owner { tenant: format!("tenant-{}", index % 5), environment: "live".into() };
        let broadcast = h.create_ready_broadcast(&owner, &format!("k{index}")).await;
        expected.push(if index % 2 == 0 { broadcast.start(START).unwrap() } else { broadcast });
        h.create_broadcast(&new_broadcast(&owner, &format!("draft {index}"))).await;
    }
    for broadcast in expected.iter().step_by(2) {
        assert!(h.store.write_broadcast(broadcast).await.unwrap());
    }
    expected.sort_by_key(|broadcast| broadcast.id);
    for limit in [0, 1, 2, 5, 12, 1_000] {
        assert_eq!(list_all_active(&h, limit).await, expected, "{limit}");
    }
    assert_eq!(h.store.list_active_broadcasts(Some("no place"), 64).await.unwrap().broadcasts.len(), expected.len());
    // A finished broadcast stays active until its rows are cleared.
    let aborted = expected[0].abort(HaltReason::OperatorRequested, START).unwrap();
    assert!(h.store.write_broadcast(&aborted).await.unwrap());
    assert!(list_all_active(&h, 5).await.contains(&aborted));
    let cleared = aborted.record_cleanup(0);
    assert_eq!(cleared.state, BroadcastState::Aborted(HaltReason::OperatorRequested));
    assert!(h.store.write_broadcast(&cleared).await.unwrap());
    assert_eq!(list_all_active(&h, 5).await, expected[1..]);
}

fn chunk_id(key: &str, upload: u32, chunk: u32) -> ChunkId {
    ChunkId { broadcast: new_broadcast(&acme(), key).id, upload_number: upload, chunk_index: chunk }
}

async fn writing_a_chunk_replaces_its_rows(h: Harness) {
    let first_chunk = chunk_id("k", 1, 0);
    assert_eq!(h.store.get_rows(first_chunk).await.unwrap(), None);
    let large_rows = "ä\n".repeat(MAX_CHUNK_BYTES / 3);
    for rows in ["{\"id\":\"1\"}\n\u{1f514}", &large_rows] {
        for _ in 0..2 {
            h.store.put_rows(first_chunk, rows).await.unwrap();
        }
        assert_eq!(h.store.get_rows(first_chunk).await.unwrap().as_deref(), Some(rows));
    }
    assert!(h.store.swap_rows(first_chunk, &large_rows, "first").await.unwrap());
    assert!(!h.store.swap_rows(first_chunk, &large_rows, "second").await.unwrap());
    assert_eq!(h.store.get_rows(first_chunk).await.unwrap().as_deref(), Some("first"));
    for other_chunk in [chunk_id("k", 1, 1), chunk_id("k", 2, 0), chunk_id("other", 1, 0)] {
        assert!(!h.store.swap_rows(other_chunk, "", "rows").await.unwrap());
        assert_eq!(h.store.get_rows(other_chunk).await.unwrap(), None);
    }
}

async fn rows_are_cleared_by_upload_and_chunk_number(h: Harness) {
    for stored_chunk in
        (0..40).map(|chunk_number| chunk_id("k", 1, chunk_number)).chain([chunk_id("k", 2, 3), chunk_id("other", 1, 3)])
    {
        h.store.put_rows(stored_chunk, "rows").await.unwrap();
    }
    for _ in 0..2 {
        h.store.clear_rows(chunk_id("k", 1, 0).broadcast, 1, 3..39).await.unwrap();
    }
    for chunk_number in 0..40 {
        let exists = h.store.get_rows(chunk_id("k", 1, chunk_number)).await.unwrap().is_some();
        assert_eq!(exists, chunk_number < 3 || chunk_number == 39, "{chunk_number}");
    }
    for other_chunk in [chunk_id("k", 2, 3), chunk_id("other", 1, 3)] {
        assert!(h.store.get_rows(other_chunk).await.unwrap().is_some());
    }
    // If the range exceeds the per-call maximum, only its first chunks are cleared.
    h.store.put_rows(chunk_id("k", 1, MAX_CHUNKS_PER_DELETE), "rows").await.unwrap();
    h.store.clear_rows(chunk_id("k", 1, 0).broadcast, 1, 0..MAX_CHUNKS_PER_DELETE + 1).await.unwrap();
    assert_eq!(h.store.get_rows(chunk_id("k", 1, 0)).await.unwrap(), None);
    assert!(h.store.get_rows(chunk_id("k", 1, MAX_CHUNKS_PER_DELETE)).await.unwrap().is_some());
}
