//! Caches whether deliveries are on hold after a restore.

use std::time::Duration;

use belfry_core::ports::clock::MonotonicTime;
use belfry_domain::UnixMs;
use parking_lot::Mutex;

use crate::state::Api;

/// How long the result of looking up the hold is cached.
const HOLD_CACHE_TTL: Duration = Duration::from_secs(1);

/// Caches `(time of the lookup, restore time of the hold)`. The restore time is `None` if there was no hold.
#[derive(Default)]
pub struct HoldCache(Mutex<Option<(MonotonicTime, Option<UnixMs>)>>);

impl HoldCache {
    fn get(&self) -> Option<(MonotonicTime, Option<UnixMs>)> {
        *self.0.lock()
    }

    pub(crate) fn set(&self, entry: Option<(MonotonicTime, Option<UnixMs>)>) {
        *self.0.lock() = entry;
    }
}

/// Returns the restore time of the current hold, cached for one second. Falls back to the last known value if the
/// store is unavailable.
pub(crate) async fn current_hold_time(api: &Api) -> Option<UnixMs> {
    let now = api.deps.clock.monotonic();
    let cached = api.hold_cache.get();
    if let Some((read_at, restored_at)) = cached
        && now.saturating_sub(read_at) < HOLD_CACHE_TTL
    {
        return restored_at;
    }
    match api.call_store("standing", api.deps.restore_holds.active_hold()).await {
        Ok(restored_at) => {
            api.hold_cache.set(Some((now, restored_at)));
            restored_at
        }
        Err(_) => cached.and_then(|(_, restored_at)| restored_at),
    }
}
