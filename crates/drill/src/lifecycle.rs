//! Simulates a node being suspended or killed, as its own tasks experience it. A killed node's tasks are dropped, and
//! until then none of them makes progress, just as after `kill -9`.

use parking_lot::Mutex;
use tokio::sync::watch;

/// A point in a node's work at which a fault can be injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultPoint {
    /// The notification is durably stored, but the response has not been sent.
    Committed,
    /// The claim is durably stored, but no work has been done.
    Claimed,
    /// For at-most-once classes: just before the delivery is marked attempted.
    BeforeMarkAttempted,
    /// During the provider call, before the provider has received anything.
    BeforeCall,
    /// During the provider call, after the provider has received the message.
    ProviderAccepted,
    /// The outcome is known but not yet recorded.
    BeforeSettle,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopKind {
    /// As by `kill -9`.
    Killed,
    /// As by SIGSTOP or a suspended machine.
    Suspended,
}

pub struct NodeLifecycle {
    pending_fault: Mutex<Option<(FaultPoint, StopKind)>>,
    stop_state: watch::Sender<Option<StopKind>>,
}

impl NodeLifecycle {
    pub fn new(pending_fault: Option<(FaultPoint, StopKind)>) -> Self {
        Self { pending_fault: Mutex::new(pending_fault), stop_state: watch::Sender::new(None) }
    }

    /// Signals that a task has reached `point`. Triggers the pending fault (at most once) if it is set for this point,
    /// then waits while the node is stopped.
    pub async fn checkpoint(&self, point: FaultPoint) {
        {
            let mut pending_fault = self.pending_fault.lock();
            if let Some((_, stop_kind)) = pending_fault.take_if(|(fault_point, _)| *fault_point == point) {
                self.stop_state.send_replace(Some(stop_kind));
            }
        }
        self.wait_until_running().await;
    }

    /// Like [`Self::checkpoint`], but waits only if the pending fault is set for `point`.
    pub async fn checkpoint_if_pending(&self, point: FaultPoint) {
        let pending_fault = *self.pending_fault.lock();
        if pending_fault.is_some_and(|(fault_point, _)| fault_point == point) {
            self.checkpoint(point).await;
        }
    }

    /// Returns immediately if the node is running, on resume if it is suspended, and never if it was killed.
    pub async fn wait_until_running(&self) {
        let mut stop_receiver = self.stop_state.subscribe();
        if stop_receiver.wait_for(Option::is_none).await.is_err() {
            // The lifecycle has been dropped along with all of the node's tasks.
            std::future::pending::<()>().await;
        }
    }

    /// Waits until the fault has stopped the node.
    pub async fn wait_until_stopped(&self) {
        let mut stop_receiver = self.stop_state.subscribe();
        if stop_receiver.wait_for(Option::is_some).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    pub fn kill(&self) {
        self.stop_state.send_replace(Some(StopKind::Killed));
    }

    pub fn resume(&self) {
        self.stop_state
            .send_if_modified(|stop_state| stop_state.take_if(|stop_kind| *stop_kind == StopKind::Suspended).is_some());
    }
}
