//! Belfry as a system under test.

use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::json;

use super::run::{CpuTimes, RunResult, Sink, System, http_load, measure};
use crate::http_load::HttpLoad;
use crate::installation::Installation;
use crate::metrics::{CLAIMED_AT_ACCEPT, MOVED};
use crate::plan::BenchPlan;
use crate::postgres_server::PostgresServer;
use crate::requests::webhook_request;
use crate::stores::StoreKind;
use crate::webhook_sink::{INSTANT_PATH, provider_config};

#[derive(Clone, Copy)]
pub(super) struct Setup {
    pub store: StoreKind,
    /// The load generator's connections are spread evenly over the nodes.
    pub node_count: usize,
    pub has_history: bool,
    /// Whether webhooks go to a registered endpoint instead of a plain URL.
    pub has_endpoint: bool,
}

impl Setup {
    pub(super) const DEFAULT: Self =
        Self { store: StoreKind::Redis, node_count: 1, has_history: false, has_endpoint: false };
}

struct Belfry {
    installation: Installation,
    postgres: Option<PostgresServer>,
    has_endpoint: bool,
}

pub(super) async fn run(plan: &BenchPlan, sink: &Sink, setup: Setup, count: usize) -> Result<RunResult> {
    let postgres = if setup.has_history { Some(PostgresServer::start().await?) } else { None };
    let mut config = match sink {
        Sink::Webhook(_) => provider_config(),
        Sink::Smtp(sink) => crate::smtp_sink::provider_config(sink.address()),
    };
    config.extend(postgres.as_ref().map(PostgresServer::history_config));
    let mut installation = Installation::start(&plan.program, setup.store, &config, &[]).await?;
    for _ in 1..setup.node_count {
        installation.add_node().await?;
    }
    if setup.has_endpoint {
        let endpoint = json!({"url": format!("http://{}{INSTANT_PATH}", sink.address())});
        installation.connect().await?.put("/v1/endpoints/shop", &endpoint).await?;
    }
    let mut belfry = Belfry { installation, postgres, has_endpoint: setup.has_endpoint };
    let result = measure(&mut belfry, sink, count).await?;
    belfry.installation.stop().await?;
    if let Some(postgres) = belfry.postgres {
        postgres.stop().await?;
    }
    Ok(result)
}

impl System for Belfry {
    type Messages = HttpLoad;

    fn prepare(&self, sink: &Sink, numbers: Range<usize>) -> HttpLoad {
        let addresses = self.installation.nodes.iter().map(|node| node.address.clone()).collect();
        http_load(addresses, numbers, |number| {
            if self.has_endpoint {
                webhook_request("receipt", "endpoint:shop", number)
            } else {
                sink.notification(number)
            }
        })
    }

    async fn submit(&mut self, load: &HttpLoad) -> Result<Instant> {
        Ok(load.run().await?.started)
    }

    async fn wait_for_background_work(&self, total_messages: usize) -> Result<()> {
        if self.postgres.is_some() {
            self.installation.wait_for_counter(MOVED, total_messages).await?;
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
