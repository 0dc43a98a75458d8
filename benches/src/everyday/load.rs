//! Sends requests at a steady, low rate, and measures a system in the middle of them.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use super::costs::{Processes, Usage};
use crate::http_load::read_response;
use crate::plan::BenchPlan;
use crate::workload::{Sink, Workload};

pub(super) const REQUESTS_PER_SECOND: u8 = 10;
/// How long a request may be behind its time. The costs per request assume that the rate was kept.
const MAX_LAG: Duration = Duration::from_secs(1);

/// The length of each period, in seconds.
#[derive(Clone, Copy)]
pub(super) struct Timing {
    /// Outlasts the check for lost workflow steps that a new installation makes once, and which is no everyday cost.
    first_check: u8,
    /// Lets the work of starting end, and the mover reach its steady state.
    warm_up: u8,
    /// Some of an idle node's work, such as purging, runs once a minute. A shorter period would miss it or overrate it.
    idle: u8,
    loaded: u8,
}

impl Timing {
    pub(super) const fn of(plan: &BenchPlan) -> Self {
        if plan.is_quick {
            Self { first_check: 0, warm_up: 3, idle: 5, loaded: 5 }
        } else {
            Self { first_check: 90, warm_up: 10, idle: 60, loaded: 20 }
        }
    }

    pub(super) async fn wait_for_first_check(self) {
        tokio::time::sleep(Duration::from_secs(self.first_check.into())).await;
    }

    /// The requests of one phase. They outlast the measurement, which includes reading the counts.
    pub(super) fn request_count(self) -> usize {
        usize::from(self.warm_up + self.loaded + 2) * usize::from(REQUESTS_PER_SECOND)
    }

    pub(super) async fn measure_idle(self, system: Processes<'_>) -> Result<Usage> {
        self.measure_after_warm_up(system, self.idle).await
    }

    /// Measures a system under load. Fails unless `sink` gets one message for each request.
    pub(super) async fn measure_load(self, system: Processes<'_>, workload: Workload, sink: &Sink) -> Result<Usage> {
        let first_number = sink.received_count();
        let expected_count = first_number + self.request_count();
        let requests = workload.requests(sink, first_number..expected_count);
        let measurement = self.measure_after_warm_up(system, self.loaded);
        let (usage, ()) = tokio::try_join!(measurement, send_steadily(&system.servers[0].address, requests))?;
        sink.wait_for_count(expected_count).await?;
        Ok(usage)
    }

    async fn measure_after_warm_up(self, system: Processes<'_>, seconds: u8) -> Result<Usage> {
        tokio::time::sleep(Duration::from_secs(self.warm_up.into())).await;
        system.measure(Duration::from_secs(seconds.into())).await
    }
}

async fn send_steadily(address: &str, requests: Vec<Vec<u8>>) -> Result<()> {
    let mut stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    let mut buffer = Vec::new();
    let mut ticks = tokio::time::interval(Duration::from_secs(1) / u32::from(REQUESTS_PER_SECOND));
    for request in requests {
        let due_at: Instant = ticks.tick().await.into_std();
        ensure!(due_at.elapsed() < MAX_LAG, "the system cannot keep up with {REQUESTS_PER_SECOND} requests a second");
        stream.write_all(&request).await?;
        read_response(&mut stream, &mut buffer, "202").await?;
    }
    Ok(())
}
