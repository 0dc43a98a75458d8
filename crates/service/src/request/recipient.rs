//! Parses `to`: the recipient and their addresses.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use belfry_core::message::locale::{INVALID_TAG_MESSAGE, is_language_tag};
use belfry_core::message::{Address, Mailbox, mail};
use belfry_core::ports::recipients::{MAX_ATTRIBUTES, Profile};
use belfry_domain::ChannelKind;
use belfry_domain::zone::Zone;
use belfry_templates::inputs::{Destinations, Device};

use super::address;
use super::fields::{FieldProblem, ObjectReader, Problems, read_text, single_line};
use super::json::{Node, Value};
use crate::accept::canonical::to_canonical_json;

pub const TO_MEMBERS: &[&str] = &["recipient", "email", "phone", "devices", "webhook", "chat", "locale", "time_zone"];
pub const DEVICE_MEMBERS: &[&str] = &["kind", "token", "subscription", "app", "environment"];
/// Members of a stored recipient's profile, which excludes devices.
pub const PROFILE_MEMBERS: &[&str] = &["email", "phone", "locale", "time_zone", "attributes"];
/// Maximum length of an attribute's name, in characters.
pub const MAX_ATTRIBUTE_NAME_CHARS: usize = 64;
/// Maximum length of an attribute's value, in characters.
pub const MAX_ATTRIBUTE_VALUE_CHARS: usize = 255;
/// Maximum number of devices per recipient.
pub const MAX_DEVICES: usize = 50;
/// Maximum length of a device token or Web Push subscription, in characters.
pub const MAX_TOKEN_CHARS: usize = 4096;

/// The parsed `to` object.
#[derive(Debug, Default)]
pub struct ParsedRecipient {
    pub to: Destinations,
    pub locale: Option<String>,
    pub time_zone: Option<String>,
}

pub fn read_to(node: Option<&Node<'_>>, problems: &mut Problems) -> ParsedRecipient {
    let Some(node) = node else {
        problems.add("/to", "is required");
        return ParsedRecipient::default();
    };
    let Some(object) = ObjectReader::open(node, "/to", TO_MEMBERS, problems) else { return ParsedRecipient::default() };
    let to = Destinations {
        recipient: object.text("recipient", single_line(255), problems),
        email: object.get("email").and_then(|node| read_mailbox(node, "/to/email", problems)),
        cc: Vec::new(),
        bcc: Vec::new(),
        phone: read_address(&object, "phone", address::parse_phone, problems),
        devices: object
            .list("devices", MAX_DEVICES, problems)
            .into_iter()
            .filter_map(|(pointer, node)| read_device_fields(node, &pointer, problems))
            .collect(),
        webhook: read_address(&object, "webhook", address::parse_webhook_target, problems),
        chat: object.text("chat", single_line(2048), problems).map(Address),
    };
    ParsedRecipient { to, locale: read_locale(&object, problems), time_zone: read_time_zone(&object, problems) }
}

/// Parses a recipient's profile.
pub fn read_profile_fields(node: &Node<'_>, problems: &mut Problems) -> Profile {
    let Some(object) = ObjectReader::open(node, "", PROFILE_MEMBERS, problems) else { return Profile::default() };
    Profile {
        email: object.get("email").and_then(|node| read_mailbox(node, "/email", problems)),
        phone: read_address(&object, "phone", address::parse_phone, problems),
        locale: read_locale(&object, problems),
        time_zone: read_time_zone(&object, problems),
        attributes: read_attributes(&object, problems),
    }
}

/// Parses the name-value attributes by which audiences are selected.
pub fn read_attributes(object: &ObjectReader<'_, '_>, problems: &mut Problems) -> BTreeMap<String, String> {
    let Some(node) = object.get("attributes") else { return BTreeMap::new() };
    let pointer = object.pointer_to("attributes");
    let Some(attribute_object) = ObjectReader::open_any(node, &pointer, problems) else { return BTreeMap::new() };
    let mut attributes = BTreeMap::new();
    for (name, value) in attribute_object.members() {
        let member_pointer = attribute_object.pointer_to(name);
        let length = name.chars().count();
        if length == 0 || length > MAX_ATTRIBUTE_NAME_CHARS || name.chars().any(char::is_control) {
            problems.add(&member_pointer, format!("must have a name of 1 to {MAX_ATTRIBUTE_NAME_CHARS} characters"));
        } else if let Some(value) = read_text(value, &member_pointer, single_line(MAX_ATTRIBUTE_VALUE_CHARS), problems)
        {
            attributes.insert(name.to_owned(), value);
        }
    }
    if attributes.len() > MAX_ATTRIBUTES {
        problems.add(pointer, format!("must have at most {MAX_ATTRIBUTES} members, got {}", attributes.len()));
    }
    attributes
}

/// Parses the mailbox at `pointer`.
pub fn read_mailbox(node: &Node<'_>, pointer: &str, problems: &mut Problems) -> Option<Mailbox> {
    let Some(text) = node.text() else {
        problems.add(pointer, "must be a string");
        return None;
    };
    match address::parse_stored_mailbox(text) {
        Ok(mailbox) => {
            // The problem is transient, because an earlier release may have accepted such an address, and a retry of
            // that request must still be recognized as a duplicate.
            if mail::is_address_list(text) {
                problems.add_transient(FieldProblem::new(pointer, mail::ADDRESS_LIST_MESSAGE));
            }
            Some(mailbox)
        }
        Err(detail) => {
            problems.add(pointer, if mail::is_address_list(text) { mail::ADDRESS_LIST_MESSAGE } else { detail });
            None
        }
    }
}

fn read_address(
    object: &ObjectReader<'_, '_>,
    name: &str,
    parse: fn(&str) -> Result<Address, &'static str>,
    problems: &mut Problems,
) -> Option<Address> {
    let Some(text) = object.get(name)?.text() else {
        problems.add(object.pointer_to(name), "must be a string");
        return None;
    };
    parse(text).map_err(|detail| problems.add(object.pointer_to(name), detail)).ok()
}

/// Parses the device at `pointer`. Token syntax is left to the provider, so that a malformed token fails only its own
/// delivery, not the whole request and its other recipients.
pub fn read_device_fields(node: &Node<'_>, pointer: &str, problems: &mut Problems) -> Option<Device> {
    let object = ObjectReader::open(node, pointer, DEVICE_MEMBERS, problems)?;
    let kind = object.text("kind", single_line(16), problems).and_then(|name| match name.parse() {
        Ok(kind @ (ChannelKind::Apns | ChannelKind::Fcm | ChannelKind::WebPush | ChannelKind::Expo)) => Some(kind),
        _ => {
            problems.add(object.pointer_to("kind"), "must be apns, fcm, web_push or expo");
            None
        }
    });
    if !object.has("kind") {
        problems.add(object.pointer_to("kind"), "is required");
    }
    let token = match (object.get("token"), object.get("subscription")) {
        (Some(_), Some(_)) => {
            problems.add(pointer, "must have token or subscription, not both");
            None
        }
        (Some(_), None) => object.text("token", single_line(MAX_TOKEN_CHARS), problems).map(Address),
        (None, Some(subscription)) => {
            self::read_subscription(subscription, kind, &object.pointer_to("subscription"), problems)
        }
        (None, None) => {
            problems.add(pointer, "must have a token, or for web_push a subscription");
            None
        }
    };
    let app = object.text("app", single_line(255), problems);
    let environment = object.text("environment", single_line(64), problems);
    if let (Some(environment), Some(kind)) = (&environment, kind) {
        let detail = match (kind, environment.as_str()) {
            (ChannelKind::Apns, "production" | "sandbox") => None,
            (ChannelKind::Apns, _) => Some("must be production or sandbox"),
            _ => Some("is allowed only for apns"),
        };
        detail.into_iter().for_each(|detail| problems.add(object.pointer_to("environment"), detail));
    }
    Some(Device { kind: kind?, token: token?, app, environment, id: None })
}

/// Checks a token's format and returns the pointer and detail of any error. Used at device registration, where the
/// token is the whole request and no other delivery depends on it.
#[must_use]
pub fn token_format_error(device: &Device) -> Option<(&'static str, &'static str)> {
    let text = &device.token.0;
    match device.kind {
        ChannelKind::Apns => {
            let is_valid = text.len().is_multiple_of(2) && (16..=200).contains(&text.len());
            let is_valid = is_valid && text.bytes().all(|byte| byte.is_ascii_hexdigit());
            (!is_valid)
                .then_some(("/token", "must be the token in hexadecimal, 16 to 200 digits, without spaces or <>"))
        }
        ChannelKind::WebPush => subscription_format_error(text),
        ChannelKind::Expo => (!belfry_core::message::push_token::is_expo_token(text))
            .then_some(("/token", "must be the result of getExpoPushTokenAsync(), such as ExponentPushToken[…]")),
        _ => text.contains(char::is_whitespace).then_some(("/token", "must not contain white space")),
    }
}

fn subscription_format_error(text: &str) -> Option<(&'static str, &'static str)> {
    let json = serde_json::from_str::<serde_json::Value>(text).ok().filter(serde_json::Value::is_object);
    let Some(json) = json else {
        return Some((
            "/token",
            "is not allowed for web_push; pass the result of PushSubscription.toJSON() in `subscription`",
        ));
    };
    let endpoint = json["endpoint"].as_str().and_then(|endpoint| endpoint.parse::<http::Uri>().ok());
    if !endpoint.is_some_and(|endpoint| endpoint.scheme_str() == Some("https") && endpoint.host().is_some()) {
        return Some(("/subscription/endpoint", "must be an https URL"));
    }
    let decode_key = |name: &str| {
        let text = json["keys"][name].as_str()?.trim_end_matches('=').replace('+', "-").replace('/', "_");
        URL_SAFE_NO_PAD.decode(text).ok()
    };
    if !decode_key("p256dh").is_some_and(|key| key.len() == 65 && key[0] == 4) {
        return Some(("/subscription/keys/p256dh", "must be an uncompressed P-256 point: 65 bytes in base64url"));
    }
    if decode_key("auth").is_none_or(|auth| auth.len() != 16) {
        return Some(("/subscription/keys/auth", "must be 16 bytes in base64url"));
    }
    None
}

fn read_subscription(
    node: &Node<'_>,
    kind: Option<ChannelKind>,
    pointer: &str,
    problems: &mut Problems,
) -> Option<Address> {
    if !matches!(node.value, Value::Object(_)) {
        problems.add(pointer, "must be an object");
        return None;
    }
    if kind.is_some_and(|kind| kind != ChannelKind::WebPush) {
        problems.add(pointer, "is allowed only for web_push");
        return None;
    }
    // Keep only the endpoint and keys: the other fields a browser adds vary over time, and one browser must not become
    // two devices.
    let text = match (node.member("endpoint").and_then(Node::text), node.member("keys")) {
        (Some(endpoint), Some(keys)) => {
            let endpoint = serde_json::Value::from(endpoint);
            format!("{{\"endpoint\":{endpoint},\"keys\":{}}}", to_canonical_json(keys))
        }
        _ => to_canonical_json(node),
    };
    if text.len() > MAX_TOKEN_CHARS {
        problems.add(pointer, format!("must have at most {MAX_TOKEN_CHARS} bytes"));
        return None;
    }
    Some(Address(text))
}

fn read_locale(object: &ObjectReader<'_, '_>, problems: &mut Problems) -> Option<String> {
    let tag = object.text("locale", single_line(35), problems)?;
    if is_language_tag(&tag) {
        return Some(tag);
    }
    problems.add(object.pointer_to("locale"), INVALID_TAG_MESSAGE);
    None
}

fn read_time_zone(object: &ObjectReader<'_, '_>, problems: &mut Problems) -> Option<String> {
    let zone = object.text("time_zone", single_line(64), problems)?;
    // Uses the same time zone database as quiet hours, so any zone accepted here is known there.
    if zone.parse::<Zone>().is_ok() {
        return Some(zone);
    }
    problems.add(object.pointer_to("time_zone"), "must be an IANA time zone such as Europe/Stockholm");
    None
}
