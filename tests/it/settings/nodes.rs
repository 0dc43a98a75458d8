//! Changes with several nodes, and under load.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use belfry_core::ports::installation::InstallationStore as _;
use belfry_core::store_format::StoreFormat;
use belfry_core::system::SystemClock;
use belfry_store_sqlite::SqliteStore;
use belfry_test_support::size::sized;
use serde_json::json;

use super::{MAIN, PASSWORD, email, outcome, smtp_provider, start_mail_server};
use crate::server::on_two_nodes;

#[test]
fn slow_changes_under_load_lose_and_double_nothing() {
    on_two_nodes("", |first, second| {
        let stubs = [(); 2].map(|()| start_mail_server(&first, PASSWORD));
        first.put(MAIN, &smtp_provider(&stubs[0], PASSWORD));
        let is_changing = AtomicBool::new(true);
        let ids = std::thread::scope(|scope| {
            let senders = [("a", &first), ("b", &second)].map(|(name, node)| {
                let numbers = (0..2_000).take_while(|_| is_changing.load(Ordering::SeqCst));
                let addresses = numbers.map(move |number| format!("{name}{number}@example.com"));
                scope.spawn(|| Vec::from_iter(addresses.map(|to| node.send(&to, &email(&to)))))
            });
            for round in 1..=sized(4, 20) {
                [&first, &second][round % 2].put(MAIN, &smtp_provider(&stubs[round % 2], PASSWORD));
            }
            is_changing.store(false, Ordering::SeqCst);
            senders.map(|sender| sender.join().unwrap()).concat()
        });
        ids.iter().for_each(|id| assert_eq!(outcome(&second, id), "accepted by main"));
        let recipients =
            stubs.each_ref().map(|stub| Vec::from_iter(stub.messages().into_iter().flat_map(|message| message.to)));
        assert!(recipients.iter().all(|recipients| !recipients.is_empty()));
        let recipients = recipients.concat();
        assert_eq!([recipients.len(), BTreeSet::from_iter(&recipients).len()], [ids.len(); 2]);
    });
}

#[test]
fn slow_concurrent_changes_on_two_nodes_are_all_kept() {
    on_two_nodes("", |first, second| {
        let path = |node: usize, number: usize| format!("/v1/settings/environments/e{node}_{number}");
        std::thread::scope(|scope| {
            for (index, node) in [&first, &second].into_iter().enumerate() {
                scope.spawn(move || (0..3).for_each(|number| node.put(&path(index, number), &json!({"outbox": true}))));
            }
        });
        for node in [&first, &second] {
            let settings = node.get("/v1/settings");
            let entries = settings["data"].as_array().unwrap().iter();
            assert_eq!(entries.filter(|entry| entry["section"] == "environments").count(), 6);
        }
    });
}

/// Otherwise their settings would not be editable.
#[tokio::test]
async fn a_store_stays_new_when_its_second_node_starts_during_the_first_ones_start() {
    let store = SqliteStore::in_memory(Arc::new(SystemClock));
    for _ in 0..2 {
        StoreFormat::initialize(&*store).await.unwrap();
        assert!(!StoreFormat::V0_4.may_have_older_data(&store.get_markers().await.unwrap()));
    }
}
