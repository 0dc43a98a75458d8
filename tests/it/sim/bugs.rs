//! Bugs that are injected one at a time to prove that the simulation detects them.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// Settles without checking the claim's fence.
    NoFence,
    /// Acknowledges a request before it is durably stored.
    AckBeforeCommit,
    /// Treats a timeout as "not sent".
    TimeoutIsNotSent,
    /// Gives the provider a new idempotency key on each attempt.
    NewKeyOnRetry,
    /// Calls the provider without durably marking the delivery as attempted.
    NoAttemptMark,
    /// Requeues a delivery whose lease expired although it was marked as attempted.
    ExpiredLeaseIsNotSent,
    /// Derives the notification id from the node that received the request.
    KeyPerNode,
    /// Renders different content, with a counter, for each attempt.
    ContentChangesOnRetry,
    /// Releases the cap reservations of calls that may have reached a recipient.
    UsedReservationReleased,
    /// Counts a call against a cap at the time of its reservation, regardless of when it took effect.
    CountedAtReservation,
    /// Assumes that nothing is paused when the store is unavailable.
    UnavailableIsUnpaused,
    /// Builds a digest without first marking its items as merged into it.
    UnmarkedItems,
    /// Advances a schedule before its due occurrence is sent.
    ScheduleAdvancedFirst,
    /// Treats runs that could not be created as created, so that the fan-out moves on.
    FanOutAdvancedFirst,
    /// Gives a step's notification a new id on each attempt.
    StepIdPerAttempt,
    /// Removes a workflow run from its queue instead of leasing it, so that a crash loses its wake-up.
    RunDequeuedWithoutLease,
    /// Writes a workflow batch without the compare-and-set on the version that was read.
    BatchWrittenWithoutVersionCheck,
    /// Applies the writes of a transaction one by one.
    SplitTransaction,
    /// Ends a cancelled trigger's waiting runs without storing the cancellation on the trigger.
    CancellationNotStored,
    /// Never stores the highest sequence of a cancel key.
    SequenceNotStored,
    /// Writes the highest sequence without the compare-and-set on the version that was read.
    SequenceWrittenWithoutVersionCheck,
    /// Gives a throttle's reservation a new key on each attempt.
    ReservationPerAttempt,
    /// Nothing notices that the live store has lost the notifications of recorded steps.
    FailoverUnnoticed,
    /// New writes on a promoted standby advance the mark before it is checked.
    MarkOvertaken,
    /// Workers use a promoted standby before the facts are replayed.
    WorkBeforeReplay,
    /// A replayed event gets the time of the replay.
    EventReplayedAsNew,
    /// A replay leaves out erasures.
    ErasureNotReplayed,
    /// A replay leaves out the batches that had closed.
    ClosingNotReplayed,
    /// Nodes start on a restored backup without a hold.
    NoHoldAfterRestore,
    /// A run that was waiting in a restored backup goes on waiting.
    RestoredWaitGoesOn,
    /// Writes a workflow run without the compare-and-set on the version that was read.
    RunWrittenWithoutVersionCheck,
    /// Wakes a run only after the fact that it waits for was written.
    WakeOnlyAfterFact,
    /// Takes a repeated workflow event for a new one.
    EventNotDeduplicated,
    /// Gives each attempt of a `fetch` step a new idempotency key.
    FetchKeyPerAttempt,
    /// Hands a delivery to the accepting node's worker, but also queues it.
    ClaimedAndQueued,
    /// Hands the delivery of a duplicate request to the accepting node's worker.
    DuplicateIsClaimed,
    /// Replaces a record with its tombstone although the copy to the history store failed.
    ReplacedWithoutCommit,
    /// Replaces a record with its tombstone although it has changed since it was copied.
    ReplacedAlthoughChanged,
    /// Lets a late copy of an old revision overwrite a newer one in the history store.
    LastCopyWins,
    /// Changes a record's search position when it moves to the history store.
    PositionChangesOnMove,
    /// Treats a moved record as missing while the history store is unavailable.
    UnavailableIsNotFound,
    /// Deletes an erased record from the history store without blocking later copies.
    NoErasureMarker,
    /// Makes calls to the live store wait for the history store.
    SendingWaitsForHistory,
    /// Lets a broadcast go on after the live store has gone back.
    BroadcastsIgnoreLoss,
    /// Checks and reuses login codes from before a loss.
    CodesIgnoreLoss,
    /// Sends the waiting message of a login code from before a loss.
    VoidCodeIsSent,
    /// Leaves the time of a recipient's deletion out of the change log.
    RemovalsNotLogged,
    /// Leaves collapse versions out of the mirror.
    CollapseNotMirrored,
    /// Places the hold at the time of the replay.
    HoldFromReplay,
    /// Takes addresses from profiles that have not been replayed.
    OutdatedProfileIsUsed,
    /// Lets the mirror's versions stand still while the clock is behind them.
    VersionsStopWithClock,
    /// Gives up a replayed erasure that found a delivery in flight.
    ErasureNotFinished,
    /// Leaves pauses out of the mirror.
    PausesNotMirrored,
    /// Leaves the stored settings out of the mirror.
    SettingsNotMirrored,
    /// Keeps a node's cached pauses and settings after a replay.
    CachesNotRefreshed,
    /// Lets a message wait past its expiry for as long as a pause or a rate limit holds it.
    HeldNeverExpires,
    /// Does not report a required message that has expired.
    ExpiredNotReported,
    /// Does not report a required message that was parked.
    ParkedNotReported,
    /// Reports a step without an address although its run has reached the person on another channel.
    FallbackIgnored,
    /// Reports a held message as expired although its recipient was blocked.
    BlockIgnoredAtExpiry,
    /// Marks a whole page as attempted when it is claimed.
    PageMarkedAtClaim,
    /// Takes a page's claim as proof for all its marks, although its lease may have ended.
    MarkWithoutFence,
    /// Does not notice that a delivery was cancelled while it waited in its page.
    CancellationUnseenInPage,
    /// Asks whether a call may start before it waits for a connection, instead of afterwards.
    CommitBeforeConnecting,
    /// Replays a settle whenever its revision is higher than the stored one.
    ReplayComparesRevisions,
    /// Ends a step for a missing profile without confirming a write.
    ProfileNotConfirmed,
}

impl Bug {
    /// Returns a seed below `seed_count` with which a simulation finds this bug, and panics if there is none.
    pub fn find_seed(self, seed_count: u64, mut is_found: impl FnMut(u64) -> bool) -> u64 {
        let first_seed = self.first_seed().min(seed_count);
        let seed = (first_seed..seed_count).chain(0..first_seed).find(|seed| is_found(*seed));
        let seed = seed.unwrap_or_else(|| panic!("no seed found {self:?}"));
        println!("{self:?}: found by seed {seed}");
        seed
    }

    /// Where the search starts: a seed that is known to find the bug. If a change makes a search slow, copy the seed
    /// that its test prints with `--no-capture`.
    const fn first_seed(self) -> u64 {
        match self {
            Self::ErasureNotFinished | Self::VersionsStopWithClock => 1,
            Self::HoldFromReplay | Self::NoHoldAfterRestore | Self::RestoredWaitGoesOn => 2,
            Self::ErasureNotReplayed => 3,
            Self::ClosingNotReplayed => 4,
            Self::ParkedNotReported | Self::ReplacedWithoutCommit | Self::UnmarkedItems => 5,
            Self::SequenceWrittenWithoutVersionCheck => 6,
            Self::FanOutAdvancedFirst | Self::ReservationPerAttempt => 8,
            Self::SplitTransaction => 11,
            Self::ReplacedAlthoughChanged => 12,
            Self::BatchWrittenWithoutVersionCheck => 14,
            Self::WorkBeforeReplay => 16,
            Self::ExpiredLeaseIsNotSent => 17,
            Self::RunWrittenWithoutVersionCheck => 25,
            Self::NoFence | Self::WakeOnlyAfterFact => 26,
            Self::NoErasureMarker => 31,
            Self::NoAttemptMark => 48,
            Self::EventReplayedAsNew => 103,
            _ => 0,
        }
    }
}

/// Bugs that the basic delivery simulation can detect.
pub const CORE_BUGS: [Bug; 10] = [
    Bug::NoFence,
    Bug::AckBeforeCommit,
    Bug::TimeoutIsNotSent,
    Bug::NewKeyOnRetry,
    Bug::NoAttemptMark,
    Bug::ExpiredLeaseIsNotSent,
    Bug::KeyPerNode,
    Bug::ContentChangesOnRetry,
    Bug::ClaimedAndQueued,
    Bug::DuplicateIsClaimed,
];

/// Bugs that only runs with caps can detect.
pub const CAP_BUGS: [Bug; 2] = [Bug::UsedReservationReleased, Bug::CountedAtReservation];

/// Bugs that only runs with history can detect.
pub const HISTORY_BUGS: [Bug; 7] = [
    Bug::ReplacedWithoutCommit,
    Bug::ReplacedAlthoughChanged,
    Bug::LastCopyWins,
    Bug::PositionChangesOnMove,
    Bug::UnavailableIsNotFound,
    Bug::NoErasureMarker,
    Bug::SendingWaitsForHistory,
];
