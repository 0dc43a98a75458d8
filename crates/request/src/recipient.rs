//! Parses `to`: the recipient and their addresses.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use belfry_core::message::{Address, Mailbox, PushType, mail};
use belfry_core::ports::recipients::MAX_ATTRIBUTES;
use belfry_domain::ChannelKind;
use belfry_templates::inputs::{Destinations, FrozenDevice};

use super::address;
use super::fields::{FieldProblem, Problems};
use super::json::{Node, Value};
use crate::canonical::to_canonical_json;
use crate::json::{RawJson, child_pointer};
use crate::object::{Field, members, request, require_object};
use crate::rules::{Reader, Rule};
use crate::schema::Kind;
use crate::{closed_sets, rules};

/// Maximum length of an attribute's name, in characters.
pub const MAX_ATTRIBUTE_NAME_CHARS: usize = 64;
/// Maximum length of an attribute's value, in characters.
pub const MAX_ATTRIBUTE_VALUE_CHARS: usize = 2_000;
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

const LOCALE_PATTERN: &str = "^[A-Za-z0-9]{1,8}([-_][A-Za-z0-9]{1,8})*$";

request! {
    /// The recipient and their addresses. At least one address must be usable by a channel.
    pub struct RecipientRequest as Recipient {
        /// Your own id for the recipient; also the address for the inbox channel.
        pub recipient: Option<String> = text(255).then(report_masked),
        /// `ann@example.com` or `Ann Lee <ann@example.com>`. Internationalized names are accepted.
        pub email: Option<Mailbox> = mailbox().example("ann@example.com"),
        /// A phone number in E.164 format.
        pub phone: Option<Address> = phone_number(),
        pub devices: Vec<FrozenDevice> = list(MAX_DEVICES, nested().then(DeviceRequest::validate)),
        /// Sends pushes only to the devices that are registered with this `app`. One in `devices` that names none gets it.
        pub app: Option<String> = text(255),
        /// Sends the push only to the tokens of this Live Activity. It must have `apns.push_type` `liveactivity`.
        pub activity: Option<String> = text(255),
        /// A URL, or `endpoint:` followed by the name of a registered endpoint.
        pub webhook: Option<Address> =
            string(address::parse_webhook_target).doc_pattern("^(https?://|endpoint:)").doc_bounds(..=2048),
        pub chat: Option<String> =
            text(2048).then(report_masked).ensure(address::is_chat_address, address::SLACK_ADDRESS_RULE),
        /// A language tag.
        pub locale: Option<String> = language_tag().doc_pattern(LOCALE_PATTERN),
        /// An IANA time zone.
        pub time_zone: Option<String> = time_zone(),
    }

    /// A recipient's stored details, excluding devices.
    pub struct ProfileRequest as Profile {
        /// The display name, for templates and an email's To header.
        pub name: Option<String> = text(255).example("Ann Lee"),
        /// The URL of the recipient's picture.
        pub avatar_url: Option<String> = text(2048).ensure(is_avatar_url, INVALID_AVATAR_MESSAGE).doc_pattern("^https?://"),
        /// `ann@example.com` or `Ann Lee <ann@example.com>`. Internationalized names are accepted.
        pub email: Option<Mailbox> = mailbox().example("ann@example.com"),
        /// A phone number in E.164 format.
        pub phone: Option<Address> = phone_number(),
        /// A language tag.
        pub locale: Option<String> = language_tag().doc_pattern(LOCALE_PATTERN),
        /// An IANA time zone.
        pub time_zone: Option<String> = time_zone(),
        /// Custom attributes, used to select broadcast audiences. At most 100 and 32 KiB, with names of 1 to 64
        /// characters and values of up to 2,000. Numbers and booleans are stored and returned as text.
        pub attributes: Option<BTreeMap<String, String>> = custom(Kind::ScalarMap, read_attributes),
        /// Orders the writes of this profile, such as the user's `updated_at` in milliseconds. A field that was set or
        /// removed with a higher one stays as it is. Unrelated to a trigger's own `sequence`.
        pub sequence: Option<i64> = integer(),
    }

    /// A push device: a `token` or, for `web_push`, the `subscription` object from the browser.
    pub struct DeviceRequest<'a> as Device {
        pub kind: Option<ChannelKind> = text(16)
            .parse(one_of(&ChannelKind::PUSH, ChannelKind::name, "must be apns, fcm, web_push or expo"))
            .required()
            .doc_as::<closed_sets::DeviceKind>(),
        pub token: Field<String> = text(MAX_TOKEN_CHARS).then(report_masked),
        pub subscription: Field<RawJson<'a>> = raw_object(),
        pub app: Option<String> = text(255),
        pub environment: Option<String> = text(64),
        /// For `apns`: your name for the Live Activity whose token this is. It gets only pushes with that `to.activity`.
        pub activity: Option<String> = text(255),
        /// For `apns`: the only `apns.push_type` that this token gets, such as `voip`. Omit it for the app's ordinary token.
        pub push_type: Option<PushType> = text(16).parse(parse_push_type).doc_as::<closed_sets::DevicePushType>(),
        /// In a registration: the token that this installation last registered, for any user. Another recipient's
        /// device with that token is removed.
        pub previous_token: Option<String> = text(MAX_TOKEN_CHARS),
    }
}

impl From<RecipientRequest> for ParsedRecipient {
    fn from(request: RecipientRequest) -> Self {
        let RecipientRequest { recipient, email, phone, devices, app, activity, webhook, chat, locale, time_zone } =
            request;
        let chat = chat.map(Address);
        let mut to =
            Destinations { recipient, email, phone, devices, app, activity, webhook, chat, ..Destinations::default() };
        for device in to.devices.iter_mut().filter(|device| device.app.is_none()) {
            device.app.clone_from(&to.app);
        }
        Self { to, locale, time_zone }
    }
}

/// Parses a `to` that is not part of a request yet, such as that of an audience's row.
pub fn read_to(node: Option<&Node<'_>>, problems: &mut Problems) -> ParsedRecipient {
    let rule = rules::nested::<RecipientRequest>().required();
    problems.within("to", |problems| rule.read_optional(node, problems)).map(Into::into).unwrap_or_default()
}

/// Reports a masked address. The problem is transient, so that the retry of a request that an earlier release accepted
/// is still recognized as a duplicate.
fn report_masked<T: AsRef<str>>(text: T, problems: &mut Problems) -> Option<T> {
    if address::is_masked(text.as_ref()) {
        problems.add_transient(FieldProblem::new("", address::MASKED_MESSAGE));
    }
    Some(text)
}

pub const INVALID_AVATAR_MESSAGE: &str = "must be an http or https URL, with spaces and quotes percent-encoded";

#[must_use]
pub fn is_avatar_url(text: &str) -> bool {
    let is_web_url = |url: http::Uri| matches!(url.scheme_str(), Some("http" | "https"));
    !text.contains(|c: char| c.is_whitespace() || "\"'<>\\".contains(c)) && text.parse().is_ok_and(is_web_url)
}

fn parse_push_type(name: &str) -> Result<PushType, String> {
    PushType::from_name(name).filter(|push_type| PushType::WITH_OWN_TOKEN.contains(push_type)).ok_or_else(|| {
        let names = closed_sets::variant_names(PushType::WITH_OWN_TOKEN, PushType::name).join(", ");
        format!("must be one of {names}; omit it for the token that gets alerts and background pushes")
    })
}

fn phone_number<'a>() -> Rule<impl Reader<'a, Address>> {
    rules::string(address::parse_phone).doc_pattern("^\\+[1-9][0-9]{6,14}$")
}

/// Parses the name-value attributes by which audiences are selected.
pub fn read_attributes(node: &Node<'_>, problems: &mut Problems) -> Option<BTreeMap<String, String>> {
    require_object(node, problems)?;
    let read_value = |value: &Node<'_>, problems: &mut Problems| match value.value {
        Value::Bool(_) | Value::Number(_) if value.raw.len() <= MAX_ATTRIBUTE_VALUE_CHARS => Some(value.raw.to_owned()),
        Value::Text(_) => rules::multiline_text(MAX_ATTRIBUTE_VALUE_CHARS).read(value, problems),
        _ => problems.check("", Err("must be a string, a number or a boolean")),
    };
    let mut attributes = BTreeMap::new();
    for (name, value) in members(node) {
        let length = name.chars().count();
        if length == 0 || length > MAX_ATTRIBUTE_NAME_CHARS || name.chars().any(char::is_control) {
            problems.add(
                child_pointer("", name),
                format!("must have a name of 1 to {MAX_ATTRIBUTE_NAME_CHARS} characters"),
            );
        } else if let Some(value) = problems.within(name, |problems| read_value(value, problems)) {
            attributes.insert(name.to_owned(), value);
        }
    }
    if attributes.len() > MAX_ATTRIBUTES {
        problems.add("", format!("must have at most {MAX_ATTRIBUTES} members, got {}", attributes.len()));
    }
    Some(attributes)
}

/// An email address, with or without a display name.
pub fn mailbox<'a>() -> Rule<impl Reader<'a, Mailbox>> {
    rules::custom(Kind::String, read_mailbox).doc_bounds(..=512)
}

fn read_mailbox(node: &Node<'_>, problems: &mut Problems) -> Option<Mailbox> {
    let text = rules::require_string(node, problems)?;
    match address::parse_stored_mailbox(text) {
        Ok(mailbox) => {
            // The problem is transient, because an earlier release may have accepted such an address, and a retry of
            // that request must still be recognized as a duplicate.
            if mail::is_address_list(text) {
                problems.add_transient(FieldProblem::new("", mail::ADDRESS_LIST_MESSAGE));
            }
            report_masked(&mailbox.email.0, problems);
            Some(mailbox)
        }
        Err(detail) => {
            problems.add("", if mail::is_address_list(text) { mail::ADDRESS_LIST_MESSAGE } else { detail });
            None
        }
    }
}

impl DeviceRequest<'_> {
    /// Token syntax is left to the provider, so that a malformed token fails only its own delivery, not the whole
    /// request and its other recipients.
    pub fn validate(self, problems: &mut Problems) -> Option<FrozenDevice> {
        let Self { kind, mut token, mut subscription, app, environment, activity, push_type, previous_token } = self;
        if previous_token.is_some() {
            problems.add("/previous_token", "is allowed only when registering a device");
        }
        if activity.is_some() && kind.is_some_and(|kind| kind != ChannelKind::Apns) {
            problems.add("/activity", "is allowed only for apns");
        }
        if push_type.is_some() && kind.is_some_and(|kind| kind != ChannelKind::Apns) {
            problems.add("/push_type", "is allowed only for apns");
        } else if push_type.is_some() && activity.is_some() {
            problems.add("/push_type", "must be omitted with `activity`, whose token gets only that activity's pushes");
        }
        match (kind, environment.as_deref()) {
            (None, _) | (_, None) | (Some(ChannelKind::Apns), Some("production" | "sandbox")) => {}
            (Some(ChannelKind::Apns), _) => problems.add("/environment", "must be production or sandbox"),
            _ => problems.add("/environment", "is allowed only for apns"),
        }
        let token = match (token.is_present(), subscription.is_present()) {
            (true, true) => problems.check("", Err("must have token or subscription, not both")),
            (true, false) => token.take(problems).map(Address),
            (false, true) => {
                let node = Node::from(subscription.take(problems)?);
                problems.check("/subscription", parse_subscription(&node, kind))
            }
            (false, false) => problems.check("", Err("must have a token, or for web_push a subscription")),
        };
        Some(FrozenDevice { kind: kind?, token: token?, app, environment, activity, push_type, id: None })
    }
}

/// Checks a token's format and returns the pointer and detail of any error. Used at device registration, where the
/// token is the whole request and no other delivery depends on it.
#[must_use]
pub fn token_format_error(device: &FrozenDevice) -> Option<(&'static str, &'static str)> {
    let text = &device.token.0;
    match device.kind {
        ChannelKind::Apns => {
            // Apple fixes no length, and Live Activity tokens are longer than device tokens.
            let max_digits = if device.activity.is_some() || device.push_type.is_some() { 512 } else { 200 };
            let is_valid = text.len().is_multiple_of(2) && (16..=max_digits).contains(&text.len());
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

fn parse_subscription(node: &Node<'_>, kind: Option<ChannelKind>) -> Result<Address, String> {
    if kind.is_some_and(|kind| kind != ChannelKind::WebPush) {
        return Err("is allowed only for web_push".into());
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
        return Err(format!("must have at most {MAX_TOKEN_CHARS} bytes"));
    }
    Ok(Address(text))
}
