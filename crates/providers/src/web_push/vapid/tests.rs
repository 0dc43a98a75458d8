use ring::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};
use secrecy::ExposeSecret as _;
use serde_json::{Value, json};

use super::*;

const HOUR: Duration = Duration::from_secs(60 * 60);
const START: UnixMs = UnixMs(1_700_000_000_000);

/// A clock whose wall time and monotonic time are both set by the test.
struct ManualClock(Mutex<(UnixMs, MonotonicTime)>);

#[async_trait::async_trait]
impl Clock for ManualClock {
    fn now(&self) -> UnixMs {
        self.0.lock().0
    }

    fn monotonic(&self) -> MonotonicTime {
        self.0.lock().1
    }

    async fn sleep_until(&self, _until: MonotonicTime) {}
}

impl ManualClock {
    fn advance(&self, duration: Duration) {
        let mut times = self.0.lock();
        *times = (times.0.plus(duration), times.1 + duration);
    }

    fn set_wall_time(&self, now: UnixMs) {
        self.0.lock().0 = now;
    }
}

fn clock_and_cache() -> (Arc<ManualClock>, VapidTokenCache) {
    let clock = Arc::new(ManualClock(Mutex::new((START, Duration::from_secs(5)))));
    let key = VapidKey::from_pem(generate().pem.expose_secret()).unwrap();
    (clock.clone(), VapidTokenCache::new(key, "mailto:push@example.com".to_owned(), clock))
}

/// Verifies the token's signature with the key in the same header, and returns its claims.
fn verify_and_decode_claims(header: &HeaderValue, public_key: &str) -> Value {
    let text = header.to_str().unwrap().strip_prefix("vapid t=").unwrap();
    let (token, key) = text.split_once(", k=").unwrap();
    assert_eq!(key, public_key);
    let (signing_input, signature) = token.rsplit_once('.').unwrap();
    let key = URL_SAFE_NO_PAD.decode(key).unwrap();
    let signature = URL_SAFE_NO_PAD.decode(signature).unwrap();
    UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, key).verify(signing_input.as_bytes(), &signature).unwrap();
    let (jwt_header, claims) = signing_input.split_once('.').unwrap();
    let [jwt_header, claims] = [jwt_header, claims].map(|part| URL_SAFE_NO_PAD.decode(part).unwrap());
    assert_eq!(serde_json::from_slice::<Value>(&jwt_header).unwrap(), json!({"typ": "JWT", "alg": "ES256"}));
    serde_json::from_slice(&claims).unwrap()
}

#[test]
fn a_generated_key_round_trips() {
    let generated = generate();
    assert_eq!(public_key_from_pem(generated.pem.expose_secret()), Ok(generated.public_key.clone()));
    let point = URL_SAFE_NO_PAD.decode(&generated.public_key).unwrap();
    assert_eq!((point.len(), point[0]), (65, 4));
    assert!(generated.pem.expose_secret().lines().all(|line| line.len() <= 64));
    assert_ne!(generate().public_key, generated.public_key);
    let legacy_ec_pem = generated.pem.expose_secret().replace("PRIVATE", "EC PRIVATE");
    for invalid_pem in ["", "x", &legacy_ec_pem, "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"] {
        assert_eq!(public_key_from_pem(invalid_pem), Err(InvalidVapidKeyError));
    }
}

#[test]
fn a_token_is_scoped_to_one_origin_and_expires_in_12_hours() {
    let (_, cache) = clock_and_cache();
    let header = cache.authorization("https://push.example.com");
    assert!(header.is_sensitive());
    assert_eq!(
        verify_and_decode_claims(&header, cache.public_key()),
        json!({"aud": "https://push.example.com", "exp": 1_700_000_000 + 12 * 3600, "sub": "mailto:push@example.com"})
    );
    let other_origin_header = cache.authorization("https://push.example.com:8443");
    assert_eq!(
        verify_and_decode_claims(&other_origin_header, cache.public_key())["aud"],
        "https://push.example.com:8443"
    );
}

#[test]
fn a_token_is_cached_and_renewed_at_half_its_lifetime() {
    let (clock, cache) = clock_and_cache();
    let first_header = cache.authorization("https://a.example");
    clock.advance(6 * HOUR - Duration::from_millis(1));
    assert_eq!(cache.authorization("https://a.example"), first_header);
    clock.advance(Duration::from_millis(1));
    let renewed_header = cache.authorization("https://a.example");
    assert_eq!(verify_and_decode_claims(&renewed_header, cache.public_key())["exp"], 1_700_000_000 + (12 + 6) * 3600);
    assert_eq!(cache.authorization("https://a.example"), renewed_header);
}

#[test]
fn wall_clock_steps_do_not_renew_tokens() {
    let (clock, cache) = clock_and_cache();
    let first_header = cache.authorization("https://a.example");
    for step in [2 * HOUR, Duration::ZERO].repeat(10) {
        clock.set_wall_time(START.plus(step));
        assert_eq!(cache.authorization("https://a.example"), first_header);
        clock.set_wall_time(START.minus(step));
        assert_eq!(cache.authorization("https://a.example"), first_header);
    }
}

#[test]
fn a_token_is_renewed_after_a_large_clock_correction() {
    for corrected_time in
        [START.plus(12 * HOUR), START.plus(11 * HOUR + Duration::from_millis(1)), START.minus(12 * HOUR)]
    {
        let (clock, cache) = clock_and_cache();
        cache.authorization("https://a.example");
        clock.set_wall_time(corrected_time);
        let exp = verify_and_decode_claims(&cache.authorization("https://a.example"), cache.public_key())["exp"]
            .as_i64()
            .unwrap();
        assert_eq!(exp, corrected_time.plus(12 * HOUR).0.div_euclid(1000));
    }
}

#[test]
fn a_full_cache_evicts_the_least_recently_used_origin() {
    let (clock, cache) = clock_and_cache();
    let origin = |index: usize| format!("https://push-{index}.example");
    let mut initial_headers = Vec::new();
    for index in 0..MAX_ORIGINS {
        initial_headers.push(cache.authorization(&origin(index)));
        clock.advance(Duration::from_millis(1));
    }
    assert_eq!(cache.authorization(&origin(0)), initial_headers[0]);
    clock.advance(Duration::from_millis(1));
    cache.authorization(&origin(MAX_ORIGINS));
    assert_eq!(cache.tokens_by_origin.lock().len(), MAX_ORIGINS);
    assert_eq!(cache.authorization(&origin(0)), initial_headers[0]);
    assert_ne!(cache.authorization(&origin(1)), initial_headers[1]);
}
