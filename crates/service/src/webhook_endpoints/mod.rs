//! Registered webhook endpoints. Every fallible operation returns a [`StoreError`] and is safe to retry.

mod health;

use std::sync::Arc;
use std::time::Duration;

use belfry_accept::Intake;
use belfry_accept::plan::derive_notification_id;
use belfry_core::crypto::webhook_signing::{self, ED25519_PREFIX, HMAC_PREFIX};
use belfry_core::message::Address;
use belfry_core::platform::Platform;
use belfry_core::ports::StoreError;
use belfry_core::ports::deliveries::{DeliveryStore, Owner};
use belfry_core::ports::search::SearchQuery;
use belfry_directory::destinations::DestinationService;
use belfry_directory::endpoints::{EndpointRegistry, endpoint_list_key};
use belfry_domain::endpoint::{
    CredentialsError, CredentialsUpdate, ENDPOINT_PREFIX, Endpoint, EndpointCredentials, EndpointHealth,
};
use belfry_domain::notification::NotificationRecord;
use belfry_domain::{Action, ActionRequest, ChannelKind, Delivery, DeliveryEvent, Key, UnixMs};
use belfry_request::address;
use belfry_request::caller::Caller;

pub use self::health::LastFailure;
use crate::deliveries::{DeliveryService, action_key};

type Result<T> = std::result::Result<T, StoreError>;

/// Time budget for one replay call: no further page is started after this long.
const REPLAY_TIME_BUDGET: Duration = Duration::from_millis(500);

/// The signing key that a caller requests for an endpoint.
#[derive(Clone, PartialEq, Eq)]
pub enum SigningKeySpec {
    /// A key of the endpoint's current kind; HMAC for a new endpoint.
    Any,
    /// A key of the kind with this prefix.
    Kind(&'static str),
    Provided(String),
}

pub struct EndpointSpec {
    pub url: Address,
    pub owner_email: Option<Address>,
    pub key: SigningKeySpec,
    pub credentials: CredentialsUpdate,
}

pub enum PutEndpointResult {
    Created(Endpoint),
    Updated(Endpoint),
    /// The endpoint has a different key, which only a rotation can change.
    KeyMismatch,
    InvalidCredentials(CredentialsError),
}

pub enum RotateKeyResult {
    Done(Box<Endpoint>),
    KeyReused,
    NotFound,
}

/// Progress made by one replay call.
#[derive(Default)]
pub struct ReplayProgress {
    pub delivery_count: usize,
    /// Cursor for the next call.
    pub next_cursor: Option<u64>,
}

/// Manages webhook endpoints, their signing keys and their health.
#[derive(Clone)]
pub struct WebhookEndpointService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) intake: Arc<dyn Intake>,
    pub(crate) endpoints: Arc<EndpointRegistry>,
    pub(crate) destinations: Arc<DestinationService>,
    pub(crate) deliveries: Arc<dyn DeliveryStore>,
    pub(crate) delivery_service: DeliveryService,
}

impl WebhookEndpointService {
    /// Returns why the webhook provider would refuse to call `url`, if it would.
    #[must_use]
    pub fn block_reason(&self, url: &Address) -> Option<&'static str> {
        let policy = (self.platform.policy)();
        policy.providers.get(&policy.routes.get(&ChannelKind::Webhook)?.first()?.provider)?.adapter.block_reason(url)
    }

    fn resolve_signing_key(&self, spec: &SigningKeySpec, current_key: &str) -> String {
        let prefix = match spec {
            SigningKeySpec::Provided(text) => return text.clone(),
            SigningKeySpec::Kind(prefix) => prefix,
            SigningKeySpec::Any if current_key.starts_with(ED25519_PREFIX) => ED25519_PREFIX,
            SigningKeySpec::Any => HMAC_PREFIX,
        };
        webhook_signing::generate_key(prefix, &*self.platform.rng)
    }

    /// Creates or updates an endpoint. Changing the URL resets the endpoint except for its signing keys, and deliveries
    /// accepted earlier are not sent to either the old or the new URL.
    pub async fn put(&self, owner: &Owner, name: &str, spec: &EndpointSpec) -> Result<PutEndpointResult> {
        let new_endpoint = Endpoint {
            name: name.to_owned(),
            url: spec.url.0.clone(),
            generation: self.platform.rng.next_u64(),
            signing_key: self.resolve_signing_key(&spec.key, ""),
            previous_keys: Vec::new(),
            rotations: Vec::new(),
            owner_email: spec.owner_email.clone().map(|address| address.0),
            credentials: EndpointCredentials::default(),
            health: EndpointHealth::new(self.platform.clock.now()),
        };
        let upsert = |stored: &mut Option<Endpoint>| {
            let current = stored.as_ref().unwrap_or(&new_endpoint);
            let credentials = match current.credentials.with_update(&spec.credentials, current.url != new_endpoint.url)
            {
                Ok(credentials) => credentials,
                Err(error) => return PutEndpointResult::InvalidCredentials(error),
            };
            let Some(endpoint) = stored else {
                return PutEndpointResult::Created(
                    stored.insert(Endpoint { credentials, ..new_endpoint.clone() }).clone(),
                );
            };
            match &spec.key {
                SigningKeySpec::Kind(prefix) if !endpoint.signing_key.starts_with(prefix) => {
                    return PutEndpointResult::KeyMismatch;
                }
                SigningKeySpec::Provided(provided_key) if *provided_key != endpoint.signing_key => {
                    return PutEndpointResult::KeyMismatch;
                }
                SigningKeySpec::Any | SigningKeySpec::Kind(_) | SigningKeySpec::Provided(_) => {}
            }
            if endpoint.url != new_endpoint.url {
                endpoint.change_url(&new_endpoint);
            }
            endpoint.owner_email.clone_from(&new_endpoint.owner_email);
            endpoint.credentials = credentials;
            PutEndpointResult::Updated(endpoint.clone())
        };
        self.endpoints.write(owner, name, |key| self.platform.vault.replace(key, upsert)).await
    }

    pub async fn remove(&self, owner: &Owner, name: &str) -> Result<()> {
        self.endpoints.write(owner, name, |key| self.platform.vault.remove(key)).await?;
        self.platform.vault.remove(LastFailure::key(owner, name).into()).await
    }

    /// Returns a page of endpoints in a stable order, and the next cursor.
    pub async fn list(&self, owner: &Owner, after: Option<Key>, limit: u16) -> Result<(Vec<Endpoint>, Option<Key>)> {
        self.platform.vault.list_page(endpoint_list_key(owner), after, limit).await
    }

    /// Updates an endpoint's health and returns the updated endpoint, if it exists.
    pub async fn update_health(
        &self,
        owner: &Owner,
        name: &str,
        transition: fn(EndpointHealth, UnixMs) -> EndpointHealth,
    ) -> Result<Option<Endpoint>> {
        let update = |stored: &mut Option<Endpoint>| {
            let endpoint = stored.as_mut()?;
            endpoint.health = transition(endpoint.health, self.platform.clock.now());
            Some(endpoint.clone())
        };
        self.endpoints.write(owner, name, |key| self.platform.vault.update(key, update)).await
    }

    /// Rotates the signing key once per idempotency `key`: a retry must not evict the secret that the receiver still
    /// has.
    pub async fn rotate_key(
        &self,
        caller: &Caller,
        name: &str,
        key: &str,
        spec: &SigningKeySpec,
        overlap: Duration,
    ) -> Result<RotateKeyResult> {
        let requested_key = match spec {
            SigningKeySpec::Any => "",
            SigningKeySpec::Kind(prefix) => prefix,
            SigningKeySpec::Provided(provided_key) => provided_key,
        };
        let fingerprint =
            self.platform.secret.hash(&[b"rotation", requested_key.as_bytes(), &overlap.as_millis().to_be_bytes()]);
        // (id derived from the idempotency key, fingerprint of the request)
        let rotation = (derive_notification_id(caller, key, None).0, belfry_domain::hex(&fingerprint[..8]));
        let rotate = |stored: &mut Option<Endpoint>| {
            let Some(endpoint) = stored else { return RotateKeyResult::NotFound };
            match endpoint.rotations.iter().find(|(rotation_id, _)| *rotation_id == rotation.0) {
                Some(earlier_rotation) if *earlier_rotation != rotation => return RotateKeyResult::KeyReused,
                Some(_) => {}
                None => endpoint.rotate(
                    rotation.clone(),
                    self.resolve_signing_key(spec, &endpoint.signing_key),
                    self.platform.clock.now().plus(overlap),
                ),
            }
            RotateKeyResult::Done(Box::new(endpoint.clone()))
        };
        self.endpoints.write(&caller.owner(), name, |key| self.platform.vault.update(key, rotate)).await
    }

    /// Redrives the endpoint's parked and failed deliveries, newest first, each once per idempotency `key`. Deliveries
    /// still waiting for an earlier URL are redirected to the current one.
    pub async fn replay(
        &self,
        caller: &Caller,
        endpoint: &Endpoint,
        key: &str,
        after: Option<u64>,
    ) -> Result<ReplayProgress> {
        let address_hash = Some(address::hash(
            &self.platform.secret,
            ChannelKind::Webhook,
            &format!("{ENDPOINT_PREFIX}{}", endpoint.name),
        ));
        let redrive_event = |delivery: &Delivery| {
            let action = Action {
                key: action_key(caller, key, delivery.id),
                request: ActionRequest::Redrive { after_send: delivery.send },
            };
            DeliveryEvent::OperatorAction { actor: caller.key_id.clone(), action }
        };
        let (deadline, mut progress) = (
            self.platform.clock.monotonic() + REPLAY_TIME_BUDGET,
            ReplayProgress { delivery_count: 0, next_cursor: after },
        );
        loop {
            let query = SearchQuery {
                address_hash: address_hash.clone(),
                after: progress.next_cursor,
                ..SearchQuery::for_owner(caller.owner())
            };
            let page = self.deliveries.search(query).await?;
            let deliveries = page
                .records
                .into_iter()
                .filter(|record| !self.is_past_explicit_expiry(record))
                .flat_map(|record| record.deliveries);
            let is_bound_to_old_url = |delivery: &Delivery| {
                !delivery.has_ended() && delivery.endpoint_generation != Some(endpoint.generation)
            };
            let missed_deliveries = deliveries
                .filter(|delivery| {
                    endpoint.is_target_of(delivery) && (delivery.is_replayable() || is_bound_to_old_url(delivery))
                })
                .collect();
            let rebound_deliveries = self
                .delivery_service
                .apply_event_to_all(missed_deliveries, |_| DeliveryEvent::EndpointRebound {
                    generation: endpoint.generation,
                })
                .await?;
            let (replayable_deliveries, waiting_deliveries): (Vec<_>, Vec<_>) =
                rebound_deliveries.into_iter().partition(Delivery::is_replayable);
            progress.delivery_count += self
                .delivery_service
                .apply_event_to_all(replayable_deliveries, redrive_event)
                .await?
                .iter()
                .chain(&waiting_deliveries)
                .filter(|delivery| !delivery.has_ended())
                .count();
            progress.next_cursor = page.next_cursor;
            if progress.next_cursor.is_none() || self.platform.clock.monotonic() >= deadline {
                return Ok(progress);
            }
        }
    }

    fn is_past_explicit_expiry(&self, NotificationRecord { notification, .. }: &NotificationRecord) -> bool {
        self.platform.clock.now() >= notification.expires_at
            && (self.platform.policy)()
                .classes
                .get(&notification.class)
                .is_some_and(|class| notification.has_custom_expiry(class))
    }
}
