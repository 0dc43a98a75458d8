//! The form in which an email carries its tracking mark and its sealed origin, in a header and in a provider's
//! metadata. The origin is cut into pieces, because a header is folded at spaces and Postmark limits a value to 80
//! characters.

use belfry_core::crypto::mail_mark::{DeliveryMark, MarkKey};
use belfry_core::message::OutgoingMessage;
use belfry_core::ports::mail_receipts::MailReceipt;
use serde_json::Value;

/// The header that carries the tracking mark on every message, whichever provider reports on it.
pub(crate) const MARK_HEADER: &str = "X-Belfry-Mark";
/// The metadata key under which a provider echoes the mark.
pub(crate) const MARK_METADATA_KEY: &str = "belfry";
/// The keys of the mark and of each piece. Postmark allows ten, which hold an origin with the longest names.
pub(crate) const METADATA_KEYS: [&str; 10] = [
    MARK_METADATA_KEY,
    "belfry1",
    "belfry2",
    "belfry3",
    "belfry4",
    "belfry5",
    "belfry6",
    "belfry7",
    "belfry8",
    "belfry9",
];
const PIECE_LEN: usize = 72;

#[derive(Clone, Copy)]
pub struct Tracking<'a> {
    pub mark: DeliveryMark,
    sealed_origin: &'a str,
}

impl<'a> Tracking<'a> {
    pub(crate) fn new(key: &MarkKey, outgoing: &'a OutgoingMessage) -> Self {
        let sealed_origin = outgoing.sealed_origin.as_deref().unwrap_or_default();
        Self { mark: key.sign(outgoing.delivery, outgoing.send), sealed_origin }
    }

    fn words(self) -> impl Iterator<Item = String> {
        let pieces = self.sealed_origin.as_bytes().chunks(PIECE_LEN);
        [self.mark.to_string()].into_iter().chain(pieces.map(|piece| String::from_utf8_lossy(piece).into_owned()))
    }

    pub(crate) fn header(self) -> (&'static str, String) {
        (MARK_HEADER, Vec::from_iter(self.words()).join(" "))
    }

    pub(crate) fn metadata(self) -> impl Iterator<Item = (&'static str, String)> {
        METADATA_KEYS.into_iter().zip(self.words())
    }
}

/// Returns a receipt that has only what the value of [`MARK_HEADER`] says.
pub(super) fn parse_header(value: &str) -> MailReceipt {
    let mut words = value.split_whitespace();
    let mark = words.next().and_then(|word| word.parse().ok());
    MailReceipt { mark, sealed_origin: words.collect(), ..MailReceipt::default() }
}

/// Returns the metadata that a provider echoed, in the form of the header. SES wraps each value in an array.
pub(super) fn metadata_as_header(metadata: &Value) -> String {
    let word = |key| metadata[key].as_str().or(metadata[key][0].as_str());
    Vec::from_iter(METADATA_KEYS.into_iter().map_while(word)).join(" ")
}
