//! The recipient-facing pages: RFC 8058 unsubscribe, and preferences.

use std::sync::Arc;

use belfry_accept::links::LinkSealer;
use belfry_core::crypto::links::{LinkPayload, LinkedAddress};
use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::{DeliveryStore as _, Owner};
use belfry_core::ports::suppressions::{
    MAX_ENTRIES_PER_ADDRESS, PutSuppressionResult, SuppressionEntry, SuppressionStore as _,
};
use belfry_domain::suppression::SuppressionKind;
use belfry_domain::{ChannelKind, NotificationId};
use belfry_test_support::policy::policy;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::*;

/// Returns a marketing email request. `to` may name a stored recipient.
pub(super) fn marketing_email(to: Value) -> Value {
    json!({"class": "marketing", "to": to, "channels": ["email"], "content": {"subject": "News", "text": "Cheap."}})
}

/// Returns the rendering inputs stored with a notification, as JSON.
async fn stored_inputs(app: &TestApp, notification: &Value) -> Value {
    let id: NotificationId = notification["id"].as_str().unwrap().parse().unwrap();
    serde_json::from_str(&app.store.get_inputs(id).await.unwrap().unwrap()).unwrap()
}

/// Sends a marketing email to `to`, and returns the path of its unsubscribe link. Also sends the other classes to
/// someone else, so that the page lists them.
pub(super) async fn unsubscribe_path(app: &TestApp, key: &str, to: Value) -> String {
    for class in ["code", "receipt", "transactional"] {
        let mut request = marketing_email(json!({"email": "zoe@example.com"}));
        request["class"] = json!(class);
        app.send(&format!("list-{class}"), &request).await;
    }
    let response = app.send(key, &marketing_email(to)).await.json();
    let links = stored_inputs(app, &response).await["links"].clone();
    assert_eq!(links["base"], "https://notify.example.com");
    format!("/u/{}", links["tokens"]["to"].as_str().unwrap())
}

/// Sends a request as a browser or mail client would: without an API key.
pub(super) async fn visit(app: &TestApp, method: Method, path: &str, form: Option<&str>) -> TestResponse {
    let mut request = app.client.request(method, format!("http://{}{path}", app.addr));
    if let Some(form) = form {
        request = request.header("content-type", "application/x-www-form-urlencoded").body(form.to_owned());
    }
    let response = request.header("accept-language", "fr").send().await.unwrap();
    let (status, headers) = (response.status(), response.headers().clone());
    TestResponse { status, headers, text: response.text().await.unwrap() }
}

pub(super) async fn send_and_get_state(app: &TestApp, key: &str, body: &Value) -> String {
    let response = app.send(key, body).await;
    response.json()["deliveries"][0]["state"].as_str().unwrap_or_else(|| panic!("{}", response.text)).to_owned()
}

pub(super) fn ann_addresses() -> Value {
    json!({"email": "ann@example.com", "locale": "de-AT"})
}

pub(super) const ONE_CLICK: &str = "List-Unsubscribe=One-Click";

#[tokio::test]
async fn get_changes_nothing_and_one_click_unsubscribes_from_that_category_only() {
    let app = TestApp::new().await;
    let path = unsubscribe_path(&app, "first", ann_addresses()).await;
    for _ in 0..3 {
        let page_response = visit(&app, Method::GET, &path, None).await;
        assert_eq!(page_response.status, 200);
        assert!(
            page_response.text.contains("„Angebote“ nicht mehr an <bdi>a…@example.com</bdi> senden?"),
            "{}",
            page_response.text
        );
        assert!(page_response.text.contains("<html lang=\"de\">") && page_response.text.contains("Abbestellen"));
        let head_response = visit(&app, Method::HEAD, &path, None).await;
        assert_eq!((head_response.status.as_u16(), head_response.text.as_str()), (200, ""));
    }
    assert_eq!(app.get("/v1/suppressions").await.json()["data"], json!([]));
    assert_eq!(send_and_get_state(&app, "before", &marketing_email(ann_addresses())).await, "queued");
    for _ in 0..2 {
        let unsubscribe_response = visit(&app, Method::POST, &path, Some(ONE_CLICK)).await;
        // No redirect and no cookie: the mail client checks only the status.
        assert_eq!((unsubscribe_response.status.as_u16(), unsubscribe_response.header("set-cookie")), (200, None));
        assert!(
            unsubscribe_response.text.contains("wird nicht mehr an <bdi>a…@example.com</bdi> gesendet"),
            "{}",
            unsubscribe_response.text
        );
    }
    let suppressions = app.get("/v1/suppressions").await.json()["data"].clone();
    assert_eq!(suppressions.as_array().unwrap().len(), 1, "{suppressions}");
    assert_eq!((&suppressions[0]["kind"], &suppressions[0]["category"]), (&json!("unsubscribe"), &json!("marketing")));
    assert_eq!((&suppressions[0]["origin"], &suppressions[0]["address"]), (&json!("page"), &json!("a…@example.com")));
    assert_eq!(
        send_and_get_state(&app, "after", &marketing_email(json!({"email": "ANN@example.com"}))).await,
        "suppressed"
    );
    let email_with_class = |class: &str| json!({"class": class, "to": ann_addresses(), "content": {"subject": "a", "text": "b"}, "channels": ["email"]});
    for class in ["code", "receipt"] {
        assert_eq!(send_and_get_state(&app, class, &email_with_class(class)).await, "queued", "{class}");
    }
    // The link still works afterwards, and so does resubscribing.
    let page_response = visit(&app, Method::GET, &path, None).await;
    assert!(page_response.text.contains("Wieder bestellen"), "{}", page_response.text);
    let resubscribe_response = visit(&app, Method::POST, &path, Some("action=resubscribe")).await;
    assert!(
        resubscribe_response.text.contains("„Angebote“ wird an <bdi>a…@example.com</bdi> gesendet."),
        "{}",
        resubscribe_response.text
    );
    assert_eq!(send_and_get_state(&app, "again", &marketing_email(ann_addresses())).await, "queued");
}

#[tokio::test]
async fn one_click_accepts_a_multipart_form_or_an_empty_body() {
    let app = TestApp::new().await;
    let path = unsubscribe_path(&app, "first", ann_addresses()).await;
    let multipart_body =
        "--x\r\nContent-Disposition: form-data; name=\"List-Unsubscribe\"\r\n\r\nOne-Click\r\n--x--\r\n";
    let request = app.client.post(format!("http://{}{path}", app.addr));
    let response =
        request.header("content-type", "multipart/form-data; boundary=x").body(multipart_body).send().await.unwrap();
    assert_eq!(response.status(), 200);
    assert_eq!(send_and_get_state(&app, "second", &marketing_email(ann_addresses())).await, "suppressed");
    let bob_path = unsubscribe_path(&app, "bob", json!({"email": "bob@example.com"})).await;
    assert_eq!(visit(&app, Method::POST, &format!("{bob_path}?utm_source=x"), None).await.status, 200);
    assert_eq!(
        send_and_get_state(&app, "third", &marketing_email(json!({"email": "bob@example.com"}))).await,
        "suppressed"
    );
}

#[tokio::test]
async fn an_invalid_link_changes_nothing_and_reveals_nothing() {
    let app = TestApp::new().await;
    let path = unsubscribe_path(&app, "first", ann_addresses()).await;
    let tampered_path = format!("{}{}{}", &path[..40], if &path[40..41] == "A" { "B" } else { "A" }, &path[41..]);
    for invalid_path in [tampered_path.as_str(), "/u/x", "/u/%00", "/u/sup_0", &format!("/u/{}", "A".repeat(3000))] {
        for (method, form) in [(Method::GET, None), (Method::POST, Some(ONE_CLICK))] {
            for page_path in [invalid_path.to_owned(), format!("{invalid_path}/preferences")] {
                let response = visit(&app, method.clone(), &page_path, form).await;
                assert_eq!(response.status, 404, "{page_path}");
                assert!(response.text.contains("Ce lien"), "in the browser's language: {}", response.text);
            }
        }
    }
    assert_eq!(app.get("/v1/suppressions").await.json()["data"], json!([]));
    // The page must not leak through referrers, caches or external resources.
    let page_response = visit(&app, Method::GET, &path, None).await;
    assert_eq!(page_response.header("referrer-policy"), Some("no-referrer"));
    assert_eq!(page_response.header("cache-control"), Some("no-store"));
    assert!(page_response.header("content-security-policy").unwrap().starts_with("default-src 'none'"));
    assert_eq!(visit(&app, Method::POST, &path, Some(&"a".repeat(70_000))).await.status, 400);
}

#[tokio::test]
async fn links_are_created_per_address_and_only_for_unsubscribable_email() {
    let app = TestApp::new().await;
    let mut body = marketing_email(json!({"recipient": "ann", "email": "ann@example.com"}));
    body["content"]["cc"] = json!(["bob@example.com"]);
    let links = stored_inputs(&app, &app.send("a", &body).await.json()).await["links"].clone();
    let tokens = links["tokens"].as_object().unwrap();
    assert_eq!(tokens.keys().collect::<Vec<_>>(), ["cc/0", "to"]);
    assert_ne!(tokens["cc/0"], tokens["to"]);
    // A cc link applies only to its own address.
    let cc_preferences_path = format!("/u/{}/preferences", tokens["cc/0"].as_str().unwrap());
    assert!(visit(&app, Method::GET, &cc_preferences_path, None).await.text.contains("b…@example.com"));
    let receipt = json!({"class": "receipt", "to": ann_addresses(), "content": {"subject": "a", "text": "b"}, "channels": ["email"]});
    assert_eq!(stored_inputs(&app, &app.send("b", &receipt).await.json()).await.get("links"), None);
    let sms = json!({"class": "marketing", "to": {"phone": "+46701234567"}, "content": {"sms": "a"}});
    assert_eq!(stored_inputs(&app, &app.send("c", &sms).await.json()).await.get("links"), None);
}

#[tokio::test]
async fn a_recipient_chooses_by_category_and_channel() {
    let app = TestApp::new().await;
    let to = json!({"recipient": "ann", "email": "ann@example.com", "locale": "en"});
    let path = unsubscribe_path(&app, "first", to.clone()).await + "/preferences";
    let page = visit(&app, Method::GET, &path, None).await.text;
    for expected_fragment in [
        "name=\"on\" value=\"marketing/email\" checked>Email",
        "value=\"transactional/push\" checked>Push",
        "name=\"shown\" value=\"receipt/sms\"",
        "Messages for <bdi>a…@example.com</bdi>",
        "Always sent",
    ] {
        assert!(page.contains(expected_fragment), "{expected_fragment}: {page}");
    }
    assert!(!page.contains("code/email"), "a required class must not be offered as a choice: {page}");
    let form = "shown=marketing%2Femail&shown=marketing%2Fsms&shown=transactional%2Fpush&shown=code%2Femail&on=marketing%2Fsms";
    let save_response = visit(&app, Method::POST, &path, Some(form)).await;
    assert!(
        save_response.text.contains("Saved.") && !save_response.text.contains("value=\"marketing/email\" checked"),
        "{}",
        save_response.text
    );
    let preferences = app.get("/v1/preferences/ann").await.json();
    let push_disabled = json!({"apns": false, "fcm": false, "web_push": false});
    assert_eq!(preferences["categories"], json!({"marketing": {"email": false}, "transactional": push_disabled}));
    assert_eq!(preferences["changed_by"], "page");
    assert_eq!(
        app.get("/v1/suppressions").await.json()["data"],
        json!([]),
        "the choice is stored as a preference, not as a suppression"
    );
    assert_eq!(send_and_get_state(&app, "second", &marketing_email(to.clone())).await, "suppressed");
    // Opting in after an unsubscribe lifts the suppression.
    visit(&app, Method::POST, path.trim_end_matches("/preferences"), Some(ONE_CLICK)).await;
    visit(&app, Method::POST, &path, Some("shown=marketing%2Femail&on=marketing%2Femail")).await;
    assert_eq!(app.get("/v1/suppressions").await.json()["data"], json!([]));
    assert_eq!(send_and_get_state(&app, "third", &marketing_email(to)).await, "queued");
}

#[tokio::test]
async fn without_a_stored_recipient_choices_apply_to_the_address() {
    let app = TestApp::new().await;
    let path = unsubscribe_path(&app, "first", ann_addresses()).await + "/preferences";
    let page = visit(&app, Method::GET, &path, None).await.text;
    assert!(page.contains("value=\"receipt/email\" checked") && !page.contains("/sms\""), "{page}");
    visit(&app, Method::POST, &path, Some("shown=marketing%2Femail&shown=receipt%2Femail&on=receipt%2Femail")).await;
    let suppressions = app.get("/v1/suppressions").await.json()["data"].clone();
    assert_eq!(
        (suppressions.as_array().unwrap().len(), &suppressions[0]["category"]),
        (1, &json!("marketing")),
        "{suppressions}"
    );
    assert_eq!(send_and_get_state(&app, "second", &marketing_email(ann_addresses())).await, "suppressed");
    // The page shows a manual suppression and cannot lift it.
    let manual_suppression = json!({"channel": "email", "address": "ann@example.com"});
    app.request(Method::POST, "/v1/suppressions").json(&manual_suppression).send().await;
    let page = visit(&app, Method::GET, &path, None).await.text;
    assert!(page.contains("disabled>E-Mail") && !page.contains("name=\"on\""), "{page}");
    visit(&app, Method::POST, &path, Some("shown=marketing%2Femail&on=marketing%2Femail")).await;
    assert_eq!(send_and_get_state(&app, "third", &marketing_email(ann_addresses())).await, "suppressed");
}

/// The page merges several channel settings into one checkbox, but saving it unchanged must not modify them.
#[tokio::test]
async fn a_page_that_is_saved_unchanged_changes_nothing() {
    let app = TestApp::new().await;
    let preferences =
        json!({"categories": {"transactional": {"apns": false, "fcm": true}, "marketing": {"email": false}}});
    app.request(Method::PUT, "/v1/preferences/ann").json(&preferences).send().await;
    let preferences_before = app.get("/v1/preferences/ann").await.text;
    let path = unsubscribe_path(&app, "first", json!({"recipient": "ann", "email": "ann@example.com", "locale": "en"}))
        .await
        + "/preferences";
    let page = visit(&app, Method::GET, &path, None).await.text;
    assert!(page.contains("value=\"transactional/push\" checked"), "{page}");
    let shown_fields =
        page.split("name=\"shown\" value=\"").skip(1).map(|rest| format!("shown={}", text_before_quote(rest)));
    let checked_fields = page.split("name=\"on\" value=\"").skip(1).filter(|rest| {
        let tag = rest.split('>').next().unwrap_or_default();
        tag.ends_with(" checked")
    });
    let checked_fields = checked_fields.map(|rest| format!("on={}", text_before_quote(rest)));
    let form: Vec<String> = shown_fields.chain(checked_fields).collect();
    assert!(form.iter().any(|field| field == "on=transactional/push"), "{form:?}");
    let save_response = visit(&app, Method::POST, &path, Some(&form.join("&").replace('/', "%2F"))).await;
    assert!(save_response.text.contains("Saved."), "{}", save_response.text);
    assert_eq!(app.get("/v1/preferences/ann").await.text, preferences_before);
    assert_eq!(app.get("/v1/suppressions").await.json()["data"], json!([]));
}

fn text_before_quote(text: &str) -> &str {
    text.split('"').next().unwrap_or_default()
}

/// When an address has the maximum number of suppressions, an opt-out must still take effect: it falls back to a global
/// unsubscribe rather than being dropped.
#[tokio::test]
async fn at_the_suppression_limit_an_opt_out_is_not_lost() {
    let app = TestApp::new().await;
    let path = unsubscribe_path(&app, "first", ann_addresses()).await;
    let response = app.send("filling", &marketing_email(ann_addresses())).await.json();
    let owner = Owner { tenant: "acme".into(), environment: "live".into() };
    let record = app.store.read(&owner, response["id"].as_str().unwrap().parse().unwrap()).await.unwrap().unwrap();
    let delivery = &record.deliveries[0];
    for index in 0..MAX_ENTRIES_PER_ADDRESS {
        let suppression = SuppressionEntry {
            channel: delivery.channel,
            address_hash: delivery.address_hash.clone(),
            address_mask: delivery.address_mask.clone(),
            kind: SuppressionKind::Unsubscribe,
            category: Some(format!("gone-{index}")),
            brand: None,
            except: Vec::new(),
            sender: None,
            since: delivery.created_at,
            until: None,
            origin: "page".into(),
            note: None,
            people: Default::default(),
        };
        assert!(
            matches!(app.store.put_suppression(&owner, &suppression).await.unwrap(), PutSuppressionResult::Stored(_)),
            "{index}"
        );
    }
    let first_form = "shown=marketing%2Femail&shown=digest%2Femail&shown=receipt%2Femail&on=receipt%2Femail";
    visit(&app, Method::POST, &format!("{path}/preferences"), Some(first_form)).await;
    assert_eq!(send_and_get_state(&app, "second", &marketing_email(ann_addresses())).await, "suppressed");
    // The opt-out stays in effect when the recipient opts in to one category afterwards.
    let second_form = "shown=marketing%2Femail&shown=receipt%2Femail&on=receipt%2Femail";
    visit(&app, Method::POST, &format!("{path}/preferences"), Some(second_form)).await;
    assert_eq!(send_and_get_state(&app, "third", &marketing_email(ann_addresses())).await, "suppressed");
}

/// The class became required after the link was issued. An opt-out would have no effect, so it is not stored, and the
/// page says that the class is always sent.
#[tokio::test]
async fn an_old_link_cannot_turn_off_a_class_that_is_now_required() {
    let app = TestApp::new().await;
    let policy = Arc::new(policy());
    let address = LinkedAddress { channel: ChannelKind::Email, hash: "ab".repeat(12), mask: "a…@example.com".into() };
    let link = LinkPayload {
        reused_id: None,
        delivery: None,
        email: None,
        brand: None,
        class: None,
        is_workspace: false,
        tenant: "acme".into(),
        environment: "live".into(),
        recipient: None,
        address: Some(address),
        category: Some("code".into()),
        locale: Some("en".into()),
        expires_at: app.clock.now().plus(DAY),
    };
    let url = LinkSealer::new(Arc::new(move || policy.clone()), &[7; 32], app.telemetry.clone()).url(&link);
    let path = url.split_once("/u/").map(|(_, token)| format!("/u/{token}")).unwrap();
    for (method, form) in [(Method::GET, None), (Method::POST, Some(ONE_CLICK)), (Method::GET, None)] {
        let page = visit(&app, method, &path, form).await;
        assert!(page.status == 200 && page.text.contains("Always sent"), "{}", page.text);
        assert!(!page.text.contains("value=\"unsubscribe\""), "{}", page.text);
    }
    assert_eq!(app.get("/v1/suppressions").await.json()["data"], json!([]));
}

#[tokio::test]
async fn resubscribing_after_a_global_unsubscribe_restores_only_that_category() {
    let app = TestApp::new().await;
    let path = unsubscribe_path(&app, "first", ann_addresses()).await;
    let global_unsubscribe = json!({"channel": "email", "address": "ann@example.com", "kind": "unsubscribe"});
    app.request(Method::POST, "/v1/suppressions").json(&global_unsubscribe).send().await;
    let receipt = json!({"class": "receipt", "to": ann_addresses(), "content": {"subject": "a", "text": "b"}, "channels": ["email"]});
    assert_eq!(send_and_get_state(&app, "a", &receipt).await, "suppressed");
    visit(&app, Method::POST, &path, Some("action=resubscribe")).await;
    assert_eq!(send_and_get_state(&app, "b", &marketing_email(ann_addresses())).await, "queued");
    assert_eq!(send_and_get_state(&app, "c", &receipt).await, "suppressed");
}

#[tokio::test]
async fn the_preferences_page_expires_with_the_link_but_unsubscribing_never_does() {
    let app = TestApp::new().await;
    let path = unsubscribe_path(&app, "first", ann_addresses()).await;
    app.clock.advance(181 * DAY);
    for (method, form) in [(Method::GET, None), (Method::POST, Some("shown=marketing%2Femail"))] {
        assert_eq!(visit(&app, method, &format!("{path}/preferences"), form).await.status, 410);
    }
    let page_response = visit(&app, Method::GET, &path, None).await;
    assert!(page_response.status == 200 && !page_response.text.contains("/preferences"), "{}", page_response.text);
    assert_eq!(visit(&app, Method::POST, &path, Some(ONE_CLICK)).await.status, 200);
    assert_eq!(send_and_get_state(&app, "second", &marketing_email(ann_addresses())).await, "suppressed");
}

#[tokio::test]
async fn a_preferences_link_can_be_created_through_the_api() {
    let app = TestApp::new().await;
    let create_link = async |body: Option<Value>| {
        let request = app.request(Method::POST, "/v1/preferences/ann/link");
        if let Some(body) = body { request.json(&body) } else { request }.send().await
    };
    let response = create_link(None).await;
    assert_eq!(response.status, 200, "{}", response.text);
    let url = response.json()["url"].as_str().unwrap().to_owned();
    let path = url.strip_prefix("https://notify.example.com").unwrap();
    let page = visit(&app, Method::GET, path, None).await.text;
    assert!(page.contains("Vos messages") && page.contains("value=\"transactional/push\" checked"), "{page}");
    // This link has no category to unsubscribe from, so a one-click POST changes nothing.
    visit(&app, Method::POST, path, Some(ONE_CLICK)).await;
    assert_eq!(app.get("/v1/preferences/ann").await.json()["categories"], json!({}));
    visit(&app, Method::POST, &format!("{path}/preferences"), Some("shown=transactional%2Fpush")).await;
    let push_disabled = json!({"apns": false, "fcm": false, "web_push": false});
    assert_eq!(app.get("/v1/preferences/ann").await.json()["categories"], json!({"transactional": push_disabled}));
    app.clock.advance(DAY);
    assert_eq!(visit(&app, Method::GET, path, None).await.status, 410);
    for (body, pointer) in [
        (json!({"locale": "Deutsch!"}), "/locale"),
        (json!({"until": "2020-01-01T00:00:00Z"}), "/until"),
        (json!({"until": "2999-01-01T00:00:00Z"}), "/until"),
        (json!({"language": "de"}), "/language"),
    ] {
        let response = create_link(Some(body)).await;
        assert_eq!((response.status.as_u16(), &response.json()["errors"][0]["pointer"]), (422, &json!(pointer)));
    }
}

#[tokio::test]
async fn a_truncated_link_is_not_called_an_unsubscribe_link() {
    let page = visit(&TestApp::new().await, Method::GET, "/u/AAAA", None).await;
    assert!(page.status == 404 && page.text.contains("<title>404"), "{}", page.text);
}
