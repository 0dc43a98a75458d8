//! Every write in the OpenAPI document runs, is followed by a later change, and runs again with its key.

mod documents;
pub mod player;
mod provider;
mod receipts;

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use belfry_core::ports::api_keys::KeyPermission;
use serde_json::Value;

use self::player::{Player, absolute_path};
use crate::test_app::TestResponse;

/// Returns the lines of each section, with those of the sections that it includes.
fn read_sections() -> BTreeMap<String, Vec<String>> {
    let text = std::fs::read_to_string("tests/it/late_repeats/scenarios.txt").unwrap();
    let mut sections: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for section in text.split("\n[").skip(1) {
        let (name, lines) = section.split_once(']').unwrap();
        let expand =
            |line: &str| line.strip_prefix("+ ").map_or_else(|| vec![line.to_owned()], |name| sections[name].clone());
        let lines = lines.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).flat_map(expand).collect();
        sections.insert(name.to_owned(), lines);
    }
    sections
}

#[derive(Clone)]
struct Scenario {
    /// The operation's method and path template.
    route: String,
    has_receipt: bool,
    lines: Vec<String>,
}

/// An erasure takes several calls.
async fn call_until_done(player: &Player, request: &str, key: &str) -> TestResponse {
    loop {
        let response = player.call(request, key).await;
        if response.is_replayed() || !response.text.contains(r#""done":false"#) {
            return response;
        }
    }
}

impl Scenario {
    fn assert_calls_route(&self, request: &str) {
        let words = Vec::from_iter(request.split([' ', '?']));
        let called = format!("{} {}", words[0].to_lowercase(), absolute_path(words[1]));
        let template = self.route.split('/');
        assert_eq!(template.clone().count(), called.split('/').count(), "{request}");
        assert!(template.zip(called.split('/')).all(|(part, text)| part == text || part.starts_with('{')), "{request}");
    }

    async fn play(self, is_interrupted: bool) {
        let mut player = Player::new().await;
        let mut request = "";
        let mut observations = Vec::new();
        let mut first_state = Vec::new();
        let takes_key = !self.lines.iter().any(|line| line.starts_with(">="));
        for line in &self.lines {
            match line.split_once(' ').unwrap() {
                ("?", read) => observations.push(read),
                (">" | ">>" | ">=", write) => {
                    request = write;
                    player.app.clock.advance(Duration::from_secs(1));
                    player.documents.loses_answers.store(is_interrupted, Ordering::SeqCst);
                    let first = call_until_done(&player, request, "first").await;
                    player.documents.loses_answers.store(false, Ordering::SeqCst);
                    let is_expected = if is_interrupted { first.status == 503 } else { first.status.is_success() };
                    assert!(is_expected && !first.is_replayed(), "{request}: {first:?}");
                    if !takes_key {
                        first_state = observe(&player, &observations).await;
                    }
                }
                _ => player.step(line).await,
            }
        }
        self.assert_calls_route(request);
        player.app.clock.advance(Duration::from_secs(1));
        let later_state = observe(&player, &observations).await;
        let repeat = call_until_done(&player, request, "first").await;
        if !takes_key {
            assert_ne!(first_state, later_state, "{request}: the scenario shows no later change");
            assert!(!self.has_receipt && (repeat.status.is_success() || repeat.status == 409), "{request}: {repeat:?}");
        } else if is_interrupted {
            assert!(repeat.status.is_success() || repeat.problem().1 == "version_conflict", "{request}: {repeat:?}");
        } else {
            assert!(repeat.status.is_success() && (repeat.is_replayed() || !self.has_receipt), "{request}: {repeat:?}");
        }
        assert_eq!(observe(&player, &observations).await, later_state, "{request}");
        if !takes_key {
            return;
        }

        let other = call_until_done(&player, request, "second").await;
        let is_distinguished = other.status == 409 || observe(&player, &observations).await != later_state;
        assert!(is_distinguished, "{request}: the scenario cannot tell a repeat from a new request: {other:?}");

        player.app.api_key = player.app.create_api_key("acme", "live", "main", &[KeyPermission::Read]).await;
        assert_eq!(player.call(request, "first").await.status, 403, "{request}");
    }
}

async fn observe(player: &Player, reads: &[&str]) -> Vec<Value> {
    let mut bodies = Vec::new();
    for read in reads {
        bodies.push(player.call(read, "read").await.json());
    }
    bodies
}

#[tokio::test]
async fn slow_a_later_change_survives_the_repeat_of_every_write() {
    let sections = read_sections();
    let document = serde_json::to_value(belfry_api::document()).unwrap();
    let mut failures = Vec::new();
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap().iter().filter(|(method, _)| *method != "get") {
            let id = operation["operationId"].as_str().unwrap();
            let repeat = operation["x-repeat"].as_str().unwrap();
            if !sections.contains_key(id) {
                let listed = sections.get(repeat).filter(|_| matches!(repeat, "last_write_wins" | "no_effect"));
                let listed = listed.into_iter().chain([&sections["with a mock provider"]]);
                if !listed.flatten().any(|line| line.split(' ').any(|name| name == id)) {
                    failures.push(format!("{id} is not in scenarios.txt"));
                }
            }
            for (name, lines) in sections.iter().filter(|(name, _)| name.split(':').next() == Some(id)) {
                let can_be_interrupted = lines.iter().any(|line| line.starts_with(">>"));
                let scenario = Scenario {
                    route: format!("{method} {path}"),
                    has_receipt: repeat == "optional_key",
                    lines: lines.clone(),
                };
                for is_interrupted in [false].into_iter().chain(can_be_interrupted.then_some(true)) {
                    if tokio::spawn(scenario.clone().play(is_interrupted)).await.is_err() {
                        failures.push(format!("{name}, interrupted: {is_interrupted}"));
                    }
                }
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}
