//! Compatibility with earlier releases: their stores still work, and no public name goes unnoticed.
//!
//! Each folder in `fixtures/` was written by `scripts/release/record-compat` with the release it is named after. Do not
//! edit or re-record one to make a test pass. The tests use only the built program (or `BELFRY_TEST_PROGRAM`), and need
//! `redis-server`, Postgres and libfaketime.

mod api;
mod fixture;
mod format_0_4;
mod format_0_5;
mod format_0_7;
mod format_0_8;
mod format_scenario;
mod history;
mod installation;
mod json;
mod mock_provider;
mod procedures;
mod program;
mod raw_store;
mod recorder;
mod replay;
mod scenario;
mod source_literals;
mod stored_names;
mod stores;
mod version;
mod wait;
mod workspace;

use fixture::Fixture;
use installation::{Installation, Store};

/// The checks share one run of the scenario, which is the costly part.
#[test]
fn the_scenario_stores_the_released_names() {
    let mut installation = Installation::new(Store::Sqlite, &program::repository_root().join("tests/compat/inputs"));
    scenario::run(&mut installation);
    installation.stop();
    stored_names::assert_none_removed(&Fixture::last_release(), &installation.store_file());
    procedures::assert_rotation_misses_nothing(&installation);
}
