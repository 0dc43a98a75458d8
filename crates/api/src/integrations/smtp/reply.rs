//! Translates API results into SMTP replies. Transient failures must be 4xx, because a client drops the email on 5xx.

use belfry_domain::delivery::StateName;

use crate::integrations::Relayed;
use crate::notifications::view::Taken;
use crate::problem::{Code, Problem};

/// Maximum length of a reply's text. RFC 5321, 4.5.3.1.5 allows 512 octets including the code and line ending.
const MAX_TEXT_LENGTH: usize = 480;

pub(super) fn format_accepted(relayed: &Relayed) -> String {
    let first_id = relayed.notifications.first().map_or("", |notification| match notification {
        Taken::Receipt(receipt) => &receipt.id,
        Taken::Remembered(tombstone) => &tombstone.id,
    });
    let other_count = relayed.notifications.len().saturating_sub(1);
    let more_suffix = if other_count > 0 { format!(" and {other_count} more") } else { String::new() };
    let suppressed_suffix =
        match relayed.notifications.iter().filter(|notification| is_suppressed(notification)).count() {
            0 => String::new(),
            count => format!(" ({count} suppressed, which will not be sent)"),
        };
    let status = if relayed.replayed { "Already queued" } else { "Queued" };
    format!("250 2.0.0 {status} as {first_id}{more_suffix}{suppressed_suffix}")
}

fn is_suppressed(notification: &Taken) -> bool {
    let state = match notification {
        Taken::Receipt(receipt) => receipt.state,
        Taken::Remembered(tombstone) => &tombstone.state,
    };
    state == StateName::Suppressed.name()
}

pub(super) fn format_rejected(problem: &Problem) -> String {
    let (code, message) = match problem.code {
        Code::RateLimited => ("451 4.7.0", "The API key's rate limit was exceeded; try again later"),
        Code::Unauthenticated => ("530 5.7.0", problem.detail.as_str()),
        Code::Misdirected => ("551 5.7.1", problem.detail.as_str()),
        Code::KeyReused => {
            ("554 5.6.0", "The Message-ID or X-Belfry-Key was already used for a different email to this recipient.")
        }
        Code::Invalid => ("554 5.6.0", "The email was rejected:"),
        other if other.status().is_server_error() => {
            ("451 4.3.0", "The email cannot be stored right now; send the same email again later")
        }
        _ => ("554 5.6.0", problem.detail.as_str()),
    };
    let fields = problem.errors.iter().map(|field_error| format!(" {} {};", field_error.pointer, field_error.detail));
    let text = fields.fold(message.to_owned(), |joined, field_error| joined + &field_error);
    let printable_chars =
        text.trim_end_matches(';').chars().map(|character| if character.is_ascii_graphic() { character } else { ' ' });
    format!("{code} {}", printable_chars.take(MAX_TEXT_LENGTH).collect::<String>())
}
