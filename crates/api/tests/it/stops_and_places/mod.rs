//! Every way to stop against every place where a message can wait. After the stop, each cell lets time pass and redrives
//! whatever it can, and then counts the messages that a worker would send.

mod places;
mod stops;

use std::collections::BTreeSet;
use std::time::Duration;

use belfry_core::ports::api_keys::KeyPermission;
use belfry_core::ports::deliveries::{Claim, Owner};
use belfry_domain::workflow::RunStatus;
use belfry_domain::{Outcome, Reason, ReasonCode};
use serde_json::json;

use self::places::Place;
use self::stops::Stop;
use crate::bulk_cancel::{claim_up_to, settle_claim};
use crate::late_repeats::player::Player;
use crate::test_app::accepted_outcome;

/// How long a message waits in each place.
const WAIT: Duration = Duration::from_secs(600);

/// One message to Ann, in a tenant of its own.
struct Cell<'a> {
    player: &'a mut Player,
    owner: Owner,
    stop: Stop,
    place: Place,
    call_in_flight: Option<Claim>,
}

impl<'a> Cell<'a> {
    async fn new(player: &'a mut Player, stop: Stop, place: Place) -> Self {
        let tenant = format!("{place:?}").to_lowercase().replace(['(', ')'], "");
        player.app.api_key = player.app.create_api_key(&tenant, "live", "main", &KeyPermission::ALL).await;
        player.step(r#"PUT recipients/ann {"email":"ann@example.com"}"#).await;
        Self { player, owner: Owner { tenant, environment: "live".into() }, stop, place, call_in_flight: None }
    }

    async fn run_status(&self) -> RunStatus {
        let id = self.player.variables["run"].parse().unwrap();
        self.player.app.workflows.runs.get_run(&self.owner, id).await.unwrap().unwrap().state.status
    }

    /// Does everything that can still lead to a send, short of `send-again`.
    async fn release(&mut self) {
        self.player.step("do run workflows").await;
        self.player.step(r#"PUT recipients/ann {"email":"ann@example.com","attributes":{"seats":1}}"#).await;
        if let Some(claim) = self.call_in_flight.take() {
            let outcome = Outcome::NotAccepted { retry_after: None, reason: Reason::new(ReasonCode::Unreachable) };
            settle_claim(&self.player.app, &claim, outcome).await;
        }
        match self.place {
            Place::FailedRun => drop(self.player.call("POST runs/$run/redrive", "redrive").await),
            Place::Expired => self.redrive_in_bulk(json!({"kind": "expired"})).await,
            Place::Failed | Place::Parked => self.redrive_in_bulk(json!({})).await,
            Place::Unknown => {
                self.player.step(r#"POST deliveries/$delivery/resolve {"to":"failed","why":"lost"}"#).await
            }
            _ => {}
        }
        if matches!(self.place, Place::Failed | Place::Parked | Place::Unknown) {
            self.player.call(r#"POST deliveries/$delivery/redrive {"after_send":1}"#, "redrive").await;
        }
        for _ in 0..2 {
            self.player.app.clock.advance(WAIT * 2);
            self.player.step("do run workflows").await;
        }
    }

    async fn redrive_in_bulk(&mut self, mut request: serde_json::Value) {
        request["include"] = json!(["may_repeat", "expired", "over_cap"]);
        self.player.step(&format!("POST redrives {request} -> redrive=/id")).await;
        self.player.step("do run redrives").await;
        let preview = self.player.request("GET redrives/$redrive").await["preview"].take();
        let expected = u8::from(self.stop.covers(self.place));
        assert_eq!(preview["cancelled"], expected, "{:?} in {:?}: {preview}", self.stop, self.place);
        self.player.call("POST redrives/$redrive/start", "start").await;
        self.player.step("do run redrives").await;
    }

    async fn count_sends(&self) -> usize {
        let claims = claim_up_to(&self.player.app, 10).await;
        for claim in &claims {
            settle_claim(&self.player.app, claim, accepted_outcome()).await;
        }
        claims.len()
    }
}

/// Returns the places in which the stop has the wrong effect.
async fn check_row(stop: Stop) -> Vec<String> {
    let mut player = Player::new().await;
    let mut failures = Vec::new();
    for place in Place::all().into_iter().filter(|place| stop.can_name(*place)) {
        let mut cell = Cell::new(&mut player, stop, place).await;
        cell.put_message_in_place().await;
        cell.request_stop().await;
        cell.release().await;
        let sent = cell.count_sends().await;
        if sent != usize::from(!stop.covers(place)) {
            failures.push(format!("{stop:?} in {place:?}: {sent} sent"));
        }
        if place == Place::Delay {
            let RunStatus::Ended { end, .. } = cell.run_status().await else { panic!("the run has not ended") };
            assert!(stop.ends_run_as(end), "{stop:?}: {end:?}");
        }
    }
    failures
}

#[tokio::test]
async fn slow_every_stop_holds_in_every_place() {
    let mut failures = Vec::new();
    for &stop in Stop::ALL {
        failures.extend(tokio::spawn(check_row(stop)).await.unwrap_or_else(|_| vec![format!("{stop:?} panicked")]));
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn every_operation_that_cancels_or_withdraws_is_in_the_table() {
    let document = serde_json::to_value(belfry_api::document()).unwrap();
    let operations =
        document["paths"].as_object().unwrap().values().flat_map(|item| item.as_object().unwrap().values());
    let ids = BTreeSet::from_iter(operations.filter_map(|operation| operation["operationId"].as_str()));
    let tested = BTreeSet::from_iter(Stop::ALL.iter().filter_map(|stop| stop.operation()));
    assert!(tested.is_subset(&ids), "{tested:?}");
    let is_stop = |id: &&str| ["cancel", "withdraw", "stop"].iter().any(|word| id.contains(word));
    // `cancel_held` applies only during the hold after a restore, and `restore_hold.rs` tests it.
    assert_eq!(Vec::from_iter(ids.difference(&tested).copied().filter(is_stop)), ["cancel_held"]);
}
