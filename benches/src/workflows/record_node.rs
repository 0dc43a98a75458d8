//! A node that keeps its records in Redis or Postgres, and a load of triggers with an inbox message and an email each.

use std::time::Duration;

use anyhow::Result;
use serde_json::{Value, json};

use super::node::{
    INBOX_AND_EMAIL_WORKFLOW, WorkflowNode, comment_data, inbox_request, recipient_id, store_recipients,
};
use crate::api_client::accept_in_batches;
use crate::email_api_sink::{EmailApiSink, RESEND};
use crate::http_load::{HttpLoad, build_request};
use crate::metrics::{ENDED, MOVED};
use crate::plan::BenchPlan;
use crate::postgres_server::PostgresServer;
use crate::sampling::per_second;

pub(super) const MAX_INBOX_MESSAGES: usize = 10_000;
const CONNECTIONS: usize = 64;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Storage {
    RedisAlone,
    /// Only finished notifications are in Postgres.
    History,
    RecordsInPostgres,
}

impl Storage {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::RedisAlone => "Redis alone",
            Self::History => "records in Redis",
            Self::RecordsInPostgres => "records in Postgres",
        }
    }
}

pub(super) struct RecordNode {
    pub node: WorkflowNode,
    pub postgres: Option<PostgresServer>,
    sink: EmailApiSink,
    notification_count: usize,
}

impl RecordNode {
    /// Starts the servers, and stores the email addresses of `recipient_count` recipients.
    pub(super) async fn start(plan: &BenchPlan, storage: Storage, recipient_count: usize) -> Result<Self> {
        let sink = EmailApiSink::start(RESEND, Duration::ZERO).await?;
        let postgres = if storage == Storage::RedisAlone { None } else { Some(PostgresServer::start().await?) };
        let history_config = match &postgres {
            Some(postgres) if storage == Storage::History => postgres.history_config(),
            Some(postgres) => postgres.records_config(),
            None => String::new(),
        };
        let config = format!("max_messages = {MAX_INBOX_MESSAGES}\n{}{history_config}", sink.config());
        let node = WorkflowNode::start(plan, &config).await?;
        store_recipients(node.installation.address(), recipient_count).await?;
        Ok(Self { node, postgres, sink, notification_count: 0 })
    }

    /// Sends one trigger to each of the first `count` recipients. Returns triggers per second, up to the last delivery.
    pub(super) async fn trigger_each(&mut self, count: usize) -> Result<f64> {
        let audiences = (0..count).map(|number| json!({"recipients": [recipient_id(number)]}));
        self.trigger(audiences.collect(), count).await
    }

    /// Like [`Self::trigger_each`], for audiences that have `run_count` recipients in total.
    pub(super) async fn trigger(&mut self, audiences: Vec<Value>, run_count: usize) -> Result<f64> {
        let path = format!("/v1/workflows/{INBOX_AND_EMAIL_WORKFLOW}/trigger");
        let requests = audiences.iter().zip(self.notification_count..).map(|(to, number)| {
            let body = json!({"to": to, "data": comment_data()}).to_string();
            build_request("POST", &path, Some(&format!("comment-{number}")), &body)
        });
        let load = HttpLoad {
            addresses: vec![self.node.installation.address().to_owned()],
            connections: CONNECTIONS,
            requests: requests.collect(),
            expected_status: "202",
        };
        let email_count = self.sink.answered_count() + run_count;
        let started = load.run().await?.started;
        self.sink.wait_for_count(email_count).await?;
        self.wait_for_deliveries(2 * run_count).await?;
        let rate = per_second(audiences.len(), started);
        self.wait_for_mover().await?;
        Ok(rate)
    }

    /// Sends `count` plain notifications, each to the inbox that `recipient` chooses from its number.
    pub(super) async fn send_to_inboxes(&mut self, count: usize, recipient: impl Fn(usize) -> usize) -> Result<()> {
        let key_prefix = format!("plain{}", self.notification_count);
        let build = |number| inbox_request(recipient(number));
        accept_in_batches(self.node.installation.address(), &key_prefix, count, build).await?;
        self.wait_for_deliveries(count).await?;
        self.wait_for_mover().await
    }

    async fn wait_for_deliveries(&mut self, count: usize) -> Result<()> {
        self.notification_count += count;
        self.node.installation.wait_for_counter(ENDED, self.notification_count).await
    }

    async fn wait_for_mover(&self) -> Result<()> {
        let count = if self.postgres.is_some() { self.notification_count } else { 0 };
        self.node.installation.wait_for_counter(MOVED, count).await
    }

    /// CPU time used so far by the nodes, Redis and Postgres.
    pub(super) fn cpu_time(&self) -> Result<Duration> {
        let postgres_time = self.postgres.as_ref().map_or(Ok(Duration::ZERO), PostgresServer::cpu_time)?;
        Ok(self.node.installation.cpu_time()? + postgres_time)
    }

    pub(super) async fn stop(self) -> Result<()> {
        self.node.stop().await?;
        match self.postgres {
            Some(postgres) => postgres.stop().await,
            None => Ok(()),
        }
    }
}
