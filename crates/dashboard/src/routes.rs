//! The dashboard's own routes, with the permissions that they need. Those of `/v1` are in the API's route table.

use std::sync::LazyLock;

use axum::Json;
use belfry_admin::users::DashboardPermission::{
    Administer, Broadcast, Edit, EditProfiles, OpenOwnTests, Operate, Reveal, Support, View,
};
use belfry_api::routes::Route;

use crate::{
    activity, assets, audiences, block, broadcasts, due, first_steps, import, installation, messages, names, otp,
    outbox, overview, pauses, preferences, profiles, providers, recipient_links, recipients, reconcile, rules, samples,
    sso, stop_email, support_access, topics, users,
};

pub static ROUTES: LazyLock<Vec<Route>> = LazyLock::new(|| {
    [assets::routes(), routes_without_session(), session_routes(), recipient_routes()].into_iter().flatten().collect()
});

fn routes_without_session() -> Vec<Route> {
    vec![
        Route::get("/admin/login", sso::sign_in_methods),
        Route::post("/admin/login", users::log_in),
        Route::post("/admin/invitation", users::read_invitation),
        Route::get("/admin/oidc/start", sso::start),
        Route::get("/admin/oidc/back", sso::callback),
        Route::get("/admin/reconcile/scope", reconcile::read_scope),
        Route::post("/admin/reconcile/intents", reconcile::list_intents),
        Route::get("/admin/reconcile/reports", reconcile::list_reports),
        Route::post("/admin/reconcile/reports", reconcile::save_report),
    ]
}

fn session_routes() -> Vec<Route> {
    vec![
        Route::get("/admin/api/due/{id}", due::list_due).allow(View),
        Route::get("/admin/api/outbox", outbox::list).allow(View),
        Route::post("/admin/api/outbox/{id}", outbox::open).allow_audited(Reveal).allow_audited(OpenOwnTests),
        Route::get("/admin/api/session", users::session).allow(View),
        Route::delete("/admin/api/session", users::log_out).allow(View),
        Route::post("/admin/api/password", users::change_password).allow_audited(View),
        Route::get("/admin/api/users", users::list).allow(Administer),
        Route::post("/admin/api/users", users::change_user).allow_audited(Administer),
        Route::post("/admin/api/invitations", users::invite).allow_audited(Administer),
        Route::get("/admin/api/support-access", support_access::read).allow(Administer),
        Route::post("/admin/api/support-access", support_access::update).allow_audited(Administer),
        Route::get("/admin/api/audit", installation::audit).allow(Administer),
        Route::post("/admin/api/audit", installation::search_audit).allow(Administer),
        Route::get("/admin/api/live", installation::stream_overview).allow(View),
        Route::get("/admin/api/history/{id}", installation::history).allow(View),
        Route::get("/admin/api/guarantees", async || Json(include_str!("../../../docs/guarantees.md"))).allow(View),
        Route::get("/admin/api/reconcile", reconcile::list_reports).allow(View),
        Route::post("/admin/api/reconcile", reconcile::request_run).allow_audited(Operate),
        Route::get("/admin/api/refused", installation::rejected_requests).allow(View),
        Route::post("/admin/api/refused", installation::search_rejected_requests).allow(View),
        Route::post("/admin/api/reload", installation::reload).allow_audited(Operate),
        Route::post("/admin/api/notes", installation::add_note).allow_audited(Operate),
        Route::get("/admin/api/providers/{id}", providers::read_backlog).allow(View),
        Route::post("/admin/api/providers/{id}", providers::apply_override).allow_audited(Operate),
        Route::get("/admin/api/pauses", pauses::list).allow(View),
        Route::post("/admin/api/would-hold", pauses::preview).allow(Operate),
        Route::post("/admin/api/names", names::look_up).allow(View),
        Route::get("/admin/api/choices", overview::list_choices).allow(View),
        Route::get("/admin/api/first-steps", first_steps::read).allow(View),
        Route::get("/admin/api/outcomes/{id}", overview::read_outcomes).allow(View),
        Route::post("/admin/api/activity", activity::list).allow(View),
        Route::post("/admin/api/activity/content", activity::reveal_content).allow(Support),
        Route::get("/admin/api/notifications/{id}/same-content", activity::list_same_content).allow(View),
        Route::post("/admin/api/broadcasts/{id}/sample", samples::render_first_rows).allow_audited(Broadcast),
        Route::get("/admin/api/broadcasts/{id}/message", samples::render_masked).allow(Broadcast),
        Route::get("/admin/api/broadcasts/{id}/people", audiences::list_sample_people).allow(Broadcast),
        Route::get("/admin/api/broadcasts/{id}/setup", broadcasts::read_setup).allow(Broadcast),
        Route::post("/admin/api/broadcasts/{id}/time", broadcasts::reschedule).allow_audited(Broadcast),
        Route::get("/admin/api/attributes", audiences::list_attributes).allow(Broadcast).allow(Edit),
        Route::get("/admin/api/workflow-messages/{id}", activity::count_workflow_messages).allow(View),
        Route::get("/admin/api/digests", providers::list_open_digests).allow(View),
        Route::get("/admin/api/notifications/{id}", rules::notification_details).allow(View),
        Route::post("/admin/api/messages/{id}", messages::reveal_message)
            .allow_audited(Reveal)
            .allow_audited(OpenOwnTests),
        Route::get("/admin/api/templates", messages::list_templates).allow(View),
        Route::get("/admin/api/templates/{id}", messages::render_samples).allow(View),
        Route::post("/admin/api/templates/{id}", messages::send_test_email).allow_audited(Edit),
    ]
}

/// The routes that find and help individual recipients.
fn recipient_routes() -> Vec<Route> {
    vec![
        Route::post("/admin/api/caps", rules::list_cap_usage).allow(Support),
        Route::post("/admin/api/caps/lift", rules::lift_cap).allow_audited(Support),
        Route::post("/admin/api/codes/lift", otp::lift_cap).allow_audited(Support),
        Route::post("/admin/api/codes/send", otp::resend_on_channel).allow_audited(Support),
        Route::post("/admin/api/recipients", recipients::list).allow(Support),
        Route::post("/admin/api/recipient", recipients::read).allow(Support),
        Route::get("/admin/api/recipient-links/{id}", recipient_links::open).allow(Support),
        Route::post("/admin/api/recipient/profile", profiles::save).allow_audited(EditProfiles),
        Route::post("/admin/api/import/check", import::check).allow(Operate),
        Route::post("/admin/api/import", import::run).allow_audited(Operate),
        Route::post("/admin/api/subscribers", topics::list_subscribers).allow(Support),
        Route::post("/admin/api/recipient/runs", recipients::list_runs).allow(Support),
        Route::post("/admin/api/recipient/preferences", preferences::update).allow_audited(Support),
        Route::post("/admin/api/recipient/resubscribe", preferences::resubscribe).allow_audited(Support),
        Route::post("/admin/api/recipient/block", block::block).allow_audited(Support),
        Route::post("/admin/api/recipient/unblock", block::unblock).allow_audited(Support),
        Route::post("/admin/api/stop-email/preview", stop_email::preview).allow(Support),
        Route::post("/admin/api/stop-email", stop_email::stop).allow_audited(Support),
        Route::post("/admin/api/addresses", recipients::reveal_addresses).allow_audited(Reveal),
    ]
}
