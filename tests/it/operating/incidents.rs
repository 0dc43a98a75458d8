//! Tests of incident tracking on a simulated clock.

use std::sync::Arc;
use std::time::Duration;

use belfry::app::monitoring;
use belfry::config::{Config, ConfigSources};
use belfry_admin::alerts::AlertPlan;
use belfry_admin::alerts::ledger::{AlertLedger, AlertNotice, Observation};
use belfry_core::observe::incidents::{Incident, IncidentKind};
use belfry_domain::UnixMs;

const ONE_DAY: Duration = Duration::from_secs(86_400);

struct IncidentFixture {
    ledger: AlertLedger,
    plan: Arc<AlertPlan>,
    now_secs: i64,
}

impl IncidentFixture {
    /// Uses the default timing: a check every 10 s, and an alert once a problem has lasted a minute.
    fn new(extra_settings: &[(&str, &str)]) -> Self {
        let defaults = [
            ("PROVIDERS__M__KIND", "smtp"),
            ("PROVIDERS__M__URL", "smtp://127.0.0.1:1"),
            ("PROVIDERS__M__FROM", "a@example.com"),
            ("ALERTS__TO__OPS__PROVIDER", "m"),
            ("ALERTS__TO__OPS__ADDRESS", "ops@example.com"),
        ];
        let env = defaults
            .iter()
            .chain(extra_settings)
            .map(|(key, value)| (format!("BELFRY__{key}"), (*value).to_owned()))
            .collect();
        let plan = monitoring::build_alert_plan(&Config::load(&ConfigSources { file: None, env }).unwrap()).unwrap();
        Self { ledger: AlertLedger::default(), plan: Arc::new(plan), now_secs: 0 }
    }

    fn now(&self) -> UnixMs {
        UnixMs(self.now_secs * 1_000)
    }

    /// Runs one node's check, which observes incidents of `kinds`, and returns the alerts that the node claims to send.
    fn run_check(&mut self, kinds: &[IncidentKind], observed_for: Duration) -> Vec<AlertNotice> {
        let incidents: Vec<_> =
            kinds.iter().map(|kind| Incident::new(*kind, "main", format!("at {}", self.now_secs))).collect();
        self.ledger.observe(Observation { now: self.now(), incidents: &incidents, observed_for }, &self.plan);
        self.ledger.claim_notices(self.now(), &self.plan)
    }

    /// Advances by `seconds` and returns the alerts sent, with their times. `kinds` are the incidents that one node
    /// observes; at every check a second node also checks and sees no problem. `target_accepts` is whether sending an
    /// alert succeeds.
    fn advance(&mut self, seconds: i64, kinds: &[IncidentKind], target_accepts: bool) -> Vec<String> {
        let mut sent_alerts = Vec::new();
        for _ in 0..seconds / 10 {
            for notice in [self.run_check(kinds, ONE_DAY), self.run_check(&[], ONE_DAY)].concat() {
                sent_alerts.push(format!(
                    "{} {}{}",
                    self.now_secs,
                    notice.kind,
                    if notice.resolved_at.is_some() { " over" } else { "" }
                ));
                self.ledger.settle(&notice, target_accepts, self.now(), &self.plan);
            }
            self.now_secs += 10;
        }
        sent_alerts
    }
}

const CIRCUIT_OPEN: &[IncidentKind] = &[IncidentKind::CircuitOpen];
const NO_ALERTS: [&str; 0] = [];

#[test]
fn a_lasting_incident_fires_once_and_resolves_once_despite_flapping() {
    let mut fixture = IncidentFixture::new(&[]);
    assert_eq!([fixture.advance(50, CIRCUIT_OPEN, true), fixture.advance(50, &[], true)].concat(), NO_ALERTS, "a blip");
    assert_eq!(fixture.advance(200, CIRCUIT_OPEN, true), ["160 circuit_open"]);
    assert_eq!(
        [fixture.advance(50, &[], true), fixture.advance(50, CIRCUIT_OPEN, true)].concat(),
        NO_ALERTS,
        "a short recovery"
    );
    assert_eq!(fixture.advance(600, &[], true), ["460 circuit_open over"]);
    assert_eq!(fixture.advance(100, CIRCUIT_OPEN, true), ["1060 circuit_open"], "another incident");
}

#[test]
fn a_lane_stuck_behind_an_open_circuit_is_not_a_second_incident_and_one_off_events_never_resolve() {
    let mut fixture = IncidentFixture::new(&[]);
    let kinds = [IncidentKind::LaneStuck, IncidentKind::CircuitOpen, IncidentKind::StoreLostWrites];
    assert_eq!(fixture.advance(300, &kinds, true), ["0 store_went_back", "60 circuit_open"]);
    assert_eq!(fixture.advance(300, &[], true), ["360 circuit_open over"]);
}

#[test]
fn an_alert_claimed_by_a_dead_node_is_sent_unchanged_by_another() {
    let mut fixture = IncidentFixture::new(&[]);
    fixture.advance(60, CIRCUIT_OPEN, true);
    let claimed_notices = fixture.run_check(CIRCUIT_OPEN, ONE_DAY);
    assert_eq!((claimed_notices.len(), fixture.advance(60, CIRCUIT_OPEN, true).len()), (1, 0));
    assert_eq!(fixture.run_check(CIRCUIT_OPEN, ONE_DAY), claimed_notices);
}

#[test]
fn a_failing_target_is_retried_with_backoff_and_gets_firing_before_resolved() {
    let mut fixture = IncidentFixture::new(&[]);
    let expected_attempts = ["60", "70", "90", "130"].map(|second| format!("{second} circuit_open"));
    assert_eq!(
        [fixture.advance(100, CIRCUIT_OPEN, false), fixture.advance(100, &[], false)].concat(),
        expected_attempts
    );
    assert_eq!(fixture.advance(7_200, &[], true), ["210 circuit_open", "220 circuit_open over"]);
}

#[test]
fn a_store_outage_does_not_resolve_incidents() {
    let mut fixture = IncidentFixture::new(&[]);
    assert_eq!(fixture.advance(100, CIRCUIT_OPEN, true).len(), 1);
    fixture.now_secs += 3_600;
    assert_eq!(fixture.run_check(&[], Duration::ZERO), [], "the first node to reconnect sees no problem");
    assert_eq!(fixture.advance(100, CIRCUIT_OPEN, true), NO_ALERTS);
}

#[test]
fn muted_and_insufficiently_severe_incidents_send_no_alert() {
    let mut fixture =
        IncidentFixture::new(&[("ALERTS__MUTE", "[\"lane_stuck\"]"), ("ALERTS__TO__OPS__ONLY_CRITICAL", "true")]);
    let kinds = [IncidentKind::LaneStuck, IncidentKind::Parked, IncidentKind::StoreLostWrites];
    assert_eq!([fixture.advance(300, &kinds, true), fixture.advance(300, &[], true)].concat(), ["0 store_went_back"]);
}

#[test]
fn nodes_move_up_in_the_alerting_order_when_one_leaves_or_goes_silent() {
    let (mut ledger, silence_timeout) = (AlertLedger::default(), Duration::from_secs(100));
    assert_eq!(["a", "b", "c", "a"].map(|node| ledger.register_node(node, UnixMs(0), silence_timeout)), [0, 1, 2, 0]);
    ledger.remove_node("a");
    assert_eq!([99_000, 100_000].map(|now_ms| ledger.register_node("c", UnixMs(now_ms), silence_timeout)), [1, 0]);
}
