//! A fourth scenario, for what needs store format 0.5. It includes an outage, after which a batch opens late, a message
//! has expired and a broadcast is paused.

mod features;
pub mod requests;
pub mod runs;

use belfry_core::ports::markers::Marker;
use belfry_test_support::api_stub::ApiStub;
use belfry_test_support::redis::RedisServer;
use serde_json::{Value, json};

use crate::api::{Api, PASSWORD, expect_str};
use crate::fixture::Fixture;
use crate::format_scenario::{FormatScenario, OpenedStore};
use crate::installation::{Installation, Store};
use runs::{AFTER_OUTAGE, BEFORE_OUTAGE};

pub const SCENARIO: FormatScenario<Services> = FormatScenario {
    directory: "format-0.5",
    marker: Marker::Format5,
    replay_times: ["2026-01-15T12:10:00Z", "2026-01-15T12:12:30Z"],
    resource_paths: "settings/providers/texts settings/alerts.to/ops settings/http/cors_origins \
        settings/outbox/fallback workflows/invoice recipients/ida/runs recipients/zelda/runs inbox/yuri",
    configure,
    fill,
};
/// The invoice reminder and the batch are due by then.
const NEXT_DAY: &str = "2026-01-16T12:30:00Z";
const ROUNDS: [fn(&Api, usize); 8] = [
    requests::sequence,
    requests::message_sequence,
    requests::deletion_note,
    requests::audience_brand,
    requests::deleted_workflow,
    requests::rendering_rules,
    requests::provider_test,
    requests::inviter,
];

pub struct Services {
    broker: RedisServer,
    alert_provider: ApiStub,
}

fn configure(installation: &mut Installation) -> Services {
    let broker = RedisServer::start_default();
    runs::configure_payments(installation, &broker);
    requests::configure_provider_test(installation);
    Services { broker, alert_provider: features::configure_alert_provider(installation) }
}

fn fill(installation: &mut Installation, services: &Services) -> Value {
    let api = installation.start(BEFORE_OUTAGE);
    api.sign_in(&json!({"name": "admin", "password": PASSWORD, "first": "by-key"}));
    requests::define_workflows(&api);
    let mut manifest = json!({
        "batched trigger": runs::start_run_before_batch(&api),
        "missed message": features::schedule_missed_message(&api),
        "late broadcast": features::start_late_broadcast(&api),
        "later trigger": runs::cancel_by_event(&api, &services.broker),
    });
    installation.stop();

    let api = installation.start(AFTER_OUTAGE);
    api.wait_for_value(expect_str(&manifest["batched trigger"]), "/runs/batched", 1);
    api.wait_for_value(expect_str(&manifest["late broadcast"]), "/state", "paused");
    manifest["redrive"] = features::prepare_redrive(&api, expect_str(&manifest["missed message"])).into();
    ROUNDS.iter().for_each(|store_data| store_data(&api, 0));
    features::store_settings(&api, &installation.provider.tls_url);
    features::store_collapse_version(&api);
    manifest["invoice trigger"] = features::start_invoice_reminder(&api).into();
    manifest["message to a removed address"] = features::remove_address(&api).into();
    installation.stop();
    manifest
}

pub fn replay(release: &Fixture, store: Store) {
    let OpenedStore { mut installation, services, api, manifest } = SCENARIO.open(release, store);
    let path = |name: &str| expect_str(&manifest[name]);
    ROUNDS.iter().for_each(|assert_data_applies| assert_data_applies(&api, 1));
    features::assert_settings_apply(&api, &services.alert_provider);
    features::assert_collapse_version_is_per_workspace(&api);
    features::assert_redrive_sends(&api, path("redrive"));
    features::assert_late_broadcast_resumes(&api, path("late broadcast"));
    runs::assert_event_is_duplicate(&api, &services.broker, path("later trigger"), 1);
    installation.stop();

    let api = installation.start(NEXT_DAY);
    features::assert_invoice_reminder_is_sent(&api);
    features::assert_removed_address_gets_nothing(&api, path("message to a removed address"));
    runs::assert_batch_continues_as_planned(&api);
}
