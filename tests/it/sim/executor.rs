//! A single-threaded executor with virtual time and seeded scheduling: the same seed gives the same run, poll for poll.
//!
//! Tasks belong to nodes. A crash drops all tasks of a node right before its n-th poll, whatever state they are in,
//! like a power failure.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use belfry_core::ports::clock::{BoxFuture, MonotonicTime};

pub use belfry_test_support::rng::SplitMix64;

pub type NodeId = usize;

/// Pseudo-node for everything outside the nodes: callers and the test driver. Never crashes.
pub const WORLD: NodeId = 0;

struct WakeQueue {
    woken_task_ids: Mutex<Vec<u64>>,
}

struct TaskWaker {
    task_id: u64,
    wake_queue: Arc<WakeQueue>,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.wake_queue.woken_task_ids.lock().unwrap().push(self.task_id);
    }
}

struct ExecutorState {
    rng: SplitMix64,
    now: MonotonicTime,
    next_task_or_timer_id: u64,
    /// Tasks spawned since the last poll, as (task id, node, future).
    spawned_tasks: Vec<(u64, NodeId, BoxFuture)>,
    /// Keyed by (due time, timer id).
    timers: BTreeMap<(MonotonicTime, u64), Waker>,
    poll_counts: BTreeMap<NodeId, u64>,
    crash_before_poll: BTreeMap<NodeId, u64>,
    /// Crashes that `take_crashed` has not returned yet.
    crashed_nodes: Vec<NodeId>,
    down_nodes: BTreeSet<NodeId>,
    crash_times: Vec<(NodeId, MonotonicTime)>,
    sorts_ready_tasks: bool,
    suspended_until: BTreeMap<NodeId, MonotonicTime>,
    /// How far a node's monotonic clock is behind, because it stood still during a suspension.
    clock_lags: BTreeMap<NodeId, Duration>,
}

/// Handle to the executor, shared by everything in a run.
#[derive(Clone)]
pub struct Sim {
    state: Arc<Mutex<ExecutorState>>,
    wake_queue: Arc<WakeQueue>,
}

impl Sim {
    pub fn new(seed: u64) -> Self {
        let state = ExecutorState {
            rng: SplitMix64(seed),
            now: Duration::from_secs(1_000),
            next_task_or_timer_id: 0,
            spawned_tasks: Vec::new(),
            timers: BTreeMap::new(),
            poll_counts: BTreeMap::new(),
            crash_before_poll: BTreeMap::new(),
            crashed_nodes: Vec::new(),
            down_nodes: BTreeSet::new(),
            crash_times: Vec::new(),
            sorts_ready_tasks: false,
            suspended_until: BTreeMap::new(),
            clock_lags: BTreeMap::new(),
        };
        Self {
            state: Arc::new(Mutex::new(state)),
            wake_queue: Arc::new(WakeQueue { woken_task_ids: Mutex::new(Vec::new()) }),
        }
    }

    /// Makes scheduling independent of the order of wake-ups. A run needs this if several tasks wait on one of Tokio's
    /// `watch` channels, which wakes them in a random order. It changes what each seed does.
    pub fn ignore_wake_order(&self) {
        self.state.lock().unwrap().sorts_ready_tasks = true;
    }

    pub fn now(&self) -> MonotonicTime {
        self.state.lock().unwrap().now
    }

    pub fn next_random(&self) -> u64 {
        self.state.lock().unwrap().rng.next_u64()
    }

    pub fn random_below(&self, bound: u64) -> u64 {
        self.state.lock().unwrap().rng.below(bound)
    }

    pub fn chance(&self, percent: u64) -> bool {
        self.state.lock().unwrap().rng.chance(percent)
    }

    pub fn spawn(&self, node: NodeId, task: BoxFuture) {
        let mut state = self.state.lock().unwrap();
        if state.down_nodes.contains(&node) {
            // Drop the task outside the lock, because dropping it may wake other tasks.
            drop(state);
            return drop(task);
        }
        let id = state.next_task_or_timer_id;
        state.next_task_or_timer_id += 1;
        state.spawned_tasks.push((id, node, task));
    }

    /// Lets a crashed node accept tasks again.
    pub fn mark_up(&self, node: NodeId) {
        self.state.lock().unwrap().down_nodes.remove(&node);
    }

    /// Schedules a crash: all tasks of `node` are dropped before poll number `poll_number` since it started.
    pub fn schedule_crash(&self, node: NodeId, poll_number: u64) {
        self.state.lock().unwrap().crash_before_poll.insert(node, poll_number);
    }

    /// Polls no task of `node` for `duration`. With `stops_clock`, the node cannot tell, as in a paused virtual machine.
    pub fn suspend(&self, node: NodeId, duration: Duration, stops_clock: bool) {
        let mut state = self.state.lock().unwrap();
        let until = state.now + duration;
        state.suspended_until.insert(node, until);
        if stops_clock {
            *state.clock_lags.entry(node).or_default() += duration;
        }
    }

    pub fn clock_lag(&self, node: NodeId) -> Duration {
        self.state.lock().unwrap().clock_lags.get(&node).copied().unwrap_or_default()
    }

    /// Returns the nodes that crashed since the last call.
    pub fn take_crashed(&self) -> Vec<NodeId> {
        std::mem::take(&mut self.state.lock().unwrap().crashed_nodes)
    }

    pub fn has_crashed_during(&self, node: NodeId, period: RangeInclusive<MonotonicTime>) -> bool {
        self.state.lock().unwrap().crash_times.iter().any(|(crashed, at)| *crashed == node && period.contains(at))
    }

    pub fn poll_count(&self, node: NodeId) -> u64 {
        self.state.lock().unwrap().poll_counts.get(&node).copied().unwrap_or(0)
    }

    pub async fn sleep_until(&self, until: MonotonicTime) {
        Sleep { sim: self.clone(), until, timer: None }.await;
    }

    pub async fn sleep(&self, duration: Duration) {
        self.sleep_until(self.now() + duration).await;
    }

    /// Yields to other tasks `times` times.
    pub async fn yield_times(&self, times: u64) {
        for _ in 0..times {
            YieldOnce(false).await;
        }
    }

    /// Runs until `is_done` returns true (checked whenever no task is ready), no timer is left, or virtual time passes
    /// `deadline`. Returns whether `is_done` returned true.
    pub fn run(&self, deadline: MonotonicTime, mut is_done: impl FnMut() -> bool) -> bool {
        let mut tasks: BTreeMap<u64, (NodeId, BoxFuture)> = BTreeMap::new();
        let mut ready_task_ids: Vec<u64> = Vec::new();
        loop {
            self.collect_ready(&mut tasks, &mut ready_task_ids);
            if ready_task_ids.is_empty() {
                if is_done() {
                    return true;
                }
                if !self.advance_to_next_timer(deadline) {
                    return false;
                }
                continue;
            }
            let index = usize::try_from(self.random_below(ready_task_ids.len() as u64)).unwrap();
            let id = ready_task_ids.swap_remove(index);
            let Some((node, task)) = tasks.get_mut(&id) else { continue };
            let node = *node;
            let waker = Waker::from(Arc::new(TaskWaker { task_id: id, wake_queue: self.wake_queue.clone() }));
            if self.postpone_if_suspended(node, &waker) {
                continue;
            }
            if self.count_poll_and_check_crash(node) {
                self.crash(node, &mut tasks);
                continue;
            }
            if task.as_mut().poll(&mut Context::from_waker(&waker)).is_ready() {
                tasks.remove(&id);
            }
        }
    }

    fn collect_ready(&self, tasks: &mut BTreeMap<u64, (NodeId, BoxFuture)>, ready_task_ids: &mut Vec<u64>) {
        let spawned_tasks = std::mem::take(&mut self.state.lock().unwrap().spawned_tasks);
        for (id, node, task) in spawned_tasks {
            tasks.insert(id, (node, task));
            ready_task_ids.push(id);
        }
        for id in self.wake_queue.woken_task_ids.lock().unwrap().drain(..) {
            if !ready_task_ids.contains(&id) {
                ready_task_ids.push(id);
            }
        }
        if self.state.lock().unwrap().sorts_ready_tasks {
            ready_task_ids.sort_unstable();
        }
    }

    fn postpone_if_suspended(&self, node: NodeId, waker: &Waker) -> bool {
        let state = &mut *self.state.lock().unwrap();
        let Some(until) = state.suspended_until.get(&node).filter(|until| **until > state.now) else { return false };
        state.next_task_or_timer_id += 1;
        state.timers.insert((*until, state.next_task_or_timer_id), waker.clone());
        true
    }

    /// Counts the poll, and returns whether the node must crash instead of being polled.
    fn count_poll_and_check_crash(&self, node: NodeId) -> bool {
        let mut state = self.state.lock().unwrap();
        let poll_count = state.poll_counts.entry(node).or_default();
        *poll_count += 1;
        let poll_count = *poll_count;
        state.crash_before_poll.get(&node) == Some(&poll_count)
    }

    fn crash(&self, node: NodeId, tasks: &mut BTreeMap<u64, (NodeId, BoxFuture)>) {
        let task_ids: Vec<u64> = tasks.iter().filter(|(_, (owner, _))| *owner == node).map(|(id, _)| *id).collect();
        let mut dropped_tasks: Vec<_> = task_ids.iter().filter_map(|id| tasks.remove(id)).collect();
        {
            let mut state = self.state.lock().unwrap();
            let now = state.now;
            state.crash_times.push((node, now));
            state.crashed_nodes.push(node);
            state.down_nodes.insert(node);
            state.crash_before_poll.remove(&node);
            state.poll_counts.remove(&node);
            let (node_tasks, other_tasks) =
                std::mem::take(&mut state.spawned_tasks).into_iter().partition(|(_, owner, _)| *owner == node);
            state.spawned_tasks = other_tasks;
            let node_tasks: Vec<(u64, NodeId, BoxFuture)> = node_tasks;
            dropped_tasks.extend(node_tasks.into_iter().map(|(_, owner, task)| (owner, task)));
        }
        // Drop the tasks outside the lock, because dropping them may wake other tasks.
        drop(dropped_tasks);
    }

    /// Advances virtual time to the next timer. Returns false if none is due by `deadline`.
    fn advance_to_next_timer(&self, deadline: MonotonicTime) -> bool {
        let due_wakers = {
            let mut state = self.state.lock().unwrap();
            let Some(((next_due, _), _)) = state.timers.first_key_value() else { return false };
            let next_due = *next_due;
            if next_due > deadline {
                return false;
            }
            state.now = state.now.max(next_due);
            let mut wakers = Vec::new();
            while let Some(timer) = state.timers.first_entry().filter(|timer| timer.key().0 == next_due) {
                wakers.push(timer.remove());
            }
            wakers
        };
        for waker in due_wakers {
            waker.wake();
        }
        true
    }
}

struct Sleep {
    sim: Sim,
    until: MonotonicTime,
    timer: Option<(MonotonicTime, u64)>,
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let sim = self.sim.clone();
        let mut state = sim.state.lock().unwrap();
        if state.now >= self.until {
            return Poll::Ready(());
        }
        let timer = self.timer.unwrap_or_else(|| {
            state.next_task_or_timer_id += 1;
            (self.until, state.next_task_or_timer_id)
        });
        state.timers.insert(timer, context.waker().clone());
        self.timer = Some(timer);
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        if let Some(timer) = self.timer {
            self.sim.state.lock().unwrap().timers.remove(&timer);
        }
    }
}

/// A future that yields once. The field is whether it has yielded.
struct YieldOnce(bool);

impl Future for YieldOnce {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if std::mem::replace(&mut self.0, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    }
}
