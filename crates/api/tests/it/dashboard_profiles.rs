//! Adding, correcting and importing profiles in the dashboard, and links to them.

use belfry_admin::users::Role;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::TestResponse;
use crate::test_dashboard::{User, dashboard_app};
use crate::workflow_authoring::{Author, column};

const PROFILE_PATH: &str = "/admin/api/recipient/profile";

async fn upload(user: &User<'_>, path: &str, file: impl Into<reqwest::Body>) -> TestResponse {
    let request = user.request(Method::POST, &format!("/admin/api/{path}"));
    request.header("content-type", "application/octet-stream").body(file).send().await
}

async fn addresses_of(user: &User<'_>, id: &str) -> Value {
    user.post("/admin/api/addresses", json!({"recipient": id})).await
}

#[tokio::test]
async fn a_correction_changes_only_its_fields_and_its_audit_entry_has_no_values() {
    let app = dashboard_app().await;
    let operator = app.sign_in(Role::Operator).await;
    let profile = json!({"name": "Ann", "email": "ann@exmaple.com", "phone": "+46701740606", "attributes": {"a": "1"}});
    let add = json!({"recipient": "ann", "is_new": true, "profile": profile});
    assert_eq!(operator.post_status(PROFILE_PATH, add.clone()).await, 201);
    assert_eq!(operator.post_status(PROFILE_PATH, add).await, 422, "adding must not overwrite");

    let edit = |id: &str, profile: Value| json!({"recipient": id, "profile": profile});
    let saved = operator.post(PROFILE_PATH, edit("ann", json!({"email": "ann@example.com"}))).await;
    assert_eq!((&saved["name"], &saved["attributes"]), (&json!("Ann"), &json!({"a": "1"})));
    for masked in [json!({"email": "a…@example.org"}), json!({"phone": saved["phone"]})] {
        assert_eq!(operator.post_status(PROFILE_PATH, edit("ann", masked)).await, 422);
    }
    assert_eq!(addresses_of(&operator, "ann").await, json!({"email": "ann@example.com", "phone": "+46701740606"}));
    assert_eq!(operator.post_status(PROFILE_PATH, edit("erased", json!({"name": "Bo"}))).await, 404);
    let audit_log = app.audit_entries().await.join("\n");
    assert!(audit_log.contains("recipient=\"#") && !audit_log.contains("ann@"), "{audit_log}");
}

#[tokio::test]
async fn a_link_works_for_a_colleague_in_its_own_environment_until_the_person_is_erased() {
    let app = dashboard_app().await;
    let author = Author::new(&app, "live").await;
    let id = "ann@example.com";
    author.ok("POST recipients", json!({"recipients": [{"id": id, "phone": "+46701740606"}]})).await;
    let support = app.sign_in(Role::Support).await;
    let page = support.post("/admin/api/recipients", json!({"query": "070-174 06 06"})).await;
    let link = page["data"][0]["link"].as_str().unwrap();
    let path = format!("/admin/api/recipient-links/{link}");
    let colleague = app.sign_in_as("colleague", Role::Support).await;
    assert_eq!(colleague.get(&path).await["id"], id);
    assert!(link.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)), "{link}");

    assert_eq!(app.sign_in(Role::Viewer).await.request(Method::GET, &path).send().await.status, 403);
    let mut elsewhere = colleague.request(Method::GET, &path);
    let owner = [("belfry-owner".parse().unwrap(), "acme/test".parse().unwrap())];
    elsewhere.builder = elsewhere.builder.headers(owner.into_iter().collect());
    assert_eq!(elsewhere.send().await.status, 404);
    assert_eq!(colleague.request(Method::GET, &path[..path.len() - 4]).send().await.status, 404);
    author.ok("POST erasures", json!({"recipient": id})).await;
    assert_eq!(colleague.request(Method::GET, &path).send().await.status, 404);
}

#[tokio::test]
async fn a_topics_subscribers_are_listed_by_the_page_with_masked_addresses() {
    let app = dashboard_app().await;
    let author = Author::new(&app, "live").await;
    let ids = Vec::from_iter((0..60).map(|number| format!("u{number:02}")));
    author.ok("POST topics/news/subscribers", json!({"add": ids})).await;
    author.ok("PUT recipients/u00", json!({"name": "Ann", "email": "ann@example.com"})).await;
    let operator = app.sign_in(Role::Operator).await;
    let first = operator.post("/admin/api/subscribers", json!({"topic": "news"})).await;
    let rest = operator.post("/admin/api/subscribers", json!({"topic": "news", "cursor": first["next_cursor"]})).await;
    assert_eq!((&first["data"][0]["name"], &first["data"][0]["email"]), (&json!("Ann"), &json!("a…@example.com")));
    assert_eq!((column(&rest["data"], "id"), &rest["next_cursor"]), (json!(ids[50..]), &Value::Null));
}

#[tokio::test]
async fn a_file_is_checked_without_storing_and_then_imported_with_its_opt_outs() {
    let app = dashboard_app().await;
    let operator = app.sign_in(Role::Operator).await;
    let file = "User ID;E-mail;Plan;Password;Subscribed\n1;ann@example.com;pro;x;yes\n2;bob@example.com;free;y;no\n3;cy;;;yes\n";
    let check = upload(&operator, "import/check", file).await.json();
    assert_eq!(column(&check["columns"], "field"), json!(["recipient", "email", null, null, null]));
    assert_eq!((&check["rows"], column(&check["consent"], "effect")), (&json!(3), json!(["import", "suppress"])));
    assert_eq!(app.get("/v1/recipients/1").await.status, 404);

    for expected_count in [2, 0] {
        let response = upload(&operator, "import?attributes=%5B%22plan%22%5D", file).await;
        let result: Value = serde_json::from_str(response.text.lines().last().unwrap()).unwrap();
        let report = &result["report"];
        assert_eq!(
            json!([report["created"], report["opted_out"], report["errors"][0]["line"], result["error"]]),
            json!([expected_count, 1, 4, null]),
            "{result}"
        );
    }
    assert_eq!(app.get("/v1/recipients/1").await.json()["attributes"], json!({"plan": "pro"}));
    let offer = json!({"class": "marketing", "to": {"recipient": "2"}, "content": {"subject": "s", "text": "t"}});
    assert_eq!(app.send("offer", &offer).await.json()["state"], "suppressed");
    let audit_log = app.audit_entries().await.join("\n");
    assert!(audit_log.contains("operator|POST /admin/api/import") && !audit_log.contains("example.com"), "{audit_log}");
}

#[tokio::test]
async fn a_file_that_is_not_utf8_is_imported_only_in_a_named_encoding() {
    let app = dashboard_app().await;
    let operator = app.sign_in(Role::Operator).await;
    for (id, bytes, name) in [("windows-1250", &b"Dvo\xf8\xe1k"[..], "Dvořák"), ("windows-1254", b"Ay\xfee", "Ayşe")]
    {
        let file = [format!("user_id,name\n{id}-first,Ann\n{id},").as_bytes(), bytes].concat();
        let error = &upload(&operator, "import/check", file.clone()).await.json()["errors"][0];
        assert_eq!([&error["pointer"], &error["code"]], ["/query/encoding", "invalid_encoding"]);
        assert!(upload(&operator, "import", file.clone()).await.text.contains("line 3 is not UTF-8"));
        assert_eq!(app.get(&format!("/v1/recipients/{id}-first")).await.status, 404);
        upload(&operator, &format!("import?encoding={id}"), file).await;
        assert_eq!(app.get(&format!("/v1/recipients/{id}")).await.json()["name"], name);
    }
}

#[tokio::test]
async fn a_file_without_ids_is_refused_until_its_addresses_are_named_as_ids() {
    let app = dashboard_app().await;
    let operator = app.sign_in(Role::Operator).await;
    let file = "email,name\nann@example.com,Ann\n";
    assert_eq!(upload(&operator, "import/check", file).await.error_pointers(), ["/header"]);
    assert_eq!(upload(&operator, "import/check?encoding=nonsense", file).await.status, 400);
    upload(&operator, "import?map=email%3Drecipient,email%3Demail", file).await;
    assert_eq!(addresses_of(&operator, "ann@example.com").await["email"], "ann@example.com");
}
