//! A live store is used only with the history store that its records have moved to.

use std::sync::Arc;

use crate::memory_history::MemoryHistory;
use belfry_core::history_status::HistoryFault;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::AcceptResult;
use belfry_core::ports::retention::RecordVersion;
use belfry_domain::State;
use belfry_history::{ADOPTION_CODE_PREFIX, Pairing};
use belfry_store_sqlite::SqliteStore;

use crate::fixture::{acme, ended, intent, query_all};
use crate::harness::{Harness, ManualClock};

struct Installation {
    live: Arc<SqliteStore>,
    secret: [u8; 32],
}

impl Installation {
    fn new(secret: u8) -> Self {
        Self { live: SqliteStore::in_memory(ManualClock::new()), secret: [secret; 32] }
    }

    fn pairing(&self, adoption_code: Option<&str>) -> Pairing {
        Pairing::new(self.live.clone(), ManualClock::new(), &self.secret, adoption_code.map(str::to_owned))
    }

    async fn connect(&self, history: &MemoryHistory, adoption_code: Option<&str>) -> Result<(), StoreError> {
        let pairing = self.pairing(adoption_code);
        let paired_database = pairing.load().await?;
        pairing.pair(paired_database, history).await
    }
}

/// Asserts that the history database was rejected for `cause`. Returns the adoption code in the message, with which an
/// operator can approve that database.
#[track_caller]
fn expect_refusal<T>(result: Result<T, StoreError>, cause: &str) -> String {
    let Err(error) = result else { panic!("the database was not refused") };
    let (fault, reason) = HistoryFault::from_error(&error).unwrap();
    let reason = reason.to_string();
    assert!(fault == HistoryFault::WrongDatabase && reason.contains(cause), "{reason}");
    reason.split('"').find(|part| part.starts_with(ADOPTION_CODE_PREFIX)).unwrap().to_owned()
}

#[tokio::test]
async fn only_one_database_is_paired_when_nodes_race() {
    let (installation, first_history, second_history) =
        (Installation::new(1), MemoryHistory::with_id("a"), MemoryHistory::with_id("b"));
    // Simulates a race in which every node read the live store before any of them wrote to it.
    installation.pairing(None).pair(None, &first_history).await.unwrap();
    installation.pairing(None).pair(None, &first_history).await.unwrap();
    expect_refusal(installation.pairing(None).pair(None, &second_history).await, "is not the one");
    installation.connect(&first_history, None).await.unwrap();
}

#[tokio::test]
async fn an_adoption_code_is_valid_for_one_installation_and_one_database_change() {
    let (installation, lost_history, empty_history) =
        (Installation::new(1), MemoryHistory::with_id("a"), MemoryHistory::with_id("b"));
    installation.connect(&lost_history, None).await.unwrap();
    let code = expect_refusal(installation.connect(&empty_history, None).await, "is not the one");
    expect_refusal(installation.connect(&MemoryHistory::with_id("c"), Some(&code)).await, "is not the one");
    installation.connect(&empty_history, Some(&code)).await.unwrap();
    installation.connect(&empty_history, None).await.unwrap();
    expect_refusal(installation.connect(&lost_history, Some(&code)).await, "is not the one");
    expect_refusal(Installation::new(2).connect(&empty_history, Some(&code)).await, "another installation");
}

#[tokio::test]
async fn a_restored_backup_stays_paired_but_a_new_live_store_needs_an_adoption_code() {
    let (original, history) = (Installation::new(1), MemoryHistory::with_id("a"));
    original.connect(&history, None).await.unwrap();
    // Simulates a backup from before history was turned on: it has the installation's secret, but no pairing.
    Installation::new(1).connect(&history, None).await.unwrap();

    let replacement = Installation::new(2);
    let code = expect_refusal(replacement.connect(&history, None).await, "another installation");
    original.connect(&history, None).await.unwrap();
    let error = replacement.connect(&history, Some(&code)).await.unwrap_err();
    assert!(error.to_string().contains("only with `belfry serve --after-restore`"), "{error}");
    original.connect(&history, None).await.unwrap();
    replacement.pairing(Some(&code)).after_restore(true).pair(None, &history).await.unwrap();
    replacement.connect(&history, Some(&code)).await.unwrap();
    expect_refusal(original.connect(&history, None).await, "another installation");
}

#[tokio::test]
async fn an_abandoned_database_is_refused_and_an_empty_one_replaces_it() {
    let (installation, history) = (Installation::new(1), MemoryHistory::with_id("a"));
    installation.connect(&history, None).await.unwrap();
    installation.pairing(None).abandon().await.unwrap();
    expect_refusal(installation.connect(&history, None).await, "was abandoned");
    installation.connect(&MemoryHistory::with_id("b"), None).await.unwrap();
}

#[tokio::test]
async fn a_wrong_database_affects_only_moved_records_even_before_the_first_probe() {
    let clock = ManualClock::new();
    let (live, wrong_history) = (SqliteStore::in_memory(clock.clone()), Arc::new(MemoryHistory::with_id("b")));
    let paired_harness = Harness::with_history(live.clone(), Arc::new(MemoryHistory::with_id("a")), &clock);
    paired_harness.create(intent(&paired_harness, "moved")).await;
    paired_harness.claim_and_finish(1, State::Delivered).await;
    let version = RecordVersion::from_record(&paired_harness.load_record("moved").await.unwrap());

    let h = Harness::with_history(live, wrong_history.clone(), &clock);
    let (store, parts) = (h.records(), h.history_parts().unwrap());
    expect_refusal(store.read(&acme(), version.id).await, "is not the one");
    expect_refusal(store.search(query_all(acme())).await, "is not the one");
    expect_refusal(store.tombstone_records(vec![version]).await, "is not the one");
    expect_refusal(parts.combined.expire_once().await, "is not the one");

    let results = store.accept(vec![intent(&h, "moved"), intent(&h, "new")]).await.unwrap();
    assert!(matches!(results[..], [AcceptResult::Tombstoned(_), AcceptResult::Created]));
    let claim = h.claim_one(2).await;
    h.settle_in_place(&claim, &ended(&h, &claim.delivery, State::Delivered)).await;
    expect_refusal(parts.mover.move_once().await, "is not the one");
    expect_refusal(parts.combined.rebuild_tombstones(|reason| panic!("{reason}")).await, "is not the one");
    assert!(wrong_history.entries().is_empty() && paired_harness.load_record("moved").await.is_some());
}
