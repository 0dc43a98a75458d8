//! Limits the number of open connections, while keeping room for health checks.
//!
//! A connection holds a regular slot or, if none is free, a spare one. With a spare slot, a health check is answered at
//! once and any other request waits for a regular slot. Meanwhile other connections give theirs up: idle ones close, and
//! busy ones close after their response. If the spare slots run out too, those who have waited are turned away.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep};

/// How often connections check whether they must give up their slot, while any spare slot is in use.
const SWEEP_INTERVAL: Duration = Duration::from_millis(100);
/// A connection that was used more recently is likely to be used again, and closing it could cut off that request.
const MIN_IDLE_TIME: Duration = Duration::from_secs(1);
/// How long a connection may keep a spare slot when they have run out.
const MIN_SPARE_TIME: Duration = Duration::from_millis(250);

/// Request extension: no slot became free, so the request must be refused.
#[derive(Clone, Copy)]
pub(crate) struct NoSlot;

/// Response extension: the stream budget counts this connection, so it needs no slot. It closes after the response.
#[derive(Clone, Copy)]
pub(crate) struct CountedAsStream;

pub(crate) struct ConnectionSlots {
    regular: Arc<Semaphore>,
    spare: Arc<Semaphore>,
    spare_count: usize,
    spare_taken: Notify,
    sweep: Notify,
}

impl ConnectionSlots {
    pub fn new(regular_count: usize, spare_count: usize) -> Arc<Self> {
        Arc::new(Self {
            regular: Arc::new(Semaphore::new(regular_count.min(Semaphore::MAX_PERMITS))),
            spare: Arc::new(Semaphore::new(spare_count)),
            spare_count,
            spare_taken: Notify::new(),
            sweep: Notify::new(),
        })
    }

    /// Waits for a slot of either kind.
    pub async fn acquire(self: &Arc<Self>) -> Arc<ConnectionSlot> {
        let (permit, is_spare) = tokio::select! {
            biased;
            permit = self.regular.clone().acquire_owned() => (permit, false),
            permit = self.spare.clone().acquire_owned() => (permit, true),
        };
        if is_spare {
            self.spare_taken.notify_one();
        }
        let state = SlotState { permit: permit.ok(), is_spare, used_at: Instant::now() };
        Arc::new(ConnectionSlot { slots: self.clone(), state: Mutex::new(state) })
    }

    /// Wakes the connections regularly while any spare slot is in use. Never returns.
    pub async fn run_sweeps(&self) {
        loop {
            self.spare_taken.notified().await;
            while self.is_spare_in_use() {
                self.sweep.notify_waiters();
                sleep(SWEEP_INTERVAL).await;
            }
        }
    }

    fn is_spare_in_use(&self) -> bool {
        self.spare.available_permits() < self.spare_count
    }

    fn is_contended(&self) -> bool {
        self.regular.available_permits() == 0 && self.is_spare_in_use()
    }
}

struct SlotState {
    /// `None` once the connection is a stream.
    permit: Option<OwnedSemaphorePermit>,
    is_spare: bool,
    /// When the connection was opened, or its last response was ready.
    used_at: Instant,
}

pub(crate) struct ConnectionSlot {
    slots: Arc<ConnectionSlots>,
    state: Mutex<SlotState>,
}

impl ConnectionSlot {
    fn lock(&self) -> MutexGuard<'_, SlotState> {
        self.state.lock()
    }

    pub fn is_spare(&self) -> bool {
        self.lock().is_spare
    }

    /// Exchanges a spare slot for a regular one. Returns `false` if the spare one is needed before that.
    pub async fn upgrade(&self) -> bool {
        tokio::select! {
            biased;
            permit = self.slots.regular.clone().acquire_owned() => {
                *self.lock() = SlotState { permit: permit.ok(), is_spare: false, used_at: Instant::now() };
                true
            }
            () = self.wait_until_needed(|| true) => false,
        }
    }

    /// Records that a response is ready, and returns whether the connection must close after it.
    pub fn end_request(&self, is_stream: bool) -> bool {
        let mut state = self.lock();
        state.used_at = Instant::now();
        if is_stream {
            state.permit = None;
        }
        is_stream || state.is_spare || self.slots.is_contended()
    }

    /// Returns when another connection needs this slot and `can_yield` is true. Never returns for a stream.
    pub async fn wait_until_needed(&self, can_yield: impl Fn() -> bool) {
        loop {
            self.slots.sweep.notified().await;
            let is_needed = match &*self.lock() {
                SlotState { permit: None, .. } => break,
                SlotState { is_spare: true, used_at, .. } => {
                    self.slots.spare.available_permits() == 0 && used_at.elapsed() >= MIN_SPARE_TIME
                }
                SlotState { used_at, .. } => self.slots.is_contended() && used_at.elapsed() >= MIN_IDLE_TIME,
            };
            if is_needed && can_yield() {
                return;
            }
        }
        std::future::pending().await
    }
}
