//! The scenarios behind the second half of `docs/guarantees.md`, in document order. Each returns its result, which is
//! compared with its row.

use super::backend::Topology;
use super::{
    chaos, claim_contention, clocks, failover, redis_failures, repeated_kills, report, rolling_restarts,
    slot_migration, suspended, takeover,
};

macro_rules! scenarios {
    ($($module:ident::$name:ident => $title:literal $(and on sqlite $sqlite_title:literal)?),+ $(,)?) => {
        /// The first cell of each row.
        pub const TITLES: &[&str] = &[$($title, $($sqlite_title,)?)+];

        $(scenarios!(@tests $module $name $title $($sqlite_title)?);)+
    };
    (@tests $module:ident $name:ident $title:literal) => {
        #[test] fn $name() { report::compare_with_docs($title, $module::$name().into()); }
    };
    (@tests $module:ident $name:ident $title:literal $sqlite_title:literal) => {
        mod $name {
            use super::*;

            #[test] fn on_redis() { report::compare_with_docs($title, $module::$name(Topology::Plain).into()); }
            #[test] fn on_sqlite() { report::compare_with_docs($sqlite_title, $module::$name(Topology::Sqlite).into()); }
        }
    };
}

scenarios! {
    chaos::smoke_random_node_kills_lose_nothing_and_cause_no_unexplained_duplicate =>
        "nodes are killed",
    chaos::smoke_random_kills_on_sqlite_lose_nothing_and_cause_no_unexplained_duplicate =>
        "SQLite: killed",
    chaos::random_node_kills_and_store_failures_lose_nothing_and_cause_no_unexplained_duplicate =>
        "nodes are killed and Redis has faults",
    chaos::random_node_suspensions_cause_no_unexplained_duplicate =>
        "nodes are suspended until their leases expire",
    suspended::a_node_suspended_before_its_calls_causes_no_duplicate =>
        "a node is suspended just before its calls" and on sqlite "SQLite: suspended just before its calls",
    suspended::a_node_suspended_during_its_calls_causes_no_unrecorded_duplicate =>
        "a node is suspended during its calls" and on sqlite "SQLite: suspended during its calls",
    takeover::smoke_a_dead_nodes_claims_are_taken_over =>
        "a node is killed and not restarted" and on sqlite "SQLite: killed just before its calls",
    repeated_kills::nodes_killed_during_sends_free_their_concurrency_slots =>
        "nodes are killed during calls" and on sqlite "SQLite: killed during calls",
    claim_contention::of_three_competing_nodes_one_claims_each_intent_and_none_claims_a_finished_one =>
        "all nodes compete for the same backlog",
    rolling_restarts::rolling_restarts_lose_and_duplicate_nothing =>
        "rolling restarts" and on sqlite "SQLite: restarts",
    rolling_restarts::nodes_scaled_down_to_none_and_up_again_leave_nothing_behind =>
        "scaled to zero and back",
    chaos::a_script_cache_that_is_emptied_under_load_fails_no_request =>
        "the server's script cache is flushed",
    redis_failures::redis_closing_idle_connections_is_invisible_to_callers =>
        "`timeout 1`: the server closes idle connections",
    redis_failures::a_full_redis_causes_refusals_but_loses_nothing_acknowledged =>
        "the server is temporarily out of memory",
    clocks::smoke_a_store_clock_stepping_forward_sends_nothing_early_and_expires_no_lease =>
        "the server's clock jumps forward",
    clocks::a_store_clock_stepping_back_delays_nothing =>
        "the server's clock jumps back",
    chaos::random_kills_of_nodes_and_of_a_redis_with_fsync_lose_nothing =>
        "`fsync`: nodes and Redis are killed",
    redis_failures::redis_restarting_with_its_file_loses_nothing_or_reports_the_losses =>
        "`ack`: Redis is killed with up to a second of unsynced writes",
    redis_failures::losses_of_a_redis_without_a_file_are_reported =>
        "`ack`: Redis is killed without persistence",
    failover::a_dead_primary_loses_nothing_when_writes_wait_for_a_replica =>
        "`replicas:1`: the primary is killed, Sentinel fails over",
    chaos::node_kills_during_a_sentinel_failover_lose_nothing_when_writes_wait_for_a_replica =>
        "`replicas:1`: nodes are killed before, during and after a failover",
    failover::without_waiting_for_a_replica_a_dead_primarys_losses_are_reported =>
        "`ack`: the primary is killed while its replicas lag",
    slot_migration::a_slot_migration_causes_refusals_and_nothing_else =>
        "Cluster: a slot moves",
    chaos::node_kills_during_slot_migrations_lose_nothing_and_cause_no_unexplained_duplicate =>
        "Cluster: nodes are killed while slots move",
}
