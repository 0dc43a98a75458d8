//! How a notification's brand appears in rendered messages.

use belfry_core::brand::Brand;
use belfry_core::message::RenderedContent;
use belfry_domain::ChannelKind;
use belfry_templates::TemplateCatalog;
use belfry_templates::inputs::{InlineMessage, RenderInputs};

use crate::{body_text, inline_inputs, mailbox, render, render_email, template_inputs};

const INJECTION_PAYLOAD: &str = "\"'></style></title><script>alert(1)</script><img src=x onerror=alert(1)>{{ 7*7 }}";

fn acme_brand() -> Brand {
    Brand {
        id: "acme".into(),
        name: "Acme".into(),
        from: Some(mailbox(None, "hello@acme.example")),
        reply_to: Some(mailbox(None, "help@acme.example")),
        sms_from: Some("AcmeSMS".into()),
        logo_url: Some("https://acme.example/logo.png?a=1&b=2".into()),
        color: Some("#fc0".parse().unwrap()),
        footer: Some("Acme Ltd\n1 Main Street".into()),
        ..Brand::default()
    }
}

fn branded_sample(catalog: &TemplateCatalog, name: &str, locale: &str, brand: Brand) -> RenderInputs {
    let inputs = template_inputs(catalog, name, Some(locale), catalog.sample(name, Some(locale)).unwrap());
    RenderInputs { brand: Some(Box::new(brand)), ..inputs }
}

#[test]
fn every_built_in_template_shows_the_brand_instead_of_the_sender_variable() {
    let catalog = TemplateCatalog::built_in().unwrap();
    for name in catalog.names() {
        for locale in catalog.locales(name) {
            let email = render_email(&catalog, &branded_sample(&catalog, name, &locale, acme_brand()));
            let html = email.html.unwrap();
            for expected in [
                r#"src="https://acme.example/logo.png?a=1&amp;b=2" alt="Acme""#,
                "background-color:#ffcc00",
                "Acme Ltd<br>1 Main Street",
            ] {
                assert!(html.contains(expected), "{name} {locale}: {expected}");
            }
            assert!(!html.contains("#1f4fd8"), "{name} {locale} keeps the default colour");
            assert!(email.text.ends_with("Acme Ltd\n1 Main Street\n"), "{name} {locale}: {}", email.text);
            assert!(!email.subject.contains("Northwind"), "{name} {locale}: {}", email.subject);
        }
    }
    let invitation = render_email(&catalog, &branded_sample(&catalog, "invitation", "en", acme_brand()));
    assert!(invitation.html.unwrap().contains("background-color:#ffcc00;color:#000000;"), "dark text on yellow");
}

#[test]
fn markup_in_brand_values_is_escaped() {
    let catalog = TemplateCatalog::built_in().unwrap();
    assert!(catalog.names().next().is_some());
    for name in catalog.names() {
        for logo_url in [None, acme_brand().logo_url] {
            let brand = Brand {
                name: INJECTION_PAYLOAD.into(),
                footer: Some(INJECTION_PAYLOAD.into()),
                logo_url,
                ..acme_brand()
            };
            let inputs = branded_sample(&catalog, name, "en", brand);
            let html = render_email(&catalog, &inputs).html.unwrap();
            assert!(!html.contains("<script") && !html.contains("<img src=x"), "{name}: {html}");
            assert_eq!((html.matches("</style>").count(), html.matches("</title>").count()), (1, 1), "{name}");
            assert!(html.contains("&lt;script&gt;") && html.contains("{{ 7*7 }}"), "{name}");
            let push = render(&catalog, &inputs, ChannelKind::Apns).unwrap();
            serde_json::from_str::<serde_json::Value>(body_text(&push)).unwrap();
        }
    }
}

#[test]
fn a_request_overrides_the_brands_senders() {
    let catalog = TemplateCatalog::built_in().unwrap();
    let text = || Some("Hello".to_owned());
    let content = InlineMessage { subject: text(), text: text(), sms: text(), ..InlineMessage::default() };
    let branded = |content| RenderInputs { brand: Some(Box::new(acme_brand())), ..inline_inputs(content) };
    let inputs = branded(content.clone());
    let email = render_email(&catalog, &inputs);
    assert_eq!(email.from, Some(mailbox(Some("Acme"), "hello@acme.example")));
    assert_eq!(email.reply_to, [mailbox(None, "help@acme.example")]);
    let sms = render(&catalog, &inputs, ChannelKind::Sms).unwrap();
    assert_eq!(sms, RenderedContent::Sms { text: "Hello".into(), from: Some("AcmeSMS".into()) });

    let request_sender = mailbox(None, "sales@shop.example");
    let inputs = branded(InlineMessage {
        from: Some(request_sender.clone()),
        reply_to: vec![request_sender.clone()],
        ..content
    });
    let email = render_email(&catalog, &inputs);
    assert_eq!((email.from, email.reply_to), (Some(request_sender.clone()), vec![request_sender]));
}

#[test]
fn built_in_templates_render_with_only_their_required_data() {
    let catalog = TemplateCatalog::built_in().unwrap();
    for (name, data, subject) in [
        ("welcome", "{}", "Welcome"),
        ("password_reset", r#"{"reset_url": "https://a.example"}"#, "Reset your password"),
        (
            "invitation",
            r#"{"inviter": "Bo", "team": "Ops", "accept_url": "https://a.example"}"#,
            "Bo invited you to join Ops",
        ),
        ("security_alert", r#"{"event": "Password changed", "time": "14:35"}"#, "Security alert: Password changed"),
        ("comment", r#"{"author": "Bo", "title": "Plan", "text": "Fine"}"#, "Bo commented on Plan"),
        ("digest", r#"{"count": 1, "items": [{"data": {"title": "Plan"}}]}"#, "Plan"),
    ] {
        let inputs = template_inputs(&catalog, name, None, data);
        assert_eq!(render_email(&catalog, &inputs).subject, subject);
        for channel in [ChannelKind::Sms, ChannelKind::Apns, ChannelKind::Inbox] {
            render(&catalog, &inputs, channel).unwrap_or_else(|error| panic!("{name}: {error}"));
        }
    }
}
