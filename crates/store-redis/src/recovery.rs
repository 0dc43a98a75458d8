//! Failover recovery. A server that has lost acknowledged writes (after a failover or a restore from backup) is
//! detected by the shard's sequence number, which every script compares with the highest this node has seen. The shard
//! is neither read nor written until it has been recovered: fences are raised above every fence seen, this node's
//! claims and recent settles are replayed, and lost notifications are reported.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::observe::store_health::StoreHealthEvent;
use belfry_core::ports::StoreError;
use belfry_domain::UnixMs;
use redis::Value;

use crate::client::{RedisErrorKind, ScriptCall, WaitFor};
use crate::codec::{self, Result, corrupt};
use crate::era::{Fork, era_start};
use crate::replies;
use crate::shard::UNVERIFIED_ERA_SUFFIX;
use crate::store::{POSITIONS_PER_MS, RedisStore, ShardWatermark, decimal_arg, signed_arg};

/// Prefix of the error a script returns when the shard is behind what this node has seen.
const ROLLBACK_ERROR_PREFIX: &str = "BELFRYPAST";

/// How long a rolled-back shard grants no claims. By then every node has detected the rollback.
pub(super) const RECOVERY_QUIET_PERIOD: Duration = Duration::from_secs(3);

/// A shard's state as read from the server: its sequence number, its era (an id that changes with each recovery) and
/// its past losses.
pub(super) struct ShardInspection {
    pub sequence: u64,
    pub era: String,
    /// Human-readable descriptions of past data losses, oldest first.
    pub losses: Vec<String>,
    /// The names of the latest eras, oldest first.
    pub eras: Vec<String>,
    /// The server's id recorded at the shard's last check (empty if there was none), and the current one.
    previous_run_id: String,
    run_id: String,
    /// A time at or before the shard's last write.
    written_at: UnixMs,
}

impl ShardInspection {
    /// Whether the server has been restarted or replaced since the last check. Other nodes may then hold writes that
    /// the server lacks; starting a new era makes them run recovery.
    fn has_server_changed(&self) -> bool {
        !self.previous_run_id.is_empty() && self.previous_run_id != self.run_id
    }

    /// Returns where the server's history left the one that a node knows as `known_era`. If another node has begun an
    /// era since, the shard's latest writes say nothing, because they may be callers' repeats of the lost ones.
    fn fork_from(&self, known_era: &str) -> Fork {
        let recorded = Fork::of_era(&self.era).filter(|_| era_start(&self.era) > era_start(known_era));
        recorded.unwrap_or(Fork { at: self.written_at, sequence: self.sequence })
    }
}

/// Whether a call was rejected because the server has rolled back.
pub(super) fn is_rollback_error(error: &RedisErrorKind) -> bool {
    matches!(error, RedisErrorKind::Script(text) if text.starts_with(ROLLBACK_ERROR_PREFIX))
}

fn describe_start(since: UnixMs) -> String {
    if since.0 == 0 { "an unknown time".to_owned() } else { codec::format_time(since) }
}

/// Describes a shard's data loss in one human-readable line. `acknowledged` is the highest sequence number that this
/// node has relied on.
fn describe_loss(shard: u16, fork: Fork, until: UnixMs, acknowledged: u64, lost_count: usize) -> String {
    let until = codec::format_time(until);
    let lost_summary = format!("lost notifications accepted by this node: {lost_count}");
    if fork.at.0 == 0 && fork.sequence * 100 < acknowledged {
        return format!(
            "shard {shard}: found empty at {until}: all of its data is lost, regardless of age; {lost_summary}"
        );
    }
    let since = describe_start(fork.at);
    let missing_count = acknowledged.saturating_sub(fork.sequence);
    format!(
        "shard {shard}: possibly lost from {since} to {until}: {missing_count} of its {acknowledged} writes, which may \
         include opt-outs; {lost_summary}"
    )
}

impl RedisStore {
    /// Recovers a shard in a background task that continues if the caller stops waiting. A half-finished recovery would
    /// otherwise look complete.
    pub(super) async fn recover_shard(&self, shard: u16) -> Result<()> {
        let closing_error = || StoreError::Unavailable("the store is closing".into());
        let store = self.weak_self.upgrade().ok_or_else(closing_error)?;
        let recovery_result_rx = {
            let mut tasks = self.tasks.lock();
            let (result_tx, result_rx) = tokio::sync::oneshot::channel();
            tasks.spawn(async move { drop(result_tx.send(store.run_recovery(shard).await)) });
            result_rx
        };
        recovery_result_rx.await.map_err(|_| closing_error())?
    }

    async fn run_recovery(self: Arc<Self>, shard: u16) -> Result<()> {
        let shard_state = &self.shards[usize::from(shard)];
        let _guard = shard_state.recovery_lock.lock().await;
        let seen_sequence = shard_state.sequence();
        let known_era = shard_state.era();
        let inspection = self.inspect_shard(shard).await?;
        if inspection.sequence >= seen_sequence
            && known_era.as_deref() == Some(inspection.era.as_str())
            && !inspection.has_server_changed()
        {
            // Another call has already recovered the shard.
            return Ok(());
        }
        let now = self.clock.now();
        let lost_accepts = self.replay_recent_writes(shard, shard_state.recent_writes.snapshot(now)).await?;
        let lost_ids = Vec::from_iter(lost_accepts.iter().map(|(_, id)| *id));
        shard_state.recent_writes.forget_accepts(&lost_ids);
        // A copy starts a new era to make a node that it could not see read the markers.
        if self.markers_at_join.get().is_some() {
            self.verify_installation().await?;
            self.ensure_same_installation()?;
        }
        // The shard may have lost the restore hold too, and claims resume once it is recovered. So the shard stays
        // unavailable until it is known whether a hold is active.
        if let Some(held_at) = self.installation_hold().await? {
            let args = vec![b"put".to_vec(), signed_arg(held_at.0)];
            self.run_recovery_script(shard, &self.scripts.hold, Vec::new(), args).await?;
        }
        let known_era = known_era.as_deref().map(|known_era| known_era.trim_end_matches(UNVERIFIED_ERA_SUFFIX));
        let mut fork = inspection.fork_from(known_era.unwrap_or_default());
        fork.at = lost_accepts.iter().fold(fork.at, |since, (accepted_at, _)| since.min(*accepted_at));
        let acknowledged = shard_state.durable_sequence();
        if inspection.sequence * 100 < acknowledged {
            // A shard whose sequence has restarted has lost everything, however old.
            fork.at = UnixMs(0);
        }
        let missing_writes = acknowledged.saturating_sub(fork.sequence);
        let loss_report = (missing_writes > 0 || !lost_ids.is_empty())
            .then(|| describe_loss(shard, fork, now, acknowledged, lost_ids.len()));
        if loss_report.is_some() {
            self.record_loss(now).await?;
        }
        // The first node to detect the rollback starts a new era, which makes all other nodes run recovery.
        let is_first_to_detect = inspection.sequence < seen_sequence && known_era == Some(&inspection.era);
        let starts_new_era = inspection.has_server_changed() || is_first_to_detect;
        self.enter_era(shard, inspection, starts_new_era, (seen_sequence, loss_report.as_deref().unwrap_or_default()))
            .await?;
        shard_state.forget_durable_after(fork.sequence);
        if loss_report.is_some() {
            self.health_listener.report(StoreHealthEvent::WritesLost {
                shard,
                since: fork.at,
                until: now,
                missing_writes,
                lost_notifications: lost_ids,
            });
        }
        self.wake_shard(shard);
        Ok(())
    }

    /// Finishes a shard check, after which this node uses the shard. With `starts_new_era`, the era changes, which
    /// makes the other nodes run recovery, and no claims are granted until they have had time to do so. `seen_sequence`
    /// is the highest sequence number seen before; `loss_report` describes the loss for operators and may be empty.
    async fn enter_era(
        &self,
        shard: u16,
        inspection: ShardInspection,
        starts_new_era: bool,
        (seen_sequence, loss_report): (u64, &str),
    ) -> Result<()> {
        let shard_state = &self.shards[usize::from(shard)];
        let new_era = if starts_new_era {
            format!("{}-{}-{}", self.clock.now().0, inspection.written_at.0, inspection.sequence)
        } else {
            String::new()
        };
        let quiet_ms = decimal_arg(u64::try_from(RECOVERY_QUIET_PERIOD.as_millis()).unwrap_or(u64::MAX));
        let is_other_era = shard_state
            .era()
            .is_some_and(|known_era| known_era.trim_end_matches(UNVERIFIED_ERA_SUFFIX) != inspection.era);
        if starts_new_era || is_other_era {
            self.loss_gate.suspect_loss();
        }
        // The call that led here is repeated without asking the gate again, so the shard itself must refuse its claims.
        let must_refuse_claims = is_other_era && self.loss_gate.is_in_use();
        let mut args = vec![
            decimal_arg(seen_sequence),
            loss_report.as_bytes().to_vec(),
            inspection.era.into_bytes(),
            new_era.into_bytes(),
            inspection.run_id.into_bytes(),
            quiet_ms,
            decimal_arg(must_refuse_claims),
        ];
        args.extend(self.sinks.lock().iter().cloned().map(String::into_bytes));
        let reply = self.run_recovery_script(shard, &self.scripts.enter_era, Vec::new(), args).await?;
        let [sequence, era] = reply.try_into().map_err(|_| corrupt("a script reply"))?;
        shard_state.observe_sequence(u64::try_from(replies::parse_i64(&sequence)?).unwrap_or(0));
        shard_state.set_era(replies::into_string(era)?);
        Ok(())
    }

    /// Makes this store report a restart that it has not witnessed, because no history can vouch for the data.
    pub fn report_unwitnessed_restarts(&self) {
        self.reports_unwitnessed_restarts.store(true, Ordering::SeqCst);
    }

    /// Makes every node pause the broadcasts and void the login codes from before `noticed_at`.
    async fn record_loss(&self, noticed_at: UnixMs) -> Result<()> {
        self.run_admin_unchecked("record_loss", vec![signed_arg(noticed_at.0)], WaitFor::Executed).await?;
        self.loss_gate.notice_loss(noticed_at);
        Ok(())
    }

    /// Loads a shard's current era before this node's first operation on the shard.
    pub(super) async fn load_shard_era(&self, shard: u16) -> Result<()> {
        let shard_state = &self.shards[usize::from(shard)];
        let _guard = shard_state.recovery_lock.lock().await;
        if shard_state.era().is_none() {
            let inspection = self.inspect_shard(shard).await?;
            self.observe_sequence(shard, inspection.sequence, WaitFor::Executed);
            // The last comparison with Postgres could not reach this shard.
            self.loss_gate.suspect_loss();
            if inspection.previous_run_id == inspection.run_id {
                shard_state.set_era(inspection.era);
            } else {
                self.enter_first_era(shard, inspection).await?;
            }
        }
        Ok(())
    }

    /// Enters the era of a server that no node has used yet. If it follows another, no node saw what that one had.
    async fn enter_first_era(&self, shard: u16, inspection: ShardInspection) -> Result<()> {
        let sequence = inspection.sequence;
        let has_server_changed = inspection.has_server_changed();
        let may_have_lost_writes = has_server_changed
            && self.reports_unwitnessed_restarts.load(Ordering::SeqCst)
            && self.client.lacks_append_only_file(&self.key_names.sequence(shard)).await;
        if !may_have_lost_writes {
            return self.enter_era(shard, inspection, has_server_changed, (sequence, "")).await;
        }
        let since = inspection.written_at;
        let until = self.clock.now();
        let report = format!(
            "shard {shard}: possibly lost from {} to {}: any writes after the last snapshot, which may include \
             opt-outs; Redis has no append-only file, and was restarted or replaced while no node was running",
            describe_start(since),
            codec::format_time(until),
        );
        self.record_loss(until).await?;
        self.enter_era(shard, inspection, true, (sequence, &report)).await?;
        let lost_notifications = Vec::new();
        let event = StoreHealthEvent::WritesLost { shard, since, until, missing_writes: 0, lost_notifications };
        self.health_listener.report(event);
        Ok(())
    }

    /// Returns each shard's era. It changes once a node has noticed that the shard may have lost writes.
    ///
    /// # Errors
    /// A shard is unavailable.
    pub async fn eras(&self) -> Result<Vec<String>> {
        let script = &self.scripts.shard_eras;
        let mut reads = Vec::new();
        for shards in self.script_groups(self.key_names.shard_count()) {
            let keys = shards.map(|shard| self.key_names.key_in_shard(shard, b"era")).collect();
            let call = ScriptCall { script, keys, args: Vec::new(), wait_for: WaitFor::Durable, generation: None };
            reads.push(self.client.run(call));
        }
        let mut eras = Vec::new();
        for reply in futures::future::try_join_all(reads).await? {
            for era in replies::into_list(reply)? {
                eras.push(
                    String::from_utf8_lossy(&replies::into_optional_bytes(era)?.unwrap_or_default()).into_owned(),
                );
            }
        }
        Ok(eras)
    }

    /// Reads a shard's sequence number, era, past losses and server run ids.
    pub(super) async fn inspect_shard(&self, shard: u16) -> Result<ShardInspection> {
        let reply = self.run_recovery_script(shard, &self.scripts.inspect_shard, Vec::new(), Vec::new()).await?;
        let [sequence, era, losses, previous_run_id, run_id, position, mirror_clock, eras] =
            reply.try_into().map_err(|_| corrupt("a script reply"))?;
        let (previous_run_id, mut run_id) = (replies::into_string(previous_run_id)?, replies::into_string(run_id)?);
        if run_id.is_empty() {
            // Identifying the server after the script ran is safe: a server that has the recorded id now also had it
            // when the script ran.
            run_id = self.client.identify_server(&self.key_names.sequence(shard), &previous_run_id).await?;
        }
        let accepted_at = replies::parse_i64(&position)? / POSITIONS_PER_MS.cast_signed();
        Ok(ShardInspection {
            written_at: UnixMs(accepted_at.max(replies::parse_i64(&mirror_clock)? / 1_000)),
            sequence: u64::try_from(replies::parse_i64(&sequence)?).unwrap_or(0),
            era: replies::into_string(era)?,
            losses: replies::into_list(losses)?.into_iter().map(replies::into_string).collect::<Result<_>>()?,
            eras: replies::into_list(eras)?.into_iter().map(replies::into_string).collect::<Result<_>>()?,
            previous_run_id,
            run_id,
        })
    }

    /// Runs a recovery script, bypassing the rollback check that would reject it. It waits for no replica, because a
    /// promoted server may have none, and the loss of its writes would start another recovery.
    pub(super) async fn run_recovery_script(
        &self,
        shard: u16,
        script: &crate::script::Script,
        keys: Vec<Vec<u8>>,
        args: Vec<Vec<u8>>,
    ) -> Result<Vec<Value>> {
        let (keys, args) = self.with_common_args(shard, &ShardWatermark::any(), keys, args);
        replies::into_list(
            self.client.run(ScriptCall { script, keys, args, wait_for: WaitFor::Executed, generation: None }).await?,
        )
    }
}
