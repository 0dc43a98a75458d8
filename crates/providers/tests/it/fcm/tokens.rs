//! The FCM access token is shared by all sends, renewed in time, and fetched no more often than needed.

use std::time::Duration;

use belfry_core::ports::provider::Provider as _;
use belfry_domain::outcome::{OutcomeKind, ThrottleScope};
use belfry_domain::{Outcome, Reason, ReasonCode};
use belfry_test_support::fcm_sim::{FcmAction, FcmSim};
use belfry_test_support::ports::closed_address;
use futures::FutureExt as _;
use futures::future::join_all;

use super::{DEVICE_TOKEN, FcmFixture, call_context, push_to, reason_code, shorten_timeouts, with_timeout};

const TOKEN_LIFETIME: Duration = Duration::from_secs(3599);
const MINUTE: Duration = Duration::from_secs(60);

async fn send_fifty_concurrently(fixture: &FcmFixture) -> Vec<Outcome> {
    let messages: Vec<_> = (0..50).map(|index| push_to(DEVICE_TOKEN, &format!("intent {index}"))).collect();
    join_all(messages.iter().map(|message| fixture.send(message))).await
}

fn token_request_count(fixture: &FcmFixture) -> usize {
    fixture.sim.with_log(|log| log.token_request_count)
}

#[tokio::test]
async fn fifty_concurrent_sends_fetch_one_token() {
    let fixture = FcmFixture::new().await;
    assert!(send_fifty_concurrently(&fixture).await.iter().all(|outcome| reason_code(outcome) == ReasonCode::Ok));
    assert_eq!(fixture.sim.with_log(|log| (log.token_request_count, log.accepted_messages.len())), (1, 50));
}

#[tokio::test]
async fn fifty_concurrent_sends_share_one_failed_fetch_which_is_retried_after_a_second() {
    let fixture = FcmFixture::new().await;
    fixture.sim.script_token_requests([FcmAction::Respond(503, vec![("retry-after", "7".to_owned())], String::new())]);
    let expected_reason = Reason::with_detail(ReasonCode::TryLater, "token endpoint: 503");
    let failed_outcome = Outcome::NotAccepted { retry_after: Some(Duration::from_secs(7)), reason: expected_reason };
    assert_eq!(send_fifty_concurrently(&fixture).await, vec![failed_outcome.clone(); 50]);
    assert_eq!(fixture.send_push("right after").await, failed_outcome);
    assert_eq!(fixture.sim.with_log(|log| (log.token_request_count, log.send_count)), (1, 0));
    fixture.advance_clocks(Duration::from_secs(1));
    assert_eq!(reason_code(&fixture.send_push("later").await), ReasonCode::Ok);
    assert_eq!(token_request_count(&fixture), 2);
}

#[tokio::test]
async fn other_sends_still_get_the_token_if_the_fetching_send_is_dropped() {
    let fixture = FcmFixture::new().await;
    fixture.sim.script_token_requests([FcmAction::RespondOnRelease]);
    let (first_push, second_push) = (push_to(DEVICE_TOKEN, "a"), push_to(DEVICE_TOKEN, "b"));
    let call = call_context();
    let mut fetching_send = Box::pin(fixture.provider.send(&first_push, &call));
    let mut waiting_send = Box::pin(fixture.provider.send(&second_push, &call));
    // Both sends are pending. Polling the first one started the fetch.
    assert!(fetching_send.as_mut().now_or_never().is_none() && waiting_send.as_mut().now_or_never().is_none());
    tokio::select! {
        outcome = &mut fetching_send => panic!("{outcome:?}"),
        () = fixture.sim.wait_until(|log| log.token_request_count == 1) => {}
    }
    drop(fetching_send);
    fixture.sim.release();
    assert_eq!(reason_code(&with_timeout(waiting_send).await), ReasonCode::Ok);
    assert_eq!(fixture.sim.with_log(|log| (log.token_request_count, log.accepted_messages.len())), (1, 1));
}

#[tokio::test]
async fn a_fetch_abandoned_by_all_senders_is_restarted() {
    let fixture = FcmFixture::new().await;
    fixture.sim.script_token_requests([FcmAction::Stall]);
    let message = push_to(DEVICE_TOKEN, "a");
    let call = call_context();
    {
        let mut only_send = Box::pin(fixture.provider.send(&message, &call));
        tokio::select! {
            outcome = &mut only_send => panic!("{outcome:?}"),
            () = fixture.sim.wait_until(|log| log.token_request_count == 1) => {}
        }
    }
    assert_eq!(reason_code(&fixture.send_push("b").await), ReasonCode::Ok);
    assert_eq!(token_request_count(&fixture), 2);
}

#[tokio::test]
async fn the_token_is_renewed_once_five_minutes_before_expiry_by_the_monotonic_clock() {
    let fixture = FcmFixture::new().await;
    assert_eq!(reason_code(&fixture.send_push("a").await), ReasonCode::Ok);
    // Wall clock jumps have no effect.
    fixture.clock.step_wall_clock(24 * 3600);
    assert_eq!((reason_code(&fixture.send_push("b").await), token_request_count(&fixture)), (ReasonCode::Ok, 1));
    fixture.clock.step_wall_clock(-24 * 3600);
    fixture.advance_clocks(TOKEN_LIFETIME - 5 * MINUTE - Duration::from_secs(1));
    assert_eq!((reason_code(&fixture.send_push("c").await), token_request_count(&fixture)), (ReasonCode::Ok, 1));
    fixture.advance_clocks(Duration::from_secs(1));
    assert!(send_fifty_concurrently(&fixture).await.iter().all(|outcome| reason_code(outcome) == ReasonCode::Ok));
    assert_eq!((reason_code(&fixture.send_push("d").await), token_request_count(&fixture)), (ReasonCode::Ok, 2));
}

#[tokio::test]
async fn a_machine_that_slept_past_expiry_does_not_use_the_expired_token() {
    let fixture = FcmFixture::new().await;
    assert_eq!(reason_code(&fixture.send_push("a").await), ReasonCode::Ok);
    fixture.advance_clocks(3 * TOKEN_LIFETIME);
    assert_eq!(reason_code(&fixture.send_push("b").await), ReasonCode::Ok);
    // No call was rejected for an expired token.
    assert_eq!(fixture.sim.with_log(|log| (log.token_request_count, log.send_count)), (2, 2));
}

#[tokio::test]
async fn a_short_lived_token_is_not_fetched_for_every_call() {
    let fixture = FcmFixture::new().await;
    fixture.sim.set_token_lifetime(120);
    for index in 0..4 {
        assert_eq!(reason_code(&fixture.send_push(&index.to_string()).await), ReasonCode::Ok);
    }
    assert_eq!(token_request_count(&fixture), 1);
    fixture.advance_clocks(MINUTE);
    assert_eq!((reason_code(&fixture.send_push("later").await), token_request_count(&fixture)), (ReasonCode::Ok, 2));
}

#[tokio::test]
async fn while_the_token_endpoint_is_down_the_old_token_is_used_until_it_expires() {
    let fixture = FcmFixture::new().await;
    assert_eq!(reason_code(&fixture.send_push("a").await), ReasonCode::Ok);
    fixture.advance_clocks(TOKEN_LIFETIME - 5 * MINUTE);
    fixture.sim.script_token_requests(std::iter::repeat_n(FcmAction::Respond(503, Vec::new(), String::new()), 3));
    assert!(send_fifty_concurrently(&fixture).await.iter().all(|outcome| reason_code(outcome) == ReasonCode::Ok));
    // The fetch is retried after half a minute, not by every send.
    assert_eq!((reason_code(&fixture.send_push("b").await), token_request_count(&fixture)), (ReasonCode::Ok, 2));
    fixture.advance_clocks(MINUTE);
    assert_eq!((reason_code(&fixture.send_push("c").await), token_request_count(&fixture)), (ReasonCode::Ok, 3));
    fixture.advance_clocks(4 * MINUTE);
    let send_count_before = fixture.sim.with_log(|log| log.send_count);
    assert_eq!((reason_code(&fixture.send_push("d").await), token_request_count(&fixture)), (ReasonCode::TryLater, 4));
    assert_eq!(fixture.sim.with_log(|log| log.send_count), send_count_before, "an expired token must not be sent");
    fixture.advance_clocks(Duration::from_secs(1));
    assert_eq!((reason_code(&fixture.send_push("e").await), token_request_count(&fixture)), (ReasonCode::Ok, 5));
}

#[tokio::test]
async fn a_rejected_token_is_refreshed_once_and_the_message_is_retried() {
    let fixture = FcmFixture::new().await;
    assert_eq!(reason_code(&fixture.send_push("a").await), ReasonCode::Ok);
    fixture.sim.revoke_tokens();
    assert_eq!(reason_code(&fixture.send_push("b").await), ReasonCode::Ok);
    assert_eq!(
        fixture.sim.with_log(|log| (log.token_request_count, log.send_count, log.accepted_messages.len())),
        (2, 3, 2)
    );
    // Fifty sends see the rejection at once and still fetch only one token.
    fixture.sim.revoke_tokens();
    assert!(send_fifty_concurrently(&fixture).await.iter().all(|outcome| reason_code(outcome) == ReasonCode::Ok));
    assert_eq!(fixture.sim.with_log(|log| (log.token_request_count, log.accepted_messages.len())), (3, 52));
}

#[tokio::test]
async fn a_second_401_does_not_cause_a_retry_loop() {
    let fixture = FcmFixture::new().await;
    let unauthenticated_error = || FcmAction::error(401, "UNAUTHENTICATED", None, Vec::new());
    fixture.sim.script_sends(DEVICE_TOKEN, [unauthenticated_error(), unauthenticated_error(), unauthenticated_error()]);
    let outcome = fixture.send_push("a").await;
    let expected_reason = Reason::with_detail(ReasonCode::CredentialRefused, "401 UNAUTHENTICATED");
    assert_eq!(
        outcome,
        Outcome::Throttled { retry_after: MINUTE, scope: ThrottleScope::Credential, reason: expected_reason }
    );
    assert_eq!(
        fixture.sim.with_log(|log| (log.token_request_count, log.send_count, log.accepted_messages.len())),
        (2, 2, 0)
    );
}

#[tokio::test]
async fn slow_nothing_is_sent_when_the_token_fetch_fails() {
    let respond = |status, body: &str| FcmAction::Respond(status, Vec::new(), body.to_owned());
    let invalid_token_body = r#"{"access_token":"line\nbreak","token_type":"Bearer"}"#;
    let cases = [
        (respond(400, r#"{"error":"invalid_grant"}"#), OutcomeKind::Throttled, ReasonCode::CredentialRefused),
        (respond(401, r#"{"error":"invalid_client"}"#), OutcomeKind::Throttled, ReasonCode::CredentialRefused),
        (respond(429, ""), OutcomeKind::NotAccepted, ReasonCode::TryLater),
        (respond(500, ""), OutcomeKind::NotAccepted, ReasonCode::TryLater),
        (respond(200, "<html>"), OutcomeKind::NotAccepted, ReasonCode::TryLater),
        (respond(200, invalid_token_body), OutcomeKind::Throttled, ReasonCode::CredentialRefused),
        (FcmAction::Stall, OutcomeKind::NotAccepted, ReasonCode::TimedOutBefore),
        (FcmAction::StallBody(200), OutcomeKind::NotAccepted, ReasonCode::TryLater),
        (FcmAction::EndlessBody(200), OutcomeKind::NotAccepted, ReasonCode::TryLater),
    ];
    join_all(cases.iter().map(async |(action, kind, expected_code)| {
        let fixture = FcmFixture::with_sim(FcmSim::start().await, shorten_timeouts);
        fixture.sim.script_token_requests([action.clone()]);
        let call = call_context();
        let outcome = with_timeout(fixture.provider.send(&push_to(DEVICE_TOKEN, "a"), &call)).await;
        assert_eq!((outcome.kind(), reason_code(&outcome)), (*kind, *expected_code), "{action:?}: {outcome:?}");
        assert!(!call.is_committed(), "fetching a token must not commit the call");
        assert_eq!(fixture.sim.with_log(|log| (log.token_request_count, log.send_count)), (1, 0));
    }))
    .await;
}

#[tokio::test]
async fn an_unreachable_token_endpoint_yields_not_accepted() {
    let fixture = FcmFixture::with_sim(FcmSim::start().await, |config| {
        let (_, key) = with_unreachable_token_uri(config.service_account.as_ref().unwrap());
        config.service_account = Some(key.into());
    });
    let outcome = fixture.send_push("a").await;
    let cause = "token endpoint: the connection was refused; check the port, and that the server is running";
    assert_eq!(
        outcome,
        Outcome::NotAccepted { retry_after: None, reason: Reason::with_detail(ReasonCode::Unreachable, cause) }
    );
    assert_eq!(fixture.sim.with_log(|log| (log.token_request_count, log.send_count)), (0, 0));
}

/// Points the key file's `token_uri` at a closed port. Returns the original URI and the modified file.
fn with_unreachable_token_uri(key_file: &secrecy::SecretString) -> (String, String) {
    use secrecy::ExposeSecret as _;
    let mut file: serde_json::Value = serde_json::from_str(key_file.expose_secret()).unwrap();
    let original_uri = file["token_uri"].as_str().unwrap().to_owned();
    file["token_uri"] = format!("http://{}/token", closed_address()).into();
    (original_uri, file.to_string())
}

#[tokio::test]
async fn a_wrong_clock_is_reported_as_clock_skew() {
    for skew_secs in [-7200, 120] {
        let fixture = FcmFixture::with_sim(FcmSim::start().await.allow_violations(), |_| {});
        fixture.clock.step_wall_clock(skew_secs);
        let outcome = fixture.send_push("a").await;
        let expected_reason = Reason::with_detail(ReasonCode::ClockSkew, "token endpoint: 400 invalid_grant");
        assert_eq!(
            outcome,
            Outcome::Throttled { retry_after: MINUTE, scope: ThrottleScope::Credential, reason: expected_reason }
        );
    }
}
