//! Recognises SES bounce and complaint events that are not real bounces or complaints. Receipts and reconciliation both
//! use these rules.

use serde_json::Value;

/// Whether an SES `bounce` for these recipients is an out-of-office reply. SES reports those as transient bounces
/// without any server diagnostic.
#[must_use]
pub fn is_ses_auto_reply<'a>(bounce: &Value, recipients: impl IntoIterator<Item = &'a Value>) -> bool {
    let has_diagnostic = recipients
        .into_iter()
        .any(|recipient| recipient["status"].is_string() || recipient["diagnosticCode"].is_string());
    bounce["bounceType"] == "Transient" && bounce["bounceSubType"] == "General" && !has_diagnostic
}

/// Whether an SES `complaint` only says that the email was not sent, because the address is on a suppression list for
/// an earlier complaint.
#[must_use]
pub fn is_ses_unsent_complaint(complaint: &Value) -> bool {
    matches!(complaint["complaintSubType"].as_str(), Some("OnAccountSuppressionList" | "OnTenantSuppressionList"))
}
