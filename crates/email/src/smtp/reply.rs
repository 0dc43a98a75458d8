//! Parses SMTP replies into code, enhanced status code and text.
//!
//! lettre's parser is not used: it rejects second digits above 5 (`571`, `471`) and non-UTF-8 text, and leaves enhanced
//! codes inside the text. Nor is smtp-proto's: it has one byte for each part of an enhanced code, so Microsoft's
//! `5.7.606` becomes `5.7.255`, and it takes the code of a reply from the first line without comparing the others.

use std::fmt;

/// An enhanced status code (RFC 3463).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EnhancedStatusCode {
    pub class: u8,
    pub subject: u16,
    pub detail: u16,
}

impl EnhancedStatusCode {
    pub(crate) fn parse(word: &str) -> Option<Self> {
        let mut parts = word.split('.');
        let parse_number = |part: Option<&str>| -> Option<u16> {
            part.filter(|digits| (1..=3).contains(&digits.len()) && digits.bytes().all(|b| b.is_ascii_digit()))?
                .parse()
                .ok()
        };
        let class = u8::try_from(parse_number(parts.next())?).ok()?;
        let code = Self { class, subject: parse_number(parts.next())?, detail: parse_number(parts.next())? };
        (parts.next().is_none() && matches!(class, 2 | 4 | 5)).then_some(code)
    }
}

/// A complete reply of one or more lines. `Debug` shows only the codes, because the text may contain addresses.
#[derive(Clone, PartialEq, Eq)]
pub struct Reply {
    pub code: u16,
    /// Set only if its class matches the first digit of `code` (RFC 2034 section 4).
    pub enhanced_code: Option<EnhancedStatusCode>,
    /// The lines joined by spaces, without codes and not redacted.
    pub text: String,
    /// The text of each line, needed to parse the EHLO reply.
    pub lines: Vec<String>,
}

impl fmt::Debug for Reply {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Reply({} {:?})", self.code, self.enhanced_code)
    }
}

impl Reply {
    #[must_use]
    pub const fn class(&self) -> u16 {
        self.code / 100
    }

    #[must_use]
    pub const fn is_positive(&self) -> bool {
        self.class() == 2
    }

    /// Returns the enhanced code's subject and detail, if any: `(1, 1)` for `5.1.1`.
    #[must_use]
    pub fn subject_and_detail(&self) -> Option<(u16, u16)> {
        self.enhanced_code.map(|code| (code.subject, code.detail))
    }
}

/// The line is not a valid SMTP reply line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParseReplyError;

/// Assembles a reply line by line.
#[derive(Debug, Default)]
pub struct ReplyReader {
    code: Option<u16>,
    lines: Vec<String>,
}

impl ReplyReader {
    /// Consumes one line without its line ending, and returns the reply once it is complete.
    ///
    /// # Errors
    /// [`ParseReplyError`] if the line has no code, or its code differs from that of the preceding lines.
    pub fn push(&mut self, line: &[u8]) -> Result<Option<Reply>, ParseReplyError> {
        let (digits, rest) = line.split_at_checked(3).ok_or(ParseReplyError)?;
        if !digits.iter().all(u8::is_ascii_digit) {
            return Err(ParseReplyError);
        }
        let code = digits.iter().fold(0, |code, digit| code * 10 + u16::from(digit - b'0'));
        if !(200..=599).contains(&code) || *self.code.get_or_insert(code) != code {
            return Err(ParseReplyError);
        }
        let (has_more, text) = match rest {
            [b'-', text @ ..] => (true, text),
            [b' ', text @ ..] => (false, text),
            [] => (false, rest),
            _ => return Err(ParseReplyError),
        };
        self.lines.push(String::from_utf8_lossy(text).into_owned());
        if has_more {
            return Ok(None);
        }
        self.code = None;
        Ok(Some(assemble_reply(code, std::mem::take(&mut self.lines))))
    }
}

fn assemble_reply(code: u16, lines: Vec<String>) -> Reply {
    let class = u8::try_from(code / 100).unwrap_or(0);
    let leading_enhanced_code =
        |line: &str| line.split(' ').next().and_then(EnhancedStatusCode::parse).filter(|status| status.class == class);
    let enhanced_code = lines.first().and_then(|line| leading_enhanced_code(line));
    let texts: Vec<&str> = lines
        .iter()
        .map(|line| match leading_enhanced_code(line) {
            Some(_) => line.split_once(' ').map_or("", |(_, rest)| rest).trim(),
            None => line.trim(),
        })
        .collect();
    let text = texts.join(" ");
    Reply { code, enhanced_code, text, lines }
}

#[cfg(test)]
impl Reply {
    /// Builds a reply from its wire format, for table tests.
    pub fn from_wire(wire: &str) -> Self {
        let mut reader = ReplyReader::default();
        let mut reply = None;
        for line in wire.lines() {
            reply = reader.push(line.as_bytes()).unwrap();
        }
        reply.unwrap()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_replies() {
        for (wire, code, detail, text) in [
            ("250 ok", 250, None, "ok"),
            ("250", 250, None, ""),
            ("250-one\n250 two", 250, None, "one two"),
            ("550-5.7.25 no\n550 5.7.25 reverse name", 550, Some((7, 25)), "no reverse name"),
            ("571 5.7.1 denied", 571, Some((7, 1)), "denied"),
            ("471 odd", 471, None, "odd"),
            ("422 4.2.2 full", 422, Some((2, 2)), "full"),
            ("550 4.1.1 contradicts itself", 550, None, "4.1.1 contradicts itself"),
            ("550 5.1.1.1 none", 550, None, "5.1.1.1 none"),
        ] {
            let reply = Reply::from_wire(wire);
            assert_eq!((reply.code, reply.subject_and_detail(), reply.text.as_str()), (code, detail, text), "{wire}");
        }
        assert_eq!(ReplyReader::default().push(b"250 caf\xe9").unwrap().unwrap().text, "caf\u{fffd}");
    }

    #[test]
    fn rejects_malformed_lines() {
        for line in [&b""[..], b"25", b"abc def", b"999 what", b"199 what", b"250_x", b"+50 x"] {
            assert_eq!(ReplyReader::default().push(line), Err(ParseReplyError), "{line:?}");
        }
        let mut reader = ReplyReader::default();
        assert_eq!(reader.push(b"250-a"), Ok(None));
        assert_eq!(reader.push(b"550 b"), Err(ParseReplyError));
    }
}
