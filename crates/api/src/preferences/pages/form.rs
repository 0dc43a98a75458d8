//! Parses the forms posted to recipient pages. A form that is not understood changes nothing, because defaulting to
//! unsubscribe could unsubscribe someone who meant to resubscribe.

use std::collections::BTreeSet;

use axum::http::{HeaderMap, header};
use belfry_directory::preferences::pages::{Extent, SubmittedChoices};
use belfry_domain::channel::ChannelGroup;
use belfry_domain::quiet_hours::OwnQuietHours;
use belfry_request::json::{JsonKind, parse};

/// Form fields as name and value pairs, in order.
pub type FormFields = Vec<(String, String)>;

/// The action that a recipient requests through a message's link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubscriptionAction {
    Unsubscribe(Extent),
    Resubscribe(Extent),
}

/// Parses a URL-encoded form, a multipart form or a JSON object. Returns `None` for any other body.
///
/// A body without a content type is treated as a form, because mail clients vary in how they send one-click requests
/// (RFC 8058, section 3.2).
#[must_use]
pub fn parse_fields(headers: &HeaderMap, body: &[u8]) -> Option<FormFields> {
    let mut content_types = headers.get_all(header::CONTENT_TYPE).iter();
    let (content_type, None) = (content_types.next(), content_types.next()) else { return None };
    if body.is_empty() {
        return Some(FormFields::new());
    }
    let content_type = content_type.map(|content_type| content_type.to_str().unwrap_or("?")).unwrap_or_default();
    let (media_type, parameters) = content_type.split_once(';').unwrap_or((content_type, ""));
    match media_type.trim().to_ascii_lowercase().as_str() {
        "" | "application/x-www-form-urlencoded" | "text/plain" => {
            let body = body.strip_suffix(b"\n").unwrap_or(body);
            Some(form_urlencoded::parse(body.strip_suffix(b"\r").unwrap_or(body)).into_owned().collect())
        }
        "multipart/form-data" => {
            parse_multipart(std::str::from_utf8(body).ok()?, header_parameter(parameters, "boundary")?)
        }
        "application/json" => parse_json_fields(body),
        _ => None,
    }
}

/// Returns the requested action, or `None` if it is not recognised. An empty form counts as a one-click unsubscribe. A
/// one-click field (RFC 8058, section 3.2) takes precedence over any other fields.
#[must_use]
pub fn parse_action(fields: &FormFields) -> Option<SubscriptionAction> {
    let is_one_click = |(name, value): &(String, String)| {
        name.eq_ignore_ascii_case("List-Unsubscribe") && value.trim().eq_ignore_ascii_case("One-Click")
    };
    if fields.is_empty() || fields.iter().any(is_one_click) {
        return Some(SubscriptionAction::Unsubscribe(Extent::Category));
    }
    let mut actions = fields.iter().filter(|(name, _)| name == "action").map(|(_, value)| match value.as_str() {
        "unsubscribe" => Some(SubscriptionAction::Unsubscribe(Extent::Category)),
        "resubscribe" => Some(SubscriptionAction::Resubscribe(Extent::Category)),
        "unsubscribe_workspace" => Some(SubscriptionAction::Unsubscribe(Extent::Workspace)),
        "resubscribe_workspace" => Some(SubscriptionAction::Resubscribe(Extent::Workspace)),
        "unsubscribe_all" => Some(SubscriptionAction::Unsubscribe(Extent::Everything)),
        "resubscribe_all" => Some(SubscriptionAction::Resubscribe(Extent::Everything)),
        _ => None,
    });
    let first_action = actions.next()?;
    actions.all(|action| action == first_action).then_some(first_action)?
}

/// Returns the value of each option that the user has set. Returns `None` if the form showed nothing or could not have
/// come from Belfry's page.
#[must_use]
pub fn parse_choices(fields: &FormFields) -> Option<SubmittedChoices> {
    let options_in_field = |field: &str| {
        fields
            .iter()
            .filter(|(name, _)| name == field)
            .map(|(_, value)| parse_option(value))
            .collect::<Option<Vec<_>>>()
    };
    let mut choices = SubmittedChoices::default();
    choices.switches.extend(options_in_field("shown")?.into_iter().map(|option| (option, false)));
    for option in options_in_field("on")? {
        *choices.switches.get_mut(&option)? = true;
    }
    for (_, value) in fields.iter().filter(|(name, _)| name == "frequency") {
        let (category, frequency) = value.rsplit_once('/')?;
        choices.frequencies.insert(category.to_owned(), frequency.parse().ok()?);
    }
    let value = |field: &str| fields.iter().find(|(name, _)| name == field).map(|(_, value)| value.clone());
    choices.classes.extend(value("class_on").map(|class| (class, true)));
    choices.classes.extend(value("class_off").map(|class| (class, false)));
    if let Some((start, end)) = value("quiet_start").zip(value("quiet_end")) {
        let hours = OwnQuietHours { start, end, time_zone: value("time_zone").filter(|zone| !zone.is_empty()) };
        choices.quiet_hours = Some((!hours.start.is_empty() || !hours.end.is_empty()).then_some(hours));
    }
    (choices != SubmittedChoices::default()).then(|| without_untouched(choices, fields))
}

/// Leaves out the controls that still have the value with which the page was loaded, so that saving a page that has been
/// open for a while does not undo a later choice.
fn without_untouched(mut choices: SubmittedChoices, fields: &FormFields) -> SubmittedChoices {
    let fields: BTreeSet<(&str, &str)> = fields.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    choices.switches.retain(|(category, group), is_on| {
        !fields.contains(&(if *is_on { "was_on" } else { "was_off" }, format!("{category}/{}", group.name()).as_str()))
    });
    choices.frequencies.retain(|category, frequency| {
        !fields.contains(&("was_frequency", format!("{category}/{}", frequency.name()).as_str()))
    });
    let value = |field| fields.iter().find(|(name, _)| *name == field).map_or("", |(_, value)| *value);
    if ["quiet_start", "quiet_end", "time_zone"].map(value).join(",") == value("was_quiet") {
        choices.quiet_hours = None;
    }
    choices
}

/// Parses an option such as `marketing/email`.
fn parse_option(text: &str) -> Option<(String, ChannelGroup)> {
    let (category, channel) = text.rsplit_once('/')?;
    Some((category.to_owned(), channel.parse().ok()?))
}

/// Returns the value of a header parameter, which may be quoted.
fn header_parameter<'a>(text: &'a str, parameter_name: &str) -> Option<&'a str> {
    let mut parameters = text.split(';').filter_map(|pair| pair.trim().split_once('='));
    let (_, value) = parameters.find(|(name, _)| name.trim().eq_ignore_ascii_case(parameter_name))?;
    Some(value.trim().trim_matches('"')).filter(|value| !value.is_empty())
}

/// Parses `multipart/form-data` (RFC 7578). Accepts both CRLF and LF, because mail clients are less strict than
/// browsers.
fn parse_multipart(body: &str, boundary: &str) -> Option<FormFields> {
    let delimiter = format!("\n--{boundary}");
    let body = format!("\n{}", body.replace("\r\n", "\n"));
    let (parts_text, _) = body.split_once(&format!("{delimiter}--"))?;
    let parse_part = |part: &str| {
        let (part_headers, value) = part.trim_start_matches([' ', '\t']).strip_prefix('\n')?.split_once("\n\n")?;
        let mut lines = part_headers.lines().filter_map(|line| line.split_once(':'));
        let (_, disposition) = lines.find(|(name, _)| name.trim().eq_ignore_ascii_case("Content-Disposition"))?;
        Some((header_parameter(disposition, "name")?.to_owned(), value.to_owned()))
    };
    parts_text.split(delimiter.as_str()).skip(1).map(parse_part).collect()
}

/// Parses a non-empty JSON object whose values are all strings. A member that is `null` counts as absent.
fn parse_json_fields(body: &[u8]) -> Option<FormFields> {
    let members = parse(body).ok()?.source().members().filter(|(_, value)| value.kind() != JsonKind::Null);
    let fields: FormFields =
        members.map(|(name, value)| Some((name.into_owned(), value.text()?.into_owned()))).collect::<Option<_>>()?;
    Some(fields).filter(|fields| !fields.is_empty())
}
