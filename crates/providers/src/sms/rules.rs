//! Rules that decide whether an SMS may be sent, and from which sender. They are applied before a provider is called,
//! because each call costs money.

use belfry_core::message::sms::{SENDER_RULE, count_sms_segments, is_valid_sender};
use belfry_core::message::{OutgoingMessage, RenderedContent};
use belfry_core::ports::provider::UpstreamService;
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_provider_kit::setting::{ConfigError, config_error};
use phonenumber::Mode;
use phonenumber::country::Id;
use serde::{Deserialize, Serialize};

/// The wildcard in `countries` that allows every country.
const ALL_COUNTRIES: &str = "*";

/// Returns the default segment limit. Carriers do not reliably reassemble messages with more segments.
pub(crate) const fn default_max_segments() -> u16 {
    10
}

/// A sender for specific classes or countries.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SmsSender {
    pub from: String,
    /// The classes this sender applies to. Empty means all.
    #[serde(default)]
    pub classes: Vec<String>,
    /// The destination countries this sender applies to (ISO 3166-1 alpha-2). Empty means all.
    #[serde(default)]
    pub countries: Vec<String>,
    /// Whether this sender takes precedence over a brand's `sms_from`. Omitted if false, which keeps the
    /// `sender_fingerprint` that earlier releases stored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overrides_brand: bool,
}

pub(crate) struct SmsRules {
    pub from: String,
    /// The first matching sender takes precedence over `from`.
    pub senders: Vec<SmsSender>,
    pub countries: Vec<String>,
    pub max_segments: u16,
    /// The senders that brands may use, so that replies and reports about them are recognised.
    pub brand_senders: Vec<String>,
}

/// A message that has passed the rules.
pub(crate) struct PreparedSms<'a> {
    pub from: &'a str,
    pub to: &'a str,
    pub text: &'a str,
}

impl PreparedSms<'_> {
    /// Returns the accepted outcome, with the segment count (the cost) for the timeline.
    pub fn accepted_outcome(&self, status: u16, provider_ref: Option<String>) -> Outcome {
        let summary = match count_sms_segments(self.text) {
            1 => format!("{status}, 1 segment"),
            segment_count => format!("{status}, {segment_count} segments"),
        };
        Outcome::Accepted { provider_ref, reason: Reason::with_detail(ReasonCode::Ok, summary) }
    }
}

impl SmsRules {
    /// Validates the rules.
    ///
    /// # Errors
    /// A [`ConfigError`] that names the invalid key.
    pub fn validate(self) -> Result<Self, ConfigError> {
        if !is_valid_sender(&self.from) {
            return Err(config_error("from", SENDER_RULE));
        }
        if !self.senders.iter().all(|sender| is_valid_sender(&sender.from)) {
            return Err(config_error("senders", format!("each `from` {SENDER_RULE}")));
        }
        if !self.senders.iter().all(|sender| are_country_codes(&sender.countries)) {
            return Err(config_error(
                "senders",
                "`countries` must be two-letter upper-case country codes, such as [\"SE\", \"GB\"]",
            ));
        }
        validate_countries(&self.countries)?;
        if self.max_segments == 0 {
            return Err(config_error("max_segments", "must be at least 1"));
        }
        Ok(self)
    }

    /// Returns all configured senders.
    pub fn all_senders(&self) -> impl Iterator<Item = &str> {
        self.senders
            .iter()
            .map(|sender| &sender.from)
            .chain([&self.from])
            .chain(&self.brand_senders)
            .map(String::as_str)
    }

    /// Returns a fingerprint of every setting that affects the choice of sender. A retry from a different sender would
    /// be neither found by a lookup nor recognised as a duplicate.
    pub fn sender_fingerprint(&self) -> String {
        serde_json::json!([self.from, self.senders]).to_string()
    }

    pub fn sender<'a>(&'a self, outgoing: &'a OutgoingMessage) -> &'a str {
        self.select_sender(outgoing, parse_country(&outgoing.address.0).ok().flatten())
    }

    /// Identifies the circuit breaker for this message's sender and destination country.
    pub fn sender_circuit(&self, outgoing: &OutgoingMessage) -> UpstreamService {
        UpstreamService::configured_sender(sender_circuit_key(self.sender(outgoing), &outgoing.address.0))
    }

    pub fn loses_sender_to_brand(&self, sms_from: &str) -> bool {
        self.senders.iter().any(|sender| !sender.overrides_brand && sender.from != sms_from)
    }

    /// Returns the first of `senders` that applies, else the brand's sender, else `from`. If the brand has a sender,
    /// only the entries with `overrides_brand` apply.
    pub fn select_sender<'a>(&'a self, outgoing: &'a OutgoingMessage, country: Option<Id>) -> &'a str {
        let brand_sender = match &outgoing.message {
            RenderedContent::Sms { from, .. } => from.as_deref(),
            _ => None,
        };
        let matches_message = |sender: &&SmsSender| {
            (sender.overrides_brand || brand_sender.is_none())
                && (sender.classes.is_empty() || sender.classes.contains(&outgoing.class))
                && (sender.countries.is_empty() || is_country_listed(country, &sender.countries))
        };
        self.senders.iter().find(matches_message).map_or(brand_sender.unwrap_or(&self.from), |sender| &sender.from)
    }

    /// Applies the rules to a message and returns the SMS to send.
    ///
    /// # Errors
    /// The reason the message is refused permanently.
    pub fn prepare_sms<'a>(&'a self, outgoing: &'a OutgoingMessage) -> Result<PreparedSms<'a>, Reason> {
        let RenderedContent::Sms { text, .. } = &outgoing.message else {
            return Err(Reason::with_detail(ReasonCode::RenderFailed, "the message is not an SMS"));
        };
        let country = allowed_country(&outgoing.address.0, &self.countries)?;
        let (segment_count, max_segments) = (count_sms_segments(text), self.max_segments);
        if segment_count > usize::from(max_segments) {
            return Err(Reason::with_detail(
                ReasonCode::TooLarge,
                format!("{segment_count} segments exceeds `max_segments` ({max_segments})"),
            ));
        }
        Ok(PreparedSms { from: self.select_sender(outgoing, country), to: &outgoing.address.0, text })
    }
}

fn are_country_codes(codes: &[String]) -> bool {
    codes.iter().all(|code| code.parse::<Id>().is_ok())
}

pub(crate) fn validate_countries(countries: &[String]) -> Result<(), ConfigError> {
    if countries != [ALL_COUNTRIES] && (countries.is_empty() || !are_country_codes(countries)) {
        return Err(config_error(
            "countries",
            "must list the allowed destination countries, such as [\"SE\", \"GB\"], or [\"*\"] for all",
        ));
    }
    // Warm up the parser. Parsing the first number loads the numbering plans, which takes a tenth of a second and
    // would delay the first login code.
    drop(parse_country("+46701234567"));
    Ok(())
}

/// Returns the number's country, or why `countries` does not allow it.
pub(crate) fn allowed_country(number: &str, countries: &[String]) -> Result<Option<Id>, Reason> {
    let country = parse_country(number)?;
    if countries != [ALL_COUNTRIES] && !is_country_listed(country, countries) {
        let country_name = country.as_ref().map_or("the number's country", AsRef::as_ref);
        return Err(Reason::with_detail(
            ReasonCode::NotAllowed,
            format!("{country_name} is not listed in `countries`"),
        ));
    }
    Ok(country)
}

/// Returns the key of the circuit breaker for messages from `sender` to the country of `to`. Registration rules are
/// national, so a sender that is refused for one country may work for the others.
pub(crate) fn sender_circuit_key(sender: &str, to: &str) -> String {
    let country = parse_country(to).ok().flatten();
    format!("{sender} {}", country.as_ref().map_or("", AsRef::as_ref))
}

fn is_country_listed(country: Option<Id>, countries: &[String]) -> bool {
    country.is_some_and(|country| countries.iter().any(|code| code == country.as_ref()))
}

/// Returns a number's country, using the whole number because +1 also covers Jamaica. Does not check whether the number
/// is assigned: the provider has newer numbering plans.
fn parse_country(number: &str) -> Result<Option<Id>, Reason> {
    let parsed_number = phonenumber::parse(None, number)
        .map_err(|_| Reason::with_detail(ReasonCode::BadNumber, "the number does not belong to any country"))?;
    // Reject a trunk prefix: providers silently drop it, so each spelling of a number would have its own frequency caps
    // and opt-out state.
    if parsed_number.format().mode(Mode::E164).to_string() != number && parsed_number.is_valid() {
        return Err(Reason::with_detail(
            ReasonCode::BadNumber,
            "an E.164 number must not have a trunk prefix (0) after the country code",
        ));
    }
    Ok(parsed_number.country().id())
}

/// Whether `from` is a Twilio messaging service, which is a pool of numbers.
pub(crate) fn is_messaging_service(from: &str) -> bool {
    is_sid(from, "MG")
}

/// Whether `text` is a Twilio id: the two-letter `prefix` and 32 hex digits.
pub(crate) fn is_sid(text: &str, prefix: &str) -> bool {
    text.strip_prefix(prefix).is_some_and(|rest| rest.len() == 32 && rest.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// Whether a provider's string can be stored as its message id.
pub(crate) fn is_valid_message_id(text: &str) -> bool {
    (1..=100).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic())
}
