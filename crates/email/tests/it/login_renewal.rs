//! SMTP logins whose secret changes: OAuth access tokens, rotating refresh tokens, and files that are updated.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use belfry_core::system::SystemClock;
use belfry_domain::outcome::OutcomeKind;
use belfry_domain::{Outcome, ReasonCode};
use belfry_email::smtp::SmtpProvider;
use belfry_email::smtp::config::{AuthMechanism, SmtpConfig};
use belfry_provider_kit::kind::{BuildContext, ProviderKind as _, RetainedState};
use belfry_provider_kit::oauth2::OAuth2Config;
use belfry_test_support::api_stub::{ApiReply, ApiStub};
use belfry_test_support::clock::ShiftedClock;
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use serde_json::json;

use crate::{outgoing_email, plain_email, reason_code, send, smtp_config};

const HOUR: Duration = Duration::from_secs(3600);

fn script_accepting_token(token: &str) -> SmtpScript {
    SmtpScript::default().with_login("ann", token)
}

fn token_response(access_token: &str, refresh_token: Option<&str>) -> ApiReply {
    let body = json!({
        "access_token": access_token, "token_type": "Bearer", "expires_in": 3600, "refresh_token": refresh_token,
    });
    ApiReply::json(200, &body)
}

/// Returns a configuration that logs in again for every message.
fn xoauth2_config(server: &SmtpStub) -> SmtpConfig {
    let mut config =
        SmtpConfig { auth: AuthMechanism::Xoauth2, ..smtp_config(&format!("smtp://ann@{}", server.address())) };
    config.reuse.messages = Some(1);
    config
}

fn oauth2_config(server: &SmtpStub, token_server: &ApiStub, refresh_token_file: Option<&Path>) -> SmtpConfig {
    let oauth2 = OAuth2Config {
        token_url: token_server.url.clone(),
        client_id: "app".into(),
        client_secret: Some("secret".into()),
        refresh_token_file: refresh_token_file.map(Path::to_owned),
        ..OAuth2Config::default()
    };
    SmtpConfig { oauth2: Some(oauth2), ..xoauth2_config(server) }
}

/// Returns one field of each token request.
fn token_request_values(token_server: &ApiStub, field: &str) -> Vec<String> {
    let forms = token_server.requests().into_iter().map(|request| {
        form_urlencoded::parse(request.body.as_bytes()).into_owned().collect::<BTreeMap<String, String>>()
    });
    forms.map(|form| form[field].clone()).collect()
}

async fn send_plain_email(provider: &SmtpProvider) -> Outcome {
    send(provider, &outgoing_email(plain_email())).await
}

async fn assert_send_succeeds(provider: &SmtpProvider) {
    let outcome = send_plain_email(provider).await;
    assert_eq!(reason_code(&outcome), ReasonCode::Ok, "{outcome:?}");
}

#[tokio::test]
async fn a_token_is_shared_and_renewed_before_it_expires() {
    let (server, clock) = (SmtpStub::start(script_accepting_token("first")).await, Arc::new(ShiftedClock::frozen()));
    let token_server = ApiStub::start([token_response("first", None), token_response("second", None)]);
    let config = SmtpConfig { connections: 4, ..oauth2_config(&server, &token_server, None) };
    let provider = SmtpProvider::with_state(&config, clock.clone(), &RetainedState::default()).unwrap();
    futures::future::join_all((0..4).map(|_| assert_send_succeeds(&provider))).await;
    assert_eq!(token_request_values(&token_server, "grant_type"), ["client_credentials"]);

    clock.advance(HOUR - Duration::from_secs(60));
    server.set_script(script_accepting_token("second"));
    assert_send_succeeds(&provider).await;
    assert_eq!(server.command_count("AUTH"), 5, "no login was refused");
}

#[tokio::test]
async fn a_refused_token_is_replaced_once_within_the_attempt() {
    let server = SmtpStub::start(script_accepting_token("second")).await;
    let token_server =
        ApiStub::start([token_response("first", None), token_response("second", None), token_response("third", None)]);
    let provider = SmtpProvider::new(&oauth2_config(&server, &token_server, None)).unwrap();
    assert_send_succeeds(&provider).await;

    server.set_script(script_accepting_token("none of them"));
    assert_eq!(reason_code(&send_plain_email(&provider).await), ReasonCode::CredentialRefused);
    assert_eq!((token_server.requests().len(), server.command_count("AUTH"), server.messages().len()), (3, 4, 1));
}

#[tokio::test]
async fn without_a_token_nothing_is_sent_and_the_message_waits() {
    let server = SmtpStub::start(script_accepting_token("first")).await;
    for (reply, kind) in [
        (ApiReply::json(400, &json!({"error": "invalid_grant"})), OutcomeKind::Throttled),
        (ApiReply::text(503, ""), OutcomeKind::NotAccepted),
        (ApiReply::Disconnect, OutcomeKind::NotAccepted),
    ] {
        let provider = SmtpProvider::new(&oauth2_config(&server, &ApiStub::start([reply]), None)).unwrap();
        assert_eq!(send_plain_email(&provider).await.kind(), kind);
    }
    assert_eq!(server.connection_count(), 0);
}

#[tokio::test]
async fn a_rotated_refresh_token_is_saved_and_a_replaced_file_takes_precedence() {
    let (server, folder) = (SmtpStub::start(script_accepting_token("access")).await, tempfile::tempdir().unwrap());
    let file = folder.path().join("token");
    fs::write(&file, "r1\n").unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
    let token_server = ApiStub::start([token_response("access", Some("r2")), token_response("access", None)]);
    let config = oauth2_config(&server, &token_server, Some(&file));
    assert_send_succeeds(&SmtpProvider::new(&config).unwrap()).await;
    assert_eq!(fs::read_to_string(&file).unwrap(), "r2\n");
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o640);

    let clock = Arc::new(ShiftedClock::frozen());
    let restarted = SmtpProvider::with_state(&config, clock.clone(), &RetainedState::default()).unwrap();
    assert_send_succeeds(&restarted).await;
    fs::write(&file, "from-the-operator\n").unwrap();
    clock.advance(HOUR);
    assert_send_succeeds(&restarted).await;
    assert_eq!(token_request_values(&token_server, "refresh_token"), ["r1", "r2", "from-the-operator"]);
    assert_eq!(token_request_values(&token_server, "grant_type"), ["refresh_token"; 3]);
}

#[tokio::test]
async fn a_refresh_token_that_cannot_be_saved_survives_a_reload_and_is_reported() {
    let (server, folder) = (SmtpStub::start(script_accepting_token("access")).await, tempfile::tempdir().unwrap());
    let file = folder.path().join("token");
    fs::write(&file, "r1").unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o400)).unwrap();
    let token_server = ApiStub::start([token_response("access", Some("r2")), token_response("access", Some("r3"))]);
    let (config, state) = (oauth2_config(&server, &token_server, Some(&file)), RetainedState::default());
    let provider = SmtpProvider::with_state(&config, Arc::new(SystemClock), &state).unwrap();
    assert_send_succeeds(&provider).await;

    let problem = config.probe(&BuildContext::standalone(Arc::new(SystemClock), &state)).await.unwrap_err();
    assert!(problem.contains("oauth2.refresh_token_file cannot be replaced: the file is read-only"), "{problem}");
    assert_eq!(token_request_values(&token_server, "refresh_token"), ["r1", "r2"]);
    assert_eq!(fs::read_to_string(&file).unwrap(), "r1");
}

#[tokio::test]
async fn a_token_file_is_read_again_after_a_refused_login() {
    let (server, folder) = (SmtpStub::start(script_accepting_token("second")).await, tempfile::tempdir().unwrap());
    let file = folder.path().join("token");
    fs::write(&file, "first\n").unwrap();
    let provider =
        SmtpProvider::new(&SmtpConfig { password_file: Some(file.clone()), ..xoauth2_config(&server) }).unwrap();
    assert_eq!(reason_code(&send_plain_email(&provider).await), ReasonCode::CredentialRefused);
    assert_eq!(server.command_count("AUTH"), 1, "an unchanged token is not tried again");

    fs::write(&file, "second\n").unwrap();
    assert_send_succeeds(&provider).await;
    assert_send_succeeds(&provider).await;
    assert_eq!(server.command_count("AUTH"), 4, "only the first login after the change was refused");
}

#[tokio::test]
async fn conflicting_login_settings_are_reported_by_key() {
    let server = SmtpStub::start(script_accepting_token("access")).await;
    let valid = oauth2_config(&server, &ApiStub::start([token_response("access", None)]), None);
    assert!(valid.validate().is_empty());
    for (config, key) in [
        (SmtpConfig { auth: AuthMechanism::Plain, ..valid.clone() }, "auth"),
        (SmtpConfig { password: Some("token".into()), ..valid.clone() }, "password_file"),
        (SmtpConfig { url: server.url(), ..valid.clone() }, "url"),
    ] {
        assert_eq!(config.validate().iter().map(|error| error.key).collect::<Vec<_>>(), [key]);
    }
}
