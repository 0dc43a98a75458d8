//! Keeps two copies from using one installation at once. The holder keeps changing the lock's value, and a lock that
//! stays unchanged belongs to a process that was killed.

use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::StoreError;

use crate::codec::Result;
use crate::replies;
use crate::store::RedisStore;

const POLLS_BEFORE_TAKEOVER: usize = 10;

pub struct CopyLock {
    store: Arc<RedisStore>,
    holder: String,
}

pub enum LockAttempt {
    Acquired(CopyLock),
    /// This holder has the lock through another handle to the same installation.
    AlreadyOwned,
    Busy,
}

impl CopyLock {
    pub const RENEWAL_INTERVAL: Duration = Duration::from_millis(500);

    /// # Errors
    /// The store is unavailable.
    pub async fn acquire(store: Arc<RedisStore>, holder: u64) -> Result<LockAttempt> {
        let lock = Self { store, holder: format!("{holder:016x}") };
        let own = lock.new_value();
        let first = lock.swap("", &own).await?;
        if first != own && first.starts_with(&lock.holder) {
            return Ok(LockAttempt::AlreadyOwned);
        }
        let mut current = first.clone();
        for poll in 1..=POLLS_BEFORE_TAKEOVER {
            if current == own || current != first {
                break;
            }
            lock.store.clock.sleep_until(lock.store.clock.monotonic() + Self::RENEWAL_INTERVAL).await;
            current = lock.swap(if poll == POLLS_BEFORE_TAKEOVER { &first } else { "" }, &own).await?;
        }
        Ok(if current == own { LockAttempt::Acquired(lock) } else { LockAttempt::Busy })
    }

    /// # Errors
    /// The store is unavailable, or the lock is lost.
    pub async fn renew(&self) -> Result<()> {
        if self.swap(&self.holder, &self.new_value()).await?.starts_with(&self.holder) {
            return Ok(());
        }
        Err(StoreError::Unavailable("another copy has taken it over, or it has lost data".into()))
    }

    /// If this fails, the next copy takes the lock over.
    pub async fn release(&self) {
        self.swap(&self.holder, "").await.ok();
    }

    fn new_value(&self) -> String {
        format!("{} {:x} {}.", self.holder, self.store.instance_id, self.store.allocate_positions(1))
    }

    async fn swap(&self, expected_start: &str, value: &str) -> Result<String> {
        let key = self.store.key_names.installation("copylock");
        replies::into_string(self.store.run_copy_op(&key, "lock", vec![expected_start.into(), value.into()]).await?)
    }
}
