//! Finished broadcasts and ended schedules do not keep their content for good.

use std::sync::Arc;
use std::time::Duration;

use belfry::app::probe::open_store;
use belfry::config::{Config, ConfigSources};
use belfry_core::ports::deliveries::Owner;
use belfry_test_support::clock::ShiftedClock;
use belfry_test_support::redis::RedisServer;
use belfry_test_support::wait::wait_until;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::TIMEOUT;
use crate::server::LiveServer;

const DAY: Duration = Duration::from_secs(24 * 3_600);

fn content() -> Value {
    json!({"class": "receipt", "channels": ["email"], "content": {"subject": "Sale", "text": "Secret"}})
}

fn create(server: &LiveServer, key: &str) -> Value {
    server.post("/v1/broadcasts", key, &json!({"name": "sale", "notification": content()}))
}

fn path_of(broadcast: &Value) -> String {
    format!("/v1/broadcasts/{}", broadcast["id"].as_str().unwrap())
}

fn finish_broadcast(server: &LiveServer, key: &str) -> Value {
    let path = path_of(&create(server, key));
    server.put(&format!("{path}/audience"), &json!([{"to": {"email": "ann@example.com"}}]));
    server.post(&format!("{path}/start"), "-", &json!({}));
    wait_until("it is done", TIMEOUT, || Some(server.get(&path)).filter(|view| view["state"] == "done"))
}

/// Stops the server, and reads its store.
fn have_content<const N: usize>(mut server: LiveServer, broadcasts: [Value; N]) -> [bool; N] {
    server.stop();
    let sources = ConfigSources { file: Some(server.dir.path().join("belfry.toml")), env: [].into() };
    let stores = server.runtime.block_on(open_store(&Config::load(&sources).unwrap())).unwrap();
    let owner = Owner { tenant: "default".into(), environment: "live".into() };
    let found = broadcasts.map(|broadcast| {
        let read = stores.broadcasts.get_broadcast_content(&owner, broadcast["id"].as_str().unwrap().parse().unwrap());
        server.runtime.block_on(read).unwrap().unwrap().contains("Secret")
    });
    server.runtime.block_on(stores.close());
    found
}

fn check_ended_work_is_deleted(store: &str) {
    let clock = Arc::new(ShiftedClock::waking_sleepers());
    let server = LiveServer::start_with_clock_and(Runtime::new().unwrap(), Some(store), "", clock.clone(), |_| ());
    let (old, draft) = (finish_broadcast(&server, "old"), create(&server, "draft"));
    let mut schedule = json!({"cron": "0 0 1 1 *", "time_zone": "UTC", "notification": content()});
    schedule["notification"]["to"] = json!({"email": "ann@example.com"});
    server.put("/v1/schedules/yearly", &schedule);
    schedule["cron"] = "0 0 * * *".into();
    schedule["until"] = (Timestamp::now() + SignedDuration::from_hours(25)).to_string().into();
    server.put("/v1/schedules/over", &schedule);

    let has_schedule = |name| server.call_with_retries("GET", &format!("/v1/schedules/{name}"), None, None).0 == 200;
    clock.advance(10 * DAY);
    wait_until("the schedule is over", TIMEOUT, || (server.get("/v1/schedules/over")["state"] == "over").then_some(()));
    let recent = finish_broadcast(&server, "recent");
    // Schedules are deleted last.
    clock.advance(8 * DAY);
    wait_until("the schedule is deleted", TIMEOUT, || (!has_schedule("over")).then_some(()));
    assert!(has_schedule("yearly"));
    assert_eq!(server.get(&path_of(&old))["progress"], old["progress"]);
    assert_eq!(create(&server, "old")["state"], "done");
    assert_eq!(server.call("PUT", &format!("{}/audience", path_of(&old)), None, Some(&json!([]))).0, 409);
    assert_eq!(have_content(server, [old, recent, draft]), [false, true, true]);
}

#[test]
fn ended_work_is_deleted_on_both_stores() {
    check_ended_work_is_deleted("store.sqlite.path = '{dir}/belfry.db'\n");
    let redis = RedisServer::start_default();
    check_ended_work_is_deleted(&redis.store_config());
}
