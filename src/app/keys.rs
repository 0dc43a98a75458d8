//! The first API key. It is printed once, so that a fresh installation can be used.

use anyhow::Context;
use belfry_api::key_format;
use belfry_core::ports::api_keys::{ApiKey, KeyPermission};
use belfry_core::ports::clock::{Clock, Rng};
use belfry_core::system::SystemRng;
use secrecy::ExposeSecret;

use super::Stores;
use crate::config::Config;

/// The tenant, environment and namespace of the first API key.
pub(super) const TENANT: &str = "default";
pub(super) const ENVIRONMENT: &str = "live";
const NAMESPACE: &str = "main";

/// Creates an API key if none exists and the operator supplied no bootstrap key. Returns the plaintext key, which is
/// available only this once.
pub async fn create_first_key(config: &Config, stores: &Stores, clock: &dyn Clock) -> anyhow::Result<Option<String>> {
    if config.bootstrap_key.is_some() || !stores.api_keys.list_key_page(None, None, 1).await?.keys.is_empty() {
        return Ok(None);
    }
    let mut random_bytes = [0; key_format::RANDOM_BYTES];
    for chunk in random_bytes.chunks_mut(8) {
        let bytes = SystemRng.next_u64().to_be_bytes();
        chunk.copy_from_slice(&bytes[..chunk.len()]);
    }
    let plaintext_key = key_format::build_key(ENVIRONMENT, random_bytes);
    let name = Some("the first key".to_owned());
    let key_record = ApiKey { name, created_at: clock.now(), ..operator_key(key_format::hash(&plaintext_key)) };
    stores.api_keys.create(key_record).await.context("storing the first API key")?;
    Ok(Some(plaintext_key))
}

/// Returns the operator's bootstrap key from the environment. It is never stored.
pub fn bootstrap_key(config: &Config) -> Option<ApiKey> {
    let key = config.bootstrap_key.as_ref()?;
    Some(operator_key(key_format::hash(key.expose_secret())))
}

fn operator_key(hash: String) -> ApiKey {
    ApiKey {
        id: key_format::public_id(&hash),
        name: None,
        tenant: TENANT.into(),
        environment: ENVIRONMENT.into(),
        namespace: NAMESPACE.into(),
        permissions: vec![KeyPermission::Send, KeyPermission::Read, KeyPermission::Admin],
        hash,
        is_operator: true,
        created_at: belfry_domain::UnixMs(0),
        revoked_at: None,
        only: None,
        expires_at: None,
        retires_at: None,
    }
}
