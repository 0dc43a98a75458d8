//! Invitations, the product manager's role, and what an editor may not delete.

use std::time::Duration;

use belfry_admin::invitations::INVITATION_TTL;
use belfry_admin::users::Role;
use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::deliveries::Owner;
use belfry_core::slack::connections::{Connection, ConnectionRef};
use belfry_domain::UnixMs;
use belfry_workflows::worker::run_until_idle;
use reqwest::Method;
use serde_json::{Value, json};

use crate::broadcasts::broadcast_request;
use crate::dashboard_broadcasts::create_with_audience;
use crate::test_app::{TestApp, TestResponse};
use crate::test_dashboard::{User, admin_node, dashboard_app};
use crate::workflow_authoring::Author;

const NAME: &str = "pam@shop.test";
const PASSWORD: &str = "a long enough password";

async fn invite(admin: &User<'_>, role: &str) -> String {
    let invitation = admin.post("/admin/api/invitations", json!({"name": "Pam@shop.test", "role": role})).await;
    invitation["token"].as_str().unwrap().to_owned()
}

async fn log_in(app: &TestApp, body: Value) -> TestResponse {
    loop {
        let response = app.anonymous_request(Method::POST, "/admin/login").json(&body).send().await;
        // On an overloaded machine, password hashing can time out.
        if response.status != 503 {
            return response;
        }
    }
}

async fn accept(app: &TestApp, token: &str) -> u16 {
    log_in(app, json!({"name": NAME, "password": PASSWORD, "invitation": token})).await.status.as_u16()
}

async fn look_up(app: &TestApp, token: &str) -> TestResponse {
    app.anonymous_request(Method::POST, "/admin/invitation").json(&json!({"token": token})).send().await
}

#[tokio::test]
async fn an_invitation_lets_its_holder_choose_a_password_once() {
    let app = dashboard_app().await;
    let admin = app.sign_in(Role::Admin).await;
    let request = json!({"name": NAME, "role": "manager"});
    assert_eq!(app.sign_in(Role::Operator).await.post_status("/admin/api/invitations", request.clone()).await, 403);
    assert_eq!(admin.post_status("/admin/api/invitations", json!({"name": NAME, "role": "none"})).await, 422);
    let token = invite(&admin, "manager").await;
    assert_eq!(look_up(&app, &token).await.json(), request);
    assert_eq!(admin.get("/admin/api/users").await[NAME]["has_password"], false);
    assert_eq!(log_in(&app, json!({"name": NAME, "password": PASSWORD})).await.status, 403);
    assert_eq!(log_in(&app, json!({"name": "eve", "password": PASSWORD, "invitation": token})).await.status, 403);
    let short_password = json!({"name": NAME, "password": "short", "invitation": token});
    assert_eq!(log_in(&app, short_password).await.error_pointers(), ["/password"]);

    assert_eq!(accept(&app, &token).await, 204);
    assert_eq!(accept(&app, &token).await, 403);
    assert_eq!(log_in(&app, json!({"name": NAME, "password": PASSWORD})).await.status, 204);
    assert_eq!(admin.get("/admin/api/users").await[NAME], json!({"role": "manager", "has_password": true}));
    assert_eq!(admin.post_status("/admin/api/invitations", request).await, 409, "it takes over no account");
    let audit_log = app.audit_entries().await.join("\n");
    for entry in [
        "admin|POST /admin/api/invitations in acme/live name=\"Pam@shop.test\" role=\"manager\"",
        "pam@shop.test|accept an invitation as manager|",
        "a stranger|accept an invitation|Denied: the link is not valid",
    ] {
        assert!(audit_log.contains(entry), "{entry}: {audit_log}");
    }
    assert!(!audit_log.contains(&token));
}

#[tokio::test]
async fn an_invitation_ends_when_its_inviter_is_removed_or_demoted() {
    let app = dashboard_app().await;
    let admin = app.sign_in(Role::Admin).await;
    let remove = async |name: &str| admin.post_status("/admin/api/users", json!({"name": name, "role": "none"})).await;
    let token = invite(&app.sign_in_as("ada", Role::Admin).await, "admin").await;
    app.sign_in_as("bob", Role::Admin).await;
    assert_eq!(remove("bob").await, 200);
    assert_eq!(look_up(&app, &token).await.status, 200);
    assert_eq!(remove("ada").await, 200);
    app.sign_in_as("ada", Role::Admin).await;
    assert_eq!(accept(&app, &token).await, 403, "a new user of the same name does not revive it");

    let token = invite(&app.sign_in_as("cat", Role::Admin).await, "admin").await;
    app.sign_in_as("cat", Role::Viewer).await;
    assert_eq!(accept(&app, &token).await, 403);
}

#[tokio::test]
async fn a_replaced_revoked_or_expired_invitation_is_refused() {
    let app = dashboard_app().await;
    let admin = app.sign_in(Role::Admin).await;
    let replaced = invite(&admin, "admin").await;
    let revoked = invite(&admin, "admin").await;
    assert_eq!(accept(&app, &replaced).await, 403);
    let remove = async |name: &str| admin.post_status("/admin/api/users", json!({"name": name, "role": "none"})).await;
    assert_eq!(remove("admin").await, 409, "an invited admin does not count as one");
    assert_eq!(remove(NAME).await, 200);
    assert_eq!(accept(&app, &revoked).await, 403);

    let expiring = invite(&admin, "viewer").await;
    app.clock.advance(INVITATION_TTL.saturating_sub(Duration::from_secs(1)));
    assert_eq!(look_up(&app, &expiring).await.status, 200);
    app.clock.advance(Duration::from_secs(1));
    assert_eq!(accept(&app, &expiring).await, 403);
    assert!(app.admin().accept_invitation(&expiring, PASSWORD.into()).await.unwrap().is_none());
}

#[tokio::test]
async fn of_two_nodes_that_accept_one_invitation_exactly_one_succeeds() {
    let app = dashboard_app().await;
    let token = invite(&app.sign_in(Role::Admin).await, "support").await;
    let other_node = admin_node(app.store.clone(), app.clock.clone(), "node-2", 0);
    let (first, second) = tokio::join!(
        app.admin().accept_invitation(&token, "the first long password".into()),
        other_node.accept_invitation(&token, "the second long password".into()),
    );
    let proofs = Vec::from_iter([first, second].into_iter().filter_map(Result::unwrap));
    assert_eq!(proofs.len(), 1);
    assert!(app.admin().open_session(&proofs[0]).await.unwrap().is_some(), "the winner's password is stored");
}

#[tokio::test]
async fn a_manager_edits_and_broadcasts_but_does_not_operate() {
    let app = dashboard_app().await;
    let manager = app.sign_in(Role::Manager).await;
    assert_eq!(
        manager.request(Method::PUT, "/v1/brands/north").json(&json!({"name": "North"})).send().await.status,
        201
    );
    assert_eq!(app.sign_in(Role::Editor).await.post_status("/v1/broadcasts", broadcast_request()).await, 403);
    let id = create_with_audience(&manager, 5).await;
    assert_eq!(manager.post(&format!("/v1/broadcasts/{id}/preview"), json!({})).await["sendable"], 5);
    assert_eq!(manager.post(&format!("/admin/api/broadcasts/{id}/sample"), json!({})).await["data"][0]["line"], 2);
    for (command, state) in [("start", "running"), ("pause", "paused"), ("resume", "running"), ("abort", "aborted")] {
        assert_eq!(manager.post(&format!("/v1/broadcasts/{id}/{command}"), json!({})).await["state"], state);
    }
    for path in [
        "/v1/pauses",
        "/v1/cancellations",
        "/v1/keys",
        "/v1/workflows/w/trigger",
        "/admin/api/recipients",
        "/admin/api/activity/content",
        "/admin/api/invitations",
    ] {
        assert_eq!(manager.post_status(path, json!({})).await, 403, "{path}");
    }
}

#[tokio::test]
async fn a_manager_opens_their_own_tests_and_no_other_message() {
    let app = dashboard_app().await;
    let manager = app.sign_in_as(NAME, Role::Manager).await;
    let colleague = app.sign_in_as("pam@other.test", Role::Manager).await;
    let editor = app.sign_in_as("ed@shop.test", Role::Editor).await;
    let send_test = async |user: &User<'_>, path: &str, key: &str, body: Value| {
        let response = user.request(Method::POST, path).idempotency_key(key).json(&body).send().await;
        assert_eq!(response.status, 202, "{}", response.text);
        response.json()["id"].take()
    };
    let open = async |user: &User<'_>, id: &Value| {
        let notification = app.get(&format!("/v1/notifications/{}", id.as_str().unwrap())).await.json();
        let delivery = notification["deliveries"][0]["id"].as_str().unwrap();
        user.post_status(&format!("/admin/api/messages/{delivery}"), json!({})).await
    };
    Author::new(&app, "live").await.publish_note("Hello").await;
    let template_test = send_test(&manager, "/v1/templates/note/test", "a", json!({})).await;
    let steps = json!([{"name": "mail", "send": {"template": "note"}}]);
    send_test(&manager, "/v1/workflows/w/test", "b", json!({"definition": {"class": "receipt", "steps": steps}})).await;
    run_until_idle(&app.workflows.worker).await.unwrap();
    let workflow_test = app.get("/v1/notifications").await.json()["data"][0]["id"].take();
    assert_ne!(workflow_test, template_test);
    for id in [template_test, workflow_test] {
        // The fixture cannot render a stored template, which is reported only to those who may see the message.
        assert_ne!(open(&manager, &id).await, 403);
        assert_eq!(open(&colleague, &id).await, 403);
        let details = format!("/admin/api/notifications/{}", id.as_str().unwrap());
        assert_eq!(manager.get(&details).await["own_test"], true);
        assert_eq!(colleague.get(&details).await["own_test"], false);
    }
    let from_application = json!({"class": "receipt", "to": {"email": NAME}, "content": {"subject": "s", "text": "t"}});
    assert_eq!(open(&manager, &app.send("c", &from_application).await.json()["id"]).await, 403);
    assert_eq!(open(&editor, &send_test(&editor, "/v1/templates/note/test", "d", json!({})).await).await, 403);
}

#[tokio::test]
async fn only_those_who_may_disconnect_slack_can_delete_a_connected_brand() {
    let app = dashboard_app().await;
    let author = Author::with_permissions(&app, "live", &[KeyPermission::Templates]).await;
    for brand in ["north", "south"] {
        author.ok(&format!("PUT brands/{brand}"), json!({"name": brand})).await;
    }
    let id =
        ConnectionRef { owner: Owner { tenant: "acme".into(), environment: "live".into() }, brand: "north".into() };
    let connection = Connection {
        token: "xoxb-1".into(),
        team_id: "T1".into(),
        team_name: "North".into(),
        scopes: Vec::new(),
        connected_at: UnixMs(0),
        revoked_at: None,
    };
    let connections = &app.services.directory.slack.connections;
    connections.put(&id, &connection).await.unwrap();
    let delete = async |role, brand: &str| {
        app.sign_in(role).await.request(Method::DELETE, &format!("/v1/brands/{brand}")).send().await.status
    };
    assert_eq!(delete(Role::Editor, "north").await, 403);
    assert_eq!(delete(Role::Manager, "north").await, 403);
    assert_eq!(author.call("DELETE brands/north", Value::Null).await.status, 403);
    assert_eq!(author.get("brands/north").await["name"], "north");
    assert!(connections.get(&id).await.unwrap().is_some());

    assert_eq!(delete(Role::Editor, "south").await, 204);
    assert_eq!(delete(Role::Admin, "north").await, 204);
    assert!(connections.get(&id).await.unwrap().is_none());
}

#[tokio::test]
async fn only_an_admin_chooses_the_address_of_a_test() {
    let app = dashboard_app().await;
    let admin = app.sign_in_as("ada", Role::Admin).await;
    let editor = app.sign_in_as("ed", Role::Editor).await;
    Author::new(&app, "live").await.publish_note("Hello").await;
    let definition = json!({"class": "receipt", "steps": [{"name": "mail", "send": {"template": "note"}}]});
    for (path, body) in [
        ("/v1/templates/note/test", json!({"to": NAME})),
        ("/admin/api/templates/receipt", json!({"to": NAME, "locale": "en"})),
        ("/v1/workflows/w/test", json!({"to": NAME, "definition": definition})),
    ] {
        let refusal = editor.request(Method::POST, path).idempotency_key(path).json(&body).send().await;
        assert_eq!(refusal.json()["errors"][0]["pointer"], "/to", "{path}");
        let response = admin.request(Method::POST, path).idempotency_key(path).json(&body).send().await;
        assert!(response.status.is_success(), "{path}: {}", response.text);
    }
    run_until_idle(&app.workflows.worker).await.unwrap();
    let sent =
        app.request(Method::POST, "/v1/notifications/search").json(&json!({"address": NAME})).send().await.json();
    assert_eq!(sent["data"].as_array().map(Vec::len), Some(3), "{sent}");
    assert!(!app.audit_entries().await.concat().contains(NAME));
}
