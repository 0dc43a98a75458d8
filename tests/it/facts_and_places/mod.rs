//! Every fact about a person against every place where their message can wait, in the three kinds of class and on both
//! stores. Each cell has a recipient of its own. The manual prints the same table.

mod places;

use std::time::Duration;

use belfry_test_support::redis::RedisServer;
use belfry_test_support::smtp_stub::{SmtpScript, SmtpStub};
use serde_json::json;
use tokio::runtime::Runtime;

use self::places::Place;
use crate::server::LiveServer;

/// Quiet hours end at the start of a minute.
const TIMEOUT: Duration = Duration::from_secs(180);
const CLASSES: [&str; 3] = ["receipt", "transactional", "marketing"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fact {
    /// Shows that the message is sent from every place.
    Nothing,
    AddressChanged,
    AddressRemoved,
    Deleted,
    Blocked,
}

impl Fact {
    const ALL: [Self; 5] = [Self::Nothing, Self::AddressChanged, Self::AddressRemoved, Self::Deleted, Self::Blocked];
}

#[derive(Clone, Copy, Debug)]
struct Cell {
    place: Place,
    fact: Fact,
    class: &'static str,
}

impl Cell {
    fn id(self) -> String {
        format!("{:?}-{:?}-{}", self.place, self.fact, self.class).to_lowercase()
    }

    fn address(self, age: &str) -> String {
        format!("{}@{age}.example.com", self.id())
    }

    /// Returns the address that the message must reach.
    fn expected(self) -> Option<&'static str> {
        let is_marketing = self.class == "marketing";
        let follows = self.class == "receipt" || self.place == Place::SendAt && !is_marketing;
        match self.fact {
            Fact::Nothing => Some("old"),
            Fact::Blocked => None,
            Fact::AddressChanged if follows || self.place.precedes_accept() => Some("new"),
            _ if self.place.precedes_accept() => None,
            Fact::AddressChanged | Fact::AddressRemoved => (!follows && !is_marketing).then_some("old"),
            Fact::Deleted => {
                let was_postponed = matches!(self.place, Place::SendAt | Place::QuietHours | Place::Cap);
                (!(is_marketing && was_postponed)).then_some("old")
            }
        }
    }

    fn apply_fact(self, server: &LiveServer) {
        let path = format!("/v1/recipients/{}", self.id());
        let (method, path, body) = match self.fact {
            Fact::Nothing => return,
            Fact::AddressChanged => ("PATCH", path, Some(json!({"email": self.address("new")}))),
            Fact::AddressRemoved => ("PATCH", path, Some(json!({"email": null}))),
            Fact::Deleted => ("DELETE", path, None),
            Fact::Blocked => ("PUT", path + "/block", Some(json!({"reason": "The customer has died."}))),
        };
        let (status, response) = server.call_with_retries(method, &path, None, body.as_ref());
        assert!(status < 300, "{self:?}: {response}");
    }

    fn reached(self, relay: &SmtpStub) -> Vec<&'static str> {
        let recipients = Vec::from_iter(relay.messages().into_iter().flat_map(|email| email.to));
        let copies = |age| vec![age; recipients.iter().filter(|to| **to == self.address(age)).count()];
        ["old", "new"].into_iter().flat_map(copies).skip(self.place.earlier_emails()).collect()
    }
}

fn check_every_cell(store_config: Option<&str>) {
    let runtime = Runtime::new().unwrap();
    let relay = runtime.block_on(SmtpStub::start(SmtpScript::default()));
    let server = LiveServer::start_with(runtime, store_config, &places::config(&relay), places::write_template);
    let mut cells = Vec::new();
    for place in Place::ALL {
        cells.extend(Fact::ALL.into_iter().flat_map(|fact| CLASSES.map(|class| Cell { place, fact, class })));
    }
    let sources = Vec::from_iter(cells.iter().map(|cell| cell.play(&server, &relay)));
    let mut failures = Vec::new();
    for (cell, source) in cells.into_iter().zip(sources) {
        cell.wait_until_decided(&server, source);
        if cell.reached(&relay) != Vec::from_iter(cell.expected()) {
            failures.push(format!("{cell:?} reached {:?}", cell.reached(&relay)));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn slow_every_fact_holds_in_every_place() {
    let redis = RedisServer::start_default();
    let redis_config = redis.store_config();
    // Side by side, so that they wait for the same minute.
    std::thread::scope(|scope| {
        scope.spawn(|| check_every_cell(None));
        check_every_cell(Some(&redis_config));
    });
}

#[test]
fn the_manual_prints_the_table() {
    let manual = include_str!("../../../docs/recipients-reference.md");
    for place in Place::ALL {
        for class in CLASSES {
            let outcomes = Fact::ALL[1..].iter().map(|&fact| match (Cell { place, fact, class }).expected() {
                Some("new") => "New address",
                Some(_) => "Old address",
                None => "Not sent",
            });
            let outcomes = format!("| {} |", Vec::from_iter(outcomes).join(" | "));
            let is_row = |line: &&str| {
                let columns = Vec::from_iter(line.split(" | "));
                let has_class = |column: &&str| column.contains(class) || *column == "All three";
                columns[0].starts_with('|')
                    && columns[0].contains(place.label())
                    && columns.get(1).is_some_and(has_class)
            };
            let rows = Vec::from_iter(manual.lines().filter(is_row));
            assert!(matches!(rows[..], [row] if row.ends_with(&outcomes)), "{place:?}, {class} {outcomes}: {rows:#?}");
        }
    }
}
