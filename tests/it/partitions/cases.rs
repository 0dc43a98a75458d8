//! Failures that need a set-up or a judgement of their own.

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_test_support::wait::{wait_elapsed, wait_until};
use jiff::Timestamp;
use serde_json::json;

use super::callers::{self, Kind, address, email, scheduled_email, trigger};
use super::checker::{Checker, LongWork};
use super::redis::Topology;
use super::site::{Durability, NODE_COUNT, Node, Site, TIMEOUT};

/// Enough to reach every primary of a Cluster.
const EMAIL_COUNT: usize = 40;

/// Sends each email once, and fails unless some are refused and all the others arrive.
fn assert_sound_shards_send(site: &Site, prefix: &str) {
    let mut accepted_names = Vec::new();
    for index in 0..EMAIL_COUNT {
        let name = format!("{prefix}-{index}");
        let request = scheduled_email(&name, if index % 4 < 2 { "receipt" } else { "marketing" }, 2);
        let response =
            site.nodes[index % NODE_COUNT].request(|client| client.post("/v1/notifications", &name, &request));
        if response.unwrap().status == 202 {
            accepted_names.push(name);
        }
    }
    assert!((EMAIL_COUNT / 4..EMAIL_COUNT).contains(&accepted_names.len()), "{accepted_names:?}");
    for name in accepted_names {
        wait_until(&format!("{name} arrives"), TIMEOUT, || (site.sink.received_count(&name) == 1).then_some(()));
    }
}

#[test]
fn the_sound_shards_send_while_one_server_of_six_is_missing() {
    let site = Site::start(Topology::Cluster { replicas_per_primary: 1 }, Durability::OneReplica);
    let report = site.nodes[0].doctor();
    assert_eq!(report.matches("Give each primary 2 replicas").count(), 3, "{report}");
    // One of the primaries has the installation's own keys.
    let primaries = site.redis.primaries();
    let replica = (0..site.redis.servers.len()).find(|index| !primaries.contains(index)).unwrap();
    for victim in [replica].into_iter().chain(primaries) {
        site.redis.servers[victim].kill();
        site.redis.wait_for_failover(victim);
        site.nodes[1].restart();
        site.wait_until_ready();
        assert_sound_shards_send(&site, &format!("without-{victim}"));
        site.redis.servers[victim].restart();
        site.redis.wait_until_healthy();
    }
}

/// The procedure in `docs/redis.md#planned-failover`.
#[test]
fn a_failover_while_writes_are_paused_loses_nothing_even_with_ack() {
    let site = Site::start(Topology::Sentinel, Durability::BoundedAck);
    let advice_with = |setting, value| {
        site.redis.servers[0].query::<String>(&["CONFIG", "SET", setting, value]).unwrap();
        site.nodes[0].doctor()
    };
    assert!(advice_with("min-replicas-max-lag", "0").contains("goes on acknowledging"));
    assert!(!advice_with("min-replicas-max-lag", "2").contains("redis.md#partitions"));
    assert!(advice_with("min-replicas-to-write", "2").contains("Give each primary 3 replicas"));
    assert!(!advice_with("min-replicas-to-write", "1").contains("redis.md#partitions"));
    let long_work = LongWork::start(&site);
    let intents = callers::call_during(&site, 5, || {
        wait_elapsed(Duration::from_secs(3));
        let primary = site.redis.primaries()[0];
        site.redis.servers[primary].query::<String>(&["CLIENT", "PAUSE", "5000", "WRITE"]).unwrap();
        site.redis.request_failover();
        site.redis.wait_for_failover(primary);
        site.redis.wait_until_healthy();
    });
    assert_eq!(Checker::new(&site, &[]).check(&intents, &long_work), 0);
    assert_eq!(site.loss_alerts(), [""; 0]);
    for intent in intents.iter().filter(|intent| matches!(intent.kind, Kind::Marketing | Kind::Trigger)) {
        assert_eq!(site.sink.received_emails(&intent.name).len(), 1, "{}", intent.name);
    }
}

#[test]
fn a_failover_by_an_unlisted_sentinel_loses_nothing_with_a_replica() {
    let site = Site::start(Topology::Sentinel, Durability::OneReplica);
    let leader = format!("{},", site.redis.sentinels[0].address());
    site.nodes.iter().for_each(|node| node.edit_config(&leader, ""));
    site.nodes.iter().for_each(Node::restart);
    site.wait_until_ready();
    let long_work = LongWork::start(&site);
    let intents = callers::call_during(&site, 6, || {
        wait_elapsed(Duration::from_secs(3));
        let primary = site.redis.primaries()[0];
        site.redis.request_failover();
        site.redis.wait_for_failover(primary);
        site.redis.wait_until_healthy();
    });
    assert_eq!(Checker::new(&site, &[]).check(&intents, &long_work), 0);
    assert_eq!(site.loss_alerts(), [""; 0]);
}

#[test]
fn a_long_split_with_ack_is_one_incident_that_is_dated_from_its_start() {
    let site = Site::start(Topology::Sentinel, Durability::Ack);
    let report = site.nodes[0].doctor();
    assert!(report.contains("min-replicas-to-write 1"), "{report}");
    LongWork::start(&site);
    let primary = site.redis.primaries()[0];
    let cut = site.split(primary, 0);
    let opt_out = json!({"channel": "email", "address": address("bob"), "kind": "unsubscribe"});
    site.post(0, "/v1/suppressions", "bob", &opt_out);
    let first_loss_at = Timestamp::now().as_millisecond();
    site.redis.wait_for_failover(primary);
    // Each request is repeated on the other side, so the new primary has the old one's latest accepts.
    for index in 0..30 {
        let name = format!("repeated-{index}");
        (0..NODE_COUNT).for_each(|node| drop(site.post(node, "/v1/notifications", &name, &email(&name, "receipt"))));
        wait_elapsed(Duration::from_secs(1));
    }
    cut.heal();
    site.redis.wait_until_healthy();
    site.wait_until_ready();

    let losses = wait_until("the loss is logged", TIMEOUT, || {
        Some(site.log_events("store_went_back")).filter(|lines| !lines.is_empty())
    });
    let earliest_start = first_loss_at - 60_000;
    for loss in losses {
        assert!((earliest_start..=first_loss_at).contains(&loss["since"].as_i64().unwrap()), "{first_loss_at}: {loss}");
    }
    assert!(site.nodes[0].doctor().contains("may include opt-outs"));
    // Each side has sent its own alerts. The second incident is the paused broadcast.
    let alerts = site.loss_alerts();
    let incidents =
        Vec::from_iter(BTreeSet::from_iter(alerts.iter().map(|subject| subject.rsplit(": ").next().unwrap())));
    assert_eq!(incidents, ["store_went_back", "store_went_back broadcasts"]);
    assert!(alerts.len() < 10, "{alerts:?}");
}

/// Postgres then gets no copy of a profile, as if the primary had failed within a second of its write.
fn disable_mirror(site: &Site) {
    site.run_sql(
        "CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
         CREATE TRIGGER skip BEFORE INSERT ON belfry_mirror_entries FOR EACH ROW EXECUTE FUNCTION skip()",
    );
}

#[test]
fn a_trigger_stores_a_profile_that_only_the_old_primary_had() {
    let site = Site::start(Topology::Sentinel, Durability::OneReplica);
    disable_mirror(&site);
    let trigger_path = "/v1/workflows/offer/trigger";
    // The very first trigger would be refused during a split anyway.
    site.post(0, trigger_path, "bob", &trigger("bob"));
    let primary = site.redis.primaries()[0];
    let cut = site.split(primary, 0);
    let isolated_node = &site.nodes[0];
    let put = isolated_node.request(|client| client.put_json("/v1/recipients/ann", &json!({"email": address("ann")})));
    assert_eq!(put.unwrap().status, 503);
    assert_eq!(isolated_node.request(|client| client.get("/v1/recipients/ann")).unwrap().status, 200);
    // Postgres, which stores triggers, is still reachable.
    assert_eq!(isolated_node.request(|client| client.post(trigger_path, "ann", &trigger("ann"))).unwrap().status, 503);
    site.redis.wait_for_failover(primary);
    cut.heal();
    site.redis.wait_until_healthy();

    let runs_path =
        format!("/v1/triggers/{}/runs", site.post(1, trigger_path, "ann", &trigger("ann"))["id"].as_str().unwrap());
    let run = wait_until("the run ends", TIMEOUT, || {
        Some(site.get(&runs_path)?["data"][0].clone()).filter(|run| run["ended_at"].is_string())
    });
    assert!(site.get("/v1/recipients/ann").is_some(), "{run}");
    wait_until("the email arrives", TIMEOUT, || (site.sink.received_count("ann") == 1).then_some(()));
}

#[test]
fn a_run_whose_profile_a_failover_lost_fails_and_can_be_redriven() {
    let site = Site::start(Topology::Sentinel, Durability::Ack);
    disable_mirror(&site);
    let primary = site.redis.primaries()[0];
    let cut = site.split(primary, 0);
    // Bob's step could go to his inbox alone.
    let triggers = [("ann", "late-offer"), ("bob", "late-news")].map(|(name, workflow)| {
        (name, site.post(0, &format!("/v1/workflows/{workflow}/trigger"), name, &trigger(name))["id"].clone())
    });
    site.redis.wait_for_failover(primary);
    cut.heal();

    for (name, id) in triggers {
        let run = wait_until("the run ends", TIMEOUT, || {
            let runs = site.get(&format!("/v1/triggers/{}/runs", id.as_str().unwrap()))?;
            Some(runs["data"][0].clone()).filter(|run| run["ended_at"].is_string())
        });
        assert_eq!([&run["state"], &run["error"]["code"]], ["failed", "restored"], "{run}");
        site.request(0, |client| client.put_json(&format!("/v1/recipients/{name}"), &json!({"email": address(name)})));
        let redrive_path = format!("/v1/runs/{}/redrive", run["id"].as_str().unwrap());
        assert_eq!(site.request(0, |client| client.post(&redrive_path, name, &json!({}))).status, 204);
        wait_until("the email arrives", TIMEOUT, || (site.sink.received_count(name) == 1).then_some(()));
    }
}
