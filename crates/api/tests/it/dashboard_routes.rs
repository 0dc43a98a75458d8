//! The permissions in the dashboard's route table.

use axum::http::Method;
use belfry_admin::users::DashboardPermission::OpenOwnTests;
use belfry_dashboard::ROUTES;

#[test]
fn trigger_data_needs_the_same_permission_as_a_message() {
    let message = ROUTES.iter().find(|route| route.path == "/admin/api/messages/{id}").unwrap();
    let trigger_data = belfry_api::routes::find(&Method::GET, "/v1/triggers/{id}/data").unwrap();
    assert!(message.session_grants.iter().all(|grant| grant.is_audited));
    let for_any_message = message.session_grants.iter().filter(|grant| grant.permission != OpenOwnTests);
    assert!(trigger_data.session_grants.iter().eq(for_any_message));
}
