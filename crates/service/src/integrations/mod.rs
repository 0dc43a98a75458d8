//! Converts messages from integrations (SMTP, Apprise, Alertmanager) into requests for the accept path. Each
//! destination gets its own notification, so a retry sends only to the remaining destinations, and destinations succeed
//! or fail independently.

pub mod alerts;
pub mod apprise;
mod dedup_window;
pub mod mail;
mod markdown;
mod mime;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use belfry_accept::plan::{Arrival, derive_notification_id};
use belfry_accept::stored_recipients::RequestContext;
use belfry_accept::{Candidate, DerivedIntent, Intake};
use belfry_core::platform::Platform;
use belfry_core::policy::integrations::Destination;
use belfry_core::ports::StoreError;
use belfry_domain::timeline::EntryPoint;
use belfry_domain::{ChannelKind, hex, sha256};
use belfry_request::caller::Caller;
use belfry_request::canonical::fingerprint;
use belfry_request::{address, json};
use belfry_templates::inputs::RelayedHeaders;
use serde_json::{Map, Value, json};

use self::dedup_window::DedupWindows;

/// Maximum length of an SMS, in characters: two segments.
const MAX_SMS_CHARS: usize = 300;
/// Maximum length of a chat message, in characters, based on Discord's limit.
const MAX_CHAT_CHARS: usize = 1_900;
/// Number of characters that fit in a push notification in any writing system.
const MAX_PUSH_CHARS: usize = 600;
/// Maximum length of a title, in characters: that of a subject line.
const MAX_TITLE_CHARS: usize = 200;
const EMAIL_CONTENT_FIELDS: [&str; 9] =
    ["from", "reply_to", "subject", "text", "html", "headers", "raw_headers", "attachments", "alternatives"];

/// A message received by an integration, addressed to one or more destinations.
pub struct IntegrationMessage {
    /// Idempotency key of the whole message; each destination's key derives from it.
    pub key: String,
    pub via: EntryPoint,
    pub traceparent: Option<String>,
    /// Top-level members of the notification request: `class`, `reference` and so on.
    pub request_fields: Map<String, Value>,
    /// Content for all channels; each destination gets the parts that apply to it.
    pub content: Map<String, Value>,
    /// The parts that must be equal in a duplicate, as JSON. Not the whole message: relays add headers, and redundant
    /// senders differ in their links.
    pub fingerprint_json: String,
    /// The headers that each copy of an email keeps, if the SMTP server acts as a relay.
    pub relayed: Option<RelayedHeaders>,
    pub to: Vec<Addressee>,
}

pub struct Addressee {
    pub destination: Destination,
    /// Display name for email.
    pub name: Option<String>,
    /// Id of the recipient who owns the address.
    pub recipient: Option<String>,
}

impl From<Destination> for Addressee {
    fn from(destination: Destination) -> Self {
        let recipient = if let Destination::Recipient(id) = &destination { Some(id.clone()) } else { None };
        Self { destination, name: None, recipient }
    }
}

impl Addressee {
    /// Returns the destination's kind and normalised address, which do not depend on spelling.
    fn normalized_destination(&self) -> (&'static str, String) {
        match &self.destination {
            Destination::Email(email) => ("email", address::normalize(ChannelKind::Email, email).into_owned()),
            Destination::Phone(phone) => ("sms", phone.clone()),
            Destination::Recipient(recipient) => ("recipient", recipient.clone()),
            Destination::Chat(chat) => ("chat", chat.clone()),
            Destination::Webhook(url) => ("webhook", url.clone()),
        }
    }
}

impl IntegrationMessage {
    /// Returns everything that distinguishes this message from others, for deduplication when it has no key.
    #[must_use]
    pub fn content_identity(&self) -> String {
        let destinations: BTreeSet<_> = self.to.iter().map(Addressee::normalized_destination).collect();
        json!([self.fingerprint_json, self.content.get("webhook").map(|webhook| &webhook["type"]), destinations])
            .to_string()
    }

    /// Approximate size of the copy for one destination, in bytes.
    #[must_use]
    pub fn approximate_size(&self) -> usize {
        let attachments = self.content.get("attachments").and_then(Value::as_array).into_iter().flatten();
        let alternatives = self.content.get("alternatives").and_then(Value::as_array).into_iter().flatten();
        let mailboxes = self.relayed.iter().flat_map(|relayed| relayed.to.iter().chain(&relayed.cc));
        let mailbox_texts = mailboxes.flat_map(|mailbox| mailbox.name.iter().chain([&mailbox.email.0]));
        let references = self.relayed.iter().flat_map(|relayed| &relayed.original.references);
        self.content
            .values()
            .chain(alternatives.map(|alternative| &alternative["text"]))
            .chain(attachments.map(|attachment| &attachment["base64"]))
            .filter_map(Value::as_str)
            .chain(mailbox_texts.chain(references).map(String::as_str))
            .map(str::len)
            .sum()
    }

    fn to_request(&self, addressee: &Addressee) -> Value {
        let mut body = self.request_fields.clone();
        let (mut to, channel, content_field_names): (_, _, &[&str]) = match &addressee.destination {
            Destination::Email(email) => (
                json!({"email": mime::format_mailbox(addressee.name.as_deref(), email)}),
                Some("email"),
                &EMAIL_CONTENT_FIELDS,
            ),
            Destination::Phone(phone) => (json!({"phone": phone}), Some("sms"), &["sms"]),
            Destination::Chat(chat) => (json!({"chat": chat}), Some("chat"), &["chat"]),
            Destination::Webhook(url) => (json!({"webhook": url}), Some("webhook"), &["webhook"]),
            Destination::Recipient(_) => (json!({}), None, &["subject", "text", "html", "attachments", "sms", "push"]),
        };
        if let Some(recipient) = &addressee.recipient {
            to["recipient"] = recipient.as_str().into();
        }
        let content_field = |name: &&str| {
            let field = if *name == "chat" { "text" } else { name };
            Some((field.to_owned(), self.content.get(*name)?.clone()))
        };
        body.insert("content".into(), Value::Object(content_field_names.iter().filter_map(content_field).collect()));
        body.insert("to".into(), to);
        body.extend(channel.map(|channel| ("channels".to_owned(), json!([channel]))));
        body.into()
    }
}

/// Prepares the notifications for a message that an integration received.
#[derive(Clone)]
pub struct IntegrationService {
    pub(crate) platform: Arc<Platform>,
    pub(crate) intake: Arc<dyn Intake>,
}

impl IntegrationService {
    /// Validates and plans the copy for one destination. Does no I/O.
    ///
    /// # Errors
    /// Only because of a bug in Belfry.
    pub async fn prepare_copy(
        &self,
        context: RequestContext<'_>,
        message: &IntegrationMessage,
        addressee: &Addressee,
    ) -> Result<Candidate, StoreError> {
        let (kind, destination) = addressee.normalized_destination();
        // The hash is keyed, so that nobody can test guessed addresses against a notification id.
        let destination_hash =
            hex(&self.platform.secret.hash(&[b"destination", kind.as_bytes(), destination.as_bytes()]));
        // The key contains a space, so it cannot collide with an Idempotency-Key.
        let key = format!("{} {destination_hash}", message.key);
        let arrival = Arrival { key, via: message.via, traceparent: message.traceparent.clone() };
        let request = message.to_request(addressee).to_string();
        let parse =
            |text| json::parse(text).map_err(|_| StoreError::Corrupt("an integration built an invalid request".into()));
        let message_fingerprint =
            fingerprint(&self.platform.secret, &parse(message.fingerprint_json.as_bytes())?, None);
        let id = derive_notification_id(context.caller, &arrival.key, None);
        let relayed =
            message.relayed.as_ref().map(|headers| mail::relayed_headers::for_recipient(headers, &destination));
        let intent = DerivedIntent::Copy { id, arrival: &arrival, relayed: relayed.as_ref() };
        let candidate = self.intake.prepare_derived(intent, context, &parse(request.as_bytes())?).await;
        let planned = candidate.into_planned().map(|mut new_notification| {
            new_notification.notification.fingerprint = message_fingerprint.clone();
            new_notification
        });
        Ok(Candidate::from_derived_intent(id, message.via, message_fingerprint, planned))
    }

    /// Returns an idempotency key that stays the same, on any node, for the same `content` about the same `subject`
    /// while its deduplication window lasts. Fixed time buckets would separate a retry from its first copy
    /// at each boundary.
    ///
    /// # Errors
    /// [`StoreError`]: safe to retry.
    pub async fn dedup_window_key(
        &self,
        caller: &Caller,
        (subject, content): (&str, &str),
        window: Duration,
    ) -> Result<String, StoreError> {
        let [subject, content] =
            [subject, content].map(|text| hex(&self.platform.secret.hash(&[b"occasion", text.as_bytes()])));
        let (document_key, now) =
            (caller.owner().document_key("occasions", &[&caller.namespace, &subject]), self.platform.clock.now());
        let find_window_start =
            |stored: &mut Option<DedupWindows>| stored.get_or_insert_default().find_or_open(&content, now, window);
        Ok(format!("{content}/{}", self.platform.vault.update(document_key.into(), find_window_start).await?.0))
    }

    /// Returns a random key, for a message that cannot be deduplicated.
    #[must_use]
    pub fn random_idempotency_key(&self) -> String {
        format!("once {:016x}{:016x}", self.platform.rng.next_u64(), self.platform.rng.next_u64())
    }
}

/// Returns a JSON object with the hash of each part of `content` that identifies a message.
fn content_hashes_json(content: &Map<String, Value>) -> String {
    let hash_part = |name: &str| {
        let part = content.get(name)?.to_string();
        Some((name.to_owned(), Value::from(hex(&sha256(part)))))
    };
    Value::Object(["subject", "text", "html", "attachments"].into_iter().filter_map(hash_part).collect()).to_string()
}

/// Builds content for every channel from a title and a text. `kind` is Apprise's `type`.
fn content_for_all_channels(title: &str, text: &str, message_type: &str) -> Map<String, Value> {
    let (title, text) = (to_single_line(title), strip_control_chars(text));
    let full_text = [title.as_str(), text.as_str()].join("\n").trim().to_owned();
    let subject = truncate(&to_single_line(full_text.lines().next().unwrap_or_default()), MAX_TITLE_CHARS);
    let body = if text.trim().is_empty() { &full_text } else { &text };
    let parts = [
        ("sms", json!(truncate(&full_text, MAX_SMS_CHARS))),
        ("chat", json!(truncate(&full_text, MAX_CHAT_CHARS))),
        ("push", json!({"title": subject, "body": truncate(body, MAX_PUSH_CHARS)})),
        ("webhook", json!({"title": title, "body": text, "type": message_type})),
        ("subject", json!(subject)),
        ("text", json!(body)),
    ];
    parts.into_iter().map(|(name, part)| (name.to_owned(), part)).collect()
}

/// Removes control characters other than line breaks and tabs. Programs often include terminal escape codes in their
/// reports.
fn strip_control_chars(text: &str) -> String {
    text.replace(|character: char| character.is_control() && !matches!(character, '\n' | '\r' | '\t'), "")
}

fn to_single_line(text: &str) -> String {
    join_with_spaces(strip_control_chars(text).split_whitespace())
}

/// Joins words without first collecting them, since a vector of short words would use many times their size in memory.
fn join_with_spaces(words: impl Iterator<Item = impl AsRef<str>>) -> String {
    let mut joined = String::new();
    for (index, word) in words.enumerate() {
        joined.extend([if index == 0 { "" } else { " " }, word.as_ref()]);
    }
    joined
}

/// Truncates with three dots. An ellipsis character would double the number of SMS segments.
fn truncate(text: &str, max_chars: usize) -> String {
    match text.chars().nth(max_chars) {
        Some(_) => text.chars().take(max_chars - 3).chain("...".chars()).collect(),
        None => text.to_owned(),
    }
}
