//! Makes one request of a `fetch` step through the tenant's webhook provider.

use std::sync::Arc;

use belfry_core::message::{Address, webhook_headers};
use belfry_core::policy::Policy;
use belfry_core::policy::routing::RouteSubject;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::provider::{FetchRequest, Provider};
use belfry_core::records::Result;
use belfry_core::timeout::with_timeout;
use belfry_domain::ChannelKind;
use belfry_domain::endpoint::Endpoint;
use belfry_domain::workflow::{FetchFailure, FetchStep, Workflow};
use belfry_templates::json::validate;
use serde_json::json;

use super::{Attempt, Fetches, Response};
use crate::runs::sends::items_json;
use crate::triggers::record::Trigger;
use crate::triggers::request::MAX_DATA_DEPTH;

/// The only tenant whose requests the provider's own keys may sign. If tenants shared a key, each could read from the
/// others' targets.
const OPERATOR_TENANT: &str = "default";

/// What decides a request's provider, and whether it is allowed.
pub(super) struct Sender<'a> {
    owner: Owner,
    workflow: &'a Workflow,
    brand: Option<&'a str>,
}

impl<'a> Sender<'a> {
    pub fn of(trigger: &'a Trigger) -> Self {
        Self { owner: trigger.state.owner(), workflow: &trigger.workflow, brand: trigger.content.brand_id() }
    }

    pub fn provider_name(&'a self, policy: &'a Policy) -> Option<&'a str> {
        let class = self.workflow.sends().next().map_or("", |(_, send)| &send.class);
        let subject = RouteSubject { class, tenant: &self.owner.tenant, brand: self.brand };
        policy.route_providers(ChannelKind::Webhook, subject).first().map(|route| route.provider.as_str())
    }
}

impl Fetches {
    /// Returns why the step's requests cannot be made in the owner's environment, without making one.
    pub(crate) async fn check_fetch(
        &self,
        owner: &Owner,
        workflow: &Workflow,
        fetch: &FetchStep,
    ) -> Result<Option<FetchFailure>> {
        let endpoint = self.find_endpoint(owner, fetch).await?;
        let sender = Sender { owner: owner.clone(), workflow, brand: None };
        let plan = self.plan_request(&sender, &fetch.url.sample(), endpoint);
        Ok(plan.and_then(|(provider, request)| provider.check_fetch(&request)).err())
    }

    async fn find_endpoint(&self, owner: &Owner, fetch: &FetchStep) -> Result<Option<Endpoint>> {
        for id in &fetch.url.endpoint_ids {
            if let Some(endpoint) = self.endpoints.get(owner, id).await? {
                return Ok(Some(endpoint));
            }
        }
        Ok(None)
    }

    pub(super) async fn request(&self, attempt: &Attempt) -> Result<Response> {
        let endpoint = self.find_endpoint(&attempt.run.trigger.state.owner(), &attempt.fetch).await?;
        let response = with_timeout(&*self.clock, attempt.fetch.timeout, self.call_provider(attempt, endpoint)).await;
        Ok(response.unwrap_or_else(|| Err(FetchFailure::TimedOut.into())))
    }

    /// Returns the provider, and the request without its id and body.
    fn plan_request(
        &self,
        sender: &Sender<'_>,
        url: &str,
        endpoint: Option<Endpoint>,
    ) -> std::result::Result<(Arc<dyn Provider>, FetchRequest), FetchFailure> {
        let policy = (self.policy)();
        let is_path = url.starts_with('/');
        let url =
            if is_path { join(&endpoint.as_ref().ok_or(FetchFailure::NoSigningKey)?.url, url) } else { url.to_owned() };
        if !policy.may_send(ChannelKind::Webhook, &sender.owner.environment, &url) {
            return Err(FetchFailure::Environment);
        }
        let provider = sender
            .provider_name(&policy)
            .and_then(|name| policy.providers.get(name))
            .ok_or(FetchFailure::NoProvider)?;
        let may_sign = match &endpoint {
            Some(endpoint) => endpoint.health.disabled.is_none() && (is_path || is_under(&url, &endpoint.url)),
            None => sender.owner.tenant == OPERATOR_TENANT,
        };
        if !may_sign {
            return Err(FetchFailure::NoSigningKey);
        }
        let request = FetchRequest {
            url: Address(url),
            id: String::new(),
            body: None,
            signing_keys: endpoint
                .as_ref()
                .map(|endpoint| endpoint.signing_keys(self.clock.now()).filter_map(|key| key.parse().ok()).collect()),
            headers: endpoint
                .map(|endpoint| webhook_headers::request_headers(&endpoint.credentials))
                .unwrap_or_default(),
        };
        Ok((provider.adapter.clone(), request))
    }

    async fn call_provider(&self, attempt: &Attempt, endpoint: Option<Endpoint>) -> Response {
        let (provider, mut request) = self.plan_request(&Sender::of(&attempt.run.trigger), &attempt.url, endpoint)?;
        request.id = format!("fetch_{}", attempt.idempotency_key);
        request.body = attempt.fetch.is_post.then(|| post_body(attempt));
        let body = provider.fetch(request).await?;
        let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&body);
        let text = if body.is_empty() { Some("{}") } else { std::str::from_utf8(body).ok() };
        let json = text.and_then(|text| validate(text, MAX_DATA_DEPTH).ok()).ok_or(FetchFailure::NotJson)?;
        Ok(json.as_str().to_owned())
    }
}

/// Appends a path to an endpoint's URL, and keeps the queries of both.
fn join(base: &str, path: &str) -> String {
    match base.split_once('?') {
        Some((base, query)) => format!("{}{}{query}", join(base, path), if path.contains('?') { '&' } else { '?' }),
        None => [base.trim_end_matches('/'), path].concat(),
    }
}

fn is_under(url: &str, base: &str) -> bool {
    url.strip_prefix(base.trim_end_matches('/')).is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '?']))
}

/// Concatenates JSON text, because parsing the data could round its numbers.
fn post_body(Attempt { run, step_name, .. }: &Attempt) -> String {
    let content = &run.trigger.content;
    let names = json!({
        "workflow": run.trigger.state.workflow, "run": run.id(), "step": step_name,
        "recipient": run.recipient(), "actor": content.actor, "brand": content.brand_id(),
    });
    format!(r#"{{"data":{},"items":{},{}"#, content.data, items_json(&run.items), &names.to_string()[1..])
}
