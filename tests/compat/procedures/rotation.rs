//! "Rotate the encryption key" in `docs/configuration.md`.

use belfry_core::crypto::links::KeyId;
use rusqlite::Connection;

use super::{
    NEW_KEY, OLD_KEY, TODAY, assert_doctor_says, assert_intact, old_release, open, set_keys, wait_for_history,
};
use crate::installation::{Installation, Store};
use crate::raw_store::sealing_key;

fn rotate(store: Store) {
    let mut installation = open(store);
    set_keys(&installation, &[OLD_KEY, NEW_KEY]);
    installation.start(TODAY);
    wait_for_history(&installation);

    set_keys(&installation, &[NEW_KEY, OLD_KEY]);
    let refusal = installation.run("store reencrypt", &[1]);
    assert!(refusal.to_lowercase().contains("restart"), "{refusal}");
    installation.restart();

    let old_key = format!("key {} (number 2 in encryption.keys_file)", sealing_key().id());
    installation.run("store reencrypt --dry-run", &[3]);
    assert_doctor_says(&installation, "note", &format!("{old_key} is still needed"));
    installation.run("store reencrypt", &[0]);
    assert!(installation.run("store reencrypt", &[0]).starts_with("0 records rewritten"));
    assert_doctor_says(&installation, "ok", &format!("{old_key} is needed by no record"));

    set_keys(&installation, &[NEW_KEY]);
    let api = installation.restart();
    assert_intact(&old_release(), &mut installation, &api);
}

#[test]
fn on_sqlite() {
    rotate(Store::Sqlite);
}

#[test]
fn on_redis_with_history() {
    rotate(Store::History);
}

/// Fails if a stopped SQLite store has encrypted bytes anywhere that re-encryption does not reach.
pub fn assert_rotation_misses_nothing(installation: &Installation) {
    assert!(tables_with_old_key(installation).len() >= 3);
    set_keys(installation, &[NEW_KEY, OLD_KEY]);
    installation.run("store reencrypt", &[0]);
    assert_eq!(tables_with_old_key(installation), [""; 0]);
}

fn tables_with_old_key(installation: &Installation) -> Vec<String> {
    let old_key = sealing_key().id();
    let database = Connection::open(installation.store_file()).unwrap();
    let mut tables = database.prepare("SELECT name FROM sqlite_schema WHERE type = 'table'").unwrap();
    let mut names: Vec<String> = tables.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect();
    names.retain(|table| {
        let mut select = database.prepare(&format!("SELECT * FROM \"{table}\"")).unwrap();
        let rows = select.query_map([], |row| {
            let values = (0..).map_while(|index: usize| row.get_ref(index).ok());
            let mut byte_strings = values.filter_map(|value| value.as_bytes().ok());
            Ok(byte_strings.any(|bytes| bytes.windows(4).any(|window| KeyId::of(window) == Some(old_key))))
        });
        rows.unwrap().any(Result::unwrap)
    });
    names
}
