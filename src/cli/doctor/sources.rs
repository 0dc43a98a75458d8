//! Checks the credentials and the queue of each SQS source, without receiving a message. Other brokers are checked only
//! through a running server, because connecting to some of them creates a consumer group.

use std::sync::Arc;

use belfry_brokers::{SourceConnector, TransportKind};
use belfry_core::ports::events::{Connector as _, TransportError};
use belfry_core::system::SystemClock;
use belfry_core::timeout::with_broker_timeout;

use super::CheckResult;
use crate::config::Config;

pub(super) async fn check_sqs_sources(config: &Config, checks: &mut Vec<CheckResult>) {
    for (name, source) in &config.sources {
        let transport = config.transports.get(&source.transport);
        let Some(transport) = transport.filter(|transport| transport.validate() == Ok(TransportKind::Sqs)) else {
            continue;
        };
        let connector = SourceConnector {
            transport: transport.clone(),
            subscription: source.subscription(),
            node: "doctor".into(),
            clock: Arc::new(SystemClock),
        };
        let read_stats = async { connector.connect().await?.stats().await };
        let queue = &source.from;
        let result = match with_broker_timeout(&SystemClock, read_stats).await {
            Ok(stats) => {
                let lag = stats.lag.map(|lag| format!("; lag {lag}")).unwrap_or_default();
                Ok(format!("SQS queue {queue} is reachable and accepts the credentials{lag}"))
            }
            Err(TransportError(problem)) => Err(format!("SQS queue {queue}: {problem}")),
        };
        checks.push(CheckResult::from_result(format!("source {name}"), result));
    }
}
