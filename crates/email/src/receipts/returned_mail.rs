//! Parses returned email: delivery status notifications (RFC 3464, RFC 6533), bounces in free text, feedback reports
//! (RFC 5965), Microsoft's junk reports and SES events that SNS sends by email. No I/O. Any other email, in particular
//! an out-of-office reply, yields no receipt.

use std::borrow::Cow;

use belfry_core::message::Address;
use belfry_core::ports::mail_receipts::{MailReceipt, MailStatus, RecipientStatus};
use mail_parser::{MessageParser, MessagePart, PartKind, html_to_text};
use serde_json::Value;

use super::events::parse_ses;
use super::header_block::HeaderBlock;
use super::notice::{Notice, NoticeOrigin, relevant_text, verdict_from_text};
use super::status::classify_bounce;
use super::tracking::{MARK_HEADER, parse_header};

/// Maximum bytes of an email that are parsed. The report and the original's headers precede the original's body.
pub const MAX_PARSED_BYTES: usize = 256 * 1024;
/// Headers of a returned email that may contain the envelope recipient.
const ENVELOPE_RECIPIENT_HEADERS: [&str; 4] = ["delivered-to", "x-original-to", "envelope-to", "to"];
const STATUS_SUBTYPES: [&str; 2] = ["delivery-status", "global-delivery-status"];
/// MIME subtypes of the part that holds the original email or its headers.
const ORIGINAL_SUBTYPES: [&str; 4] = ["rfc822", "rfc822-headers", "global", "global-headers"];
/// The header that Microsoft adds to the original in a junk report, which has no feedback part.
const JUNK_REPORT_HEADER: &str = "x-hmxmroriginalrecipient";
/// Maximum number of recipients read from a report. Belfry sends each email to one recipient, so any others are
/// forwarding targets.
const MAX_RECIPIENTS: usize = 100;

/// Parses a raw returned email into receipts. Accepts LF or CRLF line endings and truncated input.
#[must_use]
pub fn parse_returned_mail(raw: &[u8]) -> MailReceipt {
    let raw = &raw[..raw.len().min(MAX_PARSED_BYTES)];
    let mail = MessageParser::new().parse(raw);
    let parts = &Vec::from_iter(mail.iter().flat_map(|mail| mail.root().parts()));
    let feedback_fields = HeaderBlock::parse_first(&part_contents(parts, &["feedback-report"]));
    let original_bytes = part_contents(parts, &ORIGINAL_SUBTYPES);
    let original_headers = HeaderBlock::parse_first(&original_bytes);
    let top_headers = HeaderBlock::parse_first(raw);
    let body = body_text(parts);
    if let Some(receipt) = parse_sns_email(&top_headers, &body) {
        return receipt;
    }
    let attached = parse_header(original_headers.get(MARK_HEADER));
    let quoted = find_quoted_header(&body);
    let mark = (ENVELOPE_RECIPIENT_HEADERS.iter().find_map(|name| top_headers.find_mark(name)))
        .or(attached.mark)
        .or_else(|| feedback_fields.find_mark("original-mail-from"))
        .or_else(|| original_headers.find_mark("return-path"))
        .or(quoted.mark);
    let sealed_origin = if attached.mark.is_some() { attached.sealed_origin } else { quoted.sealed_origin };
    let origin = NoticeOrigin {
        headers: &top_headers,
        subject: mail.as_ref().and_then(|mail| mail.subject()).unwrap_or_default(),
        has_attached_email: !original_bytes.is_empty(),
    };
    let status_blocks = HeaderBlock::parse_all(&status_part(parts, &origin));
    let notice = Notice::new(&body, origin);
    let mut statuses = parse_recipient_statuses(&status_blocks, &notice);
    let complaint = RecipientStatus { recipient: None, status: MailStatus::Complained };
    match feedback_fields.first_token("feedback-type").as_str() {
        "abuse" | "fraud" | "opt-out" | "other" => statuses.push(complaint),
        "" if statuses.is_empty() => {
            let is_junk_report = !original_headers.get(JUNK_REPORT_HEADER).is_empty();
            statuses = if is_junk_report { vec![complaint] } else { notice.bounces() };
        }
        _ => {}
    }
    MailReceipt { mark, sealed_origin, statuses, is_returned_mail: true, ..MailReceipt::default() }
}

/// Parses an SES event from an SNS subscription with the protocol `email` or `email-json`. As with any returned email,
/// only the tracking mark authenticates it.
fn parse_sns_email(headers: &HeaderBlock, body: &str) -> Option<MailReceipt> {
    if !headers.get("from").contains("@sns.amazonaws.com") {
        return None;
    }
    // Rejoin long lines that Sendmail broke with `!`. Then parse only the first JSON value, because a footer follows
    // it.
    let body = body.replace("\r\n", "\n").replace("!\n ", "");
    let json = serde_json::Deserializer::from_str(&body).into_iter::<Value>().next()?.ok()?;
    let event = json["Message"].as_str().map_or_else(|| json.to_string(), str::to_owned);
    let receipt = parse_ses(event.as_bytes()).pop()?;
    Some(MailReceipt { provider_ref: None, is_returned_mail: true, ..receipt })
}

/// Returns the report's status part. Some gateways attach the report to a notice of their own, so an attached email is
/// searched too, but only if a mail system sent it. A report that a person forwards is ignored.
fn status_part<'a>(parts: &[MessagePart<'a>], origin: &NoticeOrigin<'_>) -> Cow<'a, [u8]> {
    let top_level_status = part_contents(parts, &STATUS_SUBTYPES);
    match parts.iter().find_map(MessagePart::nested) {
        Some(attached_email) if top_level_status.is_empty() && origin.is_mail_system() => {
            part_contents(&Vec::from_iter(attached_email.parts()), &STATUS_SUBTYPES)
        }
        _ => top_level_status,
    }
}

/// Returns the contents of the first part with one of these MIME subtypes, or an empty slice.
fn part_contents<'a>(parts: &[MessagePart<'a>], subtypes: &[&str]) -> Cow<'a, [u8]> {
    parts.iter().find(|part| has_subtype(part, subtypes)).map(MessagePart::decoded).unwrap_or_default()
}

fn has_subtype(part: &MessagePart<'_>, subtypes: &[&str]) -> bool {
    let subtype = part.content_type().and_then(|content_type| content_type.subtype()).unwrap_or_default();
    subtypes.iter().any(|candidate| candidate.eq_ignore_ascii_case(subtype))
}

/// Returns the first part that has text, preferring plain text to HTML. A multipart body with a broken boundary is
/// plain text.
fn body_text<'a>(parts: &[MessagePart<'a>]) -> Cow<'a, str> {
    let mut html = None;
    for part in parts.iter().filter(|part| !has_subtype(part, &ORIGINAL_SUBTYPES)) {
        match (part.kind(), part.text()) {
            (PartKind::Text, Some(text)) if !text.trim().is_empty() => return text,
            (PartKind::Html, text) => html = html.or(text),
            _ => {}
        }
    }
    Cow::Owned(html_to_text(&html.unwrap_or_default()))
}

/// Finds the tracking mark in a bounce that quotes the original email's headers in its text.
fn find_quoted_header(body: &str) -> MailReceipt {
    let is_mark =
        |line: &str| line.split_once(':').is_some_and(|(name, _)| name.trim().eq_ignore_ascii_case(MARK_HEADER));
    let mut lines = body.lines().skip_while(|line| !is_mark(line));
    let first_line = lines.next().and_then(|line| line.split_once(':')).map(|(_, value)| value);
    let folded_lines = lines.take_while(|line| line.split_whitespace().count() == 1 && !line.contains(':'));
    parse_header(&Vec::from_iter(first_line.into_iter().chain(folded_lines)).join(" "))
}

/// Parses the per-recipient blocks of a delivery status notification.
fn parse_recipient_statuses(blocks: &[HeaderBlock], notice: &Notice<'_>) -> Vec<RecipientStatus> {
    let recipients: Vec<(&HeaderBlock, &str)> =
        blocks.iter().filter_map(|fields| Some((fields, recipient_address(fields)?))).take(MAX_RECIPIENTS).collect();
    let parse_status = |&(fields, address): &(&HeaderBlock, &str)| {
        let status = match fields.first_token("action").as_str() {
            "failed" | "failure" | "expired" => {
                let explanation = if recipients.len() == 1 { notice.text() } else { notice.text_about(address) };
                // A notice often lists every possible cause, so the server's diagnostic is preferred.
                let (status, diagnostic) = (fields.get("status"), fields.get("diagnostic-code"));
                let explanation = relevant_text(explanation, Some(address), &[status, diagnostic]);
                let explanation = explanation.as_str();
                let verdict = verdict_from_text(&[status, diagnostic, explanation].join("\n"));
                classify_bounce(verdict, &[status, if diagnostic.is_empty() { explanation } else { diagnostic }])
            }
            "delivered" => MailStatus::Delivered,
            "delayed" | "relayed" | "expanded" => MailStatus::Accepted,
            _ => return None,
        };
        Some(RecipientStatus { recipient: Some(Address(address.to_owned())), status })
    };
    recipients.iter().filter_map(parse_status).collect()
}

/// Returns the address in a field such as `Final-Recipient: rfc822; ann@example.com`.
fn recipient_address(fields: &HeaderBlock) -> Option<&str> {
    let field = fields.get_all("final-recipient").chain(fields.get_all("original-recipient")).next()?;
    let address = field.split_once(';').map_or(field, |(_, address)| address).split_whitespace().next()?;
    Some(address.trim_matches(['<', '>']))
}
