//! Recipient pages: what they show for a partly or fully suppressed address, how they handle unrecognised forms, and
//! where their links lead.

use reqwest::Method;
use serde_json::{Value, json};

use crate::recipient_pages::{ONE_CLICK, ann_addresses, marketing_email, send_and_get_state, unsubscribe_path, visit};
use crate::test_app::*;

async fn suppress(app: &TestApp, suppression: Value) {
    let mut suppression = suppression;
    suppression["channel"] = json!("email");
    suppression["address"] = json!("ann@example.com");
    let response = app.request(Method::POST, "/v1/suppressions").json(&suppression).send().await;
    assert!(response.status.is_success(), "{}", response.text);
}

/// Sends a `marketing`, a `receipt` and a `code` email, and returns whether each is queued. Only `code` is required.
async fn queued_by_class(app: &TestApp, key: &str) -> [bool; 3] {
    let mut queued = [false; 3];
    for (index, class) in ["marketing", "receipt", "code"].into_iter().enumerate() {
        let body = json!({"class": class, "to": ann_addresses(), "channels": ["email"], "content": {"subject": "a", "text": "b"}});
        queued[index] = send_and_get_state(app, &format!("{key}{class}"), &body).await == "queued";
    }
    queued
}

const NOTHING_SENT_TEXT: &str = "An <bdi>a…@example.com</bdi> wird zurzeit nichts gesendet.";
const REQUIRED_ONLY_TEXT: &str = "An <bdi>a…@example.com</bdi> geht zurzeit nur, was immer gesendet wird.";
const CATEGORY_BLOCKED_TEXT: &str = "„Angebote“ wird zurzeit nicht an <bdi>a…@example.com</bdi> gesendet.";

#[tokio::test]
async fn a_page_shows_what_is_blocked_and_what_is_still_sent() {
    for (case_name, suppression, expected_queued, expected_text) in [
        ("manual", json!({}), [false, false, false], NOTHING_SENT_TEXT),
        ("bounced", json!({"kind": "hard_bounce"}), [false, false, false], NOTHING_SENT_TEXT),
        ("complained", json!({"kind": "complaint"}), [false, false, true], REQUIRED_ONLY_TEXT),
        ("manual, one category", json!({"category": "marketing"}), [false, true, true], CATEGORY_BLOCKED_TEXT),
        (
            "complaint, one category",
            json!({"kind": "complaint", "category": "marketing"}),
            [false, true, true],
            CATEGORY_BLOCKED_TEXT,
        ),
    ] {
        let app = TestApp::new().await;
        let path = unsubscribe_path(&app, "first", ann_addresses()).await;
        suppress(&app, suppression).await;
        assert_eq!(queued_by_class(&app, "x").await, expected_queued, "{case_name}");
        for (method, form) in [(Method::GET, None), (Method::POST, Some(ONE_CLICK))] {
            let page = visit(&app, method, &path, form).await.text;
            assert!(
                page.contains(expected_text) && page.contains("den Absender") && !page.contains("<form"),
                "{case_name}: {page}"
            );
        }
        let page = visit(&app, Method::GET, &format!("{path}/preferences"), None).await.text;
        // A block on a single category is shown in that category's row instead.
        assert_eq!(page.contains(expected_text), expected_text != CATEGORY_BLOCKED_TEXT, "{case_name}: {page}");
        assert!(page.contains("disabled>E-Mail (wird zurzeit nicht gesendet)"), "{case_name}: {page}");
        assert_eq!(page.contains(">Immer<"), expected_queued[2], "{case_name}: {page}");
        assert_eq!(
            page.contains("<span class=\"quiet\">E-Mail (wird zurzeit nicht gesendet)</span>"),
            !expected_queued[2],
            "{case_name}"
        );
        assert_eq!(
            page.contains("Speichern"),
            expected_queued[1],
            "the save button is shown only if there is a choice, {case_name}: {page}"
        );
        // Submit a form that was loaded before the suppression. The page must not report a blocked category as saved.
        let form = "shown=marketing%2Femail&on=marketing%2Femail";
        let page_after_save = visit(&app, Method::POST, &format!("{path}/preferences"), Some(form)).await.text;
        assert!(
            !page_after_save.contains("Gespeichert.") && page_after_save.contains("Ein Teil davon kann zurzeit nicht"),
            "{case_name}: {page_after_save}"
        );
        assert_eq!(queued_by_class(&app, "y").await, expected_queued, "{case_name}");
    }
}

#[tokio::test]
async fn a_recipient_can_undo_a_global_unsubscribe() {
    let app = TestApp::new().await;
    let path = unsubscribe_path(&app, "first", ann_addresses()).await;
    suppress(&app, json!({"kind": "unsubscribe"})).await;
    let page = visit(&app, Method::GET, &format!("{path}/preferences"), None).await.text;
    assert!(!page.contains("zurzeit") && page.contains(">Immer<") && !page.contains("checked"), "{page}");
    assert_eq!(queued_by_class(&app, "x").await, [false, false, true]);
}

#[tokio::test]
async fn other_channels_can_still_be_chosen_when_the_address_is_suppressed() {
    let app = TestApp::new().await;
    let to = json!({"recipient": "ann", "email": "ann@example.com", "locale": "en"});
    let path = unsubscribe_path(&app, "first", to).await + "/preferences";
    suppress(&app, json!({})).await;
    let page = visit(&app, Method::GET, &path, None).await.text;
    for expected_fragment in [
        "No messages are currently sent to <bdi>a…@example.com</bdi>.",
        "disabled>Email (currently blocked)",
        "name=\"on\" value=\"marketing/sms\" checked>SMS",
        // Login codes are still sent by SMS.
        "<span class=\"quiet\">Always sent</span><span class=\"quiet\">Email (currently blocked)</span>",
    ] {
        assert!(page.contains(expected_fragment), "{expected_fragment}: {page}");
    }
    let page_after_save = visit(&app, Method::POST, &path, Some("shown=marketing%2Fsms")).await.text;
    assert!(
        page_after_save.contains("Saved.")
            && page_after_save.contains("No messages are currently sent to <bdi>a…@example.com</bdi>"),
        "{page_after_save}"
    );
}

#[tokio::test]
async fn a_form_that_is_not_understood_changes_nothing() {
    let app = TestApp::new().await;
    let path = unsubscribe_path(&app, "first", ann_addresses()).await;
    let post = async |content_type: &'static str, body: &'static str, path: &str| {
        let request =
            app.client.post(format!("http://{}{path}", app.addr)).header("content-type", content_type).body(body);
        let response = request.send().await.unwrap();
        (response.status().as_u16(), response.text().await.unwrap())
    };
    let (urlencoded_type, multipart_type) = ("application/x-www-form-urlencoded", "multipart/form-data; boundary=x");
    let resubscribe_form = "--x\r\nContent-Disposition: form-data; name=\"action\"\r\n\r\nresubscribe\r\n--x--\r\n";
    for (content_type, body) in [
        (urlencoded_type, "action=resubscrib"),
        (urlencoded_type, r#"{"action":"resubscribe"}"#),
        (urlencoded_type, "utm_source=x"),
        (multipart_type, "--x\r\nContent-Disposition: form-data; name=\"action\"\r\n\r\nback\r\n--x--\r\n"),
        ("application/xml", "<unsubscribe/>"),
    ] {
        let (status, page) = post(content_type, body, &path).await;
        assert_eq!(status, 400, "{content_type}: {body}");
        assert!(page.contains("war nicht verständlich. Es hat sich nichts geändert."), "{page}");
    }
    assert_eq!(app.get("/v1/suppressions").await.json()["data"], json!([]));
    assert_eq!(visit(&app, Method::POST, &path, Some(ONE_CLICK)).await.status, 200);
    assert_eq!(send_and_get_state(&app, "off", &marketing_email(ann_addresses())).await, "suppressed");
    // A resubscribe request in any encoding must not be mistaken for an unsubscribe.
    for (index, (content_type, body)) in
        [(multipart_type, resubscribe_form), ("application/json", r#"{"action": "resubscribe"}"#)]
            .into_iter()
            .enumerate()
    {
        visit(&app, Method::POST, &path, Some(ONE_CLICK)).await;
        assert_eq!(post(content_type, body, &path).await.0, 200, "{content_type}");
        assert_eq!(
            send_and_get_state(&app, &format!("back{index}"), &marketing_email(ann_addresses())).await,
            "queued",
            "{content_type}"
        );
    }
    let preferences_path = format!("{path}/preferences");
    for (content_type, body) in [
        (urlencoded_type, ""),
        (urlencoded_type, "shown=marketing%2Ffax"),
        ("application/json", "{}"),
        (urlencoded_type, "on=marketing%2Femail"),
    ] {
        assert_eq!(post(content_type, body, &preferences_path).await.0, 400, "{body}");
    }
    assert_eq!(app.get("/v1/suppressions").await.json()["data"], json!([]));
}

/// Resolves `link` against the path `page_path` (RFC 3986, section 5.2, as far as paths need it).
fn resolve_link(page_path: &str, link: &str) -> String {
    let mut segments: Vec<&str> = if link.starts_with('/') { Vec::new() } else { page_path.split('/').collect() };
    segments.pop();
    for segment in link.trim_start_matches('/').split('/') {
        match segment {
            ".." => drop(segments.pop()),
            segment => segments.push(segment),
        }
    }
    segments.join("/")
}

fn extract_links(page: &str) -> Vec<String> {
    let values_after = |attribute: &str| -> Vec<String> {
        page.split(attribute).skip(1).filter_map(|rest| rest.split('"').next()).map(str::to_owned).collect()
    };
    [values_after("action=\""), values_after("href=\"")].concat()
}

#[tokio::test]
async fn page_links_resolve_under_any_proxy_prefix() {
    let app = TestApp::new().await;
    let path = unsubscribe_path(&app, "first", ann_addresses()).await;
    let preferences_path = format!("{path}/preferences");
    let api_link_path =
        app.request(Method::POST, "/v1/preferences/ann/link").send().await.json()["url"].as_str().unwrap().to_owned();
    let api_link_path = api_link_path.strip_prefix("https://notify.example.com").unwrap();
    for (page_path, expected_targets) in [
        (&*path, vec![path.clone(), path.clone(), preferences_path.clone()]),
        (&*preferences_path, vec![preferences_path.clone(), path.clone()]),
        (api_link_path, vec![format!("{api_link_path}/preferences")]),
        (&*format!("{api_link_path}/preferences"), vec![format!("{api_link_path}/preferences")]),
    ] {
        let response = visit(&app, Method::GET, page_path, None).await;
        assert_eq!(response.status, 200);
        for prefix in ["", "/notify"] {
            let resolved_links: Vec<String> = extract_links(&response.text)
                .iter()
                .map(|link| resolve_link(&format!("{prefix}{page_path}"), link))
                .collect();
            let expected: Vec<String> = expected_targets.iter().map(|path| format!("{prefix}{path}")).collect();
            assert_eq!(resolved_links, expected, "{page_path}");
        }
    }
}

#[tokio::test]
async fn two_classes_with_the_same_title_are_distinguished_by_name() {
    let app = TestApp::new().await;
    for (locale, legends) in [
        ("es", ["<legend>Ofertas (marketing)<", "<legend>Ofertas (receipt)<"]),
        ("en", ["<legend>Offers<", "<legend>Receipts<"]),
    ] {
        let to = json!({"email": "ann@example.com", "locale": locale});
        let path = unsubscribe_path(&app, locale, to).await + "/preferences";
        let page = visit(&app, Method::GET, &path, None).await.text;
        assert!(legends.iter().all(|legend| page.contains(legend)), "{page}");
    }
}
