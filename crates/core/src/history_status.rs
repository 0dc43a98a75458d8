//! Whether a node can use the history store, and the errors that it returns if it cannot.

use crate::ports::StoreError;

/// Why a node with history refuses to work on an empty live store.
pub const EMPTY_STORE_MESSAGE: &str = "the store is empty, but the history database is in use, so sending could ignore \
    opt-outs and repeat messages. Stop every node. Then correct the [store] section or history.url, or restore a backup \
    and run `belfry serve --after-restore`. Without a backup, see docs/history.md#the-live-store-is-lost";

pub const CHANGES_LOST_MESSAGE: &str = "The store has lost opt-outs, erasures or revocations, through a restore or a \
    failover. Stop every node, then run `belfry serve --after-restore`; see docs/restore.md.";

/// The history store's status, as last observed by this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HistoryStatus {
    /// The first probe has not finished yet.
    Unchecked,
    Available,
    /// A call has failed or is slow, and the probe has not finished yet.
    Suspect,
    /// Every call fails at once. `reason` is the text of a [`HistoryFault::error`].
    Unusable {
        reason: String,
    },
}

/// Why the history store cannot be used. Callers retry each fault like any other [`StoreError::Unavailable`]. These
/// faults are only reported differently, because the live store works and sending continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistoryFault {
    Outage,
    /// The database is not the one that the live store is paired with.
    WrongDatabase,
    NotConfigured,
}

impl HistoryFault {
    const ALL: [Self; 3] = [Self::Outage, Self::WrongDatabase, Self::NotConfigured];

    const fn summary(self) -> &'static str {
        match self {
            Self::Outage => "the history database is unavailable",
            Self::WrongDatabase => "history.url names the wrong database",
            Self::NotConfigured => "records have moved to a history database, but history.url is not set",
        }
    }

    #[must_use]
    pub fn error(self, detail: &str) -> StoreError {
        StoreError::Unavailable(format!("{}: {detail}", self.summary()))
    }

    /// Returns the fault and the text of an error that [`Self::error`] created, and `None` for any other error.
    #[must_use]
    pub fn from_error(error: &StoreError) -> Option<(Self, &str)> {
        let StoreError::Unavailable(reason) = error else { return None };
        let fault = Self::ALL.into_iter().find(|fault| reason.starts_with(fault.summary()))?;
        Some((fault, reason.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_history_errors_have_a_fault() {
        let fault_of = |error: StoreError| HistoryFault::from_error(&error).map(|(fault, _)| fault);
        for fault in HistoryFault::ALL {
            assert_eq!(fault_of(fault.error("detail")), Some(fault));
        }
        assert_eq!(fault_of(StoreError::Unavailable("connection refused".into())), None);
    }
}
