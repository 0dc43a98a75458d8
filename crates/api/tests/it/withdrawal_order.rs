//! A withdrawal with `sequence`, among triggers that arrive in any order.

use belfry_core::ports::clock::Clock as _;
use belfry_core::ports::deliveries::Owner;
use belfry_core::ports::preferences::RecipientRef;
use belfry_domain::inbox::MessageState;
use belfry_inbox::{Group, Message, NewMessage};
use serde_json::{Value, json};

use crate::bulk_cancel::claim_up_to;
use crate::late_repeats::player::Player;
use crate::test_app::*;

const BELL: &str = r#"{"name":"bell","send":{"template":"welcome","channels":["inbox"]}}"#;
const WAIT: &str = r#"{"name":"wait","delay":"1d"}"#;
const MAIL: &str = r#"{"name":"mail","send":{"template":"welcome","channels":["email"]}}"#;
const BATCH: &str = r#"{"name":"batch","batch":{"window":"1h"}}"#;

/// Ann's inbox, and a workflow whose triggers for her are named by their sequence. The clock stands still, so all
/// requests between two waits arrive in the same millisecond.
struct Story {
    player: Player,
    request_count: usize,
}

impl Story {
    async fn new(steps: &[&str]) -> Self {
        let mut player = Player::new().await;
        player.step(r#"PUT recipients/ann {"email":"ann@example.com"}"#).await;
        player.step(&format!(r#"PUT workflows/w {{"class":"receipt","steps":[{}]}}"#, steps.join(","))).await;
        Self { player, request_count: 0 }
    }

    /// Every request has a new idempotency key, so that only its sequence can make a repeat harmless.
    async fn post(&mut self, path: &str, body: &Value) {
        self.request_count += 1;
        let response = self.player.call(&format!("POST {path} {body}"), &format!("k{}", self.request_count)).await;
        assert!(response.status.is_success(), "{body}: {}", response.text);
    }

    /// Plays words such as `t1` (a trigger with sequence 1), `w2` (a withdrawal), `t` and `w` (the same without a
    /// sequence), `run` (the workers do what is due) and `hours` (two hours pass).
    async fn play(&mut self, script: &str) {
        for word in script.split(' ') {
            match word {
                "run" => self.run_workers().await,
                "hours" => self.player.app.clock.advance(DAY / 12),
                _ => self.send(word).await,
            }
        }
    }

    async fn send(&mut self, word: &str) {
        let (kind, number) = word.split_at(1);
        let (path, mut body) = match kind {
            "w" => ("withdrawals", json!({"workflow": "w"})),
            _ => {
                let to = json!({"recipients": ["ann"]});
                ("workflows/w/trigger", json!({"to": to, "reference": word, "replace": !number.is_empty()}))
            }
        };
        body["cancel_key"] = "k".into();
        if !number.is_empty() {
            body["sequence"] = number.parse::<i64>().unwrap().into();
        }
        self.post(path, &body).await;
    }

    /// Advances the runs, and adds their messages to the inbox as its provider does, titled with their `reference`.
    async fn run_workers(&mut self) {
        self.player.step("do run workflows").await;
        let app = &self.player.app;
        let owner = Owner { tenant: "acme".into(), environment: "live".into() };
        let recipient = RecipientRef { owner, recipient: "ann".into() };
        let now = app.clock.now();
        for claim in claim_up_to(app, 9).await {
            let message = Message {
                id: claim.notification.id.0,
                notification: claim.notification.id,
                delivery: claim.delivery.id,
                group: Group { brand: None, class: "receipt".into(), category: None, app: None },
                payload: json!({"title": claim.notification.reference.as_deref().unwrap_or("batch")}).to_string(),
                actor: None,
                created_at: now,
                expires_at: now.plus(90 * DAY),
                state: MessageState::Unread,
                snoozed_until: None,
                completed_actions: [].into(),
                version: 0,
            };
            let sources = claim.notification.workflow.unwrap().sources.unwrap();
            let new = NewMessage { message, sources, retry_until: now, collapse: None };
            inboxes(&app.services.deps, &app.store).add(&recipient, &new, 9, &|| true).await.unwrap();
        }
    }

    async fn list(&self, path: &str) -> Vec<Value> {
        serde_json::from_value(self.player.request(&format!("GET {path}")).await["data"].take()).unwrap()
    }

    /// Returns the titles in the inbox, newest first.
    async fn inbox(&self) -> String {
        let messages = self.list("inbox/ann").await;
        Vec::from_iter(messages.iter().map(|message| message["content"]["title"].as_str().unwrap())).join(" ")
    }

    async fn count_waiting_runs(&self) -> usize {
        self.list("recipients/ann/runs").await.iter().filter(|run| run["state"] == "waiting").count()
    }
}

#[tokio::test]
async fn slow_a_withdrawal_takes_back_its_own_and_lower_sequences_in_any_order() {
    for (script, expected_inbox, expected_waiting) in [
        ("t1 run w2 t3", "t3", 1),
        ("t1 run t3 run w2", "t3", 1),
        ("t1 run t3 w2", "t3", 1),
        ("t3 run t1 w2", "t3", 1),
        ("t3 w2 t1", "t3", 1),
        ("w2 t1 run t3", "t3", 1),
        ("w2 t3 t1", "t3", 1),
        ("t1 run w2 t3 run w2", "t3", 1),
        ("t1 run t3 run t4 run w2", "t4 t3", 1),
        ("t1 run t2 run w2", "", 0),
        ("w2 t2", "", 0),
        ("t1 run t3 run w4 w2 t3", "", 0),
        ("t run w2 hours t", "t", 1),
        ("t3 run w2 w", "", 0),
    ] {
        let mut story = Story::new(&[BELL, WAIT, MAIL]).await;
        story.play(script).await;
        story.play("run").await;
        assert_eq!(story.inbox().await, expected_inbox, "{script}");
        assert_eq!(story.count_waiting_runs().await, expected_waiting, "{script}");
    }
}

#[tokio::test]
async fn the_messages_of_expired_triggers_are_told_apart_by_their_sequence() {
    let mut story = Story::new(&[BELL]).await;
    story.play("t1 run t3 run t4 run").await;
    for _ in 0..4 {
        story.player.app.clock.advance(20 * DAY);
        story.player.step("do run workflows").await;
    }
    assert_eq!(story.list("workflows/w/triggers").await, Vec::<Value>::new());
    for (withdrawal, expected_inbox) in [("w2", "t4 t3"), ("w3", "t4")] {
        story.play(withdrawal).await;
        assert_eq!(story.inbox().await, expected_inbox);
    }
}

#[tokio::test]
async fn a_batchs_message_is_withdrawn_by_the_sequence_of_its_item() {
    for (script, expected_inbox) in [
        ("t1 run t3 run w2 hours run", "t3"),
        ("t3 run hours run w2", "t3"),
        ("t3 run hours run w3", ""),
        ("t3 run t run hours run w2", "batch"),
        ("t3 run t run hours run w3", ""),
    ] {
        let mut story = Story::new(&[BATCH, BELL]).await;
        story.play(script).await;
        assert_eq!(story.inbox().await, expected_inbox, "{script}");
    }
}

#[tokio::test]
async fn a_sequence_needs_a_cancel_key() {
    let player = Player::new().await;
    let response = player.call(r#"POST withdrawals {"idempotency_key":"a","sequence":1}"#, "k").await;
    assert_eq!(response.status, 422);
    assert_eq!(response.error_pointers(), ["/sequence"]);
}
