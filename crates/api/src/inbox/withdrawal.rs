//! Withdrawal of messages by their sender: removes those in inboxes, and stops those that are unsent.

use axum::Json;
use axum::extract::{Request, State};
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_domain::NotificationId;
use belfry_domain::workflow::TriggerId;
use belfry_inbox::{Inboxes, WithdrawalScope};
use belfry_request::caller::Caller;
use belfry_request::fields::Problems;
use belfry_request::object::request;
use belfry_service::deliveries::cancel::StopCounts;
use belfry_service::inbox::Withdrawn;
use belfry_workflows::triggers::{CancelRequest, cancel_key_source};
use serde::Serialize;
use utoipa::ToSchema;

use super::filters::MAX_NAME_CHARS;
use crate::annotations::InboxProblems;
use crate::notifications::cancellations::is_zero;
use crate::problem::Problem;
use crate::repeats::RequestAttempt;
use crate::request::auth::{Authorized, CanSend};
use crate::state::{Api, SharedApi};
use crate::workflows::triggers::require_workflow;

request! {
    /// Needs exactly one of `notification`, `trigger`, `idempotency_key`, and `workflow` with `cancel_key`.
    struct NewWithdrawal {
        notification: Option<NotificationId> = identifier(str::parse::<NotificationId>),
        /// The id of a workflow's trigger or of a topic notification.
        trigger: Option<TriggerId> = identifier(str::parse::<TriggerId>),
        /// The `Idempotency-Key` of a trigger, or of a notification without `unique`, in this API key's namespace.
        idempotency_key: Option<String> = text(MAX_NAME_CHARS),
        workflow: Option<String> = text(MAX_NAME_CHARS),
        /// Selects the workflow's triggers that were accepted with this key before the withdrawal.
        cancel_key: Option<String> = text(MAX_NAME_CHARS),
        /// With `cancel_key`: selects the triggers with the same or a lower `sequence`, even those that arrive later,
        /// and spares those with a higher one. Triggers without a `sequence` are still selected by their arrival.
        sequence: Option<i64> = integer(),
    }
}

#[derive(Serialize, ToSchema)]
pub struct Withdrawal {
    /// `false` if messages remain, which Belfry removes in the background.
    pub done: bool,
    /// Notifications with a delivery that was stopped, dead letters included. Those of a large audience are stopped in
    /// the background, and not all counted.
    #[serde(skip_serializing_if = "is_zero")]
    #[schema(required = false)]
    pub messages_cancelled: u64,
    /// Notifications that are being sent at this moment. No further attempt follows.
    #[serde(skip_serializing_if = "is_zero")]
    #[schema(required = false)]
    pub messages_in_flight: u64,
    /// Notifications that may already have arrived on some channel.
    #[serde(skip_serializing_if = "is_zero")]
    #[schema(required = false)]
    pub messages_already_sent: u64,
}

impl From<Withdrawn> for Withdrawal {
    fn from(Withdrawn { is_finished, messages }: Withdrawn) -> Self {
        Self {
            done: is_finished,
            messages_cancelled: messages.cancelled,
            messages_in_flight: messages.in_flight,
            messages_already_sent: messages.already_sent,
        }
    }
}

impl NewWithdrawal {
    fn validate(self, problems: &mut Problems) -> Option<Self> {
        let selectors = [
            self.notification.is_some(),
            self.trigger.is_some(),
            self.idempotency_key.is_some(),
            self.cancel_key.is_some(),
        ];
        if problems.is_empty() && self.workflow.is_some() != self.cancel_key.is_some() {
            problems.add("", "must have both workflow and cancel_key, or neither");
        }
        if problems.is_empty() && selectors.into_iter().filter(|is_set| *is_set).count() != 1 {
            problems.add("", "must have exactly one of notification, trigger, idempotency_key and cancel_key");
        }
        if problems.is_empty() && self.sequence.is_some() && self.cancel_key.is_none() {
            problems.add("/sequence", "needs `workflow` and `cancel_key`, because it orders that key's triggers");
        }
        Some(self)
    }

    async fn apply(mut self, api: &Api, inboxes: &Inboxes, caller: &Caller) -> Result<Withdrawn, StoreError> {
        let owner = caller.owner();
        if let Some(key) = &self.idempotency_key {
            let Caller { tenant, environment, namespace, .. } = caller;
            self.notification = Some(NotificationId::from_idempotency_key(tenant, environment, namespace, key));
            self.trigger = Some(TriggerId::from_idempotency_key(tenant, environment, namespace, key));
        }
        let mut withdrawn = Withdrawn { is_finished: true, messages: StopCounts::default() };
        if let Some(id) = self.notification {
            withdrawn = api.features.inbox.withdraw(inboxes, caller, id).await?;
        }
        if let Some(id) = self.trigger {
            withdrawn.is_finished &= inboxes.withdraw(&owner, id.0, WithdrawalScope::OneRequest).await?;
            withdrawn.messages += api.deps.workflows.cancellations.withdraw_trigger(&owner, id).await?;
        }
        Ok(withdrawn)
    }
}

async fn withdraw_by_cancel_key(
    api: &Api,
    attempt: &RequestAttempt,
    owner: &Owner,
    workflow: &str,
    request: CancelRequest,
) -> Result<Withdrawn, Problem> {
    let inboxes = &api.deps.inboxes;
    let cancellations = &api.deps.workflows.cancellations;
    if request.sequence.is_some() {
        api.call_store("inbox", cancellations.store_sequence(owner, workflow, &request)).await?;
    }
    let triggers = api.call_store("inbox", cancellations.select(owner, workflow, &request.cancel_key)).await?;
    // Messages outlast their triggers, so they are selected by the sequence or time of acceptance that they carry.
    let (triggers, until) = attempt.select(api, "triggers", (triggers, api.deps.clock.now())).await?;
    // The triggers go first. After a crash between the two, one of them could otherwise still share a batch with a
    // later trigger, whose message the inbox would then keep out.
    let messages =
        api.call_store("inbox", cancellations.withdraw_selected(owner, workflow, &request, triggers)).await?;
    let source = cancel_key_source(owner, workflow, &request.cancel_key);
    let scope = WithdrawalScope::RequestsUntil { until, sequence: request.sequence };
    let is_finished = api.call_store("inbox", inboxes.withdraw(owner, source, scope)).await?;
    Ok(Withdrawn { is_finished, messages })
}

/// Withdraw messages
///
/// For API keys only. Removes a request's messages from every inbox, and keeps out those that have not arrived. Also
/// cancels its runs, and its unsent messages on every channel. A batch's message is withdrawn only if the withdrawal
/// covers all of its items. An unknown id is not an error, and also keeps out the inbox messages of a request that is
/// accepted within the next hour. Without an `Idempotency-Key`, a repeat with `cancel_key` also covers later triggers.
/// A `workflow` that never existed gets `404`.
///
/// With `sequence`, it does all that a workflow's cancellation with that `sequence` does. However late or often it
/// arrives, it leaves the runs and messages of triggers with a higher one.
#[utoipa::path(
    post,
    path = "/v1/withdrawals",
    tag = "inbox",
    operation_id = "withdraw_messages",
    request_body = NewWithdrawal,
    responses((status = 200, description = "The withdrawal is stored.", body = Withdrawal), InboxProblems),
    security(("key" = []))
)]
pub(crate) async fn withdraw(
    State(api): State<SharedApi>,
    attempt: RequestAttempt,
    auth: Authorized<CanSend>,
    request: Request,
) -> Result<Json<Withdrawal>, Problem> {
    // A tenant that has changed region has messages in both.
    let policy = (api.deps.policy)();
    let home = policy.regions.tenant_home(&auth.caller.tenant);
    let withdrawn = match api.parse_fields(request, NewWithdrawal::validate).await? {
        NewWithdrawal { workflow: Some(workflow), cancel_key: Some(cancel_key), sequence, .. } => {
            if home.is_none() {
                require_workflow(&api, &auth.caller.owner(), &workflow).await?;
            }
            let request = CancelRequest { cancel_key, recipients: None, sequence };
            withdraw_by_cancel_key(&api, &attempt, &auth.caller.owner(), &workflow, request).await?
        }
        by_id => api.call_store("inbox", by_id.apply(&api, &api.deps.inboxes, &auth.caller)).await?,
    };
    let Some(home) = home else {
        return Ok(Json(withdrawn.into()));
    };
    let detail = format!(
        "The withdrawal is stored here. The tenant belongs to region {}; send it to {} too.",
        home.region, home.url
    );
    Err(Problem::misdirected_with_detail(home, detail))
}
