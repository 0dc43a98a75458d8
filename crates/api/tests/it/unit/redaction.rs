//! Redaction of link tokens and recipient ids in paths.

use belfry_api::routes::{ROUTES, SENSITIVE_PREFIXES};
use belfry_api::server::observe::redact_path;

#[test]
fn problem_paths_hide_link_tokens_and_recipient_names() {
    let token_route = Some("/u/{token}");
    assert_eq!(redact_path("/u/secret", token_route), "/u/{token}");
    assert_eq!(redact_path("/u/secret/", None), "/u/");
    assert_eq!(redact_path("/u/secret/x", None), "/u/");
    let recipient_route = Some("/v1/recipients/{id}");
    assert_eq!(redact_path("/v1/recipients/ann@example.com", recipient_route), "/v1/recipients/{id}");
    assert_eq!(redact_path("/v1/notifications/ntf_1", Some("/v1/notifications/{id}")), "/v1/notifications/ntf_1");
    assert_eq!(redact_path("/v1/inbox/ann@example.com/no-such-route", None), "/v1/inbox/");
    assert_eq!(redact_path("/v2", None), "/v2");
}

#[test]
fn every_route_below_a_recipient_or_a_link_declares_it() {
    for route in ROUTES.iter().filter(|route| SENSITIVE_PREFIXES.contains(route.prefix())) {
        assert!(route.has_sensitive_path(), "{} {}", route.method, route.path);
    }
}
