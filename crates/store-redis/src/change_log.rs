//! The change log. Each shard is a partition, and the installation's own keys are the last.

use std::sync::atomic::Ordering;

use belfry_core::ports::changes::{Change, is_replaying};
use redis::Value;

use crate::client::{ScriptCall, WaitFor};
use crate::codec::Result;
use crate::store::{RedisStore, signed_arg};

impl RedisStore {
    fn logs_changes(&self) -> bool {
        self.has_history.load(Ordering::SeqCst) && !is_replaying()
    }

    /// Returns a script's operation argument, with the change that the script must log if the log is enabled.
    pub(super) fn logged(&self, operation: &str, change: &Change) -> String {
        if self.logs_changes() { format!("{operation} {}", change.to_json()) } else { operation.to_owned() }
    }

    /// What a read waits for if its result goes to Postgres. With replicas, a write that none of them has was refused to
    /// its caller. If Postgres had it, a failover would look like a loss.
    pub(super) fn wait_before_copy(&self) -> WaitFor {
        if self.client.waits_for_replicas() { WaitFor::Durable } else { WaitFor::Executed }
    }

    pub(super) async fn run_change_log_op(
        &self,
        partition: u16,
        operation: &str,
        argument: i64,
        wait_for: WaitFor,
    ) -> Result<Value> {
        self.ensure_same_installation()?;
        let key = if partition < self.key_names.shard_count() {
            self.key_names.sequence(partition)
        } else {
            self.key_names.installation("install")
        };
        let args = vec![operation.into(), signed_arg(argument)];
        let script = &self.scripts.change_log;
        self.client.run(ScriptCall { script, keys: vec![key], args, wait_for, generation: None }).await
    }
}
