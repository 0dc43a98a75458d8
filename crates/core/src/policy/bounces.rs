//! Rules about bounces and complaints that the engine, receipts and reconciliation share.

use std::time::Duration;

use serde_json::Value;

/// How long an address is suppressed after DNS or Microsoft 365's directory did not find it. Short, because a DNS
/// mistake, a lapsed registration or a directory that is out of sync affects good addresses too.
pub const UNRESOLVED_ADDRESS_SUPPRESSION: Duration = Duration::from_secs(24 * 60 * 60);
/// The enhanced status code with which Microsoft 365 refuses an address that is not in its directory.
pub const DIRECTORY_BLOCK_STATUS: &str = "5.4.1";
/// Ends the reason for a chat webhook that its platform can never bring back, unlike an archived channel or a chat that
/// has blocked the bot.
pub const DELETED_WEBHOOK: &str = "the webhook was deleted";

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
