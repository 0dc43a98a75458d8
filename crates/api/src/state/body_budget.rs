//! The memory that all request bodies in flight may use together, over HTTP and SMTP.
//!
//! A body is charged to the budget in two phases. While it arrives, it is charged for the bytes actually received, so a
//! slow sender holds only as much memory as it has sent. Once complete, it waits to reserve the memory needed to
//! process it. A slow template can prolong this second phase, so one sender gets only half of that memory.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The default size of the budget, which leaves half of a 512 MiB container to the rest of the server.
pub const DEFAULT_BUDGET_BYTES: usize = 256 * 1024 * 1024;
/// Bytes at the start of each body that are not charged to the budget, so that a login code or an SMS STOP is never
/// refused because of other requests. The connection limit bounds the total of uncharged bytes.
pub const UNCHARGED_BYTES: usize = 16 * 1024;
/// Memory per byte of a body while it is processed: its text is copied to be hashed, rendered and stored.
const COST_PER_BYTE: usize = 8;
/// Memory per element (JSON value or header line) of a body, for the value, header or error that may be built from it.
const COST_PER_ELEMENT: usize = 512;
/// Maximum processing cost, in bytes, of a body that uses the pool for small bodies.
const MAX_SMALL_BODY_COST: usize = 2 * 1024 * 1024;
/// Bytes per semaphore permit.
const PERMIT_BYTES: usize = 1024;

/// The client that a body is charged to. Each sender may use only part of the budget.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub enum BodySender {
    /// Everyone without an API key: providers' callbacks, recipients' browsers and the dashboard's login.
    #[default]
    Anonymous,
    /// An API key by its id, or a signed-in dashboard user by name.
    Key(Arc<str>),
}

/// The budget has no room for a body now. The same body may fit later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OverBudget;

/// Size measurements of an unparsed body, used to estimate its processing cost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BodySize {
    pub bytes: usize,
    /// An upper bound on the number of JSON values or header lines.
    element_count: usize,
}

impl BodySize {
    #[must_use]
    pub fn measure(body: &[u8]) -> Self {
        let mut size = Self::default();
        size.add_chunk(body);
        size
    }

    pub fn add_chunk(&mut self, chunk: &[u8]) {
        self.bytes += chunk.len();
        self.element_count += b",{[\n".iter().map(|byte| memchr::memchr_iter(*byte, chunk).count()).sum::<usize>();
    }

    /// Estimates the memory that processing the body takes, in bytes.
    #[must_use]
    pub const fn processing_cost(self) -> usize {
        self.bytes.saturating_mul(COST_PER_BYTE).saturating_add(self.element_count.saturating_mul(COST_PER_ELEMENT))
    }
}

/// The memory budget for request bodies. Clones share the same budget.
#[derive(Clone, Debug)]
pub struct BodyBudget(Arc<Pools>);

#[derive(Debug)]
struct Pools {
    /// Maximum total bytes of the bodies that are arriving or waiting to be processed.
    receive_capacity: usize,
    received: Mutex<ReceivedBytes>,
    /// Processing memory is split into three pools, so that small bodies never queue behind large ones, and callers
    /// with an API key never queue behind anonymous callers.
    small: ProcessingPool,
    large: ProcessingPool,
    anonymous: ProcessingPool,
}

#[derive(Debug, Default)]
struct ReceivedBytes {
    total: usize,
    by_sender: HashMap<BodySender, usize>,
}

#[derive(Debug)]
struct ProcessingPool {
    semaphore: Arc<Semaphore>,
    total_permits: u32,
    /// Limits each API key to half of the pool, or to one body that is larger than that.
    shares: Mutex<HashMap<Arc<str>, Weak<Semaphore>>>,
}

impl ProcessingPool {
    fn new(bytes: usize) -> Self {
        let capacity = to_permits(bytes);
        Self {
            semaphore: Arc::new(Semaphore::new(capacity as usize)),
            total_permits: capacity,
            shares: Mutex::default(),
        }
    }

    /// Acquires the sender's share first, so that the bodies beyond it are not in the pool's queue.
    async fn reserve(&self, sender: &BodySender, permits: u32) -> Option<ProcessingReservation> {
        let share = match sender {
            BodySender::Anonymous => None,
            BodySender::Key(key) => {
                Some(self.share_of(key).acquire_many_owned(permits.min(self.total_permits / 2)).await.ok()?)
            }
        };
        let pool = Arc::clone(&self.semaphore).acquire_many_owned(permits.min(self.total_permits)).await.ok()?;
        Some(ProcessingReservation { pool, share })
    }

    fn share_of(&self, key: &Arc<str>) -> Arc<Semaphore> {
        let mut shares = self.shares.lock();
        shares.get(key).and_then(Weak::upgrade).unwrap_or_else(|| {
            shares.retain(|_, share| share.strong_count() > 0);
            let share = Arc::new(Semaphore::new(self.total_permits as usize / 2));
            shares.insert(key.clone(), Arc::downgrade(&share));
            share
        })
    }
}

fn to_permits(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(PERMIT_BYTES)).unwrap_or(u32::MAX)
}

impl Default for BodyBudget {
    fn default() -> Self {
        Self::new(DEFAULT_BUDGET_BYTES)
    }
}

impl BodyBudget {
    #[must_use]
    pub fn new(bytes: usize) -> Self {
        let eighth = bytes / 8;
        Self(Arc::new(Pools {
            receive_capacity: 3 * eighth,
            received: Mutex::default(),
            small: ProcessingPool::new(eighth),
            large: ProcessingPool::new(3 * eighth),
            anonymous: ProcessingPool::new(eighth),
        }))
    }

    /// Starts an empty reservation for a body that is about to arrive.
    #[must_use]
    pub fn start_receiving(&self, sender: BodySender) -> ReceiveReservation {
        ReceiveReservation { budget: self.clone(), sender, charged_bytes: 0 }
    }

    /// Waits (FIFO) for `cost` bytes of processing memory. A cost above the pool's size reserves the whole pool.
    ///
    /// # Errors
    /// [`OverBudget`] after `timeout`.
    pub async fn reserve_processing(
        &self,
        sender: &BodySender,
        cost: usize,
        timeout: Duration,
    ) -> Result<ProcessingReservation, OverBudget> {
        let pool = match sender {
            BodySender::Anonymous => &self.0.anonymous,
            BodySender::Key(_) if cost <= MAX_SMALL_BODY_COST => &self.0.small,
            BodySender::Key(_) => &self.0.large,
        };
        tokio::time::timeout(timeout, pool.reserve(sender, to_permits(cost))).await.ok().flatten().ok_or(OverBudget)
    }

    /// Returns the bytes charged for bodies that are arriving or waiting to be processed.
    #[must_use]
    pub fn received_bytes(&self) -> usize {
        self.lock_received().total
    }

    /// Returns the number of senders that are charged for such bodies.
    #[must_use]
    pub fn sender_count(&self) -> usize {
        self.lock_received().by_sender.len()
    }

    fn lock_received(&self) -> MutexGuard<'_, ReceivedBytes> {
        self.0.received.lock()
    }
}

/// Memory for a body that is arriving. Released when dropped.
#[derive(Debug)]
pub struct ReceiveReservation {
    budget: BodyBudget,
    sender: BodySender,
    charged_bytes: usize,
}

impl ReceiveReservation {
    /// Grows the reservation to `bytes`. It never waits: bodies that hold memory while waiting for more could block
    /// each other.
    ///
    /// A sender's limit depends on the free capacity: an API key may hold twice the free capacity, and all anonymous
    /// senders together half of it. Some capacity therefore remains however many senders stall. A body always fits if
    /// no other body holds any of the capacity.
    ///
    /// # Errors
    /// [`OverBudget`]; the reservation is unchanged.
    pub fn grow_to(&mut self, bytes: usize) -> Result<(), OverBudget> {
        let extra_bytes = bytes.saturating_sub(UNCHARGED_BYTES + self.charged_bytes);
        if extra_bytes == 0 {
            return Ok(());
        }
        let mut received = self.budget.lock_received();
        let sender_bytes = received.by_sender.get(&self.sender).copied().unwrap_or(0) + extra_bytes;
        let free_bytes = self.budget.0.receive_capacity.saturating_sub(received.total + extra_bytes);
        let sender_limit = match self.sender {
            BodySender::Anonymous => free_bytes / 2,
            BodySender::Key(_) => free_bytes.saturating_mul(2),
        };
        if sender_bytes > sender_limit && received.total > self.charged_bytes {
            return Err(OverBudget);
        }
        received.total += extra_bytes;
        received.by_sender.insert(self.sender.clone(), sender_bytes);
        self.charged_bytes += extra_bytes;
        Ok(())
    }

    /// Returns all reserved bytes to the budget.
    pub fn release(&mut self) {
        let charged_bytes = std::mem::take(&mut self.charged_bytes);
        if charged_bytes == 0 {
            return;
        }
        let mut received = self.budget.lock_received();
        received.total -= charged_bytes;
        let remaining_sender_bytes = received.by_sender.remove(&self.sender).unwrap_or(0).saturating_sub(charged_bytes);
        if remaining_sender_bytes > 0 {
            received.by_sender.insert(self.sender.clone(), remaining_sender_bytes);
        }
    }
}

impl Drop for ReceiveReservation {
    fn drop(&mut self) {
        self.release();
    }
}

/// Memory for processing a complete body. Released when dropped.
#[derive(Debug)]
pub struct ProcessingReservation {
    pool: OwnedSemaphorePermit,
    share: Option<OwnedSemaphorePermit>,
}

impl ProcessingReservation {
    /// Releases everything beyond `cost` bytes.
    pub fn shrink_to(&mut self, cost: usize) {
        for permit in std::iter::once(&mut self.pool).chain(&mut self.share) {
            let excess_permits = permit.num_permits().saturating_sub(to_permits(cost) as usize);
            drop(permit.split(excess_permits));
        }
    }
}
