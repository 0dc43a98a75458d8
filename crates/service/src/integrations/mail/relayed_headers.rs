//! The headers that only a relay keeps: To, Cc, Sender, Message-ID and a long References. Bcc is never read here.

use belfry_core::message::mail::MAX_HEADER_VALUE_LEN;
use belfry_core::message::{Mailbox, OriginalHeaders};
use belfry_core::policy::integrations::MAX_SMTP_RECIPIENTS;
use belfry_request::address;
use belfry_templates::inputs::RelayedHeaders;
use mail_parser::{AddressList, Message};

use super::header_addresses;
use super::preserved_headers::shorten_references;
use crate::integrations::{mime, to_single_line};

/// Maximum length of a Message-ID without its brackets, so that it fits on one line.
const MAX_MESSAGE_ID_LEN: usize = 898;
/// Maximum length of References. Each copy stores it, and receivers limit the size of the header section.
const MAX_REFERENCES_LEN: usize = 16 * 1024;

pub(super) fn collect(message: &Message<'_>) -> RelayedHeaders {
    let (mut to, mut cc) = (mailboxes(message.to()), mailboxes(message.cc()));
    // Every copy stores the lists, so their total size grows with the square of their length.
    if to.len() + cc.len() > MAX_SMTP_RECIPIENTS {
        to.clear();
        cc.clear();
    }
    let is_valid_id = |id: &&str| {
        id.len() <= MAX_MESSAGE_ID_LEN
            && id.contains('@')
            && id.bytes().all(|byte| byte.is_ascii_graphic() && !b"<>".contains(&byte))
    };
    let references = super::raw_headers(message).find(|(name, _)| name.eq_ignore_ascii_case("references"));
    let references = references.map(|(_, value)| to_single_line(value));
    let original = OriginalHeaders {
        sender: mailboxes(message.sender()).into_iter().next(),
        message_id: message.message_id().filter(is_valid_id).map(|id| format!("<{id}>")),
        references: references
            .filter(|value| value.len() > MAX_HEADER_VALUE_LEN)
            .map(|value| shorten_references(&value, MAX_REFERENCES_LEN))
            .filter(|value| !value.is_empty()),
    };
    RelayedHeaders { to, cc, original }
}

/// Returns the headers of the copy for `recipient`. An address with a non-ASCII local part needs SMTPUTF8, which many
/// providers lack, so only the copies that need it anyway show such an address.
pub(in crate::integrations) fn for_recipient(headers: &RelayedHeaders, recipient: &str) -> RelayedHeaders {
    let needs_smtputf8 = |address: &str| address.rsplit_once('@').is_some_and(|(local_part, _)| !local_part.is_ascii());
    let is_shown = |mailbox: &Mailbox| needs_smtputf8(recipient) || !needs_smtputf8(&mailbox.email.0);
    let mut headers = headers.clone();
    headers.to.retain(is_shown);
    headers.cc.retain(is_shown);
    headers.original.sender.take_if(|sender| !is_shown(sender));
    headers
}

/// Returns the valid mailboxes of a header, including those in groups.
fn mailboxes(header: Option<AddressList<'_>>) -> Vec<Mailbox> {
    header_addresses(header)
        .filter_map(|entry| address::parse_mailbox(&mime::format_mailbox(entry.name(), entry.address()?)).ok())
        .take(MAX_SMTP_RECIPIENTS + 1)
        .collect()
}
