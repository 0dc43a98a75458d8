//! How the built-in templates word and format their data.

use std::collections::BTreeMap;

use belfry_domain::ChannelKind;
use belfry_domain::engagement::Tracked;
use belfry_templates::TemplateCatalog;
use belfry_templates::email_risks::find_risks;
use belfry_templates::inputs::RecipientLinks;
use belfry_templates::people::People;
use serde_json::json;

use crate::{body_text, render, render_email, template_inputs};

#[test]
fn a_receipt_prints_amounts_with_the_currencys_decimal_places() {
    let catalog = TemplateCatalog::built_in().unwrap();
    for (amount, currency, expected) in [
        ("89.8", "EUR", "89.80 EUR"),
        ("90", "EUR", "90.00 EUR"),
        ("-1234.5", "EUR", "-1234.50 EUR"),
        ("0.30000000000000004", "USD", "0.30 USD"),
        ("1200.0", "jpy", "1200 jpy"),
        ("1200", "¥", "1200 ¥"),
        ("1.25", "KWD", "1.250 KWD"),
        ("0.125", "EUR", "0.125 EUR"),
        ("9007199254740993.1", "EUR", "9007199254740993.1 EUR"),
        ("0.00000001", "BTC", "0.00000001 BTC"),
        ("\"89,8\"", "EUR", "89,8 EUR"),
    ] {
        let data = format!(
            r#"{{"order": 1, "date": "1 May", "currency": "{currency}", "total": {amount}, "shipping": {amount},
                "tax": {amount}, "items": [{{"name": "Mug", "quantity": 1, "price": {amount}}}]}}"#
        );
        let inputs = template_inputs(&catalog, "receipt", None, &data);
        let email = render_email(&catalog, &inputs);
        assert_eq!(email.subject, format!("Receipt for order 1: {expected}"));
        assert_eq!(email.text.matches(expected).count(), 5, "{}", email.text);
        assert_eq!(email.html.unwrap().matches(expected).count(), 6, "{expected}");
        for channel in [ChannelKind::Sms, ChannelKind::Apns] {
            assert!(body_text(&render(&catalog, &inputs, channel).unwrap()).contains(expected), "{expected}");
        }
    }
    let without_total = template_inputs(&catalog, "receipt", None, r#"{"order": 1, "currency": "EUR"}"#);
    assert_eq!(render(&catalog, &without_total, ChannelKind::Sms).unwrap_err().pointer.as_deref(), Some("/total"));
}

/// Formatting the prices must not exhaust the work limit before an email reaches its size limit.
#[test]
fn a_receipt_renders_thousands_of_items() {
    let catalog = TemplateCatalog::built_in().unwrap();
    let inputs_with = |count: usize| {
        let items = vec![r#"{"name": "Mug", "quantity": 1, "price": 9}"#; count].join(",");
        let data = format!(r#"{{"order": 1, "date": "1 May", "currency": "EUR", "total": 1, "items": [{items}]}}"#);
        template_inputs(&catalog, "receipt", None, &data)
    };
    let email = render_email(&catalog, &inputs_with(3_250));
    assert_eq!(email.text.matches("9.00 EUR").count(), 3_250);
    assert_eq!(email.html.unwrap().matches("9.00 EUR").count(), 3_250);
    let chat = render(&catalog, &inputs_with(10_500), ChannelKind::Chat).unwrap();
    assert_eq!(body_text(&chat).matches("Mug, 9 EUR each").count(), 10_500);
}

#[test]
fn login_code_wording_depends_on_its_purpose() {
    let catalog = TemplateCatalog::built_in().unwrap();
    for (locale, sign_in_words, [sign_in_label, reset_label, generic_label]) in [
        ("en", ["sign in", "sign-in"], ["sign-in code", "password reset code", "verification code"]),
        ("de", ["nmeld", "nzumeld"], ["Anmeldecode", "Code zum Zurücksetzen des Passworts", "Bestätigungscode"]),
        ("sv", ["logga in", "inloggning"], ["inloggningskod", "kod för lösenordsåterställning", "verifieringskod"]),
    ] {
        for (purpose, expected_label) in [
            ("login", sign_in_label),
            ("Sign-In", sign_in_label),
            ("password_reset", reset_label),
            ("payout:7", generic_label),
        ] {
            let data = format!(r#"{{"code": "482913", "valid_until": "14:35", "purpose": "{purpose}"}}"#);
            let inputs = template_inputs(&catalog, "login_code", Some(locale), &data);
            let email = render_email(&catalog, &inputs);
            let (html, push) = (email.html.unwrap(), render(&catalog, &inputs, ChannelKind::Apns).unwrap());
            assert!(
                email.subject.ends_with(expected_label)
                    && html.contains(expected_label)
                    && body_text(&push).contains(expected_label),
                "{expected_label}"
            );
            for part in [&email.subject, &email.text, &html] {
                assert_eq!(
                    sign_in_words.iter().any(|word| part.contains(word)),
                    expected_label == sign_in_label,
                    "{purpose}: {part}"
                );
                assert!(!part.contains("payout"), "{part}");
            }
        }
    }
}

#[test]
fn a_digest_separates_its_footer_links() {
    let catalog = TemplateCatalog::built_in().unwrap();
    for (settings_json, before_unsubscribe) in
        [(r#", "settings_url": "https://shop.example/mail""#, "Choose what we send you</a> &middot; "), ("", "\">\n")]
    {
        let data = format!(r#"{{"week": "Week 44", "sections": []{settings_json}}}"#);
        let mut inputs = template_inputs(&catalog, "weekly_digest", None, &data);
        let tokens = BTreeMap::from([("to".to_owned(), "token".to_owned())]);
        inputs.links = Some(RecipientLinks {
            base: "https://notify.example".to_owned(),
            unsubscribe: true,
            footer: false,
            tokens,
        });
        let html = render_email(&catalog, &inputs).html.unwrap();
        assert!(html.contains(&format!("{before_unsubscribe}<a href=\"https://notify.example/u/token\"")), "{html}");
    }
}

/// Otherwise a request that uses nothing new would store people, and end rollback to version 0.2.
#[test]
fn built_in_templates_read_only_peoples_names() {
    let catalog = TemplateCatalog::built_in().unwrap();
    for name in catalog.names() {
        let used = catalog.people_used(&catalog.freeze(name, None).unwrap().version);
        assert!(!used.attributes && !used.nameless_actors, "{name}");
    }
    for (data, greeting) in [("{}", "Hello Ann Lee,"), (r#"{"name": "Bo"}"#, "Hello Bo,")] {
        let mut inputs = template_inputs(&catalog, "welcome", None, data);
        inputs.people = Some(People::for_preview(None, Vec::new()).into());
        assert!(render_email(&catalog, &inputs).text.starts_with(greeting));
    }
}

#[test]
fn a_full_digest_is_not_clipped_and_counts_what_it_leaves_out() {
    let catalog = TemplateCatalog::built_in().unwrap();
    let item = json!({"data": {"title": "A comment on the plan", "text": "слово ".repeat(80), "author": "Ann",
        "url": "https://shop.example/documents/12345678/comments/12345678"}});
    for (count, is_complete) in [(100, true), (500, false)] {
        let data = json!({"count": count, "items": vec![&item; count]}).to_string();
        let email = render_email(&catalog, &template_inputs(&catalog, "digest", None, &data));
        assert_eq!(find_risks(&email, &[Tracked::Clicks, Tracked::Opens].into()), [], "{count}");
        let html = email.html.unwrap();
        let left_out = count - html.matches("/comments/").count();
        assert_eq!(left_out == 0, is_complete, "{count}");
        assert_eq!(html.contains(&format!("{left_out} of the {count} updates are not shown")), !is_complete);
    }
}
