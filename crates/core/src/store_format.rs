//! Decides whether data that the previous release would ignore or damage may be written yet. Raising a store's format is
//! permanent, and ends rollback to the releases that lack it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use crate::observe::{NoopTelemetry, TelemetryEvent, TelemetrySink};
use crate::ports::clock::{Clock, MonotonicTime};
use crate::ports::installation::InstallationStore;
use crate::ports::markers::{Marker, Markers};
use crate::ports::rollout::RolloutHandle;
use crate::records::Result;
use crate::timeout::with_store_timeout;

/// The value of [`Marker::Format4`] in a store that never had an older format.
const SINCE_CREATION: &str = "new";

/// Tells the operator of an older store what the next start does.
pub const RAISE_NOTICE: &str = "`belfry serve` raises a store from before 0.7 to format 0.7, even with \
    store.keep_rollback. That ends rollback to 0.6 and older, and turns on fixes that change what is sent. Back up \
    first; see docs/older-versions.md#the-store-format-is-raised";

/// Tells the operator what is off while the store has the previous release's format.
pub const PREVIOUS_FORMAT_NOTICE: &str = "has format 0.7, in which an unsubscribe follows everyone at its address, a \
    complaint or bounce is dropped once its email's record has expired, and guests who share an email address \
    overwrite each other. Once every node is upgraded and none has store.keep_rollback, run belfry store upgrade; \
    see docs/upgrades.md#store-format";

/// The longest wait for a raise that a write could do without, and the time before it is tried again.
const OPTIONAL_RAISE_INTERVAL: Duration = Duration::from_secs(1);

/// What a store may hold, named after the first release that reads all of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreFormat {
    V0_2,
    V0_3,
    V0_4,
    V0_5,
    V0_7,
    V0_8,
}

impl StoreFormat {
    pub const CURRENT: Self = Self::V0_8;
    /// The previous release's format. A node raises an older store to it at its start, so nothing asks for less.
    pub const OLDEST_WRITTEN: Self = Self::V0_7;
    pub const ALL: [Self; 6] = [Self::V0_2, Self::V0_3, Self::V0_4, Self::V0_5, Self::V0_7, Self::V0_8];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::V0_2 => "0.2",
            Self::V0_3 => "0.3",
            Self::V0_4 => "0.4",
            Self::V0_5 => "0.5",
            Self::V0_7 => "0.7",
            Self::V0_8 => "0.8",
        }
    }

    /// Version 0.3.0 sets its markers separately, and each ends rollback.
    #[must_use]
    pub fn from_markers(markers: &Markers) -> Self {
        let is_set = |marker| markers.contains_key(marker);
        if is_set(&Marker::Format8) {
            Self::V0_8
        } else if is_set(&Marker::Format7) {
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
        use Marker::{Format4, Format5, Format7, Format8, InboxRecords, People};
        match self {
            Self::V0_2 => &[],
            Self::V0_3 => &[People, InboxRecords],
            Self::V0_4 => &[People, InboxRecords, Format4],
            Self::V0_5 => &[People, InboxRecords, Format4, Format5],
            Self::V0_7 => &[People, InboxRecords, Format4, Format5, Format7],
            Self::V0_8 => &[People, InboxRecords, Format4, Format5, Format7, Format8],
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
                "a node of an older release is running or has just run, and needs the older format; upgrade every node, \
                 and then wait five minutes"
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
    /// When [`Self::permits`] may next ask the store. It is locked while it does, so that other writes get its result.
    next_raise_at: tokio::sync::Mutex<MonotonicTime>,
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
            next_raise_at: tokio::sync::Mutex::default(),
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
            next_raise_at: tokio::sync::Mutex::default(),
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

    /// Whether a write may add what only the current format has, and raises the format if it can. If not, the caller
    /// does what the previous release did. `feature` is for the log.
    pub async fn permits(&self, feature: &'static str, clock: &dyn Clock) -> bool {
        self.is_known_to_allow(StoreFormat::CURRENT) || Box::pin(self.try_raise(feature, clock)).await
    }

    async fn try_raise(&self, feature: &'static str, clock: &dyn Clock) -> bool {
        let mut next_raise_at = self.next_raise_at.lock().await;
        if clock.monotonic() >= *next_raise_at {
            let result = with_store_timeout(clock, OPTIONAL_RAISE_INTERVAL, self.raise(StoreFormat::CURRENT)).await;
            *next_raise_at = clock.monotonic() + OPTIONAL_RAISE_INTERVAL;
            match result {
                Ok(Ok(())) => {}
                Ok(Err(blocker)) => self.telemetry.record(&TelemetryEvent::FormatBlocked { feature, blocker }),
                Err(error) => self.telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "markers", error }),
            }
        }
        self.is_known_to_allow(StoreFormat::CURRENT)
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
