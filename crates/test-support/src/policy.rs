//! The configuration used by the API tests.

use std::time::Duration;

use belfry_core::crypto::links::{ClassPage, LinkPolicy};
use belfry_core::policy::Policy;
use belfry_core::ports::preferences::{PreferenceStore, RecipientRef};
use belfry_domain::admission::AdmissionRules;
use belfry_domain::class::{Class, RetryPolicy, SendOrder};
use belfry_domain::{ChannelKind, Priority};

pub const DAY: Duration = Duration::from_secs(24 * 3600);

pub fn policy() -> Policy {
    let class = |name: &str, order, priority| Class {
        name: name.into(),
        send_order: order,
        priority,
        expiry: DAY,
        retry: RetryPolicy { base_delay: Duration::from_secs(1), max_delay: Duration::from_secs(60), max_attempts: 5 },
        resend_limit: u32::from(order == SendOrder::SendThenRecord),
        lease: Duration::from_secs(30),
        dedup_window: 15 * DAY,
        receipt_window: 3 * DAY,
        content_retention: 3 * DAY,
        channels: vec![ChannelKind::Email, ChannelKind::Sms],
        required: name == "code",
        budget_exempt: false,
    };
    let classes = [
        class("code", SendOrder::SendThenRecord, Priority::High),
        class("receipt", SendOrder::SendThenRecord, Priority::Normal),
        class("marketing", SendOrder::RecordThenSend, Priority::Low),
        Class {
            channels: vec![ChannelKind::Apns, ChannelKind::Email, ChannelKind::Fcm],
            ..class("transactional", SendOrder::SendThenRecord, Priority::Normal)
        },
    ];
    Policy {
        rules: [("code".to_owned(), AdmissionRules { pause_exempt: true, is_sensitive: true, ..<_>::default() })]
            .into(),
        classes: classes.into_iter().map(|class| (class.name.clone(), class)).collect(),
        links: link_policy(),
        record_retention: 15 * DAY,
        ..Policy::default()
    }
}

/// Only `marketing` has unsubscribe links. It shares its Spanish title with `receipt`, to test how the preferences
/// page distinguishes classes with the same title.
fn link_policy() -> LinkPolicy {
    let page = |unsubscribe, titles: &[(&str, &str)]| {
        let titles = titles.iter().map(|(locale, title)| ((*locale).to_owned(), (*title).to_owned()));
        ClassPage { offers_unsubscribe: unsubscribe, titles: titles.collect(), ..ClassPage::default() }
    };
    let marketing_page = page(true, &[("en", "Offers"), ("de", "Angebote"), ("es", "Ofertas")]);
    let receipt_page = page(false, &[("en", "Receipts"), ("es", "Ofertas")]);
    LinkPolicy {
        base_url: "https://notify.example.com".into(),
        pages: [("marketing".to_owned(), marketing_page), ("receipt".to_owned(), receipt_page)].into(),
        ..LinkPolicy::default()
    }
}

/// Replaces a recipient's preferences with one frequency for the category `comments`.
pub async fn set_comment_frequency(store: &dyn PreferenceStore, recipient: RecipientRef, frequency: &str) {
    let record =
        serde_json::json!({"preferences": {"frequency": {"comments": frequency}}, "changed_at": 0, "by": "key_1"});
    let record = serde_json::from_value(record).unwrap();
    store.remove_preferences(&recipient).await.unwrap();
    assert_eq!(store.swap_preferences(&recipient, None, Some(&record)).await, Ok(true));
}
