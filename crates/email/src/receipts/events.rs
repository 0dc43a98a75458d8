//! Parses providers' events after they have been verified. No I/O. Unknown events are ignored, because providers add
//! new ones and rejecting one would make the provider resend the whole batch for a day.

use belfry_core::crypto::tracked_links::is_exempt;
use belfry_core::message::Address;
use belfry_core::policy::bounces::{is_ses_auto_reply, is_ses_unsent_complaint};
use belfry_core::ports::mail_receipts::{MailReceipt, MailReceiptError, MailStatus, RecipientStatus};
use belfry_core::text::strip_bom;
use belfry_domain::{Reason, ReasonCode};
use serde_json::Value;

use super::status::{BounceVerdict, classify_bounce};
use super::tracking::{MARK_HEADER, metadata_as_header, parse_header};

const MAX_PROVIDER_REF_LEN: usize = 128;
const SES_UNSENT_SUBTYPES: [&str; 4] =
    ["OnAccountSuppressionList", "OnTenantSuppressionList", "EmailValidationSuppressed", "UnsubscribedRecipient"];

fn str_or_empty(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn array_items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn parse_json(body: &[u8]) -> Value {
    serde_json::from_slice(strip_bom(body)).unwrap_or_default()
}

fn recipient_status(recipient: &Value, status: MailStatus) -> RecipientStatus {
    // SES may report the recipient with a display name, such as `Ann <ann@example.com>`.
    let address = str_or_empty(recipient).rsplit('<').next().unwrap_or_default().trim().trim_end_matches('>');
    RecipientStatus { recipient: Some(Address(address.to_owned())).filter(|parsed| !parsed.0.is_empty()), status }
}

/// Whether a provider's message id may be stored. It is shown in the timeline, so it must not be an address.
pub(crate) fn is_valid_provider_ref(id: &str) -> bool {
    (1..=MAX_PROVIDER_REF_LEN).contains(&id.len())
        && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-+=".contains(&byte))
}

/// Returns the value of [`MARK_HEADER`], from the echoed metadata or else from a list of headers that have a `name` and
/// a `value`.
fn find_tracking(metadata: &Value, headers: &Value) -> String {
    let header = array_items(headers).find(|header| str_or_empty(&header["name"]).eq_ignore_ascii_case(MARK_HEADER));
    let from_header = || header.map(|header| str_or_empty(&header["value"]).to_owned());
    Some(metadata_as_header(metadata)).filter(|value| !value.is_empty()).or_else(from_header).unwrap_or_default()
}

/// Returns the status of an email that the provider accepted and then dropped because of the account's quota.
const fn quota_exceeded() -> MailStatus {
    MailStatus::Bounced(Reason::new(ReasonCode::QuotaExceeded))
}

/// A provider also rewrites the links that Belfry would not, such as the one to unsubscribe.
fn click_status(url: &Value) -> Option<MailStatus> {
    (!is_exempt(str_or_empty(url))).then_some(MailStatus::Clicked)
}

fn build_receipt(
    tracking: &str,
    provider_message_id: &Value,
    statuses: impl IntoIterator<Item = RecipientStatus>,
) -> MailReceipt {
    let provider_message_id = str_or_empty(provider_message_id);
    MailReceipt {
        provider_ref: is_valid_provider_ref(provider_message_id).then(|| provider_message_id.to_owned()),
        statuses: statuses.into_iter().collect(),
        ..parse_header(tracking)
    }
}

/// Parses the `Message` of an SNS notification, which is either a configuration set event or an identity notification.
#[must_use]
pub fn parse_ses(message: &[u8]) -> Vec<MailReceipt> {
    let event = parse_json(message);
    let Some(event_type) = event["eventType"].as_str().or(event["notificationType"].as_str()) else {
        return Vec::new();
    };
    let (mail, bounce) = (&event["mail"], &event["bounce"]);
    let for_all_recipients = |status| vec![RecipientStatus { recipient: None, status }];
    let statuses = match event_type {
        "Send" | "DeliveryDelay" => for_all_recipients(MailStatus::Accepted),
        "Delivery" => array_items(&event["delivery"]["recipients"])
            .map(|recipient| recipient_status(recipient, MailStatus::Delivered))
            .collect(),
        "Open" => for_all_recipients(MailStatus::Opened),
        "Click" => click_status(&event["click"]["link"]).map(for_all_recipients).unwrap_or_default(),
        "Reject" => for_all_recipients(classify_bounce(BounceVerdict::Blocked, &[])),
        "Bounce" => {
            let verdict = match (str_or_empty(&bounce["bounceType"]), str_or_empty(&bounce["bounceSubType"])) {
                // SES did not attempt delivery. This is not a hard bounce, because its suppression lists also contain
                // recipients who complained and its address validation is heuristic.
                (_, subtype) if SES_UNSENT_SUBTYPES.contains(&subtype) => BounceVerdict::Blocked,
                ("Permanent", _) => BounceVerdict::Hard,
                ("Transient", _) => BounceVerdict::Soft,
                _ => BounceVerdict::Unspecified,
            };
            let is_real_bounce = |recipient: &&Value| !is_ses_auto_reply(bounce, [*recipient]);
            let bounce_status = |recipient: &Value| {
                classify_bounce(
                    verdict,
                    &[str_or_empty(&recipient["status"]), str_or_empty(&recipient["diagnosticCode"])],
                )
            };
            array_items(&bounce["bouncedRecipients"])
                .filter(is_real_bounce)
                .map(|recipient| recipient_status(&recipient["emailAddress"], bounce_status(recipient)))
                .collect()
        }
        "Complaint" if is_ses_unsent_complaint(&event["complaint"]) => {
            for_all_recipients(classify_bounce(BounceVerdict::Blocked, &[]))
        }
        "Complaint"
            if !matches!(str_or_empty(&event["complaint"]["complaintFeedbackType"]), "not-spam" | "auth-failure") =>
        {
            for_all_recipients(MailStatus::Complained)
        }
        _ => Vec::new(),
    };
    vec![build_receipt(&find_tracking(&mail["tags"], &mail["headers"]), &mail["messageId"], statuses)]
}

/// Whether this is an identity notification about a bounce or complaint that omits the email's headers, as SES does by
/// default. The tracking mark is in those headers.
pub(super) fn is_ses_failure_without_headers(message: &[u8]) -> bool {
    let event = parse_json(message);
    matches!(str_or_empty(&event["notificationType"]), "Bounce" | "Complaint")
        && event["mail"]["headers"].is_null()
        && event["mail"]["tags"].is_null()
}

/// Parses a batch of SendGrid events.
///
/// # Errors
/// [`MailReceiptError::Unreadable`] if the body does not have the provider's format.
pub fn parse_sendgrid(body: &[u8]) -> Result<Vec<MailReceipt>, MailReceiptError> {
    let Value::Array(events) = parse_json(body) else {
        return Err(MailReceiptError::Unreadable("a JSON array of events"));
    };
    let parse_event = |event: &Value| {
        let diagnostics = [str_or_empty(&event["status"]), str_or_empty(&event["reason"])];
        let status = match (str_or_empty(&event["event"]), str_or_empty(&event["type"])) {
            ("processed" | "deferred", _) => Some(MailStatus::Accepted),
            ("delivered", _) => Some(MailStatus::Delivered),
            ("bounce", "blocked") => Some(classify_bounce(BounceVerdict::Blocked, &diagnostics)),
            ("bounce", "expired") => Some(classify_bounce(BounceVerdict::Soft, &diagnostics)),
            ("bounce", _) => Some(classify_bounce(BounceVerdict::Hard, &diagnostics)),
            ("dropped", _) if matches!(diagnostics[1], "Bounced Address" | "Invalid") => {
                Some(classify_bounce(BounceVerdict::Hard, &[]))
            }
            ("dropped", _) if diagnostics[1] == "Recipient List over Package Quota" => Some(quota_exceeded()),
            ("dropped", _) => Some(classify_bounce(BounceVerdict::Blocked, &[])),
            ("unsubscribe" | "group_unsubscribe", _) => Some(MailStatus::Unsubscribed),
            ("open", _) => Some(MailStatus::Opened),
            ("click", _) => click_status(&event["url"]),
            ("spamreport", _) => Some(MailStatus::Complained),
            _ => None,
        };
        // The part before the first dot is the id from the server's reply to the end of SMTP DATA.
        let provider_message_id = str_or_empty(&event["sg_message_id"]).split('.').next().into();
        let status = status.map(|status| recipient_status(&event["email"], status));
        let receipt = build_receipt(&metadata_as_header(event), &provider_message_id, status);
        MailReceipt { event_id: str_or_empty(&event["sg_event_id"]).to_owned(), ..receipt }
    };
    Ok(events.iter().map(parse_event).collect())
}

/// Parses a Postmark event.
///
/// # Errors
/// As for [`parse_sendgrid`].
pub fn parse_postmark(body: &[u8]) -> Result<Vec<MailReceipt>, MailReceiptError> {
    let event = parse_json(body);
    let record_type =
        event["RecordType"].as_str().ok_or(MailReceiptError::Unreadable("a JSON object with a RecordType"))?;
    let bounce_status = |verdict| Some(classify_bounce(verdict, &[str_or_empty(&event["Details"])]));
    let status = match (record_type, str_or_empty(&event["Type"])) {
        ("Delivery", _) => Some(MailStatus::Delivered),
        ("Open", _) => Some(MailStatus::Opened),
        ("Click", _) => click_status(&event["OriginalLink"]),
        ("SpamComplaint", _) | ("Bounce", "SpamComplaint") => Some(MailStatus::Complained),
        ("SubscriptionChange", _) if is_postmark_unsubscribe(&event) => Some(MailStatus::Unsubscribed),
        ("Bounce", "HardBounce" | "BadEmailAddress") => bounce_status(BounceVerdict::Hard),
        ("Bounce", "SoftBounce" | "DnsError") => bounce_status(BounceVerdict::Soft),
        ("Bounce", "Transient") => Some(MailStatus::Accepted),
        // A `SpamNotification` comes from a filter, not from a person, so it is not a complaint.
        ("Bounce", "Blocked" | "SpamNotification" | "DMARCPolicy" | "ManuallyDeactivated" | "SMTPApiError") => {
            bounce_status(BounceVerdict::Blocked)
        }
        _ => None,
    };
    let recipient = event.get("Email").unwrap_or(&event["Recipient"]);
    let status = status.map(|status| recipient_status(recipient, status));
    let receipt = build_receipt(&metadata_as_header(&event["Metadata"]), &event["MessageID"], status);
    Ok(vec![MailReceipt { event_id: str_or_empty(&event["ChangedAt"]).to_owned(), ..receipt }])
}

/// Whether a subscription change is the recipient's own opt-out. Bounces and complaints have their own events.
fn is_postmark_unsubscribe(event: &Value) -> bool {
    event["SuppressSending"] == true
        && event["SuppressionReason"] == "ManualSuppression"
        && event["Origin"] == "Recipient"
}

/// Parses a Mailgun event.
///
/// # Errors
/// As for [`parse_sendgrid`].
pub fn parse_mailgun(body: &[u8]) -> Result<Vec<MailReceipt>, MailReceiptError> {
    let payload = parse_json(body);
    let event = &payload["event-data"];
    let event_type =
        event["event"].as_str().ok_or(MailReceiptError::Unreadable("a JSON object with event-data.event"))?;
    let delivery_status = &event["delivery-status"];
    let reply_code = delivery_status["code"].as_u64().map(|code| code.to_string()).unwrap_or_default();
    let status_field = |name: &str| str_or_empty(&delivery_status[name]);
    let diagnostics =
        [reply_code.as_str(), status_field("enhanced-code"), status_field("message"), status_field("description")];
    let mail_status = match (event_type, str_or_empty(&event["severity"]), str_or_empty(&event["reason"])) {
        ("accepted", ..) | ("failed", "temporary", _) => Some(MailStatus::Accepted),
        ("delivered", ..) => Some(MailStatus::Delivered),
        ("failed", "permanent", "bounce" | "hardfail" | "suppress-bounce") => {
            Some(classify_bounce(BounceVerdict::Hard, &diagnostics))
        }
        ("failed", "permanent", "old") => Some(classify_bounce(BounceVerdict::Soft, &diagnostics)),
        ("failed", "permanent", "espblock" | "suppress-complaint" | "suppress-unsubscribe") | ("rejected", ..) => {
            Some(classify_bounce(BounceVerdict::Blocked, &diagnostics))
        }
        ("failed", "permanent", _) => Some(classify_bounce(BounceVerdict::Unspecified, &diagnostics)),
        ("opened", ..) => Some(MailStatus::Opened),
        ("clicked", ..) => click_status(&event["url"]),
        ("unsubscribed", ..) => Some(MailStatus::Unsubscribed),
        ("complained", ..) => Some(MailStatus::Complained),
        _ => None,
    };
    let mail_status = mail_status.map(|mail_status| recipient_status(&event["recipient"], mail_status));
    // Mailgun has no message id other than Belfry's own Message-ID.
    let receipt = build_receipt(&metadata_as_header(&event["user-variables"]), &Value::Null, mail_status);
    Ok(vec![MailReceipt { event_id: str_or_empty(&event["id"]).to_owned(), ..receipt }])
}

/// Parses a Resend event.
///
/// # Errors
/// As for [`parse_sendgrid`].
pub fn parse_resend(body: &[u8]) -> Result<Vec<MailReceipt>, MailReceiptError> {
    let event = parse_json(body);
    let event_type = event["type"].as_str().ok_or(MailReceiptError::Unreadable("a JSON object with `type`"))?;
    let (data, bounce) = (&event["data"], &event["data"]["bounce"]);
    let status = match event_type {
        "email.sent" | "email.delivery_delayed" => Some(MailStatus::Accepted),
        "email.delivered" => Some(MailStatus::Delivered),
        "email.opened" => Some(MailStatus::Opened),
        "email.clicked" => click_status(&data["click"]["link"]),
        "email.complained" => Some(MailStatus::Complained),
        "email.failed" if str_or_empty(&data["failed"]["reason"]).contains("quota") => Some(quota_exceeded()),
        "email.failed" | "email.suppressed" => Some(classify_bounce(BounceVerdict::Blocked, &[])),
        "email.bounced" if is_resend_auto_reply(bounce) => None,
        "email.bounced" => {
            // Resend passes on the bounce types of SES.
            let verdict = match (str_or_empty(&bounce["type"]), str_or_empty(&bounce["subType"])) {
                (_, subtype) if subtype == "Suppressed" || SES_UNSENT_SUBTYPES.contains(&subtype) => {
                    BounceVerdict::Blocked
                }
                ("Permanent", _) => BounceVerdict::Hard,
                ("Transient" | "Temporary", _) => BounceVerdict::Soft,
                _ => BounceVerdict::Unspecified,
            };
            // `message` is Resend's general advice, not the mail server's reply.
            Some(classify_bounce(verdict, &[str_or_empty(&bounce["diagnosticCode"][0])]))
        }
        _ => None,
    };
    // The event's `to` only copies the To header, so the recipient is identified by the tracking mark instead.
    let status = status.map(|status| RecipientStatus { recipient: None, status });
    Ok(vec![build_receipt(&find_tracking(&data["tags"], &data["headers"]), &data["email_id"], status)])
}

/// Like [`is_ses_auto_reply`], for the form in which Resend passes on an SES bounce.
fn is_resend_auto_reply(bounce: &Value) -> bool {
    bounce["type"] == "Transient"
        && bounce["subType"] == "General"
        && str_or_empty(&bounce["diagnosticCode"][0]).is_empty()
}

/// Parses Belfry's own format (`kind = "signed"`): one event or an array of events. Invalid events are rejected instead
/// of ignored, because their sender can fix them.
///
/// # Errors
/// As for [`parse_sendgrid`].
pub fn parse_native_format(body: &[u8]) -> Result<Vec<MailReceipt>, MailReceiptError> {
    let parse_event = |event: &Value| {
        if !event["mark"].is_string() {
            return Err(MailReceiptError::Unreadable(
                "a JSON object, or an array of them, with `mark`: the X-Belfry-Mark header",
            ));
        }
        let verdict = match event["hard"] {
            Value::Bool(true) => BounceVerdict::Hard,
            Value::Bool(false) => BounceVerdict::Soft,
            Value::Null => BounceVerdict::Unspecified,
            _ => return Err(MailReceiptError::Unreadable("`hard` to be true or false")),
        };
        let status = match str_or_empty(&event["event"]) {
            "accepted" | "delayed" => MailStatus::Accepted,
            "delivered" => MailStatus::Delivered,
            "bounced" => classify_bounce(verdict, &[str_or_empty(&event["status"])]),
            "complained" => MailStatus::Complained,
            "opened" => MailStatus::Opened,
            "clicked" => MailStatus::Clicked,
            _ => {
                return Err(MailReceiptError::Unreadable(
                    "`event` to be accepted, delayed, delivered, bounced, complained, opened or clicked",
                ));
            }
        };
        Ok(build_receipt(str_or_empty(&event["mark"]), &event["id"], [recipient_status(&event["recipient"], status)]))
    };
    match parse_json(body) {
        Value::Array(events) => events.iter().map(parse_event).collect(),
        event => Ok(vec![parse_event(&event)?]),
    }
}
