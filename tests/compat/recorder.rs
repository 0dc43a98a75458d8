//! Writes the fixture of a release. Run by `scripts/release/record-compat`.

use crate::fixture::Fixture;
use crate::installation::{Installation, Store};
use crate::json::stable_part;
use crate::program::{copy_directory, env_var, repository_root};
use crate::replay::{READ, REPEAT, RESUME, SEND};
use crate::{format_0_4, format_0_5, format_0_7, format_0_8, history, scenario, stored_names, workspace};

fn new_fixture() -> Fixture {
    let fixture = Fixture::for_version(&env_var("BELFRY_RECORD_VERSION").expect("run scripts/release/record-compat"));
    std::fs::create_dir_all(&fixture.directory).unwrap();
    fixture
}

#[test]
#[ignore = "writes a fixture; run by scripts/release/record-compat"]
fn record_stores() {
    let fixture = new_fixture();
    assert!(!fixture.inputs().exists(), "this version is already recorded");
    copy_directory(&repository_root().join("tests/compat/inputs"), &fixture.inputs());
    std::thread::scope(|scope| {
        scope.spawn(|| record_store(&fixture, Store::Sqlite));
        scope.spawn(|| record_store(&fixture, Store::Redis));
        history::record(&fixture);
    });
    workspace::record(&fixture);
    format_0_4::record(&fixture);
    format_0_5::SCENARIO.record(&fixture);
    format_0_7::SCENARIO.record(&fixture);
    format_0_8::SCENARIO.record(&fixture);
}

fn record_store(fixture: &Fixture, store: Store) {
    let mut installation = Installation::new(store, &fixture.inputs());
    let (api, manifest) = scenario::run(&mut installation);
    let retry_notification = api.get(&scenario::notification_path(&manifest, "retry"));
    let retry_at = retry_notification["deliveries"][0]["due_at"].as_str().unwrap();
    assert!(retry_at > "2026-01-15T12:30", "the random retry delay is too short for the replays; record again");
    installation.stop();
    fixture.write_store(&installation);
    fixture.write_json(store, "manifest", &manifest);
    if store == Store::Sqlite {
        fixture.write_names(stored_names::SNAPSHOT, &stored_names::read_stored_names(&installation.store_file()));
    }
    for replay in [READ, REPEAT, RESUME, SEND] {
        let [first, second] = replay.start_times.map(|time| replay.run_and_collect(fixture, store, time));
        fixture.write_json(store, replay.name, &stable_part(&first, &second));
    }
}
