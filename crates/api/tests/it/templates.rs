//! Stored templates.

use belfry_core::ports::api_keys::KeyPermission;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::{TestApp, TestResponse};

const META: &str = "description = 'A note'\nchannels = ['sms']\nlocale = 'en'\n";

async fn editor_app() -> TestApp {
    let app = TestApp::new().await;
    TestApp { api_key: app.create_api_key("acme", "live", "main", &KeyPermission::ALL).await, ..app }
}

fn files(text: &str) -> Value {
    json!({"meta.toml": META, "sms.txt": text, "sample.json": r#"{"name": "Ada", "items": [{"id": 1}]}"#})
}

async fn call(app: &TestApp, method: Method, path: &str, body: Value) -> TestResponse {
    app.request(method, &format!("/v1/templates/{path}")).json(&body).send().await
}

async fn save_and_publish(app: &TestApp, text: &str) -> Value {
    let saved = call(app, Method::PUT, "note", json!({"files": files(text)})).await.json();
    call(app, Method::POST, "note/publish", json!({"version": saved["version"]})).await.json()
}

#[tokio::test]
async fn compile_errors_report_their_location_and_nothing_is_saved() {
    let app = editor_app().await;
    let response = call(&app, Method::PUT, "note", json!({"files": files("Hello\nab {{ name name }}")})).await;
    assert_eq!(response.problem(), (422, "invalid".into()));
    let error = &response.json()["errors"][0];
    assert_eq!(json!([error["file"], error["line"], error["column"]]), json!(["sms.txt", 2, 12]));
    let too_large = "x".repeat(256 * 1024 + 1);
    for (path, text) in
        [("../other/sms.txt", "x"), ("_shared/.source", "x"), ("attachments/a.png", "!"), ("text.txt", &too_large)]
    {
        let mut files = files("x");
        files[path] = json!(text);
        assert_eq!(call(&app, Method::PUT, "note", json!({"files": files})).await.json()["errors"][0]["file"], path);
    }
    assert_eq!(app.get("/v1/templates/note").await.status, 404);
}

#[tokio::test]
async fn publishing_warns_of_new_variables_and_rejects_concurrent_edits() {
    let app = editor_app().await;
    let first = save_and_publish(&app, "{{ name }}{% for item in items %}{{ item.id }}{% endfor %}").await;
    assert_eq!(first["warnings"], json!([]));
    assert_eq!(save_and_publish(&app, "{{ name }} {{ order.id }}").await["warnings"][0]["variable"], "order.id");
    let stale = call(&app, Method::POST, "note/publish", json!({"version": first["version"], "expected": null})).await;
    assert_eq!(stale.problem(), (409, "version_conflict".into()));
    let stale = call(&app, Method::PUT, "note", json!({"files": files("x"), "expected": first["version"]})).await;
    assert_eq!(stale.problem(), (409, "version_conflict".into()));
    assert_eq!(call(&app, Method::POST, "note/publish", json!({"version": first["version"]})).await.status, 200);
    let history = app.get("/v1/templates/note/versions").await.json();
    assert_eq!(history["data"][1]["is_live"], true);
    assert_eq!(history["publications"].as_array().unwrap().len(), 3);
    let item_warning = save_and_publish(&app, "{% for item in items %}{{ item.sku }}{% endfor %}").await;
    assert_eq!(item_warning["warnings"][0]["variable"], "item.sku");
}

#[tokio::test]
async fn a_variable_with_a_longer_name_does_not_hide_the_warning_about_a_loop_item() {
    let app = editor_app().await;
    save_and_publish(&app, "{{ items|length }}").await;
    let text = "{% for item in items %}{{ item.sku }}{% endfor %}{% if not items %}{{ item.sku_label }}{% endif %}";
    let published = save_and_publish(&app, text).await;
    let variables =
        Vec::from_iter(published["warnings"].as_array().unwrap().iter().map(|warning| &warning["variable"]));
    assert!(variables.contains(&&json!("item.sku")), "{published}");
}

#[tokio::test]
async fn publishing_warns_when_an_optional_variable_becomes_required() {
    let app = editor_app().await;
    save_and_publish(&app, "{{ name|default('you') }} {{ items|length }}").await;
    let still_optional = save_and_publish(&app, "Hi {{ name|default('you') }} {{ items|length }}").await;
    assert_eq!(still_optional["warnings"], json!([]));
    let published = save_and_publish(&app, "Hi {{ name }} {{ items|length }}").await;
    let [warning] = published["warnings"].as_array().unwrap().as_slice() else { panic!("{published}") };
    assert_eq!(json!([warning["rule"], warning["variable"]]), json!(["required_variable", "name"]));
}

#[tokio::test]
async fn a_first_publication_warns_if_its_sample_cannot_be_rendered() {
    let app = editor_app().await;
    let published = save_and_publish(&app, "{% include '_shared/missing.txt' %}").await;
    assert_eq!(published["warnings"][0]["rule"], "sample_fails");
}

#[tokio::test]
async fn a_built_in_template_can_be_overridden_and_restored() {
    let app = editor_app().await;
    let built_in = app.get("/v1/templates/receipt").await.json();
    assert_eq!(built_in["origin"], "built-in");
    let mut files = built_in["files"].clone();
    files["subject.txt"] = json!("Changed");
    let saved = call(&app, Method::PUT, "receipt", json!({"files": files, "expected": null})).await.json();
    let subject = async || {
        let preview = call(&app, Method::POST, "receipt/preview", json!({"channel": "email"})).await.json();
        preview["messages"][0]["message"]["subject"].as_str().unwrap().to_owned()
    };
    let original_subject = subject().await;
    call(&app, Method::POST, "receipt/publish", json!({"version": saved["version"]})).await;
    assert_eq!(subject().await, "Changed");
    assert_eq!(app.request(Method::DELETE, "/v1/templates/receipt").send().await.status, 204);
    assert_eq!(subject().await, original_subject);
}

#[tokio::test]
async fn unsaved_files_are_previewed_with_segments_and_errors() {
    let app = editor_app().await;
    let body = json!({"files": files("{{ belfry.brand.name }} {{ name * 60 }}"), "brand": {"name": "Acme"}});
    let preview = call(&app, Method::POST, "note/preview", body).await.json();
    assert!(preview["messages"][0]["message"]["text"].as_str().unwrap().starts_with("Acme Ada"));
    assert_eq!(preview["messages"][0]["segments"], 2);
    let preview =
        call(&app, Method::POST, "note/preview", json!({"files": files("\n{{ name }}"), "data": {}})).await.json();
    let error = &preview["messages"][0]["error"];
    assert_eq!(json!([error["file"], error["line"], error["pointer"]]), json!(["sms.txt", 2, "/name"]));
}

#[tokio::test]
async fn templates_need_their_permission_and_belong_to_one_tenant() {
    let app = editor_app().await;
    let version = save_and_publish(&app, "secret").await["version"].clone();
    let other_permissions = [KeyPermission::Send, KeyPermission::Read, KeyPermission::Admin];
    let app = TestApp { api_key: app.create_api_key("acme", "live", "main", &other_permissions).await, ..app };
    assert_eq!(call(&app, Method::PUT, "note", json!({"files": files("x")})).await.status, 403);
    assert_eq!(call(&app, Method::POST, "note/preview", json!({"files": files("x")})).await.status, 403);
    let app = TestApp { api_key: app.create_api_key("other", "live", "main", &KeyPermission::ALL).await, ..app };
    assert_eq!(call(&app, Method::POST, "note/preview", json!({"version": version})).await.status, 404);
    let include =
        call(&app, Method::POST, "mine/preview", json!({"files": files("{% include 'note/sms.txt' %}")})).await;
    assert!(include.json()["messages"][0]["error"].is_object() && !include.text.contains("secret"));
    let notification = json!({"class": "transactional", "template": "note", "to": {"phone": "+12025550100"}});
    assert!(app.send("k", &notification).await.error_pointers().contains(&"/template".to_owned()));
}
