//! Checks that Redis still holds the installation this node started on. Someone may have flushed the server,
//! initialized another installation on it, or copied the store while this node was unreachable.

use std::sync::Weak;
use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::history_status::EMPTY_STORE_MESSAGE;
use belfry_core::ports::StoreError;
use belfry_core::ports::installation::InstallationStore as _;
use belfry_core::ports::markers::Marker;
use belfry_core::store_format::StoreFormat;
use belfry_core::worker::WorkerContext;
use belfry_domain::UnixMs;
use redis::Value;

use crate::client::WaitFor;
use crate::codec::{Result, corrupt};
use crate::replies;
use crate::store::{LAYOUT_VERSION, LAYOUT_WITH_MARKERS, RedisStore, SUPPORTED_LAYOUTS, decimal_arg};

/// Interval between installation checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

const MOVED_MESSAGE: &str = "the store's data was moved after this node started; restart it with the new configuration";

const RAISED_MESSAGE: &str = "the store was raised to a newer format after this node started; upgrade this node";

impl RedisStore {
    /// Spawns a task that checks the installation every second for as long as the store exists.
    pub fn spawn_installation_monitor(&self) {
        self.supervisor.spawn("redis installation check", self.weak_self.clone(), monitor_installation);
    }

    /// Ends that task, so that a node that has stopped writes nothing back to an emptied Redis.
    pub fn stop_installation_monitor(&self) {
        self.is_monitor_stopped.store(true, Ordering::SeqCst);
    }

    /// Restores the layout version, shard count and secret if they are missing. Ids and fingerprints depend on them,
    /// and a node starting now would generate a different secret. If another installation has been initialized instead,
    /// this node stops working until the original installation is restored.
    pub(super) async fn verify_installation(&self) -> Result<()> {
        let must_have_templates =
            self.has_history.load(Ordering::SeqCst) && !self.stored_template_versions.lock().is_empty();
        let secret = self.secret.get().map(|secret| secret.to_vec()).unwrap_or_default();
        let markers = self.known_markers.lock().clone();
        let known_layout = if markers.is_empty() { LAYOUT_VERSION } else { LAYOUT_WITH_MARKERS };
        let mut args = vec![decimal_arg(known_layout), decimal_arg(self.key_names.shard_count()), secret.clone()];
        args.push(decimal_arg(must_have_templates));
        args.extend(markers.into_iter().flat_map(|(marker, value)| [marker.name().into(), value.into_bytes()]));
        let reply = self
            .run_admin_unchecked("stand", args, WaitFor::Executed)
            .await?
            .ok_or_else(|| corrupt("a script reply"))?;
        let [has_templates, marker_names, layout, shards, stored_secret, lost_at] = replies::into_array(reply)?;
        if lost_at != Value::Nil {
            self.loss_gate.notice_loss(UnixMs(replies::parse_i64(&lost_at)?));
        }
        if must_have_templates && replies::parse_i64(&has_templates)? == 0 {
            self.stop_reason.get_or_init(|| EMPTY_STORE_MESSAGE);
        }
        let mut lost_format = None;
        if let Some(at_join) = self.markers_at_join.get() {
            let names = replies::into_list(marker_names)?;
            let is_set = |marker: Marker| names.contains(&Value::BulkString(marker.name().into()));
            if is_set(Marker::Retired)
                || is_set(Marker::CopyInProgress)
                || is_set(Marker::RecordsInHistory) != at_join.contains_key(&Marker::RecordsInHistory)
            {
                self.stop_reason.get_or_init(|| MOVED_MESSAGE);
            }
            if Marker::ALL.into_iter().filter(|marker| is_set(*marker)).count() < names.len() {
                self.stop_reason.get_or_init(|| RAISED_MESSAGE);
            }
            lost_format = at_join.get(&StoreFormat::MARKER).filter(|_| !is_set(StoreFormat::MARKER));
        }
        let stored_secret = replies::into_optional_bytes(stored_secret)?.unwrap_or_default();
        let is_same_installation = SUPPORTED_LAYOUTS.contains(&replies::parse_i64(&layout)?.unsigned_abs())
            && replies::parse_i64(&shards)? == i64::from(self.key_names.shard_count())
            && (secret.is_empty() || secret == stored_secret);
        self.installation_replaced.store(!is_same_installation, Ordering::SeqCst);
        // A failover can lose the marker, and an older release could then start on what this node writes.
        match lost_format {
            Some(value) => self.set_marker(StoreFormat::MARKER, Some(value.clone())).await,
            None => Ok(()),
        }
    }

    /// # Errors
    /// [`StoreError::Unavailable`] if Redis now holds a different installation from the one this node started on.
    pub(super) fn ensure_same_installation(&self) -> Result<()> {
        if let Some(&reason) = self.stop_reason.get() {
            return Err(StoreError::Unavailable(reason.into()));
        }
        if self.installation_replaced.load(Ordering::SeqCst) {
            let message = "another installation was initialized on this Redis after this node started; restore the previous \
                 installation or restart the node";
            return Err(StoreError::Unavailable(message.into()));
        }
        Ok(())
    }

    /// Runs an installation-wide operation of the admin script.
    pub(super) async fn run_installation_op(
        &self,
        operation: &str,
        args: Vec<Vec<u8>>,
        wait_for: WaitFor,
    ) -> Result<Option<Value>> {
        self.ensure_same_installation()?;
        self.run_admin_unchecked(operation, args, wait_for).await
    }
}

async fn monitor_installation(weak_store: Weak<RedisStore>, context: WorkerContext) {
    loop {
        let Some(store) = weak_store.upgrade().filter(|store| !store.is_monitor_stopped.load(Ordering::SeqCst)) else {
            return;
        };
        // A failed check is retried in the next round.
        let is_verified = store.verify_installation().await.is_ok();
        let has_replicas = store.check_replicas(2 * CHECK_INTERVAL).await.is_ok();
        // In a Cluster, the installation's primary says nothing about the others.
        store.is_cut_off.store(!(has_replicas && (is_verified || store.client.is_cluster())), Ordering::SeqCst);
        drop(store);
        context.sleep(CHECK_INTERVAL).await;
    }
}
