//! Limits concurrent calls to each provider. Deliveries are [claimed ahead](crate::pages) of their calls, and queue here
//! for call slots, highest priority first.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use belfry_domain::{Lane, Priority};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;

use crate::permits::available_permits;

const PRIORITY_COUNT: usize = Priority::ALL.len();

/// How many calls a semaphore allows at once.
#[derive(Clone, Copy, Default)]
pub(super) enum SlotLimit {
    /// One, whatever its priority.
    #[default]
    Exclusive,
    /// This many, of which some are reserved for the higher priorities.
    Shared(u16),
    /// Like `Shared`, but waiters below high priority get their slots only once `group_size` are free, so that they can
    /// share a store call. The lowest priority's share of `count` must be at least `group_size`.
    Grouped { count: u16, group_size: u16 },
}

impl SlotLimit {
    pub(super) const fn count(self) -> u16 {
        match self {
            Self::Exclusive => 1,
            Self::Shared(count) | Self::Grouped { count, .. } => count,
        }
    }
}

/// Priority-aware semaphore for one provider's calls.
#[derive(Default)]
struct PrioritySemaphore {
    name: Arc<str>,
    limit: SlotLimit,
    in_use: [u16; PRIORITY_COUNT],
    waiters: [VecDeque<oneshot::Sender<CallSlot>>; PRIORITY_COUNT],
    /// Moving average of the call duration in microseconds. 0 until a call has finished.
    average_call_us: u64,
}

#[derive(Clone, Default)]
pub(super) struct CallLimiter {
    semaphores: Arc<Mutex<BTreeMap<Arc<str>, PrioritySemaphore>>>,
}

/// Permission to make one call. Released on drop.
pub(super) struct CallSlot {
    limiter: CallLimiter,
    /// The name of its semaphore.
    pub name: Arc<str>,
    priority: Priority,
    /// Shared by the [grouped](SlotLimit::Grouped) slots that were granted together after a wait.
    group: Option<Arc<()>>,
}

impl CallSlot {
    pub(super) const fn is_in_group(&self) -> bool {
        self.group.is_some()
    }

    /// Returns whether every other slot of its group has left it or been dropped.
    pub(super) fn leave_group(&mut self) -> bool {
        self.group.take().is_none_or(|group| Arc::into_inner(group).is_some())
    }
}

impl Drop for CallSlot {
    fn drop(&mut self) {
        self.limiter.release(&self.name, self.priority);
    }
}

const fn priority_index(priority: Priority) -> usize {
    match priority {
        Priority::High => 0,
        Priority::Normal => 1,
        Priority::Low => 2,
    }
}

impl PrioritySemaphore {
    /// Low priority borrows the slots of normal priority while that has no waiter.
    fn free_slots(&self, priority: Priority) -> usize {
        let may_borrow = priority == Priority::Low && self.waiters[priority_index(Priority::Normal)].is_empty();
        let priority = if may_borrow { Priority::Normal } else { priority };
        match self.limit {
            SlotLimit::Exclusive => usize::from(self.in_use == [0; PRIORITY_COUNT]),
            SlotLimit::Shared(count) | SlotLimit::Grouped { count, .. } => {
                available_permits(priority, count, |level| self.in_use[priority_index(level)]).into()
            }
        }
    }

    fn is_in_use(&self) -> bool {
        self.in_use.iter().any(|count| *count > 0) || self.waiters.iter().any(|queue| !queue.is_empty())
    }

    /// Returns how many waiters may have a slot now.
    fn grantable_count(&self, priority: Priority) -> usize {
        let waiter_count = self.waiters[priority_index(priority)].len();
        let count = if waiter_count == 0 { 0 } else { self.free_slots(priority).min(waiter_count) };
        match self.limit {
            SlotLimit::Grouped { group_size, .. }
                if priority != Priority::High && count < waiter_count.min(group_size.into()) =>
            {
                0
            }
            _ => count,
        }
    }
}

impl CallLimiter {
    /// Calls `action` with the named semaphore, which is created if necessary.
    fn with_semaphore<T>(&self, name: &str, action: impl FnOnce(&mut PrioritySemaphore) -> T) -> T {
        let mut semaphores = self.lock();
        if let Some(semaphore) = semaphores.get_mut(name) {
            return action(semaphore);
        }
        let name = Arc::<str>::from(name);
        action(semaphores.entry(name.clone()).or_insert(PrioritySemaphore { name, ..PrioritySemaphore::default() }))
    }

    fn take_slot(&self, semaphore: &mut PrioritySemaphore, priority: Priority) -> CallSlot {
        semaphore.in_use[priority_index(priority)] += 1;
        CallSlot { limiter: self.clone(), name: semaphore.name.clone(), priority, group: None }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Arc<str>, PrioritySemaphore>> {
        self.semaphores.lock()
    }

    /// Waits for a call slot of the lane's provider.
    pub(super) async fn acquire(&self, lane: &Lane, limit: SlotLimit) -> CallSlot {
        let slot_or_receiver = self.with_semaphore(&lane.provider, |semaphore| {
            semaphore.limit = limit;
            let index = priority_index(lane.priority);
            // Slots are granted in FIFO order within a lane.
            if semaphore.waiters[index].is_empty() && semaphore.free_slots(lane.priority) > 0 {
                return Ok(self.take_slot(semaphore, lane.priority));
            }
            // Cancelled waiters are at the front. They would pile up if no slot were ever released.
            while semaphore.waiters[index].front().is_some_and(oneshot::Sender::is_closed) {
                semaphore.waiters[index].pop_front();
            }
            let (sender, receiver) = oneshot::channel();
            semaphore.waiters[index].push_back(sender);
            Err(receiver)
        });
        match slot_or_receiver {
            Ok(slot) => slot,
            Err(receiver) => receiver.await.unwrap_or_else(|_| {
                // Unreachable, as senders are never dropped. Exceed the limit by one call rather than wait forever.
                self.with_semaphore(&lane.provider, |semaphore| self.take_slot(semaphore, lane.priority))
            }),
        }
    }

    /// Takes a slot only if the provider has no slot in use and no waiter.
    pub(super) fn try_acquire_exclusive(&self, lane: &Lane) -> Option<CallSlot> {
        self.with_semaphore(&lane.provider, |semaphore| {
            (!semaphore.is_in_use()).then(|| self.take_slot(semaphore, lane.priority))
        })
    }

    /// Takes a slot only if fewer than `limit` are in use, regardless of priority.
    pub(super) fn try_acquire_below(&self, name: &str, priority: Priority, limit: u16) -> Option<CallSlot> {
        self.with_semaphore(name, |semaphore| {
            (semaphore.in_use.iter().sum::<u16>() < limit).then(|| self.take_slot(semaphore, priority))
        })
    }

    /// Returns the number of calls in flight.
    pub(super) fn in_flight(&self, provider: &str) -> u16 {
        self.lock().get(provider).map_or(0, |semaphore| semaphore.in_use.iter().sum())
    }

    /// Returns the number of tasks waiting for a slot in the lane.
    pub(super) fn waiter_count(&self, lane: &Lane) -> usize {
        let semaphores = self.lock();
        let waiters = semaphores
            .get(lane.provider.as_str())
            .into_iter()
            .flat_map(|semaphore| &semaphore.waiters[priority_index(lane.priority)]);
        waiters.filter(|waiter| !waiter.is_closed()).count()
    }

    /// Removes the provider's semaphore if it is unused. Returns whether it was unused or absent.
    pub(super) fn remove_if_idle(&self, provider: &str) -> bool {
        let mut semaphores = self.lock();
        let is_idle = !semaphores.get(provider).is_some_and(PrioritySemaphore::is_in_use);
        if is_idle {
            semaphores.remove(provider);
        }
        is_idle
    }

    fn release(&self, name: &Arc<str>, priority: Priority) {
        let mut semaphores = self.lock();
        let Some(semaphore) = semaphores.get_mut(name) else { return };
        let in_use = &mut semaphore.in_use[priority_index(priority)];
        *in_use = in_use.saturating_sub(1);
        let mut grants = Vec::new();
        for priority in Priority::ALL.iter().copied() {
            let count = semaphore.grantable_count(priority);
            let group = (count > 0 && matches!(semaphore.limit, SlotLimit::Grouped { .. })).then(Arc::default);
            for group in std::iter::repeat_n(group, count) {
                let Some(waiter) = semaphore.waiters[priority_index(priority)].pop_front() else { break };
                let mut slot = self.take_slot(semaphore, priority);
                slot.group = group;
                grants.push((waiter, slot));
            }
        }
        drop(semaphores);
        for (waiter, slot) in grants {
            // If the waiter was cancelled, the slot is dropped here and released again.
            drop(waiter.send(slot));
        }
    }

    /// Adds a finished call's duration to the provider's moving average.
    pub(super) fn record_duration(&self, provider: &str, elapsed: Duration) {
        let elapsed = u64::try_from(elapsed.as_micros()).unwrap_or(u64::MAX).min(600_000_000);
        if let Some(semaphore) = self.lock().get_mut(provider) {
            semaphore.average_call_us =
                if semaphore.average_call_us == 0 { elapsed } else { (semaphore.average_call_us * 7 + elapsed) / 8 };
        }
    }

    /// Returns the provider's average call duration, or zero if no call has finished.
    pub(super) fn average_duration(&self, provider: &str) -> Duration {
        Duration::from_micros(self.lock().get(provider).map_or(0, |semaphore| semaphore.average_call_us))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lane(priority: Priority) -> Lane {
        Lane::new("main", priority)
    }

    async fn acquire_slot(limiter: &CallLimiter, priority: Priority) -> CallSlot {
        limiter.acquire(&lane(priority), SlotLimit::Shared(4)).await
    }

    #[tokio::test]
    async fn slots_are_granted_in_order_and_high_priority_first() {
        let limiter = CallLimiter::default();
        // One of the four slots is reserved for the high-priority lane.
        let mut slots = Vec::new();
        for _ in 0..3 {
            slots.push(acquire_slot(&limiter, Priority::Normal).await);
        }
        let mut first_waiter = Box::pin(acquire_slot(&limiter, Priority::Normal));
        let mut second_waiter = Box::pin(acquire_slot(&limiter, Priority::Normal));
        assert!(futures::poll!(&mut first_waiter).is_pending() && futures::poll!(&mut second_waiter).is_pending());
        let urgent_slot = acquire_slot(&limiter, Priority::High).await;
        let mut second_urgent = Box::pin(acquire_slot(&limiter, Priority::High));
        assert!(futures::poll!(&mut second_urgent).is_pending());
        drop(slots.pop());
        assert!(futures::poll!(&mut first_waiter).is_pending());
        let second_urgent = second_urgent.await;
        drop((urgent_slot, second_urgent));
        let first_waiter = first_waiter.await;
        assert!(futures::poll!(&mut second_waiter).is_pending());
        drop(first_waiter);
        second_waiter.await;
    }

    #[tokio::test]
    async fn low_priority_borrows_idle_slots_and_yields_the_next_free_one() {
        let (limiter, lanes) = (CallLimiter::default(), [Priority::High, Priority::Normal, Priority::Low].map(lane));
        let [high, normal, low] = lanes.each_ref().map(|lane| || Box::pin(limiter.acquire(lane, SlotLimit::Shared(8))));
        let mut slots = futures::future::join_all((0..6).map(|_| low())).await;
        let (mut low_waiter, mut normal_waiter) = (low(), normal());
        assert!(futures::poll!(&mut low_waiter).is_pending() && futures::poll!(&mut normal_waiter).is_pending());
        drop((high().await, high().await));
        slots.pop();
        let normal_slot = normal_waiter.await;
        assert!(futures::poll!(&mut low_waiter).is_pending());
        drop(normal_slot);
        low_waiter.await;
    }

    #[tokio::test]
    async fn a_cancelled_waiter_does_not_leak_a_slot() {
        let limiter = CallLimiter::default();
        let slots: Vec<_> = futures::future::join_all((0..3).map(|_| acquire_slot(&limiter, Priority::Normal))).await;
        let mut cancelled_waiter = Box::pin(acquire_slot(&limiter, Priority::Normal));
        assert!(futures::poll!(&mut cancelled_waiter).is_pending());
        drop(cancelled_waiter);
        let mut next_waiter = Box::pin(acquire_slot(&limiter, Priority::Normal));
        assert!(futures::poll!(&mut next_waiter).is_pending());
        drop(slots);
        next_waiter.await;
        let mut reacquired_slots = Vec::new();
        for _ in 0..3 {
            reacquired_slots.push(acquire_slot(&limiter, Priority::Normal).await);
        }
        assert_eq!(reacquired_slots.len(), 3);
    }

    #[tokio::test]
    async fn grouped_slots_are_granted_together_and_the_last_holder_knows() {
        let limiter = CallLimiter::default();
        let low_lane = lane(Priority::Low);
        let acquire = || Box::pin(limiter.acquire(&low_lane, SlotLimit::Grouped { count: 8, group_size: 3 }));
        let mut slots = futures::future::join_all((0..6).map(|_| acquire())).await;
        assert!(slots.iter_mut().all(|slot| !slot.is_in_group() && slot.leave_group()));
        let mut waiters = Vec::from_iter((0..4).map(|_| acquire()));
        for _ in 0..3 {
            for waiter in &mut waiters {
                assert!(futures::poll!(waiter).is_pending());
            }
            slots.pop();
        }
        let mut last_waiter = waiters.pop().unwrap();
        let mut group = futures::future::join_all(waiters).await;
        assert_eq!(Vec::from_iter(group.iter_mut().map(CallSlot::leave_group)), [false, false, true]);
        assert!(futures::poll!(&mut last_waiter).is_pending());
        // The end of a queue does not wait for a whole group of slots.
        slots.pop();
        assert!(last_waiter.await.is_in_group());
    }
}
