//! Parses blocks of header fields, as in an email's header and in the parts of a report. No I/O.

use belfry_core::crypto::mail_mark::DeliveryMark;

/// Header names and unfolded values of one block, which ends at an empty line.
#[derive(Default)]
pub(super) struct HeaderBlock(Vec<(String, String)>);

impl HeaderBlock {
    /// Parses each paragraph as a header block.
    pub fn parse_all(bytes: &[u8]) -> Vec<Self> {
        let (mut blocks, mut current_block) = (Vec::new(), Self::default());
        for line in String::from_utf8_lossy(bytes).lines().chain([""]) {
            match (line.split_once(':'), current_block.0.last_mut()) {
                (_, Some(_)) if line.trim().is_empty() => blocks.push(std::mem::take(&mut current_block)),
                (_, Some((_, value))) if line.starts_with([' ', '\t']) => value.push_str(line),
                (Some((name, value)), _) => current_block.0.push((name.trim_end().to_owned(), value.to_owned())),
                (None, _) => {}
            }
        }
        blocks
    }

    pub fn parse_first(bytes: &[u8]) -> Self {
        Self::parse_all(bytes).into_iter().next().unwrap_or_default()
    }

    pub fn get_all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.0
            .iter()
            .filter(move |(field_name, _)| field_name.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.trim())
    }

    pub fn get<'a>(&'a self, name: &'a str) -> &'a str {
        self.get_all(name).next().unwrap_or_default()
    }

    /// Returns the first token of a header's value in lower case, without any trailing comment.
    pub fn first_token(&self, name: &str) -> String {
        self.get(name).split([' ', '\t', '(', ';']).next().unwrap_or_default().to_ascii_lowercase()
    }

    /// Extracts the tracking mark from a `bounces+<mark>@…` address in the named header.
    pub fn find_mark(&self, name: &str) -> Option<DeliveryMark> {
        self.get_all(name).flat_map(|value| value.split(['+', '@'])).find_map(|part| part.parse().ok())
    }
}
