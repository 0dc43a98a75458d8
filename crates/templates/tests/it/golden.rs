//! Golden tests: the built-in templates rendered with their sample data, exactly as they are sent.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use belfry_domain::ChannelKind;
use belfry_templates::{TemplateCatalog, hash};

use crate::{body_text, render, render_email, template_inputs};

fn templates_dir() -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../templates")
}

#[test]
fn built_in_templates_match_the_templates_directory() {
    let built_in = TemplateCatalog::built_in().unwrap();
    let from_folder = TemplateCatalog::load(&templates_dir()).unwrap();
    let versions = |catalog: &TemplateCatalog| -> Vec<String> {
        catalog.names().map(|name| catalog.freeze(name, None).unwrap().version).collect()
    };
    assert_eq!(
        built_in.names().collect::<Vec<_>>(),
        [
            "comment",
            "digest",
            "invitation",
            "login_code",
            "order_shipped",
            "password_reset",
            "receipt",
            "security_alert",
            "weekly_digest",
            "welcome"
        ]
    );
    assert_eq!(versions(&built_in), versions(&from_folder));
}

#[test]
fn every_channel_of_every_sample_renders() {
    let catalog = TemplateCatalog::built_in().unwrap();
    let mut hashes = BTreeSet::new();
    let mut rendered_count = 0;
    for name in catalog.names() {
        for locale in [None, Some("de-AT"), Some("sv"), Some("fr")] {
            let inputs = template_inputs(&catalog, name, locale, catalog.sample(name, locale).unwrap());
            for channel in &catalog.meta(name).unwrap().channels {
                if *channel == ChannelKind::WebPush {
                    continue;
                }
                let first_render =
                    render(&catalog, &inputs, *channel).unwrap_or_else(|error| panic!("{name}: {error}"));
                let second_render = render(&catalog, &inputs, *channel).unwrap();
                assert_eq!(hash(&first_render), hash(&second_render));
                hashes.insert(hash(&first_render));
                rendered_count += 1;
            }
        }
    }
    assert!(rendered_count > 60 && hashes.len() > 20, "{rendered_count} {}", hashes.len());
}

#[test]
fn built_in_templates_match_their_snapshots() {
    let catalog = TemplateCatalog::built_in().unwrap();
    for (text_snapshot, html_snapshot) in [
        ("login_code.en", "login_code.en.html"),
        ("login_code.de", "login_code.de.html"),
        ("login_code.sv", "login_code.sv.html"),
        ("order_shipped.en", "order_shipped.en.html"),
        ("order_shipped.de", "order_shipped.de.html"),
        ("order_shipped.sv", "order_shipped.sv.html"),
        ("receipt.en", "receipt.en.html"),
        ("weekly_digest.en", "weekly_digest.en.html"),
        ("welcome.en", "welcome.en.html"),
        ("password_reset.en", "password_reset.en.html"),
        ("invitation.en", "invitation.en.html"),
        ("security_alert.en", "security_alert.en.html"),
        ("comment.en", "comment.en.html"),
        ("digest.en", "digest.en.html"),
    ] {
        let (name, locale) = text_snapshot.split_once('.').unwrap();
        let inputs = template_inputs(&catalog, name, Some(locale), catalog.sample(name, Some(locale)).unwrap());
        let email = render_email(&catalog, &inputs);
        let mut combined_text = format!("Subject: {}\n", email.subject);
        for (header, value) in &email.headers {
            combined_text += &format!("{header}: {value}\n");
        }
        combined_text += &format!("\n{}", email.text);
        for channel in [ChannelKind::Sms, ChannelKind::Apns] {
            if catalog.meta(name).unwrap().channels.contains(&channel) {
                combined_text +=
                    &format!("--- {channel}\n{}\n", body_text(&render(&catalog, &inputs, channel).unwrap()));
            }
        }
        insta::assert_snapshot!(text_snapshot, combined_text);
        insta::assert_snapshot!(html_snapshot, email.html.unwrap());
    }
}

#[test]
fn order_shipped_renders_with_only_the_order_field() {
    let catalog = TemplateCatalog::built_in().unwrap();
    let inputs = template_inputs(&catalog, "order_shipped", None, r#"{"order": 42}"#);
    assert_eq!(render_email(&catalog, &inputs).subject, "Order 42 has shipped");
    assert_eq!(render_email(&catalog, &inputs).text, "Order 42 has left our warehouse.\n\nOrder: 42\n");
    for channel in [ChannelKind::Sms, ChannelKind::Apns, ChannelKind::Chat, ChannelKind::Inbox] {
        assert!(body_text(&render(&catalog, &inputs, channel).unwrap()).contains("42"));
    }
}

#[test]
fn built_in_emails_are_well_formed_html() {
    let catalog = TemplateCatalog::built_in().unwrap();
    assert!(catalog.names().next().is_some());
    for name in catalog.names() {
        let inputs = template_inputs(&catalog, name, None, catalog.sample(name, None).unwrap());
        let html = render_email(&catalog, &inputs).html.unwrap();
        for required_markup in ["<!DOCTYPE html>", "<html lang=\"en\"", "<title>", "<h1", "<main>", "charset=\"utf-8\""]
        {
            assert!(html.contains(required_markup), "{name}: {required_markup}");
        }
        for tag in ["table", "tr", "td", "th", "p", "a", "div", "ul", "li", "h1", "h2", "span", "main"] {
            let start_tag_count = html.matches(&format!("<{tag} ")).count() + html.matches(&format!("<{tag}>")).count();
            assert_eq!(start_tag_count, html.matches(&format!("</{tag}>")).count(), "{name}: <{tag}>");
        }
        // Gmail clips emails at 102 KiB. Screen readers must not announce layout tables as tables.
        assert!(html.len() < 60_000, "{name}: {}", html.len());
        assert!(!html.contains("<img"), "an image would need alt text");
    }
    assert!(fs::read_dir(templates_dir()).unwrap().count() > 4);
}
