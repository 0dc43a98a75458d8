//! Parsing of the forms that the unsubscribe and preference pages submit.

use axum::http::{HeaderValue, header};
use belfry_api::preferences::pages::form::{FormFields, SubscriptionAction, parse_action, parse_choices, parse_fields};
use belfry_directory::preferences::pages::{Extent, SubmittedChoices};
use belfry_domain::channel::ChannelGroup;

fn parse_body(content_type: Option<&'static str>, body: &str) -> Option<FormFields> {
    let content_type = content_type.map(|content_type| (header::CONTENT_TYPE, HeaderValue::from_static(content_type)));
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
    for text in ["List-Unsubscribe=One-Click", "list-unsubscribe=one-click\r\n", "utm=x&List-Unsubscribe=One-Click", ""]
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
    let resubscribe = format!("{}{}--a b--", multipart_part("x", "y\r\nz"), multipart_part("action", "resubscribe"));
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
    for text in ["", "on=marketing/email", "shown=marketing/fax", "shown=marketing", "shown=a/sms&on=marketing/email"] {
        assert_eq!(parse_body_choices(text), None, "{text}");
    }
}
