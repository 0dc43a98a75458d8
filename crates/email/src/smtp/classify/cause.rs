//! Identifies the cause of an SMTP refusal. Relays use the same reply codes for a bad message and for an exhausted
//! account, and many send no enhanced code, so the reply's text is matched too.

use std::ops::RangeInclusive;

use crate::smtp::redact::Redactions;
use crate::smtp::reply::Reply;

/// The cause of a 4xx or 5xx reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RefusalCause {
    Recipient,
    Message,
    Sender,
    /// The account's daily, monthly or storage quota.
    Quota,
    /// The account is suspended or blocked.
    Account,
    /// The relay does not let this client send to the recipient's domain. It may still take mail for its own.
    NoRelaying,
    /// Too many messages or connections at once.
    RateLimit,
}

/// The replies that indicate one cause.
struct CauseRule {
    cause: RefusalCause,
    /// Enhanced status codes, as class, subject and detail.
    codes: &'static [(u8, u16, u16)],
    /// Lower-case substrings of the reply's text.
    phrases: &'static [&'static str],
}

/// The first match wins, so a specific rule precedes a general one that shares its words or codes.
#[rustfmt::skip]
const RULES: &[CauseRule] = &[
    // Exchange Online reports the sending mailbox's own limits under X.2.X, a range that usually refers to the
    // recipient's mailbox.
    CauseRule {
        cause: RefusalCause::Quota,
        codes: &[(5, 1, 90), (5, 4, 5), (5, 7, 232), (5, 7, 233)],
        phrases: &["quotaexceededexception", "submission quota"],
    },
    // Google's relay does the same for the customer's peak rate.
    CauseRule { cause: RefusalCause::RateLimit, codes: &[], phrases: &["peak smtp relay limit"] },
    CauseRule {
        cause: RefusalCause::NoRelaying,
        codes: &[(5, 7, 64)],
        phrases: &["relay access denied", "relay not permitted", "relaying denied", "unable to relay"],
    },
    CauseRule {
        cause: RefusalCause::Account,
        codes: &[(5, 7, 705), (5, 7, 708), (5, 7, 750)],
        phrases: &[
            "bad outbound sender", "sender throttled", "outboundspamexception", "sending paused", "sending is paused",
            "sending suspended", "sending is disabled", "your account has been suspended", "your account is suspended",
            "your account has been disabled", "your account is disabled",
        ],
    },
    CauseRule {
        cause: RefusalCause::Sender,
        codes: &[(5, 1, 7), (5, 1, 8), (4, 1, 8), (5, 7, 60), (5, 2, 252)],
        phrases: &[
            "not verified", "identities failed the check", "unverified sender", "verified sender", "sendasdenied",
            "sender address rejected", "sender verify failed", "sender signature", "authorized to send from",
            "allowed to send as", "allowed to send from", "not authorized to perform",
        ],
    },
    CauseRule {
        cause: RefusalCause::Recipient,
        codes: &[(4, 2, 1), (5, 2, 1), (4, 2, 2), (5, 2, 2)],
        phrases: &[
            "no such user", "no such mailbox", "no such recipient", "user unknown", "unknown user", "unknown recipient",
            "recipient unknown", "user not found", "mailbox not found", "recipient not found", "user does not exist",
            "mailbox does not exist", "address does not exist", "mailbox unavailable", "mailbox full",
            "mailbox is full", "invalid recipient", "invalid address", "illegal address", "unrouteable address",
            "inactive recipient", "recipient thread", "recipient address rejected: access denied", "suppression list",
            "greylist", "graylist",
        ],
    },
    CauseRule {
        cause: RefusalCause::Message,
        codes: &[(5, 2, 3), (5, 3, 4), (5, 6, 7), (5, 6, 9), (5, 6, 10)],
        phrases: &["message size", "too big", "too large"],
    },
];

/// Rules for replies that mention a limit without saying whether it is the sender's or the recipient's. A match stops
/// all of the provider's messages, so these rules do not apply to a reply that has one of [`RECIPIENT_WORDS`].
#[rustfmt::skip]
const LIMIT_RULES: &[CauseRule] = &[
    CauseRule {
        cause: RefusalCause::Quota,
        codes: &[],
        phrases: &[
            "daily message quota", "daily quota", "daily limit", "monthly quota", "monthly limit", "hourly quota",
            "hourly limit", "sending quota", "sending limit", "relay limit", "credits exceeded", "insufficient credits",
        ],
    },
    CauseRule {
        cause: RefusalCause::RateLimit,
        codes: &[(4, 3, 2), (4, 4, 5), (4, 7, 28)],
        phrases: &[
            "throttl", "rate limit", "ratelimit", "rate exceeded", "sending rate", "too many messages",
            "too many emails", "too much mail", "too many connections", "too many concurrent", "concurrent connection",
            "thread limit", "server busy", "slow down",
        ],
    },
];

/// The details of Exchange Online's 5.7.X for a banned account, and for a banned IP address.
const BANNED_DETAILS: [RangeInclusive<u16>; 2] = [501..=503, 606..=649];

const RECIPIENT_WORDS: [&str; 3] = ["recipient", "mailbox", "receiving"];

impl RefusalCause {
    /// Returns the cause, or `None` if no rule recognises the reply. `redactions` holds the values that Belfry sent,
    /// which the server may be quoting.
    pub(super) fn identify(reply: &Reply, redactions: &Redactions<'_>) -> Option<Self> {
        let text = text_without_quoted_values(reply, redactions);
        // A relay that verifies recipients quotes the recipient's server ("… said:"). That text says nothing about the
        // sending account.
        if matches!(reply.subject_and_detail(), Some((1, 1..=6 | 10))) || text.contains(" said:") {
            return Some(Self::Recipient);
        }
        let enhanced_code = reply.enhanced_code.map(|code| (code.class, code.subject, code.detail));
        if matches!(enhanced_code, Some((5, 7, detail)) if BANNED_DETAILS.iter().any(|range| range.contains(&detail))) {
            return Some(Self::Account);
        }
        let is_match = |rule: &&CauseRule| {
            enhanced_code.is_some_and(|code| rule.codes.contains(&code))
                || rule.phrases.iter().any(|phrase| text.contains(*phrase))
        };
        // A leading "access denied" is from Amazon SES: the IAM user's policy does not allow this sender, although it
        // may allow others. Later in a reply, "access denied" refers to the client or the recipient.
        let is_access_denied = reply.code == 554 && reply.text.to_lowercase().starts_with("access denied");
        // Strip this prefix: Postfix puts it before the response of any policy check, including limits on the sender.
        let explanation = text.trim_start_matches("recipient address rejected:");
        let may_be_recipient_limit = RECIPIENT_WORDS.iter().any(|word| explanation.contains(*word));
        let mut rules = RULES.iter().chain(LIMIT_RULES.iter().filter(|_| !may_be_recipient_limit));
        rules.find(is_match).map(|rule| rule.cause).or(is_access_denied.then_some(Self::Sender))
    }
}

/// Returns the reply's text in lower case, without the addresses, subject, file names and header values that it
/// quotes. An API caller chooses those values, and could otherwise make a refusal look like an account error.
fn text_without_quoted_values(reply: &Reply, redactions: &Redactions<'_>) -> String {
    let subject = redactions.mail.map(|mail| &mail.subject);
    let filenames = redactions.mail.into_iter().flat_map(|mail| &mail.attachments).map(|file| &file.filename);
    let headers = redactions.mail.into_iter().flat_map(|mail| mail.headers.iter().chain(&mail.raw_headers));
    let sent_values = subject.into_iter().chain(filenames).chain(headers.map(|(_, value)| value)).map(String::as_str);
    // Remove only values that contain a rule's phrase. Other values stay, because a short one could be part of the
    // server's own wording.
    let misleading_values = sent_values
        .chain([redactions.recipient])
        .map(str::to_lowercase)
        .filter(|sent_value| contains_rule_phrase(sent_value));
    let text = misleading_values.fold(reply.text.to_lowercase(), |text, sent_value| text.replace(&sent_value, "@"));
    text.split_whitespace().filter(|word| !word.contains('@')).collect::<Vec<_>>().join(" ")
}

/// Whether the lower-case text contains any rule's wording.
fn contains_rule_phrase(text: &str) -> bool {
    let normalized_text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    RULES.iter().chain(LIMIT_RULES).flat_map(|rule| rule.phrases).any(|phrase| normalized_text.contains(phrase))
}
