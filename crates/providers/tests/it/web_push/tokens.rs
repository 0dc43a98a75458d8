//! One VAPID token per push service, renewed by the monotonic clock.

use belfry_domain::outcome::{OutcomeKind, ThrottleScope};

use super::*;

async fn send_and_get_token(fixture: &WebPushFixture, address: &str) -> String {
    let outcome = fixture.send(&push_with_payload("a", address, "{}")).await;
    assert_eq!(outcome.kind(), OutcomeKind::Accepted, "{:?}", fixture.service.rejections());
    fixture.service.accepted_pushes().pop().unwrap().header("authorization").to_owned()
}

#[tokio::test]
async fn a_token_is_reused_until_half_its_lifetime_has_passed() {
    let fixture = WebPushFixture::new().await;
    let address = fixture.subscribe();
    let first_token = send_and_get_token(&fixture, &address).await;
    fixture.clock.advance(6 * HOUR - Duration::from_millis(1));
    fixture.service.set_now(fixture.clock.now().0);
    assert_eq!(send_and_get_token(&fixture, &fixture.subscribe()).await, first_token);
    fixture.clock.advance(Duration::from_millis(1));
    fixture.service.set_now(fixture.clock.now().0);
    assert_ne!(send_and_get_token(&fixture, &address).await, first_token);
}

#[tokio::test]
async fn each_service_gets_a_separate_token() {
    let fixture = WebPushFixture::new().await;
    let mut config_trusting_both = config(&fixture.service.ca_pem);
    let other_service = PushService::start(AlpnProtocol::Http1, START.0).await;
    config_trusting_both.ca = Some(format!("{}{}", fixture.service.ca_pem, other_service.ca_pem));
    let provider = WebPushProvider::new(&config_trusting_both, fixture.clock.clone()).unwrap();
    for service in [&fixture.service, &other_service, &fixture.service, &other_service] {
        let address = service.subscribe(provider.application_server_key());
        assert_eq!(
            send(&provider, &push_with_payload("a", &address, "{}"), &call_context()).await.kind(),
            OutcomeKind::Accepted
        );
    }
    let tokens_by_service = [&fixture.service, &other_service].map(|service| {
        service.accepted_pushes().iter().map(|received| received.header("authorization").to_owned()).collect::<Vec<_>>()
    });
    assert_eq!(tokens_by_service[0][0], tokens_by_service[0][1]);
    assert_eq!(tokens_by_service[1][0], tokens_by_service[1][1]);
    assert_ne!(tokens_by_service[0][0], tokens_by_service[1][0]);
}

#[tokio::test]
async fn wall_clock_steps_do_not_renew_the_token() {
    let fixture = WebPushFixture::new().await;
    let address = fixture.subscribe();
    let first_token = send_and_get_token(&fixture, &address).await;
    for _ in 0..10 {
        for stepped_time in [START.plus(2 * HOUR), START.minus(2 * HOUR)] {
            fixture.clock.set_wall_clock(stepped_time);
            assert_eq!(send_and_get_token(&fixture, &address).await, first_token);
        }
    }
}

#[tokio::test]
async fn a_clock_that_is_hours_off_is_reported_as_skew_and_recovers_once_fixed() {
    for (skewed_time, expected_rejection) in
        [(START.minus(13 * HOUR), "expired"), (START.plus(13 * HOUR), "exp too far")]
    {
        let fixture = WebPushFixture::new().await;
        let address = fixture.subscribe();
        fixture.clock.set_wall_clock(skewed_time);
        let message = OutgoingMessage { expires_at: skewed_time.plus(HOUR), ..push_with_payload("a", &address, "{}") };
        let outcome = fixture.send(&message).await;
        assert_eq!((outcome.kind(), reason_code(&outcome)), (OutcomeKind::Throttled, ReasonCode::ClockSkew));
        // The service is not a well-known one, so its rejection of Belfry's token affects only its own recipients.
        let Outcome::Throttled { scope, retry_after: throttle_delay, .. } = outcome else { panic!("not throttled") };
        assert_eq!((scope, throttle_delay), (ThrottleScope::Recipient, Duration::from_secs(60)));
        assert_eq!(fixture.service.rejections(), [expected_rejection]);
        // Correct the clock with no time passing: the token made with the wrong time is not reused.
        fixture.clock.set_wall_clock(START);
        send_and_get_token(&fixture, &address).await;
    }
}

#[tokio::test]
async fn a_provider_recreated_from_the_same_key_reaches_the_same_browsers() {
    let fixture = WebPushFixture::new().await;
    let address = fixture.subscribe();
    send_and_get_token(&fixture, &address).await;
    let folder = tempfile::tempdir().unwrap();
    let mut file_config = config(&fixture.service.ca_pem);
    let pem = file_config.vapid_key.take().unwrap();
    let file = folder.path().join("vapid.pem");
    std::fs::write(&file, secrecy::ExposeSecret::expose_secret(&pem)).unwrap();
    file_config.vapid_key_file = Some(file);
    let [first_provider, second_provider] =
        [(), ()].map(|()| WebPushProvider::new(&file_config, fixture.clock.clone()).unwrap());
    assert_eq!(first_provider.application_server_key(), second_provider.application_server_key());
    let address = fixture.service.subscribe(first_provider.application_server_key());
    for provider in [&first_provider, &second_provider] {
        assert_eq!(
            send(provider, &push_with_payload("a", &address, "{}"), &call_context()).await.kind(),
            OutcomeKind::Accepted
        );
    }
}
