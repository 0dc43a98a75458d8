//! The permissions in the dashboard's route table.

use axum::http::Method;
use belfry_admin::users::DashboardPermission::Operate;
use belfry_api::routes::SessionGrant;
use belfry_dashboard::ROUTES;

#[test]
fn messages_and_trigger_data_are_shown_only_with_an_audit_entry() {
    let message = ROUTES.iter().find(|route| route.path == "/admin/api/messages/{id}").unwrap();
    assert!(message.session_grants.iter().all(|grant| grant.is_audited));
    // A trigger's data can hold more than any of its messages shows.
    let trigger_data = belfry_api::routes::find(&Method::GET, "/v1/triggers/{id}/data").unwrap();
    assert_eq!(trigger_data.session_grants, [SessionGrant { permission: Operate, is_audited: true }]);
}
