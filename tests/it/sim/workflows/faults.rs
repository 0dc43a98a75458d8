//! Faults that only the workflow service's store calls have: stalls that outlast a workflow lease, and one interruption
//! at a chosen call. Also records every notification that the service tries to store.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use belfry_core::ports::StoreError;
use belfry_core::ports::clock::MonotonicTime;
use belfry_domain::NotificationId;
use belfry_workflows::WORK_LEASE;
use tokio::sync::watch;

use super::plan::WorkflowPlan;
use super::two_stores::TwoStores;
use crate::sim::executor::NodeId;
use crate::sim::world::World;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interruption {
    Crash,
    /// The call fails before it reaches the store, or its reply is lost.
    Error,
    /// The caller stalls for two lease periods and then continues.
    Stall,
}

/// A point, relative to a store call, at which a node can be interrupted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Point {
    BeforeCall,
    AfterCall,
}

/// Shared by all nodes of a run.
pub struct WorkflowFaults {
    world: World,
    /// The number of the point to interrupt at, counted from 1, and the kind of interruption.
    interruption: Option<(usize, Interruption)>,
    /// Every point that was passed, in order.
    points: Mutex<Vec<Point>>,
    has_interrupted: watch::Sender<bool>,
    /// When the last stalled or delayed call resumes.
    stalled_until: Mutex<MonotonicTime>,
    pub two_stores: Option<Arc<TwoStores>>,
    pub can_lease_at_creation: bool,
    pub submitted_notification_ids: Mutex<BTreeSet<NotificationId>>,
}

impl WorkflowFaults {
    pub fn new(world: World, plan: &WorkflowPlan, two_stores: Option<Arc<TwoStores>>) -> Self {
        Self {
            world,
            interruption: plan.interruption,
            two_stores,
            can_lease_at_creation: plan.can_lease_at_creation,
            points: Mutex::default(),
            has_interrupted: watch::Sender::new(false),
            stalled_until: Mutex::default(),
            submitted_notification_ids: Mutex::default(),
        }
    }

    /// Records the point and injects the planned interruption if it is due here. Otherwise may stall at random.
    pub async fn pass_point(&self, node: NodeId, point: Point) -> Result<(), StoreError> {
        self.points.lock().unwrap().push(point);
        let (sim, point_number) = (&self.world.sim, self.points.lock().unwrap().len());
        if let Some((_, interruption)) = self.interruption.filter(|(chosen_number, _)| *chosen_number == point_number) {
            self.has_interrupted.send_replace(true);
            match interruption {
                Interruption::Crash => {
                    sim.schedule_crash(node, sim.poll_count(node) + 1);
                    sim.yield_times(1).await;
                }
                Interruption::Error => return Err(StoreError::Unavailable("interrupted".into())),
                Interruption::Stall => self.stall(2 * WORK_LEASE).await,
            }
        } else if self.world.faults_enabled() && sim.random_below(300) == 0 {
            self.stall(WORK_LEASE + Duration::from_millis(sim.random_below(8_000))).await;
        }
        Ok(())
    }

    pub async fn stall(&self, duration: Duration) {
        let until = self.world.sim.now() + duration;
        {
            let mut stalled_until = self.stalled_until.lock().unwrap();
            *stalled_until = until.max(*stalled_until);
        }
        self.world.sim.sleep_until(until).await;
    }

    pub fn is_stalled(&self) -> bool {
        self.world.sim.now() <= *self.stalled_until.lock().unwrap()
    }

    pub fn points(&self) -> Vec<Point> {
        self.points.lock().unwrap().clone()
    }

    pub async fn wait_for_interruption(&self) {
        self.has_interrupted.subscribe().wait_for(|has_interrupted| *has_interrupted).await.unwrap();
    }
}
