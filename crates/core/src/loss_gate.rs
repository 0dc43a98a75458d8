//! With history, keeps a node from sending until it has compared Redis with Postgres. The gate closes by itself whenever
//! Redis may have lost writes, so that nothing is sent again that the history store knows as finished.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use belfry_domain::UnixMs;
use parking_lot::{Mutex, MutexGuard};

use crate::last_loss::LastLoss;
use crate::ports::StoreError;
use crate::ports::deliveries::Claim;

/// What a node may send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sending {
    /// Nothing is claimed, and no run, schedule, digest or broadcast is due. Profiles and login codes may be outdated.
    Stopped,
    /// As `Stopped`, but the replay has brought the profiles up to date.
    Replaying,
    /// Postgres has not answered for too long, so profiles are used as they are. Only the deliveries that are accepted
    /// after this time are sent.
    DueAfter(UnixMs),
    /// Postgres has not answered, but no shard has changed its era since the last comparison.
    Unconfirmed,
    /// Redis has everything that Postgres has confirmed.
    Confirmed,
}

/// Changes whenever this node sees that Redis may have lost writes. A comparison is valid for one epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LossEpoch {
    suspicion_count: u64,
    server_generation: u64,
}

#[derive(Default)]
struct GateState {
    suspicion_count: u64,
    /// `None` if nothing compares this store with Postgres.
    decision: Option<(LossEpoch, Sending)>,
    last_loss: Option<LastLoss>,
    /// When a node last noticed a loss without the help of Postgres.
    loss_noticed_at: Option<UnixMs>,
}

/// Open until [`Self::set_sending`] is first called.
#[derive(Default)]
pub struct LossGate {
    state: Mutex<GateState>,
    server_generation: Arc<AtomicU64>,
}

impl LossGate {
    /// The store's client increases `server_generation` before it uses a server that was restarted or replaced.
    #[must_use]
    pub fn new(server_generation: Arc<AtomicU64>) -> Self {
        Self { state: Mutex::default(), server_generation }
    }

    fn lock(&self) -> MutexGuard<'_, GateState> {
        self.state.lock()
    }

    #[must_use]
    pub fn server_generation(&self) -> u64 {
        self.server_generation.load(Ordering::SeqCst)
    }

    #[must_use]
    pub fn epoch(&self) -> LossEpoch {
        LossEpoch { suspicion_count: self.lock().suspicion_count, server_generation: self.server_generation() }
    }

    /// Starts a new epoch, which stops sending until the stores have been compared again.
    pub fn suspect_loss(&self) {
        self.lock().suspicion_count += 1;
    }

    /// Decides what is sent for as long as `epoch` lasts. Returns whether that is a change.
    pub fn set_sending(&self, epoch: LossEpoch, sending: Sending) -> bool {
        self.lock().decision.replace((epoch, sending)) != Some((epoch, sending))
    }

    #[must_use]
    pub fn sending(&self) -> Sending {
        let Some((epoch, sending)) = self.lock().decision else { return Sending::Confirmed };
        if epoch == self.epoch() { sending } else { Sending::Stopped }
    }

    #[must_use]
    pub fn is_in_use(&self) -> bool {
        self.lock().decision.is_some()
    }

    #[must_use]
    pub fn refuses_claims(&self) -> bool {
        matches!(self.sending(), Sending::Stopped | Sending::Replaying)
    }

    /// Whether runs, schedules, digests and broadcasts must wait, because they could repeat what Redis has lost.
    #[must_use]
    pub fn must_postpone_work(&self) -> bool {
        !matches!(self.sending(), Sending::Unconfirmed | Sending::Confirmed)
    }

    /// Marks the claims whose cancellation Redis may have lost.
    pub fn mark_outdated(&self, claims: &mut [Claim]) {
        if let Sending::DueAfter(unverified_until) = self.sending() {
            for claim in claims {
                claim.may_be_outdated |= claim.delivery.created_at <= unverified_until;
            }
        }
    }

    /// Call this before reading a profile or a login code.
    #[must_use]
    pub fn begin_read(&self) -> GatedRead<'_> {
        let epoch = self.epoch();
        GatedRead { gate: self, epoch: (self.sending() != Sending::Stopped).then_some(epoch) }
    }

    /// Call this before the reads or writes that a later wait for durability is meant to confirm.
    #[must_use]
    pub fn pin_servers(&self) -> ServerPin<'_> {
        ServerPin { gate: self, server_generation: self.server_generation() }
    }

    /// Returns the latest loss that this node knows of, whether a restore, Postgres or a node revealed it.
    #[must_use]
    pub fn last_loss(&self) -> Option<LastLoss> {
        let state = self.lock();
        match (state.last_loss, state.loss_noticed_at) {
            (Some(stored), Some(at)) if at > stored.detected_at => {
                Some(LastLoss { until: stored.until.max(at), ..LastLoss::of_restore(at) })
            }
            (stored, noticed_at) => stored.or(noticed_at.map(LastLoss::of_restore)),
        }
    }

    pub fn notice_loss(&self, at: UnixMs) {
        let noticed_at = &mut self.lock().loss_noticed_at;
        *noticed_at = Some(at).max(*noticed_at);
    }

    pub fn set_last_loss(&self, loss: Option<LastLoss>) {
        self.lock().last_loss = loss;
    }
}

/// The servers that a node used when an operation began. A wait for durability says nothing about earlier calls that
/// went to another server: a new primary confirms only the data that it has.
#[derive(Clone, Copy)]
pub struct ServerPin<'a> {
    gate: &'a LossGate,
    server_generation: u64,
}

impl ServerPin<'_> {
    /// Awaits a wait for durability, and checks that it has covered every call since the pin was made.
    ///
    /// # Errors
    /// The wait failed, or a server was restarted or replaced, so that the operation must be repeated.
    pub async fn confirm(self, wait: impl Future<Output = Result<(), StoreError>>) -> Result<(), StoreError> {
        wait.await?;
        if self.gate.server_generation() == self.server_generation {
            return Ok(());
        }
        Err(StoreError::Unavailable("Redis was restarted or replaced before it confirmed the call".into()))
    }
}

pub struct GatedRead<'a> {
    gate: &'a LossGate,
    /// `None` if the gate was closed.
    epoch: Option<LossEpoch>,
}

impl GatedRead<'_> {
    /// Call this after the read, which may itself have found that Redis was restarted.
    ///
    /// # Errors
    /// The read may have returned outdated data.
    pub fn verify(&self) -> Result<(), StoreError> {
        if !self.gate.is_in_use() || self.epoch == Some(self.gate.epoch()) {
            return Ok(());
        }
        Err(StoreError::Unavailable("Redis is being checked for lost writes".into()))
    }
}
