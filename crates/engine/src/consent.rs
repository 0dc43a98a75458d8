//! Loads the consent (suppressions, preferences and removals) of claimed deliveries. It is read after the claim, so every
//! earlier acknowledged change is seen, and once per claim batch, so no provider call needs a round trip of its own.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use belfry_core::crypto::vault::Vault;
use belfry_core::observe::TelemetryEvent;
use belfry_core::policy::consent::{self, Consent, ConsentQuery, ConsentSources};
use belfry_core::policy::removals::Removals;
use belfry_core::ports::StoreError;
use belfry_domain::{DeliveryId, Key};
use futures::FutureExt;
use futures::future::{BoxFuture, join};

use crate::admission::AdmissionInput;
use crate::zones::{self, ZoneQuery};
use crate::{EngineState, removals};

static DEFAULT_CONSENT: LazyLock<Consent> = LazyLock::new(Consent::default);

/// Consent by delivery. Has entries only for deliveries with non-default values or whose lookup failed.
#[derive(Default)]
pub(super) struct BatchConsent {
    consents: BTreeMap<DeliveryId, Result<Consent, StoreError>>,
    removals: BTreeMap<DeliveryId, Result<Removals, StoreError>>,
    /// The time zones that recipients have got since their messages were accepted.
    new_zones: BTreeMap<DeliveryId, String>,
}

impl BatchConsent {
    pub(super) fn get(&self, delivery: DeliveryId) -> Result<&Consent, &StoreError> {
        self.consents.get(&delivery).map_or(Ok(&DEFAULT_CONSENT), Result::as_ref)
    }

    /// Returns the name of the zone in which the delivery's quiet hours apply.
    pub(super) fn time_zone(&self, engine: &EngineState, delivery: DeliveryId, inputs: Option<&str>) -> Option<String> {
        self.new_zones.get(&delivery).cloned().or_else(|| engine.deps.renderer.time_zone(inputs?))
    }

    /// Returns the removals of the delivery's recipient, if there are any and they can affect it.
    pub(super) fn removals(&self, delivery: DeliveryId) -> Result<Option<&Removals>, StoreError> {
        self.removals.get(&delivery).map(Result::as_ref).transpose().map_err(Clone::clone)
    }
}

/// One shared consent lookup for a whole claim batch, started by the first attempt that awaits it.
pub(super) type ConsentLookup = futures::future::Shared<BoxFuture<'static, Arc<BatchConsent>>>;

/// When a batch was claimed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Claimed {
    /// The accept has just read the profiles, and checked the holders of its addresses, which takes a call to every shard.
    AtAccept,
    AfterWaiting,
}

pub(super) fn load<'a>(
    engine: &EngineState,
    candidates: impl Iterator<Item = AdmissionInput<'a>>,
    claimed: Claimed,
) -> ConsentLookup {
    let policy = engine.policy();
    let holders = engine.deps.holders.as_ref().filter(|_| claimed == Claimed::AfterWaiting).cloned();
    let mut removal_keys = Vec::new();
    let mut zone_queries = Vec::new();
    let queries = candidates.filter_map(|candidate| {
        let AdmissionInput { delivery, notification, inputs, .. } = candidate;
        if claimed == Claimed::AfterWaiting {
            removal_keys.extend(removals::key_for(engine, &policy, candidate).map(|key| (delivery.id, key)));
            zone_queries.extend(ZoneQuery::new(&policy, candidate));
        }
        let is_required = policy.classes.get(&delivery.class).is_some_and(|class| class.required);
        let inputs = inputs.unwrap_or_default();
        let mut query = ConsentQuery::new(delivery, notification, is_required)
            .with_phone_hashes(|| engine.deps.renderer.phone_hashes(delivery, inputs));
        if let Some(source) = holders.as_ref().filter(|_| policy.offers_unsubscribe(&delivery.class)) {
            query.include_holders(source.address_sent_alone(delivery, notification, inputs));
        }
        (!query.is_empty()).then_some((delivery.id, query))
    });
    let (ids, queries): (Vec<DeliveryId>, Vec<ConsentQuery>) = queries.unzip();
    let deps = &engine.deps;
    let (suppressions, preferences, telemetry) =
        (deps.suppressions.clone(), deps.preferences.clone(), deps.telemetry.clone());
    let defaults = deps.defaults.clone();
    let secret = deps.secret.clone();
    let vault = deps.vault.clone();
    let recipients = deps.recipients.clone();
    let lookup = async move {
        let mut consents = BTreeMap::new();
        let mut last_error = None;
        let sources = ConsentSources {
            suppressions: &*suppressions,
            preferences: &*preferences,
            defaults: defaults.as_ref(),
            holders: holders.as_deref(),
            secret: &secret,
        };
        let (results, removals) =
            join(consent::load_consent(sources, queries), load_removals(vault.as_deref(), removal_keys)).await;
        for (id, consent) in ids.into_iter().zip(results) {
            match consent {
                Ok(consent) if consent == *DEFAULT_CONSENT => {}
                Ok(consent) => drop(consents.insert(id, Ok(consent))),
                Err(error) => {
                    consents.insert(id, Err(error.clone()));
                    last_error = Some(error);
                }
            }
        }
        let new_zones = zones::load_new(&*recipients, zone_queries, &mut consents).await;
        if let Some(error) = last_error {
            telemetry.record(&TelemetryEvent::StoreUnavailable { operation: "consent", error });
        }
        Arc::new(BatchConsent { consents, removals, new_zones })
    };
    lookup.boxed().shared()
}

async fn load_removals(
    vault: Option<&Vault>,
    keys: Vec<(DeliveryId, Key)>,
) -> BTreeMap<DeliveryId, Result<Removals, StoreError>> {
    let Some(vault) = vault.filter(|_| !keys.is_empty()) else { return BTreeMap::new() };
    let reads = Box::pin(vault.get_each::<Removals>(keys.iter().map(|(_, key)| *key).collect())).await;
    let with_id = |((id, _), read): ((DeliveryId, Key), Result<Option<Removals>, StoreError>)| {
        Some((id, read.or_else(StoreError::absent_if_missing_key).transpose()?))
    };
    keys.into_iter().zip(reads).filter_map(with_id).collect()
}
