//! Locale-aware date and number filters. The language is that of the file being rendered: an English text has English
//! dates, whoever reads it. A reader of that language gets the formats of their own region.
//!
//! There is no clock here: every formatted time comes from the data.

mod currencies;
mod dates;
mod decimals;
mod moment;
mod plurals;

use std::sync::Arc;

use icu_locale_core::Locale;
use minijinja::value::{Kwargs, Object, Value, ValueKind};
use minijinja::{Environment, Error, State};

use crate::RenderRules;
use crate::language::data_free_error;
use crate::strict_filters::ensure_defined;
use crate::text_filters::TextLength;
use dates::{DisplayZone, LocalizedMoment, Style};

pub use dates::{INVALID_STYLE_MESSAGE, STYLES, time_zone_names};

/// Name of the global that holds the [`RegionalSettings`]. Neither a template nor a caller's data can reach it: the
/// filters look it up directly among the globals, and the name is not a valid identifier.
const REGION_GLOBAL: &str = "belfry region";
/// Error message for an invalid number of decimal places.
pub const INVALID_PLACES_MESSAGE: &str = "the number of decimal places must be between 0 and 20";
/// The argument of `currency` for an amount in cents or the like.
pub const MINOR_UNITS: &str = "minor_units";
/// Units of the template engine's work budget (fuel) charged for each call of these filters.
const FUEL_PER_CALL: u64 = 50;

/// The regional settings for rendering one part.
#[derive(Debug, Default)]
pub struct RegionalSettings {
    /// The locale of the part's own file, or the reader's variant of it.
    pub language: String,
    /// The recipient's time zone.
    pub time_zone: Option<String>,
    /// Whether the part is an SMS, where characters outside the GSM-7 alphabet cost extra segments.
    pub is_sms: bool,
    pub is_slack: bool,
    pub is_json_part: bool,
    pub is_right_to_left: bool,
    pub text_length: TextLength,
    pub rules: RenderRules,
}

impl Object for RegionalSettings {}

/// Returns a copy of the environment that uses these regional settings.
#[must_use]
pub fn with_region(env: &Environment<'static>, region: RegionalSettings) -> Environment<'static> {
    let mut regional_env = env.clone();
    regional_env.add_global(REGION_GLOBAL, Value::from_object(region));
    regional_env
}

/// Registers the filters.
pub fn register(env: &mut Environment<'static>) {
    env.add_filter("date", |state: &State, value: Value, style: Option<&str>, kwargs: Kwargs| {
        format_moment(state, &value, (style, kwargs), |formatter| formatter.date())
    });
    env.add_filter("time", |state: &State, value: Value, style: Option<&str>, kwargs: Kwargs| {
        format_moment(state, &value, (style, kwargs), |formatter| formatter.time())
    });
    env.add_filter("datetime", |state: &State, value: Value, style: Option<&str>, kwargs: Kwargs| {
        format_moment(state, &value, (style, kwargs), |formatter| formatter.date_and_time())
    });
    env.add_filter("decimal", |state: &State, value: Value, places: Option<i64>| {
        format_number(state, &value, places, decimals::format_number)
    });
    env.add_filter("percent", |state: &State, value: Value, places: Option<i64>| {
        format_number(state, &value, places, decimals::format_percent)
    });
    env.add_filter("currency", |state: &State, value: Value, code: Value, places: Option<i64>, kwargs: Kwargs| {
        format_currency(state, &value, &code, places, &kwargs)
    });
    env.add_filter("plural", plurals::plural);
}

fn charge_and_get_region(state: &State) -> Result<Arc<RegionalSettings>, Error> {
    state.consume_fuel(FUEL_PER_CALL)?;
    region(state).ok_or_else(|| data_free_error("no locale is available for formatting"))
}

fn region(state: &State) -> Option<Arc<RegionalSettings>> {
    state.env().globals().find(|(name, _)| *name == REGION_GLOBAL).and_then(|(_, value)| value.downcast_object())
}

pub fn is_json_part(state: &State) -> bool {
    region(state).is_some_and(|region| region.is_json_part)
}

pub fn is_slack(state: &State) -> bool {
    region(state).is_some_and(|region| region.is_slack)
}

pub fn text_length(state: &State) -> TextLength {
    region(state).map(|region| region.text_length).unwrap_or_default()
}

/// Returns the settings for printing a value, if it is text that is not markup. No other value depends on them.
pub fn region_for_text(state: &State, value: &Value) -> Option<Arc<RegionalSettings>> {
    value.as_str().filter(|_| !value.is_safe()).and_then(|_| region(state))
}

/// Whether the template sets `isolate_values`, and the text has letters that run against the file's direction.
/// Links are left alone, because invisible characters would break them.
pub fn needs_isolation(state: &State, text: &str, region: &RegionalSettings) -> bool {
    if !region.is_right_to_left && text.is_ascii() {
        return false;
    }
    // The blocks that Unicode reserves for right-to-left scripts.
    let is_right_to_left = |letter| matches!(letter, '\u{590}'..='\u{8ff}' | '\u{fb1d}'..='\u{fefc}' | '\u{10800}'..='\u{10fff}' | '\u{1e800}'..='\u{1efff}');
    text.chars().any(|letter| letter.is_alphabetic() && is_right_to_left(letter) != region.is_right_to_left)
        && !["http:", "https:", "mailto:", "tel:", "#"]
            .iter()
            .any(|prefix| text.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix)))
        && state.lookup("isolate_values").is_some_and(|setting| setting.is_true())
}

fn format_moment(
    state: &State,
    value: &Value,
    (style, kwargs): (Option<&str>, Kwargs),
    format: fn(&LocalizedMoment<'_>) -> Result<String, &'static str>,
) -> Result<String, Error> {
    let region = charge_and_get_region(state)?;
    if region.rules >= RenderRules::V6 && kwargs.has("zone") {
        ensure_defined(state, &kwargs.peek::<Value>("zone")?)?;
    }
    let zone: Option<&str> = kwargs.get("zone")?;
    kwargs.assert_all_used()?;
    let zone = zone.or(region.time_zone.as_deref());
    let display_zone = DisplayZone::new(zone).map_err(data_free_error)?;
    let locale = parse_locale(&region.language);
    ensure_defined(state, value)?;
    let moment = moment::parse(value).map_err(data_free_error)?;
    let formatter = LocalizedMoment {
        moment,
        display_zone: &display_zone,
        language: (&locale).into(),
        style: Style::parse(style).map_err(data_free_error)?,
    };
    Ok(region.adapt_to_channel(format(&formatter).map_err(data_free_error)?))
}

fn format_number(
    state: &State,
    value: &Value,
    places: Option<i64>,
    format: impl Fn(fixed_decimal::Decimal, Option<i16>, &str) -> Result<String, &'static str>,
) -> Result<String, Error> {
    let region = charge_and_get_region(state)?;
    let places = match places.map(checked_places) {
        Some(None) => return Err(data_free_error(INVALID_PLACES_MESSAGE)),
        Some(valid_places) => valid_places,
        None => None,
    };
    ensure_defined(state, value)?;
    let number = decimals::parse(value).map_err(data_free_error)?;
    Ok(region.adapt_to_channel(format(number, places, &region.language).map_err(data_free_error)?))
}

fn format_currency(
    state: &State,
    value: &Value,
    code: &Value,
    places: Option<i64>,
    kwargs: &Kwargs,
) -> Result<String, Error> {
    ensure_defined(state, code)?;
    let code = code.as_str().unwrap_or_default().to_ascii_uppercase();
    let minor_places = match kwargs.has(MINOR_UNITS) {
        true => minor_unit_places(&kwargs.get::<Value>(MINOR_UNITS)?, &code)?,
        false => None,
    };
    kwargs.assert_all_used()?;
    let keeps_amount = minor_places.is_some() || region(state).is_some_and(|region| region.rules >= RenderRules::V4);
    format_number(state, value, places, |mut amount, places, locale| {
        if let Some(minor_places) = minor_places {
            amount.multiply_pow10(-minor_places);
            amount.absolute.trim_start();
        }
        let places = places.or_else(|| keeps_amount.then(|| currencies::exact_places(&amount, &code)));
        currencies::format(amount, &code, places, locale)
    })
}

/// Returns how many of an amount's last digits are decimal places, or `None` if it is not in minor units.
fn minor_unit_places(argument: &Value, code: &str) -> Result<Option<i16>, Error> {
    if argument.kind() == ValueKind::Bool {
        return Ok(argument.is_true().then(|| currencies::iso_places(code)));
    }
    let places = i64::try_from(argument.clone()).ok().and_then(checked_places);
    places.map(Some).ok_or_else(|| data_free_error("`minor_units` must be true, false or a number from 0 to 20"))
}

fn checked_places(places: i64) -> Option<i16> {
    i16::try_from(places).ok().filter(|places| (0..=decimals::MAX_DECIMAL_PLACES).contains(places))
}

/// The input and the arguments that one of Belfry's own filters accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FilterSignature {
    /// Formats a time; takes a style and a zone.
    DateTime,
    /// Formats a number; takes the number of decimal places.
    Number,
    /// Accepts any input; takes no arguments.
    NoArguments,
}

impl FilterSignature {
    /// Returns `None` for a filter that is not Belfry's own.
    #[must_use]
    pub fn for_filter(filter: &str) -> Option<Self> {
        match filter {
            "date" | "datetime" | "time" => Some(Self::DateTime),
            "decimal" | "percent" => Some(Self::Number),
            "link" | "number" | "tojson" => Some(Self::NoArguments),
            _ => None,
        }
    }

    /// Returns why a literal in a template is invalid input for the filter, or `None` if it is valid.
    #[must_use]
    pub fn input_error(self, input: &Value) -> Option<&'static str> {
        match self {
            Self::DateTime => moment::parse(input).err(),
            Self::Number => decimals::parse(input).err(),
            Self::NoArguments => None,
        }
    }
}

/// Whether a literal is a valid number of decimal places.
#[must_use]
pub fn is_valid_places(places: &Value) -> bool {
    places.is_none() || i64::try_from(places.clone()).ok().and_then(checked_places).is_some()
}

/// Whether a time zone with this name exists.
#[must_use]
pub fn is_known_time_zone(name: &str) -> bool {
    DisplayZone::new(Some(name)).is_ok()
}

impl RegionalSettings {
    /// For SMS, replaces special spaces and minus signs with ASCII: a single non-GSM character can turn one SMS segment
    /// into three.
    fn adapt_to_channel(&self, text: String) -> String {
        if self.is_sms { text.replace(['\u{a0}', '\u{202f}'], " ").replace('\u{2212}', "-") } else { text }
    }
}

/// Parses a locale. Invalid tags were rejected when the files were loaded, so the fallback is not expected.
fn parse_locale(tag: &str) -> Locale {
    tag.parse().unwrap_or(Locale::UNKNOWN)
}
