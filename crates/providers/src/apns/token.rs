//! APNs provider tokens: signed JWTs (ES256) that authenticate Belfry and are valid for an hour by Apple's clock.
//!
//! Apple rejects a second token within 20 minutes (429 TooManyProviderTokenUpdates) and a token older than an hour (403
//! ExpiredProviderToken). All tasks, providers and configuration reloads therefore share one token per key, and its age
//! is measured on the monotonic clock. That clock stops while a virtual machine is paused, so a token that Apple
//! rejects is also renewed if the wall clock has jumped since it was issued.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::ports::clock::{Clock, MonotonicTime};
use belfry_domain::{UnixMs, sha256};
use belfry_provider_kit::jwt::{self, JwtSigningError, SigningKey};
use belfry_provider_kit::pem::parse_p256_key;
use http::HeaderValue;
use parking_lot::{Mutex, MutexGuard};
use ring::signature::EcdsaKeyPair;

/// Age at which a token is renewed. Apple requires renewal after 20 to 60 minutes.
pub const RENEWAL_AGE: Duration = Duration::from_secs(40 * 60);
/// Minimum age of a token before a new one may be issued.
pub const MIN_RENEWAL_AGE: Duration = Duration::from_secs(20 * 60);
/// Age at which a token expires and becomes unusable.
const TOKEN_LIFETIME: Duration = Duration::from_secs(60 * 60);
/// If elapsed wall time and elapsed monotonic time differ by more than this, the wall clock has jumped.
const MAX_CLOCK_DRIFT: Duration = Duration::from_secs(60);
/// Maximum number of cached issuers that no provider uses any more.
const MAX_UNUSED_ISSUERS: usize = 64;

/// Identifies a signing key. Providers with the same id share one token.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct SignerId {
    pub team_id: String,
    pub key_id: String,
    /// The value of [`JwtSigner::fingerprint`].
    pub fingerprint: [u8; 32],
}

pub(super) struct JwtSigner {
    key_pair: EcdsaKeyPair,
    fingerprint: [u8; 32],
}

impl JwtSigner {
    /// Parses a PKCS#8 PEM key, the format of Apple's `.p8` file.
    ///
    /// # Errors
    /// A message that describes the problem and what is expected. It never contains key material.
    pub fn from_pem(pem: &str) -> Result<Self, String> {
        let (key_pair, der) = parse_p256_key(pem)?;
        Ok(Self { key_pair, fingerprint: sha256(der.secret_pkcs8_der()) })
    }

    /// Returns a hash that identifies the key without revealing it.
    pub const fn fingerprint(&self) -> [u8; 32] {
        self.fingerprint
    }
}

/// A signed provider token.
pub(super) struct ApnsJwt {
    /// The `Authorization` header value: `bearer …`.
    pub authorization: HeaderValue,
    issued_at: MonotonicTime,
    issued_at_wall: UnixMs,
}

/// What to do after Apple rejected a token as expired.
pub(super) enum JwtRenewal {
    /// A newer token, to be tried once.
    Renewed(Arc<ApnsJwt>),
    /// The token was issued too recently to renew and the wall clock has not jumped since, so either Belfry's clock or
    /// Apple's is wrong.
    TooRecent,
}

/// Issues the tokens for one signing key, with one current token at a time.
pub(super) struct JwtIssuer {
    id: SignerId,
    signer: JwtSigner,
    current_token: Mutex<Option<Arc<ApnsJwt>>>,
}

impl JwtIssuer {
    fn new(id: SignerId, signer: JwtSigner) -> Self {
        Self { id, signer, current_token: Mutex::default() }
    }

    fn lock(&self) -> MutexGuard<'_, Option<Arc<ApnsJwt>>> {
        self.current_token.lock()
    }

    /// Returns the shared current token, renewing it if due.
    pub fn current(&self, clock: &dyn Clock) -> Result<Arc<ApnsJwt>, JwtSigningError> {
        let mut current = self.lock();
        match &*current {
            Some(jwt) if token_age(jwt, clock) < RENEWAL_AGE => Ok(jwt.clone()),
            Some(_) | None => self.renew(&mut current, clock),
        }
    }

    /// Renews the token after Apple rejected `rejected` as expired. If several tasks get that response at once, only
    /// one renews.
    pub fn renew_rejected(&self, rejected: &Arc<ApnsJwt>, clock: &dyn Clock) -> Result<JwtRenewal, JwtSigningError> {
        let mut current = self.lock();
        match &*current {
            Some(jwt) if !Arc::ptr_eq(jwt, rejected) => Ok(JwtRenewal::Renewed(jwt.clone())),
            Some(jwt) if token_age(jwt, clock) < MIN_RENEWAL_AGE && !has_wall_clock_jumped(jwt, clock) => {
                Ok(JwtRenewal::TooRecent)
            }
            Some(_) | None => self.renew(&mut current, clock).map(JwtRenewal::Renewed),
        }
    }

    fn renew(&self, current: &mut Option<Arc<ApnsJwt>>, clock: &dyn Clock) -> Result<Arc<ApnsJwt>, JwtSigningError> {
        let jwt = Arc::new(self.sign(clock)?);
        *current = Some(jwt.clone());
        Ok(jwt)
    }

    fn sign(&self, clock: &dyn Clock) -> Result<ApnsJwt, JwtSigningError> {
        let SignerId { team_id, key_id, .. } = &self.id;
        let (issued_at, issued_at_wall) = (clock.monotonic(), clock.now());
        let issued_secs = issued_at_wall.0.div_euclid(1000);
        // The ids contain only letters and digits, so no JSON escaping is needed.
        let header = format!(r#"{{"alg":"ES256","kid":"{key_id}"}}"#);
        let claims = format!(r#"{{"iss":"{team_id}","iat":{issued_secs}}}"#);
        let token = jwt::sign(SigningKey::Es256(&self.signer.key_pair), &header, &claims)?;
        let mut authorization = HeaderValue::try_from(format!("bearer {token}")).map_err(|_| JwtSigningError)?;
        authorization.set_sensitive(true);
        Ok(ApnsJwt { authorization, issued_at, issued_at_wall })
    }

    fn is_expired(&self, clock: &dyn Clock) -> bool {
        self.lock().as_ref().is_none_or(|jwt| token_age(jwt, clock) >= TOKEN_LIFETIME)
    }

    fn last_issued_at(&self) -> MonotonicTime {
        self.lock().as_ref().map_or(Duration::ZERO, |jwt| jwt.issued_at)
    }
}

fn token_age(jwt: &ApnsJwt, clock: &dyn Clock) -> Duration {
    clock.monotonic().saturating_sub(jwt.issued_at)
}

/// Whether the wall clock was set forward or back after the token was issued. The token's `iat` is then out of date.
fn has_wall_clock_jumped(jwt: &ApnsJwt, clock: &dyn Clock) -> bool {
    let expected_now = jwt.issued_at_wall.plus(token_age(jwt, clock));
    Duration::from_millis(clock.now().0.abs_diff(expected_now.0)) > MAX_CLOCK_DRIFT
}

/// All JWT issuers of this process. They outlive providers, so a configuration reload, which creates new providers,
/// does not issue a second token.
#[derive(Default)]
pub struct JwtCache {
    issuers: Mutex<HashMap<SignerId, Arc<JwtIssuer>>>,
}

impl JwtCache {
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the issuer for a key. Before inserting a new one, evicts the unused issuers whose token has expired,
    /// then all but the newest [`MAX_UNUSED_ISSUERS`] unused ones.
    pub(super) fn get_or_insert(&self, id: SignerId, signer: JwtSigner, clock: &dyn Clock) -> Arc<JwtIssuer> {
        let mut issuers = self.issuers.lock();
        if let Some(issuer) = issuers.get(&id) {
            return issuer.clone();
        }
        // An issuer is in use while a provider holds a reference to it.
        issuers.retain(|_, issuer| Arc::strong_count(issuer) > 1 || !issuer.is_expired(clock));
        let mut unused_issuers: Vec<(MonotonicTime, SignerId)> = issuers
            .iter()
            .filter(|(_, issuer)| Arc::strong_count(issuer) == 1)
            .map(|(id, issuer)| (issuer.last_issued_at(), id.clone()))
            .collect();
        unused_issuers.sort_by_key(|(issued_at, _)| std::cmp::Reverse(*issued_at));
        for (_, id) in unused_issuers.iter().skip(MAX_UNUSED_ISSUERS) {
            issuers.remove(id);
        }
        let issuer = Arc::new(JwtIssuer::new(id.clone(), signer));
        issuers.insert(id, issuer.clone());
        issuer
    }
}

impl std::fmt::Debug for JwtCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("JwtCache(…)")
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;

    use super::*;

    /// A clock whose monotonic time the test sets, in seconds. Its wall time advances by the same amount.
    struct ManualClock(Mutex<u64>);

    impl ManualClock {
        fn set(&self, seconds: u64) {
            *self.0.lock() = seconds;
        }
    }

    #[async_trait::async_trait]
    impl Clock for ManualClock {
        fn now(&self) -> UnixMs {
            UnixMs(1_700_000_000_999).plus(self.monotonic())
        }

        fn monotonic(&self) -> MonotonicTime {
            Duration::from_secs(*self.0.lock())
        }

        async fn sleep_until(&self, _until: MonotonicTime) {}
    }

    fn generate_key() -> (SignerId, String) {
        let pem = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().serialize_pem();
        let id = SignerId {
            team_id: "TEAM000001".into(),
            key_id: "KEY0000001".into(),
            fingerprint: parse_signer(&pem).fingerprint(),
        };
        (id, pem)
    }

    fn parse_signer(pem: &str) -> JwtSigner {
        JwtSigner::from_pem(pem).unwrap()
    }

    #[test]
    fn token_has_the_format_apple_expects() {
        let clock = ManualClock(Mutex::new(5));
        let (id, pem) = generate_key();
        let jwt = JwtCache::new().get_or_insert(id, parse_signer(&pem), &clock).current(&clock).unwrap();
        assert!(jwt.authorization.is_sensitive());
        let token = jwt.authorization.to_str().unwrap().strip_prefix("bearer ").unwrap().to_owned();
        let parts: Vec<Vec<u8>> = token.split('.').map(|part| URL_SAFE_NO_PAD.decode(part).unwrap()).collect();
        assert_eq!(parts[0], br#"{"alg":"ES256","kid":"KEY0000001"}"#);
        assert_eq!(parts[1], br#"{"iss":"TEAM000001","iat":1700000005}"#);
        assert_eq!(parts[2].len(), 64, "the signature must be raw r and s, not DER");
    }

    #[test]
    fn a_token_is_renewed_after_forty_minutes_and_never_before_twenty() {
        let clock = ManualClock(Mutex::new(100));
        let (id, pem) = generate_key();
        let issuer = JwtCache::new().get_or_insert(id, parse_signer(&pem), &clock);
        let first_token = issuer.current(&clock).unwrap();
        clock.set(100 + 2399);
        assert!(Arc::ptr_eq(&first_token, &issuer.current(&clock).unwrap()));
        clock.set(100 + 1199);
        assert!(matches!(issuer.renew_rejected(&first_token, &clock), Ok(JwtRenewal::TooRecent)));
        clock.set(100 + 1200);
        let Ok(JwtRenewal::Renewed(second_token)) = issuer.renew_rejected(&first_token, &clock) else {
            panic!("the token should be renewable")
        };
        assert!(!Arc::ptr_eq(&first_token, &second_token));
        let Ok(JwtRenewal::Renewed(shared_token)) = issuer.renew_rejected(&first_token, &clock) else {
            panic!("should return the token that another task renewed")
        };
        assert!(
            Arc::ptr_eq(&second_token, &shared_token) && Arc::ptr_eq(&second_token, &issuer.current(&clock).unwrap())
        );
        clock.set(100 + 1200 + 2400);
        assert!(!Arc::ptr_eq(&second_token, &issuer.current(&clock).unwrap()));
    }

    #[test]
    fn issuers_outlive_providers_until_their_token_expires() {
        let clock = ManualClock(Mutex::new(0));
        let cache = JwtCache::new();
        let (id, pem) = generate_key();
        let first_token = cache.get_or_insert(id.clone(), parse_signer(&pem), &clock).current(&clock).unwrap();
        let second_token = cache.get_or_insert(id.clone(), parse_signer(&pem), &clock).current(&clock).unwrap();
        assert!(Arc::ptr_eq(&first_token, &second_token));
        let (other_id, other_pem) = generate_key();
        let in_use_issuer = cache.get_or_insert(other_id.clone(), parse_signer(&other_pem), &clock);
        assert!(
            !Arc::ptr_eq(&first_token, &in_use_issuer.current(&clock).unwrap()),
            "a different key with the same IDs must get its own token"
        );
        clock.set(3600);
        let (third_id, third_pem) = generate_key();
        drop(cache.get_or_insert(third_id, parse_signer(&third_pem), &clock));
        let issuers = cache.issuers.lock();
        assert!(
            !issuers.contains_key(&id) && issuers.contains_key(&other_id) && issuers.len() == 2,
            "expired, unused issuers must be evicted"
        );
    }

    #[test]
    fn unused_issuers_are_bounded() {
        let clock = ManualClock(Mutex::new(0));
        let cache = JwtCache::new();
        let mut newest_id = None;
        for elapsed_secs in 0..100 {
            clock.set(elapsed_secs);
            let (id, pem) = generate_key();
            cache.get_or_insert(id.clone(), parse_signer(&pem), &clock).current(&clock).unwrap();
            newest_id = Some(id);
        }
        let issuers = cache.issuers.lock();
        assert_eq!(issuers.len(), MAX_UNUSED_ISSUERS + 1);
        assert!(issuers.contains_key(&newest_id.unwrap()));
    }
}
