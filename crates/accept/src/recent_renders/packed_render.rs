//! A rendered message and its inputs, compressed against a similar message, so that only the differences take memory.

use std::sync::Arc;

use belfry_core::message::RenderedContent;
use lz4_flex::block::{compress_with_dict, decompress_with_dict};

use crate::recent_renders::HashedMessage;

/// An earlier result of [`encode`].
pub(super) type Dictionary = Arc<[u8]>;

/// Returns the parts, each after its length. An email's bodies stay out of the JSON, which saves escaping them.
pub(super) fn encode(inputs: &str, HashedMessage { mut message, hash }: HashedMessage) -> Vec<u8> {
    let [text, html] = match &mut message {
        RenderedContent::Email(email) => {
            [std::mem::take(&mut email.text), email.html.as_mut().map(std::mem::take).unwrap_or_default()]
        }
        _ => Default::default(),
    };
    let json = serde_json::to_string(&message).unwrap_or_default();
    let parts = [inputs, &json, &text, &html, &hash];
    let mut bytes = Vec::with_capacity(parts.iter().map(|part| size_of::<usize>() + part.len()).sum());
    for part in parts {
        bytes.extend_from_slice(&part.len().to_le_bytes());
        bytes.extend_from_slice(part.as_bytes());
    }
    bytes
}

fn take_part<'a>(bytes: &mut &'a [u8]) -> Option<&'a str> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (part, rest) = rest.split_at_checked(usize::from_le_bytes(*length))?;
    *bytes = rest;
    std::str::from_utf8(part).ok()
}

pub(super) struct PackedRender {
    block: Box<[u8]>,
    encoded_len: usize,
    dictionary: Dictionary,
}

impl PackedRender {
    pub fn new(encoded: &[u8], dictionary: Dictionary) -> Self {
        // Copied, because an allocation that shrinks in place can keep its size.
        let block = compress_with_dict(encoded, &dictionary).as_slice().into();
        Self { block, encoded_len: encoded.len(), dictionary }
    }

    pub fn bytes(&self) -> usize {
        self.block.len()
    }

    /// Returns the message if it was rendered from `inputs`.
    pub fn unpack(&self, inputs: &str) -> Option<HashedMessage> {
        let encoded = decompress_with_dict(&self.block, self.encoded_len, &self.dictionary).ok()?;
        let rest = &mut encoded.as_slice();
        take_part(rest).filter(|own_inputs| *own_inputs == inputs)?;
        let mut message = serde_json::from_str(take_part(rest)?).ok()?;
        let text = take_part(rest)?;
        let html = take_part(rest)?;
        if let RenderedContent::Email(email) = &mut message {
            text.clone_into(&mut email.text);
            email.html = email.html.is_some().then(|| html.to_owned());
        }
        Some(HashedMessage { message, hash: take_part(rest)?.to_owned() })
    }
}
