//! The places where a message can wait, and how a cell's message gets there.

use belfry_core::ports::clock::Clock as _;
use belfry_domain::DeliveryEvent;
use belfry_domain::admission::AdmissionVerdict;
use belfry_domain::delivery::{DeferReason, StateName};
use belfry_domain::workflow::{RunEnd, RunStatus};
use belfry_request::instant::rfc3339;
use serde_json::{Value, json};

use super::stops::Stop;
use super::{Cell, WAIT};
use crate::bulk_cancel::claim_up_to;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// The trigger is stored, and no worker has run its first step.
    FanOut,
    Delay,
    EventWait,
    Batch,
    FailedRun,
    SendAt,
    Queue,
    Deferred(DeferReason),
    /// A provider call that will fail, and would be retried.
    Call,
    Failed,
    Parked,
    Expired,
    /// An unknown outcome that an operator will resolve as failed, and redrive.
    Unknown,
}

impl Place {
    const IN_RUN: [Self; 5] = [Self::FanOut, Self::Delay, Self::EventWait, Self::Batch, Self::FailedRun];

    pub fn all() -> Vec<Self> {
        Self::IN_RUN.into_iter().chain(StateName::ALL.iter().flat_map(|state| Self::of_delivery(*state))).collect()
    }

    pub fn is_in_run(self) -> bool {
        Self::IN_RUN.contains(&self)
    }

    /// A new status of a run does not compile until it is listed here.
    fn of_run(status: RunStatus) -> Vec<Self> {
        match status {
            RunStatus::Ready | RunStatus::Decided => vec![Self::FanOut],
            RunStatus::Sleeping { .. } => vec![Self::Delay, Self::EventWait],
            RunStatus::Batched { .. } => vec![Self::Batch],
            RunStatus::Ended { end: RunEnd::Failed(_), .. } => vec![Self::FailedRun],
            RunStatus::Ended { .. } => Vec::new(),
        }
    }

    /// A new state of a delivery does not compile until it is listed here, and a new reason to defer is included.
    fn of_delivery(state: StateName) -> Vec<Self> {
        match state {
            StateName::Scheduled => vec![Self::SendAt],
            StateName::Queued => vec![Self::Queue],
            StateName::Deferred => {
                // These are retries under other names.
                let alike = [DeferReason::Budget, DeferReason::Pace, DeferReason::Breaker, DeferReason::Sender];
                DeferReason::ALL.iter().copied().filter(|reason| !alike.contains(reason)).map(Self::Deferred).collect()
            }
            StateName::Sending => vec![Self::Call],
            StateName::Failed => vec![Self::Failed],
            StateName::Parked => vec![Self::Parked],
            StateName::Expired => vec![Self::Expired],
            StateName::Unknown => vec![Self::Unknown],
            // The message has left, or never will.
            StateName::Accepted
            | StateName::Delivered
            | StateName::Bounced
            | StateName::Suppressed
            | StateName::Cancelled
            | StateName::Superseded => Vec::new(),
        }
    }

    fn steps(self) -> Value {
        let mut send = json!({"name": "mail", "send": {"template": "welcome", "channels": ["email"]}});
        match self {
            Self::Delay => json!([{"name": "wait", "delay": "10m"}, send]),
            Self::EventWait => json!([{"name": "wait", "wait_for": {"event": "paid", "timeout": "10m"}}, send]),
            Self::Batch => json!([{"name": "wait", "batch": {"window": "10m"}}, send]),
            Self::FailedRun => {
                send["if"] = "(recipient.attributes.seats or 'none') > 0".into();
                json!([send])
            }
            _ => json!([send]),
        }
    }
}

impl Cell<'_> {
    pub async fn put_message_in_place(&mut self) {
        let class = if self.place == Place::Unknown { "marketing" } else { "receipt" };
        let workflow = json!({"class": class, "keep_messages": self.stop.keeps_messages(), "exit_on": ["left"],
            "steps": self.place.steps()});
        self.player.step(&format!("PUT workflows/w {workflow}")).await;
        if self.place == Place::SendAt {
            let request = json!({"class": class, "to": {"recipient": "ann"}, "template": "welcome", "group": "g",
                "send_at": rfc3339(self.player.app.clock.now().plus(WAIT))});
            self.player.step(&format!("POST notifications {request}")).await;
            return self.move_delivery().await;
        }
        let mut trigger = json!({"to": {"recipients": ["ann"]}, "cancel_key": "k", "group": "g"});
        if self.stop == Stop::WorkflowCancelBySequence {
            trigger["replace"] = true.into();
            trigger["sequence"] = 1.into();
        }
        self.player.step(&format!("POST workflows/w/trigger {trigger} -> trigger=/id")).await;
        if self.place == Place::FanOut {
            return;
        }
        self.player.step("do run workflows").await;
        self.player.step("GET recipients/ann/runs -> run=/data/0/id").await;
        if self.place.is_in_run() {
            assert!(Place::of_run(self.run_status().await).contains(&self.place), "{:?}", self.place);
        } else {
            self.move_delivery().await;
        }
    }

    async fn move_delivery(&mut self) {
        let app = &self.player.app;
        let admit = async |verdict: AdmissionVerdict| {
            app.claim_and_settle(move |_| DeliveryEvent::Admitted(verdict.clone())).await;
        };
        match self.place {
            Place::Deferred(reason) => {
                admit(AdmissionVerdict::Defer { until: app.clock.now().plus(WAIT), reason }).await
            }
            Place::Expired => admit(AdmissionVerdict::Expire).await,
            Place::Call => self.call_in_flight = claim_up_to(app, 1).await.pop(),
            Place::Failed => self.player.step("do fail a delivery").await,
            Place::Parked => self.player.step("do park a delivery").await,
            Place::Unknown => self.player.step("do time out a delivery").await,
            _ => {}
        }
        self.player.step("GET notifications -> notification=/data/0/id").await;
        let delivery = self.player.request("GET notifications/$notification").await["deliveries"][0].take();
        let state = StateName::ALL.iter().find(|state| delivery["state"] == state.name()).unwrap();
        assert!(Place::of_delivery(*state).contains(&self.place), "{:?}: {delivery}", self.place);
        self.player.variables.insert("delivery".into(), delivery["id"].as_str().unwrap().into());
    }
}
