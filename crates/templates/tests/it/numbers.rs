//! Numbers in template data keep every digit that the caller sent, and no comparison silently gives the wrong result.

use belfry_domain::ChannelKind;
use belfry_templates::RenderErrorKind;

use crate::{body_text, render, render_email, single_template, template_inputs};

const NUMBERS: [&str; 9] = [
    "9007199254740993",
    "18446744073709551615",
    "-0.0",
    "-0",
    "1.0",
    "1e400",
    "1E+40",
    "19.90",
    "0.1000000000000000055511151231257827",
];

fn render_sms(template: &str, json: &str) -> Result<String, belfry_templates::RenderError> {
    let catalog = single_template(&[("sms.txt", template)]);
    render(&catalog, &template_inputs(&catalog, "t", None, json), ChannelKind::Sms)
        .map(|message| body_text(&message).to_owned())
}

#[test]
fn numbers_print_as_written_in_every_part() {
    let catalog = single_template(&[
        ("subject.txt", "{{ n }}"),
        ("text.txt", "{{ list|join(' ') }} {{ 'n=' ~ n }}"),
        ("html.html", "<b>{{ n }}</b>"),
        (
            "push.json",
            "{\"title\": \"{{ n }}\", \"body\": \"\", \"apns\": {\"badge\": {{ n }}, \"list\": {{ list|tojson }} } }",
        ),
    ]);
    for number in NUMBERS {
        let inputs =
            template_inputs(&catalog, "t", None, &format!("{{\"n\": {number}, \"list\": [{number}, {number}]}}"));
        let email = render_email(&catalog, &inputs);
        assert_eq!(email.subject, number);
        assert_eq!(email.text, format!("{number} {number} n={number}\n"));
        assert_eq!(email.html.unwrap(), format!("<b>{number}</b>\n"));
        let payload = render(&catalog, &inputs, ChannelKind::Apns).unwrap();
        let expected = format!(
            "{{\"aps\":{{\"alert\":{{\"title\":\"{number}\",\"body\":\"\"}}}},\"badge\":{number},\"list\":[{number},{number}]}}"
        );
        assert_eq!(body_text(&payload), expected);
        let body = render(&catalog, &inputs, ChannelKind::Webhook).unwrap();
        assert!(body_text(&body).contains(&format!("[{number}, {number}]")));
    }
}

#[test]
fn invalid_json_and_duplicate_keys_are_rejected() {
    for invalid_json in [r#"{"n": NaN}"#, r#"{"n": Infinity}"#] {
        assert!(serde_json::value::RawValue::from_string(invalid_json.to_owned()).is_err(), "{invalid_json}");
    }
    for invalid_json in [r#"{"n": 1, "n": 2}"#, r#"{"n": {"a": 1, "a": 2}}"#, "[1]", "1", r#"{"belfry": 1, "n": 1}"#] {
        let error = render_sms("{{ n }}", invalid_json).unwrap_err();
        assert_eq!(error.kind, RenderErrorKind::Failed, "{invalid_json}");
    }
}

#[test]
fn integers_support_arithmetic_and_comparison() {
    let json = r#"{"n": 2, "big": 9007199254740993}"#;
    assert_eq!(
        render_sms("{{ n + 1 }} {{ big + 1 }} {% if n > 1 %}many{% endif %}", json).unwrap(),
        "3 9007199254740994 many"
    );
}

#[test]
fn decimals_support_arithmetic_after_explicit_conversion() {
    let json = r#"{"price": 19.90, "n": 3}"#;
    assert_eq!(render_sms("{{ '%.2f'|format(price|number * n|number) }}", json).unwrap(), "59.70");
    assert_eq!(render_sms("{{ price|round(1) }} {{ price|int }} {{ price|abs }}", json).unwrap(), "19.9 19 19.9");
    assert_eq!(render_sms("{% if price|number > 5 %}big{% endif %}", json).unwrap(), "big");
    assert_eq!(render_sms("{% if price is number and price %}yes{% endif %}", json).unwrap(), "yes");
    assert_eq!(render_sms("{{ prices|sort|join(' ') }}", r#"{"prices": [10.50, 9.10]}"#).unwrap(), "9.10 10.50");
}

#[test]
fn an_unconverted_decimal_can_be_compared_but_not_calculated_with() {
    let json = r#"{"price": 19.90, "n": 30}"#;
    for template in ["{{ price * 2 }}", "{{ price + n }}", "{{ [price, n]|sum }}"] {
        let error = render_sms(template, json).unwrap_err();
        assert_eq!(error.kind, RenderErrorKind::Failed, "{template}");
        assert!(error.message.contains("number") && !error.message.contains("19.9 "), "{template}: {error}");
    }
    assert_eq!(render_sms("{{ price > 20 }} {{ price == 19.9 }} {{ n < price }}", json).unwrap(), "false true false");
    assert_eq!(render_sms("{{ [n, price]|max }} {{ [n, price]|min }}", json).unwrap(), "30 19.90");
}
