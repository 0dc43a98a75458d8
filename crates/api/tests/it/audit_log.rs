//! What API keys do is audited, and no entry holds a recipient's id.

use belfry_admin::logs::LogKind;
use belfry_admin::users::Role;
use belfry_core::ports::api_keys::KeyPermission;
use serde_json::{Value, json};

use crate::test_dashboard::dashboard_app;

const ANN: &str = "ann.lee";

#[tokio::test]
async fn a_keys_sensitive_actions_are_audited_without_the_recipients_id() {
    let app = dashboard_app().await;
    let (key, id) = app.new_key(json!({"name": "back office", "can": ["send", "admin"]})).await;
    let (_, other) = app.new_key(json!({"only": {"classes": ["receipt"]}})).await;
    let creation = app.audit_entries().await.into_iter().find(|entry| entry.contains(&other)).unwrap();
    assert!(creation.contains(r#"POST /v1/keys in acme/live created="#), "{creation}");
    assert!(creation.contains(r#"only={"classes":["receipt"]}"#), "{creation}");
    let unknown = "0".repeat(24);
    let calls = [
        (format!("POST /v1/keys/{other}/roll"), Value::Null),
        (format!("DELETE /v1/keys/{other}"), Value::Null),
        (format!("GET /v1/triggers/trg_{unknown}/data"), Value::Null),
        (format!("DELETE /v1/suppressions/sup_{unknown}{unknown}"), Value::Null),
        ("DELETE /v1/recipients/{id}/block".into(), Value::Null),
        ("POST /v1/preferences/{id}/resubscribe".into(), json!({})),
        ("POST /v1/exports".into(), json!({"recipient": ANN, "addresses": [format!("{ANN}@example.com")]})),
        ("POST /v1/erasures".into(), json!({"recipient": ANN})),
    ];
    for (route, body) in &calls {
        let status = app.call_as(&key, &route.replace("{id}", ANN), "", body).await.status.as_u16();
        let (lines, _) = app.admin().read_log(LogKind::Audit, None).await.unwrap();
        let line = lines.iter().find(|line| line.action.starts_with(route)).unwrap_or_else(|| panic!("{route}"));
        assert_eq!((&line.actor, &*line.reason, line.status), (&id, "back office", Some(status)), "{route}");
    }
    let operator = app.sign_in(Role::Operator).await;
    operator.post_status("/admin/api/recipient/block", json!({"recipient": ANN})).await;
    let entries = app.audit_entries().await.join("\n");
    assert!(!entries.contains(ANN), "{entries}");
    let admin = app.sign_in(Role::Admin).await;
    for (recipient, count) in [(ANN, 5), ("bob", 0)] {
        let found = admin.post("/admin/api/audit", json!({"find": recipient})).await;
        assert_eq!(found["data"].as_array().unwrap().len(), count, "{found}");
    }
}

#[tokio::test]
async fn a_key_without_the_permission_leaves_only_a_bounded_number_of_denials() {
    let app = dashboard_app().await;
    let key = app.create_api_key("acme", "live", "reader", &[KeyPermission::Read]).await;
    for _ in 0..40 {
        assert_eq!(app.call_as(&key, "POST /v1/exports", "", &json!({"recipient": ANN})).await.status, 403);
    }
    assert_eq!(app.audit_entries().await.len(), 30);
}

#[tokio::test]
async fn the_ids_that_earlier_releases_wrote_are_replaced() {
    let app = dashboard_app().await;
    let admin = app.admin();
    let cases = [
        (r#"unlock purpose="login" recipient="ann \"a\"" brand="north""#, r#"ann "a""#, r#"" brand="north""#),
        ("erase recipient=4711 purposes=…", "4711", "\" purposes=…"),
        (r#"block recipient="cut off in the mid"#, "", "block"),
    ];
    for (action, ..) in cases {
        admin.new_log_line("ada", action, "").store(&admin.deps.vault, LogKind::Audit).await.unwrap();
    }
    admin.conceal_older_entries(|| ()).await.unwrap();
    let (lines, _) = admin.read_log(LogKind::Audit, None).await.unwrap();
    assert_eq!(lines.len(), cases.len());
    for (action, id, end) in cases {
        let line = lines.iter().find(|line| line.action[..5] == action[..5]).unwrap();
        assert!(line.action.ends_with(end), "{}", line.action);
        if !id.is_empty() {
            assert!(line.action.contains(" recipient=\"#"), "{}", line.action);
            assert_eq!(admin.find_audit_entries(id, None).await.unwrap().0[0].action, line.action);
        }
    }
}
