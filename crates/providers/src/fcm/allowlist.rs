//! The fixed set of terms from an FCM response that may be logged or stored. Other text may quote the request,
//! including the token and the caller's text.

/// Statuses, codes and reasons that may be reported. Anything else is omitted.
const KNOWN_TERMS: [&str; 42] = [
    // google.rpc.Code
    "ABORTED",
    "CANCELLED",
    "DEADLINE_EXCEEDED",
    "FAILED_PRECONDITION",
    "INTERNAL",
    "INVALID_ARGUMENT",
    "NOT_FOUND",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "UNAUTHENTICATED",
    "UNAVAILABLE",
    "UNIMPLEMENTED",
    "UNKNOWN",
    // google.firebase.fcm.v1.FcmError
    "QUOTA_EXCEEDED",
    "SENDER_ID_MISMATCH",
    "THIRD_PARTY_AUTH_ERROR",
    "UNREGISTERED",
    "UNSPECIFIED_ERROR",
    // google.rpc.ErrorInfo
    "ACCESS_TOKEN_EXPIRED",
    "ACCESS_TOKEN_SCOPE_INSUFFICIENT",
    "ACCESS_TOKEN_TYPE_UNSUPPORTED",
    "ACCOUNT_STATE_INVALID",
    "BILLING_DISABLED",
    "CONSUMER_INVALID",
    "CONSUMER_SUSPENDED",
    "CREDENTIALS_MISSING",
    "IAM_PERMISSION_DENIED",
    "RATE_LIMIT_EXCEEDED",
    "SERVICE_DISABLED",
    "USER_PROJECT_DENIED",
    // google.firebase.fcm.v1.ApnsError: Apple's reasons
    "BadDeviceToken",
    "BadEnvironmentKeyInToken",
    "BadTopic",
    "DeviceTokenNotForTopic",
    "ExpiredProviderToken",
    "ExpiredToken",
    "InvalidProviderToken",
    "MissingProviderToken",
    "PayloadTooLarge",
    "TooManyRequests",
    "TopicDisallowed",
    "Unregistered",
];

/// Field paths that may be reported. A longer path may contain one of the caller's own keys.
const KNOWN_FIELDS: [&str; 13] = [
    "message.android.data",
    "message.android.notification",
    "message.android.ttl",
    "message.android",
    "message.apns",
    "message.data",
    "message.fcm_options",
    "message.fid",
    "message.notification",
    "message.token",
    "message.webpush",
    "message",
    "validate_only",
];

/// Returns the term if it is on the allowlist.
pub fn known_term(term: &str) -> Option<&'static str> {
    KNOWN_TERMS.into_iter().find(|candidate| *candidate == term)
}

/// Returns the known prefix of a field path, without any caller-specific part.
pub fn known_field_prefix(path: &str) -> &'static str {
    let is_under =
        |field: &str| path.strip_prefix(field).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']));
    KNOWN_FIELDS.into_iter().find(|field| is_under(field)).unwrap_or("another field")
}

/// Whether a quota's subject is a single device.
pub fn is_device_subject(subject: &str) -> bool {
    let kind = subject.split(':').next().unwrap_or_default();
    ["device", "token", "registration"].iter().any(|prefix| kind.to_ascii_lowercase().starts_with(prefix))
}

/// Describes the kind of a quota's subject without identifying the subject.
pub fn describe_quota_subject(subject: &str) -> &'static str {
    let kind = subject.split(':').next().unwrap_or_default().to_ascii_lowercase();
    match kind.as_str() {
        _ if is_device_subject(subject) => "device quota",
        "project" => "project quota",
        "topic" => "topic quota",
        _ => "another quota",
    }
}

/// Whether `id` looks like an FCM message id and is short enough to store: `0:1500415314455276%31bd1c9631bd1c96`.
pub fn is_message_id(id: &str) -> bool {
    (1..=200).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_graphic())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn caller_data_is_never_reported() {
        for (path, expected) in [
            ("message.token", "message.token"),
            ("message.data[3].value", "message.data"),
            ("message.data.secret", "message.data"),
            ("message.android.data[secret]", "message.android.data"),
            ("message.android.collapse_key", "message.android"),
            ("message.apns.payload.aps", "message.apns"),
            ("message", "message"),
            ("messages", "another field"),
            ("secret", "another field"),
            ("", "another field"),
        ] {
            assert_eq!(known_field_prefix(path), expected, "{path}");
        }
        assert_eq!((known_term("UNREGISTERED"), known_term("secret")), (Some("UNREGISTERED"), None));
    }

    #[test]
    fn quota_subjects_are_described_by_kind() {
        for (input, expected, is_device) in [
            ("project:42", "project quota", false),
            ("device:secret", "device quota", true),
            ("Device message rate", "device quota", true),
            ("topic:news", "topic quota", false),
            ("clientip:192.0.2.1", "another quota", false),
            ("", "another quota", false),
        ] {
            assert_eq!((describe_quota_subject(input), is_device_subject(input)), (expected, is_device), "{input}");
        }
    }
}
