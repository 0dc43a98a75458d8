//! Updates an endpoint's health from its responses.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use belfry_accept::brands::LoadedBrands;
use belfry_accept::plan::Arrival;
use belfry_accept::stored_recipients::{RequestContext, StoredRecipients};
use belfry_accept::templates::LoadedTemplates;
use belfry_core::crypto::vault::Document;
use belfry_core::destination::DestinationMap;
use belfry_core::message::webhook_headers;
use belfry_core::observe::TelemetryEvent;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::endpoints::{EndpointCallResult, EndpointStore};
use belfry_domain::endpoint::{DisabledReason, Endpoint, EndpointHealth};
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{Key, Reason, ReasonCode, UnixMs};
use belfry_request::caller::Caller;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Result, WebhookEndpointService};

/// How long the last failure is stored. It equals the default content retention, because a response may quote the
/// content.
const LAST_FAILURE_RETENTION: Duration = Duration::from_secs(3 * 24 * 3_600);

/// An endpoint's most recent failure. Stored separately from the endpoint, which is read for every call.
#[derive(Clone, Serialize, Deserialize)]
pub struct LastFailure {
    pub at: UnixMs,
    #[serde(rename = "why")]
    pub reason: Reason,
    /// The response body, at most 64 KiB.
    pub response: Option<String>,
}

impl LastFailure {
    pub(super) fn key(owner: &Owner, name: &str) -> Key {
        owner.document_key("failure", &[name])
    }
}

impl Document for LastFailure {
    fn retain_until(&self) -> Option<UnixMs> {
        Some(self.at.plus(LAST_FAILURE_RETENTION))
    }
}

#[async_trait]
impl EndpointStore for WebhookEndpointService {
    async fn get_endpoint(&self, owner: &Owner, name: &str) -> Result<Option<Endpoint>> {
        self.endpoints.get(owner, name).await
    }

    async fn get_cached_endpoint(&self, owner: &Owner, name: &str) -> Result<Option<Arc<Endpoint>>> {
        Ok(self.endpoints.get_cached(owner, &[name]).await?.pop())
    }

    async fn get_destinations(&self, owner: &Owner, recipient: &str) -> Result<DestinationMap> {
        self.destinations.list(owner, recipient).await
    }

    async fn record_call(
        &self,
        owner: &Owner,
        called_endpoint: &Endpoint,
        call_result: EndpointCallResult<'_>,
    ) -> Result<()> {
        let (EndpointCallResult { outcome, response_body: response, disable_after }, now) =
            (call_result, self.platform.clock.now());
        let updated_health = called_endpoint.health.with_outcome(outcome, disable_after, now);
        if updated_health == called_endpoint.health {
            return Ok(());
        }
        let is_unchanged_since_call = |endpoint: &Endpoint| {
            (endpoint.generation, endpoint.health.reset_at)
                == (called_endpoint.generation, called_endpoint.health.reset_at)
        };
        // Notify the owner before disabling the endpoint. Once it is disabled no further call is made, so a crash
        // between the two steps would otherwise lose the email.
        if updated_health.disabled.is_some()
            && let Some(endpoint) =
                self.get_endpoint(owner, &called_endpoint.name).await?.filter(is_unchanged_since_call)
            && endpoint.health.disabled.is_none()
            && let Some((reason, _)) = endpoint.health.with_outcome(outcome, disable_after, now).disabled
        {
            self.notify_owner(owner, &endpoint, reason).await?;
        }
        let next_health = |endpoint: &Endpoint| {
            (is_unchanged_since_call(endpoint) && endpoint.health.disabled.is_none())
                .then(|| endpoint.health.with_outcome(outcome, disable_after, now))
        };
        let report = |health: EndpointHealth| async move {
            if let Some((reason, _)) = health.disabled {
                self.platform.telemetry.record(&TelemetryEvent::EndpointDisabled {
                    tenant: owner.tenant.clone(),
                    name: called_endpoint.name.clone(),
                    reason,
                });
            }
            if outcome.reason().code == ReasonCode::Ok {
                return Ok(());
            }
            let response = response.map(|body| webhook_headers::redact(&called_endpoint.credentials, body));
            let failure = LastFailure { at: now, reason: outcome.reason().clone(), response };
            let key = LastFailure::key(owner, &called_endpoint.name);
            self.platform.vault.replace(key.into(), |stored| *stored = Some(failure.clone())).await
        };
        self.endpoints.write_health(owner, called_endpoint, next_health, report).await
    }
}

impl WebhookEndpointService {
    pub async fn last_failure(&self, owner: &Owner, name: &str) -> Result<Option<LastFailure>> {
        self.platform.vault.get(LastFailure::key(owner, name)).await.or_else(StoreError::absent_if_missing_key)
    }

    /// Emails the endpoint's owner once each time it is disabled, however many calls observe the failure.
    async fn notify_owner(&self, owner: &Owner, endpoint: &Endpoint, reason: DisabledReason) -> Result<()> {
        let Some(email) = &endpoint.owner_email else { return Ok(()) };
        let subject = format!("The webhook endpoint {} is disabled", endpoint.name);
        let reason = if reason == DisabledReason::Gone { "responded with 410 Gone" } else { "has kept failing" };
        let text = format!(
            "{subject}: it {reason}.\n\nNothing is sent to it until it is enabled again. Missed deliveries can \
             then be replayed.\n"
        );
        let content = json!({"subject": subject, "text": text});
        let request =
            json!({"class": "security", "to": {"email": email}, "channels": ["email"], "content": content}).to_string();
        let Ok(node) = belfry_request::json::parse(request.as_bytes()) else { return Ok(()) };
        let Owner { tenant, environment } = owner.clone();
        // The space marks an internal namespace; no API key's namespace has one.
        let caller =
            Caller { tenant, environment, namespace: "disabled endpoints".into(), key_id: "belfry".into(), only: None };
        let arrival = Arrival {
            key: format!("{}/{}", endpoint.generation, endpoint.health.reset_at.0),
            via: EntryPoint::Http,
            traceparent: None,
        };
        // Sent without a brand, so that the warning is still sent if the brand's sender is no longer allowed.
        let candidate = self
            .intake
            .prepare(
                RequestContext {
                    caller: &caller,
                    recipients: &StoredRecipients::default(),
                    brands: &LoadedBrands::default(),
                    templates: &LoadedTemplates::default(),
                },
                &arrival,
                &node,
                None,
            )
            .await;
        self.intake.accept(&caller, vec![candidate]).await.map(drop)
    }
}
