//! Login codes under the default rules. Times are in seconds, and each code's digits are its creation time.

use belfry_domain::login_code::{
    CodeCheckResponse, CodeRequestError, CodeRules, CodeVerdict, LoginCode, LoginCodeState,
};
use belfry_domain::{ChannelKind, Key, KeyKind, NotificationId, Outcome, Reason, ReasonCode, UnixMs, derive_key};

fn test_key(seed: i64) -> Key {
    derive_key(KeyKind::Http, &[&seed.to_be_bytes()])
}

/// Requests a code and returns its digits. Requests with the same `request_index` are retries.
fn request_code_for(
    state: &mut LoginCodeState,
    address: &str,
    request_index: i64,
    at_secs: i64,
) -> Result<i64, CodeRequestError> {
    let new_code = LoginCode {
        digits: at_secs.to_string(),
        mac: test_key(at_secs),
        expires_at: UnixMs((at_secs + 600) * 1000),
        used: false,
        binding: None,
    };
    let addresses = [(ChannelKind::Email, address.to_owned())].into();
    let code = state.issue(
        NotificationId(test_key(request_index)),
        &addresses,
        &new_code,
        &CodeRules::default(),
        UnixMs(at_secs * 1000),
    )?;
    Ok(code.digits.parse().unwrap())
}

fn request_code(state: &mut LoginCodeState, at_secs: i64) -> Result<i64, CodeRequestError> {
    request_code_for(state, "ann", at_secs, at_secs)
}

/// Submits a guess and returns the verdict and the number of tries left.
fn check_guess(state: &mut LoginCodeState, guess: i64, at_secs: i64) -> (CodeVerdict, u8) {
    match state.check(test_key(at_secs), test_key(guess), &CodeRules::default(), UnixMs(at_secs * 1000)) {
        CodeCheckResponse::First(result) => (result.verdict, result.tries_left),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_new_code_is_issued_below_a_third_of_the_lifetime_and_the_old_one_stays_valid() {
    let mut state = LoginCodeState::default();
    assert_eq!([0, 400, 401, 402].map(|at| request_code(&mut state, at)), [0, 0, 401, 401].map(Ok));
    assert_eq!(check_guess(&mut state.clone(), 0, 600), (CodeVerdict::Expired, 4));
    assert_eq!(check_guess(&mut state, 0, 599), (CodeVerdict::Ok, 5));
    assert_eq!(check_guess(&mut state, 401, 601), (CodeVerdict::Used, 5));
    assert_eq!(request_code(&mut state, 602), Ok(602));
}

#[test]
fn a_new_code_does_not_reset_attempts_and_a_lockout_invalidates_sent_codes() {
    let mut state = LoginCodeState::default();
    assert_eq!((check_guess(&mut state, 9, 0), state.retain_until()), ((CodeVerdict::NoCode, 5), None));
    request_code(&mut state, 0).unwrap();
    assert_eq!(
        [1, 2, 3, 4].map(|at| check_guess(&mut state, 9, at)),
        [4, 3, 2, 1].map(|tries_left| (CodeVerdict::Wrong, tries_left))
    );
    assert_eq!(request_code(&mut state, 700), Ok(700));
    assert_eq!([check_guess(&mut state, 9, 701), check_guess(&mut state, 700, 702)], [(CodeVerdict::Locked, 0); 2]);
    assert_eq!(
        (request_code(&mut state, 1_600), state.retain_until()),
        (Err(CodeRequestError::Locked(UnixMs(1_601_000))), Some(UnixMs(88_001_000)))
    );
    assert_eq!(request_code(&mut state, 1_601), Ok(1_601));
    assert_eq!([1_602, 1_603, 1_604, 1_605, 1_700].map(|at| check_guess(&mut state, 9, at).1), [4, 3, 2, 1, 0]);
    assert_eq!(
        request_code(&mut state, 1_701),
        Err(CodeRequestError::Locked(UnixMs(3_500_000))),
        "the second lockout is twice as long"
    );
}

#[test]
fn requests_are_limited_to_five_per_five_minutes_not_counting_retries() {
    let mut state = LoginCodeState::default();
    assert_eq!([0, 100, 101, 102, 103].map(|at| request_code(&mut state, at)), [Ok(0); 5]);
    assert_eq!(request_code_for(&mut state, "ann", 103, 104), Ok(0));
    let rate_limited_until = |until| Err(CodeRequestError::RateLimited(UnixMs(until)));
    assert_eq!(
        [299, 300, 301].map(|at| request_code(&mut state, at)),
        [rate_limited_until(300_000), Ok(0), rate_limited_until(400_000)]
    );
}

#[test]
fn a_code_sent_to_one_address_does_not_verify_another() {
    let mut state = LoginCodeState::default();
    assert_eq!([request_code_for(&mut state, "eve", 0, 0), request_code(&mut state, 1)], [Ok(0), Ok(1)]);
    assert_eq!(check_guess(&mut state, 0, 2), (CodeVerdict::Wrong, 4));
}

#[test]
fn a_login_code_in_a_provider_response_is_redacted_but_the_status_code_is_not() {
    let mut outcome = Outcome::Refused {
        reason: Reason::with_detail(ReasonCode::PolicyRefused, "550 5.7.1 '482913 is your code' 21610"),
    };
    outcome.redact_long_numbers();
    assert_eq!(outcome.reason().detail.as_deref(), Some("550 5.7.1 '… is your code' 21610"));
}

#[test]
fn bindings_have_their_own_codes_and_messages_but_share_the_tries() {
    let rules = CodeRules::default();
    let mut state = LoginCodeState::default();
    request_code(&mut state, 0).unwrap();
    let stored = serde_json::to_string(&state).unwrap();
    assert!(!stored.contains("binding") && !stored.contains("sent_bound"), "an older release must read {stored}");
    for seed in [1, 2] {
        let binding = Some(test_key(100 + seed));
        let code = LoginCode {
            digits: seed.to_string(),
            mac: test_key(seed),
            expires_at: UnixMs(600_000),
            used: false,
            binding,
        };
        let issued = state.issue(NotificationId(test_key(seed)), &[].into(), &code, &rules, UnixMs(0));
        assert!(issued == Ok(code));
    }
    assert_eq!(check_guess(&mut state, 1, 1), (CodeVerdict::Ok, 5));
    assert_eq!(state.take_obsolete_notifications(UnixMs(1_000)), [NotificationId(test_key(1))]);
    assert_eq!(check_guess(&mut state, 0, 2), (CodeVerdict::Ok, 5));
    let status = state.clone().status(&rules, UnixMs(2_000));
    assert_eq!((status.valid_until, status.has_unbound_code), (Some(UnixMs(600_000)), false));
    assert_eq!(check_guess(&mut state.clone(), 2, 600).0, CodeVerdict::Expired);
    assert_eq!([3, 4, 5, 6, 7].map(|at| check_guess(&mut state, 9, at).1), [4, 3, 2, 1, 0]);
    assert_eq!(check_guess(&mut state, 2, 8).0, CodeVerdict::Locked);
}
