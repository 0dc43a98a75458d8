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

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    fn parse_body(content_type: Option<&'static str>, body: &str) -> Option<FormFields> {
        let content_type =
            content_type.map(|content_type| (header::CONTENT_TYPE, HeaderValue::from_static(content_type)));
        parse_fields(&content_type.into_iter().collect(), body.as_bytes())
    }

    fn parse_body_action(content_type: &'static str, body: &str) -> Option<SubscriptionAction> {
        parse_action(&parse_body(Some(content_type), body)?)
    }

    const URL_ENCODED: &str = "application/x-www-form-urlencoded; charset=utf-8";
    const JSON: &str = "application/json";

    #[test]
    fn one_click_is_parsed_in_the_forms_mail_clients_send() {
        let multipart_part = |name: &str, value: &str| {
            format!(
                "--a b\r\nContent-Type: text/plain\r\ncontent-disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n"
            )
        };
        let parts = format!("{}--a b--\r\n", multipart_part("List-Unsubscribe", "One-Click"));
        let multipart = "multipart/form-data; charset=utf-8; boundary=\"a b\"";
        assert_eq!(parse_body_action(multipart, &parts), Some(SubscriptionAction::Unsubscribe(Extent::Category)));
        assert_eq!(
            parse_body_action(multipart, &parts.replace("\r\n", "\n")),
            Some(SubscriptionAction::Unsubscribe(Extent::Category))
        );
        for text in
            ["List-Unsubscribe=One-Click", "list-unsubscribe=one-click\r\n", "utm=x&List-Unsubscribe=One-Click", ""]
        {
            assert_eq!(
                parse_body_action(URL_ENCODED, text),
                Some(SubscriptionAction::Unsubscribe(Extent::Category)),
                "{text}"
            );
            assert_eq!(
                parse_action(&parse_body(None, text).unwrap()),
                Some(SubscriptionAction::Unsubscribe(Extent::Category)),
                "{text}"
            );
        }
        assert_eq!(parse_body_action(multipart, ""), Some(SubscriptionAction::Unsubscribe(Extent::Category)));
        assert_eq!(
            parse_body_action(URL_ENCODED, "List-Unsubscribe=One-Click&action=resubscribe"),
            Some(SubscriptionAction::Unsubscribe(Extent::Category))
        );
        let resubscribe =
            format!("{}{}--a b--", multipart_part("x", "y\r\nz"), multipart_part("action", "resubscribe"));
        assert_eq!(parse_body(Some(multipart), &resubscribe).unwrap()[0], ("x".to_owned(), "y\nz".to_owned()));
        assert_eq!(parse_body_action(multipart, &resubscribe), Some(SubscriptionAction::Resubscribe(Extent::Category)));
    }

    #[test]
    fn an_unrecognized_form_requests_no_action() {
        assert_eq!(
            parse_body_action(URL_ENCODED, "action=unsubscribe"),
            Some(SubscriptionAction::Unsubscribe(Extent::Category))
        );
        assert_eq!(
            parse_body_action(URL_ENCODED, "action=resubscribe"),
            Some(SubscriptionAction::Resubscribe(Extent::Category))
        );
        assert_eq!(
            parse_body_action(JSON, r#"{"action": "resubscribe"}"#),
            Some(SubscriptionAction::Resubscribe(Extent::Category))
        );
        for text in [
            "action=resubscrib",
            "action=",
            "action=Resubscribe",
            "action=unsubscribe&action=resubscribe",
            "List-Unsubscribe=Two-Clicks",
            "utm=x",
            r#"{"action": "resubscribe"}"#,
        ] {
            assert_eq!(parse_body_action(URL_ENCODED, text), None, "{text}");
        }
        for text in [r#"{"action": 1}"#, "[]", "{", r#""action""#, "{}"] {
            assert_eq!(parse_body_action(JSON, text), None, "{text}");
        }
        for (content_type, text) in [
            ("multipart/form-data", "List-Unsubscribe=One-Click"),
            (
                "multipart/form-data; boundary=x",
                "--x\r\nContent-Disposition: form-data; name=\"action\"\r\n\r\nresubscribe",
            ),
            ("multipart/form-data; boundary=x", "--x\r\n\r\nresubscribe\r\n--x--"),
            ("application/xml", "<action>resubscribe</action>"),
        ] {
            assert_eq!(parse_body_action(content_type, text), None, "{content_type}");
        }
    }

    #[test]
    fn untouched_controls_are_not_saved() {
        let form = "shown=a/email&was_on=a/email&on=a/email&shown=b/email&was_off=b/email&shown=c/sms&was_on=c/sms\
            &frequency=a/daily&was_frequency=a/daily&quiet_start=&quiet_end=&time_zone=&was_quiet=,,";
        let switches = [(("c".to_owned(), ChannelGroup::Sms), false)].into();
        assert_eq!(
            parse_choices(&parse_body(None, form).unwrap()),
            Some(SubmittedChoices { switches, ..SubmittedChoices::default() })
        );
    }

    #[test]
    fn parse_choices_accepts_only_options_that_the_form_showed() {
        let parse_body_choices =
            |text: &str| Some(Vec::from_iter(parse_choices(&parse_body(Some(URL_ENCODED), text)?)?.switches));
        let marketing_email = |on| (("marketing".to_owned(), ChannelGroup::Email), on);
        assert_eq!(parse_body_choices("shown=marketing/email&on=marketing/email"), Some(vec![marketing_email(true)]));
        assert_eq!(parse_body_choices("shown=marketing/email"), Some(vec![marketing_email(false)]));
        for text in
            ["", "on=marketing/email", "shown=marketing/fax", "shown=marketing", "shown=a/sms&on=marketing/email"]
        {
            assert_eq!(parse_body_choices(text), None, "{text}");
        }
    }
}
