//! Belfry as a system under test.

use std::time::Duration;

use anyhow::Result;

use super::run::{CpuTimes, RunResult, System, measure, warm_up_count};
use crate::http_load::CONNECTIONS;
use crate::installation::Installation;
use crate::metrics::{CLAIMED_AT_ACCEPT, ENDED, MOVED};
use crate::plan::BenchPlan;
use crate::postgres_server::PostgresServer;
use crate::stores::StoreKind;
use crate::workload::Workload;

#[derive(Clone, Copy)]
pub(super) struct Setup {
    pub store: StoreKind,
    /// The load generator's connections are spread evenly over the nodes.
    pub node_count: usize,
    pub connections: usize,
    /// Whether Postgres has the history and the records, as recommended.
    pub has_history: bool,
    pub workload: Workload,
}

impl Setup {
    pub(super) const DEFAULT: Self = Self {
        store: StoreKind::Redis,
        node_count: 1,
        connections: CONNECTIONS,
        has_history: false,
        workload: Workload::Webhook,
    };

    pub(super) const fn of(workload: Workload) -> Self {
        Self { workload, ..Self::DEFAULT }
    }
}

struct Belfry {
    installation: Installation,
    postgres: Option<PostgresServer>,
    workload: Workload,
    connections: usize,
}

pub(super) async fn run(plan: &BenchPlan, setup: Setup, count: usize) -> Result<RunResult> {
    let postgres = if setup.has_history { Some(PostgresServer::start().await?) } else { None };
    let workload = setup.workload;
    let sink = workload.start_sink().await?;
    let mut config = workload.config(&sink);
    config.extend(postgres.as_ref().map(PostgresServer::records_config));
    let mut installation = Installation::start(&plan.program, setup.store, &config, &[]).await?;
    for _ in 1..setup.node_count {
        installation.add_node().await?;
    }
    workload.set_up(&installation, warm_up_count(count) + count).await?;
    let belfry = Belfry { installation, postgres, workload, connections: setup.connections };
    let result = measure(&belfry, workload, &sink, count).await?;
    belfry.installation.stop().await?;
    if let Some(postgres) = belfry.postgres {
        postgres.stop().await?;
    }
    Ok(result)
}

impl System for Belfry {
    fn addresses(&self) -> Vec<String> {
        self.installation.nodes.iter().map(|node| node.address.clone()).collect()
    }

    fn connections(&self) -> usize {
        self.connections
    }

    async fn wait_for_background_work(&self, total_messages: usize) -> Result<()> {
        // The sink does not see inbox messages.
        if let deliveries @ 2.. = self.workload.deliveries_per_request() {
            self.installation.wait_for_counter(ENDED, deliveries * total_messages).await?;
        }
        if self.postgres.is_some() {
            self.installation
                .wait_for_counter(MOVED, self.workload.notifications_per_request() * total_messages)
                .await?;
        }
        Ok(())
    }

    async fn claimed_at_accept_count(&self) -> Result<usize> {
        self.installation.counter(CLAIMED_AT_ACCEPT).await
    }

    fn cpu_times(&self) -> Result<CpuTimes> {
        Ok(CpuTimes {
            server: self.installation.node_cpu_time()?,
            redis: self.installation.redis_cpu_time()?,
            postgres: self.postgres.as_ref().map_or(Ok(Duration::ZERO), PostgresServer::cpu_time)?,
        })
    }
}
