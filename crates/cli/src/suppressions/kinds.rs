//! Maps the reasons that email and SMS providers give for a suppression to a suppression kind.

use belfry_core::text::column_name;
use belfry_domain::suppression::SuppressionKind;
use belfry_tables::Header;

/// Substrings to look for in a reason, in the order in which they are tried. `None` marks a reason that implies no
/// kind.
const KIND_BY_SUBSTRING: &[(&str, Option<SuppressionKind>)] = &[
    ("soft", None),
    ("transient", None),
    ("temporar", None),
    ("unsub", Some(SuppressionKind::Unsubscribe)),
    ("optout", Some(SuppressionKind::Unsubscribe)),
    ("optedout", Some(SuppressionKind::Unsubscribe)),
    ("complain", Some(SuppressionKind::Complaint)),
    ("spam", Some(SuppressionKind::Complaint)),
    ("abuse", Some(SuppressionKind::Complaint)),
    ("bounce", Some(SuppressionKind::HardBounce)),
    ("invalid", Some(SuppressionKind::HardBounce)),
    ("undeliverable", Some(SuppressionKind::HardBounce)),
    ("manual", Some(SuppressionKind::Manual)),
    ("block", Some(SuppressionKind::Manual)),
];
/// Words that imply a kind only if they are the entire reason, so that they do not match in "too hard to read" or
/// "customer request".
const KIND_BY_WHOLE_WORD: &[(&str, SuppressionKind)] = &[
    // Like a manual suppression, an SMS STOP blocks every class.
    ("stop", SuppressionKind::Manual),
    ("custom", SuppressionKind::Manual),
    ("hard", SuppressionKind::HardBounce),
    ("permanent", SuppressionKind::HardBounce),
    ("clean", SuppressionKind::HardBounce),
    ("cleaned", SuppressionKind::HardBounce),
];
/// Words that indicate a temporary failure.
const TEMPORARY_FAILURE_WORDS: &[&str] = &["soft", "transient", "temporary", "deferred", "mailboxfull"];
/// A reason with more words than this is a sentence, in which "spam" or "invalid" may mean anything.
const MAX_REASON_WORDS: usize = 3;

/// Returns the suppression kind for a provider's reason or an SMTP reply.
pub fn parse(text: &str) -> Option<SuppressionKind> {
    if let [status_class @ (b'4' | b'5'), b'0'..=b'9', b'0'..=b'9', ..]
    | [status_class @ (b'4' | b'5'), b'.', b'0'..=b'9', ..] = text.as_bytes()
    {
        return (*status_class == b'5').then_some(SuppressionKind::HardBounce);
    }
    let normalized_text = column_name::comparison_key(text);
    if let Some((_, kind)) = KIND_BY_WHOLE_WORD.iter().find(|(word, _)| *word == normalized_text) {
        return Some(*kind);
    }
    let is_short = text.split_whitespace().count() <= MAX_REASON_WORDS;
    KIND_BY_SUBSTRING
        .iter()
        .find(|(substring, _)| is_short && normalized_text.contains(substring))
        .and_then(|(_, kind)| *kind)
}

/// Whether a provider's reason or an SMTP reply reports a temporary failure, such as `SoftBounce` or `452 …`.
pub fn is_temporary(text: &str) -> bool {
    match text.trim_start_matches("smtp;").trim_start().as_bytes() {
        [b'4', b'2'..=b'7', b'0'..=b'9']
        | [b'4', b'2'..=b'7', b'0'..=b'9', b' ' | b'-' | b':', ..]
        | [b'4', b'.', b'0'..=b'9', b'.', b'0'..=b'9', ..] => true,
        _ => {
            let normalized_text = column_name::comparison_key(text);
            let mut suffixes = TEMPORARY_FAILURE_WORDS.iter().filter_map(|word| normalized_text.strip_prefix(*word));
            suffixes.any(|suffix| matches!(suffix, "" | "bounce" | "bounced" | "fail" | "failure" | "error"))
        }
    }
}

/// A column with the time of the event that caused a suppression.
#[derive(Clone, Copy)]
pub struct EventColumn {
    pub index: usize,
    pub kind: SuppressionKind,
}

/// Infers the kind of every row in an export from a column name, such as Mailchimp's `UNSUB_TIME` or `CLEAN_TIME`.
pub fn infer_from_header(header: &Header) -> Option<EventColumn> {
    header.columns.iter().enumerate().find_map(|(index, column)| {
        let normalized_name = column_name::comparison_key(&column.name);
        let event_name = ["time", "date", "at"].iter().find_map(|suffix| normalized_name.strip_suffix(suffix))?;
        parse(event_name).filter(|kind| *kind != SuppressionKind::Manual).map(|kind| EventColumn { index, kind })
    })
}

#[cfg(test)]
mod tests {
    use SuppressionKind::{Complaint, HardBounce, Manual, Unsubscribe};

    use super::*;

    #[test]
    fn provider_reasons_map_to_suppression_kinds() {
        for (text, kind) in [
            ("hard_bounce", Some(HardBounce)),
            ("HardBounce", Some(HardBounce)),
            ("BOUNCE", Some(HardBounce)),
            ("cleaned", Some(HardBounce)),
            ("550 5.7.1 rejected as spam", Some(HardBounce)),
            ("5.1.1", Some(HardBounce)),
            ("SpamComplaint", Some(Complaint)),
            ("spam report", Some(Complaint)),
            ("Unsubscribed", Some(Unsubscribe)),
            ("Opt-out", Some(Unsubscribe)),
            ("ManualSuppression", Some(Manual)),
            ("Soft bounce", None),
            ("452 mailbox full", None),
            ("asked us to stop calling it spam", None),
            ("Hard to read", None),
            ("customer request", None),
            ("dislike", None),
        ] {
            assert_eq!(parse(text), kind, "{text}");
        }
    }
}
