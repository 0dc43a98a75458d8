//! How far a copy has come. The source keeps this in [`Marker::Retired`], and the store that is being written in
//! [`Marker::CopyInProgress`]. A complete target keeps the copy's id in [`Marker::Copied`].

use anyhow::bail;
use belfry_core::ports::StoreError;
use belfry_core::ports::markers::Marker;
use belfry_core::stored;
use serde::{Deserialize, Serialize};

use super::endpoint::{Endpoint, location};
use super::{Event, Run};
use crate::app::Stores;

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct CopyState {
    /// Random, so that a target is never resumed after its source has been used again.
    pub id: u64,
    /// Another version may divide the store into other parts.
    pub version: String,
    pub target: String,
    pub is_in_place: bool,
    /// Whether the record store goes to the history database.
    pub moves_records: bool,
    /// Whether finished notifications go there.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub moves_finished: bool,
    pub parts_done: usize,
    pub is_verified: bool,
    /// Whether `--abandon` has begun to delete what was copied.
    pub is_abandoned: bool,
}

impl CopyState {
    pub const fn writes_to_history(&self) -> bool {
        self.moves_records || self.moves_finished
    }
}

impl Stores {
    pub(super) async fn copy_state(&self, marker: Marker) -> Result<Option<CopyState>, StoreError> {
        let markers = self.installation.get_markers().await?;
        markers.get(&marker).map(|text| stored::decode("a copy's progress", text.as_bytes())).transpose()
    }

    /// Fails if an abandoned copy has served in this store's place, and no node has started with `--after-restore` since.
    pub(in crate::app) async fn refuse_outdated_store(&self) -> anyhow::Result<()> {
        if self.installation.get_markers().await?.contains_key(&Marker::Outdated) {
            bail!(
                "a restore has not finished, or this store lacks what its abandoned copy has accepted; \
                 start the first node with --after-restore"
            );
        }
        Ok(())
    }

    /// Fails if this store is the source of a copy, or the target of an unfinished one.
    pub(in crate::app) async fn refuse_copied_store(&self) -> anyhow::Result<()> {
        match (self.copy_state(Marker::Retired).await?, self.copy_state(Marker::CopyInProgress).await?) {
            (None, None) => Ok(()),
            (Some(CopyState { target, is_verified: true, .. }), _) => {
                bail!("this store is retired, and the one at {target} replaces it; see docs/store-copy.md#go-back")
            }
            _ => bail!("`belfry store copy` has not finished with this store. Run it again, or give up with --abandon"),
        }
    }
}

impl Run<'_> {
    pub(super) fn new_state(&self, moves_records: bool) -> CopyState {
        CopyState {
            id: self.id,
            version: env!("CARGO_PKG_VERSION").into(),
            target: location(self.to),
            is_in_place: self.is_in_place,
            moves_records,
            moves_finished: self.moves_finished(),
            parts_done: 0,
            is_verified: false,
            is_abandoned: false,
        }
    }

    pub(super) async fn save_state(
        &self,
        endpoint: &Endpoint,
        marker: Marker,
        state: &CopyState,
    ) -> anyhow::Result<()> {
        self.set_marker(endpoint, marker, Some(serde_json::to_string(state)?)).await
    }

    /// Changes a marker, once all earlier writes to its store are durable.
    pub(super) async fn set_marker(
        &self,
        endpoint: &Endpoint,
        marker: Marker,
        value: Option<String>,
    ) -> anyhow::Result<()> {
        (self.observer)(Event::Checkpoint)?;
        endpoint.confirm_writes().await?;
        Ok(endpoint.stores.installation.set_marker(marker, value).await?)
    }
}
