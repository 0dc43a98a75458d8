//! The hosted pages of a message with a workspace and a category.

use belfry_core::ports::suppressions::{SuppressionEntry, SuppressionStore as _};
use belfry_domain::suppression::SuppressionKind;
use belfry_store_contract::fixture::acme;
use reqwest::Method;
use serde_json::{Value, json};

use crate::recipient_pages::{ONE_CLICK, visit};
use crate::test_app::DAY;
use crate::test_tracker::{Tracker, effective, message};

async fn submit(tracker: &Tracker, path: &str, form: &str) -> String {
    let page = visit(&tracker.app, Method::POST, path, Some(form)).await;
    assert_eq!(page.status, 200, "{form}");
    page.text
}

#[tokio::test]
async fn a_link_unsubscribes_from_its_category_its_workspace_or_everything() {
    let tracker = Tracker::new().await;
    let link = tracker.link("north", "mentions").await;
    let page = visit(&tracker.app, Method::GET, &link, None).await.text;
    for text in ["Stop sending “Mentions”", "only to North.", "all email in North<", "Unsubscribe from all email<"]
    {
        assert!(page.contains(text), "{text}: {page}");
    }
    let all = tracker.received().await;
    for (form, received) in [
        (ONE_CLICK, &all[1..]),
        ("action=unsubscribe_workspace", &all[2..]),
        ("action=resubscribe_workspace", &all[1..]),
        ("action=unsubscribe_all", &[]),
        ("action=resubscribe", &all[..1]),
        ("action=unsubscribe_all", &[]),
        ("action=resubscribe_all", &all[..]),
    ] {
        submit(&tracker, &link, form).await;
        assert_eq!(tracker.received().await, received, "{form}");
    }
    let consents = &tracker.app.get("/v1/preferences/ann").await.json()["consents"];
    assert_eq!([&consents[1]["by"], &consents[1]["category"], &consents[1]["brand"]], ["page", "mentions", "north"]);
    assert_eq!(consents.as_array().unwrap().len(), 3);
    tracker.app.clock.advance(181 * DAY);
    assert!(!submit(&tracker, &link, "action=unsubscribe_all").await.contains("resubscribe_all"));
    assert_eq!(visit(&tracker.app, Method::POST, &link, Some("action=resubscribe_all")).await.status, 410);
    assert_eq!(tracker.received().await, [""; 0]);
}

#[tokio::test]
async fn an_unsubscribe_from_before_the_workspace_holds_everywhere() {
    let tracker = Tracker::new().await;
    tracker.ok("PUT /v1/brands/north", json!({"name": "North", "workspace": false})).await;
    submit(&tracker, &tracker.link("north", "mentions").await, ONE_CLICK).await;
    tracker.ok("PUT /v1/brands/north", json!({"name": "North", "workspace": true})).await;
    assert_eq!(tracker.received().await, ["north/comments", "south/comments"]);
}

#[tokio::test]
async fn the_page_saves_switches_frequency_and_quiet_hours_in_its_workspace() {
    let tracker = Tracker::new().await;
    let path = tracker.link("north", "mentions").await + "/preferences";
    let form = "shown=mentions/email&frequency=comments/daily&quiet_start=22:00&quiet_end=07:00&time_zone=Asia/Tokyo";
    let page = submit(&tracker, &path, form).await;
    for text in ["Saved.", "\"comments/daily\" selected", "\"Asia/Tokyo\" selected", "value=\"22:00\""] {
        assert!(page.contains(text), "{text}");
    }
    assert_eq!(tracker.app.get("/v1/preferences/ann").await.json()["frequency"], json!({}));
    let page = submit(&tracker, &path, "shown=comments/email&quiet_start=23:00&quiet_end=").await;
    assert!(page.contains("except for the quiet hours") && page.contains("value=\"22:00\""));
    assert_eq!(tracker.received().await, ["south/mentions", "south/comments"]);
    submit(&tracker, &path, "quiet_start=&quiet_end=").await;
    assert_eq!(tracker.app.get("/v1/preferences/ann?brand=north").await.json()["quiet_hours"], Value::Null);
}

#[tokio::test]
async fn the_page_reaches_only_the_topics_of_its_workspace() {
    let tracker = Tracker::new().await;
    for brand in ["north", "south"] {
        tracker.ok(&format!("PUT /v1/topics/{brand}-1"), json!({"title": format!("<{brand}>"), "brand": brand})).await;
        tracker.ok(&format!("POST /v1/topics/{brand}-1/subscribers"), json!({"add": ["ann"]})).await;
    }
    let link = tracker.ok("POST /v1/preferences/ann/link", json!({"brand": "north", "locale": "en"})).await.json();
    let path = link["url"].as_str().unwrap().replace("https://notify.example.com", "") + "/preferences";
    let page = submit(&tracker, &path, "mute=north-1").await;
    assert!(page.contains("&lt;north&gt; (muted)") && !page.contains("south"), "{page}");
    for form in ["mute=south-1", "unmute=south-1"] {
        assert_eq!(visit(&tracker.app, Method::POST, &path, Some(form)).await.status, 400);
    }
}

#[tokio::test]
async fn turning_a_class_off_leaves_its_categories_as_shown() {
    let tracker = Tracker::new().await;
    let path = tracker.link("north", "mentions").await + "/preferences";
    let page = submit(&tracker, &path, "shown=marketing/email&shown=mentions/email&on=mentions/email").await;
    assert!(page.contains("Saved."), "{page}");
    assert_eq!(tracker.received().await.len(), 4);
    assert_eq!(tracker.ok("POST /v1/notifications", message("north", "marketing")).await.json()["state"], "suppressed");
}

#[tokio::test]
async fn a_stop_to_one_sender_leaves_the_switch_usable() {
    let tracker = Tracker::new().await;
    let path = tracker.link("north", "mentions").await + "/preferences";
    tracker.suppress(json!({"category": "mentions"})).await;
    let store = &tracker.app.store;
    let manual = store.list_suppressions(&acme(), None, 1).await.unwrap().entries.remove(0);
    store.remove_suppression(&acme(), manual.id(&acme())).await.unwrap();
    let stop = SuppressionEntry { kind: SuppressionKind::Stop, sender: Some("other".into()), ..manual };
    store.put_suppression(&acme(), &stop).await.unwrap();
    submit(&tracker, &path, "shown=mentions/email").await;
    assert_eq!(tracker.received().await, ["north/comments", "south/mentions", "south/comments"]);
}

#[tokio::test]
async fn the_page_explains_a_stop() {
    let tracker = Tracker::new().await;
    tracker.ok("PATCH /v1/recipients/ann", json!({"phone": "+46701234567"})).await;
    tracker.ok("POST /v1/suppressions", json!({"channel": "sms", "address": "+46701234567"})).await;
    let path = tracker.link("north", "mentions").await + "/preferences";
    assert!(!visit(&tracker.app, Method::GET, &path, None).await.text.contains("STOP"));
    let store = &tracker.app.store;
    let manual = store.list_suppressions(&acme(), None, 1).await.unwrap().entries.remove(0);
    let stop = SuppressionEntry { kind: SuppressionKind::Stop, sender: Some("Shop".into()), ..manual };
    store.put_suppression(&acme(), &stop).await.unwrap();
    let page = visit(&tracker.app, Method::GET, &path, None).await.text;
    assert!(page.contains(&format!("You replied STOP from {},", stop.address_mask)), "{page}");
}

#[tokio::test]
async fn the_opt_outs_in_a_former_workspace_are_shown_and_can_be_undone() {
    for uses_page in [true, false] {
        let tracker = Tracker::new().await;
        let off = json!({"categories": {"comments": {"email": false}}});
        tracker.ok("PUT /v1/brands/south", json!({"name": "South", "defaults": off})).await;
        tracker.ok("PUT /v1/preferences/ann?brand=north", off).await;
        tracker.suppress(json!({"kind": "unsubscribe", "brand": "north", "category": "mentions"})).await;
        tracker.ok("PUT /v1/brands/north", json!({"name": "North", "workspace": false})).await;
        tracker.assert_invalid("PUT /v1/preferences/ann?brand=north", json!({}), "/query/brand").await;
        let path = tracker.link("north", "marketing").await + "/preferences";
        for name in ["mentions", "comments"] {
            let ticked = format!("\"{name}/email\" checked");
            assert!(!visit(&tracker.app, Method::GET, &path, None).await.text.contains(&ticked));
            let preferences = tracker.ok("GET /v1/preferences/ann?brand=north", Value::Null).await.json();
            assert_eq!(effective(&preferences, name)["receives"]["email"], false);
            if uses_page {
                assert!(
                    submit(&tracker, &path, &format!("shown={name}/email&on={name}/email")).await.contains(&ticked)
                );
            } else {
                let consent = json!({"category": name, "channel": "email"});
                tracker.ok("POST /v1/preferences/ann/resubscribe?brand=north", consent).await;
            }
        }
        assert_eq!(tracker.received().await, ["north/mentions", "north/comments", "south/mentions"]);
    }
}

#[tokio::test]
async fn a_placeholder_in_a_title_is_shown_as_written() {
    let tracker = Tracker::new().await;
    tracker.ok("PUT /v1/categories/mentions", json!({"class": "marketing", "titles": {"en": "By {sender}"}})).await;
    let page = visit(&tracker.app, Method::GET, &tracker.link("north", "mentions").await, None).await.text;
    assert!(page.contains("Stop sending “By {sender}”"), "{page}");
}

#[tokio::test]
async fn a_class_whose_switches_are_all_off_has_no_button_to_turn_it_off() {
    let tracker = Tracker::new().await;
    let path = tracker.link("north", "mentions").await + "/preferences";
    let offers_button = async || {
        visit(&tracker.app, Method::GET, &path, None).await.text.contains(r#"name="class_off" value="marketing""#)
    };
    assert!(offers_button().await);
    let page = visit(&tracker.app, Method::GET, &path, None).await.text;
    let switches = page.split(r#"name="shown" value=""#).skip(1).filter_map(|rest| rest.split('"').next());
    let form = Vec::from_iter(switches.map(|switch| format!("shown={}", switch.replace("&#x2f;", "/")))).join("&");
    assert!(submit(&tracker, &path, &form).await.contains("Saved."));
    assert!(!offers_button().await);
}
