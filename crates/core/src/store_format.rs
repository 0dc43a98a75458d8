//! Decides whether data that the previous release would ignore or damage may be written yet. Raising a store's format is
//! permanent, and ends rollback to the releases that lack it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use crate::observe::{NoopTelemetry, TelemetryEvent, TelemetrySink};
use crate::ports::installation::InstallationStore;
use crate::ports::markers::{Marker, Markers};
use crate::ports::rollout::RolloutHandle;
use crate::records::Result;

/// The value of [`Marker::Format4`] in a store that never had an older format.
const SINCE_CREATION: &str = "new";

/// Tells the operator of an older store what the next start does.
pub const RAISE_NOTICE: &str = "`belfry serve` raises a store from before 0.7 to format 0.7, even with \
    store.keep_rollback. That ends rollback to 0.6 and older, and turns on fixes that change what is sent. Back up \
    first; see docs/older-versions.md#the-store-format-is-raised";

/// What a store may hold, named after the first release that reads all of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreFormat {
    V0_2,
    V0_3,
    V0_4,
    V0_5,
    V0_7,
}

impl StoreFormat {
    pub const CURRENT: Self = Self::V0_7;
    /// The previous release's format. A node raises an older store to it at its start, so nothing asks for less.
    pub const OLDEST_WRITTEN: Self = Self::V0_7;
    pub const ALL: [Self; 5] = [Self::V0_2, Self::V0_3, Self::V0_4, Self::V0_5, Self::V0_7];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::V0_2 => "0.2",
            Self::V0_3 => "0.3",
            Self::V0_4 => "0.4",
            Self::V0_5 => "0.5",
            Self::V0_7 => "0.7",
        }
    }

    /// Version 0.3.0 sets its markers separately, and each ends rollback.
    #[must_use]
    pub fn from_markers(markers: &Markers) -> Self {
        let is_set = |marker| markers.contains_key(marker);
        if is_set(&Marker::Format7) {
            Self::V0_7
        } else if is_set(&Marker::Format5) {
            Self::V0_5
        } else if is_set(&Marker::Format4) {
            Self::V0_4
        } else if Self::V0_3.markers().iter().any(is_set) || is_set(&Marker::RecordsInHistory) {
            Self::V0_3
        } else {
            Self::V0_2
        }
    }

    const fn markers(self) -> &'static [Marker] {
        match self {
            Self::V0_2 => &[],
            Self::V0_3 => &[Marker::People, Marker::InboxRecords],
            Self::V0_4 => &[Marker::People, Marker::InboxRecords, Marker::Format4],
            Self::V0_5 => &[Marker::People, Marker::InboxRecords, Marker::Format4, Marker::Format5],
            Self::V0_7 => &[Marker::People, Marker::InboxRecords, Marker::Format4, Marker::Format5, Marker::Format7],
        }
    }

    /// Gives an empty store this format.
    pub async fn initialize(self, installation: &dyn InstallationStore) -> Result<()> {
        // Any other marker comes from an earlier start, or from a store that is being restored into this one.
        let is_new = installation.get_markers().await?.keys().all(|marker| *marker == Marker::RecordsInHistory);
        // Set first, because a node that starts at the same time takes any other marker for an earlier start's.
        if is_new {
            installation.set_marker(Marker::Format4, Some(SINCE_CREATION.into())).await?;
        }
        self.write(installation).await
    }

    /// Gives the store this format without any check. Its own marker comes last, so an interrupted raise is repeated.
    pub async fn write(self, installation: &dyn InstallationStore) -> Result<()> {
        let stored = installation.get_markers().await?;
        for marker in self.markers().iter().filter(|marker| !stored.contains_key(marker)) {
            installation.set_marker(*marker, Some("1".into())).await?;
        }
        Ok(())
    }
}

/// Why the format cannot be raised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FormatBlocker {
    KeepRollback,
    OlderNode,
}

impl FormatBlocker {
    /// Returns the cause and what to do about it.
    #[must_use]
    pub const fn message(self) -> &'static str {
        match self {
            Self::KeepRollback => "store.keep_rollback keeps the store in an older format; turn it off and restart",
            Self::OlderNode => {
                "a node of an older release is running or has just run, and needs the older format; upgrade every node"
            }
        }
    }
}

/// The format of a store, as one node sees it.
pub struct FormatGate {
    /// `None` for a store that no earlier release can have used.
    installation: Option<Arc<dyn InstallationStore>>,
    keep_rollback: bool,
    rollout: RolloutHandle,
    telemetry: Arc<dyn TelemetrySink>,
    /// The newest [`StoreFormat`] that the store is known to have.
    known: AtomicU8,
}

impl FormatGate {
    /// With `keep_rollback`, this node never raises the format, but follows when another does.
    #[must_use]
    pub fn new(
        installation: Arc<dyn InstallationStore>,
        keep_rollback: bool,
        telemetry: Arc<dyn TelemetrySink>,
    ) -> Arc<Self> {
        let known = AtomicU8::new(StoreFormat::V0_2 as u8);
        Arc::new(Self {
            installation: Some(installation),
            keep_rollback,
            rollout: RolloutHandle::default(),
            telemetry,
            known,
        })
    }

    /// Creates the gate of a temporary store, which has the current format from the start.
    #[must_use]
    pub fn current() -> Arc<Self> {
        let known = AtomicU8::new(StoreFormat::CURRENT as u8);
        Arc::new(Self {
            installation: None,
            keep_rollback: false,
            rollout: RolloutHandle::default(),
            telemetry: Arc::new(NoopTelemetry),
            known,
        })
    }

    #[must_use]
    pub const fn rollout(&self) -> &RolloutHandle {
        &self.rollout
    }

    fn is_known_to_allow(&self, format: StoreFormat) -> bool {
        self.known.load(Ordering::SeqCst) >= format as u8
    }

    /// Whether the store already has this format. Housekeeping and optional writes ask this, so they never end rollback.
    pub async fn allows(&self, format: StoreFormat) -> Result<bool> {
        if let Some(installation) = self.installation.as_deref().filter(|_| !self.is_known_to_allow(format)) {
            let stored = StoreFormat::from_markers(&installation.get_markers().await?);
            self.known.fetch_max(stored as u8, Ordering::SeqCst);
        }
        Ok(self.is_known_to_allow(format))
    }

    /// Whether a release before 0.4 may have written to the store.
    pub async fn may_predate_0_4(&self) -> Result<bool> {
        let Some(installation) = &self.installation else { return Ok(false) };
        Ok(installation.get_markers().await?.get(&Marker::Format4).is_none_or(|value| value != SINCE_CREATION))
    }

    /// Raises the format for a write that needs it, unless an earlier release may still need the store.
    pub async fn raise(&self, format: StoreFormat) -> Result<std::result::Result<(), FormatBlocker>> {
        let Some(installation) = self.installation.as_deref() else { return Ok(Ok(())) };
        if self.allows(format).await? {
            return Ok(Ok(()));
        }
        if self.keep_rollback {
            return Ok(Err(FormatBlocker::KeepRollback));
        }
        if !self.rollout.confirm_support(format).await? {
            return Ok(Err(FormatBlocker::OlderNode));
        }
        format.write(installation).await?;
        self.known.fetch_max(format as u8, Ordering::SeqCst);
        self.telemetry.record(&TelemetryEvent::FormatRaised(format));
        Ok(Ok(()))
    }
}
