//! Warnings about a request that succeeds, but probably does not do what its caller wants. They are returned in the
//! `Belfry-Warning` header, use only data that the request has loaded anyway, and are never stored.

use std::fmt;

/// Keeps all the warnings of one route within the 4 KiB that proxies commonly allow for response headers.
const MAX_MESSAGE_CHARS: usize = 400;

macro_rules! warning_codes {
    ($($variant:ident = $name:literal,)*) => {
        /// Names are stable, and `docs/api.md` lists each of them.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum WarningCode {
            $($variant,)*
        }

        impl WarningCode {
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

// A comment says why a correct program can get the warning.
warning_codes! {
    // A caller cannot know of a bounce or a block beforehand.
    RequiredSuppressed = "required_suppressed",
    // The address is valid, and the recipients' servers may all take it.
    ReplyToNeedsSmtputf8 = "reply_to_needs_smtputf8",
    // Opt-outs and later additions to the providers can still make the messages fit.
    RateLimitTooLow = "rate_limit_too_low",
    // A text may be about template syntax.
    ContentNotRendered = "content_not_rendered",
    CodeMayUseStoredAddress = "code_may_use_stored_address",
    CodeReusedWithOtherData = "code_reused_with_other_data",
    // Someone may comment on a document that only they follow.
    NoRecipientsLeft = "no_recipients_left",
    // Midnight may be the intended time.
    DateWithoutLocalTime = "date_without_local_time",
    ReplacedOtherWorkspace = "replaced_other_workspace",
    UnsentMessagesKept = "unsent_messages_kept",
    // Cron defines the 31st to skip the shorter months.
    DayMissingFromMonths = "day_missing_from_months",
    SuppressionBlocksRequired = "suppression_blocks_required",
    OptInRemoved = "opt_in_removed",
    TopicBrandRemoved = "topic_brand_removed",
    // A brand may be meant to send everything from its own number.
    BrandOverridesSender = "brand_overrides_sender",
    AddressOfBlockedRecipient = "address_of_blocked_recipient",
    // Ignoring a late write is what `sequence` is for.
    WriteIgnored = "write_ignored",
    // Only some mail clients clip, and they link to the rest.
    EmailClipped = "email_clipped",
    // The email is valid, and only some filters object.
    TrackedUrl = "tracked_url",
    // The symbol may be worth its cost.
    SmsCharacter = "sms_character",
    IdIsNotRecipient = "id_is_not_recipient",
    // The subscribers of today may be the intended ones.
    TopicReadEarly = "topic_read_early",
    // Starting again for everyone may be the purpose of the replacement.
    ReplaceForgetsExits = "replace_forgets_exits",
    // Some applications update profiles only through triggers.
    AddressChanged = "address_changed",
    OptionalClass = "optional_class",
    // A pause or a key may precede what it names, and dead letters outlive a provider.
    UnknownName = "unknown_name",
}

/// Displayed as one member of a Structured Field List (RFC 8941): `code; message="…"`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    pub code: WarningCode,
    pub message: String,
}

impl fmt::Display for Warning {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}; message=\"", self.code.name())?;
        for character in self.message.chars().take(MAX_MESSAGE_CHARS) {
            match character {
                '"' | '\\' => write!(formatter, "\\{character}")?,
                ' '..='~' => write!(formatter, "{character}")?,
                _ => formatter.write_str("?")?,
            }
        }
        formatter.write_str("\"")
    }
}

/// The warnings of one response. Only the first with each code is kept.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Warnings(Vec<Warning>);

impl Warnings {
    /// `message` says what is wrong and how to fix it. Clients log it, so it must contain no address or content.
    pub fn add(&mut self, code: WarningCode, message: impl Into<String>) {
        if self.0.iter().all(|warning| warning.code != code) {
            self.0.push(Warning { code, message: message.into() });
        }
    }

    pub fn merge(&mut self, other: Self) {
        for Warning { code, message } in other.0 {
            self.add(code, message);
        }
    }

    #[must_use]
    pub fn as_slice(&self) -> &[Warning] {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_is_escaped_ascii_of_bounded_length() {
        let header = |message: &str| Warning { code: WarningCode::WriteIgnored, message: message.into() }.to_string();
        assert_eq!(header("a \"b\", \\ é\r\n"), r#"write_ignored; message="a \"b\", \\ ???""#);
        assert_eq!(header(&"\"".repeat(1_000)), format!("write_ignored; message=\"{}\"", "\\\"".repeat(400)));
    }
}
