//! Gives up a copy. The source is released even if the target or the history database is unavailable.

use anyhow::ensure;
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::markers::Marker;
use belfry_core::system::SystemClock;

use super::state::CopyState;
use super::{InUseError, Run};

impl Run<'_> {
    pub(super) async fn abandon(&mut self, is_confirmed: bool) -> anyhow::Result<Vec<String>> {
        let mut notes = Vec::new();
        match self.open_target(false).await {
            Err(error) if !error.is::<InUseError>() => notes.push(format!("The target was left as it is: {error:#}")),
            result => result?,
        }
        let unfinished = self.destination().stores.copy_state(Marker::CopyInProgress).await?;
        let marker = if self.is_in_place { Marker::CopyInProgress } else { Marker::Retired };
        let state = self.source.stores.copy_state(marker).await?.filter(|state| state.is_in_place == self.is_in_place);
        ensure!(
            !(self.is_in_place && self.source.stores.are_records_in_history().await?),
            "the records have already moved to Postgres; run the command without --abandon to finish"
        );
        if let Some(state) = state {
            if state.is_verified && unfinished.as_ref().is_none_or(|unfinished| unfinished.id != state.id) {
                notes.extend(self.retire_target(state, is_confirmed).await?);
                notes.push("Start the source with --after-restore, and review `belfry restored`.".into());
            } else {
                // From here on, the copy can only start over.
                self.save_state(&self.source, marker, &self.new_state(state.moves_records)).await?;
                if state.moves_records
                    && let Err(error) = self.delete_copied_records().await
                {
                    notes.push(format!("The copied records were left in the history database: {error:#}"));
                }
            }
            self.set_marker(&self.source, marker, None).await?;
        }
        self.source.stores.refuse_copied_store().await?;
        if let Some(target) = &self.target
            && unfinished.is_some_and(|unfinished| !unfinished.is_in_place)
            && target.shares_secret_with(&self.source).await?
        {
            target.redis(&[])?.delete_installation().await?;
        }
        Ok(notes)
    }

    /// The target may have sent what waits in the source, so the source is treated like a restored backup. Returns a
    /// warning if the target was not found.
    async fn retire_target(&self, state: CopyState, is_confirmed: bool) -> anyhow::Result<Option<String>> {
        ensure!(
            is_confirmed,
            "the copy has finished, so going back loses what the target has accepted since; confirm with --yes"
        );
        let is_found = self.has_finished_target().await?;
        let warning = format!("The copy at {} is not retired; make sure that no node uses it.", state.target);
        if is_found {
            self.destination().ensure_no_nodes(self.to).await?;
            let state = CopyState { target: self.source.location.clone(), ..state };
            self.save_state(self.destination(), Marker::Retired, &state).await?;
        }
        self.source.stores.holds.place_hold(SystemClock.now()).await?;
        Ok((!is_found).then_some(warning))
    }

    async fn delete_copied_records(&self) -> anyhow::Result<()> {
        let database = self.open_database().await?.ok_or_else(|| anyhow::anyhow!("--to has no history.url"))?;
        Ok(database.delete_all().await?)
    }
}
