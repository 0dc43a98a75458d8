//! The loops over queues: events in, events out, the archive, redrives of dead letters, and mail that comes back. Each may
//! be dropped at any point.

pub mod archiver;
mod cloud_event;
pub mod consumer;
pub mod mailboxes;
pub mod publisher;
pub mod redriver;

use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures::FutureExt;

use crate::facts::{Fact, FactSink};
use crate::ports::StoreError;
use crate::ports::clock::Clock;
use crate::ports::events::Away;

const AGAIN: Duration = Duration::from_secs(1);

async fn rest(clock: &dyn Clock, span: Duration) {
    clock.sleep_until(clock.boot() + span).await;
}

/// A panic in a broker's library ends the connection, and not the loop.
async fn guarded<T>(facts: &dyn FactSink, work: impl Future<Output = Result<T, Away>>) -> Result<T, Away> {
    AssertUnwindSafe(work).catch_unwind().await.unwrap_or_else(|_| {
        facts.record(&Fact::TaskPanicked { task: "queues" });
        Err(Away("it broke off".into()))
    })
}

impl From<StoreError> for Away {
    fn from(why: StoreError) -> Self {
        Self(why.to_string())
    }
}
