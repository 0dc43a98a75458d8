//! The replays of every recorded store. A test's name starts with its release, as in
//! `stores::v0_4_0::workspace::on_redis`, so that a filter can select releases. `stores::interrupted` repeats them after
//! first starts that were killed.

use std::collections::BTreeSet;

use crate::fixture::Fixture;
use crate::installation::Store;
use crate::replay::{READ, REPEAT, RESUME, SEND};

/// Defines the tests of one directory of a release's fixture, for the `release()` in scope.
macro_rules! replays {
    (sqlite) => {
        replays!(@main_scenario Store::Sqlite);
    };
    (redis) => {
        replays!(@main_scenario Store::Redis);
    };
    (history) => {
        #[test]
        fn moved_records_read_back_and_can_be_sent_again() {
            crate::history::assert_matches_recording(&release());
        }
    };
    (format_0_4) => {
        replays!(@every_store format_0_4);

        #[test]
        fn the_mirror_fills_an_empty_redis() {
            crate::format_0_4::restore_from_mirror(&release());
        }
    };
    ($scenario:ident) => {
        replays!(@every_store $scenario);
    };
    (@main_scenario $store:expr) => {
        #[test]
        fn everything_reads_back() {
            READ.assert_matches_recording(&release(), $store);
        }

        #[test]
        fn duplicates_are_recognised() {
            REPEAT.assert_matches_recording(&release(), $store);
        }

        #[test]
        fn credentials_limits_and_paused_work_carry_over() {
            RESUME.assert_matches_recording(&release(), $store);
        }

        #[test]
        fn waiting_deliveries_are_sent() {
            SEND.assert_matches_recording(&release(), $store);
        }
    };
    (@every_store $scenario:ident) => {
        #[test]
        fn on_sqlite() {
            crate::$scenario::replay(&release(), Store::Sqlite);
        }

        #[test]
        fn on_redis() {
            crate::$scenario::replay(&release(), Store::Redis);
        }

        #[test]
        fn with_records_in_postgres() {
            crate::$scenario::replay(&release(), Store::History);
        }
    };
}

/// Defines a module of tests for each release, and `REPLAYED`, which lists those modules' children.
macro_rules! releases {
    ($($release:ident: $($directory:ident),+;)+) => {
        const REPLAYED: &[&str] = &[$($(concat!(stringify!($release), "::", stringify!($directory)),)+)+];

        releases!(@modules std::convert::identity; $($release: $($directory),+;)+);

        mod interrupted {
            use super::*;

            releases!(@modules Fixture::interrupted; $($release: $($directory),+;)+);
        }
    };
    (@modules $adapt:expr; $($release:ident: $($directory:ident),+;)+) => {
        $(mod $release {
            use super::*;

            fn release() -> Fixture {
                $adapt(Fixture::for_version(&stringify!($release)[1..].replace('_', ".")))
            }

            $(mod $directory {
                use super::*;

                replays!($directory);
            })+
        })+
    };
}

releases! {
    v0_1_0: sqlite, redis;
    v0_2_0: sqlite, redis, history;
    v0_3_0: sqlite, redis, history, workspace;
    v0_4_0: sqlite, redis, history, workspace, format_0_4;
    v0_5_0: sqlite, redis, history, workspace, format_0_4, format_0_5;
    v0_6_0: sqlite, redis, history, workspace, format_0_4, format_0_5;
    v0_7_0: sqlite, redis, history, workspace, format_0_4, format_0_5, format_0_7;
    v0_8_0: sqlite, redis, history, workspace, format_0_4, format_0_5, format_0_7, format_0_8;
}

#[test]
fn every_recorded_store_is_replayed() {
    let mut recorded = BTreeSet::new();
    for fixture in Fixture::fixtures() {
        let version = fixture.directory.file_name().unwrap().display();
        let paths = fixture.directory.read_dir().unwrap().map(|entry| entry.unwrap().path());
        for directory in paths.filter(|path| path.is_dir() && *path != fixture.inputs()) {
            let name = directory.file_name().unwrap().display();
            recorded.insert(format!("v{version}::{name}").replace(['.', '-'], "_"));
        }
    }
    let replayed: BTreeSet<String> = REPLAYED.iter().map(ToString::to_string).collect();
    assert_eq!(recorded, replayed, "list every directory of tests/compat/fixtures in `releases!`");
}
