//! The format of a store. A release writes only its own, and no node runs on a newer one, so nothing else asks for the
//! format before it writes. Older records are converted when they are read.

use crate::ports::installation::InstallationStore;
use crate::ports::markers::{Marker, Markers};
use crate::records::Result;

/// The value of a format's marker in a store that never had an older format.
const SINCE_CREATION: &str = "new";
/// The value of the current format's marker until every Redis shard has started a new era.
pub const UNFINISHED: &str = "unfinished";

/// What a store may hold, named after the first release that reads all of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StoreFormat {
    V0_2,
    V0_3,
    V0_4,
    V0_5,
    V0_7,
    V0_8,
    V0_9,
}

impl StoreFormat {
    pub const CURRENT: Self = Self::V0_9;
    /// The marker of the current format. Earlier releases refuse a store that has it.
    pub const MARKER: Marker = Marker::Format9;
    pub const ALL: [Self; 7] = [Self::V0_2, Self::V0_3, Self::V0_4, Self::V0_5, Self::V0_7, Self::V0_8, Self::V0_9];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::V0_2 => "0.2",
            Self::V0_3 => "0.3",
            Self::V0_4 => "0.4",
            Self::V0_5 => "0.5",
            Self::V0_7 => "0.7",
            Self::V0_8 => "0.8",
            Self::V0_9 => "0.9",
        }
    }

    /// Returns the format of a store with these markers.
    #[must_use]
    pub fn from_markers(markers: &Markers) -> Self {
        markers.keys().filter_map(|marker| Self::of_marker(*marker)).max().unwrap_or(Self::V0_2)
    }

    const fn of_marker(marker: Marker) -> Option<Self> {
        match marker {
            Marker::People | Marker::InboxRecords | Marker::RecordsInHistory => Some(Self::V0_3),
            Marker::Format4 => Some(Self::V0_4),
            Marker::Format5 => Some(Self::V0_5),
            Marker::Format7 => Some(Self::V0_7),
            Marker::Format8 => Some(Self::V0_8),
            Marker::Format9 => Some(Self::V0_9),
            _ => None,
        }
    }

    /// Whether a release from before this format may have written to a store with these markers.
    #[must_use]
    pub fn may_have_older_data(self, markers: &Markers) -> bool {
        let created_with = markers.iter().filter(|(_, value)| *value == SINCE_CREATION);
        created_with.filter_map(|(marker, _)| Self::of_marker(*marker)).max() < Some(self)
    }

    /// Whether a store with these markers has the current format, and no older node can still send from it.
    #[must_use]
    pub fn is_raised(markers: &Markers) -> bool {
        markers.get(&Self::MARKER).is_some_and(|value| value != UNFINISHED)
    }

    /// Gives an empty store the current format, unless a marker shows that it was used before.
    pub async fn initialize(installation: &dyn InstallationStore) -> Result<()> {
        if installation.get_markers().await?.keys().all(|marker| *marker == Marker::RecordsInHistory) {
            installation.set_marker(Self::MARKER, Some(SINCE_CREATION.into())).await?;
        }
        Ok(())
    }
}
