//! The order of a copy's steps. Whichever step is interrupted, at most one store can serve, and it has all the data.

use std::sync::Arc;

use anyhow::{bail, ensure};
use belfry_core::ports::changes::ChangePosition;
use belfry_core::ports::markers::Marker;
use belfry_store_postgres::PostgresRecords;

use super::state::CopyState;
use super::transfer::Transfer;
use super::{Counts, Run};

impl Run<'_> {
    pub(super) async fn copy_store(&mut self) -> anyhow::Result<Counts> {
        let source = &self.source.stores;
        if source.copy_state(Marker::CopyInProgress).await?.is_some() {
            bail!("--from: an earlier copy into this store has not finished");
        }
        let retired = source.copy_state(Marker::Retired).await?;
        let resumed = self.find_unfinished_copy(retired.as_ref()).await?;
        if let Some(retired) = retired.filter(|_| resumed.is_none()) {
            if self.is_target_complete(&retired).await? {
                // The source may have lost this write.
                self.save_state(&self.source, Marker::Retired, &CopyState { is_verified: true, ..retired }).await?;
                return Ok(Counts::new());
            }
            ensure!(!retired.is_verified, "--from: this store has already been copied to {}", retired.target);
        }
        if resumed.is_none() {
            self.ensure_empty_target().await?;
        }
        let database = self.check_source().await?;
        let (mut state, total) = self.begin(resumed, database.as_ref()).await?;
        let verified = self.transfer(&mut state, database, total).await?;
        self.copy_settings().await?;
        self.source.copy_lost_periods(self.destination()).await?;
        self.switch_records(&state).await?;
        self.set_marker(self.destination(), Marker::Copied, Some(state.id.to_string())).await?;
        self.save_state(&self.source, Marker::Retired, &state).await?;
        self.set_marker(self.destination(), Marker::CopyInProgress, None).await?;
        Ok(verified)
    }

    pub(super) async fn move_records(&mut self) -> anyhow::Result<Counts> {
        ensure!(
            self.to.history.records,
            "--from and --to name the same store, and --to does not set history.records = true"
        );
        let resumed = self.source.stores.copy_state(Marker::CopyInProgress).await?.filter(|state| state.is_in_place);
        if resumed.is_none() {
            self.source.stores.refuse_copied_store().await?;
        }
        let mut verified = Counts::new();
        if let Some(database) = self.check_source().await? {
            let (mut state, total) = self.begin(resumed, Some(&database)).await?;
            verified = self.transfer(&mut state, Some(database), total).await?;
            self.switch_records(&state).await?;
        } else if resumed.is_none() {
            return Ok(verified);
        }
        self.source.delete_record_store().await?;
        self.set_marker(&self.source, Marker::CopyInProgress, None).await?;
        Ok(verified)
    }

    async fn find_unfinished_copy(&self, retired: Option<&CopyState>) -> anyhow::Result<Option<CopyState>> {
        let Some(target) = &self.target else { return Ok(None) };
        let Some(state) = target.stores.copy_state(Marker::CopyInProgress).await? else { return Ok(None) };
        ensure!(
            retired.is_some_and(|retired| retired.id == state.id && !retired.is_abandoned),
            "--to: {} holds another unfinished copy; remove it by running that command with --abandon",
            target.location
        );
        Ok(Some(state))
    }

    /// Whether the target has received everything from this copy.
    pub(super) async fn is_target_complete(&self, state: &CopyState) -> anyhow::Result<bool> {
        let Some(target) = &self.target else { return Ok(false) };
        Ok(target.stores.installation.get_markers().await?.get(&Marker::Copied) == Some(&state.id.to_string()))
    }

    async fn ensure_empty_target(&self) -> anyhow::Result<()> {
        let Some(target) = &self.target else { return Ok(()) };
        ensure!(
            target.stores.installation.get_markers().await?.is_empty()
                && target.redis(&[])?.is_empty().await?
                && target.shares_secret_with(&self.source).await?,
            "--to: {} holds other data; use an empty Redis or another store.redis.prefix",
            target.location
        );
        Ok(())
    }

    /// Unless the copy is resumed, reads the whole source and then marks the stores. Also returns the number of items.
    async fn begin(
        &mut self,
        resumed: Option<CopyState>,
        database: Option<&Arc<PostgresRecords>>,
    ) -> anyhow::Result<(CopyState, Option<usize>)> {
        let state = self.new_state(database.is_some());
        if let Some(resumed) = resumed {
            ensure!(
                resumed.moves_records == state.moves_records
                    && resumed.moves_finished == state.moves_finished
                    && resumed.version == state.version,
                "this copy began with other [history] settings or another version of Belfry; use those, or --abandon"
            );
            return Ok((resumed, None));
        }
        if let Some(database) = database {
            ensure!(
                self.count_records(database).await? == 0,
                "--to: the history database holds other workflow runs or inboxes; see docs/store-copy.md#go-back"
            );
        }
        let size = self.measure_source(state.moves_records).await?;
        if !self.is_in_place {
            self.open_target(true).await?;
            self.ensure_target_has_room(size.redis_bytes).await?;
            self.ensure_empty_target().await?;
            self.save_state(&self.source, Marker::Retired, &state).await?;
        }
        self.save_state(self.destination(), Marker::CopyInProgress, &state).await?;
        Ok((state, Some(size.item_count)))
    }

    async fn transfer(
        &self,
        state: &mut CopyState,
        database: Option<Arc<PostgresRecords>>,
        total: Option<usize>,
    ) -> anyhow::Result<Counts> {
        // A node may have started before the markers were set.
        self.source.ensure_no_nodes(self.to).await?;
        self.source.fence().await?;
        let transfer = Transfer::new(self, database).await?;
        transfer.copy_remaining_parts(state, total).await?;
        let verified = transfer.verify(state.is_verified, total).await?;
        self.source.ensure_no_nodes(self.to).await?;
        state.is_verified = true;
        self.save_state(self.destination(), Marker::CopyInProgress, state).await?;
        transfer.record_history_usage().await?;
        Ok(verified)
    }

    /// Copies the holds, the markers and the change log's position.
    async fn copy_settings(&self) -> anyhow::Result<()> {
        let source = &self.source.stores;
        let target = self.destination();
        // A redrive must still know that what was due before the last restore may have been sent.
        if let Some(lifted_at) = source.holds.last_lifted_hold().await?
            && target.stores.holds.last_lifted_hold().await? < Some(lifted_at)
        {
            target.stores.holds.place_hold(lifted_at).await?;
            target.stores.holds.lift_hold(lifted_at).await?;
        }
        if let Some(held_at) = source.holds.active_hold().await? {
            target.stores.holds.place_hold(held_at).await?;
        }
        for (marker, value) in source.installation.get_markers().await? {
            if !matches!(marker, Marker::Retired | Marker::Copied) {
                self.set_marker(target, marker, Some(value)).await?;
            }
        }
        // The partitions differ, but each of the target's has every change up to the source's last.
        let mut version = 0;
        for partition in 0..source.live_records.change_partition_count() {
            version = version.max(source.live_records.change_log_head(partition).await?.version);
        }
        for partition in 0..target.stores.live_records.change_partition_count() {
            target.stores.live_records.mark_replayed(ChangePosition { version, partition }).await?;
        }
        Ok(())
    }

    /// Pairs the store with the database that now has its records, and makes nodes use those.
    async fn switch_records(&self, state: &CopyState) -> anyhow::Result<()> {
        if state.writes_to_history()
            && let Some(history) = self.destination().with_history(self.to).await?.history
        {
            history.probe_history().await?;
        }
        if state.moves_records {
            self.set_marker(self.destination(), Marker::RecordsInHistory, Some(true.to_string())).await?;
        }
        Ok(())
    }
}
