//! Tests with a real Alertmanager, and with Grafana's webhook payload as its manual describes it.

use std::process::{Child, Command, Stdio};
use std::time::Duration;

use belfry_test_support::ports::free_ports;
use belfry_test_support::wait::wait_until;
use serde_json::{Value, json};

use super::{list_notifications, messages_to, start_node};
use crate::server::{KEY, LiveServer, on_two_nodes};

const OPS_TARGET_CONFIG: &str =
    "[integrations.targets.ops]\nto = ['mailto:ops@example.com', 'critical=sms:+46701234567']\n";
const TIMEOUT: Duration = Duration::from_secs(90);

/// An Alertmanager process and the port of its API.
struct Alertmanager(Child, u16);

impl Alertmanager {
    /// Starts an Alertmanager without peers, which behaves like one member of a high-availability pair during a network
    /// partition. It repeats notifications every second.
    fn start(server: &LiveServer, name: &str) -> Self {
        let ([port], dir) = (free_ports::<1>(), server.dir.path());
        let webhook_config = json!({"url": server.url() + "/v1/alerts/alertmanager/ops", "http_config": {"authorization": {"credentials": KEY}}});
        let route = json!({"receiver": "ops", "group_by": ["alertname"], "group_wait": "0s", "group_interval": "1s", "repeat_interval": "1s"});
        let config = json!({"route": route, "receivers": [{"name": "ops", "webhook_configs": [webhook_config]}]});
        std::fs::write(dir.join(format!("{name}.yml")), config.to_string()).unwrap();
        let mut command = Command::new("prometheus-alertmanager");
        command.current_dir(dir).stderr(Stdio::null()).arg("--cluster.listen-address=");
        command.args([
            format!("--config.file={name}.yml"),
            format!("--storage.path={name}"),
            format!("--web.listen-address=127.0.0.1:{port}"),
        ]);
        Self(command.spawn().expect("scripts/prepare installs prometheus-alertmanager"), port)
    }

    fn post_alert(&self, server: &LiveServer, alert: &Value) {
        wait_until("Alertmanager accepts the alert", TIMEOUT, || {
            let request =
                reqwest::Client::new().post(format!("http://127.0.0.1:{}/api/v2/alerts", self.1)).json(&[alert]);
            server.runtime.block_on(async { request.send().await }).ok().filter(|response| response.status() == 200)
        });
    }
}

impl Drop for Alertmanager {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

#[test]
fn slow_two_repeating_alertmanagers_cause_one_firing_and_one_resolved_email() {
    let server = start_node(&format!("{OPS_TARGET_CONFIG}[integrations.alerts]\ndedup_window = '1h'"), &[]);
    let alertmanagers = ["one", "two"].map(|name| Alertmanager::start(&server, name));
    let mut alert = json!({"labels": {"alertname": "DiskFull", "host": "db1"}, "annotations": {"summary": "db1 is at 99 %"},
        "startsAt": "2020-01-01T00:00:00Z", "endsAt": "2999-01-01T00:00:00Z"});
    let has_duplicates = |notification_count: usize, min_duplicates: u64| {
        let notifications = list_notifications(&server);
        (notifications.len() == notification_count && notifications[0]["repeats"].as_u64() >= Some(min_duplicates))
            .then_some(())
    };
    for (alertmanager, min_duplicates) in alertmanagers.iter().zip([1, 3]) {
        alertmanager.post_alert(&server, &alert);
        wait_until("Alertmanager repeats the firing alert", TIMEOUT, || has_duplicates(1, min_duplicates));
    }
    alert["endsAt"] = "2020-01-02T00:00:00Z".into();
    alertmanagers.iter().for_each(|alertmanager| alertmanager.post_alert(&server, &alert));
    wait_until("both Alertmanagers report the resolution", TIMEOUT, || has_duplicates(2, 1));
    let [firing_email, resolved_email] = &messages_to(&server, "ops@example.com")[..] else {
        panic!("expected two emails")
    };
    assert_eq!([&firing_email["subject"], &resolved_email["subject"]], ["[FIRING:1] DiskFull", "[RESOLVED] DiskFull"]);
    assert_eq!(firing_email["text"], "FIRING: db1 is at 99 %\nalertname=DiskFull host=db1\nsince 2020-01-01T00:00:00Z");
}

/// Builds a Grafana payload. `metric_value` and the links differ between evaluations and between instances.
fn grafana_payload(starts_at: &str, metric_value: u32) -> Value {
    let alert = json!({"status": "firing", "labels": {"alertname": "Memory", "severity": "critical"}, "annotations": {},
        "startsAt": starts_at, "endsAt": "0001-01-01T00:00:00Z", "generatorURL": format!("https://g{metric_value}.example/edit"),
        "fingerprint": "c6eadffa33fcdf37", "values": {"B": metric_value}});
    json!({"receiver": "ops", "status": "firing", "orgId": 1, "alerts": [alert], "groupLabels": {}, "groupKey": "{}:{}",
        "commonLabels": {"alertname": "Memory"}, "version": "1", "truncatedAlerts": 0, "state": "alerting",
        "title": "[FIRING:1]  (Memory)", "message": format!("**Firing**\n\nValue: B={metric_value}")})
}

fn post_and_check_if_duplicate(server: &LiveServer, body: &Value) -> bool {
    let request =
        reqwest::Client::new().post(server.url() + "/v1/alerts/grafana/ops").basic_auth("g", Some(KEY)).json(body);
    let response: Value = server.runtime.block_on(async { request.send().await.unwrap().json().await.unwrap() });
    response["replayed"].as_bool().unwrap_or_else(|| panic!("{response}"))
}

#[test]
fn copies_sent_to_two_nodes_are_deduplicated_but_a_new_firing_is_not() {
    on_two_nodes(&format!("{OPS_TARGET_CONFIG}[integrations.alerts]\ndedup_window = '1h'"), |node_a, node_b| {
        let starts_at = "2021-10-12T09:51:03.157076+02:00";
        let mut duplicate_flags = std::thread::scope(|scope| {
            [(&node_a, 44), (&node_b, 45)]
                .map(|(node, metric_value)| {
                    scope.spawn(move || post_and_check_if_duplicate(node, &grafana_payload(starts_at, metric_value)))
                })
                .map(|handle| handle.join().unwrap())
        });
        duplicate_flags.sort_unstable();
        // The alert has two destinations, and either request may reach each of them first, so it is possible that
        // neither is reported as a duplicate.
        assert!(
            !duplicate_flags[0] && post_and_check_if_duplicate(&node_a, &grafana_payload("2021-10-12T07:51:03Z", 46))
        );
        assert_eq!(list_notifications(&node_a).len(), 2);
        assert!(!post_and_check_if_duplicate(&node_b, &grafana_payload("2021-10-12T07:52:03Z", 44)));
        let sms_messages = messages_to(&node_a, "+46701234567");
        assert!(
            sms_messages.len() == 2
                && sms_messages[0]["text"].as_str().unwrap().starts_with("[FIRING:1] (Memory)\n**Firing**")
        );
    });
}

#[test]
fn an_unchanged_alert_is_sent_as_a_reminder_after_the_window() {
    let server = start_node(&format!("{OPS_TARGET_CONFIG}[integrations.alerts]\ndedup_window = '1s'"), &[]);
    let body = grafana_payload("2021-10-12T07:51:03Z", 44);
    assert!(!post_and_check_if_duplicate(&server, &body));
    wait_until("the deduplication window ends despite the duplicates", TIMEOUT, || {
        (!post_and_check_if_duplicate(&server, &body)).then_some(())
    });
    assert_eq!(messages_to(&server, "ops@example.com").len(), 2);
    let (status, response) =
        server.call("POST", "/v1/alerts/grafana/ops", None, Some(&json!({"groupKey": "g", "alerts": []})));
    assert_eq!(status, 422, "{response}");
}

#[test]
fn an_alert_with_no_matching_destination_is_rejected() {
    let server = start_node("[integrations.targets.ops]\nto = ['critical=mailto:ops@example.com']", &[]);
    let mut body = grafana_payload("2021-10-12T07:51:03Z", 44);
    for (severity, status) in [("warning", 422), ("Critical", 200)] {
        body["alerts"][0]["labels"]["severity"] = severity.into();
        assert_eq!(server.call("POST", "/v1/alerts/grafana/ops", None, Some(&body)).0, status);
    }
    assert_eq!(list_notifications(&server).len(), 1);
}
