//! Contract tests that every store must pass, written against the store traits only. There is one module per trait (the
//! larger ones are folders), and [`on_every_store`] runs each test on every store.

pub(crate) mod api_keys;
pub(crate) mod broadcasts;
mod caps;
mod change_log;
mod copy;
mod deliveries;
mod digests;
mod documents;
mod due;
mod history_pairing;
mod holds;
mod installation;
mod journal;
mod live_records;
mod moved_records;
pub(crate) mod outbox_messages;
mod pace_shares;
pub(crate) mod pauses;
mod preferences;
mod probe;
mod raw;
pub(crate) mod recipients;
mod records;
mod retention;
pub(crate) mod schedules;
mod sqlite_file;
mod stored_templates;
mod support;
pub(crate) mod suppressions;
mod topics;

/// Runs each named test on a fresh instance of every store. To add a store, add a module here.
macro_rules! on_every_store {
    ($($name:ident),+ $(,)?) => {
        mod in_memory {
            $(#[tokio::test] async fn $name() { super::$name(crate::harness::in_memory()).await; })+
        }

        mod in_a_file {
            $(#[tokio::test] async fn $name() { super::$name(crate::harness::in_a_file()).await; })+
        }

        mod in_redis {
            $(#[tokio::test] async fn $name() { super::$name(crate::harness::in_redis()).await; })+
        }

        mod in_a_cluster {
            $(#[tokio::test] async fn $name() { super::$name(crate::harness::in_a_cluster()).await; })+
        }

        mod in_valkey_with_fsync {
            $(#[tokio::test] async fn $name() { super::$name(crate::harness::in_valkey_with_fsync()).await; })+
        }
    };
}

/// Like `on_every_store`, for tests of ordering. A store with several shards only orders within each shard.
macro_rules! on_every_store_of_one_shard {
    ($($name:ident),+ $(,)?) => {
        mod in_memory {
            $(#[tokio::test] async fn $name() { super::$name(crate::harness::in_memory()).await; })+
        }

        mod in_a_file {
            $(#[tokio::test] async fn $name() { super::$name(crate::harness::in_a_file()).await; })+
        }

        mod in_one_shard {
            $(#[tokio::test] async fn $name() { super::$name(crate::harness::in_one_shard()).await; })+
        }
    };
}

/// A test's name and its function.
type Case = (&'static str, fn(crate::harness::Harness) -> futures::future::LocalBoxFuture<'static, ()>);

/// Runs each named test with a history store, to which every record moves as soon as it is finished. [`moved_records`]
/// runs `HISTORY_CASES` on Redis and Postgres.
macro_rules! with_every_record_moved {
    ($($name:ident),+ $(,)?) => {
        mod with_history {
            $(#[tokio::test] async fn $name() { super::$name(crate::harness::in_memory_with_history()).await; })+
        }

        pub(in crate::suites) const HISTORY_CASES: &[crate::suites::Case] =
            &[$((stringify!($name), |harness| Box::pin($name(harness)))),+];
    };
}

/// Combines `on_every_store` and `with_every_record_moved`. Each test under `without history` must give its reason.
macro_rules! on_every_record_store {
    ($($name:ident),+ $(,)? $(; without history: $($live_only:ident),+ $(,)?)?) => {
        crate::suites::on_every_store!($($name,)+ $($($live_only,)+)?);
        crate::suites::with_every_record_moved!($($name),+);
    };
}
pub(crate) use {on_every_record_store, on_every_store, on_every_store_of_one_shard, with_every_record_moved};
