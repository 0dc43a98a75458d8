//! Parses an email received over SMTP. It is taken apart and rebuilt, with one copy for each envelope recipient.

mod ascii_labels;
mod body;
mod content;
mod inline_images;
mod preserved_headers;
pub(super) mod relayed_headers;
#[cfg(test)]
mod tests;

use belfry_accept::plan::{idempotency_key_error, parse_traceparent};
use belfry_accept::request::MAX_NAME_CHARS;
use belfry_core::policy::integrations::{Destination, SmtpRules};
use belfry_domain::timeline::EntryPoint;
use belfry_request::address;
use mail_parser::{AddressList, Mailbox, Message};
use serde_json::{Map, Value, json};

use self::content::EmailContent;
use super::{Addressee, IntegrationMessage, mime, to_single_line};

const BELFRY_HEADER_PREFIX: &str = "x-belfry-";
/// `X-Belfry-` headers that become the request members of the same name.
const REQUEST_FIELD_HEADERS: [&str; 4] = ["class", "reference", "group", "scope"];

/// Parses an email. `fallback_key` is used if the email has no key and the rules allow that.
///
/// # Errors
/// The reason why the email is permanently rejected. It never quotes the email.
pub fn parse_email(
    raw: &[u8],
    envelope_recipients: &[String],
    rules: &SmtpRules,
    fallback_key: String,
) -> Result<IntegrationMessage, &'static str> {
    let message = mime::parse(raw)
        .ok_or("the message has no header, or has more than 1,000 parts, 64 levels or 1 MiB of headers")?;
    let relabelled = ascii_labels::relabel_headers(&message);
    let message = relabelled.as_deref().and_then(mime::parse).unwrap_or(message);
    let header = |name: &str| {
        let mut matching_headers =
            raw_headers(&message).filter(|(header_name, _)| header_name.eq_ignore_ascii_case(name));
        matching_headers.next().map(|(_, value)| to_single_line(value)).filter(|text| !text.is_empty())
    };
    let is_known_suffix = |name: &str| REQUEST_FIELD_HEADERS.contains(&name) || ["key", "recipient"].contains(&name);
    if raw_headers(&message).any(|(name, _)| {
        name.to_lowercase().strip_prefix(BELFRY_HEADER_PREFIX).is_some_and(|suffix| !is_known_suffix(suffix))
    }) {
        return Err("unknown X-Belfry- header; must be one of Key, Class, Reference, Group, Scope and Recipient");
    }
    let explicit_key = header("x-belfry-key").or_else(|| header("idempotency-key"));
    if explicit_key.as_deref().and_then(idempotency_key_error).is_some() {
        return Err("X-Belfry-Key must have 1 to 255 visible ASCII characters");
    }
    let key = explicit_key.or_else(|| message.message_id().map(to_single_line).filter(|id| !id.is_empty()));
    if key.is_none() && rules.require_key {
        return Err("a Message-ID or an X-Belfry-Key header is required, so that duplicates can be detected");
    }
    let recipient = header("x-belfry-recipient");
    if recipient.is_some() && envelope_recipients.len() > 1 {
        return Err("X-Belfry-Recipient identifies one recipient, but the message has several recipients");
    }
    let request_fields = request_fields(rules, key.as_deref(), header);
    let EmailContent { fields: mut content, fingerprint_json } = content::extract(&message)?;
    content.extend(sender_fields(&message));
    content.extend(preserved_headers::collect(&message));
    let to_addressee = |email: &String| {
        let mut visible_addresses = [message.to(), message.cc(), message.bcc()].into_iter().flat_map(header_addresses);
        let name = visible_addresses
            .find(|entry| entry.address().is_some_and(|address| address.eq_ignore_ascii_case(email)))
            .and_then(|entry| entry.name())
            .filter(|name| mime::is_decoded(name));
        Addressee {
            destination: Destination::Email(email.clone()),
            name: name.map(str::to_owned),
            recipient: recipient.clone(),
        }
    };
    Ok(IntegrationMessage {
        key: format!("smtp {}", key.unwrap_or(fallback_key)),
        via: EntryPoint::Smtp,
        traceparent: header("traceparent").and_then(|text| parse_traceparent(&text)),
        request_fields,
        fingerprint_json,
        content,
        relayed: rules.keep_headers.then(|| relayed_headers::collect(&message)),
        to: envelope_recipients.iter().map(to_addressee).collect(),
    })
}

/// Returns the top-level members of the request. `header` returns a header's value.
fn request_fields(rules: &SmtpRules, key: Option<&str>, header: impl Fn(&str) -> Option<String>) -> Map<String, Value> {
    let mut fields = Map::from_iter([("class".to_owned(), json!(rules.class))]);
    fields.extend(key.filter(|text| text.len() <= MAX_NAME_CHARS).map(|key| ("reference".to_owned(), json!(key))));
    for name in REQUEST_FIELD_HEADERS {
        fields.extend(header(&format!("{BELFRY_HEADER_PREFIX}{name}")).map(|value| (name.to_owned(), json!(value))));
    }
    fields
}

/// Returns each header's name and value as written, without those that are not UTF-8.
fn raw_headers<'m>(message: &'m Message<'_>) -> impl Iterator<Item = (&'m str, &'m str)> {
    message.headers().iter().filter_map(|header| Some((header.raw_name(), str::from_utf8(header.raw_value()).ok()?)))
}

fn header_addresses(header: Option<AddressList<'_>>) -> impl Iterator<Item = Mailbox<'_>> {
    header.into_iter().flat_map(|list| list.mailboxes())
}

/// Returns the `from` and `reply_to` content fields.
fn sender_fields(message: &Message<'_>) -> Map<String, Value> {
    let mailboxes = |header: Option<AddressList<'_>>| -> Vec<String> {
        header_addresses(header)
            .filter_map(|entry| Some(mime::format_mailbox(entry.name(), entry.address()?)))
            .collect()
    };
    let mut fields = Map::from_iter([("reply_to".to_owned(), json!(mailboxes(message.reply_to())))]);
    // Cron sends from plain `root`, which is not a valid address. The provider's default sender is used then.
    let from = mailboxes(message.from()).into_iter().find(|mailbox| address::parse_mailbox(mailbox).is_ok());
    fields.extend(from.map(|from| ("from".to_owned(), json!(from))));
    fields
}
