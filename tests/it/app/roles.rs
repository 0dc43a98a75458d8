//! Parsing of a node's roles.

use belfry::app::Roles;

#[test]
fn roles_parse_in_any_order_and_invalid_names_are_rejected() {
    let parse = |text: &str| text.parse::<Roles>().map(|roles| roles.to_string());
    assert_eq!(parse("worker, api"), Ok("api,worker".to_owned()));
    assert_eq!(parse("api,worker,scheduler,api"), Ok(Roles::ALL.to_string()));
    for invalid_roles in ["", "api,", "all", "workers", "API"] {
        let error_message = parse(invalid_roles).unwrap_err().to_string();
        assert!(error_message.contains("valid roles are api, worker and scheduler"), "{error_message}");
    }
}
