//! Response types of the webhook endpoint API.

use belfry_core::crypto::webhook_signing::{ED25519_PREFIX, SigningKey};
use belfry_core::message::Address;
use belfry_domain::endpoint::{DisabledReason, Endpoint, EndpointAuth};
use belfry_domain::{ChannelKind, ReasonCode, UnixMs};
use belfry_request::address::mask;
use belfry_request::instant::rfc3339;
use belfry_service::webhook_endpoints::LastFailure;
use serde::Serialize;
use utoipa::ToSchema;

use crate::annotations::closed_sets;
use crate::paging::{NextPage, Page, page};

#[derive(Serialize, ToSchema)]
pub struct Replayed {
    /// Number of deliveries that this call requeued.
    pub replayed: usize,
    #[serde(flatten)]
    #[schema(inline)]
    pub next: NextPage,
}

#[derive(Serialize, ToSchema)]
#[schema(as = Endpoint)]
pub struct EndpointView {
    pub id: String,
    /// The host of the URL. The rest is hidden because it may be a secret.
    pub address: String,
    #[schema(value_type = closed_sets::Signing)]
    pub signing: &'static str,
    /// How Belfry authenticates to the receiver. Absent if it does not.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = closed_sets::EndpointAuthKind, required = false, nullable = false)]
    pub auth: Option<&'static str>,
    /// The names of the custom headers, in lower case. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub header_names: Vec<String>,
    /// Why the endpoint is disabled. Absent if it is enabled.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = closed_sets::Disabled, required = false, nullable = false)]
    pub disabled: Option<DisabledReason>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, required = false, nullable = false)]
    pub disabled_at: Option<String>,
    /// No call has succeeded since this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, required = false, nullable = false)]
    pub failing_since: Option<String>,
    /// The endpoint asked not to be called before this time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = DateTime, required = false, nullable = false)]
    pub not_before: Option<String>,
    /// The most recent failure within three days. Only present when a single endpoint is read.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    pub last_failure: Option<EndpointFailure>,
}

#[derive(Serialize, ToSchema)]
pub struct EndpointFailure {
    #[schema(format = DateTime)]
    pub at: String,
    #[schema(value_type = closed_sets::Why)]
    pub why: ReasonCode,
    pub text: String,
    /// The body of the endpoint's response, if it was at most 64 KiB, with the endpoint's credentials masked. Only
    /// shown to keys with `send`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    pub response: Option<String>,
}

/// An endpoint, including the details that only its owner may see.
#[derive(Serialize, ToSchema)]
pub struct EndpointSecret {
    #[serde(flatten)]
    #[schema(inline)]
    pub endpoint: EndpointView,
    pub url: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(required = false, nullable = false)]
    pub owner_email: Option<String>,
    /// The key that the receiver verifies signatures with: `whsec_…`, or the public key `whpk_…`.
    pub key: String,
}

page!(EndpointPage = Page<EndpointView>);

impl EndpointView {
    pub(super) fn new(endpoint: &Endpoint, now: UnixMs) -> Self {
        Self {
            id: endpoint.name.clone(),
            address: mask(ChannelKind::Webhook, &Address(endpoint.url.clone())),
            signing: if endpoint.signing_key.starts_with(ED25519_PREFIX) { "ed25519" } else { "hmac" },
            auth: match endpoint.credentials.auth {
                EndpointAuth::None => None,
                EndpointAuth::Basic { .. } => Some("basic"),
                EndpointAuth::Bearer { .. } => Some("bearer"),
            },
            header_names: endpoint.credentials.headers.keys().cloned().collect(),
            disabled: endpoint.health.disabled.map(|(reason, _)| reason),
            disabled_at: endpoint.health.disabled.map(|(_, at)| rfc3339(at)),
            failing_since: endpoint.health.failure_span.map(|(since, _)| rfc3339(since)),
            not_before: endpoint.health.not_before.filter(|until| now < *until).map(rfc3339),
            last_failure: None,
        }
    }
}

impl From<LastFailure> for EndpointFailure {
    fn from(LastFailure { at, reason, response }: LastFailure) -> Self {
        Self {
            at: rfc3339(at),
            why: reason.code,
            text: reason.detail.clone().unwrap_or_else(|| reason.describe()),
            response,
        }
    }
}

impl EndpointSecret {
    pub(super) fn new(endpoint: Endpoint, now: UnixMs) -> Self {
        let public_key = endpoint.signing_key.parse::<SigningKey>().ok().and_then(|key| key.public_key());
        Self {
            endpoint: EndpointView::new(&endpoint, now),
            url: endpoint.url,
            owner_email: endpoint.owner_email,
            key: public_key.unwrap_or(endpoint.signing_key),
        }
    }
}
