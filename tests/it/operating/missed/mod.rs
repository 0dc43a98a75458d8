//! A required message is sent, or someone is told.

mod agreement;
mod endings;
mod events;
mod fallbacks;
mod people;
mod rates;
mod reach;
mod scenarios;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use belfry_core::observe::incidents::IncidentKind;
use belfry_test_support::clock::ShiftedClock;
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use belfry_test_support::wait::wait_with_progress;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::cli::belfry_command;
use crate::server::{KEY, LiveServer};

const TIMEOUT: Duration = Duration::from_secs(40);
const ANN: &str = "ann@example.com";
/// Makes the installation a real one, in which a channel without a provider is a mistake.
const REAL_EMAIL: &str = "[channels.email]\nproviders = ['relay']\n";

/// A server whose alerts go to a mail server.
struct Installation {
    server: LiveServer,
    relay: SmtpStub,
    /// The test's own clock, in an installation from [`Self::with_clock`].
    clock: Arc<ShiftedClock>,
    request_count: AtomicU32,
}

impl Installation {
    fn new(config: &str) -> Self {
        Self::start(config, |runtime, config, _| LiveServer::start(runtime, config, &[]))
    }

    fn with_clock(config: &str) -> Self {
        Self::start(config, LiveServer::start_with_clock)
    }

    fn start(config: &str, start: impl FnOnce(Runtime, &str, Arc<ShiftedClock>) -> LiveServer) -> Self {
        let runtime = Runtime::new().unwrap();
        let relay = runtime.block_on(SmtpStub::start(SmtpScript::default()));
        // A jump of the clock looks like a stall, and a scenario's broker stops before its server.
        let config = format!(
            "[alerts]\ninterval = '200ms'\nafter = '0s'\n\
             mute = ['worker_stalled', 'store_away', 'lane_stuck', 'flow_troubled']\n\
             to.ops = {{ provider = 'relay', address = 'ops@example.com' }}\n\
             [providers.relay]\nkind = 'smtp'\nurl = '{{relay}}'\nfrom = 'shop@example.com'\n{config}"
        );
        let clock = Arc::new(ShiftedClock::default());
        let server = start(runtime, &config.replace("{relay}", &relay.url()), clock.clone());
        server.put("/v1/recipients/ann", &json!({"email": ANN}));
        Self { server, relay, clock, request_count: AtomicU32::new(0) }
    }

    fn post(&self, path: &str, body: &Value) -> Value {
        self.server.post(path, &self.request_count.fetch_add(1, Ordering::Relaxed).to_string(), body)
    }

    /// Sends a [`receipt`], and returns its path.
    fn send(&self, fields: Value) -> String {
        format!("/v1/notifications/{}", self.post("/v1/notifications", &receipt(fields))["id"].as_str().unwrap())
    }

    /// Runs a command against the server, and returns its output.
    fn run(&self, arguments: &str) -> String {
        let env = [("BELFRY_SERVER", &*self.server.url()), ("BELFRY_API_KEY", KEY)];
        let output =
            belfry_command(self.server.dir.path(), &Vec::from_iter(arguments.split(' ')), &env).output().unwrap();
        // After a jump of the clock, `status` can exit with "not ready".
        assert!(output.status.success() || arguments.starts_with("status"), "{arguments}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    fn block(&self, email: &str) {
        self.post("/v1/suppressions", &json!({"channel": "email", "address": email, "kind": "manual"}));
    }

    /// Saves the workflow `w`.
    fn define(&self, class: &str, steps: &[Value]) {
        self.server.put("/v1/workflows/w", &json!({"class": class, "steps": steps}));
    }

    /// Triggers `w`, by default for Ann, and returns the trigger's path.
    fn trigger(&self, fields: Value) -> String {
        let body = with(json!({"to": {"recipients": ["ann"]}}), fields);
        format!("/v1/triggers/{}", self.post("/v1/workflows/w/trigger", &body)["id"].as_str().unwrap())
    }

    fn wait_for(&self, path: &str, pointer: &str, expected: impl Into<Value>) {
        let expected = expected.into();
        wait_with_progress(&format!("{path} has {expected} at {pointer}"), TIMEOUT, || {
            let found = self.server.get(path).pointer(pointer).cloned();
            if found.as_ref() == Some(&expected) { Ok(()) } else { Err(found) }
        });
    }

    /// Returns the stored misses, as in `2 bad_address, 1 no_address`.
    fn missed(&self) -> String {
        self.server.runtime.block_on(self.server.app().admin.flush_all_outcomes());
        describe_groups(&self.server.get("/v1/missed?range=90d")["data"])
    }

    /// Like [`Self::missed`], from the metric.
    fn missed_in_metric(&self) -> String {
        sorted_list(self.server.metrics().lines().filter_map(|line| {
            let series = line.strip_prefix("belfry_required_missed_total{class=\"receipt\",cause=\"")?;
            series.split_once("\"} ").map(|(cause, count)| format!("{count} {cause}"))
        }))
    }

    /// Returns the kind and subject of the alerts that the operator has received.
    fn alerts(&self) -> String {
        let subjects = self.relay.messages().into_iter().filter_map(|email| email.header("Subject"));
        sorted_list(
            subjects.filter_map(|subject| Some(subject.strip_prefix("[Belfry] ")?.split_once(": ")?.1.to_owned())),
        )
    }

    /// Waits for these misses and alerts, and asserts that no other alert about misses is on its way.
    fn expect_reported(&self, missed: &str, alerts: &str) {
        wait_with_progress(&format!("`{missed}` is counted, with the alerts `{alerts}`"), TIMEOUT, || {
            let found = [self.missed(), self.missed_in_metric(), self.alerts()];
            if found == [missed, missed, alerts] { Ok(()) } else { Err(found) }
        });
        let mut unexpected = self.server.app().recorder.local_incidents();
        unexpected.retain(|incident| {
            incident.kind == IncidentKind::RequiredMissed
                && !alerts.contains(&format!("required_missed {}", incident.subject))
        });
        assert_eq!(unexpected, []);
    }
}

fn describe_groups(groups: &Value) -> String {
    let groups = groups.as_array().into_iter().flatten();
    sorted_list(groups.map(|group| format!("{} {}", group["count"], group["cause"].as_str().unwrap())))
}

fn sorted_list(items: impl Iterator<Item = String>) -> String {
    Vec::from_iter(BTreeSet::from_iter(items)).join(", ")
}

fn with(mut object: Value, mut fields: Value) -> Value {
    object.as_object_mut().unwrap().append(fields.as_object_mut().unwrap());
    object
}

/// Returns a required notification to Ann, with `fields` added or replaced.
fn receipt(fields: Value) -> Value {
    with(json!({"class": "receipt", "to": {"recipient": "ann"}, "template": "welcome"}), fields)
}

fn send_step(channels: &[&str]) -> Value {
    json!({"name": channels[0], "send": {"channels": channels, "template": "welcome"}})
}
