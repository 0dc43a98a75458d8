//! The push service's request validation and the browser's decryption (RFC 8030, 8188, 8291, 8292).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::HeaderMap;
use http::request::Parts;
use p256::PublicKey;
use p256::ecdh::diffie_hellman;
use p256::elliptic_curve::sec1::ToSec1Point as _;
use ring::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA256, KeyType, Prk, Salt};
use ring::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};
use serde_json::Value;

use super::Browser;

/// Why a message is rejected, with the status and body that real services return.
pub(super) struct PushRejection {
    pub reason: &'static str,
    pub status: u16,
    pub body: &'static str,
}

type CheckResult<T> = Result<T, PushRejection>;

fn reject<T>(reason: &'static str, status: u16, body: &'static str) -> CheckResult<T> {
    Err(PushRejection { reason, status, body })
}

const KEY_MISMATCH_BODY: &str = "the VAPID credentials in the authorization header do not correspond to the credentials used \
    to create the subscriptions.\n";
const EXP_TOO_FAR_BODY: &str = "exp claim MUST NOT be more than 24 hours from the time of the request\n";

/// Validates the request and returns the decrypted plaintext.
pub(super) fn validate_and_decrypt(
    head: &Parts,
    body: &[u8],
    browser: Option<&Browser>,
    origin: &str,
    now_ms: i64,
) -> CheckResult<String> {
    if head.method != http::Method::POST {
        return reject("method", 405, "");
    }
    let Some(browser) = browser else { return reject("subscription", 404, "") };
    check_authorization(&head.headers, browser, origin, now_ms)?;
    check_delivery_headers(&head.headers)?;
    if body.len() > 4096 {
        return reject("size", 413, "");
    }
    check_encoding(&head.headers, body)?;
    match decrypt(body, browser) {
        Some(plaintext) => Ok(plaintext),
        None => reject("encryption", 400, ""),
    }
}

/// Returns a header's value if the header occurs exactly once.
fn single_header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let mut values = headers.get_all(name).iter();
    let value = values.next()?.to_str().ok()?;
    values.next().is_none().then_some(value)
}

fn check_authorization(headers: &HeaderMap, browser: &Browser, origin: &str, now_ms: i64) -> CheckResult<()> {
    let Some(header) = single_header(headers, "authorization") else { return reject("authorization", 401, "") };
    let parts = header.strip_prefix("vapid t=").and_then(|rest| rest.split_once(", k="));
    let Some((token, key)) = parts else { return reject("scheme", 403, r#"{"reason":"BadAuthorizationHeader"}"#) };
    if key != browser.application_server_key {
        return reject("key", 403, KEY_MISMATCH_BODY);
    }
    let Some(claims) = verify_claims(token, key) else { return reject("signature", 403, "invalid JWT provided\n") };
    if claims["aud"] != *origin {
        return reject("aud", 403, "aud claim in the token MUST include the origin of the push resource URL\n");
    }
    let Some(exp) = claims["exp"].as_i64() else { return reject("exp", 403, "exp claim is missing\n") };
    let remaining_secs = exp - now_ms.div_euclid(1000);
    if remaining_secs <= 0 {
        return reject("expired", 403, "token has expired\n");
    }
    if remaining_secs > 24 * 60 * 60 {
        return reject("exp too far", 403, EXP_TOO_FAR_BODY);
    }
    let contact = claims["sub"].as_str().unwrap_or_default();
    if !contact.starts_with("mailto:") && !contact.starts_with("https://") || contact.ends_with("@localhost") {
        return reject("sub", 403, r#"{"reason":"BadJwtToken"}"#);
    }
    Ok(())
}

/// Returns the token's claims if it is signed with `key`, which accompanies it in the header.
fn verify_claims(token: &str, key: &str) -> Option<Value> {
    let key = URL_SAFE_NO_PAD.decode(key).ok().filter(|key| key.len() == 65 && key[0] == 4)?;
    let (signing_input, signature) = token.rsplit_once('.')?;
    let signature = URL_SAFE_NO_PAD.decode(signature).ok()?;
    UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, key).verify(signing_input.as_bytes(), &signature).ok()?;
    let (header, claims) = signing_input.split_once('.')?;
    let [header, claims] =
        [header, claims].map(|part| serde_json::from_slice::<Value>(&URL_SAFE_NO_PAD.decode(part).ok()?).ok());
    (header?["alg"] == "ES256").then_some(claims?)
}

/// Validates the TTL, Urgency and Topic headers.
fn check_delivery_headers(headers: &HeaderMap) -> CheckResult<()> {
    let ttl = single_header(headers, "ttl").filter(|ttl| ttl.bytes().all(|b| b.is_ascii_digit()));
    match ttl.and_then(|ttl| ttl.parse::<u32>().ok()) {
        Some(..=2_419_200) => {}
        Some(_) | None => return reject("ttl", 400, r#"{"reason":"BadTtl"}"#),
    }
    if !matches!(single_header(headers, "urgency"), Some("very-low" | "low" | "normal" | "high")) {
        return reject("urgency", 400, r#"{"reason":"BadUrgency"}"#);
    }
    if !headers.contains_key("topic") {
        return Ok(());
    }
    // Apple decodes the topic, so it must be valid base64url.
    let topic = single_header(headers, "topic").filter(|topic| (1..=32).contains(&topic.len()));
    match topic.map(|topic| URL_SAFE_NO_PAD.decode(topic)) {
        Some(Ok(_)) => Ok(()),
        Some(Err(_)) | None => reject("topic", 400, r#"{"reason":"BadWebPushTopic"}"#),
    }
}

fn check_encoding(headers: &HeaderMap, body: &[u8]) -> CheckResult<()> {
    let has_legacy_headers = ["crypto-key", "encryption"].iter().any(|name| headers.contains_key(*name));
    let length = single_header(headers, "content-length").and_then(|length| length.parse::<usize>().ok());
    if has_legacy_headers || single_header(headers, "content-encoding") != Some("aes128gcm") {
        return reject("content-encoding", 400, r#"{"code":400,"errno":110}"#);
    }
    if single_header(headers, "content-type") != Some("application/octet-stream") {
        return reject("content-type", 400, "");
    }
    if length != Some(body.len()) {
        return reject("content-length", 400, "");
    }
    Ok(())
}

struct HkdfOutputLength(usize);

impl KeyType for HkdfOutputLength {
    fn len(&self) -> usize {
        self.0
    }
}

fn hkdf_expand<const N: usize>(prk: &Prk, info: &[&[u8]]) -> [u8; N] {
    let mut out = [0; N];
    prk.expand(info, HkdfOutputLength(N)).unwrap().fill(&mut out).unwrap();
    out
}

/// Decrypts as a browser does. The body is salt, record size, sender's key, then one record with delimiter and padding.
fn decrypt(body: &[u8], browser: &Browser) -> Option<String> {
    let (salt, rest) = body.split_at_checked(16)?;
    let (record_size, rest) = rest.split_at_checked(4)?;
    let (key_length, rest) = rest.split_first()?;
    let (sender_key_bytes, record) = rest.split_at_checked(usize::from(*key_length))?;
    let record_size = u32::from_be_bytes(record_size.try_into().ok()?);
    if record_size < 18 || record.len() > usize::try_from(record_size).ok()? {
        return None;
    }
    let sender_key = PublicKey::from_sec1_bytes(sender_key_bytes).ok().filter(|_| sender_key_bytes.len() == 65)?;
    let shared_secret = diffie_hellman(browser.secret_key.to_nonzero_scalar(), sender_key.as_affine());
    let browser_key = browser.secret_key.public_key().to_sec1_point(false);
    let prk = Salt::new(HKDF_SHA256, &browser.auth_secret).extract(shared_secret.raw_secret_bytes());
    let input_key_material: [u8; 32] =
        hkdf_expand(&prk, &[b"WebPush: info\0", browser_key.as_bytes(), sender_key_bytes]);
    let prk = Salt::new(HKDF_SHA256, salt).extract(&input_key_material);
    let content_key: [u8; 16] = hkdf_expand(&prk, &[b"Content-Encoding: aes128gcm\0"]);
    let nonce: [u8; 12] = hkdf_expand(&prk, &[b"Content-Encoding: nonce\0"]);
    let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &content_key).ok()?);
    let mut record = record.to_vec();
    let padded_plaintext = key.open_in_place(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut record).ok()?;
    let delimiter_index = padded_plaintext.iter().rposition(|byte| *byte != 0)?;
    (padded_plaintext[delimiter_index] == 2)
        .then(|| String::from_utf8(padded_plaintext[..delimiter_index].to_vec()).ok())?
}
