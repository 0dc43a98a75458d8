//! Stored templates.

use belfry_core::ports::api_keys::KeyPermission;
use reqwest::Method;
use serde_json::{Value, json};

use crate::test_app::{TestApp, TestResponse};

const META_TOML: &str = "description = 'A note'\nchannels = ['sms']\nlocale = 'en'\n";

async fn editor_app() -> TestApp {
    let app = TestApp::new().await;
    TestApp { api_key: app.create_api_key("acme", "live", "main", &KeyPermission::ALL).await, ..app }
}

fn sms_template_files(text: &str) -> Value {
    json!({"meta.toml": META_TOML, "sms.txt": text, "sample.json": r#"{"name": "Ada", "items": [{"id": 1}]}"#})
}

async fn template_request(app: &TestApp, method: Method, path: &str, body: Value) -> TestResponse {
    app.request(method, &format!("/v1/templates/{path}")).json(&body).send().await
}

async fn save_and_publish(app: &TestApp, text: &str) -> Value {
    let saved_draft =
        template_request(app, Method::PUT, "note", json!({"files": sms_template_files(text)})).await.json();
    template_request(app, Method::POST, "note/publish", json!({"version": saved_draft["version"]})).await.json()
}

#[tokio::test]
async fn compile_errors_report_their_location_and_nothing_is_saved() {
    let app = editor_app().await;
    let response =
        template_request(&app, Method::PUT, "note", json!({"files": sms_template_files("Hello\nab {{ name name }}")}))
            .await;
    assert_eq!(response.problem(), (422, "invalid".into()));
    let error = &response.json()["errors"][0];
    assert_eq!(json!([error["file"], error["line"], error["column"]]), json!(["sms.txt", 2, 12]));
    let oversized_text = "x".repeat(256 * 1024 + 1);
    for (path, text) in
        [("../other/sms.txt", "x"), ("_shared/.source", "x"), ("attachments/a.png", "!"), ("text.txt", &oversized_text)]
    {
        let mut files = sms_template_files("x");
        files[path] = json!(text);
        assert_eq!(
            template_request(&app, Method::PUT, "note", json!({"files": files})).await.json()["errors"][0]["file"],
            path
        );
    }
    assert_eq!(app.get("/v1/templates/note").await.status, 404);
}

#[tokio::test]
async fn publishing_warns_of_new_variables_and_rejects_concurrent_edits() {
    let app = editor_app().await;
    let first_publication = save_and_publish(&app, "{{ name }}{% for item in items %}{{ item.id }}{% endfor %}").await;
    assert_eq!(first_publication["warnings"], json!([]));
    assert_eq!(save_and_publish(&app, "{{ name }} {{ order.id }}").await["warnings"][0]["variable"], "order.id");
    let conflict_response = template_request(
        &app,
        Method::POST,
        "note/publish",
        json!({"version": first_publication["version"], "expected": null}),
    )
    .await;
    assert_eq!(conflict_response.problem(), (409, "version_conflict".into()));
    let conflict_response = template_request(
        &app,
        Method::PUT,
        "note",
        json!({"files": sms_template_files("x"), "expected": first_publication["version"]}),
    )
    .await;
    assert_eq!(conflict_response.problem(), (409, "version_conflict".into()));
    assert_eq!(
        template_request(&app, Method::POST, "note/publish", json!({"version": first_publication["version"]}))
            .await
            .status,
        200
    );
    let history = app.get("/v1/templates/note/versions").await.json();
    assert_eq!(history["data"][1]["is_live"], true);
    assert_eq!(history["publications"].as_array().unwrap().len(), 3);
    let loop_publication = save_and_publish(&app, "{% for item in items %}{{ item.sku }}{% endfor %}").await;
    assert_eq!(loop_publication["warnings"][0]["variable"], "item.sku");
}

#[tokio::test]
async fn a_variable_with_a_longer_name_does_not_hide_the_warning_about_a_loop_item() {
    let app = editor_app().await;
    save_and_publish(&app, "{{ items|length }}").await;
    let text = "{% for item in items %}{{ item.sku }}{% endfor %}{% if not items %}{{ item.sku_label }}{% endif %}";
    let publication = save_and_publish(&app, text).await;
    let variables =
        Vec::from_iter(publication["warnings"].as_array().unwrap().iter().map(|warning| &warning["variable"]));
    assert!(variables.contains(&&json!("item.sku")), "{publication}");
}

#[tokio::test]
async fn publishing_warns_when_an_optional_variable_becomes_required() {
    let app = editor_app().await;
    save_and_publish(&app, "{{ name|default('you') }} {{ items|length }}").await;
    let optional_publication = save_and_publish(&app, "Hi {{ name|default('you') }} {{ items|length }}").await;
    assert_eq!(optional_publication["warnings"], json!([]));
    let publication = save_and_publish(&app, "Hi {{ name }} {{ items|length }}").await;
    let [warning] = publication["warnings"].as_array().unwrap().as_slice() else { panic!("{publication}") };
    assert_eq!(json!([warning["rule"], warning["variable"]]), json!(["required_variable", "name"]));
}

#[tokio::test]
async fn a_first_publication_warns_if_its_sample_cannot_be_rendered() {
    let app = editor_app().await;
    let publication = save_and_publish(&app, "{% include '_shared/missing.txt' %}").await;
    assert_eq!(publication["warnings"][0]["rule"], "sample_fails");
}

#[tokio::test]
async fn a_built_in_template_can_be_overridden_and_restored() {
    let app = editor_app().await;
    let built_in_template = app.get("/v1/templates/receipt").await.json();
    assert_eq!(built_in_template["origin"], "built-in");
    let mut files = built_in_template["files"].clone();
    files["subject.txt"] = json!("Changed");
    let saved_draft =
        template_request(&app, Method::PUT, "receipt", json!({"files": files, "expected": null})).await.json();
    let preview_subject = async || {
        let preview = template_request(&app, Method::POST, "receipt/preview", json!({"channel": "email"})).await.json();
        preview["messages"][0]["message"]["subject"].as_str().unwrap().to_owned()
    };
    let original_subject = preview_subject().await;
    template_request(&app, Method::POST, "receipt/publish", json!({"version": saved_draft["version"]})).await;
    assert_eq!(preview_subject().await, "Changed");
    assert_eq!(app.request(Method::DELETE, "/v1/templates/receipt").send().await.status, 204);
    assert_eq!(preview_subject().await, original_subject);
}

#[tokio::test]
async fn unsaved_files_are_previewed_with_segments_and_errors() {
    let app = editor_app().await;
    let body =
        json!({"files": sms_template_files("{{ belfry.brand.name }} {{ name * 60 }}"), "brand": {"name": "Acme"}});
    let preview = template_request(&app, Method::POST, "note/preview", body).await.json();
    assert!(preview["messages"][0]["message"]["text"].as_str().unwrap().starts_with("Acme Ada"));
    assert_eq!(preview["messages"][0]["segments"], 2);
    let preview = template_request(
        &app,
        Method::POST,
        "note/preview",
        json!({"files": sms_template_files("\n{{ name }}"), "data": {}}),
    )
    .await
    .json();
    let error = &preview["messages"][0]["error"];
    assert_eq!(json!([error["file"], error["line"], error["pointer"]]), json!(["sms.txt", 2, "/name"]));
}

#[tokio::test]
async fn templates_need_their_permission_and_belong_to_one_tenant() {
    let app = editor_app().await;
    let version = save_and_publish(&app, "secret").await["version"].clone();
    let other_permissions = [KeyPermission::Send, KeyPermission::Read, KeyPermission::Admin];
    let app = TestApp { api_key: app.create_api_key("acme", "live", "main", &other_permissions).await, ..app };
    assert_eq!(
        template_request(&app, Method::PUT, "note", json!({"files": sms_template_files("x")})).await.status,
        403
    );
    assert_eq!(
        template_request(&app, Method::POST, "note/preview", json!({"files": sms_template_files("x")})).await.status,
        403
    );
    let app = TestApp { api_key: app.create_api_key("other", "live", "main", &KeyPermission::ALL).await, ..app };
    assert_eq!(template_request(&app, Method::POST, "note/preview", json!({"version": version})).await.status, 404);
    let include_response = template_request(
        &app,
        Method::POST,
        "mine/preview",
        json!({"files": sms_template_files("{% include 'note/sms.txt' %}")}),
    )
    .await;
    assert!(include_response.json()["messages"][0]["error"].is_object() && !include_response.text.contains("secret"));
    let notification = json!({"class": "transactional", "template": "note", "to": {"phone": "+12025550100"}});
    assert!(app.send("k", &notification).await.error_pointers().contains(&"/template".to_owned()));
}

#[tokio::test]
async fn a_template_can_slice_a_name_and_print_the_avatar_of_an_unknown_actor() {
    let app = editor_app().await;
    save_and_publish(&app, "Hi {{ belfry.recipient.name[:3] }} ({{ belfry.actors_by_id['gone'].avatar_url }})").await;
    let preview = template_request(&app, Method::POST, "note/preview", json!({})).await.text;
    assert!(preview.contains("Hi Ann ()"), "{preview}");
}

#[tokio::test]
async fn a_version_that_lacks_the_content_of_a_channel_is_saved_but_not_published() {
    let app = editor_app().await;
    let mut files = sms_template_files("Hi");
    files["meta.toml"] = META_TOML.replace("'sms'", "'sms', 'email'").into();
    let saved = template_request(&app, Method::PUT, "note", json!({"files": files})).await.json();
    let response = template_request(&app, Method::POST, "note/publish", json!({"version": saved["version"]})).await;
    assert_eq!(response.problem(), (422, "invalid".into()));
    assert!(response.text.contains("an email needs body.md"), "{}", response.text);
}

#[tokio::test]
async fn publishing_returns_the_lint_findings() {
    let app = editor_app().await;
    assert_eq!(save_and_publish(&app, "Hi {{ name }}").await["lint"], Value::Null);
    let publication = save_and_publish(&app, &format!("It’s {}", "x".repeat(80))).await;
    assert_eq!(publication["lint"][0]["rule"], "sms_character", "{publication}");
}

#[tokio::test]
async fn a_preview_has_an_unsubscribe_link_only_if_the_real_email_does() {
    let app = editor_app().await;
    for (class, body, has_link) in [
        ("class = 'marketing'", "Hi", true),
        ("class = 'receipt'", "Hi", false),
        ("", "Hi", false),
        ("", "[Leave]({{ belfry.unsubscribe_url }})", true),
    ] {
        let meta = format!("description = 'A note'\nchannels = ['email']\nlocale = 'en'\n{class}");
        let files = json!({"meta.toml": meta, "subject.txt": "Hi", "body.md": body, "sample.json": "{}"});
        let preview = template_request(&app, Method::POST, "note/preview", json!({"files": files})).await;
        assert_eq!((preview.status.as_u16(), preview.text.contains("/u/")), (200, has_link), "{}", preview.text);
    }
}
