//! Tests the dashboard in Chromium against real nodes with real traffic. Each script starts its own nodes. Screenshots
//! of every screen are saved in `target/tmp/dashboard` if `BELFRY_TEST_SCREENSHOTS` is set.

mod outcomes;
pub mod session;
mod support_access;

use std::process::Command;

use belfry::config::{Config, ConfigSources};
use belfry_test_support::mail_server::{MailServer, PASSWORD};
use belfry_test_support::programs::{node, stdout_of};

fn browser_script(script: &str, store: &str) -> Command {
    let screenshot_dir = concat!(env!("CARGO_TARGET_TMPDIR"), "/dashboard");
    let mut command = node(&format!("require('./tests/it/dashboard/{script}.cjs')"));
    command.args([env!("CARGO_BIN_EXE_belfry"), store, screenshot_dir]);
    command
}

fn run_browser_script(script: &str, store: &str) {
    stdout_of(&mut browser_script(script, store));
}

#[test]
fn smoke_an_empty_folder_leads_to_a_tracked_email_without_a_terminal() {
    let mail_server = MailServer::start();
    stdout_of(
        browser_script("first-run", "sqlite")
            .env("SMTP_URL", mail_server.url())
            .env("IMAP_ADDRESS", mail_server.imap_address())
            .env("IMAP_PASSWORD", PASSWORD),
    );
}

#[test]
fn the_calls_that_the_dashboard_shows_run_in_curl_typescript_and_python() {
    run_browser_script("calls", "sqlite");
}

#[test]
fn a_restricted_key_is_created_and_rolled_and_its_requests_are_explained() {
    run_browser_script("keys", "redis");
}

#[test]
fn web_push_origins_and_sender_domains_are_set_up_without_a_terminal() {
    run_browser_script("self-service", "sqlite");
}

#[test]
fn five_incidents_are_diagnosed_within_the_promised_number_of_clicks() {
    run_browser_script("incidents", "redis");
}

#[test]
fn every_screen_passes_accessibility_checks_and_fits_in_both_themes_and_widths() {
    run_browser_script("screens", "sqlite");
}

#[test]
fn links_command_palette_shortcuts_and_menus_open_the_right_screens() {
    run_browser_script("navigation", "sqlite");
}

#[test]
fn activity_and_recipients_explain_a_message_and_mask_by_role() {
    run_browser_script("activity", "sqlite");
}

#[test]
fn roles_are_enforced_by_the_server_and_anonymous_clients_lock_nobody_out() {
    run_browser_script("safety", "sqlite");
}

#[test]
fn operator_screens_show_what_blocks_a_message_and_actions_take_effect() {
    run_browser_script("desks", "redis");
}

#[test]
fn no_field_executes_injected_markup() {
    run_browser_script("markup", "sqlite");
}

#[test]
fn an_editor_changes_templates_and_brands_without_a_deploy() {
    run_browser_script("editor", "redis");
}

#[test]
fn a_workflow_is_built_played_promoted_and_measured() {
    run_browser_script("authoring", "sqlite");
}

#[test]
fn an_invited_product_manager_tests_and_broadcasts() {
    run_browser_script("team", "sqlite");
}

#[test]
fn wording_is_edited_without_knowing_the_files() {
    run_browser_script("wording", "sqlite");
}

#[test]
fn an_event_that_sent_nothing_is_explained_found_and_tried_again() {
    run_browser_script("events", "sqlite");
}

#[test]
fn a_broadcast_is_reviewed_and_its_results_are_counted() {
    run_browser_script("broadcast-results", "sqlite");
}

#[test]
fn a_broadcast_is_scheduled_shown_moved_and_duplicated() {
    run_browser_script("scheduling", "sqlite");
}

#[test]
fn an_operator_finishes_an_outage_from_the_overview() {
    run_browser_script("outage", "redis");
}

#[test]
fn support_finds_a_person_and_reads_and_corrects_only_what_an_admin_allows() {
    run_browser_script("support", "sqlite");
}

#[test]
fn a_file_of_recipients_is_imported_after_its_questions_are_answered() {
    run_browser_script("import", "sqlite");
}

#[test]
fn a_file_that_is_not_utf_8_is_read_in_the_encoding_chosen_from_a_preview() {
    run_browser_script("encodings", "sqlite");
}

#[test]
fn funnels_and_promotions_are_shown() {
    run_browser_script("engagement", "sqlite");
}

#[test]
fn workflow_screens_explain_runs_and_redrive_failed_ones() {
    run_browser_script("workflows", "redis");
}

#[test]
fn an_operator_sends_stops_and_resumes_broadcasts_and_sees_them_charted() {
    run_browser_script("operations", "redis");
}

#[test]
fn the_api_reference_starts_with_sending_and_works_offline_behind_a_prefix() {
    run_browser_script("api-reference", "sqlite");
}

#[test]
fn nodes_share_one_dashboard() {
    run_browser_script("nodes", "redis");
}

#[test]
#[cfg(feature = "oidc")]
fn an_identity_provider_controls_login_and_roles() {
    run_browser_script("oidc", "redis");
}

#[test]
fn smoke_oidc_errors_name_the_invalid_keys_or_the_missing_feature() {
    let settings = [("ISSUER", "http://login.example.com"), ("CLIENT_ID", "belfry"), ("ROLES__BOSS", "[\"a\"]")];
    let env = settings.into_iter().map(|(key, value)| (format!("BELFRY__OIDC__{key}"), value.into())).collect();
    let problems = Config::load(&ConfigSources { file: None, env }).unwrap_err().problems;
    let keys = Vec::from_iter(problems.iter().map(|problem| problem.key.as_str()));
    if cfg!(feature = "oidc") {
        assert_eq!(keys, ["oidc.issuer", "oidc.roles.boss"]);
    } else {
        assert_eq!(keys, ["oidc"]);
        assert!(problems[0].message.contains("--features oidc"));
    }
}

#[test]
fn categories_workspaces_and_preferences_are_edited_and_audited() {
    run_browser_script("workspaces", "sqlite");
}
