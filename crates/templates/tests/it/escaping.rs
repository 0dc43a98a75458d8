//! Each part of a message has exactly one escaping rule.

use belfry_core::message::RenderedContent;
use belfry_domain::ChannelKind;
use belfry_templates::RenderErrorKind;
use belfry_templates::RenderRules;
use belfry_templates::inputs::InlineMessage;
use belfry_templates::text::to_single_line;
use proptest::prelude::*;

use crate::{body_text, inline_inputs, raw_json, render, render_email, single_template, template_inputs};

/// A person's name with characters that are special in HTML and JSON.
const NAME: &str = r#"Tom & "O'Neil" <b>"#;

fn greeting_template() -> belfry_templates::TemplateCatalog {
    single_template(&[
        ("subject.txt", "Hi {{ name }}\n"),
        ("text.txt", "Hi {{ name }}\n"),
        ("html.html", "<p title=\"{{ name }}\">{{ name }}</p>\n"),
        ("sms.txt", "Hi {{ name }}\n"),
        (
            "push.json",
            "{\"title\": \"{{ name }}\", \"body\": \"Hi {{ name }}\", \"data\": {{ {'n': name}|tojson }} }\n",
        ),
    ])
}

fn name_data(name: &str) -> String {
    serde_json::json!({ "name": name }).to_string()
}

#[test]
fn subject_and_text_are_not_escaped() {
    let catalog = greeting_template();
    let email = render_email(&catalog, &template_inputs(&catalog, "t", None, &name_data(NAME)));
    assert_eq!(email.subject, format!("Hi {NAME}"));
    assert_eq!(email.text, format!("Hi {NAME}\n"));
}

#[test]
fn html_is_escaped_once() {
    let catalog = greeting_template();
    let html = render_email(&catalog, &template_inputs(&catalog, "t", None, &name_data(NAME))).html.unwrap();
    let escaped = "Tom &amp; &quot;O&#39;Neil&quot; &lt;b&gt;";
    assert_eq!(html, format!("<p title=\"{escaped}\">{escaped}</p>\n"));
}

#[test]
fn sms_and_chat_are_not_escaped() {
    let catalog = greeting_template();
    let inputs = template_inputs(&catalog, "t", None, &name_data(NAME));
    for channel in [ChannelKind::Sms, ChannelKind::Chat] {
        assert_eq!(body_text(&render(&catalog, &inputs, channel).unwrap()), format!("Hi {NAME}"));
    }
}

#[test]
fn push_and_inbox_are_escaped_once_as_json() {
    let catalog = greeting_template();
    let inputs = template_inputs(&catalog, "t", None, &name_data(NAME));
    for channel in [ChannelKind::Apns, ChannelKind::Fcm, ChannelKind::Inbox] {
        let message = render(&catalog, &inputs, channel).unwrap();
        let parsed: serde_json::Value = serde_json::from_str(body_text(&message)).unwrap();
        let alert = serde_json::json!({"title": NAME, "body": format!("Hi {NAME}")});
        let expected = match channel {
            ChannelKind::Apns => serde_json::json!({"aps": {"alert": alert}, "n": NAME}),
            ChannelKind::Fcm => serde_json::json!({"notification": alert, "data": {"n": NAME}}),
            _ => {
                serde_json::json!({"title": NAME, "body": format!("Hi {NAME}"), "data": {"n": NAME}})
            }
        };
        assert_eq!(parsed, expected);
    }
}

#[test]
fn a_webhook_has_the_data_unchanged_and_under_the_current_rules_the_recipient() {
    let catalog = greeting_template();
    let data = name_data(NAME);
    for (rules, recipient, member) in [
        (RenderRules::CURRENT, Some("user-7"), r#","recipient":"user-7""#),
        (RenderRules::CURRENT, None, ""),
        (RenderRules::V4, Some("user-7"), ""),
    ] {
        let mut inputs = template_inputs(&catalog, "t", None, &data);
        inputs.source.set_template_rules(rules);
        inputs.to.recipient = recipient.map(str::to_owned);
        let body = render(&catalog, &inputs, ChannelKind::Webhook).unwrap();
        assert_eq!(body_text(&body), format!(r#"{{"template":"t","data":{data}{member}}}"#));
    }
}

#[test]
fn push_payloads_use_utf8_instead_of_unicode_escapes() {
    let catalog = greeting_template();
    let name = "مرحبا 你好 😀 naïve";
    let payload = body_text(
        &render(&catalog, &template_inputs(&catalog, "t", None, &name_data(name)), ChannelKind::Apns).unwrap(),
    )
    .to_owned();
    assert!(payload.contains(name) && !payload.contains("\\u"), "{payload}");
    let unicode_escaped_message = InlineMessage {
        push: Some(raw_json(r#"{"title": "\u4f60\u597d", "body": "\ud83d\ude00 a\u0001b"}"#)),
        ..InlineMessage::default()
    };
    let payload = render(&catalog, &inline_inputs(unicode_escaped_message), ChannelKind::Fcm).unwrap();
    assert_eq!(body_text(&payload), "{\"notification\":{\"title\":\"你好\",\"body\":\"😀 a\\u0001b\"}}");
}

#[test]
fn a_value_cannot_add_a_key_to_the_payload() {
    let catalog = single_template(&[("push.json", "{\"title\": \"t\", \"body\": {{ name }} }")]);
    for name in [r#"x", "link": "evil"#, r#""x", "link": "evil""#] {
        let inputs = template_inputs(&catalog, "t", None, &name_data(name));
        assert_eq!(render(&catalog, &inputs, ChannelKind::Apns).unwrap_err().kind, RenderErrorKind::Failed);
    }
}

#[test]
fn inline_webhook_body_is_preserved_byte_for_byte() {
    let body = "{\"é\":1.0,\n \"a\": 1e21, \"b\":\"\\u00e9\", \"z\":[ ], \"n\":9007199254740993}";
    let catalog = greeting_template();
    let inputs = inline_inputs(InlineMessage { webhook: Some(raw_json(body)), ..InlineMessage::default() });
    assert_eq!(body_text(&render(&catalog, &inputs, ChannelKind::Webhook).unwrap()), body);
    let round_tripped: belfry_templates::inputs::RenderInputs =
        serde_json::from_str(&serde_json::to_string(&inputs).unwrap()).unwrap();
    assert_eq!(body_text(&render(&catalog, &round_tripped, ChannelKind::Webhook).unwrap()), body);
}

#[test]
fn html_only_email_gets_a_text_part() {
    let catalog = single_template(&[
        ("subject.txt", "Hi"),
        (
            "html.html",
            "<html><head><style>p{color:red}</style></head><body><h1>Order {{ order }}</h1>\
             <p>Your parcel &amp; more: <a href=\"https://x.example/?a=1&amp;b=2\">track it</a>.</p>\
             <ul><li>mug</li><li>blanket</li></ul></body></html>",
        ),
    ]);
    let email = render_email(&catalog, &template_inputs(&catalog, "t", None, r#"{"order": "A<1>"}"#));
    assert_eq!(
        email.text,
        "Order A<1>\n\nYour parcel & more: track it <https://x.example/?a=1&b=2>.\n- mug\n- blanket\n"
    );
    let html_only_message = InlineMessage {
        subject: Some("s".into()),
        html: Some("<p>One</p><p>Two</p>".into()),
        ..InlineMessage::default()
    };
    let RenderedContent::Email(email) =
        render(&catalog, &inline_inputs(html_only_message), ChannelKind::Email).unwrap()
    else {
        panic!()
    };
    assert_eq!(email.text, "One\n\nTwo\n");
}

#[test]
fn long_lines_leading_dots_and_mixed_line_endings_are_preserved() {
    let catalog = greeting_template();
    let body = format!("{}\n.\n..dots\ntrailing  \nbare\rreturn\r\nend", "x".repeat(5_000));
    let inline = InlineMessage {
        subject: Some("s".into()),
        text: Some(body.clone()),
        html: Some(body.clone()),
        ..InlineMessage::default()
    };
    let RenderedContent::Email(email) = render(&catalog, &inline_inputs(inline), ChannelKind::Email).unwrap() else {
        panic!()
    };
    assert_eq!((email.text, email.html), (body.clone(), Some(body)));
}

#[test]
fn header_injection_is_prevented() {
    let meta = "description = \"d\"\nchannels = [\"email\"]\nlocale = \"en\"\n[headers]\nX-Order = \"{{ order }}\"\n";
    let dir = crate::template_dir(&[("h/meta.toml", meta), ("h/subject.txt", "{{ order }}"), ("h/text.txt", "x")]);
    let catalog = belfry_templates::TemplateCatalog::load(dir.path()).unwrap();
    let valid_email = render_email(&catalog, &template_inputs(&catalog, "h", None, r#"{"order": "A-1"}"#));
    assert_eq!(valid_email.headers, [("X-Order".to_owned(), "A-1".to_owned())]);
    let injection_inputs = template_inputs(&catalog, "h", None, r#"{"order": "A\r\nBcc: x@example.test"}"#);
    let error = render(&catalog, &injection_inputs, ChannelKind::Email).unwrap_err();
    assert_eq!(error.kind, RenderErrorKind::Failed);
    assert!(!error.to_string().contains("Bcc"));
    let inline_message = InlineMessage {
        subject: Some("a\r\nBcc: x@example.test".into()),
        text: Some("t".into()),
        headers: vec![("X-A".into(), "1".into())],
        ..InlineMessage::default()
    };
    let RenderedContent::Email(email) =
        render(&catalog, &inline_inputs(inline_message.clone()), ChannelKind::Email).unwrap()
    else {
        panic!()
    };
    assert_eq!(email.subject, "a Bcc: x@example.test");
    for (name, value) in [("X-A", "1\nBcc: x"), ("X-A\r\nBcc", "x"), ("To", "x@example.test"), ("X A", "1")] {
        let invalid_message = InlineMessage { headers: vec![(name.into(), value.into())], ..inline_message.clone() };
        assert_eq!(
            render(&catalog, &inline_inputs(invalid_message), ChannelKind::Email).unwrap_err().kind,
            RenderErrorKind::Failed
        );
    }
}

#[test]
fn the_link_filter_rejects_unsafe_urls() {
    let catalog = single_template(&[("sms.txt", "{{ url|link }}")]);
    for unsafe_url in ["javascript:alert(1)", "data:text/html,x", "/path", "https://x.example/ y", "vbscript:x", ""] {
        let inputs = template_inputs(&catalog, "t", None, &serde_json::json!({ "url": unsafe_url }).to_string());
        let error = render(&catalog, &inputs, ChannelKind::Sms).unwrap_err();
        assert_eq!((error.kind, error.pointer.as_deref()), (RenderErrorKind::Failed, Some("/url")), "{unsafe_url}");
    }
    let inputs = template_inputs(&catalog, "t", None, r#"{"url": "https://x.example/?a=1&b=2"}"#);
    assert_eq!(body_text(&render(&catalog, &inputs, ChannelKind::Sms).unwrap()), "https://x.example/?a=1&b=2");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn arbitrary_names_are_escaped_correctly_in_every_part(name in "\\PC{1,40}") {
        thread_local!(static CATALOG: belfry_templates::TemplateCatalog = greeting_template());
        CATALOG.with(|catalog| {
            let inputs = template_inputs(catalog, "t", None, &name_data(&name));
            let email = render_email(catalog, &inputs);
            let greeting = format!("Hi {name}");
            prop_assert_eq!(email.subject, to_single_line(&greeting));
            prop_assert_eq!(email.text.trim_end(), greeting.trim_end());
            let html = email.html.unwrap();
            prop_assert_eq!(html.matches('<').count(), 2);
            prop_assert_eq!(html.matches('"').count(), 2);
            let payload = render(catalog, &inputs, ChannelKind::Apns).unwrap();
            let parsed: serde_json::Value = serde_json::from_str(body_text(&payload)).unwrap();
            prop_assert_eq!(parsed["aps"]["alert"]["title"].as_str(), Some(name.as_str()));
            prop_assert_eq!(parsed["n"].as_str(), Some(name.as_str()));
            Ok(())
        })?;
    }
}
