//! The Slack app, which posts to each brand's own workspace with that brand's bot token.

mod app;
mod classify;
mod collapse;
pub mod config;
mod history;
mod kind;
mod limits;
mod messages;
mod scan;
mod users;
mod web_api;
mod workspace;

use std::sync::Arc;

use async_trait::async_trait;
use belfry_core::crypto::vault::Vault;
use belfry_core::message::OutgoingMessage;
use belfry_core::ports::clock::Clock;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::provider::{BestEffortLookup, CallContext, Provider};
use belfry_core::slack::SlackApp;
use belfry_core::slack::connections::Connections;
use belfry_domain::outcome::DuplicateProtection;
use belfry_domain::{Outcome, Reason, ReasonCode};
use parking_lot::Mutex;

use self::classify::Failure;
use self::config::SlackConfig;
use self::history::Conversations;
use self::limits::Limits;
use self::messages::Written;
use self::users::UserCache;
use self::web_api::WebApi;
use self::workspace::Workspace;

/// A `[providers.<name>]` of kind `slack_app`.
struct SlackProvider {
    config: SlackConfig,
    api: WebApi,
    /// For the calls that API requests cause, so that they take no connections from messages.
    setup_api: WebApi,
    connections: Connections,
    vault: Arc<Vault>,
    sinks: Vec<(String, Owner)>,
    limits: Arc<Limits>,
    users: Arc<Mutex<UserCache>>,
    conversations: Arc<Conversations>,
    clock: Arc<dyn Clock>,
}

impl SlackProvider {
    async fn deliver(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Result<Written, Failure> {
        let notification =
            call.notification.as_deref().ok_or_else(|| Failure::not_allowed("the message has no brand"))?;
        let workspace = Workspace::open(self, notification).await?;
        workspace.pace(&outgoing.address.0, call.is_high_priority)?;
        let channel = workspace.resolve(&outgoing.address, call.is_high_priority).await?;
        match outgoing.collapse_key {
            Some(_) => Box::pin(workspace.post_or_update(&channel, outgoing, notification, call)).await,
            None => Ok(Written { posted: workspace.post(&channel, outgoing, call).await?, code: ReasonCode::Ok }),
        }
    }
}

#[async_trait]
impl Provider for SlackProvider {
    fn duplicate_protection(&self) -> DuplicateProtection {
        DuplicateProtection::Lookup
    }

    fn sends_receipts(&self) -> bool {
        false
    }

    /// Every refusal concerns one customer's workspace, so no streak of them may hold the others.
    fn is_unrecognised_refusal(&self, _reason: &Reason) -> bool {
        false
    }

    fn uses_brand_accounts(&self) -> bool {
        true
    }

    fn best_effort_lookup(&self) -> Option<&dyn BestEffortLookup> {
        Some(self)
    }

    fn slack_app(&self) -> Option<&dyn SlackApp> {
        Some(self)
    }

    async fn send(&self, outgoing: &OutgoingMessage, call: &CallContext) -> Outcome {
        match self.deliver(outgoing, call).await {
            Ok(Written { posted, code }) => {
                Outcome::Accepted { provider_ref: Some(posted.provider_ref()), reason: Reason::new(code) }
            }
            Err(failure) => {
                if let Failure::Store(error) = &failure {
                    call.store_error.get_or_init(|| error.clone());
                }
                failure.into_outcome()
            }
        }
    }
}
