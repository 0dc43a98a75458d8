//! Script keys or arguments in one buffer, so that adding one does not allocate.

use std::fmt::Display;
use std::io::Write as _;

#[derive(Default)]
pub(super) struct ArgList {
    bytes: Vec<u8>,
    ends: Vec<usize>,
}

impl ArgList {
    pub(super) fn with_capacity(count: usize, byte_count: usize) -> Self {
        Self { bytes: Vec::with_capacity(byte_count), ends: Vec::with_capacity(count) }
    }

    pub(super) fn push(&mut self, arg: impl AsRef<[u8]>) {
        self.push_joined(&[arg.as_ref()]);
    }

    /// Adds one argument, which is the concatenation of `parts`.
    pub(super) fn push_joined(&mut self, parts: &[&[u8]]) {
        self.push_with(|out| parts.iter().for_each(|part| out.extend_from_slice(part)));
    }

    pub(super) fn push_display(&mut self, value: impl Display) {
        // Writing to a vector cannot fail.
        self.push_with(|out| write!(out, "{value}").unwrap_or_default());
    }

    /// Adds one argument: the bytes that `write` appends.
    pub(super) fn push_with(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        write(&mut self.bytes);
        self.ends.push(self.bytes.len());
    }

    pub(super) const fn len(&self) -> usize {
        self.ends.len()
    }

    pub(super) const fn byte_len(&self) -> usize {
        self.bytes.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &[u8]> {
        let mut start = 0;
        self.ends.iter().map(move |end| &self.bytes[std::mem::replace(&mut start, *end)..*end])
    }
}
