//! Addresses: syntax, normalization, keyed hashes for search, and masks for display. The rules are simple and strict:
//! an address that passes is safe in a header and in an SMTP command.

use std::borrow::Cow;

use belfry_core::crypto::secret::Secret;
use belfry_core::message::{Address, Mailbox, mail};
use belfry_core::ports::deliveries::Owner;
use belfry_core::slack::{self, SlackAddress};
use belfry_domain::channel::AddressKind;
use belfry_domain::destination::SLOT_SEPARATOR;
use belfry_domain::{ChannelKind, endpoint, hex};
use icu_normalizer::ComposingNormalizerBorrowed;

use super::phone;
use crate::rules::parse_id;

/// Maximum length of a display name, in characters.
const MAX_DISPLAY_NAME_CHARS: usize = 255;

pub const MASKED_MESSAGE: &str = "must be the full address, not a masked one";

/// Whether `text` looks like a result of [`mask`]. Some masks are valid addresses, but they reach nobody.
#[must_use]
pub fn is_masked(text: &str) -> bool {
    text.split_once('@').map_or_else(|| text.contains('…'), |(local_part, _)| local_part.ends_with('…'))
}

/// # Errors
/// The address is masked.
pub fn check_unmasked(text: &str) -> Result<(), &'static str> {
    if is_masked(text) { Err(MASKED_MESSAGE) } else { Ok(()) }
}

/// Parses `ann@example.com` or `Ann Lee <ann@example.com>`.
///
/// # Errors
/// A description of the problem that does not quote the input.
pub fn parse_mailbox(text: &str) -> Result<Mailbox, &'static str> {
    check_unmasked(text)?;
    if mail::is_address_list(text) { Err(mail::ADDRESS_LIST_MESSAGE) } else { parse_stored_mailbox(text) }
}

/// Like [`parse_mailbox`], but allows what stored requests may have: a masked address, or a display name that looks
/// like a list of addresses.
///
/// # Errors
/// As [`parse_mailbox`].
pub fn parse_stored_mailbox(text: &str) -> Result<Mailbox, &'static str> {
    let Some((name, rest)) = text.split_once('<') else {
        return parse_email_syntax(text).map(|email| Mailbox { name: None, email });
    };
    let address = rest.strip_suffix('>').ok_or("must end with > when the address is enclosed in <>")?;
    if name.contains(|c: char| c.is_control() || mail::is_deceptive(c)) {
        return Err("must not contain control characters in the name, or characters that reorder or hide text");
    }
    let name = name.trim();
    let name = name.strip_prefix('"').and_then(|inner| inner.strip_suffix('"')).unwrap_or(name);
    if name.chars().count() > MAX_DISPLAY_NAME_CHARS {
        return Err("must have a name of at most 255 characters");
    }
    if name.contains(['"', '\\', '<', '>']) {
        return Err("must not contain quotes, backslashes or angle brackets in the name");
    }
    let name = (!name.is_empty()).then(|| name.to_owned());
    parse_email_syntax(address).map(|email| Mailbox { name, email })
}

/// Parses a bare address: a dot-atom (UTF-8 allowed) at a host name (IDN allowed).
///
/// # Errors
/// A description of the problem that does not quote the input.
pub fn parse_email(text: &str) -> Result<Address, &'static str> {
    check_unmasked(text)?;
    parse_email_syntax(text)
}

fn parse_email_syntax(text: &str) -> Result<Address, &'static str> {
    let (local_part, domain) = text.rsplit_once('@').ok_or("must be an email address such as ann@example.com")?;
    if text.len() > 254 {
        return Err("must have at most 254 bytes");
    }
    if !mail::is_local_part(local_part) {
        return Err(
            "must have 1 to 64 bytes before the @: letters, digits, single dots and !#$%&'*+-/=?^_`{|}~, with no \
             invisible characters; quoted local parts are not supported",
        );
    }
    if mail::ascii_domain(domain).is_none() {
        return Err("must have a host name after the @, not an IP address, and without a trailing dot");
    }
    Ok(Address(text.to_owned()))
}

/// Parses an E.164 phone number and returns its normal form; see [`phone`].
///
/// # Errors
/// A description of the problem.
pub fn parse_phone(text: &str) -> Result<Address, &'static str> {
    check_unmasked(text)?;
    if !phone::is_e164(text) {
        return Err("must be a number in E.164 format: + and 7 to 15 digits");
    }
    Ok(Address(phone::normalize(text).into_owned()))
}

/// Parses a webhook destination: a registered endpoint or a URL.
///
/// # Errors
/// As [`parse_webhook_url`].
pub fn parse_webhook_target(text: &str) -> Result<Address, &'static str> {
    check_unmasked(text)?;
    match text.strip_prefix(endpoint::ENDPOINT_PREFIX) {
        Some(name) if parse_endpoint_name(name).is_ok() => Ok(Address(text.to_owned())),
        None if text.starts_with("http") => parse_webhook_url(text),
        _ => Err("must be endpoint: followed by a registered name, or a URL that begins with https:// or http://"),
    }
}

/// Parses a webhook URL.
///
/// # Errors
/// A description of the problem that does not quote the URL, which may contain a secret.
pub fn parse_webhook_url(text: &str) -> Result<Address, &'static str> {
    check_unmasked(text)?;
    let rest = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    let authority = rest.map(|rest| rest.split(['/', '?', '#']).next().unwrap_or_default());
    match authority {
        None => Err("must be a URL that begins with https:// or http://"),
        Some("") => Err("must name a host"),
        Some(host) if host.contains('@') => Err("must not contain a user name or password"),
        Some(_) if text.len() > 2048 => Err("must have at most 2048 bytes"),
        Some(_) if !text.bytes().all(|byte| byte.is_ascii_graphic()) => {
            Err("must contain only visible ASCII characters; percent-encode the rest")
        }
        Some(_) => Ok(Address(text.to_owned())),
    }
}

pub const SLACK_ADDRESS_RULE: &str = "must have a channel ID, a user ID or an email address after `slack:`";

/// Checks the syntax of a Slack address. Other chat addresses are checked by their provider.
#[must_use]
pub fn is_chat_address(text: &str) -> bool {
    !text.starts_with(slack::ADDRESS_PREFIX) || SlackAddress::parse(text).is_some()
}

/// Normalizes an address so that different spellings compare equal. Only email addresses are changed: a phone number
/// is normalized when it is parsed, and in a webhook path the text around an `@` is as significant as the rest.
#[must_use]
pub fn normalize(channel: ChannelKind, address: &str) -> Cow<'_, str> {
    match address.rsplit_once('@') {
        // For ASCII, IDNA and NFC amount to nothing more than lowercasing.
        Some(_) if channel == ChannelKind::Email && address.is_ascii() => address.to_ascii_lowercase().into(),
        Some((local, domain)) if channel == ChannelKind::Email => {
            let domain = idna::domain_to_ascii(domain).unwrap_or_else(|_| domain.to_lowercase());
            // Apply NFC, as IDNA does for domains: "é" as one code point or two is typed and displayed alike. The
            // lowercase form of a capital sigma depends on its position, so fold the two forms.
            let lowercase_local_part = local.to_lowercase().replace('ς', "σ");
            let local = ComposingNormalizerBorrowed::new_nfc().normalize(&lowercase_local_part).into_owned();
            format!("{local}@{domain}").into()
        }
        Some(_) if channel == ChannelKind::Chat && address.starts_with(slack::ADDRESS_PREFIX) => {
            address.to_lowercase().into()
        }
        _ => address.into(),
    }
}

/// Hashes a normalized address. The hash is keyed, so that someone who reads the store cannot guess addresses by brute
/// force.
#[must_use]
pub fn hash(secret: &Secret, channel: ChannelKind, address: &str) -> String {
    secret.address_hash(&normalize(channel, address))
}

/// Returns every hash under which an address may be stored, starting with the one that new records use. Only a phone
/// number has more than one; see [`phone::spellings`].
#[must_use]
pub fn all_hashes(secret: &Secret, channel: ChannelKind, address: &str) -> Vec<String> {
    match channel.spec().address {
        AddressKind::Phone => {
            phone::spellings(address).iter().map(|spelling| hash(secret, channel, spelling)).collect()
        }
        _ => vec![hash(secret, channel, address)],
    }
}

/// Like [`all_hashes`], for an address whose channel is unknown.
#[must_use]
pub fn all_hashes_inferring_channel(secret: &Secret, address: &str) -> Vec<String> {
    phone::spellings(address).iter().map(|spelling| hash_inferring_channel(secret, spelling)).collect()
}

/// Hashes an address whose channel is unknown, treating it as email if it parses as an email address.
#[must_use]
pub fn hash_inferring_channel(secret: &Secret, address: &str) -> String {
    let channel = if parse_email_syntax(address).is_ok() { ChannelKind::Email } else { ChannelKind::Chat };
    hash(secret, channel, address)
}

/// If `address` is an email address, returns the hash of the same person's Slack address.
#[must_use]
pub fn slack_hash(secret: &Secret, address: &str) -> Option<String> {
    parse_email_syntax(address)
        .is_ok()
        .then(|| hash(secret, ChannelKind::Chat, &format!("{}{address}", slack::ADDRESS_PREFIX)))
}

/// Returns the search key for one owner's notifications to one recipient. It is keyed because a recipient name may be
/// an address.
#[must_use]
pub fn recipient_hash(secret: &Secret, owner: &Owner, name: &str) -> String {
    let parts = ["recipient", &owner.tenant, &owner.environment, name].map(str::as_bytes);
    hex(&secret.hash(&parts)[..16])
}

/// Masks an address, leaving enough for someone who knows it to recognize it. Never reveals a usable token.
#[must_use]
pub fn mask(channel: ChannelKind, address: &Address) -> String {
    let text = &address.0;
    let last_chars = |count: usize| text.char_indices().rev().nth(count - 1).map_or("", |(index, _)| &text[index..]);
    let first_char = &text[..text.chars().next().map_or(0, char::len_utf8)];
    match channel.spec().address {
        AddressKind::Email => match text.rsplit_once('@') {
            Some((_, domain)) => format!("{first_char}…@{domain}"),
            None => "…".into(),
        },
        AddressKind::Phone => format!("{}…{}", text.get(..3).unwrap_or_default(), last_chars(2)),
        AddressKind::Webhook if text.starts_with(endpoint::ENDPOINT_PREFIX) => text.clone(),
        AddressKind::Chat if text.starts_with(slack::ADDRESS_PREFIX) => match text.rsplit_once('@') {
            Some((_, domain)) => format!("slack:…@{domain}"),
            None => format!("slack:…{}", last_chars(2)),
        },
        AddressKind::Chat if text.starts_with("telegram:") => "telegram:…".into(),
        AddressKind::Chat if text.starts_with("https://") || text.starts_with("http://") => {
            format!("{}/…", url_host(text))
        }
        AddressKind::Webhook => [url_host(text), "/…"].concat(),
        // For a subscription, show only the push service; the rest is a secret between that service and the browser.
        AddressKind::Device if channel == ChannelKind::WebPush && text.starts_with('{') => {
            match subscription_endpoint(text).as_deref().map(url_host) {
                Some(host) if !host.is_empty() => format!("{host}/…"),
                _ => "…".into(),
            }
        }
        AddressKind::Device if text.len() >= 32 => {
            format!("…{}", last_chars(4))
        }
        AddressKind::Device | AddressKind::Chat => "…".into(),
        AddressKind::Recipient => format!("{first_char}…"),
    }
}

/// Returns a URL's host without any credentials, path or query; empty if there is none.
fn url_host(url: &str) -> &str {
    let authority = url.split('/').nth(2).unwrap_or_default().split(['?', '#']).next().unwrap_or_default();
    authority.rsplit('@').next().unwrap_or_default()
}

fn subscription_endpoint(subscription: &str) -> Option<String> {
    let json: serde_json::Value = serde_json::from_str(subscription).ok()?;
    Some(json.get("endpoint")?.as_str()?.to_owned())
}

/// Parses an endpoint's name, which ends at [`SLOT_SEPARATOR`] in a delivery's slot.
///
/// # Errors
/// What a valid one looks like.
pub fn parse_endpoint_name(text: &str) -> Result<String, &'static str> {
    if text.contains(SLOT_SEPARATOR) { Err("must not contain #") } else { parse_id(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Hashes of the normalized form are stored, so the ASCII fast path must give the same result as IDNA.
    #[test]
    fn the_ascii_fast_path_matches_idna() {
        let unusual_domains =
            (0..=127_u8).map(|byte| format!("A{}b.Example", char::from(byte))).filter(|domain| !domain.contains('@'));
        let edge_case_domains =
            ["Example.COM", "XN--Bcher-KVA.example", "xn--a.example", "xn--.example", "xn--abc-.de", "-A..b.", ""];
        for domain in unusual_domains.chain(edge_case_domains.map(String::from)) {
            let by_idna = idna::domain_to_ascii(&domain).unwrap_or_else(|_| domain.to_lowercase());
            assert_eq!(normalize(ChannelKind::Email, &format!("Ann@{domain}")), format!("ann@{by_idna}"));
        }
    }

    /// A capital sigma has two lowercase forms, depending on its position.
    #[test]
    fn greek_letters_are_case_insensitive() {
        let normalized = |text| normalize(ChannelKind::Email, text);
        assert_eq!(normalized("ΑΣ@example.com"), normalized("ασ@example.com"));
        assert_eq!(normalized("ΑΣ@example.com"), normalized("ας@example.com"));
        assert_ne!(normalized("ασ@example.com"), normalized("αο@example.com"));
    }

    #[test]
    fn valid_mailboxes_parse_and_invalid_ones_are_rejected() {
        for (text, name, address) in [
            ("ann@example.com", None, "ann@example.com"),
            ("ann+sim-bounced@example.com", None, "ann+sim-bounced@example.com"),
            ("Ann Lee <ann@example.com>", Some("Ann Lee"), "ann@example.com"),
            ("\"Lee, Ann\" <ann@example.com>", Some("Lee, Ann"), "ann@example.com"),
            ("<ann@localhost>", None, "ann@localhost"),
            ("josé@exämple.test", None, "josé@exämple.test"),
            ("用户@例子.公司", None, "用户@例子.公司"),
        ] {
            let parsed = parse_mailbox(text).unwrap();
            assert_eq!((parsed.name.as_deref(), parsed.email.0.as_str()), (name, address), "{text}");
        }
        let too_long_address = format!("{}@example.com", "a".repeat(65));
        for invalid in [
            "",
            "ann",
            "@example.com",
            "ann@",
            "ann@example.com.",
            "ann@-bad.example",
            "ann@exa mple.com",
            "ann@1.2.3.4",
            "ann@[1.2.3.4]",
            "a..b@example.com",
            ".a@example.com",
            "a.@example.com",
            "a b@example.com",
            "\"a b\"@example.com",
            "a@b@example.com",
            "ann@example.com\r\nBcc: x@example.com",
            "Ann\r\nBcc: x <ann@example.com>",
            "Ann\n <ann@example.com>",
            "Ann <ann@example.com",
            "Ann <ann@example.com> x",
            "A \"B\" <ann@example.com>",
            "ann@example.com,bob@example.com",
            "ann@example.com, Bob <bob@example.com>",
            "ann\u{200b}@example.com",
            "ann\u{61c}@example.com",
            "ann\u{fe0f}@example.com",
            "ann\u{fffd}@example.com",
            "ann\u{e0001}@example.com",
            "Ann\u{202e}eeL <ann@example.com>",
            "Ann\u{2028}Lee <ann@example.com>",
            "ann@example\0.com",
            &too_long_address,
        ] {
            assert!(parse_mailbox(invalid).is_err(), "{invalid:?}");
        }
    }

    #[test]
    fn phone_numbers_and_webhook_urls_are_validated() {
        assert!(parse_phone("+46701234567").is_ok());
        for invalid in
            ["", "+", "46701234567", "+0701234567", "+46 70 123 45 67", "+1234567890123456", "+123456", "+٤٦٧٠١٢٣٤٥٦٧"]
        {
            assert!(parse_phone(invalid).is_err(), "{invalid}");
        }
        assert!(parse_webhook_url("https://hooks.example.com/a?b=c").is_ok());
        for invalid in
            ["", "ftp://x", "https://", "https:///x", "https://u:p@host/", "https://host/ä", "https://host/\r\n"]
        {
            assert!(parse_webhook_url(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn spellings_of_the_same_address_hash_equally() {
        let secret = Secret::new(&[1; 32]);
        let hash_email = |address| hash(&secret, ChannelKind::Email, address);
        assert_eq!(hash_email("Ann@EXÄMPLE.test"), hash_email("ann@xn--exmple-cua.test"));
        // "é" and "e" with a combining accent; a letter in upper case whose lower case is two characters.
        assert_eq!(hash_email("jos\u{e9}@example.com"), hash_email("JOSE\u{301}@example.com"));
        assert_eq!(hash_email("\u{130}@example.com"), hash_email("i\u{307}@example.com"));
        assert_ne!(hash_email("jos\u{e9}@example.com"), hash_email("jose@example.com"));
        assert_ne!(hash_email("ann@example.com"), hash_email("bob@example.com"));
        assert_ne!(hash_email("a@b.c"), hash(&Secret::new(&[2; 32]), ChannelKind::Email, "a@b.c"));
        assert_eq!(hash_email("Ann@example.com"), hash_inferring_channel(&secret, "ann@EXAMPLE.com"));
    }

    /// Webhooks whose secrets differ only in case are different addresses.
    #[test]
    fn only_email_addresses_are_normalized() {
        let secret = Secret::new(&[1; 32]);
        for (channel, mixed_case, lowercase) in [
            (ChannelKind::Webhook, "https://hooks.example.com/T@Kx", "https://hooks.example.com/t@kx"),
            (ChannelKind::Chat, "Ann@Team", "ann@team"),
        ] {
            assert_ne!(hash(&secret, channel, mixed_case), hash(&secret, channel, lowercase));
            assert_eq!(normalize(channel, mixed_case), mixed_case);
        }
        assert_ne!(
            hash_inferring_channel(&secret, "https://x.test/A@B"),
            hash_inferring_channel(&secret, "https://x.test/a@b")
        );
    }

    #[test]
    fn masks_hide_secrets() {
        let masked = |channel, text: &str| mask(channel, &Address(text.into()));
        assert_eq!(masked(ChannelKind::Email, "ann@example.com"), "a…@example.com");
        assert_eq!(masked(ChannelKind::Sms, "+46701234567"), "+46…67");
        assert_eq!(masked(ChannelKind::Webhook, "https://hooks.example.com/secret?x"), "hooks.example.com/…");
        assert_eq!(masked(ChannelKind::Apns, "short"), "…");
        assert_eq!(masked(ChannelKind::Fcm, &"ab".repeat(32)), "…abab");
        assert_eq!(masked(ChannelKind::Chat, "https://hooks.slack.com/T/B/x"), "hooks.slack.com/…");
        assert_eq!(masked(ChannelKind::Inbox, "user-7"), "u…");
        for (subscription, mask) in [
            (r#"{"endpoint":"https://push.example/v1/secret?x","keys":{"auth":"secret"}}"#, "push.example/…"),
            (r#"{"endpoint":"https://user:secret@push.example/secret"}"#, "push.example/…"),
            (r#"{"endpoint":"secret","keys":{"auth":"secret-that-is-longer-than-a-mask"}}"#, "…"),
            (r#"{"endpoint":{"x":"https://push.example/"},"expirationTime":null}"#, "…"),
            ("{secret secret secret secret secret secret", "…"),
        ] {
            assert_eq!(masked(ChannelKind::WebPush, subscription), mask);
        }
    }
}
