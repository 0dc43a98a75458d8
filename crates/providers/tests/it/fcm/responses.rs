//! Every outcome of an FCM call, and what `doctor` reports.

use belfry_core::message::RenderedContent;
use belfry_core::ports::provider::Provider as _;
use belfry_domain::outcome::{DuplicateProtection, OutcomeKind, ThrottleScope};
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_providers::fcm::FcmProvider;
use belfry_providers::fcm::config::FcmConfig;
use belfry_test_support::fcm_sim::{FcmAction, FcmSim, PROJECT};
use belfry_test_support::ports::closed_address;
use futures::future::join_all;
use serde_json::json;

use super::{
    DEVICE_TOKEN, FcmFixture, call_with_lease_expiring_after, config, push_to, push_with_payload, reason_code,
    shorten_timeouts, with_timeout,
};

#[tokio::test]
async fn fcm_receives_the_expected_message_over_either_protocol() {
    for alpn in [&["h2"][..], &["http/1.1"], &["h2", "http/1.1"]] {
        let fixture = FcmFixture::with_sim(FcmSim::start_with_alpn(alpn).await, |_| {});
        let message = push_to(DEVICE_TOKEN, "a");
        for _ in 0..3 {
            assert_eq!(reason_code(&fixture.send(&message).await), ReasonCode::Ok, "{alpn:?}");
        }
        let accepted_pushes = fixture.sim.with_log(|log| log.accepted_messages.clone());
        let collapse_id = message.send_key.to_string();
        let expected = json!({
            "notification": {"title": "a"},
            "data": {"order": "42", "belfry_id": message.delivery.to_string(), "belfry_seen": "s33n"},
            "android": {"ttl": "3600s", "priority": "HIGH", "notification": {"tag": collapse_id}},
            "apns": {"headers": {"apns-collapse-id": collapse_id, "apns-expiration": "1700003600",
                "apns-push-type": "alert", "apns-priority": "10"}},
            "webpush": {
                "headers": {"TTL": "3600", "Urgency": "high"},
                "notification": {"tag": collapse_id},
            },
            "token": DEVICE_TOKEN,
        });
        assert_eq!(accepted_pushes.len(), 3, "{alpn:?}");
        assert!(accepted_pushes.iter().all(|push| push.message == expected), "{accepted_pushes:?}");
        // In production the token endpoint is a separate server from FCM; here they happen to be the same.
        assert_eq!(fixture.sim.with_log(|log| (log.token_request_count, log.connection_count)), (1, 1));
    }
}

#[tokio::test]
async fn an_expired_lease_sends_nothing() {
    let fixture = FcmFixture::new().await;
    let lease_lost = Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::LeaseLost) };
    let message = push_to(DEVICE_TOKEN, "a");
    assert_eq!(with_timeout(fixture.provider.send(&message, &call_with_lease_expiring_after(0))).await, lease_lost);
    assert_eq!(fixture.sim.with_log(|log| (log.send_count, log.accepted_messages.len())), (0, 0));
    // The lease expires while a new access token is fetched after a rejected first try.
    fixture.sim.revoke_tokens();
    assert_eq!(with_timeout(fixture.provider.send(&message, &call_with_lease_expiring_after(1))).await, lease_lost);
    assert_eq!(fixture.sim.with_log(|log| (log.send_count, log.accepted_messages.len())), (1, 0));
}

#[tokio::test]
async fn slow_stalled_and_endless_responses_are_unknown_unless_the_status_is_a_rejection() {
    let actions = [
        (FcmAction::Stall, OutcomeKind::Unknown, ReasonCode::TimedOutAfter),
        (FcmAction::StallBody(200), OutcomeKind::Unknown, ReasonCode::CutAfter),
        (FcmAction::EndlessBody(200), OutcomeKind::Unknown, ReasonCode::CutAfter),
        (FcmAction::StallBody(503), OutcomeKind::Unknown, ReasonCode::CutAfter),
        (FcmAction::EndlessBody(404), OutcomeKind::NotAccepted, ReasonCode::Unrecognised),
        (FcmAction::StallBody(401), OutcomeKind::NotAccepted, ReasonCode::Unrecognised),
        (FcmAction::EndlessBody(429), OutcomeKind::Throttled, ReasonCode::RateLimited),
    ];
    let cases = actions.iter().flat_map(|row| [(row, "h2"), (row, "http/1.1")]);
    join_all(cases.map(async |((action, kind, expected_code), alpn)| {
        let fixture = FcmFixture::with_sim(FcmSim::start_with_alpn(&[alpn]).await, shorten_timeouts);
        // Fetch the access token first, so that the timeout applies to the message.
        assert_eq!(with_timeout(fixture.provider.check_connection()).await.map_err(|error| error.reason), Ok(()));
        fixture.sim.script_sends(DEVICE_TOKEN, [action.clone()]);
        let outcome = fixture.send_push("a").await;
        assert_eq!((outcome.kind(), reason_code(&outcome)), (*kind, *expected_code), "{action:?} {alpn}: {outcome:?}");
        assert_eq!(fixture.sim.with_log(|log| (log.token_request_count, log.accepted_messages.len())), (1, 1));
    }))
    .await;
}

#[tokio::test]
async fn fcm_errors_are_classified_by_their_details() {
    let fixture = FcmFixture::new().await;
    let field_violation_details = |name: &str| {
        let violations = json!([{"field": name, "description": "in words"}]);
        vec![json!({"@type": "type.googleapis.com/google.rpc.BadRequest", "fieldViolations": violations})]
    };
    let invalid_argument_code = Some("INVALID_ARGUMENT");
    for (action, kind, expected_code) in [
        (
            FcmAction::error(400, "INVALID_ARGUMENT", invalid_argument_code, Vec::new()),
            OutcomeKind::Refused,
            ReasonCode::ContentRefused,
        ),
        (
            FcmAction::error(400, "INVALID_ARGUMENT", invalid_argument_code, field_violation_details("message.token")),
            OutcomeKind::Refused,
            ReasonCode::TokenMalformed,
        ),
        (
            FcmAction::error(403, "PERMISSION_DENIED", Some("SENDER_ID_MISMATCH"), Vec::new()),
            { OutcomeKind::Refused },
            ReasonCode::WrongApp,
        ),
        (
            FcmAction::error(403, "PERMISSION_DENIED", None, Vec::new()),
            OutcomeKind::Throttled,
            ReasonCode::SetupRefused,
        ),
        (
            FcmAction::error(500, "INTERNAL", Some("INTERNAL"), Vec::new()),
            OutcomeKind::Unknown,
            ReasonCode::ProviderFailed,
        ),
        (
            FcmAction::error(503, "UNAVAILABLE", Some("UNAVAILABLE"), Vec::new()),
            OutcomeKind::Unknown,
            ReasonCode::ProviderFailed,
        ),
        (FcmAction::Respond(502, Vec::new(), "<html>".to_owned()), OutcomeKind::Unknown, ReasonCode::ProviderFailed),
    ] {
        fixture.sim.script_sends(DEVICE_TOKEN, [action.clone()]);
        let outcome = fixture.send_push("a").await;
        assert_eq!((outcome.kind(), reason_code(&outcome)), (kind, expected_code), "{action:?}: {outcome:?}");
    }
    assert_eq!(fixture.sim.with_log(|log| log.token_request_count), 1);
}

#[tokio::test]
async fn an_invalid_or_oversized_payload_is_not_sent() {
    let fixture = FcmFixture::new().await;
    let oversized_payload = format!(r#"{{"notification":{{"body":"{}"}}}}"#, "x".repeat(4096));
    for (payload, expected_code) in [
        (oversized_payload.as_str(), ReasonCode::TooLarge),
        ("[]", ReasonCode::RenderFailed),
        (r#"{"topic":"everybody"}"#, ReasonCode::RenderFailed),
    ] {
        let outcome = fixture.send(&push_with_payload(DEVICE_TOKEN, "a", payload)).await;
        assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::Refused, expected_code), "{outcome:?}");
    }
    let mut sms_message = push_to(DEVICE_TOKEN, "a");
    sms_message.message = RenderedContent::Sms { text: "not a push notification".to_owned(), from: None };
    assert_eq!(reason_code(&fixture.send(&sms_message).await), ReasonCode::RenderFailed);
    let size_error =
        fixture.send(&push_with_payload(DEVICE_TOKEN, "a", &oversized_payload)).await.reason().detail.clone().unwrap();
    // Lengths of `body` and its text, `belfry_id` and `dlv_…`, `belfry_seen` and `s33n`.
    let bytes = 4 + 4096 + 9 + 28 + 11 + 4;
    assert_eq!(size_error, format!("notification and data total {bytes} bytes; the limit is 4096"));
    assert_eq!(fixture.sim.with_log(|log| (log.token_request_count, log.send_count)), (0, 0));
}

#[tokio::test]
async fn unreachable_fcm_yields_not_accepted_and_doctor_shows_the_network_error() {
    // Only the token endpoint is reachable.
    let fixture =
        FcmFixture::with_sim(FcmSim::start().await, |config| config.url = format!("http://{}", closed_address()));
    let outcome = fixture.send_push("a").await;
    let reason = Reason::with_detail(
        ReasonCode::Unreachable,
        "the connection was refused; check the port, and that the server is running",
    );
    assert_eq!(outcome, Outcome::NotAccepted { retry_after: None, reason: reason.clone() });
    assert_eq!(with_timeout(fixture.provider.check_connection()).await.unwrap_err().reason, reason);
    assert_eq!(fixture.sim.with_log(|log| log.token_request_count), 1);
}

#[tokio::test]
async fn an_untrusted_server_receives_no_credentials_or_message() {
    let other_sim = FcmSim::start().await;
    let fixture = FcmFixture::with_sim(FcmSim::start().await, |config| config.ca = Some(other_sim.ca_pem.clone()));
    let outcome = fixture.send_push("a").await;
    let cause = "token endpoint: the certificate is not trusted; put it or its CA in ca or ca_file";
    assert_eq!(
        outcome,
        Outcome::NotAccepted { retry_after: None, reason: Reason::with_detail(ReasonCode::TlsFailed, cause) }
    );
    assert_eq!(fixture.sim.with_log(|log| (log.token_request_count, log.send_count)), (0, 0));
}

#[tokio::test]
async fn the_connection_check_verifies_credentials_and_project_without_sending() {
    let fixture = FcmFixture::new().await;
    assert_eq!(with_timeout(fixture.provider.check_connection()).await.map_err(|error| error.reason), Ok(()));
    assert_eq!(
        fixture.sim.with_log(|log| (log.token_request_count, log.send_count, log.accepted_messages.len())),
        (1, 1, 0)
    );
    let check_error = async |customize: &dyn Fn(&mut FcmConfig), token_response: Option<FcmAction>| {
        let fixture = FcmFixture::with_sim(FcmSim::start().await, customize);
        fixture.sim.script_token_requests(token_response);
        with_timeout(fixture.provider.check_connection()).await.unwrap_err().to_string()
    };
    let invalid_grant_body = r#"{"error":"invalid_grant"}"#.to_owned();
    for (project, token_response, expected) in [
        ("no-such-1", None, {
            "a setting in Belfry or at the provider is wrong: check the project and the URL: 404 NOT_FOUND"
        }),
        (
            "another-1",
            None,
            concat!(
                "a setting in Belfry or at the provider is wrong: ",
                "check the service account's permissions: 403 PERMISSION_DENIED IAM_PERMISSION_DENIED"
            ),
        ),
        (PROJECT, Some(FcmAction::Respond(400, Vec::new(), invalid_grant_body)), {
            "the provider rejected the credentials: token endpoint: 400 invalid_grant"
        }),
    ] {
        assert_eq!(check_error(&|config| config.project = Some(project.to_owned()), token_response).await, expected);
    }
}

#[tokio::test]
async fn the_provider_reports_its_host_and_capabilities() {
    let fixture = FcmFixture::new().await;
    let host = fixture.sim.url().trim_start_matches("https://").to_owned();
    assert_eq!(fixture.provider.display_target(), format!("{host} (project {PROJECT})"));
    assert_eq!(format!("{:?}", fixture.provider), format!("FcmProvider({host} (project {PROJECT}))"));
    assert_eq!(
        (fixture.provider.duplicate_protection(), fixture.provider.sends_receipts()),
        (DuplicateProtection::Collapse, false)
    );
}

#[tokio::test]
async fn key_and_ca_can_come_from_files_and_errors_name_the_configuration_key() {
    let sim = FcmSim::start().await;
    sim.register_device(DEVICE_TOKEN);
    let folder = tempfile::tempdir().unwrap();
    let (key, ca) = (folder.path().join("key.json"), folder.path().join("ca.pem"));
    std::fs::write(&key, sim.key_file()).unwrap();
    std::fs::write(&ca, &sim.ca_pem).unwrap();
    let file_config = FcmConfig {
        service_account: None,
        service_account_file: Some(key),
        ca: None,
        ca_file: Some(ca),
        ..config(&sim)
    };
    let fixture = FcmFixture::with_sim(sim, |config| *config = file_config);
    assert_eq!(reason_code(&fixture.send_push("a").await), ReasonCode::Ok);

    let invalid_keys = |customize: &dyn Fn(&mut FcmConfig)| {
        let mut config = config(&fixture.sim);
        customize(&mut config);
        let error_keys = FcmProvider::config_errors(&config).into_iter().map(|error| error.key).collect::<Vec<_>>();
        let first_error_key = FcmProvider::new(&config, fixture.clock.clone()).err().map(|error| error.key);
        assert_eq!(first_error_key, error_keys.first().copied());
        error_keys
    };
    assert_eq!(invalid_keys(&|_| {}), Vec::<&str>::new());
    assert_eq!(invalid_keys(&|config| config.project = Some("../x".to_owned())), ["project"]);
    assert_eq!(invalid_keys(&|config| config.ca = Some("no PEM".to_owned())), ["ca"]);
    let plain_http_account = fixture.sim.key_file().replace("https://127.0.0.1", "http://oauth2.example.com");
    assert_eq!(
        invalid_keys(&|config| config.service_account = Some(plain_http_account.clone().into())),
        ["service_account"]
    );
    let account_without_project = fixture.sim.key_file().replace("project_id", "x");
    assert_eq!(
        invalid_keys(&|config| config.service_account = Some(account_without_project.clone().into())),
        ["project"]
    );
}

#[tokio::test]
async fn permission_denied_throttles_the_credential_instead_of_failing_the_message() {
    let fixture = FcmFixture::new().await;
    fixture.sim.script_sends(DEVICE_TOKEN, [FcmAction::error(403, "PERMISSION_DENIED", None, Vec::new())]);
    let outcome = fixture.send_push("a").await;
    assert!(matches!(outcome, Outcome::Throttled { scope: ThrottleScope::Credential, .. }), "{outcome:?}");
}
