//! Fuzzes the input of the integrations: SMTP, Apprise and Alertmanager.

use belfry_core::policy::integrations::{IntegrationTarget, SmtpRules};
use belfry_service::integrations::alerts::AlertGroup;
use belfry_service::integrations::apprise::AppriseRequest;
use belfry_service::integrations::{IntegrationMessage, mail};

use super::fuzz;

/// Asserts that no input can break out of its header or subject line. Always returns `true`, which tells the fuzzer
/// that the input parsed.
fn check_no_line_injection(message: &IntegrationMessage) -> bool {
    let headers =
        message.content.get("headers").and_then(|value| value.as_object()).into_iter().flat_map(|value| value.values());
    let raw_headers = message.content.get("raw_headers").and_then(|value| value.as_array()).into_iter().flatten();
    let headers = headers.chain(raw_headers.map(|header| &header["value"]));
    for line in headers.chain(message.content.get("subject")).chain(message.request_fields.values()) {
        assert!(!line.as_str().unwrap().contains(char::is_control), "{line}");
    }
    true
}

#[test]
fn slow_inbound_smtp_email_cannot_inject_lines() {
    let (recipients, rules) = (["ann@example.com".to_owned()], SmtpRules::default());
    fuzz("smtp_in", 3_000, move |raw_email| {
        mail::parse_email(raw_email, &recipients, &rules, "k".into())
            .is_ok_and(|message| check_no_line_injection(&message))
    });
}

#[test]
fn an_apprise_request_cannot_inject_lines() {
    fuzz("apprise", 3_000, |body| {
        let content_type = match body.first() {
            Some(b'{') => "application/json",
            Some(b'-') => "multipart/form-data; boundary=b",
            _ => "application/x-www-form-urlencoded",
        };
        let parse_result = AppriseRequest::parse(content_type, body).and_then(|request| {
            request.destinations_from_urls().and_then(|destinations| request.into_message("receipt", destinations))
        });
        parse_result.is_ok_and(|message| check_no_line_injection(&message))
    });
}

#[test]
fn an_alertmanager_group_cannot_inject_lines() {
    let target = IntegrationTarget { tenant: "default".into(), class: "receipt".into(), entries: Vec::new() };
    fuzz("alerts", 3_000, move |body| {
        AlertGroup::parse(body)
            .is_ok_and(|group| !group.state_json().is_empty() && check_no_line_injection(&group.to_message(&target)))
    });
}
