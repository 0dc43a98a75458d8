//! Builds the request described in the configuration, substituting its placeholders.

use std::collections::BTreeSet;

use belfry_core::message::sms::is_gsm_text;
use belfry_provider_kit::https::common;
use belfry_provider_kit::setting::{ConfigError, config_error};
use belfry_provider_kit::url::parse_secure_url;
use bytes::Bytes;
use http::{HeaderName, HeaderValue, Request};
use secrecy::ExposeSecret as _;
use serde_json::Value;

use super::config::{BodyFormat, HttpSmsConfig};
use super::receipts::ReceiptAddress;
use super::validity::{PERIOD_PLACEHOLDERS, Validity};
use crate::sms::rules::PreparedSms;

/// The values of the placeholders, and which placeholders have been used.
struct Placeholders<'a> {
    values: Vec<(&'static str, &'a str)>,
    used_names: BTreeSet<&'static str>,
}

impl Placeholders<'_> {
    /// Substitutes in a single pass, so that a literal `{secret}` in a message is not expanded.
    fn substitute_in_text(&mut self, text: &str) -> Result<String, String> {
        let mut parts = text.split('{');
        let mut substituted = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let lookup = |(name, rest)| Some((self.values.iter().find(|(candidate, _)| *candidate == name)?, rest));
            let Some(((name, value), rest)) = part.split_once('}').and_then(lookup) else {
                let known_names: Vec<String> = self.values.iter().map(|(name, _)| format!("{{{name}}}")).collect();
                return Err(format!(
                    "has an unknown placeholder; expected one of {} ({{secret}} requires a secret, and \
                     {{reference}} and {{callback_url}} require receipts)",
                    known_names.join(", ")
                ));
            };
            self.used_names.insert(name);
            substituted.extend([value, rest]);
        }
        Ok(substituted)
    }

    fn substitute_in_json(&mut self, value: &mut Value) -> Result<(), String> {
        match value {
            Value::String(text) => {
                let only_name = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}'));
                let is_number = only_name.is_some_and(|name| PERIOD_PLACEHOLDERS.contains(&name));
                let substituted = self.substitute_in_text(text)?;
                *value = match substituted.parse::<u64>() {
                    Ok(number) if is_number => number.into(),
                    _ => substituted.into(),
                };
                Ok(())
            }
            Value::Array(items) => items.iter_mut().try_for_each(|item| self.substitute_in_json(item)),
            Value::Object(items) => items.values_mut().try_for_each(|item| self.substitute_in_json(item)),
            Value::Null | Value::Bool(_) | Value::Number(_) => Ok(()),
        }
    }
}

/// Builds the request. `idempotency_key` fills `{id}` and is the same on every attempt of a send.
///
/// # Errors
/// The API description is invalid. This does not depend on the message.
pub(super) fn build_request(
    config: &HttpSmsConfig,
    sms: &PreparedSms<'_>,
    idempotency_key: &str,
    receipt_address: &ReceiptAddress,
    validity: &Validity,
) -> Result<Request<Bytes>, ConfigError> {
    if config.url.contains('{') {
        return Err(config_error("url", "must not contain placeholders, because URLs end up in logs"));
    }
    let uri =
        parse_secure_url(&config.url).map_err(|requirement| config_error("url", format!("must {requirement}")))?;
    let secret = config.secret.as_ref().map(|secret| ("secret", secret.expose_secret()));
    let mut placeholders = Placeholders {
        values: [("id", idempotency_key)].into_iter().chain(secret).collect(),
        used_names: BTreeSet::new(),
    };
    if config.headers.iter().any(|(name, value)| name.eq_ignore_ascii_case("authorization") && !value.contains('{')) {
        let error = config_error("headers", "must not contain a literal secret; use {secret} and set secret_file");
        return Err(error.when_stored("must not contain a literal secret; use {secret} and set secret"));
    }
    let headers =
        config.headers.iter().map(|(name, value)| parse_header(name, &placeholders.substitute_in_text(value)?));
    let headers = headers.collect::<Result<Vec<_>, _>>().map_err(|problem| config_error("headers", problem))?;
    placeholders.values.extend([
        ("to", sms.to),
        ("to_digits", sms.to.trim_start_matches('+')),
        ("from", sms.from),
        ("from_digits", sms.from.trim_start_matches('+')),
        ("text", sms.text),
        ("text_type", if is_gsm_text(sms.text) { "text" } else { "unicode" }),
        ("validity_seconds", validity.seconds.as_str()),
        ("validity_ms", validity.milliseconds.as_str()),
        ("expires_at", validity.expires_at.as_str()),
    ]);
    if config.receipts.is_some() {
        let ReceiptAddress { reference, callback_url } = receipt_address;
        placeholders.values.extend([("reference", reference.as_str()), ("callback_url", callback_url.as_str())]);
    }
    let mut body = config.body.clone();
    body.values_mut()
        .try_for_each(|field| placeholders.substitute_in_json(field))
        .map_err(|problem| config_error("body", problem))?;
    check_required_placeholders(config, &placeholders.used_names)?;
    let mut request = match config.format {
        BodyFormat::Json => common::post_request(uri, common::JSON_CONTENT_TYPE, Value::from_iter(body).to_string()),
        BodyFormat::Form => common::post_request(uri, common::FORM_CONTENT_TYPE, encode_form(body)?),
    };
    for (name, value) in headers {
        request.headers_mut().insert(name, value);
    }
    Ok(request)
}

fn check_required_placeholders(config: &HttpSmsConfig, used_names: &BTreeSet<&str>) -> Result<(), ConfigError> {
    let is_used = |name: &str| used_names.contains(name);
    if !is_used("text") || !(is_used("to") || is_used("to_digits")) {
        return Err(config_error("body", "must contain {text}, and {to} or {to_digits}"));
    }
    if config.idempotency_window.is_some() && !is_used("id") {
        return Err(config_error(
            "idempotency_window",
            "requires {id} in a header or in the body, to serve as the idempotency key",
        ));
    }
    let has_period = PERIOD_PLACEHOLDERS.into_iter().any(is_used);
    if config.validity.is_some() && !has_period && !is_used("expires_at") {
        return Err(config_error("validity", "requires {validity_seconds}, {validity_ms} or {expires_at} in the body"));
    }
    if config.idempotency_window.is_some() && (has_period || config.validity.is_some()) {
        return Err(config_error(
            "idempotency_window",
            "requires every attempt to have the same body; pass the expiry as {expires_at}, without validity",
        ));
    }
    match config.receipts.as_ref().map(|receipts| &receipts.reference_pointer) {
        Some(Some(_)) if !is_used("reference") => {
            Err(config_error("body", "must contain {reference}, which receipts.reference_pointer reads back"))
        }
        Some(None) if !is_used("callback_url") => Err(config_error(
            "body",
            "must contain {callback_url} for receipts, or {reference} together with receipts.reference_pointer",
        )),
        _ => Ok(()),
    }
}

fn parse_header(name: &str, value: &str) -> Result<(HeaderName, HeaderValue), String> {
    let parsed = name.parse().ok().zip(HeaderValue::from_str(value).ok());
    let (name, mut value) =
        parsed.ok_or_else(|| format!("\"{name}\" must be a valid header name with a single-line value"))?;
    value.set_sensitive(true);
    Ok((name, value))
}

fn encode_form(body: impl IntoIterator<Item = (String, Value)>) -> Result<String, ConfigError> {
    let mut form = form_urlencoded::Serializer::new(String::new());
    for (name, value) in body {
        match value {
            Value::String(text) => form.append_pair(&name, &text),
            Value::Array(_) | Value::Object(_) => {
                return Err(config_error("body", "must not contain lists or tables when the format is form"));
            }
            scalar => form.append_pair(&name, &scalar.to_string()),
        };
    }
    Ok(form.finish())
}
